/* The consensus protocol of Ongaro and Ousterhout (USENIX ATC'14) and Ongaro's thesis (Stanford, 2014), with
 * changes of members (thesis 4). Beyond the paper: pre-vote (thesis 9.6), check-quorum and leader stickiness (6.2,
 * 6.4.1, 4.2.3), pipelining with parallel disk writes at the leader (10.2), conflict hints (ATC'14 section 5.3),
 * ReadIndex (6.4), leader leases with a stated clock bound (6.4.1), leadership transfer (3.10), chunked snapshots
 * (section 7).
 *
 * A leader appends each command to its log, and commits it when a quorum has it on disk. A node becomes the leader of a
 * term with the votes of a quorum, and nobody votes for a log that is behind its own. The two quorums share a node, so
 * each later leader has every committed entry. invariants.c gives this argument step by step.
 *
 * election.c has votes and transfers, replication.c has appends, commits, reads and snapshots, and membership.c has
 * membership changes. raft.c passes each event to one of them.
 *
 * Public: the wire messages, which the invariants read, and the planted bugs. */
#pragma once

#include "targets/protocols/protocol.h"

enum raft_message_kind : uint8_t {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/raft/messages.def"
};

struct raft_message {
    enum raft_message_kind kind;
    bool pre_vote, transfer; /* VOTE_*: pre-vote; VOTE_REQUEST: a transfer that overrides stickiness */
    bool success;            /* VOTE_REPLY: granted; APPEND_REPLY: matched; SNAPSHOT_REPLY: whole */
    uint64_t term;
    uint64_t index;    /* VOTE_REQUEST: last log index; APPEND_REQUEST: prev; APPEND_REPLY: match, or hint when
                           rejected; SNAPSHOT_*: the snapshot's index */
    uint64_t log_term; /* VOTE_REQUEST: of index; APPEND_REQUEST: of prev; APPEND_REPLY rejected: of the conflicting
                           entry; SNAPSHOT_REQUEST: of the snapshot */
    uint64_t commit;   /* APPEND_REQUEST: leader's commit */
    uint64_t round;    /* APPEND_*: quorum round, echoed; reads and leases count these */
    uint64_t rejected; /* APPEND_REPLY rejected: the prev that was refused; SNAPSHOT_REPLY: the offset answered */
    uint64_t offset;   /* SNAPSHOT_REQUEST: of the chunk; SNAPSHOT_REPLY: next byte wanted */
    bool last;         /* SNAPSHOT_REQUEST: final chunk */
    struct bytes data; /* SNAPSHOT_REQUEST: chunk; APPEND_REQUEST: entries, as in struct batch */
    uint32_t entries;  /* APPEND_REQUEST: how many */
};

/* Whether an APPEND_REPLY certainly answers a request of its own term. Only such a request gets a hint. */
static inline bool raft_reply_accepts_term(const struct raft_message *m) {
    return m->success || m->index || m->log_term;
}

/* Returns the size, or 0 if it did not fit. */
size_t raft_message_encode(const struct raft_message *m, uint8_t *out, size_t capacity);
/* Returns false for an unknown kind, a wrong length or malformed entries. Entries have the indices prev + 1 and up. */
bool raft_message_decode(struct bytes b, struct raft_message *m);
/* The same for a message that this process has encoded: checks neither its numbers nor its entries. */
bool raft_message_parse(struct bytes b, struct raft_message *m);

struct raft_rules { /* the planted bugs of mutants.c; all false in correct code */
    bool counts_duplicate_votes, counts_old_votes, needs_every_vote, votes_for_any_log, forgets_vote,
        clears_vote_for_leader;
    bool lacks_pre_vote_and_check_quorum, refuses_known_leader, obeys_old_leader, transfers_for_ever;
    bool commits_old_term, commits_past_match, stops_at_old_entry, counts_old_replies, lets_match_fall;
    bool truncates_always, truncates_after_purged, keeps_durable_index, takes_older_snapshot, never_sends_snapshots;
    bool refuses_pending_writes, read_only_after_failover, second_node_refuses_writes, repeats_chunks;
    bool reads_before_own_commit, reads_without_round, reads_by_earlier_round, refusal_confirms_round;
    bool lease_from_answer, lease_after_transfer, votes_despite_lease, disloyal_after_restart, reply_ends_stickiness;
    bool configures_on_apply, forgets_configuration, keeps_stale_configuration, snapshots_latest_configuration;
    bool changes_before_own_commit, changes_without_majority, leaves_joint_early, joint_is_union, ignores_incarnations;
    bool answers_only_voters, learners_campaign, only_voters_campaign;
};

extern const struct protocol raft_protocol;
extern const struct invariants raft_invariants;
extern const struct mutant raft_mutants[];
