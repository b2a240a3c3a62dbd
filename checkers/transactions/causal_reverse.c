/* Causal reverse: a write is seen without one that had ended before it began. Strict serializability forbids it; plain
 * serializability does not.
 *
 * Of what a read saw, the write that began last has the most before it. Writes that ended before that are looked for in
 * the order of their ends, up to the first that is missing; so a read costs no more than its length. */
#include "checkers/transactions/patterns_internal.h"

struct write {                  /* of one value; if it was written again, what was certain first */
    uint32_t op, sure;          /* the first that began, and the ok one that ended first, or NONE */
    uint32_t invoked, returned; /* positions */
    uint32_t seen_by;           /* the last read that saw it */
};

struct reverse {
    struct pattern *p;
    const uint32_t *ops, *invoked, *returned; /* positions, by index */
    struct values values;
    uint32_t values_written;
    struct write *writes; /* by value */
    uint32_t *ended;      /* values, in the order in which their writes ended */
    uint32_t ended_count;
    bool unfit; /* a write was not understood, so what was read may be of that */
};

static bool is_write(const struct history *h, uint32_t op) {
    return h->f[op] == OP_WRITE && h->status[op] != OP_FAIL;
}

bool is_causal_reverse(const struct history *h) {
    bool read = false, written = false;
    for (uint32_t op = 0; op < h->count; op++) {
        struct value v = h->result[op];
        written |= h->f[op] == OP_WRITE;
        if (!is_ok_read(h, op) || v.kind == VALUE_NIL) continue;
        if (v.kind != VALUE_LIST || (v.size && !value_is_scalar(h->pool[v.first + v.size - 1]))) return false;
        read = true;
    }
    return read && written;
}

static void take_write(struct reverse *r, uint32_t i) {
    const struct history *h = r->p->k.h;
    uint32_t op = r->ops[i];
    if (!value_is_scalar(h->argument[op])) {
        pattern_unfit(r->p, op, "writes neither a number nor a string");
        r->unfit = true;
        return;
    }
    struct write *w = &r->writes[values_intern(&r->values, h, h->argument[op])];
    if (w->op == NONE) {
        w->op = op;
        w->invoked = r->invoked[i];
    }
    if (r->returned[i] >= w->returned) return;
    w->returned = r->returned[i];
    w->sure = op;
}

static void report_unwritten(struct reverse *r, uint32_t read, struct value v) {
    const struct history *h = r->p->k.h;
    uint32_t ops[2] = {read}, count = 1;
    for (uint32_t op = 0; op < h->count && count == 1; op++)
        if (h->f[op] == OP_WRITE && h->key[op] == r->p->key && history_value_equal(h, h->argument[op], v))
            ops[count++] = op;
    struct buffer *why = pattern_wrong(r->p, ops, count);
    buffer_printf(why, "read %u saw %s", read, show_value(h, v).text);
    if (count == 1)
        buffer_printf(why, ", which nobody wrote");
    else if (h->status[ops[1]] == OP_FAIL)
        buffer_printf(why, ", but write %u of it failed", ops[1]);
    else
        buffer_printf(why, " before write %u of it began", ops[1]);
    r->p->k.finding.violations = 1;
    r->p->k.finding.anomaly = "a read returned a value that had not been written";
}

static void report_missing(struct reverse *r, uint32_t read, const struct write *seen, const struct write *missing) {
    const struct history *h = r->p->k.h;
    r->p->k.finding.violations = 2;
    r->p->k.finding.anomaly = "a read saw a write, but not an earlier one";
    buffer_printf(pattern_wrong(r->p, (uint32_t[]){missing->sure, seen->op, read}, 3),
                  "read %u saw %s but not %s, although write %u had ended before write %u began", read,
                  show_value(h, h->argument[seen->op]).text, show_value(h, h->argument[missing->sure]).text,
                  missing->sure, seen->op);
}

/* The write of what the read saw that began last, or NULL. What it saw must have been written by then. */
static const struct write *latest_seen(struct reverse *r, uint32_t i) {
    const struct history *h = r->p->k.h;
    struct value v = h->result[r->ops[i]];
    const struct write *latest = NULL;
    for (uint32_t k = 0; k < v.size && pattern_continues(r->p); k++) {
        struct value element = h->pool[v.first + k];
        if (!value_is_scalar(element)) {
            pattern_unfit(r->p, r->ops[i], "returned elements that are neither numbers nor strings");
            return NULL;
        }
        uint32_t id = values_intern(&r->values, h, element);
        struct write *w = id < r->values_written ? &r->writes[id] : NULL;
        if (!w || w->op == NONE || w->invoked > r->returned[i]) {
            report_unwritten(r, r->ops[i], element);
            return NULL;
        }
        w->seen_by = i;
        if (!latest || w->invoked > latest->invoked) latest = w;
    }
    return latest;
}

static void judge_read(struct reverse *r, uint32_t i) {
    struct value v = r->p->k.h->result[r->ops[i]];
    if (v.kind == VALUE_NIL) return;
    if (v.kind != VALUE_LIST) {
        pattern_unfit(r->p, r->ops[i], "is a read that did not return a list");
        return;
    }
    const struct write *latest = latest_seen(r, i);
    for (uint32_t k = 0; latest && k < r->ended_count && pattern_continues(r->p); k++) {
        const struct write *before = &r->writes[r->ended[k]];
        if (before->returned > latest->invoked) break;
        r->p->judged += k == 0;
        if (before->seen_by != i) report_missing(r, r->ops[i], latest, before);
    }
}

/* False: there is one that was not understood, or the budget is spent. */
static bool take_writes(struct reverse *r, const uint32_t *ops, uint32_t count) {
    struct pattern *p = r->p;
    uint32_t *invoked = memory_take(&p->k.memory, count, sizeof *invoked);
    uint32_t *returned = memory_take(&p->k.memory, count, sizeof *returned);
    uint32_t *order = memory_take(&p->k.memory, count, sizeof *order);
    r->writes = memory_nones(&p->k.memory, (uint64_t)count + VALUE_ID_EMPTY + 1, sizeof *r->writes);
    r->ended = order;
    if (!budget_claim(&p->k.budget, values_bytes_with(&r->values, count)) || budget_spent_now(&p->k.budget))
        return false;
    uint32_t returns = order_events_into(p->k.h, ops, count, invoked, returned, 1, order);
    r->ops = ops;
    r->invoked = invoked;
    r->returned = returned;
    values_clear(&r->values);
    for (uint32_t i = 0; i < count && !budget_spent(&p->k.budget); i++)
        if (is_write(p->k.h, ops[i])) take_write(r, i);
    r->values_written = r->values.count;
    for (uint32_t k = 0; k < returns && !budget_spent(&p->k.budget); k++) {
        uint32_t op = ops[order[k]];
        if (is_write(p->k.h, op) && value_is_scalar(p->k.h->argument[op]))
            r->ended[r->ended_count++] = values_intern(&r->values, p->k.h, p->k.h->argument[op]);
    }
    return !r->unfit && p->k.budget.state == BUDGET_LEFT;
}

static void judge_key(struct pattern *p, const uint32_t *ops, uint32_t count) {
    struct reverse r = {.p = p};
    bool taken = take_writes(&r, ops, count);
    for (uint32_t i = 0; i < count && taken && pattern_continues(p); i++)
        if (is_ok_read(p->k.h, ops[i])) judge_read(&r, i);
    values_free(&r.values);
}

void check_causal_reverse(const struct history *h, const struct check_options *o, struct check_result *out) {
    static const struct pattern_kind kind = {
        .name = "causal-reverse",
        .functions = {"read", "write"},
        .judge = judge_key,
        .holds = "every read that saw a write also saw all writes that preceded it",
        .unit = "read",
        .evidence = "reads of a write that followed another",
    };
    pattern_check(&kind, h, o, out);
}
