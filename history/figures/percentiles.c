/* Computes the percentiles of comparisons, baselines and latency reports. They include the operations that got no
 * answer or were never sent, because those are the slowest. See docs/reference/many-runs.md, under "Operations without
 * an answer". */
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"
#include "history/figures/figures.h"

#define DOUBT_PERCENT 5u /* a percentile that could be higher by more than this is marked as a lower bound */
#define UNSENT_MIN 10u   /* a smaller estimate can be chance, since operations become due at random times */
#define QUEUED_MIN_NS (10 * NS_PER_MS) /* in real time, even a free client sends a little late */

/* Returns, for each operation, the first answer to it or to one that was sent later; at most main_ns. */
static uint64_t *find_next_answers(const struct history *h, uint64_t main_ns) {
    uint64_t *next_ns = xmalloc((h->count + (size_t)1) * sizeof *next_ns);
    next_ns[h->count] = main_ns;
    for (uint32_t op = h->count; op-- > 0;)
        next_ns[op] = history_answered(h, op) ? MIN(h->complete_ns[op], next_ns[op + 1]) : next_ns[op + 1];
    return next_ns;
}

/* An operation that failed or timed out waits until a retry could have been answered. */
static uint64_t end_of_wait_ns(const struct history *h, uint32_t op, const uint64_t *next_ns) {
    if (history_answered(h, op)) return h->complete_ns[op];
    if (h->status[op] == OP_PENDING) return MAX(h->invoke_ns[op], next_ns[h->count]);
    return MAX(h->complete_ns[op], next_ns[first_at_or_after(h->invoke_ns, h->count, h->complete_ns[op])]);
}

void due_operations_init(struct due_operations *d, const struct history *h, uint64_t main_ns) {
    uint64_t *next_ns = find_next_answers(h, main_ns);
    *d = (struct due_operations){.main_ns = main_ns, .unsent = latency_unsent(h, main_ns)};
    d->ops = xmalloc((h->count + (size_t)1) * sizeof *d->ops);
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->final_phase[op]) continue;
        d->ops[d->count++] = (struct due_operation){.due_ns = h->intended_ns[op],
                                                    .sent_ns = h->invoke_ns[op],
                                                    .latency_ns = end_of_wait_ns(h, op, next_ns) - h->intended_ns[op],
                                                    .process = h->process[op],
                                                    .f = h->f[op],
                                                    .answered = history_answered(h, op)};
        if (h->invoke_ns[op] < main_ns) d->unsent_from_ns = h->intended_ns[op];
    }
    qsort(d->ops, d->count, sizeof *d->ops, order_u64);
    d->sorted = xmalloc((d->count + 1) * sizeof *d->sorted);
    free(next_ns);
}

void due_operations_free(struct due_operations *d) {
    free(d->ops);
    free(d->sorted);
}

static bool is_in_group(const struct due_operation *op, struct latency_group g) {
    return (g.f == LATENCY_ALL || g.f == op->f) && (g.region == LATENCY_ALL || g.region == op->region);
}

/* Overloaded clients send an operation long after it was due. If that is after the start, it is not part of it. */
static bool is_in_phase(const struct due_operation *op, struct span when, enum latency_phase phase) {
    if (phase == PHASE_START) return op->due_ns < when.end_ns && op->sent_ns <= when.end_ns;
    return op->due_ns >= when.start_ns || op->sent_ns > when.start_ns;
}

/* The unsent operations were due at even intervals, and a group has the same share of them as of the others. */
static void add_unsent(const struct due_operations *d, struct latency_group g, struct span when, struct latencies *l) {
    uint64_t from_ns = MAX(when.start_ns, d->unsent_from_ns), to_ns = MIN(when.end_ns, d->main_ns);
    if (!d->unsent || from_ns >= to_ns) return;
    double members = 0, share = (double)(to_ns - from_ns) / (double)(d->main_ns - d->unsent_from_ns);
    for (size_t i = 0; i < d->count; i++) members += is_in_group(&d->ops[i], g);
    l->unsent = (uint64_t)round((double)d->unsent * share * members / (double)d->count);
    l->unsent_least_ns = d->main_ns - to_ns;
    l->unsent_most_ns = d->main_ns - from_ns;
}

struct latencies latencies_of(struct due_operations *d, struct latency_group g, struct span when,
                              enum latency_phase phase) {
    struct latencies l = {.answered_ns = d->sorted};
    uint64_t *failed_ns = d->sorted + d->count; /* grows downwards */
    BISECT(size_t, first, 0, d->count, phase == PHASE_INTERVAL && d->ops[first].due_ns < when.start_ns);
    for (const struct due_operation *op = d->ops + first; op < d->ops + d->count && op->due_ns < when.end_ns; op++) {
        if (!is_in_group(op, g) || !is_in_phase(op, when, phase)) continue;
        if (op->answered)
            d->sorted[l.answered++] = op->latency_ns;
        else
            *--failed_ns = op->latency_ns;
    }
    l.failed_ns = failed_ns;
    l.failed = (uint64_t)(d->sorted + d->count - failed_ns);
    qsort(d->sorted, l.answered, sizeof *d->sorted, order_u64);
    qsort(failed_ns, l.failed, sizeof *failed_ns, order_u64);
    if (phase != PHASE_START) add_unsent(d, g, phase == PHASE_INTERVAL ? when : (struct span){0, d->main_ns}, &l);
    l.count = l.answered + l.failed + l.unsent;
    return l;
}

uint64_t latencies_up_to(const struct latencies *l, uint64_t ns) {
    uint64_t sent =
        first_at_or_after(l->answered_ns, l->answered, ns + 1) + first_at_or_after(l->failed_ns, l->failed, ns + 1);
    if (ns >= l->unsent_most_ns) return sent + l->unsent;
    if (ns <= l->unsent_least_ns) return sent;
    double share = (double)(ns - l->unsent_least_ns) / (double)(l->unsent_most_ns - l->unsent_least_ns);
    return sent + (uint64_t)(share * (double)l->unsent);
}

uint64_t latencies_at_rank(const struct latencies *l, uint64_t rank) {
    BISECT(uint64_t, ns, 0, INT64_MAX, latencies_up_to(l, ns) < rank);
    return ns;
}

struct percentile latencies_percentile(const struct latencies *l, uint32_t permille) {
    if (l->count == 0) return (struct percentile){0};
    uint64_t rank = (l->count * permille + 999) / 1000, ns = latencies_at_rank(l, rank);
    return (struct percentile){ns, rank > l->answered || l->answered_ns[rank - 1] > ns + ns * DOUBT_PERCENT / 100};
}

size_t operations_sent(const struct history *h, uint64_t main_ns) {
    size_t sent = first_at_or_after(h->invoke_ns, h->count, main_ns);
    while (sent && h->final_phase[sent - 1]) sent--;
    return sent;
}

size_t operations_sent_late(const struct history *h, size_t sent) {
    size_t late = 0;
    for (size_t op = 0; op < sent; op++) late += h->invoke_ns[op] > h->intended_ns[op] + LATE_WINDOW_NS;
    return late;
}

uint64_t latency_unsent(const struct history *h, uint64_t main_ns) {
    size_t sent = operations_sent(h, main_ns);
    if (sent == 0) return 0;
    uint64_t first_ns = h->intended_ns[0], last_ns = h->intended_ns[sent - 1];
    /* If an operation waited for a client, the loop is open even if the scenario does not say so. */
    if (!h->open_loop && h->invoke_ns[sent - 1] < last_ns + QUEUED_MIN_NS && operations_sent_late(h, sent) == 0)
        return 0;
    bool busy_to_the_end = h->status[sent - 1] == OP_PENDING || h->complete_ns[sent - 1] >= main_ns;
    if (!busy_to_the_end || last_ns <= first_ns || last_ns >= main_ns) return 0;
    double unsent = (double)(sent - 1) * (double)(main_ns - last_ns) / (double)(last_ns - first_ns);
    return unsent < UNSENT_MIN ? 0 : (uint64_t)unsent;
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
    if (count == 0) return (struct spread){0};
    qsort(values, count, sizeof *values, order_double);
    return (struct spread){.count = count,
                           .min = values[0],
                           .q1 = quantile_of(values, count, 0.25),
                           .median = quantile_of(values, count, 0.5),
                           .q3 = quantile_of(values, count, 0.75),
                           .max = values[count - 1]};
}
