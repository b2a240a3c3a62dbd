/*
 * Opens and ends TCP connections, for programs (bind, listen, accept, connect and shutdown) and for the caller.
 *
 * Each connection reaches a listener as a message that carries its descriptor, so the listener is readable exactly
 * while it has one to accept.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/un.h>
#include <unistd.h>

#include "harness/kernel/network.h"

#define BACKLOG_MAX 4096u         /* Linux's default for somaxconn */
#define LARGE_BUFFER_BYTES 212992 /* the most that Linux allows by default; it then doubles the number */

#define CALLER_WAKE_BYTES 4096 /* waking the caller is dear, and it does not write byte by byte */

void socket_release_port(struct socket *s) {
    struct net *net = s->k->net;
    size_t i = 0;
    if (s->shadow < 0) return;
    while (net->bound[i] != s) i++;
    memmove(net->bound + i, net->bound + i + 1, (--net->bound_count - i) * sizeof *net->bound);
    close(s->shadow);
    s->shadow = -1;
}

/* We learn that a socket is closed only when all threads wait, but a program may use its port before that. */
static void release_closed_ports(const struct net *net, uint8_t host) {
    for (size_t i = net->bound_count; i--;) {
        struct socket *s = net->bound[i];
        if (s->host == host && descriptors_ready(&(struct pollfd){.fd = s->our_fd}, 1)) socket_release_port(s);
    }
}

static int take_port(struct socket *s, struct raw_address a) {
    struct net *net = s->k->net;
    release_closed_ports(net, s->host);
    int shadow = shadow_open(s), error = shadow < 0 ? ENOBUFS : address_bind(s->k, s->host, shadow, a);
    if (error) {
        if (shadow >= 0) close(shadow);
        return error;
    }
    s->shadow = shadow;
    s->local = address_of_socket(shadow);
    s->is_bound = true;
    ARRAY_ROOM(net->bound, net->bound_count, net->bound_capacity);
    net->bound[net->bound_count++] = s;
    return 0;
}

void socket_bind(struct thread *t, struct socket *s) {
    struct raw_address a;
    int error = address_read(t, &a);
    syscall_return(t, error ? -error : s->is_bound || s->state != SOCKET_IDLE ? -EINVAL : -take_port(s, a));
}

void socket_listen(struct thread *t, struct socket *s, int copy) {
    uint32_t backlog = (uint32_t)t->args[1];
    int error = s->state == SOCKET_IDLE || s->state == SOCKET_LISTENING ? 0 : EINVAL;
    if (!error) release_closed_ports(t->k->net, s->host);
    if (!error && s->shadow < 0) error = take_port(s, address_to_raw(s->local, s->family));
    if (!error && listen(s->shadow, (int)backlog)) error = errno;
    syscall_return(t, -error);
    if (error) return;
    s->state = SOCKET_LISTENING;
    s->backlog = backlog < BACKLOG_MAX ? backlog : BACKLOG_MAX;
    socket_hide_room(s, copy);
    setsockopt(s->our_fd, SOL_SOCKET, SO_SNDBUF, &(int){LARGE_BUFFER_BYTES}, sizeof(int));
}

/* Returns 0 if the socket does not listen at this address, and otherwise more for a closer match. */
static int match(const struct socket *s, uint8_t host, struct address a) {
    if (s->state != SOCKET_LISTENING || s->host != host || s->local.port != a.port) return 0;
    if (!address_is_wildcard(s->local)) return IN6_ARE_ADDR_EQUAL(&s->local.ip, &a.ip) ? 3 : 0;
    if (IN6_IS_ADDR_V4MAPPED(&s->local.ip)) return IN6_IS_ADDR_V4MAPPED(&a.ip) ? 2 : 0;
    return !IN6_IS_ADDR_V4MAPPED(&a.ip) || !sockopt_value(s, IPPROTO_IPV6, IPV6_V6ONLY, 0);
}

/* Listeners that share a port with SO_REUSEPORT each get a part of the clients. */
static struct socket *find_listener(const struct socket *client) {
    const struct net *net = client->k->net;
    struct socket *best = NULL;
    uint64_t best_rank = 0;
    if (client->host == client->remote_host) release_closed_ports(net, client->host);
    for (size_t i = 0; i < net->bound_count; i++) {
        struct socket *s = net->bound[i];
        int closeness = match(s, client->remote_host, client->remote);
        uint64_t rank = (uint64_t)closeness << 32 | (uint32_t)hash_mix(hash_u64(s->id), client->id);
        if (!closeness || rank <= best_rank) continue;
        best = s;
        best_rank = rank;
    }
    return best;
}

/* A Go program that connects to itself, as etcd's JSON gateway does, gets both ends of one pair, which saves us a third
 * of etcd's packets. Other programs would notice that a UNIX socket closes differently, and gain less. */
int listener_admit(struct socket *client) {
    struct socket *listener = find_listener(client);
    if (!listener) return ECONNREFUSED;
    bool joins = client->go_pid && client->go_pid == listener->go_pid && client->host == listener->host;
    int pair[2] = {client->our_fd, -1};
    if (listener->unaccepted > listener->backlog ||
        (!joins && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair)))
        return EAGAIN;
    if (!descriptor_send(listener->our_fd, pair[0], (uint32_t)client->k->net->sockets_count)) {
        for (int i = 0; !joins && i < 2; i++) close(pair[i]);
        return EAGAIN;
    }
    struct socket *server = socket_add_peer(client, listener->family);
    server->is_unaccepted = true;
    listener->unaccepted++;
    options_inherit(server, listener);
    socket_attach(server, pair[0], pair[1]);
    connection_establish(server);
    if (joins) {
        connection_establish(client);
        socket_detach(client);
    } else {
        close(pair[0]);
    }
    return 0;
}

void socket_accept(struct thread *t, struct socket *s, int copy) {
    int flags = t->call == CALL_accept4 ? (int)t->args[3] : 0;
    uint32_t id = 0;
    if (s->state != SOCKET_LISTENING || flags & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) {
        syscall_return(t, -EINVAL);
        return;
    }
    if (!descriptor_await_input(t, copy)) return;
    /* The thread only peeks, so that the connection stays queued if the program has too many descriptors. */
    int how = MSG_PEEK | (flags & SOCK_CLOEXEC ? MSG_CMSG_CLOEXEC : 0);
    int fd = s->unaccepted ? descriptor_receive(t, t->args[0], how, &id) : -EAGAIN;
    if (fd >= 0) {
        struct socket *server = t->k->net->sockets[id];
        recv(copy, &id, sizeof id, MSG_DONTWAIT);
        s->unaccepted--;
        server->is_unaccepted = false;
        fcntl(descriptor_copy(t, (uint64_t)fd), F_SETFL, flags & SOCK_NONBLOCK ? O_NONBLOCK : 0);
        if (t->args[1]) address_write(t, server->remote, server->family);
    }
    syscall_return(t, fd);
}

static void start_connecting(struct socket *s, int program_fd) {
    if (!s->local.port) s->local.port = ephemeral_port(s->k, s->host);
    s->state = SOCKET_CONNECTING;
    s->peer = NULL;
    s->fin_sent = s->fin_received = s->is_forgotten = false;
    tcp_send(s, PACKET_SYN);
    if (s->host == s->remote_host) tcp_flush(s);
    if (s->peer) tcp_flush(s->peer);
    if (s->state == SOCKET_CONNECTING) socket_hide_room(s, program_fd);
}

void connection_establish(struct socket *s) {
    s->state = SOCKET_CONNECTED;
    s->heard_ns = s->k->now_ns;
    socket_show_room(s);
    tcp_watch(s);
    tcp_schedule_keepalive(s);
    host_request_poll(s->k, s->host);
}

/* A client that has no answer to its SYN sends it again. After a FIN, Linux lets a reader see the end of the stream,
 * whatever happens later. */
void connection_abort(struct socket *s, int error) {
    struct socket *client = s->first && s->first->kind == PACKET_ACCEPTED ? s->peer : NULL;
    tcp_discard(s);
    if (client && client->state == SOCKET_CONNECTING && client->peer == s) {
        client->peer = NULL;
        tcp_send(client, PACKET_SYN);
    }
    if (s->our_fd >= 0 && error && !s->fin_received) {
        s->error = error;
        socket_prepare_reset(s);
    }
    s->state = SOCKET_ENDED;
    s->is_forgotten = true;
    socket_detach(s);
}

/* Returns the result of a connect whose attempt is over. After a failure, the socket may connect again. */
static int report_attempt(struct socket *s, int copy) {
    s->connect_unreported = false;
    if (s->state == SOCKET_CONNECTED) return 0;
    int error = socket_take_error(s, copy);
    s->state = SOCKET_IDLE;
    if (!s->is_bound) s->local = s->family == AF_INET ? address_of_ipv4(INADDR_ANY, 0) : (struct address){0};
    return error ? error : ECONNABORTED;
}

static int begin_attempt(struct thread *t, struct socket *s, int copy) {
    struct raw_address to;
    int error = address_read(t, &to);
    if (!error) error = s->state == SOCKET_IDLE ? address_route(s, &to) : EISCONN;
    if (error) return error;
    s->connect_unreported = true;
    start_connecting(s, copy);
    return 0;
}

/* t->progress holds the error for an attempt that goes on after the call. */
void socket_connect(struct thread *t, struct socket *s, int copy) {
    bool blocks = !(fcntl(copy, F_GETFL) & O_NONBLOCK);
    if (!t->wake) {
        t->progress = s->connect_unreported ? EALREADY : EINPROGRESS;
        t->deadline = socket_deadline(t, copy, SO_SNDTIMEO);
        int error = s->connect_unreported ? 0 : begin_attempt(t, s, copy);
        if (error) {
            syscall_return(t, -error);
            return;
        }
    }
    if (s->state != SOCKET_CONNECTING && (blocks || t->progress == EALREADY)) {
        syscall_return(t, -report_attempt(s, copy));
    } else if (!blocks) {
        if (t->progress == EALREADY) throttle_count_fruitless(t);
        syscall_return(t, -(int64_t)t->progress);
    } else {
        wait_add_descriptor(t, copy, POLLOUT);
        syscall_block(t, WAIT_DESCRIPTORS, -(int64_t)t->progress);
    }
}

/* Dropping the messages of the queue closes their connections. */
static void stop_listening(struct socket *s, int copy) {
    uint32_t id;
    while (recv(copy, &id, sizeof id, MSG_DONTWAIT) > 0) continue;
    s->unaccepted = 0;
    s->state = SOCKET_IDLE;
    socket_show_room(s);
    socket_detach(s);
}

void socket_shutdown(struct thread *t, struct socket *s, int copy) {
    uint32_t how = (uint32_t)t->args[1];
    if (how > SHUT_RDWR) return; /* Linux returns the error */
    if (s->state == SOCKET_CONNECTED) {
        s->shut_read |= how != SHUT_WR;
        s->shut_write |= how != SHUT_RD;
        if (s->host == s->remote_host) t->k->net->unflushed = s;
        return;
    }
    syscall_return(t, s->state == SOCKET_IDLE || s->state == SOCKET_ENDED ? -ENOTCONN : 0);
    if (s->state == SOCKET_CONNECTING) connection_abort(s, ECONNRESET);
    if (s->state == SOCKET_LISTENING && how != SHUT_WR) stop_listening(s, copy);
}

int kernel_connect(struct kernel *k, uint8_t from, uint8_t to, uint16_t port, uint32_t *connection) {
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair)) return -1;
    struct socket *s = socket_add(k, from, AF_INET);
    s->local = address_of_ipv4(k->hosts[from].address, 0);
    s->remote = address_of_ipv4(k->hosts[to].address, port);
    s->remote_host = to;
    s->wake_bytes = CALLER_WAKE_BYTES;
    socket_attach(s, pair[0], pair[1]);
    start_connecting(s, pair[0]);
    *connection = s->id;
    return pair[0];
}

int kernel_connect_error(const struct kernel *k, uint32_t connection) {
    return k->net->sockets[connection]->error;
}

static void replace_our_end(struct socket *s, int fd, bool awaits_caller) {
    socket_detach(s);
    s->our_fd = fd;
    s->awaits_caller = awaits_caller;
    if (fd >= 0) net_watch(s->k, EPOLL_CTL_ADD, fd, EPOLLIN, NET_SOCKET, s->id);
}

/* Uses a path instead of an abstract name, because libcurl reuses a connection only if its address is printable. */
int kernel_unix_address(struct kernel *k, uint32_t connection, struct sockaddr_un *out, uint32_t *size) {
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    snprintf(out->sun_path, sizeof out->sun_path, "%.80s/sock%u", k->options.folder, connection);
    *size = sizeof *out;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)out, *size) || listen(fd, 1)) {
        if (fd >= 0) close(fd);
        return ENFILE;
    }
    replace_our_end(k->net->sockets[connection], fd, true);
    return 0;
}

void connection_accept_caller(struct socket *s) {
    struct sockaddr_un name;
    if (getsockname(s->our_fd, (struct sockaddr *)&name, &(socklen_t){sizeof name}) == 0) unlink(name.sun_path);
    replace_our_end(s, accept4(s->our_fd, NULL, NULL, SOCK_CLOEXEC), false);
}

uint32_t kernel_reset_connections(struct kernel *k, uint8_t a, uint8_t b) {
    uint32_t count = 0;
    for (size_t id = 0; id < k->net->sockets_count; id++) {
        struct socket *s = k->net->sockets[id], *peer = s->peer;
        if (s->host != a || !peer || peer->host != b || peer->peer != s) continue;
        if (s->state == SOCKET_CONNECTING || peer->state == SOCKET_CONNECTING) continue;
        if (s->our_fd < 0 && peer->our_fd < 0) continue;
        connection_abort(s, ECONNRESET);
        connection_abort(peer, ECONNRESET);
        count++;
    }
    return count;
}
