/* The fields of a target file, and how each is read. */
#include "targets/runtime/internal.h"

#include "targets/runtime/schema/secrets_field.h"

/*| @type Words = (string|number)[] [target-files/target-basics]
 *| A list of command-line words. No shell interprets them.
 *| @type Texts = table<string, string|number>
 *| Strings indexed by name, such as environment variables or the contents of files. */
const struct schema_field word_item = {.type = SCHEMA_TEXT, .size = sizeof(char *)};
const struct schema_field text_item = {.type = SCHEMA_TEXT, SCHEMA_AT(struct third_party_text, text)};

bool is_short_name(const char *name) {
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_");
    return size > 0 && size < THIRD_PARTY_NAME_MAX && !name[size];
}

/* Stores the first line of the value on top of the stack, if that is a function of the file itself. */
void definition_read_line(const struct schema_reader *r, void *definition) {
    lua_Debug function;
    if (!lua_isfunction(r->L, -1)) return;
    lua_pushvalue(r->L, -1);
    lua_getinfo(r->L, ">S", &function);
    bool is_own = *function.source == '@' && strcmp(function.source + 1, state_of(r->L)->target->file_name) == 0;
    if (is_own) ((struct definition *)definition)->line = function.linedefined;
}

static void read_presence(const struct schema_reader *r, void *flag) {
    *(bool *)flag = true;
}

static void read_warnings(const struct schema_reader *r, void *unused) {
    static const struct schema_field list = {.type = SCHEMA_LIST, .item_size = sizeof(char *), .item = &word_item};
    char **texts = nullptr;
    schema_read_value(r, &list, &texts);
    const char *place = lua_pushfstring(r->L, "%s: ", state_of(r->L)->target->file_name);
    for (; *texts; texts++) target_warn(r->L, place, *texts);
}

static const struct schema_field operation_item = {.type = SCHEMA_FUNCTION, .read = definition_read_line};
static const struct schema_field setting_item = {.type = SCHEMA_ANY, .read = setting_read};
static const struct schema_field known_item = {.type = SCHEMA_STRING, SCHEMA_AT(struct known_cause, text)};

#define AT(member) SCHEMA_AT(struct third_party_target, member)
#define ITEMS(member) SCHEMA_COUNTED_ITEMS(struct third_party_target, member)

#define PATTERNS(member) SCHEMA_LIST, SCHEMA_COUNTED_ITEMS(struct own_code, member), .item = &word_item

static const struct schema_field coverage_fields[] = {
    {"programs", PATTERNS(programs)},
    {"libraries", PATTERNS(libraries)},
    {"include", PATTERNS(include)},
    {"exclude", PATTERNS(exclude)},
    {},
};

const struct schema_field target_fields[] = {
#define TARGET_FIELD(constant, ...) {__VA_ARGS__},
#include "targets/runtime/target_fields.def"
#undef TARGET_FIELD
    {},
};

static void list_defined_fields(const struct schema_reader *r, struct third_party_target *t) {
    size_t size = sizeof target_fields / sizeof *target_fields * sizeof *t->fields;
    struct definition *next = t->fields = memset(arena_alloc(r->memory, size), 0, size);
    for (const struct schema_field *row = target_fields; row->name; row++, lua_pop(r->L, 1)) {
        int type = lua_getfield(r->L, -1, row->name);
        t->has[row - target_fields] = lua_toboolean(r->L, -1);
        if (type != LUA_TFUNCTION && !(type == LUA_TBOOLEAN && lua_toboolean(r->L, -1))) continue;
        next->name = row->name;
        definition_read_line(r, next++);
    }
}

static void check_unit(const struct schema_reader *r, const char *field, uint64_t time_ns) {
    if (time_ns < 1000 * NS_PER_S) return;
    struct error text;
    error_set(&text, "%s is %g seconds, which few runs can exceed; write %g if you meant milliseconds", field,
              ns_to_seconds(time_ns), ns_to_seconds(time_ns) / 1000);
    r->report(r, field, text.text, false);
}

void target_fields_read(const struct schema_reader *r, struct third_party_target *t) {
    schema_read(r, target_fields, t);
    check_unit(r, "failover", t->failover_ns);
    check_unit(r, "recovery", t->recovery_ns);
    list_defined_fields(r, t);
    if (third_party_has(t, TARGET_LEADER) && third_party_has(t, TARGET_LEADERS))
        schema_fail(r, "leaders", "a target has either 'leader' or 'leaders', not both");
}
