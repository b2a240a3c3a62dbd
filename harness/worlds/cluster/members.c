/* Implements struct membership_ops for a cluster: gives places new nodes and makes them vacant again. The driver reads
 * the views and sends the requests. */
#include "harness/worlds/cluster/inside.h"

#include <stdio.h>

#define LEAVING_NS (15 * NS_PER_S) /* a node may learn of its removal before the members' views show it */

static bool read_view(struct world *w, uint8_t node, struct members_view *out) {
    struct cluster *c = (struct cluster *)w;
    return c->node[node].runs && c->driver->members->view(c, node, out);
}

int node_erase(struct cluster *c, uint8_t node, struct error *e) {
    if (host_disk(c->host, node, (struct disk_request){DISK_ERASE}, e)) return -1;
    c->node[node].must_erase = c->node[node].preparing = false;
    c->node[node].prepare_steps = 0;
    return 0;
}

static struct member_id enlist(struct world *w, uint8_t node) {
    struct cluster *c = (struct cluster *)w;
    struct node *n = &c->node[node];
    assert(w->vacant >> node & 1);
    w->vacant &= ~(1u << node);
    *n = (struct node){.programs = 1, .target = n->target, .id.incarnation = ++c->incarnations, .must_erase = true};
    for (const struct host_log *log = c->host->node[node].log; log < c->host->node[node].log + PROGRAMS_MAX; log++)
        if (log->path) dprintf(log->fd, "harrow: a new node with an empty disk takes this place\n");
    n->held = !c->driver->members->enlist(c, node, &n->id);
    node_restart(c, node);
    return n->id;
}

void node_admit(struct cluster *c, uint8_t node) {
    if (!c->node[node].held) return;
    c->node[node].held = false;
    node_restart(c, node);
}

static void retire(struct world *w, uint8_t node) {
    struct cluster *c = (struct cluster *)w;
    inside_read(c);
    if (node_still_runs(c, node)) host_disk(c->host, node, (struct disk_request){DISK_INSPECT}, NULL);
    nodes_kill(c, 1u << node, ALL_PROGRAMS);
    faults_vacate(&c->faults, node);
    w->vacant |= 1u << node;
    if (c->driver->members->retire) c->driver->members->retire(c, node);
}

static void ask(struct world *w, uint8_t via, const struct member_change *change, uint64_t tag) {
    struct cluster *c = (struct cluster *)w;
    EACH_PLACE(node, change->remove)
        if (change->id[node].incarnation == c->node[node].id.incarnation)
            c->node[node].asked_to_leave_ns = host_now_ns(c);
    c->driver->members->ask(c, via, change, tag);
}

bool node_is_removed(const struct cluster *c, uint8_t node) {
    return c->node[node].asked_to_leave_ns && c->world.non_members >> node & 1;
}

bool node_is_leaving(const struct cluster *c, uint8_t node) {
    uint64_t asked_ns = c->node[node].asked_to_leave_ns;
    return node_is_removed(c, node) || (asked_ns && host_now_ns(c) - asked_ns < LEAVING_NS);
}

const struct membership_ops cluster_membership_ops = {
    .view = read_view, .enlist = enlist, .retire = retire, .ask = ask};
