/* harrow compare and harrow tradeoffs: run comparisons, and give their JSON to the modules in reports/compare/. Runs
 * that are not valid are reported prominently, because the figures of an incorrect system are not comparable. */
#include "harness/cli/cli.h"

#include <errno.h>

#include "base/file.h"
#include "base/secrets.h"
#include "harness/cli/excerpt.h"
#include "harness/search/compare/comparison.h"
#include "targets/node/catalogue.h"

#define MANY_OPERATIONS 2e7 /* several minutes of one processor */

/* Writing JSON removes its unprinted parts, so that comes last. */
static int write_result_files(const struct cli *c, const struct grid *s, json_t *root, struct error *e) {
    const char *folder = c->given[OPTION_OUT];
    struct error warning = {};
    json_object_set_new(json_object_get(root, UNPRINTED), "folder", result_text(folder));
    struct buffer masked = {};
    struct bytes text = secrets_hidden(s->points->common.scenario_text, &masked);
    json_object_set_new(json_object_get(root, UNPRINTED), "source",
                        json_stringn_nocheck((const char *)text.data, text.size));
    buffer_free(&masked);
    int failed = render_file(s->sweeps_count ? "compare.sweep.csv" : "compare.terminal.csv", root,
                             text_printf("%s/compare.csv", folder), nullptr, e) ||
                 render_file(s->sweeps_count ? "compare.sweep_page.write" : "compare.page.write", root,
                             text_printf("%s/compare.html", folder), &warning, e) ||
                 result_write_json(text_printf("%s/compare.json", folder), root, e);
    if (*warning.text) fprintf(cli_out(c), "note     %s\n", warning.text);
    if (!failed) fprintf(cli_out(c), "page     %s/compare.html\n", folder);
    return failed;
}

/* Returns the error if all runs were refused with the same one, such as a typo in a nemesis; or NULL. */
static const char *common_refusal(const struct grid *s) {
    const char *why = s->points->results->report.why;
    for (const struct compare *k = s->points; k < s->points + s->sweep.points_count; k++)
        for (const struct shared_result *r = k->results; r < k->results + compare_runs_count(k); r++)
            if (!r->reported || !r->report.refused || strcmp(r->report.why, why) != 0) return nullptr;
    return why;
}

static int print_results(const struct cli *c, const struct grid *s) {
    FILE *out = cli_out(c);
    struct error e = {};
    bool whole = !shard_is_part(c->shard); /* a shard has too few of the runs for a table */
    bool writes = whole && c->given[OPTION_OUT];
    if (common_refusal(s)) {
        error_set(&e, "%s", common_refusal(s));
        return cli_fail(EXIT_USAGE, c, &e);
    }

    uint64_t done = s->batch.totals.done;
    int status = compares_status(s->points, s->sweep.points_count);
    json_t *root = grid_json(s, c->json || writes || c->given[OPTION_CSV]);
    const char *form = c->given[OPTION_CSV] ? "csv" : c->verbose ? "whole" : "brief";
    bool cuts = cli_cuts_results(c) && !c->given[OPTION_CSV];
    json_object_set_new(json_object_get(root, UNPRINTED), "has_table",
                        json_boolean(whole && !c->json && !c->given[OPTION_CSV]));
    if (whole && !c->json)
        fputs(render_text(text_printf("compare.%s.%s", s->sweeps_count ? "sweep" : "terminal", form), root), stdout);
    fputs(render_text(cuts ? "compare.terminal.main_problems" : "compare.terminal.problems", root), out);
    if (!whole) fprintf(out, "%lu run%s recorded%s\n", done, plural(done), interrupt_count ? ", interrupted" : "");
    if (whole && interrupt_count) fprintf(out, "interrupted\n");
    if (writes && write_result_files(c, s, root, &e)) status = cli_write_failed(status, c, &e);
    cli_print_json(c, root);
    texts_free();
    return status;
}

/* Also checks that the folder is writable, so that an error is reported before the runs start. */
static int make_output_folder(const char *path, struct error *e) {
    char *file = xformat("%s/compare.csv", path);
    int failed =
        folder_make_parents(file)
            ? error_set(e, "cannot create the directory %s: %s; choose another one with --out", path, strerror(errno))
            : result_check_writable(file, e);
    free(file);
    return failed;
}

static void print_heading(const struct cli *c, const struct grid *s) {
    const struct compare *k = s->points;
    FILE *out = cli_out(c);
    fprintf(out, "%s in the %s", k->source->name, world_names[k->sides[0].options.world]);
    if (k->worlds) fprintf(out, " and the %s", world_names[k->sides[1].options.world]);
    fprintf(out, " world, seeds %lu..%lu", k->seeds.first, k->seeds.last);
    if (k->sweep) {
        double operations = s->choices.operations * compare_runs_count(k);
        fprintf(out, ", %u runs", s->sweep.points_count * compare_runs_count(k));
        print_sets(out, c->sets, c->sets_count, c->number[OPTION_TIME]);
        fputc('\n', out);
        print_lines(out, s->sweep.method, (struct excerpt){"", SIZE_MAX, SIZE_MAX});
        if (operations > MANY_OPERATIONS)
            fprintf(out, "note     up to %.0f million operations will take long; a shorter --time helps\n",
                    operations / 1e6);
    } else {
        print_sets(out, k->common.sets, k->common.sets_count, c->number[OPTION_TIME]);
        if (c->given[OPTION_WARMUP])
            fprintf(out, ", excluding the first %.3g s", (double)c->number[OPTION_WARMUP] / 1e9);
        fputc('\n', out);
    }
    fflush(out);
}

static int prepare_grid(struct grid *s, struct cli *c, struct error *e) {
    const char *out = c->given[OPTION_OUT];
    if (c->json && c->given[OPTION_CSV])
        return error_set(e, "--json and --csv both write to standard output; use only one of them");
    if (shard_is_part(c->shard) && (c->json || c->given[OPTION_CSV]))
        return error_set(e, "a shard has only some of the metrics; leave out --json and --csv, and merge the shards");
    if (s->worlds && c->given[OPTION_WORLD] && !c->given[OPTION_HOSTS])
        return error_set(e, "--world and --worlds both choose the world; use only one of them");
    if (grid_prepare(s, e)) return -1;
    if (out && make_output_folder(out, e)) return -1;
    if (cli_real_time(c) && cli_check_rundb(c, e)) return -1;
    if (!c->quiet && !shard_is_part(c->shard)) print_heading(c, s);
    return 0;
}

static int compare_targets(struct cli *c) {
    struct error e = {};
    const char *names = cli_text(c, OPTION_TARGETS, cli_text(c, OPTION_TARGET, protocol_names()));
    struct grid s = {cli_batch(c), c->arguments[0], names, c->sweeps, c->sweeps_count, c->given[OPTION_WORLDS]};
    int status = prepare_grid(&s, c, &e)                            ? cli_fail(EXIT_USAGE, c, &e)
                 : compares_run(s.points, s.sweep.points_count, &e) ? cli_fail(EXIT_INTERNAL, c, &e)
                                                                    : print_results(c, &s);
    grid_free(&s);
    return status;
}

int command_compare(struct cli *c) {
    return cli_run_shard(c, compare_targets);
}

static int print_answers(const struct cli *c, const struct study *s) {
    const char *folder = cli_rundb_path(c);
    struct error e = {};
    json_t *root = study_json(s);
    int status = compares_status(s->compares, s->count);
    if (!c->json && !c->quiet)
        fputs(render_text(c->verbose ? "compare.tradeoffs.whole" : "compare.tradeoffs.brief", root), stdout);
    fputs(render_text("compare.terminal.problems", root), cli_out(c));
    if (render_file("compare.tradeoffs.write", root, text_printf("%s/tradeoffs.html", folder), nullptr, &e) ||
        result_write_json(text_printf("%s/tradeoffs.json", folder), root, &e))
        status = cli_write_failed(status, c, &e);
    else
        fprintf(cli_out(c), "page     %s/tradeoffs.html\n", folder);
    cli_print_json(c, root);
    return status;
}

int command_tradeoffs(struct cli *c) {
    struct study s = {cli_batch(c)};
    struct error e = {};
    int status;
    if (study_prepare(&s, c->given[OPTION_TARGETS], &e) || make_output_folder(cli_rundb_path(c), &e))
        status = cli_fail(EXIT_USAGE, c, &e);
    else if (compares_run(s.compares, s.count, &e))
        status = cli_fail(EXIT_INTERNAL, c, &e);
    else if (interrupt_count)
        status = cli_fail(EXIT_UNKNOWN, c, &(struct error){"interrupted; no page was written"});
    else
        status = print_answers(c, &s);
    study_free(&s);
    return status;
}
