/* Both sides of phase 1, which elects a leader (Lamport 2001, section 2.2; for all slots at once: 1998, section 3.1,
 * and 2001, section 3). A replica that hears no leader for a random time first asks whether it could win (the canvass),
 * and then prepares its own ballot. Acceptors report their accepted values page by page. For each slot, the new leader
 * proposes the value with the highest ballot, or a no-op if there is none. A leader can also hand over, by
 * asking its successor to start phase 1. */
#include "targets/protocols/multipaxos/multipaxos_internal.h"

void mp_reset_election_timer(struct multipaxos *p, struct effects *fx) {
    election_timer_reset(&p->election, TIMER_ELECTION, &p->c, p->now, &p->prng, fx);
}

static void ask_for_promises(struct multipaxos *p, uint64_t ballot, struct effects *fx) {
    struct multipaxos_message m = {.kind = MULTIPAXOS_PREPARE,
                                   .canvass = p->canvassing,
                                   .handover = p->handover_campaign,
                                   .ballot = ballot,
                                   .slot = p->commit + 1};
    EACH_PLACE(to, members_voting(&p->members) & mask_of_first(p->c.nodes)) {
        p->page_from[to] = m.slot;
        if (to != p->c.self) mp_send(p, (uint8_t)to, &m, 0, fx);
    }
}

static uint64_t next_ballot(const struct multipaxos *p) {
    return ballot_of(ballot_round(p->seen) + 1, PLANTED_BUG(p, shares_ballots) ? 0 : p->c.self);
}

/* Proposes a slot again under the new ballot: what phase 1 has found, or else what is accepted here, which is still the
 * value that its request waits for, or else a no-op. */
static bool propose_again(struct multipaxos *p, uint64_t number, struct effects *fx) {
    const struct slot *slot = slots_get(&p->slots, number);
    uint8_t kind = ENTRY_NOOP;
    struct bytes value = {};
    bool found = slot && slot->found_for == p->promised && slot->found_place;
    if (found)
        value = slots_value(&p->slots, slot->found_place, &kind);
    else if (slot && slot->ballot)
        value = slots_value(&p->slots, slot->place, &kind);
    else if (PLANTED_BUG(p, skips_gaps))
        return true;
    sometimes(fx, !found && !(slot && slot->ballot) && number < p->found_top, "a new leader filled a gap");
    p->pending_bytes += value.size;
    if (kind == ENTRY_CONFIGURATION) p->stop = p->found_top = number; /* later slots belong to other voters */
    if (slot && slot->ballot && !found) return slots_accept(&p->slots, number, p->promised, kind, value, fx) != nullptr;
    return mp_accept(p, number, p->promised, kind, value, fx);
}

static bool take_over(struct multipaxos *p, struct effects *fx) {
    p->pending_bytes = p->stop = 0;
    if (!mp_is_settled(p) && p->found_top == p->commit) p->found_top++; /* a no-op settles the configuration */
    for (uint64_t n = p->commit + 1; n <= p->found_top; n++)
        if (!propose_again(p, n, fx)) return false;
    return true;
}

void mp_become_leader(struct multipaxos *p, struct effects *fx) {
    p->leader = p->c.self;
    if (!take_over(p, fx)) { /* the log is full, so step down */
        mp_become_follower(p, NODE_NONE, fx);
        return;
    }
    mp_set_role(p, ROLE_LEADER, fx);
    sometimes(fx, true, "a leader was elected");
    sometimes(fx, p->found_top > p->commit + 1, "a new leader had uncommitted entries");
    sometimes_in_change(fx, p->stop, "a new leader found a configuration");
    mp_lead(p, fx);
}

static void count_promises(struct multipaxos *p, struct effects *fx) {
    if (!members_is_quorum(&p->members, p->promises)) return;
    if (p->canvassing)
        mp_campaign(p, false, fx);
    else
        mp_become_leader(p, fx);
}

/* A replica starts an election if it hears from no leader for one to two election timeouts. First it *canvasses*: it
 * asks whether a quorum would promise to follow it. Canvassing raises nobody's ballot. A replica that has heard from a
 * leader within the election timeout does not answer. Therefore a replica that returns after a failure does not disturb
 * a working leader, and leases are safe. If a quorum agrees, the candidate prepares its own ballot for all open slots.
 * It proposes the values that it finds again, and fills gaps with no-ops. */
static void canvass(struct multipaxos *p, struct effects *fx) {
    leadership_end(&p->lead, fx); /* answers a change whose phase 1 has failed */
    p->canvassing = true;
    p->handover_campaign = false;
    p->leader = NODE_NONE;
    p->self_promise_written = 0;
    if (p->role != ROLE_CANDIDATE) mp_set_role(p, ROLE_CANDIDATE, fx);
    p->promises = 1u << p->c.self;
    ask_for_promises(p, next_ballot(p), fx);
    mp_reset_election_timer(p, fx);
    count_promises(p, fx);
}

void mp_campaign(struct multipaxos *p, bool handover, struct effects *fx) {
    p->canvassing = false;
    p->handover_campaign = handover;
    sometimes(fx, true, "an election began");
    p->leader = NODE_NONE;
    mp_promise(p, next_ballot(p), fx);
    mp_set_role(p, ROLE_CANDIDATE, fx);
    p->promises = 0;
    p->found_top = p->slots.top;
    p->self_promise_written = p->meta_written; /* its own promise counts when it is durable, like any other */
    ask_for_promises(p, p->promised, fx);
    mp_reset_election_timer(p, fx);
}

void mp_on_own_promise(struct multipaxos *p, struct effects *fx) {
    p->self_promise_written = 0;
    if (p->role != ROLE_CANDIDATE || p->canvassing) return;
    p->promises |= 1u << p->c.self;
    count_promises(p, fx);
}

void mp_on_election_timer(struct multipaxos *p, struct effects *fx) {
    bool leads = p->role == ROLE_LEADER; /* the quorum's check takes over; stepping down sets the timer again */
    if (!election_timer_due(&p->election, TIMER_ELECTION, p->now, leads, fx)) return;
    if (p->installing)
        mp_reset_election_timer(p, fx);
    else if (!mp_may_campaign(p))
        mp_become_follower(p, NODE_NONE, fx);
    else
        canvass(p, fx);
}

/* A replica that heard a leader within the minimum election timeout refuses other candidates. Lease reads depend on
 * this. */
static bool sticks_to_leader(const struct multipaxos *p, uint8_t candidate) {
    if (p->role == ROLE_LEADER) return true;
    /* A leader that asks for votes has stepped down. A late request of its place's former node does not show that. */
    if (p->leader == candidate && p->sender_incarnation >= p->leader_incarnation) return false;
    return p->now - p->contact_ns < p->c.election_timeout_ns;
}

/* A handover ends the lease of its own ballot, and that ballot's election has outlasted all earlier leases. It says
 * nothing about later ones. For example, ballot 5 hands over to a slow node, which prepares ballot 9. Meanwhile ballot
 * 7 is elected and takes a lease. Its acceptors must refuse ballot 9. */
static bool is_released(const struct multipaxos *p) {
    return p->promised <= p->handed_over || PLANTED_BUG(p, handover_ends_any_lease);
}

/* Builds a page of a promise: the accepted values from the requested slot on, as many as fit into one message.
 *
 * The candidate asks for one page after another and records the values as *found*, not as accepted. It accepts them
 * under its new ballot only when phase 1 is complete. If this transfer takes more than half an election timeout, the
 * replicas that are still sending or receiving pages ignore other candidates. */
static void promise_page(struct multipaxos *p, uint8_t to, uint64_t from, struct effects *fx) {
    struct multipaxos_message reply = {
        .kind = MULTIPAXOS_PROMISE, .success = true, .ballot = p->promised, .slot = from};
    uint32_t half = p->c.limits.message_bytes_max;
    struct writer w = {.data = fx->scratch + fx->scratch_size + half, .capacity = half - MESSAGE_FRAME_BYTES};
    for (uint64_t n = from; n <= p->slots.top; n++) {
        const struct slot *slot = slots_get(&p->slots, n);
        if (!slot || slot->ballot == 0) continue;
        struct multipaxos_entry e = {.slot = n, .ballot = slot->ballot};
        e.value = slots_value(&p->slots, slot->place, &e.kind);
        size_t before = w.size;
        multipaxos_entry_write(&w, MULTIPAXOS_PROMISE, &e);
        if (w.failed) {
            w.size = before;
            reply.index = n;
            break;
        }
        reply.entries++;
    }
    reply.data = bytes_of(w.data, w.size);
    mp_send(p, to, &reply, 0, fx);
}

static void refuse_promise(struct multipaxos *p, uint8_t to, const struct multipaxos_message *m, struct effects *fx) {
    struct multipaxos_message reply = {.kind = MULTIPAXOS_PROMISE,
                                       .canvass = m->canvass,
                                       .ballot = p->promised > m->ballot ? p->promised : m->ballot,
                                       .slot = m->slot};
    mp_send(p, to, &reply, 0, fx);
}

static void note_page(struct multipaxos *p) {
    uint64_t timeout_ns = p->c.election_timeout_ns;
    if (p->now - p->promised_ns > timeout_ns / 2) p->paging_until_ns = p->now + timeout_ns / 2;
}

void mp_on_prepare(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx) {
    bool available = m->slot > p->slots.base; /* otherwise the candidate needs a snapshot first */
    if (m->ballot < p->promised || (m->canvass && m->ballot == p->promised) || !available) {
        if (!sticks_to_leader(p, from)) refuse_promise(p, from, m, fx);
        return;
    }
    if (m->ballot > p->promised && !(m->handover && is_released(p)) && sticks_to_leader(p, from)) return;
    /* A nearby acceptor sends its last page early, hears nothing more, and would depose the candidate every time. */
    if (m->canvass && p->now < p->paging_until_ns && from != ballot_node(p->promised)) return;
    if (m->canvass) {
        struct multipaxos_message reply = {
            .kind = MULTIPAXOS_PROMISE, .canvass = true, .success = true, .ballot = m->ballot, .slot = m->slot};
        mp_send(p, from, &reply, 0, fx);
        return;
    }
    if (m->ballot > p->promised) {
        mp_promise(p, m->ballot, fx);
        mp_become_follower(p, NODE_NONE, fx);
    } else if (p->role != ROLE_FOLLOWER) {
        return; /* its own ballot: no other replica prepares that */
    } else {
        mp_reset_election_timer(p, fx); /* the candidate is still reading pages */
        note_page(p);
    }
    sometimes(fx, true, "a node granted its vote");
    promise_page(p, from, m->slot, fx);
}

/* Returns the slot, or NULL if the log has no room. The reserve stays free, so that a candidate that fails can still
 * accept from the winner.
 *
 * A new leader writes every open slot again, and that must fit into its log. So a follower with a gap accepts only half
 * a window of slots beyond it, a found value that the candidate already holds needs no record, and the other found
 * records are dropped when the campaign ends. */
static struct slot *note_found(struct multipaxos *p, const struct multipaxos_entry *e, struct effects *fx) {
    struct slot *slot = slots_get(&p->slots, e->slot);
    uint8_t kind = 0;
    if (slot && slot->ballot && bytes_equal(slots_value(&p->slots, slot->place, &kind), e->value) && kind == e->kind) {
        slot->found_ballot = e->ballot;
        slot->found_place = slot->place;
        return slot;
    }
    if (slots_used(&p->slots) > SLOTS_RESERVED_FROM) return nullptr;
    return slots_record(&p->slots, &(struct slot_record){e->slot, e->ballot, RECORD_FOUND, e->kind, e->value}, fx);
}

/* For each slot, keeps the reported value with the highest ballot. */
static bool merge(struct multipaxos *p, const struct multipaxos_message *m, struct effects *fx) {
    struct reader r = {.data = m->data.data, .size = m->data.size};
    for (uint32_t i = 0; i < m->entries; i++) {
        struct multipaxos_entry e;
        multipaxos_entry_next(&r, m->kind, &e);
        if (e.slot <= p->commit) continue;
        const struct slot *slot = slots_get(&p->slots, e.slot);
        uint64_t known = slot ? slot->ballot : 0;
        if (slot && slot->found_for == p->promised && slot->found_place) known = slot->found_ballot;
        if (e.slot > p->found_top) p->found_top = e.slot;
        if (!replaces_found(e.ballot, known, PLANTED_BUG(p, keeps_first_value))) continue;
        struct slot *noted = note_found(p, &e, fx);
        if (!noted) return false;
        noted->found_for = p->promised;
    }
    return true;
}

void mp_on_promise(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx) {
    if (p->role != ROLE_CANDIDATE || m->canvass != p->canvassing) {
        if (!m->success && !m->canvass && m->ballot > p->promised && p->role != ROLE_FOLLOWER)
            mp_become_follower(p, NODE_NONE, fx);
        return;
    }
    if (!m->success) {
        mp_heard(p, m->ballot);
        if (!m->canvass && m->ballot >= p->promised) mp_become_follower(p, NODE_NONE, fx);
        return;
    }
    sometimes(fx, !m->canvass && m->ballot < p->promised, "a vote arrived in a later election");
    if (m->ballot != (p->canvassing ? next_ballot(p) : p->promised) && !PLANTED_BUG(p, counts_old_promises)) return;
    if (!p->canvassing) {
        if (m->slot != p->page_from[from]) return; /* a duplicate; asking again would double every later page */
        if (!merge(p, m, fx)) {
            mp_become_follower(p, NODE_NONE, fx);
            return;
        }
        if (m->index) {
            p->page_from[from] = m->index;
            struct multipaxos_message more = {.kind = MULTIPAXOS_PREPARE, .ballot = p->promised, .slot = m->index};
            mp_send(p, from, &more, 0, fx);
            mp_reset_election_timer(p, fx); /* many pages may take longer than an election timeout */
            note_page(p);
            return;
        }
    }
    p->promises |= 1u << from;
    count_promises(p, fx);
}

void mp_on_transfer(struct multipaxos *p, uint8_t to, struct effects *fx) {
    if (p->role == ROLE_LEADER && leadership_transfer(&p->lead, &p->c, to, p->now)) mp_transfer_progress(p, fx);
}

void mp_hand_over(struct multipaxos *p, struct effects *fx) {
    sometimes(fx, true, "a leader handed over");
    p->handed_over = p->promised;
    struct multipaxos_message m = {.kind = MULTIPAXOS_HANDOVER, .ballot = p->promised};
    mp_send(p, p->lead.transfer_to, &m, 0, fx);
}

/* The successor passes the message on before its prepare, so that the acceptors know which ballot has handed over. */
void mp_on_handover(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx) {
    if (m->ballot > p->handed_over) p->handed_over = m->ballot;
    bool is_successor = m->ballot == p->promised && p->role == ROLE_FOLLOWER && from == p->leader;
    if (!is_successor || p->installing || !mp_may_campaign(p)) return;

    uint32_t others = other_places(&p->c) & ~(1u << from);
    EACH_PLACE(to, members_voting(&p->members) & others) mp_send(p, (uint8_t)to, m, 0, fx);
    mp_campaign(p, true, fx);
}

void mp_transfer_progress(struct multipaxos *p, struct effects *fx) {
    if (leadership_hands_over(&p->lead, p->slots.top)) mp_hand_over(p, fx);
}
