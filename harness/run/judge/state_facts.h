/* Facts: what third-party nodes reported about their replicated log. */
#pragma once

#include "harness/worlds/node_states.h"

struct state_facts {
    struct node_states reported;
    uint32_t rules;               /* mask of enum log_rule: those that the target names; 0 with --no-invariants */
    uint64_t election_timeout_ns; /* of the target, if it declares one and a rule needs it; otherwise 0 */
};
