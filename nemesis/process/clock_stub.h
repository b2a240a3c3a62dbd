/* The machine code that clock_patch.c writes into a process. Each kind of CPU has its own file. */
#pragma once

#include "nemesis/process/internal.h"

#define JUMP_BYTES_MAX 8

/* The stub finds its parameters directly after its code. */
struct clock_block {
    uint8_t generation; /* its lowest bit selects the slot */
    uint8_t padding[15];
    int8_t line_of[16]; /* for each clock id, the byte offset of its entry in `lines`, or -1 if it is not adjusted */
    struct clock_slot slots[2];
};
static_assert(sizeof(struct clock_slot) == 88 && offsetof(struct clock_block, slots) == 32, "the stub's offsets");

struct vdso_entry { /* an entry point of the vDSO, and its replacement in the stub */
    const char *name;
    const uint8_t *replacement;
};

struct clock_stub {
    const uint8_t *code, *end;    /* position-independent; NULL if this CPU has no stub */
    struct vdso_entry entries[4]; /* ends with a NULL name */
    /* Encodes a jump that replaces the start of the function `original`. Returns its size. */
    size_t (*encode_jump)(uint8_t jump[JUMP_BYTES_MAX], const uint8_t *original, int32_t distance_bytes);
};
extern const struct clock_stub clock_stub;
