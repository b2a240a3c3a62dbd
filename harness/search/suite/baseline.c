/* A baseline is a file with the figures of each test's runs. A figure has regressed if its median is worse by more than
 * the tolerance, and the difference is statistically significant. reports/table/baseline.lua shows the result.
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
#include "reports/render.h"
#include "reports/reports.h"

#define FILE_FORMAT 3 /* the version of the baseline file; files of version 1 have no "format" key */
#define FIGURE_VALUES_MAX 200u
#define ALL_FIGURES ((1u << KEY_FIGURES) - 1)
#define DOWNTIME_RISE_MIN 0.1 /* in points of availability; one short wait can cost less than this */
#define SIGNIFICANCE_MIN 3.1  /* in standard deviations; noise exceeds this once in a thousand comparisons */
#define MODEL_OF_THRESHOLD 7  /* the first with the present definition of availability */
#define MODEL_OF_WAITS 6      /* likewise, of failover */
#define MODEL_OF_SCHEDULE 5   /* the first in which every request counts from when it was due */

/* Each kind of operation has these figures, named like "calm_latency_p50 of write". */
static const char *const kind_prefixes[] = {"calm_latency_p50 of ", "calm_latency_p99 of ", "fault_latency_p50 of ",
                                            "fault_latency_p99 of "};
#define KIND_FIGURES (sizeof kind_prefixes / sizeof *kind_prefixes)

/* The metrics of a block that a baseline records. */
static const char *const block_metrics[] = {"latency_p50", "latency_p99", "longest_outage", "served_in_time",
                                            "failover_median"};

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
    char *own = absolute_folder_of(path), *best = nullptr;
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
    return t->target && strchr(t->target, ':') ? t->target : t->options.target->spec;
}

/* Returns the key of a test with this path. A JSON key must be UTF-8; if the path is not, its key is ASCII. */
static char *format_key(const char *path, const struct test *t) {
    char *key = xformat("%s on %s in the %s world", path, target_in_key(t), world_names[t->options.world]);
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
    return strtod(text, nullptr);
}

static bool can_have_baseline(const struct test *t) {
    return !t->error && !t->expected && !t->source.pinned.has_seed;
}

static uint64_t recorded_deadline_ns(const json_t *known) {
    return (uint64_t)json_integer_at(known, "late_after_ns");
}

/* The runs get the baseline's deadline. Otherwise a slower system would get a later one, and so fewer outages. */
void baseline_prepare(struct suite *s) {
    if (!s->baseline) return;
    char *folder = baseline_folder(s->baseline_path, s->baseline);
    for (size_t i = 0; i < s->count; i++) {
        struct test *t = s->tests[i];
        if (!can_have_baseline(t)) continue;
        char *key = baseline_key(folder, s->baseline, t);
        uint64_t recorded_ns = recorded_deadline_ns(json_object_get(json_object_get(s->baseline, "tests"), key));
        if (recorded_ns && !s->updates_baseline) t->options.deadline_ns = recorded_ns;
        t->metrics = shared_calloc(FIGURE_VALUES_MAX * sizeof *t->metrics);
        free(key);
    }
    free(folder);
}

void baseline_free_test(struct test *t) {
    if (t->metrics) munmap(t->metrics, FIGURE_VALUES_MAX * sizeof *t->metrics);
    json_decref(t->cells);
    json_decref(t->changes);
}

void baseline_share_run(const struct test *t, uint32_t run, const struct measured *m) {
    if (t->metrics && run < FIGURE_VALUES_MAX) t->metrics[run] = *m;
}

/* Keeps the values sorted, so that the file does not depend on which worker was faster. */
static void add_value(json_t *figures, const char *name, double figure) {
    if (isnan(figure)) return;
    if (!json_object_get(figures, name)) json_object_set_new(figures, name, json_array());
    json_t *values = json_object_get(figures, name);
    figure = round_as_stored(figure);
    size_t at = 0;
    while (at < json_array_size(values) && json_real_value(json_array_get(values, at)) < figure) at++;
    json_array_insert_new(values, at, json_real(figure));
}

void baseline_add_run(struct test *t, const struct pool_report *r) {
    for (size_t i = 0; i < KEY_FIGURES && (uint32_t)r->index < FIGURE_VALUES_MAX; i++)
        add_value(t->figures, compare_key_figure(i).metric, r->figures[i]);
}

static void add_kinds(struct test *t, const struct measured *m) {
    for (const struct latency *l = m->latencies; l < m->latencies + m->latencies_count; l++) {
        const uint64_t ns[KIND_FIGURES] = {l->calm_p50_ns, l->calm_p99_ns, l->faulty_p50_ns, l->faulty_p99_ns};
        for (size_t i = 0; i < KIND_FIGURES && *l->operation && !*l->region; i++)
            if (ns[i]) add_value(t->figures, text_printf("%s%s", kind_prefixes[i], l->operation), (double)ns[i] / 1e6);
    }
}

static bool has_text(const json_t *object, const char *key, const char *text) {
    return strcmp(json_text_at(object, key), text) == 0;
}

/* Returns a row of the table: the keys of a cell that say what it measures. */
static json_t *row_json(const char *kind, const char *block, const char *metric, const char *operation) {
    return json_pack("{s:s, s:o, s:s, s:o?}", "kind", kind, "block", json_text(block), "metric", metric, "operation",
                     json_text_or_null(operation));
}

static json_t *row_of_cell(const json_t *cell) {
    return row_json(json_text_at(cell, "kind"), json_text_at(cell, "block"), json_text_at(cell, "metric"),
                    json_text_at(cell, "operation"));
}

static bool is_recorded(const json_t *cell) {
    bool is_listed = false;
    for (size_t i = 0; i < sizeof block_metrics / sizeof *block_metrics; i++)
        is_listed |= has_text(cell, "metric", block_metrics[i]);
    return is_listed && !has_text(cell, "kind", "region") && !has_text(cell, "kind", "whole");
}

/* Returns the cells of a column as the file has them: each is a row with its `values`. Frees the column. */
static json_t *cells_to_record(json_t *column) {
    size_t i;
    json_t *cell, *all = column_finish(column), *kept = json_array();
    json_array_foreach(all, i, cell) {
        if (!is_recorded(cell)) continue;
        json_t *row = row_of_cell(cell), *values = json_object_get(json_object_get(cell, UNPRINTED), "values");
        for (size_t k = 0; k < json_array_size(values); k++)
            add_value(row, "values", json_real_value(json_array_get(values, k)));
        json_t *former = json_object_get(json_object_get(cell, UNPRINTED), "former");
        if (former) json_object_set_new_nocheck(row, UNPRINTED, json_pack("{s:O}", "former", former));
        json_array_append_new(kept, row);
    }
    json_decref(all);
    return kept;
}

/* Completes t->figures and sets t->cells, for one deadline. Goes through the runs in order, so that the order of the
 * figures does not depend on the workers either. */
static void collect_figures(struct test *t) {
    size_t runs = MIN(t->results_count, FIGURE_VALUES_MAX);
    struct threshold shared = {};
    for (size_t run = 0; run < runs; run++)
        if (t->results[run].outcome == OUTCOME_VALID) shared = threshold_of_both(shared, t->metrics[run].threshold);
    t->late_after_ns = shared.ns;

    json_t *column = json_object();
    json_array_clear(json_object_get(t->figures, compare_row_of(MEASURE_AVAILABILITY).metric));
    for (size_t run = 0; run < runs; run++) {
        struct measured *m = &t->metrics[run];
        if (t->results[run].outcome != OUTCOME_VALID) continue;
        add_kinds(t, m);
        if (!measure_select_threshold(m, shared)) continue;
        add_value(t->figures, compare_row_of(MEASURE_AVAILABILITY).metric, m->values[MEASURE_AVAILABILITY]);
        add_value(t->figures, compare_row_of(MEASURE_SERVED).metric, m->values[MEASURE_SERVED]);
        column_add_run(column, m);
    }
    t->cells = cells_to_record(column);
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

/* Returns whether a figure has got another definition since the baseline, so that its values cannot be compared.
 *
 * Models before MODEL_OF_SCHEDULE omitted requests that found no client. Those are in the tail, and with faults they
 * can be enough to move the median. These models gave every fault a failover, so a test with faults has one. */
static bool was_redefined(struct compare_row row, const json_t *known) {
    json_int_t model = json_integer_at(known, "model");
    if (row.measure == MEASURE_AVAILABILITY || row.measure == MEASURE_SERVED) return model < MODEL_OF_THRESHOLD;
    if (row.measure == MEASURE_FAILOVER_MEDIAN) return model < MODEL_OF_WAITS;
    if (model >= MODEL_OF_SCHEDULE) return false;
    return row.permille != 500 || json_object_get(known, compare_row_of(MEASURE_FAILOVER_MEDIAN).metric);
}

struct contrast { /* of a test with its record in the baseline */
    struct test *t;
    const json_t *known;
    double tolerance;
    bool has_other_deadline;
    bool has_cells;                    /* the record is not from an earlier release */
    bool needs_pooled, needs_failover; /* some cells are too rare, so the figures of all faults stand in for them */
    uint32_t worse;                    /* a bit for each key figure */
};

static bool is_percentage(const json_t *row) {
    return has_text(row, "metric", "availability") || has_text(row, "metric", "served_in_time");
}

/* For a percentage, this compares what is missing to 100. Returns INFINITY if a figure was 0. */
static double percent_worse(const json_t *row, double before, double now) {
    if (!is_percentage(row)) return 100 * (now - before) / before;
    return before - now < DOWNTIME_RISE_MIN ? 0 : 100 * (before - now) / (100 - before);
}

/* Returns a `state` of baseline.lua, or NULL if the figure has not changed. Sets *verdict unless it is valid. */
static const char *judge_change(const struct contrast *c, const json_t *row, const struct figure_values *before,
                                const struct figure_values *now, enum verdict *verdict) {
    if (!before->count && !before->unreadable)
        return now->count >= RANK_VALUES_MIN && is_of_this_model(c->known) ? "new" : nullptr;
    if (!before->count || (before->count >= RANK_VALUES_MIN && !now->count)) {
        *verdict = VERDICT_UNKNOWN;
        return before->count ? "unmeasured" : "unreadable";
    }
    if (!now->count) return nullptr;

    double least = c->tolerance + 1e-6;
    double distance =
        (is_percentage(row) ? -1 : 1) * rank_distance(now->items, now->count, before->items, before->count);
    if (percent_worse(row, now->median, before->median) > least && -distance >= SIGNIFICANCE_MIN) return "better";
    if (!(percent_worse(row, before->median, now->median) > least)) return nullptr;
    if (distance < SIGNIFICANCE_MIN && MIN(now->count, before->count) >= RANK_VALUES_MIN) return "noise";
    *verdict = distance < SIGNIFICANCE_MIN ? VERDICT_UNKNOWN : VERDICT_INVALID;
    return *verdict == VERDICT_INVALID ? "regression" : "undecided";
}

/* Adds the row to the test's changes if it has changed, and frees it otherwise. */
static void compare_row(struct contrast *c, json_t *row, struct figure_values before, struct figure_values now) {
    enum verdict verdict = VERDICT_VALID;
    bool is_comparable = !c->has_other_deadline || !(is_percentage(row) || has_text(row, "metric", "longest_outage"));
    const char *state = is_comparable ? judge_change(c, row, &before, &now, &verdict) : nullptr;
    if (state || before.unreadable) {
        json_object_update_new(row,
                               json_pack("{s:s*, s:o*, s:o*, s:i}", "state", state, "before",
                                         before.count ? json_real(before.median) : nullptr, "now",
                                         now.count ? json_real(now.median) : nullptr, "unreadable", before.unreadable));
        json_array_append(json_object_get(c->t->changes, "rows"), row);
    }

    c->t->baseline = verdict_merge(c->t->baseline, verdict);
    for (size_t i = 0; i < KEY_FIGURES && verdict != VERDICT_VALID; i++)
        c->worse |= (uint32_t)has_text(row, "metric", compare_key_figure(i).metric) << i;
    json_decref(row);
}

static uint32_t runs_of(const json_t *figures) {
    return figure_values_of(figures, "latency_p50").count;
}

/* Whether too few runs have a figure, although the test has more. Damaged values must not pass for rare ones. */
static bool is_rare(const struct contrast *c, const struct figure_values *before, const struct figure_values *now) {
    return !before->unreadable && (before->count < MIN(RANK_VALUES_MIN, runs_of(c->known)) ||
                                   now->count < MIN(RANK_VALUES_MIN, runs_of(c->t->figures)));
}

static const json_t *find_cell(const json_t *cells, const json_t *row) {
    static const char *const keys[] = {"metric", "operation", "block", "kind"};
    for (size_t i = 0; i < json_array_size(cells); i++) {
        size_t same = 0;
        while (same < 4 && has_text(json_array_get(cells, i), keys[same], json_text_at(row, keys[same]))) same++;
        if (same == 4) return json_array_get(cells, i);
    }
    return nullptr;
}

/* Returns the present title of a recorded block. It has changed if 0.8.0 recorded a fault of several services. A block
 * that is now two keeps its title, and then counts as rare. */
static const char *present_title(const json_t *cells, const char *recorded) {
    const char *title = nullptr;
    for (size_t i = 0; i < json_array_size(cells); i++) {
        const json_t *cell = json_array_get(cells, i);
        if (!has_text(json_object_get(cell, UNPRINTED), "former", recorded) && !has_text(cell, "block", recorded))
            continue;
        if (title && !has_text(cell, "block", title)) return recorded;
        title = json_text_at(cell, "block");
    }
    return title ? title : recorded;
}

static json_t *with_present_titles(const json_t *known, const json_t *cells) {
    size_t i;
    json_t *cell, *copy = json_deep_copy(known);
    json_array_foreach(json_object_get(copy, "table"), i, cell) {
        if (*json_text_at(cell, "block"))
            json_object_set_new(cell, "block", json_text(present_title(cells, json_text_at(cell, "block"))));
    }
    return copy;
}

/* Returns false if the cell is too rare to be compared. */
static bool get_cell_values(const struct contrast *c, const json_t *row, struct figure_values *before,
                            struct figure_values *now) {
    *before = figure_values_of(find_cell(json_object_get(c->known, "table"), row), "values");
    *now = figure_values_of(find_cell(c->t->cells, row), "values");
    return !is_rare(c, before, now);
}

static void compare_cell(struct contrast *c, const json_t *cell) {
    struct figure_values before, now;
    if (!is_recorded(cell)) return;
    if (get_cell_values(c, cell, &before, &now)) {
        compare_row(c, row_of_cell(cell), before, now);
        return;
    }
    c->needs_failover |= has_text(cell, "metric", "failover_median");
    c->needs_pooled |= !has_text(cell, "metric", "failover_median");
    if (has_text(cell, "metric", "longest_outage")) /* every block has one */
        json_array_append_new(json_object_get(c->t->changes, "rare"), json_text(json_text_at(cell, "block")));
}

static void compare_cells(struct contrast *c) {
    size_t i;
    const json_t *cell, *recorded = json_object_get(c->known, "table");
    json_array_foreach(c->t->cells, i, cell) compare_cell(c, cell);
    json_array_foreach(recorded, i, cell) {
        if (!find_cell(c->t->cells, cell)) compare_cell(c, cell);
    }
}

/* Compares a figure that stands in for cells. It may be as rare as they are. But if every run of the baseline had it
 * and none has now, it is missing: a failover may never have ended. */
static void compare_pooled(struct contrast *c, json_t *row, const char *name) {
    struct figure_values before, now;
    bool is_cell = c->has_cells && get_cell_values(c, row, &before, &now);
    before = figure_values_of(c->known, name);
    now = figure_values_of(c->t->figures, name);
    bool is_missing = before.count == runs_of(c->known) && !now.count;
    if (is_cell || (c->has_cells && is_rare(c, &before, &now) && !is_missing))
        json_decref(row);
    else
        compare_row(c, row, before, now);
}

static void compare_kinds(struct contrast *c) {
    json_t *names = json_deep_copy(c->known);
    json_object_update_missing(names, c->t->figures);
    for (void *at = json_object_iter(names); at; at = json_object_iter_next(names, at)) {
        const char *name = json_object_iter_key(at);
        for (size_t i = 0; i < KIND_FIGURES; i++) {
            if (strncmp(name, kind_prefixes[i], strlen(kind_prefixes[i])) != 0) continue;
            compare_pooled(c,
                           row_json(i < 2 ? "calm" : "faults", i < 2 ? "no fault" : "all faults",
                                    compare_key_figure(i % 2).metric, name + strlen(kind_prefixes[i])),
                           name);
        }
    }
    json_decref(names);
}

/* Whether all requests of both sides are in the block "no fault". */
static bool has_only_calm_cells(const struct contrast *c) {
    const json_t *sides[] = {c->t->cells, json_object_get(c->known, "table")};
    for (size_t side = 0; side < 2; side++)
        for (size_t i = 0; i < json_array_size(sides[side]); i++)
            if (!has_text(json_array_get(sides[side], i), "kind", "calm")) return false;
    return c->has_cells;
}

static void compare_whole_run(struct contrast *c) {
    const struct compare_row rows[] = {compare_key_figure(0), compare_key_figure(1),
                                       compare_row_of(MEASURE_AVAILABILITY), compare_row_of(MEASURE_SERVED)};
    for (const struct compare_row *r = rows; r < rows + sizeof rows / sizeof *rows; r++)
        if (!was_redefined(*r, c->known) && !(r->measure == MEASURE_SERVED && has_only_calm_cells(c)))
            compare_row(c, row_json("whole", "whole run", r->metric, ""), figure_values_of(c->known, r->metric),
                        figure_values_of(c->t->figures, r->metric));

    struct compare_row failover = compare_row_of(MEASURE_FAILOVER_MEDIAN);
    if (c->needs_failover && !was_redefined(failover, c->known))
        compare_pooled(c, row_json("whole", "whole run", failover.metric, ""), failover.metric);
}

static void name_uncompared(const json_t *known, struct test *t) {
    static const char *const words[KEY_FIGURES] = {"p50", "p99", "availability", "failover"};
    struct buffer names = {};
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        struct compare_row row = compare_key_figure(i);
        bool exists = json_object_get(known, row.metric) || json_object_get(t->figures, row.metric);
        if (exists && was_redefined(row, known)) buffer_printf(&names, "%s%s", names.size ? ", " : "", words[i]);
    }
    if (was_redefined(compare_row_of(MEASURE_SERVED), known))
        buffer_printf(&names, "%sthe fraction within the deadline", names.size ? ", " : "");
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
    struct error e = {};
    json_t *before = summary_of_baseline(known);
    json_object_set_new(t->changes, "notes", result_text((char *)t->compared.data));
    json_object_set_new(before, "comparison", json_text(render_text("table.baseline.text", t->changes)));
    json_object_set(before, "changes", t->changes);
    json_t *now = store_typical_run(s, t, worse, before, &e);
    const json_t *all = json_array_get(json_object_get(now, "groups"), 0);
    if (json_true_at(json_object_get(all, "at_least"), "p99"))
        buffer_printf(
            &t->compared,
            "the latencies are lower bounds: they count %lld operations of a typical run that got no answer\n",
            json_integer_at(all, "not_answered"));
    if (now) {
        struct buffer command = {};
        buffer_printf(&command, "harrow report");
        run_add_option(&command, "--latency", json_text_at(now, "run"));
        run_add_option(&command, "--out", s->batch.store);
        json_object_set_new(t->changes, "command", result_text((char *)command.data));
        buffer_free(&command);
    } else {
        buffer_printf(&t->compared, "cannot store a typical run: %s\n", e.text);
    }
    json_decref(before);
    json_decref(now);
}

static void compare_figures(struct contrast *c) {
    if (c->has_cells) compare_cells(c);
    c->needs_pooled |= !c->has_cells;
    c->needs_failover |= c->needs_pooled;
    if (c->needs_pooled) compare_kinds(c);
    compare_whole_run(c);

    if (!c->has_other_deadline || was_redefined(compare_row_of(MEASURE_AVAILABILITY), c->known)) return;
    c->t->baseline = verdict_merge(c->t->baseline, VERDICT_UNKNOWN);
    buffer_printf(&c->t->compared,
                  "availability, outages and the fraction within the deadline were not compared: the baseline has "
                  "another deadline; use --set late_after=%.9g, or --update-baseline\n",
                  (double)recorded_deadline_ns(c->known) / 1e9);
}

static void compare_test(struct suite *s, struct test *t, const json_t *known) {
    if (!shares_a_figure(known, t)) {
        t->baseline = VERDICT_UNKNOWN;
        buffer_printf(&t->compared, "nothing was compared: the file has none of the metrics of this test; "
                                    "--update-baseline records them\n");
        return;
    }
    uint64_t deadline_ns = recorded_deadline_ns(known) ? recorded_deadline_ns(known) : t->late_after_ns;
    struct contrast c = {t, known, (double)s->tolerance_percent, .has_other_deadline = deadline_ns != t->late_after_ns,
                         .has_cells = json_array_size(json_object_get(known, "table")) && is_of_this_model(known)};
    s->compared++;
    t->changes = json_pack("{s:o, s:I, s:f, s:i, s:i, s:[], s:[]}", "name", result_text(t->name), "tolerance",
                           (json_int_t)s->tolerance_percent, "late_after_ms", (double)deadline_ns / 1e6, "runs",
                           runs_of(t->figures), "runs_min", RANK_VALUES_MIN, "rows", "rare");
    const struct measured *first = t->metrics;
    if (first->third_party && !world_is_real_time(t->options.world))
        json_object_set_new(
            t->changes, "assumed",
            json_pack("{s:o*, s:o}", "link",
                      *first->settings[COMPARED_LINKS] ? json_text(first->settings[COMPARED_LINKS]) : nullptr, "sync",
                      json_text(first->settings[COMPARED_SYNC])));
    compare_figures(&c);
    json_object_set_new(t->changes, "verdict", json_string(verdict_name(t->baseline)));

    uint32_t worse = c.worse || t->baseline == VERDICT_VALID ? c.worse : ALL_FIGURES;
    name_uncompared(known, t);
    name_too_few_clients(t);
    if (worse && !is_of_this_model(known))
        buffer_printf(&t->compared, "the baseline is from another model: harrow now simulates or measures differently, "
                                    "which may explain this\nto record it again, repeat this command with "
                                    "--update-baseline on a version of your system that you trust\n");
    if (worse) offer_typical_run(s, t, known, worse);
    json_object_set_new(t->changes, "notes", result_text((char *)t->compared.data));
}

static json_t *record_test(const struct suite *s, struct test *t) {
    struct error e = {};
    json_t *record = json_copy(t->figures), *typical = store_typical_run(s, t, ALL_FIGURES, nullptr, &e);
    uint64_t valid = t->counts[OUTCOME_VALID];
    json_object_set(record, "table", t->cells);
    json_object_set_new(record, "model", json_integer(FIGURES_MODEL));
    json_object_set_new(record, "late_after_ns", json_integer((json_int_t)t->late_after_ns));
    buffer_printf(&t->compared, "recorded from %lu run%s; nothing was compared\n", valid, plural(valid));
    if (valid < RANK_VALUES_MIN && t->counts[OUTCOME_UNDECIDED] + t->counts[OUTCOME_NOT_EXERCISED] > 0)
        buffer_printf(&t->compared, "only valid runs count, and a baseline needs %u; see why the others are not\n",
                      RANK_VALUES_MIN);
    else if (valid < RANK_VALUES_MIN)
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

static void compare_or_record_test(struct suite *s, struct test *t, const char *key) {
    json_t *tests = json_object_get(s->baseline, "tests");
    const json_t *known = s->updates_baseline ? nullptr : json_object_get(tests, key);
    uint64_t valid = t->counts[OUTCOME_VALID];
    if (known && valid && is_outdated(known)) {
        t->uncompared = true;
        s->outdated++;
        name_uncompared(known, t);
    } else if (known && valid) {
        json_t *renamed = with_present_titles(known, t->cells);
        compare_test(s, t, renamed);
        json_decref(renamed);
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
        char *key = can_have_baseline(s->tests[i]) ? baseline_key(folder, s->baseline, s->tests[i]) : nullptr;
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
 *| - for "no fault" and each other [block](comparisons.md#the-table) of faults or surges: the p50 and p99 of each kind
 *|   of operation, the longest outage, the fraction within the deadline, and the failover;
 *| - for the whole run: the p50, the p99, the availability, and the fraction within the deadline.
 *|
 *| A block that fewer than 8 runs had is too rare to compare. harrow then also compares the latencies of "all faults"
 *| and the failover of the whole run. A baseline of 0.6.0 or earlier has these instead of blocks.
 *|
 *| Later runs use the baseline's deadline, even if the scenario's limit changes, unless you set `late_after`.
 *|
 *| A metric has regressed, and the exit status is 1, if both of these hold:
 *|
 *| - Its median is more than 5 % worse. `--tolerance` changes this threshold. For availability, harrow compares the
 *|   downtime, so a drop from 99 % to 98 % is 100 % worse. It ignores a drop of less than 0.1 percentage points.
 *|   It treats the fraction within the deadline likewise.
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
        collect_figures(t);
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
