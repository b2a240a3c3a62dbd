/* Starts and steps a replica of PBFT. */
#include "targets/protocols/pbft/pbft_internal.h"

enum { SMALL_BYTES_MAX = 32 }; /* of a vote or a record without a batch */

void pbft_send(struct pbft *p, uint32_t to, struct pbft_message m, uint64_t barrier, struct effects *fx) {
    m.view = p->meta.view;
    struct writer w = effects_scratch(fx);
    w.size = pbft_message_encode(&m, w.data, w.capacity);
    struct bytes bytes = effects_keep(&w, fx);
    EACH_PLACE(place, to) effect_send((uint8_t)place, m.kind, bytes, barrier, fx);
}

void pbft_write_meta(struct pbft *p, struct effects *fx) {
    p->meta_written = effect_meta(bytes_of(&p->meta, sizeof p->meta), p->meta.view, NODE_NONE, fx);
}

static uint8_t role_of(const struct pbft *p) {
    return !pbft_is_primary(p) ? ROLE_FOLLOWER : p->meta.active ? ROLE_LEADER : ROLE_CANDIDATE;
}

void pbft_announce_role(const struct pbft *p, struct effects *fx) {
    effect_role(role_of(p), p->meta.view, fx);
}

/* Whether a correct replica can have sent the message, in a cluster with these settings. */
static bool is_plausible(const struct pbft *p, uint8_t from, const struct pbft_message *m) {
    bool of_primary = (m->kind == PBFT_PRE_PREPARE && !PLANTED_BUG(p, anyone_proposes)) || m->kind == PBFT_NEW_VIEW;
    if (of_primary && from != pbft_primary_of(m->view, p->c.nodes)) return false;
    if (pbft_has_batch(m->kind)) return m->data.size <= pbft_batch_bytes_max(&p->c);
    if (m->kind == PBFT_STATUS) return m->status.period == p->meta.period && m->status.low <= m->status.executed;
    if (m->kind == PBFT_VIEW_CHANGE_ACK || m->kind == PBFT_NEW_VIEW)
        return m->data.size == p->c.nodes * sizeof(uint64_t);
    return m->origin < p->c.nodes;
}

static void on_message(struct pbft *p, uint8_t from, struct bytes bytes, struct effects *fx) {
    struct pbft_message m;
    if (!accept_message(&p->c, from, pbft_message_decode(bytes, &m) && is_plausible(p, from, &m), fx)) return;
    if (from == pbft_primary(p) && m.view <= p->meta.view) p->suspicion.heard_ns = p->now;
    switch ((enum pbft_message_kind)m.kind) {
    case PBFT_REQUEST: pbft_requests_on_relay(p, from, m.data, fx); break;
    case PBFT_PRE_PREPARE:
    case PBFT_PREPARE:
    case PBFT_COMMIT:
    case PBFT_EXECUTED:
    case PBFT_BATCH: pbft_agreement_on_message(p, from, &m, fx); break;
    case PBFT_FETCH_BATCH: pbft_agreement_on_fetch(p, from, &m, fx); break;
    case PBFT_VIEW_CHANGE:
    case PBFT_VIEW_CHANGE_ACK:
    case PBFT_NEW_VIEW: pbft_view_change_on_message(p, from, &m, fx); break;
    case PBFT_STATUS: pbft_status_on_message(p, from, &m, fx); break;
    case PBFT_FETCH_STATE: pbft_transfer_on_fetch(p, from, &m, fx); break;
    case PBFT_STATE: pbft_transfer_on_state(p, from, &m, fx); break;
    }
}

static void on_tick(struct pbft *p, struct effects *fx) {
    pbft_advance(p, p->executed + 1, p->executed + FETCHED_BATCHES_MAX, fx); /* fetches missing batches */
    pbft_view_change_on_tick(p, fx);
    pbft_requests_on_tick(p, fx);
    pbft_checkpoint_on_tick(p, fx);
    pbft_transfer_on_tick(p, fx);
    pbft_suspicion_on_tick(p);
    pbft_follow_peers(p, fx);
    pbft_status_send(p, fx);
    effect_timer(TIMER_STATUS, p->c.heartbeat_ns, fx);
}

static void end_turn(void *state, struct effects *fx) {
    pbft_propose(state, fx);
}

static void step(void *state, const struct event *ev, struct effects *fx) {
    struct pbft *p = state;
    advance_time(&p->now, ev);
    switch (ev->kind) {
    case EVENT_MESSAGE: on_message(p, ev->message.from, ev->message.bytes, fx); break;
    case EVENT_TIMER:
        if (ev->timer.id == TIMER_STATUS) on_tick(p, fx);
        break;
    case EVENT_PROPOSE: pbft_requests_on_propose(p, ev->propose.token, ev->propose.command, fx); break;
    case EVENT_READ: effect_respond(ev->read.token, STATUS_BUSY, NODE_NONE, fx); break; /* see reads_known */
    case EVENT_PERSISTED:
        p->durable = ev->persisted.written;
        pbft_advance(p, p->executed + 1, p->assigned, fx);
        break;
    case EVENT_SNAPSHOT_TAKEN:
    case EVENT_SNAPSHOT_INSTALLED: pbft_checkpoint_on_durable(p, ev, fx); break;
    case EVENT_TRANSFER: break; /* see lacks_transfer */
    }
    pbft_execute(p, fx);
    if (!fx->more_events) pbft_propose(p, fx);
}

static size_t state_size(const struct config *c) {
    size_t slot_bytes = sizeof(struct pbft_slot) + (size_t)PBFT_VERSIONS * pbft_batch_bytes_max(c);
    return sizeof(struct pbft) + PBFT_WINDOW_MAX * slot_bytes + 2u * c->nodes * sizeof(struct pbft_report) +
           c->limits.log_entries_max * sizeof(struct waiting_request) + log_memory(&c->limits);
}

static void lay_out_memory(struct pbft *p) {
    p->slots = memset(p + 1, 0, p->window * sizeof *p->slots);
    struct pbft_report *reports = (void *)(p->slots + p->window);
    for (uint8_t i = 0; i < p->c.nodes; i++) {
        p->peers[i].report = reports++;
        p->peers[i].later_report = reports++;
    }
    p->requests.items = (void *)reports;
    uint8_t *log = (void *)(p->requests.items + p->c.limits.log_entries_max);
    log_init(&p->requests.log, &p->c.limits, log);
    p->batches = log + log_memory(&p->c.limits);
}

static void start(void *state, const struct config *c, const struct durable *d, uint64_t now_ns, struct effects *fx) {
    static const struct pbft_rules correct;
    struct pbft *p = state;
    STATE_INIT(p, c, &correct, now_ns);
    uint32_t period =
        c->snapshot_entries && c->snapshot_entries < PBFT_PERIOD_MAX ? c->snapshot_entries : PBFT_PERIOD_MAX;
    uint32_t f = byzantine_max(&pbft_protocol, c->nodes);
    p->weak = f + 1;
    p->quorum = byzantine_quorum(c->nodes, f) - (PLANTED_BUG(p, small_quorum) && f);
    p->window = 2 * period;
    lay_out_memory(p);

    p->meta = (struct pbft_meta){.view = 1, .checkpoints.digests = {1}, .period = period, .active = true};
    if (d->meta.size == sizeof p->meta) memcpy(&p->meta, d->meta.data, sizeof p->meta);
    p->executed = d->snapshot_index;
    p->assigned = p->meta.top;
    if (p->meta.period != period || !pbft_log_recover(p, d)) {
        effect_add(fx, EFFECT_FATAL)->reason = "the data needs its earlier --snapshot-entries and --message-bytes";
        return;
    }
    p->inherited = p->assigned;
    if (!d->meta.size) pbft_write_meta(p, fx);
    if (p->executed > p->meta.checkpoints.latest || p->executed > p->seals.latest)
        pbft_checkpoint_add(p, p->executed, fx->snapshot_hash, fx->snapshot_seal, fx);
    pbft_checkpoint_stabilize(p, fx);

    pbft_suspicion_reset(p);
    p->suspicion.ever = d->meta.size != 0; /* it may have, before the crash */
    pbft_announce_role(p, fx);
    if (!p->meta.active) pbft_view_change_report(p, fx);
    effect_timer(TIMER_STATUS, prng_below(&p->prng, c->heartbeat_ns), fx);
    effect_timer(TIMER_EXECUTE, 0, fx);
}

/* A faulty primary may send a batch, or a NEW_VIEW that takes one over, to f backups only. They can neither finish it
 * nor end the view, so it stays until the next request takes its number. Therefore a batch counts as part of a backup's
 * log only once it is prepared. Then f + 1 correct replicas wait for it, which is enough for a view change. */
static uint64_t last_index(const struct pbft *p) {
    uint64_t n = p->assigned, high = p->meta.low + p->window;
    if (!pbft_is_primary(p) && n > high) n = high; /* more than f liars can make `assigned` arbitrarily high */
    for (; !pbft_is_primary(p) && n > p->executed; n--) {
        struct pbft_slot *s = pbft_log_find(p, n);
        if (s && pbft_is_prepared(p, s)) break;
    }
    return n > p->executed ? n : p->executed;
}

static void probe(const void *state, struct probe *out) {
    const struct pbft *p = state;
    *out = (struct probe){.role = role_of(p),
                          .vote = NODE_NONE,
                          .leader = p->meta.active ? pbft_primary(p) : NODE_NONE,
                          .term = p->meta.view,
                          .first_index = p->meta.low + 1,
                          .last_index = last_index(p),
                          .commit_index = p->executed,
                          .applied_index = p->executed,
                          .durable_index = p->meta.checkpoints.latest};
}

static void visit(const void *state, const struct visitor *to) {
    const struct pbft *p = state;
    to->word(to->ctx, "view", p->meta.view);
    to->word(to->ctx, "active", p->meta.active);
    to->word(to->ctx, "suspects", p->suspicion.now);
    to->word(to->ctx, "stable", p->meta.low);
    to->word(to->ctx, "executed", p->executed);
    for (uint64_t n = p->meta.low + 1; n <= p->meta.low + p->window; n++) {
        const struct pbft_slot *s = pbft_log_find(p, n);
        if (!s) continue;
        to->word(to->ctx, "slot", n);
        to->word(to->ctx, "slot_accepted", s->accepted);
        to->word(to->ctx, "slot_committed", s->committed);
    }
}

static const char *check(const void *state) {
    const struct pbft *p = state;
    if (p->meta.low > p->meta.checkpoints.latest) return "low water mark <= last checkpoint";
    return p->meta.checkpoints.latest > p->executed ? "last checkpoint <= executed" : nullptr;
}

/* The largest step starts a view. For each slot, it writes four records, sends three messages to all and three again.
 * Another step gives up all requests. */
static uint32_t effects_needed(const struct config *c) {
    return (PBFT_WINDOW_MAX + 4 * c->limits.inflight_max) * (3u * c->nodes + 7) + c->limits.log_entries_max +
           EXECUTED_EFFECTS_MAX + PBFT_BATCH_REQUESTS_MAX;
}

/* A new batch is built, written and sent. */
static uint32_t scratch_needed(const struct config *c) {
    return (3 * c->limits.inflight_max + 8) * c->limits.message_bytes_max + pbft_resent_bytes_max(c) +
           (c->nodes + 2u) * (uint32_t)sizeof(struct pbft_report) + PBFT_WINDOW_MAX * 8 * SMALL_BYTES_MAX;
}

static size_t message_bytes_of(const struct entry *e, uint8_t nodes) {
    struct pbft_record r;
    bool is_own = e->kind == ENTRY_RECORD && pbft_record_decode(e->payload, &r);
    return is_own ? r.batch.size + COMMAND_OVERHEAD_BYTES - sizeof(uint32_t)
                  : 0; /* a batch adds a size to its command */
}

static int check_meta(const struct config *c, struct bytes meta, struct error *e) {
    struct pbft_meta stored;
    if (!meta.size) return 0;
    memcpy(&stored, meta.data, sizeof stored);
    if (stored.period == (c->snapshot_entries < PBFT_PERIOD_MAX ? c->snapshot_entries : PBFT_PERIOD_MAX)) return 0;
    return error_set(e, "has a checkpoint every %u entries; start the node with --snapshot-entries %u", stored.period,
                     stored.period);
}

/*| @term pbft [targets/protocols]
 *| The bundled store on PBFT, which tolerates f Byzantine replicas of 3f + 1.
 *|
 *| It follows Castro and Liskov, *Practical Byzantine Fault Tolerance and Proactive Recovery* (TOCS 2002), without
 *| proactive recovery, tentative execution and the shortcut for reads. harrow shows a view as a term, and its primary
 *| as the leader. The members are fixed, and the primary cannot hand over.
 *|
 *| A client sends each request to all replicas, even if it is `pinned`, and needs the same result from f + 1. That
 *| takes five message delays and three syncs. The n replicas exchange 2n(n - 1) messages for a batch, and n(n - 1) for
 *| a heartbeat. A replica syncs each vote, so one that crashes and restarts does not count as faulty.
 *|
 *| Use 4, 7, 10 or 13 nodes. Other sizes work, with f = (n - 1) / 3 and a quorum of more than (n + f) / 2. So three
 *| nodes tolerate a crash but no lie, and five tolerate no more than four. The liveness checks use this quorum in place
 *| of a majority.
 *|
 *| Nothing rests on the word of one replica. Reads and watches are ordered like writes, so `log` is the only
 *| [read mode](kv.md#reads). A lease ends once a quorum has seen it expire. A refusal does not prove that a write had
 *| no effect.
 *|
 *| A checkpoint follows every `snapshot_entries` batches, and at least every 128. That setting and `message_bytes` must
 *| be the same on all nodes, and after a restart. A view change may send messages of 33 KiB, whatever `message_bytes`
 *| is. The store keeps 8,192 sessions. Like the other protocols, the primary has up to 64 messages of data in flight.
 *|
 *| A faulty replica cannot change a result or stop the service, but it can slow the service down. As the primary, it
 *| can delay each request by 16 election timeouts. It can also force a view change that often, delay a transfer of the
 *| state by an election timeout for each chunk, and add load by repeating old reads.
 *| [`process.lie`](../guides/byzantine.md) tests this.
 *|
 *| A faulty replica cannot expire sessions by repeating old requests. Replicas order the opening of a session, or a
 *| write without one, only while a correct replica has it from its client and is waiting for it. So such a request must
 *| reach f + 1 replicas. If it reaches only the primary, and its client gives up, the view changes.
 *|
 *| Channels and requests are assumed to be authentic, as they are in the simulator. `harrow node` does not authenticate
 *| them, its digests are not cryptographic, and `harrow kv` learns the protocol from the first node that answers. So
 *| this is for experiments, and does not stop an attacker. */
const struct protocol pbft_protocol = {
    .name = "pbft",
    .doc = "PBFT (Castro and Liskov 2002) with batching, checkpoints, view changes, state transfer",
    .invariants = &pbft_invariants,
    .remark = "syncs each vote, orders reads like writes, and spends no time on cryptography",
    .mutants = pbft_mutants,
    .orders_all = true,
    .tolerates_byzantine = true,
    .lacks_transfer = true,
    .lacks_restore = true,
    .reads_known = 1u << READ_LOG,
    .scratch_needed = scratch_needed,
    .end_turn = end_turn,
    .describe = pbft_message_describe,
    .message_names = pbft_message_names,
    .lay_out = pbft_message_lay_out,
    PROTOCOL_FUNCTIONS,
    .log_format = &(const struct log_format){message_bytes_of, {sizeof(struct pbft_meta)}, check_meta},
};
