/* What the tests of this directory share. Each generates facts from seeds, and compares harrow's results with those of
 * a slow and literal reference. Keep the references independent: change them from the definitions in the comments of
 * harness/run/, never from its code. harness/run/judge/judge.h says where each definition is.
 *
 * With the arguments FIRST LAST [CHECK], a test runs these seeds, and prints only the failures of that check. */
#pragma once

#include "harness/run/judge/facts.h"

enum outcome { IS_VALID, IS_INVALID, IS_UNDECIDED, IS_NOT_EXERCISED, OUTCOMES_COUNT };
struct judgement {
    enum outcome outcome;
    bool measured;
    double least, greatest, limit; /* ticks, or a count */
};
#define JUDGED_AS(as) ((struct judgement){.outcome = (as)})

struct judgement judgement_of_range(double least, double greatest, double limit, bool exercised);
/* Frees the result. A check that does not appear is valid. */
struct judgement judgement_of_result(struct check_result result, uint64_t tick_ns);
bool judgement_is(struct judgement actual, struct judgement expected);
void judgement_print(const char *whose, struct judgement j);

extern struct drawn_options {
    uint64_t first_seed, last_seed;
    const char *check; /* NULL for all */
} drawn_options;
void drawn_options_parse(int argc, char **argv, uint32_t default_seeds);

struct outcome_tally {
    const char *check;
    uint32_t impossible; /* mask of enum outcome */
    uint32_t outcomes[OUTCOMES_COUNT], failures;
};
bool outcome_tally_add(struct outcome_tally *t, enum outcome outcome, bool passed); /* whether to print this failure */
/* Prints the counts. Returns whether nothing failed, and each possible outcome was frequent. */
bool outcome_tally_passes(const struct outcome_tally *t);

struct drawn_check { /* a check that harrow adds to runs by itself */
    struct check_result (*judge)(const struct facts *f);
    struct judgement (*reference)(const struct facts *f); /* its ticks are milliseconds */
    struct outcome_tally tally;
};
struct drawn_facts {
    struct prng *r;
    struct history *history;
    struct facts *facts;       /* has its nodes and late windows already */
    uint8_t number[NODES_MAX]; /* each seed is drawn twice, with other numbers for the nodes */
};
bool drawn_checks_pass(void (*draw)(const struct drawn_facts *d), struct drawn_check *checks, size_t count);

enum { DRAWN_ROWS = 16, DRAWN_SECONDS = 30 };
#define DRAWN_ARRAY(d, array)                                                                                          \
    ((array) = memset(arena_alloc(&(d)->facts->arena, DRAWN_ROWS * sizeof *(array)), 0, DRAWN_ROWS * sizeof *(array)))
#define EACH_FACT(item, array)                                                                                         \
    for (const typeof(*(array)) *item = (array); item && item < (array) + array##_count; item++)

uint8_t drawn_node(const struct drawn_facts *d);
uint32_t drawn_nodes(const struct drawn_facts *d, int odds); /* has each node once in `odds` times */
uint64_t drawn_ns(const struct drawn_facts *d, int seconds); /* up to that, in half seconds, so that times coincide */

static inline bool in_mask(uint32_t mask, uint32_t bit) {
    return bit < 32 && (mask >> bit & 1);
}
static inline int draw_between(struct prng *r, int low, int high) { /* includes both */
    return low + (int)prng_below(r, (uint64_t)(high - low) + 1);
}
static inline bool one_in(struct prng *r, int n) {
    return draw_between(r, 1, n) == 1;
}
