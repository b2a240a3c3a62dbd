/* What the library's nemeses may see of the main phase and its workload, and how they steer both. */
#include "harness/script/runtime/runtime.h"

static int end_main_phase(lua_State *L) {
    script_of(L)->cluster->is_over = true;
    return 0;
}

/* set_idle(is_idle): keeps the workload from starting operations, or lets it go on. */
static int set_idle(lua_State *L) {
    script_of(L)->cluster->is_idle = lua_toboolean(L, 1);
    return 0;
}

static int begin_episode(lua_State *L) {
    script_of(L)->cluster->episode++;
    return 0;
}

/* has_progressed(since): whether an operation other than a read has succeeded that began at or after this time. Test
 * commands are too rare to wait for, so with them the answer is yes. */
static int has_progressed(lua_State *L) {
    const struct history *h = script_of(L)->history;
    uint64_t since_ns = (uint64_t)seconds_argument(L, 1, "has_progressed", 0);
    bool has = script_of(L)->scenario.world.tests.enabled;
    for (uint32_t op = h->count; !has && op-- > 0 && h->invoke_ns[op] >= since_ns;)
        has = h->status[op] == OP_OK && h->f[op] != OP_READ;
    lua_pushboolean(L, has);
    return 1;
}

const luaL_Reg phases_core[] = {{"end_main_phase", end_main_phase},
                                {"set_idle", set_idle},
                                {"begin_episode", begin_episode},
                                {"has_progressed", has_progressed},
                                {nullptr, nullptr}};
