/* No verdict without evidence: every check of the registry counts what it judged, and is unknown if that is nothing. */
/* Tier: check */
#include "checkers/checkers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "checkers/harrow-check.h"
#include "checkers/internal.h"
#include "checkers/work_clock.h"

static harrow_history *example_of(const struct checker *c) {
    struct buffer text = {};
    harrow_history *h = harrow_history_new();
    checker_print_example(c, &text);
    if (harrow_history_import(h, text.data, text.size, "jsonl")) fail_msg("%s: %s", c->name, harrow_history_error(h));
    buffer_free(&text);
    return h;
}

static void expect_counted(harrow_history *h, const char *check, harrow_verdict verdict) {
    uint64_t count = UINT64_MAX;
    harrow_result *r = harrow_check(h, check, nullptr);
    const char *what = harrow_result_judged(r, &count);
    if (harrow_result_verdict(r) != verdict || !what || (count > 0) != (verdict == HARROW_VALID))
        fail_msg("%s judged %lu %s: %s", check, count, what ? what : "(not counted)", harrow_result_detail(r));
    harrow_result_free(r);
}

static void every_check_counts_and_needs_evidence(void **state) {
    size_t count;
    const struct checker *all = checkers_all(&count);
    for (const struct checker *c = all; c < all + count; c++) {
        harrow_history *h = example_of(c), *empty = harrow_history_new();
        struct history *columns = library_history(h);
        expect_counted(h, c->name, HARROW_VALID);
        expect_counted(empty, c->name, HARROW_UNKNOWN);
        for (uint8_t status = OP_FAIL; status <= OP_INFO; status++) {
            for (uint32_t op = 0; op < columns->count; op++) {
                columns->status[op] = status;
                columns->result[op] = VALUE_OF_NIL;
            }
            expect_counted(h, c->name, HARROW_UNKNOWN);
        }
        harrow_history_free(h);
        harrow_history_free(empty);
    }
}

static void operations_that_cannot_be_wrong_are_no_evidence(void **state) {
    static const char *const cases[][3] = {{"register", "write", "1"},
                                           {"kv", "delete", "null"},
                                           {"list", "append", "1"},
                                           {"fifo", "enqueue", "1"},
                                           {"stack", "push", "1"},
                                           {"priority-queue", "insert", "1"},
                                           {"fenced-lock", "release", "1"},
                                           {"fencing", "use", "1"},
                                           {"rw-register", "txn", "[[\"w\",1,1]]"},
                                           {"list-append", "txn", "[[\"append\",1,1]]"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buffer text = {};
        harrow_history *h = harrow_history_new();
        for (int done = 0; done < 2; done++)
            buffer_printf(&text, "{\"process\":0,\"type\":\"%s\",\"f\":\"%s\",\"value\":%s}\n", done ? "ok" : "invoke",
                          cases[i][1], cases[i][2]);
        assert_int_equal(harrow_history_import(h, text.data, text.size, "jsonl"), 0);
        struct check_result r;
        checker_check(checker_find(cases[i][0]), library_history(h), &(struct check_options){.needs_reads = true}, &r);
        if (r.verdict != VERDICT_UNKNOWN) fail_msg("%s: %s", cases[i][0], r.detail);
        check_result_free(&r);
        harrow_history_free(h);
        buffer_free(&text);
    }
}

static void the_rule_changes_only_a_valid_result_that_judged_nothing(void **state) {
    for (enum verdict v = VERDICT_VALID; v <= VERDICT_INVALID; v++) {
        for (int judged = -1; judged <= 1; judged++) {
            struct check_result r;
            result_start(&r, "test");
            result_left_out(&r, 0, "writes", "never said");
            result_left_out(&r, 1, "reads of a key", "no answer");
            result_pass(&r, JUDGED(judged > 0, "reads"));
            result_set(&r, v, "fine");
            r.is_note = judged < 0;
            result_require_evidence(&r);
            bool changes = v == VERDICT_VALID && judged == 0;
            assert_int_equal(r.verdict, changes ? VERDICT_UNKNOWN : v);
            assert_string_equal(r.detail, changes ? "nothing could be checked: there were no reads to judge; "
                                                    "left out: 1 read of a key (no answer)"
                                                  : "fine; left out: 1 read of a key (no answer)");
            check_result_free(&r);
        }
    }

    struct check_result unearned = {.verdict = VERDICT_VALID};
    result_require_evidence(&unearned);
    assert_true(unearned.verdict == VERDICT_UNKNOWN && !unearned.not_exercised);
    check_result_free(&unearned);
}

struct step { /* an operation on one register; a cas expects `value`, and is refused unless it is ok */
    uint32_t process;
    uint64_t begin_ns, end_ns;
    enum op_function f;
    int64_t value;
    enum op_status status;
};

static void expect_refusals(enum verdict verdict, const struct step *steps) {
    static const char *const checks[] = {"cas-register", "kv", "rw-register"};
    harrow_history *handle = harrow_history_new();
    struct history *h = library_history(handle);
    for (const struct step *s = steps; s->end_ns; s++) {
        struct value v = VALUE_OF_INT(s->value);
        if (s->f == OP_CAS) v = history_pair(h, v, VALUE_OF_INT(100 + h->count));
        uint32_t op = history_invoke(h, s->begin_ns, s->begin_ns, s->process, NODE_NONE, (uint16_t)s->f, NO_STRING,
                                     s->f == OP_READ ? VALUE_OF_NIL : v);
        history_complete(h, op, s->end_ns, s->status, s->status == OP_OK ? v : VALUE_OF_NIL,
                         s->status == OP_FAIL ? history_intern(h, "mismatch") : NO_STRING);
    }
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        uint64_t count = 0;
        harrow_result *r = harrow_check(handle, checks[i], nullptr);
        if ((int)harrow_result_verdict(r) != (int)verdict) fail_msg("%s: %s", checks[i], harrow_result_detail(r));
        if (verdict == VERDICT_UNKNOWN)
            assert_non_null(strstr(harrow_result_detail(r), "although its key held the expected value"));
        assert_string_equal(harrow_result_left_out(r, 0, &count, nullptr), "refusals of a cas");
        assert_int_equal(count, 1);
        assert_null(harrow_result_left_out(r, 1, nullptr, nullptr));
        harrow_result_free(r);
    }
    harrow_history_free(handle);
}
#define EXPECT(verdict, ...) expect_refusals(verdict, (const struct step[]){__VA_ARGS__, {}})

static void a_store_that_refuses_a_matching_cas_is_not_valid(void **state) {
    const struct step write = {0, 1, 2, OP_WRITE, 1, OP_OK}, refused = {1, 10, 20, OP_CAS, 1, OP_FAIL};
    EXPECT(VERDICT_UNKNOWN, write, refused);
    EXPECT(VERDICT_UNKNOWN, write, refused, {0, 21, 22, OP_CAS, 1, OP_OK});
    EXPECT(VERDICT_UNKNOWN, write, refused, {0, 21, 22, OP_WRITE, 2, OP_OK});
    EXPECT(VERDICT_UNKNOWN, write, {0, 2, 3, OP_CAS, 1, OP_FAIL}, {0, 3, 4, OP_WRITE, 2, OP_OK});
    EXPECT(VERDICT_UNKNOWN, write, {2, 1, 3, OP_WRITE, 2, OP_OK}, {0, 4, 5, OP_READ, 1, OP_OK}, refused);
}

static void a_refusal_that_may_be_right_is_only_left_out(void **state) {
    const struct step write = {0, 1, 2, OP_WRITE, 1, OP_OK}, refused = {1, 10, 20, OP_CAS, 1, OP_FAIL};
    EXPECT(VERDICT_VALID, write, {1, 10, 20, OP_CAS, 2, OP_FAIL});
    EXPECT(VERDICT_VALID, {0, 1, 11, OP_WRITE, 1, OP_OK}, refused);
    EXPECT(VERDICT_VALID, write, refused, {0, 19, 22, OP_WRITE, 2, OP_OK});
    EXPECT(VERDICT_VALID, {2, 0, 3, OP_WRITE, 2, OP_OK}, write, refused);
    EXPECT(VERDICT_VALID, write, {2, 3, 4, OP_WRITE, 2, OP_INFO}, {0, 5, 6, OP_READ, 1, OP_OK}, refused);
    EXPECT(VERDICT_VALID, write, refused, {0, 19, 22, OP_CAS, 1, OP_OK});
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_check_counts_and_needs_evidence),
        cmocka_unit_test(operations_that_cannot_be_wrong_are_no_evidence),
        cmocka_unit_test(the_rule_changes_only_a_valid_result_that_judged_nothing),
        cmocka_unit_test(a_store_that_refuses_a_matching_cas_is_not_valid),
        cmocka_unit_test(a_refusal_that_may_be_right_is_only_left_out),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
