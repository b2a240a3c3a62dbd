/* Deterministic versions of Lua's pairs, next and table.sort, for scenarios and target files. */
#pragma once

#include <lua.h>

#include "base/base.h"

#define ORDER_LIST_MAX 1000000 /* the most elements that one library call processes */

/* Called with the cost of each library call. It may raise a Lua error. */
typedef void order_charge(lua_State *L, uint64_t instructions);

/* Installs the functions in the table of globals on top of the stack, which must contain the library `table`. */
void order_open(lua_State *L, order_charge *charge);
/* Pushes a new list with the sorted keys of the table at `at`. Returns their number. */
lua_Integer order_keys(lua_State *L, int at);
