/* The proposer (Lamport 2001, section 2.2). In the first slot that it does not know to be chosen, it runs phase 1 with
 * its own ballot. Then it runs phase 2 with the reported value of the highest ballot, or else its own. After a refusal
 * it waits a random time that doubles each time, because two proposers that retry at once could block each other
 * forever (section 2.4). For the same reason it does not begin while a *rival*, another proposer, is active. */
#include "targets/protocols/paxos/paxos_internal.h"

/* In usual durations of a phase. A batch waits for the slot in progress and for its own, which have two phases each,
 * and for the messages that offer it and announce it. */
enum { DEADLINE_PHASES = 2, RIVAL_PATIENCE_PHASES = 3, STARVATION_PHASES = 6 };
/* In election timeouts. Phase 1 has two syncs in a row, and each may have to wait for an earlier one. */
enum { PHASE_TIMEOUTS_MAX = 4 };

static uint64_t least_of(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* The time for so many phases, but at least an election timeout. With a fixed time, the proposers on slow disks would
 * all give up each ballot before its answers came, and outbid each other for ever. */
static uint64_t patience_ns(const struct paxos *p, uint32_t phases) {
    uint64_t measured_ns = PLANTED_BUG(p, fixes_deadlines) ? 0 : phases * p->rtt_ns;
    return measured_ns > p->c.election_timeout_ns ? measured_ns : p->c.election_timeout_ns;
}

static bool has_work(const struct paxos *p) {
    if (px_has_batches(p) || p->slots.top > p->commit) return true;
    for (uint32_t i = 0; i < p->reads.count; i++)
        if (p->reads.items[i].round <= p->read_confirmed && p->reads.items[i].index > p->commit) return true;
    return false;
}

static void wait_for(struct paxos *p, uint64_t delay_ns, struct effects *fx) {
    p->proposer = PROPOSER_WAITING;
    p->own_written = 0;
    effect_timer(TIMER_PROPOSER, delay_ns, fx);
}

/* If two replicas propose in the same slot, the higher ballot wins. A refused proposer waits for a random time before
 * it tries again. The longest possible wait is proportional to the measured duration of a phase, and doubles with each
 * refusal, up to 32 election timeouts. */
static void back_off(struct paxos *p, struct effects *fx) {
    if (p->backoffs < BACKOFFS_MAX) p->backoffs++;
    uint64_t longest_ns = least_of(p->rtt_ns << p->backoffs, p->c.election_timeout_ns << BACKOFFS_MAX);
    wait_for(p, p->rtt_ns / 2 + prng_below(&p->prng, longest_ns + 1), fx);
}

/* Keeps a moving average of a phase's duration. Back-offs and deadlines are proportional to it. One long phase may be
 * due to a pause, so it takes several to raise the average above the election timeout. */
static void measure_phase(struct paxos *p, uint64_t began_ns) {
    uint64_t most_ns = least_of(patience_ns(p, DEADLINE_PHASES), PHASE_TIMEOUTS_MAX * p->c.election_timeout_ns);
    p->rtt_ns = least_of((3 * p->rtt_ns + (p->now - began_ns)) / 4, most_ns);
}

/* A phase that has missed its deadline is measured by its first answer. If none comes, the messages were lost, and the
 * deadline stays as it is. So an outage does not slow down the recovery from it. */
static void note_overdue(struct paxos *p) {
    struct overdue *o = &p->overdue;
    if (o->ballot && p->now - o->began_ns < PHASE_TIMEOUTS_MAX * p->c.election_timeout_ns) return;
    *o = (struct overdue){p->slot, p->ballot, p->phase_ns,
                          p->proposer == PROPOSER_PREPARING ? PAXOS_PROMISE : PAXOS_ACCEPTED};
}

static void measure_if_overdue(struct paxos *p, const struct paxos_message *m) {
    struct overdue *o = &p->overdue;
    if (!o->ballot || !m->success || m->kind != o->answer || m->slot != o->slot || m->ballot != o->ballot) return;
    o->ballot = 0;
    if (p->now - o->began_ns < PHASE_TIMEOUTS_MAX * p->c.election_timeout_ns) measure_phase(p, o->began_ns);
}

static void begin_phase(struct paxos *p, enum proposer_state state, struct effects *fx) {
    uint64_t timeout = patience_ns(p, DEADLINE_PHASES);
    p->proposer = (uint8_t)state;
    p->phase_ns = p->now;
    effect_timer(TIMER_PROPOSER, timeout + prng_below(&p->prng, timeout), fx);
}

static void remember(struct paxos *p, uint64_t ballot, uint8_t kind, struct bytes value) {
    assert(value.size <= p->c.limits.message_bytes_max);
    p->found_ballot = ballot;
    p->found_kind = kind;
    p->found_size = (uint32_t)value.size;
    if (value.size) memcpy(p->found, value.data, value.size);
}

/* Begins phase 1. A replica sends a ballot only after writing this ballot to its own disk. */
static void prepare(struct paxos *p, struct effects *fx) {
    if (p->slot != p->commit + 1) {
        p->slot = p->commit + 1;
        p->seen = 0;
    }
    const struct slot *known = slots_get(&p->slots, p->slot);
    uint64_t highest = p->seen;
    if (known && known->promised > highest) highest = known->promised;
    if (known && known->ballot > highest) highest = known->ballot;
    uint64_t ballot = ballot_of(ballot_round(highest) + 1, PLANTED_BUG(p, shares_ballots) ? 0 : p->c.self);
    struct slot_record promise = {.slot = p->slot, .ballot = ballot, .type = RECORD_PROMISED};
    const struct slot *slot = slots_record(&p->slots, &promise, fx);
    if (!slot) { /* no room before the next snapshot */
        wait_for(p, p->c.heartbeat_ns, fx);
        return;
    }
    p->ballot = p->seen = ballot;
    p->own_written = fx->written;
    p->promises = p->accepts = 0;
    p->found_ballot = 0;
    if (slot->ballot) {
        uint8_t kind;
        struct bytes value = slots_value(&p->slots, slot->place, &kind);
        remember(p, slot->ballot, kind, value);
    }
    begin_phase(p, PROPOSER_PREPARING, fx);
    /* A ballot is durable before anyone hears of it: a restart must not propose two values at one ballot. */
    struct paxos_message m = {.kind = PAXOS_PREPARE, .takes_offers = true, .slot = p->slot, .ballot = ballot};
    px_broadcast(p, &m, p->own_written, fx);
}

/* Whether the next slot may get a large value. On a narrow link, its phases take far longer than the usual ones, up to
 * an election timeout. A replica that took the rival for dead would outbid it, and fetch and send the value once more,
 * only to be outbid in its turn. Small commands make a large value only if admission control has found the links fast
 * enough for that. */
static bool expects_large_value(const struct paxos *p) {
    const struct slot *slot = slots_get(&p->slots, p->commit + 1);
    uint8_t kind;
    if (!p->knows_large_commands || PLANTED_BUG(p, fixes_deadlines)) return false;
    if (p->queue.size > LARGE_BYTES) return true;
    return slot && slot->ballot && slots_value(&p->slots, slot->place, &kind).size > LARGE_BYTES;
}

/* How much longer the rival counts as active. */
static uint64_t rival_remaining_ns(const struct paxos *p) {
    if (p->rival == NODE_NONE) return 0;
    uint64_t until_ns = p->rival_ns + (expects_large_value(p) ? patience_ns(p, RIVAL_PATIENCE_PHASES)
                                                              : RIVAL_PATIENCE_PHASES * p->rtt_ns);
    return until_ns > p->now ? until_ns - p->now : 0;
}

static bool starves(const struct paxos *p) {
    uint64_t waited_ns = p->now - p->queue.waiting_since_ns;
    if (!p->queue.count || waited_ns <= patience_ns(p, STARVATION_PHASES)) return false;
    return !expects_large_value(p) || waited_ns > STARVATION_PHASES * p->c.election_timeout_ns;
}

/* Leaves the slot to an active rival. Nobody is elected: a replica proposes itself when the other has been silent for
 * three times the usual duration of a phase, or when its batch has waited too long. In the second case, its offers may
 * have been lost. */
static void attempt(struct paxos *p, struct effects *fx) {
    if (rival_remaining_ns(p) && !starves(p))
        wait_for(p, rival_remaining_ns(p) + prng_below(&p->prng, p->rtt_ns + 1), fx);
    else if (p->applied != p->commit)
        wait_for(p, p->rtt_ns, fx);
    else
        prepare(p, fx);
}

void px_serve_batches(struct paxos *p, struct effects *fx) {
    if (p->installing) return;
    if (rival_remaining_ns(p)) px_offer(p, p->rival, fx);
    if (p->proposer == PROPOSER_IDLE && px_has_batches(p)) attempt(p, fx);
}

void px_on_proposer_timer(struct paxos *p, struct effects *fx) {
    if (p->proposer == PROPOSER_IDLE || p->installing) return;
    if (p->proposer != PROPOSER_WAITING) note_overdue(p);
    if (has_work(p))
        attempt(p, fx);
    else
        p->proposer = PROPOSER_IDLE;
}

static void accept_phase(struct paxos *p, struct effects *fx) {
    measure_phase(p, p->phase_ns);
    const struct slot *own = slots_get(&p->slots, p->slot);
    if (p->ballot < px_bound(p, own)) { /* it has promised a higher ballot since */
        back_off(p, fx);
        return;
    }
    sometimes(fx, p->found_ballot, "a proposer took over an accepted value");
    if (p->found_ballot == 0) {
        p->found_size = px_combine_batches(p, p->found);
        p->found_kind = p->found_size ? ENTRY_COMMAND : ENTRY_NOOP;
    }
    struct bytes value = bytes_of(p->found, p->found_size);
    if (!slots_accept(&p->slots, p->slot, p->ballot, p->found_kind, value, fx)) {
        wait_for(p, p->c.heartbeat_ns, fx);
        return;
    }
    p->own_written = fx->written;
    begin_phase(p, PROPOSER_ACCEPTING, fx);
    struct paxos_message m = {.kind = PAXOS_ACCEPT, .takes_offers = true, .slot = p->slot, .ballot = p->ballot};
    m.value_kind = p->found_kind;
    m.data = value;
    px_broadcast(p, &m, 0, fx);
}

static void count_promises(struct paxos *p, struct effects *fx) {
    if (mask_count(p->promises) >= majority_of(p->c.nodes)) accept_phase(p, fx);
}

static void count_accepts(struct paxos *p, struct effects *fx) {
    if (mask_count(p->accepts) < (PLANTED_BUG(p, small_quorum) ? one_too_few : majority_of)(p->c.nodes)) return;
    measure_phase(p, p->phase_ns);
    p->backoffs = 0;
    p->rival = NODE_NONE;
    sometimes(fx, true, "only the proposer knew that a value was chosen");
    uint64_t slot = p->slot;
    px_learn(p, p->found_kind, bytes_of(p->found, p->found_size), fx);
    if (p->commit < slot) { /* no room to record it; it is fetched, or proposed again */
        wait_for(p, p->c.heartbeat_ns, fx);
        return;
    }
    for (uint8_t to = 0; to < p->c.nodes; to++)
        if (to != p->c.self) px_send_chosen(p, to, slot, fx);
    px_slot_resolved(p, fx);
}

void px_on_own_durable(struct paxos *p, struct effects *fx) {
    if (p->own_written == 0 || p->durable_written < p->own_written) return;
    p->own_written = 0;
    if (p->proposer == PROPOSER_PREPARING) {
        p->promises |= 1u << p->c.self;
        count_promises(p, fx);
    } else if (p->proposer == PROPOSER_ACCEPTING) {
        p->accepts |= 1u << p->c.self;
        count_accepts(p, fx);
    }
}

/* A refusal: somebody has promised a higher ballot. */
static bool refused(struct paxos *p, const struct paxos_message *m, struct effects *fx) {
    if (m->success) return false;
    if (m->ballot > p->seen) p->seen = m->ballot;
    sometimes(fx, m->ballot > p->ballot, "two proposers competed for a slot");
    if (m->ballot <= p->ballot) return true;
    measure_phase(p, p->phase_ns);
    back_off(p, fx);
    return true;
}

void px_on_promise(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx) {
    measure_if_overdue(p, m);
    if (p->proposer != PROPOSER_PREPARING || m->slot != p->slot || refused(p, m, fx)) return;
    sometimes(fx, m->ballot < p->ballot, "a promise arrived during a later ballot");
    if (m->ballot != p->ballot && !PLANTED_BUG(p, counts_old_promises)) return;
    if (m->data.size > p->c.limits.message_bytes_max) return;
    if (replaces_found(m->accepted, p->found_ballot, PLANTED_BUG(p, keeps_first_value)))
        remember(p, m->accepted, m->value_kind, m->data);
    p->promises |= 1u << from;
    count_promises(p, fx);
}

void px_on_accepted(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx) {
    measure_if_overdue(p, m);
    if (p->proposer != PROPOSER_ACCEPTING || m->slot != p->slot || refused(p, m, fx)) return;
    if (m->ballot != p->ballot) return;
    p->accepts |= 1u << from;
    count_accepts(p, fx);
}

void px_on_rival(struct paxos *p, uint8_t from, const struct paxos_message *m) {
    p->rival = from;
    p->rival_ns = p->now;
    if (m->slot != p->commit + 1) return;
    if (p->slot != m->slot) {
        p->slot = m->slot;
        p->seen = 0;
    }
    if (m->ballot > p->seen) p->seen = m->ballot;
}

void px_slot_resolved(struct paxos *p, struct effects *fx) {
    if (p->slot <= p->commit && p->proposer != PROPOSER_IDLE) px_abandon(p, fx);
}

void px_abandon(struct paxos *p, struct effects *fx) {
    p->proposer = PROPOSER_IDLE;
    p->own_written = 0;
    effect_timer(TIMER_PROPOSER, UINT64_MAX, fx);
}

/* If a proposer stops halfway, its slot stays undecided, and no later slot can be applied. Any replica that notices
 * this finishes the slot. A read may wait for it, and nothing else would decide it. */
void px_look_for_unfinished(struct paxos *p, struct effects *fx) {
    if (p->commit != p->stuck_at) {
        p->stuck_at = p->commit;
        p->stuck_since_ns = p->now;
    }
    if (p->proposer != PROPOSER_IDLE || p->installing || !has_work(p)) return;
    bool asked = p->queue.count || p->reads.count;
    uint64_t patience = asked ? 2 * p->rtt_ns : p->c.election_timeout_ns;
    if (p->now - p->stuck_since_ns >= patience) wait_for(p, 1 + prng_below(&p->prng, patience), fx);
}
