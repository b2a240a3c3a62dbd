/* Accepted connections: clients with their requests, other nodes with their messages, and the parent's control
 * connection. Connections, requests, queues and the time until HELLO are all limited. */
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "targets/node/node_internal.h"

#define CLIENT_QUEUE_BYTES ((size_t)4 << 20) /* of answers that wait for a slow reader; one takes at most 1 MiB */
#define CLIENT_SEND_BYTES (64 << 10)
#define SPARE_FILES (CALLERS_MAX + 128u)

/* Returns the token under which the replica sees the request. */
static uint64_t request_new(struct client *c, uint64_t token) {
    struct node *n = c->node;
    c->unanswered++;
    do n->request_number++;
    while (n->requests[n->request_number % REQUESTS_MAX].number);
    n->requests[n->request_number % REQUESTS_MAX] = (struct request){n->request_number, token, c->number};
    n->requests_unanswered++;
    return n->request_number;
}

static void reply(struct client *c, uint64_t token, enum status status, uint8_t leader, struct bytes result,
                  uint64_t index) {
    struct node *n = c->node;
    uint8_t head[18];
    struct writer w = {.data = head, .capacity = sizeof head};
    write_u64(&w, token);
    write_u8(&w, (uint8_t)status);
    write_u8(&w, leader);
    write_u64(&w, index);
    n->metrics.responses[status]++;
    struct bytes parts[] = {bytes_of(head, w.size), result};
    if (channel_send(c->channel, WIRE_REPLY, parts, 2)) {
        clients_limit_memory(n);
        return;
    }
    n->metrics.slow_readers++;
    node_log_stranger(n, LOG_WARNING, "client_closed",
                      json_pack("{s:s}", "reason", "the client does not read its answers"));
    node_client_close(c);
}

void clients_respond(void *node, uint64_t request, enum status status, uint8_t leader, struct bytes result,
                     uint64_t index) {
    struct node *n = node;
    struct request *r = &n->requests[request % REQUESTS_MAX];
    if (r->number != request) return;
    struct client *c = n->clients[r->client_number % CONNECTIONS_MAX];
    r->number = 0;
    n->requests_unanswered--;
    if (!c || c->number != r->client_number) return;
    c->unanswered--;
    reply(c, r->token, status, leader, result, index);
}

void clients_forget(struct node *n) {
    for (uint32_t i = 0; i < REQUESTS_MAX; i++)
        if (n->requests[i].number)
            clients_respond(n, n->requests[i].number, STATUS_UNKNOWN, NODE_NONE, bytes_of(nullptr, 0), 0);
}

static bool takes_requests(const struct client *c) {
    const struct node *n = c->node;
    return !n->stopping && !n->fatal && replica_running(n->replica) && c->unanswered < REQUESTS_PER_CLIENT_MAX &&
           n->requests_unanswered < REQUESTS_MAX && !n->serves_from_ns;
}

static void on_request(struct client *c, struct bytes payload) {
    struct node *n = c->node;
    struct reader r = {.data = payload.data, .size = payload.size};
    uint64_t token = read_u64(&r);
    if (r.failed) {
        node_client_close(c);
        return;
    }
    n->metrics.requests++;
    if (!takes_requests(c))
        reply(c, token, STATUS_BUSY, NODE_NONE, bytes_of(nullptr, 0), 0);
    else if (node_trouble(n)) /* it is no member, and would answer watches and local reads from a stale store */
        reply(c, token, STATUS_NOT_LEADER, NODE_NONE, bytes_of(nullptr, 0), 0);
    else
        recorder_input(n->recorder,
                       (struct record){RECORD_REQUEST, .now_ns = node_now(n), .number = request_new(c, token),
                                       .bytes = bytes_of(payload.data + r.offset, payload.size - r.offset)});
}

static void on_change(struct client *c, struct bytes payload) {
    struct node *n = c->node;
    struct member_change change;
    struct error why = {};
    uint64_t token;
    if (!wire_change_decode(payload, &token, &change)) {
        node_client_close(c);
        return;
    }
    /* The parent process runs a test, and has its own guard. */
    enum status status = takes_requests(c) ? changes_admit(n, &change, c->control, &why) : STATUS_BUSY;
    if (status == STATUS_OK)
        recorder_input(n->recorder, (struct record){RECORD_CHANGE, .now_ns = node_now(n),
                                                    .number = request_new(c, token), .change = change});
    else
        reply(c, token, status, n->seen.leader, bytes_str(why.text), 0);
}

static void send_members(struct client *c) {
    struct wire_members m;
    members_describe(c->node, !c->control, &m);
    channel_send_members(c->channel, WIRE_HELLO, &m);
}

/* The parent process also gets the founders. */
void clients_send_members(struct node *n) {
    for (uint32_t i = 0; i < CONNECTIONS_MAX; i++) {
        struct client *c = n->clients[i];
        if (c && c->greeted && !c->from_peers && (n->changed || c->control)) send_members(c);
    }
}

static void send_status(struct client *c, const struct wire_status *s) {
    struct buffer frame = {};
    wire_status_append(&frame, s);
    struct bytes payload = bytes_of(frame.data + WIRE_HEADER_BYTES, frame.size - WIRE_HEADER_BYTES);
    channel_send(c->channel, WIRE_STATUS, &payload, 1);
    buffer_free(&frame);
}

void control_send_status(struct node *n, const struct wire_status *s) {
    if (n->control) send_status(n->control, s);
}

static void refuse_hello(struct client *c, const char *why) {
    node_log_stranger(c->node, LOG_WARNING, "connection_refused", json_pack("{s:s}", "reason", why));
    node_client_close(c);
}

static void on_ask(struct client *c) {
    struct wire_status s;
    const char *trouble = node_trouble(c->node);
    node_status(c->node, &s);
    s.serving = !trouble;
    if (trouble) snprintf(s.reason, sizeof s.reason, "%s", trouble);
    send_status(c, &s);
}

/* Returns why a greeting is refused, or NULL. */
static const char *check_greeting(const struct client *c, uint64_t cluster, uint8_t to, struct bytes protocol) {
    const struct node *n = c->node;
    if (cluster != n->cluster_id && (c->from_peers || cluster != 0))
        return "HELLO from another cluster; --cluster must be the same on all nodes";
    if (c->from_peers && !bytes_equal(protocol, bytes_str(n->variant)))
        return "HELLO from a node with another protocol; --protocol must be the same on all nodes";
    if (to != n->o->self && (c->from_peers || to != NODE_NONE))
        return "HELLO for another node; --peers must list the addresses in the same order on all nodes";
    return nullptr;
}

/* Returns false if it has refused the connection. */
static bool accept_peer(struct client *c, uint8_t place, struct member_id id) {
    if (!c->is_introduced) {
        refuse_hello(c, "HELLO without an identity, as from a node of 0.6.0 or earlier; upgrade that node");
        return false;
    }
    struct peer_link *p = peers_link(c->node, place, id);
    if (p->in) node_client_close(p->in); /* A peer has one connection, so the old one is dead. */
    p->in = c;
    c->peer = p;
    c->greeted = true;
    if (!p->out) p->next_try_ns = 0; /* the peer is back; connect at the next tick */
    peers_meet(p);
    return true;
}

static void on_identity(struct client *c, struct bytes payload) {
    struct identity other;
    struct error e = {"a malformed identity"};
    int outcome = identity_decode(payload, &other) ? introduction_judge_caller(c->node, &other, &e) : 1;
    if (outcome < 0 && !c->node->stopping) node_give_up(c->node, NODE_REFUSED, e.text);
    if (outcome) {
        refuse_hello(c, e.text);
        return;
    }
    c->is_introduced = true;
    c->directory = identity_own_directory(&other);
}

static void on_hello(struct client *c, struct bytes payload) {
    struct node *n = c->node;
    struct reader r = {.data = payload.data, .size = payload.size};
    uint64_t cluster = read_u64(&r);
    uint8_t from = read_u8(&r), to = read_u8(&r);
    bool is_visitor = from == WIRE_CLIENT && payload.size == WIRE_VISITOR_HELLO_BYTES;
    if (is_visitor && c->from_peers && payload.data[r.offset] == WIRE_VISITOR_IS_NODE) {
        c->has_asked = true;
        introduction_send(n, c->channel);
        return;
    }
    if (is_visitor && c->from_peers && n->clients_count - n->callers_count < n->clients_limit) {
        c->from_peers = false;
        n->callers_count--;
    }
    bool is_founder = from < n->o->nodes && from != n->o->self && !n->config.incarnation;
    const char *why = c->from_peers ? "HELLO from a node that is not in this cluster"
                                    : "HELLO from something that is neither a node nor a client";
    if (!r.failed && (c->from_peers ? is_founder : from == WIRE_CLIENT))
        why = check_greeting(c, cluster, to, bytes_of(r.data + r.offset, r.size - r.offset));
    if (why) {
        refuse_hello(c, why);
    } else if (c->from_peers) {
        accept_peer(c, from, n->config.founders.id[from]);
    } else {
        c->greeted = true;
        if (is_visitor || n->changed || n->o->protocol->tolerates_byzantine) send_members(c);
    }
}

static const char *check_members(const struct client *c, const struct wire_members *m) {
    const struct node *n = c->node;
    const char *why = check_greeting(c, m->cluster, m->to, bytes_str(m->protocol));
    if (why) return why;
    if (!n->o->protocol->change || m->from == n->o->self) return "HELLO from a node that is not in this cluster";
    if (m->to_incarnation != n->config.incarnation) return "HELLO for another node that had this number and address";
    if (c->peer && (c->peer->place != m->from || c->peer->id.incarnation != m->id.incarnation))
        return "HELLO from another node than before on this connection";
    return nullptr;
}

static void on_members(struct client *c, struct bytes payload) {
    struct node *n = c->node;
    struct wire_members m;
    const char *why = wire_members_decode(payload, &m) ? check_members(c, &m) : "a malformed HELLO";
    if (!why && !members_begin_changes(n)) why = "this node cannot write to its data folder";
    if (why) {
        refuse_hello(c, why);
        return;
    }
    /* A founder may know itself only as 0.0.0.0, so the address in a configuration is the better one. */
    bool is_listed = m.index && members_include(&m.members, m.from, m.id.incarnation);
    if (!c->peer && !accept_peer(c, m.from, is_listed ? m.members.id[m.from] : m.id)) return;
    if (m.committed) members_learn(n, &m.members, m.index);
}

static void on_message(struct client *c, struct bytes payload) {
    struct node *n = c->node;
    if (!peers_is_recorded(c->peer, c->directory)) return;
    n->speaker = c->peer;
    n->speaker->heard_ns = node_now(n);
    recorder_input(n->recorder, (struct record){RECORD_MESSAGE, .now_ns = n->now_ns, .node = c->peer->place,
                                                .incarnation = c->peer->id.incarnation, .bytes = payload});
    n->speaker = nullptr;
}

static void on_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    struct client *c = ctx;
    struct node *n = c->node;
    if (type == WIRE_HELLO && !c->greeted) {
        on_hello(c, payload);
    } else if (type == WIRE_IDENTITY && c->from_peers && !c->greeted) {
        on_identity(c, payload);
    } else if (type == WIRE_MEMBERS && c->from_peers) {
        on_members(c, payload);
    } else if (!c->greeted) {
        refuse_hello(c, "the first frame was not a HELLO");
    } else if (c->from_peers) {
        if (type == WIRE_MESSAGE)
            on_message(c, payload);
        else
            node_client_close(c);
    } else if (type == WIRE_REQUEST) {
        on_request(c, payload);
    } else if (type == WIRE_CHANGE) {
        on_change(c, payload);
    } else if (type == WIRE_ASK) {
        on_ask(c);
    } else if (type == WIRE_TRANSFER && payload.size == 1) {
        recorder_input(n->recorder, (struct record){RECORD_TRANSFER, .now_ns = node_now(n), .node = payload.data[0]});
    } else if (type != WIRE_HELLO || !c->control) {
        node_client_close(c);
    }
}

static void forget_client(struct client *c) {
    struct node *n = c->node;
    if (c->peer) c->peer->in = nullptr;
    if (n->control == c) n->control = nullptr;
    n->callers_count -= c->from_peers;
    n->clients[c->number % CONNECTIONS_MAX] = nullptr;
    n->clients_count--;
    if (n->clients_count - n->callers_count < n->clients_limit - n->clients_limit / 10) n->clients_full = false;
    free(c);
}

/* Either the network or a bug has damaged the frame. A parent process that runs a test knows which. */
static void report_bad_frame(const struct client *c, const char *why) {
    struct node *n = c->node;
    char *text = c->peer ? xformat("%s from n%u", why, c->peer->place + 1u) : xformat("%s from a client", why);
    struct bytes payload = bytes_str(text);
    node_log_stranger(n, LOG_WARNING, "bad_frame", json_pack("{s:s}", "reason", text));
    if (n->control) channel_send(n->control->channel, WIRE_MESSAGE, &payload, 1);
    free(text);
}

static void on_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    struct client *c = ctx;
    struct node *n = c->node;
    bool control = c->control;
    if (!c->greeted && !c->has_asked)
        node_log_stranger(n, LOG_INFO, "connection_refused", json_pack("{s:s}", "reason", why));
    if (c->greeted && channel_got_bad_frame(channel)) report_bad_frame(c, why);
    forget_client(c);
    if (control) node_stop(n);
}

void node_client_close(struct client *c) {
    channel_close(c->channel);
    forget_client(c);
}

static const struct channel_events events = {on_frame, nullptr, on_close};

/* Keepalive detects a vanished peer within a minute. Data for a slow reader waits in the node's bounded queue, because
 * kernel buffers could grow to megabytes each and starve the machine's TCP. */
static void set_options(int fd) {
    int one = 1, idle_s = 30, interval_s = 10, probes = 3, send_bytes = CLIENT_SEND_BYTES;
    setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &send_bytes, sizeof send_bytes);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
}

static void refuse_client(struct node *n, int fd) {
    n->metrics.clients_refused++;
    close(fd);
    if (n->clients_full) return;
    n->clients_full = true;
    node_log(n, LOG_WARNING, "connections_full",
             json_pack("{s:i, s:s}", "connections_max", (int)n->clients_limit, "reason",
                       "further connections are refused; logged again after the number has fallen below 90 percent"));
}

/* Peers send HELLO at once, so when there are too many callers, the one that has been silent longest is dropped. */
static void make_room_for_caller(struct node *n) {
    struct client *oldest = nullptr;
    if (n->callers_count < CALLERS_MAX) return;
    for (uint32_t i = 0; i < CONNECTIONS_MAX; i++) {
        struct client *c = n->clients[i];
        if (c && c->from_peers && !c->greeted && (!oldest || c->number < oldest->number)) oldest = c;
    }
    n->metrics.callers_replaced++;
    /* There are fewer peers than CALLERS_MAX. */
    refuse_hello(oldest, "no HELLO yet, and too many connections are waiting");
}

void node_client_accept(struct node *n, int fd, bool from_peers, bool control) {
    if (!from_peers && !control && n->clients_count - n->callers_count >= n->clients_limit) {
        refuse_client(n, fd);
        return;
    }
    if (from_peers) make_room_for_caller(n);
    do n->client_number++;
    while (n->clients[n->client_number % CONNECTIONS_MAX]);
    struct client *c = xcalloc(1, sizeof *c);
    *c = (struct client){.node = n,
                         .opened_ns = uv_hrtime(),
                         .number = n->client_number,
                         .greeted = control,
                         .from_peers = from_peers,
                         .control = control};
    n->clients[c->number % CONNECTIONS_MAX] = c;
    n->clients_count++;
    n->callers_count += from_peers;
    n->metrics.clients_accepted++;
    if (control) n->control = c;
    if (!control) set_options(fd);
    c->channel = channel_open(&n->hub, fd, CLIENT_QUEUE_BYTES, &events, c);
}

static void accept_client(struct node *n, int fd) {
    node_client_accept(n, fd, false, false);
}

void clients_tick(struct node *n) {
    uint64_t now = uv_hrtime();
    if (now > n->serves_from_ns) n->serves_from_ns = 0;
    for (uint32_t i = 0; i < CONNECTIONS_MAX; i++) {
        struct client *c = n->clients[i];
        if (c && !c->greeted && now - c->opened_ns > HELLO_TIMEOUT_NS) refuse_hello(c, "no HELLO in 10 seconds");
    }
}

void clients_limit_memory(struct node *n) {
    while (n->hub.held_bytes > HELD_BYTES_MAX) {
        struct client *worst = nullptr;
        for (uint32_t i = 0; i < CONNECTIONS_MAX; i++) {
            struct client *c = n->clients[i];
            if (!c || c->control || (c->from_peers && c->greeted)) continue;
            if (!worst || channel_held_bytes(c->channel) > channel_held_bytes(worst->channel)) worst = c;
        }
        if (!worst || channel_held_bytes(worst->channel) == 0) return; /* the memory belongs to peers' connections */
        n->metrics.memory_hogs++;
        node_log_stranger(
            n, LOG_WARNING, "client_closed",
            json_pack("{s:s}", "reason", "the connections use too much memory, and this one uses the most"));
        node_client_close(worst);
    }
}

/* Raises the limit on open files to fit all connections, as far as the system allows. */
static uint32_t raise_files(void) {
    struct rlimit r;
    if (getrlimit(RLIMIT_NOFILE, &r)) return 64;
    rlim_t wanted = CLIENTS_MAX + SPARE_FILES;
    struct rlimit enough = {wanted, r.rlim_max < wanted ? wanted : r.rlim_max}, most = {r.rlim_max, r.rlim_max};
    if (r.rlim_cur < wanted && setrlimit(RLIMIT_NOFILE, &enough)) /* may not raise the hard limit */
        setrlimit(RLIMIT_NOFILE, &most);
    getrlimit(RLIMIT_NOFILE, &r);
    if (r.rlim_cur >= wanted) return CLIENTS_MAX;
    return r.rlim_cur > 2 * SPARE_FILES ? (uint32_t)r.rlim_cur - SPARE_FILES : (uint32_t)r.rlim_cur / 2;
}

int clients_open(struct node *n, struct error *e) {
    n->requests = xcalloc(REQUESTS_MAX, sizeof *n->requests);
    n->clients_limit = raise_files();
    if (n->clients_limit < CLIENTS_MAX)
        node_log(n, LOG_WARNING, "few_files",
                 json_pack("{s:i, s:s}", "connections_max", (int)n->clients_limit, "hint", "raise ulimit -n"));
    if (n->o->control >= 0) node_client_accept(n, n->o->control, false, true);
    return listener_open(&n->client_listener, n, &n->o->clients[n->o->self], "clients", accept_client, e);
}

void clients_close(struct node *n) {
    listener_close(&n->client_listener);
    for (uint32_t i = 0; i < CONNECTIONS_MAX; i++)
        if (n->clients[i]) node_client_close(n->clients[i]);
    free(n->requests);
}
