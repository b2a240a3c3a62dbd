/* What a scenario can need, and what provides it. One table answers that for refusals, for the scenarios that a suite
 * leaves out, for supports() and with it for hunts and `harrow target check`, for `harrow doctor`, and for the worlds
 * themselves.
 *
 * A run has a capability if its target, its backend and its machine all provide it. The first two are known without
 * starting anything, so a suite leaves out a scenario that they cannot run. A machine can be repaired, so what it
 * lacks is an error.
 *
 * A set of capabilities is a mask. Its lower bits are those of nemesis/fault.h, which stored runs contain. */
#pragma once

#include "harness/worlds/config.h"
#include "nemesis/fault.h"

#define CAPABILITY_ORDER (FAULT_CAPABILITIES_END << 0)
#define CAPABILITY_MAELSTROM (FAULT_CAPABILITIES_END << 1)
#define CAPABILITY_TEST_COMMANDS (FAULT_CAPABILITIES_END << 2)
#define CAPABILITY_EARLY_FAULTS (FAULT_CAPABILITIES_END << 3)
#define CAPABILITY_ROUTES (FAULT_CAPABILITIES_END << 4)

struct target;

struct capability {
    uint32_t bit;
    const char *name;    /* completes "the scenario needs" */
    const char *feature; /* its name for supports(), or NULL */
    /* The next three provide it. Each function returns NULL, or what to do without it. NULL: nothing is needed. */
    uint32_t backends; /* mask */
    const char *(*target_lacks)(const struct target *t, enum backend b);
    const char *(*machine_lacks)(enum backend b); /* tries it, so call it inside the namespaces of a run */
};

extern const struct capability capabilities[]; /* the last row has no bit */
#define EACH_CAPABILITY(row) for (const struct capability *row = capabilities; row->bit; row++)

enum backend backend_of(const struct target *t, const char *world, const struct hosts_options *hosts);
uint32_t capabilities_offered(const struct target *t, enum backend b); /* on a machine that lacks nothing */
uint32_t capabilities_machine_lacks(enum backend b, uint32_t among);
const struct capability *capability_first(uint32_t mask);            /* NULL for an empty mask */
const struct capability *capability_of_feature(const char *feature); /* or NULL */
/* Sets e to "SUBJECT needs NAME, which ... lacks: ADVICE" for the first of the missing ones, and returns -1. */
int capability_refuse(const char *subject, uint32_t missing, const struct target *t, enum backend b, struct error *e);
