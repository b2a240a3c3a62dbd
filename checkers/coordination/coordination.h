/* Checks of coordination services: locks, semaphores, fencing tokens, leases and task queues.
 *
 * They follow the rules in checkers/checkers.h. Each key is a separate lock, lease or queue. A lock has the operations
 * `acquire`, which returns a fencing token (an integer) or nil, and `release`. An ok operation that returned `false`
 * had no effect.
 *
 * lock.c checks locks that anyone may release, and owners.c those with an owner. leases.c checks leases, and
 * tasks.c task queues. */
#pragma once

#include "checkers/checkers.h"

extern const struct model_option permits_option, amounts_option, depth_option;
extern const struct model_option visibility_option, final_ack_option, counts_option, outdated_ack_option;

/* Checks a lock. Exact, in O(n log n) unless an owner continues after an operation of unknown outcome.
 *
 * mutex            one holder at a time; anyone may release it
 * fenced-lock      its holder can lose it, as a lease: tokens must grow, and releases are ignored
 * fencing          fenced-lock with a resource: `use` must never accept a smaller token after a greater one
 * owned-mutex      only the owner can release it. The owner is the process, or the client if results name one. It holds
 *                  the lock from the completion of its acquire to the invocation of its release
 * reentrant-mutex  the owner may acquire it again, and must release it as many times
 * semaphore        only their owners can release its permits
 *
 * In fenced-mutex and reentrant-fenced-mutex, each holder also gets a greater token than all earlier holders. */
named_check check_lock;

/* Checks that a lease's keys live as long as the lease, and vanish together. `grant` returns [TTL in ms, number of
 * keys], `keepalive` returns the TTL, and `read` counts the keys. */
void check_leases(const struct history *h, const struct check_options *o, struct check_result *out);
/* Checks that no lease expires while its holder asks in time to renew it, even if the requests fail. The operations are
 * those of check_leases. No service promises this under all faults, so a scenario must choose suitable faults. */
void check_kept_alive(const struct history *h, const struct check_options *o, struct check_result *out);

/* Checks a queue that hides a message while a client works on it. `dequeue` takes the visibility timeout in ms and
 * returns [message, receipt, count]. `ack` and `nack` take the receipt, and `extend` takes [receipt, ms]. `dead-letter`
 * returns a message that the queue gave up on, and `drain` returns all remaining messages. O(n log n). */
void check_tasks(const struct history *h, const struct check_options *o, struct check_result *out);
bool tasks_violation_lasts(const struct check_result *invalid); /* see struct checker */
