/* The checks of what the nodes report. new_leader and stable_leader use their roles; lag and catches_up use samples of
 * their applied indices. */
#include "harness/run/judge/service/internal.h"

#include <stdlib.h>

#include "history/member_samples.h"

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
    struct leadership *leaders = xmalloc(s->history->samples_count * sizeof *leaders);
    struct vacancies v = {leaders, leaderships_of(s->history, leaders)};
    struct period *periods = periods_of(s, s->end_ns, &count);
    for (size_t i = 0; i < count && v.leaders_count; i++)
        if (periods[i].healthy) find_vacancies(&v, &periods[i]);
    if (v.longest_ns > k->limit_ns) {
        service_result(out, VERDICT_INVALID,
                       "from %.3f s on, a healthy majority had no leader for %s%.3f s; the limit is %.14g s",
                       ns_to_seconds(v.longest_from_ns), v.longest_filled ? "" : "at least ",
                       ns_to_seconds(v.longest_ns), ns_to_seconds(k->limit_ns));
        result_period(out, v.longest_from_ns, v.longest_from_ns + v.longest_ns);
    } else if (v.filled == 0) {
        service_result(out, VERDICT_UNKNOWN,
                       "no leader was replaced while a majority was healthy; kill, pause or cut off the leader for "
                       "longer than the limit of %.14g s",
                       ns_to_seconds(k->limit_ns));
    } else {
        service_result(out, VERDICT_VALID, "%u new leader%s, after at most %.3f s; the limit is %.14g s", v.filled,
                       plural(v.filled), ns_to_seconds(v.longest_ns), ns_to_seconds(k->limit_ns));
    }
    result_judged(out, v.filled, "new leaders");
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
        if (at->node < MEMBERS_MAX && !has_node(members_all(&members), at->node)) continue; /* its terms are its own */
        bool began = at->term ? at->term > term : at->role == ROLE_LEADER && at->node != leader;
        if (began && leader != NODE_NONE && elections++ == allowed) exceeded_ns = at->time_ns;
        if (at->term > term) term = at->term;
        if (at->role == ROLE_LEADER) leader = at->node;
    }
    if (leader == NODE_NONE) {
        service_result(out, VERDICT_UNKNOWN, "no node reported itself as the leader before the workload ended");
    } else if (elections > allowed) {
        service_result(out, VERDICT_INVALID,
                       "%lu election%s after the first leader; the limit of %lu was exceeded at %.3f s", elections,
                       plural(elections), allowed, ns_to_seconds(exceeded_ns));
        result_period(out, exceeded_ns, exceeded_ns);
    } else {
        service_result(out, VERDICT_VALID, "%lu election%s after the first leader; the limit is %lu", elections,
                       plural(elections), allowed);
    }
}

struct applied_sample { /* the applied index of every node at one time */
    uint64_t time_ns;
    uint64_t applied[NODES_MAX]; /* APPLIED_UNKNOWN: the node is down, or did not report */
};

/* Returns all samples of applied indices. If there are none, sets the result to unknown and returns NULL. */
static struct applied_sample *applied_samples(const struct history *h, size_t *count, struct check_result *out) {
    struct applied_sample *all = NULL;
    size_t capacity = 0;
    *count = 0;
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->kind != SAMPLE_APPLIED) continue;
        ARRAY_ROOM(all, *count, capacity);
        all[*count].time_ns = s->time_ns;
        history_sample_applied(h, s, all[(*count)++].applied, NODES_MAX);
    }
    if (!all)
        service_result(out, VERDICT_UNKNOWN,
                       "no node reported an index; `status` in the target file must return `applied`");
    return all;
}

static uint64_t highest_applied(const struct applied_sample *p, uint32_t among) {
    uint64_t index = 0;
    for (uint8_t node = 0; node < NODES_MAX; node++)
        if (has_node(among, node) && p->applied[node] != APPLIED_UNKNOWN && p->applied[node] > index)
            index = p->applied[node];
    return index;
}

static bool is_behind(const struct applied_sample *p, uint8_t node, uint64_t index) {
    return p->applied[node] < index;
}

/* Whether nothing keeps the node from following the leader, with which it might otherwise share a faulty link. */
static bool is_undisturbed(const struct period *p, uint8_t node) {
    return has_node(p->healthy, node) && !(p->bad_links[node] & ~p->lost);
}

struct silences { /* of undisturbed nodes in the main phase */
    uint64_t samples;
    uint64_t longest_ns, longest_from_ns;
    uint8_t longest_node;
};

/* A node may take any time for its first report after a start or a fault, if that report comes at all. */
static void find_silences(const struct applied_sample *all, size_t count, const struct period *period, uint64_t end_ns,
                          uint8_t node, struct silences *found) {
    size_t reports_until = count;
    while (reports_until && all[reports_until - 1].applied[node] == APPLIED_UNKNOWN) reports_until--;
    uint64_t from_ns = UINT64_MAX;
    bool starting = true;
    for (size_t i = 0; i < count && all[i].time_ns <= end_ns; i++) {
        while (period->to_ns <= all[i].time_ns) period++;
        bool silent = all[i].applied[node] == APPLIED_UNKNOWN;
        if (!silent || !is_undisturbed(period, node)) {
            starting = silent;
            from_ns = UINT64_MAX;
        } else if (!starting || i >= reports_until) {
            found->samples++;
            if (from_ns == UINT64_MAX) from_ns = all[i].time_ns;
            if (all[i].time_ns - from_ns > found->longest_ns)
                *found = (struct silences){found->samples, all[i].time_ns - from_ns, from_ns, node};
        }
    }
}

/* A node that reports no index may be stuck, so a silence beyond the limit makes a valid result unknown. */
static void judge_silences(const struct service_record *s, const struct applied_sample *all, size_t count,
                           const struct period *periods, uint64_t limit_ns, struct check_result *out) {
    struct silences found = {0};
    for (uint8_t node = 0; node < s->nodes; node++) find_silences(all, count, periods, s->end_ns, node, &found);
    if (out->verdict == VERDICT_VALID && found.longest_ns > limit_ns) {
        service_result(
            out, VERDICT_UNKNOWN,
            "n%u had no fault, but reported no index from %.1f s to %.1f s; `status` in the target file must "
            "return an `applied` above 0 for every node",
            found.longest_node + 1u, ns_to_seconds(found.longest_from_ns),
            ns_to_seconds(found.longest_from_ns + found.longest_ns));
        out->reason = "a node reported no index";
    }
    result_left_out(out, found.samples, "samples", "a node without a fault reported no index");
}

void judge_lag(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    size_t count, periods_count;
    struct applied_sample *all = applied_samples(s->history, &count, out);
    if (!all) return;
    struct period *periods = periods_of(s, all[count - 1].time_ns + 1, &periods_count), *period = periods;
    uint64_t worst = 0, worst_ns = 0, compared = 0;
    uint8_t worst_node = 0;
    for (const struct applied_sample *p = all; p < all + count; p++) {
        uint64_t index = highest_applied(p, UINT32_MAX);
        uint32_t reporting = 0;
        while (period->to_ns <= p->time_ns) period++;
        for (uint8_t node = 0; node < s->nodes; node++) {
            reporting += p->applied[node] != APPLIED_UNKNOWN;
            if (!has_node(period->voters & ~period->changing, node)) continue; /* a new node starts far behind */
            if (!is_behind(p, node, index) || index - p->applied[node] <= worst) continue;
            worst = index - p->applied[node];
            worst_ns = p->time_ns;
            worst_node = node;
        }
        compared += reporting > 1;
    }
    if (worst == 0)
        service_result(out, VERDICT_VALID, "no node was behind; the limit is %u", k->most);
    else
        service_result(out, worst > k->most ? VERDICT_INVALID : VERDICT_VALID,
                       "n%u was %lu entr%s behind at %.1f s, the most in this run; the limit is %u", worst_node + 1u,
                       worst, worst == 1 ? "y" : "ies", ns_to_seconds(worst_ns), k->most);
    result_period(out, worst_ns, worst_ns);
    result_judged(out, compared, "samples of two or more nodes");
    judge_silences(s, all, count, periods, k->limit_ns, out);
    free(periods);
    free(all);
}

struct catch_up_delay { /* the longest time for which a node stayed behind another healthy node */
    uint64_t lasted_ns, from_ns, index, reached;
    uint8_t node;
    uint32_t caught_up; /* how often a node reached an index that another had applied before */
};

/* Updates d with the longest time for which the node stayed behind in the samples of one period, [first, end). */
static void measure_catch_up(const struct applied_sample *first, const struct applied_sample *end, uint32_t healthy,
                             uint8_t node, struct catch_up_delay *d) {
    const struct applied_sample *oldest = first; /* the first sample whose index the node has not reached */
    for (const struct applied_sample *p = first; p < end; p++) {
        if (p->applied[node] == APPLIED_UNKNOWN) continue;
        while (oldest < p && !is_behind(p, node, highest_applied(oldest, healthy))) oldest++;
        d->caught_up += oldest > first && healthy != 1u << node;
        if (p->time_ns - oldest->time_ns <= d->lasted_ns) continue;
        d->lasted_ns = p->time_ns - oldest->time_ns;
        d->from_ns = oldest->time_ns;
        d->index = highest_applied(oldest, healthy);
        d->reached = p->applied[node];
        d->node = node;
    }
}

/* Faults in quick succession, or a short run, may keep a node that is stuck within the limit. It is no evidence if it
 * was behind and undisturbed for longer than that without applying anything, or if it never applied anything. */
static void judge_stalls(const struct applied_sample *all, size_t count, const struct period *period, uint8_t node,
                         uint64_t limit_ns, struct check_result *out) {
    uint64_t stalled_ns = 0, index = APPLIED_UNKNOWN;
    bool has_moved = false;
    for (const struct applied_sample *p = all; p < all + count && stalled_ns <= limit_ns; p++) {
        bool was_undisturbed = is_undisturbed(period, node);
        while (period->to_ns <= p->time_ns) period++;
        if (p->applied[node] == APPLIED_UNKNOWN) continue;
        if (p->applied[node] != index) {
            has_moved |= index != APPLIED_UNKNOWN;
            index = p->applied[node];
            stalled_ns = 0;
        } else if (was_undisturbed && is_undisturbed(period, node) && index < highest_applied(p - 1, period->healthy)) {
            stalled_ns += p->time_ns - p[-1].time_ns;
        }
    }
    if (out->verdict != VERDICT_VALID || stalled_ns <= (has_moved ? limit_ns : 0)) return;
    service_result(out, VERDICT_UNKNOWN,
                   "n%u stayed at index %lu behind the others, but never for %.14g s in which no fault began or ended; "
                   "let the faults and the run last longer",
                   node + 1u, index, ns_to_seconds(limit_ns));
    out->reason = "a node may be stuck";
}

void judge_catches_up(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    size_t count, periods_count;
    struct applied_sample *all = applied_samples(s->history, &count, out);
    if (!all) return;
    struct period *periods = periods_of(s, all[count - 1].time_ns + 1, &periods_count);
    struct catch_up_delay d = {0};
    const struct applied_sample *end = all;
    for (const struct period *p = periods; p < periods + periods_count; p++) {
        const struct applied_sample *first = end;
        while (end < all + count && end->time_ns < p->to_ns) end++;
        for (uint8_t node = 0; node < s->nodes; node++)
            if (is_undisturbed(p, node)) measure_catch_up(first, end, p->healthy, node, &d);
    }
    if (d.lasted_ns > k->limit_ns) {
        service_result(out, VERDICT_INVALID,
                       "n%u had no fault, but was still at index %lu at %.1f s, which is %.1f s after another node "
                       "had applied %lu; the limit is %.14g s",
                       d.node + 1u, d.reached, ns_to_seconds(d.from_ns + d.lasted_ns), ns_to_seconds(d.lasted_ns),
                       d.index, ns_to_seconds(k->limit_ns));
        result_period(out, d.from_ns, d.from_ns + d.lasted_ns);
    } else if (d.caught_up == 0) {
        service_result(out, VERDICT_UNKNOWN, "no two nodes were free of faults for long enough to catch up");
    } else {
        service_result(out, VERDICT_VALID,
                       "no node without a fault stayed behind for more than %.1f s; the limit is %.14g s",
                       ns_to_seconds(d.lasted_ns), ns_to_seconds(k->limit_ns));
    }
    for (uint8_t node = 0; node < s->nodes; node++) judge_stalls(all, count, periods, node, k->limit_ns, out);
    result_judged(out, d.caught_up, "samples");
    judge_silences(s, all, count, periods, k->limit_ns, out);
    free(periods);
    free(all);
}
