/* The consensus protocol of Ongaro and Ousterhout (USENIX ATC'14) and Ongaro's thesis (Stanford, 2014), with
 * changes of members (thesis 4). Beyond the paper: pre-vote (thesis 9.6), check-quorum and leader stickiness (6.2,
 * 6.4.1, 4.2.3), pipelining with parallel disk writes at the leader (10.2), conflict hints (ATC'14 section 5.3),
 * ReadIndex (6.4), leader leases with a stated clock bound (6.4.1), leadership transfer (3.10), chunked snapshots
 * (section 7).
 *
 * Public: the wire messages, which the invariants read, and the rules that mutants break. */
#pragma once

#include "targets/protocols/protocol.h"

enum raft_message_kind {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/raft/messages.def"
};

struct raft_message {
    uint8_t kind;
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
    struct bytes data; /* SNAPSHOT_REQUEST: chunk; APPEND_REQUEST: entries, as in batch.h */
    uint32_t entries;  /* APPEND_REQUEST: how many */
};

/* Returns the size, or 0 if it did not fit. */
size_t raft_message_encode(const struct raft_message *m, uint8_t *out, size_t capacity);
/* Returns false for an unknown kind, a wrong length or malformed entries. Entries have the indices prev + 1 and up. */
bool raft_message_decode(struct bytes b, struct raft_message *m);

/* The decisions on which the proof of Raft rests, as pure functions. A mutant replaces one of raft_rules_correct. */
struct raft_rules {
    /* Has a candidate won? `granted_mask` has those who voted for it, `replies` is how many granting replies came. */
    bool (*wins)(const struct members *m, uint32_t granted_mask, uint32_t replies);
    /* May a voter with this log vote for a candidate with that? (5.4.1) */
    bool (*log_up_to_date)(uint64_t candidate_term, uint64_t candidate_index, uint64_t my_term, uint64_t my_index);
    /* May a leader of current_term commit, by counting, up to an entry of entry_term? (5.4.2, Figure 8) */
    bool (*may_commit)(uint64_t entry_term, uint64_t current_term);
    /* A follower's commit after an append that matched up to `matched` (Figure 2, AppendEntries rule 5) */
    uint64_t (*follower_commit)(uint64_t leader_commit, uint64_t matched, uint64_t last_index);
    /* Where to cut the log before appending: the first conflicting index, or 0 (Figure 2, AppendEntries rule 3). What
     * is compacted, up to base_index, is committed and contradicts nobody. */
    uint64_t (*truncate_from)(uint64_t first_conflict, uint64_t prev_index, uint64_t base_index, uint64_t last_index);
    /* A replica's vote after it steps down, which is none in a later term (Figure 2, State: votedFor) */
    uint8_t (*vote_after)(uint8_t vote, bool later_term);
    /* May a received snapshot replace the state and log of a replica that has committed up to here? (section 7) */
    bool (*takes_snapshot)(uint64_t snapshot_index, uint64_t commit);
    /* Does a replica ask, before it raises its term, whether it could win? (thesis 9.6) */
    bool (*pre_votes)(void);
    /* Does a leader without a quorum step down, and does a replica that hears from a leader refuse votes? (thesis 6.2,
     * 4.2.3) */
    bool (*checks_quorum)(void);
    /* Does a replica refuse a candidate, given the leader that it knows and how long that leader has been silent? It
     * does not if the candidate is that leader, which must have stepped down (thesis 4.2.3) */
    bool (*is_loyal)(uint8_t leader, uint8_t candidate, uint64_t silence_ns, uint64_t election_timeout_ns);
    /* May ReadIndex be served, given the term of the last committed entry? (thesis 6.4, step 1) */
    bool (*may_read)(uint64_t committed_term, uint64_t current_term);
    /* Must a leader confirm its leadership by a quorum round before a read? (thesis 6.4, step 3) */
    bool (*read_needs_round)(void);
    /* From when does a lease count, given when its round was sent and when its quorum was complete? (thesis 6.4.1) */
    uint64_t (*lease_start)(uint64_t sent_ns, uint64_t acknowledged_ns);
    /* May a leader append a configuration? It may when the latest one has committed (thesis 4.1), and so has its own
     * first entry, at `term_start` (Ongaro, raft-dev, 2015) */
    bool (*may_reconfigure)(uint64_t latest_index, bool joint, uint64_t term_start, uint64_t commit);
    /* May a replica start an election? It may if it votes, or if it does not know that the loss of its vote has
     * committed: its log may be the only one that can win (thesis 4.2.2) */
    bool (*may_campaign)(bool votes, bool learns, bool loss_is_uncommitted);
    /* Does a replica with this configuration answer a candidate? It always does (thesis 4.1) */
    bool (*answers_candidate)(const struct members *m, uint8_t self, uint8_t candidate);
    /* Bugs in giving up leadership and entries. */
    bool transfers_for_ever, keeps_durable_index, refuses_pending_writes;
    /* Bugs in finding the configuration, and in counting its members. */
    bool configures_on_apply, forgets_configuration, keeps_stale_configuration, snapshots_latest_configuration,
        joint_is_union, ignores_incarnations;
    /* Bugs in handling late messages and restarts; see rules.c. */
    bool counts_old_votes, counts_old_replies, obeys_old_leader, clears_vote_for_leader, lets_match_fall,
        stops_at_old_entry, lease_after_transfer, disloyal_after_restart, reads_by_earlier_round;
    /* Bugs that are safe but stop progress. */
    bool read_only_after_failover, second_node_refuses_writes, never_sends_snapshots, needs_every_vote;
};
extern const struct raft_rules raft_rules_correct;

extern const struct protocol raft_protocol;
extern const struct invariants raft_invariants;
extern const struct mutant raft_mutants[];
