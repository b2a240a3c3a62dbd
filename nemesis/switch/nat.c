/*
 * Translates the addresses of routes; see the header.
 *
 * A flow is a TCP connection, or the datagrams between two ports. It has two tuples of addresses and ports: the one
 * that the client asked for, and the real one on the link. They differ in three ways:
 *
 * 1. The route's address and port become those of the chosen node.
 * 2. If the client has chosen itself, the route's address becomes the source. Linux would drop a packet from its own
 *    address, and the reply has to come back here.
 * 3. If another flow has that real tuple, the source port changes. For example, Linux may use the port 40000 both for a
 *    connection to a route and for a direct one to the chosen node. This is why direct flows are tracked, too.
 */
#include "nemesis/switch/nat.h"

#include <netinet/ip.h>
#include <netinet/ip_icmp.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <stdlib.h>

#include "nemesis/switch/checksum.h"

#define NAT_STREAM 0xd600u                /* of random numbers */
#define FLOW_IDLE_NS (30 * NS_PER_S)      /* Linux forgets a flow of UDP after this time; we, a closed one of TCP too */
#define SPARE_PORT_FIRST 61000u           /* Linux's ephemeral ports end before it */
#define QUOTED_BYTES 8u                   /* what an ICMP error has of a packet, after its IP header */
#define ICMP_BYTES sizeof(struct icmphdr) /* before that */

struct tuple {
    uint32_t from, to;           /* each is an s_addr */
    uint16_t from_port, to_port; /* in network byte order, too */
    uint32_t protocol;
};

struct flow {
    struct tuple asked, real;
    const struct service_route *route; /* NULL for a direct flow */
    uint8_t client, node;              /* a direct flow has no node */
    bool is_closed;                    /* a FIN or a reset has passed */
    uint32_t first_sequence;           /* of its SYN */
    uint64_t used_ns;
};

struct nat {
    const struct host_names *names;
    struct prng random;
    struct flow *flows; /* a new flow takes the place of the one with the same `asked` */
    size_t count, capacity;
    struct map64 by_asked, by_real; /* indexes, by the hash of the tuple */
    struct map64 fragments;         /* the new addresses of the fragments that have no ports; see fragment_key */
    uint32_t spare_ports_used;
};

struct headers { /* of a packet */
    struct iphdr ip;
    struct tuple tuple;
    uint8_t *payload;
    size_t payload_size;
    uint8_t tcp_flags;
    uint32_t tcp_sequence;
    bool has_ports;
};

struct nat *nat_new(const struct host_names *names, uint64_t seed) {
    if (!has_routes(names)) return nullptr;
    struct nat *n = xcalloc(1, sizeof *n);
    n->names = names;
    prng_seed(&n->random, seed, NAT_STREAM);
    return n;
}

void nat_free(struct nat *n) {
    if (!n) return;
    map64_free(&n->by_asked);
    map64_free(&n->by_real);
    map64_free(&n->fragments);
    free(n->flows);
    free(n);
}

struct prng *nat_random(struct nat *n) {
    return &n->random;
}

static bool is_later_fragment(const struct iphdr *ip) {
    return ntohs(ip->frag_off) & IP_OFFMASK;
}

static bool read_headers(struct ip_packet p, struct headers *h) {
    *h = (struct headers){};
    if (p.size < sizeof h->ip) return false;
    memcpy(&h->ip, p.data, sizeof h->ip);
    size_t header_size = h->ip.ihl * 4u;
    if (header_size < sizeof h->ip || header_size > p.size) return false;
    h->payload = p.data + header_size;
    h->payload_size = p.size - header_size;
    h->tuple = (struct tuple){h->ip.saddr, h->ip.daddr, .protocol = h->ip.protocol};

    h->has_ports = (h->ip.protocol == IPPROTO_TCP || h->ip.protocol == IPPROTO_UDP) && !is_later_fragment(&h->ip) &&
                   h->payload_size >= QUOTED_BYTES;
    if (!h->has_ports) return true;
    memcpy(&h->tuple.from_port, h->payload, sizeof(uint16_t));
    memcpy(&h->tuple.to_port, h->payload + sizeof(uint16_t), sizeof(uint16_t));
    if (h->ip.protocol != IPPROTO_TCP || h->payload_size < sizeof(struct tcphdr)) return true;
    h->tcp_flags = h->payload[offsetof(struct tcphdr, th_flags)];
    memcpy(&h->tcp_sequence, h->payload + offsetof(struct tcphdr, th_seq), sizeof h->tcp_sequence);
    return true;
}

static void set_addresses(struct ip_packet p, const struct headers *h, uint32_t from, uint32_t to) {
    memcpy(p.data + offsetof(struct iphdr, saddr), &from, sizeof from);
    memcpy(p.data + offsetof(struct iphdr, daddr), &to, sizeof to);
    checksum_renew(p.data, h->ip.ihl * 4u, offsetof(struct iphdr, check), 0);
}

static void set_tuple(struct ip_packet p, const struct headers *h, struct tuple t) {
    set_addresses(p, h, t.from, t.to);
    memcpy(h->payload, &t.from_port, sizeof(uint16_t));
    memcpy(h->payload + sizeof(uint16_t), &t.to_port, sizeof(uint16_t));

    bool is_udp = t.protocol == IPPROTO_UDP;
    size_t at = is_udp ? offsetof(struct udphdr, check) : offsetof(struct tcphdr, check);
    if (at + sizeof(uint16_t) <= h->payload_size) checksum_adjust(h->payload + at, is_udp, &h->tuple, &t, sizeof t);
}

static uint64_t key_of(struct tuple t) {
    return hash_bytes(bytes_of(&t, sizeof t), 0);
}

static uint64_t fragment_key(const struct iphdr *ip) {
    return key_of((struct tuple){ip->saddr, ip->daddr, ip->id, 0, ip->protocol});
}

static struct tuple reversed(struct tuple t) {
    return (struct tuple){t.to, t.from, t.to_port, t.from_port, t.protocol};
}

static struct flow *flow_asked(const struct nat *n, struct tuple t) {
    const uint64_t *i = map64_get(&n->by_asked, key_of(t));
    return i ? &n->flows[*i] : nullptr;
}

static struct flow *flow_on_link(const struct nat *n, struct tuple t) {
    const uint64_t *i = map64_get(&n->by_real, key_of(t));
    return i && key_of(n->flows[*i].real) == key_of(t) ? &n->flows[*i] : nullptr;
}

static bool is_over(const struct flow *f, uint64_t now_ns) {
    return (f->is_closed || f->asked.protocol == IPPROTO_UDP) && now_ns > f->used_ns + FLOW_IDLE_NS;
}

/* A flow that is over gives up its tuple. */
static bool is_taken(struct nat *n, struct tuple real, const struct flow *replaced, uint64_t now_ns) {
    struct flow *other = flow_on_link(n, real);
    if (!other || other == replaced) return false;
    if (!is_over(other, now_ns)) return true;
    other->real = other->asked;
    return false;
}

/* Rule 3. If all spare ports are taken, the last flow to be tried loses its own. */
static void avoid_other_flows(struct nat *n, struct flow *f, const struct flow *replaced, uint64_t now_ns) {
    const uint32_t spare_ports = UINT16_MAX + 1 - SPARE_PORT_FIRST;
    for (uint32_t tries = 0; tries < spare_ports; tries++) {
        if (!is_taken(n, f->real, replaced, now_ns) && !is_taken(n, reversed(f->real), replaced, now_ns)) return;
        f->real.from_port = htons((uint16_t)(SPARE_PORT_FIRST + n->spare_ports_used++ % spare_ports));
    }
}

/* Returns NULL if the packet goes to a route at which no node serves. */
static struct flow *open_flow(struct nat *n, uint8_t from, const struct headers *h, uint64_t now_ns) {
    struct flow f = {h->tuple, h->tuple, route_at(n->names, h->tuple.to), from, .first_sequence = h->tcp_sequence};
    if (f.route) {
        struct route_choice to = route_choose(n->names, f.route, h->ip.protocol, ntohs(f.asked.to_port), &n->random);
        if (to.node == NODE_NONE) return nullptr;
        f.node = to.node;
        f.real.to = host_names_address(n->names, to.node, 0);
        f.real.to_port = htons(to.port);
        if (to.node == from) f.real.from = f.asked.to;
    }

    struct flow *place = flow_asked(n, f.asked);
    avoid_other_flows(n, &f, place, now_ns);
    if (!place) {
        ARRAY_ROOM(n->flows, n->count, n->capacity);
        place = &n->flows[n->count++];
    }
    *place = f;
    *map64_put(&n->by_asked, key_of(f.asked), nullptr) = (uint64_t)(place - n->flows);
    *map64_put(&n->by_real, key_of(f.real), nullptr) = (uint64_t)(place - n->flows);
    return place;
}

static bool is_opening(const struct headers *h) {
    return (h->tcp_flags & (TH_SYN | TH_ACK)) == TH_SYN;
}

/* A repeated SYN stays with its node. kube-proxy ends the flows of UDP to a node that no longer serves. */
static bool continues_flow(const struct nat *n, const struct flow *f, const struct headers *h, uint64_t now_ns) {
    if (h->ip.protocol == IPPROTO_TCP) return !is_opening(h) || h->tcp_sequence == f->first_sequence;
    return !is_over(f, now_ns) && (!f->route || (route_serving(n->names, f->route) >> f->node & 1 &&
                                                 f->real.to == host_names_address(n->names, f->node, 0)));
}

static void note_use(struct flow *f, const struct headers *h, uint64_t now_ns) {
    f->used_ns = now_ns;
    f->is_closed |= (h->tcp_flags & (TH_FIN | TH_RST)) != 0;
}

/* Returns the flow of the request that an ICMP error quotes, or NULL. */
static struct flow *flow_of_error(const struct nat *n, const struct headers *h, struct ip_packet *quoted,
                                  struct headers *inner) {
    if (h->ip.protocol != IPPROTO_ICMP || h->payload_size <= ICMP_BYTES || h->payload[0] != ICMP_DEST_UNREACH)
        return nullptr;
    *quoted = (struct ip_packet){h->payload + ICMP_BYTES, h->payload_size - ICMP_BYTES};
    return read_headers(*quoted, inner) && inner->has_ports ? flow_on_link(n, inner->tuple) : nullptr;
}

/* The later fragments of a datagram follow the first. A value is the flow's index, and whether they are a reply. */
static void note_first_fragment(struct nat *n, const struct headers *h, const struct flow *f, bool is_reply) {
    if (ntohs(h->ip.frag_off) & IP_MF)
        *map64_put(&n->fragments, fragment_key(&h->ip), nullptr) = (uint64_t)(f - n->flows) << 1 | is_reply;
}

static struct flow *flow_of_fragment(const struct nat *n, const struct headers *h, bool *is_reply) {
    const uint64_t *value = is_later_fragment(&h->ip) ? map64_get(&n->fragments, fragment_key(&h->ip)) : nullptr;
    *is_reply = value && *value & 1;
    return value ? &n->flows[*value >> 1] : nullptr;
}

/* Returns the flow of a packet that leaves an endpoint, or NULL. */
static struct flow *track(struct nat *n, uint8_t from, const struct headers *h, uint64_t now_ns, bool *is_reply) {
    if (!h->has_ports) {
        struct flow *f = flow_of_error(n, h, &(struct ip_packet){}, &(struct headers){});
        *is_reply = true;
        return f ? f : flow_of_fragment(n, h, is_reply);
    }

    struct flow *f = is_opening(h) ? nullptr : flow_on_link(n, reversed(h->tuple));
    *is_reply = f && !(h->ip.protocol == IPPROTO_UDP && is_over(f, now_ns));
    if (!*is_reply) f = flow_asked(n, h->tuple);
    if (!*is_reply && !(f && continues_flow(n, f, h, now_ns)))
        f = h->ip.protocol == IPPROTO_UDP || is_opening(h) ? open_flow(n, from, h, now_ns) : nullptr;
    if (!f) return nullptr;
    note_use(f, h, now_ns);
    note_first_fragment(n, h, f, *is_reply);
    return f;
}

enum nat_verdict nat_on_departure(struct nat *n, uint8_t from, struct ip_packet p, uint64_t now_ns, uint8_t *to) {
    struct headers h;
    bool is_reply;
    if (!read_headers(p, &h)) return NAT_UNROUTED;
    const struct flow *f = track(n, from, &h, now_ns, &is_reply);
    if (!f)
        return h.has_ports && !(h.tcp_flags & TH_RST) && route_at(n->names, h.tuple.to) ? NAT_REFUSED : NAT_UNROUTED;

    if (!is_reply && h.has_ports) set_tuple(p, &h, f->real);
    if (!is_reply && !h.has_ports) set_addresses(p, &h, f->real.from, f->real.to);
    if (!f->route) return NAT_UNROUTED;
    *to = is_reply ? f->client : f->node;
    return NAT_ROUTED;
}

void nat_on_arrival(struct nat *n, struct ip_packet p) {
    struct headers h, inner;
    struct ip_packet quoted;
    const struct flow *f;
    bool is_reply;
    if (!read_headers(p, &h)) return;
    if (h.has_ports) {
        f = is_opening(&h) ? nullptr : flow_on_link(n, reversed(h.tuple));
        if (f) set_tuple(p, &h, reversed(f->asked));
    } else if ((f = flow_of_error(n, &h, &quoted, &inner))) {
        set_tuple(quoted, &inner, f->asked);
        checksum_renew(h.payload, h.payload_size, offsetof(struct icmphdr, checksum), 0);
        set_addresses(p, &h, f->asked.to, f->asked.from);
    } else if ((f = flow_of_fragment(n, &h, &is_reply)) && is_reply) {
        set_addresses(p, &h, f->asked.to, f->asked.from);
    }
}

size_t nat_refuse(struct ip_packet p) {
    struct headers h;
    bool is_read = read_headers(p, &h);
    assert(is_read && h.has_ports);
    size_t quoted_size = h.ip.ihl * 4u + QUOTED_BYTES, size = sizeof h.ip + ICMP_BYTES + quoted_size;
    assert(size <= NAT_REFUSAL_BYTES_MAX);

    uint8_t *message = p.data + sizeof h.ip;
    memmove(message + ICMP_BYTES, p.data, quoted_size);
    memcpy(message, &(struct icmphdr){ICMP_DEST_UNREACH, ICMP_PORT_UNREACH}, ICMP_BYTES);
    checksum_renew(message, ICMP_BYTES + quoted_size, offsetof(struct icmphdr, checksum), 0);

    struct iphdr ip = {.ihl = sizeof ip / 4,
                       .version = IPVERSION,
                       .tot_len = htons((uint16_t)size),
                       .id = h.ip.id,
                       .ttl = IPDEFTTL,
                       .protocol = IPPROTO_ICMP,
                       .saddr = h.ip.daddr,
                       .daddr = h.ip.saddr};
    memcpy(p.data, &ip, sizeof ip);
    checksum_renew(p.data, sizeof ip, offsetof(struct iphdr, check), 0);
    return size;
}
