/* Loads client_program.lua for a target file with the field `client`, and gives it what only C can know or do. */
#include "targets/runtime/internal.h"

#include "base/embedded.h"

/* Returns the seconds until the current call times out. */
static int seconds_left(lua_State *L) {
    const struct state *s = state_of(L);
    uint64_t now_ns = state_now(s);
    lua_pushnumber(L, s->deadline_ns > now_ns ? (lua_Number)(s->deadline_ns - now_ns) / (lua_Number)NS_PER_S : 0);
    return 1;
}

/* Raises an error at the line of `client`, which is the upvalue. Unlike one from error(), it counts as a mistake. */
static int raise_mistake(lua_State *L) {
    lua_pushfstring(L, "%s:%d: %s", state_of(L)->target->file_name, (int)lua_tointeger(L, lua_upvalueindex(1)),
                    luaL_checkstring(L, 1));
    return lua_error(L);
}

void client_program_open(lua_State *L) {
    int file = lua_gettop(L);
    lua_Debug client;
    if (lua_getfield(L, file, "client") == LUA_TFUNCTION) {
        lua_getinfo(L, ">S", &client);
        const struct embedded_file *source = embedded_find("targets/runtime/client_program.lua");
        assert(source);
        if (luaL_loadbufferx(L, source->text, source->size, "@client", "t") != LUA_OK) lua_error(L);
        lua_pushvalue(L, file);
        lua_pushcfunction(L, seconds_left);
        lua_pushinteger(L, client.linedefined);
        lua_pushcclosure(L, raise_mistake, 1);
        lua_call(L, 3, 1);
        lua_setfield(L, LUA_REGISTRYINDEX, "harrow.start_client");
    }
    lua_settop(L, file);
}

int client_program_start(lua_State *L) {
    lua_getfield(L, LUA_REGISTRYINDEX, "harrow.start_client");
    state_push_cluster(L);
    lua_call(L, 1, 0);
    return 0;
}

void client_program_push(lua_State *L, const struct third_party_value *v) {
    luaL_checkstack(L, 4, NULL);
    if (v->kind == THIRD_PARTY_NIL) {
        lua_pushlightuserdata(L, NULL); /* json.null */
    } else if (v->kind == THIRD_PARTY_LIST) {
        lua_createtable(L, (int)v->list_size, 0);
        json_mark_array(L);
        for (uint32_t i = 0; i < v->list_size; i++) {
            client_program_push(L, &v->list[i]);
            lua_rawseti(L, -2, (lua_Integer)i + 1);
        }
    } else {
        value_push(L, v);
    }
}
