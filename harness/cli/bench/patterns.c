/* Generates histories for the checks of transaction patterns, such as write skew. In each round, every client invokes
 * one operation. The operations then take effect and complete in a random order. */
#include "harness/cli/bench/histories.h"

#include <stdio.h>
#include <stdlib.h>

struct generator {
    const struct bench_shape *shape;
    struct history *h;
    struct prng prng;
    uint64_t now_ns;
    uint32_t *open; /* the operations of the round */
    struct value *rows;
    uint32_t rows_count;
    uint32_t key;     /* the key that all clients currently use */
    bool bug_planted; /* true once the history has its one wrong result */
    uint16_t insert;
};

/* A workload has one function that invokes an operation, and one that completes it with a result. */
typedef void begin_function(struct generator *b, uint32_t client);
typedef enum op_status end_function(struct generator *b, uint32_t op, struct value *result);

static void invoke_op(struct generator *b, uint32_t client, uint16_t f, uint32_t key, struct value argument) {
    b->now_ns += 1 + prng_below(&b->prng, NS_PER_US);
    b->open[client] = history_invoke(b->h, b->now_ns, b->now_ns, client, NODE_NONE, f, key, argument);
}

static void end_round(struct generator *b, end_function *end) {
    for (uint32_t left = b->shape->clients; left > 0; left--) {
        uint32_t chosen = (uint32_t)prng_below(&b->prng, left), op = b->open[chosen];
        struct value result = VALUE_OF_NIL;
        b->open[chosen] = b->open[left - 1];
        enum op_status status = end(b, op, &result);
        b->now_ns += 1 + prng_below(&b->prng, NS_PER_US);
        history_complete(b->h, op, b->now_ns, status, result, NO_STRING);
    }
}

static struct history *simulate_rounds(const struct bench_shape *shape, uint64_t seed, begin_function *invoke,
                                       end_function *end) {
    struct generator b = {.shape = shape, .h = history_new()};
    prng_seed(&b.prng, seed, 0);
    b.open = xmalloc(shape->clients * sizeof *b.open);
    b.rows = xmalloc(((size_t)shape->ops + shape->clients) * sizeof *b.rows);
    b.insert = history_function(b.h, "insert");
    while (b.h->count < shape->ops) {
        for (uint32_t client = 0; client < shape->clients; client++) invoke(&b, client);
        end_round(&b, end);
    }
    free(b.open);
    free(b.rows);
    return b.h;
}

/* Returns true once, for the operation that must have the wrong result. */
static bool plant_bug_now(struct generator *b, uint32_t op) {
    if (!b->shape->stale || b->bug_planted || op < b->shape->ops / 4 * 3) return false;
    return b->bug_planted = true;
}

/* Clients 0 and 1 compete for key 0, clients 2 and 3 for key 1, and so on. */
static void skew_begin(struct generator *b, uint32_t client) {
    struct value id = VALUE_OF_INT(b->h->count + 1), key = VALUE_OF_INT(b->h->count / 2);
    struct value row = client % 2 ? history_pair(b->h, VALUE_OF_NIL, id) : history_pair(b->h, id, VALUE_OF_NIL);
    invoke_op(b, client, b->insert, NO_STRING, history_pair(b->h, key, row));
}

static enum op_status skew_end(struct generator *b, uint32_t op, struct value *result) {
    bool other_succeeded = b->h->status[op ^ 1] == OP_OK;
    return other_succeeded && !plant_bug_now(b, op) ? OP_FAIL : OP_OK;
}

struct history *bench_write_skew(const struct bench_shape *shape, uint64_t seed) {
    assert(shape->clients % 2 == 0);
    return simulate_rounds(shape, seed, skew_begin, skew_end);
}

#define TABLE_READS 4u /* the number of reads of the whole table; the last read sees all rows */

static void monotonic_begin(struct generator *b, uint32_t client) {
    bool read = (b->h->count + 1) % (b->shape->ops / TABLE_READS) == 0;
    invoke_op(b, client, read ? OP_READ : OP_ADD, NO_STRING, VALUE_OF_NIL);
}

/* Completes an add or a read. The planted bug is a last read that lacks a row. Adds that are concurrent with that read
 * fail, since no read would show them. */
static enum op_status monotonic_end(struct generator *b, uint32_t op, struct value *result) {
    if (b->h->f[op] == OP_ADD && op + b->shape->clients >= b->shape->ops) return OP_FAIL;
    if (b->h->f[op] == OP_READ) {
        uint32_t lost = op + b->shape->clients >= b->shape->ops && plant_bug_now(b, op) ? 1 : 0;
        *result = history_list(b->h, b->rows + lost, b->rows_count - lost);
    } else {
        *result = history_pair(b->h, VALUE_OF_INT(b->rows_count), VALUE_OF_INT((int64_t)b->now_ns));
        b->rows[b->rows_count++] = *result;
    }
    return OP_OK;
}

struct history *bench_monotonic(const struct bench_shape *shape, uint64_t seed) {
    return simulate_rounds(shape, seed, monotonic_begin, monotonic_end);
}

#define ROWS_PER_WRITE 5u

static void sequential_begin(struct generator *b, uint32_t client) {
    bool read = client % 2;
    invoke_op(b, client, read ? OP_READ : OP_WRITE, NO_STRING, VALUE_OF_INT(b->h->count - client % 2));
}

/* Completes an operation. A read sees some of the rows that the concurrent write inserts. */
static enum op_status sequential_end(struct generator *b, uint32_t op, struct value *result) {
    struct value rows[ROWS_PER_WRITE];
    uint32_t missing = (uint32_t)prng_below(&b->prng, ROWS_PER_WRITE + 1);
    if (b->h->f[op] != OP_READ) return OP_OK;
    for (uint32_t i = 0; i < ROWS_PER_WRITE; i++)
        rows[i] = i < missing ? VALUE_OF_NIL : VALUE_OF_INT(ROWS_PER_WRITE - i);
    if (missing == 0 && plant_bug_now(b, op)) rows[ROWS_PER_WRITE - 1] = VALUE_OF_NIL;
    *result = history_pair(b->h, b->h->argument[op], history_list(b->h, rows, ROWS_PER_WRITE));
    return OP_OK;
}

struct history *bench_sequential_writes(const struct bench_shape *shape, uint64_t seed) {
    return simulate_rounds(shape, seed, sequential_begin, sequential_end);
}

#define WRITES_PER_READ 20u

/* Invokes a read or a write of the current key. The clients move to a new key at regular intervals. */
static void reverse_begin(struct generator *b, uint32_t client) {
    uint32_t count = b->h->count;
    if (client == 0 && count % (b->shape->ops / b->shape->keys) < b->shape->clients) {
        char name[16];
        snprintf(name, sizeof name, "k%u", (unsigned)count);
        b->key = history_intern(b->h, name);
        b->rows_count = 0;
    }
    bool read = prng_below(&b->prng, WRITES_PER_READ + 1) == 0;
    invoke_op(b, client, read ? OP_READ : OP_WRITE, b->key, read ? VALUE_OF_NIL : VALUE_OF_INT(count));
}

/* Completes an operation. The planted bug is a read that lacks the first write, but has many later writes. */
static enum op_status reverse_end(struct generator *b, uint32_t op, struct value *result) {
    if (b->h->f[op] == OP_READ) {
        uint32_t lost = b->rows_count > 2 * b->shape->clients && plant_bug_now(b, op) ? 1 : 0;
        *result = history_list(b->h, b->rows + lost, b->rows_count - lost);
    } else {
        b->rows[b->rows_count++] = b->h->argument[op];
    }
    return OP_OK;
}

struct history *bench_causal_reverse(const struct bench_shape *shape, uint64_t seed) {
    return simulate_rounds(shape, seed, reverse_begin, reverse_end);
}
