/* Zab (Junqueira, Reed and Serafini, DSN 2011), with the leader election and the synchronization of ZooKeeper, whose
 * names the messages have. A leader goes through election.c, discovery.c, synchronization.c and broadcast.c.
 * follower.c says why the links need not be FIFO, and invariants.c has the safety argument.
 *
 * An epoch is the `term` of protocol.h. A zxid is an epoch and a log index: the counter goes on across epochs.
 *
 * Public: the wire messages and the durable epochs, which the invariants read, and the planted bugs. */
#pragma once

#include "targets/protocols/replicated_log.h"

enum zab_message_kind : uint8_t {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/zab/messages.def"
};

enum zab_state : uint8_t { ZAB_LOOKING, ZAB_FOLLOWING, ZAB_LEADING };

struct zxid {
    uint64_t epoch, index;
};
struct zab_history { /* what decides which of two histories is more recent */
    uint64_t current_epoch;
    struct zxid last;
};

struct zab_message {
    enum zab_message_kind kind;
    bool asks;        /* NOTIFICATION: wants one in return */
    bool stands;      /* NOTIFICATION: the sender is a candidate */
    bool promised;    /* ACKEPOCH: the sender accepted this epoch from the receiver, and from nobody else */
    bool last;        /* SNAP: the final chunk */
    bool gap;         /* ACK: proposals are missing after zxid */
    bool established; /* PROPOSAL, COMMIT, PING: a quorum has acknowledged NEWLEADER (UPTODATE in ZooKeeper) */
    uint64_t epoch;   /* the sender's accepted epoch */
    /* TRUNC: the last that may stay; SNAP, ACKSNAP: the snapshot's; NEWLEADER, ACKNEWLEADER: the end of the initial
     * history; ACK: the last that is acknowledged. Only TRUNC, SNAP and an ACK with `gap` need its epoch. */
    struct zxid zxid;
    struct zab_history history; /* NOTIFICATION, ACKEPOCH: the sender's; TRUNC: the receiver's, as it reported it */
    struct batch batch;         /* DIFF, PROPOSAL; PING: an empty one after the last that was sent */
    uint64_t commit;            /* with a batch; COMMIT, SYNCED */
    uint64_t round;             /* with a batch, and ACK: the quorum round; SYNC, SYNCED: the number of the request */
    uint64_t offset;            /* SNAP: of the chunk; ACKSNAP: the next byte wanted */
    uint64_t answered;          /* ACKSNAP: the chunk's offset; ACK with `gap`: the batch's prev_index */
    struct bytes data;          /* SNAP: the chunk */
    enum zab_state state;       /* NOTIFICATION, like the next three */
    uint8_t vote;
    uint64_t failures;          /* how often the sender has failed as leader since it last followed */
    uint64_t clock_ns, echo_ns; /* the sender's clock, and the latest clock_ns that it has from the receiver */
};

/* Returns the size, or 0 if it did not fit. */
size_t zab_message_encode(const struct zab_message *m, uint8_t *out, size_t capacity);
bool zab_message_decode(struct bytes b, struct zab_message *m);

struct zab_epochs {      /* the durable state beside the log */
    uint64_t accepted;   /* f.p in the paper: the last NEWEPOCH that was acknowledged */
    uint64_t current;    /* f.a: the last NEWLEADER */
    uint8_t promised_to; /* who proposed `accepted` */
};
struct zab_epochs zab_epochs_decode(struct bytes meta);

struct zab_rules { /* the planted bugs of mutants.c; all false in correct code */
    bool epoch_before_history, forgets_synchronized_entries, syncs_without_quorum, ignores_seen_index;
    bool reports_before_truncation;
};

extern const struct protocol zab_protocol;
extern const struct invariants zab_invariants;
extern const struct mutant zab_mutants[];
