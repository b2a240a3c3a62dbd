/* Turns a shrunk failure into a regression test. One seed fails only until the program changes, so a test needs a rate.
 *
 *   1. A race chooses the form (forms.c). All forms get the same CPU time on fresh seeds, in rounds that grow, and the
 *      one with the most failures wins. A form that falls far behind drops out.
 *   2. The winner may have been lucky, so its rate is measured on other seeds.
 *   3. The test gets enough seeds to miss the bug less than once in a hundred times, even at half that rate.
 *
 * CPU time is estimated from events, so the result is the same on every machine and with any number of workers. Only
 * the budget of real programs is measured, because the cost of their events varies widely. */
#include "harness/search/internal.h"

#include <math.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/lua/bundle.h"
#include "base/lua/text.h"
#include "checkers/work_clock.h"
#include "reports/reports.h"

#define START_COST 2000u  /* in events: what a run takes before its first one */
#define RUNS_MAX 1000000u /* so that the race and the measurement have different seeds */
#define MISS_CHANCE 0.01
#define MEASURED_SEEDS_MIN 30u
#define FAILURES_MIN 3u /* fewer leave the rate too uncertain for MISS_CHANCE */
#define FIRST_ROUND_RUNS 4u
#define PROGRAMS_CPU_MINUTES 10u
#define PROGRAMS_RUNS_MIN 60u /* a slow system exceeds that time, or the first round would leave none to measure */

/* A failure counts for less in these cases. Seeds cannot show that a form breaks when a timeout grows by a tenth. And a
 * form with undecided runs will not be valid after the fix. */
#define FIXED_TIMES_WEIGHT 0.25
#define UNDECIDED_WEIGHT 0.1
/* People read a test in code review. So a long form wins only if the short ones almost never fail. */
#define LONG_WEIGHT 0.01
#define SHORT_LINES_MAX 25u
#define TEST_LINES 4u /* its heading and the field `regression`, which a trial lacks */

struct effort {
    uint64_t runs, cost;
};

static const struct budget {
    struct effort limit; /* of which the race may use two thirds */
    uint64_t failures_to_win, failures_to_measure;
    bool is_in_cpu_time; /* then limit.cost is known only after the first round */
} in_process = {{RUNS_MAX, 24000000}, 24, 40}, of_programs = {{RUNS_MAX, UINT64_MAX}, 8, 10, true};

struct trial { /* a form on one range of seeds */
    const struct form *form;
    struct buffer text;
    struct run_options options;
    uint64_t first_seed, failing_seed; /* the lowest one that failed, or 0 */
    uint64_t started, due;             /* seeds: before this round, and in it */
    uint64_t tried, failed, undecided, cost;
    double cost_after_fix; /* estimates that of the same runs if no failure ends them early */
    bool is_long, is_out;
};

struct contest {
    const struct regression_options *how;
    const char *cause;
    struct budget budget;
    struct effort spent;
    uint64_t spent_cpu_ns;
    struct trial *trials; /* those of this round */
    size_t count;
    bool stopped_early;
};

static struct budget budget_of(const struct plan *p, uint64_t runs_max) {
    struct budget b = p->origin->options.target->runs_in_process ? in_process : of_programs;
    if (runs_max) b.limit = (struct effort){MIN(runs_max, RUNS_MAX), UINT64_MAX};
    b.is_in_cpu_time &= !runs_max;
    return b;
}

const char *regression_budget_text(const struct shrunk *s, uint64_t runs_max) {
    struct budget b = budget_of(s->plan, runs_max);
    if (b.is_in_cpu_time)
        return text_printf("%u minutes of CPU time (%u runs of a slow system)", PROGRAMS_CPU_MINUTES,
                           PROGRAMS_RUNS_MIN);
    return runs_max ? text_printf("%lu run%s", b.limit.runs, plural(b.limit.runs))
                    : text_printf("%lu million events", b.limit.cost / 1000000);
}

static struct trial trial_new(const struct form *form, uint64_t first_seed) {
    struct trial t = {form, .first_seed = first_seed};
    t.options = plan_write(&form->plan, &t.text);
    t.options.cause = form->plan.origin->cause;
    t.options.report = false;
    struct bytes own = lua_bundle_own(t.options.scenario_text);
    t.is_long = lua_text_line(own, own.size) - 1 + TEST_LINES > SHORT_LINES_MAX;
    return t;
}

static uint64_t cost_of_run(const struct trial *t) {
    return t->tried ? t->cost / t->tried : START_COST + t->form->events;
}

/* The indices of a round count through the due seeds of one trial after the other. */
static struct trial *trial_at(const struct contest *c, uint64_t index, uint64_t *seed) {
    struct trial *t = c->trials;
    for (; index >= t->due; t++) index -= t->due;
    *seed = t->first_seed + t->started + index;
    return t;
}

static void run_seed(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    uint64_t seed;
    const struct trial *t = trial_at(ctx, index, &seed);
    worker_run(nullptr, &t->options, seed, interrupted, out, nullptr);
    out->interrupted |= *interrupted != 0; /* this is not the run of its seed */
}

static void on_report(void *ctx, const struct pool_report *r) {
    struct contest *c = ctx;
    uint64_t seed, cost = START_COST + r->events;
    struct trial *t = trial_at(c, r->index, &seed);
    bool failed = r->verdict == VERDICT_INVALID && cause_matches(r->cause, c->cause);
    if (failed && (!t->failed || seed < t->failing_seed)) t->failing_seed = seed;
    t->tried++;
    t->failed += failed;
    t->undecided += r->verdict == VERDICT_UNKNOWN && !r->only_untested;
    t->cost += cost;
    double longer =
        r->verdict == VERDICT_INVALID ? (double)t->form->plan.time_ns / (double)MAX(r->end_ns, NS_PER_S / 10) : 1;
    t->cost_after_fix += START_COST + (double)r->events * MAX(1, longer);
    c->spent = (struct effort){c->spent.runs + 1, c->spent.cost + cost};
}

static void on_tick(void *ctx) {
    const struct contest *c = ctx;
    const struct effort *limit = &c->budget.limit;
    double share = MAX((double)c->spent.runs / (double)limit->runs, (double)c->spent.cost / (double)limit->cost);
    if (c->how->progress) c->how->progress(c->spent.runs, MIN(share, 1));
}

/* With this callback, the deadline interrupts runs that take long. */
static void on_overdue(void *ctx, uint64_t index) {
}

/* Converts a budget of CPU time into events, at the speed of the runs so far. */
static void calibrate_budget(struct contest *c) {
    if (!c->budget.is_in_cpu_time || !c->spent.runs) return;
    double multiple = 60 * PROGRAMS_CPU_MINUTES / ns_to_seconds(MAX(c->spent_cpu_ns, NS_PER_MS));
    c->budget.limit.cost =
        MAX((uint64_t)(multiple * (double)c->spent.cost), PROGRAMS_RUNS_MIN * c->spent.cost / c->spent.runs);
}

/* Runs the due seeds. Returns false if there were none, or if some did not finish. */
static bool run_round(struct contest *c) {
    struct pool pool = {.jobs = c->how->jobs,
                        .deadline_wall_ns = c->how->deadline_wall_ns,
                        .work = run_seed,
                        .on_report = on_report,
                        .on_tick = on_tick,
                        .on_overdue = on_overdue,
                        .ctx = c};
    for (size_t i = 0; i < c->count; i++) pool.count += c->trials[i].due;
    uint64_t runs = c->spent.runs + pool.count, cpu_before_ns = ended_children_ns();
    struct error e;
    if (pool.count && !interrupt_count && pool_run(&pool, &e)) fprintf(stderr, "note: %s\n", e.text);
    c->spent_cpu_ns += ended_children_ns() - cpu_before_ns;
    calibrate_budget(c);
    for (size_t i = 0; i < c->count; i++) c->trials[i].started += c->trials[i].due;
    c->stopped_early |= c->spent.runs < runs;
    return pool.count && !c->stopped_early;
}

/* Takes up to `wanted` runs of a trial out of what is left, and returns their number. */
static uint64_t afford(struct effort *left, const struct trial *t, uint64_t wanted) {
    uint64_t runs = MIN(wanted, MIN(left->runs, left->cost / cost_of_run(t)));
    *left = (struct effort){left->runs - runs, left->cost - runs * cost_of_run(t)};
    return runs;
}

static struct effort effort_left(const struct contest *c, uint64_t thirds) {
    struct effort limit = {c->budget.limit.runs * thirds / 3, c->budget.limit.cost / 3 * thirds};
    return (struct effort){limit.runs - MIN(limit.runs, c->spent.runs), limit.cost - MIN(limit.cost, c->spent.cost)};
}

/* Returns the failures for each unit of cost. `doubts` adds so many standard deviations to their count. */
static double score(const struct trial *t, double doubts) {
    double failed = (double)t->failed + doubts * sqrt((double)t->failed + 1);
    double weight = (t->form->has_fixed_times ? FIXED_TIMES_WEIGHT : 1) * (t->undecided ? UNDECIDED_WEIGHT : 1);
    if (t->is_long) weight *= LONG_WEIGHT;
    return t->tried ? weight * MIN(failed, (double)t->tried) / t->cost_after_fix : 0;
}

static struct trial *leader_of(const struct contest *c) {
    struct trial *best = c->trials;
    for (struct trial *t = c->trials; t < c->trials + c->count; t++)
        if (score(t, 0) > score(best, 0)) best = t;
    return best;
}

/* Lets each trial catch up to this cost. If the budget is too small for that, all get a part of their runs. */
static void plan_round(struct contest *c, uint64_t cost) {
    struct effort left = effort_left(c, 2);
    for (size_t i = 0; i < c->count; i++) c->trials[i].due = 0;
    for (bool has_added = true; has_added;) {
        has_added = false;
        for (struct trial *t = c->trials; t < c->trials + c->count; t++) {
            if (t->is_out || (t->tried + t->due + 1) * cost_of_run(t) > cost || !afford(&left, t, 1)) continue;
            t->due++;
            has_added = true;
        }
    }
}

static bool can_afford_a_run(const struct contest *c) {
    for (const struct trial *t = c->trials; t < c->trials + c->count; t++) {
        struct effort left = effort_left(c, 2);
        if (!t->is_out && afford(&left, t, 1)) return true;
    }
    return false;
}

/* Returns the winner, which may have no failure at all. */
static struct trial *race(struct contest *c) {
    for (uint64_t cost = FIRST_ROUND_RUNS * cost_of_run(c->trials); can_afford_a_run(c); cost += cost / 2) {
        plan_round(c, cost);
        run_round(c);
        const struct trial *leader = leader_of(c);
        size_t rivals = 0;
        bool may_get_shorter = false;
        for (struct trial *t = c->trials; t < c->trials + c->count; t++) {
            t->is_out |= t != leader && t->tried && score(t, 2) < score(leader, -1);
            rivals += t != leader && !t->is_out;
            may_get_shorter |= leader->is_long && !t->is_long && !t->is_out;
        }
        bool has_won = leader->failed >= (rivals ? c->budget.failures_to_win : 1) && !may_get_shorter;
        if (c->stopped_early || has_won) break;
    }
    return leader_of(c);
}

static void measure(struct contest *c, struct trial *t) {
    c->trials = t;
    c->count = 1;
    do {
        struct effort left = effort_left(c, 3);
        t->due = afford(&left, t, MAX(MEASURED_SEEDS_MIN, t->tried));
    } while (run_round(c) && t->failed < c->budget.failures_to_measure);
}

/* Halving the rate allows for the error of the measurement, and for changes that make the bug rarer. For example, 19
 * failures in 30 seeds give 13 seeds, since (1 - 9.5 / 30)^13 is 0.007. */
static uint32_t seeds_needed(const struct trial *t) {
    assert(t->failed);
    uint32_t seeds = 0;
    for (double miss = 1; miss >= MISS_CHANCE; seeds++) miss *= 1 - (double)t->failed / (double)t->tried / 2;
    return seeds;
}

/* Returns the first of 2 * RUNS_MAX seeds that had no part in finding or shrinking the failure. */
static uint64_t fresh_seeds(const struct plan *p) {
    uint64_t found = p->origin->options.seed;
    return found > RUNS_MAX && found <= 3 * (uint64_t)RUNS_MAX ? 3 * (uint64_t)RUNS_MAX + 1 : RUNS_MAX + 1;
}

static json_t *trials_json(const struct trial *trials, size_t count) {
    json_t *all = json_array();
    for (const struct trial *t = trials; t < trials + count; t++)
        json_array_append_new(all, json_pack("{s:s, s:I, s:I, s:I}", "form", t->form->name, "tried",
                                             (json_int_t)t->tried, "failed", (json_int_t)t->failed, "events",
                                             (json_int_t)(cost_of_run(t) - START_COST)));
    return all;
}

static void write_text(struct plan p, const char *path, struct regression_test *out) {
    const struct plan_origin *origin = p.origin;
    const char *mutant = origin->options.mutant;
    buffer_printf(&out->text, TEST_HEADING "%s%s:\n-- %.*s\n", *mutant ? " with the mutant " : "", mutant,
                  (int)strcspn(origin->why, "\r\n"), origin->why);
    if (out->facts.is_weak)
        buffer_printf(&out->text,
                      "-- This test is weak: after any change, it may pass although the bug is still there.\n");
    p.seed = out->seed;
    p.test_path = path;
    p.regression = &out->facts;
    plan_write(&p, &out->text);
}

/* A form that has failed without a good measurement still beats a single seed. It gets at most as many
 * seeds as were tried. */
static void choose_test(const struct plan *shrunk, const struct trial *winner, const struct trial *measured,
                        const struct contest *c, struct regression_test *out) {
    const struct trial *evidence = measured->failed ? measured : winner;
    struct regression *r = &out->facts;
    *r = (struct regression){c->cause, shrunk->origin->check, .seeds = 1, .is_weak = measured->failed < FAILURES_MIN};
    if (!evidence->failed) {
        out->seed = shrunk->seed;
        strcpy(out->form, "a single seed");
        write_text(*shrunk, c->how->path, out);
        return;
    }

    r->failed = (uint32_t)measured->failed;
    r->tried = (uint32_t)measured->tried;
    r->seeds = seeds_needed(evidence);
    if (r->is_weak) r->seeds = (uint32_t)MIN(r->seeds, winner->tried + measured->tried);
    out->seed = evidence->failing_seed;
    memcpy(out->form, winner->form->name, sizeof out->form);
    write_text(winner->form->plan, c->how->path, out);
}

struct regression_test regression_test_make(const struct shrunk *s, const struct regression_options *how) {
    struct form forms[FORMS_MAX];
    struct trial trials[FORMS_MAX];
    struct contest c = {how, s->cause, budget_of(s->plan, how->runs_max), .trials = trials};
    struct trial nothing = {}, measured = {}, *winner = &nothing;
    checks_use_work_clock(true);
    c.stopped_early = interrupt_count || (how->deadline_wall_ns && monotonic_ns() >= how->deadline_wall_ns);
    size_t count = c.count = c.stopped_early ? 0 : forms_of(s->plan, forms);
    for (size_t i = 0; i < count; i++) trials[i] = trial_new(&forms[i], fresh_seeds(s->plan));

    if (count) winner = race(&c);
    if (winner->failed && !c.stopped_early) {
        measured = trial_new(winner->form, fresh_seeds(s->plan) + RUNS_MAX);
        measure(&c, &measured);
    }
    struct regression_test out = {
        .forms = trials_json(trials, count), .runs = c.spent.runs, .stopped_early = c.stopped_early};
    choose_test(s->plan, winner, &measured, &c, &out);

    checks_use_work_clock(false);
    buffer_free(&measured.text);
    for (size_t i = 0; i < count; i++) {
        buffer_free(&trials[i].text);
        plan_free(&forms[i].plan);
    }
    return out;
}
