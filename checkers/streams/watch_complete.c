/* Watches: where the sequence of changes is known to be complete, the removals that follow from that, and whether
 * each watch returned all changes that it had to.
 *
 * Earlier steps have shown that what a watch returned is a part of the sequence, within the revisions and keys that
 * it asked for. So it is enough to count. One pass over the sequence counts changes by key, and each watch looks at
 * the count before and after its range. The keys are sorted by their text, so that a prefix is a range of them, and
 * their counts are in a Fenwick tree (1994). */
#include "checkers/streams/watch_internal.h"

static struct bytes text_of(const struct watches *w, uint32_t key, char digits[24]) {
    return key_text(w->h, w->keys.values[key], digits);
}

static bool is_lower_key(const void *context, uint32_t a, uint32_t b) {
    char digits_a[24], digits_b[24];
    return text_order(text_of(context, a, digits_a), text_of(context, b, digits_b)) < 0;
}

bool key_counts_make(struct key_counts *c, struct watches *w) {
    uint32_t count = w->keys.count;
    *c = (struct key_counts){.w = w};
    c->keys = memory_indexes(&w->memory, count);
    c->rank_of_key = memory_take(&w->memory, count, sizeof *c->rank_of_key);
    c->tree = memory_zeros(&w->memory, count, sizeof *c->tree);
    if (w->budget.state != BUDGET_LEFT) return false;
    if (!sort_numbers(c->keys, count, is_lower_key, w, &w->budget)) return false;
    for (uint32_t i = 0; i < count; i++) c->rank_of_key[c->keys[i]] = i;
    return true;
}

/* The keys of a scope follow all lower ones. */
struct span keys_in(const struct key_counts *c, const struct scope *scope) {
    const struct element_table *t = &c->w->keys;
    char digits[24];
    BISECT(uint32_t, begin, 0, t->count, text_order(text_of(c->w, c->keys[begin], digits), scope->key) < 0);
    BISECT(uint32_t, end, begin, t->count, scope_has(t->h, scope, t->values[c->keys[end]]));
    return (struct span){begin, end};
}

void key_count(struct key_counts *c, uint32_t key, int32_t by) {
    for (uint32_t at = c->rank_of_key[key] + 1; at <= c->w->keys.count; at += at & -at) c->tree[at] += (uint32_t)by;
}

static uint32_t counted_below(const struct key_counts *c, uint32_t rank) {
    uint32_t sum = 0;
    for (uint32_t at = rank; at > 0; at -= at & -at) sum += c->tree[at];
    return sum;
}

uint32_t keys_counted(const struct key_counts *c, struct span keys) {
    return counted_below(c, keys.end) - counted_below(c, keys.begin);
}

static bool covers_earlier(const void *context, uint32_t a, uint32_t b) {
    const struct answer *answers = context;
    return answers[a].from < answers[b].from;
}

static bool sort_answers(struct watches *w) {
    if (w->answers_by_from) return true;
    w->answers_by_from = memory_indexes(&w->memory, w->watches_count);
    if (!w->answers_by_from) return false;
    return sort_numbers(w->answers_by_from, w->watches_count, covers_earlier, w->answers, &w->budget);
}

/* Does the watch certainly include all keys of the scope? */
static bool covers(const struct watches *w, const struct answer *a, const struct scope *s) {
    const struct scope *own = &a->scope;
    bool same_key = bytes_equal(own->key, s->key);
    if (a->refused) return false;
    if (same_key && own->kind == s->kind && bytes_equal(own->end, s->end)) return true;
    if (own->kind != SCOPE_PREFIX || !text_begins_with(s->key, own->key)) return false;
    if (s->kind == SCOPE_RANGE && !text_begins_with(s->end, own->key)) return false;
    return !a->guessed || same_key || w->is_prefix[w->h->key[a->op]];
}

/* Returns the acknowledged operation that made the revision, or NONE. */
static uint32_t acknowledged_maker(const struct watches *w, int64_t number) {
    const uint64_t *found = map64_get(&w->by_number, (uint64_t)number);
    uint32_t op = found ? w->revisions[*found].op : NONE;
    return op != NONE && w->h->status[op] == OP_OK ? op : NONE;
}

int64_t known_up_to(struct watches *w, const struct scope *s, int64_t from, int64_t wanted, uint32_t *ops) {
    int64_t reached = from - (from > INT64_MIN);
    const struct answer *best = nullptr;
    uint32_t i = 0, count = 0;
    while (reached < wanted && !budget_spent(&w->budget) && sort_answers(w)) {
        for (; i < w->watches_count && !budget_spent(&w->budget); i++) {
            const struct answer *a = &w->answers[w->answers_by_from[i]];
            if (a->from > reached + 1) break;
            if ((!best || a->upto > best->upto) && covers(w, a, s)) best = a;
        }
        bool watched = best && best->upto > reached;
        uint32_t op = watched ? best->op : acknowledged_maker(w, reached + 1);
        bool empty_store = reached == 0 && w->candidates_count == 0; /* etcd begins at revision 1 */
        if (op == NONE && !empty_store) break;
        ops[count++ % WITNESSES_MAX] = op;
        reached = watched ? best->upto : reached + 1;
    }
    return reached;
}

bool is_known_since(struct watches *w, uint32_t key, uint32_t change, int64_t wanted, uint32_t *ops) {
    char digits[24];
    struct scope s = {.kind = SCOPE_KEY, .key = key_text(w->h, w->keys.values[key], digits)};
    int64_t since = change == NONE ? w->first_possible : w->revisions[w->changes[change].revision].number;
    if (change != NONE && since >= wanted) return true;
    return known_up_to(w, &s, since + (change != NONE), wanted, ops) >= wanted;
}

bool may_change_unseen(struct watches *w, uint32_t key, struct value value) {
    if (pair_find(&w->pairs, key, value) != NONE) return true;
    return value.kind == VALUE_NIL && (w->unknown_sweeps_count || map64_get(&w->mortal, key));
}

/* A sweep certainly removed a key only if the key certainly existed. */
static void sweep_key(struct watches *w, uint32_t revision, uint32_t key, uint32_t latest) {
    uint32_t ops[WITNESSES_MAX];
    if (latest == NONE || w->changes[latest].value.kind == VALUE_NIL || change_find(w, revision, key) != NONE) return;
    bool old = w->revisions[w->changes[latest].revision].op == NONE;
    if ((old || may_change_unseen(w, key, VALUE_OF_NIL)) &&
        !is_known_since(w, key, latest, w->revisions[revision].number - 1, ops))
        return;
    (void)change_add(w, revision, key, VALUE_OF_NIL, NONE);
}

static void sweep(struct watches *w, const struct key_counts *sorted, uint32_t revision, const uint32_t *latest) {
    const struct history *h = w->h;
    uint32_t op = w->revisions[revision].op;
    if (w->roles[h->f[op]] == ROLE_REMOVE) {
        struct scope s = scope_of(h, op, false);
        for (struct span keys = keys_in(sorted, &s); keys.begin < keys.end && !budget_spent(&w->budget); keys.begin++)
            sweep_key(w, revision, sorted->keys[keys.begin], latest[sorted->keys[keys.begin]]);
        return;
    }
    for (uint32_t i = 0; i < h->argument[op].size && !budget_spent(&w->budget); i++) {
        const struct value *pair = &h->pool[h->pool[h->argument[op].first + i].first];
        uint32_t key = key_number(&w->keys, pair[0]);
        if (pair[1].kind == VALUE_NIL) sweep_key(w, revision, key, latest[key]);
    }
}

void watches_sweep(struct watches *w, const uint32_t *ranks) {
    struct key_counts sorted;
    if (!w->sweeps) return;
    uint32_t *latest = memory_nones(&w->memory, w->keys.count, sizeof *latest);
    if (!key_counts_make(&sorted, w)) return;
    for (uint32_t rank = 0; rank < w->revisions_count && !budget_spent(&w->budget); rank++) {
        const struct revision *r = &w->revisions[ranks[rank]];
        if (r->op != NONE && is_sweep(w, r->op)) sweep(w, &sorted, ranks[rank], latest);
        for (uint32_t c = r->first; c != NONE; c = w->changes[c].next) latest[w->changes[c].key] = c;
    }
}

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
    const struct scope *last = nullptr;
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

static void report_missing(struct watches *w, const struct answer *a, const struct change *missing, bool partly) {
    const struct revision *r = &w->revisions[missing->revision];
    if (partly)
        buffer_printf(&w->why, "operation %u did not return all changes of one revision: it lacks", a->op);
    else
        buffer_printf(&w->why, "operation %u returned the changes from revision %" PRId64 " to %" PRId64 ", but not",
                      a->op, a->from, a->upto);
    watches_violate(w, partly ? RULE_ATOMIC : RULE_RELIABLE, OPS(a->op, r->op, witness_of(w, r)), " %s%s",
                    show_known_change(w, missing).text,
                    r->op == NONE ? "" : show(", which operation %u made", r->op).text);
    result_cause(w->out, missing->value.kind == VALUE_NIL ? CAUSE_MISSED_DELETION : CAUSE_MISSED_WRITE, "");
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
        const struct change *missing = nullptr;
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
        report_missing(w, &a, missing, partly);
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
