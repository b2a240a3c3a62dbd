/*
 * Writes one pcap file per endpoint, with the first bytes of each frame. The files are flushed every second, so a
 * killed run loses little. If a write fails, capturing stops and the run continues.
 */
#include "nemesis/switch/internal.h"

#include <errno.h>
#include <stdlib.h>

#define CAPTURE_BUFFER_BYTES (1u << 20)

static char *capture_path(const struct switch_options *o, uint32_t endpoint) {
    uint32_t nodes = o->nodes ? o->nodes : o->endpoints - 1;
    if (endpoint < nodes) return xformat("%s/n%u.pcap", o->pcap_folder, endpoint + 1);
    if (endpoint == nodes) return xformat("%s/clients.pcap", o->pcap_folder);
    return xformat("%s/clients-%u.pcap", o->pcap_folder, endpoint - nodes + 1);
}

int capture_open(struct net_switch *s, struct error *e) {
    const struct switch_options *o = &s->options;
    if (!o->pcap_folder) return 0;
    pcap_t *dead_handle =
        pcap_open_dead_with_tstamp_precision(DLT_EN10MB, (int)o->pcap_snap_bytes, PCAP_TSTAMP_PRECISION_NANO);
    int status = dead_handle ? 0 : error_set(e, "%s: out of memory in libpcap", o->pcap_folder);
    for (uint32_t i = 0; i < o->endpoints && !status; i++) {
        if (is_remote(s, i)) continue;
        char *path = capture_path(o, i);
        FILE *file = fopen(path, "we");
        if (file)
            setvbuf(file, s->ports[i].capture_buffer = xmalloc(CAPTURE_BUFFER_BYTES), _IOFBF, CAPTURE_BUFFER_BYTES);
        s->ports[i].capture = file ? pcap_dump_fopen(dead_handle, file) : NULL;
        if (!file)
            status = error_set(e, "%s: %s; captures need a writable folder", path, strerror(errno));
        else if (!s->ports[i].capture) {
            status = error_set(e, "%s: %s", path, pcap_geterr(dead_handle));
            fclose(file);
        }
        free(path);
    }
    if (dead_handle) pcap_close(dead_handle);
    return status;
}

static void stop_capturing(struct net_switch *s, uint8_t endpoint) {
    const char *why = strerror(errno);
    if (!s->write_error) s->write_error = errno;
    if (!s->capture_failed) {
        fprintf(stderr, "harrow: %s: %s; capturing stops, but the run continues\n", s->options.pcap_folder, why);
        log_event(s, "capture_lost", "{s:i, s:s}", "endpoint", (int)endpoint, "why", why);
    }
    s->capture_failed = true;
    capture_close(s);
}

void capture_frame(struct net_switch *s, uint8_t endpoint, struct bytes frame, uint64_t wall_ns) {
    pcap_dumper_t *capture = s->ports[endpoint].capture;
    if (!capture) return;
    wall_ns += (uint64_t)s->capture_offset_ns;
    uint32_t snap = s->options.pcap_snap_bytes, size = (uint32_t)frame.size;
    struct pcap_pkthdr header = {
        .ts = {.tv_sec = (time_t)(wall_ns / NS_PER_S), .tv_usec = (suseconds_t)(wall_ns % NS_PER_S)},
        .caplen = size < snap ? size : snap,
        .len = size};
    pcap_dump((u_char *)capture, &header, frame.data);
    if (ferror(pcap_dump_file(capture))) stop_capturing(s, endpoint);
}

void capture_flush(struct net_switch *s) {
    s->capture_flushed_ns = s->now_ns;
    for (uint8_t i = 0; i < s->options.endpoints; i++)
        if (s->ports[i].capture && pcap_dump_flush(s->ports[i].capture)) stop_capturing(s, i);
}

void switch_sync_captures(struct net_switch *s, int64_t offset_ns) {
    switch_lock(s);
    s->capture_offset_ns = offset_ns;
    capture_flush(s);
    switch_unlock(s);
}

void capture_close(struct net_switch *s) {
    for (uint32_t i = 0; i < s->options.endpoints; i++) {
        if (s->ports[i].capture) pcap_dump_close(s->ports[i].capture);
        s->ports[i].capture = NULL;
        free(s->ports[i].capture_buffer);
        s->ports[i].capture_buffer = NULL;
    }
}
