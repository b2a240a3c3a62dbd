/* Starts and steps a Zab replica: its epochs, states and phases, and applying transactions. */
#include "targets/protocols/zab/zab_internal.h"

void zab_send(struct zab *z, uint8_t to, struct zab_message *m, uint64_t barrier, struct effects *fx) {
    struct writer w = effects_scratch(fx);
    m->epoch = z->epochs.accepted;
    w.size = zab_message_encode(m, w.data, w.capacity);
    effect_send(to, m->kind, effects_keep(&w, fx), barrier, fx);
}

struct zab_epochs zab_epochs_decode(struct bytes meta) {
    struct reader r = {.data = meta.data, .size = meta.size};
    struct zab_epochs epochs = {.promised_to = NODE_NONE};
    if (meta.size == 0) return epochs;
    epochs.accepted = read_u64(&r);
    epochs.current = read_u64(&r);
    epochs.promised_to = read_u8(&r);
    return epochs;
}

void zab_write_epochs(struct zab *z, struct zab_epochs epochs, struct effects *fx) {
    assert(epochs.accepted >= z->epochs.accepted && epochs.current >= z->epochs.current);
    uint8_t meta[PROTOCOL_META_MAX];
    struct writer w = {.data = meta, .capacity = sizeof meta};
    write_u64(&w, epochs.accepted);
    write_u64(&w, epochs.current);
    write_u8(&w, epochs.promised_to);
    /* No snapshot is put together from two leaders. Within an epoch, the transfer survives a loss of contact: on a slow
     * link, each chunk can delay the heartbeats for that long. */
    if (epochs.accepted > z->epochs.accepted && !z->log.installing) z->log.receiver = (struct receiver){};
    z->epochs = epochs;
    z->epochs_written = effect_meta(bytes_of(meta, w.size), epochs.accepted, epochs.promised_to, fx);
}

void zab_enter(struct zab *z, enum phase phase) {
    z->phase = (uint8_t)phase;
    z->contact_ns = z->now;
}

void zab_become(struct zab *z, enum zab_state state, uint8_t leader, struct effects *fx) {
    sometimes(fx, z->lead.reads.count, "a read waited while its leader was deposed");
    leadership_end(&z->lead, fx);
    leadership_begin(&z->lead, z->now);
    /* A late answer to an earlier sync must not fit a new one, not even after a restart. */
    if (state == ZAB_FOLLOWING) z->lead.round = z->lead.round_confirmed = prng_below(&z->prng, UINT64_C(1) << 60);
    z->state = (uint8_t)state;
    z->leader = leader;
    z->stands = z->newleader_waits = false;
    z->vote = NODE_NONE;
    z->finalize_ns = 0;
    zab_enter(z, PHASE_CONNECTING);
}

uint8_t zab_serving_leader(const struct zab *z) {
    return z->phase == PHASE_BROADCAST ? z->leader : NODE_NONE;
}

/* A prospective leader is a candidate. */
static uint8_t role_of(const struct zab *z) {
    if (z->state == ZAB_FOLLOWING) return ROLE_FOLLOWER;
    return z->phase == PHASE_BROADCAST ? ROLE_LEADER : ROLE_CANDIDATE;
}

static void show_role(struct zab *z, struct effects *fx) {
    if (role_of(z) == z->shown_role && z->epochs.accepted == z->shown_epoch) return;
    z->shown_role = role_of(z);
    z->shown_epoch = z->epochs.accepted;
    effect_role(z->shown_role, z->shown_epoch, fx);
}

void zab_commit(struct zab *z, uint64_t index, struct effects *fx) {
    struct log *log = &z->log;
    if (log->installing) return;
    if (index > log->last) index = log->last;
    if (index > log->commit) log->commit = index;
    while (log_apply_next(log, fx)) {
        if (PLANTED_BUG(z, forgets_synchronized_entries) && log->applied >= z->diff_first &&
            log->applied <= z->diff_last)
            log_item(log, log->applied)->kind = ENTRY_NOOP;
    }
    bool sending = z->state == ZAB_LEADING && leadership_sends_snapshot(&z->lead, &z->c, log->snapshot_index, z->now);
    log_snapshot_if_due(log, &z->c, sending, fx);
    zab_reads_serve(z, fx);
}

static void on_message_to_leader(struct zab *z, uint8_t from, const struct zab_message *m, struct effects *fx) {
    if (z->state != ZAB_LEADING) return;
    bool of_this_epoch = z->phase >= PHASE_DISCOVERY && m->epoch == z->epochs.accepted;
    if (m->kind == ZAB_FOLLOWERINFO || (m->kind == ZAB_ACKEPOCH && !of_this_epoch))
        zab_discovery_on_follower(z, from, m->epoch, fx);
    else if (m->kind == ZAB_ACKEPOCH && z->phase == PHASE_DISCOVERY)
        zab_discovery_on_ack(z, from, m, fx);
    else if (m->kind == ZAB_ACKEPOCH)
        zab_synchronization_on_report(z, from, m->history, fx);
    else if (!of_this_epoch || z->learners[from].stage < STAGE_RECEIVING)
        sometimes(fx, !of_this_epoch, "a leader got an answer from another epoch");
    else if (m->kind == ZAB_ACK)
        zab_broadcast_on_ack(z, from, m, fx);
    else if (m->kind == ZAB_ACKNEWLEADER)
        zab_synchronization_on_ack(z, from, fx);
    else if (m->kind == ZAB_ACKSNAP)
        zab_synchronization_on_chunk_ack(z, from, m, fx);
    else
        zab_reads_on_sync(z, from, m->round, fx);
}

static void on_message(struct zab *z, uint8_t from, struct bytes bytes, struct effects *fx) {
    struct zab_message m;
    if (!accept_message(&z->c, from, zab_message_decode(bytes, &m), fx)) return;
    switch (m.kind) {
    case ZAB_NOTIFICATION: zab_election_on_notification(z, from, &m, fx); break;
    case ZAB_NEWEPOCH: zab_discovery_on_epoch(z, from, m.epoch, fx); break;
    case ZAB_TAKEOVER: zab_transfer_on_takeover(z, from, m.epoch, fx); break;
    case ZAB_FOLLOWERINFO:
    case ZAB_ACKEPOCH:
    case ZAB_ACKSNAP:
    case ZAB_ACKNEWLEADER:
    case ZAB_ACK:
    case ZAB_SYNC: on_message_to_leader(z, from, &m, fx); break;
    default: zab_follower_on_message(z, from, &m, fx); break;
    }
}

static void on_tick(struct zab *z, struct effects *fx) {
    effect_timer(TIMER_TICK, z->c.heartbeat_ns, fx);
    if (z->state == ZAB_LOOKING)
        zab_election_on_tick(z, fx);
    else if (z->state == ZAB_FOLLOWING)
        zab_follower_on_tick(z, fx);
    else
        zab_broadcast_on_tick(z, fx);
}

static void step(void *state, const struct event *ev, struct effects *fx) {
    struct zab *z = state;
    advance_time(&z->now, ev);
    switch (ev->kind) {
    case EVENT_MESSAGE: on_message(z, ev->message.from, ev->message.bytes, fx); break;
    case EVENT_TIMER:
        if (ev->timer.id == TIMER_TICK) on_tick(z, fx);
        if (ev->timer.id == TIMER_FINALIZE) zab_election_on_finalize(z, fx);
        break;
    case EVENT_PROPOSE: zab_broadcast_on_propose(z, ev->propose.token, ev->propose.command, fx); break;
    case EVENT_READ: zab_reads_on_request(z, ev->read.token, ev->read.seen_index, fx); break;
    case EVENT_PERSISTED:
        z->durable_written = ev->persisted.written;
        log_on_persisted(&z->log, ev);
        if (z->state == ZAB_LEADING && z->phase >= PHASE_SYNCHRONIZATION) zab_broadcast_advance_commit(z, fx);
        break;
    case EVENT_SNAPSHOT_TAKEN:
        log_on_snapshot_taken(&z->log, ev);
        zab_commit(z, 0, fx);
        break;
    case EVENT_SNAPSHOT_INSTALLED:
        log_on_snapshot_installed(&z->log, ev, zab_serving_leader(z), fx);
        if (z->state == ZAB_FOLLOWING) zab_discovery_report(z, fx);
        zab_commit(z, 0, fx);
        break;
    case EVENT_TRANSFER: zab_transfer_on_request(z, ev->transfer.to); break;
    }
    if (z->lead.transfer_to != NODE_NONE) zab_transfer_progress(z, fx);
    show_role(z, fx);
}

static size_t state_size(const struct config *c) {
    return sizeof(struct zab) + log_start_memory(c);
}

static void start(void *state, const struct config *c, const struct durable *d, uint64_t now_ns, struct effects *fx) {
    static const struct zab_rules correct;
    struct zab *z = state;
    STATE_INIT(z, c, &correct, now_ns);
    log_start(&z->log, &z->lead, c, d, z + 1, fx);
    z->epochs = zab_epochs_decode(d->meta);
    sometimes(fx, z->epochs.current < z->epochs.accepted, "a node restarted between NEWEPOCH and NEWLEADER");
    effect_timer(TIMER_TICK, c->heartbeat_ns, fx);
    zab_election_begin(z, fx);
    show_role(z, fx);
}

static void probe(const void *state, struct probe *out) {
    const struct zab *z = state;
    *out = (struct probe){
        .role = role_of(z), .vote = z->epochs.promised_to, .leader = zab_serving_leader(z), .term = z->epochs.accepted};
    log_probe(&z->log, out);
}

static uint64_t matched(const void *state, uint8_t node) {
    const struct zab *z = state;
    return role_of(z) == ROLE_LEADER && node < z->c.nodes ? z->lead.members[node].match : 0;
}

static void visit(const void *state, const struct visitor *v) {
    const struct zab *z = state;
    v->word(v->ctx, "accepted_epoch", z->epochs.accepted);
    v->word(v->ctx, "current_epoch", z->epochs.current);
    v->word(v->ctx, "promised_to", z->epochs.promised_to);
    v->word(v->ctx, "state", z->state);
    v->word(v->ctx, "phase", z->phase);
    v->word(v->ctx, "leader", z->leader);
    v->word(v->ctx, "vote", z->vote);
    log_visit_indices(&z->log, v);
    log_visit_entries(&z->log, v);
}

static const char *check(const void *state) {
    const struct zab *z = state;
    if (z->epochs.current > z->epochs.accepted) return "current epoch <= accepted epoch";
    if (z->phase == PHASE_BROADCAST && z->epochs.current != z->epochs.accepted)
        return "broadcast is in the current epoch";
    return log_check(&z->log);
}

static uint64_t diffs(const void *state) {
    return ((const struct zab *)state)->diffs;
}

static uint64_t truncations(const void *state) {
    return ((const struct zab *)state)->truncations;
}

static uint64_t snapshots(const void *state) {
    return ((const struct zab *)state)->snapshots;
}

static const struct protocol_counter counters[] = {
    {"zab_diffs_total", "Followers to which this node, as leader, began to send a difference.", diffs},
    {"zab_truncations_total", "Truncations of this node's log that a leader ordered.", truncations},
    {"zab_snapshots_total", "Snapshots that this node received from a leader.", snapshots},
    {.name = nullptr},
};

/*| @term zab [targets/protocols]
 *| The bundled store on Zab, the atomic broadcast of ZooKeeper.
 *|
 *| It follows Junqueira, Reed and Serafini, *Zab: High-performance broadcast for primary-backup systems* (DSN 2011).
 *| Its election and its messages are modelled on ZooKeeper's. It has no observers, and adds a transfer of leadership.
 *| An epoch is shown as a term. The members are fixed.
 *|
 *| The leader of an epoch proposes all commands. A command commits after one round trip, when a majority has synced it.
 *| Unlike in ZooKeeper, a transaction is a command, not its result. A follower redirects a write instead of forwarding
 *| it.
 *|
 *| Timeouts are fixed, since votes do not split. A follower looks for a leader after one election timeout of silence.
 *| The winner waits half a heartbeat for a better candidate, and gives up after three to seven election timeouts
 *| without progress.
 *|
 *| The [read modes](kv.md#reads) are `log`, `index` and `local`. With `index`, any node that is synchronized with a
 *| leader serves reads, after a *sync*: it asks the leader for its commit index, and applies up to it. The leader first
 *| has a quorum confirm that it still leads; with at most three nodes, the follower and the leader already form a
 *| quorum. A follower that can serve no read for two election timeouts sends its clients to the leader.
 *|
 *| With `--target zab:reads=local`, any replica serves reads without a sync. The client sends the highest index that it
 *| has seen, and a replica that is behind does not answer from its older state. A history that is not linearizable is
 *| checked as `sequential`, if its operations are those of registers, lists or transactions. For other workloads, a
 *| violation that stale reads explain is unknown. */
const struct protocol zab_protocol = {
    .name = "zab",
    .doc = "Zab (Junqueira, Reed and Serafini 2011) with ZooKeeper's election; followers serve reads",
    .invariants = &zab_invariants,
    .remark = "has a quorum confirm each read unless it has reads=local; a follower then needs two round trips, or one "
              "with 3 nodes",
    .mutants = zab_mutants,
    .counters = counters,
    .reads_known = 1u << READ_LOG | 1u << READ_INDEX | 1u << READ_LOCAL,
    .describe = zab_message_describe,
    .message_names = zab_message_names,
    .lay_out = zab_message_lay_out,
    .settings = {{"reads",
                  "A node serves a read after a sync that a quorum confirms, or at once in the order of the session.",
                  {{"sync"}, {"local", .session_reads = true}}}},
    .reads_elsewhere = true,
    .end_turn = zab_broadcast_end_turn,
    LOG_PROTOCOL_FUNCTIONS,
    .log_format = &(const struct log_format){.meta_bytes = {17}},
};
