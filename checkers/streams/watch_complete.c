/* Watches: did each return all changes that it had to?
 *
 * What a watch returned is by now known to be a part of the sequence, in the range and with the prefix that it asked
 * for. So it is enough to count. One pass over the sequence counts changes by key, and each watch looks at the count
 * before and after its range. */
#include "checkers/streams/watch_internal.h"

#include <inttypes.h>

struct range { /* what a watch covers */
    const struct answer *answer;
    bool doubtful; /* the watch may not have asked for all these keys */
    struct span keys, revisions;
    uint32_t next_begun, next_ended; /* ranges whose revisions begin, or end, at the same rank */
    uint32_t changes;                /* that fit */
};

struct counting {
    struct watches *w;
    const uint32_t *ranks; /* revisions in order */
    struct key_counts counts;
    struct range *ranges;
    uint32_t ranges_count;
    uint32_t *begun, *ended; /* by rank of a revision: the first range */
};

/* How many revisions are lower. */
static uint32_t rank_of_revision(const struct counting *c, int64_t number) {
    BISECT(uint32_t, at, 0, c->w->revisions_count, c->w->revisions[c->ranks[at]].number < number);
    return at;
}

static void add_range(struct counting *c, const struct answer *a, struct span keys, bool doubtful) {
    struct range r = {.answer = a, .doubtful = doubtful, .keys = keys};
    if (a->from > a->upto) return;
    r.revisions.begin = rank_of_revision(c, a->from);
    r.revisions.end = a->upto == INT64_MAX ? c->w->revisions_count : rank_of_revision(c, a->upto + 1);
    r.next_begun = c->begun[r.revisions.begin];
    r.next_ended = c->ended[r.revisions.end];
    c->begun[r.revisions.begin] = c->ended[r.revisions.end] = c->ranges_count;
    c->ranges[c->ranges_count++] = r;
}

static void read_ranges(struct counting *c) {
    const struct watches *w = c->w;
    const struct history *h = w->h;
    struct span keys = {0, 0};
    const struct scope *last = NULL;
    for (const struct answer *a = w->answers; a < w->answers + w->watches_count && !budget_spent(&c->w->budget); a++) {
        if (a->refused) continue;
        if (!last || last->kind != a->scope.kind || last->kind == SCOPE_RANGE || last->key.data != a->scope.key.data)
            keys = keys_in(&c->counts, &a->scope);
        last = &a->scope;
        struct span one = {0, 0};
        if (a->guessed && !w->is_prefix[h->key[a->op]])
            one = keys_in(&c->counts, &(struct scope){.kind = SCOPE_KEY, .key = a->scope.key});
        if (one.begin < one.end) add_range(c, a, one, false);
        add_range(c, a, keys, one.begin < one.end);
    }
}

static void count_all(struct counting *c) {
    struct watches *w = c->w;
    for (uint32_t rank = 0; rank <= w->revisions_count; rank++) {
        for (uint32_t i = c->begun[rank]; i != NONE && !budget_spent(&w->budget); i = c->ranges[i].next_begun)
            c->ranges[i].changes -= keys_counted(&c->counts, c->ranges[i].keys);
        for (uint32_t i = c->ended[rank]; i != NONE && !budget_spent(&w->budget); i = c->ranges[i].next_ended)
            c->ranges[i].changes += keys_counted(&c->counts, c->ranges[i].keys);
        if (rank == w->revisions_count) return;
        for (uint32_t i = w->revisions[c->ranks[rank]].first; i != NONE && !budget_spent(&w->budget);
             i = w->changes[i].next)
            key_count(&c->counts, w->changes[i].key, 1);
        if (w->budget.state != BUDGET_LEFT) return;
    }
}

/* A watch that tells that the revision was made, where that is not acknowledged. */
static uint32_t witness_of(const struct watches *w, const struct revision *r) {
    if (r->op != NONE && w->h->status[r->op] == OP_OK) return NONE;
    uint32_t c = r->first;
    while (c != NONE && w->changes[c].watch == NONE) c = w->changes[c].next;
    return c == NONE ? NONE : w->changes[c].watch;
}

static void report_missing(struct watches *w, uint32_t op, const struct answer *a, const struct change *missing,
                           bool partly) {
    const struct revision *r = &w->revisions[missing->revision];
    struct buffer why = {0};
    struct phrase change = show_change(w->h, r->number, w->keys.keys[missing->key], missing->value);
    if (partly)
        buffer_printf(&why, "operation %u did not return all changes of one revision: it lacks %s", op, change.text);
    else
        buffer_printf(&why, "operation %u returned the changes from revision %" PRId64 " to %" PRId64 ", but not %s",
                      op, a->from, a->upto, change.text);
    if (r->op != NONE) buffer_printf(&why, ", which operation %u made", r->op);
    watches_violate(w, partly ? RULE_ATOMIC : RULE_RELIABLE, (const uint32_t[]){op, r->op, witness_of(w, r)}, 3, &why);
}

static void find_missing(struct counting *c, const struct range *range) {
    struct watches *w = c->w;
    struct answer a = *range->answer;
    struct event e;
    for (uint32_t i = 0; i < a.events.size && event_read(w->h, &a, i, &e); i++) {
        uint32_t revision = w->revisions_count ? c->ranks[rank_of_revision(c, e.revision)] : 0;
        w->changes[change_find(w, revision, key_number(&w->keys, e.key))].last_seen = a.op;
    }
    for (uint32_t rank = range->revisions.begin; rank < range->revisions.end; rank++) {
        const struct change *missing = NULL;
        bool partly = false;
        for (uint32_t i = w->revisions[c->ranks[rank]].first; i != NONE; i = w->changes[i].next) {
            uint32_t key = c->counts.rank_of_key[w->changes[i].key];
            if (key < range->keys.begin || key >= range->keys.end) continue;
            if (w->changes[i].last_seen == a.op)
                partly = true;
            else
                missing = &w->changes[i];
        }
        if (!missing) continue;
        report_missing(w, a.op, &a, missing, partly);
        return;
    }
}

void watches_complete(struct watches *w, const uint32_t *ranks) {
    struct counting c = {.w = w, .ranks = ranks};
    c.ranges = memory_take(&w->memory, 2 * (uint64_t)w->watches_count, sizeof *c.ranges);
    c.begun = memory_nones(&w->memory, w->revisions_count, sizeof *c.begun);
    c.ended = memory_nones(&w->memory, w->revisions_count, sizeof *c.ended);
    if (!key_counts_make(&c.counts, w)) return;
    read_ranges(&c);
    count_all(&c);
    for (uint32_t i = 0; i < c.ranges_count && !watches_stop(w); i++) {
        const struct range *r = &c.ranges[i];
        if (r->changes == r->answer->events.size) continue;
        if (!r->doubtful)
            find_missing(&c, r);
        else if (!w->doubt.size)
            buffer_printf(&w->doubt,
                          "operation %u is complete if it watches one key (--model watch:keys=exact), but lacks "
                          "changes if it watches a prefix (--model watch:keys=prefix)",
                          r->answer->op);
    }
}
