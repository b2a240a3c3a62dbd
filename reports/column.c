/* Turns runs into a column of a result's table. Every table has the same cells, and table/layout.lua arranges them.
 *
 * While it grows, a column is an object that maps the key of each cell to the cell. The unprinted part of a cell has
 * the `values` of the runs, and how many of them have each mark. */
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/node_names.h"
#include "base/json.h"
#include "reports/internal.h"
#include "reports/render.h"

#define MEDIAN_REQUESTS_MIN 10u /* in all runs of a cell together */
#define P99_REQUESTS_MIN 100u   /* with fewer, the p99 is just the slowest request */

struct place { /* of the next cell */
    json_t *column;
    const struct measured *m;
    const char *kind, *block, *name; /* `name` is the block's title without roles */
    uint64_t start_ns;
    struct client_effects effects;
    bool is_single; /* the block is one fault, and another may have the same title */
    uint32_t line;
    const char *label, *former, *node; /* as in struct result_block, or NULL */
};

static void increase(json_t *object, const char *key, uint64_t by) {
    json_object_set_new(object, key, json_integer(json_integer_at(object, key) + (json_int_t)by));
}

/* `id` tells the cells of a block apart. Returns the cell, or NULL if there is no value. */
static json_t *add_cell(const struct place *at, const char *id, struct compare_row row, double value,
                        struct marks marks) {
    if (isnan(value)) return nullptr;
    char key[2 * BLOCK_TITLE_BYTES + 200];
    snprintf(key, sizeof key, "%s %s %lu: %s", at->kind, at->block, at->is_single ? at->start_ns : 0, id);
    json_t *cell = json_object_get(at->column, key);
    if (!cell) {
        cell = json_pack("{s:s, s:o, s:s, s:o?, s:s}", "kind", at->kind, "block", json_text(at->block), "metric",
                         row.metric, "operation", json_text_or_null(row.operation), "unit", row.unit);
        json_object_set_new_nocheck(cell, UNPRINTED,
                                    json_pack("{s:o, s:o, s:f, s:b, s:[]}", "id", json_text(id), "name",
                                              json_text(text_or(at->name, at->block)), "start",
                                              (double)at->start_ns / 1e9, "more_is_better", row.more_is_better,
                                              "values"));
        if (at->line) json_object_set_new(json_object_get(cell, UNPRINTED), "line", json_integer(at->line));
        if (at->former && *at->former && strcmp(at->former, at->block) != 0)
            json_object_set_new(json_object_get(cell, UNPRINTED), "former", json_text(at->former));
        if (at->label && *at->label) json_object_set_new(cell, "label", json_text(at->label));
        if (at->is_single && at->node) json_object_set_new(cell, "node", json_text(at->node));
        if (at->is_single) json_object_set_new(cell, "from", json_real((double)at->start_ns / 1e9));
        json_object_set_new_nocheck(at->column, key, cell);
    }

    json_t *more = json_object_get(cell, UNPRINTED);
    json_array_append_new(json_object_get(more, "values"), json_real(value));
    if (marks.at_least) increase(more, "at_least", 1);
    if (marks.timeout) increase(more, "timeout", 1);
    if (marks.too_few) increase(more, "too_few", 1);
    return cell;
}

static json_t *add_metric(const struct place *at, enum measure measure, double value) {
    struct compare_row row = compare_row_of(measure);
    return add_cell(at, row.metric, row, value, marks_of_metric(measure, value, at->effects, at->m));
}

static void add_percentile(const struct place *at, const char *operation, size_t figure, uint64_t requests,
                           struct percentile p) {
    struct compare_row row = compare_key_figure(figure);
    struct marks marks = {p.at_least, p.timeout, p.too_few_clients && at->m->clients_to_compare};
    char id[2 * MEASURE_NAME_BYTES];
    snprintf(row.operation, sizeof row.operation, "%s", operation);
    snprintf(id, sizeof id, "%s of %s", row.metric, operation);
    json_t *cell = add_cell(at, id, row, requests ? (double)p.ns / 1e6 : NAN, marks);
    if (!cell) return;
    increase(cell, "requests", requests);
    if ((uint64_t)json_integer_at(cell, "requests") >= (figure ? P99_REQUESTS_MIN : MEDIAN_REQUESTS_MIN))
        json_object_set_new(json_object_get(cell, UNPRINTED), "is_supported", json_true());
}

static void add_counts(const struct place *at, uint64_t requests, double unanswered_percent) {
    add_cell(at, "requests", (struct compare_row){.metric = "requests", .unit = ""}, (double)requests,
             (struct marks){});
    add_metric(at, MEASURE_UNANSWERED, unanswered_percent);
}

static struct place place_of(json_t *column, const struct measured *m, const struct result_block *b, const char *kind) {
    return (struct place){column,  m,           kind,           b->title,
                          b->name, b->start_ns, b->effects,     m->has_single_faults && b->start_ns,
                          b->line, b->label,    b->former_title};
}

static void add_requests(const struct place *at, const struct block_latency *latencies, uint64_t requests,
                         uint64_t unanswered) {
    for (uint32_t k = 0; k < at->m->operations_count; k++) {
        add_percentile(at, at->m->operations[k], 0, latencies[k].count, latencies[k].p50);
        add_percentile(at, at->m->operations[k], 1, latencies[k].count, latencies[k].p99);
    }
    add_counts(at, requests, requests ? 100.0 * (double)unanswered / (double)requests : NAN);
}

static void add_block(json_t *column, const struct measured *m, const struct result_block *b) {
    struct place at = place_of(column, m, b, b == &m->blocks[CALM_BLOCK] ? "calm" : b->is_surge ? "surge" : "fault");
    if (!b->requests && b->levels[m->level].outage_ms == 0 && isnan(b->failover_ms)) return;
    add_requests(&at, b->latencies, b->requests, b->unanswered);
    add_metric(&at, MEASURE_OUTAGE, b->levels[m->level].outage_ms);
    add_metric(&at, MEASURE_SERVED, b->levels[m->level].served_in_time);
    json_t *failover = add_metric(&at, MEASURE_FAILOVER_MEDIAN, b->failover_ms);
    if (b->fails_over_late) increase(json_object_get(failover, UNPRINTED), "late", 1);
    if (b->is_surge) {
        add_metric(&at, MEASURE_SURGE_GOODPUT, m->values[MEASURE_SURGE_GOODPUT]);
        double ms = m->values[MEASURE_SURGE_RECOVERY]; /* shares the column of a fault's recovery */
        add_cell(&at, "recovery", compare_row_of(MEASURE_SURGE_RECOVERY), ms,
                 marks_of_metric(MEASURE_SURGE_RECOVERY, ms, at.effects, m));
        return;
    }
    add_metric(&at, MEASURE_THROUGHPUT, b->throughput);
    if (b != &m->blocks[CALM_BLOCK])
        add_cell(&at, "recovery", (struct compare_row){.metric = "recovery", .unit = "ms"}, b->recovery_ms,
                 (struct marks){.at_least = b->never_recovered,
                                .too_few = b->effects.too_few && m->clients_to_compare && b->recovery_ms > 0});
}

/* For the whole run, or the clients of a region. */
static void add_latencies(const struct place *at, const char *region) {
    for (const struct latency *l = at->m->latencies; l < at->m->latencies + at->m->latencies_count; l++) {
        bool is_pooled = !*at->m->operations[0];
        if (strcmp(l->region, region) != 0) continue;
        if (!*l->operation) add_counts(at, l->count, *region ? NAN : at->m->values[MEASURE_UNANSWERED]);
        for (size_t i = 0; i < 2 && is_pooled == !*l->operation; i++)
            add_percentile(at, l->operation, i, l->count,
                           (struct percentile){i ? l->p99_ns : l->p50_ns, .at_least = l->at_least >> i & 1,
                                               .timeout = l->timeout >> i & 1,
                                               .too_few_clients = l->too_few_clients >> i & 1});
    }
}

/* The value is the end of the measured range that is nearer to missing the limit. */
static void add_limit(json_t *column, const struct measured_limit *l) {
    bool is_time = strcmp(l->unit, "seconds") == 0, is_fraction = strcmp(l->unit, "fraction") == 0;
    double scale = is_time ? 1000 : is_fraction ? 100 : 1;
    bool is_bound = !l->is_minimum && !isfinite(l->greatest);
    struct compare_row row = {.metric = "limit", .more_is_better = l->is_minimum};
    row.unit = is_time ? "ms" : is_fraction ? "%" : strcmp(l->unit, "operations per second") ? "" : "ops/s";
    memcpy(row.operation, l->operation, sizeof row.operation);

    const char *id =
        text_printf("%s %g %s %s %s %.9g", l->check, l->percent, l->operation, l->region, l->period, l->limit);
    json_t *cell = add_cell(&(struct place){column, .kind = "limits", .block = "limits"}, id, row,
                            scale * (l->is_minimum || is_bound ? l->least : l->greatest),
                            (struct marks){.at_least = is_bound, .too_few = l->too_few_clients});
    if (!cell) return;
    json_object_update_new(cell, json_pack("{s:o, s:o*, s:o*, s:o*, s:o*}", "check", json_text(l->check), "percentile",
                                           l->percent > 0 ? json_real(l->percent) : nullptr, "region",
                                           *l->region ? json_text(l->region) : nullptr, "period",
                                           *l->period ? json_text(l->period) : nullptr, "limit",
                                           json_real(scale * l->limit)));
    increase(cell, "missed", l->verdict == VERDICT_INVALID);
    increase(cell, "undecided", l->verdict == VERDICT_UNKNOWN);
}

void column_add_limits(json_t *column, const struct measured_limit *limits, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        if (isfinite(limits[i].least)) add_limit(column, &limits[i]);
}

void column_add_run(json_t *column, const struct measured *m) {
    const struct service_level *level = &m->levels[m->level];
    column_add_limits(column, m->limits, m->limits_count);
    for (uint32_t i = 0; i < m->blocks_count; i++) add_block(column, m, &m->blocks[i]);

    for (uint32_t i = 0; i < m->regions_count; i++) {
        struct place at = {column, m, "region", m->regions[i].name, .effects = m->region_effects[i]};
        add_latencies(&at, at.block);
        add_metric(&at, MEASURE_OUTAGE, level->regions[i].outage_ms);
        add_metric(&at, MEASURE_SERVED, level->regions[i].served_in_time);
    }

    struct place whole = {column, m, "whole", "whole run", .effects = m->effects};
    add_latencies(&whole, "");
    add_metric(&whole, MEASURE_OUTAGE, m->values[MEASURE_OUTAGE]);
    add_metric(&whole, MEASURE_SERVED, m->values[MEASURE_SERVED]);
    add_metric(&whole, MEASURE_FAILOVER_MEDIAN, m->values[MEASURE_FAILOVER_MEDIAN]);
    add_metric(&whole, MEASURE_THROUGHPUT, m->values[MEASURE_THROUGHPUT]);
}

void column_add_by_node(json_t *column, const struct measured *m) {
    static const char *const kinds[DESTINATIONS] = {[TO_NODE_OF_FAULT] = "node", [TO_OTHER_NODES] = "others"};
    for (const struct result_block *b = m->blocks; b < m->blocks + m->blocks_count; b++) {
        if (!b->parts[TO_NODE_OF_FAULT].requests || !b->parts[TO_OTHER_NODES].requests) continue;
        for (uint32_t to = 0; to < DESTINATIONS; to++) {
            const struct block_part *part = &b->parts[to];
            struct place at = place_of(column, m, b, kinds[to]);
            at.node = at.is_single ? text_printf("%s", node_name(b->node).text) : nullptr;
            add_requests(&at, part->latencies, part->requests, part->unanswered);
            add_metric(&at, MEASURE_SERVED, part->served_in_time[m->level]);
        }
    }
}

static void sum_up(json_t *cell) {
    json_t *more = json_object_get(cell, UNPRINTED), *array = json_object_get(more, "values");
    uint32_t count = (uint32_t)json_array_size(array);
    double *values = xmalloc(count * sizeof *values);
    for (uint32_t i = 0; i < count; i++) values[i] = json_real_value(json_array_get(array, i));
    struct spread s = spread_with_interval(values, count);
    free(values);

    struct marks sum = {(uint32_t)json_integer_at(more, "at_least"), (uint32_t)json_integer_at(more, "timeout"),
                        (uint32_t)json_integer_at(more, "too_few"),
                        json_object_get(cell, "requests") && !json_true_at(more, "is_supported")};
    json_object_update_new(cell, json_pack("{s:i, s:f, s:f, s:f, s:s}", "runs", count, "median", s.median, "min", s.min,
                                           "max", s.max, "marks", marks_text(sum, count)));
    json_object_update_new(more, json_pack("{s:f, s:f}", "low", s.low, "high", s.high));
}

/*| @term table-json [json/results]
 *| A column of the [table of a result](comparisons.md#the-table), under the key `table`. It is a list of cells.
 *|
 *| The key `by_node` has cells of the same form for the two parts of a fault on one node (see `by-node`). Their `kind`
 *| is `node` or `others`.
 *| @option kind string -- of the block: `limits`, `calm`, `fault`, `surge`, `region` or `whole`
 *| @option block string -- its title, such as `kill, leader`; or the name of the region
 *| @option from seconds = absent -- when it began, if the block is a single fault of a latency report
 *| @option label string = absent -- the name of that single fault, such as `n4 killed (the leader)`
 *| @option node string = absent -- in `by_node`, the node of that single fault
 *| @option metric string -- `limit`, `requests`, `recovery` (see `blocks`), or a [metric](comparisons.md#metrics)
 *| @option operation string -- the kind of operation, or `null`
 *| @option unit string -- of the numbers
 *| @option runs integer -- how many runs have a value
 *| @option median number -- of those values
 *| @option min number -- the least of them
 *| @option max number -- the greatest of them
 *| @option marks string -- why the value is [in parentheses](comparisons.md#marks), or `""`
 *| @option requests integer = absent -- of a percentile: the requests of all runs
 *| @option check string = absent -- of a limit: its check. It may also have a `percentile`, a `region` and a `period`
 *| @option limit number = absent -- the limit itself
 *| @option missed integer = absent -- the runs that missed it
 *| @option undecided integer = absent -- the runs in which its check was unknown */
json_t *column_finish(json_t *column) {
    json_t *cells = json_array();
    for (void *at = json_object_iter(column); at; at = json_object_iter_next(column, at)) {
        sum_up(json_object_iter_value(at));
        json_array_append(cells, json_object_iter_value(at));
    }
    json_decref(column);
    return cells;
}
