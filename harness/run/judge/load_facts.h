/* Facts: what the workload has tested. The kind of each operation's error is the history's column `error_kind`, and
 * history_answered tells whether an operation was served. */
#pragma once

#include "history/history.h"

struct sent_kind { /* a kind of request that the workload has sent: a function, or a step of transactions */
    uint32_t name; /* intern id */
    /* For a step: the first `txn` operation that has it. UINT32_MAX for a function, or if only recipes use the step. */
    uint32_t first_txn;
    bool served; /* such a request succeeded, or certainly failed because a comparison did not match */
    /* NO_STRING, except in runs up to 0.7.0: the intern id of an error that they took for a mismatch, because it
     * contains that word. Their histories count such a request as served. */
    uint32_t guess;
};

struct load_facts {
    uint32_t min_ops;
    struct sent_kind *kinds; /* in the order in which the first request of each ended */
    size_t kinds_count;

    /* The rest only adds remarks. */
    uint32_t client_nodes;        /* the nodes that were members at the start, and that clients may ask */
    bool pinned_to_node;          /* clients follow no redirect */
    bool checks_values;           /* the scenario has a check of the history, not only service-level checks */
    uint8_t busiest_node;         /* whose simulated CPU worked most in the main phase, after the warm-up */
    uint64_t busy_ns, elapsed_ns; /* how long it worked (0 without simulated costs), and in how much time */
};
