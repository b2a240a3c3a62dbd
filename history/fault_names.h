/* What people call a fault, and the nodes that it hit. All reports and tables take these words from here.
 *
 * `slots` counts the nodes with the spare slots. A text may hold any bytes of the scenario's names. */
#pragma once

#include "history/history.h"

/* Appends the name of one fault: "n4 cut off", "n2 killed", "lost replies from db to app-1". */
void fault_print_name(const struct history *h, const struct fault_record *f, uint32_t slots, struct buffer *out);

/* A fault of links hits the nodes that have the most of them: an isolated node, or the smaller side of a partition. */
uint32_t fault_nodes_hit(const struct fault_record *f, uint32_t slots);
/* Returns the smaller side if the fault's links connect two sides in both directions, and otherwise 0. */
uint32_t fault_smaller_side(const struct fault_record *f, uint32_t slots);

/* Returns the leader of each service when the fault began: the node elected last, unless it has stepped down or
 * stopped. Call it for the faults in their order, with one `seen` that starts as zero. */
struct leaders_seen {
    uint32_t samples, mask;
};
uint32_t leaders_before(const struct history *h, const struct fault_record *f, struct leaders_seen *seen);

/* Divides some nodes by their roles. A node is a follower if another node of its service leads. A node of a service
 * without a leader has no role, and neither has the only node of a service. */
struct node_roles {
    uint32_t leaders, followers;
};
struct node_roles node_roles_of(uint32_t nodes, uint32_t leaders);

/* The roles of the nodes that a fault hit. A fault of all links is aimed at no role. */
struct node_roles fault_roles(const struct fault_record *f, uint32_t slots, uint32_t leaders);
/* Appends them to the fault's name, as in " (the leader)", if they are known. */
void fault_print_roles(const struct fault_record *f, uint32_t slots, uint32_t leaders, struct buffer *out);
