/* Looks up the names and addresses of nodes; see the header. */
#include "base/cluster/host_names.h"

#include <arpa/inet.h>
#include <strings.h>

bool is_in_own_network(uint32_t address) {
    return (ntohl(address) ^ OWN_NETWORK) >> (32 - OWN_NETWORK_PREFIX) == 0;
}

struct address_text address_text_of(uint32_t address) {
    struct address_text out;
    inet_ntop(AF_INET, &address, out.text, sizeof out.text);
    return out;
}

uint32_t own_network_address(uint32_t last_byte) {
    return htonl(OWN_NETWORK + last_byte);
}

struct host_names *host_names_dynamic_copy(const struct host_names *names, uint32_t nodes) {
    struct host_names *copy = xcalloc(1, sizeof *copy);
    if (names) memcpy(copy, names, sizeof *copy);
    struct address_table *t = &copy->table;
    t->nodes = nodes;
    for (uint32_t i = 0; i < OWN_ADDRESSES; i++) t->owner[i] = NODE_NONE;
    for (uint8_t node = 0; node < nodes; node++) {
        if (*copy->node[node].addresses) continue;
        t->current[node] = t->previous[node] = t->listed[node] = (uint8_t)(node + 1);
        t->owner[node + 1] = node;
    }
    return copy;
}

static_assert(MOVED_FIRST > ENDPOINTS_MAX + 1 && MOVED_COUNT > NODES_MAX, "a move always finds an address");

void host_names_move(struct host_names *names, uint8_t node, uint8_t heir) {
    struct address_table *t = &names->table;
    uint8_t old = t->current[node], next;
    assert(old && node != heir);
    do next = (uint8_t)(MOVED_FIRST + t->assigned++ % MOVED_COUNT);
    while (t->owner[next] != NODE_NONE && t->current[t->owner[next]] == next);

    for (uint32_t i = 0; i < OWN_ADDRESSES; i++)
        if (t->owner[i] == node) t->owner[i] = NODE_NONE;
    t->owner[old] = heir;
    t->owner[next] = node;
    t->previous[node] = old;
    t->current[node] = next;
    t->moves++;
}

uint32_t host_names_address(const struct host_names *names, uint32_t endpoint, uint32_t i) {
    const struct address_table *t = host_names_moves(names) && endpoint < names->table.nodes ? &names->table : nullptr;
    if (names && endpoint < names->count && *names->node[endpoint].addresses) {
        for (const uint32_t *fixed = names->node[endpoint].addresses; *fixed; fixed++)
            if (i-- == 0) return *fixed;
    } else if (i-- == 0) {
        return own_network_address(t ? t->current[endpoint] : endpoint + 1);
    }

    for (uint32_t left = 0; t && left < OWN_ADDRESSES; left++)
        if (t->owner[left] == endpoint && left != t->current[endpoint] && i-- == 0) return own_network_address(left);
    return 0;
}

bool host_names_has_address(const struct host_names *names, uint32_t endpoint, uint32_t address) {
    if (names && endpoint < names->table.nodes && is_in_own_network(address))
        return names->table.owner[ntohl(address) - OWN_NETWORK] == endpoint;
    for (uint32_t i = 0, own; (own = host_names_address(names, endpoint, i)); i++)
        if (own == address) return true;
    return false;
}

uint32_t host_names_find(const struct host_names *names, struct bytes name) {
    uint32_t nodes = 0;
    for (uint32_t i = 0; names && i < names->count; i++)
        for (const char *at = names->node[i].all; *at++; at += strcspn(at, " "))
            if (strcspn(at, " ") == name.size && strncasecmp(at, (const char *)name.data, name.size) == 0)
                nodes |= 1u << i;
    return nodes;
}

const struct published_port *host_names_published(const struct host_names *names, uint16_t outer) {
    for (uint32_t i = 0; names && i < names->published_count; i++)
        if (names->published[i].outer == outer) return &names->published[i];
    return nullptr;
}
