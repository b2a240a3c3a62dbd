/* The table `core`, through which the Lua library in nemesis/ acts on a cluster: it begins and ends faults, transfers
 * leadership, and reads status and members. The helpers that every fault calls are in C as well, because counting
 * instructions makes Lua several times slower.
 *
 * Nodes are numbered from 1 in Lua and from 0 in C. The numbers after the last node stand for the clients of each
 * region. */
#include "harness/script/runtime/runtime.h"

#include "base/cluster/service_sets.h"
#include "base/json.h"
#include "base/lua/inherit.h"
#include "reports/render.h"
#include "targets/protocols/layout.h"
#include "targets/runtime/target_file.h"
#include "targets/target.h"

static const char nil_hint[] =
    "cluster:leader() is nil while there is no leader, and cluster:await_leader() waits for one";

static lua_Integer list_size(lua_State *L, int list) {
    luaL_checktype(L, list, LUA_TTABLE);
    lua_Unsigned size = lua_rawlen(L, list);
    script_charge(L, size);
    return (lua_Integer)size;
}

/* Whether the list contains the value at the top. */
static bool list_contains_top(lua_State *L, int list) {
    bool found = false;
    for (lua_Integer i = list_size(L, list); i > 0 && !found; i--, lua_pop(L, 1)) {
        lua_rawgeti(L, list, i);
        found = lua_rawequal(L, -1, -2);
    }
    return found;
}

/* contains(list, value): returns whether the value is in the list. */
static int core_list_contains(lua_State *L) {
    lua_settop(L, 2);
    lua_pushboolean(L, list_contains_top(L, 1));
    return 1;
}

/* without(list, out): returns the elements other than `out`, which is a list, one value, or nil. */
static int core_list_without(lua_State *L) {
    lua_settop(L, 2);
    lua_Integer size = list_size(L, 1), kept = 0;
    bool many = lua_istable(L, 2);
    lua_createtable(L, size < NODES_MAX ? (int)size : NODES_MAX, 0);
    for (lua_Integer i = 1; i <= size; i++) {
        lua_rawgeti(L, 1, i);
        if (many ? list_contains_top(L, 2) : lua_rawequal(L, 2, -1))
            lua_pop(L, 1);
        else
            lua_rawseti(L, 3, ++kept);
    }
    return 1;
}

/* words(text): returns the list of the words between its spaces. string.gmatch takes several times as long. */
static int core_words(lua_State *L) {
    const char *at = luaL_checkstring(L, 1);
    lua_createtable(L, 4, 0);
    for (size_t size; at += strspn(at, " "), (size = strcspn(at, " ")) > 0; at += size) {
        lua_pushlstring(L, at, size);
        append_top(L);
    }
    return 1;
}

/* Returns the target if it has services, or else NULL. */
static const struct target *application_of(lua_State *L) {
    const struct script *s = script_of(L);
    const struct target *t = s->scenario.target || s->loaded ? s->scenario.target : s->load.options->given_target;
    return t && t->services.count ? t : nullptr;
}

/* services(): returns { name =, nodes =, once =, spared =, suite =, has_leader =, has_shards =, is_member =,
 * stop_grace =, movable =, pod = } for each service, or nil without any. */
static int core_services(lua_State *L) {
    const struct target *t = application_of(L);
    lua_pushnil(L);
    if (!t) return 1;
    lua_newtable(L);
    for (uint32_t i = 0; i < t->services.count; i++) {
        const struct service *s = &t->services.list[i];
        lua_newtable(L);
        set_string(L, "name", s->name);
        set_nodes(L, "nodes", s->nodes);
        set_boolean(L, "once", s->once);
        set_boolean(L, "spared", s->spared);
        set_boolean(L, "suite", s->is_suite);
        set_boolean(L, "movable", t->movable & s->nodes);
        script_describe_pod(L, &third_party_service(t->file, i)->pod);
        lua_pushnumber(L, ns_to_seconds(third_party_service(t->file, i)->stop_grace_ns));
        lua_setfield(L, -2, "stop_grace");
        set_boolean(L, "has_leader", s->has_leader);
        set_boolean(L, "is_member", services_separate_members(&t->services) & s->nodes);
        set_boolean(L, "has_shards", target_supports(&t->of_service[i], "leaders"));
        append_top(L);
    }
    return 1;
}

/* names(nodes): returns the names of the nodes as one string, such as "n1 n3" or "db app-2". */
static int core_node_names(lua_State *L) {
    const struct target *t = application_of(L);
    char text[NODES_MAX * sizeof(struct node_label)], *end = text;
    lua_Integer size = list_size(L, 1);
    for (lua_Integer i = 1; i <= size; i++, lua_pop(L, 1)) {
        lua_rawgeti(L, 1, i);
        lua_Integer node = lua_tointeger(L, -1);
        if (i > NODES_MAX || node < 1 || node > NODES_MAX) script_fail(L, "there is no node %s", text_of(L, -1));
        uint32_t index = (uint32_t)node - 1;
        bool is_client = t && !service_of_node(&t->services, index);
        if (i > 1) *end++ = ' ';
        end = stpcpy(end, is_client ? "clients" : services_node_name(t ? &t->services : nullptr, index).text);
    }
    lua_pushlstring(L, text, (size_t)(end - text));
    return 1;
}

enum { GUARD_FUNCTION = 1, GUARD_FALLBACK, GUARD_ARGUMENTS_MAX, GUARD_OWNER, GUARD_CLASS };

static bool has_expected_arguments(lua_State *L, int arguments) {
    if (arguments > lua_tointeger(L, lua_upvalueindex(GUARD_ARGUMENTS_MAX))) return false;
    if (lua_isnil(L, lua_upvalueindex(GUARD_CLASS))) return !lua_rawequal(L, 1, lua_upvalueindex(GUARD_OWNER));
    if (!lua_getmetatable(L, 1)) return false;
    bool is_instance = lua_rawequal(L, -1, lua_upvalueindex(GUARD_CLASS));
    lua_pop(L, 1);
    return is_instance;
}

static int return_all_results(lua_State *L, int status, lua_KContext context) {
    return lua_gettop(L);
}

/* Whether a nemesis of the scenario, not the library, passes nil to the running function. */
static bool scenario_passes_nil(lua_State *L, int arguments) {
    const struct script *s = script_of(L);
    lua_Debug caller;
    while (arguments > 0 && !lua_isnil(L, arguments)) arguments--;
    if (arguments == 0 || !s->nemeses.running || !lua_getstack(L, 1, &caller)) return false;
    lua_getinfo(L, "S", &caller);
    return script_owns_source(s, caller.source); /* or pcall */
}

static int call_guarded(lua_State *L) {
    int arguments = lua_gettop(L);
    bool usual = has_expected_arguments(L, arguments) && !scenario_passes_nil(L, arguments);
    lua_pushvalue(L, lua_upvalueindex(usual ? GUARD_FUNCTION : GUARD_FALLBACK));
    lua_insert(L, 1);
    lua_callk(L, arguments, LUA_MULTRET, 0, return_all_results);
    return lua_gettop(L);
}

/* guarded(f, fallback, count, owner, class): wraps f. The wrapper calls `fallback` instead if there are more than
 * `count` arguments, or the first is not an instance of `class`. If `class` is nil, the first must not be `owner`.
 * It also does so if a nemesis passes nil. */
static int core_guard_function(lua_State *L) {
    lua_settop(L, GUARD_CLASS);
    lua_pushcclosure(L, call_guarded, GUARD_CLASS);
    return 1;
}

/* long_wait(from, to, counted, limit, of_one_client): records the wait for which the running check fails, in seconds.
 * The times are only for reports. The result gets no period, because outside causes would then be judged by it. */
static int core_long_wait(lua_State *L) {
    assert(script_of(L)->checked_history);
    struct check_result *out = script_of(L)->check_result;
    double counted = luaL_checknumber(L, 3);
    out->from_ns = (uint64_t)(1e9 * luaL_checknumber(L, 1));
    out->to_ns = (uint64_t)(1e9 * luaL_checknumber(L, 2));
    out->measured = (struct measurement){"seconds", counted, counted, luaL_checknumber(L, 4)};
    out->awaited = lua_toboolean(L, 5) ? AWAITED_CLIENT : AWAITED_UNSPECIFIED;
    return 0;
}

/* client_name(process): returns the name that results give to a process of the history that is being checked. */
static int core_client_name(lua_State *L) {
    const struct history *h = script_of(L)->checked_history;
    assert(h);
    lua_pushstring(L, client_name(h, (uint32_t)luaL_checkinteger(L, 1)).text);
    return 1;
}

/* first_process(process): returns the first process of the same client. Each unknown outcome begins a new one. */
static int core_first_process(lua_State *L) {
    const struct history *h = script_of(L)->checked_history;
    assert(h);
    lua_Integer process = luaL_checkinteger(L, 1);
    lua_pushinteger(L, h->clients ? process % h->clients : process);
    return 1;
}

/* of_service(check): marks a check as one of availability, not of safety, and returns it. */
static int core_mark_of_service(lua_State *L) {
    struct scenario_check *check = luaL_checkudata(L, 1, CHECK_TYPE);
    check->of_service = true;
    return 1;
}

/* fail(message, value?, field?): raises an error at the line of the value's field, or else of the value, or else at the
 * line of the scenario that is running. */
static int core_fail(lua_State *L) {
    lua_settop(L, 3);
    bool has_field = lua_type(L, 3) == LUA_TSTRING;
    struct script_place at = has_field ? script_field_place(L, 2, lua_tostring(L, 3)) : origin_of_value(L, 2);
    script_fail_in(L, at, "%s", text_of(L, 1));
}

/* import(file): returns the table that another library file returns. */
static int core_import(lua_State *L) {
    modules_push(L, luaL_checkstring(L, 1));
    return 1;
}

/* nearest(word, list): returns the most similar name in the list, or nil. */
static int core_nearest_name(lua_State *L) {
    const char *word = luaL_checkstring(L, 1);
    size_t size = (size_t)list_size(L, 2), count = 0;
    const char **names = lua_newuserdatauv(L, size * sizeof *names, 0);
    for (; count < size && lua_rawgeti(L, 2, (lua_Integer)count + 1) == LUA_TSTRING; lua_pop(L, 1))
        names[count++] = lua_tostring(L, -1);
    lua_pushstring(L, nearest_name(word, names, count));
    return 1;
}

/* functions_about(name): returns a text that lists the functions which the help finds for these words; or nil. */
static int core_functions_about(lua_State *L) {
    json_t *name = json_text(luaL_checkstring(L, 1)), *found = render_list("api.search.functions", name);
    char text[256] = "";
    for (size_t i = 0; i < json_array_size(found); i++)
        string_append(text, sizeof text, "%s%s", i ? " or " : "", json_string_value(json_array_get(found, i)));
    json_decref(name);
    json_decref(found);
    lua_pushstring(L, *text ? text : nullptr);
    return 1;
}

/* parameters(f): returns the names of the parameters that a Lua function takes. */
static int core_parameter_names(lua_State *L) {
    const char *name;
    luaL_checktype(L, 1, LUA_TFUNCTION);
    lua_settop(L, 1);
    lua_newtable(L);
    lua_insert(L, 1);
    for (int i = 1; (name = lua_getlocal(L, nullptr, i)) != nullptr; i++) {
        lua_pushstring(L, name);
        lua_rawseti(L, 1, i);
    }
    lua_settop(L, 1);
    return 1;
}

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
        if (number > endpoints) needs_note_unknown_node(f->L, number);
        if (number < 1 || number > endpoints) fields_fail(f, field, "there is no node %s", text_of(f->L, -1));
        mask |= UINT32_C(1) << (number - 1);
        lua_pop(f->L, 1);
    }
    lua_pop(f->L, 1);
    return mask;
}

static bool read_links(struct fields *f, struct fault_spec *spec, uint32_t endpoints) {
    lua_State *L = f->L;
    if (!fields_table(f, "links")) return false;
    for (uint32_t from = 0; from < endpoints; from++) {
        if (lua_rawgeti(L, -1, from + 1) == LUA_TTABLE) {
            spec->links[from] = pop_endpoint_mask(f, "links", endpoints) & ~(UINT32_C(1) << from);
        } else {
            lua_pop(L, 1);
        }
    }
    lua_pop(L, 1);
    return true;
}

uint32_t core_nodes_field(struct fields *f) {
    return fields_table(f, "nodes") ? pop_endpoint_mask(f, "nodes", script_of(f->L)->scenario.world.nodes) : 0;
}

static void read_text_field(struct fields *f, const char *field, char *out, size_t size) {
    const char *text;
    if (!fields_string(f, field, &text)) return;
    if (strlen(text) >= size) fields_fail(f, field, "%s must be shorter than %zu characters", field, size);
    memcpy(out, text, strlen(text) + 1);
}

/* Whether the field is the delay of a disk that hangs, such as math.huge. If so, it counts as read. */
static bool is_hang(struct fields *f, const char *field) {
    int top = lua_gettop(f->L);
    bool hangs = lua_getfield(f->L, f->table, field) == LUA_TNUMBER &&
                 lua_tonumber(f->L, -1) >= ns_to_seconds(DISK_HANG_NS) && fields_any(f, field);
    lua_settop(f->L, top);
    return hangs;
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
    case FAULT_SECONDS:
        if (row->kinds >> FAULT_DISK & 1 && is_hang(f, row->name))
            *(uint64_t *)out = DISK_HANG_NS;
        else
            fields_seconds(f, row->name, row->low, row->high, out);
        break;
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
    return s->nemeses.running ? s->nemeses.running->moment : (struct awaited_moment){};
}

/* Adds a note, once for each place in the scenario. It is for mistakes that the run survives. `hint` follows
 * only the first message that has it. */
static void warn(lua_State *L, enum note_kind kind, const char *message, const char *hint) {
    struct notes *all = &script_of(L)->nemeses.notes;
    struct script_place at = script_place(script_of(L), L);
    struct error text;
    char line[16] = "";
    if (at.line) snprintf(line, sizeof line, ":%d", at.line);
    error_set(&text, "%s%s: %s", at.file, line, message);
    for (size_t i = 0; i < all->count; i++) {
        if (strstr(all->items[i].text, at.line ? text.text : message)) return;
        if (strstr(all->items[i].text, hint)) hint = "";
    }
    notes_printf(all, kind, "%s%s%s", text.text, *hint ? "; " : "", hint);
}

/* warn(message, hint) */
static int core_warn(lua_State *L) {
    warn(L, NOTE_SCENARIO_MISTAKE, luaL_checkstring(L, 1), luaL_checkstring(L, 2));
    return 0;
}

/* fallback(text, nodes?, kind?, among?): tells the `faults` check what harrow has guessed, or could not do. */
static int core_fallback(lua_State *L) {
    static const char *const kinds[] = {[FALLBACK_NOTE] = "note",       [FALLBACK_NO_LEADER] = "no leader",
                                        [FALLBACK_BLIND] = "blind",     [FALLBACK_ELECTION] = "election",
                                        [FALLBACK_OMITTED] = "omitted", nullptr};
    struct script *s = script_of(L);
    struct fallback fallback = {luaL_checkstring(L, 1), .kind = (uint8_t)luaL_checkoption(L, 3, "note", kinds)};
    lua_settop(L, 4);
    if (lua_istable(L, 4)) fallback.among = pop_endpoint_mask(&(struct fields){.L = L}, "nodes", NODES_MAX);
    lua_settop(L, 2);
    if (lua_istable(L, 2)) fallback.nodes = pop_endpoint_mask(&(struct fields){.L = L}, "nodes", NODES_MAX);
    script_note_fallback(s, fallback);
    return 0;
}

/* loads_own(): returns whether harrow is loading a scenario that the user can change. */
static int core_loads_own(lua_State *L) {
    lua_pushboolean(L, !script_of(L)->loaded && !script_of(L)->built_in);
    return 1;
}

/* may_be_nil(option): returns whether the text of the scenario may give nil for `nodes`, `from` or `to`. */
static int core_may_be_nil(lua_State *L) {
    lua_pushboolean(L, script_of(L)->load.nil_options >> luaL_checkoption(L, 1, nullptr, source_node_options) & 1);
    return 1;
}

static int core_warn_of_nil(lua_State *L) {
    warn(L, NOTE_SCENARIO_IGNORED, luaL_checkstring(L, 1), nil_hint);
    return 0;
}

static void warn_of_ignored_field(const struct fields *f, enum fault_kind kind, const char *field) {
    struct error e;
    error_set(&e, "%s: harrow ignores the field '%s', which a %s fault does not have", f->what, field,
              fault_kinds[kind].name);
    warn(f->L, NOTE_SCENARIO_IGNORED, e.text, "");
}

const struct notes *script_notes(const struct script *s) {
    return &s->nemeses.notes;
}

/* begin({ kind =, name =, nodes = or links =, ... }, predecessor): injects a fault, and returns its index in the
 * history. The optional `predecessor` is the index of the fault from which it takes over. */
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
                              moment_of_caller(s),
                              .takes_over = lua_isinteger(L, 2),
                              .predecessor = (uint32_t)lua_tointeger(L, 2)};
    struct fields f = fields_of(L, 1, "fault");
    size_t kind;
    world_of(L);
    fields_string(&f, "name", &r.name);
    f.what = r.name;
    fields_string(&f, "detail", &r.detail);
    fields_string(&f, "colour", &r.colour);
    if (!fields_choice(&f, "kind", kinds, FAULT_KINDS, &kind))
        script_fail(L, "%s: the kind of fault is missing", r.name);
    r.spec.kind = (enum fault_kind)kind;
    r.spec.nodes = core_nodes_field(&f);
    if (read_links(&f, &r.spec, regions_endpoints(&w->regions, w->nodes)) && kind != FAULT_LINK)
        warn_of_ignored_field(&f, r.spec.kind, "links");
    size_t unread = fields_unread(&f);
    EACH_FAULT_FIELD(row) {
        if (!unread || fields_type(&f, row->name) == LUA_TNIL) continue;
        unread--;
        read_fault_field(&f, row, &r.spec);
        if (!(row->kinds >> kind & 1)) warn_of_ignored_field(&f, r.spec.kind, row->name);
    }
    if (unread) fields_end(&f);
    struct error e;
    uint32_t fault;
    uint32_t needs = fault_needs(&r.spec);
    needs_ask(L, needs);
    needs_ask_pod_slots(L, &r.spec);
    struct script_place at =
        s->cluster->history && s->cluster->history->keeps_tries ? script_error_place(s, L) : (struct script_place){};
    if (at.line && strcmp(at.file, s->name) == 0) r.line = (uint32_t)at.line;
    r.continues = r.takes_over || nemesis_log_part(s, &r.spec);
    if (s->cluster->begin(s->cluster, r, &fault, &e)) {
        s->nemeses.refused = needs;
        script_fail(L, "%s: %s", r.name, e.text);
    }
    nemesis_log_fault(s, fault);
    nemesis_log_used(L, 1);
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
    if (leader == NODE_NONE || w->roster.non_members >> leader & 1) return 0;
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
    nodes_to_lua(L, nodes & ~w->roster.non_members);
    return 1;
}

/* peers(): returns the running nodes of a leaderless protocol. */
static int core_peers(lua_State *L) {
    return push_nodes_in_role(L, ROLE_PEER);
}

/* hides_roles(): returns whether the target file has no function that could name a leader. With services, a random node
 * stands in for such a leader, so the answer is false. */
static int core_hides_roles(lua_State *L) {
    const struct target *t = script_of(L)->scenario.target;
    lua_pushboolean(L, t && t->file && !t->services.count && !third_party_has(t->file, TARGET_STATUS) &&
                           !third_party_has(t->file, TARGET_LEADER) && !third_party_has(t->file, TARGET_LEADERS));
    return 1;
}

/* reports_roles(nodes): returns whether one of these nodes tells harrow its role at present. */
static int core_reports_roles(lua_State *L) {
    struct world *w = world_of(L);
    bool reports = false;
    EACH_PLACE(node, pop_endpoint_mask(&(struct fields){.L = L}, "nodes", NODES_MAX)) {
        struct node_status status = w->ops->node_status(w, (uint8_t)node);
        reports |= !status.opaque || status.seen.has_role;
    }
    lua_pushboolean(L, reports);
    return 1;
}

/* leaders(): returns the live leaders of a target that has several, and nothing for other targets. */
static int core_leaders(lua_State *L) {
    return world_of(L)->several_leaders ? push_nodes_in_role(L, ROLE_LEADER) : 0;
}

static uint8_t node_argument(lua_State *L, int at) {
    lua_Integer node = lua_tointeger(L, at);
    uint32_t nodes = script_of(L)->scenario.world.nodes;
    if (lua_isnil(L, at)) script_fail(L, "there is no node nil; %s", nil_hint);
    if (lua_type(L, at) != LUA_TNUMBER || node < 1 || node > nodes) {
        needs_note_unknown_node(L, node);
        script_fail(L, "there is no node %s; nodes are numbered from 1 to %u", text_of(L, at), nodes);
    }
    return (uint8_t)(node - 1);
}

/* announce_fault(seconds): tells a sparse suite that a fault will begin after that time. */
static int core_announce_fault(lua_State *L) {
    struct world *w = world_of(L);
    int64_t wait_ns;
    if (script_of(L)->scenario.world.tests.is_sparse && seconds_to_ns(luaL_checknumber(L, 1), 0, &wait_ns))
        w->ops->announce_fault(w, world_now_ns(w) + (uint64_t)wait_ns);
    return 0;
}

/* callees(node): returns the list of the nodes to which this one has opened a connection or sent a datagram. */
static int core_callees(lua_State *L) {
    struct world *w = world_of(L);
    uint32_t callees = w->ops->callees ? w->ops->callees(w, node_argument(L, 1)) : 0;
    lua_newtable(L);
    EACH_PLACE(node, callees) {
        lua_pushinteger(L, node + 1);
        append_top(L);
    }
    return 1;
}

/* transfer(to, is_fault): asks for node `to` to become leader. Returns whether the request was made. */
static int core_transfer_leadership(lua_State *L) {
    struct script *s = script_of(L);
    world_of(L);
    lua_pushboolean(L, s->cluster->transfer(s->cluster, node_argument(L, 1), lua_toboolean(L, 2), moment_of_caller(s)));
    if (lua_toboolean(L, -1)) nemesis_log_transfer(s);
    return 1;
}

static int core_node_status(lua_State *L) {
    struct world *w = world_of(L);
    struct node_status status = w->ops->node_status(w, node_argument(L, 1));
    lua_createtable(L, 0, 8);
    set_boolean(L, "up", status.up);
    set_boolean(L, "dead", w->roster.dead >> node_argument(L, 1) & 1);
    set_boolean(L, "paused", status.paused);
    if (twins_originals(&w->activity.twins) >> node_argument(L, 1) & 1)
        set_integer(L, "twin", w->activity.twins.partner[node_argument(L, 1)] + 1);
    if (world_is_byzantine(w, node_argument(L, 1))) set_boolean(L, "byzantine", true);
    if (status.stopping) set_boolean(L, "stopping", true);
    if (status.backs_off) set_boolean(L, "backs_off", true);
    if (status.completed) set_boolean(L, "completed", true);
    if (status.kind) set_string(L, "kind", status.kind);
    bool is_silent = status.opaque && status.seen.has_answered && !status.seen.role_seen;
    if (status.up && status.role < ROLES && !is_silent) set_string(L, "role", history_role_names[status.role]);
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
    if (!known && !c->skips_changes) script_fail(L, "this fault is not a membership change");
    if (outcome == OUTCOME_PENDING) return 0;
    lua_pushstring(L, change_outcome_names[outcome]);
    lua_pushstring(L, reason);
    return 2;
}

static struct places places_of(const struct script *s) {
    if (s->cluster && s->cluster->membership) return membership_places(s->cluster->membership);
    const struct world_config *c = &s->scenario.world;
    struct places p = {.voters = first_nodes(c->nodes - c->spares), .dead = s->world ? s->world->roster.dead : 0};
    p.vacant = first_nodes(c->nodes) & ~p.voters;
    return p;
}

/* member_nodes(): returns the voters, the outgoing voters and the learners as one sorted list. */
static int core_member_nodes(lua_State *L) {
    struct places p = places_of(script_of(L));
    nodes_to_lua(L, p.voters | p.outgoing | p.learners);
    return 1;
}

/* members(): returns the lists of struct places. */
static int core_members(lua_State *L) {
    struct places p = places_of(script_of(L));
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

/* byzantine_max(size): returns how many Byzantine nodes the target tolerates in a cluster of this size, and how many
 * nodes its quorum can do without. */
static int core_byzantine_max(lua_State *L) {
    const struct script *s = script_of(L);
    const struct target *t = s->scenario.target || s->loaded ? s->scenario.target : s->load.options->given_target;
    lua_Integer size = lua_tointeger(L, 1);
    uint32_t tolerated = t && size >= 1 && size <= NODES_MAX ? target_byzantine_max(t, (uint32_t)size) : 0;
    lua_pushinteger(L, tolerated);
    lua_pushinteger(L, size - quorum_size((uint32_t)size, tolerated));
    return 2;
}

/* message_kinds(): returns the messages that a node can lie about, each with its `name` and the names of its `fields`,
 * and the number of clients. A checksum is left out, since it follows its payload. */
static int core_message_kinds(lua_State *L) {
    const struct script *s = script_of(L);
    lua_newtable(L);
    for (uint8_t kind = 0; s->scenario.target && kind < MESSAGE_KINDS_MAX; kind++) {
        struct message_layout layout;
        const char *name = target_message_kind(s->scenario.target, kind, &layout);
        if (!name) continue;
        lua_newtable(L);
        set_string(L, "name", name);
        lua_newtable(L);
        for (const struct field_position *f = layout.fields; f < layout.fields + layout.count; f++) {
            if (f->type == FIELD_CHECKSUM) continue;
            lua_pushstring(L, f->name);
            append_top(L);
        }
        lua_setfield(L, -2, "fields");
        append_top(L);
    }
    lua_pushinteger(L, s->scenario.world.clients);
    return 2;
}

/* majority(voters): returns the size of a majority of so many voters, and that of the largest minority. */
static int core_majority(lua_State *L) {
    lua_Integer voters = luaL_checkinteger(L, 1), majority = quorum_size((uint32_t)voters, 0);
    lua_pushinteger(L, majority);
    lua_pushinteger(L, voters - majority);
    return 2;
}

/* survives { nodes = ... }: whether the system survives if these nodes are destroyed, besides the dead ones. */
static int core_survives(lua_State *L) {
    struct script_cluster *c = script_of(L)->cluster;
    struct fields f = fields_of(L, 1, "survives");
    lua_pushboolean(L, !c->survives || c->survives(c, core_nodes_field(&f)));
    return 1;
}

void core_open(lua_State *L) {
    static const luaL_Reg functions[] = {{"begin", core_begin_fault},
                                         {"finish", core_finish_fault},
                                         {"leader", core_leader},
                                         {"transfer", core_transfer_leadership},
                                         {"status", core_node_status},
                                         {"peers", core_peers},
                                         {"hides_roles", core_hides_roles},
                                         {"reports_roles", core_reports_roles},
                                         {"leaders", core_leaders},
                                         {"change", core_change},
                                         {"members", core_members},
                                         {"member_nodes", core_member_nodes},
                                         {"fixed", core_fixed},
                                         {"byzantine_max", core_byzantine_max},
                                         {"message_kinds", core_message_kinds},
                                         {"majority", core_majority},
                                         {"survives", core_survives},
                                         {"contains", core_list_contains},
                                         {"without", core_list_without},
                                         {"words", core_words},
                                         {"names", core_node_names},
                                         {"services", core_services},
                                         {"callees", core_callees},
                                         {"announce_fault", core_announce_fault},
                                         {"guarded", core_guard_function},
                                         {"of_service", core_mark_of_service},
                                         {"client_name", core_client_name},
                                         {"first_process", core_first_process},
                                         {"long_wait", core_long_wait},
                                         {"fail", core_fail},
                                         {"warn", core_warn},
                                         {"fallback", core_fallback},
                                         {"loads_own", core_loads_own},
                                         {"may_be_nil", core_may_be_nil},
                                         {"warn_of_nil", core_warn_of_nil},
                                         {"import", core_import},
                                         {"nearest", core_nearest_name},
                                         {"functions_about", core_functions_about},
                                         {"with_inherited", inherit_keys_for_lua},
                                         {"parameters", core_parameter_names},
                                         {nullptr, nullptr}};
    luaL_setfuncs(L, functions, 0);
    set_string(L, "nil_hint", nil_hint);
    lua_createtable(L, 0, FAULT_KINDS); /* core.colours maps each fault kind to its colour */
    for (size_t i = 0; i < FAULT_KINDS; i++) set_string(L, fault_kinds[i].name, fault_kinds[i].colour);
    lua_setfield(L, -2, "colours");
    lua_newtable(L);
    for (uint16_t f = 0; f < OP_CUSTOM; f++) append_string(L, known_operations[f].name);
    lua_setfield(L, -2, "operations");
}
