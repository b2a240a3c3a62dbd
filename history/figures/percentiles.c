/* Computes the percentiles of checks, comparisons, baselines and latency reports. They include the requests that got no
 * answer or were never sent, because those are the slowest. See docs/reference/comparisons.md, under "Latency". */
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/sort.h"
#include "history/figures/figures.h"

#define DOUBT_PERCENT 5u    /* a percentile that could be higher by more than this is marked as a lower bound */
#define TOO_FEW_PERCENT 10u /* the clients are too few if that changes a percentile by more */

struct ranked_latency { /* small, since a long run has two for each operation */
    uint64_t ns;
    union {
        const struct due_operation *op; /* until assign_ranks has sorted them */
        struct {
            uint64_t rank : 62; /* of the last request that it stands for */
            uint64_t answered : 1, timeout : 1;
        };
    };
};

static bool is_in_phase(const struct due_operation *op, struct span when, enum latency_phase phase) {
    return phase == PHASE_START ? !is_after_start(op, when.end_ns) : is_after_start(op, when.start_ns);
}

static void assign_ranks(struct ranked_latency *all, size_t count) {
    sort_by_u64(all, count, sizeof *all);
    uint64_t rank = 0;
    for (struct ranked_latency *r = all; r < all + count; r++) {
        const struct due_operation *op = r->op;
        rank += op->count;
        *r = (struct ranked_latency){r->ns, .rank = rank & UINT64_MAX >> 2, .answered = op->answered,
                                     .timeout = op->timeout};
    }
}

struct latencies latencies_of(struct due_operations *d, struct latency_group g, struct span when,
                              enum latency_phase phase) {
    arena_free(&d->sorted);
    BISECT(size_t, first, 0, d->count, phase == PHASE_INTERVAL && d->ops[first].due_ns < when.start_ns);
    BISECT(size_t, end, first, d->count, d->ops[end].due_ns < when.end_ns);
    struct ranked_latency *greatest = arena_alloc(&d->sorted, (end - first + 1) * sizeof *greatest), *least = greatest;
    struct latencies l = {};
    bool is_range = false;
    for (const struct due_operation *op = d->ops + first; op < d->ops + end; op++) {
        if (!is_in_group(op, g) || !is_in_phase(op, when, phase)) continue;
        greatest[l.ranked_count++] = (struct ranked_latency){op->latency_ns, .op = op};
        is_range |= op->least_ns < op->latency_ns;
        l.count += op->count;
        l.diverted += op->diverted;
        if (op->op == UNSENT) l.unsent += op->count;
    }

    if (is_range) {
        least = arena_copy(&d->sorted, greatest, l.ranked_count * sizeof *least);
        for (size_t i = 0; i < l.ranked_count; i++) least[i].ns = least[i].op->least_ns;
        assign_ranks(least, l.ranked_count);
    }
    assign_ranks(greatest, l.ranked_count);
    l.greatest = greatest;
    l.least = least;

    uint64_t *answered_ns = arena_alloc(&d->sorted, (l.ranked_count + 1) * sizeof *answered_ns);
    for (size_t i = 0; i < l.ranked_count; i++)
        if (greatest[i].answered) answered_ns[l.answered++] = greatest[i].ns;
    l.answered_ns = answered_ns;
    l.failed = l.count - l.answered - l.unsent;
    return l;
}

uint64_t latencies_up_to(const struct latencies *l, uint64_t ns) {
    BISECT(size_t, above, 0, l->ranked_count, l->greatest[above].ns <= ns);
    return above ? l->greatest[above - 1].rank : 0;
}

static const struct ranked_latency *at_rank(const struct ranked_latency *all, size_t count, uint64_t rank) {
    BISECT(size_t, at, 0, count, all[at].rank < rank);
    assert(at < count);
    return &all[at];
}

uint64_t latencies_at_rank(const struct latencies *l, uint64_t rank) {
    return at_rank(l->greatest, l->ranked_count, rank)->ns;
}

/*| @term latency_p50 [checks/metrics]
 *| The median latency, with `latency_p99` and `latency_p999` for the tail. They are in ms, and are also given by kind
 *| of operation and by region. They include the requests that failed or were never sent.
 *|
 *| The percentile p of n latencies is the value at rank ⌈n × p / 100⌉ in ascending order.
 *|
 *| A request that was never sent has a region, but no kind of operation yet. harrow assigns kinds to unsent requests in
 *| the same proportions as among the sent ones. If a history does not record its unsent requests, as an imported one
 *| does not, harrow estimates their number.
 *|
 *| An operation of several steps can fail although the system answered its last step, for example because a lock is
 *| held. It counts as answered for latencies and waits.
 *|
 *| The latency of any other failed request ends at the first answer to an operation of the same kind that was sent at
 *| or after the time of the failure.
 *| @alias latency_p99 latency_p999 percentile */

uint64_t percentile_rank(uint64_t count, double permille) {
    const double rounding = 1e-7; /* 999.9 has no exact binary form, which must not raise a whole rank by one */
    return (uint64_t)fmax(1, ceil((double)count * permille / 1000 - rounding));
}

struct percentile latencies_percentile(const struct latencies *l, double permille) {
    if (l->count == 0) return (struct percentile){};
    uint64_t rank = percentile_rank(l->count, permille);
    const struct ranked_latency *r = at_rank(l->greatest, l->ranked_count, rank);
    struct percentile p = {r->ns, at_rank(l->least, l->ranked_count, rank)->ns, .timeout = r->timeout};
    p.at_least = rank > l->answered || l->answered_ns[rank - 1] > p.ns + p.ns * DOUBT_PERCENT / 100;
    uint64_t most_ns = latencies_at_rank(l, MIN(rank + l->diverted, l->count));
    p.too_few_clients =
        p.ns > p.least_ns + p.least_ns * TOO_FEW_PERCENT / 100 || most_ns > p.ns + p.ns * TOO_FEW_PERCENT / 100;
    return p;
}

/* Between the neighbours of rank (count - 1) * share: Hyndman and Fan (The American Statistician, 1996), definition
 * 7. */
static double quantile_of(const double *sorted, uint32_t count, double share) {
    double at = share * (count - 1);
    uint32_t below = (uint32_t)at;
    if (below + 1 >= count) return sorted[count - 1];
    return sorted[below] + (at - below) * (sorted[below + 1] - sorted[below]);
}

struct spread spread_of(double *values, uint32_t count) {
    if (count == 0) return (struct spread){};
    qsort(values, count, sizeof *values, order_double);
    return (struct spread){.count = count,
                           .min = values[0],
                           .q1 = quantile_of(values, count, 0.25),
                           .median = quantile_of(values, count, 0.5),
                           .q3 = quantile_of(values, count, 0.75),
                           .max = values[count - 1]};
}
