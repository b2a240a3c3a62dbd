/* harrow compare: checks the command line, runs the comparison, and prints and writes its results. */
#include "harness/search/compare/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#define TABLE_COLUMNS 100u
#define MANY_OPERATIONS 2e7 /* several minutes of one processor */

int make_output_folder(const char *path, struct error *e) {
    if (mkdir(path, 0755) != 0 && errno != EEXIST)
        return error_set(e, "cannot create the folder %s: %s; choose another one with --out", path, strerror(errno));
    char *probe = xformat("%s/compare.csv", path);
    int failed = cli_check_writable(probe, e);
    free(probe);
    return failed;
}

static void print_csv(const struct sweep *w, struct buffer *out) {
    if (w->axes_count)
        sweep_print_csv(w, out);
    else
        compare_print_csv(w->points, out);
}

static int write_result_files(const struct grid *s, struct error *e) {
    const struct compare *k = s->points[0];
    const char *folder = k->c->given[OPTION_OUT];
    struct buffer csv = {0};
    struct error warning = {{0}};
    json_t *root = grid_json(s);
    char *json_path = xformat("%s/compare.json", folder), *csv_path = xformat("%s/compare.csv", folder);
    print_csv(&s->sweep, &csv);
    int failed = file_replace(csv_path, &csv, e) || result_write_json(json_path, root, e) ||
                 (s->sweep.axes_count ? sweep_write_page(&s->sweep, folder, &warning, e)
                                      : compare_write_page(&k->comparison, folder, &warning, e));
    if (*warning.text) fprintf(cli_out(k->c), "note     %s\n", warning.text);
    if (!failed) fprintf(cli_out(k->c), "page     %s/compare.html\n", folder);
    buffer_free(&csv);
    free(csv_path);
    free(json_path);
    json_decref(root);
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

static void print_slow_runs(const struct sweep *w, FILE *out) {
    const struct compared_run *first = NULL;
    uint32_t count = 0;
    for (const struct comparison *c = w->points; c < w->points + w->points_count; c++)
        for (const struct compared_target *t = c->targets; t < c->targets + c->targets_count; t++)
            for (const struct compared_run *run = t->runs; run < t->runs + t->runs_count; run++)
                if (run->slow && count++ == 0) first = run;
    if (first)
        fprintf(out,
                "\nnote     %u run%s missed the scenario's limits on speed, which a sweep allows. The first:\n"
                "         %s\n         %s\n",
                count, plural(count), first->why, first->replay);
}

static int print_results(const struct grid *s) {
    const struct compare *k = s->points[0];
    FILE *out = cli_out(k->c);
    struct buffer text = {0};
    struct error e = {{0}};
    int status = compares_status(s->points, s->sweep.points_count);
    if (k->c->given[OPTION_CSV]) {
        print_csv(&s->sweep, &text);
    } else if (!k->c->json && s->sweep.axes_count) {
        sweep_print_tables(&s->sweep, TABLE_COLUMNS, &text);
        if (s->sweep.axes[0].is_load) buffer_printf(&text, "\n");
        sweep_print_answer(&s->sweep, &text);
    } else if (!k->c->json) {
        compare_print_answer(&k->comparison, &text);
        wrap_lines(&text);
        buffer_printf(&text, "\n");
        compare_print_table(&k->comparison, TABLE_COLUMNS, &text);
    }
    if (text.size) printf("%.*s", (int)text.size, (char *)text.data);
    print_slow_runs(&s->sweep, out);
    compares_print_not_valid(s->points, s->sweep.points_count, out);
    if (interrupt_count) fprintf(out, "interrupted\n");
    if (k->c->json) cli_print_json(k->c, grid_json(s));
    if (k->c->given[OPTION_OUT] && write_result_files(s, &e)) status = cli_write_failed(status, k->c, &e);
    buffer_free(&text);
    return status;
}

/* A shard has too few of the runs for a table. */
static int print_shard_results(const struct grid *s) {
    FILE *out = cli_out(&s->cli);
    uint32_t runs = 0;
    for (struct compare *const *k = s->points; k < s->points + s->sweep.points_count; k++)
        for (uint32_t i = 0; i < compare_runs_count(*k); i++) runs += (*k)->results[i].reported;
    compares_print_not_valid(s->points, s->sweep.points_count, out);
    fprintf(out, "%u run%s recorded%s\n", runs, plural(runs), interrupt_count ? ", interrupted" : "");
    return compares_status(s->points, s->sweep.points_count);
}

static void print_heading(const struct compare *k) {
    FILE *out = cli_out(k->c);
    if (k->c->quiet) return;
    fprintf(out, "%s in the %s world, seeds %lu..%lu", k->source->name, k->sides[0].options.world, k->seeds.first,
            k->seeds.last);
    for (size_t i = 0; i < k->common.sets_count; i++)
        fprintf(out, "%s%s=%s", i ? " " : ", with ", k->common.sets[i].key, k->common.sets[i].value);
    if (k->c->given[OPTION_WARMUP])
        fprintf(out, ", excluding the first %.3g s", (double)k->c->number[OPTION_WARMUP] / 1e9);
    else
        fprintf(out, ", excluding the start of each run");
    fprintf(out,
            "\n"
            "each figure: median  minimum..maximum of all runs; availability is measured in windows of %.1f s\n\n",
            (double)MEASURE_WINDOW_NS / 1e9);
    fflush(out);
}

static void print_sweep_heading(const struct grid *s) {
    const struct compare *k = s->points[0];
    FILE *out = cli_out(k->c);
    double operations = s->choices.operations * compare_runs_count(k);
    if (k->c->quiet) return;
    fprintf(out, "%s in the %s world, seeds %lu..%lu, %u runs", k->source->name, k->common.world, k->seeds.first,
            k->seeds.last, s->sweep.points_count * compare_runs_count(k));
    for (size_t i = 0; i < s->cli.sets_count; i++)
        fprintf(out, "%s%s=%s", i ? " " : ", with ", s->cli.sets[i].key, s->cli.sets[i].value);
    fprintf(out, "\n%seach figure: median of all runs; * overloaded; ! a run is not valid\n", s->sweep.method);
    if (operations > MANY_OPERATIONS)
        fprintf(out, "note     up to %.0f million operations will take long; a shorter --time helps\n",
                operations / 1e6);
    fflush(out);
}

static int prepare_grid(struct grid *s, struct cli *c, struct error *e) {
    const char *out = c->given[OPTION_OUT];
    if (c->json && c->given[OPTION_CSV])
        return error_set(e, "--json and --csv both write to standard output; use only one of them");
    if (shard_is_part(c->shard) && (c->json || c->given[OPTION_CSV]))
        return error_set(e, "a shard has only some of the figures; leave out --json and --csv, and merge the shards");
    if (grid_prepare(s, c, e)) return -1;
    const struct compare *k = s->points[0];
    if (c->shard) c->shard->group = k->sides_count; /* all targets run a seed on the same machine */
    for (uint32_t i = 0; i < k->sides_count; i++) shard_add_input(c->shard, &k->sides[i].options);
    if (shard_open(c->shard, cli_out(c), e)) return -1;
    if (out && make_output_folder(out, e)) return -1;
    return cli_real_time(c) ? cli_check_rundb(c, e) : 0;
}

static int compare_targets(struct cli *c) {
    struct error e = {{0}};
    struct grid s = {0};
    int status = EXIT_USAGE;
    if (prepare_grid(&s, c, &e)) {
        cli_fail(status, c, &e);
    } else {
        bool is_part = shard_is_part(c->shard);
        if (!is_part && s.sweep.axes_count) print_sweep_heading(&s);
        if (!is_part && !s.sweep.axes_count) print_heading(s.points[0]);
        if (grid_run(&s, &e))
            status = cli_fail(EXIT_INTERNAL, c, &e);
        else
            status = is_part ? print_shard_results(&s) : print_results(&s);
    }
    grid_free(&s);
    return status;
}

int command_compare(struct cli *c) {
    return cli_run_shard(c, compare_targets);
}
