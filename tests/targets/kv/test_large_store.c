/* Incremental snapshots and images. Their reference is the whole snapshot of the same store. */
/* Tier: check */
#include "targets/kv/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SAVES_MAX = 400, WHOLE_BYTES_MAX = 2000 };

struct store {
    struct kv *kv;
    struct prng prng;
    struct buffer saves[SAVES_MAX];
    uint32_t first, count; /* the saves that are needed */
};

static struct bytes data_of(const struct buffer *b) {
    return bytes_of(b->data, b->size);
}

static struct store *store_new(uint64_t seed) {
    struct store *s = xcalloc(1, sizeof *s);
    s->kv = kv_new(nullptr);
    kv_set_whole_bytes_max(s->kv, WHOLE_BYTES_MAX);
    prng_seed(&s->prng, seed, 0);
    return s;
}

static void store_free(struct store *s) {
    for (uint32_t i = 0; i < s->count; i++) buffer_free(&s->saves[i]);
    kv_free(s->kv);
    free(s);
}

/* With `fails`, a second operation makes the command roll back. */
static void run(struct store *s, uint8_t f, uint64_t number, bool fails) {
    char key[32];
    snprintf(key, sizeof key, "%llu", (unsigned long long)number);
    struct kv_value text = {.kind = KV_BYTES, .bytes = bytes_str("0")}, integer = {.kind = KV_COUNTER, .counter = 7};
    struct kv_command c = {.ops_count = fails ? 2 : 1,
                           .ops = {{f, bytes_str(key), f == OP_WRITE || f == KV_ATTACH ? text : integer},
                                   {OP_CAS, bytes_str("absent"), text, text}}};
    uint8_t command[256], result[256];
    size_t size = kv_command_encode(&c, command, sizeof command);
    assert_true(size && kv_apply(s->kv, bytes_of(command, size), result, sizeof result));
}

static void change_randomly(struct store *s, uint64_t keys, bool with_leases) {
    static const uint8_t functions[] = {OP_WRITE, OP_DELETE, OP_APPEND, OP_ADD, KV_ATTACH, KV_GRANT, KV_REVOKE};
    for (uint64_t left = prng_below(&s->prng, 20); left > 0; left--) {
        uint8_t f = functions[prng_below(&s->prng, with_leases ? sizeof functions : 4)];
        run(s, f, kv_stands_alone(f) ? 0 : prng_below(&s->prng, keys), prng_below(&s->prng, 8) == 0);
    }
}

static size_t save(struct store *s) {
    assert_true(s->count < SAVES_MAX);
    uint32_t earlier = kv_save(s->kv, &s->saves[s->count]);
    assert_in_range(earlier, 0, s->count - s->first);
    s->first = s->count - earlier;
    return s->saves[s->count++].size;
}

static int load(struct store *s, uint32_t first) {
    kv_clear(s->kv);
    for (uint32_t i = first; i < s->count; i++)
        if (kv_load(s->kv, data_of(&s->saves[i]), i + 1 == s->count, nullptr)) return -1;
    return 0;
}

static void expect_same_after_restart(struct store *s) {
    struct buffer before = {}, after = {};
    uint64_t hash = kv_hash(s->kv);
    kv_snapshot(s->kv, &before);
    assert_int_equal(load(s, s->first), 0);
    kv_snapshot(s->kv, &after);
    assert_true(bytes_equal(data_of(&before), data_of(&after)) && kv_hash(s->kv) == hash);
    buffer_free(&before);
    buffer_free(&after);
}

/* The store grows and shrinks across its limit, the limit changes, and details begin halfway. */
static void the_needed_parts_restore_the_store(void **state) {
    uint32_t parts = 0, wholes = 0;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct store *s = store_new(seed);
        kv_set_partial_order(s->kv, seed % 4 == 0);
        while (s->count < SAVES_MAX / 2) {
            change_randomly(s, 70 * seed, s->count > SAVES_MAX / 4);
            save(s);
            *(s->count - s->first > 1 ? &parts : &wholes) += 1;
            if (prng_below(&s->prng, 20) == 0) kv_set_whole_bytes_max(s->kv, prng_below(&s->prng, 4) * 1500);
            if (prng_below(&s->prng, 3) == 0) expect_same_after_restart(s);
        }
        store_free(s);
    }
    assert_true(parts > 200 && wholes > 200);
}

static void a_save_costs_what_has_changed_and_the_disk_stays_bounded(void **state) {
    enum { KEYS = 10000, CHANGES = 100 };
    struct store *s = store_new(1);
    for (uint64_t key = 0; key < KEYS; key++) run(s, OP_WRITE, key, false);
    size_t whole = save(s), needed = 0;
    while (s->count < SAVES_MAX) {
        for (uint32_t i = 0; i < CHANGES; i++) run(s, OP_WRITE, prng_below(&s->prng, KEYS), false);
        assert_in_range(save(s), 1, 3 * whole * CHANGES / KEYS);
    }
    for (uint32_t i = s->first; i < s->count; i++) needed += s->saves[i].size;
    assert_in_range(needed, whole, whole * 5 / 2);

    expect_same_after_restart(s);
    assert_int_equal(load(s, s->first + 2), -1);
    assert_false(kv_can_restore(s->kv, data_of(&s->saves[s->count - 1]))); /* another replica must send all */
    store_free(s);
}

/* Each part repeats them, so small slices would fill the disk with their copies. */
static void changes_for_watches_do_not_multiply_on_disk(void **state) {
    struct store *s = store_new(1);
    for (uint64_t key = 0; key < 5000; key++) run(s, key == 4500 ? (uint8_t)KV_GRANT : (uint8_t)OP_WRITE, key, false);
    size_t whole = save(s), needed = 0;
    while (s->count < 100) save(s);
    for (uint32_t i = s->first; i < s->count; i++) needed += s->saves[i].size;
    assert_in_range(needed, whole, whole * 5 / 2);
    expect_same_after_restart(s);
    store_free(s);
}

static void an_image_reads_like_the_snapshot_of_its_time(void **state) {
    struct store *s = store_new(1);
    for (uint32_t round = 0; round < 20; round++) {
        struct buffer expected = {};
        buffer_append(&expected, "prefix", 6);
        struct kv_image *image = kv_image_new(s->kv, data_of(&expected));
        kv_snapshot(s->kv, &expected);
        assert_int_equal(kv_image_size(image), expected.size);
        for (uint32_t i = 0; i < 50; i++) {
            change_randomly(s, 500, round >= 10);
            uint64_t offset = prng_below(&s->prng, expected.size + 1);
            size_t size = prng_below(&s->prng, expected.size - offset + 1) >> i % 8;
            assert_true(bytes_equal(kv_image_read(image, offset, size), bytes_of(expected.data + offset, size)));
        }
        assert_true(bytes_equal(kv_image_read(image, 0, expected.size), data_of(&expected)));
        kv_image_free(image);
        buffer_free(&expected);
    }
    store_free(s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_needed_parts_restore_the_store),
        cmocka_unit_test(a_save_costs_what_has_changed_and_the_disk_stays_bounded),
        cmocka_unit_test(changes_for_watches_do_not_multiply_on_disk),
        cmocka_unit_test(an_image_reads_like_the_snapshot_of_its_time),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
