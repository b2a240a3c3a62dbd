/* Checks safety during the main phase of a long run, reports the first violation, and ends the phase if the options ask
 * for that. The violation becomes a fact, in case the checks at the end of the run cannot decide. */
#pragma once

#include <sys/types.h>

#include "harness/run/run.h"

struct early_report {  /* what a child process has found */
    uint64_t cost_ns;  /* an estimate of its CPU time, which is the same on every machine */
    char check[64];    /* the name of the violated check, or "" */
    char detail[1024]; /* and its reason */
    char cause[CAUSE_BYTES];
    uint32_t index; /* of that check in the scenario */
};

struct early_checks {
    bool active;
    uint64_t start_work_ns; /* how much work the run had done when the main phase began */
    uint64_t began_ns;      /* when the last check began, in the world's time */
    uint64_t spent_ns;      /* the cost of all checks so far */
    uint32_t checked_ops;   /* the size of the history at the last check */
    uint32_t long_pauses;   /* how many forks in a row took too long for a run in real time */
    pid_t child;            /* that has not been waited for, or 0 */
    int pipe;               /* from that child */
    struct early_report last;
    struct error problem; /* why the checks could not begin or go on; empty if they could */
};

void early_checks_begin(struct runner *r);
void early_checks_step(struct runner *r); /* call it after each slice; it may lower r->loop.until_ns */
void early_checks_end(struct runner *r);  /* waits for a child process to die, so call it after the last phase */
void early_checks_note(const struct runner *r, struct run_result *out); /* needs the verdict */
