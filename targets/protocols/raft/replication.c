/* Both sides of AppendEntries (ATC'14 Figure 2) and InstallSnapshot (Figure 13). The leader appends to its followers in
 * a pipeline (5.3, thesis 10.2), repairs logs that differ, advances the commit index (5.4.2), and steps down when no
 * quorum answers (thesis 6.2). Its heartbeats also serve reads, by ReadIndex or under a lease (thesis 6.4). */
#include "targets/protocols/raft/raft_internal.h"

/* Sends entries from the peer's `next` on. With `heartbeat`, sends an empty append if no entries may be sent. */
static void replication_send(struct raft *r, uint8_t to, bool heartbeat, struct effects *fx) {
    if (fx->more_events && !heartbeat) return;
    struct batch batch = flow_next(&r->flows[to], &r->lead.members[to], &r->log, &r->c, MESSAGE_FRAME_BYTES, fx);
    if (batch.count == 0 && !heartbeat) return;
    struct raft_message m = {.kind = RAFT_APPEND_REQUEST,
                             .term = r->term,
                             .index = batch.prev_index,
                             .log_term = batch.prev_term,
                             .commit = r->log.commit,
                             .round = r->lead.round,
                             .entries = batch.count,
                             .data = batch.data};
    raft_send(r, to, &m, 0, fx);
}

/* A newer snapshot restarts the transfer. */
static void snapshot_send_chunk(struct raft *r, uint8_t to, struct effects *fx) {
    struct sender *s = &r->lead.members[to].snapshot;
    if (fx->snapshot_index == 0 || PLANTED_BUG(r, never_sends_snapshots)) return;
    struct raft_message m = {.kind = RAFT_SNAPSHOT_REQUEST, .term = r->term, .log_term = fx->snapshot_term};
    m.data = chunk_next(s, fx, r->c.limits.message_bytes_max - MESSAGE_FRAME_BYTES, &m.last);
    m.index = s->index;
    m.offset = s->offset;
    raft_send(r, to, &m, 0, fx);
}

void replication_send_all(struct raft *r, bool heartbeat, struct effects *fx) {
    EACH_PLACE(to, r->lead.peers) replication_send(r, (uint8_t)to, heartbeat, fx);
}

void replication_add_peers(struct raft *r, uint32_t places) {
    EACH_PLACE(place, places) r->flows[place] = (struct flow){.next = r->log.last + 1};
}

static void reads_on_round(struct raft *r, struct effects *fx);

/* Sends a heartbeat to everyone. */
static void replication_new_round(struct raft *r, struct effects *fx) {
    leadership_next_round(&r->lead, &r->c, r->now);
    replication_send_all(r, true, fx);
    if (r->lead.alone) reads_on_round(r, fx);
}

void replication_start(struct raft *r, struct effects *fx) {
    assert(r->role == ROLE_LEADER && r->leader == r->c.self);
    leadership_begin(&r->lead, r->now);
    membership_begin_leading(r);
    /* Append a no-op, so that the entries of earlier terms can commit (5.4.2; thesis 6.4, step 1). If even that does
     * not fit, step down. */
    if (!raft_append(r, r->term, ENTRY_NOOP, 0, bytes_of(nullptr, 0), fx)) {
        raft_become_follower(r, r->term, NODE_NONE, fx);
        return;
    }
    r->term_start_index = r->log.last;
    effect_timer(TIMER_HEARTBEAT, r->c.heartbeat_ns, fx);
    replication_new_round(r, fx);
}

void replication_on_timer(struct raft *r, struct effects *fx) {
    if (!leadership_is_heard(&r->lead, &r->c, QUORUM_OF_MEMBERS, r->now) &&
        !PLANTED_BUG(r, lacks_pre_vote_and_check_quorum)) {
        raft_become_follower(r, r->term, NODE_NONE, fx);
        return;
    }
    EACH_PLACE(to, r->lead.peers) {
        struct member *member = &r->lead.members[to];
        bool due = flow_on_heartbeat(&r->flows[to], member); /* see struct backoff */
        if (due || (PLANTED_BUG(r, repeats_chunks) && member->snapshot.wanted)) snapshot_send_chunk(r, (uint8_t)to, fx);
    }
    effect_timer(TIMER_HEARTBEAT, r->c.heartbeat_ns, fx);
    replication_new_round(r, fx);
}

/* Commits up to the highest index that a quorum has on disk, if that entry is of this term. The leader sends entries
 * while it writes them, so it counts itself only up to its durable index.
 *
 * A quorum is not enough for an entry of an earlier term. For example, the leader of term 4 copies an entry of term 2
 * to a majority, and crashes. Another node has an entry of term 3 at that index. Its log counts as later, so it can win
 * and overwrite the entry. Once the majority also has an entry of term 4, that node cannot win. */
void replication_advance_commit(struct raft *r, struct effects *fx) {
    uint64_t index =
        leadership_reached(&r->lead, &r->c, offsetof(struct member, match), r->log.durable_index, QUORUM_OF_MEMBERS);
    if (index == r->log.commit || (index < r->log.commit && !PLANTED_BUG(r, lets_match_fall))) return;
    uint64_t term = log_term(&r->log, PLANTED_BUG(r, stops_at_old_entry) ? r->log.commit + 1 : index);
    sometimes(fx, term < r->term, "a majority held an uncommitted entry of an earlier term");
    if (term != r->term && !PLANTED_BUG(r, commits_old_term)) return; /* 5.4.2, Figure 8 */
    r->log.commit = index;
    raft_apply(r, fx);
    reads_on_round(r, fx);
}

static void on_contact(struct raft *r, uint8_t from, uint64_t round, struct effects *fx) {
    if (!leadership_on_answer(&r->lead, &r->c, QUORUM_OF_MEMBERS, from, round, r->now)) return;
    if (PLANTED_BUG(r, lease_after_transfer) && r->lead.transfer_to == NODE_NONE) r->lead.lease_forbidden = false;
    uint64_t sent_ns = leadership_confirmed_sent_ns(&r->lead);
    leadership_extend_lease(&r->lead, &r->c, PLANTED_BUG(r, lease_from_answer) ? r->now : sent_ns);
    reads_on_round(r, fx);
}

static void on_matched(struct raft *r, uint8_t from, uint64_t index, struct effects *fx) {
    struct member *member = &r->lead.members[from];
    if (PLANTED_BUG(r, lets_match_fall) && index < member->match) member->match = index;
    if (!flow_on_match(&r->flows[from], member, &r->log, index)) return;
    if (member->match > r->log.commit) replication_advance_commit(r, fx);
    if (r->flows[from].next <= r->log.last) replication_send(r, from, false, fx);
    transfer_progress(r, fx);
}

void replication_on_append_reply(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx) {
    if (r->role != ROLE_LEADER) return;
    sometimes(fx, m->term < r->term, "a leader got an answer from an earlier term");
    if (m->term != r->term && !PLANTED_BUG(r, counts_old_replies)) return;

    /* Rounds begin again in each term. The refusal of an earlier term has the follower's term, and may answer a request
     * from an earlier time that this replica led. */
    bool confirms = raft_reply_accepts_term(m) || PLANTED_BUG(r, refusal_confirms_round);
    on_contact(r, from, confirms ? m->round : 0, fx);

    if (m->success)
        on_matched(r, from, m->index, fx);
    else if (flow_on_refusal(&r->flows[from], &r->lead.members[from], &r->log, m->rejected, m->index, m->log_term))
        replication_send(r, from, true, fx);
}

/* A read must see all that was committed before it arrived. So it waits until the present commit index is applied, and
 * until a quorum has answered a round that began after its arrival. An earlier round would not do, because another
 * leader may have committed since. A lease takes the place of the round.
 *
 * A new leader serves no reads until an entry of its own term is committed, because until then it does not know how
 * much of the log is committed. */
void reads_on_request(struct raft *r, uint64_t token, struct effects *fx) {
    if (!leadership_takes_read(&r->lead, &r->c, r->leader, r->log.applied, token, fx)) return;
    bool current =
        log_term(&r->log, r->log.commit) == r->term || PLANTED_BUG(r, reads_before_own_commit); /* 6.4, step 1 */
    uint64_t index = current || r->log.commit >= r->term_start_index ? r->log.commit : r->term_start_index;
    bool leased = r->c.reads == READ_LEASE && r->now < r->lead.lease_until_ns && !r->lead.lease_forbidden;
    bool certain = leased || PLANTED_BUG(r, reads_without_round); /* 6.4, step 3 */
    sometimes(fx, !current, "a read arrived before the new leader's first commit");
    if (PLANTED_BUG(r, reads_by_earlier_round) && !certain && r->lead.round_confirmed < r->lead.round)
        read_queue_add(&r->lead.reads, token, index, r->lead.round_confirmed + 1);
    else if (leadership_add_read(&r->lead, token, index, certain) && !fx->more_events)
        replication_new_round(r, fx);
    if (certain) reads_on_round(r, fx); /* any other read waits for a round */
}

/* Call when a round was confirmed, or more is applied. */
static void reads_on_round(struct raft *r, struct effects *fx) {
    if (leadership_serve_reads(&r->lead, r->log.applied, fx)) replication_new_round(r, fx);
}

void replication_end_turn(void *state, struct effects *fx) {
    struct raft *r = state;
    if (r->role != ROLE_LEADER) return;
    reads_on_round(r, fx);
    replication_send_all(r, false, fx);
}

/* Accepts the sender as leader, and its term. Returns false if the term is older, or this replica leads it. */
static bool follower_accept_leader(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx) {
    sometimes(fx, m->term < r->term, "a message of a deposed leader arrived");
    if (m->term < r->term && !(PLANTED_BUG(r, obeys_old_leader) && r->leader == NODE_NONE)) return false;
    if (m->term == r->term && r->role == ROLE_LEADER) {
        effect_add(fx, EFFECT_FATAL)->reason = "two leaders in one term";
        return false;
    }
    if (m->term > r->term || r->role != ROLE_FOLLOWER || r->leader != from)
        raft_become_follower(r, m->term, from, fx);
    else
        election_reset_timer(r, fx);
    r->contact_ns = r->now;
    r->leader_incarnation = r->sender_incarnation;
    if (PLANTED_BUG(r, clears_vote_for_leader) && r->vote != NODE_NONE) raft_write_meta(r, r->term, NODE_NONE, fx);
    return true;
}

static void reject(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx) {
    struct raft_message reply = {.kind = RAFT_APPEND_REPLY, .term = r->term, .rejected = m->index};
    /* Rounds begin again in each term, so one of another term means nothing. */
    if (m->term == r->term || PLANTED_BUG(r, refusal_confirms_round)) reply.round = m->round;
    if (m->term == r->term) { /* the hint: where our log may meet the leader's (5.3, the last paragraphs) */
        reply.index = log_meeting_point(&r->log, m->index, m->log_term);
        reply.log_term = log_term(&r->log, reply.index);
    }
    raft_send(r, from, &reply, 0, fx);
}

static bool truncate_log(struct raft *r, uint64_t index, struct effects *fx) {
    assert(r->role == ROLE_FOLLOWER); /* a leader only appends */
    if (!log_truncate(&r->log, index, r->leader, fx)) return false;
    sometimes(fx, true, "a follower truncated its log");
    sometimes_in_change(fx, r->latest.index >= index, "a follower took back a configuration");
    if (r->latest.index >= index) membership_search_log(r);
    return true;
}

/* Returns the last index that now matches the leader's log. */
static uint64_t append_new(struct raft *r, const struct batch *batch, struct effects *fx) {
    uint64_t first_new = r->log.last + 1, matched = batch_write(batch, &r->log, fx);
    for (uint64_t i = first_new; i <= r->log.last; i++)
        if (log_item(&r->log, i)->kind == ENTRY_CONFIGURATION) membership_on_append(r, i);
    return matched;
}

/* A request may come late or twice, so it says nothing about the entries after its last one. For example, the log ends
 * at 9, and a request with the matching entries 5 and 6 arrives. The follower keeps 7 to 9, because it may have
 * acknowledged them. But it commits at most up to 6, because 7 to 9 may also be left over from another leader. */
void follower_on_append(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx) {
    if (!follower_accept_leader(r, from, m, fx)) {
        if (m->term < r->term) reject(r, from, m, fx);
        return;
    }
    if (r->log.installing) { /* answers without appending, so a slow disk here does not depose the leader */
        uint64_t held = r->log.commit < r->log.durable_index ? r->log.commit : r->log.durable_index;
        struct raft_message busy = {
            .kind = RAFT_APPEND_REPLY, .success = true, .term = r->term, .round = m->round, .index = held};
        raft_send(r, from, &busy, 0, fx);
        return;
    }
    struct batch batch = raft_batch(m);
    if (!batch_follows(&batch, &r->log)) {
        reject(r, from, m, fx);
        return;
    }
    uint64_t cut = batch_conflict(&batch, &r->log); /* Figure 2, AppendEntries rule 3 */
    if (PLANTED_BUG(r, truncates_always) && m->index < r->log.last) cut = m->index + 1;
    if (PLANTED_BUG(r, truncates_after_purged) && m->index < r->log.base_index && r->log.base_index < r->log.last)
        cut = r->log.first;
    uint64_t durable = r->log.durable_index;
    if (cut && !truncate_log(r, cut, fx)) return;
    uint64_t matched = append_new(r, &batch, fx);
    if (PLANTED_BUG(r, keeps_durable_index)) r->log.durable_index = durable < r->log.last ? durable : r->log.last;
    uint64_t commit = PLANTED_BUG(r, commits_past_match) ? r->log.last : matched; /* rule 5 */
    if (commit > m->commit) commit = m->commit;
    if (commit > r->log.commit) {
        r->log.commit = commit;
        raft_apply(r, fx);
    }
    /* Figure 2: entries are persistent before the answer. A heartbeat answers at once for what is on disk already. */
    bool heartbeat = m->entries == 0;
    struct raft_message reply = {.kind = RAFT_APPEND_REPLY, .success = true, .term = r->term, .round = m->round};
    reply.index = heartbeat && matched > r->log.durable_index ? r->log.durable_index : matched;
    raft_send(r, from, &reply, log_barrier(&r->log, reply.index), fx);
}

void snapshot_on_reply(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx) {
    if (r->role != ROLE_LEADER || m->term != r->term) return;
    struct member *member = &r->lead.members[from];
    member->contact_ns = r->now;
    if (r->flows[from].state != FLOW_SNAPSHOT || m->index > r->log.last) return;
    if (m->success) {
        flow_on_installed(&r->flows[from], member, m->index);
        replication_send(r, from, true, fx);
        replication_advance_commit(r, fx);
        return;
    }
    if (chunk_answered(&member->snapshot, fx, m->index, m->rejected, m->offset)) snapshot_send_chunk(r, from, fx);
}

static void answer_snapshot(struct raft *r, uint8_t to, uint64_t index, bool whole, uint64_t chunk_offset,
                            struct effects *fx) {
    struct raft_message reply = {.kind = RAFT_SNAPSHOT_REPLY,
                                 .term = r->term,
                                 .success = whole,
                                 .index = index,
                                 .offset = r->log.receiver.offset,
                                 .rejected = chunk_offset};
    raft_send(r, to, &reply, 0, fx);
}

void snapshot_on_chunk(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx) {
    if (!follower_accept_leader(r, from, m, fx)) {
        if (m->term < r->term) answer_snapshot(r, from, 0, false, m->offset, fx);
        return;
    }
    if (r->log.installing) return;
    if (m->index <= r->log.commit &&
        !PLANTED_BUG(r, takes_older_snapshot)) { /* it must not replace what is committed */
        uint64_t held = m->index <= r->log.durable_index ? m->index : r->log.snapshot_index;
        answer_snapshot(r, from, held, true, m->offset, fx);
        return;
    }
    if (log_receive_chunk(&r->log, from, &(struct chunk){m->index, m->log_term, m->offset, m->data, m->last}, fx))
        answer_snapshot(r, from, m->index, false, m->offset, fx);
}

void snapshot_on_installed(struct raft *r, const struct event *ev, struct effects *fx) {
    bool uncommitted = r->latest.index > r->log.commit;
    bool retained = log_on_snapshot_installed(&r->log, ev, r->leader, fx); /* Figure 13, step 6 */
    sometimes_in_change(fx, uncommitted && !retained, "a snapshot replaced a log with an uncommitted configuration");
    membership_load_header(r, ev->snapshot.header, fx);
    if (!(uncommitted && PLANTED_BUG(r, keeps_stale_configuration))) membership_search_log(r);
    if (r->role == ROLE_FOLLOWER && r->leader == r->log.installing_from)
        answer_snapshot(r, r->leader, ev->snapshot.index, true, 0, fx);
    raft_apply(r, fx);
}
