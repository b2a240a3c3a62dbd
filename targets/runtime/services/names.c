/* Works out the host names, fixed addresses and published ports of the nodes of a service, from its fields. */
#include "targets/runtime/internal.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* A name goes into /etc/hosts and into a certificate, where other characters have a meaning. */
static void check_name(const struct schema_reader *r, const char *field, const char *name) {
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");
    if (!size || name[size])
        schema_fail(r, field, "%s: \"%s\" is not a host name; use letters, digits, '-', '_' and '.'", field, name);
}

static void add_name(const struct schema_reader *r, const char *field, const char *name, struct host_names *all,
                     uint32_t node) {
    struct named_host *host = &all->node[node];
    check_name(r, field, name);
    if (strcasecmp(name, "localhost") == 0 || host_names_find(all, bytes_str(name)) >> node & 1) return;
    if (strlen(host->all) + 1 + strlen(name) >= sizeof host->all)
        schema_fail(r, field, "%s: the names of a node must have fewer than %zu bytes together", field,
                    sizeof host->all);
    string_append(host->all, sizeof host->all, " %s", name);
}

static void add_address(const struct schema_reader *r, const char *text, struct host_names *all, uint32_t node,
                        size_t i) {
    uint32_t address = 0;
    uint32_t first_byte = inet_pton(AF_INET, text, &address) == 1 ? ntohl(address) >> 24 : 0;
    if (first_byte == 0 || first_byte == IN_LOOPBACKNET || ntohl(address) >= INADDR_UNSPEC_GROUP)
        schema_fail(r, "addresses", "\"%s\" cannot be the IPv4 address of a node; use one such as 172.20.0.5", text);
    if (is_in_own_network(address))
        schema_fail(r, "addresses", "the address %s is in 10.77.0.0/24, which harrow uses; choose another subnet",
                    text);
    if (i == FIXED_ADDRESSES_MAX) schema_fail(r, "addresses", "a node has at most %u addresses", FIXED_ADDRESSES_MAX);
    for (uint32_t other = 0; other <= node; other++)
        if (host_names_has_address(all, other, address))
            schema_fail(r, "addresses", "%s already has the address %s", all->node[other].hostname, text);
    all->node[node].addresses[i] = address;
}

static void add_extra_host(const struct schema_reader *r, const char *name, const char *address,
                           struct named_host *host) {
    struct in6_addr parsed;
    check_name(r, "hosts", name);
    if (inet_pton(AF_INET, address, &parsed) != 1 && inet_pton(AF_INET6, address, &parsed) != 1)
        schema_fail(r, "hosts", "the host %s needs an IP address, not \"%s\"", name, address);
    string_append(host->extra_hosts, sizeof host->extra_hosts, "%s %s\n", address, name);
    if (strlen(host->extra_hosts) == sizeof host->extra_hosts - 1)
        schema_fail(r, "hosts", "its extra hosts must have fewer than %zu bytes together", sizeof host->extra_hosts);
}

/* Returns 0 unless the text begins with a port number. */
static uint16_t read_port(const char *text, char **end) {
    unsigned long port = strtoul(text, end, 10);
    return port <= UINT16_MAX ? (uint16_t)port : 0;
}

static void add_published_port(const struct schema_reader *r, const char *text, struct host_names *all, uint32_t node) {
    char *rest;
    struct published_port port = {read_port(text, &rest), .node = (uint8_t)node};
    port.inner = *rest == ':' ? read_port(rest + 1, &rest) : port.outer;
    if (!port.outer || !port.inner || *rest)
        schema_fail(r, "publish", "publish: expected ports such as \"8080:80\", not \"%s\"", text);

    const struct published_port *old = host_names_published(all, port.outer);
    if (old && old->node == port.node && old->inner == port.inner) return; /* as for 127.0.0.1 and ::1 */
    if (old) schema_fail(r, "publish", "%s already publishes the port %u", all->node[old->node].hostname, port.outer);
    if (all->published_count == PUBLISHED_PORTS_MAX)
        schema_fail(r, "publish", "together, the services can publish at most %u ports", PUBLISHED_PORTS_MAX);
    all->published[all->published_count++] = port;
}

void service_names_read(const struct schema_reader *r, struct third_party_target *t, uint32_t node) {
    const struct service *service = service_of_node(&t->services, node);
    const struct third_party_service *given = third_party_service_of(t, node);
    int count = __builtin_popcount(service->nodes), number = (int)node - __builtin_ctz(service->nodes) + 1;
    if (!t->names) t->names = memset(arena_alloc(r->memory, sizeof *t->names), 0, sizeof *t->names);
    assert(node == t->names->count);
    struct named_host *host = &t->names->node[t->names->count++];

    struct node_label name = services_node_name(&t->services, node);
    const char *hostname = given->hostname ? given->hostname : name.text;
    if ((size_t)snprintf(host->hostname, sizeof host->hostname, "%s", hostname) >= sizeof host->hostname)
        schema_fail(r, "hostname", "hostname can have at most %zu bytes", sizeof host->hostname - 1);
    add_name(r, "hostname", hostname, t->names, node);
    add_name(r, "name", name.text, t->names, node);
    add_name(r, "name", service->name, t->names, node);
    for (const char **alias = given->aliases; alias && *alias; alias++, lua_pop(r->L, 1)) {
        const char *numbered = lua_pushfstring(r->L, "%s-%d", *alias, number - service->from_zero);
        add_name(r, "aliases", *alias, t->names, node);
        if (count > 1 || service->from_zero) add_name(r, "aliases", numbered, t->names, node);
    }
    for (const struct third_party_text *extra = given->hosts; extra && extra->name; extra++)
        add_extra_host(r, extra->name, (const char *)extra->text.data, host);

    for (const char **port = given->publish; number == 1 && port && *port; port++)
        add_published_port(r, *port, t->names, node);

    /* The nodes take the addresses in turn. */
    int i = 0;
    for (; given->addresses && given->addresses[i]; i++)
        if (i % count == number - 1) add_address(r, given->addresses[i], t->names, node, (size_t)(i / count));
    if (i % count) schema_fail(r, "addresses", "each of its %d nodes needs a fixed address of its own", count);
}

const struct host_names *third_party_host_names(const struct third_party_target *t) {
    return t->names;
}

struct address_text third_party_address(const struct third_party_cluster *c, uint32_t node) {
    struct address_text first;
    node = slot_of_pod(host_names_slots(c->names), node);
    if (host_names_moves(c->names)) return address_text_of(host_names_address(c->names, node, 0));
    snprintf(first.text, sizeof first.text, "%.15s", c->nodes[node].address);
    return first;
}
