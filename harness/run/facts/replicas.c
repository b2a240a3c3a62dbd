/* Collects facts: the roles of the nodes, and which of them are replicas of each other. */
#include "harness/run/facts/collect.h"

#include <stdlib.h>

static uint8_t first_role(const struct history *h) {
    for (uint32_t i = 0; i < h->samples_count; i++)
        if (h->samples[i].kind == SAMPLE_ROLE) return h->samples[i].role == ROLE_PEER ? ROLE_PEER : ROLE_FOLLOWER;
    return ROLE_FOLLOWER;
}

/* Bundled nodes report each change. A simulated node is ready at once, and a process when it first reports a role. */
static void collect_reported_roles(const struct runner *r, struct facts *f) {
    const struct history *h = r->history;
    struct service_facts *s = &f->service;
    uint8_t at_start = r->world->real_time || !r->target->runs_in_process ? ROLE_DOWN : first_role(h);
    struct role_span *open[NODES_MAX];
    s->roles = arena_alloc(&f->arena, (h->samples_count + f->nodes) * sizeof *s->roles);
    for (uint8_t node = 0; node < f->nodes; node++) {
        bool is_founder = node < f->nodes - r->scenario->world.spares;
        open[node] = &s->roles[s->roles_count++];
        *open[node] = (struct role_span){0, UINT64_MAX, 0, node, is_founder ? at_start : ROLE_DOWN};
    }

    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *at = &h->samples[i];
        if (at->node >= f->nodes || at->kind > SAMPLE_NODE_UP) continue;
        if (at->kind == SAMPLE_NODE_UP && open[at->node]->role != ROLE_DOWN) continue; /* it began with a role */
        uint8_t role = at->kind == SAMPLE_ROLE ? at->role : at->kind == SAMPLE_NODE_UP ? at_start : ROLE_DOWN;
        if (open[at->node]->role == role && open[at->node]->term == at->term) continue;
        if (open[at->node]->from_ns < at->time_ns) { /* otherwise that span would be empty, and is replaced */
            open[at->node]->to_ns = at->time_ns;
            open[at->node] = &s->roles[s->roles_count++];
        }
        *open[at->node] = (struct role_span){at->time_ns, UINT64_MAX, at->term, at->node, role};
    }
}

static int order_spans(const void *left, const void *right) {
    const struct role_span *a = left, *b = right;
    return a->from_ns != b->from_ns ? (a->from_ns < b->from_ns ? -1 : 1) : a->node - b->node;
}

static void collect_polled_roles(const struct polled_roles *p, struct facts *f) {
    struct service_facts *s = &f->service;
    s->roles = arena_alloc(&f->arena, (p->count + 1) * sizeof *s->roles);
    for (size_t i = 0; i < p->count; i++)
        if (p->spans[i].from_ns < p->spans[i].to_ns &&
            (p->telling >> p->spans[i].node & 1 || p->spans[i].role == ROLE_DOWN))
            s->roles[s->roles_count++] = p->spans[i];
    qsort(s->roles, s->roles_count, sizeof *s->roles, order_spans);
}

void collect_replicas(const struct runner *r, struct facts *f) {
    bool reported = r->target->transparent;
    if (reported)
        collect_reported_roles(r, f);
    else
        collect_polled_roles(&r->seen.roles, f);
    f->service.asked_ns = r->seen.asked.ns;
    f->service.asked_count = r->seen.asked.count;
    f->service.recoveries = r->seen.recoveries.spans;
    f->service.recoveries_count = r->seen.recoveries.count;
    f->service.transfers_ns = r->injector.transfers_ns;
    f->service.transfers_count = r->injector.transfers_count;
    for (uint8_t node = 0; node < f->nodes; node++) f->service.groups[node] = first_nodes(f->nodes);
    if (reported) return;

    f->service.declared = r->declared.shape;
    f->service.evidence = shape_evidence_of(r);
    struct shape shape = shape_complete(&f->service.declared, &f->service.evidence);
    for (uint8_t node = 0; node < f->nodes; node++) f->service.groups[node] = shape.compared[node].indices;
}
