/* Counts the steps of I/O for the nemeses that wait for one (nemesis/io_steps.h). */
#include "harness/worlds/cluster/internal.h"

static int update_watch(struct cluster *c, struct error *e) {
    uint32_t steps = 0;
    for (size_t i = 0; i < c->step_waiters.count; i++) steps |= io_step_bit(c->step_waiters.list[i].step);
    return c->host->ops->watch_io_steps(c->host, steps, e);
}

int io_steps_await(struct cluster *c, struct moment_waiter waiter, struct error *e) {
    struct step_waiter w = {waiter};
    w.nth = io_step_parse(waiter.moment, &w.step);
    assert(w.nth > 0);
    ARRAY_ROOM(c->step_waiters.list, c->step_waiters.count, c->step_waiters.capacity);
    c->step_waiters.list[c->step_waiters.count++] = w;
    int failed = update_watch(c, e);
    c->step_waiters.count -= failed != 0;
    return failed;
}

bool io_steps_on_step(void *cluster, uint8_t slot, struct io_step step) {
    struct cluster *c = cluster;
    uint8_t node = node_of_pod(c, slot);
    size_t kept = 0;
    for (size_t i = 0; i < c->step_waiters.count; i++) {
        struct step_waiter *w = &c->step_waiters.list[i];
        bool counts = w->waiter.nodes >> node & 1 && io_step_bit(w->step) == io_step_bit(step);
        if (counts && ++w->seen[node] == w->nth) {
            history_moment(c->world.caller.history, w->waiter.moment, 1);
            c->world.ops->wake_at(&c->world, 0, w->waiter.tag | (uint64_t)node << WAKE_NODE_SHIFT);
        } else {
            c->step_waiters.list[kept++] = *w;
        }
    }
    if (kept == c->step_waiters.count) return false;

    c->step_waiters.count = kept;
    int failed = update_watch(c, nullptr);
    assert(!failed && "a host accepts a part of what it has accepted");
    return true;
}
