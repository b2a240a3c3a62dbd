/* The radix sort agrees with qsort, and keeps the order of equal keys. */
/* Tier: check */
#include "base/sort.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/base.h"

struct item {
    uint64_t key, position, payload;
};

static int by_key_and_position(const void *left, const void *right) {
    const struct item *a = left, *b = right;
    return a->key != b->key ? order_u64(&a->key, &b->key) : order_u64(&a->position, &b->position);
}

static void compare_with_qsort(size_t count, uint64_t least, unsigned key_bits) {
    struct item *ours = xcalloc(count + 1, sizeof *ours), *theirs = xcalloc(count + 1, sizeof *theirs);
    for (size_t i = 0; i < count; i++)
        ours[i] = theirs[i] = (struct item){least + (hash_mix(i, key_bits) >> (64 - key_bits)), i, hash_u64(i)};

    sort_by_u64(ours, count, sizeof *ours);
    qsort(theirs, count, sizeof *theirs, by_key_and_position);
    assert_memory_equal(ours, theirs, (count + 1) * sizeof *ours);
    free(ours);
    free(theirs);
}

static void keys_of_any_width_are_sorted(void **state) {
    for (unsigned bits = 1; bits <= 64; bits++)
        for (size_t count = 0; count < 5000; count = 3 * count + 1) compare_with_qsort(count, 0, bits);
}

static void large_keys_that_are_close_together_are_sorted(void **state) {
    compare_with_qsort(1000, UINT64_MAX - 4095, 12);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(keys_of_any_width_are_sorted),
                                       cmocka_unit_test(large_keys_that_are_close_together_are_sorted)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
