/* harrow test: runs a suite, and prints its JSON as text, as test cases for CI servers, and as rows of the journal.
 * search/suite/verdicts.c describes the unprinted parts of that JSON. */
#include "harness/cli/cli.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "harness/search/suite/suite.h"

#define TOLERANCE_DEFAULT_PERCENT 5u
#define TESTS_ON_SCREEN 20u /* of a larger suite, brief output leaves out the tests that simply pass */
#define ROW_COLUMNS 46u     /* of a test's row, after its name */

struct test_command {
    const struct cli *c;
    struct suite suite;
    uint64_t next_junit_ns;
    int interrupts_seen;
};

/* A CI server shows the first line in its lists, so there the title comes before the seed. */
enum audience { FOR_TERMINAL, FOR_CI };

static void describe_seeds(const json_t *seeds, enum audience audience, struct buffer *out) {
    size_t i;
    const json_t *seed;
    json_array_foreach(seeds, i, seed) {
        const char *title = json_string_at(seed, "cause_title"), *report = json_string_at(seed, "report");
        if (title && audience == FOR_CI)
            buffer_printf(out, "%s, seed %lld: ", title, json_integer_at(seed, "seed"));
        else
            buffer_printf(out, "seed %lld  %s%s", json_integer_at(seed, "seed"), title ? title : "", title ? ": " : "");
        buffer_printf(out, "%s\n", json_text_at(seed, "why"));
        const json_t *causes = json_object_get(seed, "cause_ids");
        for (size_t k = 0; k < json_array_size(causes); k++)
            buffer_printf(out, "  %s %s\n", k ? "and" : "failed by",
                          cause_label(json_string_value(json_array_get(causes, k))).text);

        const char *from_folder = json_string_at(seed, "replay_folder");
        const char *explain = json_string_at(json_object_get(seed, UNPRINTED), "explain");
        buffer_printf(out, "  %s\n", json_text_at(seed, "replay"));
        if (report) buffer_printf(out, "  %s\n", report);
        if (from_folder && (audience == FOR_CI || !explain)) buffer_printf(out, "  %s\n", from_folder);
        if (explain) buffer_printf(out, "  %s  # finds the cause\n", explain);
    }
}

/* Describes the problems of a test that do not belong to a single seed's result. */
static void describe_problems(const json_t *more, struct buffer *out) {
    describe_seeds(json_object_get(more, "running"), FOR_CI, out);
    buffer_printf(out, "%s", json_text_at(more, "problem"));
}

/* Lists the seeds that did not pass, one by one. */
static struct buffer describe_failures(const json_t *test, enum audience audience) {
    struct buffer out = {};
    const json_t *failures = json_object_get(test, "failures");
    size_t others = (size_t)json_integer_at(json_object_get(test, UNPRINTED), "not_passed") - json_array_size(failures);
    describe_seeds(failures, audience, &out);
    if (others) buffer_printf(&out, "and %zu more seed%s\n", others, plural(others));
    return out;
}

/* Returns the lines that say what the table of a test does not. A terminal gets those of a regression test earlier. */
static struct buffer describe_remarks(const json_t *test, enum audience audience) {
    const json_t *more = json_object_get(test, UNPRINTED);
    struct buffer out = {};
    buffer_printf(&out, "%s%s%s", audience == FOR_CI ? json_text_at(more, "regression") : "",
                  json_text_at(more, "expected_note"), json_text_at(more, "gaps"));
    describe_problems(more, &out);
    return out;
}

static json_int_t undecided_runs(const json_t *test) {
    return json_integer_at(test, "unknown") - json_integer_at(test, "not_exercised");
}

static bool is_weak(const json_t *test) {
    return json_true_at(json_object_get(test, "regression"), "weak");
}

static int name_width(const json_t *test) {
    return (int)MIN(json_object_get(test, "target") ? 50u : 36u, screen_columns(stdout) - ROW_COLUMNS);
}

/* Returns the limits of a test for reports/table/margins.lua. They have no unprinted parts, so a file can hold them. */
static json_t *margins_of(const json_t *test) {
    size_t i;
    json_t *cell, *cells = json_array();
    json_array_foreach(json_object_get(test, "limits"), i, cell) {
        json_t *copy = json_copy(cell);
        json_object_set(copy, "more_is_better", json_object_get(json_object_get(cell, UNPRINTED), "more_is_better"));
        json_object_del(copy, UNPRINTED);
        json_array_append_new(cells, copy);
    }
    return json_pack("{s:O, s:o}", "name", json_object_get(json_object_get(test, UNPRINTED), "name"), "cells", cells);
}

static void print_margins(FILE *out, const json_t *test) {
    if (!json_array_size(json_object_get(test, "limits"))) return;
    json_t *margins = margins_of(test);
    print_indented(out, render_text("table.margins.of_test", margins), "    ");
    json_decref(margins);
}

static void print_heading(FILE *out, const json_t *test) {
    const json_t *more = json_object_get(test, UNPRINTED);
    json_int_t seeds = json_integer_at(test, "seeds");
    json_int_t invalid = json_integer_at(test, "invalid"), undecided = undecided_runs(test);
    json_int_t broken = json_integer_at(more, "not_completed");
    fprintf(out, "%-*s %4lld seed%-1s  %6lld ops/run  %6.1f s  %s", name_width(test), json_text_at(more, "name"), seeds,
            plural((uint64_t)seeds), json_integer_at(more, "ops_ok_mean"), json_number_at(test, "seconds"),
            cli_verdict_text(cli_parse_verdict(json_text_at(test, "verdict")), out));
    struct buffer remarks = {};
    if (json_string_at(more, "as_expected")) buffer_printf(&remarks, " (%s)", json_string_at(more, "as_expected"));
    if (is_weak(test)) buffer_printf(&remarks, " (weak)");
    if (json_true_at(more, "expected_elsewhere"))
        buffer_printf(&remarks, " (the expected failure is left to the other shards)");
    char counts[160] = "";
    if (invalid)
        string_append(counts, sizeof counts, ", %lld of %lld seed%s failed", invalid, seeds, plural((uint64_t)seeds));
    if (undecided) string_append(counts, sizeof counts, ", %lld undecided", undecided);
    if (broken) string_append(counts, sizeof counts, ", %lld not completed", broken);
    if (*counts) buffer_printf(&remarks, " (%s)", counts + strlen(", "));
    bool fits = (size_t)name_width(test) + ROW_COLUMNS + remarks.size <= screen_columns(out);
    print_fitted(out, "%s%s\n", fits || !remarks.size ? "" : "\n   ", remarks.size ? (char *)remarks.data : "");
    buffer_free(&remarks);
}

/* Of the tests that pass, only a suite's single one gets its table, or a large suite would bury its failures.
 * With a baseline, the table of the comparison is the result. */
static void print_test(const struct test_command *k, json_t *test) {
    FILE *out = cli_out(k->c);
    bool passes = cli_parse_verdict(json_text_at(test, "verdict")) == VERDICT_VALID;
    print_heading(out, test);
    print_indented(out, json_string_at(json_object_get(test, UNPRINTED), "regression"), "    ");
    if (k->c->verbose || (k->suite.count == 1 && !k->suite.baseline && !k->c->quiet))
        cli_print_text(k->c, "results.test", test);
    else if (!passes)
        cli_print_text(k->c, "results.test_problems", test);

    struct buffer remarks = describe_remarks(test, FOR_TERMINAL);
    print_indented(out, (char *)remarks.data, "    ");
    buffer_free(&remarks);
    findings_print(out, json_object_get(test, "findings"));
    if (!k->c->verbose) return;

    print_margins(out, test);
    struct buffer failures = describe_failures(test, FOR_TERMINAL);
    print_indented(out, (char *)failures.data, "    ");
    buffer_free(&failures);
}

static bool has_news(const json_t *test) {
    return cli_parse_verdict(json_text_at(test, "verdict")) != VERDICT_VALID || json_integer_at(test, "unknown") ||
           is_weak(test) || json_array_size(json_object_get(test, "findings"));
}

static void on_test(void *ctx, const struct test *t) {
    const struct test_command *k = ctx;
    FILE *out = cli_out(k->c);
    json_t *test = test_json(&k->suite, t, false);
    if (t->error)
        fprintf(out, "%-*s cannot be run\n", name_width(test), t->name);
    else if (!cli_is_brief(k->c) || k->suite.count <= TESTS_ON_SCREEN || has_news(test))
        print_test(k, test);
    fflush(out);
    if (t->error) cli_usage(k->c, "%s", t->error);
    json_decref(test);
}

static void print_baseline(FILE *out, const json_t *test) {
    const json_t *more = json_object_get(test, UNPRINTED), *changes = json_object_get(more, "changes");
    if (changes) {
        const char *gap = json_array_size(json_object_get(changes, "rows")) ? "\n" : "";
        print_fitted(out, "%s%s%s", gap, json_integer_at(more, "baseline") == CASE_FAILED ? "FAIL  " : "",
                     json_text_at(test, "baseline"));
        fputs(gap, out);
    } else if (json_string_at(test, "baseline")) {
        fprintf(out, "baseline of %s\n", json_text_at(more, "name"));
        print_indented(out, json_string_at(test, "baseline"), "    ");
    }
}

static void print_end(FILE *out, const json_t *suite) {
    const json_t *test, *tests = json_object_get(suite, "scenarios"), *more = json_object_get(suite, UNPRINTED);
    struct buffer lines = {};
    size_t i, count = json_array_size(tests);
    json_array_foreach(tests, i, test) {
        const char *name = json_text_at(json_object_get(test, UNPRINTED), "name"),
                   *verdict = json_text_at(test, "verdict");
        print_baseline(out, test);
        if (cli_parse_verdict(verdict) != VERDICT_VALID)
            buffer_printf(&lines, "%-8s %s\n", json_string_at(test, "error") ? "error" : verdict, name);
    }
    uint64_t runs = (uint64_t)json_integer_at(more, "runs");
    fprintf(out, "%lu run%s of %zu test%s in %.1f s%s\n", runs, plural(runs), count, plural(count),
            json_number_at(suite, "wall_seconds"), interrupt_count ? ", interrupted" : "");
    print_indented(out, (char *)lines.data, "    ");
    print_indented(out, json_string_at(more, "remarks"), "    ");
    note_counts_print(out, suite, "note     ");
    fflush(out);
    fprintf(out, "verdict  %s\n", cli_verdict_text(cli_parse_verdict(json_text_at(suite, "verdict")), out));
    buffer_free(&lines);
}

/* In simulated time, a seed is also stored if it ends before a lower one with its cause. The index leaves it out. */
static json_t *stored_failures(const struct test *t) {
    json_t *runs = json_array();
    for (size_t n = 0; n < t->results_count && !world_is_real_time(t->options.world); n++)
        if (t->results[n].outcome == OUTCOME_INVALID && *t->results[n].run)
            json_array_append_new(runs, json_text(t->results[n].run));
    return runs;
}

/* Appends the test's result to the journal that `harrow index` reads. */
static void log_test(const struct cli *c, const struct test *t, const json_t *test) {
    const char *file = json_text_at(test, "scenario"), *error = json_string_at(test, "error");
    if (error) {
        cli_log_result(c, file, nullptr, json_pack("{s:o, s:f}", "why", json_text(error), "wall_seconds", 0.0));
        return;
    }
    const json_t *more = json_object_get(test, UNPRINTED);
    json_int_t baseline = json_integer_at(more, "baseline");
    struct buffer why = {}, remarks = describe_remarks(test, FOR_CI);
    if (json_string_at(more, "as_expected")) buffer_printf(&why, "%s\n", json_text_at(more, "as_expected"));
    buffer_printf(&why, "%s", (char *)remarks.data);
    buffer_free(&remarks);
    if (baseline == CASE_ERROR && !json_object_get(more, "changes"))
        buffer_printf(&why, "%s", json_text_at(test, "baseline"));
    for (size_t i = 0; i < json_array_size(json_object_get(test, "notes")); i++) {
        bool is_open = why.size && why.data[why.size - 1] != '\n';
        buffer_printf(&why, "%snote: %s\n", is_open ? "\n" : "",
                      note_line(json_array_get(json_object_get(test, "notes"), i)));
    }
    json_t *row = json_pack("{s:o, s:f, s:s, s:I, s:s, s:O, s:O*}", "why", json_text((char *)why.data), "wall_seconds",
                            json_number_at(test, "seconds"), "verdict", json_text_at(test, "verdict"), "seeds",
                            json_integer_at(test, "seeds"), "run", json_text_at(more, "run"), "figures",
                            json_object_get(more, "figures"), "changes", json_object_get(more, "changes"));
    if (json_array_size(json_object_get(test, "limits"))) json_object_set_new(row, "margins", margins_of(test));
    properties_copy_json(test, row);
    json_object_set(row, "seeds_failed", json_object_get(test, "invalid"));
    json_object_set_new(row, "failed_runs", stored_failures(t));
    cli_log_result(c, file, &t->options, row);
    buffer_free(&why);
}

/* Adds a case that has the test's name with `suffix`, and the reports of `failures`. Frees `detail`. */
static void add_case(json_t *cases, const json_t *test, const char *suffix, double seconds, json_int_t result,
                     struct buffer detail, const json_t *failures) {
    char *name = xformat("%s%s", json_text_at(json_object_get(test, UNPRINTED), "name"), suffix);
    json_t *added =
        test_case_json(json_text_at(test, "scenario"), name, seconds, (enum case_result)result, (char *)detail.data);
    for (size_t i = 0; i < json_array_size(failures); i++) {
        json_t *report = json_object_get(json_array_get(failures, i), "report");
        if (json_is_string(report)) json_array_append(json_object_get(added, "reports"), report);
    }
    json_array_append_new(cases, added);
    buffer_free(&detail);
    free(name);
}

static void add_seed_cases(json_t *cases, const json_t *test, const json_t *more) {
    size_t i;
    const json_t *run;
    json_array_foreach(json_object_get(more, "runs"), i, run) {
        const json_t *failures = json_object_get(run, "failures");
        struct buffer detail = {};
        char suffix[32];
        snprintf(suffix, sizeof suffix, " seed %lld", json_integer_at(run, "seed"));
        describe_seeds(failures, FOR_CI, &detail);
        add_case(cases, test, suffix, json_number_at(run, "seconds"), json_integer_at(run, "result"), detail, failures);
    }
    if (!json_string_at(more, "problem")) return;
    struct buffer rest = {};
    describe_problems(more, &rest);
    add_case(cases, test, "", 0, CASE_ERROR, rest, nullptr);
}

static void add_test_cases(json_t *cases, const json_t *test) {
    const json_t *more = json_object_get(test, UNPRINTED);
    size_t first = json_array_size(cases);
    if (json_object_get(more, "runs")) {
        add_seed_cases(cases, test, more);
    } else {
        struct buffer detail = describe_failures(test, FOR_CI);
        describe_problems(more, &detail);
        buffer_printf(&detail, "%s", json_text_at(more, "regression"));
        if (json_string_at(more, "as_expected"))
            buffer_printf(&detail, "%s\n%s", json_string_at(more, "as_expected"), json_text_at(more, "expected_note"));
        add_case(cases, test, "", json_number_at(test, "seconds"), json_integer_at(more, "result"), detail,
                 json_object_get(test, "failures"));
    }
    if (json_string_at(more, "exercises")) {
        struct buffer counts = {};
        buffer_printf(&counts, "%s", json_string_at(more, "exercises"));
        add_case(cases, test, " exercised", 0, json_integer_at(more, "exercises_result"), counts, nullptr);
    }
    for (size_t i = first; i < json_array_size(cases); i++)
        json_object_set_new(json_array_get(cases, i), "in_table", json_true());
    if (!json_string_at(test, "baseline")) return;
    struct buffer compared = {};
    const json_t *changes = json_object_get(more, "changes");
    if (json_integer_at(more, "baseline") == CASE_FAILED)
        buffer_printf(&compared, "%s\n", render_text("table.baseline.title", changes));
    buffer_printf(&compared, "%s", json_string_at(test, "baseline"));
    add_case(cases, test, " baseline", 0, json_integer_at(more, "baseline"), compared, nullptr);
    if (json_array_size(json_object_get(changes, "rows")))
        json_object_set_new(json_array_get(cases, json_array_size(cases) - 1), "notable", json_true());
}

/* A reader would otherwise assume that each scenario ran on each target. */
static void add_left_out_case(json_t *cases, const json_t *left_out) {
    const char *file = json_text_at(left_out, "scenario");
    char *name = xformat("%s on %s", file, json_text_at(left_out, "target"));
    char *detail = xformat("left out: it needs %s", json_text_at(left_out, "needs"));
    json_array_append_new(cases, test_case_json(file, name, 0, CASE_SKIPPED, detail));
    free(detail);
    free(name);
}

/* The caller frees the cases and *notes. */
static json_t *collect_cases(const struct suite *s, json_t **notes) {
    json_t *cases = json_array(), *suite = suite_json(s, true);
    *notes = json_incref(json_object_get(suite, "notes"));
    const char *problem = json_string_at(json_object_get(suite, UNPRINTED), "problem");
    for (size_t i = 0; i < s->count; i++) add_test_cases(cases, json_array_get(json_object_get(suite, "scenarios"), i));
    for (size_t i = 0; i < json_array_size(s->left_out); i++) add_left_out_case(cases, json_array_get(s->left_out, i));
    if (problem) json_array_append_new(cases, test_case_json("", "the suite", 0, CASE_ERROR, problem));
    json_decref(suite);
    return cases;
}

static void print_running(const struct suite *s, FILE *out) {
    for (size_t i = 0; i < s->count; i++)
        if (s->progress[i].running) fprintf(out, "interrupted; stopping %s\n", s->tests[i]->name);
    fflush(out);
}

/* Rewrites the JUnit file regularly, so that it is current even after kill -9. A pipe is written only once, at the
 * end. */
static void on_tick(void *ctx) {
    struct test_command *k = ctx;
    struct stat info;
    const char *junit = k->c->given[OPTION_JUNIT];
    uint64_t now_ns = monotonic_ns();
    if (k->interrupts_seen != interrupt_count) {
        k->interrupts_seen = interrupt_count;
        k->next_junit_ns = 0;
        print_running(&k->suite, cli_out(k->c));
    }
    if (!junit || now_ns < k->next_junit_ns || (lstat(junit, &info) == 0 && !S_ISREG(info.st_mode))) return;
    json_t *notes, *cases = collect_cases(&k->suite, &notes);
    (void)report_junit(junit, cases, notes, nullptr); /* only the final write reports errors */
    json_decref(notes);
    json_decref(cases);
    k->next_junit_ns = now_ns + NS_PER_S / 2 + 50 * (monotonic_ns() - now_ns);
}

static int prepare_suite(const struct cli *c, struct suite *s) {
    if (c->given[OPTION_SUMMARY] && result_check_writable(c->given[OPTION_SUMMARY], &s->error)) return -1;
    if (!s->baseline_path && (s->updates_baseline || c->given[OPTION_TOLERANCE]))
        return error_set(&s->error, "--tolerance and --update-baseline need --baseline FILE");
    return suite_load(s, c->arguments, c->arguments_count) ||
           ((cli_real_time(c) || s->stores) && cli_check_rundb(c, &s->error));
}

static int run_suite(const struct cli *c, struct suite *s) {
    struct error e = {};
    if (suite_run(s)) return cli_fail(EXIT_INTERNAL, c, &s->error);
    int write_failed = s->baseline && baseline_compare(s, &e), status = suite_status(s);
    suite_announce_rest(s);
    json_t *suite = suite_json(s, false);
    if (s->stores) {
        for (size_t i = 0; i < s->count; i++)
            log_test(c, s->tests[i], json_array_get(json_object_get(suite, "scenarios"), i));
        write_failed |= interrupt_count < 2 && cli_write_index(c, &e);
        cli_warn_if_rundb_large(c);
    }
    print_end(cli_out(c), suite);
    cli_print_json(c, suite);
    return write_failed ? cli_write_failed(status, c, &e) : status;
}

/* Returns the list if the command names several targets, and otherwise passes the only one on as --target. The
 * settings of one target may contain a comma, so --target is a list only if it cannot be a single target. */
static const char *several_targets(struct cli *c) {
    const char *list = c->given[OPTION_TARGETS], *one = c->given[OPTION_TARGET];
    if (!list) return one && strchr(one, ',') && !target_exists(one) ? one : nullptr;
    if (strchr(list, ',')) return list;
    c->given[OPTION_TARGET] = list;
    return nullptr;
}

static int write_summary(const char *path, const struct suite *s, const json_t *cases, const json_t *notes,
                         struct error *e) {
    json_t *tests = json_array();
    for (size_t i = 0; i < s->count; i++) {
        json_t *test = test_json(s, s->tests[i], false);
        struct buffer remarks = describe_remarks(test, FOR_CI);
        json_object_update_new(json_object_get(test, UNPRINTED),
                               json_pack("{s:o, s:o}", "remarks",
                                         result_text(remarks.size ? (char *)remarks.data : nullptr), "margins",
                                         margins_of(test)));
        json_array_append_new(tests, test);
        buffer_free(&remarks);
    }
    int failed = report_summary(path, cases, notes, tests, e);
    json_decref(tests);
    return failed;
}

static int test_scenarios(struct cli *c) {
    struct error e = {};
    const char *junit = c->given[OPTION_JUNIT], *summary = c->given[OPTION_SUMMARY];
    if (junit && result_check_writable(junit, &e)) return cli_fail(EXIT_USAGE, c, &e);
    struct test_command k = {c};
    const char *targets = several_targets(c);
    k.suite = (struct suite){.batch = cli_batch(c),
                             .targets = targets,
                             .stores = c->given[OPTION_OUT],
                             .verbose = c->verbose,
                             .has_unknown_max = c->given[OPTION_MAX_UNKNOWN],
                             .unknown_max_percent = c->number[OPTION_MAX_UNKNOWN],
                             .baseline_path = c->given[OPTION_BASELINE],
                             .updates_baseline = c->given[OPTION_UPDATE_BASELINE],
                             .tolerance_percent = cli_number(c, OPTION_TOLERANCE, TOLERANCE_DEFAULT_PERCENT),
                             .on_test = on_test,
                             .on_tick = on_tick,
                             .ctx = &k};
    on_tick(&k);
    k.next_junit_ns = 0;
    bool refused = prepare_suite(c, &k.suite);
    int status = refused ? cli_fail(EXIT_USAGE, c, &k.suite.error) : run_suite(c, &k.suite);
    json_t *notes = nullptr, *cases = junit || summary ? collect_cases(&k.suite, &notes) : nullptr;
    if (junit && report_junit(junit, cases, notes, &e)) status = cli_write_failed(status, c, &e);
    if (summary && getenv("GITHUB_ACTIONS")) report_annotations(cli_out(c), cases, notes);
    if (summary && write_summary(summary, &k.suite, cases, notes, &e) && !refused)
        status = cli_write_failed(status, c, &e);
    json_decref(notes);
    json_decref(cases);
    suite_free(&k.suite);
    return status;
}

int command_test(struct cli *c) {
    return cli_run_shard(c, test_scenarios);
}
