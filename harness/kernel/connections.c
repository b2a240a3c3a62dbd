/* Opens and ends TCP connections, for programs (connect and shutdown) and for the caller. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/un.h>
#include <unistd.h>

#include "harness/kernel/network.h"

#define CALLER_WAKE_BYTES 4096 /* waking the caller is dear, and it does not write byte by byte */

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
    uint32_t how = (uint32_t)syscall_arg(t, 1);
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
