/* Long forks. As each key is written once, what a transaction saw of a set of keys is a subset of it, and the subsets
 * that were seen must form a chain. Sorted by size, each need only be compared with the next. */
#include "checkers/transactions/internal.h"

struct seen { /* by one transaction; its keys and whether each was written stand in one array */
    uint32_t txn, first, count, written;
    uint64_t hash; /* of the keys */
};

struct forks {
    const struct tables *t;
    struct seen *all;
    uint32_t count;
    uint64_t *keys; /* key << 1 | seen */
    uint32_t keys_count;
    uint32_t compared;
};

static int by_keys_then_size(const void *a, const void *b) {
    const struct seen *x = a, *y = b;
    if (x->hash != y->hash) return x->hash < y->hash ? -1 : 1;
    if (x->written != y->written) return x->written < y->written ? -1 : 1;
    return x->txn < y->txn ? -1 : x->txn > y->txn;
}

/* A transaction's reads, sorted by key, each key once. */
static void take(struct forks *f, uint32_t txn) {
    const struct tables *t = f->t;
    struct seen s = {.txn = txn, .first = f->keys_count};
    for (uint32_t i = t->first[txn]; i < t->first[txn + 1]; i++) {
        const struct micro *m = &t->micros[i];
        if (is_dependency(m)) f->keys[f->keys_count++] = (uint64_t)m->key << 1 | (m->version >= t->keys);
    }
    qsort(f->keys + s.first, f->keys_count - s.first, sizeof *f->keys, order_u64);
    uint32_t kept = s.first;
    for (uint32_t i = s.first; i < f->keys_count; i++)
        if (kept == s.first || f->keys[i] >> 1 != f->keys[kept - 1] >> 1) f->keys[kept++] = f->keys[i];
    f->keys_count = kept;
    s.count = kept - s.first;
    for (uint32_t i = s.first; i < kept; i++) {
        s.hash = hash_mix(s.hash, f->keys[i] >> 1);
        s.written += f->keys[i] & 1;
    }
    if (s.count > 1) {
        f->all[f->count++] = s;
    } else {
        f->keys_count = s.first;
    }
}

static bool same_keys(const struct forks *f, const struct seen *a, const struct seen *b) {
    if (a->hash != b->hash || a->count != b->count) return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (f->keys[a->first + i] >> 1 != f->keys[b->first + i] >> 1) return false;
    return true;
}

/* A key that a saw written and b did not; NONE. */
static uint32_t only_in(const struct forks *f, const struct seen *a, const struct seen *b) {
    for (uint32_t i = 0; i < a->count; i++)
        if (f->keys[a->first + i] & 1 && !(f->keys[b->first + i] & 1)) return (uint32_t)(f->keys[a->first + i] >> 1);
    return NONE;
}

static bool forked(struct forks *f, const struct seen *a, const struct seen *b, struct check_result *out) {
    const struct tables *t = f->t;
    uint32_t x = only_in(f, a, b), y = only_in(f, b, a), ops[2] = {a->txn, b->txn};
    f->compared++;
    if (x == NONE || y == NONE) return false;
    struct phrase kx = show_value(t->h, t->key_table.values[x]), ky = show_value(t->h, t->key_table.values[y]);
    result_cause(out, CAUSE_LONG_FORK, "");
    result_set(out, VERDICT_INVALID, "long fork: operation %u saw %s but not %s, operation %u saw %s but not %s",
               ops[0], kx.text, ky.text, ops[1], ky.text, kx.text);
    result_show_ops(out, t->h, ops, 2);
    return true;
}

/* Returns false, and makes the tables unfit, if a key is written twice. */
static bool written_once(struct tables *t) {
    uint8_t *written = memory_zeros(&t->memory, t->keys, 1);
    for (uint32_t v = t->keys; written && v < t->versions && !t->unfit; v++) {
        if (t->status[t->writer[v]] == OP_FAIL) continue;
        if (written[t->micros[t->written[v]].key]++) t->unfit = "writes a key that was written before";
        t->unfit_op = t->writer[v];
    }
    return written && !t->unfit;
}

static void judge(struct forks *f, struct check_result *out) {
    const struct tables *t = f->t;
    for (uint32_t txn = 0; txn < t->count; txn++)
        if (t->status[txn] == OP_OK) take(f, txn);
    if (!sort_within(t->budget, f->all, f->count, sizeof *f->all, by_keys_then_size)) {
        tables_unknown(t, out);
        return;
    }
    for (uint32_t i = 1; i < f->count; i++)
        if (same_keys(f, &f->all[i - 1], &f->all[i]) && forked(f, &f->all[i - 1], &f->all[i], out)) return;
    result_set_valid(out, JUDGED(f->compared, "pairs of reads of the same two or more keys"),
                     "%u read%s of several keys, all consistent with one order of the writes", f->count,
                     plural(f->count));
}

static void judge_long_fork(const void *what, const struct history *h, const struct check_options *o,
                            struct check_result *out) {
    result_start(out, "long-fork");
    if (!history_trusted(h, out)) return;
    struct budget budget = budget_of(o);
    struct tables t;
    struct findings found = {};
    const uint32_t wrong = 1u << GARBAGE_READ | 1u << G1A;
    struct pairs updates = {.budget = &budget};
    bool read = tables_read(&t, h, TRANSACTIONS_RW_REGISTER, true, &budget) && written_once(&t) &&
                rw_register_reads(&t, &found, &updates);
    struct forks f = {.t = &t, .all = memory_take(&t.memory, t.count, sizeof *f.all)};
    f.keys = memory_take(&t.memory, read ? t.first[t.count] : 0, sizeof *f.keys);
    if (!read || budget.state != BUDGET_LEFT) {
        tables_unknown(&t, out);
    } else if (found.seen & wrong) {
        findings_explain(&t, &found, found.seen & wrong, out);
        result_set(out, VERDICT_INVALID, "a read returned a value that nobody wrote, or whose write failed");
    } else {
        judge(&f, out);
    }
    pairs_free(&updates);
    findings_free(&found);
    tables_free(&t);
}

/*| @term long-fork [checks/bank-forks-sessions]
 *| If two transactions read the same keys, one of them saw every write that the other saw. The verdict is unknown if a
 *| key is written more than once. */

void check_long_fork(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge_long_fork, .words = KEEP_ALL};
    check_transactions_answered(h, &e, o, out);
}
