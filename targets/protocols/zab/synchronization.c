/* Synchronization (DSN'11, phase 2), the leader's side. As in ZooKeeper, a follower gets only what it lacks of the
 * leader's history: the difference, first a truncation, or a snapshot. NEWLEADER follows. */
#include "targets/protocols/zab/zab_internal.h"

static void send_new_leader(struct zab *z, uint8_t to, struct effects *fx) {
    zab_send(z, to, &(struct zab_message){.kind = ZAB_NEWLEADER, .zxid.index = z->initial_last}, 0, fx);
}

static void send_chunk(struct zab *z, uint8_t to, struct effects *fx) {
    struct sender *s = &z->lead.members[to].snapshot;
    struct zab_message m = {.kind = ZAB_SNAP, .zxid = {fx->snapshot_term, fx->snapshot_index}};
    m.data = chunk_next(s, fx, z->c.limits.message_bytes_max - MESSAGE_FRAME_BYTES, &m.last);
    m.offset = s->offset;
    zab_send(z, to, &m, 0, fx);
}

/* Chooses by the end of the follower's history. A truncation is answered by a new report. */
static void synchronize(struct zab *z, uint8_t to, struct effects *fx) {
    struct learner *l = &z->learners[to];
    struct zxid last = l->reported.last;
    uint64_t common = log_meeting_point(&z->log, last.index, last.epoch);
    if (zab_log_has(z, last)) {
        if (l->stage == STAGE_REPORTED) l->stage = STAGE_RECEIVING;
        z->diffs++;
        z->contact_ns = z->now;
        sometimes(fx, last.index < z->log.last, "a leader sent a DIFF");
        flow_on_match(&l->flow, &z->lead.members[to], &z->log, last.index);
        zab_broadcast_send(z, to, true, fx);
        send_new_leader(z, to, fx);
    } else if (common >= log_reach(&z->log)) {
        struct zab_message m = {.kind = ZAB_TRUNC, .zxid = {log_term(&z->log, common), common}, .history = l->reported};
        zab_send(z, to, &m, 0, fx);
    } else if (l->stage == STAGE_REPORTED) {
        l->stage = STAGE_RECEIVING;
        zab_broadcast_send(z, to, true, fx); /* its flow begins before the log, and so turns to the snapshot */
        send_chunk(z, to, fx);
    }
}

/* Step l.2.1: the leader's own history is the initial history of the epoch. */
void zab_synchronization_begin(struct zab *z, struct effects *fx) {
    sometimes(fx, true, "a quorum had promised an epoch");
    z->initial_last = z->log.last;
    zab_write_epochs(z, (struct zab_epochs){z->epochs.accepted, z->epochs.accepted, z->c.self}, fx);
    zab_enter(z, PHASE_SYNCHRONIZATION);
    EACH_PLACE(to, other_places(&z->c)) {
        if (z->learners[to].stage == STAGE_REPORTED) synchronize(z, (uint8_t)to, fx);
    }
}

/* A follower that returns within the epoch needs nothing special: its answer to the next PING shows what it lacks. */
void zab_synchronization_on_report(struct zab *z, uint8_t from, struct zab_history reported, struct effects *fx) {
    struct learner *l = &z->learners[from];
    if (learner_streams(l)) return;
    sometimes(fx, l->stage == STAGE_ABSENT && z->phase == PHASE_BROADCAST, "a follower joined an established leader");
    if (l->stage == STAGE_ABSENT) l->stage = STAGE_REPORTED;
    l->reported = reported;
    synchronize(z, from, fx);
}

void zab_synchronization_on_tick(struct zab *z, uint8_t to, struct effects *fx) {
    struct learner *l = &z->learners[to];
    if (l->stage == STAGE_REPORTED)
        synchronize(z, to, fx);
    else if (flow_on_heartbeat(&l->flow, &z->lead.members[to]))
        send_chunk(z, to, fx);
    else if (l->stage == STAGE_RECEIVING && learner_streams(l))
        send_new_leader(z, to, fx);
}

void zab_synchronization_on_chunk_ack(struct zab *z, uint8_t from, const struct zab_message *m, struct effects *fx) {
    struct sender *s = &z->lead.members[from].snapshot;
    if (!s->wanted || !chunk_answered(s, fx, m->zxid.index, m->answered, m->offset)) return;
    z->contact_ns = z->now;
    send_chunk(z, from, fx);
}

/* Step l.2.2 is in zab_broadcast_advance_commit. */
void zab_synchronization_on_ack(struct zab *z, uint8_t from, struct effects *fx) {
    struct learner *l = &z->learners[from];
    if (l->stage == STAGE_SYNCHRONIZED) return;
    l->stage = STAGE_SYNCHRONIZED;
    z->lead.members[from].contact_ns = z->now;
    flow_on_match(&l->flow, &z->lead.members[from], &z->log, z->initial_last);
    if (z->phase == PHASE_BROADCAST) zab_broadcast_send(z, from, true, fx); /* tells it that it may serve */
    zab_broadcast_advance_commit(z, fx);
}
