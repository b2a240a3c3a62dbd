/* Broadcast (DSN'11, phase 3), the leader's side: it proposes, counts acknowledgements and commits. It gives up when
 * no quorum answers. */
#include "targets/protocols/zab/zab_internal.h"

/* A prospective leader may go this many election timeouts without progress (initLimit in ZooKeeper). It gets one more
 * for each failure, in case all disks are slow. */
enum { INIT_TIMEOUTS_MIN = 3, INIT_TIMEOUTS_MAX = 7 };

void zab_broadcast_send(struct zab *z, uint8_t to, bool heartbeat, struct effects *fx) {
    struct learner *l = &z->learners[to];
    if (l->stage < STAGE_RECEIVING || (fx->more_events && !heartbeat)) return;
    struct batch batch = flow_next(&l->flow, &z->lead.members[to], &z->log, &z->c, MESSAGE_FRAME_BYTES, fx);
    if (batch.count == 0 && !heartbeat) return;
    struct zab_message m = {.kind = ZAB_PING, .round = z->lead.round};
    if (batch.count) m.kind = l->stage == STAGE_SYNCHRONIZED ? ZAB_PROPOSAL : ZAB_DIFF;
    if (learner_streams(l)) { /* otherwise its log may differ, and no index means anything to it */
        m.batch = batch;
        m.commit = z->log.commit;
        m.established = z->phase == PHASE_BROADCAST;
    }
    zab_send(z, to, &m, 0, fx);
}

void zab_broadcast_new_round(struct zab *z, struct effects *fx) {
    leadership_next_round(&z->lead, &z->c, z->now);
    EACH_PLACE(to, other_places(&z->c)) zab_broadcast_send(z, (uint8_t)to, true, fx);
}

/* Step l.3.1. */
void zab_broadcast_on_propose(struct zab *z, uint64_t token, struct bytes command, struct effects *fx) {
    uint8_t leader = zab_serving_leader(z);
    if (leader != z->c.self) {
        effect_respond(token, STATUS_NOT_LEADER, leader, fx);
    } else if (z->lead.transfer_to != NODE_NONE || !log_has_room(&z->log, &z->c, command.size) ||
               !log_write(&z->log, z->epochs.current, ENTRY_COMMAND, token, command, fx)) {
        effect_respond(token, STATUS_BUSY, leader, fx);
    } else {
        EACH_PLACE(to, other_places(&z->c)) zab_broadcast_send(z, (uint8_t)to, false, fx);
    }
}

/* Steps l.2.2 and l.3.2. Only replicas whose current epoch is durably this one count. A quorum of them establishes the
 * leader and commits the initial history; unlike Raft, Zab needs no entry of the new epoch for that. */
void zab_broadcast_advance_commit(struct zab *z, struct effects *fx) {
    uint64_t ends[NODES_MAX]; /* the index after the last that is acknowledged; 0 for a replica that does not count */
    for (uint8_t i = 0; i < z->c.nodes; i++)
        ends[i] = z->learners[i].stage == STAGE_SYNCHRONIZED ? z->lead.members[i].match + 1 : 0;
    if (z->durable_written >= z->epochs_written) ends[z->c.self] = z->log.durable_index + 1;
    uint64_t end = quorum_reaches(ends, z->c.nodes, zab_quorum(z));
    if (end == 0 || (z->phase == PHASE_BROADCAST && end - 1 <= z->log.commit)) return;
    if (z->phase != PHASE_BROADCAST) {
        sometimes(fx, true, "a leader was elected");
        sometimes(fx, z->log.last > z->log.commit, "a new leader had uncommitted entries");
        zab_enter(z, PHASE_BROADCAST);
    }
    struct zab_message m = {.kind = ZAB_COMMIT, .established = true, .commit = end - 1};
    EACH_PLACE(to, other_places(&z->c)) {
        if (learner_streams(&z->learners[to])) zab_send(z, (uint8_t)to, &m, 0, fx);
    }
    zab_commit(z, m.commit, fx);
}

void zab_broadcast_on_ack(struct zab *z, uint8_t from, const struct zab_message *m, struct effects *fx) {
    struct flow *flow = &z->learners[from].flow;
    struct member *member = &z->lead.members[from];
    uint64_t match = member->match;
    if (leadership_on_answer(&z->lead, &z->c, zab_quorum(z), from, m->round, z->now)) zab_reads_serve(z, fx);
    if (m->gap) {
        if (flow_on_refusal(flow, member, &z->log, m->answered, m->zxid.index, m->zxid.epoch))
            zab_broadcast_send(z, from, true, fx);
    } else if (flow_on_match(flow, member, &z->log, m->zxid.index)) {
        if (member->match > match) z->contact_ns = z->now;
        if (member->match > z->log.commit) zab_broadcast_advance_commit(z, fx);
        zab_broadcast_send(z, from, false, fx);
    }
}

void zab_broadcast_end_turn(void *state, struct effects *fx) {
    struct zab *z = state;
    if (z->phase == PHASE_BROADCAST) zab_reads_serve(z, fx);
    if (z->state != ZAB_LEADING) return;
    EACH_PLACE(to, other_places(&z->c)) zab_broadcast_send(z, (uint8_t)to, false, fx);
}

static bool has_failed(struct zab *z) {
    if (z->phase == PHASE_BROADCAST) return !leadership_is_heard(&z->lead, &z->c, zab_quorum(z), z->now);
    uint64_t timeouts = INIT_TIMEOUTS_MIN + z->failures;
    if (timeouts > INIT_TIMEOUTS_MAX) timeouts = INIT_TIMEOUTS_MAX;
    return z->now - z->contact_ns > timeouts * z->c.election_timeout_ns;
}

void zab_broadcast_on_tick(struct zab *z, struct effects *fx) {
    if (has_failed(z)) {
        sometimes(fx, z->phase != PHASE_BROADCAST, "a prospective leader gave up");
        z->failures++;
        zab_election_begin(z, fx);
        return;
    }
    if (z->phase != PHASE_BROADCAST) zab_election_notify_all(z, true, fx);
    if (z->phase < PHASE_SYNCHRONIZATION) return;
    EACH_PLACE(to, other_places(&z->c)) zab_synchronization_on_tick(z, (uint8_t)to, fx);
    zab_broadcast_new_round(z, fx);
}
