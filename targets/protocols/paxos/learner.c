/* The learner (Lamport 2001, section 2.3) records chosen values in the order of their slots. A proposer broadcasts each
 * value that it gets chosen, and all replicas periodically broadcast their commit points. One that is behind fetches
 * the missing values, or a snapshot if they are compacted. It keeps its records of the slots after a snapshot. */
#include "targets/protocols/paxos/paxos_internal.h"

static void write_meta(const struct paxos *p, struct effects *fx) {
    effect_meta(bytes_of(&p->commit, sizeof p->commit), p->commit, NODE_NONE, fx);
}

/* Records the value unless it is the accepted one, and advances the commit point. Returns false if the log is full. */
static bool record(struct paxos *p, uint8_t kind, struct bytes value, struct effects *fx) {
    uint64_t number = p->commit + 1;
    const struct slot *slot = slots_get(&p->slots, number);
    uint8_t accepted_kind = ENTRY_NOOP;
    struct bytes accepted =
        slot && slot->ballot ? slots_value(&p->slots, slot->place, &accepted_kind) : (struct bytes){};
    bool same = slot && slot->ballot && accepted_kind == kind && bytes_equal(accepted, value);
    struct slot_record chosen = {number, BALLOT_CHOSEN, RECORD_CHOSEN, kind, value};
    if (!same && !slots_record(&p->slots, &chosen, fx)) return false;
    p->commit = number;
    return true;
}

void px_learn(struct paxos *p, uint8_t kind, struct bytes value, struct effects *fx) {
    if (p->installing || !record(p, kind, value, fx)) return;
    write_meta(p, fx);
    px_apply(p, fx);
}

/* A snapshot and the values after it come from one source. The others have other snapshots and keep no backlog for this
 * replica, so asking them would restart the transfer. */
static bool receives_from_another(const struct paxos *p, uint8_t from) {
    return p->receive_from != from && p->now < p->receive_deadline_ns;
}

/* Call when the source has brought this replica forward. */
static void stay_with_source(struct paxos *p) {
    p->receive_deadline_ns = p->now + 2 * p->c.election_timeout_ns;
}

/* A replica that is behind fetches the missing values or a snapshot, one message for each round trip. Only its source
 * keeps a backlog, so it leaves that source only after two idle election timeouts. */
static void fetch(struct paxos *p, uint8_t from, struct effects *fx) {
    struct paxos_message m = {.kind = PAXOS_FETCH, .slot = p->commit + 1, .offset = p->receiver.offset};
    px_send(from, &m, 0, fx);
    p->fetched = true;
}

void px_on_chosen(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx) {
    if (p->installing) return;
    struct reader r = {.data = m->data.data, .size = m->data.size};
    uint64_t before = p->commit;
    for (uint32_t i = 0; i < m->values; i++) {
        uint8_t kind;
        struct bytes value;
        paxos_value_next(&r, &kind, &value);
        if (m->slot + i > p->commit + 1) break;
        if (m->slot + i == p->commit + 1 && !record(p, kind, value, fx)) break;
    }
    if (p->commit > before) {
        write_meta(p, fx);
        px_apply(p, fx);
        px_slot_resolved(p, fx);
    }
    bool behind = m->commit > p->commit && !receives_from_another(p, from);
    if (behind && p->commit > before && p->now < p->receive_deadline_ns) stay_with_source(p);
    if (behind && (p->commit > before || !p->fetched)) fetch(p, from, fx);
}

static struct bytes chosen_value(const struct paxos *p, uint64_t number, uint8_t *kind, const struct effects *fx) {
    if (number > p->slots.base) return slots_value(&p->slots, slots_get(&p->slots, number)->place, kind);
    struct entry applied = backlog_entry(fx->backlog, number);
    *kind = applied.kind;
    return applied.payload;
}

bool px_send_chosen(struct paxos *p, uint8_t to, uint64_t from_slot, struct effects *fx) {
    struct paxos_message m = {.kind = PAXOS_CHOSEN, .slot = from_slot, .commit = p->commit, .answers_pings = true};
    if (!px_may_send(p, to, &p->chosen_sending[from_slot % SENDINGS_KEPT], from_slot, fx)) return false;

    uint32_t half = p->c.limits.message_bytes_max;
    struct writer w = {.data = fx->scratch + fx->scratch_size + half, .capacity = half - MESSAGE_FRAME_BYTES / 2};
    uint64_t reach = backlog_reach(fx->backlog, p->slots.base);
    for (uint64_t n = from_slot; n > reach && n <= p->commit; n++) {
        uint8_t kind;
        struct bytes value = chosen_value(p, n, &kind, fx);
        size_t before = w.size;
        write_u8(&w, kind);
        write_bytes(&w, value);
        if (w.failed) {
            w.size = before;
            break;
        }
        m.values++;
    }
    m.data = bytes_of(w.data, w.size);
    px_send(to, &m, 0, fx);
    return from_slot + m.values > p->commit;
}

static void send_chunk(struct paxos *p, uint8_t to, uint64_t offset, struct effects *fx) {
    if (fx->snapshot_index == 0) return;
    if (offset > fx->snapshot.size) offset = 0;
    struct paxos_message m = {
        .kind = PAXOS_SNAPSHOT, .slot = fx->snapshot_index, .ballot = fx->snapshot_term, .offset = offset};
    m.data = chunk_at(fx, offset, p->c.limits.message_bytes_max - MESSAGE_FRAME_BYTES, &m.last);
    px_send(to, &m, 0, fx);
}

void px_on_fetch(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx) {
    if (m->slot > p->commit) return;
    bool complete = false;
    if (m->slot <= backlog_reach(fx->backlog, p->slots.base))
        send_chunk(p, from, m->offset, fx);
    else
        complete = px_send_chosen(p, from, m->slot, fx);
    /* Catching up begins with a compacted slot, and lasts while the replica is more than one message behind. */
    if (m->slot <= p->slots.base || (!complete && p->now < p->serving_until_ns))
        p->serving_until_ns = p->now + CATCH_UP_PATIENCE_TIMEOUTS * p->c.election_timeout_ns;
}

void px_on_gossip_timer(struct paxos *p, struct effects *fx) {
    struct paxos_message m = {.kind = PAXOS_CHOSEN, .slot = p->commit + 1, .commit = p->commit, .answers_pings = true};
    bool awaits_chunk = p->fetched && p->receiver.offset && p->now < p->receive_deadline_ns;
    if (!awaits_chunk || backoff_is_due(&p->backoff)) p->fetched = false;
    p->queue.offered_to = 0;
    px_broadcast(p, &m, 0, fx);
    px_reads_ask_again(p, fx);
    px_look_for_unfinished(p, fx);
    effect_timer(TIMER_GOSSIP, p->c.heartbeat_ns, fx);
}

static bool snapshot_due(const struct paxos *p) {
    const struct slots *s = &p->slots;
    if (p->c.snapshot_entries == 0 || s->snapshot_pending || p->installing) return false;
    uint32_t used = slots_used(s);
    bool more = s->log.last - s->compacted_at > (s->log.last - s->log.first) / 2;
    if (used > SLOTS_CROWDED && more) return true; /* promises fill the log, too, and apply nothing */
    if (p->applied == s->snapshot_index) return false;
    if (used > SLOTS_CROWDED) return true;
    uint64_t held = p->applied - s->base;
    if (p->now < p->serving_until_ns) return held > s->window / 4 * 3;
    if (snapshot_bytes_due(log_bytes_from(&s->log, s->compacted_at + 1))) return true;
    return (used > SLOTS_FULL && more) || p->applied - s->snapshot_index >= p->c.snapshot_entries ||
           held > s->window / 2;
}

void px_snapshot_maybe(struct paxos *p, struct effects *fx) {
    if (!snapshot_due(p)) return;
    /* Paxos has no use for the term, but 0 would mean no snapshot. */
    struct effect *e = slots_take_snapshot(&p->slots, p->applied, 1, p->c.snapshot_trailing, fx);
    e->keeps_offer = p->now < p->serving_until_ns;
}

static void take_chunk(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx) {
    stay_with_source(p);
    backoff_on_answer(&p->backoff);
    uint64_t keep_from = m->last ? slots_receive_snapshot(&p->slots, m->slot, fx) : 0;
    chunk_take(&p->receiver, m->data, m->last, fx)->token = keep_from;
    if (!m->last) {
        fetch(p, from, fx);
        return;
    }
    p->installing = true;
    px_abandon(p, fx);
}

void px_on_snapshot(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx) {
    if (p->installing || p->slots.snapshot_pending || m->slot <= p->commit || receives_from_another(p, from)) return;
    p->receive_from = from;
    switch (chunk_judge(&p->receiver, m->slot, m->ballot, m->offset, m->data.size)) {
    case CHUNK_WANTED: take_chunk(p, from, m, fx); break;
    case CHUNK_NOT_NEXT:
        if (!p->fetched) fetch(p, from, fx);
        break;
    case CHUNK_TOO_MUCH: refuse_message(from, fx); break; /* a resend starts from the beginning */
    }
}

void px_on_installed(struct paxos *p, uint64_t index, struct effects *fx) {
    assert(p->installing && index > p->applied);
    p->installing = false;
    p->receiver = (struct receiver){};
    px_skip_batches(p, index, fx);
    slots_on_snapshot(&p->slots, index);
    p->slots.compacted_at = p->slots.log.last;
    p->applied = index;
    if (p->commit < index) p->commit = index;
    stay_with_source(p);
    fetch(p, p->receive_from, fx);
}
