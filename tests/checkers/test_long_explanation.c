/* The explanation of a violation of a custom model, in a history that is too long to minimize. It shows the end of a
 * valid order, and what the model says to each operation that could follow. */
/* Tier: check */
#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"

#include <regex.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define WRITES 300u /* more than FEW_FROM_MAX */
#define END_NS (WRITES * UINT64_C(10))

static enum step_answer step_register(void *context, uint32_t state, const struct history *h, uint32_t op,
                                      uint32_t *next, struct error *e) {
    *next = h->f[op] == OP_WRITE ? (uint32_t)h->argument[op].integer : state;
    return h->f[op] == OP_WRITE || h->result[op].integer == state ? STEP_TAKEN : STEP_REFUSED;
}

static void print_state(void *context, uint32_t state, struct buffer *out) {
    buffer_printf(out, "<%u>", state);
}

static uint64_t memory_bytes(void *context) {
    return 0;
}

static void check_register_steps(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct step_model model = {"cell", .step = step_register, .print_state = print_state,
                                     .memory_bytes = memory_bytes};
    check_steps(h, &model, o, out);
}

static void add_read(struct history *h, uint64_t begin, uint64_t end, int64_t value) {
    add_op(h, h->count, begin, end, OP_READ, "x", VALUE_OF_NIL, OP_OK, VALUE_OF_INT(value));
}

static void add_write(struct history *h, uint64_t begin, uint64_t end, int64_t value) {
    add_op(h, h->count, begin, end, OP_WRITE, "x", VALUE_OF_INT(value), OP_OK, VALUE_OF_NIL);
}

static struct history *history_with_stale_read(void) {
    struct history *h = history_new();
    for (uint32_t i = 0; i < WRITES; i++) add_write(h, i * UINT64_C(10), i * UINT64_C(10) + 5, i + 1);
    add_read(h, END_NS, END_NS + 10, 7);
    return h;
}

static void expect_line(const struct check_result *r, const char *pattern) {
    regex_t regex;
    assert_int_equal(regcomp(&regex, pattern, REG_EXTENDED | REG_NEWLINE | REG_NOSUB), 0);
    if (regexec(&regex, r->explanation, 0, nullptr, 0)) fail_msg("no \"%s\" in:\n%s", pattern, r->explanation);
    regfree(&regex);
}

static void shows_the_end_of_an_order_and_what_could_follow(void **state) {
    struct history *h = history_with_stale_read();
    add_read(h, END_NS + 1, END_NS + 20, WRITES);
    add_write(h, END_NS + 2, END_NS + 20, 500);
    add_write(h, END_NS + 30, END_NS + 40, 600); /* begins too late to matter */
    struct check_result r = run_check(check_register_steps, h, nullptr);
    assert_int_equal(r.verdict, VERDICT_INVALID);

    expect_line(&r, "the first 300 to end have a valid order");
    expect_line(&r, "its last operations.*\n +<288>\n.*write.* 289 .*<289>");
    expect_line(&r, "write.* 300 .*<300>.*\n\nOperations that could follow");
    expect_line(&r, "read.* 7 .*refused");
    expect_line(&r, "read.* 300 .*changes nothing");
    expect_line(&r, "write.* 500 .*stuck later, from <500>");
    assert_null(strstr(r.explanation, "<600>"));

    assert_true(r.maybe_fewer);
    assert_int_equal(r.ops_count, 3);
    for (uint32_t i = 0; i < r.ops_count; i++) assert_int_equal(r.ops[i], WRITES + i);
    check_result_free(&r);
    history_free(h);
}

static void names_the_stuck_operation_even_if_the_list_is_cut(void **state) {
    struct history *h = history_with_stale_read();
    for (uint32_t i = 0; i < 50; i++) add_read(h, END_NS + 1, END_NS + 20, 8);
    add_read(h, END_NS + 2, END_NS + 3, 9); /* begins last, and returns first */
    struct check_result r = run_check(check_register_steps, h, nullptr);
    assert_int_equal(r.verdict, VERDICT_INVALID);
    expect_line(&r, "and more");
    assert_in_range(r.ops_count, 2, 50);
    assert_int_equal(r.ops[r.ops_count - 1], h->count - 1);
    check_result_free(&r);
    history_free(h);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shows_the_end_of_an_order_and_what_could_follow),
        cmocka_unit_test(names_the_stuck_operation_even_if_the_list_is_cut),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
