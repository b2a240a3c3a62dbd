/* Wraps simulated packets in frames, and writes them with libpcap. */
#include "nemesis/capture.h"

#include <errno.h>
#include <net/ethernet.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <pcap/pcap.h>
#include <stdlib.h>

#include "base/cluster/node_names.h"
#include "base/secrets.h"
#include "nemesis/fault.h"

/*| @term captures [scenarios/real-time]
 *| What the files of `--pcap` contain, and how to decode them in Wireshark.
 *|
 *| A dropped packet appears only in the sender's file.
 *|
 *| The [dissector](worlds.md#captures) recognizes the protocol by the first packet of a connection. If the capture
 *| lacks that packet, name the protocol yourself, as in `-o harrow.protocol:epaxos`.
 *|
 *| A capture has whole packets, because one packet can hold several messages, and one message can span several
 *| packets. If a fault drops or reorders packets, add `-o tcp.reassemble_out_of_order:TRUE`. For smaller files,
 *| `--pcap-snap 128` keeps only the first 128 bytes of each packet. That is enough for the TCP headers, but the
 *| dissector then misses messages.
 *|
 *| In simulated time, the timestamps of a capture start at 2026-01-01 00:00:00 UTC. harrow makes up the packet
 *| headers, and leaves their checksums empty. The capture omits ACKs without data, keepalives, resets caused by a
 *| fault, and UDP traffic within a node. The messages of a bundled protocol appear as TCP streams with consecutive
 *| sequence numbers, so Wireshark does not point out a lost message. */

#define EPOCH_NS (UINT64_C(1767225600) * NS_PER_S)
#define SEGMENT_BYTES_MAX 60000u /* an IP packet has at most 64 KiB */
#define WHOLE_FRAME_BYTES 65535u

struct record {
    uint8_t endpoint;
    uint64_t time_ns;
    struct buffer frame;
};

struct capture {
    pcap_dumper_t *files[ENDPOINTS_MAX];
    uint32_t snap_bytes;
    bool begun;
    uint64_t start_ns;
    struct record *pending;
    size_t pending_count, pending_capacity;
    struct map64 sequences; /* the next sequence number, by file and direction of a connection */
};

pcap_dumper_t *capture_file_open(const char *folder, uint32_t nodes, uint32_t endpoint, uint32_t snap_bytes,
                                 char *buffer, struct error *e) {
    char *path = endpoint < nodes    ? xformat("%s/%s.pcap", folder, node_slot_name(endpoint).text)
                 : endpoint == nodes ? xformat("%s/clients.pcap", folder)
                                     : xformat("%s/clients-%u.pcap", folder, endpoint - nodes + 1);
    pcap_t *handle = pcap_open_dead_with_tstamp_precision(DLT_EN10MB, (int)snap_bytes, PCAP_TSTAMP_PRECISION_NANO);
    FILE *file = handle ? fopen(path, "we") : nullptr;
    if (file && buffer) setvbuf(file, buffer, _IOFBF, CAPTURE_BUFFER_BYTES);
    pcap_dumper_t *dumper = file ? pcap_dump_fopen(handle, file) : nullptr;
    if (!dumper) error_set(e, "%s: %s; captures need a writable directory", path, strerror(errno));
    if (handle) pcap_close(handle);
    free(path);
    return dumper;
}

void capture_file_write(pcap_dumper_t *file, uint32_t snap_bytes, uint64_t wall_ns, struct bytes frame) {
    uint32_t size = (uint32_t)frame.size;
    struct timeval time = {(time_t)(wall_ns / NS_PER_S), (suseconds_t)(wall_ns % NS_PER_S)};
    struct buffer copy = {};
    frame = secrets_hidden(frame, &copy);
    pcap_dump((u_char *)file, &(struct pcap_pkthdr){time, size < snap_bytes ? size : snap_bytes, size}, frame.data);
    buffer_free(&copy);
}

struct capture *capture_new(const char *folder, uint32_t nodes, uint32_t endpoints, uint32_t snap_bytes,
                            struct error *e) {
    struct capture *c = xcalloc(1, sizeof *c);
    c->snap_bytes = snap_bytes ? snap_bytes : WHOLE_FRAME_BYTES;
    for (uint32_t i = 0; i < endpoints; i++) {
        if ((c->files[i] = capture_file_open(folder, nodes, i, c->snap_bytes, nullptr, e))) continue;
        capture_free(c);
        return nullptr;
    }
    return c;
}

static void write_pending(struct capture *c) {
    for (size_t i = 0; i < c->pending_count; i++) {
        struct record *r = &c->pending[i];
        capture_file_write(c->files[r->endpoint], c->snap_bytes, EPOCH_NS + r->time_ns - c->start_ns,
                           bytes_of(r->frame.data, r->frame.size));
        buffer_free(&r->frame);
    }
    c->pending_count = 0;
}

void capture_begin(struct capture *c, uint64_t now_ns) {
    c->begun = true;
    c->start_ns = now_ns;
    write_pending(c);
}

void capture_free(struct capture *c) {
    if (!c) return;
    bool failed = false;
    write_pending(c);
    for (size_t i = 0; i < ENDPOINTS_MAX && c->files[i]; i++) {
        failed |= pcap_dump_flush(c->files[i]) || ferror(pcap_dump_file(c->files[i]));
        pcap_dump_close(c->files[i]);
    }
    if (failed) fprintf(stderr, "harrow: the pcap files are incomplete, because writing to them failed\n");
    map64_free(&c->sequences);
    free(c->pending);
    free(c);
}

/* Each Ethernet address ends with the last byte of the IP address. */
static struct buffer start_frame(uint8_t from, uint8_t to, uint16_t type) {
    struct buffer frame = {};
    struct ether_header header = {{2, 0, 0, 0, 0, to}, {2, 0, 0, 0, 0, from}, htons(type)};
    buffer_append(&frame, &header, sizeof header);
    return frame;
}

static void add_frame(struct capture *c, struct record r) {
    ARRAY_ROOM(c->pending, c->pending_count, c->pending_capacity);
    c->pending[c->pending_count++] = r;
    if (c->begun) write_pending(c);
}

static struct buffer ipv4_frame(struct bytes packet) {
    struct buffer frame = start_frame(packet.data[offsetof(struct iphdr, saddr) + 3],
                                      packet.data[offsetof(struct iphdr, daddr) + 3], ETHERTYPE_IP);
    buffer_append(&frame, packet.data, packet.size);
    return frame;
}

void capture_ipv4(struct capture *c, uint8_t endpoint, uint64_t now_ns, struct bytes packet) {
    add_frame(c, (struct record){endpoint, now_ns, ipv4_frame(packet)});
}

/* Checksums stay zero, as on an interface that offloads them. */
static struct buffer segment_frame(const struct segment *s, size_t size) {
    bool is_ipv4 = IN6_IS_ADDR_V4MAPPED(&s->to);
    struct buffer frame = start_frame(s->from.s6_addr[15], s->to.s6_addr[15], is_ipv4 ? ETHERTYPE_IP : ETHERTYPE_IPV6);
    struct tcphdr tcp = {.th_sport = htons(s->from_port),
                         .th_dport = htons(s->to_port),
                         .th_seq = htonl(s->sequence),
                         .th_ack = s->flags & TH_ACK ? htonl(s->acknowledged) : 0,
                         .th_off = sizeof tcp / 4,
                         .th_flags = s->flags,
                         .th_win = UINT16_MAX};
    struct iphdr v4 = {.ihl = sizeof v4 / 4,
                       .version = IPVERSION,
                       .tot_len = htons((uint16_t)(sizeof v4 + sizeof tcp + size)),
                       .ttl = IPDEFTTL,
                       .protocol = IPPROTO_TCP,
                       .saddr = s->from.s6_addr32[3],
                       .daddr = s->to.s6_addr32[3]};
    struct ip6_hdr v6 = {
        {{htonl(6u << 28), htons((uint16_t)(sizeof tcp + size)), IPPROTO_TCP, IPDEFTTL}}, s->from, s->to};
    buffer_append(&frame, is_ipv4 ? (void *)&v4 : (void *)&v6, is_ipv4 ? sizeof v4 : sizeof v6);
    buffer_append(&frame, &tcp, sizeof tcp);
    if (size) buffer_append(&frame, s->data.data, size);
    return frame;
}

struct buffer wire_packet_frame(struct wire_packet p) {
    if (!p.segment) return ipv4_frame(p.ipv4);
    size_t size = p.segment->data.size;
    return segment_frame(p.segment, size < SEGMENT_BYTES_MAX ? size : SEGMENT_BYTES_MAX);
}

void capture_segment(struct capture *c, uint8_t endpoint, uint64_t now_ns, struct segment s) {
    while (s.data.size > SEGMENT_BYTES_MAX) {
        add_frame(c, (struct record){endpoint, now_ns, segment_frame(&s, SEGMENT_BYTES_MAX)});
        s.data = bytes_of(s.data.data + SEGMENT_BYTES_MAX, s.data.size - SEGMENT_BYTES_MAX);
        s.sequence += SEGMENT_BYTES_MAX;
    }
    add_frame(c, (struct record){endpoint, now_ns, segment_frame(&s, s.data.size)});
}

static struct segment reversed(struct segment s) {
    return (struct segment){s.to, s.from, s.to_port, s.from_port};
}

static uint64_t *next_sequence(struct capture *c, uint8_t endpoint, struct segment s) {
    uint64_t hosts = (uint64_t)endpoint << 16 | (uint64_t)s.from.s6_addr[15] << 8 | s.to.s6_addr[15];
    return map64_put(&c->sequences, hosts << 32 | (uint64_t)s.from_port << 16 | s.to_port, &(bool){false});
}

static void continue_stream(struct capture *c, uint8_t endpoint, uint64_t now_ns, struct segment s, uint8_t flags,
                            struct bytes data) {
    s.flags = flags;
    s.data = data;
    s.acknowledged = (uint32_t)*next_sequence(c, endpoint, reversed(s));
    uint64_t *next = next_sequence(c, endpoint, s);
    s.sequence = (uint32_t)*next;
    *next += flags & TH_SYN ? 1 : data.size;
    capture_segment(c, endpoint, now_ns, s);
}

void capture_message(struct capture *c, uint8_t endpoint, uint64_t now_ns, struct segment s, bool is_answer,
                     struct bytes greeting) {
    if (!*next_sequence(c, endpoint, s)) {
        struct segment opening = is_answer ? reversed(s) : s;
        continue_stream(c, endpoint, now_ns, opening, TH_SYN, bytes_of(nullptr, 0));
        continue_stream(c, endpoint, now_ns, reversed(opening), TH_SYN | TH_ACK, bytes_of(nullptr, 0));
        continue_stream(c, endpoint, now_ns, opening, TH_PUSH | TH_ACK, greeting);
    }
    continue_stream(c, endpoint, now_ns, s, TH_PUSH | TH_ACK, s.data);
}
