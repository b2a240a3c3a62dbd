/* The process of a tool, in real or in simulated time: a program of process.run, a client program or a test command. */
#pragma once

#include "targets/runtime/target_file.h"

struct tool_process {
    const struct third_party_io *io; /* NULL in real time */
    int pid;                         /* 0 unless it has started, and has not been reaped */
    int status_fd;                   /* while it has a pid: becomes readable at its exit */
    /* If set, gets what the simulated kernel knows of a crash, as the bytes of a struct process_crash. */
    struct buffer *report;
};

[[nodiscard]] int tool_start(struct tool_process *p, const struct third_party_cluster *c,
                             const struct third_party_tool *tool, struct error *e);
/* If it has exited, reaps it and sets *status to the exit status, or to 128 + the signal. Never waits. */
bool tool_take_status(struct tool_process *p, int *status);
void tool_kill(struct tool_process *p); /* with its process group, unless it has been reaped */
