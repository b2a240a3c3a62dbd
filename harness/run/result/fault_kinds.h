/* Counts the faults of a run by kind, for the tables of hunts and suites. Faults with the same name are of one kind. */
#pragma once

#include "base/base.h"

struct fault_count {
    char *name;
    uint32_t started, took_effect; /* a fault that --without skips has not started */
    char *why;                     /* if none took effect: the reason, or "" if the run does not show it; else NULL */
};

struct fault_kinds {
    struct fault_count *list;
    size_t count, capacity;
};

struct facts;
struct runner;
struct fault_kinds fault_kinds_of(const struct facts *f);
void fault_kinds_free(struct fault_kinds *all);
const struct fault_kinds *runner_fault_kinds(const struct runner *r); /* those of the last run that it has judged */
