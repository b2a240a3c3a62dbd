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
enum role : uint8_t {
    ROLE_FOLLOWER,
    ROLE_CANDIDATE,
    ROLE_LEADER,
    ROLE_PEER /* of a protocol without a leader */,
    ROLES
};
enum read_mode { READ_LOG, READ_INDEX, READ_LEASE, READ_LOCAL, READ_MODES };
extern const char *const read_mode_names[READ_MODES];

enum world_kind : uint8_t { WORLD_SIM, WORLD_LOCAL, WORLD_KINDS }; /* the values of --world; the default is first */
extern const char *const world_names[WORLD_KINDS];
enum world_kind world_named(const char *name); /* WORLD_KINDS if there is none; NULL stands for the default */
/* A run cannot be repeated, and its nodes are processes that need a folder. */
static inline bool world_is_real_time(enum world_kind world) {
    return world == WORLD_LOCAL;
}
