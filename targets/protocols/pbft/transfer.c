/* State transfer. A replica that lacks discarded batches fetches a checkpoint for which f + 1 replicas give the same
 * digest and seal, and checks the state against those. Unlike the paper, it fetches the whole state instead of the
 * pages that differ.
 *
 * Only the whole state can be checked, so it comes from one source, which may be faulty. The sources take turns, and a
 * turn is bounded: the seal gives the number of chunks, and the source must keep a pace. */
#include "targets/protocols/pbft/pbft_internal.h"

enum { PACE_DOUBLINGS_MAX = 4 }; /* a chunk may then take longer than the replica waits for a silent source */

/* Whether f + 1 replicas have the checkpoint that `s` offers, with this seal. */
static bool offer_is_certified(const struct pbft *p, const struct pbft_status *s, uint64_t seal) {
    uint32_t count = 0;
    for (const struct pbft_peer *peer = p->peers; peer < p->peers + p->c.nodes; peer++) {
        const struct pbft_holdings *has = &peer->holdings;
        bool offers_it = peer->status.offer == s->offer;
        uint64_t its_digest =
            offers_it ? peer->status.offer_digest : pbft_checkpoint_digest(p, &has->checkpoints, s->offer);
        uint64_t its_seal = offers_it ? has->offer_seal : pbft_checkpoint_digest(p, &has->seals, s->offer);
        count += its_digest == s->offer_digest && its_seal == seal;
    }
    return s->offer_digest && s->offer % p->meta.period == 0 && count >= p->weak;
}

static void fetch_chunk(struct pbft *p, struct effects *fx) {
    const struct receiver *r = &p->transfer.receiver;
    struct pbft_message m = {PBFT_FETCH_STATE, .sequence = r->index, .offset = r->offset};
    pbft_send(p, 1u << p->transfer.source, m, 0, fx);
}

static void begin_transfer(struct pbft *p, struct effects *fx) {
    for (uint32_t turn = PLANTED_BUG(p, retries_same_source) ? 0 : 1; turn <= p->c.nodes; turn++) {
        uint8_t source = (uint8_t)((p->transfer.source + turn) % p->c.nodes);
        const struct pbft_status *s = &p->peers[source].status;
        if (s->offer <= p->executed || !pbft_hears(p, source)) continue;

        uint64_t seal = p->peers[source].holdings.offer_seal;
        if (!seal || !offer_is_certified(p, s, seal)) continue;
        uint64_t deadline_ns = p->now + CATCH_UP_PATIENCE_TIMEOUTS * p->c.election_timeout_ns;
        p->transfer = (struct transfer){{.index = s->offer}, s->offer_digest, seal, p->now, deadline_ns, source};
        p->restoring = s->offer;
        fetch_chunk(p, fx);
        return;
    }
}

/* Each chunk moves the deadline by an election timeout. If the link is too slow for that, every source misses its
 * deadline, so the time for a chunk doubles with each that does. */
static bool source_keeps_its_turn(struct pbft *p) {
    const struct transfer *t = &p->transfer;
    if (p->peers[t->source].status.offer != t->receiver.index || !pbft_is_recent(p, t->answered_ns)) return false;
    if (p->now < t->deadline_ns || PLANTED_BUG(p, unpaced_transfer)) return true;
    if (p->pace_doublings < PACE_DOUBLINGS_MAX) p->pace_doublings++;
    return false;
}

void pbft_transfer_on_tick(struct pbft *p, struct effects *fx) {
    struct transfer *t = &p->transfer;
    if (p->installing) return;
    if (t->receiver.index > p->executed && source_keeps_its_turn(p)) {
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

/* A faulty sender gets one chunk. The replica stores nothing. */
void pbft_transfer_on_fetch(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx) {
    if (m->sequence != fx->snapshot_index || m->offset >= fx->snapshot.size) return;
    struct pbft_message answer = {PBFT_STATE, .sequence = m->sequence, .offset = m->offset};
    answer.data = chunk_at(fx, m->offset, p->c.limits.entry_bytes_max, &answer.last);
    pbft_send(p, 1u << from, answer, 0, fx);
}

/* All chunks but the last are full, and they end at the size that the seal gives. */
static bool has_right_size(const struct pbft *p, const struct pbft_message *m) {
    uint64_t size = (uint32_t)p->transfer.seal, end = m->offset + m->data.size;
    if (PLANTED_BUG(p, unpaced_transfer)) return true;
    if (m->last) return end == size;
    return m->data.size == p->c.limits.entry_bytes_max && end < size;
}

static bool completes_true_state(const struct pbft *p, const struct pbft_message *m, struct effects *fx) {
    const struct transfer *t = &p->transfer;
    struct seal seal;
    if (!fx->hash_received) return true;
    if ((fx->hash_received(fx, m->offset, m->data, &seal) | 1) != t->digest) return false;
    return pbft_seal_word(seal) == t->seal || PLANTED_BUG(p, ignores_seal_hash);
}

/* Only the present source counts. A faulty one can make the replica store as many bytes as the true checkpoint has, and
 * wait for them until the deadline. The replica believes none of them before the last, and then only the true ones. */
void pbft_transfer_on_state(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx) {
    struct transfer *t = &p->transfer;
    if (from != t->source || m->sequence != t->receiver.index || m->sequence <= p->executed) return;
    /* The wanted chunk has queued behind this needless copy. To ask again now would cause the next copy, and so on. */
    if (m->offset < t->receiver.offset) t->backoff.waited = 0;
    if (p->checkpointing || chunk_judge(&t->receiver, m->sequence, 0, m->offset, m->data.size) != CHUNK_WANTED) return;
    if (!has_right_size(p, m) || (m->last && !completes_true_state(p, m, fx))) {
        t->receiver.index = 0;
        return;
    }

    chunk_take(&t->receiver, m->data, m->last, fx)->token = pbft_log_keep_from(p);
    t->answered_ns = p->now;
    t->deadline_ns += p->c.election_timeout_ns << p->pace_doublings;
    backoff_on_answer(&t->backoff);
    if (!m->last) {
        fetch_chunk(p, fx);
        return;
    }
    p->installing = true;
    t->receiver.index = 0;
    if (p->pace_doublings) p->pace_doublings--;
}
