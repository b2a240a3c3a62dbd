/* Samples the nodes' applied indices during a run, and the roles of third-party nodes, which do not report changes by
 * themselves. Sampling adds no event to the world, so it cannot change a simulated run. */
#include "harness/run/internal.h"

#define SAMPLE_PERIOD_NS (100 * NS_PER_MS)
#define SAMPLES_MAX 6000u /* a long run is sampled less often */

static void sample_role(struct runner *r, uint8_t node, struct node_status status) {
    struct sample *last = &r->seen.roles[node];
    struct sample now = {.kind = SAMPLE_ROLE, .node = node, .role = status.role, .term = status.term};
    if (r->world->ops->leader(r->world) == node) now.role = ROLE_LEADER;
    if (now.term == 0) now.term = last->term; /* the node did not answer */
    if (!status.up) now.role = ROLE_FOLLOWER;
    if (status.up && (now.role != last->role || now.term != last->term)) world_sample(r->world, now, NULL);
    *last = status.up ? now : (struct sample){.role = ROLE_FOLLOWER, .term = last->term};
}

static bool needs_applied_indices(const struct runner *r) {
    for (size_t i = 0; i < r->scenario->checks_count; i++) {
        const struct scenario_check *k = &r->scenario->checks[i];
        if (k->kind == CHECK_SERVICE && (k->service.kind == SERVICE_LAG || k->service.kind == SERVICE_CATCHES_UP))
            return true;
    }
    return r->options->rundb; /* the report of a stored run shows the indices */
}

void sample_nodes(struct runner *r) {
    uint64_t applied[RUN_NODES_MAX], now = now_ns(r), period_ns = r->time_ns / SAMPLES_MAX;
    bool indices = now >= r->seen.next_sample_ns && !r->loop.final_phase && needs_applied_indices(r), any = false;
    injector_watch_transfer(&r->injector);
    if (!indices && r->target->transparent) return;
    for (uint8_t node = 0; node < r->scenario->world.nodes; node++) {
        struct node_status status = r->world->ops->node_status(r->world, node);
        bool known =
            status.up && !(r->world->non_members >> node & 1) && (status.applied_index || r->target->transparent);
        if (!r->target->transparent) sample_role(r, node, status);
        if (r->target->promises.exact_terms && (status.up || !r->world->restores))
            terms_observe(r, node, status.led_term);
        applied[node] = known ? status.applied_index : APPLIED_UNKNOWN;
        any |= known;
    }
    if (!indices || !any) return;
    history_add_applied(r->history, now, applied, r->scenario->world.nodes);
    r->seen.next_sample_ns = now + (period_ns > SAMPLE_PERIOD_NS ? period_ns : SAMPLE_PERIOD_NS);
}

void trace_invocation(const struct runner *r, uint32_t op, uint32_t client) {
    const struct history *h = r->history;
    struct buffer line = {0};
    buffer_printf(&line, "%12.6f  client %u: operation %u begins: %s %s ", (double)now_ns(r) / 1e9, client, op,
                  history_function_name(h, h->f[op]), history_text(h, h->key[op]));
    history_value_print(h, h->argument[op], &line);
    for (size_t i = 0; i < line.size; i++)
        if (line.data[i] < ' ') line.data[i] = '.';
    buffer_append(&line, "", 1);
    r->world->trace(r->world->trace_ctx, (char *)line.data);
    buffer_free(&line);
}
