/* Prepares a host for the extra slots of pods (base/cluster/pod_slots.h).
 *
 * An extra slot has its own network endpoint, clock and containers. It shares the folder, the disk and the logs of its
 * node, and the same routes select it. The cluster names a pod by its number, so this file puts operations that look
 * up the slot in front of those of the host. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/routes.h"
#include "harness/worlds/hosts/host.h"

struct host_slots {
    const struct host_ops *inner;
    struct host_ops ops;
    struct routes routes;
    struct arena memory; /* of the routes */
};

static const struct host_ops *inner(const struct host *h) {
    return h->slot_state->inner;
}

static uint8_t slot_of(const struct host *h, uint8_t number) {
    return slot_of_pod(h->user.slots, number);
}

static int spawn(struct host *h, uint8_t number, const struct host_program *p, struct error *e) {
    return inner(h)->spawn(h, slot_of(h, number), p, e);
}

static void send_signal(struct host *h, uint8_t number, uint8_t program, int signal) {
    inner(h)->signal(h, slot_of(h, number), program, signal);
}

static void kill_programs(struct host *h, uint32_t numbers, uint32_t programs) {
    inner(h)->kill(h, slots_of_pods(h->user.slots, numbers), programs);
}

static void reap(struct host *h, uint8_t number) {
    inner(h)->reap(h, slot_of(h, number));
}

static int set_power(struct host *h, uint8_t number, bool on, struct error *e) {
    return inner(h)->power(h, slot_of(h, number), on, e);
}

static int move(struct host *h, uint8_t number, struct error *e) {
    return inner(h)->move(h, slot_of(h, number), e);
}

static void wake(struct host *h, uint8_t number) {
    inner(h)->wake(h, slot_of(h, number));
}

static bool listens(const struct host *h, uint8_t number) {
    return inner(h)->listens(h, slot_of(h, number));
}

/* Only the node's own slot has the file system. In real time, nothing else takes part in a fault of the disk. */
static bool apply(struct host *h, uint8_t number, enum fault_kind kind, const struct node_condition *c) {
    uint8_t node = node_of_slot(h->user.slots, number), slot = slot_of(h, number);
    if (kind == FAULT_DISK && slot != node && h->node[node].filesystem) {
        inner(h)->apply(h, node, kind, c);
        if (h->real_time) return false;
    }
    return inner(h)->apply(h, slot, kind, c);
}

/* A fault of single files has its evidence in the file system, which only the node's own number stands for. */
static struct fault_evidence count(struct host *h, uint8_t number, const struct fault_spec *spec, bool at_end) {
    if (is_extra_slot(h->user.slots, number) && spec->file[0]) return (struct fault_evidence){};
    return inner(h)->count(h, slot_of(h, number), spec, at_end);
}

/* The node gets the syncs of all its slots, and an old pod none. */
static struct disk_counters count_disk(struct host *h, uint8_t number) {
    if (is_extra_slot(h->user.slots, number)) return (struct disk_counters){};
    struct disk_counters sum = inner(h)->count_disk(h, number);
    EACH_PLACE(slot, with_extra_slots(h->user.slots, 1u << number) & ~(1u << number)) {
        struct disk_counters one = inner(h)->count_disk(h, (uint8_t)slot);
        sum.syncs += one.syncs;
        sum.sync_errors += one.sync_errors;
        sum.syncs_lied += one.syncs_lied;
        sum.syncs_stalled += one.syncs_stalled;
        sum.held_until_ns = MAX(sum.held_until_ns, one.held_until_ns);
    }
    return sum;
}

static uint32_t callees(const struct host *h, uint8_t node) {
    uint32_t nodes = 0;
    EACH_PLACE(from, with_extra_slots(h->user.slots, 1u << node))
        EACH_PLACE(to, inner(h)->callees(h, (uint8_t)from)) nodes |= 1u << node_of_slot(h->user.slots, to);
    return nodes & ~(1u << node);
}

static void wrap_operations(struct host *h) {
    struct host_ops *ops = &h->slot_state->ops;
    *ops = *(h->slot_state->inner = h->ops);
    ops->spawn = spawn;
    ops->signal = send_signal;
    ops->kill = kill_programs;
    ops->power = set_power;
    ops->move = move;
    ops->apply = apply;
    ops->count = count;
    ops->count_disk = count_disk;
    ops->callees = callees;
    if (ops->reap) ops->reap = reap;
    if (ops->wake) ops->wake = wake;
    if (ops->listens) ops->listens = listens;
    h->ops = ops;
}

static void extend_routes(struct host_slots *own, const struct routes *given, const struct pod_slots *slots) {
    struct routes *all = &own->routes;
    *all = *given;
    if (all->count) all->list = arena_copy(&own->memory, all->list, all->count * sizeof *all->list);
    for (size_t i = 0; i < all->count; i++) {
        struct service_route *r = &all->list[i];
        r->nodes = with_extra_slots(slots, r->nodes);
        if (r->ports_count) r->ports = arena_copy(&own->memory, r->ports, r->ports_count * sizeof *r->ports);
        for (size_t port = 0; port < r->ports_count; port++)
            EACH_PLACE(slot, extra_slots(slots)) r->ports[port].target[slot] = r->ports[port].target[slots->node[slot]];
    }
    EACH_PLACE(slot, extra_slots(slots)) {
        all->namespaces[slot] = all->namespaces[slots->node[slot]];
        all->subdomain[slot] = all->subdomain[slots->node[slot]];
    }
}

void host_add_slots(struct host *h) {
    const struct pod_slots *slots = h->user.slots;
    struct host_names *names = h->dynamic_names;
    h->slot_state = xcalloc(1, sizeof *h->slot_state);
    wrap_operations(h);

    names->slots = slots;
    names->count = slots->end;
    EACH_PLACE(slot, extra_slots(slots)) {
        h->node[slot].log = h->node[slots->node[slot]].log;
        names->node[slot] = names->node[slots->node[slot]];
        names->node[slot].all[0] = 0; /* these names lead to the node, and so to its newest pod */
    }
    if (!names->routes) return;
    extend_routes(h->slot_state, names->routes, slots);
    names->routes = &h->slot_state->routes;
}

bool host_shares_folder(struct host *h, uint8_t slot) {
    if (!is_extra_slot(h->user.slots, slot)) return false;
    struct third_party_node *own = &h->layout.nodes[slot], *shared = &h->layout.nodes[h->user.slots->node[slot]];
    memcpy(own->folder, shared->folder, sizeof own->folder);
    memcpy(own->disk, shared->disk, sizeof own->disk);
    return true;
}

char *host_slot_path(const struct host *h, uint8_t slot) {
    const char *folder = h->layout.nodes[slot].folder;
    return is_extra_slot(h->user.slots, slot) ? xformat("%s.slot%u", folder, slot + 1u) : xstrdup(folder);
}

void host_free_names(struct host *h) {
    if (h->slot_state) arena_free(&h->slot_state->memory);
    free(h->slot_state);
    free(h->dynamic_names);
}
