/* Checks of how a cluster behaves under faults: who leads, which side of a partition serves, how far followers lag, and
 * how fast requests are answered. docs/service.md defines each of them.
 *
 * The checkers see only operations. These checks also need to know what each fault touched and which node answered
 * each request, so they run at the end of a run and not on a history from a file. */
#pragma once

#include "checkers/checkers.h"
#include "harness/worlds/world.h"
#include "nemesis/fault.h"

struct fault_scope {               /* the nodes and links that a fault affects */
    uint32_t nodes;                /* mask of the affected nodes */
    uint32_t links[ENDPOINTS_MAX]; /* for each sender, the mask of the affected receivers */
    bool pauses;                   /* the nodes do not run */
    bool cuts;                     /* the links drop or hold all traffic */
    bool changes_members;          /* the nodes join, leave or get another role */
};
struct fault_scope fault_scope_of(const struct fault_spec *spec);

/* A request is an operation, or one transaction of a recipe. */
enum request_class { REQUEST_READ, REQUEST_WRITE, REQUEST_OTHER };
struct request {
    uint64_t sent_ns, ended_ns; /* ended_ns is UINT64_MAX until the request ends */
    uint32_t op;
    uint8_t class;                 /* enum request_class */
    uint8_t first_node, last_node; /* the first and last node that the client asked */
    bool served;                   /* the request succeeded, or the system said that a comparison did not match */
    bool ok;
};

struct service_record { /* what a run observed */
    const struct history *history;
    const struct fault_scope *scopes; /* one for each fault of the history */
    const struct request *requests;   /* in the order in which they were sent */
    size_t requests_count;
    uint32_t nodes, endpoints;
    uint64_t end_ns;      /* the end of the main phase */
    uint64_t failover_ns; /* the time in which the target promises to replace a leader; 0: no promise */
    bool several_leaders;
    uint64_t retry_ns; /* how long a client waits for a node that does not answer */
    struct message_counts messages;
};

enum service_kind {
    SERVICE_NEW_LEADER,
    SERVICE_STABLE_LEADER,
    SERVICE_MAJORITY_SERVES,
    SERVICE_MINORITY_REFUSES,
    SERVICE_LAG,
    SERVICE_CATCHES_UP,
    SERVICE_LATENCY,
    SERVICE_THROUGHPUT,
    SERVICE_SUCCESS,
    SERVICE_MESSAGES,
    SERVICE_KINDS
};
enum service_when { WHEN_ALWAYS, WHEN_BEFORE, WHEN_DURING, WHEN_AFTER, WHEN_COUNT };
extern const char *const service_when_names[WHEN_COUNT];

struct service_check {
    enum service_kind kind;
    bool optional;      /* skip the check if the target promises no failover time */
    uint64_t limit_ns;  /* the scenario's `within` or `p99`; 0 derives the limit from the target's failover time */
    uint32_t most;      /* the upper limit: elections for STABLE_LEADER, log entries for LAG */
    uint32_t per_fault; /* STABLE_LEADER allows this many more elections for each fault */
    double least;       /* the lower limit: operations a second for THROUGHPUT, share of requests for SUCCESS */
    double per_op;      /* the upper limit for MESSAGES */
    enum service_when when;
};
const char *service_name(enum service_kind kind);
void service_judge(const struct service_record *s, const struct service_check *k, struct check_result *out);

/* Makes the result of check_available invalid if reads alone, or writes alone, were not served in time.
 * check_available itself is satisfied by any kind of operation. */
void service_judge_reads_and_writes(const struct service_record *s, uint64_t within_ns, bool during, uint32_t misses,
                                    struct check_result *available);

/* Sets sides[n] to the mask of the nodes that node n reaches and that reach n, directly or through other nodes.
 * cut[n] is the mask of the nodes that receive nothing from n. */
void sides_of(uint32_t nodes, const uint32_t *cut, uint32_t sides[RUN_NODES_MAX]);

struct leadership {                /* a time in which a node reported that it was the leader */
    uint64_t from_ns, to_ns, term; /* to_ns is UINT64_MAX if it led to the end */
    uint8_t node;
};
/* Returns all leaderships in the history, sorted by from_ns. The caller frees the array. */
struct leadership *leaderships_of(const struct history *h, size_t *count);
