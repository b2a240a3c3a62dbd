/* When the two worlds of a comparison agree, on figures made by hand. */
/* Tier: check */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "harness/search/compare/comparison.h"
#include "reports/internal.h"

enum { COLUMNS = 6 };

/* The targets a, b and c have one run in each world, whose only figure is the failover. Returns what the
 * conclusions say about the worlds. */
static const char *conclude(const double failovers_ms[COLUMNS], json_t **agreement) {
    static const char *const names[] = {"a", "b", "c"};
    static struct measured measured[COLUMNS];
    struct compared_run runs[COLUMNS];
    static struct shared_result results[COLUMNS];
    struct run_batch batch = {};
    struct compare k = {.batch = &batch, .worlds = "sim,local", .sides_count = COLUMNS, .results = results};
    for (size_t i = 0; i < COLUMNS; i++) {
        for (size_t m = 0; m < MEASURES; m++) measured[i].values[m] = NAN;
        measured[i].values[MEASURE_FAILOVER_MEDIAN] = failovers_ms[i];
        runs[i] = (struct compared_run){.done = true, .measured = &measured[i]};
        k.sides[i].mutant = "";
        k.targets[i] = (struct compared_target){
            names[i / 2], &runs[i], 1, .valid = 1, .plain_name = names[i / 2], .world = i % 2 ? "local" : "sim"};
    }
    k.comparison = (struct comparison){.world = k.worlds, .targets = k.targets, .targets_count = COLUMNS};
    json_t *root = compare_json(&k, false), *lines = json_object_get(root, "conclusions");
    const char *text = "";
    for (size_t i = 0; i < json_array_size(lines); i++) {
        const char *line = json_string_value(json_array_get(lines, i));
        if (strstr(line, "world")) text = text_printf("%s%s\n", text, line);
    }
    if (agreement) *agreement = json_incref(json_object_get(root, "agreement"));
    json_decref(root);
    return text;
}

static void a_cell_agrees_within_a_fifth_in_both_directions(void **state) {
    json_t *a;
    conclude((double[]){100, 119, 100, 121, 121, 100}, &a);
    const json_t *cells = json_object_get(a, "cells"), *first = json_array_get(cells, 0);
    assert_int_equal(json_array_size(cells), 3);
    assert_int_equal(json_integer_at(a, "agreeing"), 1);
    assert_true(json_true_at(first, "agrees") && json_number_at(first, "ratio") == 1.19);
    json_decref(a);
}

static void a_figure_that_one_world_lacks_does_not_agree(void **state) {
    assert_string_equal(conclude((double[]){100, NAN, NAN, NAN, 0, 0}, nullptr),
                        "The worlds agree within 20 % in 1 of 2 cells.\n"
                        "No two targets differ by more than 20 % in either world.\n");
}

static void only_targets_that_differ_can_be_reversed(void **state) {
    assert_string_equal(conclude((double[]){100, 110, 110, 100, 300, 105}, nullptr),
                        "The worlds agree within 20 % in 2 of 3 cells.\n"
                        "Where two targets differ by more than 20 %, the worlds rank them alike in 1 of 2 cases. "
                        "They disagree about a and c (failover, median).\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cell_agrees_within_a_fifth_in_both_directions),
        cmocka_unit_test(a_figure_that_one_world_lacks_does_not_agree),
        cmocka_unit_test(only_targets_that_differ_can_be_reversed),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
