/* The field `workload` of a scenario, and the constructors of the workloads in C, such as register { ... }. */
#include "harness/script/loader/loader.h"
#include "harness/script/runtime/runtime.h"

#include <math.h>

#include "harness/worlds/capabilities.h"
#include "targets/target.h"

#define START_MAX_S 1e6

static void read_operation_mix(struct fields *f, struct workload_config *c) {
    if (!fields_table(f, "mix")) return;
    char what[64];
    snprintf(what, sizeof what, "%s: mix", f->what);
    struct fields mix = fields_within(f, what);
    uint32_t sum = 0;
    for (uint16_t op = 0; op < OP_CUSTOM; op++) {
        if (!(workload_kinds[c->kind].functions >> op & 1)) continue;
        fields_count(&mix, known_operations[op].name, 0, 1000000, &c->weights[op]);
        sum += c->weights[op];
    }
    fields_end(&mix);
    if (sum == 0) fields_fail(f, "mix", "mix: at least one weight must be above 0");
    lua_pop(f->L, 1);
}

static void read_key_distribution(struct fields *f, struct workload_config *c) {
    static const char *const options[] = {"uniform", "zipf"};
    size_t by = 0;
    double zipf = 0.99;
    fields_choice(f, "keys_by", options, 2, &by);
    bool given = fields_number(f, "zipf", 0.001, 10, &zipf);
    if (given && by == 0) fields_fail(f, "zipf", "zipf has no effect unless keys_by = \"zipf\"");
    if (by == 1) c->zipf_permille = (uint32_t)(zipf * 1000 + 0.5);
}

static void read_conflict_share(struct fields *f, struct workload_config *c) {
    double share = 0;
    c->own_keys = fields_number(f, "conflict", 0, 1, &share);
    c->conflict_ppm = (uint32_t)(share * 1e6 + 0.5);
    if (c->own_keys && c->zipf_permille)
        fields_fail(f, "conflict", "conflict cannot be combined with keys_by = \"zipf\"");
}

static uint32_t rate_to_millihertz(lua_State *L, double rate) {
    if (rate > 0 && rate < 0.001) script_fail(L, "rate must be at least 0.001, or 0 for no limit");
    return (uint32_t)(rate * 1000 + 0.5);
}

/*| @type KeyOptions [workloads/single-keys]
 *| The options that `register`, `append`, `counter`, `set` and `transactions` share.
 *| @option clients integer = 10 -- the number of clients, up to 4,096
 *| @option rate per_second = 100 -- the operations of all clients together. With 0, each client starts an operation
 *|   as soon as its last one has ended
 *| @option start seconds = 0 -- the time before the first operation is due
 *| @option steady boolean = false -- if true, operations are due at equal intervals, not as a Poisson process
 *| @option think seconds -- replaces `rate`: the mean time that each client pauses between its operations
 *| @option mix table<string, integer> = depends on the workload -- the weights of the operations, such as `{ read =
 *|   6, write = 3, cas = 1 }`. Operations that are left out do not run
 *| @option keys_by "uniform"|"zipf" = "uniform" -- the distribution from which clients choose keys
 *| @option zipf number = 0.99 -- the exponent for `keys_by = "zipf"`
 *| @option conflict fraction -- the fraction of operations that go to one common key. The other operations go to
 *|   keys that only one client uses, and `keys` is then the number of keys per client */

/* The constructor of a workload in C. Upvalue 1 is its index in workload_kinds. */
static int new_workload(lua_State *L) {
    uint32_t kind = (uint32_t)lua_tointeger(L, lua_upvalueindex(1));
    const char *what = workload_kinds[kind].name;
    char example[64];
    snprintf(example, sizeof example, "%s { rate = 100 }", what);
    struct fields f = fields_of_argument(L, what, example);
    struct workload_config c = {.kind = kind, .keys = workload_kinds[kind].keys, .clients = 10};
    double rate = 100;
    fields_count(&f, "keys", 1, WORKLOAD_KEYS_MAX, &c.keys);
    fields_count(&f, "clients", 1, SCENARIO_CLIENTS_MAX, &c.clients);
    bool has_rate = fields_number(&f, "rate", 0, RATE_MAX, &rate);
    fields_seconds(&f, "start", 0, START_MAX_S, &c.start_ns);
    fields_boolean(&f, "steady", &c.steady);
    bool has_think = fields_seconds(&f, "think", 0, 3600, &c.think_ns);
    if (has_think && has_rate && rate > 0) {
        fields_fail(&f, "think",
                    "rate and think cannot be combined: rate starts operations at a fixed rate, think pauses after "
                    "each operation");
    }
    if (has_think) rate = 0;
    if (c.steady && rate == 0) fields_fail(&f, "steady", "steady can only be used together with rate");
    read_operation_mix(&f, &c);
    read_key_distribution(&f, &c);
    read_conflict_share(&f, &c);
    if (kind == WORKLOAD_REGISTER) fields_count(&f, "values", 0, 1000000, &c.values);
    if (kind == WORKLOAD_REGISTER) fields_count(&f, "value_bytes", 0, 1 << 20, &c.value_bytes);
    if (kind == WORKLOAD_TRANSACTIONS) {
        bool lists = true;
        c.steps = 4;
        fields_count(&f, "steps", 1, 16, &c.steps);
        fields_count(&f, "appends_per_key", 1, 1000000, &c.appends_per_key);
        fields_boolean(&f, "lists", &lists);
        c.registers = !lists;
    }
    lua_pushliteral(L, "surge");
    if (lua_rawget(L, f.table) != LUA_TNIL)
        fields_fail(&f, "surge", "surge is a field of the scenario; write it next to workload, not inside it");
    lua_pop(L, 1);
    fields_end(&f);
    c.rate_hz_milli = rate_to_millihertz(L, rate);
    *(struct workload_config *)lua_newuserdatauv(L, sizeof c, 0) = c;
    luaL_newmetatable(L, WORKLOAD_TYPE);
    lua_setmetatable(L, -2);
    return 1;
}

void workloads_open(lua_State *L) {
    lua_pushcfunction(L, tests_workload_new);
    lua_setfield(L, -2, "tests");
    for (size_t kind = 0; kind < workload_kinds_count; kind++) {
        lua_pushinteger(L, (lua_Integer)kind);
        set_closure(L, workload_kinds[kind].name, new_workload);
    }
}

/* Reads the number that --set gives for a field of the workload. Returns false if --set gives none. */
static bool read_set_number(lua_State *L, const char *name, double low, double high, bool whole, double *out) {
    const char *text = params_take_override(script_of(L), name);
    if (!text) return false;
    double value = lua_stringtonumber(L, text) ? lua_tonumber(L, -1) : NAN;
    if (!(value >= low && value <= high) || (whole && value != floor(value))) {
        script_fail_at(L, 0, "--set %s=%s: expected a %snumber from %.14g to %.14g", name, text, whole ? "whole " : "",
                       low, high);
    }
    lua_pop(L, 1);
    *out = value;
    return true;
}

/*| @field Scenario.clients integer = the number in the workload [scenarios/scenario-settings]
 *| The number of clients, up to 4,096. It overrides the workload's own option.
 *| @example clients = 20 */
static uint32_t read_clients_field(struct fields *f, bool *given) {
    uint32_t clients = script_of(f->L)->scenario.world.clients;
    double override;
    *given = fields_count(f, "clients", 1, SCENARIO_CLIENTS_MAX, &clients);
    if (!read_set_number(f->L, "clients", 1, SCENARIO_CLIENTS_MAX, true, &override)) return clients;
    *given = true;
    return (uint32_t) override;
}

/*| @term read_share [scenarios/set-keys]
 *| `--set read_share=0.9` makes 90 % of the operations reads, in the [workloads for single
 *| keys](workloads.md#single-keys). The other operations keep their proportions. */

/* If the mix has only reads, the other operations get the proportions of the default mix. */
static void set_read_share(lua_State *L, struct workload_config *c, double share) {
    const struct workload_kind *kind = &workload_kinds[c->kind];
    double others = 0;
    if (!(kind->functions >> OP_READ & 1))
        script_fail_at(L, 0, "--set read_share: the workload %s has no operation `read`", kind->name);
    c->weights[OP_READ] = 0;
    if (!memcmp(c->weights, (uint32_t[OP_CUSTOM]){}, sizeof c->weights))
        memcpy(c->weights, kind->weights, sizeof c->weights);
    for (size_t op = 0; op < OP_CUSTOM; op++) others += op == OP_READ ? 0 : c->weights[op];
    for (size_t op = 0; op < OP_CUSTOM; op++)
        c->weights[op] = (uint32_t)(1e6 * (op == OP_READ ? share : (1 - share) * c->weights[op] / others) + 0.5);
}

/* The default mix of `register` is a test without cas, too. A mix that the scenario gives is never changed. */
static void fit_default_mix(struct script *s, struct workload_config *c, bool is_default) {
    const struct target *t = s->scenario.target;
    if (!is_default || c->kind != WORKLOAD_REGISTER || !t || !t->file || target_has_operation(t, "cas")) return;
    if (!memcmp(c->weights, (uint32_t[OP_CUSTOM]){}, sizeof c->weights))
        memcpy(c->weights, workload_kinds[c->kind].weights, sizeof c->weights);
    s->scenario.omits_cas = c->weights[OP_CAS] > 0;
    c->weights[OP_WRITE] += c->weights[OP_CAS];
    c->weights[OP_CAS] = 0;
}

static void read_c_workload(struct fields *f, const struct workload_config *w, uint32_t clients, bool clients_given) {
    struct script *s = script_of(f->L);
    struct workload_config *c = &s->workload.config;
    double value;
    *c = *w;
    s->scenario.workload_config = c;
    if (clients_given) c->clients = clients;
    if (read_set_number(f->L, "rate", 0, RATE_MAX, false, &value)) c->rate_hz_milli = rate_to_millihertz(f->L, value);
    if (read_set_number(f->L, "keys", 1, WORKLOAD_KEYS_MAX, true, &value)) c->keys = (uint32_t)value;
    if (read_set_number(f->L, "start", 0, START_MAX_S, false, &value)) c->start_ns = (uint64_t)(value * 1e9 + 0.5);
    if (read_set_number(f->L, "read_share", 0, 1, false, &value)) set_read_share(f->L, c, value);
    fit_default_mix(s, c, !memcmp(w->weights, (uint32_t[OP_CUSTOM]){}, sizeof w->weights));
    if (read_set_number(f->L, "conflict", 0, 1, false, &value)) {
        if (c->zipf_permille) script_fail_at(f->L, 0, "--set conflict cannot be combined with keys_by = \"zipf\"");
        c->own_keys = true;
        c->conflict_ppm = (uint32_t)(value * 1e6 + 0.5);
    }
    if (c->own_keys && (uint64_t)c->clients * c->keys > WORKLOAD_KEYS_MAX) {
        script_fail_at(f->L, 0, "%u clients with %u keys each are too many; there can be %u keys in total", c->clients,
                       c->keys, WORKLOAD_KEYS_MAX);
    }
    if (c->kind == WORKLOAD_TRANSACTIONS)
        s->scenario.features |= CAPABILITY_STEPS(STEP_BIT(R) | (c->registers ? STEP_BIT(W) : STEP_BIT(APPEND)));
    s->scenario.world.clients = c->clients;
    s->workload.rate = c->rate_hz_milli / 1000.0;
    s->workload.keys = c->keys;
}

/* Applies --set to an option of the library's workload on top, and returns its value. Returns -1 if the value on top
 * has no such option. */
static double override_option(lua_State *L, const char *name, double low, double high, bool whole) {
    int workload = lua_gettop(L);
    double value = -1;
    if (lua_istable(L, workload) && lua_getfield(L, workload, "with") == LUA_TFUNCTION &&
        lua_getfield(L, workload, "options") == LUA_TFUNCTION) {
        lua_call(L, 0, 1);
        if (lua_getfield(L, -1, name) == LUA_TNUMBER) value = lua_tonumber(L, -1);
    }
    if (value >= 0 && read_set_number(L, name, low, high, whole, &value)) {
        lua_settop(L, workload + 1);
        lua_pushstring(L, name);
        lua_pushnumber(L, value);
        lua_call(L, 2, 1);
        lua_replace(L, workload);
    }
    lua_settop(L, workload);
    return value;
}

void features_read(struct fields *f) {
    lua_State *L = f->L;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 2)) {
        const char *name = luaL_tolstring(L, -1, nullptr);
        const struct capability *row = capability_of_feature(name);
        if (!row) fields_fail(f, "needs", "needs: a list has features such as \"txn:range\", but not '%s'", name);
        script_of(L)->scenario.features |= row->bit;
    }
    lua_pop(L, 1);
}

/* Passes the value on top to the library's `prepare`, which validates it and returns generator, number of clients,
 * final generator, recipes, last_call, names of default checks, and source text. Returns whether the workload
 * certainly has no rate. Only a run shows that of a scenario's own generator. */
static bool read_lua_workload(struct fields *f, uint32_t clients, bool clients_given) {
    lua_State *L = f->L;
    struct script *s = script_of(L);
    int value = lua_gettop(L);
    s->workload.rate = override_option(L, "rate", 0, RATE_MAX, false);
    s->workload.keys = override_option(L, "keys", 1, WORKLOAD_KEYS_MAX, true);
    bool has_options = override_option(L, "clients", 1, SCENARIO_CLIENTS_MAX, true) >= 0;

    modules_push_field(L, "harness/script/generators/generator_run.lua", "prepare");
    lua_pushvalue(L, value);
    lua_pushinteger(L, clients);
    lua_pushboolean(L, clients_given);
    lua_call(L, 3, 7);
    if (lua_isstring(L, -1)) s->scenario.workload_source = script_keep(s, lua_tostring(L, -1));
    lua_pop(L, 1);
    if (s->scenario.workload_source && lua_istable(L, value)) {
        if (lua_getfield(L, value, "needs") == LUA_TTABLE) features_read(f);
        lua_settop(L, value + 6);
    }
    checks_keep_models(L, s->workload.checks);
    lua_pop(L, 1);
    int generator = value + 1;
    s->scenario.world.clients = (uint32_t)lua_tointeger(L, generator + 1);
    s->workload.is_lua = true;
    if (lua_istable(L, generator + 3)) {
        s->scenario.own_recipes = !s->scenario.workload_source;
        lua_getfield(L, generator + 3, "ordered");
        s->scenario.ordered = lua_toboolean(L, -1);
        lua_pop(L, 1);
    }
    if (!lua_isnil(L, generator + 2)) {
        lua_pushvalue(L, generator + 2);
        lua_pushvalue(L, generator + 3);
        lua_pushnil(L);
        generators_wrap(L, &s->workload.final, STREAM_FINAL);
    }
    lua_pushvalue(L, generator);
    lua_pushvalue(L, generator + 3);
    lua_pushvalue(L, generator + 4);
    if (!lua_isnil(L, -1)) s->scenario.last_calls = &s->workload.main.base;
    generators_wrap(L, &s->workload.main, STREAM_GENERATOR);
    lua_settop(L, value);
    return has_options && s->workload.rate <= 0;
}

_Noreturn static void fail_without_workload(const struct fields *f) {
    static const char *const workload[] = {"workload"};
    lua_Integer keys = order_keys(f->L, f->table);
    for (lua_Integer i = 1; i <= keys; i++) {
        if (lua_rawgeti(f->L, -1, i) == LUA_TSTRING && nearest_name(lua_tostring(f->L, -1), workload, 1)) {
            const char *field = lua_tostring(f->L, -1);
            fields_fail(f, field, "unknown field '%s'; did you mean 'workload'?", field);
        }
        lua_pop(f->L, 1);
    }
    fields_fail(f, "workload", "workload is missing; write, for example, workload = register { rate = 100 }");
}

/* Whether the value on top is one of harrow's global functions, such as register or bank. */
static bool is_global_function(lua_State *L) {
    bool found = lua_iscfunction(L, -1);
    if (!lua_isfunction(L, -1)) return false;
    lua_pushglobaltable(L);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) found |= lua_rawequal(L, -1, -4);
    lua_pop(L, 1);
    return found;
}

/*| @field Scenario.workload Workload|Generator [scenarios/scenario-parts]
 *| What the clients do: a [workload](workloads.md) or a [generator](scenarios.md#generators). It is required, unless
 *| the target has [test commands](applications.md#test-commands).
 *| @example workload = register { keys = 4, rate = 200 }
 *|
 *| @type Workload [workloads/single-keys]
 *| What the clients do, with the checks that suit it. Functions such as `register` and `generator` return one.
 *| @option [string] any -- a workload that is written in Lua keeps the options of `generator` as fields */
void workload_read(struct fields *f) {
    bool clients_given;
    uint32_t clients = read_clients_field(f, &clients_given);
    if (!fields_any(f, "workload") && !tests_workload_push_default(f->L)) fail_without_workload(f);
    if (tests_workload_read(f, clients_given ? clients : 0)) {
        lua_pop(f->L, 1);
        surges_read(f, true);
        return;
    }

    bool is_closed_loop;
    const struct workload_config *w = luaL_testudata(f->L, -1, WORKLOAD_TYPE);
    if (w) {
        read_c_workload(f, w, clients, clients_given);
        is_closed_loop = script_of(f->L)->workload.rate == 0;
    } else if (is_global_function(f->L)) {
        fields_fail(f, "workload",
                    "workload is a function that creates a workload; call it, as in register { rate = 100 }");
    } else if (lua_istable(f->L, -1) || lua_isfunction(f->L, -1)) {
        is_closed_loop = read_lua_workload(f, clients, clients_given);
    } else {
        fields_fail(f, "workload", "workload must be a built-in one, such as register { ... }, or a generator, not %s",
                    describe_value(f->L, -1));
    }
    lua_pop(f->L, 1);
    surges_read(f, is_closed_loop);
}
