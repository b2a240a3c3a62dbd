/* The field `routes` of a target file, which stands for the Services of Kubernetes: stable addresses that lead to the
 * ready nodes, and the names of a cluster's DNS. This is what they mean; nemesis/switch carries it out. */
#pragma once

#include "base/cluster/host_names.h"

#define CLUSTER_DOMAIN "cluster.local"
#define DEFAULT_NAMESPACE "default"
#define DNS_LABEL_BYTES_MAX 63u /* RFC 1035 */
#define DNS_NAME_BYTES 256u     /* for any name, with the NUL */

struct route_port {
    const char *name; /* may be NULL */
    uint8_t protocol; /* IPPROTO_TCP or IPPROTO_UDP */
    uint16_t port;
    uint16_t target[NODES_MAX]; /* 0 for a node that lacks the port */
};

struct service_route {
    const char *name, *namespace_name;
    uint32_t address; /* an s_addr; 0 for a headless route */
    bool not_ready;   /* it also leads to nodes that are not ready */
    uint32_t nodes;   /* mask of those that it selects */
    struct route_port *ports;
    size_t ports_count;
};

struct routes {
    struct service_route *list;
    size_t count;
    const char *namespaces[ENDPOINTS_MAX + 1]; /* of each endpoint; those after the nodes have the first route's */
    const char *subdomain[NODES_MAX];          /* each may be NULL */
};

static inline bool has_routes(const struct host_names *names) {
    return names && names->routes;
}

const struct service_route *route_at(const struct host_names *names, uint32_t address); /* or NULL; takes any names */
uint32_t route_serving(const struct host_names *names, const struct service_route *r);  /* the nodes it leads to now */

struct route_choice {
    uint8_t node;  /* NODE_NONE if none serves that port */
    uint16_t port; /* of the node */
};
/* Chooses the node for a new connection to a port of the route's address. */
struct route_choice route_choose(const struct host_names *names, const struct service_route *r, uint8_t protocol,
                                 uint16_t port, struct prng *random);

struct dns_name {
    char text[DNS_NAME_BYTES];
};
/* Returns NAME.NAMESPACE.svc.cluster.local. */
struct dns_name route_name(const struct service_route *r);
/* Returns the node's name below that. It begins with the host name if the route is the node's subdomain, and otherwise
 * with its address, as in 10-77-0-1. */
struct dns_name route_node_name(const struct host_names *names, const struct service_route *r, uint8_t node);
bool route_is_subdomain_of(const struct host_names *names, const struct service_route *r, uint8_t node);

struct route_match {
    const struct service_route *route; /* NULL if the name belongs to none */
    const struct route_port *port;     /* for a name such as _http._tcp.NAME; otherwise NULL */
    uint32_t address;                  /* the route's, if the name leads there; otherwise it leads to `nodes` */
    uint32_t nodes;                    /* mask, whether they serve or not */
};
struct route_match routes_find(const struct host_names *names, const char *full_name); /* in any letter case */
/* The same for a name as the clients write it, such as "web" or "web.shop". Takes any names. */
struct route_match routes_search(const struct host_names *names, struct bytes name);
