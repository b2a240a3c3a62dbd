/* Adds up the load of whichever node is the busiest. The totals of each node would hide a leader's load as soon as
 * several nodes have led, so the busiest node is chosen anew for each leader. */
#include "harness/run/drive/drive.h"

#include <sys/param.h>

#include "history/figures/figures.h"

void busiest_add_up(struct runner *r) {
    struct busiest *b = &r->seen.busiest;
    struct node_counters most = {};
    struct world_counters now;
    if (!r->target->runs_in_process || r->world->real_time) return;
    r->world->ops->counters(r->world, &now);
    for (size_t i = 0; i < NODES_MAX; i++) {
        const struct node_counters *warm = &r->seen.counted_before.node[i], *last = &b->counted[i];
        most.busy_ns = MAX(most.busy_ns, now.node[i].busy_ns - MAX(warm->busy_ns, last->busy_ns));
        most.messages = MAX(most.messages, now.node[i].messages - MAX(warm->messages, last->messages));
        most.disk_ns = MAX(most.disk_ns, now.node[i].disk_ns - MAX(warm->disk_ns, last->disk_ns));
        most.link_ns = MAX(most.link_ns, now.node[i].link_ns - MAX(warm->link_ns, last->link_ns));
        b->counted[i] = now.node[i];
    }
    b->sum.busy_ns += most.busy_ns;
    b->sum.messages += most.messages;
    b->sum.disk_ns += most.disk_ns;
    b->sum.link_ns += most.link_ns;
}

void busiest_watch_leader(struct runner *r) {
    const struct history *h = r->history;
    if (!r->options->measured || r->main_end_ns) return;
    for (uint32_t *next = &r->seen.busiest.next_sample; *next < h->samples_count; ++*next)
        if (now_ns(r) > r->warmup_ns && sample_is_new_leader(h, &h->samples[*next])) busiest_add_up(r);
}
