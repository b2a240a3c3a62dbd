/* The members of a cluster, their quorums, and the steps from one configuration to another (Ongaro's thesis,
 * chapter 4). No protocol is in here, and nothing allocates.
 *
 * Nodes are a fixed pool of places, numbered from 0. In a mask, bit i stands for place i. A place is used again after
 * its member has left, so a member is identified by its place and its incarnation. The incarnation belongs to the disk:
 * it is 0 for the nodes that founded the cluster, and a node that joins with an empty disk gets a new one. */
#pragma once

#include "base/cluster/cluster.h"

struct member_id {
    uint32_t incarnation;
    uint32_t host; /* the IPv4 address of a node process, in network order; 0 in the simulator */
    uint16_t peer_port, client_port;
};

/* A configuration. While it is joint, a quorum needs a majority of the voters and a majority of the outgoing voters. */
struct members {
    uint16_t voters;
    uint16_t outgoing;              /* the voters before a joint change; 0 if the configuration is not joint */
    uint16_t learners;              /* get the log but are not among `voters`; they may still be outgoing */
    struct member_id id[NODES_MAX]; /* zero for a place without a member */
};

static inline uint32_t mask_count(uint32_t mask) {
    return (uint32_t)__builtin_popcount(mask);
}
static inline uint16_t mask_of_first(uint32_t places) {
    return (uint16_t)((1u << places) - 1);
}
/* Runs the following statement for each place of the mask, in ascending order. */
#define EACH_PLACE(place, mask)                                                                                        \
    for (uint32_t place##_left = (mask), place = 0;                                                                    \
         place##_left && (place = (uint32_t)__builtin_ctz(place##_left), true); place##_left &= place##_left - 1)

static inline uint16_t members_voting(const struct members *m) {
    return m->voters | m->outgoing;
}
static inline uint16_t members_all(const struct members *m) {
    return m->voters | m->outgoing | m->learners;
}
static inline bool members_include(const struct members *m, uint8_t place, uint32_t incarnation) {
    return members_all(m) >> place & 1 && m->id[place].incarnation == incarnation;
}
bool members_equal(const struct members *a, const struct members *b);

/* Whether these places are a quorum: is a vote won? A configuration without voters has no quorum. */
static inline bool members_is_quorum(const struct members *m, uint32_t places) {
    return 2 * mask_count(places & m->voters) > mask_count(m->voters) &&
           (!m->outgoing || 2 * mask_count(places & m->outgoing) > mask_count(m->outgoing));
}
/* The greatest number that the values of a quorum reach: which index is committed? `values` is indexed by place. */
uint64_t members_reached(const struct members *m, const uint64_t values[NODES_MAX]);
/* Whether each quorum of `a` shares a member with each quorum of `b`. Takes time exponential in their size. */
bool members_quorums_meet(const struct members *a, const struct members *b);

/* What an operator asks for. It names the result, so asking again after it is done changes nothing. */
struct member_change {
    uint16_t voters;                /* are added as learners, and promoted when they have caught up */
    uint16_t learners;              /* are added as learners, or lose their vote */
    uint16_t remove;                /* leave; a place that has another incarnation than `id` is left alone */
    struct member_id id[NODES_MAX]; /* of all these places */
};

enum change_step {
    CHANGE_DONE,
    CHANGE_NEXT,     /* the next configuration is ready; ask again when it has committed */
    CHANGE_CATCH_UP, /* a learner must catch up before it gets a vote */
    CHANGE_REFUSED_MALFORMED,
    CHANGE_REFUSED_PLACE_TAKEN,
    CHANGE_REFUSED_NO_VOTER,
};
/* Finds the step from `m` towards the change. `caught_up` is a mask of learners. One voter is added or removed
 * directly, several at once through a joint configuration. A joint configuration is first left, whatever the change. */
enum change_step members_step(const struct members *m, const struct member_change *change, uint32_t caught_up,
                              struct members *next);
const char *members_refusal_text(enum change_step refusal);

#define MEMBERS_BYTES_MAX (3 * sizeof(uint16_t) + MEMBERS_MAX * sizeof(struct member_id))
void members_write(struct writer *w, const struct members *m);
bool members_read(struct reader *r, struct members *m); /* false if it is cut short or impossible */
void member_change_write(struct writer *w, const struct member_change *change);
bool member_change_read(struct reader *r, struct member_change *change);

#define MEMBERS_TEXT_MAX 256
/* Describes a configuration, as in "n1 n2 n4, outgoing n1 n2 n3, learners n5". Returns `out`. */
const char *members_text(const struct members *m, char out[MEMBERS_TEXT_MAX]);
