/* The requests that wait for their execution, in the order of their arrival. A client sends its request to every
 * replica, and each of them answers. A request is known by its digest, since clients make their commands unique. One
 * that arrives after its execution may be ordered again; the store's sessions then keep it from taking effect twice.
 *
 * The end of a lease is not a client's request, but a reading of a clock, and the primary's clock proves nothing. So
 * each replica that sees the lease expire tells the others, and becomes a *witness*. The primary orders the command
 * once it has 2f + 1 witnesses, and a backup accepts it with f + 1. All other requests need none. */
#include "targets/protocols/pbft/pbft_internal.h"

enum { LIFETIME_TIMEOUTS = 40 }; /* a client that still waits after this time has sent its request again */

static struct waiting_request *request_at(const struct request_queue *q, uint64_t index) {
    return &q->items[index & q->log.items_mask];
}

static struct waiting_request *find(const struct request_queue *q, struct bytes command) {
    uint64_t digest = pbft_digest(command);
    for (uint64_t i = q->buckets[digest / 2 % REQUEST_BUCKETS]; i >= q->log.first; i = request_at(q, i)->previous)
        if (request_at(q, i)->digest == digest) return request_at(q, i);
    return NULL;
}

static bool needs_witnesses(const struct pbft *p, struct bytes command) {
    return p->c.rests_on_clock && p->c.rests_on_clock(command);
}

static bool is_ready(const struct pbft *p, const struct waiting_request *r) {
    return r->digest && mask_count(r->witnesses) >= p->quorum;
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

void pbft_requests_give_up(struct pbft *p, uint64_t before_ns, struct effects *fx) {
    struct request_queue *q = &p->requests;
    while (q->count && request_at(q, q->log.first)->since_ns < before_ns) give_up_oldest(q, fx);
}

/* The queue is a ring, so its oldest request holds the room of all later ones that have ended. Drops it and returns
 * true if those are many, or if no client waits for it here. */
static bool make_room(struct pbft *p, struct effects *fx) {
    struct request_queue *q = &p->requests;
    const struct waiting_request *oldest = request_at(q, q->log.first);
    bool is_hearsay = q->count && oldest->sender != NODE_NONE;
    if (!is_hearsay && 2 * (uint64_t)q->count >= q->log.last + 1 - q->log.first) return false;

    /* Otherwise a primary that serves the others quickly enough could put off a request unnoticed. */
    if (oldest->was_relayed && oldest->token && oldest->ordered != p->meta.view) q->overtaken_ns = p->now;
    give_up_oldest(q, fx);
    return true;
}

/* Returns NULL if the queue is full. */
static struct waiting_request *append(struct pbft *p, struct bytes command, struct effects *fx) {
    struct request_queue *q = &p->requests;
    while (!log_append(&q->log, 0, ENTRY_COMMAND, 0, command))
        if (!make_room(p, fx)) return NULL;
    uint64_t digest = pbft_digest(command), *bucket = &q->buckets[digest / 2 % REQUEST_BUCKETS];
    struct waiting_request *r = request_at(q, q->log.last);
    *r = (struct waiting_request){digest, .previous = *bucket, .since_ns = p->now, .relayed_ns = p->now,
                                  .sender = NODE_NONE};
    if (!needs_witnesses(p, command)) r->witnesses = mask_of_first(p->c.nodes);
    *bucket = q->log.last;
    q->count++;
    return r;
}

/* The shares of f faulty replicas together are a quarter of the queue's entries, and of its bytes. */
static struct waiting_request *append_to_share(struct pbft *p, uint8_t from, struct bytes command, struct effects *fx) {
    const struct limits *l = &p->c.limits;
    uint32_t *share = &p->requests.shares[from], cost_min = l->log_bytes_max / l->log_entries_max;
    if (*share >= l->log_bytes_max / 4 / (p->weak > 1 ? p->weak - 1 : 1)) return NULL;
    struct waiting_request *r = append(p, command, fx);
    if (!r) return NULL;
    r->sender = from;
    r->cost = command.size > cost_min ? (uint32_t)command.size : cost_min;
    *share += r->cost;
    return r;
}

static struct waiting_request *take(struct pbft *p, uint8_t from, struct bytes command, struct effects *fx) {
    bool is_own = from == p->c.self || PLANTED_BUG(p, unlimited_relays);
    struct waiting_request *r = find(&p->requests, command);
    if (!r) r = is_own ? append(p, command, fx) : append_to_share(p, from, command, fx);
    if (!r) return NULL;
    if (is_own) leave_share(&p->requests, r);

    if (!is_ready(p, r) && (!(r->witnesses >> from & 1) || PLANTED_BUG(p, unlimited_relays))) {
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
    struct waiting_request *r = take(p, p->c.self, command, fx);
    if (!r) {
        effect_respond(token, STATUS_BUSY, p->c.self, fx);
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
 * share of the queue, for at most their lifetime. It is one witness, so it makes nobody wait for the end of a lease.
 * And only the primary takes a client's request from it, so it cannot give backups a reason to suspect the primary. */
void pbft_requests_on_relay(struct pbft *p, uint8_t from, struct bytes batch, struct effects *fx) {
    for (struct bytes command; pbft_batch_next(&batch, &command);)
        if (pbft_is_primary(p) || needs_witnesses(p, command)) take(p, from, command, fx);
}

static bool is_unordered(const struct pbft *p, const struct waiting_request *r) {
    return is_ready(p, r) && r->ordered != p->meta.view;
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
    if (!batch.size) return bytes_of(NULL, 0);
    p->last_batch_was_large = q->next <= q->log.last || 2 * batch.size > p->c.limits.entry_bytes_max;
    return effects_keep(&batch, fx);
}

/* A backup relays what the primary seems to lack, before it blames the primary. If the backup is behind, its requests
 * have probably been executed. */
void pbft_requests_on_tick(struct pbft *p, struct effects *fx) {
    struct request_queue *q = &p->requests;
    uint64_t lifetime_ns = LIFETIME_TIMEOUTS * p->c.election_timeout_ns;
    if (p->now > lifetime_ns) pbft_requests_give_up(p, p->now - lifetime_ns, fx);
    if (pbft_is_primary(p) || !p->meta.active || p->executed < pbft_known_executed(p)) return;

    struct writer batch = effects_scratch(fx);
    uint32_t count = 0;
    for (uint64_t i = q->log.first; i <= q->log.last; i++) {
        struct waiting_request *r = request_at(q, i);
        uint64_t pause_ns =
            p->c.election_timeout_ns / 2 + (r->relayed_ns > r->since_ns ? r->relayed_ns - r->since_ns : 0);
        if (!is_unordered(p, r) || p->now - r->relayed_ns < pause_ns) continue;
        if (!pack(p, i, &batch, &count)) break;
        r->relayed_ns = p->now;
        r->was_relayed = true;
    }
    relay(p, 1u << pbft_primary(p), &batch, fx);
}

bool pbft_requests_are_witnessed(const struct pbft *p, struct bytes batch) {
    for (struct bytes command; pbft_batch_next(&batch, &command);) {
        if (!needs_witnesses(p, command) || PLANTED_BUG(p, skips_witnesses)) continue;
        const struct waiting_request *r = find(&p->requests, command);
        if (!r || (mask_count(r->witnesses) < p->weak && !(r->witnesses >> p->c.self & 1))) return false;
    }
    return true;
}

void pbft_requests_on_ordered(struct pbft *p, struct bytes batch) {
    for (struct bytes command; pbft_batch_next(&batch, &command);) {
        struct waiting_request *r = find(&p->requests, command);
        if (r) r->ordered = p->meta.view;
    }
}

uint64_t pbft_requests_on_executed(struct pbft *p, struct bytes command) {
    struct waiting_request *r = find(&p->requests, command);
    return r ? end_request(&p->requests, r) : 0;
}

const struct waiting_request *pbft_requests_oldest(const struct pbft *p) {
    const struct request_queue *q = &p->requests;
    for (uint64_t i = q->log.first; i <= q->log.last; i++)
        if (is_ready(p, request_at(q, i))) return request_at(q, i);
    return NULL;
}
