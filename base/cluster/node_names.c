/* Keeps the services of the current run, which give its nodes their names. */
#include "base/cluster/node_names.h"

static struct services current;
static struct pod_slots slots;

void node_names_use(const struct services *all) {
    current = *all;
    slots.first = slots.end = 0;
}

void node_names_use_slots(const struct pod_slots *given) {
    slots = *given;
}

struct node_label node_name(uint32_t node) {
    return services_node_name(&current, is_extra_slot(&slots, node) ? slots.node[node] : node);
}

struct node_label node_slot_name(uint32_t slot) {
    struct node_label name = node_name(slot);
    if (is_extra_slot(&slots, slot)) string_append(name.text, sizeof name.text, ".slot%u", slot + 1);
    return name;
}

uint8_t node_named(struct bytes name) {
    for (uint8_t node = 0; service_of_node(&current, node); node++)
        if (bytes_equal(name, bytes_str(node_name(node).text))) return node;

    uint32_t number = 0;
    for (size_t i = 1; i < name.size; i++) {
        if (name.data[0] != 'n' || name.data[i] < '0' || name.data[i] > '9' || number > NODES_MAX) return NODE_NONE;
        number = 10 * number + (uint32_t)(name.data[i] - '0');
    }
    return number >= 1 && number <= NODES_MAX ? (uint8_t)(number - 1) : NODE_NONE;
}

const char *node_service_name(uint32_t node) {
    const struct service *s = service_of_node(&current, is_extra_slot(&slots, node) ? slots.node[node] : node);
    return s ? s->name : "";
}

uint32_t node_siblings(uint32_t node) {
    const struct service *s = service_of_node(&current, node);
    return s ? s->nodes : UINT32_MAX;
}
