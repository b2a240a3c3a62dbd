/* Write skew: two transactions each look for the other's row, find none, and insert their own. No serial order of the
 * two allows both. */
#include "checkers/transactions/patterns_internal.h"

#include <stdlib.h>

/* The row of one of two tables: [id, null] or [null, id]. */
static bool is_row(const struct history *h, struct value v) {
    if (!is_pair(v)) return false;
    struct value a = h->pool[v.first], b = h->pool[v.first + 1];
    return (value_is_scalar(a) && b.kind == VALUE_NIL) || (a.kind == VALUE_NIL && value_is_scalar(b));
}

/* False: it is neither [key, row] nor a row alone, for which *key is nil. */
static bool find_key(const struct history *h, struct value v, struct value *key) {
    *key = VALUE_OF_NIL;
    if (is_row(h, v)) return true;
    if (!is_pair(v) || !is_row(h, h->pool[v.first + 1])) return false;
    *key = h->pool[v.first];
    return value_is_scalar(*key);
}

bool is_write_skew(const struct history *h) {
    struct value key;
    for (uint32_t op = 0; op < h->count; op++)
        if (!find_key(h, h->argument[op], &key)) return false;
    return h->count > 0;
}

struct insert { /* of known outcome */
    struct value key;
    uint32_t op;
    bool succeeded;
};

static int compare_keys(const struct insert *a, const struct insert *b) {
    if (a->key.kind != b->key.kind) return a->key.kind < b->key.kind ? -1 : 1;
    if (a->key.kind == VALUE_STRING) return a->key.string < b->key.string ? -1 : a->key.string > b->key.string;
    return a->key.integer < b->key.integer ? -1 : a->key.integer > b->key.integer;
}

static int by_key(const void *x, const void *y) {
    const struct insert *a = x, *b = y;
    int order = compare_keys(a, b);
    return order ? order : a->op < b->op ? -1 : a->op > b->op;
}

/* Some clients record an insert that was refused as an ok one that returned false. */
static bool has_succeeded(const struct history *h, uint32_t op) {
    return h->status[op] == OP_OK && !history_value_is(h, h->result[op], "false");
}

static void report_skew(struct pattern *p, const struct insert *a, const struct insert *b) {
    struct buffer *why = pattern_wrong(p, (uint32_t[]){a->op, b->op}, 2);
    buffer_printf(why, "inserts %u and %u", a->op, b->op);
    if (a->key.kind != VALUE_NIL) buffer_printf(why, " for key %s", show_value(p->k.h, a->key).text);
    buffer_printf(why, " both succeeded, so neither saw the other's row");
}

static void judge_inserts(struct pattern *p, const uint32_t *ops, uint32_t count) {
    const struct history *h = p->k.h;
    struct insert *inserts = memory_take(&p->k.memory, count, sizeof *inserts);
    uint32_t known = 0;
    if (!inserts) return;
    for (uint32_t i = 0; i < count && !budget_spent(&p->k.budget); i++) {
        struct insert *at = &inserts[known];
        *at = (struct insert){.op = ops[i], .succeeded = has_succeeded(h, ops[i])};
        bool fits = find_key(h, h->argument[ops[i]], &at->key);
        if (fits)
            known += h->status[ops[i]] == OP_OK || h->status[ops[i]] == OP_FAIL;
        else if (h->status[ops[i]] != OP_FAIL)
            pattern_unfit(p, ops[i], "has a value that is neither [key, [id, null]] nor [id, null]");
    }
    if (!sort_within(&p->k.budget, inserts, known, sizeof *inserts, by_key)) return;
    for (uint32_t i = 0, next; i < known; i = next) {
        const struct insert *first = NULL;
        for (next = i; next < known && compare_keys(&inserts[i], &inserts[next]) == 0; next++) {
            if (!inserts[next].succeeded) continue;
            if (first) {
                report_skew(p, first, &inserts[next]);
                return;
            }
            first = &inserts[next];
        }
        p->judged += first && next - i > 1;
    }
}

void check_write_skew(const struct history *h, const struct check_options *o, struct check_result *out) {
    static const struct pattern_kind kind = {
        .name = "write-skew",
        .functions = {"insert"},
        .judge = judge_inserts,
        .holds = "at most one insert succeeded for each key",
        .unit = "key",
        .evidence = "keys with a successful and a failed insert",
    };
    pattern_check(&kind, h, o, out);
}
