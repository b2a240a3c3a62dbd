/* A verdict on a file must not rest on something that harrow supplied or overrode: the start, key, argument, result or
 * order of an operation. So after the first check, harrow asks what the file has left open (questions.c). Each question
 * has a few other readings, and nearly all of them are rules for the field map. harrow imports and checks the file
 * again under each (review.c). If the verdicts differ, there is none, and the rules are what the user needs to settle
 * the question.
 *
 * Real files are full of fields that harrow ignores. Such a field matters only where something is missing. */
#pragma once

#include "checkers/checkers.h"
#include "history/formats/field_map.h"

/* Imports and checks the file in the same way as the first time. */
struct file_judge {
    void *context;
    /* Returns the history under these rules, or NULL with e set if they do not fit. It lasts until `drop`. */
    struct history *(*load)(void *context, const struct field_map *fields, bool keeps_records, struct error *e);
    /* Checks the loaded history. Returns false if no check applies. */
    bool (*check)(void *context, uint64_t deadline_ms, enum verdict *verdict);
    void (*drop)(void *context);
};

#define REMEDIES_MAX 5u
struct remedy {
    char *condition; /* "\"v\" holds the value" */
    char *rules;     /* for field_map_add, each followed by a newline; may be "" */
    enum verdict verdict;
};
struct remedies {
    struct remedy all[REMEDIES_MAX];
    uint32_t count;
    bool has_open_question; /* even if no remedy was found for it */
};
void remedies_free(struct remedies *r);

/* Withholds the verdict in `out`, or adds a remark to it, if another reading of the file gives another one. */
void review_readings(const struct file_judge *judge, const struct history *h, uint64_t deadline_ms,
                     struct check_result *out, struct remedies *remedies);

/* For a valid result on counters: checks the totals that increments have returned (totals.c). */
void review_totals(const struct history *h, const struct check_options *o, struct check_result *out,
                   struct remedies *remedies);
