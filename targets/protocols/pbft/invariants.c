/* The invariants of PBFT. The observer sees only the steps of correct replicas. It counts the votes that reach each of
 * them, and assumes that a faulty replica votes for everything.
 *
 * The safety argument, after "Practical Byzantine Fault Tolerance and Proactive Recovery":
 *
 * 1. A correct replica accepts one batch for a sequence number in a view, even across a crash.
 *    Checked by `one batch a sequence number`, `durable before voted`.
 * 2. It prepares a batch only if a quorum has accepted it. Two quorums share a correct replica, so a view prepares at
 *    most one batch for a number.
 *    Checked by `prepared certificate`, `one prepared batch a view`.
 * 3. It commits a batch only if a quorum has prepared it in one view, or a correct replica has executed it.
 *    Checked by `committed certificate`.
 * 4. In a view change, it reports all that it has prepared and nothing else, and votes in no earlier view again.
 *    Checked by `reports are complete`, `reports are true`, `earlier views are refused`.
 * 5. It leaves out only what a checkpoint of a quorum covers.
 *    Checked by `stable certificate`. One that it has fetched is the same as the others have: `equal checkpoints`.
 * 6. A view starts from the reports of a quorum, so it keeps each batch that a quorum has prepared (decision.c).
 *    Checked by `view change quorum`, `views follow the reports`, `later views keep what is committed`.
 * 7. So correct replicas execute the same batches in the same order.
 *    Checked by `one committed batch a sequence number`, `executed means committed`.
 * 8. A client takes a result only from f + 1 replicas, which include a correct one.
 *    Checked by `reply certificate`.
 * 9. A faulty replica cannot make a request without a session take effect again (requests.c; harrow's own rule).
 *    Checked by `old requests are refused`. */
#include <stdlib.h>

#include "targets/kv/kv.h"
#include "targets/protocols/invariants.h"
#include "targets/protocols/pbft/pbft.h"

enum { ANY = NODES_MAX }; /* in place of a node */

/* The key of a fact also has a node, a view, a sequence number and a digest, or 0 for those that do not matter. */
enum fact {
    ACCEPTED,    /* -> the digest that the node has durably pre-prepared */
    PREPARED,    /* -> the same for prepared; without a view, the last such view */
    GOT_PREPARE, /* -> the senders */
    GOT_COMMIT,
    GOT_EXECUTED,
    PREPARED_BY, /* -> the nodes */
    REACHED_VIEW,
    LAST_ACCEPTED, /* -> the last view in which any node has accepted the batch */
    REPORTED,      /* -> the view that the node has named in its P */
    SEAL,          /* -> that of the checkpoint */
    OLD_REQUEST,   /* -> whether the node has executed it, and no client or correct replica has sent it since */
};

struct write {
    uint64_t written, view;
    struct pbft_record record; /* without its batch */
};
struct pbft_node {
    struct write *unsynced; /* a queue */
    uint32_t first, count, capacity;
    uint64_t reported_view, report_digest, checkpoint;
};
struct outcome {                  /* of a sequence number */
    uint64_t locked, locked_view; /* the digest that a quorum has prepared, and the first view in which it has */
    uint64_t committed;
};
struct pbft_observed {
    struct map64 facts;
    struct pbft_node node[NODES_MAX];
    struct outcome *outcomes;
    size_t outcomes_capacity;
    uint64_t committed;
};

static uint64_t key_of(enum fact kind, uint8_t node, uint64_t view, uint64_t sequence, uint64_t digest) {
    return hash_mix(hash_u64(view << 16 | (uint64_t)node << 8 | kind) ^ digest, sequence);
}

static uint64_t *put(struct observer *o, uint64_t key) {
    bool fresh;
    return map64_put(&((struct pbft_observed *)o->state)->facts, key, &fresh);
}

static uint64_t get(const struct observer *o, uint64_t key) {
    const uint64_t *value = map64_get(&((struct pbft_observed *)o->state)->facts, key);
    return value ? *value : 0;
}

static struct pbft_node *node_of(const struct observer *o, uint8_t node) {
    return &((struct pbft_observed *)o->state)->node[node];
}

static struct outcome *outcome_of(struct observer *o, uint64_t sequence) {
    struct pbft_observed *all = o->state;
    INDEX_ROOM(all->outcomes, sequence, all->outcomes_capacity);
    return &all->outcomes[sequence];
}

static uint32_t faulty(const struct observer *o) { /* without the slots of their twins */
    return o->faulty & mask_of_first(o->nodes);
}

static bool is_quorum(const struct observer *o, uint64_t nodes) {
    return 2 * mask_count((uint32_t)nodes) > o->nodes + byzantine_max(o->protocol, o->nodes);
}

static void set_old(struct observer *o, uint8_t node, struct bytes command, bool is_old) {
    if (kv_command_acts_each_time(command)) *put(o, key_of(OLD_REQUEST, node, 0, 0, pbft_digest(command))) = is_old;
}

static void requested(struct observer *o, uint8_t node, struct bytes command) {
    set_old(o, node, command, false);
}

static void received(struct observer *o, uint8_t node) {
    struct pbft_message m;
    if (!o->input.size || o->input.data[0] == PBFT_STATUS || !pbft_message_decode(o->input, &m)) return;
    uint32_t sender = 1u << o->input_from;
    if (m.kind == PBFT_PRE_PREPARE || m.kind == PBFT_PREPARE)
        *put(o, key_of(GOT_PREPARE, node, m.view, m.sequence, m.digest)) |= sender;
    if (m.kind == PBFT_COMMIT) *put(o, key_of(GOT_COMMIT, node, m.view, m.sequence, m.digest)) |= sender;
    if (m.kind == PBFT_EXECUTED) *put(o, key_of(GOT_EXECUTED, node, 0, m.sequence, m.digest)) |= sender;
    if (m.kind == PBFT_REQUEST && !(sender & o->faulty))
        for (struct bytes command; pbft_batch_next(&m.data, &command);) set_old(o, node, command, false);
}

static void note_durable(struct observer *o, uint8_t node, uint64_t view, const struct pbft_record *r) {
    if (r->type == PBFT_PRE_PREPARED) {
        uint64_t *accepted = put(o, key_of(ACCEPTED, node, view, r->sequence, 0));
        if (*accepted && *accepted != r->digest)
            invariant_broken(o, "one batch a sequence number",
                             "n%u accepted two batches for sequence number %llu in view %llu", node + 1u,
                             U(r->sequence), U(view));
        *accepted = r->digest;
    }
    if (r->type != PBFT_PREPARED) return;

    uint64_t *prepared = put(o, key_of(PREPARED, ANY, view, r->sequence, 0));
    if (*prepared && *prepared != r->digest)
        invariant_broken(o, "one prepared batch a view",
                         "n%u prepared a batch for sequence number %llu in view %llu, where another was prepared",
                         node + 1u, U(r->sequence), U(view));
    *prepared = r->digest;
    *put(o, key_of(PREPARED, node, 0, r->sequence, 0)) = view;

    /* With too many faulty replicas, counting them would report what they could do, not what they have done. */
    uint64_t nodes = *put(o, key_of(PREPARED_BY, ANY, view, r->sequence, r->digest)) |= 1u << node;
    if (mask_count(faulty(o)) <= byzantine_max(o->protocol, o->nodes)) nodes |= faulty(o);
    struct outcome *outcome = outcome_of(o, r->sequence);
    if (outcome->locked || !is_quorum(o, nodes)) return;
    outcome->locked = r->digest;
    outcome->locked_view = view;
}

static bool has_accepted(const struct observer *o, uint8_t node, uint64_t view, uint64_t sequence, uint64_t digest) {
    return get(o, key_of(ACCEPTED, node, view, sequence, 0)) == digest;
}

static bool has_prepared(const struct observer *o, uint8_t node, uint64_t view, uint64_t sequence, uint64_t digest) {
    return get(o, key_of(PREPARED_BY, ANY, view, sequence, digest)) >> node & 1;
}

static void check_committed(struct observer *o, uint8_t node, uint64_t view, const struct pbft_record *r) {
    uint64_t commits = get(o, key_of(GOT_COMMIT, node, view, r->sequence, r->digest));
    uint32_t executions = (uint32_t)get(o, key_of(GOT_EXECUTED, node, 0, r->sequence, r->digest));
    if (has_prepared(o, node, view, r->sequence, r->digest)) commits |= 1u << node;
    if (!is_quorum(o, commits) && mask_count(executions) <= byzantine_max(o->protocol, o->nodes))
        invariant_broken(o, "committed certificate",
                         "n%u committed sequence number %llu in view %llu with the commits of only %u of %u replicas",
                         node + 1u, U(r->sequence), U(view), mask_count((uint32_t)commits), o->nodes);

    struct pbft_observed *all = o->state;
    struct outcome *outcome = outcome_of(o, r->sequence);
    if (outcome->committed && outcome->committed != r->digest)
        invariant_broken(o, "one committed batch a sequence number",
                         "n%u committed a batch for sequence number %llu, where another was committed", node + 1u,
                         U(r->sequence));
    outcome->committed = r->digest;
    if (r->sequence > all->committed) all->committed = r->sequence;
}

/* Conditions A and B both need a quorum that has prepared nothing since a correct replica last accepted this batch. */
static void check_choice(struct observer *o, uint8_t node, uint64_t view, const struct pbft_record *r) {
    uint64_t *latest = put(o, key_of(LAST_ACCEPTED, ANY, 0, r->sequence, r->digest)), since = *latest;
    if (since >= view) return;
    *latest = view;
    uint64_t consenting = get(o, key_of(REACHED_VIEW, ANY, view, 0, 0));
    for (uint8_t i = 0; i < o->nodes; i++)
        if (get(o, key_of(REPORTED, i, view, r->sequence, 0)) > since) consenting &= ~(UINT64_C(1) << i);
    if (view > 1 && !is_quorum(o, consenting | faulty(o)))
        invariant_broken(o, "views follow the reports",
                         "n%u accepted a batch for sequence number %llu in view %llu that no quorum of reports allows",
                         node + 1u, U(r->sequence), U(view));
}

static void check_vote(struct observer *o, uint8_t node, uint64_t view, const struct pbft_record *r) {
    const struct outcome *outcome = outcome_of(o, r->sequence);
    if (view < node_of(o, node)->reported_view)
        invariant_broken(o, "earlier views are refused", "n%u voted in view %llu after its report for view %llu",
                         node + 1u, U(view), U(node_of(o, node)->reported_view));
    if (outcome->locked && view > outcome->locked_view && r->digest != outcome->locked)
        invariant_broken(o, "later views keep what is committed",
                         "n%u accepted a batch for sequence number %llu in view %llu, but a quorum had prepared "
                         "another in view %llu",
                         node + 1u, U(r->sequence), U(view), U(outcome->locked_view));
    check_choice(o, node, view, r);
    if (r->type != PBFT_PREPARED) return;

    uint64_t prepares = get(o, key_of(GOT_PREPARE, node, view, r->sequence, r->digest)) | 1u << node;
    if (!is_quorum(o, prepares))
        invariant_broken(o, "prepared certificate",
                         "n%u prepared sequence number %llu in view %llu with the votes of only %u of %u replicas",
                         node + 1u, U(r->sequence), U(view), mask_count((uint32_t)prepares), o->nodes);
}

/* Only the first correct replica that takes a batch needs a reason of its own. The others may follow its vote. */
static void check_requests(struct observer *o, uint8_t node, const struct pbft_record *r) {
    if (get(o, key_of(LAST_ACCEPTED, ANY, 0, r->sequence, r->digest))) return;
    if (mask_count(faulty(o)) > byzantine_max(o->protocol, o->nodes)) return;
    received(o, node);
    for (struct bytes batch = r->batch, command; pbft_batch_next(&batch, &command);)
        if (get(o, key_of(OLD_REQUEST, node, 0, 0, pbft_digest(command))))
            invariant_broken(o, "old requests are refused",
                             "n%u took a request without a session for sequence number %llu, although it has executed "
                             "that request, and only a faulty replica has sent it since",
                             node + 1u, U(r->sequence));
}

static void check_seal(struct observer *o, uint8_t node, struct bytes data) {
    struct pbft_checkpoints seals;
    memcpy(&seals, data.data, sizeof seals);
    uint64_t *known = put(o, key_of(SEAL, ANY, 0, seals.latest, 0));
    if (*known && *known != seals.digests[0])
        invariant_broken(o, "equal checkpoints",
                         "the checkpoint of n%u at sequence number %llu differs from that of another replica",
                         node + 1u, U(seals.latest));
    *known = seals.digests[0];
}

static void on_append(struct observer *o, uint8_t node, const struct effect *e) {
    struct pbft_node *n = node_of(o, node);
    struct pbft_record r;
    if (!pbft_record_decode(e->bytes, &r)) return;
    if (r.sequence == 0) check_seal(o, node, r.batch);
    if (r.sequence != 0 && r.type == PBFT_STORED && faulty(o)) check_requests(o, node, &r);
    if (r.type == PBFT_STORED) return;
    received(o, node); /* the simulator calls it only after the effects */
    (r.type == PBFT_COMMITTED ? check_committed : check_vote)(o, node, e->term, &r);
    QUEUE_ROOM(n->unsynced, n->first, n->count, n->capacity);
    n->unsynced[n->count++] = (struct write){e->written, e->term, r};
}

/* Skips the copies of a report. But a replica that restarts during a view change makes a new one for the same view. */
static void check_report(struct observer *o, uint8_t node, struct bytes data) {
    if (node_of(o, node)->report_digest == pbft_digest(data)) return;
    node_of(o, node)->report_digest = pbft_digest(data);

    struct pbft_report r;
    uint64_t reported[PBFT_WINDOW_MAX] = {};
    memcpy(&r, data.data, data.size);
    node_of(o, node)->reported_view = r.view;
    for (const struct pbft_claim *c = r.claims; c < r.claims + r.count; c++) {
        if (c->prepared) reported[c->sequence - r.low - 1] = c->prepared;
        if (c->prepared) *put(o, key_of(REPORTED, node, r.view, c->sequence, 0)) = c->prepared;
        if (!has_accepted(o, node, c->pre_prepared, c->sequence, c->digest) ||
            (c->prepared && !has_prepared(o, node, c->prepared, c->sequence, c->digest)))
            invariant_broken(o, "reports are true",
                             "n%u reported a vote for sequence number %llu that is not on its disk", node + 1u,
                             U(c->sequence));
    }
    for (uint64_t i = 0; i < PBFT_WINDOW_MAX; i++) {
        uint64_t view = get(o, key_of(PREPARED, node, 0, r.low + 1 + i, 0));
        if (view < r.view && view > reported[i])
            invariant_broken(
                o, "reports are complete",
                "n%u prepared sequence number %llu in view %llu, but left it out of its report for view %llu",
                node + 1u, U(r.low + 1 + i), U(view), U(r.view));
    }
}

static void on_send(struct observer *o, uint8_t node, const struct effect *e) {
    struct pbft_message m;
    if (!pbft_message_decode(e->bytes, &m)) {
        invariant_broken(o, "well-formed messages", "n%u sent a malformed message", node + 1u);
        return;
    }
    if (m.kind == PBFT_VIEW_CHANGE && m.origin == node && m.view >= node_of(o, node)->reported_view)
        check_report(o, node, m.data);
    if (m.kind != PBFT_PRE_PREPARE && m.kind != PBFT_PREPARE && m.kind != PBFT_COMMIT) return;
    if (!(m.kind == PBFT_COMMIT ? has_prepared : has_accepted)(o, node, m.view, m.sequence, m.digest))
        invariant_broken(o, "durable before voted",
                         "n%u sent a vote for sequence number %llu in view %llu that is not on its disk", node + 1u,
                         U(m.sequence), U(m.view));
}

static void on_meta(struct observer *o, uint8_t node, struct bytes data) {
    struct pbft_meta meta;
    memcpy(&meta, data.data, sizeof meta);
    uint64_t reached = *put(o, key_of(REACHED_VIEW, ANY, meta.view, 0, 0)) |= 1u << node;
    if (meta.active && meta.view > 1 && !is_quorum(o, reached | faulty(o)))
        invariant_broken(o, "view change quorum", "n%u started view %llu before a quorum had left the earlier ones",
                         node + 1u, U(meta.view));

    uint32_t holders = faulty(o);
    if (meta.checkpoints.latest > node_of(o, node)->checkpoint) node_of(o, node)->checkpoint = meta.checkpoints.latest;
    for (uint8_t i = 0; i < o->nodes; i++) holders |= (uint32_t)(node_of(o, i)->checkpoint >= meta.low) << i;
    if (!is_quorum(o, holders))
        invariant_broken(
            o, "stable certificate",
            "n%u discarded its log up to sequence number %llu, but only %u of %u replicas have that checkpoint",
            node + 1u, U(meta.low), mask_count(holders), o->nodes);
}

static void effect(struct observer *o, uint8_t node, const struct effect *e) {
    if (e->kind == EFFECT_APPEND) on_append(o, node, e);
    if (e->kind == EFFECT_SEND) on_send(o, node, e);
    if (e->kind == EFFECT_META) on_meta(o, node, e->bytes);
    if (e->kind == EFFECT_APPLY) set_old(o, node, e->bytes, true);
    if (e->kind == EFFECT_APPLY && !outcome_of(o, e->index)->committed)
        invariant_broken(o, "executed means committed", "n%u executed sequence number %llu, which is not committed",
                         node + 1u, U(e->index));
}

static void durable(struct observer *o, uint8_t node, uint64_t written) {
    struct pbft_node *n = node_of(o, node);
    for (; n->first < n->count && n->unsynced[n->first].written <= written; n->first++)
        note_durable(o, node, n->unsynced[n->first].view, &n->unsynced[n->first].record);
}

static void boot(struct observer *o, uint8_t node, const struct durable *d) {
    struct pbft_node *n = node_of(o, node);
    struct pbft_record r;
    n->first = n->count = 0;
    o->node[node].term = n->reported_view;
    for (size_t i = 0; i < d->entries_count; i++)
        if (pbft_record_decode(d->entries[i].payload, &r)) note_durable(o, node, d->entries[i].term, &r);
}

/* In one view, a replica proposes, prepares and commits one batch for each sequence number. */
static struct statement statement(struct bytes message, uint8_t to) {
    struct pbft_message m;
    if (!pbft_message_decode(message, &m) ||
        (m.kind != PBFT_PRE_PREPARE && m.kind != PBFT_PREPARE && m.kind != PBFT_COMMIT))
        return (struct statement){};
    return (struct statement){hash_mix(hash_mix(hash_u64(m.view), m.kind), m.sequence), m.digest};
}

static uint64_t committed(const struct observer *o) {
    return ((const struct pbft_observed *)o->state)->committed;
}

static void *create(void) {
    return xcalloc(1, sizeof(struct pbft_observed));
}

static void clear(struct pbft_observed *all) {
    map64_free(&all->facts);
    free(all->outcomes);
    for (size_t i = 0; i < NODES_MAX; i++) free(all->node[i].unsynced);
    *all = (struct pbft_observed){};
}

static void destroy(void *state) {
    clear(state);
    free(state);
}

static void reset(struct observer *o) {
    clear(o->state);
}

const struct invariants pbft_invariants = {.create = create,
                                           .destroy = destroy,
                                           .statement = statement,
                                           .reset = reset,
                                           .boot = boot,
                                           .effect = effect,
                                           .durable = durable,
                                           .received = received,
                                           .requested = requested,
                                           .committed = committed,
                                           .ignored = {1u << EFFECT_TIMER, 1u << PBFT_STATUS}};
