/* The part of `core` with which nemesis/probes.lua runs the probes of steps, and records their results. */
#include "harness/script/runtime/runtime.h"

#include "base/secrets.h"

#define PROBES_MAX 64u /* each takes a slot of the target's pool, and a nemesis */

/* declare_probe(): reserves a slot for one more probe. */
static int core_declare_probe(lua_State *L) {
    struct script *s = script_of(L);
    if (s->loaded) return 0;
    if (s->load.probes == PROBES_MAX) script_fail(L, "a scenario can have at most %u probes", PROBES_MAX);
    s->load.probes++;
    return 0;
}

/* start_probe(json, seconds): starts a try, and returns its number; or nil and why it cannot run. */
static int core_start_probe(lua_State *L) {
    struct world *w = script_of(L)->world;
    const char *probe = luaL_checkstring(L, 1);
    uint64_t timeout_ns = (uint64_t)seconds_argument(L, 2, "timeout", 0);
    struct error e = {PROBES_NEED_SERVERS};
    int number = w->ops->start_probe ? w->ops->start_probe(w, probe, timeout_ns, &e) : -1;
    if (number >= 0) {
        lua_pushinteger(L, number);
        return 1;
    }
    lua_pushnil(L);
    lua_pushstring(L, e.text);
    return 2;
}

/* probe_outcome(number): returns "ok", "fail" or "info", and the reason. Returns nothing while the try runs. */
static int core_probe_outcome(lua_State *L) {
    struct world *w = script_of(L)->world;
    struct error reason = {PROBES_NEED_SERVERS};
    enum op_status status = /* the mock cluster of the lookahead has none */
        w->ops->take_probe ? w->ops->take_probe(w, (uint32_t)luaL_checkinteger(L, 1), &reason) : OP_INFO;
    if (status == OP_PENDING) return 0;
    lua_pushstring(L, history_status_names[status]);
    lua_pushstring(L, reason.text);
    return 2;
}

/* has_had_fault(): returns whether any fault of the run has begun. */
static int core_has_had_fault(lua_State *L) {
    const struct history *h = script_of(L)->history;
    bool any = false;
    for (uint32_t i = 0; i < h->faults_count && !any; i++) any = !h->faults[i].is_left_out;
    lua_pushboolean(L, any);
    return 1;
}

/* record_probe(place, failure?, began, within): states an expectation, which holds unless there is a failure. */
static int core_record_probe(lua_State *L) {
    struct script *s = script_of(L);
    const char *failure = luaL_optstring(L, 2, nullptr);
    struct expectation_record *x = nemesis_log_line(s, luaL_checkstring(L, 1));
    x->stated++;
    x->held += !failure;
    if (failure)
        nemesis_log_failure(s, (struct failed_expectation){(uint32_t)(x - s->log.all.expectations), failure,
                                                           (uint64_t)seconds_argument(L, 3, "probe", 0),
                                                           world_now_ns(s->world),
                                                           (uint64_t)seconds_argument(L, 4, "probe", 0)});
    return 0;
}

/* mask(text): returns the text without the values of secrets. */
static int core_mask(lua_State *L) {
    size_t size;
    const char *text = luaL_checklstring(L, 1, &size);
    luaL_Buffer copy;
    secrets_hide(memcpy(luaL_buffinitsize(L, &copy, size), text, size), size);
    luaL_pushresultsize(&copy, size);
    return 1;
}

const luaL_Reg probes_core[] = {{"mask", core_mask},
                                {"declare_probe", core_declare_probe},
                                {"start_probe", core_start_probe},
                                {"probe_outcome", core_probe_outcome},
                                {"has_had_fault", core_has_had_fault},
                                {"record_probe", core_record_probe},
                                {nullptr, nullptr}};
