/* Watches: does each list of keys agree with the sequence of changes?
 *
 * One pass over the sequence knows the latest change of each key, and counts the keys that exist. A list is right if
 * all its keys are, and if there are as many as exist. If it is not, the sequence may lack a change that nobody saw:
 * the list is wrong only if all changes from the first revision on are known. */
#include "checkers/streams/watch_internal.h"

struct listing {
    struct watches *w;
    struct key_counts existing;
    uint32_t *latest;     /* change of each key; NONE */
    uint32_t *listed;     /* the list that had the key last */
    struct map64 shown;   /* by prefix: the revision up to which all changes are known */
    uint64_t shown_bytes; /* claimed */
};

static bool request_read(const struct history *h, uint32_t op, struct list *l) {
    struct value request = h->argument[op];
    *l = (struct list){.op = op, .scope = scope_of(h, op, true), .count = -1};
    l->detailed = request.kind == VALUE_LIST && request.size;
    if (!l->detailed) return true;
    struct value revision = history_field(h, request, "revision"), limit = history_field(h, request, "limit");
    l->keys_only = history_value_is(h, history_field(h, request, "keys-only"), "true");
    l->linearizable = history_value_is(h, history_field(h, request, "linearizable"), "true");
    return has_only_fields(h, request, "prefix end revision limit keys-only linearizable") &&
           (revision.kind == VALUE_NIL || history_integer(h, revision, &l->revision)) &&
           (limit.kind == VALUE_NIL || history_integer(h, limit, &l->limit));
}

static bool list_read(struct watches *w, uint32_t op, struct list *l) {
    const struct history *h = w->h;
    struct value result = h->result[op];
    int64_t changed;
    if (result.kind != VALUE_LIST || result.size < 2 || result.size > 3) return false;
    struct value pairs = l->pairs = h->pool[result.first + 1];
    if (!history_integer(h, h->pool[result.first], &l->current)) return false;
    if (result.size == 3 && !history_integer(h, h->pool[result.first + 2], &l->count)) return false;
    if (pairs.kind != VALUE_LIST && pairs.kind != VALUE_NIL) return false;
    if (l->revision <= 0) l->revision = l->current;
    for (uint32_t i = 0; i < pairs.size && !budget_spent(&w->budget); i++) {
        struct value pair = h->pool[pairs.first + i];
        if (pair.kind != VALUE_LIST || pair.size < 2 || pair.size > 3) return false;
        if (h->pool[pair.first + 1].kind == VALUE_NIL && !l->keys_only) return false;
        if (pair.size == 3 && !history_integer(h, h->pool[pair.first + 2], &changed)) return false;
        if (key_number(&w->keys, h->pool[pair.first]) == NONE) return false;
    }
    return true;
}

void watches_read_lists(struct watches *w) {
    const struct history *h = w->h;
    struct list l;
    for (uint32_t op = 0; op < h->count && !watches_stop(w) && !budget_spent(&w->budget); op++) {
        if (w->roles[h->f[op]] != ROLE_LIST || h->status[op] != OP_OK) continue;
        if (!request_read(h, op, &l))
            watches_unfit(w, op, "has an argument that is not understood");
        else if (!list_read(w, op, &l))
            watches_unfit(w, op, "did not return [revision, [[key, value], ...]]");
        else if (BUDGET_ROOM(&w->budget, w->lists, w->lists_count, w->lists_capacity))
            w->lists[w->lists_count++] = l;
    }
}

static bool is_shown(struct listing *l, const struct list *list) {
    struct watches *w = l->w;
    uint32_t ops[WITNESSES_MAX];
    bool fresh;
    if (list->scope.kind != SCOPE_PREFIX)
        return known_up_to(w, &list->scope, w->first_possible, list->revision, ops) >= list->revision;
    uint64_t *upto = map_put(&l->shown, w->h->key[list->op], &fresh, &w->budget, &l->shown_bytes);
    if (!upto || w->budget.state != BUDGET_LEFT) return false;
    if (fresh) *upto = (uint64_t)known_up_to(w, &list->scope, w->first_possible, INT64_MAX, ops);
    return (int64_t)*upto >= list->revision && w->budget.state == BUDGET_LEFT;
}

static void begin_why(struct watches *w, const struct list *list, const char *without, uint32_t key,
                      struct value value) {
    buffer_printf(&w->why, "operation %u listed the keys at revision %" PRId64 " with%s %s", list->op, list->revision,
                  without, show_value(w->h, w->keys.values[key]).text);
    if (value.kind != VALUE_NIL) buffer_printf(&w->why, " = %s", show_value(w->h, value).text);
}

/* `listed` is the value that the list has for the key; NIL: none. */
static void report_inconsistent(struct listing *l, const struct list *list, uint32_t key, struct value listed) {
    struct watches *w = l->w;
    uint32_t ops[WITNESSES_MAX + 2];
    memset(ops, 0xff, sizeof ops);
    (void)known_up_to(w, &list->scope, w->first_possible, list->revision, ops);
    const struct change *c = l->latest[key] == NONE ? nullptr : &w->changes[l->latest[key]];
    ops[WITNESSES_MAX] = c ? w->revisions[c->revision].op : NONE;
    ops[WITNESSES_MAX + 1] = list->op;
    begin_why(w, list, l->listed[key] != list->op ? "out" : "", key, listed);
    if (c)
        watches_violate(w, RULE_CONSISTENT, ops, WITNESSES_MAX + 2, ", but the latest change of that key is %s",
                        show_known_change(w, c).text);
    else
        watches_violate(w, RULE_CONSISTENT, ops, WITNESSES_MAX + 2, ", but no watch returned a change of that key");
}

static void report_entry(struct listing *l, const struct list *list, enum watch_rule rule, uint32_t key,
                         struct value value, const char *what) {
    begin_why(l->w, list, "", key, value);
    watches_violate(l->w, rule, OPS(list->op), "%s", what);
}

/* A key that exists, but is not in the list. */
static uint32_t find_missing(const struct listing *l, const struct list *list, struct span keys) {
    for (uint32_t rank = keys.begin; rank < keys.end; rank++) {
        uint32_t key = l->existing.keys[rank], latest = l->latest[key];
        if (latest != NONE && l->w->changes[latest].value.kind != VALUE_NIL && l->listed[key] != list->op) return key;
    }
    return NONE;
}

/* Is the entry [key, value] or [key, value, revision] the latest change of its key? */
static bool is_latest(const struct listing *l, const struct list *list, uint32_t key, struct value entry) {
    const struct history *h = l->w->h;
    const struct change *c = l->latest[key] == NONE ? nullptr : &l->w->changes[l->latest[key]];
    int64_t changed;
    if (!c || c->value.kind == VALUE_NIL) return false;
    if (entry.size == 3 && history_integer(h, h->pool[entry.first + 2], &changed) &&
        changed != l->w->revisions[c->revision].number)
        return false;
    return list->keys_only || history_value_equal(h, c->value, h->pool[entry.first + 1]);
}

/* `existing` is the number of keys in the scope, or NONE if the list contradicts itself. */
static void report_count(struct watches *w, const struct list *list, uint32_t existing) {
    buffer_printf(&w->why, "operation %u listed %u key%s at revision %" PRId64, list->op, list->pairs.size,
                  plural(list->pairs.size), list->revision);
    if (list->limit > 0) buffer_printf(&w->why, " with the limit %" PRId64, list->limit);
    if (list->count >= 0) buffer_printf(&w->why, ", but counted %" PRId64, list->count);
    if (existing != NONE) buffer_printf(&w->why, "; there were %u", existing);
    watches_violate(
        w, RULE_CONSISTENT, OPS(list->op), "%s",
        list->revision > list->current ? show("; the store was only at revision %" PRId64, list->current).text : "");
}

static bool contradicts_itself(const struct list *list) {
    int64_t total = list->count >= 0 ? list->count : list->pairs.size;
    return list->revision > list->current ||
           list->pairs.size != (list->limit > 0 && list->limit < total ? list->limit : total);
}

static void judge_list(struct listing *l, const struct list *list) {
    struct watches *w = l->w;
    const struct history *h = w->h;
    struct span keys = keys_in(&l->existing, &list->scope);
    uint32_t wrong = NONE, next = 0, existing = keys_counted(&l->existing, keys);
    struct value listed = VALUE_OF_NIL;
    for (uint32_t i = 0; i < list->pairs.size && !budget_spent(&w->budget); i++) {
        struct value entry = h->pool[list->pairs.first + i];
        const struct value *pair = &h->pool[entry.first];
        uint32_t key = key_number(&w->keys, pair[0]), rank = l->existing.rank_of_key[key];
        if (rank < keys.begin || rank >= keys.end)
            report_entry(l, list, RULE_FILTERABLE, key, pair[1], ", a key that it did not ask for");
        else if (l->listed[key] == list->op)
            report_entry(l, list, RULE_UNIQUE, key, pair[1], " and the same key again");
        else if (list->detailed && rank < next)
            report_entry(l, list, RULE_ORDERED, key, pair[1], " after a greater key");
        if (w->decided) return;
        l->listed[key] = list->op;
        next = rank + 1;
        if (wrong != NONE || is_latest(l, list, key, entry)) continue;
        wrong = key;
        listed = pair[1];
    }
    if (contradicts_itself(list)) report_count(w, list, NONE);
    if (watches_stop(w)) return;
    if (list->limit > 0 && list->pairs.size == list->limit) keys.end = next;
    bool complete = list->pairs.size == keys_counted(&l->existing, keys);
    if (wrong == NONE && complete && (list->count < 0 || list->count == existing)) return;
    if (!is_shown(l, list))
        w->lists_open++;
    else if (wrong == NONE && complete)
        report_count(w, list, existing);
    else
        report_inconsistent(l, list, wrong == NONE ? find_missing(l, list, keys) : wrong, listed);
}

static void apply(struct listing *l, const struct revision *r) {
    const struct change *changes = l->w->changes;
    for (uint32_t c = r->first; c != NONE && !budget_spent(&l->w->budget); c = changes[c].next) {
        uint32_t *latest = &l->latest[changes[c].key];
        bool existed = *latest != NONE && changes[*latest].value.kind != VALUE_NIL;
        bool exists = changes[c].value.kind != VALUE_NIL;
        if (exists != existed) key_count(&l->existing, changes[c].key, exists ? 1 : -1);
        *latest = c;
    }
}

static bool is_earlier_list(const void *context, uint32_t a, uint32_t b) {
    const struct list *lists = context;
    return lists[a].revision < lists[b].revision;
}

void watches_judge_lists(struct watches *w, const uint32_t *ranks) {
    struct listing l = {.w = w};
    uint32_t *order = memory_indexes(&w->memory, w->lists_count), rank = 0;
    l.latest = memory_nones(&w->memory, w->keys.count, sizeof *l.latest);
    l.listed = memory_nones(&w->memory, w->keys.count, sizeof *l.listed);
    if (w->lists_count == 0 || w->budget.state != BUDGET_LEFT || !key_counts_make(&l.existing, w)) return;
    if (!sort_numbers(order, w->lists_count, is_earlier_list, w->lists, &w->budget)) return;
    for (uint32_t i = 0; i < w->lists_count && !watches_stop(w) && !budget_spent(&w->budget); i++) {
        const struct list *list = &w->lists[order[i]];
        for (; rank < w->revisions_count && w->revisions[ranks[rank]].number <= list->revision; rank++)
            apply(&l, &w->revisions[ranks[rank]]);
        if (!watches_stop(w)) judge_list(&l, list);
    }
    map64_free(&l.shown);
}
