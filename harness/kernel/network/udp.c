/*
 * Carries UDP between hosts. The sockets are real, so Linux gives every answer. A tap on a host's interface copies the
 * IP packets that leave it, which then go nowhere. We let the link decide their fate, and inject them at the other host
 * when they are due. The ICMP message for a closed port travels in the same way. A host's DNS server answers at once.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <netinet/ip_icmp.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/cluster/members.h"
#include "harness/kernel/network/internal.h"
#include "nemesis/switch/dns.h"
#include "nemesis/twins.h"

#define ECHO_PROTOCOL 253 /* reserved for experiments */
#define ECHO_WAIT_S 10    /* in real time, in case an overloaded Linux drops the echo */
#define TAP_BUFFER_BYTES 212992
#define OWN_HOST_NS (10 * NS_PER_US) /* for a datagram that comes back from a route */

struct datagram { /* an IP packet in flight, which may be a fragment */
    uint8_t from, to;
    uint8_t sender, receiver; /* the ends of its link */
    uint64_t sent_ns;
    size_t size;
    alignas(struct iphdr) uint8_t data[ETH_DATA_LEN];
};

bool is_udp_socket(int fd) {
    int protocol = 0;
    getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &(socklen_t){sizeof protocol});
    return protocol == IPPROTO_UDP;
}

static void close_host(const struct udp_host *h) {
    const int fds[] = {h->tap, h->injector, h->echo, h->name_server};
    for (size_t i = 0; i < sizeof fds / sizeof *fds; i++)
        if (fds[i] >= 0) close(fds[i]);
}

static bool open_host(struct kernel *k, uint8_t host) {
    struct udp_host *h = &k->net->udp[host];
    struct ifreq interface = {.ifr_name = "eth0"};
    if (h->is_open) return true;
    h->tap = host_socket(k, host, AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    h->injector = host_socket(k, host, AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);
    h->echo = host_socket(k, host, AF_INET, SOCK_RAW | SOCK_CLOEXEC, ECHO_PROTOCOL);
    h->is_open = h->tap >= 0 && h->injector >= 0 && h->echo >= 0 && ioctl(h->echo, SIOCGIFINDEX, &interface) == 0;
    h->name_server = k->options.names ? host_socket(k, host, AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    if (k->options.names && (h->name_server < 0 || dns_bind(h->name_server))) h->is_open = false;
    struct sockaddr_ll link = {AF_PACKET, htons(ETH_P_ALL), interface.ifr_ifindex};
    h->is_open = h->is_open && bind(h->tap, (struct sockaddr *)&link, sizeof link) == 0;
    if (!h->is_open) {
        close_host(h);
        return false;
    }
    setsockopt(h->tap, SOL_SOCKET, SO_RCVBUF, &(int){TAP_BUFFER_BYTES}, sizeof(int));
    setsockopt(h->echo, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ECHO_WAIT_S, 0}, sizeof(struct timeval));
    net_watch(k, EPOLL_CTL_ADD, h->tap, EPOLLIN, NET_TAP, host);
    if (h->name_server >= 0) net_watch(k, EPOLL_CTL_ADD, h->name_server, EPOLLIN, NET_TAP, host);
    return true;
}

void udp_free(struct net *net) {
    for (size_t host = 0; host < KERNEL_HOSTS_MAX; host++)
        if (net->udp[host].is_open) close_host(&net->udp[host]);
}

static bool prepare_host(struct thread *t) {
    if (open_host(t->k, t->program->host)) return true;
    report_finding(t, FINDING_WRONG_ANSWER, "harrow cannot open the packet sockets that carry UDP");
    return false;
}

/* Under load, Linux may leave a packet on the loopback interface to a kernel thread. Its queue keeps the order, so we
 * send an echo behind the packet and wait for that, and once more for the answer that the packet may have caused. */
static void await_loopback(const struct udp_host *h) {
    struct raw_address to = address_to_raw(address_of_ipv4(htonl(INADDR_LOOPBACK), 0), AF_INET);
    for (int i = 0; i < 2 && sendto(h->echo, "", 1, 0, &to.any, to.size) > 0; i++)
        while (recv(h->echo, &(char){}, 1, 0) < 0 && errno == EINTR) continue;
}

/* Among sockets that share a port, Linux would choose by a secret hash. This filter always chooses the first. */
static int bind_socket(struct thread *t, int copy, struct raw_address a) {
    struct sock_filter first = BPF_STMT(BPF_RET | BPF_K, 0);
    /* A node's own DNS server must not collide with ours. */
    if (ntohs(a.v4.sin_port) == DNS_PORT) setsockopt(copy, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    int error = address_bind(t->k, t->program->host, copy, a);
    if (error) return error;
    setsockopt(copy, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &(struct sock_fprog){1, &first}, sizeof(struct sock_fprog));
    port_set_owner(t->k, t->program->host, IPPROTO_UDP, address_of_socket(copy).port,
                   t->program->is_observer ? KERNEL_OBSERVER : t->program->host);
    return 0;
}

static void bind_if_unbound(struct thread *t, int copy) {
    struct raw_address a = {.storage = {}, .size = sizeof a.storage};
    if (getsockname(copy, &a.any, &a.size) == 0 && !a.v4.sin_port) bind_socket(t, copy, a);
}

static bool asks_for_timestamps(const struct thread *t) {
    int name = (int)t->args[2];
    return t->call == CALL_setsockopt && (int)t->args[1] == SOL_SOCKET &&
           (name == SO_TIMESTAMP || name == SO_TIMESTAMPNS || name == SO_TIMESTAMPING);
}

void udp_handle_call(struct thread *t, int copy) {
    struct raw_address a;
    if (t->call == CALL_bind) {
        if (!address_read(t, &a)) syscall_return(t, is_port_forbidden(t, &a) ? -EACCES : -bind_socket(t, copy, a));
    } else if (t->call == CALL_connect) {
        if (!address_read(t, &a) && a.any.sa_family != AF_UNSPEC) bind_if_unbound(t, copy);
        prepare_host(t); /* a Go program can now write without a stop */
    } else if (asks_for_timestamps(t)) {
        report_finding(t, FINDING_UNSUPPORTED, "timestamps of datagrams");
        syscall_return(t, -ENOPROTOOPT);
    }
}

void udp_send(struct thread *t, int copy) {
    uint8_t host = t->program->host;
    if (!prepare_host(t)) return;
    bind_if_unbound(t, copy);
    syscall_execute(t);
    await_loopback(&t->k->net->udp[host]);
    udp_read_tap(t->k, host, t);
}

static struct iphdr *header_of(struct datagram *d) {
    return (struct iphdr *)(void *)d->data;
}

static bool is_first_fragment(const struct iphdr *ip) {
    return !(ntohs(ip->frag_off) & IP_OFFMASK);
}

/* Lets the link change a bit of the payload. Without a checksum, the receiver takes it as it is. */
static void expose_to_corruption(const struct kernel *k, struct datagram *d) {
    size_t udp_at = header_of(d)->ihl * 4u, payload_at = udp_at + sizeof(struct udphdr);
    if (header_of(d)->protocol != IPPROTO_UDP || !is_first_fragment(header_of(d)) || d->size <= payload_at) return;
    memset(d->data + udp_at + offsetof(struct udphdr, check), 0, sizeof(uint16_t));
    if (k->events->on_data) k->events->on_data(k->events->ctx, d->data + payload_at, d->size - payload_at);
}

static struct wire_packet on_wire(const struct datagram *d) {
    return (struct wire_packet){d->size + ETH_HLEN, .ipv4 = bytes_of(d->data, d->size)};
}

static void transmit(struct kernel *k, struct datagram *d) {
    uint64_t delay_ns[2];
    uint32_t copies = k->events->on_packet(k->events->ctx, d->sender, d->receiver, on_wire(d), delay_ns);
    observe_datagram(k, d->from, d->to, bytes_of(d->data, d->size), d->sent_ns, copies ? PACKET_SENT : PACKET_LOST);
    if (copies) expose_to_corruption(k, d);
    for (uint32_t i = 0; i < copies; i++)
        net_send(k, k->now_ns + delay_ns[i], NET_DATAGRAM, memcpy(xmalloc(sizeof *d), d, sizeof *d));
}

static void transmit_to_copies(struct kernel *k, const struct datagram *d) {
    EACH_PLACE(to, twins_route_datagram(k->net->twins, d->from, d->to, bytes_of(d->data, d->size))) {
        struct datagram copy = *d;
        copy.to = copy.receiver = (uint8_t)to;
        if (net_is_reachable(k, copy.to)) transmit(k, &copy);
    }
}

/* Other packets, such as those of ARP and IGMP, follow timers in real time. */
static bool is_carried(struct datagram *d) {
    const struct iphdr *ip = header_of(d);
    if (d->size <= sizeof *ip || ip->version != IPVERSION) return false;
    return ip->protocol == IPPROTO_UDP || (ip->protocol == IPPROTO_ICMP && d->data[ip->ihl * 4] == ICMP_DEST_UNREACH);
}

/* A later fragment has no ports, and keeps the observer's link if the fragment before it in *d had that. */
static void choose_link(const struct kernel *k, struct datagram *d) {
    const struct iphdr *ip = header_of(d);
    struct udphdr udp = {};
    if (!is_first_fragment(ip) && (d->sender == KERNEL_OBSERVER || d->receiver == KERNEL_OBSERVER)) return;
    if (is_first_fragment(ip) && ip->protocol == IPPROTO_UDP) memcpy(&udp, d->data + ip->ihl * 4u, sizeof udp);
    d->sender = link_end(k, d->from, IPPROTO_UDP, ntohs(udp.source));
    d->receiver = link_end(k, d->to, IPPROTO_UDP, ntohs(udp.dest));
}

/* Returns false if it has dealt with the datagram, which then crosses no link. */
static bool follow_route(struct kernel *k, struct datagram *d) {
    struct ip_packet packet = {d->data, d->size};
    enum nat_verdict verdict = nat_on_departure(k->net->nat, d->from, packet, k->now_ns, &d->to);
    if (verdict == NAT_UNROUTED || (verdict == NAT_ROUTED && d->to != d->from)) return true;
    if (verdict == NAT_REFUSED) d->size = nat_refuse(packet);
    d->to = d->from;
    net_send(k, k->now_ns + OWN_HOST_NS, NET_DATAGRAM, memcpy(xmalloc(sizeof *d), d, sizeof *d));
    return false;
}

static void answer_name_queries(struct kernel *k, uint8_t host) {
    if (!name_server_answer_datagrams(k, host)) return;
    await_loopback(&k->net->udp[host]);
    host_note_event(k, host);
    k->net->has_woken = true;
}

void udp_read_tap(struct kernel *k, uint8_t host, const struct thread *sender) {
    struct udp_host *h = &k->net->udp[host];
    answer_name_queries(k, host);

    struct datagram d = {.from = host, .sent_ns = k->now_ns};
    struct iphdr *ip = header_of(&d);
    for (ssize_t size; (size = recv(h->tap, d.data, sizeof d.data, 0)) >= 0;) {
        d.size = (size_t)size;
        if (!is_carried(&d)) continue;
        if (is_first_fragment(ip)) h->last_id = h->last_id == UINT16_MAX ? 1 : h->last_id + 1;
        ip->id = htons(h->last_id); /* Linux's is random */
        ip->check = 0;
        d.to = kernel_find_host(k, ip->daddr);
        if (k->net->nat && !follow_route(k, &d)) continue;
        choose_link(k, &d);
        if (k->net->twins && d.to != HOST_NONE && d.sender != KERNEL_OBSERVER && d.receiver != KERNEL_OBSERVER)
            transmit_to_copies(k, &d);
        else if (net_is_reachable(k, d.to))
            transmit(k, &d);
        else if (sender && (IN_MULTICAST(ntohl(ip->daddr)) || (uint8_t)ntohl(ip->daddr) == UINT8_MAX))
            report_finding(sender, FINDING_UNSUPPORTED, "multicast and broadcast, which reach no other node");
    }
}

void udp_on_arrival(struct kernel *k, struct datagram *d) {
    bool is_own = d->from == d->to;
    if (!is_own && !host_names_has_address(k->options.names, k->network.identity[d->to], header_of(d)->daddr))
        return; /* the host has moved */
    if (net_is_reachable(k, d->to) &&
        (is_own || k->events->on_arrival(k->events->ctx, d->sender, d->receiver, on_wire(d), d->sent_ns)) &&
        open_host(k, d->to)) {
        if (k->net->nat) nat_on_arrival(k->net->nat, (struct ip_packet){d->data, d->size});
        struct raw_address to = address_to_raw(address_of_ipv4(header_of(d)->daddr, 0), AF_INET);
        kernel_hash_add(k, hash_bytes(bytes_of(d->data, d->size), k->now_ns));
        observe_datagram(k, d->from, d->to, bytes_of(d->data, d->size), d->sent_ns, PACKET_ARRIVES);
        sendto(k->net->udp[d->to].injector, d->data, d->size, 0, &to.any, to.size);
        await_loopback(&k->net->udp[d->to]);
        host_note_event(k, d->to);
    }
}
