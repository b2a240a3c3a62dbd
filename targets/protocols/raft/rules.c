/* The rules on which the proof of Raft rests, each exactly as the paper states it, and the planted bugs. Most bugs
 * replace one rule. */
#include "targets/protocols/raft/raft_internal.h"

static bool wins(const struct members *m, uint32_t granted_mask, uint32_t replies) {
    return members_is_quorum(m, granted_mask);
}

static bool log_up_to_date(uint64_t candidate_term, uint64_t candidate_index, uint64_t my_term, uint64_t my_index) {
    return candidate_term != my_term ? candidate_term > my_term : candidate_index >= my_index;
}

static bool may_commit(uint64_t entry_term, uint64_t current_term) {
    return entry_term == current_term;
}

static uint64_t follower_commit(uint64_t leader_commit, uint64_t matched, uint64_t last_index) {
    return leader_commit < matched ? leader_commit : matched;
}

static uint64_t truncate_from(uint64_t first_conflict, uint64_t prev_index, uint64_t base_index, uint64_t last_index) {
    return first_conflict;
}

static uint8_t vote_after(uint8_t vote, bool later_term) {
    return later_term ? NODE_NONE : vote;
}

static bool takes_snapshot(uint64_t snapshot_index, uint64_t commit) {
    return snapshot_index > commit;
}

static bool always(void) {
    return true;
}

static bool is_loyal(uint8_t leader, uint8_t candidate, uint64_t silence_ns, uint64_t election_timeout_ns) {
    return leader != candidate && silence_ns < election_timeout_ns;
}

static bool may_read(uint64_t committed_term, uint64_t current_term) {
    return committed_term == current_term;
}

static uint64_t lease_start(uint64_t sent_ns, uint64_t acknowledged_ns) {
    return sent_ns;
}

static bool may_reconfigure(uint64_t latest_index, bool joint, uint64_t term_start, uint64_t commit) {
    return latest_index <= commit && term_start <= commit;
}

static bool may_campaign(bool votes, bool learns, bool loss_is_uncommitted) {
    return votes || loss_is_uncommitted;
}

static bool answers_candidate(const struct members *m, uint8_t self, uint8_t candidate) {
    return true;
}

#define CORRECT                                                                                                        \
    .wins = wins, .log_up_to_date = log_up_to_date, .may_commit = may_commit, .follower_commit = follower_commit,      \
    .truncate_from = truncate_from, .may_read = may_read, .read_needs_round = always, .lease_start = lease_start,      \
    .vote_after = vote_after, .takes_snapshot = takes_snapshot, .pre_votes = always, .checks_quorum = always,          \
    .is_loyal = is_loyal, .may_reconfigure = may_reconfigure, .may_campaign = may_campaign,                            \
    .answers_candidate = answers_candidate
const struct raft_rules raft_rules_correct = {CORRECT};

static bool wins_by_replies(const struct members *m, uint32_t granted_mask, uint32_t replies) {
    return replies >= majority_of(mask_count(members_voting(m)));
}

static bool always_up_to_date(uint64_t candidate_term, uint64_t candidate_index, uint64_t my_term, uint64_t my_index) {
    return true;
}

static bool any(uint64_t one, uint64_t other) {
    return true;
}

static uint64_t commit_to_last(uint64_t leader_commit, uint64_t matched, uint64_t last_index) {
    return leader_commit < last_index ? leader_commit : last_index;
}

static uint64_t truncate_after_prev(uint64_t first_conflict, uint64_t prev_index, uint64_t base_index,
                                    uint64_t last_index) {
    return prev_index < last_index ? prev_index + 1 : 0;
}

static uint64_t truncate_for_purged(uint64_t first_conflict, uint64_t prev_index, uint64_t base_index,
                                    uint64_t last_index) {
    return prev_index < base_index && base_index < last_index ? base_index + 1 : first_conflict;
}

static uint8_t no_vote(uint8_t vote, bool later_term) {
    return NODE_NONE;
}

static bool never(void) {
    return false;
}

static bool loyal_to_whom_it_knows(uint8_t leader, uint8_t candidate, uint64_t silence_ns,
                                   uint64_t election_timeout_ns) {
    return leader != NODE_NONE || silence_ns < election_timeout_ns;
}

static bool never_loyal(uint8_t leader, uint8_t candidate, uint64_t silence_ns, uint64_t election_timeout_ns) {
    return false;
}

static uint64_t from_acknowledgement(uint64_t sent_ns, uint64_t acknowledged_ns) {
    return acknowledged_ns;
}

static bool before_own_commit(uint64_t latest_index, bool joint, uint64_t term_start, uint64_t commit) {
    return latest_index <= commit;
}

static bool leaves_inherited_joint(uint64_t latest_index, bool joint, uint64_t term_start, uint64_t commit) {
    return (joint && latest_index < term_start) || may_reconfigure(latest_index, joint, term_start, commit);
}

static bool once_appended(uint64_t latest_index, bool joint, uint64_t term_start, uint64_t commit) {
    return term_start <= commit;
}

static bool learners_too(bool votes, bool learns, bool loss_is_uncommitted) {
    return votes || learns || loss_is_uncommitted;
}

static bool voters_only(bool votes, bool learns, bool loss_is_uncommitted) {
    return votes;
}

static bool among_known_voters(const struct members *m, uint8_t self, uint8_t candidate) {
    return members_voting(m) >> self & members_voting(m) >> candidate & 1;
}

/* A mutant's table lists the correct rules and then overrides one, which would normally be a mistake. */
#pragma GCC diagnostic ignored "-Woverride-init"
#define BROKEN(...) (&(const struct raft_rules){CORRECT, __VA_ARGS__})

const struct mutant raft_mutants[] = {
    {"raft/commit-old-term", "R1", "figure-eight", "commits entries of earlier terms by counting replicas",
     "Ongaro and Ousterhout 2014, Figure 8; LogCabin#44", .client_visible = true, .rules = BROKEN(.may_commit = any)},
    {"raft/no-vote-fsync", "R2", "power-loss", "answers a vote request before its term and vote are durable",
     "cornerstone#65", .unbarriered_mask = 1u << RAFT_VOTE_REPLY},
    {"raft/forget-vote", "R3", "packet-storm", "forgets its vote when it steps down within a term",
     "akka-raft#56, hazelcast#16643", .rules = BROKEN(.vote_after = no_vote)},
    {"raft/count-duplicate-votes", "R5", "packet-storm", "counts a voter's duplicated reply twice",
     "butaneprotocol/oracles#18", .rules = BROKEN(.wins = wins_by_replies)},
    {"raft/truncate-always", "R6", "packet-storm", "truncates the log after prevLogIndex even for a stale append",
     "akka-raft#66", .client_visible = true, .rules = BROKEN(.truncate_from = truncate_after_prev)},
    {"raft/commit-past-match", "R8", "figure-eight",
     "a follower commits up to its last entry, even if it does not match the leader's log", "copycat#265, scylla#9965",
     .client_visible = true, .rules = BROKEN(.follower_commit = commit_to_last)},
    {"raft/vote-without-log-check", "R9", "failover-reads", "votes for candidates whose log is behind",
     "Ongaro's thesis, section 3.6.1", .client_visible = true, .rules = BROKEN(.log_up_to_date = always_up_to_date)},
    {"raft/no-append-fsync", "R10", "power-loss", "acknowledges appended entries before they are durable", "etcd#14370",
     .client_visible = true, .unbarriered_mask = 1u << RAFT_APPEND_REPLY},
    {"raft/purged-is-conflict", "R11", "snapshot-storm",
     "treats a compacted entry at prevLogIndex as a conflict, and truncates the log", "openraft#511",
     .client_visible = true, .rules = BROKEN(.truncate_from = truncate_for_purged)},
    {"raft/older-snapshot", "R12", "snapshot-storm", "installs a snapshot that is older than its log", "camunda#6092",
     .client_visible = true, .rules = BROKEN(.takes_snapshot = any)},
    {"raft/read-before-own-commit", "R20", "failover-reads",
     "serves ReadIndex before an entry of its own term is committed", "etcd#7331, redisraft#22", .client_visible = true,
     .rules = BROKEN(.may_read = any)},
    {"raft/leader-reads-locally", "R21", "stale-reads", "a leader answers reads without a quorum round",
     "Ongaro's thesis, section 6.4", .client_visible = true, .rules = BROKEN(.read_needs_round = never)},
    {"raft/lease-from-ack", "R22", "lease-reads",
     "starts its lease when a heartbeat is acknowledged, not when it was sent", "tikv#964", .client_visible = true,
     .rules = BROKEN(.lease_start = from_acknowledgement)},
    {"raft/known-leader-refused", "R25", "leader-restart",
     "refuses to vote while it knows a leader, even for that leader", "hashicorp/raft#606", .client_visible = true,
     .rules = BROKEN(.is_loyal = loyal_to_whom_it_knows)},
    {"raft/disturbed-by-the-cut-off", "R26", "one-way-cut", "has neither pre-vote nor check-quorum",
     "Ongaro's thesis, sections 6.2 and 9.6", .client_visible = true,
     .rules = BROKEN(.pre_votes = never, .checks_quorum = never)},
    {"raft/transfer-never-ends", "R60", "anything",
     "never abandons a leadership transfer, and refuses writes meanwhile", "openraft#1747", .client_visible = true,
     .rules = BROKEN(.transfers_for_ever = true)},
    {"raft/replaced-entries-durable", "R61", "anything",
     "takes new entries for durable because those that they replaced were", "rabbitmq/ra#637",
     .rules = BROKEN(.keeps_durable_index = true)},
    {"raft/pending-write-refused", "R62", "anything",
     "a leader that steps down reports its uncommitted writes as not executed", "redisraft#23", .client_visible = true,
     .rules = BROKEN(.refuses_pending_writes = true)},
    {"raft/old-vote-counted", "R27", "anything", "counts a vote from an earlier election", "little-raft#44",
     .rules = BROKEN(.counts_old_votes = true)},
    {"raft/old-reply-counted", "R28", "anything", "counts an acknowledgement from an earlier term",
     "cf. nats-server#7955", .rules = BROKEN(.counts_old_replies = true)},
    {"raft/lease-after-transfer", "R29", "anything", "trusts its lease again after it abandons a leadership transfer",
     "raft-rs#234", .client_visible = true, .rules = BROKEN(.lease_after_transfer = true)},
    {"raft/vote-despite-lease", "R30", "anything", "votes while the leader's lease is running", "sofa-jraft#25",
     .client_visible = true, .rules = BROKEN(.is_loyal = never_loyal)},
    {"raft/vote-after-restart", "R31", "anything", "votes at once after a restart, while the leader's lease is running",
     "cf. sofa-jraft#25", .client_visible = true, .rules = BROKEN(.disloyal_after_restart = true)},
    {"raft/vote-cleared-by-leader", "R32", "anything", "forgets its vote when it hears from the leader", "camunda#5356",
     .rules = BROKEN(.clears_vote_for_leader = true)},
    {"raft/read-by-earlier-round", "R33", "anything", "confirms a read with a quorum round that began before the read",
     "etcd#20418", .client_visible = true, .rules = BROKEN(.reads_by_earlier_round = true)},
    {"raft/commit-stops-at-old-entry", "R34", "anything",
     "never commits beyond an uncommitted entry of an earlier term", "raftos#30", .client_visible = true,
     .rules = BROKEN(.stops_at_old_entry = true)},
    {"raft/old-leader-obeyed", "R35", "anything", "follows the leader of an earlier term until it knows the new one",
     "nebula#2405", .rules = BROKEN(.obeys_old_leader = true)},
    {"raft/match-falls", "R36", "anything", "a late answer lowers the match index, and with it the commit index",
     "raft.tla#18", .rules = BROKEN(.lets_match_fall = true)},
    {"raft/no-writes-after-failover", "R37", "leader-kill", "every leader after the first refuses all writes",
     "made up, to test liveness", .client_visible = true, .rules = BROKEN(.read_only_after_failover = true)},
    {"raft/one-node-refuses-writes", "R38", "calm", "n2 refuses every write, and does not name the leader",
     "made up, to test liveness", .client_visible = true, .rules = BROKEN(.second_node_refuses_writes = true)},
    {"raft/follower-never-catches-up", "R39", "region-loss", "a leader never sends its snapshot to a follower",
     "made up, to test liveness", .rules = BROKEN(.never_sends_snapshots = true)},
    {"raft/election-livelock", "R40", "majority-split",
     "a candidate needs every vote, so elections repeat while a minority is cut off", "made up, to test liveness",
     .client_visible = true, .rules = BROKEN(.needs_every_vote = true)},
    {"raft/stale-configuration-kept", "R14", "interrupted-change",
     "keeps an uncommitted configuration when a snapshot replaces its log", "openraft#1808", .client_visible = true,
     .rules = BROKEN(.keeps_stale_configuration = true)},
    {"raft/change-before-own-commit", "R16", "interrupted-change",
     "changes the members before an entry of its own term is committed", "Ongaro, raft-dev, 2015; copycat#23",
     .client_visible = true, .rules = BROKEN(.may_reconfigure = before_own_commit)},
    {"raft/joint-left-early", "R17", "interrupted-change",
     "a new leader leaves a joint configuration before that has committed", "camunda#60086",
     .rules = BROKEN(.may_reconfigure = leaves_inherited_joint)},
    {"raft/joint-by-union", "R18", "interrupted-change",
     "counts one majority of all old and new voters in a joint configuration", "Ongaro's thesis, section 4.3",
     .rules = BROKEN(.joint_is_union = true)},
    {"raft/configuration-on-apply", "R19", "interrupted-change",
     "uses a configuration when it is applied, not when it is appended", "cf. etcd#5004",
     .rules = BROKEN(.configures_on_apply = true)},
    {"raft/restart-forgets-configuration", "R41", "interrupted-change",
     "after a restart, ignores the configurations in its log until they are applied", "camunda#57389",
     .rules = BROKEN(.forgets_configuration = true)},
    {"raft/votes-by-own-configuration", "R42", "interrupted-change",
     "answers a candidate only if both vote in its own configuration", "camunda#57386", .client_visible = true,
     .rules = BROKEN(.answers_candidate = among_known_voters)},
    {"raft/snapshot-of-uncommitted-members", "R43", "interrupted-change",
     "saves its latest configuration in a snapshot, even an uncommitted one", "canonical/raft#250",
     .rules = BROKEN(.snapshots_latest_configuration = true)},
    {"raft/change-without-majority", "R44", "interrupted-change",
     "a leader acts on a configuration that no majority has", "nats-server#7545", .client_visible = true,
     .rules = BROKEN(.may_reconfigure = once_appended)},
    {"raft/learner-campaigns", "R45", "interrupted-change", "a learner starts elections", "hashicorp/raft#483",
     .rules = BROKEN(.may_campaign = learners_too)},
    {"raft/leaving-voter-never-campaigns", "R46", "interrupted-change",
     "starts no election once its log has its removal, even an uncommitted one", "scylladb#10618",
     .client_visible = true, .rules = BROKEN(.may_campaign = voters_only)},
    {"raft/wiped-node-keeps-id", "R47", "interrupted-change",
     "takes a node with an empty disk for the earlier node in its place", "openraft#2002, etcd#21178",
     .client_visible = true, .rules = BROKEN(.ignores_incarnations = true)},
    {.id = NULL},
};
