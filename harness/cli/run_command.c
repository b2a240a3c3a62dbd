/* harrow run: runs a scenario once, checks and stores the run, and writes its report. */
#include "harness/cli/cli.h"

#include <malloc.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"

static void show_progress(void *unused, double fraction, const struct history *h) {
    if (fraction < 1)
        progress_show("%.0f %% of the run: %u operation%s, %u fault%s", fraction * 100, h->count, plural(h->count),
                      h->faults_count, plural(h->faults_count));
    else
        progress_show("finishing the run, checking %u operation%s, and writing the report", h->count, plural(h->count));
}

static void print_violation(void *cli, uint64_t time_ns, const char *check, const char *detail) {
    const struct cli *c = cli;
    FILE *out = cli_out(c);
    print_fitted(out, "violation found at %.1f s: %s: %.*s\n", ns_to_seconds(time_ns), check,
                 (int)strcspn(detail, "\n"), detail);
    if (c->given[OPTION_HOSTS])
        fputs("    the verdict is still unknown if a host is lost or late before the end\n", out);
    if (!c->given[OPTION_FAIL_FAST])
        fputs("    the run goes on; ^C ends it with a report, as --fail-fast would\n", out);
    fflush(out);
}

/* Runs and stores the scenario with a trace, and compares further runs with it. */
static int run_repeatedly(struct cli *c, const struct run_options *o, struct run_result *result,
                          struct repeats *repeats, struct error *e) {
    struct runner *runner = runner_new();
    char *written = xformat("%s/trace-%lx.txt", cli_rundb_path(c), cli_random_seed()); /* our pid is not unique */
    int status = run_traced(runner, o, written, &(struct traced){}, result, e);
    char *folder = xformat("%s/%s", cli_rundb_path(c), result->run_id), *path = xformat("%s/" TRACE_FILE, folder);
    runner_free(runner);
    bool stood_still = status == 0 && findings_first(result->findings, FINDING_STANDSTILL); /* so would each run */
    if (status == 0 && *result->run_id && folder_make_parents(path) == 0 && rename(written, path) == 0)
        *repeats = repeat_run(o, folder, result->trace_hash, stood_still ? 1 : c->number[OPTION_REPEAT]);
    unlink(written);
    free(written);
    free(folder);
    free(path);
    return status;
}

static void print_next_command(const struct cli *c, const struct run_result *r) {
    if (r->verdict != VERDICT_INVALID || !*r->run_id || c->quiet || !cli_cuts_results(c)) return;
    struct buffer command = {};
    buffer_printf(&command, "harrow explain %s", r->run_id);
    if (c->given[OPTION_OUT]) run_add_option(&command, "--out", c->given[OPTION_OUT]);
    fprintf(cli_out(c), "next     %.*s  # finds the cause\n", (int)command.size, (const char *)command.data);
    buffer_free(&command);
}

static int run_and_print(struct cli *c, struct run_options *o) {
    struct error e = {};
    FILE *out = cli_out(c);
    o->progress = show_progress;
    o->progress_ctx = c;
    if (!c->quiet) o->on_violation = print_violation;
    progress_show("preparing and starting the nodes");
    catch_interrupts();
    struct run_result result;
    struct repeats repeats = {};
    bool repeated = c->given[OPTION_REPEAT];
    int status = repeated ? run_repeatedly(c, o, &result, &repeats, &e) : run_once(o, &result, &e);
    if (status == EXIT_USAGE && interrupt_count) status = EXIT_UNKNOWN; /* the run could not begin */
    if (status) return cli_fail(status, c, &e);
    status = verdict_status(result.verdict);
    print_result(c, &result, o, c->quiet);
    if (!world_is_real_time(o->world)) print_next_command(c, &result); /* `explain` must repeat the run */
    if (result.is_regression && result.verdict != VERDICT_INVALID)
        print_fitted(out,
                     "note     one seed does not show a fix; `harrow test` runs all seeds of this regression test\n");
    if (repeated) repeats_print(out, &repeats);
    bool unfinished = repeats.runs < c->number[OPTION_REPEAT];
    if (unfinished && interrupt_count)
        fprintf(out, "interrupted after %lu of %lu runs, so it is unknown whether all are the same\n", repeats.runs,
                c->number[OPTION_REPEAT]);
    if (unfinished && findings_first(result.findings, FINDING_STANDSTILL))
        fprintf(out, "note     harrow does not repeat a run in which simulated time stood still\n");
    if (status == EXIT_VALID && unfinished) status = EXIT_UNKNOWN;
    if (status == EXIT_VALID && o->report && !*result.report_path && !interrupt_count) status = EXIT_USAGE;
    if (repeats.first_hash != repeats.last_hash) status = EXIT_INTERNAL;
    if (c->json) print_result_json(&result, o, repeated ? &repeats : nullptr);
    free(repeats.difference);
    run_result_free(&result);
    return status;
}

/* The run, its checks and its report each free large arrays. After the first, glibc would keep such memory in its heap,
 * which raises the peak of a long run by a tenth. A batch of short runs gains from that, so this is only for one. */
static void return_large_blocks(void) {
#ifdef M_MMAP_THRESHOLD
    mallopt(M_MMAP_THRESHOLD, 1 << 20);
#endif
}

int command_run(struct cli *c) {
    return_large_blocks();
    struct error e = {};
    struct source source;
    if (cli_source_load(&source, c->arguments[0], &e)) return cli_fail(EXIT_USAGE, c, &e);
    struct run_request request = cli_request(c);
    struct run_options o = source_routed_options(&source, &request);
    if (c->given[OPTION_REPEAT] && world_is_real_time(o.world)) {
        scenario_source_free(&source);
        return cli_usage(c, "--repeat needs --world sim, because runs in real time always differ");
    }
    if (!source.seed_known) o.seed = cli_random_seed();
    FILE *out = cli_out(c);
    fprintf(out, "seed %lu\n", o.seed);
    if (!c->quiet) print_header(out, &o);
    fflush(out);
    int status;
    /* Load the scenario first, so that a mistake in it creates no run database. */
    if (scenario_check(&o, nullptr, &e) || prepare_process(&o, &e) || !(o.rundb = cli_open_rundb(c, false, &e))) {
        status = cli_fail(EXIT_USAGE, c, &e);
    } else {
        o.report = !c->given[OPTION_NO_REPORT];
        status = run_and_print(c, &o);
        rundb_close(o.rundb);
        cli_warn_if_rundb_large(c);
    }
    scenario_source_free(&source);
    return status;
}
