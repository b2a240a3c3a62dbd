/*
 * Creates sockets, dispatches the calls on them, and keeps the options of TCP sockets.
 *
 * We know a TCP socket by its inode, so we need not track descriptors across dup and fork. We keep the options that a
 * program has set, and ask a shadow with the same options for every answer, so that Linux checks and rounds the values.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "harness/kernel/network.h"

#define ANSWER_BYTES_MAX 512

#define FILLER_BYTES 16384
#define TYPE_FLAGS (SOCK_NONBLOCK | SOCK_CLOEXEC)
#define FILLING_WRITES_MIN 256 /* so many writes of one byte fill a UNIX socket */
#define MULTIPATH_TCP 262      /* IPPROTO_MPTCP */

enum support {
    REFUSED,   /* it would need a capability, point into the program's memory, or change what the program reads */
    READ_ONLY, /* the shadow answers */
    KEPT,      /* we act on it, or it only tunes TCP */
    FORWARDED, /* the UNIX socket implements it */
};

static const uint8_t socket_level[] = {
    [SO_REUSEADDR] = KEPT,   [SO_REUSEPORT] = KEPT,     [SO_KEEPALIVE] = KEPT,     [SO_LINGER] = KEPT,
    [SO_RCVBUF] = KEPT,      [SO_BROADCAST] = KEPT,     [SO_OOBINLINE] = KEPT,     [SO_DONTROUTE] = KEPT,
    [SO_PRIORITY] = KEPT,    [SO_BINDTODEVICE] = KEPT,  [SO_SNDLOWAT] = KEPT,      [SO_MAX_PACING_RATE] = KEPT,
    [SO_SNDBUF] = FORWARDED, [SO_RCVTIMEO] = FORWARDED, [SO_SNDTIMEO] = FORWARDED, [SO_RCVLOWAT] = FORWARDED,
    [SO_TYPE] = READ_ONLY,   [SO_DOMAIN] = READ_ONLY,   [SO_PROTOCOL] = READ_ONLY, [SO_ACCEPTCONN] = READ_ONLY,
    [SO_ERROR] = READ_ONLY,  [SO_PEERCRED] = READ_ONLY, [SO_DEBUG] = READ_ONLY,    [SO_MARK] = READ_ONLY,
};
static const uint8_t tcp_level[] = {
    [TCP_NODELAY] = KEPT,      [TCP_CORK] = KEPT,         [TCP_QUICKACK] = KEPT,      [TCP_MAXSEG] = KEPT,
    [TCP_KEEPIDLE] = KEPT,     [TCP_KEEPINTVL] = KEPT,    [TCP_KEEPCNT] = KEPT,       [TCP_SYNCNT] = KEPT,
    [TCP_USER_TIMEOUT] = KEPT, [TCP_DEFER_ACCEPT] = KEPT, [TCP_WINDOW_CLAMP] = KEPT,  [TCP_LINGER2] = KEPT,
    [TCP_CONGESTION] = KEPT,   [TCP_FASTOPEN] = KEPT,     [TCP_NOTSENT_LOWAT] = KEPT, [TCP_FASTOPEN_CONNECT] = KEPT,
    [TCP_INFO] = READ_ONLY,
};
static const uint8_t ip_level[] = {
    [IP_TOS] = KEPT,      [IP_TTL] = KEPT,           [IP_MTU_DISCOVER] = KEPT,         [IP_RECVERR] = KEPT,
    [IP_FREEBIND] = KEPT, [IP_MULTICAST_ALL] = KEPT, [IP_BIND_ADDRESS_NO_PORT] = KEPT, [IP_OPTIONS] = READ_ONLY,
    [IP_RECVTOS] = KEPT,  [IP_RECVTTL] = KEPT,
};
static const uint8_t ipv6_level[] = {
    [IPV6_V6ONLY] = KEPT,         [IPV6_TCLASS] = KEPT,  [IPV6_UNICAST_HOPS] = KEPT, [IPV6_MTU_DISCOVER] = KEPT,
    [IPV6_MULTICAST_HOPS] = KEPT, [IPV6_RECVERR] = KEPT, [IPV6_RECVTCLASS] = KEPT,
};

static enum support support_of(int level, int name) {
    struct bytes table = level == SOL_SOCKET     ? bytes_of(socket_level, sizeof socket_level)
                         : level == IPPROTO_TCP  ? bytes_of(tcp_level, sizeof tcp_level)
                         : level == IPPROTO_IP   ? bytes_of(ip_level, sizeof ip_level)
                         : level == IPPROTO_IPV6 ? bytes_of(ipv6_level, sizeof ipv6_level)
                                                 : bytes_of(NULL, 0);
    return (size_t)name < table.size ? table.data[name] : REFUSED;
}

static int apply(int fd, const struct socket_option *o) {
    return setsockopt(fd, o->level, o->name, o->value, o->size) ? errno : 0;
}

int shadow_open(const struct socket *s) {
    int fd = host_socket(s->k, s->host, s->family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    for (size_t i = 0; fd >= 0 && i < s->options_count; i++) apply(fd, &s->options[i]);
    return fd;
}

/* Sets the options that the UNIX socket implements. */
static void options_apply(const struct socket *s, int program_fd) {
    for (size_t i = 0; i < s->options_count; i++)
        if (support_of(s->options[i].level, s->options[i].name) == FORWARDED) apply(program_fd, &s->options[i]);
}

static struct socket_option *find_option(const struct socket *s, int level, int name) {
    for (size_t i = 0; i < s->options_count; i++)
        if (s->options[i].level == level && s->options[i].name == name) return &s->options[i];
    return NULL;
}

int sockopt_value(const struct socket *s, int level, int name, int otherwise) {
    const struct socket_option *o = find_option(s, level, name);
    return o ? o->value[0] : otherwise;
}

bool option_resets_on_close(const struct socket *s) {
    const struct socket_option *linger = find_option(s, SOL_SOCKET, SO_LINGER);
    return linger && linger->value[0] && !linger->value[1];
}

static void keep_option(struct socket *s, const struct socket_option *o) {
    struct socket_option *place = find_option(s, o->level, o->name);
    if (!place) {
        s->options = xrealloc(s->options, ++s->options_count * sizeof *o);
        place = &s->options[s->options_count - 1];
    }
    *place = *o;
}

void options_inherit(struct socket *s, const struct socket *listener) {
    for (size_t i = 0; i < listener->options_count; i++) keep_option(s, &listener->options[i]);
}

static void refuse_option(struct thread *t, int level, int name) {
    report_finding(t, FINDING_UNSUPPORTED, "option %d of level %d on a TCP socket", name, level);
    syscall_return(t, -ENOPROTOOPT);
}

/* Returns Linux's error for the option. Programs set the same options on every connection, so we ask only once. */
static int try_option(const struct socket *s, const struct socket_option *o) {
    if (s->shadow >= 0) return apply(s->shadow, o);
    struct map64 *valid = &s->k->net->valid_options;
    uint64_t key = hash_bytes(bytes_of(o, sizeof *o), (uint64_t)s->family);
    if (map64_get(valid, key)) return 0;
    int shadow = shadow_open(s), error = apply(shadow, o);
    close(shadow);
    if (!error) map64_put(valid, key, &(bool){false});
    return error;
}

static void socket_set_option(struct thread *t, struct socket *s, int copy) {
    int size = (int)t->args[4];
    struct socket_option o = {(int)t->args[1], (int)t->args[2]};
    enum support support = support_of(o.level, o.name);
    o.size = (size_t)size < sizeof o.value ? (socklen_t)size : sizeof o.value;
    if (support < KEPT) {
        refuse_option(t, o.level, o.name);
        return;
    }
    int error = size < 0 ? EINVAL : !memory_read(t, t->args[3], o.value, o.size) ? EFAULT : try_option(s, &o);
    syscall_return(t, -error);
    if (error) return;
    keep_option(s, &o);
    if (support == FORWARDED) apply(copy, &o);
    if (o.level == SOL_SOCKET && o.name == SO_SNDBUF) s->wake_bytes = 1;
    tcp_schedule_keepalive(s);
}

uint8_t socket_tcp_state(const struct socket *s) {
    static const uint8_t states[] = {TCP_CLOSE, TCP_LISTEN, TCP_SYN_SENT, TCP_ESTABLISHED, TCP_CLOSE};
    if (s->state != SOCKET_CONNECTED) return states[s->state];
    return s->fin_received ? TCP_CLOSE_WAIT : s->shut_write ? TCP_FIN_WAIT2 : TCP_ESTABLISHED;
}

/* Corrects the answers that depend on the connection, of which the shadow knows nothing. */
static void correct_answer(struct socket *s, int copy, int level, int name, uint8_t *answer) {
    if (level == SOL_SOCKET && name == SO_ERROR) memcpy(answer, &(int){socket_take_error(s, copy)}, sizeof(int));
    if (level != IPPROTO_TCP || name != TCP_INFO) return;
    memset(answer, 0, ANSWER_BYTES_MAX); /* the shadow's times are real */
    answer[offsetof(struct tcp_info, tcpi_state)] = socket_tcp_state(s);
}

static void socket_get_option(struct thread *t, struct socket *s, int copy) {
    int level = (int)t->args[1], name = (int)t->args[2], room;
    uint8_t answer[ANSWER_BYTES_MAX] = {0};
    if (support_of(level, name) == REFUSED) {
        refuse_option(t, level, name);
        return;
    }
    int error = !memory_read(t, t->args[4], &room, sizeof room) ? EFAULT : room < 0 ? EINVAL : 0;
    if (!error) {
        socklen_t size = room < ANSWER_BYTES_MAX ? (socklen_t)room : ANSWER_BYTES_MAX;
        int shadow = s->shadow >= 0 ? s->shadow : shadow_open(s);
        error = getsockopt(shadow, level, name, answer, &size) ? errno : 0;
        if (shadow != s->shadow) close(shadow);
        if (!error) correct_answer(s, copy, level, name, answer);
        if (!error && !(memory_write(t, t->args[3], answer, size) && memory_write(t, t->args[4], &size, sizeof size)))
            error = EFAULT;
    }
    syscall_return(t, -error);
}

static uint64_t inode_of(int fd) {
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

static struct socket *socket_find(const struct kernel *k, uint64_t inode) {
    const uint64_t *id = inode ? map64_get(&k->net->ids, inode) : NULL;
    return id ? k->net->sockets[*id] : NULL;
}

bool is_tcp_socket(const struct kernel *k, uint64_t inode) {
    return socket_find(k, inode);
}

struct socket *socket_add(struct kernel *k, uint8_t host, int family) {
    struct net *net = k->net;
    struct socket *s = xmalloc(sizeof *s);
    *s = (struct socket){.k = k, .id = (uint32_t)net->sockets_count, .host = host, .family = family, .last = &s->first};
    s->our_fd = s->shadow = -1;
    s->arrival_ns = s->keepalive_ns = NEVER;
    s->wake_bytes = FILLING_WRITES_MIN;
    if (family == AF_INET) s->local = address_of_ipv4(INADDR_ANY, 0);
    ARRAY_ROOM(net->sockets, net->sockets_count, net->sockets_capacity);
    return net->sockets[net->sockets_count++] = s;
}

struct socket *socket_add_peer(struct socket *client, int family) {
    struct socket *s = socket_add(client->k, client->remote_host, family);
    s->local = client->remote;
    s->remote = client->local;
    s->remote_host = client->host;
    s->peer = client;
    client->peer = s;
    s->acknowledged = client->next_sequence;
    return s;
}

void socket_attach(struct socket *s, int program_fd, int our_fd) {
    bool inserted;
    s->inode = inode_of(program_fd);
    s->number = file_number(s->k, s->host, program_fd);
    *map64_put(&s->k->net->ids, s->inode, &inserted) = s->id;
    options_apply(s, program_fd);
    s->our_fd = our_fd;
    if (our_fd >= 0) net_watch(s->k, EPOLL_CTL_ADD, our_fd, 0, NET_SOCKET, s->id);
}

void socket_detach(struct socket *s) {
    socket_release_port(s);
    if (s->our_fd < 0) return;
    net_watch(s->k, EPOLL_CTL_DEL, s->our_fd, 0, NET_SOCKET, s->id);
    close(s->our_fd);
    s->our_fd = -1;
    s->filler = 0;
    host_request_poll(s->k, s->host);
    tcp_resume(s->peer);
}

void socket_hide_room(struct socket *s, int program_fd) {
    static const char zeros[FILLER_BYTES];
    while (descriptors_ready(&(struct pollfd){.fd = program_fd, .events = POLLOUT}, 1)) {
        ssize_t count = send(program_fd, zeros, sizeof zeros, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (count <= 0) return;
        s->filler += (size_t)count;
    }
}

void socket_show_room(struct socket *s) {
    char zeros[FILLER_BYTES];
    while (s->filler) {
        ssize_t count = recv(s->our_fd, zeros, s->filler < sizeof zeros ? s->filler : sizeof zeros, MSG_DONTWAIT);
        s->filler -= count > 0 ? (size_t)count : s->filler;
    }
}

/* The UNIX socket has an error of its own after a reset, and reading it clears it. */
int socket_take_error(struct socket *s, int copy) {
    int error = 0;
    getsockopt(copy, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    if (s->error) error = s->error;
    s->error = 0;
    return error;
}

static bool send_through_program(const struct socket *s, const struct program *p) {
    char path[64];
    bool found = false;
    snprintf(path, sizeof path, "/proc/%d/fd", p->pid);
    DIR *d = opendir(path);
    for (struct dirent *entry; d && !found && (entry = readdir(d));) {
        int fd = entry->d_name[0] == '.' ? -1 : (int)syscall(SYS_pidfd_getfd, p->pidfd, atoi(entry->d_name), 0);
        struct statx status = {0};
        if (fd < 0) continue;
        statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO, &status);
        found = S_ISSOCK(status.stx_mode) && status.stx_ino == s->inode;
        if (found) send(fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
        close(fd);
    }
    if (d) closedir(d);
    return found;
}

/* A UNIX socket gets ECONNRESET if its peer is closed with unread data. So we send a byte from the program's end. */
void socket_prepare_reset(const struct socket *s) {
    const struct kernel *k = s->k;
    int unread = 0;
    if (ioctl(s->our_fd, FIONREAD, &unread) || unread) return;
    for (size_t i = 0; i < k->programs_count; i++)
        if (k->programs[i]->host == s->host && send_through_program(s, k->programs[i])) return;
}

static int64_t close_in_program(struct thread *t, int fd) {
    return syscall_execute_as(t, CALL_close, (uint64_t[6]){(uint64_t)fd});
}

/* Has the thread make a pair of UNIX sockets, and takes one. Returns the other, or a negative errno value. */
static int make_pair(struct thread *t, struct socket *s, uint64_t flags) {
    int pair[2];
    int64_t failed =
        syscall_execute_as(t, CALL_socketpair, (uint64_t[6]){AF_UNIX, SOCK_STREAM | flags, 0, SCRATCH_PAGE});
    if (failed || !memory_read(t, SCRATCH_PAGE, pair, sizeof pair)) return failed ? (int)failed : -ENOMEM;
    int copy = descriptor_copy(t, (uint64_t)pair[0]);
    int our_fd = copy < 0 ? -1 : fcntl(descriptor_copy(t, (uint64_t)pair[1]), F_DUPFD_CLOEXEC, 0);
    close_in_program(t, pair[1]);
    if (our_fd < 0) {
        close_in_program(t, pair[0]);
        return -ENFILE;
    }
    socket_attach(s, copy, our_fd);
    return pair[0];
}

static void create_tcp_socket(struct thread *t, int family, uint64_t flags) {
    struct socket *s = socket_add(t->k, t->program->host, family);
    s->go_pid = t->program->is_go ? t->program->pid : 0;
    if (family == AF_INET6) { /* this machine may lack it */
        int shadow = shadow_open(s);
        if (shadow < 0) return;
        close(shadow);
    }
    syscall_return(t, make_pair(t, s, flags));
}

/* A failed connect has closed our end. A program that uses the socket again gets a new pair under the same number. */
static void renew_pair(struct thread *t, struct socket *s, int copy) {
    uint64_t fd = t->args[0];
    int64_t descriptor_flags = syscall_execute_as(t, CALL_fcntl, (uint64_t[6]){fd, F_GETFD});
    int fresh = make_pair(t, s, fcntl(copy, F_GETFL) & O_NONBLOCK ? SOCK_NONBLOCK : 0);
    if (fresh < 0) return;
    syscall_execute_as(t, CALL_dup3, (uint64_t[6]){(uint64_t)fresh, fd, descriptor_flags & FD_CLOEXEC ? O_CLOEXEC : 0});
    close_in_program(t, fresh);
}

static void refuse_socket(struct thread *t, int error) {
    report_finding(t, FINDING_UNSUPPORTED, "sockets of family %d, type %d and protocol %d", (int)t->args[0],
                   (int)t->args[1] & ~TYPE_FLAGS, (int)t->args[2]);
    syscall_return(t, -error);
}

/* Linux handles UNIX sockets, which stay within a host and have no timers, and the netlink that describes the host's
 * interfaces. Three refusals are no finding, because their users have another way: Go tries multipath TCP, PAM tries
 * auditing, and ss tries netlink before /proc/net. */
void handle_socket(struct thread *t) {
    int family = (int)t->args[0], type = (int)t->args[1], protocol = (int)t->args[2];
    int kind = type & ~TYPE_FLAGS;
    bool is_ip = family == AF_INET || family == AF_INET6, is_netlink = family == AF_NETLINK;
    if (family == AF_UNIX || (is_netlink && protocol == NETLINK_ROUTE)) return;
    if (family <= AF_UNSPEC || kind <= 0 || kind > SOCK_PACKET) return; /* Linux returns the error */
    if (is_ip && kind == SOCK_STREAM && (!protocol || protocol == IPPROTO_TCP))
        create_tcp_socket(t, family, (uint64_t)(type & TYPE_FLAGS));
    else if (is_ip && kind == SOCK_DGRAM && (!protocol || protocol == IPPROTO_UDP))
        syscall_execute(t);
    else if ((is_ip && protocol == MULTIPATH_TCP) ||
             (is_netlink && (protocol == NETLINK_AUDIT || protocol == NETLINK_SOCK_DIAG)))
        syscall_return(t, -EPROTONOSUPPORT);
    else
        refuse_socket(t, is_ip && kind == SOCK_RAW ? EPERM : is_ip || is_netlink ? EPROTONOSUPPORT : EAFNOSUPPORT);
    if (t->answered && !(type & SOCK_NONBLOCK) && syscall_result(t) >= 0) {
        int64_t fd = syscall_result(t);
        program_watch_io(t);
        syscall_return(t, fd);
    }
}

static void get_peer_name(struct thread *t, const struct socket *s) {
    syscall_return(t, s->state == SOCKET_CONNECTED ? -address_write(t, s->remote, s->family) : -ENOTCONN);
}

static void handle_tcp_call(struct thread *t, struct socket *s, int copy) {
    bool starts_use = t->call == CALL_bind || t->call == CALL_listen || t->call == CALL_connect;
    if (starts_use && s->state == SOCKET_IDLE && s->our_fd < 0) {
        renew_pair(t, s, copy);
        copy = descriptor_copy(t, t->args[0]);
        if (s->our_fd < 0) {
            syscall_return(t, -ENOBUFS);
            return;
        }
    }
    switch (t->call) {
    case CALL_bind: socket_bind(t, s); break;
    case CALL_listen: socket_listen(t, s, copy); break;
    case CALL_connect: socket_connect(t, s, copy); break;
    case CALL_shutdown: socket_shutdown(t, s, copy); break;
    case CALL_setsockopt: socket_set_option(t, s, copy); break;
    case CALL_getsockopt: socket_get_option(t, s, copy); break;
    case CALL_getsockname: syscall_return(t, -address_write(t, s->local, s->family)); break;
    case CALL_getpeername: get_peer_name(t, s); break;
    default: socket_accept(t, s, copy);
    }
}

/* On a UNIX socket, accept waits for a client, and connect for room in the listener's backlog. */
static void handle_native_call(struct thread *t, int copy) {
    int listens = 0;
    if (t->call == CALL_accept || t->call == CALL_accept4) {
        getsockopt(copy, SOL_SOCKET, SO_ACCEPTCONN, &listens, &(socklen_t){sizeof listens});
        if (listens) descriptor_await_input(t, copy);
    } else if (t->call == CALL_connect && !(fcntl(copy, F_GETFL) & O_NONBLOCK)) {
        if (!t->wake) t->deadline = socket_deadline(t, copy, SO_SNDTIMEO);
        if (!syscall_try(t, t->args)) syscall_block(t, WAIT_ACTIVITY, -EAGAIN);
    }
}

void handle_socket_call(struct thread *t) {
    int copy = descriptor_copy(t, t->args[0]);
    if (copy < 0) return; /* Linux returns the error */
    struct socket *s = socket_find(t->k, inode_of(copy));
    if (s)
        handle_tcp_call(t, s, copy);
    else if (is_udp_socket(copy))
        udp_handle_call(t, copy);
    else
        handle_native_call(t, copy);
}

/* Returns the error of a read or write that the UNIX socket would not give, or 0. */
static int transfer_error(struct thread *t, struct socket *s, int copy, bool writes, uint64_t flags) {
    int unread = 0;
    if (writes && flags & (MSG_OOB | MSG_FASTOPEN)) {
        report_finding(t, FINDING_UNSUPPORTED, flags & MSG_OOB ? "urgent data of TCP" : "TCP Fast Open");
        return EOPNOTSUPP;
    }
    if (flags & MSG_ERRQUEUE && !writes) return EAGAIN;
    if (s->error && (writes || ioctl(copy, FIONREAD, &unread) || !unread)) return socket_take_error(s, copy);
    if (s->state == SOCKET_IDLE || s->state == SOCKET_LISTENING) return writes ? EPIPE : ENOTCONN;
    bool may_block = s->state != SOCKET_CONNECTING || !(flags & MSG_DONTWAIT || fcntl(copy, F_GETFL) & O_NONBLOCK);
    return may_block ? 0 : EAGAIN;
}

bool socket_answers_io(struct thread *t, int copy, uint64_t inode, bool writes, uint64_t flags) {
    struct socket *s = socket_find(t->k, inode);
    if (!s) {
        if (writes && is_udp_socket(copy)) udp_send(t, copy);
        return t->answered;
    }
    if (writes && s->host == s->remote_host) t->k->net->unflushed = s;
    if (t->progress) { /* an error waits for the next call */
        if (writes && s->state == SOCKET_ENDED) syscall_return(t, (int64_t)t->progress);
        return t->answered;
    }
    int error = transfer_error(t, s, copy, writes, flags);
    if (error) syscall_return(t, -error);
    if (error == EAGAIN) throttle_count_fruitless(t);
    if (error == EPIPE && !(flags & MSG_NOSIGNAL)) {
        syscall(SYS_tgkill, t->program->pid, t->tid, SIGPIPE);
        program_note_signal(t->program);
    }
    if (writes) s->wake_bytes = 1; /* this program may poll for room before it has filled the socket */
    return error;
}
