/* Collects the facts that all checks share, and calls the collectors of the other parts. */
#include "harness/run/facts/collect.h"

/* A world in real time records the windows of 0.1 s in which harrow was late or a node waited for a processor. In
 * simulated time, they are those in which harrow may have delayed a thread. */
struct lateness find_late_windows(const struct runner *r) {
    const struct history *h = r->history;
    struct lateness l = {.cause = "harrow itself was late", .cure = "use a less busy machine"};
    if (!r->world->real_time)
        l = (struct lateness){.cause = "harrow delayed a thread that never waited", .cure = "use --world local"};
    bool late = false, starved = false;
    size_t capacity = 0;
    for (size_t sample = 0; sample < h->samples_count; sample++) {
        const struct sample *s = &h->samples[sample];
        if (s->kind != SAMPLE_LATE) continue;
        late |= s->node == NODE_NONE;
        starved |= s->node != NODE_NONE; /* s->node waited for a processor */
        ARRAY_ROOM(l.start_ns, l.count, capacity);
        l.start_ns[l.count++] = s->time_ns;
    }
    if (starved) l.cause = late ? "harrow itself was late or nodes waited for a CPU" : "nodes waited for a CPU";
    if (l.count) qsort(l.start_ns, l.count, sizeof *l.start_ns, order_u64);
    size_t kept = 0; /* a window is recorded again when its delay grows */
    for (size_t i = 0; i < l.count; i++)
        if (i == 0 || l.start_ns[i] != l.start_ns[i - 1]) l.start_ns[kept++] = l.start_ns[i];
    l.count = kept;
    return l;
}

void facts_collect(const struct runner *r, struct facts *f) {
    const struct world_config *w = &r->scenario->world;
    *f = (struct facts){.history = r->history,
                        .scopes = r->injector.base.scopes,
                        .nodes = w->nodes,
                        .endpoints = regions_endpoints(&w->regions, w->nodes),
                        .end_ns = r->main_end_ns,
                        .late = find_late_windows(r)};
    uint64_t *windows = f->late.start_ns;
    if (windows) f->late.start_ns = arena_copy(&f->arena, windows, f->late.count * sizeof *windows);
    free(windows);

    collect_service(r, f);
    collect_replicas(r, f);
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
