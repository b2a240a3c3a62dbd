/* Parses JSON (RFC 8259) into Lua values, and has the functions that say what a table is (exact_json.h). */
#include "base/lua/exact_json.h"

#include <lauxlib.h>

#include "base/lua/number.h"

#define DEPTH_MAX 100 /* as in json.decode; the limit of a value applies when it is written */

struct parser {
    lua_State *L;
    const uint8_t *at, *end;
    const char *expected; /* after a failure */
};

static bool expect(struct parser *r, const char *what) {
    r->expected = what;
    return false;
}

static bool is_at(const struct parser *r, const char *characters) {
    return r->at < r->end && *r->at && strchr(characters, *r->at);
}

static void skip_space(struct parser *r) {
    while (is_at(r, " \t\r\n")) r->at++;
}

static bool take_here(struct parser *r, const char *word) {
    size_t size = strlen(word);
    if ((size_t)(r->end - r->at) < size || memcmp(r->at, word, size) != 0) return false;
    r->at += size;
    return true;
}

static bool take(struct parser *r, const char *word) {
    skip_space(r);
    return take_here(r, word);
}

static bool take_code(struct parser *r, uint32_t *code) {
    if (!take_here(r, "\\u")) return false;
    *code = 0;
    for (int i = 0; i < 4; i++, r->at++) {
        if (!is_at(r, "0123456789abcdefABCDEF")) return false;
        *code = *code << 4 | (uint32_t)(*r->at <= '9' ? *r->at - '0' : (*r->at | 0x20) - 'a' + 10);
    }
    return true;
}

/* As in a history, \udc80 to \udcff stand for bytes that are not UTF-8. */
static bool read_escape(struct parser *r, luaL_Buffer *b) {
    static const char names[] = "\"\\/bfnrt", stands_for[] = "\"\\/\b\f\n\r\t";
    uint32_t code, low;
    r->at++;
    if (is_at(r, names)) {
        luaL_addchar(b, stands_for[strchr(names, *r->at++) - names]);
        return true;
    }
    r->at--;
    if (!take_code(r, &code)) return false;
    if (code >= 0xdc80 && code <= 0xdcff) {
        luaL_addchar(b, (char)(code & 0xff));
        return true;
    }
    if (code >= 0xd800 && code <= 0xdfff) {
        if (code >= 0xdc00 || !take_code(r, &low) || low < 0xdc00 || low > 0xdfff) return false;
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    lua_pushfstring(r->L, "%U", (long)code);
    luaL_addvalue(b);
    return true;
}

static bool read_string(struct parser *r) { /* after the opening quote */
    luaL_Buffer b;
    luaL_buffinit(r->L, &b);
    while (r->at < r->end && *r->at != '"') {
        if (*r->at == '\\') {
            if (!read_escape(r, &b)) return expect(r, "a valid escape");
            continue;
        }
        size_t size = *r->at < ' ' ? 0 : utf8_size(bytes_of(r->at, (size_t)(r->end - r->at)));
        if (size == 0) return expect(r, "UTF-8 without control characters");
        luaL_addlstring(&b, (const char *)r->at, size);
        r->at += size;
    }
    luaL_pushresult(&b);
    return take_here(r, "\"") || expect(r, "the end of the string");
}

static bool read_value(struct parser *r, unsigned depth);

static bool read_array(struct parser *r, unsigned depth) {
    lua_Integer count = 0;
    lua_newtable(r->L);
    luaL_setmetatable(r->L, JSON_ARRAY_TYPE);
    if (take(r, "]")) return true;
    do {
        if (!read_value(r, depth + 1)) return false;
        lua_rawseti(r->L, -2, ++count);
    } while (take(r, ","));
    return take(r, "]") || expect(r, "',' or ']'");
}

static bool read_object(struct parser *r, unsigned depth) {
    lua_newtable(r->L);
    if (!take(r, "}")) {
        do {
            if (!take(r, "\"")) return expect(r, "a name in double quotes");
            if (!read_string(r)) return false;
            if (!take(r, ":")) return expect(r, "':'");
            if (!read_value(r, depth + 1)) return false;
            lua_rawset(r->L, -3);
        } while (take(r, ","));
        if (!take(r, "}")) return expect(r, "',' or '}'");
    }
    exact_json_mark_object(r->L);
    return true;
}

static bool read_number(struct parser *r) {
    const uint8_t *start = r->at;
    while (is_at(r, "0123456789-+.eE")) r->at++;
    if (r->at == start) return expect(r, "a value");
    return number_push(r->L, bytes_of(start, (size_t)(r->at - start))) || expect(r, "a number with " NUMBER_LIMIT_TEXT);
}

static bool read_value(struct parser *r, unsigned depth) {
    if (depth > DEPTH_MAX) return expect(r, "fewer levels of nesting");
    luaL_checkstack(r->L, 8, NULL);
    if (take(r, "\"")) return read_string(r);
    if (take_here(r, "[")) return read_array(r, depth);
    if (take_here(r, "{")) return read_object(r, depth);
    if (take_here(r, "null"))
        lua_pushlightuserdata(r->L, NULL);
    else if (take_here(r, "true"))
        lua_pushboolean(r->L, true);
    else if (take_here(r, "false"))
        lua_pushboolean(r->L, false);
    else
        return read_number(r);
    return true;
}

int exact_json_read(lua_State *L, struct bytes text, struct error *e) {
    struct parser r = {L, text.data, text.data + text.size, "the end of the text"};
    int top = lua_gettop(L);
    if (read_value(&r, 0)) {
        skip_space(&r);
        if (r.at == r.end) return 0;
    }
    lua_settop(L, top);
    return error_set(e, "json: expected %s (at byte %zu)", r.expected, (size_t)(r.at - text.data) + 1);
}

void exact_json_push(lua_State *L, struct bytes text) {
    struct error e;
    if (exact_json_read(L, text, &e)) luaL_error(L, "%s", e.text);
}

void exact_json_mark_object(lua_State *L) {
    int at = lua_gettop(L);
    lua_pushnil(L);
    bool is_ambiguous = !lua_next(L, at) || lua_getfield(L, at, "n") != LUA_TNIL; /* n may be the length of a list */
    lua_settop(L, at);
    if (is_ambiguous) luaL_setmetatable(L, JSON_OBJECT_TYPE);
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
        {"number", number_new}, {"array", mark_array}, {"object", mark_object}, {NULL, NULL}};
    luaL_newmetatable(L, JSON_ARRAY_TYPE);
    luaL_newmetatable(L, JSON_OBJECT_TYPE);
    lua_pop(L, 2);
    luaL_newlib(L, functions);
    lua_pushlightuserdata(L, NULL);
    lua_setfield(L, -2, "null");
}
