/* Runs the Lua modules in reports/, which turn JSON into pages and text.
 *
 * `function` names a module and one of its functions: "compare.page" is `page` in reports/compare.lua, and
 * "run.page.write" is `write` in reports/run/page.lua. It gets `data` as Lua tables, in which null is nil, or false in
 * an array. Strings may hold any bytes, so json_stringn_nocheck can pass users' text on unchanged. */
#pragma once

#include <jansson.h>

#include "base/base.h"

/* A command builds its result as JSON, and prints its text from that. Each object may have an unprinted part, for what
 * only the text needs. The part's key is not UTF-8, so it differs from every name that a user can choose.
 * In Lua, its members are members of the object itself. */
#define UNPRINTED "\xff"

/* Returns the function's text, which is temporary like that of text_printf. */
const char *render_text(const char *function, const json_t *data);
json_t *render_list(const char *function, const json_t *data); /* the same for a list of texts; returns an array */
extern bool render_has_failed; /* one of these two has printed an error of its module, and returned nothing */

/* Replaces the file with the function's text. The function may return a warning as its second result; `warning` may be
 * NULL. Returns -1 if there is no new file; an existing one is then left intact. */
[[nodiscard]] int render_file(const char *function, const json_t *data, const char *path, struct error *warning,
                              struct error *e);
