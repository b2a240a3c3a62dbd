/* The check `recovers`: which nodes must serve again, and what it measures. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/harness/run/run_bench.h"

/* A third-party system whose third node refuses probes, after so many clients have written through their own nodes. */
static void expect_recovery(uint32_t clients, enum verdict verdict, const char *part) {
    struct bench b = bench_new(clients);
    struct steady g = closed_loop(12);
    b.r->target = target_of("redis");
    b.fake->refuses_probes = 4;
    bench_run(&b, &g, nullptr);
    assert_int_equal(check_named(&b, "recovers")->verdict, verdict);
    assert_contains(check_named(&b, "recovers")->detail, part);
    assert_int_equal(b.r->history->count, 12);
    bench_free(&b);
}

static void only_a_system_that_served_everywhere_must_do_so_again(void **state) {
    expect_recovery(1, VERDICT_VALID, "some node serves");
    expect_recovery(3, VERDICT_INVALID, "no write succeeds through n3; the last try: refused");
}

static void an_unused_node_that_refuses_is_undecided(void **state) {
    expect_recovery(2, VERDICT_UNKNOWN, "no write succeeds through n3, but the run does not show that it should");
}

static void the_measured_range_contains_the_true_time(void **state) {
    for (uint64_t took_ms = 50; took_ms <= 2200; took_ms += 50) {
        struct bench b = bench_new(2);
        struct steady g = closed_loop(UINT32_MAX);
        b.fake->recovers_at_ns = NS_PER_S + took_ms * NS_PER_MS;
        bench_run(&b, &g, nullptr);

        const struct check_result *c = check_named(&b, "recovers");
        double took_s = ns_to_seconds(took_ms * NS_PER_MS);
        assert_true(c->measured.least <= took_s && took_s <= c->measured.greatest);
        assert_true(c->measured.least > took_s - 0.25);
        assert_int_equal(c->verdict, took_ms <= 2000 ? VERDICT_VALID : VERDICT_INVALID);
        assert_int_equal(c->nodes, took_ms <= 2000 ? 0 : 4);
        bench_free(&b);
    }
}

/* The node in f->test is far behind, and gaining. The other two have different states. */
static struct node_status status_with_two_problems(const struct world *w, uint8_t node) {
    const struct fake *f = (const struct fake *)w;
    struct node_status s = f->nodes[node];
    s.last_index = 1000;
    s.applied_index = node == *(const uint8_t *)f->test ? f->now_ns / (100 * NS_PER_MS) : 1000;
    s.state_hash = node;
    return s;
}

static void a_node_that_catches_up_does_not_hide_different_states(void **state) {
    for (uint8_t behind = 0; behind < 3; behind++) {
        struct bench b = bench_new(2);
        struct steady g = closed_loop(4);
        b.fake->ops.node_status = status_with_two_problems;
        b.fake->test = &behind;
        bench_run(&b, &g, nullptr);
        assert_int_equal(check_named(&b, "recovers")->verdict, VERDICT_INVALID);
        assert_int_equal(check_named(&b, "recovers")->nodes, 7u & ~(1u << behind));
        bench_free(&b);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_system_that_served_everywhere_must_do_so_again),
        cmocka_unit_test(an_unused_node_that_refuses_is_undecided),
        cmocka_unit_test(the_measured_range_contains_the_true_time),
        cmocka_unit_test(a_node_that_catches_up_does_not_hide_different_states),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
