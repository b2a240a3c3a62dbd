/* Stores a run in the run database while it goes on, and then its facts, checks and report. run.h declares the
 * functions that read a stored run. */
#pragma once

#include "harness/run/drive/drive.h"

/* The run in the run database. */
struct recording {
    const char *scratch;     /* the keeper's folder while it exists, or NULL */
    struct run_options kept; /* the run's options once a keeper has chosen it */

    struct run_info info; /* its row; info.run is NULL when nothing is stored */
    struct error failure; /* why storing failed; empty if it did not */
    uint64_t wall_stored_ns;
    uint32_t stored_ops, more_ops; /* how many are stored, and by how many the next batch may exceed the least */
    size_t stored_points;          /* of the nodes' metrics */
};

/* The record_* functions never abort the run; r->record.failure says what could not be stored. */
void record_begin(struct runner *r); /* does nothing if called again */
void record_progress(struct runner *r);
void record_facts(const struct runner *r, const struct facts *f, struct run_result *out);
void record_finish(struct runner *r, struct run_result *out);
void record_if_chosen(struct runner *r, const struct run_result *result); /* begins, if run_options.keeper wants */
void record_remove_scratch(struct runner *r);                             /* call it once the world is freed */
void record_discard(struct runner *r);                                    /* removes what was stored of the run */
void record_failed(struct runner *r, const char *detail); /* stores a run that an error ended without a verdict */
