/* Watches: who made the revisions that only watches returned, and whether all revisions agree with real time.
 *
 * Operations of unknown outcome that ask for the same change can stand for each other. In order of revisions, each
 * takes the one that began first: if any choice agrees with real time, this one does. */
#include "checkers/streams/watch_internal.h"

struct request { /* a change, and an operation that asked for it: one that failed, if there is one */
    const struct change *change;
    uint32_t op;
};

static bool note_request(struct watches *w, uint32_t op, uint32_t key, struct value value, void *context) {
    struct request *r = context;
    if (key != r->change->key || !history_value_equal(w->h, value, r->change->value)) return true;
    r->op = op;
    return false;
}

/* Only operations that began before the position count. */
static uint32_t find_request(struct watches *w, const struct change *c, uint32_t position) {
    const struct history *h = w->h;
    struct request r = {c, NONE};
    for (uint32_t op = 0; op < h->count && w->invoked[op] < position && (r.op == NONE || h->status[r.op] != OP_FAIL);
         op++) {
        if (role_changes_keys(w->roles[h->f[op]])) (void)changes_visit(w, op, note_request, &r);
    }
    return r.op;
}

static void report_not_written(struct watches *w, const struct change *c) {
    for (uint32_t op = 0; c->value.kind == VALUE_NIL && op < w->h->count; op++)
        if (is_unknown_outcome(w->h, op) && doubt_removal(w, op, w->keys.values[c->key])) return;
    uint32_t op = find_request(w, c, NONE);
    buffer_printf(&w->why, "operation %u returned %s, but ", c->watch, show_known_change(w, c).text);
    if (op == NONE)
        watches_violate(w, RULE_RELIABLE, OPS(c->watch), "no operation requested that change");
    else
        watches_violate(w, RULE_RELIABLE, OPS(c->watch, op), "operation %u, which requested that change, %s", op,
                        w->h->status[op] == OP_FAIL ? "had failed" : "made a different revision");
}

static void report_not_together(struct watches *w, const struct change *a, const struct change *b) {
    watches_violate(w, RULE_RELIABLE, OPS(a->watch, b->watch),
                    "operation %u returned %s, and operation %u a change of %s in the same revision, but no operation "
                    "requested both changes",
                    a->watch, show_known_change(w, a).text, b->watch, show_value(w->h, w->keys.values[b->key]).text);
}

/* Does another change of the revision tell of another maker? */
static bool is_made_by(struct watches *w, const struct revision *r, const struct change *telling, uint32_t maker) {
    for (uint32_t c = r->first; c != NONE && !budget_spent(&w->budget); c = w->changes[c].next) {
        if (&w->changes[c] == telling) continue;
        if (w->changes[c].value.kind == VALUE_NIL && may_sweep(w, maker, w->changes[c].key)) continue;
        uint32_t content = pair_find(&w->pairs, w->changes[c].key, w->changes[c].value);
        const struct content *x = content == NONE ? nullptr : &w->contents[content];
        if (x && (x->repeated || (x->first != NONE && w->candidates[x->first].op == maker))) continue;
        if (w->budget.state == BUDGET_LEFT) report_not_together(w, telling, &w->changes[c]);
        return false;
    }
    return true;
}

/* Now it is certain that the operation took effect, with all that it asked for. */
static bool add_made(struct watches *w, uint32_t op, uint32_t key, struct value value, void *context) {
    const uint32_t *revision = context;
    uint32_t content = pair_find(&w->pairs, key, value);
    if (content == NONE) return false;
    struct content *c = &w->contents[content];
    if (!c->repeated) c->first = w->candidates[c->first].next;
    return change_find(w, *revision, key) != NONE || change_add(w, *revision, key, value, NONE) != NONE;
}

/* Can it be that nothing happened in it but that keys vanished with their lease? */
static bool may_be_end_of_lease(const struct watches *w, const struct revision *r) {
    for (uint32_t c = r->first; c != NONE; c = w->changes[c].next)
        if (w->changes[c].value.kind != VALUE_NIL || !map64_get(&w->mortal, w->changes[c].key)) return false;
    return true;
}

/* Can a sweep of unknown outcome have made it? One sweep may explain several revisions. */
static bool may_be_swept(struct watches *w, const struct revision *r) {
    for (uint32_t i = 0; i < w->unknown_sweeps_count && !budget_spent(&w->budget); i++) {
        uint32_t op = w->unknown_sweeps[i], c = r->first;
        if (w->invoked[op] > w->returned[r->known_by]) break;
        while (c != NONE && w->changes[c].value.kind == VALUE_NIL && may_sweep(w, op, w->changes[c].key))
            c = w->changes[c].next;
        if (c == NONE) return true;
    }
    return false;
}

/* The revision is lower than all that operations made. `first` is the lowest acknowledged one, or NULL. */
static bool is_old(struct watches *w, const struct change *c, const struct content *x, const struct revision *first) {
    uint32_t position = first ? w->returned[first->known_by] : NONE;
    if (x && x->first != NONE && w->invoked[w->candidates[x->first].op] < position) return false;
    if (w->doubt.size) return true;
    uint32_t op = find_request(w, c, position);
    if (first && (op == NONE || w->h->status[op] != OP_FAIL)) return true;
    buffer_printf(
        &w->doubt,
        "operation %u returned %s, which no operation made: invalid, unless the store had it before the history began",
        c->watch, show_known_change(w, c).text);
    return true;
}

static void find_maker(struct watches *w, uint32_t revision, bool may_be_old, const struct revision *first) {
    struct revision *r = &w->revisions[revision];
    const struct change *c = &w->changes[r->first];
    r->swept = may_be_swept(w, r);
    if (r->swept) return;
    while (c->value.kind == VALUE_NIL && c->next != NONE) c = &w->changes[c->next]; /* a write tells more */
    uint32_t content = pair_find(&w->pairs, c->key, c->value);
    if (w->budget.state != BUDGET_LEFT) return;
    const struct content *x = content == NONE ? nullptr : &w->contents[content];
    if (may_be_old && is_old(w, c, x, first)) {
        w->old_count++;
    } else if (x && x->repeated) {
        w->repeated_op = w->candidates[x->last].op;
    } else if (!x || x->first == NONE) {
        report_not_written(w, c);
    } else {
        uint32_t maker = w->candidates[x->first].op;
        if (!is_made_by(w, r, c, maker)) return;
        r->op = maker;
        (void)changes_visit(w, maker, add_made, &revision);
    }
}

/* `late` was made by an operation that began after `r` was known. */
static void report_real_time(struct watches *w, const struct revision *late, const struct revision *r) {
    bool acknowledged = w->h->status[late->op] == OP_OK;
    watches_violate(w, RULE_REAL_TIME, OPS(late->op, acknowledged ? NONE : late->known_by, r->op, r->known_by),
                    "operation %u made revision %" PRId64 ", but began after operation %u had returned %s", late->op,
                    late->number, r->known_by, late == r ? "it" : show("revision %" PRId64, r->number).text);
}

static bool is_lower(const void *context, uint32_t a, uint32_t b) {
    const struct revision *revisions = context;
    return revisions[a].number < revisions[b].number;
}

void watches_order(struct watches *w, uint32_t *ranks) {
    const struct revision *latest = nullptr; /* of those so far, the one whose operation began last */
    if (!sort_numbers(ranks, w->revisions_count, is_lower, w->revisions, &w->budget)) return;
    const struct revision *first = nullptr;
    for (uint32_t i = 0; i < w->revisions_count && !first; i++)
        if (w->revisions[ranks[i]].op != NONE) first = &w->revisions[ranks[i]];
    w->first_possible = w->revisions_count && w->revisions[*ranks].number < 1 ? w->revisions[*ranks].number : 1;
    for (uint32_t i = 0; i < w->revisions_count && !watches_stop(w) && !budget_spent(&w->budget); i++) {
        const struct revision *r = &w->revisions[ranks[i]];
        if (r->op == NONE && !may_be_end_of_lease(w, r)) find_maker(w, ranks[i], w->recorded && !latest, first);
        if (watches_stop(w)) return;
        if (r->op != NONE && (!latest || w->invoked[r->op] > w->invoked[latest->op])) latest = r;
        if (latest && w->invoked[latest->op] > w->returned[r->known_by]) report_real_time(w, latest, r);
    }
}
