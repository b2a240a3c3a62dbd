/* Chain replication, one situation at a time, and whole clusters under random disturbance. */
/* Tier: check */
#include "targets/protocols/chain/chain.h"
#include "targets/protocols/invariants.h"
#include "tests/support.h"
#include "tests/targets/protocols/step_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define TIMEOUT_NS (300 * NS_PER_MS) /* as in step_config */

static void keep_chain(void *ctx, const char *name, uint64_t value) {
    struct order *o = ctx;
    for (; value && strcmp(name, "chain") == 0; value >>= 4) o->node[o->length++] = (uint8_t)((value & 15) - 1);
}

static struct order chain_at(const struct step_cluster *c, uint8_t node) {
    struct order o = {};
    chain_protocol.visit(c->node[node].state, &(struct visitor){&o, keep_chain});
    return o;
}

/* Returns a cluster whose chain has all nodes, and sets `n` to their order. */
static struct step_cluster *cluster(uint8_t nodes, enum read_mode reads, uint8_t *n) {
    struct config config = step_config();
    config.reads = reads;
    config.clock_drift_ppm_max = 50000;
    struct step_cluster *c = step_new(&chain_protocol, nodes, &config, 1);
    step_run(c, 2 * NS_PER_S);
    step_settle(c);
    struct order o = chain_at(c, 0);
    assert_int_equal(o.length, nodes);
    memcpy(n, o.node, nodes);
    return c;
}

static void expect_chain(const struct step_cluster *c, struct order wanted) {
    struct order found = chain_at(c, wanted.node[0]);
    assert_int_equal(order_pack(&found), order_pack(&wanted));
}
#define EXPECT_CHAIN(c, ...) expect_chain(c, (struct order){sizeof((uint8_t[]){__VA_ARGS__}), {__VA_ARGS__}})

static bool succeeded(const struct step_cluster *c, uint8_t node, uint64_t token) {
    const struct step_answer *a = step_answer(c, node, token);
    return a && a->status == STATUS_OK;
}

static void pass_on(struct step_cluster *c, uint8_t from, uint8_t to) {
    step_sync_all(c);
    step_deliver(c, from, to);
}

static void an_update_passes_every_disk_in_order_and_the_tail_commits_it(void **state) {
    uint8_t n[3];
    struct step_cluster *c = cluster(3, READ_INDEX, n);
    step_stall_disks(c, true);
    step_propose(c, n[0], 1, "a");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(c->messages_count, 0);
        step_sync_all(c);
        assert_int_equal(c->messages_count, 1);
        step_deliver(c, n[i], n[i + 1]);
    }
    assert_int_equal(c->node[n[2]].applied_count, 0);
    step_sync_all(c);
    assert_int_equal(c->node[n[2]].applied_count, 1);
    assert_false(succeeded(c, n[0], 1));
    step_deliver(c, n[2], n[0]);
    assert_true(succeeded(c, n[0], 1));
    step_deliver(c, n[2], n[1]);
    assert_true(step_converged(c));
    assert_int_equal(c->messages_count, 0);
    step_free(c);
}

static void only_the_head_takes_updates_and_only_the_tail_queries(void **state) {
    uint8_t n[3];
    struct step_cluster *c = cluster(3, READ_INDEX, n);
    for (int i = 0; i < 3; i++) {
        step_propose(c, n[i], 1, "a");
        step_read(c, n[i], 2);
        step_run(c, 20 * NS_PER_MS);
        assert_int_equal(step_answer(c, n[i], 1)->status, i == 0 ? STATUS_OK : STATUS_NOT_LEADER);
        assert_int_equal(step_answer(c, n[i], 2)->status, i == 2 ? STATUS_OK : STATUS_NOT_LEADER);
    }
    step_free(c);
}

static void the_successor_replaces_a_failed_head_and_completes_its_update(void **state) {
    uint8_t n[5];
    struct step_cluster *c = cluster(5, READ_LEASE, n);
    step_propose(c, n[0], 1, "a");
    pass_on(c, n[0], n[1]);
    step_drop(c, n[1], n[2]);
    step_crash(c, n[0]);
    step_run(c, TIMEOUT_NS / 2);
    step_read(c, n[4], 2);
    assert_true(succeeded(c, n[4], 2)); /* queries need no head */
    step_run(c, TIMEOUT_NS);
    EXPECT_CHAIN(c, n[1], n[2], n[3], n[4]);
    assert_int_equal(c->node[n[4]].applied_count, 1);
    step_free(c);
}

static void the_chain_closes_around_a_failed_middle_or_tail_and_loses_no_update(void **state) {
    for (int failed = 1; failed < 3; failed++) {
        uint8_t n[3];
        struct step_cluster *c = cluster(3, READ_INDEX, n);
        step_propose(c, n[0], 1, "a");
        step_crash(c, n[failed]);
        step_run(c, 2 * TIMEOUT_NS);
        EXPECT_CHAIN(c, n[0], n[3 - failed]);
        assert_true(succeeded(c, n[0], 1));
        step_free(c);
    }
}

static void a_broken_link_or_a_stalled_disk_is_left_out(void **state) {
    uint8_t n[3];
    struct step_cluster *c = cluster(3, READ_INDEX, n);
    c->cut[n[1]] = 1u << n[2];
    step_propose(c, n[0], 1, "a");
    step_run(c, 10 * TIMEOUT_NS);
    EXPECT_CHAIN(c, n[0], n[1]);
    assert_true(succeeded(c, n[0], 1));
    step_free(c);

    c = cluster(3, READ_INDEX, n);
    c->node[n[0]].stalled = true;
    step_propose(c, n[0], 1, "a");
    step_run(c, 10 * TIMEOUT_NS);
    EXPECT_CHAIN(c, n[1], n[2]);
    step_free(c);
}

/* Sends an update and a query to every node. Returns whether both were served within an election timeout. */
static bool serves_both(struct step_cluster *c, uint64_t token) {
    for (uint8_t node = 0; node < c->nodes; node++) {
        step_propose(c, node, token, "a");
        step_read(c, node, token + 1);
    }
    step_run(c, TIMEOUT_NS);
    bool updated = false, queried = false;
    for (uint8_t node = 0; node < c->nodes; node++) {
        updated |= succeeded(c, node, token);
        queried |= succeeded(c, node, token + 1);
    }
    return updated && queried;
}

/* Updates still pass, so without the probes the chain would fail only when its window is full. */
static void a_new_chain_drops_a_node_whose_acknowledgements_are_lost(void **state) {
    uint8_t n[5];
    struct step_cluster *c = cluster(5, READ_INDEX, n);
    c->cut[n[2]] = 1u << n[1];
    step_crash(c, n[4]);
    step_run(c, 4 * TIMEOUT_NS);
    EXPECT_CHAIN(c, n[0], n[1], n[3]);
    step_free(c);
}

/* The head hears only two nodes, and neither of them has links in both directions to a majority. */
static void a_head_steps_down_if_its_chains_commit_but_no_tail_reaches_a_majority(void **state) {
    uint8_t n[5];
    struct step_cluster *c = cluster(5, READ_INDEX, n);
    c->cut[n[2]] = 1u << n[0] | 1u << n[3];
    c->cut[n[3]] = 1u << n[1] | 1u << n[4];
    c->cut[n[4]] = 1u << n[0];
    step_run(c, 10 * TIMEOUT_NS); /* no query reveals the fault */
    assert_int_not_equal(step_leader(c), n[0]);
    assert_true(serves_both(c, 1));
    step_free(c);
}

/* The head's updates are lost, but its heartbeats and all probes arrive. So every link seems to work. */
static void a_head_steps_down_if_its_chains_keep_failing_for_an_unknown_reason(void **state) {
    uint8_t n[5];
    struct step_cluster *c = cluster(5, READ_INDEX, n);
    step_propose(c, n[0], 1, "a");
    for (uint64_t end_ns = c->now_ns + 10 * TIMEOUT_NS; c->now_ns < end_ns; step_run(c, c->latency_ns / 2))
        for (struct step_message *m = c->messages; m < c->messages + c->messages_count; m++)
            if (m->from == n[0] && m->kind == CHAIN_UPDATE) m->due_ns = UINT64_MAX;
    assert_int_not_equal(step_leader(c), n[0]);
    assert_true(serves_both(c, 2));
    step_free(c);
}

static void a_chain_never_shrinks_below_a_majority(void **state) {
    uint8_t n[5];
    struct step_cluster *c = cluster(5, READ_INDEX, n);
    for (uint8_t left = 4; left >= 2; left--) {
        step_crash(c, n[left]);
        step_propose(c, n[0], left, "a");
        step_run(c, 4 * TIMEOUT_NS);
        assert_int_equal(succeeded(c, n[0], left), left >= 3);
    }
    /* Another majority, in which only one node has the updates. */
    step_crash(c, n[0]);
    step_crash(c, n[1]);
    for (int i = 2; i < 5; i++) step_boot(c, n[i]);
    step_run(c, 10 * TIMEOUT_NS);
    for (int i = 2; i < 5; i++) assert_int_equal(c->node[n[i]].applied_count, 2);
    step_free(c);
}

static void a_node_that_returns_copies_a_snapshot_and_becomes_the_tail(void **state) {
    uint8_t n[3];
    struct step_cluster *c = cluster(3, READ_INDEX, n);
    c->snapshot_bytes = 10000;
    step_crash(c, n[1]);
    for (uint64_t token = 1; token <= 100; token++) {
        step_propose(c, n[0], token, "a");
        step_run(c, 20 * NS_PER_MS);
    }
    step_boot(c, n[1]);
    step_run(c, 5 * TIMEOUT_NS);
    assert_true(c->delivered[CHAIN_SNAPSHOT] >= 5);
    EXPECT_CHAIN(c, n[0], n[2], n[1]);
    assert_true(step_converged(c));
    step_free(c);
}

/* The tail renews its lease until the head, which cannot hear it, starts another epoch. */
static void a_new_chain_waits_for_the_lease_of_a_removed_tail(void **state) {
    uint8_t n[3];
    struct step_cluster *c = cluster(3, READ_LEASE, n);
    c->cut[n[2]] = 1u << n[0];
    while (step_leader(c) == n[0]) step_run(c, NS_PER_MS / 2);
    step_isolate(c, n[2], true);
    while (step_leader(c) != n[0]) step_run(c, NS_PER_MS);
    EXPECT_CHAIN(c, n[0], n[1]);
    step_propose(c, n[0], 1, "a");
    uint64_t served = 0;
    for (uint64_t token = 2; token < 60; token++) {
        step_read(c, n[2], token);
        served += succeeded(c, n[2], token);
        assert_false(succeeded(c, n[2], token) && c->node[n[1]].applied_count);
        step_run(c, 10 * NS_PER_MS);
    }
    assert_true(served > 10);
    assert_true(succeeded(c, n[0], 1));
    step_free(c);
}

static void without_leases_a_tail_that_is_cut_off_serves_nothing_whatever_its_clock_says(void **state) {
    uint8_t n[3];
    struct step_cluster *c = cluster(3, READ_INDEX, n);
    step_isolate(c, n[2], true);
    step_read(c, n[2], 1);
    step_run(c, 2 * TIMEOUT_NS);
    assert_int_equal(step_answer(c, n[2], 1)->status, STATUS_NOT_LEADER);
    step_free(c);
}

static void a_tail_that_restarts_serves_only_in_a_later_epoch(void **state) {
    uint8_t n[2];
    struct step_cluster *c = cluster(2, READ_INDEX, n);
    uint64_t epoch = step_probe(c, n[1]).term, token = 0;
    step_restart(c, n[1]);
    do {
        step_read(c, n[1], ++token);
        step_run(c, 5 * NS_PER_MS);
    } while (!succeeded(c, n[1], token) && token < 100);
    assert_true(succeeded(c, n[1], token));
    assert_true(step_probe(c, n[1]).term > epoch);
    step_free(c);
}

static void a_node_that_starts_late_is_in_the_first_chain(void **state) {
    struct step_cluster *c = step_new(&chain_protocol, 3, nullptr, 1);
    step_crash(c, 2);
    while (step_leader(c) == NODE_NONE) step_run(c, NS_PER_MS);
    step_boot(c, 2);
    step_run(c, 10 * TIMEOUT_NS);
    assert_int_equal(chain_at(c, 0).length, 3);
    assert_int_equal(step_probe(c, 0).term, 1);
    step_free(c);
}

static void the_head_hands_over_without_a_timeout(void **state) {
    uint8_t n[3];
    struct step_cluster *c = cluster(3, READ_LEASE, n);
    step_propose(c, n[0], 1, "a");
    step_transfer(c, n[0], n[2]);
    step_run(c, 20 * NS_PER_MS);
    assert_true(succeeded(c, n[0], 1));
    EXPECT_CHAIN(c, n[2], n[1]);
    step_free(c);
}

static void malformed_chains_are_refused(void **state) {
    static const struct order wrong[] = {{0}, {2, {1, 1}}, {1, {1}}, {2, {1, 7}}, {2, {2, 1}}};
    struct step_cluster *c = step_new(&chain_protocol, 3, nullptr, 1);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        uint8_t bytes[64];
        struct chain_message m = {.kind = CHAIN_HEARTBEAT, .epoch = 1, .order = wrong[i]};
        step_receive(c, 0, 1, bytes_of(bytes, chain_message_encode(&m, bytes, sizeof bytes)));
        assert_int_equal(c->node[0].fx.refused_messages, i + 1);
    }
    assert_int_equal(chain_at(c, 0).length, 0);
    step_free(c);
}

/* These tests play three replicas, and show the observer what they do. */
static struct observer o;
static uint64_t written;

static void show(uint8_t node, struct effect e, bool durable) {
    e.written = ++written;
    chain_invariants.effect(&o, node, &e);
    if (durable) chain_invariants.durable(&o, node, written);
}

static void show_message(uint8_t node, struct chain_message m) {
    uint8_t bytes[128];
    show(node, (struct effect){EFFECT_SEND, .bytes = bytes_of(bytes, chain_message_encode(&m, bytes, sizeof bytes))},
         false);
}

static void show_epoch(uint32_t voters, struct order order) {
    o = (struct observer){.nodes = 3, .state = chain_invariants.create()};
    chain_invariants.reset(&o);
    EACH_PLACE(voter, voters) show((uint8_t)voter, (struct effect){EFFECT_META, .term = 1, .to = 0}, true);
    show(0, (struct effect){EFFECT_ROLE, .role = ROLE_LEADER, .term = 1}, false);
    show_message(0, (struct chain_message){CHAIN_HEARTBEAT, .epoch = 1, .order = order});
}

static void expect_broken(const char *invariant) {
    assert_string_equal(o.broken, invariant);
    chain_invariants.destroy(o.state);
}

static void each_invariant_can_fail(void **state) {
    const struct order two = {2, {0, 1}};
    const struct effect append = {EFFECT_APPEND, .index = 1, .term = 1};
    show_epoch(1, two);
    expect_broken("a majority decides the chain");

    show_epoch(3, two);
    show_message(0, (struct chain_message){CHAIN_HEARTBEAT, .epoch = 1, .order = {2, {0, 2}}});
    expect_broken("one chain an epoch");

    show_epoch(3, two);
    show(0, append, false);
    show_message(0, (struct chain_message){CHAIN_UPDATE, .epoch = 1, .order = two, .index = 1, .log_epoch = 1});
    expect_broken("durable before forwarded");

    show_epoch(3, two);
    show(1, append, true);
    expect_broken("update propagation");

    for (uint8_t length = 1; length <= 2; length++) {
        show_epoch(3, (struct order){length, {0, 1}});
        show(0, append, true);
        chain_invariants.step(&o, 0, &(struct probe){.term = 1, .last_index = 1, .commit_index = 1});
        expect_broken(length == 1 ? "committed means recoverable" : "the tail commits");
    }
}

static void replicas_converge_after_random_faults(void **state) {
    uint32_t ok = 0, seeds = rounds(800);
    for (uint64_t seed = first_seed(); seed < first_seed() + seeds; seed++) {
        struct config config = step_config();
        config.reads = seed % 2 ? READ_INDEX : READ_LEASE;
        struct step_cluster *c = step_new(&chain_protocol, (uint8_t)(seed % STEP_NODES_MAX + 1), &config, seed);
        ok += step_storm(c, 400);
        if (!step_converged(c)) fail_msg("seed %d: the replicas did not converge", (int)seed);
        step_free(c);
    }
    assert_true(ok > seeds * 10);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_update_passes_every_disk_in_order_and_the_tail_commits_it),
        cmocka_unit_test(only_the_head_takes_updates_and_only_the_tail_queries),
        cmocka_unit_test(the_successor_replaces_a_failed_head_and_completes_its_update),
        cmocka_unit_test(the_chain_closes_around_a_failed_middle_or_tail_and_loses_no_update),
        cmocka_unit_test(a_broken_link_or_a_stalled_disk_is_left_out),
        cmocka_unit_test(a_new_chain_drops_a_node_whose_acknowledgements_are_lost),
        cmocka_unit_test(a_head_steps_down_if_its_chains_commit_but_no_tail_reaches_a_majority),
        cmocka_unit_test(a_head_steps_down_if_its_chains_keep_failing_for_an_unknown_reason),
        cmocka_unit_test(a_chain_never_shrinks_below_a_majority),
        cmocka_unit_test(a_node_that_returns_copies_a_snapshot_and_becomes_the_tail),
        cmocka_unit_test(a_new_chain_waits_for_the_lease_of_a_removed_tail),
        cmocka_unit_test(without_leases_a_tail_that_is_cut_off_serves_nothing_whatever_its_clock_says),
        cmocka_unit_test(a_tail_that_restarts_serves_only_in_a_later_epoch),
        cmocka_unit_test(a_node_that_starts_late_is_in_the_first_chain),
        cmocka_unit_test(the_head_hands_over_without_a_timeout),
        cmocka_unit_test(malformed_chains_are_refused),
        cmocka_unit_test(each_invariant_can_fail),
        cmocka_unit_test(replicas_converge_after_random_faults),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
