/* Finds the line of a field for an error, by running the target file again under base/lua/lines.h. */
#include "targets/runtime/internal.h"

#include "base/embedded.h"
#include "base/lua/lines.h"

struct search {
    const struct schema_path *root, *path;
    struct error place;
};

/* Shipped modules are not watched, because the user cannot change them. */
static bool is_users_code(lua_State *L, const char *source) {
    return *source == '=' ? !embedded_find(source + 1) : strcmp(source + 1, state_of(L)->target->file_name) == 0;
}

/* Replaces the value on top by the one at the end of the path, and keeps the last line that is known on the way. */
static void follow(lua_State *L, const struct schema_path *path, struct search *s) {
    if (!path) return;
    follow(L, path->parent, s);
    if (!lua_istable(L, -1)) return;

    if (path->name)
        lua_pushstring(L, path->name);
    else
        lua_pushinteger(L, (lua_Integer)path->index);
    lua_rawget(L, -2);
    struct lua_line at = lua_lines_find(L, path->name ? -2 : -1, path->name);
    if (at.line) error_set(&s->place, "%s:%d: ", at.file, at.line);
    lua_remove(L, -2);
}

/* Replaces the service on top by its `target` if the path begins with a field that the service takes from there. */
static void follow_inherited(lua_State *L, const struct schema_path *path, struct search *s) {
    while (path && path->parent) path = path->parent;
    if (!path || !path->name || !lua_istable(L, -1)) return;
    bool is_own = lua_getfield(L, -1, path->name) != LUA_TNIL;
    lua_pop(L, 1);
    if (!is_own) follow(L, &(struct schema_path){.name = "target"}, s);
}

static int search_file(lua_State *L) {
    struct search *s = lua_touserdata(L, 1);
    state_compile_file(L);
    lua_lines_watch(L, is_users_code);
    lua_call(L, 0, 1);
    follow(L, s->root, s);
    if (s->root && s->root->parent) follow_inherited(L, s->path, s); /* the root is services.NAME */
    follow(L, s->path, s);
    return 0;
}

const char *field_place(const struct schema_reader *r, const struct schema_path *root, const char *field) {
    const struct third_party_target *t = state_of(r->L)->target;
    struct schema_path inner = {r->path, field};
    bool is_current = !field || (r->path && r->path->name && strcmp(field, r->path->name) == 0);
    struct search search = {root, is_current ? r->path : &inner};
    error_set(&search.place, "%s: ", t->file_name);

    /* The lines of a translated file are not those that the user sees. */
    if (!is_translated(t->file_name)) state_run_bare(t, search_file, &search);
    return lua_pushstring(r->L, search.place.text);
}
