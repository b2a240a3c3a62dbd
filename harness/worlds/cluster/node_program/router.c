/* The network of node programs. As in the simulator of the bundled protocols, a link keeps its messages in order unless
 * a fault reorders them, and a cut also loses those that are under way. */
#include "harness/worlds/cluster/node_program/internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/json_scanner.h"

/*| @term node-network [targets/node-programs]
 *| How harrow delivers the messages of [node programs](node-programs.md).
 *|
 *| - A link delivers its messages in order, unless a fault reorders them. When a partition cuts a link, the messages
 *|   that are already in flight on it are lost.
 *| - A paused node gets its messages when it resumes. A message is lost if its recipient is down, or has not yet
 *|   answered `init`.
 *| - Network faults between nodes do not affect clients or services.
 *| - Clients ignore late and repeated replies.
 *| - In simulated time, a message still takes 0.05 to 0.25 ms if you set `latency = 0`. Without this delay,
 *|   operations would take no time, and would never be concurrent.
 *| - A message can have up to 16 MiB. Its strings may contain NUL characters and unpaired UTF-16 surrogates.
 *| - harrow never rounds a number. If a number fits neither a 64-bit integer nor a double, harrow compares it as
 *|   text. */

/* Without latency, a real message still needs this long to pass two pipes and to wake its receiver. */
#define PASSING_MIN_NS (50 * NS_PER_US)
#define PASSING_MAX_NS (250 * NS_PER_US)

/* jansson refuses a lone surrogate, and a NUL in a key. Inside harrow, this noncharacter replaces their "\u". */
#define ESCAPE_MARK "\xef\xb7\x90"

struct router {
    struct heap due, held; /* the messages under way; those that a fault holds back */
    uint64_t sent, sequence;
    size_t bytes; /* of all these messages */
    struct link_queue link[ENDPOINTS_MAX][ENDPOINTS_MAX];
};

struct router *router_new(void) {
    return xcalloc(1, sizeof(struct router));
}

static struct message *pop(struct heap *h) {
    return (struct message *)(uintptr_t)heap_pop(h).payload;
}

static void push(struct router *r, struct heap *h, uint64_t time_ns, struct message *message) {
    heap_push(h, (struct heap_item){time_ns, ++r->sequence, (uintptr_t)message});
}

static struct message *message_copy(struct router *r, const struct message *original) {
    struct message *message = xmalloc(sizeof *message);
    *message = *original;
    message->line = (struct buffer){};
    buffer_append(&message->line, original->line.data, original->line.size);
    json_incref(message->json);
    r->bytes += message->line.size;
    return message;
}

static void message_free(struct router *r, struct message *message) {
    r->bytes -= message->line.size;
    json_decref(message->json);
    buffer_free(&message->line);
    free(message);
}

void router_free(struct router *r) {
    while (r->due.count) message_free(r, pop(&r->due));
    while (r->held.count) message_free(r, pop(&r->held));
    heap_free(&r->due);
    heap_free(&r->held);
    free(r);
}

static bool involves_client(const struct message *message) {
    return *message->src == 'c' || *message->dest == 'c';
}

/* In real time, links have no latency unless the scenario sets one. */
static bool has_latency(const struct cluster *c, const struct message *message) {
    if (c->target->instant_clients && involves_client(message)) return false;
    return !c->host->real_time || c->config.network_given;
}

static uint64_t latency_ns(const struct cluster *c, const struct message *message) {
    uint64_t plain_ns = has_latency(c, message) ? c->config.latency_ns : 0;
    return regions_latency_ns(&c->config.regions, c->config.nodes, message->from, message->to, plain_ns);
}

static bool is_between_nodes(const struct cluster *c, const struct message *message) {
    return message->from < c->config.nodes && message->to < c->config.nodes;
}

static void count_loss(struct cluster *c, const struct message *message) {
    faults_on_frame(&c->faults, message->from, message->to, &(struct frame_fate){.copies = 0}, false);
}

static void schedule(struct node_programs *np, const struct message *message, uint64_t time_ns) {
    push(np->router, &np->router->due, time_ns, message_copy(np->router, message));
    cluster_set_timer(np->cluster, time_ns, TIMER_CLIENT_SEND, 0);
}

/* Lets a copy of the message cross its link. Its fate depends only on the seed, the time and its text, so that a small
 * change of the scenario changes little of the run. */
static struct frame_fate transmit(struct node_programs *np, const struct message *message,
                                  struct link_condition condition) {
    struct cluster *c = np->cluster;
    struct link_queue *link = &np->router->link[message->from][message->to];
    uint64_t now = host_now_ns(c);
    if (condition.hold) {
        count_loss(c, message);
        push(np->router, &np->router->held, message->number, message_copy(np->router, message));
        return (struct frame_fate){.copies = 1};
    }
    struct prng prng;
    prng_seed(&prng, hash_mix(c->seed, now), message->hash);
    struct frame_fate fate = frame_decide(&condition, latency_ns(c, message), &prng);
    if (fate.copies && !is_between_nodes(c, message)) fate.copies = 1; /* a node cannot tell a copy from a request */
    if (!c->host->real_time && !fate.delay_ns[0])
        fate.delay_ns[0] = prng_between(&prng, PASSING_MIN_NS, PASSING_MAX_NS);
    bool is_limited = link_queue_limit(link, condition.rate_bytes_per_s, now, message->line.size, &fate);
    if (is_limited) world_queued(&c->world, link->free_at_ns - now);
    faults_on_frame(&c->faults, message->from, message->to, &fate, is_limited);
    if (fate.copies) schedule(np, message, link_queue_order(link, now, &fate));
    if (fate.copies == 2) schedule(np, message, now + fate.delay_ns[1]);
    return fate;
}

static struct link_condition link_condition(const struct cluster *c, const struct message *message) {
    struct link_condition condition = {.jitter_ns = has_latency(c, message) ? c->config.jitter_ns : 0,
                                       .rate_bytes_per_s = c->config.bandwidth};
    faults_on_link(&c->faults, message->from, message->to, &condition);
    return condition;
}

int router_link_fault(struct cluster *c, struct active_fault *f, bool begins, struct error *e) {
    struct router *r = node_programs_of(c)->router;
    if (begins) link_condition_begin(&f->spec.link, host_now_ns(c));
    struct heap held = r->held;
    r->held = (struct heap){};
    while (held.count) {
        struct message *message = pop(&held);
        struct link_condition condition = link_condition(c, message);
        if (condition.hold) {
            push(r, &r->held, message->number, message);
            continue;
        }
        transmit(node_programs_of(c), message, condition);
        message_free(r, message);
    }
    heap_free(&held);
    return 0;
}

static bool is_setup(const struct message *message) {
    return strcmp(message->src, INIT_CLIENT) == 0 || strcmp(message->dest, INIT_CLIENT) == 0;
}

/* Gives a node its message. Returns why it does not get it, or NULL. A node that restarts has lost its state, and is
 * down for all but the services until it has answered `init`. */
static const char *give_to_node(struct node_programs *np, const struct message *message) {
    const struct node_pipes *p = &np->node[message->to];
    bool starting = (!p->initialized || p->lacks_topology) && np->cluster->start_ns && !is_setup(message) &&
                    !service_exists(message->src);
    if (!p->open || starting) return "down";
    if (pipes_write(np, message->to, bytes_of(message->line.data, message->line.size))) return nullptr;
    world_note(&np->cluster->world, NOTE_FULL_INPUT);
    return "its input is full";
}

static void arrive(struct node_programs *np, const struct message *message, const char *lost) {
    struct cluster *c = np->cluster;
    bool to_node = message->to < c->config.nodes;
    if (!lost && to_node) lost = give_to_node(np, message);
    trace_arrived(np, message, lost);
    if (lost) return;
    if (c->host->ops->hash) c->host->ops->hash(c->host, hash_mix(message->hash, host_now_ns(c)));
    if (is_between_nodes(c, message))
        world_report_if_late(&c->world, message->from, message->to, host_now_ns(c) - message->sent_ns,
                             latency_ns(c, message));
    if (to_node) return;
    if (service_exists(message->dest)) {
        services_receive(np, message);
    } else if (!np->node[message->from].initialized && is_setup(message) &&
               strcmp(message_type(message), "init_ok") == 0) {
        np->node[message->from].initialized = true;
        rpc_clients_on_init(np, message->from);
    } else {
        rpc_clients_receive(np, message);
    }
}

void router_on_timer(struct node_programs *np) {
    struct message *message = pop(&np->router->due);
    struct link_condition condition = link_condition(np->cluster, message);
    bool cut = condition.cut || message->sent_ns < condition.reset_ns;
    if (cut) count_loss(np->cluster, message);
    arrive(np, message, cut ? "link cut or reset in flight" : nullptr);
    message_free(np->router, message);
}

/* Returns the number in a name such as "n3", or -1. */
static int64_t number_in(const char *name, char letter) {
    size_t digits = *name == letter ? strspn(name + 1, "0123456789") : 0;
    return digits && digits < 10 && !name[1 + digits] && (name[1] != '0' || digits == 1) ? atol(name + 1) : -1;
}

static uint8_t endpoint_named(const struct cluster *cluster, const char *name) {
    const struct world_config *c = &cluster->config;
    int64_t node = number_in(name, 'n'), client = number_in(name, 'c');
    for (uint8_t i = 0; i < founders_count(cluster); i++)
        if (node == node_number(cluster, i)) return i;
    if (client >= 1) return regions_client_endpoint(&c->regions, c->nodes, (uint32_t)(client - 1) % c->clients);
    return client == 0 || service_exists(name) ? (uint8_t)c->nodes : NODE_NONE;
}

/* Sends a message whose text is a JSON object. The setup of a node takes no time, and no fault disturbs it. */
static void send_message(struct node_programs *np, struct message message, struct bytes text) {
    struct cluster *c = np->cluster;
    message.number = ++np->router->sent;
    message.sent_ns = host_now_ns(c);
    message.hash = hash_bytes(text, message.from);
    const uint8_t *fields = (const uint8_t *)memchr(text.data, '{', text.size) + 1;
    buffer_printf(&message.line, json_object_get(message.json, "id") ? "{" : "{\"id\":%" PRIu64 ",", message.number);
    buffer_append(&message.line, fields, (size_t)(text.data + text.size - fields));
    buffer_append(&message.line, "\n", 1);
    ++*(involves_client(&message) ? &c->world.activity.messages.clients : &c->world.activity.messages.servers);
    mistakes_on_message(np, &message);
    leader_on_message(np, &message);
    if (is_between_nodes(c, &message) && message.from != message.to) {
        c->world.activity.messages.peers++;
        c->world.activity.messages.peer_bytes += text.size;
    }
    struct frame_fate fate = {.copies = 1};
    if (!is_setup(&message)) {
        struct link_condition condition = link_condition(c, &message);
        if (c->faults.aims) faults_on_message(&c->faults, message.from, message.to, message_type(&message), &condition);
        fate = transmit(np, &message, condition);
    }
    trace_sent(np, &message, &fate);
    if (is_setup(&message)) arrive(np, &message, nullptr);
    buffer_free(&message.line);
}

/* Both copies of a node get their setup, and reach the services. */
static void send_to_copies(struct node_programs *np, struct message message, struct bytes text) {
    struct world *w = &np->cluster->world;
    bool from_node = message.from < np->cluster->config.nodes;
    if (!w->activity.twins.faulty || is_setup(&message) || service_exists(from_node ? message.dest : message.src)) {
        send_message(np, message, text);
        return;
    }

    uint32_t client = (uint32_t)(number_in(from_node ? message.dest : message.src, 'c') - 1);
    EACH_PLACE(to, twins_receivers(&w->activity.twins, message.from, message.to, client)) {
        message.to = (uint8_t)to;
        world_count_if_twin(w, message.from);
        send_message(np, message, text);
    }
}

static struct message message_of(const struct node_programs *np, uint8_t from, json_t *json) {
    const char *dest = json_string_at(json, "dest");
    return (struct message){json,         json_string_at(json, "src"),
                            dest,         json_object_get(json, "body"),
                            .from = from, .to = dest ? endpoint_named(np->cluster, dest) : NODE_NONE};
}

static bool is_escape(const char *at, const char *second_digits) {
    return strncasecmp(at, "\\ud", 3) == 0 && at[3] && strchr(second_digits, at[3]) && strnlen(at, 6) == 6;
}

static void append_marked(struct json_token t, struct buffer *out) {
    for (const char *at = (const char *)t.text.data, *end = at + t.text.size; at < end;) {
        bool high = is_escape(at, "89abAB"), pair = high && is_escape(at + 6, "cdefCDEF");
        bool refused =
            high || is_escape(at, "cdefCDEF") || (t.kind == JSON_TOKEN_NAME && strncmp(at, "\\u0000", 6) == 0);
        size_t size = MIN(pair ? 12u : *at == '\\' ? 2u : 1u, (size_t)(end - at));
        if (refused && !pair)
            buffer_append(out, ESCAPE_MARK, strlen(ESCAPE_MARK));
        else
            buffer_append(out, at, size);
        at += size;
    }
}

/* Returns a copy of the text with ESCAPE_MARK. */
static char *mark_escapes(const char *text) {
    struct buffer out = {};
    struct json_token t;
    for (struct bytes rest = bytes_str(text); json_next_token(&rest, &t);) append_marked(t, &out);
    buffer_append(&out, "", 1);
    return (char *)out.data;
}

static char *restore_escapes(char *text) {
    char *to = text;
    for (const char *at = text; *at;) {
        bool marked = strncmp(at, ESCAPE_MARK "d", 4) == 0 || strncmp(at, ESCAPE_MARK "D", 4) == 0 ||
                      strncmp(at, ESCAPE_MARK "0000", 7) == 0;
        to = mempcpy(to, marked ? "\\u" : (char[]){*at}, marked ? 2 : 1);
        at += marked ? strlen(ESCAPE_MARK) : 1;
    }
    *to = 0;
    return text;
}

static void send_body(struct node_programs *np, uint8_t from, uint8_t copy, const char *src, const char *dest,
                      json_t *body) {
    json_t *json = json_pack("{s:s, s:s, s:o}", "src", src, "dest", dest, "body", body);
    struct message message = message_of(np, from, json);
    char *text = restore_escapes(unquote_big_numbers(json_dumps(json, JSON_COMPACT)));
    if (message.to == world_identity(&np->cluster->world, copy)) message.to = copy;
    if (message.to < np->cluster->config.nodes) send_to_copies(np, message, bytes_str(text));
    free(text);
    json_decref(json);
}

void router_send(struct node_programs *np, uint8_t from, const char *src, const char *dest, json_t *body) {
    send_body(np, from, NODE_NONE, src, dest, body);
}

void router_send_to_copy(struct node_programs *np, uint8_t copy, const char *src, const char *dest, json_t *body) {
    send_body(np, (uint8_t)np->cluster->config.nodes, copy, src, dest, body);
}

static json_t *parse_line(struct bytes line, json_error_t *why) {
    char *text = xformat("%.*s", (int)line.size, (const char *)line.data);
    char *marked = strstr(text, "\\u") ? mark_escapes(text) : nullptr,
         *quoted = quote_big_numbers(marked ? marked : text);
    json_t *json = json_loads(quoted ? quoted : marked ? marked : text, JSON_ALLOW_NUL, why);
    free(marked);
    free(quoted);
    free(text);
    return json;
}

void router_on_line(struct node_programs *np, uint8_t node, struct bytes line) {
    const struct router *r = np->router;
    json_error_t why = {};
    json_t *json = memchr(line.data, 0, line.size) ? nullptr : parse_line(line, &why);
    struct message message = message_of(np, node, json);
    if (message.dest && message.to == NODE_NONE) np->cluster->world.activity.messages.servers++; /* sent, in vain */
    if (!json)
        mistake_report(np, node,
                       json_error_code(&why) == json_error_stack_overflow ? MISTAKE_DEEP_JSON : MISTAKE_NOT_JSON, line);
    else if (!message.src || !message.dest || !json_is_object(message.body))
        mistake_report(np, node, MISTAKE_NO_MESSAGE, line);
    else if (endpoint_named(np->cluster, message.src) == NODE_NONE)
        mistake_report(np, node, MISTAKE_SOURCE, line);
    else if (message.to == NODE_NONE)
        mistake_report(np, node, strcmp(message.dest, "n0") == 0 ? MISTAKE_FIRST_ID : MISTAKE_DESTINATION, line);
    else if (r->due.count + r->held.count >= UNDER_WAY_MAX || r->bytes >= UNDER_WAY_BYTES_MAX)
        mistake_report(np, node, MISTAKE_FLOOD, line);
    else
        send_to_copies(np, message, line);
    json_decref(json);
}
