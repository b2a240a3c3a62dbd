/* The modules that encode and decode text: `json`, which is built on jansson and keeps integers exact, and `base64`
 * (RFC 4648, with padding). */
#include "targets/runtime/internal.h"

#include <math.h>
#include <openssl/evp.h>

#include "base/json.h"
#include "base/lua/exact_json.h"
#include "base/lua/number.h"

#define JSON_OWNER_TYPE "json value"
#define DEPTH_MAX 100
#define NOT_UTF8 "a string is not UTF-8 (use json.pack or base64), or there is not enough memory"

static const char decoding_error_key; /* its address is the registry key of the last error of a decoder */

/* Returns nil and the message on top of the stack to the caller of a decoder. */
static int fail_decoding(lua_State *L) {
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &decoding_error_key);
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

bool is_decoding_error(lua_State *L, int at) {
    lua_rawgetp(L, LUA_REGISTRYINDEX, &decoding_error_key);
    bool same = lua_rawequal(L, at, -1);
    lua_pop(L, 1);
    return same;
}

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
        luaL_setmetatable(L, JSON_ARRAY_TYPE);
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

/*| @function json.decode(text, mode?) -> any, string|nil [target-files/target-encodings]
 *| Returns the value of a JSON text, or else nil and an error message. Integers of 64 bits stay exact.
 *| @arg text string -- the JSON text
 *| @arg mode "exact" -- keeps all other numbers exact too, as with `json.number`. Without it, they become floats
 *| @example assert(json.decode('{"term": 3}').term == 3)
 *| @field json.null any
 *| Stands for JSON's `null` in decoded and encoded values. */
int json_decode(lua_State *L) {
    size_t size;
    const char *text = luaL_checklstring(L, 1, &size);
    if (lua_type(L, 2) == LUA_TSTRING && strcmp(lua_tostring(L, 2), "exact") == 0) {
        struct error e;
        if (!exact_json_read(L, bytes_of(text, size), &e)) return 1;
        lua_pushstring(L, e.text);
        return fail_decoding(L);
    }

    json_t **box = push_json_owner(L);
    json_error_t error;
    *box = json_loadb(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    if (!*box) {
        lua_pushfstring(L, "json: %s (line %d, column %d)", error.text, error.line, error.column);
        return fail_decoding(L);
    }
    push_json(L, *box, 0);
    json_decref(*box);
    *box = NULL;
    return 1;
}

static bool is_array(lua_State *L, int at) {
    bool marked = false;
    if (lua_getmetatable(L, at)) {
        luaL_getmetatable(L, JSON_ARRAY_TYPE);
        marked = lua_rawequal(L, -1, -2);
        lua_pop(L, 2);
    }
    return marked || lua_rawlen(L, at) > 0;
}

static int refuse_value(lua_State *L, const char *why) {
    return luaL_error(L, "json.encode: %s", why);
}

/* Converts the value on top of the stack. A table stays empty, until fill_json. jansson cannot hold an exact
 * number, so that only sets *is_exact. */
static json_t *new_json(lua_State *L, bool *is_exact) {
    json_t *value = NULL;
    int type = lua_type(L, -1);
    if (number_text(L, -1)) {
        *is_exact = true;
        return json_null();
    }
    if (type == LUA_TNIL || (type == LUA_TLIGHTUSERDATA && !lua_touserdata(L, -1))) return json_null();
    if (type == LUA_TBOOLEAN) return json_boolean(lua_toboolean(L, -1));
    if (type == LUA_TTABLE)
        value = is_array(L, -1) ? json_array() : json_object();
    else if (type == LUA_TSTRING)
        value = json_stringn(lua_tostring(L, -1), lua_rawlen(L, -1));
    else if (type != LUA_TNUMBER)
        refuse_value(L, "only nil, booleans, numbers, strings, tables and json.null can be written as JSON");
    else if (!isfinite(lua_tonumber(L, -1)))
        refuse_value(L, "a number is not finite");
    else
        value = lua_isinteger(L, -1) ? json_integer(lua_tointeger(L, -1)) : json_real(lua_tonumber(L, -1));
    if (!value) refuse_value(L, NOT_UTF8);
    return value;
}

/* Each part joins its container before it is filled, so that a Lua error leaks nothing. */
static void fill_json(lua_State *L, json_t *container, unsigned depth, bool *is_exact) {
    int at = lua_gettop(L);
    if (depth > DEPTH_MAX || !lua_checkstack(L, 6)) refuse_value(L, "nested too deep");
    if (json_is_array(container)) {
        size_t size = lua_rawlen(L, at);
        if (!lua_list_is_whole(L, at, size, NULL))
            refuse_value(L, "a list cannot have named fields or gaps; use json.null to fill a gap");
        for (size_t i = 1; i <= size; i++, lua_pop(L, 1)) {
            lua_rawgeti(L, at, (lua_Integer)i);
            json_t *part = new_json(L, is_exact);
            if (json_array_append_new(container, part)) refuse_value(L, NOT_UTF8);
            fill_json(L, part, depth + 1, is_exact);
        }
    } else if (json_is_object(container)) {
        for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
            if (lua_type(L, -2) != LUA_TSTRING)
                refuse_value(L, "a table that is not a list can only have strings as keys");
            json_t *part = new_json(L, is_exact);
            if (json_object_set_new(container, lua_tostring(L, -2), part)) refuse_value(L, NOT_UTF8);
            fill_json(L, part, depth + 1, is_exact);
        }
    }
}

/*| @function json.encode(value) -> string
 *| Returns compact JSON with sorted keys. An empty table becomes an object. Invalid UTF-8 raises an error.
 *| @arg value any -- the value to encode
 *| @example print(json.encode { key = "a", value = 1 }) */
int json_encode(lua_State *L) {
    luaL_checkany(L, 1);
    lua_settop(L, 1);
    json_t **box = push_json_owner(L);
    lua_pushvalue(L, 1);
    bool is_exact = false;
    *box = new_json(L, &is_exact);
    fill_json(L, *box, 0, &is_exact);
    if (is_exact) {
        struct bytes exact;
        struct error e;
        if (exact_json_write(L, 1, true, &exact, &e)) return refuse_value(L, e.text);
        lua_pushlstring(L, (const char *)exact.data, exact.size);
        return 1;
    }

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
    luaL_setmetatable(L, JSON_ARRAY_TYPE);
}

/*| @function json.array(list?) -> table
 *| Marks a table so that it is encoded as an array even if it is empty, and returns the table.
 *| @arg list table = {} -- the table to mark
 *| @example assert(json.encode(json.array()) == "[]")
 *| @function json.object(fields?) -> table
 *| Marks a table so that it is an object in a [result](scenarios.md#values) even if it is empty, and returns the table.
 *| @arg fields table = {} -- the table to mark
 *| @example return ok(json.object())
 *| @function json.number(value) -> any
 *| Returns an [exact number](scenarios.md#values), such as a decimal or an integer of 128 bits.
 *| @arg value string|number -- the number, or its text as JSON writes it
 *| @example assert(json.encode { json.number "12.50" } == "[12.50]") */
int json_open(lua_State *L) {
    static const luaL_Reg functions[] = {{"decode", json_decode}, {"encode", json_encode}, {NULL, NULL}};
    static const luaL_Reg owner_methods[] = {{"__gc", free_json_owner}, {NULL, NULL}};
    luaL_newmetatable(L, JSON_OWNER_TYPE);
    luaL_setfuncs(L, owner_methods, 0);
    lua_pop(L, 1);
    exact_json_open(L);
    luaL_setfuncs(L, functions, 0);
    return 1;
}

/*| @function base64.encode(data) -> string
 *| Encodes a string in Base64.
 *| @arg data string|number -- any bytes
 *| @example assert(base64.encode("key") == "a2V5") */
static int encode_base64(lua_State *L) {
    size_t size;
    const uint8_t *in = (const uint8_t *)luaL_checklstring(L, 1, &size);
    luaL_Buffer b;
    base64_encode(bytes_of(in, size), luaL_buffinitsize(L, &b, BASE64_SIZE(size)));
    luaL_pushresultsize(&b, BASE64_SIZE(size));
    return 1;
}

/*| @function base64.decode(text) -> string|nil, string|nil
 *| Returns the decoded bytes, or else nil and an error message.
 *| @arg text string -- text in Base64
 *| @example assert(base64.decode("a2V5") == "key") */
static int decode_base64(lua_State *L) {
    size_t size;
    const char *in = luaL_checklstring(L, 1, &size);
    size_t digits = strspn(in, base64_alphabet), padding = strspn(in + digits, "=");
    if (size % 4 || size > INT_MAX || digits + padding != size || padding > 2) {
        lua_pushliteral(L, "base64: the text has an invalid character, or its length is not a multiple of four");
        return fail_decoding(L);
    }
    luaL_Buffer b;
    EVP_DecodeBlock((uint8_t *)luaL_buffinitsize(L, &b, size), (const uint8_t *)in, (int)size);
    luaL_pushresultsize(&b, size / 4 * 3 - padding);
    return 1;
}

int base64_open(lua_State *L) {
    static const luaL_Reg functions[] = {{"encode", encode_base64}, {"decode", decode_base64}, {NULL, NULL}};
    luaL_newlib(L, functions);
    return 1;
}
