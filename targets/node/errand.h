/* An errand lists or changes the members of a running cluster. It finds the leader, and asks until it has an answer.
 * `harrow kv member`, the HTTP port and a node that joins all use it. It runs on the loop of a channel hub. */
#pragma once

#include "targets/node/channel.h"

enum errand_kind { ERRAND_LIST, ERRAND_ADD, ERRAND_REMOVE, ERRAND_PROMOTE };
enum errand_outcome { ERRAND_PENDING, ERRAND_DONE, ERRAND_REFUSED, ERRAND_GIVEN_UP };

struct errand {
    /* The caller sets these fields, and zeroes the others. */
    struct channel_hub *hub;
    enum errand_kind kind;
    uint8_t place;                       /* to remove or promote; an errand that adds a node finds out its place */
    struct sockaddr_in newcomer;         /* either port of the node to add */
    bool as_learner;                     /* that node gets no vote */
    struct sockaddr_in seeds[NODES_MAX]; /* either port of some nodes of the cluster */
    uint32_t seeds_count;

    enum errand_outcome outcome;
    char why[400];            /* the reason for the outcome, or for the last failed attempt */
    struct wire_members view; /* the leader's, or else the newest one seen */
    uint8_t leader;           /* valid once the errand is done; NODE_NONE if none was found */

    struct channel *channel;
    struct sockaddr_in target;
    struct wire_members said, of_newcomer;
    struct member_change change;
    bool has_said, has_newcomer, has_change, asked, ambiguous, hinted;
    uint32_t visits;
    uint64_t due_ns; /* the start of the next visit, or the end of the current one */
};

/* Starts the errand, or continues it. Call it every few dozen milliseconds while the outcome is pending. */
void errand_tick(struct errand *e);
void errand_close(struct errand *e);
static inline bool errand_may_have_begun(const struct errand *e) {
    return e->ambiguous || e->asked;
}
