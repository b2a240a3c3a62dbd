/* Checks of coordination services: locks, semaphores, fencing tokens, leases and task queues.
 *
 * They follow the rules in checkers/checkers.h. Each key is a separate lock, lease or queue. A lock has the operations
 * `acquire`, which returns a fencing token (an integer) or nil, and `release`. An ok operation that returned `false`
 * had no effect.
 *
 * lock.c checks locks that anyone may release, and owners.c those with an owner. leases.c checks leases, and
 * tasks.c task queues. coordination.def has rows for the registry. */
#pragma once

#include "checkers/checkers.h"

extern const struct model_option permits_option, amounts_option, depth_option;
extern const struct model_option visibility_option, final_ack_option, counts_option, outdated_ack_option;

/* Checks a linearizable lock with one holder at a time, which anyone may release. Exact, in near-linear time. */
void check_mutex(const struct history *h, const struct check_options *o, struct check_result *out);
/* Like check_mutex, with up to `permits` holders; permits > 0. */
void check_semaphore(const struct history *h, uint32_t permits, const struct check_options *o,
                     struct check_result *out);
/* Checks a lock that its holder can lose, such as a lease: each acquire must return a greater token than all earlier
 * acquires. Releases are ignored. The check is exact and takes O(n log n). */
void check_fenced_lock(const struct history *h, const struct check_options *o, struct check_result *out);

/* Checks a lock that only its owner can release. The owner is the process, or the client if results name one. It holds
 * the lock from the completion of its acquire to the invocation of its release. Exact. It takes O(n log n),
 * unless an owner continues after an operation of unknown outcome. */
void check_owned_mutex(const struct history *h, const struct check_options *o, struct check_result *out);
/* Like check_owned_mutex, but the owner may acquire the lock again, and must release it as many times. */
void check_reentrant_mutex(const struct history *h, const struct check_options *o, struct check_result *out);
/* Checks a semaphore whose permits only their owners can release. */
void check_owned_semaphore(const struct history *h, const struct check_options *o, struct check_result *out);
/* These two check an owned mutex, and also that each holder gets a greater token than all earlier holders. */
void check_fenced_mutex(const struct history *h, const struct check_options *o, struct check_result *out);
void check_reentrant_fenced_mutex(const struct history *h, const struct check_options *o, struct check_result *out);

/* Like check_fenced_lock, with a protected resource: `use` must never accept a smaller token after a greater one. */
void check_fencing(const struct history *h, const struct check_options *o, struct check_result *out);

/* Checks that a lease's keys live as long as the lease, and vanish together. `grant` returns [TTL in ms, number of
 * keys], `keepalive` returns the TTL, and `read` counts the keys. has_leases returns whether h uses `grant`. */
bool has_leases(const struct history *h);
void check_leases(const struct history *h, const struct check_options *o, struct check_result *out);
/* Checks that no lease expires while its holder asks in time to renew it, even if the requests fail. The operations are
 * those of check_leases. No service promises this under all faults, so a scenario must choose suitable faults. */
void check_kept_alive(const struct history *h, const struct check_options *o, struct check_result *out);

/* Checks a queue that hides a message while a client works on it. `dequeue` takes the visibility timeout in ms and
 * returns [message, receipt, count]. `ack` and `nack` take the receipt, and `extend` takes [receipt, ms]. `dead-letter`
 * returns a message that the queue gave up on, and `drain` returns all remaining messages. O(n log n). */
void check_tasks(const struct history *h, const struct check_options *o, struct check_result *out);
