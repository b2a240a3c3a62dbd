/* Each service keeps the promise of its name, and is no stronger. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/worlds/cluster/node_program/internal.h"

#define NO_SUCH_KEY (-20)
#define DIFFERS (-22)
#define STEPS 3000

static struct maelstrom_services *services;
static uint64_t now_ns;

static int set_up(void **state) {
    services = services_new(1);
    now_ns = 0;
    return 0;
}

static int tear_down(void **state) {
    services_free(services);
    return 0;
}

/* Takes over the request. Returns the value or timestamp of the reply, 0 if it has none, or its negated error code. */
static json_int_t ask(const char *service, uint8_t node, json_t *request) {
    json_object_set_new(request, "msg_id", json_integer(77));
    json_t *reply = services_answer(services, service, node, request, now_ns);
    json_int_t id = 0, value = 0, code = 0;
    const char *type = "";
    assert_int_equal(json_unpack(reply, "{s:s, s:I, s?I, s?I, s?I}", "type", &type, "in_reply_to", &id, "value", &value,
                                 "ts", &value, "code", &code),
                     0);
    assert_int_equal(id, 77);
    char *expected = code ? xstrdup("error") : xformat("%s_ok", json_string_value(json_object_get(request, "type")));
    assert_string_equal(type, expected);
    free(expected);
    json_decref(request);
    json_decref(reply);
    return code ? -code : value;
}

static json_int_t ask_text(const char *service, const char *request) {
    return ask(service, 0, json_loads(request, 0, nullptr));
}

static json_int_t get(const char *service, uint8_t node, int key) {
    return ask(service, node, json_pack("{s:s, s:i}", "type", "read", "key", key));
}

static void put(const char *service, uint8_t node, int key, int value) {
    assert_int_equal(ask(service, node, json_pack("{s:s, s:i, s:i}", "type", "write", "key", key, "value", value)), 0);
}

static json_int_t swap(const char *service, uint8_t node, int key, int from, int to) {
    return ask(service, node, json_pack("{s:s, s:i, s:i, s:i}", "type", "cas", "key", key, "from", from, "to", to));
}

static void lin_kv_shows_every_change_to_every_node_at_once(void **state) {
    assert_int_equal(get("lin-kv", 0, 1), NO_SUCH_KEY);
    assert_int_equal(swap("lin-kv", 0, 1, 0, 1), NO_SUCH_KEY);
    for (int i = 1; i < 200; i += 2) {
        put("lin-kv", 0, 1, i);
        assert_int_equal(get("lin-kv", 1, 1), i);
        assert_int_equal(swap("lin-kv", 2, 1, i - 1, 0), DIFFERS);
        assert_int_equal(swap("lin-kv", 3, 1, i, i + 1), 0);
        assert_int_equal(get("lin-kv", 4, 1), i + 1);
    }
    assert_int_equal(get("seq-kv", 0, 1), NO_SUCH_KEY);
}

static void keys_and_values_are_any_json(void **state) {
    assert_int_equal(ask_text("lin-kv", "{\"type\":\"write\",\"key\":{\"a\":1,\"b\":[]},\"value\":{\"x\":1,\"y\":2}}"),
                     0);
    assert_int_equal(
        ask_text("lin-kv", "{\"type\":\"cas\",\"key\":{\"b\":[],\"a\":1},\"from\":{\"y\":2,\"x\":1},\"to\":null}"), 0);
    assert_int_equal(ask_text("lin-kv", "{\"type\":\"cas\",\"key\":{\"a\":1,\"b\":[]},\"from\":null,\"to\":1}"), 0);
    put("lin-kv", 0, 1, 5);
    assert_int_equal(ask_text("lin-kv", "{\"type\":\"read\",\"key\":\"1\"}"), NO_SUCH_KEY);
}

static void cas_creates_a_key_only_once_and_if_asked(void **state) {
    const char *create = "{\"type\":\"cas\",\"key\":1,\"from\":8,\"to\":9,\"create_if_not_exists\":true}";
    assert_int_equal(ask_text("lin-kv", create), 0);
    assert_int_equal(ask_text("lin-kv", create), DIFFERS);
    assert_int_equal(get("lin-kv", 1, 1), 9);
    for (uint8_t node = 0; node < 9; node++)
        assert_int_equal(ask("seq-kv", node, json_loads(create, 0, nullptr)), node ? DIFFERS : 0);
}

static void unknown_requests_get_definite_errors(void **state) {
    assert_int_equal(ask_text("seq-kv", "{\"type\":\"delete\",\"key\":1}"), -10);
    assert_int_equal(ask_text("lin-tso", "{\"type\":\"read\"}"), -10);
    assert_int_equal(ask_text("lww-kv", "{\"key\":1}"), -12);
}

static void lin_tso_counts_for_all_nodes(void **state) {
    for (int i = 0; i < 20; i++)
        assert_int_equal(ask("lin-tso", (uint8_t)(i % 3), json_pack("{s:s}", "type", "ts")), i);
}

/* The states in the order of the changes are a witness: each node must be able to move only forward through them. */
static void seq_kv_is_sequential_but_not_linearizable(void **state) {
    static int states[STEPS + 1][2] = {{NO_SUCH_KEY, NO_SUCH_KEY}};
    size_t last = 0, place[3] = {}, stale_reads = 0, stale_refusals = 0;
    struct prng prng;
    prng_seed(&prng, 1, 0);
    for (int step = 1; step <= STEPS; step++) {
        uint8_t node = (uint8_t)prng_below(&prng, 3);
        int key = (int)prng_below(&prng, 2), kind = (int)prng_below(&prng, 4), latest = states[last][key];
        size_t *at = &place[node];
        if (kind == 0) put("seq-kv", node, key, step);
        json_int_t answer = kind == 0   ? 0
                            : kind == 1 ? swap("seq-kv", node, key, latest, step)
                                        : get("seq-kv", node, key);
        if (kind <= 1 && answer == 0) {
            *at = ++last;
            states[last][!key] = states[last - 1][!key];
            states[last][key] = step;
            continue;
        }
        while (*at <= last && (answer == DIFFERS ? states[*at][key] == latest : states[*at][key] != answer)) ++*at;
        assert_true(*at <= last);
        stale_reads += kind > 1 && answer != latest;
        stale_refusals += answer == DIFFERS;
    }
    assert_true(stale_reads > 0 && stale_refusals > 0);
}

static void seq_kv_never_lets_two_nodes_swap_one_value(void **state) {
    put("seq-kv", 0, 1, 1);
    for (int i = 1; i < 200; i++) {
        assert_int_equal(swap("seq-kv", 0, 1, i, i + 1), 0);
        assert_int_not_equal(swap("seq-kv", 1, 1, i, 0), 0);
    }
}

static void seq_kv_lets_a_reader_catch_up(void **state) {
    for (int i = 1; i <= 100; i++) put("seq-kv", 0, 1, i);
    for (int i = 0; i < 50; i++) assert_true(get("seq-kv", 1, 1) > 0);
    assert_int_equal(get("seq-kv", 1, 1), 100);
}

static void lww_kv_converges_but_promises_nothing_before(void **state) {
    size_t own_write_missed = 0, went_back = 0, earlier_write_won = 0, both_swapped = 0;
    for (int key = 0; key < 100; key++) {
        put("lww-kv", 0, key, 1);
        json_int_t first = get("lww-kv", 0, key);
        own_write_missed += first == NO_SUCH_KEY;
        went_back += first == 1 && get("lww-kv", 0, key) == NO_SUCH_KEY;
        now_ns += NS_PER_MS;
        put("lww-kv", 0, key, 2);
        now_ns += NS_PER_S;
        json_int_t winner = get("lww-kv", 0, key);
        assert_in_range(winner, 1, 2);
        earlier_write_won += winner == 1;
        for (uint8_t node = 0; node < 20; node++) assert_int_equal(get("lww-kv", node % 5, key), winner);
        assert_int_equal(swap("lww-kv", 0, key, (int)winner, 3), 0);
        both_swapped += swap("lww-kv", 1, key, (int)winner, 4) == 0;
        now_ns += NS_PER_S;
        assert_in_range(get("lww-kv", 0, key), 3, 4);
    }
    assert_true(own_write_missed > 0 && went_back > 0 && earlier_write_won > 0 && both_swapped > 0);
}

static uint64_t hash_of_answers(const char *service, uint64_t seed) {
    uint64_t hash = 0;
    tear_down(nullptr);
    services = services_new(seed);
    for (int i = 1; i < 100; i++) {
        put(service, 0, 1, i);
        hash = hash_mix(hash, (uint64_t)get(service, 1, 1));
    }
    return hash;
}

static void the_seed_decides_the_answers(void **state) {
    for (int i = 0; i < 2; i++) {
        const char *service = i ? "seq-kv" : "lww-kv";
        assert_true(hash_of_answers(service, 5) == hash_of_answers(service, 5));
        assert_true(hash_of_answers(service, 5) != hash_of_answers(service, 6));
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(lin_kv_shows_every_change_to_every_node_at_once),
        TEST(keys_and_values_are_any_json),
        TEST(cas_creates_a_key_only_once_and_if_asked),
        TEST(unknown_requests_get_definite_errors),
        TEST(lin_tso_counts_for_all_nodes),
        TEST(seq_kv_is_sequential_but_not_linearizable),
        TEST(seq_kv_never_lets_two_nodes_swap_one_value),
        TEST(seq_kv_lets_a_reader_catch_up),
        TEST(lww_kv_converges_but_promises_nothing_before),
        TEST(the_seed_decides_the_answers),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
