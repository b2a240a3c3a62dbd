/* Each function appends the text `before`, and then a Lua expression for its value. */
#pragma once

#include "history/history.h"

void put_quoted(struct buffer *out, const char *before, struct bytes text, char quote);
void put_string(struct buffer *out, const char *before, struct bytes text);
/* If `numbers` is not NULL, the integers are renumbered 1, 2, 3, ... in the order in which they first appear. */
void put_value(struct buffer *out, const char *before, const struct history *h, struct value v, struct map64 *numbers);
