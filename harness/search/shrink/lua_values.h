/* Writes Lua. A function with `before` appends that text, and then an expression for its value. */
#pragma once

#include "history/history.h"

constexpr size_t LINE_COLUMNS = 120;

/* Adds a field such as "time = 3" to indented lines of such fields. The last line has no newline. */
void put_short_field(struct buffer *out, const char *format, ...) PRINTF_LIKE(2, 3);
void put_quoted(struct buffer *out, const char *before, struct bytes text, char quote);
void put_string(struct buffer *out, const char *before, struct bytes text);
bool is_compact_json(const char *text); /* valid, without spaces between its parts, and without \u escapes */
void put_compact_json(struct buffer *out, const char *before, const char *json);
/* If `numbers` is not NULL, the integers are renumbered 1, 2, 3, ... in the order in which they first appear. */
void put_value(struct buffer *out, const char *before, const struct history *h, struct value v, struct map64 *numbers);
