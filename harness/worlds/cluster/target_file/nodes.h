/* Private to the driver for nodes that a target file describes: file_nodes.c, and file_members.c for the changes of
 * members. The pool of calls has a slot for each client, and after them one for each node's changes. */
#pragma once

#include "harness/worlds/cluster/internal.h"
#include "harness/worlds/cluster/target_file/clients.h"

struct file_members;
struct file_nodes {
    struct third_party_target *file; /* loaded anew for each run, because it holds that run's counters */
    char **settings;
    struct third_party_pool *pool;
    struct third_party_clients clients;
    struct file_members *members; /* NULL if the file cannot change them */
};

static inline struct file_nodes *nodes_of(const struct cluster *c) {
    return c->driver_state;
}

extern const struct driver_members file_driver_members;
struct file_members *file_members_new(void);
void file_members_free(struct file_members *m);
void file_members_on_done(struct cluster *c, uint8_t via, enum third_party_status status, const char *reason,
                          enum error_kind kind);
void file_members_on_timer(struct cluster *c); /* handles the TIMER_CLIENT after that of the last client */
