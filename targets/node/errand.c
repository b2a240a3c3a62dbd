/* An errand visits one node after another. At the leader it sends its change, and waits for the reply. */
#include "targets/node/errand.h"

#include <stdio.h>

#include "targets/protocols/protocol.h"

#define VISIT_NS NS_PER_S
#define CHANGE_NS (5 * NS_PER_S) /* A change names its result, so it is safe to ask again after this time. */
#define PAUSE_NS (40 * NS_PER_MS)
enum { QUEUE_BYTES = 4096 };

/* Connects to either port of a node, which answers with a HELLO that holds its members, and then with a STATUS. */
static struct channel *visit_node(struct channel_hub *hub, const struct sockaddr_in *at,
                                  const struct channel_events *events, void *ctx, struct error *e) {
    struct channel *c = channel_connect(hub, at, QUEUE_BYTES, events, ctx, e);
    if (!c) return nullptr;
    channel_send_client_hello(c, true);
    channel_send(c, WIRE_ASK, nullptr, 0);
    return c;
}

void errand_close(struct errand *e) {
    if (e->channel) channel_close(e->channel);
    e->channel = nullptr;
}

PRINTF_LIKE(3, 4) static void conclude(struct errand *e, enum errand_outcome outcome, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(e->why, sizeof e->why, format, args);
    va_end(args);
    e->outcome = outcome;
    errand_close(e);
}

static bool seeks_newcomer(const struct errand *e) {
    return e->kind == ERRAND_ADD && !e->has_newcomer;
}

static void end_visit(struct errand *e, const char *why) {
    char at[ADDRESS_TEXT_MAX];
    conclude(e, ERRAND_PENDING, "%s: %s%s", address_text(&e->target, at), why,
             seeks_newcomer(e) ? "; start the new node first, with harrow node --id N --listen HOST:PORT --data DIR"
                               : "");
    e->due_ns = uv_hrtime() + PAUSE_NS;
}

/* Returns false if it has refused the errand. */
static bool plan_addition(struct errand *e) {
    const struct wire_members *added = &e->of_newcomer;
    const struct members *m = &e->said.members;
    bool is_member = members_include(m, added->from, added->id.incarnation) &&
                     (added->id.incarnation || added->id.peer_port == m->id[added->from].peer_port);
    uint16_t bit = (uint16_t)(1u << added->from);
    if (added->cluster != e->said.cluster || strcmp(added->protocol, e->said.protocol) != 0)
        conclude(e, ERRAND_REFUSED, "the new node must have the same --cluster and --protocol as the other nodes");
    else if (added->has_joined && !is_member)
        conclude(e, ERRAND_REFUSED,
                 "that node was removed, or belongs to another cluster; start it with --listen and an empty directory");
    e->change.id[e->place] = added->id;
    if (e->as_learner && !(is_member && m->voters & bit))
        e->change.learners = bit;
    else
        e->change.voters = bit;
    return e->outcome == ERRAND_PENDING;
}

static bool plan_change(struct errand *e) {
    const struct members *m = &e->said.members;
    if (e->kind == ERRAND_ADD) return plan_addition(e);
    if (!(members_all(m) >> e->place & 1)) {
        conclude(e, ERRAND_REFUSED, "n%u is not a member", e->place + 1u);
        return false;
    }
    e->change.id[e->place] = m->id[e->place];
    *(e->kind == ERRAND_REMOVE ? &e->change.remove : &e->change.voters) = (uint16_t)(1u << e->place);
    return true;
}

static void at_leader(struct errand *e, const struct wire_status *s) {
    e->view = e->said;
    e->leader = s->leader;
    if (e->kind == ERRAND_LIST) {
        conclude(e, ERRAND_DONE, "done");
        return;
    }
    if (!e->has_change && !plan_change(e)) return;
    e->has_change = e->asked = true;
    channel_send_change(e->channel, 1, &e->change);
    e->due_ns = uv_hrtime() + CHANGE_NS;
}

static void on_status(struct errand *e, const struct wire_status *s) {
    bool leads = s->serving && (s->role == ROLE_LEADER || s->role == ROLE_PEER);
    if (!e->has_said) {
        end_visit(e, "this node has not named its members");
    } else if (seeks_newcomer(e)) {
        e->of_newcomer = e->said;
        e->has_newcomer = true;
        e->place = e->said.from;
        end_visit(e, "this is the new node");
    } else if (leads) {
        at_leader(e, s);
    } else {
        const struct members *m = &e->said.members;
        if (m->voters && (!e->view.members.voters || e->said.index > e->view.index)) e->view = e->said;
        end_visit(e, s->serving ? "this node is not the leader" : s->reason);
        /* Two hints in a row could lead in a circle. */
        e->hinted = !e->hinted && s->leader < NODES_MAX && members_all(m) >> s->leader & 1;
        if (e->hinted) e->target = member_client_address(&m->id[s->leader]);
        return;
    }
    e->hinted = false;
}

static void on_reply(struct errand *e, struct bytes payload) {
    struct wire_reply r;
    if (!wire_reply_decode(payload, &r)) r.status = STATUS_UNKNOWN;
    e->asked = false;
    e->ambiguous |= r.status == STATUS_UNKNOWN;
    if (r.status == STATUS_OK)
        conclude(e, ERRAND_DONE, "done");
    else if (r.status == STATUS_REFUSED || r.status == STATUS_GIVEN_UP)
        conclude(e, r.status == STATUS_REFUSED ? ERRAND_REFUSED : ERRAND_GIVEN_UP, "%.*s", (int)r.result.size,
                 (const char *)r.result.data);
    else
        end_visit(e, r.status == STATUS_BUSY ? "the leader is busy" : "this node is no longer the leader");
    e->hinted = r.status == STATUS_BUSY;
}

static void on_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    struct errand *e = ctx;
    struct wire_status s;
    if (type == WIRE_HELLO)
        e->has_said = wire_members_decode(payload, &e->said);
    else if (type == WIRE_STATUS && !e->asked && wire_status_decode(payload, &s))
        on_status(e, &s);
    else if (type == WIRE_REPLY && e->asked)
        on_reply(e, payload);
}

static void fail_visit(struct errand *e, const char *why) {
    e->ambiguous |= e->asked;
    e->hinted = false;
    end_visit(e, why);
}

static void on_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    struct errand *e = ctx;
    e->channel = nullptr;
    fail_visit(e, why);
}

/* A round consists of the seeds, and both ports of each member. */
static uint32_t list_round(const struct errand *e, struct sockaddr_in out[3 * NODES_MAX]) {
    const struct members *m = &e->view.members;
    uint32_t count = e->seeds_count;
    memcpy(out, e->seeds, sizeof e->seeds);
    EACH_PLACE(place, members_all(m)) out[count++] = member_client_address(&m->id[place]);
    EACH_PLACE(place, members_all(m)) out[count++] = member_peer_address(&m->id[place]);
    return count;
}

static void choose_target(struct errand *e) {
    struct sockaddr_in round[3 * NODES_MAX];
    uint32_t count = list_round(e, round);
    bool has_view = e->view.members.voters;
    assert(count > 0);
    if (seeks_newcomer(e)) {
        e->target = e->newcomer;
    } else if (e->kind == ERRAND_LIST && has_view && e->visits >= e->seeds_count) {
        e->leader = NODE_NONE;
        conclude(e, ERRAND_DONE, "done");
    } else {
        e->target = round[e->visits++ % count];
    }
}

void errand_tick(struct errand *e) {
    static const struct channel_events events = {.on_frame = on_frame, .on_close = on_close};
    struct error why;
    if (e->outcome != ERRAND_PENDING || uv_hrtime() < e->due_ns) return;
    if (e->channel) {
        fail_visit(e, e->asked ? "the change has not committed yet" : "no answer in time");
        return;
    }
    if (!e->hinted) choose_target(e);
    if (e->outcome != ERRAND_PENDING) return;
    e->has_said = e->asked = false;
    e->due_ns = uv_hrtime() + VISIT_NS;
    e->channel = visit_node(e->hub, &e->target, &events, e, &why);
    if (!e->channel) fail_visit(e, why.text);
}
