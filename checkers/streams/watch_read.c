/* Watches: reads the operations. It finds the keys and revisions that each asks for, the changes that it requests,
 * and the revision that it made if it was acknowledged. */
#include "checkers/streams/watch_internal.h"

/*| @term watch-operations [checks/model-details]
 *| Further forms of the [operations](coordination.md#watches) of the `watch` model.
 *|
 *| - If the store has not reached the requested revision yet, `upto` can be lower than that revision.
 *| - If the store refuses the watch because it has compacted the revisions up to 4, record `["compacted", 4]`. Write
 *|   `null` for the number if the store does not report it.
 *| - An event that reports the removal of a key has the value `null`.
 *| - An event can also describe the key's previous state, with `null` for any part that you do not know: `[revision,
 *|   key, value, previous value, its revision, key is new]`.
 *| - A `list` can also return each key's revision, and the number of keys that matched before a limit was applied:
 *|   `[revision, [[key, value, its revision], ...], count]`.
 *|
 *| The value of a `watch`, `list` or `remove` can also be a map with these fields:
 *|
 *| - `prefix`, for all three: whether the key is a prefix. By default it is, except for `remove`.
 *| - `end`, for all three: the keys are a range that ends before this key.
 *| - `revision`, for `watch`, `list`: the revision at which a `watch` starts, or which a `list` reads.
 *| - `continues`, for `watch`: if it is `true`, this is the next response in the stream of the last `watch` of the
 *|   process.
 *| - `limit`, `keys-only`, for `list`: the largest number of keys to return, and whether to ignore their values.
 *| - `linearizable`, for `list`: if it is `true`, the result's revision must be the current one.
 *|
 *| If you use this map form for a `list`, harrow also checks that the returned keys are sorted.
 *|
 *| If your watches follow single keys and not prefixes, check with `--model watch:keys=exact`. Otherwise, harrow may
 *| not know whether a watch of `a` had to report a change of `ab`, and the verdict is then unknown.
 *|
 *| With the option `streams=yes`, you can leave out `"continues": true`. If a process gets a response with an `upto` of
 *| 8 and then watches from revision 9, harrow assumes that both operations belong to one stream. */

struct scope scope_of(const struct history *h, uint32_t op, bool prefix_by_default) {
    struct value prefix = history_field(h, h->argument[op], "prefix"), end = history_field(h, h->argument[op], "end");
    struct scope s = {.key = h->key[op] == NO_STRING ? bytes_of("", 0) : history_text_bytes(h, h->key[op])};
    if (end.kind == VALUE_STRING) s.end = history_text_bytes(h, end.string);
    bool is_prefix = prefix.kind == VALUE_NIL ? prefix_by_default : history_value_is(h, prefix, "true");
    s.kind = s.end.size ? SCOPE_RANGE : is_prefix ? SCOPE_PREFIX : SCOPE_KEY;
    return s;
}

bool scope_has(const struct history *h, const struct scope *s, struct value key) {
    char digits[24];
    struct bytes text = key_text(h, key, digits);
    if (s->kind != SCOPE_RANGE)
        return s->kind == SCOPE_KEY ? bytes_equal(text, s->key) : text_begins_with(text, s->key);
    bool endless = s->end.size == 1 && s->end.data[0] == 0; /* etcd's convention */
    return text_order(text, s->key) >= 0 && (endless || text_order(text, s->end) < 0);
}

bool has_only_fields(const struct history *h, struct value map, const char *names) {
    for (uint32_t i = 0; i < map.size; i++) {
        struct value pair = h->pool[map.first + i];
        if (!is_pair(pair) || word_index(names, step_name(h, pair)) == NONE) return false;
    }
    return true;
}

static const char *result_read(const struct history *h, struct answer *a) {
    static const char wrong[] = "did not return a pair [revision, events]";
    struct value result = h->result[a->op];
    if (!is_pair(result)) return wrong;
    struct value first = h->pool[result.first], second = h->pool[result.first + 1];
    a->refused = history_value_is(h, first, "compacted");
    a->has_compacted = a->refused && history_integer(h, second, &a->compacted);
    if (a->refused) return nullptr;
    a->events = second;
    return history_integer(h, first, &a->upto) && (second.kind == VALUE_LIST || second.kind == VALUE_NIL) ? nullptr
                                                                                                          : wrong;
}

static int64_t revision_after(int64_t revision) {
    return revision + (revision < INT64_MAX);
}

/* `last` is the last answer that the process got, or NULL. Returns why the watch is malformed, or NULL. */
static const char *answer_read(struct watches *w, struct answer *a, const struct answer *last) {
    const struct history *h = w->h;
    struct value request = h->argument[a->op], from = request;
    bool says_keys = history_field(h, request, "prefix").kind != VALUE_NIL;
    bool continues = history_value_is(h, history_field(h, request, "continues"), "true");
    if (request.kind == VALUE_LIST && !has_only_fields(h, request, "revision prefix end continues"))
        return "has an argument that is not understood";
    if (request.kind == VALUE_LIST) from = history_field(h, request, "revision");
    if (from.kind != VALUE_NIL && !history_integer(h, from, &a->from)) return "names no first revision";
    const char *wrong = result_read(h, a);
    if (wrong) return wrong;
    a->scope = scope_of(h, a->op, w->plain_keys != KEYS_EXACT || !*history_text(h, h->key[a->op]));
    a->guessed = w->plain_keys == KEYS_GUESS && !says_keys && a->scope.kind == SCOPE_PREFIX && a->scope.key.size;
    bool follows = last && !last->refused && h->key[last->op] == h->key[a->op];
    if (continues && !follows) return "continues a stream, but the last watch of its client is not of this key";
    int64_t next = follows && last->upto >= last->from ? revision_after(last->upto) : follows ? last->from : 0;
    if (continues || (follows && w->streams && a->from == next)) {
        a->before = (uint32_t)(last - w->answers);
        a->scope = last->scope;
        a->guessed = last->guessed;
        a->from = next;
    } else if (a->from == 0 && !a->refused) { /* from now on: only the answer shows when that was */
        struct event e;
        a->from = a->events.size && event_read(h, a, 0, &e) ? e.revision : revision_after(a->upto);
    } else if (w->recorded && follows && a->from == next && !a->refused && a->upto < last->upto && !w->hinted) {
        w->hinted = true;
        result_caveat(w->out,
                      "operation %u reports less progress than operation %u, which is a violation if both are "
                      "of one stream (--model watch:streams=yes)",
                      a->op, last->op);
    }
    return nullptr;
}

void watches_read_answers(struct watches *w) {
    const struct history *h = w->h;
    struct map64 by_process = {};
    uint64_t claimed = 0, count = 0;
    for (uint32_t op = 0; op < h->count; op++) count += w->roles[h->f[op]] == ROLE_WATCH;
    w->answers = memory_take(&w->memory, count, sizeof *w->answers);
    for (uint32_t op = 0; op < h->count && !watches_stop(w) && !budget_spent(&w->budget); op++) {
        if (w->roles[h->f[op]] != ROLE_WATCH || h->status[op] != OP_OK) continue;
        bool fresh;
        uint64_t *last = map_put(&by_process, h->process[op], &fresh, &w->budget, &claimed);
        if (!last) break;
        struct answer *a = &w->answers[w->watches_count];
        *a = (struct answer){.op = op, .before = NONE};
        const char *wrong = answer_read(w, a, fresh ? nullptr : &w->answers[*last]);
        if (wrong) watches_unfit(w, op, wrong);
        *last = w->watches_count++;
    }
    map64_free(&by_process);
    budget_release(&w->budget, claimed);
}

/* Returns whether the put-all removes the key, or any key if that is NONE. */
static bool lists_removal(struct watches *w, uint32_t op, uint32_t key) {
    const struct history *h = w->h;
    struct value all = h->argument[op];
    for (uint32_t i = 0; i < list_size(all) && !budget_spent_by(&w->budget, 1); i++) {
        struct value pair = h->pool[all.first + i];
        if (!is_pair(pair) || h->pool[pair.first + 1].kind != VALUE_NIL) continue;
        if (key == NONE || key_number(&w->keys, h->pool[pair.first]) == key) return true;
    }
    return false;
}

bool is_sweep(struct watches *w, uint32_t op) {
    uint8_t role = w->roles[w->h->f[op]];
    if (role == ROLE_PUT_ALL) return lists_removal(w, op, NONE);
    return role == ROLE_REMOVE && w->h->argument[op].kind == VALUE_LIST && scope_of(w->h, op, false).kind != SCOPE_KEY;
}

bool may_sweep(struct watches *w, uint32_t op, uint32_t key) {
    if (w->roles[w->h->f[op]] == ROLE_PUT_ALL) return lists_removal(w, op, key);
    struct scope s = scope_of(w->h, op, false);
    return is_sweep(w, op) && scope_has(w->h, &s, w->keys.values[key]);
}

bool doubt_removal(struct watches *w, uint32_t op, struct value key) {
    if (w->plain_keys != KEYS_GUESS || w->roles[w->h->f[op]] != ROLE_REMOVE) return false;
    struct scope s = scope_of(w->h, op, true), one = {.kind = SCOPE_KEY, .key = s.key};
    if (w->h->argument[op].kind == VALUE_LIST || !scope_has(w->h, &s, key) || scope_has(w->h, &one, key)) return false;
    watches_unfit(
        w, op,
        "seems to have removed longer keys, too; give it the value {\"prefix\": true} if it removes a prefix, "
        "or {\"prefix\": false}");
    return true;
}

struct bytes key_text(const struct history *h, struct value key, char digits[24]) {
    if (key.kind == VALUE_STRING) return history_text_bytes(h, key.string);
    return bytes_of(digits, (size_t)snprintf(digits, 24, "%" PRId64, key.integer));
}

struct phrase show_change(const struct history *h, int64_t revision, struct value key, struct value value) {
    if (value.kind == VALUE_NIL)
        return show("the removal of %s in revision %" PRId64, show_value(h, key).text, revision);
    return show("%s = %s in revision %" PRId64, show_value(h, key).text, show_value(h, value).text, revision);
}

struct phrase show_known_change(const struct watches *w, const struct change *c) {
    return show_change(w->h, w->revisions[c->revision].number, w->keys.values[c->key], c->value);
}

static void note_mortal(struct watches *w, struct value key) {
    uint32_t number = key_number(&w->keys, key);
    bool fresh;
    if (number != NONE) (void)map_put(&w->mortal, number, &fresh, &w->budget, &w->mortal_bytes);
}

static bool visit_pairs(struct watches *w, uint32_t op, change_visitor *visit, void *context) {
    const struct history *h = w->h;
    struct value all = h->argument[op];
    if (all.kind != VALUE_LIST) return false;
    for (uint32_t i = 0; i < all.size; i++) {
        struct value pair = h->pool[all.first + i];
        if (pair.kind != VALUE_LIST || pair.size < 2 || pair.size > 3) return false;
        if (pair.size == 3 && h->status[op] != OP_FAIL) note_mortal(w, h->pool[pair.first]);
        uint32_t key = key_number(&w->keys, h->pool[pair.first]);
        struct value value = h->pool[pair.first + 1];
        if (key == NONE || (value.kind != VALUE_NIL && !visit(w, op, key, value, context))) return false;
    }
    return true;
}

bool changes_visit(struct watches *w, uint32_t op, change_visitor *visit, void *context) {
    const struct history *h = w->h;
    bool removes = w->roles[h->f[op]] == ROLE_REMOVE;
    if (w->roles[h->f[op]] == ROLE_PUT_ALL) return visit_pairs(w, op, visit, context);
    if (removes && is_sweep(w, op)) return true;
    if (h->key[op] == NO_STRING || (!removes && h->argument[op].kind == VALUE_NIL)) return false;
    uint32_t key = key_number(&w->keys, string_of(h->key[op]));
    return key != NONE && visit(w, op, key, removes ? VALUE_OF_NIL : h->argument[op], context);
}

uint32_t change_find(const struct watches *w, uint32_t revision, uint32_t key) {
    uint32_t first = w->revisions[revision].first;
    if (first == NONE || w->changes[first].key == key) return first;
    const uint64_t *change =
        w->changes[first].next == NONE ? nullptr : map64_get(&w->by_key, (uint64_t)revision << 32 | key);
    return change ? (uint32_t)*change : NONE;
}

uint32_t change_add(struct watches *w, uint32_t revision, uint32_t key, struct value value, uint32_t watch) {
    struct revision *r = &w->revisions[revision];
    uint32_t number = w->changes_count;
    if (!BUDGET_ROOM(&w->budget, w->changes, w->changes_count, w->changes_capacity)) return NONE;
    struct change c = {
        .revision = revision, .key = key, .next = NONE, .watch = watch, .last_seen = watch, .value = value};
    if (r->first == NONE) {
        r->first = number;
    } else {
        uint64_t place = (uint64_t)revision << 32 | key;
        uint64_t *change = map_put(&w->by_key, place, nullptr, &w->budget, &w->key_bytes);
        if (!change) return NONE;
        *change = number;
        c.next = w->changes[r->first].next;
        w->changes[r->first].next = number;
    }
    w->changes[w->changes_count++] = c;
    return number;
}

static bool add_acknowledged(struct watches *w, uint32_t op, uint32_t key, struct value value, void *revision) {
    const uint32_t *r = revision;
    return change_find(w, *r, key) == NONE && change_add(w, *r, key, value, NONE) != NONE;
}

static bool add_candidate(struct watches *w, uint32_t op, uint32_t key, struct value value, void *context) {
    uint32_t number = pair_number(&w->pairs, key, value), candidate = w->candidates_count;
    if (number == NONE || !BUDGET_ROOM(&w->budget, w->candidates, w->candidates_count, w->candidates_capacity))
        return false;
    if (!BUDGET_ROOM(&w->budget, w->contents, w->contents_count, w->contents_capacity)) return false;
    if (number == w->contents_count) w->contents[w->contents_count++] = (struct content){NONE, NONE, false};
    struct content *c = &w->contents[number];
    w->candidates[w->candidates_count++] = (struct candidate){op, NONE};
    if (c->last == NONE) {
        c->first = candidate;
    } else {
        if (w->candidates[c->last].op == op) return false; /* it names a key twice */
        c->repeated |=
            w->roles[w->h->f[op]] == ROLE_PUT_ALL || w->roles[w->h->f[w->candidates[c->last].op]] == ROLE_PUT_ALL;
        w->candidates[c->last].next = candidate;
    }
    c->last = candidate;
    return true;
}

static void read_acknowledged(struct watches *w, uint32_t op) {
    struct value made = w->h->result[op];
    if (made.kind == VALUE_NIL && w->roles[w->h->f[op]] == ROLE_REMOVE) return;
    bool with_ttl = w->roles[w->h->f[op]] == ROLE_REGISTER && is_pair(made);
    int64_t made_number;
    if (with_ttl && history_integer(w->h, w->h->pool[made.first + 1], &made_number)) made = w->h->pool[made.first];
    if (!history_integer(w->h, made, &made_number)) {
        watches_unfit(w, op, "returned no revision");
        return;
    }
    bool fresh;
    uint64_t *number = map_put(&w->by_number, (uint64_t)made_number, &fresh, &w->budget, &w->number_bytes);
    if (!number || !BUDGET_ROOM(&w->budget, w->revisions, w->revisions_count, w->revisions_capacity)) return;
    if (!fresh) {
        uint32_t other = w->revisions[*number].op;
        watches_violate(w, RULE_UNIQUE, OPS(other, op), "operations %u and %u both made revision %" PRId64, other, op,
                        made_number);
        return;
    }
    uint32_t revision = w->revisions_count++;
    *number = revision;
    w->revisions[revision] = (struct revision){.number = made_number, .op = op, .first = NONE, .known_by = op};
    if (!changes_visit(w, op, add_acknowledged, &revision))
        watches_unfit(w, op, "has an argument that is not understood");
}

static void read_compaction(struct watches *w, uint32_t op) {
    int64_t upto;
    w->compacts = true;
    if (w->h->status[op] == OP_FAIL) return;
    if (!history_integer(w->h, w->h->argument[op], &upto)) {
        watches_unfit(w, op, "names no revision");
        return;
    }
    if (!BUDGET_ROOM(&w->budget, w->compactions, w->compactions_count, w->compactions_capacity)) return;
    int64_t most = w->compactions_count ? w->compactions[w->compactions_count - 1].most : INT64_MIN;
    w->compactions[w->compactions_count++] = (struct compaction){w->invoked[op], upto > most ? upto : most};
}

static void read_get(struct watches *w, uint32_t op) {
    w->gets_count++;
    if (w->h->key[op] == NO_STRING)
        watches_unfit(w, op, "has no key");
    else
        (void)key_number(&w->keys, string_of(w->h->key[op]));
}

static void note_sweep(struct watches *w, uint32_t op) {
    w->sweeps = true;
    if (w->h->status[op] != OP_OK &&
        BUDGET_ROOM(&w->budget, w->unknown_sweeps, w->unknown_sweeps_count, w->unknown_sweeps_capacity))
        w->unknown_sweeps[w->unknown_sweeps_count++] = op;
}

void watches_read(struct watches *w) {
    const struct history *h = w->h;
    for (uint32_t op = 0; op < h->count && !watches_stop(w) && !budget_spent(&w->budget); op++) {
        uint8_t role = w->roles[h->f[op]];
        if (role == ROLE_COMPACT) read_compaction(w, op);
        if (role == ROLE_GET && h->status[op] == OP_OK) read_get(w, op);
        if (!role_changes_keys(role) || h->status[op] == OP_FAIL) continue;
        if (role == ROLE_REGISTER && h->key[op] != NO_STRING) note_mortal(w, string_of(h->key[op]));
        if (role != ROLE_PUT && is_sweep(w, op)) note_sweep(w, op);
        if (h->status[op] == OP_OK)
            read_acknowledged(w, op);
        else if (!changes_visit(w, op, add_candidate, nullptr))
            watches_unfit(w, op, "has an argument that is not understood");
    }
}
