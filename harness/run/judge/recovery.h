/* The checks `recovers` and `members`. A run uses the same conditions to know when it can stop waiting. */
#pragma once

#include "harness/run/judge/facts.h"

#define FREE_TRIES 5u /* a request that is served within so many tries may only have lost its connections */
#define RESTART_WITHIN_NS (2 * NS_PER_S) /* a node that exited is restarted within this time */
#define PROGRESS_PARTS 4u                /* a node is catching up if it gained in the last such part of the limit */

struct health_problem {
    enum health_kind {
        HEALTH_GOOD,
        HEALTH_NO_MEMBER,
        HEALTH_DOWN,
        HEALTH_PAUSED,
        HEALTH_SILENT,
        HEALTH_NO_LEADER,
        HEALTH_SEVERAL_LEADERS,
        HEALTH_NOT_FOLLOWING,
        HEALTH_BEHIND,
        HEALTH_DIVERGED,
        HEALTH_NO_INDEX,
    } kind;
    uint32_t nodes; /* the mask of those that have it */
    uint8_t other;  /* the node that they should follow or equal */
};

/* In the following functions, `h` is v->health or v->replicas. */
struct health_problem health_problem(const struct recovery_facts *v, const struct health_facts *h);
/* The services that start after the first unhealthy one. They may only be waiting for it, so they are not judged. */
struct later_services {
    uint32_t nodes, unhealthy; /* masks of nodes */
};
struct later_services health_later_services(const struct recovery_facts *v, const struct health_facts *h);
/* Looks only for a node among these that is down, paused, silent or behind. */
struct health_problem node_problem(const struct recovery_facts *v, const struct health_facts *h, uint32_t among);
/* Returns how far the node is from the index that it owes. */
uint64_t health_backlog(const struct recovery_facts *v, const struct health_facts *h, uint32_t node);
void health_describe(const struct recovery_facts *v, const struct health_facts *h, struct health_problem p,
                     struct check_result *out);

struct digest_problem {
    enum { DIGESTS_EQUAL, DIGESTS_INCOMPLETE, DIGESTS_OF_TWO_VERSIONS, DIGESTS_DIFFER } kind;
    uint32_t first, second; /* nodes */
};
struct digest_problem digest_problem(const struct recovery_facts *v);

/* Whether a replica has broken the promise to catch up without a further write. */
bool stayed_behind_while_idle(const struct recovery_facts *v);

struct check_result recovers_check(const struct facts *f);
/* Returns how much of the limit the waits that began before this time have used up for certain. */
uint64_t recovery_waited_before_ns(const struct facts *f, uint64_t time_ns);
/* Returns the time that the result names: when the last wait of some length ended. */
uint64_t recovery_end_ns(const struct recovery_facts *v, uint32_t nodes);
bool recovery_has_failed(const struct facts *f); /* harrow gave up waiting for something that the system owed */
bool recovery_has_dead_node(const struct facts *f);
uint32_t recovery_failed_nodes(const struct facts *f);         /* the mask of those that stay down, or keep exiting */
bool recovery_has_diverged(const struct facts *f);             /* two replicas have different states */
const char *recovery_target_file_error(const struct facts *f); /* of a probe that was never served, or NULL */

struct check_result members_check(const struct facts *f);
uint64_t members_limit_ns(const struct recovery_facts *v); /* how long the members may make no progress */

#define LASTING_FAILURES 3u /* fewer in a row can be lost connections */
/* Whether a healthy system may refuse this probe. harrow then stops repeating it.
 *
 * The following probes "may rightly fail":
 *
 * - An operation that only the target file knows.
 * - An operation on a deleted key that harrow cannot write again.
 * - A write that its key may refuse. Examples are an `append` to a full list, and a `write` where no value was ever
 *   overwritten. This requires that a write of the same kind has been served since the faults. It also requires that
 *   the workload's last three such writes on that key did not all fail, and that no other node serves the probe.
 * - A probe that is refused by a node which has never served a request, unless the target declares which nodes
 *   serve. That node may be a witness, which votes but holds no data.
 * - The workload's last failed write. harrow repeats this write if its kind has failed three times since its last
 *   success, with a new error. Transactions that write several keys are a kind of their own, and an operation that
 *   only the target file knows counts as a write. */
bool probe_may_fail(const struct request_wait *q);
/* Whether the state of its key may be why a probe was refused: a list is full, a balance is 0, or a key is unique. */
bool key_may_refuse(const struct probe_context *c);
