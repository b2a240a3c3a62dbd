/* Chain replication (van Renesse and Schneider, OSDI 2004). The paper assumes that servers stop when they fail, that
 * their failures are detected reliably, and that a separate master reconfigures the chain. None of this holds under a
 * partition. So this version differs:
 *
 * - No master decides the chain. Instead, a node proposes a chain with itself at the head, and a majority votes for it.
 *   Each chain is an *epoch* (election.c). The head detects failures and plans the next chain (master.c).
 * - In the paper, a chain of t servers survives t - 1 failures. Here a chain always has a majority of the nodes.
 * - A removed tail may not have stopped. So the tail confirms its epoch, or holds a lease (reads.c).
 * - In the paper, the tail answers updates. Here it acknowledges to the head, which has the client's connection. This
 *   takes one more message delay (replication.c).
 * - In the paper, the head computes an update, and forwards the result. Here every node applies the command when it is
 *   committed. So the state of a node before the tail is behind the tail's, not ahead of it.
 *
 * A node votes only for a candidate whose log is not behind its own, so a new head has every committed update. The tail
 * commits earlier entries only together with one of its own epoch. These are Raft's rules, and its proof applies.
 * invariants.c has the steps.
 *
 * Public: the wire messages, which the invariants read, and the planted bugs. */
#pragma once

#include "targets/protocols/protocol.h"

/* The nodes of a chain, from head to tail. The other nodes are spares. */
struct order {
    uint8_t length, node[NODES_MAX];
};

/* Returns `length` for a spare. */
static inline uint8_t order_position(const struct order *o, uint8_t node) {
    uint8_t at = 0;
    while (at < o->length && o->node[at] != node) at++;
    return at;
}
static inline uint8_t order_tail(const struct order *o) {
    return o->length ? o->node[o->length - 1] : NODE_NONE;
}
/* The node from which this one gets updates: its predecessor, or the tail for a spare. NODE_NONE for the head. */
static inline uint8_t order_source(const struct order *o, uint8_t node) {
    uint8_t at = order_position(o, node);
    return at ? o->node[at - 1] : NODE_NONE;
}
static inline uint32_t order_mask(const struct order *o) {
    uint32_t mask = 0;
    for (uint8_t at = 0; at < o->length; at++) mask |= 1u << o->node[at];
    return mask;
}
/* Four bits for each node's number plus one, with the head in the lowest. */
uint64_t order_pack(const struct order *o);

enum chain_message_kind : uint8_t {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/chain/messages.def"
};

struct chain_message {
    enum chain_message_kind kind;
    bool pre_vote;  /* VOTE_* */
    bool success;   /* VOTE_REPLY: granted; ACK: not refused; SNAPSHOT_REPLY: whole */
    bool failed;    /* STATUS: this tail cannot serve queries */
    bool wants_ack; /* UPDATE: answer without waiting for the tail; CONFIRM, CONFIRMED: about links (links.c) */
    bool last;      /* SNAPSHOT: final chunk */
    bool lease;     /* CONFIRM: the answer grants a lease */
    uint64_t epoch;
    struct order order; /* VOTE_REQUEST, HEARTBEAT, UPDATE, SNAPSHOT */
    /* VOTE_REQUEST: the last entry; UPDATE: the entry before the first; SNAPSHOT*: its last entry; STATUS and
     * ACK: the sender holds the head's log up to `index`; a refusing ACK: where the logs may meet */
    uint64_t index, log_epoch;
    uint64_t commit;            /* UPDATE, ACK: the tail has acknowledged the log up to here */
    uint64_t answered;          /* a refusing ACK: the UPDATE's index; SNAPSHOT_REPLY: the chunk's offset */
    uint64_t offset;            /* SNAPSHOT: of the chunk; SNAPSHOT_REPLY, STATUS: the next byte wanted */
    uint64_t round;             /* CONFIRM, CONFIRMED; in an answer about links, a mask of the silent nodes */
    uint64_t holders, lease_ns; /* VOTE_REPLY: a mask of the nodes that may hold the voter's lease, and for how long */
    uint32_t entries;           /* UPDATE: how many */
    struct bytes data;          /* UPDATE: a batch; SNAPSHOT: the chunk */
};

/* Returns the size, or 0 if it did not fit. */
size_t chain_message_encode(const struct chain_message *m, uint8_t *out, size_t capacity);
bool chain_message_decode(struct bytes b, struct chain_message *m);

struct chain_rules { /* the planted bugs of mutants.c; all false in correct code */
    bool all_answer_queries, queries_unconfirmed, serves_without_history, head_commits, ignores_old_lease,
        omits_own_grant, resends_sent_list;
};

extern const struct protocol chain_protocol;
extern const struct invariants chain_invariants;
extern const struct mutant chain_mutants[];
