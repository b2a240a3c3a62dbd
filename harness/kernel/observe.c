/* Shows packets in the trace and in captures, once when they are sent and once when they arrive. */
#include <netinet/ip.h>
#include <netinet/udp.h>

#include "harness/kernel/network.h"
#include "nemesis/capture.h"

#define PAYLOAD_SHOWN_BYTES 80u

struct passage {
    uint8_t from, to;
    uint16_t from_port, to_port;
    const char *what;
    struct bytes data;
    uint64_t sent_ns;
};

static void trace_passage(struct kernel *k, enum packet_event event, struct passage p) {
    struct host_name from = host_name(k, p.from), to = host_name(k, p.to);
    struct buffer line = {0};
    if (event == PACKET_ARRIVES)
        buffer_printf(&line, "%s:%u gets from %s:%u after %.6f s", to.text, p.to_port, from.text, p.from_port,
                      (double)(k->now_ns - p.sent_ns) / 1e9);
    else
        buffer_printf(&line, "%s:%u %s to %s:%u", from.text, p.from_port, event == PACKET_LOST ? "LOST" : "sends",
                      p.to == HOST_NONE ? "nobody" : to.text, p.to_port);
    if (event != PACKET_ARRIVES && p.to != HOST_NONE && p.from != p.to && k->events->describe_link)
        k->events->describe_link(k->events->ctx, p.from, p.to, &line);
    buffer_printf(&line, ": %s", p.what);
    if (p.data.size) buffer_printf(&line, "%zu bytes %08x ", p.data.size, (uint32_t)hash_bytes(p.data, 0));
    for (size_t i = 0; i < p.data.size && i < PAYLOAD_SHOWN_BYTES; i++)
        buffer_append(&line, p.data.data[i] >= ' ' && p.data.data[i] <= '~' ? (const char *)&p.data.data[i] : ".", 1);
    trace(k, "%.*s", (int)line.size, (const char *)line.data);
    buffer_free(&line);
}

void observe_packet(const struct socket *s, const struct packet *p, enum packet_event event) {
    static const char *const names[] = {"SYN", "SYN-ACK", "", "FIN", "RST"};
    static const uint8_t flags[] = {TH_SYN, TH_SYN | TH_ACK, TH_PUSH | TH_ACK, TH_FIN | TH_ACK, TH_RST | TH_ACK};
    struct kernel *k = s->k;
    struct bytes data = bytes_of(p->data, p->size);
    bool arrives = event == PACKET_ARRIVES;
    if (k->line)
        trace_passage(k, event,
                      (struct passage){s->host, s->remote_host, s->local.port, s->remote.port, names[p->kind], data,
                                       p->first_sent_ns});
    if (k->options.capture && !(arrives && s->host == s->remote_host))
        capture_segment(k->options.capture, arrives ? s->remote_host : s->host, k->now_ns,
                        (struct segment){s->local.ip, s->remote.ip, s->local.port, s->remote.port, flags[p->kind],
                                         p->sequence, p->acknowledged, data});
}

void observe_datagram(struct kernel *k, uint8_t from, uint8_t to, struct bytes packet, uint64_t sent_ns,
                      enum packet_event event) {
    struct iphdr ip;
    struct udphdr udp = {0};
    if (k->options.capture) capture_ipv4(k->options.capture, event == PACKET_ARRIVES ? to : from, k->now_ns, packet);
    if (!k->line) return;
    memcpy(&ip, packet.data, sizeof ip);
    size_t at = ip.ihl * 4u;
    bool has_ports = ip.protocol == IPPROTO_UDP && !(ntohs(ip.frag_off) & IP_OFFMASK) && packet.size >= at + sizeof udp;
    if (has_ports) memcpy(&udp, packet.data + at, sizeof udp);
    at = ip.protocol == IPPROTO_ICMP ? packet.size : at + (has_ports ? sizeof udp : 0);
    const char *what = ip.protocol == IPPROTO_ICMP ? "port unreachable" : has_ports ? "UDP, " : "UDP fragment, ";
    trace_passage(k, event,
                  (struct passage){from, to, ntohs(udp.source), ntohs(udp.dest), what,
                                   bytes_of(packet.data + at, packet.size - at), sent_ns});
}
