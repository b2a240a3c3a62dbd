/* In a *recovery*, a replica finishes an instance that its leader left unfinished. It prepares a higher ballot (SOSP'13
 * Figure 3). A majority's answers show whether the instance may have been committed on the fast path. If so,
 * TryPreAccept (4.7) checks it against the interfering commands.
 *
 * SOSP'13 refers to a technical report for recovery with the optimized fast quorum. OPODIS'25 shows what is ambiguous
 * in that report, and gives rules with a proof (Figure 3, lines 44 to 90). This file follows them as six rules, of
 * which the first that applies decides. Rules 1 to 4 are at prepare_decide, rule 5 at try_progress, and rule 6 at
 * wait_for_others. Where these rules propose a no-op, SOSP'13 starts phase 1 again. Both are safe.
 *
 * Let x be the command to recover, and Q the majority that answered Prepare. "The leader" is the replica that first
 * proposed x. Of n replicas, f may crash, and a fast quorum has n - e. A replica *pre-accepts* a command when it
 * answers the PreAccept. A recovery counts only pre-accepts with the leader's attributes.
 *
 * Each difference from Figure 3 of OPODIS'25 is explained where the code makes it, here and in commit.c, interference.c
 * and instances.c. The reference is the authors' TLA+ version of it. A difference is safe by the paper's proof or
 * by the one in its comment, unless the comment says that it is only *argued*, which is less strict. */
#include "targets/protocols/epaxos/epaxos_internal.h"

static bool is_mine(const struct instance *i, const struct epaxos_message *m, uint8_t phase) {
    return i && i->p.phase == phase && i->status < EPAXOS_COMMITTED && (m->refused || m->ballot == i->p.ballot);
}

static void propose_noop(struct epaxos *e, struct instance *i, struct effects *fx) {
    static const struct epaxos_attributes nothing;
    sometimes(fx, true, "a recovery gave a command up");
    commit_propose(e, i, i->p.ballot, ENTRY_NOOP, &nothing, fx);
}

/* TryPreAccept changes neither the promised nor the accepted ballot. It only tells a replica the command and the
 * dependencies that the command's leader chose. It is not a vote. OPODIS'25 calls this message Validate, and also
 * leaves both ballots unchanged. */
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

/* Rule 6: if a conflict decides nothing, the recovery is *waiting*: tell all replicas how many answers had the leader's
 * attributes, and try again later with a higher ballot. By then the conflicting commands will be committed, which
 * decides the matter.
 *
 * Figure 3 waits for messages about conflicting commands, with the same Q and ballot. This code starts again with a new
 * ballot, a new Q and all rules. That is safe, because each attempt is a recovery as in the figure. The message WAITING
 * says how many pre-accepts a waiting recovery found. This fact about the past remains true, so replicas may store it
 * and pass it on.
 *
 * Recovery terminates even if f replicas never return. No step waits for one particular replica: Prepare continues with
 * a majority after at most half a timeout, and each unsuccessful attempt is followed by another. Suppose that the
 * recovery of x waits because x conflicts with y.
 *
 * - If the recovery of y found more than n - f - e pre-accepts, it reports this, and x becomes a no-op.
 * - A waiting recovery cannot have found fewer than n - f - e pre-accepts (rule 3). So in the remaining case, all
 *   waiting recoveries found exactly n - f - e, and |Q| = n - f. If the leader of y were not in Q, x would already be a
 *   no-op. So the leader of y is alive. Once the recovery of y waits for the answers of all replicas
 *   (prepare_progress), this leader answers, and y becomes a no-op (rule 2).
 *
 * This is the argument of OPODIS'25. It assumes that some attempt runs to its end without being disturbed by another
 * attempt. The growing random delays make this likely. `test_epaxos_recovery` permanently kills f replicas in clusters
 * of three to seven, under load and message loss, and expects that no instance remains unfinished. */
static void wait_for_others(struct epaxos *e, struct instance *i, struct effects *fx) {
    assert((i->p.quorum & ~i->p.replies) == 0); /* all of Q have answered */
    sometimes(fx, true, "a recovery waited for a conflicting command");
    i->waiting = (uint8_t)mask_count(i->p.unchanged);
    i->p.phase = PHASE_IDLE;
    struct epaxos_message m = {.kind = EPAXOS_WAITING, .id = i->id, .count = i->waiting};
    epaxos_send_masked(e, epaxos_others(e), &m, i->written, fx);
    epaxos_set_due(e, i);
}

/* Rule 5: ask Q for conflicts (TryPreAccept). A conflict is another command y that interferes with x, is not among the
 * dependencies of x, and does not depend on x. If there is no conflict in any answer of Q, propose the leader's
 * attributes. Propose a no-op as soon as one of these facts is known:
 *
 * - A conflicting command y is committed.
 * - Exactly |Q| - e answers had the leader's attributes, and the leader of y is not in Q. If x had been committed on
 *   the fast path, the leader of y would belong to the fast quorum and would have reported the conflict.
 * - The recovery of y is waiting (see rule 6), and more than n - f - e of its answers had the attributes that the
 *   leader of y chose.
 *
 * Figure 3 waits until all of Q have answered. That is not needed for a no-op, because each of the three facts
 * contradicts a fast commit. The other answers only serve to show that there is no conflict.
 *
 * `executed` means that x is a weak dependency of a committed command; see epaxos_conflicts in interference.c. */
static void try_progress(struct epaxos *e, struct instance *i, struct effects *fx) {
    assert(i->p.phase == PHASE_TRY && mask_count(i->p.quorum) >= epaxos_majority(e));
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
    assert(i->p.unchanged != 0); /* some answer has supplied the leader's attributes */
    struct proposal *p = &i->p;
    sometimes(fx, true, "a recovery tried a command for conflicts");
    p->phase = PHASE_TRY;
    p->quorum = p->replies;
    p->replies = 0;
    p->at = p->original;
    struct epaxos_message own = {};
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

/* Decides from the answers to Prepare (OPODIS'25 Figure 3, lines 50 to 63):
 *
 * 1. If a replica in Q has committed the instance, take that commit. If a replica in Q has accepted a value, propose
 *    the value with the highest ballot.
 * 2. If the leader is in Q, propose a no-op, which is a command without any effect. The leader has not committed x on
 *    the fast path. It never will, because it has promised the new ballot.
 * 3. If fewer than |Q| - e answers have the leader's own attributes, propose a no-op. With so few, x cannot have been
 *    committed on the fast path.
 * 4. Count the leader and the replicas that answered with its attributes. If they are a majority of all replicas,
 *    propose these attributes. This shortcut comes from SOSP'13. It always applies with 3 replicas. With 5 or 7
 *    replicas, rule 5 is needed only if Q is the smallest possible majority.
 *
 * For example, with 5 replicas, e is 2. If three replicas other than the leader answer, no pre-accept among them means
 * a no-op, one leads to rule 5, and two or three decide for x.
 *
 * Rule 2 relies on the leader's answer that it has not committed the command, and rule 4 on the leader knowing its own
 * command. commit_decide in commit.c and recover_own_instances in epaxos.c explain how both hold across a crash.
 *
 * Figure 3 has no rule 4: it always runs Validate (TryPreAccept), whatever the number of pre-accepts. Here is the proof
 * that the rule is safe. Let x be the instance to recover, and D the dependencies that its leader gave it. Let M be the
 * leader of x and the replicas that pre-accepted x with D unchanged. By the rule, M is a majority. Let y be a committed
 * command that interferes with x. We must show that x depends on y, or y on x.
 *
 * - If the dependencies of y come from the pre-accepts of a fast quorum or a majority, then one of these replicas is in
 *   M and knew both commands. If it learned of x first, x is among the dependencies of y. If it learned of y first, y
 *   is in D.
 * - If y was recovered by rule 5, then a replica in M answered the TryPreAccept for y. If this replica knew x by then,
 *   it reported x as a conflict, unless one command already depends on the other. If it learned of x later, it listed y
 *   as a dependency when it pre-accepted x.
 * - If y was recovered by rule 4 as well, the two majorities have a replica in common.
 *
 * The rule needs a real majority. With an even number of replicas, the leader and f others are only half of the
 * cluster, and two halves need not have a replica in common. Six replicas could then commit two interfering commands
 * without a dependency between them. The test "halves of an even cluster do not recover apart" in
 * `test_epaxos_recovery` covers this. */
static void prepare_decide(struct epaxos *e, struct instance *i, struct effects *fx) {
    assert(i->p.phase == PHASE_PREPARE && mask_count(i->p.replies) >= epaxos_majority(e));
    struct proposal *p = &i->p;
    uint32_t crashes = e->c.nodes - epaxos_fast_quorum(e->c.nodes);
    uint32_t preaccepts = mask_count(p->unchanged);
    bool leader_answered = p->replies >> i->id.replica & 1 && !PLANTED_BUG(e, ignores_leader); /* SOSP'13 4.7 */
    if (p->best_status == EPAXOS_ACCEPTED)
        commit_propose(e, i, p->ballot, p->entry_kind, &p->at, fx);
    else if (leader_answered || preaccepts == 0 || preaccepts + crashes < mask_count(p->replies))
        propose_noop(e, i, fx); /* it was not fast-committed, and cannot be now */
    else if (preaccepts + 1 >= epaxos_majority(e) || PLANTED_BUG(e, never_tries)) /* rule 4 */
        commit_propose(e, i, p->ballot, ENTRY_COMMAND, &p->original, fx);
    else
        try_preaccept(e, i, fx);
}

/* From the third attempt on, when a majority has answered Prepare, the replica waits up to half an election timeout for
 * the others. If the leader is among them, its answer settles most cases.
 *
 * A rival that keeps raising its ballot would outbid this replica each time that it waits. The Prepare of another
 * replica delays a replica's own recovery of an instance at most eight times. From then on, only every other attempt
 * waits for the answers of all replicas. */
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

/* A rival that raises its ballot while this replica backs off must not block the recovery. If a replica is refused
 * again and again because of much higher ballots, it raises its own ballot by 32 extra rounds. */
static uint64_t rounds_to_skip(const struct instance *i) {
    return i->attempts >= 2 && ballot_round(i->refused_by) > ballot_round(i->promised) + 2 ? 32 : 0;
}

/* For each instance, a replica stores two ballots: the one that it promised, and the one in which it accepted a value.
 * Its answer to Prepare contains the second ballot. Using one variable for both is the bug that Sutra 2019 describes in
 * section 4 (planted as epaxos/one-ballot). */
static uint32_t voted_ballot(const struct epaxos *e, const struct instance *i) {
    return PLANTED_BUG(e, has_one_ballot) && i->promised > i->accepted ? i->promised : i->accepted;
}

static void send_prepare(struct epaxos *e, struct instance *i, struct effects *fx) {
    struct epaxos_message m = {.kind = EPAXOS_PREPARE, .id = i->id, .ballot = i->p.ballot};
    epaxos_set_due(e, i);
    if (!epaxos_send_masked(e, (uint16_t)(epaxos_others(e) & ~i->p.replies), &m, i->written, fx)) i->due_ns = e->now;
}

static void start(struct epaxos *e, struct instance *i, struct effects *fx) {
    assert(i->status < EPAXOS_COMMITTED);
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

/* If no majority answers a Prepare and nobody refuses it, the replica sends it again with the same ballot. So a replica
 * that hears no majority does not outbid the others. */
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
        /* A rival that keeps raising its ballot must not block the others. */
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
    if (!is_mine(i, m, PHASE_PREPARE)) return;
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
