/* Tests the fault library's messages for beginners' mistakes: each names the mistake, its line and the right form. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/harness/script/script_support.h"

static void mistakes_are_found_while_the_scenario_loads(void **state) {
    static const char every[] = "test.lua:2: every: options need names, as in every { fault = ...";
    static const struct {
        const char *text, *message;
    } cases[] = {
        {"\nlocal e = every(process.kill('leader'), 3)", every},
        {"\nlocal e = every(3, process.kill('leader'))", every},
        {"\nlocal e = every { process.kill('leader'), 3 }", every},
        {"\nlocal e = every { faults = { process.kill() } }", "test.lua:2: every repeats a single fault: ..."},
        {"\nlocal e = every { fault = process.kill(), duration = '3' }",
         "test.lua:2: every: duration: expected a number, not a string"},
        {"\nlocal s = swarm { process.kill(), partition.halves() }",
         "test.lua:2: swarm: options need names, as in swarm { faults = ..."},
        {"\nlocal a = all_of { process.kill(), process.pause() }",
         "test.lua:2: expected one fault, not a list; all_of(a, b) combines several faults into one"},
        {"\nlocal a = all_of(process.kill, process.pause)",
         "test.lua:2: expected a fault, not the function that creates it; call the function, as in partition.halves()"},
        {"\nlocal p = process.kill('leeder')",
         "test.lua:2: unknown selection of nodes 'leeder'; use a number, a list, or ..."},
        {"\nlocal p = process.kill(0)", "test.lua:2: there is no node 0; nodes are numbered from 1"},
        {"\nlocal p = process.kill { 'leader' }",
         "test.lua:2: a list of nodes contains numbers only; write 'leader' without braces"},
        {"\nlocal d = disk.power_loss { keep = 0 }", "test.lua:2: the first argument must select nodes, ..."},
        {"\nlocal d = disk.full('leader', 1000)",
         "test.lua:2: disk.full: options need names, as in { bytes = 1 }; there are: bytes, file"},
        {"\nlocal n = network.loss(0.2)",
         "test.lua:2: network.loss: options need names, as in { p = 0.2 }; there are: ..."},
        {"\nlocal n = network.loss { p = '20%' }", "test.lua:2: network.loss: p: expected a number, not a string"},
        {"\nlocal c = clock.skew('leader', 3)",
         "test.lua:2: clock.skew: options need names, as in { offset = { -10, 10 } }; there are: offset, program"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) expect_error(cases[i].text, cases[i].message);
}

/* Runs a nemesis with this line in it, and checks the error message. */
static void expect_failure(const char *line, const char *message) {
    struct error e = {""};
    char *text = xformat("return { workload = register {}, nemesis = function(cluster)\n%s\nend }", line);
    struct script *s = load_text(text, &(struct script_options){.sets = nullptr}, &e);
    if (!s) fail_msg("%s", e.text);
    struct quiet_world *w = quiet_world_new(5);
    struct history *h = history_new();
    if (quiet_world_start(w, s, h, &e) == 0 && quiet_world_run(w, s, 20 * NS_PER_S, &e) == 0)
        fail_msg("no error for %s", line);
    assert_string_equal(e.text, message);
    script_free(s);
    quiet_world_free(w);
    history_free(h);
    free(text);
}

static void mistakes_in_a_nemesis_are_reported_with_their_line(void **state) {
    expect_failure("cluster.kill('leader')", "test.lua:2: write cluster:kill(...), with a colon");
    expect_failure(
        "cluster:start(partition.halves)",
        "test.lua:2: expected a fault, not the function that creates it; call the function, as in partition.halves()");
    expect_failure(
        "cluster:during(partition.halves())",
        "test.lua:2: during: expected a fault and a number of seconds, as in cluster:during(partition.halves(), 5)");
    expect_failure("cluster:kill(6)", "test.lua:2: there is no node 6; nodes are numbered from 1 to 5");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mistakes_are_found_while_the_scenario_loads),
        cmocka_unit_test(mistakes_in_a_nemesis_are_reported_with_their_line),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
