/*
 * Tests of the simulated kernel. A probe is a function that tries a promise of Linux and prints what it saw. It runs as
 * a program once on the real kernel and twice on the simulated one, and must print the same each time.
 *
 * On the real kernel, a probe has an empty folder, a network with only `lo`, and no capabilities over the machine. Its
 * output must not depend on the load: use `later` to order events, and `timing` to judge durations.
 */
#pragma once

#include <stdint.h>
#include <sys/types.h>

#include "harness/kernel/kernel.h"

#define LATER_MS 50

struct probe {
    const char *name; /* a sentence, as the name of a test */
    void (*run)(void);
    const char *expected; /* the output; NULL accepts any that is not empty */
    bool simulated_only;
    bool depends_on_seed;             /* another seed must give other output; implies simulated_only */
    void (*act)(struct kernel *k);    /* called LATER_MS after the start, with the probe on host 0; implies the same */
    void (*peer)(void);               /* runs meanwhile on host 1, 1 ms away, and must not end; implies the same */
    const char *finding;              /* a part of the only finding; NULL if there must be none */
    const char *(*unavailable)(void); /* returns why this machine cannot run the probe, or NULL */
};
#define PROBE(function, ...) {#function, function, __VA_ARGS__}

/* The main function of a test. With the name of a probe as its argument, it runs only that probe, in this process. */
int probes_main(int argc, char **argv, const struct probe *probes, size_t count);
#define PROBES_MAIN(probes)                                                                                            \
    int main(int argc, char **argv) {                                                                                  \
        return probes_main(argc, argv, probes, sizeof probes / sizeof *probes);                                        \
    }

/* For the probes. */
bool is_simulated(void);
void sleep_ms(uint32_t ms);
const char *outcome(long result); /* the name of errno if the result is negative, and otherwise "ok" */
void start_timing(void);          /* the probe starts with a call of this */
/* Returns "on time" if `ms` have passed since start_timing, or else "early". In simulated time, it may be "late". */
const char *timing(uint32_t ms);
/* Calls `action` in a new thread that blocks all signals, after LATER_MS, and not before the caller is asleep. */
void later(void (*action)(long arg), long arg);
pid_t later_in_child(void (*action)(long arg), long arg); /* the same in a child process, which then exits */
