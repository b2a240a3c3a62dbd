/* The planted bugs of Zab. */
#include "targets/protocols/zab/zab.h"

#define BROKEN(bug) (&(const struct zab_rules){.bug = true})

const struct mutant zab_mutants[] = {
    {"zab/no-newleader-fsync", "Z1", "power-loss", "acknowledges NEWLEADER before the history is durable",
     "ZOOKEEPER-3911, ZOOKEEPER-4646", .client_visible = true, .unbarriered_mask = 1u << ZAB_ACKNEWLEADER},
    {"zab/epoch-before-history", "Z2", "recovery-race", "writes its current epoch before the history of that epoch",
     "ZOOKEEPER-4643", .client_visible = true, .rules = BROKEN(epoch_before_history)},
    {"zab/diff-with-hole", "Z4", "recovery-race",
     "as leader, leaves out of a DIFF the transactions that it once received in a DIFF", "ZOOKEEPER-4925",
     .client_visible = true, .rules = BROKEN(forgets_synchronized_entries)},
    {"zab/report-before-truncation", "Z11", "anything",
     "reports the end of its log after TRUNC, while its disk still has the removed entries",
     "made up, to test reports against the disk", .rules = BROKEN(reports_before_truncation)},
    {"zab/sync-without-quorum", "Z10", "anything", "answers a follower's sync without confirming that it still leads",
     "ZOOKEEPER-1675", .client_visible = true, .rules = BROKEN(syncs_without_quorum)},
    {"zab/local-read-behind", "Z5", "packet-storm", "serves a local read although the client has seen a later state",
     "made up, to test the order of sessions", .client_visible = true, .rules = BROKEN(ignores_seen_index),
     .settings = "reads=local"},
    {.id = nullptr},
};
