/* The checks without a search: append and counter against the oracle, against valid histories and against one planted
 * violation of each kind. */
/* Tier: check */
#include "checkers/collections/collections.h"
#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/checkers/named_checks.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define INT(i) VALUE_OF_INT(i)
#define NIL VALUE_OF_NIL

/* `says` has to be in the detail or, where the history may show more than one thing, in the explanation. */
static void expect(const struct history *h, check_function *check, enum verdict verdict, const char *says) {
    struct check_result r;
    check(h, nullptr, &r);
    result_require_evidence(&r);
    bool mentioned = !says || strstr(r.detail, says) || (r.explanation && strstr(r.explanation, says));
    if (r.verdict != verdict || !mentioned || strchr(r.detail, '\n')) {
        print_judged(h, &r);
        fprintf(stderr, "expected %s: %s\n", verdict_name(verdict), says ? says : "");
        fail();
    }
    if (verdict == VERDICT_INVALID) assert_true(r.ops_count > 0 && r.explanation);
    check_result_free(&r);
}

static void alter_reads(struct prng *p, struct history *h) {
    for (uint32_t change = 0; change < 3; change++) {
        uint32_t op = (uint32_t)prng_below(p, h->count), other = (uint32_t)prng_below(p, h->count);
        if (h->f[op] == OP_READ && h->f[other] == OP_READ) h->result[op] = h->result[other];
    }
}

/* On small histories: is the verdict possible, given the oracle's? An exact check may not pass what is wrong. */
static void agrees_with_oracle(check_function *check, const char *model, bool exact) {
    uint32_t invalid = 0, passed = 0, count = rounds(20000);
    for (uint64_t seed = first_seed(); seed < first_seed() + count; seed++) {
        struct prng p;
        prng_seed(&p, seed, exact);
        struct history_shape shape = {.model = model, .read_ppm = 500000, .info_ppm = 150000, .fail_ppm = 100000};
        shape.ops = (uint32_t)prng_between(&p, 2, seed % 3 ? 10 : 6);
        shape.clients = (uint32_t)prng_between(&p, 1, 5);
        shape.keys = 1;
        shape.values = 4;
        shape.negative = prng_below(&p, 2);
        struct history *h = seed % 3 ? history_valid(&p, &shape) : history_random(&p, &shape, seed % 2 ? 8 : 100000);
        if (seed % 3) alter_reads(&p, h);
        struct check_result r;
        check(h, nullptr, &r);
        bool wrong = false;
        if (r.verdict == VERDICT_INVALID) {
            wrong = oracle_linearizable(h, model, TOUCHING_OF_ONE_PROCESS);
            invalid++;
        } else if (exact) {
            wrong = !oracle_linearizable(h, model, TOUCHING_IS_CONCURRENT);
        }
        passed += r.verdict != VERDICT_INVALID;
        if (wrong) {
            fprintf(stderr, "%s, seed %llu: wrong verdict\n", model, (unsigned long long)seed);
            print_judged(h, &r);
            fail();
        }
        check_result_free(&r);
        history_free(h);
    }
    assert_true(invalid > count / 10 && passed > count / 10);
}

static void append_is_exact(void **state) {
    agrees_with_oracle(check_append, "list", true);
}

static void counter_rejects_nothing_valid(void **state) {
    agrees_with_oracle(check_counter, "counter", false);
}

static struct history *valid(uint64_t seed, const char *model, uint32_t info_ppm, bool negative) {
    struct prng p;
    prng_seed(&p, seed, 500);
    struct history_shape shape = {.model = model, .read_ppm = 300000, .info_ppm = info_ppm, .fail_ppm = 50000};
    shape.ops = (uint32_t)prng_between(&p, 40, 300);
    shape.clients = (uint32_t)prng_between(&p, 1, 10);
    shape.keys = (uint32_t)prng_between(&p, 1, 3);
    shape.negative = negative;
    shape.final_reads = true;
    return history_valid(&p, &shape);
}

static void accepts_valid_histories(void **state) {
    for (uint64_t seed = first_seed(); seed < first_seed() + rounds(500); seed++) {
        struct history *h = valid(seed, "list", 50000, false);
        expect(h, check_append, VERDICT_VALID, "reads");
        history_free(h);
        h = valid(seed, "counter", 50000, seed % 2);
        expect(h, check_counter, VERDICT_VALID, "reads");
        history_free(h);
    }
}

/* Rewrites each ok read of the element's key: `change` gets the elements and the index of the element, and returns the
 * new count. */
typedef uint32_t change_function(struct value *items, uint32_t count, uint32_t at);

static void change_reads(struct history *h, uint32_t key, int64_t element, bool last_only, change_function *change) {
    for (uint32_t op = h->count; op-- > 0;) {
        if (h->f[op] != OP_READ || h->status[op] != OP_OK || h->key[op] != key) continue;
        struct value list = h->result[op];
        struct value *items = malloc((list.size + 2) * sizeof *items);
        uint32_t count = list.kind == VALUE_LIST ? list.size : 0, at = 0;
        if (count) memcpy(items, h->pool + list.first, count * sizeof *items);
        while (at < count && items[at].integer != element) at++;
        if (at < count) {
            count = change(items, count, at);
            h->result[op] = history_list(h, items, count);
        }
        free(items);
        if (last_only) return;
    }
}

static uint32_t without(struct value *items, uint32_t count, uint32_t at) {
    memmove(items + at, items + at + 1, (count - at - 1) * sizeof *items);
    return count - 1;
}

static uint32_t cut_before(struct value *items, uint32_t count, uint32_t at) {
    return at;
}

static uint32_t twice(struct value *items, uint32_t count, uint32_t at) {
    items[count] = items[at];
    return count + 1;
}

static uint32_t unheard_of(struct value *items, uint32_t count, uint32_t at) {
    items[count] = INT(999999);
    return count + 1;
}

static uint32_t to_the_end(struct value *items, uint32_t count, uint32_t at) {
    struct value item = items[at];
    without(items, count, at);
    items[count - 1] = item;
    return count;
}

/* An acknowledged append of key k0 with acknowledged appends well before and after it; its number. */
static uint32_t some_append(struct history *h) {
    uint32_t key = history_intern(h, "k0"), count = 0, ops[300];
    for (uint32_t op = 0; op < h->count; op++)
        if (h->key[op] == key && h->f[op] == OP_APPEND && h->status[op] == OP_OK && count < 300) ops[count++] = op;
    if (count < 3) return NO_STRING;
    uint32_t op = ops[count / 2];
    return h->complete_ns[op] < h->invoke_ns[ops[count - 1]] ? op : NO_STRING;
}

static void append_finds(change_function *change, bool last_only, const char *says) {
    uint32_t planted = 0;
    for (uint64_t seed = first_seed(); seed < first_seed() + rounds(50); seed++) {
        struct history *h = valid(seed, "list", 30000, false);
        uint32_t op = some_append(h);
        if (op != NO_STRING) {
            change_reads(h, h->key[op], h->argument[op].integer, last_only, change);
            expect(h, check_append, VERDICT_INVALID, says);
            planted++;
        }
        history_free(h);
    }
    assert_true(planted > rounds(50) / 2);
}

static void append_finds_lost(void **state) {
    append_finds(without, false, "was acknowledged, but is missing from a read by client");
    append_finds(cut_before, false, "lost");
}

static void append_finds_duplicates(void **state) {
    append_finds(twice, true, "twice");
}

static void append_finds_elements_out_of_nowhere(void **state) {
    append_finds(unheard_of, true, "returned 999999, which nobody appended");
}

static void append_finds_disorder(void **state) {
    append_finds(to_the_end, false, "out of order");
}

static void append_finds_divergence(void **state) {
    append_finds(cut_before, true, nullptr);
    struct history *h = history_new();
    add_op(h, 1, 0, 50, OP_APPEND, "x", INT(1), OP_OK, NIL);
    add_op(h, 2, 0, 50, OP_APPEND, "x", INT(2), OP_OK, NIL);
    add_op(h, 3, 0, 50, OP_READ, "x", NIL, OP_OK, history_list(h, (const struct value[]){INT(2)}, 1));
    add_op(h, 3, 60, 70, OP_READ, "x", NIL, OP_OK, history_list(h, (const struct value[]){INT(1), INT(2)}, 2));
    expect(h, check_append, VERDICT_INVALID,
           "key x: read by client 3 returned 2 where the longest read, by client 3, has another element (in all: 1 "
           "diverging)");
    history_free(h);
}

static void append_finds_failed_but_there(void **state) {
    for (uint64_t seed = first_seed(); seed < first_seed() + rounds(100); seed++) {
        struct history *h = valid(seed, "list", 30000, false);
        uint32_t op = some_append(h);
        if (op != NO_STRING) {
            h->status[op] = OP_FAIL;
            expect(h, check_append, VERDICT_INVALID, "failed");
        }
        history_free(h);
    }
}

static void append_finds_stale_and_future_reads(void **state) {
    struct history *h = history_new();
    struct value one = history_list(h, (const struct value[]){INT(1)}, 1);
    add_op(h, 1, 0, 10, OP_APPEND, "x", INT(1), OP_OK, NIL);
    add_op(h, 2, 20, 30, OP_READ, "x", NIL, OP_OK, NIL);
    add_op(h, 2, 40, 50, OP_READ, "x", NIL, OP_OK, one);
    expect(h, check_append, VERDICT_INVALID,
           "key x: read by client 2 lacks 1, whose append by client 1 was acknowledged 10 ns before it began");
    history_free(h);
    h = history_new();
    one = history_list(h, (const struct value[]){INT(1)}, 1);
    add_op(h, 2, 0, 10, OP_READ, "x", NIL, OP_OK, one);
    add_op(h, 1, 30, 60, OP_APPEND, "x", INT(1), OP_OK, NIL);
    expect(h, check_append, VERDICT_INVALID, "returned 1, whose append by client 1 began only 20 ns afterwards");
    history_free(h);
    h = history_new();
    one = history_list(h, (const struct value[]){INT(1)}, 1);
    add_op(h, 1, 0, 90, OP_APPEND, "x", INT(1), OP_OK, NIL);
    add_op(h, 2, 20, 30, OP_READ, "x", NIL, OP_OK, one);
    add_op(h, 3, 40, 50, OP_READ, "x", NIL, OP_OK, NIL);
    expect(h, check_append, VERDICT_INVALID,
           "lacks elements that a read by client 2 had returned 10 ns before it began");
    history_free(h);
}

static void append_is_unknown_without_a_final_read(void **state) {
    struct history *h = history_new();
    expect(h, check_append, VERDICT_UNKNOWN, "there were no appends");
    add_op(h, 1, 0, 10, OP_APPEND, "x", INT(1), OP_OK, NIL);
    expect(h, check_append, VERDICT_UNKNOWN, "key x: no read started after the last acknowledged appends");
    add_op(h, 1, 20, 30, OP_READ, "x", NIL, OP_OK, history_list(h, (const struct value[]){INT(1)}, 1));
    expect(h, check_append, VERDICT_VALID, "1 append, 1 read, 1 key");
    add_op(h, 1, 40, 50, OP_APPEND, "x", INT(1), OP_OK, NIL);
    expect(h, check_append, VERDICT_UNKNOWN, "appended an element twice");
    history_free(h);
}

static void append_leaves_other_keys_alone(void **state) {
    struct history *h = history_new();
    add_op(h, 1, 0, 10, OP_APPEND, "x", INT(1), OP_OK, NIL);
    add_op(h, 1, 20, 30, OP_READ, "x", NIL, OP_OK, history_list(h, (const struct value[]){INT(1)}, 1));
    add_op(h, 1, 40, 50, OP_WRITE, "y", INT(1), OP_OK, NIL);
    add_op(h, 1, 60, 70, OP_READ, "y", NIL, OP_OK, INT(7));
    expect(h, check_append, VERDICT_VALID, nullptr);
    add_op(h, 1, 80, 90, OP_DELETE, "x", NIL, OP_OK, NIL);
    expect(h, check_append, VERDICT_UNKNOWN, "this check supports only append and read");
    history_free(h);
}

static void counter_finds_lost_and_doubled_adds(void **state) {
    for (uint64_t seed = first_seed(); seed < first_seed() + rounds(75); seed++) {
        struct history *h = valid(seed, "counter", 0, seed % 2);
        uint32_t final = h->count - 1;
        int64_t value = h->result[final].integer;
        h->result[final] = INT(value - 1);
        expect(h, check_counter, VERDICT_INVALID, "the adds that were acknowledged before it began total at least");
        h->result[final] = INT(value + 1);
        expect(h, check_counter, VERDICT_INVALID, "the adds that began before it ended total at most");
        h->result[final] = INT(value);
        expect(h, check_counter, VERDICT_VALID, nullptr);
        history_free(h);
    }
}

static void counter_allows_for_info(void **state) {
    struct history *h = history_new();
    add_op(h, 1, 0, 10, OP_ADD, "c", INT(5), OP_OK, NIL);
    add_op(h, 2, 0, 10, OP_ADD, "c", INT(3), OP_INFO, NIL);
    add_op(h, 3, 0, 10, OP_ADD, "c", INT(-2), OP_PENDING, NIL);
    add_op(h, 4, 0, 10, OP_ADD, "c", INT(100), OP_FAIL, NIL);
    uint32_t read = add_op(h, 1, 20, 30, OP_READ, "c", NIL, OP_OK, INT(8));
    expect(h, check_counter, VERDICT_VALID, "4 adds, 1 read, 1 key");
    h->result[read] = INT(3);
    expect(h, check_counter, VERDICT_VALID, nullptr);
    h->result[read] = INT(2);
    expect(h, check_counter, VERDICT_INVALID, "key c: read by client 1 returned 2");
    h->result[read] = INT(9);
    expect(h, check_counter, VERDICT_INVALID, "at most 8");
    history_free(h);
}

static void counter_reads_never_lose_an_add(void **state) {
    struct history *h = history_new();
    add_op(h, 1, 0, 100, OP_ADD, "c", INT(5), OP_OK, NIL);
    add_op(h, 2, 10, 20, OP_READ, "c", NIL, OP_OK, INT(5));
    add_op(h, 3, 15, 25, OP_READ, "c", NIL, OP_OK, NIL);
    uint32_t read = add_op(h, 2, 30, 40, OP_READ, "c", NIL, OP_OK, INT(0));
    add_op(h, 2, 110, 120, OP_READ, "c", NIL, OP_OK, INT(5));
    expect(h, check_counter, VERDICT_INVALID, "client 2 had read 5 10 ns before it began");
    h->result[read] = INT(5);
    expect(h, check_counter, VERDICT_VALID, nullptr);
    history_free(h);
}

static void counter_is_unknown_where_it_cannot_judge(void **state) {
    struct history *h = history_new();
    expect(h, check_counter, VERDICT_UNKNOWN, "there were no adds");
    add_op(h, 1, 0, 10, OP_ADD, "c", INT(5), OP_OK, NIL);
    expect(h, check_counter, VERDICT_UNKNOWN, "key c: no read started after the last acknowledged adds");
    add_op(h, 1, 20, 30, OP_READ, "c", NIL, OP_OK, INT(5));
    expect(h, check_counter, VERDICT_VALID, nullptr);
    add_op(h, 1, 40, 50, OP_ADD, "c", INT(INT64_MAX), OP_OK, NIL);
    expect(h, check_counter, VERDICT_UNKNOWN, "sums that do not fit");
    h->argument[2] = INT(0);
    expect(h, check_counter, VERDICT_VALID, nullptr);
    add_op(h, 1, 60, 70, OP_WRITE, "c", INT(1), OP_OK, NIL);
    expect(h, check_counter, VERDICT_UNKNOWN, "operations other than add and read");
    history_free(h);
}

/* Of a file this is a remark. Of a run, which reads at its end, it is unknown: the change may have been lost. */
static void changes_that_nobody_read_are_a_remark_if_the_options_say_so(void **state) {
    static const struct {
        check_function *check;
        uint16_t f;
        bool list;
    } checks[] = {{check_counter, OP_ADD, false}, {check_append, OP_APPEND, true}, {check_set, OP_ADD, true}};
    const char *says = "no read started after the last acknowledged a";
    for (uint32_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        struct history *h = history_new();
        struct value one = checks[i].list ? history_list(h, (const struct value[]){INT(1)}, 1) : INT(1);
        struct check_result r;
        add_op(h, 1, 0, 10, checks[i].f, "x", INT(1), OP_OK, NIL);
        uint32_t read = add_op(h, 1, 20, 30, OP_READ, "x", NIL, OP_OK, one);
        add_op(h, 1, 40, 50, checks[i].f, "x", INT(2), OP_OK, NIL);
        expect(h, checks[i].check, VERDICT_UNKNOWN, says);
        checks[i].check(h, &(struct check_options){.unread_is_valid = true}, &r);
        assert_int_equal(r.verdict, VERDICT_VALID);
        assert_non_null(strstr(r.detail, says));
        check_result_free(&r);
        h->result[read] = NIL;
        checks[i].check(h, &(struct check_options){.unread_is_valid = true}, &r);
        assert_int_equal(r.verdict, VERDICT_INVALID);
        check_result_free(&r);
        history_free(h);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(append_is_exact),
        cmocka_unit_test(counter_rejects_nothing_valid),
        cmocka_unit_test(accepts_valid_histories),
        cmocka_unit_test(append_finds_lost),
        cmocka_unit_test(append_finds_duplicates),
        cmocka_unit_test(append_finds_elements_out_of_nowhere),
        cmocka_unit_test(append_finds_disorder),
        cmocka_unit_test(append_finds_divergence),
        cmocka_unit_test(append_finds_failed_but_there),
        cmocka_unit_test(append_finds_stale_and_future_reads),
        cmocka_unit_test(append_is_unknown_without_a_final_read),
        cmocka_unit_test(append_leaves_other_keys_alone),
        cmocka_unit_test(counter_finds_lost_and_doubled_adds),
        cmocka_unit_test(counter_allows_for_info),
        cmocka_unit_test(counter_reads_never_lose_an_add),
        cmocka_unit_test(counter_is_unknown_where_it_cannot_judge),
        cmocka_unit_test(changes_that_nobody_read_are_a_remark_if_the_options_say_so),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
