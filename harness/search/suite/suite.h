/* A suite runs scenarios as regression tests.
 *
 *   suite.c        finds the scenarios, makes tests of them, and distributes their seeds to the workers
 *   verdicts.c     judges the tests, and returns the results as JSON
 *   exercises.c    counts the seeds that exercised each check and each kind of fault
 *   regressions.c  counts how often a regression test fails for its own cause, and for others
 *   margins.c      collects what the runs measured for the limits of their checks
 *   baseline.c     compares their figures with those of an earlier suite
 *   typical_run.c  stores one run that stands for the figures of a test */
#pragma once

#include "harness/search/properties.h"
#include "harness/search/run_batch.h"
#include "harness/search/tally.h"

#define SUITE_SEEDS_MAX UINT64_C(1000000000) /* of one test */

enum outcome {
    OUTCOME_NONE,
    OUTCOME_CRASHED,
    OUTCOME_REFUSED,
    OUTCOME_INVALID,
    OUTCOME_UNDECIDED,
    OUTCOME_NOT_EXERCISED,
    OUTCOME_EXPECTED,
    OUTCOME_VALID,
    OUTCOMES
};

struct seed_result {
    enum outcome outcome; /* OUTCOME_NONE until the run ends */
    double seconds;
    char *check, *why, *run;     /* the first two are NULL for a valid run, and so is the third unless it was stored */
    double figures[KEY_FIGURES]; /* of a valid run, if it was measured */
    bool broke_invariant;
    json_t *causes; /* of an invalid run: the ids, with the deciding one first */
};

struct test_progress { /* the counters of a test, in memory that is shared with the workers */
    _Atomic uint64_t started, running, spent_ns;
    _Atomic bool closed; /* the workers must start no more seeds of this test */
};

struct test { /* a scenario with its options */
    char *file, *name;
    const char *target; /* as suite.targets names it; NULL in a suite with one target */
    char *error;        /* why the test cannot run, or NULL */
    struct source source;
    struct run_options options; /* options.seed is the first seed */
    uint64_t seeds, weight;
    uint64_t due;                 /* how many of the seeds belong to this shard; without --shard, all */
    char *expected;               /* the check that must fail; "" for any check; NULL if the runs must be valid */
    struct regression regression; /* of its scenario; the test owns the texts */
    uint64_t failed_again;        /* the seeds that had the cause of `regression` */
    json_t *other_causes;         /* of such a test: maps each to its `count` and lowest `seed` */
    struct test_progress *progress;
    struct properties properties;
    struct seed_result *results; /* indexed by seed minus first seed */
    size_t results_count, results_capacity;
    uint64_t done, counts[OUTCOMES], ops_ok, ops_ok_min;
    double seconds;
    json_t *findings;         /* as findings_collect sets it */
    json_t *notes;            /* counts, as in note_counts.h */
    json_t *figures;          /* maps each figure to its values in the valid runs */
    json_t *limits;           /* a column of the limits of its checks, as column_add_limits makes it */
    struct measured *metrics; /* with a baseline, by run; in shared memory, since they do not fit into a pool_report */
    json_t *cells;            /* those of its table that a baseline records */
    uint64_t late_after_ns;   /* the deadline of these */
    json_t *changes;          /* the result of the comparison, as reports/table/baseline.lua describes it; or NULL */
    struct buffer compared;   /* the notes on that result, or the reason why there is none */
    enum verdict baseline;
    bool uncompared;      /* nothing was compared with the baseline; `compared` says why */
    bool optional;        /* nobody has named its scenario, so it is left out if the target lacks what it needs */
    uint32_t asked_needs; /* of all its runs */
    bool has_few_nodes;   /* it is also built in, and its nemeses have fewer nodes than they were written for */
    char *lacks;          /* such a need that only a run has shown, or NULL */
    bool announced;       /* suite.on_test has been called */
};

struct suite {
    struct run_batch batch;
    const char *targets; /* a list of several, as for --targets; NULL to use the target of the request */
    bool stores;         /* keep the run and the report of each failure */
    bool verbose;
    bool has_unknown_max; /* then that limit alone says whether unknown tests fail the suite */
    uint64_t unknown_max_percent;
    const char *baseline_path; /* may be NULL */
    bool updates_baseline;
    uint64_t tolerance_percent;
    void (*on_test)(void *ctx, const struct test *t); /* called once for each test, when it has ended or cannot run */
    void (*on_tick)(void *ctx);
    void *ctx;

    /* The functions below set the remaining members. */
    struct arena memory;
    const char *loading_for; /* the target whose tests are being added, or NULL */
    json_t *left_out;        /* the scenarios that need something that their target lacks, or NULL */
    struct test **tests;
    size_t count, capacity;
    struct test_progress *progress; /* of each test */
    struct tally *exercises;
    struct tally *stored_causes; /* by test: the lowest seed of each cause that has a stored run */
    int limits_pipe[2];          /* see margins.c */
    json_t *baseline;
    uint64_t compared, recorded; /* how many tests were compared with the baseline, and recorded in it */
    uint64_t outdated;           /* tests whose metrics have all been corrected since the baseline */
    bool baseline_unrelated;     /* the baseline has tests, but none of this suite */
    bool baseline_unused;        /* no test was compared, recorded or outdated */
    struct error error;          /* the error that stopped the whole suite, or "" */
};

/* Loads the baseline, and the scenarios in these files and folders. Without paths, loads the built-in scenarios. */
int suite_load(struct suite *s, const char *const *paths, size_t count); /* these two set s->error */
int suite_run(struct suite *s);
/* Calls on_test for the remaining tests. With a baseline, their verdicts are known only after baseline_compare. */
void suite_announce_rest(const struct suite *s);
void suite_free(struct suite *s);

/* These return the results so far; verdicts.c describes the unprinted parts. `with_runs` lists every seed there. */
json_t *test_json(const struct suite *s, const struct test *t, bool with_runs);
json_t *suite_json(const struct suite *s, bool with_runs);
int suite_status(const struct suite *s);
static inline uint64_t test_broken_runs(const struct test *t) {
    return t->counts[OUTCOME_CRASHED] + t->counts[OUTCOME_REFUSED];
}
bool test_is_complete(const struct suite *s, const struct test *t);

/* Counts a run in a worker. Unless `log` is NULL, also appends the counts to that array, for the record of a shard. */
void exercises_add_run(const struct suite *s, const struct test *t, const struct run_result *r, json_t *log);
/* Counts a run from the record of a shard. Returns false, and counts nothing, if its log is damaged. */
bool exercises_restore(const struct suite *s, const struct test *t, const struct pool_report *r, const json_t *log);
/* Whether all seeds of a test that must be valid have run without a failure, and none exercised some check or part. */
bool exercises_are_missing(const struct suite *s, const struct test *t);
json_t *exercises_json(const struct suite *s, const struct test *t); /* `name` and `seeds` of each, the rarest first */
/* The first appends a line for what was skipped, and one for what no seed exercised. The second appends one for what
 * only some seeds exercised, for JUnit, which has no table. */
void exercises_describe_gaps(const struct suite *s, const struct test *t, struct buffer *out);
void exercises_describe_counts(const struct suite *s, const struct test *t, struct buffer *out);

int margins_open(struct suite *s); /* before the workers start; sets s->error */
void margins_close(struct suite *s);
/* Sends the limits of a run to the parent. Unless `log` is NULL, also appends them to that array. */
void margins_send(const struct suite *s, uint32_t test, const struct run_result *r, json_t *log);
void margins_receive(const struct suite *s);
void margins_restore(struct test *t, const json_t *log);

void regression_load(const struct suite *s, struct test *t, const struct regression *r); /* may raise t->seeds */
void regression_add_run(struct test *t, const struct pool_report *r);
void regression_free(struct test *t);
/* Whether --for has left the test fewer seeds than it needs, and none has failed. */
bool regression_lacks_seeds(const struct suite *s, const struct test *t);
json_t *regression_json(const struct test *t); /* null for another test */
void regression_describe(const struct test *t, struct buffer *out);

[[nodiscard]] int baseline_load(struct suite *s, struct error *e);
void baseline_free_test(struct test *t);
void baseline_prepare(struct suite *s);                                                /* before the workers start */
void baseline_share_run(const struct test *t, uint32_t run, const struct measured *m); /* in a worker */
void baseline_add_run(struct test *t, const struct pool_report *r);
json_t *baseline_medians(const struct test *t);
[[nodiscard]] int baseline_compare(struct suite *s, struct error *e); /* compares the tests, and saves the new ones */
void baseline_describe(const struct suite *s, struct buffer *out); /* appends a summary; call baseline_compare first */

/* Stores the valid run that is most typical in `figures`, a bit for each key figure, and returns its latency_summary or
 * NULL. If `baseline` is not NULL, the run's latency report will show that summary beside it. */
json_t *store_typical_run(const struct suite *s, const struct test *t, uint32_t figures, json_t *baseline,
                          struct error *e);
