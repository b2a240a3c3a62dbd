/* The observer of EPaxos notices a record that has lost something of the leader's proposal, and a replica notices that
 * its memory for commands does not add up. */
/* Tier: check */
#include "targets/protocols/epaxos/epaxos_internal.h"
#include "targets/protocols/invariants.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { N1, N2, N3, NODES };

static const struct epaxos_record preaccept = {
    {N1, 1}, EPAXOS_PREACCEPTED, .original = true, .knows_leader = true, .at.deps[N3] = 4, .leader_deps[N3] = 4};

static void write_durably(struct observer *o, uint64_t written, const struct epaxos_record *r) {
    uint8_t out[256];
    struct effect e = {EFFECT_APPEND, .entry_kind = ENTRY_RECORD, .written = written, .index = written, .term = 1};
    e.bytes = bytes_of(out, epaxos_record_encode(r, NODES, out, sizeof out));
    epaxos_protocol.invariants->effect(o, N2, &e);
    epaxos_protocol.invariants->durable(o, N2, written);
}

/* n2 pre-accepts an instance, and records it again with the promise for a recovery. */
static void second_record_breaks(struct epaxos_record second, const char *invariant) {
    const struct invariants *rules = epaxos_protocol.invariants;
    struct observer o = {&epaxos_protocol, rules->create(), NODES, .founders = (uint16_t)mask_of_first(NODES)};
    rules->reset(&o);
    second.promised = (uint32_t)ballot_of(1, N3);

    write_durably(&o, 1, &preaccept);
    write_durably(&o, 2, &second);
    rules->destroy(o.state);
    assert_string_equal(o.broken, invariant);
}

static void a_later_record_keeps_the_proposal(void **state) {
    struct epaxos_record other_dependencies = preaccept, not_original = preaccept, unknown = preaccept;
    other_dependencies.leader_deps[N3] = 0;
    not_original.original = false;
    unknown.knows_leader = false;

    second_record_breaks(preaccept, "");
    second_record_breaks(other_dependencies, "records keep the proposal");
    second_record_breaks(not_original, "records keep the proposal");
    second_record_breaks(unknown, "records keep the proposal");
}

static void kept_commands_must_be_in_the_used_memory(void **state) {
    static struct epaxos e = {.commands_used = 16, .commands_live = 16};
    assert_null(epaxos_protocol.check(&e));
    e.commands_used = 8;
    assert_non_null(epaxos_protocol.check(&e));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_later_record_keeps_the_proposal),
        cmocka_unit_test(kept_commands_must_be_in_the_used_memory),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
