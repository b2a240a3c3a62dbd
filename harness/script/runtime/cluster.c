/* The functions with which the Lua library in nemesis/ acts on a cluster: begin and end faults, transfer leadership,
 * query status and members. Nodes are numbered from 1 in Lua and from 0 in C. The numbers after the last node stand for
 * the clients of each region. */
#include "harness/script/runtime/runtime.h"

static struct world *world_of(lua_State *L) {
    struct script *s = script_of(L);
    if (!s->world) script_fail(L, "there is no cluster while the scenario is being loaded; call this in a nemesis");
    return s->world;
}

/* Pops a list of endpoints, and returns their mask. */
static uint32_t pop_endpoint_mask(const struct fields *f, const char *field, uint32_t endpoints) {
    uint32_t mask = 0;
    lua_Integer count = (lua_Integer)lua_rawlen(f->L, -1);
    for (lua_Integer i = 1; i <= count; i++) {
        lua_rawgeti(f->L, -1, i);
        lua_Integer number = lua_tointeger(f->L, -1); /* 0 if it is not an integer */
        if (number < 1 || number > endpoints) fields_fail(f, field, "there is no node %s", text_of(f->L, -1));
        mask |= UINT32_C(1) << (number - 1);
        lua_pop(f->L, 1);
    }
    lua_pop(f->L, 1);
    return mask;
}

static void read_links(struct fields *f, struct fault_spec *spec, uint32_t endpoints) {
    lua_State *L = f->L;
    if (!fields_table(f, "links")) return;
    for (uint32_t from = 0; from < endpoints; from++) {
        if (lua_rawgeti(L, -1, from + 1) == LUA_TTABLE) {
            spec->links[from] = pop_endpoint_mask(f, "links", endpoints) & ~(UINT32_C(1) << from);
        } else {
            lua_pop(L, 1);
        }
    }
    lua_pop(L, 1);
}

uint32_t cluster_nodes_field(struct fields *f) {
    return fields_table(f, "nodes") ? pop_endpoint_mask(f, "nodes", script_of(f->L)->scenario.world.nodes) : 0;
}

static void read_text_field(struct fields *f, const char *field, char *out, size_t size) {
    const char *text;
    if (!fields_string(f, field, &text)) return;
    if (strlen(text) >= size) fields_fail(f, field, "%s must be shorter than %zu characters", field, size);
    memcpy(out, text, strlen(text) + 1);
}

/* Reads the field that a row of faults.def describes into spec, in the unit that fault.h defines. */
static void read_fault_field(struct fields *f, const struct fault_field *row, struct fault_spec *spec) {
    void *out = (char *)spec + row->offset;
    double number;
    int64_t whole;
    bool now = false;
    switch (row->unit) {
    case FAULT_TEXT: read_text_field(f, row->name, out, (size_t)row->high); break;
    case FAULT_SWITCH: fields_boolean(f, row->name, out); break;
    case FAULT_SHARE:
        if (fields_number(f, row->name, row->low, row->high, &number))
            *(uint32_t *)out = (uint32_t)(number * 1e6 + 0.5);
        break;
    case FAULT_SECONDS: fields_seconds(f, row->name, row->low, row->high, out); break;
    case FAULT_OFFSET:
        if (fields_number(f, row->name, row->low, row->high, &number)) seconds_to_ns(number, row->low, out);
        break;
    case FAULT_NODES:
        if (fields_table(f, row->name))
            *(uint32_t *)out = pop_endpoint_mask(f, row->name, script_of(f->L)->scenario.world.nodes);
        break;
    case FAULT_MOMENT:
        if (fields_boolean(f, row->name, &now)) *(uint64_t *)out = now;
        break;
    default:
        if (fields_integer(f, row->name, (int64_t)row->low, (int64_t)row->high, &whole))
            fault_field_set(row, spec, whole);
    }
}

static struct awaited_moment moment_of_caller(const struct script *s) {
    return s->nemeses.running ? s->nemeses.running->moment : (struct awaited_moment){0};
}

/* begin { kind =, name =, nodes = or links =, ... }: injects a fault, and returns its index in the history. */
static int core_begin_fault(lua_State *L) {
    static const char *const kinds[] = {
#define FAULT_KIND(constant, name, ...) name,
#include "nemesis/faults.def"
    };
    struct script *s = script_of(L);
    const struct world_config *w = &s->scenario.world;
    struct fault_request r = {{.slow_percent = 50, .preempt.hold_max_ns = 3 * NS_PER_MS},
                              "fault",
                              "",
                              FAULT_COLOUR_DEFAULT,
                              moment_of_caller(s)};
    struct fields f = fields_of(L, 1, "fault");
    size_t kind;
    world_of(L);
    fields_scan(&f);
    fields_string(&f, "name", &r.name);
    f.what = r.name;
    fields_string(&f, "detail", &r.detail);
    fields_string(&f, "colour", &r.colour);
    if (!fields_choice(&f, "kind", kinds, FAULT_KINDS, &kind))
        script_fail(L, "%s: the kind of fault is missing", r.name);
    r.spec.kind = (enum fault_kind)kind;
    r.spec.nodes = cluster_nodes_field(&f);
    read_links(&f, &r.spec, regions_endpoints(&w->regions, w->nodes));
    for (size_t i = 0; i < fault_fields_count && f.unread; i++) read_fault_field(&f, &fault_fields[i], &r.spec);
    fields_end(&f);
    struct error e;
    uint32_t fault;
    if (s->cluster->begin(s->cluster, r, &fault, &e)) script_fail(L, "%s: %s", r.name, e.text);
    lua_pushinteger(L, fault);
    return 1;
}

/* finish(id): ends a fault. Returns how often it had an effect, or nothing if it had ended already. */
static int core_finish_fault(lua_State *L) {
    struct script_cluster *c = script_of(L)->cluster;
    uint64_t affected;
    if (!c->end(c, (uint32_t)luaL_checkinteger(L, 1), &affected)) return 0;
    lua_pushinteger(L, (lua_Integer)affected);
    return 1;
}

static int core_leader(lua_State *L) {
    struct world *w = world_of(L);
    uint8_t leader = w->ops->leader(w);
    if (leader == NODE_NONE || w->non_members >> leader & 1) return 0;
    lua_pushinteger(L, leader + 1);
    return 1;
}

static int push_nodes_in_role(lua_State *L, enum role role) {
    struct world *w = world_of(L);
    uint32_t nodes = 0;
    for (uint8_t node = 0; node < script_of(L)->scenario.world.nodes; node++) {
        struct node_status status = w->ops->node_status(w, node);
        if (status.up && status.role == role) nodes |= UINT32_C(1) << node;
    }
    nodes_to_lua(L, nodes & ~w->non_members);
    return 1;
}

/* peers(): returns the running nodes of a leaderless protocol. */
static int core_peers(lua_State *L) {
    return push_nodes_in_role(L, ROLE_PEER);
}

/* leaders(): returns the live leaders of a target that has several, and nothing for other targets. */
static int core_leaders(lua_State *L) {
    return world_of(L)->several_leaders ? push_nodes_in_role(L, ROLE_LEADER) : 0;
}

static uint8_t node_argument(lua_State *L, int at) {
    lua_Integer node = lua_tointeger(L, at);
    uint32_t nodes = script_of(L)->scenario.world.nodes;
    if (lua_type(L, at) != LUA_TNUMBER || node < 1 || node > nodes) {
        script_fail(L, "there is no node %s; nodes are numbered from 1 to %u", text_of(L, at), nodes);
    }
    return (uint8_t)(node - 1);
}

/* transfer(to, is_fault): asks for node `to` to become leader. Returns whether the request was made. */
static int core_transfer_leadership(lua_State *L) {
    struct script *s = script_of(L);
    world_of(L);
    lua_pushboolean(L, s->cluster->transfer(s->cluster, node_argument(L, 1), lua_toboolean(L, 2), moment_of_caller(s)));
    return 1;
}

static int core_node_status(lua_State *L) {
    struct world *w = world_of(L);
    struct node_status status = w->ops->node_status(w, node_argument(L, 1));
    lua_createtable(L, 0, 8);
    set_boolean(L, "up", status.up);
    set_boolean(L, "dead", w->dead >> node_argument(L, 1) & 1);
    set_boolean(L, "paused", status.paused);
    if (status.kind) set_string(L, "kind", status.kind);
    if (status.up && status.role < ROLES) set_string(L, "role", history_role_names[status.role]);
    if (status.leader != NODE_NONE) set_integer(L, "leader", status.leader + 1);
    set_integer(L, "term", (lua_Integer)status.term);
    set_integer(L, "commit_index", (lua_Integer)status.commit_index);
    set_integer(L, "applied_index", (lua_Integer)status.applied_index);
    set_integer(L, "last_index", (lua_Integer)status.last_index);
    return 1;
}

/* change(id): returns the outcome and its reason, or nothing while the change is pending. */
static int core_change(lua_State *L) {
    const struct script_cluster *c = script_of(L)->cluster;
    lua_Integer fault = luaL_checkinteger(L, 1);
    enum change_outcome outcome = OUTCOME_REFUSED;
    const char *reason = "--without skips it";
    bool known = c->membership && membership_outcome(c->membership, (uint32_t)fault, &outcome, &reason);
    if (!known && !c->skips_changes) script_fail(L, "this fault is not a change of the members");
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
    if (s->cluster && s->cluster->membership) p = membership_places(s->cluster->membership);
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

void cluster_open_core(lua_State *L) {
    static const luaL_Reg functions[] = {{"begin", core_begin_fault},
                                         {"finish", core_finish_fault},
                                         {"leader", core_leader},
                                         {"transfer", core_transfer_leadership},
                                         {"status", core_node_status},
                                         {"peers", core_peers},
                                         {"leaders", core_leaders},
                                         {"change", core_change},
                                         {"members", core_members},
                                         {"fixed", core_fixed},
                                         {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
    lua_createtable(L, 0, FAULT_KINDS); /* core.colours maps each fault kind to its colour */
    for (size_t i = 0; i < FAULT_KINDS; i++) set_string(L, fault_kinds[i].name, fault_kinds[i].colour);
    lua_setfield(L, -2, "colours");
}
