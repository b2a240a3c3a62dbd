/* The bank: transfers move money between accounts, and must neither create nor lose any. Every transaction that
 * reads all accounts sees the same total, in a serializable execution and also under snapshot isolation.
 *
 * Jepsen's bank (jepsen.tests.bank) is first converted to transactions. Its reads return all accounts at once, as
 * [[account, balance], ...] or in EDN as a map, and its transfers say nothing that the check needs. */
#include "checkers/transactions/internal.h"

#define READ_NAME "r"

static struct value copied(const struct history *h, struct value v, struct history *into) {
    if (v.kind == VALUE_STRING) v.string = history_intern_bytes(into, history_text_bytes(h, v.string));
    return v.kind == VALUE_LIST ? VALUE_OF_NIL : v;
}

/* Element i of a read is [account, balance], or only the balance of account i. The balance may be a number as text. */
static bool account_in(const struct history *h, struct value read, uint32_t i, struct value *account,
                       struct value *balance) {
    struct value v = h->pool[read.first + i];
    int64_t number;
    *account = is_pair(v) ? h->pool[v.first] : VALUE_OF_INT(i);
    *balance = is_pair(v) ? h->pool[v.first + 1] : v;
    if (history_integer(h, *balance, &number)) *balance = VALUE_OF_INT(number);
    return is_pair(v) || balance->kind == VALUE_INT;
}

/* [["r", account, balance], ...] */
static struct value read_of(const struct history *h, struct value pairs, struct history *into) {
    struct buffer micros = {0};
    for (uint32_t i = 0; i < list_size(pairs); i++) {
        struct value account, balance;
        if (!account_in(h, pairs, i, &account, &balance)) continue;
        struct value name = {.kind = VALUE_STRING, .string = history_intern(into, READ_NAME)};
        const struct value parts[] = {name, copied(h, account, into), copied(h, balance, into)};
        struct value micro = history_list(into, parts, 3);
        buffer_append(&micros, &micro, sizeof micro);
    }
    const struct value *all = (const struct value *)(const void *)micros.data;
    struct value list = history_list(into, all, (uint32_t)(micros.size / sizeof *all));
    buffer_free(&micros);
    return list;
}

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
            transfers |= strcmp(history_function_name(h, h->f[op]), "transfer") == 0;
            others = true;
        } else if (h->status[op] == OP_OK && h->result[op].kind != VALUE_NIL) {
            balances = are_balances(h, h->result[op]);
            others |= !balances;
        }
    }
    return transfers || (balances && !others);
}

static struct value read_by(const struct history *h, uint32_t op) {
    bool read = h->f[op] == OP_READ && h->status[op] == OP_OK;
    return read ? h->result[op] : VALUE_OF_NIL;
}

/* Whether no read asked for particular accounts, and all that they returned are integer balances. */
static bool reads_ask_for_all(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        struct value read = read_by(h, op), account, balance;
        if (read.kind == VALUE_NIL) continue;
        if (read.kind != VALUE_LIST || h->argument[op].kind != VALUE_NIL || h->key[op] != NO_STRING) return false;
        for (uint32_t i = 0; i < read.size; i++)
            if (!account_in(h, read, i, &account, &balance) || balance.kind > VALUE_INT) return false;
    }
    return true;
}

#define VALUES_PER_PAIR 4u /* its three parts, and their place in the list */

/* Blocks that grow are up to twice as large as what is in them. */
static bool claim(const struct history *h, struct budget *b) {
    uint64_t pairs = 0, texts = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (budget_spent(b)) return false;
        struct value v = read_by(h, op);
        pairs += v.kind == VALUE_LIST ? v.size : 0;
    }
    for (uint32_t id = 0; id < h->strings.count; id++) texts += history_text_bytes(h, id).size + sizeof(char *) + 1;
    struct map64 empty = {0};
    return budget_claim(b, history_reserve_bytes(h->count) + 2 * VALUES_PER_PAIR * pairs * sizeof(struct value) +
                               2 * texts + map64_bytes(&empty, h->strings.count));
}

/* Converts a history in Jepsen's bank format to transactions on registers, with the same operation numbers. Only reads
 * with a result succeed there. The caller frees it. Returns NULL if the budget does not allow it. */
static struct history *balances_as_transactions(const struct history *h, struct budget *b) {
    if (!claim(h, b)) return NULL;
    struct history *into = history_new();
    history_reserve(into, h->count);
    into->untimed = h->untimed;
    for (uint32_t op = 0; op < h->count && !budget_spent(b); op++) {
        struct value list = read_of(h, read_by(h, op), into);
        uint32_t same = history_invoke(into, h->invoke_ns[op], h->intended_ns[op], h->process[op], h->node[op], OP_TXN,
                                       NO_STRING, list);
        enum op_status status = read_by(h, op).kind == VALUE_NIL ? OP_FAIL : OP_OK;
        if (h->status[op] != OP_PENDING) history_complete(into, same, h->complete_ns[op], status, list, NO_STRING);
    }
    if (b->state == BUDGET_LEFT) return into;
    history_free(into);
    return NULL;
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
        struct buffer key = {0};
        history_value_print(t->h, t->key_value[m->key], &key);
        result_anomaly(out, "a balance was negative");
        result_set(out, VERDICT_INVALID, "operation %u read %" PRId64 " from account %s, which is negative", t->op[txn],
                   m->value.integer, buffer_text(&key));
        result_show_ops(out, t->h, &t->op[txn], 1);
        buffer_free(&key);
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
    result_anomaly(out, "the total of the accounts changed");
    if (b->given) {
        result_set(out, VERDICT_INVALID, "the accounts held %" PRId64 " in operation %u", total, t->op[txn]);
        result_show_ops(out, t->h, &t->op[txn], 1);
        return true;
    }
    uint32_t ops[2] = {t->op[b->first], t->op[txn]};
    result_set(out, VERDICT_INVALID, "the accounts held %" PRId64 " in operation %u, but %" PRId64 " in operation %u",
               b->total, ops[0], total, ops[1]);
    result_show_ops(out, t->h, ops, 2);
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
    if (b->given)
        result_judged(out, b->complete, "reads of all accounts");
    else
        result_judged(out, b->complete ? b->complete - 1 : 0, "pairs of reads of all accounts");
    result_set(out, VERDICT_VALID, "%u transaction%s read all %u account%s, always %" PRId64, b->complete,
               plural(b->complete), t->keys, plural(t->keys), b->total);
}

/* `what` is NULL for transactions. For Jepsen's bank, it points to the result of reads_ask_for_all. */
static void judge_bank(const void *what, const struct history *h, const struct check_options *o,
                       struct check_result *out) {
    result_start(out, "bank");
    if (!history_trusted(h, out)) return;
    struct budget budget = budget_of(o);
    struct tables t;
    bool read = tables_read(&t, h, TRANSACTIONS_RW_REGISTER, false, &budget);
    struct bank b = {.t = &t, .first = NONE, .read_by = memory_zeros(&t.memory, t.keys, sizeof *b.read_by)};
    b.given = option_given(o, &total_option);
    b.total = option_value(o, &total_option);
    b.whole = b.given && what && *(const bool *)what;
    if (read && b.read_by) {
        judge(&b, out);
        if (what && out->verdict == VERDICT_VALID)
            result_left_out(out, b.partial, "reads", "an account is missing, or its balance is no integer");
    } else {
        tables_unknown(&t, out);
    }
    tables_free(&t);
}

static void judge_balances(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct budget b = budget_of(o);
    struct history *same = NULL;
    result_start(out, "bank");
    if (history_trusted(h, out)) {
        same = balances_as_transactions(h, &b);
        if (!same) result_set_budget_spent(&b, out);
    }
    if (!same) return;
    struct check_options left = budget_left_as_options(&b, o);
    check_result_free(out);
    bool all = reads_ask_for_all(h);
    check_with_evidence(same, &(struct evidence){.check = judge_bank, .what = &all, .words = KEEP_ALL}, &left, out);
    history_free(same);
}

void check_bank(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge_bank, .words = KEEP_ALL};
    if (is_bank_of_balances(h))
        judge_balances(h, o, out);
    else
        check_transactions_answered(h, &e, o, out);
}
