/* Looks up names for the DNS server. With dynamic names, it also gives the answers that /etc/hosts otherwise has. */
#include "nemesis/switch/lookup.h"

#include <arpa/inet.h>
#include <fnmatch.h>
#include <stdio.h>
#include <strings.h>

#include "base/cluster/members.h"

static const char *hostname_of(const struct host_names *names, uint32_t node, struct node_label *label) {
    snprintf(label->text, sizeof label->text, "n%u", node + 1);
    return node < names->count ? names->node[node].hostname : label->text;
}

/* Each node is also called n1, n2 and so on, unless a service has taken that name. Without routes, a name of Kubernetes
 * such as db.shop.svc.cluster.local stands for its first part, as it does in experiments. */
static uint32_t nodes_named(const struct host_names *names, const char *name) {
    uint32_t nodes = host_names_find(names, bytes_str(name));
    if (!nodes && !has_routes(names) && fnmatch("*.*.svc." CLUSTER_DOMAIN, name, FNM_CASEFOLD) == 0)
        nodes = host_names_find(names, bytes_of(name, strcspn(name, ".")));
    for (uint32_t i = 0; i < names->table.nodes && !nodes; i++) {
        struct node_label numbered;
        snprintf(numbered.text, sizeof numbered.text, "n%u", i + 1);
        if (strcasecmp(name, numbered.text) == 0) nodes = 1u << i;
    }
    return slots_of_pods(names->slots, nodes);
}

/* `column` is one of the address table, or NULL for the current addresses. */
static struct lookup addresses_of(const struct host_names *names, uint32_t nodes, const uint8_t *column) {
    struct lookup out = {nodes ? LOOKUP_FOUND : LOOKUP_FAILED};
    EACH_PLACE(i, nodes)
        out.addresses[out.count++] =
            column && column[i] ? own_network_address(column[i]) : host_names_address(names, i, 0);
    return out;
}

static uint32_t without_dropped(const struct host_names *names, struct faults *all, uint32_t nodes) {
    uint32_t down = nodes & ~names->table.running;
    for (struct active_fault *f = all->list; f < all->list + all->slots; f++) {
        if (!f->id || f->spec.kind != FAULT_KILL || !f->spec.kill.drop_names || !(f->spec.nodes & down)) continue;
        nodes &= ~(f->spec.nodes & down);
        f->evidence.offered++;
        f->evidence.affected++;
    }
    return nodes;
}

/* What a name leads to before any fault. */
struct meaning {
    uint32_t address; /* of a route; otherwise 0 */
    uint32_t nodes;   /* mask */
};

/* As in Kubernetes, a node resolves only routes. harrow's clients and its observer also know services and nodes. */
static struct meaning meaning_of(const struct host_names *names, bool is_node, const char *name) {
    if (!has_routes(names)) return (struct meaning){.nodes = nodes_named(names, name)};
    struct route_match m = is_node ? routes_find(names, name) : routes_search(names, bytes_str(name));
    if (m.route) return (struct meaning){m.address, m.address ? 0 : m.nodes & route_serving(names, m.route)};
    return (struct meaning){.nodes = is_node ? 0 : nodes_named(names, name)};
}

/* Docker's server fails for a name that it cannot pass on. That of a cluster knows that the name does not exist. */
static struct lookup answer_with(const struct host_names *names, struct meaning m, const uint8_t *column) {
    if (m.address) return (struct lookup){LOOKUP_FOUND, 1, {m.address}};
    if (!m.nodes && has_routes(names)) return (struct lookup){LOOKUP_NO_SUCH_NAME};
    return addresses_of(names, m.nodes, column);
}

static bool matches_pattern(const struct fault_spec *spec, const char *name) {
    char patterns[sizeof spec->names], *rest = memcpy(patterns, spec->names, sizeof patterns);
    while (rest)
        if (fnmatch(strsep(&rest, " "), name, FNM_CASEFOLD) == 0) return true;
    return !*spec->names;
}

/* With routes, a program that looks up "db" asks for db.shop.svc.cluster.local. A pattern may match either. */
static bool selects_name(const struct host_names *names, const struct fault_spec *spec, uint8_t asker,
                         const char *name) {
    if (matches_pattern(spec, name)) return true;
    if (!has_routes(names)) return false;

    struct dns_name domain, relative;
    snprintf(domain.text, sizeof domain.text, ".%s.svc." CLUSTER_DOMAIN, names->routes->namespaces[asker]);
    const char *end = strcasestr(name, domain.text);
    if (!end || strlen(end) != strlen(domain.text)) return false;
    snprintf(relative.text, sizeof relative.text, "%.*s", (int)(end - name), name);
    return matches_pattern(spec, relative.text);
}

static struct lookup faulty_answer(const struct host_names *names, const struct fault_spec *spec, struct meaning m) {
    const struct dns_condition *c = &spec->dns;
    if (c->stale) return answer_with(names, m, names->table.previous);
    if (c->address_of) return addresses_of(names, slots_of_pods(names->slots, c->address_of), nullptr);
    if (!c->wrong)
        return (struct lookup){c->hang ? LOOKUP_UNANSWERED : c->nxdomain ? LOOKUP_NO_SUCH_NAME : LOOKUP_FAILED};
    uint32_t address = *spec->address ? inet_addr(spec->address) : own_network_address(NOBODYS_ADDRESS);
    return (struct lookup){LOOKUP_FOUND, 1, {address}};
}

struct lookup lookup_name(const struct host_names *names, struct faults *faults, uint8_t asker, const char *name) {
    bool is_node = asker < names->table.nodes;
    struct meaning m = meaning_of(names, is_node, name);
    if (!host_names_are_dynamic(names) || asker == NODE_NONE) return answer_with(names, m, nullptr);

    /* Docker and Kubernetes write a node's own name to its /etc/hosts, so that name is always right. */
    if (is_node && !has_routes(names) && strcasecmp(name, hostname_of(names, asker, &(struct node_label){""})) == 0)
        return addresses_of(names, 1u << asker, nullptr);

    struct meaning listed = {m.address, without_dropped(names, faults, m.nodes)};
    struct lookup healthy = answer_with(names, listed, names->table.listed);
    if (m.nodes && !healthy.count) healthy.status = LOOKUP_NO_SUCH_NAME;

    /* Of the faults that would change the answer, the latest decides. As with lost frames, all of them count it. */
    struct lookup answer = healthy;
    uint32_t latest = 0;
    for (struct active_fault *f = faults->list; f < faults->list + faults->slots; f++) {
        bool selects_asker = is_node ? f->spec.nodes >> asker & 1 : f->spec.of_clients;
        if (!f->id || f->spec.kind != FAULT_DNS || !selects_asker || !selects_name(names, &f->spec, asker, name))
            continue;
        struct lookup faulty = faulty_answer(names, &f->spec, m);
        f->evidence.offered++;
        if (memcmp(&faulty, &healthy, sizeof faulty) == 0) continue;
        f->evidence.affected++;
        if (f->id < latest) continue;
        latest = f->id;
        answer = faulty;
    }
    return answer;
}

/* Returns the address in a name such as 1.0.77.10.in-addr.arpa as an s_addr, or 0. */
static uint32_t reversed_address(const char *name) {
    struct address_text digits;
    uint32_t address = 0;
    const char *end = strcasestr(name, ".in-addr.arpa");
    if (!end || strcasecmp(end, ".in-addr.arpa") != 0 || end - name >= (ptrdiff_t)sizeof digits.text) return 0;
    snprintf(digits.text, sizeof digits.text, "%.*s", (int)(end - name), name);
    return inet_pton(AF_INET, digits.text, &address) == 1 ? __builtin_bswap32(address) : 0;
}

/* A node has a name below each route that leads to it. That with its host name comes first. */
static struct dns_name name_below_route(const struct host_names *names, uint8_t node) {
    const struct service_route *best = nullptr;
    for (const struct service_route *r = names->routes->list; r < names->routes->list + names->routes->count; r++)
        if (route_serving(names, r) >> node & 1 && (!best || route_is_subdomain_of(names, r, node))) best = r;
    return best ? route_node_name(names, best, node) : (struct dns_name){""};
}

struct dns_name lookup_reverse(const struct host_names *names, const char *name) {
    struct dns_name out = {""};
    uint32_t address = reversed_address(name);
    if (route_at(names, address)) return route_name(route_at(names, address));
    for (uint8_t node = 0; node < names->count || node < names->table.nodes; node++) {
        if (host_names_address(names, node, 0) != address) continue;
        if (has_routes(names)) return name_below_route(names, node);
        snprintf(out.text, sizeof out.text, "%s", hostname_of(names, node, &(struct node_label){""}));
    }
    return out;
}
