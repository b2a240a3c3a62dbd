/* The simulator's mechanisms of membership, used directly: vacant places, new nodes, and requests for changes. */
/* Tier: check */
#include "harness/worlds/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SPARE = 3, CLIENTS = 5 /* their endpoint */ };

struct fixture {
    struct world *w;
    struct history *history;
    uint32_t answers;
    enum change_answer answer;
};

static void on_answer(void *ctx, uint64_t tag, enum change_answer answer, const char *text) {
    struct fixture *f = ctx;
    f->answers++;
    f->answer = answer;
}

static void run_for(struct fixture *f, uint64_t ms) {
    assert_int_equal(f->w->ops->run_until(f->w, world_now_ns(f->w) + ms * NS_PER_MS), WORLD_TIME);
}

static int open_fixture(void **state) {
    struct fixture *f = *state = xcalloc(1, sizeof *f);
    struct world_config c = {.target = "raft", .mutant = "", .nodes = 5, .spares = 2, .seed = 1, .invariants = true};
    f->history = history_new();
    f->w = sim_new(&c, (struct world_caller){.ctx = f, .history = f->history, .on_change_answer = on_answer},
                   &(struct error){""});
    run_for(f, 2000);
    return 0;
}

static int close_fixture(void **state) {
    struct fixture *f = *state;
    f->w->ops->free(f->w);
    history_free(f->history);
    free(f);
    return 0;
}

static uint32_t begin_fault(struct fixture *f, struct fault_spec spec) {
    uint32_t id = f->w->ops->fault_begin(f->w, &spec, &(struct error){""});
    assert_true(id);
    return id;
}

static void ask(struct fixture *f, uint8_t via, struct member_change change) {
    f->answers = 0;
    f->w->membership->ask(f->w, via, &change, 0);
    assert_int_equal(f->answers, 0);
}

static void expect_answer(struct fixture *f, enum change_answer answer) {
    run_for(f, 3000);
    assert_int_equal(f->answers, 1);
    assert_int_equal(f->answer, answer);
}

static struct member_change enlist_voter(struct fixture *f) {
    return (struct member_change){.voters = 1 << SPARE, .id[SPARE] = f->w->membership->enlist(f->w, SPARE)};
}

static void faults_do_not_touch_a_vacant_place(void **state) {
    struct fixture *f = *state;
    assert_int_equal(f->w->activity.vacant, 0x18);
    uint32_t id = begin_fault(f, (struct fault_spec){.kind = FAULT_KILL, .nodes = 1 << SPARE | 1});
    assert_int_equal(f->w->ops->fault_end(f->w, id).affected, 1);
    run_for(f, 1000);
    assert_true(f->w->ops->node_status(f->w, 0).up);
    assert_false(f->w->ops->node_status(f->w, SPARE).up);
}

static void a_place_is_used_again_with_an_empty_disk_and_no_old_fault(void **state) {
    struct fixture *f = *state;
    struct members_view view;
    for (uint32_t incarnation = 1; incarnation <= 2; incarnation++) {
        struct member_change change = enlist_voter(f);
        run_for(f, 200);
        assert_true(f->w->ops->node_status(f->w, SPARE).up);
        assert_int_equal(f->w->ops->node_status(f->w, SPARE).last_index, 0);
        assert_false(f->w->membership->view(f->w, SPARE, &view));
        ask(f, f->w->ops->leader(f->w), change);
        expect_answer(f, ANSWER_ACCEPTED);
        assert_true(f->w->membership->view(f->w, SPARE, &view) && view.committed);
        assert_true(view.members.voters == 0xf && members_include(&view.members, SPARE, incarnation));
        begin_fault(f, (struct fault_spec){.kind = FAULT_KILL, .nodes = 1 << SPARE, .kill.forever = true});
        ask(f, f->w->ops->leader(f->w), (struct member_change){.remove = 1 << SPARE, .id[SPARE] = change.id[SPARE]});
        expect_answer(f, ANSWER_ACCEPTED);
        f->w->membership->retire(f->w, SPARE);
    }
}

static void a_request_that_fails_gets_exactly_one_answer(void **state) {
    struct fixture *f = *state;
    struct member_change change = enlist_voter(f);
    uint8_t leader = f->w->ops->leader(f->w);
    ask(f, (uint8_t)((leader + 1) % 3), change);
    expect_answer(f, ANSWER_TRY_AGAIN);

    uint32_t id = begin_fault(f, (struct fault_spec){.kind = FAULT_LINK, .link.cut = true, .links[CLIENTS] = 7});
    ask(f, leader, change);
    expect_answer(f, ANSWER_UNKNOWN);
    assert_int_equal(f->w->ops->fault_end(f->w, id).affected, 1);

    ask(f, leader, change);
    begin_fault(f, (struct fault_spec){.kind = FAULT_KILL, .nodes = 1u << leader});
    expect_answer(f, ANSWER_UNKNOWN);
    ask(f, leader, change);
    expect_answer(f, ANSWER_TRY_AGAIN);
}

static void a_request_that_arrives_after_its_answer_changes_nothing(void **state) {
    struct fixture *f = *state;
    struct members_view view;
    uint8_t leader = f->w->ops->leader(f->w);
    begin_fault(f, (struct fault_spec){.kind = FAULT_LINK, .link.delay_ns = 2 * NS_PER_S, .links[CLIENTS] = 7});
    ask(f, leader, enlist_voter(f));
    expect_answer(f, ANSWER_UNKNOWN);
    assert_true(f->w->membership->view(f->w, leader, &view));
    assert_int_equal(members_all(&view.members), 7);
}

static void the_operator_hears_that_the_leader_has_given_up(void **state) {
    struct fixture *f = *state;
    struct member_change change = enlist_voter(f);
    begin_fault(f, (struct fault_spec){.kind = FAULT_KILL, .nodes = 1 << SPARE});
    ask(f, f->w->ops->leader(f->w), change);
    run_for(f, 3000);
    expect_answer(f, ANSWER_GIVEN_UP);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_fixture, close_fixture)
    const struct CMUnitTest tests[] = {
        TEST(faults_do_not_touch_a_vacant_place),
        TEST(a_place_is_used_again_with_an_empty_disk_and_no_old_fault),
        TEST(a_request_that_fails_gets_exactly_one_answer),
        TEST(a_request_that_arrives_after_its_answer_changes_nothing),
        TEST(the_operator_hears_that_the_leader_has_given_up),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
