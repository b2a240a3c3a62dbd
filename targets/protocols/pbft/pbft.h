/* PBFT (Castro and Liskov, "Practical Byzantine Fault Tolerance and Proactive Recovery", TOCS 2002). This is the
 * paper's algorithm BFT, which needs authentic channels but no signatures. invariants.c has the safety argument.
 *
 *     requests.c     the requests that wait, and their batches
 *     agreement.c    pre-prepare, prepare, commit, and execution
 *     message_log.c  what a replica knows about each sequence number, in memory and on disk
 *     checkpoint.c   garbage collection
 *     transfer.c     fetching a checkpoint from another replica
 *     suspicion.c    when to leave a view
 *     view_change.c  how to start the next one; decision.c chooses its batches
 *     status.c       retransmission
 *
 * The paper counts a replica that loses its memory as faulty. Here, a replica writes each vote to its disk before it
 * sends it, so any number of them may crash. Proactive recovery, tentative execution and the shortcut for reads are
 * left out. Each file names its other differences.
 *
 * Any field of a message may be a lie. The comment on each handler says what a faulty sender can make the receiver
 * believe, store or wait for, and what bounds that. One limit is common to all: a message costs its receiver a bounded
 * amount of work, but only the link limits how many arrive.
 *
 * Public: the messages and what is on disk, which the invariants read, and the planted bugs. */
#pragma once

#include "targets/protocols/layout.h"
#include "targets/protocols/protocol.h"

enum {
    PBFT_PERIOD_MAX = 128,                 /* K: the sequence numbers between two checkpoints */
    PBFT_WINDOW_MAX = 2 * PBFT_PERIOD_MAX, /* L: those between the low and the high water mark */
    PBFT_CHECKPOINTS = 3,                  /* so many fit between the water marks */
    PBFT_VERSIONS = 4,                     /* the batches kept for one sequence number; see pbft_log_store */
    PBFT_BATCH_REQUESTS_MAX = 256,         /* bounds the effects of executing one batch */
};

enum pbft_message_kind : uint8_t {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/pbft/messages.def"
};

struct pbft_checkpoints { /* the set C */
    uint64_t latest;
    uint64_t digests[PBFT_CHECKPOINTS]; /* of the states at latest, latest - K, ...; 0 if the replica skipped one */
};

/* The digest of a checkpoint is the store's state hash, which does not cover all of it. So replicas also compare its
 * struct seal (protocol.h). A STATUS may end before the seals. */
struct pbft_holdings {
    struct pbft_checkpoints checkpoints;
    struct pbft_checkpoints seals; /* in place of the digests; see pbft_seal_word */
    uint64_t offer_seal;
};
static inline uint64_t pbft_seal_word(struct seal s) {
    return (uint64_t)s.hash << 32 | s.size;
}
#define PBFT_KNOWS_SEALS (1u << MEMBERS_MAX) /* in `reports` of a STATUS; nodes of 0.7.0 send seals only then */

struct pbft_status {
    bool active, suspects; /* the sender's view has started; it wants the next one */
    uint64_t executed, low, top;
    uint64_t offer, offer_digest; /* the checkpoint that it can send */
    uint64_t restoring;           /* the checkpoint from which it is catching up, or 0 */
    uint64_t stamp, echo;         /* its clock, and the last stamp that it got from the receiver */
    uint16_t reports;             /* the replicas whose VIEW_CHANGE it has */
    uint16_t period;
};

struct pbft_message {
    enum pbft_message_kind kind;
    uint8_t origin;
    bool last; /* STATE: the final chunk */
    uint64_t view, sequence, digest, offset;
    struct pbft_status status;
    struct bytes data;
};

size_t pbft_message_encode(const struct pbft_message *m, uint8_t *out, size_t capacity); /* 0 if it did not fit */
bool pbft_message_decode(struct bytes b, struct pbft_message *m);

/* A batch is a sequence of requests, each with its size in front. The empty batch is the paper's null request. */
static inline uint64_t pbft_digest(struct bytes b) { /* never 0 */
    return payload_checksum(b);
}

bool pbft_batch_next(struct bytes *batch, struct bytes *command); /* consumes one request; false at the end */

/* An element of the set Q, and of P unless `prepared` is 0: the last views in which a batch reached these states. */
struct pbft_claim {
    uint64_t sequence, digest, pre_prepared, prepared;
};
struct pbft_report { /* the contents of a VIEW_CHANGE, which ends after `count` claims */
    uint64_t view, low, count;
    struct pbft_checkpoints checkpoints;
    struct pbft_claim claims[PBFT_WINDOW_MAX * PBFT_VERSIONS]; /* by sequence number */
};
static inline struct bytes pbft_report_bytes(const struct pbft_report *r) {
    return bytes_of(r, offsetof(struct pbft_report, claims) + r->count * sizeof *r->claims);
}

struct pbft_meta {
    uint64_t view;
    uint64_t low; /* h, the low water mark: the last stable checkpoint */
    uint64_t top; /* the last sequence number that the view has taken over from earlier ones */
    struct pbft_checkpoints checkpoints;
    uint32_t period;
    uint32_t active; /* 0 during the change to `view` */
};
static_assert(sizeof(struct pbft_meta) <= PROTOCOL_META_MAX, "it is written as it is");

enum pbft_record_type : uint8_t { PBFT_STORED, PBFT_PRE_PREPARED, PBFT_PREPARED, PBFT_COMMITTED };
/* A record of the redo log; the entry's term is the view. One that stores a "batch" for the sequence number 0 has the
 * seals of the replica's checkpoints. The meta block has no room for them, and release 0.5.0 skips such a record. */
struct pbft_record {
    enum pbft_record_type type;
    uint8_t version;
    uint64_t sequence, digest;
    struct bytes batch; /* only with PBFT_STORED */
};
bool pbft_record_decode(struct bytes payload, struct pbft_record *out);

static inline uint8_t pbft_primary_of(uint64_t view, uint32_t nodes) { /* n1 has view 1, which is the first */
    return (uint8_t)((view - 1) % nodes);
}

struct pbft_rules { /* the planted bugs of mutants.c; all false in correct code */
    bool small_quorum, accepts_second_proposal, ignores_digests, skips_commit_phase, keeps_old_votes, omits_executed,
        takes_first_prepared, hasty_null, trusts_one_peer, stable_alone;
    bool ignores_seal_hash, keeps_future_report, unlimited_relays, unpaced_transfer;
    bool proposal_below_top, ignores_same_view_conflict, restart_loses_prepared, skips_witnesses, skips_acks,
        follows_one_peer, retries_same_source, anyone_proposes, trusts_copies;
};

extern const struct protocol pbft_protocol;
extern const struct invariants pbft_invariants;
extern const struct mutant pbft_mutants[];
