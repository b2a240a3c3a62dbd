/* Watches: do gets, and the previous states that events name, agree with the earlier changes of their keys?
 *
 * Reads are checked in order of invocation. Each takes the lowest revision that explains it, and no read that begins
 * after its end may see a lower one. */
#include "checkers/streams/watch_internal.h"

struct mark { /* a revision that the store had reached, and the operation that shows it */
    int64_t revision;
    uint32_t op;
};

struct past {
    struct watches *w;
    const uint32_t *ranks;
    uint32_t *changes, *first; /* those of key k, in order: changes[first[k] .. first[k + 1]) */
    uint32_t *begun;           /* by rank: the last invocation among the makers up to it, as a position + 1 */
    struct mark *marks;        /* by position; op is NONE if there is none */
};

static int64_t number_at(const struct past *p, uint32_t place) {
    return p->w->revisions[p->w->changes[p->changes[place]].revision].number;
}

static void index_changes(struct past *p) {
    struct watches *w = p->w;
    for (uint32_t c = 0; c < w->changes_count; c++) p->first[w->changes[c].key]++;
    for (uint32_t key = 0; key < w->keys.count; key++) p->first[key + 1] += p->first[key];
    for (uint32_t rank = w->revisions_count; rank-- > 0;)
        for (uint32_t c = w->revisions[p->ranks[rank]].first; c != NONE; c = w->changes[c].next)
            p->changes[--p->first[w->changes[c].key]] = c;
}

/* Returns the place of the key's first change after the revision, and sets *latest to the one before it, or NONE. */
static uint32_t place_after(const struct past *p, uint32_t key, int64_t revision, uint32_t *latest) {
    BISECT(uint32_t, at, p->first[key], p->first[key + 1], number_at(p, at) <= revision);
    *latest = at > p->first[key] ? p->changes[at - 1] : NONE;
    return at;
}

/* Completes w->why with the latest change of the key. `ops` has the witnesses, and room for two more. */
static void report(struct watches *w, enum watch_rule rule, uint32_t op, uint32_t latest, uint32_t *ops) {
    const struct change *c = latest == NONE ? nullptr : &w->changes[latest];
    ops[WITNESSES_MAX] = !c ? NONE : c->watch != NONE ? c->watch : w->revisions[c->revision].op;
    ops[WITNESSES_MAX + 1] = op;
    if (c)
        watches_violate(w, rule, ops, WITNESSES_MAX + 2, ", but the latest change before it is %s",
                        show_known_change(w, c).text);
    else
        watches_violate(w, rule, ops, WITNESSES_MAX + 2, ", but the key was not written before");
}

static void judge_event(struct past *p, uint32_t op, const struct event *e) {
    struct watches *w = p->w;
    uint32_t key = key_number(&w->keys, e->key), latest, ops[WITNESSES_MAX + 2];
    int64_t before = e->revision - (e->revision > INT64_MIN);
    (void)place_after(p, key, before, &latest);
    const struct change *c = latest == NONE ? nullptr : &w->changes[latest];
    bool existed = c && c->value.kind != VALUE_NIL;
    bool wrong_created = e->created.kind != VALUE_NIL && history_value_is(w->h, e->created, "true") == existed;
    bool wrong_previous = e->previous.kind != VALUE_NIL &&
                          (!c || !history_value_equal(w->h, c->value, e->previous) ||
                           (e->previous_revision && e->previous_revision != w->revisions[c->revision].number));
    if (!wrong_created && !wrong_previous) return;
    memset(ops, 0xff, sizeof ops);
    if (!is_known_since(w, key, latest, before, ops)) {
        w->details_open++;
        return;
    }
    buffer_printf(&w->why, "operation %u returned %s%s", op, show_change(w->h, e->revision, e->key, e->value).text,
                  wrong_previous ? " with the previous value "
                  : existed      ? " as a new key"
                                 : " as a change of an existing key");
    if (wrong_previous) print_value(w->h, e->previous, &w->why);
    if (wrong_previous && e->previous_revision) buffer_printf(&w->why, " of revision %" PRId64, e->previous_revision);
    report(w, wrong_previous ? RULE_PREVIOUS : RULE_CREATED, op, latest, ops);
}

static void mark(struct past *p, uint32_t op, int64_t revision) {
    struct mark *m = &p->marks[p->w->returned[op]];
    if (m->op == NONE || m->revision < revision) *m = (struct mark){revision, op};
}

/* Returns the highest revision that the store can have had when the operation ended. */
static int64_t ceiling_of(const struct past *p, uint32_t op) {
    const struct watches *w = p->w;
    BISECT(uint32_t, at, 0, w->revisions_count, p->begun[at] <= w->returned[op]);
    if (at == w->revisions_count) return INT64_MAX;
    int64_t later = w->revisions[p->ranks[at]].number;
    return later - (later > INT64_MIN);
}

static void judge_get(struct past *p, uint32_t op, struct mark floor) {
    struct watches *w = p->w;
    struct value found = w->h->result[op];
    uint32_t key = key_number(&w->keys, string_of(w->h->key[op]));
    uint32_t latest, ops[WITNESSES_MAX + 2], place = place_after(p, key, floor.revision, &latest);
    if (history_value_equal(w->h, found, latest == NONE ? VALUE_OF_NIL : w->changes[latest].value)) return;
    int64_t ceiling = ceiling_of(p, op), start = floor.op == NONE ? ceiling : floor.revision;
    bool old = latest == NONE || w->revisions[w->changes[latest].revision].op == NONE;
    memset(ops, 0xff, sizeof ops);
    bool open = (old && w->recorded && !is_known_since(w, key, latest, start, ops)) ||
                (may_change_unseen(w, key, found) && !is_known_since(w, key, latest, ceiling, ops));
    for (; place < p->first[key + 1] && number_at(p, place) <= ceiling && !budget_spent(&w->budget); place++) {
        if (!history_value_equal(w->h, found, w->changes[p->changes[place]].value)) continue;
        if (!open) mark(p, op, number_at(p, place));
        return;
    }
    w->gets_open += open;
    if (open || watches_stop(w)) return;
    buffer_printf(&w->why, "operation %u read %s", op, show_value(w->h, found).text);
    ops[WITNESSES_MAX - 1] = floor.op;
    report(w, RULE_CONSISTENT, op, latest, ops);
}

static void judge_list(struct past *p, const struct list *l, struct mark floor) {
    struct watches *w = p->w;
    mark(p, l->op, l->current);
    if (l->current >= floor.revision && l->current <= ceiling_of(p, l->op)) return;
    buffer_printf(&w->why, "operation %u found the store at revision %" PRId64 ", but ", l->op, l->current);
    if (l->current < floor.revision)
        watches_violate(w, RULE_REAL_TIME, OPS(floor.op, l->op), "began after operation %u had seen revision %" PRId64,
                        floor.op, floor.revision);
    else
        watches_violate(w, RULE_REAL_TIME, OPS(floor.op, l->op), "ended before revision %" PRId64 " was requested",
                        ceiling_of(p, l->op) + 1);
}

/* This asks less than judge_list, because a store may label a list with the last revision that changed its keys. For
 * example, a list of "a" may say 5 after revision 6 has changed "b", but not after it has changed "a1". */
static void judge_current_list(struct past *p, const struct list *l, struct mark floor) {
    struct watches *w = p->w;
    mark(p, l->op, l->current);
    BISECT(uint32_t, rank, 0, w->revisions_count, w->revisions[p->ranks[rank]].number <= l->current);
    for (; rank < w->revisions_count && w->revisions[p->ranks[rank]].number <= floor.revision; rank++) {
        for (uint32_t c = w->revisions[p->ranks[rank]].first; c != NONE; c = w->changes[c].next) {
            if (budget_spent(&w->budget)) return;
            if (!scope_has(w->h, &l->scope, w->keys.values[w->changes[c].key])) continue;
            buffer_printf(&w->why, "operation %u listed the keys at revision %" PRId64 ", which lacks %s", l->op,
                          l->current, show_known_change(w, &w->changes[c]).text);
            watches_violate(w, RULE_REAL_TIME, OPS(floor.op, l->op),
                            ", but began after operation %u had seen revision %" PRId64, floor.op, floor.revision);
            return;
        }
    }
}

static void judge_reads(struct past *p) {
    struct watches *w = p->w;
    const struct history *h = w->h;
    struct mark floor = {INT64_MIN, NONE};
    p->begun = memory_take(&w->memory, w->revisions_count, sizeof *p->begun);
    p->marks = memory_nones(&w->memory, 2 * (uint64_t)h->count, sizeof *p->marks);
    if (watches_stop(w)) return;
    for (uint32_t rank = 0, begun = 0; rank < w->revisions_count; rank++) {
        const struct revision *r = &w->revisions[p->ranks[rank]];
        if (r->op != NONE && w->invoked[r->op] >= begun) begun = w->invoked[r->op] + 1;
        p->begun[rank] = begun;
        mark(p, r->known_by, r->number);
    }
    const struct list *list = w->lists, *end = w->lists_count ? w->lists + w->lists_count : list;
    for (uint32_t op = 0, position = 0; op < h->count && !watches_stop(w) && !budget_spent(&w->budget); op++) {
        for (; position < w->invoked[op]; position++)
            if (p->marks[position].op != NONE && p->marks[position].revision > floor.revision)
                floor = p->marks[position];
        if (w->roles[h->f[op]] == ROLE_GET && h->status[op] == OP_OK) judge_get(p, op, floor);
        if (list == end || list->op != op) continue;
        if (list->linearizable)
            judge_list(p, list, floor);
        else if (w->current_lists && !list->detailed)
            judge_current_list(p, list, floor);
        list++;
    }
}

void watches_judge_past(struct watches *w, const uint32_t *ranks) {
    struct past p = {.w = w, .ranks = ranks};
    struct event e;
    bool reads = w->gets_count;
    for (uint32_t i = 0; i < w->lists_count; i++) reads |= w->lists[i].linearizable || w->current_lists;
    if (!reads && !w->details_count) return;
    p.changes = memory_take(&w->memory, w->changes_count, sizeof *p.changes);
    p.first = memory_zeros(&w->memory, w->keys.count, sizeof *p.first);
    if (watches_stop(w)) return;
    index_changes(&p);
    for (const struct answer *a = w->answers; w->details_count && a < w->answers + w->watches_count; a++)
        for (uint32_t i = 0; i < a->events.size && !watches_stop(w) && !budget_spent(&w->budget); i++)
            if (event_read(w->h, a, i, &e)) judge_event(&p, a->op, &e);
    if (reads && !watches_stop(w)) judge_reads(&p);
}
