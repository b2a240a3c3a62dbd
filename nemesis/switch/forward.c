/*
 * Forwards frames: reads each from its port, applies the link's condition, and sends it at once or queues it until it
 * is due. A queued frame is dropped if its link is cut by then.
 */
#include "nemesis/switch/internal.h"

#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/timerfd.h>

#include "base/cluster/members.h"

#define DUE_FRAMES_PER_CALL_MAX 256u /* limits each batch of due frames, so that the thread also reads the ports */
#define DRAIN_FRAMES_MAX 8192
#define GROUP_ADDRESS_BIT 1u               /* in the first byte of a MAC address */
#define ARRIVAL_AGE_NS_MAX (10 * NS_PER_S) /* an older time stamp means that the wall clock jumped */

struct port_reader { /* the context of on_frame */
    struct net_switch *s;
    uint8_t from;
};

/* A multicast or broadcast goes to all nodes, whose kernels drop what they have not asked for. So nobody needs the
 * reports of IGMP, and they must not count as evidence for a fault. A twin gets its copy through its original. */
static uint32_t group_receivers(const struct net_switch *s, uint8_t from, const uint8_t *frame) {
    if (frame[ETHERNET_HEADER_BYTES + offsetof(struct iphdr, protocol)] == IPPROTO_IGMP) return 0;
    uint32_t nodes = s->twins.faulty ? s->twins.first : switch_nodes(s);
    return first_nodes(nodes) & ~(1u << twins_identity(&s->twins, from));
}

/* Returns the mask of the other endpoints to which a frame from this port goes. */
static uint32_t find_receivers(const struct net_switch *s, uint8_t from, const uint8_t *frame, size_t size) {
    const struct switch_port *ports = s->options.ports;
    if (size < 34 || frame[12] != 0x08 || frame[13] != 0x00 || memcmp(frame + 6, ports[from].mac, 6) != 0) return 0;
    if (frame[0] & GROUP_ADDRESS_BIT) return group_receivers(s, from, frame);
    for (uint8_t to = 0; to < s->options.endpoints; to++)
        if (memcmp(frame, ports[to].mac, 6) == 0) return to == from ? 0 : 1u << to;
    return 0;
}

static void enqueue_frame(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, uint64_t due_ns,
                          bool is_reply_of_fault) {
    if (s->queued_bytes + frame.size > QUEUED_BYTES_MAX) {
        s->overflowed++;
        return;
    }
    struct queued_frame *f = xmalloc(sizeof *f + frame.size);
    *f = (struct queued_frame){from, to, is_reply_of_fault, (uint32_t)frame.size};
    memcpy(f->data, frame.data, frame.size);
    s->queued_bytes += frame.size;
    heap_push(&s->queue, (struct heap_item){due_ns, s->sequence++, (uint64_t)(uintptr_t)f});
}

/* Sends one copy of a frame at once if it has no delay and its lane is empty, and otherwise queues it. */
static void send_or_queue(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, uint64_t arrival_ns,
                          uint64_t delay_ns, struct link_queue *lane) {
    struct frame_fate fate = {.copies = 1, .delay_ns = {delay_ns}};
    if (delay_ns) s->links[from][to].counters.delayed++;
    if (delay_ns == 0 && (!lane || lane->last_arrival_ns <= s->released_ns))
        inject_frame(s, to, frame, (struct send_info){.from = from, .due_ns = arrival_ns});
    else
        enqueue_frame(s, from, to, frame, lane ? link_queue_order(lane, arrival_ns, &fate) : arrival_ns + delay_ns,
                      false);
}

/* Returns a changed copy of the frame if `fate` asks for one. Clears the flags in `fate` that could not be applied. */
static struct bytes corrupted_copy(struct net_switch *s, struct bytes frame, struct frame_fate *fate) {
    if (!fate->corrupted && !fate->damaged) return frame;
    memcpy(s->scratch, frame.data, frame.size);
    if (fate->corrupted) fate->corrupted = flip_bit_fix_checksum(s->scratch, frame.size, &s->prng);
    if (fate->damaged) fate->damaged = flip_bit_break_checksum(s->scratch, frame.size, &s->prng);
    return bytes_of(s->scratch, frame.size);
}

/* Returns whether the frame is UDP, or TCP with just these flags among those of `mask`. It is IPv4, and has a whole
 * header. */
static bool is_udp_or_has_flags(struct bytes frame, uint8_t mask, uint8_t flags) {
    const uint8_t *ip = frame.data + ETHERNET_HEADER_BYTES;
    size_t flags_at = ETHERNET_HEADER_BYTES + (ip[0] & 15u) * 4u + offsetof(struct tcphdr, th_flags);
    if (ip[9] != IPPROTO_TCP) return ip[9] == IPPROTO_UDP;
    return flags_at < frame.size && (frame.data[flags_at] & mask) == flags;
}

void switch_watch_sends(struct net_switch *s, void (*on_send)(void *ctx, uint8_t from), void *ctx) {
    switch_lock(s);
    s->on_send = on_send;
    s->on_send_ctx = ctx;
    switch_unlock(s);
}

static void forward_frame(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, uint64_t arrival_ns,
                          uint64_t held_ns) {
    struct link *l = &s->links[from][to];
    struct link_counters *n = &l->counters;
    struct link_condition c = l->condition;
    struct link_queue *lane = &l->lane;
    n->offered++;
    n->calls += is_udp_or_has_flags(frame, TH_SYN | TH_ACK, TH_SYN);
    bool is_between_nodes = from < switch_nodes(s) && to < switch_nodes(s);
    if (s->on_send && is_between_nodes && is_udp_or_has_flags(frame, TH_PUSH, TH_PUSH))
        s->on_send(s->on_send_ctx, from);
    uint64_t rules = l->plain | l->filtered;
    if (l->filtered) rules = rules_match(s, from, to, frame, &c, &lane);
    bool reset = c.reset_ns && reset_if_old(s, from, to, frame, c.reset_ns);
    struct frame_fate fate = reset ? (struct frame_fate){.copies = 0} : frame_decide(&c, l->base_ns, &s->prng);
    if (fate.copies == 0) {
        n->cut += c.cut;
        n->lost += !c.cut;
    }
    bool is_limited = link_queue_limit(lane, c.rate_bytes_per_s, arrival_ns, frame.size, &fate);
    n->rate_dropped += is_limited && fate.copies == 0;
    struct bytes first = fate.copies ? corrupted_copy(s, frame, &fate) : frame;
    if (rules) rules_count_evidence(s, rules, &fate, is_limited);
    if (fate.copies == 0) return;
    n->duplicated += fate.copies == 2;
    n->reordered += fate.reordered;
    n->corrupted += fate.corrupted;
    n->damaged += fate.damaged;
    if (fate.reordered && l->base_ns == 0) fate.delay_ns[0] += prng_below(&s->prng, REORDER_NS_MAX + 1);
    send_or_queue(s, from, to, first, arrival_ns, held_ns + fate.delay_ns[0],
                  fate.reordered || held_ns ? nullptr : lane);
    if (fate.copies == 2) send_or_queue(s, from, to, frame, arrival_ns, held_ns + fate.delay_ns[1], nullptr);
}

static void apply_stream_faults(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame,
                                uint64_t arrival_ns) {
    uint8_t out[FRAME_BYTES_MAX];
    struct segment segment;
    struct segment_fate fate = {};
    if (read_segment(frame, &segment)) fate = streams_decide(s->streams, from, to, &segment, arrival_ns);

    if (!fate.is_dropped) forward_frame(s, from, to, frame, arrival_ns, fate.delay_ns);
    if (fate.onward.flags)
        forward_frame(s, from, to, forge_segment(out, frame, false, fate.onward), arrival_ns, fate.delay_ns);
    if (!fate.reply.flags && !fate.is_unreachable) return;
    struct bytes reply = fate.reply.flags ? forge_segment(out, frame, true, fate.reply) : forge_unreachable(out, frame);
    s->links[to][from].counters.offered++;
    enqueue_frame(s, to, from, reply, arrival_ns + fate.delay_ns, true);
}

static void pass_frame(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, uint64_t arrival_ns) {
    if (s->streams)
        apply_stream_faults(s, from, to, frame, arrival_ns);
    else
        forward_frame(s, from, to, frame, arrival_ns, 0);
}

/* The observer always reaches the original. */
static uint32_t copies_reached(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame) {
    struct segment tcp;
    uint32_t last = s->options.endpoints - 1;
    if (s->options.has_observer && (from == last || to == last)) return 1u << to;
    if (!read_segment(frame, &tcp))
        return twins_route_datagram(&s->twins, from, to,
                                    bytes_of(frame.data + ETHERNET_HEADER_BYTES, frame.size - ETHERNET_HEADER_BYTES));
    to = twins_route_segment(&s->twins, &s->twin_connections,
                             (struct twin_segment){from, to, tcp.from_port, tcp.to_port, tcp.flags});
    return to == NODE_NONE ? 0 : 1u << to;
}

static void pass_to_copies(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, uint64_t arrival_ns) {
    uint8_t data[FRAME_BYTES_MAX];
    memcpy(data, frame.data, frame.size);
    EACH_PLACE(copy, copies_reached(s, from, to, frame)) {
        memcpy(data, s->options.ports[copy].mac, sizeof s->options.ports[copy].mac);
        pass_frame(s, from, (uint8_t)copy, bytes_of(data, frame.size), arrival_ns);
    }
}

void switch_set_twins(struct net_switch *s, const struct twins *twins) {
    switch_lock(s);
    forward_pending_frames(s);
    s->twins = *twins;
    switch_unlock(s);
}

static void on_frame(u_char *user, const struct pcap_pkthdr *header, const u_char *data) {
    const struct port_reader *in = (const struct port_reader *)(void *)user;
    struct net_switch *s = in->s;
    uint8_t translated[FRAME_BYTES_MAX];
    struct bytes frame = bytes_of(data, header->caplen);
    if (s->nat) frame = route_frame(s, in->from, frame, translated);
    uint32_t receivers = find_receivers(s, in->from, frame.data, frame.size);
    if (!receivers) return;
    /* Drop a truncated frame. No interface would accept it; the sender has segmentation offload enabled. */
    if (header->caplen < header->len) {
        s->inject_failed++;
        return;
    }
    uint64_t wall_ns = (uint64_t)header->ts.tv_sec * NS_PER_S + (uint64_t)header->ts.tv_usec;
    uint64_t arrival_ns = wall_ns - s->wall_offset_ns;
    if (arrival_ns > s->now_ns && arrival_ns > switch_read_clock(s)) arrival_ns = s->now_ns;
    if (s->now_ns - arrival_ns > ARRIVAL_AGE_NS_MAX) arrival_ns = s->now_ns;
    capture_frame(s, in->from, frame, wall_ns);
    EACH_PLACE(to, receivers) {
        if (s->twins.faulty)
            pass_to_copies(s, in->from, (uint8_t)to, frame, arrival_ns);
        else
            pass_frame(s, in->from, (uint8_t)to, frame, arrival_ns);
    }
    s->last_frame_ns = s->now_ns;
}

void forward_from_port(struct net_switch *s, uint8_t from, int frames_max) {
    struct port_reader in = {s, from};
    pcap_t *handle = s->ports[from].handle;
    if (!handle || pcap_dispatch(handle, frames_max, on_frame, (u_char *)(void *)&in) >= 0) return;
    log_event(s, "port_lost", json_pack("{s:i, s:s}", "endpoint", (int)from, "why", pcap_geterr(handle)));
    port_close(s, from);
}

void forward_due_frames(struct net_switch *s) {
    const struct heap_item *top;
    for (uint32_t i = 0; i < DUE_FRAMES_PER_CALL_MAX && (top = heap_top(&s->queue)) && top->time_ns <= s->now_ns; i++) {
        struct heap_item item = heap_pop(&s->queue);
        struct queued_frame *f = (struct queued_frame *)(uintptr_t)item.payload;
        struct link *l = &s->links[f->from][f->to];
        struct bytes frame = bytes_of(f->data, f->size);
        struct link_condition c = l->condition;
        struct link_queue *lane = nullptr;
        uint64_t rules = l->filtered ? rules_match(s, f->from, f->to, frame, &c, &lane) : l->plain;
        if (!f->is_reply_of_fault && (c.cut || (c.reset_ns && reset_if_old(s, f->from, f->to, frame, c.reset_ns)))) {
            l->counters.cut++;
            for (uint32_t slot = 0; slot < RULES_MAX; slot++)
                if (!s->rules[slot].condition.cut && !s->rules[slot].condition.reset_ns)
                    rules &= ~(UINT64_C(1) << slot);
            rules_count_evidence(s, rules, &(struct frame_fate){.copies = 0}, false);
        } else {
            inject_frame(s, f->to, frame, (struct send_info){.from = f->from, .delayed = true, .due_ns = item.time_ns});
        }
        s->queued_bytes -= f->size;
        free(f);
    }
    top = heap_top(&s->queue);
    s->released_ns = top && top->time_ns <= s->now_ns ? top->time_ns - 1 : s->now_ns;
}

void forward_set_timer(struct net_switch *s) {
    const struct heap_item *top = heap_top(&s->queue);
    uint64_t at_ns = top ? top->time_ns : 0;
    if (s->window_open && (!top || at_ns > s->window_ends_ns)) at_ns = s->window_ends_ns;
    if (at_ns == s->armed_ns) return;
    s->armed_ns = at_ns;
    struct itimerspec when = {.it_value = {.tv_sec = (time_t)(at_ns / NS_PER_S), .tv_nsec = (long)(at_ns % NS_PER_S)}};
    timerfd_settime(s->timer, TFD_TIMER_ABSTIME, &when, nullptr);
}

void forward_pending_frames(struct net_switch *s) {
    switch_read_clock(s);
    forward_due_frames(s);
    for (uint8_t i = 0; i < s->options.endpoints; i++) forward_from_port(s, i, DRAIN_FRAMES_MAX);
    switch_read_clock(s);
    forward_due_frames(s);
    inject_flush(s);
    forward_set_timer(s);
}

void forward_free(struct net_switch *s) {
    while (s->queue.count) free((void *)(uintptr_t)heap_pop(&s->queue).payload);
    heap_free(&s->queue);
    map64_free(&s->connections);
    map64_free(&s->twin_connections);
}
