/* A baseline is a file with the figures of each test's runs. A figure has regressed if its median is worse by more than
 * the tolerance, and the difference is statistically significant.
 *
 * The key of a test is "PATH on TARGET in the WORLD world". PATH is relative to the file's folder, so that a test has
 * the same key from every working directory. In files without "format", it is relative to the working directory of the
 * suite that recorded them. */
#include "harness/search/suite/suite.h"

#include <errno.h>
#include <math.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/paths.h"

#define FILE_FORMAT 3 /* the version of the baseline file; files of version 1 have no "format" key */
#define FIGURE_VALUES_MAX 200u
#define ALL_FIGURES ((1u << KEY_FIGURES) - 1)
#define DOWNTIME_RISE_MIN 0.1 /* in points of availability; one short wait can cost less than this */
#define SIGNIFICANCE_MIN 3.1  /* in standard deviations; noise exceeds this once in a thousand comparisons */
#define MODEL_OF_THRESHOLD 7  /* the first with the present definition of availability */
#define MODEL_OF_WAITS 6      /* likewise, of failover */
#define MODEL_OF_SCHEDULE 5   /* the first in which every request counts from when it was due */

struct run_metrics { /* of one run */
    uint32_t count;
    uint32_t clients_needed; /* 0 if there were enough */
    struct latency items[MEASURE_LATENCIES_MAX];
    struct threshold threshold;
    struct {
        uint64_t late_after_ns;
        struct service_received all;
    } levels[THRESHOLD_STEPS];
};

/* Each kind of operation has these figures, named like "calm_latency_p50 of write". */
static const char *const kind_prefixes[] = {"calm_latency_p50 of ", "calm_latency_p99 of ", "fault_latency_p50 of ",
                                            "fault_latency_p99 of "};
#define KIND_FIGURES (sizeof kind_prefixes / sizeof *kind_prefixes)

/* Counts the keys whose PATH exists relative to `folder`. PATH may contain " on ", so every occurrence is tried. */
static size_t count_keys_with_files(const char *folder, json_t *tests) {
    size_t count = 0;
    for (void *at = json_object_iter(tests); at; at = json_object_iter_next(tests, at)) {
        const char *key = json_object_iter_key(at);
        for (const char *end = key; (end = strstr(end, " on ")); end++) {
            char *path = xformat("%s%.*s", folder, (int)(end - key), key);
            count += access(path, F_OK) == 0;
            free(path);
        }
    }
    return count;
}

/* Returns the baseline file's folder. For a file of format 1, returns the folder in which most keys name an existing
 * file: the working directory, the file's folder, or one of its ancestors. */
static char *baseline_folder(const char *path, json_t *baseline) {
    json_t *tests = json_object_get(baseline, "tests");
    char *own = absolute_folder_of(path), *best = NULL;
    if (!own) own = xstrdup("/");
    if (json_object_get(baseline, "format") || !(best = absolute_folder_of("."))) return own;
    size_t most = count_keys_with_files(best, tests);
    for (size_t size = strlen(own); size > 0; size--) {
        own[size] = 0;
        size_t count = own[size - 1] == '/' ? count_keys_with_files(own, tests) : 0;
        if (count <= most) continue;
        most = count;
        free(best);
        best = xstrdup(own);
    }
    free(own);
    return best;
}

/* A setting in a list of targets may go to the scenario, as in raft,raft:reads=lease. The two still need two keys. */
static const char *target_in_key(const struct test *t) {
    return t->target && strchr(t->target, ':') ? t->target : t->options.target;
}

/* Returns the key of a test with this path. A JSON key must be UTF-8; if the path is not, its key is ASCII. */
static char *format_key(const char *path, const struct test *t) {
    char *key = xformat("%s on %s in the %s world", path, target_in_key(t), t->options.world);
    json_t *utf8 = json_string(key);
    for (char *c = key; *c && !utf8; c++)
        if ((unsigned char)*c >= 0x80) *c = '?';
    json_decref(utf8);
    return key;
}

/* Like format_key, but prefers a recorded key that differs only in the order of the target's settings. */
static char *find_key(json_t *tests, const char *path, const struct test *t) {
    char *key = format_key(path, t);
    size_t start = strlen(path) + strlen(" on ");
    const char *ending = key + start + strlen(target_in_key(t));
    if (json_object_get(tests, key)) return key;

    for (void *at = json_object_iter(tests); at; at = json_object_iter_next(tests, at)) {
        const char *other = json_object_iter_key(at);
        if (strncmp(other, key, start) != 0 || strlen(other) < start + strlen(ending)) continue;
        size_t end = strlen(other) - strlen(ending);
        char *spec = xformat("%.*s", (int)(end - start), other + start);
        bool matches = strcmp(other + end, ending) == 0 && target_specs_equal(spec, target_in_key(t));
        free(spec);
        if (!matches) continue;
        free(key);
        return xstrdup(other);
    }
    return key;
}

static char *baseline_key(const char *folder, const json_t *baseline, const struct test *t) {
    json_t *tests = json_object_get(baseline, "tests");
    char *path = relative_path(folder, t->file), *key = find_key(tests, path, t);
    free(path);
    if (json_object_get(baseline, "format") || json_object_get(tests, key)) return key;
    char *as_typed = format_key(t->file + (strncmp(t->file, "./", 2) ? 0 : 2), t); /* old files hold paths as typed */
    bool found = json_object_get(tests, as_typed);
    free(found ? key : as_typed);
    return found ? as_typed : key;
}

int baseline_load(struct suite *s, struct error *e) {
    const char *path = s->baseline_path;
    json_error_t where;
    FILE *in = fopen(path, "r");
    if (!in && errno != ENOENT) return error_set(e, "cannot read %s: %s", path, strerror(errno));
    if (!in) {
        s->baseline = json_pack("{s:s, s:i, s:{}}", "version", HARROW_VERSION, "format", FILE_FORMAT, "tests");
        return result_check_writable(path, e);
    }
    bool empty = fscanf(in, "\xef\xbb\xbf") == EOF; /* skips a byte order mark */
    s->baseline = json_loadf(in, 0, &where);
    fclose(in);
    if (json_integer_at(s->baseline, "format") > FILE_FORMAT)
        return error_set(e, "%s was written by a newer release of harrow; use that, or name a new file", path);
    if (json_is_object(json_object_get(s->baseline, "tests")))
        return s->updates_baseline ? result_check_writable(path, e) : 0;
    return error_set(e,
                     "%s:%d: this is not a baseline file (%s); use one that harrow wrote (JSON in UTF-8), or name a "
                     "new file to record one",
                     path, s->baseline ? 1 : where.line,
                     empty         ? "it is empty"
                     : s->baseline ? "it has no tests"
                                   : where.text);
}

/* Rounds to the precision of the file, so that equal figures still compare equal after one of them was stored. */
static double round_as_stored(double figure) {
    char text[32];
    snprintf(text, sizeof text, "%.9g", figure);
    return strtod(text, NULL);
}

void baseline_prepare(struct suite *s) {
    for (size_t i = 0; s->baseline && i < s->count; i++)
        s->tests[i]->metrics = shared_calloc(FIGURE_VALUES_MAX * sizeof(struct run_metrics));
}

void baseline_free_test(struct test *t) {
    if (t->metrics) munmap(t->metrics, FIGURE_VALUES_MAX * sizeof(struct run_metrics));
}

void baseline_share_run(const struct test *t, uint32_t run, const struct measured *m) {
    if (!t->metrics || run >= FIGURE_VALUES_MAX) return;
    struct run_metrics *shared = &t->metrics[run];
    shared->count = 0;
    shared->clients_needed = m->clients_needed;
    for (const struct latency *l = m->latencies; l < m->latencies + m->latencies_count; l++)
        if (*l->operation && !*l->region) shared->items[shared->count++] = *l;

    shared->threshold = m->threshold;
    for (uint32_t i = 0; i < THRESHOLD_STEPS; i++) {
        shared->levels[i].late_after_ns = m->levels[i].late_after_ns;
        shared->levels[i].all = m->levels[i].all;
    }
}

static void add_value(struct test *t, const char *name, double figure) {
    if (!json_object_get(t->figures, name)) json_object_set_new(t->figures, name, json_array());
    json_t *values = json_object_get(t->figures, name);
    figure = round_as_stored(figure);
    size_t at = 0; /* keep the values sorted, so that the file does not depend on which worker was faster */
    while (at < json_array_size(values) && json_real_value(json_array_get(values, at)) < figure) at++;
    json_array_insert_new(values, at, json_real(figure));
}

void baseline_add_run(struct test *t, const struct pool_report *r) {
    for (size_t i = 0; i < KEY_FIGURES && (uint32_t)r->index < FIGURE_VALUES_MAX; i++)
        if (!isnan(r->figures[i])) add_value(t, compare_key_figure(i).metric, r->figures[i]);
}

/* Goes through the runs in order, so that the order of the figures does not depend on the workers either. */
static void add_kinds(struct test *t) {
    for (size_t run = 0; run < t->results_count && run < FIGURE_VALUES_MAX; run++) {
        uint32_t count = t->results[run].outcome == OUTCOME_VALID ? t->metrics[run].count : 0;
        for (const struct latency *l = t->metrics[run].items; l < t->metrics[run].items + count; l++) {
            const uint64_t ns[KIND_FIGURES] = {l->calm_p50_ns, l->calm_p99_ns, l->faulty_p50_ns, l->faulty_p99_ns};
            for (size_t i = 0; i < KIND_FIGURES; i++) {
                char *name = xformat("%s%s", kind_prefixes[i], l->operation);
                if (ns[i]) add_value(t, name, (double)ns[i] / (double)NS_PER_MS);
                free(name);
            }
        }
    }
}

static uint64_t recorded_threshold_ns(const json_t *known) {
    return (uint64_t)json_integer_at(known, "late_after_ns");
}

/* Sets the availability and the fraction served in time of all runs for one threshold, and returns that.
 * By default it is the baseline's. Otherwise a slower system would get a higher one, and so fewer outages. */
static uint64_t use_one_threshold(struct test *t, const json_t *known) {
    size_t runs = MIN(t->results_count, FIGURE_VALUES_MAX);
    struct threshold shared = {0};
    for (size_t run = 0; run < runs; run++)
        if (t->results[run].outcome == OUTCOME_VALID) shared = threshold_of_both(shared, t->metrics[run].threshold);
    for (uint32_t step = 0; step < THRESHOLD_STEPS && shared.source != THRESHOLD_SET; step++)
        if (threshold_step_ns(step) == recorded_threshold_ns(known)) shared.ns = threshold_step_ns(step);

    const char *name = compare_row_of(MEASURE_AVAILABILITY).metric;
    json_array_clear(json_object_get(t->figures, name));
    for (size_t run = 0; run < runs; run++) {
        for (uint32_t i = 0; t->results[run].outcome == OUTCOME_VALID && i < THRESHOLD_STEPS; i++) {
            struct service_received all = t->metrics[run].levels[i].all;
            if (t->metrics[run].levels[i].late_after_ns != shared.ns) continue;
            if (!isnan(all.availability)) add_value(t, name, all.availability);
            if (!isnan(all.served_in_time)) add_value(t, compare_row_of(MEASURE_SERVED).metric, all.served_in_time);
        }
    }
    return shared.ns;
}

/* A regression stays one, since a slower system also needs more clients. */
static void name_too_few_clients(struct test *t) {
    uint32_t runs = 0, lacking = 0, needed = 0;
    for (size_t run = 0; run < t->results_count && run < FIGURE_VALUES_MAX; run++) {
        if (t->results[run].outcome != OUTCOME_VALID) continue;
        runs++;
        lacking += t->metrics[run].clients_needed > 0;
        if (t->metrics[run].clients_needed > needed) needed = t->metrics[run].clients_needed;
    }
    if (lacking && 2 * lacking >= runs)
        buffer_printf(&t->compared,
                      "there were too few clients in %u of %u run%s, so the latencies include waits for a client; "
                      "about %u would do, unless the system is saturated\n",
                      lacking, runs, plural(runs), needed);
}

struct figure_values {
    double items[FIGURE_VALUES_MAX], median;
    uint32_t count, unreadable;
};

static struct figure_values figure_values_of(const json_t *figures, const char *name) {
    const json_t *array = json_object_get(figures, name);
    struct figure_values v = {.unreadable = array && !json_is_array(array)};
    for (size_t i = 0; i < json_array_size(array) && v.count < FIGURE_VALUES_MAX; i++) {
        if (json_is_number(json_array_get(array, i)))
            v.items[v.count++] = json_number_value(json_array_get(array, i));
        else
            v.unreadable++;
    }
    v.median = spread_of(v.items, v.count).median;
    return v;
}

static json_t *medians_of(const json_t *figures) {
    json_t *medians = json_object();
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        struct figure_values v = figure_values_of(figures, compare_key_figure(i).metric);
        if (v.count) json_object_set_new(medians, compare_key_figure(i).metric, json_real(v.median));
    }
    return medians;
}

json_t *baseline_medians(const struct test *t) {
    return medians_of(t->figures);
}

static bool is_of_this_model(const json_t *known) { /* releases before 0.3.0 recorded no model */
    return json_integer_at(known, "model") == FIGURES_MODEL;
}

/* Returns whether a key figure has got another definition since the baseline, so that its values cannot be compared.
 *
 * Models before MODEL_OF_SCHEDULE omitted requests that found no client. Those are in the tail, and with faults they
 * can be enough to move the median. These models gave every fault a failover, so a test with faults has one. */
static bool was_redefined(struct compare_row row, const json_t *known) {
    json_int_t model = json_integer_at(known, "model");
    if (row.measure == MEASURE_AVAILABILITY) return model < MODEL_OF_THRESHOLD;
    if (row.measure == MEASURE_FAILOVER_MEDIAN) return model < MODEL_OF_WAITS;
    if (model >= MODEL_OF_SCHEDULE) return false;
    return row.permille != 500 || json_object_get(known, compare_row_of(MEASURE_FAILOVER_MEDIAN).metric);
}

/* For a percentage, this compares what is missing to 100. Returns INFINITY if a figure was 0. */
static double percent_worse(struct compare_row row, double before, double now) {
    if (!row.more_is_better) return 100 * (now - before) / before;
    return before - now < DOWNTIME_RISE_MIN ? 0 : 100 * (before - now) / (100 - before);
}

static void print_change(struct buffer *out, struct compare_row row, double before, double now) {
    double percent = percent_worse(row, before, now);
    buffer_printf(out, before < 1000 ? "%s went from %.4g" : "%s went from %.0f", row.metric, before);
    buffer_printf(out, now < 1000 ? " to %.4g %s" : " to %.0f %s", now, row.unit);
    if (isfinite(percent))
        buffer_printf(out, ", %.1f %% %s", percent,
                      row.measure == MEASURE_AVAILABILITY ? "more downtime"
                      : row.measure == MEASURE_SERVED     ? "more late requests"
                                                          : "worse");
    buffer_printf(out, ": ");
}

/* Adds a line to t->compared if the figure is worse by more than the tolerance. */
static enum verdict compare_figure(struct compare_row row, const json_t *known, struct test *t, uint64_t tolerance) {
    struct figure_values before = figure_values_of(known, row.metric), now = figure_values_of(t->figures, row.metric);
    double sign = row.more_is_better ? -1 : 1, percent = percent_worse(row, before.median, now.median);
    if (before.unreadable) {
        buffer_printf(&t->compared, "%s: left out %u value%s of the baseline that %s; %s\n", row.metric,
                      before.unreadable, plural(before.unreadable),
                      before.unreadable == 1 ? "is not a number" : "are not numbers",
                      before.count ? "the others were compared" : "--update-baseline records it again");
        if (!before.count) return VERDICT_UNKNOWN;
    }
    if (!before.count && now.count >= RANK_VALUES_MIN && is_of_this_model(known))
        buffer_printf(&t->compared, "%s was not compared: the baseline lacks it\n", row.metric);
    if (before.count >= RANK_VALUES_MIN && now.count == 0) {
        buffer_printf(&t->compared, "%s is in the baseline, but no run has measured it\n", row.metric);
        return VERDICT_UNKNOWN;
    }
    if (!before.count || !now.count || !(percent > (double)tolerance + 1e-6)) return VERDICT_VALID;
    bool significant = sign * rank_distance(now.items, now.count, before.items, before.count) >= SIGNIFICANCE_MIN;
    bool too_few = !significant && (now.count < RANK_VALUES_MIN || before.count < RANK_VALUES_MIN);
    print_change(&t->compared, row, before.median, now.median);
    if (significant)
        buffer_printf(&t->compared, "a regression (--tolerance is %lu %%; --update-baseline accepts it)\n", tolerance);
    else if (too_few)
        buffer_printf(&t->compared, "undecided\n");
    else
        buffer_printf(&t->compared, "noise can explain this\n");
    t->lacks_runs |= too_few;
    return significant ? VERDICT_INVALID : too_few ? VERDICT_UNKNOWN : VERDICT_VALID;
}

static enum verdict compare_key(struct compare_row row, const json_t *known, struct test *t, uint64_t tolerance) {
    uint64_t recorded_ns = recorded_threshold_ns(known);
    if (!row.more_is_better || !recorded_ns || recorded_ns == t->late_after_ns)
        return compare_figure(row, known, t, tolerance);
    buffer_printf(&t->compared,
                  "%s was not compared: the baseline has another threshold; use --set late_after=%.9g, or "
                  "--update-baseline\n",
                  row.metric, (double)recorded_ns / 1e9);
    return VERDICT_UNKNOWN;
}

static enum verdict compare_kinds(const json_t *known, struct test *t, uint64_t tolerance) {
    enum verdict verdict = VERDICT_VALID;
    json_t *names = json_deep_copy(known);
    json_object_update_missing(names, t->figures);
    for (void *at = json_object_iter(names); at; at = json_object_iter_next(names, at)) {
        struct compare_row row = {MEASURES, .metric = json_object_iter_key(at), .unit = "ms"};
        for (size_t i = 0; i < KIND_FIGURES; i++)
            if (strncmp(row.metric, kind_prefixes[i], strlen(kind_prefixes[i])) == 0)
                verdict = verdict_merge(verdict, compare_figure(row, known, t, tolerance));
    }
    json_decref(names);
    return verdict;
}

static void name_uncompared(const json_t *known, struct test *t) {
    struct buffer names = {0};
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        struct compare_row row = compare_key_figure(i);
        bool exists = json_object_get(known, row.metric) || json_object_get(t->figures, row.metric);
        if (exists && was_redefined(row, known)) buffer_printf(&names, "%s%s", names.size ? ", " : "", row.metric);
    }
    if (json_integer_at(known, "model") < MODEL_OF_THRESHOLD)
        buffer_printf(&names, "%s%s", names.size ? ", " : "", compare_row_of(MEASURE_SERVED).metric);
    if (json_integer_at(known, "model") < MODEL_OF_SCHEDULE)
        buffer_printf(&names, "%sthe latencies of each kind of operation", names.size ? ", and " : "");

    if (names.size)
        buffer_printf(&t->compared,
                      "not compared, because harrow has corrected or added them since the baseline: %s; "
                      "--update-baseline records them\n",
                      (char *)names.data);
    buffer_free(&names);
}

/* Returns whether the corrections have left no metric to compare. An empty or damaged record is not outdated. */
static bool is_outdated(const json_t *known) {
    bool has_values = false;
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        if (!was_redefined(compare_key_figure(i), known)) return false;
        has_values |= figure_values_of(known, compare_key_figure(i).metric).count > 0;
    }
    return has_values;
}

static bool shares_a_figure(const json_t *known, const struct test *t) {
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        const char *name = compare_key_figure(i).metric;
        if (was_redefined(compare_key_figure(i), known)) continue;
        if (figure_values_of(known, name).count && figure_values_of(t->figures, name).count) return true;
    }
    return false;
}

/* Returns the summary of the baseline's typical run. For an older baseline, makes one of its medians. */
static json_t *summary_of_baseline(const json_t *known) {
    json_t *typical = json_object_get(known, "typical");
    if (json_is_object(typical)) return json_copy(typical);
    json_t *figures = medians_of(known);
    json_object_del(figures, "availability"); /* it had another definition */
    return json_pack("{s:s, s:[{s:s, s:{s:O*, s:O*}}], s:o}", "title", "the medians of its runs", "groups", "name",
                     "all", "ms", "p50", json_object_get(figures, "latency_p50"), "p99",
                     json_object_get(figures, "latency_p99"), "figures", figures);
}

static void offer_typical_run(const struct suite *s, struct test *t, const json_t *known, uint32_t worse) {
    struct error e = {{0}};
    json_t *before = summary_of_baseline(known);
    json_object_set_new(before, "comparison", json_text((char *)t->compared.data));
    json_t *now = store_typical_run(s, t, worse, before, &e);
    const json_t *all = json_array_get(json_object_get(now, "groups"), 0);
    if (json_true_at(json_object_get(all, "at_least"), "p99"))
        buffer_printf(
            &t->compared,
            "the latencies are lower bounds: they count %lld operations of a typical run that got no answer\n",
            json_integer_at(all, "not_answered"));
    if (now) {
        buffer_printf(&t->compared, "to see a typical run beside the baseline's:\n  harrow report");
        run_add_option(&t->compared, "--latency", json_text_at(now, "run"));
        run_add_option(&t->compared, "--out", s->batch.store);
        buffer_printf(&t->compared, "\n");
    } else {
        buffer_printf(&t->compared, "cannot store a typical run: %s\n", e.text);
    }
    json_decref(before);
    json_decref(now);
}

static void compare_test(struct suite *s, struct test *t, const json_t *known) {
    uint64_t tolerance = s->tolerance_percent;
    uint32_t worse = 0; /* a bit for each key figure */
    if (!shares_a_figure(known, t)) {
        t->baseline = VERDICT_UNKNOWN;
        buffer_printf(&t->compared, "nothing was compared: the file has none of the metrics of this test; "
                                    "--update-baseline records them\n");
        return;
    }
    s->compared++;
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        if (was_redefined(compare_key_figure(i), known)) continue;
        enum verdict verdict = compare_key(compare_key_figure(i), known, t, tolerance);
        t->baseline = verdict_merge(t->baseline, verdict);
        worse |= (uint32_t)(verdict != VERDICT_VALID) << i;
    }
    if (json_integer_at(known, "model") >= MODEL_OF_THRESHOLD)
        t->baseline = verdict_merge(t->baseline, compare_key(compare_row_of(MEASURE_SERVED), known, t, tolerance));
    t->baseline = verdict_merge(t->baseline, compare_kinds(known, t, tolerance));
    if (!worse && t->baseline != VERDICT_VALID) worse = ALL_FIGURES;
    if (!t->compared.size) buffer_printf(&t->compared, "no metric is more than %lu %% worse\n", tolerance);
    if (t->lacks_runs)
        buffer_printf(&t->compared,
                      "to decide, the baseline and this test each need at least %u runs with the metric\n",
                      RANK_VALUES_MIN);
    name_uncompared(known, t);
    name_too_few_clients(t);
    if (worse && !is_of_this_model(known))
        buffer_printf(&t->compared, "the baseline is from another model: harrow now simulates or measures differently, "
                                    "which may explain this\nto record it again, repeat this command with "
                                    "--update-baseline on a version of your system that you trust\n");
    if (worse) offer_typical_run(s, t, known, worse);
}

static json_t *record_test(const struct suite *s, struct test *t) {
    struct error e = {{0}};
    json_t *record = json_copy(t->figures), *typical = store_typical_run(s, t, ALL_FIGURES, NULL, &e);
    uint64_t valid = t->counts[OUTCOME_VALID];
    json_object_set_new(record, "model", json_integer(FIGURES_MODEL));
    json_object_set_new(record, "late_after_ns", json_integer((json_int_t)t->late_after_ns));
    buffer_printf(&t->compared, "recorded from %lu run%s; nothing was compared\n", valid, plural(valid));
    if (valid < RANK_VALUES_MIN)
        buffer_printf(&t->compared,
                      "these are too few to tell a regression from noise; record at least %u, as with --seeds 1..%u "
                      "--update-baseline\n",
                      RANK_VALUES_MIN, RANK_VALUES_MIN);
    name_too_few_clients(t);
    if (typical) {
        json_object_del(typical, "run"); /* it has the date, and equal runs should give equal files */
        json_object_set_new(record, "typical", typical);
    } else {
        buffer_printf(&t->compared, "cannot store a typical run: %s\n", e.text);
    }
    return record;
}

static bool can_have_baseline(const struct test *t) {
    return !t->error && !t->expected && !t->source.pinned.has_seed;
}

static void compare_or_record_test(struct suite *s, struct test *t, const char *key) {
    json_t *tests = json_object_get(s->baseline, "tests");
    const json_t *known = s->updates_baseline ? NULL : json_object_get(tests, key);
    uint64_t valid = t->counts[OUTCOME_VALID];
    t->late_after_ns = use_one_threshold(t, known);
    if (known && valid && is_outdated(known)) {
        t->uncompared = true;
        s->outdated++;
        name_uncompared(known, t);
    } else if (known && valid) {
        compare_test(s, t, known);
    } else if (!valid || !json_object_size(t->figures)) {
        t->uncompared = true;
        buffer_printf(&t->compared, "nothing was compared: no valid run has measured a metric\n");
    } else if (!s->baseline_unrelated) {
        t->uncompared = true;
        s->recorded++;
        json_object_set_new(tests, key, record_test(s, t));
    } else {
        t->baseline = VERDICT_UNKNOWN;
        buffer_printf(&t->compared, "nothing was compared: the file has no test \"%s\"\n", key);
    }
}

/* Returns whether new tests may be added to the baseline. A file with only other suites' tests is probably the wrong
 * file, so adding to it needs --update-baseline. */
static bool may_record(const struct suite *s, const char *folder) {
    const json_t *tests = json_object_get(s->baseline, "tests");
    bool may = s->updates_baseline || json_object_size(tests) == 0;
    for (size_t i = 0; i < s->count && !may; i++) {
        char *key = can_have_baseline(s->tests[i]) ? baseline_key(folder, s->baseline, s->tests[i]) : NULL;
        may = key && json_object_get(tests, key);
        free(key);
    }
    return may;
}

/*| @term baseline-files [commands/suites]
 *| What a [baseline](hunts.md#baselines) records, and when a metric has regressed.
 *|
 *| By default, harrow records 30 runs per test in simulated time, or 10 in real time. The maximum is 200. It keeps
 *| these [metrics](comparisons.md#metrics):
 *|
 *| - `latency_p50`, `latency_p99`, `availability`, `served_in_time` and `failover_median`;
 *| - for each kind of operation, the p50 and p99 of the requests that overlapped no fault
 *|   (`calm_latency_p50 of write`), and of the requests that did (`fault_latency_p50 of write`).
 *|
 *| It also keeps the [threshold](comparisons.md#late-answers) of `availability`, and later runs use that by default.
 *|
 *| A metric has regressed, and the exit status is 1, if both of these hold:
 *|
 *| - Its median is more than 5 % worse. `--tolerance` changes this threshold. For availability, harrow compares the
 *|   downtime, so a drop from 99 % to 98 % is 100 % worse. It ignores a drop of less than 0.1 percentage points.
 *|   It treats `served_in_time` likewise.
 *| - The difference is significant: p is below about 0.001 in the Mann-Whitney U test. This needs at least 8 recorded
 *|   and 8 new runs. With fewer runs, a worse metric makes the suite unknown. Use more seeds if a metric varies widely,
 *|   as p99 does under faults.
 *|
 *| harrow looks up a test in the baseline by its target, its world, and the path of its scenario relative to the
 *| baseline file. It does not notice if you change a scenario's parameters, as with `--set rate=500`, so use a separate
 *| baseline file for each set of parameters.
 *|
 *| - If you add a scenario to the suite, harrow adds its metrics to the file. There is nothing to compare yet, so JUnit
 *|   shows the comparison as skipped.
 *| - harrow never overwrites recorded metrics unless you pass `--update-baseline`.
 *| - If the file has tests, but none from this suite, harrow assumes that you named the wrong file, and the suite is
 *|   unknown. The suite is also unknown if harrow could neither compare nor record any test.
 *| - harrow records no metrics for a scenario that fixes its seed with the comment `-- harrow: --seed N`.
 *|
 *| harrow warns if at least half of the runs had [too few clients](comparisons.md#latency). A regression still fails
 *| the suite, because a slower system may be the reason why all clients were busy.
 *|
 *| If a new release of harrow corrects the definition of a metric, it leaves that metric out, says so, and compares the
 *| others. If no metric is left, it skips the comparison, which does not make the suite unknown. A regression against
 *| such a baseline has the note "from another model", because a correction of the simulator can move metrics, too.
 *| [Old baselines](releases.md#old-baselines) lists what harrow compares for each release. */
int baseline_compare(struct suite *s, struct error *e) {
    const char *path = s->baseline_path;
    char *folder = baseline_folder(path, s->baseline);
    s->baseline_unrelated = !may_record(s, folder);
    for (size_t i = 0; i < s->count; i++) {
        struct test *t = s->tests[i];
        if (!can_have_baseline(t) || !test_is_complete(s, t) || t->counts[OUTCOME_INVALID]) continue;
        char *key = baseline_key(folder, s->baseline, t);
        add_kinds(t);
        compare_or_record_test(s, t, key);
        free(key);
    }
    free(folder);
    s->baseline_unused = !s->compared && !s->recorded && !s->outdated;
    return s->recorded ? result_write_json(path, s->baseline, e) : 0;
}

void baseline_describe(const struct suite *s, struct buffer *out) {
    size_t known = json_object_size(json_object_get(s->baseline, "tests"));
    buffer_printf(out, "baseline %s: ", s->baseline_path);
    if (s->compared)
        buffer_printf(out, "compared %lu of its %zu test%s", s->compared, known, plural(known));
    else
        buffer_printf(out, "nothing was compared");
    if (s->recorded) buffer_printf(out, "; recorded %lu test%s", s->recorded, plural(s->recorded));
    if (s->outdated)
        buffer_printf(out, "; skipped %lu test%s with only outdated metrics, which --update-baseline records again",
                      s->outdated, plural(s->outdated));
    if (s->baseline_unrelated)
        buffer_printf(out, "; it has %zu test%s, such as \"%s\"; to record this suite in it, add --update-baseline",
                      known, plural(known),
                      json_object_iter_key(json_object_iter(json_object_get(s->baseline, "tests"))));
    else if (s->baseline_unused)
        buffer_printf(out, " or recorded; that needs a test that ends with valid runs and does not pin its seed");
    buffer_printf(out, "\n");
}
