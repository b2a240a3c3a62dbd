/* Private to harness/run/recovery: its state, and its steps. */
#pragma once

#include "harness/run/recovery/recovery.h"

struct node_activity { /* what a node has last reported of the things that must come to rest */
    uint64_t term;
    struct reported_count snapshots;
    bool was_last_leader; /* no other node of its group has been seen to lead since */
};

struct recovery {
    const struct early_judge *judge;
    struct recovery_facts facts;
    size_t probes_capacity, other_waits_capacity;
    struct arena texts; /* those of the facts that the history does not have */
    /* Waits in vain for something that may not have been owed. They count if a later step shows that it was. */
    struct wait for_indices, for_reads[NODES_MAX];
    uint32_t probes_made; /* to make names and numbers unique */
    struct node_activity activity[NODES_MAX];
    size_t events_judged; /* this and the next two: what end_wait_if_invalid has judged */
    uint32_t operations_judged, searches;
    uint64_t wait_from_ns, waited_before_ns; /* the last answer of the judge to settle_is_over */
    bool gave_up, final_cut_short;
};

struct next_try {
    bool is_waiting; /* the system has not delivered something that it owes */
    bool again;
    uint64_t pause_ns;
};
/* Calls `try` until it asks for no further try, or the run stops. */
void repeat_tries(struct runner *r, struct next_try (*try)(void *ctx), void *ctx);
/* Whether the limit has passed between the two times. It is extended if harrow was late. */
bool wait_is_over(const struct runner *r, uint64_t from_ns, uint64_t until_ns, uint64_t limit_ns);
/* The same for a wait that counts for `recovers`, whose limit is what the earlier ones have left of `settle`. */
bool settle_is_over(struct runner *r, uint64_t from_ns, uint64_t until_ns);
/* Halts a run of a third-party system if the wait since from_ns is long, and a check that is listed before `recovers`
 * has failed. */
void end_wait_if_invalid(struct runner *r, uint64_t from_ns);
const char *recovery_keep_text(struct runner *r, const char *text); /* returns a copy for the facts, or NULL for "" */
void recovery_add_wait(struct runner *r, struct wait w);            /* to other_waits, unless it has no length */
/* Returns who of a third-party system must serve the keys of a group, as in struct request, or with 0 of all groups. */
struct duty duty_of(const struct runner *r, uint8_t group, enum request_class class);
bool replicas_may_lag(const struct runner *r); /* a third-party system promises no fresh reads */
/* Returns the length of the main phase for each request that was served in it; 0 for a bundled protocol. harrow's own
 * requests may come faster, and a third-party system may throttle them. */
uint64_t workload_pace_ns(const struct runner *r);

#define SETTLE_LATE_FACTOR 2u           /* if harrow itself is late, a wait is extended, up to this factor */
bool await_next_poll(struct runner *r); /* returns false if the run has stopped */
static inline uint32_t live_members(const struct runner *r) {
    return first_nodes(r->scenario->world.nodes) & ~absent_nodes(r);
}
static inline struct node_status status_of(const struct runner *r, uint32_t node) {
    return r->world->ops->node_status(r->world, (uint8_t)node);
}

void nodes_await(struct runner *r);
void members_settle(struct runner *r);
void stale_replicas_await(struct runner *r);
void crash_loops_watch(struct runner *r); /* adds exits only to r->seen */
void replicas_await(struct runner *r);
void digests_await(struct runner *r);

void idle_begin(struct runner *r); /* call it when the faults end */
void idle_watch(struct runner *r);
void idle_watch_after_probes(struct runner *r);

/* With more final reads at once, a slow but correct system could stay overloaded for ever. */
#define FINAL_CLIENTS_MAX 16u
void final_reads_run(struct runner *r);
/* Fills in `op`, whose client is set, to repeat the final read `old` with its recipe. */
[[nodiscard]] int final_read_repeat(const struct runner *r, const struct gen_context *c, uint32_t old,
                                    struct gen_op *op, struct error *e);
void final_reads_ask_every_node(struct runner *r);

enum probe_round { PROBE_READS, PROBE_ONE_WRITE, PROBE_REST };
void probes_run(struct runner *r, enum probe_round round);
/* Sends a request that has failed for good to the leader of a third-party system, and records its refusal in `q`. */
void ask_leader(struct runner *r, struct world_op op, struct request_wait *q);
