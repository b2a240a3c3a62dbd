/* The planted bugs of Viewstamped Replication. */
#include "targets/protocols/vr/vr.h"

#define BROKEN(bug) (&(const struct vr_rules){.bug = true})

const struct mutant vr_mutants[] = {
    {"vr/state-transfer-truncates", "V1", "leader-kill",
     "cuts its log back to its commit number before a state transfer, and still takes part in view changes",
     "Liskov and Cowling 2012, section 5.2; Vanlightly/vsr-tlaplus", .client_visible = true,
     .rules = BROKEN(truncates_for_state_transfer)},
    {"vr/longest-log", "V2", "recovery-race", "starts a view with the longest log, not that of the latest normal view",
     "Liskov and Cowling 2012, section 4.2", .client_visible = true, .rules = BROKEN(prefers_longest_log)},
    {"vr/no-crash-vector", "V4", "restart-in-election",
     "counts the answer of a replica that has restarted and forgotten it",
     "Michael, Ports, Sharma and Szekeres, DISC'17", .client_visible = true, .rules = BROKEN(ignores_restarts),
     .settings = "disk=none"},
    {"vr/view-change-while-recovering", "V10", "anything", "joins a view change before it has recovered its log",
     "tapir#15", .client_visible = true, .rules = BROKEN(changes_view_while_recovering), .settings = "disk=none"},
    {"vr/recovery-during-view-change", "V11", "anything",
     "answers a recovering replica during a view change, before it has the log of the new view",
     "Liskov and Cowling 2012, section 4.3", .rules = BROKEN(answers_during_view_change), .settings = "disk=none"},
    {"vr/small-view-change-quorum", "V5", "leader-isolation", "starts a view with the logs of f replicas, not f + 1",
     "Liskov and Cowling 2012, section 4.2", .client_visible = true, .rules = BROKEN(small_quorum)},
    {.id = nullptr},
};
