/*
 * Sends consecutive frames for one port in a single system call, through the port's libpcap descriptor. The frames are
 * copied, because libpcap returns their slots to the kernel before that call.
 */
#include "nemesis/switch/internal.h"

#include <sys/socket.h>

/* Counts a frame as delivered or as failed. */
static void count_send(struct net_switch *s, uint8_t to, const struct send_info *d, struct bytes frame, bool sent) {
    if (!sent) {
        s->inject_failed++;
        return;
    }
    struct link_counters *n = &s->links[d->from][to].counters;
    if (!d->received) {
        n->delivered++;
        n->bytes += frame.size;
    }
    s->frames++;
    lateness_record_frame(s, d->delayed, d->due_ns);
    capture_frame(s, to, frame, s->now_ns + s->wall_offset_ns);
}

/* Sends the batch from index `first` on. Returns how many frames were sent; 0 means that frame `first` failed. */
static uint32_t send_batch_from(const struct port *port, const struct frame_batch *b, uint32_t first) {
    struct iovec parts[BATCH_FRAMES_MAX];
    struct mmsghdr messages[BATCH_FRAMES_MAX];
    uint32_t count = b->count - first;
    for (uint32_t i = 0; i < count; i++) {
        parts[i] = (struct iovec){(void *)(uintptr_t)b->data[first + i], b->departures[first + i].size};
        messages[i].msg_hdr = (struct msghdr){.msg_iov = &parts[i], .msg_iovlen = 1};
    }
    int sent = port->handle ? sendmmsg(pcap_fileno(port->handle), messages, count, 0) : 0;
    return sent > 0 ? (uint32_t)sent : 0;
}

void inject_flush(struct net_switch *s) {
    struct frame_batch *b = &s->batch;
    for (uint32_t next = 0; next < b->count;) {
        uint32_t sent = send_batch_from(&s->ports[b->to], b, next), done = sent ? sent : 1;
        switch_read_clock(s);
        for (; done; done--, next++)
            count_send(s, b->to, &b->departures[next], bytes_of(b->data[next], b->departures[next].size), sent > 0);
    }
    b->count = 0;
}

void inject_frame(struct net_switch *s, uint8_t to, struct bytes frame, struct send_info departure) {
    struct frame_batch *b = &s->batch;
    if (is_remote(s, to)) {
        switch_read_clock(s);
        count_send(s, to, &departure, frame, remote_send(s, departure.from, to, frame));
        return;
    }
    if (b->count && (b->to != to || b->count == BATCH_FRAMES_MAX)) inject_flush(s);
    b->to = to;
    departure.size = (uint32_t)frame.size;
    memcpy(b->data[b->count], frame.data, frame.size);
    b->departures[b->count++] = departure;
}
