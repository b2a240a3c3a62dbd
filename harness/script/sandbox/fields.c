/* Gives a scenario's table to the schema reader one row at a time, since the range of a field may depend on earlier
 * fields. Messages name the line of the field. */
#include "harness/script/sandbox/sandbox.h"

#include "base/lua/inherit.h"

#define CHOICES_MAX 32
#define LIST_SECONDS_MAX 3600.0

struct fields fields_of(lua_State *L, int at, const char *what) {
    return (struct fields){.L = L, .table = lua_absindex(L, at), .what = what};
}

struct fields fields_within(const struct fields *f, const char *what) {
    return (struct fields){
        .L = f->L, .table = lua_gettop(f->L), .what = what, .in_scenario = f->in_scenario, .is_nested = true};
}

_Noreturn void fields_fail(const struct fields *f, const char *field, const char *format, ...) {
    char text[800]; /* has room for all fields of `cluster` */
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    const struct script *s = script_of(f->L);
    EACH_SETTING(row) {
        const char *value = f->in_scenario ? s->load.overrides[row->id] : nullptr;
        if (value && strcmp(row->name, field) == 0 && (f->is_nested ? setting_is_in(row, f->what) : !row->table))
            script_fail_at(f->L, 0, "--set %s=%s: %s", field, value, text);
    }

    struct script_place at = script_field_place(f->L, f->table, field);
    if (!at.line && f->is_nested) at = script_field_place(f->L, f->table, nullptr);
    script_fail_in(f->L, at, "%s: %s", f->what, text);
}

bool fields_any(struct fields *f, const char *field) {
    if (!f->known_count || f->known[f->known_count - 1] != field) {
        assert(f->known_count < FIELDS_MAX);
        f->known[f->known_count++] = field;
    }
    bool given = inherit_field(f->L, f->table, field) != LUA_TNIL;
    inherit_keys(f->L, -1, INHERIT_ELEMENTS);
    lua_pop(f->L, !given);
    return given;
}

int fields_type(struct fields *f, const char *field) {
    if (!fields_any(f, field)) return LUA_TNIL;
    int type = lua_type(f->L, -1);
    lua_pop(f->L, 1);
    return type;
}

static void report(const struct schema_reader *r, const char *field, const char *text, bool fatal) {
    assert(fatal);
    fields_fail(r->context, field, "%s", text);
}

static struct schema_reader reader_of(const struct fields *f, const char *field) {
    return (struct schema_reader){f->L, &script_of(f->L)->arena, report,        describe_value,
                                  f,    .name = field,           .field = field};
}

/* Pushes the field and reads it by its row, unless it is nil. */
static bool push_field(struct fields *f, const struct schema_field *row, void *out) {
    if (!fields_any(f, row->name)) return false;
    struct schema_reader r = reader_of(f, row->name);
    schema_read_value(&r, row, out);
    return true;
}

static bool read_field(struct fields *f, const struct schema_field *row, void *out) {
    bool given = push_field(f, row, out);
    lua_pop(f->L, given);
    return given;
}

bool fields_integer(struct fields *f, const char *field, int64_t low, int64_t high, int64_t *out) {
    struct schema_field row = {field, SCHEMA_INTEGER, .size = sizeof *out, .low = (double)low, .high = (double)high};
    return read_field(f, &row, out);
}

bool fields_count(struct fields *f, const char *field, uint32_t low, uint32_t high, uint32_t *out) {
    return read_field(f, &(struct schema_field){field, SCHEMA_INTEGER, .size = sizeof *out, .low = low, .high = high},
                      out);
}

bool fields_number(struct fields *f, const char *field, double low, double high, double *out) {
    return read_field(f, &(struct schema_field){field, SCHEMA_NUMBER, .size = sizeof *out, .low = low, .high = high},
                      out);
}

/* Rounds as all times of a scenario are rounded; trace hashes depend on it. */
bool fields_seconds(struct fields *f, const char *field, double low, double high, uint64_t *out_ns) {
    int64_t ns;
    if (!push_field(f, &(struct schema_field){field, SCHEMA_SECONDS, .low = low, .high = high}, &ns)) return false;
    if (!seconds_to_ns(lua_tonumber(f->L, -1), 0, &ns)) fields_fail(f, field, "%s is out of range", field);
    *out_ns = (uint64_t)ns;
    lua_pop(f->L, 1);
    return true;
}

uint64_t fields_list_seconds(const struct fields *f, const char *field, const char *label, int at, lua_Integer i) {
    int64_t ns = 0;
    lua_rawgeti(f->L, at, i);
    if (lua_type(f->L, -1) != LUA_TNUMBER || !seconds_to_ns(lua_tonumber(f->L, -1), 0, &ns) ||
        ns > (int64_t)(LIST_SECONDS_MAX * 1e9)) {
        fields_fail(f, field, "%s: element %lld must be a number of seconds, not %s", label, (long long)i,
                    text_of(f->L, -1));
    }
    lua_pop(f->L, 1);
    return (uint64_t)ns;
}

bool fields_boolean(struct fields *f, const char *field, bool *out) {
    return read_field(f, &(struct schema_field){field, SCHEMA_BOOLEAN, .size = sizeof *out}, out);
}

bool fields_string(struct fields *f, const char *field, const char **out) {
    return read_field(f, &(struct schema_field){field, SCHEMA_STRING, .size = sizeof *out}, out);
}

bool fields_choice(struct fields *f, const char *field, const char *const *options, size_t count, size_t *out) {
    const char *choices[CHOICES_MAX + 1] = {};
    assert(count <= CHOICES_MAX);
    memcpy(choices, options, count * sizeof *options);
    return read_field(f, &(struct schema_field){field, SCHEMA_CHOICE, .size = sizeof *out, .choices = choices}, out);
}

bool fields_table(struct fields *f, const char *field) {
    return push_field(f, &(struct schema_field){field, SCHEMA_TABLE}, &(char){});
}

/* Whether the key at `at` is a field that was asked for. */
static bool is_known_field(const struct fields *f, int at) {
    if (lua_type(f->L, at) != LUA_TSTRING) return false;
    const char *field = lua_tostring(f->L, at);
    for (size_t k = 0; k < f->known_count; k++)
        if (*f->known[k] == *field && strcmp(f->known[k], field) == 0) return true;
    return false;
}

size_t fields_unread(const struct fields *f) {
    size_t count = 0;
    for (lua_pushnil(f->L); lua_next(f->L, f->table); lua_pop(f->L, 1)) count += !is_known_field(f, -2);
    return count;
}

void fields_end(struct fields *f) {
    lua_State *L = f->L;
    if (!fields_unread(f)) return;
    order_keys(L, f->table); /* sorted, so that the error always names the same field */
    for (lua_Integer i = 1; lua_rawgeti(L, -1, i), is_known_field(f, -1); i++) lua_pop(L, 1);
    if (lua_type(L, -1) != LUA_TSTRING)
        fields_fail(f, "", "every field needs a name, as in { %s = ... }; element %s has none",
                    f->known_count ? f->known[0] : "NAME", text_of(L, -1));
    struct schema_reader r = reader_of(f, nullptr);
    schema_report_unknown(&r, lua_tostring(L, -1), f->known, f->known_count);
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
