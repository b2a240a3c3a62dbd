/* Reads what a node reports about its replicated log: the result of status(), or the object in a log line. Both are
 * Lua tables when they get here.
 *
 * Files pass on what the system answered, so nothing in a report is an error. A field that cannot be read counts as
 * absent, and the report names it for the result. */
#include "targets/runtime/internal.h"

#include <strings.h>
#include <sys/param.h>

#include "base/json.h"

static const struct {
    const char *name;
    enum role role;
} role_names[] = {{"leader", ROLE_LEADER},       {"primary", ROLE_LEADER},    {"master", ROLE_LEADER},
                  {"candidate", ROLE_CANDIDATE}, {"follower", ROLE_FOLLOWER}, {"replica", ROLE_FOLLOWER},
                  {"secondary", ROLE_FOLLOWER},  {"standby", ROLE_FOLLOWER},  {"backup", ROLE_FOLLOWER},
                  {"slave", ROLE_FOLLOWER},      {"learner", ROLE_FOLLOWER}};

bool role_named(const char *name, uint8_t *role) {
    for (size_t i = 0; i < sizeof role_names / sizeof *role_names; i++) {
        if (strcasecmp(name, role_names[i].name) != 0) continue;
        *role = (uint8_t)role_names[i].role;
        return true;
    }
    return false;
}

struct report_reader {
    lua_State *L;
    const struct third_party_cluster *cluster;
    const struct third_party_target *target;
    struct state_report *out;
};

/* Keeps the first reason why a value, which is on top of the stack, was ignored. */
static void ignore(const struct report_reader *r, const char *field, const char *why) {
    if (*r->out->ignored) return;
    const char *value = lua_isstring(r->L, -1) ? luaL_tolstring(r->L, -1, nullptr) : nullptr;
    if (value) {
        snprintf(r->out->ignored, sizeof r->out->ignored, "harrow ignores `%s`: %.40s %s", field,
                 message_on_top(r->L).text, why);
        lua_pop(r->L, 1);
    } else {
        snprintf(r->out->ignored, sizeof r->out->ignored, "harrow ignores `%s`: a %s %s", field,
                 luaL_typename(r->L, -1), why);
    }
}

/* Systems write "none" in many ways: nil, false, JSON's null, "", and -1. */
static bool is_none(lua_State *L) {
    return !lua_toboolean(L, -1) || lua_islightuserdata(L, -1) || lua_tonumber(L, -1) < 0 ||
           (lua_type(L, -1) == LUA_TSTRING && lua_rawlen(L, -1) == 0);
}

/* Each of the next two functions reads the value on top of the stack, and returns whether there is one. */
static bool read_number(const struct report_reader *r, enum state_field field, uint64_t *out) {
    int is_integer;
    if (is_none(r->L)) return false;
    *out = (uint64_t)lua_tointegerx(r->L, -1, &is_integer);
    if (!is_integer) ignore(r, state_field_names[field], "is not an integer");
    return is_integer;
}

/* A node is given by its number, its id, its name, or its address with or without a port. */
static bool read_node(const struct report_reader *r, const char *field, uint8_t *out) {
    int is_integer;
    lua_Integer number = lua_tointegerx(r->L, -1, &is_integer);
    if (is_none(r->L) || (is_integer && number == 0)) return false;
    const char *text = lua_type(r->L, -1) == LUA_TSTRING ? lua_tostring(r->L, -1) : "";
    size_t size = strcspn(text, ":");
    const struct services *services = &r->target->services;
    uint32_t ids = file_of_node(r->target, r->out->state.node)->ids_per_incarnation;
    uint8_t numbered = peer_numbered(services, r->cluster->size, r->out->state.node, ids ? number % ids : number);
    for (uint8_t node = 0; node < r->cluster->size; node++) {
        struct address_text address = third_party_address(r->cluster, node);
        bool has_address = size == strlen(address.text) && memcmp(text, address.text, size) == 0;
        if (node != numbered && strcmp(text, services_node_name(services, node).text) != 0 && !has_address) continue;
        *out = node_of_slot(host_names_slots(r->cluster->names), node);
        return true;
    }
    ignore(r, field, "is not the number, name or address of a node");
    return false;
}

/* Each of the next three functions reads a field of the table on top of the stack. */
static void take_number(const struct report_reader *r, const char *name, enum state_field field, uint64_t *out) {
    lua_getfield(r->L, -1, name);
    r->out->state.given |= (uint32_t)read_number(r, field, out) << field;
    lua_pop(r->L, 1);
}

static void take_vote(const struct report_reader *r, enum state_field field, uint8_t *out) {
    lua_getfield(r->L, -1, "vote");
    r->out->state.given |= (uint32_t)read_node(r, state_field_names[field], out) << field;
    lua_pop(r->L, 1);
}

static bool take_hash(const struct report_reader *r, const char *name, uint64_t *out) {
    size_t size;
    lua_getfield(r->L, -1, name);
    const char *text = lua_tolstring(r->L, -1, &size);
    if (text && size) *out = hash_bytes(bytes_of(text, size), 0);
    if (!text && !is_none(r->L)) ignore(r, name, "is not a text or a number");
    lua_pop(r->L, 1);
    return text && size;
}

static void take_role(const struct report_reader *r) {
    struct node_state *s = &r->out->state;
    uint8_t leader;
    lua_getfield(r->L, -1, "role");
    if (!is_none(r->L)) {
        if (lua_isstring(r->L, -1) && role_named(lua_tostring(r->L, -1), &s->role))
            s->given |= STATE_BIT(ROLE);
        else
            ignore(r, "role", "is not leader, candidate or follower");
    } else {
        lua_getfield(r->L, -2, "leader");
        if (read_node(r, "leader", &leader)) {
            s->role = leader == s->node ? ROLE_LEADER : ROLE_FOLLOWER;
            s->given |= STATE_BIT(ROLE);
        }
        lua_pop(r->L, 1);
    }
    lua_pop(r->L, 1);
}

/* Reads `match` or `next`, which map nodes to indices, into the item of each node. It leaves out a place
 * that is named twice, as with the ids of two incarnations. */
static void take_progress(const struct report_reader *r, enum state_field field, struct peer_progress *peers) {
    lua_State *L = r->L;
    const char *name = state_field_names[field];
    bool is_table = lua_getfield(L, -1, name) == LUA_TTABLE;
    if (!is_table && !is_none(L)) ignore(r, name, "is not a table of indices by node");
    uint32_t named = 0;
    if (is_table) lua_pushnil(L);
    for (; is_table && lua_next(L, -2); lua_pop(L, 2)) {
        uint64_t index;
        uint8_t node;
        bool has_index = read_number(r, field, &index);
        lua_pushvalue(L, -2);
        if (!has_index || !read_node(r, field == STATE_MATCH ? "a key of match" : "a key of next", &node) ||
            node == r->out->state.node)
            continue;
        *(field == STATE_MATCH ? &peers[node].match : &peers[node].next) = index;
        *(field == STATE_MATCH ? &peers[node].has_match : &peers[node].has_next) = !(named >> node & 1);
        named |= 1u << node;
        r->out->state.given |= 1u << field;
    }
    lua_pop(L, 1);
}

static void take_peers(const struct report_reader *r) {
    struct peer_progress *peers = r->out->peers;
    take_progress(r, STATE_MATCH, peers);
    take_progress(r, STATE_NEXT, peers);
    for (uint8_t node = 0; node < r->cluster->size; node++) {
        peers[node].node = node;
        if (peers[node].has_match || peers[node].has_next) peers[r->out->state.peers_count++] = peers[node];
    }
}

/* `durable` has a term, a vote and a last index of its own, or is true if those of the report are on the disk. */
static void take_durable(const struct report_reader *r) {
    struct node_state *s = &r->out->state;
    if (lua_getfield(r->L, -1, "durable") == LUA_TBOOLEAN && lua_toboolean(r->L, -1)) lua_copy(r->L, -2, -1);
    if (lua_istable(r->L, -1)) {
        take_number(r, "term", STATE_DURABLE_TERM, &s->durable_term);
        take_vote(r, STATE_DURABLE_VOTE, &s->durable_vote);
        take_number(r, "last", STATE_DURABLE_LAST, &s->durable_last);
    } else if (!is_none(r->L)) {
        ignore(r, "durable", "is neither true nor a table");
    }
    lua_pop(r->L, 1);
}

/* Reads a list of nodes. Returns false if that fails, or names a place twice, as with the ids of two incarnations. */
static bool take_nodes(const struct report_reader *r, const char *name, uint32_t *out) {
    bool is_list = lua_getfield(r->L, -1, name) == LUA_TTABLE, is_read = is_list || is_none(r->L);
    if (!is_read) ignore(r, "members", "is not a list of nodes");
    for (lua_Integer i = 1; is_list && is_read && i <= (lua_Integer)lua_rawlen(r->L, -1); i++) {
        uint8_t node;
        lua_rawgeti(r->L, -1, i);
        is_read = read_node(r, "members", &node) && !(*out >> node & 1);
        if (is_read)
            *out |= 1u << node;
        else
            ignore(r, "members", "does not name another node");
        lua_pop(r->L, 1);
    }
    lua_pop(r->L, 1);
    return is_read;
}

/* Returns whether the table has only the fields of `members`. A misspelt `old_voters` would blame a correct leader. */
static bool has_only_member_fields(const struct report_reader *r) {
    static const char *const names[] = {"index", "voters", "old_voters", "learners"};
    for (lua_pushnil(r->L); lua_next(r->L, -2);) {
        lua_pop(r->L, 1);
        bool is_known = false;
        for (size_t i = 0; i < sizeof names / sizeof *names && lua_type(r->L, -1) == LUA_TSTRING; i++)
            is_known |= strcmp(lua_tostring(r->L, -1), names[i]) == 0;
        if (is_known) continue;
        ignore(r, "members", "is not one of index, voters, old_voters and learners");
        lua_pop(r->L, 1);
        return false;
    }
    return true;
}

/* A node that has not joined yet has no voters, and so no members. */
static void take_members(const struct report_reader *r) {
    struct used_members m = {};
    bool is_table = lua_getfield(r->L, -1, "members") == LUA_TTABLE;
    if (!is_table && !is_none(r->L)) ignore(r, "members", "is not a table with `index` and `voters`");
    if (is_table && has_only_member_fields(r) && take_nodes(r, "voters", &m.voters) && m.voters &&
        take_nodes(r, "old_voters", &m.old_voters) && take_nodes(r, "learners", &m.learners)) {
        lua_getfield(r->L, -1, "index");
        bool has_index = read_number(r, STATE_MEMBERS, &m.index);
        lua_pop(r->L, 1);
        if (has_index) r->out->state.members = m;
        if (!has_index) ignore(r, "members", "lacks `index`");
        r->out->state.given |= (uint32_t)has_index << STATE_MEMBERS;
    }
    lua_pop(r->L, 1);
}

void state_report_read(lua_State *L, const struct third_party_cluster *c, const struct third_party_target *t,
                       uint32_t node, struct state_report *out) {
    const struct report_reader r = {L, c, t, out};
    struct node_state *s = &out->state;
    *out = (struct state_report){.state.node = (uint8_t)node};
    luaL_checkstack(L, 8, nullptr);

    take_role(&r);
    take_number(&r, "term", STATE_TERM, &s->term);
    take_vote(&r, STATE_VOTE, &s->vote);
    take_number(&r, "last", STATE_LAST, &s->last);
    take_number(&r, "last_term", STATE_LAST_TERM, &s->last_term);
    take_number(&r, "commit", STATE_COMMIT, &s->commit);
    take_number(&r, "commit_term", STATE_COMMIT_TERM, &s->commit_term);
    take_number(&r, "applied", STATE_APPLIED, &s->applied);
    take_number(&r, "applied_term", STATE_APPLIED_TERM, &s->applied_term);
    if (take_hash(&r, "hash", &s->hash)) s->given |= STATE_BIT(HASH);
    take_peers(&r);
    take_durable(&r);
    take_members(&r);
    take_hash(&r, "group", &s->log);
    take_hash(&r, "epoch", &s->epoch);
}

/* A misspelt field would weaken the rules, so it makes its line unreadable. */
static void refuse_field(const struct schema_reader *r, const char *field, const char *text, bool fatal) {
    struct state_report *out = (struct state_report *)(uintptr_t)r->context;
    snprintf(out->ignored, sizeof out->ignored, "%.230s", message_text(bytes_str(text)).text);
    luaL_error(r->L, "%s", text);
}

struct line_query {
    const struct third_party_cluster *cluster;
    const struct third_party_target *target;
    uint32_t node;
    struct bytes object;
    struct state_report *out;
    struct arena memory;
};

static int read_object(lua_State *L) {
    struct line_query *q = lua_touserdata(L, 1);
    lua_pushcfunction(L, json_decode);
    lua_pushlstring(L, (const char *)q->object.data, q->object.size);
    lua_call(L, 1, 1);
    luaL_checktype(L, -1, LUA_TTABLE);
    state_report_read(L, q->cluster, q->target, q->node, q->out);
    status_check_names(&(struct schema_reader){L, &q->memory, refuse_field, .context = q->out});
    q->out->state.is_logged = true;
    return 0;
}

/* Returns the rest of the line after the key and its colon or equals sign, or no text if the line has no such key. The
 * word may also name a logger or a message, so the key as JSON writes it comes first. Other quotes are no JSON, but
 * they show that the line is meant as a report. */
static struct bytes after_key(struct bytes line) {
    const uint8_t *end = line.data + line.size, *key = line.data;
    struct bytes loose = {};
    for (; (key = memmem(key, (size_t)(end - key), STATE_LINE_KEY, strlen(STATE_LINE_KEY))); key++) {
        const uint8_t *name_end = key + strlen(STATE_LINE_KEY), *at = name_end;
        while (at < end && *at && strchr("\"'\\ ", *at)) at++;
        if (at == end || (*at != ':' && *at != '=')) continue;
        for (at++; at < end && *at == ' ';) at++;
        struct bytes rest = bytes_of(at, (size_t)(end - at));
        if (key > line.data && key[-1] == '"' && *name_end == '"') return rest;
        if (!loose.data && memchr(at, '{', MIN(rest.size, 3))) loose = rest;
    }
    return loose;
}

static bool read_in_own_state(struct third_party_pool *p, struct line_query *q) {
    if (!p->line_reader) {
        if (!(p->line_reader = luaL_newstate())) return false;
        lua_pushcfunction(p->line_reader, json_open);
        lua_pcall(p->line_reader, 0, 0, 0);
    }
    lua_settop(p->line_reader, 0);
    lua_pushcfunction(p->line_reader, read_object);
    lua_pushlightuserdata(p->line_reader, q);
    return lua_pcall(p->line_reader, 1, 0, 0) == LUA_OK;
}

enum state_line third_party_read_state_line(struct third_party_pool *p, uint32_t node, struct bytes line,
                                            struct state_report *out) {
    struct bytes rest = after_key(line);
    if (!rest.data) return STATE_LINE_NONE;
    char *plain = xformat("%.*s", (int)rest.size, rest.data);
    char *quoted = big_numbers_as_strings(plain); /* a hash may need all 64 bits */
    const char *text = quoted ? quoted : plain;

    /* The logger may add more after the object, so this finds its end. */
    json_error_t end;
    json_t *json = json_loads(text, JSON_DISABLE_EOF_CHECK, &end);
    struct line_query q = {&p->cluster, p->target, node, bytes_of(text, (size_t)end.position), out};
    bool is_cut = !json && (*text == '{' || !*text) && q.object.size >= strlen(text);
    bool is_read = json && read_in_own_state(p, &q);
    json_decref(json);
    arena_free(&q.memory);
    free(quoted);
    free(plain);
    return is_read ? STATE_LINE_READ : is_cut ? STATE_LINE_CUT : STATE_LINE_UNREADABLE;
}
