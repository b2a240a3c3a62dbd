/* Paxos with a stable leader (Lamport, "The Part-Time Parliament", 1998, section 3; "Paxos Made Simple", 2001, section
 * 3; van Renesse and Altinbuken, "Paxos Made Moderately Complex", 2015). Phase 1 runs once for each configuration,
 * over all slots above the commit point; then each command needs only phase 2. Like Chandra et al. 2007, it adds
 * leases, reads by a quorum round, catch-up, chunked snapshots, a leader that steps down when it is cut off, and a
 * canvass (pre-vote) that keeps a returning replica from disturbing the leader.
 *
 * Public: the wire messages, which the invariants read, and the rules that mutants break. */
#pragma once

#include "targets/protocols/protocol.h"

enum multipaxos_message_kind {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/multipaxos/messages.def"
};

struct multipaxos_message {
    uint8_t kind;
    bool canvass, handover; /* canvass: a pre-vote that promises nothing; handover: the leader asked for it */
    bool success;           /* PROMISE, ACCEPTED: not refused; SNAPSHOT_REPLY: whole */
    bool last;              /* SNAPSHOT: final chunk */
    uint64_t ballot;        /* the sender's ballot; in a refusal, the one that it has promised */
    uint64_t slot;          /* PREPARE, PROMISE: the first slot requested; ACCEPT, ACCEPTED: the first entry's */
    /* PROMISE: where the next page starts, or 0 after the last. ACCEPTED: all slots up to here are accepted and
     * durable. SNAPSHOT*: the snapshot's index. */
    uint64_t index;
    uint64_t held;     /* ACCEPTED: up to here all is accepted, durable or not */
    uint64_t commit;   /* ACCEPT: slots up to here are chosen */
    uint64_t round;    /* ACCEPT, ACCEPTED: the quorum round, for reads and leases */
    uint64_t offset;   /* SNAPSHOT: of the chunk; SNAPSHOT_REPLY: next byte wanted */
    uint64_t answered; /* SNAPSHOT_REPLY: the offset that was sent; SNAPSHOT: ballot of the last slot in it */
    uint32_t entries;  /* PROMISE, ACCEPT: how many in data; ACCEPTED: how many were taken */
    struct bytes data; /* SNAPSHOT: the chunk */
};

/* An entry of ACCEPT has kind and value; one of PROMISE also its slot and the ballot that it was accepted at. */
struct multipaxos_entry {
    uint64_t slot, ballot;
    uint8_t kind;
    struct bytes value;
};

/* Returns the size, or 0 if it did not fit. */
size_t multipaxos_encode(const struct multipaxos_message *m, uint8_t *out, size_t capacity);
/* Returns false for an unknown kind, a wrong length or malformed entries. */
bool multipaxos_decode(struct bytes b, struct multipaxos_message *m);
/* Takes the next entry of a message of this kind. */
bool multipaxos_entry_next(struct reader *r, uint8_t message_kind, struct multipaxos_entry *e);
void multipaxos_entry_write(struct writer *w, uint8_t message_kind, const struct multipaxos_entry *e);

/* The decisions on which the proof rests, as pure functions. A mutant replaces one of multipaxos_rules_correct. */
struct multipaxos_rules {
    /* The ballot of a round: no two replicas have one in common (1998, section 2.2). */
    uint64_t (*ballot)(uint64_t round, uint8_t node);
    /* The quorum of phase 2, as leadership.h takes it. It shares a member with any quorum of phase 1 (Howard et al.,
     * "Flexible Paxos", 2016). */
    uint32_t (*accept_quorum)(uint32_t voters);
    /* Does a value reported with this ballot replace the one found so far? (2001, P2c: that of the highest ballot) */
    bool (*prefers)(uint64_t reported, uint64_t found);
    /* What an acceptor has promised once it has accepted at this ballot (2001, section 2.2, phase 2b) */
    uint64_t (*promise_after_accept)(uint64_t promised, uint64_t ballot);
    /* Does a new leader propose no-ops where it found nothing? (2001, section 3) */
    bool (*fills_gaps)(void);
    /* The index that a read waits for, given the commit point and the last slot found in phase 1 (Chandra et al.
     * 5.2) */
    uint64_t (*read_from)(uint64_t commit, uint64_t found);
    /* Is a lease still good now? */
    bool (*lease_holds)(uint64_t now_ns, uint64_t until_ns);
    bool counts_old_promises, counts_old_accepts; /* planted bugs; see rules.c */
    bool insists_on_snapshot;
    bool ignores_incarnations, keeps_ballot, ignores_snapshot_members;
};
extern const struct multipaxos_rules multipaxos_rules_correct;

extern const struct protocol multipaxos_protocol;
extern const struct invariants multipaxos_invariants;
extern const struct mutant multipaxos_mutants[];
