/* What leaders have in common: rounds, leases, transfers, election timers, changes of members, and the
 * reads that wait for a round. */
#include "targets/protocols/leadership.h"
#include "targets/protocols/effects.h"
#include "targets/protocols/quorum.h"

enum { GUEST_TIMEOUTS = 4, CATCH_UP_ROUNDS_MAX = 10 };

void leadership_init(struct leadership *l, const struct limits *limits, void *memory) {
    read_queue_init(&l->reads, limits, memory);
    l->transfer_to = NODE_NONE;
}

void leadership_begin(struct leadership *l, uint64_t now_ns) {
    for (uint8_t i = 0; i < NODES_MAX; i++) l->members[i] = (struct member){.contact_ns = now_ns};
    l->round = l->round_confirmed = 0;
    l->lease_until_ns = 0;
    l->lease_forbidden = false;
    l->reads.count = 0;
    l->transfer_to = NODE_NONE;
    l->configuration = (struct members){};
    l->peers = 0;
    l->alone = false;
}

void leadership_end(struct leadership *l, struct effects *fx) {
    read_queue_drop(&l->reads, fx);
    l->lease_until_ns = 0;
    l->transfer_to = NODE_NONE;
    sometimes_in_change(fx, l->change.token, "a leader stepped down during a change of members");
    if (l->change.token)
        effect_respond(l->change.token, l->change.begun ? STATUS_UNKNOWN : STATUS_NOT_LEADER, NODE_NONE, fx);
    l->change.token = 0;
}

uint64_t leadership_reached(const struct leadership *l, const struct config *c, size_t field, uint64_t own,
                            uint32_t quorum) {
    uint64_t values[NODES_MAX] = {};
    for (uint8_t i = 0; i < c->nodes; i++) memcpy(&values[i], (const char *)&l->members[i] + field, sizeof *values);
    values[c->self] = own;
    if (quorum == QUORUM_OF_MEMBERS) return members_reached(&l->configuration, values);
    return quorum_reaches(values, c->nodes, quorum);
}

bool leadership_is_heard(struct leadership *l, const struct config *c, uint32_t quorum, uint64_t now_ns) {
    if (l->transfer_to != NODE_NONE && now_ns >= l->transfer_deadline_ns) l->transfer_to = NODE_NONE;
    EACH_PLACE(guest, l->peers & ~(uint32_t)members_all(&l->configuration)) {
        if (now_ns >= l->members[guest].guest_until_ns) l->peers &= (uint16_t)~(1u << guest);
    }
    uint32_t heard = 1u << c->self;
    for (uint8_t i = 0; i < c->nodes; i++)
        if (now_ns - l->members[i].contact_ns <= c->election_timeout_ns) heard |= 1u << i;
    return leadership_is_quorum(l, quorum, heard);
}

bool leadership_sends_snapshot(const struct leadership *l, const struct config *c, uint64_t index, uint64_t now_ns) {
    for (uint8_t i = 0; i < c->nodes; i++) {
        const struct member *m = &l->members[i];
        bool sent = m->snapshot.catching_up || (m->snapshot.wanted && m->snapshot.index && m->snapshot.index <= index);
        uint64_t timeouts = m->snapshot.catching_up ? CATCH_UP_PATIENCE_TIMEOUTS : 1;
        if (i != c->self && sent && now_ns - m->contact_ns <= timeouts * c->election_timeout_ns) return true;
    }
    return false;
}

void leadership_next_round(struct leadership *l, const struct config *c, uint64_t now_ns) {
    l->round++;
    l->round_sent_ns[l->round % ROUNDS_KEPT] = now_ns;
    if (c->nodes == 1 || l->alone) l->round_confirmed = l->round;
}

bool leadership_on_answer(struct leadership *l, const struct config *c, uint32_t quorum, uint8_t from, uint64_t round,
                          uint64_t now_ns) {
    struct member *m = &l->members[from];
    m->contact_ns = now_ns;
    if (round <= m->round || round > l->round) return false;
    m->round = round;
    if (round <= l->round_confirmed) return false;
    uint32_t ahead = 1u << c->self, current = ahead; /* counting is cheaper than sorting, and mostly enough */
    for (uint8_t i = 0; i < c->nodes; i++) {
        ahead |= (uint32_t)(l->members[i].round > l->round_confirmed) << i;
        current |= (uint32_t)(l->members[i].round == l->round) << i;
    }
    if (!leadership_is_quorum(l, quorum, ahead)) return false;
    l->round_confirmed = current == ahead || leadership_is_quorum(l, quorum, current)
                             ? l->round
                             : leadership_reached(l, c, offsetof(struct member, round), l->round, quorum);
    return true;
}

/* A node that has heard from a leader waits at least one election timeout before it votes for another. Suppose that a
 * quorum has answered a message of the leader. Then no other leader can be elected for one election timeout, counted
 * from the time at which the leader *sent* the message. The leader measures this time on its own clock, and shortens it
 * because clocks may run at different rates (Ongaro's thesis, section 6.4.1):
 *
 *     lease end = time of sending + election timeout * (1 - clock_drift_ppm / 1,000,000)
 *
 * For example, with a timeout of 300 ms and 5 % of drift, a round that was sent at 1,000 ms gives a lease until
 * 1,285 ms, however late its answers arrive.
 *
 * A replica that restarts waits for one election timeout before it votes, as if it had just heard from a leader. */
void leadership_extend_lease(struct leadership *l, const struct config *c, uint64_t start_ns) {
    if (l->lease_forbidden || l->round - l->round_confirmed >= ROUNDS_KEPT) return;
    uint64_t drift_ppm = c->clock_drift_ppm_max < PPM ? c->clock_drift_ppm_max : PPM;
    uint64_t until_ns = start_ns + c->election_timeout_ns / PPM * (PPM - drift_ppm);
    if (until_ns > l->lease_until_ns) l->lease_until_ns = until_ns;
}

/*| @term read-modes [targets/store]
 *| How the bundled protocols serve reads, and when a lease read is safe.
 *|
 *| There are four [read modes](kv.md#reads). Where another node serves reads than writes, a client remembers one node
 *| for each. Reads that arrive while the leader is waiting for a quorum share the next round. A new leader serves no
 *| reads until it knows how much of the log is committed. In Raft, it must first commit an entry of its own term.
 *|
 *| A leader's lease lasts for one election timeout, less `clock_drift_ppm`, from when it sent a message that a quorum
 *| has answered. This is safe as long as the slowest clock runs at least (1 - `clock_drift_ppm` / 1,000,000) times as
 *| fast as the fastest. With the default of 50000, this factor is 0.95. If the clocks differ more, lease reads can be
 *| stale. That includes a clock that stops while its machine is suspended.
 *|
 *| Once the clocks of a run have differed by more than `clock_drift_ppm`, a correct lease may overlap a later term.
 *| From then on, only a stale read counts against it.
 *|
 *| Once a leader has told its successor to take over, it uses no lease for the rest of its term, because the chosen
 *| successor starts its election without waiting. A handover ends only the lease of the leader that hands over. */
bool leadership_takes_read(const struct leadership *l, const struct config *c, uint8_t leader, uint64_t applied,
                           uint64_t token, struct effects *fx) {
    assert(token != 0);
    bool waits = false;
    if (c->reads == READ_LOCAL)
        effect_read_ready(token, applied, fx);
    else if (leader != c->self)
        effect_respond(token, STATUS_NOT_LEADER, leader, fx);
    else if (read_queue_is_full(&l->reads))
        effect_respond(token, STATUS_BUSY, leader, fx);
    else
        waits = true;
    return waits;
}

bool leadership_add_read(struct leadership *l, uint64_t token, uint64_t index, bool certain) {
    read_queue_add(&l->reads, token, index, certain ? 0 : l->round + 1);
    return !certain && l->round_confirmed == l->round;
}

bool leadership_serve_reads(struct leadership *l, uint64_t applied, struct effects *fx) {
    uint64_t highest = read_queue_serve(&l->reads, l->round_confirmed, applied, fx);
    return highest > l->round && l->round_confirmed == l->round && !fx->more_events;
}

bool leadership_transfer(struct leadership *l, const struct config *c, uint8_t to, uint64_t now_ns) {
    uint32_t voters = l->configuration.voters ? l->configuration.voters : mask_of_first(c->nodes);
    voters &= ~(1u << c->self);
    if (to == NODE_NONE) {
        EACH_PLACE(i, voters) {
            if (to == NODE_NONE || l->members[i].match > l->members[to].match) to = (uint8_t)i;
        }
    }
    if (to >= c->nodes || !(voters >> to & 1)) return false;
    l->transfer_to = to;
    l->transfer_sent = false;
    l->transfer_deadline_ns = now_ns + c->election_timeout_ns;
    return true;
}

bool leadership_hands_over(struct leadership *l, uint64_t last) {
    if (l->transfer_to == NODE_NONE || l->transfer_sent || l->members[l->transfer_to].match != last) return false;
    l->transfer_sent = true;
    /* The successor's election ignores leases, even if the message arrives late, so this leader takes no more
     * leases. */
    l->lease_forbidden = true;
    l->lease_until_ns = 0;
    return true;
}

static void arm(struct election_timer *t, uint8_t timer, uint64_t now_ns, struct effects *fx) {
    t->armed_ns = t->deadline_ns;
    effect_timer(timer, t->deadline_ns - now_ns, fx);
}

void election_timer_set(struct election_timer *t, uint8_t timer, uint64_t now_ns, uint64_t delay_ns,
                        struct effects *fx) {
    t->deadline_ns = now_ns + delay_ns;
    /* A timer that fires early is set again for the rest: cheaper than moving it at every heartbeat. */
    if (t->armed_ns && t->armed_ns <= t->deadline_ns) return;
    arm(t, timer, now_ns, fx);
}

void election_timer_reset(struct election_timer *t, uint8_t timer, const struct config *c, uint64_t now_ns,
                          struct prng *prng, struct effects *fx) {
    uint64_t timeout_ns = c->election_timeout_ns;
    uint64_t extra_ns = fx->timeout_random ? fx->timeout_random % timeout_ns : prng_below(prng, timeout_ns);
    election_timer_set(t, timer, now_ns, timeout_ns + extra_ns, fx);
}

bool election_timer_due(struct election_timer *t, uint8_t timer, uint64_t now_ns, bool leads, struct effects *fx) {
    t->armed_ns = 0;
    if (leads) return false;
    if (now_ns >= t->deadline_ns) return true;
    arm(t, timer, now_ns, fx);
    return false;
}

/* What the leader knew of another incarnation in this place is void. */
static bool add_peer(struct leadership *l, uint8_t place, uint32_t incarnation, uint64_t now_ns) {
    if (leadership_has_peer(l, place, incarnation)) return false;
    l->peers |= (uint16_t)(1u << place);
    l->members[place] = (struct member){.contact_ns = now_ns, .incarnation = incarnation};
    return true;
}

bool leadership_invite(struct leadership *l, const struct config *c, uint8_t place, uint32_t incarnation,
                       uint64_t now_ns) {
    if (place == c->self || place >= c->nodes || members_all(&l->configuration) >> place & 1) return false;
    bool added = add_peer(l, place, incarnation, now_ns);
    l->members[place].guest_until_ns = now_ns + GUEST_TIMEOUTS * c->election_timeout_ns;
    return added;
}

uint16_t leadership_configure(struct leadership *l, const struct config *c, const struct members *m, uint64_t now_ns) {
    uint32_t left = members_all(&l->configuration) & ~(uint32_t)members_all(m), added = 0;
    l->configuration = *m;
    l->alone = members_voting(m) == 1u << c->self;
    EACH_PLACE(place, left) leadership_invite(l, c, (uint8_t)place, l->members[place].incarnation, now_ns);
    EACH_PLACE(place, members_all(m) & mask_of_first(c->nodes) & ~(1u << c->self)) {
        if (add_peer(l, (uint8_t)place, m->id[place].incarnation, now_ns)) added |= 1u << place;
    }
    return (uint16_t)added;
}

static void answer(uint64_t token, enum status status, const char *reason, const struct config *c, struct effects *fx) {
    effect_respond(token, status, c->self, fx);
    fx->items[fx->count - 1].reason = reason;
}

void leadership_take_change(struct leadership *l, const struct config *c, uint8_t leader, uint64_t token,
                            const struct member_change *wanted, struct effects *fx) {
    assert(token != 0);
    if (leader != c->self)
        effect_respond(token, STATUS_NOT_LEADER, leader, fx);
    else if ((wanted->voters | wanted->learners | wanted->remove) >> c->nodes)
        answer(token, STATUS_REFUSED, members_refusal_text(CHANGE_REFUSED_MALFORMED), c, fx);
    else if (l->change.token)
        effect_respond(token, STATUS_BUSY, leader, fx);
    else
        l->change = (struct pending_change){.token = token, .wanted = *wanted};
}

static void finish(struct leadership *l, enum status status, const char *reason, const struct config *c,
                   struct effects *fx) {
    answer(l->change.token, status, reason, c, fx);
    l->change.token = 0;
}

/* Whether the learners got neither entries nor more of a snapshot for an election timeout. */
static bool is_stalled(struct leadership *l, const struct config *c, uint32_t learners, uint64_t now_ns) {
    struct pending_change *p = &l->change;
    uint64_t matched = 0, received = 0;
    EACH_PLACE(place, learners) {
        uint64_t match = l->members[place].match;
        matched += match < p->target ? match : p->target;
        received += l->members[place].snapshot.offset;
    }
    if (matched > p->matched || received > p->received) {
        p->matched = matched;
        p->received = received;
        p->progress_ns = now_ns;
    }
    return now_ns - p->progress_ns > c->election_timeout_ns;
}

/* In each round, the learners fetch what the leader had when it began. They have caught up when that takes less than an
 * election timeout (Ongaro's thesis, section 4.2.1). A round without progress ends as well, so a change never hangs. */
static bool have_caught_up(struct leadership *l, const struct config *c, uint32_t learners, uint64_t last,
                           uint64_t now_ns) {
    struct pending_change *p = &l->change;
    if (p->rounds) {
        bool complete = true;
        EACH_PLACE(place, learners) {
            complete &= l->members[place].match >= p->target && l->members[place].round > p->quorum_round;
        }
        if (complete && now_ns - p->round_began_ns <= c->election_timeout_ns) return true;
        if (!complete && !is_stalled(l, c, learners, now_ns)) return false;
    }
    p->rounds++;
    p->target = last;
    p->quorum_round = l->round;
    p->round_began_ns = p->progress_ns = now_ns;
    return false;
}

bool leadership_next_configuration(struct leadership *l, const struct config *c, const struct members *m, uint64_t last,
                                   uint64_t now_ns, struct members *next, struct effects *fx) {
    struct pending_change *p = &l->change;
    if (!p->token && !m->outgoing) return false;
    enum change_step step = members_step(m, &p->wanted, 0, next);
    if (step == CHANGE_CATCH_UP) {
        uint32_t learners = p->wanted.voters & m->learners & ~(1u << c->self);
        sometimes_in_change(fx, !p->rounds, "a learner began to catch up");
        if (have_caught_up(l, c, learners, last, now_ns)) step = members_step(m, &p->wanted, p->wanted.voters, next);
    }
    switch (step) {
    case CHANGE_NEXT:
        if (l->transfer_to != NODE_NONE) return false; /* the successor must be able to reach the end of the log */
        p->begun = true;
        return true;
    case CHANGE_CATCH_UP:
        if (p->rounds > CATCH_UP_ROUNDS_MAX)
            finish(l, STATUS_GIVEN_UP, "a new node did not catch up in 10 rounds, and stays a learner", c, fx);
        break;
    case CHANGE_DONE: finish(l, STATUS_OK, nullptr, c, fx); break;
    default: finish(l, STATUS_REFUSED, members_refusal_text(step), c, fx); break;
    }
    return false;
}

size_t read_queue_memory(const struct limits *l) {
    return l->reads_max * sizeof(struct read);
}

void read_queue_init(struct read_queue *q, const struct limits *l, void *memory) {
    *q = (struct read_queue){.items = memory, .count_max = l->reads_max};
}

bool read_queue_is_full(const struct read_queue *q) {
    return q->count == q->count_max;
}

void read_queue_add(struct read_queue *q, uint64_t token, uint64_t index, uint64_t round) {
    assert(!read_queue_is_full(q));
    q->items[q->count++] = (struct read){token, index, round};
}

uint64_t read_queue_serve(struct read_queue *q, uint64_t round_confirmed, uint64_t applied, struct effects *fx) {
    uint64_t highest = 0;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < q->count; i++) {
        struct read read = q->items[i];
        if (read.round <= round_confirmed && read.index <= applied) {
            effect_read_ready(read.token, read.index, fx);
            continue;
        }
        if (read.round > highest) highest = read.round;
        q->items[kept++] = read;
    }
    q->count = kept;
    return highest;
}

void read_queue_drop(struct read_queue *q, struct effects *fx) {
    for (uint32_t i = 0; i < q->count; i++) effect_respond(q->items[i].token, STATUS_NOT_LEADER, NODE_NONE, fx);
    q->count = 0;
}
