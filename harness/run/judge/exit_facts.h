/* Facts: how nodes ended, which failures they reported, and what faults delivered to them. */
#pragma once

#include "base/causes.h"
#include "base/cluster/services.h"
#include "harness/worlds/node_events.h"
#include "history/history.h"

struct delivery { /* one fault has done one kind of thing to one node, once or several times */
    /* When it first and last did so. An effect of a disk may be dated later, but not after the node's next exit or
     * failure, nor after the end of its process. */
    uint64_t first_ns, last_ns;
    uint64_t amount_ns; /* the length of a stall, or the greatest error of a clock; otherwise 0 */
    uint32_t fault;     /* its index in the history */
    uint8_t node;
    enum delivery_kind kind;
};

struct exit_facts {
    struct node_exit *exits; /* in the order of time, like the failures */
    size_t exits_count;
    struct node_failure *failures;
    size_t failures_count;
    struct delivery *deliveries;
    size_t deliveries_count;
    struct client_incidents clients;
    uint32_t callees[NODES_MAX]; /* for each node, the mask of those to which it has connected or sent a datagram */

    bool may_exit, may_exit_joining; /* as the target declares */
    bool has_target_file;
    bool looks_inside;   /* false with --no-invariants */
    bool has_assertions; /* a node has reported the result of an assertion */

    bool bundled;       /* the target is a bundled protocol, so it has invariants */
    bool has_oracle;    /* the simulator checked them between the nodes, until a restore */
    bool restored;      /* a new cluster was formed from a backup */
    uint32_t byzantine; /* the nodes that lied or had a twin; nothing that they did from then on is here */
    uint64_t events;    /* of the simulator */
    const char *invariant, *violation; /* the name of the one that was broken, and its message; or NULL */
    bool names_cause;                  /* the message is a node's own, and tells different failures apart */
};

/* Whether nothing that harrow has asked for, or the target declares, allows the end of a node's own process. It may
 * still have a cause. Most services have a restart policy, which lets them fail during faults but not for ever. So for
 * a service, which may be NULL, it covers only status 0 here. */
static inline bool exit_is_crash(const struct node_exit *x, const struct service *service, bool may_exit) {
    if (x->phase.unhealthy && !x->of_child) return true;
    if (service) may_exit = (service->may_exit || service->restarts) && !x->status && !x->signal;
    return !may_exit && !x->of_child && !x->place.is_expected && !x->phase.stopping && !x->phase.leaving &&
           !x->phase.joining;
}

struct facts;
struct check_result;

/* Whether the program ended in an orderly way, as harrow expected: after SIGTERM, or while it left or joined. */
bool exit_is_routine(const struct facts *f, const struct node_exit *x);
/* Returns the name of what excuses an exit, or NULL if nothing does. */
const char *exit_excuse(const struct facts *f, const struct node_exit *x);
const char *failure_excuse(const struct facts *f, const struct node_failure *failure); /* the same */
const char *client_excuse(const struct facts *f, const struct client_incident *x); /* and for one that is not overdue */
/* Whether an exit or a default failure without an excuse has a report or a stack, which shows a bug of the program. */
bool has_unexcused_crash(const struct facts *f);
/* Returns the hashes of the causes of the crashes that fail the run. The caller frees them. */
struct map64 failing_causes(const struct facts *f);
/* Notes that a crash was excused, unless it is among those. */
void note_crash(const struct map64 *failing, const struct failure_place *place, struct check_result *out);
/* Sets a cause of this kind, whose detail names the exit. That must be one of f->exits.exits. */
void name_exit(const struct facts *f, const struct node_exit *x, enum cause_kind kind, struct check_result *out);
