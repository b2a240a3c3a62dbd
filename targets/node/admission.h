/* Admission control: decides whether a replica takes another request, or refuses it at once. Without it, the queues of
 * an overloaded cluster grow until every answer comes after its client's timeout, and the retries keep them full long
 * after the overload has ended (a metastable failure; Bronson et al., HotOS 2021).
 *
 * A *window* limits the requests that wait for an answer. Like CoDel (RFC 8289), it reacts to the time that requests
 * spend in queues, not to their number or to the round trip. A request may take what it would take without load, plus
 * an allowance for queues. Quicker answers widen the window, and slower ones narrow it in proportion.
 *
 * For example, a write takes 200 ms without load, and the allowance is 400 ms. If writes take 200 ms, the window can
 * double in each round trip, however many clients there are. If they take 1.2 s, it halves.
 *
 * The replica cannot see the queues: they are in links, CPUs and disks of any node, or in the protocol. It only needs
 * the time from a request to its answer, so one mechanism serves all protocols. */
#pragma once

#include "targets/protocols/protocol.h"

struct ticket { /* of an admitted request */
    uint64_t admitted_ns;
    uint64_t done_before; /* admission.done at that time */
    uint64_t waiting;     /* admission.waiting at that time, with this request */
    uint32_t cost, epoch;
};

/* Amounts of work are in bytes of commands. */
struct admission {
    uint64_t election_timeout_ns;
    uint32_t entry_points; /* the replicas that take requests at the same time */
    uint32_t epoch;        /* older tickets no longer count */
    uint64_t window, waiting, waiting_max;
    uint64_t servable;    /* the most work that, judging by any answer so far, takes only the permitted time */
    uint64_t done;        /* all work that has finished here, also that of other replicas' clients */
    uint64_t fastest_ns;  /* the quickest answer so far; 0 if there was none */
    uint64_t unloaded_ns; /* what a request takes without load at present */
    uint64_t progress_ns; /* the last answer, or when requests began to wait */
    uint64_t answered;    /* the work that the last step has answered */
    struct ticket newest; /* of those requests */
};

void admission_init(struct admission *a, uint64_t election_timeout_ns, uint32_t entry_points);

static inline bool admission_has_room(const struct admission *a) {
    return a->waiting < a->window;
}
struct ticket admission_enter(struct admission *a, size_t size, uint64_t now_ns);
/* Call once for each ticket. `served` is false if the request was refused, or its outcome is unknown. */
void admission_leave(struct admission *a, struct ticket t, bool served);
/* Call for each request that finishes here, whichever replica has admitted it. */
void admission_count_done(struct admission *a, size_t size);

/* Call at the start of each step while `answered` is not 0. The time of a step does not include the work of that step,
 * so an answer counts as given when the next one begins. */
void admission_adjust(struct admission *a, uint64_t now_ns);

/* Gives up the waiting requests. After a change of its role, a replica may not hear of them for a long time. */
void admission_forget(struct admission *a);

/* Whether requests wait without being served. That is an outage, not a queue, so clients should try other nodes. */
bool admission_is_stalled(const struct admission *a, uint64_t now_ns);
/* How long a request may spend in queues. */
uint64_t admission_allowance_ns(const struct admission *a);
