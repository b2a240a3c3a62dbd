/* The limits on the endpoints of a run: its nodes, and then the clients of each region. A set of them is a 32-bit mask.
 *
 * There are two limits on nodes. NODES_MAX holds wherever there are ballots or a `struct members`, whose masks have 16
 * bits: for protocols and for target files. Node programs have neither, so code that serves them uses RUN_NODES_MAX. */
#pragma once

#include "base/cluster.h"

#define REGIONS_MAX 15
#define ENDPOINTS_MAX (NODES_MAX + REGIONS_MAX)
#define RUN_NODES_MAX (ENDPOINTS_MAX - 1) /* the clients need one endpoint */

static inline uint32_t first_nodes(uint32_t count) { /* returns their mask */
    return (1u << count) - 1;
}
