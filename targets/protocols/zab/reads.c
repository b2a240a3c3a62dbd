/* Any replica serves reads, once it is in the broadcast phase (Hunt et al., ATC'10, section 4.4).
 *
 * By default a read first syncs: the replica gets the leader's commit index, and applies up to it. Unlike ZooKeeper's,
 * this leader answers only when a quorum has confirmed that it still leads, so the read is linearizable. A follower has
 * one sync under way, which serves all reads that arrived before it.
 *
 * A local read waits only until the replica has applied what the client has seen. */
#include "targets/protocols/zab/zab_internal.h"

static void send_sync(struct zab *z, struct effects *fx) {
    zab_send(z, z->leader, &(struct zab_message){.kind = ZAB_SYNC, .round = z->lead.round}, 0, fx);
}

/* Returns the highest round that a sync still waits for. */
static uint64_t answer_syncs(struct zab *z, struct effects *fx) {
    uint64_t highest = 0;
    EACH_PLACE(to, other_places(&z->c)) {
        struct learner *l = &z->learners[to];
        if (l->sync_round > z->lead.round_confirmed) {
            if (l->sync_round > highest) highest = l->sync_round;
        } else if (l->sync_round) {
            l->sync_round = 0;
            struct zab_message m = {.kind = ZAB_SYNCED, .round = l->sync, .commit = z->log.commit};
            zab_send(z, (uint8_t)to, &m, 0, fx);
        }
    }
    return highest;
}

void zab_reads_serve(struct zab *z, struct effects *fx) {
    uint32_t waiting = z->lead.reads.count;
    bool needs_round = waiting && leadership_serve_reads(&z->lead, z->log.applied, fx);
    if (z->lead.reads.count < waiting) z->reads_moved_ns = z->now;
    if (z->state == ZAB_LEADING) {
        needs_round |= answer_syncs(z, fx) > z->lead.round && z->lead.round_confirmed == z->lead.round;
        if (needs_round && !fx->more_events) zab_broadcast_new_round(z, fx);
    } else if (needs_round) {
        z->lead.round++;
        send_sync(z, fx);
    }
}

void zab_reads_on_request(struct zab *z, uint64_t token, uint64_t seen_index, struct effects *fx) {
    if (z->phase != PHASE_BROADCAST) {
        effect_respond(token, STATUS_NOT_LEADER, NODE_NONE, fx);
    } else if (read_queue_is_full(&z->lead.reads)) {
        effect_respond(token, STATUS_BUSY, z->leader, fx);
    } else {
        bool local = z->c.reads == READ_LOCAL;
        sometimes(fx, seen_index > z->log.applied, "a client had seen more than the node that it read from");
        if (PLANTED_BUG(z, ignores_seen_index)) seen_index = 0;
        if (z->lead.reads.count == 0) z->reads_moved_ns = z->now;
        leadership_add_read(&z->lead, token, local ? seen_index : z->log.commit, local || z->c.nodes == 1);
        zab_reads_serve(z, fx);
    }
}

/* The request shows that its sender was still in this epoch after the reads began. With the leader, that may already
 * be a quorum. */
void zab_reads_on_sync(struct zab *z, uint8_t from, uint64_t sync, struct effects *fx) {
    struct learner *l = &z->learners[from];
    if (z->phase != PHASE_BROADCAST || (l->sync_round && l->sync == sync)) return;
    if (zab_quorum(z) <= 2 || PLANTED_BUG(z, syncs_without_quorum)) {
        zab_send(z, from, &(struct zab_message){.kind = ZAB_SYNCED, .round = sync, .commit = z->log.commit}, 0, fx);
        return;
    }
    l->sync = sync;
    l->sync_round = z->lead.round + 1;
    zab_reads_serve(z, fx);
}

void zab_reads_on_synced(struct zab *z, const struct zab_message *m, struct effects *fx) {
    struct leadership *l = &z->lead;
    if (m->round != l->round || l->round_confirmed == l->round) return;
    sometimes(fx, m->commit > z->log.last, "a read waited for its follower to catch up");
    l->round_confirmed = l->round;
    for (uint32_t i = 0; i < l->reads.count; i++)
        if (l->reads.items[i].round == l->round) l->reads.items[i].index = m->commit;
}

/* A follower that is far behind, or that the leader does not hear, sends its readers to the leader. */
void zab_reads_on_tick(struct zab *z, struct effects *fx) {
    struct read_queue *q = &z->lead.reads;
    if (z->lead.round_confirmed != z->lead.round) send_sync(z, fx);
    if (z->now - z->reads_moved_ns <= ROUND_TRIP_TIMEOUTS * z->c.election_timeout_ns) return;
    for (uint32_t i = 0; i < q->count; i++) effect_respond(q->items[i].token, STATUS_NOT_LEADER, z->leader, fx);
    q->count = 0;
}
