/* Collects facts: the scenario's checks, the target and the machine. */
#include "harness/run/facts/collect.h"

#include "targets/kv/kv.h"

/* Moves a text into the facts. */
static const char *keep_text(struct facts *f, struct buffer *text) {
    buffer_append(text, "", 1);
    const char *kept = arena_copy(&f->arena, text->data, text->size);
    buffer_free(text);
    return kept;
}

void collect_scenario(const struct scenario *s, const struct target *t, struct facts *f) {
    uint32_t size = s->world.nodes - s->world.spares;
    const struct third_party_promises *p = target_promises(t, size);
    const struct third_party_promises *usual =
        t->file ? target_promises(target_of(t->name), size) : &t->default_promises;
    f->application = t->services;
    f->setup.checks = s->checks;
    f->setup.checks_count = s->checks_count;
    f->setup.lists_operations = s->lists_operations;
    f->setup.target = (struct target_facts){
        .name = t->name,
        .title = t->title,
        .settings = t->settings,
        .bundled = t->takes_settings,
        .takes_timeouts = t->takes_timeouts,
        .known_store = t->known_store,
        .has_file = t->text.size > 0,
        .known = third_party_known_causes(t->file),
        .stale_reads = p->stale_reads,
        .session_order = p->session_order,
        .transactions = *p->transactions ? p->transactions : nullptr,
        .reads_weakened = p->stale_reads && !usual->stale_reads,
        .transactions_weakened = strcmp(p->transactions, usual->transactions) != 0,
        .owes_only_promises = json_object_get(s->generated, "scenario") != nullptr,
    };
}

static const char *describe_hosts(const struct world_caveats *c, struct facts *f) {
    struct buffer text = {};
    for (size_t i = 0; i < json_array_size(c->hosts); i++) {
        const json_t *host = json_array_get(c->hosts, i), *nodes = json_object_get(host, "nodes");
        const char *name = json_string_at(host, "name");
        for (size_t n = 0; n < json_array_size(nodes); n++)
            buffer_printf(&text, "%s ", json_string_value(json_array_get(nodes, n)));
        buffer_printf(&text, "on %s (clock %+.1f ms)%s", name ? name : "?", json_number_at(host, "clock_offset") * 1e3,
                      i + 1 < json_array_size(c->hosts) ? ", " : "");
    }
    const char *links = json_string_at(c->links, "summary");
    if (links) buffer_printf(&text, "; links: %s", links);
    return keep_text(f, &text);
}

static const char *keep_string(struct facts *f, const char *text) {
    return arena_copy(&f->arena, text, strlen(text) + 1);
}

static void collect_failed_calls(struct facts *f, const json_t *findings) {
    struct setup_facts *s = &f->setup;
    const json_t *finding, *period;
    size_t i, k, count = 0;
    json_array_foreach(findings, i, finding) count += json_array_size(json_object_get(finding, "failed"));
    if (!count) return;

    s->failed_calls = arena_alloc(&f->arena, count * sizeof *s->failed_calls);
    json_array_foreach(findings, i, finding) {
        json_array_foreach(json_object_get(finding, "failed"), k, period) {
            json_int_t node = json_integer_at(period, "node");
            s->failed_calls[s->failed_calls_count++] =
                (struct failed_calls){.call = keep_string(f, json_text_at(finding, "what")),
                                      .program = keep_string(f, json_text_at(finding, "program")),
                                      .first_ns = (uint64_t)(json_number_at(period, "from") * 1e9),
                                      .last_ns = (uint64_t)(json_number_at(period, "to") * 1e9),
                                      .error = (uint32_t)json_integer_at(period, "errno"),
                                      .node = node ? (uint8_t)(node - 1) : NODE_NONE,
                                      .ended_process = json_true_at(period, "fatal")};
        }
    }
}

static void collect_findings(struct facts *f) {
    json_t *findings = findings_json(f->history);
    for (enum finding_kind kind = 0; kind < FINDING_KINDS; kind++) {
        const json_t *first = findings_first(findings, kind);
        struct buffer text = {};
        if (!first) continue;
        finding_describe(first, &text);
        f->setup.findings[kind] =
            (struct first_finding){keep_text(f, &text), (uint64_t)(json_number_at(first, "time") * 1e9)};
    }
    collect_failed_calls(f, findings);
    json_decref(findings);
}

static void collect_processors(const struct runner *r, struct setup_facts *s) {
    struct world_counters now;
    if (r->world->real_time || !r->target->runs_in_process || !world_has_costs(&r->scenario->world)) return;
    r->world->ops->counters(r->world, &now);
    s->after_main_ns = now_ns(r) - r->main_end_ns;
    for (size_t i = 0; i < NODES_MAX; i++)
        s->busy_after_main_ns[i] =
            now.node[i].busy_ns - r->seen.counters.node[i].busy_ns - r->seen.counted_before.node[i].busy_ns;
}

static const enum setting_id settings_of_limits[KV_LIMITS] = {
    [KV_LIMIT_SESSIONS] = SETTING_STORE_SESSIONS,
    [KV_LIMIT_RESULT_BYTES] = SETTING_STORE_RESULT_BYTES,
    [KV_LIMIT_LEASES] = SETTING_STORE_LEASES,
    [KV_LIMIT_CHANGES] = SETTING_STORE_CHANGES,
    [KV_LIMIT_CHANGE_BYTES] = SETTING_STORE_CHANGE_BYTES,
    [KV_LIMIT_ANSWER_BYTES] = SETTING_STORE_ANSWER_BYTES,
    [KV_LIMIT_VALUE_BYTES] = SETTING_STORE_VALUE_BYTES,
    [KV_LIMIT_QUOTA_BYTES] = SETTING_STORE_QUOTA_BYTES,
};

static void collect_store_limits(const struct runner *r, struct facts *f) {
    const struct world_config *w = &r->scenario->world;
    f->setup.list_elements_max = KV_VALUE_BYTES_MAX / 8;
    if (!r->world->ops->limits_reached) return;
    if (w->store.value_bytes) f->setup.list_elements_max = w->store.value_bytes / 8;

    uint32_t reached = r->world->ops->limits_reached(r->world), lowered = 0;
    struct buffer text = {};
    for (uint32_t limit = 0; limit < KV_LIMITS; limit++) {
        const struct setting_row *row = &script_settings[settings_of_limits[limit]];
        if (!(reached >> limit & 1) || setting_is_default(row, w)) continue;
        buffer_printf(&text, "%s%s = %lu", lowered ? ", " : "", row->name, setting_get(row, w));
        lowered |= 1u << limit;
    }
    f->setup.store = (struct store_facts){
        .limits_reached = lowered ? keep_text(f, &text) : nullptr,
        .refused = lowered & (1u << KV_LIMIT_LEASES | 1u << KV_LIMIT_VALUE_BYTES | 1u << KV_LIMIT_QUOTA_BYTES),
        .expired_sessions = lowered & (1u << KV_LIMIT_SESSIONS | 1u << KV_LIMIT_RESULT_BYTES),
        .compacted = reached & (1u << KV_LIMIT_CHANGES | 1u << KV_LIMIT_CHANGE_BYTES),
    };
}

void collect_setup(const struct runner *r, struct facts *f) {
    const struct world_caveats *c = &r->world->caveats;
    const struct node_mistake *m = &r->world->activity.mistake;
    f->setup = (struct setup_facts){
        .time_ns = r->time_ns,
        .scenario_time_ns = r->scenario->time_ns,
        .interrupted_ns = r->interrupted_ns ? r->interrupted_ns
                          : r->stopped_ns   ? r->stopped_ns
                                            : r->failed_fast_ns,
        .serves_without_faults = r->options->revealed.served != 0,
        .early_faults = r->scenario->world.early_faults,
        .shortage = *r->shortage ? r->shortage : nullptr,
        .machine = {.real_time = r->world->real_time,
                    .late_windows = c->late_windows,
                    .late_worst_ns = c->late_worst_ns,
                    .starved_windows = c->starved_windows,
                    .problem = c->machine_fault,
                    .lost_output = c->lost_output,
                    .late_pod = c->late_pod,
                    .late_pod_ns = c->late_pod_ns,
                    .hosts = c->hosts ? describe_hosts(c, f) : nullptr,
                    .host_problem = c->host_problem},
        .mistake = {m->text, m->last_lines, m->certain},
        .early = r->seen.early,
    };
    collect_scenario(r->scenario, r->target, f);
    collect_findings(f);
    collect_store_limits(r, f);
    collect_processors(r, &f->setup);
}
