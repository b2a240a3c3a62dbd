/* The field `extends`, with which a scenario inherits the fields of another one. As with `require`, the other scenario
 * is copied into the text when the file is read, so a stored run does not need it again. */
#include "harness/script/loader/loader.h"

#include <ctype.h>
#include <unistd.h>

#include "base/lua/bundle.h"
#include "base/lua/text.h"

constexpr uint32_t DEPTH_MAX = 8; /* a longer chain is most likely a cycle */

static bool names_file(const char *name) {
    size_t size = strlen(name);
    return size > strlen(".lua") && strcmp(name + size - strlen(".lua"), ".lua") == 0;
}

static int folder_size(const char *path) { /* including the last slash */
    const char *slash = strrchr(path, '/');
    return slash ? (int)(slash + 1 - path) : 0;
}

int script_find_extended(const char *path, const char *name, struct buffer *text, struct error *e) {
    static uint32_t depth;
    if (depth == DEPTH_MAX) return error_set(e, "%s: the scenarios extend each other in a cycle", path);
    char *found, *argument = names_file(name) ? xformat("%.*s%s", *name == '/' ? 0 : folder_size(path), path, name)
                                              : xformat("scenarios/%s", name);
    struct bytes content;
    int failed = 0;
    if (names_file(name) && access(argument, F_OK) != 0) /* it must not be taken for a shipped one */
        failed = error_set(e, "%s: cannot extend '%s': there is no file %s", path, name, argument);

    depth++;
    if (!failed) failed = script_find(argument, &found, &content, e);
    depth--;
    if (failed && !names_file(name))
        error_set(e, "%s: cannot extend '%s': name a .lua file, or a scenario that `harrow scenarios` lists", path,
                  name);
    free(argument);
    if (failed) return -1;

    struct bytes source = content;
    (void)lua_source(&source, nullptr);
    buffer_append(text, source.data, source.size);
    free((void *)(uintptr_t)content.data);
    free(found);
    return 0;
}

/* Returns the name in `extends = "NAME"` or `extends = { "NAME"`, or NULL. The caller frees it. */
static char *literal_name(struct bytes text) {
    struct bytes code = lua_text_code(text);
    char *name = nullptr;
    for (size_t at = 0; !name && (at = lua_text_field(code, at, "extends")) != NOT_FOUND;) {
        at += strlen("extends");
        while (at < text.size && (isspace(text.data[at]) || text.data[at] == '=' || text.data[at] == '{')) at++;
        const uint8_t *quote = text.data + at;
        bool is_string = at < text.size && (*quote == '"' || *quote == '\'');
        const uint8_t *close = is_string ? memchr(quote + 1, *quote, text.size - at - 1) : nullptr;
        if (close) name = xformat("%.*s", (int)(close - quote - 1), quote + 1);
    }
    free((void *)(uintptr_t)code.data);
    return name;
}

int extends_bundle(const char *path, struct buffer *text, struct error *e) {
    struct buffer other = {};
    struct bytes own = bytes_of(text->data, text->size);
    char *name = lua_bundle_copy(own, EXTENDED_FILE, &other) ? nullptr : literal_name(own);
    int failed = name ? script_find_extended(path, name, &other, e) : 0;
    if (name && !failed) lua_bundle_append(text, EXTENDED_FILE, bytes_of(other.data, other.size));
    buffer_free(&other);
    free(name);
    return failed;
}

static bool has_own_field(lua_State *L, int table, const char *name) {
    lua_pushstring(L, name);
    bool has = lua_rawget(L, table) != LUA_TNIL;
    lua_pop(L, 1);
    return has;
}

static void remove_field(lua_State *L, int table, const char *name) {
    lua_pushstring(L, name);
    lua_pushnil(L);
    lua_rawset(L, table);
}

/*| @field Scenario.extends string|table [scenarios/scenario-fields]
 *| A scenario to [build on](scenarios.md#building-on-another-scenario): the path of a `.lua` file, or the name of a
 *| shipped scenario. This one gets each field that it does not set itself.
 *|
 *| A path starts at this scenario's directory, and must stand there in quotes. With `{ "base.lua", seed = 7 }`, the
 *| calls of `between` in that file return what they did for this seed.
 *|
 *| `regression` is not inherited, and a regression test does not inherit `expect`. To extend a generated scenario or
 *| an experiment, first save what `harrow draw` prints.
 *| @example extends = "leader-kill" */
static struct extension read_extension(lua_State *L, int table) {
    struct extension x = {};
    int value = lua_gettop(L) + 1;
    if (lua_getfield(L, table, "extends") == LUA_TTABLE) {
        x.has_seed = lua_getfield(L, value, "seed") != LUA_TNIL;
        if (x.has_seed && !lua_isinteger(L, -1)) script_fail_at(L, 0, "extends: seed must be a whole number");
        x.seed = (uint64_t)lua_tointeger(L, -1);
        lua_rawgeti(L, value, 1);
    }
    if (lua_type(L, -1) != LUA_TSTRING)
        script_fail_at(L, 0, "extends must name a scenario, as in extends = \"base.lua\"");
    x.name = script_keep(script_of(L), lua_tostring(L, -1));
    lua_settop(L, value - 1);
    remove_field(L, table, "extends");
    return x;
}

/* Pushes the table of the extended scenario. That has its own copies of the files that it requires. */
static void run_extended(lua_State *L, const struct extension *x) {
    struct script *s = script_of(L);
    struct bytes text = s->text;
    const char *outer = s->load.extended, *drawn = s->scenario.drawn;
    size_t betweens = s->load.betweens_count;
    if (!lua_bundle_push(L, text, EXTENDED_FILE))
        script_fail_at(L, 0, "cannot extend '%s': the name must follow `extends =` in quotes", x->name);
    s->text.data = (const uint8_t *)lua_tolstring(L, -1, &s->text.size);
    s->load.extended = x->name;
    if (x->has_seed) prng_seed(&s->load.between_prng, x->seed, STREAM_BETWEEN);
    lua_newtable(L);
    lua_setfield(L, LUA_REGISTRYINDEX, "harrow.required");

    modules_compile_required(L, lua_pushfstring(L, "=%s", x->name), s->text);
    lua_remove(L, -2);
    lua_call(L, 0, 1);
    if (s->scenario.drawn != drawn)
        script_fail_at(L, 0, "cannot extend '%s', which is generated; save what `harrow draw` prints", x->name);
    if (!lua_istable(L, -1)) script_fail_at(L, 0, "cannot extend '%s': it does not return a table", x->name);
    extends_apply(L);

    lua_remove(L, -2);
    s->text = text;
    s->load.extended = outer;
    if (x->has_seed) s->load.betweens_count = betweens; /* they do not depend on the run's seed */
}

/* Check programs run in the directory of the scenario that has them. */
static void inherit_directory(lua_State *L, int table, int other, const char *name) {
    if (has_own_field(L, table, "directory")) return;
    const char *directory = lua_getfield(L, other, "directory") == LUA_TSTRING ? lua_tostring(L, -1) : ".";
    int size = *directory == '/' || !names_file(name) ? 0 : folder_size(name);
    lua_pushlstring(L, name, (size_t)size);
    lua_pushstring(L, directory);
    lua_concat(L, 2);
    if (has_own_field(L, table, "checks")) lua_pushliteral(L, ".");
    lua_setfield(L, table, "directory");
    lua_settop(L, other);
}

/* The faults of a nemesis that is replaced are no longer the scenario's. Pods keep their slots, so that a shrunk
 * scenario has the same ones as its original. */
static void forget_faults(struct script *s, uint32_t built_before, size_t kinds_before) {
    const char *name;
    json_t *used;
    void *next;
    size_t index = 0;
    s->load.needs.built &= built_before | NEEDS_POD_SLOTS;
    json_object_foreach_safe(s->log.kinds, next, name, used) {
        if (index++ >= kinds_before) json_object_del(s->log.kinds, name);
    }
}

void extends_apply(lua_State *L) {
    struct script *s = script_of(L);
    int table = lua_gettop(L), other = table + 1;
    if (!lua_istable(L, table) || !has_own_field(L, table, "extends")) return;
    if (lua_getmetatable(L, table)) script_fail_at(L, 0, "a scenario with `extends` cannot have a metatable");
    luaL_checkstack(L, LUA_MINSTACK, nullptr);

    struct extension x = read_extension(L, table);
    uint32_t built = s->load.needs.built;
    size_t kinds = json_object_size(s->log.kinds);
    run_extended(L, &x);
    s->scenario.extends = x;

    if (has_own_field(L, table, "nemesis")) forget_faults(s, built, kinds);
    if (has_own_field(L, table, "regression")) remove_field(L, other, "expect"); /* the failure would be a success */
    remove_field(L, other, "regression");
    inherit_directory(L, table, other, x.name);
    lua_createtable(L, 0, 1);
    lua_insert(L, other);
    lua_setfield(L, other, "__index");
    lua_setmetatable(L, table);
}
