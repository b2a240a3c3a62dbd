/* The Lua state of a target file, with its table `cluster` and its limits on memory and time. A hook that counts
 * instructions ends a call whose time is up. After that, every instruction raises an error, so a pcall in the file
 * cannot continue the call. */
#include "targets/runtime/internal.h"

#include <stdlib.h>

#include "base/clock.h"

#define MEMORY_BYTES_MAX ((size_t)64 << 20)
#define INSTRUCTIONS_PER_HOOK 10000
#define HOOK_CALLS_MAX 10000               /* limits a call in simulated time, where an endless loop takes no time */
#define TIMEOUT_GRACE_NS (100 * NS_PER_MS) /* extra time for the file to handle a timeout */
#define HELD_RECENTLY_MAX 64u              /* limits the dropped connections that one call keeps open */

/* Their addresses are keys in the registry. */
static const char file_key, cluster_key, error_functions_key, held_key, weak_key;

struct state *state_of(lua_State *L) {
    return *(struct state **)lua_getextraspace(L);
}

static void *allocate_within_limit(void *ctx, void *old, size_t old_size, size_t size) {
    struct state *s = ctx;
    if (!old) old_size = 0; /* for a new block, Lua passes the object's type as old_size */
    if (size == 0) {
        s->memory_bytes -= old_size;
        free(old);
        return nullptr;
    }
    if (size > old_size && size - old_size > MEMORY_BYTES_MAX - s->memory_bytes) return nullptr;
    void *block = realloc(old, size);
    if (block) s->memory_bytes = s->memory_bytes - old_size + size;
    return block;
}

static void time_limit_hook(lua_State *L, lua_Debug *frame) {
    struct state *s = state_of(L);
    bool cancelled = atomic_load(&s->cancelled);
    bool in_time = s->io ? s->steps-- > 0 : monotonic_ns() <= s->deadline_ns + TIMEOUT_GRACE_NS;
    if (!cancelled && !s->expired && in_time) return;
    s->expired = true;
    lua_sethook(L, time_limit_hook, LUA_MASKCOUNT, 1);
    luaL_where(L, 0); /* the function that was interrupted */
    lua_pushstring(L, cancelled ? "canceled" : "the time limit was exceeded; is this an endless loop?");
    lua_concat(L, 2);
    lua_error(L);
}

void state_begin(struct state *s, uint64_t deadline_ns) {
    s->deadline_ns = deadline_ns;
    s->steps = HOOK_CALLS_MAX;
    s->traceparent = nullptr;
    s->route = nullptr;
    s->call = nullptr;
    s->expired = s->did_io = s->refused = s->broken = s->mistake = false;
    s->failure = nullptr;
    lua_sethook(s->L, time_limit_hook, LUA_MASKCOUNT, INSTRUCTIONS_PER_HOOK);
}

/* Lua's message handler. It marks an error as a bug in the target file unless error() or assert() raised it. */
static int classify_error(lua_State *L) {
    struct state *s = state_of(L);
    lua_Debug raising;
    s->mistake = false;
    if (s->expired || !lua_getstack(L, 1, &raising)) return 1;
    lua_getinfo(L, "f", &raising);
    lua_rawgetp(L, LUA_REGISTRYINDEX, &error_functions_key);
    lua_pushvalue(L, -2);
    s->mistake = lua_rawget(L, -2) == LUA_TNIL;
    lua_settop(L, 1);
    return 1;
}

static void remember_error_functions(lua_State *L) {
    static const char *const names[] = {"error", "assert"};
    lua_newtable(L);
    for (size_t i = 0; i < 2; i++) {
        lua_getglobal(L, names[i]);
        lua_pushboolean(L, true);
        lua_rawset(L, -3);
    }
    lua_rawsetp(L, LUA_REGISTRYINDEX, &error_functions_key);
}

/* The garbage collector runs by the amount allocated, which even a comment can change. If it closed connections, that
 * would change the run. So a table holds them all, and is weak only during the collections made here. */
void state_close_dropped(lua_State *L) {
    state_of(L)->held_recently = 0;
    lua_rawgetp(L, LUA_REGISTRYINDEX, &held_key);
    lua_rawgetp(L, LUA_REGISTRYINDEX, &weak_key);
    lua_setmetatable(L, -2);
    lua_gc(L, LUA_GCCOLLECT);
    lua_pushnil(L);
    lua_setmetatable(L, -2);
    lua_pop(L, 1);
}

void state_hold(lua_State *L, const char *type) {
    luaL_setmetatable(L, type);
    if (state_of(L)->held_recently == HELD_RECENTLY_MAX) state_close_dropped(L);
    state_of(L)->held_recently++;
    lua_rawgetp(L, LUA_REGISTRYINDEX, &held_key);
    lua_pushvalue(L, -2);
    lua_rawsetp(L, -2, lua_touserdata(L, -1));
    lua_pop(L, 1);
}

static void make_held_table(lua_State *L) {
    lua_newtable(L);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &held_key);
    lua_newtable(L);
    lua_pushliteral(L, "v");
    lua_setfield(L, -2, "__mode");
    lua_rawsetp(L, LUA_REGISTRYINDEX, &weak_key);
}

int state_protect(struct state *s, lua_CFunction body, void *arg, struct error *e) {
    lua_State *L = s->L;
    int base = lua_gettop(L);
    lua_pushcfunction(L, classify_error);
    lua_pushcfunction(L, body);
    lua_pushlightuserdata(L, arg);
    int status = lua_pcall(L, 1, 0, base + 1), result = 0;
    if (status == LUA_ERRMEM) {
        result =
            error_set(e, "%s: the target uses more than %zu bytes of memory", s->target->file_name, MEMORY_BYTES_MAX);
    } else if (status != LUA_OK) {
        if (lua_type(L, -1) == LUA_TSTRING)
            result = error_set(e, "%s", s->polls && !s->mistake ? reason_on_top(L).text : message_on_top(L).text);
        else
            result = error_set(e, "%s: error was called with a %s instead of a string", s->target->file_name,
                               luaL_typename(L, -1));
    }
    lua_settop(L, base);
    if (s->held_recently) state_close_dropped(L);
    return result;
}

/*| @type Node [target-files/target-basics]
 *| A node, as the functions of a target file receive it.
 *| @option id integer = present -- its number, from 1
 *| @option name string = present -- its host name, such as `"n1"` or `"app-2"`
 *| @option address string = present -- its IPv4 address, which `process.move` changes
 *| @option folder string = present -- the path of its data directory, which is the disk that faults affect
 *| @option pod_name string -- in the function `node`: the name of its current pod, if that is not `name`
 *| @option earlier_pods integer -- in the function `node`: how many pods it had before the current one, if any
 *| @option kind string -- the name of its kind or service, if the file has any
 *| @option number integer -- its number across all services. In a service, `id` counts only that service's nodes
 *| @option joins boolean = present -- true if it joins a running cluster in a membership change
 *| @option incarnation integer = present -- 0 for the initial nodes. A node that joins gets a new value */
/* Sets `places`, and `nodes` to those of the founders. */
static void add_nodes(lua_State *L, const struct third_party_cluster *c) {
    lua_newtable(L);
    lua_newtable(L);
    for (uint32_t i = 0; i < c->size; i++) {
        lua_newtable(L);
        lua_pushinteger(L, (lua_Integer)i + 1);
        lua_setfield(L, -2, "id");
        lua_pushstring(L, services_node_name(&state_of(L)->target->services, i).text);
        lua_setfield(L, -2, "name");
        lua_pushstring(L, c->nodes[i].address);
        lua_setfield(L, -2, "address");
        lua_pushstring(L, c->nodes[i].folder);
        lua_setfield(L, -2, "folder");
        if (*c->nodes[i].pod_name) {
            lua_pushstring(L, c->nodes[i].pod_name);
            lua_setfield(L, -2, "pod_name");
        }
        if (c->nodes[i].earlier_pods) {
            lua_pushinteger(L, c->nodes[i].earlier_pods);
            lua_setfield(L, -2, "earlier_pods");
        }
        if (i < c->size - c->spares) {
            lua_pushvalue(L, -1);
            lua_rawseti(L, -4, (lua_Integer)i + 1);
        }
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
    lua_setfield(L, -3, "places");
    lua_setfield(L, -2, "nodes");
}

void third_party_as_twin(struct third_party_cluster *c, uint8_t twin, uint8_t original) {
    assert(original < twin);
    c->twin = twin;
    c->original = original;
    memcpy(c->nodes[original].folder, c->nodes[twin].folder, sizeof c->nodes->folder);
    memcpy(c->nodes[original].disk, c->nodes[twin].disk, sizeof c->nodes->disk);
}

void third_party_set_members(struct third_party_target *t, uint32_t members) {
    if (atomic_exchange(&t->roster.members, members) != members) t->roster.changes++;
}

void third_party_set_incarnation(struct third_party_target *t, uint32_t node, uint32_t incarnation) {
    t->roster.incarnations[node] = incarnation;
    t->roster.changes++;
}

/* Copies the roster into the cluster, which is on top of the stack. */
static void update_members(lua_State *L) {
    const struct roster *r = &state_of(L)->target->roster;
    state_of(L)->roster_changes = r->changes;
    lua_getfield(L, -1, "size");
    uint32_t members = r->members ? r->members : (1u << lua_tointeger(L, -1)) - 1;
    lua_getfield(L, -2, "places");
    lua_newtable(L);
    for (uint32_t i = 0; i < MEMBERS_MAX && i < lua_rawlen(L, -2); i++) {
        lua_rawgeti(L, -2, (lua_Integer)i + 1);
        lua_pushinteger(L, r->incarnations[i]);
        lua_setfield(L, -2, "incarnation");
        lua_pushboolean(L, r->incarnations[i] != 0);
        lua_setfield(L, -2, "joins");
        if (members >> i & 1)
            lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
        else
            lua_pop(L, 1);
    }
    lua_setfield(L, -4, "members");
    lua_pop(L, 2);
}

/* The cluster is on top of the stack. */
static void update_addresses(lua_State *L) {
    struct state *s = state_of(L);
    s->moves = host_names_moves(s->cluster->names);
    lua_getfield(L, -1, "places");
    for (uint32_t i = 0; i < s->cluster->size; i++, lua_pop(L, 1)) {
        lua_geti(L, -1, (lua_Integer)i + 1);
        lua_pushstring(L, third_party_address(s->cluster, i).text);
        lua_setfield(L, -2, "address");
    }
    lua_pop(L, 1);
}

/* Sets cluster.kinds or cluster.services, and node.kind. The cluster is on top of the stack. */
static void add_kinds(lua_State *L, uint32_t size) {
    struct services parts;
    if (third_party_divide(state_of(L)->target, size, &parts, nullptr) || !parts.count) return;
    lua_getfield(L, -1, "nodes");
    lua_newtable(L);
    for (uint32_t i = 0; i < size; i++) {
        luaL_getsubtable(L, -1, service_of_node(&parts, i)->name);
        lua_rawgeti(L, -3, (lua_Integer)i + 1);
        lua_pushstring(L, service_of_node(&parts, i)->name);
        lua_setfield(L, -2, "kind");
        lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
        lua_pop(L, 1);
    }
    lua_setfield(L, -3, state_of(L)->target->services.count ? "services" : "kinds");
    lua_pop(L, 1);
}

/*| @type TargetCluster
 *| The cluster, as the functions of a target file receive it.
 *| @option size integer = present -- the initial number of nodes
 *| @option nodes Node[] = present -- the initial nodes, even after a membership change
 *| @option members Node[] = present -- the current members
 *| @option places Node[] = present -- all slots for nodes, including the spare slots for new members
 *| @option settings TargetSettings = present -- the values of the file's [settings](target-file.md#settings)
 *| @option here string = present -- the directory of the target file
 *| @option shared any -- the result of `setup`, once that has succeeded
 *| @option tls Tls = present -- a [certificate](target-file.md#tls) for all nodes and clients
 *| @option election_timeout seconds -- the scenario's election timeout. This field and `heartbeat` are nil if the
 *|   scenario sets neither
 *| @option heartbeat seconds -- the scenario's heartbeat interval
 *| @option kinds table<string, Node[]> -- the nodes of each kind, if the file has `kinds`
 *| @option services table<string, Node[]> -- the nodes of each service, if the file has `services` */
static void make_cluster(lua_State *L, const struct third_party_cluster *c) {
    lua_newtable(L);
    lua_pushstring(L, state_of(L)->target->folder);
    lua_setfield(L, -2, "here");
    lua_pushinteger(L, c->size - c->spares);
    lua_setfield(L, -2, "size");
    if (c->election_timeout_ns) {
        lua_pushnumber(L, (lua_Number)c->election_timeout_ns / 1e9);
        lua_setfield(L, -2, "election_timeout");
        lua_pushnumber(L, (lua_Number)c->heartbeat_ns / 1e9);
        lua_setfield(L, -2, "heartbeat");
    }
    add_nodes(L, c);
    update_members(L);
    add_kinds(L, c->size - c->spares);
    settings_push(L, c->settings);
    lua_setfield(L, -2, "settings");
    certificates_push(L, c);
    lua_setfield(L, -2, "tls");
    lua_rawsetp(L, LUA_REGISTRYINDEX, &cluster_key);
}

void state_set_here(lua_State *L, uint32_t node) {
    const char *here = state_of(L)->cluster->nodes[node].here;
    if (!*here) return;
    lua_rawgetp(L, LUA_REGISTRYINDEX, &cluster_key);
    lua_pushstring(L, here);
    lua_setfield(L, -2, "here");
    lua_pop(L, 1);
}

void state_push_file(lua_State *L) {
    lua_rawgetp(L, LUA_REGISTRYINDEX, &file_key);
}

void state_push_cluster(lua_State *L) {
    struct state *s = state_of(L);
    lua_rawgetp(L, LUA_REGISTRYINDEX, &cluster_key);
    if (s->roster_changes != s->target->roster.changes) update_members(L);
    if (s->cluster && s->moves != host_names_moves(s->cluster->names)) update_addresses(L);
    if (s->has_shared || !s->target->shared) return;
    if (strcmp(s->target->shared, "null") != 0) {
        lua_pushcfunction(L, json_decode);
        lua_pushstring(L, s->target->shared);
        lua_call(L, 1, 1);
        lua_setfield(L, -2, "shared");
    }
    s->has_shared = true;
}

void state_push_node(lua_State *L, uint32_t node) {
    state_push_cluster(L);
    lua_getfield(L, -1, "places");
    lua_rawgeti(L, -1, (lua_Integer)node + 1);
    lua_replace(L, -3);
    lua_pop(L, 1);
}

void state_push_call(lua_State *L, const char *function) {
    state_push_file(L);
    lua_getfield(L, -1, function);
    lua_remove(L, -2);
    state_push_cluster(L);
}

void state_call(lua_State *L, const char *function, uint32_t node, int results) {
    state_push_call(L, function);
    state_push_node(L, node);
    lua_call(L, 2, results);
}

void state_compile_file(lua_State *L) {
    struct state *s = state_of(L);
    const struct third_party_target *t = s->target;
    make_held_table(L);
    libraries_open(L);
    remember_error_functions(L);
    if (s->cluster) make_cluster(L, s->cluster);

    /* Lua makes no tail call while a variable waits to be closed. So in `return make { ... }`, the file stays on the
     * stack, and an error that `make` raises for its caller has the file's name and line. */
    lua_pushliteral(L, "local harrow_no_tail_call <close> = nil; ");
    lua_pushlstring(L, (const char *)t->text.data, t->text.size);
    lua_concat(L, 2);
    const char *text = lua_tostring(L, -1), *chunk = lua_pushfstring(L, "@%s", t->file_name);
    if (luaL_loadbufferx(L, text, lua_rawlen(L, -2), chunk, "t") != LUA_OK) lua_error(L);
    lua_remove(L, -3);
}

static int run_file(lua_State *L) {
    const struct third_party_target *t = state_of(L)->target;
    state_compile_file(L);
    lua_call(L, 0, 1);
    if (!lua_istable(L, -1))
        luaL_error(L, "%s: the file must return a table, not a %s", t->file_name, luaL_typename(L, -1));
    services_open(L);
    client_program_open(L);
    tests_field_open(L);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &file_key);
    return 0;
}

static int open_with(struct state *s, const struct third_party_target *t, const struct third_party_cluster *c,
                     int cancel_fd, lua_CFunction load, void *arg, struct error *e) {
    /* `cancelled` is not reset, because another thread may have set it already. */
    s->target = t;
    s->io = c ? c->io : nullptr;
    s->cluster = c;
    s->cancel_fd = cancel_fd;
    s->memory_bytes = s->held_recently = s->moves = 0;
    s->moves_at_open = c ? host_names_moves(c->names) : 0;
    s->has_shared = false;
#if LUA_VERSION_NUM >= 505
    s->L = lua_newstate(allocate_within_limit, s, luaL_makeseed(nullptr));
#else
    s->L = lua_newstate(allocate_within_limit, s);
#endif
    if (!s->L) return error_set(e, "%s: not enough memory for a Lua state", t->file_name);
    *(struct state **)lua_getextraspace(s->L) = s;
    s->io_refusal = NO_IO_WHILE_LOADING;
    state_begin(s, state_now(s) + THIRD_PARTY_LOAD_NS);
    int result = state_protect(s, load, arg, e);
    s->io_refusal = nullptr;
    if (result) state_close(s);
    return result;
}

int state_open(struct state *s, const struct third_party_target *t, const struct third_party_cluster *c, int cancel_fd,
               struct error *e) {
    return open_with(s, t, c, cancel_fd, run_file, nullptr, e);
}

int state_follow_moves(struct state *s, struct error *e) {
    if (s->moves_at_open == host_names_moves(s->cluster->names)) return 0;
    state_close(s);
    return state_open(s, s->target, s->cluster, s->cancel_fd, e);
}

void state_run_bare(const struct third_party_target *t, lua_CFunction body, void *arg) {
    struct state s = {};
    if (open_with(&s, t, nullptr, -1, body, arg, &(struct error){""}) == 0) state_close(&s);
}

void state_close(struct state *s) {
    if (s->L) lua_close(s->L);
    s->L = nullptr;
    arena_free(&s->scratch);
}

int state_run(const struct third_party_target *t, const struct third_party_cluster *c, const char *io_refusal,
              lua_CFunction body, void *arg, struct error *e) {
    struct state s = {};
    if (state_open(&s, t, c, -1, e)) return -1;
    s.io_refusal = io_refusal;
    state_begin(&s, state_now(&s) + THIRD_PARTY_LOAD_NS);
    int failed = state_protect(&s, body, arg, e);
    state_close(&s);
    return failed;
}
