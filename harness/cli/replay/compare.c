/* Compares a replay with the stored run. The same build must give the same trace hash; otherwise harrow has a bug.
 * Another build may give a different run. */
#include "harness/cli/replay/replay_internal.h"

#include "harness/worlds/hosts/programs.h"

static const char *verdict_of_check(const struct run_result *result, const char *name) {
    const struct check_result *found = NULL;
    for (const struct check_result *k = result->checks; k < result->checks + result->checks_count; k++)
        if (strcmp(k->name, name) == 0 && (!found || k->verdict > found->verdict)) found = k;
    return found ? verdict_name(found->verdict) : "not run";
}

/* Prints for each check that failed in the stored run whether it fails again. */
static void compare_checks(struct cli *c, const struct run_info *info, const struct check_row *rows, size_t count,
                           const struct run_result *result) {
    const char *invalid = verdict_name(VERDICT_INVALID);
    FILE *out = cli_out(c);
    fprintf(out, "stored   the stored run is %s, this one is %s\n", info->verdict, verdict_name(result->verdict));
    for (size_t i = 0; i < count; i++) {
        if (strcmp(rows[i].verdict, invalid) != 0) continue;
        const char *now = verdict_of_check(result, rows[i].name);
        if (strcmp(now, invalid) == 0)
            fprintf(out, "check    %s failed in the stored run, and fails again\n", rows[i].name);
        else
            fprintf(out, "check    %s failed in the stored run, but is %s now; that alone does not show a fix\n",
                    rows[i].name, now);
    }
}

/* Compares the replay with the stored run. Returns -1 if they differ although nothing has changed. */
static int compare_runs(struct cli *c, const struct run_info *info, const struct check_row *rows, size_t count,
                        const struct run_result *result, const char *folder) {
    FILE *out = cli_out(c);
    char program[PATH_MAX];
    bool cut_short = false; /* the stored run was interrupted, so its check "complete" is unknown */
    for (size_t i = 0; i < count; i++)
        cut_short |= strcmp(rows[i].name, "complete") == 0 && strcmp(rows[i].verdict, "unknown") == 0;
    if (cut_short || strcmp(info->state, "done") != 0) {
        fprintf(out, "hash     %016lx; not compared, because the stored run is %s\n", result->trace_hash,
                cut_short ? "interrupted" : info->state);
        return 0;
    }
    const char *changed = !run_is_of_this_build(info)         ? "the build of harrow"
                          : programs_changed(folder, program) ? "the program of the target"
                                                              : NULL;
    bool same = info->trace_hash == result->trace_hash;
    if (!same && !changed) {
        fflush(out);
        fprintf(stderr,
                "harrow replay: THE REPLAY DIFFERS FROM THE STORED RUN. Its trace hash is %016lx, the stored one is "
                "%016lx.\n%s\n",
                result->trace_hash, info->trace_hash,
                target_of(info->target)->runs_in_process
                    ? "The build is the same, so the simulator is not deterministic, which is a bug."
                    : "Either a file that the target uses has changed since then, or a program did something that "
                      "harrow does not control.");
        return -1;
    }
    if (same)
        fprintf(out, "hash     %016lx, the same as in the stored run\n", result->trace_hash);
    else
        fprintf(out, "hash     %016lx, not %016lx: this is another run, because %s has changed\n", result->trace_hash,
                info->trace_hash, changed);
    if (changed) compare_checks(c, info, rows, count, result);
    return 0;
}

bool replay_differs(const struct replay *r) {
    struct error e = {{0}};
    struct check_row *rows = NULL;
    size_t count = 0;
    struct history *stored = history_new();
    struct rundb *s = cli_find_run(r->cli, r->cli->arguments[0], true, NULL, &e);
    bool readable = s && rundb_checks(s, r->info->run, &rows, &count, &e) == 0;
    bool differs = compare_runs(r->cli, r->info, rows, count, r->result, r->folder);
    if (!readable || (differs && rundb_load(s, r->info->run, stored, &e)))
        fprintf(stderr, "harrow replay: %s\n", e.text);
    rundb_close(s);
    if (differs)
        print_replay_difference(cli_out(r->cli), r->options, r->folder, stored, r->history, r->result->trace_hash);
    history_free(stored);
    check_rows_free(rows, count);
    return differs;
}
