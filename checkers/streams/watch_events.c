/* Watches: what each of them returned, by itself and against what is known of the sequence of changes by then. */
#include "checkers/streams/watch_internal.h"

bool event_read(const struct history *h, const struct answer *a, uint32_t i, struct event *e) {
    struct value event = h->pool[a->events.first + i];
    if (event.kind != VALUE_LIST || event.size < 3 || event.size > 6) return false;
    const struct value *parts = &h->pool[event.first];
    *e = (struct event){.key = parts[1], .value = parts[2]};
    if (event.size > 3) e->previous = parts[3];
    if (event.size > 4 && parts[4].kind != VALUE_NIL && !history_integer(h, parts[4], &e->previous_revision))
        return false;
    if (event.size > 5) e->created = parts[5];
    if (e->created.kind != VALUE_NIL && !history_value_is(h, e->created, "true") &&
        !history_value_is(h, e->created, "false"))
        return false;
    return history_integer(h, parts[0], &e->revision) && value_is_scalar(e->key);
}

/* `operation 7 returned "a" = 1 in revision 5` */
static void begin_why(struct watches *w, const struct answer *a, const struct event *e) {
    buffer_printf(&w->why, "operation %u returned %s", a->op, show_change(w->h, e->revision, e->key, e->value).text);
}

static bool lacks(const struct history *h, const struct answer *a, const struct event *wanted) {
    struct event e;
    for (uint32_t i = 0; i < a->events.size; i++)
        if (event_read(h, a, i, &e) && e.revision == wanted->revision && history_value_equal(h, e.key, wanted->key))
            return false;
    return true;
}

/* A watch that this one continues, and that should have returned the event; NONE. */
static uint32_t find_continued(const struct watches *w, const struct answer *later, const struct event *e) {
    for (const struct answer *a = w->answers; a < w->answers + w->watches_count; a++) {
        if (w->returned[a->op] >= w->invoked[later->op] || a->refused || a->upto == INT64_MAX) continue;
        if (a->upto + 1 != later->from || a->from > e->revision || !scope_has(w->h, &a->scope, e->key)) continue;
        if (lacks(w->h, a, e)) return a->op;
    }
    return NONE;
}

static void report_too_early(struct watches *w, const struct answer *a, const struct event *e) {
    uint32_t before = find_continued(w, a, e);
    begin_why(w, a, e);
    if (before == NONE)
        watches_violate(w, RULE_RESUMABLE, OPS(a->op), ", but asked for revision %" PRId64 " and later", a->from);
    else
        watches_violate(w, RULE_BOOKMARKABLE, OPS(before, a->op),
                        ", which was missing from operation %u, although that operation claimed to be complete up to "
                        "revision %" PRId64,
                        before, a->from - 1);
}

static void report_event(struct watches *w, const struct answer *a, const struct event *e, enum watch_rule rule,
                         const char *what) {
    begin_why(w, a, e);
    watches_violate(w, rule, OPS(a->op), "%s", what);
}

static void report_stream(struct watches *w, const struct answer *a, enum watch_rule rule) {
    const struct answer *before = &w->answers[a->before];
    watches_violate(w, rule, OPS(before->op, a->op),
                    ", but operation %u of the same stream had reached revision %" PRId64, before->op, before->upto);
}

static void report_behind_stream(struct watches *w, const struct answer *a, const struct event *e) {
    const struct answer *before = &w->answers[a->before];
    struct event last = {.revision = INT64_MIN};
    if (before->events.size) (void)event_read(w->h, before, before->events.size - 1, &last);
    enum watch_rule rule = !lacks(w->h, before, e)        ? RULE_UNIQUE
                           : e->revision == last.revision ? RULE_ATOMIC
                           : e->revision < last.revision  ? RULE_ORDERED
                                                          : RULE_BOOKMARKABLE;
    begin_why(w, a, e);
    report_stream(w, a, rule);
}

/* Does it fit the request, and stand in its place? */
static bool event_fits(struct watches *w, const struct answer *a, const struct event *e, int64_t before) {
    if (!scope_has(w->h, &a->scope, e->key))
        report_event(w, a, e, RULE_FILTERABLE, ", a key that it does not watch");
    else if (e->revision < before)
        report_event(w, a, e, RULE_ORDERED, " after a later revision");
    else if (a->before != NONE && e->revision <= w->answers[a->before].upto)
        report_behind_stream(w, a, e);
    else if (e->revision < a->from)
        report_too_early(w, a, e);
    else if (e->revision > a->upto)
        report_event(w, a, e, RULE_BOOKMARKABLE, ", which is later than the last revision that it covers");
    return !w->decided;
}

/* The revision of that number; a new one is known from this watch only. NONE: the budget is spent. */
static uint32_t revision_of(struct watches *w, int64_t number, uint32_t watch) {
    bool fresh;
    uint64_t *found = map_put(&w->by_number, (uint64_t)number, &fresh, &w->budget, &w->number_bytes);
    if (!found || !BUDGET_ROOM(&w->budget, w->revisions, w->revisions_count, w->revisions_capacity)) return NONE;
    if (fresh) {
        *found = w->revisions_count;
        w->revisions[w->revisions_count++] = (struct revision){number, NONE, NONE, watch, false};
    }
    struct revision *r = &w->revisions[*found];
    if (w->returned[watch] < w->returned[r->known_by]) r->known_by = watch;
    return (uint32_t)*found;
}

/* Something else is known of that revision: from its operation, or from another watch. */
static void report_contradiction(struct watches *w, const struct answer *a, const struct event *e,
                                 const struct revision *r, const struct change *c) {
    if (!c && e->value.kind == VALUE_NIL && doubt_removal(w, r->op, e->key)) return;
    uint32_t other = r->op != NONE ? r->op : c->watch;
    begin_why(w, a, e);
    watches_violate(w, RULE_RELIABLE, OPS(other, a->op), ", but operation %u %s", other,
                    r->op != NONE ? "made that revision" : "returned another change of that key");
}

static void read_event(struct watches *w, const struct answer *a, const struct event *e) {
    uint32_t key = key_number(&w->keys, e->key), revision = revision_of(w, e->revision, a->op);
    if (key == NONE || revision == NONE) return;
    uint32_t found = change_find(w, revision, key);
    const struct revision *r = &w->revisions[revision];
    struct change *c = found == NONE ? nullptr : &w->changes[found];
    if (c && c->last_seen == a->op) {
        report_event(w, a, e, RULE_UNIQUE, " twice");
    } else if (c ? !history_value_equal(w->h, c->value, e->value)
                 : r->op != NONE && (e->value.kind != VALUE_NIL || !may_sweep(w, r->op, key))) {
        report_contradiction(w, a, e, r, c);
    } else if (c) {
        c->last_seen = a->op;
    } else {
        (void)change_add(w, revision, key, e->value, a->op);
    }
}

/* The history does not say up to which revision the upkeep `compact` compacts. */
static bool upkeep_has_compacted(const struct history *h, uint32_t op) {
    for (const struct fault_record *f = h->faults; f && f < h->faults + h->faults_count; f++)
        if (f->start_ns <= h->complete_ns[op] && strncmp(history_text(h, f->name), "compact", strlen("compact")) == 0)
            return true;
    return false;
}

/* Was a compaction of the wanted revision attempted before the end of the watch? */
static bool may_be_compacted(const struct watches *w, uint32_t op, int64_t wanted) {
    BISECT(uint32_t, at, 0, w->compactions_count, w->compactions[at].invoked < w->returned[op]);
    return at > 0 && w->compactions[at - 1].most >= wanted;
}

/* An operation that compacts: without any, a store may compact by itself. */
static uint32_t any_compaction(const struct watches *w) {
    uint32_t op = 0;
    while (op < w->h->count && w->roles[w->h->f[op]] != ROLE_COMPACT) op++;
    return op < w->h->count ? op : NONE;
}

static void judge_refusal(struct watches *w, const struct answer *a) {
    if (a->has_compacted && a->compacted < a->from)
        watches_violate(w, RULE_COMPACTED, OPS(a->op),
                        "operation %u was refused, although only revisions up to %" PRId64
                        " were gone, and not %" PRId64,
                        a->op, a->compacted, a->from);
    else if (may_be_compacted(w, a->op, a->from))
        return;
    else if (!w->compacts || w->self_compacts || upkeep_has_compacted(w->h, a->op))
        w->refusals_open++;
    else
        watches_violate(w, RULE_COMPACTED, OPS(any_compaction(w), a->op),
                        "operation %u was refused, but no compaction of revision %" PRId64 " had been attempted", a->op,
                        a->from);
}

static void read_watch(struct watches *w, const struct answer *a) {
    struct event e = {.revision = INT64_MIN};
    char digits[24];
    if (a->refused) judge_refusal(w, a);
    for (uint32_t i = 0; i < a->events.size && !watches_stop(w) && !budget_spent_by(&w->budget, 16 + e.value.size);
         i++) {
        int64_t before = e.revision;
        w->events_count++;
        if (!event_read(w->h, a, i, &e)) {
            watches_unfit(w, a->op, "returned an event that is not a list [revision, key, value]");
        } else if (event_fits(w, a, &e, before)) {
            read_event(w, a, &e);
            w->details_count += e.previous.kind != VALUE_NIL || e.created.kind != VALUE_NIL;
            if (a->guessed && key_text(w->h, e.key, digits).size > a->scope.key.size)
                w->is_prefix[w->h->key[a->op]] = true;
        }
    }
    if (watches_stop(w) || a->refused || a->before == NONE || a->upto >= w->answers[a->before].upto) return;
    buffer_printf(&w->why, "operation %u reported progress up to revision %" PRId64, a->op, a->upto);
    report_stream(w, a, RULE_BOOKMARKABLE);
}

void watches_read_events(struct watches *w) {
    w->is_prefix = memory_zeros(&w->memory, w->h->strings.count, sizeof *w->is_prefix);
    for (uint32_t i = 0; i < w->watches_count && !watches_stop(w) && !budget_spent(&w->budget); i++)
        read_watch(w, &w->answers[i]);
}
