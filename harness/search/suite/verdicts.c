/* Judges the tests of a suite, and returns the results as JSON. The unprinted part of a test has:
 *   name, ops_ok_mean, not_completed
 *   as_expected          how many runs failed as expected, and in which checks
 *   expected_note        what those failures do and do not show
 *   expected_elsewhere   the expected failure may be in another shard
 *   running              the seeds that were running when the suite was stopped, like the failures
 *   problem              what is wrong with the test, apart from single seeds
 *   gaps                 as exercises_describe_gaps says
 *   exercises            that and the counts, for a test case; exercises_result is its enum case_result
 *   regression           as regression_describe says
 *   not_passed           the number of seeds for which `failures` stands
 *   runs                 on request, each seed with its enum case_result; but not for a test that counts as a whole
 *   result, baseline     the enum case_result of the test as a whole, and of its comparison with the baseline
 *   changes              the result of that comparison, for reports/table/baseline.lua
 *   run, figures         for the index: the id of the first failure, and the medians
 *   stored               as properties_add_json says; a run with a report also has the commands `explain` and `replay`
 * That of the suite has `runs` (their number), `remarks` and `problem`. */
#include "harness/search/suite/suite.h"

#include "harness/run/result/verdict.h"
#include "reports/render.h"
#include "reports/reports.h"

#define UNKNOWN_SHOWN_MAX 3u
#define FAILURES_SHOWN_MAX 20u

bool test_is_complete(const struct suite *s, const struct test *t) {
    bool stopped = interrupt_count || *shard_gaps(s->batch.shard) || regression_lacks_seeds(s, t);
    return !t->error && (t->done == t->due || (s->batch.for_ns && s->batch.ended && t->done && !stopped));
}

/* Returns valid unless an expected failure is missing. */
static enum verdict test_expectation(const struct test *t) {
    if (!t->expected || t->counts[OUTCOME_EXPECTED]) return VERDICT_VALID;
    if (t->due < t->seeds) return VERDICT_VALID; /* another shard may have the failure, so the merge decides */
    return t->counts[OUTCOME_VALID] == t->seeds ? VERDICT_INVALID : VERDICT_UNKNOWN;
}

/* Whether a weak regression test has passed, which says nothing about its bug. */
static bool proves_nothing(const struct test *t) {
    return t->regression.is_inconclusive && t->done && !t->counts[OUTCOME_INVALID] && !t->expected;
}

/* Returns the test's verdict, ignoring unknown runs; --max-unknown limits their share of the whole suite instead. */
static enum verdict verdict_without_unknown_runs(const struct suite *s, const struct test *t) {
    bool finished = test_is_complete(s, t) && !test_broken_runs(t) && !proves_nothing(t);
    if (t->counts[OUTCOME_INVALID]) return VERDICT_INVALID;
    return finished ? verdict_merge(test_expectation(t), t->baseline) : VERDICT_UNKNOWN;
}

/* Returns the unknown runs that speak against a test. It is normal that a seed exercises only a part of its scenario,
 * as long as the other seeds exercise the rest. */
static uint64_t counted_unknown_runs(const struct suite *s, const struct test *t) {
    if (t->expected) return 0;
    return t->counts[OUTCOME_UNDECIDED] + (exercises_are_missing(s, t) ? t->counts[OUTCOME_NOT_EXERCISED] : 0);
}

static enum verdict test_verdict(const struct suite *s, const struct test *t) {
    bool unknown = counted_unknown_runs(s, t) || exercises_are_missing(s, t);
    return verdict_merge(verdict_without_unknown_runs(s, t), unknown ? VERDICT_UNKNOWN : VERDICT_VALID);
}

static uint64_t suite_unknown_runs(const struct suite *s) {
    uint64_t count = 0;
    for (size_t i = 0; i < s->count; i++) count += counted_unknown_runs(s, s->tests[i]);
    return count;
}

static bool has_too_many_unknown(const struct suite *s) {
    return suite_unknown_runs(s) * 100 > s->batch.totals.done * s->unknown_max_percent;
}

static enum verdict suite_verdict(const struct suite *s) {
    bool unknown = has_too_many_unknown(s) || s->baseline_unused || *shard_gaps(s->batch.shard);
    for (size_t i = 0; i < s->count && !s->has_unknown_max; i++) unknown |= exercises_are_missing(s, s->tests[i]);
    enum verdict verdict = unknown ? VERDICT_UNKNOWN : VERDICT_VALID;
    for (size_t i = 0; i < s->count; i++)
        verdict = verdict_merge(verdict, verdict_without_unknown_runs(s, s->tests[i]));
    return verdict;
}

int suite_status(const struct suite *s) {
    int status = batch_status(&s->batch, suite_verdict(s));
    for (size_t i = 0; i < s->count; i++)
        if (s->tests[i]->error && status == EXIT_UNKNOWN) status = EXIT_USAGE;
    return status;
}

static enum case_result result_of_all_seeds(const struct suite *s, const struct test *t) {
    if (t->counts[OUTCOME_INVALID] || test_expectation(t) == VERDICT_INVALID) return CASE_FAILED;
    if (!test_is_complete(s, t) || test_broken_runs(t) || test_expectation(t) != VERDICT_VALID) return CASE_ERROR;
    if (proves_nothing(t)) return CASE_ERROR;
    return counted_unknown_runs(s, t) == t->done ? CASE_SKIPPED : CASE_PASSED;
}

static enum case_result result_of_exercises(const struct suite *s, const struct test *t) {
    return !exercises_are_missing(s, t) ? CASE_PASSED : s->has_unknown_max ? CASE_SKIPPED : CASE_ERROR;
}

/* Whether the seeds that were not exercised help to explain why the test does not pass. */
static bool shows_unexercised_seeds(const struct suite *s, const struct test *t) {
    return exercises_are_missing(s, t) || test_expectation(t) != VERDICT_VALID;
}

static enum case_result result_of_baseline(const struct test *t) {
    if (t->uncompared) return CASE_SKIPPED;
    return t->baseline == VERDICT_VALID ? CASE_PASSED : t->baseline == VERDICT_INVALID ? CASE_FAILED : CASE_ERROR;
}

/* Returns the text as a JSON string, or null if it is empty. Frees the buffer. */
static json_t *take_text(struct buffer *text) {
    json_t *string = result_text((char *)text->data);
    buffer_free(text);
    return string;
}

/* Returns a command that repeats the run from its folder, or null if it has no folder or ran in real time. */
static json_t *folder_command(const struct test *t, const char *name, const char *report) {
    if (!report || world_is_real_time(t->options.world)) return json_null();
    struct buffer command = {};
    char *folder = xformat("%s%.*s", *report == '-' ? "./" : "", (int)(strrchr(report, '/') - report), report);
    buffer_printf(&command, "harrow");
    run_add_option(&command, name, folder);
    free(folder);
    return take_text(&command);
}

static json_t *failure_json(const struct suite *s, const struct test *t, uint64_t n, const struct seed_result *r) {
    char *report = r->run ? store_report_path(s->batch.store, r->run) : nullptr;
    json_t *o = json_pack("{s:I, s:o, s:o, s:o, s:o, s:o}", "seed", (json_int_t)(t->options.seed + n), "check",
                          json_text(r->check), "why", result_text(r->why), "replay",
                          replay_command_json(&t->options, t->options.seed + n), "report", result_text(report),
                          "replay_folder", folder_command(t, "replay", report));
    if (r->outcome == OUTCOME_INVALID)
        json_object_set_new_nocheck(o, UNPRINTED, json_pack("{s:o}", "explain", folder_command(t, "explain", report)));
    json_add_cause(o, json_string_value(json_array_get(r->causes, 0)));
    json_object_set_new(o, "cause_ids", r->causes ? json_incref(r->causes) : json_array());
    free(report);
    return o;
}

/* Selects the seeds to show, the worst outcomes first. Sets *run to the id of the first. */
static json_t *worst_seeds(const struct suite *s, const struct test *t, const char **run) {
    json_t *failures = json_array();
    enum outcome last = shows_unexercised_seeds(s, t) ? OUTCOME_NOT_EXERCISED : OUTCOME_UNDECIDED;
    for (enum outcome outcome = OUTCOME_CRASHED; outcome <= last; outcome++) {
        size_t limit = outcome == OUTCOME_INVALID ? FAILURES_SHOWN_MAX : UNKNOWN_SHOWN_MAX;
        for (size_t n = 0; t->counts[outcome] && n < t->results_count && json_array_size(failures) < limit; n++) {
            if (t->results[n].outcome != outcome) continue;
            if (!*run) *run = t->results[n].run;
            json_array_append_new(failures, failure_json(s, t, n, &t->results[n]));
        }
    }
    return failures;
}

static json_t *running_seeds(const struct suite *s, const struct test *t) {
    static char why[] = "was still running when the suite was stopped";
    json_t *seeds = json_array();
    if (!t->progress || test_is_complete(s, t)) return seeds;
    uint64_t test = (uint64_t)(t->progress - s->progress);
    for (uint64_t n = 0; n < t->progress->started; n++)
        if (shard_owns(s->batch.shard, test << 32 | n) &&
            (n >= t->results_count || t->results[n].outcome == OUTCOME_NONE))
            json_array_append_new(seeds, failure_json(s, t, n, &(struct seed_result){.why = why}));
    return seeds;
}

static json_t *all_seeds(const struct suite *s, const struct test *t) {
    enum case_result unexercised = exercises_are_missing(s, t) ? CASE_SKIPPED : CASE_PASSED;
    const enum case_result results[OUTCOMES] = {[OUTCOME_CRASHED] = CASE_ERROR,
                                                [OUTCOME_REFUSED] = CASE_ERROR,
                                                [OUTCOME_INVALID] = CASE_FAILED,
                                                [OUTCOME_UNDECIDED] = CASE_SKIPPED,
                                                [OUTCOME_NOT_EXERCISED] = unexercised};
    json_t *seeds = json_array();
    for (size_t n = 0; n < t->results_count; n++) {
        const struct seed_result *r = &t->results[n];
        if (r->outcome == OUTCOME_NONE) continue;
        json_array_append_new(seeds, json_pack("{s:I, s:f, s:i, s:o*}", "seed", (json_int_t)(t->options.seed + n),
                                               "seconds", r->seconds, "result", (int)results[r->outcome], "failures",
                                               r->why ? json_pack("[o]", failure_json(s, t, n, r)) : nullptr));
    }
    return seeds;
}

static uint64_t count_broken_invariants(const struct test *t, enum outcome outcome) {
    uint64_t count = 0;
    for (size_t n = 0; n < t->results_count; n++)
        count += t->results[n].outcome == outcome && t->results[n].broke_invariant;
    return count;
}

static json_t *describe_expected(const struct test *t) {
    struct buffer out = {};
    json_t *checks = json_object();
    for (size_t n = 0; n < t->results_count; n++)
        if (t->results[n].outcome == OUTCOME_EXPECTED)
            json_object_set_new_nocheck(checks, t->results[n].check, json_true());
    if (json_object_size(checks)) buffer_printf(&out, "%lu failed as expected", t->counts[OUTCOME_EXPECTED]);
    for (void *first = json_object_iter(checks), *at = first; at; at = json_object_iter_next(checks, at))
        buffer_printf(&out, "%s%s", at == first ? ": " : ", ", json_object_iter_key(at));
    json_decref(checks);
    return take_text(&out);
}

static json_t *expected_note(const struct suite *s, const struct test *t) {
    struct buffer out = {};
    const char *mutant = s->batch.request.options.mutant;
    if (!t->counts[OUTCOME_EXPECTED]) return json_null();
    if (mutant && *mutant) buffer_printf(&out, "note: the scenario expects to fail with the mutant %s\n", mutant);
    if (!*t->expected && count_broken_invariants(t, OUTCOME_EXPECTED) == t->counts[OUTCOME_EXPECTED])
        buffer_printf(&out, "note: only invariants caught it; to test the scenario's checks, add --no-invariants\n");
    return take_text(&out);
}

static const char *expectation_advice(const struct test *t) {
    if (count_broken_invariants(t, OUTCOME_INVALID)) return "an invariant failed first, so add --no-invariants";
    return t->counts[OUTCOME_INVALID] ? "another check failed instead" : "try more seeds, or remove its expect field";
}

static json_t *test_problem(const struct suite *s, const struct test *t) {
    struct buffer out = {};
    if (t->error) {
        buffer_printf(&out, "%s\n", t->error);
    } else if (t->done && s->batch.ended && regression_lacks_seeds(s, t)) {
        buffer_printf(&out, "the suite ended before this test had run the %u seeds that it needs\n",
                      t->regression.seeds);
    } else if (!test_is_complete(s, t) && s->batch.for_ns) {
        buffer_printf(&out, s->batch.ended && !interrupt_count && !*shard_gaps(s->batch.shard)
                                ? "the time limit of --for was reached before this test ran its first seed\n"
                                : "the suite was stopped before its time was over\n");
    } else if (!test_is_complete(s, t)) {
        buffer_printf(&out, "%lu of %lu seeds did not finish\n", t->due - t->done, t->due);
    } else if (test_expectation(t) != VERDICT_VALID) {
        char *replay = run_replay_command(&t->options);
        buffer_printf(&out, "was expected to fail%s%s, but did not in %lu run%s; %s\n  %s\n",
                      *t->expected ? " in the check " : "", t->expected, t->done, plural(t->done),
                      expectation_advice(t), replay);
        free(replay);
    } else if (proves_nothing(t)) {
        buffer_printf(&out, "no seed failed, but that does not show a fix. With the bug still there, write a stronger "
                            "test: harrow shrink RUN --runs N --write FILE, with a larger N. To accept this test as it "
                            "is, remove its `inconclusive = true`\n");
    }
    return take_text(&out);
}

static void add_exercises(const struct suite *s, const struct test *t, json_t *test, json_t *more) {
    struct buffer text = {};
    uint64_t unexercised = t->counts[OUTCOME_NOT_EXERCISED];
    uint64_t passed = t->counts[OUTCOME_VALID] + t->counts[OUTCOME_EXPECTED];
    if (!shows_unexercised_seeds(s, t)) passed += unexercised;
    exercises_describe_gaps(s, t, &text);
    json_object_set_new(more, "gaps", result_text((char *)text.data));
    exercises_describe_counts(s, t, &text);
    json_object_set_new(test, "not_exercised", json_integer((json_int_t)unexercised));
    json_object_set_new(test, "exercised", exercises_json(s, t));
    json_object_set_new(more, "exercises", take_text(&text));
    json_object_set_new(more, "exercises_result", json_integer(result_of_exercises(s, t)));
    json_object_set_new(more, "not_passed", json_integer((json_int_t)(t->done - passed)));
}

static void add_properties(const struct suite *s, const struct test *t, json_t *test) {
    properties_add_json(&t->properties, &t->options, s->batch.store, test);
    const char *run;
    json_t *stored;
    json_object_foreach(json_object_get(json_object_get(test, UNPRINTED), "stored"), run, stored) {
        json_object_set_new(stored, "explain", folder_command(t, "explain", json_string_at(stored, "report")));
        json_object_set_new(stored, "replay", folder_command(t, "replay", json_string_at(stored, "report")));
    }
}

json_t *test_json(const struct suite *s, const struct test *t, bool with_runs) {
    const char *run = nullptr;
    uint64_t unknown = t->counts[OUTCOME_UNDECIDED] + t->counts[OUTCOME_NOT_EXERCISED];
    json_t *o = json_pack("{s:o, s:s}", "scenario", result_text(t->file), "verdict", verdict_name(test_verdict(s, t)));
    if (t->target) json_object_set_new(o, "target", result_text(t->target));
    json_object_set_new(o, "mutant", json_text_or_null(t->options.mutant));
    json_object_set_new(o, "error", result_text(t->error));
    json_object_set_new(o, "seeds", json_integer((json_int_t)t->done));
    json_object_set_new(o, "valid", json_integer((json_int_t)t->counts[OUTCOME_VALID]));
    json_object_set_new(o, "invalid", json_integer((json_int_t)t->counts[OUTCOME_INVALID]));
    json_object_set_new(o, "unknown", json_integer((json_int_t)unknown));
    json_object_set_new(o, "expected", json_integer((json_int_t)t->counts[OUTCOME_EXPECTED]));
    json_object_set_new(o, "broken", json_integer((json_int_t)test_broken_runs(t)));
    json_object_set_new(o, "ops_ok_min", json_integer((json_int_t)t->ops_ok_min));
    json_object_set_new(o, "seconds", json_real(t->seconds));
    json_object_set_new(o, "weight", json_integer((json_int_t)t->weight));
    const char *compared = t->changes ? render_text("table.baseline.text", t->changes) : (char *)t->compared.data;
    json_object_set_new(o, "baseline", result_text(compared));
    json_object_set_new(o, "limits", t->announced ? column_finish(json_deep_copy(t->limits)) : json_array());
    json_object_set_new(o, "findings", t->findings ? json_incref(t->findings) : json_array());
    json_object_set_new(o, "failures", worst_seeds(s, t, &run));
    note_counts_report(t->notes, o);

    json_t *more = json_pack("{s:o, s:o, s:o}", "name", result_text(t->name), "run", json_text(run), "figures",
                             baseline_medians(t));
    uint64_t unfinished = s->batch.for_ns ? 0 : t->due - t->done;
    bool elsewhere = t->expected && !t->counts[OUTCOME_EXPECTED] && t->due < t->seeds;
    json_object_set_new(more, "ops_ok_mean", json_integer((json_int_t)(t->done ? t->ops_ok / t->done : 0)));
    json_object_set_new(more, "not_completed", json_integer((json_int_t)(test_broken_runs(t) + unfinished)));
    json_object_set_new(more, "as_expected", describe_expected(t));
    json_object_set_new(more, "expected_note", expected_note(s, t));
    json_object_set_new(more, "expected_elsewhere", json_boolean(elsewhere));
    json_object_set_new(more, "running", running_seeds(s, t));
    json_object_set_new(more, "problem", test_problem(s, t));
    json_object_set_new(more, "result", json_integer(result_of_all_seeds(s, t)));
    json_object_set_new(more, "baseline", json_integer(result_of_baseline(t)));
    if (t->changes) json_object_set(more, "changes", t->changes);
    add_exercises(s, t, o, more);
    struct buffer regression = {};
    regression_describe(t, &regression);
    json_object_set_new(o, "regression", regression_json(t));
    json_object_set_new(more, "regression", take_text(&regression));
    bool is_one_case = s->batch.for_ns || t->expected || t->regression.cause;
    if (with_runs && !is_one_case) json_object_set_new(more, "runs", all_seeds(s, t));
    json_object_set_new_nocheck(o, UNPRINTED, more);
    add_properties(s, t, o);
    return o;
}

static void describe_unknown_share(const struct suite *s, struct buffer *out) {
    uint64_t unknown = suite_unknown_runs(s);
    buffer_printf(out, "unknown: %lu of %lu runs (%.3g %%); --max-unknown allows %lu %%\n", unknown,
                  s->batch.totals.done, 100.0 * (double)unknown / (double)s->batch.totals.done, s->unknown_max_percent);
}

static void add_notes(const struct suite *s, json_t *root) {
    json_t *all = nullptr;
    size_t left_out = json_array_size(s->left_out);
    for (size_t i = 0; i < s->count; i++)
        note_counts_merge(&all, s->tests[i]->notes, s->count > 1 ? s->tests[i]->name : nullptr);
    if (left_out)
        note_counts_add(&all, NOTE_TESTS_LEFT_OUT,
                        text_printf("%zu test%s could not run here, and %s left out", left_out, plural(left_out),
                                    left_out == 1 ? "was" : "were"));
    note_counts_report(all, root);
    json_decref(all);
}

/*| @term test-json [json/results]
 *| The result of `harrow test`.
 *|
 *| These keys of each item of `scenarios` need an explanation:
 *|
 *| - `unknown`, `not_exercised`: the unknown runs, and those that are unknown only because a check was not
 *|   [exercised](hunts.md#when-a-scenario-passes).
 *| - `target`: the target of this test; only with [several targets](hunts.md#several-targets).
 *| - `exercised`: the `name` of each check or part of a check, with the number of `seeds` that exercised it.
 *|   The name `skipped: CHECK` counts the seeds that skipped an optional check.
 *| - `checks`, `fault_kinds`, `causes`, `undecided_reasons`, `not_exercised_reasons`: see `properties-json`.
 *| - `regression`: null, or the fields of a [regression test](hunts.md#regression-tests). `failed_now` counts the
 *|   seeds that had its cause, and `other_causes` has the `id`, `title`, `count` and lowest `seed` of each other one.
 *| - `limits`: a cell for each limit of its checks, as in `table-json`.
 *| - `baseline`: null, or the result of the comparison with the baseline, as text.
 *| - `notes`: those of this test alone.
 *| - `failures`: each has `replay`, the command that runs its seed again, and `replay_folder`, the command that replays
 *|   the run directory. An invalid seed has the `cause_id` and `cause_title` that decided it, and all in `cause_ids`.
 *| @option verdict string -- `valid`, `invalid` or `unknown`
 *| @option scenarios object[] -- the result of each test
 *| @option left_out object[] = absent -- each `scenario` that did not run because its `target` lacks what it `needs`;
 *|   only if there are any
 *| @option baseline object = absent -- with `--baseline`: the numbers of tests that were `compared` and `recorded`
 *| @option wall_seconds seconds -- the real time that the suite took
 *| @option notes object[] -- the notes of all runs, each once, as in `notes-json`
 *| @option shards object = absent -- the [problems that a merge found](hunts.md#shards)
 *| @option version string -- the release of harrow */
json_t *suite_json(const struct suite *s, bool with_runs) {
    struct buffer remarks = {}, problem = {};
    if (suite_unknown_runs(s)) describe_unknown_share(s, &remarks);
    if (s->baseline) baseline_describe(s, &remarks);
    if (*s->error.text || !s->batch.ended)
        buffer_printf(&problem, "%s\n", *s->error.text ? s->error.text : "the suite did not finish");
    if (has_too_many_unknown(s)) describe_unknown_share(s, &problem);
    if (s->baseline_unused) baseline_describe(s, &problem);
    if (*shard_gaps(s->batch.shard)) buffer_printf(&problem, "%s\n", shard_gaps(s->batch.shard));

    json_t *tests = json_array();
    for (size_t i = 0; i < s->count; i++) json_array_append_new(tests, test_json(s, s->tests[i], with_runs));
    json_t *root = json_pack("{s:s, s:o, s:f}", "verdict", verdict_name(suite_verdict(s)), "scenarios", tests,
                             "wall_seconds", batch_seconds(&s->batch));
    if (s->left_out) json_object_set(root, "left_out", s->left_out);
    add_notes(s, root);
    if (s->baseline)
        json_object_set_new(
            root, "baseline",
            json_pack("{s:I, s:I}", "compared", (json_int_t)s->compared, "recorded", (json_int_t)s->recorded));
    json_object_set_new_nocheck(root, UNPRINTED,
                                json_pack("{s:I, s:o, s:o}", "runs", (json_int_t)s->batch.totals.done, "remarks",
                                          take_text(&remarks), "problem", take_text(&problem)));
    return root;
}
