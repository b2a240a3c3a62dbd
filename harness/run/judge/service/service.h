/* Checks of how a cluster behaves under faults: who leads, which side of a partition serves, how far followers lag, and
 * how fast requests are answered. docs/reference/checks.md defines each of them.
 *
 * The checkers see only operations. These checks also need to know what each fault touched and which node answered
 * each request, so they run at the end of a run and not on a history from a file. */
#pragma once

#include "harness/run/judge/facts.h"
#include "harness/script/script.h"

struct service_record { /* what a run observed */
    const struct history *history;
    const struct fault_scope *scopes; /* one for each fault of the history */
    const struct request *requests;   /* in the order in which they were sent */
    size_t requests_count;
    uint32_t nodes, endpoints;
    uint64_t end_ns;      /* the end of the main phase */
    uint64_t failover_ns; /* the time in which the target promises to replace a leader; 0: no promise */
    bool several_leaders;
    uint64_t retry_ns;   /* how long a client waits for a node that does not answer */
    uint64_t timeout_ns; /* how long it waits for the result of an operation */
    struct message_counts messages;
    uint32_t clients;
    bool pinned;                   /* each client stays with its node, or on its side */
    const struct regions *regions; /* may be NULL */
};

void service_judge(const struct service_record *s, const struct service_check *k, struct check_result *out);

/* Makes the result of check_available invalid if reads alone, or writes alone, were not served in time.
 * check_available itself is satisfied by any kind of operation. */
void service_judge_reads_and_writes(const struct service_record *s, uint64_t within_ns, bool during, uint32_t misses,
                                    struct check_result *available);
/* Whether nodes were cut off from the majority, and each time all clients turned to other nodes. */
bool clients_left_minorities(const struct service_record *s);
