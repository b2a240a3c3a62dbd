/* How the facts that setup.c and settings.c collect are stored. */
#include "harness/run/facts/store.h"

static const struct field percentile_fields[] = {
    {FIELD(latency_limit, percent, AS_REAL)},
    {FIELD(latency_limit, ns, AS_INTEGER)},
    {},
};
static const struct field service_check_fields[] = {
    {FIELD(service_check, optional, AS_FLAG)},
    {FIELD(service_check, during, AS_FLAG)},
    {FIELD(service_check, limit_ns, AS_INTEGER)},
    {FIELD(service_check, most, AS_INTEGER)},
    {FIELD(service_check, per_fault, AS_INTEGER)},
    {FIELD(service_check, quiet_ns, AS_INTEGER)},
    {FIELD(service_check, misses, AS_INTEGER)},
    {FIELD(service_check, from_ns, AS_INTEGER)},
    {FIELD(service_check, to_ns, AS_INTEGER)},
    {FIELD(service_check, least, AS_REAL)},
    {FIELD(service_check, per_op, AS_REAL)},
    {FIELD(service_check, operation, AS_STRING)},
    {FIELD(service_check, region, AS_STRING)},
    {FIELD(service_check, service, AS_STRING)},
    {FIELD(service_check, quorum, AS_INTEGER)},
    {FIELD(service_check, kind, AS_INTEGER), .below = SERVICE_KINDS},
    {FIELD(service_check, when, AS_INTEGER), .below = WHEN_COUNT},
    {FIELD_ARRAY(service_check, percentiles, AS_OBJECT), percentile_fields},
    {FIELD(service_check, percentiles_count, AS_INTEGER), .below = LATENCY_LIMITS_MAX + 1},
    {},
};
static const struct field check_fields[] = {
    {FIELD(scenario_check, name, AS_STRING)},
    {FIELD(scenario_check, model, AS_STRING)},
    {FIELD(scenario_check, consistency, AS_STRING)},
    {FIELD(scenario_check, of_service, AS_FLAG)},
    {FIELD(scenario_check, lua_index, AS_INTEGER)},
    {FIELD(scenario_check, kind, AS_INTEGER), .below = CHECK_SERVICE + 1},
    {FIELD(scenario_check, service, AS_OBJECT), service_check_fields},
    {},
};
static const struct field known_cause_fields[] = {
    {FIELD(known_cause, name, AS_STRING)},
    {FIELD(known_cause, text, AS_STRING)},
    {FIELD(known_cause, nodes, AS_INTEGER)},
    {},
};
static const struct field known_fields[] = {
    {FIELD_LIST(known_causes, items, count, AS_OBJECT), known_cause_fields},
    {},
};
static const struct field target_fields[] = {
    {FIELD(target_facts, name, AS_STRING)},
    {FIELD(target_facts, title, AS_STRING)},
    {FIELD(target_facts, settings, AS_STRING)},
    {FIELD(target_facts, transactions, AS_STRING)},
    {FIELD(target_facts, bundled, AS_FLAG)},
    {FIELD(target_facts, takes_timeouts, AS_FLAG)},
    {FIELD(target_facts, known_store, AS_FLAG)},
    {FIELD(target_facts, has_file, AS_FLAG)},
    {FIELD(target_facts, known, AS_OBJECT), known_fields},
    {FIELD(target_facts, stale_reads, AS_FLAG)},
    {FIELD(target_facts, session_order, AS_FLAG)},
    {FIELD(target_facts, reads_weakened, AS_FLAG)},
    {FIELD(target_facts, transactions_weakened, AS_FLAG)},
    {FIELD(target_facts, owes_only_promises, AS_FLAG)},
    {},
};
static const struct field unapplied_fields[] = {
    {FIELD(unapplied_setting, name, AS_STRING)},
    {FIELD(unapplied_setting, why, AS_STRING)},
    {FIELD(unapplied_setting, asked, AS_FLAG)},
    {FIELD(unapplied_setting, of_target, AS_FLAG)},
    {},
};
static const struct field settings_fields[] = {
    {FIELD(settings_facts, error, AS_STRING)},
    {FIELD(settings_facts, pinned_by_set, AS_FLAG)},
    {FIELD(settings_facts, election_timeout_ns, AS_INTEGER)},
    {FIELD(settings_facts, heartbeat_ns, AS_INTEGER)},
    {FIELD(settings_facts, latency_ns, AS_INTEGER)},
    {FIELD(settings_facts, jitter_ns, AS_INTEGER)},
    {FIELD(settings_facts, sync_ns, AS_INTEGER)},
    {FIELD(settings_facts, sync_max_ns, AS_INTEGER)},
    {FIELD(settings_facts, bandwidth, AS_INTEGER)},
    {FIELD(settings_facts, message_bytes, AS_INTEGER)},
    {FIELD_LIST(settings_facts, unapplied, unapplied_count, AS_OBJECT), unapplied_fields},
    {},
};
static const struct field machine_fields[] = {
    {FIELD(machine_facts, real_time, AS_FLAG)},
    {FIELD(machine_facts, lost_output, AS_FLAG)},
    {FIELD(machine_facts, late_windows, AS_INTEGER)},
    {FIELD(machine_facts, late_worst_ns, AS_INTEGER)},
    {FIELD(machine_facts, starved_windows, AS_INTEGER)},
    {FIELD(machine_facts, problem, AS_STRING)},
    {FIELD(machine_facts, hosts, AS_STRING)},
    {FIELD(machine_facts, late_pod, AS_STRING)},
    {FIELD(machine_facts, late_pod_ns, AS_INTEGER)},
    {FIELD(machine_facts, host_problem, AS_STRING)},
    {},
};
static const struct field finding_fields[] = {
    {FIELD(first_finding, text, AS_STRING)},
    {FIELD(first_finding, time_ns, AS_INTEGER)},
    {},
};
static const struct field failed_calls_fields[] = {
    {FIELD(failed_calls, call, AS_STRING)},        {FIELD(failed_calls, program, AS_STRING)},
    {FIELD(failed_calls, first_ns, AS_INTEGER)},   {FIELD(failed_calls, last_ns, AS_INTEGER)},
    {FIELD(failed_calls, error, AS_INTEGER)},      {FIELD(failed_calls, node, AS_NODE)},
    {FIELD(failed_calls, ended_process, AS_FLAG)}, {},
};
static const struct field mistake_fields[] = {
    {FIELD(mistake_facts, text, AS_STRING)},
    {FIELD(mistake_facts, last_lines, AS_STRING)},
    {FIELD(mistake_facts, certain, AS_FLAG)},
    {},
};
static const struct field early_fields[] = {
    {FIELD(early_violation, detail, AS_STRING)},    {FIELD(early_violation, anomaly, AS_STRING)},
    {FIELD(early_violation, cause, AS_STRING)},     {FIELD(early_violation, check, AS_INTEGER)},
    {FIELD(early_violation, found_ns, AS_INTEGER)}, {},
};
static const struct field store_fields[] = {
    {FIELD(store_facts, limits_reached, AS_STRING)},
    {FIELD(store_facts, refused, AS_FLAG)},
    {FIELD(store_facts, expired_sessions, AS_FLAG)},
    {FIELD(store_facts, compacted, AS_FLAG)},
    {},
};
const struct field setup_facts_fields[] = {
    {FIELD(setup_facts, time_ns, AS_INTEGER)},
    {FIELD(setup_facts, scenario_time_ns, AS_INTEGER)},
    {FIELD(setup_facts, interrupted_ns, AS_INTEGER)},
    {FIELD(setup_facts, shortage, AS_STRING)},
    {FIELD(setup_facts, list_elements_max, AS_INTEGER)},
    {FIELD(setup_facts, after_main_ns, AS_INTEGER)},
    {FIELD(setup_facts, lists_operations, AS_FLAG)},
    {FIELD(setup_facts, early_faults, AS_FLAG)},
    {FIELD(setup_facts, serves_without_faults, AS_FLAG)},
    {FIELD_LIST(setup_facts, checks, checks_count, AS_OBJECT), check_fields},
    {FIELD_LIST(setup_facts, lua_results, lua_results_count, AS_OBJECT), check_result_fields},
    {FIELD_ARRAY(setup_facts, busy_after_main_ns, AS_INTEGER), .by_node = true},
    {FIELD_ARRAY(setup_facts, findings, AS_OBJECT), finding_fields},
    {FIELD_LIST(setup_facts, failed_calls, failed_calls_count, AS_OBJECT), failed_calls_fields},
    {FIELD(setup_facts, target, AS_OBJECT), target_fields},
    {FIELD(setup_facts, settings, AS_OBJECT), settings_fields},
    {FIELD(setup_facts, machine, AS_OBJECT), machine_fields},
    {FIELD(setup_facts, mistake, AS_OBJECT), mistake_fields},
    {FIELD(setup_facts, store, AS_OBJECT), store_fields},
    {FIELD(setup_facts, early, AS_OBJECT), early_fields},
    {},
};
