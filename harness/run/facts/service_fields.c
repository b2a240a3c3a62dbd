/* How the facts that service.c and replicas.c collect are stored. */
#include "harness/run/facts/store.h"

static const struct field request_fields[] = {
    {FIELD(request, sent_ns, AS_INTEGER)},
    {FIELD(request, ended_ns, AS_INTEGER)},
    {FIELD(request, op, AS_OP)},
    {FIELD(request, class, AS_INTEGER), .below = REQUEST_OTHER + 1},
    {FIELD(request, first_node, AS_NODE)},
    {FIELD(request, last_node, AS_NODE)},
    {FIELD(request, served, AS_FLAG)},
    {FIELD(request, ok, AS_FLAG)},
    {FIELD(request, endpoint, AS_INTEGER), .below = ENDPOINTS_MAX},
    {FIELD(request, group, AS_INTEGER)},
    {},
};
static const struct field try_fields[] = {
    {FIELD(request_try, start_ns, AS_INTEGER)},
    {FIELD(request_try, end_ns, AS_INTEGER)},
    {FIELD(request_try, request, AS_INTEGER)},
    {FIELD(request_try, node, AS_NODE)},
    {},
};
static const struct field role_fields[] = {
    {FIELD(role_span, from_ns, AS_INTEGER)},
    {FIELD(role_span, to_ns, AS_INTEGER)},
    {FIELD(role_span, term, AS_INTEGER)},
    {FIELD(role_span, node, AS_NODE)},
    {FIELD(role_span, role, AS_INTEGER), .below = ROLE_DOWN + 1},
    {},
};
static const struct field message_fields[] = {
    {FIELD(message_counts, clients, AS_INTEGER)},
    {FIELD(message_counts, servers, AS_INTEGER)},
    {FIELD(message_counts, peers, AS_INTEGER)},
    {FIELD(message_counts, peer_bytes, AS_INTEGER)},
    {},
};
static const struct field regions_fields[] = {
    {FIELD(regions, count, AS_INTEGER), .below = REGIONS_MAX + 1},
    {FIELD_ARRAY(regions, name, AS_TEXT)},
    {FIELD_ARRAY(regions, of_node, AS_INTEGER), .below = REGIONS_MAX, .by_node = true},
    {FIELD_ARRAY(regions, clients, AS_INTEGER)},
    {FIELD(regions, weighted, AS_FLAG)},
    {FIELD_MATRIX(regions, one_way_ns, AS_INTEGER)},
    {},
};
static const struct field surge_fields[] = {
    {FIELD(surge, from_ns, AS_INTEGER)},
    {FIELD(surge, to_ns, AS_INTEGER)},
    {FIELD(surge, factor, AS_REAL)},
    {},
};
static const struct field surges_fields[] = {
    {FIELD_ARRAY(surges, items, AS_OBJECT), surge_fields},
    {FIELD(surges, count, AS_INTEGER), .below = SURGES_MAX + 1},
    {},
};
static const struct field duty_fields[] = {
    {FIELD(duty, is_declared, AS_FLAG)},
    {FIELD(duty, nodes, AS_NODES)},
    {},
};
static const struct field group_fields[] = {
    {FIELD(shape_group, name, AS_TEXT)},
    {FIELD(shape_group, nodes, AS_NODES)},
    {FIELD(shape_group, voters, AS_NODES)},
    {FIELD(shape_group, quorum, AS_INTEGER)},
    {FIELD(shape_group, required, AS_NODES)},
    {FIELD(shape_group, leaders, AS_INTEGER), .below = LEADERS_ANY + 1},
    {FIELD_ARRAY(shape_group, duties, AS_OBJECT), duty_fields},
    {},
};
static const struct field compared_fields[] = {
    {FIELD(compared_nodes, status, AS_NODES)},
    {FIELD(compared_nodes, indices, AS_NODES)},
    {FIELD(compared_nodes, digest, AS_NODES)},
    {},
};
static const struct field shape_fields[] = {
    {FIELD_ARRAY(shape, groups, AS_OBJECT), group_fields},
    {FIELD(shape, count, AS_INTEGER), .below = SHAPE_GROUPS_MAX + 1},
    {FIELD(shape, has_keys, AS_FLAG)},
    {FIELD_ARRAY(shape, compared, AS_OBJECT), compared_fields},
    {FIELD(shape, guesses_groups, AS_FLAG)},
    {FIELD(shape, guesses_shards, AS_FLAG)},
    {},
};
static const struct field pattern_fields[] = {
    {FIELD(service_pattern, serving, AS_NODES)},
    {FIELD(service_pattern, last_node, AS_INTEGER)},
    {FIELD(service_pattern, returns, AS_INTEGER)},
    {FIELD(service_pattern, took_turns, AS_FLAG)},
    {FIELD(service_pattern, shared_key, AS_FLAG)},
    {FIELD(service_pattern, turned_away, AS_NODES)},
    {},
};
static const struct field evidence_fields[] = {
    {FIELD(shape_evidence, slots, AS_NODES), .below = 1u << MEMBERS_MAX},
    {FIELD(shape_evidence, present, AS_NODES)},
    {FIELD(shape_evidence, asked, AS_NODES)},
    {FIELD(shape_evidence, hidden, AS_NODES)},
    {FIELD(shape_evidence, with_several_leaders, AS_NODES)},
    {FIELD(shape_evidence, reported, AS_NODES)},
    {FIELD(shape_evidence, led, AS_NODES)},
    {FIELD(shape_evidence, followed, AS_NODES)},
    {FIELD(shape_evidence, elects, AS_NODES)},
    {FIELD(shape_evidence, learned, AS_NODES)},
    {FIELD(shape_evidence, voted, AS_NODES)},
    {FIELD(shape_evidence, agreeing, AS_NODES)},
    {FIELD(shape_evidence, is_one_cluster, AS_FLAG)},
    {FIELD_ARRAY(shape_evidence, kinds, AS_NODES), .by_node = true},
    {FIELD_ARRAY(shape_evidence, named, AS_NODES), .by_node = true},
    {FIELD_ARRAY(shape_evidence, patterns, AS_OBJECT), pattern_fields},
    {},
};
const struct field service_facts_fields[] = {
    {FIELD_LIST(service_facts, requests, requests_count, AS_OBJECT), request_fields, .packed = true},
    {FIELD_LIST(service_facts, tries, tries_count, AS_OBJECT), try_fields, .packed = true},
    {FIELD_LIST(service_facts, roles, roles_count, AS_OBJECT), role_fields, .packed = true},
    {FIELD_LIST(service_facts, last_calls, last_calls_count, AS_OBJECT), request_fields, .packed = true},
    {FIELD_LIST(service_facts, recoveries, recoveries_count, AS_OBJECT), role_fields, .packed = true},
    {FIELD_LIST(service_facts, transfers_ns, transfers_count, AS_INTEGER)},
    {FIELD(service_facts, declared, AS_OBJECT), shape_fields},
    {FIELD(service_facts, evidence, AS_OBJECT), evidence_fields},
    {FIELD_ARRAY(service_facts, groups, AS_NODES), .by_node = true},
    {FIELD_LIST(service_facts, asked_ns, asked_count, AS_INTEGER), .packed = true},
    {FIELD(service_facts, several_leaders, AS_FLAG)},
    {FIELD(service_facts, with_several_leaders, AS_NODES)},
    {FIELD_ARRAY(service_facts, failover_of_node_ns, AS_INTEGER), .by_node = true},
    {FIELD(service_facts, byzantine_quorum, AS_INTEGER)},
    {FIELD(service_facts, correct_nodes, AS_NODES)},
    {FIELD(service_facts, failover_ns, AS_INTEGER)},
    {FIELD(service_facts, assumed_failover_ns, AS_INTEGER)},
    {FIELD(service_facts, retry_ns, AS_INTEGER)},
    {FIELD(service_facts, timeout_ns, AS_INTEGER)},
    {FIELD(service_facts, messages, AS_OBJECT), message_fields},
    {FIELD(service_facts, clients, AS_INTEGER)},
    {FIELD(service_facts, pinned, AS_FLAG)},
    {FIELD(service_facts, regions, AS_OBJECT), regions_fields},
    {FIELD(service_facts, surges, AS_OBJECT), surges_fields},
    {},
};
