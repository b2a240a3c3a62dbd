/* Error messages for common mistakes in scenarios. Each says what to write instead. */
#include "harness/script/sandbox/sandbox.h"

#define QUOTED_STRING_BYTES_MAX 40
#define CLUSTER_METHODS_MAX 48u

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
    return nullptr;
}

/* Adds a hint for an unknown method. `name` points into Lua's message, at the name and its closing quote. */
static void explain_unknown_method(const char *name, char *text, size_t size) {
    char word[64];
    snprintf(word, sizeof word, "%.*s", (int)strcspn(name, "'"), name);
    const char *nearest = nearest_name(word, methods, methods_count);
    if (nearest && strcmp(nearest, word) == 0) { /* the method exists, but was not called on a cluster */
        string_append(text, size, "; call methods of the cluster with a colon: cluster:kill(\"leader\")");
    } else if (hint_for_method(word)) {
        string_append(text, size, "; %s", hint_for_method(word));
    } else if (nearest) {
        string_append(text, size, "; did you mean '%s'?", nearest);
    } else {
        for (size_t i = 0; i < methods_count; i++)
            string_append(text, size, "%s%s", i ? ", " : "; the methods of a cluster are: ", methods[i]);
    }
}

/* Lua reports its own errors only as text. If Lua rewords one, only the hint is lost. */
static void write_hint(const char *text, char *hint, size_t size) {
    static const char no_method[] = "attempt to call a nil value (method '";
    const char *method = strstr(text, no_method), *brace = strstr(text, "'}' expected");
    if (method && methods_count)
        explain_unknown_method(method + sizeof no_method - 1, hint, size);
    else if (strstr(text, "assertion failed!"))
        string_append(hint, size, "; to make the run invalid instead, write expect(\"text\", condition) in a nemesis");
    else if (strstr(text, "unexpected symbol near '{'"))
        string_append(hint, size, "; is 'return' missing before it?");
    else if (brace && strstr(brace, "near ':'"))
        string_append(hint, size, "; write fields as NAME = VALUE");
    else if (brace && !strstr(brace, "near <eof>"))
        string_append(hint, size, "; is a comma missing before it?");
}

/* An error that is raised again already has its hint. */
void mistakes_explain(char *text, size_t size) {
    struct error hint = {""};
    write_hint(text, hint.text, sizeof hint.text);
    if (!strstr(text, hint.text)) string_append(text, size, "%s", hint.text);
}
