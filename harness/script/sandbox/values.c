/* Converts between Lua values and C values: the values of a history (nil, integers, strings, lists, and other JSON),
 * times, and sets of nodes. */
#include "harness/script/sandbox/sandbox.h"

#include <math.h>

#include "base/lua/exact_json.h"

#define LIST_ELEMENTS_MAX 10000

static struct value nested_value_from_lua(lua_State *L, int at, struct history *h, const char *what, uint32_t depth) {
    struct lua_value v;
    struct error e;
    if (lua_value_read(L, at, depth, (struct lua_value_limits){LIST_ELEMENTS_MAX, VALUE_DEPTH_MAX}, &v, &e))
        script_fail(L, "%s: %s", what, e.text);
    switch (v.kind) {
    case LUA_VALUE_NIL: return VALUE_OF_NIL;
    case LUA_VALUE_INTEGER: return VALUE_OF_INT(v.integer);
    case LUA_VALUE_STRING: return (struct value){.kind = VALUE_STRING, .string = history_intern_bytes(h, v.string)};
    case LUA_VALUE_LIST: break;
    }

    size_t count = v.size;
    struct value few[16], *elements = count <= 16 ? few : lua_newuserdatauv(L, count * sizeof *elements, 0);
    for (size_t i = 0; i < count; i++) {
        lua_rawgeti(L, at, (lua_Integer)i + 1);
        elements[i] = nested_value_from_lua(L, lua_gettop(L), h, what, depth + 1);
        lua_pop(L, 1);
    }
    struct value list = history_list(h, elements, (uint32_t)count);
    if (elements != few) lua_pop(L, 1);
    return list;
}

struct value value_from_lua(lua_State *L, int at, struct history *h, const char *what) {
    return nested_value_from_lua(L, lua_absindex(L, at), h, what, 0);
}

struct value any_value_from_lua(lua_State *L, int at, struct history *h, const char *what) {
    struct bytes text;
    struct error e;
    at = lua_absindex(L, at);
    if (!exact_json_is_needed(L, at, (struct lua_value_limits){LIST_ELEMENTS_MAX, VALUE_DEPTH_MAX}))
        return value_from_lua(L, at, h, what);
    if (exact_json_write(L, at, JSON_FOR_OPERATION, &text, &e)) script_fail(L, "%s: %s", what, e.text);
    struct value v = history_json(h, text);
    lua_pop(L, 1);
    return v;
}

void text_to_lua(lua_State *L, const struct history *h, uint32_t id) {
    struct bytes text = id == NO_STRING ? bytes_of(nullptr, 0) : history_text_bytes(h, id);
    if (id == NO_STRING)
        lua_pushnil(L);
    else
        lua_pushlstring(L, (const char *)text.data, text.size);
}

static bool value_has_only_nil(const struct history *h, struct value list) {
    for (uint32_t i = 0; i < list.size; i++)
        if (h->pool[list.first + i].kind != VALUE_NIL) return false;
    return true;
}

void value_to_lua(lua_State *L, const struct history *h, struct value v) {
    luaL_checkstack(L, 4, nullptr);
    switch ((enum value_kind)v.kind) {
    case VALUE_INT: lua_pushinteger(L, v.integer); return;
    case VALUE_STRING: text_to_lua(L, h, v.string); return;
    case VALUE_JSON: exact_json_push(L, history_text_bytes(h, v.string)); return;
    case VALUE_LIST: {
        bool ends_with_nil = v.size && h->pool[v.first + v.size - 1].kind == VALUE_NIL;
        lua_createtable(L, (int)v.size, ends_with_nil);
        for (uint32_t i = 0; i < v.size; i++) {
            value_to_lua(L, h, h->pool[v.first + i]);
            lua_rawseti(L, -2, i + 1);
        }
        if (!ends_with_nil) return;
        set_integer(L, "n", v.size);
        if (value_has_only_nil(h, v)) luaL_setmetatable(L, JSON_ARRAY_TYPE); /* otherwise it is the object { n = 2 } */
        return;
    }
    case VALUE_NIL: break;
    }
    lua_pushnil(L);
}

void append_top(lua_State *L) {
    lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
}

void append_string(lua_State *L, const char *text) {
    lua_pushstring(L, text);
    append_top(L);
}

void set_integer(lua_State *L, const char *field, lua_Integer value) {
    lua_pushinteger(L, value);
    lua_setfield(L, -2, field);
}

void set_boolean(lua_State *L, const char *field, bool value) {
    lua_pushboolean(L, value);
    lua_setfield(L, -2, field);
}

void set_string(lua_State *L, const char *field, const char *text) {
    lua_pushstring(L, text);
    lua_setfield(L, -2, field);
}

void set_text(lua_State *L, const char *field, const struct history *h, uint32_t id) {
    text_to_lua(L, h, id);
    lua_setfield(L, -2, field);
}

void set_value(lua_State *L, const char *field, const struct history *h, struct value v) {
    value_to_lua(L, h, v);
    lua_setfield(L, -2, field);
}

void set_nodes(lua_State *L, const char *field, uint32_t mask) {
    nodes_to_lua(L, mask);
    lua_setfield(L, -2, field);
}

void set_closure(lua_State *L, const char *field, lua_CFunction function) {
    lua_pushcclosure(L, function, 1);
    lua_setfield(L, -2, field);
}

const char *script_keep(struct script *s, const char *text) {
    return arena_copy(&s->arena, text, strlen(text) + 1);
}

bool seconds_to_ns(double seconds, double low, int64_t *ns) {
    if (!(seconds >= low && seconds <= SECONDS_MAX)) return false;
    int exponent;
    double fraction = frexp(fabs(seconds), &exponent); /* exact: seconds is mantissa * 2^(exponent - 53) */
    u128 product = (u128)(uint64_t)ldexp(fraction, 53) * NS_PER_S;
    int shift = 53 - exponent; /* at least 23, because seconds < 2^30 */
    uint64_t result = 0;
    if (shift < 96) {
        u128 half = (u128)1 << (shift - 1), rest = product & ((half << 1) - 1);
        result = (uint64_t)(product >> shift);
        if (rest > half || (rest == half && (result & 1))) result++;
    }
    *ns = seconds < 0 ? -(int64_t)result : (int64_t)result;
    return true;
}

int64_t seconds_argument(lua_State *L, int at, const char *what, double low) {
    int64_t ns;
    if (lua_type(L, at) != LUA_TNUMBER) {
        script_fail(L, "%s: expected a number of seconds, not %s", what, describe_value(L, at));
    }
    if (!seconds_to_ns(lua_tonumber(L, at), low, &ns)) {
        script_fail(L, "%s: %s seconds are out of range", what, text_of(L, at));
    }
    return ns;
}

void nodes_to_lua(lua_State *L, uint32_t mask) {
    lua_createtable(L, __builtin_popcount(mask), 0);
    for (lua_Integer count = 0; mask; mask &= mask - 1) {
        lua_pushinteger(L, __builtin_ctz(mask) + 1);
        lua_rawseti(L, -2, ++count);
    }
}
