/* The service-level checks: who leads, which side of a partition serves, how far replicas lag, and how fast requests
 * are answered. docs/internals/check-definitions.md defines each of them, and the terms that these files use.
 *
 *   periods.c      when the system owes service, from the faults alone
 *   application.c  which services of a target a check judges, and what they need
 *   outages.c      available and majority_serves
 *   minority.c     minority_refuses
 *   leaders.c      new_leader and stable_leader
 *   indices.c      lag and catches_up
 *   performance.c  latency, throughput, success and messages
 *   overload.c     throughput_recovers */
#pragma once

#include "harness/run/judge/facts.h"
#include "harness/script/script.h"

void service_judge(const struct facts *f, const struct service_check *k, struct check_result *out);

/* Returns -1 with e set if the check cannot judge a target with these services, which may be none. */
int service_check_fits(const struct services *all, const struct service_check *k, struct error *e);

/* Whether nodes were cut off from the majority, and each time all clients turned to other nodes. */
bool clients_left_minorities(const struct facts *f);
