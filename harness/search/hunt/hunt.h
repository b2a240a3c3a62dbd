/* A hunt runs many seeds of one scenario, and groups those that fail. Its default scenario is anything.lua, in which
 * the seed chooses all settings at random. */
#pragma once

#include "harness/run/judge/test_failures.h"
#include "harness/search/properties.h"
#include "harness/search/run_batch.h"

#define SAMPLED_CAUSES_MAX 6u

struct hunt {
    struct run_batch batch; /* its seeds are those to run */
    struct run_options options;
    bool keep_going, with_moments;
    bool with_code_coverage; /* unless the target is a bundled protocol */
    bool tolerates_unknown;  /* up to half of the runs may be unknown */
    bool is_generated;       /* the seeds choose the scenario */
    bool stores_causes;      /* a run of each cause is stored, and batch.out gets a line for each as it is found */
    bool with_reports;       /* of those runs */
    bool is_quiet;           /* no such lines */

    /* hunt_run sets the remaining members. */
    struct pool_report *failures; /* sorted by seed; at most 1,000 */
    size_t failures_count;
    uint64_t failed, unknown, events, ops, ops_ok, faults, last_seed;
    uint64_t not_exercised; /* of the unknown runs; the others are undecided */
    uint64_t over_budget;   /* the runs that `early_stop` has cut for their cost, whatever their verdict */
    struct properties properties;
    json_t *reasons;    /* all unknown runs by reason, as seed_groups_add counts them */
    json_t *known;      /* the same for each known cause of the target, by its name */
    uint64_t tolerated; /* runs that are invalid only by those */
    json_t *cut_seeds;  /* those that --for has ended early, which do not count */
    struct sampled_seed {
        uint64_t seed, known;                      /* `known` as in its report */
        uint64_t cause_hashes[SAMPLED_CAUSES_MAX]; /* the unused ones are 0 */
    } *sample;                                     /* the lowest seeds that have run, in order */
    size_t sample_count;
    json_t *announced;      /* the set of the lines that were printed for causes */
    struct tally *repeated; /* the causes that have a stored run, and more; see seed.c */
    char *scratch;          /* the folder for the files of runs that may be stored, or NULL; see seed.c */
    bool first_differs;     /* a second run of the first seed was different */
    json_t *findings;       /* as findings_collect sets it */
    struct coverage *coverage;
    struct code_coverage *code; /* NULL if it is not measured */
    uint64_t first_hash;        /* the trace hash of the first seed; 0 if that run did not finish */
    bool contradicts_record;    /* set by a merge: here, the first seed gives another trace than its shard recorded */
};
[[nodiscard]] int hunt_run(struct hunt *h, struct error *e);
/* Returns the result, and sets *status to the exit status. The unprinted part has first_seed, last_seed (the
 * highest that has run), ops_ok, replays (a command for each known cause) and why_unknown. */
json_t *hunt_json(const struct hunt *h, int *status);
void hunt_free(struct hunt *h);

/* Returns the name of a workload that the target, a node program, serves; or NULL. */
const char *hunt_find_workload(const struct run_options *o, struct error *e);

/* The work of a hunt's pool. */
void hunt_run_seed(void *hunt, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out);
/* Runs the seed of out->index again, stores the run, and fills in its report. Returns false if it was not completed.
 * The stored run stands for `cause`, or if that is NULL, for its first one. */
bool hunt_store_run(const struct hunt *h, const char *cause, const volatile sig_atomic_t *interrupted,
                    struct pool_report *out);
/* Gives the first report of a seed the stored run of the second, and notes whether the two differ. */
void hunt_take_second_run(const struct hunt *h, const struct pool_report *second, struct pool_report *first);
void hunt_note_repeated(const struct hunt *h, const struct pool_report *r); /* its cause needs no further stored run */

struct commonalities;
struct commonalities *commonalities_new(const struct hunt *h);
/* Returns what the seeds of a cause have in common, and the options that avoid that; or JSON null. `has_cause` has an
 * item for each of hunt.sample. */
json_t *commonalities_of(struct commonalities *c, const bool *has_cause);
void commonalities_free(struct commonalities *c);

[[nodiscard]] int hunt_code_open(struct hunt *h, struct error *e); /* sets h->code */
/* Saves the code coverage in the store, and returns it with shorter lists; or JSON null if it was not measured. */
json_t *hunt_code_result(const struct hunt *h);

/* Holds the coverage counters, in memory that is shared with processes that are forked later. */
struct coverage;
struct coverage *coverage_new(const struct run_options *o);
void coverage_free(struct coverage *c);
/* Counts a run. Unless `log` is NULL, also appends what it counted to that array, for coverage_add_log. */
void coverage_add(struct coverage *c, const struct history *h, const struct pool_report *r, uint64_t seed, json_t *log);
/* The same for the tests that failed during faults, for whether the application was exercised, and for CPU time. */
void coverage_add_application(struct coverage *c, const struct run_result *r, json_t *log);
struct failure_groups coverage_test_failures(const struct coverage *c); /* which count seeds */
/* Returns the sum over `runs` runs, as in struct run_result. The records of shards have no CPU times. */
json_t *coverage_cpu(const struct coverage *c, uint64_t *runs);
void coverage_add_log(struct coverage *c, uint64_t seed, const json_t *log);
void coverage_note_if_full(const struct coverage *c, json_t **notes);
json_t *coverage_json(const struct coverage *c);        /* maps each moment to the number of runs that reached it */
json_t *coverage_first_seeds(const struct coverage *c); /* maps each moment that happened to its lowest seed */
/* Returns one sentence for each operation that never succeeded, for each workload that was always unknown, and for an
 * application that nothing exercised. */
json_t *coverage_untested(const struct coverage *c);
