/* Fills in the counts and times in the result of a finished run. */
#include "harness/run/internal.h"

#include "harness/run/result/services.h"
#include "history/member_samples.h"

/* Returns whether the node exited or logged a failure in this time. If it has no end, a node also fails by not
 * recovering. */
static bool node_fails(const struct runner *r, uint8_t node, uint64_t from_ns, uint64_t until_ns) {
    for (size_t i = 0; i < r->seen.exits_count; i++) {
        const struct node_exit *x = &r->seen.exits[i];
        if (x->of_child) continue;
        if (!x->signal && (x->phase.stopping || x->phase.leaving)) continue;
        if (x->node == node && x->signal != SIGTERM && x->time_ns >= from_ns && x->time_ns < until_ns) return true;
    }
    for (size_t i = 0; i < r->world->activity.failures_count; i++) {
        const struct node_failure *f = &r->world->activity.failures[i];
        if (f->node == node && f->time_ns >= from_ns && f->time_ns < until_ns) return true;
    }
    return until_ns == UINT64_MAX && recovery_gave_up(r->recovery) && !r->world->ops->node_status(r->world, node).up;
}

/* Moves a file to the front if its node failed before it lost files again. */
static void order_lost_files(const struct runner *r, json_t *files) {
    uint64_t loss_ns[NODES_MAX], until_ns[NODES_MAX];
    for (size_t node = 0; node < NODES_MAX; node++) loss_ns[node] = until_ns[node] = UINT64_MAX;
    size_t at = json_array_size(files);
    for (size_t i = r->history->samples_count; at > 0 && i-- > 0;) {
        const struct sample *s = &r->history->samples[i];
        if (s->kind == SAMPLE_NODE_UP) until_ns[s->node] = loss_ns[s->node];
        if (s->kind != SAMPLE_LOSS) continue;
        loss_ns[s->node] = s->time_ns;
        if (node_fails(r, s->node, s->time_ns, until_ns[s->node])) {
            json_array_insert(files, 0, json_array_get(files, at - 1));
            json_array_remove(files, at);
        } else {
            at--;
        }
    }
}

/* Takes ownership of `program`, which may be NULL. */
static void add_program(json_t **all, json_t *program) {
    bool is_new = program;
    for (size_t i = 0; i < json_array_size(*all); i++) is_new &= !json_equal(json_array_get(*all, i), program);
    if (is_new && !*all) *all = json_array();
    if (is_new) json_array_append(*all, program);
    json_decref(program);
}

static json_t *programs_json(const struct runner *r) {
    const json_t *hosts = r->world->caveats.hosts, *later = r->world->caveats.later_targets;
    json_t *all = nullptr;
    for (size_t i = 0; i < json_array_size(hosts); i++)
        add_program(&all, json_incref(json_object_get(json_array_get(hosts, i), "program")));
    if (r->options->hosts.names && !r->target->image) return all; /* this machine's program did not run */
    add_program(&all, target_program(r->target));
    for (uint32_t i = 0; i < r->target->services.count; i++)
        add_program(&all, target_program(&r->target->of_service[i]));
    for (size_t i = 0; i < json_array_size(later); i++)
        add_program(&all, target_program(target_of(json_string_value(json_array_get(later, i)))));
    return all;
}

void result_summarize(const struct runner *r, struct run_result *out) {
    const struct history *h = r->history;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->extra[op]) continue;
        out->ops_ok += h->status[op] == OP_OK;
        out->ops_fail += h->status[op] == OP_FAIL;
        out->ops_info += h->status[op] == OP_INFO || h->status[op] == OP_PENDING;
    }
    failures_find(h, FUNCTION_NONE, &out->failures);
    out->lost_files = lost_files_json(h);
    order_lost_files(r, out->lost_files);
    out->findings = findings_json(h);
    out->cpu = json_incref(r->world->activity.cpu);
    out->changes = runner_membership(r) ? history_changes(h) : nullptr;
    out->programs = programs_json(r);
    out->services = services_json(&r->target->services);
    out->hosts = json_incref(r->world->caveats.hosts);
    out->links = json_incref(r->world->caveats.links);
    out->faults = h->faults_count;
    out->events = r->seen.final.events;
    out->time_ns = r->time_ns;
    out->world = r->scenario->world;
    out->warmup_ns = r->warmup_ns < UINT64_MAX ? r->warmup_ns : 0;
    out->trace_hash = r->seen.final.trace_hash;
    out->virtual_seconds = ns_to_seconds(r->seen.final.time_ns);
    out->main_ns = r->main_end_ns;
    out->counters = r->seen.counters;
    out->busiest = r->seen.busiest.sum;
    out->messages = r->seen.final.messages;
    out->spares = r->scenario->world.spares;
    out->nodes = r->scenario->world.nodes - out->spares;
    out->byzantine = world_byzantine_nodes(r->world);
    out->byzantine_max = target_byzantine_max(r->target, out->nodes);
    out->regions = r->scenario->world.regions;
    out->surges = r->scenario->surges;
    out->latency_limit_ns = scenario_latency_limit_ns(r->scenario);
    out->clients = r->scenario->world.clients;
    const struct workload_config *config = r->scenario->workload_config;
    const char *workload = config ? workload_kinds[config->kind].name : r->scenario->workload_source;
    if (workload) snprintf(out->workload, sizeof out->workload, "%.*s", (int)strcspn(workload, " "), workload);
}
