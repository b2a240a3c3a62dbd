/* Changes of the members of Multi-Paxos, one situation at a time. n1 is the first leader in each. */
/* Tier: check */
#include "targets/protocols/multipaxos/multipaxos.h"
#include "targets/protocols/quorum.h"
#include "tests/targets/protocols/step_cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { N1 = 1, N2 = 2, N3 = 4, N4 = 8, N5 = 16, N6 = 32, CHANGE = 1000 };

static struct step_cluster *cluster_with(uint16_t founders, struct config config) {
    config.founders.voters = founders;
    struct step_cluster *c = step_new(&multipaxos_protocol, 6, &config, 1);
    step_run(c, 2 * NS_PER_S);
    step_transfer(c, step_leader(c), 0);
    step_run(c, NS_PER_S);
    assert_int_equal(step_leader(c), 0);
    return c;
}

static struct step_cluster *cluster(uint16_t founders) {
    return cluster_with(founders, step_config());
}

static void ask(struct step_cluster *c, uint64_t token, struct member_change change) {
    EACH_PLACE(place, change.voters | change.learners | change.remove) {
        change.id[place].incarnation = c->node[place].config.incarnation;
    }
    step_change(c, step_leader(c), token, change);
}

static void expect_answer(const struct step_cluster *c, uint8_t node, uint64_t token, enum status status) {
    assert_non_null(step_answer(c, node, token));
    assert_int_equal(step_answer(c, node, token)->status, status);
}

/* Enlists the nodes to add, and waits until the change is done. */
static void change(struct step_cluster *c, uint16_t add, uint16_t remove) {
    static uint64_t token = CHANGE;
    uint8_t leader = step_leader(c);
    EACH_PLACE(place, add) step_enlist(c, (uint8_t)place);
    ask(c, ++token, (struct member_change){.voters = add, .remove = remove});
    step_run(c, 250 * NS_PER_MS); /* less than an election timeout */
    expect_answer(c, leader, token, STATUS_OK);
}

static void expect_members(const struct step_cluster *c, uint16_t nodes, const char *expected, bool settled) {
    EACH_PLACE(node, nodes) {
        uint64_t slot;
        bool committed;
        char text[MEMBERS_TEXT_MAX];
        const struct members *m = multipaxos_protocol.members(c->node[node].state, &slot, &committed);
        assert_string_equal(members_text(m, text), expected);
        assert_int_equal(committed, settled);
    }
}

static void write_commands(struct step_cluster *c, uint32_t count) {
    static uint64_t token = 2 * CHANGE;
    uint8_t leader = step_leader(c);
    assert_int_not_equal(leader, NODE_NONE);
    while (count--) {
        step_propose(c, leader, ++token, "x");
        step_run(c, 5 * NS_PER_MS);
        expect_answer(c, leader, token, STATUS_OK);
    }
    step_run(c, 100 * NS_PER_MS);
    step_expect_agreement(c);
}

static void new_nodes_catch_up_from_a_snapshot_and_each_configuration_has_its_ballot(void **state) {
    struct step_cluster *c = cluster(N1 | N2 | N3);
    write_commands(c, 100);
    uint64_t round = ballot_round(step_probe(c, 0).term);
    change(c, N4 | N5, 0);
    step_run(c, 100 * NS_PER_MS); /* a heartbeat tells the followers */
    expect_members(c, N1 | N2 | N3 | N4 | N5, "n1 n2 n3 n4 n5", true);
    assert_int_equal(ballot_round(step_probe(c, 0).term), round + 3); /* learners, joint, final */
    assert_true(c->delivered[MULTIPAXOS_SNAPSHOT] >= 2);
    step_crash(c, 1);
    step_crash(c, 2);
    write_commands(c, 1);
    assert_int_equal(c->node[4].applied_count, 101);
    step_free(c);
}

static void a_configuration_waits_for_earlier_slots_and_nothing_follows_it_until_it_is_chosen(void **state) {
    struct step_cluster *c = cluster(N1 | N2 | N3);
    step_propose(c, 0, 1, "before");
    ask(c, CHANGE, (struct member_change){.remove = N3});
    step_propose(c, 0, 2, "while waiting");
    assert_int_equal(step_probe(c, 0).last_index, 1);
    step_deliver(c, 0, 1);
    c->transcribes = true;
    step_deliver(c, 1, 0);
    assert_non_null(strstr((char *)c->node[0].transcript.data, "slot=2 entries=1 commit=1 members=(n1 n2)"));
    step_propose(c, 0, 3, "behind");
    expect_answer(c, 0, 1, STATUS_OK);
    expect_answer(c, 0, 2, STATUS_BUSY);
    expect_answer(c, 0, 3, STATUS_BUSY);
    expect_members(c, N1, "n1 n2 n3", true);
    step_run(c, 100 * NS_PER_MS);
    expect_answer(c, 0, CHANGE, STATUS_OK);
    write_commands(c, 1);
    step_free(c);
}

static void a_leader_that_removes_itself_hands_over(void **state) {
    struct step_cluster *c = cluster(N1 | N2 | N3);
    change(c, 0, N1);
    assert_in_range(step_leader(c), 1, 2);
    expect_members(c, N1 | N2 | N3, "n2 n3", true);
    uint64_t prepares = c->sent[MULTIPAXOS_PREPARE];
    step_run(c, 5 * NS_PER_S);
    assert_int_equal(c->sent[MULTIPAXOS_PREPARE], prepares);
    write_commands(c, 1);
    step_free(c);
}

static void a_removed_leader_that_alone_knows_of_its_removal_informs_the_others(void **state) {
    struct step_cluster *c = cluster(N1 | N2);
    write_commands(c, 100);
    ask(c, CHANGE, (struct member_change){.remove = N1});
    step_deliver(c, 0, 1);
    step_deliver(c, 1, 0);
    step_drop(c, 0, 1);
    step_restart(c, 0);
    step_restart(c, 1);
    expect_members(c, N1, "n2", false);
    expect_members(c, N2, "n1 n2", true);
    step_run(c, 2 * NS_PER_S);
    expect_members(c, N2, "n2", true);
    assert_int_equal(step_leader(c), 1);
    step_free(c);
}

static void the_members_survive_a_restart_without_the_founders(void **state) {
    for (uint32_t commands = 0; commands <= 100; commands += 100) { /* from the log, and from a snapshot */
        struct step_cluster *c = cluster(N1 | N2 | N3);
        change(c, N4 | N5 | N6, N1 | N2 | N3);
        for (uint8_t i = 0; i < 3; i++) step_crash(c, i);
        write_commands(c, commands);
        for (uint8_t i = 3; i < 6; i++) step_restart(c, i);
        assert_int_equal(c->node[3].snapshot_index > 0, commands > 0);
        step_run(c, 2 * NS_PER_S);
        expect_members(c, N4 | N5 | N6, "n4 n5 n6", true);
        write_commands(c, 1);
        step_free(c);
    }
}

static void a_snapshot_brings_the_members(void **state) {
    struct step_cluster *c = cluster(N1 | N2 | N3);
    step_crash(c, 2);
    change(c, N4, 0);
    write_commands(c, 100);
    step_boot(c, 2);
    step_run(c, NS_PER_S);
    assert_true(c->delivered[MULTIPAXOS_SNAPSHOT] > 0);
    expect_members(c, N3, "n1 n2 n3 n4", true);
    step_free(c);
}

/* A transfer that one leader began may be finished by another. */
static void a_founder_and_a_new_node_write_the_same_snapshot_header(void **state) {
    struct step_cluster *c = cluster(N1 | N2 | N3);
    step_enlist(c, 3);
    ask(c, CHANGE, (struct member_change){.learners = N4});
    step_run(c, NS_PER_S);
    write_commands(c, 50);
    struct bytes header[2];
    for (size_t i = 0; i < 2; i++) {
        struct bytes snapshot = c->node[3 * i].snapshot;
        struct reader r = {.data = snapshot.data, .size = snapshot.size, .offset = 2 * sizeof(uint64_t)};
        header[i] = read_bytes(&r);
    }
    assert_true(header[0].size > 0 && bytes_equal(header[0], header[1]));
    step_free(c);
}

static void receive_accept(struct step_cluster *c, uint8_t to, uint64_t ballot, uint64_t slot, uint8_t kind,
                           struct bytes value) {
    uint8_t entries[256], bytes[512];
    struct writer w = {.data = entries, .capacity = sizeof entries};
    multipaxos_entry_write(&w, MULTIPAXOS_ACCEPT, &(struct multipaxos_entry){.kind = kind, .value = value});
    struct multipaxos_message m = {
        .kind = MULTIPAXOS_ACCEPT, .ballot = ballot, .slot = slot, .entries = 1, .data = bytes_of(entries, w.size)};
    step_receive(c, to, ballot_node(ballot), bytes_of(bytes, multipaxos_encode(&m, bytes, sizeof bytes)));
}

static struct bytes configuration(uint16_t voters) {
    static uint8_t value[MEMBERS_BYTES_MAX];
    struct writer w = {.data = value, .capacity = sizeof value};
    members_write(&w, &(struct members){.voters = voters});
    return bytes_of(value, w.size);
}

/* The old voters n2 and n3 may choose the configuration, but not the command behind it: that needs n1. */
static void a_new_leader_stops_at_a_configuration_that_it_finds(void **state) {
    struct step_cluster *c = cluster(N1 | N2 | N3);
    step_crash(c, 0);
    receive_accept(c, 1, ballot_of(10, 0), 2, ENTRY_COMMAND, bytes_str("behind"));
    receive_accept(c, 2, ballot_of(11, 0), 1, ENTRY_CONFIGURATION, configuration(N1 | N2));
    step_run(c, 3 * NS_PER_S);
    assert_int_equal(step_probe(c, 1).commit_index, 1);
    step_boot(c, 0);
    step_run(c, 3 * NS_PER_S);
    expect_members(c, N1 | N2, "n1 n2", true);
    assert_int_equal(c->node[0].applied_count, 1);
    step_free(c);
}

static void a_malformed_configuration_is_refused(void **state) {
    struct step_cluster *c = cluster(N1 | N2 | N3);
    receive_accept(c, 1, ballot_of(10, 0), 1, ENTRY_CONFIGURATION, configuration(0));
    receive_accept(c, 1, ballot_of(10, 0), 1, ENTRY_CONFIGURATION, bytes_str("short"));
    assert_int_equal(c->node[1].fx.refused_messages, 2);
    step_free(c);
}

static void a_node_that_missed_its_removal_disturbs_nobody_and_is_told(void **state) {
    struct step_cluster *c = cluster(N1 | N2 | N3);
    step_isolate(c, 2, true);
    change(c, 0, N3);
    uint64_t ballot = step_probe(c, 0).term;
    step_run(c, 3 * NS_PER_S);
    step_crash(c, 0);
    step_isolate(c, 2, false);
    step_run(c, 3 * NS_PER_S); /* n2 and n3 are a quorum of the old members */
    assert_int_equal(step_probe(c, 1).term, ballot);
    step_boot(c, 0);
    step_run(c, 3 * NS_PER_S);
    expect_members(c, N1 | N2 | N3, "n1 n2", true);
    step_free(c);
}

/* n2 still has the founders as its members, and n3 has been wiped since. */
static bool old_members_elect_with_a_wiped_node(const struct multipaxos_rules *rules) {
    struct config config = step_config();
    config.rules = rules;
    struct step_cluster *c = cluster_with(N1 | N2 | N3, config);
    step_isolate(c, 1, true);
    change(c, N4 | N5, N3);
    step_enlist(c, 2);
    step_isolate(c, 2, true);
    c->cut[1] &= ~(uint32_t)N3;
    c->cut[2] &= ~(uint32_t)N2;
    step_run(c, 3 * NS_PER_S);
    bool elected = c->node[1].role == ROLE_LEADER;
    step_free(c);
    return elected;
}

static void a_wiped_node_does_not_count_as_the_member_that_had_its_place(void **state) {
    struct multipaxos_rules broken = {.ignores_incarnations = true};
    assert_true(old_members_elect_with_a_wiped_node(&broken));
    assert_false(old_members_elect_with_a_wiped_node(nullptr));
}

static void a_lease_of_the_old_voters_ends_with_their_configuration(void **state) {
    struct config config = step_config();
    config.reads = READ_LEASE;
    struct step_cluster *c = cluster_with(N1 | N2 | N3, config);
    ask(c, CHANGE, (struct member_change){.remove = N3});
    step_read(c, 0, 1);
    expect_answer(c, 0, 1, STATUS_OK);
    step_isolate(c, 1, true);
    step_run(c, 5 * NS_PER_MS); /* n1 and n3 choose it */
    step_read(c, 0, 2);
    expect_answer(c, 0, 2, STATUS_NOT_LEADER);
    step_run(c, NS_PER_S);
    expect_answer(c, 0, CHANGE, STATUS_UNKNOWN);
    step_free(c);
}

static void a_removed_leader_answers_its_waiting_requests(void **state) {
    struct step_cluster *c = cluster(N1 | N2 | N3);
    step_isolate(c, 0, true);
    for (uint64_t token = 1; token <= 5; token++) step_propose(c, 0, token, "lost");
    step_run(c, 2 * NS_PER_S);
    change(c, 0, N1);
    step_isolate(c, 0, false);
    step_run(c, 2 * NS_PER_S);
    for (uint64_t token = 1; token <= 5; token++) expect_answer(c, 0, token, STATUS_UNKNOWN);
    step_free(c);
}

static void a_learner_that_does_not_catch_up_gets_no_vote(void **state) {
    struct step_cluster *c = cluster(N1);
    step_enlist(c, 1);
    step_isolate(c, 1, true);
    ask(c, CHANGE, (struct member_change){.voters = N2});
    step_run(c, 100 * NS_PER_MS);
    write_commands(c, 1);
    step_run(c, 5 * NS_PER_S);
    expect_answer(c, 0, CHANGE, STATUS_GIVEN_UP);
    step_isolate(c, 1, false);
    step_run(c, NS_PER_S);
    expect_members(c, N1 | N2, "n1, learners n2", true);
    step_crash(c, 0);
    step_run(c, 3 * NS_PER_S);
    assert_int_equal(c->node[1].role, ROLE_FOLLOWER);
    step_free(c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_nodes_catch_up_from_a_snapshot_and_each_configuration_has_its_ballot),
        cmocka_unit_test(a_configuration_waits_for_earlier_slots_and_nothing_follows_it_until_it_is_chosen),
        cmocka_unit_test(a_leader_that_removes_itself_hands_over),
        cmocka_unit_test(a_removed_leader_that_alone_knows_of_its_removal_informs_the_others),
        cmocka_unit_test(the_members_survive_a_restart_without_the_founders),
        cmocka_unit_test(a_snapshot_brings_the_members),
        cmocka_unit_test(a_founder_and_a_new_node_write_the_same_snapshot_header),
        cmocka_unit_test(a_new_leader_stops_at_a_configuration_that_it_finds),
        cmocka_unit_test(a_malformed_configuration_is_refused),
        cmocka_unit_test(a_node_that_missed_its_removal_disturbs_nobody_and_is_told),
        cmocka_unit_test(a_wiped_node_does_not_count_as_the_member_that_had_its_place),
        cmocka_unit_test(a_lease_of_the_old_voters_ends_with_their_configuration),
        cmocka_unit_test(a_removed_leader_answers_its_waiting_requests),
        cmocka_unit_test(a_learner_that_does_not_catch_up_gets_no_vote),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
