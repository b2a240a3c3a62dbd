/* Normal operation (4.1) with batches (6.2), and reads at the primary (6.3). The primary sends each entry once, to all
 * backups. A backup that misses one fetches it by state transfer. */
#include "targets/protocols/vr/vr_internal.h"

static uint32_t quorum(const struct vr *v) {
    return majority_of(v->c.nodes);
}

static void send_batch(struct vr *v, uint8_t kind, struct batch batch, struct effects *fx) {
    struct vr_message m = {.kind = kind, .batch = batch, .commit = v->log.commit, .round = v->lead.round};
    vr_send(v, other_places(&v->c), &m, 0, fx);
}

/* Sends the next entries, unless too many PREPAREs are uncommitted. Entries that wait meanwhile share a message. */
static void prepare(struct vr *v, uint8_t kind, struct effects *fx) {
    for (; v->inflight_count && v->inflight[v->inflight_first] <= v->log.commit; v->inflight_count--)
        v->inflight_first = (v->inflight_first + 1) % INFLIGHT_MAX;
    if (v->prepared == v->log.last || v->inflight_count == v->c.limits.inflight_max) return;
    struct batch batch = batch_pack(&v->log, v->prepared, &v->c, vr_frame_bytes(v), fx);
    send_batch(v, kind, batch, fx);
    v->prepared += batch.count;
    v->inflight[(v->inflight_first + v->inflight_count++) % INFLIGHT_MAX] = v->prepared;
}

static void new_round(struct vr *v, struct effects *fx) {
    leadership_next_round(&v->lead, &v->c, v->now);
    send_batch(v, VR_COMMIT, (struct batch){.prev_index = v->prepared, .prev_term = log_term(&v->log, v->prepared)},
               fx);
}

static void serve_reads(struct vr *v, struct effects *fx) {
    if (leadership_serve_reads(&v->lead, v->log.applied, fx)) new_round(v, fx);
}

/* The no-op records in each log that its replica was normal in this view. It reaches a disk only after the entries
 * before it, so a crash cannot leave a log that claims the view but lacks its entries.
 *
 * The view of a log's last entry is therefore the paper's *last normal view*, and a log can be copied in pieces, with a
 * crash at any point. */
void vr_normal_start(struct vr *v, struct effects *fx) {
    v->prepared = v->log.last;
    if (!log_write(&v->log, v->view, ENTRY_NOOP, 0, bytes_of(nullptr, 0), fx)) {
        vr_view_change_suspect(v, NODE_NONE, fx);
        return;
    }
    sometimes(fx, true, "a view started");
    sometimes(fx, v->prepared > v->log.commit, "a new primary had uncommitted entries");
    v->status = VR_NORMAL;
    v->view_start = v->log.last;
    v->inflight_count = 0;
    v->views_started++;
    vr_transfer_from(v, NODE_NONE);
    leadership_begin(&v->lead, v->now);
    vr_set_role(v, ROLE_LEADER, fx);
    prepare(v, VR_START_VIEW, fx);
    effect_timer(TIMER_TICK, v->c.heartbeat_ns, fx);
    vr_normal_advance_commit(v, fx);
}

void vr_normal_on_propose(struct vr *v, uint64_t token, struct bytes command, struct effects *fx) {
    if (v->role != ROLE_LEADER)
        effect_respond(token, STATUS_NOT_LEADER, v->leader, fx);
    else if (v->lead.transfer_to != NODE_NONE || !log_has_room(&v->log, &v->c, command.size) ||
             !log_write(&v->log, v->view, ENTRY_COMMAND, token, command, fx))
        effect_respond(token, STATUS_BUSY, v->leader, fx);
    else if (v->c.nodes == 1)
        vr_normal_advance_commit(v, fx);
}

void vr_normal_on_read(struct vr *v, uint64_t token, struct effects *fx) {
    if (!leadership_takes_read(&v->lead, &v->c, v->leader, v->log.applied, token, fx)) return;
    sometimes(fx, v->log.commit < v->view_start, "a read arrived before the new primary's first commit");
    uint64_t op = v->log.commit > v->view_start ? v->log.commit : v->view_start;
    bool leased = v->c.reads == READ_LEASE && v->now < v->lead.lease_until_ns;
    if (leadership_add_read(&v->lead, token, op, leased) && !fx->more_events) new_round(v, fx);
    serve_reads(v, fx);
}

void vr_normal_on_tick(struct vr *v, struct effects *fx) {
    if (!leadership_is_heard(&v->lead, &v->c, quorum(v), v->now)) {
        vr_view_change_suspect(v, NODE_NONE, fx);
        return;
    }
    effect_timer(TIMER_TICK, v->c.heartbeat_ns, fx);
    new_round(v, fx);
}

/* Entries of earlier views commit with the no-op: only a backup that holds it has been normal in this view. */
void vr_normal_advance_commit(struct vr *v, struct effects *fx) {
    uint64_t op = leadership_reached(&v->lead, &v->c, offsetof(struct member, match), v->log.durable_index, quorum(v));
    if (op <= v->log.commit || op < v->view_start) return;
    if (v->prepared < op) v->prepared = op; /* the backups have fetched these entries */
    vr_commit(v, op, fx);
    serve_reads(v, fx);
}

void vr_normal_continue(struct vr *v, struct effects *fx) {
    if (!fx->more_events) prepare(v, VR_PREPARE, fx);
    if (!leadership_hands_over(&v->lead, v->log.last)) return;
    sometimes(fx, true, "a primary handed over");
    vr_view_change_suspect(v, v->lead.transfer_to, fx);
}

void vr_normal_end_turn(void *state, struct effects *fx) {
    struct vr *v = state;
    if (v->role != ROLE_LEADER) return;
    serve_reads(v, fx);
    if (v->c.nodes == 1) serve_reads(v, fx); /* a lone primary has confirmed the new round by beginning it */
    prepare(v, VR_PREPARE, fx);
}

void vr_normal_on_prepare_ok(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx) {
    if (v->role != ROLE_LEADER || m->view < v->view || m->op > v->log.last) return;
    if (m->view > v->view) {
        vr_view_change_suspect(v, NODE_NONE, fx);
        return;
    }
    if (leadership_on_answer(&v->lead, &v->c, quorum(v), from, m->round, v->now)) {
        leadership_extend_lease(&v->lead, &v->c, leadership_confirmed_sent_ns(&v->lead));
        serve_reads(v, fx);
    }
    if (m->op <= v->lead.members[from].match) return;
    v->lead.members[from].match = m->op;
    if (m->op > v->log.commit) vr_normal_advance_commit(v, fx);
}

void vr_normal_acknowledge(struct vr *v, uint64_t op, uint64_t round, struct effects *fx) {
    struct vr_message ok = {.kind = VR_PREPARE_OK, .op = op, .round = round};
    vr_send(v, 1u << vr_primary(v), &ok, log_barrier(&v->log, op), fx);
}

/* Any message of a view's primary shows that the view has started. */
static void join_view(struct vr *v, const struct vr_message *m, struct effects *fx) {
    bool missed = m->view > v->view && m->kind != VR_START_VIEW;
    sometimes(fx, missed && v->log.last > v->log.commit, "a replica with uncommitted entries had missed a view change");
    vr_enter(v, m->view, VR_NORMAL, fx);
    if (missed && PLANTED_BUG(v, truncates_for_state_transfer) && v->log.commit < v->log.last && !v->log.installing)
        log_truncate(&v->log, v->log.commit + 1, NODE_NONE, fx);
}

void vr_normal_on_prepare(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx) {
    sometimes(fx, m->view < v->view, "a message of a deposed primary arrived");
    if (m->view < v->view) { /* the view in this answer makes the sender give up */
        vr_send(v, 1u << from, &(struct vr_message){.kind = VR_PREPARE_OK}, 0, fx);
        return;
    }
    if (m->view > v->view || v->status != VR_NORMAL) join_view(v, m, fx);
    vr_view_change_trust(v, fx);
    v->leader = from;
    vr_transfer_from(v, from);
    bool taken = vr_transfer_take(v, m, fx);
    if (!taken) vr_transfer_ask(v, fx);
    /* Only an answer to new entries waits for the disk, so that a slow disk here does not depose the primary. */
    uint64_t op = v->transfer.matched;
    if (!(taken && m->batch.count) && op > v->log.durable_index) op = v->log.durable_index;
    vr_normal_acknowledge(v, op, m->round, fx);
}
