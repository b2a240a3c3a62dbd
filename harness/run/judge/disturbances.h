/* What may have kept a program waiting, or made its requests fail: the faults that reached it or a node that it uses,
 * and the times in which such a node was down. */
#pragma once

#include "harness/run/judge/facts.h"

struct disturbance {
    uint64_t start_ns, end_ns; /* it includes the delayed effects of a fault; UINT64_MAX if it never ended */
    const char *name;
    bool hits_packets; /* TCP may have lost some, and then waits longer and longer before it sends them again */
    bool is_silent;    /* connections ended, and their other ends may never learn of it */
    bool is_task;      /* of `upkeep`; it may keep a program waiting, but is part of normal operation */
};

struct disturbances {
    struct disturbance *list; /* sorted by their starts, and never NULL; the caller frees it */
    size_t count;
};

/* Returns those of a node's programs. NODE_NONE stands for a client program, which uses the nodes that serve. */
struct disturbances disturbances_of(const struct facts *f, uint8_t node);
