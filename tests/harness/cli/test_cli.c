/* Tests options, suggestions for misspelt names, and pragmas. cli.sh tests the commands end to end. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "harness/cli/cli.h"

#define WORDS_MAX 16

/* Parses the words of `line`, which stay alive in `words` as long as c does. */
static int parse(struct cli *c, const char *command, const char *line, char *words, size_t size, struct error *e) {
    char *argv[WORDS_MAX], *rest = nullptr;
    int argc = 0;
    bool help_asked;
    *c = (struct cli){.command = command_find(command)};
    assert_non_null(c->command);
    snprintf(words, size, "%s", line);
    for (char *w = strtok_r(words, " ", &rest); w; w = strtok_r(nullptr, " ", &rest)) argv[argc++] = w;
    return options_parse(c, argc, argv, &help_asked, e);
}

static void options_come_in_every_usual_form(void **state) {
    struct cli c;
    struct error e = {};
    char words[256];
    assert_int_equal(parse(&c, "hunt", "x --seeds=3..9 -j4 --target raft --set a=1 --set b=c=d --set a=2 --keep-going",
                           words, sizeof words, &e),
                     0);
    assert_string_equal(c.arguments[0], "x");
    assert_int_equal(c.seeds.first, 3);
    assert_int_equal(c.seeds.last, 9);
    assert_int_equal(c.number[OPTION_JOBS], 4);
    assert_string_equal(c.given[OPTION_TARGET], "raft");
    assert_int_equal(c.sets_count, 2);
    assert_string_equal(c.sets[0].value, "2"); /* the last one wins */
    assert_string_equal(c.sets[1].value, "c=d");
    assert_non_null(c.given[OPTION_KEEP_GOING]);
}

static void expect_refused(const char *command, const char *line, const char *part) {
    struct cli c;
    struct error e = {};
    char words[256];
    assert_int_equal(parse(&c, command, line, words, sizeof words, &e), -1);
    if (!strstr(e.text, part)) fail_msg("\"%s\" does not contain \"%s\"", e.text, part);
}

static void wrong_options_are_refused_with_a_hint(void **state) {
    expect_refused("run", "x --sed 1", "did you mean --seed?");
    expect_refused("run", "x --seed", "needs a value");
    expect_refused("run", "x --seed -1", "cannot be \"-1\"");
    expect_refused("run", "x --seed 9223372036854775808", "cannot be");
    expect_refused("run", "x --json=yes", "takes no value");
    expect_refused("run", "x --time 0", "cannot be");
    expect_refused("run", "x --set novalue", "cannot be");
    expect_refused("run", "x --set =5", "cannot be");
    expect_refused("run", "x --without fire", "cannot be");
    expect_refused("run", "x y", "does not take \"y\"");
    expect_refused("run", "", "missing argument: harrow run SCENARIO");
    expect_refused("run", "x --junit f", "has no option --junit");
    expect_refused("run", "x -z", "has no option -z");
    expect_refused("hunt", "x --seeds 9..3", "cannot be");
    expect_refused("hunt", "x --seeds a..b", "cannot be");
    expect_refused("hunt", "x -j 0", "cannot be");
    expect_refused("hunt", "x -j 100000", "cannot be");
}

static void seconds_are_exact(void **state) {
    uint64_t ns = 0;
    assert_int_equal(parse_seconds("0.1", &ns), 0);
    assert_int_equal(ns, 100000000);
    assert_int_equal(parse_seconds("60s", &ns), 0);
    assert_int_equal(ns, 60 * NS_PER_S);
    assert_int_equal(parse_seconds("1.0000000019", &ns), 0);
    assert_int_equal(ns, NS_PER_S + 1);
    assert_int_equal(parse_seconds("", &ns), -1);
    assert_int_equal(parse_seconds("1x", &ns), -1);
    assert_int_equal(parse_seconds("1.5m", &ns), 0);
    assert_int_equal(ns, 90 * NS_PER_S);
    assert_int_equal(parse_seconds("99999999999999999999", &ns), -1);
}

static void near_misses_are_found_and_far_ones_are_not(void **state) {
    const char *names[] = {"run", "replay", "report", "scenarios"};
    assert_string_equal(nearest_name("scenario", names, 4), "scenarios");
    assert_string_equal(nearest_name("reply", names, 4), "replay");
    assert_string_equal(nearest_name("rep", names, 4), "replay");
    assert_string_equal(nearest_name("commit_index", (const char *[]){"commit_term", "commit"}, 2), "commit");
    assert_null(nearest_name("xyzzy", names, 4));
}

static int load_source(struct source *s, const char *text, struct error *e) {
    char folder[] = "/tmp/harrow-test-XXXXXX";
    assert_non_null(mkdtemp(folder));
    char *path = xformat("%s/pinned.lua", folder);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
    int failed = cli_source_load(s, path, e);
    unlink(path);
    rmdir(folder);
    free(path);
    return failed;
}

static void a_scenario_can_pin_its_run_and_the_command_line_overrides_it(void **state) {
    const char *text = "-- found long ago\n-- harrow: --seed 7 --time 2.5 --set clients=4\n"
                       "-- harrow: --set keys=2 --without clock\nreturn {}\n";
    struct source s;
    struct error e = {};
    assert_int_equal(load_source(&s, text, &e), 0);
    struct cli c = {.command = command_find("run"), .sets = {{"clients", "9"}}, .sets_count = 1};
    struct run_options o = cli_source_options(&s, &c, nullptr);
    assert_true(s.seed_known);
    assert_int_equal(o.seed, 7);
    assert_int_equal(o.time_ns, 2500 * NS_PER_MS);
    assert_int_equal(o.without, 1u << FAULT_CLOCK);
    assert_int_equal(o.sets_count, 2);
    assert_string_equal(o.sets[0].key, "keys");
    assert_string_equal(o.sets[1].value, "9");
    c.given[OPTION_SEED] = "8";
    c.number[OPTION_SEED] = 8;
    o = cli_source_options(&s, &c, nullptr);
    assert_int_equal(o.seed, 8);
    scenario_source_free(&s);
}

static void a_wrong_pragma_is_an_error_that_names_the_file(void **state) {
    struct source s;
    struct error e = {};
    assert_int_equal(load_source(&s, "-- harrow: --sede 7\n", &e), -1);
    assert_non_null(strstr(e.text, "pinned.lua"));
    assert_non_null(strstr(e.text, "--seed"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(options_come_in_every_usual_form),
        cmocka_unit_test(wrong_options_are_refused_with_a_hint),
        cmocka_unit_test(seconds_are_exact),
        cmocka_unit_test(near_misses_are_found_and_far_ones_are_not),
        cmocka_unit_test(a_scenario_can_pin_its_run_and_the_command_line_overrides_it),
        cmocka_unit_test(a_wrong_pragma_is_an_error_that_names_the_file),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
