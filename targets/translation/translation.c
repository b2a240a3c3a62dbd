/* Runs formats.lua, and gives it files, programs and images as the table `core`. */
#include "targets/translation/translation.h"

#include <dirent.h>
#include <errno.h>
#include <lauxlib.h>
#include <libgen.h>
#include <lualib.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/embedded.h"
#include "base/file.h"
#include "base/lua/order.h"
#include "base/lua/schema.h"
#include "base/lua/yaml.h"
#include "base/program_output.h"
#include "targets/image/image.h"
#include "targets/runtime/schema/secrets_field.h"
#include "targets/runtime/target_file.h"

#define INPUT_BYTES_MAX ((size_t)YAML_MIB_MAX << 20)
#define ARGUMENTS_MAX 64

/* A small file can ask for any amount of work: each $(VAR) can double a variable, and each container gets variables for
 * each Service. So a translation has a budget, which does not depend on the machine's speed. It pays for the bytes
 * that Lua allocates, even if it frees them again, and for Lua's instructions. */
#define WORK_MAX ((size_t)400 << 20)
#define INSTRUCTION_WORK 12 /* an instruction takes about as long as allocating and filling this many bytes */
#define HOOK_INSTRUCTIONS 1000

struct budget {
    size_t work, work_max;
};

static void *allocate(void *context, void *block, size_t old_size, size_t size) {
    struct budget *budget = context;
    if (size == 0) {
        free(block);
        return nullptr;
    }
    if (block && size <= old_size) return realloc(block, size);
    budget->work += size;
    return budget->work > budget->work_max ? nullptr : realloc(block, size);
}

static void charge(lua_State *L, uint64_t instructions) {
    void *context;
    lua_getallocf(L, &context);
    struct budget *budget = context;
    budget->work += instructions * INSTRUCTION_WORK;
    if (budget->work > budget->work_max) luaL_error(L, "the budget is used up");
}

static void charge_sorting(lua_State *L, uint64_t instructions) {
    charge(L, instructions * 4); /* order.c expects small tables, whose keys sort faster */
}

static void count_hook(lua_State *L, lua_Debug *frame) {
    (void)frame;
    charge(L, HOOK_INSTRUCTIONS);
}

static void push_and_free(lua_State *L, char *text) {
    lua_pushstring(L, text);
    free(text);
}

/* core.run(program, arguments...) returns whether it succeeded, its output, and its errors. */
static int run_program(lua_State *L) {
    const char *argv[ARGUMENTS_MAX + 1] = {};
    if (lua_gettop(L) > ARGUMENTS_MAX) return luaL_error(L, "too many profiles are enabled");
    for (int i = 0; i < lua_gettop(L); i++) argv[i] = luaL_checkstring(L, i + 1);
    char *output, *errors;
    lua_pushboolean(L, program_streams(argv, INPUT_BYTES_MAX, &output, &errors));
    push_and_free(L, output);
    push_and_free(L, errors);
    return 3;
}

/* core.read(path) returns the content, or raises an error. */
static int read_file(lua_State *L) {
    struct buffer text = {};
    const char *why = file_read(luaL_checkstring(L, 1), INPUT_BYTES_MAX, &text) ? strerror(errno) : nullptr;
    bool is_too_large = text.size > INPUT_BYTES_MAX;
    if (is_too_large)
        lua_pushfstring(L, "it has more than %d MiB; remove what the run does not need", YAML_MIB_MAX);
    else if (why)
        lua_pushfstring(L, "cannot read the file: %s", why);
    else
        lua_pushlstring(L, (const char *)text.data, text.size);
    buffer_free(&text);
    return why || is_too_large ? lua_error(L) : 1;
}

/* core.file_type(path) returns "plain" for a file or folder, "special" for a socket or the like, or nothing. */
static int file_type(lua_State *L) {
    struct stat status;
    if (stat(luaL_checkstring(L, 1), &status)) return 0;
    lua_pushstring(L, S_ISREG(status.st_mode) || S_ISDIR(status.st_mode) ? "plain" : "special");
    return 1;
}

/* core.list(path) returns the sorted names in a directory, or nothing if the path is no directory that it can read. */
static int list_directory(lua_State *L) {
    struct dirent **entries;
    int count = scandir(luaL_checkstring(L, 1), &entries, nullptr, alphasort);
    if (count < 0) return 0;
    lua_newtable(L);
    for (int i = 0; i < count; free(entries[i++])) {
        lua_pushstring(L, entries[i]->d_name);
        lua_rawseti(L, -2, i + 1);
    }
    free(entries);
    return 1;
}

/* core.image(name, may_pull) returns the image's configuration as JSON or nil, the reason for nil, and whether the
 * image has the directory in which databases look for the scripts of their first start. */
static int load_image(lua_State *L) {
    struct error why = {""};
    const struct container_image *image =
        (lua_toboolean(L, 2) ? image_get : image_get_without_pull)(luaL_checkstring(L, 1), &why);
    push_and_free(L, !image ? nullptr : json_is_object(image->config) ? json_dumps(image->config, 0) : xstrdup("{}"));
    char *scripts = image ? image_resolve(image, "/docker-entrypoint-initdb.d") : nullptr;
    lua_pushstring(L, why.text);
    lua_pushboolean(L, scripts != nullptr);
    free(scripts);
    return 3;
}

/* core.module(name) runs the Lua file NAME.lua of the tree once, and returns its result. The upvalue is `core`. */
static int load_module(lua_State *L) {
    const char *chunk = lua_pushfstring(L, "=%s.lua", luaL_checkstring(L, 1));
    if (lua_getfield(L, LUA_REGISTRYINDEX, chunk) != LUA_TNIL) return 1;
    const struct embedded_file *file = embedded_find(chunk + 1);
    if (luaL_loadbufferx(L, file->text, file->size, chunk, "t") != LUA_OK) lua_error(L);
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_call(L, 1, 1);
    lua_pushvalue(L, -1);
    lua_setfield(L, LUA_REGISTRYINDEX, chunk);
    return 1;
}

static void push_core(lua_State *L, const char *path) {
    static const luaL_Reg functions[] = {{"run", run_program},           {"read", read_file},
                                         {"file_type", file_type},       {"list", list_directory},
                                         {"yaml_events", yaml_events},   {"image", load_image},
                                         {"can_mask", can_mask_for_lua}, {"did_you_mean", yaml_did_you_mean},
                                         {"module", load_module},        {nullptr, nullptr}};
    char *copy = xstrdup(path);
    lua_newtable(L);
    lua_pushvalue(L, -1);
    luaL_setfuncs(L, functions, 1);
    lua_pushstring(L, path);
    lua_setfield(L, -2, "path");
    push_and_free(L, realpath(dirname(copy), nullptr));
    lua_setfield(L, -2, "folder");
    lua_pushinteger(L, SERVICE_NAME_BYTES - 1);
    lua_setfield(L, -2, "name_max");
    lua_pushinteger(L, YAML_MIB_MAX);
    lua_setfield(L, -2, "mib_max");
    lua_pushinteger(L, MEMBERS_MAX);
    lua_setfield(L, -2, "nodes_max");
    free(copy);
}

struct translation {
    char *path, *text; /* without a text, it has failed */
    struct error why;
    struct translation *next;
};

/* Lists several problems one below the other. If they do not fit into an error, prints them. */
static void describe_failure(lua_State *L, struct translation *t) {
    const char *lines = luaL_gsub(L, lua_tostring(L, -1), "\n", "\n  ");
    const char *text = lua_pushfstring(L, strchr(lines, '\n') ? "%s:\n  %s" : "%s: %s", t->path, lines);
    if (strncmp(lines, t->path, strlen(t->path)) == 0) text = lines; /* it names the file */
    error_set(&t->why, "%s", text);
    if (strlen(text) < sizeof t->why.text * 3 / 4) return; /* callers add to it */
    fprintf(stderr, "%s\n", text);
    error_set(&t->why, "%s cannot run, for the reasons above", t->path);
}

static void translate(struct translation *t) {
    struct budget budget = {.work_max = SIZE_MAX};
#if LUA_VERSION_NUM >= 505
    lua_State *L = lua_newstate(allocate, &budget, 0);
#else
    lua_State *L = lua_newstate(allocate, &budget);
#endif
    assert(L);
    luaL_openlibs(L);
    luaL_requiref(L, "json", json_open, true);
    luaL_requiref(L, "base64", base64_open, true);
    lua_pushglobaltable(L);
    order_open(L, charge_sorting); /* so that a file always gives the same text */

    push_core(L, t->path);
    lua_getfield(L, -1, "module");
    lua_pushliteral(L, "targets/translation/formats");
    budget.work_max = WORK_MAX;
    lua_sethook(L, count_hook, LUA_MASKCOUNT, HOOK_INSTRUCTIONS);
    int status = lua_pcall(L, 1, 1, 0);
    budget.work_max = SIZE_MAX;

    if (budget.work > WORK_MAX)
        error_set(&t->why,
                  "%s: it is too large once its variables and references are expanded; look for variables that "
                  "repeat other variables, and remove what the run does not need",
                  t->path);
    else if (status == LUA_OK)
        t->text = xstrdup(lua_tostring(L, -1));
    else
        describe_failure(L, t);
    lua_close(L);
}

int translate_target(const char *path, struct buffer *out, struct error *e) {
    static struct translation *all;
    struct translation *t = all;
    while (t && strcmp(t->path, path) != 0) t = t->next;
    if (!t) {
        t = xmalloc(sizeof *t);
        *t = (struct translation){.path = xstrdup(path), .next = all};
        translate(all = t);
    }
    if (!t->text) return error_set(e, "%s", t->why.text);
    buffer_printf(out, "%s", t->text);
    return 0;
}
