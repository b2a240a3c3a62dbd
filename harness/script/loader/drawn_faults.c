/* The loader's part of `nemesis = anything {}`, which harness/script/draw/anything.lua explains. */
#include "harness/script/loader/loader.h"

#define MODULE "harness/script/draw/anything.lua"

static int note_use(lua_State *L) {
    load_options(L, "anything");
    script_of(L)->load.uses_anything = true;
    return 0;
}

static int is_sparse(lua_State *L) {
    lua_pushboolean(L, tests_workload_is_sparse(L, 1));
    return 1;
}

const luaL_Reg drawn_faults_core[] = {{"uses_anything", note_use}, {"is_sparse", is_sparse}, {nullptr, nullptr}};

/* Pushes the text, or nil. The draw has its own random numbers, so that the rest of the scenario
 * gets the same ones when its text already has the result. */
static void draw(lua_State *L, int table) {
    struct script *s = script_of(L);
    struct prng before = s->load.prng;
    prng_seed(&s->load.prng, s->seed, STREAM_FAULTS);
    s->load.own_params = json_copy(s->load.params);

    modules_push_field(L, MODULE, "draw");
    lua_pushvalue(L, table);
    lua_pushinteger(L, script_default_world()->nodes);
    lua_pushnumber(L, ns_to_seconds(script_default_world()->election_timeout_ns));
    generate_part(L, "faults", 3);
    s->load.prng = before;
}

void drawn_faults_apply(lua_State *L, int table) {
    struct script *s = script_of(L);
    if (!s->load.uses_anything) return;

    draw(L, table);
    if (lua_isstring(L, -1)) {
        const char *text = s->scenario.drawn_faults = script_keep(s, lua_tostring(L, -1));
        if (luaL_loadbufferx(L, text, strlen(text), "=anything", "t") != LUA_OK) lua_error(L);
        lua_call(L, 0, 0);
    }

    modules_push_field(L, MODULE, "apply");
    lua_pushvalue(L, table);
    lua_call(L, 1, 1);
    s->scenario.optional_nemeses = (uint32_t)lua_tointeger(L, -1);
    lua_pop(L, 2);
}
