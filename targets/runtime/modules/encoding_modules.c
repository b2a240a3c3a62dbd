/* The modules that encode and decode text: `json`, and `base64` (RFC 4648, with padding). */
#include "targets/runtime/internal.h"

#include <openssl/evp.h>

#include "base/lua/exact_json.h"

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

/*| @function json.decode(text, mode?) -> any, string|nil [target-files/target-encodings]
 *| Returns the value of a JSON text, or else nil and an error message.
 *|
 *| Integers stay exact. One that does not fit a Lua integer, such as a large unsigned id, becomes an
 *| [exact number](scenarios.md#values). A number with a point or an exponent becomes a float.
 *| @arg text string -- the JSON text
 *| @arg mode "exact" -- makes exact numbers instead of floats, so that no digit is lost
 *| @example assert(json.decode('{"term": 3}').term == 3)
 *| @field json.null any
 *| Stands for JSON's `null` in decoded and encoded values. */
int json_decode(lua_State *L) {
    size_t size;
    struct error e;
    const char *text = luaL_checklstring(L, 1, &size);
    /* Another type is no mode, but what a call such as json.decode(text:gsub(...)) passes along. */
    bool is_exact = lua_type(L, 2) == LUA_TSTRING;
    luaL_argcheck(L, !is_exact || strcmp(lua_tostring(L, 2), "exact") == 0, 2, "the only mode is \"exact\"");
    if (!exact_json_read(L, bytes_of(text, size), is_exact ? JSON_FRACTIONS_EXACT : JSON_FRACTIONS_ROUNDED, &e))
        return 1;
    lua_pushstring(L, e.text);
    return fail_decoding(L);
}

/*| @function json.encode(value) -> string
 *| Returns compact JSON with sorted keys. An empty table becomes an object, and a float such as `2.0` keeps its point.
 *| Invalid UTF-8 raises an error.
 *| @arg value any -- the value to encode
 *| @example print(json.encode { key = "a", value = 1 }) */
int json_encode(lua_State *L) {
    struct bytes text;
    struct error e;
    luaL_checkany(L, 1);
    if (exact_json_write(L, 1, JSON_FOR_SERVER, &text, &e)) return luaL_error(L, "json.encode: %s", e.text);
    lua_pushlstring(L, (const char *)text.data, text.size);
    return 1;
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
    static const luaL_Reg functions[] = {{"decode", json_decode}, {"encode", json_encode}, {nullptr, nullptr}};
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
    static const luaL_Reg functions[] = {{"encode", encode_base64}, {"decode", decode_base64}, {nullptr, nullptr}};
    luaL_newlib(L, functions);
    return 1;
}
