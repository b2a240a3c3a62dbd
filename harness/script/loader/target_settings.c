/* The target's own settings in a scenario: the field `settings`, and the functions with which a drawn scenario learns
 * which settings, upkeep, moments and messages the target offers. */
#include "harness/script/loader/loader.h"

#include "base/cluster/service_sets.h"
#include "base/lua/inherit.h"
#include "targets/runtime/schema/tests_field.h"
#include "targets/runtime/target_file.h"
#include "targets/target.h"

/* Reads the table of settings on top of the stack. `f` is for errors. */
static void read_pairs(const struct fields *f, struct target_settings *out) {
    lua_State *L = f->L;
    *out = (struct target_settings){.given = true};
    inherit_keys(L, -1, INHERIT_DATA);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 2)) {
        if (lua_type(L, -2) != LUA_TSTRING || !(lua_isstring(L, -1) || lua_isboolean(L, -1)))
            fields_fail(f, "settings", "settings: expected names with values, as in { snapshot_count = 20 }");
        const char *name = lua_tostring(L, -2), *value = luaL_tolstring(L, -1, nullptr);
        if (!third_party_is_setting_name(name, strlen(name)) || strchr(value, ':'))
            fields_fail(f, "settings", "settings: %s=%s: a name has only letters, digits and _, and a value no colon",
                        name, value);
        if (out->count == TARGET_SETTINGS_MAX)
            fields_fail(f, "settings", "settings: a scenario can name at most %d", TARGET_SETTINGS_MAX);
        out->items[out->count++] =
            (struct script_set){script_keep(script_of(L), name), script_keep(script_of(L), value)};
    }
    qsort(out->items, out->count, sizeof *out->items, order_strings);
}

static void note_setting(struct script *s, const char *name) {
    const struct script_options *o = s->load.options;
    const struct target *t = o->given_target;
    if (s->scenario.lacked_setting || !t || t->routed || target_has_setting(t, name)) return;
    s->scenario.lacked_setting = script_keep(s, name);
    if (o->lacked_setting) *o->lacked_setting = xstrdup(name);
}

/* Sets scenario.target. Returns -1 and sets e if the target refuses a setting. */
static int choose_target(struct script *s, const struct target_settings *settings, struct error *e) {
    const struct script_options *o = s->load.options;
    if (!o->use_settings) return 0;
    struct buffer text = {};
    for (uint32_t i = 0; i < settings->count; i++)
        buffer_printf(&text, ":%s=%s", settings->items[i].key, settings->items[i].value);
    s->scenario.target = o->use_settings(o->target, text.size ? (const char *)text.data : "", e);
    buffer_free(&text);
    if (!s->scenario.target) return -1;
    s->scenario.world.target = s->scenario.target->spec;
    return 0;
}

static void take_settings(const struct fields *f, struct target_settings *out) {
    struct error e;
    struct fields table = fields_of(f->L, -1, f->what);
    read_pairs(f, out);
    for (uint32_t i = 0; i < out->count; i++) note_setting(script_of(f->L), out->items[i].key);
    if (choose_target(script_of(f->L), out, &e)) {
        /* The refused setting is the last one of the shortest list that fails. */
        const char *refused = "";
        for (; out->count && choose_target(script_of(f->L), out, &e); out->count--)
            refused = out->items[out->count - 1].key;
        fields_fail(&table, refused, "settings: %s", e.text);
    }
    lua_pop(f->L, 1);
}

void target_settings_forget(lua_State *L) {
    choose_target(script_of(L), &(struct target_settings){}, &(struct error){""});
}

void target_settings_read(struct fields *scenario) {
    if (fields_table(scenario, "settings"))
        take_settings(scenario, &script_of(scenario->L)->scenario.target_settings);
    else
        target_settings_forget(scenario->L);
}

/*| @function use_settings(settings) [scenarios/target-queries]
 *| Makes `supports`, `nodes_of` and `target_facts` describe the target with these settings. To run with them, also
 *| put them in the scenario's `settings`.
 *| @arg settings table<string, string|number|boolean> -- settings of the target
 *| @example(vr) local settings = { disk = "none" }
 *| use_settings(settings)
 *| return { settings = settings, nodes = supports "forgets" and 5 or 3, time = 10, workload = register {} } */
static int use_settings(lua_State *L) {
    load_options(L, "use_settings");
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 1);
    struct fields f = fields_of(L, 1, "use_settings");
    take_settings(&f, &(struct target_settings){});
    return 0;
}

static void append_setting(void *state, const char *name, const char *const *values, size_t count) {
    lua_State *L = state;
    lua_newtable(L);
    set_string(L, "name", name);
    lua_newtable(L);
    for (size_t i = 0; i < count; i++) append_string(L, values[i]);
    lua_setfield(L, -2, "values");
    append_top(L);
}

/*| @function varied_settings() -> { name: string, values: string[] }[]
 *| Returns the `name` and `values` of each target setting that a hunt may vary. Settings that the command line fixes
 *| are left out.
 *| @example doc = #varied_settings() .. " settings can vary" */
static int list_varied_settings(lua_State *L) {
    const struct target *t = load_options(L, "varied_settings")->given_target;
    lua_newtable(L);
    if (t) target_each_varied_setting(t, append_setting, L);
    return 1;
}

/*| @function upkeep_tasks() -> string[]
 *| Returns the names of the target's maintenance tasks, which `upkeep` accepts.
 *| @example doc = "Maintenance: " .. table.concat(upkeep_tasks(), ", ") */
static int list_upkeep_tasks(lua_State *L) {
    const struct target *t = load_options(L, "upkeep_tasks")->given_target;
    lua_newtable(L);
    for (size_t i = 0; t && target_task(t, i); i++) append_string(L, target_task(t, i));
    return 1;
}

static void set_if_known(lua_State *L, const char *name, double seconds) {
    if (seconds <= 0) return;
    lua_pushnumber(L, seconds);
    lua_setfield(L, -2, name);
}

static void push_facts(lua_State *L, const struct target *t) {
    double timeouts[2];
    struct error e;
    lua_newtable(L);
    if (!t) return;

    if (target_timeouts(t, 0, 0, false, timeouts, &e)) script_fail(L, "%s", e.text);
    set_if_known(L, "election_timeout", timeouts[0]);
    set_if_known(L, "failover", ns_to_seconds(t->failover_ns));
    set_if_known(L, "recovery", ns_to_seconds(t->recovery_ns));
    if (t->repaired_files) set_string(L, "repaired_files", t->repaired_files);
    if (target_byzantine_max(t, MEMBERS_MAX)) set_boolean(L, "byzantine", true);
    if (t->has_prepare) set_boolean(L, "prepares", true);
    if (t->starts_slowly) set_boolean(L, "slow_start", true);
    if (!third_party_sizes(t->file)) return;

    lua_newtable(L);
    EACH_PLACE(size, third_party_sizes(t->file)) {
        lua_pushinteger(L, size);
        append_top(L);
    }
    lua_setfield(L, -2, "sizes");
}

void script_describe_pod(lua_State *L, const struct pod_options *pod) {
    set_boolean(L, "pod", pod->given);
    set_boolean(L, "is_bare", pod->given && pod->owner == OWNER_NONE);
    lua_newtable(L);
    for (uint32_t i = 0; i <= pod->sidecars_count; i++)
        if (pod_container(pod, i)->name) append_string(L, pod_container(pod, i)->name);
    lua_setfield(L, -2, "containers");
}

static void push_service(lua_State *L, const struct target *t, uint32_t index) {
    static const char *const features[] = {"dns_faults",   "new_address",     "restarts",         "syncs",
                                           "failover",     "survives_damage", "survives_restore", "survives_truncation",
                                           "survives_wipe"};
    const struct service *s = &t->services.list[index];
    push_facts(L, &t->of_service[index]);
    set_string(L, "name", s->name);
    set_boolean(L, "serves", s->serves);
    set_boolean(L, "once", s->once);
    set_boolean(L, "spared", s->spared);
    set_boolean(L, "suite", s->is_suite);
    set_boolean(L, "may_complete", third_party_service(t->file, index)->may_complete);
    script_describe_pod(L, &third_party_service(t->file, index)->pod);
    set_boolean(L, "shipped", s->is_shipped);
    set_boolean(L, "has_leader", s->has_leader);
    set_boolean(L, "is_member", services_separate_members(&t->services) & s->nodes);

    lua_newtable(L);
    EACH_PLACE(node, s->nodes) {
        lua_pushinteger(L, node + 1);
        append_top(L);
    }
    lua_setfield(L, -2, "nodes");

    lua_newtable(L);
    for (const struct service *other = t->services.list; other < s; other++)
        if (other->nodes & s->needs) append_string(L, other->name);
    lua_setfield(L, -2, "after");

    lua_newtable(L);
    for (size_t i = 0; i < sizeof features / sizeof *features; i++)
        set_boolean(L, features[i], target_supports(&t->of_service[index], features[i]));
    const struct third_party_service *details = third_party_service(t->file, index);
    if (details->pod.given && details->pod.owner == OWNER_NONE && details->restart == RESTART_NO)
        set_boolean(L, "restarts", false); /* nothing would start it again */
    lua_setfield(L, -2, "supports");
}

/*| @function target_facts() -> table
 *| Returns what the target file declares. The table has `election_timeout`, `failover` and `recovery` in seconds,
 *| `repaired_files`, the lists `sizes` and `services`, `slow_start`, `prepares` (true if the file has `prepare`),
 *| `byzantine` (true if it can tolerate Byzantine nodes), and `only_suites` (true if suites are the only load). Each
 *| may be nil.
 *| @example settle = 2 * (target_facts().recovery or 10) */
static int describe_target(lua_State *L) {
    load_options(L, "target_facts");
    const struct script *s = script_of(L);
    const struct target *t = s->scenario.target ? s->scenario.target : s->load.options->given_target;
    push_facts(L, t);
    if (!t || !t->services.count) return 1;

    lua_newtable(L);
    for (uint32_t i = 0; i < t->services.count; i++) {
        push_service(L, t, i);
        append_top(L);
    }
    lua_setfield(L, -2, "services");
    if (third_party_has_only_suites(t->file)) set_boolean(L, "only_suites", true);
    return 1;
}

/* Pushes the names that are not NULL. They are sorted, because the order of moments depends on the linker. */
static int push_names(lua_State *L, const char *const *names, size_t size) {
    const char **texts = lua_newuserdatauv(L, size * sizeof *texts, 0);
    size_t count = 0;
    for (size_t i = 0; i < size; i++)
        if (names[i]) texts[count++] = names[i];
    qsort(texts, count, sizeof *texts, order_strings);
    lua_createtable(L, (int)count, 0);
    for (size_t i = 0; i < count; i++) append_string(L, texts[i]);
    return 1;
}

/*| @function moments(which?) -> string[]
 *| Returns the target's [moments](hunts.md#moments): the named events at which a fault can be aimed.
 *| @arg which "all"|"change" = "all" -- `"change"` returns only the moments of membership changes
 *| @example nemesis = every { when = choose(moments()), fault = process.kill("there") } */
static int list_moments(lua_State *L) {
    const struct script_options *o = load_options(L, "moments");
    bool only_changes = luaL_checkoption(L, 1, "all", (const char *const[]){"all", "change", nullptr});
    const char *names[MOMENTS_MAX] = {};
    assert(o->moments_count <= MOMENTS_MAX);
    for (size_t i = 0; i < o->moments_count; i++)
        if (!only_changes ||
            (o->moments[i] && o->given_target && target_is_change_moment(o->given_target, o->moments[i])))
            names[i] = o->moments[i];
    return push_names(L, names, o->moments_count);
}

/*| @function message_names() -> string[]
 *| Returns the types of the target's messages at which a fault can be aimed.
 *| @example nemesis = network.loss { message = choose(message_names()) } */
static int list_messages(lua_State *L) {
    const struct script_options *o = load_options(L, "message_names");
    return push_names(L, o->messages, o->messages_count);
}

/* foresee(settings): while the scenario is loaded, says that nodes will get these settings ("NAME=VALUE:NAME=VALUE").
 * An image that they name is then fetched before the run, and a suite knows whether the target has them. */
static int core_foresee(lua_State *L) {
    struct script *s = script_of(L);
    const struct target *t = s->loaded ? nullptr : s->load.options->given_target;
    if (!t) return 0;

    const char *settings = lua_pushfstring(L, ":%s", luaL_checkstring(L, 1));
    target_of(lua_pushfstring(L, "%s%s", t->spec, settings));
    for (const char *at = settings; *at++; at += third_party_name_size(at)) {
        note_setting(s, lua_pushlstring(L, at, strcspn(at, "=")));
        lua_pop(L, 1);
    }
    return 0;
}

/* target_implements(name): whether the target has an operation of its own that takes the place of this recipe. */
static int core_target_implements(lua_State *L) {
    const struct script *s = script_of(L);
    const struct target *t = s->loaded ? s->scenario.target : s->load.options->given_target;
    const char *name = luaL_checkstring(L, 1);
    lua_pushboolean(L, t && operation_named(name) >= OP_CUSTOM && target_has_operation(t, name));
    return 1;
}

const luaL_Reg target_core[] = {
    {"foresee", core_foresee}, {"target_implements", core_target_implements}, {nullptr, nullptr}};

const luaL_Reg target_settings_globals[] = {{"use_settings", use_settings},
                                            {"varied_settings", list_varied_settings},
                                            {"upkeep_tasks", list_upkeep_tasks},
                                            {"moments", list_moments},
                                            {"message_names", list_messages},
                                            {"target_facts", describe_target},
                                            {nullptr, nullptr}};
