/* Watches: which keys and revisions each operation asks for. */
#include "checkers/streams/watch_internal.h"

#include <inttypes.h>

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
    if (s->kind != SCOPE_RANGE) return s->kind == SCOPE_KEY ? bytes_equal(text, s->key) : begins_with(text, s->key);
    bool endless = s->end.size == 1 && s->end.data[0] == 0; /* etcd's convention */
    return order_texts(text, s->key) >= 0 && (endless || order_texts(text, s->end) < 0);
}

bool has_only_fields(const struct history *h, struct value map, const char *const *names) {
    for (uint32_t i = 0; i < map.size; i++) {
        struct value pair = h->pool[map.first + i];
        const char *const *name = names;
        if (!is_pair(pair)) return false;
        while (*name && !history_value_is(h, h->pool[pair.first], *name)) name++;
        if (!*name) return false;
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
    if (a->refused) return NULL;
    a->events = second;
    return history_integer(h, first, &a->upto) && (second.kind == VALUE_LIST || second.kind == VALUE_NIL) ? NULL
                                                                                                          : wrong;
}

static int64_t revision_after(int64_t revision) {
    return revision + (revision < INT64_MAX);
}

/* `last` is the last answer that the process got, or NULL. Returns why the watch is malformed, or NULL. */
static const char *answer_read(struct watches *w, struct answer *a, const struct answer *last) {
    static const char *const fields[] = {"revision", "prefix", "end", "continues", NULL};
    const struct history *h = w->h;
    struct value request = h->argument[a->op], from = request;
    bool says_keys = history_field(h, request, "prefix").kind != VALUE_NIL;
    bool continues = history_value_is(h, history_field(h, request, "continues"), "true");
    if (request.kind == VALUE_LIST && !has_only_fields(h, request, fields))
        return "has an argument that is not understood";
    if (request.kind == VALUE_LIST) from = history_field(h, request, "revision");
    if (from.kind != VALUE_NIL && !history_integer(h, from, &a->from)) return "names no first revision";
    const char *wrong = result_read(h, a);
    if (wrong) return wrong;
    a->scope = scope_of(h, a->op, w->plain_keys != KEYS_EXACT || !*history_text(h, h->key[a->op]));
    a->guessed = w->plain_keys == KEYS_GUESS && !says_keys && a->scope.kind == SCOPE_PREFIX && a->scope.key.size;
    bool follows = last && !last->refused && h->key[last->op] == h->key[a->op];
    if (continues && !follows) return "continues a stream, but the last watch of its process is not of this key";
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
    return NULL;
}

void watches_read_answers(struct watches *w) {
    const struct history *h = w->h;
    struct map64 by_process = {0};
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
        const char *wrong = answer_read(w, a, fresh ? NULL : &w->answers[*last]);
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
    return is_sweep(w, op) && scope_has(w->h, &s, w->keys.keys[key]);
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
