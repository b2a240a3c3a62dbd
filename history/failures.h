/* Why operations of a history did not succeed: the most frequent reasons with their counts. */
#pragma once

#include "history/history.h"

#define FAILURE_REASONS_MAX 10u /* a target may give thousands of different reasons */

struct failure {           /* operations with the same status and reason */
    enum op_status status; /* never OP_OK */
    uint32_t count;
    char *reason;     /* one short line, safe to print on a terminal; owned */
    bool is_expected; /* all are compare-and-sets that found another value */
};
struct failures {
    struct failure items[FAILURE_REASONS_MAX]; /* the most frequent first */
    size_t count;
};

/* Counts the failures of function f, or of all functions with FUNCTION_NONE. */
void failures_find(const struct history *h, uint16_t f, struct failures *out);
void failures_free(struct failures *f);
/* Prints "timeout (12), connection lost (3)", and how many of `total` had other reasons. OP_INFO includes pending
 * operations. */
void failures_print(const struct failures *f, enum op_status status, uint64_t total, struct buffer *out);
/* The same, but it says which failures are expected. */
void failures_explain(const struct failures *f, enum op_status status, uint64_t total, struct buffer *out);
