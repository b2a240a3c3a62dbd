/* The search for a linearization on histories that are too long or too wide for the brute-force oracle: rules 15 to 17
 * of search.c. Each history is a sequence of episodes that do not overlap, so its verdict follows from counting. A
 * spare is a write with an unknown outcome, which can explain one read at any later time. */
/* Tier: check */
#include "checkers/explanations/explanations.h"
#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define EPISODE_NS 1000u
#define STALLING_EPISODES 2000u /* backtracking through these takes more than STALL_MAX moves */
#define WIDE 40u                /* more than INSERTION_MAX */
enum { USUAL = 100, OTHER };

/* Adds an operation of a new process. Times count from the start of the current episode. */
static uint64_t episode_ns;
static void add(struct history *h, uint64_t begin, uint64_t end, uint16_t f, struct value v, enum op_status status) {
    add_op(h, h->count, episode_ns + begin, episode_ns + end, f, "x", f == OP_READ ? VALUE_OF_NIL : v, status,
           f == OP_READ ? v : VALUE_OF_NIL);
}

static void add_alone(struct history *h, uint16_t f, struct value v, enum op_status status) {
    add(h, 0, 1, f, v, status);
    episode_ns += EPISODE_NS;
}

static void add_spare(struct history *h, int64_t value) {
    add_alone(h, OP_WRITE, VALUE_OF_INT(value), OP_INFO);
}

static void add_read(struct history *h, int64_t value) {
    add_alone(h, OP_READ, VALUE_OF_INT(value), OP_OK);
}

/* Two writes overlap, and a read sees the one that returned first. That needs no spare. But the search first tries the
 * writes in the order of their returns, and then wastes a spare on the read if it has one. */
static void add_race(struct history *h, int64_t winner, int64_t loser) {
    add(h, 0, 2, OP_WRITE, VALUE_OF_INT(winner), OP_OK);
    add(h, 1, 3, OP_WRITE, VALUE_OF_INT(loser), OP_OK);
    episode_ns += EPISODE_NS;
    add_read(h, winner);
}

/* The value changes between two reads. Every linearization uses up a spare for that. */
static void add_change(struct history *h, int64_t from, int64_t to) {
    add_alone(h, OP_WRITE, VALUE_OF_INT(from), OP_OK);
    add_read(h, from);
    add_read(h, to);
}

/* Starts a history. The spares keep register_sources.c from making the values of the filler unique. */
static struct history *start_history(void) {
    struct history *h = history_new();
    add_spare(h, USUAL);
    add_spare(h, OTHER);
    return h;
}

/* Adds episodes that are always valid, and that each leave the search a choice. */
static void add_filler(struct history *h) {
    for (uint32_t i = 0; i < STALLING_EPISODES; i++) add_race(h, i % 2 ? USUAL : OTHER, i % 2 ? OTHER : USUAL);
}

static void expect_verdict_of_steps(const struct history *h, enum verdict verdict) {
    struct check_result r;
    struct object *o = object_make("cas-register", nullptr, h);
    check_steps(h, object_steps(o), &(struct check_options){.verdict_only = true}, &r);
    if (r.verdict != verdict) fail_msg("as a custom model, %s: %s", verdict_name(r.verdict), r.detail);
    check_result_free(&r);
    object_free(o);
}

static void expect_verdict(struct history *h, enum verdict verdict) {
    struct check_result r;
    check_linearizable(h, model_find("cas-register"), &(struct check_options){.verdict_only = true}, &r);
    if (r.verdict != verdict) fail_msg("%s: %s", verdict_name(r.verdict), r.detail);
    check_result_free(&r);
    history_free(h);
}

/* Each value has one spare. An early race can waste it, and a late change needs it. The last races write each value
 * again, or else rule 8 would see the waste at once. */
static struct history *history_with_late_changes(uint32_t values) {
    struct history *h = start_history();
    for (uint32_t v = 0; v < values; v++) add_spare(h, v);
    for (uint32_t v = 0; v < values; v++) add_race(h, v, USUAL);
    add_filler(h);
    for (uint32_t v = 0; v < values; v++) add_change(h, USUAL, v);
    for (uint32_t v = 0; v < values; v++) add_race(h, v, USUAL);
    return h;
}

/* The complete search alone would try 2^30 sets of wasted spares. */
static void keeps_spares_for_the_reads_that_need_them(void **state) {
    struct history *h = history_with_late_changes(30);
    expect_verdict_of_steps(h, VERDICT_VALID);
    expect_verdict(h, VERDICT_VALID);
}

static void uses_no_spare_twice(void **state) {
    for (uint32_t v = 0; v < 2; v++) {
        struct history *h = history_with_late_changes(2);
        add_change(h, OTHER, v);
        expect_verdict_of_steps(h, VERDICT_INVALID);
        expect_verdict(h, VERDICT_INVALID);
    }
}

/* The last read of 1 needs the spare. So the first one needs the cas, which is legal only if it expects 2 and the two
 * writes are swapped. The thrifty search discards that path, and its failure must not count as a verdict. */
static void revises_the_choice_between_two_unknown_operations(void **state) {
    for (int is_valid = 0; is_valid < 2; is_valid++) {
        struct history *h = start_history();
        add_spare(h, 1);
        add_alone(h, OP_CAS, history_pair(h, VALUE_OF_INT(is_valid ? 2 : 4), VALUE_OF_INT(1)), OP_INFO);
        add(h, 0, 2, OP_WRITE, VALUE_OF_INT(2), OP_OK);
        add(h, 1, 3, OP_WRITE, VALUE_OF_INT(USUAL), OP_OK);
        episode_ns += EPISODE_NS;
        add_read(h, 1);
        add_filler(h);
        add_change(h, USUAL, 1);
        add_race(h, 1, 4);
        expect_verdict_of_steps(h, is_valid ? VERDICT_VALID : VERDICT_INVALID);
        expect_verdict(h, is_valid ? VERDICT_VALID : VERDICT_INVALID);
    }
}

/* The overlapping writes have too many orders to try them all before using the spare. */
static void stops_looking_for_a_way_without_a_spare(void **state) {
    struct history *h = history_with_late_changes(30);
    add_spare(h, 0);
    for (uint32_t i = 0; i < WIDE; i++) add_spare(h, USUAL + i);
    for (uint32_t i = 0; i < WIDE; i++) add(h, i, WIDE + i, OP_WRITE, VALUE_OF_INT(USUAL + i), OP_OK);
    episode_ns += EPISODE_NS;
    add_read(h, 0);
    for (uint32_t i = 0; i < WIDE; i++) add_race(h, USUAL + i, 0);
    expect_verdict(h, VERDICT_VALID);
}

/* Pairs of cas operations with unknown outcomes lead from USUAL to OTHER, each through a value of its own. The first
 * change can use any pair. Later changes need all pairs but one, or in the last round all of them. */
static void tries_each_of_many_choices(void **state) {
    for (uint32_t unneeded = 0; unneeded <= WIDE; unneeded++) {
        struct history *h = history_new();
        for (uint32_t v = 0; v < WIDE; v++) {
            add_alone(h, OP_CAS, history_pair(h, VALUE_OF_INT(USUAL), VALUE_OF_INT(v)), OP_INFO);
            add_alone(h, OP_CAS, history_pair(h, VALUE_OF_INT(v), VALUE_OF_INT(OTHER)), OP_INFO);
        }
        add_change(h, USUAL, OTHER);
        for (uint32_t v = 0; v < WIDE; v++)
            if (v != unneeded) add_change(h, USUAL, v);
        expect_verdict(h, unneeded < WIDE ? VERDICT_VALID : VERDICT_INVALID);
    }
}

/* Reads see a few of many spares, in the reverse order of their invocations. No spare can be seen twice. */
static void a_custom_model_tries_no_sets_of_spares(void **state) {
    for (int is_valid = 0; is_valid < 2; is_valid++) {
        struct history *h = history_new();
        for (uint32_t v = 0; v < WIDE; v++) add_spare(h, v);
        for (uint32_t v = WIDE; v > WIDE / 2; v -= 5) add_read(h, v - 1);
        add_read(h, is_valid ? 0 : WIDE - 1);
        expect_verdict_of_steps(h, is_valid ? VERDICT_VALID : VERDICT_INVALID);
        history_free(h);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_custom_model_tries_no_sets_of_spares),
        cmocka_unit_test(keeps_spares_for_the_reads_that_need_them),
        cmocka_unit_test(uses_no_spare_twice),
        cmocka_unit_test(revises_the_choice_between_two_unknown_operations),
        cmocka_unit_test(stops_looking_for_a_way_without_a_spare),
        cmocka_unit_test(tries_each_of_many_choices),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
