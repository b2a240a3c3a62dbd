/* Calls prepare() of the target file, and checks what it returns. */
#include "targets/runtime/internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"

struct query {
    const struct third_party_cluster *cluster;
    struct third_party_preparation *all;
    uint32_t node;
    bool returned; /* prepare() has returned, so an error is about its result and has no line number yet */
};

/* Copies the string or number on top of the stack, with a NUL after it. */
static struct bytes take_text(lua_State *L, struct third_party_preparation *p) {
    size_t size;
    const char *text = luaL_tolstring(L, -1, &size);
    struct bytes copy = bytes_of(arena_copy(&p->memory, text, size + 1), size);
    lua_pop(L, 1);
    return copy;
}

static struct bytes read_input(lua_State *L, struct third_party_preparation *p, int number) {
    struct bytes input = {0};
    if (lua_getfield(L, -1, "stdin") != LUA_TNIL) {
        if (!lua_isstring(L, -1))
            luaL_error(L, "commands[%d].stdin is a %s, not a string", number, luaL_typename(L, -1));
        input = take_text(L, p);
        p->hash = hash_bytes(input, hash_mix(p->hash, input.size));
    }
    lua_pop(L, 1);
    return input;
}

static const char **read_argv(lua_State *L, struct third_party_preparation *p, int number) {
    size_t count = lua_istable(L, -1) ? lua_rawlen(L, -1) : 0;
    if (!count || !list_is_whole(L, lua_gettop(L), count, "stdin"))
        luaL_error(L, "commands[%d] must be a list of the program and its arguments, and may have stdin", number);
    const char **argv = arena_alloc(&p->memory, (count + 1) * sizeof *argv);
    p->hash = hash_mix(p->hash, count);
    for (size_t i = 0; i < count; i++, lua_pop(L, 1)) {
        lua_rawgeti(L, -1, (lua_Integer)i + 1);
        if (!lua_isstring(L, -1)) luaL_error(L, "commands[%d][%d] is a %s", number, (int)i + 1, luaL_typename(L, -1));
        struct bytes text = take_text(L, p);
        p->hash = hash_bytes(text, hash_mix(p->hash, text.size));
        argv[i] = (const char *)text.data;
    }
    argv[count] = NULL;
    return argv;
}

static void read_commands(lua_State *L, struct third_party_preparation *p) {
    if (lua_getfield(L, -1, "commands") != LUA_TNIL) {
        if (!lua_istable(L, -1) || !list_is_whole(L, lua_gettop(L), lua_rawlen(L, -1), NULL))
            luaL_error(L, "commands must be a list of commands");
        p->commands_count = lua_rawlen(L, -1);
        p->commands = arena_alloc(&p->memory, (p->commands_count + 1) * sizeof *p->commands);
        for (size_t i = 0; i < p->commands_count; i++, lua_pop(L, 1)) {
            lua_rawgeti(L, -1, (lua_Integer)i + 1);
            p->commands[i].argv = read_argv(L, p, (int)i + 1);
            p->commands[i].input = read_input(L, p, (int)i + 1);
        }
    }
    lua_pop(L, 1);
}

static int order_names(const void *a, const void *b) {
    return strcmp(((const struct third_party_text *)a)->name, ((const struct third_party_text *)b)->name);
}

/* Reads a table of strings. Sorts it by name, since the order of a Lua table differs between runs. */
static struct third_party_text *read_texts(lua_State *L, struct third_party_preparation *p, const char *field,
                                           size_t *count) {
    if (lua_getfield(L, -1, field) == LUA_TNIL) lua_pop(L, 1), lua_newtable(L);
    if (!lua_istable(L, -1)) luaL_error(L, "%s must be a table of strings, indexed by name", field);
    *count = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1), ++*count)
        if (lua_type(L, -2) != LUA_TSTRING || !lua_isstring(L, -1))
            luaL_error(L, "%s must be a table of strings, indexed by name", field);
    struct third_party_text *texts = arena_alloc(&p->memory, (*count + 1) * sizeof *texts), *at = texts;
    for (lua_pushnil(L); lua_next(L, -2); at++) {
        at->text = take_text(L, p);
        lua_pop(L, 1);
        at->name = (const char *)take_text(L, p).data;
    }
    lua_pop(L, 1);
    qsort(texts, *count, sizeof *texts, order_names);
    p->hash = hash_mix(p->hash, *count);
    for (at = texts; at < texts + *count; at++)
        p->hash = hash_bytes(at->text, hash_bytes(bytes_str(at->name), hash_mix(p->hash, at->text.size)));
    return texts;
}

static void read_env(lua_State *L, struct third_party_preparation *p) {
    size_t count;
    const struct third_party_text *variables = read_texts(L, p, "env", &count);
    p->env = arena_alloc(&p->memory, (count + 1) * sizeof *p->env);
    for (size_t i = 0; i < count; i++, lua_pop(L, 1)) {
        lua_pushfstring(L, "%s=%s", variables[i].name, (const char *)variables[i].text.data);
        p->env[i] = (const char *)take_text(L, p).data;
    }
    p->env[count] = NULL;
}

static void read_files(lua_State *L, struct third_party_preparation *p, const char *folder) {
    size_t size = strlen(folder);
    p->files = read_texts(L, p, "files", &p->files_count);
    for (struct third_party_text *f = p->files; f < p->files + p->files_count; f++) {
        if (strncmp(f->name, folder, size) == 0 && f->name[size] == '/') f->name += size + 1;
        if (*f->name == '/' || !*f->name || strstr(f->name, ".."))
            luaL_error(L, "files: '%s' is not below the node's folder %s", f->name, folder);
    }
}

static uint8_t read_copy(lua_State *L, const struct query *q) {
    bool given = lua_getfield(L, -1, "copy") != LUA_TNIL;
    lua_Integer number = lua_tointeger(L, -1);
    lua_pop(L, 1);
    if (given && state_of(L)->target->roster.incarnations[q->node])
        luaL_error(L, "a node that joins cannot use copy; return something else if node.joins");
    if (given && !(number >= 1 && number <= (lua_Integer)q->node && q->all[number - 1].given))
        luaL_error(L, "copy must be the number of an earlier node that is prepared");
    return given ? (uint8_t)(number - 1) : NODE_NONE;
}

static void check_fields(lua_State *L) {
    if (!lua_istable(L, -1)) luaL_error(L, "the function returned a %s, not a table or nil", luaL_typename(L, -1));
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        const char *name = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
        if (strcmp(name, "commands") && strcmp(name, "files") && strcmp(name, "env") && strcmp(name, "copy"))
            luaL_error(L, "there is no field '%s'; the fields are commands, files, env and copy",
                       luaL_tolstring(L, -2, NULL));
    }
}

static int call_prepare(lua_State *L) {
    struct query *q = lua_touserdata(L, 1);
    struct third_party_preparation *p = &q->all[q->node];
    q->returned = false;
    state_set_here(L, &q->cluster->nodes[q->node]);
    state_call(L, "prepare", q->node, 1);
    q->returned = true;
    if (!lua_toboolean(L, -1)) return 0;
    check_fields(L);
    p->given = true;
    p->copy = read_copy(L, q);
    read_commands(L, p);
    read_env(L, p);
    read_files(L, p, q->cluster->nodes[q->node].folder);
    return 0;
}

static int prepare_range(const struct third_party_target *t, struct query q, uint32_t end, struct error *e) {
    struct state s = {0};
    struct error why;
    if (state_open(&s, t, q.cluster, -1, e)) return -1;
    s.preparing = true;
    state_begin(&s, state_now(&s) + THIRD_PARTY_LOAD_NS);
    while (q.node < end && state_protect(&s, call_prepare, &q, &why) == 0) q.node++;
    state_close(&s);
    if (q.node == end) return 0;
    if (!q.returned) return error_set(e, "%s", why.text);
    return error_set(e, "%s:%d: prepare: %s", t->file_name, names_line(&t->fields, "prepare"), why.text);
}

int third_party_preparations(const struct third_party_target *t, const struct third_party_cluster *c,
                             struct third_party_preparation all[NODES_MAX], struct error *e) {
    return prepare_range(t, (struct query){.cluster = c, .all = all}, c->size, e);
}

int third_party_joining_preparation(const struct third_party_target *t, const struct third_party_cluster *c,
                                    uint32_t node, struct third_party_preparation *out, struct error *e) {
    struct third_party_preparation all[NODES_MAX] = {0};
    int failed = prepare_range(t, (struct query){.cluster = c, .all = all, .node = node}, node + 1, e);
    *out = all[node];
    return failed;
}

int third_party_preparation_write(const struct third_party_preparation *p, const char *disk, struct error *e) {
    int failed = 0;
    for (const struct third_party_text *f = p->files; f < p->files + p->files_count && !failed; f++) {
        char *path = xformat("%s/%s", disk, f->name);
        FILE *out = folder_make_parents(path) ? NULL : fopen(path, "we");
        bool written = out && fwrite(f->text.data, 1, f->text.size, out) == f->text.size;
        if ((out && fclose(out)) || !written) failed = error_set(e, "cannot write %s: %s", path, strerror(errno));
        free(path);
    }
    return failed;
}
