/* Which block of a result's table a request belongs to, on histories whose right answer is known. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/cluster/node_names.h"
#include "history/figures/figures.h"

#define MS NS_PER_MS
#define MAIN_MS 60000u
#define EVERY_MS 100u

static struct history *h;
static struct measured m;
static uint64_t latency_ms[MAIN_MS / EVERY_MS]; /* of each read */

static void answer_in(uint64_t ms, uint64_t from_ms, uint64_t to_ms) {
    for (uint64_t due = from_ms; due < to_ms; due += EVERY_MS) latency_ms[due / EVERY_MS] = ms;
}

static int set_up(void **state) {
    h = history_new();
    answer_in(2, 0, MAIN_MS);
    return 0;
}

static int tear_down(void **state) {
    history_free(h);
    node_names_use(&(struct services){});
    return 0;
}

static struct fault_record *fault(const char *kind, uint32_t nodes, uint64_t start_ms, uint64_t end_ms) {
    uint32_t f = history_fault_start(h, start_ms * MS, kind, "", "#aabbcc");
    history_fault_end(h, f, end_ms * MS, 1, 1);
    h->faults[f].nodes = nodes;
    return &h->faults[f];
}

static void elect(uint8_t node, uint64_t at_ms) {
    history_sample(h, (struct sample){at_ms * MS, SAMPLE_ROLE, node, .role = ROLE_LEADER, .text = NO_STRING});
}

/* Measures five nodes. Returns the title and the requests of each block, which must add up. */
static const char *blocks(bool lists_faults) {
    static char text[BLOCKS_MAX * 2 * BLOCK_TITLE_BYTES];
    for (uint32_t i = h->count; i < MAIN_MS / EVERY_MS; i++) {
        uint64_t due_ns = MS * EVERY_MS * i;
        history_invoke(h, due_ns, due_ns, i, 0, OP_READ, NO_STRING, VALUE_OF_NIL);
        history_complete(h, i, due_ns + latency_ms[i] * MS, OP_OK, VALUE_OF_NIL, NO_STRING);
    }
    measure_run(
        &(struct measure_input){h, .main_ns = MAIN_MS * MS, .clients = 600, .nodes = 5, .lists_faults = lists_faults},
        &m);

    uint64_t requests = 0;
    *text = 0;
    for (const struct result_block *b = m.blocks; b < m.blocks + m.blocks_count; b++) {
        string_append(text, sizeof text, "%s%s: %lu", *text ? "; " : "", *b->label ? b->label : b->title, b->requests);
        requests += b->requests;
    }
    assert_int_equal(requests, h->count);
    return text;
}

static void overlapping_faults_have_a_block_of_their_own(void **state) {
    fault("pause", 1, 10000, 14000);
    fault("delay", 2, 12000, 13000);
    answer_in(30, 12000, 13000);
    assert_string_equal(blocks(false), "no fault: 560; pause: 30; delay + pause: 10");
    assert_int_equal(m.blocks[1].latencies[0].p99.ns, 2 * MS);
    assert_int_equal(m.blocks[2].latencies[0].p50.ns, 30 * MS);
}

static void an_instant_fault_counts_for_a_second_or_until_the_next(void **state) {
    fault("restart", 1, 10000, 10001);
    fault("bump", 1, 20000, 20000);
    fault("pause", 1, 20300, 22000);
    assert_string_equal(blocks(false), "no fault: 570; restart: 10; bump: 3; pause: 17");
}

static void a_recovery_ends_with_the_last_slow_request_before_a_calm_second(void **state) {
    fault("kill", 1, 10000, 12000);
    answer_in(80, 12000, 12100);
    answer_in(80, 12900, 13000);
    answer_in(80, 14000, 14100);
    assert_string_equal(blocks(false), "no fault: 570; kill: 30");
    assert_float_equal(m.blocks[1].recovery_ms, 900, 0.01);
    assert_false(m.blocks[1].never_recovered);
}

static void a_system_that_stays_slow_never_recovers(void **state) {
    fault("kill", 1, 50000, 52000);
    answer_in(80, 50000, MAIN_MS);
    assert_string_equal(blocks(false), "no fault: 500; kill: 100");
    assert_true(m.blocks[1].never_recovered);
}

static void a_request_in_flight_belongs_to_the_fault_that_it_meets(void **state) {
    fault("pause", 1, 10050, 11000);
    fault("kill", 1, 11000, 12000);
    answer_in(1000, 10000, 10100);
    answer_in(500, 10900, 11000); /* it was due during the pause, so it stays there */
    assert_string_equal(blocks(false), "no fault: 580; pause: 10; kill: 10");
    assert_int_equal(m.blocks[CALM_BLOCK].latencies[0].p99.ns, 2 * MS);
    assert_int_equal(m.blocks[1].latencies[0].p99.ns, 1000 * MS);
}

static void a_block_has_the_roles_that_its_nodes_had(void **state) {
    elect(0, 100);
    fault("kill", 1, 10000, 11000);
    elect(1, 10500);
    fault("kill", 1, 20000, 21000);
    fault("kill", 2, 30000, 31000);
    fault("pause", 1 | 4, 40000, 41000);
    fault("pause", 31, 45000, 46000);
    fault("isolate", 0, 50000, 51000)->links[1] = 31 & ~2;
    assert_string_equal(blocks(false), "no fault: 540; kill, leader: 20; kill, follower: 10; pause, 2 followers: 10; "
                                       "pause, all nodes: 10; isolate, leader: 10");
    assert_string_equal(m.blocks[1].name, "kill");
    assert_non_null(
        strstr(blocks(true), "n1 killed (the leader): 10; n1 killed (a follower): 10; n2 killed (the leader): 10"));
}

static void each_service_has_its_own_blocks_and_leader(void **state) {
    node_names_use(&(struct services){{{"db", 7}, {"app", 8 | 16}}, 2});
    elect(0, 100);
    fault("kill", 1, 10000, 11000);
    fault("kill", 8, 20000, 21000);
    fault("kill", 2 | 8, 30000, 31000);
    assert_string_equal(blocks(false),
                        "no fault: 570; kill, db leader: 10; kill, app: 10; kill, db follower and app: 10");
    assert_string_equal(m.blocks[3].former_title, "kill, 2 followers");
}

static void a_node_of_a_service_without_roles_is_no_follower(void **state) {
    node_names_use(&(struct services){{{"db", 1}, {"app", 2 | 4 | 8 | 16}}, 2});
    elect(0, 100);
    fault("lost replies", 0, 10000, 11000)->links[0] = 2;
    fault("pause", 4, 20000, 21000);
    assert_string_equal(blocks(true), "no fault: 580; lost replies from db to app-1: 10; app-2 paused: 10");
    assert_string_equal(blocks(false), "no fault: 580; lost replies from db to app: 10; pause, app: 10");
    assert_string_equal(m.blocks[1].former_title, "lost replies, leader and 1 follower");
}

static void a_fault_on_one_node_divides_its_requests(void **state) {
    fault("disk slow", 2, 10000, 20000);
    fault("pause", 2 | 4, 30000, 40000);
    for (uint32_t op = 100; op < 200; op++) latency_ms[op] = op % 5 == 1 || op == 100 ? 40 : 2;
    blocks(false);
    for (uint32_t op = 0; op < h->count; op++) {
        if (op == 100) history_add_try(h, (struct try_record){h->invoke_ns[op], h->invoke_ns[op], op, 1, TRY_TIMEOUT});
        history_add_try(h,
                        (struct try_record){h->invoke_ns[op], h->complete_ns[op], op, (uint8_t)(op % 5), TRY_ANSWERED});
    }

    blocks(false);
    const struct block_part *node = &m.blocks[1].parts[TO_NODE_OF_FAULT], *others = &m.blocks[1].parts[TO_OTHER_NODES];
    assert_int_equal(node->requests, 21); /* one of them was answered elsewhere */
    assert_int_equal(node->latencies[0].p50.ns, 40 * MS);
    assert_int_equal(others->requests, 79);
    assert_int_equal(others->latencies[0].p99.ns, 2 * MS);
    assert_int_equal(m.blocks[2].parts[TO_OTHER_NODES].requests, 0);
}

static void faults_that_do_not_fit_share_a_block(void **state) {
    for (uint32_t i = 0; i < 4; i++) fault("skew", 1u << i, 1000, 2000);
    for (uint64_t i = 0; i < 25; i++) fault((char[]){(char)('a' + i), 0}, 1, 4000 + 2000 * i, 5000 + 2000 * i);
    assert_non_null(strstr(blocks(true), "no fault: 340; more than 3 faults at once: 10; a: 10;"));
    assert_non_null(strstr(blocks(true), "u: 10; other faults: 40"));
    assert_int_equal(m.blocks_count, BLOCKS_MAX);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(overlapping_faults_have_a_block_of_their_own),
        TEST(an_instant_fault_counts_for_a_second_or_until_the_next),
        TEST(a_recovery_ends_with_the_last_slow_request_before_a_calm_second),
        TEST(a_system_that_stays_slow_never_recovers),
        TEST(a_request_in_flight_belongs_to_the_fault_that_it_meets),
        TEST(a_block_has_the_roles_that_its_nodes_had),
        TEST(each_service_has_its_own_blocks_and_leader),
        TEST(a_node_of_a_service_without_roles_is_no_follower),
        TEST(a_fault_on_one_node_divides_its_requests),
        TEST(faults_that_do_not_fit_share_a_block),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
