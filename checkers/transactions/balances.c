/* Jepsen's bank (jepsen.tests.bank) as transactions: its reads return all accounts at once, [[account, balance], ...]
 * or in EDN a map, and its transfers say nothing that the check needs. */
#include "checkers/transactions/internal.h"

#define READ_NAME "r"

static struct value copied(const struct history *h, struct value v, struct history *into) {
    if (v.kind == VALUE_STRING) v.string = history_intern_bytes(into, history_text_bytes(h, v.string));
    return v.kind == VALUE_LIST ? VALUE_OF_NIL : v;
}

/* [["r", account, balance], ...]; what is no pair reads nothing. */
static struct value read_of(const struct history *h, struct value pairs, struct history *into) {
    struct buffer micros = {0};
    for (uint32_t i = 0; i < list_size(pairs); i++) {
        struct value pair = h->pool[pairs.first + i];
        if (!is_pair(pair)) continue;
        struct value name = {.kind = VALUE_STRING, .string = history_intern(into, READ_NAME)};
        const struct value parts[] = {name, copied(h, h->pool[pair.first], into),
                                      copied(h, h->pool[pair.first + 1], into)};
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

struct history *balances_as_transactions(const struct history *h, struct budget *b) {
    if (!claim(h, b)) return NULL;
    struct history *into = history_new();
    history_reserve(into, h->count);
    for (uint32_t op = 0; op < h->count && !budget_spent(b); op++) {
        struct value list = read_of(h, read_by(h, op), into);
        uint32_t same = history_invoke(into, h->invoke_ns[op], h->intended_ns[op], h->process[op], h->node[op], OP_TXN,
                                       NO_STRING, list);
        if (h->status[op] != OP_PENDING)
            history_complete(into, same, h->complete_ns[op], (enum op_status)h->status[op], list, NO_STRING);
    }
    if (b->state == BUDGET_LEFT) return into;
    history_free(into);
    return NULL;
}
