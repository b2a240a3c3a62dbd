/* Makes a failing run smaller. It applies the edits of edits.c to the run's plan, and keeps an edit if the run still
 * fails for the same cause. An edit also changes the timing, so later rounds try each edit with more seeds. Real
 * programs get the few edits of likely_edits.c first, and the others only if the user grants more runs.
 *
 * The result does not depend on the number of workers or on the machine: the failing attempt with the lowest index
 * wins, effort is counted in runs, and the checks count work instead of time. Only a deadline changes that. */
#include "harness/search/shrink/edits.h"

#include <sys/param.h>

#include "base/clock.h"
#include "checkers/work_clock.h"
#include "harness/replay/graph/graph.h"

/* These are the default limits. Long runs reach the event limit first. Runs of real processes cost 1,000 times more. */
#define RUNS_DEFAULT 60000u
#define RUNS_DEFAULT_EXPENSIVE 150u
#define EVENTS_DEFAULT 90000000u
/* A run of real programs goes on for so long after its violation, which the next edit may delay. */
#define SLACK_NS NS_PER_S

struct search_cost {
    uint64_t runs, events;
};

struct search {
    const char *cause;
    const struct shrink_options *how;
    struct search_cost spent, limit;
    uint32_t budget_sixths; /* how much of the limit may be spent by the end of the current stage */
    bool expensive;         /* the nodes are real programs */
    bool has_kept, stopped_early, out_of_time;
    uint64_t start_wall_ns;
    uint64_t crashes;
    struct error first_crash;
    struct plan best;
    struct pool_report result; /* the best plan's result; unknown_checks is estimated for a run without the bug */
    bool skips_recovery;       /* of the attempts that have not failed by then */
    json_t *removed_faults;    /* as in struct shrunk */
    bool deciding;             /* if true, an edit is kept only if it gives an unknown check a verdict */
    /* A round tries the changes of `edit` listed in `numbers`: first with the best plan's seed, then with others. */
    const struct edit *edit;
    uint32_t *numbers, count;
    uint32_t count_max; /* the most changes that a round tries */
    struct pool_report lowest;
    struct pool_totals round; /* of the runs that have ended in this round */
};

static struct plan candidate_plan(const struct search *s, uint64_t index) {
    struct plan p = plan_copy(&s->best);
    s->edit->apply(&p, s->numbers[index % s->count]);
    if (index >= s->count) p.seed = 1 + hash_mix(hash_mix(s->spent.runs, p.seed), index) % 9999;
    return p;
}

/* Finds the checks that would not pass once the bug is fixed. For a planted bug, it repeats the run without the bug.
 * For other bugs, the failing run is the best estimate; if an invariant ended it early, it is repeated without
 * invariants. */
static void find_unknown_checks(const struct plan *p, struct run_options o, const volatile sig_atomic_t *interrupted,
                                struct pool_report *out) {
    bool planted = *o.mutant;
    if (!planted && !p->origin->broke_invariant) return;
    struct pool_report fixed = {};
    o.mutant = "";
    o.invariants &= planted;
    worker_run(nullptr, &o, o.seed, interrupted, &fixed, nullptr);
    bool fails = planted && pool_failed(&fixed);
    out->unknown_checks = fixed.unknown_checks | (fails ? ALSO_FAILS_BIT : 0);
    snprintf(out->undecided, sizeof out->undecided, "%.*s", (int)sizeof out->undecided - 1,
             fails ? fixed.cause : fixed.undecided);
}

static void run_attempt(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    const struct search *s = ctx;
    struct buffer text = {};
    struct plan p = candidate_plan(s, index);
    struct run_options o = plan_write(&p, &text);
    if (s->skips_recovery) o.early_verdict = EARLY_DECISIVE;
    const struct history *h = worker_run(nullptr, &o, o.seed, interrupted, out, nullptr);
    o.early_verdict = EARLY_NONE;
    bool same = out->verdict == VERDICT_INVALID && strcmp(out->cause, s->cause) == 0;
    if (same && s->expensive) out->end_ns = graph_failure_ns(worker_last_result(), h) + SLACK_NS;
    if (same) find_unknown_checks(&p, o, interrupted, out);
    bool is_better = same && !(out->unknown_checks & ~s->result.unknown_checks) &&
                     !(s->deciding && out->unknown_checks == s->result.unknown_checks);
    if (*interrupted || !(is_better || out->crashed)) *out = (struct pool_report){.index = index};
    buffer_free(&text);
    plan_free(&p);
}

/* Records the failing attempt with the lowest index. An attempt that crashes harrow counts as failing. */
static void on_report(void *ctx, const struct pool_report *r) {
    struct search *s = ctx;
    if (pool_failed(r) && r->index < s->lowest.index) s->lowest = *r;
}

/* Assumes that the rest of the runs or events, whichever will run out first, goes at the pace so far. */
static uint64_t estimate_time_left_ns(const struct search *s) {
    uint64_t now_ns = monotonic_ns(), deadline_ns = s->how->deadline_wall_ns;
    double used = MAX((double)(s->spent.runs + s->round.done) / (double)s->limit.runs,
                      (double)(s->spent.events + s->round.done * s->result.events) / (double)s->limit.events);
    if (used == 0) return 0;
    double left_ns = (double)(now_ns - s->start_wall_ns) * (1 - used) / used;
    if (deadline_ns) left_ns = MIN(left_ns, (double)deadline_ns - (double)now_ns);
    return (uint64_t)MAX(1, MIN(left_ns, (double)(RUN_MAX_S * NS_PER_S)));
}

static void on_tick(void *ctx) {
    const struct search *s = ctx;
    if (!s->how->progress) return;
    s->how->progress(&(struct shrink_progress){s->spent.runs + s->round.done, s->best.events_count, s->result.ops,
                                               estimate_time_left_ns(s)});
}

/* With this callback, the deadline interrupts attempts that take long. They count as attempts that did not fail. */
static void on_overdue(void *ctx, uint64_t index) {
}

static bool is_past_deadline(const struct search *s) {
    return s->how->deadline_wall_ns && monotonic_ns() >= s->how->deadline_wall_ns;
}

/*| @term shrink-limits [commands/debugging]
 *| When [shrinking](runs.md#shrinking) stops, and what it leaves unchanged.
 *|
 *| Shrinking stops after 60,000 runs or 90 million events, or after 150 runs of a third-party system. `--runs` changes
 *| the limit. On a terminal, the progress line estimates how long it will take to reach the limit. The result is the
 *| same on every machine and with any `-j`.
 *|
 *| For a third-party system, harrow tries the likely answers, which mostly takes 15 to 40 runs. It cuts the run off
 *| after the failure. It keeps only the faults that `harrow explain` has not ruled out, those that overlap the blamed
 *| operations, or those of the failing episode. Then it keeps only the blamed operations, and tries to remove each
 *| remaining fault. With `--runs`, it goes on with all other edits.
 *|
 *| `harrow shrink --for 2m` sets a time limit, and so does the `--for` of a hunt. At that limit, or when you press
 *| Ctrl-C, harrow writes the smallest scenario so far and stores a run of it. Shrink that run to continue. harrow runs
 *| the failure once before it starts and once to store the result, and the time limit does not interrupt these two
 *| runs. After Ctrl-C, a third-party system gets the scenario but no stored run. It gets neither if the time was up
 *| before any smaller run had failed.
 *|
 *| To remove faults and operations one by one, harrow first replaces your nemeses and your workload with lists of what
 *| they did. If the lists do not reproduce the failure, the shrunk scenario keeps your original workload, and if
 *| necessary your nemeses too. harrow also leaves the workload unchanged if it has more than 12,000 operations, or if
 *| removing operations could make a correct system fail a check, such as `available`. */
static uint64_t budget_left(uint64_t limit, uint32_t budget_sixths, uint64_t spent) {
    uint64_t allowed = limit / 6 * budget_sixths + limit % 6;
    return allowed > spent ? allowed - spent : 0;
}

static uint64_t affordable_runs(const struct search *s) {
    uint64_t runs = budget_left(s->limit.runs, s->budget_sixths, s->spent.runs),
             events = budget_left(s->limit.events, s->budget_sixths, s->spent.events) / (s->result.events + 1);
    return interrupt_count || is_past_deadline(s) ? 0 : runs < events ? runs : events;
}

static void describe_best(const struct search *s, struct shrunk *out);

static void announce_best(const struct search *s) {
    struct shrunk so_far = {};
    if (!s->expensive || !s->how->on_smaller) return;
    describe_best(s, &so_far);
    s->how->on_smaller(s->how->ctx, &so_far);
    buffer_free(&so_far.text);
}

/* Tries the changes of one edit, starting with number *next. Returns true if it kept a change. */
static bool try_round(struct search *s, const struct edit *edit, uint32_t *next, uint32_t seeds) {
    uint32_t all = edit->count(&s->best);
    uint64_t affordable = affordable_runs(s);
    s->edit = edit;
    s->numbers = xrealloc(s->numbers, (all + 1) * sizeof *s->numbers);
    s->count = 0;
    for (uint32_t n = *next; n < all && s->count <= affordable && s->count < s->count_max; n++) {
        struct plan p = plan_copy(&s->best);
        if (edit->apply(&p, n)) s->numbers[s->count++] = n;
        plan_free(&p);
    }
    uint64_t wanted = (uint64_t)s->count * seeds;
    struct pool pool = {.jobs = s->how->jobs,
                        .count = wanted < affordable ? wanted : affordable,
                        .deadline_wall_ns = s->how->deadline_wall_ns,
                        .stop_at_failure = true,
                        .work = run_attempt,
                        .on_report = on_report,
                        .on_tick = on_tick,
                        .on_overdue = on_overdue,
                        .totals = &s->round,
                        .ctx = s};
    s->lowest = (struct pool_report){.index = pool.count};
    bool broken = pool.count && pool_run(&pool, nullptr), kept = !broken && s->lowest.verdict == VERDICT_INVALID;
    uint64_t runs = s->lowest.index < pool.count ? s->lowest.index + 1 : pool.count;
    bool late = is_past_deadline(s) && s->round.done < wanted;
    if (late || interrupt_count) runs = MIN(runs, s->round.done);
    s->round = (struct pool_totals){};
    s->out_of_time |= late;
    s->stopped_early |= broken || late || interrupt_count || (!kept && pool.count < wanted);
    s->spent.events += runs * s->result.events;
    if (kept) {
        struct plan p = candidate_plan(s, s->lowest.index);
        plan_free(&s->best);
        s->best = p;
        s->best.end_ns = s->lowest.end_ns;
        s->result = s->lowest;
        *next = s->numbers[s->lowest.index % s->count];
    }
    s->spent.runs += runs;
    s->has_kept |= kept;
    if (kept && s->best.has_timeline) announce_best(s);
    return kept;
}

/* Like try_round, but goes on after a change with which harrow has crashed. */
static bool try_edit(struct search *s, const struct edit *edit, uint32_t *next, uint32_t seeds) {
    while (!try_round(s, edit, next, seeds)) {
        if (!s->lowest.crashed) return false;
        if (s->crashes++ == 0) error_set(&s->first_crash, "%s", s->lowest.why);
        *next = s->numbers[s->lowest.index % s->count] + 1;
    }
    return true;
}

/* Makes as many changes of the edit as it can. Returns whether it has made any. */
static bool exhaust_edit(struct search *s, const struct edit *edit, uint32_t seeds) {
    bool progress = false;
    for (uint32_t next = 0; try_edit(s, edit, &next, seeds);) progress = true;
    return progress;
}

static bool try_edit_list(struct search *s, const struct edit *const *edits, uint32_t seeds) {
    bool progress = false;
    for (; *edits; edits++) progress |= exhaust_edit(s, *edits, seeds);
    return progress;
}

static void apply_removals(struct search *s, uint32_t seeds) {
    while (try_edit_list(s, edits_that_remove, seeds)) {
    }
}

static uint32_t one_change(const struct plan *p) {
    return 1;
}

static bool change_nothing(struct plan *p, uint32_t n) {
    return true;
}

/* Makes one change to a plan that has not run yet, so any unknown checks are allowed. Returns whether one fails. */
static bool try_first_change(struct search *s, const struct edit *edit, uint32_t seeds) {
    uint64_t unknown_checks = s->result.unknown_checks;
    s->result.unknown_checks = UINT64_MAX;
    if (try_edit(s, edit, &(uint32_t){}, seeds)) return true;
    s->result.unknown_checks = unknown_checks;
    return false;
}

static bool best_plan_fails(struct search *s, uint32_t seeds) {
    return try_first_change(s, &(struct edit){one_change, change_nothing}, seeds);
}

/* Makes all further runs cheaper. With the original workload and nemeses, the trial is the same run up to the cut. */
static void cut_after_violation(struct search *s) {
    struct plan whole = plan_copy(&s->best), cut = plan_copy(&s->best);
    bool fails = plan_cut_after(&cut, whole.origin->violation_ns + SLACK_NS);
    s->best.time_ns = cut.time_ns;
    s->best.has_ops = s->best.has_timeline = false;
    s->best.ops_count = s->best.events_count = 0;
    fails = fails && best_plan_fails(s, 1);
    plan_free(&s->best);
    plan_free(fails ? &whole : &cut);
    s->best = fails ? cut : whole;
}

/* Runs the recorded plan. If it does not fail, falls back to the original workload, and then to the original nemeses. A
 * plan cannot express everything, such as a nemesis that steers a generator. */
static void find_failing_plan(struct search *s, uint32_t seeds) {
    if (best_plan_fails(s, seeds)) return;
    s->best.has_ops = false;
    s->best.ops_count = 0;
    if (best_plan_fails(s, seeds)) return;
    s->best.has_timeline = false;
    s->best.events_count = 0;
    best_plan_fails(s, 1);
}

static void resolve_unknown_checks(struct search *s, uint32_t seeds) {
    s->deciding = true;
    for (const struct edit *const *edit = edits_that_add; *edit; edit++)
        for (uint32_t next = 0; s->result.unknown_checks && try_edit(s, *edit, &next, seeds);) next = 0;
    s->deciding = false;
}

/* Tries to replace random message faults with faults of single messages. "The second vote from n3 is lost" survives a
 * change of the protocol, but "a fifth of all messages are lost" depends on the seed. */
static void use_per_message_faults(struct search *s) {
    struct plan before = plan_copy(&s->best);
    struct pool_report result = s->result;
    bool named = plan_split_message_faults(&s->best) && best_plan_fails(s, 16);
    if (named) apply_removals(s, 1);
    if (named && !(s->result.unknown_checks & ~result.unknown_checks) &&
        s->best.events_count <= (before.events_count < 4 ? 4 : before.events_count)) {
        plan_free(&before);
        return;
    }
    plan_free(&s->best);
    s->best = before;
    s->result = result;
}

/* Tries the lists at once, cut off after the violation: first with only the likely faults, and then with all. */
static bool guess_failing_plan(struct search *s) {
    struct plan whole = plan_copy(&s->best);
    (void)plan_cut_after(&s->best, whole.origin->violation_ns + SLACK_NS);
    bool fails = try_first_change(s, &edit_to_likely_faults, 1) || best_plan_fails(s, 1);
    plan_free(fails ? &whole : &s->best);
    if (!fails) s->best = whole;
    return fails;
}

static json_t *list_removed_faults(const struct plan *original, const struct plan *p) {
    json_t *times = json_array();
    for (const struct journal_event *e = original->events; p->has_timeline && e < plan_events_end(original); e++) {
        const struct journal_event *kept = p->events;
        while (kept < plan_events_end(p) && kept->began_ns != e->began_ns) kept++;
        if (kept == plan_events_end(p)) json_array_append_new(times, json_integer((json_int_t)e->began_ns));
    }
    return times;
}

/* The other edits change the timing, so a fault that seemed needed before them gets a second try. */
static void try_likely_edits(struct search *s) {
    struct plan original = plan_copy(&s->best);
    s->skips_recovery = original.origin->fails_early;
    if (!guess_failing_plan(s)) {
        s->skips_recovery = false;
        cut_after_violation(s);
        find_failing_plan(s, 2);
        exhaust_edit(s, &edit_episodes, 2);
    }

    bool may_lose_fault = false;
    for (const struct likely_edit *row = likely_edits; row->edit; row++) {
        s->count_max = row->misses_max;
        may_lose_fault = exhaust_edit(s, row->edit, 1) || (may_lose_fault && row->edit != &edit_events);
    }
    s->count_max = UINT32_MAX;
    s->skips_recovery = false;
    if (may_lose_fault) exhaust_edit(s, &edit_events, 1);

    if (!s->removed_faults) s->removed_faults = list_removed_faults(&original, &s->best);
    plan_free(&original);
}

static bool tries_only_likely(const struct search *s) {
    return s->expensive && !s->how->runs_max;
}

static void run_search_stages(struct search *s, bool shorten_only) {
    bool expensive = s->expensive;
    s->count_max = UINT32_MAX;
    s->budget_sixths = shorten_only ? 2 : tries_only_likely(s) ? 5 : 4;
    if (expensive) {
        try_likely_edits(s);
    } else {
        find_failing_plan(s, 16);
        exhaust_edit(s, &edit_episodes, 16);
    }
    if (tries_only_likely(s)) {
        s->budget_sixths = 6;
        resolve_unknown_checks(s, 1);
        return;
    }

    for (uint32_t seeds = 1; seeds <= (expensive || shorten_only ? 1 : 64); seeds *= 4) apply_removals(s, seeds);
    if (shorten_only) return;
    s->budget_sixths = 5;
    resolve_unknown_checks(s, expensive ? 1 : 16);
    use_per_message_faults(s);
    s->budget_sixths = 6;
    for (uint32_t seeds = 1; seeds <= (expensive ? 1 : 16); seeds *= 16) {
        try_edit_list(s, edits_that_simplify, seeds);
        apply_removals(s, 1);
    }
}

/*| @term shrink-json [json/results]
 *| The result of `harrow shrink`.
 *| @option cause_id string -- the id of the [cause](hunts.md#causes) that was kept
 *| @option cause_title string -- its title
 *| @option file string -- the path of `--write`, or else that of the shrunk scenario
 *| @option replay string -- the command that runs this file
 *| @option smallest string -- the path of the shrunk scenario
 *| @option test object -- null, or with `--write` the fields of [`regression`](hunts.md#regression-tests), the chosen
 *|   `form`, the number of `runs`, and the `forms` that were tried
 *| @option run string -- the id of the stored run of the shrunk scenario
 *| @option report string -- the path of its report
 *| @option nodes integer -- the number of nodes that are left after shrinking
 *| @option faults integer -- the number of faults that are left
 *| @option operations integer -- the number of operations that are left
 *| @option runs integer -- the number of runs tried
 *| @option crashes integer -- the number of those runs in which harrow itself failed
 *| @option stopped_early boolean -- true if a limit or a signal ended the shrinking
 *| @option out_of_time boolean -- true if that limit was `--for`
 *| @option filesystems object[] -- null, or where the failure happens; see `filesystems-json`
 *| @option undecided string -- a check that may stay unknown after the bug is fixed, or null
 *| @option version string -- the release of harrow */
static void describe_best(const struct search *s, struct shrunk *out) {
    const struct plan *p = &s->best;
    const struct run_options *o = &p->origin->options;
    out->cause = p->origin->cause;
    out->nodes = plan_founders(p);
    out->ops = s->result.ops;
    out->final_reads = p->has_ops && out->ops > p->ops_count ? out->ops - p->ops_count : 0;
    out->faults = p->has_timeline ? p->events_count : p->origin->history->faults_count;
    out->runs = s->spent.runs;
    out->crashes = s->crashes;
    out->first_crash = s->first_crash;
    out->stopped_early = s->stopped_early;
    out->out_of_time = s->out_of_time;
    out->is_unchanged = !s->has_kept;
    out->tried_only_likely = tries_only_likely(s);
    snprintf(out->undecided, sizeof out->undecided, "%s", s->result.unknown_checks ? s->result.undecided : "");
    buffer_printf(&out->text, SHRUNK_HEADING "%s%s:\n-- %.*s\n", *o->mutant ? " with the mutant " : "", o->mutant,
                  (int)strcspn(s->result.why, "\r\n"), s->result.why);
    if (s->stopped_early) buffer_printf(&out->text, "-- Shrinking stopped early, so a smaller run may fail, too.\n");
    out->options = plan_write(p, &out->text);
    memcpy(out->sets, out->options.sets, out->options.sets_count * sizeof *out->sets);
    out->options.sets = out->sets;
}

/* Runs one search. *again stays true only if the run had too many operations to list, so that it was only shortened. */
static int record_and_search(struct search *s, const struct run_options *o, bool *again, struct shrunk *out,
                             struct error *e) {
    struct plan_origin *origin = xmalloc(sizeof *origin);
    int failed = plan_record(o, origin, &s->best, e);
    if (failed) {
        plan_origin_free(origin);
    } else {
        origin->explanation = s->removed_faults ? nullptr : s->how->explanation; /* a second search has other times */
        s->cause = origin->cause;
        s->result = (struct pool_report){.ops = origin->history->count, .events = origin->events};
        snprintf(s->result.why, sizeof s->result.why, "%s", origin->why);
        *again = *again && origin->history->count > PLAN_OPS_MAX;
        run_search_stages(s, *again);
        describe_best(s, out);
        out->plan = xmalloc(sizeof *out->plan);
        *out->plan = plan_copy(&s->best);
    }
    plan_free(&s->best);
    return failed;
}

void shrunk_free(struct shrunk *s) {
    buffer_free(&s->text);
    json_decref(s->removed_faults);
    if (!s->plan) return;
    plan_origin_free((struct plan_origin *)(uintptr_t)s->plan->origin);
    plan_free(s->plan);
    free(s->plan);
}

int shrink(const struct run_options *o, const struct shrink_options *how, struct shrunk *out, struct error *e) {
    struct search s = {.how = how, .limit = {how->runs_max, UINT64_MAX}, .expensive = !o->target->runs_in_process};
    s.start_wall_ns = monotonic_ns();
    bool again = true;
    *out = (struct shrunk){};
    if (o->sets_count > sizeof out->sets / sizeof *out->sets) return error_set(e, "the run has too many --set options");
    if (!how->runs_max && s.expensive) s.limit.runs = RUNS_DEFAULT_EXPENSIVE;
    if (!how->runs_max && !s.expensive) s.limit = (struct search_cost){RUNS_DEFAULT, EVENTS_DEFAULT};
    checks_use_work_clock(true);
    int failed = record_and_search(&s, o, &again, out, e);
    if (!failed && again && !s.out_of_time) {
        struct shrunk shorter = *out;
        shorter.options.sets = shorter.sets;
        *out = (struct shrunk){};
        again = s.stopped_early = false;
        failed = record_and_search(&s, &shorter.options, &again, out, e);
        if (failed == PLAN_INTERRUPTED) { /* keep what the first search has found */
            *out = shorter;
            out->options.sets = out->sets;
            out->stopped_early = true;
            failed = 0;
        } else {
            shrunk_free(&shorter);
        }
    }
    if (failed) json_decref(s.removed_faults);
    out->removed_faults = failed ? nullptr : s.removed_faults;
    out->interrupted = failed == PLAN_INTERRUPTED;
    out->passes_now = failed == PLAN_RUN_PASSES;
    checks_use_work_clock(false);
    out->wall_seconds = (double)(monotonic_ns() - s.start_wall_ns) / 1e9;
    free(s.numbers);
    return failed;
}
