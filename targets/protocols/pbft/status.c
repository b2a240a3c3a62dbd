/* Retransmission. As in the paper, no message is acknowledged. At each heartbeat, a replica tells the others how far it
 * is, and they send again what it lacks.
 *
 * A STATUS echoes the time of the last one from its receiver. Links rarely reorder, so what was sent before that time
 * has arrived or is lost. Only that is repeated, or copies would fill a slow link. */
#include "targets/protocols/pbft/pbft_internal.h"

void pbft_status_send(struct pbft *p, struct effects *fx) {
    struct pbft_holdings holdings = {p->meta.checkpoints, p->seals, pbft_seal_word(fx->snapshot_seal)};
    struct pbft_message m = {PBFT_STATUS, .data = bytes_of(&holdings, sizeof holdings)};
    m.status = (struct pbft_status){.active = p->meta.active,
                                    .suspects = p->suspicion.now,
                                    .executed = p->executed,
                                    .low = p->meta.low,
                                    .top = p->meta.top,
                                    .offer = fx->snapshot_index,
                                    .offer_digest = fx->snapshot_hash | 1,
                                    .restoring = p->restoring,
                                    .stamp = p->now,
                                    .reports = pbft_view_change_held(p) | PBFT_KNOWS_SEALS,
                                    .period = (uint16_t)p->meta.period};
    EACH_PLACE(i, other_places(&p->c)) {
        m.status.echo = p->peers[i].status.stamp;
        pbft_send(p, 1u << i, m, 0, fx);
    }
}

uint64_t pbft_known_executed(const struct pbft *p) {
    uint64_t executed[NODES_MAX];
    for (uint8_t i = 0; i < p->c.nodes; i++) executed[i] = pbft_hears(p, i) ? p->peers[i].status.executed : 0;
    return quorum_reaches(executed, p->c.nodes, p->weak);
}

/* Returns false if the batch is only in a checkpoint. */
static bool send_executed(struct pbft *p, uint8_t to, uint64_t n, struct effects *fx) {
    struct pbft_slot *s = pbft_log_find(p, n);
    const struct backlog *b = fx->backlog;
    struct pbft_message m = {PBFT_EXECUTED, .sequence = n};
    if (s && s->committed)
        m.data = pbft_log_batch(p, s, s->committed);
    else if (b && n > b->base_index && n - b->base_index <= b->count)
        m.data = backlog_entry(b, n).payload;
    else
        return false;
    m.digest = pbft_digest(m.data);
    pbft_send(p, 1u << to, m, 0, fx);
    return true;
}

/* The peer has dropped the messages beyond its former high water mark, however recent they are. */
static void resend_slots(struct pbft *p, uint8_t to, uint64_t former_high, struct effects *fx) {
    struct pbft_peer *peer = &p->peers[to];
    const struct pbft_status *has = &peer->status;
    uint32_t scratch_end = fx->scratch_size + pbft_resent_bytes_max(&p->c);
    bool needs_votes = peer->view == p->meta.view && has->active;
    uint64_t known = pbft_known_executed(p), last = p->assigned > p->executed ? p->assigned : p->executed;
    if (last > has->low + p->window) last = has->low + p->window;
    if (peer->resent_ns < has->echo || peer->resent_up_to < has->executed) peer->resent_up_to = has->executed;

    for (uint64_t n = peer->resent_up_to + 1; n <= last && fx->scratch_size < scratch_end; n++) {
        struct pbft_slot *s = pbft_log_find(p, n);
        bool is_recent = s && (s->written > p->durable || s->changed_ns + p->c.heartbeat_ns > has->echo);
        if (is_recent && n <= former_high) return;
        if (n <= p->executed && !send_executed(p, to, n, fx) && n <= p->meta.low) return;
        if (s && needs_votes && (n > known || n > p->executed || n == has->executed + 1))
            pbft_resend_votes(p, to, s, fx);
        peer->resent_up_to = n;
        peer->resent_ns = p->now;
    }
}

/* The view may have started at a checkpoint that no other correct replica has (see pbft_view_change_on_tick). A peer
 * that has missed the NEW_VIEW cannot choose the batches before it, and needs f + 1 votes for them. So the replica
 * votes again for a batch that it has executed, if a peer is stuck at it. That is safe, because no other batch can
 * commit there. */
static void vote_for_stuck_peer(struct pbft *p, const struct pbft_message *status, struct effects *fx) {
    uint64_t n = status->status.executed + 1;
    struct pbft_slot *s = pbft_log_find(p, n);
    if (!s || s->accepted || !s->committed || n > p->meta.top) return;
    if (status->view != p->meta.view || !p->meta.active || !status->status.active || !status->status.suspects) return;
    s->proposed = s->committed;
    pbft_advance(p, n, n, fx);
}

/* The replica keeps one STATUS for each sender. It believes what has been executed, which checkpoint is true and which
 * view has started only from f + 1 of them, and discards its log only on the word of 2f + 1. By itself, a faulty sender
 * can get pbft_resent_bytes_max and the reports of the view change. For its other claims, see suspicion.c (a later
 * view) and pbft_checkpoint_on_tick (a restore). */
void pbft_status_on_message(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx) {
    struct pbft_peer *peer = &p->peers[from];
    uint64_t former_high = peer->status.low + p->window;
    peer->view = m->view;
    peer->status = m->status;
    peer->status_ns = p->now;
    peer->holdings = (struct pbft_holdings){};
    memcpy(&peer->holdings, m->data.data, m->data.size);
    pbft_checkpoint_stabilize(p, fx);
    pbft_follow_peers(p, fx);

    bool may_repeat = m->status.echo > peer->resent_ns && m->status.echo > p->suspicion.view_ns;
    vote_for_stuck_peer(p, m, fx);
    resend_slots(p, from, former_high, fx);
    if (m->view == p->meta.view && !m->status.active && may_repeat && p->meta_written <= p->durable) {
        pbft_view_change_resend(p, from, fx);
        peer->resent_ns = p->now;
    }
}
