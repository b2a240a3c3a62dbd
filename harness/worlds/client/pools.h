/* The clients of one region that have the same own node form a pool, like the connections of one application. A pool
 * shares its route, which is the node to ask first. So a client that is rarely used knows what the busy ones know, and
 * the number of clients does not change what a request costs. All targets use this. */
#pragma once

#include "harness/worlds/world.h"

struct pool_member {
    struct client_pool *pool;
    struct pool_member *next;
    uint32_t client, rank; /* its number in the world, and in the pool */
};

struct pool_route {
    uint8_t node;
    bool hinted;                  /* another node has named it as the leader */
    bool is_starting;             /* the run has regions, and no request on this route has been served yet */
    uint8_t returns;              /* to the own node, since that last served a request */
    uint64_t left_ns;             /* the start of the operation that last changed the node */
    uint64_t retry_ns;            /* when to try the own node again, even if no fault of it ends */
    uint64_t returned_ns;         /* what operations from before this time find out is outdated */
    struct pool_member *prepared; /* the last member that route_next_spare has returned, or NULL */
};

struct client_pool {
    struct pool_route route, reads; /* the second is used if reads and writes go to different nodes */
    struct pool_route local;        /* for what every node serves, so that writes do not draw it to the leader */
    struct pool_member *first, *last;
    uint8_t endpoint;
    bool has_written;
};

struct client_pools { /* all zero: no client has joined */
    struct client_pool of[REGIONS_MAX][NODES_MAX];
};

/* Clients join in the order of their numbers. An extra client joins no pool, since it never chooses a node. */
void pools_join(struct client_pools *all, const struct world_config *c, struct pool_member *m, uint32_t client,
                uint8_t home);

/* Moves the route back to the own node if that has recovered. Call it before each operation that uses the route. */
void route_try_home(struct pool_route *r, const struct world *w, uint8_t endpoint, uint8_t home);
/* These two report what an operation that began at started_ns has found: it has left a node, or was served by one. */
void route_left(struct pool_route *r, const struct world *w, uint64_t started_ns, uint8_t from, uint8_t to,
                bool hinted);
void route_served(struct pool_route *r, const struct world *w, uint64_t started_ns, uint8_t node, uint8_t home,
                  bool hinted);

/* After `served` has got an answer, returns the members that should be connected by now, one in each call, and then
 * NULL. A member is returned again only if the route has changed, or `prepared` was cleared. */
struct pool_member *route_next_spare(struct pool_route *r, const struct pool_member *served);

/* Returns the mask of the nodes that a partition separates from every majority, or from the leader of one. */
uint32_t nodes_cut_off(const struct world *w);
/* Whether no partition separates the node from these clients. */
bool node_is_reachable(const struct world *w, uint8_t endpoint, uint8_t node);
