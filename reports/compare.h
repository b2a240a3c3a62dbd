/* Compares several targets under the same scenario and seeds: the statistics of their figures over all runs. The
 * modules in compare/ and table/ show them. */
#pragma once

#include <jansson.h>

#include "checkers/checkers.h"
#include "history/figures/figures.h"

struct compared_run {
    uint64_t seed;
    bool done; /* false if the run was skipped or harrow failed; nothing was measured then */
    bool slow; /* in a sweep: not valid, but only because of its speed, so it is a point of the curve */
    enum verdict verdict;
    const char *why, *replay; /* the reason and the replay command, if the run is not valid */
    const struct measured *measured;
    bool interrupted; /* the comparison was stopped before this run ended */
};
struct compared_target {
    const char *name;
    const struct compared_run *runs;
    uint32_t runs_count, valid, invalid, unknown, broken, slow;
    const char *plain_name, *world; /* with two worlds, `name` is PLAIN_NAME@WORLD */
};
static inline uint32_t compare_not_valid(const struct compared_target *t) { /* slow runs are excused */
    return t->runs_count - t->valid - t->slow;
}
/* This many clients count as a full load, and a sweep chooses no more. The bundled store has 1,024 sessions, and a
 * client that times out takes a new one. */
#define FULL_LOAD_CLIENTS 800
#define COMPARE_TARGETS_MAX 16u
struct comparison { /* all borrowed */
    const char *scenario, *doc, *world, *command;
    const struct compared_target *targets; /* with two worlds, each is there twice in a row */
    uint32_t targets_count;
    struct threshold threshold; /* of all its runs */
};

struct compare_row {      /* one figure to compare the targets by */
    enum measure measure; /* MEASURES means the latency quantile given by `permille` */
    uint32_t permille;
    const char *metric, *unit, *label;                              /* label is the name shown to people */
    char operation[MEASURE_NAME_BYTES], region[MEASURE_NAME_BYTES]; /* for a latency; "" means all */
    bool more_is_better;
    char fault[MEASURE_NAME_BYTES]; /* the kind of fault, or "" */
};
#define KEY_FIGURES 4u /* the figures that baselines and trends track */
struct compare_row compare_key_figure(size_t number);
struct compare_row compare_row_of(enum measure measure);
/* Returns the figures that some run of these comparisons has, in the order of the table. The caller frees them. */
struct compare_row *compare_rows(const struct comparison *all, size_t all_count, uint32_t *count);
const struct latency *compare_latency(const struct compare_row *row, const struct measured *m); /* or NULL */
double compare_value(const struct compare_row *row, const struct measured *m); /* NAN if the run lacks this figure */

/* If no run has the figure, the numbers are NAN. */
struct spread spread_with_interval(double *values, uint32_t count); /* sorts them */
struct spread compare_spread(const struct compare_row *row, const struct compared_target *t);
/* Returns the confidence, from 0 to 1, of the interval for this many runs. It leaves out *trimmed runs at each end. */
double median_confidence(uint32_t runs, uint32_t *trimmed);

/* Returns the figure of each run that has it. The caller frees the array. */
double *compare_values(const struct compare_row *row, const struct compared_target *t, uint32_t *count);

#define RANK_VALUES_MIN 8u /* in each sample; with fewer, rank_distance errs towards "no difference" */
/* Returns the z-score of a rank test: by how many standard deviations the values of `a` rank above those of `b`. */
double rank_distance(const double *a, uint32_t a_count, const double *b, uint32_t b_count);

/* A client that leaves a node as soon as the answer is late adds no more to an outage than the deadline allows. With
 * less than 0.1 s, it would give up on a node for one slow sync. */
static inline uint64_t neutral_timeout_ns(struct threshold deadline) {
    return deadline.ns > 100 * NS_PER_MS ? deadline.ns : 100 * NS_PER_MS;
}

/* Copies the limits of the service-level checks; each percentile is one. Returns their number. */
uint32_t limits_of_checks(const struct check_result *checks, size_t count,
                          struct measured_limit out[MEASURE_LIMITS_MAX]);

/* A column of a result's table begins as json_object(). column_finish replaces it by its cells, as in `table-json`. */
void column_add_run(json_t *column, const struct measured *m);
void column_add_by_node(json_t *column, const struct measured *m); /* for a column of its own */
void column_add_limits(json_t *column, const struct measured_limit *limits, uint32_t count);
json_t *column_finish(json_t *column);

/* These texts are temporary, like those of text_printf. */
const char *compare_marks(const struct compare_row *row, const struct compared_target *t); /* all that apply */
const char *compare_row_label(const struct compare_row *row);
