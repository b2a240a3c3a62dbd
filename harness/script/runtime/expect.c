/* expect(): an assertion of a nemesis, which must hold at once or within some time. A failure makes the run invalid. */
#include "harness/script/runtime/runtime.h"

#include <stdio.h>
#include <stdlib.h>

#define EXPECT_POLL_NS (10 * NS_PER_MS)

enum expect_argument { TEXT = 1, CONDITION, WITHIN, BEGAN }; /* stack indexes; the last two hold nanoseconds */

static int record_expectation(lua_State *L, bool holds) {
    struct script *s = script_of(L);
    struct script_expectations *x = &s->nemeses.expectations;
    uint64_t began_ns = (uint64_t)lua_tointeger(L, BEGAN), now_ns = world_now_ns(s->world);
    x->held += holds;
    if (!holds && x->failed++ == 0) {
        struct script_place at = script_place(s, L);
        char within[32] = "";
        if (now_ns > began_ns)
            snprintf(within, sizeof within, " within %.14g s", ns_to_seconds((uint64_t)lua_tointeger(L, WITHIN)));
        snprintf(x->failure, sizeof x->failure, "%s:%d: expected at %.3f s%s, but not true: %s",
                 at.required ? at.file : s->short_name, at.line, ns_to_seconds(began_ns), within,
                 lua_tostring(L, TEXT));
        x->began_ns = began_ns;
        x->failed_ns = now_ns;
        world_sample(s->world, (struct sample){.kind = SAMPLE_LOG, .node = NODE_NONE}, x->failure);
    }
    lua_pushboolean(L, holds);
    return 1;
}

static int evaluate_condition(lua_State *L, int status, lua_KContext context);

/* Handles the condition's result on top: records it if true or past the deadline, else sleeps and tries again. */
static int on_condition_result(lua_State *L, int status, lua_KContext context) {
    struct script *s = script_of(L);
    uint64_t now_ns = world_now_ns(s->world);
    uint64_t deadline_ns = (uint64_t)lua_tointeger(L, BEGAN) + (uint64_t)lua_tointeger(L, WITHIN);
    if (lua_toboolean(L, -1) || now_ns >= deadline_ns) return record_expectation(L, lua_toboolean(L, -1));
    nemesis_wake_at(L, "expect", now_ns + EXPECT_POLL_NS < deadline_ns ? now_ns + EXPECT_POLL_NS : deadline_ns);
    return lua_yieldk(L, 0, 0, evaluate_condition);
}

static int evaluate_condition(lua_State *L, int status, lua_KContext context) {
    lua_settop(L, BEGAN);
    lua_pushvalue(L, CONDITION);
    if (lua_isfunction(L, -1)) lua_callk(L, 0, 1, 0, on_condition_result);
    return on_condition_result(L, LUA_OK, 0);
}

/* expect(text, condition) tests the condition once. expect(text, function, seconds) polls until the time is up. */
static int start_expectation(lua_State *L) {
    struct script *s = script_of(L);
    if (lua_type(L, TEXT) != LUA_TSTRING || lua_isnone(L, CONDITION))
        script_fail(L, "expect: write a text and a condition, as in expect(\"n1 leads\", cluster:leader() == 1)");
    if (!s->nemeses.running) script_fail(L, "expect can only be called while a nemesis runs");
    bool waits = !lua_isnoneornil(L, WITHIN);
    if (waits && !lua_isfunction(L, CONDITION))
        script_fail(L, "expect: to wait for a condition, give it as a function: function() return ... end");
    int64_t within_ns = waits ? seconds_argument(L, WITHIN, "expect", 0) : 0;
    lua_settop(L, CONDITION);
    lua_pushinteger(L, within_ns);
    lua_pushinteger(L, (lua_Integer)world_now_ns(s->world));
    s->nemeses.expectations.stated++;
    return evaluate_condition(L, LUA_OK, 0);
}

void expect_open(lua_State *L) {
    static const luaL_Reg functions[] = {{"expect", start_expectation}, {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
}

const struct script_expectations *script_expectations(const struct script *s) {
    return &s->nemeses.expectations;
}
