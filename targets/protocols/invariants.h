/* The safety rules of a protocol, checked by an observer that sees all disks, messages and effects. Each protocol has a
 * file invariants.c with a `struct invariants`. Its functions track what the replicas do, remember it across crashes,
 * and never rely on a replica's own checks. Unlike protocol code, they may allocate memory.
 *
 * harness/worlds/sim/oracle.c calls them for most events, so each must take constant time, amortized over the log
 * entries.
 *
 * Each paper argues in a few steps that a committed write is never lost. A lost write needs several rare events at
 * once, but a broken step shows much sooner. So the simulator checks each step, from the messages, disks and clocks
 * that it sees. Each protocol lists its steps under "The safety argument", at the top of its invariants.c or in
 * slots_invariants.h, with the names that a failed run prints. tests/targets/protocols/safety_arguments.sh checks that
 * those names exist. Reads and leases have their own argument in read_invariants.h.
 *
 * A message that only steers a protocol may name entries that are not durable yet, so it is not compared with the disk.
 * Examples are a pre-vote, a refused append, and a notification in Zab's election. */
#pragma once

#include "targets/protocols/protocol.h"

#define U(x) ((unsigned long long)(x)) /* for %llu */

struct node_seen { /* as of the node's last probe; the role as of its last ROLE effect */
    uint64_t term, last, commit, applied;
    enum role role;
    uint8_t leader;
    uint16_t voting; /* the voters of its configuration, outgoing ones included */
};

struct observer {
    const struct protocol *protocol;
    void *state; /* private to the protocol's invariants */
    uint32_t nodes;
    uint16_t founders;               /* the voters at the start; the other places are vacant then */
    uint16_t faulty;                 /* Byzantine nodes; from then on, the observer sees none of their steps */
    uint32_t incarnation[NODES_MAX]; /* of the latest node in each place */
    struct node_seen node[NODES_MAX];
    struct bytes input; /* the message that caused the present step; empty for any other input */
    uint8_t input_from; /* that message's sender */
    uint32_t input_incarnation;
    const struct members *members; /* during `step`: the node's configuration, as in `members` of protocol.h */
    uint64_t members_index;
    char broken[64], text[400]; /* the first violation: name of the invariant and explanation; empty while all hold */

    uint64_t (*clock_ns)(void *ctx, uint8_t node); /* reads a node's own clock */
    void *clock_ctx;
    uint64_t election_timeout_ns, heartbeat_ns;
};

/* What a message means for reads and leases; see read_invariants.h. */
struct meaning {
    enum {
        MEANS_NOTHING,      /* this includes the refusal of a term */
        MEANS_QUESTION,     /* the receiver may answer with a confirmation, or by vouching */
        MEANS_CONFIRMATION, /* the sender knows no later term */
        MEANS_VOUCHING,     /* a quorum has confirmed the sender's term, on behalf of the receiver */
        MEANS_HANDOVER,     /* frees the voters from the sender's lease */
    } kind;
    uint64_t term; /* 0 if the protocol has none */
};

/* What a message commits its sender to. A correct node never sends two values for one subject, such as two candidates
 * for its vote in a term. Both are hashes, and the subject is 0 if the message makes no such statement. */
struct statement {
    uint64_t subject, value;
    uint64_t term; /* a correct node then makes no statement for an earlier one; 0 if the protocol has no such rule */
};

struct invariants { /* `boot` and the functions after it may be NULL */
    void *(*create)(void);
    void (*destroy)(void *state);
    void (*reset)(struct observer *o);
    void (*boot)(struct observer *o, uint8_t node, const struct durable *d); /* sets node[node].term */
    void (*crash)(struct observer *o, uint8_t node);
    void (*effect)(struct observer *o, uint8_t node, const struct effect *e); /* sees a SEND when it is released */
    void (*durable)(struct observer *o, uint8_t node, uint64_t written);
    /* Called after a step that changed the term, last index, commit index or applied index, or that passed an effect
     * other than SEND to `effect`. node[node] still holds the values from before the step. */
    void (*step)(struct observer *o, uint8_t node, const struct probe *p);
    uint64_t (*committed)(const struct observer *o); /* the last index that anyone committed; orders_all only */
    bool reads_see_commits;    /* reads reflect every earlier commit, even one that no client knows of */
    struct effect_set ignored; /* effects that the simulator may skip; `effect` must still accept them */
    /* The place gets a new node with an empty disk. Its earlier node has crashed; its messages may still arrive. */
    void (*enlist)(struct observer *o, uint8_t node);
    /* Called for each message that reaches a node, which is `input`: after the step's effects, and before `step`. */
    void (*received)(struct observer *o, uint8_t node);
    /* Called for each request of a client that reaches a node, before its step. Only with tolerates_byzantine. */
    void (*requested)(struct observer *o, uint8_t node, struct bytes command);
    /* Checks what the leader of `term` believes a member to hold (`matched` in protocol.h). Called after `step`: for
     * all members when the node has begun to lead, and then for the sender of each message. */
    void (*matched)(struct observer *o, uint8_t leader, uint64_t term, uint8_t member, uint64_t index);
    /* Turns on the invariants of reads and leases. */
    struct meaning (*meaning)(struct bytes message);
    bool elects_during_lease; /* the new leader, and not its voters, waits for a lease to end */
    /* If the sender of a snapshot decides when to repeat a chunk: one bit for each kind of message that carries a
     * chunk, or that answers one. A message's kind must be its first byte. Turns on "repeats back off". */
    uint32_t chunks, chunk_answers;
    /* Lets the simulator name the messages in which a node and its twin contradict each other. */
    struct statement (*statement)(struct bytes message, uint8_t to);
};

static inline uint64_t observed_time_ns(const struct observer *o, uint8_t node) {
    return o->clock_ns(o->clock_ctx, node);
}

/* Reports a violation. Only the first counts: later ones follow from it. */
void invariant_broken(struct observer *o, const char *invariant, const char *format, ...) PRINTF_LIKE(3, 4);

/* For an array by log index or slot: makes room for the item at `index`. New items are zero. */
#define INDEX_ROOM(items, index, capacity)                                                                             \
    do {                                                                                                               \
        if ((index) >= (capacity)) (items) = index_room((items), &(capacity), (index), sizeof *(items));               \
    } while (0)
void *index_room(void *items, size_t *capacity, uint64_t index, size_t item_size);
