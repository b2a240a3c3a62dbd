/* Raft's changes of members, one step at a time. Each planted bug has a story, which ends well only without it. */
/* Tier: check */
#include "tests/targets/protocols/raft_steps.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { CHANGE = 100 }; /* the token of the request */
#define BIT(node) (1u << (node))

/* Five places, of which the first `founders` vote. */
static struct config config_of(uint32_t founders, const char *mutant) {
    struct config config = raft_config();
    config.founders.voters = mask_of_first(founders);
    const struct mutant *m = raft_mutants;
    while (mutant && strcmp(m->id, mutant) != 0) m++;
    config.rules = mutant ? m->rules : nullptr;
    return config;
}

static struct step_cluster *led_by_n1(struct config config) {
    struct step_cluster *c = raft_cluster(5, &config);
    elect(c, N1);
    return c;
}

static const char *ask(struct step_cluster *c, uint8_t node, uint64_t token, uint32_t voters, uint32_t learners,
                       uint32_t remove) {
    struct member_change change = {(uint16_t)voters, (uint16_t)learners, (uint16_t)remove};
    for (uint8_t i = 0; i < c->nodes; i++) change.id[i].incarnation = c->node[i].config.incarnation;
    return step_change(c, node, token, change);
}

static int status_of(const struct step_cluster *c, uint8_t node, uint64_t token) {
    const struct step_answer *answer = step_answer(c, node, token);
    return answer ? answer->status : -1;
}

struct view {
    char text[MEMBERS_TEXT_MAX];
    bool committed;
};
static struct view view_of(const struct step_cluster *c, uint8_t node) {
    struct view v;
    uint64_t index;
    members_text(raft_protocol.members(c->node[node].state, &index, &v.committed), v.text);
    return v;
}

static bool uses(const struct step_cluster *c, uint8_t node, const char *configuration) {
    struct view v = view_of(c, node);
    return strcmp(v.text, configuration) == 0;
}

/* Runs until n1 has appended this configuration. Its messages about that are still in flight. */
static void run_until(struct step_cluster *c, const char *configuration) {
    for (uint32_t turn = 0; !uses(c, N1, configuration); turn++) {
        assert_true(turn < 200);
        uint8_t peer = (uint8_t)(turn % c->nodes);
        if (peer == N1) heartbeat(c, N1);
        step_deliver(c, N1, peer);
        step_sync_all(c);
        if (!uses(c, N1, configuration)) step_deliver(c, peer, N1);
    }
}

static struct step_cluster *entering_joint(const char *mutant) {
    struct step_cluster *c = led_by_n1(config_of(3, mutant));
    step_enlist(c, N4);
    step_enlist(c, N5);
    ask(c, N1, CHANGE, BIT(N4) | BIT(N5), 0, BIT(N2) | BIT(N3));
    run_until(c, "n1 n4 n5, outgoing n1 n2 n3");
    return c;
}

static void write_many(struct step_cluster *c, uint8_t leader) {
    for (uint64_t token = 1; token <= 30; token++) step_propose(c, leader, token, "write");
    run_ms(c, 200);
}

static void a_new_node_learns_from_a_snapshot_and_then_votes(void **state) {
    struct config config = config_of(3, nullptr);
    config.snapshot_entries = 8;
    struct step_cluster *c = led_by_n1(config);
    write_many(c, N1);
    step_enlist(c, N4);
    assert_true(uses(c, N4, "no voters"));
    assert_non_null(strstr(ask(c, N1, CHANGE, BIT(N4), 0, 0), "configuration voters=3 learners=1"));
    run_ms(c, 500);
    assert_int_equal(status_of(c, N1, CHANGE), STATUS_OK);
    assert_true(c->delivered[RAFT_SNAPSHOT_REQUEST] > 0);
    assert_int_equal(c->node[N4].applied_count, 30);
    write_many(c, N1);
    step_restart(c, N4); /* only its snapshot has the configuration now */
    assert_true(uses(c, N4, "n1 n2 n3 n4") && view_of(c, N4).committed);
    assert_string_equal(ask(c, N1, CHANGE + 1, BIT(N4), 0, 0), "answer 101 ok n1");
    step_free(c);
}

static void a_learner_that_does_not_catch_up_is_given_up(void **state) {
    struct step_cluster *c = led_by_n1(config_of(3, nullptr));
    step_enlist(c, N4);
    step_isolate(c, N4, true);
    ask(c, N1, CHANGE, BIT(N4), 0, 0);
    run_ms(c, 2900);
    assert_string_equal(ask(c, N1, CHANGE + 1, 0, 0, BIT(N3)), "refuse 101 busy n1");
    run_ms(c, 1000);
    assert_int_equal(status_of(c, N1, CHANGE), STATUS_GIVEN_UP);
    assert_true(uses(c, N1, "n1 n2 n3, learners n4"));
    step_transfer(c, N1, N4); /* a learner is no successor, so writes go on */
    step_crash(c, N3);
    write_many(c, N1);
    assert_int_equal(status_of(c, N1, 30), STATUS_OK);
    step_free(c);
}

static void every_request_is_answered(void **state) {
    struct step_cluster *c = led_by_n1(config_of(3, nullptr));
    assert_string_equal(ask(c, N2, 1, 0, 0, BIT(N3)), "refuse 1 not leader n1");
    assert_string_equal(ask(c, N1, 2, 0, 0, BIT(N1) | BIT(N2) | BIT(N3)), "refuse 2 refused n1");
    assert_string_equal(ask(c, N1, 3, BIT(N6), 0, 0), "refuse 3 refused n1");
    step_enlist(c, N3);
    assert_string_equal(ask(c, N1, 4, BIT(N3), 0, 0), "refuse 4 refused n1"); /* its earlier node is a member */
    step_isolate(c, N1, true);
    ask(c, N1, 5, 0, 0, BIT(N2));
    run_ms(c, 500);
    assert_int_equal(status_of(c, N1, 5), STATUS_UNKNOWN);
    step_free(c);
}

static void a_leader_that_removes_itself_answers_its_clients_and_hands_over(void **state) {
    struct step_cluster *c = led_by_n1(config_of(3, nullptr));
    ask(c, N1, CHANGE, 0, 0, BIT(N1));
    step_deliver(c, N1, N2);
    step_sync_all(c);
    step_deliver(c, N2, N1);
    assert_false(view_of(c, N1).committed); /* it does not count itself */
    step_propose(c, N1, 1, "write");
    step_settle(c); /* no time passes */
    assert_int_equal(status_of(c, N1, CHANGE), STATUS_OK);
    assert_int_equal(status_of(c, N1, 1), STATUS_OK);
    assert_int_equal(step_leader(c), N2);
    step_isolate(c, N1, true);
    assert_string_equal(time_out(c, N1), "");
    step_free(c);
}

static void a_removed_node_learns_of_it_and_raises_no_term(void **state) {
    struct step_cluster *c = led_by_n1(config_of(4, nullptr));
    step_isolate(c, N3, true);
    ask(c, N1, CHANGE, 0, 0, BIT(N4));
    run_ms(c, 100);
    assert_true(uses(c, N4, "n1 n2 n3") && view_of(c, N4).committed);
    ask(c, N1, CHANGE + 1, 0, 0, BIT(N3));
    run_ms(c, 2000);
    step_isolate(c, N3, false);
    run_ms(c, 1000);
    assert_true(uses(c, N3, "n1 n2") && view_of(c, N3).committed);
    receive(c, N1, N3, (struct raft_message){.kind = RAFT_APPEND_REPLY, .term = 9});
    receive(c, N1, N3, (struct raft_message){.kind = RAFT_VOTE_REQUEST, .term = 9, .index = 9, .log_term = 8});
    run_ms(c, 2000);
    assert_int_equal(step_probe(c, N1).term, 1);
    heartbeat(c, N1);
    assert_int_equal(step_in_flight(c, N1, N3) + step_in_flight(c, N1, N4), 0);
    step_free(c);
}

static void a_single_voter_reads_at_once_and_can_be_replaced(void **state) {
    struct step_cluster *c = led_by_n1(config_of(2, nullptr));
    ask(c, N1, CHANGE, 0, BIT(N2), 0);
    step_settle(c);
    assert_non_null(strstr(step_read(c, N1, 1), "read 1 at 2"));
    ask(c, N1, CHANGE + 1, BIT(N2), 0, BIT(N1));
    run_ms(c, 200);
    assert_int_equal(status_of(c, N1, CHANGE + 1), STATUS_OK);
    assert_int_equal(step_leader(c), N2);
    step_free(c);
}

static void a_malformed_configuration_is_refused(void **state) {
    struct step_cluster *c = led_by_n1(config_of(3, nullptr));
    uint8_t data[32];
    struct writer w = {.data = data, .capacity = sizeof data};
    write_u64(&w, 1);
    write_u8(&w, ENTRY_CONFIGURATION);
    write_bytes(&w, bytes_of("\0\0\0\0\0\0", 6)); /* no voters */
    struct raft_message m = {RAFT_APPEND_REQUEST, .term = 1, .index = 1, .log_term = 1, .entries = 1};
    m.data = bytes_of(data, w.size);
    assert_string_equal(receive(c, N2, N1, m), "");
    assert_int_equal(c->node[N2].fx.refused_messages, 1);
    step_free(c);
}

static bool ends(struct step_cluster *c, bool well) {
    step_free(c);
    return well;
}

static bool a_joint_leader_needs_both_majorities(const char *mutant) {
    struct step_cluster *c = entering_joint(mutant);
    step_isolate(c, N2, true);
    step_isolate(c, N3, true);
    step_read(c, N1, 1);
    run_ms(c, 1000);
    return ends(c, status_of(c, N1, CHANGE) == STATUS_UNKNOWN && status_of(c, N1, 1) == STATUS_NOT_LEADER);
}

static bool a_new_leader_commits_a_joint_configuration_and_then_leaves_it(const char *mutant) {
    struct step_cluster *c = entering_joint(mutant);
    for (uint8_t i = N2; i <= N5; i++) step_deliver(c, N1, i);
    step_crash(c, N1);
    elect_without_appends(c, N2);
    bool waited = uses(c, N2, "n1 n4 n5, outgoing n1 n2 n3");
    run_ms(c, 200);
    return ends(c, waited && step_leader(c) == N4 && uses(c, N4, "n1 n4 n5") && view_of(c, N4).committed);
}

static bool a_change_waits_for_a_commit_of_the_term(const char *mutant) {
    struct config config = config_of(3, mutant);
    struct step_cluster *c = raft_cluster(5, &config);
    elect_without_appends(c, N1);
    bool waited = *ask(c, N1, CHANGE, 0, 0, BIT(N3)) == 0;
    step_settle(c);
    return ends(c, waited && status_of(c, N1, CHANGE) == STATUS_OK);
}

/* n1 is cut off, and has the removal of n3 on its disk. */
static struct step_cluster *with_uncommitted_removal(struct config config) {
    struct step_cluster *c = led_by_n1(config);
    step_isolate(c, N1, true);
    ask(c, N1, CHANGE, 0, 0, BIT(N3));
    step_settle(c);
    return c;
}

static bool a_configuration_is_used_at_once_and_answered_when_committed(const char *mutant) {
    struct step_cluster *c = with_uncommitted_removal(config_of(3, mutant));
    return ends(c, uses(c, N1, "n1 n2") && !step_answer(c, N1, CHANGE));
}

static bool an_uncommitted_configuration_survives_a_restart_but_no_truncation(const char *mutant) {
    struct step_cluster *c = with_uncommitted_removal(config_of(3, mutant));
    step_restart(c, N1);
    bool survived = uses(c, N1, "n1 n2");
    elect(c, N2);
    step_isolate(c, N1, false);
    run_ms(c, 200);
    return ends(c, survived && uses(c, N1, "n1 n2 n3"));
}

static bool a_snapshot_replaces_an_uncommitted_configuration(const char *mutant) {
    struct config config = config_of(3, mutant);
    config.snapshot_entries = 8;
    struct step_cluster *c = with_uncommitted_removal(config);
    elect(c, N2);
    write_many(c, N2);
    step_isolate(c, N1, false);
    run_ms(c, 200);
    assert_true(c->delivered[RAFT_SNAPSHOT_REQUEST] > 0);
    return ends(c, uses(c, N1, "n1 n2 n3"));
}

static bool a_snapshot_holds_the_applied_configuration(const char *mutant) {
    struct config config = config_of(3, mutant);
    config.snapshot_entries = 2;
    config.snapshot_trailing = 10;
    struct step_cluster *c = led_by_n1(config);
    step_propose(c, N1, 1, "write");
    step_deliver(c, N1, N2);
    step_sync_all(c);
    ask(c, N1, CHANGE, 0, 0, BIT(N3));
    step_deliver(c, N2, N1);
    step_isolate(c, N1, true);
    step_settle(c);
    assert_int_equal(c->node[N1].snapshot_index, 2);
    step_restart(c, N1);
    elect(c, N2);
    step_isolate(c, N1, false);
    run_ms(c, 200);
    return ends(c, uses(c, N1, "n1 n2 n3"));
}

static bool a_learner_starts_no_election(const char *mutant) {
    struct step_cluster *c = led_by_n1(config_of(3, mutant));
    ask(c, N1, CHANGE, 0, BIT(N3), 0);
    run_ms(c, 100);
    return ends(c, *time_out(c, N3) == 0);
}

/* n1 restarts with a configuration that n2 does not have, so only n1 can win. */
static bool recovers_with(struct step_cluster *c, const char *configuration) {
    run_until(c, configuration);
    step_drop(c, N1, N2);
    step_sync_all(c);
    step_restart(c, N1);
    run_ms(c, 2000);
    return ends(c, step_leader(c) != NODE_NONE && uses(c, N2, configuration));
}

static bool a_voter_campaigns_until_its_removal_has_committed(const char *mutant) {
    struct step_cluster *c = led_by_n1(config_of(2, mutant));
    ask(c, N1, CHANGE, 0, 0, BIT(N1));
    return recovers_with(c, "n2");
}

static bool a_node_votes_before_it_knows_that_it_may(const char *mutant) {
    struct step_cluster *c = led_by_n1(config_of(1, mutant));
    step_enlist(c, N2);
    ask(c, N1, CHANGE, BIT(N2), 0, 0);
    return recovers_with(c, "n1 n2");
}

static bool the_vote_of_a_wiped_node_does_not_count(const char *mutant) {
    struct step_cluster *c = led_by_n1(config_of(3, mutant));
    step_crash(c, N1);
    step_enlist(c, N2);
    run_ms(c, 2000);
    return ends(c, step_probe(c, N3).term == 1);
}

#define STORY(mutant, story) {"raft/" mutant, #story, story}
static const struct {
    const char *mutant, *name;
    bool (*ends_well)(const char *mutant);
} stories[] = {
    STORY("joint-by-union", a_joint_leader_needs_both_majorities),
    STORY("joint-left-early", a_new_leader_commits_a_joint_configuration_and_then_leaves_it),
    STORY("change-before-own-commit", a_change_waits_for_a_commit_of_the_term),
    STORY("configuration-on-apply", a_configuration_is_used_at_once_and_answered_when_committed),
    STORY("change-without-majority", a_configuration_is_used_at_once_and_answered_when_committed),
    STORY("restart-forgets-configuration", an_uncommitted_configuration_survives_a_restart_but_no_truncation),
    STORY("stale-configuration-kept", a_snapshot_replaces_an_uncommitted_configuration),
    STORY("snapshot-of-uncommitted-members", a_snapshot_holds_the_applied_configuration),
    STORY("learner-campaigns", a_learner_starts_no_election),
    STORY("leaving-voter-never-campaigns", a_voter_campaigns_until_its_removal_has_committed),
    STORY("votes-by-own-configuration", a_node_votes_before_it_knows_that_it_may),
    STORY("wiped-node-keeps-id", the_vote_of_a_wiped_node_does_not_count),
};

static void each_story_ends_well_only_without_its_bug(void **state) {
    for (size_t i = 0; i < sizeof stories / sizeof *stories; i++) {
        if (!stories[i].ends_well(nullptr)) fail_msg("%s: ends badly", stories[i].name);
        if (stories[i].ends_well(stories[i].mutant))
            fail_msg("%s: ends well with %s", stories[i].name, stories[i].mutant);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_node_learns_from_a_snapshot_and_then_votes),
        cmocka_unit_test(a_learner_that_does_not_catch_up_is_given_up),
        cmocka_unit_test(every_request_is_answered),
        cmocka_unit_test(a_leader_that_removes_itself_answers_its_clients_and_hands_over),
        cmocka_unit_test(a_removed_node_learns_of_it_and_raises_no_term),
        cmocka_unit_test(a_single_voter_reads_at_once_and_can_be_replaced),
        cmocka_unit_test(a_malformed_configuration_is_refused),
        cmocka_unit_test(each_story_ends_well_only_without_its_bug),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
