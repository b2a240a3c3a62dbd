/* Finds the regions of nodes and clients, and the latencies between them. */
#include "harness/worlds/world.h"

static uint32_t sum_of_clients(const struct regions *r) {
    uint32_t sum = 0;
    for (uint32_t i = 0; i < r->count; i++) sum += r->clients[i];
    return sum;
}

uint32_t regions_nodes(const struct regions *r, uint32_t nodes, const char *name) {
    uint32_t mask = 0;
    for (uint32_t i = 0; i < nodes && r->count; i++)
        if (strcmp(r->name[r->of_node[i]], name) == 0) mask |= UINT32_C(1) << i;
    return mask;
}

uint32_t regions_of_process(const struct regions *r, uint32_t process) {
    if (r->count == 0) return 0;
    uint32_t slot = process % sum_of_clients(r), region = 0;
    while (slot >= r->clients[region]) slot -= r->clients[region++];
    return region;
}

uint32_t regions_endpoints(const struct regions *r, uint32_t nodes) {
    return nodes + (r->count ? r->count : 1);
}

uint8_t regions_client_endpoint(const struct regions *r, uint32_t nodes, uint32_t client) {
    if (r->count == 0) return (uint8_t)nodes;
    uint32_t placed = sum_of_clients(r); /* the extra clients follow these, each in the region of its node */
    return (uint8_t)(nodes + (client < placed ? regions_of_process(r, client) : r->of_node[(client - placed) % nodes]));
}

static uint32_t region_of_endpoint(const struct regions *r, uint32_t nodes, uint32_t endpoint) {
    return endpoint < nodes ? r->of_node[endpoint] : endpoint - nodes;
}

uint64_t regions_latency_ns(const struct regions *r, uint32_t nodes, uint32_t from, uint32_t to,
                            uint64_t otherwise_ns) {
    if (r->count == 0) return otherwise_ns;
    return r->one_way_ns[region_of_endpoint(r, nodes, from)][region_of_endpoint(r, nodes, to)];
}

uint8_t regions_own_node(const struct regions *r, uint32_t serving, uint32_t client) {
    uint32_t region = regions_of_process(r, client), count = 0;
    uint8_t nearest[NODES_MAX] = {};
    uint64_t least_ns = UINT64_MAX;
    for (uint8_t node = 0; node < NODES_MAX; node++) {
        if (!(serving >> node & 1)) continue;
        uint64_t distance_ns = r->count ? r->one_way_ns[region][r->of_node[node]] : 0;
        if (distance_ns > least_ns) continue;
        if (distance_ns < least_ns) count = 0;
        least_ns = distance_ns;
        nearest[count++] = node;
    }
    for (uint32_t i = 0; i < region; i++) client -= r->clients[i]; /* so that other regions' clients do not matter */
    return nearest[count ? client % count : 0];
}

void regions_nearest(const struct regions *r, uint32_t nodes, uint32_t client, uint8_t out[NODES_MAX]) {
    uint32_t own = regions_own_node(r, first_nodes(nodes), client);
    for (uint32_t i = 0; i < nodes; i++) out[i] = (uint8_t)((own + i) % nodes);
    if (r->count == 0) return;
    const uint64_t *distance_ns = r->one_way_ns[regions_of_process(r, client)];
    for (uint32_t i = 1; i < nodes; i++) { /* insertion sort keeps equally near nodes in their order */
        uint8_t node = out[i];
        uint32_t at = i;
        for (; at > 0 && distance_ns[r->of_node[out[at - 1]]] > distance_ns[r->of_node[node]]; at--)
            out[at] = out[at - 1];
        out[at] = node;
    }
}

json_t *regions_json(const struct regions *r, uint32_t nodes) {
    json_t *all = json_array();
    for (uint32_t i = 0; i < r->count; i++) {
        json_t *members = json_array(), *rtt_ms = json_array();
        for (uint32_t n = 0; n < nodes; n++)
            if (r->of_node[n] == i) json_array_append_new(members, json_integer((json_int_t)n + 1));
        for (uint32_t to = 0; to < r->count; to++)
            json_array_append_new(rtt_ms, json_real((double)(2 * r->one_way_ns[i][to]) / 1e6));
        json_array_append_new(all, json_pack("{s:s, s:o, s:I, s:o}", "name", r->name[i], "nodes", members, "clients",
                                             (json_int_t)r->clients[i], "rtt_ms", rtt_ms));
    }
    return all;
}
