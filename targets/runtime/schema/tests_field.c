/* Reads the field `tests` in each of its forms. */
#include "targets/runtime/internal.h"

#include <math.h>

/*| @type TestKind = "suite"|"first"|"anytime"|"eventually"|"finally"|DriverKind [target-files/target-basics]
 *| Says [when a test command runs](applications.md#kinds-of-commands), and whether it must pass during faults.
 *|
 *| `first` runs before the faults. `anytime` runs during them, and must pass. `finally` and then `eventually` run after
 *| the recovery, but `finally` is skipped if harrow had to kill a driver or a suite. A `suite` runs before, during and
 *| after the faults, and may fail during them.
 *|
 *| Two kinds involve a random choice:
 *|
 *| - `first` runs alone, before the main phase. If a directory has several `first_` files, each run picks one.
 *|   Commands listed with `kind = "first"` all run.
 *| - `singleton_driver` runs once, as the only driver of its run. With a singleton and three other drivers, about
 *|   one run in four uses the singleton, and the rest use the other three.
 *|
 *| Unlike Antithesis, harrow runs all `finally` and `eventually` commands in each run, and lets the drivers finish
 *| first. It does not set `ANTITHESIS_STOP_FAULTS`.
 *| @type DriverKind = "parallel_driver"|"serial_driver"|"singleton_driver"
 *| The kinds of test commands that generate load during faults. */
const char *const test_kind_names[TEST_KINDS + 1] = {
    "suite", "first", "parallel_driver", "serial_driver", "singleton_driver", "anytime", "eventually", "finally"};

#define ARGV SCHEMA_LIST, SCHEMA_ITEMS(struct listed_test, argv), .item = &word_item, .low = 1, .high = INFINITY

/*| @type TestCommand
 *| A command that is listed in `tests`.
 *| @option [integer] string|number -- the program and its arguments
 *| @option command Words -- the program and its arguments as a named field, which suits YAML
 *| @option kind TestKind = "suite" -- [when the command runs](applications.md#kinds-of-commands)
 *| @option tolerates_faults boolean = false -- the command must also pass during faults. This is short for `kind =
 *|   "serial_driver"`
 *| @option name string = the first 60 bytes of the command -- its name in results */
static const struct schema_field command_fields[] = {
    {"command", ARGV, .required = true},
    {"name", SCHEMA_STRING, SCHEMA_AT(struct listed_test, name)},
    {"kind", SCHEMA_CHOICE, SCHEMA_AT(struct listed_test, kind), .choices = test_kind_names},
    {"tolerates_faults", SCHEMA_BOOLEAN, SCHEMA_AT(struct listed_test, tolerates_faults)},
    {},
};

static int first_item_type(lua_State *L) {
    int type = lua_rawgeti(L, -1, 1);
    lua_pop(L, 1);
    return type;
}

/* The words of a command stand in its field `command`, or directly in its table. */
static void read_command(const struct schema_reader *r, void *item) {
    static const struct schema_field words = {nullptr, ARGV, .fields = command_fields + 1};
    static const struct schema_field table = {.type = SCHEMA_TABLE, .fields = command_fields};
    struct listed_test *test = item;
    schema_read_value(r, first_item_type(r->L) == LUA_TNIL ? &table : &words, test);
    if (!test->tolerates_faults) return;
    if (test->kind != TEST_SUITE)
        schema_fail(r, r->field, "%s: its kind says whether it tolerates faults; remove tolerates_faults", r->name);
    test->kind = TEST_SERIAL;
}

static void read_env(const struct schema_reader *r, void *env) {
    struct variables {
        struct third_party_text *list;
        size_t list_count;
    } v = {};
    static const struct schema_field row = {nullptr, SCHEMA_MAP, SCHEMA_COUNTED_ITEMS(struct variables, list),
                                            .item = &text_item};
    schema_read_value(r, &row, &v);
    *(const char ***)env = join_variables(r, v.list, v.list_count);
}

static void read_signal(const struct schema_reader *r, void *field) {
    ((struct tests_field *)field)->setup_signal = lua_toboolean(r->L, -1) ? SIGNAL_REQUIRED : SIGNAL_NONE;
}

static const struct schema_field command_item = {.type = SCHEMA_TABLE, .read = read_command};

#define FOLDER SCHEMA_STRING, SCHEMA_AT(struct tests_field, folder)
#define COMMANDS SCHEMA_LIST, SCHEMA_COUNTED_ITEMS(struct tests_field, commands), .item = &command_item

/*| @type Tests
 *| The test commands of a target or a service, with their options.
 *| @option [integer] TestCommand -- the commands
 *| @option commands TestCommand[] -- the commands as a named field, which suits YAML
 *| @option folder string -- a directory of executables whose names begin with their kind, relative to the target file
 *| @option env Texts -- additional environment variables for the commands
 *| @option reports string -- the JUnit files that the commands write, as a
 *|   shell pattern relative to their working directory
 *| @option timeout seconds = 60 -- how long a command may take before the main phase and after the recovery. There is
 *|   no limit during the main phase
 *| @option setup_complete boolean -- whether to wait for the set-up signal; see `harrow help setup-signal` */
static const struct schema_field tests_fields[] = {
    {"commands", COMMANDS},
    {"folder", FOLDER},
    {"env", SCHEMA_ANY, SCHEMA_AT(struct tests_field, env), .read = read_env},
    {"reports", SCHEMA_STRING, SCHEMA_AT(struct tests_field, reports)},
    {"timeout", SCHEMA_SECONDS, SCHEMA_AT(struct tests_field, timeout_ns), .low = 0.1, .high = 86400},
    {"setup_complete", SCHEMA_BOOLEAN, .read = read_signal},
    {},
};

void tests_field_read(const struct schema_reader *r, void *field) {
    struct tests_field *out = field;
    out->is_given = lua_toboolean(r->L, -1);
    out->is_false = !out->is_given;
    if (out->is_false) return;

    if (lua_type(r->L, -1) == LUA_TSTRING) {
        schema_read_value(r, &(struct schema_field){nullptr, FOLDER}, out);
    } else if (!lua_istable(r->L, -1)) {
        schema_fail(r, r->field,
                    "tests must be a directory, such as \"./tests\", or commands, such as { { \"pytest\" } }");
    } else if (first_item_type(r->L) == LUA_TSTRING) {
        out->commands = arena_copy(r->memory, &(struct listed_test){}, sizeof *out->commands);
        out->commands_count = 1;
        read_command(r, out->commands);
    } else if (first_item_type(r->L) != LUA_TNIL) {
        schema_read_value(r, &(struct schema_field){nullptr, COMMANDS, .fields = tests_fields + 1}, out);
    } else {
        schema_read_value(r, &(struct schema_field){.type = SCHEMA_TABLE, .fields = tests_fields}, out);
    }
}

void allowed_failures_check(const struct schema_reader *r, void *list) {
    for (const char **text = *(const char ***)list; *text; text++)
        if (!(*text)[strspn(*text, " ")])
            schema_fail(r, r->field, "allowed_failures: an empty text would allow any failure; remove it");
}

const char **third_party_allowed_failures(const struct third_party_target *t) {
    return t->allowed_failures;
}

static int open_no_connection(lua_State *L) {
    return 0;
}

void tests_field_open(lua_State *L) {
    int file = lua_gettop(L);
    if (lua_getfield(L, file, "tests") != LUA_TNIL && lua_getfield(L, file, "operations") == LUA_TNIL) {
        lua_newtable(L);
        lua_setfield(L, file, "operations");
        lua_pushcfunction(L, open_no_connection);
        lua_setfield(L, file, "open");
    }
    lua_settop(L, file);
}

const struct tests_field *third_party_tests(const struct third_party_target *t) {
    return &t->tests;
}

/* Returns the mask of the kinds of its commands. A folder may have any. */
static uint32_t kinds_of(const struct tests_field *field) {
    uint32_t kinds = field->folder ? UINT32_MAX : 0;
    for (size_t i = 0; i < field->commands_count; i++) kinds |= 1u << field->commands[i].kind;
    return kinds;
}

bool third_party_has_only_suites(const struct third_party_target *t) {
    uint32_t kinds = kinds_of(&t->tests);
    for (size_t i = 0; third_party_service(t, i); i++) kinds |= kinds_of(&third_party_service(t, i)->file->tests);
    return (kinds & ~(1u << TEST_FIRST | 1u << TEST_EVENTUALLY | 1u << TEST_FINALLY)) == 1u << TEST_SUITE;
}

bool third_party_prefers_tests(const struct third_party_target *t) {
    for (size_t i = 0; third_party_service(t, i); i++)
        if (third_party_service(t, i)->file->tests.is_given) return true;
    return t->tests.is_given || !t->operations_count;
}
