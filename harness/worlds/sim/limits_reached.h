/* Shows which limits of the bundled store a simulated run has reached. */
#pragma once

#include "harness/worlds/world.h"

/* Returns the mask of enum kv_limit, for all nodes since the start of the run. `w` is a simulator. */
uint32_t sim_limits_reached(struct world *w);
