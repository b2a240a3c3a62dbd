/* Runs nemeses as coroutines on the world's clock. sleep() requests a wake-up from the world and yields, and the
 * wake-up resumes the coroutine. Each nemesis has its own stream of random numbers. */
#include "harness/script/runtime/runtime.h"

#define RESUMES_AT_ONE_TIME_MAX 10000u

static const char cluster_module[] = "nemesis/cluster.lua";

static struct nemesis *running_nemesis(lua_State *L, const char *what) {
    struct script *s = script_of(L);
    if (!s->nemeses.running) script_fail(L, "%s can only be called while a nemesis runs", what);
    return s->nemeses.running;
}

struct nemesis *nemesis_about_to_wait(lua_State *L, const char *what) {
    struct nemesis *n = running_nemesis(L, what);
    if (n->co != L) script_fail(L, "%s cannot be called in a coroutine; call it in the nemesis itself", what);
    n->moment.name = NULL;
    return n;
}

void nemesis_wake_at(lua_State *L, const char *what, uint64_t at_ns) {
    struct script *s = script_of(L);
    struct nemesis *n = nemesis_about_to_wait(L, what);
    s->world->ops->wake_at(s->world, at_ns, SCRIPT_TAG | (uint64_t)(n - s->nemeses.slots));
    n->sleeping = true;
}

static int nemesis_sleep(lua_State *L) {
    running_nemesis(L, "sleep");
    int64_t ns = seconds_argument(L, 1, "sleep", 0);
    nemesis_wake_at(L, "sleep", world_now_ns(script_of(L)->world) + (uint64_t)ns);
    return lua_yield(L, 0);
}

static int nemesis_now(lua_State *L) {
    struct script *s = script_of(L);
    lua_pushnumber(L, s->world ? ns_to_seconds(world_now_ns(s->world)) : 0);
    return 1;
}

static struct nemesis *find_free_nemesis_slot(lua_State *L) {
    struct script *s = script_of(L);
    for (uint32_t i = 0; i < s->nemeses.count; i++) {
        if (s->nemeses.slots[i].co_ref == LUA_NOREF) return &s->nemeses.slots[i];
    }
    if (s->nemeses.count == NEMESES_MAX) script_fail(L, "more than %u nemeses run at the same time", NEMESES_MAX);
    return &s->nemeses.slots[s->nemeses.count++];
}

/* Pushes the list of regions: { { name =, nodes = { ... } }, ... }. */
static void push_regions(lua_State *L, const struct world_config *w) {
    lua_createtable(L, (int)w->regions.count, 0);
    for (uint32_t i = 0; i < w->regions.count; i++) {
        lua_createtable(L, 0, 2);
        set_string(L, "name", w->regions.name[i]);
        nodes_to_lua(L, regions_nodes(&w->regions, w->nodes, w->regions.name[i]));
        lua_setfield(L, -2, "nodes");
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
}

/* Pops a function and schedules it as a nemesis, to start now with its own cluster object. */
static void start_nemesis(lua_State *L) {
    struct script *s = script_of(L);
    int function = lua_gettop(L);
    struct nemesis *n = find_free_nemesis_slot(L);
    *n = (struct nemesis){.co_ref = LUA_NOREF};
    lua_State *co = lua_newthread(L);
    lua_pushvalue(L, function);
    modules_push(L, cluster_module);
    lua_getfield(L, -1, "new");
    lua_remove(L, -2);
    lua_pushinteger(L, s->scenario.world.nodes);
    lua_pushinteger(L, s->scenario.world.clock_drift_ppm_max);
    push_regions(L, &s->scenario.world);
    lua_pushinteger(L, s->scenario.world.spares);
    lua_pushinteger(L, n - s->nemeses.slots + 1);
    lua_call(L, 5, 1);
    mistakes_remember_methods(L);
    lua_xmove(L, co, 2);
    int co_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    *n = (struct nemesis){.co = co, .co_ref = co_ref};
    prng_seed(&n->prng, s->seed, STREAM_NEMESIS + s->nemeses.started++);
    lua_pop(L, 1);
    s->world->ops->wake_at(s->world, world_now_ns(s->world), SCRIPT_TAG | (uint64_t)(n - s->nemeses.slots));
}

static int nemesis_spawn(lua_State *L) {
    running_nemesis(L, "spawn");
    if (!lua_isfunction(L, 1)) script_fail(L, "spawn: expected a function(cluster), not %s", describe_value(L, 1));
    lua_settop(L, 1);
    start_nemesis(L);
    return 0;
}

void nemesis_open(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"sleep", nemesis_sleep}, {"now", nemesis_now}, {"spawn", nemesis_spawn}, {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
}

/* Starts the coroutine that keeps the leader on scenario.leader_nodes. It starts last, so that the scenario's nemeses
 * keep their random streams. Its transfers are not recorded as faults. */
static void start_leader_keeper(lua_State *L) {
    struct script *s = script_of(L);
    modules_push(L, cluster_module);
    lua_getfield(L, -1, "keep_leader");
    nodes_to_lua(L, s->scenario.leader_nodes);
    lua_call(L, 1, 1);
    start_nemesis(L);
    lua_pop(L, 1);
}

static int start_nemeses_protected(lua_State *L) {
    struct script *s = script_of(L);
    lua_rawgeti(L, LUA_REGISTRYINDEX, s->nemeses.functions_ref);
    for (uint32_t i = 1; i <= s->scenario.nemeses; i++) {
        lua_rawgeti(L, -1, i);
        start_nemesis(L);
    }
    if (s->scenario.leader_nodes) start_leader_keeper(L);
    return 0;
}

int script_start(struct script *s, struct script_cluster *cluster, struct error *e) {
    assert(!s->world);
    struct history *h = s->history = cluster->history;
    s->world = cluster->world;
    s->cluster = cluster;
    uint64_t now_ns = world_now_ns(s->world);
    for (uint32_t i = 0; i < s->prints.early_count; i++) {
        history_sample(h, (struct sample){.time_ns = now_ns,
                                          .kind = SAMPLE_LOG,
                                          .node = NODE_NONE,
                                          .text = history_intern_bytes(h, s->prints.early[i])});
    }
    return script_protect(s, &s->load.prng, start_nemeses_protected, NULL, e);
}

/* Counts a resume, and returns whether the nemesis was resumed too often without simulated time advancing. */
static bool loops_without_sleeping(struct nemesis *n, uint64_t now_ns) {
    n->resumes = n->started && n->resumed_ns == now_ns ? n->resumes + 1 : 0;
    n->resumed_ns = now_ns;
    return n->resumes > RESUMES_AT_ONE_TIME_MAX;
}

int script_wake(struct script *s, uint64_t tag, struct error *e) {
    assert(tag & SCRIPT_TAG);
    uint32_t number = (uint32_t)tag;
    if (s->nemeses.stopped || number >= s->nemeses.count || s->nemeses.slots[number].co_ref == LUA_NOREF) return 0;
    struct nemesis *n = &s->nemeses.slots[number];
    if (loops_without_sleeping(n, world_now_ns(s->world))) {
        lua_pushliteral(n->co, "the nemesis loops without sleeping, so time cannot advance: add sleep(SECONDS)");
        return script_error_of_thread(s, n->co, LUA_ERRRUN, e);
    }
    script_enter(s, &n->prng);
    s->nemeses.running = n;
    n->sleeping = false;
    n->moment.node = (uint8_t)(tag >> WAKE_NODE_SHIFT);
    int count, status = lua_resume(n->co, s->L, n->started ? 0 : 1, &count);
    s->nemeses.running = NULL;
    n->started = true;
    if (status == LUA_YIELD && !s->limits.exhausted) {
        lua_pop(n->co, count);
        if (n->sleeping) return 0;
        lua_pushliteral(n->co, "coroutine.yield cannot pause a nemesis; use sleep(seconds)");
        status = LUA_ERRRUN;
    } else if (status == LUA_OK && count && (lua_isfunction(n->co, -count) || script_is_fault(n->co, -count))) {
        lua_pushliteral(n->co, "the nemesis returned a fault instead of starting it; write nemesis = every { fault = "
                               "FAULT }, or call cluster:during(FAULT, SECONDS) in the nemesis");
        status = LUA_ERRRUN;
    }
    int result = status == LUA_OK && !s->limits.exhausted ? 0 : script_error_of_thread(s, n->co, status, e);
    luaL_unref(s->L, LUA_REGISTRYINDEX, n->co_ref);
    n->co_ref = LUA_NOREF;
    return result;
}

void script_stop(struct script *s) {
    s->nemeses.stopped = true;
}
