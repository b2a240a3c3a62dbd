/* The invariants of Basic Paxos: those of slots_invariants.h, and that what each message promises is on the disk. */
#include "targets/protocols/paxos/paxos.h"
#include "targets/protocols/slots_invariants.h"

/* A refusal promises nothing. The answer to a read must cover the disk. It may go beyond it, which only delays the
 * read. */
static void on_send(struct observer *o, uint8_t node, const struct effect *e) {
    struct paxos_message m;
    if (e->message_kind == PAXOS_READ_REPLY && paxos_decode(e->bytes, &m)) slots_check_end(o, node, m.slot);
    if (e->message_kind > PAXOS_ACCEPTED || !paxos_decode(e->bytes, &m)) return;
    if (m.success || m.kind == PAXOS_PREPARE || m.kind == PAXOS_ACCEPT)
        slots_check_answer(o, node, m.slot, m.ballot, m.kind == PAXOS_ACCEPTED);
    if (m.success && m.kind == PAXOS_PROMISE) slots_check_omissions(o, node, m.ballot, m.slot, m.slot, m.accepted);
    if (m.accepted)
        slots_check_report(o, node, &(struct slot_record){m.slot, m.accepted, RECORD_ACCEPTED, m.value_kind, m.data});
}

static void effect(struct observer *o, uint8_t node, const struct effect *e) {
    if (e->kind == EFFECT_APPEND) slots_check_proposal(o, node, e);
    (e->kind == EFFECT_SEND ? on_send : slots_observe_effect)(o, node, e);
}

/* Without a leader, there is no term to confirm. A quorum must still have answered after the read arrived. */
static struct meaning meaning(struct bytes message) {
    struct paxos_message m;
    if (!paxos_decode(message, &m)) return (struct meaning){MEANS_NOTHING};
    switch (m.kind) {
    case PAXOS_READ: return (struct meaning){MEANS_QUESTION};
    case PAXOS_READ_REPLY: return (struct meaning){MEANS_CONFIRMATION};
    default: return (struct meaning){MEANS_NOTHING};
    }
}

const struct invariants paxos_invariants = {SLOTS_INVARIANTS, .meaning = meaning, .effect = effect};
