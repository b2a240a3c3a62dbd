/* Tests the pool of workers: order, failures, crashes, hangs and interrupts. */
/* Tier: check real-time */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "harness/search/internal.h"

#include "base/clock.h"
#include "tests/support.h"

struct seen {
    uint64_t count, sum, failures, crashes, lowest_failure;
    uint32_t overdue;              /* mask of indices */
    uint64_t fails_at, crashes_at; /* index; UINT64_MAX: never */
    int crash_signal;              /* 0: exits as main does when memory runs out */
    char crash_why[128];
    useconds_t work_us;
};

static struct seen nothing_seen(void) {
    return (struct seen){.lowest_failure = UINT64_MAX, .fails_at = UINT64_MAX, .crashes_at = UINT64_MAX};
}

static void pool_work(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    const struct seen *s = ctx;
    if (index == s->crashes_at) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        if (s->crash_signal == 0) _exit(EXIT_INTERNAL);
        struct sigaction plain = {.sa_handler = SIG_DFL}; /* a test runner may catch it */
        sigaction(s->crash_signal, &plain, nullptr);
        raise(s->crash_signal);
    }
    for (useconds_t t = 0; t < s->work_us && !*interrupted; t += 1000) usleep(1000);
    out->interrupted = *interrupted;
    out->verdict = index >= s->fails_at ? VERDICT_INVALID : VERDICT_VALID;
}

static void pool_seen(void *ctx, const struct pool_report *r) {
    struct seen *s = ctx;
    if (r->interrupted) return;
    s->count++;
    s->sum += r->index;
    s->crashes += r->crashed;
    if (r->crashed) snprintf(s->crash_why, sizeof s->crash_why, "%.127s", r->why);
    if (!pool_failed(r)) return;
    s->failures++;
    if (r->index < s->lowest_failure) s->lowest_failure = r->index;
}

static struct pool pool_over(struct seen *s, uint32_t jobs, uint64_t count, bool stop) {
    return (struct pool){
        .jobs = jobs, .count = count, .stop_at_failure = stop, .work = pool_work, .on_report = pool_seen, .ctx = s};
}

static void every_index_is_worked_on_once(void **state) {
    struct seen s = nothing_seen();
    struct pool p = pool_over(&s, 3, 1000, false);
    struct error e;
    assert_int_equal(pool_run(&p, &e), 0);
    assert_int_equal(s.count, 1000);
    assert_int_equal(s.sum, 999 * 1000 / 2);
}

static void the_lowest_failing_index_is_the_one_that_counts(void **state) {
    for (uint32_t jobs = 1; jobs <= 4; jobs++) {
        struct seen s = nothing_seen();
        s.fails_at = 17;
        s.work_us = 2000;
        struct pool p = pool_over(&s, jobs, SEED_MAX, true);
        struct error e;
        assert_int_equal(pool_run(&p, &e), 0);
        assert_int_equal(s.lowest_failure, 17);
        assert_true(s.count >= 18 && s.count <= 18 + jobs);
    }
}

static void a_worker_that_dies_is_a_result_and_the_others_continue(void **state) {
    static const struct {
        int signal;
        const char *why;
    } ends[] = {{SIGABRT, "internal error: harrow crashed in this run: Aborted"},
                {SIGKILL, "harrow was killed in this run, perhaps because this machine ran out of memory"},
                {0, "harrow ran out of memory in this run"}};
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        struct seen s = nothing_seen();
        s.crashes_at = 5;
        s.crash_signal = ends[i].signal;
        struct pool p = pool_over(&s, 2, 100, false);
        struct error e;
        assert_int_equal(pool_run(&p, &e), 0);
        assert_int_equal(s.crashes, 1);
        assert_int_equal(s.lowest_failure, 5);
        assert_int_equal(s.count, 100);
        assert_ptr_equal(strstr(s.crash_why, ends[i].why), s.crash_why);
    }
}

static void a_deadline_ends_an_unbounded_pool(void **state) {
    struct seen s = nothing_seen();
    s.work_us = 1000;
    struct pool p = pool_over(&s, 2, SEED_MAX, true);
    p.deadline_wall_ns = monotonic_ns() + 100 * NS_PER_MS;
    struct error e;
    assert_int_equal(pool_run(&p, &e), 0);
    assert_true(monotonic_ns() >= p.deadline_wall_ns);
    assert_int_equal(s.failures, 0);
}

struct long_run {
    uint64_t start_ns;
    bool crashed;
};

static void run_long(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    struct run_options o = {.scenario_name = "long.lua",
                            .scenario_text = bytes_str("return { time = 80000, workload = register { rate = 100 } }"),
                            .target = target_of("raft"),
                            .world = WORLD_SIM,
                            .mutant = "",
                            .observers.interrupts = interrupted};
    worker_run(nullptr, &o, o.seed, o.observers.interrupts, out, nullptr);
}

static void long_run_ends(void *ctx, const struct pool_report *r) {
    ((struct long_run *)ctx)->crashed = r->crashed;
    assert_false(r->refused);
}

static void interrupt_after_3_s(void *ctx) {
    struct long_run *l = ctx;
    if (monotonic_ns() - l->start_ns > 3 * NS_PER_S) interrupt_count = 2;
}

static bool counts_as_hung(struct pool p) {
    struct long_run l = {.start_ns = monotonic_ns()};
    struct error e;
    p.jobs = 1;
    p.count = 1;
    p.ctx = &l;
    p.on_report = long_run_ends;
    assert_int_equal(pool_run(&p, &e), 0);
    interrupt_count = 0;
    return l.crashed;
}

static void a_long_run_is_not_a_hang(void **state) {
    skip_if_brief(); /* under valgrind, loading the scenario can take longer than this limit for a hang */
    assert_false(
        counts_as_hung((struct pool){.hang_ns = 2 * NS_PER_S, .work = run_long, .on_tick = interrupt_after_3_s}));
}

static void hang(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    pause();
}

static void a_run_without_progress_is_a_hang(void **state) {
    assert_true(counts_as_hung((struct pool){.hang_ns = NS_PER_MS, .work = hang}));
}

static void spin(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    while (!*interrupted) continue;
}

static void starve(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    sleep(2);
}

static void judge_slowly(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    pool_heartbeat(nullptr, 1, &(struct history){});
    for (clock_t began = clock(); clock() - began < 2 * CLOCKS_PER_SEC;) continue;
}

static void the_early_limit_for_a_hang_ends_with_the_main_phase(void **state) {
    assert_true(counts_as_hung((struct pool){.early_hang_ns = NS_PER_MS, .work = spin}));
    assert_false(counts_as_hung((struct pool){.early_hang_ns = NS_PER_S, .work = starve}));
    assert_false(counts_as_hung((struct pool){.early_hang_ns = NS_PER_S, .work = judge_slowly}));
}

static void await_interrupt(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted,
                            struct pool_report *out) {
    while (!*interrupted) usleep(10000);
}

static void suspend_once(void *ctx) {
    if (!interrupt_count) sleep(4);
    interrupt_count = 2;
}

static void a_suspended_hunt_is_not_a_hang(void **state) {
    assert_false(
        counts_as_hung((struct pool){.hang_ns = 3 * NS_PER_S, .work = await_interrupt, .on_tick = suspend_once}));
}

static void an_interrupt_ends_a_pool(void **state) {
    struct seen s = nothing_seen();
    s.work_us = 60000000;
    struct pool p = pool_over(&s, 2, SEED_MAX, true);
    struct error e;
    interrupt_count = 1;
    assert_int_equal(pool_run(&p, &e), 0);
    interrupt_count = 0;
    assert_int_equal(s.count, 0);
}

/* Index 0 ends soon after the deadline, and 1 when it is interrupted. The others never end, and 3 has announced a
 * failure. */
static void slow_work(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out) {
    if (index == 0) usleep(1500000);
    while (index == 1 && !*interrupted) usleep(10000);
    if (index == 3) pool_announce(&(struct pool_report){.index = index, .verdict = VERDICT_INVALID}, true);
    if (index >= 2) pause();
    out->interrupted = *interrupted;
}

static void count_overdue(void *ctx, uint64_t index) {
    ((struct seen *)ctx)->overdue |= 1u << index;
}

static void a_deadline_ends_each_run_and_keeps_what_it_has_announced(void **state) {
    struct seen s = nothing_seen();
    struct pool p = pool_over(&s, 4, 4, false);
    struct error e;
    p.work = slow_work;
    p.on_overdue = count_overdue;
    p.deadline_wall_ns = monotonic_ns() + NS_PER_S;
    assert_int_equal(pool_run(&p, &e), 0);
    assert_int_equal(s.overdue, 1u << 1 | 1u << 2);
    assert_int_equal(s.count, 2);
    assert_int_equal(s.crashes, 0);
    assert_int_equal(s.lowest_failure, 3);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_index_is_worked_on_once),
        cmocka_unit_test(the_lowest_failing_index_is_the_one_that_counts),
        cmocka_unit_test(a_worker_that_dies_is_a_result_and_the_others_continue),
        cmocka_unit_test(a_deadline_ends_an_unbounded_pool),
        cmocka_unit_test(a_deadline_ends_each_run_and_keeps_what_it_has_announced),
        cmocka_unit_test(an_interrupt_ends_a_pool),
        cmocka_unit_test(a_long_run_is_not_a_hang),
        cmocka_unit_test(a_run_without_progress_is_a_hang),
        cmocka_unit_test(the_early_limit_for_a_hang_ends_with_the_main_phase),
        cmocka_unit_test(a_suspended_hunt_is_not_a_hang),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
