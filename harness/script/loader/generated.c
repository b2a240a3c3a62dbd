/* Remembers what drawn_scenario() and anything {} have generated. Another release may generate something else from the
 * same seed, so a stored run keeps the result, and its replay generates nothing.
 *
 * scenario.generated has a record for the part "scenario", the part "faults", or both:
 *   text         the Lua source, which uses only the public API
 *   parameters   those that had been declared when the part was complete
 *   sets         the keys of --set that had been read by then, as the keys of an object
 *   choices      scenario.choices_json, if any
 * check_programs.c adds the string "check_directory". */
#include "harness/script/loader/loader.h"

#include "base/embedded.h"

static json_t *make_record(const struct script *s, const char *text) {
    json_t *sets = json_object();
    for (size_t i = 0; i < s->load.options->sets_count; i++)
        if (s->load.sets_used[i]) json_object_set_new(sets, s->load.options->sets[i].key, json_true());
    return json_pack("{s:s, s:o, s:o, s:s*}", "text", text, "parameters", json_copy(s->load.params), "sets", sets,
                     "choices", s->scenario.choices_json);
}

static void restore_record(struct script *s, const json_t *record) {
    const char *choices = json_string_at(record, "choices");
    if (choices) s->scenario.choices_json = script_keep(s, choices);
    json_object_update(s->load.params, json_object_get(record, "parameters"));
    for (size_t i = 0; i < s->load.options->sets_count; i++)
        s->load.sets_used[i] |= json_true_at(json_object_get(record, "sets"), s->load.options->sets[i].key);
}

void generate_part(lua_State *L, const char *part, int arguments) {
    struct script *s = script_of(L);
    const json_t *stored = json_object_get(s->load.options->generated, part);
    if (stored) {
        restore_record(s, stored);
        lua_pop(L, arguments + 1);
        lua_pushstring(L, json_text_at(stored, "text"));
    } else {
        lua_call(L, arguments, 2);
        if (!lua_isnil(L, -1)) params_add_choices(L, lua_gettop(L));
        lua_pop(L, 1);
    }
    if (lua_isnil(L, -1)) return;

    if (!s->scenario.generated) s->scenario.generated = json_object();
    json_object_set_new(s->scenario.generated, part, make_record(s, lua_tostring(L, -1)));
}

/* core.generate_scenario(f) returns the text. f is told whether that will only be printed. */
static int generate_scenario(lua_State *L) {
    lua_pushboolean(L, load_options(L, "drawn_scenario")->only_printed);
    generate_part(L, "scenario", 1);
    return 1;
}

/* core.has_sets() tells whether --set gives anything but known_bugs, which every scenario accepts. */
static int has_sets(lua_State *L) {
    const struct script_options *o = load_options(L, "drawn_scenario");
    bool any = false;
    for (size_t i = 0; i < o->sets_count; i++) any |= strcmp(o->sets[i].key, "known_bugs") != 0;
    lua_pushboolean(L, any);
    return 1;
}

/* core.seed() returns the seed, as far as a positive integer of Lua can hold it. */
static int push_seed(lua_State *L) {
    lua_pushinteger(L, (lua_Integer)(script_of(L)->seed & LUA_MAXINTEGER));
    return 1;
}

/* core.embedded_text(path) returns the text of a file of the source tree. */
static int push_embedded_text(lua_State *L) {
    const struct embedded_file *file = embedded_find(luaL_checkstring(L, 1));
    assert(file);
    lua_pushlstring(L, file->text, file->size);
    return 1;
}

const luaL_Reg generated_core[] = {{"seed", push_seed},
                                   {"embedded_text", push_embedded_text},
                                   {"generate_scenario", generate_scenario},
                                   {"has_sets", has_sets},
                                   {nullptr, nullptr}};
