/* Finds what the nemeses of a scenario need from the world.
 *
 * The library declares the needs of each fault when it builds one, and passes them on to what is built from faults.
 * Only the declarations of the listed nemeses count. A function of the scenario declares nothing: it reveals what it
 * needs when it runs. If that had to exist from the start, harness/run/attempts.c starts the run again. */
#include "harness/script/runtime/runtime.h"

#include "targets/target.h"

#define LONG_RUN_NS (300 * NS_PER_S) /* at a usual rate, a bundled node has removed no log file before */

/* Maps faults and nemeses to their needs. It is filled only during loading, so that it keeps no garbage alive. */
static const char declarations[] = "harrow.needs";

struct declaration declaration_join(struct declaration a, struct declaration b) {
    return (struct declaration){a.needs | b.needs, a.has_own_code || b.has_own_code, a.has_parts || b.has_parts,
                                a.only_reacts || b.only_reacts, a.has_timeline || b.has_timeline};
}

/* Returns the declaration of the value at this index, or NULL. Lua owns it. */
static struct declaration *find_declaration(lua_State *L, int at) {
    at = lua_absindex(L, at);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, declarations);
    lua_pushvalue(L, at);
    lua_rawget(L, -2);
    struct declaration *d = lua_touserdata(L, -1);
    lua_pop(L, 2);
    return d;
}

struct declaration needs_declared(lua_State *L, int at) {
    const struct declaration *d = find_declaration(L, at);
    return d ? *d : (struct declaration){.has_own_code = true};
}

/* Adds to the declaration of the first argument, and returns that argument. */
static int add_declaration(lua_State *L, struct declaration more) {
    const struct declaration *before = find_declaration(L, 1);
    script_of(L)->load.needs.built |= more.needs;
    if (before) more = declaration_join(*before, more);

    lua_settop(L, 1);
    luaL_getsubtable(L, LUA_REGISTRYINDEX, declarations);
    lua_pushvalue(L, 1);
    *(struct declaration *)lua_newuserdatauv(L, sizeof more, 0) = more;
    lua_rawset(L, 2);
    lua_settop(L, 1);
    return 1;
}

uint32_t needs_of_moment(const char *moment) {
    if (io_step_parse(moment, &(struct io_step){})) return FAULT_IO_STEPS;
    /* This may be a misspelt step. If the target has no such moment, the world's error names it and the steps. */
    bool is_like_step =
        strncmp(moment, "before ", strlen("before ")) == 0 || strncmp(moment, "after ", strlen("after ")) == 0;
    return is_like_step ? 0 : FAULT_MOMENTS;
}

static uint32_t needs_of_field(const char *name, const char *text) {
    if (strcmp(name, "when") == 0) return needs_of_moment(text);
    if (strcmp(name, "corrupt") == 0 || strcmp(name, "damage") == 0) return FAULT_CORRUPTION;
    EACH_FAULT_FIELD(row)
        if (row->needs && strcmp(row->name, name) == 0) return row->needs;
    return 0;
}

/* declare(owner, kind, fields): says that a fault or nemesis starts a fault of this kind with these fields. Their
 * values need not be drawn yet, and kind and fields may be nil. Returns the owner. */
static int core_declare(lua_State *L) {
    nemesis_log_built(L, 1);
    origin_record(L, 1);
    lua_settop(L, script_of(L)->loaded ? 1 : 3);
    if (script_of(L)->loaded) return 1;
    int kind = fault_kind_find(luaL_optstring(L, 2, ""));
    struct declaration d = {kind < 0 ? 0 : UINT32_C(1) << kind};
    bool deletes = false, has_grace = false;
    for (lua_pushnil(L); lua_istable(L, 3) && lua_next(L, 3); lua_pop(L, 1)) {
        bool is_set = lua_type(L, -1) == LUA_TNUMBER ? lua_tonumber(L, -1) != 0 : lua_toboolean(L, -1);
        if (!is_set || lua_type(L, -2) != LUA_TSTRING) continue;
        const char *name = lua_tostring(L, -2);
        d.needs |= needs_of_field(name, lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "");
        if (kind == FAULT_DISK && strcmp(name, "file") == 0) d.needs |= FAULT_DISK_FILES;
        d.has_timeline |= strcmp(name, "at") == 0;
        d.only_reacts |= strcmp(name, "reacts") == 0;
        deletes |= strcmp(name, "delete") == 0;
        has_grace |= strcmp(name, "grace") == 0;
    }
    if (deletes && has_grace) script_of(L)->load.needs.built |= NEEDS_POD_SLOTS;
    return add_declaration(L, d);
}

/* inherit(owner, parts): says that a fault or nemesis runs those of this list. Returns the owner. */
static int core_inherit(lua_State *L) {
    struct declaration d = {};
    nemesis_log_built(L, 1);
    origin_record(L, 1);
    for (lua_Integer i = 1; lua_rawgeti(L, 2, i) != LUA_TNIL; i++, lua_pop(L, 1)) {
        nemesis_log_used(L, -1);
        d = declaration_join(d, needs_declared(L, -1));
        d.has_parts = true;
    }
    if (!script_of(L)->loaded) return add_declaration(L, d);
    lua_settop(L, 1);
    return 1;
}

/* A scenario with spares = 0 gets none. Its simulated run still starts again at its first membership change, because
 * harrow then watches the members from the start, and that is part of the trace. */
bool would_get_spares(const struct scenario *k) {
    return k->open_needs & NEEDS_MEMBERS && !k->settings[SETTING_SPARES] && spares_by_default(k->world.nodes);
}

uint32_t twins_by_default(const struct target *t, uint32_t founders) {
    uint32_t tolerated = t ? target_byzantine_max(t, founders) : 0;
    while (tolerated && (tolerated > founders || founders + tolerated > MEMBERS_MAX)) tolerated--;
    return tolerated ? tolerated : 1;
}

static const char *describe_need(uint32_t needs) {
    if (needs == NEEDS_TWINS) return "a slot for a twin";
    return needs == NEEDS_DISKS ? "disks with FUSE" : needs == NEEDS_NAMES ? "names that can change" : "spare slots";
}

static void note_unprepared(lua_State *L, uint32_t needs, bool is_guess) {
    struct script *s = script_of(L);
    struct unprepared_need *u = &s->nemeses.unprepared;
    struct script_place at = script_error_place(s, L);
    bool of_slots = needs == NEEDS_MEMBERS;
    char field[32];
    strcpy(field, needs == NEEDS_DISKS ? "disk_faults = true" : "name_faults = true");
    if (u->needs && !u->is_guess) return; /* the nemesis has caught the error */
    if (of_slots) snprintf(field, sizeof field, "spares = %u", spares_by_default(s->scenario.world.nodes));
    if (needs == NEEDS_TWINS)
        snprintf(field, sizeof field, "twins = %u", twins_by_default(s->scenario.target, s->scenario.world.nodes));
    *u = (struct unprepared_need){needs, is_guess};
    if (of_slots && !would_get_spares(&s->scenario)) return; /* there is no field to add */
    if (needs == NEEDS_DISKS && s->scenario.target && s->scenario.target->runs_in_process) return; /* it is quick */
    error_set(&u->note,
              "%s:%d: this line needs %s, so harrow started the run again; add `%s` to the scenario to avoid that",
              at.file, at.line, describe_need(needs), field);
}

void needs_ask(lua_State *L, uint32_t needs) {
    struct script *s = script_of(L);
    uint32_t missing = s->scenario.open_needs & needs;
    s->nemeses.asked |= needs;
    uint32_t first = missing & FAULT_DYNAMIC_NAMES ? NEEDS_NAMES : missing & NEEDS_DISKS ? NEEDS_DISKS : NEEDS_MEMBERS;
    if (missing & NEEDS_TWINS) first = NEEDS_TWINS;
    if (needs & NEEDS_MEMBERS && s->scenario.world.twins)
        script_fail(L, "a run with twins cannot change the membership");
    if (!missing || (first == NEEDS_MEMBERS && s->world->real_time && !would_get_spares(&s->scenario))) return;
    note_unprepared(L, first, false);
    script_fail(L, "the run must start again with %s", describe_need(first));
}

/* No field of a scenario declares these slots, so the next attempt gets no note. */
void needs_ask_pod_slots(lua_State *L, const struct fault_spec *spec) {
    struct script *s = script_of(L);
    if (!(s->scenario.open_needs & NEEDS_POD_SLOTS) || !spec->kill.deletes || !spec->kill.grace_ns ||
        !(spec->nodes & third_party_replaced_at_once(s->scenario.target->file)))
        return;
    if (!s->nemeses.unprepared.needs || s->nemeses.unprepared.is_guess)
        s->nemeses.unprepared = (struct unprepared_need){NEEDS_POD_SLOTS};
    script_fail(L, "the run must start again with slots for new pods");
}

void needs_require(lua_State *L, uint32_t needs, const char *subject) {
    struct script *s = script_of(L);
    struct error e;
    if (!s->cluster->require || s->cluster->require(s->cluster, needs, subject, &e) == 0) return;
    s->nemeses.refused = needs;
    script_fail(L, "%s", e.text);
}

static void suspect_missing_spares(lua_State *L) {
    const struct script *s = script_of(L);
    if (s->nemeses.running && would_get_spares(&s->scenario) && script_may_reveal_needs(s))
        note_unprepared(L, NEEDS_MEMBERS, true);
}

void needs_note_unknown_node(lua_State *L, lua_Integer node) {
    uint32_t nodes = script_of(L)->scenario.world.nodes;
    if (node > nodes && node <= nodes + spares_by_default(nodes)) suspect_missing_spares(L);
}

/* too_few_nodes(message): raises an error that a cluster with membership changes would not have. */
static int core_too_few_nodes(lua_State *L) {
    suspect_missing_spares(L);
    script_fail(L, "%s", luaL_checkstring(L, 1));
}

/* names_spare(slot): records that a nemesis has selected this spare slot, whether or not it has a node. */
static int core_names_spare(lua_State *L) {
    lua_Integer slot = luaL_checkinteger(L, 1);
    assert(slot >= 1 && slot <= NODES_MAX);
    script_of(L)->nemeses.spares |= 1u << (slot - 1);
    return 0;
}

/* changes_members(): announces a membership change, before it chooses its slots. */
static int core_changes_members(lua_State *L) {
    struct script *s = script_of(L);
    needs_ask(L, NEEDS_MEMBERS);
    if (s->cluster && !s->cluster->skips_changes) needs_require(L, NEEDS_MEMBERS, "this nemesis");
    return 0;
}

/* lacks_spares(): whether a membership change would start the run again with spare slots. */
static int core_lacks_spares(lua_State *L) {
    lua_pushboolean(L, would_get_spares(&script_of(L)->scenario));
    return 1;
}

const luaL_Reg needs_core[] = {{"declare", core_declare},
                               {"inherit", core_inherit},
                               {"changes_members", core_changes_members},
                               {"lacks_spares", core_lacks_spares},
                               {"names_spare", core_names_spare},
                               {"too_few_nodes", core_too_few_nodes},
                               {nullptr, nullptr}};

/* Shrinking replaces the nemeses of a scenario by one timeline, lists the operations, and sets min_ops to 1. The files
 * of earlier releases do not say what the replaced nemeses needed, but they still build them. */
static bool may_be_shrunk(const struct script *s) {
    const struct scenario *k = &s->scenario;
    return k->min_ops == 1 && (k->nemeses ? k->nemeses == 1 && s->load.needs.listed.has_timeline : k->lists_operations);
}

static void warn_of_guess(struct script *s, uint32_t guessed) {
    notes_printf(&s->nemeses.notes, NOTE_OLD_SHRUNK_FILE,
                 "this scenario looks like a shrunk file of an earlier release, so it got %s for a "
                 "nemesis that it builds but does not use; remove that nemesis to avoid this",
                 describe_need(guessed & NEEDS_MEMBERS ? NEEDS_MEMBERS : NEEDS_DISKS));
}

void needs_read(struct fields *f) {
    struct script *s = script_of(f->L);
    const struct needs *n = &s->load.needs;
    s->scenario.has_own_nemesis = n->listed.has_own_code;
    uint32_t prepared = n->listed.needs | s->load.options->revealed;
    uint32_t guessed = may_be_shrunk(s) ? n->built & (NEEDS_MEMBERS | NEEDS_DISKS) & ~prepared : 0;
    prepared |= guessed;
    if (guessed & NEEDS_MEMBERS || (guessed && s->load.options->prepares_disks)) warn_of_guess(s, guessed);

    /* Only the simulated kernel runs differently if it is ready for disk faults. The simulator then only
     * keeps every removed file, which a power loss could bring back. In a long run, those take as much memory as all
     * else, and saving that is worth the risk of a second start. */
    const struct script_options *o = s->load.options;
    bool is_long = (o->time_ns ? o->time_ns : s->scenario.time_ns) > LONG_RUN_NS;
    bool disk_faults = false, has_effect = o->prepares_disks || (o->saves_without_disks && is_long);
    fields_boolean(f, "disk_faults", &disk_faults);
    if (disk_faults || (s->scenario.has_own_nemesis && !has_effect)) prepared |= NEEDS_DISKS;

    bool name_faults = false;
    fields_boolean(f, "name_faults", &name_faults);
    if (name_faults || prepared & FAULT_DYNAMIC_NAMES) prepared |= NEEDS_NAMES;

    /* What is built counts, so that a shrunk scenario has the same slots as its original. */
    bool may_overlap = o->given_target && third_party_replaced_at_once(o->given_target->file);
    if (may_overlap) prepared |= n->built & NEEDS_POD_SLOTS;

    s->scenario.needs = prepared;
    s->scenario.certain_needs = n->listed.needs;
    s->scenario.open_needs = has_effect && !(prepared & NEEDS_DISKS) ? NEEDS_DISKS : 0;
    if (!(prepared & NEEDS_NAMES)) s->scenario.open_needs |= s->load.options->name_capabilities;
    if (may_overlap) s->scenario.open_needs |= NEEDS_POD_SLOTS & ~prepared;
}

/* The shipped and the generated scenarios have the fields that their functions need. */
bool script_may_reveal_needs(const struct script *s) {
    return s->scenario.open_needs && s->scenario.has_own_nemesis && !s->built_in;
}

const struct unprepared_need *script_unprepared_need(const struct script *s) {
    return &s->nemeses.unprepared;
}

uint32_t script_asked_needs(const struct script *s) {
    return s->nemeses.asked;
}

uint32_t script_named_spares(const struct script *s) {
    return s->nemeses.spares;
}

uint32_t script_refused_needs(const struct script *s) {
    return s->nemeses.refused;
}
