/* Applies faults to simulated links, processes, clocks and disks, and collects the evidence of their effects. */
#include "harness/worlds/sim/sim_internal.h"

static int update_links(void *world, struct active_fault *f, bool begins, struct error *e) {
    if (begins) link_condition_begin(&f->spec.link, ((struct sim *)world)->now_ns);
    network_refresh(world, f->spec.links);
    return 0;
}

/* The oracle cannot follow a cluster that goes back in time, so it stops here. The check "invariants" says so. */
static int prepare_new_cluster(struct sim *s, uint32_t source, struct error *e) {
    for (uint32_t i = 0; i < s->nodes; i++)
        if (!sim_disk_copy_image(&s->node[i].disk, &s->node[source].disk))
            return error_set(e, "n%u has no backup image", source + 1);
    s->config.invariants = false;
    /* A message of the old cluster would die with its connection. Here its receiver discards it as damaged. */
    for (struct frame *f = s->frames; f && f < s->frames + s->frames_count; f++) {
        f->corrupted = true;
        f->checksum = 0;
    }
    return 0;
}

static int kill_nodes(void *world, const struct fault_spec *spec, uint32_t *reached, struct error *e) {
    struct sim *s = world;
    if (spec->crash.restore_from && prepare_new_cluster(s, spec->crash.restore_from - 1, e)) return -1;
    *reached = spec->nodes;
    EACH_PLACE(i, spec->nodes) {
        if (spec->kill.grace_ns)
            node_terminate(&s->node[i], spec->kill.grace_ns);
        else
            node_crash(&s->node[i], spec->kind == FAULT_POWER ? &spec->crash : nullptr);
        if (spec->kill.wipe) sim_disk_wipe(&s->node[i].disk);
        if (disk_crash_damages(&spec->crash) && !sim_disk_damage(&s->node[i].disk, spec->crash, spec->file)) {
            world_no_effect(&s->world, (uint8_t)i, "disk damage", DISK_NOTHING_TO_DAMAGE);
            *reached &= ~(1u << i);
        }
    }
    return 0;
}

static bool end_grace_period(void *world, uint8_t node, const struct fault_spec *spec) {
    struct sim_node *n = &((struct sim *)world)->node[node];
    if (n->stopping) node_crash(n, nullptr);
    return !n->up;
}

static void start_node(void *world, uint8_t node) {
    node_start_soon(&((struct sim *)world)->node[node]);
}

static void observe_drift(struct sim *s) {
    int64_t slowest_ppm = INT64_MAX, fastest_ppm = INT64_MIN;
    for (uint32_t i = 0; i < s->nodes; i++) {
        int64_t drift_ppm = s->node[i].clock.drift_ppm;
        if (drift_ppm < slowest_ppm) slowest_ppm = drift_ppm;
        if (drift_ppm > fastest_ppm) fastest_ppm = drift_ppm;
    }
    reads_observe_drift(&s->reads, slowest_ppm, fastest_ppm);
}

static bool apply_condition(void *world, uint8_t node, enum fault_kind kind, const struct node_condition *c) {
    struct sim *s = world;
    struct sim_node *n = &s->node[node];
    n->faults = *c;
    if (kind == FAULT_DISK) node_set_disk(n, c->disk);
    if (kind == FAULT_CLOCK &&
        (c->clock.drift_ppm != n->clock.drift_ppm || c->clock.wall_offset_ns != n->clock.wall_offset_ns))
        n->clock = (struct sim_clock){s->now_ns, node_clock(n), c->clock.drift_ppm, c->clock.wall_offset_ns};
    if (kind == FAULT_CLOCK) observe_drift(s);
    if (kind != FAULT_PAUSE || c->paused == n->paused) return false;
    n->paused = c->paused;
    if (world_is_traced(&s->world)) trace_node(s, TRACED_STEP, n->id, "%s", n->paused ? "is stopped" : "continues");
    if (!n->paused) node_resume(n);
    return false;
}

static struct fault_evidence collect_evidence(void *world, uint8_t node, const struct fault_spec *spec, bool at_end) {
    struct sim *s = world;
    struct sim_node *n = &s->node[node];
    const struct disk_counters *d = &n->disk.counters;
    struct fault_evidence counted = n->evidence[spec->kind];
    world_note_disk(&s->world, node, d, s->now_ns);
    switch (spec->kind) {
    case FAULT_PAUSE:
    case FAULT_SLOW: return (struct fault_evidence){n->inputs_waited, n->inputs};
    case FAULT_CLOCK: {
        bool asked = at_end && spec->clock.wall_offset_ns; /* no replica reads the wall clock, so read it here */
        bool off = asked && n->clock.wall_offset_ns;
        return (struct fault_evidence){counted.affected + off, counted.offered + asked};
    }
    case FAULT_TWIN:
        return (struct fault_evidence){s->world.activity.twin_frames[node], s->world.activity.twin_frames[node]};
    case FAULT_DISK: return disk_evidence(d);
    default: return counted;
    }
}

static const struct fault_ops ops = {.link = update_links,
                                     .kill = kill_nodes,
                                     .end_grace = end_grace_period,
                                     .start = start_node,
                                     .apply = apply_condition,
                                     .count = collect_evidence,
                                     .start_twin = sim_start_twin,
                                     .stop_twin = sim_stop_twin};

void sim_faults_reset(struct sim *s) {
    faults_reset(&s->faults, &ops, s);
    s->faults.nodes = s->nodes;
    s->faults.vacant = &s->world.activity.vacant;
    s->faults.twins = &s->world.activity.twins;
    s->faults.endpoints = s->endpoints;
}

uint32_t sim_fault_begin(struct world *w, const struct fault_spec *spec, struct error *e) {
    struct sim *s = (struct sim *)w;
    if (spec->kind == FAULT_CLOCK && (spec->clock.drift_ppm < -500000 || spec->clock.drift_ppm > 500000)) {
        error_set(e, "the simulator needs a clock drift between -500000 and 500000 ppm, not %d", spec->clock.drift_ppm);
        return 0;
    }
    if (spec->kind == FAULT_LIE && lies_check_rule(s, spec, e)) return 0;
    uint32_t id = faults_begin(&s->faults, spec, e);
    if (id && spec->kind == FAULT_LIE) lies_add_liars(s, spec->nodes);
    if (id) sim_hash_word(s, hash_mix(id, spec->kind));
    return id;
}

struct fault_evidence sim_fault_end(struct world *w, uint32_t id) {
    return faults_end(&((struct sim *)w)->faults, id);
}

uint64_t sim_disk_held_ns(struct world *w, uint8_t node) {
    const struct sim *s = (struct sim *)w;
    const struct sim_node *n = &s->node[node];
    uint64_t until_ns = s->now_ns;
    for (const struct sync_request *r = n->syncs; r < n->syncs + SYNCS_MAX; r++) {
        uint64_t ends_ns = r->ends_ns ? r->ends_ns : s->now_ns + r->delayed_ns;
        if (r->open && r->delayed_ns && ends_ns > until_ns) until_ns = ends_ns;
    }
    return until_ns - s->now_ns;
}
