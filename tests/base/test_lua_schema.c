/* The reader of Lua tables: what it stores for each type, and its messages. */
/* Tier: check */
#include "base/lua/schema.h"

#include <lauxlib.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

struct example {
    uint8_t count, color;
    bool flag;
    uint64_t time_ns;
    double share;
    const char **words;
    struct entry {
        const char *name;
        struct bytes text;
    } *entries;
    size_t words_count, entries_count;
};

#define AT(member) SCHEMA_AT(struct example, member)
static const char *const colors[] = {"red", "green", "blue", nullptr};
static const struct schema_field word = {.type = SCHEMA_STRING, .size = sizeof(char *)};
static const struct schema_field entry = {.type = SCHEMA_TEXT, SCHEMA_AT(struct entry, text)};
static const struct schema_field deep_fields[] = {{"share", SCHEMA_NUMBER, AT(share), .required = true}, {}};
static const struct schema_field inner_fields[] = {{"deep", SCHEMA_TABLE, .fields = deep_fields}, {}};
static const struct schema_field fields[] = {
    {"count", SCHEMA_INTEGER, AT(count), .low = 1, .high = 9},
    {"color", SCHEMA_CHOICE, AT(color), .choices = colors},
    {"flag", SCHEMA_BOOLEAN, AT(flag)},
    {"time", SCHEMA_SECONDS, AT(time_ns), .high = 60},
    {"words", SCHEMA_LIST, SCHEMA_COUNTED_ITEMS(struct example, words), .item = &word, .high = 2},
    {"entries", SCHEMA_MAP, SCHEMA_COUNTED_ITEMS(struct example, entries), .item = &entry},
    {"inner", SCHEMA_TABLE, .fields = inner_fields},
    {},
};

static struct arena memory;
static struct example result;
static struct error message;

static void report(const struct schema_reader *r, const char *field, const char *text, bool fatal) {
    error_set(&message, "%s at %s/%s: %s", fatal ? "error" : "warning", r->outer ? r->outer : "", field ? field : "",
              text);
    if (fatal) lua_error(r->L);
}

static int read_argument(lua_State *L) {
    schema_read(&(struct schema_reader){L, &memory, report, .name = "it"}, fields, &result);
    assert_int_equal(lua_gettop(L), 1);
    return 0;
}

static const char *read_source(const char *source) {
    lua_State *L = luaL_newstate();
    result = (struct example){.flag = true};
    message.text[0] = 0;
    lua_pushcfunction(L, read_argument);
    assert_int_equal(luaL_dostring(L, source), LUA_OK);
    lua_pcall(L, 1, 0, 0);
    lua_close(L);
    return message.text;
}

static void values_reach_their_members(void **state) {
    assert_string_equal(read_source("return { count = 3.0, color = 'blue', time = 1.001, words = { 'a', 'b' }, "
                                    "entries = { z = 'x\\0y', a = 5 }, inner = { deep = { share = 0.5 } } }"),
                        "");
    assert_true(result.count == 3 && result.color == 2 && result.flag && result.share == 0.5);
    assert_int_equal(result.time_ns, 1001 * NS_PER_MS);
    assert_true(result.words_count == 2 && strcmp(result.words[1], "b") == 0 && !result.words[2]);
    assert_true(result.entries_count == 2 && strcmp(result.entries[0].name, "a") == 0 && !result.entries[2].name);
    assert_true(bytes_equal(result.entries[0].text, bytes_str("5")) && result.entries[1].text.size == 3);
    arena_free(&memory);
}

static void messages_name_the_field(void **state) {
    static const char *const cases[][2] = {
        {"return 5", "error at /: it must be a table, not 5"},
        {"return { 5 }", "error at /: every field needs a name, as in { count = ... }"},
        {"return { colour = 1, zz = 1 }", "error at /colour: unknown field 'colour'; did you mean 'color'?"},
        {"return { count = '3' }",
         "error at /count: count must be a whole number, not the string \"3\"; write 3 without quotes"},
        {"return { count = 10 }", "error at /count: count = 10 is out of range; it must be from 1 to 9"},
        {"return { color = 'x' }", "error at /color: color must be \"red\", \"green\" or \"blue\", not \"x\""},
        {"return { words = { 'a', 1 } }", "error at /words: words[2] must be a string, not 1"},
        {"return { words = { 'a', x = 1 } }", "error at /words: words must be a list, but it has the key 'x'"},
        {"return { words = { 'a', 'b', 'c' } }", "error at /words: words must have 0 to 2 elements, not 3"},
        {"return { entries = { 'a' } }", "error at /entries: entries must be a table indexed by name, not a list"},
        {"return { entries = { b = {}, a = true } }", "error at entries/a: entries.a must be a string, not true"},
        {"return { inner = { deep = {} } }", "error at inner/: inner.deep: share is missing; it must be a number"},
        {"return { inner = { xyzzy = 1 } }",
         "error at inner/xyzzy: inner: unknown field 'xyzzy'; the fields are: deep"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(read_source(cases[i][0]), cases[i][1]);
    arena_free(&memory);
}

int main(void) {
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_reach_their_members),
        cmocka_unit_test(messages_name_the_field),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
