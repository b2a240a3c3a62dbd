/* Remembers the lines at which a scenario creates its faults, schedules and generators. They run later, when no
 * function of the user is on the stack, so their errors name these lines instead. */
#include "harness/script/runtime/runtime.h"

#define ORIGINS "harrow.origins" /* in the registry: maps an object to its script_place */
#define ORIGIN_FILES "harrow.origin-files"

struct script_place origin_here(lua_State *L) {
    struct script_place at = script_error_place(script_of(L), L);

    /* Lua may collect a file's functions, and the file's name with them. So keep one copy of each name. */
    luaL_getsubtable(L, LUA_REGISTRYINDEX, ORIGIN_FILES);
    if (lua_getfield(L, -1, at.file) == LUA_TNIL) {
        lua_pushstring(L, at.file);
        lua_copy(L, -1, -2);
        lua_setfield(L, -3, at.file);
    }
    at.file = lua_tostring(L, -1);
    lua_pop(L, 2);
    return at;
}

struct script_place origin_find(lua_State *L, int at) {
    struct script_place found = {};
    if (lua_isnoneornil(L, at)) return found;
    at = lua_absindex(L, at);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, ORIGINS);
    lua_pushvalue(L, at);
    if (lua_rawget(L, -2) == LUA_TUSERDATA) found = *(struct script_place *)lua_touserdata(L, -1);
    lua_pop(L, 2);
    return found;
}

void origin_record(lua_State *L, int at) {
    if (script_of(L)->loaded) return; /* a run may create any number of faults */
    struct script_place here = origin_here(L);
    if (!here.line) return;
    at = lua_absindex(L, at);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, ORIGINS);
    lua_pushvalue(L, at);
    *(struct script_place *)lua_newuserdatauv(L, sizeof here, 0) = here;
    lua_rawset(L, -3);
    lua_pop(L, 1);
}

struct script_place origin_of_value(lua_State *L, int at) {
    if (!lua_isfunction(L, at)) return origin_find(L, at);
    lua_Debug function;
    lua_pushvalue(L, at);
    lua_getinfo(L, ">S", &function);
    if (function.linedefined <= 0 || !script_owns_source(script_of(L), function.source)) return origin_find(L, at);
    return (struct script_place){function.source + 1, function.linedefined};
}
