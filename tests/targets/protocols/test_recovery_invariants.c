/* The answers in a recovery of EPaxos must agree with their sender's records. The tests play five replicas: n1 has led
 * x, n2 has led y without knowing x, and n3 answers the recovery of x. */
/* Tier: check */
#include "targets/kv/kv.h"
#include "targets/protocols/epaxos/recovery_invariants.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { N1, N2, N3, N4, N5, NODES };
enum { BALLOT = 16 + N4, LATER_BALLOT = 32 + N4 };
#define RIGHT ""
#define WRONG "answers match the records"
#define OMITS "conflicts are reported"

static const struct epaxos_id x = {N1, 1}, y = {N2, 1};
static struct observer o = {.nodes = NODES};
static struct recoveries *seen;
static struct bytes command; /* opens a session, so it interferes with itself */

#define WRITE(node, ...) recoveries_observe_record(seen, &o, node, &(struct epaxos_record){__VA_ARGS__})
#define WITH_COMMAND .has_command = true, .knows_leader = true, .command = command

#define SENDS(invariant, ...)                                                                                          \
    do {                                                                                                               \
        recoveries_check_message(seen, &o, N3, &(struct epaxos_message){__VA_ARGS__});                                 \
        assert_string_equal(o.broken, invariant);                                                                      \
        o.broken[0] = 0;                                                                                               \
    } while (0)
#define PREPARED(invariant, ...) SENDS(invariant, EPAXOS_PREPARE_REPLY, .id = x, .ballot = BALLOT, __VA_ARGS__)
#define TRIED(invariant, ...) SENDS(invariant, EPAXOS_TRY_PREACCEPT_REPLY, .id = x, .ballot = BALLOT, __VA_ARGS__)

static void preaccept(uint8_t node, struct epaxos_id id) {
    WRITE(node, id, EPAXOS_PREACCEPTED, .original = true, WITH_COMMAND);
}

static int begin(void **state) {
    static uint8_t encoded[64];
    command = bytes_of(encoded, kv_command_encode(&(struct kv_command){}, encoded, sizeof encoded));
    o.broken[0] = 0;
    seen = recoveries_new();
    recoveries_reset(seen);
    preaccept(N1, x);
    preaccept(N2, y);
    return 0;
}

static int end(void **state) {
    recoveries_free(seen);
    return 0;
}

static void restart(uint8_t node) {
    recoveries_observe_boot(seen, &o, node, &(struct durable){});
}

static void an_answer_to_prepare_is_the_recorded_preaccept(void **state) {
    WRITE(N3, x, EPAXOS_PREACCEPTED, .original = true, .promised = BALLOT, WITH_COMMAND);
    PREPARED(RIGHT, .status = EPAXOS_PREACCEPTED, .original = true, .data = command);
    PREPARED(WRONG, .status = EPAXOS_NONE);
    PREPARED(WRONG, .status = EPAXOS_ACCEPTED, .data = command);
    PREPARED(WRONG, .status = EPAXOS_PREACCEPTED, .data = command);
    PREPARED(WRONG, .status = EPAXOS_PREACCEPTED, .original = true);
    PREPARED(WRONG, .status = EPAXOS_PREACCEPTED, .original = true, .data = bytes_str("another"));
    PREPARED(WRONG, .status = EPAXOS_PREACCEPTED, .original = true, .data = command, .entry_kind = ENTRY_NOOP);
}

static void changed_attributes_are_not_original_whatever_the_record_says(void **state) {
    WRITE(N3, x, EPAXOS_PREACCEPTED, .original = true, .promised = BALLOT, .at.deps[N2] = 1, WITH_COMMAND);
    PREPARED(RIGHT, .status = EPAXOS_PREACCEPTED, .at.deps[N2] = 1, .data = command);
    PREPARED(WRONG, .status = EPAXOS_PREACCEPTED, .at.deps[N2] = 1, .data = command, .original = true);
}

static void an_answer_to_prepare_has_the_ballot_and_weak_dependencies_of_its_vote(void **state) {
    const struct epaxos_attributes weak = {.has_weak = true, .weak[N2] = 1};
    WRITE(N3, x, EPAXOS_ACCEPTED, .promised = BALLOT, .accepted = 17, .at = weak, WITH_COMMAND);
    PREPARED(RIGHT, .status = EPAXOS_ACCEPTED, .accepted = 17, .at = weak, .data = command);
    PREPARED(WRONG, .status = EPAXOS_ACCEPTED, .accepted = 16, .at = weak, .data = command);
    PREPARED(WRONG, .status = EPAXOS_ACCEPTED, .accepted = 17, .data = command);
}

static void an_answer_may_leave_after_a_later_vote_but_not_hide_an_earlier_one(void **state) {
    WRITE(N3, x, EPAXOS_NONE, .promised = BALLOT);
    WRITE(N3, x, EPAXOS_ACCEPTED, ENTRY_NOOP, .promised = BALLOT, .accepted = BALLOT);
    WRITE(N3, x, EPAXOS_ACCEPTED, ENTRY_NOOP, .promised = LATER_BALLOT, .accepted = BALLOT);
    PREPARED(RIGHT, .status = EPAXOS_NONE);
    SENDS(WRONG, EPAXOS_PREPARE_REPLY, .id = x, .ballot = LATER_BALLOT, .status = EPAXOS_NONE);

    restart(N3); /* and loses these records */
    PREPARED(WRONG, .status = EPAXOS_NONE);
}

static void ask_for_conflicts(uint8_t node, struct epaxos_id id) {
    uint8_t wire[256];
    struct epaxos_message m = {EPAXOS_TRY_PREACCEPT, .id = id, .ballot = BALLOT, .data = command};
    o.input = bytes_of(wire, epaxos_message_encode(&m, NODES, wire, sizeof wire));
    recoveries_observe_input(seen, &o, node);
    o.input = (struct bytes){};
}

static void a_conflict_is_reported_as_it_is_held(void **state) {
    preaccept(N3, y);
    TRIED(WRONG, .conflict = true); /* nobody has asked */
    ask_for_conflicts(N3, x);
    TRIED(RIGHT, .conflict = true, .leaders = 1u << N2);
    TRIED(OMITS, .conflict = false);
    TRIED(OMITS, .at = {.has_weak = true, .weak[N2] = 1});
    TRIED(WRONG, .conflict = true, .committed = true);
    TRIED(WRONG, .conflict = true, .outvoted = true);
    TRIED(WRONG, .conflict = true, .executed = true);
    TRIED(WRONG, .conflict = true, .leaders = 1u << N5);
}

static void a_conflict_that_comes_after_the_question_does_not_count(void **state) {
    ask_for_conflicts(N3, x);
    preaccept(N3, y);
    TRIED(RIGHT, .conflict = false);
}

static void a_commit_conflicts_unless_it_is_a_noop_or_depends_on_the_command(void **state) {
    preaccept(N3, y);
    WRITE(N3, y, EPAXOS_COMMITTED, ENTRY_NOOP, WITH_COMMAND);
    preaccept(N2, (struct epaxos_id){N2, 2});
    WRITE(N3, {N2, 2}, EPAXOS_COMMITTED, .at.deps[N1] = 1, WITH_COMMAND);
    ask_for_conflicts(N3, x);
    TRIED(RIGHT, .conflict = false);
    TRIED(WRONG, .conflict = true, .committed = true);

    preaccept(N5, (struct epaxos_id){N5, 1});
    WRITE(N3, {N5, 1}, EPAXOS_COMMITTED, WITH_COMMAND);
    ask_for_conflicts(N3, x);
    TRIED(RIGHT, .conflict = true, .committed = true, .leaders = 1u << N5);
}

static void only_real_preaccepts_outvote_a_command(void **state) {
    preaccept(N3, y);
    SENDS(WRONG, EPAXOS_WAITING, .id = y, .count = 2);
    preaccept(N4, y);
    SENDS(RIGHT, EPAXOS_WAITING, .id = y, .count = 2);
    ask_for_conflicts(N3, x);
    TRIED(RIGHT, .conflict = true, .outvoted = true);
}

static void a_weak_dependency_shows_an_execution(void **state) {
    WRITE(N3, y, EPAXOS_COMMITTED, .at = {.has_weak = true, .weak[N1] = 1}, WITH_COMMAND);
    ask_for_conflicts(N3, x);
    TRIED(RIGHT, .executed = true);
    TRIED(WRONG, .executed = false);
}

/* n3 gets a snapshot that has y, in two chunks that split its header. */
static void receive_snapshot(void) {
    uint8_t data[4 + 8 * NODES];
    struct writer w = {.data = data, .capacity = sizeof data};
    write_u32(&w, 8 * NODES);
    for (uint8_t q = 0; q < NODES; q++) {
        write_u32(&w, q == y.replica ? y.number : 0);
        write_u32(&w, 0);
    }

    struct effect first = {EFFECT_SNAPSHOT_RECEIVE, .bytes = bytes_of(data, 9)};
    struct effect last = {EFFECT_SNAPSHOT_RECEIVE, .last = true, .written = 1, .offset = 9,
                          .bytes = bytes_of(data + 9, w.size - 9)};
    recoveries_observe_snapshot(seen, &o, N3, &first);
    recoveries_observe_snapshot(seen, &o, N3, &last);
    recoveries_observe_durable(seen, &o, N3, 1);
}

static void a_forgotten_conflict_is_a_possible_conflict_or_a_weak_dependency(void **state) {
    WRITE(N2, y, EPAXOS_COMMITTED, WITH_COMMAND);
    receive_snapshot();
    ask_for_conflicts(N3, x);
    TRIED(OMITS, .conflict = false);
    TRIED(RIGHT, .conflict = true);
    TRIED(RIGHT, .at = {.has_weak = true, .weak[N2] = 1});
    TRIED(WRONG, .at = {.has_weak = true, .weak[N2] = 2});
}

static void a_leader_reports_a_command_that_it_lost_in_a_crash(void **state) {
    const struct epaxos_id own = {N3, 1};
    preaccept(N3, own);
    preaccept(N5, own);
    restart(N3);
    ask_for_conflicts(N3, x);
    TRIED(OMITS, .conflict = false);
    TRIED(RIGHT, .conflict = true);
}

/* y has been committed with x as a dependency, but its leader still has only its own proposal. */
static void an_old_proposal_does_not_replace_committed_dependencies(void **state) {
    WRITE(N3, y, EPAXOS_COMMITTED, .at.deps[N1] = 1, WITH_COMMAND);
    restart(N2);
    preaccept(N2, y);
    ask_for_conflicts(N3, x);
    TRIED(RIGHT, .conflict = false);
    TRIED(WRONG, .conflict = true, .committed = true);
}

static void a_question_before_a_restart_does_not_excuse_an_answer_after_it(void **state) {
    ask_for_conflicts(N3, x);
    restart(N3);
    preaccept(N3, y);
    ask_for_conflicts(N3, x);
    TRIED(OMITS, .conflict = false);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_answer_to_prepare_is_the_recorded_preaccept),
        TEST(changed_attributes_are_not_original_whatever_the_record_says),
        TEST(an_answer_to_prepare_has_the_ballot_and_weak_dependencies_of_its_vote),
        TEST(an_answer_may_leave_after_a_later_vote_but_not_hide_an_earlier_one),
        TEST(a_conflict_is_reported_as_it_is_held),
        TEST(a_conflict_that_comes_after_the_question_does_not_count),
        TEST(a_commit_conflicts_unless_it_is_a_noop_or_depends_on_the_command),
        TEST(only_real_preaccepts_outvote_a_command),
        TEST(a_weak_dependency_shows_an_execution),
        TEST(a_forgotten_conflict_is_a_possible_conflict_or_a_weak_dependency),
        TEST(a_leader_reports_a_command_that_it_lost_in_a_crash),
        TEST(an_old_proposal_does_not_replace_committed_dependencies),
        TEST(a_question_before_a_restart_does_not_excuse_an_answer_after_it),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
