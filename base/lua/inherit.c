/* Reads inherited fields; see the header. */
#include "base/lua/inherit.h"

#include <lauxlib.h>

#include "base/base.h"

#define PARENTS_MAX 100          /* ends the walk if a table is its own ancestor */
#define PROXY_ELEMENTS_MAX 10000 /* an __index function with more elements counts as endless */

/* Judges the key and the value on top of the stack. */
static bool is_wanted(lua_State *L, enum inherited what) {
    if (lua_type(L, -2) != LUA_TSTRING) return lua_isinteger(L, -2);
    if (strncmp(lua_tostring(L, -2), "__", 2) == 0) return false; /* a class is its own metatable */
    return what == INHERIT_ALL || (what == INHERIT_DATA && !lua_isfunction(L, -1));
}

static bool has_key(lua_State *L, int table, int key) {
    lua_pushvalue(L, key);
    bool found = lua_rawget(L, table) != LUA_TNIL;
    lua_pop(L, 1);
    return found;
}

/* Stores the key and the value on top of the stack, and leaves them there. */
static void store_pair(lua_State *L, int table) {
    lua_pushvalue(L, -2);
    lua_pushvalue(L, -2);
    lua_rawset(L, table);
}

static void replace_with_copy(lua_State *L, int at) {
    lua_newtable(L);
    int copy = lua_gettop(L);
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) store_pair(L, copy);
    if (lua_getmetatable(L, at)) lua_setmetatable(L, copy);
    lua_replace(L, at);
}

static int index_table(lua_State *L) {
    lua_gettable(L, 1);
    return 1;
}

/* Like lua_gettable, but gives nil if __index raises an error. */
static int get_or_nil(lua_State *L, int at) {
    luaL_checkstack(L, 4, nullptr);
    lua_getglobal(L, "pcall"); /* unlike lua_pcall, a sandbox's version does not catch an exceeded limit */
    lua_pushcfunction(L, index_table);
    lua_pushvalue(L, at);
    lua_rotate(L, -4, -1);
    lua_call(L, 3, 2);
    if (!lua_toboolean(L, -2)) {
        lua_pop(L, 1);
        lua_pushnil(L);
    }
    lua_remove(L, -2);
    return lua_type(L, -1);
}

/* Adds the elements that ipairs would get from an __index function. One that never returns nil provides a default
 * value, and not a list. */
static void inherit_from_function(lua_State *L, int at) {
    lua_pushvalue(L, at);
    int copy = lua_gettop(L);
    replace_with_copy(L, copy);
    lua_Integer first = (lua_Integer)lua_rawlen(L, at) + 1;
    for (lua_Integer i = first; i <= first + PROXY_ELEMENTS_MAX; i++) {
        lua_pushinteger(L, i);
        if (get_or_nil(L, copy) == LUA_TNIL) {
            if (i > first) lua_copy(L, copy, at);
            break;
        }
        lua_rawseti(L, copy, i);
    }
    lua_settop(L, copy - 1);
}

void inherit_keys(lua_State *L, int at, enum inherited what) {
    if (!lua_istable(L, at) || !lua_getmetatable(L, at)) return;
    lua_pop(L, 1);
    int parent = lua_gettop(L) + 1;
    bool is_copy = false;
    at = lua_absindex(L, at);
    luaL_checkstack(L, 8, nullptr);

    lua_pushvalue(L, at);
    for (int i = 0; i < PARENTS_MAX && luaL_getmetafield(L, parent, "__index") == LUA_TTABLE; i++) {
        lua_replace(L, parent);
        for (lua_pushnil(L); lua_next(L, parent); lua_pop(L, 1)) {
            if (!is_wanted(L, what) || has_key(L, at, -2)) continue;
            if (!is_copy) replace_with_copy(L, at);
            is_copy = true;
            store_pair(L, at);
        }
    }
    if (lua_isfunction(L, -1) && !lua_iscfunction(L, -1)) inherit_from_function(L, at);
    lua_settop(L, parent - 1);
}

int inherit_keys_for_lua(lua_State *L) {
    inherit_keys(L, 1, lua_toboolean(L, 2) ? INHERIT_ALL : INHERIT_DATA);
    lua_settop(L, 1);
    return 1;
}

int inherit_field(lua_State *L, int at, const char *name) {
    at = lua_absindex(L, at);
    if (!lua_getmetatable(L, at)) return lua_getfield(L, at, name);
    lua_pop(L, 1);
    lua_pushstring(L, name);
    return get_or_nil(L, at);
}
