/* Paxos with a stable leader (Lamport, "The Part-Time Parliament", 1998, section 3; "Paxos Made Simple", 2001, section
 * 3; van Renesse and Altinbuken, "Paxos Made Moderately Complex", 2015). Phase 1 runs once for each configuration,
 * over all slots above the commit point; then each command needs only phase 2. Like Chandra et al. 2007, it adds
 * leases, reads by a quorum round, catch-up, chunked snapshots, a leader that steps down when it is cut off, and a
 * canvass (pre-vote) that keeps a returning replica from disturbing the leader.
 *
 * election.c has phase 1, replication.c has phase 2 and reads, and membership.c has membership changes.
 * ../slots_invariants.h has the safety argument.
 *
 * Public: the wire messages, which the invariants read, and the planted bugs. */
#pragma once

#include "targets/protocols/protocol.h"

enum multipaxos_message_kind : uint8_t {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/multipaxos/messages.def"
};

struct multipaxos_message {
    enum multipaxos_message_kind kind;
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
    enum entry_kind kind;
    struct bytes value;
};

/* Returns the size, or 0 if it did not fit. */
size_t multipaxos_encode(const struct multipaxos_message *m, uint8_t *out, size_t capacity);
/* Returns false for an unknown kind, a wrong length or malformed entries. */
bool multipaxos_decode(struct bytes b, struct multipaxos_message *m);
/* Takes the next entry of a message of this kind. */
bool multipaxos_entry_next(struct reader *r, uint8_t message_kind, struct multipaxos_entry *e);
void multipaxos_entry_write(struct writer *w, uint8_t message_kind, const struct multipaxos_entry *e);

struct multipaxos_rules { /* the planted bugs of mutants.c; all false in correct code */
    bool shares_ballots, keeps_first_value, skips_gaps, counts_old_promises;
    bool accepts_without_promise, small_quorum, counts_old_accepts, reads_before_found, lease_never_ends;
    bool insists_on_snapshot, ignores_incarnations, keeps_ballot, ignores_snapshot_members, handover_ends_any_lease;
};

extern const struct protocol multipaxos_protocol;
extern const struct invariants multipaxos_invariants;
extern const struct mutant multipaxos_mutants[];
