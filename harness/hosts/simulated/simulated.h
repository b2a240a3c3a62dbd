/* Names the files that the simulated host saves in a run's folder for a replay. */
#pragma once

#include <stdint.h>

#define SIMULATED_TARGET_FILE "target.lua"
#define SIMULATED_PROGRAM_FILE "program.txt" /* the hash and path of the first program */
#define SIMULATED_REPLAY_LOG "log-replay"    /* beside the log of each node */

uint64_t simulated_program_hash(const char *path); /* returns 0 if the file cannot be read */
