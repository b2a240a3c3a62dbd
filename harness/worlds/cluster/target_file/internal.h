/* Private to the driver for nodes that a target file describes.
 *   nodes.c           the driver: starts the nodes, reads their state, and passes on the clients' calls
 *   change_members.c  changes the members
 *   prepare.c         runs the commands of `prepare`, and caches their results
 * The pool of calls has a slot for each client, and after them one for each node's changes. */
#pragma once

#include "harness/worlds/cluster/internal.h"

struct target_file_nodes {
    struct third_party_target *file; /* loaded anew for each run, because it holds that run's counters */
    char **settings;
    struct third_party_pool *pool;
    struct target_file_members *members; /* NULL if the file cannot change them */
};

static inline struct target_file_nodes *nodes_of(const struct cluster *c) {
    return c->driver_state;
}

/* change_members.c */
extern const struct driver_members target_file_driver_members;
struct target_file_members *target_file_members_new(void);
void target_file_members_free(struct target_file_members *m);
void target_file_members_on_done(struct cluster *c, uint8_t via, enum third_party_status status, const char *reason,
                                 enum error_kind kind);
void target_file_members_on_timer(struct cluster *c); /* handles the TIMER_CLIENT after that of the last client */

/* prepare.c */
int prepare_and_open_host(struct cluster *c, host_maker *make_host, struct error *e);
/* Prepares a node that joins during the run, on the node itself. Call it in place of each start: it starts the next
 * command and sets `preparing` of the node, or else leaves that false. */
int prepare_joining_node(struct cluster *c, const struct third_party_target *file, uint8_t node, struct error *e);
