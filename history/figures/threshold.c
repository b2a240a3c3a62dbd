/* Chooses the threshold after which an answer is late.
 *
 * Runs that are compared must share one threshold, but they are measured in separate processes, or even in separate
 * shards. So the default is one of a few steps, and each run is measured for all of them. Whoever collects the runs
 * then selects the same step in each. */
#include <stdlib.h>
#include <sys/param.h>

#include "history/figures/figures.h"

#define LATE_FACTOR 3  /* a normal operation may need a redirection and a second round */
#define SAMPLES_MIN 2u /* a single one may have waited for the first election */

/* A busy machine or one slow sync can cause a wait below the first step. */
static const uint32_t steps_ms[THRESHOLD_STEPS] = {50,   70,   100,  150,  200,  300,   500,   700,
                                                   1000, 1500, 2000, 3000, 5000, 10000, 20000, 60000};
const char *const threshold_source_names[] = {"measured", "guessed", "limit", "set"};

struct durations { /* of one kind of operation in one region */
    uint64_t *ns;
    size_t count, capacity;
    uint64_t last_end_ns;
};

static uint64_t first_disturbance_ns(const struct measure_input *in) {
    uint64_t ns = in->main_ns;
    if (in->history->faults_count) ns = MIN(ns, in->history->faults[0].start_ns);
    if (in->surges_count) ns = MIN(ns, in->surges[0].start_ns);
    return ns;
}

/*| @term normal-duration [checks/metric-definitions]
 *| How long an operation takes before the first fault or surge. It is the basis for the default of `late_after`.
 *|
 *| - For each kind of operation in each region, harrow takes the operations that were answered before the first fault
 *|   or surge. It skips those that were sent before the previous one that it took had ended.
 *| - If it has at least two, it computes the p90 of their times from sending to the answer. This p90 of n values has
 *|   the rank 1 + ⌊0.9 × (n − 1)⌋.
 *| - The normal duration is the highest p90, because reads under a lease can be a hundred times as fast as writes.
 *|
 *| Unless the scenario has a `latency` check, the default of `late_after` is three times the normal duration, rounded
 *| up to 50, 70, 100, 150, 200, 300, 500 or 700 ms, or to 1, 1.5, 2, 3, 5, 10, 20 or 60 s. If some region has no p90,
 *| the result calls the deadline a guess. */

/* Because the samples do not overlap, a stall gives only one, however long it is. For example, a stall of 3 s in 10 s
 * holds up 30 % of the requests. It would decide the p90 of all of them, and then count as normal. */
struct normal_duration normal_duration_of(const struct measure_input *in, const struct due_operations *due) {
    const struct history *h = in->history;
    size_t kinds = OP_CUSTOM + h->custom_count, groups_count = kinds * MAX(in->regions_count, 1);
    struct durations *groups = xcalloc(groups_count, sizeof *groups);
    uint64_t calm_until_ns = first_disturbance_ns(in);
    uint32_t unmeasured = 0; /* a mask of regions */
    for (const struct due_operation *r = due->ops; r < due->ops + due->count; r++) {
        struct durations *g = &groups[r->region * kinds + r->f];
        unmeasured |= 1u << r->region;
        if (!r->answered || r->sent_ns < g->last_end_ns || h->complete_ns[r->op] > calm_until_ns) continue;
        g->last_end_ns = h->complete_ns[r->op];
        ARRAY_ROOM(g->ns, g->count, g->capacity);
        g->ns[g->count++] = g->last_end_ns - r->sent_ns;
    }

    uint64_t highest_ns = 0;
    for (size_t i = 0; i < groups_count; i++) {
        struct durations *g = &groups[i];
        if (g->count >= SAMPLES_MIN) {
            qsort(g->ns, g->count, sizeof *g->ns, order_u64);
            highest_ns = MAX(highest_ns, g->ns[(g->count - 1) * 9 / 10]);
            unmeasured &= ~(1u << (i / kinds));
        }
        free(g->ns);
    }
    free(groups);
    return (struct normal_duration){highest_ns, .is_complete = !unmeasured};
}

uint64_t threshold_step_ns(uint32_t step) {
    assert(step < THRESHOLD_STEPS);
    return steps_ms[step] * NS_PER_MS;
}

struct threshold default_threshold(struct normal_duration normal) {
    uint32_t step = 0;
    while (step + 1 < THRESHOLD_STEPS && threshold_step_ns(step) < LATE_FACTOR * normal.ns) step++;
    return (struct threshold){threshold_step_ns(step), normal.is_complete ? THRESHOLD_MEASURED : THRESHOLD_GUESSED};
}

struct threshold threshold_of(const struct measure_input *in, struct normal_duration normal) {
    if (in->late_after_ns) return (struct threshold){in->late_after_ns, THRESHOLD_SET};
    return in->limit_ns ? (struct threshold){in->limit_ns, THRESHOLD_LIMIT} : default_threshold(normal);
}

struct threshold threshold_of_both(struct threshold a, struct threshold b) {
    if (a.source != b.source && MAX(a.source, b.source) >= THRESHOLD_LIMIT) return a.source > b.source ? a : b;
    return (struct threshold){MAX(a.ns, b.ns), MAX(a.source, b.source)};
}
