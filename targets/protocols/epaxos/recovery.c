/* Recovers an instance whose leader does not finish it. A replica prepares a higher ballot (SOSP'13 Figure 3). A
 * majority's answers show whether the instance may have been fast-committed. If so, TryPreAccept (4.7) checks it
 * against the interfering commands.
 *
 * The rules are those that Ryabinin, Gotsman and Sutra proved (OPODIS'25 Figure 3, lines 44 to 90), with one shortcut:
 * pre-accepts that form a majority with the leader's own intersect the quorum of every interfering command, so no
 * TryPreAccept is needed. Where the paper waits, this code backs off and retries with a higher ballot. */
#include "targets/protocols/epaxos/epaxos_internal.h"

static bool is_mine(const struct instance *i, const struct epaxos_message *m, uint8_t phase) {
    return i && i->p.phase == phase && i->status < EPAXOS_COMMITTED && (m->refused || m->ballot == i->p.ballot);
}

static void propose_noop(struct epaxos *e, struct instance *i, struct effects *fx) {
    static const struct epaxos_attributes nothing;
    sometimes(fx, true, "a recovery gave a command up");
    commit_propose(e, i, i->p.ballot, ENTRY_NOOP, &nothing, fx);
}

static void note_try(struct epaxos *e, struct instance *i, const struct epaxos_attributes *at, struct effects *fx) {
    bool known = i->knows_leader && i->status != EPAXOS_NONE;
    if (known) return; /* every replica reports the same leader's dependencies */
    if (i->status == EPAXOS_NONE) {
        i->status = EPAXOS_TRIED;
        i->at = *at;
    }
    i->knows_leader = true;
    memcpy(i->leader_deps, at->deps, sizeof i->leader_deps);
    epaxos_touch(e, i);
    epaxos_record(e, i, fx);
}

/* Whether there are so few pre-accepts that a fast commit would have needed all replicas outside the quorum. */
static bool has_minimal_preaccepts(const struct epaxos *e, const struct proposal *p) {
    uint32_t crashes = e->c.nodes - epaxos_fast_quorum(e->c.nodes);
    return mask_count(p->unchanged) + crashes == mask_count(p->quorum);
}

static void wait_for_others(struct epaxos *e, struct instance *i, struct effects *fx) {
    sometimes(fx, true, "a recovery waited for a conflicting command");
    i->waiting = (uint8_t)mask_count(i->p.unchanged);
    i->p.phase = PHASE_IDLE;
    struct epaxos_message m = {.kind = EPAXOS_WAITING, .id = i->id, .count = i->waiting};
    epaxos_send_masked(e, epaxos_others(e), &m, i->written, fx);
    epaxos_set_due(e, i);
}

static void try_progress(struct epaxos *e, struct instance *i, struct effects *fx) {
    const struct proposal *p = &i->p;
    bool leader_outside = has_minimal_preaccepts(e, p) && (p->leaders & ~p->quorum);
    if (p->executed)
        commit_propose(e, i, p->ballot, ENTRY_COMMAND, &p->original, fx);
    else if (p->committed || p->outvoted || leader_outside)
        propose_noop(e, i, fx); /* each of these decides it, whatever the other replies say */
    else if (p->quorum & ~p->replies)
        return;
    else if (p->conflict)
        wait_for_others(e, i, fx);
    else
        commit_propose(e, i, p->ballot, ENTRY_COMMAND, &p->at, fx);
}

static void merge_try(struct proposal *p, uint8_t from, const struct epaxos_message *m) {
    p->replies |= (uint16_t)(1u << from);
    p->conflict |= m->conflict;
    p->committed |= m->committed;
    p->outvoted |= m->outvoted;
    p->leaders |= m->leaders;
    p->executed |= m->executed;
    p->at.has_weak |= m->at.has_weak;
    for (uint8_t r = 0; r < NODES_MAX; r++)
        if (p->at.weak[r] < m->at.weak[r]) p->at.weak[r] = m->at.weak[r];
}

static void try_preaccept(struct epaxos *e, struct instance *i, struct effects *fx) {
    struct proposal *p = &i->p;
    sometimes(fx, true, "a recovery tried a command for conflicts");
    p->phase = PHASE_TRY;
    p->quorum = p->replies;
    p->replies = 0;
    p->at = p->original;
    struct epaxos_message own = {0};
    note_try(e, i, &p->at, fx);
    epaxos_conflicts(e, i, p->at.deps, &own);
    merge_try(p, e->c.self, &own);
    struct epaxos_message m = {.kind = EPAXOS_TRY_PREACCEPT, .id = i->id, .ballot = p->ballot, .at = p->original};
    m.entry_kind = ENTRY_COMMAND;
    m.data = epaxos_command(e, i);
    epaxos_send_masked(e, (uint16_t)(p->quorum & epaxos_others(e)), &m, i->written, fx);
    try_progress(e, i, fx);
}

void recovery_on_try(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    struct instance *i = commit_open(e, from, m->ballot ? ballot_node(m->ballot) : NODE_NONE, m->id, fx);
    if (!i) return;
    struct epaxos_message reply = {.kind = EPAXOS_TRY_PREACCEPT_REPLY, .id = i->id, .ballot = m->ballot};
    if (m->ballot < i->promised) {
        reply.refused = true;
        reply.ballot = i->promised;
    } else {
        /* Only replicas that promised are asked, so a higher ballot than the promised one is invalid. */
        if (m->ballot > i->promised || !epaxos_keep_command(e, i, m->data)) return;
        note_try(e, i, &m->at, fx);
        if (!PLANTED_BUG(e, ignores_conflicts)) epaxos_conflicts(e, i, m->at.deps, &reply);
    }
    epaxos_send(e, from, &reply, i->written, fx);
}

void recovery_on_try_reply(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    struct instance *i = epaxos_get(e, m->id);
    if (!is_mine(i, m, PHASE_TRY)) return;
    if (m->refused) {
        commit_give_way(e, i, m->ballot);
        return;
    }
    merge_try(&i->p, from, m);
    try_progress(e, i, fx);
}

void recovery_on_waiting(struct epaxos *e, const struct epaxos_message *m) {
    struct instance *i = epaxos_get(e, m->id);
    if (i && m->count <= e->c.nodes && i->waiting < m->count) i->waiting = (uint8_t)m->count;
}

/* OPODIS'25 Figure 3, lines 50 to 63. */
static void prepare_decide(struct epaxos *e, struct instance *i, struct effects *fx) {
    struct proposal *p = &i->p;
    uint32_t crashes = e->c.nodes - epaxos_fast_quorum(e->c.nodes);
    uint32_t preaccepts = mask_count(p->unchanged);
    bool leader_answered = p->replies >> i->id.replica & 1 && !PLANTED_BUG(e, ignores_leader); /* SOSP'13 4.7 */
    if (p->best_status == EPAXOS_ACCEPTED)
        commit_propose(e, i, p->ballot, p->entry_kind, &p->at, fx);
    else if (leader_answered || preaccepts == 0 || preaccepts + crashes < mask_count(p->replies))
        propose_noop(e, i, fx); /* it was not fast-committed, and cannot be now */
    else if (preaccepts + 1 >= epaxos_majority(e) || PLANTED_BUG(e, never_tries)) /* the shortcut */
        commit_propose(e, i, p->ballot, ENTRY_COMMAND, &p->original, fx);
    else
        try_preaccept(e, i, fx);
}

/* After several attempts, a recovery waits for all replicas: the leader's answer settles more than any other. But a
 * replica of an earlier release that keeps preparing would outbid it each time it waits, so then it waits only in
 * every other attempt. */
static void prepare_progress(struct epaxos *e, struct instance *i, struct effects *fx) {
    uint32_t replies = mask_count(i->p.replies);
    bool hurried = i->postponed == POSTPONED_MAX && i->attempts % 2;
    bool patient = i->attempts > 2 && replies < e->c.nodes && !hurried;
    if (replies >= epaxos_majority(e) && !patient) prepare_decide(e, i, fx);
}

static void merge_prepare(struct proposal *p, uint8_t from, uint8_t status, uint32_t accepted, uint8_t entry_kind,
                          bool original, const struct epaxos_attributes *at) {
    uint16_t bit = (uint16_t)(1u << from);
    p->replies |= bit;
    if (status == EPAXOS_PREACCEPTED && original) {
        p->unchanged |= bit;
        p->original = *at;
    }
    if (accepted < p->best_accepted || (accepted == p->best_accepted && status <= p->best_status)) return;
    p->best_accepted = accepted;
    p->best_status = status;
    p->entry_kind = entry_kind;
    p->at = *at;
}

/* In earlier releases, a replica that reaches only a minority raises its ballot every half timeout: by up to 16
 * rounds while another one backs off. Whoever has been outrun like that skips twice as many. */
static uint64_t rounds_to_skip(const struct instance *i) {
    return i->attempts >= 2 && ballot_round(i->refused_by) > ballot_round(i->promised) + 2 ? 32 : 0;
}

/* The ballot that an answer to Prepare reports for its value (Sutra 2019, section 4). */
static uint32_t voted_ballot(const struct epaxos *e, const struct instance *i) {
    return PLANTED_BUG(e, has_one_ballot) && i->promised > i->accepted ? i->promised : i->accepted;
}

static void send_prepare(struct epaxos *e, struct instance *i, struct effects *fx) {
    struct epaxos_message m = {.kind = EPAXOS_PREPARE, .id = i->id, .ballot = i->p.ballot};
    epaxos_set_due(e, i);
    if (!epaxos_send_masked(e, (uint16_t)(epaxos_others(e) & ~i->p.replies), &m, i->written, fx)) i->due_ns = e->now;
}

static void start(struct epaxos *e, struct instance *i, struct effects *fx) {
    uint32_t highest = i->promised > i->refused_by ? i->promised : i->refused_by;
    uint32_t ballot = (uint32_t)ballot_of(ballot_round(highest) + 1 + rounds_to_skip(i), e->c.self);
    uint32_t voted = voted_ballot(e, i);
    i->promised = ballot;
    if (i->attempts < UINT8_MAX) i->attempts++;
    epaxos_record(e, i, fx);
    i->p = (struct proposal){.phase = PHASE_PREPARE, .ballot = ballot};
    merge_prepare(&i->p, e->c.self, i->status, voted, i->entry_kind,
                  i->original || PLANTED_BUG(e, trusts_own_preaccept), &i->at);
    sometimes(fx, true, "the recovery of an instance began");
    sometimes(fx, highest > 0, "an instance was recovered a second time");
    send_prepare(e, i, fx);
    prepare_progress(e, i, fx);
}

/* An unanswered Prepare keeps its ballot, or a replica that hears no majority would outbid the others forever. */
void recovery_on_due(struct epaxos *e, struct instance *i, struct effects *fx) {
    if (i->p.phase != PHASE_PREPARE) {
        start(e, i, fx);
    } else if (mask_count(i->p.replies) < epaxos_majority(e)) {
        send_prepare(e, i, fx);
    } else {
        epaxos_set_due(e, i);
        prepare_decide(e, i, fx);
    }
}

void recovery_on_prepare(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    struct instance *i = commit_open(e, from, m->ballot ? ballot_node(m->ballot) : NODE_NONE, m->id, fx);
    if (!i) return;
    struct epaxos_message reply = {.kind = EPAXOS_PREPARE_REPLY, .id = i->id, .ballot = m->ballot};
    if (m->ballot < i->promised) {
        reply.ballot = i->promised;
        reply.refused = true;
        epaxos_send(e, from, &reply, i->written, fx);
        return;
    }
    reply.accepted = voted_ballot(e, i);
    reply.status = i->status;
    reply.entry_kind = i->entry_kind;
    reply.original = i->original && !(PLANTED_BUG(e, hides_original) && i->promised > 0);
    reply.at = i->at;
    reply.data = epaxos_command(e, i);
    if (m->ballot > i->promised) {
        /* In earlier releases, a replica that cannot receive keeps raising its ballot. It must not block the others. */
        bool postpones = i->p.phase != PHASE_IDLE || i->postponed < POSTPONED_MAX;
        if (i->postponed < POSTPONED_MAX) i->postponed++;
        i->promised = m->ballot;
        i->p.phase = PHASE_IDLE;
        epaxos_record(e, i, fx);
        if (postpones) epaxos_set_due(e, i);
    }
    epaxos_send(e, from, &reply, i->written, fx);
}

void recovery_on_prepare_reply(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    struct instance *i = epaxos_get(e, m->id);
    if (!is_mine(i, m, PHASE_PREPARE)) {
        e->old_pacing.stale_answers++;
        return;
    }
    if (m->refused) {
        commit_give_way(e, i, m->ballot);
        return;
    }
    if (m->data.size > 0) {
        if (!epaxos_keep_command(e, i, m->data)) return;
        epaxos_touch(e, i);
    }
    merge_prepare(&i->p, from, m->status, m->accepted, m->entry_kind, m->original, &m->at);
    prepare_progress(e, i, fx);
}
