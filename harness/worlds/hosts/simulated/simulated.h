/* The files of the simulated host, and what a debugger needs of it. */
#pragma once

#include "harness/worlds/stops.h"

#define SIMULATED_FOLDER "/run/harrow" /* holds the nodes' folders; the path is the same in every run */

/* Saved in a run's folder for a replay. */
#define SIMULATED_TARGET_FILE "target.lua"
#define SIMULATED_REPLAY_SUFFIX "-replay" /* after the name of each log */

struct stopped_thread *simulated_threads(const struct host *h, uint8_t node, size_t *count); /* see kernel_threads */
