/* harrow runs: lists the stored runs that the options select. harrow runs prune removes them. */
#include "harness/cli/cli.h"

#include <stdlib.h>
#include <time.h>

#include "base/file.h"

#define RUNDB_LARGE_BYTES (UINT64_C(5) << 30)

char *run_build(const struct run_info *run) {
    json_t *options = json_loads(run->options_json, 0, NULL);
    const char *stored = json_string_at(options, "build");
    char *build = stored ? xstrdup(stored) : NULL;
    json_decref(options);
    return build;
}

bool run_is_of_this_build(const struct run_info *run) {
    char *build = run_build(run);
    bool same = build && strcmp(build, harrow_build) == 0;
    free(build);
    return same;
}

void print_other_build(FILE *out, const struct run_info *run) {
    if (run_is_of_this_build(run)) return;
    char *build = run_build(run);
    fprintf(out, "build    the stored run is from harrow %s; this is harrow %s\n",
            build ? build : "0.1.0 (which did not store its commit)", harrow_build);
    free(build);
}

static char *settings_of(const struct run_info *r) {
    struct run_options o;
    struct stored_options *stored = run_options_of(r, &o, NULL);
    char *settings = stored ? run_settings(&o) : xstrdup("");
    stored_options_free(stored);
    return settings;
}

json_t *cli_run_json(const struct run_info *r) {
    char *settings = settings_of(r), *build = run_build(r);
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
    json_object_set_new(o, "settings", json_text(settings));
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

static bool is_older_than(const struct run_info *r, uint64_t age_s) {
    struct tm started = {0};
    return strptime(r->started_at, "%FT%TZ", &started) && timegm(&started) + (time_t)age_s < time(NULL);
}

/* Moves the selected runs to the front, and returns their number. --keep counts only runs that match the filters. */
static size_t select_runs(const struct cli *c, struct run_info *runs, size_t count, bool pruning) {
    size_t matching = 0, selected = 0;
    for (size_t i = 0; i < count; i++) {
        struct run_info r = runs[i];
        if (!fits_filter(c, OPTION_SCENARIO, r.scenario) && !fits_filter(c, OPTION_SCENARIO, r.scenario_path)) continue;
        if (!fits_filter(c, OPTION_TARGET, r.target) || !fits_filter(c, OPTION_WORLD, r.world) ||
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
    json_t *array = json_array();
    int width = 0;
    for (size_t i = 0; i < count; i++)
        if ((int)strlen(runs[i].run) > width) width = (int)strlen(runs[i].run);
    if (count && !c->json)
        printf("%-*s %-11s %-10s %10s %7s %6s  %-16s %9s %9s  %s\n", width, "run", "outcome", "target", "seed",
               "ops ok", "faults", "started (UTC)", "took", "size", "settings");
    for (size_t i = 0; i < count; i++) {
        const struct run_info *r = &runs[i];
        if (c->json) {
            json_array_append_new(array, cli_run_json(r));
            continue;
        }
        char *settings = settings_of(r);
        printf("%-*s %-11s %-10s %10lu %7lu %6lu  %-16.16s %7.1f s %6.1f MB  %s%s\n", width, r->run, run_outcome(r),
               r->target, r->seed, r->ops_ok, r->faults, r->started_at, r->wall_seconds,
               (double)bytes_of_run(c, r) / 1e6, r->world, settings);
        free(settings);
    }
    cli_print_json(c, array);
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
        fprintf(cli_out(c), "would remove %zu of %zu runs; add --yes to do it\n", selected, count);
        return 0;
    }
    /* Remove all folders first: on a full disk, the database needs that space before it can be written. */
    for (size_t i = 0; i < selected; i++)
        if (rundb_remove_folder(cli_rundb_path(c), runs[i].run, e)) return -1;
    struct rundb *s = cli_open_rundb(c, false, e);
    bool failed = !s, busy = false;
    for (size_t i = 0; i < selected && !failed; i++) failed = rundb_remove(s, runs[i].run, e);
    for (size_t i = selected; i < count; i++) busy |= strcmp(runs[i].state, "running") == 0;
    if (!failed) fprintf(cli_out(c), "removed %zu of %zu runs\n", selected, count);
    if (!failed && !busy && rundb_compact(s, e))
        fprintf(stderr, "note     the database keeps its size, and new runs will reuse the space: %s\n", e->text);
    rundb_close(s);
    if (!failed && cli_write_index(c, e)) fprintf(stderr, "note     the index is out of date: %s\n", e->text);
    return failed;
}

int cli_list_runs(const struct cli *c, struct run_info **runs, size_t *count, struct error *e) {
    struct rundb *s = cli_open_rundb(c, true, e);
    int failed = !s || rundb_list(s, runs, count, e);
    rundb_close(s);
    return failed;
}

void cli_warn_if_rundb_large(const struct cli *c) {
    const char *given = getenv("HARROW_STORE_LIMIT");
    uint64_t limit = RUNDB_LARGE_BYTES, bytes = folder_bytes(cli_rundb_path(c));
    if (given && parse_size(given, &limit))
        fprintf(stderr, "note     HARROW_STORE_LIMIT must be a size such as 20G, not \"%s\"\n", given);
    if (bytes > limit)
        fprintf(stderr,
                "note     the stored runs have grown to %.0f MB; to make room: harrow runs prune --keep 50 --out %s\n",
                (double)bytes / 1e6, cli_rundb_path(c));
}

int command_runs(struct cli *c) {
    struct error e = {{0}};
    struct run_info *runs = NULL;
    size_t count = 0;
    bool pruning = c->arguments_count;
    if (pruning && strcmp(c->arguments[0], "prune") != 0)
        return cli_usage(c, "unexpected argument \"%s\"; did you mean prune, or --scenario %s?", c->arguments[0],
                         c->arguments[0]);
    if (pruning && !c->given[OPTION_KEEP] && !c->given[OPTION_OLDER] && !c->given[OPTION_LARGER])
        return cli_usage(c, "say what to prune: --keep 50, --older 30d or --larger 1G");
    if (!pruning && (c->given[OPTION_KEEP] || c->given[OPTION_YES]))
        return cli_usage(c, "--keep and --yes belong to `harrow runs prune`");
    if (cli_list_runs(c, &runs, &count, &e)) return cli_fail(EXIT_USAGE, c, &e);
    size_t selected = select_runs(c, runs, count, pruning);
    print_runs(c, runs, selected);
    if (!selected && !c->json)
        puts(count ? "no run matches" : "the run database has no runs yet; `harrow run calm` creates one");
    int failed = pruning && selected && prune_runs(c, runs, selected, count, &e);
    if (!pruning) cli_warn_if_rundb_large(c);
    run_infos_free(runs, count);
    return failed ? cli_fail(EXIT_USAGE, c, &e) : EXIT_VALID;
}
