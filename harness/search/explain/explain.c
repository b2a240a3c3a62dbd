/* Finds when a simulated run went wrong. It repeats the run up to some time, continues it with other seeds, and counts
 * how many continuations fail for the same cause. It samples more times where that count changes most. */
#include "base/clock.h"
#include "harness/run/result/verdict.h"
#include "harness/search/explain/contrast.h"
#include "reports/reports.h"

enum { INITIAL_POINTS = 5, POINTS_MAX = 28, SEEDS_MIN = 6, SEEDS_MAX = 40 };
#define POINT_GAP_MIN_NS (200 * NS_PER_US)
#define REPORT_EVENTS_MAX 2000000u /* a report repeats no run that has more events */
#define COMMAND_EVENTS_MAX 60000000u

struct failure_curve {
    struct run_options options;
    const struct run_result *failure;
    uint32_t seeds, count;
    struct point {
        uint64_t time_ns;
        uint32_t failed, tried;
    } points[POINTS_MAX]; /* sorted by time; points[count] is being measured */
};

static void run_continuation(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted,
                             struct pool_report *out) {
    const struct failure_curve *c = ctx;
    struct run_options o = c->options;
    o.branch_ns = c->points[c->count].time_ns;
    o.branch_seed = hash_mix(o.seed, index) | 1;
    if (worker_run(nullptr, &o, o.seed, interrupted, out, nullptr) && fails_alike(worker_last_result(), c->failure))
        memcpy(out->cause, c->failure->cause, sizeof out->cause);
}

static void on_report(void *ctx, const struct pool_report *r) {
    struct failure_curve *c = ctx;
    c->points[c->count].tried++;
    c->points[c->count].failed += r->verdict == VERDICT_INVALID && cause_matches(r->cause, c->failure->cause);
}

/* Chooses the next time to sample. Returns false if the curve is flat or precise enough. */
static bool choose_sample_time(const struct failure_curve *c, uint64_t failure_ns, uint64_t *time_ns) {
    static const uint64_t quarters[INITIAL_POINTS] = {4, 0, 2, 3, 1};
    int steepest = 0;
    if (c->count < INITIAL_POINTS) *time_ns = failure_ns * quarters[c->count] / 4;
    for (const struct point *p = c->points + 1; c->count >= INITIAL_POINTS && p < c->points + c->count; p++) {
        int rise = (int)p->failed - (int)p[-1].failed;
        if (rise > 0 && p->failed == c->seeds) rise += (int)c->seeds / 4; /* prefer the rise to certain failure */
        if (rise <= steepest || p->time_ns - p[-1].time_ns < POINT_GAP_MIN_NS) continue;
        steepest = rise;
        *time_ns = (p[-1].time_ns + p->time_ns) / 2;
    }
    return c->count < INITIAL_POINTS || steepest > 0;
}

static void measure_curve(struct failure_curve *c, uint64_t failure_ns, uint32_t points, struct pool pool) {
    pool.count = c->seeds;
    pool.work = run_continuation;
    pool.on_report = on_report;
    pool.ctx = c;
    while (c->count < points && !interrupt_count && choose_sample_time(c, failure_ns, &c->points[c->count].time_ns)) {
        if (pool_run(&pool, nullptr) || c->points[c->count].tried < c->seeds) return;
        qsort(c->points, ++c->count, sizeof *c->points, order_u64);
    }
}

/* Returns the earliest point such that it and all later points have at least `failed` failures, or NULL. */
static const struct point *first_point_failing(const struct failure_curve *c, uint32_t failed) {
    uint32_t i = c->count;
    while (i > 0 && c->points[i - 1].failed >= failed) i--;
    return i < c->count && c->count >= INITIAL_POINTS ? &c->points[i] : nullptr;
}

static json_t *time_json(const struct point *p) {
    return p ? json_real(ns_to_seconds(p->time_ns)) : json_null();
}

/*| @term explain-json [json/results]
 *| The result of `harrow explain`, and the contents of `explanation.json`.
 *| @option why string -- the reason why the run is invalid
 *| @option cause_id string -- the id of the [cause](hunts.md#causes) that is explained
 *| @option cause_title string -- its title
 *| @option states string = absent -- for a broken [rule](log-rules.md): a table of the nodes' states before it
 *| @option nodes integer -- the number of nodes, including spare slots
 *| @option likely seconds -- when the failure became likely. It is null for a third-party system
 *| @option certain seconds -- when the failure became certain. It is null for a third-party system
 *| @option visible seconds -- when the failure became visible
 *| @option statistical boolean -- the failure is a [missed limit](runs.md#missed-limits) on many requests. Then
 *|   `likely` and `certain` are null, `curve`, `steps` and `trace` are empty, and there is a `contrast`
 *| @option seeds integer -- the number of seeds that were tried from each point of `curve`
 *| @option curve object[] -- for each `time`, the number of seeds that `failed`
 *| @option steps object[] -- each step's `time` and `text`. A step on a node also has `node`, `effects`, `remarks`,
 *|   `offending` (the failure became visible here), and its `line` in the trace
 *| @option findings object[] = absent -- the notes as sentences
 *| @option recorded_from seconds = absent -- how far back harrow looked
 *| @option trace object -- an excerpt of the trace: its `lines`, and the number of the `first_line`
 *| @option traffic object = absent -- for an [outage](runs.md#outages): the `messages` from `time` to `end`, and how
 *|   many are `left_out`. Each kind has its sender `from`, its `last` text, the `request` that this answered, and under
 *|   `to` the counts `sent` and `lost` for each `node` (0 for clients)
 *| @option contrast object = absent -- for an outage or a [third-party system](runs.md#third-party-systems): the
 *|   `failing` and `passing` neighbours, and the results of removing single `faults` or several `together`. Each result
 *|   has `needed`, the p-value `chance`, and the counts `runs` and `failed`, both `with` and `without` the fault. Its
 *|   `other_seeds` has these counts for the runs with other seeds, which also lack the fault. If harrow knows
 *|   it, a fault has the `role` of its nodes, `"leader"` or `"follower"`, and may have a `phrase` that names it by
 *|   that. `shrunk` is true if the run without the fault is one that `harrow shrink` has found
 *| @option lines object[] = absent -- the suspicious log lines, each with `time`, `node`, `program`, `text`, `failing`
 *|   and `passing`
 *| @option filesystems object[] = absent -- for real processes: where the failure happens; see `filesystems-json`
 *| @option late_packets object = absent -- the late packets, listed under `links`
 *| @option version string -- the release of harrow */

/* Returns the explanation as JSON. Measuring the failure curve may take up to `runs` runs. */
static json_t *build_explanation(const struct run_options *o, const struct run_result *r, const struct history *h,
                                 uint64_t runs, struct pool pool) {
    struct failure_curve c = {.options = options_to_repeat(*o, r),
                              .failure = r,
                              .seeds = runs / POINTS_MAX > SEEDS_MAX ? SEEDS_MAX : (uint32_t)(runs / POINTS_MAX)};
    const struct diagnosis *d = &run_deciding_check(r)->diagnosis;
    uint64_t failure_ns = d->misses ? d->from_ns : graph_visible_ns(r, h);
    c.options.report = false;
    if (c.seeds < SEEDS_MIN) c.seeds = SEEDS_MIN;
    /* End the continuations soon after the failure. Otherwise they would mostly show how often the bug occurs again
     * later. */
    if (failure_ns >= r->main_ns && failure_ns - r->main_ns <= 1 && failure_ns + NS_PER_S / 10 < r->time_ns &&
        *r->invariant)
        c.options.time_ns = failure_ns + NS_PER_S / 10;
    if (runs / c.seeds >= 2 * INITIAL_POINTS)
        measure_curve(&c, failure_ns, runs / c.seeds < POINTS_MAX ? (uint32_t)(runs / c.seeds) : POINTS_MAX, pool);
    json_t *points = json_array();
    for (const struct point *p = c.points; p < c.points + c.count; p++)
        json_array_append_new(points, json_pack("{s:o, s:i}", "time", time_json(p), "failed", (int)p->failed));
    const struct point *certain = first_point_failing(&c, c.seeds);
    json_t *x = json_pack("{s:s, s:o, s:i, s:f, s:o, s:o, s:i, s:o}", "version", HARROW_VERSION, "why",
                          json_text(r->why), "nodes", (int)(r->nodes + r->spares), "visible", ns_to_seconds(failure_ns),
                          "likely", time_json(first_point_failing(&c, (c.seeds + 1) / 2)), "certain",
                          time_json(certain), "seeds", (int)c.seeds, "curve", points);
    json_add_cause(x, r->cause);
    json_object_set_new(x, "statistical", json_boolean(is_statistical(d)));
    if (is_statistical(d))
        json_object_update_new(x, json_pack("{s:[], s:{s:i, s:[]}}", "steps", "trace", "first_line", 1, "lines"));
    else
        story_write(*o, r, h, certain ? certain->time_ns : failure_ns, x);
    return x;
}

int explanation_save(json_t *explanation, const char *folder, struct error *e) {
    char *path = xformat("%s/" EXPLANATION_FILE, folder);
    int failed = result_write_json(path, explanation, e);
    free(path);
    return failed;
}

void explain_for_report(const struct run_options *o, const struct run_result *r, const struct history *h,
                        const char *folder) {
    if (!o->target->runs_in_process || world_is_real_time(o->world) || r->events > REPORT_EVENTS_MAX || interrupt_count)
        return;
    json_t *x = build_explanation(o, r, h, 0, (struct pool){});       /* a curve takes hundreds of runs */
    if (!interrupt_count) (void)explanation_save(x, folder, nullptr); /* without it, the report says that it has none */
    json_decref(x);
}

json_t *explain_failure(const struct run_options *o, const struct run_result *r, const struct history *h,
                        const struct observations *seen, const json_t *removed_faults, uint32_t jobs, uint64_t for_ns) {
    struct pool pool = {.jobs = jobs, .deadline_wall_ns = monotonic_ns() + for_ns};
    uint64_t runs = COMMAND_EVENTS_MAX / (r->events + 1), runs_min = 3 * INITIAL_POINTS * SEEDS_MIN;
    struct run_options fixed = options_to_repeat(*o, r);
    /* Real processes are too slow for a curve. For a percentile, it would only show when enough had been slow. */
    if (!o->target->runs_in_process || is_statistical(&run_deciding_check(r)->diagnosis)) {
        json_t *x = build_explanation(o, r, h, 0, pool);
        contrast_write(&fixed, r, h, seen, removed_faults, pool, x);
        json_object_set_new(x, "filesystems", filesystems_try(o, r, jobs, pool.deadline_wall_ns));
        return x;
    }

    /* The contrast comes first, because the curve may use up the time. */
    json_t *contrast = json_object();
    if (outage_of(run_deciding_check(r), nullptr)) contrast_write(&fixed, r, h, seen, removed_faults, pool, contrast);
    json_t *x = build_explanation(o, r, h, runs < runs_min ? runs_min : runs, pool);
    json_object_update_new(x, contrast);
    return x;
}
