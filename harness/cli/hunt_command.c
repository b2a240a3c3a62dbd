/* harrow hunt: runs a hunt and prints its result. In simulated time, the hunt stores one run of each cause, and this
 * command shrinks the lowest failing seed. In real time, runs cannot be repeated, so every run is stored.
 *
 * harrow draw prints the scenario that a seed of a hunt draws, so that the user can edit it. */
#include "harness/cli/cli.h"

#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/program_output.h"
#include "harness/run/result/services.h"
#include "harness/search/hunt/hunt.h"
#include "harness/worlds/test_events.h"

/* A hunt with --keep-going uses up --for. Most failures of a bundled protocol still shrink a lot in this time. */
#define SHRINK_NS_MIN (5 * NS_PER_S)

static struct run_options failing_options(const struct hunt *h) {
    struct run_options o = h->options;
    o.seed = h->batch.seeds.first + h->failures->index;
    return o;
}

static bool merges_shards(const struct cli *c) {
    return c->shard && !shard_is_part(c->shard);
}

/* Whether no limit of --for keeps the command from running a seed again. */
static bool has_time(const struct cli *c) {
    return !c->given[OPTION_FOR] || merges_shards(c);
}

/* `folder` takes the traces, and may be NULL. */
static void find_difference(const struct cli *c, const struct run_options *o, const char *folder) {
    if (has_time(c)) {
        repeat_to_find_difference(cli_out(c), o, folder);
        return;
    }
    char *command = run_replay_command(o);
    print_fitted(cli_out(c), "note     to see where they differ: %s --repeat 3\n", command);
    free(command);
}

/* A worker has stored the lowest failure, unless it was interrupted. A shard may have stored it without a report. */
static void store_if_missing(const struct cli *c, const struct hunt *h, bool shrinks) {
    struct pool_report *f = h->failures, second = {.index = f->index};
    const volatile sig_atomic_t *interrupts = repetition_interrupts(&h->options);
    char *report = store_report_path(cli_rundb_path(c), f->run);
    bool is_missing = !f->repeated || (merges_shards(c) && h->with_reports && !report);
    free(report);
    if (!is_missing || !(has_time(c) || shrinks) || interrupt_count > (interrupts ? 0 : 1)) return;

    progress_show("repeating the failing seed");
    if (!hunt_store_run(h, nullptr, interrupts, &second)) return;
    hunt_take_second_run(h, &second, f);
    f->differs &= !interrupt_count; /* the first run may have been cut short */
    struct pool_report v;
    for (size_t i = 0; report_violation(f, i, &v); i++) {
        json_t *cause = json_text(v.cause);
        json_object_set_new(json_object_get(h->properties.causes, json_string_value(cause)), "run",
                            json_text_or_null(f->run));
        json_decref(cause);
    }
}

/* Takes the whole reason from the stored run, since a worker's report may have cut it. */
static void read_stored_failure(const struct cli *c, struct run_result *result) {
    struct error e;
    struct run_info info = {};
    struct check_row *rows;
    struct history *history = history_new();
    struct rundb *s = store_find_run(cli_rundb_path(c), result->run_id, true, &info, &e);
    if (s && rundb_checks(s, info.run, &rows, &result->checks_count, &e) == 0) {
        result->checks = run_checks_of_rows(rows, result->checks_count);
        check_rows_free(rows, result->checks_count);
        free(result->why);
        result->why = xstrdup(info.detail);
        if (rundb_load(s, info.run, history, &e) == 0)
            result->story = report_story(&(struct report_input){&info, history, result->checks, result->checks_count,
                                                                .nodes = run_info_nodes(&info), .rundb = s});
    }
    history_free(history);
    run_info_free(&info);
    rundb_close(s);
}

static const struct check_result *failed_tests(const struct run_result *result) {
    for (size_t i = 0; i < result->checks_count; i++) {
        const struct check_result *check = &result->checks[i];
        if (check->verdict != VERDICT_VALID && !check->not_exercised && check_has(check, TRAIT_SHOWS_OUTPUT))
            return check;
    }
    return nullptr;
}

static void show_failure(const struct cli *c, const struct hunt *h, struct run_result *result) {
    FILE *out = cli_out(c);
    const struct pool_report *f = h->failures;
    struct run_options o = failing_options(h);
    *result = (struct run_result){.verdict = f->verdict, .why = xstrdup(f->why)};
    snprintf(result->run_id, sizeof result->run_id, "%s", f->run);
    char *report = store_report_path(cli_rundb_path(c), f->run);
    if (report) snprintf(result->report_path, sizeof result->report_path, "%s", report);
    free(report);
    if (*f->run && !f->differs) read_stored_failure(c, result);
    const char *title = f->verdict == VERDICT_INVALID ? cause_title(f->cause) : nullptr;
    if (title && !result->checks) result->story.title = xstrdup(title);

    if (f->differs)
        print_fitted(out, "\nwarning: two runs with seed %lu differ; %s\n", o.seed,
                     o.target->runs_in_process
                         ? "this is a bug in harrow, please report it"
                         : "this failure is not reproducible, so harrow does not look for a smaller run");
    fprintf(out, "\nseed %lu\n", o.seed);
    struct buffer drawn = {};
    if (c->verbose && draw_scenario(&o, &drawn, nullptr)) fprintf(out, "%s\n", (char *)drawn.data);
    buffer_free(&drawn);

    /* The reason has only the last line of a test's output, which seldom says what went wrong. */
    const struct check_result *tests = failed_tests(result);
    if (c->verbose) {
        print_checks(c, result->checks, result->checks_count, SHOW_ALL);
    } else if (tests && !c->quiet) {
        print_checks(c, tests, 1, SHOW_NOT_VALID);
        fputc('\n', out);
    }
    print_result(c, result, &o, true);
    const char *log = text_printf("%s/%s/" TESTS_LOG_FILE, cli_rundb_path(c), f->run);
    if (tests && access(log, F_OK) == 0) fprintf(out, "output   %s\n", log);
    if (f->trace_lines && !f->differs)
        fprintf(out, "trace    %s/%s/" TRACE_FILE " (%lu lines)\n", cli_rundb_path(c), f->run, f->trace_lines);
}

/* Shrinking gets the rest of --for, of which the earlier starts of a shard have used a part. */
static uint64_t shrink_deadline_ns(const struct cli *c, const struct run_batch *b) {
    if (has_time(c)) return 0;
    uint64_t used_ns = c->shard ? MIN(c->shard->spent_ns, b->for_ns) : 0;
    return MAX(b->start_wall_ns + b->for_ns - used_ns, monotonic_ns() + SHRINK_NS_MIN);
}

/* Prints the lowest failure, and shrinks it. Returns -1 and sets e if a file cannot be written. */
static int finish_failure(const struct cli *c, const struct hunt *h, struct run_result *stored, json_t **shrunk,
                          struct error *e) {
    const struct pool_report *f = h->failures;
    struct run_options o = failing_options(h);
    bool can_repeat = !f->crashed && !f->refused && !cli_real_time(c);
    bool shrinks = can_repeat && !c->given[OPTION_NO_SHRINK];
    if (can_repeat) store_if_missing(c, h, shrinks);
    show_failure(c, h, stored);
    if (f->refused) cli_usage(c, "%s", f->why);

    char *folder = *f->run ? xformat("%s/%s", cli_rundb_path(c), f->run) : nullptr;
    if (f->differs) find_difference(c, &o, folder);
    shrinks &= !f->differs && !interrupt_count;
    if (shrinks) print_followed_cause(c, stored->checks, stored->checks_count, f->cause, stored->run_id);
    int failed = shrinks ? cli_shrink(c, &o, folder, shrink_deadline_ns(c, &h->batch), shrunk, e) : 0;
    free(folder);
    return failed;
}

/* Adds a note if two runs of the first seed differ, and returns whether they do. A third-party program in simulated
 * time may do something that harrow does not control, and then its failures are not reproducible. With --for, a worker
 * has made the second run. */
static bool repeat_first_seed(const struct cli *c, struct hunt *h) {
    if (h->failures || h->options.target->runs_in_process || cli_real_time(c) || !h->first_hash) return false;
    struct run_result result = {};
    bool differs = h->first_differs;
    if (has_time(c) && !interrupt_count)
        differs |=
            run_once(&h->options, &result, nullptr) == 0 && result.trace_hash != h->first_hash && !interrupt_count;
    if (differs) {
        note_counts_add(&h->batch.notes, NOTE_RUNS_DIFFER,
                        text_printf("two runs with seed %lu differ, so failures of this target may not be "
                                    "reproducible%s",
                                    h->options.seed, h->code ? "; if it notices breakpoints, use --no-coverage" : ""));
        find_difference(c, &h->options, nullptr);
    }
    run_result_free(&result);
    return differs;
}

static const char *why_unknown(const json_t *hunt) {
    return json_text_at(json_object_get(hunt, UNPRINTED), "why_unknown");
}

static void print_verdict(FILE *out, const json_t *hunt) {
    const json_t *untested = json_object_get(hunt, "untested");
    for (size_t i = 0; i < json_array_size(untested); i++)
        print_fitted(out, "%s  %s\n", i ? "" : "not tested:\n", json_string_value(json_array_get(untested, i)));
    fprintf(out, "verdict  %s: no seed failed%s\n",
            cli_verdict_text(cli_parse_verdict(json_text_at(hunt, "verdict")), out),
            json_integer_at(hunt, "seeds_known") ? ", apart from known causes" : "");
    if (*why_unknown(hunt)) print_fitted(out, "why      %s\n", why_unknown(hunt));
}

static void print_hunt(const struct cli *c, json_t *hunt) {
    FILE *out = cli_out(c);
    const json_t *more = json_object_get(hunt, UNPRINTED);
    json_int_t runs = json_integer_at(hunt, "seeds_run"), failed = json_integer_at(hunt, "seeds_failed");
    double seconds = json_number_at(hunt, "wall_seconds");
    print_fitted(out, "%lld seed%s from %lld in %.1f s: %.0f per minute, %.0f events/s, %lld operations ok\n", runs,
                 plural((uint64_t)runs), json_integer_at(more, "first_seed"), seconds,
                 json_number_at(hunt, "schedules_per_minute"), json_number_at(hunt, "events") / seconds,
                 json_integer_at(more, "ops_ok"));
    if (!c->quiet) cpu_print(out, json_object_get(more, "cpu"), json_number_at(hunt, "seeds_per_cpu_minute"));
    findings_print(out, json_object_get(hunt, "findings"));
    if (json_true_at(hunt, "interrupted")) fprintf(out, "interrupted\n");
    bool is_full = !c->quiet && (!failed || c->given[OPTION_KEEP_GOING]); /* the hunt did not end at a failure */
    cli_print_text(c, is_full ? "results.hunt" : "results.hunt_problems", hunt);
    const json_t *coverage = json_object_get(hunt, "coverage");
    if (!c->quiet && json_is_object(coverage)) {
        print_indented(out, render_text("hunt.coverage", coverage), "");
        if (is_full) fputs(render_text("hunt.unreached", coverage), out);
    }
    print_indented(out, json_text_at(more, "failed_tests"), "");
    note_counts_print(out, hunt, "note     ");
    if (!failed) print_verdict(out, hunt);
    fflush(out); /* show the summary now: repeating and shrinking may take long, or fail */
}

/* Writes a test case for each cause, and one for the hunt itself. That of a known cause is skipped. */
static int write_junit(const char *path, json_t *hunt, struct error *e) {
    const char *cause, *file = json_text_at(hunt, "scenario"), *why = why_unknown(hunt);
    const json_t *group, *replays = json_object_get(json_object_get(hunt, UNPRINTED), "replays");
    json_t *cases = json_array();
    json_object_foreach(json_object_get(hunt, "causes"), cause, group) {
        uint64_t count = (uint64_t)json_integer_at(group, "count");
        const char *title = json_string_at(group, "title");
        char *name = title ? xformat("%s (%s)", title, json_text_at(group, "id")) : xstrdup(cause);
        char *detail = xformat("%s%sseed %lld: %s\n  %s\n%lu seed%s failed like this\n", title ? title : "",
                               title ? ", " : "", json_integer_at(group, "seed"), json_text_at(group, "why"),
                               json_text_at(group, "replay"), count, plural(count));
        json_array_append_new(cases, test_case_json(file, name, 0, CASE_FAILED, detail));
        free(detail);
        free(name);
    }
    json_object_foreach(json_object_get(hunt, "known"), cause, group) {
        uint64_t count = (uint64_t)json_integer_at(group, "count");
        char *name = xformat("known: %s", cause);
        char *detail =
            xformat("%lu seed%s had this known cause\n  %s\n", count, plural(count), json_text_at(replays, cause));
        if (count) json_array_append_new(cases, test_case_json(file, name, 0, CASE_SKIPPED, detail));
        free(detail);
        free(name);
    }
    if (*why || !json_integer_at(hunt, "seeds_failed"))
        json_array_append_new(cases, test_case_json(file, "the hunt", json_number_at(hunt, "wall_seconds"),
                                                    *why ? CASE_ERROR : CASE_PASSED, why));
    int failed = report_junit(path, cases, json_object_get(hunt, "notes"), e);
    json_decref(cases);
    return failed;
}

static json_t *hunt_command_json(const struct cli *c, const struct hunt *h) {
    const struct run_batch *b = &h->batch;
    struct buffer out = {};
    char *settings = run_settings(&h->options);
    buffer_printf(&out, c->arguments_count ? "harrow" : "harrow hunt");
    if (c->arguments_count) run_add_option(&out, "hunt", c->arguments[0]);
    run_add_option(&out, "--target", h->options.target->spec);
    buffer_printf(&out, " --seeds %lu..%lu%s%s", b->seeds.first,
                  b->for_ns ? b->seeds.first + (b->totals.done ? b->totals.done - 1 : 0) : b->seeds.last, settings,
                  h->keep_going ? " --keep-going" : "");
    json_t *command = result_text((char *)out.data);
    buffer_free(&out);
    free(settings);
    return command;
}

/* A hunt that has stored nothing creates no folder for its page. If it stopped at a failure, the output names
 * only that run's page. */
static void write_page(const struct cli *c, const struct hunt *h, json_t *hunt) {
    struct error e;
    const char *path = text_printf("%s/hunt.html", cli_rundb_path(c));
    json_object_set_new(hunt, "page", json_null());
    remove(path); /* it would be taken for the page of this hunt */
    if (c->given[OPTION_NO_REPORT] || !is_folder(cli_rundb_path(c))) return;
    json_object_set_new(json_object_get(hunt, UNPRINTED), "command", hunt_command_json(c, h));
    if (render_file("hunt.write", hunt, path, nullptr, &e)) {
        fprintf(cli_out(c), "note     %s\n", e.text);
        return;
    }
    json_object_set_new(hunt, "page", json_text(path));
    if (!c->quiet && (!h->failed || h->keep_going)) fprintf(cli_out(c), "page     %s\n", path);
}

static int finish_hunt(const struct cli *c, struct hunt *h) {
    struct error e = {};
    struct run_result stored = {};
    int status;
    h->contradicts_record = repeat_first_seed(c, h) && merges_shards(c);
    json_t *shrunk = nullptr, *hunt = hunt_json(h, &status);
    const struct pool_report *f = h->failures;
    json_object_set_new(hunt, "coverage", hunt_code_result(h));
    const json_t *first_group = json_array_get(json_object_get(hunt, "test_failures"), 0);
    if (!f && first_group && !json_true_at(first_group, "allowed"))
        note_counts_add(&h->batch.notes, NOTE_UNCOUNTED_TESTS, nullptr);
    note_counts_report(h->batch.notes, hunt);
    print_hunt(c, hunt);
    if (c->given[OPTION_JUNIT] && write_junit(c->given[OPTION_JUNIT], hunt, &e))
        status = cli_write_failed(status, c, &e);
    if (f && finish_failure(c, h, &stored, &shrunk, &e)) status = cli_write_failed(status, c, &e);
    if (f)
        properties_add_json(&h->properties, &h->options, h->batch.store, hunt); /* a run may have been stored since */
    enum verdict verdict = cli_parse_verdict(json_text_at(hunt, "verdict"));
    if (f && stored.verdict != verdict) /* a higher seed is worse */
        fprintf(cli_out(c), "\nverdict  %s: %lu seed%s failed in the hunt, although the run above is %s\n",
                cli_verdict_text(verdict, cli_out(c)), h->failed, plural(h->failed), verdict_name(stored.verdict));
    json_t *row = json_pack("{s:o, s:f, s:s, s:I, s:o, s:s*}", "why", json_text(why_unknown(hunt)), "wall_seconds",
                            h->batch.wall_seconds, "verdict", json_text_at(hunt, "verdict"), "seeds",
                            json_integer_at(hunt, "seeds_run"), "run", json_text(stored.run_id), "shrunk",
                            json_string_at(shrunk, "run"));
    properties_copy_json(hunt, row);
    json_object_set(row, "seeds_failed", json_object_get(hunt, "seeds_failed"));
    cli_log_result(c, h->options.scenario_name, &h->options, row);
    cli_warn_if_rundb_large(c);
    json_object_set_new(hunt, "interrupted", json_boolean(interrupt_count));
    json_object_set_new(hunt, "run", json_text_or_null(stored.run_id));
    json_object_set_new(hunt, "report", json_text_or_null(stored.report_path));
    json_object_set_new(hunt, "shrunk", json_text_or_null(json_string_at(shrunk, "replay")));
    json_object_set_new(hunt, "shrinking", shrunk ? shrunk : json_null());
    write_page(c, h, hunt);
    cli_print_json(c, hunt);
    run_result_free(&stored);
    return status;
}

/* Adds the parameter `workload`, which the default scenario needs for a node program. */
static int choose_node_workload(const struct cli *c, struct source *source, struct hunt *h, struct error *e) {
    struct run_options *o = &h->options;
    if (c->arguments_count || !o->target->maelstrom_workloads) return 0;
    if (!sets_find(o->sets, o->sets_count, "workload")) {
        const char *found = prepare_process(o, e) ? nullptr : hunt_find_workload(o, e);
        if (!found) return -1;
        source->sets[o->sets_count++] = (struct script_set){"workload", found};
        print_fitted(cli_out(c), "note     the node serves the workload %s; --set workload=NAME chooses another\n",
                     found);
    }
    if (!sets_find(o->sets, o->sets_count, "faults")) note_counts_add(&h->batch.notes, NOTE_FAULTS_LEFT_OUT, nullptr);
    return 0;
}

static bool draws_its_faults(const struct run_options *o) {
    struct script *s = run_load_script(o, &(struct error){""});
    bool draws = s && script_scenario(s)->drawn_faults;
    script_free(s);
    return draws;
}

/* Returns the kind of fault that the hunt may draw although the user has not named it, and that depends on the machine;
 * or 0. A node program gets power losses only on request. */
static uint32_t unrequested_fault(const struct cli *c, const struct run_options *o) {
    const char *faults = sets_find(o->sets, o->sets_count, "faults");
    if (o->target->maelstrom_workloads) {
        bool draws_any = !faults || *faults == '-' || strstr(faults, "any");
        return !c->arguments_count && draws_any && !(faults && strstr(faults, "clock")) ? 1u << FAULT_CLOCK : 0;
    }
    bool is_named = faults && strstr(faults, "power") && !strstr(faults, "-power");
    if (is_named || sets_find(o->sets, o->sets_count, "power")) return 0;
    return !c->arguments_count || draws_its_faults(o) ? 1u << FAULT_POWER : 0;
}

/* Leaves out that kind if the machine lacks it. As a parameter, this is part of each command that repeats a run, so a
 * seed means the same scenario on other machines. */
static int adapt_to_machine(const struct cli *c, struct source *source, struct hunt *h, struct error *e) {
    struct run_options *o = &h->options;
    enum backend backend = backend_of(o->target, o->world, &o->hosts);
    if (backend == BACKEND_SIMULATOR || backend == BACKEND_HOSTS) return 0;
    const struct capability *row = capability_first(unrequested_fault(c, o));
    if (row && prepare_process(o, e)) return -1; /* the table must try it under the conditions of a run */
    const char *why = row ? row->machine_lacks(backend) : nullptr;
    if (!why) return 0;

    struct script_set set = {"power", "false"}, *slot = source->sets;
    const char *faults = sets_find(o->sets, o->sets_count, "faults");
    static char without_clock[256];
    snprintf(without_clock, sizeof without_clock, "-clock%s%s", faults ? "," : "", faults ? faults : "");
    if (row->bit == 1u << FAULT_CLOCK) set = (struct script_set){"faults", without_clock};
    while (slot < source->sets + o->sets_count && strcmp(slot->key, set.key) != 0) slot++;
    o->sets_count += slot == source->sets + o->sets_count;
    *slot = set;
    note_counts_add(&h->batch.notes, NOTE_FAULTS_LEFT_OUT,
                    text_printf("%s are left out (--set %s=%s): %s", row->name, set.key, set.value, why));
    return 0;
}

/* A generated scenario has this field itself. As a parameter, it is part of each command that repeats a run. */
static void add_early_stop(const struct cli *c, struct source *source, struct run_options *o) {
    if (!c->arguments_count || !o->target->file || sets_find(o->sets, o->sets_count, "early_stop")) return;
    struct script *s = run_load_script(o, &(struct error){""});
    if (s && !script_scenario(s)->settings[SETTING_EARLY_STOP])
        source->sets[o->sets_count++] = (struct script_set){"early_stop", "true"};
    script_free(s);
}

/* The generated tests of overload and the focused runs have fixed settings; see choose_row in draw/fixed_runs.lua. */
static bool leaves_out_overload(const struct cli *c, const struct run_options *o) {
    if (c->arguments_count || !o->target->runs_in_process || cli_real_time(c)) return false;
    size_t harmless = sets_find(o->sets, o->sets_count, "known_bugs") != nullptr;
    return o->sets_count > harmless && !sets_find(o->sets, o->sets_count, "overload") &&
           !sets_find(o->sets, o->sets_count, "focus");
}

static int prepare_hunt(const struct cli *c, struct source *source, struct hunt *h, struct error *e) {
    struct run_options *o = &h->options;
    *o = source_routed_options(source, &h->batch.request);
    o->seed = h->batch.seeds.first;
    o->report = cli_real_time(c) && !c->given[OPTION_NO_REPORT];
    if (choose_node_workload(c, source, h, e) || adapt_to_machine(c, source, h, e)) return -1;
    add_early_stop(c, source, o);
    if (!c->quiet) {
        fprintf(cli_out(c), "first seed %lu\n", o->seed);
        print_header(cli_out(c), o);
        json_t *program = o->hosts.names ? nullptr : target_program(o->target);
        if (program) fprintf(cli_out(c), "program  %s\n", program_text(program).text);
        json_decref(program);
        fflush(cli_out(c));
    }
    if (!c->arguments_count && c->given[OPTION_TIME] && !sets_find(o->sets, o->sets_count, "time"))
        print_fitted(cli_out(c),
                     "note     --time only moves the end of each run; --set time=%g also plans the faults for it\n",
                     (double)o->time_ns / 1e9);
    if (cli_check_write_option(c, o, e) || scenario_check(o, nullptr, e)) return -1;
    if (leaves_out_overload(c, o)) note_counts_add(&h->batch.notes, NOTE_NO_FOCUSED_RUNS, nullptr);
    if (prepare_process(o, e)) return -1;
    shard_add_input(c->shard, o);
    return shard_open(c->shard, cli_out(c), e) || ((c->given[OPTION_OUT] || cli_real_time(c)) && cli_check_rundb(c, e));
}

static int hunt_seeds(struct cli *c) {
    struct error e = {};
    struct source source;
    /* Without a scenario, tolerate unknown runs: a random scenario may test nothing, as when a fault has no effect. */
    struct hunt h = {.batch = cli_batch(c),
                     .keep_going = c->given[OPTION_KEEP_GOING],
                     .with_moments = true,
                     .stores_causes = true,
                     .with_reports = !c->given[OPTION_NO_REPORT],
                     .is_quiet = c->quiet,
                     .with_code_coverage = !c->given[OPTION_NO_COVERAGE],
                     .tolerates_unknown = c->arguments_count == 0,
                     .is_generated = c->arguments_count == 0};
    const char *write_path = c->given[OPTION_WRITE];
    if (!c->given[OPTION_SEEDS] && !c->given[OPTION_FOR])
        return cli_usage(c, "set a limit with --seeds A..B or --for SECONDS");
    if (!c->given[OPTION_SEEDS]) h.batch.seeds = (struct seed_range){1, SEED_MAX - 1};
    if (write_path && cli_real_time(c))
        return cli_usage(c, "--write needs a failure that can be reproduced, which only --world sim guarantees");
    if (write_path && c->given[OPTION_NO_SHRINK])
        return cli_usage(c, "--write begins with the shrunk run; remove --no-shrink");
    if (cli_source_load(&source, c->arguments_count ? c->arguments[0] : "anything", &e))
        return cli_fail(EXIT_USAGE, c, &e);
    int status = prepare_hunt(c, &source, &h, &e) ? cli_fail(EXIT_USAGE, c, &e)
                 : hunt_run(&h, &e)               ? cli_fail(EXIT_INTERNAL, c, &e)
                                                  : finish_hunt(c, &h);
    hunt_free(&h);
    scenario_source_free(&source);
    return status;
}

int command_hunt(struct cli *c) {
    return cli_run_shard(c, hunt_seeds);
}

int command_draw(struct cli *c) {
    struct error e = {};
    struct source source;
    struct buffer text = {};
    if (cli_source_load(&source, c->arguments_count ? c->arguments[0] : "anything", &e))
        return cli_fail(EXIT_USAGE, c, &e);
    struct run_request request = cli_request(c);
    struct run_options o = source_routed_options(&source, &request);
    if (!source.seed_known) o.seed = cli_random_seed();
    bool drawn = target_load(o.target, &e) && draw_scenario(&o, &text, &e);
    if (drawn) fputs((char *)text.data, stdout);
    if (run_steps_note(&o)) fprintf(stderr, "note     %s\n", run_steps_note(&o));
    if (!drawn) (void)scenario_check(&o, nullptr, &e); /* its error also says what the target accepts */
    buffer_free(&text);
    scenario_source_free(&source);
    return drawn ? EXIT_VALID : cli_fail(EXIT_USAGE, c, &e);
}
