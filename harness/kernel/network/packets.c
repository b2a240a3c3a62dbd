/* Carries the segments of TCP between sockets, and runs their timers. Within a host, a segment arrives at once. */
#include <errno.h>
#include <stdlib.h>

#include "harness/kernel/network/internal.h"
#include "nemesis/twins.h"

#define HEADER_BYTES 66              /* of Ethernet, IP and TCP */
#define JOINED_BYTES_MAX (64u << 10) /* as with Linux's offloading */
#define FORGED_WINDOW_BYTES (1u << 20)
#define FORGED_REPLY_NS (100 * NS_PER_US) /* about as long as the switch takes */

static uint64_t connection_key(struct address local, struct address remote, uint8_t host) {
    uint64_t ports = (uint64_t)host << 32 | (uint64_t)local.port << 16 | remote.port;
    return hash_bytes(bytes_of(&remote.ip, sizeof remote.ip), hash_bytes(bytes_of(&local.ip, sizeof local.ip), ports));
}

struct socket *connection_find(const struct kernel *k, uint8_t host, struct address local, struct address remote) {
    const uint64_t *id = map64_get(&k->net->connections, connection_key(local, remote, host));
    struct socket *s = id ? k->net->sockets[*id] : nullptr;
    bool is_same = s && connection_key(s->local, s->remote, host) == connection_key(local, remote, host);
    return is_same && s->tcp.state != TCP_CLOSE ? s : nullptr;
}

void connection_open(struct socket *s, const struct tcp_segment *syn) {
    *map64_put(&s->k->net->connections, connection_key(s->local, s->remote, s->host), nullptr) = s->id;
    s->state = SOCKET_CONNECTING;
    s->fin_sent = s->fin_delivered = false;
    tcp_free(&s->tcp);
    tcp_open(&s->tcp, s->k->now_ns, socket_settings(s), syn);
    stream_update(s);
}

static struct packet *packet_copy(const struct packet *p) {
    struct bytes data = p->segment.data;
    struct packet *copy = xmalloc(sizeof *p + data.size);
    *copy = *p;
    copy->segment.data = bytes_of(data.size ? memcpy(copy->data, data.data, data.size) : nullptr, data.size);
    return copy;
}

static uint8_t sender_of(const struct kernel *k, const struct packet *p) {
    return link_end(k, p->from, IPPROTO_TCP, p->source.port);
}

static uint8_t receiver_of(const struct kernel *k, const struct packet *p) {
    return link_end(k, p->to, IPPROTO_TCP, p->destination.port);
}

static void cross_link(struct kernel *k, const struct packet *p, uint64_t held_ns) {
    uint64_t delay_ns[2];
    size_t size = p->segment.data.size;
    struct segment segment = packet_segment(p);
    struct wire_packet wire = {size + HEADER_BYTES, &segment};
    uint32_t copies = net_is_reachable(k, p->to)
                          ? k->events->on_packet(k->events->ctx, sender_of(k, p), receiver_of(k, p), wire, delay_ns)
                          : 0;
    observe_packet(k, p, copies ? PACKET_SENT : PACKET_LOST);
    for (uint32_t i = 0; i < copies; i++) {
        struct packet *copy = packet_copy(p);
        if (i == 0 && size && k->events->on_data) k->events->on_data(k->events->ctx, copy->data, size);
        net_send(k, k->now_ns + held_ns + delay_ns[i], NET_SEGMENT, copy);
    }
}

/* Returns the sequence number with these low bits that is nearest to `near`. */
static uint64_t widen(uint32_t low, uint64_t near) {
    return near + (uint64_t)(int32_t)(low - (uint32_t)near);
}

static void forge(struct tcp_segment *s, struct forged_segment forged) {
    *s = (struct tcp_segment){forged.flags,
                              .sequence = widen(forged.sequence, s->sequence),
                              .acknowledged = forged.flags & TH_ACK ? widen(forged.acknowledged, s->acknowledged) : 0,
                              .window = FORGED_WINDOW_BYTES,
                              .sent_ns = s->sent_ns,
                              .echo_ns = s->echo_ns,
                              .data = forged.data};
}

static void apply_stream_faults(struct kernel *k, const struct packet *p) {
    struct segment seen = packet_segment(p);
    struct segment_fate fate = k->events->on_segment(k->events->ctx, sender_of(k, p), receiver_of(k, p), &seen);
    if (fate.is_dropped)
        observe_packet(k, p, PACKET_LOST);
    else
        cross_link(k, p, fate.delay_ns);

    if (fate.onward.flags) {
        struct packet onward = *p;
        forge(&onward.segment, fate.onward);
        cross_link(k, &onward, fate.delay_ns);
    }
    if (fate.reply.flags || fate.is_unreachable) {
        struct packet reply = {p->to, p->from, p->destination, p->source, k->now_ns, .is_reply_of_fault = true};
        reply.segment = (struct tcp_segment){.sequence = p->segment.acknowledged,
                                             .acknowledged = p->segment.sequence,
                                             .sent_ns = k->now_ns,
                                             .echo_ns = k->now_ns};
        forge(&reply.segment, fate.reply);
        net_send(k, k->now_ns + fate.delay_ns + FORGED_REPLY_NS, NET_SEGMENT, packet_copy(&reply));
    }
}

/* Returns the copy of its receiver that gets the packet, or HOST_NONE. The observer always reaches the original. */
static uint8_t copy_reached(struct kernel *k, const struct packet *p) {
    if (p->to == HOST_NONE || sender_of(k, p) == KERNEL_OBSERVER || receiver_of(k, p) == KERNEL_OBSERVER) return p->to;
    return twins_route_segment(
        k->net->twins, &k->net->twin_connections,
        (struct twin_segment){p->from, p->to, p->source.port, p->destination.port, p->segment.flags});
}

static void transmit(struct kernel *k, const struct packet *p) {
    struct net *net = k->net;
    struct packet routed;
    if (net->twins) {
        routed = *p;
        routed.to = copy_reached(k, p);
        p = &routed;
    }

    if (p->from == p->to) {
        observe_packet(k, p, PACKET_SENT);
        QUEUE_ROOM(net->looped, net->looped_first, net->looped_count, net->looped_capacity);
        net->looped[net->looped_count++] = packet_copy(p);
    } else if (k->events->on_segment && p->to != HOST_NONE) {
        apply_stream_faults(k, p);
    } else {
        cross_link(k, p, 0);
    }
}

static bool continues(const struct tcp_segment *first, const struct tcp_segment *next) {
    return first->data.size && next->data.size && next->sequence == first->sequence + first->data.size &&
           first->data.size + next->data.size <= JOINED_BYTES_MAX;
}

/* On a link without faults or a rate limit, segments that leave together travel as one packet. */
void packets_send(struct socket *s) {
    struct kernel *k = s->k;
    struct packet p = {s->host, s->remote_host, s->local, s->remote, k->now_ns};
    struct tcp_segment next;
    bool has_next = tcp_output(&s->tcp, k->now_ns, &next);
    while (has_next) {
        p.segment = next;
        while ((has_next = tcp_output(&s->tcp, k->now_ns, &next)) && continues(&p.segment, &next) &&
               (p.from == p.to || !k->events->is_impaired ||
                !k->events->is_impaired(k->events->ctx, sender_of(k, &p), receiver_of(k, &p)))) {
            p.segment.data.size += next.data.size;
            p.segment.flags |= next.flags;
        }
        transmit(k, &p);
    }
    uint64_t deadline_ns = tcp_deadline_ns(&s->tcp);
    if (deadline_ns >= s->timer_ns) return; /* the earlier event will schedule this one */
    s->timer_ns = deadline_ns;
    net_schedule(k, deadline_ns, NET_SOCKET, s->id);
}

void packets_on_timer(struct socket *s) {
    if (s->timer_ns != s->k->now_ns) return;
    s->timer_ns = NEVER;
    tcp_on_time(&s->tcp, s->k->now_ns);
    stream_update(s);
}

static void deliver(struct kernel *k, const struct packet *p) {
    const struct tcp_segment *segment = &p->segment;
    struct socket *s = connection_find(k, p->to, p->destination, p->source);
    bool opens = segment->flags == TH_SYN;
    observe_packet(k, p, PACKET_ARRIVES);
    kernel_hash_add(k, hash_bytes(segment->data, k->now_ns));
    kernel_hash_add(k, (uint64_t)p->source.port << 24 | (uint64_t)p->destination.port << 8 | segment->flags);
    if (s && opens && s->tcp.state == TCP_TIME_WAIT) {
        tcp_abort(&s->tcp, 0);
        s = nullptr;
    }
    if (s && listener_lets_pass(s, segment)) {
        tcp_input(&s->tcp, k->now_ns, segment);
        stream_update(s);
    } else if (!s && !(opens && listener_on_syn(k, p)) && !(segment->flags & TH_RST)) {
        transmit(k, &(struct packet){p->to, p->from, p->destination, p->source, k->now_ns, tcp_refusal(segment)});
    }
}

void packets_deliver_looped(struct kernel *k) {
    struct net *net = k->net;
    if (net->delivers) return;
    net->delivers = true;
    while (net->looped_first < net->looped_count) {
        struct packet *p = net->looped[net->looped_first++];
        deliver(k, p);
        free(p);
    }
    net->delivers = false;
}

static void report_unreachable(struct kernel *k, const struct packet *p) {
    struct socket *s = connection_find(k, p->to, p->destination, p->source);
    if (!s || s->tcp.state != TCP_SYN_SENT) return;
    tcp_abort(&s->tcp, EHOSTUNREACH);
    stream_update(s);
}

void packets_on_arrival(struct kernel *k, const struct packet *p) {
    struct segment segment = packet_segment(p);
    struct wire_packet wire = {segment.data.size + HEADER_BYTES, &segment};
    if (!net_is_reachable(k, p->to)) return;
    if (p->is_reply_of_fault && !segment.flags)
        report_unreachable(k, p);
    else if (p->is_reply_of_fault ||
             k->events->on_arrival(k->events->ctx, sender_of(k, p), receiver_of(k, p), wire, p->sent_ns))
        deliver(k, p);
}
