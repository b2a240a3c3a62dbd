/* Starts and steps a Basic Paxos replica, and applies its slots. */
#include "targets/protocols/paxos/paxos_internal.h"

void px_send(uint8_t to, const struct paxos_message *m, uint64_t barrier, struct effects *fx) {
    struct writer w = effects_scratch(fx);
    w.size = paxos_encode(m, w.data, w.capacity);
    effect_send(to, m->kind, effects_keep(&w, fx), barrier, fx);
}

void px_broadcast(struct paxos *p, const struct paxos_message *m, uint64_t barrier, struct effects *fx) {
    for (uint8_t to = 0; to < p->c.nodes; to++)
        if (to != p->c.self) px_send(to, m, barrier, fx);
}

bool px_may_send(struct paxos *p, uint8_t to, struct sending *s, uint64_t name, struct effects *fx) {
    if (PLANTED_BUG(p, repeats_payloads)) return true;
    struct recipients who = repeats_decide(&p->repeats, &p->c, s, name, (uint16_t)(1u << to), p->now);
    if (who.of_ping) px_send(to, &(struct paxos_message){.kind = PAXOS_PING, .round = p->repeats.stamp}, 0, fx);
    return who.of_message;
}

static void apply_slot(struct paxos *p, uint64_t number, struct effects *fx) {
    const struct slot *slot = slots_get(&p->slots, number);
    uint8_t kind;
    struct bytes value = slots_value(&p->slots, slot->place, &kind);
    struct effect *whole = effect_add(fx, EFFECT_BACKLOG);
    whole->index = number;
    whole->entry_kind = kind;
    whole->bytes = value;
    if (kind == ENTRY_COMMAND) px_apply_batches(p, number, value, fx);
}

void px_apply(struct paxos *p, struct effects *fx) {
    if (p->installing) return; /* the state machine is about to be replaced */
    uint32_t kept = fx->capacity / 2;
    while (p->applied < p->commit && fx->count + PAXOS_BATCH_MAX < kept) {
        p->applied++;
        apply_slot(p, p->applied, fx);
    }
    px_snapshot_maybe(p, fx);
}

static void on_propose(struct paxos *p, uint64_t token, struct bytes command, struct effects *fx) {
    assert(token != 0);
    if (slots_used(&p->slots) > SLOTS_RESERVED_FROM || !px_enqueue(p, token, command))
        effect_respond(token, STATUS_BUSY, NODE_NONE, fx);
}

static void on_message(struct paxos *p, uint8_t from, struct bytes bytes, struct effects *fx) {
    struct paxos_message m;
    if (!accept_message(&p->c, from, paxos_decode(bytes, &m), fx)) return;
    switch (m.kind) {
    case PAXOS_PREPARE: px_on_prepare(p, from, &m, fx); break;
    case PAXOS_PROMISE: px_on_promise(p, from, &m, fx); break;
    case PAXOS_ACCEPT: px_on_accept(p, from, &m, fx); break;
    case PAXOS_ACCEPTED: px_on_accepted(p, from, &m, fx); break;
    case PAXOS_CHOSEN: px_on_chosen(p, from, &m, fx); break;
    case PAXOS_FETCH: px_on_fetch(p, from, &m, fx); break;
    case PAXOS_SNAPSHOT: px_on_snapshot(p, from, &m, fx); break;
    case PAXOS_READ: px_on_read_query(p, from, &m, fx); break;
    case PAXOS_READ_REPLY: px_on_read_reply(p, from, &m); break;
    case PAXOS_OFFER: px_on_offer(p, from, &m); break;
    case PAXOS_PING: px_send(from, &(struct paxos_message){.kind = PAXOS_PONG, .round = m.round}, 0, fx); break;
    case PAXOS_PONG: repeats_on_pong(&p->repeats, from, m.round); break;
    default: break;
    }
}

static void end_turn(void *state, struct effects *fx) {
    px_reads_progress(state, fx);
    px_serve_batches(state, fx);
}

static void step(void *state, const struct event *ev, struct effects *fx) {
    struct paxos *p = state;
    advance_time(&p->now, ev);
    switch (ev->kind) {
    case EVENT_MESSAGE: on_message(p, ev->message.from, ev->message.bytes, fx); break;
    case EVENT_TIMER:
        if (ev->timer.id == TIMER_PROPOSER) px_on_proposer_timer(p, fx);
        if (ev->timer.id == TIMER_GOSSIP) px_on_gossip_timer(p, fx);
        break;
    case EVENT_PROPOSE: on_propose(p, ev->propose.token, ev->propose.command, fx); break;
    case EVENT_READ: px_on_read(p, ev->read.token, fx); break;
    case EVENT_PERSISTED:
        p->durable_written = ev->persisted.written;
        px_on_own_durable(p, fx);
        break;
    case EVENT_SNAPSHOT_TAKEN: slots_on_snapshot(&p->slots, ev->snapshot.index); break;
    case EVENT_SNAPSHOT_INSTALLED: px_on_installed(p, ev->snapshot.index, fx); break;
    case EVENT_TRANSFER: break;
    }
    px_apply(p, fx);
    if (!fx->more_events) end_turn(p, fx);
}

static size_t rounded(size_t size) {
    return (size + 7) & ~(size_t)7;
}

static size_t state_size(const struct config *c) {
    const struct limits *l = &c->limits;
    return rounded(sizeof(struct paxos)) + rounded(slots_memory(l)) + read_queue_memory(l) + px_batches_memory(c) +
           l->message_bytes_max;
}

static void lay_out(struct paxos *p, uint8_t *at) {
    const struct limits *l = &p->c.limits;
    at += rounded(sizeof *p);
    slots_init(&p->slots, l, at);
    at += rounded(slots_memory(l));
    read_queue_init(&p->reads, l, at);
    at += read_queue_memory(l);
    px_batches_init(p, at);
    p->found = at + px_batches_memory(&p->c);
}

static void start(void *state, const struct config *c, const struct durable *d, uint64_t now_ns, struct effects *fx) {
    static const struct paxos_rules correct;
    struct paxos *p = state;
    STATE_INIT(p, c, &correct, now_ns);
    p->stuck_since_ns = now_ns;
    lay_out(p, state);
    slots_recover(&p->slots, d);
    p->commit = p->applied = d->snapshot_index;
    p->rival = NODE_NONE;
    px_skip_batches(p, p->applied, fx);
    /* The meta block holds a commit point. Chosen records after it may be on the disk, too. */
    struct reader meta = {.data = d->meta.data, .size = d->meta.size};
    uint64_t known = d->meta.size ? read_u64(&meta) : 0;
    if (known > p->commit) p->commit = known;
    while (slots_accepted_at(&p->slots, p->commit + 1) == BALLOT_CHOSEN) p->commit++;
    p->durable_written = fx->written;
    p->rtt_ns = c->heartbeat_ns / 4;
    /* Late answers from before a restart must not count. */
    p->read_round = p->read_confirmed = PLANTED_BUG(p, reuses_read_rounds) ? 0 : now_ns;
    effect_role(ROLE_PEER, 0, fx);
    effect_timer(TIMER_GOSSIP, c->heartbeat_ns, fx);
    px_apply(p, fx);
}

static void probe(const void *state, struct probe *out) {
    const struct paxos *p = state;
    *out = (struct probe){.role = ROLE_PEER,
                          .vote = NODE_NONE,
                          .leader = NODE_NONE,
                          .first_index = p->slots.base + 1,
                          .last_index = p->slots.top > p->commit ? p->slots.top : p->commit,
                          .commit_index = p->commit,
                          .applied_index = p->applied,
                          .durable_index = p->commit};
}

static void visit(const void *state, const struct visitor *v) {
    const struct paxos *p = state;
    v->word(v->ctx, "commit", p->commit);
    v->word(v->ctx, "applied", p->applied);
    v->word(v->ctx, "snapshot_index", p->slots.snapshot_index);
    v->word(v->ctx, "proposer", p->proposer);
    v->word(v->ctx, "slot", p->slot);
    v->word(v->ctx, "ballot", p->ballot);
    slots_visit(&p->slots, true, v);
}

static const char *check(const void *state) {
    const struct paxos *p = state;
    const char *broken = slots_check(&p->slots, p->commit, p->applied);
    if (broken) return broken;
    if (p->proposer >= PROPOSER_PREPARING && p->slot != p->commit + 1) return "proposes in the first slot not chosen";
    if (p->queue.batch_count > p->queue.count) return "batch <= queue";
    return nullptr;
}

static uint32_t effects_needed(const struct config *c) {
    return 4 * c->limits.log_entries_max + c->limits.reads_max + 16u * c->nodes + 4 * PAXOS_BATCH_MAX;
}

static size_t message_bytes_of(const struct entry *e, uint8_t nodes) {
    enum { BATCH_FRAME_BYTES = 96 }; /* a value is a batch, which may fill the rest of a message */
    struct slot_record r;
    bool is_own = slot_record_decode(e, &r) && (r.type == RECORD_PROMISED || paxos_value_is_valid(r.kind, r.value));
    return is_own ? r.value.size + BATCH_FRAME_BYTES : 0;
}

/*| @term paxos [targets/protocols]
 *| The bundled store on Basic Paxos, which has no leader.
 *|
 *| It follows Lamport, *The Part-Time Parliament* (1998) and *Paxos Made Simple* (2001). The replicas agree on one
 *| value for each *slot* of a sequence. Every replica accepts requests, and combines those that wait into a *batch*. It
 *| proposes in the first slot that is not yet chosen, as far as it knows, and runs both phases for each slot. So a
 *| command commits after two round trips, and a majority syncs twice. The members are fixed.
 *|
 *| A proposer gives up a ballot after an election timeout. If phases usually take longer, for example on slow disks, it
 *| waits for twice their duration.
 *|
 *| Only one slot is under way at a time, and its value must fit into one message. So large values limit the throughput
 *| to one message in two round trips, where the other protocols have many in flight.
 *|
 *| The [read modes](kv.md#reads) are `log`, `index` and `local`. There are no leases. A read needs only the quorum
 *| nearest to its replica, but waits for that replica's links if they are slow. */
const struct protocol paxos_protocol = {
    .name = "paxos",
    .doc = "Basic Paxos (Lamport 1998, 2001): no leader, both phases for every value; fixed membership",
    .invariants = &paxos_invariants,
    .mutants = paxos_mutants,
    .remark = "forwards batches to the active proposer, and reads from a majority without a slot",
    .ballots = true,
    .leaderless = true,
    .orders_all = true,
    .reads_known = 1u << READ_LOG | 1u << READ_INDEX | 1u << READ_LOCAL,
    .scratch_needed = effects_scratch_for_messages,
    .end_turn = end_turn,
    .describe = paxos_describe,
    .message_names = paxos_message_names,
    .lay_out = paxos_message_lay_out,
    PROTOCOL_FUNCTIONS,
    .log_format = &(const struct log_format){message_bytes_of, {8}},
};
