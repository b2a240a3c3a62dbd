/* Detects faults of the machine that harrow runs on during a run, and stores the first in world.machine_fault. */
#pragma once

#include "harness/worlds/world.h"

struct machine {
    struct world *world;
    char fault[640];
    uint64_t oom_kills; /* the count of OOM kills before the run */
};

void machine_begin(struct machine *m, struct world *w);
/* Checks that `folder` is writable and that the OOM killer has not struck. `error` is the errno value of a write to
 * `folder` that has already failed, or 0. */
void machine_check(struct machine *m, const char *folder, int error);
void machine_fail(struct machine *m, const char *why);
void machine_on_exit(struct machine *m, uint8_t node, int status); /* call it for exits that harrow did not cause */
void machine_on_missing_program(struct machine *m, uint8_t node, const char *why);
void machine_on_failed_start(struct machine *m, uint8_t node, int error, const char *why); /* error is an errno */
