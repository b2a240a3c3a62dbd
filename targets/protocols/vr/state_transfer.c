/* State transfer (5.2): a replica asks another for the entries that it lacks, and gets a snapshot if they are compacted
 * (5.1). Backups and recovering replicas ask the primary. A new primary asks the replica with the latest log.
 *
 * In the paper, a replica that has missed a view change first cuts its log back to its commit number. It may then take
 * part in the next view change without an entry that it had acknowledged (Vanlightly's TLA+ specification,
 * `Vanlightly/vsr-tlaplus`). Here it removes an entry only when it receives a different one for that place. */
#include "targets/protocols/vr/vr_internal.h"

enum { BURST_MAX = 16 }; /* the most NEW_STATE messages in one answer */

void vr_transfer_from(struct vr *v, uint8_t source) {
    if (source == v->transfer.source) return;
    v->transfer = (struct transfer){.source = source, .matched = v->log.commit};
    v->log.receiver = (struct receiver){};
}

/* Each repeated request waits twice as long, so that answers do not pile up on a slow link. */
void vr_transfer_ask(struct vr *v, struct effects *fx) {
    struct transfer *t = &v->transfer;
    if (t->source == NODE_NONE || v->log.installing || v->now < t->retry_ns) return;
    bool awaits_chunk = t->retry_ns && v->log.receiver.offset;
    if (awaits_chunk && !backoff_is_due(&t->backoff)) { /* a chunk may take much longer */
        t->retry_ns = v->now + v->c.heartbeat_ns;
        return;
    }

    t->patience_ns = t->patience_ns ? 2 * t->patience_ns : v->c.heartbeat_ns;
    if (t->patience_ns > v->c.election_timeout_ns / 2) t->patience_ns = v->c.election_timeout_ns / 2;
    t->retry_ns = v->now + t->patience_ns;
    t->asked_at = t->matched;
    v->state_requests++;
    struct vr_message m = {.kind = VR_GET_STATE,
                           .stamp = vr_last(v),
                           .op = t->matched,
                           .snapshot = v->log.receiver.index,
                           .offset = v->log.receiver.offset};
    vr_send(v, 1u << t->source, &m, 0, fx);
}

static void send_chunk(struct vr *v, uint8_t to, const struct vr_message *request, struct effects *fx) {
    struct vr_message m = {.kind = VR_CHECKPOINT, .stamp = {fx->snapshot_term, fx->snapshot_index}};
    if (request->snapshot == fx->snapshot_index && request->offset < fx->snapshot.size) m.offset = request->offset;
    m.chunk = chunk_at(fx, m.offset, v->c.limits.message_bytes_max - vr_frame_bytes(v), &m.last);
    vr_send(v, 1u << to, &m, 0, fx);
}

/* Returns the last op number that was sent. */
static uint64_t send_entries(struct vr *v, uint8_t to, uint64_t after, struct effects *fx) {
    struct vr_message m = {.kind = VR_NEW_STATE, .commit = v->log.commit, .op = v->log.last};
    for (uint32_t sent = 1; !m.last; sent++) {
        m.batch = batch_pack(&v->log, after, &v->c, vr_frame_bytes(v), fx);
        after += m.batch.count;
        m.last = after == v->log.last || sent == BURST_MAX || sent == v->c.limits.inflight_max;
        vr_send(v, 1u << to, &m, 0, fx);
    }
    return after;
}

void vr_transfer_on_request(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx) {
    if (m->view != v->view || (v->role != ROLE_LEADER && from != vr_primary(v)) || m->op > v->log.last) return;
    bool is_prefix = m->stamp.view && log_term(&v->log, m->stamp.op) == m->stamp.view;
    uint64_t after = is_prefix ? m->stamp.op : m->op;
    uint64_t timeouts = after < v->log.base_index ? CATCH_UP_PATIENCE_TIMEOUTS : 1;
    if (after < log_reach(&v->log))
        send_chunk(v, from, m, fx);
    else
        after = send_entries(v, from, after, fx);
    if (after < v->log.last) v->serves_until_ns = v->now + timeouts * v->c.election_timeout_ns;
}

static void raise_matched(struct vr *v, uint64_t op, uint64_t commit, struct effects *fx) {
    if (op > v->transfer.matched) v->transfer.matched = op;
    vr_commit(v, commit < v->transfer.matched ? commit : v->transfer.matched, fx);
}

bool vr_transfer_take(struct vr *v, const struct vr_message *m, struct effects *fx) {
    if (v->log.installing || !batch_follows(&m->batch, &v->log)) return false;
    uint64_t conflict = batch_conflict(&m->batch, &v->log);
    sometimes(fx, conflict, "a replica replaced entries of an earlier view");
    if (conflict && !log_truncate(&v->log, conflict, v->leader, fx)) return false;
    if (conflict && v->transfer.matched >= conflict) v->transfer.matched = conflict - 1; /* only with a faulty source */
    raise_matched(v, batch_write(&m->batch, &v->log, fx), m->commit, fx);
    return true;
}

/* A request was answered. A new primary does not give up while its transfer advances. */
static void proceed(struct vr *v, bool wants_more, struct effects *fx) {
    v->transfer.retry_ns = v->transfer.patience_ns = 0;
    backoff_on_answer(&v->transfer.backoff);
    if (v->role == ROLE_CANDIDATE) vr_view_change_trust(v, fx);
    if (wants_more) vr_transfer_ask(v, fx);
}

static void on_entries(struct vr *v, const struct vr_message *m, struct effects *fx) {
    uint64_t before = v->transfer.matched;
    if (!vr_transfer_take(v, m, fx)) return;
    uint64_t matched = v->transfer.matched;
    if (v->status == VR_NORMAL && matched > before) vr_normal_acknowledge(v, matched, 0, fx);
    if (m->last && (matched >= m->op || matched > v->transfer.asked_at)) proceed(v, matched < m->op, fx);
}

static void on_chunk(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx) {
    const struct receiver *r = &v->log.receiver;
    if (v->log.installing || m->stamp.op <= v->log.commit || m->stamp.op < r->index) return;
    if (log_term(&v->log, m->stamp.op) == m->stamp.view) { /* this log has all that the snapshot holds */
        raise_matched(v, m->stamp.op, m->stamp.op, fx);
        proceed(v, true, fx);
    } else if (m->offset == (m->stamp.op == r->index ? r->offset : 0)) {
        sometimes(fx, v->role == ROLE_CANDIDATE, "a new primary had to fetch a snapshot");
        log_receive_chunk(&v->log, from, &(struct chunk){m->stamp.op, m->stamp.view, m->offset, m->chunk, m->last}, fx);
        proceed(v, true, fx);
    }
}

void vr_transfer_on_answer(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx) {
    if (m->view != v->view || from != v->transfer.source) return;
    if (m->kind == VR_NEW_STATE)
        on_entries(v, m, fx);
    else
        on_chunk(v, from, m, fx);
}

void vr_transfer_on_installed(struct vr *v, const struct event *ev, struct effects *fx) {
    log_on_snapshot_installed(&v->log, ev, v->leader, fx);
    v->transfer.matched = v->log.commit;
    vr_commit(v, 0, fx);
    proceed(v, true, fx);
}
