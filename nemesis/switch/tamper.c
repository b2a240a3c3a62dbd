/*
 * Tampers with the TCP and UDP in frames: flips bits, and resets connections.
 *
 * After a flip, the checksum is updated incrementally (RFC 1624), so a frame that was already invalid stays invalid.
 * The IPv4 header is never changed, so its checksum stays valid.
 *
 * A reset works like a firewall that lost its state: each frame of a connection older than the fault is dropped, and
 * both ends get an RST. An end accepts an RST only with the sequence number that it expects next: the frame's
 * acknowledgement number for the sender, and its sequence number for the receiver. If earlier frames were lost, the
 * receiver expects another number, and is reset when it sends a frame itself. An idle connection survives until it is
 * used.
 */
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "nemesis/switch/internal.h"

#define IP_HEADER_BYTES 20u
#define RESET_FRAME_BYTES (ETHERNET_HEADER_BYTES + IP_HEADER_BYTES + sizeof(struct tcphdr))
#define IP_ADDRESSES_OFFSET (ETHERNET_HEADER_BYTES + 12u)

struct ip_segment { /* the payload of an IPv4 packet, as offsets into the frame */
    size_t start, payload, end;
    size_t checksum; /* the offset of the TCP or UDP checksum; 0 for other protocols */
    bool udp;
};

static size_t get_u16(const uint8_t *at) {
    return (size_t)at[0] << 8 | at[1];
}

/* Finds the segment of an unfragmented IPv4 frame. Returns false for any other frame. */
static bool segment_find(const uint8_t *frame, size_t size, struct ip_segment *g) {
    if (size < ETHERNET_HEADER_BYTES + 20 || get_u16(frame + 12) != 0x0800) return false;
    const uint8_t *ip = frame + ETHERNET_HEADER_BYTES;
    size_t header = (ip[0] & 15u) * 4u, total = get_u16(ip + 2);
    bool fragment = get_u16(ip + 6) & 0x3fff;
    if (header < 20 || total < header || total > size - ETHERNET_HEADER_BYTES || fragment) return false;
    *g = (struct ip_segment){.start = ETHERNET_HEADER_BYTES + header, .end = ETHERNET_HEADER_BYTES + total};
    size_t bytes = g->end - g->start;
    g->payload = g->start;
    if (ip[9] == IPPROTO_TCP && bytes >= 20) {
        size_t tcp_header = (size_t)(frame[g->start + 12] >> 4) * 4;
        if (tcp_header < 20 || tcp_header > bytes) return false;
        g->payload = g->start + tcp_header;
        g->checksum = g->start + 16;
    } else if (ip[9] == IPPROTO_UDP && bytes >= 8) {
        g->payload = g->start + 8;
        g->checksum = g->start + 6;
        g->udp = true;
    }
    return true;
}

/* Flips a random bit. Returns the offset of its byte, and sets *flipped to its mask. */
static size_t flip_random_bit(uint8_t *frame, size_t start, size_t end, struct prng *p, uint8_t *flipped) {
    uint64_t bit = prng_below(p, (uint64_t)(end - start) * 8);
    *flipped = (uint8_t)(1u << (bit % 8));
    frame[start + bit / 8] ^= *flipped;
    return start + bit / 8;
}

bool flip_bit_fix_checksum(uint8_t *frame, size_t size, struct prng *p) {
    struct ip_segment g;
    if (!segment_find(frame, size, &g) || !g.checksum || g.payload == g.end) return false;
    uint8_t flipped;
    size_t at = flip_random_bit(frame, g.payload, g.end, p, &flipped);
    size_t sum = get_u16(frame + g.checksum);
    if (g.udp && sum == 0) return true; /* sent without a checksum */
    unsigned shift = (at - g.start) % 2 ? 0 : 8;
    size_t old_word = (size_t)(frame[at] ^ flipped) << shift, new_word = (size_t)frame[at] << shift;
    sum = (~sum & 0xffff) + (~old_word & 0xffff) + new_word;
    sum = (sum & 0xffff) + (sum >> 16);
    sum = (sum & 0xffff) + (sum >> 16);
    sum = ~sum & 0xffff;
    if (g.udp && sum == 0) sum = 0xffff;
    frame[g.checksum] = (uint8_t)(sum >> 8);
    frame[g.checksum + 1] = (uint8_t)sum;
    return true;
}

bool flip_bit_break_checksum(uint8_t *frame, size_t size, struct prng *p) {
    struct ip_segment g;
    if (!segment_find(frame, size, &g) || g.start == g.end) return false;
    if (g.udp && (g.payload == g.end || get_u16(frame + g.checksum) == 0)) return false;
    uint8_t flipped;
    flip_random_bit(frame, g.payload < g.end ? g.payload : g.start, g.end, p, &flipped);
    return true;
}

/* Returns the Internet checksum (RFC 1071) of an even number of bytes. */
static uint16_t internet_checksum(const uint8_t *at, size_t size, uint32_t sum) {
    for (size_t i = 0; i < size; i += 2) sum += (uint32_t)at[i] << 8 | at[i + 1];
    while (sum >> 16) sum = (sum & 0xffff) + (sum >> 16);
    return htons((uint16_t)~sum);
}

/* Sends an RST to the endpoint `to` on behalf of its peer. Copies the addresses from the frame `like`. */
static void send_reset(struct net_switch *s, uint8_t from, uint8_t to, const uint8_t *like, struct tcphdr tcp) {
    uint8_t frame[RESET_FRAME_BYTES], *ip = frame + ETHERNET_HEADER_BYTES;
    memcpy(frame, like, RESET_FRAME_BYTES);
    const uint8_t header[] = {0x45, 0, 0, IP_HEADER_BYTES + sizeof tcp, 0, 0, 0, 0, 64, IPPROTO_TCP, 0, 0};
    memcpy(ip, header, sizeof header);
    uint16_t sum = internet_checksum(ip, IP_HEADER_BYTES, 0);
    memcpy(ip + 10, &sum, sizeof sum);
    tcp.doff = sizeof tcp / 4;
    tcp.check = 0;
    memcpy(ip + IP_HEADER_BYTES, &tcp, sizeof tcp);
    tcp.check = internet_checksum(frame + IP_ADDRESSES_OFFSET, 8 + sizeof tcp, IPPROTO_TCP + sizeof tcp);
    memcpy(ip + IP_HEADER_BYTES, &tcp, sizeof tcp);
    s->links[from][to].counters.offered++;
    inject_frame(s, to, bytes_of(frame, sizeof frame), (struct send_info){.from = from, .due_ns = s->now_ns});
}

static void reset_both_ends(struct net_switch *s, uint8_t from, uint8_t to, const uint8_t *frame, struct tcphdr seen) {
    uint8_t back[RESET_FRAME_BYTES];
    memcpy(back, frame + 6, 6); /* swap source and destination, for Ethernet and IPv4 */
    memcpy(back + 6, frame, 6);
    memcpy(back + 12, frame + 12, 2);
    memcpy(back + IP_ADDRESSES_OFFSET, frame + IP_ADDRESSES_OFFSET + 4, 4);
    memcpy(back + IP_ADDRESSES_OFFSET + 4, frame + IP_ADDRESSES_OFFSET, 4);
    send_reset(
        s, from, to, frame,
        (struct tcphdr){
            .source = seen.source, .dest = seen.dest, .seq = seen.seq, .ack_seq = seen.ack_seq, .rst = 1, .ack = 1});
    send_reset(s, to, from, back,
               (struct tcphdr){.source = seen.dest, .dest = seen.source, .seq = seen.ack_seq, .rst = 1});
}

/* Returns a hash that identifies the connection, the same in both directions. */
static uint64_t connection_hash(const uint8_t *frame, const struct tcphdr *tcp) {
    uint32_t address[2];
    memcpy(address, frame + IP_ADDRESSES_OFFSET, sizeof address);
    return hash_u64((uint64_t)address[0] << 16 | tcp->source) + hash_u64((uint64_t)address[1] << 16 | tcp->dest);
}

static bool read_tcp_header(struct bytes frame, struct tcphdr *tcp) {
    struct ip_segment g;
    if (!segment_find(frame.data, frame.size, &g) || !g.checksum || g.udp) return false;
    memcpy(tcp, frame.data + g.start, sizeof *tcp);
    return true;
}

void reset_note_opening(struct net_switch *s, struct bytes frame) {
    struct tcphdr tcp;
    if (read_tcp_header(frame, &tcp) && tcp.syn && !tcp.ack)
        *map64_put(&s->connections, connection_hash(frame.data, &tcp), NULL) = s->now_ns;
}

bool reset_if_old(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, uint64_t reset_ns) {
    struct tcphdr tcp;
    if (!read_tcp_header(frame, &tcp)) return false;
    reset_note_opening(s, frame);
    const uint64_t *began_ns = map64_get(&s->connections, connection_hash(frame.data, &tcp));
    if (tcp.rst || (began_ns && *began_ns >= reset_ns)) return false;
    reset_both_ends(s, from, to, frame.data, tcp);
    return true;
}
