/* Generates histories of registers, collections and transactions. The invocation, effect and completion of an operation
 * are three events on one heap, with random delays between them. */
#include "harness/cli/bench/histories.h"

#include <stdio.h>
#include <stdlib.h>

#define STEP_MEAN_NS (200 * NS_PER_US) /* the mean time between two consecutive events of one client */
#define TIMEOUT_NS (5 * NS_PER_MS)     /* an operation on a register is unknown after this time */
#define LATE_MEAN_NS (20 * NS_PER_MS)  /* the mean delay of a late effect */
#define STALE_DISTANCE 1000u           /* operations between a stale value and its reader */
#define HALF_PPM 500000u

enum step { STEP_INVOKE, STEP_EFFECT, STEP_END };

struct simulation;
typedef void step_function(struct simulation *s, uint64_t now_ns, uint32_t subject);

struct simulation { /* the state that all kinds of object share */
    const struct bench_shape *shape;
    step_function *const *steps; /* indexed by enum step; `subject` is a client for STEP_INVOKE, else an operation */
    struct history *h;
    struct prng prng;
    struct heap events;
    uint64_t sequence;
    uint32_t *process_of, *client_of; /* the process of each client; the client of each operation */
    bool *unknown;                    /* for each operation: whether its outcome will be unknown */
    uint32_t processes;
};

static void schedule(struct simulation *s, uint64_t time_ns, enum step step, uint32_t subject) {
    heap_push(&s->events, (struct heap_item){time_ns, s->sequence++, (uint64_t)step << 32 | subject});
}

static uint64_t add_delay(struct simulation *s, uint64_t now_ns, uint64_t mean_ns) {
    return now_ns + 1 + prng_exponential(&s->prng, mean_ns);
}

static uint32_t invoke_op(struct simulation *s, uint64_t now_ns, uint32_t client, uint16_t f, uint32_t key,
                          struct value argument) {
    uint32_t op = history_invoke(s->h, now_ns, now_ns, s->process_of[client], NODE_NONE, f, key, argument);
    s->client_of[op] = client;
    return op;
}

static void finish_op(struct simulation *s, uint64_t now_ns, uint32_t op, enum op_status status, struct value result) {
    history_complete(s->h, op, now_ns, status, result, NO_STRING);
    if (status == OP_INFO) s->process_of[s->client_of[op]] = s->processes++;
}

static void run_simulation(struct simulation *s, uint64_t pause_mean_ns) {
    size_t ops = (size_t)s->shape->ops + s->shape->clients;
    s->processes = s->shape->clients;
    s->process_of = xmalloc(s->shape->clients * sizeof *s->process_of);
    s->client_of = xmalloc(ops * sizeof *s->client_of);
    s->unknown = xcalloc(ops, sizeof *s->unknown);
    for (uint32_t c = 0; c < s->shape->clients; c++) {
        s->process_of[c] = c;
        schedule(s, add_delay(s, 0, pause_mean_ns), STEP_INVOKE, c);
    }
    while (s->events.count) {
        struct heap_item event = heap_pop(&s->events);
        enum step step = (enum step)(event.payload >> 32);
        if (step == STEP_INVOKE && s->h->count >= s->shape->ops) continue;
        s->steps[step](s, event.time_ns, (uint32_t)event.payload);
    }
    heap_free(&s->events);
    free(s->process_of);
    free(s->client_of);
    free(s->unknown);
}

struct registers {
    struct simulation base;
    int64_t *state;   /* the value of each key; 0 means no value */
    int64_t *seen;    /* the last value that each client saw in each key; 0 means no value */
    uint32_t *key_id; /* the interned name of each key */
    uint32_t *key_of; /* the key of each operation */
    int64_t value_next;
};

static struct value int_or_nil(int64_t x) {
    return x ? VALUE_OF_INT(x) : VALUE_OF_NIL;
}

static int64_t *value_seen_by(const struct registers *r, uint32_t client, uint32_t key) {
    return &r->seen[(size_t)client * r->base.shape->keys + key];
}

static void register_invoke(struct simulation *s, uint64_t now_ns, uint32_t client) {
    struct registers *r = (struct registers *)s;
    const struct bench_shape *shape = s->shape;
    uint32_t key = (uint32_t)prng_below(&s->prng, shape->keys);
    bool read = prng_chance(&s->prng, HALF_PPM), cas = shape->object == BENCH_CAS_REGISTER;
    int64_t value = shape->values ? 1 + (int64_t)prng_below(&s->prng, shape->values) : r->value_next;
    if (!read) r->value_next++;
    struct value argument = read ? VALUE_OF_NIL : int_or_nil(value);
    if (!read && cas) argument = history_pair(s->h, int_or_nil(*value_seen_by(r, client, key)), argument);
    uint32_t op = invoke_op(s, now_ns, client, read ? OP_READ : cas ? OP_CAS : OP_WRITE, r->key_id[key], argument);
    r->key_of[op] = key;
    s->unknown[op] = prng_chance(&s->prng, shape->info_ppm);
    if (s->unknown[op]) {
        schedule(s, now_ns + TIMEOUT_NS, STEP_END, op);
        if (prng_below(&s->prng, 3) == 0) return; /* the operation never takes effect */
    }
    bool late = s->unknown[op] && prng_below(&s->prng, 2);
    schedule(s, add_delay(s, now_ns, late ? LATE_MEAN_NS : STEP_MEAN_NS), STEP_EFFECT, op);
}

static void register_effect(struct simulation *s, uint64_t now_ns, uint32_t op) {
    struct registers *r = (struct registers *)s;
    struct history *h = s->h;
    int64_t *state = &r->state[r->key_of[op]];
    if (!s->unknown[op]) {
        h->result[op] = int_or_nil(*state); /* register_end decides whether to report this value */
        schedule(s, add_delay(s, now_ns, STEP_MEAN_NS), STEP_END, op);
    }
    if (h->f[op] == OP_WRITE) *state = h->argument[op].integer;
    if (h->f[op] != OP_CAS) return;
    const struct value *pair = &h->pool[h->argument[op].first];
    if (history_value_equal(h, pair[0], int_or_nil(*state))) *state = pair[1].integer;
}

static void register_end(struct simulation *s, uint64_t now_ns, uint32_t op) {
    struct registers *r = (struct registers *)s;
    struct history *h = s->h;
    int64_t *seen = value_seen_by(r, s->client_of[op], r->key_of[op]);
    struct value found = h->result[op];
    if (s->unknown[op]) {
        finish_op(s, now_ns, op, OP_INFO, VALUE_OF_NIL);
    } else if (h->f[op] == OP_WRITE) {
        finish_op(s, now_ns, op, OP_OK, VALUE_OF_NIL);
    } else {
        const struct value *pair = h->f[op] == OP_CAS ? &h->pool[h->argument[op].first] : NULL;
        bool matched = pair && history_value_equal(h, pair[0], found);
        finish_op(s, now_ns, op, pair && !matched ? OP_FAIL : OP_OK, matched ? VALUE_OF_NIL : found);
        *seen = matched ? pair[1].integer : found.kind == VALUE_INT ? found.integer : 0;
    }
    if (h->count < s->shape->ops) schedule(s, add_delay(s, now_ns, STEP_MEAN_NS), STEP_INVOKE, s->client_of[op]);
}

static bool is_read_of_value(const struct history *h, uint32_t op) {
    return h->f[op] == OP_READ && h->status[op] == OP_OK && h->result[op].kind == VALUE_INT;
}

/* Gives one read the result of a much earlier read. */
static void make_read_stale(struct history *h) {
    for (uint32_t op = h->count / 4 * 3; op < h->count; op++) {
        if (!is_read_of_value(h, op)) continue;
        for (uint32_t old = op > STALE_DISTANCE ? op - STALE_DISTANCE : 0; old-- > 0;) {
            if (!is_read_of_value(h, old) || h->key[old] != h->key[op]) continue;
            h->result[op] = h->result[old];
            return;
        }
    }
}

/* Returns true if the value was certainly overwritten before the read: all its writes ended before a write of another
 * value began, and that write ended before the read began. Much older writes are assumed to have ended. */
static bool is_overwritten(const struct history *h, uint32_t read, int64_t value) {
    uint64_t ended_ns = 0;
    uint32_t from = read > STALE_DISTANCE ? read - STALE_DISTANCE : 0;
    for (uint32_t op = from; op < h->count && h->invoke_ns[op] <= h->complete_ns[read]; op++) {
        if (h->f[op] != OP_WRITE || h->key[op] != h->key[read] || h->argument[op].integer != value) continue;
        uint64_t end_ns = h->status[op] == OP_OK ? h->complete_ns[op] : UINT64_MAX;
        ended_ns = end_ns > ended_ns ? end_ns : ended_ns;
    }
    for (uint32_t op = from; op < read; op++) {
        if (h->f[op] != OP_WRITE || h->key[op] != h->key[read] || h->argument[op].integer == value) continue;
        if (h->invoke_ns[op] > ended_ns && h->status[op] == OP_OK && h->complete_ns[op] < h->invoke_ns[read])
            return true;
    }
    return false;
}

/* Makes one read stale in a history whose values repeat, by searching for a value that was certainly overwritten. */
static void make_stale_with_repeats(struct history *h, uint32_t values) {
    for (uint32_t op = h->count / 4 * 3; op < h->count; op++) {
        if (!is_read_of_value(h, op)) continue;
        for (int64_t value = 1; value <= (int64_t)values; value++) {
            if (!is_overwritten(h, op, value)) continue;
            h->result[op] = VALUE_OF_INT(value);
            return;
        }
    }
}

static void simulate_registers(struct simulation common) {
    const struct bench_shape *shape = common.shape;
    struct registers r = {.base = common, .value_next = 1};
    r.state = xcalloc(shape->keys, sizeof *r.state);
    r.seen = xcalloc((size_t)shape->clients * shape->keys, sizeof *r.seen);
    r.key_id = xmalloc(shape->keys * sizeof *r.key_id);
    r.key_of = xmalloc(((size_t)shape->ops + shape->clients) * sizeof *r.key_of);
    for (uint32_t k = 0; k < shape->keys; k++) {
        char name[16];
        snprintf(name, sizeof name, "k%u", (unsigned)k);
        r.key_id[k] = history_intern(common.h, name);
    }
    r.base.steps = (step_function *const[]){register_invoke, register_effect, register_end};
    run_simulation(&r.base, STEP_MEAN_NS);
    if (shape->stale && shape->values == 0) make_read_stale(common.h);
    if (shape->stale && shape->values) make_stale_with_repeats(common.h, shape->values);
    free(r.state);
    free(r.seen);
    free(r.key_id);
    free(r.key_of);
}

#define SET_READS 10u      /* reads of a set in the whole history; few, because each returns all elements */
#define SWAP_DISTANCE 200u /* the distance between the two removals that swap results */

struct collection {
    struct simulation base;
    struct value *elements;
    uint32_t first, count;   /* `first` is the head of a queue */
    struct heap by_priority; /* the elements of a priority queue */
    uint16_t put, take;
};

static void collection_invoke(struct simulation *s, uint64_t now_ns, uint32_t client) {
    const struct collection *c = (const struct collection *)s;
    const struct bench_shape *shape = s->shape;
    uint32_t number = s->h->count;
    bool drains = shape->object == BENCH_QUEUE && number >= shape->ops / 10 * 9;
    bool put = prng_chance(&s->prng, HALF_PPM) && !drains;
    /* Multiplying by an odd number gives unique priorities in a scrambled order. */
    int64_t x =
        shape->object == BENCH_PRIORITY_QUEUE ? (int64_t)((number + 1) * UINT32_C(2654435761)) : (int64_t)number + 1;
    if (shape->object == BENCH_SET) put = (number + 1) % (shape->ops / SET_READS) != 0;
    uint32_t op = invoke_op(s, now_ns, client, put ? c->put : c->take, NO_STRING, put ? VALUE_OF_INT(x) : VALUE_OF_NIL);
    s->unknown[op] = put && prng_chance(&s->prng, shape->info_ppm);
    bool never = s->unknown[op] && prng_below(&s->prng, 2);
    schedule(s, add_delay(s, now_ns, STEP_MEAN_NS), never ? STEP_END : STEP_EFFECT, op);
}

static struct value take_element(struct collection *c) {
    if (c->base.shape->object == BENCH_SET) return history_list(c->base.h, c->elements, c->count);
    if (c->count == c->first && c->by_priority.count == 0) return VALUE_OF_NIL;
    if (c->base.shape->object == BENCH_PRIORITY_QUEUE) return VALUE_OF_INT((int64_t)heap_pop(&c->by_priority).payload);
    return c->elements[c->base.shape->object == BENCH_STACK ? --c->count : c->first++];
}

static void collection_effect(struct simulation *s, uint64_t now_ns, uint32_t op) {
    struct collection *c = (struct collection *)s;
    struct value x = s->h->argument[op];
    if (s->h->f[op] == c->take)
        s->h->result[op] = take_element(c);
    else if (s->shape->object == BENCH_PRIORITY_QUEUE)
        heap_push(&c->by_priority, (struct heap_item){(uint64_t)x.integer, op, (uint64_t)x.integer});
    else
        c->elements[c->count++] = x;
    schedule(s, add_delay(s, now_ns, STEP_MEAN_NS), STEP_END, op);
}

static void collection_end(struct simulation *s, uint64_t now_ns, uint32_t op) {
    finish_op(s, now_ns, op, s->unknown[op] ? OP_INFO : OP_OK, s->h->result[op]);
    if (s->h->count < s->shape->ops) schedule(s, add_delay(s, now_ns, STEP_MEAN_NS), STEP_INVOKE, s->client_of[op]);
}

/* Returns the first operation from `op` on that removed an element. */
static uint32_t next_removal(const struct collection *c, uint32_t op) {
    const struct history *h = c->base.h;
    while (op < h->count && (h->f[op] != c->take || h->status[op] != OP_OK || h->result[op].kind == VALUE_NIL)) op++;
    return op;
}

static void corrupt_one_result(const struct collection *c) {
    struct history *h = c->base.h;
    uint32_t first = next_removal(c, h->count / 4 * 3), second = next_removal(c, first + SWAP_DISTANCE);
    if (c->base.shape->object == BENCH_SET && first < h->count) {
        h->result[first].first++;
        h->result[first].size--;
    } else if (second < h->count) {
        struct value swapped = h->result[first];
        h->result[first] = h->result[second];
        h->result[second] = swapped;
    }
}

static void simulate_collection(struct simulation common) {
    static const char *const puts[] = {"enqueue", "push", "insert", "add"};
    static const char *const takes[] = {"dequeue", "pop", "delete-min", "read"};
    struct collection c = {.base = common};
    c.put = history_function(common.h, puts[common.shape->object - BENCH_QUEUE]);
    c.take = history_function(common.h, takes[common.shape->object - BENCH_QUEUE]);
    c.elements = xmalloc(common.shape->ops * sizeof *c.elements);
    c.base.steps = (step_function *const[]){collection_invoke, collection_effect, collection_end};
    run_simulation(&c.base, STEP_MEAN_NS);
    if (common.shape->stale) corrupt_one_result(&c);
    free(c.elements);
    heap_free(&c.by_priority);
}

#define MICRO_OPS_MAX 4u   /* micro-operations in one transaction */
#define WRITES_PER_KEY 32u /* after this many writes, a key is replaced by a new key */
#define DURATION_MEAN_NS (2 * NS_PER_MS)
#define PAUSE_MEAN_NS (NS_PER_MS / 2)

struct key_in_use {
    uint32_t key, writes;
};

struct transactions { /* a register is kept as the list of all its values */
    struct simulation base;
    struct key_in_use *in_use;
    int64_t *values; /* values[key * WRITES_PER_KEY + i] */
    uint32_t *sizes; /* the number of values written to each key */
    uint32_t keys, keys_capacity;
    bool stale_done;
    struct value read, write;
};

static void replace_key(struct transactions *t, struct key_in_use *place) {
    if (t->keys == t->keys_capacity) {
        t->keys_capacity = t->keys_capacity ? 2 * t->keys_capacity : 1024;
        t->values = xrealloc(t->values, (size_t)t->keys_capacity * WRITES_PER_KEY * sizeof *t->values);
        t->sizes = xrealloc(t->sizes, t->keys_capacity * sizeof *t->sizes);
    }
    t->sizes[t->keys] = 0;
    *place = (struct key_in_use){.key = t->keys++};
}

static void transaction_invoke(struct simulation *s, uint64_t now_ns, uint32_t client) {
    struct transactions *t = (struct transactions *)s;
    struct value parts[MICRO_OPS_MAX];
    uint32_t count = (uint32_t)prng_between(&s->prng, 1, MICRO_OPS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct key_in_use *place = &t->in_use[prng_below(&s->prng, s->shape->keys)];
        bool write = prng_below(&s->prng, 2);
        struct value e[3] = {write ? t->write : t->read, VALUE_OF_INT(place->key), VALUE_OF_NIL};
        if (write) e[2] = VALUE_OF_INT(++place->writes);
        if (place->writes == WRITES_PER_KEY) replace_key(t, place);
        parts[i] = history_list(s->h, e, 3);
    }
    uint32_t op = invoke_op(s, now_ns, client, OP_TXN, NO_STRING, history_list(s->h, parts, count));
    schedule(s, add_delay(s, now_ns, DURATION_MEAN_NS / 2), STEP_EFFECT, op);
}

static struct value read_key(struct transactions *t, uint32_t key) {
    const struct simulation *s = &t->base;
    const int64_t *values = t->values + (size_t)key * WRITES_PER_KEY;
    uint32_t size = t->sizes[key];
    if (s->shape->stale && !t->stale_done && s->h->count > s->shape->ops / 4 * 3 && size >= 16) {
        size /= 2;
        t->stale_done = true;
    }
    if (s->shape->object == BENCH_REGISTER_TRANSACTIONS) return size ? VALUE_OF_INT(values[size - 1]) : VALUE_OF_NIL;
    struct value elements[WRITES_PER_KEY];
    for (uint32_t i = 0; i < size; i++) elements[i] = VALUE_OF_INT(values[i]);
    return history_list(s->h, elements, size);
}

static void transaction_effect(struct simulation *s, uint64_t now_ns, uint32_t op) {
    struct transactions *t = (struct transactions *)s;
    struct history *h = s->h;
    struct value parts[MICRO_OPS_MAX], argument = h->argument[op];
    s->unknown[op] = prng_chance(&s->prng, s->shape->info_ppm);
    bool applied = !s->unknown[op] || prng_below(&s->prng, 2);
    for (uint32_t i = 0; i < argument.size && applied; i++) {
        const struct value *given = &h->pool[h->pool[argument.first + i].first];
        struct value e[3] = {given[0], given[1], given[2]};
        uint32_t key = (uint32_t)e[1].integer;
        if (e[2].kind == VALUE_INT)
            t->values[(size_t)key * WRITES_PER_KEY + t->sizes[key]++] = e[2].integer;
        else if (!s->unknown[op])
            e[2] = read_key(t, key);
        if (!s->unknown[op]) parts[i] = history_list(h, e, 3);
    }
    h->result[op] = s->unknown[op] ? VALUE_OF_NIL : history_list(h, parts, argument.size);
    schedule(s, add_delay(s, now_ns, DURATION_MEAN_NS / 2), STEP_END, op);
}

static void transaction_end(struct simulation *s, uint64_t now_ns, uint32_t op) {
    finish_op(s, now_ns, op, s->unknown[op] ? OP_INFO : OP_OK, s->h->result[op]);
    if (s->h->count + s->events.count < s->shape->ops)
        schedule(s, add_delay(s, now_ns, PAUSE_MEAN_NS), STEP_INVOKE, s->client_of[op]);
}

static void simulate_transactions(struct simulation common) {
    const char *write = common.shape->object == BENCH_REGISTER_TRANSACTIONS ? "w" : "append";
    struct transactions t = {.base = common};
    t.in_use = xcalloc(common.shape->keys, sizeof *t.in_use);
    t.read = (struct value){.kind = VALUE_STRING, .string = history_intern(common.h, "r")};
    t.write = (struct value){.kind = VALUE_STRING, .string = history_intern(common.h, write)};
    for (uint32_t i = 0; i < common.shape->keys; i++) replace_key(&t, &t.in_use[i]);
    t.base.steps = (step_function *const[]){transaction_invoke, transaction_effect, transaction_end};
    run_simulation(&t.base, PAUSE_MEAN_NS);
    free(t.in_use);
    free(t.values);
    free(t.sizes);
}

struct history *bench_history(const struct bench_shape *shape, uint64_t seed) {
    bool transactions = shape->object >= BENCH_LIST_TRANSACTIONS;
    struct simulation s = {.shape = shape, .h = history_new()};
    prng_seed(&s.prng, seed, transactions);
    if (transactions)
        simulate_transactions(s);
    else if (shape->object >= BENCH_QUEUE)
        simulate_collection(s);
    else
        simulate_registers(s);
    return s.h;
}
