/* The resource limits of harrow, and those of the programs that it tests. See `harrow help node-limits`. */
#pragma once

#include "base/base.h"

/* Raises the soft limits that harrow itself depends on, as far as the hard limits allow. Call it first in main. */
void resources_raise(void);
/* Undoes resources_raise, before an exec of the user's own command. */
void resources_restore(void);

/* Returns whether a hard limit is lower than a node's, and names the worst one and the cure in `why`. */
bool resources_are_low(struct error *why);
/* The same for the limits that can end a correct program. */
bool resources_may_be_fatal(struct error *why);

struct memory_left {
    uint64_t bytes;      /* how much more this process can use, without swap; UINT64_MAX if that is unknown */
    const char *limit;   /* the tightest one, such as "ulimit -v" */
    bool counts_files;   /* files in a tmpfs count towards that limit */
    uint64_t data_bytes; /* what this process has allocated; 0 if that is unknown */
};
/* Reads the files in /proc and /sys below `root`, which is "" except in tests. */
struct memory_left resources_memory_left(const char *root);

#define NODE_UMASK 022
/* The limit of a node on processes and on pending signals. Linux counts these for all workers together, so a simulated
 * node is only told this number, and really has the hard limit. */
#define NODE_PER_USER_MAX 8192u

/* Gives the calling process the limits and the umask of a node. Safe between fork and exec. */
int resources_set_for_node(bool simulated);
bool resource_is_per_user(uint64_t id); /* takes RLIMIT_NPROC and the like */
