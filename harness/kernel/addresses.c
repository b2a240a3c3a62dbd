/* Addresses, routes and ephemeral ports. Linux judges each address, in the network namespace of its host. */
#include <errno.h>
#include <unistd.h>

#include "harness/kernel/network.h"

#define EPHEMERAL_FIRST 40000u /* within Linux's default range, which ends at 60999 */
#define EPHEMERAL_PORTS 21000u
#define LOOPBACK_FIRST_OCTET 127

struct address address_of_ipv4(uint32_t s_addr, uint16_t port) {
    return (struct address){{.s6_addr32 = {0, 0, htonl(0xffff), s_addr}}, port};
}

static struct address address_from_raw(const struct raw_address *a) {
    if (a->any.sa_family == AF_INET6) return (struct address){a->v6.sin6_addr, ntohs(a->v6.sin6_port)};
    return address_of_ipv4(a->v4.sin_addr.s_addr, ntohs(a->v4.sin_port));
}

struct raw_address address_to_raw(struct address a, int family) {
    struct raw_address raw = {.storage = {0}, .size = family == AF_INET ? sizeof raw.v4 : sizeof raw.v6};
    if (family == AF_INET)
        raw.v4 = (struct sockaddr_in){AF_INET, htons(a.port), {a.ip.s6_addr32[3]}};
    else
        raw.v6 = (struct sockaddr_in6){AF_INET6, htons(a.port), .sin6_addr = a.ip};
    return raw;
}

struct address address_of_socket(int fd) {
    struct raw_address raw = {.storage = {0}, .size = sizeof raw.storage};
    getsockname(fd, &raw.any, &raw.size);
    return address_from_raw(&raw);
}

bool address_is_wildcard(struct address a) {
    return IN6_IS_ADDR_UNSPECIFIED(&a.ip) || (IN6_IS_ADDR_V4MAPPED(&a.ip) && !a.ip.s6_addr32[3]);
}

int address_read(const struct thread *t, struct raw_address *out) {
    *out = (struct raw_address){.storage = {0}, .size = (socklen_t)syscall_arg(t, 2)};
    if (out->size > sizeof out->storage) return EINVAL;
    return memory_read(t, syscall_arg(t, 1), &out->storage, out->size) ? 0 : EFAULT;
}

int address_write(const struct thread *t, struct address a, int family) {
    struct raw_address raw = address_to_raw(a, family);
    uint64_t at = syscall_arg(t, 1), size_at = syscall_arg(t, 2);
    int room;
    if (!memory_read(t, size_at, &room, sizeof room)) return EFAULT;
    if (room < 0) return EINVAL;
    size_t size = (socklen_t)room < raw.size ? (size_t)room : raw.size;
    return memory_write(t, at, &raw, size) && memory_write(t, size_at, &raw.size, sizeof raw.size) ? 0 : EFAULT;
}

uint16_t ephemeral_port(struct kernel *k, uint8_t host) {
    return (uint16_t)(EPHEMERAL_FIRST + k->net->ports_used[host]++ % EPHEMERAL_PORTS);
}

/* Linux would choose a random port. Both families keep the port at the same offset. */
int address_bind(struct kernel *k, uint8_t host, int fd, struct raw_address a) {
    bool any_port = !a.v4.sin_port;
    for (uint32_t tries = 1;; tries++) {
        if (any_port) a.v4.sin_port = htons(ephemeral_port(k, host));
        if (bind(fd, &a.any, a.size) == 0) return 0;
        if (errno != EADDRINUSE || !any_port || tries == EPHEMERAL_PORTS) return errno;
    }
}

static uint8_t host_at(const struct socket *s, struct address a) {
    if (!IN6_IS_ADDR_V4MAPPED(&a.ip)) return IN6_IS_ADDR_LOOPBACK(&a.ip) ? s->host : HOST_NONE;
    return a.ip.s6_addr[12] == LOOPBACK_FIRST_OCTET ? s->host : kernel_find_host(s->k, a.ip.s6_addr32[3]);
}

/* Connecting a UDP socket sends nothing, but finds the route and the source address. */
int address_route(struct socket *s, const struct raw_address *to) {
    if (to->any.sa_family != s->family) return to->size < sizeof to->v4 ? EINVAL : EAFNOSUPPORT;
    int fd = host_socket(s->k, s->host, s->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return ENOBUFS;
    struct raw_address from = address_to_raw((struct address){s->local.ip}, s->family);
    if (sockopt_value(s, IPPROTO_IPV6, IPV6_V6ONLY, 0))
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){1}, sizeof(int));
    int error = bind(fd, &from.any, from.size) || connect(fd, &to->any, to->size) ? errno : 0;
    if (!error) {
        s->local.ip = address_of_socket(fd).ip;
        s->remote = address_from_raw(to);
        if (address_is_wildcard(s->remote)) s->remote.ip = s->local.ip;
        s->remote_host = host_at(s, s->remote);
    }
    close(fd);
    return error;
}
