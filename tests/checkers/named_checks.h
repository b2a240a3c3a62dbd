/* The checks that share one function, each under a name of its own. */
#pragma once

#include "checkers/checkers.h"

#define NAMED_CHECK(function, name)                                                                                    \
    static inline void function(const struct history *h, const struct check_options *o, struct check_result *out) {    \
        checker_find(name)->check_named(name, h, o, out);                                                              \
    }
NAMED_CHECK(check_bag, "queue")
NAMED_CHECK(check_fifo, "fifo")
NAMED_CHECK(check_fifo_at_least_once, "fifo-at-least-once")
NAMED_CHECK(check_stack, "stack")
NAMED_CHECK(check_priority_queue, "priority-queue")
NAMED_CHECK(check_set, "set")
NAMED_CHECK(check_set_full, "set-full")
NAMED_CHECK(check_linearizable_set, "linearizable-set")
NAMED_CHECK(check_g_set, "g-set")
NAMED_CHECK(check_broadcast, "broadcast")
NAMED_CHECK(check_g_counter, "g-counter")
NAMED_CHECK(check_pn_counter, "pn-counter")
NAMED_CHECK(check_mutex, "mutex")
NAMED_CHECK(check_fenced_lock, "fenced-lock")
NAMED_CHECK(check_fencing, "fencing")
NAMED_CHECK(check_owned_mutex, "owned-mutex")
NAMED_CHECK(check_reentrant_mutex, "reentrant-mutex")
NAMED_CHECK(check_owned_semaphore, "semaphore")
NAMED_CHECK(check_fenced_mutex, "fenced-mutex")
NAMED_CHECK(check_reentrant_fenced_mutex, "reentrant-fenced-mutex")
NAMED_CHECK(check_write_skew, "write-skew")
NAMED_CHECK(check_monotonic, "monotonic")
NAMED_CHECK(check_sequential_writes, "sequential-writes")
NAMED_CHECK(check_causal_reverse, "causal-reverse")
