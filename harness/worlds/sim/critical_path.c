/* Splits the time of a request into network, disk and queue. Each message, sync and timer is a *wait*, which remembers
 * the wait whose end caused it. The critical path is the chain of causes that leads back from the answer. See
 * docs/internals/simulator.md, under "The parts of a latency". */
#include "harness/worlds/sim/sim_internal.h"

enum { WAITS_KEPT = 1 << 20 }; /* a few seconds of a saturated cluster */

/* The oldest waits are overwritten. Returns NULL for those, and for NO_WAIT. */
static const struct wait *find_wait(const struct critical_paths *p, uint64_t id) {
    return id == NO_WAIT || p->count - id >= WAITS_KEPT ? NULL : &p->waits[id % WAITS_KEPT];
}

uint64_t path_record_wait(struct critical_paths *p, struct wait w) {
    if (!p->waits) p->waits = xmalloc(WAITS_KEPT * sizeof *p->waits);
    p->waits[++p->count % WAITS_KEPT] = w;
    return p->count;
}

/* A path that was already under way when the request arrived belongs to an earlier round of messages, until it comes
 * to the request's node. Returns that time, or arrived_ns. */
static uint64_t own_start_ns(const struct critical_paths *p, uint64_t last, uint64_t arrived_ns, uint8_t node) {
    uint64_t at_node_ns = arrived_ns;
    for (const struct wait *w = find_wait(p, last); w && w->end_ns > arrived_ns; w = find_wait(p, w->cause)) {
        if (w->node == node) at_node_ns = w->end_ns;
        if (w->start_ns < arrived_ns && w->part == PART_NETWORK) return at_node_ns;
    }
    return arrived_ns;
}

/* No wait covers the time in which a node works, or in which its input waits for it. So the queue gets the rest. */
struct try_parts path_split(const struct sim *s, uint64_t last, uint64_t arrived_ns, const struct try_record *try) {
    const struct critical_paths *p = &s->paths;
    uint64_t end_ns = s->now_ns, own_ns = own_start_ns(p, last, arrived_ns, try->node);
    struct try_parts parts = {.op = try->op};
    parts.ns[PART_NETWORK] = arrived_ns - try->start_ns;
    for (const struct wait *w = find_wait(p, last); w && w->end_ns > own_ns; w = find_wait(p, w->cause)) {
        uint64_t start_ns = w->start_ns > own_ns ? w->start_ns : own_ns;
        assert(w->end_ns <= end_ns);
        parts.ns[PART_QUEUE] += end_ns - w->end_ns;
        parts.ns[w->part] += w->end_ns - start_ns;
        end_ns = start_ns;
    }
    parts.ns[PART_QUEUE] += end_ns - arrived_ns;
    return parts;
}
