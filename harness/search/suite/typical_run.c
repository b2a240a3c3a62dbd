/* Finds the run of a test whose figures are nearest to their medians, and keeps it in the store. A baseline file holds
 * the summary of such a run, because a later build cannot run it again, and a CI server no longer has its store. */
#include "harness/search/suite/suite.h"

#include <math.h>

#include "reports/reports.h"

/* Returns the sum of the relative distances from the medians. A missing figure counts like twice its median. */
static double distance_from(const json_t *medians, const struct seed_result *r, uint32_t figures) {
    double sum = 0;
    for (size_t i = 0; i < KEY_FIGURES; i++) {
        double median = json_number_at(medians, compare_key_figure(i).metric);
        if (figures >> i & 1 && median > 0) sum += isnan(r->figures[i]) ? 1 : fabs(r->figures[i] - median) / median;
    }
    return sum;
}

static size_t most_typical(const struct test *t, uint32_t figures) {
    json_t *medians = baseline_medians(t);
    size_t best = 0;
    double least = INFINITY;
    for (size_t n = 0; n < t->results_count; n++) {
        if (t->results[n].outcome != OUTCOME_VALID) continue;
        double distance = distance_from(medians, &t->results[n], figures);
        if (distance >= least) continue;
        least = distance;
        best = n;
    }
    json_decref(medians);
    return best;
}

/* Returns the id of the stored run, which the caller frees. A suite has stored only its runs in real time. */
static char *store_run(const struct suite *s, const struct test *t, size_t n, struct error *e) {
    if (world_is_real_time(t->options.world)) return xstrdup(t->results[n].run);
    struct run_options o = t->options;
    struct run_result result;
    o.seed += n;
    o.observers.interrupts = &interrupt_count;
    if (!(o.rundb = rundb_open(s->batch.store, false, e))) return nullptr;
    int failed = run_once(&o, &result, e);
    rundb_close(o.rundb);
    if (failed) return nullptr;
    char *id = result.verdict == VERDICT_VALID ? xstrdup(result.run_id) : nullptr;
    if (!id) error_set(e, "seed %lu was %s this time", o.seed, verdict_name(result.verdict));
    run_result_free(&result);
    return id;
}

static json_t *summary_of_run(struct rundb *db, const struct run_info *info, uint64_t deadline_ns, struct error *e) {
    struct history *h = history_new();
    json_t *summary = nullptr;
    if (rundb_load(db, info->run, h, e) == 0) {
        struct report_input in = {info, h, .main_ns = run_info_main_ns(info)};
        in.threshold = (struct threshold){deadline_ns, latency_threshold(&in).source};
        summary = latency_summary(&in);
    }
    json_object_del(summary, "table"); /* these two would only lengthen a baseline file */
    json_object_del(summary, "outages");
    history_free(h);
    texts_free();
    return summary;
}

static int write_baseline_summary(struct rundb *db, const char *run, json_t *baseline, struct error *e) {
    char folder[4096];
    if (rundb_run_folder(db, run, folder, sizeof folder, e)) return -1;
    char *path = xformat("%s/" BASELINE_SUMMARY_FILE, folder);
    int failed = result_write_json(path, baseline, e);
    free(path);
    return failed;
}

json_t *store_typical_run(const struct suite *s, const struct test *t, uint32_t figures, json_t *baseline,
                          struct error *e) {
    struct run_info info = {};
    char *id = store_run(s, t, most_typical(t, figures), e);
    struct rundb *db = id ? store_find_run(s->batch.store, id, false, &info, e) : nullptr;
    bool ready = db && (!baseline || write_baseline_summary(db, id, baseline, e) == 0);
    json_t *summary = ready ? summary_of_run(db, &info, t->late_after_ns, e) : nullptr;
    run_info_free(&info);
    rundb_close(db);
    free(id);
    return summary;
}
