/* Collects facts: how nodes ended, which failures they reported, and what faults delivered to them.
 *
 * A kill or a wrong clock is delivered when its fault begins, and a drift once its error is more than slight. A disk
 * fault delivers something only if the node uses its disk. The world notes when that happened, and this file finds the
 * fault that did it. */
#include "harness/run/facts/collect.h"
#include "harness/run/judge/slight.h"

struct deliveries {
    const struct runner *runner;
    struct delivery *list;
    size_t count, capacity;
    struct map64 indices; /* in the list, by fault, node and kind */
};

static void deliver(struct deliveries *all, const struct armed_fault *a, uint32_t node, uint32_t kind,
                    uint64_t time_ns) {
    bool is_new;
    uint64_t *at = map64_put(&all->indices, ((uint64_t)a->record * NODES_MAX + node) * DELIVERY_KINDS + kind, &is_new);
    if (!is_new) {
        all->list[*at].last_ns = time_ns;
        return;
    }

    const struct fault_record *fault = &all->runner->history->faults[a->record];
    uint64_t end_ns = fault->end_ns == UINT64_MAX ? now_ns(all->runner) : fault->end_ns;
    uint64_t amount_ns = a->amount_ns + (end_ns - fault->start_ns) / PPM * a->drift_ppm;
    if (kind == DELIVERY_STALL && amount_ns >= DISK_HANG_NS) amount_ns = end_ns - fault->start_ns;
    if (kind != DELIVERY_STALL && kind != DELIVERY_WRONG_CLOCK) amount_ns = 0;
    if (a->drift_ppm && a->amount_ns < SLIGHT_SKEW_NS && amount_ns > SLIGHT_SKEW_NS)
        time_ns += (SLIGHT_SKEW_NS - a->amount_ns) * PPM / a->drift_ppm;
    *at = all->count;
    ARRAY_ROOM(all->list, all->count, all->capacity);
    all->list[all->count++] = (struct delivery){time_ns, time_ns, amount_ns, a->record, (uint8_t)node, (uint8_t)kind};
}

/* An effect belongs to each fault that was active and can have it. If none was, the call began during the fault that
 * ended last, or the news came from another machine. */
static void attribute(struct deliveries *all, const struct disk_effect *e, uint32_t kind) {
    const struct injector *in = &all->runner->injector;
    const struct fault_record *faults = all->runner->history->faults;
    const struct armed_fault *last = nullptr;
    for (size_t i = 0; i < in->armed_count && in->armed[i].record < e->faults; i++) {
        const struct armed_fault *a = &in->armed[i];
        if (!(a->nodes >> e->node & 1) || !(a->on_use >> kind & 1)) continue;
        if (faults[a->record].end_ns >= e->time_ns) deliver(all, a, e->node, kind, e->time_ns);
        if (!last || faults[a->record].end_ns > faults[last->record].end_ns) last = a;
    }
    if (last) deliver(all, last, e->node, kind, e->time_ns);
}

static void collect_deliveries(const struct runner *r, struct facts *f) {
    const struct disk_effects *effects = &r->world->activity.disks;
    struct deliveries all = {.runner = r};
    for (size_t i = 0; i < r->injector.armed_count; i++) {
        const struct armed_fault *a = &r->injector.armed[i];
        const struct fault_record *fault = &r->history->faults[a->record];
        if (a->corrupts_messages && fault->end_ns != UINT64_MAX && !fault->affected) continue;
        EACH_PLACE(node, a->nodes)
            for (uint32_t kind = 0; a->at_once >> kind; kind++)
                if (a->at_once >> kind & 1) deliver(&all, a, node, kind, fault->start_ns);
    }
    for (size_t i = 0; i < effects->count; i++)
        for (uint32_t kind = 0; kind < DELIVERY_KINDS; kind++)
            if (effects->list[i].kinds >> kind & 1) attribute(&all, &effects->list[i], kind);

    if (all.count) f->exits.deliveries = arena_copy(&f->arena, all.list, all.count * sizeof *all.list);
    f->exits.deliveries_count = all.count;
    free(all.list);
    map64_free(&all.indices);
}

void collect_exits(const struct runner *r, struct facts *f) {
    const struct world *w = r->world;
    struct exit_facts *x = &f->exits;
    *x = (struct exit_facts){.exits = r->seen.exits,
                             .exits_count = r->seen.exits_count,
                             .failures = w->activity.failures,
                             .failures_count = w->activity.failures_count,
                             .clients = w->activity.clients,
                             .may_exit = r->target->may_exit,
                             .may_exit_joining = r->target->may_exit_joining,
                             .has_target_file = r->target->text.size > 0,
                             .looks_inside = r->options->invariants,
                             .has_assertions = w->activity.has_assertions,
                             .bundled = r->target->transparent,
                             .has_oracle = r->target->runs_in_process && !w->real_time,
                             .restored = w->roster.restores > 0,
                             .byzantine = world_byzantine_nodes(w),
                             .events = w->activity.events};
    collect_deliveries(r, f);
    for (uint8_t node = 0; node < f->nodes && w->ops->callees; node++) x->callees[node] = w->ops->callees(w, node);
    memcpy(r->history->callees, x->callees, sizeof x->callees);

    const char *invariant = "invariant";
    if (!x->bundled || !x->looks_inside || !(x->violation = w->ops->violation(w, &invariant))) return;
    x->invariant = invariant;
    x->names_cause = w->real_time || strcmp(invariant, "assertion") == 0;
}
