/*
 * Writes one pcap file per endpoint. The files are flushed every second, so a killed run loses little. If a write
 * fails, capturing stops and the run continues.
 */
#include "nemesis/switch/internal.h"

#include <errno.h>
#include <stdlib.h>

#include "nemesis/capture.h"

int capture_open(struct net_switch *s, struct error *e) {
    const struct switch_options *o = &s->options;
    for (uint32_t i = 0; o->pcap_folder && i < o->endpoints - o->has_observer - o->has_kubelet; i++) {
        struct port *p = &s->ports[i];
        if (is_remote(s, i)) continue;
        p->capture_buffer = xmalloc(CAPTURE_BUFFER_BYTES);
        p->capture = capture_file_open(o->pcap_folder, switch_nodes(s), i, o->pcap_snap_bytes, p->capture_buffer, e);
        if (!p->capture) return -1;
    }
    return 0;
}

static void stop_capturing(struct net_switch *s, uint8_t endpoint) {
    const char *why = strerror(errno);
    if (!s->write_error) s->write_error = errno;
    fprintf(stderr, "harrow: %s: %s; capturing stops, but the run continues\n", s->options.pcap_folder, why);
    log_event(s, "capture_lost", json_pack("{s:i, s:s}", "endpoint", (int)endpoint, "why", why));
    capture_close(s);
}

void capture_frame(struct net_switch *s, uint8_t endpoint, struct bytes frame, uint64_t wall_ns) {
    pcap_dumper_t *capture = s->ports[endpoint].capture;
    if (!capture) return;
    capture_file_write(capture, s->options.pcap_snap_bytes, wall_ns + (uint64_t)s->capture_offset_ns, frame);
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
        s->ports[i].capture = nullptr;
        free(s->ports[i].capture_buffer);
        s->ports[i].capture_buffer = nullptr;
    }
}
