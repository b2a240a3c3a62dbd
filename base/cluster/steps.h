/* The steps of a transaction, as constants and as a table; both are made from steps.def. A set of steps is a mask. */
#pragma once

#include "base/base.h"

enum txn_step {
#define STEP(constant, name) TXN_##constant,
#include "base/cluster/steps.def"
#undef STEP
    TXN_STEPS,
};
#define STEP_BIT(constant) (UINT32_C(1) << TXN_##constant)
#define ALL_STEPS ((UINT32_C(1) << TXN_STEPS) - 1)

extern const char *const step_names[TXN_STEPS];
uint32_t step_named(const char *name); /* returns its bit, or 0 */
/* Adds `r` for `read`, and `w` for `write`. */
uint32_t steps_with_short_names(uint32_t steps);
/* Appends the names in quotes, separated by commas. It omits `r` and `w` if their long names are among them. */
void steps_print(uint32_t steps, struct buffer *out);
