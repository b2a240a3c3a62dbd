/* Performs one try of a step's probe in a slot of the pool, with step_probe.lua. */
#include "targets/runtime/internal.h"

#include <arpa/inet.h>

#include "base/cluster/routes.h"
#include "base/embedded.h"

#define MODULE "targets/runtime/step_probe.lua"

/* find_host(host): returns whether a name or address belongs to the cluster, and whether it leads somewhere now. */
static int find_host(lua_State *L) {
    const struct state *s = state_of(L);
    const struct host_names *names = s->cluster->names ? s->cluster->names : s->target->names;
    const char *host = luaL_checkstring(L, 1);
    uint32_t address = 0;
    bool resolves =
        state_address_of(s, bytes_str(host)) || (inet_pton(AF_INET, host, &address) == 1 && route_at(names, address));
    lua_pushboolean(L, resolves || routes_search(names, bytes_str(host)).route);
    lua_pushboolean(L, resolves);
    return 2;
}

static void push_module(lua_State *L) {
    if (lua_getfield(L, LUA_REGISTRYINDEX, MODULE) != LUA_TNIL) return;
    const char *text = embedded_find(MODULE)->text;
    if (luaL_loadbufferx(L, text, strlen(text), "@probe", "t") != LUA_OK) lua_error(L);
    lua_pushcfunction(L, find_host);
    lua_call(L, 1, 1);
    lua_pushvalue(L, -1);
    lua_setfield(L, LUA_REGISTRYINDEX, MODULE);
}

int step_probe_call(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    state_of(L)->trusts_any_server = state_of(L)->protects_files = true; /* its slot runs nothing else */
    push_module(L);
    lua_pushstring(L, w->call.key);
    lua_call(L, 1, 2);
    enum third_party_status failure = lua_toboolean(L, -1) ? THIRD_PARTY_INFO : THIRD_PARTY_FAIL;
    lua_pop(L, 1);
    if (lua_isnil(L, -1))
        w->status = THIRD_PARTY_OK;
    else
        work_fail(w, failure, message_on_top(L).text);
    return 0;
}
