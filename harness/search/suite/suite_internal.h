/* Declares the types and functions that the files of suite/ share. */
#pragma once

#include "harness/search/suite/suite.h"

enum outcome {
    OUTCOME_NONE,
    OUTCOME_CRASHED,
    OUTCOME_REFUSED,
    OUTCOME_INVALID,
    OUTCOME_UNKNOWN,
    OUTCOME_EXPECTED,
    OUTCOME_VALID,
    OUTCOMES
};

struct seed_result {
    enum outcome outcome; /* OUTCOME_NONE until the run ends */
    double seconds;
    char *check, *why, *run; /* all three are NULL for a valid run */
};

struct test_progress { /* the counters of a test, in memory that is shared with the workers */
    _Atomic uint64_t started, running, spent_ns, reports;
    _Atomic bool closed; /* the workers must start no more seeds of this test */
};

struct test { /* a scenario with its options */
    char *file, *name;
    char *error;      /* why the test cannot run, or NULL */
    const char *note; /* a warning about its scenario, or NULL */
    struct source source;
    struct run_options options; /* options.seed is the first seed */
    uint64_t seeds, weight;
    uint64_t due;   /* how many of the seeds belong to this shard; without --shard, all */
    char *expected; /* the check that must fail; "" for any check; NULL if the runs must be valid */
    struct test_progress *progress;
    struct seed_result *results; /* indexed by seed minus first seed */
    size_t results_count, results_capacity;
    uint64_t done, counts[OUTCOMES], ops_ok, ops_ok_min;
    double seconds;
    json_t *findings;       /* as findings_collect sets it */
    json_t *figures;        /* maps each figure to its values in the valid runs */
    struct buffer compared; /* the result of the comparison with the baseline, as text */
    enum verdict baseline;
    bool uncompared; /* nothing was compared with the baseline; `compared` says why */
    bool printed;
};

struct suite {
    struct cli *c;
    struct test **tests;
    size_t count, capacity;
    bool timed, ended; /* timed: --for was given; ended: all runs have ended */
    uint64_t done, unknown, next_junit_ns;
    int interrupts_seen;
    json_t *baseline;
    uint64_t compared, recorded; /* how many tests were compared with the baseline, and recorded in it */
    bool baseline_unrelated;     /* the baseline has tests, but none of this suite */
    bool baseline_unused;        /* no test was compared or recorded */
    struct error error;          /* the error that stopped the whole suite, or "" */
    struct progress_line line;
};

int suite_load(struct suite *s, struct error *e);
void suite_free(struct suite *s);

bool test_is_complete(const struct suite *s, const struct test *t);
enum verdict test_expectation(const struct test *t); /* returns valid unless an expected failure is missing */
enum verdict test_verdict(const struct suite *s, const struct test *t);
bool suite_has_too_many_unknown(const struct suite *s);

int baseline_load(struct suite *s, struct error *e);
/* Whether the baseline has this test with the first edition of the figures. It is then measured alike. */
bool baseline_is_first_edition(const struct suite *s, const struct test *t);
void baseline_add_run(struct test *t, const struct pool_report *r);
json_t *baseline_medians(const struct test *t);
int baseline_compare(struct suite *s, struct error *e);            /* compares the tests, and saves the new ones */
void baseline_describe(const struct suite *s, struct buffer *out); /* appends a summary; call baseline_compare first */
/* Returns the folder that the baseline's keys are relative to. The caller frees it. */
char *baseline_folder(const char *path, json_t *baseline);
char *baseline_key(const char *folder, const json_t *baseline, const struct test *t);

void test_print(struct suite *s, struct test *t);
void suite_print_running(struct suite *s);
void suite_print_end(struct suite *s, enum verdict verdict);
void suite_log(const struct suite *s); /* appends each test's result to the journal that `harrow index` reads */
int suite_write_junit(const struct suite *s, struct error *e);
int suite_write_summary(const struct suite *s, struct error *e);
