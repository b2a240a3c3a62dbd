/* The spans and samples that the answers of a polled node give. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/run/drive/polled_roles.h"

static struct history *h;
static struct polled_roles roles;

static int set_up(void **state) {
    h = history_new();
    return 0;
}

static int tear_down(void **state) {
    polled_roles_free(&roles);
    history_free(h);
    return 0;
}

static void answer(uint8_t role, uint64_t from_ns, uint64_t to_ns) {
    struct observation seen = {
        .answers = true, .has_role = true, .role_seen = true, .role_from_ns = from_ns, .role_to_ns = to_ns};
    polled_roles_update(&roles, h, to_ns + 5, 0, UINT32_MAX,
                        &(struct node_status){.up = true, .role = role, .seen = seen});
}

static void no_answer(uint64_t now_ns) {
    polled_roles_update(&roles, h, now_ns, 0, UINT32_MAX, &(struct node_status){});
}

static void expect_spans(const char *expected) {
    struct buffer text = {};
    for (const struct role_span *s = roles.spans; s < roles.spans + roles.count; s++)
        buffer_printf(&text, "%s%s %lu-%lu", text.size ? ", " : "",
                      s->role == ROLE_DOWN ? "down" : history_role_names[s->role], s->from_ns, s->to_ns);
    assert_string_equal((const char *)text.data, expected);
    buffer_free(&text);
}

static void only_a_change_of_leadership_leaves_a_gap(void **state) {
    answer(ROLE_FOLLOWER, 0, 100);
    answer(ROLE_CANDIDATE, 0, 200);
    answer(ROLE_CANDIDATE, 0, 300);
    answer(ROLE_LEADER, 402, 400);
    expect_spans("follower 0-199, candidate 199-300, leader 402-403");
    answer(ROLE_LEADER, 402, 500);
    expect_spans("follower 0-199, candidate 199-300, leader 402-500");
}

static void a_silent_leader_is_not_a_follower(void **state) {
    answer(ROLE_LEADER, 0, 100);
    no_answer(200);
    no_answer(300);
    answer(ROLE_LEADER, 0, 400); /* leader() has named it all the time */
    expect_spans("leader 0-100, leader 300-400");
    assert_int_equal(h->samples_count, 3);
    assert_int_equal(h->samples[1].kind, SAMPLE_NO_ANSWER);
    assert_int_equal(h->samples[2].role, ROLE_LEADER);
}

static void a_node_is_down_until_it_is_ready(void **state) {
    no_answer(50);
    answer(ROLE_FOLLOWER, 60, 95);
    answer(ROLE_FOLLOWER, 60, 200);
    history_sample(h, (struct sample){250, SAMPLE_NODE_DOWN, .text = NO_STRING});
    history_sample(h, (struct sample){260, SAMPLE_NODE_UP, .text = NO_STRING});
    no_answer(300);
    answer(ROLE_FOLLOWER, 397, 395);
    expect_spans("down 0-100, follower 100-200, down 250-400, follower 400-401");
    assert_int_equal(h->samples_count, 2);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_change_of_leadership_leaves_a_gap, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_silent_leader_is_not_a_follower, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_node_is_down_until_it_is_ready, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
