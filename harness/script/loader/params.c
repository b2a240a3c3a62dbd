/* What can vary between runs of one scenario: parameters from param(), the values that --set overrides, what the target
 * supports, and what depends on the seed: single numbers with between(), or the whole text with drawn(). */
#include "harness/script/loader/loader.h"

#include <math.h>

#include "base/json.h"
#include "base/lua/bundle.h"
#include "base/lua/text.h"
#include "targets/runtime/target_file.h"
#include "targets/target.h"

const struct script_options *load_options(lua_State *L, const char *function) {
    if (script_of(L)->loaded) script_fail(L, "%s: can only be called while the scenario is being loaded", function);
    return script_of(L)->load.options;
}

static const char *take_set_option(struct script *s, const char *name) {
    const char *value = nullptr;
    for (size_t i = 0; i < s->load.options->sets_count; i++) {
        if (strcmp(s->load.options->sets[i].key, name) != 0) continue;
        s->load.sets_used[i] = true;
        value = s->load.options->sets[i].value; /* the last --set of a name wins */
    }
    return value;
}

const char *params_take_override(struct script *s, const char *name) {
    return json_object_get(s->load.params, name) ? nullptr : take_set_option(s, name);
}

void script_quote_sets(const struct script_set *sets, size_t count, struct error *e) {
    static const char flag[] = "--set ";
    for (const struct script_set *set = sets; count-- > 0; set++) {
        if (!set->prefix) continue;
        char *written = xformat("%s%s", flag, set->key);
        for (size_t at = 0; (at = lua_text_word(bytes_str(e->text), at, written)) != NOT_FOUND;
             at += strlen(set->prefix)) {
            struct error old = *e;
            error_set(e, "%.*s%s%s", (int)at, old.text, set->prefix, old.text + at + strlen(flag));
        }
        free(written);
    }
}

/* Replaces the default at stack index 2 by the value of --set, converted to the type of the default. */
static void override_param(lua_State *L, const char *name, const char *text) {
    switch (lua_type(L, 2)) {
    case LUA_TNUMBER:
        if (!lua_stringtonumber(L, text)) script_fail(L, "--set %s=%s: expected a number", name, text);
        if (!isfinite(lua_tonumber(L, -1))) script_fail(L, "--set %s=%s: expected a finite number", name, text);
        break;
    case LUA_TBOOLEAN:
        if (strcmp(text, "true") != 0 && strcmp(text, "false") != 0) {
            script_fail(L, "--set %s=%s: expected true or false", name, text);
        }
        lua_pushboolean(L, strcmp(text, "true") == 0);
        break;
    default: lua_pushstring(L, text);
    }
    lua_replace(L, 2);
}

/* Converts x to JSON. A whole number becomes an integer, so that it prints as 50 rather than 50.0. */
static json_t *json_number_of(double x) {
    return x == floor(x) && fabs(x) < 1e15 ? json_integer((json_int_t)x) : json_real(x);
}

static json_t *param_to_json(lua_State *L, int at) {
    if (lua_type(L, at) == LUA_TSTRING) return json_string(lua_tostring(L, at));
    if (lua_type(L, at) == LUA_TBOOLEAN) return json_boolean(lua_toboolean(L, at));
    return lua_isinteger(L, at) ? json_integer(lua_tointeger(L, at)) : json_number_of(lua_tonumber(L, at));
}

/*| @function param(name, default) -> any [scenarios/parameters]
 *| Declares a parameter of the scenario. Returns the value that `--set` gives it, or else the default.
 *|
 *| A parameter hides a scenario field of the same name. After `param("nodes", 3)`, `--set nodes=5` changes what
 *| `param` returns, but does not set the `nodes` field. Call `param` and `given` while the scenario loads, not
 *| inside a nemesis or a generator.
 *| @arg name string -- the name for `--set`
 *| @arg default number|boolean|string -- the default, which also fixes the type
 *| @example workload = register { keys = param("hot_keys", 2) } */
static int declare_param(lua_State *L) {
    struct script *s = script_of(L);
    lua_settop(L, 2);
    int type = lua_type(L, 2);
    if (lua_type(L, 1) != LUA_TSTRING) script_fail(L, "param: the name is missing; write param(\"name\", default)");
    if (s->loaded) script_fail(L, "param: parameters can only be declared while the scenario is being loaded");
    const char *name = lua_tostring(L, 1);
    if (type != LUA_TNUMBER && type != LUA_TBOOLEAN && type != LUA_TSTRING) {
        script_fail(L, "param: the default of '%s' must be a number, a boolean or a string, not %s", name,
                    describe_value(L, 2));
    }
    const char *text = take_set_option(s, name);
    if (text) override_param(L, name, text);
    if (!json_object_get(s->load.params, name)) json_object_set_new(s->load.params, name, param_to_json(L, 2));
    lua_settop(L, 2);
    return 1;
}

/*| @function given(name) -> string|nil
 *| Returns the text that `--set` gives for a name, or nil.
 *|
 *| Call it while the scenario loads, not inside a nemesis or a generator.
 *| @arg name string -- the name for `--set`
 *| @example nodes = given("large") and 7 or 3 */
static int given_text(lua_State *L) {
    load_options(L, "given");
    lua_pushstring(L, take_set_option(script_of(L), luaL_checkstring(L, 1)));
    return 1;
}

/*| @function supports(what) -> boolean [scenarios/target-queries]
 *| Returns whether the target has an operation or a feature.
 *|
 *| It accepts the name of an operation, an [optional feature](target-file.md#features-that-a-system-lacks) of a
 *| target file, or one of these features:
 *|
 *| - `"txn:range"`, and likewise for each [step](workloads.md#steps-of-a-transaction): its `txn` has this step. If the
 *|   target file does not say so, harrow [tries the steps](target-file.md#transactions) first.
 *| - `"snapshot_isolation"`, `"serializable"`: it promises at least this isolation level.
 *| - `"order"`: the target puts the changes to all keys in one total order.
 *| - `"disorder"`: its messages can arrive twice or out of order.
 *| - `"transfer"`: its leader can hand over to another node.
 *| - `"cluster"`: it uses the [cluster settings](scenarios.md#cluster-settings).
 *| - `"preempt"`: harrow can preempt its threads.
 *| - `"stream_faults"`: [faults of HTTP and TCP streams](faults.md#http-and-tcp-streams) work.
 *| - `"file_faults"`: disk faults can [name files](faults.md#faults-of-some-files).
 *| - `"call_delays"`: `disk.slow` can delay only reads, or only writes.
 *| - `"io_steps"`: a fault can await a step of I/O, such as `"after rename"`.
 *| - `"dns_faults"`: it declares `uses_names`, and harrow can disturb its lookups.
 *| - `"new_address"`: `process.move` works on some of its nodes.
 *| - `"twins"`: `process.twin` works, whether or not the target tolerates it.
 *| - `"lies"`: its option `lies` works, too.
 *| - `"liars"`: `process.lie` works, whether or not the target tolerates it.
 *| - `"slow_minority"`: its writes need not wait for a slow follower.
 *| - `"follower_reads"`: nodes other than the leader serve reads.
 *| - `"membership"`: it supports membership changes.
 *| - `"learners"`: it can have members that do not vote.
 *| - `"demote"`: it can turn a voter into such a learner.
 *| - `"survives_damage"`, `"survives_truncation"`: it promises to survive a damaged or a truncated file on a node.
 *| - `"survives_wipe"`, `"survives_restore"`: it promises to survive a node whose disk is emptied, or replaced by an
 *|   older copy.
 *| - `"forgets"`: a [protocol setting](kv.md#the-protocols) makes a node lose its state when it
 *|   restarts.
 *| - `"stale_reads"`: it promises only stale reads, or weaker transactions than strict serializability.
 *| - `"session_reads"`: a protocol setting orders reads only within each session.
 *| - `"upkeep"`: it has maintenance tasks.
 *| - `"tests"`: it runs [test commands](applications.md#test-commands).
 *| - `"maelstrom"`: it can run the [workloads of node programs](workloads.md#node-programs).
 *| @arg what string -- an operation such as `"txn"`, or a feature such as `"membership"`
 *| @example workload = supports "txn" and bank {} or register {} */
static int query_support(lua_State *L) {
    const char *what = luaL_checkstring(L, 1);
    const struct script_options *o = load_options(L, "supports");
    lua_pushboolean(L, !o->supports || o->supports(o->target, what));
    return 1;
}

/*| @function nodes_of(size) -> table[]|nil
 *| Returns the [`kind` and `programs`](target-file.md#kinds-of-nodes) of each node in a cluster of this size.
 *| Returns nil if the target cannot have that size.
 *| @arg size integer -- the number of nodes
 *| @example nodes = nodes_of(3) and 3 or 5 */
static int describe_nodes(lua_State *L) {
    const struct script_options *o = load_options(L, "nodes_of");
    struct third_party_outline nodes[NODES_MAX] = {};
    lua_Integer size = lua_tointeger(L, 1);
    lua_pushnil(L);
    if (size < 1 || size > MEMBERS_MAX) return 1;
    if (o->outline && !o->outline(o->target, (uint32_t)size, nodes)) return 1;
    lua_newtable(L);
    for (const struct third_party_outline *n = nodes; n < nodes + size; n++) {
        lua_newtable(L);
        if (*n->kind) set_string(L, "kind", n->kind);
        lua_newtable(L);
        for (size_t i = 0; i < n->programs_count; i++) append_string(L, n->programs[i]);
        lua_setfield(L, -2, "programs");
        append_top(L);
    }
    return 1;
}

/* Pushes the table for a text such as "{0.001,0.002}". Returns false if the text has another form. */
static bool push_range(lua_State *L, const char *text) {
    char ends[2][32];
    int size = 0;
    if (sscanf(text, "{ %31[^, ] , %31[^,} ] }%n", ends[0], ends[1], &size) != 2 || text[size]) return false;
    lua_newtable(L);
    for (size_t i = 0; i < 2; i++) {
        if (!lua_stringtonumber(L, ends[i])) lua_pushstring(L, ends[i]);
        append_top(L);
    }
    return true;
}

/* Stores the text of a --set in the setting's field of the scenario's table, as a number, boolean or range if possible.
 * The value is later validated as if the scenario had written it. */
static void override_field(lua_State *L, int table, const struct setting_row *row, const char *text) {
    int top = lua_gettop(L), type = row->table ? lua_getfield(L, table, row->table) : LUA_TNIL;
    if (type == LUA_TTABLE || type == LUA_TNIL) { /* any other type is reported when the table is read */
        if (!row->table)
            lua_pushvalue(L, table);
        else
            luaL_getsubtable(L, table, row->table);
        if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0)
            lua_pushboolean(L, *text == 't');
        else if (!lua_stringtonumber(L, text) && !push_range(L, text))
            lua_pushstring(L, text);
        lua_setfield(L, -2, row->name);
        script_of(L)->load.overrides[row->id] = text;
    }
    lua_settop(L, top);
}

void params_override_settings(lua_State *L, int table) {
    EACH_SETTING(row) {
        const char *text = row->not_settable ? nullptr : params_take_override(script_of(L), row->name);
        if (text) override_field(L, table, row, text);
    }
}

/*| @term known_bugs [scenarios/set-keys]
 *| `--set known_bugs=avoid` makes the shipped and generated scenarios leave out what triggers a target's [known
 *| bugs](targets.md). The default is `find`. Every scenario accepts this key. */
static void refuse_unused_set_options(lua_State *L) {
    struct script *s = script_of(L);
    const char *names[SETTINGS_COUNT + 256];
    size_t count = 0;
    /* Every scenario accepts --set known_bugs, so that a suite can pass it to all of them. */
    const char *known_bugs = take_set_option(s, "known_bugs");
    if (known_bugs && strcmp(known_bugs, "find") != 0 && strcmp(known_bugs, "avoid") != 0)
        script_fail_at(L, 0, "--set known_bugs=%s: expected find or avoid", known_bugs);
    for (void *at = json_object_iter(s->load.params); at && count < 250; at = json_object_iter_next(s->load.params, at))
        names[count++] = json_object_iter_key(at);
    names[count++] = "clients";
    if (s->workload.rate >= 0 && !json_object_get(s->load.params, "rate")) names[count++] = "rate";
    if (s->workload.keys >= 0 && !json_object_get(s->load.params, "keys")) names[count++] = "keys";
    if (s->scenario.world.tests.enabled) names[count++] = "template";
    if (s->scenario.workload_config) {
        static const char *const of_workload[] = {"start", "read_share", "conflict"};
        for (size_t i = 0; i < sizeof of_workload / sizeof *of_workload; i++)
            if (!json_object_get(s->load.params, of_workload[i])) names[count++] = of_workload[i];
    }
    size_t own_count = count; /* the fields that every scenario has are too many for a message */
    EACH_SETTING(row)
        if (!row->not_settable) names[count++] = row->name;

    for (size_t i = 0; i < s->load.options->sets_count; i++) {
        if (s->load.sets_used[i]) continue;
        const char *key = s->load.options->sets[i].key, *dot = strrchr(key, '.');
        const char *nearest = nearest_name(dot ? dot + 1 : key, names, count); /* network.latency is set as latency */
        if (s->load.options->unknown_key) *s->load.options->unknown_key = (struct unknown_key){key, nearest != nullptr};
        if (nearest) script_fail_at(L, 0, "--set %s: there is no such parameter; did you mean '%s'?", key, nearest);
        script_fail_at(L, 0,
                       "--set %s: there is no such parameter. The parameters are: %s, and the fields that "
                       "'harrow help Scenario' lists",
                       key, join_names(L, names, own_count));
    }
}

/* A protocol's own setting `reads` chooses the same thing as cluster.reads, and overrides it if it follows the target's
 * name. A protocol with session reads ignores cluster.reads anyway. */
static void override_read_mode(struct script *s) {
    const struct target *t = s->load.options->given_target;
    if (t && t->takes_settings && target_spec_sets(t, "reads") && !t->promises.session_order)
        s->scenario.world.reads = READ_INDEX;
}

void params_finish(lua_State *L) {
    struct script *s = script_of(L);
    refuse_unused_set_options(L);
    override_read_mode(s);
    struct scenario *out = &s->scenario;
    out->calls_between = s->load.betweens_count > 0;
    json_t *all = json_pack("{s:I, s:o, s:I}", "nodes", (json_int_t)(out->world.nodes - out->world.spares), "time",
                            json_number_of(ns_to_seconds(out->time_ns)), "clients", (json_int_t)out->world.clients);
    if (s->workload.rate >= 0) json_object_set_new(all, "rate", json_number_of(s->workload.rate));
    if (s->workload.keys >= 0) json_object_set_new(all, "keys", json_number_of(s->workload.keys));
    if (out->world.spares)
        json_object_set_new(all, out->world.twins ? "twins" : "spares", json_integer(out->world.spares));
    json_object_update(all, s->load.params);
    char *text = shorten_json_numbers(json_dumps(all, JSON_COMPACT));
    out->options_json = script_keep(s, text);
    free(text);
    json_decref(all);
}

struct between {
    int line;
    const char *value;
};

/*| @function between(low, high) -> any [scenarios/random-numbers]
 *| Returns a random integer if both limits are integers, and otherwise a random number of seconds.
 *|
 *| While the scenario loads, these numbers come from a separate stream. So replacing a call by its result changes no
 *| other random number.
 *| @arg low number -- the smallest result
 *| @arg high number -- the largest result
 *| @example nodes = between(3, 7) */
static int draw_between(lua_State *L) {
    struct script *s = script_of(L);
    if (lua_type(L, 1) != LUA_TNUMBER || lua_type(L, 2) != LUA_TNUMBER || lua_compare(L, 2, 1, LUA_OPLT))
        script_fail(L, "between: expected two numbers, the lower one first, as in nodes = between(3, 7)");
    bool whole = lua_isinteger(L, 1) && lua_isinteger(L, 2);
    uint64_t low = (uint64_t)(whole ? lua_tointeger(L, 1) : seconds_argument(L, 1, "between", -SECONDS_MAX));
    uint64_t high = (uint64_t)(whole ? lua_tointeger(L, 2) : seconds_argument(L, 2, "between", -SECONDS_MAX));
    int64_t drawn = (int64_t)(low + prng_between(s->loaded ? s->random : &s->load.between_prng, 0, high - low));
    if (whole)
        lua_pushinteger(L, drawn);
    else
        lua_pushnumber(L, (double)drawn / 1e9);
    if (s->loaded) return 1;
    const char *text = text_of(L, lua_gettop(L));
    struct script_place at = script_place(s, L);
    ARRAY_ROOM(s->load.betweens, s->load.betweens_count, s->load.betweens_capacity);
    s->load.betweens[s->load.betweens_count++] = (struct between){at.required ? 0 : at.line, script_keep(s, text)};
    lua_pop(L, 1);
    return 1;
}

/*| @function in_turn(list) -> any
 *| Returns the first element for seed 1, the second for seed 2, and so on. After the last, it starts again.
 *| @arg list any[] -- the values to try
 *| @example nodes = in_turn { 3, 5, 7 } */
static int take_in_turn(lua_State *L) {
    if (!lua_istable(L, 1) || !lua_rawlen(L, 1)) script_fail(L, "in_turn: expected a list with at least one element");
    uint64_t count = lua_rawlen(L, 1);
    lua_rawgeti(L, 1, (lua_Integer)((script_of(L)->seed + count - 1) % count + 1));
    return 1;
}

void params_add_choices(lua_State *L, int at) {
    struct script *s = script_of(L);
    luaL_checktype(L, at, LUA_TTABLE);
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1))
        if (lua_type(L, -2) != LUA_TSTRING || !lua_istable(L, -1))
            script_fail(L, "drawn: expected the choices as in { faults = { kill = true } }");

    json_t *all = s->scenario.choices_json ? json_loads(s->scenario.choices_json, 0, nullptr) : json_object();
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
        json_t *names = json_object();
        for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1))
            if (lua_type(L, -2) == LUA_TSTRING && lua_toboolean(L, -1))
                json_object_set_new(names, lua_tostring(L, -2), json_true());
        json_object_set_new(all, lua_tostring(L, -2), names);
    }
    char *text = json_dumps(all, JSON_COMPACT | JSON_SORT_KEYS);
    s->scenario.choices_json = script_keep(s, text);
    free(text);
    json_decref(all);
}

/*| @function drawn(text, choices?) -> Scenario [scenarios/generated-scenarios]
 *| Loads source text that your scenario has generated, and returns its table. `harrow draw` prints that text. A
 *| scenario can call it only once.
 *| @arg text string -- the source of a scenario
 *| @arg choices table<string, table<string, boolean>> -- what this seed chose, such as `{ faults = { kill = true }
 *|   }`. A hunt can then suggest `--set faults=-kill` to avoid a failure
 *| @example return drawn(("return { nodes = %d, time = 10, workload = register {} }"):format(choose { 3, 5 })) */
static int run_drawn_text(lua_State *L) {
    struct script *s = script_of(L);
    size_t size;
    const char *text = luaL_checklstring(L, 1, &size);
    if (s->loaded || s->scenario.drawn)
        script_fail(L, "drawn: can be called only once, while the scenario is being loaded");
    if (!lua_isnoneornil(L, 2)) params_add_choices(L, 2);
    s->scenario.drawn = arena_copy(&s->arena, text, size + 1);
    s->text = bytes_of(s->scenario.drawn, size);
    prng_seed(&s->load.prng, s->seed, STREAM_LOAD); /* reseeded, so the text behaves as if loaded from a file */
    prng_seed(&s->load.between_prng, s->seed, STREAM_BETWEEN);
    target_settings_forget(L);
    modules_compile(L, s->text);
    lua_call(L, 0, 1);
    return 1;
}

/* Returns the length of the call of between() that starts at `at`, or 0 if none starts there. */
static size_t between_length(const uint8_t *at, const uint8_t *end) {
    static const char name[] = "between(";
    size_t size = strlen(name), depth = 1;
    if ((size_t)(end - at) < size || memcmp(at, name, size) != 0) return 0;
    for (; at + size < end && depth; size++) depth += at[size] == '(' ? 1 : at[size] == ')' ? SIZE_MAX : 0;
    return size;
}

static char *replace_betweens(const struct script *s, struct bytes text) {
    struct buffer out = {};
    size_t next = 0, skip = 0;
    int line = 1;
    for (const uint8_t *at = text.data, *end = at + text.size; at < end; line += *at++ == '\n') {
        if (!skip && next < s->load.betweens_count && s->load.betweens[next].line == line &&
            (skip = between_length(at, end)))
            buffer_printf(&out, s->load.betweens[next].value[0] == '-' ? "(%s)" : "%s", s->load.betweens[next].value),
                next++;
        if (skip)
            skip--;
        else
            buffer_append(&out, at, 1);
    }
    buffer_append(&out, "", 1);
    if (next < s->load.betweens_count) buffer_free(&out); /* a call in a loop has no single value */
    return (char *)out.data;
}

char *script_drawn_text(const struct script *s, struct bytes text) {
    const struct scenario *k = &s->scenario;
    if (s->translation) return xstrdup(s->translation);
    if (!k->drawn && !k->drawn_faults && s->load.betweens_count == 0)
        return xformat("%.*s", (int)text.size, (const char *)text.data);
    if (!k->drawn_faults) return k->drawn ? xstrdup(k->drawn) : replace_betweens(s, text);

    (void)lua_source(&text, nullptr); /* what it skips is allowed only at the start of a file */
    char *rest = k->drawn ? xstrdup(k->drawn) : replace_betweens(s, text);
    char *whole = rest ? xformat("%s%s", k->drawn_faults, rest) : nullptr;
    free(rest);
    return whole;
}

const luaL_Reg params_globals[] = {{"param", declare_param},  {"supports", query_support}, {"nodes_of", describe_nodes},
                                   {"between", draw_between}, {"in_turn", take_in_turn},   {"given", given_text},
                                   {"drawn", run_drawn_text}, {nullptr, nullptr}};
