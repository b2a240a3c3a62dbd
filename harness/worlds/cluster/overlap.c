/* Starts the new pod of a ReplicaSet while the old one terminates.
 *
 * The controller does not count a pod that is being deleted, so it creates another at once (FilterActivePods in
 * pkg/controller/controller_utils.go of Kubernetes, called from pkg/controller/replicaset/replica_set.go).
 *
 * At such a deletion, the old pod gets the number of one of its node's extra slots (base/cluster/pod_slots.h), and the
 * fault goes with it. Under that number, it terminates like any other pod, and never starts again. The node keeps its
 * number and starts a new pod. So clients, test commands, later kills and the judge all mean the new pod, and need not
 * know of the old one. Faults of links, clocks, disks and the like hit all pods of a node. The pods share its disk, and
 * so its persistent volumes. */
#include "harness/worlds/cluster/internal.h"

#include <stdlib.h>

#define OLD_PODS_MAX 6u           /* of one node: by default, Litmus deletes it every 5 s, and its grace is 30 s */
#define OWN_ENDPOINTS 1u          /* of the host, besides the observer's */
#define TEARDOWN_NS NS_PER_S      /* a pod's network outlasts its containers, so that their last packets leave */
#define HARMLESS_WAIT_NS NS_PER_S /* Kubernetes also needs about this long to start a pod */

static bool has_fixed_address(const struct cluster *c, uint8_t node) {
    return c->target->names->node[node].addresses[0];
}

void overlap_add_slots(struct cluster *c) {
    struct world_config *config = &c->config;
    struct pod_slots *s = &c->slots;
    if (!(config->needs & NEEDS_POD_SLOTS) || config->spares || config->hosts.names) return;

    s->first = s->end = (uint8_t)config->nodes;
    for (uint32_t round = 0; round < OLD_PODS_MAX; round++)
        EACH_PLACE(node, third_party_replaced_at_once(c->target->file)) {
            if (regions_endpoints(&config->regions, s->end) + OWN_ENDPOINTS >= ENDPOINTS_MAX) break;
            if (has_fixed_address(c, (uint8_t)node)) continue;
            config->regions.of_node[s->end] = config->regions.of_node[node];
            s->node[s->end++] = (uint8_t)node;
        }
    if (s->end == s->first) return;

    for (uint8_t number = 0; number < s->end; number++) s->slot[number] = number;
    config->spares = s->end - s->first;
    config->nodes = s->end;
    c->world.slots = s;
    c->world.activity.vacant |= extra_slots(s);
    node_names_use_slots(s);
}

/* Converts a mask of the caller's endpoints, in which the clients follow the nodes. */
static uint32_t widen_endpoints(const struct pod_slots *s, uint32_t endpoints) {
    return with_extra_slots(s, endpoints & first_nodes(s->first)) | endpoints >> s->first << s->end;
}

static void widen_links(const struct pod_slots *s, struct fault_spec *spec) {
    const struct fault_spec given = *spec;
    for (uint32_t from = 0; from < ENDPOINTS_MAX; from++) {
        uint32_t original = from < s->end ? node_of_slot(s, from) : from - (s->end - s->first);
        spec->links[from] = widen_endpoints(s, given.links[original]);
    }
    EACH_FAULT_FIELD(row)
        if (row->unit == FAULT_NODES && row->kinds >> FAULT_LINK & 1)
            fault_field_set(row, spec, with_extra_slots(s, (uint32_t)fault_field_get(row, spec)));
}

struct fault_spec overlap_widen_fault(const struct cluster *c, const struct fault_spec *given) {
    struct fault_spec spec = *given;
    if (!c->world.slots || kind_has(spec.kind, KIND_KILLS) || spec.kind == FAULT_UPKEEP) return spec;
    if (spec.kind == FAULT_LINK) widen_links(c->world.slots, &spec);
    spec.nodes = with_extra_slots(c->world.slots, spec.nodes);
    return spec;
}

uint32_t overlap_old_pods(const struct cluster *c, uint32_t nodes) {
    return with_extra_slots(c->world.slots, nodes) & extra_slots(c->world.slots) & ~c->world.activity.vacant;
}

/* The calls and timers of a pod belong to its number. So the old pod needs new ones, and a hook runs again. */
static void resume_actions(struct cluster *c, uint8_t old) {
    struct node *n = &c->node[old];
    EACH_PLACE(i, n->runs) {
        struct container_run *run = &n->pod.container[i].run;
        run->probe[POD_READINESS].is_running = false;
        if (run->probe[POD_READINESS].due_ns) cluster_set_timer(c, run->probe[POD_READINESS].due_ns, TIMER_PROBE, old);
        if (run->stop == STOP_IN_HOOK) run->stop = STOP_NONE;
        if (run->stop == STOP_SIGNALLED) cluster_set_timer(c, n->program[i].kill_due_ns, TIMER_KILL, old);
    }
}

/* The node's other faults apply to the number of the old pod already, because overlap_widen_fault has added it. */
static void hand_over(struct cluster *c, uint8_t node, uint8_t old) {
    struct pod_slots *s = &c->slots;
    inside_read(c);
    c->node[old] = c->node[node];
    for (size_t i = 0; i < PROGRAMS_MAX; i++) { /* the old pod has taken these */
        c->node[node].program[i].crash = nullptr;
        c->node[node].pod.container[i].run.stop = STOP_NONE;
    }
    c->world.activity.vacant &= ~(1u << old);

    uint8_t free_slot = s->slot[old];
    s->slot[old] = s->slot[node];
    s->slot[node] = free_slot;
    c->host->dynamic_names->table.moves++; /* makes the target file read the addresses again */

    resume_actions(c, old);
    pod_end(c, node); /* nothing runs in its new slot, so this only records that the node is down */
    node_restart(c, node);
}

static const char *why_no_overlap(const struct cluster *c, uint8_t node) {
    if (has_fixed_address(c, node)) return "it has a fixed address";
    return "harrow had no free slot for it";
}

static struct active_fault *beginning_fault(struct cluster *c) {
    struct active_fault *f = c->faults.list;
    while (f->id != c->faults.changing) f++;
    return f;
}

uint32_t overlap_on_kill_fault(struct cluster *c, const struct fault_spec *spec) {
    uint32_t nodes = spec->nodes;
    /* An old pod cannot outlast the disk that it shares with the new one. */
    EACH_PLACE(old, spec->kind == FAULT_POWER || spec->kill.wipe ? overlap_old_pods(c, nodes) : 0) {
        nodes_kill(c, 1u << old, ALL_PROGRAMS);
        host_disk(c->host, (uint8_t)old, (struct disk_request){DISK_REBOOT}, nullptr);
    }
    if (!spec->kill.deletes || !spec->kill.grace_ns || spec->kill.forever) return nodes;

    EACH_PLACE(node, spec->nodes & third_party_replaced_at_once(c->target->file)) {
        if (!node_still_runs(c, (uint8_t)node)) continue;
        uint32_t unused = with_extra_slots(c->world.slots, 1u << node) & c->world.activity.vacant;
        if (!unused) {
            world_note_printf(&c->world, NOTE_LATE_POD,
                              "the new pod of %s could not start beside the old one, as under Kubernetes, because %s",
                              node_name(node).text, why_no_overlap(c, (uint8_t)node));
            cluster_set_timer(c, host_now_ns(c) + HARMLESS_WAIT_NS, TIMER_OLD_POD, node);
            continue;
        }

        uint32_t old = (uint32_t)__builtin_ctz(unused), both = 1u << node | 1u << old;
        nodes ^= both;
        beginning_fault(c)->spec.nodes ^= both;
        hand_over(c, (uint8_t)node, (uint8_t)old);
    }
    return nodes;
}

void overlap_on_gone(struct cluster *c, uint8_t old) {
    c->world.activity.vacant |= 1u << old;
    cluster_set_timer(c, host_now_ns(c) + TEARDOWN_NS, TIMER_OLD_POD, old);
}

/* Gives the slot an address that nobody knows, so that the old one no longer answers. */
static void tear_down(struct cluster *c, uint8_t old) {
    struct host *h = c->host;
    struct address_table *t = &h->dynamic_names->table;
    uint8_t slot = slot_of_pod(&c->slots, old);
    struct error e;
    host_names_move(h->dynamic_names, slot, NODE_NONE);
    t->listed[slot] = t->current[slot];
    if (h->ops->move(h, old, &e))
        machine_fail(&c->machine, "cannot remove the old pod of %s: %s", node_name(old).text, e.text);
}

static void record_wait(struct cluster *c, uint8_t node) {
    struct history *h = c->world.caller.history;
    char *text = xformat("the new pod of %s had to wait for the old one, because %s; if it may wait, give "
                         "its service pod = { owner = \"daemon-set\" }, or `pod: { owner: daemon-set }` in x-harrow",
                         node_name(node).text, why_no_overlap(c, node));
    c->world.caveats.late_pod = history_text(h, history_intern(h, text));
    c->world.caveats.late_pod_ns = world_now_ns(&c->world) - HARMLESS_WAIT_NS;
    free(text);
}

void overlap_on_timer(struct cluster *c, uint8_t number) {
    if (is_extra_slot(c->world.slots, number)) {
        if (c->world.activity.vacant >> number & 1) tear_down(c, number);
    } else if (node_is_draining(c, number) && !c->world.caveats.late_pod) {
        record_wait(c, number);
    }
}
