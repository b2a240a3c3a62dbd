/* Reads a Lua table field by field. The caller asks for each field with its type and range, and any other field is an
 * error. Messages name the line of the constructor's call; for the scenario's table, they name the field's line. */
#include "harness/script/sandbox/sandbox.h"

#include <stdio.h>
#include <stdlib.h>

const char *join_names(lua_State *L, const char *const *names, size_t count) {
    luaL_Buffer all;
    luaL_buffinit(L, &all);
    for (size_t i = 0; i < count; i++) {
        if (i) luaL_addstring(&all, ", ");
        luaL_addstring(&all, names[i]);
    }
    luaL_pushresult(&all);
    return lua_tostring(L, -1);
}

struct fields fields_of(lua_State *L, int at, const char *what) {
    return (struct fields){.L = L, .table = lua_absindex(L, at), .what = what};
}

struct fields fields_within(const struct fields *f, const char *outer, const char *what) {
    return (struct fields){.L = f->L,
                           .table = lua_gettop(f->L),
                           .what = what,
                           .outer = f->in_scenario && !f->outer ? outer : NULL,
                           .in_scenario = f->in_scenario};
}

_Noreturn void fields_fail(const struct fields *f, const char *field, const char *format, ...) {
    char text[400];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (!f->in_scenario) script_fail(f->L, "%s: %s", f->what, text);
    uint32_t line = source_field_line(script_of(f->L)->text, f->outer, field);
    if (!line && f->outer) line = source_field_line(script_of(f->L)->text, NULL, f->outer);
    script_fail_at(f->L, line, "%s: %s", f->what, text);
}

static void grow_known_fields(struct fields *f) {
    f->known_capacity = f->known_capacity ? 2 * f->known_capacity : 32;
    const char **larger = arena_alloc(&script_of(f->L)->arena, f->known_capacity * sizeof *larger);
    if (f->known_count) memcpy(larger, f->known, f->known_count * sizeof *larger);
    f->known = larger;
}

static uint64_t bloom_filter_bit(const char *field) {
    return UINT64_C(1) << (*field ? (field[0] * 11 + field[1]) & 63 : 0);
}

void fields_scan(struct fields *f) {
    f->absent = UINT64_MAX;
    for (lua_pushnil(f->L); lua_next(f->L, f->table); lua_pop(f->L, 1), f->unread++)
        if (lua_type(f->L, -2) == LUA_TSTRING) f->absent &= ~bloom_filter_bit(lua_tostring(f->L, -2));
}

bool fields_any(struct fields *f, const char *field) {
    if (f->known_count == f->known_capacity) grow_known_fields(f);
    f->known[f->known_count++] = field;
    if (f->absent & bloom_filter_bit(field)) return false;
    lua_pushstring(f->L, field);
    if (lua_rawget(f->L, f->table) == LUA_TNIL) {
        lua_pop(f->L, 1);
        return false;
    }
    f->unread--;
    return true;
}

/* Describes the wrongly typed value on top. For a string such as "5", "true" or "5ms", adds what to write instead. */
static const char *describe_with_hint(const struct fields *f) {
    const char *text = lua_type(f->L, -1) == LUA_TSTRING ? lua_tostring(f->L, -1) : "",
               *shown = describe_value(f->L, -1);
    char *unit, number[32];
    double value = strtod(text, &unit);
    if ((unit > text && !*unit) || strcmp(text, "true") == 0 || strcmp(text, "false") == 0)
        return lua_pushfstring(f->L, "%s; write %s without quotes", shown, text);
    if (unit == text) return shown;
    unit += *unit == ' ';
    double factor = strcmp(unit, "ms") == 0 ? 0.001 : strcmp(unit, "s") == 0 ? 1 : strcmp(unit, "m") == 0 ? 60 : 0;
    snprintf(number, sizeof number, "%g", value * factor);
    return factor > 0 ? lua_pushfstring(f->L, "%s; write %s", shown, number) : shown;
}

bool fields_integer(struct fields *f, const char *field, int64_t low, int64_t high, int64_t *out) {
    if (!fields_any(f, field)) return false;
    int is_integer;
    lua_Integer value = lua_type(f->L, -1) == LUA_TNUMBER ? lua_tointegerx(f->L, -1, &is_integer) : (is_integer = 0);
    if (!is_integer) fields_fail(f, field, "%s must be a whole number, not %s", field, describe_with_hint(f));
    if (value < low || value > high) {
        fields_fail(f, field, "%s = %lld is out of range; it must be from %lld to %lld", field, (long long)value,
                    (long long)low, (long long)high);
    }
    *out = value;
    lua_pop(f->L, 1);
    return true;
}

bool fields_count(struct fields *f, const char *field, uint32_t low, uint32_t high, uint32_t *out) {
    int64_t count;
    if (!fields_integer(f, field, low, high, &count)) return false;
    *out = (uint32_t)count;
    return true;
}

static bool read_number(struct fields *f, const char *field, const char *what, double low, double high, double *out) {
    if (!fields_any(f, field)) return false;
    if (lua_type(f->L, -1) != LUA_TNUMBER)
        fields_fail(f, field, "%s must be %s, not %s", field, what, describe_with_hint(f));
    double value = lua_tonumber(f->L, -1);
    if (high == 1 && value >= 5 && value <= 100)
        fields_fail(f, field, "%s = %g is out of range; it must be from %g to 1; for %g %%, write %g", field, value,
                    low, value, value / 100);
    if (high == 3600 && value > high && value <= 1000 * high)
        fields_fail(f, field, "%s = %g is out of range; it must be from %g to %g seconds; for milliseconds, write %g",
                    field, value, low, high, value / 1000);
    if (!(value >= low && value <= high)) {
        fields_fail(f, field, "%s = %s is out of range; it must be from %.14g to %.14g", field, text_of(f->L, -1), low,
                    high);
    }
    *out = value;
    lua_pop(f->L, 1);
    return true;
}

bool fields_number(struct fields *f, const char *field, double low, double high, double *out) {
    return read_number(f, field, "a number", low, high, out);
}

bool fields_seconds(struct fields *f, const char *field, double low, double high, uint64_t *out_ns) {
    double seconds;
    int64_t ns;
    if (!read_number(f, field, "a number of seconds", low, high, &seconds)) return false;
    if (!seconds_to_ns(seconds, 0, &ns)) fields_fail(f, field, "%s is out of range", field);
    *out_ns = (uint64_t)ns;
    return true;
}

#define LIST_SECONDS_MAX 3600.0

uint64_t fields_list_seconds(const struct fields *f, const char *field, int at, lua_Integer i) {
    int64_t ns = 0;
    lua_rawgeti(f->L, at, i);
    if (lua_type(f->L, -1) != LUA_TNUMBER || !seconds_to_ns(lua_tonumber(f->L, -1), 0, &ns) ||
        ns > (int64_t)(LIST_SECONDS_MAX * 1e9)) {
        fields_fail(f, field, "%s: element %lld must be a number of seconds, not %s", field, (long long)i,
                    text_of(f->L, -1));
    }
    lua_pop(f->L, 1);
    return (uint64_t)ns;
}

bool fields_boolean(struct fields *f, const char *field, bool *out) {
    if (!fields_any(f, field)) return false;
    if (!lua_isboolean(f->L, -1)) {
        fields_fail(f, field, "%s must be true or false, not %s", field, describe_with_hint(f));
    }
    *out = lua_toboolean(f->L, -1);
    lua_pop(f->L, 1);
    return true;
}

bool fields_string(struct fields *f, const char *field, const char **out) {
    if (!fields_any(f, field)) return false;
    if (lua_type(f->L, -1) != LUA_TSTRING) {
        fields_fail(f, field, "%s must be a string, not %s", field, describe_value(f->L, -1));
    }
    *out = script_keep(script_of(f->L), lua_tostring(f->L, -1));
    lua_pop(f->L, 1);
    return true;
}

bool fields_choice(struct fields *f, const char *field, const char *const *options, size_t count, size_t *out) {
    const char *text;
    if (!fields_string(f, field, &text)) return false;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(text, options[i]) == 0) {
            *out = i;
            return true;
        }
    }
    char list[200] = "";
    for (size_t i = 0; i < count; i++) {
        size_t used = strlen(list);
        snprintf(list + used, sizeof list - used, "%s\"%s\"", i == 0 ? "" : i + 1 == count ? " or " : ", ", options[i]);
    }
    fields_fail(f, field, "%s must be %s, not \"%s\"", field, list, text);
}

bool fields_table(struct fields *f, const char *field) {
    if (!fields_any(f, field)) return false;
    if (!lua_istable(f->L, -1)) {
        fields_fail(f, field, "%s must be a table, not %s", field, describe_value(f->L, -1));
    }
    return true;
}

/* Whether the key at `at` is a field that was asked for. */
static bool is_known_field(const struct fields *f, int at) {
    if (lua_type(f->L, at) != LUA_TSTRING) return false;
    const char *field = lua_tostring(f->L, at);
    for (size_t k = 0; k < f->known_count; k++)
        if (strcmp(f->known[k], field) == 0) return true;
    return false;
}

void fields_end(struct fields *f) {
    lua_State *L = f->L;
    if (f->absent && f->unread == 0) return;
    bool expected = true;
    for (lua_pushnil(L); lua_next(L, f->table); lua_pop(L, 1)) expected &= is_known_field(f, -2);
    if (expected) return;
    order_keys(L, f->table); /* sorted, so that the error always names the same field */
    for (lua_Integer i = 1; lua_rawgeti(L, -1, i), is_known_field(f, -1); i++) lua_pop(L, 1);
    if (lua_type(L, -1) != LUA_TSTRING)
        fields_fail(f, "", "every field needs a name, as in { %s = ... }; element %s has none",
                    f->known_count ? f->known[0] : "NAME", text_of(L, -1));
    const char *field = lua_tostring(L, -1), *nearest = nearest_name(field, f->known, f->known_count);
    if (nearest) fields_fail(f, field, "unknown field '%s'; did you mean '%s'?", field, nearest);
    fields_fail(f, field, "unknown field '%s'; the fields are: %s", field, join_names(L, f->known, f->known_count));
}

struct fields fields_of_argument(lua_State *L, const char *what, const char *example) {
    lua_settop(L, 1);
    if (lua_isnil(L, 1)) {
        lua_newtable(L);
        lua_replace(L, 1);
    }
    if (!lua_istable(L, 1))
        script_fail(L, "%s expects a table with named fields, as in %s, not %s", what, example, describe_value(L, 1));
    return fields_of(L, 1, what);
}

lua_Integer fields_list_length(const struct fields *f, const char *field, const char *example) {
    lua_Integer keys = order_keys(f->L, -1);
    for (lua_Integer i = 1; i <= keys; i++) {
        lua_rawgeti(f->L, -1, i);
        if (lua_type(f->L, -1) == LUA_TSTRING)
            fields_fail(f, field, "%s is a list, but also has a field '%s'; write %s = %s", field,
                        lua_tostring(f->L, -1), field, example);
        lua_pop(f->L, 1);
    }
    lua_pop(f->L, 1);
    return luaL_len(f->L, -1);
}
