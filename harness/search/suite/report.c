/* Reports the results of a suite as text, as JSON, and as the test cases that CI servers show. */
#include "harness/search/suite/suite_internal.h"

#include <stdlib.h>

#define UNKNOWN_SHOWN_MAX 3u
#define FAILURES_SHOWN_MAX 20u

static char *replay_command(const struct test *t, uint64_t n) {
    struct run_options o = t->options;
    o.seed += n;
    return run_replay_command(&o);
}

/* Returns the path of the run's report, or NULL if it has none. */
static char *report_path(const struct suite *s, const struct seed_result *r) {
    return cli_report_path(s->c, r->run ? r->run : "");
}

/* Returns the command that replays the run from its folder, or NULL if it has no folder or ran in real time. */
static char *folder_command(const struct test *t, const char *report) {
    if (!report || world_is_real_time(t->options.world)) return NULL;
    struct buffer command = {0};
    char *folder = xformat("%s%.*s", *report == '-' ? "./" : "", (int)(strrchr(report, '/') - report), report);
    buffer_printf(&command, "harrow");
    run_add_option(&command, "replay", folder);
    free(folder);
    return (char *)command.data;
}

static void describe_seed(const struct suite *s, const struct test *t, uint64_t n, const char *why,
                          struct buffer *out) {
    char *replay = replay_command(t, n), *report = n < t->results_count ? report_path(s, &t->results[n]) : NULL;
    buffer_printf(out, "seed %lu  %s\n  %s\n", t->options.seed + n, why, replay);
    char *from_folder = folder_command(t, report);
    if (report) buffer_printf(out, "  %s\n", report);
    if (from_folder) buffer_printf(out, "  %s\n", from_folder);
    free(from_folder);
    free(replay);
    free(report);
}

/* Selects the seeds to show, the worst outcomes first, and returns their number. */
static size_t worst_seeds(const struct test *t, uint64_t out[FAILURES_SHOWN_MAX]) {
    size_t count = 0;
    for (enum outcome outcome = OUTCOME_CRASHED; outcome <= OUTCOME_UNKNOWN; outcome++) {
        size_t limit = outcome == OUTCOME_INVALID ? FAILURES_SHOWN_MAX : UNKNOWN_SHOWN_MAX;
        for (size_t n = 0; t->counts[outcome] && n < t->results_count && count < limit; n++)
            if (t->results[n].outcome == outcome) out[count++] = n;
    }
    return count;
}

static void describe_running_seeds(const struct suite *s, const struct test *t, struct buffer *out) {
    uint64_t test = 0;
    while (s->tests[test] != t) test++;
    for (uint64_t n = 0; t->progress && n < t->progress->started; n++)
        if (shard_owns(s->c->shard, test << 32 | n) && (n >= t->results_count || t->results[n].outcome == OUTCOME_NONE))
            describe_seed(s, t, n, "was still running when the suite was stopped", out);
}

/* Describes the problems of a test that do not belong to a single seed's result. */
static void describe_test_problems(const struct suite *s, const struct test *t, struct buffer *out) {
    if (t->error) {
        buffer_printf(out, "%s\n", t->error);
    } else if (!test_is_complete(s, t)) {
        describe_running_seeds(s, t, out);
        if (s->timed)
            buffer_printf(out, s->ended && !interrupt_count && !*shard_gaps(s->c->shard)
                                   ? "the time limit of --for was reached before this test ran its first seed\n"
                                   : "the suite was stopped before its time was over\n");
        else
            buffer_printf(out, "%lu of %lu seeds did not finish\n", t->due - t->done, t->due);
    } else if (test_expectation(t) != VERDICT_VALID) {
        char *replay = replay_command(t, 0);
        buffer_printf(
            out,
            "was expected to fail%s%s, but did not in %lu run%s; try more seeds, or remove its expect field\n  %s\n",
            *t->expected ? " in the check " : "", t->expected, t->done, plural(t->done), replay);
        free(replay);
    }
}

static struct buffer describe_test(const struct suite *s, const struct test *t) {
    struct buffer out = {0};
    uint64_t worst[FAILURES_SHOWN_MAX], all = t->done - t->counts[OUTCOME_VALID] - t->counts[OUTCOME_EXPECTED];
    size_t count = worst_seeds(t, worst);
    buffer_printf(&out, "%s", "");
    for (size_t i = 0; i < count; i++) describe_seed(s, t, worst[i], t->results[worst[i]].why, &out);
    if (all > count) buffer_printf(&out, "and %lu more seed%s\n", all - count, plural(all - count));
    describe_test_problems(s, t, &out);
    return out;
}

void test_print(struct suite *s, struct test *t) {
    FILE *out = cli_out(s->c);
    if (t->printed) return;
    t->printed = true;
    progress_line_clear(&s->line);
    if (t->error) {
        fprintf(out, "%-36s cannot be run\n", t->name);
        fflush(out);
        cli_usage(s->c, "%s", t->error);
        return;
    }
    uint64_t broken = t->counts[OUTCOME_CRASHED] + t->counts[OUTCOME_REFUSED] + (s->timed ? 0 : t->due - t->done);
    fprintf(out, "%-36s %4lu seed%-1s  %6lu ops  %6.1f s  %s", t->name, t->done, plural(t->done),
            t->done ? t->ops_ok / t->done : 0, t->seconds, cli_verdict_text(test_verdict(s, t), out));
    if (t->counts[OUTCOME_EXPECTED]) fprintf(out, " (%lu failed as expected)", t->counts[OUTCOME_EXPECTED]);
    if (t->expected && !t->counts[OUTCOME_EXPECTED] && t->due < t->seeds)
        fprintf(out, " (the expected failure is left to the other shards)");
    if (t->counts[OUTCOME_INVALID] || t->counts[OUTCOME_UNKNOWN] || broken)
        fprintf(out, " (%lu invalid, %lu unknown, %lu not completed)", t->counts[OUTCOME_INVALID],
                t->counts[OUTCOME_UNKNOWN], broken);
    fputc('\n', out);
    if (t->note) fprintf(out, "    note: %s\n", t->note);
    findings_print(out, t->findings);
    struct buffer lines = describe_test(s, t);
    print_indented(out, (char *)lines.data, "    ");
    fflush(out);
    buffer_free(&lines);
}

void suite_print_running(struct suite *s) {
    progress_line_clear(&s->line);
    for (size_t i = 0; i < s->count; i++)
        if (s->tests[i]->progress->running) fprintf(cli_out(s->c), "interrupted; stopping %s\n", s->tests[i]->name);
    fflush(cli_out(s->c));
}

static json_t *test_json(const struct suite *s, const struct test *t) {
    uint64_t worst[FAILURES_SHOWN_MAX];
    json_t *failures = json_array();
    for (size_t i = 0, count = worst_seeds(t, worst); i < count; i++) {
        const struct seed_result *r = &t->results[worst[i]];
        char *replay = replay_command(t, worst[i]), *report = report_path(s, r),
             *from_folder = folder_command(t, report);
        json_array_append_new(
            failures, json_pack("{s:I, s:o, s:o, s:o, s:o, s:o}", "seed", (json_int_t)(t->options.seed + worst[i]),
                                "check", json_text(r->check), "why", json_text(r->why), "replay", json_text(replay),
                                "report", json_text_or_null(report), "replay_folder", json_text_or_null(from_folder)));
        free(from_folder);
        free(replay);
        free(report);
    }
    json_t *o = json_pack("{s:o, s:s}", "scenario", json_text(t->file), "verdict", verdict_name(test_verdict(s, t)));
    json_object_set_new(o, "mutant", json_text_or_null(t->options.mutant));
    json_object_set_new(o, "error", json_text_or_null(t->error));
    json_object_set_new(o, "seeds", json_integer((json_int_t)t->done));
    json_object_set_new(o, "valid", json_integer((json_int_t)t->counts[OUTCOME_VALID]));
    json_object_set_new(o, "invalid", json_integer((json_int_t)t->counts[OUTCOME_INVALID]));
    json_object_set_new(o, "unknown", json_integer((json_int_t)t->counts[OUTCOME_UNKNOWN]));
    json_object_set_new(o, "expected", json_integer((json_int_t)t->counts[OUTCOME_EXPECTED]));
    json_object_set_new(o, "broken",
                        json_integer((json_int_t)(t->counts[OUTCOME_CRASHED] + t->counts[OUTCOME_REFUSED])));
    json_object_set_new(o, "ops_ok_min", json_integer((json_int_t)t->ops_ok_min));
    json_object_set_new(o, "seconds", json_real(t->seconds));
    json_object_set_new(o, "weight", json_integer((json_int_t)t->weight));
    json_object_set_new(o, "baseline", json_text_or_null((char *)t->compared.data));
    json_object_set_new(o, "findings", t->findings ? json_incref(t->findings) : json_array());
    json_object_set_new(o, "failures", failures);
    return o;
}

static void describe_unknown_share(const struct suite *s, struct buffer *out) {
    buffer_printf(out, "unknown: %lu of %lu runs (%.3g %%); --max-unknown allows %lu %%\n", s->unknown, s->done,
                  100.0 * (double)s->unknown / (double)s->done, s->c->number[OPTION_MAX_UNKNOWN]);
}

void suite_print_end(struct suite *s, enum verdict verdict) {
    FILE *out = cli_out(s->c);
    struct buffer lines = {0};
    json_t *tests = json_array();
    double wall = progress_line_seconds(&s->line);
    for (size_t i = 0; i < s->count; i++) {
        const struct test *t = s->tests[i];
        if (t->compared.size) fprintf(out, "baseline of %s\n", t->name);
        print_indented(out, (char *)t->compared.data, "    ");
        if (test_verdict(s, t) != VERDICT_VALID)
            buffer_printf(&lines, "%-8s %s\n", t->error ? "error" : verdict_name(test_verdict(s, t)), t->name);
        json_array_append_new(tests, test_json(s, t));
    }
    if (s->unknown) describe_unknown_share(s, &lines);
    if (s->baseline) baseline_describe(s, &lines);
    fprintf(out, "%lu run%s of %zu scenario%s in %.1f s%s\n", s->done, plural(s->done), s->count, plural(s->count),
            wall, interrupt_count ? ", interrupted" : "");
    print_indented(out, (char *)lines.data, "    ");
    fflush(out);
    fprintf(out, "verdict  %s\n", cli_verdict_text(verdict, out));
    buffer_free(&lines);
    json_t *root =
        json_pack("{s:s, s:o, s:f}", "verdict", verdict_name(verdict), "scenarios", tests, "wall_seconds", wall);
    if (s->baseline)
        json_object_set_new(
            root, "baseline",
            json_pack("{s:I, s:I}", "compared", (json_int_t)s->compared, "recorded", (json_int_t)s->recorded));
    cli_print_json(s->c, root);
}

void suite_log(const struct suite *s) {
    for (size_t i = 0; i < s->count; i++) {
        const struct test *t = s->tests[i];
        uint64_t worst[FAILURES_SHOWN_MAX];
        if (t->error) {
            cli_log_error(s->c, t->file, t->error);
            continue;
        }
        struct buffer why = describe_test(s, t);
        if (t->baseline != VERDICT_VALID) buffer_printf(&why, "%s", (char *)t->compared.data);
        why.data[strcspn((char *)why.data, "\n")] = 0;
        cli_log_search(s->c, &t->options,
                       &(struct search_result){test_verdict(s, t), t->done, t->seconds, (char *)why.data,
                                               worst_seeds(t, worst) ? t->results[worst[0]].run : "",
                                               baseline_medians(t)});
        buffer_free(&why);
    }
}

struct case_list {
    struct test_case *items;
    size_t count, capacity;
    struct arena texts;
};

/* Moves the text into the arena. */
static const char *move_to_arena(struct case_list *all, char *text) {
    const char *kept = text ? arena_copy(&all->texts, text, strlen(text) + 1) : NULL;
    free(text);
    return kept;
}

static void add_case(struct case_list *all, struct test_case c, struct buffer detail) {
    c.detail = move_to_arena(all, (char *)detail.data);
    ARRAY_ROOM(all->items, all->count, all->capacity);
    all->items[all->count++] = c;
}

static void add_seed_cases(const struct suite *s, const struct test *t, struct case_list *all) {
    static const enum case_result results[OUTCOMES] = {[OUTCOME_CRASHED] = CASE_ERROR,
                                                       [OUTCOME_REFUSED] = CASE_ERROR,
                                                       [OUTCOME_INVALID] = CASE_FAILED,
                                                       [OUTCOME_UNKNOWN] = CASE_SKIPPED};
    struct buffer rest = {0};
    for (size_t n = 0; n < t->results_count; n++) {
        const struct seed_result *r = &t->results[n];
        struct buffer detail = {0};
        if (r->outcome == OUTCOME_NONE) continue;
        if (r->why) describe_seed(s, t, n, r->why, &detail);
        const char *name = move_to_arena(all, xformat("%s seed %lu", t->name, t->options.seed + n));
        add_case(all,
                 (struct test_case){t->file, name, r->seconds, results[r->outcome],
                                    .reports = move_to_arena(all, report_path(s, r))},
                 detail);
    }
    describe_test_problems(s, t, &rest);
    if (rest.size) add_case(all, (struct test_case){t->file, t->name, 0, CASE_ERROR}, rest);
}

static enum case_result result_of_all_seeds(const struct suite *s, const struct test *t) {
    if (t->counts[OUTCOME_INVALID] || test_expectation(t) == VERDICT_INVALID) return CASE_FAILED;
    if (!test_is_complete(s, t) || t->counts[OUTCOME_CRASHED] || t->counts[OUTCOME_REFUSED] ||
        test_expectation(t) != VERDICT_VALID)
        return CASE_ERROR;
    return t->counts[OUTCOME_UNKNOWN] == t->done ? CASE_SKIPPED : CASE_PASSED;
}

/* Returns the report paths of the seeds that describe_test() lists, one on each line, or NULL if there are none. */
static char *report_paths(const struct suite *s, const struct test *t) {
    struct buffer paths = {0};
    uint64_t worst[FAILURES_SHOWN_MAX];
    for (size_t i = 0, count = worst_seeds(t, worst); i < count; i++) {
        char *path = report_path(s, &t->results[worst[i]]);
        if (path) buffer_printf(&paths, "%s\n", path);
        free(path);
    }
    return (char *)paths.data;
}

static void add_test_cases(const struct suite *s, const struct test *t, struct case_list *all) {
    static const enum case_result results[] = {
        [VERDICT_VALID] = CASE_PASSED, [VERDICT_UNKNOWN] = CASE_ERROR, [VERDICT_INVALID] = CASE_FAILED};
    struct buffer detail = {0};
    if (s->timed || t->expected) {
        detail = describe_test(s, t);
        if (t->counts[OUTCOME_EXPECTED])
            buffer_printf(&detail, "%lu of %lu runs failed as expected\n", t->counts[OUTCOME_EXPECTED], t->done);
        const char *reports = move_to_arena(all, report_paths(s, t));
        add_case(all, (struct test_case){t->file, t->name, t->seconds, result_of_all_seeds(s, t), .reports = reports},
                 detail);
    } else {
        add_seed_cases(s, t, all);
    }
    if (t->compared.size == 0) return;
    detail = (struct buffer){.data = (uint8_t *)xstrdup((char *)t->compared.data)};
    enum case_result result = t->uncompared ? CASE_SKIPPED : results[t->baseline];
    add_case(all, (struct test_case){t->file, move_to_arena(all, xformat("%s baseline", t->name)), 0, result}, detail);
}

static struct case_list collect_cases(const struct suite *s) {
    struct case_list all = {0};
    struct buffer detail = {0};
    for (size_t i = 0; i < s->count; i++) add_test_cases(s, s->tests[i], &all);
    if (*s->error.text || !s->ended)
        buffer_printf(&detail, "%s\n", *s->error.text ? s->error.text : "the suite did not finish");
    if (suite_has_too_many_unknown(s)) describe_unknown_share(s, &detail);
    if (s->baseline_unused) baseline_describe(s, &detail);
    if (*shard_gaps(s->c->shard)) buffer_printf(&detail, "%s\n", shard_gaps(s->c->shard));
    if (detail.size) add_case(&all, (struct test_case){"", "the suite", 0, CASE_ERROR}, detail);
    return all;
}

static void cases_free(struct case_list *all) {
    free(all->items);
    arena_free(&all->texts);
}

int suite_write_junit(const struct suite *s, struct error *e) {
    struct case_list all = collect_cases(s);
    int failed = report_junit(s->c->given[OPTION_JUNIT], all.items, all.count, e);
    cases_free(&all);
    return failed;
}

int suite_write_summary(const struct suite *s, struct error *e) {
    if (!s->c->given[OPTION_SUMMARY]) return 0;
    struct case_list all = collect_cases(s);
    if (getenv("GITHUB_ACTIONS")) report_annotations(cli_out(s->c), all.items, all.count);
    int failed = report_summary(s->c->given[OPTION_SUMMARY], all.items, all.count, e);
    cases_free(&all);
    return failed;
}
