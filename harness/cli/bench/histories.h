/* Generates histories for benchmarks and tests of the checkers, by simulating clients of a correct object. The
 * histories are linearizable, and those of transactions are strictly serializable, unless the shape asks for one wrong
 * result. In bench_history, half of the operations (or steps of a transaction) read or remove something. */
#pragma once

#include "history/history.h"

enum bench_object {
    BENCH_REGISTER,
    BENCH_CAS_REGISTER, /* a cas expects the last value that its client saw; a failed cas returns the value */
    BENCH_QUEUE,        /* the queue is drained at the end; in all collections, only insertions can be unknown */
    BENCH_STACK,
    BENCH_PRIORITY_QUEUE,
    BENCH_SET,               /* most operations add an element, and a few read the set */
    BENCH_LIST_TRANSACTIONS, /* transactions that read lists and append to them */
    BENCH_REGISTER_TRANSACTIONS,
};

struct bench_shape {
    enum bench_object object;
    uint32_t ops, clients;
    uint32_t keys;     /* for transactions: the keys in use at one time, which are replaced gradually */
    uint32_t info_ppm; /* the share of operations with an unknown outcome; they take effect at once, late or never */
    uint32_t values;   /* the number of different values of a register; 0: each is written once */
    /* Makes one result in the last quarter wrong: a read is stale, two removals swap their results, a lock is granted
     * twice, or a watch or poll misses a change. */
    bool stale;
};
/* The caller frees the history that each of these functions returns. */
struct history *bench_history(const struct bench_shape *shape, uint64_t seed);

struct history *bench_mutexes(const struct bench_shape *shape, uint64_t seed);
struct history *bench_reentrant_mutexes(const struct bench_shape *shape, uint64_t seed);
/* Generates a history of mutexes whose results name the client. A client keeps its name after an unknown outcome. */
struct history *bench_named_mutexes(const struct bench_shape *shape, uint64_t seed);
struct history *bench_semaphores(const struct bench_shape *shape, uint64_t seed); /* each has two permits */
/* Generates a history of locks whose holders present their fencing tokens to a resource. */
struct history *bench_fencing(const struct bench_shape *shape, uint64_t seed);
/* Generates a history of leases, one for each key. Only some leases are in use at one time. */
struct history *bench_leases(const struct bench_shape *shape, uint64_t seed);
/* Generates a history of task queues with a visibility timeout and dead letters. All queues are emptied at the end. */
struct history *bench_tasks(const struct bench_shape *shape, uint64_t seed);

/* Each function below generates a history for the check of its name, ignoring `object`, `info_ppm` and `values`. */
struct history *bench_write_skew(const struct bench_shape *shape, uint64_t seed);
struct history *bench_monotonic(const struct bench_shape *shape, uint64_t seed);
struct history *bench_sequential_writes(const struct bench_shape *shape, uint64_t seed);
struct history *bench_causal_reverse(const struct bench_shape *shape, uint64_t seed);

/* Generates a history of watches. One client watches all keys and the others one key each; all sometimes list keys. */
struct history *bench_watches(const struct bench_shape *shape, uint64_t seed);
/* Generates a history of logs. Each client polls some of the logs, in transactions that may also send messages. */
struct history *bench_logs(const struct bench_shape *shape, uint64_t seed);
