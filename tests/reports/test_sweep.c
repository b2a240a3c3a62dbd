/* The statistics of a sweep: confidence intervals, and the latency of operations that were never sent. */
/* Tier: check */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "reports/internal.h"

static void expect_interval(uint32_t runs, uint32_t trimmed, double confidence) {
    uint32_t found;
    assert_true(fabs(median_confidence(runs, &found) - confidence) < 0.0001);
    assert_int_equal(found, trimmed);
}

static void intervals_follow_the_binomial_distribution(void **state) {
    expect_interval(1, 0, 0);
    expect_interval(5, 0, 1 - 2 / 32.0);
    expect_interval(9, 1, 1 - 2 * (1 + 9) / 512.0);
    expect_interval(100, 39, 0.9648);
    uint32_t trimmed;
    assert_true(median_confidence(5000, &trimmed) < 0.96);
}

/* One client, a service time of 10 ms, and an operation due every `interval_ms`. Records those that start in 10 s. */
static struct measured *serve(uint64_t interval_ms) {
    struct history *h = history_new();
    struct measured *m = xmalloc(sizeof *m);
    for (uint64_t due = 0, at = 0; at<10000; due += interval_ms, at = at + 10> due ? at + 10 : due) {
        uint32_t op =
            history_invoke(h, at * NS_PER_MS, due * NS_PER_MS, 0, 0, OP_READ, history_intern(h, "k"), VALUE_OF_NIL);
        history_complete(h, op, (at + 10) * NS_PER_MS, OP_OK, VALUE_OF_NIL, NO_STRING);
    }
    measure_run(&(struct measure_input){.history = h, .warmup_ns = 1, .main_ns = 10 * NS_PER_S, .clients = 1}, m);
    history_free(h);
    return m;
}

/* Operation n of 5,000 is due at 2n ms. The first 1,000 end at 10(n + 1) ms, and the others wait until 10 s. */
static void unsent_operations_count_with_their_wait_at_the_end(void **state) {
    struct measured *m = serve(2);
    assert_true(m->overloaded);
    assert_in_range(m->latencies[0].p50_ns / NS_PER_MS, 3990, 4010);
    assert_in_range(m->latencies[0].p99_ns / NS_PER_MS, 7910, 7930);
    assert_int_equal(m->latencies[0].at_least, 7);
    assert_true(fabs(m->values[MEASURE_UNANSWERED] - 80) < 0.1);
    free(m);
}

static void a_target_that_keeps_up_gets_no_estimate(void **state) {
    struct measured *m = serve(10);
    assert_false(m->overloaded);
    assert_int_equal(m->latencies[0].p999_ns, 10 * NS_PER_MS);
    free(m);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(intervals_follow_the_binomial_distribution),
        cmocka_unit_test(unsent_operations_count_with_their_wait_at_the_end),
        cmocka_unit_test(a_target_that_keeps_up_gets_no_estimate),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
