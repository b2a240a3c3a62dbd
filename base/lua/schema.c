/* Reads Lua tables into structs; see the header. */
#include "base/lua/schema.h"

#include <lauxlib.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/lua/inherit.h"

#define PATH_BYTES 128 /* of a name such as "programs[2].argv" in a message; a longer one is cut */
#define STACK_SLOTS 12 /* that one level of nesting uses at most */

static const char *const type_names[] = {
    [SCHEMA_ANY] = "a value",
    [SCHEMA_BOOLEAN] = "true or false",
    [SCHEMA_INTEGER] = "a whole number",
    [SCHEMA_NUMBER] = "a number",
    [SCHEMA_SECONDS] = "a number of seconds",
    [SCHEMA_STRING] = "a string",
    [SCHEMA_TEXT] = "a string",
    [SCHEMA_CHOICE] = "a string",
    [SCHEMA_FUNCTION] = "a function",
    [SCHEMA_TABLE] = "a table",
    [SCHEMA_LIST] = "a list",
    [SCHEMA_MAP] = "a table indexed by name",
};

static void report(const struct schema_reader *r, const char *field, const char *text) {
    r->report(r, field, r->what ? lua_pushfstring(r->L, "%s: %s", r->what, text) : text, true);
}

_Noreturn void schema_fail(const struct schema_reader *r, const char *field, const char *format, ...) {
    struct error e;
    va_list args;
    va_start(args, format);
    vsnprintf(e.text, sizeof e.text, format, args);
    va_end(args);
    report(r, field, e.text);
    abort();
}

/* Describes the value on top of the stack. May push the text. */
static const char *describe(const struct schema_reader *r) {
    lua_State *L = r->L;
    char shown[41];
    if (r->describe) return r->describe(L, -1);
    if (lua_isnil(L, -1)) return "nothing";
    if (lua_isboolean(L, -1) || lua_type(L, -1) == LUA_TNUMBER) return luaL_tolstring(L, -1, nullptr);
    if (!lua_isstring(L, -1)) return lua_pushfstring(L, "a %s", luaL_typename(L, -1));
    snprintf(shown, sizeof shown, "%s", lua_tostring(L, -1));
    return lua_pushfstring(L, "the string \"%s\"", shown);
}

/* The same where a number or a boolean belongs. For a string such as "5", "true" or "5ms", adds what to write. */
static const char *describe_with_hint(const struct schema_reader *r) {
    const char *text = lua_type(r->L, -1) == LUA_TSTRING ? lua_tostring(r->L, -1) : "", *shown = describe(r);
    char *unit, number[32];
    double value = strtod(text, &unit);
    if (!isfinite(value)) return shown;
    if ((unit > text && !*unit) || strcmp(text, "true") == 0 || strcmp(text, "false") == 0)
        return lua_pushfstring(r->L, "%s; write %s without quotes", shown, text);
    if (unit == text) return shown;
    unit += *unit == ' ';
    double factor = strcmp(unit, "ms") == 0 ? 0.001 : strcmp(unit, "s") == 0 ? 1 : strcmp(unit, "m") == 0 ? 60 : 0;
    snprintf(number, sizeof number, "%g", value * factor);
    return factor > 0 ? lua_pushfstring(r->L, "%s; write %s", shown, number) : shown;
}

static bool has_type(lua_State *L, enum schema_type type) {
    int actual = lua_type(L, -1), whole = 0;
    switch (type) {
    case SCHEMA_ANY: return true;
    case SCHEMA_BOOLEAN: return actual == LUA_TBOOLEAN;
    case SCHEMA_INTEGER: lua_tointegerx(L, -1, &whole); return whole && actual == LUA_TNUMBER;
    case SCHEMA_NUMBER:
    case SCHEMA_SECONDS: return actual == LUA_TNUMBER;
    case SCHEMA_STRING:
    case SCHEMA_CHOICE: return actual == LUA_TSTRING;
    case SCHEMA_TEXT: return lua_isstring(L, -1);
    case SCHEMA_FUNCTION: return actual == LUA_TFUNCTION;
    default: return actual == LUA_TTABLE;
    }
}

static void check_type(const struct schema_reader *r, enum schema_type type, bool or_function) {
    if (has_type(r->L, type)) return;
    bool is_unquoted = type >= SCHEMA_BOOLEAN && type <= SCHEMA_SECONDS;
    schema_fail(r, r->field, "%s must be %s%s, not %s", r->name, type_names[type], or_function ? " or a function" : "",
                is_unquoted ? describe_with_hint(r) : describe(r));
}

static bool is_in_range(const struct schema_field *row, double value) {
    return (row->low == 0 && row->high == 0) || (value >= row->low && value <= row->high);
}

static double read_number(const struct schema_reader *r, const struct schema_field *row) {
    double value = lua_tonumber(r->L, -1);
    if (is_in_range(row, value)) return value;
    if (row->type != SCHEMA_INTEGER && row->high == 1 && value >= 5 && value <= 100)
        schema_fail(r, r->field, "%s = %g is out of range; it must be from %g to 1; for %g %%, write %g", r->name,
                    value, row->low, value, value / 100);
    if (row->type != SCHEMA_INTEGER && row->high == 3600 && value > row->high && value <= 1000 * row->high)
        schema_fail(r, r->field,
                    "%s = %g is out of range; it must be from %g to %g seconds; for milliseconds, write %g", r->name,
                    value, row->low, row->high, value / 1000);
    schema_fail(r, r->field, "%s = %s is out of range; it must be from %.14g to %.14g", r->name, describe(r), row->low,
                row->high);
}

static struct bytes read_text(const struct schema_reader *r) {
    size_t size;
    lua_pushvalue(r->L, -1); /* lua_tolstring converts a number in place */
    const char *text = lua_tolstring(r->L, -1, &size);
    return bytes_of(arena_copy(r->memory, text, size + 1), size);
}

const char *did_you_mean(lua_State *L, const char *typed, const char *const *names, size_t count) {
    const char *nearest = nearest_name(typed, names, count);
    return nearest ? lua_pushfstring(L, "; did you mean '%s'?", nearest) : "";
}

static int64_t read_choice(const struct schema_reader *r, const char *const *choices) {
    const char *text = lua_tostring(r->L, -1);
    size_t count = 0;
    for (; choices[count]; count++)
        if (strcmp(choices[count], text) == 0) return (int64_t)count;
    const char *hint = did_you_mean(r->L, text, choices, count);
    lua_pushliteral(r->L, "");
    for (size_t i = 0; choices[i]; i++, lua_concat(r->L, 2))
        lua_pushfstring(r->L, "%s\"%s\"", i == 0 ? "" : choices[i + 1] ? ", " : " or ", choices[i]);
    schema_fail(r, r->field, "%s must be %s, not \"%s\"%s", r->name, lua_tostring(r->L, -1), text, hint);
}

/* Returns the sorted keys of the table that are strings; the table owns them. Also counts all keys. */
static const char **sorted_names(const struct schema_reader *r, size_t *names_count, size_t *keys_count) {
    lua_State *L = r->L;
    *names_count = *keys_count = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) ++*keys_count;
    const char **names = arena_alloc(r->memory, (*keys_count + 1) * sizeof *names);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1))
        if (lua_type(L, -2) == LUA_TSTRING) names[(*names_count)++] = lua_tostring(L, -2);
    qsort(names, *names_count, sizeof *names, order_strings);
    return names;
}

/* Returns the index of the row with this name, or of the one without a name that ends the schema. */
static size_t find_row(const struct schema_field *fields, const char *name) {
    size_t i = 0;
    while (fields[i].name && (*fields[i].name != *name || strcmp(fields[i].name, name) != 0)) i++;
    return i;
}

static size_t count_rows(const struct schema_field *fields) {
    size_t count = 0;
    while (fields[count].name) count++;
    return count;
}

const char *join_names(lua_State *L, const char *const *names, size_t count) {
    lua_pushliteral(L, "");
    for (size_t i = 0; i < count; i++, lua_concat(L, 2)) lua_pushfstring(L, "%s%s", i ? ", " : "", names[i]);
    return lua_tostring(L, -1);
}

void schema_report_unknown(const struct schema_reader *r, const char *name, const char *const *known, size_t count) {
    const char *nearest = nearest_name(name, known, count);
    const char *hint = nearest ? lua_pushfstring(r->L, "did you mean '%s'?", nearest)
                               : lua_pushfstring(r->L, "the fields are: %s", join_names(r->L, known, count));
    report(r, name, lua_pushfstring(r->L, "unknown field '%s'; %s", name, hint));
}

static void report_unknown_keys(const struct schema_reader *r, const struct schema_field *fields, size_t items_count) {
    int table = lua_gettop(r->L);
    size_t names_count, keys_count, known_count = count_rows(fields);
    const char **names = sorted_names(r, &names_count, &keys_count), *known[known_count + 1];
    for (size_t i = 0; i < known_count; i++) known[i] = fields[i].name;
    for (size_t i = 0; i < names_count; i++, lua_settop(r->L, table))
        if (find_row(fields, names[i]) == known_count) schema_report_unknown(r, names[i], known, known_count);
    if (keys_count > names_count + items_count)
        schema_fail(r, nullptr, "every field needs a name, as in { %s = ... }", fields->name);
    lua_settop(r->L, table);
}

/* Most fields are absent from most tables, so one pass over the keys finds the rows that are worth a lookup. */
static void read_fields(const struct schema_reader *r, const struct schema_field *fields, size_t items_count,
                        void *out) {
    lua_State *L = r->L;
    size_t count = count_rows(fields), others = 0;
    bool present[count + 1] = {};
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        size_t row = lua_type(L, -2) == LUA_TSTRING ? find_row(fields, lua_tostring(L, -2)) : count;
        present[row] = true;
        others += row == count;
    }
    if (others > items_count) report_unknown_keys(r, fields, items_count);
    if (lua_getmetatable(L, -1)) { /* the table may inherit any field */
        memset(present, true, sizeof present);
        lua_pop(L, 1);
    }
    struct schema_path key = {r->path};
    struct schema_reader inner = *r;
    inner.path = &key;
    for (size_t i = 0; i < count; i++) {
        if (!present[i] && !fields[i].required) continue;
        key.name = inner.name = inner.field = fields[i].name;
        if (lua_getfield(L, -1, inner.name) != LUA_TNIL) {
            schema_read_value(&inner, &fields[i], out);
        } else if (fields[i].required) {
            schema_fail(r, nullptr, "%s is missing; it must be %s", inner.name, type_names[fields[i].type]);
        }
        lua_pop(L, 1);
    }
}

void schema_read(const struct schema_reader *r, const struct schema_field *fields, void *out) {
    luaL_checkstack(r->L, STACK_SLOTS, nullptr);
    check_type(r, SCHEMA_TABLE, false);
    read_fields(r, fields, 0, out);
}

static void read_nested_fields(const struct schema_reader *r, const struct schema_field *row, size_t items_count,
                               void *out) {
    char path[PATH_BYTES];
    struct schema_reader inner = *r;
    bool is_deep = r->outer && r->what;
    if (is_deep) snprintf(path, sizeof path, "%s.%s", r->what, r->name);
    inner.what = is_deep ? path : r->name;
    inner.outer = r->outer ? r->outer : r->field;
    read_fields(&inner, row->fields, items_count, out);
}

/* Reads the items of a map if there are `names`, and otherwise those of a list. */
static void read_items(const struct schema_reader *r, const struct schema_field *row, const char **names, size_t count,
                       char *out) {
    char path[PATH_BYTES], *items = arena_alloc(r->memory, (count + 1) * row->item_size);
    struct schema_reader inner = *r;
    struct schema_path key = {r->path};
    inner.path = &key;
    inner.name = path;
    if (names && !r->outer) inner.outer = r->field;
    memset(items, 0, (count + 1) * row->item_size);
    for (size_t i = 0; i < count; i++, lua_pop(r->L, 1)) {
        char *item = items + i * row->item_size;
        if (names) {
            char *name = arena_copy(r->memory, names[i], strlen(names[i]) + 1);
            memcpy(item, &name, sizeof name);
            snprintf(path, sizeof path, "%s.%s", r->name, name);
            key.name = inner.field = name;
            lua_getfield(r->L, -1, name);
        } else {
            snprintf(path, sizeof path, "%s[%zu]", r->name, i + 1);
            key.index = i + 1;
            lua_rawgeti(r->L, -1, (lua_Integer)key.index);
        }
        schema_read_value(&inner, row->item, item);
    }
    memcpy(out + row->offset, &items, sizeof items);
    if (row->count_offset) memcpy(out + row->count_offset, &count, sizeof count);
}

bool lua_list_is_whole(lua_State *L, int at, size_t size, const char *other) {
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
        bool within = lua_isinteger(L, -2) && lua_tointeger(L, -2) >= 1 && lua_tointeger(L, -2) <= (lua_Integer)size;
        if (within || (other && lua_type(L, -2) == LUA_TSTRING && strcmp(lua_tostring(L, -2), other) == 0)) continue;
        lua_pop(L, 1);
        return false;
    }
    return true;
}

static void read_list(const struct schema_reader *r, const struct schema_field *row, void *out) {
    size_t count = lua_rawlen(r->L, -1);
    if (!row->fields && !lua_list_is_whole(r->L, lua_gettop(r->L), count, "n") /* of table.pack */)
        schema_fail(r, r->field, "%s must be a list, but it has the key '%s'", r->name,
                    luaL_tolstring(r->L, -1, nullptr));
    if (count == 0 && row->low > 0) schema_fail(r, r->field, "%s must not be empty", r->name);
    if (!is_in_range(row, (double)count))
        schema_fail(r, r->field, "%s must have %g to %g elements, not %zu", r->name, row->low, row->high, count);
    read_items(r, row, nullptr, count, out);
    if (row->fields) read_nested_fields(r, row, count, out);
}

static void read_map(const struct schema_reader *r, const struct schema_field *row, void *out) {
    size_t names_count, keys_count;
    inherit_keys(r->L, -1, row->item->type == SCHEMA_FUNCTION || row->item->or_function ? INHERIT_ALL : INHERIT_DATA);
    const char **names = sorted_names(r, &names_count, &keys_count);
    if (keys_count > names_count) schema_fail(r, r->field, "%s must be %s, not a list", r->name, type_names[row->type]);
    read_items(r, row, names, names_count, out);
}

void schema_read_value(const struct schema_reader *r, const struct schema_field *row, void *out) {
    lua_State *L = r->L;
    int top = lua_gettop(L);
    void *member = (char *)out + row->offset;
    union { /* the machine is little-endian, so a smaller member takes the first bytes */
        int64_t integer;
        double number;
        struct bytes text;
    } value = {.integer = 1};
    if (row->or_function && lua_isfunction(L, -1)) return;
    luaL_checkstack(L, STACK_SLOTS, nullptr);
    check_type(r, row->type, row->or_function);
    inherit_keys(L, -1, INHERIT_ELEMENTS);
    switch (row->type) {
    case SCHEMA_ANY:
    case SCHEMA_FUNCTION: break;
    case SCHEMA_BOOLEAN: value.integer = lua_toboolean(L, -1); break;
    case SCHEMA_INTEGER:
        read_number(r, row);
        value.integer = lua_tointeger(L, -1);
        break;
    case SCHEMA_NUMBER: value.number = read_number(r, row); break;
    case SCHEMA_SECONDS: value.integer = llrint(read_number(r, row) * 1e9); break;
    case SCHEMA_STRING:
    case SCHEMA_TEXT: value.text = read_text(r); break;
    case SCHEMA_CHOICE: value.integer = read_choice(r, row->choices); break;
    case SCHEMA_TABLE:
        if (row->fields) read_nested_fields(r, row, 0, member);
        break;
    case SCHEMA_LIST: read_list(r, row, out); break;
    case SCHEMA_MAP: read_map(r, row, out); break;
    }
    if (row->type != SCHEMA_ANY && row->type != SCHEMA_TABLE) {
        assert(row->size <= sizeof value);
        memcpy(member, &value, row->size);
    }
    lua_settop(L, top);
    if (row->read) row->read(r, member);
    lua_settop(L, top);
}
