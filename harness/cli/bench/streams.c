/* Generates histories of logs and watches. In each turn, a random client invokes an operation, or completes its open
 * operation, which takes effect at that moment. */
#include "harness/cli/bench/histories.h"

#include <stdio.h>
#include <stdlib.h>

#define TURN_MEAN_NS (20 * NS_PER_US)
#define HALF_PPM 500000u

struct client {
    uint32_t process, op;
    bool busy, writes, lists, unknown;
    uint32_t next; /* the index of the next change for its watch */
};

struct generator { /* the state that the generators of logs and of watches share */
    const struct bench_shape *shape;
    struct history *h;
    struct prng prng;
    uint64_t now_ns;
    uint32_t processes;
    struct client *clients;
    bool left_out; /* true once a change has been omitted, as shape->stale requests */
};

static struct generator generator_start(const struct bench_shape *shape, uint64_t seed) {
    struct generator t = {.shape = shape, .h = history_new(), .processes = shape->clients};
    prng_seed(&t.prng, seed, 2);
    t.clients = xcalloc(shape->clients, sizeof *t.clients);
    for (uint32_t c = 0; c < shape->clients; c++) t.clients[c].process = c;
    return t;
}

/* Returns the next client, or NULL when the history is complete. */
static struct client *pick_next_client(struct generator *t) {
    t->now_ns += 1 + prng_exponential(&t->prng, TURN_MEAN_NS);
    if (t->h->count == t->shape->ops) return NULL;
    return &t->clients[prng_below(&t->prng, t->shape->clients)];
}

static void begin_op(struct generator *t, struct client *c, uint16_t f, uint32_t key, struct value argument) {
    c->op = history_invoke(t->h, t->now_ns, t->now_ns, c->process, NODE_NONE, f, key, argument);
    c->busy = true;
}

static void end_op(struct generator *t, struct client *c, struct value result) {
    history_complete(t->h, c->op, t->now_ns, c->unknown ? OP_INFO : OP_OK, c->unknown ? VALUE_OF_NIL : result,
                     NO_STRING);
    if (c->unknown) c->process = t->processes++;
    c->busy = false;
}

/* Returns true once, for the change that must be omitted. */
static bool omit_change_now(struct generator *t) {
    bool now = t->shape->stale && !t->left_out && t->h->count > t->shape->ops / 4 * 3;
    t->left_out |= now;
    return now;
}

#define LOGS_PER_CLIENT 2u /* logs that each client polls; with as many logs as clients, each has two readers */
#define CAPACITY_MIN 20u

struct logs {
    struct generator turns;
    struct value *pairs;     /* the (offset, message) pairs of all logs */
    uint32_t *counts, *next; /* the size of each log; the next offset of each client in each of its logs */
    uint32_t log_capacity;   /* the capacity of each log */
    struct value send, poll;
};

static void begin_log_op(struct logs *l, struct client *c) {
    struct history *h = l->turns.h;
    struct prng *p = &l->turns.prng;
    struct value steps[2], poll = history_list(h, &l->poll, 1);
    uint32_t key = (uint32_t)prng_below(p, l->turns.shape->keys);
    struct value send[3] = {l->send, VALUE_OF_INT(key), VALUE_OF_INT(h->count)};
    bool drains = h->count >= l->turns.shape->ops / 100 * 99, both = !drains && prng_below(p, 10) == 0;
    c->writes = both || (!drains && prng_chance(p, HALF_PPM));
    c->unknown = c->writes && !both && prng_chance(p, l->turns.shape->info_ppm);
    steps[0] = c->writes ? history_list(h, send, 3) : poll;
    steps[1] = poll;
    const char *name = both ? "txn" : c->writes ? "send" : "poll";
    begin_op(&l->turns, c, history_function(h, name), NO_STRING, history_list(h, steps, both ? 2 : 1));
    h->final_phase[c->op] = drains;
}

static struct value end_poll(struct logs *l, const struct client *c) {
    struct history *h = l->turns.h;
    struct value keys[LOGS_PER_CLIENT], parts[2] = {l->poll};
    uint32_t me = (uint32_t)(c - l->turns.clients), count = 0;
    for (uint32_t i = 0; i < LOGS_PER_CLIENT; i++) {
        uint32_t key = (me + i) % l->turns.shape->keys, *next = &l->next[me * LOGS_PER_CLIENT + i];
        uint32_t size = l->counts[key] - *next;
        if (size == 0) continue;
        if (size > 1 && omit_change_now(&l->turns)) (*next)++;
        const struct value *first = &l->pairs[(size_t)key * l->log_capacity + *next];
        keys[count++] = history_pair(h, VALUE_OF_INT(key), history_list(h, first, l->counts[key] - *next));
        *next = l->counts[key];
    }
    parts[1] = history_list(h, keys, count);
    return history_list(h, parts, 2);
}

static struct value end_send(struct logs *l, struct value step) {
    struct history *h = l->turns.h;
    uint32_t key = (uint32_t)h->pool[step.first + 1].integer, *count = &l->counts[key];
    struct value pair = history_pair(h, VALUE_OF_INT(2 * (int64_t)*count), h->pool[step.first + 2]);
    struct value parts[3] = {l->send, VALUE_OF_INT(key), pair};
    assert(*count < l->log_capacity);
    l->pairs[(size_t)key * l->log_capacity + (*count)++] = pair;
    return history_list(h, parts, 3);
}

static void end_log_op(struct logs *l, struct client *c) {
    struct history *h = l->turns.h;
    struct value argument = h->argument[c->op], steps[2];
    bool happens = !c->unknown || prng_below(&l->turns.prng, 2);
    for (uint32_t i = argument.size; i-- > 0 && happens;) { /* a transaction does not see what it sends */
        struct value step = h->pool[argument.first + i];
        steps[i] = step.size == 1 ? end_poll(l, c) : end_send(l, step);
    }
    end_op(&l->turns, c, happens ? history_list(h, steps, argument.size) : VALUE_OF_NIL);
}

struct history *bench_logs(const struct bench_shape *shape, uint64_t seed) {
    struct logs l = {.turns = generator_start(shape, seed),
                     .log_capacity = shape->ops / shape->keys * 2 + CAPACITY_MIN};
    struct history *h = l.turns.h;
    struct client *c;
    l.send = (struct value){.kind = VALUE_STRING, .string = history_intern(h, "send")};
    l.poll = (struct value){.kind = VALUE_STRING, .string = history_intern(h, "poll")};
    l.pairs = xmalloc((size_t)l.log_capacity * shape->keys * sizeof *l.pairs);
    l.counts = xcalloc(shape->keys, sizeof *l.counts);
    l.next = xcalloc((size_t)shape->clients * LOGS_PER_CLIENT, sizeof *l.next);
    while ((c = pick_next_client(&l.turns)) != NULL) {
        if (c->busy)
            end_log_op(&l, c);
        else
            begin_log_op(&l, c);
    }
    free(l.turns.clients);
    free(l.pairs);
    free(l.counts);
    free(l.next);
    return h;
}

struct change {
    int64_t revision;
    uint32_t key;
    struct value event;
};

#define LISTED_KEYS_MAX 10u /* with more keys, the listings would take most of the memory */

struct store {
    struct generator turns;
    struct value *keys, *values; /* a value is NIL if its key does not exist */
    struct change *changes;
    uint32_t changes_count;
    int64_t revision;
};

static void begin_change(struct store *s, struct client *c) {
    static const char *const names[] = {"put", "put", "put", "put", "put", "put", "put", "put", "remove", "put-all"};
    struct history *h = s->turns.h;
    struct prng *p = &s->turns.prng;
    uint32_t keys = s->turns.shape->keys, key = (uint32_t)prng_below(p, keys);
    const char *name = names[prng_below(p, sizeof names / sizeof *names)];
    struct value argument = VALUE_OF_INT(h->count);
    c->unknown = prng_chance(p, s->turns.shape->info_ppm);
    if (name[0] == 'r') argument = VALUE_OF_NIL;
    if (name[3] == '-') {
        struct value pairs[2] = {history_pair(h, s->keys[key], argument),
                                 history_pair(h, s->keys[(key + 1) % keys], argument)};
        argument = history_list(h, pairs, 2);
    }
    begin_op(&s->turns, c, history_function(h, name), argument.kind == VALUE_LIST ? NO_STRING : s->keys[key].string,
             argument);
}

static void add_change(struct store *s, struct value key, struct value value) {
    struct value parts[3] = {VALUE_OF_INT(s->revision), key, value};
    uint32_t number = key.string - s->keys[0].string; /* the keys were interned in order */
    s->values[number] = value;
    s->changes[s->changes_count++] = (struct change){s->revision, number, history_list(s->turns.h, parts, 3)};
}

static void end_change(struct store *s, struct client *c) {
    struct history *h = s->turns.h;
    struct value argument = h->argument[c->op];
    bool happens = !c->unknown || prng_below(&s->turns.prng, 2);
    s->revision += happens;
    if (happens && argument.kind != VALUE_LIST)
        add_change(s, (struct value){.kind = VALUE_STRING, .string = h->key[c->op]}, argument);
    for (uint32_t i = 0; happens && argument.kind == VALUE_LIST && i < argument.size; i++) {
        const struct value *pair = &h->pool[h->pool[argument.first + i].first];
        add_change(s, pair[0], pair[1]);
    }
    end_op(&s->turns, c, VALUE_OF_INT(s->revision));
}

static void end_watch(struct store *s, struct client *c, struct value *events) {
    struct history *h = s->turns.h;
    uint32_t count = 0, me = (uint32_t)(c - s->turns.clients);
    for (; c->next < s->changes_count; c->next++) {
        const struct change *change = &s->changes[c->next];
        if (me == 0 || change->key == me % s->turns.shape->keys) events[count++] = change->event;
    }
    if (count && omit_change_now(&s->turns)) count--;
    end_op(&s->turns, c, history_pair(h, VALUE_OF_INT(s->revision), history_list(h, events, count)));
}

static void end_list(struct store *s, struct client *c) {
    struct value pairs[LISTED_KEYS_MAX];
    uint32_t count = 0;
    for (uint32_t k = 0; k < s->turns.shape->keys; k++)
        if (s->values[k].kind != VALUE_NIL) pairs[count++] = history_pair(s->turns.h, s->keys[k], s->values[k]);
    end_op(&s->turns, c, history_pair(s->turns.h, VALUE_OF_INT(s->revision), history_list(s->turns.h, pairs, count)));
}

static void begin_watch(struct store *s, struct client *c, uint32_t all) {
    uint32_t me = (uint32_t)(c - s->turns.clients), key = me ? s->keys[me % s->turns.shape->keys].string : all;
    int64_t from = c->next ? s->changes[c->next - 1].revision + 1 : 1;
    c->unknown = false;
    c->lists = s->turns.shape->keys <= LISTED_KEYS_MAX && prng_below(&s->turns.prng, 10) == 0;
    if (c->lists)
        begin_op(&s->turns, c, history_function(s->turns.h, "list"), all, VALUE_OF_NIL);
    else
        begin_op(&s->turns, c, history_function(s->turns.h, "watch"), key, VALUE_OF_INT(from));
}

struct history *bench_watches(const struct bench_shape *shape, uint64_t seed) {
    struct store s = {.turns = generator_start(shape, seed)};
    struct history *h = s.turns.h;
    struct client *c;
    uint32_t all = history_intern(h, "");
    s.keys = xcalloc(shape->keys, sizeof *s.keys);
    s.values = xcalloc(shape->keys, sizeof *s.values);
    s.changes = xmalloc(2 * (size_t)shape->ops * sizeof *s.changes);
    struct value *events = xmalloc(2 * (size_t)shape->ops * sizeof *events);
    for (uint32_t k = 0; k < shape->keys; k++) {
        char name[16];
        snprintf(name, sizeof name, "k%u.", (unsigned)k);
        s.keys[k] = (struct value){.kind = VALUE_STRING, .string = history_intern(h, name)};
        s.values[k] = VALUE_OF_NIL;
    }
    while ((c = pick_next_client(&s.turns)) != NULL) {
        if (!c->busy) c->writes = prng_chance(&s.turns.prng, HALF_PPM);
        if (!c->busy && c->writes)
            begin_change(&s, c);
        else if (!c->busy)
            begin_watch(&s, c, all);
        else if (c->writes)
            end_change(&s, c);
        else if (c->lists)
            end_list(&s, c);
        else
            end_watch(&s, c, events);
    }
    free(s.turns.clients);
    free(s.keys);
    free(s.values);
    free(s.changes);
    free(events);
    return h;
}
