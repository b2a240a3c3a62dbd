/* Decides which third-party nodes are replicas of the same data, since a target file need not say so.
 *
 * Only nodes with the same kind and `group` can be replicas. `recovers` needs no more to compare digests. It compares
 * leaders and indices only if there is evidence of replication:
 * - One of the nodes has been a follower, or has named a leader. A role that harrow does not know is no evidence.
 * - The nodes report no roles, but their indices are equal most of the time.
 * - The nodes report no roles, but share a `group` that other nodes are not in.
 * A node that never reported a status is left out.
 *
 * If no node reports a `group`, the nodes are taken for shards in two cases:
 * - Before the faults, several nodes took turns accepting writes, and each refused the keys of the others. No check
 *   then compares the nodes.
 * - No node reports a term or a leader, and at least two nodes have led without ever being followers or standbys (see
 *   was_standby). `recovers` then does not compare their leaders and indices. */
#include "harness/run/drive/drive.h"

static struct node_status status_of(const struct runner *r, uint32_t node) {
    return r->world->ops->node_status(r->world, (uint8_t)node);
}

/* Whether a node that leads for the first time was a standby: it had run for a while when the first fault began. */
static bool was_standby(const struct runner *r, uint8_t node) {
    const struct polled_roles *p = &r->seen.roles;
    for (size_t i = 0; i < p->count && r->history->faults_count; i++)
        if (p->spans[i].node == node && p->spans[i].role != ROLE_DOWN)
            return p->spans[i].from_ns + PROMPT_NS <= r->history->faults[0].start_ns;
    return false;
}

void groups_observe(struct runner *r, uint8_t node, const struct node_status *s) {
    struct group_evidence *e = &r->seen.groups;
    bool names_leader = s->seen.answers && s->leader != NODE_NONE;
    e->indices[node] = s->seen.has_index ? s->applied_index : 0;
    if (!names_leader && !s->seen.has_role && !s->seen.has_index) return;

    e->reported |= 1u << node;
    if (e->indices[node]) e->had_index |= 1u << node;
    if (names_leader || (s->seen.has_role && s->role != ROLE_LEADER)) e->followed |= 1u << node;
    if (names_leader || s->term) e->elects |= 1u << node;
    if (s->role == ROLE_LEADER && !(e->led >> node & 1) && was_standby(r, node)) e->followed |= 1u << node;
    if (s->role == ROLE_LEADER) e->led |= 1u << node;
    if (!e->indices[node]) return;

    bool is_shared = false;
    EACH_PLACE(other, s->seen.group & e->had_index & ~(1u << node)) is_shared |= e->indices[other] == e->indices[node];
    e->agreement[node] += is_shared ? 1 : -1;
}

static uint32_t nodes_of_kind(const struct runner *r, uint32_t node) {
    uint32_t nodes = 0;
    EACH_PLACE(other, first_nodes(r->scenario->world.nodes) & ~absent_nodes(r))
        nodes |= (uint32_t)(status_of(r, other).kind == status_of(r, node).kind) << other;
    return nodes;
}

/* What clients see of the keys says nothing about a service that they do not talk to. */
static bool is_sharded(const struct runner *r, uint32_t node) {
    const struct service *s = service_of_node(&r->target->services, node);
    return (!s || s->serves) && nodes_divide_keys(r);
}

/* Whether the nodes that may be in this node's group report their status, and nothing in it shows replication. The
 * indices of two shards can be equal by chance, but not for most of the time. */
static bool seem_independent(const struct runner *r, uint32_t node, uint32_t nodes) {
    const struct group_evidence *e = &r->seen.groups;
    nodes &= e->reported;
    bool is_named = nodes_of_kind(r, node) & e->reported & ~nodes; /* `status` has named this group */
    if (!is_named && is_sharded(r, node)) return true;
    if (!is_named && !(nodes & e->elects) && mask_count(nodes & e->led & ~e->followed) > 1) return true;
    if (!nodes || nodes & e->followed) return false;
    if (nodes & e->led) return !(nodes & ~e->led);
    EACH_PLACE(other, nodes)
        if (e->agreement[other] > 0) return false;
    return !is_named;
}

uint32_t group_of_status(const struct runner *r, uint32_t node) {
    uint32_t nodes = status_of(r, node).seen.group, reported = nodes & r->seen.groups.reported;
    if (!reported) return nodes;
    return reported >> node & 1 && !seem_independent(r, node, nodes) ? reported : 1u << node;
}

/* A scenario that checks the indices asks for a comparison, so only shards that the clients have seen prevent it. */
uint32_t group_of_indices(const struct runner *r, uint32_t node) {
    uint32_t nodes = status_of(r, node).seen.group | 1u << node;
    return !(nodes_of_kind(r, node) & ~nodes) && is_sharded(r, node) ? 1u << node : nodes;
}

/* A file with `digest` asks for a comparison, so here it is the shards that need evidence. */
uint32_t group_of_digest(const struct runner *r, uint32_t node) {
    uint32_t of_kind = nodes_of_kind(r, node);
    bool has_no_groups = target_of_node(r->target, node)->several_leaders; /* the world then keeps all nodes apart */
    EACH_PLACE(other, of_kind) has_no_groups &= status_of(r, other).seen.group == 1u << other;
    uint32_t nodes = has_no_groups ? of_kind : status_of(r, node).seen.group;
    return seem_independent(r, node, nodes) && is_sharded(r, node) ? 1u << node : nodes;
}
