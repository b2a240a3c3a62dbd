/* The load check on small tables, and which unknown verdicts of the history checkers only mean "not exercised". */
/* Tier: check */
#include "harness/run/judge/judge.h"
#include "tests/checkers/check_histories.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NIL VALUE_OF_NIL

enum outcome { VALID, NOT_EXERCISED, UNDECIDED };

static void expect_result(struct check_result r, enum outcome outcome, const char *detail) {
    assert_string_equal(r.detail, detail);
    assert_int_equal(r.verdict, outcome == VALID ? VERDICT_VALID : VERDICT_UNKNOWN);
    assert_int_equal(r.not_exercised, outcome == NOT_EXERCISED);
    check_result_free(&r);
}

static struct check_result load_of(const struct history *h, uint32_t min_ops) {
    return load_check(&(struct facts){.history = h, .load = {.min_ops = min_ops, .checks_values = true}});
}

static void too_little_load_is_not_exercised(void **state) {
    struct history *h = history_new();
    expect_result(load_of(h, 0), NOT_EXERCISED, "the workload generated no operations");
    add_op(h, 1, 0, 1, OP_READ, "x", NIL, OP_OK, NIL);
    add_op(h, 1, 2, 3, OP_READ, "x", NIL, OP_FAIL, NIL);
    expect_result(load_of(h, 1), VALID, "1 of 2 operations succeeded");
    expect_result(load_of(h, 2), NOT_EXERCISED,
                  "only 1 of 2 operations succeeded; at least 2 are needed for a meaningful result");
    h->status[1] = OP_OK;
    expect_result(load_of(h, 3), NOT_EXERCISED,
                  "the history has 2 operations; a meaningful result needs at least 3; raise the rate or --time, or "
                  "lower min_ops");
    history_free(h);
}

static void the_kind_of_an_error_decides_and_not_its_text(void **state) {
    struct history *h = history_new();
    uint32_t op = add_op(h, 1, 0, 1, OP_CAS, "x", history_pair(h, NIL, VALUE_OF_INT(1)), OP_FAIL, NIL);
    h->error[op] = history_intern(h, "mismatch");
    expect_result(load_of(h, 0), NOT_EXERCISED, "no cas operation succeeded in 1 attempt: mismatch (1)");
    h->error[op] = history_intern(h, "no");
    h->error_kind[op] = ERROR_MISMATCH;
    expect_result(load_of(h, 0), VALID, "0 of 1 operation succeeded");
    h->error_kind[op] = ERROR_UNDECODABLE;
    expect_result(load_of(h, 0), UNDECIDED,
                  "1 answer could not be decoded, so the system may have returned damaged values; the first was to a "
                  "cas at 0.0 s: no");
    history_free(h);
}

static void a_kind_that_fails_three_times_is_undecided(void **state) {
    for (int as_step = 0; as_step < 2; as_step++) {
        struct history *h = history_new();
        struct sent_kind kind = {history_intern(h, "write"), as_step ? 1 : UINT32_MAX, .guess = NO_STRING};
        struct value step = history_pair(h, (struct value){.kind = VALUE_STRING, .string = kind.name}, NIL);
        struct facts f = {.history = h, .load = {.kinds = &kind, .kinds_count = 1}};
        add_op(h, 1, 0, 1, OP_TXN, "x", history_list(h, nullptr, 0), OP_OK, NIL);
        for (uint32_t failed = 1; failed <= 3; failed++) {
            add_op(h, 1, failed, failed, as_step ? OP_TXN : OP_WRITE, "x", history_list(h, &step, 1), OP_FAIL, NIL);
            struct check_result r = load_check(&f);
            assert_int_equal(r.verdict, VERDICT_UNKNOWN);
            assert_int_equal(r.not_exercised, failed < 3);
            check_result_free(&r);
        }
        history_free(h);
    }
}

static struct check_result checked(const struct history *h, const char *model) {
    struct check_result r;
    checker_check(checker_find(model), h, &(struct check_options){}, &r);
    return r;
}

static void an_untested_key_does_not_hide_an_undecided_one(void **state) {
    struct history *h = history_new();
    add_op(h, 1, 0, 1, OP_ADD, "a", VALUE_OF_INT(1), OP_OK, NIL);
    expect_result(checked(h, "set"), NOT_EXERCISED, "key a: the set was never read");
    expect_result(checked(h, "counter"), NOT_EXERCISED,
                  "key a: no read started after the last acknowledged adds, so nothing shows whether they persisted");
    add_op(h, 1, 2, 3, OP_READ, "b", NIL, OP_OK, VALUE_OF_INT(1));
    expect_result(checked(h, "set"), UNDECIDED, "operation 1 is a read that did not return a list");
    history_free(h);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(too_little_load_is_not_exercised),
        cmocka_unit_test(the_kind_of_an_error_decides_and_not_its_text),
        cmocka_unit_test(a_kind_that_fails_three_times_is_undecided),
        cmocka_unit_test(an_untested_key_does_not_hide_an_undecided_one),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
