/* Finds the line at which a Lua file gave a table's field its value. Lua does not record that, so this module watches
 * the file while it runs. Watching is slow: run a file again in this way only after it has caused an error. */
#pragma once

#include <lua.h>

#include "base/base.h"

struct lua_line {
    const char *file; /* lasts as long as the Lua state */
    int line;         /* 0 if it is unknown */
};

/* Replaces the hook of this thread, and watches the functions whose source `is_watched` accepts. If the code runs too
 * long, the earlier hook returns, and all lines are unknown. */
void lua_lines_watch(lua_State *L, bool (*is_watched)(lua_State *L, const char *source));
/* Returns where the table at the stack index `at` got the current value of `field`. If `field` is NULL, returns where
 * the table was created. */
struct lua_line lua_lines_find(lua_State *L, int at, const char *field);
