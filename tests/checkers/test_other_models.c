/* Elle's models between read committed and serializable: against examples, against the oracles of a weaker and a
 * stronger model, and for atomic reads of registers against all orders of commits. */
/* Tier: check */
#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/checkers/transaction_internal.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define LISTS TRANSACTIONS_LIST_APPEND
#define REGISTERS TRANSACTIONS_RW_REGISTER
#define NOBODY TXNS_MAX

static const char *const models[] = {"monotonic-atomic-view",
                                     "read-atomic",
                                     "cursor-stability",
                                     "monotonic-view",
                                     "monotonic-snapshot-read",
                                     "consistent-view",
                                     "forward-consistent-view",
                                     "update-atomic",
                                     "causal-cerone",
                                     "prefix",
                                     "parallel-snapshot-isolation",
                                     "update-serializable"};
#define MODELS (sizeof models / sizeof *models)

static enum verdict verdict_of(const struct history *h, enum transactions_workload w, const char *model) {
    struct check_result r;
    check_transactions(h, w, model, nullptr, &r);
    expect_well_formed(h, &r);
    enum verdict verdict = r.verdict;
    check_result_free(&r);
    return verdict;
}

static void the_examples_tell_the_models_apart(void **state) {
    static const struct {
        enum transactions_workload w;
        const char *history, *verdicts; /* for each model: + valid, - invalid, u unknown */
    } examples[] = {
        {LISTS, "!ax1; rx1", "------------"},
        {LISTS, "ax1 ay1; rx1 ry", "--u-u-------"},
        {LISTS, "ax1 ay1; ry rx1", "+-uuu-------"},
        {LISTS, "ax1 ay1; ax2; rx1.2 ry", "--u-u-------"},
        {LISTS, "rx ax1; rx ax2; rx1.2", "++-uu---uu--"},
        {LISTS, "ax1; ay1; rx1 ry; rx ry1", "++uuuuuuuuuu"},
        {LISTS, "rx ay1; ry ax1", "+++++++++++u"},
        {REGISTERS, "wx1 wy1; rx ry1 rx", "--u-u-------"},
        {REGISTERS, "wx1 wy1; wx2 wy2; rx1 ry2", "+-uuu-------"},
        {REGISTERS, "wx1 wy1; wx2 wy2; rx1 ry2; rx2 ry1", "--u-u-------"},
    };
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
        struct history *h = transactions_by_hand(examples[i].history, examples[i].w);
        char verdicts[MODELS + 1] = "";
        for (size_t m = 0; m < MODELS; m++) verdicts[m] = "+u-"[verdict_of(h, examples[i].w, models[m])];
        if (strcmp(verdicts, examples[i].verdicts) != 0) fail_msg("%s: %s", examples[i].history, verdicts);
        history_free(h);
    }
}

static void each_model_lies_between_two_oracles(void **state) {
    struct prng p;
    prng_seed(&p, first_seed() + 1, 7);
    for (uint32_t i = 0; i < rounds(6000); i++) {
        enum transactions_workload w = prng_below(&p, 2) ? LISTS : REGISTERS;
        struct history *h = transactions_random(&p, w);
        const char *model = models[i % MODELS];
        enum verdict verdict = verdict_of(h, w, model);
        const char *stronger = i % MODELS == MODELS - 1 ? "serializable" : "snapshot-isolation";
        if ((verdict == VERDICT_VALID && !oracle_transactions(h, w, "read-committed")) ||
            (verdict == VERDICT_INVALID && oracle_transactions(h, w, stronger))) {
            print_history(h);
            fail_msg("history %u is %s for %s", i, verdict_name(verdict), model);
        }
        history_free(h);
    }
}

struct commits {
    struct txn txns[TXNS_MAX];
    uint32_t count;
    bool all_reads; /* read atomic */
};

static uint32_t source_of(const struct commits *c, const struct part *read) {
    for (uint32_t t = 0; t < c->count && read->seen.size; t++)
        for (const struct part *p = c->txns[t].parts; p < c->txns[t].parts + c->txns[t].count; p++)
            if (p->write && p->key == read->key && p->value == read->seen.items[0]) return t;
    return NOBODY;
}

/* Does each read return the last write among the transactions that are visible to it? */
static bool reads_last_visible(const struct commits *c, uint32_t t, const uint32_t *order, uint32_t committed) {
    const struct txn *txn = &c->txns[t];
    for (const struct part *r = txn->parts; txn->status == OP_OK && r < txn->parts + txn->count; r++) {
        if (r->write) continue;
        const struct part *own = nullptr;
        uint32_t visible = 0, last = NOBODY;
        for (const struct part *p = txn->parts; p < txn->parts + txn->count; p++) {
            if (!p->write && (p <= r || c->all_reads)) visible |= 1u << source_of(c, p);
            if (p->write && p < r && p->key == r->key) own = p;
        }
        for (uint32_t n = 0; n < committed; n++)
            for (const struct part *p = c->txns[order[n]].parts; p < c->txns[order[n]].parts + MICROS_MAX; p++)
                if (p->write && p->key == r->key && visible >> order[n] & 1) last = order[n];
        if (own && c->all_reads ? !r->seen.size || r->seen.items[0] != own->value
                                : source_of(c, r) != t && source_of(c, r) != last)
            return false;
    }
    return true;
}

static bool some_order(const struct commits *c, uint32_t *order, uint32_t committed, uint32_t done) {
    for (uint32_t t = 0; t < c->count; t++) {
        order[committed] = t;
        if (!(done >> t & 1) && reads_last_visible(c, t, order, committed) &&
            some_order(c, order, committed + 1, done | 1u << t))
            return true;
    }
    return committed == c->count;
}

static void atomic_reads_of_registers_agree_with_all_orders(void **state) {
    struct prng p;
    prng_seed(&p, first_seed() + 2, 7);
    uint32_t count = rounds(20000), valid = 0, fractured = 0, order[TXNS_MAX + 1];
    for (uint32_t i = 0; i < count; i++) {
        struct history *h = i % 4 < 2 ? transactions_random(&p, REGISTERS) : transactions_random_causal(&p);
        struct commits c = {.all_reads = i % 2};
        c.count = txns_from_history(h, c.txns);
        bool any_ok = memchr(h->status, OP_OK, h->count) != nullptr;
        bool committed = oracle_transactions(h, REGISTERS, "read-committed");
        bool holds = committed && some_order(&c, order, 0, 0);
        if (any_ok && verdict_of(h, REGISTERS, models[i % 2]) != (holds ? VERDICT_VALID : VERDICT_INVALID)) {
            print_history(h);
            fail_msg("history %u is %s%s", i, holds ? "" : "not ", models[i % 2]);
        }
        valid += holds;
        fractured += committed && !holds;
        history_free(h);
    }
    assert_true(valid > count / 10 && fractured > count / 100);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_examples_tell_the_models_apart),
        cmocka_unit_test(each_model_lies_between_two_oracles),
        cmocka_unit_test(atomic_reads_of_registers_agree_with_all_orders),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
