/* Tests changes of the members against a fake world, whose answers and views each test sets. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/worlds/members/membership.h"
#include "history/member_samples.h"

#define PLACES 9
#define STEP_NS (10 * NS_PER_MS)
#define N(node) (1u << ((node) - 1))

static struct fake {
    struct world world;
    uint64_t now_ns, wake_ns;
    struct members committed; /* what the cluster has agreed on */
    uint64_t version;
    struct members_view views[PLACES];
    uint32_t down, stale; /* a stale node keeps its view */
    uint8_t leader, asked;
    enum change_answer answer;
    bool applies, silent;
    struct member_change last;
    uint64_t unanswered; /* mask of tags */
    uint32_t asks, incarnations, retired;
} f;
static struct history *h;
static struct membership *m;

static uint64_t fake_now(const struct world *w) {
    return f.now_ns;
}

static void fake_wake_at(struct world *w, uint64_t time_ns, uint64_t tag) {
    f.wake_ns = time_ns;
}

static uint8_t fake_leader(const struct world *w) {
    return f.leader;
}

static struct node_status fake_status(const struct world *w, uint8_t node) {
    return (struct node_status){.up = !((f.down | w->roster.dead) >> node & 1)};
}

static bool fake_view(struct world *w, uint8_t node, struct members_view *out) {
    if (!fake_status(w, node).up) return false;
    if (!(f.stale >> node & 1)) f.views[node] = (struct members_view){f.committed, true, f.version};
    *out = f.views[node];
    return true;
}

static struct member_id fake_enlist(struct world *w, uint8_t node) {
    assert_true(w->activity.vacant >> node & 1);
    w->activity.vacant &= ~(1u << node);
    return (struct member_id){.incarnation = ++f.incarnations};
}

static void fake_retire(struct world *w, uint8_t node) {
    assert_false(w->activity.vacant >> node & 1);
    w->activity.vacant |= 1u << node;
    f.retired |= 1u << node;
}

static void apply_last_request(void) {
    for (struct members next; members_step(&f.committed, &f.last, UINT32_MAX, &next) == CHANGE_NEXT; f.version++)
        f.committed = next;
}

static void fake_ask(struct world *w, uint8_t via, const struct member_change *change, uint64_t tag) {
    assert_false(f.unanswered >> tag & 1);
    f.unanswered |= UINT64_C(1) << tag;
    f.asks++;
    f.asked = via;
    f.last = *change;
    if (f.applies) apply_last_request();
}

static void start(uint32_t nodes) {
    static const struct world_ops ops = {
        .now_ns = fake_now, .wake_at = fake_wake_at, .leader = fake_leader, .node_status = fake_status};
    static const struct membership_ops membership = {fake_view, fake_enlist, fake_retire, fake_ask};
    h = history_new();
    f = (struct fake){
        {&ops, &membership, .caller.history = h}, .committed.voters = mask_of_first(nodes), .applies = true};
    f.world.activity.vacant = mask_of_first(PLACES) ^ mask_of_first(nodes);
    m = membership_new(&f.world, PLACES, PLACES - nodes, 0);
}

static int tear_down(void **state) {
    membership_free(m);
    history_free(h);
    return 0;
}

static void pass(double seconds) {
    for (uint64_t end_ns = f.now_ns + (uint64_t)(seconds * 1e9); f.now_ns < end_ns;) {
        f.now_ns += STEP_NS;
        for (uint64_t tag = 0; f.unanswered && !f.silent; tag++, f.unanswered >>= 1)
            if (f.unanswered & 1) membership_answered(m, tag, f.answer, f.answer == ANSWER_REFUSED ? "no \xff" : "");
        if (f.now_ns == f.wake_ns) membership_step(m);
    }
}

static uint32_t begin(struct change_condition wanted) {
    uint32_t fault = history_fault_start(h, f.now_ns, "change", "", "#000000");
    membership_begin(m, &wanted, fault);
    return fault;
}
#define CHANGE(...) begin((struct change_condition){__VA_ARGS__})

/* Checks what the nemesis is told, and that the history says the same. */
static void expect_outcome(uint32_t fault, enum change_outcome expected, const char *part_of_reason) {
    enum change_outcome outcome;
    const char *reason, *recorded = "pending";
    assert_true(membership_outcome(m, fault, &outcome, &reason));
    assert_string_equal(change_outcome_names[outcome], change_outcome_names[expected]);
    if (!strstr(reason, part_of_reason)) fail_msg("the reason is \"%s\"", reason);
    json_t *changes = history_changes(h);
    for (size_t i = 0; i < json_array_size(changes); i++)
        if (json_integer_value(json_object_get(json_array_get(changes, i), "fault")) == fault)
            recorded = json_string_value(json_object_get(json_array_get(changes, i), "outcome"));
    assert_string_equal(recorded, change_outcome_names[expected]);
    json_decref(changes);
}

static void a_founder_that_has_yet_to_join_is_not_removed(void **state) {
    start(3);
    membership_await_founders(m);
    f.committed.voters = N(1);
    uint32_t change = CHANGE(.remove = N(2));
    pass(2);
    expect_outcome(change, OUTCOME_PENDING, "have not all joined");
    assert_int_equal(f.asks + f.retired, 0);

    f.committed.voters = N(1) | N(2) | N(3);
    f.version++;
    pass(2);
    expect_outcome(change, OUTCOME_DONE, "");
}

static void a_change_is_done_when_a_quorum_shows_it(void **state) {
    start(3);
    pass(1);
    f.stale = N(2) | N(3) | N(4);
    uint32_t change = CHANGE(.add = N(4), .remove = N(3));
    pass(5);
    expect_outcome(change, OUTCOME_PENDING, "no quorum");
    assert_int_equal(f.retired, 0);
    f.stale = N(3);
    pass(0.1);
    expect_outcome(change, OUTCOME_DONE, "");
    assert_int_equal(f.retired, N(3));
    assert_int_equal(f.world.roster.non_voters, mask_of_first(PLACES) ^ (N(1) | N(2) | N(4)));
    assert_int_equal(h->faults[change].affected, 1);
    assert_int_equal(membership_state(m).progress, MEMBERS_SETTLED);
}

static void old_and_uncommitted_views_do_not_count(void **state) {
    start(3);
    pass(1);
    f.stale = N(1); /* the leader */
    CHANGE(.add = N(4));
    pass(1);
    assert_int_equal(membership_places(m).voters, 017);
    f.views[0] = (struct members_view){{.voters = N(1)}, false, 99};
    pass(1);
    assert_int_equal(membership_places(m).voters, 017);
    assert_int_equal(membership_state(m).progress, MEMBERS_STUCK);
    assert_string_equal(membership_state(m).conflict, "");
    f.views[0] = (struct members_view){{.voters = N(1)}, true, f.version};
    pass(1);
    assert_non_null(strstr(membership_state(m).conflict, "committed different members at index 2"));
}

static void a_change_that_never_shows_ends_and_its_new_node_is_retired(void **state) {
    start(3);
    f.applies = false;
    f.down = N(3);
    uint32_t change = CHANGE(.add = N(4));
    pass(19);
    expect_outcome(change, OUTCOME_PENDING, "");
    pass(10);
    expect_outcome(change, OUTCOME_UNKNOWN, "accepted, but");
    assert_int_equal(f.retired, 0); /* n3 may have it in its log */
    assert_false(membership_places(m).vacant & N(4));
    f.down = 0;
    pass(2);
    expect_outcome(change, OUTCOME_GIVEN_UP, "accepted, but");
    assert_int_equal(f.retired, N(4));
    assert_int_equal(h->faults[change].affected, 0);
    assert_true(membership_places(m).vacant & N(4));
}

static void an_accepted_change_counts_as_ignored_only_while_the_cluster_is_healthy(void **state) {
    start(3);
    f.applies = false;
    membership_set_faulty(m, true);
    CHANGE(.remove = N(3));
    pass(15);
    membership_set_faulty(m, false);
    pass(10);
    struct membership_state s = membership_state(m);
    assert_int_equal(s.ignored.count, 1);
    assert_in_range(s.ignored.until_ns - s.ignored.from_ns, 4 * NS_PER_S, 6 * NS_PER_S);
    CHANGE(.remove = N(2));
    pass(25);
    s = membership_state(m);
    assert_int_equal(s.ignored.until_ns - s.ignored.from_ns, CHANGE_TIMEOUT_NS);
    assert_string_equal(s.ignored.problem, "a change was accepted, but not made (remove n2)");
}

static void a_change_may_show_after_its_timeout(void **state) {
    start(3);
    f.applies = false;
    f.silent = true;
    uint32_t change = CHANGE(.remove = N(3), .timeout_ns = NS_PER_S);
    pass(5);
    expect_outcome(change, OUTCOME_UNKNOWN, "n1 has not answered");
    assert_int_equal(f.retired, 0);
    apply_last_request();
    pass(0.1);
    expect_outcome(change, OUTCOME_DONE, "after harrow had stopped asking");
    assert_int_equal(f.retired, N(3));
    assert_int_equal(h->faults[change].affected, 1);
}

static void a_place_is_added_only_when_its_removal_has_ended(void **state) {
    start(4);
    f.applies = false;
    f.silent = true;
    CHANGE(.remove = N(4), .timeout_ns = NS_PER_S);
    pass(2);
    uint32_t add = CHANGE(.add = N(4));
    pass(1);
    expect_outcome(add, OUTCOME_PENDING, "earlier change");
    apply_last_request();
    f.applies = true;
    pass(1);
    expect_outcome(add, OUTCOME_DONE, "");
    assert_int_equal(f.committed.id[3].incarnation, 1);
}

static void a_retired_node_that_a_late_request_adds_is_a_dead_member(void **state) {
    start(4);
    CHANGE(.remove = N(4));
    pass(1);
    f.last = (struct member_change){.learners = N(4)};
    apply_last_request();
    pass(1);
    assert_int_equal(membership_places(m).dead, N(4));
    assert_int_equal(membership_state(m).progress, MEMBERS_SETTLED);
    uint32_t again = CHANGE(.remove = N(4));
    pass(1);
    expect_outcome(again, OUTCOME_DONE, "");
}

static void a_refusal_is_final_and_counts_as_no_effect(void **state) {
    start(3);
    f.applies = false;
    f.answer = ANSWER_REFUSED;
    uint32_t change = CHANGE(.add = N(4));
    pass(1);
    expect_outcome(change, OUTCOME_REFUSED, "no \xff");
    assert_int_equal(f.asks, 1);
    assert_int_equal(f.retired, N(4));
    assert_int_equal(h->faults[change].affected, 0);
}

static void senseless_changes_are_refused_without_asking(void **state) {
    start(3);
    expect_outcome(CHANGE(.add = 0), OUTCOME_REFUSED, "no node");
    expect_outcome(CHANGE(.add = N(1)), OUTCOME_REFUSED, "n1 is a voter already");
    expect_outcome(CHANGE(.remove = N(5)), OUTCOME_REFUSED, "n5 is not a member");
    expect_outcome(CHANGE(.add = N(4), .remove = N(4)), OUTCOME_REFUSED, "n4 is named twice");
    expect_outcome(CHANGE(.remove = 7, .force = true), OUTCOME_REFUSED, "no voter");
    expect_outcome(CHANGE(.add = N(4), .via = 5), OUTCOME_REFUSED, "vacant");
    assert_int_equal(f.asks + f.incarnations, 0);
}

static void requests_follow_the_leader_unless_they_name_a_node(void **state) {
    start(3);
    f.applies = false;
    f.answer = ANSWER_TRY_AGAIN;
    uint32_t change = CHANGE(.add = N(4), .timeout_ns = NS_PER_S + 5 * STEP_NS);
    f.leader = 2;
    pass(2);
    assert_int_equal(f.asked, 2);
    expect_outcome(change, OUTCOME_GIVEN_UP, "does not lead");
    CHANGE(.add = N(4), .via = 2);
    assert_int_equal(f.asked, 1);
}

static void changes_that_together_would_lose_the_quorum_wait(void **state) {
    start(5);
    f.applies = false;
    f.down = N(5);
    CHANGE(.remove = N(2));
    uint32_t second = CHANGE(.remove = N(3)), third = CHANGE(.remove = N(4), .timeout_ns = NS_PER_S);
    pass(2);
    expect_outcome(second, OUTCOME_PENDING, "accepted");
    expect_outcome(third, OUTCOME_REFUSED, "might lose the quorum");
    CHANGE(.remove = N(4), .force = true);
    assert_int_equal(f.last.remove, N(4));
}

static void changes_that_block_each_other_end_after_healing(void **state) {
    start(4);
    f.applies = false;
    uint32_t first = CHANGE(.remove = N(2)), second = CHANGE(.remove = N(3));
    pass(1);
    f.down = N(4);
    membership_heal(m);
    pass(5);
    expect_outcome(first, OUTCOME_PENDING, "might lose the quorum");
    pass(6);
    expect_outcome(first, OUTCOME_UNKNOWN, "might lose the quorum");
    expect_outcome(second, OUTCOME_UNKNOWN, "might lose the quorum");
}

static void a_change_waits_while_a_node_is_cut_off(void **state) {
    start(3);
    membership_set_cuts(m, (uint32_t[NODES_MAX]){[2] = N(1) | N(2)});
    uint32_t change = CHANGE(.remove = N(2));
    pass(2);
    assert_int_equal(f.asks, 0);
    membership_set_cuts(m, (uint32_t[NODES_MAX]){});
    pass(0.1);
    expect_outcome(change, OUTCOME_DONE, "");
}

static void destroyed_nodes_stay_a_minority_and_can_be_replaced(void **state) {
    start(3);
    assert_false(membership_may_destroy(m, N(2) | N(3)));
    uint32_t pending = CHANGE(.remove = N(2));
    assert_false(membership_may_destroy(m, N(3)));
    pass(1);
    expect_outcome(pending, OUTCOME_DONE, "");
    CHANGE(.add = N(2));
    pass(1);
    assert_true(membership_may_destroy(m, N(3)));
    f.world.roster.dead = N(3);
    expect_outcome(CHANGE(.remove = N(2)), OUTCOME_REFUSED, "dead nodes");
    CHANGE(.remove = N(3), .keep_running = true);
    uint32_t again = CHANGE(.add = N(3));
    pass(1);
    expect_outcome(again, OUTCOME_DONE, "");
    assert_int_equal(f.world.roster.dead, 0);
    assert_int_equal(f.committed.id[2].incarnation, 2);
    assert_false(membership_state(m).quorum_lost);
    f.world.roster.dead = N(3);
    CHANGE(.remove = N(2), .force = true);
    assert_true(membership_state(m).quorum_lost);
}

static void a_removed_node_may_keep_running_but_is_not_asked(void **state) {
    start(3);
    pass(1);
    f.stale = N(1);
    CHANGE(.remove = N(1), .keep_running = true);
    pass(1);
    assert_int_equal(membership_places(m).running, N(1));
    assert_int_equal(membership_state(m).progress, MEMBERS_SETTLED);
    CHANGE(.add = N(4));
    assert_int_not_equal(f.asked, 0);
    expect_outcome(CHANGE(.remove = N(1)), OUTCOME_DONE, "removed before");
    assert_int_equal(f.retired, N(1));
}

static void after_healing_a_change_goes_on_until_it_is_done_or_hangs(void **state) {
    start(3);
    f.applies = false;
    uint32_t asked = CHANGE(.add = N(4), .via = 2), queued = CHANGE(.remove = N(4));
    membership_heal(m);
    expect_outcome(queued, OUTCOME_GIVEN_UP, "the faults ended");
    pass(30);
    assert_int_equal(f.asked, f.leader);
    assert_int_equal(membership_state(m).progress, MEMBERS_STUCK);
    assert_non_null(strstr(membership_state(m).problem, "a change hangs (add n4: it was accepted"));
    membership_stop(m);
    expect_outcome(asked, OUTCOME_UNKNOWN, "accepted");
    assert_int_equal(h->faults[asked].end_ns, f.now_ns);
}

static void a_change_that_is_put_off_while_a_member_is_dead_does_not_hang(void **state) {
    start(3);
    f.applies = false;
    f.answer = ANSWER_TRY_AGAIN;
    f.world.roster.dead = N(3);
    uint32_t change = CHANGE(.add = N(4));
    membership_heal(m);
    pass(12);
    expect_outcome(change, OUTCOME_GIVEN_UP, "");
    assert_int_equal(membership_state(m).progress, MEMBERS_SETTLED);
}

int main(void) {
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_change_is_done_when_a_quorum_shows_it),
        TEST(a_founder_that_has_yet_to_join_is_not_removed),
        TEST(old_and_uncommitted_views_do_not_count),
        TEST(a_change_that_never_shows_ends_and_its_new_node_is_retired),
        TEST(an_accepted_change_counts_as_ignored_only_while_the_cluster_is_healthy),
        TEST(a_change_may_show_after_its_timeout),
        TEST(a_place_is_added_only_when_its_removal_has_ended),
        TEST(a_retired_node_that_a_late_request_adds_is_a_dead_member),
        TEST(a_refusal_is_final_and_counts_as_no_effect),
        TEST(senseless_changes_are_refused_without_asking),
        TEST(requests_follow_the_leader_unless_they_name_a_node),
        TEST(changes_that_together_would_lose_the_quorum_wait),
        TEST(changes_that_block_each_other_end_after_healing),
        TEST(a_change_waits_while_a_node_is_cut_off),
        TEST(destroyed_nodes_stay_a_minority_and_can_be_replaced),
        TEST(a_removed_node_may_keep_running_but_is_not_asked),
        TEST(after_healing_a_change_goes_on_until_it_is_done_or_hangs),
        TEST(a_change_that_is_put_off_while_a_member_is_dead_does_not_hang),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
