/* Searches the text of a Lua file for words. The searches use a copy with comments and strings blanked. Syntax errors
 * are left for the compiler to report. */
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
