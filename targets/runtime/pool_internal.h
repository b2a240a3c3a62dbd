/* Declarations shared by the worker threads (pool.c, operation.c) and the polling threads (poll.c). */
#pragma once

#include "targets/runtime/internal.h"

#include <pthread.h>

struct poller;

struct work { /* a call and its result */
    struct work *next;
    struct third_party_pool *pool;
    uint32_t slot, node;
    uint64_t token, deadline_ns;
    const char *f, *reason;
    char traceparent[TRACEPARENT_BYTES];
    struct bytes key;
    struct third_party_value argument, result;
    enum third_party_status status;
    enum error_kind error_kind;
    bool starts_program, abandoned;
    struct third_party_change change;
    struct arena memory; /* owns the strings and values above */
};

struct slot {
    struct third_party_pool *pool;
    pthread_t thread;
    pthread_cond_t wake;
    bool started;
    struct work *current, *queued;
    struct state state; /* only the slot's thread uses it, except for `cancelled` */
    int cancel_fd;
};

struct third_party_pool {
    const struct third_party_target *target; /* borrowed, only read */
    struct third_party_cluster cluster;      /* its settings are copied into `memory` */
    struct arena memory;
    struct slot *slots;
    uint32_t slots_count;
    int event_fd;
    /* Set once an operation had a string in its argument. Until then, a result such as "5" is converted to the number
     * 5, because some systems store only strings. */
    _Atomic bool texts;
    pthread_mutex_t lock; /* protects the members below, the slots' calls and the pollers' answers */
    bool stop;
    struct work *done, **done_end; /* completions in order */
    struct poller *pollers;
    uint32_t pollers_count;
    struct error setup_error; /* these two belong to the poller that calls setup() */
    bool setup_hopeless;
    _Atomic bool wants_digests, wants_members;
    _Atomic bool reported; /* a poller has already printed a bug in the target file */
};

/* Executes the call in the slot's thread. Returns whether its connections can be used again. */
bool operation_run(struct slot *sl, struct work *w);
/* Closes the connections, on which late answers may still arrive. The next call opens new ones. */
void connections_drop(struct state *s);
void work_fail(struct work *w, enum third_party_status status, const char *reason);

/* Starts a thread, or in simulated time a new stack. Returns 0 or an errno value. */
int third_party_thread(const struct third_party_pool *p, pthread_t *thread, void *(*body)(void *), void *ctx);
int poll_init(struct third_party_pool *p); /* returns -1 and sets errno on failure */
void poll_end(struct third_party_pool *p);
void members_list(struct state *s, const struct third_party_cluster *c, uint32_t node, uint64_t deadline_ns,
                  struct third_party_members *out);
int members_change(lua_State *L); /* takes a struct work, and stores the outcome in it */
void digest_call(struct state *s, uint32_t node, uint64_t deadline_ns, struct node_digest *out);
