/* Facts: what the clients asked for and got, and what the nodes said about themselves. */
#pragma once

#include "harness/run/judge/shape.h"
#include "harness/script/workloads/surges.h"
#include "harness/worlds/world.h"

/* A request is an operation, or one transaction of a recipe. Extra reads and probes are not requests. */
enum request_class : uint8_t { REQUEST_READ, REQUEST_WRITE, REQUEST_OTHER };
struct request {
    uint64_t sent_ns, ended_ns; /* ended_ns is UINT64_MAX until the request ends */
    uint32_t op;
    enum request_class class;
    uint8_t first_node, last_node; /* the first and last node that the client asked; NODE_NONE if that is unknown */
    bool served;                   /* the request succeeded, or the system said that a comparison did not match */
    bool ok;
    uint8_t endpoint; /* that of its client, as in fault_scope.links */
    uint8_t group;    /* the index of the group that has all its keys, plus one; 0 if there is none, or it is unknown */
};

struct request_try { /* a request to one node; only the last try of a request can be served */
    uint64_t start_ns, end_ns;
    uint32_t request; /* its index */
    uint8_t node;     /* NODE_NONE if that is unknown */
};

#define ROLE_DOWN ROLES            /* the node does not run, or has not been ready since it started */
struct role_span {                 /* from from_ns until just before to_ns, the node's role is known */
    uint64_t from_ns, to_ns, term; /* the term is 0 if the node reports none */
    uint8_t node, role;            /* enum role, or ROLE_DOWN */
};

struct service_facts {
    struct request *requests; /* in the order in which they were sent */
    size_t requests_count;
    struct request *last_calls; /* likewise; each has one try */
    size_t last_calls_count;
    /* By request, then by time; only with TRAIT_NEEDS_TRIES. A request without any had one try, at its first node. */
    struct request_try *tries;
    size_t tries_count;
    /* Sorted by from_ns; those of one node do not overlap. Outside of them, a node was not seen. */
    struct role_span *roles;
    size_t roles_count;
    struct role_span *recoveries; /* when a node said that it had not got its state back; their roles mean nothing */
    size_t recoveries_count;
    uint64_t *transfers_ns; /* when harrow asked a leader to hand over */
    size_t transfers_count;
    struct shape declared; /* these two are empty for a bundled protocol, and in runs of 0.4.0 */
    struct shape_evidence evidence;
    /* For each node, the mask of the replicas whose indices can be compared with its own, itself included. The indices
     * are the history's SAMPLE_APPLIED. */
    uint32_t groups[NODES_MAX];
    /* For each of those samples, and in it for each node: when the node was asked for the index that the sample has.
     * Empty if the indices are exact, or no check needs this. */
    uint64_t *asked_ns;
    size_t asked_count;
    bool several_leaders;
    uint32_t byzantine_quorum;     /* of a bundled protocol that needs more than a majority; otherwise 0 */
    uint32_t correct_nodes;        /* with that: the nodes that never had a twin */
    uint64_t failover_ns;          /* the time in which the target promises to replace a leader; 0: no promise */
    uint64_t assumed_failover_ns;  /* what harrow allows if only the declared shape promises it; otherwise 0 */
    uint64_t retry_ns;             /* how long a client waits for a node that does not answer */
    uint64_t timeout_ns;           /* how long it waits for the result of an operation */
    uint32_t with_several_leaders; /* the nodes of the services that have several leaders */
    uint64_t failover_of_node_ns[NODES_MAX]; /* what the node's service promises */
    struct message_counts messages;
    uint32_t clients;
    bool pinned; /* each client stays with its node, or on its side */
    struct regions regions;
    struct surges surges;
};
