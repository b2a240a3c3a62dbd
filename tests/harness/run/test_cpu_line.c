/* The line `cpu` of a result agrees with the seconds that it sums up. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#include "harness/run/result/services.h"

static void expect_line(const char *seconds, double seeds_per_minute, const char *expected) {
    char *text;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    json_t *cpu = json_loads(seconds, 0, nullptr);
    cpu_print(out, cpu, seeds_per_minute);
    fclose(out);
    assert_string_equal(text, expected);
    json_decref(cpu);
    free(text);
}

static void the_five_largest_shares_are_of_the_whole_time(void **state) {
    (void)state;
    expect_line("{\"f\": 0.2, \"b\": 2.5, \"a\": 4, \"d\": 1, \"e\": 0.8, \"c\": 1.5}", 0,
                "cpu      10.0 s: a 40 %, b 25 %, c 15 %, d 10 %, e 8 %\n");
}

static void a_hunt_has_its_rate(void **state) {
    (void)state;
    expect_line("{\"a\": 30}", 4, "cpu      30.0 s, 4.0 seeds per CPU minute: a 100 %\n");
}

static void a_cheap_run_has_no_line(void **state) {
    (void)state;
    expect_line("{\"a\": 1.9}", 0, "");
    expect_line("", 0, "");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_five_largest_shares_are_of_the_whole_time),
        cmocka_unit_test(a_hunt_has_its_rate),
        cmocka_unit_test(a_cheap_run_has_no_line),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
