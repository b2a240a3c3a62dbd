/* Helpers for the tests of scripts: loading a text, and a fake world that records the requested faults and wakes
 * nemeses on its own clock. */
#pragma once

#include "harness/run/internal.h"

/* Loads the text as "test.lua". Appends a simple scenario unless it has `workload =`. Returns NULL with e set. */
struct script *load_text(const char *text, const struct script_options *o, struct error *e);
void expect_loads(const char *text); /* fails the test if loading fails */
/* Compares the whole message, or its start if `expected` ends in "...". `of` is the input, for the failure report. */
void expect_message(const char *message, const char *expected, const char *of);
void expect_error(const char *text, const char *expected); /* expects this error from loading */

#define QUIET_FAULTS_MAX 4096
struct quiet_fault {
    struct fault_spec spec;
    uint64_t start_ns, end_ns; /* end is UINT64_MAX while the fault is active */
};
struct quiet_world {
    struct world base; /* must be first */
    struct injector injector;
    uint64_t now_ns;
    struct heap wakes;
    uint64_t sequence;
    uint32_t nodes;
    uint8_t leader; /* or NODE_NONE */
    uint8_t transferred_to;
    struct quiet_fault faults[QUIET_FAULTS_MAX];
    uint32_t faults_count;
    uint32_t refuse_kind; /* fault_begin refuses this kind; FAULT_KINDS: none */
};
struct quiet_world *quiet_world_new(uint32_t nodes);
void quiet_world_free(struct quiet_world *w);
int quiet_world_start(struct quiet_world *w, struct script *s, struct history *h, struct error *e);
void quiet_world_heal(struct quiet_world *w, struct script *s); /* stops the nemeses and ends their faults */
/* Wakes nemeses until that time; -1 with e set when one fails. */
int quiet_world_run(struct quiet_world *w, struct script *s, uint64_t until_ns, struct error *e);
uint32_t quiet_world_in_force(const struct quiet_world *w);
