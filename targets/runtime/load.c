/* Loads a target file, checks the types of its fields, and finds out whether the system is installed. command.c,
 * operation.c and poll.c call the file's functions. */
#include "targets/runtime/internal.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/lua_bundle.h"
#include "base/lua_source.h"
#include "base/program.h"

#define BOOLEAN_OR_FUNCTION (-2) /* not a type of Lua */

static const struct field {
    const char *name;
    int type; /* a LUA_T... constant; LUA_TNONE if the code that reads the field checks the type */
    bool needed;
} fields[] = {
    {"doc", LUA_TSTRING, true},
    {"install", LUA_TTABLE, false},
    {"ports", LUA_TTABLE, false},
    {"node", LUA_TFUNCTION, true},
    {"prepare", LUA_TFUNCTION, false},
    {"setup", LUA_TFUNCTION, false},
    {"started", LUA_TFUNCTION, false},
    {"user", LUA_TBOOLEAN, false},
    {"ready", LUA_TFUNCTION, true},
    {"leader", LUA_TFUNCTION, false},
    {"leaders", LUA_TFUNCTION, false},
    {"kinds", LUA_TTABLE, false},
    {"status", LUA_TFUNCTION, false},
    {"client", LUA_TFUNCTION, false},
    {"open", LUA_TFUNCTION, true},
    {"close", LUA_TFUNCTION, false},
    {"operations", LUA_TTABLE, true},
    {"settings", LUA_TTABLE, false},
    {"failover", LUA_TNUMBER, false},
    {"compute_limit", LUA_TNUMBER, false},
    {"takes_timeouts", BOOLEAN_OR_FUNCTION, false},
    {"timeouts", LUA_TFUNCTION, false},
    {"checksums", LUA_TBOOLEAN, false},
    {"stays_down", LUA_TBOOLEAN, false},
    {"may_exit", LUA_TBOOLEAN, false},
    {"logs", LUA_TTABLE, false},
    {"sdk_in_command", LUA_TBOOLEAN, false},
    {"exact_terms", BOOLEAN_OR_FUNCTION, false},
    {"digest", LUA_TFUNCTION, false},
    {"promises", LUA_TNONE, false},
    {"transfer", LUA_TFUNCTION, false},
    {"restore", LUA_TFUNCTION, false},
    {"list_members", LUA_TFUNCTION, false},
    {"add_member", LUA_TFUNCTION, false},
    {"promote_member", LUA_TFUNCTION, false},
    {"remove_member", LUA_TFUNCTION, false},
    {"starts_before_add", LUA_TBOOLEAN, false},
    {"may_exit_joining", LUA_TBOOLEAN, false},
    {"lacks", LUA_TTABLE, false},
    {"survives_damage", LUA_TBOOLEAN, false},
    {"survives_restore", LUA_TBOOLEAN, false},
};
#define FIELDS_COUNT (sizeof fields / sizeof *fields)

/* Returns the line of `name =` in the file's text, or 1. Lua records line numbers only for functions. */
static int find_field_line(const struct third_party_target *t, const char *name) {
    const char *text = (const char *)t->text.data, *at = text;
    size_t size = strlen(name);
    for (; at && (at = strstr(at, name)); at += size) {
        const char *after = at + size + strspn(at + size, " \t");
        bool starts = at == text || !strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789.", at[-1]);
        if (starts && *after == '=' && after[1] != '=') break;
    }
    if (at && (size_t)(at - text) > lua_bundle_own_size(bytes_of(text, t->text.size))) return 1;
    int line = 1;
    for (const char *c = text; at && c < at; c++) line += *c == '\n';
    return line;
}

/* Adds `name` to the list. If the value on top of the stack is a function, also records its first line. */
static void names_add(lua_State *L, struct names *n, const char *name) {
    lua_Debug function = {.linedefined = 0};
    if (lua_isfunction(L, -1)) {
        lua_pushvalue(L, -1);
        lua_getinfo(L, ">S", &function);
        if (*function.source == '=') function.linedefined = 0; /* the line is in a required file */
    }
    n->items = xrealloc(n->items, (n->count + 1) * sizeof *n->items);
    n->items[n->count++] = (struct name){xstrdup(name), function.linedefined > 0 ? function.linedefined : 0};
}

static const struct name *names_find(const struct names *n, const char *name) {
    for (size_t i = 0; i < n->count; i++)
        if (strcmp(n->items[i].text, name) == 0) return &n->items[i];
    return NULL;
}

static int order_by_text(const void *a, const void *b) {
    return strcmp(((const struct name *)a)->text, ((const struct name *)b)->text);
}

static void names_free(struct names *n) {
    for (size_t i = 0; i < n->count; i++) free(n->items[i].text);
    free(n->items);
}

_Noreturn void raise_field_error(lua_State *L, const char *name, const char *format, const char *detail) {
    const struct third_party_target *t = state_of(L)->target;
    lua_pushfstring(L, "%s:%d: ", t->file_name, name ? find_field_line(t, name) : 1);
    lua_pushfstring(L, format, name, detail);
    lua_concat(L, 2);
    lua_error(L);
    abort();
}

/* A file is loaded several times, and node() is called at each start. Only the main thread does either. */
static bool is_new_warning(const char *name, const char *table) {
    static struct map64 printed;
    bool is_new;
    map64_put(&printed, hash_bytes(bytes_str(name), hash_bytes(bytes_str(table), 0)), &is_new);
    return is_new;
}

void warn_of_unknown_fields(lua_State *L, const char *table, const char *const *known) {
    const struct third_party_target *t = state_of(L)->target;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 2)) {
        const char *name = luaL_tolstring(L, -2, NULL), *const *at = known;
        while (*at && strcmp(*at, name) != 0) at++;
        if (*at || !is_new_warning(name, table)) continue;
        fprintf(stderr, "%s:%d: warning: harrow ignores the field '%s' of %s; the fields are", t->file_name,
                find_field_line(t, name), name, table);
        for (at = known; *at; at++) fprintf(stderr, "%s%s", at == known ? " " : at[1] ? ", " : " and ", *at);
        fputc('\n', stderr);
    }
}

static void check_operations(lua_State *L, struct third_party_target *t) {
    lua_getfield(L, -1, "operations");
    size_t count = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1), count++) {
        if (lua_type(L, -2) != LUA_TSTRING)
            raise_field_error(L, "operations", "'%s' must be a table of functions, indexed by name", NULL);
        const char *name = lua_tostring(L, -2);
        if (!lua_isfunction(L, -1))
            raise_field_error(L, name, "operation '%s' must be a function, not a %s", luaL_typename(L, -1));
        names_add(L, &t->operations, name);
    }
    if (count) qsort(t->operations.items, count, sizeof *t->operations.items, order_by_text);
    if (count == 0)
        raise_field_error(L, "operations", "'%s' is empty; it needs at least one operation, such as read", NULL);
    lua_pop(L, 1);
}

static char *copy_optional_string(lua_State *L, const char *table, const char *name) {
    char *text = NULL;
    if (lua_getfield(L, -1, table) == LUA_TTABLE) {
        int type = lua_getfield(L, -1, name);
        if (type != LUA_TNIL && type != LUA_TSTRING)
            raise_field_error(L, name, "'%s' of install must be a string, not a %s", luaL_typename(L, -1));
        if (type == LUA_TSTRING) text = xstrdup(lua_tostring(L, -1));
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
    return text;
}

static const struct field *field_find(const char *name) {
    for (size_t i = 0; i < FIELDS_COUNT; i++)
        if (strcmp(fields[i].name, name) == 0) return &fields[i];
    return NULL;
}

static uint64_t read_optional_seconds(lua_State *L, const char *name) {
    bool given = lua_getfield(L, -1, name) == LUA_TNUMBER;
    double seconds = given ? lua_tonumber(L, -1) : 0;
    if (given && !(seconds >= 0.001 && seconds <= 86400))
        raise_field_error(L, name, "'%s' must be from 0.001 to 86400 seconds", "");
    lua_pop(L, 1);
    return (uint64_t)(seconds * 1e9);
}

static const char *const optional_features[] = {"compare", "range", "grant", "failover"};

/* Returns the feature's bit for `lacks`, or 0 if a file cannot list it there. */
static uint32_t feature_bit(const char *name) {
    for (uint32_t i = 0; i < sizeof optional_features / sizeof *optional_features; i++)
        if (strcmp(optional_features[i], name) == 0) return 1u << i;
    return 0;
}

static void read_lacks(lua_State *L, struct third_party_target *t) {
    if (lua_getfield(L, -1, "lacks") == LUA_TTABLE) {
        for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 2)) {
            const char *name = luaL_tolstring(L, -1, NULL);
            if (!feature_bit(name))
                raise_field_error(L, "lacks", "'%s' can list compare, range, grant and failover, but not '%s'", name);
            t->lacks |= feature_bit(name);
        }
    }
    lua_pop(L, 1);
}

bool third_party_supports(const struct third_party_target *t, const char *feature) {
    if (t->lacks & feature_bit(feature)) return false;
    if (strcmp(feature, "failover") == 0) return true;
    if (strcmp(feature, "learners") == 0 && third_party_has(t, "promote_member")) return true;
    if (strcmp(feature, "order") == 0) return third_party_has_operation(t, "txn");
    if (feature_bit(feature) && third_party_has_operation(t, "txn")) return true;
    return third_party_has_operation(t, feature) || third_party_has(t, feature);
}

static int check_target_fields(lua_State *L) {
    struct third_party_target *t = lua_touserdata(L, 1);
    state_push_file(L);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        const char *name = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : NULL;
        const struct field *f = name ? field_find(name) : NULL;
        if (!f)
            raise_field_error(L, name,
                              name ? "there is no field '%s' in a target" : "%sall fields of a target need names", "");
        bool either = f->type == BOOLEAN_OR_FUNCTION;
        if (lua_type(L, -1) == f->type || f->type == LUA_TNONE) continue;
        if (either && (lua_isboolean(L, -1) || lua_isfunction(L, -1))) continue;
        lua_pushfstring(L, "%s, not a %s", either ? "boolean or a function" : lua_typename(L, f->type),
                        luaL_typename(L, -1));
        raise_field_error(L, name, "'%s' must be a %s", lua_tostring(L, -1));
    }
    for (size_t i = 0; i < FIELDS_COUNT; i++) {
        int type = lua_getfield(L, -1, fields[i].name);
        bool is_true = type == LUA_TBOOLEAN && lua_toboolean(L, -1);
        if (type == LUA_TFUNCTION || is_true) names_add(L, &t->fields, fields[i].name);
        lua_pop(L, 1);
        if (type == LUA_TNIL && fields[i].needed) {
            luaL_error(L, "%s: the target has no '%s' (a %s)", t->file_name, fields[i].name,
                       lua_typename(L, fields[i].type));
        }
    }
    lua_getfield(L, -1, "doc");
    t->doc = xstrdup(lua_tostring(L, -1));
    lua_pop(L, 1);
    t->failover_ns = read_optional_seconds(L, "failover");
    t->compute_limit_ns = read_optional_seconds(L, "compute_limit");
    if (lua_getfield(L, -1, "install") == LUA_TTABLE)
        warn_of_unknown_fields(L, "install", (const char *const[]){"package", "command", NULL});
    lua_pop(L, 1);
    t->package = copy_optional_string(L, "install", "package");
    t->command = copy_optional_string(L, "install", "command");
    read_lacks(L, t);
    settings_read(L, t);
    logs_read(L, t);
    kinds_read(L, t);
    members_check_fields(L, t);
    if (third_party_has(t, "leader") && third_party_has(t, "leaders"))
        raise_field_error(L, "leaders", "a target has either 'leader' or '%s', not both", NULL);
    check_operations(L, t);
    return 0;
}

/* Returns the file's folder as an absolute path, since nodes run elsewhere. It is meaningless for a shipped target. */
static char *absolute_folder_of(const char *file_name) {
    char *copy = xstrdup(file_name), *folder = dirname(copy), *absolute = realpath(folder, NULL);
    char *result = xstrdup(absolute ? absolute : folder);
    free(absolute);
    free(copy);
    return result;
}

struct third_party_target *third_party_load(const char *file_name, struct bytes text, struct error *e) {
    struct error encoding;
    if (lua_source(&text, &encoding)) {
        error_set(e, "%s %s", file_name, encoding.text);
        return NULL;
    }
    struct third_party_target *t = xcalloc(1, sizeof *t);
    t->file_name = xstrdup(file_name);
    t->folder = absolute_folder_of(file_name);
    const char *base = strrchr(file_name, '/');
    t->name = xstrdup(base ? base + 1 : file_name);
    size_t size = strlen(t->name);
    if (size > 4 && strcmp(t->name + size - 4, ".lua") == 0) t->name[size - 4] = 0;
    if (text.size) buffer_append(&t->text, text.data, text.size);
    buffer_append(&t->text, "", 1); /* a NUL for find_field_line; not part of the text */
    t->text.size--;
    struct state s = {0};
    int result = state_open(&s, t, NULL, -1, e);
    if (!result) {
        result = state_protect(&s, check_target_fields, t, e);
        state_close(&s);
    }
    if (!result) return t;
    third_party_free(t);
    return NULL;
}

void third_party_free(struct third_party_target *t) {
    if (!t) return;
    names_free(&t->fields);
    names_free(&t->operations);
    free(t->file_name);
    free(t->folder);
    free(t->name);
    free(t->doc);
    free(t->package);
    free(t->command);
    free(t->missing);
    free(t->shared);
    settings_free(t);
    log_patterns_free(t);
    for (size_t i = 0; i < THIRD_PARTY_MOMENTS_MAX; i++) free(t->moments[i].text);
    buffer_free(&t->text);
    free(t);
}

uint64_t third_party_failover_ns(const struct third_party_target *t) {
    return t->failover_ns;
}

uint64_t third_party_compute_limit_ns(const struct third_party_target *t) {
    return t->compute_limit_ns;
}

const char *third_party_name(const struct third_party_target *t) {
    return t->name;
}

const char *third_party_folder(const struct third_party_target *t) {
    return t->folder;
}

const char *third_party_doc(const struct third_party_target *t) {
    return t->doc;
}

bool third_party_has(const struct third_party_target *t, const char *field) {
    return names_find(&t->fields, field) != NULL;
}

bool third_party_has_operation(const struct third_party_target *t, const char *f) {
    return names_find(&t->operations, f) != NULL;
}

const char *third_party_operation(const struct third_party_target *t, size_t i) {
    return i < t->operations.count ? t->operations.items[i].text : NULL;
}

int names_line(const struct names *n, const char *name) {
    const struct name *found = names_find(n, name);
    return found ? found->line : 0;
}

bool third_party_may_assert(const struct third_party_target *t) {
    return !third_party_has(t, "sdk_in_command") || !t->command || program_may_contain(t->command, "ANTITHESIS_");
}

const char *third_party_program(const struct third_party_target *t) {
    return t->command;
}

const char *third_party_missing(struct third_party_target *t) {
    free(t->missing);
    t->missing = NULL;
    char *path = t->command ? program_find(t->command) : NULL;
    bool installed = !t->command || path;
    free(path);
    if (installed) return NULL;
    if (t->package)
        t->missing = xformat("needs the command %s: apt-get install %s", t->command, t->package);
    else
        t->missing = xformat("needs the command %s, which is not in PATH", t->command);
    return t->missing;
}
