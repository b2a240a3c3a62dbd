/* Takes the notes of many runs (base/notes.h) to the result of a hunt, a suite or a comparison.
 *
 * A worker packs the notes of a run into its report. The parent counts them in an array that has each note once, as a
 * *count*: its `id`, `weight` and `text`, the number of `runs` that had it, and their lowest `seed`. A count may also
 * have a stored `run`, and the tests or targets `in` which it occurred. A note about the batch itself has 0 runs.
 *
 * note_counts_report puts the array into the command's JSON, and gives each count a `line`. The terminal, JUnit, the
 * summary and the pages show these lines, and nothing else decides what they show. */
#pragma once

#include "harness/search/search.h"
#include "harness/search/tally.h"

/* Appends the notes to `packed`, whose compact text must not exceed `room`. A note whose text does not fit gets that of
 * its row, so no kind is lost. The caller must have left notes_bytes_min. */
void notes_pack(const struct notes *n, json_t *packed, size_t room);
size_t notes_bytes_min(const struct notes *n);

/* These create the array if *all is NULL. */
void note_counts_add_run(json_t **all, const struct pool_report *r, uint64_t seed);
void note_counts_add(json_t **all, enum note_kind kind, const char *text);  /* of the batch; NULL for the row's text */
void note_counts_merge(json_t **all, const json_t *part, const char *name); /* `name` of that part, or NULL */

/* Sets the keys `notes` and `warnings` of a result. `all` may be NULL. */
void note_counts_report(const json_t *all, json_t *result);

/* In a worker: whether the run has a note with NOTE_KEEPS_RUN that no earlier call has seen. */
bool notes_claim_run(struct tally *claimed, const struct run_result *r);
#define NOTE_CLAIMS_BYTES 16384u /* for that tally; room for more than NOTE_TEXTS_MAX long texts */
