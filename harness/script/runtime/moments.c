/* Implements sometimes(), waits for a protocol moment (a named point in a target's code), and tracks timelines. */
#include "harness/script/runtime/runtime.h"

#include <stdlib.h>

#define SCENARIO_MOMENTS_MAX 256u

/* sometimes(text, condition): records in the history whether the named situation occurred. The default is true. */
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

static int compare_strings(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* moments(): returns the names of the target's moments, sorted because their original order depends on the linker. */
static int list_moments(lua_State *L) {
    struct script *s = script_of(L);
    if (s->loaded) script_fail(L, "moments: can only be called while the scenario is being loaded");
    const char **texts = lua_newuserdatauv(L, s->load.options->moments_count * sizeof *texts, 0);
    size_t count = 0;
    for (size_t i = 0; i < s->load.options->moments_count; i++)
        if (s->load.options->moments[i]) texts[count++] = s->load.options->moments[i];
    qsort(texts, count, sizeof *texts, compare_strings);
    lua_createtable(L, (int)count, 0);
    for (size_t i = 0; i < count; i++) {
        lua_pushstring(L, texts[i]);
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
    return 1;
}

void moments_open(lua_State *L) {
    static const luaL_Reg functions[] = {{"sometimes", record_moment}, {"moments", list_moments}, {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
}

static int finish_await(lua_State *L, int status, lua_KContext context) {
    lua_pushinteger(L, script_of(L)->nemeses.running->moment.node + 1);
    return 1;
}

/* await { moment =, nodes = }: waits for the moment, and returns the node on which it happened. */
static int core_await(lua_State *L) {
    struct script *s = script_of(L);
    struct nemesis *n = nemesis_about_to_wait(L, "await");
    struct fields f = fields_of(L, 1, "await");
    struct error e;
    if (!fields_string(&f, "moment", &n->moment.name))
        script_fail(L, "await: name a moment; `harrow moments` lists them");
    if (!(s->world->capabilities & FAULT_MOMENTS))
        script_fail(L, "this world has no %s", fault_capability(FAULT_MOMENTS));
    if (s->world->ops->wake_at_moment(s->world, n->moment.name, cluster_nodes_field(&f),
                                      SCRIPT_TAG | (uint64_t)(n - s->nemeses.slots), &e))
        script_fail(L, "%s", e.text);
    n->moment.since_ns = world_now_ns(s->world);
    n->sleeping = true;
    return lua_yieldk(L, 0, 0, finish_await);
}

/* need(kind, message, moment): adds a fault kind, and what it is aimed at, to what the world must support. */
static int core_need(lua_State *L) {
    int kind = fault_kind_find(luaL_optstring(L, 1, ""));
    script_of(L)->load.needs.certain |= (kind < 0 ? 0 : 1u << kind) | (lua_toboolean(L, 2) ? FAULT_AIMED : 0) |
                                        (lua_toboolean(L, 3) ? FAULT_MOMENTS : 0);
    return 0;
}

/* expect(name, begun): registers an event of a timeline as pending, or removes it once it has begun.
 * expect(name, ended, true) does the same for an operator's procedure. */
static int core_expect(lua_State *L) {
    struct script *s = script_of(L);
    if (!s->nemeses.pending_events) s->nemeses.pending_events = json_object();
    if (lua_toboolean(L, 2))
        json_object_del(s->nemeses.pending_events, luaL_checkstring(L, 1));
    else
        json_object_set_new_nocheck(s->nemeses.pending_events, luaL_checkstring(L, 1),
                                    json_boolean(lua_toboolean(L, 3)));
    return 0;
}

static const char *first_pending(json_t *all, bool procedure) {
    void *at = json_object_iter(all);
    while (at && json_is_true(json_object_iter_value(at)) != procedure) at = json_object_iter_next(all, at);
    return json_object_iter_key(at);
}

const char *script_missed_event(const struct script *s) {
    return first_pending(s->nemeses.pending_events, false);
}

const char *script_unfinished(const struct script *s) {
    return first_pending(s->nemeses.pending_events, true);
}

/* jitter(): returns a random delay in seconds for an event of a timeline; 0 before script_reseed. */
static int core_jitter(lua_State *L) {
    struct script *s = script_of(L);
    lua_pushnumber(
        L, s->nemeses.reseeded ? ns_to_seconds(prng_below(s->random, 2 * s->scenario.world.election_timeout_ns)) : 0);
    return 1;
}

void moments_open_core(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"await", core_await}, {"need", core_need}, {"expect", core_expect}, {"jitter", core_jitter}, {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
}
