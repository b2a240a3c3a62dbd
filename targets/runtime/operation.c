/* Executes one operation in the Lua state of its slot: connects to the node, calls the function of the target file, and
 * interprets its outcome or error. */
#include "targets/runtime/pool_internal.h"

#include <stdlib.h>

#define CLOSE_TIMEOUT_NS (100 * NS_PER_MS) /* the time limit for the target file's close() */

static bool is_read(const char *f) {
    return strcmp(f, "read") == 0;
}

void work_fail(struct work *w, enum third_party_status status, const char *reason) {
    w->status = status;
    w->reason = arena_copy(&w->memory, reason, strlen(reason) + 1);
    w->error_kind = error_kind_of(reason);
}

/* Connects to the node unless the slot is connected. If that fails, the call is refused, since nothing was sent. */
static int open_connection(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, "harrow.connections");
    if (lua_rawgeti(L, -1, (lua_Integer)w->node + 1) != LUA_TNIL) return 0;
    state_call(L, "open", w->node, 2);
    if (lua_isnil(L, -2)) {
        lua_pushfstring(L, "open: %s", lua_isstring(L, -1) ? lua_tostring(L, -1) : "no connection");
        work_fail(w, THIRD_PARTY_REFUSED, lua_tostring(L, -1));
        return 0;
    }
    lua_pop(L, 1);
    lua_rawseti(L, 2, (lua_Integer)w->node + 1);
    return 0;
}

static int run_operation(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    lua_settop(L, 0);
    state_push_file(L);
    lua_getfield(L, -1, "operations");
    lua_getfield(L, -1, w->f);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, "harrow.connections");
    lua_rawgeti(L, -1, (lua_Integer)w->node + 1);
    lua_remove(L, -2);
    lua_pushlstring(L, (const char *)w->key.data, w->key.size);
    int arguments = 3;
    if (third_party_has(w->pool->target, "client")) {
        client_program_push(L, &w->argument);
    } else if (strcmp(w->f, "cas") == 0 && w->argument.kind == THIRD_PARTY_LIST && w->argument.list_size == 2) {
        value_push(L, &w->argument.list[0]);
        value_push(L, &w->argument.list[1]);
        arguments = 4;
    } else {
        value_push(L, &w->argument);
    }
    lua_call(L, arguments, 1);
    enum third_party_status status = outcome_take(L, -1, w->f);
    if (status == THIRD_PARTY_INFO && is_read(w->f)) { /* a read has no effect, whatever its outcome */
        status = THIRD_PARTY_FAIL;
        state_of(L)->broken = true;
    }
    if (status == THIRD_PARTY_OK)
        w->result = value_take(L, lua_gettop(L), &w->memory, w->pool->texts, 0);
    else
        work_fail(w, status, lua_tostring(L, -1));
    w->status = status;
    return 0;
}

static int close_connections(lua_State *L) {
    lua_settop(L, 0);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, "harrow.connections");
    lua_pushnil(L);
    lua_setfield(L, LUA_REGISTRYINDEX, "harrow.connections");
    state_push_file(L);
    if (lua_getfield(L, -1, "close") != LUA_TFUNCTION) return 0;
    for (lua_pushnil(L); lua_next(L, 1);) {
        lua_pushvalue(L, 3);
        lua_insert(L, -2);
        lua_call(L, 1, 0);
    }
    return 0;
}

void connections_drop(struct state *s) {
    struct error e;
    state_begin(s, state_now(s) + CLOSE_TIMEOUT_NS);
    state_protect(s, close_connections, NULL, &e);
    state_close_dropped(s->L);
}

/* Fails the call with the Lua error e. If the error is a bug in the target file, labels it so and adds its position. */
static void set_lua_error(const struct state *s, struct work *w, enum third_party_status status,
                          const struct error *e) {
    const struct third_party_target *t = s->target;
    bool has_position = strncmp(e->text, t->file_name, strlen(t->file_name)) == 0 || strncmp(e->text, "...", 3) == 0;
    int line = names_line(w->change.given ? &t->fields : &t->operations, w->f);
    char *text = has_position ? xformat(TARGET_FILE_ERROR "%s", e->text)
                              : xformat(TARGET_FILE_ERROR "%s:%d: %s", t->file_name, line, e->text);
    work_fail(w, status, s->mistake ? text : e->text);
    if (s->mistake) w->error_kind = ERROR_TARGET_FILE;
    free(text);
}

bool operation_run(struct slot *sl, struct work *w) {
    struct third_party_pool *p = sl->pool;
    struct error e = {""};
    if (!sl->state.L && state_open(&sl->state, p->target, &p->cluster, sl->cancel_fd, &e)) {
        work_fail(w, THIRD_PARTY_FAIL, e.text);
        return true;
    }
    state_begin(&sl->state, w->deadline_ns);
    if (*w->traceparent) sl->state.traceparent = w->traceparent;
    if (w->starts_program) { /* if this fails, the next operation tries again and reports why */
        state_protect(&sl->state, client_program_start, NULL, &e);
        return true;
    }
    if (w->change.given) {
        if (state_protect(&sl->state, members_change, w, &e)) set_lua_error(&sl->state, w, THIRD_PARTY_INFO, &e);
        return true;
    }
    if (!third_party_has_operation(p->target, w->f)) {
        work_fail(w, THIRD_PARTY_FAIL, "the target has no such operation");
        return true;
    }
    if (state_protect(&sl->state, open_connection, w, &e))
        set_lua_error(&sl->state, w, sl->state.mistake ? THIRD_PARTY_FAIL : THIRD_PARTY_REFUSED, &e);
    if (w->reason) return false;
    if (state_protect(&sl->state, run_operation, w, &e)) {
        set_lua_error(&sl->state, w, is_read(w->f) ? THIRD_PARTY_FAIL : THIRD_PARTY_INFO, &e);
        return false;
    }
    /* A connection that failed is not reused, because the next call could receive this call's late answer. */
    return w->status == THIRD_PARTY_OK || (w->status != THIRD_PARTY_INFO && !sl->state.broken);
}
