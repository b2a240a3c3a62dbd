/* Sends the clients' requests and receives their answers, as frames of the simulated network. */
#include <stdlib.h>

#include "harness/worlds/sim/sim_internal.h"

void clients_send(struct sim *s, uint32_t client, uint8_t node, uint64_t token, struct bytes request) {
    uint32_t id = frame_new(s, request);
    struct frame *f = &s->frames[id];
    f->from = client_endpoint(s, client == OPERATOR ? 0 : client);
    f->to = node;
    f->kind = 0;
    f->client = client;
    f->token = token;
    network_send(s, id);
}

static bool send_request(struct client_slot *c) {
    clients_send((struct sim *)c->all->world, c->number, c->client.node, c->token,
                 bytes_of(c->client.command.data, c->client.command.size));
    return true;
}

uint32_t answer_new(struct sim *s, uint8_t node, uint64_t token, enum status status, struct bytes result) {
    uint32_t id = frame_new(s, result);
    struct frame *f = s->frames + id;
    f->client = client_of_token(token);
    f->from = node;
    f->to = client_endpoint(s, f->client == OPERATOR ? 0 : f->client);
    f->kind = 0;
    f->token = token;
    f->status = (uint8_t)status;
    f->leader = NODE_NONE;
    f->index = NO_INDEX;
    return id;
}

static uint64_t schedule_client_event(struct world *w, uint64_t time_ns, bool send, uint32_t slot) {
    return sim_schedule((struct sim *)w, time_ns, event_payload(send ? EV_CLIENT_SEND : EV_CLIENT_TIMER, 0, slot));
}

static void on_operation_ended(struct world *w, const struct completion *c) {
    if (world_is_traced(w)) trace_completion((struct sim *)w, c);
}

void clients_reset(struct sim *s) {
    uint32_t count = s->config.clients;
    if (count > s->clients_capacity) {
        s->clients = xrealloc(s->clients, count * sizeof *s->clients);
        memset(s->clients + s->clients_capacity, 0, (count - s->clients_capacity) * sizeof *s->clients);
        s->clients_capacity = count;
    }
    s->slots = (struct client_slots){.world = &s->world,
                                     .config = &s->config,
                                     .rules = client_rules_of(&s->config, &s->world),
                                     .send = send_request,
                                     .schedule = schedule_client_event,
                                     .ended = on_operation_ended};
    for (uint32_t i = 0; i < count; i++) {
        struct sim_client *c = &s->clients[i];
        slot_reset(&c->slot, &s->slots, i);
        free(c->earlier);
        c->earlier = nullptr;
        c->request = (struct sent_request){};
    }
}

void clients_free(struct sim *s) {
    for (uint32_t i = 0; i < s->clients_capacity; i++) {
        client_free(&s->clients[i].slot.client);
        free(s->clients[i].earlier);
    }
    free(s->clients);
}

uint8_t clients_submit(struct world *w, uint32_t slot, const struct world_op *op) {
    struct sim *s = (struct sim *)w;
    assert(slot < s->config.clients);
    s->paths.wanted = w->caller.history->keeps_parts != PARTS_OF_NONE;
    if (s->config.invariants) s->clients[slot].read_floor = oracle_read_floor(s->oracle);
    return slot_submit(&s->clients[slot].slot, op);
}

/* The machine of a dead process answers in its place. The node has not taken the request, so the client treats the
 * refusal like the answer of a busy node.
 *
 * The nodes boot within the first milliseconds. Without a leader, a client that moved on then would be served in
 * another region, only because the run began. So it is asked to wait. */
void clients_refuse(struct sim *s, const struct frame *request) {
    uint8_t node = request->to;
    bool is_booting = s->now_ns < FIRST_BOOT_NS_MAX && !s->node[node].generation;
    uint32_t answer = answer_new(s, node, request->token, STATUS_BUSY, bytes_str("connection refused"));
    if (is_booting && s->config.regions.count && s->protocol->leaderless) s->frames[answer].leader = node;
    network_send(s, answer);
}

/* The node may have taken the requests, so their outcome is unknown. */
void clients_disconnect(struct sim *s, uint8_t node) {
    for (uint32_t i = 0; i < s->config.clients; i++) {
        const struct client_slot *c = &s->clients[i].slot;
        uint32_t asked = s->slots.rules.equal_replies ? c->tally.awaited : 1u << c->try.node;
        if (c->waiting && asked >> world_identity(&s->world, node) & 1)
            network_send(s, answer_new(s, node, c->token, STATUS_UNKNOWN, bytes_str("connection closed")));
    }
}

void clients_on_answer(struct sim *s, const struct frame *f) {
    struct client_slot *c = &s->clients[f->client].slot;
    struct bytes result = bytes_of(f->data, f->size);
    enum status status = (enum status)f->status;
    uint64_t session = c->client.session;
    uint8_t node = f->from; /* a new request may move the frames */
    uint8_t hint = f->leader;
    if (s->slots.rules.equal_replies) {
        if (!slot_tally(c, node, f->token, &status, &hint, result)) return;
        if (s->config.invariants && status == STATUS_OK && f->token != c->early.token)
            oracle_believed(s->oracle, f->client, c->tally.agreeing);
    }
    if (slot_awaits(c, f->token, status, result)) {
        if (s->paths.wanted && status == STATUS_OK && c->client.state == CLIENT_BUSY) {
            path_split(s, &s->clients[f->client], f->token, f->wait);
            c->is_split = true;
        }
        client_saw(&c->client, status, f->index);
        slot_on_reply(c, sim_random(s, &s->clients_prng, STREAM_CLIENTS, f->client), status, hint, result);
    }
    if (s->config.invariants && c->client.session != session && c->client.session != 0)
        oracle_session(s->oracle, node, c->client.session);
}
