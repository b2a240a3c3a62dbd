/* Loads and frees scripts, and finds a scenario by path or name. */
#include "base/embedded.h"
#include "base/lua_bundle.h"
#include "base/lua_source.h"
#include "harness/script/loader/loader.h"
#include "harness/script/runtime/runtime.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Raises in L the error that ended the coroutine, with its line number. */
_Noreturn static void raise_coroutine_error(lua_State *L, lua_State *co, int status) {
    struct error e;
    script_error_of_thread(script_of(L), co, status, &e);
    lua_pushstring(L, e.text);
    lua_error(L);
    abort();
}

/* Runs the file in a coroutine, because a coroutine keeps its stack after an error, so the line can be found. */
bool script_run_file(lua_State *L) {
    lua_State *co = lua_newthread(L);
    modules_compile_cached(L, script_of(L)->text);
    lua_xmove(L, co, 1);
    int count, status = lua_resume(co, L, 0, &count);
    if (status == LUA_YIELD) {
        lua_pushliteral(co, "coroutine.yield cannot be called while the file is being loaded");
        status = LUA_ERRRUN;
    }
    if (status != LUA_OK) raise_coroutine_error(L, co, status);
    lua_settop(co, count ? 1 - count + lua_gettop(co) : 0);
    if (count == 0) lua_pushnil(co);
    lua_xmove(co, L, 1);
    lua_remove(L, -2);
    return count > 0;
}

/* Stored runs and baselines know the default scenario by a name that is not the path of its file. */
static const struct embedded_file *find_shipped(const char *name) {
    return embedded_find(strcmp(name, "harness/hunt/anything.lua") == 0 ? "harness/search/hunt/anything.lua" : name);
}

static int load_scenario_protected(lua_State *L) {
    if (!script_run_file(L)) script_fail_at(L, 0, "a scenario must return a table: return { workload = ... }");
    scenario_read(L);
    return 0;
}

static void open_globals(lua_State *L) {
    workloads_open(L);
    checks_open(L);
    service_checks_open(L);
    params_open(L);
    drawn_open(L);
    nemesis_open(L);
    moments_open(L);
    expect_open(L);
    modules_open(L);
}

struct script *script_load_with(const char *name, struct bytes text, const struct script_options *o, lua_CFunction body,
                                struct error *e) {
    static const struct script_options defaults = {0};
    struct script *s = xcalloc(1, sizeof *s);
    struct error ignored;
    if (!e) e = &ignored;
    s->load.options = o ? o : &defaults;
    s->seed = s->load.options->seed;
    s->name = arena_copy(&s->arena, name, strlen(name) + 1);
    s->scenario.name = s->name;
    s->text = text;
    const struct embedded_file *own = find_shipped(name);
    s->limits.shipped = own && bytes_equal(text, bytes_of(own->text, own->size)) && s->load.options->sets_count == 0;
    s->load.params = json_object();
    s->load.sets_used = xcalloc(s->load.options->sets_count + 1, sizeof *s->load.sets_used);
    prng_seed(&s->load.prng, s->seed, STREAM_LOAD);
    prng_seed(&s->load.between_prng, s->seed, STREAM_BETWEEN);
    struct error encoding;
    int failed = lua_source(&s->text, &encoding) ? error_set(e, "%s %s", name, encoding.text) : 0;
    failed = failed || sandbox_open(s, open_globals, e) || script_protect(s, &s->load.prng, body, NULL, e);
    free(s->load.sets_used);
    s->load.sets_used = NULL;
    s->load.options = NULL;
    s->text = (struct bytes){0};
    s->loaded = true;
    if (!failed) return s;
    script_free(s);
    return NULL;
}

struct script *script_load(const char *name, struct bytes text, const struct script_options *o, struct error *e) {
    struct script *s = script_load_with(name, text, o, load_scenario_protected, e);
    if (s) generators_start(s);
    return s;
}

void script_free(struct script *s) {
    if (!s) return;
    const struct scenario *c = &s->scenario;
    if (c->workload && c->workload->ops->free) c->workload->ops->free(c->workload);
    if (c->final_reads && c->final_reads->ops->free) c->final_reads->ops->free(c->final_reads);
    allocator_close(s);
    arena_free(&s->arena);
    json_decref(s->load.params);
    free(s->load.betweens);
    json_decref(s->nemeses.pending_events);
    free(s);
}

const struct scenario *script_scenario(const struct script *s) {
    return &s->scenario;
}

bool script_uses_up(const struct script *s, const char *parameter) {
    return s->scenario.drawn && json_object_get(s->load.params, parameter) && strcmp(parameter, "known_bugs") != 0;
}

void script_reseed(struct script *s, uint64_t seed) {
    s->seed = seed;
    s->nemeses.reseeded = true;
    for (uint32_t i = 0; i < s->nemeses.count; i++) prng_seed(&s->nemeses.slots[i].prng, seed, STREAM_NEMESIS + i);
    prng_seed(&s->workload.main.prng, seed, STREAM_GENERATOR);
    if (!s->workload.is_lua && !s->workload.listed) workload_reseed(s->scenario.workload, seed);
}

static int read_whole_file(FILE *file, struct buffer *out) {
    char block[4096];
    for (size_t size; (size = fread(block, 1, sizeof block, file)) > 0;) {
        buffer_append(out, block, size);
        if (out->size > SCRIPT_SOURCE_BYTES_MAX) return 0; /* source_check reports that the file is too large */
    }
    return ferror(file) ? -1 : 0;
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

int script_find(const char *argument, char **name, struct bytes *text, struct error *e) {
    /* A node program is often named after its workload, as in `harrow run echo --target ./echo`. */
    if (!strpbrk(argument, "./") && access(argument, X_OK) == 0 && find_embedded(argument, name, text) == 0) return 0;
    FILE *file = fopen(argument, "rb");
    if (!file) {
        int why = errno;
        if (find_embedded(argument, name, text) == 0) return 0;
        return error_set(e, "%s: %s, and there is no scenario of that name; `harrow scenarios` lists them", argument,
                         strerror(why));
    }
    struct buffer content = {0};
    int failed = read_whole_file(file, &content), why = errno;
    fclose(file);
    if (failed) {
        buffer_free(&content);
        /* fopen succeeds on a directory, which may have the same name as a shipped scenario. */
        if (find_embedded(argument, name, text) == 0) return 0;
        return error_set(e, "%s: %s", argument, strerror(why));
    }
    if (lua_bundle(argument, &content, e)) {
        buffer_free(&content);
        return -1;
    }
    buffer_append(&content, "", 1);
    *name = xstrdup(argument);
    *text = bytes_of(content.data, content.size - 1);
    return 0;
}
