/* The names of the steps of a transaction. */
#include "base/cluster/steps.h"

const char *const step_names[TXN_STEPS] = {
#define STEP(constant, name) name,
#include "base/cluster/steps.def"
#undef STEP
};

uint32_t step_named(const char *name) {
    for (uint32_t step = 0; step < TXN_STEPS; step++)
        if (strcmp(step_names[step], name) == 0) return UINT32_C(1) << step;
    return 0;
}

uint32_t steps_with_short_names(uint32_t steps) {
    return steps | (steps & STEP_BIT(READ) ? STEP_BIT(R) : 0) | (steps & STEP_BIT(WRITE) ? STEP_BIT(W) : 0);
}

void steps_print(uint32_t steps, struct buffer *out) {
    uint32_t long_names = steps & (STEP_BIT(READ) | STEP_BIT(WRITE));
    uint32_t printed = (steps & ~steps_with_short_names(long_names)) | long_names;
    const char *separator = "";
    for (uint32_t step = 0; step < TXN_STEPS; step++) {
        if (!(printed >> step & 1)) continue;
        buffer_printf(out, "%s\"%s\"", separator, step_names[step]);
        separator = ", ";
    }
}
