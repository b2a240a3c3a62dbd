/* The invariants of epochs and chains; log_invariants.c checks the logs. */
#include "targets/protocols/chain/chain.h"
#include "targets/protocols/log_invariants.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/replicated_log.h"

struct seen_epoch {
    uint32_t voters[NODES_MAX]; /* by candidate: the votes that are on a disk */
    uint8_t head;               /* the head's number plus one; 0 if there is none yet */
    struct order order;         /* empty until the head has sent it */
};

static struct seen_epoch *epoch_of(const struct observer *o, uint64_t epoch) {
    return logs_term_state(o, epoch, sizeof(struct seen_epoch));
}

static void note_vote(struct observer *o, uint8_t node, struct seen_meta meta) {
    if (meta.vote != NODE_NONE) epoch_of(o, meta.term)->voters[meta.vote] |= 1u << node;
}

static void durable(struct observer *o, uint8_t node, uint64_t written) {
    for (const struct disk_write *w; (w = logs_next_durable(o, node, written));)
        if (w->kind == EFFECT_META) note_vote(o, node, w->meta);
}

static void boot(struct observer *o, uint8_t node, const struct durable *d) {
    struct seen_meta meta = {0};
    log_read_vote(d->meta, &meta.term, &meta.vote);
    logs_observe_boot(o, node, d, meta);
    note_vote(o, node, meta);
}

static void on_head(struct observer *o, uint8_t node, uint64_t epoch) {
    struct seen_epoch *e = epoch_of(o, epoch);
    if (e->head)
        invariant_broken(o, "one chain an epoch", "epoch %llu has two heads: n%u and n%u", U(epoch), e->head,
                         node + 1u);
    if (mask_count(e->voters[node]) < majority_of(o->nodes))
        invariant_broken(o, "a majority decides the chain", "n%u is the head of epoch %llu with %u of %u durable votes",
                         node + 1u, U(epoch), mask_count(e->voters[node]), o->nodes);
    e->head = node + 1;
    if (o->nodes == 1) e->order = (struct order){.length = 1}; /* it sends no messages */
    logs_check_leader(o, node, epoch);
}

static void on_order(struct observer *o, uint8_t node, const struct chain_message *m) {
    struct seen_epoch *e = epoch_of(o, m->epoch);
    if (e->order.length == 0) e->order = m->order;
    if (order_pack(&e->order) != order_pack(&m->order) || e->head != m->order.node[0] + 1)
        invariant_broken(o, "one chain an epoch", "n%u uses a chain that is not that of epoch %llu", node + 1u,
                         U(m->epoch));
    struct log_promise forwarded = {.term = m->epoch, .index = m->index + m->entries};
    logs_check_promise(o, node, "durable before forwarded", forwarded);
}

static void on_send(struct observer *o, uint8_t node, const struct effect *e) {
    struct chain_message m;
    if (!chain_message_decode(e->bytes, &m) || m.pre_vote) return;
    if (m.kind == CHAIN_HEARTBEAT || m.kind == CHAIN_UPDATE) {
        on_order(o, node, &m);
    } else if (m.kind == CHAIN_VOTE_REQUEST || m.kind == CHAIN_VOTE_REPLY) {
        bool asks = m.kind == CHAIN_VOTE_REQUEST;
        struct log_promise vote = {.term = m.epoch, .votes = asks || m.success, .vote = asks ? node : e->to};
        logs_check_promise(o, node, "durable before voting", vote);
    } else {
        logs_check_acknowledgement(o, node, m.epoch, m.kind == CHAIN_STATUS || m.success ? m.index : 0);
    }
}

/* The paper's Update Propagation Invariant: a node's history is a prefix of its predecessor's. An entry of this epoch
 * stands for all before it. A predecessor that has left the epoch may have dropped it again. */
static void check_propagation(struct observer *o, uint8_t node, const struct effect *e) {
    uint8_t source = order_source(&epoch_of(o, e->term)->order, node);
    if (source == NODE_NONE || e->term != logs_of(o)->node[node].meta.term) return;
    if (logs_of(o)->node[source].meta.term == e->term && !(logs_holders(o, node, e->index, true) >> source & 1))
        invariant_broken(o, "update propagation",
                         "n%u has the update at index %llu, but the disk of n%u before it has not", node + 1u,
                         U(e->index), source + 1u);
}

static void effect(struct observer *o, uint8_t node, const struct effect *e) {
    logs_observe_effect(o, node, e);
    if (e->kind == EFFECT_APPEND) check_propagation(o, node, e);
    if (e->kind == EFFECT_META) logs_observe_meta(o, node, e, (struct seen_meta){.term = e->term, .vote = e->to});
    if (e->kind == EFFECT_SEND) on_send(o, node, e);
    if (e->kind == EFFECT_ROLE && e->role == ROLE_LEADER) on_head(o, node, e->term);
}

static void step(struct observer *o, uint8_t node, const struct probe *p) {
    const struct order *order = &epoch_of(o, p->term)->order;
    uint64_t before = logs_observed_committed(o);
    if (!logs_observe_step(o, node, p, true) || p->commit_index == before) return;
    uint32_t holders = logs_holders(o, node, p->commit_index, true) & order_mask(order);
    if (node != order_tail(order))
        invariant_broken(o, "the tail commits", "n%u committed index %llu before the tail of epoch %llu did", node + 1u,
                         U(p->commit_index), U(p->term));
    if (holders != order_mask(order) || order->length < majority_of(o->nodes))
        invariant_broken(o, "committed means recoverable",
                         "index %llu was committed when %u disks held it, in a chain of %u of the %u nodes",
                         U(p->commit_index), mask_count(holders), order->length, o->nodes);
}

/* With wants_ack, these two messages only probe links. */
static struct meaning meaning(struct bytes message) {
    struct chain_message m;
    if (!chain_message_decode(message, &m) || m.wants_ack) return (struct meaning){MEANS_NOTHING};
    switch (m.kind) {
    case CHAIN_CONFIRM: return (struct meaning){MEANS_QUESTION, m.epoch};
    case CHAIN_CONFIRMED: return (struct meaning){MEANS_CONFIRMATION, m.epoch};
    default: return (struct meaning){MEANS_NOTHING};
    }
}

const struct invariants chain_invariants = {
    LOG_INVARIANTS,
    .meaning = meaning,
    .elects_during_lease = true,
    .create = logs_observe_create,
    .destroy = logs_observe_destroy,
    .reset = logs_observe_reset,
    .crash = logs_observe_crash,
    .durable = durable,
    .matched = logs_observe_matched,
};
