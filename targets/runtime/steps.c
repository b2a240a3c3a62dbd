/* Calls setup() and started() of the target file. The pollers (poll.c) decide when, and repeat a step that fails. */
#include "targets/runtime/internal.h"

#define STEP_TIMEOUT_NS (60 * NS_PER_S)

struct step {
    uint32_t node;
    bool done; /* the function has succeeded */
};

/* Takes the two results of a step. It has failed if it returned false, or nil and a reason as failed calls do. */
static void check_results(lua_State *L) {
    if (lua_toboolean(L, -2) || (lua_isnil(L, -2) && lua_isnil(L, -1))) return;
    lua_pushstring(L, lua_isnil(L, -1) ? "it returned false" : luaL_tolstring(L, -1, NULL));
    lua_getglobal(L, "error"); /* an error that C raises would count as a mistake in the file */
    lua_insert(L, -2);
    lua_call(L, 1, 0);
}

static int call_setup(lua_State *L) {
    struct step *step = lua_touserdata(L, 1);
    state_push_file(L);
    lua_getfield(L, -1, "setup");
    state_push_cluster(L);
    lua_call(L, 1, 2);
    check_results(L);
    step->done = true;
    lua_pushcfunction(L, json_encode);
    lua_pushvalue(L, -3);
    lua_call(L, 1, 1);
    struct third_party_target *t = (struct third_party_target *)(uintptr_t)state_of(L)->target;
    t->shared = xstrdup(lua_tostring(L, -1));
    return 0;
}

static int call_started(lua_State *L) {
    const struct step *step = lua_touserdata(L, 1);
    state_call(L, "started", step->node, 2);
    check_results(L);
    return 0;
}

static int run_step(struct state *s, const char *name, lua_CFunction body, struct step *step, struct error *e) {
    struct error why;
    state_begin(s, state_now(s) + STEP_TIMEOUT_NS);
    if (state_protect(s, body, step, &why) == 0) return 0;
    return error_set(e, "%s%s() %s: %s", s->mistake ? TARGET_FILE_ERROR : "", name,
                     step->done ? "returned a value that cannot be shared" : "fails", why.text);
}

int step_setup(struct state *s, bool *hopeless, struct error *e) {
    struct step step = {0};
    int failed = run_step(s, "setup", call_setup, &step, e);
    *hopeless = failed && step.done;
    return failed;
}

int step_started(struct state *s, uint32_t node, struct error *e) {
    return run_step(s, "started", call_started, &(struct step){.node = node}, e);
}
