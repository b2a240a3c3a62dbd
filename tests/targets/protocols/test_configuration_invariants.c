/* Each invariant of Multi-Paxos' changes of members fails on a short story that breaks it, and holds on its correct
 * twin. The founders are n1, n2 and n3. */
/* Tier: check */
#include "targets/protocols/invariants.h"
#include "targets/protocols/multipaxos/multipaxos.h"
#include "targets/protocols/slots.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { N1 = 1, N2 = 2, N3 = 4, N4 = 8, N5 = 16, COMMAND = 0 };

static struct observer o;
static uint64_t written;
static const struct invariants *const invariants = &multipaxos_invariants;

static int end(void **state) {
    if (o.state) invariants->destroy(o.state);
    return 0;
}

static void begin(void) {
    end(nullptr);
    o = (struct observer){&multipaxos_protocol, invariants->create(), .nodes = 5, .founders = N1 | N2 | N3};
    invariants->reset(&o);
}

static void store(uint16_t nodes, struct effect e) {
    EACH_PLACE(node, nodes) {
        e.written = ++written;
        invariants->effect(&o, (uint8_t)node, &e);
        invariants->durable(&o, (uint8_t)node, written);
    }
}

static void promise(uint16_t nodes, uint64_t ballot) {
    store(nodes, (struct effect){.kind = EFFECT_META, .term = ballot});
}

/* The value is a configuration with these voters, or COMMAND. */
static void accept_value(uint16_t nodes, uint64_t slot, uint64_t ballot, uint16_t voters) {
    uint8_t record[256];
    struct writer w = {.data = record, .capacity = sizeof record};
    write_u64(&w, slot);
    write_u8(&w, RECORD_ACCEPTED);
    write_u8(&w, voters ? ENTRY_CONFIGURATION : ENTRY_COMMAND);
    members_write(&w, &(struct members){.voters = voters});
    promise(nodes, ballot);
    store(nodes, (struct effect){EFFECT_APPEND, .entry_kind = ENTRY_RECORD, .term = ballot, .bytes = {record, w.size}});
}

static void commit(uint8_t node, uint64_t slot) {
    invariants->step(&o, node, &(struct probe){.commit_index = slot});
    o.node[node].commit = slot;
}

static void lead(uint8_t node, uint64_t ballot) {
    invariants->effect(&o, node, &(struct effect){.kind = EFFECT_ROLE, .role = ROLE_LEADER, .term = ballot});
}

static void enlist(uint8_t node, uint32_t incarnation) {
    o.incarnation[node] = incarnation;
    invariants->enlist(&o, node);
}

/* Ballot 1 chooses slot 1, which leaves n1 and n2. */
static void begin_without_n3(void) {
    begin();
    accept_value(N1 | N3, 1, 1, N1 | N2);
    commit(0, 1);
}

#define TWINS(name, invariant, story)                                                                                  \
    static void name(void **state) {                                                                                   \
        for (int wrong = 0; wrong < 2; wrong++) {                                                                      \
            story(wrong);                                                                                              \
            assert_string_equal(o.broken, wrong ? (invariant) : "");                                                   \
        }                                                                                                              \
    }

static void old_voters(bool wrong) {
    begin_without_n3();
    accept_value(wrong ? N1 | N3 : N1 | N2, 2, 2, COMMAND);
    commit(0, 2);
}
TWINS(a_slot_needs_a_quorum_of_its_own_configuration, "committed means chosen", old_voters)

static void wiped_acceptor(bool wrong) {
    begin();
    enlist(2, 1);
    accept_value(wrong ? N1 | N3 : N1 | N2, 1, 1, COMMAND);
    commit(0, 1);
}
TWINS(another_incarnation_does_not_count, "committed means chosen", wiped_acceptor)

static void value_behind(bool wrong) {
    begin();
    accept_value(N1 | N2, 2, 1, COMMAND);
    accept_value(N1 | N3, 1, 2, N1 | N2);
    commit(0, wrong ? 2 : 1);
}
TWINS(a_configuration_voids_what_the_old_voters_accepted_behind_it, "committed means chosen", value_behind)

static void same_ballot(bool wrong) {
    begin_without_n3();
    accept_value(N1, 2, wrong ? 1 : 2, COMMAND);
}
TWINS(a_ballot_ends_with_its_configuration, "one configuration a ballot", same_ballot)

static void open_slot(bool wrong) {
    begin();
    accept_value(wrong ? N1 : N1 | N2, 1, 1, COMMAND);
    accept_value(N1, 2, 1, N1 | N2);
}
TWINS(a_configuration_follows_chosen_slots, "a configuration follows chosen slots", open_slot)

static void jump(bool wrong) {
    begin();
    accept_value(N1, 1, 1, wrong ? N1 | N2 | N3 | N4 | N5 : N1 | N2 | N3 | N4);
}
TWINS(successive_quorums_meet, "successive quorums meet", jump)

static void old_promises(bool wrong) {
    begin_without_n3();
    promise(wrong ? N1 | N3 : N1 | N2, 2);
    lead(0, 2);
}
TWINS(a_leader_needs_the_promises_of_its_configuration, "phase 1 in each configuration", old_promises)

static void wiped_promiser(bool wrong) {
    begin_without_n3();
    if (wrong) enlist(1, 1);
    promise(N1 | N2, 2);
    if (!wrong) enlist(1, 1); /* the promise is still on its way */
    lead(0, 2);
}
TWINS(a_promise_counts_for_the_incarnation_that_gave_it, "phase 1 in each configuration", wiped_promiser)

static void removed_leader(bool wrong) {
    begin_without_n3();
    accept_value(N1 | N2, 2, 2, COMMAND);
    commit(2, wrong ? 2 : 1);
    promise(N1 | N2, 3);
    lead(2, 3);
}
TWINS(a_removed_node_leads_only_until_it_knows_of_a_later_slot, "only voters lead", removed_leader)

static void old_identity(bool wrong) {
    begin();
    enlist(3, 1);
    enlist(3, wrong ? 1 : 2);
}
TWINS(an_empty_disk_needs_a_new_incarnation, "an empty disk is a new member", old_identity)

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slot_needs_a_quorum_of_its_own_configuration),
        cmocka_unit_test(another_incarnation_does_not_count),
        cmocka_unit_test(a_configuration_voids_what_the_old_voters_accepted_behind_it),
        cmocka_unit_test(a_ballot_ends_with_its_configuration),
        cmocka_unit_test(a_configuration_follows_chosen_slots),
        cmocka_unit_test(successive_quorums_meet),
        cmocka_unit_test(a_leader_needs_the_promises_of_its_configuration),
        cmocka_unit_test(a_promise_counts_for_the_incarnation_that_gave_it),
        cmocka_unit_test(a_removed_node_leads_only_until_it_knows_of_a_later_slot),
        cmocka_unit_test(an_empty_disk_needs_a_new_incarnation),
    };
    return cmocka_run_group_tests(tests, nullptr, end);
}
