/* Runs a check function, check("name", function(history) ... end), and turns its results into a verdict. The function
 * gets a read-only view of the history. Operations are in order of invocation, and times are in seconds. An operation
 * is converted to a table only when the check asks for it. The view lacks the extra reads, since a function may
 * count operations, or rely on what its workload sends. It has the last calls that write, since reads may show them. */
#include "harness/script/checks/checks.h"

#include "history/member_samples.h"
#include "history/reads.h"

/*| @type History [checks/check-functions]
 *| The read-only history that a check function receives. `#history` is the number of operations. */
static const struct history *checked_history(lua_State *L) {
    const struct history *h = script_of(L)->checked_history;
    if (!h) script_fail(L, "the history can only be used while the check runs");
    return h;
}

static void set_seconds(lua_State *L, const char *field, uint64_t ns) {
    if (ns == UINT64_MAX) return;
    lua_pushnumber(L, ns_to_seconds(ns));
    lua_setfield(L, -2, field);
}

/*| @type HistoryOp
 *| An operation, as a check function sees it. Times count from the start of the run.
 *| @option index integer -- its position in the history, starting at 1
 *| @option process integer -- the process that sent it. A client becomes a new process after each unknown outcome
 *| @option node integer -- the node that answered, or nil if [harrow cannot
 *|   tell](target-file.md#the-node-that-answered)
 *| @option f string -- the kind of operation, such as `"read"`
 *| @option key string -- its key
 *| @option argument any -- the value that the client sent
 *| @option result any -- the answer. For a `cas` that did not match, this is the value that it found
 *| @option status "ok"|"fail"|"info"|"pending" -- whether it succeeded, had no effect, has an unknown outcome, or
 *|   never ended
 *| @option error string -- the error message, if any
 *| @option intended seconds -- when it was due
 *| @option invoked seconds -- when it was sent
 *| @option completed seconds -- when it ended
 *| @option final boolean -- whether it was sent in the final phase, after all faults */
static const char *const op_fields[] = {"argument", "completed", "error", "f",       "final",  "index", "intended",
                                        "invoked",  "key",       "node",  "process", "result", "status"};
static const struct record_type op_type = {.metatable = "harrow.operation",
                                           .what = "an operation of the history",
                                           .fields = op_fields,
                                           .fields_count = sizeof op_fields / sizeof *op_fields};

void operation_push(lua_State *L, const struct history *h, uint32_t op, enum op_status status) {
    lua_createtable(L, 0, (int)op_type.fields_count);
    set_integer(L, "process", h->process[op]);
    set_string(L, "f", history_function_name(h, h->f[op]));
    set_text(L, "key", h, h->key[op]);
    set_value(L, "argument", h, h->argument[op]);
    set_value(L, "result", h, h->result[op]);
    set_string(L, "status", history_status_names[status]);
    set_text(L, "error", h, h->error[op]);
    set_boolean(L, "final", h->final_phase[op]);
}

static void push_op(lua_State *L, const struct history *h, uint32_t index) {
    uint32_t op = script_of(L)->checked_ops[index];
    script_of(L)->check_saw_op = true;
    operation_push(L, h, op, h->status[op]);
    set_integer(L, "index", (lua_Integer)index + 1);
    if (h->node[op] != NODE_NONE) set_integer(L, "node", h->node[op] + 1);
    set_seconds(L, "intended", h->intended_ns[op]);
    set_seconds(L, "invoked", h->invoke_ns[op]);
    set_seconds(L, "completed", h->complete_ns[op]);
    script_restrict_fields(L, &op_type);
}

static int view_length(lua_State *L) {
    checked_history(L);
    lua_pushinteger(L, script_of(L)->checked_count);
    return 1;
}

/*| @function History:op(index) -> HistoryOp
 *| Returns one operation, or nil if there is none at that position.
 *| @arg index integer -- the position in order of invocation, starting at 1
 *| @example checks = { check("ends with a read", function(history)
 *|     return history:op(#history).f == "read"
 *|   end) } */
static int view_op(lua_State *L) {
    const struct history *h = checked_history(L);
    lua_Integer number = luaL_checkinteger(L, 2);
    if (number < 1 || number > script_of(L)->checked_count) return 0;
    push_op(L, h, (uint32_t)number - 1);
    return 1;
}

/* Whether the operation matches the filter in upvalue 2, whose optional fields are f, key, status and final. */
static bool matches_filter(lua_State *L, const struct history *h, uint32_t op) {
    if (!lua_istable(L, lua_upvalueindex(2))) return true;
    const struct {
        const char *field, *value;
    } texts[] = {{"f", history_function_name(h, h->f[op])},
                 {"key", h->key[op] == NO_STRING ? "" : history_text(h, h->key[op])},
                 {"status", history_status_names[h->status[op]]}};
    bool pass = true;
    for (size_t i = 0; i < sizeof texts / sizeof *texts && pass; i++) {
        lua_getfield(L, lua_upvalueindex(2), texts[i].field);
        const char *wanted = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : nullptr;
        if (!lua_isnil(L, -1)) pass = wanted && strcmp(wanted, texts[i].value) == 0;
        lua_pop(L, 1);
    }
    lua_getfield(L, lua_upvalueindex(2), "final");
    if (lua_isboolean(L, -1)) pass = pass && lua_toboolean(L, -1) == (h->final_phase[op] != 0);
    lua_pop(L, 1);
    return pass;
}

/* The iterator of history:ops. Its upvalues are the next index and the filter. */
static int next_matching_op(lua_State *L) {
    const struct history *h = checked_history(L);
    lua_Integer at = lua_tointeger(L, lua_upvalueindex(1));
    const struct script *s = script_of(L);
    while (at < s->checked_count && !matches_filter(L, h, s->checked_ops[at])) at++;
    script_charge(L, 10);
    lua_pushinteger(L, at + 1);
    lua_replace(L, lua_upvalueindex(1));
    if (at >= s->checked_count) return 0;
    push_op(L, h, (uint32_t)at);
    return 1;
}

/* A name that no operation has may be misspelled, and the check would then pass without looking at anything. */
static void note_absent_names(lua_State *L, const char *function, const char *key) {
    struct script *s = script_of(L);
    const struct history *h = s->checked_history;
    if (s->check_named_nothing) return;
    for (uint32_t op = 0; op < h->count && (function || key); op++) {
        if (function && strcmp(function, history_function_name(h, h->f[op])) == 0) function = nullptr;
        if (key && strcmp(key, history_text(h, h->key[op])) == 0) key = nullptr;
    }
    if (!function && !key) return;
    s->check_named_nothing = true;
    result_note(s->check_result, NOTE_NO_SUCH_OPERATION, "no operation has %s = \"%.60s\"", function ? "f" : "key",
                function ? function : key);
}

/* Validates the filter at stack index 2. */
static void validate_op_filter(lua_State *L) {
    if (!lua_istable(L, 2)) script_fail(L, "history:ops: the filter must be a table such as { f = \"read\" }");
    struct fields f = fields_of(L, 2, "history:ops: the filter");
    const char *function = nullptr, *key = nullptr;
    size_t status;
    bool final;
    fields_string(&f, "f", &function);
    fields_string(&f, "key", &key);
    fields_choice(&f, "status", history_status_names, 4, &status);
    fields_boolean(&f, "final", &final);
    fields_end(&f);
    note_absent_names(L, function, key);
}

/*| @function History:ops(options?) -> fun(): HistoryOp
 *| Iterates over the operations that match all the given options, in order of invocation.
 *|
 *| harrow warns you about a misspelt filter, such as `history:ops { f = "raed" }`, which matches no operation. A
 *| check function is not exercised if it gave `history:ops` an `f` or a `key` that no operation has, saw no
 *| operation at all, and did not call `history:judged`.
 *| @option f string -- only this kind of operation, such as `"read"`
 *| @option key string -- only operations on this key
 *| @option status "ok"|"fail"|"info"|"pending" -- only operations with this outcome
 *| @option final boolean -- only operations of the final phase, or with false, only the others
 *| @example checks = { check("no negative values", function(history)
 *|     for op in history:ops { f = "read", status = "ok" } do
 *|       if op.result and op.result < 0 then return false, "a read returned " .. op.result, { op.index } end
 *|     end
 *|     return true
 *|   end) } */
static int view_ops(lua_State *L) {
    checked_history(L);
    lua_settop(L, 2);
    if (!lua_isnil(L, 2)) validate_op_filter(L);
    lua_pushinteger(L, 0);
    lua_pushvalue(L, 2);
    lua_pushcclosure(L, next_matching_op, 2);
    return 1;
}

/* Returns the mask of the places that were no members at that time. */
static uint32_t non_members_at(lua_State *L, const struct history *h, uint64_t time_ns) {
    struct members members = {};
    const struct script_cluster *cluster = script_of(L)->cluster;
    uint32_t count = cluster && cluster->membership ? h->samples_count : 0;
    script_charge(L, count);
    while (count-- &&
           !(h->samples[count].time_ns <= time_ns && history_sample_members(h, &h->samples[count], &members)))
        continue;
    return members.voters ? first_nodes(MEMBERS_MAX) & ~(uint32_t)members_all(&members) : 0;
}

/* Whether the function comes from the file of `harrow check --model`, which says nothing about a cluster. */
static bool lacks_cluster(lua_State *L) {
    return script_of(L)->scenario.world.nodes == 0;
}

static void push_partition_sides(lua_State *L, const uint32_t *links, uint32_t non_members) {
    uint32_t cut[NODES_MAX] = {};
    uint32_t nodes = script_of(L)->scenario.world.nodes, sides[NODES_MAX], seen = non_members;
    for (uint32_t node = 0; node < nodes; node++) /* only members connect two sides */
        cut[node] = non_members >> node & 1 ? UINT32_MAX : links[node];
    sides_of(nodes, cut, sides);
    lua_newtable(L);
    for (uint32_t node = 0, count = 0; node < nodes; seen |= sides[node++]) {
        if (seen >> node & 1) continue;
        nodes_to_lua(L, sides[node]);
        lua_rawseti(L, -2, ++count);
    }
}

/* Returns the scope of a fault, or an empty scope if the checked history comes from another run. */
static const struct fault_scope *checked_fault_scope(lua_State *L, uint32_t fault) {
    static const struct fault_scope none;
    const struct script *s = script_of(L);
    return s->checked_history == s->history && s->cluster->scopes ? &s->cluster->scopes[fault] : &none;
}

/*| @function History:sides(time) -> integer[][]
 *| Returns the sides into which the network was partitioned at a given time, such as `{ { 1, 2 }, { 3, 4, 5 } }`.
 *| @arg time seconds -- the time since the start of the run
 *| @example checks = { check("starts connected", function(history)
 *|     return #history:sides(0) == 1
 *|   end) } */
static int view_sides(lua_State *L) {
    const struct history *h = checked_history(L);
    uint64_t time_ns = (uint64_t)seconds_argument(L, 2, "history:sides", 0);
    uint32_t cut[NODES_MAX] = {};
    if (lacks_cluster(L)) script_fail(L, "history:sides works only in a run, and not in `harrow check`");
    script_charge(L, h->faults_count);
    for (uint32_t i = 0; i < h->faults_count && h->faults[i].start_ns <= time_ns; i++) {
        const struct fault_scope *scope = checked_fault_scope(L, i);
        if (!scope->cuts || h->faults[i].end_ns <= time_ns) continue;
        for (uint32_t node = 0; node < NODES_MAX; node++) cut[node] |= scope->links[node];
    }
    push_partition_sides(L, cut, non_members_at(L, h, time_ns));
    return 1;
}

size_t leaderships_of(const struct history *h, struct leadership *all) {
    struct leadership *open[NODES_MAX] = {};
    size_t count = 0;
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        bool ends_role = s->kind == SAMPLE_ROLE || s->kind == SAMPLE_NODE_DOWN || s->kind == SAMPLE_NO_ANSWER;
        if (s->node >= NODES_MAX || !ends_role) continue;
        if (open[s->node]) open[s->node]->to_ns = s->time_ns;
        open[s->node] = nullptr;
        if (s->kind != SAMPLE_ROLE || s->role != ROLE_LEADER) continue;
        all[count] = (struct leadership){s->time_ns, UINT64_MAX, s->term, s->node};
        open[s->node] = &all[count++];
    }
    return count;
}

/*| @function History:leaders() -> { node: integer, term: integer, started: seconds, ended: seconds? }[]
 *| Returns a list of `{ node, term, started, ended }`, with one entry for each period in which a node claimed to be
 *| the leader. `ended` is nil if the node still led at the end of the run. For a polled node, the times say when harrow
 *| noticed a change. It notices a silence only when a poll times out, which takes a second or more.
 *| @example checks = { check("had a leader", function(history)
 *|     return #history:leaders() > 0
 *|   end) } */
static int view_leaders(lua_State *L) {
    const struct history *h = checked_history(L);
    script_charge(L, h->samples_count);
    struct leadership *all = lua_newuserdatauv(L, h->samples_count * sizeof *all, 0);
    lua_newtable(L);
    for (size_t i = 0, count = leaderships_of(h, all); i < count; i++) {
        lua_createtable(L, 0, 4);
        set_integer(L, "node", all[i].node + 1);
        set_integer(L, "term", (lua_Integer)all[i].term);
        set_seconds(L, "started", all[i].from_ns);
        set_seconds(L, "ended", all[i].to_ns);
        append_top(L);
    }
    return 1;
}

/*| @function History:roles() -> { time: seconds, node: integer, role: string, term: integer }[]
 *| Returns a list of `{ time, node, role, term }`, with one entry for each change of a node's role or term.
 *| @example checks = { check("few role changes", function(history)
 *|     return #history:roles() < 100
 *|   end) } */
static int view_roles(lua_State *L) {
    const struct history *h = checked_history(L);
    script_charge(L, h->samples_count);
    lua_newtable(L);
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->kind != SAMPLE_ROLE) continue;
        lua_createtable(L, 0, 4);
        set_seconds(L, "time", s->time_ns);
        set_integer(L, "node", s->node + 1);
        set_string(L, "role", history_role_names[s->role]);
        set_integer(L, "term", (lua_Integer)s->term);
        append_top(L);
    }
    return 1;
}

/*| @type HistoryFault
 *| A fault, as a check function sees it.
 *| @option name string -- the kind of fault
 *| @option detail string -- what it did, in words
 *| @option started seconds -- when it started
 *| @option ended seconds -- when it ended, or nil if it never did
 *| @option affected integer -- its measured effect, such as the number of frames dropped or processes killed
 *| @option offered integer -- the number of frames, processes or the like that it could have affected
 *| @option nodes integer[] -- the nodes that it hit
 *| @option sides integer[][] -- the sides of the partition, or nil if the fault cuts no links */

/*| @function History:faults() -> HistoryFault[]
 *| Returns a list of the run's faults, in the order in which they started.
 *| @example checks = { check("all faults ended", function(history)
 *|     for _, fault in ipairs(history:faults()) do
 *|       if not fault.ended then return false, fault.name .. " never ended" end
 *|     end
 *|     return true
 *|   end) } */
static int view_faults(lua_State *L) {
    const struct history *h = checked_history(L);
    if (lacks_cluster(L) && h->faults_count)
        script_fail(L, "history:faults works only in a run, and not in `harrow check`");
    lua_createtable(L, (int)h->faults_count, 0);
    for (uint32_t i = 0; i < h->faults_count; i++) {
        const struct fault_record *fault = &h->faults[i];
        lua_createtable(L, 0, 6);
        set_text(L, "name", h, fault->name);
        set_text(L, "detail", h, fault->detail);
        set_seconds(L, "started", fault->start_ns);
        set_seconds(L, "ended", fault->end_ns);
        set_integer(L, "affected", (lua_Integer)fault->affected);
        set_integer(L, "offered", (lua_Integer)fault->offered);
        set_nodes(L, "nodes", checked_fault_scope(L, i)->nodes);
        if (checked_fault_scope(L, i)->cuts) {
            push_partition_sides(L, checked_fault_scope(L, i)->links, non_members_at(L, h, h->faults[i].start_ns));
            lua_setfield(L, -2, "sides");
        }
        lua_rawseti(L, -2, i + 1);
    }
    return 1;
}

#define LEFT_OUT_KINDS_MAX 16u /* each one lengthens the reason */

static struct check_result *running_result(lua_State *L) {
    checked_history(L);
    return script_of(L)->check_result;
}

static uint64_t count_argument(lua_State *L, const char *function) {
    int is_integer;
    lua_Integer count = lua_tointegerx(L, 2, &is_integer);
    if (!is_integer || count < 0) script_fail(L, "history:%s: the count must be a whole number, 0 or more", function);
    return (uint64_t)count;
}

/*| @function History:judged(count)
 *| Reports how many cases the check examined. With 0, a check that returns true or nil is [not
 *| exercised](checks.md#verdicts). Without this call, harrow counts all answered operations.
 *| @arg count integer -- the number of cases
 *| @example checks = { check("few leaders", function(history)
 *|     history:judged(#history:leaders())
 *|     return #history:leaders() < 10
 *|   end) } */
static int view_judged(lua_State *L) {
    result_judged(running_result(L), count_argument(L, "judged"), "cases");
    return 0;
}

/*| @function History:left_out(count, what, why)
 *| Reports cases that the check could not examine. Call it once for each reason, at most 16 times, and call
 *| `judged`, too.
 *| @arg count integer -- the number of cases
 *| @arg what string -- a plural noun for them, such as `"reads"`
 *| @arg why string -- the reason, such as `"no answer"`
 *| @example checks = { check("fast first operation", function(history)
 *|     history:judged(1)
 *|     history:left_out(#history - 1, "operations", "only the first one matters")
 *|     return (history:op(1).completed or math.huge) < 10
 *|   end) } */
static int view_left_out(lua_State *L) {
    struct check_result *out = running_result(L);
    uint64_t count = count_argument(L, "left_out");
    if (lua_type(L, 3) != LUA_TSTRING || lua_type(L, 4) != LUA_TSTRING)
        script_fail(
            L, "history:left_out takes a count and two texts, as in: history:left_out(3, \"reads\", \"no answer\")");
    if (out->left_out_count == LEFT_OUT_KINDS_MAX)
        script_fail(L, "history:left_out: at most %u calls; call it once for each reason", LEFT_OUT_KINDS_MAX);
    result_left_out(out, count, lua_tostring(L, 3), lua_tostring(L, 4));
    return 0;
}

/* Refuses an unknown key of the view. Otherwise ipairs(history) would be empty, and the check would pass. */
static int fail_unknown_view_key(lua_State *L) {
    if (lua_type(L, 2) == LUA_TSTRING)
        script_fail(L,
                    "a history has no '%s'; it has ops, op, faults, sides, leaders, roles, judged and left_out, as in: "
                    "for op in history:ops() do ... end",
                    lua_tostring(L, 2));
    script_fail(L, "a history is not a list; iterate with: for op in history:ops() do ... end");
}

/* Pushes the view of s->checked_history. */
static void view_push(lua_State *L) {
    static const luaL_Reg methods[] = {
        {"ops", view_ops},         {"op", view_op},       {"faults", view_faults}, {"sides", view_sides},
        {"leaders", view_leaders}, {"roles", view_roles}, {"judged", view_judged}, {"left_out", view_left_out},
        {nullptr, nullptr}};
    static const luaL_Reg of_view[] = {{"__len", view_length}, {nullptr, nullptr}};
    static const luaL_Reg of_methods[] = {{"__index", fail_unknown_view_key}, {nullptr, nullptr}};
    lua_newuserdatauv(L, 0, 0);
    luaL_newlib(L, of_view);
    luaL_newlib(L, methods);
    luaL_newlib(L, of_methods);
    lua_setmetatable(L, -2);
    lua_setfield(L, -2, "__index");
    set_string(L, "__name", "history");
    set_boolean(L, "__metatable", false);
    lua_setmetatable(L, -2);
}

static const char *reason_or_default(lua_State *L, int at, const char *otherwise) {
    return lua_isnoneornil(L, at) ? otherwise : text_of(L, at);
}

/* Reads the check's third result, which lists the numbers of the offending operations. */
static void read_offending_ops(lua_State *L, int at, const struct script *s, struct check_result *out) {
    if (!lua_istable(L, at)) return;
    size_t count = lua_rawlen(L, at);
    if (count > s->checked_count) count = s->checked_count;
    out->ops = xcalloc(count + 1, sizeof *out->ops);
    for (size_t i = 1; i <= count; i++) {
        lua_rawgeti(L, at, (lua_Integer)i);
        lua_Integer number = lua_tointeger(L, -1);
        if (number >= 1 && number <= s->checked_count) out->ops[out->ops_count++] = s->checked_ops[number - 1];
        lua_pop(L, 1);
    }
}

static void set_verdict(struct check_result *out, enum verdict verdict, const char *reason) {
    const char *left_out = out->caveats ? out->caveats : "";
    free(out->detail);
    out->verdict = verdict;
    out->detail = xformat("%s%s%s", reason, *reason && *left_out ? "; " : "", left_out);
}

uint32_t *checked_operations(const struct history *h, uint32_t *count) {
    uint32_t *ops = xmalloc((h->count + (size_t)1) * sizeof *ops);
    *count = 0;
    for (uint32_t op = 0; op < h->count; op++) /* a last call that writes explains what later reads return */
        if (!h->extra[op] || !operation_is_read(h, op)) ops[(*count)++] = op;
    return ops;
}

uint32_t answered_operations(const struct history *h) {
    uint32_t answered = 0;
    for (uint32_t op = 0; op < h->count; op++) answered += !h->extra[op] && history_answered(h, op);
    return answered;
}

void explain_offending_ops(const struct history *h, struct check_result *out) {
    struct buffer text = {};
    if (!out->ops_count) return;
    if (out->explanation) {
        buffer_printf(&text, "%s\n", out->explanation);
        result_mark_table(out, &text);
    }
    check_print_ops(h, out->ops, out->ops_count, &text);
    free(out->explanation);
    out->explanation = buffer_text(&text);
}

/* A function that did not count has judged the operations that the system answered, unless it left something out. */
static void pass_with_evidence(const struct script *s, struct check_result *out) {
    if (out->judged_what) {
        result_pass(out, JUDGED(out->judged, out->judged_what));
    } else if (out->left_out_count) {
        set_verdict(out, VERDICT_UNKNOWN, "the check did not say what remains; call history:judged(count), too");
    } else if (s->check_named_nothing && !s->check_saw_op) {
        result_pass(out, JUDGED(0, "matching operations"));
    } else {
        result_pass(out, JUDGED(answered_operations(s->checked_history), "answered operations"));
    }
}

static int run_check_protected(lua_State *L) {
    struct script *s = script_of(L);
    struct check_result *out = s->check_result;
    const int *index = lua_touserdata(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, s->checks_ref);
    lua_rawgeti(L, -1, *index + 1);
    view_push(L);
    int verdict = lua_gettop(L) - 1;
    lua_call(L, 1, LUA_MULTRET);
    bool returned = lua_gettop(L) >= verdict;
    lua_settop(L, verdict + 2);
    if (lua_isnil(L, verdict)) {
        set_verdict(
            out, VERDICT_UNKNOWN,
            reason_or_default(L, verdict + 1,
                              returned ? "the check returned neither true nor false"
                                       : "the check returned nothing; it must return true, or false and the reason"));
        out->not_exercised = returned && out->judged_what && out->judged == 0;
    } else if (lua_isboolean(L, verdict)) {
        bool valid = lua_toboolean(L, verdict);
        const char *text = reason_or_default(L, verdict + 1, valid ? "" : "the check returned false without a reason");
        set_verdict(out, valid ? VERDICT_UNKNOWN : VERDICT_INVALID, text);
        if (valid)
            pass_with_evidence(s, out);
        else
            read_offending_ops(L, verdict + 2, s, out);
    } else {
        script_fail_at(L, 0, "the check returned %s; it must return true, or false or nil and the reason",
                       describe_value(L, verdict));
    }
    return 0;
}

void script_check(struct script *s, int lua_index, const struct history *h, struct check_result *out) {
    struct error e = {""};
    *out = (struct check_result){.verdict = VERDICT_UNKNOWN};
    for (size_t i = 0; i < s->scenario.checks_count; i++) {
        const struct scenario_check *c = &s->scenario.checks[i];
        if (c->kind == CHECK_LUA && c->lua_index == lua_index) out->name = xstrdup(c->name);
    }
    assert(out->name);
    s->checked_history = h;
    s->checked_ops = checked_operations(h, &s->checked_count);
    s->check_result = out;
    s->check_named_nothing = s->check_saw_op = false;
    prng_seed(&s->check_prng, s->seed, STREAM_CHECK);
    if (script_protect(s, &s->check_prng, run_check_protected, &lua_index, &e))
        set_verdict(out, VERDICT_UNKNOWN, e.text);
    s->checked_history = nullptr;
    free(s->checked_ops);
    explain_offending_ops(h, out);
    result_require_evidence(out);
}
