/* The figures of a latency report: percentiles of some runs as a whole, over time, and around each fault; for all
 * operations, for each kind and for each region. latency.lua shows them. An operation belongs to the time at which it
 * was due, and its latency counts from then. So a stall shows where it began, and delayed operations are not
 * omitted. */
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "base/clock.h"
#include "base/cluster/cluster.h"
#include "base/cluster/node_names.h"
#include "base/json.h"
#include "reports/internal.h"
#include "reports/render.h"

#define INTERVALS_MAX 120u
#define STEPS_PER_NINE 16       /* of the curve of percentiles */
#define SAME_PERIOD_NS NS_PER_S /* outages that are closer together belong to one slow period */
#define ALL LATENCY_ALL

static const struct {
    uint32_t permille;
    const char *name;
} ranks[] = {{500, "p50"}, {900, "p90"}, {990, "p99"}, {999, "p99.9"}, {1000, "max"}};

struct work { /* on one run */
    const struct report_input *in;
    struct run_requests requests;
    uint64_t end_ns; /* of the history */
    json_t *groups;
    struct buffer *log; /* the HdrHistogram log; NULL for a summary, which has no details */
};

static struct measure_input input_of(const struct report_input *in, struct arena *regions) {
    size_t sent = operations_sent(in->history, UINT64_MAX);
    uint64_t main_ns = in->main_ns ? in->main_ns : sent ? in->history->invoke_ns[sent - 1] + 1 : 1;
    return measure_input_of(in->history, main_ns, in->run ? in->run->options_json : nullptr, regions);
}

void run_requests_init(struct run_requests *r, const struct report_input *in) {
    *r = (struct run_requests){};
    r->input = input_of(in, &r->regions);
    due_operations_init(&r->due, &r->input);
}

void run_requests_free(struct run_requests *r) {
    due_operations_free(&r->due);
    arena_free(&r->regions);
}

struct latencies latencies_after_start(struct run_requests *r, struct latency_group g) {
    return latencies_of(&r->due, g, (struct span){r->input.warmup_ns, UINT64_MAX}, PHASE_REST);
}

static void mark(json_t *group, const char *caveat, const char *rank, bool applies) {
    if (applies) json_object_set_new(json_object_get(group, caveat), rank, json_true());
}

static json_t *percentiles_json(const struct latencies *l) {
    json_t *o =
        json_pack("{s:I, s:I, s:{}, s:{}, s:{}, s:{}, s:{}}", "answered", (json_int_t)l->answered, "not_answered",
                  (json_int_t)(l->count - l->answered), "ms", "unsupported", "at_least", "timeout", "too_few_clients");
    for (size_t r = 0; l->count && r < sizeof ranks / sizeof *ranks; r++) {
        struct percentile p = latencies_percentile(l, ranks[r].permille);
        json_object_set_new(json_object_get(o, "ms"), ranks[r].name, json_real((double)p.ns / 1e6));
        mark(o, "unsupported", ranks[r].name, !latency_is_supported(l->count, ranks[r].permille));
        mark(o, "at_least", ranks[r].name, p.at_least);
        mark(o, "timeout", ranks[r].name, p.timeout);
        mark(o, "too_few_clients", ranks[r].name, p.too_few_clients);
    }
    return o;
}

static json_t *with_span(json_t *object, struct span when) {
    json_object_update_new(
        object, json_pack("{s:f, s:f}", "from", ns_to_seconds(when.start_ns), "to", ns_to_seconds(when.end_ns)));
    return object;
}

static json_t *intervals_json(struct work *w, struct latency_group g, const char *tag) {
    uint64_t step_ns = nice_step(w->end_ns, INTERVALS_MAX);
    json_t *intervals = json_array();
    for (uint64_t start_ns = 0; start_ns <= w->end_ns; start_ns += step_ns) {
        struct span when = {start_ns, start_ns + step_ns};
        struct latencies l = latencies_of(&w->requests.due, g, when, PHASE_INTERVAL);
        if (l.answered) hdr_print_interval(w->log, tag, when, l.answered_ns, l.answered);
        json_array_append_new(intervals, with_span(percentiles_json(&l), when));
    }
    return intervals;
}

static struct span fault_span(const struct work *w, uint32_t fault) {
    const struct fault_record *f = &w->in->history->faults[fault];
    return (struct span){f->start_ns, fault_end_ns(f, w->end_ns)};
}

static bool has_calm_requests(const struct due_operations *d, struct span when) {
    BISECT(size_t, at, 0, d->count, d->ops[at].due_ns < when.start_ns);
    for (; at < d->count && d->ops[at].due_ns < when.end_ns; at++)
        if (d->ops[at].block == CALM_BLOCK) return true;
    return false;
}

/* "Before" and "after" are as long as the fault and at least a second, but end where another fault begins or ends. They
 * leave out the requests that a fault has delayed, unless there are no others. */
static json_t *around_fault_json(struct work *w, struct latency_group g, struct span fault) {
    uint64_t start = fault.start_ns, end = fault.end_ns, length = MAX(end - start, NS_PER_S);
    struct span phases[] = {
        {MIN(MAX(start - MIN(start, length), w->requests.input.warmup_ns), start), start}, fault, {end, end + length}};
    for (uint32_t i = 0; i < w->in->history->faults_count; i++) {
        struct span other = fault_span(w, i);
        if (other.start_ns < start)
            phases[0].start_ns = MAX(phases[0].start_ns, other.end_ns <= start ? other.end_ns : other.start_ns);
        if (other.end_ns > end)
            phases[2].end_ns = MIN(phases[2].end_ns, other.start_ns >= end ? other.start_ns : other.end_ns);
    }

    json_t *around = json_array();
    for (size_t i = 0; i < sizeof phases / sizeof *phases; i++) {
        g.blocks = i != 1 && has_calm_requests(&w->requests.due, phases[i]) ? 1u << CALM_BLOCK : 0;
        struct latencies l = latencies_of(&w->requests.due, g, phases[i], PHASE_INTERVAL);
        json_array_append_new(around, with_span(percentiles_json(&l), phases[i]));
    }
    return around;
}

static void add_group(struct work *w, struct latency_group g) {
    const struct history *h = w->in->history;
    const char *operation = g.f == ALL ? "" : history_function_name(h, (uint16_t)g.f);
    const char *region = g.region == ALL ? "" : text_or(w->requests.input.region_names[g.region], "?");
    const char *name = text_printf("%s%s%s", text_or(operation, "all"), *region ? " in " : "", region);
    struct latencies l = latencies_after_start(&w->requests, g);
    json_t *group = json_pack("{s:o}", "name", json_text(name));
    json_object_update_new(group, percentiles_json(&l));
    json_array_append_new(w->groups, group);
    if (!w->log) return;
    json_t *faults = json_array(), *intervals = intervals_json(w, g, *operation || *region ? name : "");
    for (uint32_t i = 0; i < h->faults_count; i++)
        json_array_append_new(faults, around_fault_json(w, g, fault_span(w, i)));
    json_object_update_new(with_span(group, (struct span){w->requests.input.warmup_ns, w->end_ns + 1}),
                           json_pack("{s:o, s:o, s:o, s:o}", "operation", json_string_nocheck(operation), "region",
                                     json_string_nocheck(region), "intervals", intervals, "faults", faults));
}

static void add_groups(struct work *w, uint32_t f) {
    add_group(w, (struct latency_group){f, ALL});
    for (uint32_t r = 0; r < w->requests.input.regions_count; r++) add_group(w, (struct latency_group){f, r});
}

json_t *latency_curve_json(const struct latencies *l) {
    json_t *curve = json_array();
    for (int step = 0; pow(10, (double)(step - 1) / STEPS_PER_NINE) <= (double)l->count; step++) {
        double one_in = pow(10, (double)step / STEPS_PER_NINE);
        struct percentile p = latencies_percentile(l, 1000 - 1000 / one_in);
        json_array_append_new(curve, json_pack("[f, f]", one_in, (double)p.ns / 1e6));
    }
    return curve;
}

static json_t *details_json(struct work *w, json_t *options) {
    const struct history *h = w->in->history;
    struct span start = {0, w->requests.input.warmup_ns};
    uint32_t places = MIN(w->in->nodes + (uint32_t)json_integer_at(options, "spares"), FAULT_ENDPOINTS_MAX);
    json_t *faults = json_array(), *late = json_array();
    struct leaders_seen seen = {};
    for (uint32_t i = 0; i < h->faults_count; i++) {
        struct buffer roles = {};
        fault_print_roles(&h->faults[i], places, leaders_before(h, &h->faults[i], &seen), &roles);
        json_t *fault = json_pack("{s:b, s:o, s:o, s:o}", "has_effect", h->faults[i].affected > 0, "roles",
                                  json_string_nocheck(text_finish(&roles)), "name",
                                  json_string_nocheck(history_text(h, h->faults[i].name)), "title",
                                  json_string_nocheck(fault_title(h, &h->faults[i], places)));
        json_array_append_new(faults, with_span(fault, fault_span(w, i)));
    }
    for (const struct sample *s = h->samples; s && s < h->samples + h->samples_count; s++)
        if (s->kind == SAMPLE_LATE)
            json_array_append_new(late, json_integer((json_int_t)(s->time_ns / LATE_WINDOW_NS)));
    json_t *curves = json_array();
    for (struct latency_group g = ALL_REQUESTS; g.faults <= WITH_FAULTS; g.faults++) {
        struct latencies rest = latencies_after_start(&w->requests, g);
        json_array_append_new(curves, latency_curve_json(&rest));
    }
    struct latencies l = latencies_of(&w->requests.due, ALL_REQUESTS, start, PHASE_START);
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:f, s:O?, s:o, s:o}", "target", json_text(w->in->run->target),
                     "verdict", json_text(text_or(w->in->run->verdict, "unknown")), "start",
                     with_span(percentiles_json(&l), start), "curves", curves, "faults", faults, "late_windows", late,
                     "window_seconds", ns_to_seconds(LATE_WINDOW_NS), "options", options, "slowest",
                     latency_slowest_json(&w->requests), "bins",
                     latency_over_time_json(&w->requests, nice_step(w->end_ns, INTERVALS_MAX)));
}

static json_t *other_figures_json(const struct measured *m) {
    static const enum measure wanted[] = {MEASURE_AVAILABILITY,  MEASURE_SERVED,         MEASURE_OUTAGE,
                                          MEASURE_SURGE_GOODPUT, MEASURE_SURGE_RECOVERY, MEASURE_FAILOVER_MEDIAN,
                                          MEASURE_FIRST_ANSWER};
    json_t *figures = json_object();
    for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++) {
        double value = m->values[wanted[i]];
        json_object_set_new(figures, compare_row_of(wanted[i]).metric, isnan(value) ? json_null() : json_real(value));
    }
    return figures;
}

static json_t *regions_json(const struct measured *m) {
    json_t *regions = json_array();
    for (uint32_t i = 0; i < m->regions_count; i++) {
        const struct service_received *r = &m->levels[m->level].regions[i];
        if (isnan(r->availability)) continue;
        json_array_append_new(regions,
                              json_pack("{s:o, s:f, s:o?}", "name", json_text(m->regions[i].name), "availability",
                                        r->availability, "served_in_time", json_real(r->served_in_time)));
    }
    return regions;
}

/* If answers come in bursts, a higher rate would show further outages between those of a slow period. */
static json_t *outages_found_json(const struct work *w, const struct measured *m) {
    size_t count;
    struct long_wait *outages = outages_find(&w->requests.input, &w->requests.due, m->threshold.ns, &count);
    json_t *all = json_array();
    double down_ms = 0, uncertain_ms = 0;
    int period = 0;
    for (const struct long_wait *o = outages; o < outages + count; o++) {
        double ms = (double)span_length_ns(o->when) / 1e6, resolution_ms = (double)o->resolution_ns / 1e6;
        uint64_t gap_ns = o > outages ? o->when.start_ns - o[-1].when.end_ns : UINT64_MAX;
        if (gap_ns < SAME_PERIOD_NS)
            uncertain_ms += (double)gap_ns / 1e6;
        else
            period++;
        json_array_append_new(all, json_pack("{s:f, s:f, s:f, s:i}", "from", ns_to_seconds(o->when.start_ns), "ms", ms,
                                             "resolution_ms", resolution_ms, "period", period));
        down_ms += ms;
        uncertain_ms += resolution_ms;
    }
    free(outages);

    double points = count ? (100 - m->values[MEASURE_AVAILABILITY]) * uncertain_ms / down_ms : 0;
    return json_pack("{s:o, s:f}", "outages", all, "availability_resolution", fmin(points, 100));
}

static json_t *tables_json(const struct report_input *in, struct measured *m) {
    json_t *column = json_object(), *by_node = json_object();
    m->limits_count = limits_of_checks(in->checks, in->checks_count, m->limits);
    column_add_run(column, m);
    column_add_by_node(by_node, m);
    return json_pack("{s:o, s:o}", "table", column_finish(column), "by_node", column_finish(by_node));
}

/* Only a bundled protocol reports its roles exactly, so any other target is a real program. */
static json_t *assumptions_json(const struct run_info *run, json_t *options) {
    enum world_kind world = world_named(run->world);
    bool is_simulated = world != WORLD_KINDS && !world_is_real_time(world);
    if (!is_simulated || !json_is_false(json_object_get(options, "exact_roles"))) return json_array();
    return render_list("latency.assumptions", options);
}

static json_t *run_json(const struct report_input *in, struct buffer *log) {
    const struct run_info *run = in->run;
    const struct history *h = in->history;
    json_t *options = json_loads(text_or(run->options_json, "{}"), 0, nullptr);
    struct work w = {in, .end_ns = history_end_ns(h), .groups = json_array(), .log = log};
    struct measured m;
    w.requests.input = input_of(in, &w.requests.regions);
    if (in->threshold.ns) w.requests.input.late_after_ns = in->threshold.ns;
    w.requests.input.lists_faults = true;
    run_info_name_nodes(run); /* a report can have several runs */
    measure_run_keeping_requests(&w.requests.input, &m, &w.requests.due);
    if (in->threshold.ns) m.threshold = in->threshold;
    add_groups(&w, ALL);
    for (uint32_t f = 0; f < OP_CUSTOM + h->custom_count; f++) {
        size_t i = 0;
        while (i < w.requests.due.count && w.requests.due.ops[i].f != f) i++;
        if (i < w.requests.due.count) add_groups(&w, f);
    }
    const char *title =
        text_printf("%s on %s in the %s world, seed %lu", run->scenario, run->target, run->world, run->seed);
    json_t *o = json_pack("{s:o, s:o, s:s?, s:b, s:o, s:o, s:o}", "run", json_text(run->run), "title", json_text(title),
                          "worthless", latency_worthless(h, m.main_ns), "closed_loop", m.closed_loop, "groups",
                          w.groups, "figures", other_figures_json(&m), "notes", latency_notes(&w.requests, &m));
    json_object_update_new(o, json_pack("{s:o, s:o}", "regions", regions_json(&m), "limits", latency_limits_json(in)));
    json_object_update_new(o, json_pack("{s:f, s:s, s:b}", "late_after_ms", (double)m.threshold.ns / 1e6,
                                        "late_after_source", threshold_source_names[m.threshold.source],
                                        "never_recovered", m.levels[m.level].never_recovered));
    json_t *assumptions = assumptions_json(run, options);
    json_array_extend(json_object_get(o, "notes"), assumptions);
    json_object_set_new_nocheck(o, UNPRINTED, json_pack("{s:o}", "assumptions", assumptions));
    if (log || in->threshold.ns) json_object_update_new(o, outages_found_json(&w, &m));
    if (log || in->threshold.ns) json_object_update_new(o, tables_json(in, &m));
    if (log) json_object_update_new(o, details_json(&w, options));
    run_requests_free(&w.requests);
    json_decref(options);
    return o;
}

/*| @term report-json [json/results]
 *| The result of `harrow report`, also with `--latency`.
 *|
 *| Each of a run's `groups` has `name`, `answered`, `not_answered`, and the percentiles under `ms`. Marked percentiles
 *| are listed in `at_least` (`+`), `timeout` (`^`), `too_few_clients` (`~`) and `unsupported` (`*`).
 *|
 *| `late_after_ms` and `late_after_source` are as in `compare-json`. Each of the `outages` has its start in seconds
 *| (`from`), its length (`ms`) and `resolution_ms`. Outages less than 1 s apart have the same number in `period`.
 *| `availability_resolution` is the sum of the resolutions and of the gaps within a period, in percentage points.
 *| If `never_recovered` is true, `surge_recovery` is a lower bound.
 *| @option run string -- the id of the first run
 *| @option report string -- the path of the report
 *| @option latency object[] = absent -- with `--latency`, for each run: `run`, `title`, `worthless`, `closed_loop`,
 *|   `figures` (the metrics, each `null` if it has no value), `limits`, `notes`, `groups`, `regions`, `outages`,
 *|   the `table` and `by_node` (see `table-json`). After a regression, also `baseline`
 *| @option version string -- the release of harrow */
json_t *latency_summary(const struct report_input *in) {
    return run_json(in, nullptr);
}

struct threshold latency_threshold(const struct report_input *in) {
    struct run_requests r;
    run_requests_init(&r, in);
    struct threshold threshold = threshold_of(&r.input, normal_duration_of(&r.input, &r.due));
    run_requests_free(&r);
    return threshold;
}

/*| @term latency-files [commands/measuring]
 *| The files of a [latency report](runs.md#latency-reports).
 *|
 *| - `latency.html`: the report.
 *| - `latency.csv`: all metrics. `phase` is `start` (the [warm-up](comparisons.md#metrics)), `run` (the rest),
 *|   `interval`, `before`, `during` or `after`. An empty `operation` or `region` means all of them.
 *| - `run1_0.png`, `runs_p99.png`, ...: plots, each also as `.svg`, and as `.gp` and `.dat` for gnuplot. `run1_0` has
 *|   all operations of the first run. `run1_1` and so on each have one region or one kind of operation. `run1_heat`,
 *|   `run1_throughput` and `run1_percentiles` are the other charts. `runs_*` compare several runs.
 *| - `run1.hlog`: an [HdrHistogram](https://hdrhistogram.github.io/HdrHistogram/) interval log of the answered
 *|   operations, in nanoseconds. Lines without a tag cover all kinds of operations. */
int report_latency(const struct report_input *runs, json_t *report, struct error *warning, struct error *e) {
    const char *folder = runs->folder;
    json_t *all = json_object_get(report, "runs");
    json_object_set_new(report, "folder", json_string_nocheck(folder));
    int failed = 0;
    for (size_t i = 0; i < json_array_size(all) && !failed; i++) {
        struct tm started = {};
        struct buffer log = {};
        hdr_print_header(&log, strptime(runs[i].run->started_at, "%FT%TZ", &started) ? timegm(&started) : 0);
        json_object_update_new(json_array_get(all, i), run_json(&runs[i], &log));
        failed = file_replace(text_printf("%s/run%zu.hlog", folder, i + 1), &log, e);
        buffer_free(&log);
    }
    failed = failed || render_file("latency.csv", report, text_printf("%s/latency.csv", folder), nullptr, e) ||
             render_file("latency.write", report, text_printf("%s/latency.html", folder), warning, e);
    texts_free();
    return failed;
}
