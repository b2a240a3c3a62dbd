/* Elections: randomized timeouts (ATC'14 section 5.2), the pre-vote that keeps a returning node from disturbing a
 * working leader (thesis 9.6), the votes themselves (5.2, 5.4.1), and the transfer of leadership (thesis 3.10). */
#include "targets/protocols/raft/raft_internal.h"

void election_reset_timer(struct raft *r, struct effects *fx) {
    election_timer_reset(&r->election, TIMER_ELECTION, &r->c, r->now, &r->prng, fx);
}

static void ask_for_votes(struct raft *r, struct effects *fx) {
    struct raft_message m = {.kind = RAFT_VOTE_REQUEST,
                             .pre_vote = r->pre_voting,
                             .transfer = r->transfer_campaign,
                             .term = r->pre_voting ? r->term + 1 : r->term,
                             .index = r->log.last,
                             .log_term = log_term(&r->log, r->log.last)};
    EACH_PLACE(to, members_voting(&membership_in_use(r)->members) & other_places(&r->c))
        raft_send(r, (uint8_t)to, &m, 0, fx);
}

static void become_leader(struct raft *r, struct effects *fx) {
    assert(r->role == ROLE_CANDIDATE && !r->pre_voting);
    sometimes(fx, true, "a leader was elected");
    sometimes(fx, r->log.last > r->log.commit + 1, "a new leader had uncommitted entries");
    sometimes_in_change(fx, r->latest.members.outgoing, "a leader was elected in a joint configuration");
    r->leader = r->c.self;
    raft_set_role(r, ROLE_LEADER, fx);
    replication_start(r, fx);
}

/* The votes are a set of nodes, so a duplicated reply counts once. A quorum of pre-votes starts the real election. */
static void count_votes(struct raft *r, struct effects *fx) {
    assert(r->role == ROLE_CANDIDATE);
    struct members counted = membership_counted(r);
    if (PLANTED_BUG(r, needs_every_vote) && !r->pre_voting && members_voting(&counted) & ~r->votes_mask) return;
    bool wins = members_is_quorum(&counted, r->votes_mask);
    if (PLANTED_BUG(r, counts_duplicate_votes))
        wins = r->votes_replies >= majority_of(mask_count(members_voting(&counted)));
    if (!wins) return;
    if (r->pre_voting)
        election_campaign(r, false, fx);
    else
        become_leader(r, fx);
}

/* Pre-vote asks whether an election could be won, without raising the term (thesis 9.6). */
static void start_pre_vote(struct raft *r, struct effects *fx) {
    r->pre_voting = true;
    r->transfer_campaign = false;
    r->leader = NODE_NONE;
    r->self_vote_written = 0;
    if (r->role != ROLE_CANDIDATE) raft_set_role(r, ROLE_CANDIDATE, fx);
    r->votes_mask = 1u << r->c.self;
    r->votes_replies = 1;
    ask_for_votes(r, fx);
    election_reset_timer(r, fx);
    count_votes(r, fx);
}

void election_campaign(struct raft *r, bool transfer, struct effects *fx) {
    assert(r->role != ROLE_LEADER); /* a leader must first give up its lease and its waiting reads */
    r->pre_voting = false;
    r->transfer_campaign = transfer;
    sometimes(fx, true, "an election began");
    r->leader = NODE_NONE;
    raft_write_meta(r, r->term + 1, r->c.self, fx);
    raft_set_role(r, ROLE_CANDIDATE, fx);
    r->votes_mask = 0;
    r->votes_replies = 0;
    r->self_vote_written = r->meta_written; /* its own vote counts when it is durable, like any other */
    ask_for_votes(r, fx);
    election_reset_timer(r, fx);
}

void election_on_persisted(struct raft *r, uint64_t written, struct effects *fx) {
    assert(written >= r->self_vote_written);
    r->self_vote_written = 0;
    if (r->role != ROLE_CANDIDATE || r->pre_voting) return;
    r->votes_mask |= 1u << r->c.self;
    r->votes_replies++;
    count_votes(r, fx);
}

/* A removed node may never hear what became of the requests that it took as leader. */
static void wait_for_leader(struct raft *r, struct effects *fx) {
    r->leader = NODE_NONE;
    log_forget_requests(&r->log, r->log.applied + 1, r->log.last, NODE_NONE, fx);
    election_reset_timer(r, fx);
}

void election_on_timer(struct raft *r, struct effects *fx) {
    bool leads = r->role == ROLE_LEADER; /* check-quorum takes over; stepping down sets the timer again */
    if (!election_timer_due(&r->election, TIMER_ELECTION, r->now, leads, fx)) return;
    if (r->log.installing)
        election_reset_timer(r, fx);
    else if (!membership_may_campaign(r))
        wait_for_leader(r, fx);
    else if (PLANTED_BUG(r, lacks_pre_vote_and_check_quorum))
        election_campaign(r, false, fx);
    else
        start_pre_vote(r, fx);
}

/* Leader stickiness: a replica that heard a leader within the minimum election timeout refuses other candidates (thesis
 * 4.2.3). Lease reads depend on this (6.4.1). The leader also refuses them, until check-quorum makes it step down. */
static bool sticks_to_leader(const struct raft *r, uint8_t candidate) {
    if (PLANTED_BUG(r, lacks_pre_vote_and_check_quorum)) return false;
    if (r->role == ROLE_LEADER) return true;
    bool heard = r->now - r->contact_ns < r->c.election_timeout_ns && !PLANTED_BUG(r, votes_despite_lease);
    if (PLANTED_BUG(r, refuses_known_leader)) return heard || r->leader != NODE_NONE;

    /* A leader that asks for votes has stepped down, so its followers may vote for it. But the request may be a late
     * one from an earlier node in the same slot, which has a lower incarnation. That says nothing about the leader. */
    return heard && !(candidate == r->leader && r->sender_incarnation >= r->leader_incarnation);
}

/* The election restriction: the candidate's last entry must have a later term than this node's, or the same term and at
 * least the same index. For example, n1 and n2 have committed entry 7, and the log of n3 ends at 6. Both refuse n3, so
 * it cannot become the leader and overwrite entry 7. */
static bool log_suffices(const struct raft *r, const struct raft_message *m) {
    return !log_is_newer(&r->log, m->log_term, m->index) || PLANTED_BUG(r, votes_for_any_log); /* 5.4.1 */
}

void election_on_request(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx) {
    struct raft_message reply = {.kind = RAFT_VOTE_REPLY, .pre_vote = m->pre_vote, .term = r->term};
    uint32_t voters = members_voting(&r->latest.members);
    if (PLANTED_BUG(r, answers_only_voters) && !(voters >> r->c.self & voters >> from & 1)) return;
    if (m->pre_vote) {
        reply.success = m->term > r->term && !sticks_to_leader(r, from) && log_suffices(r, m);
        if (reply.success) reply.term = m->term;
        if (reply.term) raft_send(r, from, &reply, 0, fx);
        return;
    }

    /* A transfer overrides stickiness. It comes from the leader of the term before, which has given up its lease, and
     * whose own election has outlasted all earlier leases. */
    if (m->term > r->term) {
        if (!m->transfer && sticks_to_leader(r, from)) return;
        raft_become_follower(r, m->term, NODE_NONE, fx);
    }

    bool free_to_vote = r->vote == NODE_NONE || r->vote == from;
    reply.term = r->term;
    bool undecided = r->role == ROLE_FOLLOWER || r->pre_voting;
    reply.success = m->term == r->term && undecided && free_to_vote && log_suffices(r, m);
    sometimes(fx, reply.success, "a node granted its vote");
    sometimes(fx, m->term == r->term && !free_to_vote, "two candidates competed in one term");
    if (reply.success) {
        if (r->pre_voting) raft_become_follower(r, r->term, NODE_NONE, fx);
        if (r->vote == NODE_NONE) raft_write_meta(r, r->term, from, fx);
        election_reset_timer(r, fx);
    }
    raft_send(r, from, &reply, 0, fx); /* withheld until term and vote are durable (Figure 2: "persistent state") */
}

/* Stickiness guards the entry into a later term, because a replica has a free vote there. So it must hold for replies,
 * too: a late one to an old pre-vote would otherwise let this follower vote while a lease rests on it. */
void election_on_later_reply(struct raft *r, uint8_t from, uint64_t term, struct effects *fx) {
    assert(term > r->term);
    if (r->role == ROLE_FOLLOWER && sticks_to_leader(r, from) && !PLANTED_BUG(r, reply_ends_stickiness)) return;
    raft_become_follower(r, term, NODE_NONE, fx);
}

void election_on_reply(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx) {
    if (r->role != ROLE_CANDIDATE || m->pre_vote != r->pre_voting || !m->success) return;
    sometimes(fx, !m->pre_vote && m->term < r->term, "a vote arrived in a later election");
    if (m->term != (r->pre_voting ? r->term + 1 : r->term) && !PLANTED_BUG(r, counts_old_votes)) return;
    r->votes_mask |= 1u << from;
    r->votes_replies++;
    count_votes(r, fx);
}

void transfer_on_request(struct raft *r, uint8_t to, struct effects *fx) {
    if (r->role == ROLE_LEADER && !r->retiring && leadership_transfer(&r->lead, &r->c, to, r->now))
        transfer_progress(r, fx);
    if (PLANTED_BUG(r, transfers_for_ever) && !r->retiring) r->lead.transfer_deadline_ns = UINT64_MAX;
}

void transfer_progress(struct raft *r, struct effects *fx) {
    /* A leader that has lost its vote first answers its clients, since it may hear no more commits. */
    if (r->retiring && r->log.commit < r->log.last) return;
    if (!leadership_hands_over(&r->lead, r->log.last)) return;
    sometimes(fx, true, "a leader handed over");
    struct raft_message m = {.kind = RAFT_TIMEOUT_NOW, .term = r->term};
    raft_send(r, r->lead.transfer_to, &m, 0, fx);
}
