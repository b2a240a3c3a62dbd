/* Garbage collection. After every K sequence numbers, a replica writes a checkpoint of its store, and tells the others
 * its digest and its seal. Once 2f + 1 replicas have it, it is *stable*, and the log up to it can go. */
#include "targets/protocols/pbft/pbft_internal.h"

uint64_t pbft_checkpoint_digest(const struct pbft *p, const struct pbft_checkpoints *c, uint64_t sequence) {
    if (sequence > c->latest || (c->latest - sequence) % p->meta.period) return 0;
    uint64_t age = (c->latest - sequence) / p->meta.period;
    return age < PBFT_CHECKPOINTS ? c->digests[age] : 0;
}

void pbft_checkpoint_take(struct pbft *p, struct effects *fx) {
    struct effect *e = effect_snapshot_take(p->executed, 0, pbft_log_keep_from(p), fx);
    p->checkpointing = true;
    for (const struct pbft_peer *peer = p->peers; peer < p->peers + p->c.nodes; peer++)
        if (peer->status.restoring && peer->status.restoring == fx->snapshot_index &&
            pbft_is_recent(p, peer->status_ns))
            e->keeps_offer = true;
}

/* A faulty replica can claim to be restoring, and so keep a different old checkpoint on offer at each correct one. No
 * two of those would vouch for the same. While the others execute, the driver ends this once its backlog is too long.
 * But they may be waiting for a replica that needs a checkpoint, so this ends it, too. */
void pbft_checkpoint_on_tick(struct pbft *p, struct effects *fx) {
    if (fx->snapshot_index >= p->meta.checkpoints.latest || pbft_is_recent(p, p->last_batch_ns)) return;
    EACH_PLACE(i, other_places(&p->c)) {
        const struct pbft_status *s = &p->peers[i].status;
        fx->renews_offer |=
            pbft_hears(p, (uint8_t)i) && s->executed < p->executed && s->restoring != fx->snapshot_index;
    }
}

static void add_digest(const struct pbft *p, struct pbft_checkpoints *to, uint64_t sequence, uint64_t digest) {
    struct pbft_checkpoints c = {sequence, {digest}};
    for (uint64_t age = 1; age < PBFT_CHECKPOINTS && age * p->meta.period <= sequence; age++)
        c.digests[age] = pbft_checkpoint_digest(p, to, sequence - age * p->meta.period);
    *to = c;
}

/* A correct replica has executed `sequence` within its window, so the checkpoint L before it is stable. */
void pbft_checkpoint_add(struct pbft *p, uint64_t sequence, uint64_t state_hash, struct seal seal, struct effects *fx) {
    add_digest(p, &p->seals, sequence, pbft_seal_word(seal));
    pbft_log_write_seals(p, fx);
    add_digest(p, &p->meta.checkpoints, sequence, state_hash | 1);
    if (sequence > p->meta.low + p->window) p->meta.low = sequence - p->window;
    pbft_write_meta(p, fx);
}

/* A replica with a later checkpoint counts, too: it needs none of these batches, and can supply a state past them. */
void pbft_checkpoint_stabilize(struct pbft *p, struct effects *fx) {
    for (uint64_t n = p->meta.checkpoints.latest; n > p->meta.low; n -= p->meta.period) {
        uint64_t digest = pbft_checkpoint_digest(p, &p->meta.checkpoints, n);
        uint32_t count = 1;
        EACH_PLACE(i, other_places(&p->c)) {
            const struct pbft_checkpoints *c = &p->peers[i].holdings.checkpoints;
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
        pbft_requests_forget(p, fx); /* the checkpoint may include them */
    }
    p->checkpointing = p->installing = false;
    pbft_checkpoint_add(p, ev->snapshot.index, ev->snapshot.state_hash, ev->snapshot.seal, fx);
    pbft_checkpoint_stabilize(p, fx);
    pbft_status_send(p, fx);
}
