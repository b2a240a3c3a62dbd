/* Both sides of phase 2 (Lamport 2001, sections 2.2 and 3). The leader pipelines accepts for consecutive slots, resends
 * lost ones, advances the commit point, and steps down when no quorum answers. Chosen values are sent like all others,
 * under the current ballot, since every later ballot must carry the same value. An acceptor takes slots as they come,
 * and learns from the leader's commit point what is chosen, as far as it holds the leader's values.
 *
 * Reads need no slot (Chandra et al. 2007, section 5.2): they share a round of heartbeats, or use a lease. */
#include "targets/protocols/multipaxos/multipaxos_internal.h"

/* Returns false if the slot has no value that this leader may send. */
static bool value_to_send(const struct multipaxos *p, uint64_t number, const struct effects *fx,
                          struct multipaxos_entry *e) {
    if (number <= p->slots.base) {
        struct entry applied = backlog_entry(fx->backlog, number);
        *e = (struct multipaxos_entry){.kind = applied.kind, .value = applied.payload};
        return true;
    }
    const struct slot *slot = slots_get(&p->slots, number);
    if (!slot || (number > p->commit && slot->ballot != p->promised)) return false;
    e->value = slots_value(&p->slots, slot->place, &e->kind);
    return true;
}

/* Packs values from `next` on, without a gap; returns how many. */
static uint32_t pack_entries(const struct multipaxos *p, uint64_t next, struct writer *w, const struct effects *fx) {
    uint32_t count = 0;
    for (uint64_t n = next; n <= p->slots.top; n++, count++) {
        struct multipaxos_entry e = {};
        if (!value_to_send(p, n, fx, &e)) break;
        size_t before = w->size;
        multipaxos_entry_write(w, MULTIPAXOS_ACCEPT, &e);
        if (!w->failed) continue;
        w->size = before;
        break;
    }
    return count;
}

/* Followers that are behind get the missing slots from the leader, which proposes them again under its current ballot.
 * This is safe because no other value can be chosen in these slots. If its log no longer has these slots, the leader
 * sends its snapshot in chunks. The follower keeps its own records of later slots. */
void mp_send_accept(struct multipaxos *p, uint8_t to, bool heartbeat, struct effects *fx) {
    if (fx->more_events && !heartbeat) return;
    struct peer *peer = &p->peers[to];
    bool *lags = &p->lead.members[to].snapshot.wanted;
    uint64_t reach = backlog_reach(fx->backlog, p->slots.base);
    if (peer->next <= reach) { /* the value is gone, so send a snapshot */
        *lags = true;
        peer->next = reach + 1;
    }
    bool may_send = !*lags && peer->inflight < p->c.limits.inflight_max;
    uint32_t half = p->c.limits.message_bytes_max;
    struct writer w = {.data = fx->scratch + fx->scratch_size + half, .capacity = half - MESSAGE_FRAME_BYTES};
    uint32_t entries = may_send ? pack_entries(p, peer->next, &w, fx) : 0;
    if (entries == 0 && !heartbeat) return;
    struct multipaxos_message m = {.kind = MULTIPAXOS_ACCEPT,
                                   .ballot = p->promised,
                                   .slot = peer->next,
                                   .commit = p->commit,
                                   .round = p->lead.round,
                                   .entries = entries,
                                   .data = bytes_of(w.data, w.size)};
    mp_send(p, to, &m, 0, fx);
    peer->next += entries;
    peer->inflight += entries > 0;
}

/* Call when a round was confirmed, or more is applied. */
static void mp_reads_on_round(struct multipaxos *p, struct effects *fx) {
    if (leadership_serve_reads(&p->lead, p->applied, fx)) mp_new_round(p, fx);
}

void mp_new_round(struct multipaxos *p, struct effects *fx) {
    leadership_next_round(&p->lead, &p->c, p->now);
    EACH_PLACE(to, p->lead.peers) mp_send_accept(p, (uint8_t)to, true, fx);
    if (p->lead.alone) mp_reads_on_round(p, fx);
}

void mp_reset_peer(struct multipaxos *p, uint8_t place) {
    p->peers[place] = (struct peer){.next = p->commit + 1, .mark_round = UINT64_MAX};
}

/* After a long phase 1, the acceptors have heard nothing for a while. On a narrow link, a full message would reach them
 * only after they have let another candidate begin, whose phase 1 would be even longer. So an empty one goes first. */
static void announce_leader(struct multipaxos *p, struct effects *fx) {
    struct multipaxos_message m = {.kind = MULTIPAXOS_ACCEPT,
                                   .ballot = p->promised,
                                   .slot = p->commit + 1,
                                   .commit = p->commit,
                                   .round = p->lead.round};
    EACH_PLACE(to, p->lead.peers) mp_send(p, (uint8_t)to, &m, 0, fx);
}

void mp_lead(struct multipaxos *p, struct effects *fx) {
    for (uint8_t i = 0; i < p->c.nodes; i++) mp_reset_peer(p, i);
    p->accept_quorum = PLANTED_BUG(p, small_quorum) ? one_too_few(mask_count(p->members.voters)) : QUORUM_OF_MEMBERS;
    p->closed = p->stop || !(members_voting(&p->members) >> p->c.self & 1);
    p->recovered_to = p->found_top;
    p->own_next = p->commit + 1;
    leadership_begin(&p->lead, p->now);
    if (!mp_is_settled(p)) leadership_configure(&p->lead, &p->c, &p->previous, p->now); /* who has left is a guest */
    leadership_configure(&p->lead, &p->c, &p->members, p->now);
    effect_timer(TIMER_HEARTBEAT, p->c.heartbeat_ns, fx);
    bool was_slow = p->now - p->promised_ns > p->c.election_timeout_ns / 2;
    if (was_slow && p->pending_bytes > p->c.limits.message_bytes_max) announce_leader(p, fx);
    mp_new_round(p, fx);
}

void mp_on_heartbeat_timer(struct multipaxos *p, struct effects *fx) {
    if (!leadership_is_heard(&p->lead, &p->c, p->accept_quorum, p->now)) {
        mp_become_follower(p, NODE_NONE, fx);
        return;
    }
    EACH_PLACE(to, p->lead.peers) {
        struct peer *peer = &p->peers[to];
        struct sender *snapshot = &p->lead.members[to].snapshot;
        if (chunk_is_due(snapshot)) mp_send_chunk(p, (uint8_t)to, fx);
        peer->inflight = 0;
        if (peer->mark_round != UINT64_MAX) continue; /* still unanswered; a round trip may exceed a heartbeat */
        peer->mark = peer->next;
        peer->mark_round = p->lead.round + 1;
    }
    effect_timer(TIMER_HEARTBEAT, p->c.heartbeat_ns, fx);
    mp_new_round(p, fx);
    mp_change_progress(p, fx);
}

/* A slot is chosen when a quorum has accepted its value at this ballot (2001, section 2.2). */
static void advance_commit(struct multipaxos *p, struct effects *fx) {
    uint64_t before = p->commit;
    for (;;) {
        const struct slot *slot = slots_get(&p->slots, p->commit + 1);
        if (!slot || slot->ballot != p->promised || !leadership_is_quorum(&p->lead, p->accept_quorum, slot->acks))
            break;
        uint8_t kind;
        p->pending_bytes -= slots_value(&p->slots, slot->place, &kind).size;
        p->commit++;
    }
    if (p->commit == before) return;
    mp_apply(p, fx);
    if (p->commit == p->stop)
        mp_enter_configuration(p, fx);
    else
        mp_reads_on_round(p, fx);
}

static bool is_changing(const struct multipaxos *p) {
    return p->lead.change.token || p->closed || p->members.outgoing;
}

void mp_count_own(struct multipaxos *p, struct effects *fx) {
    for (; p->own_next <= p->slots.top; p->own_next++) {
        struct slot *slot = slots_get(&p->slots, p->own_next);
        if (!slot) continue; /* chosen and compacted */
        if (slot->written > p->durable_written) break;
        slot->acks |= 1u << p->c.self;
    }
    advance_commit(p, fx);
    if (is_changing(p)) mp_change_progress(p, fx);
}

static void on_contact(struct multipaxos *p, uint8_t from, uint64_t round, struct effects *fx) {
    if (!leadership_on_answer(&p->lead, &p->c, p->accept_quorum, from, round, p->now)) return;
    leadership_extend_lease(&p->lead, &p->c, leadership_confirmed_sent_ns(&p->lead));
    mp_reads_on_round(p, fx);
}

static void acknowledge(struct multipaxos *p, uint8_t from, uint64_t first, uint64_t last) {
    if (first <= p->commit) first = p->commit + 1;
    for (uint64_t n = first; n <= last; n++) {
        struct slot *slot = slots_get(&p->slots, n);
        if (slot && slot->ballot == p->promised) slot->acks |= 1u << from;
    }
}

static void note_catch_up(struct multipaxos *p, uint8_t from, uint64_t held, const struct effects *fx) {
    struct sender *s = &p->lead.members[from].snapshot;
    if (held < backlog_reach(fx->backlog, p->slots.base)) return;
    if (s->wanted || held < p->slots.base) s->catching_up = true;
    if (held >= p->slots.snapshot_index && p->peers[from].next > p->applied) s->catching_up = false;
    s->wanted = false;
}

/* The leader counts acceptances for each slot separately. When a follower answers a heartbeat, it says up to which slot
 * it holds all values. If the leader sent values for higher slots before it sent that heartbeat, these values must have
 * been lost, so the leader sends them again. */
void mp_on_accepted(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx) {
    if (!m->success) {
        if (m->ballot > p->promised && p->role != ROLE_FOLLOWER) mp_become_follower(p, NODE_NONE, fx);
        return;
    }
    if (p->role != ROLE_LEADER) return;
    sometimes(fx, m->ballot < p->promised, "a leader got an answer from an earlier ballot");
    if (m->ballot != p->promised && !PLANTED_BUG(p, counts_old_accepts)) return;
    uint64_t top = p->slots.top;
    /* This leader never sent those slots. */
    if (m->held > top || m->index > top || m->slot > top + 1 || m->entries > top + 1 - m->slot) return;
    struct peer *peer = &p->peers[from];
    uint64_t *match = &p->lead.members[from].match;
    on_contact(p, from, m->round, fx);
    if (p->role != ROLE_LEADER) return;
    /* To settle a configuration, an acceptor must hold all slots before, for only then does it know it. */
    if (mp_is_settled(p) && m->entries) acknowledge(p, from, m->slot, m->slot + m->entries - 1);
    acknowledge(p, from, *match + 1, m->index);
    if (m->index > *match) *match = m->index;
    if (m->entries && peer->inflight) peer->inflight--;
    uint64_t held = m->held > m->index ? m->held : m->index;
    note_catch_up(p, from, held, fx);
    if (peer->next <= *match) peer->next = *match + 1;
    if (m->round >= peer->mark_round && m->entries == 0) {
        if (held + 1 < peer->mark) peer->next = held + 1; /* what was sent was lost */
        peer->mark_round = UINT64_MAX;
    }
    advance_commit(p, fx);
    if (is_changing(p)) mp_change_progress(p, fx);
    if (p->role != ROLE_LEADER) return;
    if (peer->next <= p->slots.top) mp_send_accept(p, from, false, fx);
    mp_transfer_progress(p, fx);
}

void mp_on_read(struct multipaxos *p, uint64_t token, struct effects *fx) {
    if (!leadership_takes_read(&p->lead, &p->c, p->leader, p->applied, token, fx)) return;
    /* An earlier leader may have got the values chosen that phase 1 has found. */
    uint64_t index = p->commit > p->recovered_to || PLANTED_BUG(p, reads_before_found) ? p->commit : p->recovered_to;
    bool holds = p->now < p->lead.lease_until_ns || (PLANTED_BUG(p, lease_never_ends) && p->lead.lease_until_ns);
    bool leased = p->c.reads == READ_LEASE && holds && !p->lead.lease_forbidden;
    if (leadership_add_read(&p->lead, token, index, leased) && !fx->more_events) mp_new_round(p, fx);
    mp_reads_on_round(p, fx);
}

void mp_end_turn(void *state, struct effects *fx) {
    struct multipaxos *p = state;
    if (p->role != ROLE_LEADER) return;
    mp_reads_on_round(p, fx);
    EACH_PLACE(to, p->lead.peers) mp_send_accept(p, (uint8_t)to, false, fx);
}

bool mp_accept_leader(struct multipaxos *p, uint8_t from, uint64_t ballot, struct effects *fx) {
    if (ballot < p->promised) return false;
    if (ballot == p->promised && p->role == ROLE_LEADER) {
        effect_add(fx, EFFECT_FATAL)->reason = "two leaders of one ballot";
        return false;
    }
    if (ballot > p->promised || p->role != ROLE_FOLLOWER || p->leader != from) {
        if (!PLANTED_BUG(p, accepts_without_promise)) mp_promise(p, ballot, fx); /* 2001, section 2.2, phase 2b */
        mp_become_follower(p, from, fx);
    } else {
        mp_reset_election_timer(p, fx);
    }
    p->contact_ns = p->now;
    p->leader_incarnation = p->sender_incarnation;
    return true;
}

/* Amortized O(1): `held` moves forward, and returns to the commit point once for each ballot. */
void mp_advance_held(struct multipaxos *p) {
    if (p->held < p->commit) p->held = p->commit;
    for (;;) {
        const struct slot *slot = slots_get(&p->slots, p->held + 1);
        if (!slot || slot->ballot != p->held_ballot || slot->ballot == 0) break;
        p->held++;
    }
    if (p->held_durable < p->slots.base) p->held_durable = p->slots.base;
    for (; p->held_durable < p->held; p->held_durable++) {
        const struct slot *slot = slots_get(&p->slots, p->held_durable + 1);
        if (slot && slot->written > p->durable_written) break;
    }
}

static void hold_for(struct multipaxos *p, uint64_t ballot) {
    if (p->held_ballot == ballot) return;
    p->held_ballot = ballot;
    p->held = p->commit;
    if (p->held_durable > p->held) p->held_durable = p->held;
}

static uint32_t accept_entries(struct multipaxos *p, const struct multipaxos_message *m, struct effects *fx) {
    struct reader r = {.data = m->data.data, .size = m->data.size};
    uint32_t taken = 0;
    for (; taken < m->entries; taken++) {
        struct multipaxos_entry e;
        uint64_t n = m->slot + taken;
        multipaxos_entry_next(&r, m->kind, &e);
        const struct slot *slot = slots_get(&p->slots, n);
        if (n <= p->commit || (slot && slot->ballot == m->ballot)) continue;
        /* The next election rewrites every slot beyond a gap, and must fit into the log. */
        bool has_room = slots_used(&p->slots) <= SLOTS_RESERVED_FROM && n - p->commit <= p->slots.window / 2;
        if (n > p->held + 1 + taken && !has_room) break;
        if (!mp_accept(p, n, m->ballot, e.kind, e.value, fx)) break; /* beyond the window, or no room */
    }
    return taken;
}

/* The leader tells its followers up to which slot the values are chosen. A follower treats such a slot as chosen only
 * if the follower holds the value that this leader proposed for the slot. */
void mp_on_accept(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx) {
    struct multipaxos_message reply = {
        .kind = MULTIPAXOS_ACCEPTED, .ballot = m->ballot, .slot = m->slot, .round = m->round};
    if (!mp_accept_leader(p, from, m->ballot, fx)) {
        reply.ballot = p->promised;
        if (m->ballot < p->promised) mp_send(p, from, &reply, 0, fx);
        return;
    }
    hold_for(p, m->ballot);
    /* While installing a snapshot, answer without accepting, so that a slow disk here does not depose the leader. */
    if (!p->installing) reply.entries = accept_entries(p, m, fx);
    mp_advance_held(p);
    uint64_t commit = m->commit < p->held ? m->commit : p->held;
    if (commit > p->commit && !p->installing) {
        p->commit = commit;
        mp_apply(p, fx);
    }
    reply.success = true;
    reply.held = p->held;
    /* The reply waits until the accepted values are durable. A heartbeat is answered at once, with what is on disk. */
    reply.index = reply.entries ? p->held : p->held_durable;
    mp_send(p, from, &reply, reply.entries ? fx->written : 0, fx);
}
