/* The observer of logs keeps each committed entry only once, and still finds a violation at the oldest of them. */
/* Tier: check */
#include "targets/protocols/log_invariants.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { ENTRIES = 30000, OLD = 100, NODES = 3, LEADER = 0, FOLLOWER = 1, ABSENT = 2 };

static struct observer o;
static uint64_t written;

static void show(uint8_t node, struct effect e) {
    e.written = ++written;
    logs_observe_effect(&o, node, &e);
    logs_observe_durable(&o, node, written);
}

static void append(uint8_t node, uint64_t index, uint64_t term, const char *payload) {
    show(node, (struct effect){.kind = EFFECT_APPEND, .index = index, .term = term, .bytes = bytes_str(payload)});
}

static void commit(uint8_t node, uint64_t index) {
    logs_observe_step(&o, node, &(struct probe){.term = 2, .last_index = index, .commit_index = index}, node == LEADER);
    o.node[node].commit = index;
}

/* Two nodes have all entries, which are committed in term 2. The third has only one, of term 1, that has lost. */
static int set_up(void **state) {
    o = (struct observer){.state = logs_observe_create(), .nodes = NODES};
    logs_observe_reset(&o);
    append(ABSENT, 1, 1, "lost");
    for (uint64_t index = 1; index <= ENTRIES; index++) {
        append(LEADER, index, 2, "x");
        append(FOLLOWER, index, 2, "x");
        commit(LEADER, index);
    }
    return o.broken[0];
}

static int tear_down(void **state) {
    logs_observe_destroy(o.state);
    return 0;
}

static void committed_entries_are_stored_once(void **state) {
    const struct logs_observed *l = logs_of(&o);
    assert_in_range(l->node[FOLLOWER].log.capacity + l->node[FOLLOWER].disk.capacity, 0, ENTRIES / 2);
    assert_in_range(l->chain_of.count, 0, ENTRIES / 2);
    assert_int_equal(logs_holders(&o, LEADER, OLD, true), 1u << LEADER | 1u << FOLLOWER);
    assert_int_equal(logs_holders(&o, LEADER, ENTRIES, false), 1u << LEADER | 1u << FOLLOWER);
}

static void a_snapshot_brings_a_node_up_to_date(void **state) {
    show(ABSENT,
         (struct effect){.kind = EFFECT_SNAPSHOT_RECEIVE, .index = ENTRIES, .term = 2, .last = true, .reset = true});
    append(ABSENT, ENTRIES + 1, 2, "x");
    append(LEADER, ENTRIES + 1, 2, "x");
    assert_string_equal(o.broken, "");
    assert_int_equal(logs_holders(&o, LEADER, ENTRIES + 1, true), 1u << LEADER | 1u << ABSENT);
    assert_int_equal(logs_holders(&o, LEADER, 1, true), (1u << NODES) - 1);
    assert_in_range(logs_of(&o)->node[ABSENT].log.capacity, 0, ENTRIES / 2);
}

static void an_old_committed_entry_is_removed(void **state) {
    logs_of(&o)->node[FOLLOWER].meta.term = 2;
    show(FOLLOWER, (struct effect){.kind = EFFECT_TRUNCATE, .index = OLD});
    assert_string_equal(o.broken, "committed entries stay");
}

/* The node is in an earlier term, so it may remove the entry. */
static void another_entry_is_committed_at_an_old_index(void **state) {
    show(FOLLOWER, (struct effect){.kind = EFFECT_TRUNCATE, .index = OLD});
    append(FOLLOWER, OLD, 3, "x");
    assert_int_equal(logs_holders(&o, LEADER, OLD - 1, true), 1u << LEADER | 1u << FOLLOWER);
    assert_int_equal(logs_holders(&o, LEADER, OLD, true), 1u << LEADER);
    assert_string_equal(o.broken, "");
    commit(FOLLOWER, OLD);
    assert_string_equal(o.broken, "state machine safety");
}

static void an_entry_differs_from_an_old_committed_one(void **state) {
    append(ABSENT, 1, 2, "x");
    assert_string_equal(o.broken, "");
    append(ABSENT, 2, 2, "other");
    assert_string_equal(o.broken, "log matching");
}

static void an_entry_differs_from_an_old_lost_one(void **state) {
    append(ABSENT, 1, 1, "other");
    assert_string_equal(o.broken, "log matching");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(committed_entries_are_stored_once),          TEST(a_snapshot_brings_a_node_up_to_date),
        TEST(an_old_committed_entry_is_removed),          TEST(another_entry_is_committed_at_an_old_index),
        TEST(an_entry_differs_from_an_old_committed_one), TEST(an_entry_differs_from_an_old_lost_one),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
