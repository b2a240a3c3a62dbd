/* Lua lists that may have gaps or other keys. */
#pragma once

#include <lua.h>
#include <stdbool.h>
#include <string.h>

/* Returns the index of the last element that is not nil. (The `#` of { nil, 5 } depends on the version of Lua.) `at` is
 * an absolute stack index. */
static inline size_t lua_list_size(lua_State *L, int at) {
    lua_Integer size = (lua_Integer)lua_rawlen(L, at);
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1))
        if (lua_isinteger(L, -2) && lua_tointeger(L, -2) > size) size = lua_tointeger(L, -2);
    return (size_t)size;
}

/* Returns whether the only keys of the table are 1 to `size` and `other` (may be NULL). If not, pushes an extra key. */
static inline bool lua_list_is_whole(lua_State *L, int at, size_t size, const char *other) {
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
        bool within = lua_isinteger(L, -2) && lua_tointeger(L, -2) >= 1 && lua_tointeger(L, -2) <= (lua_Integer)size;
        if (within || (other && lua_type(L, -2) == LUA_TSTRING && strcmp(lua_tostring(L, -2), other) == 0)) continue;
        lua_pop(L, 1);
        return false;
    }
    return true;
}
