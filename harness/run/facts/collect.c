/* Collects the facts that all checks share, and calls the collectors of the other parts. */
#include "harness/run/facts/collect.h"

void facts_collect_duties(const struct runner *r, struct facts *f) {
    const struct world_config *w = &r->scenario->world;
    *f = (struct facts){.history = r->history,
                        .scopes = r->injector.base.scopes,
                        .nodes = w->nodes,
                        .endpoints = regions_endpoints(&w->regions, w->nodes),
                        .end_ns = r->main_end_ns,
                        .workload_end_ns = r->loop.workload_end_ns,
                        .application = r->target->services,
                        .recovery.limit_ns = r->scenario->settle_ns};
    collect_service(r, f);
    collect_replicas(r, f);
}

void facts_collect(const struct runner *r, struct facts *f) {
    facts_collect_duties(r, f);
    f->late = find_late_windows(r);
    uint64_t *windows = f->late.start_ns;
    if (windows) f->late.start_ns = arena_copy(&f->arena, windows, f->late.count * sizeof *windows);
    free(windows);

    if (r->history->tries_count && checks_need_tries(r)) collect_tries(f);
    collect_exits(r, f);
    collect_states(r, f);
    collect_recovery(r, f);
    collect_nemeses(r, f);
    collect_load(r, f);
    collect_tests(r, f);
    collect_setup(r, f);
}

void facts_free(struct facts *f) {
    arena_free(&f->arena);
}
