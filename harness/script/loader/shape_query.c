/* Tells a draw what the target's declared shape promises, so that it tests only that. */
#include "harness/script/loader/loader.h"

#include "targets/runtime/schema/shape_field.h"
#include "targets/target.h"

static void push_promises(lua_State *L, const struct target *t, const struct shape *shape, uint32_t nodes) {
    struct quorums q = quorums_of_target(shape, &t->services, nodes, target_byzantine_max(t, nodes));
    bool needs_others = true;
    for (uint32_t node = 0; node < nodes; node++) {
        needs_others &= !quorums_can_serve(&q, first_nodes(nodes), 1u << node);
        for (uint32_t i = 0; i < q.count; i++) needs_others &= !quorum_is_met(q.list[i], 1u << node);
    }

    uint32_t spare = 0;
    while (!q.count && quorums_can_serve(&q, first_nodes(nodes), first_nodes(nodes - spare - 1))) spare++;

    lua_newtable(L);
    set_boolean(L, "is_declared", shape->count > 0);
    set_boolean(L, "replaces_any", !quorums_indispensable(&q, first_nodes(nodes)));
    set_boolean(L, "needs_others", needs_others);
    set_boolean(L, "has_no_leader", shape_has_no_leader(shape));
    lua_pushinteger(L, spare);
    lua_setfield(L, -2, "spare");
    uint64_t assumed_ns = shape_assumed_failover_ns(shape, t->file);
    if (!assumed_ns) return;
    lua_pushnumber(L, ns_to_seconds(assumed_ns));
    lua_setfield(L, -2, "assumed_failover");
}

/* core.shape_of(nodes) describes a cluster of this size, with the settings of the last use_settings():
 *
 *   is_declared       the target file has a `shape`; otherwise the rest describes a plain quorum of all nodes
 *   replaces_any      the others can serve without any one node
 *   needs_others      no node is a quorum by itself
 *   has_no_leader     the shape says so
 *   spare             how many nodes lie outside a quorum, if all nodes are alike; otherwise 0
 *   assumed_failover  the seconds that harrow allows, if the file has no `failover` */
static int describe_shape(lua_State *L) {
    const struct script_options *o = load_options(L, "drawn_scenario");
    const struct target *t = script_of(L)->scenario.target ? script_of(L)->scenario.target : o->given_target;
    lua_Integer nodes = luaL_checkinteger(L, 1);
    if (!t || nodes < 1 || nodes > MEMBERS_MAX) return 0;

    struct declared_shape declared = {};
    struct error e;
    int failed = declared_shape_open(&declared, t->file, t->spec, (uint32_t)nodes, 0, &e);
    struct shape shape = declared.shape;
    declared_shape_close(&declared);
    if (failed) return 0; /* the run reports the error */
    push_promises(L, t, &shape, (uint32_t)nodes);
    return 1;
}

const luaL_Reg shape_query_core[] = {{"shape_of", describe_shape}, {nullptr, nullptr}};
