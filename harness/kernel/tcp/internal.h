/* Private to harness/kernel/tcp. */
#pragma once

#include "harness/kernel/tcp/tcp.h"

#define DELAYED_ACK_NS (40 * NS_PER_MS)

static inline uint64_t lesser(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static inline uint64_t greater(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

static inline bool is_opening(const struct tcp *c) {
    return c->state == TCP_SYN_SENT || c->state == TCP_SYN_RECV;
}

/* tcp.c */
void bytes_put(struct tcp_bytes *b, uint64_t sequence, struct bytes data); /* may leave a gap */
void bytes_drop_before(struct tcp_bytes *b, uint64_t sequence);
struct bytes bytes_between(const struct tcp_bytes *b, uint64_t from, uint64_t to);

/* sender.c */
void sender_open(struct tcp *c, uint64_t now_ns);
void sender_on_ack(struct tcp *c, uint64_t now_ns, const struct tcp_segment *s);
bool sender_output(struct tcp *c, uint64_t now_ns, struct tcp_segment *out); /* sets sequence, data, SYN and FIN */
void sender_on_timer(struct tcp *c, uint64_t now_ns, enum tcp_timer timer);
void sender_repeat_last(struct tcp *c);

/* receiver.c */
void receiver_open(struct tcp *c, uint64_t now_ns, const struct tcp_segment *syn);
void receiver_on_data(struct tcp *c, uint64_t now_ns, const struct tcp_segment *s);
void receiver_acknowledge(struct tcp *c, struct tcp_segment *out); /* sets the fields that describe the receiver */
