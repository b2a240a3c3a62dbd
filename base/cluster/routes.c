/* Finds routes by address and by name, and the nodes that they lead to; see the header. */
#include "base/cluster/routes.h"

#include <netinet/in.h>
#include <stdio.h>
#include <strings.h>

#include "base/cluster/members.h"

const struct service_route *route_at(const struct host_names *names, uint32_t address) {
    for (size_t i = 0; address && has_routes(names) && i < names->routes->count; i++)
        if (names->routes->list[i].address == address) return &names->routes->list[i];
    return nullptr;
}

/* Without a ready pod, kube-proxy uses the draining ones (pkg/proxy/topology.go in Kubernetes). DNS does not. */
uint32_t route_serving(const struct host_names *names, const struct service_route *r) {
    uint32_t nodes = r->nodes & (r->not_ready ? names->table.present : names->table.ready);
    return nodes || !r->address ? nodes : r->nodes & names->table.draining;
}

struct route_choice route_choose(const struct host_names *names, const struct service_route *r, uint8_t protocol,
                                 uint16_t port, struct prng *random) {
    struct route_choice candidates[NODES_MAX];
    uint32_t count = 0, serving = route_serving(names, r);
    for (const struct route_port *p = r->ports; p < r->ports + r->ports_count && !count; p++) {
        if (p->protocol != protocol || p->port != port) continue;
        EACH_PLACE(node, serving)
            if (p->target[node]) candidates[count++] = (struct route_choice){(uint8_t)node, p->target[node]};
    }
    return count ? candidates[prng_below(random, count)] : (struct route_choice){NODE_NONE};
}

struct dns_name route_name(const struct service_route *r) {
    struct dns_name name;
    snprintf(name.text, sizeof name.text, "%s.%s.svc." CLUSTER_DOMAIN, r->name, r->namespace_name);
    return name;
}

bool route_is_subdomain_of(const struct host_names *names, const struct service_route *r, uint8_t node) {
    const char *subdomain = names->routes->subdomain[node];
    return subdomain && strcmp(subdomain, r->name) == 0 &&
           strcmp(names->routes->namespaces[node], r->namespace_name) == 0;
}

struct dns_name route_node_name(const struct host_names *names, const struct service_route *r, uint8_t node) {
    struct address_text dashed = address_text_of(host_names_address(names, node, 0));
    for (char *dot; (dot = strchr(dashed.text, '.'));) *dot = '-';

    struct dns_name name;
    snprintf(name.text, sizeof name.text, "%s.%s.%s.svc." CLUSTER_DOMAIN,
             route_is_subdomain_of(names, r, node) ? names->node[node].hostname : dashed.text, r->name,
             r->namespace_name);
    return name;
}

static const struct route_port *port_named(const struct service_route *r, const char *full_name) {
    for (const struct route_port *p = r->ports; p < r->ports + r->ports_count; p++) {
        struct dns_name own = {""};
        if (!p->name) continue;
        string_append(own.text, sizeof own.text, "_%s._%s.%s", p->name, p->protocol == IPPROTO_TCP ? "tcp" : "udp",
                      route_name(r).text);
        if (strcasecmp(full_name, own.text) == 0) return p;
    }
    return nullptr;
}

struct route_match routes_find(const struct host_names *names, const char *full_name) {
    size_t size = strlen(full_name);
    for (size_t i = 0; i < names->routes->count; i++) {
        const struct service_route *r = &names->routes->list[i];
        struct dns_name own = route_name(r);
        size_t own_size = strlen(own.text);
        if (size < own_size || strcasecmp(full_name + size - own_size, own.text) != 0) continue;

        const struct route_port *port = port_named(r, full_name);
        if (port || size == own_size) return (struct route_match){r, port, r->address, r->nodes};
        uint32_t nodes = 0;
        EACH_PLACE(node, r->nodes)
            if (strcasecmp(full_name, route_node_name(names, r, (uint8_t)node).text) == 0) nodes |= 1u << node;
        if (nodes) return (struct route_match){r, .nodes = nodes};
    }
    return (struct route_match){};
}

struct route_match routes_search(const struct host_names *names, struct bytes name) {
    static const char *const endings[] = {".svc." CLUSTER_DOMAIN, "." CLUSTER_DOMAIN, ""};
    if (!has_routes(names) || name.size >= DNS_NAME_BYTES) return (struct route_match){};

    char full[2 * DNS_NAME_BYTES];
    snprintf(full, sizeof full, "%.*s.%s.svc." CLUSTER_DOMAIN, (int)name.size, (const char *)name.data,
             names->routes->namespaces[ENDPOINTS_MAX]);
    struct route_match found = routes_find(names, full);
    for (size_t i = 0; i < sizeof endings / sizeof *endings && !found.route; i++) {
        snprintf(full, sizeof full, "%.*s%s", (int)name.size, (const char *)name.data, endings[i]);
        found = routes_find(names, full);
    }
    return found;
}
