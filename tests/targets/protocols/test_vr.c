/* Viewstamped Replication, one situation at a time, and whole clusters under random disturbance. */
/* Tier: check */
#include "targets/protocols/vr/vr.h"
#include "tests/targets/protocols/step_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { N1, N2, N3, N4, N5 };
enum { TIMER_SUSPICION, TIMER_TICK };
#define TIMEOUT_NS (300 * NS_PER_MS)

/* A cluster in view 1, whose primary is n1. `bug` is the id of a mutant, or NULL. */
static struct step_cluster *cluster(uint8_t nodes, uint8_t disk, const char *bug) {
    struct config config = step_config();
    config.settings[VR_SETTING_DISK] = disk;
    for (const struct mutant *m = vr_mutants; bug && m->id; m++)
        if (strcmp(m->id, bug) == 0) config.rules = m->rules;
    assert_true(!bug || config.rules);
    struct step_cluster *c = step_new(&vr_protocol, nodes, &config, 1);
    step_run(c, 100 * NS_PER_MS);
    step_settle(c);
    assert_int_equal(step_leader(c), N1);
    return c;
}

static const char *receive(struct step_cluster *c, uint8_t to, uint8_t from, struct vr_message m) {
    uint8_t bytes[256];
    c->transcribes = true;
    return step_receive(c, to, from, bytes_of(bytes, vr_message_encode(&m, bytes, sizeof bytes)));
}

static void exchange(struct step_cluster *c, uint8_t from, uint8_t to) {
    step_deliver(c, from, to);
    step_deliver(c, to, from);
}

/* Lets the node's trust in its primary run out. */
static void suspect(struct step_cluster *c, uint8_t node) {
    step_advance(c, node, 2 * TIMEOUT_NS);
    step_event(c, node, (struct event){.kind = EVENT_TIMER, .timer.id = TIMER_SUSPICION});
}

static void propose_many(struct step_cluster *c, uint8_t node, uint64_t first_token, uint32_t count) {
    for (uint64_t token = first_token; token < first_token + count; token++) {
        step_propose(c, node, token, "a command");
        step_run(c, 5 * NS_PER_MS);
    }
}

static void finish(struct step_cluster *c) {
    memset(c->cut, 0, sizeof c->cut);
    step_run(c, 3 * NS_PER_S);
    step_expect_agreement(c);
    assert_true(step_converged(c));
    step_free(c);
}

static void a_backup_acknowledges_what_is_on_its_disk(void **state) {
    struct step_cluster *c = cluster(3, VR_DISK_LOG, nullptr);
    step_stall_disks(c, true);
    step_propose(c, N1, 7, "x");
    exchange(c, N1, N2);
    step_sync(c, N1, c->node[N1].fx.written);
    assert_null(step_answer(c, N1, 7));
    step_sync(c, N2, c->node[N2].fx.written);
    step_deliver(c, N2, N1);
    assert_int_equal(step_answer(c, N1, 7)->status, STATUS_OK);
    step_stall_disks(c, false);
    finish(c);
}

static void a_replica_that_is_cut_off_disturbs_nobody(void **state) {
    struct step_cluster *c = cluster(3, VR_DISK_LOG, nullptr);
    c->cut[N1] = 1u << N2;
    step_run(c, 10 * TIMEOUT_NS);
    for (uint8_t node = N1; node <= N3; node++) assert_int_equal(step_probe(c, node).term, 1);
    assert_int_equal(step_leader(c), N1);
    finish(c);
}

static void a_backup_is_loyal_while_a_lease_may_run_even_after_a_restart(void **state) {
    struct step_cluster *c = cluster(3, VR_DISK_LOG, nullptr);
    struct vr_message call = {.kind = VR_START_VIEW_CHANGE, .view = 2};
    assert_string_equal(receive(c, N3, N2, call), "");
    step_restart(c, N3);
    assert_string_equal(receive(c, N3, N2, call), "");
    step_advance(c, N3, TIMEOUT_NS);
    assert_non_null(strstr(receive(c, N3, N2, call), "n2: do-view-change view=2 op=1 log_view=1^1"));
    step_free(c);
}

static void primaries_that_are_down_cost_no_further_timeout(void **state) {
    struct step_cluster *c = cluster(7, VR_DISK_LOG, nullptr);
    for (uint8_t node = N1; node <= N3; node++) step_crash(c, node);
    step_run(c, 3 * TIMEOUT_NS);
    assert_int_equal(step_probe(c, N4).role, ROLE_LEADER);
    assert_int_equal(step_probe(c, N4).term, 4);
    step_free(c);
}

static void a_primary_hands_over_to_the_replica_that_was_named(void **state) {
    struct step_cluster *c = cluster(5, VR_DISK_LOG, nullptr);
    step_transfer(c, N1, N4);
    step_run(c, 10 * NS_PER_MS);
    assert_int_equal(step_leader(c), N4);
    finish(c);
}

static void a_new_primary_fetches_the_log_or_a_snapshot(void **state) {
    for (uint32_t missed = 5; missed <= 125; missed += 120) {
        struct step_cluster *c = cluster(3, VR_DISK_LOG, nullptr);
        c->snapshot_bytes = 5000;
        step_isolate(c, N2, true);
        propose_many(c, N1, 1, missed);
        step_isolate(c, N2, false);
        step_isolate(c, N1, true);
        step_run(c, 3 * TIMEOUT_NS);
        assert_int_equal(step_leader(c), N2);
        assert_int_equal(step_probe(c, N2).applied_index, missed + 2);
        assert_int_equal(c->sent[VR_CHECKPOINT] > 0, missed > 5);
        finish(c);
    }
}

/* n2 holds a committed entry without knowing that. It hears of view 3, but its state transfer never ends. */
static uint64_t log_after_interrupted_state_transfer(const char *bug) {
    struct step_cluster *c = cluster(3, VR_DISK_LOG, bug);
    step_propose(c, N1, 7, "x");
    step_deliver(c, N1, N2);
    step_sync_all(c);
    step_deliver(c, N2, N1);
    assert_int_equal(step_answer(c, N1, 7)->status, STATUS_OK);
    struct vr_message heartbeat = {.kind = VR_COMMIT, .view = 3, .batch = {.prev_index = 3, .prev_term = 3}};
    assert_non_null(strstr(receive(c, N2, N3, heartbeat), "n3: get-state view=3"));
    uint64_t last = step_probe(c, N2).last_index;
    step_free(c);
    return last;
}

static void state_transfer_keeps_the_log(void **state) {
    assert_int_equal(log_after_interrupted_state_transfer(nullptr), 2);
    assert_int_equal(log_after_interrupted_state_transfer("vr/state-transfer-truncates"), 1);
}

static void a_recovering_replica_takes_no_part_until_it_has_the_log(void **state) {
    struct step_cluster *c = cluster(3, VR_DISK_NONE, nullptr);
    propose_many(c, N1, 1, 10);
    assert_int_equal(c->node[N2].entries_count, 0);
    step_crash(c, N1);
    step_restart(c, N2);
    step_run(c, 10 * TIMEOUT_NS);
    assert_true(step_probe(c, N2).recovering);
    assert_int_equal(step_leader(c), NODE_NONE);
    step_free(c);

    c = cluster(3, VR_DISK_NONE, nullptr);
    propose_many(c, N1, 1, 10);
    step_restart(c, N1); /* the others must change the view first */
    step_run(c, 4 * TIMEOUT_NS);
    assert_false(step_probe(c, N1).recovering);
    assert_int_equal(step_probe(c, N1).applied_index, 12);
    finish(c);
}

/* n3 reports for view 2, restarts, and recovers into view 1. Then n4, which helped it to recover, reports. Returns
 * whether view 2 starts, although n1, n3 and n5 still commit in view 1. */
static bool starts_view_with_forgotten_report(const char *bug) {
    struct step_cluster *c = cluster(5, VR_DISK_NONE, bug);
    for (uint8_t node = N2; node <= N4; node++) suspect(c, node);
    step_deliver(c, N3, N2);
    step_deliver(c, N4, N2);
    assert_int_equal(step_probe(c, N2).role, ROLE_CANDIDATE);
    exchange(c, N2, N3);
    c->messages_count = 0;
    step_restart(c, N3);
    step_sync_all(c);
    exchange(c, N3, N4);
    exchange(c, N3, N5);
    for (int i = 0; i < 2; i++) exchange(c, N3, N1);
    assert_false(step_probe(c, N3).recovering);
    step_fire(c, N2, TIMER_TICK);
    exchange(c, N2, N4);
    step_propose(c, N1, 7, "x");
    exchange(c, N1, N3);
    exchange(c, N1, N5);
    assert_int_equal(step_answer(c, N1, 7)->status, STATUS_OK);
    bool started = step_probe(c, N2).role == ROLE_LEADER;
    step_free(c);
    return started;
}

static void a_forgotten_report_does_not_count(void **state) {
    assert_false(starts_view_with_forgotten_report(nullptr));
    assert_true(starts_view_with_forgotten_report("vr/no-crash-vector"));
}

static void data_of_the_other_setting_is_refused(void **state) {
    for (uint8_t disk = VR_DISK_LOG; disk <= VR_DISK_NONE; disk++) {
        struct step_cluster *c = cluster(3, disk, nullptr);
        c->node[N2].config.settings[VR_SETTING_DISK] = !disk;
        step_restart(c, N2);
        assert_non_null(strstr(c->node[N2].fatal, "setting disk"));
        step_free(c);
    }
}

static void impossible_messages_are_refused(void **state) {
    const struct vr_message messages[] = {
        {.kind = VR_COMMIT, .view = 2}, /* n3 is not the primary of view 2 */
        {.kind = VR_COMMIT, .view = 3, .vector.count = 3},
        {.kind = VR_PREPARE, .view = 3, .batch.count = 1},
        {.kind = VR_DO_VIEW_CHANGE, .view = 2, .stamp = {3, 1}},
        {.kind = VR_CHECKPOINT, .view = 1},
        {.kind = VR_PREPARE_OK, .view = 1, .op = UINT64_MAX},
        {.kind = VR_RECOVERY_RESPONSE + 1, .view = 1},
    };
    struct step_cluster *c = cluster(3, VR_DISK_LOG, nullptr);
    for (size_t i = 0; i < sizeof messages / sizeof *messages; i++) {
        assert_string_equal(receive(c, N2, N3, messages[i]), "");
        assert_int_equal(c->node[N2].fx.refused_messages, i + 1);
    }
    finish(c);
}

static void the_frame_of_a_message_is_within_its_limit(void **state) {
    uint8_t bytes[256];
    for (uint8_t kind = VR_PREPARE; kind <= VR_RECOVERY_RESPONSE; kind++) {
        size_t size = vr_message_encode(&(struct vr_message){.kind = kind, .vector.count = MEMBERS_MAX}, bytes, 256);
        assert_in_range(size, 1, VR_FRAME_BYTES + 4 * MEMBERS_MAX);
    }
}

static void clusters_of_any_size_agree_after_a_storm(void **state) {
    for (uint8_t nodes = 1; nodes <= STEP_NODES_MAX; nodes++) {
        struct step_cluster *c = step_new(&vr_protocol, nodes, nullptr, nodes);
        c->compares_logs = true;
        assert_true(step_storm(c, 400) > 0);
        finish(c);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backup_acknowledges_what_is_on_its_disk),
        cmocka_unit_test(a_replica_that_is_cut_off_disturbs_nobody),
        cmocka_unit_test(a_backup_is_loyal_while_a_lease_may_run_even_after_a_restart),
        cmocka_unit_test(primaries_that_are_down_cost_no_further_timeout),
        cmocka_unit_test(a_primary_hands_over_to_the_replica_that_was_named),
        cmocka_unit_test(a_new_primary_fetches_the_log_or_a_snapshot),
        cmocka_unit_test(state_transfer_keeps_the_log),
        cmocka_unit_test(a_recovering_replica_takes_no_part_until_it_has_the_log),
        cmocka_unit_test(a_forgotten_report_does_not_count),
        cmocka_unit_test(data_of_the_other_setting_is_refused),
        cmocka_unit_test(impossible_messages_are_refused),
        cmocka_unit_test(the_frame_of_a_message_is_within_its_limit),
        cmocka_unit_test(clusters_of_any_size_agree_after_a_storm),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
