/* The shape of a system: its groups of replicas, and what each of them owes. A target file declares it, and
 * harness/run/judge/shape.h completes what the file leaves out. Sets of nodes are masks. */
#pragma once

#include "base/cluster/members.h"

#define SHAPE_GROUPS_MAX MEMBERS_MAX
#define GROUP_NAME_BYTES 32

/* These numbers are stored with a run. */
enum leader_count { LEADERS_UNSTATED, LEADERS_NONE, LEADERS_ONE, LEADERS_ANY };

struct duty { /* who must serve a class of requests */
    bool is_declared;
    uint32_t nodes;      /* each of these; 0: any one node */
    uint32_t may_refuse; /* in a guess: how many of them need not */
};
enum { DUTIES = 3 }; /* reads, writes and other requests */

struct shape_group {
    char name[GROUP_NAME_BYTES];
    uint32_t nodes;  /* 0 in a declaration without `groups` */
    uint32_t voters; /* 0: all of its nodes, or with membership changes the current voters */
    uint32_t quorum; /* 0: a majority of the voters */
    uint8_t leaders; /* enum leader_count */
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

static inline uint32_t group_quorum(const struct shape_group *g) {
    return g->quorum ? g->quorum : mask_count(group_voters(g)) / 2 + 1;
}

/* Returns the first group that has the node, or NULL. */
static inline const struct shape_group *group_of_node(const struct shape *s, uint32_t node) {
    for (const struct shape_group *g = s->groups; g < s->groups + s->count; g++)
        if (g->nodes >> node & 1) return g;
    return NULL;
}

static inline bool shape_has_no_leader(const struct shape *s) {
    for (uint32_t i = 0; i < s->count; i++)
        if (s->groups[i].leaders != LEADERS_NONE) return false;
    return s->count > 0;
}
