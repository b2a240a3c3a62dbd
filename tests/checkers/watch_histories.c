/* The oracle of watches and the maker of their histories. Slow and plain on purpose. */
#include <stdlib.h>

#include "tests/checkers/stream_histories.h"

#define OPS_MAX 16u

static bool is(const struct history *h, uint32_t op, const char *name) {
    return strcmp(history_function_name(h, h->f[op]), name) == 0;
}

struct write {
    const char *key;
    int64_t value; /* 0: removed */
};
struct writes {
    struct write all[OPS_MAX];
    uint32_t count;
};

static struct writes writes_of(const struct history *h, uint32_t op) {
    struct writes w = {.count = 0};
    struct value x = h->argument[op];
    if (is(h, op, "put")) w.all[w.count++] = (struct write){history_text(h, h->key[op]), x.integer};
    if (is(h, op, "remove")) w.all[w.count++] = (struct write){history_text(h, h->key[op]), 0};
    for (uint32_t i = 0; is(h, op, "put-all") && i < x.size; i++) {
        const struct value *pair = &h->pool[h->pool[x.first + i].first];
        w.all[w.count++] = (struct write){history_text(h, pair[0].string), pair[1].integer};
    }
    return w;
}

static const struct value *event_at(const struct history *h, uint32_t op, uint32_t i) {
    struct value events = h->pool[h->result[op].first + 1];
    return &h->pool[h->pool[events.first + i].first];
}

static uint32_t events_count(const struct history *h, uint32_t op) {
    return h->pool[h->result[op].first + 1].kind == VALUE_LIST ? h->pool[h->result[op].first + 1].size : 0;
}

static bool is_refused(const struct history *h, uint32_t op) {
    return h->pool[h->result[op].first].kind == VALUE_STRING;
}

static bool has_prefix(const char *key, const char *prefix) {
    return strncmp(key, prefix, strlen(prefix)) == 0;
}

static bool has_event(const struct history *h, uint32_t op, int64_t revision, struct write w) {
    for (uint32_t i = 0; i < events_count(h, op); i++) {
        const struct value *e = event_at(h, op, i);
        if (e[0].integer == revision && strcmp(history_text(h, e[1].string), w.key) == 0 &&
            (e[2].kind == VALUE_NIL ? 0 : e[2].integer) == w.value)
            return true;
    }
    return false;
}

/* Does the watch say of this revision what it must, if the operation made it? */
static bool agrees(const struct history *h, uint32_t watch, int64_t revision, uint32_t op) {
    const char *prefix = history_text(h, h->key[watch]);
    struct writes w = writes_of(h, op);
    uint32_t expected = 0, returned = 0;
    if (is_refused(h, watch) || revision < h->argument[watch].integer) return true;
    if (revision > h->pool[h->result[watch].first].integer) return true;
    for (uint32_t i = 0; i < events_count(h, watch); i++) returned += event_at(h, watch, i)[0].integer == revision;
    for (uint32_t i = 0; i < w.count; i++) {
        if (!has_prefix(w.all[i].key, prefix)) continue;
        if (!has_event(h, watch, revision, w.all[i])) return false;
        expected++;
    }
    return expected == returned;
}

static bool refusal_holds(const struct history *h, uint32_t watch) {
    int64_t wanted = h->argument[watch].integer;
    bool any = false, attempted = false;
    if (h->pool[h->result[watch].first + 1].integer < wanted) return false;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!is(h, op, "compact")) continue;
        any = true;
        attempted |=
            h->status[op] != OP_FAIL && h->invoke_ns[op] < h->complete_ns[watch] && h->argument[op].integer >= wanted;
    }
    return !any || attempted;
}

/* By itself. */
static bool answer_holds(const struct history *h, uint32_t watch) {
    if (is_refused(h, watch)) return refusal_holds(h, watch);
    for (uint32_t i = 0; i < events_count(h, watch); i++) {
        const struct value *e = event_at(h, watch, i);
        if (!has_prefix(history_text(h, e[1].string), history_text(h, h->key[watch]))) return false;
        if (e[0].integer < h->argument[watch].integer) return false;
        if (e[0].integer > h->pool[h->result[watch].first].integer) return false;
        for (uint32_t k = 0; k < i; k++) {
            const struct value *before = event_at(h, watch, k);
            if (before[0].integer > e[0].integer) return false;
            if (before[0].integer == e[0].integer && before[1].string == e[1].string) return false;
        }
    }
    return true;
}

/* A watch that returned everything that happened to these keys in this revision; NONE. */
static uint32_t find_covering(const struct history *h, const char *prefix, int64_t revision) {
    for (uint32_t op = 0; op < h->count; op++) {
        if (!is(h, op, "watch") || h->status[op] != OP_OK || is_refused(h, op)) continue;
        if (has_prefix(prefix, history_text(h, h->key[op])) && h->argument[op].integer <= revision &&
            revision <= h->pool[h->result[op].first].integer)
            return op;
    }
    return UINT32_MAX;
}

/* Usually 1; but a wrong answer may name revision 0. */
static int64_t first_revision(const struct history *h) {
    int64_t first = 1;
    for (uint32_t op = 0; op < h->count; op++) {
        bool made = h->status[op] == OP_OK && h->result[op].kind == VALUE_INT && !is(h, op, "compact");
        if (made && h->result[op].integer < first) first = h->result[op].integer;
        for (uint32_t i = 0; is(h, op, "watch") && h->status[op] == OP_OK && i < events_count(h, op); i++)
            if (event_at(h, op, i)[0].integer < first) first = event_at(h, op, i)[0].integer;
    }
    return first;
}

static void set(struct writes *state, struct write w) {
    uint32_t i = 0;
    while (i < state->count && strcmp(state->all[i].key, w.key) != 0) i++;
    if (i == state->count) state->count++;
    state->all[i] = w;
    if (w.value == 0) state->all[i] = state->all[--state->count];
}

static const struct value *pair_at(const struct history *h, uint32_t list, uint32_t i) {
    return &h->pool[h->pool[h->pool[h->result[list].first + 1].first + i].first];
}

/* Returns false if nothing shows what the revision changed. */
static bool apply_acknowledged(const struct history *h, const char *prefix, int64_t revision, struct writes *state) {
    bool unknown = false;
    for (uint32_t op = 0; op < h->count; op++) {
        struct writes w = writes_of(h, op);
        unknown |= w.count && h->status[op] != OP_OK && h->status[op] != OP_FAIL;
        if (h->status[op] != OP_OK || is(h, op, "compact") || h->result[op].kind != VALUE_INT) continue;
        if (h->result[op].integer != revision) continue;
        for (uint32_t i = 0; i < w.count; i++)
            if (has_prefix(w.all[i].key, prefix)) set(state, w.all[i]);
        return true;
    }
    return revision == 1 && !unknown;
}

static bool list_holds(const struct history *h, uint32_t list) {
    const char *prefix = history_text(h, h->key[list]);
    struct writes state = {.count = 0};
    uint32_t found = 0, count = events_count(h, list);
    for (uint32_t i = 0; i < count; i++) {
        if (!has_prefix(history_text(h, pair_at(h, list, i)->string), prefix)) return false;
        for (uint32_t k = 0; k < i; k++)
            if (pair_at(h, list, i)->string == pair_at(h, list, k)->string) return false;
    }
    for (int64_t r = first_revision(h); r <= h->pool[h->result[list].first].integer; r++) {
        uint32_t watch = find_covering(h, prefix, r);
        if (watch == UINT32_MAX && !apply_acknowledged(h, prefix, r, &state)) return true;
        if (watch == UINT32_MAX) continue;
        for (uint32_t i = 0; i < events_count(h, watch); i++) {
            const struct value *e = event_at(h, watch, i);
            const char *key = history_text(h, e[1].string);
            if (e[0].integer == r && has_prefix(key, prefix))
                set(&state, (struct write){key, e[2].kind == VALUE_NIL ? 0 : e[2].integer});
        }
    }
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t k = 0; k < state.count; k++)
            found += strcmp(history_text(h, pair_at(h, list, i)->string), state.all[k].key) == 0 &&
                     pair_at(h, list, i)[1].integer == state.all[k].value;
    return found == count && found == state.count;
}

struct oracle {
    const struct history *h;
    uint32_t must;
    int64_t made[OPS_MAX]; /* revisions so far, in order */
    uint32_t made_count;
};

static bool try_orders(struct oracle *o, uint32_t placed);

static bool try_revision(struct oracle *o, uint32_t placed, uint32_t op, int64_t revision) {
    const struct history *h = o->h;
    if (o->made_count && o->made[o->made_count - 1] >= revision) return false;
    for (uint32_t w = 0; w < h->count; w++)
        if (is(h, w, "watch") && h->status[w] == OP_OK && !agrees(h, w, revision, op)) return false;
    o->made[o->made_count++] = revision;
    bool found = try_orders(o, placed | 1u << op);
    o->made_count--;
    return found;
}

static bool is_made(const struct oracle *o, int64_t revision) {
    for (uint32_t i = 0; i < o->made_count; i++)
        if (o->made[i] == revision) return true;
    return false;
}

/* Any revision that was returned; of others nobody knows. */
static bool try_unknown(struct oracle *o, uint32_t placed, uint32_t op) {
    const struct history *h = o->h;
    for (uint32_t w = 0; w < h->count; w++) {
        if (!is(h, w, "watch") || h->status[w] != OP_OK || is_refused(h, w)) continue;
        for (uint32_t i = 0; i < events_count(h, w); i++)
            if (try_revision(o, placed, op, event_at(h, w, i)[0].integer)) return true;
    }
    return false;
}

static bool try_op(struct oracle *o, uint32_t placed, uint32_t op) {
    const struct history *h = o->h;
    bool ok = h->status[op] == OP_OK;
    if (is(h, op, "watch")) {
        for (uint32_t i = 0; ok && !is_refused(h, op) && i < events_count(h, op); i++)
            if (!is_made(o, event_at(h, op, i)[0].integer)) return false;
        return try_orders(o, placed | 1u << op);
    }
    if (is(h, op, "compact") || is(h, op, "list") || (ok && h->result[op].kind == VALUE_NIL))
        return try_orders(o, placed | 1u << op);
    return ok ? try_revision(o, placed, op, h->result[op].integer) : try_unknown(o, placed, op);
}

static bool try_orders(struct oracle *o, uint32_t placed) {
    const struct history *h = o->h;
    if ((placed & o->must) == o->must) return true;
    for (uint32_t op = 0; op < h->count; op++) {
        bool free = !(placed >> op & 1) && h->status[op] != OP_FAIL;
        for (uint32_t i = 0; free && i < h->count; i++)
            free = placed >> i & 1 || h->status[i] != OP_OK || h->complete_ns[i] > h->invoke_ns[op];
        if (free && try_op(o, placed, op)) return true;
    }
    return false;
}

bool oracle_watch(const struct history *h) {
    struct oracle o = {.h = h};
    assert(h->count <= OPS_MAX);
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] == OP_OK) o.must |= 1u << op;
        if (h->status[op] == OP_OK && is(h, op, "watch") && !answer_holds(h, op)) return false;
        if (h->status[op] == OP_OK && is(h, op, "list") && !list_holds(h, op)) return false;
    }
    return try_orders(&o, 0);
}

struct client {
    uint32_t process, op;
    enum { IDLE, INVOKED, DONE } stage;
    enum op_status end;
    int64_t next; /* revision to watch from */
    struct value result;
};

struct store {
    struct prng *p;
    const struct stream_shape *shape;
    struct history *h;
    uint32_t made_by[4 * OPS_MAX]; /* by revision */
    int64_t revision;
    uint64_t now_ns;
    uint32_t processes;
};

static const char *const key_names[] = {"a", "ab", "b", "ba"};

static bool wrong(struct store *s) {
    return prng_chance(s->p, s->shape->wrong_ppm);
}

static struct value text_value(struct store *s, const char *text) {
    return (struct value){.kind = VALUE_STRING, .string = history_intern(s->h, text)};
}

static struct value some_value(struct store *s) {
    uint32_t values = s->shape->values;
    return VALUE_OF_INT(values ? 1 + (int64_t)prng_below(s->p, values) : 1 + (int64_t)s->h->pool_count + s->h->count);
}

static void invoke(struct store *s, struct client *c) {
    static const char *const names[] = {"put",   "put",   "put-all", "remove", "watch",
                                        "watch", "watch", "list",    "compact"};
    struct history *h = s->h;
    const char *name = names[prng_below(s->p, prng_below(s->p, 4) ? 8 : 9)];
    uint32_t key = (uint32_t)prng_below(s->p, s->shape->keys);
    struct value argument = some_value(s);
    uint32_t key_id = history_intern(h, key_names[key]);
    if (strcmp(name, "put-all") == 0) {
        struct value pairs[4];
        uint32_t count = 0;
        for (uint32_t k = 0; k < s->shape->keys; k++)
            if (prng_below(s->p, 2)) pairs[count++] = history_pair(h, text_value(s, key_names[k]), some_value(s));
        argument = history_list(h, pairs, count);
        key_id = NO_STRING;
    }
    if (strcmp(name, "watch") == 0) {
        key_id = history_intern(h, prng_below(s->p, 2) ? "" : prng_below(s->p, 2) ? "a" : "b");
        argument =
            VALUE_OF_INT(prng_below(s->p, 2) ? c->next : 1 + (int64_t)prng_below(s->p, (uint64_t)s->revision + 2));
    }
    if (strcmp(name, "list") == 0) key_id = history_intern(h, prng_below(s->p, 2) ? "" : "a");
    if (strcmp(name, "remove") == 0 || strcmp(name, "list") == 0) argument = VALUE_OF_NIL;
    if (strcmp(name, "compact") == 0) {
        key_id = NO_STRING;
        argument = VALUE_OF_INT((int64_t)prng_below(s->p, (uint64_t)s->revision + 1));
    }
    c->op = history_invoke(h, s->now_ns, s->now_ns, c->process, NODE_NONE, history_function(h, name), key_id, argument);
    c->end = prng_chance(s->p, s->shape->info_ppm) ? OP_INFO : prng_chance(s->p, s->shape->fail_ppm) ? OP_FAIL : OP_OK;
    c->stage = INVOKED;
}

static struct value watch(struct store *s, struct client *c) {
    struct history *h = s->h;
    struct value events[8 * OPS_MAX];
    uint32_t count = 0;
    const char *prefix = history_text(h, h->key[c->op]);
    int64_t from = h->argument[c->op].integer, upto = s->revision;
    if (prng_below(s->p, 4) == 0 && upto > from) upto--;
    if (wrong(s) && prng_below(s->p, 3) == 0) upto++;
    if (prng_below(s->p, 12) == 0)
        return history_pair(h, text_value(s, "compacted"), VALUE_OF_INT(from - 1 + !wrong(s)));
    if (wrong(s)) from--;
    for (int64_t r = from < 1 ? 1 : from; r <= upto && r <= s->revision; r++) {
        struct writes w = writes_of(h, s->made_by[r]);
        for (uint32_t i = 0; i < w.count; i++) {
            if (wrong(s) ? prng_below(s->p, 2) : !has_prefix(w.all[i].key, prefix)) continue;
            int64_t value = w.all[i].value + (wrong(s) && wrong(s));
            events[count++] = history_list(h,
                                           (const struct value[]){VALUE_OF_INT(r), text_value(s, w.all[i].key),
                                                                  value ? VALUE_OF_INT(value) : VALUE_OF_NIL},
                                           3);
            if (!wrong(s) || !wrong(s)) continue;
            events[count] = events[prng_below(s->p, count)];
            count++;
        }
    }
    c->next = upto + 1;
    return history_pair(h, VALUE_OF_INT(upto), history_list(h, events, count));
}

static struct value list(struct store *s, struct client *c) {
    struct history *h = s->h;
    struct value pairs[OPS_MAX + 1];
    struct writes state = {.count = 0};
    uint32_t count = 0;
    int64_t upto = s->revision - (s->revision && prng_below(s->p, 4) == 0);
    for (int64_t r = 1; r <= upto; r++) {
        struct writes w = writes_of(h, s->made_by[r]);
        for (uint32_t i = 0; i < w.count; i++)
            if (!wrong(s)) set(&state, w.all[i]);
    }
    for (uint32_t i = 0; i < state.count; i++) {
        if (has_prefix(state.all[i].key, history_text(h, h->key[c->op])) == (wrong(s) && wrong(s))) continue;
        pairs[count++] = history_pair(h, text_value(s, state.all[i].key), VALUE_OF_INT(state.all[i].value));
    }
    if (count && wrong(s) && wrong(s)) pairs[count++] = pairs[0];
    return history_pair(h, VALUE_OF_INT(upto), history_list(h, pairs, count));
}

static void happen(struct store *s, struct client *c) {
    const struct history *h = s->h;
    c->result = VALUE_OF_NIL;
    if (is(h, c->op, "watch")) {
        c->result = watch(s, c);
    } else if (is(h, c->op, "list")) {
        c->result = list(s, c);
    } else if (!is(h, c->op, "compact") && (!is(h, c->op, "remove") || prng_below(s->p, 4))) {
        int64_t made = s->revision + 1;
        if (c->end != OP_FAIL || wrong(s)) s->made_by[s->revision = made] = c->op;
        c->result = VALUE_OF_INT(wrong(s) && wrong(s) ? made - 1 : made);
    }
}

static void advance(struct store *s, struct client *c) {
    s->now_ns++;
    if (c->stage == IDLE) {
        if (s->h->count < s->shape->ops) invoke(s, c);
    } else if (c->stage == INVOKED) {
        if (c->end != OP_INFO || prng_below(s->p, 2)) happen(s, c);
        c->stage = DONE;
    } else {
        if (c->end != OP_INFO || prng_below(s->p, 2))
            history_complete(s->h, c->op, s->now_ns, c->end, c->end == OP_OK ? c->result : VALUE_OF_NIL, NO_STRING);
        if (c->end == OP_INFO) c->process = s->processes++;
        c->stage = IDLE;
    }
}

struct history *watch_random(struct prng *p, const struct stream_shape *shape) {
    struct store s = {.p = p, .shape = shape, .h = history_new(), .processes = shape->clients};
    struct client clients[8] = {};
    assert(shape->ops <= OPS_MAX && shape->clients <= 8 && shape->keys <= 4);
    for (uint32_t c = 0; c < shape->clients; c++) clients[c] = (struct client){.process = c, .next = 1};
    for (uint32_t step = 0; step < 5 * shape->ops; step++) advance(&s, &clients[prng_below(p, shape->clients)]);
    return s.h;
}
