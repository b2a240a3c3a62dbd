/* Applies conditions to real links, processes, clocks and disks. Also reads the counters that show a fault's effect. */
#include "harness/worlds/hosts/local/local_internal.h"

#include <time.h>

#include "base/clock.h"

/*| @term real-time-faults [scenarios/real-time]
 *| How harrow injects each fault in real time.
 *|
 *| - `partition.*`, `network.*`: the switch forwards, delays or drops each packet, separately for each direction. A
 *|   partition also drops packets in transit.
 *| - `process.*`: harrow sends the signal to all processes of the node, including daemons. SIGTERM goes only to the
 *|   node's first process.
 *| - `process.pause`, `slow`: harrow sends SIGSTOP and SIGCONT. Unlike in a partition, the kernel still acknowledges
 *|   TCP segments.
 *| - `process.start_failure`: harrow makes the node's restarts fail for lack of memory.
 *| - `clock.*`: harrow patches the vDSO, through which programs normally read the clock. Raw system calls, kernel
 *|   timers and file times stay correct.
 *| - `disk.power_loss`: harrow cuts the node's links and kills it. [Its disk](faults.md#disks) loses unsynced
 *|   writes, and the node forgets its connections. */

static bool apply_to_program(struct local_node *n, struct local_program *p, enum fault_kind kind,
                             const struct node_condition *c) {
    struct error e;
    uint32_t own_percent = c->program_slow_percent[p - n->program];
    struct clock_condition clock = c->clock;
    clock.wall_offset_ns += c->program_offset_ns[p - n->program];
    if (kind == FAULT_SLOW) process_slow(p->process, own_percent ? own_percent : c->slow_percent);
    if (kind == FAULT_CLOCK && process_clock(p->process, clock, &e))
        world_no_effect(n->local->world, n->id, "clock fault", e.text);
    if (kind == FAULT_DISK && n->local->has_syncs)
        process_syncs(p->process, &c->disk, hash_mix(n->local->config->seed, n->id));
    if (kind != FAULT_PAUSE) return false;
    bool pauses = c->paused || c->paused_programs >> (p - n->program) & 1;
    if (!pauses) process_resume(p->process);
    p->paused = pauses && (p->paused || process_pause(p->process));
    if (pauses && !p->paused)
        world_no_effect(n->local->world, n->id, "pause", "the process did not stop in time or has just exited");
    return p->paused;
}

bool local_apply_condition(struct host *h, uint8_t node, enum fault_kind kind, const struct node_condition *c) {
    struct local_node *n = &local_of(h)->node[node];
    bool observed = false;
    if (kind == FAULT_DISK && h->node[node].filesystem) {
        filesystem_condition(h->node[node].filesystem, &c->disk);
        host_set_file_faults(h, node, nullptr);
        return false;
    }
    for (struct local_program *p = nullptr; (p = next_program(n, p));) observed |= apply_to_program(n, p, kind, c);
    return observed;
}

void local_add_syncs(struct disk_counters *sum, const struct local_program *p) {
    struct disk_counters one = process_sync_counters(p->process);
    sum->syncs += one.syncs;
    sum->sync_errors += one.sync_errors;
    sum->syncs_lied += one.syncs_lied;
    sum->syncs_stalled += one.syncs_stalled;
    if (one.held_until_ns > sum->held_until_ns) sum->held_until_ns = one.held_until_ns;
}

struct disk_counters local_count_disk(struct host *h, uint8_t node) {
    const struct local_node *n = &local_of(h)->node[node];
    struct disk_counters sum = n->ended_syncs;
    if (h->node[node].filesystem)
        filesystem_counters(h->node[node].filesystem, &sum);
    else
        for (struct local_program *p = nullptr; (p = next_program(n, p));) local_add_syncs(&sum, p);
    return sum;
}

static bool clock_is_skewed(const struct local_program *p, const struct clock_condition *c) {
    uint64_t wall, monotonic;
    if (process_clock_read(p->process, &wall, &monotonic) != 0) return false;
    if (c->wall_offset_ns) return (uint64_t)labs((int64_t)(wall - clock_ns(CLOCK_REALTIME))) > NS_PER_MS;
    return (uint64_t)labs((int64_t)(monotonic - monotonic_ns())) > 20 * NS_PER_US;
}

struct fault_evidence local_evidence(struct host *h, uint8_t node, const struct fault_spec *spec, bool at_end) {
    const struct local_node *n = &local_of(h)->node[node];
    struct disk_counters d;
    uint64_t stops = 0;
    bool is_skewed = false;
    switch (spec->kind) {
    case FAULT_SLOW:
        for (struct local_program *p = nullptr; (p = next_program(n, p));) stops += process_slow_stops(p->process);
        return (struct fault_evidence){stops, at_end};
    case FAULT_CLOCK:
        for (struct local_program *p = nullptr; at_end && !is_skewed && (p = next_program(n, p));)
            is_skewed = clock_is_skewed(p, &spec->clock);
        return (struct fault_evidence){is_skewed, at_end};
    case FAULT_DISK:
        d = local_count_disk(h, node);
        struct fault_evidence e = disk_evidence(&d);
        if (e.offered < e.affected) e.offered = e.affected; /* a write counts only when it has ended */
        return e;
    default: return (struct fault_evidence){};
    }
}

/* The switch counts the fault's evidence itself, because it handles frames in its own thread. */
int local_link_fault(struct host *h, struct active_fault *f, bool begins, struct error *e) {
    if (begins) fault_add_probe_links(&f->spec, local_kubelet(local_of(h)));
    if (begins)
        f->rule = switch_rule_add_fault(h->net_switch, &f->spec, e);
    else
        f->evidence = switch_rule_remove(h->net_switch, f->rule);
    if (!f->rule) return -1;

    if (!is_stream_fault(&f->spec)) return 0;
    if (begins)
        switch_begin_stream_fault(h->net_switch, &f->spec);
    else
        host_end_stream_fault(h, f, switch_end_stream_fault(h->net_switch, &f->spec));
    return 0;
}

/* The node's network namespace lives on, and would close its connections and refuse new ones. */
int local_set_power(struct host *h, uint8_t node, bool on, struct error *e) {
    struct local *l = local_of(h);
    uint32_t *rule = &l->node[node].silence_rule, links[ENDPOINTS_MAX] = {};
    if (on && *rule && !network_forget_connections(&l->network, node)) world_note(l->world, NOTE_NO_SOCKET_DESTROY);
    if (on && *rule) switch_rule_remove(h->net_switch, *rule);
    if (on) *rule = 0;
    if (on || *rule) return 0;
    for (uint32_t other = 0; other < regions_endpoints(&l->config->regions, l->nodes); other++)
        links[other] = 1u << node;
    links[node] = first_nodes(l->network.endpoints); /* the observer gets no answer either */
    *rule = switch_rule_add(h->net_switch, links, &(struct link_condition){.cut = true}, nullptr, e);
    return *rule ? 0 : -1;
}
