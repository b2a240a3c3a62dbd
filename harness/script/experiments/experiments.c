/* Loads an experiment in place of a scenario, and has the functions of `core` that the translation needs. */
#include "harness/script/experiments/experiments.h"

#include "base/file.h"
#include "base/lua/bundle.h"
#include "base/lua/yaml.h"
#include "harness/script/loader/loader.h"
#include "targets/runtime/target_file.h"
#include "targets/target.h"

/* A wrapped experiment is a text with a copy of this name, which no call of require or experiment can have. */
#define WRAPPED_FILE "(experiment)"

bool script_is_experiment(const char *path) {
    static const char *const versions[] = {"chaos-mesh.org/v1alpha1", "litmuschaos.io/v1alpha1"};
    struct buffer text = {};
    bool found = false;
    if (lua_bundle_is_experiment(path) && file_read(path, SCRIPT_SOURCE_BYTES_MAX, &text) == 0 && text.size)
        for (size_t i = 0; i < sizeof versions / sizeof *versions; i++)
            found |= memmem(text.data, text.size, versions[i], strlen(versions[i])) != nullptr;
    buffer_free(&text);
    return found;
}

int experiment_wrap(const char *path, struct buffer *content, struct error *e) {
    struct bytes yaml = bytes_of(content->data, content->size);
    struct error encoding;
    if (yaml.size > EXPERIMENT_BYTES_MAX)
        return error_set(e, "%s: an experiment can have at most %zu bytes", path, EXPERIMENT_BYTES_MAX);
    if (lua_source(&yaml, &encoding)) return error_set(e, "%s %s", path, encoding.text);

    struct buffer text = {};
    buffer_printf(&text, "-- harrow translates this experiment into a scenario, which `harrow draw` prints.");
    lua_bundle_append(&text, WRAPPED_FILE, yaml);
    buffer_free(content);
    *content = text;
    return 0;
}

/* run_translation(file, text): returns the result of the text. Errors must not pass its lines off as the file's. */
static int run_translation(lua_State *L) {
    const char *text = lua_tostring(L, -1), *chunk = lua_pushfstring(L, "=%s (translated)", lua_tostring(L, -2));
    if (luaL_loadbufferx(L, text, strlen(text), chunk, "t") != LUA_OK) lua_error(L);
    lua_call(L, 0, 1);
    return 1;
}

bool experiment_run_wrapped(lua_State *L) {
    struct script *s = script_of(L);
    if (!lua_bundle_push(L, s->text, WRAPPED_FILE)) return false;
    int yaml = lua_gettop(L);
    lua_pushstring(L, s->name);

    modules_push_field(L, "harness/script/experiments/experiment.lua", "scenario_text");
    lua_pushstring(L, s->name);
    lua_pushvalue(L, yaml);
    lua_pushboolean(L, s->load.options->only_printed);
    generate_part(L, "scenario", 3);
    s->translation = script_keep(s, lua_tostring(L, -1));
    run_translation(L);
    return true;
}

/* bundled_file(name): returns the scenario's copy of the file, or nothing. */
static int bundled_file(lua_State *L) {
    load_options(L, "experiment");
    return lua_bundle_push(L, script_of(L)->text, luaL_checkstring(L, 1));
}

/* labels(i): returns the labels of element i of core.services(), its namespace or nil, and its `from_zero`. */
static int service_labels(lua_State *L) {
    const struct script *s = script_of(L);
    const struct target *t = s->scenario.target ? s->scenario.target : s->load.options->given_target;
    size_t index = (size_t)luaL_checkinteger(L, 1) - 1;
    const struct third_party_service *service = third_party_service(t->file, index);
    lua_newtable(L);
    for (const struct third_party_text *label = service->labels; label && label->name; label++) {
        lua_pushlstring(L, (const char *)label->text.data, label->text.size);
        lua_setfield(L, -2, label->name);
    }
    lua_pushstring(L, service->pod_namespace);
    lua_pushboolean(L, t->services.list[index].from_zero);
    return 3;
}

/* fail_in(file, line, message) */
static int fail_in(lua_State *L) {
    struct script_place at = {luaL_checkstring(L, 1), (int)luaL_checkinteger(L, 2), .required = true};
    script_fail_in(L, at, "%s", luaL_checkstring(L, 3));
}

/* note(text): unlike core.warn, it names no line of Lua. */
static int add_note(lua_State *L) {
    notes_printf(&script_of(L)->nemeses.notes, NOTE_EXPERIMENT, "%s", luaL_checkstring(L, 1));
    return 0;
}

const luaL_Reg experiments_core[] = {{"yaml_events", yaml_events},
                                     {"did_you_mean", yaml_did_you_mean},
                                     {"run_translation", run_translation},
                                     {"bundled_file", bundled_file},
                                     {"labels", service_labels},
                                     {"fail_in", fail_in},
                                     {"note", add_note},
                                     {nullptr, nullptr}};
