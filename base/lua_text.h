/* Searches the text of a scenario or a target file for what Lua does not report, such as the line of a field. The
 * searches use a copy with comments and strings blanked. Syntax errors are left for the compiler to report. */
#pragma once

#include "base/base.h"

#define NOT_FOUND SIZE_MAX

/* Returns a copy with comments and strings blanked; the caller frees it. Line breaks stay, and so do strings that begin
 * with __, because they may name metamethods. */
struct bytes lua_text_code(struct bytes text);
/* Returns the offset of the next `word` that is not part of a longer name, or NOT_FOUND. */
size_t lua_text_word(struct bytes text, size_t from, const char *word);
/* Returns the offset of the next `name =` that is a field of a table, or NOT_FOUND. */
size_t lua_text_field(struct bytes text, size_t from, const char *name);
uint32_t lua_text_line(struct bytes text, size_t at);
/* Returns the offset of the opening brace of the final `return { ... }`, or NOT_FOUND if the text ends differently. */
size_t lua_text_result(struct bytes code);
/* Returns the line of `field =` in the table that the file returns, or in its subtable `outer`; failing that, the line
 * of `outer =`, or 0. Both names may be NULL. Unlike the searches above, it takes the text as it is written. */
uint32_t lua_text_field_line(struct bytes text, const char *outer, const char *field);
