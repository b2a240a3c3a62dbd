/*
 * Private to nemesis/process. process.c starts, kills and watches children; syncs.c intercepts their syncs; clock.c
 * patches their clocks; slow.c limits their processor time.
 */
#pragma once

#include "nemesis/process/process.h"

/* process.c: closes all descriptors of this process. */
void process_close_descriptors(void);

/* syncs.c: builds the seccomp filter. Call it in the parent, because libseccomp allocates memory. */
void syncs_build_filter(void);
/* Installs the filter in the child, between fork and exec; sets no_new_privs if necessary. Returns the listener's
 * descriptor, or -1 with errno set. Async-signal-safe. */
int syncs_install_filter(bool has_filesystem);
struct syncs; /* a thread that handles the syncs of one child and its descendants */
/* Takes ownership of the listener. `name` names the program in errors. On failure, returns NULL and sets e. */
struct syncs *syncs_start(int listener, struct filesystem *filesystem, const char *name, struct error *e);
void syncs_set_condition(struct syncs *s, const struct disk_condition *c, uint64_t seed);
struct disk_counters syncs_counters(const struct syncs *s);
void syncs_stop(struct syncs *s); /* joins the thread and frees s; the processes must be dead */

#define ADJUSTED_CLOCKS 5 /* the number of clocks adjusted separately: wall, TAI, monotonic, raw, boot time */

/* One child process. The lock in slow.c protects paused, slow_percent and slow_stops. */
struct process {
    char *name; /* argv[0], for messages; owned */
    pid_t pid;
    int pidfd;
    int status;            /* the status from waitpid; valid if `ended` */
    bool ended;            /* the process has exited and was reaped */
    uint64_t ended_cpu_ns; /* its total processor time; valid if `ended` */
    bool paused;
    uint32_t slow_percent; /* 0 for full speed; only the owner's thread changes it */
    uint64_t slow_stops;   /* how often slow.c has stopped the process */
    struct syncs *syncs;   /* NULL without watch_syncs */
    int memory;            /* its /proc/PID/mem, or -1 without patch_clock */
    uint64_t clock_block;  /* address of the parameter block in its memory */
    uint8_t clock_generation;
    struct clock_condition clock; /* the current condition */
};

/* slow.c. slow_set_percent takes 0 or 100 for full speed; slow_set_paused stops or continues the process group. */
void slow_set_percent(struct process *p, uint32_t percent);
void slow_set_paused(struct process *p, bool paused);

/* clock.c: waits until a traced child stops at exec, installs the clock stub, and detaches. */
int clock_patch(struct process *p, struct error *e);
