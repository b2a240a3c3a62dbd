/* Reads the field `routes` of a target file into the structs of base/cluster/routes.h. */
#include "targets/runtime/internal.h"

#include <arpa/inet.h>
#include <math.h>
#include <strings.h>

#include "base/cluster/members.h"
#include "base/cluster/routes.h"

#define ROUTES_MAX 256u     /* each node gets a neighbour entry for each address, and a lookup tries every route */
#define ROUTE_PORTS_MAX 64u /* of one route; its SRV records have to fit into one DNS message */

struct given_target {
    const char *name; /* of a service or a node */
    uint16_t port;
};

struct given_port {
    const char *name;
    uint8_t protocol; /* an index into protocol_names */
    uint16_t port;
    struct given_targets {
        uint16_t common;              /* 0 unless `target` is a number */
        struct given_target *by_name; /* NULL unless it is a table */
    } target;
};

struct given_route {
    const char *name, *namespace_name, *address;
    bool not_ready;
    const char **to;
    struct given_port *ports;
    size_t ports_count;
};

struct given_routes {
    struct given_route *list;
    size_t list_count;
};

#define PORT_RANGE .low = 1, .high = UINT16_MAX

static void read_port_target(const struct schema_reader *r, void *targets) {
    static const struct schema_field item = {nullptr, SCHEMA_INTEGER, SCHEMA_AT(struct given_target, port), PORT_RANGE};
    static const struct schema_field number = {nullptr, SCHEMA_INTEGER, SCHEMA_AT(struct given_targets, common),
                                               PORT_RANGE};
    static const struct schema_field table = {nullptr, SCHEMA_MAP, SCHEMA_ITEMS(struct given_targets, by_name),
                                              .item = &item};
    schema_read_value(r, lua_istable(r->L, -1) ? &table : &number, targets);
}

static const char *const protocol_names[] = {"tcp", "udp", nullptr};

/*| @type RoutePort [applications/service-details]
 *| A port of a route.
 *| @option port integer = required -- the port at the route's address
 *| @option protocol "tcp"|"udp" = "tcp" -- its protocol
 *| @option target integer|table<string, integer> = the same as `port` -- the port of the nodes. A table has one for
 *|   each service or node, and the nodes that it lacks get no connections
 *| @option name string -- gives it SRV records, as in `_http._tcp.web.default.svc.cluster.local` */
static const struct schema_field port_fields[] = {
    {"name", SCHEMA_STRING, SCHEMA_AT(struct given_port, name)},
    {"protocol", SCHEMA_CHOICE, SCHEMA_AT(struct given_port, protocol), .choices = protocol_names},
    {"port", SCHEMA_INTEGER, SCHEMA_AT(struct given_port, port), PORT_RANGE, .required = true},
    {"target", SCHEMA_ANY, SCHEMA_AT(struct given_port, target), .read = read_port_target},
    {},
};
static const struct schema_field port_item = {nullptr, SCHEMA_TABLE, .fields = port_fields};

/*| @type Route [applications/service-details]
 *| A name, and usually a stable address, for the ready nodes of some services, like a Service of Kubernetes.
 *|
 *| Each TCP connection to the address goes to one ready node, which the seed chooses, and stays with it. The datagrams
 *| of a UDP socket stay with one node while that is ready, or until they pause for 30 s. Without a ready node, or at
 *| another port, the address refuses them. Faults act on the link to the chosen node, and see its port.
 *| @option name string = required -- it resolves as `NAME.NAMESPACE.svc.cluster.local`; see `harrow help cluster-dns`
 *| @option namespace string = "default" -- the second part of that name
 *| @option address string -- an IPv4 address outside 10.77.0.0/24. Without one, the route is headless: its name
 *|   resolves to the nodes
 *| @option to string[] -- the services or single nodes that it leads to
 *| @option ports RoutePort[] -- up to 64 ports
 *| @option not_ready boolean = false -- it also leads to the nodes that run, but are not ready */
static const struct schema_field route_fields[] = {
    {"name", SCHEMA_STRING, SCHEMA_AT(struct given_route, name), .required = true},
    {"namespace", SCHEMA_STRING, SCHEMA_AT(struct given_route, namespace_name)},
    {"address", SCHEMA_STRING, SCHEMA_AT(struct given_route, address)},
    {"not_ready", SCHEMA_BOOLEAN, SCHEMA_AT(struct given_route, not_ready)},
    {"to", SCHEMA_LIST, SCHEMA_ITEMS(struct given_route, to), .item = &word_item, .high = INFINITY},
    {"ports", SCHEMA_LIST, SCHEMA_COUNTED_ITEMS(struct given_route, ports), .item = &port_item,
     .high = ROUTE_PORTS_MAX},
    {},
};
static const struct schema_field route_item = {nullptr, SCHEMA_TABLE, .fields = route_fields};

/* `owner` and `what` go into the error message. Returns the label. */
static const char *check_label(const struct schema_reader *r, const char *owner, const char *what, const char *label) {
    size_t size = strspn(label, "abcdefghijklmnopqrstuvwxyz0123456789-");
    if (!size || label[size] || size > DNS_LABEL_BYTES_MAX)
        schema_fail(r, "routes", "%s: the %s \"%s\" must have 1 to %u lower-case letters, digits and '-'", owner, what,
                    label, DNS_LABEL_BYTES_MAX);
    return label;
}

static uint32_t nodes_named(const struct schema_reader *r, const struct services *all, const char *owner,
                            const char *name) {
    uint32_t nodes = 0;
    for (uint32_t node = 0; service_of_node(all, node); node++)
        if (strcmp(service_of_node(all, node)->name, name) == 0 ||
            strcmp(services_node_name(all, node).text, name) == 0)
            nodes |= 1u << node;
    if (!nodes) schema_fail(r, "routes", "%s: no service or node is called \"%s\"", owner, name);
    return nodes;
}

static uint32_t read_address(const struct schema_reader *r, const struct host_names *names, const char *owner,
                             const char *text) {
    uint32_t address = 0;
    uint32_t first_byte = inet_pton(AF_INET, text, &address) == 1 ? ntohl(address) >> 24 : 0;
    if (first_byte == 0 || first_byte == IN_LOOPBACKNET || ntohl(address) >= INADDR_UNSPEC_GROUP ||
        is_in_own_network(address))
        schema_fail(r, "routes", "%s: \"%s\" cannot be its address; use one outside 10.77.0.0/24, such as 10.96.0.11",
                    owner, text);

    const struct service_route *other = route_at(names, address);
    if (other) schema_fail(r, "routes", "%s: the route %s already has the address %s", owner, other->name, text);
    for (uint32_t node = 0; node < names->count; node++)
        if (host_names_has_address(names, node, address))
            schema_fail(r, "routes", "%s: %s already has the address %s", owner, names->node[node].hostname, text);
    return address;
}

static void add_port(const struct schema_reader *r, const struct services *all, const char *owner,
                     const struct given_port *given, struct service_route *route) {
    struct route_port port = {given->name, given->protocol ? IPPROTO_UDP : IPPROTO_TCP, given->port};
    if (port.name) check_label(r, owner, "port name", port.name);
    for (const struct route_port *old = route->ports; old < route->ports + route->ports_count; old++) {
        if (old->protocol == port.protocol && old->port == port.port)
            schema_fail(r, "routes", "%s: it has the port %u twice", owner, port.port);
        if (old->name && port.name && strcmp(old->name, port.name) == 0)
            schema_fail(r, "routes", "%s: two ports are called %s", owner, port.name);
    }

    for (uint32_t node = 0; node < NODES_MAX && !given->target.by_name; node++)
        port.target[node] = given->target.common ? given->target.common : port.port;
    for (const struct given_target *t = given->target.by_name; t && t->name; t++) {
        uint32_t nodes = nodes_named(r, all, owner, t->name);
        EACH_PLACE(node, nodes) port.target[node] = t->port;
    }
    route->ports[route->ports_count++] = port;
}

static void add_route(const struct schema_reader *r, const struct third_party_target *t,
                      const struct given_route *given, struct routes *all) {
    const char *owner = lua_pushfstring(r->L, "route %s", given->name);
    struct service_route route = {
        .name = check_label(r, "routes", "name", given->name),
        .namespace_name =
            check_label(r, owner, "namespace", given->namespace_name ? given->namespace_name : DEFAULT_NAMESPACE),
        .not_ready = given->not_ready,
        .ports = arena_alloc(r->memory, (given->ports_count + 1) * sizeof *route.ports)};
    for (const struct service_route *old = all->list; old < all->list + all->count; old++)
        if (strcmp(old->name, route.name) == 0 && strcmp(old->namespace_name, route.namespace_name) == 0)
            schema_fail(r, "routes", "%s: the namespace %s has two routes of this name", owner, route.namespace_name);

    if (given->address) route.address = read_address(r, t->names, owner, given->address);
    for (const char **name = given->to; name && *name; name++)
        route.nodes |= nodes_named(r, &t->services, owner, *name);
    for (size_t i = 0; i < given->ports_count; i++) add_port(r, &t->services, owner, &given->ports[i], &route);
    all->list[all->count++] = route;
    lua_pop(r->L, 1);
}

static void place_endpoints(const struct schema_reader *r, const struct third_party_target *t, struct routes *all) {
    for (uint32_t i = 0; i <= ENDPOINTS_MAX; i++)
        all->namespaces[i] = all->count ? all->list[0].namespace_name : DEFAULT_NAMESPACE;
    for (uint32_t node = 0; node < t->names->count; node++, lua_pop(r->L, 1)) {
        const struct third_party_service *s = third_party_service_of(t, node);
        const char *owner = lua_pushfstring(r->L, "service %s", service_of_node(&t->services, node)->name);
        all->namespaces[node] =
            s->pod_namespace ? check_label(r, owner, "namespace", s->pod_namespace) : DEFAULT_NAMESPACE;
        if (s->subdomain) all->subdomain[node] = check_label(r, owner, "subdomain", s->subdomain);
    }
}

void routes_read(const struct schema_reader *r, struct third_party_target *t) {
    static const struct schema_field row = {nullptr, SCHEMA_LIST, SCHEMA_COUNTED_ITEMS(struct given_routes, list),
                                            .item = &route_item, .high = ROUTES_MAX};
    if (lua_getfield(r->L, -1, "routes") == LUA_TNIL) {
        lua_pop(r->L, 1);
        return;
    }
    if (!t->services.count) schema_fail(r, "routes", "routes lead to services, so the file needs `services`");

    struct given_routes given = {};
    struct schema_reader nested = *r;
    nested.path = &(struct schema_path){.name = "routes"};
    nested.name = nested.field = "routes";
    schema_read_value(&nested, &row, &given);
    lua_pop(r->L, 1);

    struct routes *all = arena_alloc(r->memory, sizeof *all);
    *all = (struct routes){arena_alloc(r->memory, (given.list_count + 1) * sizeof *all->list)};
    t->names->routes = all;
    for (size_t i = 0; i < given.list_count; i++) add_route(r, t, &given.list[i], all);
    place_endpoints(r, t, all);
}
