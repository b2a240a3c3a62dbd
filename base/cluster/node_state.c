/* The names of the fields of a node's state, and the table of the rules of a replicated log. */
#include "base/cluster/node_state.h"

/*| @term harrow_state [checks/check-details]
 *| The key of a [log line](log-rules.md#in-the-log) in which a node reports its state.
 *|
 *| harrow ignores the rest of the line, so you can use a structured logger. Print to standard output or standard
 *| error, without buffering. Hold the lock that protects the state while you print: each line must describe one
 *| instant, and the lines must be in order.
 *|
 *| - A line may have only some fields, so a log store and a state machine can each print their own. harrow never fills
 *|   in the others from another report, so repeat `group` and `epoch` in each line.
 *| - A line with `last`, but without `commit` or `applied`, may lag behind the state machine. Its log must only keep
 *|   the committed entries that it has had.
 *| - An answer of `status` may be older than a line. After a restart, a `term` or `last` of 0 in an answer does not
 *|   contradict what a line has reported as `durable`.
 *| - harrow checks the logged states only if the target file sets `rules`.
 *| - You still need a `status` function, because harrow uses it to find the leader for faults such as
 *|   `process.kill("leader")`.
 *| - If harrow cannot parse a `"harrow_state"` line, the run is unknown, because the line might have shown a
 *|   violation. This includes a line of more than 1 MiB. Since a kill can cut a line short, harrow tolerates one
 *|   truncated line for each start of a node.
 *| - harrow checks at most two million reported states in a run, and tells you if there were more.
 *| @term rule-exceptions
 *| What does not break a [rule of a replicated log](log-rules.md).
 *|
 *| A restart. harrow does not know what a node has synced to disk, so it lets a restarted node come back with a
 *| lower term, a different vote, a shorter log, and lower commit and applied indices. Restarting any program of a
 *| node counts as a restart of the node. For a stricter check, report the synced state in the field `durable`. After
 *| a restart, harrow then requires the following:
 *|
 *| - The node's term is at least the term that it had synced.
 *| - The node does not change a vote that it had synced.
 *| - The node still has every entry that it had synced and knew to be committed.
 *|
 *| A changed disk. If harrow has damaged or replaced a node's data, made its `fsync` lie, or changed its membership,
 *| the node is allowed to lose even synced state. The leader may then lower its match index for that node.
 *|
 *| A state that changes during `status`. If an election happens while a node is answering, the answer may pair the
 *| old term with the new vote. To avoid a false alarm, harrow uses the vote only if consecutive answers show that
 *| the term was stable.
 *|
 *| Reports from different times. harrow polls the nodes at different moments, so it compares only facts that stay
 *| true, such as "n1 led term 5".
 *|
 *| Separate logs. If your system runs one Raft group per shard, report the shard in the field `group`, and harrow
 *| compares only nodes of the same group. When a cluster is restored from a backup, harrow does not compare its new
 *| log with the old one. Nor does it compare nodes of different kinds, or indices with a different `epoch`. If the
 *| target has [several leaders](target-file.md#several-leaders), a node without a `group` is not compared with any
 *| other node. */
const char *const state_field_names[STATE_FIELDS] = {
    [STATE_ROLE] = "role",
    [STATE_TERM] = "term",
    [STATE_VOTE] = "vote",
    [STATE_LAST] = "last",
    [STATE_LAST_TERM] = "last_term",
    [STATE_COMMIT] = "commit",
    [STATE_COMMIT_TERM] = "commit_term",
    [STATE_APPLIED] = "applied",
    [STATE_APPLIED_TERM] = "applied_term",
    [STATE_HASH] = "hash",
    [STATE_MATCH] = "match",
    [STATE_NEXT] = "next",
    [STATE_DURABLE_TERM] = "durable.term",
    [STATE_DURABLE_VOTE] = "durable.vote",
    [STATE_DURABLE_LAST] = "durable.last",
    [STATE_MEMBERS] = "members",
};

#define LEADERSHIP (STATE_BIT(ROLE) | STATE_BIT(TERM))

/*| @term one_leader [checks/log-rules]
 *| No two nodes lead the same term, even at different times. The rule needs `role` and `term`.
 *|
 *| Use `one_leader` and `monotonic_term`, or their shorthand
 *| [`exact_terms = true`](target-file.md#a-look-inside-your-system), only if `term` is really the node's current
 *| term. etcd, for example, reports the term of its last applied entry, so an old and a new leader can appear to
 *| lead the same term.
 *| @term monotonic_term
 *| A node's term never decreases. The rule needs `term`.
 *| @term monotonic_commit
 *| A node's commit index never decreases. The rule needs `commit`.
 *| @term monotonic_applied
 *| A node's applied index never decreases. The rule needs `applied`.
 *| @term one_vote
 *| A node votes for at most one node in a term. The rule needs `term` and `vote`.
 *| @term committed_survive
 *| No log loses a committed entry. The rule needs `last`, and `commit` or `applied`.
 *|
 *| It is broken if a node's log ends before an index that it has committed, or if a leader's log ends before an
 *| index that any node committed in an earlier term.
 *|
 *| A node that comes back with a lower term may still know of entries committed in later terms. So until it regains
 *| its old term, `committed_survive` does not compare its commit index with the logs of other nodes.
 *| @term equal_hashes
 *| All reports give the same hash for the same index. The rule needs `applied` and `hash`.
 *| @term equal_entry_terms
 *| All reports give the same term for a committed index, and no later committed entry has a lower term. The rule
 *| needs the term of a committed entry.
 *| @term own_term_commit
 *| A leader never advances its commit index to an entry from an earlier term. The rule needs `role`, `term`,
 *| `commit` and `commit_term`.
 *|
 *| A new leader inherits a commit index, which usually points to an entry from an earlier term. So `own_term_commit`
 *| applies only if a node's commit index increases between two reports, and the node is the leader of the same term
 *| in both. A sole voter may safely commit any entry, so it is exempt. So is any leader while the cluster starts or
 *| changes its membership, because it may be the sole voter then.
 *| @term monotonic_match
 *| A leader never lowers a match index during its term. The rule needs `role`, `term` and `match`.
 *| @term next_above_match
 *| A leader's next index for a node is above its match index for that node. The rule needs `role`, `term`, `match`
 *| and `next`.
 *| @term quorum_commit
 *| A leader commits only what a majority of its voters have. The rule needs `role`, `term`, `commit`, `match` and
 *| `members`.
 *|
 *| It applies if the commit index increases while the node leads one term with the same `members`. In a joint
 *| configuration, the `old_voters` need a majority, too. The leader counts itself if it is a voter. A voter that is
 *| missing from `match` may have any entry, so report 0 for one that has none. Unless you also keep `monotonic_match`,
 *| the rule uses only log lines.
 *| @term voter_elected
 *| A learner or a removed node is never elected. The rule needs `role`, `term`, `members`, and `commit` or `applied`.
 *|
 *| It applies once the node knows that a configuration without its vote is committed. A leader may finish its term.
 *| Leave the rule out if your library lets a leader hand over to a learner, as openraft does.
 *| @term equal_members
 *| All reports give the same members for a committed index. The rule needs `members`, and `commit` or `applied`.
 *|
 *| A report gives the members for each index from `members.index` up to the lower of `commit` and `applied`. So the
 *| rule also finds a node that has missed a change, for example with a snapshot.
 *| @term quorum_read
 *| A node that is cut off from every quorum serves no read. The rule needs the target file's `timeouts`, and no field.
 *|
 *| It applies if the target promises linearizable reads, and faults have kept the node and its side from reaching a
 *| quorum since four election timeouts before the read was sent. So the read fails the run even if its value happens
 *| to be current. Leave the rule out if your leases last longer than that.
 *|
 *| A node is exempt while it has a fault of its own, such as a pause or a wrong clock, which may stretch a lease. Once
 *| the members have begun to change, the node must report `members`, and its side must lack a quorum of those, too.
 *| The rule does not apply to a target with services. */

/* The rules of Raft are from figures 2 and 3 and section 5.4.2 of Ongaro and Ousterhout, "In Search of an
 * Understandable Consensus Algorithm" (2014). */
const struct log_rule_row log_rules[LOG_RULES] = {
    [RULE_ONE_LEADER] = {"one_leader", CAUSE_TWO_LEADERS, LEADERSHIP},
    [RULE_MONOTONIC_TERM] = {"monotonic_term", CAUSE_TERM_REGRESSION, STATE_BIT(TERM)},
    [RULE_MONOTONIC_APPLIED] = {"monotonic_applied", CAUSE_APPLIED_REGRESSION, STATE_BIT(APPLIED)},
    [RULE_MONOTONIC_COMMIT] = {"monotonic_commit", CAUSE_COMMIT_REGRESSION, STATE_BIT(COMMIT)},
    [RULE_COMMITTED_SURVIVE] = {"committed_survive", CAUSE_LOST_ENTRY, STATE_BIT(LAST),
                                STATE_BIT(COMMIT) | STATE_BIT(APPLIED)},
    [RULE_ONE_VOTE] = {"one_vote", CAUSE_DOUBLE_VOTE, STATE_BIT(TERM) | STATE_BIT(VOTE)},
    [RULE_EQUAL_ENTRY_TERMS] = {"equal_entry_terms", CAUSE_CONFLICTING_ENTRIES, 0,
                                STATE_BIT(COMMIT_TERM) | STATE_BIT(APPLIED_TERM) | STATE_BIT(LAST_TERM)},
    [RULE_EQUAL_HASHES] = {"equal_hashes", CAUSE_DIVERGENT_HASHES, STATE_BIT(APPLIED) | STATE_BIT(HASH)},
    [RULE_OWN_TERM_COMMIT] = {"own_term_commit", CAUSE_OLD_TERM_COMMIT,
                              LEADERSHIP | STATE_BIT(COMMIT) | STATE_BIT(COMMIT_TERM)},
    [RULE_MONOTONIC_MATCH] = {"monotonic_match", CAUSE_MATCH_REGRESSION, LEADERSHIP | STATE_BIT(MATCH)},
    [RULE_NEXT_ABOVE_MATCH] = {"next_above_match", CAUSE_NEXT_INDEX, LEADERSHIP | STATE_BIT(MATCH) | STATE_BIT(NEXT)},
    [RULE_QUORUM_COMMIT] = {"quorum_commit", CAUSE_MINORITY_COMMIT,
                            LEADERSHIP | STATE_BIT(COMMIT) | STATE_BIT(MATCH) | STATE_BIT(MEMBERS)},
    [RULE_VOTER_ELECTED] = {"voter_elected", CAUSE_NON_VOTER_ELECTED, LEADERSHIP | STATE_BIT(MEMBERS),
                            STATE_BIT(COMMIT) | STATE_BIT(APPLIED)},
    [RULE_EQUAL_MEMBERS] = {"equal_members", CAUSE_CONFLICTING_MEMBERS, STATE_BIT(MEMBERS),
                            STATE_BIT(COMMIT) | STATE_BIT(APPLIED)},
    [RULE_QUORUM_READ] = {"quorum_read", CAUSE_MINORITY_READ},
};

uint32_t log_rules_named(const char *name) {
    if (strcmp(name, "raft") == 0) return (1u << LOG_RULES) - 1;
    /* In Paxos, a log may have gaps, a new leader learns entries after its election, and replicas may have accepted
     * the same value in different ballots. */
    if (strcmp(name, "paxos") == 0)
        return 1u << RULE_ONE_LEADER | 1u << RULE_MONOTONIC_TERM | 1u << RULE_MONOTONIC_APPLIED |
               1u << RULE_MONOTONIC_COMMIT | 1u << RULE_EQUAL_HASHES;
    for (uint32_t rule = 0; rule < LOG_RULES; rule++)
        if (strcmp(name, log_rules[rule].name) == 0) return 1u << rule;
    return 0;
}

uint32_t log_rule_lacks(enum log_rule rule, uint32_t given) {
    const struct log_rule_row *row = &log_rules[rule];
    uint32_t first_alternative = row->needs_one & -row->needs_one;
    return (row->needs & ~given) | (row->needs_one & given ? 0 : first_alternative);
}
