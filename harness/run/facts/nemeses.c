/* Collects facts: what each nemesis did. */
#include "harness/run/facts/collect.h"
#include "harness/run/facts/store.h"

static void collect_leaders(const struct runner *r, struct facts *f) {
    struct nemesis_facts *n = &f->nemeses;
    uint32_t among = 0, led = 0;
    for (size_t i = 0; i < n->log.fallbacks_count; i++) among |= n->log.fallbacks[i].among;
    for (size_t i = 0; i < f->service.roles_count; i++)
        if (f->service.roles[i].role == ROLE_LEADER) led |= 1u << f->service.roles[i].node;

    n->reporting_roles = r->seen.roles.telling;
    EACH_PLACE(node, among & ~led) {
        const struct shape_group *group = group_of_node(&r->declared.shape, node);
        if (n->leaderless || (group && group->leaders == LEADERS_NONE)) continue;
        n->never_led |= 1u << node;
        struct error e = r->world->ops->poll_error(r->world, (uint8_t)node);
        if (!*e.text || !r->world->ops->node_status(r->world, (uint8_t)node).up) continue;
        n->reporting_roles |= 1u << node;
        n->role_error = arena_copy(&f->arena, e.text, strlen(e.text) + 1);
    }
}

void collect_nemeses(const struct runner *r, struct facts *f) {
    const struct target *t = r->target;
    bool has_invariants = r->options->invariants && t->runs_in_process && !r->world->real_time;
    f->nemeses = (struct nemesis_facts){.log = r->script ? *script_nemesis_log(r->script) : (struct nemesis_log){},
                                        .skipped = r->injector.skipped,
                                        .skipped_count = r->injector.skipped ? r->history->faults_count : 0,
                                        .dead = r->world->roster.dead,
                                        .twinned = twins_originals(&r->world->activity.twins),
                                        .proven_twins = r->world->activity.twins.proven,
                                        .drawn = r->scenario->drawn != nullptr,
                                        .optional = r->scenario->optional_nemeses,
                                        .lists_operations = r->scenario->lists_operations,
                                        .invariants = has_invariants && !r->world->roster.restores,
                                        .node_programs = t->routed,
                                        .idle_links_ok = t->idle_links_ok,
                                        .crashes_spared = r->injector.spared.faults,
                                        .crash_too_wide = r->injector.spared.too_wide,
                                        .workload_ended = r->main_end_ns < r->time_ns || r->loop.workload_end_ns,
                                        .names_no_leader = t->text.size && !target_names_leader(t),
                                        .leaderless = shape_has_no_leader(&r->declared.shape),
                                        .moves_leader = t->transfers,
                                        .target = t->title};
    if (!t->transparent) collect_leaders(r, f);
    if (r->script && r->scenario->has_revealed_spares) {
        f->nemeses.named_spares = script_named_spares(r->script);
        f->nemeses.spares_unasked = !(script_asked_needs(r->script) & NEEDS_MEMBERS);
    }
}

static const struct field nemesis_fields[] = {
    {FIELD(nemesis_record, has_faults, AS_FLAG)},
    {FIELD(nemesis_record, transfers, AS_INTEGER)},
    {FIELD(nemesis_record, awaits, AS_STRING)},
    {FIELD(nemesis_record, waits_at, AS_STRING)},
    {},
};
static const struct field started_fields[] = {
    {FIELD(started_fault, fault, AS_FAULT)},
    {FIELD(started_fault, nemesis, AS_INTEGER)},
    {},
};
static const struct field step_fields[] = {
    {FIELD(nemesis_step, name, AS_STRING)},
    {FIELD(nemesis_step, nemesis, AS_INTEGER)},
    {FIELD(nemesis_step, is_procedure, AS_FLAG)},
    {FIELD(nemesis_step, done, AS_FLAG)},
    {},
};
static const struct field expectation_fields[] = {
    {FIELD(expectation_record, place, AS_STRING)},         {FIELD(expectation_record, stated, AS_INTEGER)},
    {FIELD(expectation_record, held, AS_INTEGER)},         {FIELD(expectation_record, failed, AS_INTEGER)},
    {FIELD(expectation_record, nemesis_returns, AS_FLAG)}, {},
};
static const struct field failure_fields[] = {
    {FIELD(failed_expectation, expectation, AS_INTEGER)}, {FIELD(failed_expectation, text, AS_STRING)},
    {FIELD(failed_expectation, began_ns, AS_INTEGER)},    {FIELD(failed_expectation, failed_ns, AS_INTEGER)},
    {FIELD(failed_expectation, within_ns, AS_INTEGER)},   {0},
};
static const struct field fallback_fields[] = {
    {FIELD(fallback, text, AS_STRING)},
    {FIELD(fallback, nodes, AS_NODES)},
    {FIELD(fallback, kind, AS_INTEGER)},
    {FIELD(fallback, among, AS_NODES)},
    {},
};
static const struct field log_fields[] = {
    {FIELD_LIST(nemesis_log, nemeses, nemeses_count, AS_OBJECT), nemesis_fields},
    {FIELD_LIST(nemesis_log, faults, faults_count, AS_OBJECT), started_fields},
    {FIELD_LIST(nemesis_log, steps, steps_count, AS_OBJECT), step_fields},
    {FIELD_LIST(nemesis_log, expectations, expectations_count, AS_OBJECT), expectation_fields},
    {FIELD_LIST(nemesis_log, failures, failures_count, AS_OBJECT), failure_fields},
    {FIELD_LIST(nemesis_log, fallbacks, fallbacks_count, AS_OBJECT), fallback_fields},
    {FIELD(nemesis_log, parts_waiting, AS_INTEGER)},
    {FIELD(nemesis_log, unused_count, AS_INTEGER)},
    {FIELD(nemesis_log, unused, AS_STRING)},
    {},
};
const struct field nemesis_facts_fields[] = {
    {FIELD(nemesis_facts, log, AS_OBJECT), log_fields},
    {FIELD_LIST(nemesis_facts, skipped, skipped_count, AS_FLAG)},
    {FIELD(nemesis_facts, dead, AS_NODES)},
    {FIELD(nemesis_facts, twinned, AS_NODES)},
    {FIELD(nemesis_facts, proven_twins, AS_NODES)},
    {FIELD(nemesis_facts, never_led, AS_NODES)},
    {FIELD(nemesis_facts, reporting_roles, AS_NODES)},
    {FIELD(nemesis_facts, role_error, AS_STRING)},
    {FIELD(nemesis_facts, named_spares, AS_NODES)},
    {FIELD(nemesis_facts, spares_unasked, AS_FLAG)},
    {FIELD(nemesis_facts, drawn, AS_FLAG)},
    {FIELD(nemesis_facts, optional, AS_INTEGER)},
    {FIELD(nemesis_facts, lists_operations, AS_FLAG)},
    {FIELD(nemesis_facts, invariants, AS_FLAG)},
    {FIELD(nemesis_facts, node_programs, AS_FLAG)},
    {FIELD(nemesis_facts, idle_links_ok, AS_FLAG)},
    {FIELD(nemesis_facts, crashes_spared, AS_INTEGER)},
    {FIELD(nemesis_facts, crash_too_wide, AS_FLAG)},
    {FIELD(nemesis_facts, workload_ended, AS_FLAG)},
    {FIELD(nemesis_facts, names_no_leader, AS_FLAG)},
    {FIELD(nemesis_facts, leaderless, AS_FLAG)},
    {FIELD(nemesis_facts, moves_leader, AS_FLAG)},
    {FIELD(nemesis_facts, target, AS_STRING)},
    {FIELD(nemesis_facts, idle_remark, AS_STRING)},
    {},
};
