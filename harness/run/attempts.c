/* Decides how often a cluster starts for one run. Usually it starts once, but there are three exceptions.
 *
 * Spare slots, disks with FUSE and dynamic names must exist from the start. They also change a run and slow it down, so
 * it has them only if it needs them. Schedules declare that, and so do fields such as `spares` and `disk_faults`. But a
 * function of the scenario reveals it only by asking for such a fault. harrow then abandons the attempt, and starts
 * again with what was missing. The result is the same as if the scenario had the field.
 *
 * A node that never became ready under early faults may be unable to start at all, which is no bug of the system.
 * So harrow starts the cluster once more, without faults. If that fails, too, the failed start replaces the run.
 *
 * A third-party system that served no operation may be set up wrongly, or the faults may have wedged it before its
 * first answer. In simulated time, harrow finds out by running the seed without faults. What is served there is owed
 * after the faults, too, so a last attempt probes it. */
#include "harness/run/command.h"
#include "harness/run/internal.h"

static struct run_options without_observers(struct run_options o) {
    o.observers = (struct world_observers){.interrupts = o.observers.interrupts};
    o.output = (struct world_output){0};
    o.journal = NULL;
    o.keeper = NULL;
    return o;
}

static void drop_result(const struct run_options *o, struct run_result *out) {
    if (*out->run_id && o->rundb) rundb_remove(o->rundb, out->run_id, &(struct error){""}); /* at worst, it stays */
    run_result_free(out);
    *out = (struct run_result){0};
}

static int run_until_prepared(struct runner *r, struct run_options o, bool judges, struct run_result *out,
                              struct error *e) {
    struct error size_error = {""};
    int status;
    o.revealed.is_known = true;
    while (status = runner_attempt(r, &o, judges, out, e), r->unprepared.needs) {
        assert(!(o.revealed.needs & r->unprepared.needs) && r->restart_notes_count < RESTARTS_MAX);
        o.revealed.needs |= r->unprepared.needs;
        r->restart_notes[r->restart_notes_count++] = r->unprepared.note;
        if (r->unprepared.is_guess) size_error = *e;
        if (o.journal) o.journal->count = 0;
    }

    /* Before its first change, a nemesis may name a vacant slot, or start a fault for which the cluster is still too
     * small. If no change follows, that was an error after all. */
    if (*size_error.text && !(out->asked_needs >> FAULT_MEMBERS & 1)) {
        drop_result(&o, out);
        r->restart_notes_count = 0;
        error_set(e, "%s; if nodes are to join later, add `spares` to the scenario", size_error.text);
        return EXIT_USAGE;
    }
    out->revealed = o.revealed;
    return status;
}

/* A trace or a debugger must not see an abandoned attempt. Coverage may. */
static bool needs_unobserved_run(const struct run_options *o) {
    if (!run_is_observed(o) || o->revealed.is_known || world_is_real_time(o->world)) return false;

    struct script *s = target_get(o->target, &(struct error){""}) ? run_load_script(o, NULL) : NULL;
    bool may_reveal = s && script_may_reveal_needs(s);
    script_free(s);
    return may_reveal;
}

static int run_prepared(struct runner *r, struct run_options o, bool judges, struct run_result *out, struct error *e) {
    r->restart_notes_count = 0;
    if (needs_unobserved_run(&o)) {
        struct run_options unobserved = without_observers(o);
        unobserved.rundb = NULL;
        run_until_prepared(r, unobserved, false, out, e); /* the observed run will have the same error */
        o.revealed = out->revealed;
    }
    return run_until_prepared(r, o, judges, out, e);
}

static int try_plain_start(const struct run_options *o, struct run_result *out, struct error *e) {
    struct run_options plain = without_observers(*o);
    struct run_result start;
    struct runner *r = runner_new();
    plain.revealed = out->revealed;
    r->only_starts = true;
    int status = runner_attempt(r, &plain, false, &start, e);
    runner_free(r);
    if (status == 0) return 0;

    drop_result(o, out);
    *out = start;
    return status;
}

static bool is_any_fault(const void *ctx, uint32_t index) {
    return true;
}

/* Returns the mask of the operations that the system answers if the run has no faults. */
static uint32_t served_without_faults(struct run_options o) {
    struct runner *r = runner_new();
    struct run_result unused;
    uint32_t served = 0;
    o = without_observers(o);
    o.rundb = NULL;
    o.leave_out = (struct fault_choice){.has = is_any_fault};
    if (runner_attempt(r, &o, false, &unused, &(struct error){""}) == 0)
        for (uint32_t op = 0; op < r->history->count; op++)
            if (r->history->f[op] < OP_CUSTOM && history_answered(r->history, op)) served |= 1u << r->history->f[op];
    runner_free(r);
    return served;
}

static int probe_if_wedged(struct runner *r, struct run_options o, struct run_result *out, struct error *e) {
    o.revealed = out->revealed;
    o.revealed.served = served_without_faults(o);
    if (!o.revealed.served) return 0;

    drop_result(&o, out);
    o.observers = without_observers(o).observers; /* they have seen this run already, up to its probes */
    if (o.journal) o.journal->count = 0;
    return run_until_prepared(r, o, true, out, e);
}

int runner_run(struct runner *r, const struct run_options *o, struct run_result *out, struct error *e) {
    int status = run_prepared(r, *o, true, out, e);
    if (status == 0 && r->may_be_wedged && !o->revealed.is_known) status = probe_if_wedged(r, *o, out, e);
    return status == 0 && r->doubts_start ? try_plain_start(o, out, e) : status;
}

int run_once(const struct run_options *o, struct run_result *out, struct error *e) {
    struct runner *r = runner_new();
    struct run_result unused = {0};
    struct error ignored;
    int status = out || o->rundb ? runner_run(r, o, out ? out : &unused, e ? e : &ignored)
                                 : run_prepared(r, *o, false, &unused, e ? e : &ignored);
    run_result_free(&unused);
    runner_free(r);
    return status;
}
