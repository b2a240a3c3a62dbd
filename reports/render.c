/* Each call has a Lua state of its own. The modules are part of the program, so they get all of Lua's libraries. They
 * load each other with `require "reports.NAME"`, and the functions of this file with `require "native"`. */
#include "reports/render.h"

#include <lauxlib.h>
#include <lualib.h>
#include <stdlib.h>

#include "base/cluster/node_names.h"
#include "base/embedded.h"
#include "reports/console.h"
#include "reports/internal.h"

#define TEXT_COLUMNS 100u /* if the output is not a terminal */

static void push_json(lua_State *L, json_t *value);

static void set_members(lua_State *L, json_t *object) {
    const char *key;
    json_t *member;
    json_object_foreach(object, key, member) {
        if (strcmp(key, UNPRINTED) == 0) {
            set_members(L, member);
        } else if (!json_is_null(member)) {
            push_json(L, member);
            lua_setfield(L, -2, key);
        }
    }
}

static void push_json(lua_State *L, json_t *value) {
    size_t i;
    json_t *part;
    luaL_checkstack(L, 2, nullptr);
    switch (value ? json_typeof(value) : JSON_NULL) {
    case JSON_OBJECT:
        lua_newtable(L);
        set_members(L, value);
        return;
    case JSON_ARRAY:
        lua_newtable(L);
        json_array_foreach(value, i, part) {
            push_json(L, part);
            lua_rawseti(L, -2, (lua_Integer)i + 1);
        }
        return;
    case JSON_STRING: lua_pushlstring(L, json_string_value(value), json_string_length(value)); return;
    case JSON_INTEGER: lua_pushinteger(L, json_integer_value(value)); return;
    case JSON_REAL: lua_pushnumber(L, json_real_value(value)); return;
    default: lua_pushboolean(L, json_is_true(value)); return;
    }
}

static struct bytes check_bytes(lua_State *L, int argument) {
    size_t size;
    const char *text = luaL_checklstring(L, argument, &size);
    return bytes_of(text, size);
}

static size_t optional_limit(lua_State *L, int argument) {
    return (size_t)luaL_optinteger(L, argument, LUA_MAXINTEGER);
}

static int push_text(lua_State *L, const char *text) {
    lua_pushstring(L, text);
    return 1;
}

/* escape(text, [bytes_max]) is html_clip. */
static int native_escape(lua_State *L) {
    return push_text(L, html_clip(check_bytes(L, 1), optional_limit(L, 2)));
}

/* script_string(text, [bytes_max]) returns a JSON string that is safe in a script element. */
static int native_script_string(lua_State *L) {
    struct buffer out = {};
    script_string(&out, check_bytes(L, 1), optional_limit(L, 2));
    return push_text(L, text_finish(&out));
}

static int native_csv_field(lua_State *L) {
    return push_text(L, csv_field(luaL_checkstring(L, 1)));
}

/* node_name(number) returns the name of the node, and that of its service or "". */
static int native_node_name(lua_State *L) {
    uint32_t node = (uint32_t)luaL_checkinteger(L, 1) - 1;
    lua_pushstring(L, node_name(node).text);
    lua_pushstring(L, node_service_name(node));
    return 2;
}

static int native_embedded(lua_State *L) {
    const struct embedded_file *file = embedded_find(luaL_checkstring(L, 1));
    return push_text(L, file ? file->text : nullptr);
}

/* write(path, text) is file_replace. It returns why it failed, or nothing. */
static int native_write(lua_State *L) {
    const char *path = luaL_checkstring(L, 1);
    struct bytes text = check_bytes(L, 2);
    struct buffer content = {};
    struct error e;
    buffer_append(&content, text.data, text.size);
    int failed = file_replace(path, &content, &e);
    buffer_free(&content);
    return failed ? push_text(L, e.text) : 0;
}

/* gnuplot(folder, timeout_ms, names...) returns why it failed, or nothing. */
static int native_gnuplot(lua_State *L) {
    const char *names[GNUPLOT_PLOTS_MAX];
    size_t count = 0;
    struct error e;
    for (int at = 3; at <= lua_gettop(L); at++) {
        luaL_argcheck(L, count < GNUPLOT_PLOTS_MAX, at, "too many plots");
        names[count++] = luaL_checkstring(L, at);
    }
    int failed = gnuplot_run(luaL_checkstring(L, 1), names, count, (uint64_t)luaL_checkinteger(L, 2), &e);
    return failed ? push_text(L, e.text) : 0;
}

static double *check_numbers(lua_State *L, int argument, uint32_t *count) {
    *count = (uint32_t)luaL_len(L, argument);
    double *numbers = lua_newuserdatauv(L, *count * sizeof *numbers, 0);
    for (uint32_t i = 0; i < *count; i++) {
        lua_geti(L, argument, i + 1);
        numbers[i] = lua_tonumber(L, -1);
        lua_pop(L, 1);
    }
    return numbers;
}

/* rank_distance(a, b) takes two lists of numbers. */
static int native_rank_distance(lua_State *L) {
    uint32_t a_count, b_count;
    const double *a = check_numbers(L, 1, &a_count), *b = check_numbers(L, 2, &b_count);
    lua_pushnumber(L, rank_distance(a, a_count, b, b_count));
    return 1;
}

static int open_native(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"escape", native_escape},       {"script_string", native_script_string}, {"csv_field", native_csv_field},
        {"node_name", native_node_name}, {"embedded", native_embedded},           {"write", native_write},
        {"gnuplot", native_gnuplot},     {"rank_distance", native_rank_distance}, {nullptr, nullptr},
    };
    luaL_newlib(L, functions);
    push_text(L, HARROW_VERSION);
    lua_setfield(L, -2, "version");
    lua_pushinteger(L, (lua_Integer)console_columns(TEXT_COLUMNS));
    lua_setfield(L, -2, "columns");
    return 1;
}

static int open_embedded(lua_State *L) {
    const char *path = text_printf("%s.lua", luaL_gsub(L, lua_tostring(L, 1), ".", "/"));
    const struct embedded_file *file = embedded_find(path);
    if (!file) return luaL_error(L, "there is no %s", path);
    if (luaL_loadbuffer(L, file->text, file->size, text_printf("@%s", path))) return lua_error(L);
    lua_call(L, 0, 1);
    return 1;
}

/* Replaces Lua's `require`, which would also search the user's folders. */
static int require_embedded(lua_State *L) {
    luaL_requiref(L, luaL_checkstring(L, 1), open_embedded, false);
    return 1;
}

struct call {
    const char *function;
    const json_t *data;
    json_t *list; /* if it is set, the result is a list of strings */
    struct buffer text;
    struct error warning;
};

static int call_protected(lua_State *L) {
    struct call *call = lua_touserdata(L, 1);
    const char *dot = strrchr(call->function, '.');
    assert(dot);
    luaL_openlibs(L);
    lua_register(L, "require", require_embedded);
    luaL_requiref(L, "native", open_native, false);
    luaL_requiref(L, text_printf("reports.%.*s", (int)(dot - call->function), call->function), open_embedded, false);
    lua_getfield(L, -1, dot + 1);
    push_json(L, (json_t *)(uintptr_t)call->data);
    lua_call(L, 1, 2);
    if (lua_isstring(L, -1)) error_set(&call->warning, "%s", lua_tostring(L, -1));
    lua_pop(L, 1);
    if (call->list) {
        for (lua_Integer i = 1; lua_geti(L, -1, i) == LUA_TSTRING; i++, lua_pop(L, 1))
            json_array_append_new(call->list, json_string_nocheck(lua_tostring(L, -1)));
    } else {
        struct bytes text = check_bytes(L, -1);
        buffer_append(&call->text, text.data, text.size);
    }
    return 0;
}

static int call_module(struct call *call, struct error *e) {
    lua_State *L = luaL_newstate();
    if (!L) out_of_memory(0);
    lua_pushcfunction(L, call_protected);
    lua_pushlightuserdata(L, call);
    int failed = lua_pcall(L, 1, 0, 0) ? error_set(e, "cannot write a report: %s", lua_tostring(L, -1)) : 0;
    lua_close(L);
    return failed;
}

bool render_has_failed;

static void call_or_complain(struct call *call) {
    struct error e;
    if (call_module(call, &e) == 0) return;
    fprintf(stderr, "harrow: internal error: %s\n", e.text);
    render_has_failed = true;
}

const char *render_text(const char *function, const json_t *data) {
    struct call call = {.function = function, .data = data};
    call_or_complain(&call);
    return text_finish(&call.text);
}

json_t *render_list(const char *function, const json_t *data) {
    struct call call = {.function = function, .data = data, .list = json_array()};
    call_or_complain(&call);
    return call.list;
}

int render_file(const char *function, const json_t *data, const char *path, struct error *warning, struct error *e) {
    struct call call = {.function = function, .data = data};
    int failed = call_module(&call, e) ? -1 : file_replace(path, &call.text, e);
    if (warning) *warning = call.warning;
    buffer_free(&call.text);
    return failed;
}
