/* Calls node() of the target file for the command that starts a node, and writes the files that it returns. */
#include "targets/runtime/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"

#define ARGUMENTS_MAX 256

struct command_query {
    const struct third_party_cluster *cluster;
    uint32_t node;
    struct third_party_command *out;
    bool returned; /* node() has returned, so an error is about its result and has no line number yet */
    const char *function;
};

/* Writes and syncs the whole file, or removes it. The file is written only once, so it must survive a power loss. */
static int write_durable(const char *path, struct bytes text) {
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0) return -1;
    size_t done = 0;
    for (ssize_t count; done < text.size && (count = write(fd, text.data + done, text.size - done)) > 0;)
        done += (size_t)count;
    bool written = done == text.size && fsync(fd) == 0;
    int error = errno;
    close(fd);
    if (written) return 0;
    unlink(path);
    errno = error;
    return -1;
}

/* Writes a file for the node unless it exists. `name` is a relative or absolute path inside the node's folder. */
static void write_file(lua_State *L, const struct third_party_node *node, const char *name, struct bytes text) {
    const char *folder = node->folder;
    size_t size = strlen(folder);
    bool within = strncmp(name, folder, size) == 0 && name[size] == '/';
    if (within) name += size + 1;
    if (*name == '/' || !*name || strstr(name, ".."))
        luaL_error(L, "node: files: '%s' is not below the node's folder %s", name, folder);
    char path[1024];
    if (snprintf(path, sizeof path, "%s/%s", *node->disk ? node->disk : folder, name) >= (int)sizeof path)
        luaL_error(L, "node: files: a path is too long");
    if (access(path, F_OK) == 0) return;
    if (folder_make_parents(path) || write_durable(path, text))
        luaL_error(L, "node: files: %s: %s", path, strerror(errno));
}

static void write_files(lua_State *L, const struct command_query *a) {
    if (lua_getfield(L, -1, "files") != LUA_TNIL) {
        if (!lua_istable(L, -1)) luaL_error(L, "node: files must be a table of strings, indexed by path");
        for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
            if (lua_type(L, -2) != LUA_TSTRING || lua_type(L, -1) != LUA_TSTRING)
                luaL_error(L, "node: files must be a table of strings, indexed by path");
            size_t size;
            const char *text = lua_tolstring(L, -1, &size);
            write_file(L, &a->cluster->nodes[a->node], lua_tostring(L, -2), bytes_of(text, size));
        }
    }
    lua_pop(L, 1);
}

static void read_argv(lua_State *L, struct third_party_command *out) {
    if (lua_getfield(L, -1, "argv") != LUA_TTABLE)
        luaL_error(L, "node: argv must be a list of the program and its arguments");
    size_t count = lua_rawlen(L, -1);
    if (count == 0 || count > ARGUMENTS_MAX) luaL_error(L, "node: argv has 1 to %d elements", ARGUMENTS_MAX);
    out->argv = xcalloc(count + 1, sizeof *out->argv);
    for (size_t i = 0; i < count; i++) {
        lua_rawgeti(L, -1, (lua_Integer)i + 1);
        if (!lua_isstring(L, -1)) luaL_error(L, "node: argv[%d] is a %s", (int)i + 1, luaL_typename(L, -1));
        out->argv[i] = xstrdup(lua_tostring(L, -1));
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
}

static int compare_strings(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Sorts the variables, since the order of a Lua table differs between runs. */
static void read_env(lua_State *L, struct third_party_command *out) {
    size_t count = 0;
    out->env = xcalloc(1, sizeof *out->env);
    int type = lua_getfield(L, -1, "env");
    if (type != LUA_TNIL && type != LUA_TTABLE) luaL_error(L, "node: env must be a table of strings, indexed by name");
    if (type == LUA_TTABLE) {
        for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
            if (lua_type(L, -2) != LUA_TSTRING || !lua_isstring(L, -1))
                luaL_error(L, "node: env must be a table of strings, indexed by name");
            out->env = xrealloc(out->env, (count + 2) * sizeof *out->env);
            lua_pushvalue(L, -1);
            out->env[count++] = xformat("%s=%s", lua_tostring(L, -3), lua_tostring(L, -1));
            out->env[count] = NULL;
            lua_pop(L, 1);
        }
    }
    qsort(out->env, count, sizeof *out->env, compare_strings);
    lua_pop(L, 1);
}

static void check_program_fields(lua_State *L) {
    static const char *const known[] = {"name", "argv", "env", "ready"};
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        size_t i = 0;
        while (i < 4 && (lua_type(L, -2) != LUA_TSTRING || strcmp(lua_tostring(L, -2), known[i]) != 0)) i++;
        if (i == 4)
            luaL_error(L, "node: a program has the fields name, argv, env and ready, but no '%s'",
                       luaL_tolstring(L, -2, NULL));
    }
}

static void read_program(lua_State *L, struct third_party_command *node) {
    struct third_party_command *out = &node->programs[node->programs_count++];
    if (!lua_istable(L, -1)) luaL_error(L, "node: each program must be a table with name and argv");
    check_program_fields(L);
    if (lua_getfield(L, -1, "name") != LUA_TSTRING || !is_short_name(lua_tostring(L, -1)))
        luaL_error(L, "node: each program needs a name of " SHORT_NAME_RULE);
    out->name = xstrdup(lua_tostring(L, -1));
    for (const struct third_party_command *other = node->programs; other < out; other++)
        if (strcmp(other->name, out->name) == 0) luaL_error(L, "node: two programs have the name '%s'", out->name);
    out->has_ready = lua_getfield(L, -2, "ready") != LUA_TNIL;
    if (out->has_ready && !lua_isfunction(L, -1)) luaL_error(L, "node: ready of '%s' must be a function", out->name);
    lua_pop(L, 2);
    read_argv(L, out);
    read_env(L, out);
}

/* Returns false if the node has one program without a name. */
static bool read_programs(lua_State *L, struct third_party_command *out) {
    int top = lua_gettop(L);
    if (lua_getfield(L, top, "programs") != LUA_TNIL) {
        size_t count = lua_istable(L, -1) ? lua_rawlen(L, -1) : 0;
        if (count == 0 || count > THIRD_PARTY_PROGRAMS_MAX || !list_is_whole(L, top + 1, count, NULL))
            luaL_error(L, "node: programs must be a list of 1 to %d tables with name and argv",
                       THIRD_PARTY_PROGRAMS_MAX);
        if (lua_getfield(L, top, "argv") != LUA_TNIL || lua_getfield(L, top, "env") != LUA_TNIL)
            luaL_error(L, "node: with programs, write argv and env into each program");
        out->programs = xcalloc(count, sizeof *out->programs);
        for (size_t i = 1; i <= count; i++) {
            lua_rawgeti(L, top + 1, (lua_Integer)i);
            read_program(L, out);
            lua_pop(L, 1);
        }
    }
    lua_settop(L, top);
    return out->programs_count > 0;
}

static int call_node_function(lua_State *L) {
    struct command_query *a = lua_touserdata(L, 1);
    state_set_here(L, &a->cluster->nodes[a->node]);
    state_call(L, a->function, a->node, 1);
    a->returned = true;
    if (!lua_istable(L, -1))
        luaL_error(L, "node: the function returned a %s, not a table with argv", luaL_typename(L, -1));
    static const char *const known[] = {"argv", "env", "files", "programs", NULL};
    warn_of_unknown_fields(L, "the result of node", known);
    if (!read_programs(L, a->out)) {
        read_argv(L, a->out);
        read_env(L, a->out);
    }
    write_files(L, a);
    return 0;
}

static int get_command(struct third_party_target *t, const struct third_party_cluster *c, const char *function,
                       uint32_t node, struct third_party_command *out, struct error *e) {
    assert(node < c->size && c->size <= NODES_MAX);
    *out = (struct third_party_command){0};
    struct command_query a = {c, node, out, .function = function};
    struct state s = {0};
    if (state_open(&s, t, c, -1, e)) return -1;
    state_begin(&s, state_now(&s) + THIRD_PARTY_LOAD_NS);
    struct error lua_failure = {""};
    int result = state_protect(&s, call_node_function, &a, &lua_failure);
    state_close(&s);
    if (!result) return 0;
    third_party_command_free(out);
    if (!a.returned) return error_set(e, "%s", lua_failure.text);
    return error_set(e, "%s:%d: %s", t->file_name, names_line(&t->fields, function), lua_failure.text);
}

int third_party_command(struct third_party_target *t, const struct third_party_cluster *c, uint32_t node,
                        struct third_party_command *out, struct error *e) {
    return get_command(t, c, "node", node, out, e);
}

int third_party_restore_command(struct third_party_target *t, const struct third_party_cluster *c, uint32_t node,
                                struct third_party_command *out, struct error *e) {
    return get_command(t, c, "restore", node, out, e);
}

static int call_node_for_programs(lua_State *L) {
    struct command_query *a = lua_touserdata(L, 1);
    state_call(L, "node", a->node, 1);
    if (lua_istable(L, -1)) read_programs(L, a->out);
    return 0;
}

static void outline_programs(struct state *s, uint32_t node, struct third_party_outline *out) {
    struct third_party_command command = {0};
    state_begin(s, state_now(s) + THIRD_PARTY_LOAD_NS);
    if (state_protect(s, call_node_for_programs, &(struct command_query){NULL, node, &command}, &(struct error){""}) ==
        0)
        out->programs_count = command.programs_count;
    for (size_t i = 0; i < out->programs_count; i++)
        snprintf(out->programs[i], sizeof out->programs[i], "%s", command.programs[i].name);
    third_party_command_free(&command);
}

bool third_party_outline(const struct third_party_target *t, const char *spec, uint32_t size,
                         struct third_party_outline out[NODES_MAX]) {
    struct error ignored; /* the run reports it */
    struct third_party_kinds kinds;
    if (third_party_kinds(t, size, &kinds, &ignored)) return false;
    char **settings = third_party_settings(t, spec, &ignored);
    struct third_party_cluster c = {.size = size, .settings = (const char *const *)settings};
    for (uint32_t i = 0; i < size; i++) {
        snprintf(c.nodes[i].address, sizeof c.nodes[i].address, "127.0.0.%u", i + 1);
        snprintf(c.nodes[i].folder, sizeof c.nodes[i].folder, "/n%u", i + 1);
        out[i] = (struct third_party_outline){0};
        snprintf(out[i].kind, sizeof out[i].kind, "%s", kinds.name[i] ? kinds.name[i] : "");
    }
    struct state s = {.preparing = true};
    if (settings && state_open(&s, t, &c, -1, &ignored) == 0)
        for (uint32_t i = 0; i < size; i++) outline_programs(&s, i, &out[i]);
    state_close(&s);
    third_party_settings_free(settings);
    return true;
}

void third_party_command_free(struct third_party_command *c) {
    for (char **at = c->argv; at && *at; at++) free(*at);
    for (char **at = c->env; at && *at; at++) free(*at);
    for (size_t i = 0; i < c->programs_count; i++) third_party_command_free(&c->programs[i]);
    free(c->programs);
    free(c->name);
    free(c->argv);
    free(c->env);
    *c = (struct third_party_command){0};
}
