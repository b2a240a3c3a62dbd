/* Reads Lua values as the values of operations: nil, whole numbers, strings and lists of these. Scenarios, maps and
 * target files all use it, so they accept the same values. It refuses whatever it cannot represent.
 * A user's own operations can carry more: see exact_json.h. */
#pragma once

#include <lua.h>

#include "base/base.h"

struct lua_value {
    enum { LUA_VALUE_NIL, LUA_VALUE_INTEGER, LUA_VALUE_STRING, LUA_VALUE_LIST } kind;
    int64_t integer;
    struct bytes string; /* borrowed from Lua */
    size_t size;         /* of a list; the caller gets its elements with lua_rawgeti */
};

struct lua_value_limits {
    size_t size;    /* the elements of one list */
    uint32_t depth; /* the levels of lists */
};

/* Reads one level of the value at the absolute stack index `at`, which lies inside `depth` lists. Returns -1 and sets e
 * if it cannot be a value. A list that ends in nil has its length in the field n, as in table.pack. */
[[nodiscard]] int lua_value_read(lua_State *L, int at, uint32_t depth, struct lua_value_limits limits,
                                 struct lua_value *out, struct error *e);
