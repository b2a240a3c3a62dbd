/* harrow index: writes one page that lists all stored runs, hunts and tests. Hunts and suites store only their failing
 * runs, so each also appends a summary line to the file journal.jsonl. */
#include "harness/cli/cli.h"

#include <math.h>
#include <stdlib.h>
#include <time.h>

static FILE *open_journal(const struct cli *c, const char *mode) {
    char *database = xformat("%s/harrow.db", cli_rundb_path(c)), *path = xformat("%s/journal.jsonl", cli_rundb_path(c));
    FILE *journal = access(database, F_OK) == 0 ? fopen(path, mode) : NULL;
    free(database);
    free(path);
    return journal;
}

static json_t *new_journal_row(const struct cli *c, const char *file, const char *why, double seconds) {
    char started[32];
    strftime(started, sizeof started, "%FT%TZ", gmtime(&(time_t){time(NULL) - (time_t)seconds}));
    return json_pack("{s:s, s:s, s:s, s:o, s:o, s:f}", "version", HARROW_VERSION, "kind", c->command->name,
                     "started_at", started, "file", json_text(file), "why", json_text(why), "wall_seconds", seconds);
}

/* Appends the row to the journal, if there is a run database, and frees the row. */
static void append_to_journal(const struct cli *c, json_t *row) {
    FILE *journal = open_journal(c, "a");
    if (journal) {
        json_dumpf(row, journal, JSON_COMPACT | JSON_REAL_PRECISION(6));
        fputc('\n', journal);
        fclose(journal);
    }
    json_decref(row);
}

void cli_log_error(const struct cli *c, const char *file, const char *why) {
    json_t *row = new_journal_row(c, file, why, 0);
    json_object_set_new(row, "state", json_string("failed")); /* the state of a run that ended with an error */
    append_to_journal(c, row);
}

void cli_log_search(const struct cli *c, const struct run_options *o, const struct search_result *r) {
    char *settings = run_settings(o);
    json_t *row = new_journal_row(c, o->scenario_name, r->why, r->seconds);
    json_object_set_new(row, "target", json_text(o->target));
    json_object_set_new(row, "world", json_text(o->world));
    json_object_set_new(row, "settings", json_text(settings));
    json_object_set_new(row, "verdict", json_text(verdict_name(r->verdict)));
    json_object_set_new(row, "seeds", json_integer((json_int_t)r->seeds));
    json_object_set_new(row, "run", json_text(r->run));
    if (r->shrunk && *r->shrunk) json_object_set_new(row, "shrunk", json_text(r->shrunk));
    if (r->figures) json_object_set_new(row, "figures", r->figures);
    append_to_journal(c, row);
    free(settings);
}

/* Returns the rows of the journal. Skips lines that a full disk has truncated. */
static json_t *read_journal(const struct cli *c) {
    json_t *rows = json_array();
    FILE *journal = open_journal(c, "r");
    char *line = NULL;
    for (size_t size = 0; journal && getline(&line, &size, journal) > 0;)
        json_array_append_new(rows, json_loads(line, 0, NULL));
    if (journal) fclose(journal);
    free(line);
    return rows;
}

/* Maps each run that a journal row links to onto that row's verdict, so that the index lists the run only once. */
static json_t *verdicts_of_linked_runs(const json_t *rows) {
    json_t *verdicts = json_object();
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        json_t *verdict = json_object_get(row, "verdict");
        json_object_set(verdicts, json_string_at(row, "run"), verdict);
        json_object_set(verdicts, json_string_at(row, "shrunk"), verdict);
    }
    return verdicts;
}

static json_t *measure_stored_run(struct rundb *s, const struct run_info *info) {
    struct history *h = history_new();
    struct measured m;
    json_t *figures = rundb_load(s, info->run, h, &(struct error){""}) ? NULL : json_object();
    uint64_t main_ns = run_info_main_ns(info), start_ns = history_start_ns(h, main_ns);
    if (figures) measure_run(&(struct measure_input){.history = h, .warmup_ns = start_ns, .main_ns = main_ns}, &m);
    for (size_t i = 0; figures && i < KEY_FIGURES; i++) {
        struct compare_row row = compare_key_figure(i);
        double value = compare_value(&row, &m);
        if (!isnan(value)) json_object_set_new(figures, row.metric, json_real(value));
    }
    history_free(h);
    return figures;
}

/* Returns the key figures of a valid run, and caches them in its folder. Returns NULL for other runs. */
static json_t *stored_figures(struct rundb *s, const struct run_info *info) {
    char folder[4096];
    if (strcmp(info->verdict, "valid") != 0 || rundb_run_folder(s, info->run, folder, sizeof folder, NULL)) return NULL;
    char *path = xformat("%s/figures-2.json", folder); /* figures.json has the first edition of the figures */
    json_t *figures = json_load_file(path, 0, NULL);
    if (!figures && (figures = measure_stored_run(s, info))) result_write_json(path, figures, NULL);
    free(path);
    return figures;
}

int cli_write_index(const struct cli *c, struct error *e) {
    struct run_info *runs = NULL;
    size_t count = 0;
    struct rundb *s = cli_open_rundb(c, true, e);
    int failed = !s || rundb_list(s, &runs, &count, e);
    if (!failed) {
        json_t *rows = read_journal(c), *linked = verdicts_of_linked_runs(rows);
        for (size_t i = count; i-- > 0;) {
            const char *verdict = json_string_at(linked, runs[i].run);
            if (verdict && strcmp(verdict, runs[i].verdict) == 0) continue;
            json_t *row = cli_run_json(&runs[i]), *figures = stored_figures(s, &runs[i]);
            if (figures) json_object_set_new(row, "figures", figures);
            json_array_append_new(rows, row);
        }
        failed = report_index(cli_rundb_path(c), rows, e);
        json_decref(linked);
        json_decref(rows);
        run_infos_free(runs, count);
    }
    if (!failed) fprintf(cli_out(c), "index    %s/index.html\n", cli_rundb_path(c));
    rundb_close(s);
    return failed;
}

int command_index(struct cli *c) {
    struct error e = {{0}};
    return cli_write_index(c, &e) ? cli_fail(EXIT_USAGE, c, &e) : EXIT_VALID;
}
