/* Runs a program on an input until it ends or reaches a limit. It runs in real time, outside of any node.
 *
 * Its input and its outputs are files, not pipes. So neither side waits for the other, however much the program
 * prints, and even if it reads nothing. */
#pragma once

#include <signal.h>

#include "base/base.h"

struct program_call {
    const char *const *argv;
    const char *directory; /* a relative path in argv[0] starts there, too */
    int input;             /* the descriptor of a file, which the program reads from its current offset */
    uint64_t deadline_ns;  /* of the monotonic clock */
    size_t bytes_max;      /* of both outputs together */
    /* Once this is not 0, the program has one more second. May be NULL. */
    const volatile sig_atomic_t *interrupts;
};

struct program_result {
    enum { PROGRAM_ENDED, PROGRAM_NOT_STARTED, PROGRAM_LATE, PROGRAM_INTERRUPTED, PROGRAM_TOO_MUCH_OUTPUT } end;
    int status;                   /* with PROGRAM_ENDED: as from waitpid */
    struct error why;             /* with PROGRAM_NOT_STARTED */
    struct buffer output, errors; /* the caller frees them */
};

/* Afterwards, no process of the program's process group is left. */
struct program_result program_call(const struct program_call *c);
