/* Zab's phases, one situation at a time, and whole clusters under random disturbance. */
/* Tier: check */
#include "targets/protocols/zab/zab.h"
#include "tests/targets/protocols/step_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const uint64_t SECOND = 1000 * NS_PER_MS;

static struct step_cluster *established(uint8_t nodes, enum read_mode reads) {
    struct config config = step_config();
    config.reads = reads;
    struct step_cluster *c = step_new(&zab_protocol, nodes, &config, 1);
    c->compares_logs = true;
    step_run(c, SECOND);
    assert_int_equal(step_leader(c), nodes - 1); /* among equal histories, the highest id wins */
    return c;
}

static void propose(struct step_cluster *c, uint8_t node, uint32_t count) {
    static uint64_t token = 1000;
    for (uint32_t i = 0; i < count; i++) {
        char command[32];
        snprintf(command, sizeof command, "command %ju", (uintmax_t)++token);
        step_propose(c, node, token, command);
        step_run(c, 5 * NS_PER_MS);
    }
}

static void expect_applied(struct step_cluster *c, uint64_t count) {
    step_run(c, 2 * SECOND);
    step_expect_agreement(c);
    for (uint8_t i = 0; i < c->nodes; i++) assert_int_equal(c->node[i].applied_count, count);
    step_free(c);
}

static uint64_t counter(const struct step_cluster *c, uint8_t node, const char *name) {
    const struct protocol_counter *found = zab_protocol.counters;
    while (strcmp(found->name, name) != 0) found++;
    return found->value(c->node[node].state);
}

/* Returns the transcript of the receiver's step. */
static const char *receive(struct step_cluster *c, uint8_t to, uint8_t from, struct zab_message m) {
    uint8_t bytes[256];
    c->transcribes = true;
    return step_receive(c, to, from, bytes_of(bytes, zab_message_encode(&m, bytes, sizeof bytes)));
}

static void expect_text(const char *transcript, const char *part) {
    if (!strstr(transcript, part)) fail_msg("\"%s\" is not in:\n%s", part, transcript);
}

static void clusters_of_any_size_commit_and_read_on_every_node(void **state) {
    for (uint8_t nodes = 1; nodes <= STEP_NODES_MAX; nodes++) {
        struct step_cluster *c = established(nodes, READ_INDEX);
        propose(c, nodes - 1, 3);
        for (uint8_t i = 0; i < nodes; i++) step_read(c, i, 7);
        step_settle(c);
        for (uint8_t i = 0; i < nodes; i++) assert_int_equal(c->node[i].reads_ready, 1);
        expect_applied(c, 3);
    }
}

static void the_most_recent_history_wins_and_is_sent_as_a_difference(void **state) {
    struct step_cluster *c = established(3, READ_INDEX);
    step_isolate(c, 1, true);
    propose(c, 2, 5);
    step_crash(c, 2);
    step_isolate(c, 1, false);
    step_run(c, SECOND);
    assert_int_equal(step_leader(c), 0);
    assert_int_equal(counter(c, 0, "zab_diffs_total"), 1);
    assert_int_equal(c->node[1].applied_count, 5); /* without any proposal of the new epoch */
    step_boot(c, 2);
    expect_applied(c, 5);
}

static void a_deposed_leader_truncates_once_even_if_the_order_comes_again(void **state) {
    struct step_cluster *c = established(3, READ_INDEX);
    propose(c, 2, 2);
    step_isolate(c, 2, true);
    propose(c, 2, 3);
    step_run(c, SECOND);
    propose(c, 1, 3);
    step_isolate(c, 2, false);
    step_run(c, SECOND);
    assert_int_equal(counter(c, 2, "zab_truncations_total"), 1);
    assert_int_equal(c->node[2].unknown, 3);
    receive(c, 2, 1, (struct zab_message){ZAB_TRUNC, .epoch = 2, .zxid = {1, 2}, .history = {1, {1, 5}}});
    assert_int_equal(step_probe(c, 2).last_index, 5);
    expect_applied(c, 5);
}

static void a_follower_behind_the_log_gets_a_snapshot(void **state) {
    for (int new_epoch = 0; new_epoch < 2; new_epoch++) {
        struct step_cluster *c = established(3, READ_INDEX);
        c->snapshot_bytes = 3 * step_config().limits.message_bytes_max;
        step_crash(c, 0);
        propose(c, 2, 200);
        if (new_epoch) step_restart(c, 2);
        step_boot(c, 0);
        step_run(c, 2 * SECOND);
        assert_int_equal(counter(c, 0, "zab_snapshots_total"), 1);
        assert_int_equal(step_probe(c, 0).term, 1 + new_epoch);
        expect_applied(c, 200);
    }
}

static void an_epoch_is_promised_to_one_leader_even_across_a_restart(void **state) {
    struct step_cluster *c = step_new(&zab_protocol, 3, nullptr, 1);
    struct zab_message epoch = {ZAB_NEWEPOCH, .epoch = 4};
    expect_text(receive(c, 0, 1, epoch), "n2: ackepoch epoch=4 current=0 zxid=0.0 promised^1");
    step_sync_all(c);
    step_restart(c, 0);
    const char *second = receive(c, 0, 2, epoch);
    expect_text(second, "n3: ackepoch epoch=4");
    assert_null(strstr(second, "promised"));
    assert_null(strstr(receive(c, 0, 2, (struct zab_message){ZAB_NEWEPOCH, .epoch = 3}), "ackepoch"));
    step_free(c);
}

static void an_early_newleader_waits_for_the_history_and_the_disk(void **state) {
    static const uint8_t entry[] = {1, 0, 0, 0, 0, 0, 0, 0, ENTRY_COMMAND, 1, 0, 0, 0, 'x'};
    struct step_cluster *c = step_new(&zab_protocol, 3, nullptr, 1);
    receive(c, 0, 1, (struct zab_message){ZAB_NEWEPOCH, .epoch = 2});
    assert_string_equal(receive(c, 0, 1, (struct zab_message){ZAB_NEWLEADER, .epoch = 2, .zxid.index = 1}), "");
    struct zab_message diff = {ZAB_DIFF, .epoch = 2, .batch = {.count = 1, .data = bytes_of(entry, sizeof entry)}};
    const char *transcript = receive(c, 0, 1, diff);
    expect_text(transcript, "append 1/1@2");
    expect_text(transcript, "n2: acknewleader epoch=2 index=1^3");
    step_free(c);
}

/* n1 gets NEWLEADER from n2 but never the history, and then meets n3, which has that history in an earlier epoch. */
static uint64_t commands_after_interrupted_synchronization(const void *rules) {
    struct config config = step_config();
    config.rules = rules;
    struct step_cluster *c = step_new(&zab_protocol, 3, &config, 1);
    step_run(c, SECOND);
    step_isolate(c, 0, true);
    propose(c, 2, 5);
    assert_int_equal(c->node[2].applied_count, 5);
    step_crash(c, 2);
    step_isolate(c, 0, false);
    for (uint64_t ns = 0; ns < SECOND; ns += c->latency_ns / 2) {
        step_run(c, c->latency_ns / 2);
        for (size_t i = 0; i < c->messages_count; i++)
            if (c->messages[i].kind == ZAB_DIFF) c->messages[i].bytes.size = 0;
    }
    step_crash(c, 1);
    step_boot(c, 2);
    step_run(c, 2 * SECOND);
    assert_int_not_equal(step_leader(c), NODE_NONE);
    uint64_t commands = c->node[2].applied_count;
    step_free(c);
    return commands;
}

static void writing_the_epoch_before_the_history_loses_committed_commands(void **state) {
    const struct mutant *m = zab_mutants;
    while (strcmp(m->id, "zab/epoch-before-history") != 0) m++;
    assert_int_equal(commands_after_interrupted_synchronization(nullptr), 5);
    assert_int_equal(commands_after_interrupted_synchronization(m->rules), 0);
}

static void a_deaf_node_with_the_best_vote_does_not_stop_the_election(void **state) {
    struct step_cluster *c = established(3, READ_INDEX);
    c->cut[0] = c->cut[1] = 1u << 2;
    for (uint8_t i = 0; i < 3; i++) step_restart(c, i);
    step_run(c, SECOND / 2);
    assert_int_equal(step_leader(c), 1);
    step_free(c);
}

static void a_winner_whose_disk_hangs_gives_way(void **state) {
    struct step_cluster *c = step_new(&zab_protocol, 3, nullptr, 1);
    c->node[2].stalled = true;
    step_run(c, 2 * SECOND);
    assert_int_equal(step_leader(c), 1);
    step_free(c);
}

static void a_transfer_needs_no_timeout_and_loses_no_command(void **state) {
    struct step_cluster *c = established(5, READ_INDEX);
    step_propose(c, 4, 7, "under way");
    step_transfer(c, 4, 0);
    step_run(c, step_config().heartbeat_ns / 2);
    assert_int_equal(step_leader(c), 0);
    assert_int_equal(step_answer(c, 4, 7)->status, STATUS_OK);
    expect_applied(c, 1);
}

static void a_minority_with_the_old_leader_serves_no_read(void **state) {
    struct step_cluster *c = established(5, READ_INDEX);
    for (uint8_t i = 0; i < 5; i++) c->cut[i] = i < 3 ? 030 : 007;
    step_read(c, 3, 7);
    step_read(c, 4, 7);
    step_run(c, SECOND);
    for (uint8_t i = 3; i < 5; i++) assert_int_equal(step_answer(c, i, 7)->status, STATUS_NOT_LEADER);
    step_free(c);
}

static void the_answer_to_an_earlier_sync_serves_no_read(void **state) {
    struct step_cluster *c = established(3, READ_INDEX);
    step_read(c, 0, 7);
    step_deliver(c, 0, 2);
    struct bytes synced = c->messages[c->messages_count - 1].bytes;
    step_settle(c);
    assert_int_equal(c->node[0].reads_ready, 1);
    for (uint64_t token = 8; token < 10; token++) {
        step_read(c, 0, token);
        step_receive(c, 0, 2, synced);
        assert_null(step_answer(c, 0, token));
        step_restart(c, 0);
        step_run(c, SECOND);
    }
    step_free(c);
}

static void a_local_read_waits_for_what_its_client_has_seen(void **state) {
    struct step_cluster *c = established(3, READ_LOCAL);
    step_isolate(c, 0, true);
    propose(c, 2, 2);
    step_read(c, 0, 7);
    step_event(c, 0, (struct event){.kind = EVENT_READ, .read = {.token = 8, .seen_index = 2}});
    assert_int_equal(c->node[0].reads_ready, 1);
    step_isolate(c, 0, false);
    step_run(c, SECOND / 4);
    assert_int_equal(c->node[0].reads_ready, 2);
    expect_applied(c, 2);
}

static void malformed_messages_are_counted_and_change_nothing(void **state) {
    const struct zab_message bad[] = {
        {ZAB_SYNCED + 1, .epoch = 1},           {ZAB_NEWLEADER, .epoch = 0},
        {ZAB_NEWEPOCH, .epoch = UINT64_MAX},    {ZAB_NOTIFICATION, .state = ZAB_LEADING + 1},
        {ZAB_SNAP, .epoch = 1, .zxid = {2, 9}}, {ZAB_PROPOSAL, .epoch = 1, .batch.count = 1},
    };
    struct step_cluster *c = established(3, READ_INDEX);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_string_equal(receive(c, 0, 2, bad[i]), "");
        assert_int_equal(c->node[0].fx.refused_messages, i + 1);
    }
    step_free(c);
}

static void clusters_agree_after_random_disturbance(void **state) {
    for (uint64_t seed = 1; seed <= 24; seed++) {
        struct step_cluster *c = step_new(&zab_protocol, (uint8_t)(2 + seed % 4), nullptr, seed);
        c->compares_logs = true;
        assert_true(step_storm(c, 400) > 0);
        step_expect_agreement(c);
        assert_true(step_converged(c));
        step_free(c);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clusters_of_any_size_commit_and_read_on_every_node),
        cmocka_unit_test(the_most_recent_history_wins_and_is_sent_as_a_difference),
        cmocka_unit_test(a_deposed_leader_truncates_once_even_if_the_order_comes_again),
        cmocka_unit_test(a_follower_behind_the_log_gets_a_snapshot),
        cmocka_unit_test(an_epoch_is_promised_to_one_leader_even_across_a_restart),
        cmocka_unit_test(an_early_newleader_waits_for_the_history_and_the_disk),
        cmocka_unit_test(writing_the_epoch_before_the_history_loses_committed_commands),
        cmocka_unit_test(a_deaf_node_with_the_best_vote_does_not_stop_the_election),
        cmocka_unit_test(a_winner_whose_disk_hangs_gives_way),
        cmocka_unit_test(a_transfer_needs_no_timeout_and_loses_no_command),
        cmocka_unit_test(a_minority_with_the_old_leader_serves_no_read),
        cmocka_unit_test(the_answer_to_an_earlier_sync_serves_no_read),
        cmocka_unit_test(a_local_read_waits_for_what_its_client_has_seen),
        cmocka_unit_test(malformed_messages_are_counted_and_change_nothing),
        cmocka_unit_test(clusters_agree_after_random_disturbance),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
