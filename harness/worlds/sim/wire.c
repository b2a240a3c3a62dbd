/* Captures the simulator's frames in the wire protocol that real nodes speak, so that the same dissector reads them. */
#include "targets/node/wire.h"
#include "harness/worlds/sim/sim_internal.h"
#include "nemesis/capture.h"

#define FIRST_ADDRESS 0x0a4d0001u /* 10.77.0.1 */
#define FIRST_PORT 40000u         /* of peers and the operator; the clients' ports follow */

static struct in6_addr address_of(uint8_t endpoint) {
    return (struct in6_addr){.s6_addr32 = {0, 0, htonl(0xffff), htonl(FIRST_ADDRESS + endpoint)}};
}

static void append_hello(struct buffer *out, const struct sim *s, const struct frame *f) {
    bool peers = !is_client(s, f->from) && !is_client(s, f->to);
    const uint8_t head[10] = {[8] = peers ? f->from : WIRE_CLIENT, is_client(s, f->to) ? f->from : f->to};
    const char *name = peers ? s->protocol->name : "";
    wire_append(out, WIRE_HELLO, (struct bytes[]){{head, sizeof head}, bytes_of(name, strlen(name))}, 2);
}

static void append_frame(struct buffer *out, const struct sim *s, const struct frame *f) {
    uint8_t head[18];
    struct writer w = {.data = head, .capacity = sizeof head};
    enum wire_type type = is_client(s, f->to)      ? WIRE_REPLY
                          : !is_client(s, f->from) ? WIRE_MESSAGE
                          : f->client == OPERATOR  ? WIRE_CHANGE
                                                   : WIRE_REQUEST;
    if (type != WIRE_MESSAGE) write_u64(&w, f->token);
    if (type == WIRE_REPLY) {
        write_u8(&w, f->status);
        write_u8(&w, f->leader);
        write_u64(&w, f->index);
    }
    wire_append(out, type, (struct bytes[]){{head, w.size}, {f->data, f->size}}, 2);
}

void sim_capture(struct sim *s, const struct frame *f, uint8_t endpoint) {
    bool is_answer = is_client(s, f->to), peers = !is_answer && !is_client(s, f->from);
    uint16_t server = peers ? WIRE_PEER_PORT : WIRE_CLIENT_PORT;
    uint16_t client = (uint16_t)(FIRST_PORT + (peers || f->client == OPERATOR ? 0 : f->client + 1));
    struct buffer hello = {0}, frame = {0};
    append_hello(&hello, s, f);
    append_frame(&frame, s, f);
    struct segment segment = {address_of(f->from), address_of(f->to), is_answer ? server : client,
                              is_answer ? client : server, .data = {frame.data, frame.size}};
    capture_message(s->capture, endpoint, s->now_ns, segment, is_answer, bytes_of(hello.data, hello.size));
    buffer_free(&hello);
    buffer_free(&frame);
}
