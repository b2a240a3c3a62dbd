/* Judges a stored run again, with the checks that it had. */
#pragma once

#include "harness/run/result/verdict.h"

struct recheck {
    struct check_result *checks; /* none if the run's own checks are not known, or none of them reads the history */
    size_t checks_count;
    size_t deciding;           /* the check that gives the verdict; in a valid run, the first one of the scenario */
    char *model;               /* that of the scenario's first check of the history, or NULL */
    char *note;                /* what was not repeated, and why; or NULL */
    struct check_result doubt; /* if it has a name: an unknown result that takes the place of a valid verdict */
};

/* `h` is the run's history. Of `limits`, only the deadline, the memory and verdict_only count. */
struct recheck run_recheck(struct rundb *s, const struct run_info *info, struct history *h,
                           struct check_options limits);
void recheck_free(struct recheck *r);

/* Finds the built-in models that the run in this folder applied to `h`, which is its history or an import of that.
 * Finds none if the folder has no facts, and returns -1 if they cannot be read. */
struct run_models;
[[nodiscard]] int run_models_load(const char *folder, struct history *h, struct run_models *out, struct error *e);
/* Returns a table of the nodes' states before a violation of the run in this folder, or NULL if they reported none. */
char *run_states_before(const char *folder, struct history *h, const struct check_result *violation);
