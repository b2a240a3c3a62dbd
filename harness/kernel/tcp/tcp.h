/*
 * One end of a TCP connection, as a pure state machine: it has no clock and no socket. Its user passes in segments, the
 * time and what the program does, and then calls tcp_output until that returns false.
 *
 * It follows RFC 9293, with timestamps (RFC 7323), selective acknowledgements (RFC 2018) and the detection of loss in
 * RFC 8985. Defaults and timers are those of Linux. Sequence numbers have 64 bits, and so never wrap.
 *
 *   tcp.c       the states, what a segment does in each, and the timers
 *   sender.c    sends and retransmits, within the receive window and the congestion window
 *   receiver.c  puts data in order, and decides on the window and on when to acknowledge
 */
#pragma once

#include <netinet/tcp.h>

#include "base/base.h"

#define TCP_SACKS_MAX 3
#define TCP_NEVER UINT64_MAX

struct tcp_range {
    uint64_t from, to;
};

struct tcp_segment {
    uint8_t flags; /* TH_SYN and so on */
    bool is_repeated;
    uint32_t mss; /* only with TH_SYN */
    uint64_t sequence, acknowledged, window;
    uint64_t sent_ns, echo_ns; /* the timestamp, and the one that the segment answers */
    struct tcp_range sacks[TCP_SACKS_MAX];
    struct bytes data;
};

struct tcp_settings { /* the socket's options; a number that is 0 selects the default */
    uint32_t mss;     /* has no default */
    uint32_t send_buffer, receive_buffer, unsent_max;
    uint32_t syn_retries, keepalive_probes;
    uint64_t user_timeout_ns, keepalive_idle_ns, keepalive_interval_ns;
    bool no_delay, cork, keepalive;
};

struct tcp_bytes { /* a part of a stream */
    uint8_t *data;
    size_t offset, used, capacity; /* `offset` is where `first` is in `data` */
    uint64_t first;                /* a sequence number */
};

struct tcp_flight { /* a segment that was sent, and is not yet acknowledged */
    struct tcp_range range;
    uint64_t sent_ns, order; /* of its latest transmission */
    enum flight_state { FLIGHT_ON_ITS_WAY, FLIGHT_SACKED, FLIGHT_LOST } state;
    bool retransmitted;
};

struct tcp_sender {
    struct tcp_bytes bytes;
    uint64_t initial, unacknowledged, next, written, window_end; /* sequence numbers */
    uint64_t small_end;                                          /* of the latest segment that was not full */
    uint64_t push_end;                                           /* nothing before it waits for more data */
    bool has_fin, expects_more;
    uint32_t mss;
    uint64_t buffer_bytes;   /* unless the program has set a size */
    uint64_t largest_window; /* that the peer has offered */

    struct tcp_flight *flights;
    size_t first, count, capacity;
    uint32_t sacked, lost;
    uint64_t transmissions, retransmissions, last_sent_ns;

    uint64_t rtt_ns, rtt_variation_ns, rtt_min_ns; /* rtt_min_ns is TCP_NEVER before the first sample */
    uint32_t backoff;                              /* timeouts in a row */
    uint64_t stalled_ns; /* of the first SYN, of the first of those timeouts, or of the first window probe */

    uint32_t window, threshold, growth; /* of congestion control, in segments */
    bool is_window_full;                /* the congestion window has held data back */
    bool is_forced;                     /* the next segment ignores it */
    bool has_probed_tail;
    uint64_t delivered_order, delivered_rtt_ns; /* of the latest transmission that is known to have arrived */
    struct tcp_recovery {
        uint64_t end, began_ns; /* `end` is a sequence number, or 0 outside a recovery */
        uint32_t old_window, old_threshold;
        bool by_timeout, may_undo;
    } recovery;
};

struct tcp_receiver {
    struct tcp_bytes bytes;                             /* from the first that the user has not taken */
    uint64_t next, fin, read, window_end, acknowledged; /* sequence numbers; `fin` is 0 until one has come */
    struct tcp_range *ranges;                           /* what arrived out of order, the latest first */
    size_t count, capacity;
    uint64_t buffer_bytes, measured_ns, measured_read;
    uint64_t echo_ns, data_ns, heard_ns;
    bool must_acknowledge;
    bool is_interactive; /* the program answers quickly, so an acknowledgement can wait for the answer */
};

enum tcp_timer {
    TIMER_RETRANSMIT,
    TIMER_TAIL_PROBE,
    TIMER_REORDER,
    TIMER_PERSIST, /* data waits, and nothing is on its way */
    TIMER_ACKNOWLEDGE,
    TIMER_KEEPALIVE,
    TIMER_FORGET, /* ends TIME_WAIT, and FIN_WAIT2 of a closed socket */
    TCP_TIMERS
};

struct tcp {
    uint8_t state; /* TCP_ESTABLISHED and so on */
    int error;     /* why the connection has ended, or 0 */
    struct tcp_settings settings;
    struct tcp_sender out;
    struct tcp_receiver in;
    uint64_t timers_ns[TCP_TIMERS];
    bool is_orphan; /* the program has closed the socket */
    bool must_probe;
    uint32_t probes;          /* without an answer */
    struct tcp_segment reset; /* to be sent, if it has flags */
};

/* Opens a connection, or answers `syn` unless that is NULL. */
void tcp_open(struct tcp *c, uint64_t now_ns, struct tcp_settings settings, const struct tcp_segment *syn);
void tcp_free(struct tcp *c); /* frees its buffers, but still shows what was not acknowledged */
void tcp_configure(struct tcp *c, uint64_t now_ns, struct tcp_settings settings);

void tcp_input(struct tcp *c, uint64_t now_ns, const struct tcp_segment *s);
/* Returns the next segment to send, or false. Its data is valid until the next tcp_write, tcp_input or tcp_free. */
bool tcp_output(struct tcp *c, uint64_t now_ns, struct tcp_segment *out);
uint64_t tcp_deadline_ns(const struct tcp *c);
void tcp_on_time(struct tcp *c, uint64_t now_ns);
struct tcp_segment tcp_refusal(const struct tcp_segment *s); /* the answer of a host that has no such connection */

size_t tcp_room(const struct tcp *c);        /* in the send buffer */
size_t tcp_write_limit(const struct tcp *c); /* of a write, until tcp_output; tcp_write takes any amount */
bool tcp_is_writable(const struct tcp *c);
void tcp_write(struct tcp *c, uint64_t now_ns, struct bytes data, bool expects_more);
uint64_t tcp_send_buffer_bytes(const struct tcp *c);
uint64_t tcp_timeout_ns(const struct tcp *c); /* of a retransmission */

/* The user takes the data that has arrived, and later tells how much of it the program has not read. */
struct bytes tcp_received(const struct tcp *c);
void tcp_take(struct tcp *c, size_t size);
void tcp_give_back(struct tcp *c, struct bytes data); /* all that was taken, but not read */
void tcp_set_unread(struct tcp *c, uint64_t now_ns, size_t size);
size_t tcp_unread(const struct tcp *c);         /* of what was taken */
bool tcp_is_filling_up(const struct tcp *c);    /* so that the window depends on tcp_set_unread */
bool tcp_has_received_fin(const struct tcp *c); /* and all data before it */
uint64_t tcp_receive_buffer_bytes(const struct tcp *c);
void tcp_acknowledge_now(struct tcp *c);

void tcp_shutdown(struct tcp *c);               /* sends a FIN after the data */
void tcp_close(struct tcp *c, uint64_t now_ns); /* the same, and resets the connection if more data comes */
void tcp_reset(struct tcp *c);                  /* ends the connection, and sends one reset */
void tcp_abort(struct tcp *c, int error);       /* ends it without a segment */
