/* Shows the messages of node programs in clear text: as lines of the trace, as lines among the nodes' logs, from which
 * the timeline takes them, and as notes for the graph that explains a failure. Each message is also a moment. */
#include "harness/worlds/cluster/node_program/internal.h"

#include <stdlib.h>

#define LOG_NAME "messages"         /* in place of a program's name */
#define NOTE_BYTES_MAX 160u         /* of a message in an explanation */
#define REACTION_NS (5 * NS_PER_MS) /* a node that sends later than this after its last input acts on its own */
#define CUT_MARK "..."

struct text {
    struct buffer bytes;
    size_t size_max;
};

static int add_text(const char *part, size_t size, void *ctx) {
    struct text *t = ctx;
    size_t room = t->size_max - t->bytes.size;
    buffer_append(&t->bytes, part, size < room ? size : room);
    return size > room ? -1 : 0;
}

/* Returns a text such as `broadcast message=7 msg_id=3` in printable ASCII. The caller frees it. */
static char *body_text(const struct message *message, size_t size_max) {
    struct text t = {.size_max = size_max};
    const char *key, *type = message_type(message);
    json_t *value;
    bool cut = add_text(type, strlen(type), &t);
    json_object_foreach(message->body, key, value) {
        if (cut || json_string_value(value) == type) continue;
        cut = add_text(" ", 1, &t) || add_text(key, strlen(key), &t) || add_text("=", 1, &t) ||
              json_dump_callback(value, add_text, &t, JSON_COMPACT | JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
    }
    buffer_append(&t.bytes, cut ? CUT_MARK : "", cut ? sizeof CUT_MARK : 1);
    make_printable((char *)t.bytes.data);
    return (char *)t.bytes.data;
}

static bool is_node(const struct cluster *c, uint8_t endpoint) {
    return endpoint < c->config.nodes;
}

static bool is_client(const char *name) {
    return *name == 'c' && strcmp(name, INIT_CLIENT) != 0;
}

/* Writes "n1 VERB n2: BODY". A node may write any `src`, such as that of a
 * client whose request it forwards, so the line names the real sender, too. */
static void print_message(struct cluster *c, const struct message *message, bool at_sender, const char *verb) {
    uint8_t at = at_sender ? message->from : message->to;
    bool logged = c->log_times && is_node(c, at);
    if (!logged && !world_is_traced(&c->world)) return;
    char node[8], *body = body_text(message, world_is_traced(&c->world) ? SIZE_MAX : LOG_LINE_BYTES_MAX);
    snprintf(node, sizeof node, "n%u", node_number(c, message->from));
    const char *receiver = message->dest;
    struct node_label twin = node_name(is_node(c, message->to) ? message->to : 0);
    if (twins_is_twin(&c->world.activity.twins, message->to)) receiver = twin.text;
    const char *sender = is_node(c, message->from) ? node : message->src;
    bool other_src = strcmp(sender, message->src) != 0;
    struct buffer text = {};
    buffer_printf(&text, "%s %s%s%s: %s", verb, at_sender ? receiver : sender, other_src ? " as " : "",
                  other_src ? message->src : "", body);
    make_printable((char *)text.data);
    if (world_is_traced(&c->world)) {
        char *line =
            xformat(c->start_ns ? "%12.6f  %s %s" : "start %.6f  %s %s", (double)(host_now_ns(c) - c->start_ns) / 1e9,
                    at_sender ? sender : receiver, (char *)text.data);
        world_trace(&c->world, line);
        free(line);
    }
    if (logged) log_times_add(c, at, LOG_NAME, &text);
    buffer_free(&text);
    free(body);
}

static void emit_note(struct cluster *c, struct trace_note n) {
    n.time_ns = world_now_ns(&c->world);
    if (n.kind == TRACED_STEP && is_node(c, n.node)) node_programs_of(c)->node[n.node].input_ns = n.time_ns;
    world_trace_note(&c->world, &n);
}

/* `n` has the kind and the endpoints. */
static void emit_message_note(struct cluster *c, const struct message *message, struct trace_note n) {
    bool is_request = !is_node(c, message->from), is_answer = !is_node(c, message->to);
    const char *outsider = is_request ? message->src : is_answer ? message->dest : "";
    json_int_t id = json_integer_at(message->body, is_request ? "msg_id" : "in_reply_to");
    char *text = body_text(message, NOTE_BYTES_MAX);
    n.text = text;
    n.message = message->number;
    n.began_ns = message->sent_ns > c->start_ns ? message->sent_ns - c->start_ns : 0;
    n.route = is_request ? ROUTE_REQUEST : is_answer ? ROUTE_ANSWER : ROUTE_PEERS;
    n.service = service_exists(outsider) ? outsider : nullptr;
    n.token = hash_bytes(bytes_str(outsider), (uint64_t)id) >> 1 | 1;
    n.index = UINT64_MAX;
    n.op = is_client(outsider)
               ? node_programs_of(c)->clients[(strtoul(outsider + 1, nullptr, 10) - 1) % c->config.clients].op
               : UINT32_MAX;
    emit_note(c, n);
    /* The graph knows which operation the answer is for, and ignores this note for a late one. */
    if (is_answer && n.kind == TRACED_STEP) emit_note(c, (struct trace_note){.kind = TRACED_ENDED, .message = n.op});
    free(text);
}

void trace_sent(struct node_programs *np, const struct message *message, const struct frame_fate *fate) {
    struct cluster *c = np->cluster;
    uint8_t from = message->from;
    print_message(c, message, true, !fate->copies || fate->damaged ? "LOST to" : "sends");
    if (is_node(c, from) && strcmp(message->dest, INIT_CLIENT) != 0) {
        inside_on_moment(c, from, is_client(message->dest) ? MOMENT_ANSWERS : MOMENT_SENDS);
        inside_on_event(c, from, EVENT_SENDS, bytes_str(message_type(message)));
    }
    if (!c->world.caller.observers.note) return;
    if (is_node(c, from) && world_now_ns(&c->world) - np->node[from].input_ns > REACTION_NS)
        emit_note(c, (struct trace_note){.kind = TRACED_STEP, .node = from, .text = "acts on its own"});
    emit_message_note(c, message,
                      (struct trace_note){.kind = TRACED_SEND, .node = from, .peer = message->to, .fate = *fate});
}

void trace_arrived(struct node_programs *np, const struct message *message, const char *lost) {
    struct cluster *c = np->cluster;
    char verb[64];
    if (lost) snprintf(verb, sizeof verb, "MISSES (%s) from", lost);
    print_message(c, message, false, lost ? verb : "gets from");
    if (is_node(c, message->to) && !lost) inside_on_event(c, message->to, EVENT_GETS, bytes_str(message_type(message)));
    if (c->world.caller.observers.note)
        emit_message_note(
            c, message,
            (struct trace_note){.kind = lost ? TRACED_LOST : TRACED_STEP, .node = message->to, .peer = message->from});
}

void trace_process(struct node_programs *np, uint8_t node, bool starts) {
    emit_note(np->cluster, (struct trace_note){.kind = starts ? TRACED_STEP : TRACED_DOWN,
                                               .node = node,
                                               .step = TRACE_STEP_BOOT,
                                               .text = starts ? "starts" : "goes down"});
}
