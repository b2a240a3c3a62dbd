/* The invariants of reads and leases; read_invariants.h defines them. */
#include "targets/protocols/read_invariants.h"

static uint64_t clock_of(const struct reads_observed *r, uint8_t node) {
    return r->clock_ns(r->ctx, node);
}

static double to_ms(uint64_t ns) {
    return (double)ns / NS_PER_MS;
}

static void enter_term(struct reader_seen *n, uint64_t term) {
    *n = (struct reader_seen){.term = term, .released_ns = UINT64_MAX};
}

void reads_observe_reset(struct reads_observed *r, uint8_t node, bool is_new_member) {
    enter_term(&r->node[node], 0);
    if (is_new_member) r->loyalty[node] = (struct loyalty){};
}

/* Returns the time of the latest question that a quorum has confirmed. The nodes in `present` confirm anything. */
static uint64_t confirmed_by_quorum(const struct reads_observed *r, uint8_t node, uint32_t present) {
    const struct members *members = r->members(r->ctx, node);
    uint64_t times_ns[NODES_MAX];
    EACH_PLACE(place, members_voting(members)) {
        const struct peer_seen *peer = &r->node[node].peer[place];
        bool is_member = peer->confirmed_by == members->id[place].incarnation;
        times_ns[place] = present >> place & 1 ? UINT64_MAX : is_member ? peer->confirmed_ns : 0;
    }
    uint64_t confirmed_ns = members_reached(members, times_ns);
    return confirmed_ns == UINT64_MAX ? clock_of(r, node) : confirmed_ns;
}

/* A quorum counts if it was one at any time, since the members may change while a confirmed read waits to be served. */
static void count_confirmations(struct reads_observed *r, uint8_t node) {
    struct reader_seen *n = &r->node[node];
    uint64_t confirmed_ns = confirmed_by_quorum(r, node, 1u << node);
    if (confirmed_ns > n->confirmed_ns) n->confirmed_ns = confirmed_ns;
}

/* The node relies on a lease that lasts until end_ns. */
static void check_lease(struct reads_observed *r, uint8_t node, uint64_t end_ns) {
    const struct reader_seen *n = &r->node[node];
    uint64_t drift_ppm = r->drift_ppm_max < PPM ? r->drift_ppm_max : PPM;
    uint64_t length_ns = r->election_timeout_ns - r->election_timeout_ns / PPM * drift_ppm;
    if (!n->confirmed_ns)
        invariant_broken(r->observer, "leases rest on a quorum",
                         "n%u relies on a lease, but no quorum has confirmed its term %llu", node + 1u, U(n->term));
    else if (end_ns > n->confirmed_ns + length_ns)
        invariant_broken(r->observer, "leases rest on a quorum",
                         "n%u relies on a lease until %.3f ms after it sent the last message that a quorum has "
                         "confirmed, but only %.3f ms are safe",
                         node + 1u, to_ms(end_ns - n->confirmed_ns), to_ms(length_ns));
    else if (end_ns > n->released_ns)
        invariant_broken(r->observer, "leases exclude writes",
                         "n%u relies on its lease of term %llu for %.3f ms after %s", node + 1u, U(n->term),
                         to_ms(end_ns - n->released_ns), n->released_by);
}

static void release(struct reads_observed *r, uint8_t node, const char *cause) {
    struct reader_seen *n = &r->node[node];
    if (n->released_by) return;
    n->released_ns = clock_of(r, node);
    n->released_by = cause;
}

static void end_earlier_terms(struct reads_observed *r, uint64_t term, const char *cause) {
    for (uint8_t node = 0; node < r->observer->nodes; node++) {
        const struct reader_seen *n = &r->node[node];
        if (n->term >= term || r->clocks_diverged) continue;
        release(r, node, cause);
        if (n->lease_end_ns) check_lease(r, node, n->lease_end_ns);
    }
}

static void learn_of_end(struct reads_observed *r, uint8_t node, uint64_t term) {
    if (term > r->ended_term[node]) r->ended_term[node] = term;
}

/* A node knows first hand that its own leadership has ended, and that its election has ended all earlier ones. */
static void learn_from_role(struct reads_observed *r, uint8_t node, struct meaning sent) {
    if (r->observer->node[node].role != ROLE_LEADER || sent.kind == MEANS_HANDOVER)
        learn_of_end(r, node, r->led_term[node]);
    if (sent.kind != MEANS_QUESTION) return;
    r->led_term[node] = sent.term;
    learn_of_end(r, node, sent.term - 1);
}

/* It does not matter whether the leader really has a lease. If no chain of messages has told the voter otherwise, the
 * voter would do the same in a run in which it has one. */
static void check_loyalty(struct reads_observed *r, uint8_t node, uint64_t term) {
    const struct loyalty *promise = &r->loyalty[node];
    uint64_t now_ns = clock_of(r, node);
    if (term <= promise->term || now_ns >= promise->until_ns || r->ended_term[node] >= promise->term) return;

    invariant_broken(r->observer, "voters keep a lease",
                     "n%u entered term %llu, although the lease of n%u in term %llu may rest on it for %.3f ms more",
                     node + 1u, U(term), promise->leader + 1u, U(promise->term), to_ms(promise->until_ns - now_ns));
}

/* The reader's question shows that it was in this term after its reads arrived, so it counts for the quorum. */
static void check_vouching(struct reads_observed *r, uint8_t node, uint8_t reader) {
    struct peer_seen *peer = &r->node[node].peer[reader];
    if (confirmed_by_quorum(r, node, 1u << node | 1u << reader) < peer->unvouched_ns)
        invariant_broken(r->observer, "reads rest on a quorum",
                         "n%u let n%u serve reads, but no quorum has confirmed term %llu since n%u asked", node + 1u,
                         reader + 1u, U(r->node[node].term), reader + 1u);
    peer->unvouched_ns = 0;
}

void reads_observe_send(struct reads_observed *r, uint8_t node, uint8_t to, struct bytes message,
                        struct read_note *note) {
    const struct reader_seen *n = &r->node[node];
    struct meaning meaning = r->observer->protocol->invariants->meaning(message);
    bool is_current = meaning.term == n->term;
    if (r->leases) learn_from_role(r, node, meaning);
    *note = (struct read_note){meaning, .ended_term = r->ended_term[node]};

    switch (meaning.kind) {
    case MEANS_NOTHING: break;
    case MEANS_QUESTION: note->asked_ns = clock_of(r, node); break;
    case MEANS_CONFIRMATION:
        note->asked_ns = r->asked_ns[node][to];
        if (is_current && n->question_ns)
            r->loyalty[node] = (struct loyalty){n->term, n->question_ns + r->election_timeout_ns, to};
        break;
    case MEANS_VOUCHING:
        note->asked_ns = r->asked_ns[node][to];
        check_vouching(r, node, to);
        break;
    case MEANS_HANDOVER:
        if (is_current) release(r, node, "it has handed over");
        break;
    }
}

static void on_question(struct reads_observed *r, uint8_t node, uint8_t from, const struct read_note *note) {
    struct reader_seen *n = &r->node[node];
    if (note->meaning.term < n->term) return;
    if (note->asked_ns > r->asked_ns[node][from]) r->asked_ns[node][from] = note->asked_ns;

    /* A question of a later term may still be ignored. If it is not, the next one begins the promise. */
    if (note->meaning.term > n->term) return;
    n->question_ns = clock_of(r, node);
    if (!n->peer[from].unvouched_ns) n->peer[from].unvouched_ns = n->question_ns;
}

void reads_observe_message(struct reads_observed *r, uint8_t node, const struct read_note *note) {
    struct reader_seen *n = &r->node[node];
    struct peer_seen *peer = &n->peer[r->observer->input_from];
    learn_of_end(r, node, note->ended_term);
    if (note->meaning.kind == MEANS_QUESTION) on_question(r, node, r->observer->input_from, note);
    if (note->meaning.term != n->term || note->asked_ns <= n->confirmed_ns) return;

    if (note->meaning.kind == MEANS_VOUCHING) n->confirmed_ns = note->asked_ns;
    if (note->meaning.kind != MEANS_CONFIRMATION) return;
    if (note->asked_ns >= peer->confirmed_ns) {
        peer->confirmed_ns = note->asked_ns;
        peer->confirmed_by = r->observer->input_incarnation;
    }
    count_confirmations(r, node);
}

static uint64_t *arrival_of(struct reads_observed *r, uint8_t node, uint64_t token) {
    bool fresh;
    return map64_put(&r->arrival_of, token << 8 | node, &fresh); /* the driver reuses a few small tokens */
}

void reads_observe_arrival(struct reads_observed *r, uint8_t node, uint64_t token) {
    *arrival_of(r, node, token) = clock_of(r, node);
}

void reads_observe_served(struct reads_observed *r, uint8_t node, uint64_t token) {
    const struct reader_seen *n = &r->node[node];
    uint64_t arrival_ns = *arrival_of(r, node, token);
    if (n->confirmed_ns < arrival_ns) count_confirmations(r, node);
    if (n->confirmed_ns >= arrival_ns) return;

    if (r->leases)
        check_lease(r, node, arrival_ns);
    else
        invariant_broken(r->observer, "reads rest on a quorum",
                         "n%u served a read, but no quorum has confirmed a message that it sent after the read arrived",
                         node + 1u);
}

void reads_observe_step(struct reads_observed *r, uint8_t node, const struct probe *p) {
    struct reader_seen *n = &r->node[node];
    bool voters_wait = r->leases && !r->observer->protocol->invariants->elects_during_lease;
    uint64_t term_before = n->term; /* a leader can commit and then begin an election in one step */
    if (voters_wait && p->term > n->term) check_loyalty(r, node, p->term);
    if (p->term != n->term) enter_term(n, p->term);
    if (r->observer->node[node].voting == 1u << node) count_confirmations(r, node);
    if (!r->leases) return;

    if (p->lease_end_ns != n->lease_end_ns) count_confirmations(r, node); /* the voters may be fewer by now */
    n->lease_end_ns = p->lease_end_ns;
    if (n->lease_end_ns) check_lease(r, node, n->lease_end_ns);

    if (voters_wait && p->role == ROLE_LEADER) end_earlier_terms(r, p->term, "a later term has got a leader");
    if (p->commit_index > r->committed) {
        r->committed = p->commit_index;
        end_earlier_terms(r, term_before, "a later term has committed an entry");
    }
}

void reads_observe_drift(struct reads_observed *r, int64_t slowest_ppm, int64_t fastest_ppm) {
    int64_t whole = (int64_t)PPM;
    if ((whole + slowest_ppm) * whole < (whole + fastest_ppm) * (whole - r->drift_ppm_max)) r->clocks_diverged = true;
}
