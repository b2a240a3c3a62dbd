/* Finds what the nemeses of a scenario need from the world.
 *
 * The library declares the needs of each fault when it builds one, and passes them on to what is built from faults.
 * Only the declarations of the listed nemeses refuse a run. A function of the scenario declares nothing. For it, harrow
 * prepares what it asks for in a rehearsal, and what its code hints at, since a rehearsal takes only one path. */
#include "harness/script/runtime/runtime.h"

#include "targets/target.h"

#define NEEDS_MEMBERS (UINT32_C(1) << FAULT_MEMBERS)

/* Maps faults and nemeses to their needs. It is filled only during loading, so that it keeps no garbage alive. */
static const char declarations[] = "harrow.needs";

uint32_t needs_declared(lua_State *L, int at) {
    at = lua_absindex(L, at);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, declarations);
    lua_pushvalue(L, at);
    uint32_t needs = lua_rawget(L, -2) == LUA_TNIL ? NEEDS_OWN_CODE : (uint32_t)lua_tointeger(L, -1);
    lua_pop(L, 2);
    return needs;
}

/* Adds to the needs of the first argument, and returns that argument. */
static int add_needs(lua_State *L, uint32_t needs) {
    script_of(L)->load.needs.built |= needs;
    lua_settop(L, 1);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, declarations);
    lua_pushvalue(L, 1);
    lua_rawget(L, 2);
    lua_pushvalue(L, 1);
    lua_pushinteger(L, lua_tointeger(L, 3) | needs);
    lua_rawset(L, 2);
    lua_settop(L, 1);
    return 1;
}

static uint32_t needs_of_field(const char *name) {
    if (strcmp(name, "when") == 0) return FAULT_MOMENTS;
    if (strcmp(name, "reacts") == 0) return NEEDS_NO_EVIDENCE;
    if (strcmp(name, "corrupt") == 0 || strcmp(name, "damage") == 0) return FAULT_CORRUPTION;
    EACH_FAULT_FIELD(row)
        if (row->needs && strcmp(row->name, name) == 0) return row->needs;
    return 0;
}

/* declare(owner, kind, fields): says that a fault or nemesis starts a fault of this kind with these fields. Their
 * values need not be drawn yet, and kind and fields may be nil. Returns the owner. */
static int core_declare(lua_State *L) {
    nemesis_log_built(L, 1);
    origin_record(L, 1);
    lua_settop(L, script_of(L)->loaded ? 1 : 3);
    if (script_of(L)->loaded) return 1;
    int kind = fault_kind_find(luaL_optstring(L, 2, ""));
    uint32_t needs = kind < 0 ? 0 : UINT32_C(1) << kind;
    for (lua_pushnil(L); lua_istable(L, 3) && lua_next(L, 3); lua_pop(L, 1)) {
        bool is_set = lua_type(L, -1) == LUA_TNUMBER ? lua_tonumber(L, -1) != 0 : lua_toboolean(L, -1);
        if (is_set && lua_type(L, -2) == LUA_TSTRING) needs |= needs_of_field(lua_tostring(L, -2));
    }
    return add_needs(L, needs);
}

/* inherit(owner, parts): says that a fault or nemesis runs those of this list. Returns the owner. */
static int core_inherit(lua_State *L) {
    uint32_t needs = 0;
    nemesis_log_built(L, 1);
    origin_record(L, 1);
    for (lua_Integer i = 1; lua_rawgeti(L, 2, i) != LUA_TNIL; i++, lua_pop(L, 1)) {
        nemesis_log_used(L, -1);
        needs |= NEEDS_SOME_FAULT | needs_declared(L, -1);
    }
    if (!script_of(L)->loaded) return add_needs(L, needs);
    lua_settop(L, 1);
    return 1;
}

/* changes_members(): announces a change. A rehearsal thus sees it before it fails for lack of a spare place. */
static int core_changes_members(lua_State *L) {
    struct script *s = script_of(L);
    const struct target *t = s->scenario.target;
    s->nemeses.asked |= NEEDS_MEMBERS;
    if (!t || t->changes_members || !s->cluster || s->cluster->skips_changes) return 0;
    s->nemeses.refused = NEEDS_MEMBERS;
    script_fail(L, "this nemesis changes the membership, but %s has a fixed membership: %s", t->name, t->why_fixed);
}

const luaL_Reg needs_core[] = {
    {"declare", core_declare}, {"inherit", core_inherit}, {"changes_members", core_changes_members}, {NULL, NULL}};

/* Pops a value. Appends a table or function to the list at `queue`, unless it is in the set after that list. */
static void enqueue(lua_State *L, int queue) {
    bool refers = lua_istable(L, -1) || lua_isfunction(L, -1);
    lua_pushvalue(L, -1);
    if (lua_rawget(L, queue + 1) == LUA_TNIL && refers) {
        lua_pushvalue(L, -2);
        lua_pushboolean(L, true);
        lua_rawset(L, queue + 1);
        lua_pushvalue(L, -2);
        lua_rawseti(L, queue, (lua_Integer)lua_rawlen(L, queue) + 1);
    }
    lua_pop(L, 2);
}

/* Whether the function on top is one of the scenario, and has a name of the hints among its constants. */
static bool has_hinted_change(lua_State *L) {
    const struct script *s = script_of(L);
    struct buffer code = {0};
    lua_Debug function;
    lua_pushvalue(L, -1);
    lua_getinfo(L, ">S", &function);
    if (lua_iscfunction(L, -1) || !script_owns_source(s, function.source)) return false;
    lua_dump(L, script_append_bytecode, &code, true); /* without the names of variables */
    bool found = source_has_change(s->load.needs.hints, bytes_of(code.data, code.size));
    buffer_free(&code);
    return found;
}

/* Whether the listed nemeses can reach a change of the members through their upvalues. Unused code does not count. */
static bool can_reach_change(lua_State *L) {
    int queue = lua_gettop(L) + 1, value = queue + 2;
    bool found = false;
    luaL_checkstack(L, 10, NULL);
    lua_newtable(L);
    lua_newtable(L);
    lua_rawgeti(L, LUA_REGISTRYINDEX, script_of(L)->nemeses.functions_ref);
    enqueue(L, queue);
    for (lua_Integer i = 1; !found && lua_rawgeti(L, queue, i) != LUA_TNIL; i++, lua_settop(L, value - 1)) {
        if (lua_isfunction(L, value)) {
            found = needs_declared(L, value) & NEEDS_MEMBERS || has_hinted_change(L);
            for (int n = 1; lua_getupvalue(L, value, n); n++) enqueue(L, queue);
        } else {
            for (lua_pushnil(L); lua_next(L, value);) enqueue(L, queue);
            if (lua_getmetatable(L, value)) enqueue(L, queue);
        }
    }
    lua_settop(L, queue - 1);
    return found;
}

void needs_read(lua_State *L) {
    struct script *s = script_of(L);
    const struct needs *n = &s->load.needs;
    uint32_t prepared = n->listed | n->rehearsed | (n->built & NEEDS_DISKS);
    if (n->hints.disks) prepared |= NEEDS_DISKS;
    /* Shrunk files of earlier releases lack `spares`, and rely on those of the nemeses that they replace. */
    if (!(prepared & NEEDS_MEMBERS) && (n->hints.changes || n->built & NEEDS_MEMBERS) &&
        (n->hints.is_shrunk || (n->listed & NEEDS_OWN_CODE && can_reach_change(L))))
        prepared |= NEEDS_MEMBERS;
    s->scenario.needs = prepared & NEEDS_CAPABILITIES;
    s->scenario.certain_needs = n->listed & NEEDS_CAPABILITIES;
}

uint32_t needs_unprepared(struct script *s, bool prepares_disks) {
    uint32_t open = prepares_disks && !(s->scenario.needs & NEEDS_DISKS) ? NEEDS_DISKS : 0;
    if (s->load.needs.hints.may_change) open |= NEEDS_MEMBERS & ~s->scenario.needs;
    return open ? open & script_rehearse_needs(s) : 0;
}

uint32_t script_refused_needs(const struct script *s) {
    return s->nemeses.refused;
}
