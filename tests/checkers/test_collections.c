/* The checks of collections: against the oracle on small random histories, and by hand. HARROW_TEST_PERCENT=2000
 * tries a million histories and more. */
/* Tier: check */
#include "checkers/collections/collections.h"
#include "checkers/coordination/coordination.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/checkers/collection_histories.h"
#include "tests/checkers/named_checks.h"
#include "tests/support.h"

#define I VALUE_OF_INT
#define NIL VALUE_OF_NIL

static check_function *const checks[OBJECT_KINDS] = {
    [OBJECT_BAG] = check_bag,
    [OBJECT_FIFO] = check_fifo,
    [OBJECT_AT_LEAST_ONCE] = check_fifo_at_least_once,
    [OBJECT_STACK] = check_stack,
    [OBJECT_PRIORITY_QUEUE] = check_priority_queue,
    [OBJECT_SET] = check_linearizable_set,
    [OBJECT_MUTEX] = check_mutex,
    [OBJECT_FENCED] = check_fenced_lock,
};

static bool nothing_succeeded(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (h->status[op] == OP_OK) return false;
    return true;
}

static void expect_as_oracle(const struct history *h, enum object_kind kind, uint32_t seed, uint32_t *valid,
                             uint32_t *invalid) {
    struct check_result r = run_check(checks[kind], h, nullptr);
    bool holds = oracle_collection(h, kind), evident = true;
    if (r.verdict == VERDICT_INVALID) {
        struct history *part = history_of(h, r.ops, r.ops_count);
        evident = !oracle_collection(part, kind);
        history_free(part);
    }
    if (r.verdict == VERDICT_UNKNOWN || (r.verdict == VERDICT_VALID) != holds || !evident) {
        print_history(h);
        fail_msg("seed %u: %s says %s%s: %s\n%s", seed, r.name, verdict_name(r.verdict),
                 evident ? "" : " on evidence that is none", r.detail, r.explanation ? r.explanation : "");
    }
    *valid += holds;
    *invalid += !holds;
    check_result_free(&r);
}

static void agrees(enum object_kind kind, uint32_t count) {
    uint32_t valid = 0, invalid = 0;
    for (uint32_t seed = first_seed(); seed < first_seed() + count; seed++) {
        struct prng p;
        prng_seed(&p, seed, 100 + kind);
        struct collection_shape shape = {.kind = kind, .keys = 1, .fail_ppm = 30000};
        shape.ops = 3 + (uint32_t)prng_below(&p, kind == OBJECT_STACK ? 10 : 8);
        shape.clients = 1 + (uint32_t)prng_below(&p, 5);
        shape.put_ppm = 400000 + 50000 * (uint32_t)prng_below(&p, 6);
        shape.wrong_ppm = 100000 * (uint32_t)prng_below(&p, 6);
        shape.info_ppm = prng_below(&p, 2) ? 0 : 150000;
        if (prng_below(&p, 4) == 0) shape.values = 1 + (uint32_t)prng_below(&p, 4);
        if (prng_below(&p, 8) == 0) shape.keys = 2;
        struct history *h = collection_random(&p, &shape);
        if (!nothing_succeeded(h)) expect_as_oracle(h, kind, seed, &valid, &invalid);
        history_free(h);
    }
    fprintf(stderr, "kind %u: %u valid, %u invalid\n", kind, valid, invalid);
    assert_true(valid > count / 10 && invalid > count / 20);
}

static void test_bags_agree_with_the_oracle(void **state) {
    agrees(OBJECT_BAG, rounds(50000));
}

static void test_fifo_queues_agree_with_the_oracle(void **state) {
    agrees(OBJECT_FIFO, rounds(50000));
}

static void test_queues_that_deliver_again_agree_with_the_oracle(void **state) {
    agrees(OBJECT_AT_LEAST_ONCE, rounds(50000));
}

static void test_stacks_agree_with_the_oracle(void **state) {
    agrees(OBJECT_STACK, rounds(50000));
}

static void test_priority_queues_agree_with_the_oracle(void **state) {
    agrees(OBJECT_PRIORITY_QUEUE, rounds(50000));
}

static void test_sets_agree_with_the_oracle(void **state) {
    agrees(OBJECT_SET, rounds(50000));
}

static void test_locks_agree_with_the_oracle(void **state) {
    agrees(OBJECT_MUTEX, rounds(50000));
    agrees(OBJECT_FENCED, rounds(50000));
}

struct line {
    uint64_t begin, end;
    const char *f;
    struct value value; /* argument and result */
    enum op_status status;
};

static struct history *written(const struct line *lines, uint32_t count) {
    struct history *h = history_new();
    for (uint32_t i = 0; i < count; i++)
        add_op(h, i, lines[i].begin, lines[i].end, history_function(h, lines[i].f), nullptr, lines[i].value,
               lines[i].status, lines[i].status == OP_OK ? lines[i].value : NIL);
    return h;
}

#define EXPECT(check, verdict, words, ops, ...)                                                                        \
    do {                                                                                                               \
        const struct line lines[] = {__VA_ARGS__};                                                                     \
        expect_result(check, written(lines, sizeof lines / sizeof *lines), verdict, words, ops);                       \
    } while (0)

static void test_a_queue_says_what_is_wrong(void **state) {
    EXPECT(check_fifo, VERDICT_INVALID,
           "1 was enqueued before 2, which was dequeued while the first was still in the queue", 3,
           {0, 1, "enqueue", I(1), OP_OK}, {2, 3, "enqueue", I(2), OP_OK}, {4, 5, "dequeue", I(2), OP_OK},
           {6, 7, "dequeue", I(1), OP_OK});
    EXPECT(check_fifo, VERDICT_INVALID, "while the first was still in the queue", 3, {0, 1, "enqueue", I(1), OP_OK},
           {2, 3, "enqueue", I(2), OP_OK}, {4, 5, "dequeue", I(2), OP_OK});
    EXPECT(check_fifo, VERDICT_INVALID, "found it empty, but it was never empty during that operation: 1", 2,
           {0, 1, "enqueue", I(1), OP_OK}, {4, 5, "dequeue", NIL, OP_OK});
    EXPECT(check_bag, VERDICT_INVALID, "was dequeued 2 times, but enqueued once", 3, {0, 1, "enqueue", I(1), OP_OK},
           {4, 5, "dequeue", I(1), OP_OK}, {6, 7, "dequeue", I(1), OP_OK});
    EXPECT(check_bag, VERDICT_INVALID, "adding it had failed", 2, {0, 1, "enqueue", I(1), OP_FAIL},
           {4, 5, "dequeue", I(1), OP_OK});
    EXPECT(check_fifo_at_least_once, VERDICT_VALID, "", 0, {0, 1, "enqueue", I(1), OP_OK},
           {2, 3, "enqueue", I(2), OP_OK}, {4, 5, "dequeue", I(1), OP_OK}, {6, 7, "dequeue", I(2), OP_OK},
           {8, 9, "dequeue", I(1), OP_OK});
    EXPECT(check_fifo, VERDICT_UNKNOWN, "does not know", 1, {0, 1, "enqueue", I(1), OP_OK},
           {2, 3, "peek", I(1), OP_OK});
}

static void test_a_take_of_unknown_result_may_explain_a_gap(void **state) {
    EXPECT(check_fifo, VERDICT_VALID, "", 0, {0, 1, "enqueue", I(1), OP_OK}, {2, 3, "enqueue", I(2), OP_OK},
           {4, 5, "dequeue", NIL, OP_INFO}, {6, 7, "dequeue", I(2), OP_OK});
    EXPECT(check_fifo, VERDICT_INVALID, "with an unknown outcome cannot explain it", 0, {0, 1, "enqueue", I(1), OP_OK},
           {2, 3, "enqueue", I(2), OP_OK}, {6, 7, "dequeue", I(2), OP_OK}, {8, 9, "dequeue", NIL, OP_INFO});
    EXPECT(check_stack, VERDICT_VALID, "", 0, {0, 1, "push", I(1), OP_OK}, {2, 3, "push", I(2), OP_OK},
           {4, 5, "pop", NIL, OP_PENDING}, {6, 7, "pop", I(1), OP_OK});
}

static void test_a_stack_says_what_is_wrong(void **state) {
    EXPECT(check_stack, VERDICT_INVALID, "no order in which they come out last in, first out", 3,
           {0, 1, "push", I(9), OP_OK}, {2, 3, "pop", I(9), OP_OK}, {10, 11, "push", I(1), OP_OK},
           {12, 13, "push", I(2), OP_OK}, {14, 15, "pop", I(1), OP_OK}, {16, 17, "pop", I(2), OP_OK});
    EXPECT(check_priority_queue, VERDICT_INVALID, "a smaller element was in the queue all the time: 1", 3,
           {0, 1, "insert", I(1), OP_OK}, {2, 3, "insert", I(2), OP_OK}, {4, 5, "delete-min", I(2), OP_OK},
           {6, 7, "delete-min", I(1), OP_OK});
}

static void test_total_queue_keeps_accounts(void **state) {
    EXPECT(check_total_queue, VERDICT_INVALID, "lost: element 1 (1 lost, 0 unexpected, 0 duplicated, 0 recovered)", 2,
           {0, 1, "enqueue", I(1), OP_OK}, {2, 3, "enqueue", I(2), OP_OK}, {4, 5, "dequeue", I(2), OP_OK},
           {6, 7, "dequeue", NIL, OP_FAIL});
    EXPECT(check_total_queue, VERDICT_UNKNOWN, "not drained", 0, {0, 1, "enqueue", I(1), OP_OK},
           {2, 3, "enqueue", I(2), OP_OK}, {4, 5, "dequeue", I(2), OP_OK});
    EXPECT(check_total_queue, VERDICT_UNKNOWN, "with an unknown outcome may have taken", 0,
           {0, 1, "enqueue", I(1), OP_OK}, {4, 5, "dequeue", NIL, OP_INFO}, {6, 7, "dequeue", NIL, OP_OK});
    EXPECT(check_total_queue, VERDICT_INVALID, "never enqueued, but dequeued: element 7", 1,
           {0, 1, "dequeue", I(7), OP_OK});
    EXPECT(check_total_queue, VERDICT_VALID, "1 duplicated, 1 recovered", 0, {0, 1, "enqueue", I(1), OP_INFO},
           {2, 3, "dequeue", I(1), OP_OK}, {4, 5, "dequeue", I(1), OP_OK});
}

static void test_unique_ids_are_compared(void **state) {
    EXPECT(check_unique_ids, VERDICT_VALID, "2 ids", 0, {0, 1, "generate", I(1), OP_OK},
           {2, 3, "generate", I(-900000), OP_OK}, {4, 5, "generate", I(1), OP_INFO});
    EXPECT(check_unique_ids, VERDICT_INVALID, "1 was generated twice", 2, {0, 1, "generate", I(1), OP_OK},
           {2, 3, "generate", I(2), OP_OK}, {4, 5, "generate", I(1), OP_OK});
}

static void test_locks_say_what_is_wrong(void **state) {
    EXPECT(check_mutex, VERDICT_INVALID, "client 1 acquired, but the lock was held", 2, {0, 1, "acquire", NIL, OP_OK},
           {2, 3, "acquire", NIL, OP_OK}, {4, 5, "release", NIL, OP_OK});
    EXPECT(check_mutex, VERDICT_VALID, "2 acquires of 1 lock", 0, {0, 1, "acquire", NIL, OP_OK},
           {2, 3, "release", NIL, OP_INFO}, {4, 5, "acquire", NIL, OP_OK});
    EXPECT(check_fenced_lock, VERDICT_INVALID, "token 3 was granted after 4", 2, {0, 1, "acquire", I(4), OP_OK},
           {2, 3, "acquire", I(3), OP_OK});
    EXPECT(check_fenced_lock, VERDICT_INVALID, "token 4 was granted twice", 2, {0, 9, "acquire", I(4), OP_OK},
           {2, 8, "acquire", I(4), OP_OK});
    EXPECT(check_fenced_lock, VERDICT_UNKNOWN, "no integer token", 1, {0, 1, "acquire", NIL, OP_OK});
}

struct said {
    const char *f;
    int64_t element;    /* 0: the operation has none */
    const char *answer; /* a number, a word, or NULL */
};

/* One after the other, each by a process of its own. */
static void expect_said(check_function *check, const struct said *said, uint32_t count, enum verdict verdict,
                        const char *words) {
    struct history *h = history_new();
    for (uint32_t i = 0; i < count; i++) {
        const char *text = said[i].answer;
        struct value answer = NIL;
        if (text && isdigit((unsigned char)*text)) answer = I(atoi(text));
        if (text && !isdigit((unsigned char)*text))
            answer = (struct value){.kind = VALUE_STRING, .string = history_intern(h, text)};
        add_op(h, i, 10 * (uint64_t)i, 10 * (uint64_t)i + 5, history_function(h, said[i].f), nullptr,
               said[i].element ? I(said[i].element) : NIL, OP_OK, answer);
    }
    expect_result(check, h, verdict, words, 0);
}
#define SAID(check, verdict, words, ...)                                                                               \
    do {                                                                                                               \
        const struct said said[] = {__VA_ARGS__};                                                                      \
        expect_said(check, said, sizeof said / sizeof *said, verdict, words);                                          \
    } while (0)

static void test_what_ended_with_false_did_nothing(void **state) {
    SAID(check_mutex, VERDICT_VALID, "1 acquire of 1 lock", {"acquire", 0, "true"}, {"acquire", 0, "false"},
         {"release", 0, "false"}, {"release", 0, "true"});
    SAID(check_mutex, VERDICT_INVALID, "but the lock was held", {"acquire", 0, "true"}, {"release", 0, "false"},
         {"acquire", 0, "true"});
    SAID(check_owned_semaphore, VERDICT_VALID, "", {"acquire", 0, "true"}, {"acquire", 0, "true"},
         {"acquire", 0, "false"});
    SAID(check_fenced_lock, VERDICT_VALID, "", {"acquire", 0, "4"}, {"acquire", 0, "false"}, {"acquire", 0, "5"});
    SAID(check_fifo, VERDICT_VALID, "", {"enqueue", 1, "true"}, {"enqueue", 2, "false"}, {"dequeue", 0, "1"},
         {"dequeue", 0, "false"});
    SAID(check_fifo, VERDICT_INVALID, "2 was dequeued, but adding it had failed", {"enqueue", 2, "false"},
         {"dequeue", 0, "2"});
    SAID(check_total_queue, VERDICT_VALID, "", {"enqueue", 1, "true"}, {"enqueue", 2, "false"}, {"dequeue", 0, "1"},
         {"dequeue", 0, "false"});
    SAID(check_unique_ids, VERDICT_VALID, "1 id", {"generate", 0, "1"}, {"generate", 0, "false"},
         {"generate", 0, "false"});
}

static void test_a_word_for_an_element_is_no_element(void **state) {
    const char *doubt = "operation 2 (dequeue) returned \"empty\", which may mean that it had no effect";
    SAID(check_fifo, VERDICT_UNKNOWN, doubt, {"enqueue", 1, nullptr}, {"dequeue", 0, "1"}, {"dequeue", 0, "empty"});
    SAID(check_total_queue, VERDICT_UNKNOWN, doubt, {"enqueue", 1, nullptr}, {"dequeue", 0, "1"},
         {"dequeue", 0, "empty"});
    SAID(check_fifo, VERDICT_INVALID, "dequeued 2 times", {"enqueue", 1, nullptr}, {"dequeue", 0, "1"},
         {"dequeue", 0, "empty"}, {"dequeue", 0, "1"});
    SAID(check_stack, VERDICT_UNKNOWN, "(pop) returned", {"push", 1, nullptr}, {"pop", 0, "1"}, {"pop", 0, "empty"});
    SAID(check_unique_ids, VERDICT_UNKNOWN, "returned \"timeout\"", {"generate", 0, "1"}, {"generate", 0, "timeout"},
         {"generate", 0, "timeout"});
}

static void test_a_drain_may_end_with_a_word(void **state) {
    SAID(check_total_queue, VERDICT_VALID, "", {"enqueue", 1, nullptr}, {"dequeue", 0, "1"}, {"drain", 0, "exhausted"});
    SAID(check_total_queue, VERDICT_UNKNOWN, "1 missing", {"enqueue", 1, nullptr}, {"drain", 0, "exhausted"});
    SAID(check_total_queue, VERDICT_INVALID, "never enqueued, but dequeued: element 2", {"enqueue", 1, nullptr},
         {"dequeue", 0, "2"}, {"drain", 0, "exhausted"});
}

static void test_an_acquire_with_another_answer_than_the_first_is_in_doubt(void **state) {
    const char *doubt = "which may mean that it had no effect; if so, record it as `fail`";
    SAID(check_mutex, VERDICT_UNKNOWN, doubt, {"acquire", 0, "OK"}, {"acquire", 0, nullptr}, {"release", 0, nullptr});
    SAID(check_mutex, VERDICT_UNKNOWN, doubt, {"acquire", 0, "true"}, {"acquire", 0, "busy"});
    SAID(check_mutex, VERDICT_VALID, "", {"acquire", 0, "true"}, {"release", 0, nullptr}, {"acquire", 0, "busy"});
    SAID(check_mutex, VERDICT_INVALID, "but the lock was held", {"acquire", 0, "OK"}, {"acquire", 0, nullptr},
         {"acquire", 0, "OK"});
    SAID(check_mutex, VERDICT_INVALID, "but the lock was held", {"acquire", 0, "3f2a"}, {"acquire", 0, "77c0"});
}

struct history_lines {
    struct history *h;
    uint32_t process;
};

static void add(struct history_lines *l, uint64_t begin, uint64_t end, int64_t x, enum op_status status) {
    add_op(l->h, l->process++, begin, end, OP_ADD, nullptr, I(x), status, NIL);
}

static void read_digits(struct history_lines *l, uint64_t begin, uint64_t end, const char *digits) {
    struct value list[16];
    uint32_t count = 0;
    for (; digits[count]; count++) list[count] = I(digits[count] - '0');
    add_op(l->h, l->process++, begin, end, OP_READ, nullptr, NIL, OP_OK, history_list(l->h, list, count));
}

static void expect_set(check_function *check, struct history_lines *l, enum verdict verdict, const char *words) {
    struct check_result r = run_check(check, l->h, nullptr);
    if (r.verdict != verdict || !strstr(r.detail, words))
        fail_msg("%s: %s: %s, not %s: %s", r.name, verdict_name(r.verdict), r.detail, verdict_name(verdict), words);
    check_result_free(&r);
    history_clear(l->h);
    l->process = 0;
}

static void test_the_last_read_of_a_set_has_everything(void **state) {
    struct history_lines l = {.h = history_new()};
    add(&l, 0, 1, 1, OP_OK);
    add(&l, 2, 3, 2, OP_INFO);
    read_digits(&l, 4, 5, "12");
    expect_set(check_set, &l, VERDICT_VALID, "1 recovered");
    add(&l, 0, 1, 1, OP_OK);
    add(&l, 2, 3, 2, OP_OK);
    read_digits(&l, 4, 5, "2");
    expect_set(check_set, &l, VERDICT_INVALID, "lost: element 1");
    add(&l, 0, 1, 1, OP_OK);
    add(&l, 2, 3, 2, OP_FAIL);
    read_digits(&l, 4, 5, "12");
    expect_set(check_set, &l, VERDICT_INVALID, "read, but never added: element 2");
    add(&l, 0, 1, 1, OP_OK);
    read_digits(&l, 4, 5, "11");
    expect_set(check_set, &l, VERDICT_INVALID, "twice in one read: element 1");
    read_digits(&l, 0, 1, "");
    add(&l, 2, 3, 1, OP_OK);
    expect_set(check_set, &l, VERDICT_UNKNOWN, "no read started after");
    history_free(l.h);
}

static void test_set_full_follows_each_element(void **state) {
    struct history_lines l = {.h = history_new()};
    add(&l, 0, 10, 1, OP_OK);
    read_digits(&l, 20, 30, "");
    read_digits(&l, 40, 50, "1");
    expect_set(check_set_full, &l, VERDICT_VALID, "1 stale, for at most 10 ns");
    add(&l, 0, 10, 1, OP_OK);
    read_digits(&l, 20, 30, "1");
    read_digits(&l, 40, 50, "");
    expect_set(check_set_full, &l, VERDICT_INVALID, "lost: element 1, last seen in a read that began 20 ns before");
    add(&l, 0, 10, 1, OP_OK);
    read_digits(&l, 20, 30, "");
    expect_set(check_set_full, &l, VERDICT_INVALID, "lost: element 1, acknowledged 10 ns before");
    add(&l, 0, 10, 1, OP_INFO);
    add(&l, 11, 12, 2, OP_OK);
    read_digits(&l, 20, 30, "2");
    add(&l, 40, 50, 3, OP_OK);
    expect_set(check_set_full, &l, VERDICT_VALID, "left out: 1 element");
    add(&l, 0, 10, 1, OP_OK);
    read_digits(&l, 20, 30, "11");
    read_digits(&l, 40, 50, "1");
    expect_set(check_set_full, &l, VERDICT_INVALID, "twice in one read: element 1");
    history_free(l.h);
}

static void add_pair(struct history_lines *l, uint64_t begin, uint64_t end, int64_t a, int64_t b) {
    add_op(l->h, l->process++, begin, end, OP_ADD, nullptr, history_pair(l->h, I(a), I(b)), OP_OK, NIL);
}

static void read_pairs(struct history_lines *l, uint64_t begin, uint64_t end, const char *digits) {
    struct value list[8];
    uint32_t count = 0;
    for (; digits[2 * count]; count++)
        list[count] = history_pair(l->h, I(digits[2 * count] - '0'), I(digits[2 * count + 1] - '0'));
    add_op(l->h, l->process++, begin, end, OP_READ, nullptr, NIL, OP_OK, history_list(l->h, list, count));
}

static void test_elements_of_a_set_may_be_lists(void **state) {
    static check_function *const of_sets[] = {check_set, check_set_full, check_linearizable_set};
    struct history_lines l = {.h = history_new()};
    for (size_t i = 0; i < 3; i++) {
        add_pair(&l, 0, 1, 4, 1);
        add_pair(&l, 2, 3, 4, 2);
        read_pairs(&l, 4, 5, "4241");
        expect_set(of_sets[i], &l, VERDICT_VALID, "2 elements");
        add_pair(&l, 0, 1, 4, 1);
        add_pair(&l, 2, 3, 4, 2);
        read_pairs(&l, 4, 5, "42");
        expect_set(of_sets[i], &l, VERDICT_INVALID, "[4,1]");
        add_pair(&l, 0, 1, 4, 1);
        read_digits(&l, 4, 5, "1");
        expect_set(of_sets[i], &l, VERDICT_INVALID,
                   of_sets[i] == check_linearizable_set ? "element that was never added: 1" : "never added: element 1");
    }
    add_pair(&l, 0, 1, 4, 1);
    read_digits(&l, 4, 5, "1");
    expect_set(check_set_full, &l, VERDICT_INVALID, "lists were added, such as [4,1]");
    history_free(l.h);
}

/* Jepsen's definitions, element by element and read by read. */
static enum verdict set_full_by_hand(const struct history *h, uint32_t elements) {
    bool stable = false, lost = false;
    for (int64_t x = 0; x < elements; x++) {
        uint64_t known = UINT64_MAX, present = 0, absent = 0;
        bool is_present = false, is_absent = false;
        for (uint32_t op = 0; op < h->count; op++) {
            if (h->status[op] != OP_OK) continue;
            bool has = h->f[op] == OP_ADD && h->argument[op].integer == x;
            for (uint32_t i = 0; h->f[op] == OP_READ && i < h->result[op].size; i++)
                has |= h->pool[h->result[op].first + i].integer == x;
            if (has && h->complete_ns[op] < known) known = h->complete_ns[op];
            if (h->f[op] != OP_READ) continue;
            if (has) present = h->invoke_ns[op];
            if (!has) absent = h->invoke_ns[op];
            is_present |= has;
            is_absent |= !has;
        }
        if (is_present && (!is_absent || absent < present))
            stable = true;
        else if (is_absent && known < absent)
            lost = true;
    }
    return lost ? VERDICT_INVALID : stable ? VERDICT_VALID : VERDICT_UNKNOWN;
}

static void test_set_full_agrees_with_its_definition(void **state) {
    for (uint32_t seed = first_seed(); seed < first_seed() + rounds(50000); seed++) {
        struct prng p;
        prng_seed(&p, seed, 200);
        struct collection_shape shape = {.kind = OBJECT_SET, .keys = 1, .clients = 3, .put_ppm = 400000};
        shape.ops = 4 + (uint32_t)prng_below(&p, 9);
        shape.wrong_ppm = prng_below(&p, 2) ? 0 : 100000;
        shape.info_ppm = prng_below(&p, 2) ? 0 : 100000;
        struct history *h = collection_random(&p, &shape);
        struct check_result r = run_check(check_set_full, h, nullptr);
        if (!nothing_succeeded(h) && r.verdict != set_full_by_hand(h, 16)) {
            print_history(h);
            fail_msg("seed %u: %s: %s", seed, verdict_name(r.verdict), r.detail);
        }
        check_result_free(&r);
        history_free(h);
    }
}

static void test_a_budget_that_is_spent_is_unknown(void **state) {
    struct collection_shape shape = {.ops = 12, .clients = 4, .keys = 1, .put_ppm = 500000};
    const struct check_options o = {.memory_bytes_max = 64};
    for (uint32_t kind = 0; kind < OBJECT_KINDS; kind++) {
        struct prng p;
        prng_seed(&p, kind, 300);
        shape.kind = kind;
        struct history *h = collection_random(&p, &shape);
        struct check_result r;
        checks[kind](h, &o, &r);
        assert_int_equal(r.verdict, VERDICT_UNKNOWN);
        assert_non_null(strstr(r.detail, "memory limit was reached"));
        check_result_free(&r);
        history_free(h);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_queue_says_what_is_wrong),
        cmocka_unit_test(test_a_take_of_unknown_result_may_explain_a_gap),
        cmocka_unit_test(test_a_stack_says_what_is_wrong),
        cmocka_unit_test(test_total_queue_keeps_accounts),
        cmocka_unit_test(test_unique_ids_are_compared),
        cmocka_unit_test(test_locks_say_what_is_wrong),
        cmocka_unit_test(test_what_ended_with_false_did_nothing),
        cmocka_unit_test(test_a_word_for_an_element_is_no_element),
        cmocka_unit_test(test_a_drain_may_end_with_a_word),
        cmocka_unit_test(test_an_acquire_with_another_answer_than_the_first_is_in_doubt),
        cmocka_unit_test(test_the_last_read_of_a_set_has_everything),
        cmocka_unit_test(test_set_full_follows_each_element),
        cmocka_unit_test(test_elements_of_a_set_may_be_lists),
        cmocka_unit_test(test_a_budget_that_is_spent_is_unknown),
        cmocka_unit_test(test_bags_agree_with_the_oracle),
        cmocka_unit_test(test_fifo_queues_agree_with_the_oracle),
        cmocka_unit_test(test_queues_that_deliver_again_agree_with_the_oracle),
        cmocka_unit_test(test_stacks_agree_with_the_oracle),
        cmocka_unit_test(test_priority_queues_agree_with_the_oracle),
        cmocka_unit_test(test_sets_agree_with_the_oracle),
        cmocka_unit_test(test_set_full_agrees_with_its_definition),
        cmocka_unit_test(test_locks_agree_with_the_oracle),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
