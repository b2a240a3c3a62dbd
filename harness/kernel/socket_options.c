/* The options of TCP sockets. We keep what a program has set, and ask a shadow with the same options for every answer,
 * so that Linux checks and rounds the values. */
#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

#include "harness/kernel/network.h"

#define ANSWER_BYTES_MAX 512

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

void options_apply(const struct socket *s, int program_fd) {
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

void socket_set_option(struct thread *t, struct socket *s, int copy) {
    int size = (int)syscall_arg(t, 4);
    struct socket_option o = {(int)syscall_arg(t, 1), (int)syscall_arg(t, 2)};
    enum support support = support_of(o.level, o.name);
    o.size = (size_t)size < sizeof o.value ? (socklen_t)size : sizeof o.value;
    if (support < KEPT) {
        refuse_option(t, o.level, o.name);
        return;
    }
    int error = size < 0 ? EINVAL : !memory_read(t, syscall_arg(t, 3), o.value, o.size) ? EFAULT : try_option(s, &o);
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

void socket_get_option(struct thread *t, struct socket *s, int copy) {
    int level = (int)syscall_arg(t, 1), name = (int)syscall_arg(t, 2), room;
    uint8_t answer[ANSWER_BYTES_MAX] = {0};
    if (support_of(level, name) == REFUSED) {
        refuse_option(t, level, name);
        return;
    }
    int error = !memory_read(t, syscall_arg(t, 4), &room, sizeof room) ? EFAULT : room < 0 ? EINVAL : 0;
    if (!error) {
        socklen_t size = room < ANSWER_BYTES_MAX ? (socklen_t)room : ANSWER_BYTES_MAX;
        int shadow = s->shadow >= 0 ? s->shadow : shadow_open(s);
        error = getsockopt(shadow, level, name, answer, &size) ? errno : 0;
        if (shadow != s->shadow) close(shadow);
        if (!error) correct_answer(s, copy, level, name, answer);
        if (!error && !(memory_write(t, syscall_arg(t, 3), answer, size) &&
                        memory_write(t, syscall_arg(t, 4), &size, sizeof size)))
            error = EFAULT;
    }
    syscall_return(t, -error);
}
