/* Looks at the instructions of a stopped thread, for spin.c and atomics.c. */
#pragma once

#include "harness/kernel/internal.h"

#define INSTRUCTION_BYTES_MAX 32 /* more than the decoder can read, whatever the bytes are */

struct instruction {
    enum {
        INSTRUCTION_OTHER,
        INSTRUCTION_ATOMIC, /* it has a lock prefix, or is an xchg with memory */
        INSTRUCTION_PAUSE,
        INSTRUCTION_SYSCALL,
        INSTRUCTION_FLAGS, /* pushf or popf; a single step would leave its trap flag to the program */
    } kind;
    /* The address of its operand in memory, or up to 4 bytes less. If it has none, this is 0 or any other address. */
    uint64_t operand;
};

struct instruction instruction_next(const struct thread *t, const struct registers *r);
struct instruction instruction_at(const struct thread *t, uint64_t at); /* without a valid operand */
/* Returns the si_code of the SIGTRAP at which the thread has stopped, and sets *at to its address. */
int trap_cause(const struct thread *t, uint64_t *at);
