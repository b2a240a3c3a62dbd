/* harrow compare and harrow tradeoffs: run comparisons, and print and write their results. Runs that are not valid are
 * reported prominently, because the figures of an incorrect system are not comparable. */
#include "harness/cli/cli.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "harness/search/compare/compare.h"
#include "targets/node/catalogue.h"

#define TABLE_COLUMNS 100u
#define MANY_OPERATIONS 2e7 /* several minutes of one processor */
#define NOT_VALID_SHOWN_MAX 10u

/* Also checks that the folder is writable, so that an error is reported before the runs start. */
static int make_output_folder(const char *path, struct error *e) {
    if (mkdir(path, 0755) != 0 && errno != EEXIST)
        return error_set(e, "cannot create the folder %s: %s; choose another one with --out", path, strerror(errno));
    char *probe = xformat("%s/compare.csv", path);
    int failed = result_check_writable(probe, e);
    free(probe);
    return failed;
}

static void print_csv(const struct sweep *w, struct buffer *out) {
    if (w->axes_count)
        sweep_print_csv(w, out);
    else
        compare_print_csv(w->points, out);
}

static int write_result_files(const struct cli *c, const struct sweep *w, json_t *root, struct error *e) {
    const char *folder = c->given[OPTION_OUT];
    struct buffer csv = {0};
    struct error warning = {{0}};
    char *json_path = xformat("%s/compare.json", folder), *csv_path = xformat("%s/compare.csv", folder);
    print_csv(w, &csv);
    int failed =
        file_replace(csv_path, &csv, e) || result_write_json(json_path, root, e) ||
        (w->axes_count ? sweep_write_page(w, folder, &warning, e) : compare_write_page(w->points, folder, &warning, e));
    if (*warning.text) fprintf(cli_out(c), "note     %s\n", warning.text);
    if (!failed) fprintf(cli_out(c), "page     %s/compare.html\n", folder);
    buffer_free(&csv);
    free(csv_path);
    free(json_path);
    return failed ? -1 : 0;
}

/* Breaks long lines at spaces, and indents their continuations. */
static void wrap_lines(struct buffer *text) {
    struct buffer out = {0};
    for (const char *word = (const char *)text->data, *line = word; *word;) {
        int size = (int)strcspn(word + 1, " \n") + 1;
        if (*word == '\n') line = word + 1;
        if (*word == ' ' && word + size - line > TABLE_COLUMNS) {
            buffer_printf(&out, "\n ");
            line = word - 1;
        }
        buffer_printf(&out, "%.*s", size, word);
        word += size;
    }
    buffer_free(text);
    *text = out;
}

static void print_tables(const struct cli *c, const struct sweep *w) {
    struct buffer text = {0};
    if (c->given[OPTION_CSV]) {
        print_csv(w, &text);
    } else if (!c->json && w->axes_count) {
        sweep_print_tables(w, TABLE_COLUMNS, &text);
        if (w->axes[0].is_load) buffer_printf(&text, "\n");
        sweep_print_answer(w, &text);
    } else if (!c->json) {
        compare_print_answer(w->points, &text);
        wrap_lines(&text);
        buffer_printf(&text, "\n");
        compare_print_table(w->points, TABLE_COLUMNS, &text);
    }
    if (text.size) printf("%.*s", (int)text.size, (char *)text.data);
    buffer_free(&text);
}

struct run_tally {
    uint32_t runs, slow, not_valid;
    const json_t *first_slow;
    struct {
        const json_t *target, *run;
    } shown[NOT_VALID_SHOWN_MAX]; /* the first that are not valid */
};

static void tally_runs(struct run_tally *t, const json_t *comparison) {
    size_t i, n;
    const json_t *target, *run;
    json_array_foreach(json_object_get(comparison, "targets"), i, target) {
        json_array_foreach(json_object_get(target, "runs"), n, run) {
            t->runs++;
            if (json_true_at(run, "slow")) {
                if (t->slow++ == 0) t->first_slow = run;
            } else if (cli_parse_verdict(json_text_at(run, "verdict")) != VERDICT_VALID &&
                       t->not_valid++ < NOT_VALID_SHOWN_MAX) {
                t->shown[t->not_valid - 1].target = target;
                t->shown[t->not_valid - 1].run = run;
            }
        }
    }
}

/* `root` is a comparison, or has an array of them under `key`. */
static void print_runs_not_valid(FILE *out, const json_t *root, const char *key, bool with_slow) {
    struct run_tally t = {0};
    const json_t *list = json_object_get(root, key);
    tally_runs(&t, root);
    for (size_t i = 0; i < json_array_size(list); i++) tally_runs(&t, json_array_get(list, i));
    if (t.slow && with_slow)
        fprintf(out,
                "\nnote     %u run%s missed the scenario's limits on speed, which a sweep allows. The first:\n"
                "         %s\n         %s\n",
                t.slow, plural(t.slow), json_text_at(t.first_slow, "why"), json_text_at(t.first_slow, "replay"));
    if (t.not_valid)
        fprintf(out, "\nNOT A FAIR COMPARISON: %u of %u runs are not valid, so their figures are not comparable.\n",
                t.not_valid, t.runs);
    for (uint32_t i = 0; i < t.not_valid && i < NOT_VALID_SHOWN_MAX; i++) {
        const json_t *run = t.shown[i].run;
        const char *verdict = json_text_at(run, "verdict");
        fprintf(out, "  %s, seed %lld: %s: %s\n      %s\n", json_text_at(t.shown[i].target, "name"),
                json_integer_at(run, "seed"),
                strcmp(verdict, "none") == 0 ? "no run" : cli_verdict_text(cli_parse_verdict(verdict), out),
                json_text_at(run, "why"), json_text_at(run, "replay"));
    }
    if (t.not_valid > NOT_VALID_SHOWN_MAX) fprintf(out, "  and %u more\n", t.not_valid - NOT_VALID_SHOWN_MAX);
}

static int print_results(const struct cli *c, const struct grid *s) {
    FILE *out = cli_out(c);
    struct error e = {{0}};
    bool whole = !shard_is_part(c->shard); /* a shard has too few of the runs for a table */
    bool writes = whole && c->given[OPTION_OUT];
    uint64_t done = s->batch.totals.done;
    int status = compares_status(s->points, s->sweep.points_count);
    json_t *root = grid_json(s, c->json || writes);
    if (whole) print_tables(c, &s->sweep);
    print_runs_not_valid(out, root, "points", whole);
    if (!whole) fprintf(out, "%lu run%s recorded%s\n", done, plural(done), interrupt_count ? ", interrupted" : "");
    if (whole && interrupt_count) fprintf(out, "interrupted\n");
    cli_print_json(c, json_copy(root)); /* the file does not get the key "shards" */
    if (writes && write_result_files(c, &s->sweep, root, &e)) status = cli_write_failed(status, c, &e);
    json_decref(root);
    return status;
}

static void print_heading(const struct cli *c, const struct grid *s) {
    const struct compare *k = s->points;
    FILE *out = cli_out(c);
    fprintf(out, "%s in the %s world, seeds %lu..%lu", k->source->name, k->common.world, k->seeds.first, k->seeds.last);
    if (k->in_sweep) {
        double operations = s->choices.operations * compare_runs_count(k);
        fprintf(out, ", %u runs", s->sweep.points_count * compare_runs_count(k));
        print_sets(out, c->sets, c->sets_count);
        fprintf(out, "\n%seach figure: median of all runs; * overloaded; ! a run is not valid\n", s->sweep.method);
        if (operations > MANY_OPERATIONS)
            fprintf(out, "note     up to %.0f million operations will take long; a shorter --time helps\n",
                    operations / 1e6);
    } else {
        print_sets(out, k->common.sets, k->common.sets_count);
        if (c->given[OPTION_WARMUP])
            fprintf(out, ", excluding the first %.3g s", (double)c->number[OPTION_WARMUP] / 1e9);
        else
            fprintf(out, ", excluding the start of each run");
        fprintf(
            out,
            "\neach figure: median  minimum..maximum of all runs; availability is measured in windows of %.1f s\n\n",
            (double)MEASURE_WINDOW_NS / 1e9);
    }
    fflush(out);
}

static int prepare_grid(struct grid *s, struct cli *c, struct error *e) {
    const char *out = c->given[OPTION_OUT];
    if (c->json && c->given[OPTION_CSV])
        return error_set(e, "--json and --csv both write to standard output; use only one of them");
    if (shard_is_part(c->shard) && (c->json || c->given[OPTION_CSV]))
        return error_set(e, "a shard has only some of the figures; leave out --json and --csv, and merge the shards");
    if (grid_prepare(s, e)) return -1;
    if (out && make_output_folder(out, e)) return -1;
    if (cli_real_time(c) && cli_check_rundb(c, e)) return -1;
    if (!c->quiet && !shard_is_part(c->shard)) print_heading(c, s);
    return 0;
}

static int compare_targets(struct cli *c) {
    struct error e = {{0}};
    const char *names = cli_text(c, OPTION_TARGETS, cli_text(c, OPTION_TARGET, protocol_names()));
    struct grid s = {cli_batch(c), c->arguments[0], names, c->sweeps, c->sweeps_count};
    int status = prepare_grid(&s, c, &e) ? cli_fail(EXIT_USAGE, c, &e)
                 : grid_run(&s, &e)      ? cli_fail(EXIT_INTERNAL, c, &e)
                                         : print_results(c, &s);
    grid_free(&s);
    return status;
}

int command_compare(struct cli *c) {
    return cli_run_shard(c, compare_targets);
}

static int print_answers(const struct cli *c, const struct study *s) {
    const char *folder = cli_rundb_path(c);
    char *json_path = xformat("%s/tradeoffs.json", folder);
    struct buffer text = {0};
    struct error e = {{0}};
    json_t *root = study_json(s);
    int status = compares_status(s->compares, s->count);
    tradeoffs_print(&s->tradeoffs, &text);
    if (!c->json && !c->quiet) printf("%s\n", (char *)text.data);
    print_runs_not_valid(cli_out(c), root, "comparisons", false);
    if (result_write_json(json_path, root, &e) || tradeoffs_write_page(&s->tradeoffs, folder, &e))
        status = cli_write_failed(status, c, &e);
    else
        fprintf(cli_out(c), "page     %s/tradeoffs.html\n", folder);
    cli_print_json(c, root);
    buffer_free(&text);
    free(json_path);
    return status;
}

int command_tradeoffs(struct cli *c) {
    struct study s = {cli_batch(c)};
    struct error e = {{0}};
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
