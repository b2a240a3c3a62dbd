/* Reports events as lines of text for `harrow replay`, each with the simulated time in seconds, as notes for
 * shrinking and explaining a failure, and as frames for captures. */
#include "harness/worlds/sim/sim_internal.h"

#include <stdio.h>

#include "nemesis/capture.h"
#include "targets/node/wire.h"
#include "targets/protocols/quorum.h"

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

/* The machine of a dead process refuses or closes a connection. Unlike a node's refusal, its frame has a text. */
static bool is_connection_error(const struct sim *s, const struct frame *f) {
    return is_client(s, f->to) && (f->status == STATUS_BUSY || f->status == STATUS_UNKNOWN) && f->size > 0;
}

/* Adds the frame to the endpoint's capture, in the wire protocol of real nodes, so that the same dissector reads it. */
static void capture_frame(struct sim *s, const struct frame *f, uint8_t endpoint) {
    if (is_connection_error(s, f)) return;
    bool is_answer = is_client(s, f->to), peers = !is_answer && !is_client(s, f->from);
    uint16_t server = peers ? WIRE_PEER_PORT : WIRE_CLIENT_PORT;
    uint16_t client = (uint16_t)(FIRST_PORT + (peers || f->client == OPERATOR ? 0 : f->client + 1));
    struct buffer hello = {}, frame = {};
    append_hello(&hello, s, f);
    append_frame(&frame, s, f);
    struct segment segment = {address_of(f->from), address_of(f->to), is_answer ? server : client,
                              is_answer ? client : server, .data = {frame.data, frame.size}};
    capture_message(s->capture, endpoint, s->now_ns, segment, is_answer, bytes_of(hello.data, hello.size));
    buffer_free(&hello);
    buffer_free(&frame);
}

PRINTF_LIKE(2, 3) static void print_line(struct sim *s, const char *format, ...) {
    char line[512];
    int n = snprintf(line, sizeof line, "%12.6f  ", (double)s->now_ns / 1e9);
    va_list args;
    va_start(args, format);
    vsnprintf(line + n, sizeof line - (size_t)n, format, args);
    va_end(args);
    world_trace(&s->world, line);
}

static void emit_note(struct sim *s, struct trace_note n) {
    n.time_ns = s->now_ns;
    world_trace_note(&s->world, &n);
}

void trace_node(struct sim *s, enum traced_kind kind, uint8_t node, const char *format, ...) {
    char text[400];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    print_line(s, "n%u %s", node + 1u, text);
    emit_note(s, (struct trace_note){.kind = kind, .node = node, .text = text});
}

void trace_input(const struct sim_node *n, enum trace_step step, uint64_t began_ns, const char *text) {
    print_line(n->sim, "n%u %s", n->id + 1u, text);
    emit_note(n->sim, (struct trace_note){
                          .kind = TRACED_STEP, .node = n->id, .step = step, .began_ns = began_ns, .text = text});
}

void trace_durable(const struct sim_node *n, uint64_t written) {
    emit_note(n->sim, (struct trace_note){.kind = TRACED_DURABLE, .node = n->id, .index = written});
}

struct frame_description {
    char from[ENDPOINT_NAME_MAX], to[ENDPOINT_NAME_MAX], text[200];
};

/* Names the client of an operation, or the client in `slot` if the history lacks the operation. */
static struct client_label name_of_client(const struct sim *s, uint32_t op, uint32_t slot) {
    const struct history *h = s->world.caller.history;
    return client_name(h, op < h->count ? h->process[op] : slot);
}

void endpoint_name(const struct sim *s, uint8_t endpoint, uint32_t client, char out[ENDPOINT_NAME_MAX]) {
    if (is_client(s, endpoint) && client == OPERATOR)
        snprintf(out, ENDPOINT_NAME_MAX, "operator");
    else if (is_client(s, endpoint))
        snprintf(out, ENDPOINT_NAME_MAX, "client %.16s",
                 name_of_client(s, s->clients[client].slot.client.op, client).text);
    else
        snprintf(out, ENDPOINT_NAME_MAX, "n%u", endpoint + 1u);
}

void frame_text(const struct sim *s, const struct frame *f, char *out, size_t size) {
    struct kv_command c;
    if (f->kind)
        s->protocol->describe(bytes_of(f->data, f->size), out, size);
    else if (is_connection_error(s, f))
        snprintf(out, size, "%.*s", (int)f->size, (const char *)f->data);
    else if (is_client(s, f->to) && f->status == STATUS_OK && f->index != NO_INDEX)
        snprintf(out, size, "answer ok index=%lu", f->index);
    else if (is_client(s, f->to))
        snprintf(out, size, "answer %s", replica_status_names[f->status % STATUSES]);
    else if (f->client == OPERATOR)
        members_request_text(f, out, size);
    else if (!kv_command_decode(bytes_of(f->data, f->size), &c))
        snprintf(out, size, "request of %u bytes", f->size);
    else if (c.ops_count == 0)
        snprintf(out, size, "request for a session");
    else
        snprintf(out, size, "request to %s %.*s%s", kv_command_reads_only(&c) ? "read" : "change",
                 (int)c.ops[0].key.size, c.ops[0].key.size ? (const char *)c.ops[0].key.data : "",
                 c.ops_count > 1 ? " and more" : "");
}

static struct frame_description describe_frame(const struct sim *s, const struct frame *f) {
    struct frame_description w;
    endpoint_name(s, f->from, f->client, w.from);
    endpoint_name(s, f->to, f->client, w.to);
    frame_text(s, f, w.text, sizeof w.text);
    return w;
}

void frame_name(const struct sim *s, const struct frame *f, char name[MESSAGE_NAME_MAX]) {
    frame_text(s, f, name, MESSAGE_NAME_MAX);
    name[strcspn(name, " ")] = 0;
}

/* Emits a note about a frame. `n` has the kind, the endpoints and the text. */
static void emit_frame_note(struct sim *s, const struct frame *f, struct trace_note n) {
    n.message = f->serial;
    n.began_ns = f->sent_ns;
    n.route = is_client(s, f->from) ? ROUTE_REQUEST : is_client(s, f->to) ? ROUTE_ANSWER : ROUTE_PEERS;
    n.payload = bytes_of(f->data, f->size);
    n.token = f->token;
    n.index = n.route == ROUTE_ANSWER && f->status == STATUS_OK ? f->index : NO_INDEX;
    n.op = n.route == ROUTE_REQUEST && f->client != OPERATOR ? s->clients[f->client].slot.client.op : UINT32_MAX;
    emit_note(s, n);
}

void trace_send(struct sim *s, const struct frame *f, const struct frame_fate *fate) {
    struct frame_description w = describe_frame(s, f);
    struct buffer faults = {};
    faults_print_link(&s->faults, f->from, f->to, &faults);
    print_line(s, "%s %s %s: %s%s", w.from,
               !fate->copies   ? "LOST"
               : fate->damaged ? "DAMAGED"
                               : "sends",
               w.to, w.text, faults.size ? (const char *)faults.data : "");
    buffer_free(&faults);
    if (s->capture) capture_frame(s, f, f->from);
    emit_frame_note(
        s, f, (struct trace_note){.kind = TRACED_SEND, .node = f->from, .peer = f->to, .text = w.text, .fate = *fate});
}

void trace_arrival(struct sim *s, const struct frame *f, const char *problem) {
    struct frame_description w = describe_frame(s, f);
    print_line(s, "%s %s from %s: %s (after %.6f s)", w.to, problem ? problem : "gets", w.from, w.text,
               (double)(s->now_ns - f->sent_ns) / 1e9);
    if (s->capture && !problem && f->from != f->to) capture_frame(s, f, f->to);
    emit_frame_note(s, f,
                    (struct trace_note){
                        .kind = problem ? TRACED_LOST : TRACED_STEP, .node = f->to, .peer = f->from, .text = w.text});
}

void trace_effect(struct sim *s, uint8_t node, const struct effect *e) {
    char text[128];
    bool turning_point = (e->kind == EFFECT_ROLE && e->role != ROLE_PEER) || e->kind == EFFECT_TRUNCATE ||
                         (e->kind == EFFECT_SNAPSHOT_RECEIVE && e->last);
    if (!effect_text(s->protocol, e, text, sizeof text)) return;
    print_line(s, "n%u %s", node + 1u, text);
    emit_note(s,
              (struct trace_note){
                  .kind = turning_point ? TRACED_RARE_EFFECT : TRACED_EFFECT, .node = node, .text = text, .effect = e});
}

/* Reports that the node uses another configuration, or has learnt that its configuration is committed. */
static void trace_members(struct sim_node *n) {
    char text[MEMBERS_TEXT_MAX];
    uint64_t index;
    bool committed;
    const struct members *m = replica_members(n->replica, &index, &committed);
    if (!members_equal(m, &n->traced_members))
        trace_node(n->sim, TRACED_MEMBERS, n->id, "uses the %sconfiguration of index %lu (%s)",
                   committed ? "committed " : "", index, members_text(m, text));
    else if (committed && !n->traced_committed && index)
        trace_node(n->sim, TRACED_EFFECT, n->id, "takes the configuration of index %lu as committed", index);
    n->traced_members = *m;
    n->traced_committed = committed;
}

void trace_state(struct sim_node *n) {
    if (n->sim->protocol->members) trace_members(n);
    const struct probe *p = &n->probe;
    bool ballots = n->sim->protocol->ballots;
    emit_note(n->sim, (struct trace_note){.kind = TRACED_STATE,
                                          .node = n->id,
                                          .role = p->role,
                                          .term = ballots ? ballot_round(p->term) : p->term,
                                          .text = ballots ? "round" : "term",
                                          .last_index = p->last_index,
                                          .durable_index = p->durable_index,
                                          .commit_index = p->commit_index});
}

void trace_completion(struct sim *s, const struct completion *c) {
    print_line(s, "client %s: operation %u ends %s", name_of_client(s, c->op, c->client).text, c->op,
               history_status_names[c->status]);
    emit_note(s, (struct trace_note){.kind = TRACED_ENDED, .message = c->op});
}
