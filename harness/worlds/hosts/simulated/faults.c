/* Applies conditions to links, processes, clocks and disks in simulated time. */
#include "harness/worlds/hosts/simulated/simulated_internal.h"

#include <netinet/tcp.h>
#include <stdlib.h>

#define SLOW_PERIOD_NS (100 * NS_PER_MS) /* a slow node runs for only a part of each period */
#define READ_CACHE_NS (10 * NS_PER_MS)   /* how long the page cache keeps a read during a read fault */

static_assert(OBSERVER_ENDPOINT == KERNEL_OBSERVER, "the kernel gets the observer's endpoint as a host");
static_assert(KUBELET_ENDPOINT == KERNEL_KUBELET && KUBELET_ENDPOINT < LINK_ENDS_MAX, "and that of the kubelet");

/* The observer is on the machine of the first clients. It shares each of their links until a fault reaches that, and
 * from then on has a copy that no fault changes. The kubelet shares the observer's links in the same way, until a
 * fault reaches its own. */
static struct simulated_link *link_between(struct simulated *s, uint8_t from, uint8_t to) {
    if (s->links[from][to].has_had_fault) return &s->links[from][to];
    if (from == KUBELET_ENDPOINT) from = OBSERVER_ENDPOINT;
    if (to == KUBELET_ENDPOINT) to = OBSERVER_ENDPOINT;
    struct simulated_link *shared =
        &s->links[from == OBSERVER_ENDPOINT ? s->nodes : from][to == OBSERVER_ENDPOINT ? s->nodes : to];
    return shared->has_had_fault ? &s->links[from][to] : shared;
}

static void refresh_link(struct simulated *s, uint8_t from, uint8_t to) {
    struct simulated_link *l = &s->links[from][to];
    l->condition = (struct link_condition){.jitter_ns = s->config->jitter_ns, .rate_bytes_per_s = s->config->bandwidth};
    l->faults = faults_on_link(s->host.user.faults, from, to, &l->condition);
    l->has_had_fault |= l->faults > 0;
}

static void refresh_kubelet_link(struct simulated *s, uint8_t from, uint8_t to) {
    if (!s->links[from][to].has_had_fault) s->links[from][to] = *link_between(s, from, to);
    refresh_link(s, from, to);
}

static void refresh_link_conditions(struct simulated *s) {
    for (uint8_t from = 0; from < s->endpoints; from++) {
        for (uint8_t to = 0; to < s->endpoints; to++) {
            const struct simulated_link *l = &s->links[from][to];
            if (!l->has_had_fault && from == s->nodes) s->links[OBSERVER_ENDPOINT][to] = *l;
            if (!l->has_had_fault && to == s->nodes) s->links[from][OBSERVER_ENDPOINT] = *l;
            refresh_link(s, from, to);
        }
    }
    for (uint8_t node = 0; node < s->nodes; node++) {
        refresh_kubelet_link(s, KUBELET_ENDPOINT, node);
        refresh_kubelet_link(s, node, KUBELET_ENDPOINT);
    }
}

static void link_filter_clear(struct link_filter *f) {
    filter_free(f->compiled);
    free(f->lanes);
    *f = (struct link_filter){};
}

void conditions_end(struct simulated *s) {
    for (size_t i = 0; i < FAULTS_MAX; i++) link_filter_clear(&s->filters[i]);
    s->events.on_segment = nullptr;
    streams_free(s->streams);
    openers_free(&s->openers);
}

/* Adds to *c the conditions of the link's faults whose filters match the packet, and marks these faults. Returns the
 * queue of the packet. As in the switch, the first matching fault has its own, so that other packets overtake. */
static struct link_queue *apply_filters(struct simulated *s, uint8_t from, uint8_t to, struct wire_packet p,
                                        struct link_condition *c) {
    struct faults *all = s->host.user.faults;
    struct simulated_link *l = link_between(s, from, to);
    struct link_queue *lane = nullptr;
    struct buffer frame = {};
    for (uint32_t i = 0; l->faults && i < all->slots; i++) {
        struct active_fault *f = &all->list[i];
        const struct filter *compiled = s->filters[i].compiled;
        if (!s->filters[i].lanes || !fault_is_on_link(f, from, to)) continue;
        if (compiled && !frame.size) frame = wire_packet_frame(p);
        f->hits_frame = (!compiled || filter_matches(compiled, bytes_of(frame.data, frame.size))) &&
                        (!f->spec.from_opener || is_from_opener(&s->openers, from, to, p, kernel_now(s->kernel)));
        if (!f->hits_frame) continue;
        *c = link_condition_add(*c, f->spec.link);
        if (!lane) lane = &s->filters[i].lanes[from][to];
    }
    buffer_free(&frame);
    return lane ? lane : &l->queue;
}

static struct segment_fate links_on_segment(void *ctx, uint8_t from, uint8_t to, const struct segment *segment) {
    struct simulated *s = ctx;
    return streams_decide(s->streams, from, to, segment, kernel_now(s->kernel));
}

static void change_stream_faults(struct simulated *s, struct active_fault *f, bool begins) {
    if (!s->streams) s->streams = streams_new(&s->network_prng);
    s->events.on_segment = links_on_segment;
    if (begins)
        streams_begin_fault(s->streams, &f->spec);
    else
        host_end_stream_fault(&s->host, f, streams_end_fault(s->streams, &f->spec));
}

int simulated_link_fault(struct host *h, struct active_fault *f, bool begins, struct error *e) {
    struct simulated *s = simulated_of(h);
    const struct link_condition *c = &f->spec.link;
    struct link_filter *filter = &s->filters[f - h->user.faults->list];
    link_filter_clear(filter);
    if (begins) fault_add_probe_links(&f->spec, KUBELET_ENDPOINT);
    if (begins && fault_has_filter(&f->spec)) {
        if (f->spec.filter[0] && !(filter->compiled = filter_new(f->spec.filter, e))) return -1;
        filter->lanes = xcalloc(LINK_ENDS_MAX, sizeof *filter->lanes);
    }

    for (uint8_t from = 0; begins && c->reset_ns && from < LINK_ENDS_MAX; from++)
        for (uint8_t to = 0; to < from; to++) {
            if (!(f->spec.links[from] >> to & 1) && !(f->spec.links[to] >> from & 1)) continue;
            uint32_t cut = kernel_reset_connections(s->kernel, from, to, filter->compiled);
            f->evidence.offered += cut;
            f->evidence.affected += cut;
        }
    if (is_stream_fault(&f->spec)) change_stream_faults(s, f, begins);
    refresh_link_conditions(s);
    return 0;
}

/* Decides the fate of a packet, and counts it. Returns how many copies arrive. */
static uint32_t links_on_packet(void *ctx, uint8_t from, uint8_t to, struct wire_packet p, uint64_t delay_ns[2]) {
    struct simulated *s = ctx;
    struct simulated_link *l = link_between(s, from, to);
    struct link_condition c = l->condition;
    struct link_queue *queue = apply_filters(s, from, to, p, &c);
    struct frame_fate fate = frame_decide(&c, l->base_ns, &s->network_prng);
    uint64_t now = kernel_now(s->kernel);
    bool is_limited = link_queue_limit(queue, c.rate_bytes_per_s, now, p.size, &fate);
    if (is_limited) world_queued(s->world, queue->free_at_ns - now);
    if (l->faults) faults_on_frame(s->host.user.faults, from, to, &fate, is_limited);
    if (from < s->nodes && to < s->nodes) {
        s->counters.messages++;
        s->counters.message_bytes += p.size;
        if (!p.segment || p.segment->flags == TH_SYN) s->node[from].callees |= 1u << to;
    }
    if (!p.segment || !(p.segment->flags & TH_RST)) world_count_if_twin(s->world, from);
    s->corrupts = fate.corrupted;
    delay_ns[0] = link_queue_order(queue, now, &fate) - now;
    delay_ns[1] = fate.delay_ns[1];
    return fate.damaged ? 0 : fate.copies; /* Linux drops a packet with a wrong checksum */
}

static bool links_is_impaired(void *ctx, uint8_t from, uint8_t to) {
    const struct simulated_link *l = link_between(ctx, from, to);
    return l->faults || l->condition.rate_bytes_per_s;
}

static void links_describe(void *ctx, uint8_t from, uint8_t to, struct buffer *line) {
    if (from == OBSERVER_ENDPOINT || to == OBSERVER_ENDPOINT) return;
    faults_print_link(((const struct simulated *)ctx)->host.user.faults, from, to, line);
}

static void links_on_data(void *ctx, uint8_t *data, size_t size) {
    struct simulated *s = ctx;
    if (!s->corrupts) return;
    uint64_t bit = prng_below(&s->network_prng, (uint64_t)size * 8);
    data[bit / 8] ^= (uint8_t)(1u << bit % 8);
}

static bool links_on_arrival(void *ctx, uint8_t from, uint8_t to, struct wire_packet p, uint64_t sent_ns) {
    struct simulated *s = ctx;
    struct link_condition c = link_between(s, from, to)->condition;
    apply_filters(s, from, to, p, &c);
    if (!c.cut) {
        openers_note_arrival(&s->openers, from, to, p, kernel_now(s->kernel));
        if (from < s->nodes && to < s->nodes)
            world_report_if_late(s->world, from, to, kernel_now(s->kernel) - sent_ns, s->links[from][to].base_ns);
        return true;
    }
    struct frame_fate lost = {.copies = 0};
    faults_on_frame(s->host.user.faults, from, to, &lost, false);
    return false;
}

int simulated_refuse_fault(struct host *h, const struct fault_spec *spec, struct error *e) {
    const struct disk_condition *d = &spec->disk;
    bool fails = d->sync_error_ppm || d->write_error_ppm || d->capacity_bytes || d->sync_lie_ppm || d->read_error_ppm ||
                 d->read_rot_ppm || fault_names_files(spec);
    if (h->node[0].filesystem || (spec->kind != FAULT_POWER && !fails)) return 0;
    if (h->user.world->no_fuse) return error_set(e, "this fault needs FUSE: %s", h->user.world->no_fuse);
    return error_set(
        e, "the nodes have plain disks, because harrow could not foresee this fault; build a disk fault outside of "
           "the nemesis, as in local fault = disk.power_loss(1)");
}

static void pause_or_resume(struct simulated *s, uint8_t node) {
    const struct simulated_node *n = &s->node[node];
    uint32_t programs = n->paused_programs;
    for (uint32_t i = 0; i < PROGRAMS_MAX; i++) programs |= (uint32_t)n->cycles[1 + i].is_stopped << i;
    kernel_pause_programs(s->kernel, node, programs);
    kernel_pause(s->kernel, node, faults_on_node(s->host.user.faults, node).paused || n->cycles[0].is_stopped);
}

void toggle_duty_cycle(struct simulated *s, uint8_t node, uint32_t index) {
    struct duty_cycle *cycle = &s->node[node].cycles[index];
    uint64_t now = kernel_now(s->kernel), run_ns = SLOW_PERIOD_NS * cycle->percent / 100;
    cycle->is_stopped = cycle->percent && !cycle->is_stopped;
    s->node[node].slices += cycle->is_stopped;
    if (cycle->percent)
        kernel_set_timer(s->kernel, now + (cycle->is_stopped ? SLOW_PERIOD_NS - run_ns : run_ns),
                         TAG_SLOW_TOGGLE + node + (uint64_t)index * NODES_MAX);
    pause_or_resume(s, node);
}

static void set_duty_cycle(struct simulated *s, uint8_t node, uint32_t index, uint32_t percent) {
    struct duty_cycle *cycle = &s->node[node].cycles[index];
    bool began = !cycle->percent && percent;
    cycle->percent = percent;
    if (began && !cycle->is_stopped) toggle_duty_cycle(s, node, index);
}

/* A program that is slower than its node must not be stopped by two cycles, so each program then has its own. */
static void apply_slowness(struct simulated *s, uint8_t node, const struct node_condition *c) {
    bool differs = false;
    for (uint32_t i = 0; i < PROGRAMS_MAX; i++) differs |= c->program_slow_percent[i] != 0;
    set_duty_cycle(s, node, 0, differs ? 0 : c->slow_percent);
    for (uint32_t i = 0; i < PROGRAMS_MAX; i++) {
        uint32_t own = c->program_slow_percent[i];
        set_duty_cycle(s, node, 1 + i, differs && !own ? c->slow_percent : own);
    }
}

/* Repeats itself as long as the node has a read fault. */
void expire_reads(struct simulated *s, uint8_t node) {
    struct filesystem *disk = s->host.node[node].filesystem;
    s->node[node].expires_reads = disk && filesystem_has_read_faults(disk);
    if (!s->node[node].expires_reads) return;
    filesystem_expire_reads(disk);
    kernel_set_timer(s->kernel, kernel_now(s->kernel) + READ_CACHE_NS, TAG_EXPIRE_READS + node);
}

static void apply_preemption(struct simulated *s, uint8_t node, struct preempt_condition c) {
    if (c.hold_max_ns && !c.calls_only && !s->tried_debug_registers) {
        s->tried_debug_registers = true;
        s->lacks_debug_registers = !kernel_has_debug_registers();
        if (s->lacks_debug_registers) world_note(s->world, NOTE_NO_DEBUG_REGISTERS);
    }
    c.calls_only |= s->lacks_debug_registers;
    kernel_preempt(s->kernel, node, c);
}

/* The file system only tells the kernel how long the sync of such a file takes, and does not wait itself. */
static struct disk_condition delay_only_syncs(struct disk_condition c) {
    c.sync_stall_ns += c.io_delay_ns;
    c.io_delay_ns = 0;
    return c;
}

bool simulated_apply_condition(struct host *h, uint8_t node, enum fault_kind kind, const struct node_condition *c) {
    struct simulated *s = simulated_of(h);
    struct simulated_node *n = &s->node[node];
    if (kind == FAULT_PAUSE) {
        n->paused_programs = c->paused_programs;
        pause_or_resume(s, node);
    }
    if (kind == FAULT_SLOW) apply_slowness(s, node, c);
    if (kind == FAULT_CLOCK) {
        kernel_set_program_offsets(s->kernel, node, c->program_offset_ns);
        kernel_set_clock(s->kernel, node, c->clock);
    }
    if (kind == FAULT_PREEMPT) apply_preemption(s, node, c->preempt);
    if (kind == FAULT_DISK) {
        struct disk_condition errors = c->disk;
        errors.sync_stall_ns = errors.io_delay_ns = 0; /* cleared, or the file system would wait in real time */
        n->stall_ns = c->disk.sync_stall_ns + c->disk.io_delay_ns;
        if (n->stall_ns < DISK_HANG_NS) kernel_end_hanging_syncs(s->kernel, node);
        if (h->node[node].filesystem) {
            filesystem_condition(h->node[node].filesystem, &errors);
            host_set_file_faults(h, node, delay_only_syncs);
        }
        if (!n->expires_reads) expire_reads(s, node);
    }
    return kind == FAULT_PAUSE && (c->paused || c->paused_programs) && kernel_is_running(s->kernel, node);
}

static struct filesystem *disk_of_node(void *ctx, uint8_t node) {
    const struct simulated *s = ctx;
    return node < s->nodes ? s->host.node[node_of_slot(s->host.user.slots, node)].filesystem : nullptr;
}

/* Returns how long a sync takes. The delay of slow reads and writes is added to it, as in the protocol simulator. */
static uint64_t faults_on_sync(void *ctx, uint8_t node, uint64_t stall_ns) {
    struct simulated *s = ctx;
    uint64_t duration_ns = prng_between(&s->sync_prng, s->config->sync_min_ns, s->config->sync_max_ns);
    if (node >= s->nodes) return duration_ns; /* a client's tool */
    struct simulated_node *n = &s->node[node];
    n->syncs++;
    s->counters.syncs++;
    stall_ns += n->stall_ns;
    if (stall_ns) disk_count_delay(&n->delays, kernel_now(s->kernel), duration_ns + stall_ns);
    return duration_ns + stall_ns;
}

struct disk_counters simulated_count_disk(struct host *h, uint8_t node) {
    const struct simulated_node *n = &simulated_of(h)->node[node];
    struct disk_counters d = {};
    if (h->node[node].filesystem) filesystem_counters(h->node[node].filesystem, &d);
    d.syncs = n->syncs; /* includes those of files outside the disk */
    d.syncs_stalled = n->delays.syncs_stalled;
    d.held_until_ns = n->delays.held_until_ns;
    return d;
}

struct fault_evidence simulated_evidence(struct host *h, uint8_t node, const struct fault_spec *spec, bool at_end) {
    const struct simulated *s = simulated_of(h);
    const struct simulated_node *n = &s->node[node];
    struct disk_counters d = simulated_count_disk(h, node);
    switch (spec->kind) {
    case FAULT_SLOW: return (struct fault_evidence){n->slices, at_end};
    case FAULT_PREEMPT: return kernel_preemptions(s->kernel, node);
    case FAULT_CLOCK: return (struct fault_evidence){at_end && kernel_is_running(s->kernel, node), at_end};
    case FAULT_DISK: return disk_evidence(&d);
    default: return (struct fault_evidence){};
    }
}

void conditions_begin(struct simulated *s) {
    const struct world_config *c = s->config;
    for (uint8_t from = 0; from < s->endpoints; from++)
        for (uint8_t to = 0; to < s->endpoints; to++)
            s->links[from][to].base_ns = regions_latency_ns(&c->regions, s->nodes, from, to, c->latency_ns);
    refresh_link_conditions(s);
    s->events.on_sync = faults_on_sync;
    s->events.disk_of = disk_of_node;
    s->events.on_packet = links_on_packet;
    s->events.is_impaired = links_is_impaired;
    s->events.on_data = links_on_data;
    s->events.describe_link = links_describe;
    s->events.on_arrival = links_on_arrival;
}
