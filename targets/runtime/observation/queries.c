/* Calls the functions of a target file that report on the cluster or set it up, and reads their results: status,
 * leader, leaders, list_members, digest, setup and started. pollers.c decides when, and repeats a step that fails. */
#include "targets/runtime/internal.h"

#include <stdio.h>
#include <strings.h>

#define DIGEST_TIMEOUT_NS (5 * NS_PER_S)

struct query {
    uint32_t node;
    void *out;
};

/* Converts the number of a node on top of the stack, which counts from 1. Any other value gives NODE_NONE. */
static uint8_t to_node(lua_State *L) {
    lua_Integer number = lua_tointeger(L, -1);
    return number >= 1 && number <= (lua_Integer)state_of(L)->cluster->size ? (uint8_t)(number - 1) : NODE_NONE;
}

static void read_leader(const struct schema_reader *r, void *node) {
    *(uint8_t *)node = to_node(r->L);
}

static void read_counter(const struct schema_reader *r, void *counter) {
    lua_Integer number = lua_tointeger(r->L, -1);
    *(uint64_t *)counter = number > 0 ? (uint64_t)number : 0;
}

static void read_applied(const struct schema_reader *r, void *state) {
    struct third_party_node_state *out = state;
    int is_integer;
    out->has_index = lua_tointegerx(r->L, -1, &is_integer) >= 0 && is_integer;
    read_counter(r, &out->applied_index);
}

static void read_count(const struct schema_reader *r, void *count) {
    int is_integer;
    lua_Integer number = lua_tointegerx(r->L, -1, &is_integer);
    if (is_integer && number >= 0) *(struct reported_count *)count = (struct reported_count){(uint64_t)number, true};
}

static void read_group(const struct schema_reader *r, void *group) {
    if (lua_isstring(r->L, -1)) *(uint64_t *)group = hash_bytes(bytes_str(lua_tostring(r->L, -1)), 0) | 1;
}

static void read_role(const struct schema_reader *r, void *state) {
    struct third_party_node_state *out = state;
    out->has_role = lua_isstring(r->L, -1);
    if (!out->has_role) return;
    out->is_learner = strcasecmp(lua_tostring(r->L, -1), "learner") == 0;
    if (role_named(lua_tostring(r->L, -1), &out->role)) return;
    out->has_role = false; /* an arbiter or a peer need not follow */
    struct error note;
    error_set(&note, "the unknown role '%.40s' counts as a follower; return \"leader\", \"candidate\" or \"follower\"",
              message_on_top(r->L).text);
    r->report(r, r->field, note.text, false);
}

/*| @type StatusNumber = number|string|false [target-files/observer]
 *| A non-negative integer that a node reports. It may be given as a string, and false means that there is none.
 *| @type StatusReport
 *| A node's state: the result of `status`. All fields are optional.
 *| @option role string|false -- `"leader"`, `"candidate"` or `"follower"`
 *| @option leader StatusNumber -- the number of the node that it follows. Without a `role`, a node that names itself is
 *|   the leader
 *| @option term StatusNumber -- its current term, or in Paxos the highest ballot that it has promised
 *| @option applied StatusNumber -- the index up to which it has applied its log
 *| @option last StatusNumber -- the index of its last log entry
 *| @option epoch StatusNumber -- an increasing number, for a system like ZooKeeper whose indices restart in each epoch.
 *|   To keep the indices increasing, harrow adds the highest index that it saw in earlier epochs
 *| @option group string|number -- the name of the shard that it replicates
 *| @option commit StatusNumber -- the highest index that it knows to be committed
 *| @option vote StatusNumber -- the number, name or address of the node that it voted for in this term
 *| @option last_term StatusNumber -- the term of the entry at `last`
 *| @option commit_term StatusNumber -- the term of the entry at `commit`
 *| @option applied_term StatusNumber -- the term of the entry at `applied`
 *| @option hash string|number|false -- a hash of the entry at `applied`, or of the state after that entry
 *| @option match table|false -- on a leader, the match index of each node
 *| @option next table|false -- on a leader, the next index of each node
 *| @option durable table|boolean -- `term`, `vote` and `last` as they are on disk, or true if the reported values are
 *|   on disk
 *| @option members table|false -- the configuration that it uses: the `index` of its entry, and lists of the `voters`,
 *|   the `learners`, and in a joint configuration the `old_voters`
 *| @option snapshots_installed StatusNumber -- how many snapshots this process has received and installed since it
 *|   started. The number must stop growing in an [idle cluster](checks.md#the-idle-cluster)
 *| @option unanswered StatusNumber -- how many client requests this process has handed to its library and has no result
 *|   for yet, even if their clients have gone. The number must reach 0 in an idle cluster */
/* Files pass on what the system answered, so a value of another type counts as absent. */
static const struct schema_field status_fields[] = {
    {"role", SCHEMA_ANY, .read = read_role},
    {"leader", SCHEMA_ANY, SCHEMA_AT(struct third_party_node_state, leader), .read = read_leader},
    {"term", SCHEMA_ANY, SCHEMA_AT(struct third_party_node_state, term), .read = read_counter},
    {"applied", SCHEMA_ANY, .read = read_applied},
    {"last", SCHEMA_ANY, SCHEMA_AT(struct third_party_node_state, last_index), .read = read_counter},
    {"epoch", SCHEMA_ANY, SCHEMA_AT(struct third_party_node_state, epoch), .read = read_counter},
    {"group", SCHEMA_ANY, SCHEMA_AT(struct third_party_node_state, group), .read = read_group},
    {"snapshots_installed", SCHEMA_ANY, SCHEMA_AT(struct third_party_node_state, snapshots_installed),
     .read = read_count},
    {"unanswered", SCHEMA_ANY, SCHEMA_AT(struct third_party_node_state, unanswered), .read = read_count},
    {"vote"}, /* state_report_read reads this and the following */
    {"last_term"},
    {"commit"},
    {"commit_term"},
    {"applied_term"},
    {"hash"},
    {"match"},
    {"next"},
    {"durable"},
    {"members"},
    {},
};

void status_check_names(const struct schema_reader *r) {
    struct schema_field names[sizeof status_fields / sizeof *status_fields];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) names[i] = (struct schema_field){status_fields[i].name};
    schema_read(r, names, nullptr);
}

static int check_names_of_result(lua_State *L) {
    struct schema_reader r = result_reader(L, "status");
    status_check_names(&r);
    return 0;
}

/* Other errors of status() can come from a node that starts or dies, so they only fail one poll. A misspelt field would
 * fail all polls, and leave the checks without evidence. */
static void refuse_unknown_names(lua_State *L) {
    lua_pushcfunction(L, check_names_of_result);
    lua_pushvalue(L, -2);
    if (lua_pcall(L, 1, 0, 0) == LUA_OK) return;
    if (!atomic_load(&state_of(L)->cancelled)) target_refuse(L, lua_tostring(L, -1));
    lua_error(L);
}

void status_query(lua_State *L, uint32_t node, struct third_party_node_state *out, struct state_report *report) {
    state_of(L)->broken = false;
    state_call(L, "status", node, 2);
    if (out->ready && lua_type(L, -1) == LUA_TSTRING) out->error = reason_on_top(L);
    lua_pop(L, 1);
    out->role_seen = lua_istable(L, -1) || !state_of(L)->broken; /* nil after an answer: it serves in no role */
    if (!lua_istable(L, -1)) return;
    refuse_unknown_names(L);

    int result = lua_gettop(L);
    struct schema_reader r = result_reader(L, "status");
    out->known = true;
    out->role = ROLE_FOLLOWER;
    schema_read(&r, status_fields, out);
    const struct services *services = &state_of(L)->target->services;
    out->leader = peer_numbered(services, state_of(L)->cluster->size, node, out->leader + 1);
    bool names_role = lua_getfield(L, result, "role") != LUA_TNIL;
    lua_pop(L, 1);
    if (!names_role && out->leader == node) out->role = ROLE_LEADER;
    lua_settop(L, result);
    state_report_read(L, state_of(L)->cluster, state_of(L)->target, node, report);
}

/* The first of several leaders stands for all where only one is asked for. */
void leader_query(lua_State *L, struct third_party_node_state *out) {
    bool several = third_party_has(state_of(L)->target, TARGET_LEADERS);
    state_push_call(L, several ? "leaders" : "leader");
    lua_call(L, 1, 1);
    if (!several && (out->leader = to_node(L)) != NODE_NONE) out->leaders = 1u << out->leader;
    /* If its time ran out, the function may not have asked every node. */
    out->role_seen = out->leaders || state_now(state_of(L)) < state_of(L)->deadline_ns;
    if (!several || lua_isnil(L, -1)) return;
    if (!lua_istable(L, -1)) luaL_error(L, "leaders() must return a list, not a %s", luaL_typename(L, -1));
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        if (to_node(L) == NODE_NONE)
            luaL_error(L, "leaders() must return numbers of nodes, from 1 to %d", (int)state_of(L)->cluster->size);
        out->leaders |= 1u << to_node(L);
    }
    if (out->leaders) out->leader = (uint8_t)__builtin_ctz(out->leaders);
}

struct member {
    uint8_t place;
    const char *id;
    bool learner;
};

static void read_place(const struct schema_reader *r, void *out) {
    const struct third_party_cluster *c = state_of(r->L)->cluster;
    uint8_t *place = out;
    *place = to_node(r->L);
    const char *text = luaL_tolstring(r->L, -1, nullptr);
    for (uint8_t i = 0; i < c->size && *place == NODE_NONE; i++)
        if (strcmp(text, third_party_address(c, i).text) == 0) *place = node_of_slot(host_names_slots(c->names), i);
    if (*place == NODE_NONE)
        schema_fail(r, r->field, "`node` must be the number or the address of a node, not '%s'", text);
}

/*| @type Member [target-files/member-api]
 *| One item in the result of `list_members`.
 *| @option node integer|string = required -- the number or the address of the node
 *| @option id string|number -- the system's own id for the member. A new node in a reused slot must have a new id
 *| @option learner boolean = false -- true if the member has no vote */
static const struct schema_field member_fields[] = {
    {"node", SCHEMA_ANY, SCHEMA_AT(struct member, place), .read = read_place, .required = true},
    {"id", SCHEMA_TEXT, SCHEMA_AT(struct member, id)},
    {"learner", SCHEMA_BOOLEAN, SCHEMA_AT(struct member, learner)},
    {},
};

static void read_member(const struct schema_reader *r, struct third_party_members *all) {
    struct member m = {.id = ""};
    schema_read(r, member_fields, &m);
    if ((all->voters | all->learners) >> m.place & 1) schema_fail(r, nullptr, "n%d is listed twice", m.place + 1);
    *(m.learner ? &all->learners : &all->voters) |= 1u << m.place;
    if (snprintf(all->id[m.place], THIRD_PARTY_ID_MAX, "%s", m.id) >= THIRD_PARTY_ID_MAX)
        schema_fail(r, "id", "an id has at most %d bytes", THIRD_PARTY_ID_MAX - 1);
}

static int call_list_members(lua_State *L) {
    const struct query *q = lua_touserdata(L, 1);
    struct third_party_members *out = q->out;
    lua_settop(L, 0);
    state_call(L, "list_members", q->node, 2);
    if (!lua_toboolean(L, 1)) return 0;
    struct schema_reader r = result_reader(L, "list_members");
    r.name = "each member";
    if (!lua_istable(L, 1) || !lua_list_is_whole(L, 1, lua_rawlen(L, 1), nullptr))
        schema_fail(&r, nullptr,
                    "the result must be nil, or a list of { node = NUMBER, id = TEXT, learner = BOOLEAN }");
    if (!lua_isnil(L, 2) && !(lua_isinteger(L, 2) && lua_tointeger(L, 2) >= 0))
        schema_fail(&r, nullptr, "the second result must be nil, or a version that is an integer from 0 on");
    out->version = (uint64_t)lua_tointeger(L, 2);
    for (lua_Integer i = 1; lua_rawgeti(L, 1, i) != LUA_TNIL; i++, lua_pop(L, 1)) read_member(&r, out);
    return 0;
}

void members_query(struct state *s, uint32_t node, struct third_party_members *out) {
    struct error e;
    *out = (struct third_party_members){};
    state_begin(s, state_now(s) + poll_timeout_ns(s));
    if (state_protect(s, call_list_members, &(struct query){node, out}, &e) == 0) return;
    *out = (struct third_party_members){.mistake = s->mistake};
    error_set(&out->error, "%s%s", s->mistake ? TARGET_FILE_ERROR : "", e.text);
}

/* Copies a short and printable value as it is, and shows any other as its hash. Returns the hash. */
static uint64_t read_digest(lua_State *L, int at, char *out, size_t out_size) {
    size_t size, printable = 0;
    if (!lua_isstring(L, at)) luaL_error(L, "digest returned a %s, not a string or a number", luaL_typename(L, at));
    const char *text = lua_tolstring(L, at, &size);
    uint64_t hash = hash_bytes(bytes_of(text, size), 0);
    while (text[printable] >= ' ' && text[printable] <= '~') printable++;
    if (size && size < out_size && printable == size)
        memcpy(out, text, size + 1);
    else
        snprintf(out, out_size, "#%016lx", hash);
    return hash;
}

static int call_digest(lua_State *L) {
    const struct query *q = lua_touserdata(L, 1);
    struct node_digest *d = q->out;
    state_call(L, "digest", q->node, 2);
    if (lua_isnil(L, -2)) {
        error_set(&d->why, "%s", lua_isstring(L, -1) ? reason_on_top(L).text : "digest returned nil");
    } else if (!lua_toboolean(L, -2)) {
        d->state = DIGEST_NO_DATA;
    } else {
        d->hash = read_digest(L, -2, d->text, sizeof d->text);
        if (!lua_isnil(L, -1)) read_digest(L, -1, d->version, sizeof d->version);
        d->state = DIGEST_KNOWN;
    }
    return 0;
}

void digest_query(struct state *s, uint32_t node, struct node_digest *out) {
    *out = (struct node_digest){.state = DIGEST_MISSING};
    state_begin(s, state_now(s) + DIGEST_TIMEOUT_NS);
    (void)state_protect(s, call_digest, &(struct query){node, out}, &out->why);
}

struct step {
    uint32_t node;
    bool done; /* the function has succeeded */
};

/* Takes the two results of a step. It has failed if it returned false, or nil and a reason as failed calls do. */
static void check_results(lua_State *L) {
    if (lua_toboolean(L, -2) || (lua_isnil(L, -2) && lua_isnil(L, -1))) return;
    lua_pushstring(L, lua_isnil(L, -1) ? "it returned false" : luaL_tolstring(L, -1, nullptr));
    lua_getglobal(L, "error"); /* an error that C raises would count as a mistake in the file */
    lua_insert(L, -2);
    lua_call(L, 1, 0);
}

static int call_setup(lua_State *L) {
    struct step *step = lua_touserdata(L, 1);
    state_push_call(L, "setup");
    lua_call(L, 1, 2);
    check_results(L);
    step->done = true;
    lua_pushcfunction(L, json_encode);
    lua_pushvalue(L, -3);
    lua_call(L, 1, 1);
    struct third_party_target *t = (struct third_party_target *)(uintptr_t)state_of(L)->target;
    t->shared = xstrdup(lua_tostring(L, -1));
    return 0;
}

static int call_started(lua_State *L) {
    const struct step *step = lua_touserdata(L, 1);
    state_call(L, "started", step->node, 2);
    check_results(L);
    return 0;
}

static int run_step(struct state *s, const char *name, lua_CFunction body, struct step *step, struct error *e) {
    struct error why;
    state_begin(s, state_now(s) + s->target->start_limit_ns);
    if (state_protect(s, body, step, &why) == 0) return 0;
    return error_set(e, "%s%s() %s: %s", s->mistake ? TARGET_FILE_ERROR : "", name,
                     step->done ? "returned a value that cannot be shared" : "fails", why.text);
}

int step_setup(struct state *s, bool *hopeless, struct error *e) {
    struct step step = {};
    int failed = run_step(s, "setup", call_setup, &step, e);
    *hopeless = failed && step.done;
    return failed;
}

int step_started(struct state *s, uint32_t node, struct error *e) {
    return run_step(s, "started", call_started, &(struct step){.node = node}, e);
}
