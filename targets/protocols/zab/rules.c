/* The rules on which the proof of Zab rests, and the planted bugs. */
#include "targets/protocols/zab/zab.h"

static bool more_recent(const struct zab_history *a, const struct zab_history *b) {
    if (a->current_epoch != b->current_epoch) return a->current_epoch > b->current_epoch;
    return a->last.epoch != b->last.epoch ? a->last.epoch > b->last.epoch : a->last.index > b->last.index;
}

static bool after_the_history(uint64_t last, uint64_t initial_last) {
    return last >= initial_last;
}

#define CORRECT .more_recent = more_recent, .may_enter_epoch = after_the_history
const struct zab_rules zab_rules_correct = {CORRECT};

static bool at_once(uint64_t last, uint64_t initial_last) {
    return true;
}

/* A mutant's table lists the correct rules and then overrides one, which would normally be a mistake. */
#pragma GCC diagnostic ignored "-Woverride-init"
#define BROKEN(...) (&(const struct zab_rules){CORRECT, __VA_ARGS__})

const struct mutant zab_mutants[] = {
    {"zab/no-newleader-fsync", "Z1", "power-loss", "acknowledges NEWLEADER before the history is durable",
     "ZOOKEEPER-3911, ZOOKEEPER-4646", .client_visible = true, .unbarriered_mask = 1u << ZAB_ACKNEWLEADER},
    {"zab/epoch-before-history", "Z2", "recovery-race", "writes its current epoch before the history of that epoch",
     "ZOOKEEPER-4643", .client_visible = true, .rules = BROKEN(.may_enter_epoch = at_once)},
    {"zab/diff-with-hole", "Z4", "recovery-race",
     "as leader, leaves out of a DIFF the transactions that it once received in a DIFF", "ZOOKEEPER-4925",
     .client_visible = true, .rules = BROKEN(.forgets_synchronized_entries = true)},
    {"zab/sync-without-quorum", "Z10", "anything", "answers a follower's sync without confirming that it still leads",
     "ZOOKEEPER-1675", .client_visible = true, .rules = BROKEN(.syncs_without_quorum = true)},
    {"zab/local-read-behind", "Z5", "packet-storm", "serves a local read although the client has seen a later state",
     "made up, to test the order of sessions", .client_visible = true, .rules = BROKEN(.ignores_seen_index = true),
     .settings = "reads=local"},
    {.id = NULL},
};
