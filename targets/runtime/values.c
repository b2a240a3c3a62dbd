/* Converts the values and outcomes of operations to and from Lua. */
#include "targets/runtime/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/lua_list.h"

#define LIST_SIZE_MAX 1000000
#define DEPTH_MAX 16

static const char outcome_key; /* its address is the registry key of the outcomes' metatable */

void value_push(lua_State *L, const struct third_party_value *v) {
    luaL_checkstack(L, 4, NULL);
    switch (v->kind) {
    case THIRD_PARTY_INT: lua_pushinteger(L, v->integer); return;
    case THIRD_PARTY_STRING: lua_pushlstring(L, (const char *)v->string.data, v->string.size); return;
    case THIRD_PARTY_LIST:
        lua_createtable(L, (int)v->list_size, 0);
        for (uint32_t i = 0; i < v->list_size; i++) {
            value_push(L, &v->list[i]);
            lua_rawseti(L, -2, (lua_Integer)i + 1);
        }
        return;
    case THIRD_PARTY_NIL: break;
    }
    lua_pushnil(L);
}

bool list_is_whole(lua_State *L, int at, size_t size, const char *other) {
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
        bool within = lua_isinteger(L, -2) && lua_tointeger(L, -2) >= 1 && lua_tointeger(L, -2) <= (lua_Integer)size;
        if (within || (other && lua_type(L, -2) == LUA_TSTRING && strcmp(lua_tostring(L, -2), other) == 0)) continue;
        lua_pop(L, 1);
        return false;
    }
    return true;
}

/* Returns whether the text is an integer in canonical form ("05" and "5 " are not), and sets *number. */
static bool is_whole_number(const char *text, size_t size, int64_t *number) {
    char again[24];
    *number = strtoll(text, NULL, 10);
    return snprintf(again, sizeof again, "%lld", (long long)*number) == (int)size && memcmp(again, text, size) == 0;
}

/* Returns whether the table has the field n of table.pack, which allows trailing nils. Always sets *size. */
static bool is_packed_table(lua_State *L, int at, size_t *size) {
    lua_pushliteral(L, "n");
    lua_rawget(L, at);
    bool packed = lua_isinteger(L, -1) && lua_tointeger(L, -1) >= 0;
    size_t length = packed ? (size_t)lua_tointeger(L, -1) : 0;
    lua_pop(L, 1);
    *size = packed ? length : lua_list_size(L, at);
    return packed;
}

struct third_party_value value_take(lua_State *L, int at, struct arena *a, bool texts, unsigned depth) {
    struct third_party_value v = {.kind = THIRD_PARTY_NIL};
    int exact = 1;
    size_t size = 0;
    switch (lua_type(L, at)) {
    case LUA_TNIL: return v;
    case LUA_TLIGHTUSERDATA: /* json.null */
        if (!lua_touserdata(L, at)) return v;
        break;
    case LUA_TNUMBER:
        v.kind = THIRD_PARTY_INT;
        v.integer = lua_tointegerx(L, at, &exact);
        if (!exact) luaL_error(L, "%f cannot be a value: it is not a whole number", lua_tonumber(L, at));
        return v;
    case LUA_TSTRING: {
        const char *text = lua_tolstring(L, at, &size);
        if (!texts && is_whole_number(text, size, &v.integer)) {
            v.kind = THIRD_PARTY_INT;
            return v;
        }
        v.kind = THIRD_PARTY_STRING;
        v.string = bytes_of(arena_copy(a, text, size), size);
        return v;
    }
    case LUA_TTABLE: {
        luaL_checkstack(L, 4, NULL);
        bool packed = is_packed_table(L, at, &size);
        if (size > LIST_SIZE_MAX || depth == DEPTH_MAX) luaL_error(L, "a list is too long or too deep to be a value");
        if (!list_is_whole(L, at, size, packed ? "n" : NULL))
            luaL_error(L, "a table with the field '%s' cannot be a value; the table must be a list",
                       luaL_tolstring(L, -1, NULL));
        struct third_party_value *list = arena_alloc(a, size * sizeof *list);
        for (size_t i = 0; i < size; i++) {
            lua_rawgeti(L, at, (lua_Integer)i + 1);
            list[i] = value_take(L, lua_gettop(L), a, texts, depth + 1);
            lua_pop(L, 1);
        }
        v.kind = THIRD_PARTY_LIST;
        v.list = list;
        v.list_size = (uint32_t)size;
        return v;
    }
    default: break;
    }
    luaL_error(L, "a %s cannot be a value; use nil, a whole number, a string or a list of these", luaL_typename(L, at));
    return v;
}

/* Implements ok, fail, info and retry, which return { status, value } with a private metatable. If ok() gets the
 * results of a failed call (nil, failure code, sent), the outcome is fail or info instead of ok(nil). */
static int make_outcome(lua_State *L) {
    lua_Integer status = lua_tointeger(L, lua_upvalueindex(1));
    if (status == THIRD_PARTY_OK && lua_isnil(L, 1) && lua_type(L, 2) == LUA_TSTRING) {
        status = lua_isboolean(L, 3) && !lua_toboolean(L, 3) ? THIRD_PARTY_FAIL : THIRD_PARTY_INFO;
        lua_pushvalue(L, lua_type(L, 4) == LUA_TSTRING ? 4 : 2); /* prefer the text of an error reply */
        lua_replace(L, 1);
    }
    lua_settop(L, 1);
    lua_createtable(L, 2, 0);
    lua_pushinteger(L, status);
    lua_rawseti(L, -2, 1);
    lua_pushvalue(L, 1);
    lua_rawseti(L, -2, 2);
    lua_rawgetp(L, LUA_REGISTRYINDEX, &outcome_key);
    lua_setmetatable(L, -2);
    return 1;
}

/* Pushes the reason as a string. A table, such as the body of an error answer, becomes JSON. */
static void push_reason(lua_State *L) {
    if (lua_isnil(L, -1)) {
        lua_pushliteral(L, "no reason given");
    } else if (lua_istable(L, -1)) {
        lua_pushcfunction(L, json_encode);
        lua_insert(L, -2);
        lua_call(L, 1, 1);
    } else {
        luaL_tolstring(L, -1, NULL);
    }
}

enum third_party_status outcome_take(lua_State *L, int at, const char *f) {
    at = lua_absindex(L, at);
    bool is_outcome = false;
    if (lua_istable(L, at) && lua_getmetatable(L, at)) {
        lua_rawgetp(L, LUA_REGISTRYINDEX, &outcome_key);
        is_outcome = lua_rawequal(L, -1, -2);
        lua_pop(L, 2);
    }
    if (!is_outcome) {
        luaL_error(L, "%s '%s' returned a %s; it must return ok(value), fail(reason), info(reason) or retry(reason)",
                   third_party_has_operation(state_of(L)->target, f) ? "operation" : "the function", f,
                   luaL_typename(L, at));
    }
    lua_rawgeti(L, at, 1);
    enum third_party_status status = (enum third_party_status)lua_tointeger(L, -1);
    lua_pop(L, 1);
    lua_rawgeti(L, at, 2);
    if (status != THIRD_PARTY_OK) push_reason(L);
    return status;
}

void outcomes_open(lua_State *L) {
    static const char *const names[] = {"ok", "fail", "info", "retry"}; /* in enum third_party_status order */
    for (int i = 0; i < 4; i++) {
        lua_pushinteger(L, i);
        lua_pushcclosure(L, make_outcome, 1);
        lua_setfield(L, -2, names[i]);
    }
    lua_newtable(L);
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    lua_rawsetp(L, LUA_REGISTRYINDEX, &outcome_key);
}
