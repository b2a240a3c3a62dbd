/* Runs nemeses as coroutines on the world's clock. sleep(), await() and expect() request a wake-up from the world and
 * yield, and the wake-up resumes the coroutine. Each nemesis has its own stream of random numbers. */
#include "harness/script/runtime/runtime.h"

#include "targets/target.h"

/* More resumes than this within the window mean that a nemesis waits for less than half a microsecond on average. No
 * node reacts that fast, and each simulated second would take millions of resumes. */
#define RESUMES_PER_WINDOW_MAX 10000u
#define RESUMES_WINDOW_NS (5 * NS_PER_MS)
#define EXPECT_POLL_NS (10 * NS_PER_MS)
#define SCENARIO_MOMENTS_MAX 256u
#define TICKET_SHIFT 40 /* in the tag of a wake-up, between the node and the bits of the client loop */
#define TICKETS_MAX 0xfffffu

static const char cluster_module[] = "nemesis/cluster.lua";

static struct nemesis *running_nemesis(lua_State *L, const char *what) {
    struct script *s = script_of(L);
    if (!s->nemeses.running) script_fail(L, "%s can only be called while a nemesis runs", what);
    return s->nemeses.running;
}

/* Returns the running nemesis. Raises an error that names the function `what` if this thread is not a nemesis. */
static struct nemesis *nemesis_about_to_wait(lua_State *L, const char *what) {
    struct nemesis *n = running_nemesis(L, what);
    if (n->co != L) script_fail(L, "%s cannot be called in a coroutine; call it in the nemesis itself", what);
    n->moment.name = nullptr;
    nemesis_log_wait(L);
    return n;
}

/* Sets a wake-up; the caller must then yield. */
static void nemesis_wake_at(lua_State *L, const char *what, uint64_t at_ns) {
    struct script *s = script_of(L);
    struct nemesis *n = nemesis_about_to_wait(L, what);
    s->world->ops->wake_at(s->world, at_ns, SCRIPT_TAG | (uint64_t)(n - s->nemeses.slots));
    n->sleeping = true;
    n->wake_ns = at_ns;
}

/*| @function sleep(seconds) [faults/nemeses]
 *| Suspends the calling nemesis. In simulated time, the code between two waits takes no time.
 *| @arg seconds seconds -- how long to wait
 *| @example sleep(0.5) */
static int nemesis_sleep(lua_State *L) {
    running_nemesis(L, "sleep");
    int64_t ns = seconds_argument(L, 1, "sleep", 0);
    nemesis_wake_at(L, "sleep", world_now_ns(script_of(L)->world) + (uint64_t)ns);
    return lua_yield(L, 0);
}

/*| @function now() -> seconds [faults/nemeses]
 *| Returns the seconds since the start of the run.
 *| @example while now() < 3 do cluster:during(process.pause(), 0.5) end */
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
        set_nodes(L, "nodes", regions_nodes(&w->regions, w->nodes, w->regions.name[i]));
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
}

static bool is_users_function(lua_State *L, int at, uint32_t listed) {
    const struct script *s = script_of(L);
    lua_Debug function;
    if (s->scenario.drawn || listed >= s->scenario.nemeses - s->scenario.optional_nemeses) return false;
    lua_pushvalue(L, at);
    lua_getinfo(L, ">S", &function);
    return script_owns_source(s, function.source);
}

/* Pops a function and schedules it as a nemesis, to start now with its own cluster object. */
static void start_nemesis(lua_State *L, uint32_t listed) {
    struct script *s = script_of(L);
    int function = lua_gettop(L);
    struct script_place origin = origin_find(L, function);
    if (!origin.line) origin = origin_here(L);
    struct nemesis *n = find_free_nemesis_slot(L);
    *n = (struct nemesis){.co_ref = LUA_NOREF};
    lua_State *co = lua_newthread(L);
    lua_pushvalue(L, function);
    modules_push_field(L, cluster_module, "new");
    lua_pushinteger(L, s->scenario.world.nodes);
    lua_pushinteger(L, s->scenario.world.clock_drift_ppm_max);
    push_regions(L, &s->scenario.world);
    lua_pushinteger(L, s->scenario.world.spares);
    lua_pushinteger(L, n - s->nemeses.slots + 1);
    lua_call(L, 5, 1);
    mistakes_remember_methods(L);
    lua_xmove(L, co, 2);
    int co_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    *n = (struct nemesis){.co = co, .co_ref = co_ref, .number = s->nemeses.started, .listed = listed, .origin = origin};
    n->is_own = is_users_function(L, function, listed);
    n->repeats_faults = s->nemeses.running && s->nemeses.running->repeats_faults;
    n->repeats = s->nemeses.running && s->nemeses.running->repeats;
    n->start = s->nemeses.running ? s->nemeses.running->start : 0;
    n->wake_ns = world_now_ns(s->world);
    prng_seed(&n->prng, s->seed, STREAM_NEMESIS + s->nemeses.started++);
    lua_pop(L, 1);
    s->world->ops->wake_at(s->world, n->wake_ns, SCRIPT_TAG | (uint64_t)(n - s->nemeses.slots));
}

/*| @function spawn(nemesis) [faults/nemeses]
 *| Starts another nemesis, which runs concurrently and gets its own cluster object.
 *| @arg nemesis Nemesis -- the function to run
 *| @example spawn(function(other) other:during(network.loss {}, 3) end)
 *| cluster:during(process.kill("leader"), 2) */
static int nemesis_spawn(lua_State *L) {
    uint32_t listed = running_nemesis(L, "spawn")->listed;
    if (!lua_isfunction(L, 1)) script_fail(L, "spawn: expected a function(cluster), not %s", describe_value(L, 1));
    lua_settop(L, 1);
    start_nemesis(L, listed);
    return 0;
}

/* Starts the coroutine that keeps the leader on scenario.leader_nodes. It starts last, so that the scenario's nemeses
 * keep their random streams. Its transfers are not recorded as faults. */
static void start_leader_keeper(lua_State *L) {
    modules_push_field(L, cluster_module, "keep_leader");
    nodes_to_lua(L, script_of(L)->scenario.leader_nodes);
    lua_call(L, 1, 1);
    start_nemesis(L, UINT32_MAX);
}

static int start_nemeses_protected(lua_State *L) {
    struct script *s = script_of(L);
    lua_rawgeti(L, LUA_REGISTRYINDEX, s->nemeses.functions_ref);
    for (uint32_t i = 1; i <= s->scenario.nemeses; i++) {
        lua_rawgeti(L, -1, i);
        start_nemesis(L, i - 1);
    }
    if (s->scenario.leader_nodes) start_leader_keeper(L);
    return 0;
}

int script_start(struct script *s, struct script_cluster *cluster, struct error *e) {
    assert(!s->world);
    s->history = cluster->history;
    s->world = cluster->world;
    s->cluster = cluster;
    for (uint32_t i = 0; i < s->prints.early_count; i++) script_log(s, s->prints.early[i]);
    return script_protect(s, &s->load.prng, start_nemeses_protected, nullptr, e);
}

/* Counts a resume. Returns the text of an error if the nemesis is resumed so often that time hardly advances. */
static const char *count_resume(struct nemesis *n, uint64_t now_ns) {
    bool has_slept = now_ns != n->resumed_ns;
    n->resumed_ns = now_ns;
    if (!n->started || now_ns - n->counted_ns >= RESUMES_WINDOW_NS) {
        n->counted_ns = now_ns;
        n->resumes = 0;
    } else if (++n->resumes > RESUMES_PER_WINDOW_MAX) {
        return has_slept
                   ? "the nemesis loops with such short sleeps that time hardly advances: sleep at least 1e-6 seconds"
                   : "the nemesis loops without sleeping, so time cannot advance: add sleep(SECONDS)";
    }
    return nullptr;
}

int script_wake(struct script *s, uint64_t tag, struct error *e) {
    assert(tag & SCRIPT_TAG);
    uint32_t number = (uint32_t)tag;
    if (s->nemeses.stopped || number >= s->nemeses.count || s->nemeses.slots[number].co_ref == LUA_NOREF) return 0;
    struct nemesis *n = &s->nemeses.slots[number];
    if (!s->nemeses.looks_ahead && (tag >> TICKET_SHIFT & TICKETS_MAX) != n->ticket) return 0;
    n->ticket = 0;
    const char *endless_loop = count_resume(n, world_now_ns(s->world));
    if (endless_loop) {
        lua_pushstring(n->co, endless_loop);
        return script_error_of_thread(s, n->co, LUA_ERRRUN, e);
    }
    script_enter(s, &n->prng);
    s->nemeses.running = n;
    s->cluster->nemesis = n->listed;
    n->sleeping = false;
    n->moment.node = (uint8_t)(tag >> WAKE_NODE_SHIFT);
    int count, status = lua_resume(n->co, s->L, n->started ? 0 : 1, &count);
    s->nemeses.running = nullptr;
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

enum expect_argument { TEXT = 1, CONDITION, WITHIN, PLACE, BEGAN }; /* stack indexes; times are nanoseconds */

static struct failed_expectation failure_from_stack(lua_State *L, int base) {
    return (struct failed_expectation){(uint32_t)lua_tointeger(L, base + PLACE), lua_tostring(L, base + TEXT),
                                       (uint64_t)lua_tointeger(L, base + BEGAN), world_now_ns(script_of(L)->world),
                                       (uint64_t)lua_tointeger(L, base + WITHIN)};
}

static int record_expectation(lua_State *L, bool holds) {
    struct script *s = script_of(L);
    uint32_t place = (uint32_t)lua_tointeger(L, PLACE);
    s->nemeses.running->decided += !s->nemeses.looks_ahead;
    if (s->nemeses.looks_ahead)
        holds = true;
    else if (holds)
        s->log.all.expectations[place].held++;
    else
        nemesis_log_failure(s, failure_from_stack(L, 0));
    lua_pushboolean(L, holds);
    return 1;
}

static int evaluate_condition(lua_State *L, int status, lua_KContext context);

/* Handles the condition's result on top: records it if true or past the deadline, else sleeps and tries again. */
static int on_condition_result(lua_State *L, int status, lua_KContext context) {
    struct script *s = script_of(L);
    uint64_t now_ns = world_now_ns(s->world);
    uint64_t deadline_ns = (uint64_t)lua_tointeger(L, BEGAN) + (uint64_t)lua_tointeger(L, WITHIN);
    bool has_waited = status == LUA_YIELD; /* the condition itself, for example in await_leader */
    if (has_waited && lua_tointeger(L, WITHIN) && now_ns > deadline_ns) return record_expectation(L, false);
    if (lua_toboolean(L, -1) || now_ns >= deadline_ns) return record_expectation(L, lua_toboolean(L, -1));
    nemesis_wake_at(L, "expect", now_ns + EXPECT_POLL_NS < deadline_ns ? now_ns + EXPECT_POLL_NS : deadline_ns);
    return lua_yieldk(L, 0, 0, evaluate_condition);
}

static int evaluate_condition(lua_State *L, int status, lua_KContext context) {
    lua_settop(L, BEGAN);
    if (script_of(L)->nemeses.looks_ahead) return record_expectation(L, true);
    lua_pushvalue(L, CONDITION);
    if (lua_isfunction(L, -1)) lua_callk(L, 0, 1, 0, on_condition_result);
    return on_condition_result(L, LUA_OK, 0);
}

/*| @function expect(text, condition, within?) -> boolean [checks/nemesis-checks]
 *| States what must be true at this point of a nemesis, and returns whether it was. A failed expectation makes the
 *| run invalid, but does not stop it.
 *| @arg text string -- a description of what you expect, which harrow prints if it fails
 *| @arg condition any -- a value that must be true, or a function that must return true
 *| @arg within seconds = 0 -- how long to wait for the function to return true. harrow calls it every 10 ms
 *| @example expect("a leader is elected", function() return cluster:leader() ~= nil end, 2) */
static int start_expectation(lua_State *L) {
    struct script *s = script_of(L);
    if (lua_type(L, TEXT) != LUA_TSTRING || lua_isnone(L, CONDITION))
        script_fail(L, "expect: write a text and a condition, as in expect(\"n1 leads\", cluster:leader() == 1)");
    running_nemesis(L, "expect");
    bool waits = !lua_isnoneornil(L, WITHIN);
    if (waits && !lua_isfunction(L, CONDITION))
        script_fail(L, "expect: to wait for a condition, give it as a function: function() return ... end");
    int64_t within_ns = waits ? seconds_argument(L, WITHIN, "expect", 0) : 0;
    lua_settop(L, CONDITION);
    lua_pushinteger(L, within_ns);
    lua_pushinteger(L, nemesis_log_expectation(L));
    lua_pushinteger(L, (lua_Integer)world_now_ns(s->world));
    return evaluate_condition(L, LUA_OK, 0);
}

/* Fails each expect() of a suspended coroutine whose condition is itself still waiting after the deadline. */
static void fail_overdue_expectations(struct script *s, lua_State *co) {
    lua_Debug frame;
    int top = lua_gettop(co);
    if (!lua_checkstack(co, BEGAN)) return;
    for (int level = 1; lua_getstack(co, level, &frame); level++) {
        lua_getinfo(co, "f", &frame);
        bool is_expect = lua_tocfunction(co, -1) == start_expectation;
        lua_pop(co, 1);
        if (!is_expect) continue;

        for (int i = TEXT; i <= BEGAN; i++) lua_getlocal(co, &frame, i);
        struct failed_expectation x = failure_from_stack(co, top);
        if (x.within_ns && x.failed_ns - x.began_ns > x.within_ns) nemesis_log_failure(s, x);
        lua_settop(co, top);
    }
}

bool script_has_nemeses_left(const struct script *s) {
    for (const struct nemesis *n = s->nemeses.slots; n < s->nemeses.slots + s->nemeses.count; n++)
        if (n->co_ref != LUA_NOREF && n->listed < s->scenario.nemeses) return true;
    return false;
}

void script_stop(struct script *s) {
    for (uint32_t i = 0; i < s->nemeses.count && !s->nemeses.stopped; i++)
        if (s->nemeses.slots[i].co_ref != LUA_NOREF) fail_overdue_expectations(s, s->nemeses.slots[i].co);
    s->nemeses.stopped = true;
}

/*| @function sometimes(text, condition?) [checks/nemesis-checks]
 *| Marks a [moment](hunts.md#moments): a situation that some runs should reach. A hunt lists the moments that
 *| none of its runs reached.
 *|
 *| You can call it in a nemesis, a generator, a recipe or a check. It does not change the verdict of a run.
 *| @arg text string -- the name of the moment. Use the same text in every run
 *| @arg condition any = true -- whether the situation has occurred
 *| @example sometimes("there was no leader", cluster:leader() == nil) */
static int record_moment(lua_State *L) {
    struct script *s = script_of(L);
    if (lua_type(L, 1) != LUA_TSTRING)
        script_fail(L, "sometimes: the text comes first, as in sometimes(\"the queue was empty\", size == 0)");
    if (!s->history) script_fail(L, "sometimes: call this in a nemesis, a generator, a recipe or a check");
    if (s->history->moments_count >= SCENARIO_MOMENTS_MAX)
        script_fail(L, "sometimes: more than %u different texts; use a fixed text for each moment",
                    SCENARIO_MOMENTS_MAX);
    history_moment(s->history, lua_tostring(L, 1), lua_isnone(L, 2) || lua_toboolean(L, 2));
    return 0;
}

static int finish_await(lua_State *L, int status, lua_KContext context) {
    struct nemesis *n = script_of(L)->nemeses.running;
    if (n->moment.node == NODE_NONE) n->moment = (struct awaited_moment){};
    if (n->moment.name) lua_pushinteger(L, n->moment.node + 1);
    return n->moment.name != nullptr;
}

/* await({ moment =, nodes = }, timeout): waits for the moment, and returns the node on which it happened; or nothing
 * after the optional timeout. A wake-up cannot be cancelled, so both carry a ticket, which the first one uses up. */
static int core_await(lua_State *L) {
    struct script *s = script_of(L);
    struct nemesis *n = nemesis_about_to_wait(L, "await");
    lua_settop(L, 2);
    struct fields f = fields_of(L, 1, "await");
    struct error e;
    if (!fields_string(&f, "moment", &n->moment.name))
        script_fail(L, "await: name a moment; `harrow moments` lists them");
    needs_require(L, needs_of_moment(n->moment.name), "await");
    uint64_t timeout_ns = lua_isnoneornil(L, 2) ? UINT64_MAX : (uint64_t)seconds_argument(L, 2, "await", 0);
    uint32_t ticket = timeout_ns == UINT64_MAX ? 0 : s->nemeses.tickets++ % TICKETS_MAX + 1;
    uint64_t tag = SCRIPT_TAG | (uint64_t)ticket << TICKET_SHIFT | (uint64_t)(n - s->nemeses.slots);
    if (s->world->ops->wake_at_moment(s->world, n->moment.name, core_nodes_field(&f), tag, &e))
        script_fail(L, "%s", e.text);
    if (ticket)
        s->world->ops->wake_at(s->world, world_now_ns(s->world) + timeout_ns,
                               tag | (uint64_t)NODE_NONE << WAKE_NODE_SHIFT);
    n->ticket = ticket;
    n->moment.since_ns = world_now_ns(s->world);
    n->sleeping = true;
    return lua_yieldk(L, 0, 0, finish_await);
}

/* step(name, done, is_procedure): announces an event of a timeline or an operator's procedure, or marks it as done. */
static int core_step(lua_State *L) {
    nemesis_log_step(script_of(L), (struct nemesis_step){luaL_checkstring(L, 1), .done = lua_toboolean(L, 2),
                                                         .is_procedure = lua_toboolean(L, 3)});
    return 0;
}

/* enter_start(number, fault): what the running nemesis injects or spawns from now on belongs to the cluster:start
 * with this number. If it is inside such a start already, that one remains. Returns the number that applies, and
 * whether it is the given one. The optional fault counts as used. */
static int core_enter_start(lua_State *L) {
    struct nemesis *n = script_of(L)->nemeses.running;
    uint32_t number = (uint32_t)luaL_checkinteger(L, 1);
    bool enters = n && !n->start;
    nemesis_log_used(L, 2);
    if (enters) {
        n->start = number;
        n->fault_origin = origin_find(L, 2);
    }
    lua_pushinteger(L, n ? n->start : number);
    lua_pushboolean(L, enters);
    return 2;
}

static int core_leave_start(lua_State *L) {
    struct nemesis *n = script_of(L)->nemeses.running;
    if (n) n->start = 0;
    return 0;
}

/* parts_waiting(change): adds to the number of parts of staggered faults that have not begun. */
static int core_parts_waiting(lua_State *L) {
    script_of(L)->nemeses.parts_waiting += luaL_checkinteger(L, 1);
    return 0;
}

/* jitter(): returns a random delay in seconds for an event of a timeline; 0 before script_reseed. */
static int core_jitter(lua_State *L) {
    struct script *s = script_of(L);
    lua_pushnumber(
        L, s->nemeses.reseeded ? ns_to_seconds(prng_below(s->random, 2 * s->scenario.world.election_timeout_ns)) : 0);
    return 1;
}

const luaL_Reg nemesis_core[] = {{"await", core_await},
                                 {"step", core_step},
                                 {"enter_start", core_enter_start},
                                 {"leave_start", core_leave_start},
                                 {"jitter", core_jitter},
                                 {"parts_waiting", core_parts_waiting},
                                 {nullptr, nullptr}};

const luaL_Reg nemesis_globals[] = {{"sleep", nemesis_sleep},     {"now", nemesis_now},
                                    {"spawn", nemesis_spawn},     {"expect", start_expectation},
                                    {"sometimes", record_moment}, {nullptr, nullptr}};
