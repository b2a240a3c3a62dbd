/* Gives each decision of the generator (harness/script/draw) its own random numbers. They depend only on the seed and
 * on the names of the decision and of those that it is part of. So a decision that is added, removed or changed moves
 * no other. */
#include "harness/script/loader/loader.h"

/* core.decide(name, f, ...) returns f(...). Within it, `choose`, `chance` and the like use the decision's numbers. An
 * error ends the load, so nothing needs to be restored then. */
static int decide(lua_State *L) {
    struct script *s = script_of(L);
    assert(!s->loaded && s->random == &s->load.prng);
    struct prng outer_prng = s->load.prng;
    uint64_t outer = s->load.decision;
    s->load.decision = hash_bytes(bytes_str(luaL_checkstring(L, 1)), outer);
    prng_seed(&s->load.prng, hash_mix(s->seed, s->load.decision), STREAM_LOAD);

    lua_call(L, lua_gettop(L) - 2, LUA_MULTRET);

    s->load.prng = outer_prng;
    s->load.decision = outer;
    return lua_gettop(L) - 1;
}

const luaL_Reg streams_core[] = {{"decide", decide}, {nullptr, nullptr}};
