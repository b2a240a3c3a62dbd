/* Updates go down the chain, and the tail's acknowledgements go up (section 3). A node forwards only what is on its
 * disk, so what the tail has is on every disk of the chain. The entries after log.commit are the paper's Sent list.
 * The tail also forwards to the spares, so that they can extend the chain. A node that lacks compacted entries gets a
 * snapshot instead. */
#include "targets/protocols/chain/chain_internal.h"

/* Each link begins with the Sent list, which repairs the chain when a middle node has been removed. */
void chain_join(struct chain_node *r, const struct order *order) {
    r->order = *order;
    r->head = order->node[0];
    r->began_ns = r->now;
    uint8_t at = order_position(order, r->c.self);
    if (at + 1 < order->length) r->targets = 1u << order->node[at + 1];
    if (at + 1 == order->length) r->targets = mask_of_first(r->c.nodes) & ~order_mask(order);
    uint64_t known = r->log.commit < chain_held(r) ? r->log.commit : chain_held(r);
    EACH_PLACE(to, r->targets) r->flows[to] = (struct flow){.state = FLOW_REPLICATE, .next = known + 1};
    r->unprobed = r->targets;
}

/* The log without the entries that may not be forwarded yet. */
static struct log history(const struct chain_node *r) {
    struct log held = r->log;
    held.last = chain_held(r);
    return held;
}

/* A target usually has most of the Sent list from earlier epochs. Sending a long list again would fill a narrow link,
 * the heartbeats would wait behind it, and the epoch would end before its first commit. The next one would begin with
 * an even longer list. So if the list exceeds a message, this node first finds where the two logs meet. A shorter one
 * is not worth that round trip. */
static bool begins_to_probe(struct chain_node *r, uint8_t to, const struct log *held) {
    struct flow *flow = &r->flows[to];
    if (!(r->unprobed >> to & 1) || flow->next > held->last) return false;
    r->unprobed &= ~(1u << to);
    if (flow->state != FLOW_REPLICATE || log_term(held, flow->next) == r->epoch) return false;
    uint64_t bytes = log_bytes_from(&r->log, flow->next) - log_bytes_from(&r->log, held->last + 1);
    if (bytes <= r->c.limits.message_bytes_max || PLANTED_BUG(r, resends_sent_list)) return false;
    *flow = (struct flow){.state = FLOW_PROBE, .probe_sent = true, .next = held->last + 1};
    return true;
}

/* The tail's acknowledgement tells a node that its successor has an update. The successor must answer by itself only if
 * it is a spare, or may be behind. */
static void chain_forward(struct chain_node *r, uint8_t to, bool even_if_empty, struct effects *fx) {
    struct flow *flow = &r->flows[to];
    if (r->waits_for_lease || (!even_if_empty && (fx->more_events || flow->next > chain_held(r)))) return;
    struct log held = history(r);
    even_if_empty |= begins_to_probe(r, to, &held);
    struct batch batch = flow_next(flow, &r->lead.members[to], &held, &r->c, MESSAGE_FRAME_BYTES, fx);
    if (batch.count == 0 && !even_if_empty) return;
    struct chain_message m = {.kind = CHAIN_UPDATE,
                              .wants_ack = even_if_empty || flow->next <= held.last || chain_is_tail(r),
                              .epoch = r->epoch,
                              .order = r->order,
                              .index = batch.prev_index,
                              .log_epoch = batch.prev_term,
                              .commit = r->log.commit,
                              .entries = batch.count,
                              .data = batch.data};
    chain_send(r, to, &m, fx);
}

static void chain_send_chunk(struct chain_node *r, uint8_t to, struct effects *fx) {
    struct sender *s = &r->lead.members[to].snapshot;
    struct chain_message m = {
        .kind = CHAIN_SNAPSHOT, .epoch = r->epoch, .order = r->order, .log_epoch = fx->snapshot_term};
    m.data = chunk_next(s, fx, r->c.limits.message_bytes_max - MESSAGE_FRAME_BYTES, &m.last);
    m.index = s->index;
    m.offset = s->offset;
    chain_send(r, to, &m, fx);
}

void chain_links_tick(struct chain_node *r, struct effects *fx) {
    EACH_PLACE(to, r->targets) {
        if (flow_on_heartbeat(&r->flows[to], &r->lead.members[to])) chain_send_chunk(r, (uint8_t)to, fx);
        chain_forward(r, (uint8_t)to, true, fx);
    }
}

static bool raise_commit(struct chain_node *r, uint64_t index) {
    if (index > r->matched) index = r->matched;
    if (index <= r->log.commit) return false;
    r->log.commit = index;
    return true;
}

/* The head answers the client, so the tail tells it directly. The others hear from their successors. */
static void acknowledge(struct chain_node *r, struct effects *fx) {
    uint8_t head = r->order.node[0], source = order_source(&r->order, r->c.self);
    if (source == NODE_NONE) return;
    struct chain_message m = {
        .kind = CHAIN_ACK, .success = true, .epoch = r->epoch, .index = chain_held(r), .commit = r->log.commit};
    chain_send_all(r, (source != head ? 1u << source : 0) | (chain_is_tail(r) ? 1u << head : 0), &m, fx);
}

void chain_advance(struct chain_node *r, struct effects *fx) {
    /* An entry of an earlier epoch could still be replaced, until one of this epoch commits behind it. */
    uint64_t held = chain_held(r);
    bool commits = chain_is_tail(r) || (PLANTED_BUG(r, head_commits) && r->role == ROLE_LEADER);
    if (commits && log_term(&r->log, held) == r->epoch && raise_commit(r, held)) acknowledge(r, fx);
    EACH_PLACE(to, r->targets) chain_forward(r, (uint8_t)to, false, fx);
    while (log_apply_next(&r->log, fx)) continue;
    chain_snapshot_if_due(r, fx);
    chain_serve_queries(r, fx);
}

void chain_end_turn(void *state, struct effects *fx) {
    struct chain_node *r = state;
    EACH_PLACE(to, r->targets) chain_forward(r, (uint8_t)to, false, fx);
    chain_serve_queries(r, fx);
}

void chain_on_update(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx) {
    if (r->log.installing) return;
    struct batch batch = chain_batch(m);
    struct chain_message reply = {.kind = CHAIN_ACK, .epoch = r->epoch};
    if (!batch_follows(&batch, &r->log)) {
        reply.answered = m->index;
        reply.index = log_meeting_point(&r->log, m->index, m->log_epoch);
        reply.log_epoch = log_term(&r->log, reply.index);
        chain_send(r, from, &reply, fx);
        return;
    }
    uint64_t conflict = batch_conflict(&batch, &r->log);
    if (conflict && conflict <= r->matched) {
        effect_add(fx, EFFECT_FATAL)->reason = "an update contradicts an entry of the head's log";
        return;
    }
    sometimes(fx, conflict, "a node dropped updates of an ended epoch");
    if (conflict) log_truncate(&r->log, conflict, r->head, fx);
    reply.index = batch_write(&batch, &r->log, fx);
    sometimes(fx, reply.index > r->matched && !chain_is_tail(r) && r->targets,
              "an update was in the middle of the chain");
    if (reply.index > r->matched) r->matched = reply.index;
    raise_commit(r, m->commit);
    reply.success = true;
    reply.commit = r->log.commit;
    if (m->wants_ack) chain_send_after(r, 1u << from, &reply, log_barrier(&r->log, reply.index), fx);
    chain_advance(r, fx);
}

void chain_on_ack(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx) {
    uint8_t to = from;
    uint64_t index = m->index;
    if (r->role == ROLE_LEADER && from == order_tail(&r->order) && from != r->order.node[1]) {
        to = r->order.node[1];
        index = m->commit; /* what the tail has committed has passed the successor */
    }
    if (!(r->targets >> to & 1)) return;
    struct member *target = &r->lead.members[to];
    struct log held = history(r);
    target->contact_ns = r->now;
    if (!m->success) {
        if (flow_on_refusal(&r->flows[to], target, &held, m->answered, m->index, m->log_epoch))
            chain_forward(r, to, true, fx);
        return;
    }
    flow_on_match(&r->flows[to], target, &held, index < held.last ? index : held.last);
    if (raise_commit(r, m->commit)) acknowledge(r, fx);
    chain_advance(r, fx);
    chain_hand_over_if_ready(r, fx);
}

void chain_snapshot_if_due(struct chain_node *r, struct effects *fx) {
    log_snapshot_if_due(&r->log, &r->c, leadership_sends_snapshot(&r->lead, &r->c, r->log.snapshot_index, r->now), fx);
}

void chain_on_chunk_reply(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx) {
    struct member *target = &r->lead.members[from];
    if (!(r->targets >> from & 1) || r->flows[from].state != FLOW_SNAPSHOT || m->index > chain_held(r)) return;
    target->contact_ns = r->now;
    if (m->success) {
        flow_on_installed(&r->flows[from], target, m->index);
        chain_forward(r, from, true, fx);
    } else if (chunk_answered(&target->snapshot, fx, m->index, m->answered, m->offset)) {
        chain_send_chunk(r, from, fx);
    }
}

static void answer_chunk(struct chain_node *r, uint8_t to, uint64_t index, bool whole, uint64_t offset,
                         struct effects *fx) {
    struct chain_message reply = {.kind = CHAIN_SNAPSHOT_REPLY,
                                  .success = whole,
                                  .epoch = r->epoch,
                                  .index = index,
                                  .answered = offset,
                                  .offset = r->log.receiver.offset};
    chain_send_after(r, 1u << to, &reply, whole ? log_barrier(&r->log, index) : 0, fx);
}

void chain_on_chunk(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx) {
    if (r->log.installing) return;
    struct chunk chunk = {m->index, m->log_epoch, m->offset, m->data, m->last};
    if (m->index <= r->matched)
        answer_chunk(r, from, m->index, true, m->offset, fx);
    else if (log_receive_chunk(&r->log, from, &chunk, fx))
        answer_chunk(r, from, m->index, false, m->offset, fx);
}

void chain_on_installed(struct chain_node *r, const struct event *ev, struct effects *fx) {
    log_on_snapshot_installed(&r->log, ev, r->head, fx);
    r->matched = r->log.commit;
    uint8_t source = order_source(&r->order, r->c.self);
    if (source != NODE_NONE) answer_chunk(r, source, ev->snapshot.index, true, 0, fx);
    chain_advance(r, fx);
}
