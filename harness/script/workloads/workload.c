/* The workloads that run in C, and the reads of their final phase. With a rate, the schedule of arrivals.h says when
 * operations are due. In a closed loop, each client pauses between its operations. */
#include "harness/script/workloads/generator.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "targets/kv/kv.h"

/* The bundled store refuses to extend a longer list or set. A new key then replaces the key, for all targets alike. */
#define ELEMENTS_MAX ((uint32_t)(KV_VALUE_BYTES_MAX / sizeof(int64_t)))

#define VALUES_SKIPPED 1000000000 /* the values after these still fit into a column of 32 bits */

#define BIT(f) (1u << (f))

/*| @function register(options?) -> Workload [workloads/single-keys]
 *| Reads, writes and compare-and-sets single keys. Its check is `linearizable`. The default mix is `{ read = 50,
 *| write = 35, cas = 15, delete = 0 }`.
 *|
 *| A `cas` expects a value that was read shortly before, so it often succeeds. If the target has no `cas`, the
 *| default mix writes instead, with a warning.
 *|
 *| It tests this [guarantee](workloads.md#which-workload-tests-which-guarantee) of the store:
 *|
 *| - A command that is sent again applies once.
 *|   Scenario `snapshot-storm`, check `linearizable`, planted bug `store/sessions-not-in-snapshot`.
 *| @option keys integer = 8 -- the number of keys
 *| @option values integer = 0 -- with n, the values are 0 to n - 1. With 0, every value is unique, so a wrong read
 *|   shows at once
 *| @option value_bytes bytes = 0 -- if above 0, values are strings of up to this size, at most 1 MiB. Their sizes
 *|   are spread evenly on a logarithmic scale
 *| @options KeyOptions
 *| @example register { keys = 4, rate = 200, mix = { read = 9, write = 1 } }
 *|
 *| @function append(options?) -> Workload
 *| Appends numbers to lists, and reads whole lists. Its check is `append`. The default mix is `{ read = 40, append =
 *| 60 }`.
 *|
 *| In a scenario's `checks`, `append()` stands for that check.
 *|
 *| When a list or set reaches 8,192 elements (including writes with an unknown outcome), the workload moves on to a
 *| new key. The limit comes from the bundled store, but harrow applies it to every target.
 *| @option keys integer = 4 -- the number of lists
 *| @options KeyOptions
 *| @example append { keys = 2 }
 *|
 *| @function counter(options?) -> Workload
 *| Adds to counters, and reads them. Its check is `counter`. The default mix is `{ read = 40, add = 60 }`.
 *|
 *| In a scenario's `checks`, `counter()` stands for that check.
 *| @option keys integer = 1 -- the number of counters
 *| @options KeyOptions
 *| @example counter { clients = 5 }
 *|
 *| @function set(options?) -> Workload
 *| Adds elements to sets, and reads whole sets. Its check is `linearizable-set`. The default mix is `{ read = 40,
 *| ["set-add"] = 60 }`.
 *|
 *| You can also check it with `check("set-full")` or `linearizable("set")`. The history records each `set-add`
 *| operation as `add`. A full set is replaced by a new key, at the same size as a list of `append`.
 *| @option keys integer = 4 -- the number of sets
 *| @options KeyOptions
 *| @example set { keys = 1 }
 *|
 *| @function transactions(options?) -> Workload [workloads/transaction-workloads]
 *| Runs random transactions to find lost updates, dirty reads and dependency cycles. Its check is `list-append`, or
 *| `rw-register` with `lists = false`.
 *| @option keys integer = 4 -- the number of keys in use at a time
 *| @option steps integer = 4 -- the largest number of steps in a transaction, up to 16
 *| @option lists boolean = true -- whether the keys are lists. Otherwise they are registers
 *| @option appends_per_key integer -- how often a key is written before a new key replaces it. By default, all
 *|   keys are replaced after 100 writes in total
 *| @options KeyOptions
 *| @example transactions { keys = 8, steps = 6 } */
const struct workload_kind workload_kinds[] = {
    [WORKLOAD_REGISTER] = {.name = "register",
                           .check = "linearizable",
                           .keys = 8,
                           .functions = BIT(OP_READ) | BIT(OP_WRITE) | BIT(OP_CAS) | BIT(OP_DELETE),
                           .weights = {[OP_READ] = 50, [OP_WRITE] = 35, [OP_CAS] = 15}},
    [WORKLOAD_APPEND] = {.name = "append",
                         .check = "append",
                         .keys = 4,
                         .functions = BIT(OP_READ) | BIT(OP_APPEND),
                         .weights = {[OP_READ] = 40, [OP_APPEND] = 60}},
    [WORKLOAD_COUNTER] = {.name = "counter",
                          .check = "counter",
                          .keys = 1,
                          .functions = BIT(OP_READ) | BIT(OP_ADD),
                          .weights = {[OP_READ] = 40, [OP_ADD] = 60}},
    [WORKLOAD_TRANSACTIONS] = {.name = "transactions",
                               .check = "list-append",
                               .keys = 4,
                               .functions = BIT(OP_TXN),
                               .weights = {[OP_TXN] = 1}},
    {.name = "set",
     .check = "linearizable-set",
     .keys = 4,
     .functions = BIT(OP_READ) | BIT(OP_SET_ADD),
     .weights = {[OP_READ] = 40, [OP_SET_ADD] = 60}},
};
const size_t workload_kinds_count = sizeof workload_kinds / sizeof *workload_kinds;

enum workload_stream { STREAM_PAUSES = 0x5a00000000, STREAM_KEYS, STREAM_VALUES };

struct client {        /* a client, and its current or last operation */
    uint64_t ready_ns; /* closed loop: when its pause ends */
    uint32_t key, key_id;
    uint16_t f;
    struct value written; /* the key's value if the operation succeeds; NIL for a read */
};

struct workload {
    struct generator base; /* must be first */
    struct workload_config config;
    struct prng pauses, keys, values;
    struct zipf zipf;
    bool started;
    uint64_t seed;
    struct arrivals *arrivals; /* NULL in a closed loop */
    struct arrival next;       /* what peek has announced */
    int64_t next_value;
    uint32_t weights_sum;
    struct client *clients;
    struct value *recent; /* per key: a recent value, so that a cas is likely to succeed */
    uint32_t *key_ids;    /* intern ids; NO_STRING until first used */
    uint64_t *writes;     /* per key: the number of elements or transactions' writes, including replaced keys */
};

static uint32_t intern_key(struct history *h, uint64_t number) {
    char name[24];
    snprintf(name, sizeof name, "k%ju", (uintmax_t)number);
    return history_intern(h, name);
}

static uint32_t key_id(struct history *h, uint32_t *ids, uint32_t key) {
    if (ids[key] == NO_STRING) ids[key] = intern_key(h, key);
    return ids[key];
}

static uint32_t *new_key_ids(uint32_t keys) {
    uint32_t *ids = xmalloc(keys * sizeof *ids);
    for (uint32_t i = 0; i < keys; i++) ids[i] = NO_STRING;
    return ids;
}

/* Returns the next free client in round-robin order, so that every client's preferred node gets requests. */
static uint32_t next_free_client(const struct gen_context *c, uint32_t last) {
    for (uint32_t i = 1; i <= c->clients; i++) {
        uint32_t client = (last + i) % c->clients;
        if (!c->busy[client]) return client;
    }
    assert(false && "a free client was promised");
    return 0;
}

static void schedule_first_arrivals(struct workload *w, const struct gen_context *c) {
    uint64_t from_ns = c->now_ns > w->config.start_ns ? c->now_ns : w->config.start_ns;
    w->started = true;
    if (w->config.rate_hz_milli) {
        struct arrivals_config schedule = {.rate_hz = w->config.rate_hz_milli / 1000.0,
                                           .steady = w->config.steady,
                                           .start_ns = from_ns,
                                           .seed = w->seed,
                                           .clients_count = c->clients,
                                           .layout = c->layout,
                                           .surges = c->surges,
                                           .history = c->history};
        w->arrivals = arrivals_init(xmalloc(arrivals_size(c->clients)), &schedule);
        return;
    }
    for (uint32_t i = 0; i < w->config.clients; i++) {
        w->clients[i].ready_ns = from_ns + prng_exponential(&w->pauses, w->config.think_ns);
    }
}

/* Returns the free client whose pause ends first. memchr quickly skips busy clients, the majority under load. */
static uint32_t first_ready_client(const struct workload *w, const struct gen_context *c) {
    uint32_t best = UINT32_MAX;
    for (uint32_t i = 0; i < c->clients; i++) {
        if (c->busy[i]) {
            const uint8_t *free_one = memchr(c->busy + i, false, c->clients - i);
            if (!free_one) break;
            i = (uint32_t)(free_one - c->busy);
        }
        if (best == UINT32_MAX || w->clients[i].ready_ns < w->clients[best].ready_ns) best = i;
    }
    return best;
}

static bool is_not_busy(const void *busy, uint32_t client) {
    return !((const uint8_t *)busy)[client];
}

static enum gen_state workload_peek(struct generator *g, const struct gen_context *c, uint64_t *due_ns,
                                    struct error *e) {
    struct workload *w = (struct workload *)g;
    assert(c->clients == w->config.clients);
    if (!w->started) schedule_first_arrivals(w, c);
    if (c->free_clients == 0) return GEN_PENDING;
    if (w->arrivals) {
        if (c->resumed_ns) arrivals_skip(w->arrivals, c->resumed_ns);
        arrivals_next(w->arrivals, c->now_ns, is_not_busy, c->busy, &w->next);
    } else {
        w->next.client = first_ready_client(w, c);
        w->next.due_ns = w->clients[w->next.client].ready_ns;
    }
    *due_ns = w->next.due_ns;
    return GEN_READY;
}

static uint32_t total_keys(const struct workload_config *c) {
    return c->own_keys ? 1 + c->clients * c->keys : c->keys;
}

static uint32_t draw_key(struct workload *w, uint32_t client) {
    if (w->config.own_keys) {
        bool shared = prng_below(&w->keys, 1000000) < w->config.conflict_ppm;
        uint32_t own = (uint32_t)prng_below(&w->keys, w->config.keys);
        return shared ? 0 : 1 + client * w->config.keys + own;
    }
    if (w->config.zipf_permille) return zipf_draw(&w->zipf, &w->keys);
    return (uint32_t)prng_below(&w->keys, w->config.keys);
}

static uint16_t draw_function(struct workload *w) {
    uint64_t at = prng_below(&w->keys, w->weights_sum);
    uint16_t f = 0;
    while (at >= w->config.weights[f]) at -= w->config.weights[f++];
    return f;
}

/* Returns the number, padded with dots. Each doubling of the size is equally likely, so most values are small. */
static struct value padded_value(struct workload *w, struct history *h, int64_t number) {
    uint32_t most = w->config.value_bytes, doublings = 32 - (uint32_t)__builtin_clz(most);
    most >>= prng_below(&w->values, doublings);
    size_t size = prng_between(&w->values, most / 2, most);
    struct buffer text = {};
    buffer_printf(&text, "v%jd", (intmax_t)number);
    while (text.size < size) buffer_append(&text, ".", 1);
    struct value value = {.kind = VALUE_STRING, .string = history_intern_bytes(h, bytes_of(text.data, text.size))};
    buffer_free(&text);
    return value;
}

static struct value draw_value(struct workload *w, struct history *h) {
    int64_t number = w->config.values ? (int64_t)prng_below(&w->values, w->config.values) : ++w->next_value;
    return w->config.value_bytes ? padded_value(w, h, number) : VALUE_OF_INT(number);
}

/* Draws the operation's argument, and records the value that the key would hold after it, if known. */
static void draw_argument(struct workload *w, struct history *h, struct gen_op *op, struct client *client) {
    const struct operation *o = &known_operations[op->f];
    struct value recent = w->recent[client->key];
    op->argument = client->written = VALUE_OF_NIL;
    if (o->argument == ARGUMENT_INTEGER) {
        bool amount = o->effect & EFFECT_ON_NUMBER;
        op->argument = VALUE_OF_INT(amount ? (int64_t)prng_between(&w->values, 1, 5) : ++w->next_value);
    } else if (o->argument != ARGUMENT_NONE) {
        op->argument = client->written = draw_value(w, h);
        if (o->argument == ARGUMENT_PAIR && recent.kind != VALUE_NIL)
            op->argument = history_pair(h, recent, client->written);
        else
            op->f = OP_WRITE; /* a cas becomes a write until a value of the key is known */
    }
}

#define WRITES_PER_ROUND 100 /* by default, all keys are replaced after this many writes, to keep lists short */
#define STEPS_MAX 16u

static uint32_t draw_transaction_key(struct workload *w, struct history *h, bool writes) {
    uint32_t key = draw_key(w, 0), per_key = w->config.appends_per_key;
    if (per_key > ELEMENTS_MAX && !w->config.registers) per_key = ELEMENTS_MAX;
    uint64_t round = per_key ? w->writes[key] / per_key : (uint64_t)w->next_value / WRITES_PER_ROUND;
    w->writes[key] += writes;
    return intern_key(h, round * (per_key ? total_keys(&w->config) : w->config.keys) + key);
}

static bool adds_element(uint16_t f) {
    return f == OP_APPEND || f == OP_SET_ADD;
}

/* Counts an element that is about to be added, and first replaces the key if it may be full. */
static void reserve_element(struct workload *w, struct history *h, uint32_t key) {
    uint64_t before = w->writes[key]++;
    if (before % ELEMENTS_MAX == 0)
        w->key_ids[key] = intern_key(h, before / ELEMENTS_MAX * total_keys(&w->config) + key);
}

static struct value make_step(struct history *h, uint32_t f, uint32_t key, struct value argument) {
    const struct value step[] = {{.kind = VALUE_STRING, .string = f}, {.kind = VALUE_STRING, .string = key}, argument};
    return history_list(h, step, 3);
}

/* Each step is a read or a write, with equal probability. */
static struct value draw_transaction(struct workload *w, struct history *h) {
    struct value steps[STEPS_MAX];
    uint32_t count = 1 + (uint32_t)prng_below(&w->values, w->config.steps);
    for (uint32_t i = 0; i < count; i++) {
        bool read = prng_below(&w->values, 2);
        uint32_t f = history_intern(h, read ? "r" : w->config.registers ? "w" : "append");
        uint32_t key = draw_transaction_key(w, h, !read);
        steps[i] = make_step(h, f, key, read ? VALUE_OF_NIL : VALUE_OF_INT(++w->next_value));
    }
    return history_list(h, steps, count);
}

static int workload_take(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct workload *w = (struct workload *)g;
    assert(w->started && c->free_clients > 0);
    op->client = w->next.client;
    op->intended_ns = w->next.due_ns;
    op->scheduled = w->arrivals;
    if (w->arrivals) arrivals_take(w->arrivals, w->next.origin, w->next.due_ns);

    struct client *client = &w->clients[op->client];
    if (w->config.kind == WORKLOAD_TRANSACTIONS) {
        op->f = client->f = OP_TXN;
        op->argument = draw_transaction(w, c->history);
        return 0;
    }
    client->key = draw_key(w, op->client);
    op->f = draw_function(w);
    if (adds_element(op->f)) reserve_element(w, c->history, client->key);
    op->key = client->key_id = key_id(c->history, w->key_ids, client->key);
    draw_argument(w, c->history, op, client);
    client->f = op->f;
    return 0;
}

static struct value similar_transaction(struct workload *w, struct history *h, struct value steps) {
    for (uint32_t i = 0; i < steps.size; i++) {
        const struct value *old = &h->pool[h->pool[steps.first + i].first];
        if (old[2].kind == VALUE_NIL) continue;
        struct value step = make_step(h, old[0].string, old[1].string, VALUE_OF_INT(++w->next_value));
        return history_list(h, &step, 1);
    }
    return steps;
}

static struct workload *checked_workload(struct generator *g) {
    assert(g->ops->take == workload_take && "a list of operations is another kind of generator");
    return (struct workload *)g;
}

void workload_skip_values(struct generator *workload) {
    checked_workload(workload)->next_value = VALUES_SKIPPED;
}

/* Returns an operation on the key of the operation `model`: the same read, or a write of a new value. */
static struct gen_op similar_operation(struct workload *w, struct history *h, uint32_t model) {
    struct gen_op op = {.f = h->f[model], .key = h->key[model]};
    if (op.f == OP_TXN) {
        op.argument = similar_transaction(w, h, h->argument[model]);
        return op;
    }

    if (op.f == OP_CAS) op.f = OP_WRITE; /* a mismatch would not show that writes work */
    if (op.f != OP_READ && w->config.weights[OP_SET_ADD]) op.f = OP_SET_ADD; /* the history has it under another name */
    if (op.f >= OP_CUSTOM) {                                                 /* a list of operations can have any */
        op.argument = h->argument[model];
        return op;
    }

    for (uint32_t key = 0; adds_element(op.f) && key < total_keys(&w->config); key++) {
        if (w->key_ids[key] != op.key) continue;
        reserve_element(w, h, key);
        op.key = w->key_ids[key];
    }
    draw_argument(w, h, &op, &(struct client){});
    return op;
}

static int workload_last_call(struct generator *g, const struct gen_context *c, uint32_t model, bool reads,
                              struct gen_op *op, struct error *e) {
    *op = similar_operation((struct workload *)g, c->history, model);
    return 0;
}

static int workload_update(struct generator *g, const struct gen_context *c, const struct gen_event *ev,
                           struct error *e) {
    struct workload *w = (struct workload *)g;
    struct client *client = &w->clients[ev->client];
    if (!w->arrivals) client->ready_ns = c->now_ns + prng_exponential(&w->pauses, w->config.think_ns);
    if (ev->status == OP_FAIL && adds_element(client->f) && client->key_id == w->key_ids[client->key])
        w->writes[client->key]--;
    if (ev->status != OP_OK) return 0;
    uint32_t written_kind = w->config.value_bytes ? VALUE_STRING : VALUE_INT;
    if (client->f == OP_READ && ev->value.kind == written_kind) w->recent[client->key] = ev->value;
    if (client->written.kind != VALUE_NIL) w->recent[client->key] = client->written;
    return 0;
}

static int workload_stop(struct generator *g, const struct gen_context *c, struct error *e) {
    const struct workload *w = (struct workload *)g;
    if (w->arrivals) arrivals_skip(w->arrivals, c->resumed_ns);
    if (w->arrivals) arrivals_stop(w->arrivals, c->now_ns);
    return 0;
}

static void workload_free(struct generator *g) {
    struct workload *w = (struct workload *)g;
    if (w->config.zipf_permille) zipf_free(&w->zipf);
    free(w->arrivals);
    free(w->clients);
    free(w->recent);
    free(w->key_ids);
    free(w->writes);
    free(w);
}

static uint32_t workload_functions(const struct generator *g) {
    const struct workload *w = (const struct workload *)g;
    uint32_t mask = 0;
    for (uint32_t f = 0; f < OP_CUSTOM; f++) mask |= (uint32_t)(w->config.weights[f] > 0) << f;
    return mask;
}

static uint32_t sum_of_weights(const struct workload_config *c) {
    uint32_t sum = 0;
    for (size_t f = 0; f < OP_CUSTOM; f++) sum += c->weights[f];
    return sum;
}

void workload_reseed(struct generator *workload, uint64_t seed) {
    struct workload *w = checked_workload(workload);
    w->seed = seed;
    if (w->arrivals) arrivals_reseed(w->arrivals, seed);
    prng_seed(&w->pauses, seed, STREAM_PAUSES);
    prng_seed(&w->keys, seed, STREAM_KEYS);
    prng_seed(&w->values, seed, STREAM_VALUES);
}

struct generator *workload_new(const struct workload_config *c, uint64_t seed) {
    static const struct generator_ops ops = {.peek = workload_peek,
                                             .take = workload_take,
                                             .update = workload_update,
                                             .free = workload_free,
                                             .functions = workload_functions,
                                             .last_call = workload_last_call,
                                             .stop = workload_stop};
    assert(c->keys > 0 && c->clients > 0);
    struct workload *w = xcalloc(1, sizeof *w);
    w->base.ops = &ops;
    w->config = *c;
    if (sum_of_weights(c) == 0) memcpy(w->config.weights, workload_kinds[c->kind].weights, sizeof c->weights);
    w->weights_sum = sum_of_weights(&w->config);
    workload_reseed(&w->base, seed);
    if (c->zipf_permille) zipf_init(&w->zipf, c->keys, c->zipf_permille);
    w->clients = xcalloc(c->clients, sizeof *w->clients);
    w->recent = xcalloc(total_keys(c), sizeof *w->recent); /* kind 0 is VALUE_NIL */
    w->key_ids = new_key_ids(total_keys(c));
    w->writes = xcalloc(total_keys(c), sizeof *w->writes);
    return &w->base;
}

struct final_reads {       /* reads each key once; the run retries failed reads */
    struct generator base; /* must be first */
    uint32_t keys, next, last_client;
    uint32_t *key_ids;
    bool transactions;
    bool searched; /* the first peek has added the keys that only the history knows */
};

/* Collects the keys that transactions wrote into r->key_ids, the newest first. */
static void find_written_keys(struct final_reads *r, const struct history *h) {
    bool *seen = xcalloc((size_t)h->strings.count + 1, sizeof *seen);
    r->key_ids = xmalloc(((size_t)h->strings.count + 1) * sizeof *r->key_ids);
    for (uint32_t op = h->count; op-- > 0;) {
        struct value steps = h->argument[op];
        for (uint32_t i = 0; h->f[op] == OP_TXN && steps.kind == VALUE_LIST && i < steps.size; i++) {
            struct value step = h->pool[steps.first + i];
            if (step.kind != VALUE_LIST || step.size != 3 || h->pool[step.first + 2].kind == VALUE_NIL) continue;
            struct value key = h->pool[step.first + 1];
            if (key.kind != VALUE_STRING || seen[key.string]) continue;
            seen[key.string] = true;
            r->key_ids[r->keys++] = key.string;
        }
    }
    free(seen);
}

/* Adds the keys that have replaced full ones to r->key_ids. */
static void find_replacing_keys(struct final_reads *r, struct history *h) {
    if (h->count <= ELEMENTS_MAX) return;
    for (uint32_t key = 0; key < r->keys; key++) key_id(h, r->key_ids, key);
    bool *seen = xcalloc(h->strings.count, sizeof *seen);
    r->key_ids = xrealloc(r->key_ids, h->strings.count * sizeof *r->key_ids);
    for (uint32_t key = 0; key < r->keys; key++) seen[r->key_ids[key]] = true;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->key[op] == NO_STRING || seen[h->key[op]]) continue;
        seen[h->key[op]] = true;
        r->key_ids[r->keys++] = h->key[op];
    }
    free(seen);
}

static enum gen_state final_peek(struct generator *g, const struct gen_context *c, uint64_t *due_ns, struct error *e) {
    struct final_reads *r = (struct final_reads *)g;
    if (!r->searched && r->transactions) find_written_keys(r, c->history);
    if (!r->searched && !r->transactions) find_replacing_keys(r, c->history);
    r->searched = true;
    if (r->next == r->keys) return c->free_clients == c->clients ? GEN_DONE : GEN_PENDING;
    *due_ns = c->now_ns;
    return c->free_clients ? GEN_READY : GEN_PENDING;
}

static int final_take(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct final_reads *r = (struct final_reads *)g;
    assert(r->next < r->keys);
    r->last_client = next_free_client(c, r->last_client);
    *op = (struct gen_op){.client = r->last_client,
                          .f = OP_READ,
                          .key = key_id(c->history, r->key_ids, r->next++),
                          .argument = VALUE_OF_NIL,
                          .intended_ns = c->now_ns};
    if (!r->transactions) return 0;
    struct value step = make_step(c->history, history_intern(c->history, "r"), op->key, VALUE_OF_NIL);
    op->f = OP_TXN;
    op->key = NO_STRING;
    op->argument = history_list(c->history, &step, 1);
    return 0;
}

static void final_free(struct generator *g) {
    free(((struct final_reads *)g)->key_ids);
    free(g);
}

static uint32_t final_functions(const struct generator *g) {
    return BIT(((const struct final_reads *)g)->transactions ? OP_TXN : OP_READ);
}

struct generator *workload_final_reads(const struct workload_config *c) {
    static const struct generator_ops ops = {
        .peek = final_peek, .take = final_take, .free = final_free, .functions = final_functions};
    struct final_reads *r = xmalloc(sizeof *r);
    *r = (struct final_reads){{&ops}, .last_client = c->clients - 1, .transactions = c->kind == WORKLOAD_TRANSACTIONS};
    if (!r->transactions) {
        r->keys = total_keys(c);
        r->key_ids = new_key_ids(r->keys);
    }
    return &r->base;
}
