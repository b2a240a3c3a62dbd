/* Finds the disturbances that reached a program. */
#include "harness/run/judge/disturbances.h"

#include <stdckdint.h>

/* Returns the nodes that this one may wait for. The nodes of a target without services are one cluster. In a service,
 * two nodes are peers if either has connected to the other. */
static uint32_t used_by(const struct facts *f, uint32_t node) {
    const struct service *s = service_of_node(&f->application, node);
    if (!s) return first_nodes(f->nodes);
    uint32_t used = f->exits.callees[node] | s->needs;
    EACH_PLACE(other, s->nodes) used |= (f->exits.callees[other] >> node & 1) << other;
    return used;
}

static uint32_t with_used_nodes(const struct facts *f, uint32_t nodes) {
    for (uint32_t before = 0; before != nodes;) {
        before = nodes;
        EACH_PLACE(node, before) nodes |= used_by(f, node);
    }
    return nodes;
}

static bool hits_links(const struct fault_scope *scope, uint32_t nodes) {
    for (uint32_t from = 0; from < ENDPOINTS_MAX; from++)
        if (scope->links[from] && (scope->links[from] | 1u << from) & nodes) return true;
    return false;
}

/* A node that dies while packets are lost cannot close its connections, just as after a power loss. */
static bool dies_unheard(const struct facts *f, uint32_t fault) {
    const struct fault_record *all = f->history->faults;
    for (uint32_t i = 0; i < f->history->faults_count && f->scopes[fault].kind == FAULT_KILL; i++)
        if (all[i].start_ns <= all[fault].end_ns && all[fault].start_ns <= all[i].end_ns && f->scopes[i].cuts &&
            hits_links(&f->scopes[i], f->scopes[fault].nodes))
            return true;
    return f->scopes[fault].kind == FAULT_POWER;
}

static int order_starts(const void *left, const void *right) {
    const struct disturbance *a = left, *b = right;
    return a->start_ns != b->start_ns ? order_u64(&a->start_ns, &b->start_ns) : order_u64(&a->end_ns, &b->end_ns);
}

struct disturbances disturbances_of(const struct facts *f, uint8_t node) {
    const struct history *h = f->history;
    uint32_t serving = f->application.count ? services_serving_nodes(&f->application) : first_nodes(f->nodes);
    uint32_t nodes = with_used_nodes(f, node == NODE_NONE ? serving : 1u << node);
    struct disturbances all = {xcalloc(h->faults_count + f->service.roles_count + 1, sizeof *all.list)};

    for (uint32_t i = 0; i < h->faults_count; i++) {
        const struct fault_record *fault = &h->faults[i];
        const struct fault_scope *scope = &f->scopes[i];
        /* Effects are counted when a fault ends. A power loss counts none on an empty disk, but stops its nodes. */
        bool had_no_effect = fault->end_ns != UINT64_MAX && !fault->affected && !scope->crashes;
        bool hits_packets = hits_links(scope, nodes);
        if (had_no_effect || scope->severity == SEVERITY_SLIGHT || !(scope->nodes & nodes || hits_packets)) continue;
        struct disturbance *d = &all.list[all.count++];
        *d = (struct disturbance){fault->start_ns, 0, history_text(h, fault->name), hits_packets, dies_unheard(f, i)};
        d->is_task = scope->kind == FAULT_UPKEEP;
        if (ckd_add(&d->end_ns, fault->end_ns, scope->lingers_ns)) d->end_ns = UINT64_MAX;
    }

    /* A node's own downtime is the effect of its exit, and no cause. Nobody waits for a node that has not joined
     * yet, or that has left. */
    uint32_t gone = f->recovery.health.wait.began ? ~f->recovery.health.members : 0;
    for (size_t i = 0; i < f->service.roles_count; i++) {
        const struct role_span *s = &f->service.roles[i];
        if (s->role != ROLE_DOWN || !(nodes >> s->node & 1) || s->node == node) continue;
        if (s->from_ns && !(gone >> s->node & 1 && s->to_ns == UINT64_MAX))
            all.list[all.count++] = (struct disturbance){s->from_ns, s->to_ns, "a node that was down"};
    }
    qsort(all.list, all.count, sizeof *all.list, order_starts);
    return all;
}
