/* The service-level checks: who leads, which side of a partition serves, how far replicas lag, and how fast requests
 * are answered. Read periods.c first: it defines the terms that the other files use, such as a healthy majority and a
 * stretch. The options and default limits are described in harness/script/loader/read_checks.c.
 *
 *   periods.c      when the system owes service, from the faults alone
 *   application.c  which services of a target a check judges, and what they need
 *   groups.c       the same for the groups of its shape
 *   promises.c     which optional checks suit a target
 *   outages.c      available and majority_serves
 *   waits.c        how long clients waited, for those two and for `recovers`
 *   minority.c     minority_refuses
 *   minority_reads.c  the rule quorum_read of a replicated log
 *   leaders.c      new_leader and stable_leader
 *   indices.c      lag and catches_up
 *   performance.c  latency, throughput, success and messages
 *   overload.c     throughput_recovers */
#pragma once

#include "harness/run/judge/facts.h"
#include "harness/script/script.h"

void service_judge(const struct facts *f, const struct service_check *k, struct check_result *out);

/* Returns -1 with e set if the check cannot judge a target with these services, which may be none. */
[[nodiscard]] int service_check_fits(const struct services *all, const struct service_check *k, struct error *e);

/* Whether the check takes its limit from the default of `failover`, if the target promises no time. */
bool service_rests_on_assumed_failover(const struct service_check *k);

/* Whether nodes were cut off from the majority, and each time all clients turned to other nodes. */
bool clients_left_minorities(const struct facts *f);

struct minority_reads {
    uint64_t asked, served;
    uint32_t first, side; /* of those that were served: the first operation, and the running nodes on its node's side */
};
/* Counts the reads of nodes that had no quorum from lease_ns before the read until its end. */
struct minority_reads find_minority_reads(const struct facts *f, uint64_t lease_ns);

struct owed_time {
    uint64_t limit_ns; /* of the check; 0 if it is skipped */
    uint64_t ns;
    bool goes_on; /* service is still owed at the end of that time */
};
/* Returns for how long `available` or `majority_serves` is owed service. `group` is as in struct request. */
struct owed_time service_owed_between(const struct facts *f, const struct service_check *k, uint8_t group,
                                      uint64_t from_ns, uint64_t to_ns);

/* Returns the lower bound of the wait for the first answer after the faults, or 0 if none came. */
uint64_t proven_outage_after_faults_ns(const struct facts *f);

bool lacks_group_of(const struct facts *f); /* the target seems to have shards, but does not say which has a key */
#define DECLARE_GROUP_OF "to judge each shard, declare `groups` and `group_of` in the target file's `shape`"
