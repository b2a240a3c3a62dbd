/*
 * Sends frames to their ports, and exchanges them with the switches of other machines.
 *
 * Consecutive frames for one port go through its libpcap descriptor as a batch. They are copied, because libpcap
 * returns their slots to the kernel before the batch is sent.
 *
 * A packet for another switch has a number and a time stamp, so the receiver notices when the tunnel loses or holds up
 * frames, and the system under test is not blamed for it. The stamps need no common clock: a packet is late by as much
 * as it took longer than the fastest recent one.
 */
#include <endian.h>
#include <sys/socket.h>

#include "nemesis/switch/internal.h"

#define CLOCK_DRIFT_DIVISOR 1000 /* two clocks drift apart by at most one part in this many */

/* Counts a frame as delivered or as failed. */
static void count_send(struct net_switch *s, uint8_t to, const struct send_info *d, struct bytes frame, bool sent) {
    if (!sent) {
        s->inject_failed++;
        return;
    }
    struct link_counters *n = &s->links[d->from][to].counters;
    if (!d->received) {
        n->delivered++;
        n->bytes += frame.size;
    }
    s->frames++;
    lateness_record_frame(s, d->delayed, d->due_ns);
    capture_frame(s, to, frame, s->now_ns + s->wall_offset_ns);
}

/* Sends the batch from index `first` on, in one system call. Returns how many frames were sent; 0 means that frame
 * `first` failed. */
static uint32_t send_batch_from(const struct port *port, const struct frame_batch *b, uint32_t first) {
    struct iovec parts[BATCH_FRAMES_MAX];
    struct mmsghdr messages[BATCH_FRAMES_MAX];
    uint32_t count = b->count - first;
    for (uint32_t i = 0; i < count; i++) {
        parts[i] = (struct iovec){(void *)(uintptr_t)b->data[first + i], b->departures[first + i].size};
        messages[i].msg_hdr = (struct msghdr){.msg_iov = &parts[i], .msg_iovlen = 1};
    }
    int sent = port->handle ? sendmmsg(pcap_fileno(port->handle), messages, count, 0) : 0;
    return sent > 0 ? (uint32_t)sent : 0;
}

void inject_flush(struct net_switch *s) {
    struct frame_batch *b = &s->batch;
    for (uint32_t next = 0; next < b->count;) {
        uint32_t sent = send_batch_from(&s->ports[b->to], b, next), done = sent ? sent : 1;
        switch_read_clock(s);
        for (; done; done--, next++)
            count_send(s, b->to, &b->departures[next], bytes_of(b->data[next], b->departures[next].size), sent > 0);
    }
    b->count = 0;
}

struct packet_header { /* little-endian */
    uint64_t sent_ns;
    uint32_t number;
    uint16_t from, to;
};
static_assert(sizeof(struct packet_header) + FRAME_BYTES_MAX == SWITCH_PACKET_BYTES_MAX, "a header and a frame");

/* False without a tunnel. */
static bool remote_send(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame) {
    if (!s->send_packet) return false;
    uint8_t packet[SWITCH_PACKET_BYTES_MAX];
    struct packet_header h = {htole64(s->now_ns), htole32(s->links[from][to].next_packet++), htole16(from),
                              htole16(to)};
    memcpy(packet, &h, sizeof h);
    memcpy(packet + sizeof h, frame.data, frame.size);
    s->send_packet(s->send_packet_ctx, to, bytes_of(packet, sizeof h + frame.size));
    return true;
}

void inject_frame(struct net_switch *s, uint8_t to, struct bytes frame, struct send_info departure) {
    struct frame_batch *b = &s->batch;
    openers_note_arrival(&s->openers, departure.from, to, packet_in(frame), s->now_ns);
    if (is_remote(s, to)) {
        switch_read_clock(s);
        count_send(s, to, &departure, frame, remote_send(s, departure.from, to, frame));
        return;
    }
    if (b->count && (b->to != to || b->count == BATCH_FRAMES_MAX)) inject_flush(s);
    b->to = to;
    departure.size = (uint32_t)frame.size;
    memcpy(b->data[b->count], frame.data, frame.size);
    if (s->nat) nat_on_arrival(s->nat, ip_packet_of(b->data[b->count], frame.size));
    b->departures[b->count++] = departure;
}

void switch_tunnel(struct net_switch *s, void (*send)(void *ctx, uint8_t to, struct bytes packet), void *ctx) {
    switch_lock(s);
    s->send_packet = send;
    s->send_packet_ctx = ctx;
    switch_unlock(s);
}

/* Returns when a packet with this stamp should have arrived. */
static uint64_t expected_arrival(struct net_switch *s, struct link *l, uint64_t sent_ns) {
    int64_t transit_ns = (int64_t)(s->now_ns - sent_ns);
    l->transit_ns += (int64_t)((s->now_ns - l->received_ns) / CLOCK_DRIFT_DIVISOR);
    if (!l->received_ns || transit_ns < l->transit_ns) l->transit_ns = transit_ns;
    l->received_ns = s->now_ns;
    return sent_ns + (uint64_t)l->transit_ns;
}

bool switch_receive(struct net_switch *s, struct bytes packet) {
    struct packet_header h;
    if (packet.size < sizeof h + ETHERNET_HEADER_BYTES || packet.size > SWITCH_PACKET_BYTES_MAX) return false;
    memcpy(&h, packet.data, sizeof h);
    uint16_t from = le16toh(h.from), to = le16toh(h.to);
    if (from >= s->options.endpoints || to >= s->options.endpoints || !is_remote(s, from) || is_remote(s, to))
        return false;
    struct bytes frame = bytes_of(packet.data + sizeof h, packet.size - sizeof h);
    struct link *l = &s->links[from][to], *back = &s->links[to][from];
    switch_lock(s);
    lateness_open_window(s);
    int32_t missing = (int32_t)(le32toh(h.number) - l->next_packet);
    if (missing >= 0) {
        s->overflowed += (uint32_t)missing;
        s->tunnel_dropped += (uint32_t)missing;
        l->next_packet = le32toh(h.number) + 1;
    } else {
        s->tunnel_dropped--; /* it was only overtaken */
    }
    /* This switch decides about the answers, so it must know which connections are new. */
    if (back->condition.reset_ns || back->filtered) reset_note_opening(s, frame);
    uint64_t due_ns = expected_arrival(s, l, le64toh(h.sent_ns));
    inject_frame(s, (uint8_t)to, frame, (struct send_info){.from = (uint8_t)from, .received = true, .due_ns = due_ns});
    inject_flush(s);
    switch_unlock(s);
    return true;
}
