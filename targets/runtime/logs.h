/* The field `logs` of a target file: Lua patterns for log lines that are failures or moments. See docs/inside.md. */
#pragma once

#include "targets/runtime/third_party.h"

#define LOG_PATTERNS_MAX 64u /* of failures and moments together, so that a mask can hold the matches */

struct log_patterns {
    struct log_pattern {
        enum { LOG_DEFAULT_FAILURE, LOG_FAILURE, LOG_MOMENT } kind;
        const char *pattern;
        const char *moment;    /* its name; NULL for a failure */
    } items[LOG_PATTERNS_MAX]; /* the moments come last, sorted by name */
    uint32_t count;
};
/* Here and in log_matcher_new, NULL stands for a target that has only the default failures. */
const struct log_patterns *third_party_log_patterns(const struct third_party_target *t);
/* Stores the names of the moments, and returns their number. */
size_t third_party_log_moments(const struct third_party_target *t, const char *names[LOG_PATTERNS_MAX]);

struct log_matcher;
struct log_matcher *log_matcher_new(const struct third_party_target *t, struct error *e);
void log_matcher_free(struct log_matcher *m); /* accepts NULL */
/* Sets *matches to the mask of the patterns that occur in the line. Returns -1 and sets e if Lua rejects a pattern. */
int log_matcher_match(struct log_matcher *m, struct bytes line, uint64_t *matches, struct error *e);
