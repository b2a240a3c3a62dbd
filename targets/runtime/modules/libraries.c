/* Sets the globals of a target file: Lua's libraries without access to files and programs, and harrow's modules and
 * functions. Also loads the parts that are written in Lua: json_pack.lua, update.lua and client_program.lua. */
#include "targets/runtime/internal.h"

#include <lualib.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/embedded.h"
#include "base/lua/bundle.h"
#include "base/lua/inherit.h"
#include "base/lua/order.h"
#include "base/secrets.h"
#include "targets/runtime/modules/client_program.h"

static int raise_undeclared_global(lua_State *L) {
    static const char *const absent[] = {"io", "package", "debug", "load", "loadfile", "dofile", "xpcall"};
    const char *name = luaL_tolstring(L, 2, nullptr);
    for (size_t i = 0; i < sizeof absent / sizeof *absent; i++)
        if (strcmp(absent[i], name) == 0) return luaL_error(L, "undeclared global '%s': a target cannot use it", name);
    return luaL_error(L, "undeclared global '%s'", name);
}

/* A setmetatable that refuses __gc: finalizers run without the time limit's hook, so an endless one would hang. */
static int guarded_setmetatable(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    luaL_argexpected(L, lua_istable(L, 2) || lua_isnil(L, 2), 2, "nil or table");
    if (lua_istable(L, 2)) {
        lua_pushliteral(L, "__gc");
        if (lua_rawget(L, 2) != LUA_TNIL) luaL_error(L, "a target's metatables may not have __gc; use 'close'");
    }
    if (luaL_getmetafield(L, 1, "__metatable") != LUA_TNIL) luaL_error(L, "cannot change a protected metatable");
    lua_settop(L, 2);
    lua_setmetatable(L, 1);
    return 1;
}

static int print_to_stderr(lua_State *L) {
    int count = lua_gettop(L);
    luaL_Buffer b;
    luaL_buffinit(L, &b);
    luaL_addstring(&b, state_of(L)->target->name);
    luaL_addchar(&b, ':');
    for (int i = 1; i <= count; i++) {
        luaL_addchar(&b, ' ');
        luaL_tolstring(L, i, nullptr);
        luaL_addvalue(&b);
    }
    luaL_pushresult(&b);
    bool has_nul = strlen(lua_tostring(L, -1)) < lua_rawlen(L, -1);
    char *line = xstrdup(has_nul ? message_on_top(L).text : lua_tostring(L, -1));
    secrets_hide(line, strlen(line));
    fprintf(stderr, "%s\n", line);
    free(line);
    return 0;
}

/*| @function os.time() -> integer [target-files/target-utilities]
 *| Returns the seconds since 1970. In simulated time, it reads the simulated clock.
 *| @example print(os.time()) */
static int os_time(lua_State *L) {
    const struct third_party_io *io = state_of(L)->io;
    lua_pushinteger(L, io ? (lua_Integer)(io->wall_ns(io->ctx) / NS_PER_S) : (lua_Integer)time(nullptr));
    return 1;
}

/*| @function os.clock() -> seconds
 *| Returns the seconds on a monotonic clock. Unlike in standard Lua, this is elapsed time and not CPU time.
 *| @example local deadline = os.clock() + 0.5
 *| while os.clock() < deadline do os.sleep(0.1) end */
static int os_clock(lua_State *L) {
    lua_pushnumber(L, (lua_Number)state_now(state_of(L)) / (lua_Number)NS_PER_S);
    return 1;
}

/*| @function os.sleep(time)
 *| Waits. It raises an error if the calling function reaches its time limit first.
 *| @arg time seconds -- how long to wait
 *| @example os.sleep(0.05) */
static int os_sleep(lua_State *L) {
    luaL_checknumber(L, 1);
    struct state *s = state_of(L);
    uint64_t until_ns = state_deadline(L, 1);
    if (state_wait(s, -1, 0, until_ns) == WAIT_CANCELLED) return luaL_error(L, "canceled");
    if (until_ns < s->deadline_ns) return 0;
    s->expired = true; /* a timeout, and not a bug in the target file */
    return luaL_error(L, "os.sleep: the time limit was exceeded");
}

int module_open(lua_State *L, const char *type, const luaL_Reg *methods, const luaL_Reg *functions) {
    luaL_newmetatable(L, type);
    luaL_setfuncs(L, methods, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, -2, "__index");
    lua_newtable(L);
    luaL_setfuncs(L, functions, 0);
    return 1;
}

/* math.randomseed in simulated time. Without arguments, Lua's own, which is the upvalue, would use the real time. */
static int simulated_randomseed(lua_State *L) {
    const struct third_party_io *io = state_of(L)->io;
    if (lua_isnone(L, 1)) lua_pushinteger(L, (lua_Integer)(io->random(io->ctx) >> 1));
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_insert(L, 1);
    lua_call(L, lua_gettop(L) - 1, LUA_MULTRET);
    return lua_gettop(L);
}

/* Seeds math.random from the simulation. The global `math` must already be set. */
static void seed_random(lua_State *L) {
    lua_getglobal(L, "math");
    lua_getfield(L, -1, "randomseed");
    lua_pushcclosure(L, simulated_randomseed, 1);
    lua_pushvalue(L, -1);
    lua_setfield(L, -3, "randomseed");
    lua_call(L, 0, 0);
    lua_pop(L, 1);
}

static void compile(lua_State *L, const char *chunk, struct bytes text) {
    if (luaL_loadbufferx(L, (const char *)text.data, text.size, chunk, "t") != LUA_OK) lua_error(L);
}

static int require_file(lua_State *L) {
    const struct third_party_target *t = state_of(L)->target;
    return lua_bundle_require(L, t->file_name, third_party_source(t), compile);
}

/*| @function sometimes(text, condition?)
 *| Counts how often a situation occurs, so that a hunt can report it if it [never happened](hunts.md#moments).
 *| @arg text string -- the name of the situation. A file can use up to 64 names
 *| @arg condition any = true -- whether the situation has occurred
 *| @example sometimes("a write is redirected", http.connect("http://n1:8080"):put("/k/a", "1") == 307) */
static int note_moment(lua_State *L) {
    const char *text = luaL_checkstring(L, 1);
    struct third_party_moment *all = (struct third_party_moment *)(uintptr_t)state_of(L)->target->moments;
    for (struct third_party_moment *m = all; m < all + THIRD_PARTY_MOMENTS_MAX; m++) {
        char *none = nullptr, *copy = m->text ? nullptr : xstrdup(text);
        if (copy && !atomic_compare_exchange_strong(&m->text, &none, copy)) free(copy);
        if (strcmp(m->text, text) != 0) continue;
        m->count += lua_isnone(L, 2) || lua_toboolean(L, 2);
        return 0;
    }
    return luaL_error(L, "sometimes: more than %d different texts; use a fixed text for each moment",
                      (int)THIRD_PARTY_MOMENTS_MAX);
}

const char *third_party_moment(const struct third_party_target *t, size_t i, uint64_t *count) {
    if (i == THIRD_PARTY_MOMENTS_MAX) return nullptr;
    *count = t->moments[i].count;
    return t->moments[i].text;
}

void libraries_open(lua_State *L) {
    static const luaL_Reg libraries[] = {
        {"_G", luaopen_base},   {"string", luaopen_string},       {"table", luaopen_table}, {"math", luaopen_math},
        {"utf8", luaopen_utf8}, {"coroutine", luaopen_coroutine}, {"http", http_module},    {"redis", redis_module},
        {"tcp", tcp_module},    {"process", process_module},      {"json", json_open},      {"base64", base64_open}};
    /* xpcall is removed because its handler would run inside the time limit's hook, where no limit applies. */
    static const char *const removed[] = {"dofile", "loadfile", "load", "collectgarbage", "xpcall", "warn"};
    static const luaL_Reg replacements[] = {{"setmetatable", guarded_setmetatable},
                                            {"print", print_to_stderr},
                                            {"sometimes", note_moment},
                                            {"require", require_file},
                                            {nullptr, nullptr}};
    static const luaL_Reg os[] = {{"time", os_time}, {"clock", os_clock},     {"sleep", os_sleep},
                                  {"find", os_find}, {"version", os_version}, {nullptr, nullptr}};
    for (size_t i = 0; i < sizeof libraries / sizeof *libraries; i++) {
        lua_pushcfunction(L, libraries[i].func);
        lua_call(L, 0, 1);
        lua_setglobal(L, libraries[i].name);
    }
    if (state_of(L)->io) seed_random(L);
    lua_pushglobaltable(L);
    for (size_t i = 0; i < sizeof removed / sizeof *removed; i++) {
        lua_pushnil(L);
        lua_setfield(L, -2, removed[i]);
    }
    luaL_setfuncs(L, replacements, 0);
    luaL_newlib(L, os);
    lua_setfield(L, -2, "os");
    order_open(L, nullptr);
    outcomes_open(L);
    compile(L, "@json", bytes_str(embedded_find("targets/runtime/modules/json_pack.lua")->text));
    lua_getglobal(L, "json");
    lua_call(L, 1, 0);
    compile(L, "@with_update", bytes_str(embedded_find("targets/runtime/modules/update.lua")->text));
    lua_call(L, 0, 1);
    lua_setglobal(L, "with_update");
    lua_newtable(L);
    lua_pushcfunction(L, raise_undeclared_global);
    lua_setfield(L, -2, "__index");
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
    lua_pop(L, 1);
}

/* Returns the seconds until the current call times out. */
static int seconds_left(lua_State *L) {
    const struct state *s = state_of(L);
    uint64_t now_ns = state_now(s);
    lua_pushnumber(L, s->deadline_ns > now_ns ? (lua_Number)(s->deadline_ns - now_ns) / (lua_Number)NS_PER_S : 0);
    return 1;
}

/* Raises an error at the line of `client`, which is the upvalue. Unlike one from error(), it counts as a mistake. */
static int raise_mistake(lua_State *L) {
    lua_pushfstring(L, "%s:%d: %s", state_of(L)->target->file_name, (int)lua_tointeger(L, lua_upvalueindex(1)),
                    luaL_checkstring(L, 1));
    return lua_error(L);
}

/* Returns the number of the client whose operation this is, or 0. */
static int client_number(lua_State *L) {
    lua_pushinteger(L, state_of(L)->route ? state_of(L)->client : 0);
    return 1;
}

/* Returns the text to append to the output of a client program that has exited. */
static int advice_for_output(lua_State *L) {
    const struct third_party_commands *commands = &state_of(L)->cluster->commands;
    lua_pushstring(L, commands->advise ? commands->advise(commands->adviser, luaL_checkstring(L, 1)).text : "");
    return 1;
}

/* A program starts in a directory of its own, but with ./app.py, the user means the file beside the target file. */
int resolve_paths_for_lua(lua_State *L) {
    const char *here = luaL_checkstring(L, 2);
    lua_newtable(L);
    for (lua_Integer i = 1; lua_geti(L, 1, i) != LUA_TNIL; lua_seti(L, 3, i++)) {
        const char *word = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
        bool is_here = strncmp(word, "./", 2) == 0;
        if (!(is_here || strncmp(word, "../", 3) == 0) || strpbrk(word, " \t\n")) continue;
        lua_pushfstring(L, "%s/%s", here, word + (is_here ? 2 : 0));
        lua_remove(L, -2);
    }
    lua_pop(L, 1);
    return 1;
}

void client_program_open(lua_State *L) {
    static const luaL_Reg runtime[] = {{"client_number", client_number},
                                       {"advice", advice_for_output},
                                       {"resolve_paths", resolve_paths_for_lua},
                                       {"follow_output", client_follow_output},
                                       {"report_missing", client_report_missing},
                                       {"report_ready", client_report_ready},
                                       {"report_exit", client_report_exit},
                                       {"report_overdue", client_report_overdue},
                                       {"report_exception", client_report_exception},
                                       {"shared_greeting", shared_program_greeting},
                                       {"shared_next_id", shared_program_next_id},
                                       {"shared_ask", shared_program_ask},
                                       {"shared_stop", shared_program_stop},
                                       {nullptr, nullptr}};
    int file = lua_gettop(L);
    lua_Debug client;
    if (lua_getfield(L, file, "client") == LUA_TFUNCTION) {
        lua_getinfo(L, ">S", &client);
        compile(L, "@client", bytes_str(embedded_find("targets/runtime/modules/client_program.lua")->text));
        lua_pushvalue(L, file);
        lua_pushcfunction(L, seconds_left);
        lua_pushinteger(L, client.linedefined);
        lua_pushcclosure(L, raise_mistake, 1);
        lua_pushcfunction(L, inherit_keys_for_lua);
        luaL_newlib(L, runtime);
        lua_call(L, 5, 1);
        lua_setfield(L, LUA_REGISTRYINDEX, "harrow.start_client");
    }
    lua_settop(L, file);
}

int client_program_start(lua_State *L) {
    lua_getfield(L, LUA_REGISTRYINDEX, "harrow.start_client");
    state_push_cluster(L);
    lua_pushboolean(L, state_of(L)->call->looks_at_program);
    lua_call(L, 2, 0);
    return 0;
}
