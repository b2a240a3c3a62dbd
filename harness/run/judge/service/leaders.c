/* The checks new_leader and stable_leader, which use the roles that the nodes reported. */
#include "harness/run/judge/service/internal.h"

#include <stdlib.h>

#include "history/members.h"

/* Sets the result and returns false if the target has no leader or does not report it. */
static bool has_leaders(const struct history *h, struct check_result *out) {
    bool peers = false;
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->kind == SAMPLE_ROLE && s->role != ROLE_PEER) return true;
        peers |= s->kind == SAMPLE_ROLE;
    }
    if (peers)
        service_result(out, VERDICT_VALID, "not checked: this protocol has no leader");
    else
        service_result(out, VERDICT_UNKNOWN,
                       "no node reported its role; the target file needs `status` or `leader`, and a node program the "
                       "setting leader_sends");
    return false;
}

struct vacancies { /* times in which a healthy majority had no leader */
    const struct leadership *leaders;
    size_t leaders_count;
    uint32_t filled;
    uint64_t longest_ns, longest_from_ns;
    bool longest_filled;
};

/* Returns the earliest time, at_ns or later, at which a node outside `lost` is the leader. Sets *until_ns to the end
 * of that node's leadership. */
static uint64_t next_leader_ns(const struct vacancies *v, uint32_t lost, uint64_t at_ns, uint64_t *until_ns) {
    for (const struct leadership *l = v->leaders; l < v->leaders + v->leaders_count; l++) {
        if (l->to_ns <= at_ns || has_node(lost, l->node)) continue;
        *until_ns = l->to_ns;
        return l->from_ns > at_ns ? l->from_ns : at_ns;
    }
    return *until_ns = UINT64_MAX;
}

static void find_vacancies(struct vacancies *v, const struct period *p) {
    for (uint64_t at_ns = p->from_ns, next_ns; at_ns < p->to_ns; at_ns = next_ns) {
        uint64_t leader_ns = next_leader_ns(v, p->lost, at_ns, &next_ns);
        bool filled = leader_ns <= p->to_ns;
        uint64_t waited_ns = (filled ? leader_ns : p->to_ns) - at_ns;
        if (at_ns < v->leaders[0].from_ns) continue; /* the wait for the first leader does not count */
        v->filled += filled && waited_ns;
        if (waited_ns <= v->longest_ns) continue;
        v->longest_ns = waited_ns;
        v->longest_from_ns = at_ns;
        v->longest_filled = filled;
    }
}

void judge_new_leader(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    if (!has_leaders(s->history, out)) return;
    size_t count;
    struct vacancies v = {0};
    struct leadership *leaders = leaderships_of(s->history, &v.leaders_count);
    struct period *periods = periods_of(s, s->end_ns, &count);
    v.leaders = leaders;
    for (size_t i = 0; i < count && leaders; i++)
        if (periods[i].healthy) find_vacancies(&v, &periods[i]);
    if (v.longest_ns > k->limit_ns) {
        service_result(out, VERDICT_INVALID,
                       "from %.3f s on, a healthy majority had no leader for %s%.3f s; the limit is %.14g s",
                       in_seconds(v.longest_from_ns), v.longest_filled ? "" : "at least ", in_seconds(v.longest_ns),
                       in_seconds(k->limit_ns));
    } else if (v.filled == 0) {
        service_result(out, VERDICT_UNKNOWN,
                       "no leader was replaced while a majority was healthy; kill, pause or cut off the leader for "
                       "longer than the limit of %.14g s",
                       in_seconds(k->limit_ns));
    } else {
        service_result(out, VERDICT_VALID, "%u new leader%s, after at most %.3f s; the limit is %.14g s", v.filled,
                       plural(v.filled), in_seconds(v.longest_ns), in_seconds(k->limit_ns));
    }
    free(periods);
    free(leaders);
}

/* Counts each new highest term as an election. If the target reports no terms, counts each change of leader. */
void judge_stable_leader(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    const struct history *h = s->history;
    if (!has_leaders(h, out)) return;
    uint64_t term = 0, elections = 0, exceeded_ns = 0, allowed = k->most + (uint64_t)k->per_fault * h->faults_count;
    uint8_t leader = NODE_NONE;
    struct members members = {.voters = UINT16_MAX};
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *at = &h->samples[i];
        history_sample_members(h, at, &members);
        if (at->kind != SAMPLE_ROLE || at->time_ns > s->end_ns) continue;
        if (at->node < NODES_MAX && !has_node(members_all(&members), at->node)) continue; /* its terms are its own */
        bool began = at->term ? at->term > term : at->role == ROLE_LEADER && at->node != leader;
        if (began && leader != NODE_NONE && elections++ == allowed) exceeded_ns = at->time_ns;
        if (at->term > term) term = at->term;
        if (at->role == ROLE_LEADER) leader = at->node;
    }
    if (leader == NODE_NONE) {
        service_result(out, VERDICT_INVALID, "no leader was elected");
    } else if (elections > allowed) {
        service_result(out, VERDICT_INVALID,
                       "%lu election%s after the first leader; the limit of %lu was exceeded at %.3f s", elections,
                       plural(elections), allowed, in_seconds(exceeded_ns));
    } else {
        service_result(out, VERDICT_VALID, "%lu election%s after the first leader; the limit is %lu", elections,
                       plural(elections), allowed);
    }
}
