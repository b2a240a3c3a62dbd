/* Arithmetic of majorities, and of the ballots of the Paxos family. */
#pragma once

#include "targets/protocols/protocol.h"

static inline uint32_t majority_of(uint32_t nodes) {
    return nodes / 2 + 1;
}
static inline uint32_t one_too_few(uint32_t nodes) { /* for planted bugs */
    return nodes - majority_of(nodes);
}
static inline uint32_t other_places(const struct config *c) { /* their mask */
    return mask_of_first(c->nodes) & ~(1u << c->self);
}

/* Returns the greatest number that at least `quorum` of the values reach. Sorts the values. */
static inline uint64_t quorum_reaches(uint64_t *values, uint32_t count, uint32_t quorum) {
    assert(quorum >= 1 && quorum <= count);
    for (uint32_t i = 1; i < count; i++) {
        uint64_t v = values[i];
        uint32_t at = i;
        for (; at > 0 && values[at - 1] < v; at--) values[at] = values[at - 1];
        values[at] = v;
    }
    return values[quorum - 1];
}

/* A ballot is a round with the replica's number in its low bits, so no two replicas share one (Lamport 1998, 2.2). */
enum { BALLOT_NODE_BITS = 4 };
static_assert(MEMBERS_MAX < 1 << BALLOT_NODE_BITS, "a ballot has room for the node's number");

static inline uint64_t ballot_of(uint64_t round, uint8_t node) {
    return round << BALLOT_NODE_BITS | node;
}
static inline uint64_t ballot_round(uint64_t ballot) {
    return ballot >> BALLOT_NODE_BITS;
}
static inline uint8_t ballot_node(uint64_t ballot) {
    return ballot & ((1u << BALLOT_NODE_BITS) - 1);
}
/* Whether a value that was accepted at the ballot `reported` replaces the one found so far (Lamport 2001, P2c).
 * `first_stays` is a planted bug. */
static inline bool replaces_found(uint64_t reported, uint64_t found, bool first_stays) {
    return reported > found && !(first_stays && found);
}
