/* Traces runs, and finds the first event in which two runs of one seed differ. */
#pragma once

#include "harness/run/run.h"

#define TRACE_FILE "trace.txt"         /* in a run's folder */
#define OTHER_TRACE_FILE "trace-2.txt" /* of a run that differs from that of TRACE_FILE */

/* Like runner_run, but writes every event to `path`. If the file cannot be written, warns and still runs. */
int run_traced(struct runner *r, const struct run_options *o, const char *path, uint64_t *lines, struct run_result *out,
               struct error *e);

struct repeats {
    uint64_t runs; /* that were completed, including the first */
    uint64_t first_hash, last_hash;
    char *difference; /* the first event that differs, with its context, or NULL; the caller frees it */
};
/* Repeats the run of the folder's TRACE_FILE until there are `runs` in all, or until one has another trace hash. */
struct repeats repeat_run(const struct run_options *o, const char *folder, uint64_t hash, uint64_t runs);
void repeats_print(FILE *out, const struct repeats *r);
json_t *repeats_json(const struct repeats *r);

/* After two runs without a trace have differed, traces a few more and prints where they differ. The traces stay in
 * `folder`, which may be NULL. */
void repeat_to_find_difference(FILE *out, const struct run_options *o, const char *folder);
/* Prints where a replay differs from the stored run in `folder`. The replay has left its trace and logs there. */
void print_replay_difference(FILE *out, const struct run_options *o, const char *folder, const struct history *stored,
                             const struct history *replayed, uint64_t replayed_hash);
