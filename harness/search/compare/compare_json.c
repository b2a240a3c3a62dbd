/* A comparison as JSON: the figures of each target over all its runs, and of each run. */
#include "harness/search/compare/compare.h"

#include <math.h>
#include <stdlib.h>

static json_t *row_json(const struct compare_row *row) {
    return json_pack("{s:s, s:o?, s:o?, s:s}", "metric", row->metric, "operation",
                     *row->operation ? json_text(row->operation) : NULL, "region",
                     *row->region ? json_text(row->region) : NULL, "unit", row->unit);
}

static json_t *spread_json(const struct compare_row *row, const struct compared_target *t) {
    struct spread s = compare_spread(row, t);
    json_t *o = row_json(row);
    json_object_set_new(o, "runs", json_integer(s.count));
    if (s.count == 0) return o;
    json_object_set_new(o, "median", json_real(s.median));
    json_object_set_new(o, "min", json_real(s.min));
    json_object_set_new(o, "q1", json_real(s.q1));
    json_object_set_new(o, "q3", json_real(s.q3));
    json_object_set_new(o, "max", json_real(s.max));
    return o;
}

static json_t *time_json(uint64_t ns) {
    return ns == MEASURE_NEVER ? json_null() : json_real((double)ns / 1e6);
}

static json_t *faults_json(const struct measured *m) {
    json_t *array = json_array();
    for (uint32_t i = 0; i < m->faults_count; i++) {
        const struct fault_time *f = &m->faults[i];
        json_array_append_new(array,
                              json_pack("{s:o, s:f, s:f, s:o, s:o}", "name", json_text(f->name), "start_ms",
                                        (double)f->start_ns / 1e6, "end_ms", (double)f->end_ns / 1e6, "failover_ms",
                                        time_json(f->failover_ns), "recovery_ms", time_json(f->recovery_ns)));
    }
    return array;
}

static json_t *run_json(const struct compared_run *run, const struct pool_report *r, const struct compare_row *rows,
                        uint32_t count) {
    json_t *o = json_pack("{s:I, s:s, s:o, s:o}", "seed", (json_int_t)run->seed, "verdict",
                          run->done ? verdict_name(run->verdict) : "none", "why", result_text(run->why), "replay",
                          result_text(run->replay));
    if (!run->done) return o;
    json_object_set_new(o, "overloaded", json_boolean(run->measured->overloaded));
    if (run->slow) json_object_set_new(o, "slow", json_true());
    if (!rows) return o;
    json_t *figures = json_array();
    for (uint32_t i = 0; i < count; i++) {
        double value = compare_value(&rows[i], run->measured);
        if (isnan(value)) continue;
        json_t *figure = row_json(&rows[i]);
        json_object_set_new(figure, "value", json_real(value));
        json_array_append_new(figures, figure);
    }
    json_object_set_new(o, "trace_hash", json_sprintf("%016lx", r->trace_hash));
    if (*r->run) json_object_set_new(o, "run", json_text(r->run));
    json_object_set_new(o, "committed", json_integer((json_int_t)run->measured->committed));
    json_object_set_new(o, "warmup_seconds", json_real((double)run->measured->warmup_ns / 1e9));
    json_object_set_new(o, "main_seconds", json_real((double)run->measured->main_ns / 1e9));
    json_t *settings = json_object();
    for (size_t i = 0; i < COMPARED_SETTINGS; i++)
        if (*run->measured->settings[i])
            json_object_set_new(settings, compared_setting_names[i], json_text(run->measured->settings[i]));
    json_object_set_new(o, "settings", settings);
    json_object_set_new(o, "figures", figures);
    json_object_set_new(o, "faults", faults_json(run->measured));
    return o;
}

static json_t *target_json(const struct compare *k, uint32_t number, const struct compare_row *rows, uint32_t count) {
    const struct compared_target *t = &k->targets[number];
    const struct target_runs *s = &k->sides[number];
    json_t *figures = json_array(), *runs = json_array();
    for (uint32_t i = 0; i < count; i++) json_array_append_new(figures, spread_json(&rows[i], t));
    for (uint32_t i = 0; i < t->runs_count; i++) {
        const struct shared_result *result = &k->results[i * k->sides_count + number];
        if (!result->elsewhere) json_array_append_new(runs, run_json(&t->runs[i], &result->report, rows, count));
    }
    return json_pack("{s:o, s:o, s:o?, s:{s:i, s:i, s:i, s:i, s:o*}, s:o, s:o}", "name", result_text(t->name), "target",
                     json_text(s->target), "mutant", *s->mutant ? json_text(s->mutant) : NULL, "verdicts", "valid",
                     t->valid, "invalid", t->invalid, "unknown", t->unknown, "none", t->broken, "slow",
                     t->slow ? json_integer(t->slow) : NULL, "figures", figures, "runs", runs);
}

static json_t *conclusions_json(const struct comparison *c) {
    struct buffer text = {0};
    json_t *lines = json_array();
    compare_print_answer(c, &text);
    for (char *rest = (char *)text.data, *line; (line = strsep(&rest, "\n")) && *line;)
        json_array_append_new(lines, json_text(line));
    buffer_free(&text);
    return lines;
}

json_t *compare_json(const struct compare *k, bool with_figures) {
    uint32_t count = 0;
    struct compare_row *rows = with_figures ? compare_rows(&k->comparison, &count) : NULL;
    json_t *targets = json_array();
    for (uint32_t i = 0; i < k->sides_count; i++) json_array_append_new(targets, target_json(k, i, rows, count));
    free(rows);
    return json_pack("{s:o, s:s, s:[I, I], s:b, s:b, s:f, s:o, s:o, s:o}", "scenario", json_text(k->source->name),
                     "world", k->comparison.world, "seeds", (json_int_t)k->seeds.first, (json_int_t)k->seeds.last,
                     "all_valid", !compares_not_valid(k, 1), "interrupted", (int)interrupt_count,
                     "availability_window_ms", (double)MEASURE_WINDOW_NS / 1e6, "again",
                     json_text(k->comparison.command), "conclusions",
                     with_figures ? conclusions_json(&k->comparison) : json_null(), "targets", targets);
}

static json_t *value_json(const struct sweep_axis *a, const char *text) {
    return a->numeric ? json_real(strtod(text, NULL)) : json_text(text);
}

static json_t *parameters_json(const struct grid *s, uint32_t point) {
    json_t *o = json_object();
    for (uint32_t a = 0; a < s->sweep.axes_count; a++)
        json_object_set_new(o, s->sweep.axes[a].name, value_json(&s->sweep.axes[a], grid_value(s, point, a)));
    return o;
}

static json_t *knee_json(const struct grid *s, uint32_t panel, uint32_t target) {
    struct knee k = sweep_knee(&s->sweep, panel, target);
    return json_pack("{s:o, s:o, s:o, s:o, s:f, s:b}", "target", json_text(s->sweep.points->targets[target].name),
                     "parameters", parameters_json(s, panel * s->sweep.axes[0].count + k.point), "throughput",
                     json_real(k.throughput), "latency_p50", json_real(k.latency_ms), "highest_throughput", k.most,
                     "limited_by_clients", k.by_clients);
}

json_t *grid_json(const struct grid *s, bool with_figures) {
    const struct sweep *w = &s->sweep;
    if (w->axes_count == 0) return compare_json(s->points, with_figures);
    json_t *names = json_array(), *points = json_array(), *knees = json_array();
    bool valid = !compares_not_valid(s->points, w->points_count);
    for (uint32_t a = 0; a < w->axes_count; a++) json_array_append_new(names, json_text(w->axes[a].name));
    for (uint32_t i = 0; i < w->points_count; i++) {
        json_t *point = json_pack("{s:o}", "parameters", parameters_json(s, i));
        json_object_update_new(point, compare_json(&s->points[i], with_figures));
        json_array_append_new(points, point);
    }
    for (uint32_t panel = 0; with_figures && panel < sweep_panels(w); panel++)
        for (uint32_t t = 0; t < w->points->targets_count; t++)
            if (sweep_knee(w, panel, t).found) json_array_append_new(knees, knee_json(s, panel, t));
    return json_pack("{s:o, s:o, s:b, s:b, s:o, s:o, s:o, s:o}", "scenario", json_text(s->source.name), "sweep", names,
                     "all_valid", valid, "interrupted", (int)interrupt_count, "again", json_text(w->command), "method",
                     json_text(w->method), "knees", knees, "points", points);
}
