/* Reads Lua values as the values of operations. */
#include "base/lua/value.h"

#include <lauxlib.h>

#include "base/lua/number.h"

/* Whether the key and the value on top of the stack are the length that table.pack stores. */
static bool read_packed_size(lua_State *L, lua_Integer *size) {
    int is_integer;
    if (lua_type(L, -2) != LUA_TSTRING || lua_rawlen(L, -2) != 1 || *lua_tostring(L, -2) != 'n') return false;
    *size = lua_tointegerx(L, -1, &is_integer);
    return lua_type(L, -1) == LUA_TNUMBER && is_integer && *size >= 0;
}

/* Visits all keys, since the `#` of { nil, 5 } depends on the version of Lua. */
static int read_list_size(lua_State *L, int at, size_t *size, struct error *e) {
    lua_Integer last = 0, packed = -1;
    luaL_checkstack(L, 4, nullptr);
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
        lua_Integer index = lua_isinteger(L, -2) ? lua_tointeger(L, -2) : 0;
        if (index > last) last = index;
        if (index > 0 || read_packed_size(L, &packed)) continue;
        error_set(e, "a table with the field '%.60s' cannot be a value; the table must be a list",
                  lua_isstring(L, -2) ? lua_tostring(L, -2) : luaL_typename(L, -2));
        lua_pop(L, 2);
        return -1;
    }

    if (packed >= 0 && last > packed)
        return error_set(e, "a list with n = %lld cannot have an element %lld; n must be its length", packed, last);
    *size = (size_t)(packed >= 0 ? packed : last);
    return 0;
}

int lua_value_read(lua_State *L, int at, uint32_t depth, struct lua_value_limits limits, struct lua_value *out,
                   struct error *e) {
    int is_integer;
    *out = (struct lua_value){.kind = LUA_VALUE_NIL};
    switch (lua_type(L, at)) {
    case LUA_TNONE:
    case LUA_TNIL: return 0;
    case LUA_TLIGHTUSERDATA:
        if (!lua_touserdata(L, at)) return 0; /* json.null */
        break;
    case LUA_TNUMBER:
        out->kind = LUA_VALUE_INTEGER;
        out->integer = lua_tointegerx(L, at, &is_integer);
        return is_integer ? 0 : error_set(e, "%.14g cannot be a value: it is not a whole number", lua_tonumber(L, at));
    case LUA_TSTRING:
        out->kind = LUA_VALUE_STRING;
        out->string = bytes_of(lua_tostring(L, at), lua_rawlen(L, at));
        return 0;
    case LUA_TTABLE:
        out->kind = LUA_VALUE_LIST;
        if (depth == limits.depth) return error_set(e, "lists are nested more than %u levels deep", limits.depth);
        if (read_list_size(L, at, &out->size, e)) return -1;
        return out->size <= limits.size ? 0 : error_set(e, "the list has more than %zu elements", limits.size);
    default: break;
    }
    if (number_text(L, at))
        return error_set(e, "%.60s cannot be a value: it is not a whole number of 64 bits", number_text(L, at));
    return error_set(e, "a %s cannot be a value; use nil, a whole number, a string or a list of these",
                     luaL_typename(L, at));
}
