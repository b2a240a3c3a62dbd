/* A counterexample in words: one line that names what is wrong in the terms of the client, and a page with the
 * evidence. The common violations are recognised and named; the others are described by what cannot be placed. */
#include "checkers/linearizability/internal.h"

/* What the last call observed, as a clause: `read by client 7 returned 4`. */
static struct phrase show_observation(const struct history *h, uint32_t op) {
    struct value argument = h->argument[op];
    bool cas = h->f[op] == OP_CAS;
    bool swapped = cas && h->status[op] == OP_OK;
    const char *verb = swapped ? "succeeded on" : cas ? "failed because it saw" : "returned";
    return show("%s by client %s %s %s", history_function_name(h, h->f[op]), client_of_op(h, op).text, verb,
                show_value(h, swapped ? h->pool[argument.first] : h->result[op]).text);
}

static bool sets_value(const struct call *c, uint32_t value) {
    return c->effect == EFFECT_SET && c->value == value;
}

bool set_only_before(const struct partition *p, uint32_t value, uint32_t position, uint32_t seen) {
    for (uint32_t i = 0; i < p->count && p->calls[i].invoked < seen; i++)
        if (sets_value(&p->calls[i], value) && p->calls[i].returned > position) return false;
    return true;
}

/* The first position at which the value could have been set; NONE if never. */
static uint32_t first_set(const struct partition *p, uint32_t value) {
    if (value == p->initial) return 0;
    for (uint32_t i = 0; i < p->count; i++)
        if (sets_value(&p->calls[i], value)) return p->calls[i].invoked;
    return NONE;
}

/* A failed operation that would have set the value that `op` saw; NONE if there is none. */
static uint32_t failed_setter(const struct history *h, uint32_t op) {
    if (h->f[op] != OP_READ) return NONE;
    for (uint32_t i = 0; i < h->count; i++) {
        if (h->status[i] != OP_FAIL || h->key[i] != h->key[op]) continue;
        struct value v = h->argument[i];
        if (h->f[i] == OP_CAS && is_pair(v)) {
            v = h->pool[v.first + 1];
        } else if (h->f[i] != OP_WRITE) {
            continue;
        }
        if (history_value_equal(h, v, h->result[op])) return i;
    }
    return NONE;
}

/* Of a value out of nowhere, or out of the future: who would have written it, but failed or began later. NONE if there
 * is nobody, or somebody had begun in time. */
static uint32_t missed_setter(const struct partition *whole, const struct call *last) {
    if (!whole->sets_only || last->guard == GUARD_ANY) return NONE;
    uint32_t set = first_set(whole, last->guard), setter = 0;
    if (set <= last->returned) return NONE;
    if (set == NONE) return failed_setter(whole->h, last->op);
    while (whole->calls[setter].invoked != set) setter++;
    return whole->calls[setter].op;
}

static bool explain_unwritten(const struct partition *whole, const struct call *last, struct buffer *out) {
    const struct history *h = whole->h;
    if (first_set(whole, last->guard) <= last->returned) return false;
    uint32_t setter = missed_setter(whole, last);
    buffer_printf(out, "%s", show_observation(h, last->op).text);
    if (setter == NONE) {
        buffer_printf(out, ", which nobody had written");
    } else if (h->status[setter] == OP_FAIL) {
        buffer_printf(out, ", which only a failed %s by client %s tried to write",
                      history_function_name(h, h->f[setter]), client_of_op(h, setter).text);
    } else {
        buffer_printf(out, ", which client %s began to write only %s afterwards", client_of_op(h, setter).text,
                      show_gap(h, last->op, setter).text);
    }
    return true;
}

static uint32_t value_after(const struct call *c) {
    return c->effect == EFFECT_SET ? c->value : c->guard;
}

#define LOOKS_MAX 64u /* each takes linear time */

/* A value that had certainly been replaced: by an acknowledged set, or by one whose value had been read. Like the
 * next one, this function returns the call that shows the newer value, or NULL if it has no explanation. */
static const struct call *explain_stale(const struct partition *whole, const struct partition *least,
                                        const struct call *last, struct buffer *out) {
    const struct history *h = whole->h;
    const struct call *newest = nullptr;
    uint32_t from = least->returns_count > LOOKS_MAX ? least->returns_count - LOOKS_MAX : 0;
    for (uint32_t i = from; i < least->returns_count; i++) {
        const struct call *c = &least->calls[least->returns[i]];
        if (c->returned > last->invoked) break;
        uint32_t value = value_after(c);
        uint32_t since = c->effect == EFFECT_SET ? c->invoked : first_set(whole, value);
        if (value == GUARD_ANY || value == last->guard || value == whole->initial || since == NONE) continue;
        if (set_only_before(whole, last->guard, since, last->returned)) newest = c;
    }
    if (!newest) return nullptr;
    bool set = newest->effect == EFFECT_SET;
    buffer_printf(out, "%s, but %s%s by client %s %s%s before the %s began", show_observation(h, last->op).text,
                  show_value_id(whole->values, h, value_after(newest)).text,
                  set ? " had been written" : ", which is newer, had been read", client_of_op(h, newest->op).text,
                  set ? "and acknowledged " : "", show_gap(h, newest->op, last->op).text,
                  history_function_name(h, h->f[last->op]));
    return newest;
}

/* The call that returned first, or was invoked last, among those that saw or set the value. */
static const struct call *call_on(const struct partition *p, uint32_t value, bool first_returned) {
    const struct call *best = nullptr;
    for (uint32_t i = 0; i < p->count; i++) {
        const struct call *c = &p->calls[i];
        if (value_after(c) != value) continue;
        if (!best || (first_returned ? c->returned < best->returned : c->invoked > best->invoked)) best = c;
    }
    return best;
}

/* A value that was there before another one and, as the last call would have it, after it as well. */
static const struct call *explain_crossed(const struct partition *whole, const struct partition *least,
                                          const struct call *last, struct buffer *out) {
    const struct history *h = whole->h;
    uint32_t sets = last->guard == whole->initial;
    for (uint32_t i = 0; i < whole->count; i++) sets += sets_value(&whole->calls[i], last->guard);
    if (sets != 1 || least->count > LOOKS_MAX) return nullptr;
    const struct call *before = call_on(least, last->guard, true);
    if (!before) return nullptr; /* a cas from a value that nothing left here shows */
    for (uint32_t i = 0; i < least->count; i++) {
        uint32_t value = value_after(&least->calls[i]);
        if (value == GUARD_ANY || value == last->guard) continue;
        const struct call *between = call_on(least, value, false), *seen = call_on(least, value, true);
        if (before->returned >= between->invoked || seen->returned >= last->invoked) continue;
        buffer_printf(out,
                      "%s, but %s had come after that: %s ended before %s began, and %s ended %s before the %s began",
                      show_observation(h, last->op).text, show_value_id(whole->values, h, value).text,
                      show_op_of(nullptr, h, before->op).text, show_op_of(nullptr, h, between->op).text,
                      seen == between ? "that" : show_op_of(nullptr, h, seen->op).text,
                      show_gap(h, seen->op, last->op).text, history_function_name(h, h->f[last->op]));
        return seen;
    }
    return nullptr;
}

static const struct call *explain_replaced(const struct partition *whole, const struct partition *least,
                                           const struct call *last, struct buffer *out) {
    const struct call *missed = explain_stale(whole, least, last, out);
    return missed ? missed : explain_crossed(whole, least, last, out);
}

static void print_could_be(const struct counterexample *ce, struct buffer *out) {
    for (uint32_t i = 0; i < ce->could_be_count; i++) {
        if (i) buffer_printf(out, i + 1 == ce->could_be_count ? " or " : ", ");
        values_print(ce->least.values, ce->least.h, ce->could_be[i], out);
    }
    if (ce->could_be_count == 0) buffer_printf(out, "none");
}

static void explain_otherwise(const struct counterexample *ce, const struct call *last, struct buffer *out) {
    const struct history *h = ce->least.h;
    if (last->guard == GUARD_ANY)
        buffer_printf(out, "%s was acknowledged", show_op_of(nullptr, h, last->op).text);
    else
        buffer_printf(out, "%s", show_observation(h, last->op).text);
    buffer_printf(out, ", but no order of %u operation%s allows it", ce->least.count, plural(ce->least.count));
    if (!ce->could_be_known) return;
    buffer_printf(out, "; valid values: ");
    print_could_be(ce, out);
}

#define ROWS_MAX 50u

/* for_all: the other operations cannot make it right. Otherwise one of them may have written the same value again. */
static void print_evidence(const struct counterexample *ce, const struct partition *whole, const struct model *m,
                           bool for_all, struct check_result *out, struct buffer *text) {
    const struct history *h = ce->least.h;
    const struct call *last = &ce->least.calls[ce->last];
    struct phrase object = ce->least.key == NO_STRING ? show("The history") : show_key(h, ce->least.key);
    buffer_printf(text, "%s is not linearizable as a %s.\n\n", object.text, m->name);
    uint32_t position = 0;
    while (whole->calls[whole->returns[position]].op != ce->stuck) position++;
    if (position) {
        buffer_printf(
            text, "Of its %u completed operations, %s the first %u to end %s linearizable. The next one is not:\n",
            whole->returns_count, ce->prefix_exact ? "exactly" : "perhaps", position, position == 1 ? "is" : "are");
    } else {
        buffer_printf(text, "Of its %u completed operation%s, even the first to end is not linearizable:\n",
                      whole->returns_count, plural(whole->returns_count));
    }
    check_print_ops(h, &ce->stuck, 1, text);
    if (ce->could_be_known && last->op == ce->stuck) {
        buffer_printf(text, "Values that are possible with the operations below: ");
        print_could_be(ce, text);
        buffer_printf(text, "\n");
    }
    uint32_t others = whole->count - ce->least.count;
    buffer_printf(text, "\n");
    result_mark_table(out, text);
    if (ce->least.count == 1) {
        buffer_printf(text, "It is impossible, whatever the other %u operation%s did:\n", others, plural(others));
    } else if (for_all) {
        buffer_printf(text, "These %u operations have no valid order, whatever the other %u did:\n", ce->least.count,
                      others);
    } else {
        buffer_printf(text, "These %u operations alone have no valid order:\n", ce->least.count);
    }
    uint32_t skipped = out->ops_count > ROWS_MAX ? out->ops_count - ROWS_MAX : 0;
    if (skipped) buffer_printf(text, "(the first %u are not shown)\n", skipped);
    check_print_ops(h, out->ops + skipped, out->ops_count - skipped, text);
    buffer_printf(text, "\n");
    print_lanes(h, out->ops, out->ops_count, text);
}

void counterexample_name(const struct counterexample *ce, const struct partition *p, struct check_result *out) {
    uint32_t *ops = xmalloc(((size_t)ce->least.count + 1) * sizeof *ops), count = 0;
    for (; count < ce->least.count; count++) ops[count] = ce->least.calls[count].op;
    const struct call *last = &ce->least.calls[ce->last];
    bool set = last->guard == GUARD_ANY || first_set(&ce->least, last->guard) <= last->returned;
    uint32_t missed = set ? NONE : missed_setter(p, last);
    if (missed != NONE) ops[count++] = missed;
    result_ops(out, ops, count);
    free(ops);
}

/* If the last call saw a value that had been replaced, `missed` has the newer one. Otherwise it is NULL. */
static void name_cause(const struct partition *p, const struct call *last, const struct call *missed,
                       struct check_result *out) {
    const char *function = "";
    enum cause_kind kind = missed ? CAUSE_STALE_READ : CAUSE_NONLINEARIZABLE_READ;
    if (missed && write_is_lost(p, missed, last)) {
        kind = CAUSE_LOST_WRITE;
    } else if (p->h->f[last->op] != OP_READ) {
        kind = CAUSE_NONLINEARIZABLE_UPDATE;
        function = history_function_name(p->h, p->h->f[last->op]);
    } else if (p->sets_only && last->guard != GUARD_ANY && first_set(p, last->guard) > last->returned) {
        uint32_t setter = missed_setter(p, last);
        kind = setter == NONE                    ? CAUSE_UNWRITTEN_VALUE
               : p->h->status[setter] == OP_FAIL ? CAUSE_FAILED_WRITE_READ
                                                 : CAUSE_FUTURE_VALUE;
    }
    result_cause(out, kind, function);
}

void counterexample_explain(const struct counterexample *ce, const struct partition *p, const struct model *m,
                            struct check_result *out) {
    const struct partition *least = &ce->least;
    const struct call *last = &least->calls[ce->last];
    struct buffer line = {}, text = {};
    bool observes = p->sets_only && last->guard != GUARD_ANY;
    buffer_printf(&line, "%s: ", show_key(p->h, p->key).text);
    bool is_unwritten = observes && explain_unwritten(p, last, &line);
    const struct call *missed = observes && !is_unwritten ? explain_replaced(p, least, last, &line) : nullptr;
    bool for_all = is_unwritten || missed;
    if (observes && !for_all) missed = explain_replaced(least, least, last, &line);
    if (!for_all && !missed) explain_otherwise(ce, last, &line);
    result_set(out, VERDICT_INVALID, "%s", buffer_text(&line));
    name_cause(p, last, missed, out);
    print_evidence(ce, p, m, for_all, out, &text);
    result_explain(out, &text);
    buffer_free(&line);
}
