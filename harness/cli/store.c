/* The commands on the whole store. harrow runs lists the stored runs that the options select, and harrow runs prune
 * removes them. harrow index writes one page that lists all stored runs, hunts and tests. Hunts and suites store only
 * their failing runs, so each also appends a summary line to the file journal.jsonl. */
#include "harness/cli/cli.h"

#include <errno.h>
#include <libgen.h>
#include <math.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "base/file.h"

#define RUNDB_LARGE_BYTES (UINT64_C(5) << 30)
/* A disk with less room than this cannot take even a short run with its report. */
#define ROOM_BYTES_MIN (UINT64_C(1) << 20)
#define ROOM_FILES_MIN 16u

const char *cli_rundb_path(const struct cli *c) {
    return cli_text(c, OPTION_OUT, "store");
}

struct rundb *cli_open_rundb(const struct cli *c, bool read_only, struct error *e) {
    return rundb_open(cli_rundb_path(c), read_only, e);
}

int cli_check_rundb(const struct cli *c, struct error *e) {
    struct rundb *s = cli_open_rundb(c, false, e);
    rundb_close(s);
    return s ? 0 : -1;
}

const char *cli_existing_output(const struct cli *c) {
    char *path = strdupa(cli_rundb_path(c));
    while (access(path, F_OK) && errno == ENOENT && strcmp(path, ".") != 0) path = dirname(path);
    return text_printf("%s", path);
}

/* Some file systems report no size, or no number of files. */
bool cli_disk_is_full(const struct cli *c) {
    struct statvfs fs;
    if (statvfs(cli_existing_output(c), &fs) || fs.f_flag & ST_RDONLY) return false;
    return (fs.f_blocks && (uint64_t)fs.f_bavail * fs.f_frsize < ROOM_BYTES_MIN) ||
           (fs.f_files && fs.f_favail < ROOM_FILES_MIN);
}

json_t *cli_run_json(const struct run_info *r) {
    struct run_options options;
    struct stored_options *stored = run_options_of(r, &options, nullptr);
    char *settings = stored ? run_settings(&options) : nullptr, *build = run_build(r);
    stored_options_free(stored);
    json_t *o = json_object();
    json_object_set_new(o, "run", json_text(r->run));
    json_object_set_new(o, "scenario", json_text(r->scenario));
    json_object_set_new(o, "target", json_text(r->target));
    json_object_set_new(o, "world", json_text(r->world));
    json_object_set_new(o, "mutant", json_text_or_null(r->mutant));
    json_object_set_new(o, "seed", json_integer((json_int_t)r->seed));
    json_object_set_new(o, "state", json_text(r->state));
    json_object_set_new(o, "verdict", json_text_or_null(r->verdict));
    json_object_set_new(o, "why", json_text(r->detail));
    json_object_set_new(o, "started_at", json_text(r->started_at));
    json_object_set_new(o, "ops",
                        json_pack("{s:I, s:I, s:I}", "ok", (json_int_t)r->ops_ok, "fail", (json_int_t)r->ops_fail,
                                  "info", (json_int_t)r->ops_info));
    json_object_set_new(o, "faults", json_integer((json_int_t)r->faults));
    json_object_set_new(o, "virtual_seconds", json_real(r->virtual_seconds));
    json_object_set_new(o, "wall_seconds", json_real(r->wall_seconds));
    json_object_set_new(o, "events", json_integer((json_int_t)r->events));
    json_object_set_new(o, "trace_hash", json_sprintf("%016lx", r->trace_hash));
    json_object_set_new(o, "file", json_text(r->scenario_path));
    json_object_set_new(o, "settings", result_text(settings ? settings : ""));
    json_object_set_new(o, "version", json_text(HARROW_VERSION));
    json_object_set_new(o, "build", json_text_or_null(build));
    free(build);
    free(settings);
    return o;
}

/* Returns the verdict of a run, or its state if it has no verdict. */
static const char *run_outcome(const struct run_info *r) {
    return strcmp(r->state, "done") == 0 && *r->verdict ? r->verdict : r->state;
}

static uint64_t bytes_of_run(const struct cli *c, const struct run_info *r) {
    char *folder = xformat("%s/%s", cli_rundb_path(c), r->run);
    uint64_t bytes = folder_bytes(folder);
    free(folder);
    return bytes;
}

static bool fits_filter(const struct cli *c, enum option option, const char *value) {
    return !c->given[option] || strcmp(c->given[option], value) == 0;
}

/* ./a.lua and a.lua are the same file, but ./raft is not raft. */
static struct bytes name_of(const char *target) {
    size_t size = third_party_name_size(target);
    size_t skipped = strncmp(target, "./", 2) == 0 && strcspn(target + 2, "./") < size - 2 ? 2 : 0;
    return bytes_of(target + skipped, size - skipped);
}

/* Returns an object with the values of these sets, and those after the target's name, which win. */
static json_t *values_of(const char *target, const struct script_set *sets, size_t count) {
    json_t *values = json_object();
    for (size_t i = 0; i < count; i++) json_object_set_new_nocheck(values, sets[i].key, json_text(sets[i].value));
    for (const char *at = target + third_party_name_size(target); *at++; at += third_party_name_size(at)) {
        char *value = xformat("%.*s", (int)third_party_name_size(at), at), *key = strsep(&value, "=");
        json_object_set_new_nocheck(values, key, json_text_or_null(value));
        free(key);
    }
    return values;
}

static bool has_all(const json_t *all, json_t *some) {
    const char *key;
    json_t *value;
    json_object_foreach(some, key, value) {
        if (!json_equal(json_object_get(all, key), value)) return false;
    }
    return true;
}

/* A run stores each value on the side that used it, which need not be the side on which the user wrote it. */
static bool fits_target_and_sets(const struct cli *c, const struct run_info *r) {
    const char *target = c->given[OPTION_TARGET];
    if (!c->sets_count && fits_filter(c, OPTION_TARGET, r->target)) return true;
    if (target && !bytes_equal(name_of(target), name_of(r->target))) return false;

    struct run_options o = {};
    struct stored_options *stored = run_options_of(r, &o, nullptr);
    json_t *wanted = values_of(target ? target : "", c->sets, c->sets_count);
    json_t *given = values_of(r->target, o.sets, stored ? o.sets_count : 0), *own = values_of(r->target, nullptr, 0);
    bool fits = has_all(given, wanted) && (!target || has_all(wanted, own));
    json_decref(wanted);
    json_decref(given);
    json_decref(own);
    stored_options_free(stored);
    return fits;
}

static bool is_older_than(const struct run_info *r, uint64_t age_s) {
    struct tm started = {};
    return strptime(r->started_at, "%FT%TZ", &started) && timegm(&started) + (time_t)age_s < time(nullptr);
}

/* Moves the selected runs to the front, and returns their number. --keep counts only runs that match the filters. */
static size_t select_runs(const struct cli *c, struct run_info *runs, size_t count, bool pruning) {
    size_t matching = 0, selected = 0;
    for (size_t i = 0; i < count; i++) {
        struct run_info r = runs[i];
        if (!fits_filter(c, OPTION_SCENARIO, r.scenario) && !fits_filter(c, OPTION_SCENARIO, r.scenario_path)) continue;
        if (!fits_target_and_sets(c, &r) || !fits_filter(c, OPTION_WORLD, r.world) ||
            !fits_filter(c, OPTION_VERDICT, run_outcome(&r)))
            continue;
        if (++matching <= c->number[OPTION_KEEP] || (pruning && strcmp(r.state, "running") == 0)) continue;
        if (c->given[OPTION_OLDER] && !is_older_than(&r, c->number[OPTION_OLDER])) continue;
        if (c->given[OPTION_LARGER] && bytes_of_run(c, &r) <= c->number[OPTION_LARGER]) continue;
        runs[i] = runs[selected];
        runs[selected++] = r;
    }
    return selected;
}

static void print_runs(const struct cli *c, const struct run_info *runs, size_t count) {
    json_t *rows = json_array();
    for (const struct run_info *r = runs; r < runs + count; r++) {
        json_t *row = cli_run_json(r);
        if (!c->json)
            json_object_update_new(row, json_pack("{s:o, s:I}", "outcome", json_text(run_outcome(r)), "bytes",
                                                  (json_int_t)bytes_of_run(c, r)));
        json_array_append_new(rows, row);
    }
    cli_print(c, "results.runs", rows);
}

static bool confirm_removal(const struct cli *c, size_t count) {
    if (c->given[OPTION_YES]) return true;
    if (!isatty(STDIN_FILENO)) return false;
    fflush(stdout);
    fprintf(stderr, "Remove %zu run%s? [y/N] ", count, plural(count));
    int answer = getchar();
    return answer == 'y' || answer == 'Y';
}

static int prune_runs(const struct cli *c, const struct run_info *runs, size_t selected, size_t count,
                      struct error *e) {
    if (!confirm_removal(c, selected)) {
        fprintf(cli_out(c), "would remove %zu of %zu run%s; add --yes to do it\n", selected, count, plural(count));
        return 0;
    }
    /* Remove all folders first: on a full disk, the database needs that space before it can be written. */
    for (size_t i = 0; i < selected; i++)
        if (rundb_remove_folder(cli_rundb_path(c), runs[i].run, e)) return -1;
    struct rundb *s = cli_open_rundb(c, false, e);
    bool failed = !s, busy = false;
    for (size_t i = 0; i < selected && !failed; i++) failed = rundb_remove(s, runs[i].run, e);
    for (size_t i = selected; i < count; i++) busy |= strcmp(runs[i].state, "running") == 0;
    if (!failed) fprintf(cli_out(c), "removed %zu of %zu run%s\n", selected, count, plural(count));
    if (!failed && !busy && rundb_compact(s, e))
        fprintf(stderr, "note     the database keeps its size, and new runs will reuse the space: %s\n", e->text);
    rundb_close(s);
    if (!failed && cli_write_index(c, e)) fprintf(stderr, "note     the index is out of date: %s\n", e->text);
    return failed;
}

void cli_warn_if_rundb_large(const struct cli *c) {
    const char *given = getenv("HARROW_STORE_LIMIT");
    uint64_t limit = RUNDB_LARGE_BYTES, bytes = folder_bytes(cli_rundb_path(c));
    if (given && parse_size(given, &limit))
        fprintf(stderr, "note     HARROW_STORE_LIMIT must be a size such as 20G, not \"%s\"\n", given);
    if (bytes <= limit) return;
    struct buffer option = {};
    run_add_option(&option, "--out", cli_rundb_path(c));
    fprintf(stderr, "note     the stored runs have grown to %.0f MB; to make room: harrow runs prune --keep 50%s\n",
            (double)bytes / 1e6, (char *)option.data);
    buffer_free(&option);
}

int command_runs(struct cli *c) {
    struct error e = {};
    struct run_info *runs = nullptr;
    size_t count = 0;
    bool pruning = c->arguments_count;
    if (pruning && strcmp(c->arguments[0], "prune") != 0)
        return cli_usage(c, "unexpected argument \"%s\"; did you mean prune, or --scenario %s?", c->arguments[0],
                         c->arguments[0]);
    if (pruning && !c->given[OPTION_KEEP] && !c->given[OPTION_OLDER] && !c->given[OPTION_LARGER])
        return cli_usage(c, "say what to prune: --keep 50, --older 30d or --larger 1G");
    if (!pruning && (c->given[OPTION_KEEP] || c->given[OPTION_YES]))
        return cli_usage(c, "--keep and --yes belong to `harrow runs prune`");
    if (store_list_runs(cli_rundb_path(c), &runs, &count, &e)) return cli_fail(EXIT_USAGE, c, &e);
    size_t selected = select_runs(c, runs, count, pruning);
    c->verbose |= pruning; /* nobody should agree to remove runs that were not shown */
    if (selected || c->json)
        print_runs(c, runs, selected);
    else
        puts(count ? "no run matches" : "the run database has no runs yet; `harrow run calm` creates one");
    int failed = pruning && selected && prune_runs(c, runs, selected, count, &e);
    if (!pruning) cli_warn_if_rundb_large(c);
    run_infos_free(runs, count);
    return failed ? cli_fail(EXIT_USAGE, c, &e) : EXIT_VALID;
}

static FILE *open_journal(const struct cli *c, const char *mode) {
    char *path = xformat("%s/journal.jsonl", cli_rundb_path(c));
    FILE *journal = folder_has(cli_rundb_path(c), "harrow.db") ? fopen(path, mode) : nullptr;
    free(path);
    return journal;
}

void cli_log_result(const struct cli *c, const char *file, const struct run_options *o, json_t *row) {
    static char job[48]; /* the same for all results of this command */
    char started[32], *settings = o ? run_settings(o) : nullptr;
    time_t now = time(nullptr), start = now - (time_t)json_number_at(row, "wall_seconds");
    if (!*job) sprintf(job + strftime(job, sizeof job, "%FT%TZ", gmtime(&now)), " %d", getpid());
    json_object_set_new(row, "job", json_string(job));
    strftime(started, sizeof started, "%FT%TZ", gmtime(&start));
    json_object_update_new(row, json_pack("{s:s, s:s, s:s, s:o}", "version", HARROW_VERSION, "kind", c->command->name,
                                          "started_at", started, "file", json_text(file)));
    if (o)
        json_object_update_new(row, json_pack("{s:o, s:o, s:o}", "target", json_text(o->target->spec), "world",
                                              json_text(world_names[o->world]), "settings", json_text(settings)));
    else
        json_object_set_new(row, "state", json_string("failed")); /* the state of a run that ended with an error */
    FILE *journal = open_journal(c, "a");
    if (journal) {
        json_dumpf(row, journal, JSON_COMPACT | JSON_REAL_PRECISION(6));
        fputc('\n', journal);
        if (file_close(journal))
            fprintf(stderr, "note     the index will lack this result: cannot write %s/journal.jsonl: %s\n",
                    cli_rundb_path(c), strerror(errno));
    }
    json_decref(row);
    free(settings);
}

/* Returns the rows of the journal. Skips lines that a full disk has truncated. */
static json_t *read_journal(const struct cli *c) {
    json_t *rows = json_array();
    FILE *journal = open_journal(c, "r");
    char *line = nullptr;
    for (size_t size = 0; journal && getline(&line, &size, journal) > 0;)
        json_array_append_new(rows, json_loads(line, 0, nullptr));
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
        const json_t *failed = json_object_get(row, "failed_runs"), *cause;
        for (size_t k = 0; k < json_array_size(failed); k++)
            json_object_set(verdicts, json_string_value(json_array_get(failed, k)), verdict);
        const char *id;
        json_object_foreach(json_object_get(row, "causes"), id, cause)
            json_object_set(verdicts, json_string_at(cause, "run"), verdict);
    }
    return verdicts;
}

static json_t *measure_stored_run(struct rundb *s, const struct run_info *info) {
    struct history *h = history_new();
    struct measured m;
    json_t *figures = rundb_load(s, info->run, h, &(struct error){""}) ? nullptr : json_object();
    struct arena memory = {};
    struct measure_input in = measure_input_of(h, run_info_main_ns(info), info->options_json, &memory);
    if (figures) measure_run(&in, &m);
    arena_free(&memory);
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
    if (strcmp(info->verdict, "valid") != 0 || rundb_run_folder(s, info->run, folder, sizeof folder, nullptr))
        return nullptr;
    char *path = xformat("%s/figures-%d.json", folder, FIGURES_MODEL);
    json_t *figures = json_load_file(path, 0, nullptr);
    if (!figures && (figures = measure_stored_run(s, info))) (void)result_write_json(path, figures, nullptr);
    free(path);
    return figures;
}

int cli_write_index(const struct cli *c, struct error *e) {
    struct run_info *runs = nullptr;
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
        json_t *store = json_pack("{s:o, s:o}", "folder", result_text(cli_rundb_path(c)), "results", rows);
        failed = render_file("index.write", store, text_printf("%s/index.html", cli_rundb_path(c)), nullptr, e);
        json_decref(linked);
        json_decref(store);
        run_infos_free(runs, count);
    }
    if (!failed) fprintf(cli_out(c), "index    %s/index.html\n", cli_rundb_path(c));
    rundb_close(s);
    return failed;
}

int command_index(struct cli *c) {
    struct error e = {};
    return cli_write_index(c, &e) ? cli_fail(EXIT_USAGE, c, &e) : EXIT_VALID;
}
