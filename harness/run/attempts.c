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
#include "base/lua/text.h"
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

static bool is_any_fault(const void *ctx, uint32_t index) {
    return true;
}

/* Returns the mask of the operations that the system answers if the run has no faults. */
static uint32_t served_without_faults(const struct run_options *o) {
    struct attempt calm = {without_observers(*o), GOAL_HISTORY};
    struct runner *r = runner_new();
    struct run_result unused;
    uint32_t served = 0;
    calm.options.rundb = NULL;
    calm.options.leave_out = (struct fault_choice){.has = is_any_fault};
    if (runner_attempt(r, &calm, &unused, &(struct error){""}).status == 0)
        for (uint32_t op = 0; op < r->history->count; op++)
            if (r->history->f[op] < OP_CUSTOM && history_answered(r->history, op)) served |= 1u << r->history->f[op];
    runner_free(r);
    return served;
}

static int try_plain_start(const struct run_options *o, struct run_result *out, struct error *e) {
    struct run_result start;
    struct runner *r = runner_new();
    int status = runner_attempt(r, &(struct attempt){without_observers(*o), GOAL_START}, &start, e).status;
    runner_free(r);
    if (status == 0) return 0;

    drop_result(o, out);
    *out = start;
    return status;
}

/* Before its first membership change, a nemesis may name a vacant slot, or start a fault for which the cluster is still
 * too small. In a scenario that never changes the membership, that is an error. One run cannot show this, since another
 * seed may make a change. So it is an error only if the text has none of these words, and the run makes no change. */
static bool names_membership_change(struct bytes text) {
    static const char *const words[] = {"add",    "change", "replace", "resize",   "promote",
                                        "remove", "vacant", "churn",   "operator", "members"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (lua_text_word(text, 0, words[i]) != NOT_FOUND) return true;
    return false;
}

/* Changes `a` from each attempt to the next. */
static int run_attempts(struct runner *r, struct attempt *a, struct run_result *out, struct error *e) {
    struct run_options *o = &a->options;
    struct error size_error = {""};
    bool may_probe = !o->revealed.is_known;
    o->revealed.is_known = true;
    for (;;) {
        struct outcome x = runner_attempt(r, a, out, e);
        out->revealed = o->revealed;

        if (x.unprepared.needs) {
            assert(!(o->revealed.needs & x.unprepared.needs) && a->notes_count < RESTARTS_MAX);
            o->revealed.needs |= x.unprepared.needs;
            a->notes[a->notes_count++] = x.unprepared.note;
            if (x.unprepared.is_guess && !names_membership_change(o->scenario_text)) size_error = *e;
        } else if (*size_error.text && !(out->asked_needs >> FAULT_MEMBERS & 1)) {
            drop_result(o, out);
            error_set(e, "%s; if nodes are to join later, add `spares` to the scenario", size_error.text);
            return EXIT_USAGE;
        } else if (x.may_be_wedged && may_probe && (o->revealed.served = served_without_faults(o))) {
            may_probe = false;
            drop_result(o, out);
            o->observers = without_observers(*o).observers; /* they have seen this run already, up to its probes */
        } else {
            return x.doubts_start ? try_plain_start(o, out, e) : x.status;
        }
        if (o->journal) o->journal->count = 0;
    }
}

/* A trace or a debugger must not see an abandoned attempt. Coverage may. */
static bool needs_unobserved_run(const struct run_options *o) {
    if (!run_is_observed(o) || o->revealed.is_known || world_is_real_time(o->world)) return false;

    struct script *s = target_get(o->target, &(struct error){""}) ? run_load_script(o, NULL) : NULL;
    bool may_reveal = s && script_may_reveal_needs(s);
    script_free(s);
    return may_reveal;
}

static int run_until(struct runner *r, const struct run_options *o, enum goal goal, struct run_result *out,
                     struct error *e) {
    struct attempt a = {*o, goal};
    if (needs_unobserved_run(o)) {
        struct attempt unobserved = {without_observers(*o), GOAL_HISTORY};
        unobserved.options.rundb = NULL;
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
    struct run_result unused = {0};
    struct error ignored;
    int status = run_until(r, o, out || o->rundb ? GOAL_VERDICT : GOAL_HISTORY, out ? out : &unused, e ? e : &ignored);
    run_result_free(&unused);
    runner_free(r);
    return status;
}
