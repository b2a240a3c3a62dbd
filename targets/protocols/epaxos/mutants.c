/* The planted bugs of EPaxos. */
#include "targets/protocols/epaxos/epaxos.h"

#define BROKEN(bug) (&(const struct epaxos_rules){.bug = true})

const struct mutant epaxos_mutants[] = {
    {"epaxos/one-ballot", "E1", "recovery-race",
     "answers Prepare with its promised ballot instead of the ballot at which it accepted",
     "Sutra 2019, arXiv 1906.10917", .rules = BROKEN(has_one_ballot)},
    {"epaxos/fast-despite-changes", "E2", "calm", "commits on the fast path although replicas changed the attributes",
     "Moraru et al. 2013, Figure 2", .client_visible = true, .rules = BROKEN(fast_despite_changes)},
    {"epaxos/small-fast-quorum", "E3", "calm", "commits on the fast path with one pre-accept fewer than a fast quorum",
     "Moraru et al. 2013, section 4.4", .client_visible = true, .rules = BROKEN(small_fast_quorum)},
    {"epaxos/no-try-preaccept", "E5", "swarm",
     "recovers a pre-accepted command as if committed, without checking for conflicts",
     "Moraru et al. 2013, section 4.7", .client_visible = true, .rules = BROKEN(never_tries)},
    {"epaxos/leader-ignored", "E6", "swarm",
     "recovers a fast commit although the command leader's own answer rules it out", "Moraru et al. 2013, section 4.7",
     .rules = BROKEN(ignores_leader)},
    {"epaxos/no-union", "E8", "calm", "uses only its own dependencies in Accept, not the union of all answers",
     "Moraru et al. 2013, Figure 2", .client_visible = true, .rules = BROKEN(omits_union)},
    {"epaxos/no-tie-break", "E9", "calm", "orders a component by seq alone", "Moraru et al. 2013, section 4.3.2",
     .client_visible = true, .rules = BROKEN(orders_by_seq_alone)},
    {"epaxos/execute-early", "E10", "calm", "executes before the dependencies are committed",
     "Moraru et al. 2013, section 4.3.2", .client_visible = true, .rules = BROKEN(executes_early)},
    {"epaxos/promise-not-recorded", "E20", "anything",
     "writes the accepted ballot in place of the promised one, so a restart forgets the promise", "swiftpaxos#3",
     .rules = BROKEN(records_no_promise)},
    {"epaxos/no-preaccept-fsync", "E11", "anything", "answers PreAccept before the instance is durable", "epaxos#28",
     .unbarriered_mask = 1u << EPAXOS_PREACCEPT_REPLY},
    {"epaxos/no-commit-fsync", "E12", "anything", "announces a fast commit that a crash can still undo",
     "cf. epaxos#27", .unbarriered_mask = 1u << EPAXOS_COMMIT},
    {"epaxos/conflicts-not-reported", "E13", "anything", "omits known conflicts from its answer to TryPreAccept",
     "swiftpaxos#3", .rules = BROKEN(ignores_conflicts)},
    {"epaxos/own-preaccept-trusted", "E14", "anything", "recovers with its own attributes as if they were the leader's",
     "epaxos#29", .rules = BROKEN(trusts_own_preaccept)},
    {.id = NULL},
};
