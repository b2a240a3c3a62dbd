/* What every layer knows about a cluster. Nodes are numbered from 0, and printed as n1, n2, and so on. */
#pragma once

#include "base/base.h"

/* The endpoints of a run are its nodes, and then the clients of each region. A set of them is a 32-bit mask. */
#define ENDPOINTS_MAX 30
#define REGIONS_MAX 15
#define NODES_MAX (ENDPOINTS_MAX - 1) /* the size of every array by node; the clients need one endpoint */
#define NODE_NONE UINT8_MAX

/* How many nodes a ballot or an encoded configuration can name. Input is checked against it; arrays use NODES_MAX. */
#define MEMBERS_MAX 15

static inline uint32_t first_nodes(uint32_t count) { /* returns their mask */
    return (uint32_t)((UINT64_C(1) << count) - 1);
}

/* Recordings, status messages and traces contain these numbers. */
enum role { ROLE_FOLLOWER, ROLE_CANDIDATE, ROLE_LEADER, ROLE_PEER /* of a protocol without a leader */, ROLES };
enum read_mode { READ_LOG, READ_INDEX, READ_LEASE, READ_LOCAL, READ_MODES };
extern const char *const read_mode_names[READ_MODES];

struct world_kind { /* a value of --world */
    const char *name;
    bool real_time; /* a run cannot be repeated, and its nodes are processes that need a folder */
};
extern const struct world_kind world_kinds[];               /* the default is first; the last has no name */
const struct world_kind *world_kind_find(const char *name); /* NULL if unknown */
bool world_is_real_time(const char *name);                  /* false for NULL, which stands for the default */
