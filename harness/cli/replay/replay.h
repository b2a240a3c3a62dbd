/* harrow replay: repeats a stored run, and lets observers watch it. An observer exports the run. To add
 * one, write its row into `observers` in replay.c, and its options into options.def and commands.def. */
#pragma once

#include "harness/cli/cli.h"

struct replay {
    struct cli *cli;
    const struct run_info *info; /* of the stored run */
    const char *folder;          /* of the stored run */
    struct run_options *options; /* `begin` may change them, except for the callbacks of the trace and of progress */
    bool real_time;              /* the run is not repeated, and `history` is the stored one */
    /* These are set for `end`. They are NULL if the run failed or never began; `result` is also NULL in real time. */
    const struct history *history;
    const struct run_result *result;
};

/* Any function may be NULL. `begin` and `end` return 0, or -1 with e set. */
struct replay_observer {
    option_mask options; /* the observer takes part if one of these options is given */
    bool real_time;      /* it also works with what a run in real time has recorded */
    int (*begin)(struct replay *r, void **state, struct error *e);
    void (*line)(void *state, const char *line);                /* as run_options.trace_line */
    void (*note)(void *state, const struct trace_note *note);   /* as run_options.trace_note */
    int (*end)(struct replay *r, void *state, struct error *e); /* always follows a good `begin`; frees the state */
};

command_function command_replay, command_replay_node;
