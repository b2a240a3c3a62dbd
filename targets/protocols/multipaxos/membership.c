/* Membership changes through the log. A change is a series of *configurations*, the same as in Raft. Each configuration
 * is the value of a slot, and governs the slots after it.
 *
 * 1. The leader waits until all earlier slots are chosen. Then it proposes the configuration, and nothing behind it. A
 *    new leader that finds a configuration in phase 1 also stops there.
 * 2. When the configuration is chosen, the leader runs phase 1 among the new voters, with a new ballot. Each replica
 *    that learns of the choice records this on its disk, and in its snapshots.
 * 3. The configuration is *settled* when the next slot is chosen. For that slot, only acceptors count that hold all
 *    earlier slots. So a quorum of the new voters knows the configuration, and the removed nodes may be switched off.
 *    Only now does the leader answer, or take the next step. A leader that has removed itself leads until then, and
 *    hands over. If it finds a further configuration in phase 1, it hands over when that one is chosen, and skips
 *    step 2.
 *
 * From step 1 until phase 1 is complete, the leader refuses commands.
 *
 * This is safe because each ballot belongs to one configuration. Say that ballot *b* chooses a configuration in slot
 * *i*. A leader of the old voters with a ballot from *b* on stops at *i*. One with a lower ballot cannot have learnt
 * anything behind *i*, because slots are learnt in order. All ballots of the new voters are above *b*, so behind *i*
 * they are plain Paxos, to which leftovers of the old voters are values that were accepted but not chosen.
 *
 * The stop at a configuration is the idea of "Stoppable Paxos" (Lamport, Malkhi and Zhou, 2008), and of the stop sign
 * in OmniPaxos. Step 3 and the argument above are harrow's own. They are tested by simulation, and do not rest on that
 * paper's proof. */
#include "targets/protocols/multipaxos/multipaxos_internal.h"

static bool votes_in(const struct members *m, uint8_t place, uint32_t incarnation) {
    return members_voting(m) >> place & 1 && m->id[place].incarnation == incarnation;
}

static bool is_voter(const struct multipaxos *p) {
    return votes_in(&p->members, p->c.self, p->c.incarnation);
}

/* A replica that has just lost its vote may be the only one that knows, so it must be able to tell the new voters. */
bool mp_may_campaign(const struct multipaxos *p) {
    return is_voter(p) || (!mp_is_settled(p) && votes_in(&p->previous, p->c.self, p->c.incarnation));
}

/* Removed nodes disturb nobody. An acceptor ignores a candidate that has missed a configuration, or that has no vote in
 * a settled one. The leader sends such a node the log for a while, so that it learns of its removal. */
bool mp_is_outdated(const struct multipaxos *p, uint8_t candidate, uint32_t incarnation, uint64_t first_slot) {
    return first_slot <= p->members_slot || (first_slot <= p->commit && !votes_in(&p->members, candidate, incarnation));
}

void mp_invite(struct multipaxos *p, uint8_t place, uint32_t incarnation) {
    if (p->role == ROLE_LEADER && leadership_invite(&p->lead, &p->c, place, incarnation, p->now))
        mp_reset_peer(p, place);
}

void mp_adopt(struct multipaxos *p, const struct entry *e, struct effects *fx) {
    struct reader r = {.data = e->payload.data, .size = e->payload.size};
    p->previous = p->members;
    p->previous_is_chosen = p->members_slot != 0;
    bool good = members_read(&r, &p->members);
    assert(good); /* multipaxos_decode has checked it */
    p->members_slot = e->index;
    sometimes_in_change(fx, p->role == ROLE_FOLLOWER, "a follower learnt that a configuration is chosen");
    /* A removed replica will not hear what became of its requests. */
    if (!members_include(&p->members, p->c.self, p->c.incarnation)) mp_abandon_requests(p, e->index, p->slots.top, fx);
}

/* A transfer may go on with another leader's chunks, so all snapshots of one slot must have the same bytes. Hence the
 * header leaves out the founders, whom a node that has joined does not know. */
struct bytes mp_snapshot_header(const struct multipaxos *p, struct effects *fx) {
    if (!p->members_slot) return bytes_of(nullptr, 0);
    struct writer w = effects_scratch(fx);
    write_u64(&w, p->members_slot);
    members_write(&w, &p->members);
    if (p->previous_is_chosen) members_write(&w, &p->previous);
    return effects_keep(&w, fx);
}

void mp_restore_members(struct multipaxos *p, uint64_t index, struct bytes header, struct effects *fx) {
    if (!header.size) return;
    struct reader r = {.data = header.data, .size = header.size};
    p->members_slot = read_u64(&r);
    bool good = members_read(&r, &p->members) && p->members.voters && p->members_slot <= index;
    p->previous = config_founders(&p->c);
    p->previous_is_chosen = r.offset < r.size;
    if (!good || (p->previous_is_chosen && !members_read(&r, &p->previous)))
        effect_add(fx, EFFECT_FATAL)->reason = "the configuration in a snapshot is malformed";
}

static void leave(struct multipaxos *p, struct effects *fx) {
    mp_new_round(p, fx); /* announces the commit point */
    if (leadership_transfer(&p->lead, &p->c, NODE_NONE, p->now)) mp_hand_over(p, fx);
    mp_become_follower(p, NODE_NONE, fx);
}

/* Step 2. Reads and leases end with the ballot. The quorums of successive configurations intersect, so a lease of the
 * new voters keeps out a candidate of the old ones. */
void mp_enter_configuration(struct multipaxos *p, struct effects *fx) {
    if (!mp_may_campaign(p)) { /* it led only to settle its own removal, and found this configuration in phase 1 */
        leave(p, fx);
        return;
    }
    sometimes_in_change(fx, true, "a leader began phase 1 in a new configuration");
    sometimes_in_change(fx, !is_voter(p), "a leader's own removal was chosen");
    uint64_t token = p->lead.change.token; /* the request outlasts this election */
    p->lead.change.token = 0;
    mp_become_follower(p, NODE_NONE, fx);
    p->lead.change.token = token;
    if (PLANTED_BUG(p, keeps_ballot)) {
        p->found_top = p->slots.top;
        mp_become_leader(p, fx);
    } else {
        mp_campaign(p, false, fx);
    }
}

/* All earlier slots must be chosen first. Otherwise one of them could still get another configuration, and a later
 * leader could find this one and choose it behind that. */
static void propose_configuration(struct multipaxos *p, const struct members *next, struct effects *fx) {
    p->closed = true;
    sometimes_in_change(fx, p->commit < p->slots.top, "a configuration waited for earlier slots");
    if (p->commit < p->slots.top) return;
    uint8_t value[MEMBERS_BYTES_MAX];
    struct writer w = {.data = value, .capacity = sizeof value};
    members_write(&w, next);
    if (!mp_propose(p, ENTRY_CONFIGURATION, bytes_of(value, w.size), fx)) return;
    p->stop = p->slots.top;
    sometimes_in_change(fx, true, "a configuration was proposed");
}

void mp_change_progress(struct multipaxos *p, struct effects *fx) {
    if (p->role != ROLE_LEADER || p->stop || !mp_is_settled(p) || p->commit < p->recovered_to) return;
    struct members next;
    bool ready = leadership_next_configuration(&p->lead, &p->c, &p->members, p->commit, p->now, &next, fx);
    p->closed = false;
    if (!is_voter(p))
        leave(p, fx);
    else if (ready)
        propose_configuration(p, &next, fx);
}

void mp_change(void *state, uint64_t now_ns, uint64_t token, const struct member_change *change, struct effects *fx) {
    struct multipaxos *p = state;
    advance_time(&p->now, &(struct event){.now_ns = now_ns});
    leadership_take_change(&p->lead, &p->c, p->leader, token, change, fx);
    mp_change_progress(p, fx);
}

const struct members *mp_members(const void *state, uint64_t *index, bool *committed) {
    const struct multipaxos *p = state;
    *index = p->members_slot;
    *committed = mp_is_settled(p);
    return &p->members;
}
