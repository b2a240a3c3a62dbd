/* The events of the simulated network: packets that are due, and sockets to which programs have written. */
#include "harness/kernel/network.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#define SOURCE_BITS 2
#define SOURCE_MASK ((1u << SOURCE_BITS) - 1)

struct net *net_new(struct error *e) {
    int epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (epoll_fd < 0) {
        error_set(e, "cannot open an epoll descriptor: %s", strerror(errno));
        return NULL;
    }
    struct net *net = xcalloc(1, sizeof *net);
    net->epoll_fd = epoll_fd;
    return net;
}

void net_free(struct net *net) {
    if (!net) return;
    for (size_t id = 0; id < net->sockets_count; id++) {
        struct socket *s = net->sockets[id];
        tcp_discard(s);
        if (s->our_fd >= 0) close(s->our_fd);
        if (s->shadow >= 0) close(s->shadow);
        free(s->options);
        free(s);
    }
    udp_free(net);
    close(net->epoll_fd);
    map64_free(&net->ids);
    map64_free(&net->valid_options);
    free(net->sockets);
    free(net->bound);
    free(net->ready);
    free(net);
}

uint8_t kernel_find_host(const struct kernel *k, uint32_t address) {
    uint8_t i = 0;
    while (i < k->options.hosts && k->hosts[i].address != address) i++;
    return i < k->options.hosts ? i : HOST_NONE;
}

bool net_is_reachable(const struct kernel *k, uint8_t host) {
    return host != HOST_NONE && !k->net->without_power[host];
}

void net_schedule(struct kernel *k, uint64_t time_ns, enum net_source source, uint64_t id) {
    event_add(k, time_ns, EVENT_PACKET, id << SOURCE_BITS | source);
}

void network_on_packet(struct kernel *k, uint64_t payload) {
    uint64_t id = payload >> SOURCE_BITS;
    switch (payload & SOURCE_MASK) {
    case NET_SOCKET: tcp_on_arrival(k->net->sockets[id]); break;
    case NET_KEEPALIVE: tcp_on_keepalive(k->net->sockets[id]); break;
    default: udp_on_arrival(k, id);
    }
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
    bool room = false;
    if (count > 1) qsort(net->ready, count, sizeof *net->ready, compare_by_id);
    for (size_t i = 0; i < count; i++) {
        uint64_t payload = net->ready[i].data.u64, id = payload >> SOURCE_BITS;
        if ((payload & SOURCE_MASK) == NET_TAP)
            udp_read_tap(k, (uint8_t)id, NULL);
        else
            room |= tcp_on_ready(net->sockets[id], net->ready[i].events);
    }
    return room;
}

/* On Linux, such data has arrived when the write returns. */
void network_flush_loopback(struct kernel *k) {
    struct socket *s = k->net->unflushed;
    k->net->unflushed = NULL;
    if (!s || s->state != SOCKET_CONNECTED) return;
    tcp_on_ready(s, EPOLLIN);
    tcp_flush(s);
}

static bool is_all_on_the_wire(const struct socket *s) {
    const struct packet *p = s->first;
    while (p && !p->lost) p = p->next;
    return !p && !s->blocked;
}

/* What is on the wire still arrives, but nothing is retransmitted. */
void kernel_set_power(struct kernel *k, uint8_t host, bool on) {
    k->net->without_power[host] = !on;
    for (size_t id = 0; !on && id < k->net->sockets_count; id++) {
        struct socket *s = k->net->sockets[id];
        if (s->host != host) continue;
        s->state = SOCKET_ENDED;
        s->is_forgotten = true;
        socket_detach(s);
        if (!is_all_on_the_wire(s)) connection_abort(s, 0);
    }
}
