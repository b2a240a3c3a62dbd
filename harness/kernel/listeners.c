/* Emulates bind, listen and accept. Each connection reaches a listener as a message that carries its descriptor, so the
 * listener is readable exactly while it has one to accept. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "harness/kernel/network.h"

#define BACKLOG_MAX 4096u         /* Linux's default for somaxconn */
#define LARGE_BUFFER_BYTES 212992 /* the most that Linux allows by default; it then doubles the number */

struct handover { /* a message with the id of a socket and its descriptor */
    struct msghdr header;
    struct iovec buffer;
    uint32_t id;
    _Alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(sizeof(int))];
};

/* Returns a message whose pointers are right if it lies at this address. */
static struct handover handover_at(uintptr_t at) {
    struct handover m = {.buffer = {(void *)(at + offsetof(struct handover, id)), sizeof m.id}};
    m.header.msg_iov = (void *)(at + offsetof(struct handover, buffer));
    m.header.msg_iovlen = 1;
    m.header.msg_control = (void *)(at + offsetof(struct handover, control));
    m.header.msg_controllen = sizeof m.control;
    return m;
}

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
    uint32_t backlog = (uint32_t)syscall_arg(t, 1);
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

static bool hand_over(const struct socket *listener, uint32_t id, int fd) {
    struct handover m;
    m = handover_at((uintptr_t)&m);
    m.id = id;
    struct cmsghdr *rights = CMSG_FIRSTHDR(&m.header);
    *rights = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(m.control + CMSG_LEN(0), &fd, sizeof fd);
    return sendmsg(listener->our_fd, &m.header, MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
}

static struct socket *add_server(struct socket *listener, struct socket *client) {
    struct socket *s = socket_add(client->k, listener->host, listener->family);
    s->local = client->remote;
    s->remote = client->local;
    s->remote_host = client->host;
    s->is_unaccepted = true;
    s->peer = client;
    client->peer = s;
    s->acknowledged = client->next_sequence;
    listener->unaccepted++;
    options_inherit(s, listener);
    return s;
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
    if (!hand_over(listener, (uint32_t)client->k->net->sockets_count, pair[0])) {
        for (int i = 0; !joins && i < 2; i++) close(pair[i]);
        return EAGAIN;
    }
    struct socket *server = add_server(listener, client);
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

/* Has the thread receive the first descriptor of the queue. Returns it or a negative errno value. It only peeks, so
 * that the connection stays queued if the program has too many descriptors. */
static int receive_descriptor(struct thread *t, bool close_on_exec, uint32_t *id) {
    struct handover m = handover_at(SCRATCH_PAGE);
    uint64_t flags = MSG_PEEK | MSG_DONTWAIT | (close_on_exec ? (uint64_t)MSG_CMSG_CLOEXEC : 0);
    int fd;
    memory_write(t, SCRATCH_PAGE, &m, sizeof m);
    if (syscall_execute_as(t, CALL_recvmsg, (uint64_t[6]){syscall_arg(t, 0), SCRATCH_PAGE, flags}) <= 0 ||
        !memory_read(t, SCRATCH_PAGE, &m, sizeof m))
        return -EAGAIN;
    *id = m.id;
    memcpy(&fd, m.control + CMSG_LEN(0), sizeof fd);
    return m.header.msg_flags & MSG_CTRUNC ? -EMFILE : fd;
}

void socket_accept(struct thread *t, struct socket *s, int copy) {
    int flags = t->call == CALL_accept4 ? (int)syscall_arg(t, 3) : 0;
    uint32_t id = 0;
    if (s->state != SOCKET_LISTENING || flags & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) {
        syscall_return(t, -EINVAL);
        return;
    }
    if (!descriptor_await_input(t, copy)) return;
    int fd = s->unaccepted ? receive_descriptor(t, flags & SOCK_CLOEXEC, &id) : -EAGAIN;
    if (fd >= 0) {
        struct socket *server = t->k->net->sockets[id];
        recv(copy, &id, sizeof id, MSG_DONTWAIT);
        s->unaccepted--;
        server->is_unaccepted = false;
        fcntl(descriptor_copy(t, (uint64_t)fd), F_SETFL, flags & SOCK_NONBLOCK ? O_NONBLOCK : 0);
        if (syscall_arg(t, 1)) address_write(t, server->remote, server->family);
    }
    syscall_return(t, fd);
}
