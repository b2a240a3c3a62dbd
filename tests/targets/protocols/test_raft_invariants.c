/* Each invariant of Raft's membership can fail. The tests play the replicas, and show the observer what they do. */
/* Tier: check */
#include "targets/protocols/invariants.h"
#include "tests/targets/protocols/raft_steps.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct observer o;
static uint64_t written;

static void show(uint8_t node, struct effect e) {
    e.written = ++written;
    if (e.kind == EFFECT_ROLE) o.node[node].role = e.role;
    raft_invariants.effect(&o, node, &e);
    raft_invariants.durable(&o, node, written);
}

static struct bytes encoded(struct raft_message m) {
    static uint8_t bytes[64];
    return bytes_of(bytes, raft_message_encode(&m, bytes, sizeof bytes));
}

static void win(uint8_t candidate, uint64_t term, uint32_t voters) {
    struct bytes grant = encoded((struct raft_message){.kind = RAFT_VOTE_REPLY, .term = term, .success = true});
    EACH_PLACE(voter, voters) {
        show((uint8_t)voter, (struct effect){.kind = EFFECT_META, .term = term, .to = candidate});
        show((uint8_t)voter, (struct effect){EFFECT_SEND, RAFT_VOTE_REPLY, .to = candidate, .bytes = grant});
    }
    show(candidate, (struct effect){.kind = EFFECT_ROLE, .role = ROLE_LEADER, .term = term});
}

/* The nodes append an entry of term 1: the configuration, or with NULL a no-op. */
static void append(uint32_t nodes, uint64_t index, const struct members *m) {
    uint8_t payload[MEMBERS_BYTES_MAX];
    struct writer w = {.data = payload, .capacity = sizeof payload};
    if (m) members_write(&w, m);
    struct effect e = {.kind = EFFECT_APPEND, .index = index, .term = 1, .bytes = bytes_of(payload, w.size)};
    e.entry_kind = m ? ENTRY_CONFIGURATION : ENTRY_NOOP;
    EACH_PLACE(node, nodes) show((uint8_t)node, e);
    if (m) o.members = m, o.members_index = index;
}

static void end_step(uint64_t last, uint64_t commit) {
    raft_invariants.step(&o, N1, &(struct probe){ROLE_LEADER, .term = 1, .last_index = last, .commit_index = commit});
    o.node[N1].last = last;
    o.node[N1].commit = commit;
}

/* Of five places, three vote. n1 leads, and all have its no-op, which is not committed yet. */
static int set_up(void **state) {
    static const struct members founders = {.voters = 07};
    o = (struct observer){.state = raft_invariants.create(), .nodes = 5, .founders = 07, .members = &founders};
    raft_invariants.reset(&o);
    win(N1, 1, 03);
    append(07, 1, nullptr);
    end_step(1, 0);
    return o.broken[0];
}

static int tear_down(void **state) {
    raft_invariants.destroy(o.state);
    return 0;
}

static const struct members without_n3 = {.voters = 03, .learners = 04}, joint = {.voters = 031, .outgoing = 07};

static void change_to(uint32_t holders, const struct members *m) {
    end_step(1, 1);
    append(holders, 2, m);
    end_step(2, 1);
}

#define BREAKS(invariant, statement)                                                                                   \
    do {                                                                                                               \
        assert_string_equal(o.broken, "");                                                                             \
        statement;                                                                                                     \
        assert_string_equal(o.broken, invariant);                                                                      \
    } while (0)

static void a_change_before_a_commit(void **state) {
    append(01, 2, &without_n3);
    BREAKS("commit before a change", end_step(2, 0));
}

static void a_joint_configuration_left_early(void **state) {
    change_to(07, &joint);
    append(01, 3, &(struct members){.voters = 031});
    BREAKS("one change at a time", end_step(3, 1));
}

static void two_voters_added_directly(void **state) {
    BREAKS("quorums overlap", change_to(01, &(struct members){.voters = 037}));
}

static void another_configuration_in_use(void **state) {
    change_to(01, &without_n3);
    o.members = &joint;
    BREAKS("configuration follows the log", end_step(2, 1));
}

static void a_snapshot_without_its_configuration(void **state) {
    change_to(03, &without_n3);
    end_step(2, 2);
    BREAKS("snapshots hold their configuration", show(N1, (struct effect){.kind = EFFECT_SNAPSHOT_TAKE, .index = 2}));
}

static void a_commit_by_one_half_of_a_joint_configuration(void **state) {
    change_to(07, &joint);
    BREAKS("committed means recoverable", end_step(2, 2));
}

static void a_learner_wins(void **state) {
    change_to(07, &without_n3);
    win(N3, 2, 03); /* it does not know that the change has committed */
    o.node[N3] = (struct node_seen){.commit = 2};
    BREAKS("only voters lead", win(N3, 3, 03));
}

static void the_vote_of_a_wiped_node_counts(void **state) {
    o.incarnation[N2] = 1;
    raft_invariants.enlist(&o, N2);
    BREAKS("election quorum", win(N3, 2, 06));
}

static void a_wiped_node_keeps_its_id(void **state) {
    BREAKS("an id begins once", raft_invariants.enlist(&o, N2));
}

static void a_stranger_deposes_the_leader(void **state) {
    o.input = encoded((struct raft_message){.kind = RAFT_APPEND_REPLY, .term = 2});
    o.input_from = N4;
    BREAKS("removed nodes do not disturb", show(N1, (struct effect){.kind = EFFECT_META, .term = 2, .to = NODE_NONE}));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_change_before_a_commit),
        TEST(a_joint_configuration_left_early),
        TEST(two_voters_added_directly),
        TEST(another_configuration_in_use),
        TEST(a_snapshot_without_its_configuration),
        TEST(a_commit_by_one_half_of_a_joint_configuration),
        TEST(a_learner_wins),
        TEST(the_vote_of_a_wiped_node_counts),
        TEST(a_wiped_node_keeps_its_id),
        TEST(a_stranger_deposes_the_leader),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
