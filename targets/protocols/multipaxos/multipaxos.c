/* Starts and steps a Multi-Paxos replica: ballots, roles, proposals, and applying slots. */
#include "targets/protocols/multipaxos/multipaxos_internal.h"

/* Requests are refused while unchosen values take more than this share of the log, in 1/256. */
enum { PENDING_SHARE = 32 };

void mp_send(struct multipaxos *p, uint8_t to, const struct multipaxos_message *m, uint64_t barrier,
             struct effects *fx) {
    struct writer w = effects_scratch(fx);
    w.size = multipaxos_encode(m, w.data, w.capacity);
    /* Every message waits until the current promise is durable. */
    effect_send(to, m->kind, effects_keep(&w, fx), barrier > p->meta_written ? barrier : p->meta_written, fx);
}

void mp_heard(struct multipaxos *p, uint64_t ballot) {
    if (ballot > p->seen) p->seen = ballot;
}

/* Besides the promise, a restart must know that the last configuration is chosen: earlier voters may be gone. */
static void write_meta(struct multipaxos *p, struct effects *fx) {
    const uint64_t meta[] = {p->promised, p->members_slot};
    size_t size = p->members_slot ? sizeof meta : sizeof *meta;
    p->meta_written = effect_meta(bytes_of(meta, size), p->promised, NODE_NONE, fx);
}

void mp_promise(struct multipaxos *p, uint64_t ballot, struct effects *fx) {
    if (ballot == p->promised) return;
    assert(ballot > p->promised);
    p->promised = ballot;
    mp_heard(p, ballot);
    p->promised_ns = p->now;
    write_meta(p, fx);
}

/* What phase 1 has found is of no use after it. If those records stayed live, they could keep the log full for good. */
static void forget_found(struct multipaxos *p) {
    for (uint64_t n = p->commit + 1; n <= p->found_top && slots_in_window(&p->slots, n); n++) {
        struct slot *slot = slots_get(&p->slots, n);
        if (slot) slot->found_place = 0;
    }
    if (slots_used(&p->slots) > SLOTS_CROWDED) p->slots.compacted_at = p->slots.log.first - 1; /* makes it due */
}

void mp_set_role(struct multipaxos *p, uint8_t role, struct effects *fx) {
    if (p->role == ROLE_CANDIDATE) forget_found(p);
    p->role = role;
    effect_role(role, p->promised, fx);
}

void mp_become_follower(struct multipaxos *p, uint8_t leader, struct effects *fx) {
    if (p->role == ROLE_LEADER) {
        effect_timer(TIMER_HEARTBEAT, UINT64_MAX, fx);
        sometimes(fx, p->lead.reads.count, "a read waited while its leader was deposed");
    }
    leadership_end(&p->lead, fx); /* a candidate may have a pending change, too */
    p->leader = leader;
    p->canvassing = false;
    p->self_promise_written = 0;
    if (p->role != ROLE_FOLLOWER) mp_set_role(p, ROLE_FOLLOWER, fx);
    mp_reset_election_timer(p, fx);
}

bool mp_accept(struct multipaxos *p, uint64_t number, uint64_t ballot, uint8_t kind, struct bytes value,
               struct effects *fx) {
    struct slot *slot = slots_accept(&p->slots, number, ballot, kind, value, fx);
    if (!slot) return false;
    /* The request's value was replaced. Equal bytes may belong to another request (all requests to open a session are
     * equal), and a third replica may still get the old value chosen in another slot. */
    if (slot->token) effect_respond(slot->token, STATUS_UNKNOWN, p->leader, fx);
    slot->token = 0;
    return true;
}

/* A leader puts each request into a slot, and answers the client when its own proposal is chosen there. If a new leader
 * fills the slot instead, the old leader cannot tell whether the new value is the same request. Comparing the bytes
 * does not help, because all requests that open a session have the same bytes. So the old leader tells the client that
 * the outcome is unknown, and the client tries again. */
void mp_abandon_requests(struct multipaxos *p, uint64_t after, uint64_t last, struct effects *fx) {
    for (uint64_t n = after + 1; n <= last && n <= p->slots.top; n++) {
        struct slot *slot = slots_get(&p->slots, n);
        if (!slot || !slot->token) continue;
        effect_respond(slot->token, STATUS_UNKNOWN, p->leader, fx);
        slot->token = 0;
    }
}

static void apply_chosen(struct multipaxos *p, struct effects *fx) {
    while (p->applied < p->commit) {
        uint64_t number = ++p->applied;
        struct slot *slot = slots_get(&p->slots, number);
        struct entry e = {.index = number, .term = slot->ballot};
        e.payload = slots_value(&p->slots, slot->place, &e.kind);
        effect_apply(&e, slot->token, fx);
        slot->token = 0;
        if (e.kind == ENTRY_CONFIGURATION) mp_adopt(p, &e, fx);
    }
}

void mp_apply(struct multipaxos *p, struct effects *fx) {
    if (p->installing) return; /* the state machine is about to be replaced */
    uint64_t members_slot = p->members_slot;
    apply_chosen(p, fx);
    if (p->members_slot != members_slot) write_meta(p, fx);
    mp_snapshot_maybe(p, fx);
}

struct slot *mp_propose(struct multipaxos *p, uint8_t kind, struct bytes value, struct effects *fx) {
    struct slot *slot = slots_accept(&p->slots, p->slots.top + 1, p->promised, kind, value, fx);
    if (!slot) return nullptr;
    p->pending_bytes += value.size;
    EACH_PLACE(to, p->lead.peers) mp_send_accept(p, (uint8_t)to, false, fx);
    return slot;
}

static bool may_propose(const struct multipaxos *p, size_t size) {
    return !p->closed && p->lead.transfer_to == NODE_NONE && size <= p->c.limits.entry_bytes_max &&
           p->slots.top - p->commit < p->slots.window / 4 && slots_used(&p->slots) <= SLOTS_RESERVED_FROM &&
           p->pending_bytes + size <= (uint64_t)p->c.limits.log_bytes_max * PENDING_SHARE / 256;
}

static void on_propose(struct multipaxos *p, uint64_t token, struct bytes command, struct effects *fx) {
    assert(token != 0);
    if (p->role != ROLE_LEADER) {
        effect_respond(token, STATUS_NOT_LEADER, p->leader, fx);
        return;
    }
    struct slot *slot = may_propose(p, command.size) ? mp_propose(p, ENTRY_COMMAND, command, fx) : nullptr;
    if (slot)
        slot->token = token;
    else
        effect_respond(token, STATUS_BUSY, p->leader, fx);
}

/* Any leader is heard, since this replica may not know the latest members. Answers count only if they come from a
 * member, or from a guest that does not object to the ballot.
 *
 * Wiped nodes have a new incarnation, and their answers do not count for the member that had their slot. They cannot
 * reuse a ballot with which that member led: its removal was settled at a higher one. */
static bool is_heeded(struct multipaxos *p, uint8_t from, uint32_t incarnation, const struct multipaxos_message *m,
                      struct effects *fx) {
    switch (m->kind) {
    case MULTIPAXOS_PREPARE:
        if (!mp_is_outdated(p, from, incarnation, m->slot)) return true;
        sometimes_in_change(fx, true, "a candidate had missed a change of members");
        mp_invite(p, from, incarnation);
        return false;
    case MULTIPAXOS_PROMISE:
    case MULTIPAXOS_ACCEPTED:
    case MULTIPAXOS_SNAPSHOT_REPLY:
        if (members_include(&p->members, from, incarnation)) return true;
        if (members_all(&p->members) >> from & 1) {
            sometimes_in_change(fx, true, "another incarnation of a member answered");
            return PLANTED_BUG(p, ignores_incarnations);
        }
        return p->role == ROLE_LEADER && m->ballot == p->promised && leadership_has_peer(&p->lead, from, incarnation);
    default: return true;
    }
}

static void on_message(struct multipaxos *p, uint8_t from, uint32_t incarnation, struct bytes bytes,
                       struct effects *fx) {
    struct multipaxos_message m;
    if (!accept_message(&p->c, from, multipaxos_decode(bytes, &m), fx)) return;
    if (!is_heeded(p, from, incarnation, &m, fx)) return;
    p->sender_incarnation = incarnation;
    if (!m.canvass) mp_heard(p, m.ballot);
    switch (m.kind) {
    case MULTIPAXOS_PREPARE: mp_on_prepare(p, from, &m, fx); break;
    case MULTIPAXOS_PROMISE: mp_on_promise(p, from, &m, fx); break;
    case MULTIPAXOS_ACCEPT: mp_on_accept(p, from, &m, fx); break;
    case MULTIPAXOS_ACCEPTED: mp_on_accepted(p, from, &m, fx); break;
    case MULTIPAXOS_SNAPSHOT: mp_on_snapshot(p, from, &m, fx); break;
    case MULTIPAXOS_SNAPSHOT_REPLY: mp_on_snapshot_reply(p, from, &m, fx); break;
    case MULTIPAXOS_HANDOVER: mp_on_handover(p, from, &m, fx); break;
    default: break;
    }
}

static void on_persisted(struct multipaxos *p, uint64_t written, struct effects *fx) {
    p->durable_written = written;
    if (p->self_promise_written && written >= p->self_promise_written) mp_on_own_promise(p, fx);
    if (p->role == ROLE_LEADER) mp_count_own(p, fx);
    mp_advance_held(p);
}

static void step(void *state, const struct event *ev, struct effects *fx) {
    struct multipaxos *p = state;
    advance_time(&p->now, ev);
    switch (ev->kind) {
    case EVENT_MESSAGE: on_message(p, ev->message.from, ev->message.incarnation, ev->message.bytes, fx); break;
    case EVENT_TIMER:
        if (ev->timer.id == TIMER_ELECTION) mp_on_election_timer(p, fx);
        if (ev->timer.id == TIMER_HEARTBEAT && p->role == ROLE_LEADER) mp_on_heartbeat_timer(p, fx);
        break;
    case EVENT_PROPOSE: on_propose(p, ev->propose.token, ev->propose.command, fx); break;
    case EVENT_READ: mp_on_read(p, ev->read.token, fx); break;
    case EVENT_PERSISTED: on_persisted(p, ev->persisted.written, fx); break;
    case EVENT_SNAPSHOT_TAKEN: mp_on_snapshot_taken(p, ev->snapshot.index, fx); break;
    case EVENT_SNAPSHOT_INSTALLED: mp_on_installed(p, ev->snapshot.index, ev->snapshot.header, fx); break;
    case EVENT_TRANSFER: mp_on_transfer(p, ev->transfer.to, fx); break;
    }
    /* Elections fill the log although nothing is applied, and a full log cannot be compacted. */
    if (ev->kind != EVENT_MESSAGE && slots_used(&p->slots) > SLOTS_CROWDED) mp_snapshot_maybe(p, fx);
}

static size_t reads_offset(const struct config *c) {
    return sizeof(struct multipaxos) + ((slots_memory(&c->limits) + 7) & ~(size_t)7);
}

static size_t state_size(const struct config *c) {
    return reads_offset(c) + read_queue_memory(&c->limits);
}

static void start(void *state, const struct config *c, const struct durable *d, uint64_t now_ns, struct effects *fx) {
    static const struct multipaxos_rules correct;
    struct multipaxos *p = state;
    STATE_INIT(p, c, &correct, now_ns);
    slots_init(&p->slots, &c->limits, (uint8_t *)state + sizeof *p);
    leadership_init(&p->lead, &c->limits, (uint8_t *)state + reads_offset(c));

    struct reader meta = {.data = d->meta.data, .size = d->meta.size};
    if (d->meta.size) p->promised = read_u64(&meta);
    uint64_t chosen = meta.offset < meta.size ? read_u64(&meta) : 0;
    p->seen = p->promised;
    p->members = config_founders(c);
    mp_restore_members(p, d->snapshot_index, d->snapshot_header, fx);
    slots_recover(&p->slots, d);
    p->applied = d->snapshot_index;
    p->commit = chosen > p->applied ? chosen : p->applied; /* the leader reports later commits */
    p->durable_written = fx->written;
    p->leader = NODE_NONE;
    /* A lease granted before the crash may still be valid, so act as if the leader had just been heard. */
    p->contact_ns = now_ns;
    mp_set_role(p, ROLE_FOLLOWER, fx);
    mp_reset_election_timer(p, fx);
    apply_chosen(p, fx);
}

/* Slots beyond the leader's knowledge that were accepted only at older ballots are not part of the sequence. */
static uint64_t last_slot(const struct multipaxos *p) {
    if (p->role == ROLE_LEADER) return p->slots.top;
    return p->held > p->commit ? p->held : p->commit;
}

static void probe(const void *state, struct probe *out) {
    const struct multipaxos *p = state;
    uint64_t last = last_slot(p);
    *out = (struct probe){.role = p->role,
                          .vote = NODE_NONE,
                          .leader = p->leader,
                          .term = p->promised,
                          .first_index = p->slots.base + 1,
                          .last_index = last,
                          .commit_index = p->commit,
                          .applied_index = p->applied,
                          .durable_index = p->held_durable,
                          .lease_end_ns = p->lead.lease_until_ns};
}

static uint64_t matched(const void *state, uint8_t node) {
    const struct multipaxos *p = state;
    return p->role == ROLE_LEADER && node < p->c.nodes ? p->lead.members[node].match : 0;
}

static void visit(const void *state, const struct visitor *v) {
    const struct multipaxos *p = state;
    v->word(v->ctx, "promised", p->promised);
    v->word(v->ctx, "role", p->role);
    v->word(v->ctx, "leader", p->leader);
    v->word(v->ctx, "commit", p->commit);
    v->word(v->ctx, "applied", p->applied);
    v->word(v->ctx, "snapshot_index", p->slots.snapshot_index);
    v->word(v->ctx, "round", p->lead.round);
    if (p->members_slot) v->word(v->ctx, "members_slot", p->members_slot);
    slots_visit(&p->slots, false, v);
}

static const char *check(const void *state) {
    const struct multipaxos *p = state;
    const char *broken = slots_check(&p->slots, p->commit, p->applied);
    if (broken) return broken;
    if (p->slots.snapshot_index > p->applied && !p->installing) return "snapshot <= applied";
    if (slots_accepted_at(&p->slots, p->slots.top) > p->promised) return "promised >= accepted";
    if (p->members_slot > p->applied) return "configuration <= applied";
    if (p->held_durable > p->held && p->held_durable > p->commit) return "durable <= held";
    return nullptr;
}

static uint32_t effects_needed(const struct config *c) {
    return 4 * c->limits.log_entries_max + c->limits.reads_max + 8u * c->nodes + 64;
}

static size_t message_bytes_of(const struct entry *e, uint8_t nodes) {
    struct slot_record r;
    bool is_own = slot_record_decode(e, &r) && (r.type == RECORD_ACCEPTED || r.type == RECORD_FOUND);
    return is_own ? r.value.size + COMMAND_OVERHEAD_BYTES : 0;
}

/*| @term multipaxos [targets/protocols]
 *| The bundled store on Multi-Paxos, which has a stable leader.
 *|
 *| The replicas agree on one value for each *slot* of a sequence. The leader of a ballot runs phase 1 (prepare) once,
 *| and after that only phase 2 (accept). A command commits after one round trip, when a majority has synced it. The
 *| [read modes](kv.md#reads) are `log`, `index`, `lease` and `local`. Reads are served when all values that a new
 *| leader found in phase 1 are chosen and applied.
 *|
 *| It supports [membership changes](faults.md#membership-changes) as Raft does: new nodes catch up as learners, and
 *| several voters change through a joint configuration. For about three round trips at each new configuration, the
 *| leader refuses commands, and clients try again. When the leader has answered the request, the removed nodes may be
 *| switched off.
 *|
 *| The sources are Lamport, *The Part-Time Parliament* (1998) and *Paxos Made Simple* (2001); Chandra, Griesemer and
 *| Redstone, *Paxos Made Live* (2007); van Renesse and Altinbuken, *Paxos Made Moderately Complex* (2015); and Howard,
 *| Malkhi and Spiegelman, *Flexible Paxos* (2016). */
const struct protocol multipaxos_protocol = {
    .name = "multipaxos",
    .doc = "Multi-Paxos (Lamport 1998, 2001): a stable leader, pipelining, leases, snapshots, reconfiguration",
    .invariants = &multipaxos_invariants,
    .mutants = multipaxos_mutants,
    .ballots = true,
    .copies_entries = true,
    .orders_all = true,
    .reads_known = 1u << READ_LOG | 1u << READ_INDEX | 1u << READ_LEASE | 1u << READ_LOCAL,
    .scratch_needed = effects_scratch_for_messages,
    .end_turn = mp_end_turn,
    .matched = matched,
    .members = mp_members,
    .change = mp_change,
    .describe = multipaxos_describe,
    .message_names = multipaxos_message_names,
    .lay_out = multipaxos_message_lay_out,
    PROTOCOL_FUNCTIONS,
    .log_format = &(const struct log_format){message_bytes_of, {8, 16}},
};
