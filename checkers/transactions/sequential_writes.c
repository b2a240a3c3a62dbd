/* Rows that a client inserts one after another appear in this order. A read that asks for them in the opposite order,
 * one after another, then finds every row that is older than one it has found. */
#include "checkers/transactions/patterns_internal.h"

/* [k, [row or null, ...]], or the list alone; false: neither. */
static bool rows_of(const struct history *h, struct value v, struct value *rows) {
    if (v.kind != VALUE_LIST) return false;
    *rows = v;
    if (v.size == 2 && h->pool[v.first + 1].kind == VALUE_LIST) *rows = h->pool[v.first + 1];
    for (uint32_t i = 0; i < rows->size; i++)
        if (h->pool[rows->first + i].kind == VALUE_LIST) return false;
    return true;
}

bool is_sequential_writes(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        struct value v = h->result[op], rows;
        if (!is_ok_read(h, op)) continue;
        if (!rows_of(h, v, &rows) || rows.first == v.first) return false;
        if (h->pool[v.first].kind != VALUE_NIL) return value_is_scalar(h->pool[v.first]); /* nil: nothing written yet */
    }
    return false;
}

static void report_missing(struct pattern *p, uint32_t op, struct value found, uint32_t place) {
    buffer_printf(pattern_wrong(p, &op, 1),
                  "read %u found %s, but row %u is missing, although it had been inserted earlier", op,
                  show_value(p->k.h, found).text, place + 1);
}

static void judge_read(struct pattern *p, uint32_t op) {
    struct value rows, found = VALUE_OF_NIL;
    if (!rows_of(p->k.h, p->k.h->result[op], &rows)) {
        pattern_unfit(p, op, "did not return [k, [row or null, ...]]");
        return;
    }
    for (uint32_t i = 0; i < rows.size && pattern_continues(p); i++) {
        struct value row = p->k.h->pool[rows.first + i];
        if (row.kind == VALUE_NIL && found.kind != VALUE_NIL) report_missing(p, op, found, i);
        p->judged += found.kind == VALUE_NIL && row.kind != VALUE_NIL && i + 1 < rows.size;
        found = row;
    }
}

static void judge_reads(struct pattern *p, const uint32_t *ops, uint32_t count) {
    for (uint32_t i = 0; i < count && pattern_continues(p); i++)
        if (is_ok_read(p->k.h, ops[i])) judge_read(p, ops[i]);
}

void check_sequential_writes(const struct history *h, const struct check_options *o, struct check_result *out) {
    static const struct pattern_kind kind = {
        .name = "sequential-writes",
        .functions = {"read", "write", "add"},
        .judge = judge_reads,
        .holds = "no read found a row without the rows inserted before it",
        .unit = "read",
        .evidence = "reads of a row and an older one",
    };
    pattern_check(&kind, h, o, out);
}
