/* From the operations of one key to a set's history, and the frame of the checks of sets. */
#include "checkers/collections/set_internal.h"

#include <inttypes.h>

enum { SET_ROLE_READ = 1 }; /* all others add */

static bool is_element(struct value v) {
    return v.kind != VALUE_NIL;
}

/* Reads of unknown result say nothing; nil is the empty set. */
static bool says_nothing(const struct history *h, const uint8_t *roles, uint32_t op) {
    if (h->status[op] == OP_FAIL) return true;
    return roles[h->f[op]] == SET_ROLE_READ && h->status[op] != OP_OK;
}

static const char *set_unfit(const struct history *h, const uint8_t *roles, uint32_t op) {
    if (says_nothing(h, roles, op)) return NULL;
    if (roles[h->f[op]] != SET_ROLE_READ) return is_element(h->argument[op]) ? NULL : "adds nothing";
    struct value v = h->result[op];
    if (v.kind == VALUE_NIL) return NULL;
    if (v.kind != VALUE_LIST) return "is a read that did not return a list";
    for (uint32_t i = 0; i < v.size; i++)
        if (!is_element(h->pool[v.first + i])) return "is a read that returned null as an element";
    return NULL;
}

/* Counts the elements in the range; or takes them into the table, if that is NULL. */
static bool see_elements(struct set_history *s, const uint8_t *roles, const uint32_t *ops, uint32_t count,
                         struct element_range *range, struct budget *b) {
    const struct history *h = s->h;
    for (uint32_t i = 0; i < count; i++) {
        if (budget_spent(b)) return false;
        if (says_nothing(h, roles, ops[i])) continue;
        bool read = roles[h->f[ops[i]]] == SET_ROLE_READ;
        const struct value *v = read ? &h->result[ops[i]] : &h->argument[ops[i]];
        uint32_t size = !read ? 1 : v->kind == VALUE_LIST ? v->size : 0;
        if (read) v = list_items(h, *v);
        for (uint32_t k = 0; k < size && range; k++) element_range_add_any(range, h, v[k]);
        for (uint32_t k = 0; k < size && !range; k++) element_intern(&s->table, v[k]);
        if (budget_spent_by(b, size)) return false;
    }
    return true;
}

static bool make_table(struct set_history *s, const uint8_t *roles, const uint32_t *ops, uint32_t count,
                       struct budget *b) {
    struct element_range range = {0};
    return see_elements(s, roles, ops, count, &range, b) && element_table_make(&s->table, s->h, &range, b) &&
           see_elements(s, roles, ops, count, NULL, b);
}

static void see_add(struct set_history *s, uint32_t op, uint32_t invoked, uint32_t returned) {
    struct member *m = &s->members[element_find(&s->table, s->h->argument[op])];
    if (m->add == NONE) {
        m->add = op;
        m->invoked = invoked;
    }
    if (returned >= m->returned) return;
    m->returned = returned;
    m->sure = op;
}

static void see_op(struct set_history *s, const uint8_t *roles, uint32_t op, uint32_t invoked, uint32_t returned) {
    const struct history *h = s->h;
    if (roles[h->f[op]] != SET_ROLE_READ) {
        see_add(s, op, invoked, returned);
        return;
    }
    struct value v = h->result[op];
    uint32_t size = v.kind == VALUE_LIST ? v.size : 0;
    s->events[invoked] = s->events[returned] = s->reads_count | SET_READ;
    s->reads[s->reads_count++] = (struct set_read){op, invoked, returned, size, list_items(h, v)};
}

static bool set_read_all(struct set_history *s, struct key_check *k, const uint32_t *ops, uint32_t count) {
    const uint8_t *roles = k->roles;
    struct budget *b = &k->budget;
    if (!make_table(s, roles, ops, count, b)) return false;
    uint64_t elements = s->table.count;
    s->members = memory_nones(&k->memory, elements, sizeof *s->members);
    s->stamps = memory_zeros(&k->memory, elements, sizeof *s->stamps);
    s->reads = memory_take(&k->memory, count, sizeof *s->reads);
    s->events = memory_nones(&k->memory, 2 * (uint64_t)count, sizeof *s->events);
    uint32_t *kept = memory_take(&k->memory, 3 * (uint64_t)count, sizeof *kept), n = 0;
    if (b->state != BUDGET_LEFT) return false;
    uint32_t *invoked = kept + count, *returned = invoked + count;
    for (uint32_t i = 0; i < count; i++)
        if (!says_nothing(s->h, roles, ops[i])) kept[n++] = ops[i];
    s->positions = n + order_events(s->h, kept, n, invoked, returned);
    for (uint32_t i = 0; i < n && !budget_spent(b); i++) see_op(s, roles, kept[i], invoked[i], returned[i]);
    if (b->state != BUDGET_LEFT) return false;
    for (uint32_t e = 0; e < elements; e++) {
        const struct member *m = &s->members[e];
        if (m->add != NONE) s->events[m->invoked] = e;
        if (m->returned != NONE) s->events[m->returned] = e;
    }
    return !budget_spent_now(b);
}

uint32_t set_read_duplicate(struct set_history *s, const struct set_read *r, uint32_t stamp) {
    uint32_t twice = NONE;
    for (uint32_t i = 0; i < r->size; i++) {
        uint32_t e = element_find(&s->table, r->elements[i]);
        if (s->stamps[e] == stamp) twice = e;
        s->stamps[e] = stamp;
    }
    return twice;
}

void set_name(const struct set_history *s, uint32_t element, uint64_t nth, const char *what, struct finding *f) {
    if (!finding_name(f, s->h, s->table.values[element], nth, what)) return;
    const struct member *m = &s->members[element];
    finding_op(f, m->sure != NONE ? m->sure : m->add);
}

static void judge_key(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct set_verdict *v = (struct set_verdict *)k;
    struct set_history s = {.h = k->h, .key = k->h->key[ops[0]]};
    const char *why = NULL;
    for (uint32_t i = 0; i < count && !why; i++) {
        why = set_unfit(k->h, k->roles, ops[i]);
        if (why && !k->unknown.size) buffer_printf(&k->unknown, "operation %u %s", ops[i], why);
    }
    if (!why && set_read_all(&s, k, ops, count)) {
        v->judge(&s, &k->budget, v);
        for (uint32_t e = 0; e < s.table.count; e++) v->adds += s.members[e].add != NONE;
        v->reads += s.reads_count;
    }
    if (k->finding.line.size) finding_name_key(&k->finding, k->h, s.key);
    element_table_free(&s.table);
}

bool set_judge_keys(struct set_verdict *v, const char *name, const struct history *h, const struct check_options *o,
                    struct check_result *out) {
    static const char *const names[] = {"read", "add", "broadcast", NULL}; /* the last is Maelstrom's word for add */
    static const char *const anomalies[] = {"a read returned an element that nobody added", /* by enum set_violation */
                                            "a read returned an element twice", "an acknowledged element was lost",
                                            "a read returned elements out of order"};
    bool valid = key_check_start(&v->k, name, names, h, o, out) && key_check_all(&v->k, judge_key, out);
    if (out->violations) result_anomaly(out, "%s", anomalies[__builtin_ctz(out->violations)]);
    return valid;
}

static void print_account(const struct set_verdict *v, struct buffer *out) {
    buffer_printf(out, "%" PRIu64 " element%s, %" PRIu64 " read%s", v->adds, plural(v->adds), v->reads,
                  plural(v->reads));
    if (v->recovered) buffer_printf(out, "; %" PRIu64 " recovered", v->recovered);

    if (v->repeating)
        buffer_printf(out, "; %" PRIu64 " read%s with an element twice", v->repeating, plural(v->repeating));
    if (v->stale == 0) return;
    buffer_printf(out, "; %" PRIu64 " stale", v->stale);
    if (v->stale_ns_max) buffer_printf(out, ", for at most %s", show_duration(v->stale_ns_max).text);
}

struct set_check {
    const char *name;
    void (*judge)(struct set_history *, struct budget *, struct set_verdict *);
};

static void judge_sets(const void *what, const struct history *h, const struct check_options *o,
                       struct check_result *out) {
    const struct set_check *check = what;
    struct set_verdict v = {.judge = check->judge};
    if (set_judge_keys(&v, check->name, h, o, out)) {
        struct buffer account = {0};
        print_account(&v, &account);
        result_judged(out, v.reads - v.earlier_reads, "successful reads");
        if (v.never_read && !v.stable) result_judged(out, 0, "reads after an add");
        result_left_out_quietly(out, v.earlier_reads, "reads", "not the last read of the set");
        result_left_out(out, v.never_read, "elements", NEVER_READ);
        result_set_read(out, o, &v.unread, "%s", buffer_text(&account));
        buffer_free(&account);
    }
    buffer_free(&v.unread);
}

void check_sets(const struct history *h, const char *name, const struct check_options *o, struct check_result *out,
                void (*judge)(struct set_history *, struct budget *, struct set_verdict *)) {
    const struct set_check check = {name, judge};
    const struct evidence e = {.check = judge_sets, .what = &check, .object = name, .words = KEEP_ALL};
    check_with_evidence(h, &e, o, out);
}
