/* Twins (Bano et al., OPODIS 2021): a second copy of a node runs with its identity. Each copy is correct, but to the
 * others the two look like one node that contradicts itself. This file decides who reaches which copy, for every world.
 *
 * A twin has a spare slot, and so its own process, disk and links. A sender names only an identity, which is the slot
 * of the original. The network then finds the copies that get the message. A node keeps its twin's slot for the whole
 * run, so a message that is still under way never changes its sender. */
#pragma once

#include "nemesis/fault.h"

struct twins {                  /* plain data; all zero in a run without slots for twins */
    uint32_t faulty;            /* mask of the nodes that have had a twin, and of the slots of those twins */
    uint32_t proven;            /* mask of the nodes that have had a twin with an effect, and have lost it again */
    uint8_t first, end;         /* the range of the slots for twins; the clients' endpoints begin at `end` */
    uint8_t partner[NODES_MAX]; /* for each faulty slot: that of the other copy */
    struct twin_condition routes[NODES_MAX]; /* by original; zero while its twin does not run */
};

static inline bool twins_is_faulty(const struct twins *t, uint32_t endpoint) {
    return t->faulty && endpoint < t->end && t->faulty >> endpoint & 1;
}

static inline bool twins_is_twin(const struct twins *t, uint32_t endpoint) {
    return twins_is_faulty(t, endpoint) && endpoint >= t->first;
}

static inline uint8_t twins_identity(const struct twins *t, uint8_t endpoint) {
    return twins_is_twin(t, endpoint) ? t->partner[endpoint] : endpoint;
}

static inline uint32_t twins_originals(const struct twins *t) {
    return t->faulty & first_nodes(t->first);
}

bool twins_have_room(const struct twins *t, uint32_t nodes); /* for the twins of this mask of nodes, too */
uint8_t twins_assign(struct twins *t, uint8_t node);         /* returns the slot of its twin, which may be new */

/* Returns the mask of the endpoints that get what `from` sends to the identity of `to`. It is 0 if `from` is a copy
 * that the receiver does not reach. If one end is a client, `client` is its number, or that of its port. */
uint32_t twins_receivers(const struct twins *t, uint8_t from, uint8_t to, uint32_t client);

struct twin_segment { /* of TCP */
    uint8_t from, to;
    uint16_t from_port, to_port;
    uint8_t flags; /* TH_SYN and the like */
};
/* Like twins_receivers, but a connection has only two ends. Returns one endpoint, or NODE_NONE. `connections` is the
 * caller's memory of which copy has which connection. */
uint8_t twins_route_segment(const struct twins *t, struct map64 *connections, struct twin_segment s);
/* twins_receivers for any other packet, which begins with a whole IPv4 header. */
uint32_t twins_route_datagram(const struct twins *t, uint8_t from, uint8_t to, struct bytes packet);
