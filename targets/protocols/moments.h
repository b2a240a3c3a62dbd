/* Moments: situations that tests should reach, and at which faults can be aimed. One line marks one:
 *
 *     sometimes(fx, r->lead.reads.count, "a read waited while its leader was deposed");
 *
 * The linker collects all marks, so harrow also knows those that no run reaches. Only the simulator uses them. */
#pragma once

#include "base/base.h"

enum { MOMENTS_MAX = 256, MOMENTS_OF_STEP_MAX = 8 };

struct moment {
    const char *text, *file;
    bool of_change; /* it occurs only while the members change, so a hunt waits for it only in such runs */
};
extern const struct moment *const __start_harrow_moments[], *const __stop_harrow_moments[];

struct moments_reached { /* in one step */
    uint8_t count, numbers[MOMENTS_OF_STEP_MAX];
};

static inline void moment_reach(struct moments_reached *r, const struct moment *const *mark) {
    uint8_t number = (uint8_t)(((uintptr_t)mark - (uintptr_t)__start_harrow_moments) / sizeof *mark);
    if (r->count < MOMENTS_OF_STEP_MAX && !(r->count && r->numbers[r->count - 1] == number))
        r->numbers[r->count++] = number;
}

#define sometimes(fx, condition, text) MARK_MOMENT(fx, condition, text, false)
#define sometimes_in_change(fx, condition, text) MARK_MOMENT(fx, condition, text, true)
#define MARK_MOMENT(fx, condition, text, of_change)                                                                    \
    do {                                                                                                               \
        static const struct moment moment = {text, __FILE__, of_change};                                               \
        static const struct moment *const mark __attribute__((section("harrow_moments"), used)) = &moment;             \
        if (condition) moment_reach(&(fx)->moments, &mark);                                                            \
    } while (0)
