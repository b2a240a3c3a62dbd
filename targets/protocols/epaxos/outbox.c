/* Sends messages. A replica sends the PreAccepts, Accepts, Commits and replies of one turn of its event loop in one
 * message to each peer, or in two if only some of them wait for the disk. Each command keeps its own instance, so a
 * conflict slows down only that command. Every replica leads only its share of the clients, so with n replicas a batch
 * has about 1/n of the commands that a single leader would collect.
 *
 * PreAccept, Accept, Commit and Prepare are repeated only when the last copy is known to be lost (repeats.h). */
#include "targets/protocols/epaxos/epaxos_internal.h"

enum { BATCH_FRAME = 10, SIZE_PREFIX = 4 }; /* the bytes of a BATCH beside its data, and before each message */

size_t outbox_memory(const struct config *c) {
    return (size_t)2 * c->nodes * c->limits.message_bytes_max;
}

void outbox_init(struct epaxos *e, uint8_t *memory) {
    for (uint8_t q = 0; q < e->c.nodes; q++)
        for (size_t waits = 0; waits < 2; waits++, memory += e->c.limits.message_bytes_max)
            e->batches[q][waits].data = memory;
}

static struct bytes encode(const struct epaxos *e, struct epaxos_message m, struct effects *fx) {
    if (m.kind != EPAXOS_SNAPSHOT_CHUNK) m.takes_batches = true;
    if (m.kind != EPAXOS_TRY_PREACCEPT_REPLY) m.answers_pings = true;
    struct writer w = effects_scratch(fx);
    w.size = epaxos_message_encode(&m, e->c.nodes, w.data, w.capacity);
    return effects_keep(&w, fx);
}

static void send_batch(struct epaxos *e, uint8_t to, struct batch *b, struct effects *fx) {
    if (b->count == 1) {
        struct writer w = effects_scratch(fx);
        w.size = b->size - SIZE_PREFIX;
        assert(w.size <= w.capacity);
        memcpy(w.data, b->data + SIZE_PREFIX, w.size);
        effect_send(to, w.data[0], effects_keep(&w, fx), b->barrier, fx);
    } else if (b->count > 1) {
        struct epaxos_message m = {.kind = EPAXOS_BATCH, .count = b->count, .data = bytes_of(b->data, b->size)};
        effect_send(to, m.kind, encode(e, m, fx), b->barrier, fx);
    }
    *b = (struct batch){.data = b->data};
}

/* Returns false if the message is too large for a batch. */
static bool add_to_batch(struct epaxos *e, uint8_t to, struct bytes message, uint64_t barrier, struct effects *fx) {
    struct batch *b = &e->batches[to][barrier > e->durable_written];
    size_t capacity = e->c.limits.message_bytes_max - BATCH_FRAME, size = SIZE_PREFIX + message.size;
    if (size > capacity / 2) return false;
    if (b->count == BATCH_MAX || b->size + size > capacity) send_batch(e, to, b, fx);
    struct writer w = {.data = b->data, .size = b->size, .capacity = capacity};
    write_bytes(&w, message);
    b->size = (uint32_t)w.size;
    b->count++;
    if (b->barrier < barrier) b->barrier = barrier;
    return true;
}

void outbox_flush(struct epaxos *e, struct effects *fx) {
    for (size_t waits = 0; waits < 2; waits++)
        for (uint8_t q = 0; q < e->c.nodes; q++) send_batch(e, q, &e->batches[q][waits], fx);
}

/* A request and its answer have consecutive kinds, and the same ballot. */
static uint64_t name_of(uint8_t kind, const struct epaxos_message *m) {
    return (uint64_t)m->ballot * MESSAGE_KINDS_MAX + kind;
}

/* Whether it carries a command, or is answered with one. The answers themselves follow the requests. */
static bool is_payload(uint8_t kind) {
    return kind == EPAXOS_PREACCEPT || kind == EPAXOS_ACCEPT || kind == EPAXOS_COMMIT || kind == EPAXOS_PREPARE;
}

void outbox_on_message(struct epaxos *e, uint8_t from, const struct epaxos_message *m) {
    bool is_answer =
        m->kind == EPAXOS_PREACCEPT_REPLY || m->kind == EPAXOS_ACCEPT_REPLY || m->kind == EPAXOS_PREPARE_REPLY;
    const struct instance *i = is_answer && !m->refused ? epaxos_get(e, m->id) : nullptr;
    if (i) repeats_on_answer(&e->repeats, &i->sending, name_of((uint8_t)(m->kind - 1), m), from);
    if (m->kind == EPAXOS_PONG) repeats_on_pong(&e->repeats, from, m->offset);
}

/* Returns the peers to which no copy of the message is on its way. */
static uint16_t without_copy(struct epaxos *e, uint16_t to, const struct epaxos_message *m, struct effects *fx) {
    if (!is_payload(m->kind) || PLANTED_BUG(e, repeats_payloads)) return to;
    struct sending *sending = &epaxos_get(e, m->id)->sending;
    struct recipients who = repeats_decide(&e->repeats, &e->c, sending, name_of(m->kind, m), to, e->now);
    if (who.of_ping) /* the copy may still wait for the disk */
        epaxos_send_masked(e, who.of_ping, &(struct epaxos_message){.kind = EPAXOS_PING, .offset = e->repeats.stamp},
                           fx->written, fx);
    return who.of_message;
}

bool epaxos_send_masked(struct epaxos *e, uint16_t to, const struct epaxos_message *m, uint64_t barrier,
                        struct effects *fx) {
    uint16_t ready = without_copy(e, to, m, fx);
    if (!ready) return !to;
    struct bytes bytes = encode(e, *m, fx);
    bool may_wait = fx->more_events && m->kind <= EPAXOS_COMMIT;
    for (uint8_t q = 0; q < e->c.nodes; q++) {
        if (!(ready >> q & 1)) continue;
        bool batched = may_wait && add_to_batch(e, q, bytes, barrier, fx);
        if (!batched) effect_send(q, m->kind, bytes, barrier, fx);
    }
    return ready == to;
}

void epaxos_send(struct epaxos *e, uint8_t to, const struct epaxos_message *m, uint64_t barrier, struct effects *fx) {
    epaxos_send_masked(e, (uint16_t)(1u << to), m, barrier, fx);
}
