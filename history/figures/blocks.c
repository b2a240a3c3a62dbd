/* Measures the blocks of a run's table: the requests without a fault, and those of each kind of fault. periods.c has
 * their definition. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/members.h"
#include "history/figures/figures.h"

static size_t period_at(const struct periods *all, uint64_t at_ns) {
    BISECT(size_t, after, 0, all->count, all->items[after].start_ns <= at_ns);
    return after - 1;
}

static uint32_t block_at(const struct periods *all, uint64_t at_ns) {
    return all->items[period_at(all, at_ns)].block;
}

/*| @term by-node [checks/metric-definitions]
 *| How a fault on one node divides the requests of its [block](comparisons.md#the-table).
 *|
 *| A request went *to that node* if any of its tries did, even if another node answered in the end. It went *to the
 *| other nodes* if all its tries did. A request that was never sent is in neither part.
 *|
 *| Only a fault that overlaps no other is divided. In an application, only the nodes of the services that got requests
 *| count, so `lost replies from db to app-1` is a fault on `app-1`. A run has the two parts of a block if each has a
 *| request. */
static void assign_requests(const struct history *h, const struct periods *all, struct due_operations *due) {
    uint32_t *tried = xcalloc(h->count + (size_t)1, sizeof *tried); /* by operation, the mask of its nodes */
    for (uint32_t i = 0; i < h->tries_count; i++)
        if (h->tries[i].node < NODES_MAX) tried[h->tries[i].op] |= 1u << h->tries[i].node;

    const struct block_period *p = all->items, *last = p + all->count - 1;
    for (struct due_operation *r = due->ops; r < due->ops + due->count; r++) {
        while (p < last && p[1].start_ns <= r->due_ns) p++;
        bool meets_next = p->block == CALM_BLOCK && p < last && p[1].start_ns < r->due_ns + r->latency_ns;
        r->block = (uint8_t)p[meets_next].block;
        if (p[meets_next].node == NODE_NONE || r->op == UNSENT || !tried[r->op]) continue;
        r->destination = tried[r->op] >> p[meets_next].node & 1 ? 1u << TO_NODE_OF_FAULT : 1u << TO_OTHER_NODES;
    }
    free(tried);
}

/* A backlog must not lift the throughput above the rate, as for the whole run. */
static void measure_throughputs(const struct measure_input *in, const struct due_operations *due,
                                const struct periods *all, struct measured *out) {
    const struct history *h = in->history;
    uint64_t answers[BLOCKS_MAX] = {}, time_ns[BLOCKS_MAX] = {}, due_count[BLOCKS_MAX] = {};
    for (const struct due_operation *r = due->ops; r < due->ops + due->count; r++) {
        if (r->op != UNSENT && measure_ends_in_time(in, r->op)) answers[block_at(all, h->complete_ns[r->op])]++;
        if (r->due_ns >= in->warmup_ns) due_count[r->block] += r->count;
    }
    for (size_t i = 0; i < all->count; i++) {
        uint64_t from_ns = MAX(all->items[i].start_ns, in->warmup_ns);
        time_ns[all->items[i].block] +=
            MAX(i + 1 < all->count ? all->items[i + 1].start_ns : in->main_ns, from_ns) - from_ns;
    }

    for (uint32_t i = 0; i < out->blocks_count; i++) {
        uint64_t count = h->loops == LOOP_OPEN ? MIN(answers[i], due_count[i]) : answers[i];
        out->blocks[i].throughput = time_ns[i] ? 1e9 * (double)count / (double)time_ns[i] : NAN;
    }
}

/* Adds the group's requests to the two counts. */
static struct block_latency latency_of(const struct measure_input *in, struct due_operations *due,
                                       struct latency_group g, uint64_t *requests, uint64_t *unanswered) {
    struct latencies l = latencies_of(due, g, (struct span){in->warmup_ns, UINT64_MAX}, PHASE_REST);
    *requests += l.count;
    *unanswered += l.count - l.answered;
    return (struct block_latency){l.count, latencies_percentile(&l, 500), latencies_percentile(&l, 990)};
}

static void measure_latencies(const struct measure_input *in, struct due_operations *due, struct measured *out) {
    bool is_used[OP_CUSTOM + 256] = {};
    uint32_t kinds[OP_CUSTOM + 256], count = 0, divided = 0;
    for (const struct due_operation *r = due->ops; r < due->ops + due->count; r++) {
        is_used[r->f] = true;
        if (r->destination) divided |= 1u << r->block;
    }
    for (uint32_t f = 0; f < sizeof is_used; f++)
        if (is_used[f]) kinds[count++] = f;
    if (count > BLOCK_OPERATIONS_MAX) kinds[0] = LATENCY_ALL;
    out->operations_count = count > BLOCK_OPERATIONS_MAX ? 1 : count;

    for (uint32_t k = 0; k < out->operations_count; k++) {
        const char *name = kinds[k] == LATENCY_ALL ? "" : history_function_name(in->history, (uint16_t)kinds[k]);
        snprintf(out->operations[k], MEASURE_NAME_BYTES, "%s", name);
        for (uint32_t i = 0; i < out->blocks_count; i++) {
            struct result_block *b = &out->blocks[i];
            struct latency_group g = {kinds[k], LATENCY_ALL, .blocks = 1u << i};
            b->latencies[k] = latency_of(in, due, g, &b->requests, &b->unanswered);
            for (uint32_t to = 0; to < DESTINATIONS && divided >> i & 1; to++) {
                struct block_part *part = &b->parts[to];
                g.destinations = 1u << to;
                part->latencies[k] = latency_of(in, due, g, &part->requests, &part->unanswered);
            }
        }
    }
}

static void measure_failovers(const struct measure_input *in, const struct failover *failovers,
                              const struct periods *all, struct measured *out) {
    double *times_ms = xmalloc((in->history->faults_count + (size_t)1) * sizeof *times_ms);
    for (uint32_t i = 0; i < out->blocks_count; i++) {
        uint32_t count = 0;
        for (const struct failover *f = failovers; f < failovers + in->history->faults_count; f++) {
            if (!f->moved || f->fault_ns < in->warmup_ns || block_at(all, f->fault_ns) != i) continue;
            const struct fault_record *fault = &in->history->faults[f - failovers];
            times_ms[count++] = (double)(f->ready_ns - f->fault_ns) / 1e6;
            out->blocks[i].fails_over_late |=
                !fault_is_instant(fault) && f->ready_ns > measured_span_of_fault(fault, in->main_ns).end_ns;
        }
        out->blocks[i].failover_ms = count ? spread_of(times_ms, count).median : NAN;
    }
    free(times_ms);
}

static void add_outage(const struct periods *all, struct span when, uint64_t normal_ns, uint32_t level,
                       struct measured *out) {
    uint32_t blocks = 0;
    size_t first = period_at(all, MIN(when.start_ns + normal_ns, when.end_ns - 1));
    for (size_t i = first; i < all->count && all->items[i].start_ns < when.end_ns; i++)
        blocks |= 1u << all->items[i].block;
    if (blocks != 1u << CALM_BLOCK) blocks &= ~(1u << CALM_BLOCK);
    EACH_PLACE(i, blocks) {
        double *longest_ms = &out->blocks[i].levels[level].outage_ms;
        *longest_ms = fmax(*longest_ms, (double)span_length_ns(when) / 1e6);
    }
}

static void measure_served(const struct measure_input *in, const struct due_operations *due, uint32_t level,
                           struct measured *out) {
    struct served served[BLOCKS_MAX] = {}, parts[BLOCKS_MAX][DESTINATIONS] = {};
    uint64_t late_after_ns = out->levels[level].late_after_ns;
    for (const struct due_operation *r = due->ops; r < due->ops + due->count; r++) {
        served_count(&served[r->block], in, r, late_after_ns);
        EACH_PLACE(to, r->destination) served_count(&parts[r->block][to], in, r, late_after_ns);
    }

    for (uint32_t i = 0; i < out->blocks_count; i++) {
        out->blocks[i].levels[level].served_in_time = served_percent(served[i]);
        for (uint32_t to = 0; to < DESTINATIONS; to++)
            out->blocks[i].parts[to].served_in_time[level] = served_percent(parts[i][to]);
    }
}

void measure_blocks(const struct measure_input *in, struct due_operations *due, const struct failover *failovers,
                    const struct long_waits *waits, struct normal_duration normal, struct measured *out) {
    struct periods all = periods_find(in, due, normal, out);
    assign_requests(in->history, &all, due);
    measure_latencies(in, due, out);
    measure_throughputs(in, due, &all, out);
    measure_failovers(in, failovers, &all, out);

    for (uint32_t level = 0; level < out->levels_count; level++) {
        size_t count;
        struct long_wait *outages = outages_among(waits, LATENCY_ALL, out->levels[level].late_after_ns, &count);
        for (size_t i = 0; i < count; i++) add_outage(&all, outages[i].when, normal.ns, level, out);
        measure_served(in, due, level, out);
        free(outages);
    }
    free(all.items);
}
