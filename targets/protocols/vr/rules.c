/* The rules on which the proof of Viewstamped Replication rests, and the planted bugs. Each bug replaces one rule. */
#include "targets/protocols/vr/vr_internal.h"

static bool is_later(struct viewstamp a, struct viewstamp b) {
    return a.view != b.view ? a.view > b.view : a.op > b.op;
}

static uint64_t whole_log(uint64_t commit, uint64_t last) {
    return last;
}

static bool is_current(uint32_t sent_in, uint32_t known) {
    return sent_in >= known;
}

#define CORRECT                                                                                                        \
    .view_change_quorum = majority_of, .is_later = is_later, .kept_for_state_transfer = whole_log,                     \
    .is_current = is_current
const struct vr_rules vr_rules_correct = {CORRECT};

static uint64_t only_committed(uint64_t commit, uint64_t last) {
    return commit;
}

static bool is_longer(struct viewstamp a, struct viewstamp b) {
    return a.op > b.op;
}

static bool despite_restart(uint32_t sent_in, uint32_t known) {
    return true;
}

/* A mutant's table lists the correct rules and then overrides one, which would normally be a mistake. */
#pragma GCC diagnostic ignored "-Woverride-init"
#define BROKEN(...) (&(const struct vr_rules){CORRECT, __VA_ARGS__})

const struct mutant vr_mutants[] = {
    {"vr/state-transfer-truncates", "V1", "leader-kill",
     "cuts its log back to its commit number before a state transfer, and still takes part in view changes",
     "Liskov and Cowling 2012, section 5.2; Vanlightly/vsr-tlaplus", .client_visible = true,
     .rules = BROKEN(.kept_for_state_transfer = only_committed)},
    {"vr/longest-log", "V2", "recovery-race", "starts a view with the longest log, not that of the latest normal view",
     "Liskov and Cowling 2012, section 4.2", .client_visible = true, .rules = BROKEN(.is_later = is_longer)},
    {"vr/no-crash-vector", "V4", "restart-in-election",
     "counts the answer of a replica that has restarted and forgotten it",
     "Michael, Ports, Sharma and Szekeres, DISC'17", .client_visible = true,
     .rules = BROKEN(.is_current = despite_restart), .settings = "disk=none"},
    {"vr/view-change-while-recovering", "V10", "anything", "joins a view change before it has recovered its log",
     "tapir#15", .client_visible = true, .rules = BROKEN(.changes_view_while_recovering = true),
     .settings = "disk=none"},
    {"vr/small-view-change-quorum", "V5", "leader-isolation", "starts a view with the logs of f replicas, not f + 1",
     "Liskov and Cowling 2012, section 4.2", .client_visible = true,
     .rules = BROKEN(.view_change_quorum = one_too_few)},
    {.id = NULL},
};
