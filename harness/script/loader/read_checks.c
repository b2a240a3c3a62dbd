/* The field `checks` of a scenario, and the constructors of checks: linearizable(), available(), check(), and those of
 * service, such as new_leader { within = 2 }. */
#include "harness/script/loader/loader.h"

#include "base/lua/inherit.h"
#include "checkers/transactions/transactions.h"
#include "harness/script/checks/checks.h"

#define CANDIDATE_NAMES_MAX 64u

/*| @type Check [checks/history-checks]
 *| A rule that a run must satisfy. A scenario lists its checks in the field `checks`. */
static struct scenario_check *push_new_check(lua_State *L, uint32_t kind, const char *name) {
    struct scenario_check *c = lua_newuserdatauv(L, sizeof *c, 1);
    *c = (struct scenario_check){.kind = kind, .name = name, .model = "", .lua_index = -1};
    luaL_newmetatable(L, CHECK_TYPE);
    lua_setmetatable(L, -2);
    return c;
}

/* Raises the error for an unknown name, and suggests the most similar one. `name_at` returns NULL after the last. */
_Noreturn static void fail_unknown_name(lua_State *L, const char *prefix, const char *name,
                                        const char *(*name_at)(size_t i)) {
    const char *names[CANDIDATE_NAMES_MAX];
    size_t count = 0;
    while (count < CANDIDATE_NAMES_MAX && (names[count] = name_at(count)) != nullptr) count++;
    const char *nearest = nearest_name(name, names, count);
    if (nearest) script_fail(L, "%s '%s'; did you mean '%s'?", prefix, name, nearest);
    script_fail(L, "%s '%s'; `harrow models` lists them", prefix, name);
}

static const char *model_name_at(size_t i) {
    size_t count;
    const struct model *const *all = models_all(&count);
    return i < count ? model_name(all[i]) : nullptr;
}

static const char *checker_name_at(size_t i) {
    size_t count;
    const struct checker *all = checkers_all(&count);
    return i < count ? all[i].name : nullptr;
}

/*| @function linearizable(model?) -> Check
 *| Checks that the operations on each key are [linearizable](models.md#linearizability): each appears to take effect
 *| at one instant between its start and its end.
 *|
 *| The checker has a [timeout](checks.md#verdicts). To give it more time, run `harrow check RUN --deadline 600`.
 *|
 *| For [lists and counters](models.md#lists-and-counters), `append()` and `counter()` are faster than
 *| `linearizable()`.
 *|
 *| If the target file [declares that reads may be stale](target-file.md#what-a-system-promises), a stale read makes
 *| `linearizable()` unknown rather than invalid.
 *| @arg model string|Model = chosen from the operations -- the name of a built-in model, such as `"kv"`, or [your
 *|   own model](checks.md#your-own-model)
 *| @example linearizable() */
static int new_linearizable(lua_State *L) {
    lua_settop(L, 1);
    const char *model = "";
    if (lua_istable(L, 1)) {
        if (lua_getfield(L, 1, "model") == LUA_TSTRING)
            script_fail(L, "linearizable: write the name of a model as linearizable(\"%s\")", lua_tostring(L, -1));
        lua_settop(L, 1);
        model_check_table(L, 1, "linearizable");
        push_new_check(L, CHECK_MODEL, "linearizable");
        lua_pushvalue(L, 1);
        lua_setiuservalue(L, -2, 1);
        return 1;
    }
    if (!lua_isnil(L, 1)) {
        if (lua_type(L, 1) != LUA_TSTRING) {
            script_fail(L,
                        "linearizable: expected the name of a model, as in linearizable(\"register\"), or a model { "
                        "init = ..., step = ... }, not %s",
                        describe_value(L, 1));
        }
        const struct model *found = model_find(lua_tostring(L, 1));
        if (!found) fail_unknown_name(L, "linearizable: there is no model", lua_tostring(L, 1), model_name_at);
        model = model_name(found);
    }
    push_new_check(L, CHECK_LINEARIZABLE, "linearizable")->model = model;
    return 1;
}

static void require_consistency_model(lua_State *L, const struct checker *c, const char *consistency) {
    if (!c->takes_consistency) script_fail(L, "check: %s does not support consistency models", c->name);
    if (!consistency_known(consistency))
        fail_unknown_name(L, "check: there is no consistency model", consistency, consistency_name);
}

/* Appends ":name=value" to the string on top, if the table has the option. A field has _ where the option has -. */
static void append_option(struct fields *f, const struct model_option *option) {
    lua_State *L = f->L;
    char *field = arena_copy(&script_of(L)->arena, option->name, strlen(option->name) + 1);
    for (char *dash; (dash = strchr(field, '-')) != nullptr;) *dash = '_';
    if (!fields_any(f, field)) return;
    if (lua_isboolean(L, -1)) {
        lua_pushstring(L, lua_toboolean(L, -1) ? "yes" : "no");
    } else if (lua_type(L, -1) == LUA_TNUMBER) {
        int is_integer;
        lua_Integer number = lua_tointegerx(L, -1, &is_integer);
        if (!is_integer) fields_fail(f, field, "%s must be a whole number, not %s", field, describe_value(L, -1));
        lua_pushfstring(L, "%I", number);
    } else if (lua_type(L, -1) != LUA_TSTRING ||
               strpbrk(lua_tostring(L, -1), option == &initial_option ? "\"\\" : ":")) {
        fields_fail(f, field, "%s cannot be %s", field, describe_value(L, -1));
    } else {
        lua_pushfstring(L, option == &initial_option ? "\"%s\"" : "%s", lua_tostring(L, -1));
    }
    lua_pushfstring(L, "%s:%s=%s", lua_tostring(L, -3), option->name, lua_tostring(L, -1));
    lua_replace(L, -4);
    lua_pop(L, 2);
}

const char *checks_keep_model(lua_State *L, const char *model, const char *consistency) {
    struct history *scratch = history_new();
    struct check_options o = {.consistency = consistency};
    struct error e;
    int failed = model_options_parse(checker_find(model), model, scratch, &o, &e);
    history_free(scratch);
    if (failed) script_fail(L, "check: %s", e.text);
    if (o.initial.kind == VALUE_LIST) script_fail(L, "check: initial must be a number or a string");
    lua_pushfstring(L, "%s%s", checker_find(model)->name, o.settings ? o.settings : "");
    const char *kept = script_keep(script_of(L), lua_tostring(L, -1));
    lua_pop(L, 1);
    return kept;
}

void checks_keep_models(lua_State *L, const char *out[WORKLOAD_CHECKS_MAX]) {
    lua_Integer count = lua_istable(L, -1) ? luaL_len(L, -1) : 0;
    if (count > WORKLOAD_CHECKS_MAX) script_fail(L, "generator: there can be at most %u checks", WORKLOAD_CHECKS_MAX);
    for (lua_Integer i = 0; i < count; i++) {
        lua_rawgeti(L, -1, i + 1);
        const struct checker *c = lua_type(L, -1) == LUA_TSTRING ? checker_find(lua_tostring(L, -1)) : nullptr;
        if (!c) script_fail(L, "generator: there is no check %s; `harrow models` lists them", describe_value(L, -1));
        out[i] = checks_keep_model(L, lua_tostring(L, -1), nullptr);
        lua_pop(L, 1);
    }
}

/* check("semaphore", { permits = 3 }): selects a built-in check, as listed by `harrow models`. */
static int new_named_check(lua_State *L) {
    const struct checker *checker = checker_find(lua_tostring(L, 1));
    if (!checker) fail_unknown_name(L, "check: there is no check", lua_tostring(L, 1), checker_name_at);
    const char *consistency = nullptr;
    lua_pushvalue(L, 1);
    if (lua_istable(L, 2)) {
        struct fields f = fields_of(L, 2, "check");
        const struct model_option *option;
        for (size_t i = 0; (option = checker_option(checker, i)) != nullptr; i++)
            if (option != &consistency_option && option != &time_unit_option) append_option(&f, option);
        bool asked = lua_getfield(L, 2, "consistency") != LUA_TNIL;
        lua_pop(L, 1);
        if ((asked || checker->takes_consistency) && fields_string(&f, "consistency", &consistency))
            require_consistency_model(L, checker, consistency);
        if (f.known_count == 0 && (lua_pushnil(L), lua_next(L, 2)))
            script_fail(L, "check: %s takes no options", checker->name);
        fields_end(&f);
    }
    const char *model = checks_keep_model(L, lua_tostring(L, -1), consistency);
    struct scenario_check *c = push_new_check(L, CHECK_NAMED, checker->name);
    c->model = model;
    c->consistency = consistency;
    return 1;
}

/*| @function check(name, definition?) -> Check
 *| Checks the history with one of the [models](models.md) that `harrow models` lists, with [your own
 *| function](checks.md#a-check-in-lua), or with [your own program](checks.md#a-check-as-a-program).
 *|
 *| The verdict is unknown if the model does not support the workload's operations.
 *|
 *| The [models for transactions](models.md#transactions) also work on workloads without transactions: use
 *| `list-append` with the `append` workload, and `rw-register` with the `register` workload. For `rw-register`, no
 *| value may be written twice, so do not set the workload's `values` option or add deletes to its `mix`.
 *| @arg name string -- the name of the model, or a name for your own check
 *| @arg definition table<string, any>|CheckProgram|(fun(history: History): boolean?, string?, integer[]?) -- the
 *|   model's options, which `harrow models NAME` shows, or your program, or your function
 *| @example check("rw-register", { consistency = "causal" }) */
static int new_lua_check(lua_State *L) {
    lua_settop(L, 2);
    int type = lua_type(L, 2);
    bool named = type == LUA_TNIL || type == LUA_TTABLE;
    if (lua_type(L, 1) != LUA_TSTRING || (!named && type != LUA_TFUNCTION)) {
        script_fail(L, "check: expected the name of a check, as in check(\"sessions\"), or a name and a function, as "
                       "in check(\"name\", function(history) ... end)");
    }
    bool is_program = type == LUA_TTABLE && lua_getfield(L, 2, "argv") != LUA_TNIL;
    lua_settop(L, 2);
    if (named && !is_program) return new_named_check(L);
    struct check_program program = is_program ? check_program_read(L, 2) : (struct check_program){};
    push_new_check(L, CHECK_LUA, script_keep(script_of(L), lua_tostring(L, 1)))->program = program;
    lua_pushvalue(L, 2);
    lua_setiuservalue(L, -2, 1);
    return 1;
}

/*| @type CheckOptions [checks/liveness-checks]
 *| The option that all service-level checks take.
 *|
 *| If you run one scenario on many targets, a check may not suit all of them. Give the check `optional = true`, and
 *| harrow skips it for targets whose file does not set `failover`. harrow also skips an optional check that needs
 *| something the target lacks: a single leader, indices, or a way to tell [which node
 *| answered](target-file.md#the-node-that-answered).
 *|
 *| A file that declares a `shape` gets `minority_refuses`, `majority_serves` and `new_leader` even without `failover`.
 *| harrow then allows 30 s for a failover, or the file's `recovery` if that is longer. It still skips `new_leader` if
 *| the shape has a node that nothing replaces, and both checks of time if the file lists `"failover"` in `lacks`.
 *| @option optional boolean = false -- skip the check if the target [does not support
 *|   it](checks.md#service-level-checks) */

/*| @function available(options?) -> Check
 *| Checks that the system serves requests whenever no fault is active. It limits the length of the longest outage.
 *|
 *| A fault counts as active for as long as it still delays messages or a disk. For example, the messages that queued
 *| up behind a `network.rate` limit keep their delay after the limit ends.
 *|
 *| With `during = true`, the check requires answers even when most nodes are down. To test a quorum-based system
 *| during faults, use `majority_serves` instead.
 *|
 *| An outage is measured from the first request that meets it. If the workload is so light that this matters, the
 *| result says so. Use a higher `rate` then.
 *| @option within seconds = 5 -- the longest allowed outage
 *| @option during boolean = false -- require service during faults, too
 *| @option misses integer = 0 -- ignore this many of the longest outages
 *| @option quorum integer = a majority, or 1 if during is set -- with services: how many nodes of the checked service
 *|   are enough for it to work
 *| @options CheckOptions
 *| @example available { within = 3 } */

/*| @function majority_serves(options?) -> Check
 *| Checks that the system keeps serving requests during faults, as long as a majority of its nodes is healthy. This
 *| limits the time of a failover, as the clients see it.
 *|
 *| If the target's quorum is not a majority, as in PBFT, that quorum must be healthy instead.
 *|
 *| The clients of a target file wait for their whole `timeout`, so that replaces `try_timeout` in the default limit.
 *|
 *| In a run without faults, the check has nothing to measure and is [not exercised](checks.md#verdicts).
 *| @option within seconds = the failover time plus client.try_timeout -- the longest allowed outage
 *| @option quorum integer = a majority -- with services: how many nodes of the checked service are enough for it to
 *|   work
 *| @options CheckOptions
 *| @example majority_serves { within = 3 } */

/*| @function minority_refuses(options?) -> Check
 *| Checks that no node acknowledges a write while it cannot reach a quorum. This detects a split brain.
 *|
 *| A write violates this check only if the node was in the minority for the whole time from the request to the
 *| answer. If no client sends a write to the minority, the verdict is unknown, so [keep some clients on the minority
 *| side](checks.md#clients-on-one-side).
 *|
 *| Killed and paused nodes are no part of a quorum, so a leader whose followers are dead is in a minority, too. A node
 *| that got SIGTERM still counts for its side. A broker's `enqueue` and `send` count as writes.
 *| @option service string -- the service to check; required if the target has services
 *| @options CheckOptions
 *| @example minority_refuses {} */

/*| @function new_leader(options?) -> Check
 *| Checks that a healthy majority elects a new leader in time when it has lost its leader.
 *|
 *| An old leader that is paused or cut off from the majority does not count as a leader. harrow does not time the
 *| election at startup, so the verdict is unknown if the run has no later election.
 *|
 *| harrow skips `new_leader` and `stable_leader` for a leaderless protocol such as EPaxos. Both checks are unknown
 *| if the target has several leaders at a time, or if its [target file](target-file.md) has neither a `status` nor a
 *| `leader` function.
 *| @option within seconds = the failover time -- the longest allowed time without a leader
 *| @option service string = each replicated service -- with services: the service to check
 *| @option quorum integer = a majority -- with services: how many nodes of the checked service are enough for it to
 *|   work
 *| @options CheckOptions
 *| @example new_leader { within = 2 } */

/*| @function stable_leader(options?) -> Check
 *| Checks that the leader does not change unnecessarily. It limits the number of elections after the first one.
 *|
 *| Each new term counts as an election, even if nobody wins it or the same node wins again. A leadership transfer
 *| that harrow asked for does not count. Like `new_leader`, this check needs a target that has one leader and
 *| reports it.
 *|
 *| harrow polls the nodes of a target file, and can miss an election. The check is unknown if the rise of the term
 *| allows for more elections than the limit. If a node is silent or has no leader when the workload ends, that includes
 *| the terms that are reported afterwards. If `status` gives no term, only a change of the leader counts.
 *|
 *| Message delays and clock offsets of up to 10 ms do not count for `per_fault`. A fault with several parts or
 *| repetitions, such as `clock.strobe`, counts once. However, each part that stops a node or cuts a link counts
 *| separately.
 *| @option elections integer = 0 -- how many elections are allowed
 *| @option per_fault integer = 0 -- how many more elections are allowed for each fault
 *| @option quiet seconds -- count only elections that follow this much time without a fault
 *| @option service string = each replicated service -- with services: the service to check
 *| @options CheckOptions
 *| @example stable_leader { per_fault = 1 } */

/*| @function lag(options) -> Check
 *| Checks that no replica falls too far behind the most advanced replica, even while it is paused or cut off.
 *|
 *| harrow samples the nodes' log indices, and ignores nodes that are down, joining or leaving, and the learners of
 *| membership changes. If the target reports no indices, `lag` and `catches_up` are undecided.
 *| @option entries integer = required -- the largest allowed distance, in the unit of the target's index (Redis
 *|   counts bytes)
 *| @option service string = each replicated service -- with services: the service to check
 *| @options CheckOptions
 *| @example lag { entries = 100 } */

/*| @function catches_up(options?) -> Check
 *| Checks that a replica which has fallen behind catches up in time once it is healthy again.
 *|
 *| Unlike `lag`, this check lets a node fall behind by any amount during a fault. A replica without a vote must catch
 *| up, too.
 *| @option within seconds = the failover time -- how long a replica may take to reach an index that another healthy
 *|   replica has reached
 *| @option service string = each replicated service -- with services: the service to check
 *| @options CheckOptions
 *| @example catches_up { within = 3 } */

/*| @type PartOfRun [checks/performance-checks]
 *| The options that restrict a performance check to [a part of the run](checks.md#parts-of-a-run).
 *|
 *| A request belongs to the part of the run in which it was scheduled, even if its answer comes later. The checks
 *| leave out [the cluster's startup](comparisons.md#metrics), so the first election does not count. If your options
 *| select no request, as `when = "during"` does in a run without faults, the verdict is unknown.
 *| @option when "always"|"before"|"during"|"after" = "always" -- measure only before the first fault, during faults,
 *|   or after and between faults
 *| @option from seconds = 0 -- measure from this time, counted from the start of the run
 *| @option to seconds = the end of the main phase -- measure until this time */

/*| @function latency(options) -> Check
 *| Checks that percentiles of the [latency](comparisons.md#latency) stay within limits, such as those of an SLO.
 *|
 *| Give between one and eight limits. Any percentile can be an option, such as `p90` or `["p97.5"]`.
 *|
 *| Latency counts from the time at which the workload scheduled a request, so it includes any wait for a free
 *| client. If the run misses a limit only because there were too few clients, the verdict is unknown. A request that
 *| times out could have taken any amount of time, so a run in which 2 % of the requests time out cannot pass a limit
 *| on `p99`.
 *|
 *| A request that is still waiting for a client at the end of the run is left out if its wait is within the limit.
 *| If there were too few clients, the result says how many would decide the check.
 *| @option p50 seconds -- the limit for the median
 *| @option p99 seconds -- the limit for the 99th percentile
 *| @option p999 seconds -- the limit for the 99.9th percentile
 *| @option max seconds -- the limit for the slowest operation
 *| @option operation string = all operations -- measure only this kind of operation, such as `"write"`
 *| @option region string = all regions -- measure only the clients in this region of `network.regions`
 *| @options PartOfRun
 *| @options CheckOptions
 *| @example latency { p50 = 0.1, ["p97.5"] = 0.3, max = 2, operation = "write" } */

/*| @function throughput(options) -> Check
 *| Checks that enough operations succeed per second.
 *|
 *| Set the workload's `rate` well above `at_least`. If the clients send too few requests for any system to reach
 *| `at_least`, the verdict is unknown.
 *| @option at_least per_second = required -- the lowest allowed average rate of successful operations
 *| @options PartOfRun
 *| @options CheckOptions
 *| @example throughput { at_least = 20, from = 1 } */

/*| @function throughput_recovers(options) -> Check
 *| Checks that the throughput from before a [surge](workloads.md#a-load-that-changes) or a fault returns in time. This
 *| detects a metastable failure, in which retries and full queues keep a system overloaded.
 *|
 *| The check needs no knowledge of the system's capacity. A request is *useful* if it is answered within the
 *| client's `timeout` of when it was due. harrow compares the fraction of useful requests before the first surge or
 *| fault with that in a window after each one. The limit counts from when harrow has sent or dropped all requests of
 *| the disturbance. The window begins at that limit, and lasts for `within`, or less if the run or the quiet time
 *| ends earlier.
 *|
 *| Give the system a few seconds of normal load before the first disturbance. After the last one, the run must go on
 *| for `within`, some seconds for the window, and up to twice the client's `timeout`. Otherwise the check is not
 *| exercised. Use at least `rate` × `timeout` clients, or the verdict may be unknown.
 *|
 *| A closed loop offers less when answers take longer, so harrow compares its useful requests per second. If there
 *| are fewer of them, but the same fraction is answered, the verdict is unknown.
 *| @option within seconds = required -- how long the system may take after the surge or fault has ended
 *| @option at_least fraction = 0.9 -- how much of the earlier throughput must return
 *| @options CheckOptions
 *| @example throughput_recovers { within = 15 } */

/*| @function success(options?) -> Check
 *| Checks that the system serves a large enough fraction of the requests, as an SLO may require.
 *|
 *| A request that times out before any client is free to send it counts as not [served](checks.md#outages). If the
 *| run misses the limit only because the workload has too few `clients`, the verdict is unknown.
 *| @option at_least fraction = 1 -- the lowest allowed fraction
 *| @options PartOfRun
 *| @options CheckOptions
 *| @example success { at_least = 0.99, when = "before" } */

/*| @function messages(options) -> Check
 *| Checks that [node programs](node-programs.md) do not send too many messages per operation. Messages of Maelstrom's
 *| services, such as `lin-kv`, count too.
 *|
 *| harrow counts messages only for node programs, so do not use this check with any other kind of target.
 *| @option per_op number = required -- the highest allowed average number of messages per operation
 *| @options CheckOptions
 *| @example(own) messages { per_op = 30 } */
static const struct {
    enum { TAKES_SERVICE = 1, TAKES_QUORUM = 2 } takes; /* options for a target with services */
    const char *example;
} service_checks[SERVICE_KINDS] = {
#define SERVICE_CHECK(constant, name, cause, traits, takes, example, ...) {takes, #name " " example},
#include "base/builtin_checks.def"
};

static void read_times(struct fields *f, struct service_check *check) {
    static const char *const names[WHEN_COUNT] = {"always", "before", "during", "after"};
    size_t when = WHEN_ALWAYS;
    fields_choice(f, "when", names, WHEN_COUNT, &when);
    check->when = (enum service_when)when;
    fields_seconds(f, "from", 0, SECONDS_MAX, &check->from_ns);
    if (fields_seconds(f, "to", 0, SECONDS_MAX, &check->to_ns) && check->to_ns <= check->from_ns)
        fields_fail(f, "to", "to must be later than from; both are seconds since the start of the run");
}

/* Returns the percentile that a field names, or 0: p5, p50, p99.9 or p999, p100 or max. */
static double percent_of_field(const char *name) {
    if (strcmp(name, "max") == 0 || strcmp(name, "p100") == 0) return 100;
    if (name[0] != 'p' || name[1 + strspn(name + 1, "0123456789.")]) return 0;
    char *end;
    double percent = strtod(name + 1, &end);
    while (strncmp(name, "p99", 3) == 0 && !strchr(name, '.') && percent > 100) percent /= 10;
    return *end || percent > 100 ? 0 : percent;
}

static void read_percentiles(struct fields *f, struct service_check *check) {
    lua_State *L = f->L;
    lua_pushvalue(L, f->table);
    inherit_keys(L, -1, INHERIT_DATA);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        const char *name = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
        struct latency_limit limit = {percent_of_field(name)};
        if (limit.percent == 0 && name[0] == 'p' && strspn(name + 1, "0123456789"))
            fields_fail(f, name, "%s is not a percentile; write p50, p999, [\"p97.5\"] or max, for example", name);
        if (limit.percent == 0) continue;
        if (check->percentiles_count == LATENCY_LIMITS_MAX)
            fields_fail(f, name, "one check takes at most %u percentiles; add another check", LATENCY_LIMITS_MAX);
        fields_seconds(f, name, 0.000001, SECONDS_MAX, &limit.ns);
        check->percentiles[check->percentiles_count++] = limit;
        if (limit.ns > check->limit_ns) check->limit_ns = limit.ns;
    }
    lua_pop(L, 1);

    /* Asking for the usual ones, which are absent, puts them into the message about an unknown field. */
    static const char *const usual[] = {"p50", "p99"};
    for (size_t i = 0; !check->percentiles_count && i < sizeof usual / sizeof *usual; i++)
        fields_seconds(f, usual[i], 0.000001, SECONDS_MAX, &check->limit_ns);
    qsort(check->percentiles, check->percentiles_count, sizeof *check->percentiles, order_double);
}

/* Creates a service check from its table of options. Upvalue 1 is the enum service_kind. */
static int new_service_check(lua_State *L) {
    struct service_check check = {.kind = (enum service_kind)lua_tointeger(L, lua_upvalueindex(1))};
    const char *name = service_name(check.kind);
    struct fields f = fields_of_argument(L, name, service_checks[check.kind].example);
    bool has_limit = true;
    switch (check.kind) {
    case SERVICE_STABLE_LEADER:
        fields_count(&f, "elections", 0, INT32_MAX, &check.most);
        fields_count(&f, "per_fault", 0, INT32_MAX, &check.per_fault);
        fields_seconds(&f, "quiet", 0.000001, SECONDS_MAX, &check.quiet_ns);
        break;
    case SERVICE_LAG: has_limit = fields_count(&f, "entries", 0, INT32_MAX, &check.most); break;
    case SERVICE_LATENCY:
        read_percentiles(&f, &check);
        has_limit = check.percentiles_count > 0;
        fields_string(&f, "operation", &check.operation);
        fields_string(&f, "region", &check.region);
        read_times(&f, &check);
        break;
    case SERVICE_THROUGHPUT:
        has_limit = fields_number(&f, "at_least", 0.001, 1e9, &check.least);
        read_times(&f, &check);
        break;
    case SERVICE_THROUGHPUT_RECOVERS:
        check.least = 0.9;
        has_limit = fields_seconds(&f, "within", 0.000001, SECONDS_MAX, &check.limit_ns);
        fields_number(&f, "at_least", 0.001, 1, &check.least);
        break;
    case SERVICE_SUCCESS:
        check.least = 1;
        fields_number(&f, "at_least", 0, 1, &check.least);
        read_times(&f, &check);
        break;
    case SERVICE_MESSAGES: has_limit = fields_number(&f, "per_op", 0, 1e9, &check.per_op); break;
    case SERVICE_MINORITY_REFUSES: break;
    case SERVICE_AVAILABLE:
        fields_seconds(&f, "within", 0.000001, SECONDS_MAX, &check.limit_ns);
        fields_boolean(&f, "during", &check.during);
        fields_count(&f, "misses", 0, INT32_MAX, &check.misses);
        break;
    default: fields_seconds(&f, "within", 0.000001, SECONDS_MAX, &check.limit_ns);
    }
    fields_boolean(&f, "optional", &check.optional);
    if (service_checks[check.kind].takes & TAKES_SERVICE) fields_string(&f, "service", &check.service);
    if (service_checks[check.kind].takes & TAKES_QUORUM) fields_count(&f, "quorum", 1, MEMBERS_MAX, &check.quorum);
    fields_end(&f); /* first, because an unknown field may have been meant as the limit */
    if (!has_limit) script_fail(L, "%s: the limit is missing; write %s", name, service_checks[check.kind].example);
    push_new_check(L, CHECK_SERVICE, name)->service = check;
    return 1;
}

void checks_open(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"linearizable", new_linearizable}, {"check", new_lua_check}, {nullptr, nullptr}};
    luaL_setfuncs(L, functions, 0);
    for (enum service_kind kind = 0; kind < SERVICE_KINDS; kind++) {
        lua_pushinteger(L, kind);
        set_closure(L, service_name(kind), new_service_check);
    }
}

static void add_check_named(struct script *s, const char *name) {
    struct scenario_check c = {.kind = CHECK_LINEARIZABLE, .name = name, .model = "", .lua_index = -1};
    if (strcmp(name, "linearizable") != 0) {
        c.kind = CHECK_NAMED;
        c.name = checker_find(name)->name;
        c.model = name;
    }
    s->scenario.checks[s->scenario.checks_count++] = c;
}

static const char *check_of_workload(const struct workload_config *w) {
    return w->registers ? "rw-register" : workload_kinds[w->kind].check;
}

/* Adds the workload's default checks, for a scenario that lists none. */
static void add_default_checks(struct script *s) {
    if (s->scenario.world.tests.enabled) return; /* the judge adds the check `tests` */
    if (!s->workload.is_lua) {
        add_check_named(s, check_of_workload(&s->workload.config));
        return;
    }
    if (!s->workload.checks[0]) s->workload.checks[0] = "linearizable";
    for (uint32_t i = 0; i < WORKLOAD_CHECKS_MAX && s->workload.checks[i]; i++)
        add_check_named(s, s->workload.checks[i]);
}

static void require_region(const struct fields *f, const char *name) {
    const struct regions *regions = &script_of(f->L)->scenario.world.regions;
    char names[512] = "";
    for (uint32_t i = 0; i < regions->count; i++) {
        if (strcmp(regions->name[i], name) == 0) return;
        string_append(names, sizeof names, "%s%s", i ? ", " : "", regions->name[i]);
    }
    fields_fail(f, "checks", "latency: there is no region '%s'; network.regions has %s", name, *names ? names : "none");
}

void checks_require_regions(const struct fields *f) {
    const struct scenario *s = &script_of(f->L)->scenario;
    for (size_t i = 0; i < s->checks_count; i++)
        if (s->checks[i].service.region) require_region(f, s->checks[i].service.region);
}

/* Returns false if the value on top is not a workload that is written in Lua. */
static bool add_checks_of_lua_workload(lua_State *L) {
    modules_push_field(L, "harness/script/generators/generator_run.lua", "checks_of");
    lua_pushvalue(L, -2);
    lua_call(L, 1, 1);
    const char *models[WORKLOAD_CHECKS_MAX] = {lua_isnil(L, -1) ? nullptr
                                                                : "linearizable"}; /* unless it names others */
    checks_keep_models(L, models);
    lua_pop(L, 1);
    for (uint32_t i = 0; i < WORKLOAD_CHECKS_MAX && models[i]; i++) add_check_named(script_of(L), models[i]);
    return models[0] != nullptr;
}

/* Pops an element of `checks` and adds it. A workload such as bank {} stands for its default checks. */
static void read_check(struct fields *f, lua_Integer number, int functions) {
    lua_State *L = f->L;
    struct script *s = script_of(L);
    const struct scenario_check *c = luaL_testudata(L, -1, CHECK_TYPE);
    const struct workload_config *w = luaL_testudata(L, -1, WORKLOAD_TYPE);
    if (c) {
        struct scenario_check *check = &s->scenario.checks[s->scenario.checks_count++];
        *check = *c;
        if (c->kind == CHECK_LUA || c->kind == CHECK_MODEL) {
            check->lua_index = (int)lua_rawlen(L, functions);
            lua_getiuservalue(L, -1, 1);
            lua_rawseti(L, functions, check->lua_index + 1);
        }
    } else if (w) {
        add_check_named(s, check_of_workload(w));
    } else if (lua_isfunction(L, -1)) {
        fields_fail(f, "checks",
                    "checks: element %lld is a function; call it, as in linearizable(), or give your own check a name: "
                    "check(\"name\", function(history) ... end)",
                    (long long)number);
    } else if (!add_checks_of_lua_workload(L)) {
        fields_fail(f, "checks", "checks: element %lld is %s, not a check such as linearizable()", (long long)number,
                    describe_value(L, -1));
    }
    lua_pop(L, 1);
}

void checks_read(struct fields *f) {
    lua_State *L = f->L;
    struct script *s = script_of(L);
    lua_newtable(L);
    int functions = lua_gettop(L);
    bool given = fields_any(f, "checks");
    if (given && !lua_istable(L, -1))
        fields_fail(f, "checks", "checks must be a list, as in checks = { linearizable() }, not %s",
                    describe_value(L, -1));
    lua_Integer count = given ? fields_list_length(f, "checks", "{ linearizable() }") : 0;
    if (count > 100) fields_fail(f, "checks", "checks: there can be at most 100");
    size_t room = (count > 0 ? (size_t)count : 1) * WORKLOAD_CHECKS_MAX;
    s->scenario.checks = arena_alloc(&s->arena, room * sizeof *s->scenario.checks);
    for (lua_Integer i = 1; i <= count; i++) {
        lua_geti(L, -1, i);
        read_check(f, i, functions);
    }
    lua_settop(L, functions);
    s->scenario.own_checks = s->scenario.checks_count > 0;
    if (!s->scenario.own_checks) add_default_checks(s);
    s->checks_ref = luaL_ref(L, LUA_REGISTRYINDEX);
}
