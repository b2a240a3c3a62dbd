/*
 * Creates sockets, and dispatches the calls on them. We know a TCP socket by its inode, so we need not track
 * descriptors across dup and fork.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "harness/kernel/network/internal.h"

#define TYPE_FLAGS (SOCK_NONBLOCK | SOCK_CLOEXEC)
#define FILLING_WRITES_MIN 256 /* so many writes of one byte fill a UNIX socket */
#define MULTIPATH_TCP 262      /* IPPROTO_MPTCP */

static uint64_t inode_of(int fd) {
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

static struct socket *socket_find(const struct kernel *k, uint64_t inode) {
    const uint64_t *id = inode ? map64_get(&k->net->ids, inode) : nullptr;
    return id ? k->net->sockets[*id] : nullptr;
}

struct socket *socket_of(const struct kernel *k, int copy) {
    return socket_find(k, inode_of(copy));
}

bool socket_leads_to_node(const struct kernel *k, int copy) {
    const struct socket *s = socket_of(k, copy);
    if (!s) return is_udp_socket(copy);
    return s->state == SOCKET_CONNECTED && s->remote_host != HOST_NONE && s->remote_host != s->host &&
           !is_caller_host(k, s->remote_host);
}

bool is_tcp_socket(const struct kernel *k, uint64_t inode) {
    return socket_find(k, inode);
}

static bool is_new_socket(const struct socket *s, uint8_t host) {
    return s && s->host == host && s->state == SOCKET_IDLE && s->our_fd >= 0;
}

bool descriptor_is_new_socket(const struct kernel *k, uint8_t host, int copy) {
    return is_new_socket(socket_of(k, copy), host);
}

bool host_has_new_socket(struct kernel *k, uint8_t host) {
    struct net *net = k->net;
    size_t *first = &net->first_new_socket[host];
    while (*first < net->sockets_count && !is_new_socket(net->sockets[*first], host)) ++*first;
    return *first != net->sockets_count;
}

static void write_address(struct buffer *text, struct address a, int family) {
    for (int i = family == AF_INET ? 3 : 0; i < 4; i++) buffer_printf(text, "%08X", a.ip.s6_addr32[i]);
    buffer_printf(text, ":%04X ", a.port);
}

static bool is_listed(const struct socket *s) {
    if (s->state != SOCKET_LISTENING) return s->tcp.state != TCP_CLOSE;
    return !descriptors_ready(&(struct pollfd){.fd = s->our_fd}, 1);
}

void sockets_list(const struct net *net, uint8_t host, int family, struct buffer *text) {
    for (size_t id = 0, row = 0; id < net->sockets_count; id++) {
        const struct socket *s = net->sockets[id];
        if (s->host != host || s->family != family || !is_listed(s)) continue;
        buffer_printf(text, "%4zu: ", row++);
        write_address(text, s->local, family);
        write_address(text, s->state == SOCKET_LISTENING ? (struct address){} : socket_peer(s), family);
        buffer_printf(text, "%02X 00000000:%08X 00:00000000 00000000 %5u        0 %llu 1 %016d 100 0 0 10 0\n",
                      socket_tcp_state(s), s->unaccepted, getuid(),
                      s->is_unaccepted || s->our_fd < 0 ? 0 : (unsigned long long)s->number, 0);
    }
}

struct socket *socket_add(struct kernel *k, uint8_t host, int family) {
    struct net *net = k->net;
    struct socket *s = xmalloc(sizeof *s);
    *s = (struct socket){.k = k, .id = (uint32_t)net->sockets_count, .host = host, .family = family};
    s->our_fd = s->shadow = -1;
    s->timer_ns = NEVER;
    tcp_abort(&s->tcp, 0);
    s->wake_bytes = FILLING_WRITES_MIN;
    if (family == AF_INET) s->local = address_of_ipv4(INADDR_ANY, 0);
    ARRAY_ROOM(net->sockets, net->sockets_count, net->sockets_capacity);
    return net->sockets[net->sockets_count++] = s;
}

void socket_attach(struct socket *s, int program_fd, int our_fd) {
    s->inode = inode_of(program_fd);
    s->number = file_number(s->k, s->host, program_fd);
    *map64_put(&s->k->net->ids, s->inode, nullptr) = s->id;
    options_apply(s, program_fd);
    s->our_fd = our_fd;
    if (our_fd >= 0) net_watch(s->k, EPOLL_CTL_ADD, our_fd, 0, NET_SOCKET, s->id);
}

void socket_detach(struct socket *s) {
    socket_release_port(s);
    listener_drop_waiting(s);
    if (s->our_fd < 0) return;
    net_watch(s->k, EPOLL_CTL_DEL, s->our_fd, 0, NET_SOCKET, s->id);
    close(s->our_fd);
    s->our_fd = -1;
    s->filler = 0;
    s->watched_events = 0;
    socket_wake(s);
}

void socket_wake(struct socket *s) {
    s->k->net->has_woken = true;
    if (s->has_waiter) threads_wake(s->k, s->host, WAIT_SOCKET, s->id);
    host_note_event(s->k, s->host);
}

/* The UNIX socket has an error of its own after a reset, and reading it clears it. */
int socket_take_error(struct socket *s, int copy) {
    int error = 0;
    getsockopt(copy, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    if (s->error) error = s->error;
    s->error = 0;
    return error;
}

/* The second descriptor of the pair is only for a moment, but it counts against the limit. */
static int explain_lack_of_descriptors(struct thread *t) {
    int64_t fd = syscall_execute_as(t, CALL_socket, (uint64_t[6]){AF_UNIX, SOCK_STREAM});
    if (fd < 0) return (int)fd;
    close_in_program(t, (int)fd);
    report_finding(t, FINDING_UNSUPPORTED, "a TCP socket as the last descriptor below the limit");
    return -EMFILE;
}

/* Has the thread make a pair of UNIX sockets, and takes one. Returns the other, or a negative errno value. */
static int make_pair(struct thread *t, struct socket *s, uint64_t flags) {
    int pair[2];
    int64_t failed =
        syscall_execute_as(t, CALL_socketpair, (uint64_t[6]){AF_UNIX, SOCK_STREAM | flags, 0, SCRATCH_PAGE});
    if (failed == -EMFILE) return explain_lack_of_descriptors(t);
    if (failed || !memory_read(t, SCRATCH_PAGE, pair, sizeof pair)) return failed ? (int)failed : -ENOMEM;
    int copy = descriptor_copy(t, (uint64_t)pair[0]);
    int our_fd = copy < 0 ? -1 : fcntl(descriptor_copy(t, (uint64_t)pair[1]), F_DUPFD_CLOEXEC, 0);
    close_in_program(t, pair[1]);
    if (our_fd < 0) {
        close_in_program(t, pair[0]);
        return -ENFILE;
    }
    socket_attach(s, copy, our_fd);
    s->holder = t->program->pid;
    s->holder_fd = pair[0];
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

/* Finds the first epoll of the program that watches a descriptor. Returns -1 if there is none. */
static int find_epoll(const struct thread *t, int fd, struct epoll_event *event) {
    char path[64], text[PAGE_BYTES], start[32];
    int found = -1;
    snprintf(start, sizeof start, "tfd: %8d events:", fd);
    DIR *d = proc_open_folder(t->tid, "fdinfo");
    for (struct dirent *entry; d && found < 0 && (entry = readdir(d));) {
        snprintf(path, sizeof path, "fdinfo/%d", atoi(entry->d_name));
        proc_read(t->tid, path, text, sizeof text);
        char *at = strstr(text, start);
        if (!at) continue;
        event->events = (uint32_t)strtoul(at + strlen(start), &at, 16);
        event->data.u64 = strtoull(at + strlen(" data:"), nullptr, 16);
        found = atoi(entry->d_name);
    }
    if (d) closedir(d);
    return found;
}

/* A failed connect has closed our end. A program that uses the socket again gets a new pair under the same number. */
static void renew_pair(struct thread *t, struct socket *s, int copy) {
    uint64_t fd = t->args[0];
    int64_t descriptor_flags = syscall_execute_as(t, CALL_fcntl, (uint64_t[6]){fd, F_GETFD});
    int fresh = make_pair(t, s, fcntl(copy, F_GETFL) & O_NONBLOCK ? SOCK_NONBLOCK : 0);
    if (fresh < 0) return;
    struct epoll_event event;
    int epoll = find_epoll(t, (int)fd, &event);
    thread_close_copies(t); /* so that the old socket leaves its epoll */
    syscall_execute_as(t, CALL_dup3, (uint64_t[6]){(uint64_t)fresh, fd, descriptor_flags & FD_CLOEXEC ? O_CLOEXEC : 0});
    close_in_program(t, fresh);
    if (epoll >= 0 && memory_write(t, SCRATCH_PAGE, &event, sizeof event))
        syscall_execute_as(t, CALL_epoll_ctl, (uint64_t[6]){(uint64_t)epoll, EPOLL_CTL_ADD, fd, SCRATCH_PAGE});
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
    case CALL_getpeername:
        syscall_return(t, s->state == SOCKET_CONNECTED ? -address_write(t, socket_peer(s), s->family) : -ENOTCONN);
        break;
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
    struct socket *s = socket_of(t->k, copy);
    if (s)
        handle_tcp_call(t, s, copy);
    else if (is_udp_socket(copy))
        udp_handle_call(t, copy);
    else
        handle_native_call(t, copy);
}

size_t unread_bytes(int fd) {
    int unread = 0;
    ioctl(fd, FIONREAD, &unread);
    return (size_t)unread;
}

/* The two ends of a joined connection close like UNIX sockets. So we work out what TCP would have done. */
static void follow_joined(struct socket *s, int copy) {
    if (s->state != SOCKET_CONNECTED || !descriptors_ready(&(struct pollfd){.fd = copy}, 1)) return;
    if (socket_linger_s(s->joined) != 0 || s->joined->fin_sent || (s->fin_sent && s->shut_read)) return;
    s->state = SOCKET_ENDED;
    s->error = ECONNRESET;
}

/* Returns the error of a read or write that the UNIX socket would not give, or 0. */
static int transfer_error(struct thread *t, struct socket *s, int copy, bool writes, uint64_t flags) {
    if (writes && flags & (MSG_OOB | MSG_FASTOPEN)) {
        report_finding(t, FINDING_UNSUPPORTED, flags & MSG_OOB ? "urgent data of TCP" : "TCP Fast Open");
        return EOPNOTSUPP;
    }
    if (flags & MSG_ERRQUEUE && !writes) return EAGAIN;
    if (s->joined) follow_joined(s, copy);
    if (s->error && (writes || !unread_bytes(copy))) return socket_take_error(s, copy);
    if (s->state == SOCKET_IDLE || s->state == SOCKET_LISTENING) return writes ? EPIPE : ENOTCONN;
    return s->state != SOCKET_CONNECTING || io_may_block(copy, flags) ? 0 : EAGAIN;
}

static void fail_transfer(struct thread *t, int error, uint64_t flags) {
    syscall_return(t, t->progress ? (int64_t)t->progress : -error);
    if (t->progress) return; /* the error waits for the next call */
    if (error == EAGAIN) pace_note_fruitless(t);
    if (error == EPIPE && !(flags & MSG_NOSIGNAL)) {
        syscall(SYS_tgkill, t->program->pid, t->tid, SIGPIPE);
        program_note_signal(t->program);
    }
}

static void write_to_stream(struct thread *t, struct socket *s, int copy, uint64_t flags) {
    int error = stream_write(t, s, copy, flags);
    if (t->progress) pace_note_work(t);
    if (!error)
        syscall_return(t, (int64_t)t->progress);
    else if (error == EAGAIN && s->state == SOCKET_CONNECTED && io_may_block(copy, flags))
        io_block_on(t, copy, POLLOUT);
    else
        fail_transfer(t, error, flags);
}

/* The descriptor is readable after the first byte, so the thread waits for the socket to change instead. */
static void await_whole_peek(struct thread *t, struct socket *s, int copy) {
    uint64_t wanted = io_size(t), unread = unread_bytes(copy);
    if (!t->wake) t->deadline = socket_deadline(t, copy, SO_RCVTIMEO);
    if (!unread || unread >= wanted || s->our_fd < 0 || s->fin_delivered || deadline_has_passed(t)) return;
    if (signal_interrupts(t)) return;
    s->has_waiter = true;
    t->key = s->id;
    thread_wait(t, WAIT_SOCKET);
}

/* Answers the reads that a UNIX socket treats differently. */
static void read_from_stream(struct thread *t, struct socket *s, int copy, uint64_t flags) {
    if (tcp_received(&s->tcp).size) stream_before_read(s, io_may_block(copy, flags) && t->wake != WAKE_DEADLINE);
    if ((flags & (MSG_PEEK | MSG_WAITALL)) == (MSG_PEEK | MSG_WAITALL) && io_may_block(copy, flags))
        await_whole_peek(t, s, copy);
    if (s->shut_read && tcp_received(&s->tcp).size)
        report_finding(t, FINDING_WRONG_ANSWER, "it reads data that came after SHUT_RD, and harrow gives it none");
    if (flags & MSG_TRUNC && !(flags & MSG_PEEK) && t->call == CALL_recvfrom && unread_bytes(copy)) {
        char scrap[PAGE_BYTES];
        for (uint64_t left; (left = t->args[2] - t->progress);) {
            ssize_t count = recv(copy, scrap, left < sizeof scrap ? left : sizeof scrap, MSG_DONTWAIT);
            if (count <= 0) break;
            t->progress += (uint64_t)count;
        }
        syscall_return(t, (int64_t)t->progress);
    }
}

bool socket_answers_io(struct thread *t, int copy, uint64_t inode, bool writes, uint64_t flags) {
    struct socket *s = socket_find(t->k, inode);
    if (!s) {
        if (writes && is_udp_socket(copy)) udp_send(t, copy);
        return t->answered;
    }
    if (!writes && s->error && s->fin_delivered && !unread_bytes(copy)) { /* the reader sees the FIN, not the error */
        syscall_return(t, (int64_t)t->progress);
        return true;
    }
    int error = !t->progress                         ? transfer_error(t, s, copy, writes, flags)
                : writes && s->state == SOCKET_ENDED ? EPIPE
                                                     : 0;
    if (error)
        fail_transfer(t, error, flags);
    else if (!writes)
        read_from_stream(t, s, copy, flags);
    else if (s->state == SOCKET_CONNECTED && !s->joined && !s->fin_sent && t->call != CALL_sendmmsg)
        write_to_stream(t, s, copy, flags);
    else
        s->wake_bytes = 1; /* the data goes through the pair, and the program may poll for room before that is full */
    return t->answered || t->state == THREAD_WAITING;
}

/* A Go program writes without us, and so gets EPIPE from the pair whenever the other end is gone. TCP reports the
 * reason first, and takes one more write after an ordinary close. */
bool socket_corrects_broken_pipe(struct thread *t) {
    struct registers r;
    if (!t->program->is_go || !registers_get(t, &r) || (int64_t)r.rax != -EPIPE) return false;
    if (r.orig_rax != CALL_write && r.orig_rax != CALL_writev) return false;
    int copy = descriptor_copy(t, r.rdi);
    struct socket *s = socket_of(t->k, copy);
    struct pollfd pair = {.fd = copy};
    if (s && !(descriptors_ready(&pair, 1) && pair.revents & POLLERR)) s->error = 0; /* a read has reported it */
    int error = s ? socket_take_error(s, copy) : EPIPE;
    thread_close_copies(t);
    bool is_taken = !error && s->state == SOCKET_CONNECTED && !s->fin_sent && r.orig_rax == CALL_write;
    if (!is_taken && (!error || error == EPIPE)) return false;
    s->state = SOCKET_ENDED;
    r.rax = is_taken ? r.rdx : (uint64_t)-error;
    return registers_set(t, &r);
}
