/* Collects facts: how the test commands ended, and their executions as the requests of the service-level checks. */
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
    {FIELD(test_execution, skipped, AS_STRING)},
    {},
};
static const struct field failure_fields[] = {
    {FIELD(test_failure, execution, AS_INTEGER)},
    {FIELD(test_failure, test, AS_INTERNED)},
    {FIELD(test_failure, message, AS_INTERNED)},
    {FIELD(test_failure, kind, AS_INTEGER), .below = TEST_REPORT_UNREADABLE + 1},
    {},
};
static const struct field events_fields[] = {
    {FIELD_LIST(test_events, list, count, AS_OBJECT), execution_fields},
    {FIELD_LIST(test_events, failures, failures_count, AS_OBJECT), failure_fields},
    {FIELD_LIST(test_events, allowed, allowed_count, AS_STRING)},
    {FIELD(test_events, has_allowed, AS_FLAG)},
    {FIELD(test_events, is_compose, AS_FLAG)},
    {FIELD(test_events, is_off, AS_FLAG)},
    {FIELD(test_events, template, AS_STRING)},
    {FIELD_LIST(test_events, names, names_count, AS_STRING)},
    {FIELD(test_events, start_limit_ns, AS_INTEGER)},
    {FIELD(test_events, commands, AS_INTEGER)},
    {FIELD(test_events, finally_skipped, AS_INTEGER)},
    {FIELD(test_events, failed_before, AS_FLAG)},
    {FIELD(test_events, finished, AS_FLAG)},
    {},
};
const struct field test_facts_fields[] = {
    {FIELD(test_facts, is_workload, AS_FLAG)},
    {FIELD(test_facts, events, AS_OBJECT), events_fields},
    {},
};

static int order_requests(const void *a, const void *b) {
    return order_u32(&((const struct request *)a)->op, &((const struct request *)b)->op);
}

/* A command that could not start has asked the system for nothing. */
static void collect_executions_as_requests(struct facts *f) {
    const struct test_events *t = &f->tests.events;
    struct service_facts *s = &f->service;
    s->requests = arena_alloc(&f->arena, (t->count + 1) * sizeof *s->requests);
    s->requests_count = 0;
    for (size_t i = 0; i < t->count; i++) {
        const struct test_execution *x = &t->list[i];
        if (x->phase == TESTS_BEFORE || x->end == TEST_NOT_STARTED) continue;
        s->requests[s->requests_count++] = (struct request){.sent_ns = x->start_ns,
                                                            .ended_ns = x->end_ns,
                                                            .op = x->op,
                                                            .class = REQUEST_OTHER,
                                                            .first_node = NODE_NONE,
                                                            .last_node = NODE_NONE,
                                                            .served = test_passed(x),
                                                            .ok = test_passed(x),
                                                            .endpoint = (uint8_t)f->nodes};
    }
    qsort(s->requests, s->requests_count, sizeof *s->requests, order_requests);
}

void collect_tests(const struct runner *r, struct facts *f) {
    f->tests = (struct test_facts){r->scenario->world.tests.enabled, r->world->activity.tests};
    if (f->tests.is_workload) collect_executions_as_requests(f);
}
