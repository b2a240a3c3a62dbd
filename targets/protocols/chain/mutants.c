/* The planted bugs of chain replication. */
#include "targets/protocols/chain/chain.h"

#define BROKEN(bug) (&(const struct chain_rules){.bug = true})
#define PAPER "van Renesse and Schneider 2004, section 3"

const struct mutant chain_mutants[] = {
    {"chain/query-before-tail", "C1", "clock-skew", "every node of the chain answers queries, not only the tail", PAPER,
     .client_visible = true, .rules = BROKEN(all_answer_queries)},
    {"chain/removed-tail-serves", "C2", "majority-split", "the tail answers queries without confirming its epoch",
     PAPER, .client_visible = true, .rules = BROKEN(queries_unconfirmed)},
    {"chain/old-lease-ignored", "C10", "anything", "a new chain commits while the lease of the former tail is running",
     "cf. hashicorp/raft#108", .client_visible = true, .rules = BROKEN(ignores_old_lease)},
    {"chain/head-answers-updates", "C4", "leader-kill", "the head answers an update before it has reached the tail",
     PAPER, .client_visible = true, .rules = BROKEN(head_commits)},
    {"chain/tail-without-history", "C5", "power-loss", "a new tail answers queries before it has copied the history",
     PAPER, .client_visible = true, .rules = BROKEN(serves_without_history)},
    {"chain/own-grant-omitted", "C11", "anything",
     "a new head waits for the leases that its voters granted, but not for its own grant", "cf. hashicorp/raft#108",
     .rules = BROKEN(omits_own_grant)},
    {"chain/resends-backlog", "C12", "anything",
     "sends all uncommitted updates again in each epoch, so no epoch commits on a narrow link", "harrow 0.5.0",
     .client_visible = true, .rules = BROKEN(resends_sent_list)},
    {.id = nullptr},
};
