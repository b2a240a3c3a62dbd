/* Finds the service and the name of a node. */
#include "base/cluster/services.h"

#include <stdio.h>

const struct service *service_of_node(const struct services *all, uint32_t node) {
    for (uint32_t i = 0; all && node < NODES_MAX && i < all->count; i++)
        if (all->list[i].nodes >> node & 1) return &all->list[i];
    return nullptr;
}

uint32_t services_size(const struct services *all) {
    uint32_t size = 0;
    while (service_of_node(all, size)) size++;
    return size;
}

uint32_t services_third_party_code(const struct services *all) {
    uint32_t nodes = 0;
    for (const struct service *s = all->list; s < all->list + all->count; s++)
        if ((s->is_shipped && !s->serves) || s->is_stock || s->is_suite) nodes |= s->nodes;
    return nodes;
}

struct node_label services_node_name(const struct services *all, uint32_t node) {
    const struct service *s = service_of_node(all, node);
    struct node_label name;
    if (!s)
        snprintf(name.text, sizeof name.text, "n%u", node + 1);
    else if (s->nodes == 1u << node && !s->from_zero)
        snprintf(name.text, sizeof name.text, "%s", s->name);
    else
        snprintf(name.text, sizeof name.text, "%s-%u", s->name,
                 node + !s->from_zero - (uint32_t)__builtin_ctz(s->nodes));
    return name;
}
