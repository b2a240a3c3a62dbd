/* The invariants of Multi-Paxos: those of slots_invariants.h, and that what each message promises is on the disk. */
#include "targets/protocols/multipaxos/multipaxos.h"
#include "targets/protocols/slots_invariants.h"

/* A duplicate PREPARE may find a value of its own ballot. That promises nothing, because phase 1 is over. */
static void on_page(struct observer *o, uint8_t node, const struct multipaxos_message *m) {
    struct reader r = {.data = m->data.data, .size = m->data.size};
    struct multipaxos_entry e;
    uint64_t next = m->slot;
    for (uint32_t i = 0; i < m->entries && multipaxos_entry_next(&r, m->kind, &e); i++) {
        if (e.ballot != m->ballot)
            slots_check_report(o, node, &(struct slot_record){e.slot, e.ballot, RECORD_ACCEPTED, e.kind, e.value});
        slots_check_omissions(o, node, m->ballot, next, e.slot - 1, 0);
        slots_check_omissions(o, node, m->ballot, e.slot, e.slot, e.ballot);
        next = e.slot + 1;
    }
    slots_check_omissions(o, node, m->ballot, next, m->index ? m->index - 1 : UINT64_MAX, 0);
}

/* A canvass promises nothing, and a refusal may name the receiver's ballot. `held` may include slots that are not
 * durable, because it only tells the leader what to send again. */
static void on_send(struct observer *o, uint8_t node, const struct effect *e) {
    struct multipaxos_message m;
    if (!multipaxos_decode(e->bytes, &m) || m.canvass || (m.kind == MULTIPAXOS_PROMISE && !m.success)) return;
    slots_check_promise(o, node, m.ballot);
    if (!m.success) return;
    if (m.kind == MULTIPAXOS_PROMISE)
        on_page(o, node, &m);
    else
        slots_check_prefix(o, node, m.index, m.ballot);
    for (uint32_t i = 0; m.kind == MULTIPAXOS_ACCEPTED && i < m.entries; i++)
        slots_check_answer(o, node, m.slot + i, m.ballot, true);
}

static void effect(struct observer *o, uint8_t node, const struct effect *e) {
    if (e->kind == EFFECT_APPEND) slots_check_proposal(o, node, e);
    (e->kind == EFFECT_SEND ? on_send : slots_observe_effect)(o, node, e);
}

static struct meaning meaning(struct bytes message) {
    struct multipaxos_message m;
    if (!multipaxos_decode(message, &m)) return (struct meaning){MEANS_NOTHING};
    switch (m.kind) {
    case MULTIPAXOS_ACCEPT: return (struct meaning){MEANS_QUESTION, m.ballot};
    case MULTIPAXOS_ACCEPTED: return (struct meaning){m.success ? MEANS_CONFIRMATION : MEANS_NOTHING, m.ballot};
    case MULTIPAXOS_HANDOVER: return (struct meaning){MEANS_HANDOVER, m.ballot};
    default: return (struct meaning){MEANS_NOTHING};
    }
}

const struct invariants multipaxos_invariants = {
    SLOTS_INVARIANTS,
    .meaning = meaning,
    .effect = effect,
    .matched = slots_observe_matched,
    .ignored.messages = 1u << MULTIPAXOS_ACCEPT,
    .chunks = 1u << MULTIPAXOS_SNAPSHOT,
    .chunk_answers = 1u << MULTIPAXOS_SNAPSHOT_REPLY,
};
