/* Reads the fields of a target file that can depend on its settings: `promises`, `exact_terms`, `takes_timeouts` and
 * `timeouts`. */
#include "targets/runtime/internal.h"

#include <stdio.h>

/* Reads one field of `promises` into *out. The field's name and value are on top of the stack. */
static void read_promise(lua_State *L, struct third_party_promises *out) {
    const char *file = state_of(L)->target->file_name;
    const char *name = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
    const char *value = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
    if (strcmp(name, "reads") == 0) {
        out->stale_reads = strcmp(value, "stale") == 0;
        if (!out->stale_reads && strcmp(value, "linearizable") != 0)
            luaL_error(L, "%s: promises: reads must be \"linearizable\" or \"stale\"", file);
    } else if (strcmp(name, "transactions") == 0) {
        if (!*value || strlen(value) >= sizeof out->transactions)
            luaL_error(L, "%s: promises: transactions must name a consistency model, such as \"serializable\"", file);
        snprintf(out->transactions, sizeof out->transactions, "%s", value);
    } else {
        luaL_error(L, "%s: promises can have only the fields reads and transactions", file);
    }
}

/* Pushes a field of the file, or what it returns for the settings if it is a function. Returns the type. */
static int push_for_settings(lua_State *L, const char *field) {
    state_push_file(L);
    if (lua_getfield(L, -1, field) == LUA_TFUNCTION) {
        state_push_cluster(L);
        lua_getfield(L, -1, "settings");
        lua_remove(L, -2);
        lua_call(L, 1, 1);
    }
    return lua_type(L, -1);
}

static int read_promises(lua_State *L) {
    struct third_party_promises *out = lua_touserdata(L, 1);
    push_for_settings(L, "exact_terms");
    out->exact_terms = lua_toboolean(L, -1);
    int type = push_for_settings(L, "promises");
    if (type == LUA_TNIL && !third_party_has(state_of(L)->target, "promises")) return 0;
    if (type != LUA_TTABLE)
        luaL_error(L, "%s: promises must be a table such as { reads = \"stale\" }, or a function that returns one",
                   state_of(L)->target->file_name);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) read_promise(L, out);
    return 0;
}

static int read_changed_timeouts(lua_State *L) {
    struct third_party_changed_timeouts *out = lua_touserdata(L, 1);
    state_push_file(L);
    if (lua_getfield(L, -1, "takes_timeouts") != LUA_TFUNCTION) return 0;
    state_push_cluster(L);
    lua_call(L, 1, 2);
    for (int i = -2; i < 0; i++)
        if (lua_toboolean(L, i) && lua_type(L, i) != LUA_TSTRING)
            luaL_error(L, "%s: takes_timeouts must return two reasons, each a string or nil",
                       state_of(L)->target->file_name);
    if (lua_toboolean(L, -2)) snprintf(out->election_timeout, sizeof out->election_timeout, "%s", lua_tostring(L, -2));
    if (lua_toboolean(L, -1)) snprintf(out->heartbeat, sizeof out->heartbeat, "%s", lua_tostring(L, -1));
    return 0;
}

static int read_timeouts(lua_State *L) {
    double *seconds = lua_touserdata(L, 1);
    state_push_file(L);
    if (lua_getfield(L, -1, "timeouts") != LUA_TFUNCTION) return 0;
    state_push_cluster(L);
    lua_call(L, 1, 2);
    for (int i = 0; i < 2; i++) seconds[i] = lua_tonumber(L, i - 2);
    return 0;
}

static int read_without_nodes(const struct third_party_target *t, const struct third_party_cluster *cluster,
                              lua_CFunction read, void *out, struct error *e) {
    struct state s = {0};
    if (state_open(&s, t, cluster, -1, e)) return -1;
    s.loading = true; /* forbids I/O, since no cluster is running */
    int failed = state_protect(&s, read, out, e);
    state_close(&s);
    return failed;
}

int third_party_promises(const struct third_party_target *t, const char *const *settings,
                         struct third_party_promises *out, struct error *e) {
    *out = (struct third_party_promises){0};
    return read_without_nodes(t, &(struct third_party_cluster){.settings = settings}, read_promises, out, e);
}

static int read_with_timeouts(const struct third_party_target *t, const char *spec, uint64_t election_timeout_ns,
                              uint64_t heartbeat_ns, lua_CFunction read, void *out, struct error *e) {
    char **settings = third_party_settings(t, spec, e);
    struct third_party_cluster cluster = {.settings = (const char *const *)settings,
                                          .election_timeout_ns = election_timeout_ns,
                                          .heartbeat_ns = heartbeat_ns};
    int failed = !settings || read_without_nodes(t, &cluster, read, out, e);
    third_party_settings_free(settings);
    return failed ? -1 : 0;
}

int third_party_changed_timeouts(const struct third_party_target *t, const char *spec, uint64_t election_timeout_ns,
                                 uint64_t heartbeat_ns, struct third_party_changed_timeouts *out, struct error *e) {
    *out = (struct third_party_changed_timeouts){0};
    return read_with_timeouts(t, spec, election_timeout_ns, heartbeat_ns, read_changed_timeouts, out, e);
}

int third_party_timeouts(const struct third_party_target *t, const char *spec, uint64_t election_timeout_ns,
                         uint64_t heartbeat_ns, double seconds[2], struct error *e) {
    return read_with_timeouts(t, spec, election_timeout_ns, heartbeat_ns, read_timeouts, seconds, e);
}
