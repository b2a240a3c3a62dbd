/* Gives generators in Lua the schedule of workloads/arrivals.h. Clients are numbered from 1 in Lua and from 0 in C. */
#include "harness/script/runtime/runtime.h"

#define SCHEDULE_TYPE "schedule"

static struct arrivals *schedule_argument(lua_State *L) {
    return luaL_checkudata(L, 1, SCHEDULE_TYPE);
}

static uint64_t time_argument(lua_State *L, int at) {
    return (uint64_t)luaL_checkinteger(L, at);
}

/* schedule(rate, clients, now). Outside the main phase, as in gen.simulate, all clients are alike. */
static int new_schedule(lua_State *L) {
    struct script *s = script_of(L);
    const struct gen_context *run = s->workload.context;
    luaL_checktype(L, 2, LUA_TTABLE);
    struct arrivals_config c = {.rate_hz = luaL_checknumber(L, 1),
                                .start_ns = time_argument(L, 3),
                                .seed = s->seed,
                                .clients_count = (uint32_t)lua_rawlen(L, 2)};
    uint32_t *clients = lua_newuserdatauv(L, c.clients_count * sizeof *clients, 0);
    for (uint32_t i = 0; i < c.clients_count; i++) {
        lua_rawgeti(L, 2, i + 1);
        clients[i] = (uint32_t)lua_tointeger(L, -1) - 1;
        lua_pop(L, 1);
        if (run && clients[i] >= run->clients) run = nullptr;
    }
    c.clients = clients;
    c.number = s->workload.schedules++;
    if (run) {
        c.layout = run->layout;
        c.surges = run->surges;
        c.history = run->history;
    }
    for (uint32_t i = 0; c.surges && i < c.surges->count; i++)
        if (c.rate_hz * c.surges->items[i].factor > RATE_MAX)
            script_fail(
                L,
                "gen.rate: a rate of %.14g times the surge's factor of %.14g is more than %.0f operations per second",
                c.rate_hz, c.surges->items[i].factor, RATE_MAX);

    arrivals_init(lua_newuserdatauv(L, arrivals_size(c.clients_count), 0), &c);
    luaL_newmetatable(L, SCHEDULE_TYPE);
    lua_setmetatable(L, -2);
    return 1;
}

static bool is_free_in_table(const void *ctx, uint32_t client) {
    lua_State *L = *(lua_State *const *)ctx;
    lua_rawgeti(L, 3, client + 1);
    bool is_free = lua_toboolean(L, -1);
    lua_pop(L, 1);
    return is_free;
}

/* next_arrival(schedule, now, is_free, of_any_origin): returns its time, client and origin, or nothing if no client is
 * free. */
static int next_arrival(lua_State *L) {
    struct arrivals *a = schedule_argument(L);
    struct arrival next;
    luaL_checktype(L, 3, LUA_TTABLE);
    arrivals_reseed(a, script_of(L)->seed);
    if (script_of(L)->workload.context) arrivals_skip(a, script_of(L)->workload.context->resumed_ns);
    if (!arrivals_next(a, time_argument(L, 2), is_free_in_table, &L, &next)) return 0;
    if (lua_toboolean(L, 4)) arrivals_oldest(a, &next);
    lua_pushinteger(L, (lua_Integer)next.due_ns);
    lua_pushinteger(L, next.client + 1);
    lua_pushinteger(L, next.origin);
    return 3;
}

static int take_arrival(lua_State *L) {
    arrivals_take(schedule_argument(L), (uint32_t)luaL_checkinteger(L, 2), time_argument(L, 3));
    return 0;
}

static int skip_arrivals(lua_State *L) {
    arrivals_skip(schedule_argument(L), time_argument(L, 2));
    return 0;
}

static int close_schedule(lua_State *L) {
    lua_pushboolean(L, arrivals_close(schedule_argument(L), time_argument(L, 2), time_argument(L, 3)));
    return 1;
}

static int stop_arrivals(lua_State *L) {
    arrivals_stop(schedule_argument(L), time_argument(L, 2));
    return 0;
}

static int region_of_client(lua_State *L) {
    lua_pushinteger(L,
                    regions_of_process(&script_of(L)->scenario.world.regions, (uint32_t)luaL_checkinteger(L, 1) - 1));
    return 1;
}

const luaL_Reg schedules_core[] = {{"schedule", new_schedule},
                                   {"next_arrival", next_arrival},
                                   {"take_arrival", take_arrival},
                                   {"skip_arrivals", skip_arrivals},
                                   {"close_schedule", close_schedule},
                                   {"stop_arrivals", stop_arrivals},
                                   {"region_of_client", region_of_client},
                                   {nullptr, nullptr}};
