/*
 * System calls on TCP sockets. A program's TCP socket is really a UNIX socket whose other end we hold, so Linux handles
 * read, write, poll and close. Each socket has an abstract name that identifies it, so we need not track descriptors
 * across dup and fork.
 */
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "harness/hosts/simulated/kernel/network.h"

#define LOOPBACK_FIRST_OCTET 127
#define FILLER_BYTES 16384
#define STREAM_TYPE (SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK)

static socklen_t format_socket_name(struct sockaddr_un *out, struct socket_name n) {
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    int size = snprintf(out->sun_path + 1, sizeof out->sun_path - 1, "harrow %u %c %u %u", n.host, n.kind, n.a, n.b);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)size);
}

/* Reads the name of a socket or of its peer. Returns false if the name is not from format_socket_name. */
static bool read_socket_name(int fd, bool peer, struct socket_name *out) {
    struct sockaddr_un u = {0};
    socklen_t size = sizeof u - 1;
    int failed = peer ? getpeername(fd, (struct sockaddr *)&u, &size) : getsockname(fd, (struct sockaddr *)&u, &size);
    return !failed && u.sun_family == AF_UNIX &&
           sscanf(u.sun_path + 1, "harrow %u %c %u %u", &out->host, &out->kind, &out->a, &out->b) == 4;
}

static bool is_unix_socket(int fd) {
    int domain = 0;
    socklen_t size = sizeof domain;
    return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX;
}

/* Reads the address in arguments 1 and 2. Returns false if it is not IPv4; Linux then handles the call. */
static bool read_address(const struct thread *t, struct sockaddr_in *a) {
    return syscall_arg(t, 2) >= sizeof *a && memory_read(t, syscall_arg(t, 1), a, sizeof *a) &&
           a->sin_family == AF_INET;
}

/* Writes an address to the buffer in arguments 1 and 2. */
static void write_address(const struct thread *t, uint32_t address, uint16_t port) {
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {address}};
    uint64_t at = syscall_arg(t, 1), size_at = syscall_arg(t, 2);
    uint32_t room = 0, size = sizeof a;
    if (!at || !size_at || !memory_read(t, size_at, &room, sizeof room)) return;
    memory_write(t, at, &a, room < size ? room : size);
    memory_write(t, size_at, &size, sizeof size);
}

static void bind_socket(struct thread *t, int fd) {
    struct sockaddr_in a;
    struct sockaddr_un u;
    if (!is_unix_socket(fd) || !read_address(t, &a)) return;
    int error;
    do {
        uint16_t port = a.sin_port ? ntohs(a.sin_port) : host_of(t)->next_port++;
        struct socket_name name = {'l', t->program->host, a.sin_addr.s_addr, port};
        error = bind(fd, (struct sockaddr *)&u, format_socket_name(&u, name)) ? errno : 0;
    } while (error == EADDRINUSE && !a.sin_port);
    syscall_return(t, -error);
}

/* Fills the send buffer so that a connecting socket does not look writable. finish_connect discards these bytes. */
void socket_fill_buffer(int fd) {
    static const char zeros[FILLER_BYTES];
    struct pollfd p = {.fd = fd, .events = POLLOUT};
    while (poll(&p, 1, 0) != 0 && send(fd, zeros, sizeof zeros, MSG_DONTWAIT | MSG_NOSIGNAL) > 0) continue;
}

static int listen_at(int fd, const struct sockaddr_un *name, socklen_t size) {
    if (fd >= 0 && bind(fd, (const struct sockaddr *)name, size) == 0 && listen(fd, 1) == 0) return fd;
    if (fd >= 0) close(fd);
    return -1;
}

/* Uses a path instead of an abstract name, because libcurl reuses a connection only if its address is printable. */
int socket_listen_for_caller(const char *folder, uint32_t id, struct sockaddr_un *name, uint32_t *size) {
    *name = (struct sockaddr_un){.sun_family = AF_UNIX};
    snprintf(name->sun_path, sizeof name->sun_path, "%.80s/sock%u", folder, id);
    *size = sizeof *name;
    return listen_at(socket(AF_UNIX, STREAM_TYPE, 0), name, *size);
}

/* Connects a program's socket to a new socket of ours, and returns ours. */
static int pair_socket(const struct kernel *k, int fd, uint8_t host, uint32_t id) {
    struct sockaddr_un u;
    socklen_t size = format_socket_name(&u, (struct socket_name){'c', host, id, 0});
    int listener = listen_at(host_socket(k, host, AF_UNIX, STREAM_TYPE, 0), &u, size), our_fd = -1;
    if (listener >= 0 && connect(fd, (struct sockaddr *)&u, size) == 0)
        our_fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (listener >= 0) close(listener);
    return our_fd;
}

static void connect_socket(struct thread *t, int fd) {
    struct kernel *k = t->k;
    struct sockaddr_in a;
    struct socket_name name;
    if (!is_unix_socket(fd) || !read_address(t, &a)) return;
    if (read_socket_name(fd, true, &name)) {
        const struct connection *c = k->connections[name.a];
        syscall_return(t, c->error ? -c->error : !c->established ? -EALREADY : t->wake ? 0 : -EISCONN);
        if (t->wake && syscall_result(t) == -EALREADY) syscall_block(t, WAIT_NETWORK, -EINPROGRESS);
        return;
    }
    uint8_t host = t->program->host;
    bool loopback = ntohl(a.sin_addr.s_addr) >> 24 == LOOPBACK_FIRST_OCTET || a.sin_addr.s_addr == 0;
    uint32_t id;
    struct connection *c = connection_add(k, &id);
    c->ends[0].host = host;
    c->ends[0].address = loopback ? a.sin_addr.s_addr : host_of(t)->address;
    c->ends[0].port = read_socket_name(fd, false, &name) ? (uint16_t)name.b : host_of(t)->next_port++;
    c->ends[1].host = loopback ? host : kernel_find_host(k, a.sin_addr.s_addr);
    c->ends[1].address = a.sin_addr.s_addr;
    c->ends[1].port = ntohs(a.sin_port);
    c->ends[0].our_fd = pair_socket(k, fd, host, id);
    if (c->ends[0].our_fd < 0) {
        syscall_return(t, -ENOBUFS);
    } else if (fcntl(fd, F_GETFL) & O_NONBLOCK) {
        socket_fill_buffer(fd);
        syscall_return(t, -EINPROGRESS);
        connection_open(k, id);
    } else {
        t->key = id;
        thread_wait(t, WAIT_NETWORK);
        connection_open(k, id);
    }
}

static void socket_accept(struct thread *t) {
    struct socket_name name;
    int64_t accepted = syscall_execute(t);
    int fd = accepted < 0 ? -1 : descriptor_copy(t, (uint64_t)accepted);
    if (fd >= 0 && read_socket_name(fd, true, &name)) {
        const struct connection_end *from = &t->k->connections[name.a]->ends[0];
        write_address(t, from->address, from->port);
    }
}

static void get_socket_name(struct thread *t, int fd) {
    struct socket_name name;
    bool of_peer = t->call == CALL_getpeername;
    if (read_socket_name(fd, true, &name)) {
        const struct connection *c = t->k->connections[name.a];
        const struct connection_end *e = &c->ends[(name.kind == 's') != of_peer];
        bool known = !of_peer || c->established || name.kind == 's';
        if (known) write_address(t, e->address, e->port);
        syscall_return(t, known ? 0 : -ENOTCONN);
    } else if (!of_peer && read_socket_name(fd, false, &name)) {
        write_address(t, name.a, (uint16_t)name.b);
        syscall_return(t, 0);
    }
}

static void get_socket_error(struct thread *t, int fd) {
    struct socket_name name;
    if (!read_socket_name(fd, true, &name) || name.kind != 'c' || !t->k->connections[name.a]->error) return;
    memory_write(t, syscall_arg(t, 3), &t->k->connections[name.a]->error, sizeof(int));
    syscall_return(t, 0);
}

static void create_socket(struct thread *t) {
    uint64_t domain = syscall_arg(t, 0), type = syscall_arg(t, 1);
    if (domain == AF_INET6) syscall_return(t, -EAFNOSUPPORT);
    if (domain != AF_INET) return;
    if ((type & 0xf) == SOCK_STREAM)
        syscall_execute_as(t, CALL_socket, (uint64_t[6]){AF_UNIX, type});
    else
        report_finding(t, FINDING_NOT_REPEATABLE, "a socket that is not TCP");
}

void handle_socket_call(struct thread *t) {
    if (t->call == CALL_socket) {
        create_socket(t);
        return;
    }
    int fd = descriptor_copy(t, syscall_arg(t, 0));
    if (fd < 0) return; /* Linux returns the error */
    switch (t->call) {
    case CALL_bind: bind_socket(t, fd); break;
    case CALL_connect: connect_socket(t, fd); break;
    case CALL_accept:
    case CALL_accept4:
        if (descriptor_await_input(t, fd)) socket_accept(t);
        break;
    case CALL_setsockopt:
    case CALL_getsockopt:
        if (syscall_arg(t, 1) != SOL_SOCKET)
            syscall_return(t, 0);
        else if (t->call == CALL_getsockopt && syscall_arg(t, 2) == SO_ERROR)
            get_socket_error(t, fd);
        break;
    default: get_socket_name(t, fd);
    }
}

int socket_connect_to_listener(const struct kernel *k, const struct connection_end *to, uint32_t id) {
    struct sockaddr_un u;
    int fd = host_socket(k, to->host, AF_UNIX, STREAM_TYPE, 0);
    struct socket_name own = {'s', to->host, id, 0}, listener = {'l', to->host, to->address, to->port};
    if (fd < 0 || bind(fd, (struct sockaddr *)&u, format_socket_name(&u, own))) return close(fd), -ENOBUFS;
    int failed = connect(fd, (struct sockaddr *)&u, format_socket_name(&u, listener));
    listener.a = INADDR_ANY;
    if (failed && errno == ECONNREFUSED) failed = connect(fd, (struct sockaddr *)&u, format_socket_name(&u, listener));
    if (!failed) return fd;
    int error = errno;
    close(fd);
    return -error;
}

/* A reader gets ECONNRESET if the peer of its UNIX socket is closed with unread data. So we first send one byte through
 * a duplicate of the program's descriptor. */
static void send_unread_byte(const struct program *p, uint32_t id, char kind) {
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/fd", p->pid);
    DIR *d = opendir(path);
    for (struct dirent *entry; d && (entry = readdir(d));) {
        struct socket_name name;
        if (entry->d_name[0] == '.') continue;
        int fd = (int)syscall(SYS_pidfd_getfd, p->pidfd, atoi(entry->d_name), 0);
        if (fd < 0) continue;
        if (read_socket_name(fd, true, &name) && name.kind == kind && name.a == id)
            send(fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
        close(fd);
    }
    if (d) closedir(d);
}

void socket_reset(struct kernel *k, uint32_t id, const struct connection_end *e, char kind) {
    for (size_t i = 0; i < k->programs_count; i++)
        if (k->programs[i]->host == e->host) send_unread_byte(k->programs[i], id, kind);
}
