/* The shape of a system: its groups of replicas, and what each of them owes. A target file declares it, and
 * harness/run/judge/shape.h completes what the file leaves out. Sets of nodes are masks.
 *
 * Outside the protocols, only this file and shape.c compute quorums. Other code asks quorums_can_serve and
 * quorums_survive. */
#pragma once

#include "base/cluster/members.h"
#include "base/cluster/services.h"

#define SHAPE_GROUPS_MAX MEMBERS_MAX
#define GROUP_NAME_BYTES 32

/* These numbers are stored with a run. */
enum leader_count : uint8_t { LEADERS_UNSTATED, LEADERS_NONE, LEADERS_ONE, LEADERS_ANY };

struct duty { /* who must serve a class of requests */
    bool is_declared;
    uint32_t nodes;      /* each of these; 0: any one node */
    uint32_t may_refuse; /* in a guess: how many of them need not */
};
enum { DUTIES = 3 }; /* reads, writes and other requests */

struct shape_group {
    char name[GROUP_NAME_BYTES];
    uint32_t nodes;    /* 0 in a declaration without `groups` */
    uint32_t voters;   /* 0: all of its nodes, or with membership changes the current voters */
    uint32_t quorum;   /* 0: a majority of the voters */
    uint32_t required; /* every quorum includes these, such as a primary that nothing replaces */
    enum leader_count leaders;
    struct duty duties[DUTIES];
};

struct shape {
    struct shape_group groups[SHAPE_GROUPS_MAX];
    uint32_t count; /* 0 if nothing is declared */
    bool has_keys;  /* the file can name the group of a key */

    /* Only a completed shape has the rest. */
    struct compared_nodes { /* those with which a node's state is compared, itself included */
        uint32_t status, indices, digest;
    } compared[NODES_MAX];
    bool guesses_groups;
    bool guesses_shards; /* and it takes nodes that could be replicas for independent ones */
};

static inline uint32_t group_voters(const struct shape_group *g) {
    return g->voters ? g->voters : g->nodes;
}

/* Whether it names nodes or numbers, so that it cannot follow membership changes. */
static inline bool group_is_fixed(const struct shape_group *g) {
    return g->nodes || g->voters || g->quorum || g->required;
}

struct quorum { /* a set meets it with `size` of these nodes, and with all the required ones */
    uint32_t nodes, size, required;
};

/* Returns the least size at which any two sets of the voters share a correct one. Without Byzantine voters, that is a
 * majority; with f of 3f + 1, it is 2f + 1. */
static inline uint32_t quorum_size(uint32_t voters, uint32_t byzantine) {
    return (voters + byzantine) / 2 + 1;
}

static inline struct quorum majority_quorum(uint32_t nodes) {
    return (struct quorum){nodes, quorum_size(mask_count(nodes), 0)};
}

static inline struct quorum group_quorum(const struct shape_group *g) {
    return (struct quorum){group_voters(g), g->quorum ? g->quorum : majority_quorum(group_voters(g)).size, g->required};
}

static inline bool quorum_is_met(struct quorum q, uint32_t set) {
    return mask_count(set & q.nodes) >= q.size && !(q.required & ~set);
}

/* What a system needs in order to serve: each quorum of the list. With an empty list, it needs a quorum of its current
 * voters, which membership changes can alter. So all zero stands for a plain majority. */
struct quorums {
    struct quorum list[SHAPE_GROUPS_MAX + SERVICES_MAX];
    uint32_t count;
    uint32_t byzantine; /* how many of the current voters may be; only with an empty list */
};

/* Returns a quorum for each service, and for each group that the target file declares. `kinds` alone add none: a file
 * that wants its kinds to survive separately must list them in `groups`. */
struct quorums quorums_of_target(const struct shape *declared, const struct services *services, uint32_t nodes,
                                 uint32_t byzantine);
static inline bool quorums_are_plain_majority(const struct quorums *q) {
    return !q->count && !q->byzantine;
}
bool quorums_can_serve(const struct quorums *q, uint32_t voters, uint32_t set);
/* Whether the system must go on, with all its data, after losing these nodes. The others must be able to serve. They
 * must also be a majority of the voters: a store that serves with any one node does not promise that each node has all
 * the data. */
bool quorums_survive(const struct quorums *q, uint32_t voters, uint32_t lost);
uint32_t quorums_indispensable(const struct quorums *q, uint32_t voters); /* the nodes that every quorum includes */
struct quorum quorums_first_unmet(const struct quorums *q, uint32_t voters,
                                  uint32_t set); /* for messages; or all zero */

/* Returns the first group that has the node, or NULL. */
static inline const struct shape_group *group_of_node(const struct shape *s, uint32_t node) {
    for (const struct shape_group *g = s->groups; g < s->groups + s->count; g++)
        if (g->nodes >> node & 1) return g;
    return nullptr;
}

static inline bool shape_has_no_leader(const struct shape *s) {
    for (uint32_t i = 0; i < s->count; i++)
        if (s->groups[i].leaders != LEADERS_NONE) return false;
    return s->count > 0;
}
