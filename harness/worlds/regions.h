/* The regions in which nodes and clients are, and the latencies between them. Clients prefer the nodes of their own
 * region. Clients are numbered region by region; a process belongs to the region of client `process % clients`. */
#pragma once

#include <jansson.h>

#include "history/history.h"
#include "nemesis/fault.h"

#define REGION_NAME_MAX 32

struct regions {
    uint32_t count; /* 0: no regions, and the other members are unused */
    char name[REGIONS_MAX][REGION_NAME_MAX];
    uint8_t of_node[RUN_NODES_MAX];
    uint32_t clients[REGIONS_MAX]; /* the number of clients in each region */
    uint64_t one_way_ns[REGIONS_MAX][REGIONS_MAX];
};

/* Returns the mask of the nodes in the named region, or 0 if the region does not exist or has no nodes. */
uint32_t regions_nodes(const struct regions *r, uint32_t nodes, const char *name);
/* Returns the region of a client process, or 0 if there are no regions. */
uint32_t regions_of_process(const struct regions *r, uint32_t process);
/* Returns the number of endpoints (nemesis/fault.h): one for each node, and one for the clients of each region. */
uint32_t regions_endpoints(const struct regions *r, uint32_t nodes);
uint8_t regions_client_endpoint(const struct regions *r, uint32_t nodes, uint32_t client);
uint64_t regions_one_way_ns(const struct regions *r, uint32_t nodes, uint32_t from, uint32_t to); /* r->count > 0 */
/* Lists all nodes in the order in which a client tries them, nearest first. Among equally near nodes, each client
 * starts with a different one. */
void regions_nearest(const struct regions *r, uint32_t nodes, uint32_t client, uint8_t out[RUN_NODES_MAX]);

/* Returns a JSON list with one object for each region: name, nodes (numbered from 1), clients (a count) and rtt_ms
 * (the round-trip time to each region). */
json_t *regions_json(const struct regions *r, uint32_t nodes);
