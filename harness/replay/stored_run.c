/* Finds a stored run, repeats it, and compares the two. The same build must give the same trace hash; otherwise harrow
 * has a bug. Another build may give a different run. */
#include "harness/replay/replay.h"

#include <errno.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program_output.h"
#include "harness/replay/graph/graph.h"
#include "harness/run/judge/judge.h"
#include "harness/worlds/hosts/platform.h"
#include "harness/worlds/hosts/programs.h"
#include "harness/worlds/hosts/secret_digests.h"
#include "harness/worlds/hosts/simulated/simulated.h"
#include "harness/worlds/stops.h"
#include "targets/target_secrets.h"

/* Sets `run` to the name of the run in the database. A folder of an earlier release needs the store around it. */
static struct rundb *open_folder(char *folder, bool read_only, char real[PATH_MAX], const char **run, struct error *e) {
    for (size_t size = strlen(folder); size > 1 && folder[size - 1] == '/';) folder[--size] = 0;
    *run = "last";
    if (folder_has(folder, RUNDB_RUN_FILE)) return rundb_open_folder(folder, e);
    if (!realpath(folder, real)) {
        error_set(e, "cannot open the directory %s: %s", folder, strerror(errno));
    } else if (folder_has(folder, "harrow.db")) {
        error_set(e, "%s is a store of runs; name the directory of one run in it, which `harrow runs --out %s` lists",
                  folder, folder);
    } else if (!folder_has(folder, "../harrow.db")) {
        error_set(
            e, "%s is not a complete run directory: it has no " RUNDB_RUN_FILE ", and there is no harrow.db beside it",
            folder);
    } else {
        char *slash = strrchr(real, '/');
        *slash = 0;
        *run = slash + 1;
        return rundb_open(*real ? real : "/", read_only, e);
    }
    return nullptr;
}

struct rundb *store_find_run(const char *store, const char *name, bool read_only, struct run_info *info,
                             struct error *e) {
    char real[PATH_MAX], *copy = xstrdup(name);
    bool is_folder = strchr(name, '/') || *name == '.' || (*name && folder_has(name, RUNDB_RUN_FILE));
    struct rundb *s = is_folder ? open_folder(copy, read_only, real, &name, e) : rundb_open(store, read_only, e);
    free(copy);
    if (!s || !info) return s;
    if (rundb_find(s, name, info, e) == 0) {
        run_info_name_nodes(info);
        return s;
    }
    rundb_close(s);
    return nullptr;
}

int store_list_runs(const char *store, struct run_info **runs, size_t *count, struct error *e) {
    struct rundb *s = rundb_open(store, true, e);
    int failed = !s || rundb_list(s, runs, count, e);
    rundb_close(s);
    return failed;
}

char *store_report_path(const char *store, const char *run) {
    char *path = xformat("%s/%s/report.html", store, run);
    if (*run && access(path, F_OK) == 0) return path;
    free(path);
    return nullptr;
}

char *run_build(const struct run_info *run) {
    json_t *options = json_loads(run->options_json, 0, nullptr);
    const char *stored = json_string_at(options, "build");
    char *build = stored ? xstrdup(stored) : nullptr;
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

json_t *replay_command_json(const struct run_options *o, uint64_t seed) {
    struct run_options seeded = *o;
    seeded.seed = seed;
    char *command = run_replay_command(&seeded);
    json_t *text = result_text(command);
    free(command);
    return text;
}

/* Without its checks, a run can still be repeated. */
static void load_causes(struct replay *r, struct rundb *s) {
    struct check_row *rows;
    struct error e;
    if (rundb_checks(s, r->info.run, &rows, &r->checks_count, &e)) {
        fprintf(stderr, "note: %s\n", e.text);
        r->checks_count = 0;
        return;
    }
    r->checks = run_checks_of_rows(rows, r->checks_count);
    check_rows_free(rows, r->checks_count);
    r->causes_count = causes_of_checks(r->checks, r->checks_count, &r->causes);
    if (r->causes_count) r->options.cause = r->causes[0].text;
}

int replay_choose_cause(struct replay *r, const char *choice, struct error *e) {
    size_t matches = 0;
    bool is_number = !choice[strspn(choice, "0123456789")];
    for (size_t i = 0; i < r->causes_count; i++) {
        bool is_exact = is_number ? strtoul(choice, nullptr, 10) == i + 1 : strcmp(r->causes[i].text, choice) == 0;
        bool is_part = strstr(r->causes[i].text, choice);
        if (!is_exact && (is_number || !is_part)) continue;
        r->options.cause = r->causes[i].text;
        if (is_exact) return 0;
        matches++;
    }
    if (matches == 1) return 0;

    error_set(e, "--cause %s fits %s of the run's causes", choice, matches ? "several" : "none");
    for (size_t i = 0; i < r->causes_count; i++)
        string_append(e->text, sizeof e->text, "\n  %zu  %s", i + 1, cause_label(r->causes[i].text).text);
    return -1;
}

int replay_open(struct replay *r, const char *store, const char *name, struct error *e) {
    *r = (struct replay){store, name};
    struct rundb *s = store_find_run(store, name, true, &r->info, e);
    if (s) r->stored = run_options_of(&r->info, &r->options, e);
    if (r->stored)
        (void)rundb_run_folder(s, r->info.run, r->folder, sizeof r->folder, nullptr); /* only the trace needs it */
    if (r->stored) load_causes(r, s);
    rundb_close(s); /* the database must be closed before a fork */
    return r->stored ? 0 : -1;
}

void replay_close(struct replay *r) {
    stored_options_free(r->stored);
    run_info_free(&r->info);
    run_checks_free(r->checks, r->checks_count);
    free(r->causes);
    free(r->trace);
}

/* If the target's path leads nowhere from this directory, looks from the one that holds the store, since the run was
 * probably made there. That comes before the stored path, which in a copied project leads to the original. */
static void find_target(struct replay *r) {
    const char *spec = r->options.target->spec;
    char *name = xformat("%.*s", (int)third_party_name_size(spec), spec), *project = xformat("%s/../..", r->folder);
    char stored[PATH_MAX], *found = nullptr;
    if (access(name, F_OK) != 0 && programs_moved(r->folder, "", stored)) {
        char *beside = *name != '/' && folder_has(project, name) ? realpath(project, nullptr) : nullptr;
        if (beside)
            found = xformat("%s/%s", beside, spec + (strncmp(spec, "./", 2) == 0 ? 2 : 0));
        else if (folder_has(stored, basename(name)))
            found = xformat("%s/%s%s", stored, basename(name), spec + strlen(name));
        free(beside);
    }
    if (found) {
        fprintf(stderr, "note: there is no %s here, so the target is %s\n", name, found);
        r->options.target = target_named(found);
    }
    free(found);
    free(project);
    free(name);
}

int replay_restore_target(struct replay *r, struct error *e) {
    if (r->has_other_target) return 0;
    find_target(r);
    char *target = xformat("%s/" SIMULATED_TARGET_FILE, r->folder), path[PATH_MAX];
    struct error how;
    if (target_use_file(r->options.target->spec, target, e)) {
        free(target);
        return -1;
    }

    const struct target *t = r->options.target = target_of(r->options.target->spec);
    if (secret_digests_compare(target_secrets(t), r->folder, &how) != SECRETS_SAME)
        fprintf(stderr, "note: %s, so the replay may differ\n", how.text);
    if (programs_changed(r->folder, &how)) fprintf(stderr, "note: %s, so the replay may differ\n", how.text);
    if (programs_moved(r->folder, t->folder, path))
        fprintf(
            stderr,
            "note: the target of the stored run was in %s; programs see that path, so the replay may differ in %s\n",
            path, t->folder);
    if (t->has_own_folder && access(t->name, F_OK))
        fprintf(stderr,
                "note: there is no %s here, so harrow uses its copy %s; other files that it needs are not stored\n",
                t->name, target);
    free(target);
    return 0;
}

int replay_load_history(const struct replay *r, struct history *h, struct error *e) {
    struct rundb *s = store_find_run(r->store, r->name, true, nullptr, e);
    int failed = !s || rundb_load(s, r->info.run, h, e);
    rundb_close(s);
    return failed;
}

/* Returns when the stored run was interrupted, or 0. harness/run/store/storing.c writes the file. */
static uint64_t interrupt_time_ns(const struct replay *r) {
    char *path = xformat("%s/interrupt.json", r->folder);
    json_t *interrupt = json_load_file(path, 0, nullptr);
    uint64_t time_ns = (uint64_t)json_integer_at(interrupt, "time_ns");
    json_decref(interrupt);
    free(path);
    return time_ns;
}

static void repeat_interrupt(void *ctx) {
    bool *repeated = ctx;
    if (!*repeated) interrupt_count++;
    *repeated = true;
}

/*| @term replay-differences [commands/debugging]
 *| Why a [replay](runs.md#replaying) can differ from the stored run, or fail.
 *|
 *| Even with the same build and programs, the replay of a third-party system can differ from the stored run in two
 *| cases:
 *|
 *| - The path of the target file has changed. A longer or shorter path can shift a program's heap addresses, which
 *|   affect OpenSSL's random numbers. Move your checkout to the original directory, which `harrow replay` prints.
 *| - The machine has changed. A run can depend on the CPU, the kernel, the programs' libraries and jars, and harrow's
 *|   own libraries, such as libcurl and Lua.
 *|
 *| If the disk fills up during a replay, harrow deletes the partial trace. The exit status is then 1 for an invalid
 *| run, and 254 for any other run. */
int replay_run(struct replay *r, struct runner *runner, struct graph *g, const char *instead, struct run_result *out,
               struct error *e) {
    char *path = instead ? xstrdup(instead) : xformat("%s/" TRACE_FILE, r->folder);
    char *other = instead ? xstrdup(instead) : xformat("%s/" OTHER_TRACE_FILE, r->folder);
    struct run_options o = r->options;
    o.observers.note = g ? graph_on_note : nullptr;
    o.observers.trace_ctx = g;
    bool repeated = false;
    struct stops stops = {&repeated, interrupt_time_ns(r), repeat_interrupt};
    if (stops.time_ns) {
        o.observers.stops = &stops;
        o.observers.interrupts = &interrupt_count;
    }
    int status = run_traced(runner, &o, other, &r->traced, out, e);
    if (repeated) interrupt_count--; /* it was not the user's, so the command goes on */
    /* An earlier trace stays if the replay differs, so that the two can be compared. */
    bool keeps_both =
        out->trace_hash != r->info.trace_hash && run_is_of_this_build(&r->info) && access(path, F_OK) == 0;
    if (!keeps_both && r->traced.outcome == TRACE_WRITTEN) rename(other, path);
    r->trace = keeps_both ? other : path;
    free(keeps_both ? path : other);
    return status;
}

static const char *verdict_of_check(const struct run_result *result, const char *name) {
    const struct check_result *found = nullptr;
    for (const struct check_result *k = result->checks; k < result->checks + result->checks_count; k++)
        if (strcmp(k->name, name) == 0 && (!found || k->verdict > found->verdict)) found = k;
    return found ? verdict_name(found->verdict) : "not run";
}

/* One seed may pass by chance, so this prints a command that tries many. */
static void print_next_command(FILE *out, const struct replay *r, const struct run_result *result) {
    const struct run_options *o = &r->options;
    struct buffer command = {};
    bool has_test = o->test_file || result->is_regression;
    char *scenario = o->test_file ? xstrdup(o->test_file) : script_argument(o->scenario_name, o->scenario_text);
    char *settings =
        run_settings(o->test_file ? &(struct run_options){.mutant = o->mutant, .invariants = o->invariants} : o);
    run_add_option(&command, has_test ? "test" : "hunt", scenario);
    run_add_option(&command, "--target", target_reachable_spec(o->target->spec));
    fprintf(out, "next     harrow%s%s%s\n", buffer_text(&command), has_test ? "" : " --seeds 1..100", settings);
    buffer_free(&command);
    free(scenario);
    free(settings);
}

/* Prints for each check that failed in the stored run whether it fails again. */
static void compare_checks(FILE *out, const struct replay *r, const struct run_result *result) {
    const char *invalid = verdict_name(VERDICT_INVALID);
    fprintf(out, "stored   the stored run is %s, this one is %s\n", r->info.verdict, verdict_name(result->verdict));
    for (const struct check_result *k = r->checks; k && k < r->checks + r->checks_count; k++) {
        if (k->verdict != VERDICT_INVALID) continue;
        const char *now = verdict_of_check(result, k->name);
        if (strcmp(now, invalid) == 0)
            fprintf(out, "check    %s failed in the stored run, and fails again\n", k->name);
        else if (!strcmp(now, "not run") && check_passes_silently(builtin_of(k), r->options.invariants))
            fprintf(out, "check    %s failed in the stored run, but not now; that alone does not show a fix\n",
                    k->name);
        else
            fprintf(out, "check    %s failed in the stored run, but is %s now; that alone does not show a fix\n",
                    k->name, now);
    }
    if (r->options.cause && !run_has_violation(result, r->options.cause)) print_next_command(out, r, result);
}

/* Names what may explain a replay that differs. Returns whether the target has found another program. */
static bool print_changes(FILE *out, const struct run_result *result, const char *folder) {
    char *file = xformat("%s/versions.json", folder);
    json_t *stored = json_load_file(file, 0, nullptr), *changes = json_array();
    const json_t *was = json_array_get(stored, 0), *is = json_array_get(result->programs, 0);
    bool is_another = was && is && !json_equal(was, is);
    if (is_another)
        fprintf(out, "changed  the program was %s, and is %s\n", program_text(was).text, program_text(is).text);
    platform_changes(folder, changes);
    for (size_t i = 0; i < json_array_size(changes); i++)
        fprintf(out, "changed  %s\n", json_string_value(json_array_get(changes, i)));
    json_decref(changes);
    json_decref(stored);
    free(file);
    return is_another;
}

/* Compares the replay with the stored run. Returns -1 if they differ although nothing has changed. */
static int compare_runs(FILE *out, const struct replay *r, const struct run_result *result) {
    const struct run_info *info = &r->info;
    const char *folder = r->folder;
    const struct target *target = r->options.target;
    char program[PATH_MAX];
    bool cut_short = false; /* the stored run was interrupted, so its check "complete" is unknown */
    for (size_t i = 0; i < r->checks_count; i++)
        cut_short |= builtin_of(&r->checks[i]) == BUILTIN_COMPLETE && r->checks[i].verdict == VERDICT_UNKNOWN;
    bool same = info->trace_hash == result->trace_hash;
    bool is_changed = r->has_other_target || programs_changed(folder, nullptr);
    /* --fail-fast and early_stop end a replay at the same time, unless its failure has gone. */
    if (cut_short && !folder_has(folder, "interrupt.json"))
        for (size_t i = 0; i < result->checks_count; i++)
            cut_short &= !is_changed && builtin_of(&result->checks[i]) != BUILTIN_COMPLETE;
    if (cut_short || strcmp(info->state, "done") != 0) {
        fprintf(out, "hash     %016lx; not compared, because the stored run is %s\n", result->trace_hash,
                cut_short ? "interrupted" : info->state);
        return 0;
    }
    bool found_another = !same && print_changes(out, result, folder);
    enum secrets_change secrets = secret_digests_compare(target_secrets(target), folder, nullptr);
    const char *changed = !run_is_of_this_build(info)                       ? "the build of harrow"
                          : r->has_other_target                             ? "the target"
                          : secrets == SECRETS_CHANGED                      ? "a secret"
                          : programs_moved(folder, target->folder, program) ? "the path of the target"
                          : found_another || is_changed                     ? "the program of the target"
                                                                            : nullptr;
    if (!same && !changed && secrets == SECRETS_UNKNOWN) changed = "a secret or the machine";
    if (!same && !changed) {
        fflush(out);
        fprintf(stderr,
                "harrow replay: THE REPLAY DIFFERS FROM THE STORED RUN. Its trace hash is %016lx, the stored one is "
                "%016lx.\n%s\n",
                result->trace_hash, info->trace_hash,
                target->runs_in_process
                    ? "The build is the same, so the simulator is not deterministic, which is a bug."
                    : "Either the machine or a file that the target uses has changed since then, or a program did "
                      "something that harrow does not control.");
        return -1;
    }
    if (same)
        fprintf(out, "hash     %016lx, the same as in the stored run\n", result->trace_hash);
    else
        fprintf(out, "hash     %016lx, not %016lx: this is another run, because %s has changed\n", result->trace_hash,
                info->trace_hash, changed);
    if (changed) compare_checks(out, r, result);
    return 0;
}

bool replay_differs(FILE *out, const struct replay *r, const struct run_result *result, const struct history *h) {
    struct error e = {};
    struct history *stored = history_new();
    bool differs = compare_runs(out, r, result);
    if (differs && replay_load_history(r, stored, &e)) fprintf(stderr, "harrow replay: %s\n", e.text);
    if (differs) print_replay_difference(out, &r->options, r->folder, stored, h, result->trace_hash);
    history_free(stored);
    return differs;
}
