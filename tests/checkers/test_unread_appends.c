/* Snapshot isolation of lists whose last appends nobody read: by hand, and on histories of a store with snapshots. */
/* Tier: check */
#include "checkers/transactions/transactions.h"
#include "checkers/work_clock.h"
#include "tests/checkers/check_results.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { CLIENTS = 12, SLOTS = 6, STEPS_MAX = 5, APPENDS_MAX = 64 };

struct list {
    struct value elements[APPENDS_MAX];
    uint64_t committed_ns[APPENDS_MAX];
    uint32_t length, tried;
};

struct store { /* each transaction reads from a snapshot; of two that append to one key, the first to commit wins */
    struct history *h;
    struct prng prng;
    struct list *lists;
    uint32_t live[SLOTS], keys;
    uint32_t open[CLIENTS]; /* operation + 1 */
    uint32_t appends_per_key, read_ppm;
    uint64_t now_ns;
};

static struct value text(struct history *h, const char *word) {
    return (struct value){.kind = VALUE_STRING, .string = history_intern(h, word)};
}

static void begin(struct store *s, uint32_t client) {
    struct value steps[STEPS_MAX];
    uint32_t count = 0;
    for (uint32_t slot = 0; slot < SLOTS && count < STEPS_MAX; slot++) {
        if (prng_below(&s->prng, 5) < 3) continue;
        bool reads = prng_chance(&s->prng, s->read_ppm);
        uint32_t key = s->live[slot];
        struct value step[] = {text(s->h, reads ? "r" : "append"), VALUE_OF_INT(key), VALUE_OF_NIL};
        if (!reads) step[2] = VALUE_OF_INT(++s->lists[key].tried);
        if (s->lists[key].tried == s->appends_per_key) s->live[slot] = s->keys++;
        steps[count++] = history_list(s->h, step, 3);
    }
    if (count == 0) return;
    s->open[client] = 1 + history_invoke(s->h, s->now_ns, s->now_ns, client, NODE_NONE, OP_TXN, NO_STRING,
                                         history_list(s->h, steps, count));
}

static void commit(struct store *s, uint32_t op) {
    struct history *h = s->h;
    struct value asked = h->argument[op], answers[STEPS_MAX];
    bool conflict = false;
    for (uint32_t i = 0; i < asked.size; i++) {
        struct value step[3];
        memcpy(step, h->pool + h->pool[asked.first + i].first, sizeof step);
        const struct list *l = &s->lists[step[1].integer];
        uint32_t seen = l->length;
        while (seen && l->committed_ns[seen - 1] > h->invoke_ns[op]) seen--;
        if (step[2].kind == VALUE_NIL)
            step[2] = history_list(h, l->elements, seen);
        else
            conflict |= seen < l->length;
        answers[i] = history_list(h, step, 3);
    }
    for (uint32_t i = 0; i < asked.size && !conflict; i++) {
        const struct value *step = h->pool + h->pool[asked.first + i].first;
        struct list *l = &s->lists[step[1].integer];
        if (step[2].kind == VALUE_NIL) continue;
        l->committed_ns[l->length] = s->now_ns;
        l->elements[l->length++] = step[2];
    }
    history_complete(h, op, s->now_ns, conflict ? OP_FAIL : OP_OK, history_list(h, answers, asked.size), NO_STRING);
}

static struct history *history_with_snapshots(uint64_t seed, uint32_t transactions) {
    struct store s = {.h = history_new(), .keys = SLOTS, .live = {0, 1, 2, 3, 4, 5}};
    prng_seed(&s.prng, seed, 1);
    s.appends_per_key = (uint32_t)prng_between(&s.prng, 4, APPENDS_MAX);
    s.read_ppm = (uint32_t)prng_between(&s.prng, 100000, 700000);
    s.lists = xcalloc(SLOTS + (size_t)transactions * STEPS_MAX / s.appends_per_key, sizeof *s.lists);
    for (uint32_t ended = 0; s.h->count < transactions || ended < s.h->count; s.now_ns++) {
        uint32_t client = (uint32_t)prng_below(&s.prng, CLIENTS);
        if (s.open[client]) {
            commit(&s, s.open[client] - 1);
            s.open[client] = 0;
            ended++;
        } else if (s.h->count < transactions) {
            begin(&s, client);
        }
    }
    free(s.lists);
    return s.h;
}

static void expect(const struct history *h, const char *model, enum verdict verdict, uint64_t seed) {
    struct check_result r;
    check_transactions(h, TRANSACTIONS_LIST_APPEND, model, nullptr, &r);
    expect_well_formed(h, &r);
    if (r.verdict != verdict)
        fail_msg("seed %ju, %s: %s: %s", (uintmax_t)seed, model, verdict_name(r.verdict), r.detail);
    check_result_free(&r);
}

static void a_store_with_snapshots_is_valid_without_final_reads(void **state) {
    for (uint64_t seed = first_seed(); seed < first_seed() + rounds(30); seed++) {
        struct history *h = history_with_snapshots(seed, seed ? 1500 : 50000);
        expect(h, "snapshot-isolation", VERDICT_VALID, seed);
        expect(h, "strong-session-snapshot-isolation", VERDICT_VALID, seed);
        expect(h, "strong-snapshot-isolation", VERDICT_VALID, seed);
        history_free(h);
    }
}

/* Adds a transaction that succeeded, concurrent with all others that are added. "rx" reads the empty list x, "ax"
 * appends to it. */
static void add_transaction(struct history *h, const char *words) {
    struct value steps[32];
    uint32_t count = 0;
    for (const char *at = words; *at; at += 2 + (at[2] == ' ')) {
        const struct value step[] = {text(h, *at == 'r' ? "r" : "append"), text(h, (char[]){at[1], 0}),
                                     *at == 'r' ? VALUE_OF_NIL : VALUE_OF_INT(h->count)};
        steps[count++] = history_list(h, step, 3);
    }
    struct value all = history_list(h, steps, count);
    uint32_t op = history_invoke(h, NS_PER_S, NS_PER_S, CLIENTS + h->count, NODE_NONE, OP_TXN, NO_STRING, all);
    history_complete(h, op, 2 * NS_PER_S, OP_OK, all, NO_STRING);
}

static void writers_of_one_key_that_must_overlap_are_invalid(void **state) {
    skip_if_brief();
    /* Each misses the other's append, so they ran at the same time. Only their appends to z make that a violation. */
    for (uint64_t seed = 0; seed < 6; seed++) {
        struct history *h = history_with_snapshots(seed, 1000);
        add_transaction(h, "rx ay az");
        add_transaction(h, seed % 2 ? "ry ax az" : "ry ax");
        expect(h, "snapshot-isolation", seed % 2 ? VERDICT_INVALID : VERDICT_VALID, seed);
        history_free(h);
    }
}

/* Reads find nothing, so they only say which transactions started before others committed. No append is read. */
enum { FEW = 8 };
static struct history *history_without_read_appends(uint64_t seed) {
    struct history *h = history_new();
    struct prng p;
    prng_seed(&p, seed, 2);
    uint32_t shared = (uint32_t)prng_between(&p, 2, 8), read_ppm = (uint32_t)prng_between(&p, 100000, 350000);
    for (uint32_t txn = 0; txn < FEW; txn++) {
        struct buffer words = {};
        for (uint32_t other = 0; other < FEW; other++)
            if (other != txn && prng_chance(&p, read_ppm)) buffer_printf(&words, "r%c ", 'a' + other);
        for (uint32_t key = 0; key < shared; key++)
            if (prng_chance(&p, 250000)) buffer_printf(&words, "a%c ", 'p' + key);
        buffer_printf(&words, "a%c", 'a' + txn);
        add_transaction(h, (const char *)words.data);
        buffer_free(&words);
    }
    return h;
}

static bool has_step(const struct history *h, uint32_t op, struct value key, bool append) {
    for (uint32_t i = 0; i < h->argument[op].size; i++) {
        const struct value *step = h->pool + h->pool[h->argument[op].first + i].first;
        if (history_value_equal(h, step[1], key) && (step[2].kind != VALUE_NIL) == append) return true;
    }
    return false;
}

/* Does `other` append to a key that `op` appends to, or reads? */
static bool meets(const struct history *h, uint32_t op, bool append, uint32_t other) {
    for (uint32_t i = 0; i < h->argument[other].size; i++) {
        const struct value *step = h->pool + h->pool[h->argument[other].first + i].first;
        if (step[2].kind != VALUE_NIL && has_step(h, op, step[1], append)) return true;
    }
    return false;
}

/* Tries all orders of commits. A transaction starts right after the last commit of one that appends to the same key,
 * and must not see an append to a key that it read as empty. */
static bool can_commit_all(const struct history *h, uint32_t *order, uint32_t placed, uint32_t placed_bits) {
    for (uint32_t op = 0; op < h->count; op++) {
        if (placed_bits >> op & 1) continue;
        uint32_t start = placed;
        while (start && !meets(h, op, true, order[start - 1])) start--;
        while (start && !meets(h, op, false, order[start - 1])) start--;
        order[placed] = op;
        if (start == 0 && can_commit_all(h, order, placed + 1, placed_bits | 1u << op)) return true;
    }
    return placed == h->count;
}

static void the_search_agrees_with_trying_all_orders(void **state) {
    uint32_t count = rounds(500), valid = 0, order[FEW];
    for (uint32_t seed = first_seed(); seed < first_seed() + count; seed++) {
        struct history *h = history_without_read_appends(seed);
        bool holds = can_commit_all(h, order, 0, 0);
        expect(h, "snapshot-isolation", holds ? VERDICT_VALID : VERDICT_INVALID, seed);
        valid += holds;
        history_free(h);
    }
    assert_in_range(valid, count / 10, count - count / 10);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_store_with_snapshots_is_valid_without_final_reads),
        cmocka_unit_test(writers_of_one_key_that_must_overlap_are_invalid),
        cmocka_unit_test(the_search_agrees_with_trying_all_orders),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
