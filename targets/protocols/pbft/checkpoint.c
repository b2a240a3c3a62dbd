/* Garbage collection and state transfer. After every K sequence numbers, a replica writes a checkpoint of its store,
 * and tells the others its digest. Once 2f + 1 replicas have it, it is *stable*, and the log up to it can go.
 *
 * A replica that lacks such batches fetches a checkpoint for which f + 1 replicas give the same digest, and checks the
 * state against that. Unlike the paper, it fetches the whole state instead of the pages that differ. */
#include "targets/protocols/pbft/pbft_internal.h"

uint64_t pbft_checkpoint_digest(const struct pbft *p, const struct pbft_checkpoints *c, uint64_t sequence) {
    if (sequence > c->latest || (c->latest - sequence) % p->meta.period) return 0;
    uint64_t age = (c->latest - sequence) / p->meta.period;
    return age < PBFT_CHECKPOINTS ? c->digests[age] : 0;
}

static bool is_recent(const struct pbft *p, uint64_t time_ns) {
    return p->now - time_ns < CATCH_UP_PATIENCE_TIMEOUTS * p->c.election_timeout_ns;
}

void pbft_checkpoint_take(struct pbft *p, struct effects *fx) {
    struct effect *e = effect_snapshot_take(p->executed, 0, pbft_log_keep_from(p), fx);
    p->checkpointing = true;
    for (const struct pbft_peer *peer = p->peers; peer < p->peers + p->c.nodes; peer++)
        if (peer->status.restoring && peer->status.restoring == fx->snapshot_index && is_recent(p, peer->status_ns))
            e->keeps_offer = true;
}

/* A correct replica has executed `sequence` within its window, so the checkpoint L before it is stable. */
void pbft_checkpoint_add(struct pbft *p, uint64_t sequence, uint64_t state_hash, struct effects *fx) {
    struct pbft_checkpoints c = {sequence, {state_hash | 1}};
    for (uint64_t age = 1; age < PBFT_CHECKPOINTS && age * p->meta.period <= sequence; age++)
        c.digests[age] = pbft_checkpoint_digest(p, &p->meta.checkpoints, sequence - age * p->meta.period);
    p->meta.checkpoints = c;
    if (sequence > p->meta.low + p->window) p->meta.low = sequence - p->window;
    pbft_write_meta(p, fx);
}

/* A replica with a later checkpoint counts, too: it needs none of these batches, and can supply a state past them. */
void pbft_checkpoint_stabilize(struct pbft *p, struct effects *fx) {
    for (uint64_t n = p->meta.checkpoints.latest; n > p->meta.low; n -= p->meta.period) {
        uint64_t digest = pbft_checkpoint_digest(p, &p->meta.checkpoints, n);
        uint32_t count = 1;
        EACH_PLACE(i, other_places(&p->c)) {
            const struct pbft_checkpoints *c = &p->peers[i].checkpoints;
            count += c->latest > n || (c->latest == n && c->digests[0] == digest);
        }
        if (count < p->quorum && !PLANTED_BUG(p, stable_alone)) continue;
        p->meta.low = n;
        pbft_write_meta(p, fx);
        return;
    }
}

void pbft_checkpoint_on_durable(struct pbft *p, const struct event *ev, struct effects *fx) {
    if (ev->kind == EVENT_SNAPSHOT_INSTALLED) {
        p->executed = ev->snapshot.index;
        p->executed_ns = p->suspicion.progress_ns = p->now;
        pbft_requests_give_up(p, UINT64_MAX, fx); /* the checkpoint may include them */
    }
    p->checkpointing = p->installing = false;
    pbft_checkpoint_add(p, ev->snapshot.index, ev->snapshot.state_hash, fx);
    pbft_checkpoint_stabilize(p, fx);
    pbft_status_send(p, fx);
}

static bool offer_is_certified(const struct pbft *p, const struct pbft_status *s) {
    uint32_t count = 0;
    for (const struct pbft_peer *peer = p->peers; peer < p->peers + p->c.nodes; peer++)
        count += pbft_checkpoint_digest(p, &peer->checkpoints, s->offer) == s->offer_digest ||
                 (peer->status.offer == s->offer && peer->status.offer_digest == s->offer_digest);
    return s->offer_digest && s->offer % p->meta.period == 0 && count >= p->weak;
}

static void fetch_chunk(struct pbft *p, struct effects *fx) {
    const struct receiver *r = &p->transfer.receiver;
    struct pbft_message m = {PBFT_FETCH_STATE, .sequence = r->index, .offset = r->offset};
    pbft_send(p, 1u << p->transfer.source, m, 0, fx);
}

/* The sources take turns, so a faulty one delays the transfer only once. */
static void begin_transfer(struct pbft *p, struct effects *fx) {
    for (uint32_t turn = 1; turn <= p->c.nodes; turn++) {
        uint8_t source = (uint8_t)((p->transfer.source + turn) % p->c.nodes);
        const struct pbft_status *s = &p->peers[source].status;
        if (s->offer <= p->executed || !pbft_hears(p, source) || !offer_is_certified(p, s)) continue;
        p->transfer = (struct transfer){{.index = s->offer}, s->offer_digest, p->now, source};
        p->restoring = s->offer;
        fetch_chunk(p, fx);
        return;
    }
}

void pbft_transfer_on_tick(struct pbft *p, struct effects *fx) {
    struct transfer *t = &p->transfer;
    uint64_t wanted = t->receiver.index;
    if (p->installing) return;
    if (wanted > p->executed && p->peers[t->source].status.offer == wanted && is_recent(p, t->answered_ns)) {
        if (backoff_is_due(&t->backoff)) fetch_chunk(p, fx);
        return;
    }

    /* Batches are cheaper than a checkpoint, so their retransmission gets two ticks. */
    uint64_t known = pbft_known_executed(p);
    t->receiver.index = 0;
    if (p->executed + p->meta.period > known) p->restoring = 0;
    if (p->executed >= known) p->executed_ns = p->now;
    if (p->now - p->executed_ns > 2 * p->c.heartbeat_ns) begin_transfer(p, fx);
}

void pbft_transfer_on_fetch(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx) {
    if (m->sequence != fx->snapshot_index || m->offset >= fx->snapshot.size) return;
    struct pbft_message answer = {PBFT_STATE, .sequence = m->sequence, .offset = m->offset};
    answer.data = chunk_at(fx, m->offset, p->c.limits.entry_bytes_max, &answer.last);
    pbft_send(p, 1u << from, answer, 0, fx);
}

void pbft_transfer_on_state(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx) {
    struct transfer *t = &p->transfer;
    if (from != t->source || m->sequence != t->receiver.index || m->sequence <= p->executed) return;
    if (p->checkpointing || chunk_judge(&t->receiver, m->sequence, 0, m->offset, m->data.size) != CHUNK_WANTED) return;
    if (m->last && fx->hash_received && (fx->hash_received(fx, m->offset, m->data) | 1) != t->digest) {
        t->receiver.index = 0;
        return;
    }

    chunk_take(&t->receiver, m->data, m->last, fx)->token = pbft_log_keep_from(p);
    t->answered_ns = p->now;
    backoff_on_answer(&t->backoff);
    p->installing = m->last;
    if (m->last)
        t->receiver.index = 0;
    else
        fetch_chunk(p, fx);
}
