/*
 * The steps of I/O at which a fault can strike. A nemesis awaits one as a moment, such as "before rename 2". The host
 * then holds the thread that makes the call until the nemesis has acted, so that nothing of the node's work lies
 * between the step and the fault.
 */
#pragma once

#include "base/base.h"

enum io_kind : uint8_t { IO_SYNC, IO_RENAME, IO_UNLINK, IO_SEND, IO_KINDS };
extern const char *const io_kind_names[IO_KINDS];

struct io_step {
    enum io_kind kind;
    bool is_after; /* the call has succeeded, but not returned. Otherwise, it has had no effect yet */
};

static inline uint32_t io_step_bit(struct io_step s) { /* in a set of steps */
    return 1u << (2 * s.kind + s.is_after);
}

/* Returns n if the moment is the n-th such step, and sets *step. Returns 0 for any other moment. */
uint32_t io_step_parse(const char *moment, struct io_step *step);
