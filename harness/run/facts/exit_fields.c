/* How the facts that exits.c collects are stored. */
#include "harness/run/facts/store.h"

static const struct field phase_fields[] = {
    {FIELD(node_phase, starting, AS_FLAG)},  {FIELD(node_phase, stopping, AS_FLAG)},
    {FIELD(node_phase, joining, AS_FLAG)},   {FIELD(node_phase, leaving, AS_FLAG)},
    {FIELD(node_phase, unhealthy, AS_FLAG)}, {0},
};
static const struct field place_fields[] = {
    {FIELD(failure_place, cause, AS_STRING)},
    {FIELD(failure_place, headline, AS_STRING)},
    {FIELD(failure_place, stack, AS_STRING)},
    {FIELD(failure_place, is_expected, AS_FLAG)},
    {0},
};
static const struct field exit_fields[] = {
    {FIELD(node_exit, time_ns, AS_INTEGER)},
    {FIELD(node_exit, node, AS_NODE), .below = NODES_MAX},
    {FIELD(node_exit, signal, AS_INTEGER)},
    {FIELD(node_exit, status, AS_INTEGER)},
    {FIELD(node_exit, failed_assertion, AS_FLAG)},
    {FIELD(node_exit, subject, AS_INTEGER), .below = SUBJECTS},
    {FIELD(node_exit, phase, AS_OBJECT), phase_fields},
    {FIELD(node_exit, text, AS_INTERNED)},
    {FIELD(node_exit, last_line, AS_TEXT)},
    {FIELD(node_exit, of_child, AS_FLAG)},
    {FIELD(node_exit, place, AS_OBJECT), place_fields},
    {0},
};
static const struct field failure_fields[] = {
    {FIELD(node_failure, time_ns, AS_INTEGER)},
    {FIELD(node_failure, node, AS_NODE), .below = NODES_MAX},
    {FIELD(node_failure, kind, AS_INTEGER), .below = FAILURE_WRONG_ASSERTION + 1},
    {FIELD(node_failure, subject, AS_INTEGER), .below = SUBJECTS},
    {FIELD(node_failure, phase, AS_OBJECT), phase_fields},
    {FIELD(node_failure, text, AS_INTERNED)},
    {FIELD(node_failure, summary_size, AS_INTEGER)},
    {FIELD(node_failure, place, AS_OBJECT), place_fields},
    {FIELD(node_failure, program, AS_INTEGER), .below = PROGRAMS_MAX},
    {FIELD(node_failure, log_offset, AS_INTEGER)},
    {0},
};
static const struct field delivery_fields[] = {
    {FIELD(delivery, first_ns, AS_INTEGER)},
    {FIELD(delivery, last_ns, AS_INTEGER)},
    {FIELD(delivery, amount_ns, AS_INTEGER)},
    {FIELD(delivery, fault, AS_FAULT), .below = UINT32_MAX},
    {FIELD(delivery, node, AS_NODE)},
    {FIELD(delivery, kind, AS_INTEGER), .below = DELIVERY_KINDS},
    {0},
};
static const struct field client_incident_fields[] = {
    {FIELD(client_incident, from_ns, AS_INTEGER)},
    {FIELD(client_incident, time_ns, AS_INTEGER)},
    {FIELD(client_incident, client, AS_INTEGER)},
    {FIELD(client_incident, is_overdue, AS_FLAG)},
    {FIELD(client_incident, status, AS_INTEGER)},
    {FIELD(client_incident, crash_signal, AS_INTEGER)},
    {FIELD(client_incident, is_memory_error, AS_FLAG)},
    {FIELD(client_incident, was_ready, AS_FLAG)},
    {FIELD(client_incident, after_unknown, AS_FLAG)},
    {FIELD(client_incident, place, AS_OBJECT), place_fields},
    {0},
};
static const struct field client_incidents_fields[] = {
    {FIELD_LIST(client_incidents, list, count, AS_OBJECT), client_incident_fields},
    {FIELD(client_incidents, is_shared, AS_FLAG)},
    {0},
};
const struct field exit_facts_fields[] = {
    {FIELD_LIST(exit_facts, exits, exits_count, AS_OBJECT), exit_fields},
    {FIELD_LIST(exit_facts, failures, failures_count, AS_OBJECT), failure_fields},
    {FIELD_LIST(exit_facts, deliveries, deliveries_count, AS_OBJECT), delivery_fields},
    {FIELD(exit_facts, clients, AS_OBJECT), client_incidents_fields},
    {FIELD(exit_facts, may_exit, AS_FLAG)},
    {FIELD(exit_facts, may_exit_joining, AS_FLAG)},
    {FIELD(exit_facts, has_target_file, AS_FLAG)},
    {FIELD(exit_facts, looks_inside, AS_FLAG)},
    {FIELD(exit_facts, has_assertions, AS_FLAG)},
    {FIELD(exit_facts, bundled, AS_FLAG)},
    {FIELD(exit_facts, has_oracle, AS_FLAG)},
    {FIELD(exit_facts, restored, AS_FLAG)},
    {FIELD(exit_facts, byzantine, AS_NODES)},
    {FIELD(exit_facts, events, AS_INTEGER)},
    {FIELD(exit_facts, invariant, AS_STRING)},
    {FIELD(exit_facts, violation, AS_STRING)},
    {FIELD(exit_facts, names_cause, AS_FLAG)},
    {0},
};
