/* Assigns slots to twins, and routes messages to the copies of a node; see the header. */
#include "nemesis/twins.h"

#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>

#include "base/cluster/members.h"

#define GOLDEN_RATIO_PPM 618034u

bool twins_have_room(const struct twins *t, uint32_t nodes) {
    return t->first + mask_count(twins_originals(t) | nodes) <= t->end;
}

uint8_t twins_assign(struct twins *t, uint8_t node) {
    assert(node < t->first && twins_have_room(t, 1u << node));
    if (twins_is_faulty(t, node)) return t->partner[node];
    uint8_t slot = (uint8_t)(t->first + mask_count(twins_originals(t)));
    t->faulty |= 1u << node | 1u << slot;
    t->partner[slot] = node;
    return t->partner[node] = slot;
}

/* Multiples of the golden ratio spread evenly, so even a few consecutive numbers split nearly as the fraction says. */
static bool is_among(uint32_t number, uint32_t fraction_ppm) {
    return (number + UINT64_C(1)) * GOLDEN_RATIO_PPM % PPM < fraction_ppm;
}

static bool reaches_client(const struct twins *t, uint8_t copy, uint32_t client) {
    if (!twins_is_faulty(t, copy)) return true;
    const struct twin_condition *route = &t->routes[twins_identity(t, copy)];
    return route->clients_both || twins_is_twin(t, copy) == is_among(client, route->clients_ppm);
}

/* Originals talk to originals, and twins to twins. If one node is among the `peers` of the other, that is crossed. For
 * example, twins of n1 and n2 with the peer n3 give the sides {n1, n2, n4} and {twin of n1, twin of n2, n3}. */
static bool are_linked(const struct twins *t, uint8_t a, uint8_t b, uint32_t client) {
    if (a >= t->end || b >= t->end) return reaches_client(t, a < b ? a : b, client);
    uint8_t x = twins_identity(t, a), y = twins_identity(t, b);
    if (x == y) return a == b;
    if (t->routes[x].ignores >> y & 1) return false; /* `a` is the sender */
    if ((t->routes[x].both >> y | t->routes[y].both >> x) & 1) return true;
    bool is_crossed = (t->routes[x].peers >> y | t->routes[y].peers >> x) & 1;
    return is_crossed == (twins_is_twin(t, a) != twins_is_twin(t, b));
}

uint32_t twins_receivers(const struct twins *t, uint8_t from, uint8_t to, uint32_t client) {
    uint32_t receivers = (uint32_t)are_linked(t, from, to, client) << to;
    if (twins_is_faulty(t, to) && are_linked(t, from, t->partner[to], client)) receivers |= 1u << t->partner[to];
    return receivers;
}

static uint64_t connection_key(uint8_t peer, uint16_t peer_port, uint8_t identity, uint16_t port) {
    return (uint64_t)peer << 40 | (uint64_t)identity << 32 | (uint64_t)peer_port << 16 | port;
}

/* The network does not know which client has a connection, so the port stands for it. But a client whose connection a
 * copy has reset comes back from another port. If that could change its side, all clients that keep a connection open
 * would end up at the original while the twin boots. So a new connection inherits the number of one that was reset.
 *
 * For each endpoint and identity, `connections` has the numbers by port, and a stack of those that are free. */
enum client_key { NUMBER = 1, WAS_RESET, FREE_COUNT, FREE_NUMBER };

static uint64_t *client_entry(struct map64 *connections, uint64_t link, enum client_key kind, uint64_t index) {
    return map64_put(connections, (uint64_t)kind << 56 | link | (uint32_t)index, nullptr);
}

static uint32_t client_number(const struct twins *t, struct map64 *connections, struct twin_segment s) {
    bool from_client = s.from >= t->end;
    uint8_t client = from_client ? s.from : s.to, copy = from_client ? s.to : s.from;
    uint16_t port = from_client ? s.from_port : s.to_port;
    if (client < t->end || !twins_is_faulty(t, copy)) return 0;

    uint64_t link = connection_key(client, 0, twins_identity(t, copy), 0);
    uint64_t number = *client_entry(connections, link, NUMBER, port);
    uint64_t free_count = *client_entry(connections, link, FREE_COUNT, 0);
    if (!number) {
        bool inherits = from_client && (s.flags & (TH_SYN | TH_ACK)) == TH_SYN && free_count;
        number = inherits ? *client_entry(connections, link, FREE_NUMBER, --free_count) : port;
        *client_entry(connections, link, NUMBER, port) = number;
    }
    if (!from_client && s.flags & TH_RST && (*client_entry(connections, link, WAS_RESET, port))++ == 0)
        *client_entry(connections, link, FREE_NUMBER, free_count++) = number;
    *client_entry(connections, link, FREE_COUNT, 0) = free_count;
    return (uint32_t)number;
}

/* A peer that reaches both copies answers the one that last used the connection. Its new connections go to either. */
uint8_t twins_route_segment(const struct twins *t, struct map64 *connections, struct twin_segment s) {
    uint32_t receivers = twins_receivers(t, s.from, s.to, client_number(t, connections, s));
    if (!receivers) return NODE_NONE;

    uint8_t to = (uint8_t)__builtin_ctz(receivers); /* of two, the original */
    if (mask_count(receivers) == 2) {
        const uint64_t *known = map64_get(connections, connection_key(s.from, s.from_port, to, s.to_port));
        to = known ? (uint8_t)*known : is_among(s.from_port, PPM / 2) ? t->partner[to] : to;
    }
    if (twins_is_faulty(t, s.from))
        *map64_put(connections, connection_key(to, s.to_port, twins_identity(t, s.from), s.from_port), nullptr) =
            s.from;
    return to;
}

/* Without a port, as in a later fragment, the client is unknown. Such a packet passes between it and both copies, and
 * is useless to a receiver that lacks the first fragment. */
uint32_t twins_route_datagram(const struct twins *t, uint8_t from, uint8_t to, struct bytes packet) {
    struct iphdr ip;
    struct udphdr udp;
    if (from < t->end && to < t->end) return twins_receivers(t, from, to, 0);

    memcpy(&ip, packet.data, sizeof ip);
    if (ip.protocol != IPPROTO_UDP || ntohs(ip.frag_off) & IP_OFFMASK || packet.size < ip.ihl * 4u + sizeof udp)
        return 1u << to | (twins_is_faulty(t, to) ? 1u << t->partner[to] : 0);
    memcpy(&udp, packet.data + ip.ihl * 4u, sizeof udp);
    return twins_receivers(t, from, to, ntohs(from >= t->end ? udp.source : udp.dest));
}
