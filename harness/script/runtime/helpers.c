/* Helper functions for the Lua library: lists of nodes, argument checks, imports and errors. The helpers that every
 * fault calls are in C, because counting instructions makes Lua several times slower. */
#include "harness/script/runtime/runtime.h"

static lua_Integer list_size(lua_State *L, int list) {
    luaL_checktype(L, list, LUA_TTABLE);
    lua_Unsigned size = lua_rawlen(L, list);
    script_charge(L, size);
    return (lua_Integer)size;
}

/* Whether the list contains the value at the top. */
static bool list_contains_top(lua_State *L, int list) {
    bool found = false;
    for (lua_Integer i = list_size(L, list); i > 0 && !found; i--, lua_pop(L, 1)) {
        lua_rawgeti(L, list, i);
        found = lua_rawequal(L, -1, -2);
    }
    return found;
}

/* contains(list, value): returns whether the value is in the list. */
static int core_list_contains(lua_State *L) {
    lua_settop(L, 2);
    lua_pushboolean(L, list_contains_top(L, 1));
    return 1;
}

/* without(list, out): returns the elements other than `out`, which is a list, one value, or nil. */
static int core_list_without(lua_State *L) {
    lua_settop(L, 2);
    lua_Integer size = list_size(L, 1), kept = 0;
    bool many = lua_istable(L, 2);
    lua_createtable(L, size < RUN_NODES_MAX ? (int)size : RUN_NODES_MAX, 0);
    for (lua_Integer i = 1; i <= size; i++) {
        lua_rawgeti(L, 1, i);
        if (many ? list_contains_top(L, 2) : lua_rawequal(L, 2, -1))
            lua_pop(L, 1);
        else
            lua_rawseti(L, 3, ++kept);
    }
    return 1;
}

/* names(nodes): returns the names of the nodes as one string, such as "n1 n3". */
static int core_node_names(lua_State *L) {
    char text[RUN_NODES_MAX * sizeof " n15"], *end = text;
    lua_Integer size = list_size(L, 1);
    for (lua_Integer i = 1; i <= size; i++, lua_pop(L, 1)) {
        lua_rawgeti(L, 1, i);
        lua_Integer node = lua_tointeger(L, -1);
        if (i > RUN_NODES_MAX || node < 1 || node > RUN_NODES_MAX)
            script_fail(L, "there is no node %s", text_of(L, -1));
        end = stpcpy(end, i > 1 ? " n" : "n");
        if (node >= 10) *end++ = (char)('0' + node / 10);
        *end++ = (char)('0' + node % 10);
    }
    lua_pushlstring(L, text, (size_t)(end - text));
    return 1;
}

enum { GUARD_FUNCTION = 1, GUARD_FALLBACK, GUARD_ARGUMENTS_MAX, GUARD_OWNER, GUARD_CLASS };

static bool has_expected_arguments(lua_State *L, int arguments) {
    if (arguments > lua_tointeger(L, lua_upvalueindex(GUARD_ARGUMENTS_MAX))) return false;
    if (lua_isnil(L, lua_upvalueindex(GUARD_CLASS))) return !lua_rawequal(L, 1, lua_upvalueindex(GUARD_OWNER));
    if (!lua_getmetatable(L, 1)) return false;
    bool is_instance = lua_rawequal(L, -1, lua_upvalueindex(GUARD_CLASS));
    lua_pop(L, 1);
    return is_instance;
}

static int return_all_results(lua_State *L, int status, lua_KContext context) {
    return lua_gettop(L);
}

static int call_guarded(lua_State *L) {
    int arguments = lua_gettop(L);
    lua_pushvalue(L, lua_upvalueindex(has_expected_arguments(L, arguments) ? GUARD_FUNCTION : GUARD_FALLBACK));
    lua_insert(L, 1);
    lua_callk(L, arguments, LUA_MULTRET, 0, return_all_results);
    return lua_gettop(L);
}

/* guarded(f, fallback, count, owner, class): wraps f. The wrapper calls `fallback` instead if there are more than
 * `count` arguments, or the first is not an instance of `class`. If `class` is nil, the first must not be `owner`. */
static int core_guard_function(lua_State *L) {
    lua_settop(L, GUARD_CLASS);
    lua_pushcclosure(L, call_guarded, GUARD_CLASS);
    return 1;
}

/* fail(message): raises an error at the line of the scenario, not that of the library. */
static int core_fail(lua_State *L) {
    script_fail(L, "%s", text_of(L, 1));
}

/* import(file): returns the table that another library file returns. */
static int core_import(lua_State *L) {
    modules_push(L, luaL_checkstring(L, 1));
    return 1;
}

/* nearest(word, list): returns the most similar name in the list, or nil. */
static int core_nearest_name(lua_State *L) {
    const char *names[64], *word = luaL_checkstring(L, 1);
    size_t count = 0;
    lua_settop(L, 2);
    luaL_checkstack(L, 64, NULL);
    while (count < 64 && lua_rawgeti(L, 2, (lua_Integer)count + 1) == LUA_TSTRING) names[count++] = lua_tostring(L, -1);
    lua_pushstring(L, nearest_name(word, names, count));
    return 1;
}

/* parameters(f): returns the names of the parameters that a Lua function takes. */
static int core_parameter_names(lua_State *L) {
    const char *name;
    luaL_checktype(L, 1, LUA_TFUNCTION);
    lua_settop(L, 1);
    lua_newtable(L);
    lua_insert(L, 1);
    for (int i = 1; (name = lua_getlocal(L, NULL, i)) != NULL; i++) {
        lua_pushstring(L, name);
        lua_rawseti(L, 1, i);
    }
    lua_settop(L, 1);
    return 1;
}

void helpers_open_core(lua_State *L) {
    static const luaL_Reg functions[] = {{"contains", core_list_contains},
                                         {"without", core_list_without},
                                         {"names", core_node_names},
                                         {"guarded", core_guard_function},
                                         {"fail", core_fail},
                                         {"import", core_import},
                                         {"nearest", core_nearest_name},
                                         {"parameters", core_parameter_names},
                                         {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
}
