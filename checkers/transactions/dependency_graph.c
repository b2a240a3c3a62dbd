/* The dependency graph, views of it, and their strongly connected components.
 *
 * The edges are in one array, by source. A version that several others follow, and that many have read, gets a node
 * of its own (a hub), or there would be a product of edges. A transaction that reads such a version and overwrites
 * it stays out of the hub, since it would depend on itself through it. */
#include "checkers/transactions/internal.h"

#define DIRECT_MAX 4u /* a version with more followers gets a hub */

struct maker {
    struct graph *g;
    const struct tables *t;
    uint32_t *hub_of; /* by version; NONE */
    uint32_t *fill;   /* NULL while edges are only counted */
};

static void add_edge(struct maker *m, uint32_t source, uint32_t edge) {
    if (!m->fill) {
        m->g->first[source + 1]++;
    } else {
        m->g->edges[m->fill[source]++] = edge;
    }
}

static void edges_of_versions(struct maker *m) {
    const struct tables *t = m->t;
    for (uint32_t v = 0; v < t->versions; v++) {
        uint32_t a = t->writer[v];
        for (uint32_t n = t->next_first[v]; n < t->next_first[v + 1]; n++) {
            uint32_t b = t->writer[NEXT_VERSION(t->next[n])], order = t->next[n] >> ORDER_SHIFT;
            if (a != NONE && a != b) add_edge(m, a, EDGE(b, EDGE_WW, order));
            if (m->hub_of[v] != NONE) add_edge(m, t->count + m->hub_of[v], EDGE(b, EDGE_PASS, order));
        }
    }
}

static void edges_of_read(struct maker *m, uint32_t txn, const struct micro *read) {
    const struct tables *t = m->t;
    uint32_t v = read->version, writer = t->writer[v];
    if (writer != NONE && writer != txn && t->happened[writer]) add_edge(m, writer, EDGE(txn, EDGE_WR, ORDER_DATA));
    if (m->hub_of[v] != NONE && !read->rmw) {
        add_edge(m, txn, EDGE(m->g->hubs + m->hub_of[v], EDGE_RW, ORDER_DATA));
        return;
    }
    for (uint32_t n = t->next_first[v]; n < t->next_first[v + 1]; n++) {
        uint32_t b = t->writer[NEXT_VERSION(t->next[n])];
        if (b != txn) add_edge(m, txn, EDGE(b, EDGE_RW, t->next[n] >> ORDER_SHIFT));
    }
}

static bool all_edges(struct maker *m) {
    const struct tables *t = m->t;
    edges_of_versions(m);
    for (uint32_t txn = 0; txn < t->count && !budget_spent(t->budget); txn++) {
        if (!t->happened[txn]) continue;
        for (uint32_t i = t->first[txn]; i < t->first[txn + 1]; i++)
            if (is_dependency(&t->micros[i])) edges_of_read(m, txn, &t->micros[i]);
    }
    return t->budget->state == BUDGET_LEFT;
}

bool graph_make(struct graph *g, const struct tables *t) {
    *g = (struct graph){.t = t, .hubs = 2 * t->count, .memory = {.budget = t->budget}};
    struct maker m = {.g = g, .t = t, .hub_of = memory_take(&g->memory, t->versions, sizeof *m.hub_of)};
    uint32_t hubs = 0;
    for (uint32_t v = 0; v < t->versions && m.hub_of; v++)
        m.hub_of[v] = t->next_first[v + 1] - t->next_first[v] > DIRECT_MAX ? hubs++ : NONE;
    g->nodes = g->hubs + hubs;
    uint32_t sources = t->count + hubs;
    g->first = memory_zeros(&g->memory, sources, sizeof *g->first);
    if (t->budget->state != BUDGET_LEFT || !all_edges(&m)) return false;
    uint64_t edges = 0;
    for (uint32_t i = 0; i < sources; i++) edges += g->first[i + 1];
    if (edges >= NONE || g->nodes >= EDGE_NODE(NONE)) return false;
    g->edges = memory_take(&g->memory, edges, sizeof *g->edges);
    m.fill = memory_take(&g->memory, sources, sizeof *m.fill);
    if (t->budget->state != BUDGET_LEFT) return false;
    for (uint32_t i = 0; i < sources; i++) g->first[i + 1] += g->first[i];
    memcpy(m.fill, g->first, (size_t)sources * sizeof *m.fill);
    return all_edges(&m);
}

static const struct step no_more = {NONE, 0, 0};

static bool inside(const struct view *w, uint32_t node, uint32_t to) {
    return !w->component || w->component[node] == w->component[to];
}

/* "All transactions from the i-th on" is the i-th, and all from the next on. */
static struct step step_of_suffix(const struct view *w, uint32_t node, uint32_t *at) {
    uint32_t count = w->g->t->count;
    if (w->order < ORDER_REALTIME) return no_more;
    while (*at < 2) {
        uint32_t to = (*at)++ == 0 ? node - count : node + 1;
        if (to < 2 * count && inside(w, node, to)) return (struct step){to, EDGE_PASS, ORDER_REALTIME};
    }
    return no_more;
}

static struct step step_of_hub(const struct view *w, uint32_t node, uint32_t *at) {
    const struct graph *g = w->g;
    uint32_t source = g->t->count + (node - g->hubs);
    while (g->first[source] + *at < g->first[source + 1]) {
        uint32_t e = g->edges[g->first[source] + (*at)++], to = view_source(w, EDGE_NODE(e));
        if (EDGE_ORDER(e) <= w->order && inside(w, node, to))
            return (struct step){to, EDGE_PASS, (uint8_t)EDGE_ORDER(e)};
    }
    return no_more;
}

struct step view_step(const struct view *w, uint32_t node, uint32_t *at) {
    const struct graph *g = w->g;
    const struct tables *t = g->t;
    if (node >= t->count && node < g->hubs) return step_of_suffix(w, node, at);
    if (node >= g->hubs && node < g->nodes) return step_of_hub(w, node, at);
    bool start = w->snapshots && node < t->count;
    uint32_t txn = node < t->count ? node : node - g->nodes, stored = g->first[txn + 1] - g->first[txn];
    uint32_t kinds = !w->snapshots ? w->kinds : start ? w->kinds & 1u << EDGE_RW : w->kinds & ~(1u << EDGE_RW);
    while (*at < stored) {
        uint32_t e = g->edges[g->first[txn] + (*at)++];
        if (!(kinds >> EDGE_KIND(e) & 1) || EDGE_ORDER(e) > w->order) continue;
        uint32_t to = EDGE_NODE(e);
        if (start && to < t->count) to += g->nodes;
        if (inside(w, node, to)) return (struct step){to, (uint8_t)EDGE_KIND(e), (uint8_t)EDGE_ORDER(e)};
    }
    if (start) {
        if ((*at)++ == stored && inside(w, node, g->nodes + txn))
            return (struct step){g->nodes + txn, EDGE_PASS, ORDER_DATA};
        return no_more;
    }
    if (*at == stored) {
        uint32_t to = t->next_in_process[txn];
        (*at)++;
        if (w->order >= ORDER_PROCESS && to != NONE && t->happened[txn] && inside(w, node, to))
            return (struct step){to, EDGE_PROCESS, ORDER_PROCESS};
    }
    if (*at == stored + 1) {
        (*at)++;
        if (w->order >= ORDER_REALTIME && t->after[txn] < t->count && inside(w, node, t->count + t->after[txn]))
            return (struct step){t->count + t->after[txn], EDGE_REALTIME, ORDER_REALTIME};
    }
    return no_more;
}

static uint32_t *by_node(struct components *c, const struct view *w, bool few) {
    return (few ? memory_zeros : memory_take)(&c->memory, view_nodes(w), sizeof(uint32_t));
}

bool components_allocate(struct components *c, const struct view *w, bool few, struct budget *b) {
    *c = (struct components){.memory = {.budget = b}};
    c->of = by_node(c, w, few);
    c->position = by_node(c, w, few);
    c->index = by_node(c, w, few);
    c->stack = by_node(c, w, few);
    c->frames = by_node(c, w, few);
    c->at = by_node(c, w, few);
    return b->state == BUDGET_LEFT;
}

#define ENDED UINT32_MAX /* index of a node whose component is known: greater than any other */

struct tarjan {
    struct components *c;
    const struct view *w;
    uint32_t *low; /* position serves until the node's component has ended */
    uint32_t indexes, positions, stacked, depth;
};

static void enter(struct tarjan *t, uint32_t node) {
    t->c->index[node] = t->low[node] = ++t->indexes;
    t->c->stack[t->stacked++] = node;
    t->c->frames[t->depth] = node;
    t->c->at[t->depth++] = 0;
}

static void end_component(struct tarjan *t, uint32_t root) {
    const struct graph *g = t->w->g;
    uint32_t bottom = t->stacked, transactions = 0;
    do {
        uint32_t node = t->c->stack[--bottom];
        transactions += node < g->t->count || node >= g->nodes;
    } while (t->c->stack[bottom] != root);
    uint32_t number = transactions > 1 ? ++t->c->count : 0;
    while (t->stacked > bottom) {
        uint32_t node = t->c->stack[--t->stacked];
        t->c->index[node] = ENDED;
        t->c->of[node] = number;
        t->c->position[node] = t->positions++;
    }
}

static void lower(uint32_t *low, uint32_t to) {
    if (to < *low) *low = to;
}

static bool visit(struct tarjan *t, uint32_t root, struct budget *b) {
    const uint32_t *index = t->c->index;
    enter(t, root);
    while (t->depth) {
        uint32_t node = t->c->frames[t->depth - 1];
        struct step s = view_step(t->w, node, &t->c->at[t->depth - 1]);
        if (s.node == NONE) {
            if (t->low[node] == index[node]) {
                end_component(t, node);
                if (--t->depth && budget_spent(b)) return false;
            } else {
                t->depth--;
                lower(&t->low[t->c->frames[t->depth - 1]], t->low[node]);
            }
        } else if (index[s.node] == 0) {
            enter(t, s.node);
        } else if (index[s.node] != ENDED) {
            lower(&t->low[node], index[s.node]);
        }
    }
    return true;
}

bool components_find(struct components *c, const struct view *w, const uint32_t *roots, uint32_t roots_count,
                     struct budget *b) {
    struct tarjan t = {.c = c, .w = w, .low = c->position};
    uint32_t count = roots ? roots_count : view_nodes(w);
    for (uint32_t i = 0; i < count; i++) c->index[roots ? roots[i] : i] = 0;
    c->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t root = roots ? roots[i] : i;
        if (c->index[root] == 0 && !visit(&t, root, b)) return false;
    }
    return true;
}
