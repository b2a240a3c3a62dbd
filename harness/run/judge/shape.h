/* Completes the shape of a third-party system. A broken node and a witness can give the same answers, so no rule can
 * find the shape. The guesses are only for target files that declare none, and must get no further cases. */
#pragma once

#include "base/base.h"
#include "base/cluster/shape.h"

struct service_pattern {  /* how one class of requests was served, until a fault began after the first answer */
    uint32_t serving;     /* mask of nodes */
    uint8_t last_node;    /* that served */
    uint32_t returns;     /* how often a node served again after another one had */
    bool took_turns;      /* it did so on one key */
    bool shared_key;      /* two nodes served one key, or a request had no key */
    uint32_t turned_away; /* mask of the nodes that did not serve a request which went to them first */
};

struct shape_evidence {      /* what a run has shown; all sets of nodes are masks */
    uint32_t slots, present; /* the latter lacks dead nodes, finished jobs, and what is not a member */
    uint32_t asked;          /* the founders that clients connect to */
    uint32_t hidden;         /* the nodes of the services that clients do not talk to */
    uint32_t with_several_leaders;
    bool is_one_cluster;       /* it has services or membership changes, which leave no room for groups */
    uint32_t kinds[NODES_MAX]; /* for each node, those of its kind */
    uint32_t named[NODES_MAX]; /* as observation.group */

    /* What `status` has said at any time. */
    uint32_t reported, led, followed; /* to name a leader counts as following, and so does waiting as a standby */
    uint32_t elects;                  /* they reported a term, or named a leader */
    uint32_t learned, voted;          /* they had the role "learner"; they had another role */
    uint32_t agreeing;                /* most of the time, another node had the same index */

    struct service_pattern patterns[DUTIES]; /* by enum request_class */
};

struct shape shape_complete(const struct shape *declared, const struct shape_evidence *e);
/* Appends a line for each group, without a final newline, and marks what is guessed. */
void shape_describe(const struct shape *s, struct buffer *out);
