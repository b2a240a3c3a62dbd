/* The normal case. The primary gives a batch the next sequence number, and sends it in a PRE_PREPARE. Then, at each
 * replica, the batch is:
 *
 * - *pre-prepared* once the replica has accepted it, and no other for that number in this view. It sends a PREPARE.
 * - *prepared* once 2f + 1 replicas have pre-prepared it. No other batch can be, in this view. It sends a COMMIT.
 * - *committed* once 2f + 1 replicas have prepared it. Every later view will keep it.
 *
 * A replica that has missed messages may also rely on f + 1 others, since one of them is correct: it accepts what they
 * have accepted, and commits what they have executed. */
#include "targets/protocols/pbft/pbft_internal.h"

static uint32_t count_votes(const struct pbft *p, const struct votes *v, uint64_t digest) {
    uint32_t count = 0;
    for (uint8_t i = 0; i < p->c.nodes; i++)
        count += v->of[i] == digest || (PLANTED_BUG(p, ignores_digests) && v->of[i]);
    return count;
}

/* Returns a digest with so many votes, or 0. */
static uint64_t certified(const struct pbft *p, const struct votes *v, uint32_t needed) {
    for (uint32_t i = 0; i + needed <= p->c.nodes; i++)
        if (v->of[i] && count_votes(p, v, v->of[i]) >= needed) return v->of[i];
    return 0;
}

bool pbft_is_prepared(const struct pbft *p, struct pbft_slot *s) {
    return s->accepted && pbft_log_version(s, s->accepted)->prepared == p->meta.view;
}

static void send_vote(struct pbft *p, uint32_t to, uint8_t kind, struct pbft_slot *s, struct effects *fx) {
    struct pbft_message m = {kind, .sequence = s->sequence, .digest = s->accepted};
    if (kind == PBFT_PRE_PREPARE) m.data = pbft_log_batch(p, s, s->accepted);
    pbft_send(p, to, m, s->written, fx);
}

/* A NEW_VIEW has proposed the batches up to `top`. For those, the primary votes like a backup. */
static uint8_t first_vote(const struct pbft *p, const struct pbft_slot *s) {
    return pbft_is_primary(p) && s->sequence > p->meta.top ? PBFT_PRE_PREPARE : PBFT_PREPARE;
}

void pbft_resend_votes(struct pbft *p, uint8_t to, struct pbft_slot *s, struct effects *fx) {
    if (s->accepted) send_vote(p, 1u << to, s->prepares.of[to] ? PBFT_PREPARE : first_vote(p, s), s, fx);
    if (pbft_is_prepared(p, s)) send_vote(p, 1u << to, PBFT_COMMIT, s, fx);
}

/* Returns whether the slot has the batch with this digest now. Takes it from `m`, or else asks for it. Votes often
 * overtake a PRE_PREPARE, so the first request waits for a heartbeat. */
static bool obtain(struct pbft *p, struct pbft_slot *s, uint64_t digest, const struct pbft_message *m,
                   struct effects *fx) {
    if (!digest) return false;
    if (pbft_log_version(s, digest)) return true;
    bool is_here = m && m->digest == digest && pbft_has_batch(m->kind);
    if (is_here || digest == pbft_digest(bytes_of(nullptr, 0))) {
        pbft_log_store(p, s, digest, is_here ? m->data : bytes_of(nullptr, 0), fx);
        return true;
    }

    if (!s->fetch_ns) s->fetch_ns = p->now + (s->sequence > p->meta.top ? p->c.heartbeat_ns : 0);
    if (p->now < s->fetch_ns) return false;
    s->fetch_ns = p->now + p->c.election_timeout_ns;
    struct pbft_message fetch = {PBFT_FETCH_BATCH, .sequence = s->sequence, .digest = digest};
    pbft_send(p, other_places(&p->c), fetch, 0, fx);
    return false;
}

static void try_pre_prepare(struct pbft *p, struct pbft_slot *s, const struct pbft_message *m, struct effects *fx) {
    if (s->accepted || !p->meta.active) return;
    if (!s->proposed) s->proposed = certified(p, &s->prepares, p->weak);
    if (!obtain(p, s, s->proposed, m, fx)) return;
    pbft_log_mark(p, s, PBFT_PRE_PREPARED, s->proposed, fx);
    if (s->sequence > p->executed) pbft_requests_on_ordered(p, pbft_log_batch(p, s, s->accepted));
    send_vote(p, other_places(&p->c), first_vote(p, s), s, fx);
}

static void try_prepare(struct pbft *p, struct pbft_slot *s, struct effects *fx) {
    if (!s->accepted || pbft_is_prepared(p, s) || count_votes(p, &s->prepares, s->accepted) < p->quorum) return;
    pbft_log_mark(p, s, PBFT_PREPARED, s->accepted, fx);
    send_vote(p, other_places(&p->c), PBFT_COMMIT, s, fx);
}

/* The replica's own COMMIT counts only once a crash cannot undo it, like those of the others. */
static void try_commit(struct pbft *p, struct pbft_slot *s, const struct pbft_message *m, struct effects *fx) {
    if (s->committed) return;
    if (pbft_is_prepared(p, s) && s->written <= p->durable) s->commits.of[p->c.self] = s->accepted;
    uint64_t digest = certified(p, PLANTED_BUG(p, skips_commit_phase) ? &s->prepares : &s->commits, p->quorum);
    if (!digest) digest = certified(p, &s->executions, PLANTED_BUG(p, trusts_one_peer) ? 1 : p->weak);
    if (obtain(p, s, digest, m, fx)) pbft_log_mark(p, s, PBFT_COMMITTED, digest, fx);
}

static void advance(struct pbft *p, struct pbft_slot *s, const struct pbft_message *m, struct effects *fx) {
    try_pre_prepare(p, s, m, fx);
    try_prepare(p, s, fx);
    try_commit(p, s, m, fx);
}

void pbft_advance(struct pbft *p, uint64_t first, uint64_t last, struct effects *fx) {
    if (first <= p->meta.low) first = p->meta.low + 1;
    for (uint64_t n = first; n <= last && n <= p->meta.low + p->window; n++) {
        struct pbft_slot *s = pbft_log_find(p, n);
        if (s) advance(p, s, nullptr, fx);
    }
}

/* Like the other protocols, it has inflight_max messages of data under way. But each batch costs 2n(n - 1) messages, so
 * beyond the first few, it goes on only while the batches are large. */
static bool has_room_for_batch(const struct pbft *p) {
    uint64_t in_flight = p->assigned - p->executed;
    if (in_flight >= p->c.limits.inflight_max || p->assigned >= p->meta.low + p->window) return false;
    return in_flight < SMALL_BATCHES_MAX || p->last_batch_was_large;
}

void pbft_propose(struct pbft *p, struct effects *fx) {
    if (!p->meta.active || !pbft_is_primary(p)) return;
    if (p->assigned < p->executed) p->assigned = p->executed;
    while (has_room_for_batch(p)) {
        struct bytes batch = pbft_requests_next_batch(p, fx);
        if (!batch.size) return;
        struct pbft_slot *s = pbft_log_slot(p, ++p->assigned);
        s->proposed = pbft_digest(batch);
        pbft_log_store(p, s, s->proposed, batch, fx);
        advance(p, s, nullptr, fx);
    }
}

/* The primary is free to choose only beyond the batches that its view has taken over.
 *
 * A faulty one can make the replica store and vote for one batch for each number of the window. It can send others
 * another batch, leave gaps, or leave out requests; suspicion.c then ends its view. requests.c says which old
 * requests it can order again. */
static void on_pre_prepare(struct pbft *p, struct pbft_slot *s, const struct pbft_message *m, struct effects *fx) {
    bool is_taken_over = m->sequence <= p->meta.top && !PLANTED_BUG(p, proposal_below_top);
    if (!p->meta.active || is_taken_over || !pbft_requests_are_witnessed(p, m->data, fx)) return;
    if (s->accepted && !(PLANTED_BUG(p, accepts_second_proposal) && s->accepted != m->digest)) return;
    if (s->committed != m->digest && !pbft_requests_admit_copies(p, m->data, fx)) {
        /* A correct primary cannot take the batch back. So wait for it, and end the view if no evidence comes. */
        if (m->sequence > p->assigned) p->assigned = m->sequence;
        return;
    }
    s->accepted = 0;
    s->proposed = m->digest;
}

/* PREPARE, COMMIT, EXECUTED: a faulty sender has one vote of each kind in a slot of the window, and each step needs a
 * correct replica's, too. BATCH: the replica keeps the batch only if it has other reasons to want that digest. It asks
 * all replicas for a missing batch, so it waits for none in particular. */
void pbft_agreement_on_message(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx) {
    bool is_vote = m->kind != PBFT_EXECUTED && m->kind != PBFT_BATCH;
    struct pbft_slot *s = is_vote && m->view != p->meta.view ? nullptr : pbft_log_slot(p, m->sequence);
    if (!s) return;
    if (m->kind == PBFT_PRE_PREPARE) on_pre_prepare(p, s, m, fx);
    if (m->kind == PBFT_PRE_PREPARE || m->kind == PBFT_PREPARE) s->prepares.of[from] = m->digest;
    if (m->kind == PBFT_COMMIT) s->commits.of[from] = m->digest;
    if (m->kind == PBFT_EXECUTED) s->executions.of[from] = m->digest;
    advance(p, s, m, fx);
}

/* A faulty sender gets one batch. The replica stores nothing. */
void pbft_agreement_on_fetch(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx) {
    struct pbft_slot *s = pbft_log_find(p, m->sequence);
    if (!s || !pbft_log_version(s, m->digest)) return;
    struct pbft_message answer = {PBFT_BATCH, .sequence = m->sequence, .digest = m->digest};
    answer.data = pbft_log_batch(p, s, m->digest);
    pbft_send(p, 1u << from, answer, 0, fx);
}

static void execute_batch(struct pbft *p, struct bytes batch, struct effects *fx) {
    struct effect *whole = effect_add(fx, EFFECT_BACKLOG);
    whole->index = ++p->executed;
    whole->bytes = batch;
    struct entry e = {.index = p->executed, .kind = batch.size ? ENTRY_COMMAND : ENTRY_NOOP};
    if (!batch.size) effect_apply(&e, 0, fx);
    while (pbft_batch_next(&batch, &e.payload)) effect_apply(&e, pbft_requests_on_executed(p, e.payload), fx);
    if (p->executed == p->inherited) p->requests.next = 0; /* the primary has held back the guarded requests */
    p->last_batch_ns = p->executed_ns = p->suspicion.progress_ns = p->now;
}

void pbft_execute(struct pbft *p, struct effects *fx) {
    for (struct pbft_slot *s; !p->installing && (s = pbft_log_find(p, p->executed + 1)) && s->committed;) {
        bool ends_period = s->sequence % p->meta.period == 0;
        if (ends_period && p->checkpointing) return;
        if (fx->count > EXECUTED_EFFECTS_MAX) {
            effect_timer(TIMER_EXECUTE, 0, fx);
            return;
        }
        execute_batch(p, pbft_log_batch(p, s, s->committed), fx);
        if (ends_period) pbft_checkpoint_take(p, fx);
    }
}
