/* The view change. Without signatures, no replica can prove to another what a third one has said:
 *
 * 1. Each replica stops voting, and sends all others a VIEW_CHANGE. This *report* has its checkpoints (C), and what it
 *    has prepared (P) and pre-prepared (Q).
 * 2. They acknowledge each report to the new primary. It uses a report once 2f + 1 replicas have it, so that f + 1
 *    correct ones can vouch for it to a backup that has got a different one, or none.
 * 3. When these reports (S) allow a decision, the primary lists their digests (V) in a NEW_VIEW.
 * 4. Each backup makes the same decision from the same reports, and all replicas pre-prepare its batches.
 *
 * The paper's NEW_VIEW also carries the decision, which the backups compute anyway. Its primary waits until it has each
 * chosen batch (A3); here, every replica fetches a batch before it votes for it. */
#include "targets/protocols/pbft/pbft_internal.h"

static uint64_t report_digest(const struct pbft *p, uint32_t origin) { /* 0 if there is none for this view */
    return p->peers[origin].report_digest;
}

uint16_t pbft_view_change_held(const struct pbft *p) {
    uint32_t held = 0;
    for (uint8_t i = 0; i < p->c.nodes; i++)
        if (report_digest(p, i) && (!p->new_view.of[i] || p->new_view.of[i] == report_digest(p, i))) held |= 1u << i;
    return (uint16_t)held;
}

/* Returns the other replicas that have acknowledged the report which this one has. */
static uint32_t vouchers(const struct pbft *p, uint32_t origin) {
    uint32_t mask = 0;
    EACH_PLACE(i, other_places(&p->c))
        if (p->peers[i].acks_view == p->meta.view && p->peers[i].acks.of[origin] == report_digest(p, origin))
            mask |= 1u << i;
    return mask;
}

static void send_report(struct pbft *p, uint32_t to, uint8_t origin, struct effects *fx) {
    struct pbft_message m = {PBFT_VIEW_CHANGE, origin, .data = pbft_report_bytes(p->peers[origin].report)};
    pbft_send(p, to, m, p->meta_written, fx);
}

static void send_digests(struct pbft *p, uint32_t to, uint8_t kind, const struct votes *v, struct effects *fx) {
    struct pbft_message m = {kind, .data = bytes_of(v->of, p->c.nodes * sizeof *v->of)};
    pbft_send(p, to & other_places(&p->c), m, p->meta_written, fx);
}

static void acknowledge(struct pbft *p, uint8_t to, struct effects *fx) {
    struct votes acks = {};
    for (uint8_t i = 0; i < p->c.nodes; i++)
        if (p->peers[i].is_first_hand) acks.of[i] = report_digest(p, i);
    send_digests(p, 1u << to, PBFT_VIEW_CHANGE_ACK, &acks, fx);
}

void pbft_view_start(struct pbft *p, uint64_t top, struct effects *fx) {
    p->meta.active = true;
    p->meta.top = p->inherited = p->assigned = top;
    p->requests.next = 0;
    pbft_write_meta(p, fx);
    pbft_suspicion_reset(p);
    pbft_announce_role(p, fx);
    if (pbft_is_primary(p) && p->has_new_view) send_digests(p, UINT32_MAX, PBFT_NEW_VIEW, &p->new_view, fx);
    pbft_advance(p, 0, UINT64_MAX, fx);
}

static void adopt(struct pbft *p, const struct decision *d, struct effects *fx) {
    sometimes(fx, d->top > p->executed, "a new view took over batches that a replica had not executed");
    for (uint64_t n = d->checkpoint + 1; n <= d->top; n++) {
        struct pbft_slot *s = pbft_log_slot(p, n);
        if (s) s->proposed = d->digests[n - d->checkpoint - 1];
    }
    p->view_checkpoint = d->checkpoint;
    pbft_view_start(p, d->top, fx);
}

/* The view starts at a checkpoint that f + 1 reports name. But only one of those replicas need be correct, and the
 * others can neither fetch a checkpoint nor take batches on its word alone. So they agree on the batches before it once
 * more. These are committed, so condition A (decision.c) can choose nothing else, from whichever reports. */
void pbft_view_change_on_tick(struct pbft *p, struct effects *fx) {
    bool is_stuck = p->now - p->suspicion.progress_ns > p->c.election_timeout_ns / 2;
    if (p->executed >= p->view_checkpoint || !is_stuck) return;
    uint32_t senders = 0;
    for (uint8_t i = 0; i < p->c.nodes; i++)
        if (report_digest(p, i) && p->peers[i].is_first_hand) senders |= 1u << i;

    for (uint64_t n = p->executed + 1; n <= p->view_checkpoint && n <= p->meta.low + p->window; n++) {
        struct pbft_slot *s = pbft_log_slot(p, n);
        if (s && !s->proposed) s->proposed = pbft_decide_one(p, senders, n);
    }
    pbft_advance(p, p->executed + 1, p->view_checkpoint, fx);
}

static void try_as_primary(struct pbft *p, struct effects *fx) {
    uint32_t senders = 0;
    struct decision d;
    EACH_PLACE(i, pbft_view_change_held(p)) {
        uint32_t holders = mask_count(vouchers(p, i) | 1u << i | 1u << p->c.self);
        if (i == p->c.self || holders >= p->quorum || PLANTED_BUG(p, skips_acks)) senders |= 1u << i;
    }
    if (!pbft_decide(p, senders, &d)) return;
    EACH_PLACE(i, senders) p->new_view.of[i] = report_digest(p, i);
    p->has_new_view = true;
    adopt(p, &d, fx);
}

/* If the reports allow no decision, the primary is faulty, and the view times out. */
static void try_as_backup(struct pbft *p, struct effects *fx) {
    uint32_t senders = 0;
    struct decision d;
    for (uint8_t i = 0; i < p->c.nodes; i++) {
        if (!p->new_view.of[i]) continue;
        if (report_digest(p, i) != p->new_view.of[i]) return;
        if (!p->peers[i].is_first_hand && mask_count(vouchers(p, i)) < p->weak) return;
        senders |= 1u << i;
    }
    if (pbft_decide(p, senders, &d)) adopt(p, &d, fx);
}

static void try_to_start(struct pbft *p, struct effects *fx) {
    if (!p->meta.active) (pbft_is_primary(p) ? try_as_primary : try_as_backup)(p, fx);
}

void pbft_view_change_report(struct pbft *p, struct effects *fx) {
    struct pbft_peer *self = &p->peers[p->c.self];
    struct pbft_report *r = self->report;
    r->view = p->meta.view;
    r->low = p->meta.low;
    r->checkpoints = p->meta.checkpoints;
    r->count = 0;
    for (uint64_t n = (PLANTED_BUG(p, omits_executed) ? p->executed : r->low) + 1; n <= r->low + p->window; n++) {
        const struct pbft_slot *s = pbft_log_find(p, n);
        if (!s) continue;
        for (const struct version *v = s->versions; v < s->versions + PBFT_VERSIONS; v++)
            if (v->pre_prepared)
                r->claims[r->count++] = (struct pbft_claim){n, v->digest, v->pre_prepared, v->prepared};
    }
    self->report_digest = pbft_digest(pbft_report_bytes(r));
    self->is_first_hand = true;

    send_report(p, other_places(&p->c), p->c.self, fx);
    acknowledge(p, pbft_primary(p), fx);
    try_to_start(p, fx);
}

/* Forgets the reports of earlier views, and takes those for this one that came early. */
static void renew_reports(struct pbft *p) {
    for (struct pbft_peer *peer = p->peers; peer < p->peers + p->c.nodes; peer++) {
        peer->report_digest = 0;
        if (!peer->later_digest || peer->later_report->view != p->meta.view) continue;
        struct pbft_report *unused = peer->report;
        peer->report = peer->later_report;
        peer->report_digest = peer->later_digest;
        peer->is_first_hand = true;
        peer->later_report = unused;
        peer->later_digest = 0;
    }
}

void pbft_view_change_begin(struct pbft *p, uint64_t view, struct effects *fx) {
    assert(view > p->meta.view);
    sometimes(fx, !p->meta.active, "a view was given up before it had started");
    p->meta.view = view;
    p->meta.active = p->has_new_view = false;
    p->new_view = (struct votes){};
    p->view_checkpoint = 0;
    renew_reports(p);
    pbft_requests_on_view_change(p);
    for (struct pbft_slot *s = p->slots; s < p->slots + p->window; s++) {
        s->proposed = s->accepted = s->fetch_ns = 0;
        if (!PLANTED_BUG(p, keeps_old_votes)) s->prepares = s->commits = (struct votes){};
    }
    pbft_write_meta(p, fx);
    pbft_suspicion_reset(p);
    pbft_announce_role(p, fx);
    pbft_view_change_report(p, fx);
}

/* Keeps a replica's first report for this view, unless the NEW_VIEW names another. It also keeps its first report for
 * its latest view, but apart, or a faulty replica could withdraw a report on which the NEW_VIEW rests.
 *
 * So a faulty sender can make it store two reports of its own, whose claims decision.c doubts. A faulty primary can
 * also replace the reports of others, but only for its own view, and they count only if f + 1 replicas vouch for
 * them. */
static void on_report(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx) {
    struct pbft_peer *origin = &p->peers[m->origin];
    uint64_t digest = pbft_digest(m->data);
    bool is_first_hand = from == m->origin, is_named = digest == p->new_view.of[m->origin];
    bool is_latest = !origin->later_digest || m->view > origin->later_report->view;
    if (m->view > p->meta.view) {
        if (!is_latest || !(is_first_hand || (is_named && PLANTED_BUG(p, keeps_future_report)))) return;
        memcpy(origin->later_report, m->data.data, m->data.size);
        origin->later_digest = digest;
        return;
    }

    bool is_first = is_first_hand && !origin->report_digest && (is_latest || !PLANTED_BUG(p, keeps_future_report));
    if (digest == origin->report_digest || !(is_first || is_named)) return;
    memcpy(origin->report, m->data.data, m->data.size);
    origin->report_digest = digest;
    origin->is_first_hand = is_first_hand;
    if (!p->meta.active) acknowledge(p, pbft_primary(p), fx);
}

/* Any of the three messages tells the view of its sender; suspicion.c says what one such claim can do.
 *
 * VIEW_CHANGE_ACK: the replica keeps one for each sender. A faulty one can vouch for a false report, but that needs f
 * more. If it refuses to vouch, the correct replicas are enough.
 * NEW_VIEW: the replica keeps the first of this view's primary, and makes the decision itself. A faulty primary can
 * name reports that do not exist or allow no decision. The replica then waits until the view times out. */
void pbft_view_change_on_message(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx) {
    struct pbft_peer *peer = &p->peers[from];
    if (m->view < p->meta.view) return;
    if (m->view > peer->view) {
        peer->view = m->view;
        peer->status.active = peer->status.suspects = false;
        pbft_follow_peers(p, fx);
    }

    if (m->kind == PBFT_VIEW_CHANGE) {
        on_report(p, from, m, fx);
    } else if (m->kind == PBFT_VIEW_CHANGE_ACK) {
        peer->acks_view = m->view;
        memcpy(peer->acks.of, m->data.data, m->data.size);
    } else if (m->view == p->meta.view && !p->has_new_view) {
        p->has_new_view = true;
        memcpy(p->new_view.of, m->data.data, m->data.size);
    }
    try_to_start(p, fx);
}

void pbft_view_change_resend(struct pbft *p, uint8_t to, struct effects *fx) {
    bool has_decided = pbft_is_primary(p) && p->has_new_view;
    if (has_decided) send_digests(p, 1u << to, PBFT_NEW_VIEW, &p->new_view, fx);
    EACH_PLACE(i, pbft_view_change_held(p) & ~(uint32_t)p->peers[to].status.reports)
        if (p->peers[i].is_first_hand && (i == p->c.self || (has_decided && p->new_view.of[i])))
            send_report(p, 1u << to, (uint8_t)i, fx);
    acknowledge(p, to, fx);
}
