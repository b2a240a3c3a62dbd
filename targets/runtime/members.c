/* Calls the functions of a target file that list and change the members, and tells the file who the members are. */
#include "targets/runtime/pool_internal.h"

#include <stdio.h>

#define ENTRY_FORM "{ node = NUMBER, id = TEXT, learner = BOOLEAN }"

void members_check_fields(lua_State *L, const struct third_party_target *t) {
    static const char *const names[] = {"list_members",   "add_member",        "remove_member",
                                        "promote_member", "starts_before_add", "may_exit_joining"};
    enum { NEEDED = 3 };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (!third_party_has(t, names[i])) continue;
        for (size_t other = 0; other < NEEDED; other++)
            if (!third_party_has(t, names[other]))
                raise_field_error(L, names[i], "a target with '%s' also needs the function '%s'", names[other]);
        if (t->kinds_count) raise_field_error(L, names[i], "a target with 'kinds' cannot have '%s'", NULL);
    }
}

void third_party_set_members(struct third_party_target *t, uint32_t members) {
    if (atomic_exchange(&t->roster.members, members) != members) t->roster.changes++;
}

void third_party_set_incarnation(struct third_party_target *t, uint32_t node, uint32_t incarnation) {
    t->roster.incarnations[node] = incarnation;
    t->roster.changes++;
}

void members_update_cluster(lua_State *L) {
    const struct roster *r = &state_of(L)->target->roster;
    state_of(L)->roster_changes = r->changes;
    lua_getfield(L, -1, "size");
    uint32_t members = r->members ? r->members : (1u << lua_tointeger(L, -1)) - 1;
    lua_getfield(L, -2, "places");
    lua_newtable(L);
    for (uint32_t i = 0; i < NODES_MAX && i < lua_rawlen(L, -2); i++) {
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

struct list_query {
    const struct third_party_cluster *cluster;
    uint32_t node;
    struct third_party_members *out;
};

/* Reads the field `node` of the entry on top of the stack: the number or the address of a node. */
static uint32_t read_place(lua_State *L, const struct third_party_cluster *c) {
    lua_getfield(L, -1, "node");
    const char *text = luaL_tolstring(L, -1, NULL);
    uint32_t i = 0;
    while (i < c->size && lua_tointeger(L, -2) != (lua_Integer)i + 1 && strcmp(text, c->nodes[i].address) != 0) i++;
    if (i == c->size) luaL_error(L, "list_members: `node` must be the number or the address of a node, not '%s'", text);
    lua_pop(L, 2);
    return i;
}

static void read_member(lua_State *L, const struct list_query *q) {
    struct third_party_members *m = q->out;
    if (!lua_istable(L, -1)) luaL_error(L, "list_members: each member must look like " ENTRY_FORM);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 2)) {
        const char *name = luaL_tolstring(L, -2, NULL);
        bool fits = strcmp(name, "node") == 0 || (strcmp(name, "id") == 0 && lua_isstring(L, -2)) ||
                    (strcmp(name, "learner") == 0 && lua_isboolean(L, -2));
        if (!fits) luaL_error(L, "list_members: '%s' is wrong; each member must look like " ENTRY_FORM, name);
    }
    uint32_t place = read_place(L, q->cluster);
    if ((m->voters | m->learners) >> place & 1) luaL_error(L, "list_members: n%d is listed twice", (int)place + 1);
    lua_getfield(L, -1, "learner");
    *(lua_toboolean(L, -1) ? &m->learners : &m->voters) |= 1u << place;
    lua_getfield(L, -2, "id");
    const char *id = lua_isnil(L, -1) ? "" : lua_tostring(L, -1);
    if (snprintf(m->id[place], sizeof m->id[place], "%s", id) >= (int)sizeof m->id[place])
        luaL_error(L, "list_members: an id has at most %d bytes", THIRD_PARTY_ID_MAX - 1);
    lua_pop(L, 2);
}

static int call_list(lua_State *L) {
    const struct list_query *q = lua_touserdata(L, 1);
    lua_settop(L, 0);
    state_call(L, "list_members", q->node, 2);
    if (!lua_toboolean(L, 1)) return 0;
    if (!lua_istable(L, 1) || !list_is_whole(L, 1, lua_rawlen(L, 1), NULL))
        luaL_error(L, "list_members must return nil, or a list of " ENTRY_FORM);
    if (!lua_isnil(L, 2) && !(lua_isinteger(L, 2) && lua_tointeger(L, 2) >= 0))
        luaL_error(L, "list_members: the second result must be nil, or a version that is an integer from 0 on");
    q->out->version = (uint64_t)lua_tointeger(L, 2);
    for (lua_Integer i = 1; lua_rawgeti(L, 1, i) != LUA_TNIL; i++, lua_pop(L, 1)) read_member(L, q);
    return 0;
}

void members_list(struct state *s, const struct third_party_cluster *c, uint32_t node, uint64_t deadline_ns,
                  struct third_party_members *out) {
    struct error e;
    *out = (struct third_party_members){0};
    state_begin(s, deadline_ns);
    if (state_protect(s, call_list, &(struct list_query){c, node, out}, &e) == 0) return;
    *out = (struct third_party_members){.mistake = s->mistake};
    error_set(&out->error, "%s%s", s->mistake ? TARGET_FILE_ERROR : "", e.text);
}

int members_change(lua_State *L) {
    struct work *w = lua_touserdata(L, 1);
    state_push_file(L);
    lua_getfield(L, -1, w->f);
    state_push_cluster(L);
    state_push_node(L, w->node);
    state_push_node(L, w->change.member);
    if (strcmp(w->f, "add_member") == 0)
        lua_pushboolean(L, w->change.as_learner);
    else if (w->key.size)
        lua_pushstring(L, (const char *)w->key.data);
    else
        lua_pushnil(L);
    lua_call(L, 4, 1);
    w->status = outcome_take(L, -1, w->f);
    if (w->status != THIRD_PARTY_OK) work_fail(w, w->status, lua_tostring(L, -1));
    return 0;
}
