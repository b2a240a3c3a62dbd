/*
 * Tells a lost write from a stale read. In both, a call sees an old value although a newer one had replaced it. After a
 * stale read, the newer value is still there, but the clients may overwrite it before anybody reads it. So a write
 * counts as lost only if nobody sees it again, and one of these shows that the system has gone back to the old value:
 *
 * 1. A cas succeeded on the old value.
 * 2. All final reads return it.
 * 3. All nodes that answered for this key went down after the write, so none can have it in memory.
 * 4. Another node went down, and the node that had acknowledged the write now returns the old value. An example is a
 *    service whose database has lost power.
 */
#include "checkers/linearizability/internal.h"

constexpr uint32_t OBSERVERS_MAX = 64; /* each takes linear time, and a write that is still there shows soon */

static bool observes(const struct call *c) {
    return !c->optional && c->guard != GUARD_ANY;
}

/* Returns whether a later call sees another value that was written before `stale` began. */
static bool comes_back(const struct partition *p, const struct call *stale) {
    uint32_t looks = 0;
    for (const struct call *c = p->calls; c < p->calls + p->count && looks < OBSERVERS_MAX; c++) {
        if (!observes(c) || c->returned < stale->invoked || c->guard == stale->guard) continue;
        if (set_only_before(p, c->guard, stale->invoked, c->returned)) return true;
        looks++;
    }
    return false;
}

static bool stays_to_the_end(const struct partition *p, const struct call *stale) {
    uint32_t final_reads = 0;
    for (const struct call *c = p->calls; c < p->calls + p->count; c++) {
        if (!observes(c) || !p->h->final_phase[c->op]) continue;
        if (c->guard != stale->guard) return false;
        final_reads++;
    }
    return final_reads > 0 && set_only_before(p, stale->guard, stale->invoked, NONE);
}

static uint32_t node_bit(uint8_t node) {
    return node < NODES_MAX ? 1u << node : 0;
}

static bool is_lost_in_crash(const struct partition *p, const struct call *missed, const struct call *stale) {
    const struct history *h = p->h;
    uint32_t down = 0, answering = 0, with_old_value = 0;
    for (const struct sample *s = h->samples; s && s < h->samples + h->samples_count; s++)
        if (s->kind == SAMPLE_NODE_DOWN && s->time_ns >= h->invoke_ns[missed->op] &&
            s->time_ns <= h->complete_ns[stale->op])
            down |= node_bit(s->node);
    for (const struct call *c = p->calls; c < p->calls + p->count; c++) {
        if (!c->optional) answering |= node_bit(h->node[c->op]);
        if (observes(c) && c->guard == stale->guard && c->invoked >= stale->invoked)
            with_old_value |= node_bit(h->node[c->op]);
    }
    return down && (!(answering & ~down) || node_bit(h->node[missed->op]) & with_old_value & ~down);
}

bool write_is_lost(const struct partition *p, const struct call *missed, const struct call *stale) {
    return !comes_back(p, stale) &&
           (stale->effect == EFFECT_SET || stays_to_the_end(p, stale) || is_lost_in_crash(p, missed, stale));
}
