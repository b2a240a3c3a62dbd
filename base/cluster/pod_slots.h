/* The extra slots of a run in which an old pod terminates beside the pod that replaces it.
 *
 * Such a node needs several network endpoints. The run's world therefore has further slots after those of the nodes,
 * each of which belongs to one node. Nothing outside the world knows of them.
 *
 * A running pod cannot change its slot, so the numbers change instead. A node's own number always means its newest pod,
 * and the number of one of its extra slots means an old pod. For example, after the first deletion of node 0, whose
 * extra slot is 3, the new pod has the number 0 and runs in slot 3, and the old one has the number 3 and runs in slot
 * 0. The host, the network and the address table count in slots. The cluster and the target file use the numbers.
 *
 * Each function also takes NULL, for a run without extra slots. */
#pragma once

#include "base/cluster/members.h"

struct pod_slots {
    uint8_t first, end;              /* the range of the extra slots; the clients' endpoints begin at `end` */
    uint8_t node[NODES_MAX];         /* to which each slot, and each number, belongs */
    _Atomic uint8_t slot[NODES_MAX]; /* by number; the threads of a target file read it */
};

static inline uint32_t extra_slots(const struct pod_slots *s) { /* returns their mask */
    return s ? first_nodes(s->end) & ~first_nodes(s->first) : 0;
}

static inline bool is_extra_slot(const struct pod_slots *s, uint32_t slot) {
    return s && slot >= s->first && slot < s->end;
}

/* These three leave any other endpoint, and NODE_NONE, as it is. */
static inline uint8_t node_of_slot(const struct pod_slots *s, uint32_t slot) {
    return slot != NODE_NONE && is_extra_slot(s, slot) ? s->node[slot] : (uint8_t)slot;
}

static inline uint8_t slot_of_pod(const struct pod_slots *s, uint32_t number) {
    return s && number < s->end ? s->slot[number] : (uint8_t)number;
}

static inline uint8_t pod_in_slot(const struct pod_slots *s, uint32_t slot) {
    for (uint8_t number = 0; s && number < s->end; number++)
        if (s->slot[number] == slot) return number;
    return (uint8_t)slot;
}

/* The next two take and return masks. */
static inline uint32_t slots_of_pods(const struct pod_slots *s, uint32_t numbers) {
    uint32_t slots = 0;
    EACH_PLACE(number, s ? numbers : 0) slots |= 1u << slot_of_pod(s, number);
    return s ? slots : numbers;
}

static inline uint32_t with_extra_slots(const struct pod_slots *s, uint32_t nodes) {
    EACH_PLACE(slot, extra_slots(s)) nodes |= (nodes >> s->node[slot] & 1) << slot;
    return nodes;
}
