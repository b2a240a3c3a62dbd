/* Collects facts: how the test commands ended. */
#include "harness/run/facts/collect.h"

#include "harness/run/facts/store.h"

static const struct field execution_fields[] = {
    {FIELD(test_execution, name, AS_INTERNED)},
    {FIELD(test_execution, op, AS_OP)},
    {FIELD(test_execution, start_ns, AS_INTEGER)},
    {FIELD(test_execution, end_ns, AS_INTEGER)},
    {FIELD(test_execution, node, AS_NODE)},
    {FIELD(test_execution, phase, AS_INTEGER), .below = TESTS_AFTER + 1},
    {FIELD(test_execution, end, AS_INTEGER), .below = TEST_NOT_STARTED + 1},
    {FIELD(test_execution, status, AS_INTEGER)},
    {FIELD(test_execution, tolerates_faults, AS_FLAG)},
    {FIELD(test_execution, is_final_check, AS_FLAG)},
    {FIELD(test_execution, is_driver, AS_FLAG)},
    {FIELD(test_execution, has_assertions, AS_FLAG)},
    {FIELD(test_execution, broken, AS_INTERNED)},
    {FIELD(test_execution, summary_size, AS_INTEGER)},
    {FIELD(test_execution, unreadable, AS_INTERNED)},
    {FIELD(test_execution, output, AS_INTERNED)},
    {0},
};
static const struct field events_fields[] = {
    {FIELD_LIST(test_events, list, count, AS_OBJECT), execution_fields},
    {FIELD(test_events, template, AS_STRING)},
    {FIELD_LIST(test_events, names, names_count, AS_STRING)},
    {FIELD(test_events, start_limit_ns, AS_INTEGER)},
    {FIELD(test_events, commands, AS_INTEGER)},
    {FIELD(test_events, finally_skipped, AS_INTEGER)},
    {FIELD(test_events, failed_before, AS_FLAG)},
    {FIELD(test_events, finished, AS_FLAG)},
    {0},
};
const struct field test_facts_fields[] = {
    {FIELD(test_facts, is_workload, AS_FLAG)},
    {FIELD(test_facts, events, AS_OBJECT), events_fields},
    {0},
};

void collect_tests(const struct runner *r, struct facts *f) {
    f->tests = (struct test_facts){r->scenario->world.tests.enabled, r->world->activity.tests};
}
