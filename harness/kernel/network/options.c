/*
 * The options of TCP sockets, and the ioctls that ask about their queues. We keep the options that a program has set,
 * and ask a shadow with the same options for every answer, so that Linux checks and rounds the values.
 */
#include <errno.h>
#include <linux/sockios.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "harness/kernel/network/internal.h"

#define ANSWER_BYTES_MAX 512

/* Linux's defaults. */
#define ETHERNET_MSS 1448u
#define LOOPBACK_MSS 65483u
#define SEND_BUFFER_MIN 4608u
#define RECEIVE_BUFFER_MIN 2304u

enum support {
    REFUSED,   /* it would need a capability, point into the program's memory, or change what the program reads */
    READ_ONLY, /* the shadow answers */
    KEPT,      /* we act on it, or it only tunes TCP */
    IGNORED,   /* Linux would act on it, so it is a finding */
    FORWARDED, /* the UNIX socket implements it */
};

static const uint8_t socket_level[] = {
    [SO_REUSEADDR] = KEPT,
    [SO_REUSEPORT] = KEPT,
    [SO_KEEPALIVE] = KEPT,
    [SO_LINGER] = KEPT,
    [SO_RCVBUF] = KEPT,
    [SO_BROADCAST] = KEPT,
    [SO_OOBINLINE] = KEPT,
    [SO_DONTROUTE] = KEPT,
    [SO_PRIORITY] = KEPT,
    [SO_BINDTODEVICE] = KEPT,
    [SO_SNDLOWAT] = KEPT,
    [SO_MAX_PACING_RATE] = IGNORED,
    [SO_SNDBUF] = KEPT,
    [SO_RCVTIMEO] = FORWARDED,
    [SO_SNDTIMEO] = FORWARDED,
    [SO_RCVLOWAT] = KEPT,
    [SO_TYPE] = READ_ONLY,
    [SO_DOMAIN] = READ_ONLY,
    [SO_PROTOCOL] = READ_ONLY,
    [SO_ACCEPTCONN] = READ_ONLY,
    [SO_ERROR] = READ_ONLY,
    [SO_PEERCRED] = READ_ONLY,
    [SO_DEBUG] = READ_ONLY,
    [SO_MARK] = READ_ONLY,
    [SO_INCOMING_CPU] = READ_ONLY,
    [SO_INCOMING_NAPI_ID] = READ_ONLY,
};
static const uint8_t tcp_level[] = {
    [TCP_NODELAY] = KEPT,      [TCP_CORK] = KEPT,         [TCP_QUICKACK] = KEPT,        [TCP_MAXSEG] = KEPT,
    [TCP_KEEPIDLE] = KEPT,     [TCP_KEEPINTVL] = KEPT,    [TCP_KEEPCNT] = KEPT,         [TCP_SYNCNT] = KEPT,
    [TCP_USER_TIMEOUT] = KEPT, [TCP_DEFER_ACCEPT] = KEPT, [TCP_WINDOW_CLAMP] = IGNORED, [TCP_LINGER2] = IGNORED,
    [TCP_CONGESTION] = KEPT,   [TCP_FASTOPEN] = KEPT,     [TCP_NOTSENT_LOWAT] = KEPT,   [TCP_FASTOPEN_CONNECT] = KEPT,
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
                                                 : bytes_of(nullptr, 0);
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
    return nullptr;
}

int sockopt_value(const struct socket *s, int level, int name, int otherwise) {
    const struct socket_option *o = find_option(s, level, name);
    return o ? o->value[0] : otherwise;
}

int socket_linger_s(const struct socket *s) {
    const struct socket_option *linger = find_option(s, SOL_SOCKET, SO_LINGER);
    return linger && linger->value[0] ? linger->value[1] : -1;
}

/* The limit is Linux's default, not this machine's, so that a seed gives the same run everywhere. */
static uint32_t buffer_option(const struct socket *s, int name, uint32_t least) {
    const struct socket_option *o = find_option(s, SOL_SOCKET, name);
    if (!o) return 0;
    uint32_t size = 2 * ((uint32_t)o->value[0] < LARGE_BUFFER_BYTES ? (uint32_t)o->value[0] : LARGE_BUFFER_BYTES);
    return size > least ? size : least;
}

static uint32_t tcp_option(const struct socket *s, int name) {
    return (uint32_t)sockopt_value(s, IPPROTO_TCP, name, 0);
}

struct tcp_settings socket_settings(const struct socket *s) {
    uint32_t mss = s->host == s->remote_host ? LOOPBACK_MSS : ETHERNET_MSS, wanted = tcp_option(s, TCP_MAXSEG);
    return (struct tcp_settings){.mss = wanted && wanted < mss ? wanted : mss,
                                 .send_buffer = buffer_option(s, SO_SNDBUF, SEND_BUFFER_MIN),
                                 .receive_buffer = buffer_option(s, SO_RCVBUF, RECEIVE_BUFFER_MIN),
                                 .unsent_max = tcp_option(s, TCP_NOTSENT_LOWAT),
                                 /* Linux asks for an unknown address for 3 s, which is as long as one retry. */
                                 .syn_retries = s->remote_host == HOST_NONE ? 1 : tcp_option(s, TCP_SYNCNT),
                                 .keepalive_probes = tcp_option(s, TCP_KEEPCNT),
                                 .user_timeout_ns = tcp_option(s, TCP_USER_TIMEOUT) * NS_PER_MS,
                                 .keepalive_idle_ns = tcp_option(s, TCP_KEEPIDLE) * NS_PER_S,
                                 .keepalive_interval_ns = tcp_option(s, TCP_KEEPINTVL) * NS_PER_S,
                                 .no_delay = tcp_option(s, TCP_NODELAY) || s->is_callers,
                                 .cork = tcp_option(s, TCP_CORK),
                                 .keepalive = sockopt_value(s, SOL_SOCKET, SO_KEEPALIVE, 0)};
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
    if (!error) map64_put(valid, key, nullptr);
    return error;
}

/* Linux closes a socket without us, and lets a Go program read and write without us. Some options forbid that. */
static void watch_for_options(struct thread *t, const struct socket *s) {
    if (find_option(s, SOL_SOCKET, SO_SNDBUF)) program_watch_io(t);
    if (socket_linger_s(s) > 0) program_watch_close(t);
    if (socket_linger_s(s) == 0 && s->go_pid && (s->joined || s->state != SOCKET_CONNECTED)) program_watch_io(t);
}

void socket_set_option(struct thread *t, struct socket *s, int copy) {
    int size = (int)t->args[4];
    struct socket_option o = {(int)t->args[1], (int)t->args[2]};
    enum support support = support_of(o.level, o.name);
    o.size = (size_t)size < sizeof o.value ? (socklen_t)size : sizeof o.value;
    if (support < KEPT) {
        refuse_option(t, o.level, o.name);
        return;
    }
    int error = size < 0 ? EINVAL : !memory_read(t, t->args[3], o.value, o.size) ? EFAULT : try_option(s, &o);
    if (!error) {
        keep_option(s, &o);
        if (support == IGNORED)
            report_finding(t, FINDING_UNSUPPORTED, "option %d of level %d, which is accepted but ignored", o.name,
                           o.level);
        watch_for_options(t, s);
    }
    syscall_return(t, -error);
    if (!error && support == FORWARDED) apply(copy, &o);
    if (error || s->tcp.state == TCP_CLOSE) return;
    if (o.level == IPPROTO_TCP && o.name == TCP_QUICKACK && o.value[0]) tcp_acknowledge_now(&s->tcp);
    tcp_configure(&s->tcp, t->k->now_ns, socket_settings(s));
    stream_update(s);
}

uint8_t socket_tcp_state(const struct socket *s) {
    return s->state == SOCKET_LISTENING ? TCP_LISTEN : s->joined ? TCP_ESTABLISHED : s->tcp.state;
}

static struct tcp_info tcp_info_of(const struct socket *s) {
    const struct tcp_sender *o = &s->tcp.out;
    struct tcp_info info = {socket_tcp_state(s), .tcpi_unacked = s->unaccepted, .tcpi_sacked = s->backlog};
    if (s->tcp.state == TCP_CLOSE) return info;
    info.tcpi_retransmits = info.tcpi_backoff = (uint8_t)o->backoff;
    info.tcpi_probes = (uint8_t)s->tcp.probes;
    info.tcpi_rto = (uint32_t)(tcp_timeout_ns(&s->tcp) / NS_PER_US);
    info.tcpi_snd_mss = info.tcpi_rcv_mss = info.tcpi_advmss = o->mss;
    info.tcpi_unacked = (uint32_t)(o->count - o->first);
    info.tcpi_sacked = o->sacked;
    info.tcpi_lost = o->lost;
    info.tcpi_last_data_sent = (uint32_t)((s->k->now_ns - o->last_sent_ns) / NS_PER_MS);
    info.tcpi_last_data_recv = (uint32_t)((s->k->now_ns - s->tcp.in.data_ns) / NS_PER_MS);
    info.tcpi_last_ack_recv = (uint32_t)((s->k->now_ns - s->tcp.in.heard_ns) / NS_PER_MS);
    info.tcpi_rtt = (uint32_t)(o->rtt_ns / NS_PER_US);
    info.tcpi_rttvar = (uint32_t)(o->rtt_variation_ns / NS_PER_US);
    info.tcpi_snd_ssthresh = o->threshold < INT32_MAX ? o->threshold : INT32_MAX;
    info.tcpi_snd_cwnd = o->window;
    info.tcpi_total_retrans = (uint32_t)o->retransmissions;
    return info;
}

/* Returns the value of an option of which the shadow knows nothing, or -1. */
static int own_value(struct socket *s, int copy, int level, int name) {
    bool is_open = s->state == SOCKET_CONNECTED && !s->joined;
    if (level == IPPROTO_TCP) return name == TCP_MAXSEG && is_open ? (int)s->tcp.out.mss : -1;
    if (level != SOL_SOCKET) return -1;
    if (name == SO_SNDBUF && is_open) return (int)tcp_send_buffer_bytes(&s->tcp);
    if (name == SO_RCVBUF && is_open) return (int)tcp_receive_buffer_bytes(&s->tcp);
    return name == SO_ERROR ? socket_take_error(s, copy) : -1;
}

static void correct_answer(struct socket *s, int copy, int level, int name, uint8_t *answer) {
    int value = own_value(s, copy, level, name);
    if (value >= 0) memcpy(answer, &value, sizeof value);
    if (level != IPPROTO_TCP || name != TCP_INFO) return;
    struct tcp_info info = tcp_info_of(s);
    memset(answer, 0, ANSWER_BYTES_MAX); /* the shadow's times are real */
    memcpy(answer, &info, sizeof info);
}

void socket_get_option(struct thread *t, struct socket *s, int copy) {
    int level = (int)t->args[1], name = (int)t->args[2], room;
    uint8_t answer[ANSWER_BYTES_MAX] = {};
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

static void answer_queue_size(struct thread *t, struct socket *s, bool only_unsent) {
    if (s->state == SOCKET_CONNECTED) stream_on_ready(s, EPOLLIN); /* a Go program has written without us */
    const struct tcp_sender *o = &s->tcp.out;
    uint64_t end = o->written + o->has_fin;
    int size = s->state >= SOCKET_CONNECTED ? (int)(end - (only_unsent ? o->next : o->unacknowledged)) : 0;
    syscall_return(t, s->state == SOCKET_LISTENING                      ? -EINVAL
                      : memory_write(t, t->args[2], &size, sizeof size) ? 0
                                                                        : -EFAULT);
}

void handle_ioctl(struct thread *t) {
    uint32_t request = (uint32_t)t->args[1];
    if (request == SIOCGSTAMP_OLD || request == SIOCGSTAMPNS_OLD) { /* they would show real time */
        report_finding(t, FINDING_UNSUPPORTED, "timestamps of datagrams");
        syscall_return(t, -ENOTTY);
    } else if (request == FIONREAD) { /* if it finds something, the thread will read that */
        pace_note_fruitless(t);
    } else if (request == SIOCOUTQ || request == SIOCOUTQNSD) {
        struct socket *s = socket_of(t->k, descriptor_copy(t, t->args[0]));
        pace_note_fruitless(t);
        if (s) answer_queue_size(t, s, request == SIOCOUTQNSD);
    }
}
