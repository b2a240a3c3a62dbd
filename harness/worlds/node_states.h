/* The states that third-party nodes have reported during a run. Those of one node and source are in the order in which
 * the node had them. */
#pragma once

#include "base/cluster/node_state.h"

struct node_states {
    struct node_state *list;
    size_t count;
    struct peer_progress *peers;
    size_t peers_count;
    uint64_t dropped;       /* reports for which the list had no room */
    uint64_t cut_lines;     /* log lines whose report breaks off, as after a kill */
    uint64_t unread_lines;  /* those that have the key, but no object that harrow can read */
    char first_unread[208]; /* the first of these */
    char ignored[240];      /* the first field that harrow could not use, and why */
};

/* Returns the mask of the fields that some report has. */
static inline uint32_t states_fields(const struct node_states *all) {
    uint32_t given = 0;
    for (size_t i = 0; i < all->count; i++) given |= all->list[i].given;
    return given;
}
