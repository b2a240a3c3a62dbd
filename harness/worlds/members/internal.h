/* Private to harness/worlds/members: the state that its files share. All sets of places are masks. */
#pragma once

#include "harness/worlds/members/membership.h"

#define REASON_MAX 200

struct change {
    struct change_condition wanted;
    struct member_change request; /* filled in when the change is admitted */
    uint32_t fault;
    enum change_outcome outcome;
    enum change_outcome verdict; /* the final answer of a node, or OUTCOME_PENDING */
    char reason[REASON_MAX];     /* for the outcome; until then, why the change is not done yet */
    bool open;                   /* it is pending, or may still take effect */
    bool admitted;               /* no earlier change of the same places is pending, and it makes sense */
    bool blocked;                /* the guard holds it back */
    bool asked, in_flight;
    bool put_off;   /* the last answer was ANSWER_TRY_AGAIN */
    bool accepted;  /* the last answer was ANSWER_ACCEPTED */
    bool uncertain; /* a request may have had an effect */
    bool affected;  /* the role of one of its places has changed */
    uint64_t ask_ns, answered_ns, deadline_ns;
    uint64_t waiting_ns; /* since when it has been asked for in a healthy cluster, without progress */
    uint64_t ignored_ns; /* when its time was up although the cluster owed it, or 0 */
};

struct membership {
    struct world *world;
    uint32_t places;
    uint64_t wake_tag, wake_ns;
    bool healed, stopped, faulty;
    bool is_forming; /* some founders have not joined yet */
    uint32_t cut[NODES_MAX];

    struct member_id id[NODES_MAX]; /* of the latest node in each place */
    uint32_t joining;               /* enlisted nodes that have not been members yet */
    uint32_t removed;               /* places whose latest node has left for good */

    struct members current; /* the latest committed configuration that a node has shown */
    uint64_t version, progress_ns;
    uint32_t confirmed;                   /* nodes that have shown `current` as committed */
    struct members_view views[NODES_MAX]; /* as of the last step */
    uint32_t viewed, agreeing, up;        /* nodes that then had a view; showed `current`; ran */
    uint8_t leader;                       /* or NODE_NONE */
    bool has_had_leader;
    uint64_t unsteady_ns; /* the last time at which a member was down or cut off, or there was no leader */
    char conflict[2 * MEMBERS_TEXT_MAX + 96];

    struct change *changes; /* in the order of their start; the index is the tag of the requests */
    size_t count, capacity;
    size_t first_open; /* no earlier change is open */
    uint32_t asks;
};

#define EACH_OPEN(c, m)                                                                                                \
    for (struct change *c = (m)->count ? (m)->changes + (m)->first_open : nullptr; c && c < (m)->changes + (m)->count; \
         c++)                                                                                                          \
        if (c->open)

static inline uint32_t places_named(const struct change *c) {
    return c->wanted.add | c->wanted.learners | c->wanted.remove;
}

/* Reads all views, and updates `current` and the world's masks. Returns the places whose role has changed. */
uint32_t views_merge(struct membership *m);
void views_publish(struct membership *m);
uint32_t views_dead(const struct membership *m); /* as in struct places */
/* Whether the cluster has been steady since before since_ns, and every member shows `current`. A request from before
 * that time has then had all its effects. */
bool views_are_calm(const struct membership *m, uint64_t since_ns);

enum safety { SAFE, UNSAFE_NOW, UNSAFE_FOREVER };
enum safety guard_change(const struct membership *m, const struct change *c);
bool guard_quorum_lost(const struct membership *m);
