/*
 * Opens and ends TCP connections, for programs (bind, listen, accept, connect, shutdown and close) and for the caller.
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

#include "harness/kernel/network/internal.h"

#define BACKLOG_MAX 4096u      /* Linux's default for somaxconn */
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

static bool reuses_address(const struct socket *s) {
    return sockopt_value(s, SOL_SOCKET, SO_REUSEADDR, 0) || sockopt_value(s, SOL_SOCKET, SO_REUSEPORT, 0);
}

/* The shadows know only bound sockets. A connection keeps its port, too, up to the end of TIME_WAIT. */
static bool is_used_by_connection(const struct socket *s, struct address a) {
    const struct net *net = s->k->net;
    for (size_t id = 0; id < net->sockets_count; id++) {
        const struct socket *other = net->sockets[id];
        if (other->host != s->host || other->local.port != a.port || other->tcp.state == TCP_CLOSE) continue;
        bool overlaps = address_is_wildcard(a)
                            ? IN6_IS_ADDR_V4MAPPED(&a.ip) == IN6_IS_ADDR_V4MAPPED(&other->local.ip) ||
                                  (s->family == AF_INET6 && !sockopt_value(s, IPPROTO_IPV6, IPV6_V6ONLY, 0))
                            : IN6_ARE_ADDR_EQUAL(&a.ip, &other->local.ip);
        if (overlaps && !(reuses_address(s) && reuses_address(other))) return true;
    }
    return false;
}

static int take_port(struct socket *s, struct raw_address a) {
    struct net *net = s->k->net;
    network_read_sockets(s->k); /* the program may just have closed a socket at this port */
    int shadow = shadow_open(s), error = shadow < 0 ? ENOBUFS : address_bind(s->k, s->host, shadow, a);
    if (!error && a.v4.sin_port && is_used_by_connection(s, address_of_socket(shadow))) error = EADDRINUSE;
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
    if (!error && is_port_forbidden(t, &a)) error = EACCES;
    syscall_return(t, error ? -error : s->is_bound || s->state != SOCKET_IDLE ? -EINVAL : -take_port(s, a));
}

void socket_listen(struct thread *t, struct socket *s, int copy) {
    uint32_t backlog = (uint32_t)t->args[1];
    int error = s->state == SOCKET_IDLE || s->state == SOCKET_LISTENING ? 0 : EINVAL;
    if (!error) network_read_sockets(t->k);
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
static struct socket *find_listener(const struct net *net, uint8_t host, struct address at, uint16_t client_port) {
    struct socket *best = nullptr;
    uint64_t best_rank = 0;
    for (size_t i = 0; i < net->bound_count; i++) {
        struct socket *s = net->bound[i];
        int closeness = match(s, host, at);
        uint64_t rank = (uint64_t)closeness << 32 | (uint32_t)hash_mix(hash_u64(s->id), client_port);
        if (!closeness || rank <= best_rank) continue;
        best = s;
        best_rank = rank;
    }
    return best;
}

static bool is_full(const struct socket *listener) {
    return listener->unaccepted > listener->backlog;
}

static struct socket *add_server(struct socket *listener, struct address local, struct address remote, uint8_t from) {
    struct socket *s = socket_add(listener->k, listener->host, listener->family);
    s->listener = listener;
    s->local = local;
    s->remote = remote;
    s->remote_host = from;
    s->go_pid = listener->go_pid;
    options_inherit(s, listener);
    return s;
}

static void end_first_wait(struct socket *listener) {
    struct socket *first = listener->last_waiting->next_waiting;
    close(first->waiting_fd);
    listener->last_waiting->next_waiting = first->next_waiting;
    if (first == listener->last_waiting) listener->last_waiting = nullptr;
}

void listener_drop_waiting(struct socket *s) {
    while (s->last_waiting) end_first_wait(s);
}

static void pass_on_waiting(struct socket *listener) {
    while (listener->last_waiting) {
        const struct socket *first = listener->last_waiting->next_waiting;
        if (!descriptor_send(listener->our_fd, first->waiting_fd, first->id)) return;
        end_first_wait(listener);
    }
}

/* Queues the program's end of the connection for accept. */
static bool hand_over(struct socket *s, int program_fd, int our_fd) {
    struct socket *last = s->listener->last_waiting;
    if (last || !descriptor_send(s->listener->our_fd, program_fd, s->id)) {
        if ((s->waiting_fd = fcntl(program_fd, F_DUPFD_CLOEXEC, 0)) < 0) return false;
        s->next_waiting = last ? last->next_waiting : s;
        if (last) last->next_waiting = s;
        s->listener->last_waiting = s;
    }
    s->is_unaccepted = true;
    s->listener->unaccepted++;
    socket_attach(s, program_fd, our_fd);
    socket_wake(s);
    return true;
}

bool kernel_listens(const struct kernel *k, uint8_t host) {
    for (size_t i = 0; i < k->net->bound_count; i++) {
        const struct socket *s = k->net->bound[i];
        if (s->host == host && s->state == SOCKET_LISTENING && address_is_wildcard(s->local)) return true;
    }
    return false;
}

bool listener_on_syn(struct kernel *k, const struct packet *p) {
    if (name_server_on_syn(k, p)) return true;
    struct socket *listener = find_listener(k->net, p->to, p->destination, p->source.port);
    if (!listener || is_full(listener)) return listener;
    struct socket *s = add_server(listener, p->destination, p->source, p->from);
    s->deferred_until_ns = k->now_ns + (uint64_t)sockopt_value(s, IPPROTO_TCP, TCP_DEFER_ACCEPT, 0) * NS_PER_S;
    connection_open(s, &p->segment);
    return true;
}

bool listener_lets_pass(const struct socket *s, const struct tcp_segment *segment) {
    if (s->serves_names) return true;
    if (s->tcp.state != TCP_SYN_RECV || segment->flags & (TH_SYN | TH_RST) || s->listener->state != SOCKET_LISTENING)
        return true;
    return !is_full(s->listener) &&
           (segment->data.size || segment->flags & TH_FIN || s->k->now_ns >= s->deferred_until_ns);
}

static bool admit(struct socket *s) {
    int pair[2];
    if (s->listener->state != SOCKET_LISTENING || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
        return false;
    bool is_queued = hand_over(s, pair[0], pair[1]);
    close(pair[0]);
    if (!is_queued) close(pair[1]);
    return is_queued;
}

void connection_establish(struct socket *s) {
    if (s->listener && !admit(s))
        tcp_reset(&s->tcp);
    else
        s->state = SOCKET_CONNECTED;
}

/* A Go program that connects to itself, as etcd's JSON gateway does, gets both ends of one pair, which saves us a third
 * of etcd's packets. Other programs would notice that a UNIX socket closes differently, and gain less. */
static bool join_to_itself(struct socket *client) {
    struct socket *listener = find_listener(client->k->net, client->host, client->remote, client->local.port);
    if (!listener || !client->go_pid || client->go_pid != listener->go_pid || is_full(listener)) return false;
    struct socket *server = add_server(listener, client->remote, client->local, client->host);
    if (!hand_over(server, client->our_fd, -1)) return false;
    server->joined = client;
    client->joined = server;
    server->state = client->state = SOCKET_CONNECTED;
    socket_detach(client);
    stream_tend_joined(client);
    return true;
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
        pass_on_waiting(s);
        server->is_unaccepted = false;
        server->holder = t->program->pid;
        server->holder_fd = fd;
        fcntl(descriptor_copy(t, (uint64_t)fd), F_SETFL, flags & SOCK_NONBLOCK ? O_NONBLOCK : 0);
        if (t->args[1]) address_write(t, server->remote, server->family);
    }
    syscall_return(t, fd);
}

/* Returns false if no port is free. One in TIME_WAIT counts as free, as with Linux's tcp_tw_reuse. */
static bool find_port(struct socket *s) {
    for (uint32_t tries = s->is_bound ? 1 : EPHEMERAL_PORTS; tries; tries--) {
        if (!s->is_bound) s->local.port = ephemeral_port(s->k, s->host);
        struct socket *other = connection_find(s->k, s->host, s->local, s->remote);
        if (other && other->tcp.state == TCP_TIME_WAIT) tcp_abort(&other->tcp, 0);
        if (!other || other->tcp.state == TCP_CLOSE) return true;
    }
    return false;
}

static void start_connecting(struct socket *s, int program_fd) {
    if (s->host == s->remote_host) {
        network_read_sockets(s->k); /* the program may just have closed the listener */
        if (join_to_itself(s)) return;
    }
    connection_open(s, nullptr);
    if (s->state == SOCKET_CONNECTING) socket_hide_room(s, program_fd);
}

/* Returns the result of a connect whose attempt is over. After a failure, the socket may connect again. */
static int report_attempt(struct socket *s, int copy) {
    s->connect_unreported = false;
    if (s->state == SOCKET_CONNECTED) return 0;
    int error = socket_take_error(s, copy);
    s->state = SOCKET_IDLE;
    if (!s->is_bound) s->local = s->family == AF_INET ? address_of_ipv4(INADDR_ANY, 0) : (struct address){};
    return error ? error : ECONNABORTED;
}

static int begin_attempt(struct thread *t, struct socket *s, int copy) {
    struct raw_address to;
    int error = address_read(t, &to);
    if (!error && to.any.sa_family == AF_UNSPEC)
        report_finding(t, FINDING_UNSUPPORTED, "connect with AF_UNSPEC, which would disconnect a TCP socket");
    if (!error) error = s->state == SOCKET_IDLE ? address_route(s, &to) : EISCONN;
    if (!error && !find_port(s)) error = EADDRNOTAVAIL;
    if (error) return error;
    port_set_owner(s->k, s->host, IPPROTO_TCP, s->local.port, t->program->is_observer ? KERNEL_OBSERVER : s->host);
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
        if (t->progress == EALREADY) pace_note_fruitless(t);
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

static void connection_abort(struct socket *s, int error) {
    tcp_abort(&s->tcp, error);
    stream_update(s);
}

void socket_shutdown(struct thread *t, struct socket *s, int copy) {
    uint32_t how = (uint32_t)t->args[1];
    if (how > SHUT_RDWR) return; /* Linux returns the error */
    if (s->state == SOCKET_CONNECTED) {
        s->shut_read |= how != SHUT_WR;
        if (how != SHUT_RD) stream_shut_output(s);
        return;
    }
    syscall_return(t, s->state == SOCKET_IDLE || s->state == SOCKET_ENDED ? -ENOTCONN : 0);
    if (s->state == SOCKET_CONNECTING) connection_abort(s, ECONNRESET);
    if (s->state == SOCKET_LISTENING && how != SHUT_WR) stop_listening(s, copy);
}

/* Runs only in a program that has set a linger time. The last close of such a socket waits for the peer. */
void handle_close(struct thread *t) {
    struct socket *s = t->wake ? t->k->net->sockets[t->key] : socket_of(t->k, descriptor_copy(t, t->args[0]));
    thread_close_copies(t);
    if (!s || s->joined || socket_linger_s(s) <= 0) return;
    if (!t->wake) {
        syscall_execute(t);
        network_read_sockets(t->k);
        t->key = s->id;
        t->deadline = deadline_after(t, (uint64_t)socket_linger_s(s) * NS_PER_S);
    }
    s->has_waiter =
        s->tcp.is_orphan && stream_has_unacknowledged(s) && !deadline_has_passed(t) && !signal_interrupts(t);
    if (s->has_waiter)
        thread_wait(t, WAIT_SOCKET);
    else
        syscall_return(t, 0);
}

int kernel_connect(struct kernel *k, uint8_t from, uint32_t address, uint16_t port, uint32_t *connection) {
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair)) return -1;
    struct socket *s = socket_add(k, real_host(k, from), AF_INET);
    s->local = address_of_ipv4(k->net->addresses[s->host], 0);
    s->remote = address_of_ipv4(address, port);
    s->remote_host = kernel_find_host(k, address);
    address_choose_node(s);
    s->wake_bytes = CALLER_WAKE_BYTES;
    s->is_callers = true;
    socket_attach(s, pair[0], pair[1]);
    find_port(s);
    port_set_owner(k, s->host, IPPROTO_TCP, s->local.port, from);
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
    s->watched_events = EPOLLIN;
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
    replace_our_end(s, accept4(s->our_fd, nullptr, nullptr, SOCK_CLOEXEC), false);
}

static bool direction_matches(const struct filter *f, struct address from, struct address to) {
    struct segment ack = {from.ip, to.ip, from.port, to.port, TH_ACK};
    struct buffer frame = wire_packet_frame((struct wire_packet){.segment = &ack});
    bool matches = filter_matches(f, bytes_of(frame.data, frame.size));
    buffer_free(&frame);
    return matches;
}

uint32_t kernel_reset_connections(struct kernel *k, uint8_t a, uint8_t b, const struct filter *only) {
    uint32_t counts[2] = {};
    for (size_t id = 0; id < k->net->sockets_count; id++) {
        struct socket *s = k->net->sockets[id];
        uint8_t near = link_end(k, s->host, IPPROTO_TCP, s->local.port);
        uint8_t far = link_end(k, s->remote_host, IPPROTO_TCP, s->remote.port);
        bool is_between = (near == a && far == b) || (near == b && far == a);
        if (!is_between || s->state == SOCKET_CONNECTING || s->tcp.state == TCP_CLOSE) continue;
        if (only && !direction_matches(only, s->local, s->remote) && !direction_matches(only, s->remote, s->local))
            continue;
        counts[s->host == b] += s->our_fd >= 0;
        connection_abort(s, ECONNRESET);
    }
    return counts[0] > counts[1] ? counts[0] : counts[1];
}
