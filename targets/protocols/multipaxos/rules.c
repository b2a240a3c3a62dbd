/* The rules on which the proof of Multi-Paxos rests, each exactly as the paper states it, and the planted bugs. Most
 * bugs replace one rule. */
#include "targets/protocols/multipaxos/multipaxos_internal.h"

static uint64_t promise_after_accept(uint64_t promised, uint64_t ballot) {
    return ballot > promised ? ballot : promised;
}

static uint32_t accept_quorum(uint32_t voters) {
    return QUORUM_OF_MEMBERS;
}

static bool fills_gaps(void) {
    return true;
}

static uint64_t read_from(uint64_t commit, uint64_t found) {
    return commit > found ? commit : found;
}

static bool lease_holds(uint64_t now_ns, uint64_t until_ns) {
    return now_ns < until_ns;
}

#define CORRECT                                                                                                        \
    .ballot = ballot_of, .accept_quorum = accept_quorum, .prefers = prefers_highest,                                   \
    .promise_after_accept = promise_after_accept, .fills_gaps = fills_gaps, .read_from = read_from,                    \
    .lease_holds = lease_holds
const struct multipaxos_rules multipaxos_rules_correct = {CORRECT};

static uint64_t promise_unmoved(uint64_t promised, uint64_t ballot) {
    return promised;
}

static bool no_gaps_filled(void) {
    return false;
}

static uint64_t from_commit(uint64_t commit, uint64_t found) {
    return commit;
}

static bool lease_once_given(uint64_t now_ns, uint64_t until_ns) {
    return until_ns > 0;
}

/* A mutant's table lists the correct rules and then overrides one, which would normally be a mistake. */
#pragma GCC diagnostic ignored "-Woverride-init"
#define BROKEN(...) (&(const struct multipaxos_rules){CORRECT, __VA_ARGS__})

const struct mutant multipaxos_mutants[] = {
    {"multipaxos/no-promise-fsync", "P1", "power-loss", "answers a ballot before its promise is durable",
     "Lamport 1998, section 2.2", .unbarriered_mask = 1u << MULTIPAXOS_PROMISE},
    {"multipaxos/accept-without-promise", "P2", "leader-kill",
     "still answers lower ballots after it has accepted at a higher one", "cf. cassandra#1327",
     .rules = BROKEN(.promise_after_accept = promise_unmoved)},
    {"multipaxos/first-reply", "P3", "figure-eight",
     "proposes the first value that it hears of, not the one with the highest ballot", "Lamport 2001, P2c",
     .client_visible = true, .rules = BROKEN(.prefers = first_found)},
    {"multipaxos/ballot-without-node", "P5", "leader-kill", "uses ballot numbers that are not unique to one replica",
     "Lamport 1998, section 2.2", .rules = BROKEN(.ballot = ballot_of_round)},
    {"multipaxos/skip-gaps", "P6", "recovery-race", "a new leader does not fill gaps in the log with no-ops",
     "Lamport 2001, section 3", .client_visible = true, .rules = BROKEN(.fills_gaps = no_gaps_filled)},
    {"multipaxos/read-before-found", "P8", "failover-reads",
     "a new leader serves reads before the accepted values that it found are chosen", "scylla#6299, CASSANDRA-12126",
     .client_visible = true, .rules = BROKEN(.read_from = from_commit)},
    {"multipaxos/stale-lease", "P12", "lease-reads",
     "a leader answers reads under a lease that has expired, as after a pause", "Chandra et al. 2007, section 5.2",
     .client_visible = true, .rules = BROKEN(.lease_holds = lease_once_given)},
    {"multipaxos/small-quorum", "P13", "majority-split", "treats a value as chosen when a minority has accepted it",
     "Howard et al. 2016, Flexible Paxos", .client_visible = true, .rules = BROKEN(.accept_quorum = one_too_few)},
    {"multipaxos/half-snapshot-blocks", "P30", "anything",
     "refuses every other snapshot once it has received part of one", "nebula#4019",
     .rules = BROKEN(.insists_on_snapshot = true)},
    {"multipaxos/old-promise-counted", "P14", "anything", "counts a promise for an earlier ballot", "MyPaxos#18",
     .rules = BROKEN(.counts_old_promises = true)},
    {"multipaxos/old-accept-counted", "P15", "anything", "counts an acceptance at an earlier ballot",
     "cf. nats-server#7955", .rules = BROKEN(.counts_old_accepts = true)},
    {"multipaxos/wiped-acceptor", "P11", "anything",
     "takes a node with an empty disk for the member that had its place before", "cf. scylla#5251",
     .rules = BROKEN(.ignores_incarnations = true)},
    {"multipaxos/no-new-phase-1", "P18", "anything",
     "a leader keeps its ballot in a new configuration, without promises from the new voters",
     "cf. Malkhi et al. 2008, Stoppable Paxos", .rules = BROKEN(.keeps_ballot = true)},
    {"multipaxos/snapshot-without-members", "P19", "anything",
     "keeps its old configuration when it installs a snapshot", "cf. openraft#1808",
     .rules = BROKEN(.ignores_snapshot_members = true)},
    {.id = NULL},
};
