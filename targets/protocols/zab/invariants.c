/* The invariants of Zab, after section III of the paper. Integrity, total order and agreement follow from those of
 * every replicated log (log_invariants.h); these add the epochs and primary order. */
#include "targets/protocols/log_invariants.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/zab/zab.h"

struct seen_epoch {
    uint16_t promises[NODES_MAX]; /* by prospective leader: a mask of the promises that left a node */
    uint64_t last, chain;         /* of the initial history */
    uint8_t primary;              /* + 1: the node that made it its current epoch first */
};

static struct seen_epoch *seen_epoch(const struct observer *o, uint64_t epoch) {
    return logs_term_state(o, epoch, sizeof(struct seen_epoch));
}

static struct seen_meta meta_of(struct bytes meta) {
    struct zab_epochs epochs = zab_epochs_decode(meta);
    return (struct seen_meta){.term = epochs.accepted, .adopted = epochs.current, .vote = epochs.promised_to};
}

static void boot(struct observer *o, uint8_t node, const struct durable *d) {
    logs_observe_boot(o, node, d, meta_of(d->meta));
}

/* The first node to enter an epoch ends its discovery, and gives it its initial history. */
static void on_first_entry(struct observer *o, uint8_t node, uint64_t epoch) {
    const struct chain *log = &logs_of(o)->node[node].log;
    struct seen_epoch *seen = seen_epoch(o, epoch);
    uint32_t promises = mask_count(seen->promises[node] | 1u << node);
    if (promises < majority_of(o->nodes))
        invariant_broken(o, "discovery quorum", "n%u began epoch %llu with the promises of only %u of %u nodes",
                         node + 1u, U(epoch), promises, o->nodes);
    logs_check_leader(o, node, epoch);
    seen->primary = node + 1u;
    seen->last = log->last;
    seen->chain = log->links[log->last].chain;
}

static void on_meta(struct observer *o, uint8_t node, const struct effect *e) {
    const struct seen_log *n = &logs_of(o)->node[node];
    struct seen_meta meta = meta_of(e->bytes);
    if (meta.adopted > meta.term)
        invariant_broken(o, "current epoch within accepted", "n%u entered epoch %llu, but has accepted only epoch %llu",
                         node + 1u, U(meta.adopted), U(meta.term));
    if (meta.adopted > n->meta.adopted) {
        if (!seen_epoch(o, meta.adopted)->primary) on_first_entry(o, node, meta.adopted);
        const struct seen_epoch *seen = seen_epoch(o, meta.adopted);
        bool in_snapshot = o->node[node].commit >= seen->last;
        if (!in_snapshot && (n->log.last < seen->last || n->log.links[seen->last].chain != seen->chain))
            invariant_broken(o, "history before epoch",
                             "n%u wrote %llu as its current epoch without the initial history, which ends at index "
                             "%llu; its log ends at %llu",
                             node + 1u, U(meta.adopted), U(seen->last), U(n->log.last));
    }
    logs_observe_meta(o, node, e, meta);
}

static void on_send(struct observer *o, uint8_t node, const struct effect *e) {
    struct zab_message m;
    if (!zab_message_decode(e->bytes, &m) || m.gap) return;
    if (m.kind == ZAB_NEWEPOCH) {
        logs_check_promise(o, node, "durable before promised",
                           (struct log_promise){m.epoch, .votes = true, .vote = node});
    } else if (m.kind == ZAB_ACKEPOCH) {
        struct log_promise p = {.term = m.epoch,
                                .adopted = m.history.current_epoch,
                                .votes = m.promised,
                                .vote = e->to,
                                .index = m.history.last.index,
                                .index_term = m.history.last.epoch};
        logs_check_promise(o, node, "durable before promised", p);
        if (m.promised) seen_epoch(o, m.epoch)->promises[e->to] |= (uint16_t)(1u << node);
    } else if (m.kind == ZAB_ACKNEWLEADER) {
        struct log_promise p = {.term = m.epoch, .adopted = m.epoch, .index = m.zxid.index};
        logs_check_promise(o, node, "durable before synchronized", p);
    } else if (m.kind == ZAB_ACK) {
        logs_check_acknowledgement(o, node, m.epoch, m.zxid.index);
    }
}

static void on_append(struct observer *o, uint8_t node, const struct effect *e) {
    const struct seen_epoch *seen = seen_epoch(o, e->term);
    uint64_t before = logs_of(o)->node[node].log.links[e->index - 1].term;
    if (e->term < before || e->index <= seen->last)
        invariant_broken(o, "primary order",
                         "n%u appended a transaction of epoch %llu at index %llu, after one of epoch %llu; the initial "
                         "history of its epoch ends at %llu",
                         node + 1u, U(e->term), U(e->index), U(before), U(seen->last));
    if (seen->primary == node + 1u && o->node[node].role == ROLE_LEADER && o->node[node].applied < seen->last)
        invariant_broken(o, "primary integrity", "n%u proposed in epoch %llu before it had delivered its history",
                         node + 1u, U(e->term));
}

static void effect(struct observer *o, uint8_t node, const struct effect *e) {
    if (e->kind == EFFECT_APPEND) on_append(o, node, e);
    if (e->kind == EFFECT_META) on_meta(o, node, e);
    if (e->kind == EFFECT_SEND) on_send(o, node, e);
    if (e->kind == EFFECT_ROLE && e->role == ROLE_LEADER && seen_epoch(o, e->term)->primary != node + 1u)
        invariant_broken(o, "one primary an epoch", "n%u leads epoch %llu, which it did not begin", node + 1u,
                         U(e->term));
    logs_observe_effect(o, node, e);
}

static void step(struct observer *o, uint8_t node, const struct probe *p) {
    bool leads = seen_epoch(o, p->term)->primary == node + 1u; /* it may commit and hand over in one step */
    if (!logs_observe_step(o, node, p, leads)) return;
    uint32_t holders = 0;
    EACH_PLACE(i, logs_holders(o, node, p->commit_index, true))
        holders += logs_of(o)->node[i].disk_meta.adopted >= p->term;
    if (holders < majority_of(o->nodes))
        invariant_broken(o, "committed means recoverable",
                         "index %llu was committed by n%u when only %u of %u disks held it with epoch %llu",
                         U(p->commit_index), node + 1u, holders, o->nodes, U(p->term));
}

static struct meaning meaning(struct bytes message) {
    struct zab_message m;
    if (!zab_message_decode(message, &m)) return (struct meaning){MEANS_NOTHING};
    switch (m.kind) {
    case ZAB_PING:
    case ZAB_PROPOSAL:
    case ZAB_DIFF:
    case ZAB_SYNC: return (struct meaning){MEANS_QUESTION, m.epoch};
    case ZAB_ACK: return (struct meaning){MEANS_CONFIRMATION, m.epoch};
    case ZAB_SYNCED: return (struct meaning){MEANS_VOUCHING, m.epoch};
    default: return (struct meaning){MEANS_NOTHING};
    }
}

const struct invariants zab_invariants = {
    LOG_INVARIANTS,
    .meaning = meaning,
    .create = logs_observe_create,
    .destroy = logs_observe_destroy,
    .reset = logs_observe_reset,
    .crash = logs_observe_crash,
    .durable = logs_observe_durable,
    .matched = logs_observe_matched,
    .ignored.messages = ~(1u << ZAB_NEWEPOCH | 1u << ZAB_ACKEPOCH | 1u << ZAB_ACKNEWLEADER | 1u << ZAB_ACK),
};
