/* Carries out changes of a cluster's members, in every world, with the mechanisms of struct membership_ops.
 *
 *   views.c            merges what the nodes say into the current members
 *   guard.c            decides whether a change, or the loss of a node, would leave a quorum
 *   change_progress.c  takes each change to its outcome: enlists new nodes, asks, and retires the nodes that have left
 *
 * A change is done when a quorum of the members shows it, whatever its request was answered. A change that has another
 * outcome may still take effect, so it stays open, and counts for the guard, until all members show that it has not. */
#pragma once

#include "harness/worlds/world.h"

#define CHANGE_TIMEOUT_NS (20 * NS_PER_S) /* the default time that a change may take without progress */

enum change_outcome { OUTCOME_PENDING, OUTCOME_DONE, OUTCOME_REFUSED, OUTCOME_GIVEN_UP, OUTCOME_UNKNOWN, OUTCOMES };
extern const char *const change_outcome_names[OUTCOMES];

struct membership;
/* The last `spares` of the places are vacant. The caller passes each wake-up with `wake_tag` to membership_step. */
struct membership *membership_new(struct world *w, uint32_t places, uint32_t spares, uint64_t wake_tag);
/* For a run that does not wait until the nodes are ready. In some systems, the founders join one by one, and one that
 * has yet to join would look removed. So changes wait until a view has shown them all. */
void membership_await_founders(struct membership *m);
void membership_free(struct membership *m);
void membership_step(struct membership *m); /* may be called at any time */
void membership_answered(struct membership *m, uint64_t tag, enum change_answer answer, const char *text);
/* cut[n] is the mask of the nodes that receive nothing from node n. */
void membership_set_cuts(struct membership *m, const uint32_t cut[NODES_MAX]);
void membership_set_faulty(struct membership *m, bool faulty); /* whether any fault other than a change is active */

/* Starts a change, which cannot be cancelled. `fault` is its open record in the history, which ends with the change. */
void membership_begin(struct membership *m, const struct change_condition *wanted, uint32_t fault);
/* Returns false if the fault is no change. `reason` is valid until the next step. */
bool membership_outcome(const struct membership *m, uint32_t fault, enum change_outcome *outcome, const char **reason);
/* Whether the other voters are a majority without these nodes, however the open changes end. */
bool membership_may_destroy(const struct membership *m, uint32_t nodes);

struct places { /* masks */
    uint32_t voters, outgoing, learners;
    uint32_t vacant;  /* free for a new node: no member has them, and no open change names them */
    uint32_t running; /* nodes that are no longer members, but have not been retired */
    uint32_t dead;    /* nodes that never run again, and members without a node */
};
struct places membership_places(const struct membership *m);

/* The faults have ended. Changes that were never asked for are given up; the others go on without a time limit,
 * unless the cluster puts them off while a member is dead. */
void membership_heal(struct membership *m);
/* Ends all open changes as they are. Later steps do nothing. */
void membership_stop(struct membership *m);

struct membership_state {
    size_t changes;       /* how many have begun */
    uint64_t progress_ns; /* when the current members last changed */
    bool quorum_lost;     /* a forced change may have left no majority of voters alive */
    enum {
        MEMBERS_SETTLED,   /* no change is open, and all members show the same committed configuration */
        MEMBERS_UNDECIDED, /* harrow lacks a view, or must still wait */
        MEMBERS_STUCK,     /* the cluster has not finished a change, or its members disagree */
    } progress;
    uint32_t differing, unlisted; /* the live members that show another configuration; that show none */
    bool open, asking;            /* a change may still take effect; harrow is still asking for one */
    char problem[512];            /* unless settled; details follow after " (" */
    /* Describes two committed views of one version that differ, or is "". It shows a bug only if the target has a
     * version for each configuration. */
    const char *conflict;
    struct { /* the changes that the cluster owed, but had not made, when their time was up; it never made them */
        size_t count;
        uint64_t from_ns, until_ns;          /* the longest time for which one of them waited in a healthy cluster */
        char problem[MEMBERS_TEXT_MAX + 64]; /* describes that one */
    } ignored;
};
struct membership_state membership_state(const struct membership *m);

/* Describes a change, as in "add n6 n7, remove n2". Returns `out`. */
const char *change_text(const struct change_condition *wanted, char out[MEMBERS_TEXT_MAX]);
