/* Generators decide what the clients do next. A workload is a generator. The common ones (register, append, counter)
 * run in C, the others in Lua (harness/script). The client loop asks a generator in two steps, so that it can process
 * completions before it commits to an invocation; otherwise the history would show concurrency that did not exist. peek
 * says when the next operation is due, and take commits to that operation.
 *
 * After an update, the loop must call peek again before take. Without an update, peek keeps announcing the same
 * operation, even if time advances. Generators do not depend on a world, so they can be tested with a fake clock. */
#pragma once

#include "harness/script/workloads/arrivals.h"

struct gen_context {
    uint64_t now_ns;
    uint32_t clients;        /* number of client slots */
    const uint8_t *busy;     /* for each client, whether it has an operation in progress */
    const uint32_t *process; /* for each client, its current process number in the history */
    uint32_t free_clients;   /* number of clients that are not busy */
    struct history *history; /* for interning keys and values */
    struct client_layout layout;
    const struct surges *surges; /* NULL outside the main phase */
    uint64_t resumed_ns;         /* a schedule skips what was due before this time, since an episode had no load */
};
struct gen_op {
    uint32_t client; /* a free client */
    uint16_t f;
    uint32_t key;
    struct value argument;
    uint64_t intended_ns;     /* in an open loop, when the operation was due, even if no client was free then */
    struct generator *recipe; /* if not NULL, its `step` executes the operation in several steps (see below) */
    bool scheduled;           /* intended_ns does not depend on the system */
    bool replaces_recipe;     /* as in struct world_op */
};
/* A recipe implements an operation that the target does not have, such as acquiring a lock, as a sequence of
 * transactions. The history contains only the operation. */
struct gen_answer { /* the answer to a step of a recipe */
    enum op_status status;
    struct value result;
    uint32_t error; /* intern id or NO_STRING */
    enum error_kind error_kind;
};
struct gen_step {
    enum { STEP_TRANSACTION, STEP_PAUSE, STEP_END } kind;
    struct value argument;    /* for STEP_TRANSACTION, the steps of the transaction */
    uint64_t pause_ns;        /* for STEP_PAUSE, the wait before the recipe continues with an ok answer */
    struct gen_answer answer; /* for STEP_END, how the operation ended */
};
enum gen_state {
    GEN_READY,   /* due_ns is set: take the operation if that time has come, else peek again then */
    GEN_PENDING, /* no operation is available until the next call of update */
    GEN_DONE,
    GEN_FAILED, /* the script failed, and the error argument holds the message */
};
struct gen_event { /* a completion, for generators that react */
    uint32_t client, process;
    uint16_t f;
    uint32_t key;
    enum op_status status;
    struct value value;
};
struct generator {
    const struct generator_ops *ops;
};
struct generator_ops {
    enum gen_state (*peek)(struct generator *g, const struct gen_context *c, uint64_t *due_ns, struct error *e);
    int (*take)(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e);
    int (*update)(struct generator *g, const struct gen_context *c, const struct gen_event *ev, struct error *e);
    void (*free)(struct generator *g); /* NULL if a script owns the generator */
    /* Sets *next to the client's next step of a composite operation. `answer` is the result of the previous step, or
     * NULL for the first step. This pointer is NULL if the generator has no composite operations. */
    int (*step)(struct generator *g, const struct gen_context *c, uint32_t client, const struct gen_answer *answer,
                struct gen_step *next, struct error *e);
    /* Accepts an operation that the caller made, and sets op->recipe if it has one for it. May be NULL. */
    int (*adopt)(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e);
    /* Makes a fresh operation for a last call, which sends a request like one of the operation `model`. That request
     * was a read if `reads` is set. NULL unless the generator is a scenario's `last_calls`. */
    int (*last_call)(struct generator *g, const struct gen_context *c, uint32_t model, bool reads, struct gen_op *op,
                     struct error *e);
    /* Returns the mask of the op_functions that `g` can generate. This pointer is NULL if the mask is not known. */
    uint32_t (*functions)(const struct generator *g);
    /* Called when the generator's phase ends, so that it counts the requests that still wait. May be NULL. */
    int (*stop)(struct generator *g, const struct gen_context *c, struct error *e);
};

/* Describes a workload that is written in C. workload.c has the table of these. */
struct workload_kind {
    const char *name;            /* the name of its constructor in scenarios */
    const char *check;           /* the default check: "linearizable" or a name in checkers_all */
    uint32_t keys;               /* default number of keys */
    uint32_t functions;          /* mask of the operations that the mix may contain */
    uint32_t weights[OP_CUSTOM]; /* the default mix */
};
enum { WORKLOAD_REGISTER, WORKLOAD_APPEND, WORKLOAD_COUNTER, WORKLOAD_TRANSACTIONS }; /* indices into workload_kinds */
extern const struct workload_kind workload_kinds[];
extern const size_t workload_kinds_count;

#define WORKLOAD_KEYS_MAX 100000u /* limit on all keys together, even if each client has its own keys */

/* Keys are named "k0", "k1", ... By default, written values are unique in a run, so that a wrong read is easy to
 * detect. */
struct workload_config {
    uint32_t kind; /* index into workload_kinds */
    uint32_t keys, clients;
    uint32_t rate_hz_milli; /* open loop: operations per 1,000 s, Poisson arrivals; 0: closed loop */
    bool steady;            /* open loop with equal intervals instead of Poisson arrivals */
    uint64_t think_ns;      /* closed loop: mean pause of a client between operations */
    uint64_t start_ns;      /* no operation is due before this time */
    uint32_t zipf_permille; /* 0: uniform keys */
    /* Each client has `keys` private keys, and conflict_ppm of all operations use one additional shared key. */
    bool own_keys;
    uint32_t conflict_ppm;
    uint32_t weights[OP_CUSTOM]; /* the mix, by op_function; all zero: the kind's default */
    uint32_t values;             /* register: 0 for unique values, else values are drawn from 0 to values - 1 */
    uint32_t value_bytes;        /* register: 0 for numbers, else texts of up to this size */
    uint32_t steps;              /* transactions: the maximum number of steps */
    uint32_t appends_per_key;    /* transactions: appends until a key is replaced; 0: replace all every 100 writes */
    bool registers;              /* transactions write registers instead of appending to lists */
};
struct generator *workload_new(const struct workload_config *c, uint64_t seed);
void workload_reseed(struct generator *workload, uint64_t seed);
/* Skips the values that a run can have written, so that new ones differ from those in its list of operations. */
void workload_skip_values(struct generator *workload);
/* Reads each key once, spread over the clients. For the workload `transactions`, each read is a transaction. */
struct generator *workload_final_reads(const struct workload_config *c);
