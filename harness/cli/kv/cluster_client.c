/* The client sends one request at a time on its own event loop, and retries on other nodes. Its routes, which the load
 * generator uses too, decide which node it asks next. */
#include "harness/cli/kv/kv_internal.h"

#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "targets/node/replica.h"

enum { TRY_TIMEOUT_NS = 1000000000, RETRY_PAUSE_NS = 50000000, SEND_QUEUE_BYTES_MAX = 4 << 20 };

static bool same_address(const struct sockaddr_in *a, const struct sockaddr_in *b) {
    return a->sin_addr.s_addr == b->sin_addr.s_addr && a->sin_port == b->sin_port;
}

void kv_routes_learn(struct kv_routes *r, struct bytes hello) {
    struct wire_members said;
    if (!wire_members_decode(hello, &said) || !said.members.voters) return;
    const struct protocol *p = protocol_find(said.protocol);
    uint32_t needed = p && p->tolerates_byzantine ? byzantine_max(p, mask_count(said.members.voters)) + 1 : 0;
    if (needed > r->equal_replies) r->equal_replies = needed;
    if (r->equal_replies || said.index == 0 || said.index < r->index) return;
    r->index = said.index;
    r->members = said.members;
    EACH_PLACE(place, members_all(&r->members)) r->of_member[place] = member_client_address(&r->members.id[place]);
}

struct sockaddr_in kv_route_address(const struct kv_routes *r, uint32_t route) {
    return route < NODES_MAX ? r->given[route] : r->of_member[route - NODES_MAX];
}

uint32_t kv_route_to(const struct kv_routes *r, uint8_t place) {
    if (!r->index) return place < r->given_count ? place : KV_NO_ROUTE;
    if (place >= NODES_MAX || !(members_all(&r->members) >> place & 1)) return KV_NO_ROUTE;
    for (uint32_t route = 0; route < r->given_count; route++)
        if (same_address(&r->given[route], &r->of_member[place])) return route;
    return NODES_MAX + (uint32_t)place;
}

uint32_t kv_routes_list(const struct kv_routes *r, uint32_t out[KV_ROUTES_MAX]) {
    uint32_t count = 0;
    uint64_t listed = 0;
    EACH_PLACE(place, members_all(&r->members)) {
        out[count] = kv_route_to(r, (uint8_t)place);
        listed |= UINT64_C(1) << out[count++];
    }
    for (uint32_t route = 0; route < r->given_count; route++)
        if (!(listed >> route & 1)) out[count++] = route;
    return count;
}

uint32_t kv_route_after(const struct kv_routes *r, uint32_t route, uint32_t *turn) {
    uint32_t all[KV_ROUTES_MAX], count = kv_routes_list(r, all);
    if (!r->index) return (route + 1) % r->given_count;
    if (all[*turn % count] == route) ++*turn;
    return all[(*turn)++ % count];
}

struct reply_tally kv_routes_tally(const struct kv_routes *r) {
    uint32_t distinct = mask_of_first(r->given_count < MEMBERS_MAX ? r->given_count : MEMBERS_MAX);
    for (uint32_t route = 0; route < r->given_count; route++)
        for (uint32_t earlier = 0; earlier < route; earlier++)
            if (same_address(&r->given[route], &r->given[earlier])) distinct &= ~(1u << route);
    return reply_tally_begin(distinct, r->equal_replies);
}

uint64_t kv_nonce(void) {
    static uint64_t last;
    if (!last) last = hash_mix(monotonic_ns(), (uint64_t)getpid());
    return ++last | KV_SEQUENCE_TAGGED;
}

int kv_cluster_parse(struct kv_cluster *k, const char *text, struct error *e) {
    memset(k, 0, sizeof *k);
    int count = kv_addresses("nodes", text, k->routes.given, e);
    uv_loop_init(&k->loop);
    channel_hub_init(&k->hub, &k->loop);
    uv_timer_init(&k->loop, &k->timer);
    k->timer.data = k;
    for (uint32_t route = 0; route < KV_ROUTES_MAX; route++) k->nodes[route].cluster = k;
    for (; (int)k->routes.given_count < count; k->routes.given_count++) {
        struct kv_node *n = &k->nodes[k->routes.given_count];
        size_t size = strcspn(text, ",");
        snprintf(n->name, sizeof n->name, "%.*s", (int)size, text);
        text += size + 1;
    }
    return count < 0 ? -1 : 0;
}

void kv_cluster_close(struct kv_cluster *k) {
    for (uint32_t i = 0; i < KV_ROUTES_MAX; i++)
        if (k->nodes[i].channel) channel_close(k->nodes[i].channel);
    uv_close((uv_handle_t *)&k->timer, nullptr);
    channel_hub_close_loop(&k->hub);
    buffer_free(&k->reply);
}

/* Returns whether this ends a request to all nodes. A broken connection has no payload. */
static bool count_reply(struct kv_node *n, struct bytes payload) {
    struct kv_cluster *k = n->cluster;
    struct wire_reply r;
    if (!wire_reply_decode(payload, &r)) r = (struct wire_reply){.status = STATUS_UNKNOWN};
    enum status status = r.status;
    if (n - k->nodes >= MEMBERS_MAX ||
        !reply_tally_add(&k->tally, (uint8_t)(n - k->nodes), &status, NODE_NONE, r.result))
        return false;
    k->tallied = status;
    return true;
}

/* Returns whether a reply ends the current try. So does the result of an earlier try of the same command, from any
 * node. Otherwise a cluster that needs longer than TRY_TIMEOUT_NS could never serve this client. */
static bool takes_reply(struct kv_node *n, struct bytes payload) {
    struct kv_cluster *k = n->cluster;
    uint32_t route = (uint32_t)(n - k->nodes);
    uint64_t token;
    if (payload.size < sizeof token) return false;
    memcpy(&token, payload.data, sizeof token);
    n->is_silent = false;
    if (token == k->token) return k->asked || count_reply(n, payload);

    struct wire_reply r;
    if (token < k->first_token || token > k->token || !wire_reply_decode(payload, &r) || r.status != STATUS_OK)
        return false;
    if (k->asked) {
        k->node = route;
        return true;
    }
    if (route >= MEMBERS_MAX || !reply_tally_add_result(&k->tally, (uint8_t)route, r.result)) return false;
    k->tallied = STATUS_OK;
    return true;
}

static void on_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    struct kv_cluster *k = ((struct kv_node *)ctx)->cluster;
    if (type == WIRE_HELLO) kv_routes_learn(&k->routes, payload);
    if (type != k->wanted || k->answered || (type == WIRE_REPLY && !takes_reply(ctx, payload))) return;
    k->answer->size = 0;
    buffer_append(k->answer, payload.data, payload.size);
    k->answered = true;
}

static void on_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    struct kv_node *n = ctx;
    n->channel = nullptr;
    if (!n->cluster->asked) count_reply(n, bytes_of(nullptr, 0));
    if (n != n->cluster->asked) return;
    n->cluster->sent = sent_all;
    snprintf(n->cluster->why, sizeof n->cluster->why, "%s: %s", n->name, why);
}

static void on_timeout(uv_timer_t *timer) {
    ((struct kv_cluster *)timer->data)->timed_out = true;
}

static struct channel *ensure_connected(struct kv_node *n, struct error *e) {
    static const struct channel_events events = {.on_frame = on_frame, .on_close = on_close};
    if (n->channel) return n->channel;
    n->channel = channel_connect(&n->cluster->hub, &n->address, SEND_QUEUE_BYTES_MAX, &events, n, e);
    if (n->channel) channel_send_client_hello(n->channel, false);
    return n->channel;
}

static void disconnect(struct kv_node *n) {
    if (n->channel) channel_close(n->channel);
    n->channel = nullptr;
    n->is_silent = false;
}

/* A member's route leads to another address after the member was replaced. */
static struct kv_node *node_on_route(struct kv_cluster *k, uint32_t route) {
    struct kv_node *n = &k->nodes[route];
    struct sockaddr_in address = kv_route_address(&k->routes, route);
    if (memcmp(&address, &n->address, sizeof address) == 0) return n;
    disconnect(n);
    n->address = address;
    if (route >= NODES_MAX) address_text(&address, n->name);
    return n;
}

/* Returns true if the answer has arrived, or if the request expects no answer and has been sent. */
static bool request_done(const struct kv_cluster *k, const struct kv_node *n) {
    return k->answered ||
           (k->wanted == WIRE_TYPES && channel_connected(n->channel) && !channel_queued_bytes(n->channel));
}

static void start_try(struct kv_cluster *k, enum wire_type want, uint64_t try_ns, struct buffer *answer) {
    uint64_t now = monotonic_ns(), left_ns = k->deadline_ns > now ? k->deadline_ns - now : 0;
    k->wanted = want;
    k->answer = answer;
    k->answered = k->timed_out = k->sent = false;
    uv_update_time(&k->loop);
    uv_timer_start(&k->timer, on_timeout, (left_ns < try_ns ? left_ns : try_ns) / NS_PER_MS + 1, 0);
}

int kv_ask(struct kv_cluster *k, uint32_t node, enum wire_type type, struct bytes frame, enum wire_type want,
           uint64_t try_ns, struct buffer *answer) {
    struct kv_node *n = k->asked = node_on_route(k, node);
    struct error e;
    start_try(k, want, try_ns, answer);
    if (!ensure_connected(n, &e)) {
        snprintf(k->why, sizeof k->why, "%s: %.200s", n->name, e.text);
        return -1;
    }
    channel_send(n->channel, type, &frame, 1);
    while (n->channel && !k->timed_out && !request_done(k, n)) uv_run(&k->loop, UV_RUN_ONCE);
    if (k->answered) return 0;
    if (!n->channel) return -1;
    if (request_done(k, n)) return 0;
    k->sent = channel_connected(n->channel);
    snprintf(k->why, sizeof k->why, "%s: no answer in time", n->name);
    n->is_silent = true;
    if (!k->sent || want != WIRE_REPLY) disconnect(n);
    return -1;
}

/* Returns the signals that end kv_pause. With SIGCHLD, `harrow kv lock` notices when its command exits. */
static sigset_t awaited_signals(void) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGCHLD);
    return set;
}

void kv_block_signals(void) {
    sigset_t set = awaited_signals();
    sigprocmask(SIG_BLOCK, &set, nullptr);
}

/* Signals less than a second apart count as one, as in harness/run/command.c. */
bool kv_pause(struct kv_cluster *k, uint64_t until_ns) {
    uint64_t now = monotonic_ns(), ns = until_ns > now && !k->interrupt.si_signo ? until_ns - now : 0;
    sigset_t set = awaited_signals();
    siginfo_t info;
    struct timespec time = {.tv_sec = (time_t)(ns / NS_PER_S), .tv_nsec = (long)(ns % NS_PER_S)};
    int signal_number = sigtimedwait(&set, &info, &time);
    now = monotonic_ns();
    if (signal_number == SIGINT || signal_number == SIGTERM) {
        if (now - k->interrupted_ns > NS_PER_S) k->interrupt = info;
        k->interrupted_ns = now;
    }
    return k->interrupt.si_signo != 0;
}

static void back_off(struct kv_cluster *k) {
    uint64_t until = monotonic_ns() + RETRY_PAUSE_NS;
    kv_pause(k, until < k->deadline_ns ? until : k->deadline_ns);
}

static void choose_next_node(struct kv_cluster *k, uint8_t leader, uint32_t tries) {
    uint32_t hint = kv_route_to(&k->routes, leader);
    bool hinted = hint != KV_NO_ROUTE && hint != k->node;
    k->node = hinted ? hint : kv_route_after(&k->routes, k->node, &k->turn);
    if (!hinted || tries > k->routes.given_count) back_off(k); /* pause, since outdated leader hints can form a cycle */
}

/* Sends the request to k->node once. Returns 1 if there is a result, or 0 if the caller must retry. */
static int send_request_once(struct kv_cluster *k, struct bytes frame, struct buffer *memory, struct kv_result *result,
                             uint8_t *leader) {
    *leader = NODE_NONE;
    if (kv_ask(k, k->node, WIRE_REQUEST, frame, WIRE_REPLY, TRY_TIMEOUT_NS, memory)) {
        k->ambiguous |= k->sent;
        for (size_t i = 0; i < 2; i++)
            if (k->served[i] == k->node + 1) k->served[i] = 0;
        return 0;
    }
    struct wire_reply r;
    const char *name = k->nodes[k->node].name;
    if (!wire_reply_decode(bytes_of(memory->data, memory->size), &r)) {
        snprintf(k->why, sizeof k->why, "%s: cannot decode the node's answer", name);
        k->ambiguous = true;
        return 0;
    }
    uint8_t status = r.status;
    *leader = r.leader;
    if (status == STATUS_OK && r.index != NO_INDEX && r.index > k->seen_index) k->seen_index = r.index;
    if (status == STATUS_OK && kv_result_decode(r.result, result)) return 1;
    k->is_full = status == STATUS_REFUSED;
    k->ambiguous |= status == STATUS_UNKNOWN || status == STATUS_OK;
    snprintf(k->why, sizeof k->why, "%s: %s", name,
             status == STATUS_NOT_LEADER ? "this node is not the leader"
             : status == STATUS_BUSY     ? "this node is busy"
                                         : "the node removed the command from its log before it was committed");
    if (status == STATUS_BUSY) *leader = NODE_NONE;
    return 0;
}

/* The same for a cluster whose nodes may lie. */
static int send_request_to_all(struct kv_cluster *k, struct bytes command, struct buffer *memory,
                               struct kv_result *result) {
    k->asked = nullptr;
    struct reply_tally empty = kv_routes_tally(&k->routes);
    if (k->token == k->first_token || k->tally.needed != empty.needed) k->tally = empty;
    reply_tally_begin_try(&k->tally, empty.awaited);
    k->tallied = STATUS_UNKNOWN;
    if (mask_count(k->tally.awaited) < k->tally.needed) {
        snprintf(k->why, sizeof k->why, "a result needs the replies of %u nodes; list all nodes in --nodes",
                 k->tally.needed);
        k->deadline_ns = 0;
        return 0;
    }

    start_try(k, WIRE_REPLY, TRY_TIMEOUT_NS, memory);
    struct bytes parts[] = {bytes_of(&k->token, sizeof k->token), command};
    EACH_PLACE(route, k->tally.awaited) {
        struct kv_node *n = node_on_route(k, route);
        if (!ensure_connected(n, nullptr) || !channel_send(n->channel, WIRE_REQUEST, parts, 2))
            count_reply(n, bytes_of(nullptr, 0));
    }
    while (k->tally.awaited && !k->timed_out) uv_run(&k->loop, UV_RUN_ONCE);

    struct wire_reply r;
    if (k->tallied == STATUS_OK && wire_reply_decode(bytes_of(memory->data, memory->size), &r) &&
        kv_result_decode(r.result, result))
        return 1;
    k->ambiguous = true;
    k->is_full = k->tallied == STATUS_REFUSED;
    snprintf(k->why, sizeof k->why, "a result needs %u equal replies, but got %u", k->tally.needed,
             mask_count(k->tally.agreeing));
    return 0;
}

int kv_call(struct kv_cluster *k, const struct kv_command *c, struct buffer *memory, struct kv_result *result) {
    struct buffer frame = {};
    struct kv_command sent = *c;
    bool reads = kv_command_reads_only(c);
    if (reads && !c->session) sent.sequence = k->seen_index;
    bool asks_all = k->routes.equal_replies;
    if (asks_all && !c->session) sent.sequence = kv_nonce();
    if (k->served[reads]) k->node = k->served[reads] - 1;
    k->first_token = k->token + 1;
    k->ambiguous = k->is_full = false;
    buffer_append(&frame, &k->token, sizeof k->token);
    size_t room = 64;
    for (uint8_t i = 0; i < c->ops_count; i++)
        room += 64 + c->ops[i].key.size + c->ops[i].value.bytes.size + c->ops[i].expected.bytes.size;
    buffer_reserve(&frame, room);
    size_t size = kv_command_encode(&sent, frame.data + frame.size, frame.capacity - frame.size);
    assert(size > 0);
    frame.size += size;
    int found = 0;
    for (uint32_t tries = 1; !found && !kv_pause(k, 0) && monotonic_ns() < k->deadline_ns; tries++) {
        uint8_t leader = NODE_NONE;
        k->token++;
        memcpy(frame.data, &k->token, sizeof k->token);
        found = asks_all ? send_request_to_all(k, bytes_of(frame.data + sizeof k->token, size), memory, result)
                         : send_request_once(k, bytes_of(frame.data, frame.size), memory, result, &leader);
        if (!asks_all && k->routes.equal_replies) { /* the node has named its protocol, and refused the request */
            buffer_free(&frame);
            return kv_call(k, c, memory, result);
        }
        if (k->is_full) break;
        if (!found) choose_next_node(k, leader, tries);
    }
    for (uint32_t route = 0; route < KV_ROUTES_MAX; route++) /* such a connection may be dead */
        if (k->nodes[route].is_silent) disconnect(&k->nodes[route]);
    if (found) k->turn = 0;
    k->served[reads] = found ? k->node + 1 : 0;
    buffer_free(&frame);
    return found ? 0 : -1;
}
