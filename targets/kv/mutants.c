/* Planted bugs of the store: they show with every protocol that orders all commands. */
#include "targets/kv/kv.h"

#define RULES(rule)                                                                                                    \
    .client_visible = true, .kv_rules = &(const struct kv_rules) {                                                     \
        .rule = true                                                                                                   \
    }

const struct mutant kv_mutants[] = {
    {"store/half-transaction", "S1", "bank", "keeps what a transaction wrote before one of its comparisons failed",
     "Redis: EXEC does not roll back if a command fails", RULES(keep_half)},
    {"store/transaction-cut-by-crash", "S2", "config-rollout",
     "after a restart, applies only the first write of a transaction", "a batch that is not written atomically",
     RULES(half_after_restart)},
    {"store/revision-falls", "K6", "fenced-lock", "falls back to an older revision number after it restores a snapshot",
     "etcd#17780", RULES(revision_falls)},
    {"store/range-lags", "S3", "work-queue", "omits newly created keys from range reads",
     "an index that is updated later", RULES(range_lags)},
    {"store/comparison-lags", "S9", "singleton-job", "does not see newly created keys in comparisons",
     "two holders of a lock, as in etcd#11456", RULES(compare_lags)},
    {"store/lease-by-local-clock", "K3", "leases", "each node ends leases by its own clock", "a TTL checked at apply",
     RULES(expire_locally)},
    {"store/lease-renewed-too-late", "K4", "leases",
     "expires a lease although its renewal was acknowledged in the meantime", "etcd#12528, etcd#15247",
     RULES(expire_renewed)},
    {"store/lease-ends-at-failover", "S4", "leases", "a new leader ends leases before their TTL has passed",
     "the reason why etcd renews all leases after an election", RULES(expire_at_failover)},
    {"store/lease-leaves-keys", "S5", "leases", "deletes one key of a lease that ends, and keeps the others",
     "ZOOKEEPER-4837", RULES(leave_a_key)},
    {"store/key-without-lease", "K5", "leases", "attaches a key to a lease that has already ended", "etcd#11456",
     RULES(attach_to_nothing)},
    {"store/leases-not-in-snapshot", "S6", "leases", "forgets which keys belong to a lease when it restores a snapshot",
     "a snapshot written before there were leases", RULES(forget_leases_in_snapshot)},
    {"store/ended-lease-renewed", "S10", "leases", "acknowledges the renewal of a lease that has ended",
     "etcd PR 20590", RULES(renew_nothing)},
    {"store/watch-after-compaction", "K7", "watch",
     "after a compaction, a watch that starts at the oldest remaining revision misses the events of that revision",
     "etcd#18089, etcd#19179", RULES(skip_after_compaction)},
    {"store/watch-after-snapshot", "S7", "watch",
     "after a node restores a snapshot, its watches skip the events before the snapshot", "etcd#20221",
     RULES(forget_changes_in_snapshot)},
    {"store/silent-expiry", "S8", "service-discovery",
     "a watch does not report keys that are deleted when their lease ends", "a deletion that bypasses the event log",
     RULES(hide_expiry)},
    {"store/sessions-not-in-snapshot", "K1", "snapshot-storm", "leaves the table of sessions out of its snapshots",
     "openraft#2096", RULES(forget_sessions_in_snapshot)},
    {"store/timeout-is-failure", "K8", "anything", "the client reports a timeout as a definite failure", "summitdb#5",
     RULES(timeout_fails)},
    {.id = NULL},
};
