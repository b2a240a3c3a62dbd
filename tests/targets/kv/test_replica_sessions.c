/* Sessions whose numbers a replica chooses: they commute with unrelated commands, and no number is given twice. */
/* Tier: check */
#include "targets/kv/kv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { COMMANDS = 60 };

static uint8_t out[KV_RESULT_BYTES_MAX];

static struct kv *new_store(void) {
    struct kv *kv = kv_new(nullptr);
    kv_set_partial_order(kv, true);
    return kv;
}

static struct bytes encode(const struct kv_command *c) {
    static uint8_t encoded[128];
    return bytes_of(encoded, kv_command_encode(c, encoded, sizeof encoded));
}

static struct kv_result apply(struct kv *kv, struct kv_command c) {
    struct kv_result r;
    assert_true(kv_result_decode(bytes_of(out, kv_apply(kv, encode(&c), out, sizeof out)), &r));
    return r;
}

static struct kv_command opening(const struct kv *kv, uint8_t replica, uint64_t *counter) {
    uint8_t encoded[KV_OPENING_BYTES];
    struct kv_command c;
    assert_true(kv_command_decode(kv_next_opening(kv, replica, counter, encoded), &c));
    return c;
}

static struct kv_command increment(uint64_t session, uint64_t sequence, const char *key) {
    struct kv_op add = {.f = OP_ADD, .key = bytes_str(key), .value = {.kind = KV_COUNTER, .counter = 1}};
    return (struct kv_command){session, sequence, 1, {add}};
}

static bool interfere(struct kv_command a, struct kv_command b) {
    struct footprint x[FOOTPRINT_MAX], y[FOOTPRINT_MAX];
    uint32_t in_x = kv_footprint(encode(&a), x), in_y = kv_footprint(encode(&b), y);
    for (uint32_t i = 0; i < in_x; i++)
        for (uint32_t k = 0; k < in_y; k++)
            if (x[i].key == y[k].key && !(x[i].reads_only && y[k].reads_only)) return true;
    return false;
}

static void an_opening_interferes_only_with_its_own_position(void **state) {
    struct kv *kv = new_store();
    uint64_t counter = 0;
    struct kv_command first = opening(kv, 0, &counter), second = opening(kv, 0, &counter);
    assert_false(interfere(first, second));
    assert_false(interfere(first, opening(kv, 1, &(uint64_t){})));
    assert_false(interfere(first, increment(1, 1, "k")));
    assert_false(interfere(first, increment(second.sequence, 1, "k")));
    assert_true(interfere(first, increment(first.sequence, 1, "k")));
    kv_free(kv);
}

static void a_number_that_is_chosen_twice_is_given_once(void **state) {
    struct kv *kv = new_store();
    struct kv_command same = opening(kv, 2, &(uint64_t){});
    uint64_t first = apply(kv, same).session;
    assert_int_equal(apply(kv, increment(first, 1, "k")).values[0].counter, 1);

    uint64_t second = apply(kv, same).session, third = apply(kv, same).session;
    assert_true(first < second && second < third);
    assert_int_equal(apply(kv, increment(first, 1, "k")).status, KV_NO_SESSION);
    assert_int_equal(apply(kv, increment(third, 1, "k")).values[0].counter, 2);
    kv_free(kv);
}

static void after_a_restart_a_replica_expires_its_oldest_session(void **state) {
    struct kv *kv = new_store(), *restarted = new_store();
    uint64_t counter = 0, ordinary = apply(kv, (struct kv_command){}).session;
    uint64_t other = apply(kv, opening(kv, 0, &(uint64_t){})).session;
    uint64_t first = apply(kv, opening(kv, 14, &counter)).session;
    for (uint32_t i = 0; i < KV_SESSIONS_RAISED_MAX; i++) apply(kv, opening(kv, 14, &counter));

    struct buffer snapshot = {};
    kv_snapshot(kv, &snapshot);
    assert_int_equal(kv_restore(restarted, bytes_of(snapshot.data, snapshot.size), nullptr), 0);
    assert_int_equal(kv_hash(restarted), kv_hash(kv));

    apply(restarted, opening(restarted, 14, &(uint64_t){}));
    assert_int_equal(apply(restarted, (struct kv_command){.sequence = 1}).session, ordinary + 1);
    assert_int_equal(apply(restarted, increment(first, 1, "k")).status, KV_NO_SESSION);
    assert_int_equal(apply(restarted, increment(first + 1, 1, "k")).status, KV_NO_SESSION);
    assert_int_equal(apply(restarted, increment(first + 2, 1, "k")).status, KV_OK);
    assert_int_equal(apply(restarted, increment(other, 1, "k")).status, KV_OK);
    assert_int_equal(apply(restarted, increment(ordinary, 1, "k")).status, KV_OK);
    buffer_free(&snapshot);
    kv_free(kv);
    kv_free(restarted);
}

/* Uses few positions and several numbers for each, so that openings often expire a session that is in use. */
static struct kv_command random_command(const struct kv *empty, struct prng *p) {
    static const char *const keys[] = {"a", "b", "c", "d", "e"};
    uint64_t counter = prng_below(p, 2);
    counter += prng_below(p, 3) * KV_SESSIONS_RAISED_MAX;
    struct kv_command c = opening(empty, (uint8_t)prng_below(p, 2), &counter);
    if (prng_below(p, 4) == 0) c.sequence = 1 + prng_below(p, 3); /* an ordinary session */
    const char *key = keys[prng_below(p, 5)];
    return prng_below(p, 4) ? increment(c.sequence, 1 + prng_below(p, 4), key) : c;
}

static uint64_t hash_of_answer(struct kv *kv, const struct kv_command *c) {
    return hash_bytes(bytes_of(out, kv_apply(kv, encode(c), out, sizeof out)), 0);
}

static void commands_that_do_not_interfere_commute(void **state) {
    static struct kv_command commands[COMMANDS];
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct kv *straight = new_store(), *shuffled = new_store();
        uint64_t answers[COMMANDS];
        uint32_t order[COMMANDS], swaps = 0;
        struct prng p;
        prng_seed(&p, seed, 0);
        for (uint32_t k = 0; k < COMMANDS; k++) {
            commands[k] = random_command(shuffled, &p);
            answers[k] = hash_of_answer(straight, &commands[k]);
            order[k] = k;
        }

        for (uint32_t attempt = 0; attempt < 1000; attempt++) {
            uint32_t at = (uint32_t)prng_below(&p, COMMANDS - 1), first = order[at];
            if (interfere(commands[first], commands[order[at + 1]])) continue;
            order[at] = order[at + 1];
            order[at + 1] = first;
            swaps++;
        }
        assert_true(swaps > 100);

        for (uint32_t k = 0; k < COMMANDS; k++)
            assert_int_equal(hash_of_answer(shuffled, &commands[order[k]]), answers[order[k]]);
        assert_int_equal(kv_hash(straight), kv_hash(shuffled));
        kv_free(straight);
        kv_free(shuffled);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_opening_interferes_only_with_its_own_position),
        cmocka_unit_test(a_number_that_is_chosen_twice_is_given_once),
        cmocka_unit_test(after_a_restart_a_replica_expires_its_oldest_session),
        cmocka_unit_test(commands_that_do_not_interfere_commute),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
