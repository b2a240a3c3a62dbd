/* Error messages for common mistakes in scenarios. Each says what to write instead. */
#include "harness/script/sandbox/sandbox.h"

#include <stdio.h>

#define QUOTED_STRING_BYTES_MAX 40
#define CLUSTER_METHODS_MAX 48u
#define LISTED_KEYS_MAX 200 /* enough for all globals */

const char *describe_value(lua_State *L, int at) {
    at = lua_absindex(L, at);
    switch (lua_type(L, at)) {
    case LUA_TNONE:
    case LUA_TNIL: return "nothing";
    case LUA_TBOOLEAN: return lua_toboolean(L, at) ? "true" : "false";
    case LUA_TNUMBER: return text_of(L, at);
    case LUA_TSTRING: {
        char shown[QUOTED_STRING_BYTES_MAX + 1];
        snprintf(shown, sizeof shown, "%s", lua_tostring(L, at));
        return lua_pushfstring(L, "the string \"%s\"", shown);
    }
    case LUA_TUSERDATA:
        if (luaL_testudata(L, at, WORKLOAD_TYPE)) return "a workload";
        return luaL_testudata(L, at, CHECK_TYPE) ? "a check" : "an object";
    case LUA_TTABLE: return script_is_fault(L, at) ? "a fault" : "a table";
    default: return lua_pushfstring(L, "a %s", luaL_typename(L, at));
    }
}

bool script_is_fault(lua_State *L, int at) {
    at = lua_absindex(L, at);
    bool found = false;
    if (!lua_istable(L, at) || !lua_checkstack(L, 3)) return false;
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1))
        found = found ||
                (lua_type(L, -2) == LUA_TSTRING && lua_isfunction(L, -1) && strcmp(lua_tostring(L, -2), "start") == 0);
    return found;
}

/* Pushes and returns the keys of the table at `at`, joined by commas. Sets *nearest to the key that is most similar to
 * `name`, or to NULL. */
static const char *list_keys(lua_State *L, int at, const char *name, const char **nearest) {
    const char *names[LISTED_KEYS_MAX];
    size_t count = 0;
    at = lua_absindex(L, at);
    lua_Integer keys = order_keys(L, at);
    int list = lua_gettop(L);
    luaL_checkstack(L, LISTED_KEYS_MAX + 8, NULL);
    for (lua_Integer i = 1; i <= keys && count < LISTED_KEYS_MAX; i++) {
        lua_rawgeti(L, list, i);
        if (lua_type(L, -1) == LUA_TSTRING) names[count++] = lua_tostring(L, -1);
    }
    *nearest = nearest_name(name, names, count);
    return join_names(L, names, count);
}

/* __index of a library table, for a mistake such as partition.half. */
static int fail_unknown_member(lua_State *L) {
    const char *table = lua_tostring(L, lua_upvalueindex(1)), *nearest;
    if (lua_type(L, 2) != LUA_TSTRING) return 0;
    const char *name = lua_tostring(L, 2), *names = list_keys(L, 1, name, &nearest);
    if (nearest) script_fail(L, "%s has no '%s'; did you mean %s.%s?", table, name, table, nearest);
    script_fail(L, "%s has no '%s'; it has: %s", table, name, names);
}

/* __call of a library table, for a mistake such as partition("halves"). */
static int fail_table_call(lua_State *L) {
    const char *table = lua_tostring(L, lua_upvalueindex(1)), *nearest;
    const char *name = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : "";
    const char *names = list_keys(L, 1, name, &nearest);
    if (nearest) script_fail(L, "%s is a table of functions: write %s.%s()", table, table, nearest);
    script_fail(L, "%s is a table of functions; call one of them, as in %s.NAME(), where NAME is one of: %s", table,
                table, names);
}

void mistakes_guard(lua_State *L, const char *name) {
    if (!lua_istable(L, -1) || lua_getmetatable(L, -1)) return;
    lua_createtable(L, 0, 3);
    lua_pushstring(L, name);
    set_closure(L, "__index", fail_unknown_member);
    lua_pushstring(L, name);
    set_closure(L, "__call", fail_table_call);
    set_boolean(L, "__metatable", false);
    lua_setmetatable(L, -2);
}

/* Returns a hint if the name is valid as an argument or a string, but not as a global. Else returns NULL. */
static const char *hint_for_global(const char *name) {
    static const char *const nodes[] = {"leader", "follower", "followers", "minority", "majority", "some", "all"};
    if (strcmp(name, "cluster") == 0)
        return "a nemesis receives the cluster as its argument: nemesis = function(cluster) ... end";
    for (size_t i = 0; i < sizeof nodes / sizeof *nodes; i++)
        if (strcmp(name, nodes[i]) == 0) return "write it in quotes, as in process.kill(\"leader\")";
    for (uint16_t f = 0; f < OP_CUSTOM; f++)
        if (strcmp(name, known_operations[f].name) == 0) return "write it in quotes, as in { f = \"read\" }";
    return NULL;
}

int mistakes_undeclared(lua_State *L) {
    static const char *const tables[] = {"partition", "network", "process", "clock", "disk", "gen"};
    static const char *const refused[] = {"io",       "os",     "package", "debug",         "load",
                                          "loadfile", "dofile", "warn",    "collectgarbage"};
    if (lua_type(L, 2) != LUA_TSTRING) return 0;
    const char *name = lua_tostring(L, 2), *nearest;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        if (strcmp(name, refused[i]) == 0) {
            script_fail(
                L,
                "'%s' cannot be used in a scenario: its result depends on the machine, so runs could not be reproduced",
                name);
        }
    }
    const char *hint = hint_for_global(name);
    if (hint) script_fail(L, "undeclared global '%s'; %s", name, hint);
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        lua_getfield(L, 1, tables[i]);
        lua_pushstring(L, name);
        if (lua_istable(L, -2) && lua_rawget(L, -2) == LUA_TFUNCTION)
            script_fail(L, "undeclared global '%s'; did you mean %s.%s?", name, tables[i], name);
        lua_pop(L, 2);
    }
    list_keys(L, 1, name, &nearest);
    if (!nearest) nearest = modules_nearest(name);
    if (nearest) script_fail(L, "undeclared global '%s'; did you mean '%s'?", name, nearest);
    script_fail(L, "undeclared global '%s'; if this is your own variable, declare it with local before you use it",
                name);
}

static const char *methods[CLUSTER_METHODS_MAX]; /* the method names of a cluster, which are the same in all scripts */
static size_t methods_count;

void mistakes_remember_methods(lua_State *L) {
    if (methods_count || !luaL_getmetafield(L, -1, "__index")) return;
    int class = lua_gettop(L);
    lua_Integer keys = lua_istable(L, class) ? order_keys(L, class) : 0;
    for (lua_Integer i = 1; i <= keys && methods_count < CLUSTER_METHODS_MAX; i++, lua_pop(L, 1)) {
        lua_rawgeti(L, class + 1, i);
        const char *name = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "__";
        if (strncmp(name, "__", 2) != 0) methods[methods_count++] = xstrdup(name);
    }
    lua_settop(L, class - 1);
}

static void append_text(char *text, size_t size, const char *more) {
    size_t used = strlen(text);
    snprintf(text + used, size - used, "%s", more);
}

/* For these words, the method with the most similar name does something else. */
static const char *hint_for_method(const char *word) {
    static const char *const hints[][2] = {
        {" sleep wait ", "write sleep(SECONDS), without the cluster"},
        {" restart reboot revive recover restart_node ",
         "kill(NODE) stops a node, and start_node(NODE) starts it again"},
        {" crash stop_node shutdown ", "kill(NODE) stops a node, and terminate(NODE) shuts it down"},
        {" unpause continue ", "resume(NODE) ends a pause"},
        {" reconnect repair rejoin unpartition ", "heal() ends the faults of links"},
        {" split cut disconnect ", "isolate(NODE) and partition { {1, 2}, {3, 4, 5} } cut links"},
    };
    char spaced[70];
    snprintf(spaced, sizeof spaced, " %s ", word);
    for (size_t i = 0; i < sizeof hints / sizeof *hints; i++)
        if (strstr(hints[i][0], spaced)) return hints[i][1];
    return NULL;
}

/* Adds a hint for an unknown method. `name` points into Lua's message, at the name and its closing quote. */
static void explain_unknown_method(const char *name, char *text, size_t size) {
    char word[64];
    snprintf(word, sizeof word, "%.*s", (int)strcspn(name, "'"), name);
    const char *nearest = nearest_name(word, methods, methods_count);
    if (nearest && strcmp(nearest, word) == 0) { /* the method exists, but was not called on a cluster */
        append_text(text, size, "; call methods of the cluster with a colon: cluster:kill(\"leader\")");
    } else if (hint_for_method(word)) {
        snprintf(text + strlen(text), size - strlen(text), "; %s", hint_for_method(word));
    } else if (nearest) {
        snprintf(text + strlen(text), size - strlen(text), "; did you mean '%s'?", nearest);
    } else {
        for (size_t i = 0; i < methods_count; i++) {
            append_text(text, size, i ? ", " : "; the methods of a cluster are: ");
            append_text(text, size, methods[i]);
        }
    }
}

/* Lua reports its own errors only as text. If Lua rewords one, only the hint is lost. */
void mistakes_explain(char *text, size_t size) {
    static const char no_method[] = "attempt to call a nil value (method '";
    const char *method = strstr(text, no_method), *brace = strstr(text, "'}' expected");
    if (method && methods_count)
        explain_unknown_method(method + sizeof no_method - 1, text, size);
    else if (strstr(text, "assertion failed!"))
        append_text(text, size, "; to make the run invalid instead, write expect(\"text\", condition) in a nemesis");
    else if (strstr(text, "unexpected symbol near '{'"))
        append_text(text, size, "; is 'return' missing before it?");
    else if (brace && strstr(brace, "near ':'"))
        append_text(text, size, "; write fields as NAME = VALUE");
    else if (brace && !strstr(brace, "near <eof>"))
        append_text(text, size, "; is a comma missing before it?");
}
