/* The histories of `harrow bench check`, in a small size. Each is valid, unless its shape asks for a wrong result. */
/* Tier: check */
#include "checkers/checkers.h"
#include "checkers/work_clock.h"
#include "harness/cli/bench/histories.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OPS 4000u

static const struct row {
    const char *check;
    struct history *(*make)(const struct bench_shape *shape, uint64_t seed);
    struct bench_shape shape;
    bool valid_only; /* the check allows the wrong result of this shape */
} rows[] = {
    {"register", bench_history, {BENCH_REGISTER, .keys = 1, .info_ppm = 50000}},
    {"register", bench_history, {BENCH_REGISTER, .keys = 1, .values = 5}},
    {"cas-register", bench_history, {BENCH_CAS_REGISTER, .keys = 1}},
    {"list-append", bench_history, {BENCH_LIST_TRANSACTIONS, .keys = 10}},
    {"rw-register", bench_history, {BENCH_REGISTER_TRANSACTIONS, .keys = 10}},
    {"fifo", bench_history, {BENCH_QUEUE, .keys = 1}},
    {"fifo", bench_history, {BENCH_QUEUE, .keys = 1, .info_ppm = 10000}},
    {"total-queue", bench_history, {BENCH_QUEUE, .keys = 1}, .valid_only = true},
    {"stack", bench_history, {BENCH_STACK, .keys = 1}},
    {"priority-queue", bench_history, {BENCH_PRIORITY_QUEUE, .keys = 1}},
    {"linearizable-set", bench_history, {BENCH_SET, .keys = 1}},
    {"write-skew", bench_write_skew},
    {"monotonic", bench_monotonic, {.keys = 1}},
    {"sequential-writes", bench_sequential_writes},
    {"causal-reverse", bench_causal_reverse, {.keys = 20}},
};

static void expect_verdict(const struct row *row, enum verdict verdict) {
    struct bench_shape shape = row->shape;
    shape.ops = OPS;
    shape.clients = 10;
    shape.stale = verdict == VERDICT_INVALID;
    struct history *h = row->make(&shape, 1);
    assert_true(h->count >= OPS);

    struct check_result r;
    checker_check(checker_find(row->check), h, &(struct check_options){.verdict_only = true}, &r);
    if (r.verdict != verdict) fail_msg("%s is %s: %s", row->check, verdict_name(r.verdict), r.detail);
    check_result_free(&r);
    history_free(h);
}

static void a_correct_object_gives_a_valid_history(void **state) {
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) expect_verdict(&rows[i], VERDICT_VALID);
}

static void a_wrong_result_makes_it_invalid(void **state) {
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (!rows[i].valid_only) expect_verdict(&rows[i], VERDICT_INVALID);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_correct_object_gives_a_valid_history),
        cmocka_unit_test(a_wrong_result_makes_it_invalid),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
