/* The bank: transfers move money between accounts, and must neither create nor lose any. Every transaction that
 * reads all accounts sees the same total, in a serializable execution and also under snapshot isolation.
 *
 * Jepsen's bank (jepsen.tests.bank) has reads that return all accounts at once, as
 * [[account, balance], ...] or in EDN as a map. */
#include "checkers/transactions/internal.h"

/* [[account, balance], ...] of two accounts or more. */
static bool are_balances(const struct history *h, struct value v) {
    if (v.kind != VALUE_LIST || v.size < 2) return false;
    for (uint32_t i = 0; i < v.size; i++) {
        struct value pair = h->pool[v.first + i];
        if (!is_pair(pair)) return false;
        if (h->pool[pair.first].kind == VALUE_LIST || h->pool[pair.first + 1].kind != VALUE_INT) return false;
    }
    return true;
}

/* Transfers tell a bank; where a file has only reads, what all of them returned does. */
bool is_bank_of_balances(const struct history *h) {
    bool transfers = false, balances = false, others = false;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] == OP_TXN) return false;
        if (h->f[op] != OP_READ) {
            transfers |= has_name(h, op, "transfer");
            others = true;
        } else if (h->status[op] == OP_OK && h->result[op].kind != VALUE_NIL) {
            balances = are_balances(h, h->result[op]);
            others |= !balances;
        }
    }
    return transfers || (balances && !others);
}

/* Whether no read asked for particular accounts, and all that they returned are integer balances. */
static bool reads_ask_for_all(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        struct value read = is_ok_read(h, op) ? h->result[op] : VALUE_OF_NIL, account, balance;
        if (read.kind == VALUE_NIL) continue;
        if (read.kind != VALUE_LIST || h->argument[op].kind != VALUE_NIL || h->key[op] != NO_STRING) return false;
        for (uint32_t i = 0; i < read.size; i++)
            if (!account_in(h, read, i, &account, &balance) || balance.kind > VALUE_INT) return false;
    }
    return true;
}

const struct model_option total_option = {
    .name = "total", .doc = "the sum of all accounts; without it, that of the first read", .max = UINT32_MAX};

struct bank {
    bool given; /* the total is an option */
    bool whole; /* a read that lacks an account must have the total, too */
    const struct tables *t;
    uint32_t *read_by; /* by key: the last transaction that read it, + 1 */
    int64_t total;     /* that the first of them saw */
    uint32_t first;    /* which; NONE */
    uint32_t complete; /* transactions that read all accounts */
    uint32_t partial;  /* the other successful ones */
};

/* The sum of a transaction's first reads; false if it did not read every account. */
static bool add_up(struct bank *b, uint32_t txn, int64_t *total) {
    const struct tables *t = b->t;
    uint32_t read = 0;
    *total = 0;
    for (uint32_t i = t->first[txn]; i < t->first[txn + 1]; i++) {
        const struct micro *m = &t->micros[i];
        if (m->kind == MICRO_WRITE) return false; /* in the middle of a transfer */
        if (!m->known || m->value.kind == VALUE_STRING || b->read_by[m->key] == txn + 1) continue;
        b->read_by[m->key] = txn + 1;
        read++;
        if (m->value.kind == VALUE_INT) *total = (int64_t)((uint64_t)*total + (uint64_t)m->value.integer);
    }
    return b->whole || (read > 0 && read == t->keys);
}

static bool below_zero(const struct tables *t, uint32_t txn, struct check_result *out) {
    for (uint32_t i = t->first[txn]; i < t->first[txn + 1]; i++) {
        const struct micro *m = &t->micros[i];
        if (m->kind != MICRO_READ || !m->known || m->value.kind != VALUE_INT || m->value.integer >= 0) continue;
        result_cause(out, CAUSE_NEGATIVE_BALANCE, "");
        result_set(out, VERDICT_INVALID, "operation %u read %" PRId64 " from account %s, which is negative", txn,
                   m->value.integer, show_value(t->h, t->key_table.values[m->key]).text);
        result_show_ops(out, t->h, OPS(txn));
        return true;
    }
    return false;
}

static bool differs(struct bank *b, uint32_t txn, struct check_result *out) {
    const struct tables *t = b->t;
    int64_t total;
    if (!add_up(b, txn, &total)) {
        b->partial++;
        return false;
    }
    b->complete++;
    if (b->first == NONE && !b->given) {
        b->first = txn;
        b->total = total;
    }
    if (total == b->total) return false;
    result_cause(out, CAUSE_CHANGED_TOTAL, "");
    if (b->given)
        result_set(out, VERDICT_INVALID, "the accounts held %" PRId64 " in operation %u", total, txn);
    else
        result_set(out, VERDICT_INVALID,
                   "the accounts held %" PRId64 " in operation %u, but %" PRId64 " in operation %u", b->total, b->first,
                   total, txn);
    result_show_ops(out, t->h, OPS(b->first, txn));
    return true;
}

static void judge(struct bank *b, struct check_result *out) {
    const struct tables *t = b->t;
    for (uint32_t txn = 0; txn < t->count; txn++) {
        if (budget_spent(t->budget)) {
            tables_unknown(t, out);
            return;
        }
        if (t->status[txn] == OP_OK && (below_zero(t, txn, out) || differs(b, txn, out))) return;
    }
    struct judged reads = b->given ? JUDGED(b->complete, "reads of all accounts")
                                   : JUDGED(b->complete ? b->complete - 1 : 0, "pairs of reads of all accounts");
    result_set_valid(out, reads, "%u transaction%s read all %u account%s, always %" PRId64, b->complete,
                     plural(b->complete), t->keys, plural(t->keys), b->total);
}

/* `what` is NULL for transactions. For Jepsen's bank, it points to the result of reads_ask_for_all. */
static void judge_bank(const void *what, const struct history *h, const struct check_options *o,
                       struct check_result *out) {
    result_start(out, "bank");
    if (!history_trusted(h, out)) return;
    struct budget budget = budget_of(o);
    struct tables t;
    bool read = tables_read(&t, h, what ? TRANSACTIONS_BALANCES : TRANSACTIONS_RW_REGISTER, false, &budget);
    struct bank b = {.t = &t, .first = NONE, .read_by = memory_zeros(&t.memory, t.keys, sizeof *b.read_by)};
    b.given = option_given(o, &total_option);
    b.total = option_value(o, &total_option);
    b.whole = b.given && what && *(const bool *)what;
    if (read && b.read_by) {
        judge(&b, out);
        if (what && out->verdict == VERDICT_VALID)
            result_left_out(out, b.partial, "reads", "an account is missing, or its balance is not an integer");
    } else {
        tables_unknown(&t, out);
    }
    tables_free(&t);
}

/*| @term bank [checks/bank-forks-sessions]
 *| Every read of all accounts sees the same total, and no balance is negative. Unless you give the expected sum in the
 *| option `total`, the history needs at least two such reads.
 *|
 *| Besides transactions, `bank` accepts the `transfer` and `read` operations of Jepsen's bank test. If you know the sum
 *| of the balances, set the option `total`, so that harrow can also check a `read` from which an account is missing. */

void check_bank(const struct history *h, const struct check_options *o, struct check_result *out) {
    bool balances = is_bank_of_balances(h), all = balances && reads_ask_for_all(h);
    const struct evidence e = {.check = judge_bank, .what = balances ? &all : nullptr, .words = KEEP_ALL};
    check_transactions_answered(h, &e, o, out);
}
