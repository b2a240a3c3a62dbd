/* Several targets side by side: which figures there are, their statistics over the runs of a target, the table for a
 * terminal, and CSV. */
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "reports/compare_internal.h"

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
    [MEASURE_OUTAGE] = {.metric = "longest_outage", .unit = "ms", .label = "longest outage"},
    [MEASURE_FAILOVER_MEDIAN] = {.metric = "failover_median", .unit = "ms", .label = "failover, median"},
    [MEASURE_FAILOVER_MAX] = {.metric = "failover_max", .unit = "ms", .label = "failover, longest"},
    [MEASURE_RECOVERY_MEDIAN] = {.metric = "recovery_median", .unit = "ms", .label = "recovery, median"},
    [MEASURE_RECOVERY_MAX] = {.metric = "recovery_max", .unit = "ms", .label = "recovery, longest"},
    [MEASURE_UNRECOVERED] = {.metric = "unrecovered", .unit = "faults", .label = "not recovered at the end"},
    [MEASURE_MESSAGES] = {.metric = "messages_per_op", .unit = "1/op", .label = "messages"},
    [MEASURE_BYTES] = {.metric = "bytes_per_op", .unit = "B/op", .label = "bytes"},
    [MEASURE_SYNCS] = {.metric = "syncs_per_op", .unit = "1/op", .label = "disk syncs"},
    [MEASURE_CPU] = {.metric = "cpu_per_op", .unit = "us/op", .label = "CPU time"},
    [MEASURE_FAST_PATH] = {.metric = "fast_path", .unit = "%", .label = "on the fast path"},
    [MEASURE_REPLACED_MEDIAN] = {.metric = "new_leader_median", .unit = "ms", .label = "new leader, median"},
    [MEASURE_REPLACED_MAX] = {.metric = "new_leader_max", .unit = "ms", .label = "new leader, latest"},
    [MEASURE_ELECTIONS] = {.metric = "elections", .unit = "a run", .label = "elections"},
    [MEASURE_LEADERS] = {.metric = "leaders", .unit = "a run", .label = "leaders elected"},
    [MEASURE_UNANSWERED] = {.metric = "unanswered", .unit = "%", .label = "not answered"},
    [MEASURE_TIMED_OUT] = {.metric = "delayed_by_timeout", .unit = "%", .label = "delayed by a timeout"},
    [MEASURE_BUSIEST] = {.metric = "busiest_node", .unit = "%", .label = "busiest node, busy"},
    [MEASURE_BUSIEST_MESSAGES] = {.metric = "busiest_node_messages", .unit = "1/op", .label = "busiest node, messages"},
};
const char *const compared_setting_names[COMPARED_SETTINGS] = {"nodes", "election_timeout", "heartbeat",
                                                               "client_timeout", "reads"};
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

static const struct latency *find_latency(const struct measured *m, const char *operation, const char *region) {
    for (uint32_t i = 0; i < m->latencies_count; i++)
        if (strcmp(m->latencies[i].operation, operation) == 0 && strcmp(m->latencies[i].region, region) == 0)
            return &m->latencies[i];
    return NULL;
}

double compare_value(const struct compare_row *row, const struct measured *m) {
    if (row->measure != MEASURES) return m->values[row->measure];
    const struct latency *l = find_latency(m, row->operation, row->region);
    if (!l) return NAN;
    uint64_t ns = row->permille == 500 ? l->p50_ns : row->permille == 990 ? l->p99_ns : l->p999_ns;
    return (double)ns / (double)NS_PER_MS;
}

struct rows {
    struct compare_row *items;
    uint32_t count;
};

static void add_row(struct rows *r, struct compare_row row) {
    r->items = xrealloc(r->items, (r->count + (size_t)1) * sizeof *r->items);
    r->items[r->count++] = row;
}

static bool has_row(const struct rows *r, const struct latency *l) {
    for (uint32_t i = 0; i < r->count; i++)
        if (r->items[i].measure == MEASURES && strcmp(r->items[i].operation, l->operation) == 0 &&
            strcmp(r->items[i].region, l->region) == 0)
            return true;
    return false;
}

static void add_latencies(struct rows *r, const struct measured *m) {
    for (uint32_t i = 0; i < m->latencies_count; i++) {
        if (has_row(r, &m->latencies[i])) continue;
        for (size_t q = 0; q < sizeof quantiles / sizeof *quantiles; q++) {
            struct compare_row row = latency_row(q);
            memcpy(row.operation, m->latencies[i].operation, sizeof row.operation);
            memcpy(row.region, m->latencies[i].region, sizeof row.region);
            add_row(r, row);
        }
    }
}

static bool any_has(const struct comparison *c, enum measure measure) {
    for (uint32_t t = 0; t < c->targets_count; t++)
        for (uint32_t i = 0; i < c->targets[t].runs_count; i++)
            if (c->targets[t].runs[i].done && !isnan(c->targets[t].runs[i].measured->values[measure])) return true;
    return false;
}

static int by_operation(const void *left, const void *right) {
    const struct compare_row *a = left, *b = right;
    int order = strcmp(a->operation, b->operation);
    if (order == 0) order = strcmp(a->region, b->region);
    return order ? order : (int)a->permille - (int)b->permille;
}

struct compare_row *compare_rows(const struct comparison *c, uint32_t *count) {
    struct rows r = {0}, latencies = {0};
    for (uint32_t t = 0; t < c->targets_count; t++)
        for (uint32_t i = 0; i < c->targets[t].runs_count; i++)
            if (c->targets[t].runs[i].done) add_latencies(&latencies, c->targets[t].runs[i].measured);
    if (latencies.count) qsort(latencies.items, latencies.count, sizeof *latencies.items, by_operation);
    for (enum measure m = 0; m < MEASURES; m++) {
        if (any_has(c, m)) add_row(&r, compare_row_of(m));
        for (uint32_t i = 0; m == MEASURE_THROUGHPUT && i < latencies.count; i++) add_row(&r, latencies.items[i]);
    }
    free(latencies.items);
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

struct spread compare_spread(const struct compare_row *row, const struct compared_target *t) {
    uint32_t count;
    double *values = compare_values(row, t, &count);
    struct spread s = spread_of(values, count);
    free(values);
    return s;
}

const char *compare_figure(double value) {
    double size = fabs(value);
    int decimals = size >= 99.95 || value == 0 ? 0 : size >= 9.995 ? 1 : size >= 0.9995 ? 2 : 3;
    return text_printf("%.*f", decimals, value);
}

const char *compare_row_label(const struct compare_row *row) {
    if (row->measure != MEASURES) return text_printf("%s, %s", row->label, row->unit);
    return text_printf("%s%s%s %s, %s", text_or(row->operation, "latency"), *row->region ? " in " : "", row->region,
                       row->label, row->unit);
}

static const char *cell_text(const struct compare_row *row, const struct compared_target *t) {
    struct spread s = compare_spread(row, t);
    if (s.count == 0) return "-";
    if (s.min == s.max) return compare_figure(s.median);
    return text_printf("%s  %s..%s", compare_figure(s.median), compare_figure(s.min), compare_figure(s.max));
}

const char *compare_verdicts(const struct compared_target *t) {
    const struct {
        uint32_t count;
        const char *name;
    } parts[] = {{t->valid, "valid"}, {t->invalid, "invalid"}, {t->unknown, "unknown"}, {t->broken, "broken"}};
    const char *text = "";
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        if (parts[i].count) text = text_printf("%s%s%u %s", text, *text ? ", " : "", parts[i].count, parts[i].name);
    return text_or(text, "no run");
}

struct table {          /* of texts, made once to know how wide they are */
    const char **cells; /* row after row; the first column is the labels */
    uint32_t rows, columns;
};

static const char **cell(const struct table *t, uint32_t row, uint32_t column) {
    return &t->cells[row * t->columns + column];
}

static uint32_t width_of(const struct table *t, uint32_t column) {
    size_t width = 0;
    for (uint32_t row = 0; row < t->rows; row++)
        if (strlen(*cell(t, row, column)) > width) width = strlen(*cell(t, row, column));
    return (uint32_t)width;
}

static struct table make_table(const struct comparison *c) {
    uint32_t count = 0;
    struct compare_row *rows = compare_rows(c, &count);
    struct table t = {.rows = count + 2, .columns = c->targets_count + 1};
    t.cells = xcalloc((size_t)t.rows * t.columns, sizeof *t.cells);
    *cell(&t, 0, 0) = "";
    *cell(&t, 1, 0) = "runs";
    for (uint32_t i = 0; i < count; i++) *cell(&t, i + 2, 0) = compare_row_label(&rows[i]);
    for (uint32_t n = 0; n < c->targets_count; n++) {
        *cell(&t, 0, n + 1) = c->targets[n].name;
        *cell(&t, 1, n + 1) = compare_verdicts(&c->targets[n]);
        for (uint32_t i = 0; i < count; i++) *cell(&t, i + 2, n + 1) = cell_text(&rows[i], &c->targets[n]);
    }
    free(rows);
    return t;
}

static void print_line(const struct table *t, uint32_t row, uint32_t first, uint32_t end, struct buffer *out) {
    buffer_printf(out, "%-*s", (int)width_of(t, 0), *cell(t, row, 0));
    for (uint32_t column = first; column < end; column++) {
        bool last = column + 1 == end;
        buffer_printf(out, "  %-*s", last ? 0 : (int)width_of(t, column), *cell(t, row, column));
    }
    buffer_printf(out, "\n");
}

void compare_print_table(const struct comparison *c, uint32_t columns, struct buffer *out) {
    struct table t = make_table(c);
    for (uint32_t first = 1, end; first < t.columns; first = end) {
        uint32_t width = width_of(&t, 0);
        for (end = first; end < t.columns && (end == first || width + 2 + width_of(&t, end) <= columns); end++)
            width += 2 + width_of(&t, end);
        if (first > 1) buffer_printf(out, "\n");
        for (uint32_t row = 0; row < t.rows; row++) print_line(&t, row, first, end, out);
    }
    free(t.cells);
    texts_free();
}

void compare_print_csv(const struct comparison *c, struct buffer *out) {
    uint32_t count = 0;
    struct compare_row *rows = compare_rows(c, &count);
    buffer_printf(out, "scenario,world,target,seed,verdict,metric,operation,region,unit,value\n");
    for (uint32_t t = 0; t < c->targets_count; t++) {
        for (uint32_t i = 0; i < c->targets[t].runs_count; i++) {
            const struct compared_run *run = &c->targets[t].runs[i];
            for (uint32_t r = 0; r < count && run->done; r++) {
                double value = compare_value(&rows[r], run->measured);
                if (isnan(value)) continue;
                buffer_printf(out, "%s,%s,%s,%" PRIu64 ",%s,%s,%s,%s,%s,%.9g\n", csv_field(c->scenario),
                              csv_field(c->world), csv_field(c->targets[t].name), run->seed, verdict_name(run->verdict),
                              rows[r].metric, csv_field(rows[r].operation), csv_field(rows[r].region), rows[r].unit,
                              value);
            }
        }
    }
    free(rows);
    texts_free();
}
