/* Reads the field `kinds` of a target file, and divides the nodes of a cluster among the kinds. */
#include "targets/runtime/internal.h"

#include <stdio.h>

static int find_kind(const struct third_party_target *t, const char *name) {
    for (size_t i = 0; name && i < t->kinds_count; i++)
        if (strcmp(t->kinds[i].name, name) == 0) return (int)i;
    return -1;
}

/* Reads one field of a kind. The field's name and value are on top of the stack. */
static void read_kind_field(lua_State *L, const struct third_party_target *t, struct node_kind *out) {
    const char *field = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
    const char *text = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
    lua_Integer number = lua_isinteger(L, -1) ? lua_tointeger(L, -1) : 0;
    if (strcmp(field, "name") == 0) {
        if (is_short_name(text)) snprintf(out->name, sizeof out->name, "%s", text);
    } else if (strcmp(field, "nodes") == 0) {
        if (number < 1 || number > NODES_MAX)
            luaL_error(L, "%s: kinds: nodes must be a number from 1 to %d", t->file_name, NODES_MAX);
        out->nodes = (uint32_t)number;
    } else if (strcmp(field, "serves") == 0) {
        if (!lua_isboolean(L, -1)) luaL_error(L, "%s: kinds: serves must be true or false", t->file_name);
        out->serves = lua_toboolean(L, -1);
    } else if (strcmp(field, "after") == 0) {
        if ((out->after = find_kind(t, text)) < 0)
            luaL_error(L, "%s: kinds: after must name a kind that comes earlier in the list", t->file_name);
    } else {
        luaL_error(L, "%s: kinds: a kind has the fields name, nodes, serves and after, but no '%s'", t->file_name,
                   field);
    }
}

static void read_kind(lua_State *L, struct third_party_target *t) {
    struct node_kind kind = {.serves = true, .after = -1};
    if (!lua_istable(L, -1)) luaL_error(L, "%s: kinds: each kind must be a table with a name", t->file_name);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) read_kind_field(L, t, &kind);
    if (!kind.name[0] || find_kind(t, kind.name) >= 0)
        luaL_error(L, "%s: kinds: each kind needs a name of its own, of " SHORT_NAME_RULE, t->file_name);
    t->kinds[t->kinds_count++] = kind;
}

void kinds_read(lua_State *L, struct third_party_target *t) {
    if (lua_getfield(L, -1, "kinds") == LUA_TTABLE) {
        size_t count = lua_rawlen(L, -1), open = 0, serving = 0;
        if (count == 0 || count > NODES_MAX || !list_is_whole(L, lua_gettop(L), count, NULL))
            luaL_error(L, "%s: kinds must be a list such as { { name = \"meta\", nodes = 3 }, { name = \"data\" } }",
                       t->file_name);
        for (size_t i = 0; i < count; i++) {
            lua_rawgeti(L, -1, (lua_Integer)i + 1);
            read_kind(L, t);
            lua_pop(L, 1);
            open += t->kinds[i].nodes == 0;
            serving += t->kinds[i].serves;
        }
        if (open > 1) luaL_error(L, "%s: kinds: only one kind may leave out `nodes`", t->file_name);
        if (!serving) luaL_error(L, "%s: kinds: at least one kind must serve clients", t->file_name);
    }
    lua_pop(L, 1);
}

int third_party_kinds(const struct third_party_target *t, uint32_t size, struct third_party_kinds *out,
                      struct error *e) {
    uint32_t fixed = 0, open = 0, node = 0, of_kind[NODES_MAX] = {0};
    *out = (struct third_party_kinds){0};
    for (size_t i = 0; i < t->kinds_count; i++) {
        fixed += t->kinds[i].nodes;
        open += t->kinds[i].nodes == 0;
    }
    if (t->kinds_count && (open ? size <= fixed : size != fixed))
        return error_set(e, "the kinds of %s need %s%u node%s, not %u; add --set nodes=%u", t->name,
                         open ? "at least " : "", fixed + open, plural(fixed + open), size, fixed + open);
    for (size_t i = 0; i < t->kinds_count; i++) {
        const struct node_kind *kind = &t->kinds[i];
        for (uint32_t left = kind->nodes ? kind->nodes : size - fixed; left > 0; left--, node++) {
            of_kind[i] |= 1u << node;
            out->name[node] = kind->name;
            if (kind->after >= 0) out->after[node] = of_kind[kind->after];
            if (!kind->serves) out->not_serving |= 1u << node;
        }
    }
    return 0;
}

void kinds_add_to_cluster(lua_State *L, uint32_t size) {
    struct third_party_kinds kinds;
    if (third_party_kinds(state_of(L)->target, size, &kinds, &(struct error){""}) || !kinds.name[0]) return;
    lua_getfield(L, -1, "nodes");
    lua_newtable(L);
    for (uint32_t i = 0; i < size; i++) {
        luaL_getsubtable(L, -1, kinds.name[i]);
        lua_rawgeti(L, -3, (lua_Integer)i + 1);
        lua_pushstring(L, kinds.name[i]);
        lua_setfield(L, -2, "kind");
        lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
        lua_pop(L, 1);
    }
    lua_setfield(L, -3, "kinds");
    lua_pop(L, 1);
}
