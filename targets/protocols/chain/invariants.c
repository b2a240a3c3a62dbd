/* The invariants of epochs, chains and leases; log_invariants.c checks the logs.
 *
 * The safety argument, in which an election takes the place of the paper's reliable master:
 *
 * 1. A node's history is a prefix of its predecessor's (OSDI'04 section 3).
 *    Checked by `durable before forwarded`, `update propagation`.
 * 2. So what the tail commits is on every node of the chain (OSDI'04 section 3).
 *    Checked by `the tail commits`, `committed means recoverable`.
 * 3. A node keeps its updates, and sends a new successor what that one lacks (OSDI'04 section 3).
 *    Checked by `committed entries stay`, `log matching`.
 * 4. An epoch has one chain, and its voters have left the earlier ones (as in Raft).
 *    Checked by `one vote a term`, `a majority decides the chain`, `one chain an epoch`, `earlier terms are refused`.
 * 5. A new head has every committed update (as in Raft).
 *    Checked by `durable before voting`, `the log ends as reported`, `the disk ends as reported`,
 *    `election restriction`, `leader completeness`.
 * 6. A lease rests on a majority, so one of the new head's voters reports it (harrow's own rule).
 *    Checked by `leases rest on a quorum`, `votes report leases`.
 * 7. The head forwards nothing until each such lease, and its own grant, has ended or its holder has joined (harrow's
 *    own rule).
 *    Checked by `heads wait for leases`, `leases exclude writes`. */
#include "targets/protocols/chain/chain.h"
#include "targets/protocols/log_invariants.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/replicated_log.h"

struct seen_epoch {
    uint32_t voters[NODES_MAX]; /* by candidate: the votes that are on a disk */
    uint8_t head;               /* the head's number plus one; 0 if there is none yet */
    struct order order;         /* empty until the head has sent it */
};

/* The lease of a tail rests on the grants of a majority, so one of a new head's voters has granted it. That voter
 * reports its grant, and the head waits. Each step is checked on one node's clock, so drift does not matter. */
struct seen_grant { /* a node's latest; it outlasts a crash */
    uint64_t epoch, until_ns;
    uint8_t holder;
};

struct seen_campaign {                   /* from a node's vote for itself until its first update */
    uint64_t epoch;                      /* 0 at other times */
    uint64_t leased_until_ns[NODES_MAX]; /* by holder, as its voters have reported */
    uint32_t joined; /* the nodes that have answered in this epoch, and so have given up their leases */
};

struct chain_observed {
    struct logs_observed logs;
    struct seen_grant grant[NODES_MAX];
    struct seen_campaign campaign[NODES_MAX];
};

static struct chain_observed *observed(const struct observer *o) {
    return o->state;
}

static void *create(void) {
    return xcalloc(1, sizeof(struct chain_observed));
}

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
    struct seen_meta meta = {};
    log_read_vote(d->meta, &meta.term, &meta.vote);
    logs_observe_boot(o, node, d, meta);
    note_vote(o, node, meta);
    observed(o)->campaign[node].epoch = 0;
    if (!d->meta.size) observed(o)->grant[node] = (struct seen_grant){}; /* no message has ever left this node */
}

static void on_answer(struct observer *o, uint8_t node, const struct chain_message *m) {
    struct seen_campaign *c = &observed(o)->campaign[node];
    c->joined |= 1u << o->input_from;
    if (m->kind != CHAIN_VOTE_REPLY || !m->success || epoch_of(o, m->epoch)->head) return;
    uint64_t until_ns = observed_time_ns(o, node) + m->lease_ns;
    EACH_PLACE(holder, (uint32_t)m->holders) {
        if (until_ns > c->leased_until_ns[holder]) c->leased_until_ns[holder] = until_ns;
    }
}

/* This runs after a step's effects. The checks of effects that depend on the step's input call it earlier, too. */
static void received(struct observer *o, uint8_t node) {
    uint64_t epoch = logs_of(o)->node[node].meta.term;
    bool campaigns = observed(o)->campaign[node].epoch == epoch;
    struct chain_message m;
    if (!o->input.size || (!campaigns && o->input.data[0] != CHAIN_CONFIRM)) return;
    if (!chain_message_decode(o->input, &m) || m.epoch != epoch || m.pre_vote) return;

    if (campaigns) on_answer(o, node, &m);
    if (m.kind == CHAIN_CONFIRM && m.lease)
        observed(o)->grant[node] =
            (struct seen_grant){epoch, observed_time_ns(o, node) + o->election_timeout_ns, o->input_from};
}

static void check_reported_grant(struct observer *o, uint8_t node, const struct chain_message *vote) {
    const struct seen_grant *g = &observed(o)->grant[node];
    uint64_t now_ns = observed_time_ns(o, node), reported_ns = vote->holders >> g->holder & 1 ? vote->lease_ns : 0;
    if (g->epoch < vote->epoch && now_ns + reported_ns < g->until_ns)
        invariant_broken(o, "votes report leases",
                         "n%u voted in epoch %llu without saying that the lease of n%u may rest on it for %.3f ms more",
                         node + 1u, U(vote->epoch), g->holder + 1u, (double)(g->until_ns - now_ns) / NS_PER_MS);
}

static void check_first_update(struct observer *o, uint8_t node) {
    struct seen_campaign *c = &observed(o)->campaign[node];
    uint64_t now_ns = observed_time_ns(o, node);
    received(o, node);
    EACH_PLACE(holder, mask_of_first(o->nodes) & ~c->joined) {
        if (now_ns < c->leased_until_ns[holder])
            invariant_broken(o, "heads wait for leases",
                             "n%u forwarded an update of epoch %llu, although the lease of n%u may last %.3f ms more",
                             node + 1u, U(c->epoch), holder + 1u,
                             (double)(c->leased_until_ns[holder] - now_ns) / NS_PER_MS);
    }
    c->epoch = 0;
}

static void on_meta(struct observer *o, uint8_t node, const struct effect *e) {
    struct chain_message in;
    if (e->to == node) {
        const struct seen_grant *own = &observed(o)->grant[node];
        observed(o)->campaign[node] = (struct seen_campaign){.epoch = e->term, .joined = 1u << node};
        observed(o)->campaign[node].leased_until_ns[own->holder] = own->until_ns;
    } else if (e->to == o->input_from && chain_message_decode(o->input, &in) && in.kind == CHAIN_VOTE_REQUEST) {
        logs_check_candidate(o, node, (struct log_end){in.log_epoch, in.index});
    }
    logs_observe_meta(o, node, e, (struct seen_meta){.term = e->term, .vote = e->to});
}

static void on_head(struct observer *o, uint8_t node, uint64_t epoch) {
    received(o, node);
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
    if (m->entries && e->head == node + 1 && observed(o)->campaign[node].epoch == m->epoch) check_first_update(o, node);
}

/* A pre-vote and a refusing ACK may name entries that are not durable, because no vote or commit counts them. */
static void on_send(struct observer *o, uint8_t node, const struct effect *e) {
    struct chain_message m;
    if (!chain_message_decode(e->bytes, &m) || m.pre_vote) return;
    if (m.kind == CHAIN_HEARTBEAT || m.kind == CHAIN_UPDATE) {
        on_order(o, node, &m);
    } else if (m.kind == CHAIN_VOTE_REQUEST) {
        struct log_promise request = {m.epoch, .votes = true, .vote = node, .index = m.index,
                                      .index_term = m.log_epoch};
        logs_check_promise(o, node, "durable before voting", request);
        logs_check_end(o, node, m.epoch, (struct log_end){m.log_epoch, m.index});
        logs_check_durable_end(o, node, (struct disk_state){m.epoch, .end = {m.log_epoch, m.index}});
    } else if (m.kind == CHAIN_VOTE_REPLY) {
        struct log_promise vote = {m.epoch, .votes = m.success, .vote = e->to};
        logs_check_promise(o, node, "durable before voting", vote);
        if (m.success) check_reported_grant(o, node, &m);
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
    struct chain_message in;
    if (logs_doubt_sender(o, node, e) && chain_message_decode(o->input, &in)) logs_check_sender(o, node, in.epoch);
    logs_observe_effect(o, node, e);
    if (e->kind == EFFECT_APPEND) check_propagation(o, node, e);
    if (e->kind == EFFECT_META) on_meta(o, node, e);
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

/*| @term chain-invariants [targets/invariants]
 *| The rules that the simulator checks in each run of chain replication.
 *|
 *| The invariants of logs and disks are those of Raft (`harrow help raft-invariants`). These are the chain's own:
 *|
 *| - `one chain an epoch`: an epoch has one head and one chain.
 *| - `a majority decides the chain`: the head has the durable votes of a majority.
 *| - `durable before forwarded`: a node forwards only what is on its disk.
 *| - `update propagation`: a node's history is a prefix of its predecessor's.
 *| - `the tail commits`: no node commits an entry before the tail of its epoch does.
 *| - `committed means recoverable`: a committed entry is on every disk of the chain, and the chain has a majority. */
const struct invariants chain_invariants = {
    LOG_INVARIANTS,
    .meaning = meaning,
    .elects_during_lease = true,
    .create = create,
    .destroy = logs_observe_destroy,
    .reset = logs_observe_reset,
    .crash = logs_observe_crash,
    .durable = durable,
    .matched = logs_observe_matched,
    .received = received,
    .chunks = 1u << CHAIN_SNAPSHOT,
    .chunk_answers = 1u << CHAIN_SNAPSHOT_REPLY,
};
