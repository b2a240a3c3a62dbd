/* The commands on a failure. harrow shrink, and the last step of a hunt, shrinks it, writes the result as a scenario,
 * and stores a run of that scenario. harrow explain prints when and how it came about, and adds that to its report. */
#include "harness/cli/cli.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/lua/bundle.h"
#include "harness/run/drive/conceal.h"
#include "harness/run/recheck.h"

#define SHRUNK_FILE "shrunk.lua"
#define REMOVED_FAULTS_FILE "removed-faults.json" /* what shrinking tells `harrow explain` */
#define EXPLAIN_NS_DEFAULT (300 * NS_PER_S)
#define PRINTED_SCENARIO_BYTES_MAX 4096u /* a larger scenario is not printed */

void print_followed_cause(const struct cli *c, const struct check_result *checks, size_t count, const char *cause,
                          const char *run) {
    struct cause *all;
    size_t causes = causes_of_checks(checks, count, &all);
    if (causes > 1) fprintf(cli_out(c), "cause    %s\n", cause_label(cause).text);
    for (size_t i = 0; causes > 1 && i < causes; i++) {
        if (strcmp(all[i].text, cause) == 0) continue;
        print_fitted(cli_out(c), "also     %s; to follow that: %s%s%s--cause %zu\n", cause_label(all[i].text).text,
                     run ? "harrow shrink " : "", run ? run : "", run ? " " : "", i + 1);
    }
    free(all);
}

/* Runs the shrunk scenario and stores the run. If that fails, out->run_id stays empty. */
static int store_run(const struct cli *c, struct run_options o, struct run_result *out, struct error *e) {
    struct error why = {};
    o.observers.interrupts = repetition_interrupts(&o);
    if (o.observers.interrupts && interrupt_count) return 0;
    progress_show("storing the shrunk run");
    o.explain = explain_for_report;
    o.report = !c->given[OPTION_NO_REPORT] && interrupt_count < 2;
    o.rundb = cli_open_rundb(c, false, &why);
    bool failed = !o.rundb || run_once(&o, out, &why);
    rundb_close(o.rundb);
    return failed ? error_set(e, "cannot store the shrunk run: %s", why.text) : 0;
}

static void print_shrunk_scenario(const struct cli *c, const struct shrunk *s) {
    FILE *out = cli_out(c);
    uint64_t ops = s->ops - s->final_reads;
    char reads[48] = "";
    if (s->final_reads)
        snprintf(reads, sizeof reads, " (and %lu final read%s)", s->final_reads, plural(s->final_reads));
    print_fitted(
        out, "\nThe same failure with %lu node%s, %lu fault%s and %lu operation%s%s, found with %lu run%s in %.1f s\n",
        s->nodes, plural(s->nodes), s->faults, plural(s->faults), ops, plural(ops), reads, s->runs, plural(s->runs),
        s->wall_seconds);
    struct buffer concealed = {};
    run_conceal_scenario(&s->options, bytes_of(s->text.data, s->text.size), &concealed);
    concealed.size = lua_bundle_own(bytes_of(concealed.data, concealed.size)).size;
    const char *text = buffer_text(&concealed);
    while (!c->verbose && strncmp(text, "--", 2) == 0) text = strchr(text, '\n') + 1; /* these repeat the result */
    if (!c->quiet && concealed.size <= PRINTED_SCENARIO_BYTES_MAX) print_excerpt(c, text, "", SCREEN_LINES * 2 / 3);
    buffer_free(&concealed);
    if (s->crashes)
        print_fitted(out, "warning: harrow itself failed in %lu of these runs, so a smaller scenario may exist (%s)\n",
                     s->crashes, s->first_crash.text);
    if (*s->undecided && !c->given[OPTION_WRITE])
        print_fitted(out, "note     this scenario may not pass once the bug is fixed (%s)\n", s->undecided);
}

static void print_stored_run(const struct cli *c, const struct shrunk *s, const struct run_result *stored) {
    FILE *out = cli_out(c);
    const char *folder = c->given[OPTION_OUT];
    if (*stored->run_id) fprintf(out, "stored   %s\n", stored->run_id);
    print_notes(c, stored, false);
    if (*stored->run_id && stored->verdict != VERDICT_INVALID &&
        !(repetition_interrupts(&s->options) && interrupt_count)) {
        fprintf(out, "warning: the shrunk run did not fail when harrow repeated it\n");
        repeat_to_find_difference(out, &s->options, nullptr);
    }
    if (!s->stopped_early && !s->tried_only_likely) return;
    const char *when = s->out_of_time ? "at the limit of --for" : "at its limit";
    if (s->stopped_early)
        fprintf(out, "note     shrinking stopped early, %s", interrupt_count ? "when it was interrupted" : when);
    else
        fprintf(out, "note     only the likely edits were tried");
    struct buffer command = {};
    buffer_printf(&command, "harrow shrink %s", stored->run_id);
    if (!s->out_of_time && !interrupt_count) buffer_printf(&command, " --runs %lu", 2 * s->runs + 100);
    if (folder) run_add_option(&command, "--out", folder);
    if (*stored->run_id) fprintf(out, "; to go on: %.*s", (int)command.size, (char *)command.data);
    buffer_free(&command);
    fputc('\n', out);
}

static void print_filesystems(const struct cli *c, const json_t *result) {
    if (!json_is_array(json_object_get(result, "filesystems"))) return;
    struct buffer text = {};
    report_filesystems_text(result, &text);
    print_fitted(cli_out(c), "disks    %s\n", buffer_text(&text));
    buffer_free(&text);
}

/* Returns the command that runs the shrunk scenario. It omits options such as --set, which the file itself sets. */
static char *replay_command_for(const char *path, const struct run_options *o, uint64_t seed) {
    return run_replay_command(&(struct run_options){.scenario_name = path,
                                                    .target = target_named(target_reachable_spec(o->target->spec)),
                                                    .world = o->world,
                                                    .mutant = o->mutant,
                                                    .seed = seed,
                                                    .invariants = o->invariants});
}

static void show_progress(const struct shrink_progress *p) {
    char estimate[48] = "";
    uint64_t left_s = p->left_ns / NS_PER_S + 1;
    if (p->left_ns) snprintf(estimate, sizeof estimate, ", up to %lu:%02lu more", left_s / 60, left_s % 60);
    progress_show("shrinking: %lu run%s%s; %lu fault%s and %lu operation%s left", p->runs, plural(p->runs), estimate,
                  p->faults, plural(p->faults), p->ops, plural(p->ops));
}

static int write_scenario(const struct shrunk *s, const char *path, struct error *e) {
    struct buffer text = {};
    run_conceal_scenario(&s->options, bytes_of(s->text.data, s->text.size), &text);
    int failed = file_replace(path, &text, e);
    buffer_free(&text);
    return failed;
}

struct interim {
    const struct cli *cli;
    const char *folder;
    uint64_t printed_faults;
};

/* Keeps the file up to date, for a user or a CI job that cannot wait. Only the final write reports errors. */
static void save_interim(void *ctx, const struct shrunk *s) {
    struct interim *x = ctx;
    char *path = xformat("%s/" SHRUNK_FILE, x->folder);
    if (write_scenario(s, path, &(struct error){}) == 0 && s->faults < x->printed_faults && !x->cli->quiet) {
        bool is_first = x->printed_faults == UINT64_MAX;
        fprintf(cli_out(x->cli), "so far   %lu fault%s and %lu operation%s%s%s\n", s->faults, plural(s->faults), s->ops,
                plural(s->ops), is_first ? " in " : "", is_first ? path : "");
        fflush(cli_out(x->cli));
        x->printed_faults = s->faults;
    }
    free(path);
}

/* Returns what `harrow shrink` or `harrow explain` has saved in the run's folder for this cause, or NULL. */
static json_t *load_earlier_result(const char *folder, const char *file, const char *cause) {
    json_t *found = folder && cause ? json_load_file(text_printf("%s/%s", folder, file), 0, nullptr) : nullptr;
    if (found && strcmp(json_text_at(found, "cause_id"), cause) == 0) return found;
    json_decref(found);
    return nullptr;
}

/* Without the file, `harrow explain` only needs more runs. */
static void save_removed_faults(const struct shrunk *s, const char *folder) {
    if (!folder || !json_array_size(s->removed_faults)) return;
    json_t *result = json_add_cause(json_pack("{s:O}", "began_ns", s->removed_faults), s->cause);
    (void)result_write_json(text_printf("%s/" REMOVED_FAULTS_FILE, folder), result, &(struct error){});
    json_decref(result);
}

/* Saves the shrunk scenario in the run's folder, and stores a run of it. Sets *path unless it was not saved. */
static int save_smallest(const struct cli *c, const struct shrunk *s, const char *folder, char **path,
                         struct run_result *stored, struct error *e) {
    struct run_options o = s->options;
    struct error why;
    *path = xformat("%s/" SHRUNK_FILE, folder);
    int failed = write_scenario(s, *path, &why);
    if (failed) {
        free(*path);
        *path = nullptr;
    } else {
        char *command = replay_command_for(*path, &o, o.seed);
        fprintf(cli_out(c), "shrunk   %s\n", command);
        free(command);
    }
    if (failed && c->given[OPTION_WRITE]) { /* the folder may be read-only, and the user has asked for another file */
        fprintf(cli_out(c), "note     %s\n", why.text);
        failed = 0;
    } else if (failed) {
        *e = why;
    }

    o.scenario_name = *path ? *path : SHRUNK_FILE;
    o.test_file = c->given[OPTION_WRITE];
    return store_run(c, o, stored, failed ? nullptr : e) || failed ? -1 : 0;
}

static json_t *shrunk_json(const struct shrunk *s, const struct run_result *stored, const char *smallest) {
    json_t *out =
        json_pack("{s:o, s:o, s:o, s:I, s:I, s:I, s:I, s:b, s:o, s:I, s:b}", "smallest", json_text_or_null(smallest),
                  "run", json_text_or_null(stored->run_id), "report", json_text_or_null(stored->report_path), "nodes",
                  (json_int_t)s->nodes, "faults", (json_int_t)s->faults, "operations", (json_int_t)s->ops, "runs",
                  (json_int_t)s->runs, "stopped_early", s->stopped_early, "undecided", json_text_or_null(s->undecided),
                  "crashes", (json_int_t)s->crashes, "out_of_time", s->out_of_time);
    return json_add_cause(out, s->cause);
}

/* Writes the test for --write, and adds the keys `test`, `file` and `replay`. */
static int save_result(const struct cli *c, const struct shrunk *s, const char *smallest, uint64_t deadline_wall_ns,
                       json_t *result, struct error *e) {
    const char *test_path = c->given[OPTION_WRITE];
    uint64_t seed = s->options.seed;
    json_t *test = json_null();
    int failed = test_path ? cli_write_test(c, s, deadline_wall_ns, &test, &seed, e) : 0;
    const char *file = failed ? nullptr : test_path ? test_path : smallest;
    if (file && test_path) fprintf(cli_out(c), "written  %s\n", file);

    char *command = file ? replay_command_for(file, &s->options, seed) : nullptr;
    json_object_update_new(result, json_pack("{s:o, s:o, s:o}", "file", json_text_or_null(file), "replay",
                                             json_text_or_null(command), "test", test));
    free(command);
    return failed;
}

int cli_shrink(const struct cli *c, const struct run_options *o, const char *folder, uint64_t deadline_wall_ns,
               json_t **out, struct error *e) {
    struct shrunk s;
    struct run_result stored = {};
    struct shrink_options how = {cli_jobs(c),
                                 c->number[OPTION_RUNS],
                                 deadline_wall_ns,
                                 show_progress,
                                 .on_smaller = folder ? save_interim : nullptr,
                                 .ctx = &(struct interim){c, folder, UINT64_MAX}};
    uint64_t now_ns = monotonic_ns();
    if (c->given[OPTION_WRITE] && deadline_wall_ns > now_ns) /* the test needs some of the time */
        how.deadline_wall_ns -= (deadline_wall_ns - now_ns) / 2;
    fflush(cli_out(c));
    json_t *explanation = load_earlier_result(folder, EXPLANATION_FILE, o->cause);
    how.explanation = explanation;
    int failed = shrink(o, &how, &s, e);
    json_decref(explanation);
    if (s.passes_now && !o->target->runs_in_process) repeat_to_find_difference(cli_out(c), o, nullptr);
    if (s.interrupted) fprintf(cli_out(c), "note     shrinking was interrupted while it repeated the failing run\n");
    if (failed) return s.interrupted ? 0 : -1;

    if (s.is_unchanged && s.out_of_time && !o->target->runs_in_process && !c->given[OPTION_WRITE]) {
        fprintf(cli_out(c),
                "note     --for ended before shrinking had removed anything; give `harrow shrink` more time\n");
        *out = shrunk_json(&s, &stored, nullptr);
        json_object_update_new(*out, json_pack("{s:n, s:n, s:n, s:n}", "filesystems", "file", "replay", "test"));
        shrunk_free(&s);
        return 0;
    }

    if (o->cause && strcmp(s.cause, o->cause) != 0)
        print_fitted(cli_out(c), "note     the run no longer has its stored cause, so harrow kept this one: %s\n",
                     cause_label(s.cause).text);
    print_shrunk_scenario(c, &s);
    save_removed_faults(&s, folder);
    char *smallest = nullptr;
    failed = folder ? save_smallest(c, &s, folder, &smallest, &stored, e) : 0;
    print_stored_run(c, &s, &stored);
    *out = shrunk_json(&s, &stored, smallest);
    json_object_set_new(*out, "filesystems", filesystems_try(&s.options, &stored, how.jobs, how.deadline_wall_ns));
    print_filesystems(c, *out);
    if (save_result(c, &s, smallest, deadline_wall_ns, *out, failed ? nullptr : e)) failed = -1;
    run_result_free(&stored);
    free(smallest);
    shrunk_free(&s);
    return failed;
}

/* An empty file, such as one from mktemp, has nothing to lose. */
static int refuse_users_file(const char *path, struct error *e) {
    struct stat status;
    if (stat(path, &status) || !S_ISREG(status.st_mode) || !status.st_size) return 0;
    struct buffer start = {};
    (void)file_read(path, sizeof TEST_HEADING, &start);
    bool is_ours = is_written_by_harrow(bytes_of(start.data, start.size));
    buffer_free(&start);
    if (is_ours) return 0;
    return error_set(e, "--write: %s exists, and harrow did not write it; choose another name, or delete it", path);
}

int cli_check_write_option(const struct cli *c, const struct run_options *o, struct error *e) {
    const char *write_path = c->given[OPTION_WRITE];
    for (size_t i = 0; write_path && i < o->sets_count; i++)
        if (strpbrk(o->sets[i].value, " \t\r\n"))
            return error_set(e, "--write cannot save --set %s, because the value contains a space", o->sets[i].key);
    return write_path && (refuse_users_file(write_path, e) || result_check_writable(write_path, e)) ? -1 : 0;
}

static int check_invalid(const struct cli *c, const struct run_info *info, struct error *e) {
    if (cli_parse_verdict(info->verdict) == VERDICT_INVALID) return 0;
    print_why_unknown(stderr, info);
    return error_set(e, "%s is %s, so there is no failure to %s; `harrow runs` lists the others", info->run,
                     *info->verdict ? info->verdict : "unfinished", c->command->name);
}

static int shrink_stored_run(struct cli *c, struct replay *r) {
    print_followed_cause(c, r->checks, r->checks_count, r->options.cause, nullptr);
    struct error e = {};
    json_t *result = nullptr;
    if (check_invalid(c, &r->info, &e) || cli_check_write_option(c, &r->options, &e))
        return cli_fail(EXIT_USAGE, c, &e);
    if (!c->quiet) print_header(cli_out(c), &r->options);
    if (c->given[OPTION_WRITE] && strcmp(basename(r->info.scenario_path), SHRUNK_FILE) == 0)
        print_fitted(cli_out(c),
                     "note     this run is shrunk already; the run that it came from may give a stronger test\n");
    uint64_t deadline_wall_ns = c->given[OPTION_FOR] ? monotonic_ns() + c->number[OPTION_FOR] : 0;
    int failed = cli_shrink(c, &r->options, r->folder, deadline_wall_ns, &result, &e);
    if (result) cli_print_json(c, result);
    return failed ? cli_fail(EXIT_USAGE, c, &e) : interrupt_count ? EXIT_UNKNOWN : EXIT_VALID;
}

int command_shrink(struct cli *c) {
    return cli_repeat_run(c, shrink_stored_run);
}

/* Only a stored run samples the nodes' applied indexes, so its history tells more than that of the repetition. Returns
 * NULL if it cannot be read. */
static struct history *stored_history(const struct replay *r) {
    struct error ignored;
    struct rundb *s = store_find_run(r->store, r->name, true, nullptr, &ignored);
    struct history *h = history_new();
    bool failed = !s || rundb_load(s, r->info.run, h, &ignored);
    rundb_close(s);
    if (failed) history_free(h);
    return failed ? nullptr : h;
}

/* A broken rule of the log has no operations, and often no log line. The states of the nodes explain it. */
static void add_states(const struct replay *r, const struct check_result *violation, json_t *explanation) {
    if (!check_has(violation, TRAIT_OF_STATES)) return;
    struct history *stored = stored_history(r); /* the facts refer to its texts */
    char *states = stored ? run_states_before(r->folder, stored, violation) : nullptr;
    if (states) json_object_set_new(explanation, "states", json_text(states));
    free(states);
    history_free(stored);
}

enum { OPENING_LINES = 4 }; /* what happened, when it began, what counts, and the faults; the nodes come after them */

static size_t size_of_lines(const char *text, size_t lines) {
    const char *end = text;
    while (*end && lines > 0) lines -= *end++ == '\n';
    return (size_t)(end - text);
}

/* If the failure is an outage or a missed limit, its time and fault come first. */
static void print_opening(const struct cli *c, const struct replay *r, const struct run_result *result,
                          const struct history *h) {
    const struct check_result *check = run_deciding_check(result);
    bool is_described = outage_of(check, nullptr) || check->diagnosis.misses;
    if (!is_described) print_followed_cause(c, r->checks, r->checks_count, r->options.cause, nullptr);
    char *outages = report_outages_text(
        &(struct report_input){&r->info, h, result->checks, result->checks_count, .nodes = result->nodes});
    size_t lines = c->verbose || !outage_of(check, nullptr) ? SIZE_MAX : OPENING_LINES;
    if (outages) fprintf(cli_out(c), "%.*s\n", (int)size_of_lines(outages, lines), outages);
    free(outages);
    if (is_described) print_followed_cause(c, r->checks, r->checks_count, r->options.cause, nullptr);
}

static json_int_t runs_of(const json_t *explanation) {
    const json_t *x = json_object_get(explanation, "contrast");
    return json_integer_at(x, "failing") + json_integer_at(x, "passing") + json_integer_at(x, "other_seeds");
}

/* An explanation that has run out of time must not replace one with more evidence. */
static bool has_better_explanation(const struct replay *r, const struct run_result *result, const json_t *x) {
    json_t *earlier = load_earlier_result(r->folder, EXPLANATION_FILE, result->cause);
    bool is_better = json_true_at(json_object_get(x, "contrast"), "stopped_early") && runs_of(earlier) > runs_of(x);
    json_decref(earlier);
    return is_better;
}

static int explain_and_print(struct cli *c, const struct replay *r, const struct run_result *result,
                             const struct history *h, const struct observations *seen, uint64_t for_ns) {
    struct error e = {}, warning = {};
    struct buffer text = {};
    char path[PATH_MAX];
    progress_show("running variants of the failing run");
    json_t *shrunk = load_earlier_result(r->folder, REMOVED_FAULTS_FILE, result->cause);
    json_t *x = explain_failure(&r->options, result, h, seen, json_object_get(shrunk, "began_ns"), cli_jobs(c), for_ns);
    json_decref(shrunk);
    add_states(r, run_deciding_check(result), x);
    print_opening(c, r, result, h);
    report_explanation_text(x, c->verbose, &text);
    fprintf(cli_out(c), "%s\n", (char *)text.data);
    buffer_free(&text);
    if (interrupt_count) {
        fprintf(cli_out(c), "interrupted; this explanation is incomplete, and the report stays as it was\n");
        cli_print_json(c, x);
        return EXIT_UNKNOWN;
    }
    if (has_better_explanation(r, result, x)) {
        fprintf(cli_out(c), "note     the run's report keeps its earlier explanation, which has more runs\n");
        cli_print_json(c, x);
        return EXIT_VALID;
    }
    struct rundb *s =
        explanation_save(x, r->folder, &e) ? nullptr : store_find_run(r->store, r->name, true, nullptr, &e);
    int failed =
        !s || run_write_report(s, &r->info, h, result->checks, result->checks_count, path, sizeof path, &warning, &e);
    if (!failed) fprintf(cli_out(c), "report   %s\n", path);
    rundb_close(s);
    cli_print_json(c, x);
    return failed ? cli_fail(EXIT_USAGE, c, &e) : EXIT_VALID;
}

static int explain_run(struct cli *c, struct replay *r) {
    struct error e = {};
    if (check_invalid(c, &r->info, &e)) return cli_fail(EXIT_USAGE, c, &e);
    struct run_result result;
    struct runner *runner = runner_new();
    struct run_options first = r->options;
    struct observations seen = {};
    uint64_t deadline_ns = monotonic_ns() + cli_number(c, OPTION_FOR, EXPLAIN_NS_DEFAULT);
    observations_attach(&seen, &first);
    first.observers.interrupts = &interrupt_at_once;
    progress_show("repeating the failing run");
    int status = runner_run(runner, &first, &result, &e);
    if (interrupt_count) {
        fprintf(cli_out(c), "interrupted while the failing run was repeated\n");
        status = EXIT_UNKNOWN;
    } else if (status) {
        cli_fail(status, c, &e);
    } else if (result.trace_hash != r->info.trace_hash || result.verdict != VERDICT_INVALID) {
        status = cli_usage(
            c, "%s cannot be reproduced: it was interrupted, or harrow or the target has changed since; run it again",
            r->info.run);
    } else {
        struct history *stored = outage_of(run_deciding_check(&result), nullptr) ? stored_history(r) : nullptr;
        uint64_t left_ns = deadline_ns - MIN(deadline_ns, monotonic_ns());
        status = explain_and_print(c, r, &result, stored ? stored : runner_history(runner), &seen, left_ns);
        history_free(stored);
    }
    run_result_free(&result);
    runner_free(runner);
    observations_free(&seen);
    return status;
}

int command_explain(struct cli *c) {
    return cli_repeat_run(c, explain_run);
}
