/* The exact probability of each answer to "is this fault needed?", for known rates of failure. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/search/explain/necessity.h"

struct rates {
    double with, without, other_seeds;
};

struct odds {
    double of[NECESSITIES], mean_runs;
};

/* Follows both results of each run that harrow would make, until the time for `runs_left` runs is over. */
static void follow(struct rates r, struct run_counts e, double weight, uint32_t runs_left, struct odds *out) {
    struct tally *next = e.with.runs < RUNS_WITH                ? &e.with
                         : e.without.runs <= e.other_seeds.runs ? &e.without
                                                                : &e.other_seeds;
    if (!runs_left || (next != &e.with && !necessity_wants_run(&e, *next))) {
        out->of[necessity_of(&e)] += weight;
        return;
    }

    double rate = next == &e.with ? r.with : next == &e.without ? r.without : r.other_seeds;
    out->mean_runs += weight;
    next->tried++;
    next->runs++;
    follow(r, e, weight * (1 - rate), runs_left - 1, out);
    next->failed++;
    follow(r, e, weight * rate, runs_left - 1, out);
}

static struct odds odds_of(struct rates r, uint32_t runs_max) {
    struct odds odds = {};
    follow(r, (struct run_counts){}, 1, runs_max, &odds);
    return odds;
}

static void expect_rarely_needed(struct rates r) {
    for (uint32_t runs_max = 0; runs_max < 30; runs_max++) {
        struct odds odds = odds_of(r, runs_max);
        assert_true(odds.of[NEEDED_YES] <= 1.0 / 50);
        assert_true(odds.of[NEEDED_YES] + odds.of[NEEDED_PROBABLY] <= 1.0 / 5);
    }
}

static void the_stated_odds_hold_whenever_the_time_runs_out(void **state) {
    for (int percent = 0; percent <= 100; percent += 5) {
        double rate = percent / 100.0;
        expect_rarely_needed((struct rates){rate, rate, 0});
        expect_rarely_needed((struct rates){rate, 1.0 / 3, 0});
        expect_rarely_needed((struct rates){rate, 0, 1.0 / 3});
    }
}

static void a_needed_fault_is_found(void **state) {
    assert_true(odds_of((struct rates){0.9, 0, 0}, UINT32_MAX).of[NEEDED_YES] > 0.98);
    assert_true(odds_of((struct rates){0.5, 0, 0}, UINT32_MAX).of[NEEDED_UNKNOWN] < 0.12);
}

static void the_runs_end_when_more_would_not_help(void **state) {
    assert_true(odds_of((struct rates){1, 0.5, 0.5}, UINT32_MAX).mean_runs <= RUNS_WITH + 2);
    assert_true(odds_of((struct rates){0, 0, 0}, UINT32_MAX).mean_runs <= (double)RUNS_WITH);
    struct run_counts not_removable = {.with = {6, 6, 6}, .without = {.tried = 2}};
    assert_false(necessity_wants_run(&not_removable, not_removable.other_seeds));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_stated_odds_hold_whenever_the_time_runs_out),
        cmocka_unit_test(a_needed_fault_is_found),
        cmocka_unit_test(the_runs_end_when_more_would_not_help),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
