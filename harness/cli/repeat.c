/* Restores a stored run for the commands that repeat it: replay, explain and shrink. */
#include "harness/cli/cli.h"

#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

#include "harness/worlds/hosts/programs.h"
#include "harness/worlds/hosts/simulated/simulated.h"

/* Uses the target file that was stored with the run. The program itself is not stored, and may have changed. */
static void restore_target(const struct run_options *o, const char *folder) {
    char *target = xformat("%s/" SIMULATED_TARGET_FILE, folder), path[PATH_MAX];
    if (programs_changed(folder, path))
        fprintf(stderr,
                "note: the program %s has changed since the stored run or is missing, so the replay may differ\n",
                path);
    target_use_file(o->target, target);
    const struct target *t = target_of(o->target);
    if (t->has_own_folder && access(t->name, F_OK))
        fprintf(stderr,
                "note: there is no %s here, so harrow uses its copy %s; other files that it needs are not stored\n",
                t->name, target);
    free(target);
}

int cli_refuse_real_time(struct cli *c, const struct run_info *info, struct run_options *o, const char *folder) {
    int status = cli_usage(c,
                           "%s ran in the local world, where runs depend on real time and cannot be replayed; you can "
                           "do the following instead",
                           info->run);
    bool recordable = target_of(o->target)->runs_in_process;
    o->record = recordable;
    char *again = run_replay_command(o), *simulated = NULL;
    fprintf(stderr, "run the scenario with the same faults again%s:\n  %s\n",
            recordable ? ", and record its nodes" : "", again);
    if (recordable) {
        o->world = world_kinds[0].name;
        o->record = o->pcap = false;
        o->hosts = (struct hosts_options){0};
        simulated = run_replay_command(o);
        fprintf(stderr, "run the scenario on simulated nodes, where every run can be replayed:\n  %s\n", simulated);
    }
    char *pattern = xformat("%s/n*/recording-*", folder);
    glob_t found = {0};
    if (glob(pattern, 0, NULL, &found) == 0) {
        fprintf(stderr, "replay a single node from its recording:\n");
        for (size_t i = 0; i < found.gl_pathc; i++) fprintf(stderr, "  harrow replay --node %s\n", found.gl_pathv[i]);
    }
    globfree(&found);
    free(pattern);
    free(again);
    free(simulated);
    return status;
}

int cli_repeat_run(struct cli *c, repeat_function *repeat, repeat_function *in_real_time) {
    struct error e = {{0}};
    struct run_info info = {0};
    struct rundb *s = cli_find_run(c, c->arguments[0], true, &info, &e);
    if (!s) return cli_fail(EXIT_USAGE, c, &e);
    struct run_options o;
    char folder[PATH_MAX];
    int status = EXIT_USAGE;
    struct stored_options *stored = NULL;
    if (!(stored = run_options_of(&info, &o, &e))) {
        cli_fail(status, c, &e);
    } else {
        bool simulated = !world_is_real_time(o.world);
        (void)rundb_run_folder(s, info.run, folder, sizeof folder, &e); /* if this fails, only the trace is missing */
        rundb_close(s);                                                 /* the database must be closed before a fork */
        s = NULL;
        if (simulated) print_other_build(cli_out(c), &info);
        if (simulated) restore_target(&o, folder);
        if (simulated && cli_prepare_process(&o, &e))
            status = cli_fail(status, c, &e);
        else
            status = (simulated ? repeat : in_real_time)(c, &info, &o, folder);
    }
    stored_options_free(stored);
    run_info_free(&info);
    rundb_close(s);
    return status;
}
