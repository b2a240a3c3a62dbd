/* The functions with which the Lua library in nemesis/ acts on a cluster: begin and end faults, transfer leadership,
 * query status. Nodes are numbered from 1 in Lua and from 0 in C. The numbers after the last node stand for the
 * clients of each region. */
#include "harness/script/runtime/runtime.h"

#define TRANSFER_TIMEOUT_NS (2 * NS_PER_S) /* a transfer must take effect within this time plus an election timeout */
#define DEFAULT_COLOUR "#888888"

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
    const char *text = "";
    fields_string(f, field, &text);
    if (strlen(text) >= size) fields_fail(f, field, "%s must be shorter than %zu characters", field, size);
    memcpy(out, text, strlen(text) + 1);
}

/* Appends an event to the journal, if there is a journal, and returns the event's index. */
static size_t append_journal_event(struct script *s, const struct fault_spec *spec, bool transfer) {
    struct journal *j = s->journal;
    const struct nemesis *n = s->running;
    if (!j) return 0;
    ARRAY_ROOM(j->events, j->count, j->capacity);
    struct journal_event *e = &j->events[j->count];
    *e = (struct journal_event){*spec, transfer, .at_ns = world_now_ns(s->world), .lasts_ns = UINT64_MAX};
    if (n && n->moment) {
        snprintf(e->moment, sizeof e->moment, "%s", n->moment);
        e->moment_node = n->moment_node;
        e->waited_ns = e->at_ns - n->waiting_since_ns;
        e->at_ns = n->waiting_since_ns;
    }
    return j->count++;
}

/* Reads the field that a row of faults.def describes into spec, in the unit that fault.h defines. */
static void read_fault_field(struct fields *f, const struct fault_field *row, struct fault_spec *spec) {
    void *out = (char *)spec + row->offset;
    double number;
    int64_t whole;
    bool now = false;
    switch (row->unit) {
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

static void describe_fault(struct fault_record *f, const struct fault_spec *spec, const struct fault_scope *scope) {
    _Static_assert(sizeof f->links == sizeof scope->links, "a record has room for all links");
    struct buffer text = {0};
    f->nodes = scope->nodes;
    memcpy(f->links, scope->links, sizeof f->links);
    fault_parameters_print(spec, &text);
    size_t room = sizeof f->parameters - sizeof "...";
    if (text.size)
        snprintf(f->parameters, sizeof f->parameters, "%.*s%s", (int)room, text.data, text.size > room ? "..." : "");
    buffer_free(&text);
}

/* `spec` is NULL for a transfer, and for a fault that was left out. */
static uint32_t record_fault(struct script *s, const char *name, const char *detail, const char *colour,
                             const struct fault_spec *spec) {
    uint32_t record = history_fault_start(s->history, world_now_ns(s->world), name, detail, colour);
    ARRAY_ROOM(s->scopes, record, s->scopes_capacity);
    s->scopes[record] = spec ? fault_scope_of(spec) : (struct fault_scope){0};
    if (spec && s->history->keeps_tries) describe_fault(&s->history->faults[record], spec, &s->scopes[record]);
    return record;
}

const struct fault_scope *script_fault_scopes(const struct script *s) {
    return s->scopes;
}

static void update_partition_sides(struct script *s) {
    uint32_t nodes = s->scenario.world.nodes, cut[RUN_NODES_MAX] = {0}, sides[RUN_NODES_MAX];
    if (!s->scenario.world.clients_stay_on_side && !s->membership) return;
    for (size_t i = 0; i < s->faults_count; i++) {
        const struct fault_scope *scope = &s->scopes[s->faults[i].record];
        for (uint32_t node = 0; node < nodes && scope->cuts; node++) cut[node] |= scope->links[node];
    }
    if (s->membership) membership_set_cuts(s->membership, cut);
    if (!s->scenario.world.clients_stay_on_side) return;
    EACH_PLACE(node, s->world->non_members) cut[node] = UINT32_MAX; /* they do not connect two sides */
    sides_of(nodes, cut, sides);
    for (uint32_t node = 0; node < nodes; node++)
        s->world->other_sides[node] = s->world->non_members >> node & 1 ? 0 : ~sides[node] & ~s->world->non_members;
}

/* A change is not among the active faults: it ends by itself, and cannot be lifted. */
static int begin_change(lua_State *L, const struct fault_spec *spec, const char *name, const char *detail,
                        const char *colour) {
    struct script *s = script_of(L);
    char what[MEMBERS_TEXT_MAX];
    members_prepare_change(L, name, &spec->change);
    update_partition_sides(s);
    uint32_t record = record_fault(s, name, *detail ? detail : change_text(&spec->change, what), colour, spec);
    append_journal_event(s, spec, false);
    membership_begin(s->membership, &spec->change, record);
    lua_pushinteger(L, record);
    return 1;
}

/* With changes of the members, a scenario cannot know which nodes it may destroy. So this is not an error. */
static bool would_destroy_quorum(const struct script *s, const struct fault_spec *spec, const char *name) {
    if (spec->kind != FAULT_KILL || !spec->kill.forever || !spec->nodes || !s->membership) return false;
    if (membership_may_destroy(s->membership, spec->nodes)) return false;
    world_no_effect(s->world, (uint8_t)__builtin_ctz(spec->nodes), name,
                    "only a minority of the voters can be killed permanently");
    return true;
}

/* Nodes that forget their state in a crash tolerate only a minority that is down or recovering. Takes the nodes beyond
 * that out of a crash, and returns whether there were any. */
static bool spare_majority(struct script *s, struct fault_spec *spec) {
    if (!s->forgets || (spec->kind != FAULT_KILL && spec->kind != FAULT_POWER)) return false;
    uint32_t nodes = s->scenario.world.nodes, tolerated = (nodes - 1) / 2, failed = 0, wanted = spec->nodes;
    for (uint8_t node = 0; node < nodes; node++) {
        struct node_status status = s->world->ops->node_status(s->world, node);
        if (!status.up || status.recovering) failed |= 1u << node;
    }
    for (size_t i = 0; i < s->faults_count; i++) failed |= s->faults[i].crashed; /* they may still be shutting down */
    for (uint32_t i = 0; i < nodes; i++) {
        uint32_t node = (i + s->spared.faults) % nodes; /* not always the same nodes */
        if (!(wanted >> node & 1)) continue;
        if ((uint32_t)__builtin_popcount(failed | 1u << node) <= tolerated)
            failed |= 1u << node;
        else
            spec->nodes &= ~(1u << node);
    }
    s->spared.faults += spec->nodes != wanted;
    s->spared.too_wide |= (uint32_t)__builtin_popcount(wanted) > tolerated;
    return spec->nodes != wanted;
}

static const char *node_names(uint32_t nodes, char *out, size_t size) {
    size_t used = 0;
    EACH_PLACE(node, nodes) used += (size_t)snprintf(out + used, size - used, "%sn%u", used ? " " : "", node + 1u);
    return used ? out : "no node";
}

struct spared_nodes script_spared(const struct script *s) {
    return s->spared;
}

/* begin { kind =, name =, nodes = or links =, ... }: injects a fault, and returns its index in the history. */
static int core_begin_fault(lua_State *L) {
    static const char *const kinds[] = {
#define FAULT_KIND(constant, name, ...) name,
#include "nemesis/faults.def"
    };
    struct script *s = script_of(L);
    struct world *w = world_of(L);
    uint32_t nodes = s->scenario.world.nodes;
    struct fault_spec spec = {.slow_percent = 50, .preempt.hold_max_ns = 3 * NS_PER_MS};
    const char *name = "fault", *detail = "", *colour = DEFAULT_COLOUR;
    struct fields f = fields_of(L, 1, "fault");
    size_t kind = FAULT_KINDS;
    fields_scan(&f);
    fields_string(&f, "name", &name);
    f.what = name;
    fields_string(&f, "detail", &detail);
    fields_string(&f, "colour", &colour);
    if (!fields_choice(&f, "kind", kinds, FAULT_KINDS, &kind)) script_fail(L, "%s: the kind of fault is missing", name);
    spec.kind = (enum fault_kind)kind;
    spec.nodes = cluster_nodes_field(&f);
    read_links(&f, &spec, regions_endpoints(&s->scenario.world.regions, nodes));
    read_text_field(&f, "filter", spec.filter, sizeof spec.filter);
    read_text_field(&f, "message", spec.message, sizeof spec.message);
    read_text_field(&f, "program", spec.program, sizeof spec.program);
    read_text_field(&f, "settings", spec.settings, sizeof spec.settings);
    fields_count(&f, "nth", 1, UINT32_MAX, &spec.nth);
    fields_boolean(&f, "corrupt_regardless", &spec.corrupt_regardless);
    for (size_t i = 0; i < fault_fields_count && f.unread; i++) read_fault_field(&f, &fault_fields[i], &spec);
    fields_end(&f);
    ARRAY_ROOM(s->faults, s->faults_count, s->faults_capacity);
    struct error e = {""};
    char names[4 * RUN_NODES_MAX + 1];
    bool unwanted =
        s->without >> kind & 1 || (s->leave_out.has && s->leave_out.has(s->leave_out.ctx, s->history->faults_count));
    bool spared = !unwanted && spare_majority(s, &spec);
    if (spared) detail = node_names(spec.nodes, names, sizeof names);
    bool left_out = unwanted || (spared && !spec.nodes) || would_destroy_quorum(s, &spec, name);
    if (spec.kind == FAULT_MEMBERS && !left_out) return begin_change(L, &spec, name, detail, colour);
    uint32_t id = left_out ? 0 : w->ops->fault_begin(w, &spec, &e);
    if (!id && !left_out) script_fail(L, "%s: %s", name, e.text);
    uint64_t delay_ns = spec.link.delay_ns + spec.disk.sync_stall_ns + spec.disk.io_delay_ns;
    if (id && delay_ns > s->scenario.longest_delay_ns) s->scenario.longest_delay_ns = delay_ns;
    uint32_t record = record_fault(s, name, detail, colour, id ? &spec : NULL);
    s->faults[s->faults_count++] = (struct active_fault){id, record, id ? append_journal_event(s, &spec, false) : 0};
    if (id && (spec.kind == FAULT_KILL || spec.kind == FAULT_POWER))
        s->faults[s->faults_count - 1].crashed = spec.nodes;
    if (id) exits_add_cause(s, &spec, record);
    if (id && spec.kind == FAULT_KILL && spec.kill.forever) w->dead |= spec.nodes & ~w->vacant;
    if (id && spec.crash.restore_from) w->restores++;
    update_partition_sides(s);
    if (spec.kind == FAULT_MEMBERS) cluster_end_fault(s, s->faults_count - 1);
    lua_pushinteger(L, record);
    return 1;
}

uint64_t cluster_end_fault(struct script *s, size_t at) {
    struct active_fault fault = s->faults[at];
    memmove(&s->faults[at], &s->faults[at + 1], (--s->faults_count - at) * sizeof *s->faults);
    struct fault_evidence evidence = {0};
    if (fault.world_id) evidence = s->world->ops->fault_end(s->world, fault.world_id);
    if (s->journal && fault.world_id && !s->ended) {
        struct journal_event *event = &s->journal->events[fault.event];
        event->lasts_ns = world_now_ns(s->world) - event->at_ns - event->waited_ns;
    }
    history_fault_end(s->history, fault.record, world_now_ns(s->world), evidence.affected, evidence.offered);
    update_partition_sides(s);
    return evidence.affected;
}

static int core_finish_fault(lua_State *L) {
    struct script *s = script_of(L);
    lua_Integer record = luaL_checkinteger(L, 1);
    for (size_t i = 0; i < s->faults_count; i++) {
        if (s->faults[i].record != record) continue;
        lua_pushinteger(L, (lua_Integer)cluster_end_fault(s, i));
        return 1;
    }
    return 0;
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
    struct world *w = world_of(L);
    uint8_t to = node_argument(L, 1), from = w->ops->leader(w);
    bool asked = w->ops->transfer && w->ops->transfer(w, to);
    if (asked) append_journal_event(s, &(struct fault_spec){.kind = FAULT_KINDS, .nodes = 1u << to}, true);
    if (asked && from != to && lua_toboolean(L, 2)) {
        s->transfer.from = from;
        s->transfer.to = to;
        s->transfer.until_ns = world_now_ns(w) + TRANSFER_TIMEOUT_NS + s->scenario.world.election_timeout_ns;
    }
    lua_pushboolean(L, asked);
    return 1;
}

void script_watch_transfer(struct script *s) {
    char detail[16];
    if (!s->transfer.until_ns) return;
    uint64_t now_ns = world_now_ns(s->world);
    if (now_ns > s->transfer.until_ns || s->ended || s->world->ops->leader(s->world) != s->transfer.to) return;
    s->transfer.until_ns = 0;
    snprintf(detail, sizeof detail, "n%u -> n%u", s->transfer.from + 1u, s->transfer.to + 1u);
    uint32_t record = record_fault(s, "transfer", detail, DEFAULT_COLOUR, NULL);
    history_fault_end(s->history, record, world_now_ns(s->world), 1, 1);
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

void cluster_open_core(lua_State *L) {
    static const luaL_Reg functions[] = {{"begin", core_begin_fault},  {"finish", core_finish_fault},
                                         {"leader", core_leader},      {"transfer", core_transfer_leadership},
                                         {"status", core_node_status}, {"peers", core_peers},
                                         {"leaders", core_leaders},    {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
    lua_createtable(L, 0, FAULT_KINDS); /* core.colours maps each fault kind to its colour */
    for (size_t i = 0; i < FAULT_KINDS; i++) set_string(L, fault_kinds[i].name, fault_kinds[i].colour);
    lua_setfield(L, -2, "colours");
}
