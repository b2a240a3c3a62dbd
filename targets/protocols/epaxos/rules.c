/* The rules on which the proof of EPaxos rests, each exactly as the paper states it, and the planted bugs. Most bugs
 * replace one rule. */
#include "targets/protocols/epaxos/epaxos_internal.h"

uint32_t epaxos_rule_fast_quorum(uint8_t nodes) {
    uint32_t tolerated = nodes - majority_of(nodes), absent = (nodes - tolerated + 1) / 2;
    return nodes - (absent < tolerated ? absent : tolerated);
}

static bool may_commit_fast(uint32_t unchanged, uint32_t replies) {
    return unchanged == replies;
}

static uint32_t merge_dependency(uint32_t mine, uint32_t theirs) {
    return mine > theirs ? mine : theirs;
}

static uint32_t voted_ballot(uint32_t promised, uint32_t accepted) {
    return accepted;
}

static bool leader_answered(bool leader_in_quorum) {
    return leader_in_quorum;
}

static bool must_try(uint32_t preaccepts, uint8_t nodes) {
    return preaccepts + 1 < majority_of(nodes);
}

static bool may_execute(uint32_t number, uint32_t committed) {
    return number <= committed;
}

static bool executes_before(uint64_t seq_a, struct epaxos_id a, uint64_t seq_b, struct epaxos_id b) {
    if (seq_a != seq_b) return seq_a < seq_b;
    return a.replica != b.replica ? a.replica < b.replica : a.number < b.number;
}

#define CORRECT                                                                                                        \
    .fast_quorum = epaxos_rule_fast_quorum, .may_commit_fast = may_commit_fast, .merge_dependency = merge_dependency,  \
    .voted_ballot = voted_ballot, .leader_answered = leader_answered, .must_try = must_try,                            \
    .may_execute = may_execute, .executes_before = executes_before
const struct epaxos_rules epaxos_rules_correct = {CORRECT};

static uint32_t voted_as_promised(uint32_t promised, uint32_t accepted) {
    return promised > accepted ? promised : accepted;
}

static bool any(uint32_t one, uint32_t other) {
    return true;
}

static uint32_t one_too_small(uint8_t nodes) {
    return epaxos_rule_fast_quorum(nodes) - 1;
}

static bool never_try(uint32_t preaccepts, uint8_t nodes) {
    return false;
}

static bool leader_ignored(bool leader_in_quorum) {
    return false;
}

static uint32_t mine_only(uint32_t mine, uint32_t theirs) {
    return mine;
}

static bool by_seq_alone(uint64_t seq_a, struct epaxos_id a, uint64_t seq_b, struct epaxos_id b) {
    return seq_a < seq_b;
}

/* A mutant's table lists the correct rules and then overrides one, which would normally be a mistake. */
#pragma GCC diagnostic ignored "-Woverride-init"
#define BROKEN(...) (&(const struct epaxos_rules){CORRECT, __VA_ARGS__})

const struct mutant epaxos_mutants[] = {
    {"epaxos/one-ballot", "E1", "recovery-race",
     "answers Prepare with its promised ballot instead of the ballot at which it accepted",
     "Sutra 2019, arXiv 1906.10917", .rules = BROKEN(.voted_ballot = voted_as_promised)},
    {"epaxos/fast-despite-changes", "E2", "calm", "commits on the fast path although replicas changed the attributes",
     "Moraru et al. 2013, Figure 2", .client_visible = true, .rules = BROKEN(.may_commit_fast = any)},
    {"epaxos/small-fast-quorum", "E3", "calm", "commits on the fast path with one pre-accept fewer than a fast quorum",
     "Moraru et al. 2013, section 4.4", .client_visible = true, .rules = BROKEN(.fast_quorum = one_too_small)},
    {"epaxos/no-try-preaccept", "E5", "swarm",
     "recovers a pre-accepted command as if committed, without checking for conflicts",
     "Moraru et al. 2013, section 4.7", .client_visible = true, .rules = BROKEN(.must_try = never_try)},
    {"epaxos/leader-ignored", "E6", "swarm",
     "recovers a fast commit although the command leader's own answer rules it out", "Moraru et al. 2013, section 4.7",
     .rules = BROKEN(.leader_answered = leader_ignored)},
    {"epaxos/no-union", "E8", "calm", "uses only its own dependencies in Accept, not the union of all answers",
     "Moraru et al. 2013, Figure 2", .client_visible = true, .rules = BROKEN(.merge_dependency = mine_only)},
    {"epaxos/no-tie-break", "E9", "calm", "orders a component by seq alone", "Moraru et al. 2013, section 4.3.2",
     .client_visible = true, .rules = BROKEN(.executes_before = by_seq_alone)},
    {"epaxos/execute-early", "E10", "calm", "executes before the dependencies are committed",
     "Moraru et al. 2013, section 4.3.2", .client_visible = true, .rules = BROKEN(.may_execute = any)},
    {"epaxos/promise-not-recorded", "E20", "anything",
     "writes the accepted ballot in place of the promised one, so a restart forgets the promise", "swiftpaxos#3",
     .rules = BROKEN(.records_no_promise = true)},
    {"epaxos/no-preaccept-fsync", "E11", "anything", "answers PreAccept before the instance is durable", "epaxos#28",
     .unbarriered_mask = 1u << EPAXOS_PREACCEPT_REPLY},
    {"epaxos/no-commit-fsync", "E12", "anything", "announces a fast commit that a crash can still undo",
     "cf. epaxos#27", .unbarriered_mask = 1u << EPAXOS_COMMIT},
    {"epaxos/conflicts-not-reported", "E13", "anything", "omits known conflicts from its answer to TryPreAccept",
     "swiftpaxos#3", .rules = BROKEN(.ignores_conflicts = true)},
    {"epaxos/own-preaccept-trusted", "E14", "anything", "recovers with its own attributes as if they were the leader's",
     "epaxos#29", .rules = BROKEN(.trusts_own_preaccept = true)},
    {.id = NULL},
};
