/* Builds Lua values from the tokens of JSON text, and has the functions that say what a table is (exact_json.h). */
#include "base/lua/exact_json.h"

#include <lauxlib.h>
#include <math.h>
#include <stdlib.h>

#include "base/json_scanner.h"
#include "base/lua/number.h"

#define DEPTH_MAX 100u       /* the lower limit of a value applies when it is written */
#define SHORT_INTEGER_MAX 18 /* characters, which always fit in 64 bits */

struct parser {
    lua_State *L;
    struct json json;
    enum json_fractions fractions;
};

static bool read_string(struct parser *r) {
    struct json *j = &r->json;
    const uint8_t *start = j->at;
    struct bytes text;
    if (!json_string_token(j, &text)) return false;
    if (!json_is_utf8(bytes_of(start, (size_t)(j->at - start)))) return json_fail(j, "a string is not UTF-8");
    lua_pushlstring(r->L, (const char *)text.data, text.size);
    return true;
}

static bool read_value(struct parser *r, uint32_t depth);

static bool read_array(struct parser *r, uint32_t depth) {
    lua_Integer count = 0;
    lua_newtable(r->L);
    luaL_setmetatable(r->L, JSON_ARRAY_TYPE);
    if (json_take(&r->json, ']')) return true;
    do {
        if (!read_value(r, depth + 1)) return false;
        lua_rawseti(r->L, -2, ++count);
    } while (json_take(&r->json, ','));
    return json_close(&r->json, ']');
}

static bool read_object(struct parser *r, uint32_t depth) {
    struct json *j = &r->json;
    lua_newtable(r->L);
    if (json_take(j, '}')) {
        luaL_setmetatable(r->L, JSON_OBJECT_TYPE);
        return true;
    }
    do {
        if (!read_string(r)) return false;
        if (!json_take(j, ':')) return json_expected(j, "':'");
        if (!read_value(r, depth + 1)) return false;
        lua_rawset(r->L, -3);
    } while (json_take(j, ','));
    return json_close(j, '}');
}

static bool read_number(struct parser *r) {
    char copy[NUMBER_TEXT_BYTES_MAX + 1];
    struct bytes text;
    if (!json_number_token(&r->json, &text)) return false;
    if (text.size >= sizeof copy) return json_fail(&r->json, "a number can have " NUMBER_LIMIT_TEXT);
    *(char *)mempcpy(copy, text.data, text.size) = 0;

    bool is_integer = !strpbrk(copy, ".eE");
    if (is_integer && text.size <= SHORT_INTEGER_MAX) {
        lua_pushinteger(r->L, strtoll(copy, nullptr, 10));
        return true;
    }
    double rounded = is_integer || r->fractions == JSON_FRACTIONS_EXACT ? NAN : strtod(copy, nullptr);
    if (isfinite(rounded)) {
        lua_pushnumber(r->L, rounded);
        return true;
    }
    return number_push(r->L, text) || json_fail(&r->json, "a number can have " NUMBER_LIMIT_TEXT);
}

static bool read_value(struct parser *r, uint32_t depth) {
    struct json *j = &r->json;
    if (depth > DEPTH_MAX) return json_fail(j, "nested more than %u levels deep", DEPTH_MAX);
    luaL_checkstack(r->L, 8, nullptr);
    if (json_take(j, '[')) return read_array(r, depth);
    if (json_take(j, '{')) return read_object(r, depth);
    switch (j->at < j->end ? *j->at : 0) {
    case '"': return read_string(r);
    case 'n': lua_pushlightuserdata(r->L, nullptr); return json_word(j, "null");
    case 't': lua_pushboolean(r->L, true); return json_word(j, "true");
    case 'f': lua_pushboolean(r->L, false); return json_word(j, "false");
    case '-':
    case '0' ... '9': return read_number(r);
    default: return json_expected(j, "a value");
    }
}

int exact_json_read(lua_State *L, struct bytes text, enum json_fractions fractions, struct error *e) {
    struct parser r = {L, {.at = text.data, .end = text.data + text.size}, fractions};
    int top = lua_gettop(L);

    /* Lua owns the buffer for decoded strings, so that a Lua error leaks nothing. As in json_start, it never grows. */
    r.json.decoded.capacity = memchr(text.data, '\\', text.size) ? text.size : 0;
    r.json.decoded.data = lua_newuserdatauv(L, r.json.decoded.capacity, 0);
    if (read_value(&r, 0) && json_done(&r.json)) {
        lua_remove(L, -2);
        return 0;
    }
    lua_settop(L, top);
    return error_set(e, "json: %.200s (at byte %zu)", r.json.ran_out ? "the text ends too early" : r.json.why.text,
                     (size_t)(r.json.at - text.data) + 1);
}

void exact_json_push(lua_State *L, struct bytes text) {
    struct error e;
    if (exact_json_read(L, text, JSON_FRACTIONS_EXACT, &e)) luaL_error(L, "%s", e.text);
}

static int mark_table(lua_State *L, const char *type) {
    if (lua_isnoneornil(L, 1)) {
        lua_settop(L, 0);
        lua_newtable(L);
    }
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 1);
    luaL_setmetatable(L, type);
    return 1;
}

static int mark_array(lua_State *L) {
    return mark_table(L, JSON_ARRAY_TYPE);
}

static int mark_object(lua_State *L) {
    return mark_table(L, JSON_OBJECT_TYPE);
}

void exact_json_open(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"number", number_new}, {"array", mark_array}, {"object", mark_object}, {nullptr, nullptr}};
    luaL_newmetatable(L, JSON_ARRAY_TYPE);
    luaL_newmetatable(L, JSON_OBJECT_TYPE);
    lua_pop(L, 2);
    luaL_newlib(L, functions);
    lua_pushlightuserdata(L, nullptr);
    lua_setfield(L, -2, "null");
}
