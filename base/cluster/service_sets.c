/* Computes sets of nodes from the services of a target. */
#include "base/cluster/service_sets.h"

const struct service *service_named(const struct services *all, const char *name) {
    EACH_SERVICE(s, all)
        if (strcmp(s->name, name) == 0) return s;
    return nullptr;
}

uint32_t services_one_shot_nodes(const struct services *all) {
    uint32_t nodes = 0;
    EACH_SERVICE(s, all)
        if (s->once) nodes |= s->nodes;
    return nodes;
}

uint32_t services_serving_nodes(const struct services *all) {
    uint32_t nodes = 0;
    EACH_SERVICE(s, all)
        if (s->serves && !s->once) nodes |= s->nodes;
    return nodes;
}

uint32_t services_separate_members(const struct services *all) {
    uint32_t nodes = 0;
    EACH_SERVICE(s, all)
        if (mask_count(s->nodes) == 1 && s->has_leader && !s->is_shipped && !s->once && !s->is_suite) nodes |= s->nodes;
    return mask_count(nodes) > 1 ? nodes : 0;
}

uint32_t services_siblings(const struct services *all, uint32_t node) {
    const struct service *s = service_of_node(all, node);
    return s ? s->nodes : UINT32_MAX;
}
