/* What a scenario can need, and what provides it. One table answers that for refusals, for the scenarios that a suite
 * leaves out, for supports() and with it for hunts and `harrow target check`, for `harrow doctor`, and for the worlds
 * themselves.
 *
 * A run has a capability if its target, its backend and its machine all provide it. The first two are known without
 * starting anything, so a suite leaves out a scenario that they cannot run. A machine can be repaired, so what it
 * lacks is an error.
 *
 * The steps of `txn` are the exception: if a target file does not declare them, the table offers all that the file
 * allows, and run_lacks() removes those that a trial has refused.
 *
 * A set of capabilities is a mask. Its lower 32 bits include those of nemesis/fault.h, which is all that a world or a
 * nemesis needs. */
#pragma once

#include "base/cluster/operations.h"
#include "base/cluster/steps.h"
#include "harness/worlds/config.h"
#include "nemesis/fault.h"

#define CAPABILITY_ORDER (FAULT_CAPABILITIES_END << 0)
#define CAPABILITY_MAELSTROM (FAULT_CAPABILITIES_END << 1)
#define CAPABILITY_TEST_COMMANDS (FAULT_CAPABILITIES_END << 2)
#define CAPABILITY_EARLY_FAULTS (FAULT_CAPABILITIES_END << 3)
#define CAPABILITY_ROUTES (FAULT_CAPABILITIES_END << 4)
#define CAPABILITY_SNAPSHOTS (FAULT_CAPABILITIES_END << 5)
#define CAPABILITY_SERIALIZABLE (FAULT_CAPABILITIES_END << 6)
/* These two convert masks of enum op_function and of enum txn_step. */
#define CAPABILITY_OPERATIONS(mask) ((FAULT_CAPABILITIES_END << 7) * (mask))
#define CAPABILITY_STEPS(mask) (CAPABILITY_OPERATIONS(1u << OP_CUSTOM) * (mask))
/* Each kind of fault, operation and step takes a bit. The last bit is a power of two, so it overflows to 0. */
static_assert(CAPABILITY_STEPS(1u << (TXN_STEPS - 1)) != 0, "the capabilities no longer fit a mask of 64 bits");

struct target;

struct capability {
    uint64_t bit;
    const char *name;    /* completes "the scenario needs" */
    const char *feature; /* its name for supports(), or NULL */
    /* The next three provide it. Each function returns NULL, or what to do without it. NULL: nothing is needed. */
    uint32_t backends; /* mask */
    const char *(*target_lacks)(const struct target *t, enum backend b);
    const char *(*machine_lacks)(enum backend b); /* tries it, so call it inside the namespaces of a run */
    const char *operation;                        /* the target must have this operation; or NULL */
    uint32_t step;                                /* and the step of `txn` with this bit; or 0 */
};

extern const struct capability capabilities[]; /* the last row has no bit */
#define EACH_CAPABILITY(row) for (const struct capability *row = capabilities; row->bit; row++)

enum backend backend_of(const struct target *t, const char *world, const struct hosts_options *hosts);
/* Returns those of `among` that the target or the backend lacks, whatever the machine. */
uint64_t capabilities_lacking(const struct target *t, enum backend b, uint64_t among);
uint32_t capabilities_offered(const struct target *t, enum backend b); /* to nemeses, on a machine that lacks nothing */
uint32_t capabilities_machine_lacks(enum backend b, uint32_t among);
const struct capability *capability_first(uint64_t mask);            /* NULL for an empty mask */
const struct capability *capability_of_feature(const char *feature); /* or NULL */
/* Sets e to "SUBJECT needs NAME, which ... lacks: ADVICE" for the first of the missing ones, and returns -1. */
int capability_refuse(const char *subject, uint64_t missing, const struct target *t, enum backend b, struct error *e);
