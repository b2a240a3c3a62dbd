/* Support for the tests of checkers/: what every result has to be, and one check of a history by hand. */
#pragma once

#include "checkers/checkers.h"

typedef void check_function(const struct history *h, const struct check_options *o, struct check_result *out);

/* A name, a line of detail, its operations in order; and if it is invalid, evidence. */
void expect_well_formed(const struct history *h, const struct check_result *r);
struct check_result run_check(check_function *check, const struct history *h, const struct check_options *o);
void print_judged(const struct history *h, const struct check_result *r); /* on stderr */
/* Judges a whole history, so evidence is required. The detail contains these words, and the result has so many
 * operations (0: any number). Frees the history. */
void expect_result(check_function *check, struct history *h, enum verdict verdict, const char *words,
                   uint32_t ops_count);
