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
 * A set of capabilities is a mask. Its lower 32 bits are those of nemesis/fault.h, which is all that a world or a
 * nemesis needs. */
#pragma once

#include "base/cluster/operations.h"
#include "base/cluster/steps.h"
#include "harness/worlds/config.h"
#include "nemesis/fault.h"

/* The capabilities that follow those of faults. After them come the operations and the steps. */
enum {
    RUN_CAPABILITY_ORDER,
    RUN_CAPABILITY_MAELSTROM,
    RUN_CAPABILITY_TEST_COMMANDS,
    RUN_CAPABILITY_EARLY_FAULTS,
    RUN_CAPABILITY_ROUTES,
    RUN_CAPABILITY_SNAPSHOTS,
    RUN_CAPABILITY_SERIALIZABLE,
    RUN_CAPABILITIES
};
constexpr int FAULT_CAPABILITY_BITS = 32;

/* It has as many bits as the tables have rows. */
typedef unsigned _BitInt(FAULT_CAPABILITY_BITS + RUN_CAPABILITIES + OP_CUSTOM + TXN_STEPS) capability_mask;

#define CAPABILITY(name) ((capability_mask)1 << (FAULT_CAPABILITY_BITS + RUN_CAPABILITY_##name))
/* These two convert masks of enum op_function and of enum txn_step. */
#define CAPABILITY_OPERATIONS(mask) ((capability_mask)(mask) << (FAULT_CAPABILITY_BITS + RUN_CAPABILITIES))
#define CAPABILITY_STEPS(mask) (CAPABILITY_OPERATIONS(mask) << OP_CUSTOM)

struct target;

struct capability {
    capability_mask bit;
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

enum backend backend_of(const struct target *t, enum world_kind world, const struct hosts_options *hosts);
/* Returns those of `among` that the target or the backend lacks, whatever the machine. */
capability_mask capabilities_lacking(const struct target *t, enum backend b, capability_mask among);
uint32_t capabilities_offered(const struct target *t, enum backend b); /* to nemeses, on a machine that lacks nothing */
uint32_t capabilities_machine_lacks(enum backend b, uint32_t among);
const struct capability *capability_first(capability_mask mask);     /* NULL for an empty mask */
const struct capability *capability_of_feature(const char *feature); /* or NULL */
/* Sets e to "SUBJECT needs NAME, which ... lacks: ADVICE" for the first of the missing ones, and returns -1. */
[[nodiscard]] int capability_refuse(const char *subject, capability_mask missing, const struct target *t,
                                    enum backend b, struct error *e);
