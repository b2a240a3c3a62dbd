/* Collects facts: what the cluster did after the faults. harness/run/recovery has recorded most. */
#include "harness/run/recovery/recovery.h"
#include "harness/run/facts/collect.h"
#include "harness/run/facts/store.h"

void collect_recovery(const struct runner *r, struct facts *f) {
    f->recovery = *recovery_observed(r->recovery);
    f->recovery.promised_ns = r->target->recovery_ns;
    f->recovery.stopped = runner_stopped(r);
    f->recovery.certain = r->halt == HALT_CERTAIN;
    f->recovery.doubtful_jobs = r->world->activity.doubtful_jobs;
}

static const struct field wait_fields[] = {
    {FIELD(wait, began, AS_FLAG)},
    {FIELD(wait, from_ns, AS_INTEGER)},
    {FIELD(wait, missing_ns, AS_INTEGER)},
    {FIELD(wait, until_ns, AS_INTEGER)},
    {},
};

static const struct field node_view_fields[] = {
    {FIELD(node_view, up, AS_FLAG)},
    {FIELD(node_view, paused, AS_FLAG)},
    {FIELD(node_view, third_party, AS_FLAG)},
    {FIELD(node_view, silent, AS_FLAG)},
    {FIELD(node_view, role, AS_INTEGER)},
    {FIELD(node_view, leader, AS_NODE)},
    {FIELD(node_view, group, AS_NODES)},
    {FIELD(node_view, service, AS_NODES)},
    {FIELD(node_view, service_was_led, AS_FLAG)},
    {FIELD(node_view, several_leaders, AS_FLAG)},
    {FIELD(node_view, leaders, AS_INTEGER)},
    {FIELD(node_view, led_with, AS_NODES)},
    {FIELD(node_view, has_index, AS_FLAG)},
    {FIELD(node_view, had_index, AS_FLAG)},
    {FIELD(node_view, applied_index, AS_INTEGER)},
    {FIELD(node_view, last_index, AS_INTEGER)},
    {FIELD(node_view, state_hash, AS_INTEGER)},
    {FIELD(node_view, gained_ns, AS_INTEGER)},
    {FIELD(node_view, trouble, AS_STRING)},
    {FIELD(node_view, exited, AS_FLAG)},
    {FIELD(node_view, exited_ns, AS_INTEGER)},
    {FIELD(node_view, exits, AS_INTEGER)},
    {FIELD(node_view, message, AS_STRING)},
    {},
};

static const struct field health_facts_fields[] = {
    {FIELD(health_facts, wait, AS_OBJECT), wait_fields},
    {FIELD(health_facts, members, AS_NODES)},
    {FIELD(health_facts, byzantine, AS_NODES)},
    {FIELD(health_facts, byzantine_leaders, AS_NODES)},
    {FIELD_ARRAY(health_facts, nodes, AS_OBJECT), node_view_fields, .by_node = true},
    {},
};

static const struct field probe_context_fields[] = {
    {FIELD(probe_context, is_custom, AS_FLAG)},        {FIELD(probe_context, is_failed_write, AS_FLAG)},
    {FIELD(probe_context, lacks_key, AS_FLAG)},        {FIELD(probe_context, was_refused, AS_FLAG)},
    {FIELD(probe_context, has_unused_nodes, AS_FLAG)}, {FIELD(probe_context, has_declared_duty, AS_FLAG)},
    {FIELD(probe_context, adds_to_key, AS_FLAG)},      {FIELD(probe_context, kind_works, AS_FLAG)},
    {FIELD(probe_context, key_failures, AS_INTEGER)},  {FIELD(probe_context, refused_by_all, AS_FLAG)},
    {FIELD(probe_context, no_key_works, AS_FLAG)},     {0},
};

static const struct field request_wait_fields[] = {
    {FIELD(request_wait, tries, AS_INTEGER)},
    {FIELD(request_wait, served, AS_FLAG)},
    {FIELD(request_wait, refused, AS_FLAG)},
    {FIELD(request_wait, from_ns, AS_INTEGER)},
    {FIELD(request_wait, failed_ns, AS_INTEGER)},
    {FIELD(request_wait, node, AS_NODE)},
    {FIELD(request_wait, name, AS_STRING)},
    {FIELD(request_wait, key, AS_STRING)},
    {FIELD(request_wait, error, AS_STRING)},
    {FIELD(request_wait, target_file_error, AS_FLAG)},
    {FIELD(request_wait, last_nodes, AS_NODES)},
    {FIELD(request_wait, context, AS_OBJECT), probe_context_fields},
    {FIELD(request_wait, may_fail, AS_FLAG)},
    {FIELD(request_wait, last_served_ns, AS_INTEGER)},
    {FIELD(request_wait, leader_error, AS_STRING)},
    {FIELD(request_wait, leader, AS_NODE)},
    {},
};

static const struct field final_read_facts_fields[] = {
    {FIELD(final_read_facts, wait, AS_OBJECT), request_wait_fields},
    {FIELD(final_read_facts, failed, AS_INTEGER)},
    {FIELD(final_read_facts, stalled_ns, AS_INTEGER)},
    {FIELD(final_read_facts, over_limit, AS_INTEGER)},
    {FIELD(final_read_facts, unanswered, AS_INTEGER)},
    {FIELD(final_read_facts, unanswered_node, AS_NODE)},
    {FIELD(final_read_facts, unanswered_error, AS_STRING)},
    {},
};

static const struct field digest_view_fields[] = {
    {FIELD(digest_view, known, AS_FLAG)},
    {FIELD(digest_view, missing, AS_FLAG)},
    {FIELD(digest_view, group, AS_NODES)},
    {FIELD(digest_view, hash, AS_INTEGER)},
    {FIELD(digest_view, version, AS_STRING)},
    {FIELD(digest_view, text, AS_STRING)},
    {},
};

static const struct field member_facts_fields[] = {
    {FIELD(member_facts, changes, AS_INTEGER)},
    {FIELD(member_facts, voters, AS_NODES)},
    {FIELD(member_facts, learners, AS_NODES)},
    {FIELD(member_facts, dead, AS_NODES)},
    {FIELD(member_facts, quorum_lost, AS_FLAG)},
    {FIELD(member_facts, has_conflict, AS_FLAG)},
    {FIELD(member_facts, conflict_text, AS_STRING)},
    {FIELD(member_facts, ignored, AS_INTEGER)},
    {FIELD(member_facts, ignored_from_ns, AS_INTEGER)},
    {FIELD(member_facts, ignored_until_ns, AS_INTEGER)},
    {FIELD(member_facts, ignored_text, AS_STRING)},
    {FIELD(member_facts, from_ns, AS_INTEGER)},
    {FIELD(member_facts, until_ns, AS_INTEGER)},
    {FIELD(member_facts, differing, AS_NODES)},
    {FIELD(member_facts, unlisted, AS_NODES)},
    {FIELD(member_facts, joint, AS_FLAG)},
    {FIELD(member_facts, open, AS_FLAG)},
    {FIELD(member_facts, asking, AS_FLAG)},
    {FIELD(member_facts, state_text, AS_STRING)},
    {},
};

static const struct field shortfall_fields[] = {
    {FIELD(shortfall, wait, AS_OBJECT), wait_fields}, {FIELD(shortfall, nodes, AS_NODES)},
    {FIELD(shortfall, reported, AS_INTEGER)},         {FIELD(shortfall, owed, AS_INTEGER)},
    {FIELD(shortfall, gained_ns, AS_INTEGER)},        {},
};

static const struct field repetition_fields[] = {
    {FIELD(repetition, count, AS_INTEGER)},
    {FIELD(repetition, nodes, AS_NODES)},
    {FIELD(repetition, last_ns, AS_INTEGER)},
    {FIELD(repetition, goes_on, AS_FLAG)},
    {},
};

static const struct field idle_facts_fields[] = {
    {FIELD(idle_facts, promises_catch_up, AS_FLAG)},
    {FIELD(idle_facts, watch, AS_OBJECT), wait_fields},
    {FIELD(idle_facts, elections, AS_OBJECT), repetition_fields},
    {FIELD(idle_facts, snapshots, AS_OBJECT), repetition_fields},
    {FIELD(idle_facts, lag, AS_OBJECT), shortfall_fields},
    {FIELD(idle_facts, last_lag, AS_OBJECT), shortfall_fields},
    {FIELD(idle_facts, unanswered, AS_OBJECT), shortfall_fields},
    {},
};

const struct field recovery_facts_fields[] = {
    {FIELD(recovery_facts, healed_ns, AS_INTEGER)},
    {FIELD(recovery_facts, limit_ns, AS_INTEGER)},
    {FIELD(recovery_facts, promised_ns, AS_INTEGER)},
    {FIELD(recovery_facts, several_leaders, AS_FLAG)},
    {FIELD(recovery_facts, compares_states, AS_FLAG)},
    {FIELD(recovery_facts, stopped, AS_FLAG)},
    {FIELD(recovery_facts, certain, AS_FLAG)},
    {FIELD(recovery_facts, doubtful_jobs, AS_NODES)},
    {FIELD(recovery_facts, health, AS_OBJECT), health_facts_fields},
    {FIELD(recovery_facts, members, AS_OBJECT), member_facts_fields},
    {FIELD(recovery_facts, idle, AS_OBJECT), idle_facts_fields},
    {FIELD(recovery_facts, final_reads, AS_OBJECT), final_read_facts_fields},
    {FIELD_LIST(recovery_facts, probes, probes_count, AS_OBJECT), request_wait_fields},
    {FIELD(recovery_facts, kinds_served, AS_INTEGER)},
    {FIELD(recovery_facts, keys_left_out, AS_INTEGER)},
    {FIELD(recovery_facts, some_nodes, AS_FLAG)},
    {FIELD_ARRAY(recovery_facts, unwatched_until_ns, AS_INTEGER)},
    {FIELD(recovery_facts, replicas, AS_OBJECT), health_facts_fields},
    {FIELD(recovery_facts, digest_wait, AS_OBJECT), wait_fields},
    {FIELD_ARRAY(recovery_facts, digests, AS_OBJECT), digest_view_fields, .by_node = true},
    {FIELD_LIST(recovery_facts, other_waits, other_waits_count, AS_OBJECT), wait_fields},
    {},
};
