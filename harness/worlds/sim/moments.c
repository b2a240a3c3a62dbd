/* Counts how often replicas reach named points in the code (targets/protocols/moments.h), and wakes waiting nemeses. */
#include "harness/worlds/sim/sim_internal.h"

void moments_on_reached(void *node, uint8_t number) {
    const struct sim_node *n = node;
    struct sim *s = n->sim;
    uint32_t kept = 0;
    if (!s->moments[number]) return;
    s->moment_counts[number]++;
    for (uint32_t i = 0; i < s->waiters_count; i++) {
        const struct moment_waiter *w = &s->waiters[i];
        if (w->nodes >> n->id & 1 && strcmp(w->moment, s->moments[number]) == 0)
            s->world.ops->wake_at(&s->world, s->now_ns, w->tag | (uint64_t)n->id << WAKE_NODE_SHIFT);
        else
            s->waiters[kept++] = *w;
    }
    s->waiters_count = kept;
}

int moments_wake_at(struct world *w, const char *moment, uint32_t nodes, uint64_t tag, struct error *e) {
    struct sim *s = (struct sim *)w;
    for (size_t i = 0; i < MOMENTS_MAX; i++) {
        if (!s->moments[i] || strcmp(s->moments[i], moment) != 0) continue;
        ARRAY_ROOM(s->waiters, s->waiters_count, s->waiters_capacity);
        s->waiters[s->waiters_count++] = (struct moment_waiter){s->moments[i], nodes, tag};
        return 0;
    }
    return error_set(e, "%s has no moment \"%s\"; `harrow moments %s` lists them", s->protocol->name, moment,
                     s->protocol->name);
}

void moments_record(struct world *w) {
    const struct sim *s = (const struct sim *)w;
    for (size_t i = 0; i < MOMENTS_MAX; i++)
        if (s->moments[i]) history_moment(w->caller.history, s->moments[i], s->moment_counts[i]);
}
