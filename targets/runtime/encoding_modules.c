/* The modules that encode and decode text: `json`, which is built on jansson and keeps integers exact, and `base64`
 * (RFC 4648, with padding). */
#include "targets/runtime/internal.h"

#include <jansson.h>
#include <math.h>

#include "base/json.h"

#define JSON_OWNER_TYPE "json value"
#define ARRAY_TYPE "json array" /* the metatable of decoded arrays, so that an empty one encodes as [] */
#define DEPTH_MAX 100

/* Pushes a userdata that owns a jansson value, so that a Lua error does not leak it. */
static json_t **push_json_owner(lua_State *L) {
    json_t **box = lua_newuserdatauv(L, sizeof(json_t *), 0);
    *box = NULL;
    luaL_setmetatable(L, JSON_OWNER_TYPE);
    return box;
}

static int free_json_owner(lua_State *L) {
    json_t **box = lua_touserdata(L, 1);
    json_decref(*box);
    *box = NULL;
    return 0;
}

static void push_json(lua_State *L, json_t *value, unsigned depth) {
    luaL_checkstack(L, 4, NULL);
    if (depth > DEPTH_MAX) luaL_error(L, "json: nested more than %d deep", DEPTH_MAX);
    size_t i;
    const char *name;
    json_t *part;
    switch (json_typeof(value)) {
    case JSON_OBJECT:
        lua_newtable(L);
        json_object_foreach(value, name, part) {
            lua_pushstring(L, name);
            push_json(L, part, depth + 1);
            lua_rawset(L, -3);
        }
        return;
    case JSON_ARRAY:
        lua_createtable(L, (int)json_array_size(value), 0);
        luaL_setmetatable(L, ARRAY_TYPE);
        json_array_foreach(value, i, part) {
            push_json(L, part, depth + 1);
            lua_rawseti(L, -2, (lua_Integer)i + 1);
        }
        return;
    case JSON_STRING: lua_pushlstring(L, json_string_value(value), json_string_length(value)); return;
    case JSON_INTEGER: lua_pushinteger(L, json_integer_value(value)); return;
    case JSON_REAL: lua_pushnumber(L, json_real_value(value)); return;
    case JSON_TRUE: lua_pushboolean(L, true); return;
    case JSON_FALSE: lua_pushboolean(L, false); return;
    case JSON_NULL: lua_pushlightuserdata(L, NULL); return;
    }
}

/* json.decode(text) returns the value, or nil and an error message. JSON's null becomes json.null. */
int json_decode(lua_State *L) {
    size_t size;
    const char *text = luaL_checklstring(L, 1, &size);
    json_t **box = push_json_owner(L);
    json_error_t error;
    *box = json_loadb(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    if (!*box) {
        lua_pushnil(L);
        lua_pushfstring(L, "json: %s (line %d, column %d)", error.text, error.line, error.column);
        return 2;
    }
    push_json(L, *box, 0);
    json_decref(*box);
    *box = NULL;
    return 1;
}

/* Converts the Lua value at `at` to JSON without raising a Lua error. Returns NULL and sets *why on failure. */
static json_t *lua_to_json(lua_State *L, int at, unsigned depth, const char **why);

static json_t *encode_array(lua_State *L, int at, unsigned depth, const char **why) {
    size_t size = lua_rawlen(L, at);
    if (!lua_list_is_whole(L, at, size, NULL)) {
        lua_pop(L, 1);
        *why = "a list cannot have named fields or gaps; use json.null to fill a gap";
        return NULL;
    }
    json_t *array = json_array();
    for (size_t i = 1; i <= size; i++) {
        lua_rawgeti(L, at, (lua_Integer)i);
        json_t *part = lua_to_json(L, lua_gettop(L), depth + 1, why);
        lua_pop(L, 1);
        if (!part || json_array_append_new(array, part)) return json_decref(array), NULL;
    }
    return array;
}

static json_t *encode_object(lua_State *L, int at, unsigned depth, const char **why) {
    json_t *object = json_object();
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
        json_t *part = NULL;
        if (lua_type(L, -2) == LUA_TSTRING)
            part = lua_to_json(L, lua_gettop(L), depth + 1, why);
        else
            *why = "a table that is not a list can only have strings as keys";
        if (part && json_object_set_new(object, lua_tostring(L, -2), part) == 0) continue;
        lua_pop(L, 2);
        return json_decref(object), NULL;
    }
    return object;
}

static bool is_array(lua_State *L, int at) {
    bool marked = false;
    if (lua_getmetatable(L, at)) {
        luaL_getmetatable(L, ARRAY_TYPE);
        marked = lua_rawequal(L, -1, -2);
        lua_pop(L, 2);
    }
    return marked || lua_rawlen(L, at) > 0;
}

static json_t *lua_to_json(lua_State *L, int at, unsigned depth, const char **why) {
    size_t size;
    *why = "a string is not UTF-8 (use json.pack or base64), or there is not enough memory";
    if (depth > DEPTH_MAX || !lua_checkstack(L, 6)) {
        *why = "nested too deep";
        return NULL;
    }
    switch (lua_type(L, at)) {
    case LUA_TNIL: return json_null();
    case LUA_TBOOLEAN: return json_boolean(lua_toboolean(L, at));
    case LUA_TNUMBER:
        if (lua_isinteger(L, at)) return json_integer(lua_tointeger(L, at));
        *why = "a number is not finite";
        return isfinite(lua_tonumber(L, at)) ? json_real(lua_tonumber(L, at)) : NULL;
    case LUA_TSTRING: {
        const char *text = lua_tolstring(L, at, &size);
        return json_stringn(text, size);
    }
    case LUA_TTABLE: return is_array(L, at) ? encode_array(L, at, depth, why) : encode_object(L, at, depth, why);
    case LUA_TLIGHTUSERDATA:
        if (!lua_touserdata(L, at)) return json_null();
        break;
    default: break;
    }
    *why = "only nil, booleans, numbers, strings, tables and json.null can be written as JSON";
    return NULL;
}

/* json.encode(value) returns compact JSON text with sorted keys. */
int json_encode(lua_State *L) {
    luaL_checkany(L, 1);
    lua_settop(L, 1);
    json_t **box = push_json_owner(L);
    const char *why = NULL;
    *box = lua_to_json(L, 1, 0, &why);
    if (!*box) return luaL_error(L, "json.encode: %s", why);
    size_t flags = JSON_COMPACT | JSON_ENCODE_ANY | JSON_SORT_KEYS, size = json_dumpb(*box, NULL, 0, flags);
    char *text = lua_newuserdatauv(L, size + 1, 0);
    text[json_dumpb(*box, text, size, flags)] = 0;
    json_decref(*box);
    *box = NULL;
    lua_pushstring(L, shorten_json_numbers(text));
    return 1;
}

bool is_json(struct bytes text) {
    json_t *value = json_loadb((const char *)text.data, text.size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    bool valid = value != NULL;
    json_decref(value);
    return valid;
}

void json_mark_array(lua_State *L) {
    luaL_setmetatable(L, ARRAY_TYPE);
}

/* json.array([table]) marks the table so that it is encoded as a list even when empty, and returns it. */
static int json_array_mark(lua_State *L) {
    if (lua_isnoneornil(L, 1)) {
        lua_settop(L, 0);
        lua_newtable(L);
    }
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 1);
    luaL_setmetatable(L, ARRAY_TYPE);
    return 1;
}

int json_open(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"decode", json_decode}, {"encode", json_encode}, {"array", json_array_mark}, {NULL, NULL}};
    static const luaL_Reg owner_methods[] = {{"__gc", free_json_owner}, {NULL, NULL}};
    luaL_newmetatable(L, JSON_OWNER_TYPE);
    luaL_setfuncs(L, owner_methods, 0);
    luaL_newmetatable(L, ARRAY_TYPE);
    lua_pop(L, 2);
    luaL_newlib(L, functions);
    lua_pushlightuserdata(L, NULL);
    lua_setfield(L, -2, "null");
    return 1;
}

static int encode_base64(lua_State *L) {
    size_t size;
    const uint8_t *in = (const uint8_t *)luaL_checklstring(L, 1, &size);
    luaL_Buffer b;
    base64_encode(bytes_of(in, size), luaL_buffinitsize(L, &b, BASE64_SIZE(size)));
    luaL_pushresultsize(&b, BASE64_SIZE(size));
    return 1;
}

/* base64.decode(text) returns the bytes, or nil and an error message. */
static int decode_base64(lua_State *L) {
    size_t size;
    const char *in = luaL_checklstring(L, 1, &size);
    luaL_Buffer b;
    luaL_buffinit(L, &b);
    bool wrong = size % 4 != 0;
    if (size && !wrong) {
        size_t padding = in[size - 1] != '=' ? 0 : in[size - 2] != '=' ? 1 : 2;
        for (size_t i = 0; i < size && !wrong; i += 4) {
            size_t digits = i + 4 == size ? 4 - padding : 4;
            uint32_t bits = 0;
            for (size_t j = 0; j < 4; j++) {
                const char *at =
                    j < digits ? memchr(base64_alphabet, in[i + j], sizeof base64_alphabet - 1) : base64_alphabet;
                wrong = wrong || !at;
                bits = bits << 6 | (at ? (uint32_t)(at - base64_alphabet) : 0);
            }
            for (size_t j = 0; j + 1 < digits; j++) luaL_addchar(&b, (char)(bits >> (16 - 8 * j) & 255));
        }
    }
    luaL_pushresult(&b);
    if (!wrong) return 1;
    lua_pushnil(L);
    lua_pushliteral(L, "base64: the text has an invalid character, or its length is not a multiple of four");
    return 2;
}

int base64_open(lua_State *L) {
    static const luaL_Reg functions[] = {{"encode", encode_base64}, {"decode", decode_base64}, {NULL, NULL}};
    luaL_newlib(L, functions);
    return 1;
}
