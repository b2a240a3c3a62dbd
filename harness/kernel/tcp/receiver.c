/* The receiving half of a connection: puts data in order, and decides on the window and on when to acknowledge. */
#include <stdlib.h>

#include "harness/kernel/tcp/internal.h"

/* Linux's defaults. */
#define BUFFER_BYTES 131072u
#define BUFFER_BYTES_MAX 6291456u
#define MEASURE_NS_MIN NS_PER_MS

uint64_t tcp_receive_buffer_bytes(const struct tcp *c) {
    return c->settings.receive_buffer ? c->settings.receive_buffer : c->in.buffer_bytes;
}

/* Linux counts its own structures against the buffer, too. */
static uint64_t capacity_bytes(const struct tcp *c) {
    return tcp_receive_buffer_bytes(c) * 3 / 4;
}

/* The window never shrinks, and opens only in useful steps (RFC 9293, section 3.8.6.2.2). */
static uint64_t next_window_end(const struct tcp *c) {
    uint64_t end = c->in.read + capacity_bytes(c);
    return end >= c->in.window_end + lesser(c->out.mss, capacity_bytes(c) / 2) ? end : c->in.window_end;
}

void receiver_open(struct tcp *c, uint64_t now_ns, const struct tcp_segment *syn) {
    struct tcp_receiver *r = &c->in;
    *r = (struct tcp_receiver){.buffer_bytes = BUFFER_BYTES, .echo_ns = syn->sent_ns, .must_acknowledge = true};
    r->bytes.first = r->next = r->read = r->measured_read = r->window_end = syn->sequence + 1;
    r->heard_ns = r->measured_ns = now_ns;
    c->out.mss = (uint32_t)lesser(c->out.mss, syn->mss);
}

bool tcp_has_received_fin(const struct tcp *c) {
    return c->in.fin && c->in.next > c->in.fin;
}

/* Joins the range with those that it touches, and then either advances `next` or puts it first in the list. */
static void add_range(struct tcp_receiver *r, struct tcp_range new) {
    size_t kept = 0;
    for (size_t i = 0; i < r->count; i++) {
        struct tcp_range old = r->ranges[i];
        if (old.to < new.from || old.from > new.to)
            r->ranges[kept++] = old;
        else
            new = (struct tcp_range){lesser(old.from, new.from), greater(old.to, new.to)};
    }
    r->count = kept;
    if (new.from == r->next) {
        r->next = new.to;
        return;
    }
    ARRAY_ROOM(r->ranges, r->count, r->capacity);
    memmove(r->ranges + 1, r->ranges, r->count++ * sizeof *r->ranges);
    r->ranges[0] = new;
}

void receiver_on_data(struct tcp *c, uint64_t now_ns, const struct tcp_segment *s) {
    struct tcp_receiver *r = &c->in;
    uint64_t data_end = s->sequence + s->data.size;
    struct tcp_range new = {greater(s->sequence, r->next), data_end + (s->flags & TH_FIN ? 1 : 0)};
    bool is_out_of_order = s->sequence != r->next || r->count;
    if (s->sequence <= r->acknowledged) r->echo_ns = greater(r->echo_ns, s->sent_ns);
    if (new.from >= new.to || data_end > r->window_end) {
        r->must_acknowledge |= s->sequence < r->next || s->data.size;
        return;
    }
    if (s->flags & TH_FIN) r->fin = data_end;
    if (new.from < data_end)
        bytes_put(&r->bytes, new.from, bytes_of(s->data.data + (new.from - s->sequence), data_end - new.from));
    add_range(r, new);
    r->data_ns = now_ns;
    if (is_out_of_order || r->fin || !r->is_interactive || r->next - r->acknowledged > c->out.mss)
        r->must_acknowledge = true;
    else
        c->timers_ns[TIMER_ACKNOWLEDGE] = lesser(c->timers_ns[TIMER_ACKNOWLEDGE], now_ns + DELAYED_ACK_NS);
}

void receiver_acknowledge(struct tcp *c, struct tcp_segment *out) {
    struct tcp_receiver *r = &c->in;
    r->window_end = next_window_end(c);
    r->must_acknowledge = false;
    c->timers_ns[TIMER_ACKNOWLEDGE] = TCP_NEVER;
    out->flags |= TH_ACK;
    out->acknowledged = r->acknowledged = r->next;
    out->window = greater(r->window_end, r->next) - r->next;
    out->echo_ns = r->echo_ns;
    for (size_t i = 0; i < r->count && i < TCP_SACKS_MAX; i++) out->sacks[i] = r->ranges[i];
}

void tcp_acknowledge_now(struct tcp *c) {
    c->in.is_interactive = false;
    c->in.must_acknowledge |= c->in.acknowledged != c->in.next;
}

struct bytes tcp_received(const struct tcp *c) {
    return bytes_between(&c->in.bytes, c->in.bytes.first, c->in.next - tcp_has_received_fin(c));
}

void tcp_take(struct tcp *c, size_t size) {
    bytes_drop_before(&c->in.bytes, c->in.bytes.first + size);
}

void tcp_give_back(struct tcp *c, struct bytes data) {
    struct tcp_bytes old = c->in.bytes;
    c->in.bytes = (struct tcp_bytes){.first = old.first - data.size};
    bytes_put(&c->in.bytes, c->in.bytes.first, data);
    bytes_put(&c->in.bytes, old.first, bytes_between(&old, old.first, old.first + old.used));
    free(old.data);
}

size_t tcp_unread(const struct tcp *c) {
    return c->in.bytes.first - c->in.read;
}

bool tcp_is_filling_up(const struct tcp *c) {
    return !c->in.fin && c->in.next - c->in.read > capacity_bytes(c) / 4;
}

/* The buffer grows to four times what the program reads in a round trip, so that the window does not slow it down. */
static void tune_buffer(struct tcp *c, uint64_t now_ns) {
    struct tcp_receiver *r = &c->in;
    uint64_t period_ns = greater(c->out.rtt_ns, MEASURE_NS_MIN), passed_ns = now_ns - r->measured_ns;
    if (passed_ns < period_ns) return;
    uint64_t wanted = 4 * (r->read - r->measured_read) / (passed_ns / period_ns);
    r->buffer_bytes = greater(r->buffer_bytes, lesser(wanted, BUFFER_BYTES_MAX));
    r->measured_ns = now_ns;
    r->measured_read = r->read;
}

/* The peer hears of the new window at once if that has doubled. */
void tcp_set_unread(struct tcp *c, uint64_t now_ns, size_t size) {
    struct tcp_receiver *r = &c->in;
    r->read = greater(r->read, r->bytes.first - size);
    tune_buffer(c, now_ns);
    uint64_t end = next_window_end(c);
    r->must_acknowledge |= !r->fin && end > r->window_end && end - r->next >= 2 * (r->window_end - r->next);
}
