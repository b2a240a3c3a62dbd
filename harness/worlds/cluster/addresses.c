/* Moves nodes to new addresses, and lets their names follow. The host's address table (base/cluster/host_names.h) is
 * the only record of that: the network, the DNS servers and the target file all read it. */
#include "harness/worlds/cluster/internal.h"

#include <arpa/inet.h>

#include "base/cluster/routes.h"
#include "nemesis/switch/endpoints.h"

#define ROUTES_POLL_NS (20 * NS_PER_MS) /* in real time, where the threads that poll the nodes cause no event */

static int check_lookup_fault(const struct fault_spec *spec, struct error *e) {
    const struct dns_condition *d = &spec->dns;
    if (d->nxdomain + d->hang + d->stale + d->wrong > 1)
        return error_set(e, "one fault can have only one of nxdomain, hang, stale and wrong");
    if ((*spec->address != 0) + (d->address_of != 0) > d->wrong)
        return error_set(e, "address and address_of need wrong = true, and exclude each other");
    if (*spec->address && inet_pton(AF_INET, spec->address, &(struct in_addr){}) != 1)
        return error_set(e, "\"%s\" is not an IPv4 address; write one such as 192.0.2.1", spec->address);
    return 0;
}

int addresses_check_fault(const struct cluster *c, const struct fault_spec *spec, struct error *e) {
    const struct kill_condition *k = &spec->kill;
    if (spec->kind != FAULT_KILL) return spec->kind == FAULT_DNS ? check_lookup_fault(spec, e) : 0;
    if (k->drop_names && *spec->program)
        return error_set(e, "names belong to a whole node; remove program or drop_names");
    if (!k->move)
        return k->names_after_ns || k->heir ? error_set(e, "names_after and old_address need move = true") : 0;
    if (*spec->program || k->grace_ns || k->failed_starts || k->forever)
        return error_set(e, "move cannot be combined with program, grace, failed_starts or forever in one fault");
    if (mask_count(k->heir) > 1 || k->heir & spec->nodes)
        return error_set(e, "old_address must be one node that does not move, not %s", node_names_of(k->heir).text);

    uint32_t fixed =
        c->target->movable ? spec->nodes & ~c->target->movable : 0; /* otherwise the capability is missing */
    if (!fixed) return 0;
    return error_set(e, "%s cannot move: its service has fixed addresses, or lacks `uses_names`; select other nodes",
                     node_name((uint32_t)__builtin_ctz(fixed)).text);
}

static struct address_text address_of_node(const struct cluster *c, uint32_t node) {
    return third_party_address(&c->host->layout, node);
}

bool node_move(void *cluster, uint8_t node, const struct fault_spec *spec) {
    struct cluster *c = cluster;
    struct host *h = c->host;
    struct error e;
    struct address_text old = address_of_node(c, node);
    uint8_t heir = spec->kill.heir ? (uint8_t)__builtin_ctz(spec->kill.heir) : NODE_NONE;
    assert(h->dynamic_names && !c->node[node].runs);

    uint8_t slot = slot_of_pod(c->world.slots, node);
    host_names_move(h->dynamic_names, slot, slot_of_pod(c->world.slots, heir));
    if (h->ops->move(h, node, &e) || network_update_hosts_file(h->dynamic_names, slot, h->confinement[slot], &e)) {
        machine_fail(&c->machine, "cannot move %s: %s", node_name(node).text, e.text);
        return false;
    }
    if (overlap_old_pods(c, 1u << node)) /* `old` may be that of an unused slot */
        world_log(&c->world, node, "has the address %s", address_of_node(c, node).text);
    else
        world_log(&c->world, node, "has moved from %s to %s", old.text, address_of_node(c, node).text);
    if (heir != NODE_NONE) world_log(&c->world, heir, "now also has the address %s", old.text);

    c->node[node].names_due_ns = host_now_ns(c) + spec->kill.names_after_ns;
    if (spec->kill.names_after_ns) cluster_set_timer(c, c->node[node].names_due_ns, TIMER_NAMES, 0);
    addresses_update_names(c);
    return true;
}

void addresses_update_names(struct cluster *c) {
    if (!c->host->dynamic_names) return;
    struct address_table *t = &c->host->dynamic_names->table;
    uint32_t running = 0;
    for (uint8_t node = 0; node < t->nodes; node++) {
        uint8_t slot = slot_of_pod(c->world.slots, node);
        if (c->node[node].runs) running |= 1u << slot;
        bool is_due = c->is_recovering || c->node[node].names_due_ns <= host_now_ns(c);
        if (!is_due || t->listed[slot] == t->current[slot]) continue;
        t->listed[slot] = t->current[slot];
        world_log(&c->world, node, "is now listed in DNS at %s", address_of_node(c, node).text);
    }
    t->running = running;
    addresses_update_routes(c);
}

/* A job that has completed counts as up, but does not run. */
static struct pod_endpoint endpoint_of(const struct cluster *c, uint8_t node) {
    if (pod_options_of(c, node)) return pod_endpoint_of(c, node);
    bool runs = c->node[node].runs;
    return (struct pod_endpoint){runs, runs && c->world.ops->node_status(&c->world, node).up};
}

void addresses_update_routes(struct cluster *c) {
    if (!c->host || !has_routes(c->host->dynamic_names)) return;
    struct address_table *t = &c->host->dynamic_names->table;
    uint32_t present = 0, ready = 0, draining = 0;
    for (uint8_t node = 0; node < t->nodes; node++) {
        struct pod_endpoint p = endpoint_of(c, node);
        present |= (uint32_t)p.exists << node;
        *(p.is_terminating ? &draining : &ready) |= (uint32_t)p.is_serving << node;
    }
    t->present = slots_of_pods(c->world.slots, present);
    t->ready = slots_of_pods(c->world.slots, ready);
    t->draining = slots_of_pods(c->world.slots, draining);
}

void addresses_poll_routes(struct cluster *c) {
    if (c->host->real_time && has_routes(c->host->dynamic_names))
        cluster_set_timer(c, host_now_ns(c) + ROUTES_POLL_NS, TIMER_ROUTES, 0);
}
