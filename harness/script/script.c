/* Finds, compiles and loads scenarios, and the library modules, which are embedded Lua files. A hunt loads the same
 * scenario thousands of times, so the bytecode is cached. Only bytecode that this file produced is ever loaded. */
#include "base/embedded.h"
#include "base/file.h"

#include <errno.h>
#include <unistd.h>

#include "base/lua/bundle.h"
#include "base/lua/lines.h"
#include "harness/script/experiments/experiments.h"
#include "harness/script/loader/loader.h"
#include "harness/script/runtime/runtime.h"

static struct { /* the scenario that was compiled last */
    char *chunk;
    struct buffer text, code;
    bool may_expect;
    uint32_t nil_options;
} last_compiled;

static int append_bytecode(lua_State *L, const void *data, size_t size, void *buffer) {
    buffer_append(buffer, data, size);
    return 0;
}

static void load_chunk(lua_State *L, const void *code, size_t size, const char *chunk, const char *mode) {
    if (luaL_loadbufferx(L, size ? code : "", size, chunk, mode) != LUA_OK) lua_error(L);
}

void modules_compile(lua_State *L, struct bytes text) {
    struct script *s = script_of(L);
    struct error e;
    if (source_check(s->name, text, &e)) script_raise(L, e.text);
    load_chunk(L, text.data, text.size, s->chunk, "t");
    s->load.needs = (struct needs){}; /* a drawn text replaces its file */
    s->load.may_expect = source_may_expect(text);
    s->load.nil_options = source_nil_options(text);
}

/* Like modules_compile, but caches the last result. */
static void compile_cached(lua_State *L, struct bytes text) {
    struct script *s = script_of(L);
    if (!last_compiled.chunk || strcmp(last_compiled.chunk, s->chunk) != 0 ||
        !bytes_equal(bytes_of(last_compiled.text.data, last_compiled.text.size), text)) {
        modules_compile(L, text);
        free(last_compiled.chunk);
        last_compiled.chunk = xstrdup(s->chunk);
        last_compiled.text.size = last_compiled.code.size = 0;
        buffer_append(&last_compiled.text, text.data, text.size);
        lua_dump(L, append_bytecode, &last_compiled.code, 0);
        last_compiled.may_expect = s->load.may_expect;
        last_compiled.nil_options = s->load.nil_options;
    } else {
        load_chunk(L, last_compiled.code.data, last_compiled.code.size, s->chunk, "b");
        s->load.may_expect = last_compiled.may_expect;
        s->load.nil_options = last_compiled.nil_options;
    }
}

void modules_compile_required(lua_State *L, const char *chunk, struct bytes text) {
    struct script *s = script_of(L);
    struct error e;
    if (source_check(chunk + 1, text, &e)) luaL_error(L, "%s", e.text);
    load_chunk(L, text.data, text.size, chunk, "t");
    s->load.may_expect |= source_may_expect(text);
    s->load.nil_options |= source_nil_options(text);
}

/* The text of the scenario, which has the required files, is gone once it is loaded. */
static int require_file(lua_State *L) {
    const struct script *s = script_of(L);
    if (s->loaded) script_fail(L, "require works only while the scenario is being loaded; call it at the top");
    return lua_bundle_require(L, s->load.extended ? s->load.extended : s->name, s->text, modules_compile_required);
}

/* Pushes the table of functions that only library modules get. */
static void push_core_table(lua_State *L) {
    if (lua_getfield(L, LUA_REGISTRYINDEX, "harrow.core") == LUA_TTABLE) return;
    lua_pop(L, 1);
    lua_newtable(L);
    core_open(L);
    luaL_setfuncs(L, nemesis_core, 0);
    luaL_setfuncs(L, needs_core, 0);
    luaL_setfuncs(L, phases_core, 0);
    luaL_setfuncs(L, drawn_faults_core, 0);
    luaL_setfuncs(L, generated_core, 0);
    luaL_setfuncs(L, streams_core, 0);
    luaL_setfuncs(L, shape_query_core, 0);
    luaL_setfuncs(L, target_core, 0);
    luaL_setfuncs(L, tasks_core, 0);
    luaL_setfuncs(L, probes_core, 0);
    luaL_setfuncs(L, experiments_core, 0);
    luaL_setfuncs(L, generators_core, 0);
    luaL_setfuncs(L, schedules_core, 0);
    lua_pushvalue(L, -1);
    lua_setfield(L, LUA_REGISTRYINDEX, "harrow.core");
}

static void load_module(lua_State *L, const struct embedded_file *file) {
    static struct buffer *compiled; /* the cached bytecode of each embedded file */
    if (!compiled) compiled = xcalloc(embedded_files_count, sizeof *compiled);
    struct buffer *code = &compiled[file - embedded_files];
    if (code->size) {
        load_chunk(L, code->data, code->size, file->name, "b");
        return;
    }
    load_chunk(L, file->text, file->size, lua_pushfstring(L, "@%s", file->name), "t");
    lua_remove(L, -2);
    lua_dump(L, append_bytecode, code, 0);
}

void modules_push(lua_State *L, const char *file) {
    luaL_checkstack(L, 8, nullptr);
    if (lua_getfield(L, LUA_REGISTRYINDEX, file) == LUA_TTABLE) return;
    lua_pop(L, 1);
    const struct embedded_file *source = embedded_find(file);
    if (!source) script_fail(L, "this build of harrow lacks the library file %s", file);
    load_module(L, source);
    push_core_table(L);
    lua_call(L, 1, 1);
    assert(lua_istable(L, -1));
    lua_pushvalue(L, -1);
    lua_setfield(L, LUA_REGISTRYINDEX, file);
}

void modules_push_field(lua_State *L, const char *file, const char *field) {
    modules_push(L, file);
    lua_getfield(L, -1, field);
    lua_remove(L, -2);
}

/* The lines of a generated text are not those of its file. */
static bool is_users_code(lua_State *L, const char *source) {
    const struct script *s = script_of(L);
    return !s->scenario.drawn && script_owns_source(s, source);
}

/* Runs the file in a coroutine, because a coroutine keeps its stack after an error, so the line can be found. */
bool script_run_file(lua_State *L) {
    struct error e;
    lua_State *co = lua_newthread(L);
    struct script *s = script_of(L);
    compile_cached(L, s->text);
    lua_xmove(L, co, 1);
    if (s->load.finds_lines) lua_lines_watch(co, is_users_code);
    int count, status = lua_resume(co, L, 0, &count);
    if (status == LUA_YIELD) {
        lua_pushliteral(co, "coroutine.yield cannot be called while the file is being loaded");
        status = LUA_ERRRUN;
    }
    if (status != LUA_OK && script_error_of_thread(script_of(L), co, status, &e)) script_raise(L, e.text);
    lua_settop(co, count ? 1 - count + lua_gettop(co) : 0);
    if (count == 0) lua_pushnil(co);
    lua_xmove(co, L, 1);
    lua_remove(L, -2);
    return count > 0;
}

/* Stored runs and baselines know the default scenario by a name that is not the path of its file. */
#define DEFAULT_SCENARIO "harness/hunt/anything.lua"

static const struct embedded_file *find_shipped(const char *name) {
    return embedded_find(strcmp(name, DEFAULT_SCENARIO) == 0 ? "harness/search/hunt/anything.lua" : name);
}

static bool is_shipped(const char *name, struct bytes text) {
    const struct embedded_file *own = find_shipped(name);
    return own && bytes_equal(text, bytes_of(own->text, own->size));
}

static int load_scenario_protected(lua_State *L) {
    if (!experiment_run_wrapped(L) && !script_run_file(L))
        script_fail_at(L, 0, "a scenario must return a table: return { workload = ... }");
    extends_apply(L);
    scenario_read(L);
    return 0;
}

static void open_globals(lua_State *L) {
    workloads_open(L);
    checks_open(L);
    luaL_setfuncs(L, params_globals, 0);
    luaL_setfuncs(L, target_settings_globals, 0);
    luaL_setfuncs(L, nemesis_globals, 0);
    lua_register(L, "require", require_file);
    modules_push(L, "harness/script/globals.lua");
}

/* For the default scenario, whose every seed needs the modules of the draw. Loading them only defines functions and
 * tables, so the saved state can have them. */
static void open_globals_with_draw(lua_State *L) {
    open_globals(L);
    modules_push(L, "harness/script/draw/scenario.lua");
}

/* If `finds_lines`, the load watches for the lines of fields. *wants_lines says whether its error needs them. */
static struct script *load_once(const char *name, struct bytes text, const struct script_options *o, lua_CFunction body,
                                bool finds_lines, bool *wants_lines, struct error *e) {
    static const struct script_options defaults = {};
    struct script *s = xcalloc(1, sizeof *s);
    s->load.finds_lines = finds_lines;
    s->load.options = o ? o : &defaults;
    s->seed = s->load.options->seed;
    s->name = script_keep(s, name);
    s->scenario.name = s->name;
    s->text = text;
    s->built_in = is_shipped(name, text);
    bool is_default = s->built_in && strcmp(name, DEFAULT_SCENARIO) == 0;
    s->error_name = is_default ? "the generated scenario" : s->name;
    s->limits.shipped = s->built_in && s->load.options->sets_count == 0;
    s->load.params = json_object();
    s->load.sets_used = xcalloc(s->load.options->sets_count + 1, sizeof *s->load.sets_used);
    prng_seed(&s->load.prng, s->seed, STREAM_LOAD);
    prng_seed(&s->load.between_prng, s->seed, STREAM_BETWEEN);
    struct error encoding;
    int failed = lua_source(&s->text, &encoding) ? error_set(e, "%s %s", name, encoding.text) : 0;
    failed = failed || sandbox_open(s, is_default ? open_globals_with_draw : open_globals, e) ||
             script_protect(s, &s->load.prng, body, nullptr, e);
    free(s->load.sets_used);
    s->load.sets_used = nullptr;
    s->load.options = nullptr;
    s->text = (struct bytes){};
    s->loaded = true;
    if (!failed) return s;
    *wants_lines = s->load.wants_lines && !s->built_in;
    script_free(s);
    return nullptr;
}

struct script *script_load_with(const char *name, struct bytes text, const struct script_options *o, lua_CFunction body,
                                struct error *e) {
    struct error other;
    bool wants_lines = false, is_same_error = false;
    struct script *s = load_once(name, text, o, body, false, &wants_lines, e ? e : &other);
    if (s || !e) return s;

    /* Loading is deterministic, but watching takes memory, so the second load may fail earlier. */
    if (wants_lines) script_free(load_once(name, text, o, body, true, &is_same_error, &other));
    if (is_same_error) *e = other;
    if (o) script_quote_sets(o->sets, o->sets_count, e);
    return nullptr;
}

struct script *script_load(const char *name, struct bytes text, const struct script_options *o, struct error *e) {
    struct script *s = script_load_with(name, text, o, load_scenario_protected, e);
    if (s) generators_start(s);
    return s;
}

void script_free(struct script *s) {
    if (!s) return;
    const struct scenario *c = &s->scenario;
    if (c->workload_config && c->last_calls && c->last_calls != c->workload) c->last_calls->ops->free(c->last_calls);
    if (c->workload && c->workload->ops->free) c->workload->ops->free(c->workload);
    if (c->final_reads && c->final_reads->ops->free) c->final_reads->ops->free(c->final_reads);
    allocator_close(s);
    arena_free(&s->arena);
    map64_free(&s->workload.step_ends);
    json_decref(c->generated);
    json_decref(s->load.params);
    json_decref(s->load.own_params);
    free(s->load.betweens);
    nemesis_log_free(&s->log);
    notes_free(&s->nemeses.notes);
    free(s);
}

const struct scenario *script_scenario(const struct script *s) {
    return &s->scenario;
}

bool script_uses_up(const struct script *s, const char *parameter) {
    bool is_of_draw = s->scenario.drawn || s->translation ||
                      (s->scenario.drawn_faults && !json_object_get(s->load.own_params, parameter));
    return is_of_draw && json_object_get(s->load.params, parameter) && strcmp(parameter, "known_bugs") != 0;
}

bool script_has_parameter(const struct script *s, const char *name) {
    return json_object_get(s->load.params, name) != nullptr;
}

void script_reseed(struct script *s, uint64_t seed) {
    s->seed = seed;
    s->nemeses.reseeded = true;
    for (uint32_t i = 0; i < s->nemeses.count; i++) prng_seed(&s->nemeses.slots[i].prng, seed, STREAM_NEMESIS + i);
    prng_seed(&s->workload.main.prng, seed, STREAM_GENERATOR);
    if (s->scenario.workload_config && !s->workload.listed) workload_reseed(s->scenario.workload, seed);
}

static int find_embedded(const char *argument, char **name, struct bytes *text) {
    static const struct {
        const char *before, *after;
    } forms[] = {{"", ""}, {"scenarios/", ""}, {"scenarios/", ".lua"}, {"", ".lua"}, {"harness/hunt/", ".lua"}};
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        char path[256];
        int size = snprintf(path, sizeof path, "%s%s%s", forms[i].before, argument, forms[i].after);
        if (size < 0 || (size_t)size >= sizeof path) continue;
        const struct embedded_file *file = find_shipped(path);
        if (!file) continue;
        void *copy = xmalloc(file->size + 1);
        memcpy(copy, file->text, file->size + 1);
        *name = xstrdup(path);
        *text = bytes_of(copy, file->size);
        return 0;
    }
    return -1;
}

/* A file of the user's comes before a shipped scenario, so this leaves out the extension that such files have. It
 * also leaves out the folder, if the name alone finds the same scenario. */
char *script_argument(const char *name, struct bytes text) {
    if (!is_shipped(name, text)) return xstrdup(name);
    char *path = xformat("%.*s", (int)(strlen(name) - strlen(".lua")), name), *word = strrchr(path, '/') + 1;
    bool is_taken = access(word, F_OK) == 0 && access(word, X_OK) != 0;
    char *found = nullptr;
    if (!is_taken && find_embedded(word, &found, &text) == 0) free((void *)(uintptr_t)text.data);
    if (found && strcmp(found, name) == 0) memmove(path, word, strlen(word) + 1);
    free(found);
    return path;
}

static int refuse_argument(const char *argument, int why, struct error *e) {
    if (why == EISDIR) return error_set(e, "%s: %s", argument, strerror(why));
    char *nearest = why == ENOENT && !strpbrk(argument, "./") ? embedded_nearest("scenarios", argument) : nullptr;
    if (nearest)
        error_no_such(e, "scenario", argument, nearest);
    else
        error_set(e, "%s: %s, and there is no scenario of that name; `harrow scenarios` lists them", argument,
                  strerror(why));
    free(nearest);
    return -1;
}

int script_find(const char *argument, char **name, struct bytes *text, struct error *e) {
    /* A node program is often named after its workload, as in `harrow run echo --target ./echo`. */
    if (!strpbrk(argument, "./") && access(argument, X_OK) == 0 && find_embedded(argument, name, text) == 0) return 0;
    struct buffer content = {};
    if (file_read(argument, SCRIPT_SOURCE_BYTES_MAX, &content)) { /* source_check reports a file that is too large */
        int why = errno;
        buffer_free(&content);
        if (find_embedded(argument, name, text) == 0) return 0;
        return refuse_argument(argument, why, e);
    }
    if (lua_bundle_is_experiment(argument)
            ? experiment_wrap(argument, &content, e)
            : lua_bundle(argument, &content, e) || extends_bundle(argument, &content, e)) {
        buffer_free(&content);
        return -1;
    }
    buffer_append(&content, "", 1);
    *name = xstrdup(argument);
    *text = bytes_of(content.data, content.size - 1);
    return 0;
}
