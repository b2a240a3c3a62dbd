/* Decides how often a cluster starts for one run. Usually it starts once, but there are three exceptions.
 *
 * Spare slots, slots for old pods, disks with FUSE and dynamic names must exist from the start. They also change a run
 * and slow it down, so it has them only if it needs them. Schedules declare that, and so do fields such as `spares` and
 * `disk_faults`. But a function of the scenario reveals it only by asking for such a fault. harrow then abandons the
 * attempt, and starts again with what was missing. The result is the same as if the scenario had the field.
 *
 * A node that crashed during the start, or never became ready under early faults, may be unable to start at all. That
 * is an error of the set-up, and no bug of the system. So harrow starts the cluster once more without faults, and after
 * a crash also with other seeds. If it never starts, the failed start replaces the run.
 *
 * A third-party system that served no operation may be set up wrongly, or the faults may have wedged it before its
 * first answer. In simulated time, harrow finds out by running the seed without faults. What is served there is owed
 * after the faults, too, so a last attempt probes it. */
#include "harness/run/command.h"
#include "harness/run/internal.h"

#define OTHER_STARTS 4u /* each costs a start of the system before a wrong set-up is reported */

static struct run_options without_observers(struct run_options o) {
    o.observers = (struct world_observers){.interrupts = o.observers.interrupts};
    o.output = (struct world_output){};
    o.journal = nullptr;
    o.keeper = nullptr;
    return o;
}

static void drop_result(const struct run_options *o, struct run_result *out) {
    if (*out->run_id && o->rundb)
        (void)rundb_remove(o->rundb, out->run_id, &(struct error){""}); /* at worst, it stays */
    run_result_free(out);
    *out = (struct run_result){};
}

static bool is_any_fault(const void *ctx, const struct history *h, const struct fault_record *f) {
    return true;
}

/* Returns the mask of the operations that the system answers if the run has no faults. */
static uint32_t served_without_faults(const struct run_options *o) {
    struct attempt calm = {without_observers(*o), GOAL_HISTORY};
    struct runner *r = runner_new();
    struct run_result unused;
    uint32_t served = 0;
    calm.options.rundb = nullptr;
    calm.options.leave_out = (struct fault_choice){.has = is_any_fault};
    if (runner_attempt(r, &calm, &unused, &(struct error){""}).status == 0)
        for (uint32_t op = 0; op < r->history->count; op++)
            if (r->history->f[op] < OP_CUSTOM && history_answered(r->history, op)) served |= 1u << r->history->f[op];
    runner_free(r);
    return served;
}

static int start_only(struct attempt a, struct run_result *out, struct error *e) {
    struct runner *r = runner_new();
    int status = runner_attempt(r, &a, out, e).status;
    runner_free(r);
    return status;
}

/* The scenario and the settings stay the same. */
static bool starts_with_another_seed(const struct run_options *o) {
    struct attempt a = {without_observers(*o), GOAL_START, .leaves_no_run = true};
    for (uint64_t i = 1; i <= OTHER_STARTS && !(o->observers.interrupts && *o->observers.interrupts); i++) {
        a.options.world_seed = hash_mix(o->seed, i) | 1;
        if (start_only(a, &(struct run_result){}, &(struct error){""}) == 0) return true;
    }
    return false;
}

static int try_plain_start(const struct run_options *o, bool has_crashed, struct run_result *out, struct error *e) {
    if (has_crashed && starts_with_another_seed(o)) return 0;
    struct run_result start;
    int status = start_only((struct attempt){without_observers(*o), GOAL_START}, &start, e);
    if (status == 0) return 0;

    drop_result(o, out);
    *out = start;
    return status;
}

/* Changes `a` from each attempt to the next.
 *
 * Before its first membership change, a nemesis may name a vacant slot, or start a fault for which the cluster is still
 * too small. harrow then guesses that spare slots are missing. If no node joins there, the `faults` check says so. That
 * is no error, because one run cannot show whether another seed would add the node. */
static int run_attempts(struct runner *r, struct attempt *a, struct run_result *out, struct error *e) {
    struct run_options *o = &a->options;
    bool may_probe = !o->revealed.is_known;
    o->revealed.is_known = true;
    for (;;) {
        struct outcome x = runner_attempt(r, a, out, e);
        out->revealed = o->revealed;

        if (x.unprepared.needs) {
            assert(!(o->revealed.needs & x.unprepared.needs) && a->notes_count < RESTARTS_MAX);
            o->revealed.needs |= x.unprepared.needs;
            a->notes[a->notes_count++] = x.unprepared.note;
        } else if (x.may_be_wedged && may_probe && (o->revealed.served = served_without_faults(o))) {
            may_probe = false;
            drop_result(o, out);
            o->observers = without_observers(*o).observers; /* they have seen this run already, up to its probes */
        } else {
            return x.doubts_start ? try_plain_start(o, x.has_new_crash, out, e) : x.status;
        }
        if (o->journal) o->journal->count = 0;
    }
}

/* A trace or a debugger must not see an abandoned attempt. Coverage may. */
static bool needs_unobserved_run(const struct run_options *o) {
    if (!run_is_observed(o) || o->revealed.is_known || world_is_real_time(o->world)) return false;

    struct script *s = target_load(o->target, &(struct error){""}) ? run_load_script(o, nullptr) : nullptr;
    bool may_reveal = s && script_may_reveal_needs(s);
    script_free(s);
    return may_reveal;
}

static int run_until(struct runner *r, const struct run_options *o, enum goal goal, struct run_result *out,
                     struct error *e) {
    struct attempt a = {*o, goal};
    if (needs_unobserved_run(o)) {
        struct attempt unobserved = {without_observers(*o), GOAL_HISTORY};
        unobserved.options.rundb = nullptr;
        run_attempts(r, &unobserved, out, e); /* the observed run will have the same error */
        a.options.revealed.needs = out->revealed.needs;
        a.notes_count = out->revealed.needs ? unobserved.notes_count : 0;
        memcpy(a.notes, unobserved.notes, sizeof a.notes);
    }
    return run_attempts(r, &a, out, e);
}

int runner_run(struct runner *r, const struct run_options *o, struct run_result *out, struct error *e) {
    return run_until(r, o, GOAL_VERDICT, out, e);
}

int run_once(const struct run_options *o, struct run_result *out, struct error *e) {
    struct runner *r = runner_new();
    struct run_result unused = {};
    struct error ignored;
    int status = run_until(r, o, out || o->rundb ? GOAL_VERDICT : GOAL_HISTORY, out ? out : &unused, e ? e : &ignored);
    run_result_free(&unused);
    runner_free(r);
    return status;
}
