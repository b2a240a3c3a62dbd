/*
 * What TCP and UDP share: the events of the simulated network, addresses and routes, and the display of packets.
 *
 * Linux judges each address, in the network namespace of its host. The trace and the captures show a packet once when
 * it is sent, and once when it arrives.
 */
#include <errno.h>
#include <netinet/ip.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "harness/kernel/network/internal.h"
#include "nemesis/active.h"
#include "nemesis/capture.h"

#define SOURCE_BITS 2
#define SOURCE_MASK ((1u << SOURCE_BITS) - 1)

#define EPHEMERAL_FIRST 40000u /* within Linux's default range, which ends at 60999 */
#define LOOPBACK_FIRST_OCTET 127

#define PAYLOAD_SHOWN_BYTES 80u

struct net *net_new(const struct kernel_options *o, struct error *e) {
    int epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (epoll_fd < 0) {
        error_set(e, "cannot open an epoll descriptor: %s", strerror(errno));
        return nullptr;
    }
    struct net *net = xcalloc(1, sizeof *net);
    net->epoll_fd = epoll_fd;
    net->nat = nat_new(o->names, o->seed);
    for (uint32_t i = 0; i < o->hosts; i++) net->addresses[i] = host_names_address(o->names, i, 0);
    return net;
}

void net_free(struct net *net) {
    if (!net) return;
    for (size_t id = 0; id < net->sockets_count; id++) {
        struct socket *s = net->sockets[id];
        tcp_free(&s->tcp);
        listener_drop_waiting(s);
        if (s->our_fd >= 0) close(s->our_fd);
        if (s->shadow >= 0) close(s->shadow);
        free(s->options);
        free(s);
    }
    for (size_t i = 0; i < net->travelling_count; i++) free(net->travelling[i]);
    udp_free(net);
    nat_free(net->nat);
    close(net->epoll_fd);
    map64_free(&net->ids);
    map64_free(&net->connections);
    map64_free(&net->twin_connections);
    map64_free(&net->port_owners);
    map64_free(&net->valid_options);
    free(net->awaiting);
    free(net->looped);
    free(net->travelling);
    free(net->free_places);
    free(net->sockets);
    free(net->bound);
    free(net->ready);
    free(net);
}

uint8_t kernel_find_host(const struct kernel *k, uint32_t address) {
    uint8_t i = 0;
    while (i < k->options.hosts && !host_names_has_address(k->options.names, i, address)) i++;
    return i < k->options.hosts ? i : HOST_NONE;
}

bool net_is_reachable(const struct kernel *k, uint8_t host) {
    return host != HOST_NONE && !k->net->without_power[host];
}

void net_schedule(struct kernel *k, uint64_t time_ns, enum net_source source, uint64_t id) {
    event_add(k, time_ns, EVENT_PACKET, id << SOURCE_BITS | source);
}

void net_send(struct kernel *k, uint64_t arrival_ns, enum net_source source, void *packet) {
    struct net *net = k->net;
    if (!net->free_count) ARRAY_ROOM(net->travelling, net->travelling_count, net->travelling_capacity);
    size_t place = net->free_count ? net->free_places[--net->free_count] : net->travelling_count++;
    net->travelling[place] = packet;
    net_schedule(k, arrival_ns, source, place);
}

static bool has_moved_away(const struct kernel *k, const struct packet *p) {
    return host_names_moves(k->options.names) &&
           kernel_find_host(k, p->destination.ip.s6_addr32[3]) != k->network.identity[p->to];
}

static void on_arrival(struct kernel *k, enum net_source source, size_t place) {
    struct net *net = k->net;
    void *packet = net->travelling[place];
    net->travelling[place] = nullptr;
    ARRAY_ROOM(net->free_places, net->free_count, net->free_capacity);
    net->free_places[net->free_count++] = place;
    if (source != NET_SEGMENT)
        udp_on_arrival(k, packet);
    else if (!has_moved_away(k, packet))
        packets_on_arrival(k, packet);
    free(packet);
}

bool network_on_event(struct kernel *k, uint64_t payload) {
    enum net_source source = payload & SOURCE_MASK;
    k->net->has_woken = source == NET_DATAGRAM;
    if (source == NET_SOCKET && k->net->sockets[payload >> SOURCE_BITS]->joined)
        stream_tend_joined(k->net->sockets[payload >> SOURCE_BITS]);
    else if (source == NET_SOCKET)
        packets_on_timer(k->net->sockets[payload >> SOURCE_BITS]);
    else
        on_arrival(k, source, payload >> SOURCE_BITS);
    return k->net->has_woken;
}

void net_watch(struct kernel *k, int operation, int fd, uint32_t events, enum net_source source, uint64_t id) {
    k->net->has_watched = true;
    struct epoll_event event = {.events = events, .data.u64 = id << SOURCE_BITS | source};
    epoll_ctl(k->net->epoll_fd, operation, fd, &event);
}

/* Returns the number of ready descriptors, all of which are then in net->ready. */
static size_t find_ready(struct net *net) {
    for (size_t count = 0;;) {
        ARRAY_ROOM(net->ready, count, net->ready_capacity);
        int found = epoll_wait(net->epoll_fd, net->ready, (int)net->ready_capacity, 0);
        if (found < 0 && errno == EINTR) continue;
        count = found < 0 ? 0 : (size_t)found;
        if (count < net->ready_capacity) return count;
    }
}

static int compare_by_id(const void *a, const void *b) {
    const struct epoll_event *x = a, *y = b;
    return (x->data.u64 > y->data.u64) - (x->data.u64 < y->data.u64);
}

/* Handles sockets in the order of their creation, because epoll's order may differ between runs. */
bool network_read_sockets(struct kernel *k) {
    struct net *net = k->net;
    size_t count = net->has_watched ? find_ready(net) : 0;
    net->has_woken = false;
    if (count > 1) qsort(net->ready, count, sizeof *net->ready, compare_by_id);
    for (size_t i = 0; i < count; i++) {
        uint64_t payload = net->ready[i].data.u64, id = payload >> SOURCE_BITS;
        if ((payload & SOURCE_MASK) == NET_TAP)
            udp_read_tap(k, (uint8_t)id, nullptr);
        else
            stream_on_ready(net->sockets[id], net->ready[i].events);
    }
    streams_check_readers(k);
    return net->has_woken;
}

static void forget_connections(struct kernel *k, uint8_t host) {
    for (size_t id = 0; id < k->net->sockets_count; id++) {
        struct socket *s = k->net->sockets[id];
        if (s->host != host) continue;
        s->state = SOCKET_ENDED;
        socket_detach(s);
        tcp_abort(&s->tcp, 0);
        tcp_free(&s->tcp);
    }
}

/* What is on the wire still arrives. */
void kernel_set_power(struct kernel *k, uint8_t host, bool on) {
    k->net->without_power[host] = !on;
    if (!on) forget_connections(k, host);
}

struct address address_of_ipv4(uint32_t s_addr, uint16_t port) {
    return (struct address){{.s6_addr32 = {0, 0, htonl(0xffff), s_addr}}, port};
}

static struct address address_from_raw(const struct raw_address *a) {
    if (a->any.sa_family == AF_INET6) return (struct address){a->v6.sin6_addr, ntohs(a->v6.sin6_port)};
    return address_of_ipv4(a->v4.sin_addr.s_addr, ntohs(a->v4.sin_port));
}

struct raw_address address_to_raw(struct address a, int family) {
    struct raw_address raw = {.storage = {}, .size = family == AF_INET ? sizeof raw.v4 : sizeof raw.v6};
    if (family == AF_INET)
        raw.v4 = (struct sockaddr_in){AF_INET, htons(a.port), {a.ip.s6_addr32[3]}};
    else
        raw.v6 = (struct sockaddr_in6){AF_INET6, htons(a.port), .sin6_addr = a.ip};
    return raw;
}

struct address address_of_socket(int fd) {
    struct raw_address raw = {.storage = {}, .size = sizeof raw.storage};
    getsockname(fd, &raw.any, &raw.size);
    return address_from_raw(&raw);
}

bool address_is_wildcard(struct address a) {
    return IN6_IS_ADDR_UNSPECIFIED(&a.ip) || (IN6_IS_ADDR_V4MAPPED(&a.ip) && !a.ip.s6_addr32[3]);
}

int address_read(const struct thread *t, struct raw_address *out) {
    *out = (struct raw_address){.storage = {}, .size = (socklen_t)t->args[2]};
    if (out->size > sizeof out->storage) return EINVAL;
    return memory_read(t, t->args[1], &out->storage, out->size) ? 0 : EFAULT;
}

int address_write(const struct thread *t, struct address a, int family) {
    struct raw_address raw = address_to_raw(a, family);
    uint64_t at = t->args[1], size_at = t->args[2];
    int room;
    if (!memory_read(t, size_at, &room, sizeof room)) return EFAULT;
    if (room < 0) return EINVAL;
    size_t size = (socklen_t)room < raw.size ? (size_t)room : raw.size;
    return memory_write(t, at, &raw, size) && memory_write(t, size_at, &raw.size, sizeof raw.size) ? 0 : EFAULT;
}

/* We bind for the program, with more rights than it may have. */
bool is_port_forbidden(struct thread *t, const struct raw_address *a) {
    uint16_t port = ntohs(a->v4.sin_port);
    if (confinement_view(program_confinement(t->program))) return false; /* as in Docker */
    return port && port < IPPORT_RESERVED && syscall_execute_as(t, CALL_geteuid, (uint64_t[6]){}) != 0;
}

uint16_t ephemeral_port(struct kernel *k, uint8_t host) {
    return (uint16_t)(EPHEMERAL_FIRST + k->net->ports_used[host]++ % EPHEMERAL_PORTS);
}

/* Linux would choose a random port. Both families keep the port at the same offset. */
int address_bind(struct kernel *k, uint8_t host, int fd, struct raw_address a) {
    bool any_port = !a.v4.sin_port;
    for (uint32_t tries = 1;; tries++) {
        if (any_port) a.v4.sin_port = htons(ephemeral_port(k, host));
        if (bind(fd, &a.any, a.size) == 0) return 0;
        if (errno != EADDRINUSE || !any_port || tries == EPHEMERAL_PORTS) return errno;
    }
}

static uint8_t host_at(const struct socket *s, struct address a) {
    if (!IN6_IS_ADDR_V4MAPPED(&a.ip)) return IN6_IS_ADDR_LOOPBACK(&a.ip) ? s->host : HOST_NONE;
    if (a.ip.s6_addr[12] == LOOPBACK_FIRST_OCTET) return s->host;
    uint8_t host = kernel_find_host(s->k, a.ip.s6_addr32[3]);
    return host == s->k->network.identity[s->host] ? s->host : host;
}

/* Ports are given out in order. A peer of both copies could not tell two connections from the same port apart. */
int kernel_share_address(struct kernel *k, uint8_t twin, uint8_t original, struct error *e) {
    if (k->network.identity[twin] == original) return 0;
    k->net->twins = k->options.faults->twins;
    k->net->ports_used[twin] = k->net->ports_used[original] + EPHEMERAL_PORTS / 2;
    return network_share_address(&k->network, twin, original, e);
}

int kernel_on_move(struct kernel *k, uint8_t host, struct error *e) {
    forget_connections(k, host);
    for (size_t id = 0; id < k->net->sockets_count; id++) {
        struct socket *s = k->net->sockets[id];
        if (s->remote.port && s->remote_host != s->host) s->remote_host = host_at(s, s->remote);
    }
    return network_update(&k->network, e);
}

/* On the caller's hosts, a published port of localhost stands for a port of a node. */
static struct raw_address follow_published_port(const struct socket *s, const struct raw_address *given) {
    struct address a = address_from_raw(given);
    bool is_local =
        IN6_IS_ADDR_V4MAPPED(&a.ip) && (address_is_wildcard(a) || a.ip.s6_addr32[3] == htonl(INADDR_LOOPBACK));
    const struct host_names *names = s->k->options.names;
    const struct published_port *p =
        is_local && is_caller_host(s->k, s->host) ? host_names_published(names, a.port) : nullptr;
    if (!p) return *given;
    uint32_t address = host_names_address(names, slot_of_pod(names->slots, p->node), 0);
    return address_to_raw(address_of_ipv4(address, p->inner), s->family);
}

/* Without a node, the socket connects to port 0 of its own host, which refuses at once. */
void address_choose_node(struct socket *s) {
    const struct host_names *names = s->k->options.names;
    const struct service_route *route =
        IN6_IS_ADDR_V4MAPPED(&s->remote.ip) ? route_at(names, s->remote.ip.s6_addr32[3]) : nullptr;
    s->dialed = route ? s->remote : (struct address){};
    if (!route) return;
    struct route_choice to = route_choose(names, route, IPPROTO_TCP, s->remote.port, nat_random(s->k->net->nat));
    s->remote_host = to.node == NODE_NONE ? s->host : to.node;
    s->remote = address_of_ipv4(host_names_address(names, s->remote_host, 0), to.port);
}

/* Connecting a UDP socket sends nothing, but finds the route and the source address. */
int address_route(struct socket *s, const struct raw_address *given) {
    if (given->any.sa_family != s->family) return given->size < sizeof given->v4 ? EINVAL : EAFNOSUPPORT;
    const struct raw_address destination = follow_published_port(s, given), *to = &destination;
    int fd = host_socket(s->k, s->host, s->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return ENOBUFS;
    struct raw_address from = address_to_raw((struct address){s->local.ip}, s->family);
    if (sockopt_value(s, IPPROTO_IPV6, IPV6_V6ONLY, 0))
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){1}, sizeof(int));
    int error = bind(fd, &from.any, from.size) || connect(fd, &to->any, to->size) ? errno : 0;
    if (!error) {
        s->local.ip = address_of_socket(fd).ip;
        s->remote = address_from_raw(to);
        if (address_is_wildcard(s->remote)) s->remote.ip = s->local.ip;
        s->remote_host = host_at(s, s->remote);
        address_choose_node(s);
    }
    close(fd);
    return error;
}

void port_set_owner(struct kernel *k, uint8_t host, int protocol, uint16_t port, uint8_t owner) {
    if (host == real_host(k, KERNEL_OBSERVER))
        *map64_put(&k->net->port_owners, (uint64_t)protocol << 16 | port, nullptr) = owner;
}

uint8_t link_end(const struct kernel *k, uint8_t host, int protocol, uint16_t port) {
    if (host != real_host(k, KERNEL_OBSERVER)) return host;
    const uint64_t *owner = map64_get(&k->net->port_owners, (uint64_t)protocol << 16 | port);
    return owner ? (uint8_t)*owner : host;
}

struct passage {
    uint8_t from, to;
    uint16_t from_port, to_port;
    const char *what;
    struct bytes data;
    uint64_t sent_ns;
    int protocol;
};

static void trace_passage(struct kernel *k, enum packet_event event, struct passage p) {
    struct node_label from = host_name(k, p.from), to = host_name(k, p.to);
    struct buffer line = {};
    if (event == PACKET_ARRIVES)
        buffer_printf(&line, "%s:%u gets from %s:%u after %.6f s", to.text, p.to_port, from.text, p.from_port,
                      (double)(k->now_ns - p.sent_ns) / 1e9);
    else
        buffer_printf(&line, "%s:%u %s to %s:%u", from.text, p.from_port, event == PACKET_LOST ? "LOST" : "sends",
                      p.to == HOST_NONE ? "nobody" : to.text, p.to_port);
    if (event != PACKET_ARRIVES && p.to != HOST_NONE && p.from != p.to && k->events->describe_link)
        k->events->describe_link(k->events->ctx, link_end(k, p.from, p.protocol, p.from_port),
                                 link_end(k, p.to, p.protocol, p.to_port), &line);
    buffer_printf(&line, ": %s", p.what);
    struct buffer masked = {};
    p.data = secrets_hidden(p.data, &masked); /* before the hash, which would give a weak password away */
    if (p.data.size) buffer_printf(&line, "%zu bytes %08x ", p.data.size, (uint32_t)hash_bytes(p.data, 0));
    for (size_t i = 0; i < p.data.size && i < PAYLOAD_SHOWN_BYTES; i++)
        buffer_append(&line, p.data.data[i] >= ' ' && p.data.data[i] <= '~' ? (const char *)&p.data.data[i] : ".", 1);
    trace(k, "%.*s", (int)line.size, (const char *)line.data);
    buffer_free(&masked);
    buffer_free(&line);
}

/* The trace leaves out the acknowledgements that carry nothing else, unless they are lost. */
void observe_packet(struct kernel *k, const struct packet *p, enum packet_event event) {
    const struct tcp_segment *s = &p->segment;
    bool arrives = event == PACKET_ARRIVES;
    if (k->line && (s->flags != TH_ACK || s->data.size || event == PACKET_LOST)) {
        const char *name = s->flags & TH_SYN   ? (s->flags & TH_ACK ? "SYN-ACK" : "SYN")
                           : s->flags & TH_RST ? "RST"
                           : s->flags & TH_FIN ? (s->data.size ? "FIN after " : "FIN")
                                               : (s->data.size ? "" : "ACK");
        char what[32];
        snprintf(what, sizeof what, "%s%s", s->is_repeated ? "again " : "", name);
        trace_passage(k, event,
                      (struct passage){p->from, p->to, p->source.port, p->destination.port, what, s->data, p->sent_ns,
                                       IPPROTO_TCP});
    }
    if (k->options.capture && !(arrives && p->from == p->to))
        capture_segment(k->options.capture, arrives ? p->to : p->from, k->now_ns, packet_segment(p));
}

void observe_datagram(struct kernel *k, uint8_t from, uint8_t to, struct bytes packet, uint64_t sent_ns,
                      enum packet_event event) {
    struct iphdr ip;
    struct udphdr udp = {};
    if (k->options.capture) capture_ipv4(k->options.capture, event == PACKET_ARRIVES ? to : from, k->now_ns, packet);
    if (!k->line) return;
    memcpy(&ip, packet.data, sizeof ip);
    size_t at = ip.ihl * 4u;
    bool has_ports = ip.protocol == IPPROTO_UDP && !(ntohs(ip.frag_off) & IP_OFFMASK) && packet.size >= at + sizeof udp;
    if (has_ports) memcpy(&udp, packet.data + at, sizeof udp);
    at = ip.protocol == IPPROTO_ICMP ? packet.size : at + (has_ports ? sizeof udp : 0);
    const char *what = ip.protocol == IPPROTO_ICMP ? "port unreachable" : has_ports ? "UDP, " : "UDP fragment, ";
    trace_passage(k, event,
                  (struct passage){from, to, ntohs(udp.source), ntohs(udp.dest), what,
                                   bytes_of(packet.data + at, packet.size - at), sent_ns, IPPROTO_UDP});
}
