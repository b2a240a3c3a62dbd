/* Wraps and cuts text so that it fits a screen. Lines break only at spaces, and never within a command of harrow, which
 * the reader may want to copy. */
#pragma once

#include <stdio.h>

#include "base/base.h"

struct excerpt {
    const char *indent;
    size_t lines;      /* SIZE_MAX for all */
    bool always_wraps; /* otherwise only on a terminal */
    size_t table_line; /* see check_result.table_line */
};

size_t screen_columns(FILE *out); /* SIZE_MAX unless `out` is a terminal that knows its width */

/* Completes a line that is filled up to `column` with a text. Further rows start at that column, too. */
void print_wrapped(FILE *out, const char *text, size_t size, size_t column, bool always_wraps);

/* Of a text that has too many lines, prints its table and what follows, or else the start and the end. */
void print_lines(FILE *out, const char *text, struct excerpt x);

/* Prints whole lines, and wraps them on a terminal. */
void print_fitted(FILE *out, const char *format, ...) PRINTF_LIKE(2, 3);
