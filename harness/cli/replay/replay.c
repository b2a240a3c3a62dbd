/* harrow replay: repeats a stored run, writes every event to a trace in its folder, and calls the observers. */
#include "harness/cli/replay/replay_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "harness/cli/replay/debug.h"

static const struct replay_observer *const observers[] = {
    &pcap_observer,
    &spans_observer,
    NULL,
};

struct watch { /* the observers that have begun */
    const struct replay_observer *observers[sizeof observers / sizeof *observers];
    void *states[sizeof observers / sizeof *observers];
    size_t count;
};

static bool is_wanted(const struct cli *c, const struct replay_observer *k) {
    for (uint32_t option = 0; option < OPTIONS_COUNT; option++)
        if (c->given[option] && k->options & OPTION_BIT(option)) return true;
    return false;
}

static void pass_line(void *ctx, const char *line) {
    const struct watch *w = ctx;
    for (size_t i = 0; i < w->count; i++)
        if (w->observers[i]->line) w->observers[i]->line(w->states[i], line);
}

static void pass_note(void *ctx, const struct trace_note *note) {
    const struct watch *w = ctx;
    for (size_t i = 0; i < w->count; i++)
        if (w->observers[i]->note) w->observers[i]->note(w->states[i], note);
}

static int begin_observers(struct watch *w, struct replay *r, struct error *e) {
    for (const struct replay_observer *const *k = observers; *k; k++) {
        if (!is_wanted(r->cli, *k)) continue;
        if ((*k)->begin && (*k)->begin(r, &w->states[w->count], e)) return EXIT_USAGE;
        w->observers[w->count++] = *k;
    }
    return 0;
}

/* Returns `status`, or the exit status of an observer's failure. */
static int end_observers(const struct watch *w, struct replay *r, int status) {
    for (size_t i = 0; i < w->count; i++) {
        struct error e = {{0}};
        if (w->observers[i]->end && w->observers[i]->end(r, w->states[i], &e))
            status = cli_fail(EXIT_USAGE, r->cli, &e);
    }
    return status;
}

/* Closes `to`. The folder keeps its trace, because the search for a difference between two runs starts from it. */
static void copy_trace(const char *from, FILE *to, const char *name) {
    char block[65536];
    FILE *in = fopen(from, "re");
    bool failed = !in;
    for (size_t size; !failed && (size = fread(block, 1, sizeof block, in));)
        failed = fwrite(block, 1, size, to) != size;
    failed = failed || ferror(in);
    if (in) fclose(in);
    if (fclose(to) || failed)
        fprintf(stderr, "harrow replay: the trace %s is incomplete, because writing to it failed\n", name);
}

/* Runs, and prints the result. Returns 0 if the run has a verdict, or else an exit status with e set. */
static int run_watched(struct replay *r, struct watch *w, struct runner *runner, struct run_result *result,
                       struct error *e) {
    FILE *out = cli_out(r->cli);
    const char *wanted = r->cli->given[OPTION_TRACE];
    FILE *copy = wanted ? fopen(wanted, "we") : NULL;
    if (wanted && !copy) {
        error_set(e, "cannot write the trace %s: %s", wanted, strerror(errno));
        return EXIT_USAGE;
    }
    char *path = xformat("%s/" TRACE_FILE, r->folder), *other = xformat("%s/" OTHER_TRACE_FILE, r->folder);
    struct run_options o = *r->options;
    o.trace_line = pass_line;
    o.trace_note = w->count ? pass_note : NULL;
    o.trace_ctx = w;
    fprintf(out, "seed %lu\n", o.seed);
    if (!r->cli->quiet) print_header(out, &o);
    uint64_t lines = 0;
    int status = run_traced(runner, &o, other, &lines, result, e);
    /* An earlier trace stays if the replay differs, so that the two can be compared. */
    bool keeps_both =
        result->trace_hash != r->info->trace_hash && run_is_of_this_build(r->info) && access(path, F_OK) == 0;
    if (!keeps_both) rename(other, path);
    const char *written = keeps_both ? other : path;
    if (copy) copy_trace(written, copy, wanted);
    if (status == 0) print_result(out, result, &o, r->cli->quiet);
    if (lines) fprintf(out, "trace    %s (%lu lines)\n", wanted ? wanted : written, lines);
    if (o.disks_folder && status == 0) fprintf(out, "disks    %s/n*/disk\n", o.disks_folder);
    free(path);
    free(other);
    return status;
}

static int replay_simulated(struct cli *c, const struct run_info *info, struct run_options *o, const char *folder) {
    struct error e = {{0}};
    struct replay r = {c, info, folder, o};
    struct watch w = {0};
    struct run_result result = {0};
    struct runner *runner = runner_new();
    o->interrupted = &interrupt_count;
    if (!target_of(o->target)->runs_in_process) o->disks_folder = folder;
    catch_interrupts();
    int status = begin_observers(&w, &r, &e);
    if (!status) status = run_watched(&r, &w, runner, &result, &e);
    if (status) {
        cli_fail(status, c, &e);
    } else {
        r.history = runner_history(runner);
        r.result = &result;
        status = !interrupt_count && replay_differs(&r) ? EXIT_INTERNAL : cli_verdict_status(result.verdict);
        if (c->json) print_result_json(&result, o, NULL);
    }
    status = end_observers(&w, &r, status);
    run_result_free(&result);
    runner_free(runner);
    return status;
}

/* A run in real time cannot be repeated, but some observers can export what it has recorded. */
static int export_real_time(struct cli *c, const struct run_info *info, struct run_options *o, const char *folder) {
    bool some = false, all = !c->given[OPTION_TRACE];
    for (const struct replay_observer *const *k = observers; *k; k++) {
        some |= is_wanted(c, *k);
        all &= !is_wanted(c, *k) || (*k)->real_time;
    }
    if (!some || !all) return cli_refuse_real_time(c, info, o, folder);
    struct error e = {{0}};
    struct replay r = {c, info, folder, o, .real_time = true};
    struct watch w = {0};
    struct history *h = history_new();
    struct rundb *s = cli_find_run(c, c->arguments[0], true, NULL, &e);
    int status = !s || rundb_load(s, info->run, h, &e) ? EXIT_USAGE : begin_observers(&w, &r, &e);
    rundb_close(s);
    if (status) cli_fail(status, c, &e);
    r.history = status ? NULL : h;
    status = end_observers(&w, &r, status);
    history_free(h);
    return status;
}

int command_replay(struct cli *c) {
    if (c->given[OPTION_NODE]) return command_replay_node(c);
    if (c->arguments_count == 0) return cli_usage(c, "name a run or use --node FILE; see `harrow help replay`");
    if (debug_is_wanted(c)) return cli_repeat_run(c, debug_replay, cli_refuse_real_time);
    return cli_repeat_run(c, replay_simulated, export_real_time);
}
