/* The rules on which the proof of chain replication rests, and the planted bugs. Each bug replaces one rule. */
#include "targets/protocols/chain/chain_internal.h"

static bool is_tail(const struct order *o, uint8_t node) {
    return order_tail(o) == node;
}

/* The head's first entry of an epoch follows all that earlier epochs have committed. */
static bool has_history(uint64_t committed_epoch, uint64_t epoch) {
    return committed_epoch == epoch;
}

static bool always(void) {
    return true;
}

#define CORRECT .commits = is_tail, .answers_queries = is_tail, .has_history = has_history, .confirms_epoch = always
const struct chain_rules chain_rules_correct = {CORRECT};

static bool is_in_chain(const struct order *o, uint8_t node) {
    return order_position(o, node) < o->length;
}

static bool is_head_or_tail(const struct order *o, uint8_t node) {
    return is_tail(o, node) || (o->length && o->node[0] == node);
}

static bool any_history(uint64_t committed_epoch, uint64_t epoch) {
    return true;
}

static bool never(void) {
    return false;
}

/* A mutant's table lists the correct rules and then overrides one, which would normally be a mistake. */
#pragma GCC diagnostic ignored "-Woverride-init"
#define BROKEN(...) (&(const struct chain_rules){CORRECT, __VA_ARGS__})
#define PAPER "van Renesse and Schneider 2004, section 3"

const struct mutant chain_mutants[] = {
    {"chain/query-before-tail", "C1", "clock-skew", "every node of the chain answers queries, not only the tail", PAPER,
     .client_visible = true, .rules = BROKEN(.answers_queries = is_in_chain)},
    {"chain/removed-tail-serves", "C2", "majority-split", "the tail answers queries without confirming its epoch",
     PAPER, .client_visible = true, .rules = BROKEN(.confirms_epoch = never)},
    {"chain/old-lease-ignored", "C10", "anything", "a new chain commits while the lease of the former tail is running",
     "cf. hashicorp/raft#108", .client_visible = true, .rules = BROKEN(.ignores_old_lease = true)},
    {"chain/head-answers-updates", "C4", "leader-kill", "the head answers an update before it has reached the tail",
     PAPER, .client_visible = true, .rules = BROKEN(.commits = is_head_or_tail)},
    {"chain/tail-without-history", "C5", "power-loss", "a new tail answers queries before it has copied the history",
     PAPER, .client_visible = true, .rules = BROKEN(.has_history = any_history)},
    {.id = NULL},
};
