/* Common mistakes in scenarios: each message names the mistake, the line and the correct form. Mistakes in the options
 * of faults are in tests/inputs/faults.tsv. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/script/sandbox/sandbox.h"
#include "tests/harness/script/script_support.h"

struct mistake {
    const char *text, *message; /* the message's end may be left out with "..." */
};

static void expect_all(const struct mistake *mistakes, size_t count) {
    for (size_t i = 0; i < count; i++) expect_error(mistakes[i].text, mistakes[i].message);
}

static void a_surge_inside_a_workload(void **state) {
    expect_error("return { workload = register { surge = {} } }",
                 "test.lua:1: register: surge is a field of the scenario...");
    expect_error("return { workload = bank { surge = {} } }", "test.lua:1: bank: surge is a field of the scenario...");
}

static void functions_that_were_not_called(void **state) {
    static const struct mistake mistakes[] = {
        {"return {\n workload = register }", "test.lua:2: the scenario: workload is a function that creates a "
                                             "workload; call it, as in register { rate = 100 }"},
        {"return { workload = register {},\n checks = { linearizable } }",
         "test.lua:2: the scenario: checks: element 1 is a function; call it, as in linearizable()..."},
        {"return { workload = register {},\n checks = { 'linearizable' } }",
         "test.lua:2: the scenario: checks: element 1 is the string \"linearizable\", not a check such as "
         "linearizable()"},
        {"return {\n workload = 'register' }",
         "test.lua:2: the scenario: workload must be a built-in one, such as ..."},
        {"\nlocal n = partition('halves')", "test.lua:2: partition is a table of functions: write partition.halves()"},
    };
    expect_all(mistakes, sizeof mistakes / sizeof *mistakes);
}

static void arguments_without_their_names(void **state) {
    static const struct mistake mistakes[] = {
        {"\nlocal w = register(100)",
         "test.lua:2: register expects a table with named fields, as in register { rate = 100 }, not 100"},
        {"\nlocal w = append { 100 }",
         "test.lua:2: append: every field needs a name, as in { keys = ... }; element 1 has none"},
        {"\nlocal c = available(3)",
         "test.lua:2: available expects a table with named fields, as in available { within = 5 }, not 3"},
        {"\nlocal c = latency(0.1)",
         "test.lua:2: latency expects a table with named fields, as in latency { p99 = SECONDS }, not 0.1"},
        {"\nlocal c = linearizable { model = 'register' }",
         "test.lua:2: linearizable: write the name of a model as linearizable(\"register\")"},
        {"\nlocal g = gen.limit({ f = 'read' }, 5)",
         "test.lua:2: gen.limit: the number is the first argument, as in gen.limit(5, generator)"},
        {"\nlocal g = gen.stagger({ f = 'read' }, 0.1)",
         "test.lua:2: gen.stagger: the number is the first argument..."},
        {"\nlocal c = linearizable(register)",
         "test.lua:2: linearizable: expected the name of a model, as in linearizable(\"register\")..."},
    };
    expect_all(mistakes, sizeof mistakes / sizeof *mistakes);
}

static void more_arguments_than_a_fault_takes(void **state) {
    static const struct mistake mistakes[] = {
        {"\nlocal p = process.kill('leader', {}, 3)",
         "test.lua:2: process.kill: too many arguments; write process.kill(who, options)"},
        {"\nlocal p = process.kill('leader', 3)",
         "test.lua:2: process.kill: options need names; there are: delete, drop_names, idle, program"},
        {"\nlocal n = network.loss({ p = 0.1 }, 'leader')",
         "test.lua:2: network.loss: too many arguments; write network.loss(options)"},
        {"\nlocal p = partition.ring({}, 3)",
         "test.lua:2: partition.ring: too many arguments; write partition.ring(options)"},
        {"\nlocal d = disk.stall('leader', { by = 1 }, 3)",
         "test.lua:2: disk.stall: too many arguments; write disk.stall(who, options)"},
        {"\nlocal c = clock.skew('leader', {}, 3)",
         "test.lua:2: clock.skew: too many arguments; write clock.skew(who, options)"},
        {"\nlocal e = every({ fault = process.kill(1) }, 3)",
         "test.lua:2: every: too many arguments; write every(options)"},
    };
    expect_all(mistakes, sizeof mistakes / sizeof *mistakes);
}

static void options_of_workloads(void **state) {
    static const struct mistake mistakes[] = {
        {"\nlocal w = lock(3)", "test.lua:2: lock expects a table with named fields, as in lock { clients = 3 }"},
        {"\nlocal w = lock { 3 }", "test.lua:2: lock expects a table with named fields, as in lock { clients = 3 }"},
        {"\nlocal w = lock { key = 3 }", "test.lua:2: lock: unknown field 'key'; did you mean 'keys'?"},
        {"\nlocal w = queue { x = 3 }", "test.lua:2: queue: unknown field 'x'; the fields are clients, rate"},
        {"\nlocal w = lock { keys = 1.5 }", "test.lua:2: lock: keys must be a whole number from 1 to 1000000, not 1.5"},
        {"\nlocal w = bank { accounts = 20 }",
         "test.lua:2: bank: accounts must be a whole number from 2 to 16, not 20"},
        {"\nlocal w = leases { ttl = '2s' }", "test.lua:2: leases: ttl must be a number, not a string"},
        {"\nlocal w = watch { rate = -1 }", "test.lua:2: watch: rate must be a number from 0.001 to 1000000, not -1"},
        {"\nlocal w = watch { clients = 3 }", "test.lua:2: watch: of 3 clients, at most 2 can watch, not 4"},
        {"\nlocal c = failover {}", "test.lua:2: undeclared global 'failover'; did you mean majority_serves..."},
        {"\nlocal c = slo {}", "test.lua:2: undeclared global 'slo'; did you mean latency or success? If this..."},
        {"\nrolling_restart()", "test.lua:2: undeclared global 'rolling_restart'; did you mean operator.restart..."},
        {"\nlocal w = elections {}", "test.lua:2: undeclared global 'elections'; did you mean 'election'?"},
    };
    expect_all(mistakes, sizeof mistakes / sizeof *mistakes);
    expect_loads("return { workload = watch { compact = 0, watchers = 0 } }");
}

/* Reads f0 to f39 of the table that the script returns. */
static int read_forty_fields(lua_State *L) {
    char names[40][8];
    script_run_file(L);
    struct fields f = fields_of(L, -1, "table");
    for (int i = 0; i < 40; i++) {
        snprintf(names[i], sizeof names[i], "f%d", i);
        if (fields_any(&f, names[i])) lua_pop(L, 1);
    }
    fields_end(&f);
    return 0;
}

static void a_table_may_have_any_number_of_fields(void **state) {
    struct error e = {""};
    struct script *s = script_load_with("x.lua", bytes_str("return { f39 = 1 }"), nullptr, read_forty_fields, &e);
    if (!s) fail_msg("%s", e.text);
    script_free(s);
    assert_null(script_load_with("x.lua", bytes_str("return { f3x = 1 }"), nullptr, read_forty_fields, &e));
    assert_string_equal(e.text, "x.lua:1: table: unknown field 'f3x'; did you mean 'f3'?");
}

static void strings_instead_of_numbers(void **state) {
    static const struct mistake mistakes[] = {
        {"return { workload = register {},\n time = '5s' }",
         "test.lua:2: the scenario: time must be a number of seconds, not the string \"5s\"; write 5"},
        {"return { workload = register {},\n nodes = 'five' }",
         "test.lua:2: the scenario: nodes must be a whole number, not the string \"five\""},
        {"return { workload = register {},\n network = { latency = '5ms' } }",
         "test.lua:2: network: latency must be a number of seconds, not the string \"5ms\"; write 0.005"},
        {"\nlocal w = register { rate = '100' }",
         "test.lua:2: register: rate must be a number, not the string \"100\"; write 100 without quotes"},
    };
    expect_all(mistakes, sizeof mistakes / sizeof *mistakes);
}

static void unknown_names(void **state) {
    static const struct mistake mistakes[] = {
        {"\nlocal n = kill('leader')", "test.lua:2: undeclared global 'kill'; did you mean process.kill?"},
        {"\nlocal n = process.kil('leader')", "test.lua:2: process has no 'kil'; did you mean process.kill?"},
        {"\nlocal n = partition.half()", "test.lua:2: partition has no 'half'; it has: bridge, groups, halves, ..."},
        {"\nlocal n = process.kill(leader)",
         "test.lua:2: undeclared global 'leader'; write it in quotes, as in process.kill(\"leader\")"},
        {"\nlocal n = cluster:kill('leader')", "test.lua:2: undeclared global 'cluster'; a nemesis receives the "
                                               "cluster as its argument: nemesis = function(cluster) ... end"},
        {"\nlocal op = { f = read }",
         "test.lua:2: undeclared global 'read'; write it in quotes, as in { f = \"read\" }"},
        {"return { workload = register {},\n check = {} }",
         "test.lua:2: the scenario: unknown field 'check'; did you mean 'checks'?"},
    };
    expect_all(mistakes, sizeof mistakes / sizeof *mistakes);
}

static void files_that_are_not_scenarios(void **state) {
    static const struct mistake mistakes[] = {
        {"{ workload = register {} }", "test.lua:1: unexpected symbol near '{'; is 'return' missing before it?"},
        {"local s = { workload = register {} }", "test.lua: a scenario must return a table: return { workload = ... }"},
        {"local workload = register {}\nreturn workload",
         "test.lua: a scenario must return a table (return { workload = ... }), not a workload"},
        {"return { time = 5\n workload = register {} }", "test.lua:2: '}' expected (to close '{' at line 1) near "
                                                         "'workload'; is a comma missing before it?"},
        {"return { 'workload': register {} }", "test.lua:1: '}' expected near ':'; write fields as NAME = VALUE"},
        {"return { workload = register {},\n checks = { linearizable = true } }",
         "test.lua:2: the scenario: checks is a list, but also has a field 'linearizable'; write checks = { "
         "linearizable() }"},
        {"return { workload = register {},\n nemesis = process }",
         "test.lua:2: the scenario: nemesis is a list, but also has a field 'destroy'; write nemesis = every { ..."},
        {"return { workload = register {},\n nemesis = { fault = partition.halves(), min = 1 } }",
         "test.lua:2: the scenario: nemesis is a list, but also has a field 'fault'; write nemesis = every { ..."},
    };
    expect_all(mistakes, sizeof mistakes / sizeof *mistakes);
}

static void expect_nemesis_error(const char *nemesis, const char *message) {
    char *text = xformat("return { workload = register {}, nemesis = %s }", nemesis);
    struct quiet_world *w = quiet_world_new(5);
    struct history *h = history_new();
    struct error e = {""};
    struct script *s = load_text(text, nullptr, &e);
    if (!s) fail_msg("%s", e.text);
    int failed = quiet_world_start(w, s, h, &e) || quiet_world_run(w, s, 20 * NS_PER_S, &e);
    if (!failed || !strstr(e.text, message)) fail_msg("%s\nsaid: %s\nnot: %s", text, e.text, message);
    script_free(s);
    history_free(h);
    quiet_world_free(w);
    free(text);
}

static void a_nemesis_that_starts_nothing(void **state) {
    expect_nemesis_error("process.kill", "call the function");
    expect_nemesis_error(
        "function(c) return partition.halves() end",
        "the nemesis returned a fault instead of starting it; write nemesis = every { fault = FAULT }");
    expect_nemesis_error("function(c) return every { fault = partition.halves() } end", "instead of starting it");
    expect_nemesis_error("function(c) c:kil('leader') end", "did you mean 'kill'?");
    expect_nemesis_error("function(c) c:restart(1) end", "start_node(NODE) starts it again");
    expect_nemesis_error("function(c) c:start(1) end", "start_node starts a node");
    expect_nemesis_error("function(c) c:stop(1) end", "kill stops a node");
    expect_nemesis_error("function(c) c:unpause(1) end", "resume(NODE) ends a pause");
    expect_nemesis_error("function(c) c:partition({ 1, 2 }, { 3 }) end", "expected one list of groups");
    expect_nemesis_error("function(c) c:start(partition.groups({ 1, 2 }, { 3 })) end", "expected one list of groups");
    expect_nemesis_error("function(c) c:assassinate() end", "the methods of a cluster are: add, await, await_leader, ");
    expect_nemesis_error("function(c) sleep('1s') end", "expected a number of seconds, not the string \"1s\"");
    expect_nemesis_error("function(c) sleep() end", "expected a number of seconds, not nothing");
}

static void a_byte_order_mark_or_shebang_may_precede_the_text(void **state) {
    static const char calm[] = "return { workload = register {} }";
    static const char *const before[] = {"\xEF\xBB\xBF", "#!/usr/bin/env -S harrow run\n", "\xEF\xBB\xBF#!x\n",
                                         "#\r\n"};
    for (size_t i = 0; i < sizeof before / sizeof *before; i++) {
        char *text = xformat("%s%s", before[i], calm);
        expect_loads(text);
        free(text);
    }
    expect_error("\xEF\xBB\xBF#!x\nreturn { workload = register {},\r\n nodez = 1 }",
                 "test.lua:3: the scenario: unknown field 'nodez'; did you mean 'nodes'?");
    static const char model[] =
        "\xEF\xBB\xBF#!lua\nreturn { init = function() end, step = function() return false end }";
    struct error e;
    struct script *s = script_load_model("model.lua", bytes_str(model), &e);
    assert_non_null(s);
    script_free(s);
    static const uint8_t wide[] = {0xFF, 0xFE, 'r', 0, 'e', 0};
    for (size_t start = 0; start < 3; start += 2) { /* with and without a byte order mark */
        assert_null(script_load("test.lua", bytes_of(wide + start, sizeof wide - start), nullptr, &e));
        assert_string_equal(e.text, "test.lua is in UTF-16; save it as UTF-8");
    }
}

static void expect_set_error(const char *text, const char *key, const char *value, const char *message) {
    struct script_set set = {key, value};
    struct script_options o = {.sets = &set, .sets_count = 1};
    struct error e = {""};
    struct script *s = load_text(text, &o, &e);
    if (s) fail_msg("no error for --set %s=%s", key, value);
    if (strncmp(e.text, message, strlen(message)) != 0) fail_msg("expected: %s\n     got: %s", message, e.text);
}

static void wrong_sets_are_refused(void **state) {
    const char *text = "local p = param('pause', 8)\nreturn { workload = register {}, nodes = 5 }";
    expect_set_error(text, "paws", "1", "test.lua: --set paws: there is no such parameter; did you mean 'pause'?");
    expect_set_error(text, "network.latency", "1",
                     "test.lua: --set network.latency: there is no such parameter; did you mean 'latency'?");
    expect_set_error(text, "zzzzzz", "1",
                     "test.lua: --set zzzzzz: there is no such parameter. The parameters are: pause, clients, ");
    expect_set_error(text, "pause", "soon", "test.lua:1: --set pause=soon: expected a number");
    expect_set_error(text, "rate", "x", "test.lua: --set rate=x: expected a number from 0 to 1000000");
    expect_set_error(text, "clients", "1.5", "test.lua: --set clients=1.5: expected a whole number from 1 to 4096");
    expect_set_error(text, "nodes", "many",
                     "test.lua: --set nodes=many: nodes must be a whole number, not the string \"many\"");
    expect_set_error(text, "reads", "leese",
                     "test.lua: --set reads=leese: reads must be \"log\", \"index\", \"lease\" or \"local\", not "
                     "\"leese\"; did you mean 'lease'?");
    expect_set_error("return { workload = register {},\ntime = 0 }", "nodes", "3", "test.lua:2: the scenario: time");
    expect_error("return { workload = register {}, time = 'inf' }",
                 "test.lua:1: the scenario: time must be a number of seconds, not the string \"inf\"");
    expect_set_error("local p = param('b', true)", "b", "1", "test.lua:1: --set b=1: expected true or false");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_surge_inside_a_workload),
        cmocka_unit_test(functions_that_were_not_called),
        cmocka_unit_test(arguments_without_their_names),
        cmocka_unit_test(strings_instead_of_numbers),
        cmocka_unit_test(more_arguments_than_a_fault_takes),
        cmocka_unit_test(options_of_workloads),
        cmocka_unit_test(a_table_may_have_any_number_of_fields),
        cmocka_unit_test(unknown_names),
        cmocka_unit_test(files_that_are_not_scenarios),
        cmocka_unit_test(a_nemesis_that_starts_nothing),
        cmocka_unit_test(a_byte_order_mark_or_shebang_may_precede_the_text),
        cmocka_unit_test(wrong_sets_are_refused),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
