/* A packet is a reply if it goes to a port from which its receiver has opened a flow to its sender. */
#include "nemesis/openers.h"

#include <netinet/ip.h>
#include <netinet/udp.h>

struct packet_ends {
    uint8_t protocol; /* 0 if the packet has no ports */
    uint16_t from_port, to_port;
    bool is_syn; /* without ACK */
};

static bool is_syn(uint8_t flags) {
    return (flags & (TH_SYN | TH_ACK)) == TH_SYN;
}

static struct packet_ends ends_of(struct wire_packet p) {
    const struct segment *s = p.segment;
    if (s) return (struct packet_ends){IPPROTO_TCP, s->from_port, s->to_port, is_syn(s->flags)};

    struct iphdr ip = {};
    struct tcphdr tcp = {}; /* UDP has its ports in the same place */
    if (p.ipv4.size >= sizeof ip) memcpy(&ip, p.ipv4.data, sizeof ip);
    size_t at = (size_t)ip.ihl * 4, size = ip.protocol == IPPROTO_TCP ? sizeof tcp : sizeof(struct udphdr);
    bool has_ports = (ip.protocol == IPPROTO_TCP || ip.protocol == IPPROTO_UDP) && !(ntohs(ip.frag_off) & IP_OFFMASK);
    if (!has_ports || at + size > p.ipv4.size) return (struct packet_ends){};
    memcpy(&tcp, p.ipv4.data + at, size);
    return (struct packet_ends){ip.protocol, ntohs(tcp.th_sport), ntohs(tcp.th_dport), is_syn(tcp.th_flags)};
}

static uint64_t flow_key(uint8_t protocol, uint8_t opener, uint16_t port, uint8_t peer) {
    return (uint64_t)protocol << 32 | (uint64_t)opener << 24 | (uint64_t)port << 8 | peer;
}

void openers_note_arrival(struct openers *o, uint8_t from, uint8_t to, struct wire_packet p, uint64_t now_ns) {
    struct packet_ends ends = ends_of(p);
    if (!ends.is_syn && ends.protocol != IPPROTO_UDP) return;

    uint64_t *reverse_ends_ns = map64_get(&o->flows, flow_key(ends.protocol, to, ends.to_port, from));
    if (reverse_ends_ns && ends.is_syn) *reverse_ends_ns = 0; /* the port has passed from a client to a server */
    uint64_t *ends_ns = reverse_ends_ns && *reverse_ends_ns > now_ns
                            ? reverse_ends_ns
                            : map64_put(&o->flows, flow_key(ends.protocol, from, ends.from_port, to), nullptr);
    *ends_ns = ends.is_syn ? UINT64_MAX : now_ns + UDP_FLOW_IDLE_NS;
}

bool is_from_opener(const struct openers *o, uint8_t from, uint8_t to, struct wire_packet p, uint64_t now_ns) {
    struct packet_ends ends = ends_of(p);
    const uint64_t *reverse_ends_ns = map64_get(&o->flows, flow_key(ends.protocol, to, ends.to_port, from));
    return ends.is_syn || (ends.protocol && !(reverse_ends_ns && *reverse_ends_ns > now_ns));
}

void openers_free(struct openers *o) {
    map64_free(&o->flows);
}
