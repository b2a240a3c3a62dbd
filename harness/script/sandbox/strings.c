/* The libraries `string` and `utf8`, tostring and print. No address is ever shown, print writes to the history, and
 * functions that could build or scan a huge string are limited. */
#include "harness/script/sandbox/sandbox.h"

#include <lualib.h>
#include <math.h>

#define PRINT_BYTES_MAX 1000
#define TRUNCATION_MARK " [cut]"
#define PRINTS_MAX 10000 /* limit on the printed lines that one run records */

const char *text_of(lua_State *L, int at) {
    at = lua_absindex(L, at);
    luaL_checkstack(L, 4, NULL);
    if (luaL_getmetafield(L, at, "__tostring") != LUA_TNIL) {
        lua_pushvalue(L, at);
        lua_call(L, 1, 1);
        if (!lua_isstring(L, -1)) luaL_error(L, "'__tostring' must return a string");
    } else if (lua_type(L, at) == LUA_TNUMBER && lua_tonumber(L, at) != lua_tonumber(L, at)) {
        lua_pushliteral(L, "nan"); /* without a sign, because the sign of NaN differs between processors */
    } else if (lua_type(L, at) <= LUA_TSTRING && lua_type(L, at) != LUA_TLIGHTUSERDATA) {
        luaL_tolstring(L, at, NULL);
    } else if (luaL_getmetafield(L, at, "__name") != LUA_TSTRING) {
        lua_pushstring(L, luaL_typename(L, at));
    }
    return lua_tostring(L, -1);
}

static int safe_tostring(lua_State *L) {
    luaL_checkany(L, 1);
    text_of(L, 1);
    return 1;
}

static int record_print(lua_State *L) {
    struct script *s = script_of(L);
    int count = lua_gettop(L);
    luaL_Buffer b;
    luaL_buffinit(L, &b);
    for (int i = 1; i <= count; i++) {
        if (i > 1) luaL_addchar(&b, '\t');
        text_of(L, i);
        luaL_addvalue(&b);
    }
    luaL_pushresult(&b);
    size_t size;
    const char *text = lua_tolstring(L, -1, &size);
    script_charge(L, 1000);
    bool running = s->history && s->world;
    uint32_t lines = running ? s->prints.count : s->prints.early_count,
             lines_max = running ? PRINTS_MAX : EARLY_PRINTS_MAX;
    if (lines >= lines_max) return 0;
    s->prints.count++;
    if (size > PRINT_BYTES_MAX) {
        lua_pushlstring(L, text, PRINT_BYTES_MAX - strlen(TRUNCATION_MARK));
        lua_pushliteral(L, TRUNCATION_MARK);
        lua_concat(L, 2);
        text = lua_tolstring(L, -1, &size);
    }
    struct bytes line =
        lines + 1 < lines_max ? bytes_of(text, size) : bytes_str("print: further lines are not recorded");
    if (running) {
        history_sample(s->history, (struct sample){.time_ns = world_now_ns(s->world),
                                                   .kind = SAMPLE_LOG,
                                                   .node = NODE_NONE,
                                                   .text = history_intern_bytes(s->history, line)});
    } else {
        s->prints.early[s->prints.early_count++] = bytes_of(arena_copy(&s->arena, line.data, line.size), line.size);
    }
    return 0;
}

/* Calls Lua's string.format after replacing arguments that would print an address, or the sign of a NaN. */
static int safe_format(lua_State *L) {
    size_t size;
    const char *format = luaL_checklstring(L, 1, &size), *end = format + size;
    int top = lua_gettop(L), at = 1;
    while (format < end) {
        if (*format++ != '%') continue;
        if (format < end && *format == '%') {
            format++;
            continue;
        }
        while (format < end && *format && strchr("-+ #0.123456789", *format)) format++;
        char conversion = format < end ? *format : 0;
        if (++at > top) break;
        if (conversion == 'p')
            script_fail(L, "string.format: %%p cannot be used in a scenario: addresses differ from run to run");
        bool number = lua_type(L, at) == LUA_TNUMBER;
        if (number && lua_tonumber(L, at) != lua_tonumber(L, at)) {
            lua_pushnumber(L, copysign(lua_tonumber(L, at), 1));
            lua_replace(L, at);
        }
        if (conversion == 's') {
            text_of(L, at);
            lua_replace(L, at);
        }
    }
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static int call_string_rep_limited(lua_State *L) {
    size_t size, separator_size = 0;
    luaL_checklstring(L, 1, &size);
    lua_Integer count = luaL_checkinteger(L, 2);
    luaL_optlstring(L, 3, "", &separator_size);
    if (count > 0 && size + separator_size > 0 && (uint64_t)count > SCRIPT_STRING_BYTES_MAX / (size + separator_size)) {
        script_fail(L, "string.rep: the result would be longer than %zu bytes", SCRIPT_STRING_BYTES_MAX);
    }
    if (count > 0) script_charge(L, (uint64_t)count <= SCRIPT_STRING_BYTES_MAX ? (uint64_t)count / 16 : 0);
    if (size + separator_size == 0) { /* Lua would loop `count` times for an empty result */
        lua_pushliteral(L, "");
        return 1;
    }
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

/* Calls the function in upvalue 1 after charging for the length of the string argument. */
static int charge_utf8_call(lua_State *L) {
    size_t size;
    luaL_checklstring(L, 1, &size);
    script_charge(L, size / 4);
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static int call_tonumber_charged(lua_State *L) {
    script_charge(L, lua_type(L, 1) == LUA_TSTRING ? lua_rawlen(L, 1) / 4 : 0);
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

void strings_open(lua_State *L) {
    static const luaL_Reg base[] = {{"tostring", safe_tostring}, {"print", record_print}, {NULL, NULL}};
    static const luaL_Reg number[] = {{"tonumber", call_tonumber_charged}, {NULL, NULL}};
    static const luaL_Reg strings[] = {{"find", pattern_call},
                                       {"match", pattern_call},
                                       {"gmatch", pattern_call},
                                       {"gsub", pattern_call},
                                       {"format", safe_format},
                                       {"rep", call_string_rep_limited},
                                       {NULL, NULL}};
    static const luaL_Reg utf8[] = {
        {"len", charge_utf8_call}, {"offset", charge_utf8_call}, {"codepoint", charge_utf8_call}, {NULL, NULL}};
    luaL_setfuncs(L, base, 0);
    script_wrap(L, number);
    lua_pushcfunction(L, luaopen_string);
    lua_call(L, 0, 1);
    script_wrap(L, strings);
    lua_pushnil(L);
    lua_setfield(L, -2, "dump");
    lua_setfield(L, -2, "string");
    lua_pushcfunction(L, luaopen_utf8);
    lua_call(L, 0, 1);
    script_wrap(L, utf8);
    lua_setfield(L, -2, "utf8");
}
