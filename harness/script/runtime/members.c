/* The functions with which the Lua library in nemesis/ changes and reads the members of a cluster. */
#include "harness/script/runtime/runtime.h"

struct membership *script_membership(const struct script *s) {
    return s->membership;
}

void members_start(struct script *s) {
    const struct world_config *c = &s->scenario.world;
    if (!s->membership && s->world->membership)
        s->membership = membership_new(s->world, c->nodes, c->spares, SCRIPT_TAG | MEMBERS_TAG);
}

void members_prepare_change(lua_State *L, const char *name, const struct change_condition *wanted) {
    struct script *s = script_of(L);
    uint32_t places = s->scenario.world.nodes;
    if (wanted->via > places)
        script_fail(L, "%s: via: there is no node %u; nodes are numbered from 1 to %u", name, wanted->via, places);
    members_start(s);
    if (!s->membership) script_fail(L, "%s: this target has a fixed membership", name);
}

/* change(id): returns the outcome and its reason, or nothing while the change is pending. */
static int core_change(lua_State *L) {
    const struct script *s = script_of(L);
    lua_Integer fault = luaL_checkinteger(L, 1);
    enum change_outcome outcome = OUTCOME_REFUSED;
    const char *reason = "--without skips it";
    bool known = s->membership && membership_outcome(s->membership, (uint32_t)fault, &outcome, &reason);
    if (!known && !s->leave_out.has && !(s->without >> FAULT_MEMBERS & 1))
        script_fail(L, "this fault is not a change of the members");
    if (outcome == OUTCOME_PENDING) return 0;
    lua_pushstring(L, change_outcome_names[outcome]);
    lua_pushstring(L, reason);
    return 2;
}

static void set_nodes(lua_State *L, const char *field, uint32_t mask) {
    nodes_to_lua(L, mask);
    lua_setfield(L, -2, field);
}

/* members(): returns the lists of struct places. */
static int core_members(lua_State *L) {
    const struct script *s = script_of(L);
    const struct world_config *c = &s->scenario.world;
    struct places p = {.voters = first_nodes(c->nodes - c->spares), .dead = s->world ? s->world->dead : 0};
    p.vacant = first_nodes(c->nodes) & ~p.voters;
    if (s->membership) p = membership_places(s->membership);
    lua_createtable(L, 0, 6);
    set_nodes(L, "voters", p.voters);
    set_nodes(L, "outgoing", p.outgoing);
    set_nodes(L, "learners", p.learners);
    set_nodes(L, "vacant", p.vacant);
    set_nodes(L, "running", p.running);
    set_nodes(L, "dead", p.dead);
    return 1;
}

/* fixed(): returns whether the target cannot change its members. */
static int core_fixed(lua_State *L) {
    const struct script *s = script_of(L);
    lua_pushboolean(L, s->world && !s->world->membership);
    return 1;
}

void members_open_core(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"change", core_change}, {"members", core_members}, {"fixed", core_fixed}, {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
}
