/* Decides which node the clients of a pool ask first, and which of them connect before they are needed. */
#include "harness/worlds/client/pools.h"

#define REJOIN_NS NS_PER_S /* after a fault, a node gets this time to find its peers */
#define RETRY_HOME_NS (5 * NS_PER_S)
#define DOUBLINGS_MAX 8u
#define SPARES_MIN 2u
#define USED_PER_SPARE 4u

void pools_join(struct client_pools *all, const struct world_config *c, struct pool_member *m, uint32_t client,
                uint8_t home) {
    *m = (struct pool_member){.client = client};
    if (client >= c->clients - c->extra_clients) return;

    struct client_pool *p = m->pool = &all->of[regions_of_process(&c->regions, client)][home];
    if (p->last) {
        m->rank = p->last->rank + 1;
        p->last->next = m;
    } else {
        p->route = p->reads = p->local = (struct pool_route){.node = home, .is_starting = c->regions.count};
        p->endpoint = regions_client_endpoint(&c->regions, c->nodes, client);
        p->first = m;
    }
    p->last = m;
}

uint32_t nodes_cut_off(const struct world *w) {
    uint8_t leader = w->ops->leader(w);
    uint32_t minority = w->roster.minority;
    return leader == NODE_NONE || minority >> leader & 1 ? minority : minority | w->roster.cuts[leader];
}

bool node_is_reachable(const struct world *w, uint8_t endpoint, uint8_t node) {
    return !((w->roster.cuts[endpoint] >> node | w->roster.cuts[node] >> endpoint) & 1);
}

static bool looks_healthy(const struct world *w, uint8_t endpoint, uint8_t node) {
    struct node_status s = w->ops->node_status(w, node);
    return s.up && !s.paused && !s.recovering && node_is_reachable(w, endpoint, node) &&
           !(nodes_cut_off(w) >> node & 1);
}

/* A real client library finds out with health checks that a node is back, and not with the application's requests.
 * Here, harrow's knowledge of the faults takes their place. A node that looks healthy may still not serve, for example
 * because only a primary does. So the pause doubles after each futile return. */
void route_try_home(struct pool_route *r, const struct world *w, uint8_t endpoint, uint8_t home) {
    if (r->node == home) return;
    uint64_t now_ns = world_now_ns(w), ended_ns = w->roster.fault_ended_ns[home];
    uint64_t due_ns = ended_ns > r->left_ns ? ended_ns + REJOIN_NS : r->retry_ns;
    if (now_ns < due_ns || !looks_healthy(w, endpoint, home)) return;
    if (r->returns < DOUBLINGS_MAX) r->returns++;
    *r = (struct pool_route){.node = home, .returns = r->returns, .returned_ns = now_ns};
}

void route_left(struct pool_route *r, const struct world *w, uint64_t started_ns, uint8_t from, uint8_t to,
                bool hinted) {
    if (r->node != from || from == to || started_ns < r->returned_ns) return;
    r->node = to;
    r->hinted = hinted;
    r->left_ns = started_ns;
    r->retry_ns = world_now_ns(w) + (RETRY_HOME_NS << r->returns);
    r->prepared = nullptr;
}

void route_served(struct pool_route *r, const struct world *w, uint64_t started_ns, uint8_t node, uint8_t home,
                  bool hinted) {
    route_left(r, w, started_ns, r->node, node, hinted);
    if (node == home) r->returns = 0;
    /* What a node answered while the cluster was starting is no reason to stay in another region. */
    if (r->is_starting && !hinted) r->retry_ns = 0;
    r->is_starting = false;
}

/* A request takes the free client with the lowest number, so the next ones are those that a burst will need. How many
 * connect depends only on the load, and not on the size of the pool. */
struct pool_member *route_next_spare(struct pool_route *r, const struct pool_member *served) {
    struct pool_member *next = r->prepared ? r->prepared->next : served->pool->first;
    if (!next || next->rank > served->rank + served->rank / USED_PER_SPARE + SPARES_MIN) return nullptr;
    return r->prepared = next;
}
