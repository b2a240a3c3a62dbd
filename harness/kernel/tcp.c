/*
 * The packets of TCP connections. Each socket has a queue of those that it has sent, which arrive in order. A lost
 * packet is retransmitted after a timeout that doubles each time, and the packets behind it wait.
 */
#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "harness/kernel/network.h"

#define LOOPBACK_DELAY_NS (20 * NS_PER_US)
#define PACKET_BYTES ((size_t)64 << 10)
#define IN_FLIGHT_BYTES_MAX ((size_t)1 << 20) /* further data stays in the sender's socket */
#define PACKET_HEADER_BYTES 66                /* Ethernet, IP and TCP headers */

/* Linux's defaults. */
#define RETRANSMIT_NS (200 * NS_PER_MS)
#define RETRANSMIT_SYN_NS NS_PER_S
#define RETRANSMIT_MAX_NS (120 * NS_PER_S)
#define RETRIES 15
#define SYN_RETRIES 6
#define KEEPALIVE_IDLE_S 7200
#define KEEPALIVE_INTERVAL_S 75
#define KEEPALIVE_PROBES 9

static uint64_t retransmit_timeout_ns(enum packet_kind kind, uint32_t losses) {
    uint64_t timeout_ns = kind == PACKET_SYN ? RETRANSMIT_SYN_NS : RETRANSMIT_NS;
    for (uint32_t i = 0; i < losses && timeout_ns < RETRANSMIT_MAX_NS; i++) timeout_ns *= 2;
    return timeout_ns < RETRANSMIT_MAX_NS ? timeout_ns : RETRANSMIT_MAX_NS;
}

static uint64_t user_timeout_ns(const struct socket *s) {
    return (uint64_t)sockopt_value(s, IPPROTO_TCP, TCP_USER_TIMEOUT, 0) * NS_PER_MS;
}

/* Returns when the socket gives up on its first packet. */
static uint64_t give_up_ns(const struct socket *s) {
    enum packet_kind kind = s->first->kind;
    uint32_t retries = kind == PACKET_SYN ? (uint32_t)sockopt_value(s, IPPROTO_TCP, TCP_SYNCNT, SYN_RETRIES) : RETRIES;
    uint64_t patience_ns = 0, user_ns = user_timeout_ns(s);
    for (uint32_t i = 0; i <= retries; i++) patience_ns += retransmit_timeout_ns(kind, i);
    return s->progress_ns + (user_ns && (kind != PACKET_SYN || user_ns < patience_ns) ? user_ns : patience_ns);
}

/* Returns false if the link loses the packet. */
static bool cross_link(struct kernel *k, uint8_t from, uint8_t to, size_t size, uint64_t *delay_ns) {
    *delay_ns = LOOPBACK_DELAY_NS;
    if (!net_is_reachable(k, to)) return false;
    return from == to || k->events->on_packet(k->events->ctx, from, to, size + PACKET_HEADER_BYTES, delay_ns);
}

static void mark_lost(const struct socket *s, struct packet *p) {
    p->lost = true;
    p->arrived = false;
    p->due_ns = s->k->now_ns + retransmit_timeout_ns(p->kind, p->losses++);
}

static void transmit(const struct socket *s, struct packet *p) {
    struct kernel *k = s->k;
    p->acknowledged = s->acknowledged;
    uint64_t delay_ns;
    if (!cross_link(k, s->host, s->remote_host, p->size, &delay_ns)) {
        observe_packet(s, p, PACKET_LOST);
        mark_lost(s, p);
        return;
    }
    observe_packet(s, p, PACKET_SENT);
    if (s->host != s->remote_host && p->size && k->events->on_data)
        k->events->on_data(k->events->ctx, p->data, p->size);
    p->lost = false;
    p->sent_ns = k->now_ns;
    p->due_ns = k->now_ns + delay_ns;
}

/* Only the first packet has an event in the heap. */
static void schedule_arrival(struct socket *s) {
    if (!s->first || s->arrival_ns != NEVER || s->blocked) return;
    s->arrival_ns = s->first->due_ns;
    if (s->first->lost && give_up_ns(s) < s->arrival_ns) s->arrival_ns = give_up_ns(s);
    if (s->arrival_ns < s->k->now_ns) s->arrival_ns = s->k->now_ns;
    net_schedule(s->k, s->arrival_ns, NET_SOCKET, s->id);
}

static uint32_t sequence_after(const struct packet *p) {
    return p->sequence + (p->kind == PACKET_DATA ? p->size : p->kind != PACKET_RESET);
}

static void send_packet(struct socket *s, enum packet_kind kind, struct bytes data) {
    struct packet *p = xmalloc(sizeof *p + data.size);
    *p = (struct packet){.kind = kind, .first_sent_ns = s->k->now_ns, .size = (uint32_t)data.size};
    p->sequence = kind == PACKET_SYN ? 0 : s->next_sequence;
    s->next_sequence = sequence_after(p);
    if (data.size) memcpy(p->data, data.data, data.size);
    transmit(s, p);
    if (!s->first) s->progress_ns = s->k->now_ns;
    *s->last = p;
    s->last = &p->next;
    s->in_flight_bytes += data.size;
    schedule_arrival(s);
}

void tcp_send(struct socket *s, enum packet_kind kind) {
    send_packet(s, kind, bytes_of(NULL, 0));
}

static struct packet *take_first(struct socket *s) {
    struct packet *p = s->first;
    s->first = p->next;
    if (!s->first) s->last = &s->first;
    s->in_flight_bytes -= p->size;
    return p;
}

void tcp_discard(struct socket *s) {
    while (s->first) free(take_first(s));
    s->arrival_ns = NEVER;
    s->blocked = false;
}

/* epoll always reports the hangup when the program closes its end. */
void tcp_watch(struct socket *s) {
    uint32_t events = (s->fin_sent ? 0 : EPOLLIN) | (s->peer->blocked ? EPOLLOUT : 0u);
    if (s->our_fd >= 0) net_watch(s->k, EPOLL_CTL_MOD, s->our_fd, events, NET_SOCKET, s->id);
}

void tcp_resume(struct socket *s) {
    if (!s || !s->blocked) return;
    s->blocked = false;
    schedule_arrival(s);
}

/* Ends the connection, and tells the peer after the data that is on its way. */
static void send_reset(struct socket *s) {
    s->state = SOCKET_ENDED;
    s->is_forgotten = true;
    socket_detach(s);
    tcp_send(s, PACKET_RESET);
}

/* Returns false if the backlog is full; the SYN then gets no answer. A refusal comes from a socket of its own, since
 * the host has none at that port. */
static bool deliver_syn(struct socket *client) {
    int error = listener_admit(client);
    if (error == ECONNREFUSED) send_reset(socket_add_peer(client, client->family));
    if (!error && client->state != SOCKET_CONNECTED) tcp_send(client->peer, PACKET_ACCEPTED);
    return error != EAGAIN;
}

/* Returns false if the socket has no room for all the data. */
static bool deliver_data(struct socket *to, struct packet *p) {
    while (p->taken < p->size) {
        ssize_t count = send(to->our_fd, p->data + p->taken, p->size - p->taken, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (count < 0 && errno == EAGAIN) return false;
        if (count < 0 && (to->our_fd < 0 || !to->shut_read)) send_reset(to); /* the program has closed the socket */
        p->taken = count < 0 ? p->size : p->taken + (uint32_t)count;
    }
    return true;
}

static void end_if_both_finished(struct socket *s) {
    if (!s->fin_sent || !s->fin_received) return;
    s->state = SOCKET_ENDED;
    socket_detach(s);
}

/* Returns false if the packet must wait for room. */
static bool deliver(struct socket *from, struct packet *p) {
    struct socket *to = from->peer;
    if (to->peer != from) return true; /* the socket has begun another connection */
    to->heard_ns = to->k->now_ns;
    to->probes = 0;
    if (p->kind == PACKET_RESET) {
        if (!to->is_forgotten) connection_abort(to, to->state == SOCKET_CONNECTING ? ECONNREFUSED : ECONNRESET);
    } else if (to->is_forgotten) {
        tcp_send(to, PACKET_RESET);
    } else if (p->kind == PACKET_ACCEPTED) {
        connection_establish(to);
    } else if (p->kind == PACKET_FIN) {
        if (to->our_fd >= 0) shutdown(to->our_fd, SHUT_WR);
        to->fin_received = true;
        end_if_both_finished(to);
    } else {
        return deliver_data(to, p);
    }
    return true;
}

static void record_arrival(const struct socket *s, struct packet *p) {
    struct kernel *k = s->k;
    struct bytes data = bytes_of(p->data, p->size);
    p->arrived = true;
    kernel_hash_add(k, hash_bytes(data, k->now_ns));
    kernel_hash_add(k, (uint64_t)s->id << 8 | p->kind);
    if (s->peer) s->peer->acknowledged = sequence_after(p);
    observe_packet(s, p, PACKET_ARRIVES);
}

static bool arrives(const struct socket *s, const struct packet *p) {
    const struct kernel_events *events = s->k->events;
    if (p->lost || !net_is_reachable(s->k, s->remote_host)) return false;
    return p->arrived || s->host == s->remote_host ||
           events->on_arrival(events->ctx, s->host, s->remote_host, p->sent_ns);
}

void tcp_on_arrival(struct socket *s) {
    struct kernel *k = s->k;
    struct packet *p = s->first;
    if (s->arrival_ns != k->now_ns) return; /* the packet was discarded */
    s->arrival_ns = NEVER;
    if (!arrives(s, p)) {
        if (!net_is_reachable(k, s->host) || k->now_ns >= give_up_ns(s))
            connection_abort(s, ETIMEDOUT);
        else
            transmit(s, p);
        schedule_arrival(s);
        return;
    }
    if (!p->arrived) record_arrival(s, p);
    host_request_poll(k, s->remote_host);
    if (p->kind == PACKET_SYN ? deliver_syn(s) : deliver(s, p)) {
        free(take_first(s));
        s->progress_ns = k->now_ns;
    } else if (p->kind == PACKET_SYN) {
        mark_lost(s, p);
    } else {
        s->blocked = true;
        tcp_watch(s->peer);
    }
    schedule_arrival(s);
}

void tcp_flush(struct socket *s) {
    while (s->first && !s->first->lost && !s->blocked) {
        s->arrival_ns = s->k->now_ns;
        tcp_on_arrival(s);
    }
}

/* The program has shut down its sending side, or closed its socket. Linux resets a connection that is closed before it
 * is accepted, with unread data, or with a linger time of zero. */
static void on_end_of_output(struct socket *s, bool left_unread) {
    bool lingers = s->shut_write || !option_resets_on_close(s);
    if (!lingers && (s->blocked || (s->first && s->first->lost))) tcp_discard(s);
    if (left_unread || s->is_unaccepted || !lingers) {
        send_reset(s);
        return;
    }
    s->fin_sent = true;
    tcp_watch(s);
    tcp_send(s, PACKET_FIN);
    end_if_both_finished(s);
}

/* Handles a socket that the program has closed after its FIN was sent. */
static void on_closed(struct socket *s) {
    int left_unread = 0;
    getsockopt(s->our_fd, SOL_SOCKET, SO_ERROR, &left_unread, &(socklen_t){sizeof left_unread});
    if (left_unread || option_resets_on_close(s))
        send_reset(s);
    else
        socket_detach(s);
}

/* Turns what the program has written into packets. Returns the number of bytes. */
static size_t read_output(struct socket *s) {
    static uint8_t data[PACKET_BYTES];
    size_t taken = 0;
    while (s->our_fd >= 0 && !s->fin_sent && s->in_flight_bytes < IN_FLIGHT_BYTES_MAX) {
        ssize_t count = recv(s->our_fd, data, sizeof data, MSG_DONTWAIT);
        if (count < 0 && errno == EAGAIN) break;
        if (count > 0) {
            send_packet(s, PACKET_DATA, bytes_of(data, (size_t)count));
            taken += (size_t)count;
        } else {
            on_end_of_output(s, count < 0);
        }
    }
    return taken;
}

bool tcp_on_ready(struct socket *s, uint32_t events) {
    if (s->state != SOCKET_CONNECTED && !s->awaits_caller) {
        connection_abort(s, 0); /* it can only have been closed */
        return false;
    }
    if (s->awaits_caller) connection_accept_caller(s);
    if (events & EPOLLOUT) {
        tcp_resume(s->peer);
        tcp_watch(s);
    }
    if (s->fin_sent && events & EPOLLHUP) on_closed(s);
    if (read_output(s) < s->wake_bytes) return false;
    host_request_poll(s->k, s->host);
    return true;
}

static uint64_t seconds_option_ns(const struct socket *s, int name, int otherwise) {
    return (uint64_t)sockopt_value(s, IPPROTO_TCP, name, otherwise) * NS_PER_S;
}

static uint64_t next_probe_ns(const struct socket *s) {
    if (s->state != SOCKET_CONNECTED || s->our_fd < 0 || !sockopt_value(s, SOL_SOCKET, SO_KEEPALIVE, 0)) return NEVER;
    return s->heard_ns + seconds_option_ns(s, TCP_KEEPIDLE, KEEPALIVE_IDLE_S) +
           s->probes * seconds_option_ns(s, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S);
}

/* Within a host, probes are always answered. An event that comes too early schedules the next one. */
void tcp_schedule_keepalive(struct socket *s) {
    uint64_t due_ns = s->host == s->remote_host ? NEVER : next_probe_ns(s);
    if (due_ns >= s->keepalive_ns) return;
    s->keepalive_ns = due_ns > s->k->now_ns ? due_ns : s->k->now_ns;
    net_schedule(s->k, s->keepalive_ns, NET_KEEPALIVE, s->id);
}

static bool has_probed_enough(const struct socket *s) {
    if (user_timeout_ns(s)) return s->probes && s->k->now_ns - s->heard_ns >= user_timeout_ns(s);
    return s->probes >= (uint32_t)sockopt_value(s, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
}

/* A probe and its answer take no time, since they carry nothing that a program could see. */
static void send_probe(struct socket *s) {
    uint64_t delay_ns;
    s->probes++;
    if (!cross_link(s->k, s->host, s->remote_host, 0, &delay_ns)) return;
    if (s->peer->is_forgotten) {
        tcp_send(s->peer, PACKET_RESET);
    } else if (cross_link(s->k, s->remote_host, s->host, 0, &delay_ns)) {
        s->heard_ns = s->k->now_ns;
        s->probes = 0;
    }
}

void tcp_on_keepalive(struct socket *s) {
    uint64_t now_ns = s->k->now_ns;
    if (s->keepalive_ns != now_ns) return;
    s->keepalive_ns = NEVER;
    if (s->first) { /* retransmissions decide instead */
        s->heard_ns = now_ns;
        s->probes = 0;
    } else if (next_probe_ns(s) <= now_ns && has_probed_enough(s)) {
        connection_abort(s, ETIMEDOUT);
    } else if (next_probe_ns(s) <= now_ns) {
        send_probe(s);
    }
    tcp_schedule_keepalive(s);
}
