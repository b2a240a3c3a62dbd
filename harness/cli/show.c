/* harrow show and harrow report: present a stored run as text, as JSON or as a page. */
#include "harness/cli/cli.h"

#include <math.h>
#include <stdlib.h>

#include "harness/run/judge/judge.h"
#include "harness/run/result/services.h"
#include "history/member_samples.h"

#define OPS_SHOWN_DEFAULT 20u

struct stored_run {
    struct rundb *rundb;
    struct run_info info;
    struct history *history;
    struct check_row *rows;
    size_t rows_count;
    struct check_result *checks;
};

static int load_run(struct cli *c, size_t argument, bool read_only, struct stored_run *r, struct error *e) {
    r->rundb = store_find_run(cli_rundb_path(c), c->arguments[argument], read_only, &r->info, e);
    if (!r->rundb) return -1;
    r->history = history_new();
    if (rundb_load(r->rundb, r->info.run, r->history, e)) return -1;
    if (rundb_checks(r->rundb, r->info.run, &r->rows, &r->rows_count, e)) return -1;
    r->checks = run_checks_of_rows(r->rows, r->rows_count);
    return 0;
}

static void free_run(struct stored_run *r) {
    if (r->checks) run_checks_free(r->checks, r->rows_count);
    check_rows_free(r->rows, r->rows_count);
    history_free(r->history);
    run_info_free(&r->info);
    if (r->rundb) rundb_close(r->rundb);
}

static void print_run_info(const struct run_info *i) {
    print_fitted(stdout, "run       %s, started %s, %s\n", i->run, i->started_at, i->state);
    print_fitted(stdout, "scenario  %s on %s%s%s in the %s world, %u node%s, seed %lu\n", i->scenario_path, i->target,
                 *i->mutant ? " with mutant " : "", i->mutant, i->world, run_info_nodes(i), plural(run_info_nodes(i)),
                 i->seed);
    if (strcmp(i->state, "done") == 0)
        print_fitted(stdout, "duration  %.1f simulated seconds in %.2f s; %lu events, trace hash %016lx\n",
                     i->virtual_seconds, i->wall_seconds, i->events, i->trace_hash);
}

static void add_causes(const struct stored_run *r, json_t *root) {
    struct cause *all;
    json_t *ids = json_array();
    for (size_t i = 0, count = causes_of_checks(r->checks, r->rows_count, &all); i < count; i++) {
        json_array_append_new(ids, json_text_or_null(cause_title(all[i].text) ? all[i].text : nullptr));
    }
    json_object_set_new(root, "cause_ids", ids);
    free(all);
}

static void print_causes(const struct stored_run *r) {
    struct cause *all;
    for (size_t i = 0, count = causes_of_checks(r->checks, r->rows_count, &all); i < count; i++) {
        struct cause_text label = cause_label(all[i].text);
        if (count == 1)
            print_fitted(stdout, "cause     %s\n", label.text);
        else
            print_fitted(stdout, "cause %-3zu %s%s\n", i + 1, label.text, i ? "" : "; the run stands for this one");
    }
    free(all);
}

static void print_operation_table(const struct stored_run *r) {
    struct buffer table = {};
    report_operation_table(&(struct report_input){&r->info, r->history, .main_ns = run_info_main_ns(&r->info)}, &table);
    print_fitted(stdout, "\n%s", (const char *)table.data);
    buffer_free(&table);
}

static void print_failure_reasons(const struct stored_run *r) {
    struct failures f;
    failures_find(r->history, FUNCTION_NONE, &f);
    print_failures(stdout, &f, OP_FAIL, r->info.ops_fail);
    print_failures(stdout, &f, OP_INFO, r->info.ops_info);
    failures_free(&f);
}

static void print_faults(const struct history *h) {
    if (h->faults_count == 0) return;
    printf("\n%9s %9s  %-24s %18s  %s\n", "from s", "to s", "fault", "affected/offered", "where");
    for (uint32_t i = 0; i < h->faults_count; i++) {
        const struct fault_record *f = &h->faults[i];
        char end[24] = "open", evidence[48];
        if (f->end_ns != UINT64_MAX) snprintf(end, sizeof end, "%.3f", (double)f->end_ns / 1e9);
        snprintf(evidence, sizeof evidence, "%lu/%lu", f->affected, f->offered);
        printf("%9.3f %9s  %-24s %18s  %s\n", (double)f->start_ns / 1e9, end, history_text(h, f->name), evidence,
               history_text(h, f->detail));
    }
}

static void print_ops(const struct history *h, uint32_t shown) {
    uint32_t count = h->count < shown ? h->count : shown, first = h->count - count;
    if (count == 0) return;
    uint32_t *ops = xmalloc(count * sizeof *ops);
    for (uint32_t i = 0; i < count; i++) ops[i] = first + i;
    struct buffer text = {};
    check_print_ops(h, ops, count, &text);
    printf("\n%s %u of %u operation%s\n%.*s", first ? "the last" : "all", count, h->count, plural(h->count),
           (int)text.size, text.data ? (const char *)text.data : "");
    buffer_free(&text);
    free(ops);
}

static struct report_input input_of(const struct stored_run *r) {
    return (struct report_input){.run = &r->info,
                                 .history = r->history,
                                 .checks = r->checks,
                                 .checks_count = r->rows_count,
                                 .nodes = run_info_nodes(&r->info),
                                 .main_ns = run_info_main_ns(&r->info),
                                 .rundb = r->rundb};
}

static void print_outages(const struct stored_run *r) {
    struct report_input in = input_of(r);
    char *text = report_outages_text(&in);
    if (text) print_fitted(stdout, "\n%s", text);
    free(text);
}

static void print_verdict(const struct cli *c, const struct stored_run *r) {
    struct report_input in = input_of(r);
    struct failure_story story = report_story(&in);
    printf("verdict   %s\n", cli_verdict_text(cli_parse_verdict(r->info.verdict), stdout));
    print_why(c, "why       ", deciding_check(r->checks, r->rows_count), r->info.detail, &story);
    story_free(&story);
}

static void show_text(struct cli *c, const struct stored_run *r) {
    print_run_info(&r->info);
    if (*r->info.verdict) print_verdict(c, r);
    print_causes(r);
    if (c->verbose)
        print_checks(c, r->checks, r->rows_count, SHOW_ALL);
    else
        print_explanations(c, r->checks, r->rows_count, false);
    print_outages(r);
    print_operation_table(r);
    print_failure_reasons(r);
    if (c->verbose) print_faults(r->history);
    json_t *changes = history_changes(r->history);
    report_changes(stdout, changes, SIZE_MAX);
    json_decref(changes);
    json_t *lost_files = lost_files_json(r->history), *findings = findings_json(r->history);
    print_lost_files(stdout, lost_files, SIZE_MAX);
    findings_print(stdout, findings);
    json_decref(lost_files);
    json_decref(findings);
    struct buffer plot = {};
    report_terminal_plot(r->history, run_info_main_ns(&r->info), &plot);
    printf("\n%.*s", (int)plot.size, plot.data ? (const char *)plot.data : "");
    buffer_free(&plot);
    print_ops(r->history, (uint32_t)cli_number(c, OPTION_OPS, c->verbose ? OPS_SHOWN_DEFAULT : 0));
    if (!c->verbose) puts("more      --verbose adds the checks, the faults and the last operations");
    struct run_options o;
    struct stored_options *stored = run_options_of(&r->info, &o, nullptr);
    if (!stored) return;
    char *replay = run_replay_command(&o);
    printf("replay    %s\n", replay);
    free(replay);
    stored_options_free(stored);
}

static void show_json(const struct cli *c, const struct stored_run *r) {
    json_t *root = cli_run_json(&r->info), *checks = json_array();
    for (size_t i = 0; i < r->rows_count; i++)
        json_array_append_new(checks,
                              json_pack("{s:o, s:s, s:o}", "name", json_text(r->checks[i].name), "verdict",
                                        verdict_name(r->checks[i].verdict), "detail", json_text(r->checks[i].detail)));
    for (size_t i = 0; i < r->rows_count; i++)
        json_add_location(json_array_get(checks, i), r->checks[i].lies_in, r->checks[i].seen_through);
    json_object_set_new(root, "checks", checks);
    add_causes(r, root);
    json_object_set_new(root, "findings", findings_json(r->history));
    json_object_set_new(root, "operations", json_integer(r->history->count));
    cli_print_json(c, root);
}

int command_show(struct cli *c) {
    struct error e = {};
    struct stored_run r = {};
    int status = EXIT_VALID;
    if (load_run(c, 0, true, &r, &e))
        status = cli_fail(EXIT_USAGE, c, &e);
    else if (c->json)
        show_json(c, &r);
    else
        show_text(c, &r);
    free_run(&r);
    return status;
}

static int parse_span(const char *text, const struct run_info *info, struct span *out, struct error *e) {
    const char *dots = strstr(text, "..");
    char from[32];
    snprintf(from, sizeof from, "%.*s", dots ? (int)(dots - text) : 0, text);
    bool zero = from[strspn(from, "0.")] == 0;
    if (!dots || (!zero && parse_seconds(from, &out->start_ns)) || parse_seconds(dots + 2, &out->end_ns) ||
        out->start_ns + NS_PER_MS > out->end_ns)
        return error_set(e, "--span cannot be \"%s\"; it takes a start and a later end in seconds, such as 120..135",
                         text);
    if (info->virtual_seconds > 0 && (double)out->start_ns / 1e9 >= info->virtual_seconds)
        return error_set(e, "--span %s begins after the end of the run, which lasted %.1f s", text,
                         info->virtual_seconds);
    return 0;
}

/* Returns the summary of the baseline that a suite has compared the run with, or NULL. */
static json_t *baseline_of(const struct stored_run *r) {
    char folder[4000];
    if (rundb_run_folder(r->rundb, r->info.run, folder, sizeof folder, nullptr)) return nullptr;
    return json_load_file(text_printf("%s/" BASELINE_SUMMARY_FILE, folder), 0, nullptr);
}

/* A baseline of an earlier release omits the metrics that have no value. */
static void add_missing_figures(json_t *baseline, const json_t *summary) {
    json_t *figures = json_object_get(baseline, "figures"), *all = json_object_get(summary, "figures");
    for (void *at = json_object_iter(all); at; at = json_object_iter_next(all, at))
        if (!json_object_get(figures, json_object_iter_key(at)))
            json_object_set_new(figures, json_object_iter_key(at), json_null());
}

/* The runs of a report share one threshold. Beside a baseline it is the baseline's, since a slower run has a higher
 * default. */
static struct threshold shared_threshold(const struct cli *c, const struct stored_run *runs) {
    struct threshold shared = {};
    for (size_t i = 0; i < c->arguments_count; i++) {
        struct report_input in = input_of(&runs[i]);
        json_t *baseline = baseline_of(&runs[i]);
        json_t *changes = json_object_get(baseline, "changes"); /* a run of an earlier release has none */
        double recorded_ms = json_number_at(changes ? changes : baseline, "late_after_ms");
        struct threshold recorded = {(uint64_t)llround(1e6 * recorded_ms), THRESHOLD_SET};
        shared = threshold_of_both(shared, recorded.ns ? recorded : latency_threshold(&in));
        json_decref(baseline);
    }
    return shared;
}

static json_t *latency_summaries(const struct cli *c, const struct stored_run *runs) {
    struct threshold threshold = shared_threshold(c, runs);
    json_t *summaries = json_array();
    for (size_t i = 0; i < c->arguments_count; i++) {
        struct report_input in = input_of(&runs[i]);
        in.threshold = threshold;
        json_t *summary = latency_summary(&in), *baseline = baseline_of(&runs[i]);
        if (baseline) {
            add_missing_figures(baseline, summary);
            json_object_set_new(summary, "baseline", baseline);
        }
        json_array_append_new(summaries, summary);
    }
    return summaries;
}

/* Returns what a latency report says about a run besides its figures. */
static json_t *origin_of(const struct stored_run *r) {
    struct run_options o;
    struct stored_options *stored = run_options_of(&r->info, &o, nullptr);
    char *settings = stored ? run_settings(&o) : nullptr;
    json_t *origin = json_pack("{s:o, s:o*, s:o*}", "settings", json_text(settings), "replay",
                               stored ? replay_command_json(&o, o.seed) : nullptr, "baseline", baseline_of(r));
    stored_options_free(stored);
    free(settings);
    return origin;
}

/* Writes and prints a latency report. */
static int write_latency_report(const struct cli *c, const struct stored_run *runs, const struct report_input *in,
                                struct error *warning, struct error *e) {
    json_t *origins = json_array();
    struct buffer command = {};
    buffer_printf(&command, "harrow report");
    for (size_t i = 0; i < c->arguments_count; i++) {
        json_array_append_new(origins, origin_of(&runs[i]));
        buffer_printf(&command, " %s", runs[i].info.run);
    }
    if (c->given[OPTION_OUT]) run_add_option(&command, "--out", c->given[OPTION_OUT]);
    buffer_printf(&command, " --latency");
    json_t *report = json_pack("{s:o, s:b, s:o}", "command", json_string_nocheck((char *)command.data), "verbose",
                               c->verbose, "runs", origins);
    int failed = report_latency(in, report, warning, e);
    if (!failed) fputs(render_text("latency.text", report), cli_out(c));
    json_decref(report);
    buffer_free(&command);
    return failed;
}

/* Writes a latency report or the report of a span into a subfolder of the first run. */
static int write_extra_report(const struct cli *c, const struct stored_run *runs, struct span span, char *path,
                              size_t size, struct error *warning, struct error *e) {
    char folder[4000], *name = span.end_ns ? xformat("%s/span-%s", runs->info.run, c->given[OPTION_SPAN])
                                           : xformat("%s/latency", runs->info.run);
    struct report_input in[ARGUMENTS_MAX];
    struct threshold threshold = span.end_ns ? (struct threshold){} : shared_threshold(c, runs);
    for (size_t i = 0; i < c->arguments_count; i++) {
        in[i] = input_of(&runs[i]);
        in[i].folder = folder;
        in[i].span = span;
        in[i].threshold = threshold;
        in[i].rundb = runs[i].rundb;
    }
    int failed = rundb_run_folder(runs->rundb, name, folder, sizeof folder, e);
    snprintf(path, size, "%s/latency.html", folder);
    failed = failed ||
             (span.end_ns ? report_html(in, path, size, warning, e) : write_latency_report(c, runs, in, warning, e));
    free(name);
    return failed;
}

int command_report(struct cli *c) {
    struct error e = {}, warning = {};
    struct span span = {};
    char path[4096];
    bool latency = c->given[OPTION_LATENCY];
    int status = EXIT_VALID, failed = 0;
    if (!latency && c->arguments_count > 1)
        return cli_usage(c, "unexpected argument \"%s\": only --latency takes several runs", c->arguments[1]);
    if (latency && c->given[OPTION_SPAN])
        return cli_usage(c, "--latency and --span write different pages; use one of them");
    struct stored_run *r = xcalloc(c->arguments_count, sizeof *r);
    for (size_t i = 0; i < c->arguments_count && !failed; i++) failed = load_run(c, i, false, &r[i], &e);
    if (failed || (c->given[OPTION_SPAN] && parse_span(c->given[OPTION_SPAN], &r->info, &span, &e))) {
        status = cli_fail(EXIT_USAGE, c, &e);
    } else if (latency || span.end_ns ? write_extra_report(c, r, span, path, sizeof path, &warning, &e)
                                      : run_write_report(r->rundb, &r->info, r->history, r->checks, r->rows_count, path,
                                                         sizeof path, &warning, &e)) {
        status = cli_write_failed(status, c, &e);
    } else {
        json_t *latencies = latency && c->json ? latency_summaries(c, r) : nullptr;
        if (*warning.text) fprintf(cli_out(c), "note     %s\n", warning.text);
        fprintf(cli_out(c), "report   %s\n", path);
        cli_print_json(
            c, json_pack("{s:s, s:o, s:o*}", "run", r->info.run, "report", json_text(path), "latency", latencies));
    }
    for (size_t i = 0; i < c->arguments_count; i++) free_run(&r[i]);
    free(r);
    return status;
}
