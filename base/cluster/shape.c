/* Computes quorums; see the header. */
#include "base/cluster/shape.h"

#include "base/cluster/service_sets.h"

static void add_quorum(struct quorums *q, struct quorum one) {
    assert(q->count < sizeof q->list / sizeof *q->list);
    q->list[q->count++] = one;
}

struct quorums quorums_of_target(const struct shape *declared, const struct services *services, uint32_t nodes,
                                 uint32_t byzantine) {
    struct quorums q = {.byzantine = byzantine < nodes ? byzantine : nodes - 1};
    EACH_SERVICE(s, services)
        if (!s->once) add_quorum(&q, majority_quorum(s->nodes));

    for (const struct shape_group *g = declared->groups; g < declared->groups + declared->count; g++) {
        struct shape_group whole = *g;
        if (!g->nodes) whole.nodes = first_nodes(nodes);
        if (group_is_fixed(g)) add_quorum(&q, group_quorum(&whole));
    }
    return q;
}

struct quorum quorums_first_unmet(const struct quorums *q, uint32_t voters, uint32_t set) {
    struct quorum of_voters = {voters, quorum_size(mask_count(voters), q->byzantine)};
    if (!q->count && !quorum_is_met(of_voters, set)) return of_voters;
    for (uint32_t i = 0; i < q->count; i++)
        if (!quorum_is_met(q->list[i], set)) return q->list[i];
    return (struct quorum){};
}

bool quorums_can_serve(const struct quorums *q, uint32_t voters, uint32_t set) {
    return quorums_first_unmet(q, voters, set).size == 0;
}

bool quorums_survive(const struct quorums *q, uint32_t voters, uint32_t lost) {
    return quorums_can_serve(q, voters, ~lost) && quorum_is_met(majority_quorum(voters), ~lost);
}

uint32_t quorums_indispensable(const struct quorums *q, uint32_t voters) {
    uint32_t nodes = 0;
    EACH_PLACE(node, voters) nodes |= (uint32_t)!quorums_can_serve(q, voters, ~(1u << node)) << node;
    return nodes;
}
