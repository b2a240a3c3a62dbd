/* The states of a connection, what a segment does in each (RFC 9293, section 3.10.7), keepalive, and the timers. */
#include <errno.h>
#include <stdlib.h>

#include "harness/kernel/tcp/internal.h"

/* Linux's defaults. */
#define FORGET_NS (60 * NS_PER_S)
#define KEEPALIVE_IDLE_NS (7200 * NS_PER_S)
#define KEEPALIVE_INTERVAL_NS (75 * NS_PER_S)
#define KEEPALIVE_PROBES 9
#define SYN_RETRIES 6
#define SYN_ACK_RETRIES 5

void bytes_put(struct tcp_bytes *b, uint64_t sequence, struct bytes data) {
    size_t at = sequence - b->first, end = at + data.size;
    if (!data.size) return;
    if (b->offset + end > b->capacity) {
        if (b->used) memmove(b->data, b->data + b->offset, b->used);
        b->offset = 0;
        if (2 * end > b->capacity) b->data = xrealloc(b->data, b->capacity = 2 * end);
    }
    memcpy(b->data + b->offset + at, data.data, data.size);
    b->used = greater(b->used, end);
}

void bytes_drop_before(struct tcp_bytes *b, uint64_t sequence) {
    size_t size = sequence - b->first;
    b->first = sequence;
    b->used -= size;
    b->offset = b->used ? b->offset + size : 0;
}

struct bytes bytes_between(const struct tcp_bytes *b, uint64_t from, uint64_t to) {
    return from < to ? bytes_of(b->data + b->offset + (from - b->first), to - from) : bytes_of(nullptr, 0);
}

static void stop_timers(struct tcp *c) {
    for (int i = 0; i < TCP_TIMERS; i++) c->timers_ns[i] = TCP_NEVER;
}

/* Switching keepalive on starts its idle time, however long the connection has been idle. */
void tcp_configure(struct tcp *c, uint64_t now_ns, struct tcp_settings s) {
    struct tcp_settings old = c->settings;
    if (!s.syn_retries) s.syn_retries = c->state == TCP_SYN_RECV ? SYN_ACK_RETRIES : SYN_RETRIES;
    if (!s.keepalive_probes) s.keepalive_probes = KEEPALIVE_PROBES;
    if (!s.keepalive_idle_ns) s.keepalive_idle_ns = KEEPALIVE_IDLE_NS;
    if (!s.keepalive_interval_ns) s.keepalive_interval_ns = KEEPALIVE_INTERVAL_NS;
    c->settings = s;
    if ((old.cork && !s.cork) || (s.no_delay && !old.no_delay)) c->out.push_end = c->out.written;
    if (!s.keepalive || c->state == TCP_CLOSE || c->state == TCP_TIME_WAIT)
        c->timers_ns[TIMER_KEEPALIVE] = TCP_NEVER;
    else if (!old.keepalive || old.keepalive_idle_ns != s.keepalive_idle_ns)
        c->timers_ns[TIMER_KEEPALIVE] =
            greater(now_ns, (old.keepalive ? c->in.heard_ns : now_ns) + s.keepalive_idle_ns);
}

void tcp_open(struct tcp *c, uint64_t now_ns, struct tcp_settings settings, const struct tcp_segment *syn) {
    *c = (struct tcp){.state = syn ? TCP_SYN_RECV : TCP_SYN_SENT, .in.heard_ns = now_ns};
    stop_timers(c);
    tcp_configure(c, now_ns, settings);
    sender_open(c, now_ns);
    if (syn) receiver_open(c, now_ns, syn);
}

void tcp_free(struct tcp *c) {
    free(c->out.bytes.data);
    free(c->out.flights);
    free(c->in.bytes.data);
    free(c->in.ranges);
    struct tcp_sender *o = &c->out;
    *o = (struct tcp_sender){
        .unacknowledged = o->unacknowledged, .next = o->next, .written = o->written, .has_fin = o->has_fin};
    c->in = (struct tcp_receiver){};
}

void tcp_abort(struct tcp *c, int error) {
    c->state = TCP_CLOSE;
    c->error = error;
    stop_timers(c);
}

void tcp_reset(struct tcp *c) {
    if (c->state != TCP_CLOSE && c->state != TCP_SYN_SENT && c->state != TCP_TIME_WAIT)
        c->reset = (struct tcp_segment){TH_RST | TH_ACK, .sequence = c->out.next, .acknowledged = c->in.next};
    tcp_abort(c, 0);
}

void tcp_shutdown(struct tcp *c) {
    if (c->state != TCP_ESTABLISHED && c->state != TCP_CLOSE_WAIT) return;
    c->state = c->state == TCP_ESTABLISHED ? TCP_FIN_WAIT1 : TCP_LAST_ACK;
    c->out.has_fin = true;
}

void tcp_close(struct tcp *c, uint64_t now_ns) {
    c->is_orphan = true;
    if (is_opening(c) || tcp_received(c).size) tcp_reset(c);
    if (c->state == TCP_FIN_WAIT2) c->timers_ns[TIMER_FORGET] = now_ns + FORGET_NS;
    tcp_shutdown(c);
}

struct tcp_segment tcp_refusal(const struct tcp_segment *s) {
    if (s->flags & TH_RST) return (struct tcp_segment){};
    if (s->flags & TH_ACK) return (struct tcp_segment){TH_RST, .sequence = s->acknowledged};
    return (struct tcp_segment){TH_RST | TH_ACK, .acknowledged = s->sequence + 1};
}

static void input_while_connecting(struct tcp *c, uint64_t now_ns, const struct tcp_segment *s) {
    if (!(s->flags & TH_ACK)) return;
    if (s->acknowledged != c->out.next) {
        c->reset = tcp_refusal(s); /* the peer still has an older connection */
    } else if (s->flags & TH_RST) {
        tcp_abort(c, ECONNREFUSED);
    } else if (s->flags & TH_SYN) {
        c->state = TCP_ESTABLISHED;
        receiver_open(c, now_ns, s);
        sender_on_ack(c, now_ns, s);
    }
}

/* A reset counts only at the exact sequence number. Otherwise the peer gets the chance to repeat it (RFC 5961). */
static void input_reset(struct tcp *c, const struct tcp_segment *s) {
    if (s->sequence == c->in.next)
        tcp_abort(c, c->state == TCP_TIME_WAIT ? 0 : c->state == TCP_CLOSE_WAIT ? EPIPE : ECONNRESET);
    else if (s->sequence > c->in.next && s->sequence <= c->in.window_end)
        c->in.must_acknowledge = true;
}

/* Enters the state that follows from the two FINs. */
static void follow_fins(struct tcp *c, uint64_t now_ns) {
    bool has_theirs = tcp_has_received_fin(c), ours_arrived = c->out.unacknowledged > c->out.written;
    uint8_t state = c->state;
    if (state == TCP_ESTABLISHED && has_theirs) state = TCP_CLOSE_WAIT;
    if (state == TCP_FIN_WAIT1) state = ours_arrived ? TCP_FIN_WAIT2 : has_theirs ? TCP_CLOSING : state;
    if ((state == TCP_FIN_WAIT2 && has_theirs) || (state == TCP_CLOSING && ours_arrived)) state = TCP_TIME_WAIT;
    if (state == TCP_LAST_ACK && ours_arrived) state = TCP_CLOSE;
    if (state == c->state) return;
    c->state = state;
    if (state == TCP_TIME_WAIT || state == TCP_CLOSE) stop_timers(c);
    if (state == TCP_TIME_WAIT || (state == TCP_FIN_WAIT2 && c->is_orphan))
        c->timers_ns[TIMER_FORGET] = now_ns + FORGET_NS;
}

static void input_repeated_syn(struct tcp *c, const struct tcp_segment *s) {
    c->in.echo_ns = s->sent_ns;
    sender_repeat_last(c);
}

static void input_acknowledgement(struct tcp *c, uint64_t now_ns, const struct tcp_segment *s) {
    if (c->state == TCP_SYN_RECV) c->state = TCP_ESTABLISHED;
    c->in.heard_ns = now_ns;
    c->probes = 0;
    sender_on_ack(c, now_ns, s);
    if (c->is_orphan && s->data.size && s->sequence + s->data.size > c->in.next) {
        tcp_reset(c);
        return;
    }
    receiver_on_data(c, now_ns, s);
    follow_fins(c, now_ns);
}

void tcp_input(struct tcp *c, uint64_t now_ns, const struct tcp_segment *s) {
    bool acknowledges = s->flags & TH_ACK && s->acknowledged > c->out.initial && s->acknowledged <= c->out.next;
    if (c->state == TCP_CLOSE)
        c->reset = tcp_refusal(s);
    else if (c->state == TCP_SYN_SENT)
        input_while_connecting(c, now_ns, s);
    else if (s->flags & TH_RST)
        input_reset(c, s);
    else if (s->flags & TH_SYN && c->state == TCP_SYN_RECV)
        input_repeated_syn(c, s);
    else if (s->flags & TH_SYN)
        c->in.must_acknowledge = true;
    else if (acknowledges)
        input_acknowledgement(c, now_ns, s);
    else if (c->state == TCP_SYN_RECV)
        c->reset = tcp_refusal(s);
}

/* A probe has an old sequence number, which the peer answers with an acknowledgement. */
bool tcp_output(struct tcp *c, uint64_t now_ns, struct tcp_segment *out) {
    *out = c->reset;
    c->reset = (struct tcp_segment){};
    if (out->flags || c->state == TCP_CLOSE) return out->flags;
    if (!sender_output(c, now_ns, out)) {
        if (!c->must_probe && !c->in.must_acknowledge) return false;
        out->sequence = c->must_probe ? c->out.unacknowledged - 1 : c->out.next;
    }
    c->must_probe = false;
    out->sent_ns = now_ns;
    if (c->state != TCP_SYN_SENT) receiver_acknowledge(c, out);
    return true;
}

static void on_keepalive(struct tcp *c, uint64_t now_ns) {
    const struct tcp_settings *s = &c->settings;
    uint64_t idle_ns = now_ns - c->in.heard_ns, *timer_ns = &c->timers_ns[TIMER_KEEPALIVE];
    if (c->out.unacknowledged < c->out.written + c->out.has_fin) { /* retransmissions decide instead */
        *timer_ns = now_ns + s->keepalive_idle_ns;
    } else if (idle_ns < s->keepalive_idle_ns) {
        *timer_ns = c->in.heard_ns + s->keepalive_idle_ns;
    } else if (s->user_timeout_ns ? c->probes && idle_ns >= s->user_timeout_ns : c->probes >= s->keepalive_probes) {
        tcp_reset(c);
        c->error = ETIMEDOUT;
    } else {
        c->must_probe = true;
        c->probes++;
        *timer_ns = now_ns + s->keepalive_interval_ns;
    }
}

uint64_t tcp_deadline_ns(const struct tcp *c) {
    uint64_t first_ns = TCP_NEVER;
    for (int i = 0; i < TCP_TIMERS; i++) first_ns = lesser(first_ns, c->timers_ns[i]);
    return first_ns;
}

void tcp_on_time(struct tcp *c, uint64_t now_ns) {
    for (enum tcp_timer timer = 0; timer < TCP_TIMERS; timer++) {
        if (c->timers_ns[timer] > now_ns) continue;
        c->timers_ns[timer] = TCP_NEVER;
        switch (timer) {
        case TIMER_ACKNOWLEDGE: tcp_acknowledge_now(c); break;
        case TIMER_KEEPALIVE: on_keepalive(c, now_ns); break;
        case TIMER_FORGET: tcp_abort(c, 0); break;
        default: sender_on_timer(c, now_ns, timer);
        }
    }
}
