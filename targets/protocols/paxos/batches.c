/* The requests of a replica wait in its queue, and the oldest form its batch. A replica that hears another one propose
 * does not compete with it, but *offers* it the batch (compare Lamport 2001, section 2.4). A proposer's value holds its
 * own batch and all offered ones, and each batch leaves room for those of a majority. So a slow replica's requests are
 * chosen although it could win no slot.
 *
 * Several proposers may hold the same batch, but it is chosen at most once:
 *
 * 1. A batch begins with a *label*: its replica, a random id, and the number of its commands. A replica has one batch
 *    at a time, and answers the requests when it applies this label.
 * 2. An offer names the first slot that its sender has not applied. The batch is in no earlier slot.
 * 3. A proposer builds a value only after it has applied all earlier slots. It drops an offer if it has applied any
 *    batch of the sender in the named slot or a later one.
 * 4. A snapshot hides the labels. A replica that installs one drops the offers that name a slot in it, and answers the
 *    requests of its own batch with "unknown". Replicas repeat their offers at a heartbeat, unless the last copy may
 *    still be on its way. */
#include "targets/protocols/paxos/paxos_internal.h"

/* A batch begins with a label, which has the form of a command. It is too short to be a command of the store, so it has
 * no effect on replicas of older versions, which apply it. */
struct label {
    uint64_t id;
    uint32_t commands;
};
enum { LABEL_BYTES = sizeof(uint64_t) + sizeof(uint32_t) };
enum { QUEUE_MESSAGES = 4, QUEUE_HEADER_BYTES = 1 + COMMAND_FRAME_BYTES + LABEL_BYTES };

/* Takes a label, if one is next. */
static bool read_label(struct reader *r, struct label *label) {
    struct reader ahead = *r;
    if (read_u32(&ahead) != LABEL_BYTES) return false;
    label->id = read_u64(&ahead);
    label->commands = read_u32(&ahead);
    *r = ahead;
    return true;
}

/* Reads the commands and labels of a valid value. */
static struct reader value_reader(struct bytes value) {
    return (struct reader){.data = value.data, .size = value.size, .offset = 1};
}

size_t px_batches_memory(const struct config *c) {
    return c->limits.reads_max * sizeof(uint64_t) + (size_t)(QUEUE_MESSAGES + c->nodes) * c->limits.message_bytes_max;
}

void px_batches_init(struct paxos *p, void *memory) {
    const struct limits *l = &p->c.limits;
    struct queue *q = &p->queue;
    q->tokens = memory;
    q->count_max = l->reads_max;
    q->bytes = (uint8_t *)(q->tokens + q->count_max);
    q->capacity = QUEUE_MESSAGES * l->message_bytes_max;
    q->size = QUEUE_HEADER_BYTES;
    for (uint8_t i = 0; i < p->c.nodes; i++) p->offers[i].bytes = q->bytes + q->capacity + i * l->message_bytes_max;
}

bool px_enqueue(struct paxos *p, uint64_t token, struct bytes command) {
    struct queue *q = &p->queue;
    if (command.size > p->c.limits.entry_bytes_max || q->count == q->count_max) return false;
    struct writer w = {.data = q->bytes, .size = q->size, .capacity = q->capacity};
    write_bytes(&w, command);
    if (w.failed) return false;
    if (q->count == 0) q->waiting_since_ns = p->now;
    q->size = (uint32_t)w.size;
    q->tokens[q->count++] = token;
    p->knows_large_commands |= command.size > LARGE_BYTES;
    return true;
}

static uint32_t value_bytes_max(const struct paxos *p) {
    return p->c.limits.message_bytes_max - MESSAGE_FRAME_BYTES;
}

/* A new batch gets as many requests as fit, and does not change until it is chosen. Values take only whole batches. So
 * a batch that `shares` its value leaves room for others: two batches of 60 % would need two slots. */
static void form_batch(struct paxos *p, bool shares) {
    struct queue *q = &p->queue;
    uint32_t bytes_max = value_bytes_max(p) / (shares ? majority_of(p->c.nodes) : 1);
    struct reader r = {.data = q->bytes, .size = q->size, .offset = QUEUE_HEADER_BYTES};
    while (r.offset < r.size && q->batch_count + 1 < PAXOS_BATCH_MAX) {
        read_bytes(&r);
        if (r.offset > bytes_max && q->batch_count) break;
        q->batch_count++;
        q->batch_end = (uint32_t)r.offset;
    }
    /* The time keeps the ids apart after a restart, which repeats the random numbers. */
    q->batch_id = (prng_next(&p->prng) ^ p->now) << BALLOT_NODE_BITS | p->c.self;
    struct writer w = {.data = q->bytes, .capacity = QUEUE_HEADER_BYTES};
    write_u8(&w, p->c.self);
    write_u32(&w, LABEL_BYTES);
    write_u64(&w, q->batch_id);
    write_u32(&w, q->batch_count);
}

/* Returns the batch as a value. */
static struct bytes own_batch(struct paxos *p, bool shares) {
    if (p->queue.batch_count == 0) form_batch(p, shares);
    return bytes_of(p->queue.bytes, p->queue.batch_end);
}

static void pop_batch(struct paxos *p) {
    struct queue *q = &p->queue;
    memmove(q->bytes + QUEUE_HEADER_BYTES, q->bytes + q->batch_end, q->size - q->batch_end);
    q->size -= q->batch_end - QUEUE_HEADER_BYTES;
    q->count -= q->batch_count;
    memmove(q->tokens, q->tokens + q->batch_count, q->count * sizeof *q->tokens);
    q->batch_count = q->offered_to = 0;
    q->waiting_since_ns = p->now;
}

void px_offer(struct paxos *p, uint8_t to, struct effects *fx) {
    if (p->queue.count == 0 || p->queue.offered_to >> to & 1) return;
    p->queue.offered_to |= 1u << to;
    struct paxos_message m = {.kind = PAXOS_OFFER, .slot = p->applied + 1, .data = own_batch(p, true)};
    if (px_may_send(p, to, &p->offer_sending, p->queue.batch_id, fx)) px_send(to, &m, 0, fx);
}

void px_on_offer(struct paxos *p, uint8_t from, const struct paxos_message *m) {
    struct offer *o = &p->offers[from];
    struct reader r = value_reader(m->data);
    struct label label;
    if (m->slot < o->from_slot || r.size > value_bytes_max(p)) return;
    if (!read_label(&r, &label) || ballot_node(label.id) != from) return;
    o->from_slot = m->slot;
    o->size = (uint32_t)r.size;
    memcpy(o->bytes, r.data, r.size);
}

static bool is_offering(const struct paxos *p, uint8_t node) {
    return p->offers[node].from_slot > p->offers[node].served_slot;
}

static bool has_offers(const struct paxos *p) {
    for (uint8_t i = 0; i < p->c.nodes; i++)
        if (is_offering(p, i)) return true;
    return false;
}

bool px_has_batches(const struct paxos *p) {
    return p->queue.count > 0 || has_offers(p);
}

static uint32_t count_commands(struct bytes value) {
    uint32_t count = 0;
    for (struct reader r = value_reader(value); r.offset < r.size; count++) read_bytes(&r);
    return count;
}

/* The replicas take turns at being first, since the later batches may not fit. */
uint32_t px_combine_batches(struct paxos *p, uint8_t *out) {
    assert(p->applied + 1 == p->slot);
    uint32_t size = 1, commands = 0;
    out[0] = p->c.self;
    for (uint8_t i = 0; i < p->c.nodes; i++) {
        uint8_t node = (uint8_t)((p->slot + i) % p->c.nodes);
        if (node == p->c.self ? p->queue.count == 0 : !is_offering(p, node)) continue;
        struct bytes batch =
            node == p->c.self ? own_batch(p, has_offers(p)) : bytes_of(p->offers[node].bytes, p->offers[node].size);
        uint32_t more = count_commands(batch);
        if (commands && (size + batch.size - 1 > value_bytes_max(p) || commands + more > PAXOS_BATCH_MAX)) continue;
        memcpy(out + size, batch.data + 1, batch.size - 1);
        size += (uint32_t)batch.size - 1;
        commands += more;
    }
    return commands ? size : 0;
}

static void apply_command(struct paxos *p, uint64_t slot, struct reader *r, uint64_t token, struct effects *fx) {
    struct bytes command = read_bytes(r);
    p->knows_large_commands |= command.size > LARGE_BYTES;
    effect_apply(&(struct entry){.index = slot, .kind = ENTRY_COMMAND, .payload = command}, token, fx);
}

static void apply_batch(struct paxos *p, uint64_t slot, struct label label, struct reader *r, struct effects *fx) {
    const struct queue *q = &p->queue;
    bool own = q->batch_count && label.id == q->batch_id && label.commands == q->batch_count;
    for (uint32_t i = 0; i < label.commands && r->offset < r->size; i++)
        apply_command(p, slot, r, own ? q->tokens[i] : 0, fx);
    if (own) pop_batch(p);
    if (ballot_node(label.id) < p->c.nodes) p->offers[ballot_node(label.id)].served_slot = slot;
}

void px_apply_batches(struct paxos *p, uint64_t slot, struct bytes value, struct effects *fx) {
    struct label label;
    for (struct reader r = value_reader(value); r.offset < r.size;) {
        if (read_label(&r, &label))
            apply_batch(p, slot, label, &r, fx);
        else
            apply_command(p, slot, &r, 0, fx); /* the values of older versions have no labels */
    }
}

void px_skip_batches(struct paxos *p, uint64_t slot, struct effects *fx) {
    for (uint8_t i = 0; i < p->c.nodes; i++) p->offers[i].served_slot = slot;
    for (uint32_t i = 0; i < p->queue.batch_count; i++)
        effect_respond(p->queue.tokens[i], STATUS_UNKNOWN, NODE_NONE, fx);
    if (p->queue.batch_count) pop_batch(p);
}
