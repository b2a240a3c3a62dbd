/* A workload that needs an operation which the target lacks is refused, with a message that names both. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/run/internal.h"
#include "tests/harness/run/fake_world.h"

static const char *target = "raft";

/* From now on, the target is one that can only read and write. */
static int without_append(void **state) {
    char path[] = "/tmp/harrow-target-XXXXXX";
    FILE *file = fdopen(mkstemp(path), "w");
    fputs("local f = function() end\n"
          "return { doc = 'x', node = f, ready = f, open = f, operations = { read = f, write = f } }",
          file);
    fclose(file);
    assert_int_equal(target_use_file(target = "plain", path, nullptr), 0);
    return remove(path);
}

/* Returns the exit status, and the operations that were started. */
static int run(const char *text, uint32_t *submits, struct error *e) {
    static const struct world_maker fakes = {.make = fake_make, .reset = fake_reset};
    struct run_options o = {.scenario_name = "scenarios/lists.lua",
                            .scenario_text = bytes_str(text),
                            .target = target_of(target),
                            .world = WORLD_SIM,
                            .mutant = "",
                            .seed = 1};
    struct run_result result;
    struct runner *r = runner_new_with_maker(&fakes);
    int status = runner_run(r, &o, &result, e);
    *submits = r->world ? fake_of(r->world)->submits : 0;
    run_result_free(&result);
    runner_free(r);
    return status;
}

static void a_missing_operation_is_refused_before_the_run(void **state) {
    struct error e = {};
    uint32_t submits;
    assert_int_equal(run("return { workload = append { rate = 100 } }", &submits, &e), 254);
    assert_string_equal(e.text, "plain does not support the operation `append`, which lists uses");
    assert_int_equal(submits, 0);
}

static void a_mix_without_the_missing_operation_runs(void **state) {
    struct error e = {};
    uint32_t submits;
    assert_int_equal(run("return { workload = register { rate = 100, mix = { read = 1, write = 1 } } }", &submits, &e),
                     0);
    assert_true(submits > 100);
}

static void a_lua_generator_fails_at_the_first_missing_operation(void **state) {
    struct error e = {};
    uint32_t submits;
    static const char text[] =
        "local n = 0\n"
        "return { workload = function() n = n + 1; return { f = n < 5 and 'write' or 'append', key = 'x', value = n } "
        "end }";
    assert_int_equal(run(text, &submits, &e), 254);
    assert_string_equal(e.text, "plain does not support the operation `append`, which lists uses");
    assert_int_equal(submits, 4);
}

static void the_bundled_store_refuses_custom_operations(void **state) {
    struct error e = {};
    uint32_t submits;
    target = "raft";
    assert_int_equal(run("return { workload = { f = 'enqueue', key = 'x', value = 1 } }", &submits, &e), 254);
    assert_non_null(
        strstr(e.text, "raft does not support the operation `enqueue`, which lists uses; it supports read, write,"));
    assert_int_equal(submits, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_missing_operation_is_refused_before_the_run),
        cmocka_unit_test(a_mix_without_the_missing_operation_runs),
        cmocka_unit_test(a_lua_generator_fails_at_the_first_missing_operation),
        cmocka_unit_test(the_bundled_store_refuses_custom_operations),
    };
    return cmocka_run_group_tests(tests, without_append, nullptr);
}
