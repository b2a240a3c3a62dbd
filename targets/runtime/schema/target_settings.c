/* The settings of a target file: those that it declares, the NAME=VALUE pairs that follow a target's name, and the
 * fields that can depend on them (`promises`, `exact_terms`, `takes_timeouts` and `timeouts`). */
#include "targets/runtime/internal.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "targets/image/image.h"

#define IMAGE_SETTING ":image="

bool third_party_is_setting_name(const char *text, size_t size) {
    size_t letters = 0;
    while (letters < size && (isalnum((unsigned char)text[letters]) || text[letters] == '_')) letters++;
    return size > 0 && letters == size && !isdigit((unsigned char)*text);
}

static bool accepts(const struct third_party_setting *s, const char *value) {
    for (size_t i = 0; i < s->values_count; i++)
        if (strcmp(s->values[i], value) == 0) return true;
    return s->values_count == 1;
}

static void read_value(const struct schema_reader *r, void *value) {
    if (lua_isboolean(r->L, -1)) luaL_tolstring(r->L, -1, nullptr);
    schema_read_value(r, &word_item, value);
}

#define VALUES(member) SCHEMA_LIST, SCHEMA_COUNTED_ITEMS(struct third_party_setting, member), .low = 1, .high = INFINITY

/*| @type SettingValue = string|number|boolean [target-files/target-basics]
 *| One value of a target's setting.
 *| @type SettingChoices
 *| The values of a target's setting.
 *| @option [integer] SettingValue -- the allowed values, with the default first. A single string or number is only a
 *|   default, and allows any value
 *| @option vary SettingValue[] -- other values for hunts to try. The system must keep its promises with each */
void setting_read(const struct schema_reader *r, void *setting) {
    static const struct schema_field item = {.type = SCHEMA_ANY, .read = read_value};
    static const struct schema_field fields[] = {{"vary", VALUES(varied), .item = &item}, {}};
    static const struct schema_field values = {nullptr, VALUES(values), .item = &item, .fields = fields};
    static char *booleans[] = {"true", "false", "true"};
    struct third_party_setting *s = setting;
    const char *name = s->name;
    if (!third_party_is_setting_name(name, strlen(name)))
        schema_fail(r, r->field, "the name of a setting can only contain letters, digits and _");
    if (lua_isstring(r->L, -1) || lua_isboolean(r->L, -1)) {
        lua_newtable(r->L);
        lua_pushvalue(r->L, -2);
        lua_rawseti(r->L, -2, 1);
    }
    if (!lua_istable(r->L, -1))
        schema_fail(r, name, "setting '%s' must be its default, or a list of values with the default first, not a %s",
                    name, luaL_typename(r->L, -1));
    schema_read_value(r, &values, setting);
    s->is_boolean = lua_rawgeti(r->L, -1, 1) == LUA_TBOOLEAN;
    if (s->is_boolean && s->values_count == 1) {
        s->values = booleans + !lua_toboolean(r->L, -1);
        s->values_count = 2;
    }
    for (size_t i = 0; i < s->varied_count; i++)
        if (!accepts(s, s->varied[i]) || strchr(s->varied[i], ':'))
            schema_fail(r, name, "setting '%s' cannot be \"%s\", which its `vary` lists", name, s->varied[i]);
}

/* Whether `typed` is `name` with one letter added, dropped or changed, or with two neighbours swapped. Words that begin
 * differently, such as sort and port, are taken to be different words. */
static bool is_typo_of(const char *typed, const char *name) {
    if (*typed != *name || strcmp(typed, name) == 0) return false;
    while (*typed == *name) typed++, name++;
    if ((*typed && strcmp(typed + 1, name) == 0) || (*name && strcmp(typed, name + 1) == 0)) return true;
    if (!*typed || !*name) return false;
    size_t wrong = typed[0] == name[1] && typed[1] == name[0] ? 2 : 1;
    return strcmp(typed + wrong, name + wrong) == 0;
}

/* The __index of cluster.settings. Code that several files share may ask for a setting that this one lacks, so only a
 * name that resembles a declared one gets a warning. */
static int warn_of_misspelt_setting(lua_State *L) {
    const struct third_party_target *t = state_of(L)->target;
    if (lua_type(L, 2) != LUA_TSTRING) return 0;
    const char *name = lua_tostring(L, 2), *nearest = nullptr;
    for (size_t i = 0; i < t->settings_count; i++)
        if (is_typo_of(name, t->settings[i].name)) nearest = t->settings[i].name;
    if (!nearest) return 0;
    const char *text = lua_pushfstring(L, "there is no setting '%s', so it is nil; did you mean '%s'?", name, nearest);
    luaL_where(L, 1);
    target_warn(L, lua_tostring(L, -1), text);
    return 0;
}

static const struct third_party_setting *find_setting(const struct third_party_target *t, const char *name,
                                                      size_t size) {
    for (size_t i = 0; i < t->settings_count; i++) {
        const struct third_party_setting *s = &t->settings[i];
        if (strlen(s->name) == size && memcmp(s->name, name, size) == 0) return s;
    }
    return nullptr;
}

/*| @type TargetSettings = table<string, any>
 *| The value of each declared setting. It is a boolean if the default is a boolean, and otherwise a string. */
void settings_push(lua_State *L, const char *const *settings) {
    lua_newtable(L);
    for (const char *const *at = settings; at && at[0] && at[1]; at += 2) {
        const struct third_party_setting *s = find_setting(state_of(L)->target, at[0], strlen(at[0]));
        if (s && s->is_boolean && (strcmp(at[1], "true") == 0 || strcmp(at[1], "false") == 0))
            lua_pushboolean(L, *at[1] == 't');
        else
            lua_pushstring(L, at[1]);
        lua_setfield(L, -2, at[0]);
    }
    lua_newtable(L);
    lua_pushcfunction(L, warn_of_misspelt_setting);
    lua_setfield(L, -2, "__index");
    lua_setmetatable(L, -2);
}

const struct third_party_setting *third_party_settings_all(const struct third_party_target *t, size_t *count) {
    *count = t->settings_count;
    return t->settings;
}

/* Returns whether NAME= follows the colon. Any other colon is part of the target's path. */
static bool begins_setting(const char *colon) {
    const char *equals = strchr(colon, '=');
    return equals && third_party_is_setting_name(colon + 1, (size_t)(equals - colon - 1));
}

size_t third_party_name_size(const char *spec) {
    const char *colon = strchr(spec, ':');
    while (colon && !begins_setting(colon)) colon = strchr(colon + 1, ':');
    return colon ? (size_t)(colon - spec) : strlen(spec);
}

static int unknown_setting_error(const struct third_party_target *t, const char *name, size_t size, struct error *e) {
    if (t->settings_count == 0)
        return error_set(e, "%s has no settings, so %.*s cannot be set", t->name, (int)size, name);
    struct buffer names = {};
    for (size_t i = 0; i < t->settings_count; i++) buffer_printf(&names, "%s%s", i ? ", " : "", t->settings[i].name);
    error_set(e, "%s has no setting %.*s; its settings are %s", t->name, (int)size, name, (const char *)names.data);
    buffer_free(&names);
    return -1;
}

static int check_setting_value(const struct third_party_target *t, const struct third_party_setting *s,
                               const char *value, struct error *e) {
    if (accepts(s, value)) return 0;
    struct buffer values = {};
    for (size_t i = 0; i < s->values_count; i++) buffer_printf(&values, "%s%s", i ? ", " : "", s->values[i]);
    error_set(e, "%s of %s cannot be \"%s\"; it is one of %s", s->name, t->name, value, (const char *)values.data);
    buffer_free(&values);
    return -1;
}

/* Parses one NAME=VALUE of `size` bytes, and stores the value in `settings`. */
static int parse_setting(const struct third_party_target *t, const char *text, size_t size, char **settings,
                         struct error *e) {
    const char *equals = memchr(text, '=', size);
    size_t name_size = equals ? (size_t)(equals - text) : size;
    const struct third_party_setting *s = find_setting(t, text, name_size);
    if (!equals) return error_set(e, "\"%.*s\" is not a setting; write NAME=VALUE", (int)size, text);
    if (!s) return unknown_setting_error(t, text, name_size, e);
    size_t at = 2 * (size_t)(s - t->settings) + 1;
    free(settings[at]);
    settings[at] = xformat("%.*s", (int)(size - name_size - 1), equals + 1);
    return check_setting_value(t, s, settings[at], e);
}

/* Every target has the setting `image`, unless it has services or gives that name another meaning. Its value may have
 * colons. */
static bool sets_image(const struct third_party_target *t, const char *colon) {
    return !t->services.count && strncmp(colon, IMAGE_SETTING, strlen(IMAGE_SETTING)) == 0 &&
           !find_setting(t, "image", strlen("image"));
}

char *third_party_image(const struct third_party_target *t, const char *spec) {
    const char *last = nullptr;
    for (const char *at = spec + third_party_name_size(spec); *at; at += 1 + third_party_name_size(at + 1))
        if (sets_image(t, at)) last = at + strlen(IMAGE_SETTING);
    if (last) return xformat("%.*s", (int)third_party_name_size(last), last);
    if (!t->image) return nullptr;
    return *t->image == '/' || !image_is_path(t->folder, t->image) ? xstrdup(t->image)
                                                                   : xformat("%s/%s", t->folder, t->image);
}

char **third_party_settings(const struct third_party_target *t, const char *spec, struct error *e) {
    char **settings = xcalloc(2 * t->settings_count + 1, sizeof *settings);
    for (size_t i = 0; i < t->settings_count; i++) {
        settings[2 * i] = xstrdup(t->settings[i].name);
        settings[2 * i + 1] = xstrdup(t->settings[i].values[0]);
    }
    for (const char *at = spec + third_party_name_size(spec); *at;) {
        size_t size = sets_image(t, at) ? third_party_name_size(at + 1) : strcspn(at + 1, ":");
        if (!sets_image(t, at) && parse_setting(t, at + 1, size, settings, e)) {
            third_party_settings_free(settings);
            return nullptr;
        }
        at += 1 + size;
    }
    return settings;
}

void third_party_settings_free(char **settings) {
    for (char **at = settings; at && *at; at++) free(*at);
    free(settings);
}

int push_for_settings(lua_State *L, const char *field) {
    state_push_file(L);
    if (lua_getfield(L, -1, field) == LUA_TFUNCTION) {
        state_push_cluster(L);
        lua_getfield(L, -1, "settings");
        lua_remove(L, -2);
        lua_call(L, 1, 1);
    }
    return lua_type(L, -1);
}

static void read_model(const struct schema_reader *r, void *promises) {
    struct third_party_promises *out = promises;
    int size = snprintf(out->transactions, sizeof out->transactions, "%s", lua_tostring(r->L, -1));
    if (size == 0 || size >= (int)sizeof out->transactions)
        schema_fail(r, r->field, "transactions must name a consistency model, such as \"serializable\"");
}

/*| @type Promises [target-files/guarantees]
 *| What a system guarantees.
 *| @option reads "linearizable"|"stale" = "linearizable" -- with `"stale"`, a read or a read-only transaction may
 *|   return an earlier state. The final reads of a run may be 1 s old
 *| @option transactions string = strict serializability -- the [consistency model](models.md#transactions) for the
 *|   `list-append` and `rw-register` checks, such as `"snapshot-isolation"`
 *| @option byzantine integer = 0 -- how many [Byzantine nodes](../guides/byzantine.md) it tolerates. Hunts give at most
 *|   this many nodes a twin
 *| @option catches_up boolean = false -- its replicas catch up without a further write. One that stays behind in the
 *|   [idle cluster](checks.md#the-idle-cluster) then fails `recovers`, instead of getting a note
 *| @option rotates_leader boolean = false -- a healthy cluster keeps holding elections by design, so they do not fail
 *|   `recovers` */
static const char *const read_promise_names[] = {"linearizable", "stale", nullptr};
static const struct schema_field promise_fields[] = {
    {"reads", SCHEMA_CHOICE, SCHEMA_AT(struct third_party_promises, stale_reads), .choices = read_promise_names},
    {"transactions", SCHEMA_STRING, .read = read_model},
    {"byzantine", SCHEMA_INTEGER, SCHEMA_AT(struct third_party_promises, byzantine), .high = NODES_MAX},
    {"catches_up", SCHEMA_BOOLEAN, SCHEMA_AT(struct third_party_promises, catches_up)},
    {"rotates_leader", SCHEMA_BOOLEAN, SCHEMA_AT(struct third_party_promises, rotates_leader)},
    {},
};

static uint32_t rules_named(const struct schema_reader *r, const char *name) {
    const char *names[2 + LOG_RULES] = {"raft", "paxos"};
    for (size_t i = 0; i < LOG_RULES; i++) names[2 + i] = log_rules[i].name;
    if (!log_rules_named(name))
        schema_fail(r, nullptr, "there is no rule '%s'; write one of %s", name, join_names(r->L, names, 2 + LOG_RULES));
    return log_rules_named(name);
}

/* `rules` is a name or a list of names. A name after a minus sign leaves rules out, wherever it stands. */
static uint32_t read_log_rules(lua_State *L) {
    uint32_t named = 0, left_out = 0;
    push_for_settings(L, "exact_terms");
    if (lua_toboolean(L, -1)) named = EXACT_TERMS_RULES;

    int type = push_for_settings(L, "rules"), list = lua_gettop(L);
    struct schema_reader r = result_reader(L, "rules");
    if (type == LUA_TSTRING) return named | rules_named(&r, lua_tostring(L, list));
    if (!lua_toboolean(L, list)) return named;
    if (type != LUA_TTABLE || !lua_list_is_whole(L, list, lua_rawlen(L, list), nullptr))
        schema_fail(&r, nullptr, "write a name or a list of names, such as { \"raft\", \"-one_vote\" }");
    for (lua_Integer i = 1; lua_rawgeti(L, list, i) != LUA_TNIL; i++, lua_settop(L, list)) {
        const char *name = luaL_tolstring(L, -1, nullptr);
        *(*name == '-' ? &left_out : &named) |= rules_named(&r, name + (*name == '-'));
    }
    if (left_out && !named) schema_fail(&r, nullptr, "the list only leaves rules out; add \"raft\" or \"paxos\"");
    return named & ~left_out;
}

static int read_promises(lua_State *L) {
    struct third_party_promises *out = lua_touserdata(L, 1);
    uint32_t rules = read_log_rules(L);
    for (int size = 1; size <= NODES_MAX; size++, out++) {
        *out = (struct third_party_promises){.log_rules = rules};
        lua_settop(L, 0);
        state_push_cluster(L);
        state_push_file(L);
        if (lua_getfield(L, 2, "promises") == LUA_TNIL) continue;
        if (lua_isfunction(L, -1)) {
            lua_getfield(L, 1, "settings");
            lua_pushinteger(L, size);
            lua_call(L, 2, 1);
        }
        struct schema_reader r = result_reader(L, "promises");
        r.name = "the promises";
        schema_read(&r, promise_fields, out);
    }
    return 0;
}

int third_party_promises(const struct third_party_target *t, const char *const *settings,
                         struct third_party_promises *out, struct error *e) {
    return state_run(t, &(struct third_party_cluster){.settings = settings}, NO_IO_WHILE_LOADING, read_promises, out,
                     e);
}

static int read_changed_timeouts(lua_State *L) {
    struct third_party_changed_timeouts *out = lua_touserdata(L, 1);
    state_push_call(L, "takes_timeouts");
    if (!lua_isfunction(L, -2)) return 0;
    lua_call(L, 1, 2);
    for (int i = -2; i < 0; i++)
        if (lua_toboolean(L, i) && lua_type(L, i) != LUA_TSTRING)
            luaL_error(L, "%s: takes_timeouts must return two reasons, each a string or nil",
                       state_of(L)->target->file_name);
    if (lua_toboolean(L, -2)) snprintf(out->election_timeout, sizeof out->election_timeout, "%s", lua_tostring(L, -2));
    if (lua_toboolean(L, -1)) snprintf(out->heartbeat, sizeof out->heartbeat, "%s", lua_tostring(L, -1));
    return 0;
}

static int read_timeouts(lua_State *L) {
    double *seconds = lua_touserdata(L, 1);
    state_push_call(L, "timeouts");
    if (!lua_isfunction(L, -2)) return 0;
    lua_call(L, 1, 2);
    for (int i = 0; i < 2; i++) seconds[i] = lua_tonumber(L, i - 2);
    return 0;
}

static int read_with_timeouts(const struct third_party_target *t, const char *spec, uint64_t election_timeout_ns,
                              uint64_t heartbeat_ns, lua_CFunction read, void *out, struct error *e) {
    char **settings = third_party_settings(t, spec, e);
    struct third_party_cluster cluster = {.settings = (const char *const *)settings,
                                          .election_timeout_ns = election_timeout_ns,
                                          .heartbeat_ns = heartbeat_ns};
    int failed = !settings || state_run(t, &cluster, NO_IO_WHILE_LOADING, read, out, e);
    third_party_settings_free(settings);
    return failed ? -1 : 0;
}

int third_party_changed_timeouts(const struct third_party_target *t, const char *spec, uint64_t election_timeout_ns,
                                 uint64_t heartbeat_ns, struct third_party_changed_timeouts *out, struct error *e) {
    *out = (struct third_party_changed_timeouts){};
    return read_with_timeouts(t, spec, election_timeout_ns, heartbeat_ns, read_changed_timeouts, out, e);
}

int third_party_timeouts(const struct third_party_target *t, const char *spec, uint64_t election_timeout_ns,
                         uint64_t heartbeat_ns, double seconds[2], struct error *e) {
    return read_with_timeouts(t, spec, election_timeout_ns, heartbeat_ns, read_timeouts, seconds, e);
}
