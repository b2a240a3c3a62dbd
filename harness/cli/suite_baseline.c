/* Baselines: a file with the figures of each test's runs. A figure has regressed if its median is worse by more than
 * the tolerance, and if chance cannot explain that (docs/ci.md). */
#include "harness/cli/suite_internal.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

#define VALUES_MAX 200u
#define TOLERANCE_PERCENT 5u
#define SIGNIFICANT 3.1 /* standard deviations: chance gets that far in one of a thousand comparisons */

int baseline_load(struct suite *s, struct error *e) {
    const char *path = s->c->given[OPTION_BASELINE];
    bool updates = s->c->given[OPTION_UPDATE_BASELINE];
    json_error_t where;
    if (!path)
        return updates || s->c->given[OPTION_TOLERANCE]
                   ? error_set(e, "--tolerance and --update-baseline need --baseline FILE")
                   : 0;
    FILE *in = fopen(path, "r");
    if (!in && errno != ENOENT) return error_set(e, "cannot read %s: %s", path, strerror(errno));
    if (!in) {
        s->baseline = json_pack("{s:s, s:{}}", "version", HARROW_VERSION, "tests");
        return cli_check_writable(path, e);
    }
    bool empty = fscanf(in, "\xef\xbb\xbf") == EOF; /* skips a byte order mark */
    s->baseline = json_loadf(in, 0, &where);
    fclose(in);
    if (json_is_object(json_object_get(s->baseline, "tests"))) return updates ? cli_check_writable(path, e) : 0;
    return error_set(e,
                     "%s:%d: this is not a baseline file (%s); use one that harrow wrote (JSON in UTF-8), or name a "
                     "new file to record one",
                     path, s->baseline ? 1 : where.line,
                     empty         ? "it is empty"
                     : s->baseline ? "it has no tests"
                                   : where.text);
}

void baseline_note(struct test *t, const struct pool_report *r) {
    for (size_t i = 0; i < KEY_FIGURES && (uint32_t)r->index < VALUES_MAX; i++) {
        if (isnan(r->figures[i])) continue;
        const char *name = compare_key_figure(i).metric;
        if (!json_object_get(t->figures, name)) json_object_set_new(t->figures, name, json_array());
        json_t *values = json_object_get(t->figures, name);
        size_t at = 0; /* sorted, so that the file does not depend on which worker was faster */
        while (at < json_array_size(values) && json_real_value(json_array_get(values, at)) < r->figures[i]) at++;
        json_array_insert_new(values, at, json_real(r->figures[i]));
    }
}

struct values {
    double items[VALUES_MAX], median;
    uint32_t count;
};

static struct values values_of(const json_t *figures, const char *name) {
    struct values v = {0};
    const json_t *array = json_object_get(figures, name);
    for (; v.count < VALUES_MAX && json_is_number(json_array_get(array, v.count)); v.count++)
        v.items[v.count] = json_number_value(json_array_get(array, v.count));
    v.median = spread_of(v.items, v.count).median;
    return v;
}

json_t *baseline_medians(const struct test *t) {
    json_t *medians = json_object();
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        struct values v = values_of(t->figures, compare_key_figure(i).metric);
        if (v.count) json_object_set_new(medians, compare_key_figure(i).metric, json_real(v.median));
    }
    return medians;
}

/* Writes a line if the figure is worse by more than the tolerance. */
static enum verdict compare_figure(struct compare_row row, const json_t *known, struct test *t, uint64_t tolerance) {
    struct values then = values_of(known, row.metric), now = values_of(t->figures, row.metric);
    double sign = row.more_is_better ? -1 : 1, percent = 100 * sign * (now.median - then.median) / then.median;
    if (then.count >= BASELINE_RUNS_MIN && now.count == 0) {
        buffer_printf(&t->compared, "%s is in the baseline, but no run has measured it\n", row.metric);
        return VERDICT_UNKNOWN;
    }
    if (!then.count || !now.count || !(percent > (double)tolerance + 1e-6)) return VERDICT_VALID;
    bool real = sign * rank_distance(now.items, now.count, then.items, then.count) >= SIGNIFICANT;
    bool few = !real && (now.count < BASELINE_RUNS_MIN || then.count < BASELINE_RUNS_MIN);
    buffer_printf(&t->compared, "%s went from %.4g to %.4g %s, %.1f %% worse: ", row.metric, then.median, now.median,
                  row.unit, percent);
    if (real)
        buffer_printf(&t->compared, "a regression (--tolerance is %lu %%; --update-baseline accepts it)\n", tolerance);
    else if (few)
        buffer_printf(&t->compared, "this may be noise; the baseline and this test each need at least %u runs\n",
                      BASELINE_RUNS_MIN);
    else
        buffer_printf(&t->compared, "noise can explain this\n");
    return real ? VERDICT_INVALID : few ? VERDICT_UNKNOWN : VERDICT_VALID;
}

/* True: the baseline has changed. */
static bool judge_test(struct suite *s, struct test *t) {
    json_t *tests = json_object_get(s->baseline, "tests");
    const char *file = t->file + (strncmp(t->file, "./", 2) ? 0 : 2);
    char *key = xformat("%s on %s in the %s world", file, t->options.target, t->options.world);
    uint64_t tolerance = cli_number(s->c, OPTION_TOLERANCE, TOLERANCE_PERCENT);
    const json_t *known = s->c->given[OPTION_UPDATE_BASELINE] ? NULL : json_object_get(tests, key);
    for (size_t i = 0; known && i < KEY_FIGURES; i++)
        t->baseline = verdict_merge(t->baseline, compare_figure(compare_key_figure(i), known, t, tolerance));
    if (known && !t->compared.size) buffer_printf(&t->compared, "no figure is more than %lu %% worse\n", tolerance);
    if (!known) {
        json_object_set(tests, key, t->figures);
        buffer_printf(&t->compared, "recorded from %lu run%s; nothing was compared\n", t->counts[OUTCOME_VALID],
                      plural(t->counts[OUTCOME_VALID]));
    }
    free(key);
    return !known;
}

int baseline_judge(struct suite *s, struct error *e) {
    bool changed = false;
    for (size_t i = 0; i < s->count; i++) {
        struct test *t = s->tests[i];
        bool measured = test_is_complete(s, t) && t->counts[OUTCOME_VALID] && !t->counts[OUTCOME_INVALID];
        if (measured && !t->expected && !t->source.pinned.given[OPTION_SEED]) changed |= judge_test(s, t);
    }
    return changed ? cli_write_json(s->c->given[OPTION_BASELINE], s->baseline, e) : 0;
}
