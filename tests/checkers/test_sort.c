/* Sorting within a budget: the same order as that of qsort, and an early end once the time is spent. */
/* Tier: check */
#include "checkers/internal.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

struct item {
    uint32_t key, place;
};

static int by_key_and_place(const void *a, const void *b) {
    const struct item *x = a, *y = b;
    if (x->key != y->key) return x->key < y->key ? -1 : 1;
    return x->place < y->place ? -1 : x->place > y->place;
}

static struct item *random_items(uint32_t count, uint32_t keys) {
    struct prng p;
    prng_seed(&p, count, keys);
    struct item *items = xmalloc((count + 1) * sizeof *items);
    for (uint32_t i = 0; i < count; i++) items[i] = (struct item){(uint32_t)prng_below(&p, keys), i};
    return items;
}

static void sorts_any_number_of_items(void **state) {
    static const uint32_t counts[] = {0, 1, 1000, 65536, 65537, 200000, 400000};
    for (size_t c = 0; c < sizeof counts / sizeof *counts; c++) {
        for (uint32_t keys = 1; keys <= 1000000; keys *= 1000) {
            struct budget budget = budget_of(nullptr);
            struct item *items = random_items(counts[c], keys);
            assert_true(sort_within(&budget, items, counts[c], sizeof *items, by_key_and_place));
            for (uint32_t i = 1; i < counts[c]; i++) assert_true(by_key_and_place(&items[i - 1], &items[i]) < 0);
            assert_int_equal(budget.memory_bytes, 0);
            free(items);
        }
    }
}

static struct budget spent_soon;
static uint64_t comparisons, comparisons_in_time;

static int for_a_while(const void *a, const void *b) {
    if (++comparisons == comparisons_in_time) spent_soon.deadline_ns = 0;
    return by_key_and_place(a, b);
}

static void a_sort_ends_soon_after_the_deadline(void **state) {
    skip_if_brief();
    enum { COUNT = 1000000, SOON = 65536 * 16 };
    for (comparisons_in_time = 1; comparisons_in_time < 16 * COUNT; comparisons_in_time += 3 * COUNT) {
        struct item *items = random_items(COUNT, COUNT);
        spent_soon = budget_of(nullptr);
        comparisons = 0;
        assert_false(sort_within(&spent_soon, items, COUNT, sizeof *items, for_a_while));
        assert_int_equal(spent_soon.state, BUDGET_TIME_SPENT);
        assert_true(comparisons < comparisons_in_time + SOON);
        free(items);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sorts_any_number_of_items),
        cmocka_unit_test(a_sort_ends_soon_after_the_deadline),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
