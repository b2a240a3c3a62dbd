/* Reads the table that a scenario returns into struct scenario: its simple fields, nemeses and expected failures. */
#include "base/lua/schema.h"
#include "harness/script/loader/loader.h"
#include "harness/script/runtime/runtime.h"
#include "targets/target.h"

#define RUN_MIN_S 1e-9 /* like --time, it may be anything but 0 */
#define SETTLE_MAX_S 86400.0
#define REGRESSION_SEEDS_MAX 1000000000u
#define SCRAPE_INTERVAL_MIN_S 0.01 /* more scrapes would be a workload of their own */

/* Replaces a fault on top by a nemesis that repeats the fault. Returns whether the top is now a function. */
static bool convert_top_to_nemesis(lua_State *L) {
    if (lua_isfunction(L, -1)) return true;
    if (!script_is_fault(L, -1)) return false;
    modules_push_field(L, "nemesis/schedule.lua", "every");
    lua_createtable(L, 0, 1);
    lua_pushvalue(L, -3);
    lua_setfield(L, -2, "fault");
    lua_call(L, 1, 1);
    lua_replace(L, -2);
    return true;
}

/*| @field Scenario.nemesis Nemesis|Fault|(Nemesis|Fault)[] = no faults [scenarios/scenario-parts]
 *| What injects the [faults](faults.md). The elements of a list run at the same time. A fault by itself is short for
 *| `every { fault = FAULT }`.
 *| @example nemesis = every { fault = process.kill("leader"), min = 2, max = 4 } */
static void read_nemeses(struct fields *f) {
    lua_State *L = f->L;
    struct script *s = script_of(L);
    lua_newtable(L);
    int list = lua_gettop(L);
    uint32_t count = 0;
    if (fields_any(f, "nemesis")) {
        if (convert_top_to_nemesis(L)) {
            lua_rawseti(L, list, ++count);
        } else if (lua_istable(L, -1)) {
            lua_Integer given =
                fields_list_length(f, "nemesis", "every { fault = partition.halves(), min = 2, max = 8 }");
            if (given > NEMESES_MAX)
                fields_fail(f, "nemesis", "nemesis: at most %u can run at the same time", NEMESES_MAX);
            for (lua_Integer i = 1; i <= given; i++) {
                lua_geti(L, -1, i);
                if (!convert_top_to_nemesis(L)) {
                    fields_fail(f, "nemesis", "nemesis: element %lld is %s, not a function or a fault", (long long)i,
                                describe_value(L, -1));
                }
                lua_rawseti(L, list, ++count);
            }
            lua_pop(L, 1);
        } else {
            fields_fail(f, "nemesis",
                        "nemesis must be a function(cluster), a fault such as process.kill(\"leader\"), or a list of "
                        "them, not %s",
                        describe_value(L, -1));
        }
    }
    s->scenario.nemeses = count;
    nemesis_log_start(L);
    s->nemeses.functions_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    needs_read(f);
}

/*| @field Scenario.expect ExpectedFailure|ExpectedFailure[] [scenarios/scenario-fields]
 *| The planted bugs or targets with which the scenario is [known to
 *| fail](../guides/ci.md#prove-that-the-suite-can-fail).
 *|
 *| Each element names a planted bug (`mutant`) or a `target`, and optionally the `check` that must fail.
 *| @example expect = { mutant = "raft/forget-vote" }
 *|
 *| @type ExpectedFailure
 *| A known failure of a scenario. It needs `mutant` or `target`.
 *| @option mutant string -- a planted bug, as `harrow mutants` lists them
 *| @option target string -- the target on which the scenario fails
 *| @option check string = any check -- the check that must fail */
static void read_expectations(struct fields *outer, struct scenario *out) {
    lua_State *L = outer->L;
    if (!fields_any(outer, "expect")) return;
    size_t listed = lua_istable(L, -1) ? lua_rawlen(L, -1) : 0;
    if (listed) fields_list_length(outer, "expect", "{ { mutant = ... }, { target = ... } }");
    out->expectations_count = listed ? listed : 1;
    out->expectations = arena_alloc(&script_of(L)->arena, out->expectations_count * sizeof *out->expectations);
    for (size_t i = 0; i < out->expectations_count; i++) {
        struct expectation x = {"", "", ""};
        if (listed) lua_rawgeti(L, -1, (lua_Integer)i + 1);
        if (lua_istable(L, -1)) {
            struct fields f = fields_within(outer, "expect");
            fields_string(&f, "mutant", &x.mutant);
            fields_string(&f, "target", &x.target);
            fields_string(&f, "check", &x.check);
            fields_end(&f);
        }
        if (!*x.mutant && !*x.target)
            fields_fail(outer, "expect",
                        "name the mutant or target that is expected to fail: expect = { mutant = \"raft/forget-vote\" "
                        "} or { target = \"etcd\" }");
        out->expectations[i] = x;
        lua_pop(L, listed ? 1 : 0);
    }
    lua_pop(L, 1);
}

/*| @field Scenario.regression Regression|false [scenarios/scenario-fields]
 *| Makes the scenario a [regression test](hunts.md#regression-tests) for one cause. `--write` sets this field.
 *| @example regression = { cause = "invariants/violated: election quorum", check = "invariants", seeds = 13 }
 *|
 *| @type Regression
 *| What a regression test guards against, and how well.
 *| @option cause string = required -- the id of the failure's [cause](hunts.md#causes)
 *| @option check string = required -- the check that failed, which the test must exercise
 *| @option seeds integer = 1 -- the number of seeds that `harrow test` runs at least
 *| @option tried integer = 0 -- the number of fresh seeds on which the test was measured when it was written
 *| @option failed integer = 0 -- how many of them failed with the cause
 *| @option weak boolean = false -- the test may miss the bug more often than once in a hundred times
 *| @option inconclusive boolean = false -- `harrow test` calls the test unknown if no seed fails */
static void read_regression(struct fields *outer, struct regression *out) {
    lua_State *L = outer->L;
    if (!fields_any(outer, "regression")) return;
    if (lua_istable(L, -1)) {
        struct fields f = fields_within(outer, "regression");
        out->seeds = 1;
        if (fields_string(&f, "cause", &out->cause)) {
            struct cause_text id = cause_of_wording(out->cause);
            out->cause = arena_copy(&script_of(L)->arena, id.text, strlen(id.text) + 1);
        }
        fields_string(&f, "check", &out->check);
        fields_count(&f, "seeds", 1, REGRESSION_SEEDS_MAX, &out->seeds);
        fields_count(&f, "tried", 0, REGRESSION_SEEDS_MAX, &out->tried);
        fields_count(&f, "failed", 0, out->tried, &out->failed);
        fields_boolean(&f, "weak", &out->is_weak);
        fields_boolean(&f, "inconclusive", &out->is_inconclusive);
        fields_end(&f);
    }
    if (lua_toboolean(L, -1) && (!out->cause || !out->check))
        fields_fail(outer, "regression", "regression must be a table with `cause` and `check`, as --write makes it");
    lua_pop(L, 1);
}

/*| @field Scenario.metrics RecordedMetrics [scenarios/scenario-fields]
 *| The series to record from [the nodes' Prometheus endpoints](node-metrics.md). The report plots them.
 *| @example metrics = { "harrow_term", "harrow_commit_index", interval = 0.1 }
 *|
 *| @type RecordedMetrics
 *| The Prometheus series that a scenario records.
 *| @option [integer] string -- the name of a metric, optionally with labels that a series must have
 *| @option interval seconds = 0.5 -- the time between two scrapes of a node, at least 0.01 */
static void read_metrics(struct fields *outer, struct metrics_request *out) {
    static const char usage[] = "metrics must be a list of names: metrics = { \"harrow_term\", interval = 0.5 }";
    lua_State *L = outer->L;
    struct arena *memory = &script_of(L)->arena;
    if (!fields_table(outer, "metrics")) return;
    size_t count = lua_rawlen(L, -1);
    if (!lua_list_is_whole(L, lua_gettop(L), count, "interval")) fields_fail(outer, "metrics", usage);
    if (count > METRIC_SERIES_MAX)
        fields_fail(outer, "metrics", "metrics can have at most %u names", METRIC_SERIES_MAX);

    const char **selectors = arena_alloc(memory, (count + 1) * sizeof *selectors);
    for (size_t i = 0; i < count; i++) {
        if (lua_rawgeti(L, -1, (lua_Integer)i + 1) != LUA_TSTRING) fields_fail(outer, "metrics", usage);
        selectors[i] = arena_copy(memory, lua_tostring(L, -1), lua_rawlen(L, -1) + 1);
        lua_pop(L, 1);
    }

    *out = (struct metrics_request){selectors, (uint32_t)count, NS_PER_S / 2};
    struct fields f = fields_within(outer, "metrics");
    fields_seconds(&f, "interval", SCRAPE_INTERVAL_MIN_S, RUN_MAX_S, &out->interval_ns);
    lua_pop(L, 1);
}

/* Raises an error for a field that belongs in a nested table or on the command line. */
static void refuse_misplaced_fields(const struct fields *f) {
    static const char *const options[] = {"target", "seed", "world", "mutant"};
    EACH_SETTING(o) {
        if (lua_getfield(f->L, f->table, o->name) != LUA_TNIL && o->table)
            fields_fail(f, o->name, "%s belongs in %s; write %s = { %s = ... }", o->name, o->table, o->table, o->name);
        lua_pop(f->L, 1);
    }
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (lua_getfield(f->L, f->table, options[i]) != LUA_TNIL)
            fields_fail(f, options[i], "%s is not a field; give --%s on the command line", options[i], options[i]);
        lua_pop(f->L, 1);
    }
}

/* Returns the number of nodes nearest to `usual` that the target can have; of two, the smaller. */
static uint32_t default_size(const struct target *t, uint32_t usual) {
    if (t->services.count) return services_size(&t->services);
    for (uint32_t distance = 0; distance < MEMBERS_MAX; distance++) {
        if (distance < usual && target_has_size(t, usual - distance)) return usual - distance;
        if (target_has_size(t, usual + distance)) return usual + distance;
    }
    return usual;
}

static void read_nodes(struct fields *f, struct world_config *w) {
    const struct script_options *o = script_of(f->L)->load.options;
    bool allows_more = o->supports && o->supports(o->target, "maelstrom");
    if (o->given_target) w->nodes = default_size(o->given_target, w->nodes);
    fields_count(f, "nodes", 1, allows_more ? NODES_MAX : MEMBERS_MAX, &w->nodes);
}

/* Whether network.regions.placement has more slots than there are nodes. */
static bool places_spares(struct fields *f, uint32_t nodes) {
    int top = lua_gettop(f->L);
    bool has_more = lua_getfield(f->L, f->table, "network") == LUA_TTABLE &&
                    lua_getfield(f->L, -1, "regions") == LUA_TTABLE &&
                    lua_getfield(f->L, -1, "placement") == LUA_TTABLE && lua_rawlen(f->L, -1) > nodes;
    lua_settop(f->L, top);
    return has_more;
}

/* Adds the spare slots to world.nodes. What is read before this call sees only the first nodes. */
static void read_spares(struct fields *f, struct world_config *w) {
    uint32_t room = w->nodes < MEMBERS_MAX ? MEMBERS_MAX - w->nodes : 0;
    struct script *s = script_of(f->L);
    bool can_change = !s->load.options->supports || s->load.options->supports(s->load.options->target, "membership");
    bool has_function = s->scenario.has_own_nemesis && !s->built_in, changes = s->scenario.needs & NEEDS_MEMBERS;
    bool is_placed = has_function && places_spares(f, w->nodes);
    if (can_change && (changes || is_placed)) w->spares = spares_by_default(w->nodes);
    s->scenario.has_revealed_spares = w->spares && has_function && !is_placed && fields_type(f, "spares") == LUA_TNIL &&
                                      s->load.options->revealed & ~s->scenario.certain_needs & NEEDS_MEMBERS;
    fields_count(f, "spares", 0, MEMBERS_MAX - 1, &w->spares);
    if (can_change && !changes && !w->spares) s->scenario.open_needs |= NEEDS_MEMBERS;
    if (w->spares > room)
        fields_fail(f, "spares", "spares: there are %d slots, so %u nodes leave room for at most %u spares",
                    MEMBERS_MAX, w->nodes, room);
    w->nodes += w->spares;
}

/* Adds the slots for twins to world.nodes. They are the run's only spare slots. */
static void read_twins(struct fields *f, struct scenario *k) {
    struct world_config *w = &k->world;
    if (k->needs & NEEDS_TWINS)
        w->twins = twins_by_default(k->target, w->nodes - w->spares);
    else if (fields_type(f, "twins") == LUA_TNIL)
        k->open_needs |= NEEDS_TWINS;
    fields_count(f, "twins", 0, w->nodes, &w->twins);
    if (!w->twins) return;

    if (w->spares || k->needs & NEEDS_MEMBERS)
        fields_fail(f, "twins", "a run with twins cannot have `spares` or change the membership; use two scenarios");
    if (w->nodes + w->twins > MEMBERS_MAX)
        fields_fail(f, "twins", "twins: nodes and twins share %d slots, but would need %u; use fewer nodes",
                    MEMBERS_MAX, w->nodes + w->twins);
    k->open_needs &= ~NEEDS_MEMBERS;
    w->spares = w->twins;
    w->nodes += w->twins;
}

/*| @type Scenario [scenarios/scenario-fields]
 *| The table that a scenario file returns.
 *|
 *| If a field is wrong, the error names the line that set the field, or else the call that received it.
 *|
 *| The tables of a scenario or a target file can inherit fields, as in
 *| `setmetatable({ time = 6 }, { __index = base })`. harrow ignores inherited fields that it does not know, so
 *| `base` can have helper functions. For a table whose keys you choose, such as `settings` or `env`, `__index` must
 *| be a table: harrow cannot list the keys of a function.
 *|
 *| @field Scenario.doc string [scenarios/scenario-fields]
 *| One sentence that describes the scenario in lists and reports.
 *| @example doc = "Kills the leader while the clients write."
 *|
 *| @field Scenario.needs string|string[]
 *| An operation that the target must have, such as `"members"`. On other targets, `harrow test` skips the scenario
 *| unless you name it on the command line. With `"byzantine"`, the target must tolerate a Byzantine node.
 *|
 *| A list names the steps of `txn` that the scenario's own recipes send, as in `{ "txn:write", "txn:range" }`. It can
 *| also have `"snapshot_isolation"` or `"serializable"`. The built-in workloads declare their needs themselves.
 *| @example needs = "txn"
 *|
 *| @field Scenario.settings table<string, string|number|boolean>
 *| The [target's own settings](targets.md). The command line overrides them. An unknown name is an error.
 *|
 *| Settings after the name of a [node program](node-programs.md#the-program), as in `./node.py:mode=fast`, go to the
 *| program and not to the scenario. `--set` cannot pass a value to the program.
 *|
 *| A target can have a setting with the same name as a scenario field. For example, `reads` is both a setting of Zab
 *| and a field of `cluster`:
 *|
 *| - `--target zab:reads=local` changes Zab's setting, which overrides `cluster.reads`. Zab then promises only
 *|   sequential consistency.
 *| - `--target zab --set reads=local` changes `cluster.reads`, and harrow still expects linearizable reads.
 *| - `--sweep reads=...` changes `cluster.reads`, too. But if one of the values is `sync`, which `cluster.reads`
 *|   does not accept, the whole sweep changes Zab's setting.
 *| @example(etcd) settings = { pre_vote = true }
 *|
 *| @field Scenario.checks (Check|Workload)[] = the checks of the workload [scenarios/scenario-parts]
 *| The [checks](checks.md) that decide the verdict, in addition to the automatic ones.
 *| @example checks = { linearizable(), available { within = 3 } } */
void scenario_read(lua_State *L) {
    struct script *s = script_of(L);
    struct scenario *out = &s->scenario;
    if (!lua_istable(L, -1)) {
        script_fail_at(L, 0, "a scenario must return a table (return { workload = ... }), not %s",
                       describe_value(L, -1));
    }
    out->time_ns = 60 * NS_PER_S;
    const struct target *target = s->load.options->given_target;
    out->settle_ns = target && target->recovery_ns ? target->recovery_ns : 10 * NS_PER_S;
    out->min_ops = 500;
    out->doc = "";
    out->world = *script_default_world();
    out->world.probes = s->load.probes;
    int table = lua_gettop(L);
    params_override_settings(L, table);
    drawn_faults_apply(L, table);
    struct fields f = fields_of(L, table, "the scenario");
    f.in_scenario = true;
    if (fields_any(&f, "extends")) fields_fail(&f, "extends", "extends cannot be inherited through a metatable");
    fields_string(&f, "doc", &out->doc);
    if (fields_type(&f, "needs") == LUA_TTABLE && fields_table(&f, "needs"))
        features_read(&f);
    else
        fields_string(&f, "needs", &out->operation);
    target_settings_read(&f);
    read_nodes(&f, &out->world);
    fields_seconds(&f, "time", RUN_MIN_S, RUN_MAX_S, &out->time_ns);
    fields_seconds(&f, "settle", 0.1, SETTLE_MAX_S, &out->settle_ns);
    fields_count(&f, "min_ops", 0, 1000000000, &out->min_ops);
    workload_read(&f);
    operations_read(&f);
    out->lists_operations = s->workload.listed != nullptr;
    out->rate_unused = out->lists_operations && params_take_override(s, "rate");
    fields_boolean(&f, "stable", &out->world.stable);
    /* A list of operations says exactly what the clients send. */
    out->world.extra_reads = out->world.preconnect = !out->lists_operations;
    fields_boolean(&f, "extra_reads", &out->world.extra_reads);
    fields_boolean(&f, "preconnect", &out->world.preconnect);
    bool waits_for_ready = true;
    fields_boolean(&f, "wait_for_ready", &waits_for_ready);
    out->world.early_faults = !waits_for_ready;
    fields_boolean(&f, "early_stop", &out->early_stop);
    read_nemeses(&f);
    checks_read(&f);
    check_programs_locate(&f);
    read_spares(&f, &out->world);
    read_twins(&f, out);
    world_settings_read(&f, &out->world);
    for (size_t i = 0; i < WORKLOAD_CHECKS_MAX && s->workload.checks[i]; i++) /* its nodes expect a topology */
        if (!out->world.topology && out->workload_source && strcmp(s->workload.checks[i], "broadcast") == 0)
            out->world.topology = TOPOLOGY_GRID;
    checks_require_regions(&f);
    read_expectations(&f, out);
    read_regression(&f, &out->regression);
    read_metrics(&f, &out->world.metrics);
    refuse_misplaced_fields(&f);
    fields_end(&f);
    params_finish(L);
}
