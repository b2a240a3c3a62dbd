/* The pace of the workload. harrow's own requests may come faster, and a third-party system may throttle them. */
#pragma once

#include <stdint.h>

struct runner;

/* Returns the length of the main phase for each request that was served in it; 0 for a bundled protocol. */
uint64_t workload_pace_ns(const struct runner *r);
