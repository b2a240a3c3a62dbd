/* Nodes show each other their identities (identity.h) before they exchange messages.
 *
 * The node that opens a connection asks first, with a visitor's HELLO. After the answer, it sends its own IDENTITY,
 * and if the two match, the usual greeting.
 *
 * A node records a founder only when it has found that founder at the address that it knows for it, and the founder has
 * called it, too. No message passes between them before that record is durable. So a wrong address in the --peers of
 * one cluster cannot draw in a node of another, even a new one: that node does not find the caller in its own list.
 *
 * A founder also asks its peers once before it starts. Without that, two new directories could elect a leader before
 * the answer of the third node arrives, which has known one of them. */
#include <stdlib.h>

#include "targets/node/node_internal.h"

enum { QUEUE_BYTES = 4096 };
/* How long the start waits for a peer that neither answers nor refuses the connection. Only a new directory depends on
 * the answers. Any other is safe without them, and should not delay a restart. */
enum { PATIENCE_OF_NEW_MS = 1000, PATIENCE_MS = 50 };

void introduction_ask(struct channel *c) {
    const uint8_t hello[WIRE_VISITOR_HELLO_BYTES] = {[8] = WIRE_CLIENT, [9] = NODE_NONE, [10] = WIRE_VISITOR_IS_NODE};
    channel_send(c, WIRE_HELLO, &(struct bytes){hello, sizeof hello}, 1);
}

/* After a change of the members, the founders no longer matter, and those that nodes have recorded may differ. */
struct identity introduction_of(const struct node *n) {
    struct identity shown = n->identity;
    if (n->known.index) shown.founders = (struct members){};
    return shown;
}

void introduction_send(const struct node *n, struct channel *c) {
    uint8_t payload[IDENTITY_BYTES_MAX];
    struct identity shown = introduction_of(n);
    channel_send(c, WIRE_IDENTITY, &(struct bytes){payload, identity_encode(&shown, payload)}, 1);
}

bool introduction_read(enum wire_type type, struct bytes payload, struct identity *out) {
    return type == WIRE_IDENTITY && identity_decode(payload, out);
}

static void warn_of_option(struct node *n, uint8_t place, const char *option, uint64_t own, uint64_t other,
                           const char *consequence) {
    if (own == other) return;
    char *text = xformat("n%u has %s %lu, but this node has %lu; %s", place + 1u, option, other, own, consequence);
    node_log_stranger(n, LOG_WARNING, "options_differ", json_pack("{s:i, s:s}", "peer", place + 1, "reason", text));
    free(text);
}

void introduction_compare_options(struct node *n, const struct identity *other) {
    const struct identity *own = &n->identity;
    warn_of_option(n, other->place, "--message-bytes", own->message_bytes, other->message_bytes,
                   "until they are equal, a large command can stop a node from catching up");
    if (n->o->reads == READ_LEASE)
        warn_of_option(n, other->place, "--election-timeout", own->election_timeout_ns / NS_PER_MS,
                       other->election_timeout_ns / NS_PER_MS, "until they are equal, lease reads can be stale");
    if (n->o->protocol->tolerates_byzantine)
        warn_of_option(n, other->place, "--snapshot-entries", own->snapshot_entries, other->snapshot_entries,
                       "the nodes must agree on their checkpoints");
}

/* One node that differs may be the wrong one itself, so it takes enough of them to leave no quorum. But a directory
 * that has met nobody gives way to a single node that has, unless that one may be lying. */
static bool is_outvoted(const struct node *n) {
    uint32_t founders = mask_count(n->config.founders.voters), liars = byzantine_max(n->o->protocol, founders);
    if (!identity_has_met_others(&n->identity) && mask_count(n->overruled_by) > liars) return true;
    return !n->changed && !members_is_quorum(&n->config.founders, ~n->differs_from);
}

static int advise_new_directory(const struct node *n, struct error *e) {
    struct error cause = *e;
    error_set(e,
              "%s, so with --data %s this node could lose acknowledged writes; correct --data or --peers; if most "
              "nodes have lost their data, see `harrow help store-restore`; if only this one has, leave it down",
              cause.text, n->o->data);
    return advise_replacement(n, e);
}

static int advise_outvoted(const struct node *n, enum identity_match match, const struct identity *other,
                           struct error *e) {
    struct error cause = *e;
    const char *more = "";
    if (!identity_has_met_others(&n->identity) && match == IDENTITY_REPLACED) return advise_new_directory(n, e);
    if (identity_has_met_others(&n->identity))
        more = "; if the other nodes have lost their data, keep this directory and see `harrow help store-restore`";
    else if (n->o->protocol->change && other->founders.voters && n->config.founders.voters > other->founders.voters)
        more = "; a new node joins with --listen and --join";
    return error_set(e, "%s; correct this node's --data or its other options%s", cause.text, more);
}

int introduction_judge(struct node *n, uint8_t place, const struct sockaddr_in *at, const struct identity *other,
                       struct error *e) {
    char address[ADDRESS_TEXT_MAX];
    struct error why;
    struct identity own = introduction_of(n);
    enum identity_match match = identity_compare(&own, other, place, &why);
    introduction_forget(n, place);
    if (match == IDENTITY_MATCHES) return 0;

    n->differs_from |= 1u << place;
    if (identity_has_met_others(other) && match != IDENTITY_NEIGHBOUR) n->overruled_by |= 1u << place;
    error_set(e, "the node at %s %s", address_text(at, address), why.text);
    return n->config.incarnation || !is_outvoted(n) ? 1 : advise_outvoted(n, match, other, e);
}

/* A founder with a new directory cannot ask the nodes that have joined, so here it takes a caller's word. */
int introduction_judge_caller(struct node *n, const struct identity *other, struct error *e) {
    struct error why;
    struct identity own = introduction_of(n);
    enum identity_match match = identity_compare(&own, other, other->place, &why);
    if (match == IDENTITY_MATCHES) return 0;

    error_set(e, "a node that calls itself n%u %s", other->place + 1u, why.text);
    bool gives_way = match == IDENTITY_REPLACED && other->incarnation && !identity_has_met_others(&own);
    return gives_way && n->o->protocol->change ? advise_new_directory(n, e) : 1;
}

void introduction_forget(struct node *n, uint8_t place) {
    n->differs_from &= ~(1u << place);
    n->overruled_by &= ~(1u << place);
}

struct enquiry {
    struct node *node;
    struct channel *channels[NODES_MAX]; /* of the peers that have not answered yet */
    struct error *error;
    bool is_refused, is_late;
};

static uint8_t end_question(struct enquiry *q, const struct channel *c) {
    uint8_t place = 0;
    while (q->channels[place] != c) place++;
    q->channels[place] = nullptr;
    return place;
}

static void on_answer(void *ctx, struct channel *c, enum wire_type type, struct bytes payload) {
    struct enquiry *q = ctx;
    struct identity other;
    uint8_t place = end_question(q, c);
    if (!q->is_refused && introduction_read(type, payload, &other))
        q->is_refused = introduction_judge(q->node, place, &q->node->o->peers[place], &other, q->error) < 0;
    channel_close(c);
}

static void on_close(void *ctx, struct channel *c, const char *why, bool sent_all) {
    end_question(ctx, c);
}

static void on_timeout(uv_timer_t *timer) {
    ((struct enquiry *)timer->data)->is_late = true;
    uv_stop(timer->loop);
}

static bool waits(const struct enquiry *q) {
    for (size_t place = 0; place < MEMBERS_MAX; place++)
        if (q->channels[place]) return !q->is_refused && !q->is_late;
    return false;
}

/* The node does not listen yet, so nodes that start together do not wait for each other. */
int peers_ask_before_start(struct node *n, struct error *e) {
    static const struct channel_events events = {.on_frame = on_answer, .on_close = on_close};
    struct error refusal;
    struct enquiry q = {.node = n, .error = &refusal};
    uv_loop_t loop;
    uv_timer_t timer = {.data = &q};
    struct channel_hub hub;
    int error = uv_loop_init(&loop);
    if (error) return error_set(e, "cannot create an event loop: %s", uv_strerror(error));
    channel_hub_init(&hub, &loop);
    uv_timer_init(&loop, &timer);

    uint64_t patience_of_new_ms = PATIENCE_OF_NEW_MS + 2 * n->o->election_timeout_ns / NS_PER_MS;
    uv_timer_start(&timer, on_timeout, identity_has_met_others(&n->identity) ? PATIENCE_MS : patience_of_new_ms, 0);
    EACH_PLACE(place, n->config.founders.voters & ~(1u << n->o->self)) {
        q.channels[place] = channel_connect(&hub, &n->o->peers[place], QUEUE_BYTES, &events, &q, nullptr);
        if (q.channels[place]) introduction_ask(q.channels[place]);
    }
    while (waits(&q)) uv_run(&loop, UV_RUN_ONCE);

    for (size_t place = 0; place < MEMBERS_MAX; place++)
        if (q.channels[place]) channel_close(q.channels[place]);
    uv_close((uv_handle_t *)&timer, nullptr);
    channel_hub_close_loop(&hub);
    n->differs_from = n->overruled_by = 0; /* the connections ask again, and log what they find */
    return q.is_refused ? error_set(e, "%s", refusal.text) : 0;
}
