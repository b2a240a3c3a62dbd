/* A host without processes, and a driver for its nodes, to test the supervisor. A node serves as soon as it starts. */
#pragma once

#include "harness/worlds/cluster/internal.h"

struct fake_host {
    struct host host;
    uint64_t now_ns, sequence;
    struct heap timers;
    struct fake_node {
        bool runs, paused;
        bool silent;             /* it runs, but does not serve */
        const char *spawn_error; /* NULL: it can be started */
        int spawn_errno;
        bool exited; /* with exit_status, and nobody has noticed yet */
        int exit_status, last_signal;
        uint32_t starts;
    } node[NODES_MAX];
};

/* A cluster of three nodes of this target; `prepare` may change the host before they start. NULL with e set. */
struct cluster *fake_cluster_new(const struct target *target, void (*prepare)(struct fake_host *h), struct error *e);
void fake_cluster_free(struct cluster *c);
struct fake_host *fake_host_of(const struct cluster *c);
void fake_node_exits(struct cluster *c, uint8_t node, int status); /* as of waitpid */
void fake_node_writes(struct cluster *c, uint8_t node, const char *text);
