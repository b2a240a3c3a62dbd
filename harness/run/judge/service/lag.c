/* The checks lag and catches_up, which use samples of the applied indices to measure how far nodes are behind. */
#include "harness/run/judge/service/internal.h"

#include <stdlib.h>

struct applied_sample { /* the applied index of every node at one time */
    uint64_t time_ns;
    uint64_t applied[RUN_NODES_MAX]; /* APPLIED_UNKNOWN: the node is down, or did not report */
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
        history_sample_applied(h, s, all[(*count)++].applied, RUN_NODES_MAX);
    }
    if (!all)
        service_result(out, VERDICT_UNKNOWN,
                       "no node reported an index; `status` in the target file must return `applied`");
    return all;
}

static uint64_t highest_applied(const struct applied_sample *p, uint32_t among) {
    uint64_t index = 0;
    for (uint8_t node = 0; node < RUN_NODES_MAX; node++)
        if (has_node(among, node) && p->applied[node] != APPLIED_UNKNOWN && p->applied[node] > index)
            index = p->applied[node];
    return index;
}

static bool is_behind(const struct applied_sample *p, uint8_t node, uint64_t index) {
    return p->applied[node] < index;
}

void judge_lag(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    size_t count, periods_count;
    struct applied_sample *all = applied_samples(s->history, &count, out);
    if (!all) return;
    struct period *periods = periods_of(s, all[count - 1].time_ns + 1, &periods_count), *period = periods;
    uint64_t worst = 0, worst_ns = 0;
    uint8_t worst_node = 0;
    for (const struct applied_sample *p = all; p < all + count; p++) {
        uint64_t index = highest_applied(p, UINT32_MAX);
        while (period->to_ns <= p->time_ns) period++;
        for (uint8_t node = 0; node < s->nodes; node++) {
            if (!has_node(period->voters & ~period->changing, node)) continue; /* a new node starts far behind */
            if (!is_behind(p, node, index) || index - p->applied[node] <= worst) continue;
            worst = index - p->applied[node];
            worst_ns = p->time_ns;
            worst_node = node;
        }
    }
    free(periods);
    free(all);
    if (worst == 0) {
        service_result(out, VERDICT_VALID, "no node was behind; the limit is %u", k->most);
        return;
    }
    service_result(out, worst > k->most ? VERDICT_INVALID : VERDICT_VALID,
                   "n%u was %lu entr%s behind at %.1f s, the most in this run; the limit is %u", worst_node + 1u, worst,
                   worst == 1 ? "y" : "ies", in_seconds(worst_ns), k->most);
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
        d->caught_up += oldest > first;
        if (p->time_ns - oldest->time_ns <= d->lasted_ns) continue;
        d->lasted_ns = p->time_ns - oldest->time_ns;
        d->from_ns = oldest->time_ns;
        d->index = highest_applied(oldest, healthy);
        d->reached = p->applied[node];
        d->node = node;
    }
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
        for (uint8_t node = 0; node < s->nodes; node++) /* skip nodes whose link to the leader may be faulty */
            if (has_node(p->healthy, node) && !(p->bad_links[node] & ~p->lost))
                measure_catch_up(first, end, p->healthy, node, &d);
    }
    if (d.lasted_ns > k->limit_ns) {
        service_result(out, VERDICT_INVALID,
                       "n%u had no fault, but was still at index %lu at %.1f s, which is %.1f s after another node "
                       "had applied %lu; the limit is %.14g s",
                       d.node + 1u, d.reached, in_seconds(d.from_ns + d.lasted_ns), in_seconds(d.lasted_ns), d.index,
                       in_seconds(k->limit_ns));
    } else if (d.caught_up == 0) {
        service_result(out, VERDICT_UNKNOWN, "no node was free of faults for long enough to catch up");
    } else {
        service_result(out, VERDICT_VALID,
                       "no node without a fault stayed behind for more than %.1f s; the limit is %.14g s",
                       in_seconds(d.lasted_ns), in_seconds(k->limit_ns));
    }
    free(periods);
    free(all);
}
