/* The acceptor (Lamport 2001, section 2.2). It records promises and acceptances for each slot, and makes them durable
 * before it replies. For a chosen slot, it replies with the value instead. */
#include "targets/protocols/paxos/paxos_internal.h"

uint64_t px_bound(const struct paxos *p, const struct slot *slot) {
    if (!slot) return 0;
    return slot->promised > slot->ballot || PLANTED_BUG(p, accepts_without_promise) ? slot->promised
                                                                                    : slot->ballot; /* P1a */
}

/* Returns false if the slot is already chosen, or there is no room for it. */
static bool is_open(struct paxos *p, uint8_t from, uint64_t slot, struct effects *fx) {
    if (slot <= p->commit) {
        px_send_chosen(p, from, slot, fx);
        return false;
    }
    return slots_in_window(&p->slots, slot) && (slot == p->commit + 1 || slots_used(&p->slots) <= SLOTS_RESERVED_FROM);
}

static void refuse(uint8_t to, uint8_t kind, const struct paxos_message *m, uint64_t promised, struct effects *fx) {
    struct paxos_message reply = {.kind = kind, .slot = m->slot, .ballot = promised};
    px_send(to, &reply, 0, fx);
}

void px_on_prepare(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx) {
    if (!is_open(p, from, m->slot, fx)) return;
    px_on_rival(p, from, m);
    const struct slot *slot = slots_get(&p->slots, m->slot);
    if (m->ballot < px_bound(p, slot)) {
        refuse(from, PAXOS_PROMISE, m, px_bound(p, slot), fx);
        return;
    }
    struct slot_record promise = {.slot = m->slot, .ballot = m->ballot, .type = RECORD_PROMISED};
    if (!slot || m->ballot != slot->promised) slot = slots_record(&p->slots, &promise, fx);
    if (!slot) return; /* no room */
    struct paxos_message reply = {.kind = PAXOS_PROMISE, .success = true, .slot = m->slot, .ballot = m->ballot};
    reply.accepted = slot->ballot;
    if (slot->ballot) reply.data = slots_value(&p->slots, slot->place, &reply.value_kind);
    px_send(from, &reply, fx->written, fx);
}

void px_on_accept(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx) {
    if (!is_open(p, from, m->slot, fx)) return;
    px_on_rival(p, from, m);
    const struct slot *slot = slots_get(&p->slots, m->slot);
    if (m->ballot < px_bound(p, slot)) {
        refuse(from, PAXOS_ACCEPTED, m, px_bound(p, slot), fx);
        return;
    }
    if (!slot || slot->ballot != m->ballot)
        slot = slots_accept(&p->slots, m->slot, m->ballot, m->value_kind, m->data, fx);
    if (!slot) return; /* no room */
    struct paxos_message reply = {.kind = PAXOS_ACCEPTED, .success = true, .slot = m->slot, .ballot = m->ballot};
    px_send(from, &reply, fx->written, fx);
}
