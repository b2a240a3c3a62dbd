/* Snapshots (Chandra et al. 2007, section 5.5): deciding when to take one, sending it in chunks to a lagging follower,
 * and receiving it. A receiver keeps its records of later slots. */
#include "targets/protocols/multipaxos/multipaxos_internal.h"

static bool serves_catch_up(const struct multipaxos *p) {
    return p->role == ROLE_LEADER && leadership_sends_snapshot(&p->lead, &p->c, p->slots.snapshot_index, p->now);
}

static bool snapshot_due(const struct multipaxos *p) {
    const struct slots *s = &p->slots;
    if (p->c.snapshot_entries == 0 || s->snapshot_pending || p->installing) return false;
    uint32_t used = slots_used(s);
    uint64_t grown = s->log.last - s->compacted_at;
    if (used > SLOTS_CROWDED && grown > p->c.limits.log_entries_max / 4) return true; /* elections fill the log, too */
    if (p->applied == s->snapshot_index) return false;
    if (used > SLOTS_CROWDED) return true;
    if (serves_catch_up(p)) return p->applied - s->base > s->window / 2;
    if (snapshot_bytes_due(log_bytes_from(&s->log, s->compacted_at + 1))) return true;
    return (used > SLOTS_FULL && grown > (s->log.last - s->log.first) / 2) ||
           p->applied - s->snapshot_index >= p->c.snapshot_entries;
}

void mp_snapshot_maybe(struct multipaxos *p, struct effects *fx) {
    if (!snapshot_due(p)) return;
    uint64_t ballot = slots_accepted_at(&p->slots, p->applied);
    struct bytes header = mp_snapshot_header(p, fx);
    struct effect *e = slots_take_snapshot(&p->slots, p->applied, ballot, p->c.snapshot_trailing, fx);
    e->bytes = header;
    e->keeps_offer = serves_catch_up(p);
}

void mp_on_snapshot_taken(struct multipaxos *p, uint64_t index, struct effects *fx) {
    slots_on_snapshot(&p->slots, index);
    mp_snapshot_maybe(p, fx); /* a full log applies nothing more, so check again now */
}

void mp_send_chunk(struct multipaxos *p, uint8_t to, struct effects *fx) {
    struct sender *s = &p->lead.members[to].snapshot;
    if (fx->snapshot_index == 0) return;
    struct multipaxos_message m = {.kind = MULTIPAXOS_SNAPSHOT, .ballot = p->promised, .answered = fx->snapshot_term};
    m.data = chunk_next(s, fx, p->c.limits.message_bytes_max - MESSAGE_FRAME_BYTES, &m.last);
    m.index = s->index;
    m.offset = s->offset;
    mp_send(p, to, &m, 0, fx);
}

void mp_on_snapshot_reply(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx) {
    if (m->ballot > p->promised && p->role != ROLE_FOLLOWER) mp_become_follower(p, NODE_NONE, fx);
    if (p->role != ROLE_LEADER || m->ballot != p->promised) return;
    struct member *member = &p->lead.members[from];
    member->contact_ns = p->now;
    if (!member->snapshot.wanted || m->index > p->slots.top) return;
    if (m->success) {
        if (m->index > member->match) member->match = m->index;
        p->peers[from].next = member->match + 1;
        member->snapshot.wanted = false;
        member->snapshot.catching_up = true;
        mp_send_accept(p, from, true, fx);
        return;
    }
    if (chunk_answered(&member->snapshot, fx, m->index, m->answered, m->offset)) mp_send_chunk(p, from, fx);
}

static void answer_snapshot(struct multipaxos *p, uint8_t to, uint64_t index, bool whole, uint64_t chunk_offset,
                            struct effects *fx) {
    struct multipaxos_message reply = {.kind = MULTIPAXOS_SNAPSHOT_REPLY,
                                       .ballot = p->promised,
                                       .success = whole,
                                       .index = index,
                                       .offset = p->receiver.offset,
                                       .answered = chunk_offset};
    mp_send(p, to, &reply, 0, fx);
}

static void take_chunk(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx) {
    uint64_t keep_from = m->last ? slots_receive_snapshot(&p->slots, m->index, fx) : 0;
    chunk_take(&p->receiver, m->data, m->last, fx)->token = keep_from;
    if (!m->last) {
        answer_snapshot(p, from, m->index, false, m->offset, fx);
        return;
    }
    p->installing = true;
    p->installing_from = from;
}

void mp_on_snapshot(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx) {
    if (!mp_accept_leader(p, from, m->ballot, fx)) {
        if (m->ballot < p->promised) answer_snapshot(p, from, 0, false, m->offset, fx);
        return;
    }
    if (p->installing || p->slots.snapshot_pending) return;
    if (m->index <= p->commit) { /* an older one never replaces what is chosen here */
        answer_snapshot(p, from, m->index <= p->held_durable ? m->index : p->slots.snapshot_index, true, m->offset, fx);
        return;
    }
    if (PLANTED_BUG(p, insists_on_snapshot) && p->receiver.offset && p->receiver.index != m->index) return;
    switch (chunk_judge(&p->receiver, m->index, m->answered, m->offset, m->data.size)) {
    case CHUNK_WANTED: take_chunk(p, from, m, fx); break;
    case CHUNK_NOT_NEXT: answer_snapshot(p, from, m->index, false, m->offset, fx); break;
    case CHUNK_TOO_MUCH: refuse_message(from, fx); break; /* a resend starts from the beginning */
    }
}

void mp_on_installed(struct multipaxos *p, uint64_t index, struct bytes header, struct effects *fx) {
    assert(p->installing && index > p->applied);
    p->installing = false;
    p->receiver = (struct receiver){};
    uint64_t members_slot = p->members_slot;
    if (!PLANTED_BUG(p, ignores_snapshot_members)) mp_restore_members(p, index, header, fx);
    sometimes_in_change(fx, p->members_slot != members_slot, "a snapshot brought other members");
    /* These requests may have been applied elsewhere. */
    bool is_member = members_include(&p->members, p->c.self, p->c.incarnation);
    mp_abandon_requests(p, p->applied, is_member ? index : p->slots.top, fx);
    slots_on_snapshot(&p->slots, index);
    p->slots.compacted_at = p->slots.log.last;
    p->applied = index;
    if (p->commit < index) p->commit = index;
    mp_advance_held(p);
    if (p->role == ROLE_FOLLOWER && p->leader == p->installing_from)
        answer_snapshot(p, p->installing_from, index, true, 0, fx);
    mp_apply(p, fx);
}
