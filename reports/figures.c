/* The figures by which targets are compared: their names, their order, and their statistics over several runs. */
#include <math.h>
#include <stdlib.h>

#include "reports/internal.h"

#define CONFIDENCE 0.95

/* The number of runs below the true median is binomial, whatever their distribution is. */
double median_confidence(uint32_t runs, uint32_t *trimmed) {
    double outside = 2 * pow(0.5, runs);
    for (*trimmed = 0; 2 * (*trimmed + 1) < runs; ++*trimmed) {
        double k = *trimmed + 1;
        double more = 2 * exp(lgamma(runs + 1) - lgamma(k + 1) - lgamma(runs - k + 1) - runs * log(2));
        if (outside + more > 1 - CONFIDENCE) break;
        outside += more;
    }
    return 1 - outside;
}

static uint32_t count_equal(const double *values, uint32_t count, double value) {
    uint32_t equal = 0;
    for (uint32_t i = 0; i < count; i++) equal += values[i] == value;
    return equal;
}

/* The U of Mann and Whitney (Annals of Mathematical Statistics, 1947), in its normal approximation. Each group of t
 * equal values lowers the variance by a share of t^3 - t. Small samples get no such correction, since it would let one
 * odd value count as significant against a constant. */
double rank_distance(const double *a, uint32_t a_count, const double *b, uint32_t b_count) {
    int64_t lead = 0;
    double all = a_count + b_count, ties = 0;
    for (uint32_t i = 0; i < a_count; i++)
        for (uint32_t k = 0; k < b_count; k++) lead += (a[i] > b[k]) - (a[i] < b[k]);
    if (lead == 0) return 0;
    for (uint32_t i = 0; i < a_count + b_count && a_count >= RANK_VALUES_MIN && b_count >= RANK_VALUES_MIN; i++) {
        double value = i < a_count ? a[i] : b[i - a_count];
        double equal = count_equal(a, a_count, value) + count_equal(b, b_count, value);
        ties += equal * equal - 1;
    }
    return (double)lead / sqrt((double)a_count * b_count * (all + 1 - ties / (all * (all - 1))) / 3);
}

static const struct compare_row figures[MEASURES] = {
    [MEASURE_THROUGHPUT] = {.metric = "throughput", .unit = "ops/s", .label = "committed", .more_is_better = true},
    [MEASURE_CALM_LATENCY] = {.metric = "calm_latency_p50", .unit = "ms", .label = "p50 without faults"},
    [MEASURE_AVAILABILITY] = {.metric = "availability", .unit = "%", .label = "availability", .more_is_better = true},
    [MEASURE_SERVED] = {.metric = "served_in_time", .unit = "%", .label = "served in time", .more_is_better = true},
    [MEASURE_SURGE_GOODPUT] = {.metric = "surge_goodput",
                               .unit = "ops/s",
                               .label = "goodput during a surge",
                               .more_is_better = true},
    [MEASURE_SURGE_RECOVERY] = {.metric = "surge_recovery", .unit = "ms", .label = "recovery after a surge"},
    [MEASURE_OUTAGE] = {.metric = "longest_outage", .unit = "ms", .label = "longest outage"},
    [MEASURE_FAILOVER_MEDIAN] = {.metric = "failover_median", .unit = "ms", .label = "failover, median"},
    [MEASURE_FAILOVER_MAX] = {.metric = "failover_max", .unit = "ms", .label = "failover, longest"},
    [MEASURE_RECOVERY_MEDIAN] = {.metric = "recovery_median",
                                 .unit = "ms",
                                 .label = "recovery to half the rate, median"},
    [MEASURE_RECOVERY_MAX] = {.metric = "recovery_max", .unit = "ms", .label = "recovery to half the rate, longest"},
    [MEASURE_UNRECOVERED] = {.metric = "unrecovered", .unit = "faults", .label = "not recovered at the end"},
    [MEASURE_MESSAGES] = {.metric = "messages_per_op", .unit = "1/op", .label = "messages"},
    [MEASURE_BYTES] = {.metric = "bytes_per_op", .unit = "B/op", .label = "bytes"},
    [MEASURE_SYNCS] = {.metric = "syncs_per_op", .unit = "1/op", .label = "disk syncs"},
    [MEASURE_CPU] = {.metric = "cpu_per_op", .unit = "us/op", .label = "CPU time of the host"},
    [MEASURE_FAST_PATH] = {.metric = "fast_path", .unit = "%", .label = "on the fast path"},
    [MEASURE_REPLACED_MEDIAN] = {.metric = "new_leader_median", .unit = "ms", .label = "new leader, median"},
    [MEASURE_REPLACED_MAX] = {.metric = "new_leader_max", .unit = "ms", .label = "new leader, latest"},
    [MEASURE_ELECTIONS] = {.metric = "elections", .unit = "a run", .label = "elections"},
    [MEASURE_LEADERS] = {.metric = "leaders", .unit = "a run", .label = "new leaders"},
    [MEASURE_UNANSWERED] = {.metric = "unanswered", .unit = "%", .label = "not answered"},
    [MEASURE_TIMED_OUT] = {.metric = "delayed_by_timeout", .unit = "%", .label = "delayed by a timeout"},
    [MEASURE_BUSIEST] = {.metric = "busiest_node", .unit = "%", .label = "busiest node, busy"},
    [MEASURE_BUSIEST_MESSAGES] = {.metric = "busiest_node_messages", .unit = "1/op", .label = "busiest node, messages"},
    [MEASURE_FIRST_ANSWER] = {.metric = "first_answer", .unit = "ms", .label = "first answer after"},
    [MEASURE_PARTS + (int)PART_NETWORK] = {.metric = "time_network", .unit = "ms", .label = "mean time: network"},
    [MEASURE_PARTS + (int)PART_DISK] = {.metric = "time_disk", .unit = "ms", .label = "mean time: disk"},
    [MEASURE_PARTS + (int)PART_QUEUE] = {.metric = "time_queue", .unit = "ms", .label = "mean time: queue"},
    [MEASURE_PARTS + (int)PART_LEADER] = {.metric = "time_leader", .unit = "ms", .label = "mean time: leader, retry"},
    [MEASURE_PARTS + (int)PART_CPU] = {.metric = "time_cpu", .unit = "ms", .label = "of the queue: CPU"},
    [MEASURE_PARTS + (int)PART_CLIENT] = {.metric = "time_client", .unit = "ms", .label = "of the queue: no client"},
    [MEASURE_BUSIEST_DISK] = {.metric = "busiest_disk", .unit = "%", .label = "busiest disk, busy"},
    [MEASURE_BUSIEST_LINK] = {.metric = "busiest_link", .unit = "%", .label = "busiest link, busy"},
    [MEASURE_REGION_AVAILABILITY] = {.metric = "region_availability",
                                     .unit = "%",
                                     .label = "availability",
                                     .more_is_better = true},
    [MEASURE_QUORUM_ROUND_TRIP] = {.metric = "quorum_round_trip", .unit = "ms", .label = "nearest majority"},
    [MEASURE_REGION_SERVED] = {.metric = "region_served_in_time",
                               .unit = "%",
                               .label = "served in time",
                               .more_is_better = true},
    [MEASURE_FAULT_SERVED] = {.metric = "fault_served_in_time",
                              .unit = "%",
                              .label = "served in time",
                              .more_is_better = true},
    [MEASURE_FAULT_OUTAGE] = {.metric = "fault_outage", .unit = "ms", .label = "longest outage"},
};
const char *const compared_setting_names[COMPARED_SETTINGS] = {
    "nodes", "clients", "latency", "sync", "election_timeout", "heartbeat", "client_timeout", "reads", "leader"};
static const struct {
    uint32_t permille;
    const char *metric, *label;
} quantiles[] = {{500, "latency_p50", "p50"}, {990, "latency_p99", "p99"}, {999, "latency_p999", "p99.9"}};

struct compare_row compare_row_of(enum measure measure) {
    struct compare_row row = figures[measure];
    row.measure = measure;
    return row;
}

static struct compare_row latency_row(size_t q) {
    return (struct compare_row){MEASURES, quantiles[q].permille, quantiles[q].metric, "ms", quantiles[q].label};
}

struct compare_row compare_key_figure(size_t number) {
    return number < 2 ? latency_row(number)
                      : compare_row_of(number == 2 ? MEASURE_AVAILABILITY : MEASURE_FAILOVER_MEDIAN);
}

const struct latency *compare_latency(const struct compare_row *row, const struct measured *m) {
    for (uint32_t i = 0; i < m->latencies_count; i++)
        if (strcmp(m->latencies[i].operation, row->operation) == 0 && strcmp(m->latencies[i].region, row->region) == 0)
            return &m->latencies[i];
    return nullptr;
}

static double value_of_measure(const struct compare_row *row, const struct measured *m) {
    const struct service_level *level = &m->levels[m->level];
    for (uint32_t i = 0; *row->region && i < m->regions_count; i++) {
        if (strcmp(m->regions[i].name, row->region) != 0) continue;
        if (row->measure == MEASURE_QUORUM_ROUND_TRIP) return m->regions[i].quorum_ms;
        return row->measure == MEASURE_REGION_SERVED ? level->regions[i].served_in_time
                                                     : level->regions[i].availability;
    }
    for (uint32_t i = 0; *row->fault && i < m->fault_kinds_count; i++)
        if (strcmp(m->fault_kinds[i], row->fault) == 0)
            return row->measure == MEASURE_FAULT_SERVED ? level->faults[i].served_in_time : level->faults[i].outage_ms;
    return m->values[row->measure];
}

double compare_value(const struct compare_row *row, const struct measured *m) {
    if (row->measure != MEASURES) return value_of_measure(row, m);
    const struct latency *l = compare_latency(row, m);
    if (!l) return NAN;
    uint64_t ns = row->permille == 500 ? l->p50_ns : row->permille == 990 ? l->p99_ns : l->p999_ns;
    return (double)ns / (double)NS_PER_MS;
}

struct rows { /* in the order of the table */
    struct compare_row *items;
    uint32_t count, capacity;
};

/* The throughput comes first, then the latencies and their parts, then the other measures. */
static int place_of(const struct compare_row *row) {
    if (row->measure == MEASURE_THROUGHPUT) return 0;
    if (row->measure == MEASURES) return 1;
    return (int)row->measure + (row->measure >= MEASURE_PARTS && row->measure < MEASURE_BUSIEST_DISK ? 0 : MEASURES);
}

static int order_rows(const struct compare_row *a, const struct compare_row *b) {
    int order = place_of(a) - place_of(b);
    if (order == 0) order = strcmp(a->operation, b->operation);
    if (order == 0) order = strcmp(a->region, b->region);
    if (order == 0) order = strcmp(a->fault, b->fault);
    return order ? order : (int)a->permille - (int)b->permille;
}

static void add_row_once(struct rows *r, struct compare_row row) {
    BISECT(uint32_t, at, 0, r->count, order_rows(&r->items[at], &row) < 0);
    if (at < r->count && order_rows(&r->items[at], &row) == 0) return;
    ARRAY_ROOM(r->items, r->count, r->capacity);
    memmove(r->items + at + 1, r->items + at, (r->count++ - at) * sizeof row);
    r->items[at] = row;
}

static void add_rows_of_run(struct rows *r, const struct measured *m) {
    for (enum measure measure = 0; measure < MEASURES; measure++)
        if (!isnan(m->values[measure])) add_row_once(r, compare_row_of(measure));
    for (uint32_t i = 0; i < m->regions_count; i++) {
        for (enum measure measure = MEASURE_REGION_AVAILABILITY; measure <= MEASURE_QUORUM_ROUND_TRIP; measure++) {
            struct compare_row row = compare_row_of(measure);
            memcpy(row.region, m->regions[i].name, sizeof row.region);
            if (!isnan(m->levels[m->level].regions[i].availability)) add_row_once(r, row);
        }
    }
    for (uint32_t i = 0; i < m->fault_kinds_count; i++) {
        for (enum measure measure = MEASURE_FAULT_SERVED; measure <= MEASURE_FAULT_OUTAGE; measure++) {
            struct compare_row row = compare_row_of(measure);
            memcpy(row.fault, m->fault_kinds[i], sizeof row.fault);
            add_row_once(r, row);
        }
    }
    for (uint32_t i = 0; i < m->latencies_count; i++) {
        for (size_t q = 0; q < sizeof quantiles / sizeof *quantiles; q++) {
            struct compare_row row = latency_row(q);
            memcpy(row.operation, m->latencies[i].operation, sizeof row.operation);
            memcpy(row.region, m->latencies[i].region, sizeof row.region);
            add_row_once(r, row);
        }
    }
}

struct compare_row *compare_rows(const struct comparison *all, size_t all_count, uint32_t *count) {
    struct rows r = {};
    for (const struct comparison *c = all; c < all + all_count; c++)
        for (const struct compared_target *t = c->targets; t < c->targets + c->targets_count; t++)
            for (uint32_t i = 0; i < t->runs_count; i++)
                if (t->runs[i].done) add_rows_of_run(&r, t->runs[i].measured);
    *count = r.count;
    return r.items;
}

double *compare_values(const struct compare_row *row, const struct compared_target *t, uint32_t *count) {
    double *values = xmalloc((t->runs_count + (size_t)1) * sizeof *values);
    *count = 0;
    for (uint32_t i = 0; i < t->runs_count; i++) {
        double value = t->runs[i].done ? compare_value(row, t->runs[i].measured) : NAN;
        if (!isnan(value)) values[(*count)++] = value;
    }
    return values;
}

struct spread spread_with_interval(double *values, uint32_t count) {
    uint32_t trimmed;
    if (count == 0) return (struct spread){0, NAN, NAN, NAN, NAN, NAN, NAN, NAN};
    struct spread s = spread_of(values, count);
    median_confidence(count, &trimmed);
    s.low = values[trimmed];
    s.high = values[count - 1 - trimmed];
    return s;
}

struct spread compare_spread(const struct compare_row *row, const struct compared_target *t) {
    uint32_t count;
    double *values = compare_values(row, t, &count);
    struct spread s = spread_with_interval(values, count);
    free(values);
    return s;
}

const char *compare_row_label(const struct compare_row *row) {
    if (*row->fault) return text_printf("%s: %s, %s", row->fault, row->label, row->unit);
    if (strcmp(row->unit, "1/op") == 0) return text_printf("%s per operation", row->label);
    if (row->measure != MEASURES)
        return text_printf("%s%s%s, %s", row->label, *row->region ? " in " : "", row->region, row->unit);
    return text_printf("%s%s%s %s, %s", text_or(row->operation, "latency"), *row->region ? " in " : "", row->region,
                       row->label, row->unit);
}
