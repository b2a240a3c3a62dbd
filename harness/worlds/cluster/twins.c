/* Starts and stops the twins of nodes (nemesis/twins.h). The host routes their packets, and the driver starts each with
 * the identity of its original. */
#include "harness/worlds/cluster/internal.h"

#include "nemesis/switch/switch.h"

#define RESET_BYTES 54u /* of the frame with which Linux refuses a TCP segment */

/* In real time, the original is stopped meanwhile. Otherwise its files would be copied at different moments, and could
 * be in a state that no crash leaves behind. */
static int copy_disk(struct cluster *c, uint8_t original, uint8_t slot, struct error *e) {
    struct host *h = c->host;
    struct node_condition before = faults_on_node(&c->faults, original), stopped = {.paused = true};
    bool must_stop = h->real_time && node_still_runs(c, original);
    if (must_stop && !cluster_fault_ops.apply(c, original, FAULT_PAUSE, &stopped))
        world_note(&c->world, NOTE_TWIN_COPY);
    struct filesystem *disk = h->node[slot].filesystem;
    int failed = disk ? filesystem_copy(disk, h->node[original].filesystem, e) : h->files->copy(h, original, slot, e);
    if (must_stop) cluster_fault_ops.apply(c, original, FAULT_PAUSE, &before);
    return failed;
}

int twin_start(void *cluster, uint8_t slot, bool is_empty, struct error *e) {
    struct cluster *c = cluster;
    struct host *h = c->host;
    uint8_t original = world_identity(&c->world, slot);
    if (is_empty && c->target->has_prepare)
        return error_set(e, "%s cannot start with an empty disk, because its target file has `prepare`; remove `empty`",
                         c->target->title);

    if (h->confinement[slot]) confinement_rename(h->confinement[slot], confinement_host_name(h->confinement[original]));
    if (h->ops->share_address(h, slot, original, e) || host_disk(h, slot, (struct disk_request){DISK_ERASE}, e) ||
        (!is_empty && copy_disk(c, original, slot, e)))
        return -1;

    c->node[slot] = (struct node){.programs = 1, .target = c->node[original].target};
    c->world.activity.vacant &= ~(1u << slot);
    world_log_twin(&c->world, slot, is_empty);
    node_restart(c, slot);
    return 0;
}

static bool was_ready(const struct cluster *c, uint8_t slot) {
    return c->node[slot].has_served || c->driver->report(c, slot).has_served;
}

/* Counts what all twins of the node have sent. The switch has a thread of its own, and so its own counters. */
static uint64_t frames_sent(const struct cluster *c, uint8_t node) {
    uint64_t frames = c->world.activity.twin_frames[node];
    for (uint8_t to = 0; c->host->net_switch && to < c->faults.endpoints; to++) {
        struct link_counters link;
        switch_counters(c->host->net_switch, c->world.activity.twins.partner[node], to, &link);
        if (link.bytes > link.delivered * RESET_BYTES) frames += link.delivered; /* resets alone are no evidence */
    }
    return frames;
}

void twin_stop(void *cluster, uint8_t slot) {
    struct cluster *c = cluster;
    uint8_t original = world_identity(&c->world, slot);
    if (!was_ready(c, slot)) {
        struct error why, last = c->driver->report(c, slot).error;
        error_set(&why, "its twin never became ready; read %s/log, or give it more time or `peers`%s%s",
                  node_name(slot).text, *last.text ? ": " : "", last.text);
        world_no_effect(&c->world, original, "twin", why.text);
    } else if (!frames_sent(c, original)) {
        world_no_effect(&c->world, original, "twin", "its twin sent nothing; give it more `peers` or `clients`");
    }
    node_vacate(c, slot);
}

void twins_update_routes(struct cluster *c) {
    const struct twins *t = &c->world.activity.twins;
    if (t->faulty && c->host->net_switch) switch_set_twins(c->host->net_switch, t);
}

/* Frames alone prove too little: a twin that waits for all its peers to boot greets them forever, but never votes. */
struct fault_evidence twin_evidence(const struct cluster *c, uint8_t node, bool at_end) {
    if (!world_is_byzantine(&c->world, node)) return (struct fault_evidence){};
    uint64_t frames = frames_sent(c, node);
    bool counts = !at_end || was_ready(c, c->world.activity.twins.partner[node]);
    return (struct fault_evidence){counts ? frames : 0, frames};
}
