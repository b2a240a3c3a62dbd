/* Simulates the links between hosts: their latency, rate and active faults. TCP repairs loss, duplicates and
 * reordering, so a fault changes only when its data arrives. Datagrams suffer them all. */
#include "harness/worlds/hosts/simulated/simulated_internal.h"

static void refresh_link_conditions(struct simulated *s) {
    for (uint8_t from = 0; from < s->endpoints; from++) {
        for (uint8_t to = 0; to < s->endpoints; to++) {
            struct link *l = &s->links[from][to];
            l->condition =
                (struct link_condition){.jitter_ns = s->config->jitter_ns, .rate_bytes_per_s = s->config->bandwidth};
            l->faults = faults_on_link(s->faults, from, to, &l->condition);
        }
    }
}

void links_reset(struct simulated *s) {
    const struct world_config *c = s->config;
    for (uint8_t from = 0; from < s->endpoints; from++)
        for (uint8_t to = 0; to < s->endpoints; to++)
            s->links[from][to].base_ns =
                c->regions.count ? regions_one_way_ns(&c->regions, s->nodes, from, to) : c->latency_ns;
    refresh_link_conditions(s);
}

int simulated_link_fault(struct host *h, struct active_fault *f, bool begins, struct error *e) {
    struct simulated *s = simulated_of(h);
    const struct link_condition *c = &f->spec.link;
    for (uint8_t from = 0; begins && c->reset_ns && from < s->endpoints; from++)
        for (uint8_t to = 0; to < from; to++) {
            if (!(f->spec.links[from] >> to & 1) && !(f->spec.links[to] >> from & 1)) continue;
            uint32_t cut = kernel_reset_connections(s->kernel, from, to);
            f->evidence.offered += cut;
            f->evidence.affected += cut;
        }
    refresh_link_conditions(s);
    return 0;
}

/* Decides the fate of a frame, and counts it. Returns how many copies arrive. */
static uint32_t cross_link(struct simulated *s, uint8_t from, uint8_t to, size_t size, bool is_tcp,
                           uint64_t delay_ns[2]) {
    struct link *l = &s->links[from][to];
    uint64_t now = kernel_now(s->kernel), queueing = 0;
    struct frame_fate fate = frame_decide(&l->condition, l->base_ns, &s->network_prng);
    if (is_tcp && fate.copies) { /* no program sees the copy or the wrong order, so they are no evidence */
        fate.copies = 1;
        fate.reordered = false;
    }
    uint32_t copies = fate.damaged ? 0 : fate.copies; /* Linux drops a packet with a wrong checksum */
    s->corrupts = fate.corrupted;
    if (copies && l->condition.rate_bytes_per_s) {
        uint64_t start = l->free_at_ns > now ? l->free_at_ns : now;
        l->free_at_ns = start + size * NS_PER_S / l->condition.rate_bytes_per_s;
        queueing = l->free_at_ns - now;
    }
    if (l->faults) faults_on_frame(s->faults, from, to, &fate, queueing > 0);
    if (from < s->nodes && to < s->nodes) {
        s->counters.messages++;
        s->counters.message_bytes += size;
    }
    for (int i = 0; i < 2; i++) delay_ns[i] = fate.delay_ns[i] + queueing;
    return copies;
}

bool links_on_packet(void *ctx, uint8_t from, uint8_t to, size_t size, uint64_t *delay_ns) {
    uint64_t delays_ns[2];
    bool arrives = cross_link(ctx, from, to, size, true, delays_ns);
    *delay_ns = delays_ns[0];
    return arrives;
}

uint32_t links_on_datagram(void *ctx, uint8_t from, uint8_t to, size_t size, uint64_t delay_ns[2]) {
    return cross_link(ctx, from, to, size, false, delay_ns);
}

void links_describe(void *ctx, uint8_t from, uint8_t to, struct buffer *line) {
    faults_print_link(((const struct simulated *)ctx)->faults, from, to, line);
}

void links_on_data(void *ctx, uint8_t *data, size_t size) {
    struct simulated *s = ctx;
    if (!s->corrupts) return;
    uint64_t bit = prng_below(&s->network_prng, (uint64_t)size * 8);
    data[bit / 8] ^= (uint8_t)(1u << bit % 8);
}

static void report_if_late(const struct simulated *s, uint8_t from, uint8_t to, uint64_t sent_ns) {
    const struct late_packet_listener *listener = &s->world->on_late_packet;
    if (!listener->call || from >= s->nodes || to >= s->nodes) return;
    uint64_t took_ns = kernel_now(s->kernel) - sent_ns, now_ns = world_now_ns(s->world);
    if (took_ns >= s->links[from][to].base_ns + LATE_PACKET_NS && took_ns <= now_ns)
        listener->call(listener->ctx, &(struct late_packet){now_ns - took_ns, now_ns, from, to});
}

bool links_on_arrival(void *ctx, uint8_t from, uint8_t to, uint64_t sent_ns) {
    struct simulated *s = ctx;
    if (!s->links[from][to].condition.cut) {
        report_if_late(s, from, to, sent_ns);
        return true;
    }
    struct frame_fate lost = {.copies = 0};
    faults_on_frame(s->faults, from, to, &lost, false);
    return false;
}
