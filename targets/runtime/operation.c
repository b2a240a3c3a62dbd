/* Executes one operation, change of the members or task of upkeep in the Lua state of its slot: connects to the node,
 * calls the function of the target file, and converts its arguments, its outcome and its errors. */
#include "targets/runtime/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cluster/operations.h"
#include "base/lua/exact_json.h"
#include "base/lua/number.h"
#include "base/secrets.h"

#define LIST_SIZE_MAX 1000000
#define DEPTH_MAX 16
#define CLOSE_TIMEOUT_NS (100 * NS_PER_MS) /* the time limit for the target file's close() */

static const char outcome_key; /* its address is the registry key of the outcomes' metatable */

/* Pushes a value. If it is meant for json.encode, nil becomes json.null, and lists stay lists even if they are
 * empty. */
static void value_push(lua_State *L, const struct third_party_value *v, bool for_json) {
    luaL_checkstack(L, 4, nullptr);
    switch (v->kind) {
    case THIRD_PARTY_INT: lua_pushinteger(L, v->integer); return;
    case THIRD_PARTY_STRING: lua_pushlstring(L, (const char *)v->string.data, v->string.size); return;
    case THIRD_PARTY_JSON: exact_json_push(L, v->string); return;
    case THIRD_PARTY_LIST:
        lua_createtable(L, (int)v->list_size, 0);
        if (for_json) json_mark_array(L);
        for (uint32_t i = 0; i < v->list_size; i++) {
            value_push(L, &v->list[i], for_json);
            lua_rawseti(L, -2, (lua_Integer)i + 1);
        }
        return;
    case THIRD_PARTY_NIL: for_json ? lua_pushlightuserdata(L, nullptr) : lua_pushnil(L);
    }
}

/* Whether the user has named the operation, which can then carry any JSON. */
static bool is_users_own(const char *f) {
    uint16_t known = operation_named(f);
    return known == OP_CUSTOM || strcmp(known_operations[known].name, f) != 0;
}

/* Marks the lists of the value on top of the stack, which value_push has made of `v`, where Lua would lose them: an
 * empty list stays a list in json.encode, and one that ends in nil gets its length as n. */
static void mark_lists(lua_State *L, const struct third_party_value *v) {
    if (v->kind != THIRD_PARTY_LIST) return;
    luaL_checkstack(L, 2, nullptr);
    json_mark_array(L);
    for (uint32_t i = 0; i < v->list_size; i++, lua_pop(L, 1)) {
        lua_rawgeti(L, -1, (lua_Integer)i + 1);
        mark_lists(L, &v->list[i]);
    }
    if (v->list_size == 0 || v->list[v->list_size - 1].kind != THIRD_PARTY_NIL) return;
    lua_pushinteger(L, v->list_size);
    lua_setfield(L, -2, "n");
}

/* Returns whether the text is an integer in canonical form ("05" and "5 " are not), and sets *number. */
static bool is_whole_number(const char *text, size_t size, int64_t *number) {
    char again[24];
    *number = strtoll(text, nullptr, 10);
    return snprintf(again, sizeof again, "%lld", (long long)*number) == (int)size && memcmp(again, text, size) == 0;
}

/* Many systems store only strings, so the number 5 that a workload has written comes back as "5". That can be undone
 * while no request has had a string. An operation that the user has named gets no such help: its "5" may be an id. */
static bool digits_are_numbers(const struct work *w) {
    if (is_users_own(w->call.f) && !w->call.replaces_recipe) return false;
    return !w->pool->texts && w->call.argument.kind != THIRD_PARTY_JSON;
}

/* Copies a Lua value into the work's memory. `at` is an absolute stack index; pass 0 as depth. */
static int value_take(lua_State *L, int at, struct work *w, uint32_t depth, struct third_party_value *out,
                      struct error *e) {
    struct lua_value v;
    *out = (struct third_party_value){.kind = THIRD_PARTY_NIL};
    if (lua_value_read(L, at, depth, (struct lua_value_limits){LIST_SIZE_MAX, DEPTH_MAX}, &v, e)) return -1;
    if (v.kind == LUA_VALUE_STRING && digits_are_numbers(w) &&
        is_whole_number((const char *)v.string.data, v.string.size, &v.integer))
        v.kind = LUA_VALUE_INTEGER;

    if (v.kind == LUA_VALUE_INTEGER) {
        *out = (struct third_party_value){.kind = THIRD_PARTY_INT, .integer = v.integer};
    } else if (v.kind == LUA_VALUE_STRING) {
        struct bytes copy = bytes_of(arena_copy(&w->memory, v.string.data, v.string.size), v.string.size);
        *out = (struct third_party_value){.kind = THIRD_PARTY_STRING, .string = copy};
    } else if (v.kind == LUA_VALUE_LIST) {
        struct third_party_value *list = arena_alloc(&w->memory, v.size * sizeof *list);
        for (size_t i = 0; i < v.size; i++) {
            lua_rawgeti(L, at, (lua_Integer)i + 1);
            int rc = value_take(L, lua_gettop(L), w, depth + 1, &list[i], e);
            lua_pop(L, 1);
            if (rc) return -1;
        }
        *out = (struct third_party_value){.kind = THIRD_PARTY_LIST, .list = list, .list_size = (uint32_t)v.size};
    }
    return 0;
}

/* Takes the top value as the result, or raises an error. A built-in operation cannot return an object or a fraction.
 * But that may be what the system has answered, so the failed call then has its JSON text as the result. */
static void result_take(lua_State *L, struct work *w) {
    struct error e, unused;
    int at = lua_gettop(L);
    if (is_users_own(w->call.f) && exact_json_is_needed(L, at, (struct lua_value_limits){LIST_SIZE_MAX, DEPTH_MAX})) {
        struct bytes text;
        if (exact_json_write(L, at, JSON_FOR_OPERATION, &text, &e)) luaL_error(L, "%s", e.text);
        text.data = arena_copy(&w->memory, text.data, text.size);
        w->result = (struct third_party_value){.kind = THIRD_PARTY_JSON, .string = text};
        lua_pop(L, 1);
        return;
    }

    if (!value_take(L, at, w, 0, &w->result, &e)) return;
    bool is_data = lua_type(L, at) == LUA_TNUMBER || number_text(L, at) ||
                   (lua_istable(L, at) && lua_rawlen(L, at) <= LIST_SIZE_MAX);
    lua_pushcfunction(L, json_encode);
    lua_pushvalue(L, at);
    if (is_data && lua_pcall(L, 1, 1, 0) == LUA_OK) value_take(L, lua_gettop(L), w, 0, &w->result, &unused);
    luaL_error(L, "%s", e.text);
}

/*| @type Outcome [target-files/outcomes]
 *| The result of an operation. Only `ok`, `fail`, `retry` and `info` can create one.
 *|
 *| In these cases, harrow chooses the outcome itself:
 *|
 *| - If the function raises a Lua error, the outcome is `info`.
 *| - If `read` raises an error or returns `info`, the outcome is `fail`, because a read changes nothing.
 *| - If the function does not return in time, the outcome is `info`, even for `read`.
 *| @function ok(value?, ...) -> Outcome
 *| Reports that the operation took effect.
 *|
 *| If the call in `ok(c:command("GET", key))` fails, the outcome is `fail` if nothing was sent, and otherwise
 *| `info`.
 *|
 *| If the body in `ok(json.decode(body))` is malformed, the outcome is `info`. The same holds for `json.unpack` and
 *| `base64.decode`. If this happens in an operation that returns a value, such as a read, the verdict of the
 *| [`load`](checks.md#whether-the-run-tested-anything) check is unknown.
 *| @arg value any -- its result
 *| @arg ... any -- the error results of a call that you wrap in `ok(...)`. They turn the outcome into `fail` or `info`
 *| @example local connection = assert(redis.connect("n1"))
 *| return ok(connection:command("GET", "k1"))
 *| @function fail(reason?) -> Outcome
 *| Reports that the operation did not take effect and never will, as when a comparison does not match.
 *|
 *| When a `cas`, a transaction or an operation of your own does not find the value that it expects, return exactly
 *| `fail("mismatch")`. The liveness checks count this answer as a [served request](checks.md#outages). Any other
 *| reason is a refusal, even if it contains that word.
 *| @arg reason any -- the error for the history
 *| @example if http.connect("http://n1:8080"):put("/k/a?if=1", "2") == 412 then return fail("mismatch") end
 *| @function retry(reason?) -> Outcome
 *| Reports that the operation did not take effect, but may succeed later or on another node, as after "no leader".
 *|
 *| After `retry`, the client tries the next node until the operation times out. The client does the same after
 *| `fail` if the request was never sent, for example because the connection was refused. Once the client has tried
 *| every node, it pauses before the next round. The longest pause grows from 50 ms to 1 s. To limit which nodes a
 *| client tries, [pin it](checks.md#clients-on-one-side).
 *| @arg reason any -- the error for the history
 *| @example if http.connect("http://n1:8080"):get("/k/a") == 503 then return retry("no leader") end
 *| @function info(reason?) -> Outcome
 *| Reports that the operation may have taken effect, or may still do so, as after a timeout or a lost connection.
 *| @arg reason any -- the error for the history
 *| @example local status, reason, sent = http.connect("http://n1:8080"):put("/k/a", "1")
 *| if not status then return sent and info(reason) or fail(reason) end */
/* Implements ok, fail, info and retry, which return { status, value } with a private metatable. If ok() gets the
 * results of a failed call (nil, failure code, sent), the outcome is fail or info instead of ok(nil). If that call
 * was a decoder, a third element is true. */
static int make_outcome(lua_State *L) {
    lua_Integer status = lua_tointeger(L, lua_upvalueindex(1));
    bool undecodable = false;
    if (status == THIRD_PARTY_OK && lua_isnil(L, 1) && lua_type(L, 2) == LUA_TSTRING) {
        undecodable = is_decoding_error(L, 2);
        status = lua_isboolean(L, 3) && !lua_toboolean(L, 3) ? THIRD_PARTY_FAIL : THIRD_PARTY_INFO;
        lua_pushvalue(L, lua_type(L, 4) == LUA_TSTRING ? 4 : 2); /* prefer the text of an error reply */
        lua_replace(L, 1);
    }
    lua_settop(L, 1);
    lua_createtable(L, 3, 0);
    lua_pushinteger(L, status);
    lua_rawseti(L, -2, 1);
    lua_pushvalue(L, 1);
    lua_rawseti(L, -2, 2);
    lua_pushboolean(L, undecodable);
    lua_rawseti(L, -2, 3);
    lua_rawgetp(L, LUA_REGISTRYINDEX, &outcome_key);
    lua_setmetatable(L, -2);
    return 1;
}

/* Pushes the reason as a string. A table, such as the body of an error answer, becomes JSON. */
static void push_reason(lua_State *L) {
    if (lua_isnil(L, -1)) {
        lua_pushliteral(L, "no reason given");
    } else if (lua_istable(L, -1)) {
        lua_pushcfunction(L, json_encode);
        lua_insert(L, -2);
        lua_call(L, 1, 1);
    } else {
        luaL_tolstring(L, -1, nullptr);
    }
    if (strlen(lua_tostring(L, -1)) < lua_rawlen(L, -1)) lua_pushstring(L, message_on_top(L).text);
}

/* Returns the status of an outcome (ok, fail, info or retry), and pushes its value or reason. Raises an error for
 * anything else. */
static enum third_party_status outcome_take(lua_State *L, int at, const char *f) {
    at = lua_absindex(L, at);
    bool is_outcome = false;
    if (lua_istable(L, at) && lua_getmetatable(L, at)) {
        lua_rawgetp(L, LUA_REGISTRYINDEX, &outcome_key);
        is_outcome = lua_rawequal(L, -1, -2);
        lua_pop(L, 2);
    }
    if (!is_outcome) {
        luaL_error(L, "%s '%s' returned a %s; it must return ok(value), fail(reason), info(reason) or retry(reason)",
                   third_party_has_operation(state_of(L)->target, f) ? "operation" : "the function", f,
                   luaL_typename(L, at));
    }
    lua_rawgeti(L, at, 1);
    enum third_party_status status = (enum third_party_status)lua_tointeger(L, -1);
    lua_pop(L, 1);
    lua_rawgeti(L, at, 2);
    if (status != THIRD_PARTY_OK) push_reason(L);
    return status;
}

/*| @function answered_by(node) [target-files/target-utilities]
 *| Tells harrow [which node handles the current operation](target-file.md#the-node-that-answered).
 *|
 *| harrow already knows the node if an operation talks to just one node through `http`, `tcp` or `redis`. You need
 *| this function if an operation talks to several nodes, or uses a command-line tool. Without the call, the verdict
 *| of the `majority_serves` and `minority_refuses` checks may then be unknown.
 *|
 *| Call it before you send the request, so that a timeout is attributed to the node, too. If you call it several
 *| times, the last call counts.
 *| @arg node Node|integer|string -- the node, its number, name or address, or a Service of only that node
 *| @example answered_by("n2") */
static int name_node(lua_State *L) {
    struct state *s = state_of(L);
    if (!s->route) return luaL_error(L, "answered_by can be used only in an operation");
    lua_settop(L, 1);
    if (lua_istable(L, 1)) push_node_number(L, 1);
    lua_Integer number = lua_isinteger(L, -1) ? lua_tointeger(L, -1) : 0;
    if (lua_isinteger(L, -1)) lua_pushfstring(L, "n%I", number);
    const char *host = luaL_tolstring(L, -1, nullptr);
    uint8_t node =
        number >= 1 && number <= s->cluster->size ? (uint8_t)(number - 1) : state_node_at(s, bytes_str(host));
    if (node == NODE_NONE) node = state_node_behind(s, host);
    if (node == NODE_NONE) return luaL_error(L, "answered_by needs a node, its number or its address, not %s", host);
    if (!s->route->has_contact || s->route->first == NODE_NONE) s->route->first = node;
    s->route->last = node;
    s->route->is_named = true;
    return 0;
}

void outcomes_open(lua_State *L) {
    static const char *const names[] = {"ok", "fail", "info", "retry"}; /* in enum third_party_status order */
    for (int i = 0; i < 4; i++) {
        lua_pushinteger(L, i);
        lua_pushcclosure(L, make_outcome, 1);
        lua_setfield(L, -2, names[i]);
    }
    lua_pushcfunction(L, name_node);
    lua_setfield(L, -2, "answered_by");
    lua_newtable(L);
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    lua_rawsetp(L, LUA_REGISTRYINDEX, &outcome_key);
}

static bool is_read(const char *f) {
    return strcmp(f, "read") == 0;
}

void work_fail(struct work *w, enum third_party_status status, const char *reason) {
    w->status = status;
    char *copy = arena_copy(&w->memory, reason, strlen(reason) + 1);
    secrets_hide(copy, strlen(copy));
    w->reason = copy;
    w->error_kind = ERROR_OTHER;
}

/* Connects to the node unless the slot is connected. If that fails, the call is refused, since nothing was sent. */
/* Closes the connection to a node that has moved, because another node may answer at its old address. */
static int close_if_moved(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    struct address_text now = third_party_address(&w->pool->cluster, w->call.node);
    struct address_text *opened_at = &w->pool->slots[w->slot].opened_at[w->call.node];
    state_push_cluster(L); /* updates the tables of nodes that any connection may have kept */
    if (strcmp(now.text, opened_at->text) == 0) return 0;
    *opened_at = now;

    luaL_getsubtable(L, LUA_REGISTRYINDEX, "harrow.connections");
    int connections = lua_gettop(L);
    state_push_file(L);
    bool has_close = lua_getfield(L, -1, "close") == LUA_TFUNCTION;
    if (lua_rawgeti(L, connections, (lua_Integer)w->call.node + 1) == LUA_TNIL) return 0;
    lua_pushnil(L);
    lua_rawseti(L, connections, (lua_Integer)w->call.node + 1);
    if (has_close) lua_call(L, 1, 0);
    return 0;
}

static int open_connection(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, "harrow.connections");
    if (lua_rawgeti(L, -1, (lua_Integer)w->call.node + 1) != LUA_TNIL) return 0;
    state_call(L, "open", w->call.node, 2);
    if (lua_isnil(L, -2)) {
        lua_pushfstring(L, "open: %s", lua_isstring(L, -1) ? message_on_top(L).text : "no connection");
        work_fail(w, THIRD_PARTY_REFUSED, lua_tostring(L, -1));
        return 0;
    }
    lua_pop(L, 1);
    lua_rawseti(L, 2, (lua_Integer)w->call.node + 1);
    return 0;
}

/*| @type Operations [target-files/target-clients]
 *| The functions that run a client's operations. Each gets the connection that `open` returned.
 *|
 *| These rules apply to the steps of `txn`:
 *|
 *| - The steps `read` and `write` can also be named `r` and `w`.
 *| - For a `write`, `cas`, `append`, `add` or `set-add` step, return the step unchanged, such as
 *|   `{ "write", "x", 5 }`.
 *| - If a step of any other kind was skipped, such as a `read` in an `else` branch that was not taken, return nil as
 *|   its answer.
 *| - If a comparison does not hold and there is no `else` step, return `fail("mismatch")`.
 *| - If the system does not support a step, return `fail("wrong step 2: REASON")`, where 2 is the step's position in
 *|   the list. If a scenario sent the step from a [recipe](workloads.md#recipes), the recipe raises an error.
 *| @option read fun(c: any, key: string): Outcome -- returns `ok(value)`, or `ok(nil)` if the key is absent. The value
 *|   is a list after `append` or `set-add`, and a number after `add`
 *| @option write fun(c: any, key: string, value: any): Outcome -- sets the value of the key
 *| @option delete fun(c: any, key: string): Outcome -- removes the key
 *| @option cas fun(c: any, key: string, expected: any, value: any): Outcome -- sets the key if its value is `expected`,
 *|   where nil means absent. Otherwise it returns `fail("mismatch")`
 *| @option append fun(c: any, key: string, element: any): Outcome -- appends an element to a list
 *| @option add fun(c: any, key: string, amount: integer): Outcome -- adds to a counter
 *| @option txn fun(c: any, key: string, steps: any[]): Outcome -- runs a [transaction](target-file.md#transactions).
 *|   The key is unused
 *| @option [string] fun(c: any, key: string, value: any): Outcome -- `set-add` adds the value to a set, which holds
 *|   each element once. A [generator](scenarios.md#generators) can also call operations that you name yourself.
 *|   These carry [any JSON](scenarios.md#values) */
static int run_operation(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    lua_settop(L, 0);
    state_push_file(L);
    lua_getfield(L, -1, "operations");
    lua_getfield(L, -1, w->call.f);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, "harrow.connections");
    lua_rawgeti(L, -1, (lua_Integer)w->call.node + 1);
    lua_remove(L, -2);
    lua_pushlstring(L, w->call.key, w->call.key_size);
    int arguments = 3;
    if (third_party_has(w->pool->target, TARGET_CLIENT)) {
        value_push(L, &w->call.argument, true);
    } else if (strcmp(w->call.f, "cas") == 0 && w->call.argument.kind == THIRD_PARTY_LIST &&
               w->call.argument.list_size == 2) {
        value_push(L, &w->call.argument.list[0], false);
        value_push(L, &w->call.argument.list[1], false);
        arguments = 4;
    } else {
        value_push(L, &w->call.argument, false);
        if (is_users_own(w->call.f)) mark_lists(L, &w->call.argument);
    }
    lua_call(L, arguments, 1);
    int outcome = lua_gettop(L);
    enum third_party_status status = outcome_take(L, outcome, w->call.f);
    if (status == THIRD_PARTY_INFO && is_read(w->call.f)) { /* a read has no effect, whatever its outcome */
        status = THIRD_PARTY_FAIL;
        state_of(L)->broken = true;
    }
    if (status == THIRD_PARTY_OK)
        result_take(L, w);
    else
        work_fail(w, status, lua_tostring(L, -1));
    lua_rawgeti(L, outcome, 3);
    if (lua_toboolean(L, -1)) w->error_kind = ERROR_UNDECODABLE;
    w->status = status;
    return 0;
}

static int change_members(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    state_push_call(L, w->call.f);
    state_push_node(L, w->call.node);
    state_push_node(L, w->call.change.member);
    if (strcmp(w->call.f, "add_member") == 0)
        lua_pushboolean(L, w->call.change.as_learner);
    else if (w->call.key_size)
        lua_pushstring(L, w->call.key);
    else
        lua_pushnil(L);
    lua_call(L, 4, 1);
    w->status = outcome_take(L, -1, w->call.f);
    if (w->status != THIRD_PARTY_OK) work_fail(w, w->status, lua_tostring(L, -1));
    return 0;
}

#define TASK_RESULT_BYTES_MAX 4096 /* of the JSON text, which becomes part of the fault's detail */

static void push_task_arguments(lua_State *L, const char *json) {
    if (!*json) {
        lua_pushnil(L);
        return;
    }
    exact_json_push(L, bytes_str(json));
}

/* Takes the top value as JSON text. If that is impossible, as for the bytes of a backup, the task has still succeeded:
 * it then has no result, and a reason. */
static void task_result_take(lua_State *L, struct work *w) {
    size_t size;
    lua_pushcfunction(L, json_encode);
    lua_insert(L, -2);
    bool is_encoded = lua_pcall(L, 1, 1, 0) == LUA_OK;
    const char *text = luaL_tolstring(L, -1, &size);
    if (!is_encoded)
        work_fail(w, THIRD_PARTY_OK, text);
    else if (size > TASK_RESULT_BYTES_MAX)
        work_fail(w, THIRD_PARTY_OK, lua_pushfstring(L, "it has more than %d bytes as JSON", TASK_RESULT_BYTES_MAX));
    else if (strcmp(text, "null") != 0)
        w->result = (struct third_party_value){.kind = THIRD_PARTY_STRING,
                                               .string = bytes_of(arena_copy(&w->memory, text, size), size)};
}

static int run_upkeep(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    state_push_file(L);
    lua_getfield(L, -1, "upkeep");
    if (lua_getfield(L, -1, w->call.f) == LUA_TTABLE) lua_getfield(L, -1, "run");
    state_push_cluster(L);
    state_push_node(L, w->call.node);
    push_task_arguments(L, w->call.key);
    lua_call(L, 3, 1);
    w->status = outcome_take(L, -1, w->call.f);
    if (w->status == THIRD_PARTY_OK)
        task_result_take(L, w);
    else
        work_fail(w, w->status, lua_tostring(L, -1));
    return 0;
}

/* For a task that has raised an error. If its time was up or an answer is missing, it may still have happened. */
static enum third_party_status status_of_failed_task(const struct state *s) {
    return s->expired || (s->broken && !s->refused) ? THIRD_PARTY_INFO : THIRD_PARTY_FAIL;
}

static int close_connections(lua_State *L) {
    lua_settop(L, 0);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, "harrow.connections");
    lua_pushnil(L);
    lua_setfield(L, LUA_REGISTRYINDEX, "harrow.connections");
    state_push_file(L);
    if (lua_getfield(L, -1, "close") != LUA_TFUNCTION) return 0;
    for (lua_pushnil(L); lua_next(L, 1);) {
        lua_pushvalue(L, 3);
        lua_insert(L, -2);
        lua_call(L, 1, 0);
    }
    return 0;
}

void connections_drop(struct state *s) {
    struct error e;
    state_begin(s, state_now(s) + CLOSE_TIMEOUT_NS);
    (void)state_protect(s, close_connections, nullptr, &e);
    state_close_dropped(s->L);
}

static int line_of_function(const struct third_party_target *t, const struct third_party_call *call) {
    if (call->is_upkeep) return definition_line(t->upkeep, call->f);
    if (call->change.given) return definition_line(t->fields, call->f);
    int line = definition_line(t->operations, call->f);
    return line ? line : definition_line(t->fields, "client");
}

/* Fails the call with the Lua error e. If the error is a bug in the target file, labels it so and adds its position. */
static void set_lua_error(const struct state *s, struct work *w, enum third_party_status status,
                          const struct error *e) {
    const struct third_party_target *t = s->target;
    bool has_position = strncmp(e->text, t->file_name, strlen(t->file_name)) == 0 || strncmp(e->text, "...", 3) == 0;
    int line = line_of_function(t, &w->call);
    char *text = has_position ? xformat(TARGET_FILE_ERROR "%s", e->text)
                 : line       ? xformat(TARGET_FILE_ERROR "%s:%d: %s", t->file_name, line, e->text)
                              : xformat(TARGET_FILE_ERROR "%s: %s", t->file_name, e->text);
    work_fail(w, status, s->mistake ? text : e->text);
    if (s->mistake) w->error_kind = ERROR_TARGET_FILE;
    free(text);
}

bool operation_run(struct slot *sl, struct work *w) {
    struct third_party_pool *p = sl->pool;
    struct error e = {""};
    if (!sl->state.L && state_open(&sl->state, p->target, &p->cluster, sl->cancel_fd, &e)) {
        work_fail(w, THIRD_PARTY_FAIL, e.text);
        return true;
    }
    if (host_names_are_dynamic(p->cluster.names)) {
        state_begin(&sl->state, state_now(&sl->state) + CLOSE_TIMEOUT_NS);
        (void)state_protect(&sl->state, close_if_moved, w, &e);
    }
    state_begin(&sl->state, w->deadline_ns);
    if (*w->call.traceparent) sl->state.traceparent = w->call.traceparent;
    sl->state.call = &w->call;
    if (w->call.starts_program || w->call.looks_at_program) { /* after an error, the next operation reports it */
        (void)state_protect(&sl->state, client_program_start, nullptr, &e);
        return true;
    }
    if (w->call.change.given) {
        if (state_protect(&sl->state, change_members, w, &e)) set_lua_error(&sl->state, w, THIRD_PARTY_INFO, &e);
        return true;
    }
    if (w->call.is_pod_action) {
        if (state_protect(&sl->state, pod_action_call, w, &e)) work_fail(w, THIRD_PARTY_FAIL, e.text);
        return true;
    }
    if (w->call.is_step_probe) {
        if (state_protect(&sl->state, step_probe_call, w, &e)) work_fail(w, THIRD_PARTY_INFO, e.text);
        return true;
    }
    if (w->call.is_upkeep) {
        if (state_protect(&sl->state, run_upkeep, w, &e))
            set_lua_error(&sl->state, w, status_of_failed_task(&sl->state), &e);
        return false; /* which closes the connections that the task has opened */
    }
    if (!w->call.preconnects && !third_party_has_operation(p->target, w->call.f)) {
        work_fail(w, THIRD_PARTY_FAIL, "the target has no such operation");
        return true;
    }
    sl->state.route = &w->route;
    if (state_protect(&sl->state, open_connection, w, &e))
        set_lua_error(&sl->state, w, sl->state.mistake ? THIRD_PARTY_FAIL : THIRD_PARTY_REFUSED, &e);
    if (w->reason || w->call.preconnects) return !w->reason;
    w->route.has_contact = false; /* open() may ask other nodes for the way */
    if (state_protect(&sl->state, run_operation, w, &e)) {
        set_lua_error(&sl->state, w, is_read(w->call.f) ? THIRD_PARTY_FAIL : THIRD_PARTY_INFO, &e);
        return false;
    }
    /* A connection that failed is not reused, because the next call could receive this call's late answer. */
    return w->status == THIRD_PARTY_OK || (w->status != THIRD_PARTY_INFO && !sl->state.broken);
}
