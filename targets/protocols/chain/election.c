/* Deciding an epoch. A candidate proposes a chain with itself at the head, and the epoch begins when a majority has
 * voted for it. As in Raft, a node votes once in an epoch, and only for a log that is not behind its own. Every chain
 * is a majority, so the new head has all committed updates. */
#include "targets/protocols/chain/chain_internal.h"

/* Long enough for any other node to time out and ask for votes twice. */
enum { DEFERENCE_TIMEOUTS = 4 };

/* Nodes wait in the order of the chain, so the successor of a failed head is usually the first to ask. */
void chain_await_head(struct chain_node *r, struct effects *fx) {
    uint64_t timeout_ns = r->c.election_timeout_ns, spread_ns = timeout_ns, turn_ns = 0;
    if (r->found_no_chain) {
        turn_ns = DEFERENCE_TIMEOUTS * timeout_ns;
    } else if (r->order.length && r->role == ROLE_FOLLOWER) {
        spread_ns = timeout_ns / (2u * r->c.nodes) + 1;
        turn_ns = (2u * order_position(&r->order, r->c.self) - 1) * spread_ns;
    }
    uint64_t random = fx->timeout_random ? fx->timeout_random : prng_next(&r->prng);
    election_timer_set(&r->election, TIMER_ELECTION, r->now, timeout_ns + turn_ns + random % spread_ns, fx);
}

static void ask_for_votes(struct chain_node *r, struct effects *fx) {
    struct chain_message m = {.kind = CHAIN_VOTE_REQUEST,
                              .pre_vote = r->pre_voting,
                              .epoch = r->epoch + r->pre_voting,
                              .order = r->proposed,
                              .index = r->log.last,
                              .log_epoch = log_term(&r->log, r->log.last)};
    chain_send_all(r, mask_of_first(r->c.nodes) & ~r->votes, &m, fx);
}

void chain_campaign(struct chain_node *r, struct order proposed, struct effects *fx) {
    sometimes(fx, true, "a chain was proposed");
    chain_enter_epoch(r, r->epoch + 1, r->c.self, fx);
    r->proposed = proposed;
    r->votes = 1u << r->c.self;

    /* The candidate may be the only node that is both among its voters and in the majority that a lease rests on. */
    memset(r->leased_until_ns, 0, sizeof r->leased_until_ns);
    uint32_t holders = PLANTED_BUG(r, omits_own_grant) ? 0 : r->grant.holders;
    EACH_PLACE(holder, holders) r->leased_until_ns[holder] = r->grant.until_ns;

    chain_set_role(r, ROLE_CANDIDATE, fx);
    chain_await_head(r, fx);
    ask_for_votes(r, fx);
}

/* The chain consists of the nodes that have answered; a candidate gives them a heartbeat's time. The first chain has
 * all nodes, since some may still be starting. */
static void count_pre_votes(struct chain_node *r, bool patient, struct effects *fx) {
    if (mask_count(r->votes) < majority_of(r->c.nodes) || r->log.installing) return;
    if (patient && r->awaited & ~r->answered) return;
    chain_campaign(r, order_arrange(&r->proposed, r->c.self, r->answered), fx);
}

void chain_count_votes(struct chain_node *r, struct effects *fx) {
    if (r->role != ROLE_CANDIDATE || r->pre_voting || r->written < r->meta_written) return;
    if (mask_count(r->votes) >= majority_of(r->c.nodes)) chain_become_head(r, fx);
}

/* The pre-vote keeps a node that is cut off from ending a working epoch, and shows which nodes are alive. */
void chain_on_election_timer(struct chain_node *r, struct effects *fx) {
    if (!election_timer_due(&r->election, TIMER_ELECTION, r->now, r->role == ROLE_LEADER, fx)) return;
    r->pre_voting = true;
    r->votes = 1u << r->c.self;
    r->answered = r->epoch ? r->votes : mask_of_first(r->c.nodes);
    effect_timer(TIMER_TICK, r->c.heartbeat_ns, fx);
    r->awaited = mask_of_first(r->c.nodes) & ~(r->order.length ? 1u << r->order.node[0] : 0);
    r->proposed = order_arrange(&r->order, r->c.self, mask_of_first(r->c.nodes));
    r->head = NODE_NONE;
    chain_set_role(r, ROLE_CANDIDATE, fx);
    chain_await_head(r, fx);
    ask_for_votes(r, fx);
    count_pre_votes(r, true, fx);
}

void chain_candidate_tick(struct chain_node *r, struct effects *fx) {
    uint64_t epoch = r->epoch;
    if (r->pre_voting) count_pre_votes(r, false, fx);
    if (r->epoch == epoch) ask_for_votes(r, fx);
}

static bool has_working_head(const struct chain_node *r, uint8_t candidate) {
    if (r->head == NODE_NONE || r->head == candidate) return false;
    return r->role == ROLE_LEADER || r->now - r->contact_ns < r->c.election_timeout_ns;
}

/* A vote does not wait for a lease that the voter has granted. It reports the lease, and the new head waits. */
void chain_on_vote_request(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx) {
    struct chain_message reply = {.kind = CHAIN_VOTE_REPLY, .pre_vote = m->pre_vote};
    bool log_suffices = !log_is_newer(&r->log, m->log_epoch, m->index);
    if (m->pre_vote) {
        reply.success = m->epoch > r->epoch && !has_working_head(r, from) && log_suffices;
    } else {
        bool free_to_vote = m->epoch > r->epoch || (m->epoch == r->epoch && r->vote == from);
        reply.success = free_to_vote && log_suffices;
        if (m->epoch > r->epoch) chain_follow_epoch(r, m->epoch, reply.success ? from : NODE_NONE, fx);
        sometimes(fx, reply.success, "a node voted for a chain");
    }
    reply.epoch = reply.success ? m->epoch : r->epoch;
    if (r->grant.until_ns > r->now) {
        reply.holders = r->grant.holders;
        reply.lease_ns = r->grant.until_ns - r->now;
    }
    chain_send(r, from, &reply, fx);
}

void chain_on_vote_reply(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx) {
    if (r->role != ROLE_CANDIDATE || m->pre_vote != r->pre_voting) return;
    if (m->success && m->epoch != r->epoch + r->pre_voting) return;
    r->answered |= 1u << from;
    r->votes |= (uint32_t)m->success << from;
    if (r->pre_voting) {
        count_pre_votes(r, true, fx);
    } else if (m->success) {
        EACH_PLACE(holder, (uint32_t)m->holders) {
            if (r->now + m->lease_ns > r->leased_until_ns[holder]) r->leased_until_ns[holder] = r->now + m->lease_ns;
        }
        chain_count_votes(r, fx);
    }
}
