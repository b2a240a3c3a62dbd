/* Connections between nodes. Each node sends on connections that it opened, and receives on those that its peers
 * opened. A message is dropped if there is no connection or the queue is full. A connection whose data is
 * unacknowledged for too long is closed, so that TCP's back-off does not outlast a healed network.
 *
 * A node connects to the members of its configuration, and to any other node that has connected to it. So it can answer
 * a leader that it does not know yet. */
#include <errno.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "targets/node/node_internal.h"

enum { BACKOFF_MIN_MS = 50, CONNECT_TIMEOUT_MIN_MS = 500 };
enum { ACCEPTS_PER_TURN = 64, LISTEN_BACKLOG = 4096 };
enum { SLOW_QUEUE_BYTES_MIN = 32 << 10, KERNEL_UNSENT_BYTES = 128 << 10 }; /* see is_congested */
#define PEER_QUEUE_BYTES ((size_t)16 << 20)
#define LINGER_NS (2 * NS_PER_S) /* A removed node stays connected for this time, to get its last messages. */

#define EACH_LINK(p, n)                                                                                                \
    for (struct peer *p##_of = (n)->peers; p##_of < (n)->peers + NODES_MAX; p##_of++)                                  \
        for (struct peer_link *p = p##_of->links; p < p##_of->links + 2; p++)

static void on_connection(uv_poll_t *poll, int status, int events) {
    struct listener *l = poll->data;
    for (int i = 0; i < ACCEPTS_PER_TURN; i++) {
        int fd = accept4(l->fd, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0)
            l->on_accept(l->node, fd);
        else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
            uv_poll_stop(&l->poll); /* the tick tries again */
        else if (errno != EINTR && errno != ECONNABORTED)
            return;
    }
}

int listener_open(struct listener *l, struct node *n, const struct sockaddr_in *at, const char *what,
                  void (*on_accept)(struct node *n, int fd), struct error *e) {
    int one = 1;
    *l = (struct listener){.node = n, .on_accept = on_accept};
    l->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (l->fd < 0) return error_set(e, "cannot create a socket: %s", strerror(errno));
    setsockopt(l->fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(l->fd, (const struct sockaddr *)at, sizeof *at) || listen(l->fd, LISTEN_BACKLOG)) {
        error_set(e, "cannot listen for %s on port %u: %s; choose another address, or stop the process that uses it",
                  what, ntohs(at->sin_port), strerror(errno));
        close(l->fd);
        return -1;
    }
    uv_poll_init(&n->loop, &l->poll, l->fd);
    l->poll.data = l;
    uv_poll_start(&l->poll, UV_READABLE, on_connection);
    l->open = true;
    return 0;
}

/* Resumes a listener that ran out of file descriptors. */
static void listener_resume(struct listener *l) {
    if (l->open && !uv_is_active((uv_handle_t *)&l->poll)) uv_poll_start(&l->poll, UV_READABLE, on_connection);
}

void listener_close(struct listener *l) {
    if (!l->open) return;
    l->open = false;
    uv_close((uv_handle_t *)&l->poll, nullptr);
    close(l->fd);
}

/* The election timeout is what the user has said about the network: it exceeds a round trip. Data may go
 * unacknowledged for twice this time. */
static uint64_t connect_timeout_ns(const struct node *n) {
    uint64_t timeout_ns = n->o->election_timeout_ns * 3 / 2;
    return timeout_ns > CONNECT_TIMEOUT_MIN_MS * NS_PER_MS ? timeout_ns : CONNECT_TIMEOUT_MIN_MS * NS_PER_MS;
}

void peers_disconnect(struct peer_link *p) {
    if (p->out) channel_close(p->out);
    p->out = nullptr;
    p->is_greeted = false;
    p->directory = 0;
}

static void try_later(struct peer_link *p, uint64_t now) {
    peers_disconnect(p);
    p->backoff_ns = p->backoff_ns ? 2 * p->backoff_ns : BACKOFF_MIN_MS * NS_PER_MS;
    if (p->backoff_ns > RECONNECT_NS_MAX) p->backoff_ns = RECONNECT_NS_MAX;
    p->next_try_ns = now + p->backoff_ns;
}

/* No message may follow on a connection that has no room for this frame; see node_members.c. */
static void send_members(struct peer_link *p) {
    if (!p->is_greeted) return;
    struct wire_members m = p->node->known;
    m.to = p->place;
    m.to_incarnation = p->id.incarnation;
    if (!channel_send_members(p->out, WIRE_MEMBERS, &m)) peers_disconnect(p);
}

void peers_send_members(struct node *n) {
    EACH_LINK(p, n) send_members(p);
}

static void greet(struct peer_link *p) {
    p->is_greeted = true;
    p->backoff_ns = 0;
    node_log_stranger(p->node, LOG_INFO, "peer_connected", json_pack("{s:i}", "peer", p->place + 1));
    if (p->node->changed) {
        send_members(p);
        return;
    }
    uint8_t hello[10];
    struct writer w = {.data = hello, .capacity = sizeof hello};
    write_u64(&w, p->node->cluster_id);
    write_u8(&w, p->node->o->self);
    write_u8(&w, p->place);
    assert(!w.failed);
    channel_send(p->out, WIRE_HELLO, (struct bytes[]){bytes_of(hello, w.size), bytes_str(p->node->variant)}, 2);
}

static void on_connect(void *ctx, struct channel *c) {
    struct peer_link *p = ctx;
    unsigned timeout_ms = (unsigned)(2 * connect_timeout_ns(p->node) / NS_PER_MS), unsent_bytes = KERNEL_UNSENT_BYTES;
    setsockopt(channel_fd(c), IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
    setsockopt(channel_fd(c), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes, sizeof unsent_bytes);
    p->greeting_due_ns = uv_hrtime() + timeout_ms * NS_PER_MS;
    introduction_ask(c);
}

static void on_close(void *ctx, struct channel *c, const char *why, bool sent_all) {
    struct peer_link *p = ctx;
    node_log_stranger(p->node, p->is_greeted ? LOG_WARNING : LOG_DEBUG, "peer_lost",
                      json_pack("{s:i, s:s}", "peer", p->place + 1, "reason", why));
    introduction_forget(p->node, p->place);
    try_later(p, uv_hrtime());
}

static struct sockaddr_in address_of(const struct peer_link *p) {
    const struct node_options *o = p->node->o;
    bool is_founder = !p->id.incarnation && p->place < o->nodes; /* --peers may know it by another address */
    return is_founder ? o->peers[p->place] : member_peer_address(&p->id);
}

void peers_meet(struct peer_link *p) {
    struct node *n = p->node;
    if (p->directory && p->in && p->in->directory == p->directory && !n->identity.directories[p->place])
        identity_record(n, p->place, p->directory);
}

bool peers_is_recorded(const struct peer_link *p, uint64_t directory) {
    return !directory || directory == p->node->identity.directories[p->place];
}

static bool matches(struct peer_link *p, const struct identity *other) {
    struct node *n = p->node;
    struct sockaddr_in at = address_of(p);
    struct error e;
    bool is_logged = n->differs_from >> p->place & 1;
    int outcome = introduction_judge(n, p->place, &at, other, &e);
    if (outcome < 0 && !n->stopping)
        node_give_up(n, NODE_REFUSED, e.text);
    else if (outcome && !is_logged)
        node_log_stranger(n, LOG_ERROR, "peer_refused",
                          json_pack("{s:i, s:s}", "peer", p->place + 1, "reason", e.text));
    if (outcome && p->in) node_client_close(p->in);
    return outcome == 0;
}

/* The only frame on an outgoing connection is the answer to its question. */
static void on_frame(void *ctx, struct channel *c, enum wire_type type, struct bytes payload) {
    struct peer_link *p = ctx;
    struct identity other;
    bool is_answer = !p->is_greeted && introduction_read(type, payload, &other);
    if (is_answer) {
        introduction_send(p->node, c);
        channel_flush(c); /* The other node must see it even if this one hangs up. */
        if (p->out != c) return;
    }
    if (!is_answer || !matches(p, &other)) {
        try_later(p, uv_hrtime());
        return;
    }

    p->directory = identity_own_directory(&other);
    introduction_compare_options(p->node, &other);
    greet(p);
    peers_meet(p);
}

static void connect_to(struct peer_link *p, uint64_t now) {
    static const struct channel_events outgoing = {on_frame, on_connect, on_close};
    struct sockaddr_in at = address_of(p);
    p->greeting_due_ns = now + connect_timeout_ns(p->node);
    p->out = channel_connect(&p->node->hub, &at, PEER_QUEUE_BYTES, &outgoing, p, nullptr);
    if (!p->out) try_later(p, now);
}

static bool is_wanted(const struct peer_link *p, uint64_t now) {
    return p->is_member || p->in || now < p->wanted_until_ns;
}

struct peer_link *peers_link(struct node *n, uint8_t place, struct member_id id) {
    struct peer_link *links = n->peers[place].links;
    for (struct peer_link *p = links; p < links + 2; p++)
        if (p->node && p->id.incarnation == id.incarnation) return p;
    struct peer_link *p = &links[links[0].is_member || (!links[1].is_member && links[0].heard_ns > links[1].heard_ns)];
    if (p->in) node_client_close(p->in);
    peers_disconnect(p);
    *p = (struct peer_link){.node = n, .place = place, .id = id};
    return p;
}

const struct peer_link *peers_member(const struct node *n, uint8_t place) {
    const struct peer_link *links = n->peers[place].links;
    return links[0].is_member ? &links[0] : links[1].is_member ? &links[1] : nullptr;
}

uint32_t peers_reachable(const struct node *n) {
    uint32_t mask = 1u << n->o->self;
    for (uint8_t place = 0; place < NODES_MAX; place++) {
        const struct peer_link *p = peers_member(n, place);
        if (p && (p->in || p->is_greeted)) mask |= 1u << place;
    }
    return mask;
}

void peers_follow_members(struct node *n) {
    const struct members *m = &n->used.members;
    EACH_LINK(p, n) {
        if (p->is_member) p->wanted_until_ns = uv_hrtime() + LINGER_NS;
        p->is_member = false;
    }
    EACH_PLACE(place, members_all(m) & ~(1u << n->o->self)) {
        struct peer_link *p = peers_link(n, (uint8_t)place, m->id[place]);
        p->id = m->id[place];
        p->is_member = true;
    }
    peers_tick(n);
}

void peers_tick(struct node *n) {
    uint64_t now = uv_hrtime();
    EACH_LINK(p, n) {
        if (!is_wanted(p, now)) {
            peers_disconnect(p);
            continue;
        }
        if (p->out && !p->is_greeted && now > p->greeting_due_ns) {
            introduction_forget(n, p->place);
            try_later(p, now);
            p->next_try_ns = now; /* lost rather than refused, so retry at once */
        }
        if (!p->out && now >= p->next_try_ns) connect_to(p, now);
        peers_meet(p); /* again, if the disk was full */
    }
    listener_resume(&n->peer_listener);
    listener_resume(&n->client_listener);
    listener_resume(&n->http_listener);
}

/* A protocol addresses a place. It means the member there, unless it answers another incarnation. A follower may answer
 * later, when its disk is synced. */
static struct peer_link *recipient(struct node *n, uint8_t to) {
    struct peer_link *links = n->peers[to].links, *last = &links[links[1].heard_ns > links[0].heard_ns];
    struct peer_link *other = &links[last == links];
    if (n->speaker && n->speaker->place == to) return n->speaker;
    if (!other->is_member) return last->is_member || last->out ? last : other;
    bool answers = n->seen.role == ROLE_FOLLOWER && n->now_ns - last->heard_ns < n->o->election_timeout_ns;
    return answers && last->in ? last : other;
}

/* A slow connection queues what it can send in a second, like a link of the simulator, and the kernel holds little
 * more. Protocols repeat what is not answered in time. In a longer queue, every answer would be late, so the repeats
 * would keep the queue full forever. */
static bool is_congested(const struct channel *c, size_t size) {
    size_t queued = channel_queued_bytes(c) + size;
    return queued > SLOW_QUEUE_BYTES_MIN && queued > channel_rate_bytes_per_s(c);
}

void peers_send(void *node, uint8_t to, uint8_t message_kind, struct bytes message) {
    struct node *n = node;
    struct peer_link *p = recipient(n, to);
    n->metrics.messages++;
    n->metrics.message_bytes += message.size;
    /* Messages are not queued while connecting, because they would be stale by then. */
    if (!p->is_greeted || !peers_is_recorded(p, p->directory) || is_congested(p->out, message.size) ||
        !channel_send(p->out, WIRE_MESSAGE, &message, 1))
        n->peers[to].dropped++;
}

static void accept_peer(struct node *n, int fd) {
    node_client_accept(n, fd, true, false);
}

int peers_open(struct node *n, struct error *e) {
    return listener_open(&n->peer_listener, n, &n->o->peers[n->o->self], "nodes", accept_peer, e);
}

void peers_close(struct node *n) {
    listener_close(&n->peer_listener);
    EACH_LINK(p, n) peers_disconnect(p);
}
