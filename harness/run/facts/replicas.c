/* Collects facts: the roles of the nodes, and which of them are replicas of each other. */
#include "harness/run/facts/collect.h"

void collect_replicas(const struct runner *r, struct facts *f) {
    const struct history *h = r->history;
    struct service_facts *s = &f->service;
    struct role_span *open[NODES_MAX] = {NULL};
    s->roles = arena_alloc(&f->arena, (h->samples_count + 1) * sizeof *s->roles);
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *at = &h->samples[i];
        if (at->node >= f->nodes || at->kind > SAMPLE_NODE_UP) continue;
        uint8_t role = at->kind == SAMPLE_ROLE ? at->role : at->kind == SAMPLE_NODE_UP ? ROLE_FOLLOWER : ROLE_DOWN;
        if (open[at->node]) open[at->node]->to_ns = at->time_ns;
        open[at->node] = &s->roles[s->roles_count++];
        *open[at->node] = (struct role_span){at->time_ns, UINT64_MAX, at->term, at->node, role};
    }
    for (uint32_t node = 0; node < f->nodes; node++) s->groups[node] = first_nodes(f->nodes);
}
