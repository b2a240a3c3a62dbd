/* Decides from the counts of runs whether a failure needs a fault, and whether another run could change that. */
#pragma once

#include <stdint.h>

enum {
    RUNS_WITH = 6,
    RUNS_WITHOUT = 10, /* of each kind. If a third of the runs fail, ten pass in a row once in 58 times */
    TRIES_WITHOUT_MAX = 2 * RUNS_WITHOUT,
};

struct tally {
    uint32_t tried, runs, failed; /* `runs` are the tries that count */
};

struct run_counts {
    struct tally with, without; /* neighbours */
    struct tally other_seeds;   /* also without the fault */
};

enum necessity { NEEDED_UNKNOWN, NEEDED_NO, NEEDED_PROBABLY, NEEDED_YES, NECESSITIES };
enum necessity necessity_of(const struct run_counts *e);

/* Fisher's exact test: if the fault made no difference, how likely is it that only runs with the fault fail? */
double chance_of_coincidence(struct tally with, uint32_t runs_without);

/* Whether to try another run of this kind, which is e->without or e->other_seeds. e->with must be complete. */
bool necessity_wants_run(const struct run_counts *e, struct tally kind);
