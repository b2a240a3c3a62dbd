/*
 * Tampers with the TCP and UDP in frames: flips bits, forges frames, and resets connections.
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
#include <netinet/ip_icmp.h>
#include <netinet/tcp.h>

#include "nemesis/switch/checksum.h"
#include "nemesis/switch/internal.h"

#define IP_HEADER_BYTES 20u
#define FORGED_PAYLOAD_OFFSET (ETHERNET_HEADER_BYTES + IP_HEADER_BYTES)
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
    uint8_t before[2] = {}, after[2] = {}; /* the other byte of the word cancels out */
    before[(at - g.start) % 2] = frame[at] ^ flipped;
    after[(at - g.start) % 2] = frame[at];
    checksum_adjust(frame + g.checksum, g.udp, before, after, sizeof before);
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

bool read_segment(struct bytes frame, struct segment *out) {
    struct ip_segment g;
    struct tcphdr tcp;
    if (!segment_find(frame.data, frame.size, &g) || !g.checksum || g.udp) return false;
    memcpy(&tcp, frame.data + g.start, sizeof tcp);
    *out = (struct segment){.from_port = ntohs(tcp.source),
                            .to_port = ntohs(tcp.dest),
                            .flags = tcp.th_flags,
                            .sequence = ntohl(tcp.seq),
                            .acknowledged = ntohl(tcp.ack_seq),
                            .data = bytes_of(frame.data + g.payload, g.end - g.payload)};
    return true;
}

/* Copies a source and a destination of `size` bytes each. */
static void copy_pair(uint8_t *out, const uint8_t *pair, size_t size, bool swaps) {
    memcpy(out + (swaps ? size : 0), pair, size);
    memcpy(out + (swaps ? 0 : size), pair + size, size);
}

/* Writes the headers of Ethernet and IPv4 for a payload of this size, and returns the whole frame. */
static struct bytes forge_headers(uint8_t *out, struct bytes seen, bool is_reply, uint8_t protocol, size_t size) {
    size_t total = IP_HEADER_BYTES + size;
    const uint8_t fixed[] = {0x08, 0x00,     0x45, 0, (uint8_t)(total >> 8), (uint8_t)total, 0, 0, 0, 0,
                             64,   protocol, 0,    0};
    assert(ETHERNET_HEADER_BYTES + total <= FRAME_BYTES_MAX);
    copy_pair(out, seen.data, 6, is_reply);
    memcpy(out + 12, fixed, sizeof fixed);
    copy_pair(out + IP_ADDRESSES_OFFSET, seen.data + IP_ADDRESSES_OFFSET, 4, is_reply);
    checksum_renew(out + ETHERNET_HEADER_BYTES, IP_HEADER_BYTES, offsetof(struct iphdr, check), 0);
    return bytes_of(out, ETHERNET_HEADER_BYTES + total);
}

static size_t ip_header_bytes(struct bytes frame) {
    return (size_t)(frame.data[ETHERNET_HEADER_BYTES] & 15u) * 4;
}

struct bytes forge_segment(uint8_t *out, struct bytes seen, bool is_reply, struct forged_segment forged) {
    struct tcphdr tcp = {.th_seq = htonl(forged.sequence),
                         .th_ack = htonl(forged.acknowledged),
                         .th_off = sizeof tcp / 4,
                         .th_flags = forged.flags,
                         .th_win = UINT16_MAX};
    size_t size = sizeof tcp + forged.data.size;
    struct bytes frame = forge_headers(out, seen, is_reply, IPPROTO_TCP, size);

    uint8_t *at = memcpy(out + FORGED_PAYLOAD_OFFSET, &tcp, sizeof tcp);
    copy_pair(at, seen.data + ETHERNET_HEADER_BYTES + ip_header_bytes(seen), 2, is_reply);
    if (forged.data.size) memcpy(at + sizeof tcp, forged.data.data, forged.data.size);
    checksum_renew(out + IP_ADDRESSES_OFFSET, 8 + size, 8 + offsetof(struct tcphdr, th_sum),
                   htons((uint16_t)(IPPROTO_TCP + size))); /* with the addresses, this makes the pseudo-header */
    return frame;
}

/* The message quotes the packet's IP header and the next eight bytes (RFC 792). */
struct bytes forge_unreachable(uint8_t *out, struct bytes seen) {
    struct icmphdr icmp = {ICMP_DEST_UNREACH, ICMP_HOST_UNREACH};
    size_t quoted = ip_header_bytes(seen) + 8;
    uint8_t *at = memcpy(out + FORGED_PAYLOAD_OFFSET, &icmp, sizeof icmp);
    memcpy(at + sizeof icmp, seen.data + ETHERNET_HEADER_BYTES, quoted);
    checksum_renew(at, sizeof icmp + quoted, offsetof(struct icmphdr, checksum), 0);
    return forge_headers(out, seen, true, IPPROTO_ICMP, sizeof icmp + quoted);
}

static void send_reset(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame) {
    s->links[from][to].counters.offered++;
    inject_frame(s, to, frame, (struct send_info){.from = from, .due_ns = s->now_ns});
}

/* Returns a hash that identifies the connection, the same in both directions. */
static uint64_t connection_hash(const uint8_t *frame, const struct segment *tcp) {
    uint32_t address[2];
    memcpy(address, frame + IP_ADDRESSES_OFFSET, sizeof address);
    return hash_u64((uint64_t)address[0] << 16 | tcp->from_port) + hash_u64((uint64_t)address[1] << 16 | tcp->to_port);
}

void reset_note_opening(struct net_switch *s, struct bytes frame) {
    struct segment tcp;
    if (read_segment(frame, &tcp) && (tcp.flags & (TH_SYN | TH_ACK)) == TH_SYN)
        *map64_put(&s->connections, connection_hash(frame.data, &tcp), nullptr) = s->now_ns;
}

bool reset_if_old(struct net_switch *s, uint8_t from, uint8_t to, struct bytes frame, uint64_t reset_ns) {
    struct segment tcp;
    if (!read_segment(frame, &tcp)) return false;
    reset_note_opening(s, frame);
    const uint64_t *began_ns = map64_get(&s->connections, connection_hash(frame.data, &tcp));
    if (tcp.flags & TH_RST || (began_ns && *began_ns >= reset_ns)) return false;

    uint8_t out[FRAME_BYTES_MAX];
    struct forged_segment onward = {TH_RST | TH_ACK, tcp.sequence, tcp.acknowledged},
                          reply = {TH_RST, tcp.acknowledged};
    send_reset(s, from, to, forge_segment(out, frame, false, onward));
    send_reset(s, to, from, forge_segment(out, frame, true, reply));
    return true;
}
