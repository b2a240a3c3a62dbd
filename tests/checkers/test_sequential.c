/* Sequential consistency of registers whose values repeat: against an oracle that tries all orders, and on histories of
 * the size that Maelstrom writes. */
/* Tier: check */
#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/checkers/transaction_internal.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define VALUES 5u

static struct check_result check(const struct history *h, const struct check_options *o) {
    struct check_result r;
    check_transactions(h, TRANSACTIONS_RW_REGISTER, "sequential", o, &r);
    expect_well_formed(h, &r);
    return r;
}

struct registers {
    int64_t of[2]; /* 0 for nil */
};

static int64_t number(struct value v) {
    return v.kind == VALUE_INT ? v.integer : 0;
}

static struct value value_of(int64_t n) {
    return n ? VALUE_OF_INT(n) : VALUE_OF_NIL;
}

static uint32_t add(struct history *h, uint32_t process, uint64_t begin, uint64_t end, uint16_t f, const char *key,
                    int64_t seen, int64_t written, enum op_status status) {
    struct value pair[2] = {value_of(seen), value_of(written)};
    struct value argument = f == OP_CAS ? history_list(h, pair, 2) : f == OP_WRITE ? pair[1] : VALUE_OF_NIL;
    return add_op(h, process, begin, end, f, key, argument, status,
                  f == OP_READ && status == OP_OK ? pair[0] : VALUE_OF_NIL);
}

static bool run(const struct history *h, uint32_t op, struct registers *r) {
    int64_t *value = &r->of[history_text(h, h->key[op])[0] - 'x'];
    if (h->f[op] == OP_READ) return *value == number(h->result[op]);
    const struct value *pair = h->f[op] == OP_CAS ? &h->pool[h->argument[op].first] : nullptr;
    if (pair && *value != number(pair[0])) return false;
    *value = number(pair ? pair[1] : h->argument[op]);
    return true;
}

/* Tries all orders of the operations that are not done. */
static bool oracle(const struct history *h, uint32_t done, struct registers r) {
    uint32_t waiting = 0; /* processes with an earlier ok operation that is not done */
    for (uint32_t op = 0; op < h->count; op++) {
        if (done >> op & 1 || h->status[op] == OP_FAIL || waiting >> h->process[op] & 1) continue;
        if (h->status[op] == OP_OK) waiting |= 1u << h->process[op];
        struct registers next = r;
        if (run(h, op, &next) && oracle(h, done | 1u << op, next)) return true;
    }
    return waiting == 0;
}

static struct history *random_history(struct prng *p) {
    static const uint16_t functions[] = {OP_READ, OP_READ, OP_READ, OP_WRITE, OP_WRITE, OP_CAS, OP_DELETE};
    static const enum op_status ends[] = {OP_OK, OP_OK, OP_OK, OP_OK, OP_OK, OP_OK, OP_INFO, OP_INFO, OP_FAIL};
    struct history *h = history_new();
    uint32_t process[3] = {0, 1, 2}, next_process = 3;
    uint64_t keys = 1 + prng_below(p, 2), count = 4 + prng_below(p, 8);
    add(h, 0, 0, 1, OP_WRITE, "x", 0, 1, OP_OK); /* so that a value repeats */
    for (uint64_t i = 1; i < count; i++) {
        uint32_t *c = &process[prng_below(p, 3)];
        uint16_t f = i == 1 ? (prng_below(p, 2) ? OP_WRITE : OP_DELETE) : functions[prng_below(p, 7)];
        enum op_status status = i == 1 ? OP_OK : ends[prng_below(p, 9)];
        const char *key = i > 1 && prng_below(p, keys) ? "y" : "x";
        int64_t seen = (int64_t)prng_below(p, 3), written = i == 1 ? 1 : 1 + (int64_t)prng_below(p, 2);
        add(h, *c, 10 * i, 10 * i + 5, f, key, seen, written, status);
        if (status == OP_INFO) *c = next_process++;
    }
    return h;
}

/* Each value is written once, so that the graph of dependencies decides. */
static struct history *random_unique_history(struct prng *p) {
    static const uint16_t functions[] = {OP_READ, OP_WRITE, OP_CAS};
    struct history *h = history_new();
    uint32_t process[3] = {0, 1, 2}, next_process = 3;
    int64_t written = 1;
    add(h, 0, 0, 1, OP_WRITE, "x", 0, written, OP_OK);
    for (uint64_t i = 1, count = 3 + prng_below(p, 6); i < count; i++) {
        uint32_t *c = &process[prng_below(p, 3)];
        uint16_t f = functions[prng_below(p, 3)];
        enum op_status status = f == OP_CAS && prng_below(p, 3) ? OP_INFO : OP_OK;
        int64_t seen = (int64_t)prng_below(p, (uint64_t)written + 1);
        written += f != OP_READ;
        add(h, *c, 10 * i, 10 * i + 5, f, "x", seen, written, status);
        if (status == OP_INFO) *c = next_process++;
    }
    return h;
}

static void agree_with_all_orders(struct history *(*draw)(struct prng *)) {
    struct prng p;
    prng_seed(&p, first_seed() + 1, 7);
    uint32_t count = rounds(10000), valid = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct history *h = draw(&p);
        bool holds = oracle(h, 0, (struct registers){});
        struct check_result r = check(h, nullptr);
        uint32_t others = UINT32_MAX;
        for (uint32_t n = 0; n < r.ops_count; n++) others &= ~(1u << r.ops[n]);
        if (r.verdict != (holds ? VERDICT_VALID : VERDICT_INVALID) ||
            (!holds && oracle(h, others, (struct registers){}))) {
            print_history(h);
            fail_msg("history %u: %s: %s\n%s", i, verdict_name(r.verdict), r.detail, holds ? "" : r.explanation);
        }
        valid += holds;
        check_result_free(&r);
        history_free(h);
    }
    assert_true(valid > count / 5 && valid < count - count / 5);
}

static void plain_operations_agree_with_all_orders(void **state) {
    agree_with_all_orders(random_history);
}

static void a_cas_with_an_unknown_outcome_needs_its_expected_value(void **state) {
    agree_with_all_orders(random_unique_history);
}

static void the_counterexample_keeps_a_cas_that_cannot_have_happened(void **state) {
    struct history *h = history_new();
    struct check_result r;
    add(h, 0, 0, 1, OP_CAS, "x", 7, 1, OP_INFO);
    add(h, 1, 2, 3, OP_READ, "x", 1, 0, OP_OK);
    check_transactions(h, TRANSACTIONS_RW_REGISTER, "causal", nullptr, &r);
    assert_int_equal(r.verdict, VERDICT_INVALID);
    assert_int_equal(r.ops_count, 2);
    check_result_free(&r);
    history_free(h);
}

static void transactions_agree_with_all_orders(void **state) {
    struct prng p;
    prng_seed(&p, first_seed() + 2, 7);
    uint32_t count = rounds(10000), valid = 0, invalid = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct txn txns[TXNS_MAX] = {};
        struct history *h = transactions_random(&p, TRANSACTIONS_RW_REGISTER);
        uint32_t n = txns_from_history(h, txns);
        history_free(h);
        for (uint32_t t = 0; t < n; t++) {
            for (struct part *part = txns[t].parts; part < txns[t].parts + txns[t].count; part++) {
                part->value = 1 + part->value % 2;
                part->seen.items[0] = 1 + part->seen.items[0] % 2;
            }
        }
        h = txns_to_history(txns, n, TRANSACTIONS_RW_REGISTER);
        bool holds = oracle_transactions(h, TRANSACTIONS_RW_REGISTER, "strong-session-serializable");
        struct check_result r = check(h, &(struct check_options){.verdict_only = true});
        if (r.verdict != (holds ? VERDICT_VALID : VERDICT_INVALID)) {
            print_history(h);
            fail_msg("history %u: %s: %s", i, verdict_name(r.verdict), r.detail);
        }
        valid += strstr(r.detail, "one order explains") != nullptr;
        invalid += strstr(r.detail, "not sequential") != nullptr;
        check_result_free(&r);
        history_free(h);
    }
    assert_true(valid > count / 20 && invalid > count / 20);
}

#define CLIENTS 10u
#define OPS_PER_KEY 200u

#define TOGETHER 4u /* operations that overlap */

struct planned {
    uint32_t process;
    uint16_t f;
    enum op_status status;
    int64_t seen, written, after; /* after: the value of the key after it */
};

/* Ten clients use one key after the other, and half of them only read. A read returns a state that is at most `lag`
 * operations old, and not older than what its client has seen. */
static struct history *store_history(uint64_t seed, uint32_t ops, uint32_t lag, uint32_t info_percent) {
    struct history *h = history_new();
    struct planned *plan = xcalloc(ops, sizeof *plan);
    uint32_t seen[CLIENTS] = {}, crashes[CLIENTS] = {}, busy[CLIENTS] = {};
    struct prng p;
    prng_seed(&p, seed, 7);
    for (uint32_t i = 0; i < ops; i++) {
        uint32_t c = (uint32_t)prng_below(&p, CLIENTS), first = i - i % OPS_PER_KEY;
        while (busy[c] == i / TOGETHER + 1) c = (c + 1) % CLIENTS;
        busy[c] = i / TOGETHER + 1;
        uint16_t f = c < CLIENTS / 2 ? OP_READ : prng_below(&p, 3) ? OP_CAS : OP_WRITE;
        seen[c] = f == OP_READ ? i - (uint32_t)prng_below(&p, (i - seen[c] < lag ? i - seen[c] : lag) + 1) : i;
        int64_t now = seen[c] > first ? plan[seen[c] - 1].after : 0, written = 1 + (int64_t)prng_below(&p, VALUES);
        int64_t expected = f == OP_CAS ? 1 + (int64_t)prng_below(&p, VALUES) : now;
        bool lost = prng_below(&p, 100) < info_percent, happens = expected == now && (!lost || prng_below(&p, 2));
        enum op_status status = lost ? OP_INFO : happens ? OP_OK : OP_FAIL;
        int64_t after = f != OP_READ && happens ? written : i > first ? plan[i - 1].after : 0;
        plan[i] = (struct planned){c + CLIENTS * crashes[c], f, status, expected, written, after};
        crashes[c] += lost;
    }
    for (uint32_t i = 0; i < ops; i++) { /* overlapping operations begin in the reverse order of their effects */
        const struct planned *o = &plan[i ^ (TOGETHER - 1)];
        char key[16];
        snprintf(key, sizeof key, "k%u", i / OPS_PER_KEY);
        uint64_t begin = UINT64_C(100) * (i / TOGETHER) + i % TOGETHER;
        add(h, o->process, begin, begin + 90, o->f, key, o->seen, o->written, o->status);
    }
    free(plan);
    return h;
}

static void expect(struct history *h, const struct check_options *o, enum verdict verdict, const char *text) {
    struct check_result r = check(h, o);
    if (r.verdict != verdict || !strstr(r.detail, text)) fail_msg("%s: %s", verdict_name(r.verdict), r.detail);
    check_result_free(&r);
    history_free(h);
}

static void large_histories_with_stale_reads_are_valid(void **state) {
    for (uint32_t lag = 0; lag <= 40; lag += 20)
        for (uint32_t info_percent = 0; info_percent <= 2; info_percent += 2)
            expect(store_history(lag, 2000, lag, info_percent), nullptr, VERDICT_VALID, "one order explains");
}

static void a_lost_key_in_a_large_history_is_invalid(void **state) {
    struct history *h = store_history(1, 2000, 20, 0);
    add(h, CLIENTS - 1, 1000000, 1000001, OP_READ, "k3", 0, 0, OP_OK);
    expect(h, nullptr, VERDICT_INVALID, "no order that keeps the order of each client");
}

static void the_search_is_unknown_at_its_budget(void **state) {
    struct history *h = store_history(1, 2000, 20, 0);
    for (uint32_t i = 0; i < 4; i++) /* each of two processes writes a key, and then misses the other's write */
        add(h, i % 2, 1000000 + 10 * i, 1000001 + 10 * i, i < 2 ? OP_WRITE : OP_READ, i % 3 ? "x" : "y", 0, 1, OP_OK);
    expect(h, &(struct check_options){.deadline_ms = 50}, VERDICT_UNKNOWN, "time limit was reached; values repeat");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain_operations_agree_with_all_orders),
        cmocka_unit_test(a_cas_with_an_unknown_outcome_needs_its_expected_value),
        cmocka_unit_test(the_counterexample_keeps_a_cas_that_cannot_have_happened),
        cmocka_unit_test(transactions_agree_with_all_orders),
        cmocka_unit_test(large_histories_with_stale_reads_are_valid),
        cmocka_unit_test(a_lost_key_in_a_large_history_is_invalid),
        cmocka_unit_test(the_search_is_unknown_at_its_budget),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
