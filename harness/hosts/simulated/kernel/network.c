/*
 * Simulated TCP. Each end of a connection has a queue of packets in flight to it, which arrive in order. A lost packet
 * is retransmitted after a timeout that doubles each time, and the packets behind it wait.
 */
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "harness/hosts/simulated/kernel/network.h"

#define LOOPBACK_DELAY_NS (20 * NS_PER_US)
#define RETRANSMIT_NS (200 * NS_PER_MS) /* Linux's minimum retransmission timeout */
#define RETRANSMIT_SYN_NS NS_PER_S      /* the initial timeout for a SYN */
#define RETRANSMIT_MAX_NS (120 * NS_PER_S)
#define PACKET_BYTES ((size_t)64 << 10)
#define IN_FLIGHT_BYTES_MAX ((size_t)1 << 20) /* per end; further data stays in the sender's socket */
#define FULL_BUFFER_BYTES ((size_t)32 << 10)
#define PACKET_HEADER_BYTES 66 /* Ethernet, IP and TCP headers */
#define READY_SOCKETS_MAX 256

static const char *const packet_names[] = {"connects to", "accepts",          "refuses",
                                           "sends to",    "ends its side to", "resets"};

uint8_t kernel_find_host(const struct kernel *k, uint32_t address) {
    uint8_t i = 0;
    while (i < k->options.hosts && k->hosts[i].address != address) i++;
    return i < k->options.hosts ? i : HOST_NONE;
}

struct connection *connection_add(struct kernel *k, uint32_t *id) {
    struct connection *c = xcalloc(1, sizeof *c);
    for (int i = 0; i < 2; i++) {
        c->ends[i].our_fd = -1;
        c->ends[i].last = &c->ends[i].first;
    }
    ARRAY_ROOM(k->connections, k->connections_count, k->connections_capacity);
    *id = (uint32_t)k->connections_count;
    k->connections[k->connections_count++] = c;
    return c;
}

static void transmit_packet(struct kernel *k, const struct connection *c, int to, struct packet *p) {
    uint8_t from_host = c->ends[!to].host, to_host = c->ends[to].host;
    uint64_t delay_ns = LOOPBACK_DELAY_NS;
    p->sent_ns = k->now_ns;
    p->lost = to_host == HOST_NONE;
    if (from_host != to_host && !p->lost) {
        p->lost = !k->events->on_packet(k->events->ctx, from_host, to_host, p->size + PACKET_HEADER_BYTES, &delay_ns);
        if (!p->lost && p->size && k->events->on_data) k->events->on_data(k->events->ctx, p->data, p->size);
    }
    if (p->lost) {
        delay_ns = p->kind == PACKET_SYN ? RETRANSMIT_SYN_NS : RETRANSMIT_NS;
        for (uint32_t i = 0; i < p->losses && delay_ns < RETRANSMIT_MAX_NS; i++) delay_ns *= 2;
        p->losses++;
    }
    p->due_ns = k->now_ns + delay_ns;
}

/* Schedules the arrival of the first packet in flight to an end. The packets behind it have no event in the heap. */
static void schedule_arrival(struct kernel *k, uint32_t id, int to) {
    struct connection_end *e = &k->connections[id]->ends[to];
    if (!e->first || e->arrival_scheduled || e->full) return;
    e->arrival_scheduled = true;
    event_add(k, e->first->due_ns, EVENT_PACKET, (uint64_t)id << 1 | (uint64_t)to);
}

static void send_packet(struct kernel *k, uint32_t id, int to, enum packet_kind kind, struct bytes data) {
    struct connection *c = k->connections[id];
    struct connection_end *e = &c->ends[to];
    struct packet *p = xmalloc(sizeof *p + data.size);
    *p = (struct packet){.kind = kind, .size = (uint32_t)data.size};
    if (data.size) memcpy(p->data, data.data, data.size);
    transmit_packet(k, c, to, p);
    *e->last = p;
    e->last = &p->next;
    e->in_flight_bytes += data.size;
    schedule_arrival(k, id, to);
}

static void send_control_packet(struct kernel *k, uint32_t id, int to, enum packet_kind kind) {
    send_packet(k, id, to, kind, bytes_of(NULL, 0));
}

static void drop_first_packet(struct connection_end *e) {
    struct packet *p = e->first;
    e->first = p->next;
    if (!e->first) e->last = &e->first;
    e->in_flight_bytes -= p->size;
    free(p);
}

static void watch_end(struct kernel *k, uint32_t id, int side, int operation, uint32_t events) {
    struct epoll_event event = {.events = events, .data.u64 = (uint64_t)id << 1 | (uint64_t)side};
    epoll_ctl(k->epoll_fd, operation, k->connections[id]->ends[side].our_fd, &event);
}

static void close_end(struct kernel *k, struct connection_end *e) {
    if (e->our_fd >= 0) close(e->our_fd);
    e->our_fd = -1;
    host_request_poll(k, e->host);
}

static void reset_end(struct kernel *k, uint32_t id, int side) {
    struct connection_end *e = &k->connections[id]->ends[side];
    if (e->our_fd >= 0 && !e->fin_received) socket_reset(k, id, e, side ? 's' : 'c');
    close_end(k, e);
}

void connection_open(struct kernel *k, uint32_t id) {
    send_control_packet(k, id, 1, PACKET_SYN);
}

static void finish_connect(struct kernel *k, uint32_t id, int error) {
    struct connection *c = k->connections[id];
    static char filler[PACKET_BYTES];
    c->established = !error;
    c->error = error;
    while (!error && recv(c->ends[0].our_fd, filler, sizeof filler, 0) > 0) continue;
    threads_wake(k, c->ends[0].host, WAIT_NETWORK, id);
    if (error)
        close_end(k, &c->ends[0]);
    else
        watch_end(k, id, 0, EPOLL_CTL_ADD, EPOLLIN);
    host_request_poll(k, c->ends[0].host);
}

/* Returns false if the listener's backlog is full; the SYN then gets no answer. */
static bool deliver_syn(struct kernel *k, uint32_t id) {
    struct connection_end *e = &k->connections[id]->ends[1];
    int fd = socket_connect_to_listener(k, e, id);
    if (fd == -EAGAIN) return false;
    e->our_fd = fd < 0 ? -1 : fd;
    if (fd >= 0) watch_end(k, id, 1, EPOLL_CTL_ADD, EPOLLIN);
    send_control_packet(k, id, 0, fd < 0 ? PACKET_REFUSED : PACKET_ACCEPTED);
    return true;
}

/* Returns false if the socket has no room for all the data. */
static bool deliver_data(struct kernel *k, uint32_t id, int to, struct packet *p) {
    struct connection_end *e = &k->connections[id]->ends[to];
    if (e->our_fd < 0) send_control_packet(k, id, !to, PACKET_RESET); /* the socket is already closed */
    while (e->our_fd >= 0 && p->taken < p->size) {
        ssize_t count = send(e->our_fd, p->data + p->taken, p->size - p->taken, MSG_NOSIGNAL);
        if (count < 0 && errno == EINTR) continue;
        if (count < 0 && errno == EAGAIN) return false;
        if (count < 0) { /* the program has closed its socket */
            close_end(k, e);
            send_control_packet(k, id, !to, PACKET_RESET);
            break;
        }
        p->taken += (uint32_t)count;
    }
    return true;
}

static void deliver_fin(struct kernel *k, struct connection_end *e) {
    if (e->our_fd >= 0) shutdown(e->our_fd, SHUT_WR);
    e->fin_received = true;
    if (e->fin_sent) close_end(k, e);
}

static bool deliver_packet(struct kernel *k, uint32_t id, int to, struct packet *p) {
    struct connection_end *e = &k->connections[id]->ends[to];
    switch (p->kind) {
    case PACKET_SYN: return deliver_syn(k, id);
    case PACKET_ACCEPTED: finish_connect(k, id, 0); return true;
    case PACKET_REFUSED: finish_connect(k, id, ECONNREFUSED); return true;
    case PACKET_DATA: return deliver_data(k, id, to, p);
    case PACKET_FIN: deliver_fin(k, e); return true;
    case PACKET_RESET: reset_end(k, id, to); return true;
    }
    return true;
}

static void trace_packet(struct kernel *k, uint32_t id, int to, const struct packet *p) {
    char names[2][24];
    if (!k->line) return;
    for (int i = 0; i < 2; i++) {
        const struct connection_end *e = &k->connections[id]->ends[i ? to : !to];
        snprintf(names[i], sizeof names[i], "%s:%u", host_name(k, e->host).text, e->port);
    }
    trace(k, "%s %s %s: %u bytes %08x", names[0], packet_names[p->kind], names[1], p->size,
          (uint32_t)hash_bytes(bytes_of(p->data, p->size), 0));
}

void network_on_packet(struct kernel *k, uint64_t payload) {
    uint32_t id = (uint32_t)(payload >> 1);
    int to = payload & 1;
    struct connection *c = k->connections[id];
    struct connection_end *e = &c->ends[to];
    struct packet *p = e->first;
    e->arrival_scheduled = false;
    if (!p || p->due_ns > k->now_ns) { /* a reset dropped the packet for which this event was scheduled */
        schedule_arrival(k, id, to);
        return;
    }
    uint8_t from_host = c->ends[!to].host;
    if (p->lost || (from_host != e->host && !k->events->on_arrival(k->events->ctx, from_host, e->host, p->sent_ns))) {
        transmit_packet(k, c, to, p);
        schedule_arrival(k, id, to);
        return;
    }
    if (p->taken == 0) {
        kernel_hash_add(k, hash_bytes(bytes_of(p->data, p->size), k->now_ns));
        kernel_hash_add(k, payload << 8 | p->kind);
        trace_packet(k, id, to, p);
    }
    host_request_poll(k, e->host);
    if (deliver_packet(k, id, to, p)) {
        drop_first_packet(e);
    } else if (p->kind == PACKET_SYN) {
        p->due_ns = k->now_ns + RETRANSMIT_SYN_NS;
    } else {
        e->full = true;
        k->full_ends++;
    }
    schedule_arrival(k, id, to);
}

/* Retries deliveries to full sockets, since programs may have read from them. Returns whether any made progress. */
static bool retry_full_sockets(struct kernel *k) {
    bool progress = false;
    for (uint32_t id = 0; k->full_ends && id < k->connections_count; id++) {
        for (int to = 0; to < 2; to++) {
            struct connection_end *e = &k->connections[id]->ends[to];
            if (!e->full) continue;
            uint32_t before = e->first->taken;
            bool all = deliver_data(k, id, to, e->first);
            if (all || e->first->taken != before) {
                progress = true;
                host_request_poll(k, e->host);
            }
            if (!all) continue;
            e->full = false;
            k->full_ends--;
            drop_first_packet(e);
            schedule_arrival(k, id, to);
        }
    }
    return progress;
}

static void accept_caller(struct kernel *k, uint32_t id) {
    struct connection_end *e = &k->connections[id]->ends[0];
    struct sockaddr_un name;
    socklen_t size = sizeof name;
    int our_fd = accept4(e->our_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (getsockname(e->our_fd, (struct sockaddr *)&name, &size) == 0) unlink(name.sun_path);
    close(e->our_fd);
    e->our_fd = our_fd;
    e->listening = false;
    if (our_fd >= 0) watch_end(k, id, 0, EPOLL_CTL_ADD, EPOLLIN);
}

/* Handles a socket that the program closed after sending its FIN. */
static void on_socket_closed(struct kernel *k, uint32_t id, int side) {
    struct connection_end *e = &k->connections[id]->ends[side];
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(e->our_fd, SOL_SOCKET, SO_ERROR, &error, &size);
    close_end(k, e);
    if (error) send_control_packet(k, id, !side, PACKET_RESET); /* the program left data unread */
}

/* Turns the data written to one socket into packets. Returns the number of bytes. */
static size_t read_socket(struct kernel *k, uint32_t id, int from) {
    static uint8_t data[PACKET_BYTES];
    struct connection_end *e = &k->connections[id]->ends[from], *other = &k->connections[id]->ends[!from];
    size_t taken = 0;
    if (e->listening) accept_caller(k, id);
    if (e->our_fd >= 0 && e->fin_sent) on_socket_closed(k, id, from);
    while (e->our_fd >= 0 && !e->fin_sent && other->in_flight_bytes < IN_FLIGHT_BYTES_MAX) {
        ssize_t count = recv(e->our_fd, data, sizeof data, 0);
        if (count < 0 && errno == EINTR) continue;
        if (count < 0 && errno == EAGAIN) break;
        if (count > 0) {
            send_packet(k, id, !from, PACKET_DATA, bytes_of(data, (size_t)count));
            taken += (size_t)count;
            continue;
        }
        e->fin_sent = true;
        watch_end(k, id, from, EPOLL_CTL_MOD, 0); /* epoll still reports the hangup when the program closes it */
        send_control_packet(k, id, !from, count < 0 ? PACKET_RESET : PACKET_FIN);
        if (e->fin_received || count < 0) close_end(k, e);
    }
    return taken;
}

static int compare_by_connection(const void *a, const void *b) {
    const struct epoll_event *x = a, *y = b;
    return (x->data.u64 > y->data.u64) - (x->data.u64 < y->data.u64);
}

/* Handles sockets in the order of their connections, because epoll's order may differ between runs. */
bool network_read_sockets(struct kernel *k) {
    struct epoll_event ready[READY_SOCKETS_MAX];
    bool room = retry_full_sockets(k);
    int count;
    while ((count = epoll_wait(k->epoll_fd, ready, READY_SOCKETS_MAX, 0)) < 0 && errno == EINTR) continue;
    if (count > 1) qsort(ready, (size_t)count, sizeof *ready, compare_by_connection);
    for (int i = 0; i < count; i++) {
        uint32_t id = (uint32_t)(ready[i].data.u64 >> 1);
        int from = ready[i].data.u64 & 1;
        if (read_socket(k, id, from) < FULL_BUFFER_BYTES) continue;
        room = true;
        host_request_poll(k, k->connections[id]->ends[from].host);
    }
    return room;
}

int kernel_connect(struct kernel *k, uint8_t from, uint8_t to, uint16_t port, uint32_t *connection) {
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair)) return -1;
    struct connection *c = connection_add(k, connection);
    c->ends[0].host = from;
    c->ends[0].address = k->hosts[from].address;
    c->ends[0].port = k->hosts[from].next_port++;
    c->ends[0].our_fd = pair[1];
    c->ends[1].host = to;
    c->ends[1].address = k->hosts[to].address;
    c->ends[1].port = port;
    socket_fill_buffer(pair[0]);
    connection_open(k, *connection);
    return pair[0];
}

int kernel_connect_error(const struct kernel *k, uint32_t connection) {
    return k->connections[connection]->error;
}

int kernel_unix_address(struct kernel *k, uint32_t connection, struct sockaddr_un *out, uint32_t *size) {
    struct connection_end *e = &k->connections[connection]->ends[0];
    int listening = socket_listen_for_caller(k->options.folder, connection, out, size);
    if (listening < 0) return ENFILE;
    if (e->our_fd >= 0) close(e->our_fd);
    e->our_fd = listening;
    e->listening = true;
    watch_end(k, connection, 0, EPOLL_CTL_ADD, EPOLLIN);
    return 0;
}

uint32_t kernel_reset_connections(struct kernel *k, uint8_t a, uint8_t b) {
    uint32_t cut = 0;
    for (uint32_t id = 0; id < k->connections_count; id++) {
        struct connection *c = k->connections[id];
        bool between = (c->ends[0].host == a && c->ends[1].host == b) || (c->ends[0].host == b && c->ends[1].host == a);
        if (!between || !c->established || (c->ends[0].our_fd < 0 && c->ends[1].our_fd < 0)) continue;
        for (int side = 0; side < 2; side++) {
            while (c->ends[side].first) drop_first_packet(&c->ends[side]);
            k->full_ends -= c->ends[side].full;
            c->ends[side].full = false;
            reset_end(k, id, side);
        }
        cut++;
    }
    return cut;
}

void connections_free(struct kernel *k) {
    for (size_t id = 0; id < k->connections_count; id++) {
        struct connection *c = k->connections[id];
        for (int side = 0; side < 2; side++) {
            while (c->ends[side].first) drop_first_packet(&c->ends[side]);
            if (c->ends[side].our_fd >= 0) close(c->ends[side].our_fd);
        }
        free(c);
    }
}
