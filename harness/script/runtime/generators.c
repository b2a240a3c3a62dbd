/* Implements struct generator for generators in Lua, by calling the driver of generator_run.lua, and for a list of
 * operations. Clients are numbered from 1 in Lua and from 0 in C. */
#include "harness/script/runtime/runtime.h"

#include "base/lua/inherit.h"
#include "history/reads.h"

struct generator_call { /* arguments and results of one protected call */
    struct lua_generator *g;
    const struct gen_context *context;
    const struct gen_event *event;
    enum gen_state state;
    struct gen_op *op;
    bool reads;
    uint32_t client;
    const struct gen_answer *answer;
    struct gen_step *next;
};

/* Pushes a function of the driver. For a workload from the library, also turns off the counting of instructions, which
 * slows Lua down. */
static void push_driver(lua_State *L, const struct lua_generator *g, const char *function) {
    if (g->script->scenario.workload_source) lua_sethook(L, nullptr, 0, 0);
    lua_rawgeti(L, LUA_REGISTRYINDEX, g->driver);
    lua_getfield(L, -1, function);
    lua_remove(L, -2);
}

/* Pushes two tables indexed by client: is_free and process. The tables are cached in a userdata, together with a C copy
 * of their content, so that only the entries of changed clients are rewritten. */
static void push_client_tables(lua_State *L, const struct lua_generator *g, const struct gen_context *c) {
    lua_rawgeti(L, LUA_REGISTRYINDEX, g->driver);
    if (lua_getfield(L, -1, "clients_seen") == LUA_TNIL || lua_rawlen(L, -1) != c->clients * sizeof(uint64_t)) {
        lua_pop(L, 1);
        memset(lua_newuserdatauv(L, c->clients * sizeof(uint64_t), 2), 0xff, c->clients * sizeof(uint64_t));
        for (int i = 1; i <= 2; i++) {
            lua_createtable(L, (int)c->clients, 0);
            lua_setiuservalue(L, -2, i);
        }
        lua_pushvalue(L, -1);
        lua_setfield(L, -3, "clients_seen");
    }
    uint64_t *seen = lua_touserdata(L, -1);
    lua_getiuservalue(L, -1, 1);
    lua_getiuservalue(L, -2, 2);
    for (uint32_t i = 0; i < c->clients; i++) {
        uint64_t state = (uint64_t)c->process[i] << 8 | c->busy[i];
        if (seen[i] == state) continue;
        seen[i] = state;
        lua_pushboolean(L, !c->busy[i]);
        lua_rawseti(L, -3, i + 1);
        lua_pushinteger(L, c->process[i]);
        lua_rawseti(L, -2, i + 1);
    }
    lua_remove(L, -3);
    lua_remove(L, -3);
}

/* Calls driver.peek(now, is_free, process). It returns a time and whether an operation is due then, or nil (pending),
 * or false (exhausted). */
static int peek_protected(lua_State *L) {
    struct generator_call *call = lua_touserdata(L, 1);
    lua_settop(L, 0);
    push_driver(L, call->g, "peek");
    lua_pushinteger(L, (lua_Integer)call->context->now_ns);
    push_client_tables(L, call->g, call->context);
    lua_call(L, 3, 2);
    call->g->announced = lua_toboolean(L, -1);
    lua_pop(L, 1);
    if (lua_isnil(L, -1)) {
        call->state = GEN_PENDING;
    } else if (lua_isboolean(L, -1)) {
        call->state = GEN_DONE;
    } else {
        call->state = GEN_READY;
        call->g->due_ns = (uint64_t)lua_tointeger(L, -1);
    }
    return 0;
}

/* In the registry: the latest table that core.operation got, and the generator function that was being asked. */
static const char latest_operation_key, latest_function_key;

/* Returns where the operation at `at` comes from. Generators copy and reorder operations, so that is known only if it
 * equals the latest one. */
static struct script_place operation_origin(lua_State *L, int at) {
    static const char *const fields[] = {"f", "key", "value"};
    int latest = lua_gettop(L) + 1;
    luaL_checkstack(L, LUA_MINSTACK, nullptr);
    bool is_latest = lua_rawgetp(L, LUA_REGISTRYINDEX, &latest_operation_key) == LUA_TTABLE;
    for (size_t i = 0; is_latest && i < sizeof fields / sizeof *fields; i++) {
        lua_getfield(L, latest, fields[i]);
        lua_getfield(L, at, fields[i]);
        is_latest = lua_rawequal(L, -1, -2);
    }
    lua_rawgetp(L, LUA_REGISTRYINDEX, &latest_function_key);
    struct script_place found = origin_find(L, latest);
    if (!found.line) found = origin_of_value(L, -1);
    lua_settop(L, latest - 1);
    return is_latest ? found : (struct script_place){};
}

static void read_operation(lua_State *L, int at, struct lua_generator *g, struct history *h, struct gen_op *op) {
    lua_getfield(L, at, "f");
    op->f = history_function(h, lua_tostring(L, -1));
    if (op->f == FUNCTION_NONE) script_fail(L, "the generator uses too many different operations");
    lua_getfield(L, at, "key");
    op->key = NO_STRING;
    if (!lua_isnil(L, -1)) {
        size_t size;
        const char *key = lua_tolstring(L, -1, &size);
        op->key = history_intern_bytes(h, bytes_of(key, size));
    }
    lua_getfield(L, at, "value");
    if (!script_of(L)->built_in) script_of(L)->value_origin = operation_origin(L, at);
    op->argument = (op->f < OP_CUSTOM ? value_from_lua : any_value_from_lua)(L, -1, h, "the generator's operation");
    const char *wrong = history_argument_wrong(op->f, op->argument);
    if (wrong)
        script_fail(L, "the generator returned the operation '%s', which %s", history_function_name(h, op->f), wrong);
    lua_getfield(L, at, "client");
    op->client = (uint32_t)lua_tointeger(L, -1) - 1;
    lua_getfield(L, at, "time");
    op->intended_ns = (uint64_t)lua_tointeger(L, -1);
    lua_getfield(L, at, "composite");
    op->recipe = lua_toboolean(L, -1) ? &g->base : nullptr;
    op->scheduled = lua_getfield(L, at, "schedule") != LUA_TNIL;
    lua_pop(L, 7);
}

static int take_protected(lua_State *L) {
    struct generator_call *call = lua_touserdata(L, 1);
    lua_settop(L, 0);
    push_driver(L, call->g, "take");
    lua_pushinteger(L, (lua_Integer)call->context->now_ns);
    lua_call(L, 1, 1);
    read_operation(L, lua_gettop(L), call->g, call->context->history, call->op);
    return 0;
}

static void push_operation(lua_State *L, const struct history *h, const struct gen_op *op) {
    lua_newtable(L);
    set_string(L, "f", history_function_name(h, op->f));
    set_text(L, "key", h, op->key);
    set_value(L, "value", h, op->argument);
}

/* Calls driver.last_call(operation, reads), and replaces the operation with the result. */
static int last_call_protected(lua_State *L) {
    struct generator_call *call = lua_touserdata(L, 1);
    push_driver(L, call->g, "last_call");
    push_operation(L, call->context->history, call->op);
    lua_pushboolean(L, call->reads);
    lua_call(L, 2, 1);
    read_operation(L, lua_gettop(L), call->g, call->context->history, call->op);
    return 0;
}

/* Calls driver.adopt(operation, process), which sets the operation's field `composite`. */
static int adopt_protected(lua_State *L) {
    struct generator_call *call = lua_touserdata(L, 1);
    struct gen_op *op = call->op;
    push_operation(L, call->context->history, op);
    set_integer(L, "client", (lua_Integer)op->client + 1);
    push_driver(L, call->g, "adopt");
    lua_pushvalue(L, 2);
    lua_pushinteger(L, call->context->process[op->client]);
    lua_call(L, 2, 0);
    lua_getfield(L, 2, "composite");
    op->recipe = lua_toboolean(L, -1) ? &call->g->base : nullptr;
    return 0;
}

/* Calls driver.update(time, type, client, process, f, key, value). */
static int update_protected(lua_State *L) {
    struct generator_call *call = lua_touserdata(L, 1);
    const struct gen_event *ev = call->event;
    const struct history *h = call->context->history;
    lua_settop(L, 0);
    push_driver(L, call->g, "update");
    lua_pushinteger(L, (lua_Integer)call->context->now_ns);
    lua_pushstring(L, history_status_names[ev->status]);
    lua_pushinteger(L, (lua_Integer)ev->client + 1);
    lua_pushinteger(L, ev->process);
    lua_pushstring(L, history_function_name(h, ev->f));
    text_to_lua(L, h, ev->key);
    value_to_lua(L, h, ev->value);
    lua_call(L, 7, 0);
    return 0;
}

/* Returns the name of an error kind in recipe.lua, or NULL for a kind that recipe.lua does not handle specially. */
static const char *error_kind_name(enum error_kind kind) {
    switch (kind) {
    case ERROR_MISMATCH: return "mismatch";
    case ERROR_WRONG_STEP: return "wrong step";
    case ERROR_NO_SUCH_STEP: return "no such step";
    default: return nullptr;
    }
}

/* Calls driver.step(client, time), with the previous answer as further arguments after a recipe's first step. The
 * driver returns "txn" and the steps of a transaction, or "sleep" and nanoseconds, or the operation's final status,
 * result and error. */
static int step_protected(lua_State *L) {
    struct generator_call *call = lua_touserdata(L, 1);
    struct history *h = call->context->history;
    const struct gen_answer *answer = call->answer;
    struct gen_step *next = call->next;
    uint64_t *step_end = map64_put(&call->g->script->workload.step_ends, call->client, &(bool){});
    lua_settop(L, 0);
    push_driver(L, call->g, "step");
    lua_pushinteger(L, (lua_Integer)call->client + 1);
    lua_pushinteger(L, (lua_Integer)call->context->now_ns);
    if (answer) {
        lua_pushstring(L, history_status_names[answer->status]);
        value_to_lua(L, h, answer->result);
        history_list_discard(h, answer->result, (uint32_t)*step_end); /* the history has only the recipe's own result */
        text_to_lua(L, h, answer->error);
        lua_pushstring(L, error_kind_name(answer->error_kind));
    }
    lua_call(L, answer ? 6 : 2, 3);
    const char *verb = lua_tostring(L, 1);
    if (strcmp(verb, "sleep") == 0) {
        next->kind = STEP_PAUSE;
        next->pause_ns = (uint64_t)lua_tointeger(L, 2);
        return 0;
    }
    int status = history_name_index(bytes_str(verb), history_status_names, 4);
    next->kind = status < 0 ? STEP_TRANSACTION : STEP_END;
    next->argument = next->answer.result = value_from_lua(L, 2, h, "a recipe");
    *step_end = h->pool_count;
    next->answer.status = status < 0 ? OP_PENDING : (enum op_status)status;
    next->answer.error = lua_isstring(L, 3) ? history_intern(h, lua_tostring(L, 3)) : NO_STRING;
    return 0;
}

static int stop_protected(lua_State *L) {
    const struct generator_call *call = lua_touserdata(L, 1);
    push_driver(L, call->g, "stop");
    lua_pushinteger(L, (lua_Integer)call->context->now_ns);
    lua_call(L, 1, 0);
    return 0;
}

static int call_driver(struct generator *g, const struct gen_context *c, struct generator_call *call,
                       lua_CFunction body, struct error *e) {
    call->g = (struct lua_generator *)g;
    call->context = c;
    if (body != step_protected) call->g->announced = false;
    struct script *s = call->g->script;
    s->workload.context = call->g == &s->workload.main ? c : nullptr;
    int failed = script_protect(s, &call->g->prng, body, call, e);
    s->workload.context = nullptr;
    return failed;
}

static enum gen_state driver_peek(struct generator *g, const struct gen_context *c, uint64_t *due_ns, struct error *e) {
    const struct lua_generator *own = (struct lua_generator *)g;
    struct generator_call call = {.state = GEN_READY};
    if (!own->announced && call_driver(g, c, &call, peek_protected, e)) return GEN_FAILED;
    *due_ns = own->due_ns;
    return call.state;
}

static int driver_take(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct generator_call call = {.op = op};
    return call_driver(g, c, &call, take_protected, e);
}

static int driver_adopt(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct generator_call call = {.op = op};
    return call_driver(g, c, &call, adopt_protected, e);
}

static int driver_last_call(struct generator *g, const struct gen_context *c, uint32_t model, bool reads,
                            struct gen_op *op, struct error *e) {
    const struct history *h = c->history;
    *op = (struct gen_op){.f = h->f[model], .key = h->key[model], .argument = h->argument[model]};
    struct generator_call call = {.op = op, .reads = reads};
    return operation_is_read(h, model) ? 0 : call_driver(g, c, &call, last_call_protected, e);
}

static int driver_update(struct generator *g, const struct gen_context *c, const struct gen_event *ev,
                         struct error *e) {
    struct generator_call call = {.event = ev};
    return call_driver(g, c, &call, update_protected, e);
}

static int driver_step(struct generator *g, const struct gen_context *c, uint32_t client,
                       const struct gen_answer *answer, struct gen_step *next, struct error *e) {
    struct generator_call call = {.client = client, .answer = answer, .next = next};
    return call_driver(g, c, &call, step_protected, e);
}

static int driver_stop(struct generator *g, const struct gen_context *c, struct error *e) {
    return call_driver(g, c, &(struct generator_call){}, stop_protected, e);
}

void generators_wrap(lua_State *L, struct lua_generator *g, enum script_stream stream) {
    static const struct generator_ops ops = {.peek = driver_peek,
                                             .take = driver_take,
                                             .update = driver_update,
                                             .step = driver_step,
                                             .adopt = driver_adopt,
                                             .last_call = driver_last_call,
                                             .stop = driver_stop};
    struct script *s = script_of(L);
    int value = lua_gettop(L) - 2;
    *g = (struct lua_generator){.base = {&ops}, .script = s};
    prng_seed(&g->prng, s->seed, stream);
    modules_push_field(L, "harness/script/generators/generator_run.lua", "driver");
    lua_pushvalue(L, value);
    lua_pushinteger(L, s->scenario.world.clients);
    lua_pushvalue(L, value + 1);
    lua_pushvalue(L, value + 2);
    lua_call(L, 4, 1);
    g->driver = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_settop(L, value - 1);
}

void generators_start(struct script *s) {
    if (s->scenario.world.tests.enabled) return; /* the world starts the commands */
    if (s->workload.is_lua) {
        s->scenario.workload = s->workload.listed ? s->workload.listed : &s->workload.main.base;
        s->scenario.final_reads = s->workload.final.script ? &s->workload.final.base : nullptr;
    } else {
        s->scenario.last_calls = workload_new(&s->workload.config, s->seed);
        s->scenario.workload = s->workload.listed ? s->workload.listed : s->scenario.last_calls;
        if (s->workload.listed) workload_skip_values(s->scenario.last_calls);
        s->scenario.final_reads = workload_final_reads(&s->workload.config);
    }
}

static int core_seconds_to_ns(lua_State *L) {
    lua_pushinteger(L, seconds_argument(L, 1, lua_tostring(L, 2), 0));
    return 1;
}

static int core_draw_exponential(lua_State *L) {
    lua_pushinteger(L, (lua_Integer)prng_exponential(script_of(L)->random, (uint64_t)luaL_checkinteger(L, 1)));
    return 1;
}

_Noreturn static void fail_unknown_operation_field(lua_State *L, const char *const *fields) {
    lua_Integer count = order_keys(L, 1);
    for (lua_Integer i = 1; i <= count; i++) {
        lua_rawgeti(L, -1, i);
        bool known = false;
        for (int k = 0; k < 5; k++) known = known || strcmp(text_of(L, -1), fields[k]) == 0;
        lua_settop(L, 7);
        if (!known)
            script_fail_in(L, operation_origin(L, 1),
                           "an operation has no field '%s'; its fields are f, key, value, client and time",
                           text_of(L, -1));
        lua_pop(L, 1);
    }
    abort();
}

/* operation(table, free, is_free, now, function): returns a copy of the operation with client and time filled in.
 * Returns nothing if the operation's client is busy, or if it names no client and all clients are busy. */
static int core_fill_operation(lua_State *L) {
    static const char *const fields[] = {"f", "key", "value", "client", "time"};
    lua_settop(L, 5);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &latest_function_key);
    lua_pushvalue(L, 1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &latest_operation_key);

    bool may_inherit = lua_getmetatable(L, 1);
    lua_pop(L, may_inherit);
    lua_createtable(L, 0, 5);
    int known = 0, count = 0;
    for (int i = 0; i < 5; i++) {
        lua_pushstring(L, fields[i]);
        lua_pushvalue(L, -1);
        if (lua_rawget(L, 1) != LUA_TNIL) {
            known++;
        } else if (may_inherit) {
            lua_pop(L, 1);
            inherit_field(L, 1, fields[i]);
        }
        lua_rawset(L, 5);
    }
    for (lua_pushnil(L); lua_next(L, 1); lua_pop(L, 1)) count++;
    if (count != known) fail_unknown_operation_field(L, fields);
    if (lua_getfield(L, 5, "f") != LUA_TSTRING)
        script_fail_in(L, operation_origin(L, 1), "an operation needs the field f, a string such as \"read\"");
    int key = lua_getfield(L, 5, "key");
    if (key != LUA_TNIL && key != LUA_TSTRING && !lua_isinteger(L, -1)) {
        script_fail_in(L, operation_origin(L, 1), "the key of an operation must be a string or a whole number, not %s",
                       describe_value(L, -1));
    }
    if (lua_getfield(L, 5, "client") == LUA_TNIL) {
        lua_Integer free = (lua_Integer)lua_rawlen(L, 2);
        if (free == 0) return 0;
        lua_rawgeti(L, 2, 1 + (lua_Integer)prng_below(script_of(L)->random, (uint64_t)free));
        lua_setfield(L, 5, "client");
    } else {
        if (!lua_isinteger(L, -1))
            script_fail_in(L, operation_origin(L, 1), "the client of an operation must be a number, not %s",
                           text_of(L, -1));
        lua_rawgeti(L, 3, lua_tointeger(L, -1));
        if (!lua_toboolean(L, -1)) return 0;
    }
    if (lua_getfield(L, 5, "time") == LUA_TNIL) {
        lua_pushvalue(L, 4);
        lua_setfield(L, 5, "time");
    } else if (!lua_isinteger(L, -1)) {
        script_fail_in(L, operation_origin(L, 1),
                       "the time of an operation must be a whole number of nanoseconds, not %s", text_of(L, -1));
    }
    lua_settop(L, 5);
    return 1;
}

/* free_clients(is_free, clients?): returns the free ones in the list of clients, or of all in ascending order. */
static int core_free_clients(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    bool has_list = lua_istable(L, 2);
    lua_Integer clients = (lua_Integer)lua_rawlen(L, has_list ? 2 : 1), count = 0;
    lua_createtable(L, (int)clients, 0);
    for (lua_Integer i = 1; i <= clients; i++) {
        if (has_list) lua_rawgeti(L, 2, i);
        lua_Integer client = has_list ? lua_tointeger(L, -1) : i;
        lua_rawgeti(L, 1, client);
        bool is_free = lua_toboolean(L, -1);
        lua_pop(L, 1 + has_list);
        if (!is_free) continue;
        lua_pushinteger(L, client);
        lua_rawseti(L, -2, ++count);
    }
    return 1;
}

/* copy_elements(list, fields): returns a copy of the list alone, with room for this many named fields. Lua cannot
 * create a table with room, and growing one costs several times as much as the copy. */
static int core_copy_elements(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_Integer count = (lua_Integer)lua_rawlen(L, 1);
    lua_createtable(L, (int)count, (int)lua_tointeger(L, 2));
    for (lua_Integer i = 1; i <= count; i++) {
        lua_rawgeti(L, 1, i);
        lua_rawseti(L, -2, i);
    }
    return 1;
}

/* note_origin(table): remembers the running line for later errors. Returns true if that is its first line. */
static int core_note_origin(lua_State *L) {
    if (script_of(L)->loaded || script_of(L)->built_in || !lua_istable(L, 1) || origin_find(L, 1).line) return 0;
    origin_record(L, 1);
    lua_pushboolean(L, origin_find(L, 1).line);
    return 1;
}

const luaL_Reg generators_core[] = {{"note_origin", core_note_origin},
                                    {"nanoseconds", core_seconds_to_ns},
                                    {"exponential_ns", core_draw_exponential},
                                    {"operation", core_fill_operation},
                                    {"free_clients", core_free_clients},
                                    {"copy_elements", core_copy_elements},
                                    {nullptr, nullptr}};

struct listed_op {
    uint64_t at_ns;
    uint32_t client;
    bool taken;
};

/* The field `operations` of a scenario: a list of { at, client, f, key, value } that the clients execute instead of
 * generated operations. The workload still provides recipes, final reads and checks. */
struct operation_list {
    struct generator base; /* must be first */
    struct script *script;
    int list; /* registry reference of the Lua list `operations` */
    struct listed_op *ops;
    uint32_t count, first, next;       /* ops[first] is the first one not taken; peek announced ops[next] */
    const struct gen_context *context; /* context and out are valid only during take */
    struct gen_op *out;
};

/* Finds the first operation not yet taken whose client is free, so a busy client does not delay the others. Never
 * returns GEN_DONE, so the main phase lasts its full time. */
static enum gen_state list_peek(struct generator *g, const struct gen_context *c, uint64_t *due_ns, struct error *e) {
    struct operation_list *l = (struct operation_list *)g;
    while (l->first < l->count && l->ops[l->first].taken) l->first++;
    for (l->next = l->first; l->next < l->count; l->next++) {
        *due_ns = l->ops[l->next].at_ns;
        if (!l->ops[l->next].taken && !c->busy[l->ops[l->next].client]) return GEN_READY;
    }
    return GEN_PENDING;
}

static int list_take_protected(lua_State *L) {
    struct operation_list *l = lua_touserdata(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, l->list);
    lua_rawgeti(L, 2, l->next + 1);
    if (l->script->workload.is_lua) {
        push_driver(L, &l->script->workload.main, "adopt");
        lua_pushvalue(L, 3);
        lua_pushinteger(L, l->context->process[l->ops[l->next].client]);
        lua_call(L, 2, 0);
    }
    read_operation(L, 3, &l->script->workload.main, l->context->history, l->out);
    l->out->client = l->ops[l->next].client;
    l->out->intended_ns = l->ops[l->next].at_ns;
    l->out->scheduled = true;
    return 0;
}

static int list_take(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct operation_list *l = (struct operation_list *)g;
    l->ops[l->next].taken = true;
    l->context = c;
    l->out = op;
    return script_protect(l->script, &l->script->load.prng, list_take_protected, l, e);
}

static struct listed_op read_listed_op(struct fields *scenario, uint32_t number, uint64_t previous_ns) {
    lua_State *L = scenario->L;
    struct listed_op op = {};
    const char *text;
    int top = lua_gettop(L);
    struct fields f = fields_of(L, top, "operations"), element = fields_within(scenario, scenario->what);
    if (!lua_istable(L, top) || !fields_seconds(&f, "at", 0, SECONDS_MAX, &op.at_ns) ||
        !fields_string(&f, "f", &text) ||
        !fields_count(&f, "client", 1, script_of(L)->scenario.world.clients, &op.client))
        fields_fail(lua_istable(L, top) ? &element : scenario, "operations",
                    "operation %u needs at, client and f, as in { at = 1, client = 1, f = \"read\", key = \"k0\" }",
                    number);
    fields_string(&f, "key", &text);
    fields_any(&f, "value");
    fields_end(&f);
    if (op.at_ns < previous_ns)
        fields_fail(&element, "at", "operation %u is earlier than the one before it; sort them by their time", number);
    lua_settop(L, top - 1);
    op.client--;
    return op;
}

/*| @field Scenario.operations ListedOperation[] [scenarios/scenario-fields]
 *| The exact operations to run, sorted by time. They replace those that the workload generates.
 *|
 *| `harrow help ListedOperation` explains the fields of an element.
 *| @example operations = { { at = 1, client = 1, f = "write", key = "k0", value = 7 } }, min_ops = 1
 *|
 *| @type ListedOperation
 *| An element of a scenario's `operations`.
 *| @option at seconds = required -- when the operation is due
 *| @option client integer = required -- the client that runs it, counted from 1
 *| @option f string = required -- its name, such as `"read"`
 *| @option key string -- its key
 *| @option value any -- its argument */
void operations_read(struct fields *scenario) {
    static const struct generator_ops ops = {.peek = list_peek, .take = list_take};
    lua_State *L = scenario->L;
    struct script *s = script_of(L);
    if (!fields_table(scenario, "operations")) return;
    struct operation_list *l = arena_alloc(&s->arena, sizeof *l);
    *l = (struct operation_list){.base = {&ops}, .script = s, .count = (uint32_t)lua_rawlen(L, -1)};
    l->ops = arena_alloc(&s->arena, (l->count + 1) * sizeof *l->ops);
    for (uint32_t i = 0; i < l->count; i++) {
        lua_rawgeti(L, -1, i + 1);
        l->ops[i] = read_listed_op(scenario, i + 1, i ? l->ops[i - 1].at_ns : 0);
    }
    l->list = luaL_ref(L, LUA_REGISTRYINDEX);
    s->workload.listed = &l->base;
}
