/* Counts what the table of a hunt or of a suite's test shows: for each check, the seeds in which it failed, held or was
 * undecided, with the causes; and for each kind of fault, how many started and took effect. reports/properties.lua
 * turns the JSON into rows.
 *
 * The parent counts the failures, from the reports. The rest does not fit into a report, so the workers count it in
 * shared memory, and log it for the record of a shard. No count depends on the order in which the seeds end. */
#pragma once

#include "harness/run/result/fault_kinds.h"
#include "harness/search/search.h"

struct properties {
    struct tally *counts;
    bool tolerates_known;      /* a known cause does not fail a seed, as in a hunt */
    json_t *failed, *expected; /* these map a check to its number of seeds */
    /* These map the id of a cause, or the reason of an unknown run, to a group of seeds. */
    json_t *causes, *undecided, *not_exercised;
};

struct properties properties_new(bool tolerates_known); /* before the workers start */
void properties_free(struct properties *p);

/* In a worker: counts its last run. Unless `log` is NULL, also appends the counts to that array. */
void properties_count_last_run(const struct properties *p, uint64_t seed, json_t *log);
void properties_restore(const struct properties *p, uint64_t seed, const json_t *log);
const struct fault_kinds *worker_last_fault_kinds(void);

/* In the parent: call one of these for each report. The second is for a failure that the scenario expects. */
void properties_add_report(struct properties *p, const struct pool_report *r, uint64_t seed);
void properties_add_expected(struct properties *p, const struct pool_report *r);

void properties_note_if_full(const struct properties *p, json_t **notes);
/* Adds the keys of `properties-json` to a result, which must have an unprinted part. That gets `stored`, which maps the
 * id of each run in the groups to the command that shows it, and to the path of its report. */
void properties_add_json(const struct properties *p, const struct run_options *o, const char *store, json_t *result);
/* Copies those keys from a result to a row of the journal. */
void properties_copy_json(const json_t *result, json_t *row);

/* Counts a seed in the group of this name, and returns the group, which `groups` owns. It has the `count`, and the
 * lowest `seed` with its `why`. */
json_t *seed_groups_add(json_t *groups, const char *name, const struct pool_report *r, uint64_t seed);
json_t *seed_groups_sorted(json_t *groups); /* returns a new object, with the largest group first */
static inline const char *report_cause(const struct pool_report *r) {
    return *r->cause ? r->cause : r->check;
}
