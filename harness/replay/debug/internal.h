/* Private to harness/replay/debug. */
#pragma once

#include "harness/kernel/kernel.h"
#include "harness/replay/replay.h"
#include "harness/worlds/stops.h"

/* until.c */
#define NEVER_COMES "the run ended at %.6f s, before the moment of --until came"
/* Replaces AT_FAILURE with a line or a time, by running to the end. */
[[nodiscard]] int until_find_failure(const struct run_options *o, const struct run_info *stored, struct until *m,
                                     struct error *e);

struct found_step {
    uint64_t number; /* counts the steps of all replicas from 1; 0 if there is none */
    uint64_t line;   /* of its input in the trace */
    char input[256]; /* that line */
};
/* Finds the step of a bundled protocol before which to stop, by running to the moment. */
[[nodiscard]] int until_find_step(const struct run_options *o, const struct until *m, struct found_step *out,
                                  struct error *e);

/* core.c. Writes the process to which all the threads belong. Debuggers select the first thread. */
[[nodiscard]] int core_write(const char *path, const struct stopped_thread *threads, size_t count, struct error *e);

/* debugger.c. The functions that run a program wait for it, and return its exit status. */
struct debuggee {
    pid_t pid;
    const char *core;     /* NULL: the debugger attaches to the process */
    uintptr_t breakpoint; /* if it attaches: where gdb stops the process */
};
[[nodiscard]] int debugger_check(const char *command, struct error *e);
int debugger_run(const char *command, const struct debuggee *d);
void debugger_await(const char *command); /* call it in the process to which the debugger attaches */
int shell_run(const char *folder);
pid_t fork_dependent(int signal_number); /* forks a child that gets this signal when harrow dies */
