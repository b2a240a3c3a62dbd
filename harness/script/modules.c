/* Compiles scenarios and the library modules, which are embedded Lua files. A hunt loads the same scenario thousands of
 * times, so the bytecode is cached. Only bytecode that this file produced is ever loaded. */
#include "base/embedded.h"
#include "base/lua_bundle.h"
#include "harness/script/runtime/runtime.h"

#include <stdlib.h>

/* A module that defines globals. Modules that define none are loaded through core.import. */
struct module {
    const char *file, *globals[5];
};
static const struct module modules[] = {
    {"nemesis/schedule.lua", {"every", "swarm", "all_of"}},
    {"nemesis/partition.lua", {"partition"}},
    {"nemesis/network.lua", {"network"}},
    {"nemesis/process.lua", {"process"}},
    {"nemesis/clock.lua", {"clock"}},
    {"nemesis/disk.lua", {"disk"}},
};
/* These modules are loaded only when a scenario first uses one of their globals, which makes loading faster. */
static const struct module modules_on_demand[] = {
    {"nemesis/timeline.lua", {"timeline"}},
    {"nemesis/churn.lua", {"churn"}},
    {"nemesis/operators.lua", {"operator", "restored"}},
    {"harness/script/generators/generator.lua", {"gen", "generator"}},
    {"harness/script/workloads/maelstrom_global.lua", {"maelstrom"}},
    {"harness/script/workloads/transactions.lua", {"bank", "config", "write_skew", "long_fork"}},
    {"harness/script/workloads/queues.lua", {"queue", "jobs"}},
    {"harness/script/workloads/logs.lua", {"log"}},
    {"harness/script/workloads/locks.lua", {"lock", "election"}},
    {"harness/script/workloads/leases.lua", {"leases", "heartbeats"}},
    {"harness/script/workloads/revisions.lua", {"revisions"}},
    {"harness/script/workloads/progress.lua", {"progress"}},
    {"harness/script/workloads/watches.lua", {"watch", "registry", "history"}},
};
#define ON_DEMAND_MODULES (sizeof modules_on_demand / sizeof *modules_on_demand)
#define MODULE_GLOBALS_MAX (sizeof modules->globals / sizeof *modules->globals)

static struct { /* the scenario that was compiled last */
    char *chunk;
    struct buffer text, code;
    struct needs needs;
} last_compiled;

static int append_bytecode(lua_State *L, const void *data, size_t size, void *context) {
    buffer_append(context, data, size);
    return 0;
}

static void load_chunk(lua_State *L, const void *code, size_t size, const char *chunk, const char *mode) {
    if (luaL_loadbufferx(L, size ? code : "", size, chunk, mode) != LUA_OK) lua_error(L);
}

void modules_compile(lua_State *L, struct bytes text) {
    struct script *s = script_of(L);
    struct error e;
    if (source_check(s->name, text, &e)) {
        lua_pushstring(L, e.text);
        lua_error(L);
    }
    load_chunk(L, text.data, text.size, s->chunk, "t");
    s->load.needs = source_needs(text);
}

void modules_compile_cached(lua_State *L, struct bytes text) {
    struct script *s = script_of(L);
    if (!last_compiled.chunk || strcmp(last_compiled.chunk, s->chunk) != 0 ||
        !bytes_equal(bytes_of(last_compiled.text.data, last_compiled.text.size), text)) {
        modules_compile(L, text);
        free(last_compiled.chunk);
        last_compiled.chunk = xstrdup(s->chunk);
        last_compiled.text.size = last_compiled.code.size = 0;
        buffer_append(&last_compiled.text, text.data, text.size);
        lua_dump(L, append_bytecode, &last_compiled.code, 0);
        last_compiled.needs = s->load.needs;
    } else {
        load_chunk(L, last_compiled.code.data, last_compiled.code.size, s->chunk, "b");
        s->load.needs = last_compiled.needs;
    }
}

static void compile_required(lua_State *L, const char *chunk, struct bytes text) {
    struct script *s = script_of(L);
    struct error e;
    if (source_check(chunk + 1, text, &e)) luaL_error(L, "%s", e.text);
    load_chunk(L, text.data, text.size, chunk, "t");
    s->load.needs.possible |= source_needs(text).possible;
    s->nemeses.expectations.written |= source_calls(text, "expect") && !source_calls(text, "function expect");
}

/* The faults that a scenario names must be known before the run starts, so it cannot require a file later. */
static int require_file(lua_State *L) {
    const struct script *s = script_of(L);
    if (s->loaded) script_fail(L, "require works only while the scenario is being loaded; call it at the top");
    return lua_bundle_require(L, s->name, s->text, compile_required);
}

/* Pushes the table of functions that only library modules get. */
static void push_core_table(lua_State *L) {
    if (lua_getfield(L, LUA_REGISTRYINDEX, "harrow.core") == LUA_TTABLE) return;
    lua_pop(L, 1);
    lua_newtable(L);
    cluster_open_core(L);
    helpers_open_core(L);
    moments_open_core(L);
    generators_open_core(L);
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
    luaL_checkstack(L, 8, NULL);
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

const char *modules_nearest(const char *name) {
    const char *names[ON_DEMAND_MODULES * MODULE_GLOBALS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < ON_DEMAND_MODULES; i++)
        for (const char *const *global = modules_on_demand[i].globals; *global; global++) names[count++] = *global;
    return nearest_name(name, names, count);
}

bool modules_find(lua_State *L, const char *name) {
    for (size_t i = 0; i < ON_DEMAND_MODULES; i++) {
        for (const char *const *global = modules_on_demand[i].globals; *global; global++) {
            if (strcmp(*global, name) != 0) continue;
            modules_push(L, modules_on_demand[i].file);
            lua_getfield(L, -1, name);
            lua_remove(L, -2);
            mistakes_guard(L, name);
            return true;
        }
    }
    return false;
}

void modules_open(lua_State *L) {
    lua_pushcfunction(L, require_file);
    lua_setfield(L, -2, "require");
    for (const struct module *m = modules; m < modules + sizeof modules / sizeof *modules; m++) {
        modules_push(L, m->file);
        for (const char *const *global = m->globals; *global; global++) {
            lua_getfield(L, -1, *global);
            mistakes_guard(L, *global);
            lua_setfield(L, -3, *global);
        }
        lua_pop(L, 1);
    }
}
