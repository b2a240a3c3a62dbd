/* Which check a history gets of which nobody said what it is about, and which doubts count: what a file leaves open,
 * but nothing that would excuse a system. */
/* Tier: check */
#include "checkers/checkers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/support.h"

/* Operations one after the other: "write 1", "write 1 fail", "read -> 0", "x read -> 0" of the key x; "|" between them.
 * Each lasts 10 ns, but one with "&" before it begins with the one before. */
struct row {
    const char *operations, *model;
    enum verdict verdict;
    const char *says;
};

static struct value parse(struct history *h, const char *text) {
    struct value v;
    struct error e;
    if (history_value_parse(h, bytes_str(text), &v, &e)) fail_msg("%s: %s", text, e.text);
    return v;
}

static void add(struct history *h, char *text, uint64_t *now_ns) {
    char key[2] = "", f[20] = "", argument[80] = "null", result[80] = "null";
    enum op_status status = OP_OK;
    if (*text == '&') {
        text++;
        *now_ns -= 15;
    }
    char *arrow = strstr(text, " -> "), *failed = strstr(text, " fail");
    if (arrow) {
        snprintf(result, sizeof result, "%s", arrow + 4);
        *arrow = 0;
    }
    if (failed) {
        status = OP_FAIL;
        *failed = 0;
    }
    if (text[1] == ' ') {
        *key = *text;
        text += 2;
    }
    sscanf(text, "%19s %79[^\n]", f, argument);
    uint32_t op = history_invoke(h, *now_ns, *now_ns, h->count, NODE_NONE, history_function(h, f),
                                 *key ? history_intern(h, key) : NO_STRING, parse(h, argument));
    history_complete(h, op, *now_ns + 10, status, parse(h, result), NO_STRING);
    *now_ns += 20;
}

static struct history *history_of_row(const struct row *row) {
    struct history *h = history_new();
    char *text = xstrdup(row->operations), *rest = nullptr;
    uint64_t now_ns = 100;
    for (char *op = strtok_r(text, "|", &rest); op; op = strtok_r(nullptr, "|", &rest)) add(h, op, &now_ns);
    free(text);
    return h;
}

static void expect(const struct row *row, const struct check_options *o) {
    struct history *h = history_of_row(row);
    const struct checker *c = checker_guess(h, false);
    if (!c) fail_msg("%s: no check", row->operations);
    assert_string_equal(c->name, row->model);
    struct check_result r;
    check_chosen(c, h, o, &r);
    if (r.verdict != row->verdict || (row->says && !strstr(r.detail, row->says)))
        fail_msg("%s: %s: %s", row->operations, verdict_name(r.verdict), r.detail);
    check_result_free(&r);
    history_free(h);
}

static void values_decide_between_checks_with_the_same_operations(void **state) {
    static const struct row rows[] = {
        {"add 1|add 2|read -> [1,2]", "set-full", VERDICT_VALID, nullptr},
        {"add \"a\"|read -> [\"a\"]", "set-full", VERDICT_VALID, nullptr},
        {"add 1|add 2|read -> 3", "counter", VERDICT_VALID, nullptr},
        {"write 1|add 2|read -> 3", "kv", VERDICT_VALID, nullptr},
        {"broadcast 1|read -> [1]", "broadcast", VERDICT_VALID, nullptr},
        {"read -> [[0,10],[1,10]]|read -> [[0,7],[1,13]]", "bank", VERDICT_VALID, nullptr},
        {"txn [[\"r\",1,null]] -> [[\"r\",1,null]]", "list-append", VERDICT_VALID, nullptr},
        {"txn [[\"w\",1,2]] -> [[\"w\",1,2]]|txn [[\"r\",1,null]] -> [[\"r\",1,2]]", "rw-register", VERDICT_VALID,
         nullptr},
        {"transfer 3|read -> [[0,10],[1,10]]|read -> [[0,7],[1,13]]", "bank", VERDICT_VALID, nullptr},
        {"txn [[\"send\",1,2]] -> [[\"send\",1,[0,2]]]|txn [[\"poll\"]] -> [[\"poll\",[[1,[[0,2]]]]]]", "log",
         VERDICT_VALID, nullptr},
        {"a put 1 -> 2|a remove -> 3|watch 1 -> [3,[[2,\"a\",1],[3,\"a\",null]]]|list -> [3,[]]", "watch",
         VERDICT_VALID, nullptr},
        {"a grant 3000 -> [3000,2]|a revoke|a read -> 0", "leases", VERDICT_VALID, nullptr},
        {"enqueue 7|dequeue 30000 -> [7,\"r1\",1]|ack \"r1\"", "tasks", VERDICT_VALID, nullptr},
        {"acquire -> 3|use 3|release", "fencing", VERDICT_VALID, nullptr},
        {"insert [7,[1,null]]|insert [7,[null,2]] fail", "write-skew", VERDICT_VALID, nullptr},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) expect(&rows[i], nullptr);
}

static void another_plausible_reading_makes_it_unknown(void **state) {
    static const struct row rows[] = {
        {"read -> 0|write 3|read -> 3", "register", VERDICT_UNKNOWN,
         "valid for registers that initially hold 0 (--initial 0)"},
        {"read -> 0|write 3|read -> 3", "register", VERDICT_UNKNOWN, "but invalid with --model register"},
        {"read -> 0|write 3|write 0|read -> 0", "register", VERDICT_UNKNOWN, "--initial 0"},
        {"x read -> 0|y cas [0,3]|y read -> 3", "cas-register", VERDICT_UNKNOWN, "--initial 0"},
        {"read -> \"new\"|write 3", "register", VERDICT_UNKNOWN, "(--initial '\"new\"')"},
        {"read -> 0|write 0 fail|write 1|write 0", "register", VERDICT_UNKNOWN, "--initial 0"},
        {"write 3|&read -> 0", "register", VERDICT_UNKNOWN, "--initial 0"},
        {"txn [[\"r\",1,null]] -> [[\"r\",1,0]]|txn [[\"w\",1,2]] -> [[\"w\",1,2]]", "rw-register", VERDICT_UNKNOWN,
         "(--model multi-register --initial 0)"},
        {"acquire -> 3|acquire -> 4", "mutex", VERDICT_UNKNOWN,
         "valid for a lock that can be lost (--model fenced-lock)"},
        {"acquire -> [\"c1\",3,17]|acquire -> [\"c2\",4,18]", "mutex", VERDICT_UNKNOWN, "--model fenced-lock"},
        {"acquire -> [\"c1\",3,17]|acquire -> [\"c1\",3,18]", "mutex", VERDICT_UNKNOWN,
         "valid for a lock that its holder can acquire again (--model reentrant-mutex)"},
        {"txn [] -> [[\"r\",1,3]]|txn [] -> [[\"r\",1,4]]", "rw-register", VERDICT_UNKNOWN,
         "valid if the operations that changed the values are missing from the file"},
        {"read -> [[0,10],[1,10]]|read -> [[0,7],[1,10]]", "bank", VERDICT_UNKNOWN, "--model bank"},
        {"read -> 1|read -> 2", "register", VERDICT_UNKNOWN,
         "valid if the operations that changed the values are missing from the file"},
        {"write 3|write 4|read -> [3,4]", "register", VERDICT_UNKNOWN,
         "use --model causal-reverse, or rename the writes to add"},
        {"write 1|read 1 -> [1,[\"b\",\"a\"]]", "register", VERDICT_UNKNOWN, "(--model sequential-writes)"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) expect(&rows[i], nullptr);
}

static void a_violation_stays_one(void **state) {
    static const struct row rows[] = {
        {"write 1|write 2|read -> 1", "register", VERDICT_INVALID, nullptr},
        {"write 1|read -> 0", "register", VERDICT_INVALID, nullptr},
        {"write 1|read -> null", "register", VERDICT_INVALID, nullptr},
        {"read -> 0|write 1|read -> 0", "register", VERDICT_INVALID, nullptr},
        {"write 5 fail|read -> 5|write 1", "register", VERDICT_INVALID, nullptr},
        {"write 5 fail|&read -> 5|write 1", "register", VERDICT_INVALID, nullptr},
        {"read -> null|read -> 5|write 1", "register", VERDICT_INVALID, nullptr},
        {"x read -> 1|x write 3|y read -> 2|y write 3|y read -> 2", "register", VERDICT_INVALID, nullptr},
        {"txn [] -> [[\"r\",1,3],[\"r\",1,4]]", "rw-register", VERDICT_INVALID, nullptr},
        {"txn [[\"append\",1,3]] -> [[\"append\",1,3]]|txn [] -> [[\"r\",1,[]]]", "list-append", VERDICT_INVALID,
         nullptr},
        {"txn [[\"w\",1,3]] -> [[\"w\",1,3]]|txn [] -> [[\"r\",1,null]]", "rw-register", VERDICT_INVALID, nullptr},
        {"append 3|read -> []", "append", VERDICT_INVALID, nullptr},
        {"enqueue 3|dequeue -> 4", "queue", VERDICT_INVALID, nullptr},
        {"add 1|read -> [1]|add 2|read -> [2]", "set-full", VERDICT_INVALID, nullptr},
        {"add 1|add 2|read -> 2", "counter", VERDICT_INVALID, nullptr},
        {"acquire|acquire", "mutex", VERDICT_INVALID, nullptr},
        {"acquire -> 4|acquire -> 3", "mutex", VERDICT_INVALID, nullptr},
        {"transfer 3|read -> [[0,10],[1,10]]|read -> [[0,7],[1,10]]", "bank", VERDICT_INVALID, nullptr},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) expect(&rows[i], nullptr);
}

/* A sum that lies between the bounds, but that no set of the adds comes to. */
static void a_final_read_of_a_counter_is_checked_exactly(void **state) {
    const struct row row = {"add 2|&add 3|&read -> 4", "counter", VERDICT_UNKNOWN, "no read started after"};
    expect(&row, nullptr);
    struct history *h = history_of_row(&row);
    h->final_phase[2] = 1;
    struct check_result r;
    check_chosen(checker_find("counter"), h, nullptr, &r);
    assert_int_equal(r.verdict, VERDICT_INVALID);
    assert_non_null(strstr(r.detail, "returned 4, but the sum of the adds is 0 or 2 to 3 or 5"));
    check_result_free(&r);
    history_free(h);
}

/* Also where no read found nothing before the first write, which would settle what was there at first. */
static void no_stale_read_is_excused(void **state) {
    struct prng p;
    prng_seed(&p, first_seed() + 11, 0);
    struct history_shape shape = {
        .model = "register", .ops = 60, .clients = 4, .keys = 2, .info_ppm = 50000, .read_ppm = 500000};
    uint32_t planted = 0;
    for (uint32_t i = 0; i < rounds(1000); i++) {
        struct history *h = history_valid(&p, &shape);
        for (uint32_t op = 0; op < h->count && i % 2; op++)
            if (h->f[op] == OP_READ && h->result[op].kind == VALUE_NIL) h->status[op] = OP_FAIL;
        if (plant_stale_read(&p, h, 0)) {
            struct check_result r;
            const struct check_options o = {.verdict_only = true};
            check_chosen(checker_guess(h, false), h, &o, &r);
            if (r.verdict != VERDICT_INVALID) {
                print_history(h);
                fail_msg("%s: %s", verdict_name(r.verdict), r.detail);
            }
            check_result_free(&r);
            planted++;
        }
        history_free(h);
    }
    assert_true(planted > rounds(1000) / 4);
}

/* Each process releases a lock before it acquires it again: so none of them can be one that holders acquire twice. */
static void no_second_holder_is_excused(void **state) {
    uint32_t invalid = 0;
    for (uint32_t seed = first_seed(); seed < first_seed() + rounds(2000); seed++) {
        struct prng p;
        prng_seed(&p, seed, 12);
        struct history *h = history_new();
        uint16_t f[] = {history_function(h, "acquire"), history_function(h, "release")};
        uint32_t open[3] = {UINT32_MAX, UINT32_MAX, UINT32_MAX}, begun[3] = {};
        for (uint64_t now_ns = 1; now_ns < 20; now_ns++) {
            uint32_t process = (uint32_t)prng_below(&p, 3);
            if (open[process] != UINT32_MAX) {
                history_complete(h, open[process], now_ns, OP_OK, VALUE_OF_NIL, NO_STRING);
                open[process] = UINT32_MAX;
            } else {
                open[process] = history_invoke(h, now_ns, now_ns, process, NODE_NONE, f[begun[process]++ % 2],
                                               NO_STRING, VALUE_OF_NIL);
            }
        }
        struct check_result strict, chosen;
        checker_check(checker_find("mutex"), h, nullptr, &strict);
        check_chosen(checker_find("mutex"), h, nullptr, &chosen);
        if (chosen.verdict != strict.verdict) {
            print_history(h);
            fail_msg("seed %u: %s: %s", seed, verdict_name(chosen.verdict), chosen.detail);
        }
        invalid += strict.verdict == VERDICT_INVALID;
        check_result_free(&strict);
        check_result_free(&chosen);
        history_free(h);
    }
    assert_true(invalid > rounds(2000) / 10);
}

/* The counterexample of the first reading is still shown. */
static void a_doubt_keeps_the_counterexample(void **state) {
    const struct row row = {"read -> 0|write 3", "register", VERDICT_UNKNOWN, nullptr};
    struct history *h = history_of_row(&row);
    struct check_result r;
    check_chosen(checker_find("register"), h, nullptr, &r);
    assert_int_equal(r.ops_count, 1);
    assert_non_null(strstr(r.explanation, "With --model register:"));
    check_result_free(&r);
    history_free(h);
}

/* Adds of 1, each followed by a read. The read after add number `stale` misses that add. */
static struct history *counter_with_stale_read(uint32_t adds, uint32_t stale) {
    struct history *h = history_new();
    uint64_t now_ns = 100;
    for (uint32_t i = 1; i <= adds; i++) {
        char one[] = "add 1", read[32];
        snprintf(read, sizeof read, "read -> %u", i - (i == stale));
        add(h, one, &now_ns);
        add(h, read, &now_ns);
    }
    return h;
}

static void a_long_counter_history_shows_the_missed_adds(void **state) {
    struct history *h = counter_with_stale_read(300, 2);
    struct check_result r;
    check_counter(h, nullptr, &r);
    assert_int_equal(r.verdict, VERDICT_INVALID);
    assert_int_equal(r.ops_count, 3);
    check_result_free(&r);
    history_free(h);
    h = counter_with_stale_read(300, 200);
    check_counter(h, nullptr, &r);
    assert_non_null(strstr(r.explanation, "and more than 32 adds"));
    check_result_free(&r);
    history_free(h);
}

static void a_large_history_names_the_rivals_that_it_skips(void **state) {
    struct history *h = counter_with_stale_read(3000, 0);
    struct check_result r;
    check_chosen(checker_find("counter"), h, nullptr, &r);
    assert_int_equal(r.verdict, VERDICT_VALID);
    assert_non_null(strstr(r.detail, "too large to compare with --model kv"));
    check_result_free(&r);
    history_free(h);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_decide_between_checks_with_the_same_operations),
        cmocka_unit_test(another_plausible_reading_makes_it_unknown),
        cmocka_unit_test(a_violation_stays_one),
        cmocka_unit_test(a_final_read_of_a_counter_is_checked_exactly),
        cmocka_unit_test(no_stale_read_is_excused),
        cmocka_unit_test(no_second_holder_is_excused),
        cmocka_unit_test(a_doubt_keeps_the_counterexample),
        cmocka_unit_test(a_long_counter_history_shows_the_missed_adds),
        cmocka_unit_test(a_large_history_names_the_rivals_that_it_skips),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
