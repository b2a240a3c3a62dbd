/* The requests that wait for their execution, in the order of their arrival. A client sends its request to every
 * replica, and each of them answers. A request is known by its digest, since clients make their commands unique. One
 * that a client sends again after its execution may be ordered again.
 *
 * The end of a lease is not a client's request, but a reading of a clock, and the primary's clock proves nothing. So
 * each replica that sees the lease expire tells the others, and becomes a *witness*. The primary orders the command
 * once it has 2f + 1 witnesses, and a backup accepts it with f + 1.
 *
 * A client's request is authentic for ever, so a faulty replica can pass on old ones. A copy of a read or of a command
 * in an expired session does nothing. The other copies (enum copy_effect) can expire the sessions of all clients, or
 * repeat a write, so these requests are *guarded*. No replica can remember all that it has executed. Instead, it asks
 * for evidence that a client is still waiting. A witness of a guarded request is a replica that has it from the client
 * itself, and has not executed it since:
 *
 * 1. The primary orders the request if the client has sent it in this view, or if it knows of f + 1 witnesses.
 * 2. A backup accepts it once in a view, if it is a witness or knows of f + 1, counting the primary. Usually the
 *    client's own copy has arrived first, so this costs no message. A backup that has missed it follows f + 1 votes.
 * 3. A witness that has waited for a while tells all replicas. A backup blames the primary only with 2f + 1 witnesses,
 *    because f + 1 of those are correct and have told the primary, too.
 *
 * So some correct replica has been waiting for each guarded request that is ordered, and its execution ends that wait.
 * Until then, a faulty primary can give it a different number at each backup, but no more than that.
 *
 * The price is a view change if a request reaches only the primary, and its client does not send it again. */
#include "targets/protocols/pbft/pbft_internal.h"

enum { LIFETIME_TIMEOUTS = 40 }; /* a client that still waits after this time has sent its request again */

/* A correct primary may order a command that its session has passed, for example if it has not yet executed the first
 * copy. So a backup accepts this many in a view without witnesses. Even if each of 14 backups accepts different ones,
 * they renew fewer than the store's 8,192 sessions, so a session that has just been used does not become the oldest. */
enum { RENEWALS_MAX = 512 };

static struct waiting_request *request_at(const struct request_queue *q, uint64_t index) {
    return &q->items[index & q->log.items_mask];
}

static struct waiting_request *find(const struct request_queue *q, struct bytes command) {
    uint64_t digest = pbft_digest(command);
    for (uint64_t i = q->buckets[digest / 2 % REQUEST_BUCKETS]; i >= q->log.first; i = request_at(q, i)->previous)
        if (request_at(q, i)->digest == digest) return request_at(q, i);
    return nullptr;
}

static struct refused_request *find_refused(struct request_queue *q, struct bytes command) {
    if (!q->has_refused) return nullptr;
    uint64_t digest = pbft_digest(command);
    struct refused_request *bucket = q->refused[digest / 2 % REFUSED_BUCKETS];
    for (struct refused_request *r = bucket; r < bucket + REFUSED_WAYS; r++)
        if (r->digest == digest) return r;
    return nullptr;
}

/* Under overload, each replica admits other requests. A backup must still accept those of the primary, so it remembers
 * the digests of the ones that it has refused. It does nothing else for them. */
static void note_refused(struct request_queue *q, struct bytes command) {
    if (find_refused(q, command)) return;
    uint64_t digest = pbft_digest(command);
    struct refused_request *bucket = q->refused[digest / 2 % REFUSED_BUCKETS];
    size_t moved = 0;
    while (moved < REFUSED_WAYS - 1 && bucket[moved].digest) moved++;
    memmove(bucket + 1, bucket, moved * sizeof *bucket);
    *bucket = (struct refused_request){digest};
    q->has_refused = true;
}

static bool needs_witnesses(const struct pbft *p, struct bytes command) {
    return p->c.rests_on_clock && p->c.rests_on_clock(command);
}

static enum copy_effect effect_of_copy(const struct pbft *p, struct bytes command, struct effects *fx) {
    bool is_trusting = p->weak == 1 || !fx->effect_of_copy || PLANTED_BUG(p, trusts_copies);
    return is_trusting ? COPY_DOES_NOTHING : fx->effect_of_copy(fx, command);
}

/* Whether a correct replica is among these witnesses. */
static bool is_vouched_for(const struct pbft *p, uint32_t witnesses) {
    return witnesses >> p->c.self & 1 || mask_count(witnesses) >= p->weak;
}

/* Whether the primary must order it. A batch that the primary has inherited may have a guarded request, and the backups
 * would refuse a second copy. So the primary executes those batches first. */
static bool is_ready(const struct pbft *p, const struct waiting_request *r) {
    if (!r->digest) return false;
    if (!r->is_guarded || !pbft_is_primary(p)) return mask_count(r->witnesses) >= p->quorum;
    if (p->executed < p->inherited) return false;
    return r->is_carried_over ? mask_count(r->witnesses) >= p->weak : is_vouched_for(p, r->witnesses);
}

static bool is_unordered(const struct pbft *p, const struct waiting_request *r) {
    return is_ready(p, r) && r->ordered != p->meta.view;
}

static void leave_share(struct request_queue *q, struct waiting_request *r) {
    if (r->sender != NODE_NONE) q->shares[r->sender] -= r->cost;
    r->sender = NODE_NONE;
}

static uint64_t end_request(struct request_queue *q, struct waiting_request *r) {
    leave_share(q, r);
    r->digest = 0;
    q->count--;
    while (q->log.first <= q->log.last && !request_at(q, q->log.first)->digest) log_compact(&q->log, q->log.first);
    return r->token;
}

static void give_up_oldest(struct request_queue *q, struct effects *fx) {
    uint64_t token = end_request(q, request_at(q, q->log.first));
    if (token) effect_respond(token, STATUS_UNKNOWN, NODE_NONE, fx);
}

static void give_up_before(struct pbft *p, uint64_t before_ns, struct effects *fx) {
    struct request_queue *q = &p->requests;
    while (q->count && request_at(q, q->log.first)->since_ns < before_ns) give_up_oldest(q, fx);
}

void pbft_requests_forget(struct pbft *p, struct effects *fx) {
    give_up_before(p, UINT64_MAX, fx);
    if (p->requests.has_refused) memset(p->requests.refused, 0, sizeof p->requests.refused);
    p->requests.has_refused = false;
}

/* The queue is a ring, so its oldest request holds the room of all later ones that have ended. Drops it and returns
 * true if those are many, or if no client waits for it here. */
static bool make_room(struct pbft *p, struct effects *fx) {
    struct request_queue *q = &p->requests;
    const struct waiting_request *oldest = request_at(q, q->log.first);
    bool is_hearsay = q->count && oldest->sender != NODE_NONE;
    if (!is_hearsay && 2 * (uint64_t)q->count >= q->log.last + 1 - q->log.first) return false;

    /* Otherwise a primary that serves the others quickly enough could put off a request unnoticed. */
    if (oldest->was_relayed && oldest->token && is_unordered(p, oldest)) q->overtaken_ns = p->now;
    give_up_oldest(q, fx);
    return true;
}

/* Returns NULL if the queue is full. */
static struct waiting_request *append(struct pbft *p, struct bytes command, struct effects *fx) {
    struct request_queue *q = &p->requests;
    while (!log_append(&q->log, 0, ENTRY_COMMAND, 0, command))
        if (!make_room(p, fx)) return nullptr;
    uint64_t digest = pbft_digest(command), *bucket = &q->buckets[digest / 2 % REQUEST_BUCKETS];
    struct waiting_request *r = request_at(q, q->log.last);
    *r = (struct waiting_request){digest, .previous = *bucket, .since_ns = p->now, .relayed_ns = p->now,
                                  .sender = NODE_NONE};
    r->is_guarded = effect_of_copy(p, command, fx) != COPY_DOES_NOTHING;
    if (!r->is_guarded && !needs_witnesses(p, command)) r->witnesses = mask_of_first(p->c.nodes);
    *bucket = q->log.last;
    q->count++;
    return r;
}

/* The shares of f faulty replicas together are a quarter of the queue's entries, and of its bytes. */
static struct waiting_request *append_to_share(struct pbft *p, uint8_t from, struct bytes command, struct effects *fx) {
    const struct limits *l = &p->c.limits;
    uint32_t *share = &p->requests.shares[from], cost_min = l->log_bytes_max / l->log_entries_max;
    if (*share >= l->log_bytes_max / 4 / (p->weak > 1 ? p->weak - 1 : 1)) return nullptr;
    struct waiting_request *r = append(p, command, fx);
    if (!r) return nullptr;
    r->sender = from;
    r->cost = command.size > cost_min ? (uint32_t)command.size : cost_min;
    *share += r->cost;
    return r;
}

static struct waiting_request *take(struct pbft *p, uint8_t from, struct bytes command, struct effects *fx) {
    bool is_own = from == p->c.self || PLANTED_BUG(p, unlimited_relays);
    struct waiting_request *r = find(&p->requests, command);
    bool is_new = !r;
    if (is_new) r = is_own ? append(p, command, fx) : append_to_share(p, from, command, fx);
    if (!r) return nullptr;
    if (is_own) leave_share(&p->requests, r);

    if (is_own && r->is_carried_over) {
        r->is_carried_over = false;
        p->requests.next = 0;
    }
    if (!is_new && !is_ready(p, r) && (!(r->witnesses >> from & 1) || PLANTED_BUG(p, unlimited_relays))) {
        r->since_ns = p->now;
        p->requests.next = 0;
    }
    r->witnesses |= (uint16_t)(1u << from);
    return r;
}

static void relay(struct pbft *p, uint32_t to, const struct writer *batch, struct effects *fx) {
    if (batch->size) pbft_send(p, to, (struct pbft_message){PBFT_REQUEST, .data = effects_keep(batch, fx)}, 0, fx);
}

void pbft_requests_on_propose(struct pbft *p, uint64_t token, struct bytes command, struct effects *fx) {
    struct waiting_request *r = token ? take(p, p->c.self, command, fx) : nullptr;
    if (!r) {
        if (effect_of_copy(p, command, fx) == COPY_ACTS_AGAIN) note_refused(&p->requests, command);
        if (token) effect_respond(token, STATUS_BUSY, p->c.self, fx);
        return;
    }
    if (r->token) effect_respond(r->token, STATUS_UNKNOWN, NODE_NONE, fx); /* an earlier try */
    r->token = token;

    if (!needs_witnesses(p, command)) return;
    struct writer batch = effects_scratch(fx);
    write_bytes(&batch, command);
    relay(p, other_places(&p->c), &batch, fx);
}

/* A faulty sender can relay old requests, and witness the end of leases that do not exist. Those fill only its own
 * share of the queue, for at most their lifetime. It is one witness, so it makes nobody wait for the end of a lease
 * or for a guarded request. Only the primary takes other requests from it, so it cannot give backups a reason to
 * suspect the primary. */
void pbft_requests_on_relay(struct pbft *p, uint8_t from, struct bytes batch, struct effects *fx) {
    for (struct bytes command; pbft_batch_next(&batch, &command);)
        if (pbft_is_primary(p) || needs_witnesses(p, command) || effect_of_copy(p, command, fx) != COPY_DOES_NOTHING)
            take(p, from, command, fx);
}

/* Returns false if the batch is full. */
static bool pack(const struct pbft *p, uint64_t index, struct writer *batch, uint32_t *count) {
    struct bytes command = log_payload(&p->requests.log, index);
    if (batch->size + command.size > p->c.limits.entry_bytes_max || ++*count > PBFT_BATCH_REQUESTS_MAX) return false;
    write_bytes(batch, command);
    return true;
}

struct bytes pbft_requests_next_batch(struct pbft *p, struct effects *fx) {
    struct request_queue *q = &p->requests;
    struct writer batch = effects_scratch(fx);
    if (q->next < q->log.first) q->next = q->log.first;
    for (uint32_t count = 0; q->next <= q->log.last; q->next++)
        if (is_unordered(p, request_at(q, q->next)) && !pack(p, q->next, &batch, &count)) break;
    if (!batch.size) return bytes_of(nullptr, 0);
    p->last_batch_was_large = q->next <= q->log.last || 2 * batch.size > p->c.limits.entry_bytes_max;
    return effects_keep(&batch, fx);
}

/* After an outage, each replica may be the last witness of other requests whose clients have given up. If each new
 * primary ordered its own, the backups would end one view after another. So the witnesses must speak again. */
void pbft_requests_on_view_change(struct pbft *p) {
    struct request_queue *q = &p->requests;
    q->renewals = 0;
    for (uint64_t i = q->log.first; i <= q->log.last; i++) {
        struct waiting_request *r = request_at(q, i);
        if (!r->is_guarded) continue;
        r->witnesses &= (uint16_t)(1u << p->c.self);
        r->is_carried_over = true;
        r->relayed_ns = 0;
    }
}

static bool is_due_for_relay(const struct pbft *p, const struct waiting_request *r) {
    uint64_t pause_ns = p->c.election_timeout_ns / 2 + (r->relayed_ns > r->since_ns ? r->relayed_ns - r->since_ns : 0);
    bool may_relay = r->is_guarded ? r->digest && r->witnesses >> p->c.self & 1 : is_ready(p, r);
    return may_relay && r->ordered != p->meta.view && p->now - r->relayed_ns >= pause_ns;
}

/* The client may have given up, and its session has executed a later command. The primary then wants witnesses. */
static void guard_if_passed(const struct pbft *p, uint64_t index, struct effects *fx) {
    struct waiting_request *r = request_at(&p->requests, index);
    if (r->is_guarded || !is_due_for_relay(p, r)) return;
    r->is_guarded = effect_of_copy(p, log_payload(&p->requests.log, index), fx) != COPY_DOES_NOTHING;
    if (r->is_guarded) r->witnesses = (uint16_t)(1u << (r->sender == NODE_NONE ? p->c.self : r->sender));
}

/* Relays the guarded requests to all replicas, or the others to the primary. */
static void relay_overdue(struct pbft *p, bool guarded, struct effects *fx) {
    struct request_queue *q = &p->requests;
    struct writer batch = effects_scratch(fx);
    uint32_t count = 0;
    for (uint64_t i = q->log.first; i <= q->log.last; i++) {
        struct waiting_request *r = request_at(q, i);
        guard_if_passed(p, i, fx);
        if (r->is_guarded != guarded || !is_due_for_relay(p, r)) continue;
        if (!pack(p, i, &batch, &count)) break;
        r->relayed_ns = p->now;
        r->was_relayed = true;
    }
    relay(p, guarded ? other_places(&p->c) : 1u << pbft_primary(p), &batch, fx);
}

/* A backup relays what the primary seems to lack, before it blames the primary. If the backup is behind, its requests
 * have probably been executed. */
void pbft_requests_on_tick(struct pbft *p, struct effects *fx) {
    uint64_t lifetime_ns = LIFETIME_TIMEOUTS * p->c.election_timeout_ns;
    if (p->now > lifetime_ns) give_up_before(p, p->now - lifetime_ns, fx);
    if (pbft_is_primary(p) || !p->meta.active || p->executed < pbft_known_executed(p)) return;
    relay_overdue(p, false, fx);
    relay_overdue(p, true, fx);
}

/* Late or repeated messages of the witnesses can make a correct primary order the end of a lease again. A backup has
 * forgotten its witnesses by then, but needs none, since the command does nothing. */
bool pbft_requests_are_witnessed(const struct pbft *p, struct bytes batch, struct effects *fx) {
    for (struct bytes command; pbft_batch_next(&batch, &command);) {
        if (!needs_witnesses(p, command) || PLANTED_BUG(p, skips_witnesses)) continue;
        if (fx->is_outdated && fx->is_outdated(fx, command)) continue;
        const struct waiting_request *r = find(&p->requests, command);
        if (!r || !is_vouched_for(p, r->witnesses)) return false;
    }
    return true;
}

/* Rule 2 above. */
static bool is_awaited(struct pbft *p, struct bytes command) {
    const struct waiting_request *r = find(&p->requests, command);
    const struct refused_request *refused = find_refused(&p->requests, command);
    if ((r && r->ordered == p->meta.view) || (refused && refused->ordered == p->meta.view)) return false;
    return refused || (r && is_vouched_for(p, r->witnesses | 1u << pbft_primary(p)));
}

/* Returns whether a backup may accept the batch's guarded requests, and if so, counts its renewals. */
bool pbft_requests_admit_copies(struct pbft *p, struct bytes batch, struct effects *fx) {
    uint64_t digests[PBFT_BATCH_REQUESTS_MAX];
    uint32_t count = 0, renewals = p->requests.renewals;
    for (struct bytes command; pbft_batch_next(&batch, &command);) {
        enum copy_effect effect = effect_of_copy(p, command, fx);
        if (effect == COPY_DOES_NOTHING) continue;

        bool is_first = true;
        digests[count] = pbft_digest(command);
        for (uint32_t i = 0; i < count; i++) is_first &= digests[i] != digests[count];
        count++;
        if (is_first && is_awaited(p, command)) continue;
        if (effect == COPY_ACTS_AGAIN || ++renewals > RENEWALS_MAX) return false;
    }
    p->requests.renewals = renewals;
    return true;
}

void pbft_requests_on_ordered(struct pbft *p, struct bytes batch) {
    for (struct bytes command; pbft_batch_next(&batch, &command);) {
        struct waiting_request *r = find(&p->requests, command);
        struct refused_request *refused = find_refused(&p->requests, command);
        if (r) r->ordered = p->meta.view;
        if (refused) refused->ordered = p->meta.view;
    }
}

uint64_t pbft_requests_on_executed(struct pbft *p, struct bytes command) {
    struct waiting_request *r = find(&p->requests, command);
    struct refused_request *refused = find_refused(&p->requests, command);
    if (refused) *refused = (struct refused_request){};
    return r ? end_request(&p->requests, r) : 0;
}

const struct waiting_request *pbft_requests_oldest(const struct pbft *p) {
    const struct request_queue *q = &p->requests;
    for (uint64_t i = q->log.first; i <= q->log.last; i++)
        if (is_ready(p, request_at(q, i))) return request_at(q, i);
    return nullptr;
}
