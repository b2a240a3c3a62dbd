/* Runs crash_names.lua in a Lua state of its own, and matches its results against `may_crash`. */
#include "targets/runtime/observation/crash_names.h"

#include <lualib.h>
#include <stdlib.h>

#include "base/embedded.h"
#include "targets/runtime/internal.h"

enum { STRING_FIND = 1, NAME_FAILURE, NAME_EXIT }; /* the bottom of the stack */

struct crash_names {
    lua_State *L;
    const struct log_patterns *expected; /* may be NULL */
    word_filter *words;
    char *texts[3];
};

static int words(lua_State *L) {
    struct buffer out = {};
    const struct crash_names *n = lua_touserdata(L, lua_upvalueindex(1));
    n->words(luaL_checkstring(L, 1), &out);
    lua_pushlstring(L, out.size ? (const char *)out.data : "", out.size);
    buffer_free(&out);
    return 1;
}

struct crash_names *crash_names_new(const struct third_party_target *t, word_filter *filter) {
    const struct embedded_file *file = embedded_find("targets/runtime/observation/crash_names.lua");
    struct crash_names *n = xmalloc(sizeof *n);
    *n = (struct crash_names){luaL_newstate(), t ? &t->may_crash : nullptr, filter};
    assert(n->L);
    luaL_openlibs(n->L);
    lua_getglobal(n->L, LUA_STRLIBNAME);
    lua_getfield(n->L, 1, "find");
    lua_replace(n->L, STRING_FIND);
    int status = luaL_loadbuffer(n->L, file->text, file->size, "@crash_names.lua");
    assert(status == LUA_OK);
    lua_pushlightuserdata(n->L, n);
    lua_pushcclosure(n->L, words, 1);
    lua_call(n->L, 1, 2);
    return n;
}

void crash_names_free(struct crash_names *n) {
    if (!n) return;
    lua_close(n->L);
    for (size_t i = 0; i < 3; i++) free(n->texts[i]);
    free(n);
}

static bool is_expected(const struct crash_names *n, const char *text) {
    bool found = false;
    for (uint32_t i = 0; n->expected && i < n->expected->count && *text && !found; i++) {
        lua_pushvalue(n->L, STRING_FIND);
        lua_pushstring(n->L, text);
        lua_pushstring(n->L, n->expected->items[i].pattern);
        found = lua_pcall(n->L, 2, 1, 0) == LUA_OK && lua_toboolean(n->L, -1);
        lua_pop(n->L, 1);
    }
    return found;
}

/* Calls the function on the stack. If it fails on some log, the crash still counts, and the error is its name. */
static struct crash_name call(struct crash_names *n, int arguments) {
    lua_pcall(n->L, arguments, 6, 0);
    lua_settop(n->L, NAME_EXIT + 6);
    bool is_runtime_error = lua_toboolean(n->L, -3), is_network_error = lua_toboolean(n->L, -2);
    bool is_lost_connection = lua_toboolean(n->L, -1);
    for (int i = 0; i < 3; i++) {
        const char *text = lua_tostring(n->L, NAME_EXIT + 1 + i);
        free(n->texts[i]);
        n->texts[i] = xstrdup(text ? text : "");
        make_lines_printable(n->texts[i]);
    }
    lua_settop(n->L, NAME_EXIT);
    bool is_allowed = is_lost_connection || is_expected(n, n->texts[0]) || is_expected(n, n->texts[1]);
    return (struct crash_name){n->texts[0], n->texts[1], n->texts[2], is_allowed, is_runtime_error, is_network_error};
}

static void push_bytes(lua_State *L, struct bytes text) {
    lua_pushlstring(L, text.size ? (const char *)text.data : "", text.size);
}

struct crash_name crash_name_failure(struct crash_names *n, struct bytes log) {
    lua_pushvalue(n->L, NAME_FAILURE);
    push_bytes(n->L, log);
    return call(n, 1);
}

static void set_text(lua_State *L, const char *field, const char *text) {
    lua_pushstring(L, *text ? text : nullptr);
    lua_setfield(L, -2, field);
}

struct crash_name crash_name_exit(struct crash_names *n, const struct exit_evidence *x) {
    lua_State *L = n->L;
    lua_pushvalue(L, NAME_EXIT);
    push_bytes(L, x->log);
    if (x->failure.size)
        push_bytes(L, x->failure);
    else
        lua_pushnil(L);
    lua_pushstring(L, x->last_line);
    lua_pushstring(L, x->signal);

    lua_newtable(L);
    for (size_t i = 0; i < x->frames_count; i++) {
        const struct exit_frame *f = &x->frames[i];
        lua_newtable(L);
        set_text(L, "name", f->function);
        set_text(L, "file", f->file);
        set_text(L, "object", f->object);
        lua_pushinteger(L, (lua_Integer)f->line);
        lua_setfield(L, -2, "line");
        lua_pushinteger(L, (lua_Integer)f->offset);
        lua_setfield(L, -2, "offset");
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
    return call(n, 5);
}
