/* Gives the confinement of an endpoint its host name, /etc/hosts and /etc/resolv.conf; see endpoints.h. */
#include "nemesis/switch/endpoints.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/cluster/members.h"
#include "base/cluster/routes.h"

/* Ends a line of /etc/hosts with one of harrow's own names, unless a service has taken it. */
static void end_hosts_line(const struct network *n, const char *name, struct buffer *hosts) {
    if (!host_names_find(n->names, bytes_str(name))) buffer_printf(hosts, " %s", name);
    buffer_printf(hosts, "\n");
}

/* Appends the names of a node, except those that it shares with others. As under Docker, only DNS has these, and
 * shuffles their addresses. But replicas may share a host name, which must lead each of them to itself. Returns whether
 * it has left out a name. */
static bool add_unique_names(const struct host_names *names, uint32_t node, bool is_own, struct buffer *hosts) {
    bool has_shared = false;
    for (const char *at = names->node[node].all; *at++; at += strcspn(at, " ")) {
        struct bytes name = bytes_of(at, strcspn(at, " "));
        bool is_shared = mask_count(host_names_find(names, name)) > 1;
        has_shared |= is_shared;
        if (!is_shared || (is_own && bytes_equal(name, bytes_str(names->node[node].hostname))))
            buffer_printf(hosts, " %.*s", (int)name.size, at);
    }
    return has_shared;
}

/* Returns whether some names are only in DNS. The endpoint's own line comes first. */
static bool add_node_lines(const struct network *n, uint32_t nodes, uint32_t endpoint, bool is_named,
                           struct buffer *hosts) {
    bool needs_dns = host_names_are_dynamic(n->names);
    for (uint32_t line = 0; line < nodes && !host_names_are_dynamic(n->names); line++) {
        uint32_t i = is_named ? (endpoint + line) % nodes : line;
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        buffer_printf(hosts, "%s", n->address[i]);
        if (n->names && i < n->names->count) needs_dns |= add_unique_names(n->names, i, i == endpoint, hosts);
        end_hosts_line(n, name, hosts);
    }
    return needs_dns;
}

/* Returns the /etc/hosts of a node with routes, which the caller frees. As in a pod, it has only its own name. */
static char *hosts_of_pod(const struct host_names *names, uint32_t node) {
    const struct named_host *own = &names->node[node];
    const char *subdomain = names->routes->subdomain[node];
    struct buffer hosts = {};
    buffer_printf(&hosts, "127.0.0.1 localhost\n%s", address_text_of(host_names_address(names, node, 0)).text);
    if (subdomain)
        buffer_printf(&hosts, " %s.%s.%s.svc." CLUSTER_DOMAIN, own->hostname, subdomain,
                      names->routes->namespaces[node]);
    buffer_printf(&hosts, " %s\n%s", own->hostname, own->extra_hosts);
    return buffer_text(&hosts);
}

struct confinement *network_confine(const struct network *n, uint32_t nodes, uint32_t endpoint, struct error *e) {
    const char *client = host_names_find(n->names, bytes_str("client")) ? "harrow-client" : "client";
    const struct named_host *own =
        n->names && endpoint < nodes && endpoint < n->names->count ? &n->names->node[endpoint] : nullptr;
    struct buffer hosts = {};
    buffer_printf(&hosts, "%s127.0.0.1 localhost", own ? own->extra_hosts : "");
    end_hosts_line(n, "harrow", &hosts);
    bool needs_dns = add_node_lines(n, nodes, endpoint, own != nullptr, &hosts);
    if (nodes < n->endpoints) buffer_printf(&hosts, "%s %s\n", n->address[nodes], client);

    char *pod_hosts = own && has_routes(n->names) ? hosts_of_pod(n->names, endpoint) : nullptr, *search = nullptr;
    if (has_routes(n->names))
        search =
            xformat("search %s.svc." CLUSTER_DOMAIN " svc." CLUSTER_DOMAIN " " CLUSTER_DOMAIN "\noptions ndots:5\n",
                    n->names->routes->namespaces[endpoint]);

    char name[16];
    snprintf(name, sizeof name, "n%u", endpoint + 1);
    const char *hostname = own ? own->hostname : endpoint < nodes ? name : client;
    struct confinement_options o = {hostname, pod_hosts ? pod_hosts : (const char *)hosts.data, n->endpoint[endpoint],
                                    .needs_dns = needs_dns, .resolver_options = search};
    struct confinement *c = confinement_new(&o, e);
    buffer_free(&hosts);
    free(pod_hosts);
    free(search);
    return c;
}

int network_update_hosts_file(const struct host_names *names, uint8_t node, struct confinement *c, struct error *e) {
    if (!has_routes(names)) return 0;
    char *hosts = hosts_of_pod(names, node);
    int failed = confinement_set_hosts(c, hosts, e);
    free(hosts);
    return failed;
}
