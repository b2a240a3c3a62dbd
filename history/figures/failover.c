/* Finds when the cluster served again after each fault. The clients may notice that late, because all of them can be
 * waiting for a node that never answers. Their single tries tell this wait from the cluster's own outage. See
 * the definition above failovers_find. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/cluster/node_names.h"
#include "history/figures/figures.h"

#define ROLE_LAG_NS NS_PER_S /* harrow polls the roles of third-party nodes, so it sees an election late */

struct election_times { /* sorted */
    uint64_t *ns;
    size_t count, capacity;
};

struct search {
    const struct measure_input *in;
    const struct try_record *tries; /* in the order of their ends */
    uint32_t count;
    bool writes_only; /* reads may be served throughout, as by the tail of a chain or under a lease */
    struct election_times elections, new_leaders;
    uint64_t longest_failure_ns;             /* of a try */
    uint64_t first_answer_ns[UINT8_MAX + 1]; /* by node; 0 if it gave none */
};

static int by_end(const void *left, const void *right) {
    return order_u64(&((const struct try_record *)left)->end_ns, &((const struct try_record *)right)->end_ns);
}

/* In a history without tries, each operation that has ended stands for one. */
static struct try_record *tries_of_operations(const struct measure_input *in, uint32_t *count) {
    const struct history *h = in->history;
    struct try_record *tries = xmalloc((h->count + (size_t)1) * sizeof *tries);
    for (uint32_t op = 0; op < h->count; op++)
        if (h->status[op] != OP_PENDING)
            tries[(*count)++] = (struct try_record){h->invoke_ns[op], h->complete_ns[op], op, h->node[op],
                                                    history_answered(h, op) ? TRY_ANSWERED : TRY_UNKNOWN};
    qsort(tries, *count, sizeof *tries, by_end);
    return tries;
}

static uint32_t first_ending_after(const struct search *s, uint64_t at_ns) {
    BISECT(uint32_t, at, 0, s->count, s->tries[at].end_ns < at_ns);
    return at;
}

static bool is_answer(const struct search *s, const struct try_record *t) {
    const struct history *h = s->in->history;
    if (h->extra[t->op] || (s->writes_only && h->f[t->op] == OP_READ)) return false;
    return t->outcome == TRY_ANSWERED && history_answered(h, t->op);
}

static const struct try_record *first_answer(const struct search *s, uint64_t from_ns) {
    for (uint32_t i = first_ending_after(s, from_ns); i < s->count && s->tries[i].end_ns < s->in->main_ns; i++) {
        const struct try_record *t = &s->tries[i];
        if (t->start_ns >= from_ns && is_answer(s, t)) return t;
    }
    return nullptr;
}

static bool is_leader_sample(const struct sample *s) {
    return s->kind == SAMPLE_ROLE && s->role == ROLE_LEADER;
}

bool sample_is_new_leader(const struct history *h, const struct sample *s) {
    if (!is_leader_sample(s)) return false;
    for (size_t i = (size_t)(s - h->samples); i-- > 0;) {
        const struct sample *before = &h->samples[i];
        if (is_leader_sample(before) && strcmp(node_service_name(before->node), node_service_name(s->node)) == 0)
            return before->node != s->node;
        if (before->kind == SAMPLE_NODE_DOWN && before->node == s->node) break;
    }
    return true;
}

static struct election_times list_elections(const struct history *h, bool only_new_leaders) {
    struct election_times all = {};
    for (const struct sample *s = h->samples; s && s < h->samples + h->samples_count; s++) {
        if (!is_leader_sample(s) || (only_new_leaders && !sample_is_new_leader(h, s))) continue;
        ARRAY_ROOM(all.ns, all.count, all.capacity);
        all.ns[all.count++] = s->time_ns;
    }
    if (all.count) qsort(all.ns, all.count, sizeof *all.ns, order_u64);
    return all;
}

static uint64_t first_new_leader_ns(const struct search *s, struct span when) {
    const struct election_times *all = &s->new_leaders;
    size_t at = first_at_or_after(all->ns, all->count, when.start_ns);
    return at < all->count && all->ns[at] < when.end_ns ? all->ns[at] : MEASURE_NEVER;
}

static uint64_t last_elected_ns(const struct search *s, struct span when) {
    const struct election_times *all = &s->elections;
    size_t after = first_at_or_after(all->ns, all->count, when.end_ns);
    return after && all->ns[after - 1] >= when.start_ns ? all->ns[after - 1] : MEASURE_NEVER;
}

/* Returns when `answer` could have been sent at the earliest: after the election, or else after the fault, and after
 * the last try that its node did not serve. That counts only if a client was then waiting for a timeout. */
static uint64_t earliest_start_ns(const struct search *s, const struct fault_record *f,
                                  const struct try_record *answer) {
    uint64_t at_ns = last_elected_ns(s, (struct span){f->start_ns, answer->end_ns});
    if (at_ns == MEASURE_NEVER) at_ns = f->end_ns;

    uint64_t since_ns = at_ns, timeout_ns = 0;
    for (uint32_t i = first_ending_after(s, at_ns); at_ns < answer->start_ns && i < s->count; i++) {
        const struct try_record *t = &s->tries[i];
        if (t->end_ns > answer->start_ns + s->longest_failure_ns) break;
        if (s->in->history->extra[t->op] || t->outcome < TRY_REFUSED || t->start_ns >= answer->start_ns) continue;
        if (t->outcome == TRY_TIMEOUT && t->end_ns <= answer->start_ns) timeout_ns = t->end_ns;
        if (t->node == answer->node && t->start_ns >= since_ns)
            at_ns = MAX(at_ns, t->outcome == TRY_TIMEOUT ? t->start_ns : t->end_ns);
    }
    return timeout_ns > at_ns ? at_ns : answer->start_ns;
}

static uint64_t next_fault_ns(const struct measure_input *in, uint32_t fault) {
    const struct history *h = in->history;
    for (uint32_t i = fault; i < h->faults_count && h->faults[i].start_ns < in->main_ns; i++)
        if (h->faults[i].start_ns > h->faults[fault].start_ns) return h->faults[i].start_ns;
    return in->main_ns;
}

/* Without a leader, service moves if the clients of a region leave a node: it used to serve, fails one of their tries,
 * and then another node answers them. */
static bool clients_moved(const struct search *s, struct span when) {
    const struct measure_input *in = s->in;
    uint32_t failed[UINT8_MAX + 1] = {}; /* by region, a mask of nodes */
    for (uint32_t i = first_ending_after(s, when.start_ns); i < s->count && s->tries[i].end_ns <= when.end_ns; i++) {
        const struct try_record *t = &s->tries[i];
        if (t->node >= NODES_MAX || in->history->extra[t->op]) continue;
        bool has_regions = in->region_of_client && in->clients;
        uint32_t *left = &failed[has_regions ? in->region_of_client[in->history->process[t->op] % in->clients] : 0];
        uint64_t served_ns = s->first_answer_ns[t->node];
        if (t->outcome >= TRY_REFUSED && served_ns && served_ns <= when.start_ns) *left |= 1u << t->node;
        if (*left & ~(1u << t->node) && is_answer(s, t)) return true;
    }
    return false;
}

/* What happens after the next fault has begun counts only if the first answer was still missing then. */
static bool service_moved(const struct search *s, uint32_t fault, uint64_t answered_ns) {
    const struct fault_record *f = &s->in->history->faults[fault];
    uint64_t lag_ns = s->elections.count ? ROLE_LAG_NS : 0, next_ns = next_fault_ns(s->in, fault);
    uint64_t over_ns = MAX(fault_end_ns(f, s->in->main_ns), answered_ns) + lag_ns;
    struct span when = {f->start_ns, next_ns < answered_ns ? answered_ns + lag_ns : MIN(over_ns, next_ns)};
    return s->elections.count ? first_new_leader_ns(s, when) != MEASURE_NEVER : clients_moved(s, when);
}

static void survey_run(struct search *s) {
    s->elections = list_elections(s->in->history, false);
    s->new_leaders = list_elections(s->in->history, true);
    for (const struct try_record *t = s->tries; t < s->tries + s->count; t++) {
        if (t->outcome >= TRY_REFUSED) s->longest_failure_ns = MAX(s->longest_failure_ns, t->end_ns - t->start_ns);
        if (!s->first_answer_ns[t->node] && is_answer(s, t)) s->first_answer_ns[t->node] = t->end_ns;
    }
}

/*| @term failover_median [checks/metrics]
 *| The time from the start of a fault until the cluster can answer a write. It is the median in ms over the faults
 *| after which service moved, and `failover_max` is the maximum.
 *|
 *| harrow estimates when the cluster could have answered a write after a fault, had no client been waiting for a
 *| timeout:
 *|
 *| - It finds the first answered write that was sent after the fault began. Reads count only in a read-only workload,
 *|   because some protocols serve reads throughout a failover.
 *| - It estimates when the last try of that write could first have been sent: at the last election, or at the end of
 *|   the fault if there was no election. If the node that answered still refused or ignored tries later, the estimate
 *|   moves to the end of the last refusal, or to the start of the last ignored try.
 *| - If some try timed out between the estimate and the real try, the failover ends at the estimate plus the time that
 *|   the real try took. The time from then until the real answer is not downtime.
 *|
 *| A fault has a failover only if service *moved*:
 *|
 *| - If some node of the run reports that it leads, there must be a new leader: another node, or the same one after a
 *|   restart. harrow must see it within 1 s of the fault's end or of the write's answer, whichever is later.
 *| - Otherwise a try must fail at a node that had answered a write before the fault, and another node must then answer
 *|   a write from the same region. This must happen by the end of the fault, or by that first answered write.
 *|
 *| What happens after the next fault has begun does not count, unless the write was still missing then. In that case,
 *| the write takes the place of the fault's end. A fault that begins during another fault's failover has none of its
 *| own.
 *| @alias failover_max failover */

/*| @term new_leader_median [checks/metrics]
 *| The time from the start of a fault until there is a new leader. A fault counts if a leader is elected before the
 *| next fault. The metric is the median in ms, and `new_leader_max` is the maximum.
 *| @alias new_leader_max */

struct failover *failovers_find(const struct measure_input *in) {
    const struct history *h = in->history;
    struct failover *all = xmalloc((h->faults_count + (size_t)1) * sizeof *all);
    struct search s = {in, h->tries, h->tries_count};
    struct try_record *derived = s.count ? nullptr : tries_of_operations(in, &s.count);
    if (derived) s.tries = derived;
    for (uint32_t op = 0; op < h->count; op++) s.writes_only |= h->f[op] != OP_READ && history_is_load(h, op);
    if (h->faults_count) survey_run(&s);

    uint64_t moved_ns = 0; /* the end of the latest failover */
    for (uint32_t i = 0; i < h->faults_count; i++) {
        const struct fault_record *f = &h->faults[i];
        bool is_down_for_good = i > 0 && all[i - 1].answered_ns == MEASURE_NEVER;
        const struct try_record *t = is_down_for_good ? nullptr : first_answer(&s, f->start_ns);
        uint64_t leader_ns = first_new_leader_ns(&s, (struct span){f->start_ns, next_fault_ns(in, i)});
        all[i] = (struct failover){MEASURE_NEVER, MEASURE_NEVER, MEASURE_NEVER, .fault_ns = f->start_ns};
        if (leader_ns != MEASURE_NEVER) all[i].new_leader_ns = leader_ns - f->start_ns;
        if (!t) continue;
        all[i].answered_ns = t->end_ns;
        all[i].ready_ns = earliest_start_ns(&s, f, t) + (t->end_ns - t->start_ns);
        all[i].moved = f->start_ns >= moved_ns && service_moved(&s, i, t->end_ns);
        if (all[i].moved) moved_ns = t->end_ns;
    }
    free(s.elections.ns);
    free(s.new_leaders.ns);
    free(derived);
    return all;
}

/* Faults are in the order of their starts, and so are the first answers after them. */
uint64_t failovers_hidden_ns(const struct failover *all, uint32_t count, struct span when) {
    uint64_t sum = 0;
    BISECT(uint32_t, first, 0, count, all[first].answered_ns <= when.start_ns);
    for (const struct failover *f = all + first; f < all + count; f++) {
        if (f->fault_ns >= when.end_ns || f->answered_ns == MEASURE_NEVER) break;
        uint64_t start_ns = MAX(f->ready_ns, when.start_ns), end_ns = MIN(f->answered_ns, when.end_ns);
        if (start_ns >= end_ns) continue;
        sum += end_ns - start_ns;
        when.start_ns = end_ns; /* faults may overlap */
    }
    return sum;
}
