/*
 * The sending half of a connection. It finds a loss when a later segment has arrived (RFC 8985), or else by a timeout
 * (RFC 6298). The congestion window grows as in RFC 5681, and shrinks to 70 % at a loss, as in CUBIC (RFC 9438).
 */
#include <errno.h>

#include "harness/kernel/tcp/internal.h"

/* Linux's defaults. */
#define TIMEOUT_FIRST_NS NS_PER_S
#define TIMEOUT_MIN_NS (200 * NS_PER_MS)
#define TIMEOUT_MAX_NS (120 * NS_PER_S)
#define TAIL_PROBE_MARGIN_NS (2 * NS_PER_MS)
#define RETRIES 15
#define ORPHAN_RETRIES 8
#define INITIAL_WINDOW 10u
#define DUPLICATE_ACKS 3
#define BUFFER_BYTES_MAX 4194304u
#define BUFFER_WINDOWS 5u          /* the send buffer grows to so many congestion windows */
#define SEGMENT_OVERHEAD_BYTES 832 /* what a segment costs in that buffer, besides its data */
#define BLOCK_BYTES_MAX 32768u     /* of a block of that buffer */

#define EACH_FLIGHT(f, o) for (struct tcp_flight *f = (o)->flights + (o)->first; f < (o)->flights + (o)->count; f++)

static size_t flights_count(const struct tcp_sender *o) {
    return o->count - o->first;
}

void sender_open(struct tcp *c, uint64_t now_ns) {
    struct tcp_sender *o = &c->out;
    *o = (struct tcp_sender){.mss = c->settings.mss, .window = INITIAL_WINDOW, .threshold = UINT32_MAX};
    o->initial = o->unacknowledged = o->next = now_ns + 1; /* beyond those of earlier connections */
    o->bytes.first = o->written = o->initial + 1;
    o->rtt_min_ns = TCP_NEVER;
    o->stalled_ns = now_ns;
}

uint64_t tcp_send_buffer_bytes(const struct tcp *c) {
    return c->settings.send_buffer ? c->settings.send_buffer : c->out.buffer_bytes;
}

static uint64_t queued_bytes(const struct tcp_sender *o) {
    return o->bytes.used + flights_count(o) * SEGMENT_OVERHEAD_BYTES;
}

static uint64_t unsent_bytes(const struct tcp_sender *o) {
    return o->written - lesser(o->next, o->written);
}

size_t tcp_room(const struct tcp *c) {
    uint64_t size = tcp_send_buffer_bytes(c), unsent_max = c->settings.unsent_max;
    if (unsent_max && unsent_bytes(&c->out) >= unsent_max) return 0;
    return size - lesser(size, queued_bytes(&c->out));
}

/* Linux fills its buffer in blocks of up to half the peer's window, and looks for room only before it begins one. */
size_t tcp_write_limit(const struct tcp *c) {
    const struct tcp_sender *o = &c->out;
    uint64_t block = greater(lesser(o->largest_window / 2, BLOCK_BYTES_MAX) / o->mss, 1) * o->mss;
    uint64_t unsent = unsent_bytes(o), room = lesser(tcp_room(c), c->settings.unsent_max ? block : UINT64_MAX);
    return greater(unsent + room, unsent + block - !room) / block * block - unsent;
}

bool tcp_is_writable(const struct tcp *c) {
    return tcp_room(c) && tcp_room(c) >= queued_bytes(&c->out) / 2;
}

static uint64_t doubled_timeout_ns(uint64_t timeout_ns, uint32_t times) {
    while (times-- && timeout_ns < TIMEOUT_MAX_NS) timeout_ns *= 2;
    return lesser(timeout_ns, TIMEOUT_MAX_NS);
}

uint64_t tcp_timeout_ns(const struct tcp *c) {
    const struct tcp_sender *o = &c->out;
    uint64_t timeout_ns = o->rtt_ns + greater(4 * o->rtt_variation_ns, TIMEOUT_MIN_NS);
    return doubled_timeout_ns(o->rtt_min_ns == TCP_NEVER ? TIMEOUT_FIRST_NS : timeout_ns, o->backoff);
}

/* Linux turns the number of retries into the time that they would take with the shortest timeout. */
static uint64_t give_up_ns(const struct tcp *c) {
    uint32_t retries = is_opening(c) ? c->settings.syn_retries : c->is_orphan ? ORPHAN_RETRIES : RETRIES;
    uint64_t patience_ns = 0, user_ns = c->settings.user_timeout_ns;
    for (uint32_t i = 0; i <= retries; i++)
        patience_ns += doubled_timeout_ns(is_opening(c) ? TIMEOUT_FIRST_NS : TIMEOUT_MIN_NS, i);
    return c->out.stalled_ns + (user_ns && (!is_opening(c) || user_ns < patience_ns) ? user_ns : patience_ns);
}

static void start_retransmit_timer(struct tcp *c, uint64_t now_ns) {
    uint64_t limit_ns = c->out.backoff ? greater(now_ns, give_up_ns(c)) : TCP_NEVER;
    c->timers_ns[TIMER_RETRANSMIT] = lesser(now_ns + tcp_timeout_ns(c), limit_ns);
}

/* The loss of the last segments causes no acknowledgement. So the sender soon repeats one, to get one. */
static void start_tail_probe_timer(struct tcp *c, uint64_t now_ns) {
    const struct tcp_sender *o = &c->out;
    bool probes = flights_count(o) && !is_opening(c) && !o->recovery.end && !o->has_probed_tail && !o->sacked;
    uint64_t probe_ns = now_ns + 2 * o->rtt_ns + (flights_count(o) == 1 ? TIMEOUT_MIN_NS : TAIL_PROBE_MARGIN_NS);
    c->timers_ns[TIMER_TAIL_PROBE] = probes ? lesser(probe_ns, c->timers_ns[TIMER_RETRANSMIT]) : TCP_NEVER;
}

static void set_flight_state(struct tcp_sender *o, struct tcp_flight *f, enum flight_state state) {
    o->sacked += (uint32_t)((state == FLIGHT_SACKED) - (f->state == FLIGHT_SACKED));
    o->lost += (uint32_t)((state == FLIGHT_LOST) - (f->state == FLIGHT_LOST));
    f->state = state;
}

static void begin_recovery(struct tcp_sender *o, uint64_t now_ns) {
    if (o->recovery.end) return;
    o->recovery = (struct tcp_recovery){o->next, now_ns, o->window, o->threshold, .may_undo = true};
    o->window = o->threshold = (uint32_t)greater(o->window * UINT64_C(7) / 10, 2);
    o->is_forced = true;
}

/* A segment is lost if a later one has arrived, and it has had some more time in case the two were reordered. */
static void detect_losses(struct tcp *c, uint64_t now_ns) {
    struct tcp_sender *o = &c->out;
    uint64_t patience_ns =
        o->delivered_rtt_ns + (o->recovery.end || o->sacked >= DUPLICATE_ACKS ? 0 : o->rtt_min_ns / 4);
    c->timers_ns[TIMER_REORDER] = TCP_NEVER;
    if (!o->sacked && !o->recovery.end && !o->has_probed_tail) return;
    EACH_FLIGHT(f, o) {
        if (f->state != FLIGHT_ON_ITS_WAY || f->order > o->delivered_order) continue;
        if (f->sent_ns + patience_ns > now_ns) {
            c->timers_ns[TIMER_REORDER] = lesser(c->timers_ns[TIMER_REORDER], f->sent_ns + patience_ns);
            continue;
        }
        set_flight_state(o, f, FLIGHT_LOST);
        begin_recovery(o, now_ns);
    }
}

static void note_delivery(struct tcp_sender *o, const struct tcp_flight *f, uint64_t now_ns) {
    bool was_the_original = f->retransmitted && now_ns - f->sent_ns < o->rtt_min_ns;
    if (was_the_original || f->state == FLIGHT_SACKED || f->order < o->delivered_order) return;
    o->delivered_order = f->order;
    o->delivered_rtt_ns = now_ns - f->sent_ns;
}

static void measure_rtt(struct tcp_sender *o, uint64_t rtt_ns) {
    bool is_first = o->rtt_min_ns == TCP_NEVER;
    uint64_t error_ns = greater(rtt_ns, o->rtt_ns) - lesser(rtt_ns, o->rtt_ns);
    o->rtt_variation_ns = is_first ? rtt_ns / 2 : (3 * o->rtt_variation_ns + error_ns) / 4;
    o->rtt_ns = is_first ? rtt_ns : (7 * o->rtt_ns + rtt_ns) / 8;
    o->rtt_min_ns = lesser(o->rtt_min_ns, rtt_ns);
}

/* If the acknowledgement answers a segment from before the recovery, nothing was lost (RFC 3522). */
static void continue_recovery(struct tcp_sender *o, const struct tcp_segment *s) {
    bool was_needless = o->recovery.may_undo && s->echo_ns < o->recovery.began_ns;
    o->recovery.may_undo = false;
    if (was_needless) {
        o->window = o->recovery.old_window;
        o->threshold = o->recovery.old_threshold;
        EACH_FLIGHT(f, o) {
            if (f->state == FLIGHT_LOST) set_flight_state(o, f, FLIGHT_ON_ITS_WAY);
        }
    }
    if (was_needless || o->unacknowledged >= o->recovery.end) o->recovery = (struct tcp_recovery){};
}

static void grow_window(struct tcp_sender *o, uint32_t acknowledged) {
    if (o->is_window_full && (!o->recovery.end || o->recovery.by_timeout)) {
        uint32_t slow_start = (uint32_t)lesser(acknowledged, o->threshold - lesser(o->window, o->threshold));
        o->window += slow_start;
        o->growth += acknowledged - slow_start;
        for (; o->growth >= o->window; o->window++) o->growth -= o->window;
    }
    o->buffer_bytes = lesser(greater(o->buffer_bytes, (uint64_t)BUFFER_WINDOWS * o->window * o->mss), BUFFER_BYTES_MAX);
}

static void advance(struct tcp *c, uint64_t now_ns, const struct tcp_segment *s) {
    struct tcp_sender *o = &c->out;
    uint32_t acknowledged = 0;
    measure_rtt(o, now_ns - s->echo_ns);
    for (; flights_count(o) && o->flights[o->first].range.to <= s->acknowledged; o->first++, acknowledged++) {
        note_delivery(o, &o->flights[o->first], now_ns);
        set_flight_state(o, &o->flights[o->first], FLIGHT_ON_ITS_WAY);
    }
    if (flights_count(o)) o->flights[o->first].range.from = s->acknowledged;
    o->unacknowledged = s->acknowledged;
    bytes_drop_before(&o->bytes, lesser(s->acknowledged, o->written));
    o->backoff = 0;
    if (o->recovery.end) continue_recovery(o, s);
    grow_window(o, acknowledged);
    c->timers_ns[TIMER_RETRANSMIT] = TCP_NEVER;
    if (flights_count(o)) start_retransmit_timer(c, now_ns);
}

void sender_on_ack(struct tcp *c, uint64_t now_ns, const struct tcp_segment *s) {
    struct tcp_sender *o = &c->out;
    bool advances = s->acknowledged > o->unacknowledged;
    o->window_end = greater(o->window_end, s->acknowledged + s->window);
    o->largest_window = greater(o->largest_window, s->window);
    if (advances) advance(c, now_ns, s);
    for (const struct tcp_range *sack = s->sacks; sack < s->sacks + TCP_SACKS_MAX && sack->to; sack++) {
        EACH_FLIGHT(f, o) {
            if (f->range.from < sack->from || f->range.to > sack->to) continue;
            note_delivery(o, f, now_ns);
            set_flight_state(o, f, FLIGHT_SACKED);
        }
    }
    detect_losses(c, now_ns);
    o->has_probed_tail &= !advances;
    if (advances || o->sacked) start_tail_probe_timer(c, now_ns);
}

void tcp_write(struct tcp *c, uint64_t now_ns, struct bytes data, bool expects_more) {
    struct tcp_sender *o = &c->out;
    bytes_put(&o->bytes, o->written, data);
    o->written += data.size;
    o->expects_more = expects_more;
    c->in.is_interactive |= c->in.data_ns && now_ns - c->in.data_ns < DELAYED_ACK_NS;
}

/* Returns the first lost segment, joined with the small lost ones behind it. */
static struct tcp_flight *take_lost(struct tcp_sender *o) {
    struct tcp_flight *f = o->flights + o->first, *end = o->flights + o->count;
    while (f->state != FLIGHT_LOST) f++;
    while (f + 1 < end && f[1].state == FLIGHT_LOST && f[1].range.to - f->range.from <= o->mss) {
        f->range.to = f[1].range.to;
        memmove(f + 1, f + 2, (size_t)(--end - f - 1) * sizeof *f);
        o->count--;
        o->lost--;
    }
    set_flight_state(o, f, FLIGHT_ON_ITS_WAY);
    f->retransmitted = true;
    o->retransmissions++;
    return f;
}

/* Nagle's algorithm lets only one small segment be on its way (RFC 896, with Minshall's change). */
static bool waits_for_more(const struct tcp *c) {
    const struct tcp_sender *o = &c->out;
    if (o->has_fin || o->next < o->push_end || unsent_bytes(o) >= o->mss) return false;
    return c->settings.cork || o->expects_more || (!c->settings.no_delay && o->small_end > o->unacknowledged);
}

/* Returns how many sequence numbers the next new segment may have. */
static uint64_t new_size(const struct tcp *c) {
    const struct tcp_sender *o = &c->out;
    uint64_t size = lesser(unsent_bytes(o), o->mss), room = greater(o->window_end, o->next) - o->next;
    if (o->next == o->initial) return 1;
    if (waits_for_more(c)) return 0;
    if (size > room) return flights_count(o) ? 0 : room;
    return size + (o->has_fin && o->next + size == o->written);
}

/* A connection that has been idle starts slowly again (RFC 5681, section 4.1). */
static void leave_idle(struct tcp *c, uint64_t now_ns) {
    struct tcp_sender *o = &c->out;
    o->backoff = 0;
    c->timers_ns[TIMER_PERSIST] = TCP_NEVER;
    for (uint64_t idle = (now_ns - o->last_sent_ns) / tcp_timeout_ns(c); idle && o->window > INITIAL_WINDOW; idle--)
        o->window = (uint32_t)greater(o->window / 2, INITIAL_WINDOW);
    start_retransmit_timer(c, now_ns);
}

static struct tcp_flight *take_new(struct tcp *c, uint64_t now_ns, uint64_t size) {
    struct tcp_sender *o = &c->out;
    if (!flights_count(o)) leave_idle(c, now_ns);
    QUEUE_ROOM(o->flights, o->first, o->count, o->capacity);
    o->flights[o->count++] = (struct tcp_flight){.range = {o->next, o->next + size}};
    o->next += size;
    if (size < o->mss) o->small_end = o->next;
    start_tail_probe_timer(c, now_ns);
    return &o->flights[o->count - 1];
}

static struct tcp_flight *next_flight(struct tcp *c, uint64_t now_ns) {
    struct tcp_sender *o = &c->out;
    uint64_t size = new_size(c), on_their_way = flights_count(o) - o->sacked - o->lost;
    bool has_room = on_their_way < o->window || o->is_forced;
    o->is_forced = false;
    if (o->lost || size) o->is_window_full = 2 * (on_their_way + 1) > o->window;
    if (has_room && o->lost) return take_lost(o);
    if (has_room && size) return take_new(c, now_ns, size);
    if (unsent_bytes(o) && !flights_count(o) && c->timers_ns[TIMER_PERSIST] == TCP_NEVER) {
        o->stalled_ns = now_ns + tcp_timeout_ns(c);
        c->timers_ns[TIMER_PERSIST] = o->stalled_ns;
    }
    return nullptr;
}

bool sender_output(struct tcp *c, uint64_t now_ns, struct tcp_segment *out) {
    struct tcp_sender *o = &c->out;
    struct tcp_flight *f = next_flight(c, now_ns);
    if (!f) return false;
    f->sent_ns = o->last_sent_ns = now_ns;
    f->order = ++o->transmissions;
    out->sequence = f->range.from;
    out->is_repeated = f->retransmitted;
    if (f->range.from == o->initial) {
        out->flags = TH_SYN;
        out->mss = o->mss;
        return true;
    }
    out->data = bytes_between(&o->bytes, f->range.from, lesser(f->range.to, o->written));
    out->flags = (f->range.to > o->written ? TH_FIN : 0) | (out->data.size && f->range.to >= o->written ? TH_PUSH : 0);
    return true;
}

void sender_repeat_last(struct tcp *c) {
    if (flights_count(&c->out)) set_flight_state(&c->out, &c->out.flights[c->out.count - 1], FLIGHT_LOST);
    c->out.is_forced = true;
}

static void on_timeout(struct tcp *c, uint64_t now_ns) {
    struct tcp_sender *o = &c->out;
    if (!o->backoff && !is_opening(c)) o->stalled_ns = now_ns;
    if (o->backoff && now_ns >= give_up_ns(c)) {
        tcp_abort(c, ETIMEDOUT);
        return;
    }
    if (c->timers_ns[TIMER_TAIL_PROBE] > now_ns) { /* or else the probe comes first */
        EACH_FLIGHT(f, o) {
            if (f->state == FLIGHT_ON_ITS_WAY) set_flight_state(o, f, FLIGHT_LOST);
        }
        o->backoff++;
        if (!is_opening(c)) {
            begin_recovery(o, now_ns);
            o->recovery.by_timeout = true;
            o->recovery.end = o->next;
            o->window = 1;
        }
    }
    start_retransmit_timer(c, now_ns);
}

/* Sends corked data, or asks whether a closed window has opened. A peer that answers may keep it closed for ever,
 * unless the program has set a timeout or is gone. */
static void on_persist(struct tcp *c, uint64_t now_ns) {
    struct tcp_sender *o = &c->out;
    bool has_limit = c->settings.user_timeout_ns || c->is_orphan;
    o->push_end = o->written;
    if (o->window_end > o->next) return;
    if (c->probes >= RETRIES || (has_limit && now_ns >= give_up_ns(c))) {
        tcp_abort(c, ETIMEDOUT);
        return;
    }
    c->must_probe = true;
    c->probes++;
    o->backoff++;
    c->timers_ns[TIMER_PERSIST] = lesser(now_ns + tcp_timeout_ns(c), has_limit ? give_up_ns(c) : TCP_NEVER);
}

void sender_on_timer(struct tcp *c, uint64_t now_ns, enum tcp_timer timer) {
    if (timer == TIMER_RETRANSMIT) on_timeout(c, now_ns);
    if (timer == TIMER_REORDER) detect_losses(c, now_ns);
    if (timer == TIMER_PERSIST) on_persist(c, now_ns);
    if (timer != TIMER_TAIL_PROBE) return;
    c->out.has_probed_tail = c->out.is_forced = true;
    if (!new_size(c)) sender_repeat_last(c);
    start_retransmit_timer(c, now_ns);
}
