/* Writes Lua values as JSON (exact_json.h). The walk allocates nothing in Lua, so no Lua error can leak its memory. */
#include "base/lua/exact_json.h"

#include <lauxlib.h>
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/json_scanner.h"
#include "base/lua/number.h"
#include "base/lua/schema.h"

#define SERVER_DEPTH_MAX 101u               /* whatever json.decode returns */
#define SERVER_BYTES_MAX ((size_t)64 << 20) /* the Lua state of a target file cannot hold more */

struct output {
    lua_State *L;
    const void *array_type, *object_type;
    bool for_server;
    struct buffer text;
    struct error *e;
};

static const void *metatable_named(lua_State *L, const char *name) {
    luaL_getmetatable(L, name);
    const void *table = lua_topointer(L, -1);
    lua_pop(L, 1);
    return table;
}

static bool has_metatable(lua_State *L, int at, const void *table) {
    if (!lua_getmetatable(L, at)) return false;
    bool same = lua_topointer(L, -1) == table;
    lua_pop(L, 1);
    return same;
}

/* Whether a table that lua_value_read takes for a list is meant as an object: {} with the mark, or { n = 5 } without
 * the mark of a list. */
static bool is_object_like_list(lua_State *L, int at) {
    if (lua_rawlen(L, at) > 0 || has_metatable(L, at, metatable_named(L, JSON_ARRAY_TYPE))) return false;
    size_t keys = 0, names = 0;
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1), keys++) names += lua_type(L, -2) == LUA_TSTRING;
    return keys ? names == keys : has_metatable(L, at, metatable_named(L, JSON_OBJECT_TYPE));
}

/* `budget` ends the walk through tables that share their parts many times over. */
static bool is_plain(lua_State *L, int at, uint32_t depth, struct lua_value_limits limits, size_t *budget) {
    struct lua_value v;
    struct error unused;
    if (*budget == 0 || lua_value_read(L, at, depth, limits, &v, &unused)) return false;
    --*budget;
    if (v.kind != LUA_VALUE_LIST) return true;
    bool plain = !is_object_like_list(L, at);
    for (size_t i = 0; plain && i < v.size; i++) {
        lua_rawgeti(L, at, (lua_Integer)i + 1);
        plain = is_plain(L, lua_gettop(L), depth + 1, limits, budget);
        lua_pop(L, 1);
    }
    return plain;
}

bool exact_json_is_needed(lua_State *L, int at, struct lua_value_limits limits) {
    size_t budget = EXACT_JSON_BYTES_MAX;
    return !is_plain(L, at, 0, limits, &budget);
}

static void put(struct output *w, const char *text) {
    buffer_append(&w->text, text, strlen(text));
}

static int put_string(struct output *w, struct bytes text) {
    if (w->for_server && !json_is_utf8(text)) return error_set(w->e, "a string is not UTF-8 (use json.pack or base64)");
    json_print_string(text, &w->text);
    return 0;
}

static int put_number(struct output *w, int at) {
    char text[FLOAT_TEXT_BYTES];
    int is_whole;
    lua_Integer integer = lua_tointegerx(w->L, at, &is_whole);
    if (!isfinite(lua_tonumber(w->L, at))) return error_set(w->e, "a number that is not finite cannot be a value");
    if (is_whole)
        buffer_printf(&w->text, "%lld%s", (long long)integer, w->for_server && !lua_isinteger(w->L, at) ? ".0" : "");
    else
        put(w, number_print_float(lua_tonumber(w->L, at), text));
    return 0;
}

static int put_value(struct output *w, int at, uint32_t depth);

static int put_list(struct output *w, int at, uint32_t depth) {
    struct lua_value list;
    int rc = lua_value_read(w->L, at, 0, (struct lua_value_limits){EXACT_JSON_BYTES_MAX, 1}, &list, w->e);
    put(w, "[");
    for (size_t i = 0; rc == 0 && i < list.size; i++) {
        if (i) put(w, ",");
        lua_rawgeti(w->L, at, (lua_Integer)i + 1);
        rc = put_value(w, lua_gettop(w->L), depth + 1);
        lua_pop(w->L, 1);
    }
    put(w, "]");
    return rc;
}

struct member {
    struct bytes name;
    size_t start, size; /* of its text */
};

static int order_members(const void *a, const void *b) {
    struct bytes x = ((const struct member *)a)->name, y = ((const struct member *)b)->name;
    int order = memcmp(x.data, y.data, MIN(x.size, y.size));
    return order ? order : (x.size > y.size) - (x.size < y.size);
}

/* Writes the members in the order of the table, and then sorts their texts. Each text ends in a comma. */
static int put_object(struct output *w, int at, uint32_t depth) {
    lua_State *L = w->L;
    struct member *members = nullptr;
    size_t count = 0, capacity = 0;
    int top = lua_gettop(L), rc = 0;
    put(w, "{");
    for (lua_pushnil(L); rc == 0 && lua_next(L, at); lua_pop(L, 1)) {
        struct member m = {bytes_of(lua_tostring(L, -2), lua_rawlen(L, -2)), w->text.size};
        rc = memchr(m.name.data, 0, m.name.size) ? error_set(w->e, "the name of a field cannot contain NUL")
                                                 : put_string(w, m.name);
        put(w, ":");
        if (rc == 0) rc = put_value(w, lua_gettop(L), depth + 1);
        put(w, ",");
        m.size = w->text.size - m.start;
        ARRAY_ROOM(members, count, capacity);
        members[count++] = m;
    }
    lua_settop(L, top);

    if (rc == 0 && count) {
        struct buffer sorted = {};
        size_t first = members[0].start;
        qsort(members, count, sizeof *members, order_members);
        for (size_t i = 0; i < count; i++) buffer_append(&sorted, w->text.data + members[i].start, members[i].size);
        w->text.size = first;
        buffer_append(&w->text, sorted.data, sorted.size - 1);
        buffer_free(&sorted);
    }
    put(w, "}");
    free(members);
    return rc;
}

static int put_table(struct output *w, int at, uint32_t depth) {
    lua_State *L = w->L;
    size_t names = 0, others = 0;
    if (depth == (w->for_server ? SERVER_DEPTH_MAX : EXACT_JSON_DEPTH_MAX))
        return error_set(w->e, "lists and objects are nested more than %u levels deep", depth);
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) ++*(lua_type(L, -2) == LUA_TSTRING ? &names : &others);
    if (has_metatable(L, at, w->array_type)) return put_list(w, at, depth);
    if (!others && (names || w->for_server || has_metatable(L, at, w->object_type))) return put_object(w, at, depth);

    if (w->for_server && lua_rawlen(L, at) == 0)
        return error_set(w->e, "a table that is not a list can only have strings as keys");
    if (w->for_server && !lua_list_is_whole(L, at, lua_rawlen(L, at), nullptr))
        return error_set(w->e, "a list cannot have named fields or gaps; use json.null to fill a gap");
    return put_list(w, at, depth);
}

static int put_value(struct output *w, int at, uint32_t depth) {
    lua_State *L = w->L;
    int type = lua_type(L, at), rc = 0;
    if (type == LUA_TNIL || (type == LUA_TLIGHTUSERDATA && !lua_touserdata(L, at)))
        put(w, "null");
    else if (type == LUA_TBOOLEAN)
        put(w, lua_toboolean(L, at) ? "true" : "false");
    else if (type == LUA_TSTRING)
        rc = put_string(w, bytes_of(lua_tostring(L, at), lua_rawlen(L, at)));
    else if (type == LUA_TNUMBER)
        rc = put_number(w, at);
    else if (type == LUA_TTABLE)
        rc = put_table(w, at, depth);
    else if (number_text(L, at))
        put(w, number_text(L, at));
    else
        rc = error_set(w->e, "a %s cannot be a value; use what JSON can hold", luaL_typename(L, at));
    size_t bytes_max = w->for_server ? SERVER_BYTES_MAX : EXACT_JSON_BYTES_MAX;
    if (rc || w->text.size <= bytes_max) return rc;
    return error_set(w->e, "the value is larger than %zu MiB as JSON", bytes_max >> 20);
}

static int push_text(lua_State *L) {
    const struct buffer *text = lua_touserdata(L, 1);
    memcpy(lua_newuserdatauv(L, text->size, 0), text->data, text->size);
    return 1;
}

int exact_json_write(lua_State *L, int at, enum json_rules rules, struct bytes *out, struct error *e) {
    luaL_checkstack(L, 2 * SERVER_DEPTH_MAX + 8, nullptr);
    struct output w = {L, metatable_named(L, JSON_ARRAY_TYPE), metatable_named(L, JSON_OBJECT_TYPE),
                       rules == JSON_FOR_SERVER, .e = e};
    int rc = put_value(&w, lua_absindex(L, at), 0);
    if (rc == 0) {
        lua_pushcfunction(L, push_text);
        lua_pushlightuserdata(L, &w.text);
        if (lua_pcall(L, 1, 1, 0) == LUA_OK) {
            *out = bytes_of(lua_touserdata(L, -1), w.text.size);
        } else {
            lua_pop(L, 1);
            rc = error_set(e, "there is not enough memory for the value");
        }
    }
    buffer_free(&w.text);
    return rc;
}
