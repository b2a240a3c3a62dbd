/* Watches: what each of them returned, by itself and against what is known of the sequence of changes by then. */
#include "checkers/streams/watch_internal.h"

#include <inttypes.h>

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

struct watch { /* while it is read */
    struct watches *w;
    uint32_t op;
    struct answer answer;
};

/* `operation 7 returned "a" = 1 in revision 5, ...` */
static struct buffer begin_why(const struct watch *x, const struct event *e) {
    struct buffer why = {0};
    buffer_printf(&why, "operation %u returned %s", x->op, show_change(x->w->h, e->revision, e->key, e->value).text);
    return why;
}

static bool lacks(const struct history *h, const struct answer *a, const struct event *wanted) {
    struct event e;
    for (uint32_t i = 0; i < a->events.size; i++)
        if (event_read(h, a, i, &e) && e.revision == wanted->revision && history_value_equal(h, e.key, wanted->key))
            return false;
    return true;
}

/* A watch that this one continues, and that should have returned the event; NONE. */
static uint32_t find_continued(const struct watch *x, const struct event *e) {
    const struct watches *w = x->w;
    const struct history *h = w->h;
    for (const struct answer *a = w->answers; a < w->answers + w->watches_count; a++) {
        if (w->returned[a->op] >= w->invoked[x->op] || a->refused || a->upto == INT64_MAX) continue;
        if (a->upto + 1 != x->answer.from || a->from > e->revision || !scope_has(h, &a->scope, e->key)) continue;
        if (lacks(h, a, e)) return a->op;
    }
    return NONE;
}

static void report_too_early(const struct watch *x, const struct event *e) {
    uint32_t before = find_continued(x, e);
    enum watch_rule rule = before == NONE ? RULE_RESUMABLE : RULE_BOOKMARKABLE;
    struct buffer why = begin_why(x, e);
    if (before == NONE)
        buffer_printf(&why, ", but asked for revision %" PRId64 " and later", x->answer.from);
    else
        buffer_printf(&why,
                      ", which was missing from operation %u, although that operation claimed to be complete up to "
                      "revision %" PRId64,
                      before, x->answer.from - 1);
    watches_violate(x->w, rule, (const uint32_t[]){before, x->op}, 2, &why);
}

static void report_event(const struct watch *x, const struct event *e, enum watch_rule rule, const char *what) {
    struct buffer why = begin_why(x, e);
    buffer_printf(&why, "%s", what);
    watches_violate(x->w, rule, &x->op, 1, &why);
}

/* `what` is about to be completed by the revision that the stream had reached. */
static void report_stream(const struct watch *x, enum watch_rule rule, struct buffer *what) {
    const struct answer *before = &x->w->answers[x->answer.before];
    buffer_printf(what, ", but operation %u of the same stream had reached revision %" PRId64, before->op,
                  before->upto);
    watches_violate(x->w, rule, (const uint32_t[]){before->op, x->op}, 2, what);
}

static void report_behind_stream(const struct watch *x, const struct event *e) {
    const struct answer *before = &x->w->answers[x->answer.before];
    struct buffer why = begin_why(x, e);
    struct event last = {.revision = INT64_MIN};
    if (before->events.size) (void)event_read(x->w->h, before, before->events.size - 1, &last);
    enum watch_rule rule = !lacks(x->w->h, before, e)     ? RULE_UNIQUE
                           : e->revision == last.revision ? RULE_ATOMIC
                           : e->revision < last.revision  ? RULE_ORDERED
                                                          : RULE_BOOKMARKABLE;
    report_stream(x, rule, &why);
}

/* Does it fit the request, and stand in its place? */
static bool event_fits(const struct watch *x, const struct event *e, int64_t before) {
    if (!scope_has(x->w->h, &x->answer.scope, e->key))
        report_event(x, e, RULE_FILTERABLE, ", a key that it does not watch");
    else if (e->revision < before)
        report_event(x, e, RULE_ORDERED, " after a later revision");
    else if (x->answer.before != NONE && e->revision <= x->w->answers[x->answer.before].upto)
        report_behind_stream(x, e);
    else if (e->revision < x->answer.from)
        report_too_early(x, e);
    else if (e->revision > x->answer.upto)
        report_event(x, e, RULE_BOOKMARKABLE, ", which is later than the last revision that it covers");
    return !x->w->decided;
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
static void report_contradiction(const struct watch *x, const struct event *e, const struct revision *r,
                                 const struct change *c) {
    if (!c && e->value.kind == VALUE_NIL && doubt_removal(x->w, r->op, e->key)) return;
    struct buffer why = begin_why(x, e);
    uint32_t other = r->op != NONE ? r->op : c->watch;
    if (r->op != NONE)
        buffer_printf(&why, ", but operation %u made that revision", r->op);
    else
        buffer_printf(&why, ", but operation %u returned another change of that key", other);
    watches_violate(x->w, RULE_RELIABLE, (const uint32_t[]){other, x->op}, 2, &why);
}

static void read_event(const struct watch *x, const struct event *e) {
    struct watches *w = x->w;
    uint32_t key = key_number(&w->keys, e->key), revision = revision_of(w, e->revision, x->op);
    if (key == NONE || revision == NONE) return;
    uint32_t found = change_find(w, revision, key);
    const struct revision *r = &w->revisions[revision];
    struct change *c = found == NONE ? NULL : &w->changes[found];
    if (c && c->last_seen == x->op) {
        report_event(x, e, RULE_UNIQUE, " twice");
    } else if (c ? !history_value_equal(w->h, c->value, e->value)
                 : r->op != NONE && (e->value.kind != VALUE_NIL || !may_sweep(w, r->op, key))) {
        report_contradiction(x, e, r, c);
    } else if (c) {
        c->last_seen = x->op;
    } else {
        (void)change_add(w, revision, key, e->value, x->op);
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

static void judge_refusal(const struct watch *x) {
    const struct answer *a = &x->answer;
    uint32_t compaction = NONE;
    struct buffer why = {0};
    if (a->has_compacted && a->compacted < a->from) {
        buffer_printf(&why,
                      "operation %u was refused, although only revisions up to %" PRId64 " were gone, and not %" PRId64,
                      x->op, a->compacted, a->from);
    } else if (may_be_compacted(x->w, x->op, a->from)) {
        return;
    } else if (!x->w->compacts || upkeep_has_compacted(x->w->h, x->op)) {
        x->w->refusals_open++;
    } else {
        compaction = any_compaction(x->w);
        buffer_printf(&why, "operation %u was refused, but no compaction of revision %" PRId64 " had been attempted",
                      x->op, a->from);
    }
    if (why.size) watches_violate(x->w, RULE_COMPACTED, (const uint32_t[]){compaction, x->op}, 2, &why);
}

static void read_watch(struct watches *w, const struct answer *a) {
    struct watch x = {.w = w, .op = a->op, .answer = *a};
    struct event e = {.revision = INT64_MIN};
    char digits[24];
    if (a->refused) judge_refusal(&x);
    for (uint32_t i = 0; i < a->events.size && !watches_stop(w) && !budget_spent_by(&w->budget, 16 + e.value.size);
         i++) {
        int64_t before = e.revision;
        w->events_count++;
        if (!event_read(w->h, a, i, &e)) {
            watches_unfit(w, a->op, "returned an event that is not a list [revision, key, value]");
        } else if (event_fits(&x, &e, before)) {
            read_event(&x, &e);
            w->details_count += e.previous.kind != VALUE_NIL || e.created.kind != VALUE_NIL;
            if (a->guessed && key_text(w->h, e.key, digits).size > a->scope.key.size)
                w->is_prefix[w->h->key[a->op]] = true;
        }
    }
    if (watches_stop(w) || a->refused || a->before == NONE || a->upto >= w->answers[a->before].upto) return;
    struct buffer why = {0};
    buffer_printf(&why, "operation %u reported progress up to revision %" PRId64, a->op, a->upto);
    report_stream(&x, RULE_BOOKMARKABLE, &why);
}

void watches_read_events(struct watches *w) {
    w->is_prefix = memory_zeros(&w->memory, w->h->strings.count, sizeof *w->is_prefix);
    for (uint32_t i = 0; i < w->watches_count && !watches_stop(w) && !budget_spent(&w->budget); i++)
        read_watch(w, &w->answers[i]);
}
