/* Helpers for probes of sockets. Addresses are text, of IPv4 or IPv6. */
#pragma once

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/harness/kernel/probes.h"

#define PORT 7000
#define BIG_BYTES (16u << 20) /* more than all buffers hold */
#define LOCAL "127.0.0.1"
#define PEER "10.77.0.2" /* the host of a probe's `peer` */

struct endpoint {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    };
    socklen_t size;
};

static inline struct endpoint endpoint(const char *address, uint16_t port) {
    struct endpoint e = {.v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}, .size = sizeof e.v6};
    if (inet_pton(AF_INET6, address, &e.v6.sin6_addr) == 1) return e;
    e.v4.sin_family = AF_INET;
    e.size = sizeof e.v4;
    inet_pton(AF_INET, address, &e.v4.sin_addr);
    return e;
}

static inline const char *address_text(const struct endpoint *e) {
    static char text[NI_MAXHOST];
    return getnameinfo(&e->any, e->size, text, sizeof text, nullptr, 0, NI_NUMERICHOST) ? "none" : text;
}

static inline struct endpoint name_of(int fd, bool of_peer) {
    struct endpoint e = {.v6 = {}, .size = sizeof e.v6};
    if (of_peer ? getpeername(fd, &e.any, &e.size) : getsockname(fd, &e.any, &e.size)) e.size = 0;
    return e;
}

static inline uint16_t port_of(int fd, bool of_peer) {
    return ntohs(name_of(fd, of_peer).v4.sin_port);
}

static inline int socket_for(const char *address, int type) {
    return socket(endpoint(address, 0).any.sa_family, type, 0);
}

static inline int bind_at(int fd, const char *address, uint16_t port) {
    struct endpoint e = endpoint(address, port);
    return bind(fd, &e.any, e.size);
}

static inline int connect_at(int fd, const char *address, uint16_t port) {
    struct endpoint e = endpoint(address, port);
    return connect(fd, &e.any, e.size);
}

static inline int set_option(int fd, int level, int name, int value) {
    return setsockopt(fd, level, name, &value, sizeof value);
}

static inline int get_option(int fd, int level, int name) {
    int value = 0;
    return getsockopt(fd, level, name, &value, &(socklen_t){sizeof value}) ? -errno : value;
}

static inline void set_timeout(int fd, int name, uint32_t ms) {
    struct timeval timeout = {ms / 1000, ms % 1000 * 1000};
    setsockopt(fd, SOL_SOCKET, name, &timeout, sizeof timeout);
}

static inline int listener_at(const char *address, uint16_t port, int backlog) {
    int fd = socket_for(address, SOCK_STREAM);
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    return bind_at(fd, address, port) || listen(fd, backlog) ? -1 : fd;
}

static inline int client_of(const char *address, uint16_t port) {
    int fd = socket_for(address, SOCK_STREAM);
    return connect_at(fd, address, port) ? -1 : fd;
}

static inline void connect_pair(int ends[2]) {
    int listener = listener_at(LOCAL, 0, 1);
    ends[0] = client_of(LOCAL, port_of(listener, false));
    ends[1] = accept(listener, nullptr, nullptr);
    close(listener);
}

static inline short await(int fd, short events) {
    struct pollfd p = {.fd = fd, .events = events};
    poll(&p, 1, -1);
    return p.revents;
}

static inline bool ready_soon(int fd, short events) {
    return poll(&(struct pollfd){.fd = fd, .events = events}, 1, LATER_MS) > 0;
}

static inline void show(const char *what, long result) {
    printf("%s: %s\n", what, outcome(result));
}

static inline long read_byte(int fd) {
    return read(fd, &(char){}, 1);
}

static inline long write_byte(int fd) {
    return send(fd, "x", 1, MSG_NOSIGNAL);
}
