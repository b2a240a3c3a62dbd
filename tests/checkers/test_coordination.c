/* The checks of locks with owners, leases and tasks: against simulated services, against oracles, and by hand.
 * HARROW_TEST_PERCENT=2000 tries a million histories and more. */
/* Tier: check */
#include "checkers/coordination/coordination.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "checkers/work_clock.h"
#include "harness/cli/bench/histories.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/checkers/coordination_histories.h"
#include "tests/checkers/named_checks.h"
#include "tests/support.h"

typedef struct history *make_function(const struct bench_shape *, uint64_t seed);

static void fail_with(const struct history *h, const struct check_result *r, uint32_t seed, const char *why) {
    print_history(h);
    fail_msg("seed %u: %s says %s, %s: %s\n%s", seed, r->name, verdict_name(r->verdict), why, r->detail,
             r->explanation ? r->explanation : "");
}

/* Services that keep their promises. */

static void accepts(check_function *check, make_function *make, uint32_t count) {
    uint32_t valid = 0;
    for (uint32_t seed = first_seed(); seed < first_seed() + count; seed++) {
        struct prng p;
        prng_seed(&p, seed, 3);
        struct bench_shape shape = {.ops = 20 + (uint32_t)prng_below(&p, 200), .keys = 2 + (uint32_t)prng_below(&p, 4)};
        shape.clients = 1 + (uint32_t)prng_below(&p, 6);
        shape.info_ppm = prng_below(&p, 2) ? 0 : 100000;
        struct history *h = make(&shape, seed);
        struct check_result r = run_check(check, h, nullptr);
        if (r.verdict == VERDICT_INVALID || (r.verdict == VERDICT_UNKNOWN && !shape.info_ppm))
            fail_with(h, &r, seed, "but nothing was wrong");
        valid += r.verdict == VERDICT_VALID;
        check_result_free(&r);
        history_free(h);
    }
    assert_true(valid > count / 2);
}

static void test_correct_locks_are_valid(void **state) {
    accepts(check_owned_mutex, bench_mutexes, rounds(2000));
    accepts(check_owned_mutex, bench_named_mutexes, rounds(4000));
    accepts(check_reentrant_mutex, bench_reentrant_mutexes, rounds(2000));
    accepts(check_owned_semaphore, bench_semaphores, rounds(2000));
    accepts(check_fenced_mutex, bench_mutexes, rounds(2000));
    accepts(check_fenced_mutex, bench_named_mutexes, rounds(4000));
    accepts(check_reentrant_fenced_mutex, bench_reentrant_mutexes, rounds(2000));
    accepts(check_fencing, bench_fencing, rounds(2000));
}

/* The oracles. */

static void locks_agree(check_function *check, make_function *make, enum lock_rule rule, uint32_t count) {
    uint32_t valid = 0, invalid = 0, permits = rule == RULE_MUTEX || rule == RULE_FENCED ? 1 : 2;
    const struct check_options o = {.settings =
                                        rule == RULE_REENTRANT || rule == RULE_REENTRANT_FENCED ? ":depth=2" : nullptr};
    for (uint32_t seed = first_seed(); seed < first_seed() + count; seed++) {
        struct prng p;
        prng_seed(&p, seed, 4);
        struct bench_shape shape = {.ops = 4 + (uint32_t)prng_below(&p, 8), .keys = 1 + seed % 8 / 7, .clients = 3};
        shape.info_ppm = prng_below(&p, 2) ? 0 : 150000;
        struct history *h = make(&shape, seed);
        for (uint64_t changes = prng_below(&p, 4); changes; changes--) change_an_operation(&p, h);
        for (uint32_t op = 0; op < h->count && rule < RULE_FENCED; op++) h->result[op] = VALUE_OF_NIL; /* 0 means no */
        struct check_result r = run_check(check, h, &o);
        bool holds = oracle_lock(h, rule, permits);
        if (r.verdict != VERDICT_UNKNOWN && (r.verdict == VERDICT_VALID) != holds)
            fail_with(h, &r, seed, "but the oracle does not");
        if (r.verdict == VERDICT_INVALID) {
            struct history *part = history_part(h, r.ops, r.ops_count);
            if (oracle_lock(part, rule, permits)) fail_with(h, &r, seed, "on evidence that is none");
            history_free(part);
        }
        valid += r.verdict == VERDICT_VALID;
        invalid += r.verdict == VERDICT_INVALID;
        check_result_free(&r);
        history_free(h);
    }
    fprintf(stderr, "rule %u: %u valid, %u invalid\n", rule, valid, invalid);
    assert_true(valid > count / 10 && invalid > count / 20);
}

static void test_locks_with_owners_agree_with_the_oracle(void **state) {
    locks_agree(check_owned_mutex, bench_mutexes, RULE_MUTEX, rounds(4000));
    locks_agree(check_reentrant_mutex, bench_reentrant_mutexes, RULE_REENTRANT, rounds(4000));
    locks_agree(check_owned_semaphore, bench_semaphores, RULE_SEMAPHORE, rounds(4000));
    locks_agree(check_fenced_mutex, bench_mutexes, RULE_FENCED, rounds(4000));
    locks_agree(check_reentrant_fenced_mutex, bench_reentrant_mutexes, RULE_REENTRANT_FENCED, rounds(4000));
    locks_agree(check_fencing, bench_fencing, RULE_FENCING, rounds(4000));
}

static void random_locks_agree(check_function *check, const char *settings, enum lock_rule rule, uint32_t permits,
                               bool named) {
    uint32_t verdicts[3] = {}, count = rounds(3000);
    for (uint32_t seed = first_seed(); seed < first_seed() + count; seed++) {
        struct prng p;
        prng_seed(&p, seed, 6);
        struct history *h = lock_random(&p, named, rule == RULE_SEMAPHORE ? 2 : 1);
        struct check_result r = run_check(check, h, &(struct check_options){.settings = settings});
        if (r.verdict != (oracle_lock(h, rule, permits) ? VERDICT_VALID : VERDICT_INVALID))
            fail_with(h, &r, seed, "but the oracle does not");
        verdicts[r.verdict]++;
        check_result_free(&r);
        history_free(h);
    }
    assert_true(verdicts[VERDICT_VALID] > count / 20 && verdicts[VERDICT_INVALID] > count / 20);
}

static void test_owners_that_continue_after_unknown_outcomes_agree_with_the_oracle(void **state) {
    for (int named = 0; named < 2; named++) {
        random_locks_agree(check_owned_mutex, nullptr, RULE_MUTEX, 1, named);
        random_locks_agree(check_fenced_mutex, nullptr, RULE_FENCED, 1, named);
        random_locks_agree(check_reentrant_mutex, nullptr, RULE_REENTRANT, named ? 2 : 100, named);
        random_locks_agree(check_reentrant_fenced_mutex, ":depth=3", RULE_REENTRANT_FENCED, 3, named);
        random_locks_agree(check_owned_semaphore, nullptr, RULE_SEMAPHORE, 2, named);
        random_locks_agree(check_owned_semaphore, ":permits=3", RULE_SEMAPHORE, 3, named);
    }
}

static void test_correct_leases_are_valid(void **state) {
    accepts(check_leases, bench_leases, rounds(4000));
}

/* `kinds`: the violations that are to be found. */
static void rules_agree(check_function *check, struct history *(*make)(struct prng *, uint32_t wrong_ppm),
                        bool (*oracle)(const struct history *), uint32_t kinds, uint32_t count) {
    uint32_t valid = 0, invalid = 0, found = 0;
    for (uint32_t seed = first_seed(); seed < first_seed() + count; seed++) {
        struct prng p;
        prng_seed(&p, seed, 5);
        uint32_t wrong_ppm = prng_below(&p, 2) ? 0 : 100000;
        struct history *h = make(&p, wrong_ppm);
        struct check_result r = run_check(check, h, nullptr);
        bool holds = oracle(h);
        if ((r.verdict != VERDICT_INVALID) != holds) fail_with(h, &r, seed, "but the oracle does not");
        if (!holds && !wrong_ppm) fail_with(h, &r, seed, "but nothing was wrong");
        if (r.verdict == VERDICT_INVALID) {
            struct history *part = history_part(h, r.ops, r.ops_count);
            if (oracle(part)) fail_with(h, &r, seed, "on evidence that is none");
            history_free(part);
        }
        valid += r.verdict == VERDICT_VALID;
        invalid += r.verdict == VERDICT_INVALID;
        found |= r.violations;
        check_result_free(&r);
        history_free(h);
    }
    fprintf(stderr, "%u valid, %u invalid\n", valid, invalid);
    assert_true(valid > count / 10 && invalid > count / 20);
    assert_int_equal(found, kinds);
}

static void test_leases_agree_with_the_oracle(void **state) {
    rules_agree(check_leases, lease_random, oracle_lease, 15, rounds(30000));
}

static void test_queues_of_tasks_agree_with_the_oracle(void **state) {
    rules_agree(check_tasks, tasks_random, oracle_tasks, 31, rounds(30000));
}

static void test_a_queue_may_ignore_outdated_acks(void **state) {
    uint32_t invalid_by_default = 0;
    for (uint32_t seed = first_seed(); seed < first_seed() + rounds(10000); seed++) {
        struct prng p;
        prng_seed(&p, seed, 7);
        struct history *h = tasks_with_ignored_acks(&p);
        struct check_result r = run_check(check_tasks, h, &(struct check_options){.settings = ":outdated-ack=ignored"});
        if (r.verdict == VERDICT_INVALID) fail_with(h, &r, seed, "but nothing was wrong");
        invalid_by_default += !oracle_tasks(h);
        check_result_free(&r);
        history_free(h);
    }
    assert_true(invalid_by_default > 10);
}

static void test_correct_queues_of_tasks_are_valid(void **state) {
    accepts(check_tasks, bench_tasks, rounds(4000));
}

/* By hand. */

struct line {
    uint32_t process;
    uint64_t begin_ms, end_ms;
    const char *f, *argument; /* values are JSON */
    enum op_status status;
    const char *result;
};

static struct value parsed(struct history *h, const char *json) {
    struct value v = VALUE_OF_NIL;
    struct error e;
    if (json && history_value_parse(h, bytes_str(json), &v, &e)) fail_msg("%s", e.text);
    return v;
}

static struct history *written(const struct line *lines, uint32_t count) {
    struct history *h = history_new();
    for (uint32_t i = 0; i < count; i++) {
        const struct line *l = &lines[i];
        uint32_t op = add_op(h, l->process, l->begin_ms * NS_PER_MS, l->end_ms * NS_PER_MS, history_function(h, l->f),
                             "k", parsed(h, l->argument), l->status, parsed(h, l->result));
        h->final_phase[op] = l->begin_ms > 60000;
    }
    return h;
}

#define EXPECT(check, verdict, words, ...)                                                                             \
    do {                                                                                                               \
        const struct line lines[] = {__VA_ARGS__};                                                                     \
        expect_result(check, written(lines, sizeof lines / sizeof *lines), verdict, words, 0);                         \
    } while (0)

static void test_a_lock_knows_its_owner(void **state) {
    EXPECT(check_owned_mutex, VERDICT_INVALID, "key k: client 2 acquired the lock while client 1 held it",
           {1, 0, 1, "acquire", nullptr, OP_OK, nullptr}, {2, 2, 3, "acquire", nullptr, OP_OK, nullptr});
    EXPECT(check_owned_mutex, VERDICT_INVALID, "client 1 acquired the lock, but already held it",
           {1, 0, 1, "acquire", nullptr, OP_OK, nullptr}, {1, 2, 3, "acquire", nullptr, OP_OK, nullptr});
    EXPECT(check_owned_mutex, VERDICT_INVALID, "client 2 released the lock, but cannot have held it",
           {1, 0, 1, "acquire", nullptr, OP_OK, nullptr}, {2, 2, 3, "release", nullptr, OP_OK, nullptr});
    EXPECT(check_owned_mutex, VERDICT_VALID, "2 acquires of 1 lock", {1, 0, 1, "acquire", nullptr, OP_OK, nullptr},
           {2, 2, 3, "release", nullptr, OP_FAIL, nullptr}, {1, 4, 9, "release", nullptr, OP_OK, nullptr},
           {2, 5, 6, "acquire", nullptr, OP_OK, nullptr});
    EXPECT(check_reentrant_mutex, VERDICT_VALID, "", {1, 0, 1, "acquire", nullptr, OP_OK, nullptr},
           {1, 2, 3, "acquire", nullptr, OP_OK, nullptr}, {1, 4, 5, "release", nullptr, OP_OK, nullptr});
    EXPECT(check_reentrant_mutex, VERDICT_INVALID, "client 2 acquired the lock while client 1 held it",
           {1, 0, 1, "acquire", nullptr, OP_OK, nullptr}, {1, 2, 3, "acquire", nullptr, OP_OK, nullptr},
           {1, 4, 5, "release", nullptr, OP_OK, nullptr}, {2, 6, 7, "acquire", nullptr, OP_OK, nullptr});
    EXPECT(check_reentrant_mutex, VERDICT_VALID, "held a lock 3 times at once, and no limit is set",
           {1, 0, 1, "acquire", nullptr, OP_OK, nullptr}, {1, 2, 3, "acquire", nullptr, OP_OK, nullptr},
           {1, 4, 5, "acquire", nullptr, OP_OK, nullptr});
    EXPECT(check_owned_semaphore, VERDICT_INVALID, "client 3 acquired a permit, but all 2 were held",
           {1, 0, 1, "acquire", nullptr, OP_OK, nullptr}, {2, 2, 3, "acquire", nullptr, OP_OK, nullptr},
           {3, 4, 5, "acquire", nullptr, OP_OK, nullptr});
}

static void test_an_acquire_that_was_refused_holds_nothing(void **state) {
    EXPECT(check_owned_mutex, VERDICT_VALID, "1 acquire of 1 lock", {1, 0, 1, "acquire", nullptr, OP_OK, "\"true\""},
           {2, 2, 3, "acquire", nullptr, OP_OK, "\"false\""});
    EXPECT(check_owned_mutex, VERDICT_UNKNOWN, "may mean that it had no effect",
           {1, 0, 1, "acquire", nullptr, OP_OK, "\"true\""}, {2, 2, 3, "acquire", nullptr, OP_OK, nullptr});
}

#define CLIENT(name, fence) "[[\"client\",\"" name "\"],[\"fence\"," fence "],[\"uid\",7]]"

static void test_answers_may_name_the_client(void **state) {
    EXPECT(check_owned_mutex, VERDICT_VALID, "", {1, 0, 1, "acquire", nullptr, OP_OK, CLIENT("a", "1")},
           {2, 2, 3, "release", nullptr, OP_OK, CLIENT("a", "0")});
    EXPECT(check_owned_mutex, VERDICT_INVALID, "client \"b\" acquired the lock while client \"a\" held it",
           {1, 0, 1, "acquire", nullptr, OP_OK, CLIENT("a", "1")},
           {2, 2, 3, "acquire", nullptr, OP_OK, CLIENT("b", "2")});
    EXPECT(check_owned_mutex, VERDICT_UNKNOWN, "operation 1 does not name its client",
           {1, 0, 1, "acquire", nullptr, OP_OK, CLIENT("a", "1")}, {2, 2, 3, "release", nullptr, OP_OK, nullptr});
    EXPECT(check_fenced_mutex, VERDICT_INVALID, "token 1 was granted after 2",
           {1, 0, 1, "acquire", nullptr, OP_OK, "[\"a\",2,8]"}, {1, 2, 3, "release", nullptr, OP_OK, "[\"a\",0,9]"},
           {2, 4, 5, "acquire", nullptr, OP_OK, "[\"b\",1,10]"});
}

static void test_a_resource_refuses_old_tokens(void **state) {
    EXPECT(check_fencing, VERDICT_INVALID, "token 1 was accepted by the resource after 2",
           {1, 0, 1, "acquire", nullptr, OP_OK, "1"}, {2, 2, 3, "acquire", nullptr, OP_OK, "2"},
           {2, 4, 5, "use", "2", OP_OK, nullptr}, {1, 6, 7, "use", "1", OP_OK, nullptr});
    EXPECT(check_fencing, VERDICT_VALID, "", {1, 0, 1, "acquire", nullptr, OP_OK, "1"},
           {2, 2, 3, "acquire", nullptr, OP_OK, "2"}, {2, 4, 5, "use", "2", OP_OK, "\"true\""},
           {2, 6, 7, "use", "2", OP_OK, nullptr}, {1, 8, 9, "use", "1", OP_OK, "\"false\""});
    EXPECT(check_fencing, VERDICT_UNKNOWN, "use 1 has no integer token", {1, 0, 1, "acquire", nullptr, OP_OK, "1"},
           {1, 2, 3, "use", nullptr, OP_OK, nullptr});
}

static void test_leases_say_what_is_wrong(void **state) {
    const struct line grant = {1, 0, 1, "grant", "2000", OP_OK, "[3000,3]"};
    EXPECT(check_leases, VERDICT_INVALID, "lease k: a read found no keys 1.9 s after the lease was renewed for 3 s",
           grant, {1, 1000, 1001, "keepalive", nullptr, OP_OK, "3000"}, {2, 2890, 2900, "read", nullptr, OP_OK, "0"});
    EXPECT(check_leases, VERDICT_VALID, "1 read of 1 lease", grant,
           {1, 1000, 1001, "keepalive", nullptr, OP_INFO, nullptr}, {2, 2890, 2900, "read", nullptr, OP_OK, "0"});
    EXPECT(check_leases, VERDICT_VALID, "1 read of 1 lease", grant,
           {1, 1000, 1001, "revoke", nullptr, OP_INFO, nullptr}, {2, 1100, 1101, "read", nullptr, OP_OK, "0"});
    EXPECT(check_leases, VERDICT_INVALID, "a read found 2 of the 3 keys", grant,
           {2, 2, 3, "read", nullptr, OP_OK, "2"});
    EXPECT(check_leases, VERDICT_INVALID, "a read found keys after the lease had been revoked", grant,
           {1, 2, 3, "revoke", nullptr, OP_OK, nullptr}, {2, 4, 5, "read", nullptr, OP_OK, "3"});
    EXPECT(check_leases, VERDICT_INVALID, "a keepalive succeeded after a read had found none", grant,
           {1, 4000, 4001, "read", nullptr, OP_OK, "0"}, {2, 4002, 4003, "keepalive", nullptr, OP_OK, "3000"});
    EXPECT(check_leases, VERDICT_VALID, "", grant, {1, 4000, 4001, "read", nullptr, OP_OK, "0"},
           {2, 4002, 4003, "keepalive", nullptr, OP_OK, "0"});
    EXPECT(check_leases, VERDICT_INVALID, "a read found keys 70 s after the last renewal and the last fault", grant,
           {2, 70001, 70002, "read", nullptr, OP_OK, "3"});
    EXPECT(check_leases, VERDICT_UNKNOWN, "no read shows that its keys vanished", grant,
           {2, 4, 5, "read", nullptr, OP_OK, "3"});
    EXPECT(check_leases, VERDICT_UNKNOWN, "operation 1 is a read that did not return the number of keys", grant,
           {2, 4, 5, "read", nullptr, OP_OK, "[1,2]"});
}

static void test_queues_of_tasks_say_what_is_wrong(void **state) {
    const struct line put = {1, 0, 1, "enqueue", "7", OP_OK, nullptr};
    const struct line first = {2, 10, 11, "dequeue", "1000", OP_OK, "[7,\"a\",1]"};
    const struct line again = {3, 500, 510, "dequeue", "1000", OP_OK, "[7,\"b\",2]"};
    const struct line ack = {3, 600, 601, "ack", "\"b\"", OP_OK, nullptr};
    EXPECT(check_tasks, VERDICT_INVALID,
           "key k: 7 was delivered twice within 500 ms, but the first delivery hid it for 1 s", put, first, again);
    EXPECT(check_tasks, VERDICT_VALID, "1 message, delivered 2 times; none lost", put, first,
           {2, 400, 401, "nack", "\"a\"", OP_INFO, nullptr}, again, ack);
    EXPECT(check_tasks, VERDICT_UNKNOWN, "there were no messages", {1, 0, 1, "dequeue", "2000", OP_OK, nullptr});
    EXPECT(check_tasks, VERDICT_INVALID, "but an extension hid it for 2 s", put, first,
           {2, 100, 101, "extend", "[\"a\",2000]", OP_OK, nullptr},
           {3, 1500, 1501, "dequeue", nullptr, OP_OK, "[7,8,2]"});
    EXPECT(check_tasks, VERDICT_INVALID, "7 was delivered again after it had been acknowledged", put, first,
           {2, 20, 21, "ack", "\"a\"", OP_OK, nullptr}, {3, 1500, 1501, "dequeue", nullptr, OP_OK, "[7,8,2]"});
    EXPECT(check_tasks, VERDICT_INVALID, "7 was delivered twice with the same count, 1", put, first,
           {3, 1500, 1501, "dequeue", nullptr, OP_OK, "[7,8,1]"});
    EXPECT(check_tasks, VERDICT_INVALID, "8 was delivered, but was never enqueued", put,
           {3, 10, 11, "dead-letter", nullptr, OP_OK, "8"});
    EXPECT(check_tasks, VERDICT_UNKNOWN, "operation 1 (ack) has a receipt that no dequeue had returned", put,
           {3, 10, 11, "ack", "5", OP_OK, nullptr});
    EXPECT(check_tasks, VERDICT_UNKNOWN, "7 was enqueued more than once", put,
           {1, 5, 6, "enqueue", "7", OP_OK, nullptr}, {3, 10, 11, "drain", nullptr, OP_OK, "[7,7]"});
}

static void test_a_lost_task_needs_proof(void **state) {
    const struct line put = {1, 0, 1, "enqueue", "7", OP_OK, nullptr};
    const struct line taken = {2, 10, 11, "dequeue", "1000", OP_OK, "[7,\"a\",1]"};
    const struct line empty = {3, 2000, 2001, "dequeue", "1000", OP_OK, nullptr};
    const struct line none_dead = {3, 2002, 2003, "dead-letter", nullptr, OP_OK, nullptr};
    EXPECT(check_tasks, VERDICT_INVALID, "key k: lost: element 7 (1 of 1 messages)", put, empty);
    EXPECT(check_tasks, VERDICT_INVALID, "lost: element 7", put, taken, empty, none_dead);
    EXPECT(check_tasks, VERDICT_UNKNOWN, "1 message is missing, but no client found the dead-letter queue empty", put,
           taken, empty);
    EXPECT(check_tasks, VERDICT_UNKNOWN, "no client found the queue empty late enough", put, taken,
           {3, 900, 901, "dequeue", "1000", OP_OK, nullptr}, {3, 902, 903, "dead-letter", nullptr, OP_OK, nullptr});
    EXPECT(check_tasks, VERDICT_UNKNOWN, "operations with an unknown outcome may have removed that many", put,
           {2, 10, 11, "dequeue", "1000", OP_INFO, nullptr}, empty);
    EXPECT(check_tasks, VERDICT_VALID, "", put, taken, {2, 20, 21, "ack", "\"a\"", OP_INFO, nullptr}, empty, none_dead);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_correct_locks_are_valid),
        cmocka_unit_test(test_locks_with_owners_agree_with_the_oracle),
        cmocka_unit_test(test_owners_that_continue_after_unknown_outcomes_agree_with_the_oracle),
        cmocka_unit_test(test_correct_leases_are_valid),
        cmocka_unit_test(test_leases_agree_with_the_oracle),
        cmocka_unit_test(test_a_queue_may_ignore_outdated_acks),
        cmocka_unit_test(test_correct_queues_of_tasks_are_valid),
        cmocka_unit_test(test_queues_of_tasks_agree_with_the_oracle),
        cmocka_unit_test(test_a_lock_knows_its_owner),
        cmocka_unit_test(test_an_acquire_that_was_refused_holds_nothing),
        cmocka_unit_test(test_answers_may_name_the_client),
        cmocka_unit_test(test_a_resource_refuses_old_tokens),
        cmocka_unit_test(test_leases_say_what_is_wrong),
        cmocka_unit_test(test_queues_of_tasks_say_what_is_wrong),
        cmocka_unit_test(test_a_lost_task_needs_proof),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
