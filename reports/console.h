/* Filters standard output and standard error, so that users' text (names, keys, values, messages of checks, logs of
 * nodes) cannot control a terminal or give commands to a CI server.
 *
 * The filter wraps both streams, so commands need not escape what they print. It writes the following as \uXXXX, which
 * does not change the meaning of JSON: control characters except newline and tab, characters that change the direction
 * of text, the second colon of a line that begins with "::", and the bracket of "##[" or "##name[". A byte that is not
 * valid UTF-8 becomes \xXX. */
#pragma once

#include <stdio.h>

#include "base/base.h"

/* Replaces stdout and stderr. Set `prints_data` if other programs need the exact bytes of standard output; it is then
 * filtered only if it is a terminal. */
void console_open(bool prints_data);
bool console_is_terminal(const FILE *stream); /* instead of isatty(fileno(stream)) */
/* Returns the width of the terminal on standard output, or `otherwise` if there is none. */
size_t console_columns(size_t otherwise);

/* Marks one of harrow's short control sequences, so that it passes the filter. The result is valid until the next
 * call. */
const char *console_control(const char *sequence);

void console_escape(struct bytes text, struct buffer *out); /* applies the same filter to a buffer */
