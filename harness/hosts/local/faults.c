/* Applies conditions to real links, processes, clocks and disks. Also reads the counters that show a fault's effect. */
#include "harness/hosts/local/local_internal.h"

#include <time.h>

#include "base/clock.h"

static bool apply_to_process(struct local_node *n, enum fault_kind kind, const struct node_condition *c) {
    struct error e;
    if (kind == FAULT_SLOW) process_slow(n->process, c->slow_percent);
    if (kind == FAULT_CLOCK && process_clock(n->process, c->clock, &e))
        world_no_effect(n->local->world, n->id, "clock fault", e.text);
    if (kind != FAULT_PAUSE) return false;
    if (!c->paused) process_resume(n->process);
    n->paused = c->paused && (n->paused || process_pause(n->process));
    if (c->paused && !n->paused)
        world_no_effect(n->local->world, n->id, "pause", "the process did not stop in time or has just exited");
    return n->paused;
}

bool local_apply_condition(struct host *h, uint8_t node, enum fault_kind kind, const struct node_condition *c) {
    struct local *l = local_of(h);
    struct local_node *n = &l->node[node];
    if (kind != FAULT_DISK) return n->process && apply_to_process(n, kind, c);
    if (h->node[node].filesystem)
        filesystem_condition(h->node[node].filesystem, &c->disk);
    else if (n->process && l->has_syncs)
        process_syncs(n->process, &c->disk, hash_mix(l->config->seed, node));
    return false;
}

static uint64_t absolute_difference(uint64_t a, uint64_t b) {
    return a > b ? a - b : b - a;
}

static bool clock_is_skewed(const struct local_node *n, const struct clock_condition *c) {
    uint64_t wall, monotonic;
    if (!n->process || process_clock_read(n->process, &wall, &monotonic) != 0) return false;
    uint64_t ours = clock_ns(CLOCK_REALTIME);
    if (c->wall_offset_ns) return absolute_difference(wall, ours) > NS_PER_MS;
    return absolute_difference(monotonic, monotonic_ns()) > 20 * NS_PER_US;
}

struct fault_evidence local_evidence(struct host *h, uint8_t node, const struct fault_spec *spec, bool at_end) {
    const struct local_node *n = &local_of(h)->node[node];
    struct disk_counters d;
    switch (spec->kind) {
    case FAULT_SLOW: return (struct fault_evidence){n->process ? process_slow_stops(n->process) : 0, at_end};
    case FAULT_CLOCK: return (struct fault_evidence){at_end && clock_is_skewed(n, &spec->clock), at_end};
    case FAULT_DISK:
        d = n->process ? process_sync_counters(n->process) : (struct disk_counters){0};
        if (h->node[node].filesystem) filesystem_counters(h->node[node].filesystem, &d);
        struct fault_evidence e = disk_evidence(&d);
        if (spec->disk.io_delay_ns) e.affected += d.writes + d.reads;
        return e;
    default: return (struct fault_evidence){0};
    }
}

/* The switch counts the fault's evidence itself, because it handles frames in its own thread. */
int local_link_fault(struct host *h, struct active_fault *f, bool begins, struct error *e) {
    struct net_switch *net_switch = local_of(h)->net_switch;
    if (begins)
        f->rule = switch_rule_add(net_switch, f->spec.links, &f->spec.link, f->spec.filter, e);
    else
        f->evidence = switch_rule_remove(net_switch, f->rule);
    return f->rule ? 0 : -1;
}

/* The node's network namespace lives on, and would close its connections and refuse new ones. */
int local_set_power(struct host *h, uint8_t node, bool on, struct error *e) {
    struct local *l = local_of(h);
    uint32_t *rule = &l->node[node].silence_rule, links[ENDPOINTS_MAX] = {0};
    if (on && *rule) switch_rule_remove(l->net_switch, *rule);
    if (on) *rule = 0;
    if (on || *rule) return 0;
    for (uint32_t other = 0; other < l->network.endpoints; other++) {
        links[node] |= 1u << other;
        links[other] |= 1u << node;
    }
    *rule = switch_rule_add(l->net_switch, links, &(struct link_condition){.cut = true}, NULL, e);
    return *rule ? 0 : -1;
}
