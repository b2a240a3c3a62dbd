/* Counters, sets and broadcasts that are only eventually consistent: small random histories against the definitions
 * taken literally, and what each has to reject. */
/* Tier: check */
#include "checkers/collections/collections.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/checkers/named_checks.h"
#include "tests/support.h"

#define I VALUE_OF_INT
#define NIL VALUE_OF_NIL

static void expect(const struct history *h, check_function *check, enum verdict verdict, const char *says) {
    struct check_result r;
    check(h, nullptr, &r);
    result_require_evidence(&r);
    if (r.verdict != verdict || (says && !strstr(r.detail, says))) {
        print_judged(h, &r);
        fail_msg("expected %s: %s", verdict_name(verdict), says ? says : "");
    }
    if (verdict == VERDICT_INVALID) assert_true(r.ops_count > 0 && r.explanation);
    check_result_free(&r);
}

static bool is_add(const struct history *h, uint32_t op) {
    return h->f[op] != OP_READ && h->status[op] != OP_FAIL;
}

static bool is_read(const struct history *h, uint32_t op) {
    return h->f[op] == OP_READ && h->status[op] == OP_OK;
}

static bool before(const struct history *h, uint32_t a, uint32_t b) {
    return h->status[a] == OP_OK && h->complete_ns[a] < h->invoke_ns[b];
}

/* Can the read be the sum of what was acknowledged before it, and of any of the rest that had begun? */
static bool adds_up(const struct history *h, uint32_t read) {
    for (uint32_t taken = 0; taken < 1u << h->count; taken++) {
        int64_t sum = 0;
        bool allowed = true;
        for (uint32_t op = 0; op < h->count; op++) {
            bool take = taken >> op & 1, must = is_add(h, op) && before(h, op, read);
            bool may = is_add(h, op) && h->invoke_ns[op] < h->complete_ns[read];
            allowed &= take ? may : !must;
            if (take) sum += h->argument[op].integer;
        }
        if (allowed && sum == h->result[read].integer) return true;
    }
    return false;
}

static bool has(const struct history *h, uint32_t read, struct value element) {
    for (uint32_t i = 0; i < h->result[read].size; i++)
        if (history_value_equal(h, h->pool[h->result[read].first + i], element)) return true;
    return false;
}

/* Jepsen's set-full for the element of one add; and what a final read must have. */
static bool is_lost(const struct history *h, uint32_t add) {
    uint64_t known_ns = h->status[add] == OP_OK ? h->complete_ns[add] : UINT64_MAX;
    uint32_t present = UINT32_MAX, absent = UINT32_MAX;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!is_read(h, op)) continue;
        bool there = has(h, op, h->argument[add]);
        if (!there && h->final_phase[op] && before(h, add, op)) return true;
        if (there && h->complete_ns[op] < known_ns) known_ns = h->complete_ns[op];
        *(there ? &present : &absent) = op;
    }
    bool gone = absent != UINT32_MAX && (present == UINT32_MAX || present < absent);
    return gone && known_ns < h->invoke_ns[absent];
}

static bool is_strange(const struct history *h, uint32_t read) {
    for (uint32_t i = 0; i < h->result[read].size; i++) {
        struct value element = h->pool[h->result[read].first + i];
        bool added = false;
        for (uint32_t op = 0; op < h->count; op++)
            added |= is_add(h, op) && h->invoke_ns[op] < h->complete_ns[read] &&
                     history_value_equal(h, h->argument[op], element);
        if (!added) return true;
    }
    return false;
}

static bool is_wrong(const struct history *h, bool set) {
    for (uint32_t op = 0; op < h->count; op++) {
        if (set && is_add(h, op) && is_lost(h, op)) return true;
        if (set && is_read(h, op) && is_strange(h, op)) return true;
        if (!set && is_read(h, op) && h->final_phase[op] && !adds_up(h, op)) return true;
    }
    return false;
}

/* Reads see each add or not, as their replica may; final ones mostly see all. */
static struct value some_result(struct history *h, struct prng *p, bool set, bool final) {
    struct value seen[8];
    uint32_t count = 0;
    int64_t sum = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] == OP_READ || prng_below(p, 8) < (final ? 1 : 4)) continue;
        sum += h->argument[op].integer;
        seen[count++] = h->argument[op];
    }
    return set ? history_list(h, seen, count) : I(sum);
}

static struct history *random_one(struct prng *p, bool set) {
    struct history *h = history_new();
    uint32_t open[3] = {UINT32_MAX, UINT32_MAX, UINT32_MAX}, process[3] = {0, 1, 2},
             count = 3 + (uint32_t)prng_below(p, 5);
    for (uint64_t now_ns = 1; h->count < count || prng_below(p, 4); now_ns++) {
        uint32_t client = (uint32_t)prng_below(p, 3), op = open[client];
        if (op == UINT32_MAX && h->count < count) {
            bool read = prng_below(p, 2);
            struct value argument = read ? NIL : I(set ? h->count : (int64_t)prng_below(p, 7) - 2);
            open[client] =
                history_invoke(h, now_ns, now_ns, process[client], 0, read ? OP_READ : OP_ADD, NO_STRING, argument);
            h->final_phase[open[client]] = read && h->count > count / 2;
        } else if (op != UINT32_MAX) {
            enum op_status status = prng_below(p, 8) ? OP_OK : prng_below(p, 2) ? OP_FAIL : OP_INFO;
            bool read = h->f[op] == OP_READ && status == OP_OK;
            history_complete(h, op, now_ns, status, read ? some_result(h, p, set, h->final_phase[op]) : NIL, NO_STRING);
            if (status == OP_INFO) process[client] += 3;
            open[client] = UINT32_MAX;
        }
    }
    return h;
}

static void agree_with_the_definitions(void **state) {
    struct prng p;
    prng_seed(&p, first_seed() + 13, 0);
    uint32_t wrong = 0, right = 0, count = rounds(20000);
    for (uint32_t i = 0; i < count; i++) {
        bool set = i % 2;
        struct history *h = random_one(&p, set);
        struct check_result r;
        const struct check_options o = {.verdict_only = i % 16 != 0};
        (set ? check_g_set : check_pn_counter)(h, &o, &r);
        bool expected = is_wrong(h, set);
        if (expected != (r.verdict == VERDICT_INVALID)) {
            print_judged(h, &r);
            fail_msg("round %u: the definitions call it %s", i, expected ? "wrong" : "right");
        }
        *(expected ? &wrong : &right) += r.verdict != VERDICT_UNKNOWN;
        check_result_free(&r);
        history_free(h);
    }
    assert_true(wrong > count / 20 && right > count / 20);
}

static uint32_t add_final(struct history *h, uint64_t begin, struct value result) {
    uint32_t op = add_op(h, 9, begin, begin + 5, OP_READ, nullptr, NIL, OP_OK, result);
    h->final_phase[op] = 1;
    return op;
}

static bool advises_marks(const struct history *h, bool is_from_file) {
    struct check_result r;
    check_g_counter(h, &(struct check_options){.guess_time_unit = is_from_file}, &r);
    bool advises = strstr(r.detail, ":final? true in EDN");
    check_result_free(&r);
    return advises;
}

static void only_a_file_without_marks_is_advised_to_mark_reads(void **state) {
    struct history *h = history_new();
    add_op(h, 1, 0, 10, OP_ADD, nullptr, I(7), OP_OK, NIL);
    assert_true(advises_marks(h, true));
    assert_false(advises_marks(h, false));
    uint32_t read = add_final(h, 40, NIL);
    h->status[read] = OP_FAIL;
    assert_false(advises_marks(h, true));
    expect(h, check_g_counter, VERDICT_UNKNOWN, "1 final read did not succeed");
    history_free(h);
}

static void final_reads_of_a_counter_have_the_sum(void **state) {
    struct history *h = history_new();
    add_op(h, 1, 0, 10, OP_ADD, nullptr, I(7), OP_OK, NIL);
    add_op(h, 2, 20, 30, OP_READ, nullptr, NIL, OP_OK, I(0));
    expect(h, check_g_counter, VERDICT_UNKNOWN, "there were no final reads");
    uint32_t read = add_final(h, 40, I(7));
    expect(h, check_g_counter, VERDICT_VALID, "1 add, 1 final read");
    h->result[read] = I(0);
    expect(h, check_g_counter, VERDICT_INVALID, "the final read by client 9 returned 0, but the sum of the adds is 7");
    history_free(h);
}

/* What ended unknown may be in the sum or not: here 20, 17 or 37, less 1 or 2. */
static void adds_of_unknown_end_may_count(void **state) {
    static const int64_t deltas[] = {17, -1, -1}, fit[] = {18, 20, 35, 36, 37}, others[] = {17, 21, 34, 38, 0};
    struct history *h = history_new();
    add_op(h, 1, 0, 10, OP_ADD, nullptr, I(20), OP_OK, NIL);
    for (uint32_t i = 0; i < 3; i++) add_op(h, 2 + i, 20 + i, 30 + i, OP_ADD, nullptr, I(deltas[i]), OP_INFO, NIL);
    uint32_t read = add_final(h, 50, I(0));
    for (size_t i = 0; i < 5; i++) {
        h->result[read] = I(fit[i]);
        expect(h, check_pn_counter, VERDICT_VALID, nullptr);
        h->result[read] = I(others[i]);
        expect(h, check_pn_counter, VERDICT_INVALID, "the sum of the adds is 18 to 20 or 35 to 37");
    }
    history_free(h);
}

/* Each sum is another: too many for the memory allowed. */
static void many_adds_of_unknown_end_keep_the_limits(void **state) {
    struct history *h = history_new();
    add_op(h, 0, 0, 1, OP_ADD, nullptr, I(1), OP_OK, NIL);
    for (uint32_t i = 1; i < 50; i++) add_op(h, i, 2 + i, 100 + i, OP_ADD, nullptr, I(INT64_C(1) << i), OP_INFO, NIL);
    add_final(h, 200, I(0));
    const struct check_options o = {.memory_bytes_max = 1 << 20, .deadline_ms = 5000};
    struct check_result r;
    check_g_counter(h, &o, &r);
    assert_int_equal(r.verdict, VERDICT_UNKNOWN);
    assert_string_equal(r.detail, "the memory limit was reached");
    check_result_free(&r);
    history_free(h);
}

/* set-full forgives the first final read, since a later one has the element; another replica never got it. */
static void each_final_read_has_every_element(void **state) {
    struct history *h = history_new();
    struct value all = history_list(h, (const struct value[]){I(3), I(4)}, 2), one = all;
    one.size = 1;
    uint16_t broadcast = history_function(h, "broadcast");
    add_op(h, 1, 0, 10, broadcast, nullptr, I(3), OP_OK, NIL);
    add_op(h, 1, 20, 30, broadcast, nullptr, I(4), OP_OK, NIL);
    add_op(h, 2, 40, 50, OP_READ, nullptr, NIL, OP_OK, NIL);
    uint32_t first = add_final(h, 60, all);
    add_final(h, 80, all);
    expect(h, check_broadcast, VERDICT_VALID, "2 elements");
    h->result[first] = one;
    expect(h, check_broadcast, VERDICT_INVALID, "acknowledged, but missing from a final read: element 4");
    h->final_phase[first] = 0;
    expect(h, check_broadcast, VERDICT_VALID, nullptr);
    history_free(h);
}

static void stable_latencies_end_at_the_last_read_that_lacks_the_element(void **state) {
    struct history *h = history_new();
    const uint64_t ms = NS_PER_MS;
    struct value elements[] = {I(1), I(2), I(3)};
    for (uint32_t i = 0; i < 3; i++) add_op(h, i, 0, 10 * ms, OP_ADD, nullptr, elements[i], OP_OK, NIL);
    for (uint32_t i = 1; i <= 3; i++) /* the elements are stale for 0, 20 and 50 ms */
        add_op(h, 0, 30 * i * ms, (30 * i + 1) * ms, OP_READ, nullptr, NIL, OP_OK, history_list(h, elements, i));
    expect(h, check_stable_latency, VERDICT_VALID, "3 elements, median 20");
    const char *const models[] = {"stable-latency:median-ms=20:max-ms=50", "stable-latency:median-ms=19",
                                  "stable-latency:max-ms=49"};
    for (size_t i = 0; i < 3; i++) {
        struct check_options o = {};
        struct check_result r;
        assert_int_equal(model_options_parse(checker_find(models[i]), models[i], h, &o, nullptr), 0);
        check_stable_latency(h, &o, &r);
        assert_int_equal(r.verdict, i ? VERDICT_INVALID : VERDICT_VALID);
        check_result_free(&r);
    }
    history_free(h);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(agree_with_the_definitions),
        cmocka_unit_test(final_reads_of_a_counter_have_the_sum),
        cmocka_unit_test(only_a_file_without_marks_is_advised_to_mark_reads),
        cmocka_unit_test(adds_of_unknown_end_may_count),
        cmocka_unit_test(many_adds_of_unknown_end_keep_the_limits),
        cmocka_unit_test(each_final_read_has_every_element),
        cmocka_unit_test(stable_latencies_end_at_the_last_read_that_lacks_the_element),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
