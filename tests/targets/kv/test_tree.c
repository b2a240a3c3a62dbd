/* The copy-on-write tree against an array, with copies that change independently. */
/* Tier: check */
#include "targets/kv/tree.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { KEYS = 3000, COPIES = 3, VALUE_BYTES_MAX = 5000 };

/* A key is its number, big-endian. A value is its size, repeated. */
struct model {
    struct tree tree;
    uint16_t sizes[KEYS]; /* 0: absent */
    uint32_t next;        /* during a walk */
};
#define KEY(n) bytes_of((uint8_t[]){(uint8_t)((n) >> 8), (uint8_t)(n)}, 2)

static void check_value_of_size(struct bytes value, uint16_t size) {
    assert_int_equal(value.size, size);
    assert_true(value.data[0] == (uint8_t)size && memcmp(value.data, value.data + 1, size - 1u) == 0);
}

static void skip_absent(struct model *m) {
    while (m->next < KEYS && !m->sizes[m->next]) m->next++;
}

static bool expect_next(void *ctx, struct bytes key, struct bytes value) {
    struct model *m = ctx;
    skip_absent(m);
    assert_true(bytes_equal(key, KEY(m->next)));
    check_value_of_size(value, m->sizes[m->next++]);
    return true;
}

static void expect_items_from(struct model *m, uint32_t first) {
    m->next = first;
    assert_true(tree_walk(&m->tree, KEY(first), expect_next, m));
    skip_absent(m);
    assert_int_equal(m->next, KEYS);
}

static void set(struct model *m, uint32_t key, uint16_t size) {
    struct bytes value = {};
    assert_int_equal(tree_get(&m->tree, KEY(key), &value), m->sizes[key] > 0);
    if (m->sizes[key]) check_value_of_size(value, m->sizes[key]);
    m->sizes[key] = size;
    if (size)
        memset(tree_put(&m->tree, KEY(key), size), size, size);
    else
        tree_erase(&m->tree, KEY(key));
}

static void copies_keep_their_own_items_in_order(void **state) {
    static struct model models[COPIES];
    struct prng p;
    prng_seed(&p, 1, 0);
    for (uint32_t round = 0; round < 200; round++) {
        struct model *m = &models[prng_below(&p, COPIES)], *other = &models[prng_below(&p, COPIES)];
        uint32_t first = (uint32_t)prng_below(&p, KEYS), stride = round % 3 ? 1 : KEYS - 7;
        bool erases = prng_below(&p, 3) == 0; /* whole runs of keys, so that inner nodes become empty */
        for (uint32_t i = (uint32_t)prng_below(&p, KEYS / 2); i > 0; i--) {
            uint64_t size = 1 + prng_below(&p, prng_below(&p, 50) ? 20 : VALUE_BYTES_MAX);
            set(m, (first + i * stride) % KEYS, erases ? 0 : (uint16_t)size);
        }
        expect_items_from(m, first);
        expect_items_from(other, 0);
        if (other == m) continue;
        tree_clear(&other->tree);
        *other = *m;
        other->tree = tree_copy(&m->tree);
    }

    for (struct model *m = models; m < models + COPIES; m++) {
        for (uint32_t key = 0; key < KEYS; key++) set(m, key, 0);
        assert_null(m->tree.root);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(copies_keep_their_own_items_in_order)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
