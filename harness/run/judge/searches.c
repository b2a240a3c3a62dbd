/* Runs the checks that may search a history for long, after all others. Once a violation has decided the verdict, such
 * a search cannot change it, and gets only a small allowance of work.
 *
 * The order in the scenario must not matter: in `linearizable(), counter()`, the quick check comes second. So each
 * search first gets the allowance, and one that needs more starts again if the verdict is still open. The search that
 * is likely to take longest goes last and skips that first attempt, so a valid run seldom does any work twice.
 *
 * The allowance counts work instead of time, so the same checks stop on every machine. */
#include "harness/run/judge/judge.h"

#include <stdlib.h>

#include "base/clock.h"
#include "checkers/work_clock.h"

/* Simulating an operation takes about as long, so a check that is stopped costs no more than its run did. A check that
 * makes a few passes over the history needs far less. */
#define ALLOWANCE_NS_PER_OP (25 * NS_PER_US)
#define ALLOWANCE_NS_MIN (25 * NS_PER_MS)

static bool is_search(const struct judge *j, const struct scenario_check *k) {
    if (j->limits.deadline_ms) return false; /* the user has said how long each check may take */
    /* A known violation of a check that depends on time can excuse other violations, so that check must finish. */
    if (k->kind == CHECK_NAMED) return !scenario_check_traits(k) || !j->facts->setup.target.known.count;
    return k->kind == CHECK_LINEARIZABLE || (k->kind == CHECK_MODEL && j->script);
}

void list_scenario_check(const struct judge *j, const struct scenario_check *k, struct check_list *c) {
    if (!is_search(j, k)) {
        add_scenario_check(j, k, c);
        return;
    }
    checks_insert(c, c->count, check_result_new("", VERDICT_UNKNOWN, "not run yet"), scenario_check_traits(k));
    c->items[c->count - 1].source = k;
    c->items[c->count - 1].is_pending = true;
}

static bool decides_verdict(const struct judge *j, const struct listed_check *k) {
    if (k->result.verdict != VERDICT_INVALID || k->is_known) return false;
    if (j->tolerates_slowness && k->source && is_timed_check(k->source)) return false;
    if (j->expected_check) return strcmp(k->result.name, j->expected_check) == 0;
    if (!j->followed_cause) return true;
    struct check_result located = k->result;
    if (!(k->traits & TRAIT_OF_NEMESES)) locate_violation(j->facts, &located);
    return check_has_cause(&located, j->followed_cause);
}

/* Finds a check whose violation will stand, among those that were stopped or among those that were not. An excuse
 * changes the results, so this works on a copy of them.
 *
 * An invalid result alone is not enough. For example, a full disk may later excuse an exit. A search that was
 * stopped for that exit might have found a stale read, and the run would be unknown instead of invalid. */
static struct listed_check *find_violation(const struct judge *j, struct check_list *c, bool stopped) {
    struct listed_check *found = nullptr;
    bool any = false;
    for (size_t i = 0; i < c->count; i++) any |= decides_verdict(j, &c->items[i]);
    if (!any) return nullptr;

    struct check_list copy = {};
    for (const struct listed_check *k = c->items; k < c->items + c->count; k++) {
        checks_insert(&copy, copy.count, check_result_restore(&k->result), k->traits);
        copy.items[copy.count - 1].source = k->source;
        copy.items[copy.count - 1].result.picture = nullptr;
    }
    excuse_violations(j, &copy);

    assert(copy.count >= c->count); /* excuses add checks, and remove none */
    for (struct listed_check *x = copy.items; x < copy.items + copy.count; x++) {
        bool counts = x->result.stopped == stopped && decides_verdict(j, x);
        for (struct listed_check *k = c->items; counts && !found && k < c->items + c->count; k++)
            if (k->source == x->source && strcmp(k->result.name, x->result.name) == 0) found = k;
        check_result_free(&x->result);
    }
    free(copy.items);
    return found;
}

/* The check's own time limits count work, too. Only real time can limit a call of a model in Lua. */
static struct check_result judge_briefly(const struct judge *j, const struct scenario_check *k) {
    struct work_clock saved = checks_save_clock();
    if (k->kind != CHECK_MODEL) checks_use_work_clock(true);
    checks_allow_work(ALLOWANCE_NS_MIN + j->facts->history->count * ALLOWANCE_NS_PER_OP);
    struct check_result out = scenario_check_judge(j, k);
    out.stopped = checks_end_allowance();
    checks_restore_clock(saved);
    return out;
}

/* If a brief search has proved a violation, the second one only looks for a better explanation. It may end before it
 * gets that far, for example at Ctrl-C. */
static void search(const struct judge *j, struct listed_check *k, bool briefly) {
    struct check_result found = briefly ? judge_briefly(j, k->source) : scenario_check_judge(j, k->source);
    result_require_evidence(&found);
    k->is_pending = false;
    if (k->result.verdict == VERDICT_INVALID && found.verdict != VERDICT_INVALID) {
        result_caveat(&k->result, "the search for a smaller counterexample did not finish");
        check_result_free(&found);
        return;
    }
    check_result_free(&k->result);
    k->result = found;
}

/* The named checks are mostly a few passes over the history. A model in Lua is slower than a built-in one. */
static int likely_cost(const struct scenario_check *k) {
    return k->kind == CHECK_MODEL ? 2 : k->kind == CHECK_LINEARIZABLE;
}

static struct listed_check *longest_search(struct check_list *c) {
    struct listed_check *longest = nullptr;
    for (struct listed_check *k = c->items; k < c->items + c->count; k++)
        if (k->is_pending && (!longest || likely_cost(k->source) >= likely_cost(longest->source))) longest = k;
    return longest;
}

static struct listed_check *first_stopped(struct check_list *c) {
    for (struct listed_check *k = c->items; k < c->items + c->count; k++)
        if (k->result.stopped) return k;
    return nullptr;
}

/* What the check said about its time limit is wrong, and depends on the machine. */
static void say_why_stopped(struct check_result *r, const char *other) {
    if (r->verdict == VERDICT_INVALID) {
        result_caveat(r, "stopped looking for a smaller counterexample, because `%s` had found a violation", other);
        return;
    }
    const char *name = r->name;
    struct check_result stopped =
        check_result_new(name, VERDICT_UNKNOWN, "stopped early, because `%s` had found a violation", other);
    stopped.reason = "another check had found a violation";
    stopped.stopped = true;
    check_result_free(r);
    *r = stopped;
}

/* The first violation becomes the cause of the run, and shrinking keeps only its check. Of two checks of safety, that
 * should be the one that has finished: it is quick, and its counterexample is minimal.
 *
 * Had it finished, a stopped check might have become the cause. If a run has a stopped check, shrinking and
 * explaining therefore accept a run in which any check has the same violation. */
static void list_before_stopped(struct check_list *c, struct listed_check *violation) {
    struct listed_check moved = *violation, *at = c->items;
    if (!moved.source || moved.traits) return;
    while (at < violation && !(at->result.stopped && at->result.verdict == VERDICT_INVALID)) at++;
    memmove(at + 1, at, (size_t)(violation - at) * sizeof *at);
    *at = moved;
}

/*| @term stopped-checks [checks/check-details]
 *| When a check of the history stops early, because another check has found a violation or its resources are used
 *| up.
 *|
 *| After a deciding violation, each check of the history may do about 25 ms of work, and 25 µs more for each
 *| operation. harrow counts this work in steps of the search, so the same checks stop on every machine. A check that
 *| needs less gives its usual result. One of the violations is always explained in full. Service-level checks and
 *| functions in Lua never stop early, but models in Lua do. With `harrow check RUN --deadline`, no check is stopped.
 *|
 *| Every violation is deciding, except in these cases:
 *|
 *| - An [outside cause](checks.md#outside-causes) or a known failure makes it unknown.
 *| - The target file lists it as [known](hunts.md#known-causes).
 *| - The scenario's `expect` names another check for this run. The suite needs the result of that check.
 *| - It is a missed limit on time or speed in a [sweep](comparisons.md#sweeps), which tells slow runs from wrong ones.
 *|
 *| A stopped check is unknown. If it has found a violation too, it stays invalid, but its counterexample may be
 *| larger than necessary. In both cases, its JSON result has `"stopped": true`. The order of the checks does not
 *| change the run's verdict.
 *|
 *| A check may exceed its time or memory limit by a tenth, or its time limit by 50 ms. It may take another 100 ms to
 *| explain its result. In a run, a check gets less memory than its limit if less is available. */
void run_searches(const struct judge *j, struct check_list *c) {
    struct listed_check *last = longest_search(c);
    if (!last) return;
    for (struct listed_check *k = c->items; k < c->items + c->count; k++)
        if (k->is_pending && k != last) search(j, k, true);
    search(j, last, find_violation(j, c, false) || find_violation(j, c, true));

    /* One violation gets its full explanation. Without a violation, every check gets its full time. */
    struct listed_check *violation = nullptr;
    while (first_stopped(c) && !(violation = find_violation(j, c, false))) {
        struct listed_check *unexplained = find_violation(j, c, true);
        struct listed_check *next = unexplained ? unexplained : first_stopped(c);
        search(j, next, false);
        next->result.stopped = false; /* the stored result of a model in Lua comes back as it was */
    }
    if (!violation) return;
    assert(violation->result.verdict == VERDICT_INVALID); /* only a violation may leave a check stopped */
    for (struct listed_check *k = c->items; k < c->items + c->count; k++)
        if (k->result.stopped) say_why_stopped(&k->result, violation->result.name);
    list_before_stopped(c, violation);
}
