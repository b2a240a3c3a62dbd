/* Follows the roles of third-party nodes, which do not report changes by themselves. Turns what the observer knows into
 * spans for the judge, and into samples of the history. */
#pragma once

#include "harness/run/judge/service_facts.h"

struct polled_roles {        /* starts zeroed */
    struct role_span *spans; /* those of each node are in order; some may be empty */
    size_t count, capacity;
    uint32_t telling; /* the nodes whose service tells roles; of others, only the spans of ROLE_DOWN mean anything */
    uint32_t next_sample; /* of the history, in which the run records that a node went down */
    struct polled_node {
        size_t latest;      /* the index of its latest span, plus one */
        uint64_t unseen_ns; /* when it was last found silent or down */
        struct sample last; /* what the history says of it */
    } node[NODES_MAX];
};

/* Call it for each node, about as often as the nodes are polled. What it misses counts as not seen.
 * `siblings` is the mask of the nodes of its service. */
void polled_roles_update(struct polled_roles *p, struct history *h, uint64_t now_ns, uint8_t node, uint32_t siblings,
                         const struct node_status *status);
void polled_roles_free(struct polled_roles *p); /* and zeroes it */
