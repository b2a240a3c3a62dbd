/* A hunt runs many seeds of one scenario, and groups those that fail. Its default scenario is anything.lua, in which
 * the seed chooses all settings at random. */
#pragma once

#include "harness/search/run_batch.h"

struct hunt {
    struct run_batch batch; /* its seeds are those to run */
    struct run_options options;
    bool keep_going, with_moments;
    bool with_code_coverage; /* unless the target is a bundled protocol */
    bool tolerates_unknown;  /* up to half of the runs may be unknown */

    /* hunt_run sets the remaining members. */
    struct pool_report *failures; /* sorted by seed; at most 1,000 */
    size_t failures_count;
    uint64_t failed, unknown, events, ops_ok;
    uint64_t not_exercised;   /* of the unknown runs; the others are undecided */
    json_t *causes, *reasons; /* failed runs by cause, unknown runs by reason; each is {lowest seed, why, count} */
    json_t *undecided_reasons, *not_exercised_reasons; /* `reasons` for each kind of unknown run */
    json_t *findings;                                  /* as findings_collect sets it */
    struct coverage *coverage;
    struct code_coverage *code; /* NULL if it is not measured */
    uint64_t first_hash;        /* the trace hash of the first seed; 0 if that run did not finish */
    bool contradicts_record;    /* set by a merge: here, the first seed gives another trace than its shard recorded */
};
int hunt_run(struct hunt *h, struct error *e);
/* Returns the result, and sets *status to the exit status. The unprinted part has first_seed, ops_ok, replays (a
 * command for each cause) and why_unknown. */
json_t *hunt_json(const struct hunt *h, int *status);
void hunt_free(struct hunt *h);

/* Returns the name of a workload that the target, a node program, serves; or NULL. */
const char *hunt_find_workload(const struct run_options *o, struct error *e);

int hunt_code_open(struct hunt *h, struct error *e); /* sets h->code */
/* Like worker_run, but also notes the code that the run reaches. */
const struct history *hunt_code_run(const struct hunt *h, uint64_t seed, const volatile sig_atomic_t *interrupted,
                                    struct pool_report *out);
/* Saves the code coverage in the store, and returns it with shorter lists; or JSON null if it was not measured. */
json_t *hunt_code_result(const struct hunt *h);

/* Holds the coverage counters, in memory that is shared with processes that are forked later. */
struct coverage;
struct coverage *coverage_new(const struct run_options *o);
void coverage_free(struct coverage *c);
/* Counts a run. Unless `log` is NULL, also appends what it counted to that array, for coverage_add_log. */
void coverage_add(struct coverage *c, const struct history *h, const char *workload, enum verdict verdict, json_t *log);
void coverage_add_log(struct coverage *c, const json_t *log);
void coverage_warn_if_full(const struct coverage *c); /* with warnings_add */
json_t *coverage_json(const struct coverage *c);      /* maps each moment to the number of runs that reached it */
/* Returns one sentence for each operation that never succeeded, and for each workload that was always unknown. */
json_t *coverage_untested(const struct coverage *c);
