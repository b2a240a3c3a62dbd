/* harrow hunt: runs a hunt and prints its result. In simulated time, it repeats the lowest failing seed to store the
 * run and its report, and then shrinks it. In real time, runs cannot be repeated, so every run is stored. */
#include "harness/cli/cli.h"

#include <stdlib.h>

#include "base/file.h"
#include "nemesis/filesystem/filesystem.h"

static void show_progress(void *line, const struct hunt *h) {
    double elapsed = progress_line_seconds(line);
    uint64_t count = h->seeds.last - h->seeds.first + 1;
    if (shard_is_part(h->shard)) count = count / h->shard->count + 1;
    char left[48] = "";
    if (h->for_ns)
        snprintf(left, sizeof left, ", %.0f s left", (double)h->for_ns / 1e9 - elapsed);
    else if (h->runs)
        snprintf(left, sizeof left, ", %.0f s left", elapsed / (double)h->runs * (double)(count - h->runs));
    progress_line_text(line, "%lu seeds, %.0f per minute, %lu failed%s", h->runs,
                       (double)h->runs / (elapsed > 0 ? elapsed : 1) * 60, h->failed, left);
}

static const struct pool_report *first_failure(const struct hunt *h) {
    return h->failures_count ? &h->failures[0] : NULL;
}

/* Writes the trace of the stored failure into its folder. If it does not repeat, prints where two runs differ. */
static void write_failure_trace(const struct cli *c, struct run_options o, const char *run, bool repeatable) {
    struct error e = {{0}};
    struct run_result result = {0};
    struct runner *runner = runner_new();
    uint64_t lines = 0;
    char *folder = xformat("%s/%s", cli_rundb_path(c), run), *path = xformat("%s/" TRACE_FILE, folder);
    o.rundb = NULL;
    if (*run) folder_make_parents(path); /* a run without a report has no folder yet */
    if (!repeatable)
        repeat_to_find_difference(cli_out(c), &o, *run ? folder : NULL);
    else if (*run && run_traced(runner, &o, path, &lines, &result, &e))
        fprintf(stderr, "harrow hunt: cannot write the trace: %s\n", e.text);
    const char *cut = o.interrupted && *o.interrupted ? ", interrupted" : "";
    if (lines) fprintf(cli_out(c), "trace    %s (%lu lines%s)\n", path, lines, cut);
    run_result_free(&result);
    runner_free(runner);
    free(folder);
    free(path);
}

static struct run_options failing_options(const struct hunt *h) {
    struct run_options o = h->options;
    o.seed = h->seeds.first + first_failure(h)->index;
    return o;
}

/* Prints the failure from the worker's report, without repeating the run. */
static void show_failure(const struct cli *c, const struct hunt *h, struct run_result *result) {
    const struct pool_report *f = first_failure(h);
    struct run_options o = failing_options(h);
    *result = (struct run_result){.verdict = f->verdict, .why = xstrdup(f->why)};
    snprintf(result->run_id, sizeof result->run_id, "%s", f->run);
    char *report = cli_report_path(c, f->run);
    if (report) snprintf(result->report_path, sizeof result->report_path, "%s", report);
    free(report);
    FILE *out = cli_out(c);
    fprintf(out, "\nseed %lu\n", o.seed);
    print_result(out, result, &o, true);
}

/* Repeats the failing seed, stores the run and prints it. Returns false if the two runs differ. */
static bool run_failure_again(const struct cli *c, const struct hunt *h, struct run_result *result) {
    bool repeatable = true;
    struct error e = {{0}};
    struct run_options o = failing_options(h);
    bool is_quick = target_of(o.target)->runs_in_process;
    o.interrupted = repetition_interrupts(&o);
    o.report = !c->given[OPTION_NO_REPORT];
    o.rundb = cli_open_rundb(c, false, &e);
    if (!o.rundb) fprintf(stderr, "harrow hunt: cannot store the failing run: %s\n", e.text);
    int status = run_once(&o, result, &e);
    if (status || (!is_quick && interrupt_count)) {
        if (status) cli_fail(status, c, &e);
        if (!status) run_result_free(result);
        show_failure(c, h, result);
    } else {
        FILE *out = cli_out(c);
        const struct pool_report *f = first_failure(h);
        bool hashed = !is_quick; /* bundled targets are hunted without a hash */
        repeatable =
            hashed ? result->trace_hash == f->trace_hash : result->events == f->events && result->verdict == f->verdict;
        if (!repeatable)
            fprintf(out, "\nwarning: two runs with seed %lu differ; %s\n", o.seed,
                    hashed ? "this failure is not reproducible, so harrow does not look for a smaller run"
                           : "this is a bug in harrow, please report it");
        struct buffer drawn = {0};
        fprintf(out, "\nseed %lu\n", o.seed);
        if (!c->quiet && draw_scenario(&o, &drawn, NULL)) fprintf(out, "%s\n", (char *)drawn.data);
        buffer_free(&drawn);
        print_result(out, result, &o, c->quiet);
        write_failure_trace(c, o, result->run_id, repeatable);
    }
    rundb_close(o.rundb);
    return repeatable;
}

static int hunt_exit_status(const struct hunt *h) {
    for (size_t i = 0; i < h->failures_count; i++)
        if (h->failures[i].verdict == VERDICT_INVALID) return EXIT_INVALID;
    if (h->failed) return first_failure(h)->crashed ? EXIT_INTERNAL : EXIT_USAGE;
    return cli_verdict_status(hunt_verdict(h));
}

static void print_causes(const struct hunt *h, FILE *out) {
    const char *cause;
    const json_t *first;
    fprintf(out, "%lu seed%s failed:\n", h->failed, plural(h->failed));
    json_object_foreach(h->causes, cause, first) {
        fprintf(out, "  seed %lld", json_integer_at(first, "seed"));
        if (json_integer_at(first, "count") > 1)
            fprintf(out, " and %lld more like it", json_integer_at(first, "count") - 1);
        fprintf(out, ": %s\n", json_string_at(first, "why"));
    }
}

static void print_coverage(const struct hunt *h, FILE *out) {
    json_t *all = h->moments, *runs;
    const char *moment;
    size_t never = 0;
    json_object_foreach(all, moment, runs) {
        if (json_integer_value(runs) == 0)
            fprintf(out, "%s  %s\n", never++ ? "" : "never happened, so not tested:\n", moment);
    }
    if (!never && json_object_size(all)) fprintf(out, "every marked moment happened (%zu)\n", json_object_size(all));
}

static void print_unknown_seeds(const struct hunt *h, FILE *out) {
    const char *reason;
    const json_t *group;
    fprintf(out, "%lu seed%s undecided (verdict unknown):\n", h->unknown, h->unknown == 1 ? " is" : "s are");
    json_object_foreach(h->reasons, reason, group) {
        fprintf(out, "%7lld  %s\n", json_integer_at(group, "count"), reason);
        fprintf(out, "         seed %lld: %s\n", json_integer_at(group, "seed"), json_string_at(group, "why"));
    }
}

static void print_verdict(const struct hunt *h, FILE *out) {
    for (size_t i = 0; i < json_array_size(h->untested); i++)
        fprintf(out, "%s  %s\n", i ? "" : "not tested:\n", json_string_value(json_array_get(h->untested, i)));
    fprintf(out, "verdict  %s: no seed failed\n", cli_verdict_text(hunt_verdict(h), out));
    if (*hunt_why_unknown(h)) fprintf(out, "why      %s\n", hunt_why_unknown(h));
}

static void print_summary(const struct cli *c, const struct hunt *h) {
    FILE *out = cli_out(c);
    double minutes = h->wall_seconds / 60;
    fprintf(out, "%lu seed%s from %lu in %.1f s: %.0f per minute, %.0f events/s, %lu operations ok\n", h->runs,
            plural(h->runs), h->seeds.first, h->wall_seconds, minutes > 0 ? (double)h->runs / minutes : 0,
            h->wall_seconds > 0 ? (double)h->events / h->wall_seconds : 0, h->ops_ok);
    findings_print(out, h->findings);
    if (interrupt_count) fprintf(out, "interrupted\n");
    if (h->failed) print_causes(h, out);
    if (!c->quiet && (!h->failed || c->given[OPTION_KEEP_GOING])) print_coverage(h, out);
    if (h->unknown) print_unknown_seeds(h, out);
    if (!h->failed) print_verdict(h, out);
    fflush(out); /* show the summary now: repeating and shrinking may take long, or fail */
}

static json_t *failures_json(const struct hunt *h) {
    json_t *array = json_array();
    for (size_t i = 0; i < h->failures_count; i++) {
        const struct pool_report *f = &h->failures[i];
        struct run_options o = h->options;
        o.seed = h->seeds.first + f->index;
        char *replay = run_replay_command(&o);
        json_array_append_new(array, json_pack("{s:I, s:o, s:o, s:s}", "seed", (json_int_t)o.seed, "check",
                                               json_text(f->check), "why", json_text(f->why), "replay", replay));
        free(replay);
    }
    return array;
}

static void print_json(const struct cli *c, const struct hunt *h, const struct run_result *stored, json_t *shrunk) {
    const struct pool_report *f = first_failure(h);
    json_t *root = json_object();
    json_object_set_new(root, "scenario", json_text(h->options.scenario_name));
    json_object_set_new(root, "target", json_text(h->options.target));
    json_object_set_new(root, "mutant", json_text_or_null(h->options.mutant));
    json_object_set_new(root, "verdict", json_text(verdict_name(hunt_verdict(h))));
    json_object_set_new(root, "seeds_run", json_integer((json_int_t)h->runs));
    json_object_set_new(root, "seeds_unknown", json_integer((json_int_t)h->unknown));
    json_object_set_new(root, "seeds_failed", json_integer((json_int_t)h->failed));
    json_object_set_new(root, "failures", failures_json(h));
    json_object_set(root, "causes", h->causes);
    json_object_set(root, "unknown_reasons", h->reasons);
    json_object_set_new(root, "findings", h->findings ? json_incref(h->findings) : json_array());
    json_object_set(root, "untested", h->untested);
    json_object_set(root, "moments", h->moments);
    json_object_set_new(root, "first_failure_seed",
                        f ? json_integer((json_int_t)(h->seeds.first + f->index)) : json_null());
    json_object_set_new(root, "wall_seconds", json_real(h->wall_seconds));
    json_object_set_new(root, "events", json_integer((json_int_t)h->events));
    json_object_set_new(root, "schedules_per_minute",
                        json_real(h->wall_seconds > 0 ? (double)h->runs / h->wall_seconds * 60 : 0));
    json_object_set_new(root, "interrupted", json_boolean(interrupt_count));
    json_object_set_new(root, "run", json_text_or_null(stored->run_id));
    json_object_set_new(root, "report", json_text_or_null(stored->report_path));
    json_object_set_new(root, "shrunk", json_text_or_null(json_string_at(shrunk, "replay")));
    json_object_set(root, "shrinking", shrunk ? shrunk : json_null());
    cli_print_json(c, root);
}

/* Runs the first seed again, and warns if the two runs differ. A third-party program in simulated time may do
 * something that harrow does not control, and then its failures are not reproducible. */
static void repeat_first_seed(const struct cli *c, const struct hunt *h) {
    struct run_result result = {0};
    struct error e;
    if (run_once(&h->options, &result, &e) == 0 && result.trace_hash != h->first_hash && !interrupt_count) {
        fprintf(cli_out(c),
                "warning: two runs with seed %lu differ, so failures of this target may not be reproducible\n",
                h->options.seed);
        repeat_to_find_difference(cli_out(c), &h->options, NULL);
    }
    run_result_free(&result);
}

static int finish_hunt(const struct cli *c, const struct hunt *h) {
    struct error e = {{0}};
    struct run_result stored = {0};
    json_t *shrunk = NULL;
    int status = hunt_exit_status(h), failed = 0;
    const struct pool_report *f = first_failure(h);
    print_summary(c, h);
    if (c->given[OPTION_JUNIT] && hunt_write_junit(h, c->given[OPTION_JUNIT], &e))
        status = cli_write_failed(status, c, &e);
    if (f && (f->crashed || f->refused)) {
        show_failure(c, h, &stored);
        error_set(&e, "%s", f->why);
        if (f->refused) cli_fail(status, c, &e);
    } else if (f && (cli_real_time(c) || interrupt_count > 1)) {
        show_failure(c, h, &stored);
    } else if (f) {
        struct run_options o = failing_options(h);
        bool repeatable = run_failure_again(c, h, &stored);
        char *folder = *stored.run_id ? xformat("%s/%s", cli_rundb_path(c), stored.run_id) : NULL;
        if (!interrupt_count && repeatable && !c->given[OPTION_NO_SHRINK])
            failed = cli_shrink(c, &o, folder, &shrunk, &e);
        free(folder);
        if (failed) status = cli_write_failed(status, c, &e);
    }
    if (!f && !target_of(h->options.target)->runs_in_process && !cli_real_time(c) && h->first_hash)
        repeat_first_seed(c, h);
    cli_log_search(c, &h->options,
                   &(struct search_result){hunt_verdict(h), h->runs, h->wall_seconds, f ? f->why : hunt_why_unknown(h),
                                           stored.run_id, .shrunk = json_string_at(shrunk, "run")});
    cli_warn_if_rundb_large(c);
    if (c->json) print_json(c, h, &stored, shrunk);
    json_decref(shrunk);
    run_result_free(&stored);
    return status;
}

static int check_scenario(const struct cli *c, const struct hunt *h, struct error *e) {
    struct script *script;
    if (cli_source_check(&h->options, &script, e)) return -1;
    const char *note = cli_size_warning(script_scenario(script), h->options.target);
    if (note) fprintf(cli_out(c), "note     %s\n", note);
    script_free(script);
    return 0;
}

static int open_shard(const struct cli *c, const struct run_options *o, struct error *e) {
    shard_add_input(c->shard, o);
    return shard_open(c->shard, cli_out(c), e);
}

static int hunt_and_print(const struct cli *c, struct hunt *h) {
    struct error e = {{0}};
    struct progress_line line;
    h->options.report = cli_real_time(c) && !c->given[OPTION_NO_REPORT];
    h->progress = show_progress;
    h->progress_ctx = &line;
    progress_line_start(&line, c);
    catch_interrupts();
    int failed = hunt_run(h, &e);
    progress_line_clear(&line);
    h->progress_ctx = NULL;
    return failed ? cli_fail(EXIT_INTERNAL, c, &e) : finish_hunt(c, h);
}

static const char *set_value(const struct run_options *o, const char *key) {
    for (size_t i = 0; i < o->sets_count; i++)
        if (strcmp(o->sets[i].key, key) == 0) return o->sets[i].value;
    return NULL;
}

/* Adds the parameter `workload`, which the default scenario needs for a node program. */
static int choose_node_workload(const struct cli *c, struct source *source, struct run_options *o, struct error *e) {
    if (c->arguments_count || !target_of(o->target)->is_program) return 0;
    if (!set_value(o, "workload")) {
        const char *found = cli_prepare_process(o, e) ? NULL : hunt_find_workload(o, e);
        if (!found) return -1;
        source->sets[o->sets_count++] = (struct script_set){"workload", found};
        fprintf(cli_out(c), "note     the node serves the workload %s; --set workload=NAME chooses another\n", found);
    }
    if (!set_value(o, "faults"))
        fprintf(cli_out(c), "note     no node is killed; --set faults=any,kill,power adds that\n");
    return 0;
}

/* Turns off the default scenario's power losses if the nodes are processes and FUSE is missing. As a parameter, this is
 * part of each command that repeats a run, so a seed means the same scenario on other machines. */
static void adapt_to_fuse(const struct cli *c, struct source *source, struct run_options *o) {
    const struct target *t = target_of(o->target);
    const char *faults = set_value(o, "faults");
    if (c->arguments_count || o->hosts.names || t->is_program || (t->runs_in_process && !cli_real_time(c))) return;
    const char *why = set_value(o, "power") || (faults && strstr(faults, "power")) ? NULL : filesystem_unavailable();
    if (!why) return;
    source->sets[o->sets_count++] = (struct script_set){"power", "false"};
    fprintf(cli_out(c), "note     power losses are left out (--set power=false): %s\n", why);
}

static int hunt_seeds(struct cli *c) {
    struct error e = {{0}};
    struct source source;
    /* Without a scenario, tolerate unknown runs: a random scenario may test nothing, as when a fault has no effect. */
    struct hunt h = {.seeds = {1, SEED_MAX - 1},
                     .rundb_path = cli_rundb_path(c),
                     .jobs = cli_jobs(c),
                     .for_ns = c->number[OPTION_FOR],
                     .keep_going = c->given[OPTION_KEEP_GOING],
                     .shard = c->shard,
                     .with_coverage = true,
                     .tolerates_unknown = c->arguments_count == 0};
    const char *write_path = c->given[OPTION_WRITE];
    if (!c->given[OPTION_SEEDS] && !c->given[OPTION_FOR])
        return cli_usage(c, "set a limit with --seeds A..B or --for SECONDS");
    if (c->given[OPTION_SEEDS]) h.seeds = c->seeds;
    if (write_path && cli_real_time(c))
        return cli_usage(c, "--write needs a failure that can be reproduced, which only --world sim guarantees");
    if (write_path && c->given[OPTION_NO_SHRINK])
        return cli_usage(c, "--write saves the shrunk run; remove --no-shrink");
    if (cli_source_load(&source, c->arguments_count ? c->arguments[0] : "anything", &e))
        return cli_fail(EXIT_USAGE, c, &e);
    h.options = cli_source_options(&source, c);
    h.options.seed = h.seeds.first;
    adapt_to_fuse(c, &source, &h.options);
    int status = EXIT_USAGE, failed = choose_node_workload(c, &source, &h.options, &e);
    if (!failed && !c->quiet) {
        fprintf(cli_out(c), "first seed %lu\n", h.seeds.first);
        print_header(cli_out(c), &h.options);
        fflush(cli_out(c));
    }
    bool stores = c->given[OPTION_OUT] || cli_real_time(c);
    if (failed || cli_check_write_option(c, &h.options, &e) || check_scenario(c, &h, &e) ||
        cli_prepare_process(&h.options, &e) || open_shard(c, &h.options, &e) || (stores && cli_check_rundb(c, &e))) {
        cli_fail(status, c, &e);
    } else {
        status = hunt_and_print(c, &h);
    }
    hunt_free(&h);
    cli_source_free(&source);
    return status;
}

int command_hunt(struct cli *c) {
    return cli_run_shard(c, hunt_seeds);
}
