/* What a compare-and-set among few operations expected. Whoever cut them down may have taken it as a mere write, which
 * demands less, and left out who wrote what it expected. Here that is put back, if it takes few operations; else such a
 * cas is shown as the write that it was taken for. */
#include "checkers/explanations/internal.h"

#include <stdlib.h>

#define ADDED_MAX 16u

static bool is_cas(const struct history *h, uint32_t op) {
    return h->f[op] == OP_CAS && h->status[op] != OP_FAIL && is_pair(h->argument[op]);
}

/* What the operation may set. */
static bool op_sets(const struct history *h, uint32_t op, struct value *v) {
    if (h->status[op] == OP_FAIL) return false;
    struct value argument = h->argument[op];
    bool cas = h->f[op] == OP_CAS && is_pair(argument);
    *v = cas ? h->pool[argument.first + 1] : argument;
    return cas || h->f[op] == OP_WRITE;
}

static struct value expected_by(const struct history *h, uint32_t cas) {
    return h->pool[h->argument[cas].first];
}

/* Is what the cas expected set by another of them, or there from the beginning? Most often it is one shortly
 * before it. */
static bool is_expected(const struct history *h, const uint32_t *ops, uint32_t count, uint32_t cas, struct budget *b) {
    struct value v = expected_by(h, ops[cas]), set;
    bool found = v.kind == VALUE_NIL;
    for (uint32_t back = 1; back < count && !found && !budget_spent(b); back++) {
        uint32_t op = ops[(cas + count - back) % count];
        found = h->key[op] == h->key[ops[cas]] && op_sets(h, op, &set) && history_value_equal(h, set, v);
    }
    return found;
}

/* The last that had begun when the cas ended; NONE. Mostly it is near. */
static uint32_t setter_of(const struct history *h, uint32_t cas, struct budget *b) {
    struct value v = expected_by(h, cas), set;
    uint32_t end = cas + 1;
    while (end < h->count && h->invoke_ns[end] <= h->complete_ns[cas] && !budget_spent(b)) end++;
    for (uint32_t op = end; op-- > 0 && !budget_spent(b);)
        if (op != cas && h->key[op] == h->key[cas] && op_sets(h, op, &set) && history_value_equal(h, set, v)) return op;
    return NONE;
}

bool expected_complete(const struct history *h, struct check_result *out, struct budget *b) {
    uint32_t count = out->ops_count, capacity = count + ADDED_MAX;
    uint32_t *ops = xmalloc(((size_t)capacity + 1) * sizeof *ops);
    bool few = true;
    if (count) memcpy(ops, out->ops, count * sizeof *ops);
    for (uint32_t i = 0; i < count && few; i++) {
        if (!is_cas(h, ops[i]) || is_expected(h, ops, count, i, b)) continue;
        few = count < capacity && b->state == BUDGET_LEFT;
        uint32_t setter = few ? setter_of(h, ops[i], b) : NONE;
        if (setter != NONE) ops[count++] = setter;
    }
    if (few && count > out->ops_count) result_ops(out, ops, count);
    free(ops);
    return few;
}

struct history expected_dropped(const struct history *h, const uint32_t *ops, uint32_t count, struct budget *b) {
    struct history shown = *h;
    shown.f = xmalloc_large(h->count * sizeof *shown.f);
    shown.argument = xmalloc_large(h->count * sizeof *shown.argument);
    memcpy(shown.f, h->f, h->count * sizeof *shown.f);
    memcpy(shown.argument, h->argument, h->count * sizeof *shown.argument);
    for (uint32_t i = 0; i < count; i++) {
        if (!is_cas(h, ops[i]) || is_expected(h, ops, count, i, b) || b->state != BUDGET_LEFT) continue;
        shown.f[ops[i]] = OP_WRITE;
        shown.argument[ops[i]] = h->pool[h->argument[ops[i]].first + 1];
    }
    return shown;
}
