/* Starts and steps an EPaxos replica: its timer, loading its log, and reporting its state. */
#include "targets/protocols/epaxos/epaxos_internal.h"

/* Sets the time at which this replica next works on an instance that is not committed. The replica that drives the
 * instance sends its messages again after half an election timeout. Any other starts a recovery after one to two
 * election timeouts, chosen at random, so that one of several competing recoveries succeeds. This delay doubles after
 * every second failed attempt, until it is four times as long as at first. */
void epaxos_set_due(struct epaxos *e, struct instance *i) {
    uint64_t timeout = e->c.election_timeout_ns;
    uint32_t failures = i->attempts < ATTEMPTS_MAX ? i->attempts : ATTEMPTS_MAX;
    bool drives = i->p.phase != PHASE_IDLE;
    uint32_t doublings = drives ? 0 : failures / 2;
    i->due_ns = e->now + ((drives ? timeout / 2 : timeout + prng_below(&e->prng, timeout)) << doublings);
}

static bool executed_elsewhere(const struct epaxos *e, struct epaxos_id id) {
    for (uint8_t q = 0; q < e->c.nodes; q++)
        if (e->peer_frontier[q][id.replica] >= id.number) return true;
    return false;
}

/* At every heartbeat, each replica looks for known instances that are not committed. This function resends, fetches or
 * recovers one of them if it is due, and returns whether it did.
 *
 * If a replica knows that another one has already executed the instance, it first asks all others for the commit. If
 * nobody sends it, the replica starts recovery after all. This can happen because replicas may forget instances that
 * they have executed. */
static bool work_on(struct epaxos *e, struct instance *i, struct effects *fx) {
    if (i->status >= EPAXOS_COMMITTED || i->due_ns > e->now) return false;
    if (i->p.phase == PHASE_PREACCEPT || i->p.phase == PHASE_ACCEPT) {
        commit_on_due(e, i, fx);
    } else if (catchup_will_bring(e, i->id)) {
        return false;
    } else if (i->attempts == 0 && executed_elsewhere(e, i->id)) {
        i->attempts = 1; /* a replica that executed it may have forgotten it; then only recovery or a snapshot helps */
        epaxos_set_due(e, i);
        struct epaxos_message m = {.kind = EPAXOS_FETCH, .id = i->id, .count = 1};
        epaxos_send_masked(e, epaxos_others(e), &m, 0, fx);
    } else {
        recovery_on_due(e, i, fx);
    }
    return true;
}

/* A dependency that this replica knows only by its id has no record, so a restart loses it. It must be opened again, or
 * it would never be recovered. */
static void open_dependencies(struct epaxos *e) {
    epaxos_open(e, (struct epaxos_id){e->c.self, e->unsure}); /* the row may have had no room at the start */
    for (uint32_t slot = e->waiting.first; slot != NO_SLOT; slot = e->instances[slot].list_next)
        epaxos_open(e, e->instances[slot].waits_for);
}

static void on_tick(struct epaxos *e, struct effects *fx) {
    effect_timer(EPAXOS_TIMER_TICK, e->c.heartbeat_ns, fx);
    catchup_on_tick(e, fx);
    if (e->ticks % STATE_EVERY_TICKS == 0) open_dependencies(e);
    uint32_t work = 0;
    for (uint32_t slot = e->open.first; slot != NO_SLOT && work < TICK_WORK_MAX;) {
        struct instance *i = &e->instances[slot];
        slot = i->list_next;
        if (!work_on(e, i, fx)) continue;
        work++;
        if (slot != NO_SLOT && e->instances[slot].status >= EPAXOS_COMMITTED) break; /* the list has changed */
    }
}

static void dispatch(struct epaxos *e, uint8_t from, const struct epaxos_message *m, struct effects *fx) {
    outbox_on_message(e, from, m);
    switch ((enum epaxos_message_kind)m->kind) {
    case EPAXOS_PREACCEPT: commit_on_preaccept(e, from, m, fx); break;
    case EPAXOS_PREACCEPT_REPLY: commit_on_preaccept_reply(e, from, m, fx); break;
    case EPAXOS_ACCEPT: commit_on_accept(e, from, m, fx); break;
    case EPAXOS_ACCEPT_REPLY: commit_on_accept_reply(e, from, m, fx); break;
    case EPAXOS_COMMIT:
        commit_on_commit(e, m, fx);
        catchup_on_commit(e, from, m->id, fx);
        break;
    case EPAXOS_PREPARE: recovery_on_prepare(e, from, m, fx); break;
    case EPAXOS_PREPARE_REPLY: recovery_on_prepare_reply(e, from, m, fx); break;
    case EPAXOS_TRY_PREACCEPT: recovery_on_try(e, from, m, fx); break;
    case EPAXOS_TRY_PREACCEPT_REPLY: recovery_on_try_reply(e, from, m, fx); break;
    case EPAXOS_WAITING: recovery_on_waiting(e, m); break;
    case EPAXOS_STATE: stability_on_state(e, from, m); break;
    case EPAXOS_FETCH: catchup_on_fetch(e, from, m, fx); break;
    case EPAXOS_SNAPSHOT_OFFER: epaxos_on_offer(e, from, fx); break;
    case EPAXOS_SNAPSHOT_REQUEST: epaxos_on_request(e, from, m, fx); break;
    case EPAXOS_SNAPSHOT_CHUNK: epaxos_on_chunk(e, from, m, fx); break;
    case EPAXOS_PING: /* the answers that wait for the disk go first */
        epaxos_send(e, from, &(struct epaxos_message){.kind = EPAXOS_PONG, .offset = m->offset}, fx->written, fx);
        break;
    case EPAXOS_PONG: commit_resend_to(e, from, e->rows[e->c.self].committed + 1, fx); break;
    case EPAXOS_BATCH: break; /* see on_message */
    }
}

static void on_batch(struct epaxos *e, uint8_t from, const struct epaxos_message *batch, struct effects *fx) {
    struct reader r = {.data = batch->data.data, .size = batch->data.size};
    for (uint32_t k = 0; k < batch->count; k++) {
        struct epaxos_message m;
        bool decoded = k < BATCH_MAX && epaxos_message_decode(read_bytes(&r), e->c.nodes, &m);
        if (!accept_message(&e->c, from, decoded && m.kind <= EPAXOS_COMMIT, fx)) return;
        dispatch(e, from, &m, fx);
    }
}

static void on_message(struct epaxos *e, uint8_t from, struct bytes bytes, struct effects *fx) {
    struct epaxos_message m;
    if (!accept_message(&e->c, from, epaxos_message_decode(bytes, e->c.nodes, &m), fx)) return;
    e->rows[from].heard_ns = e->now;
    if (m.kind == EPAXOS_BATCH)
        on_batch(e, from, &m, fx);
    else
        dispatch(e, from, &m, fx);
}

static void on_persisted(struct epaxos *e, uint64_t written, struct effects *fx) {
    bool commits = e->last_commit_written > e->durable_written;
    e->durable_written = written;
    commit_on_persisted(e, fx);
    if (!commits) return;
    execution_advance(e, e->c.self);
    execution_run(e, fx);
}

static void step(void *state, const struct event *ev, struct effects *fx) {
    struct epaxos *e = state;
    advance_time(&e->now, ev);
    epaxos_tidy(e);
    switch (ev->kind) {
    case EVENT_MESSAGE: on_message(e, ev->message.from, ev->message.bytes, fx); break;
    case EVENT_TIMER: on_tick(e, fx); break;
    case EVENT_PROPOSE:
        if (!commit_lead(e, ev->propose.token, ev->propose.command, fx))
            effect_respond(ev->propose.token, STATUS_BUSY, NODE_NONE, fx);
        break;
    case EVENT_READ: effect_respond(ev->read.token, STATUS_BUSY, NODE_NONE, fx); break; /* reads are commands here */
    case EVENT_PERSISTED: on_persisted(e, ev->persisted.written, fx); break;
    case EVENT_SNAPSHOT_TAKEN: epaxos_on_snapshot_taken(e, ev->snapshot.index, fx); break;
    case EVENT_SNAPSHOT_INSTALLED: epaxos_on_installed(e, ev->snapshot.index, ev->snapshot.header, fx); break;
    case EVENT_TRANSFER: break;
    }
    catchup_rejoin(e, fx);
}

static void end_turn(void *state, struct effects *fx) {
    outbox_flush(state, fx);
}

static size_t state_size(const struct config *c) {
    return sizeof(struct epaxos) + epaxos_log_memory(c) + outbox_memory(c);
}

/* Starts each row at the first instance that is still in the log, as far as the row has room. */
static void place_rows(struct epaxos *e, const struct durable *d, const struct epaxos_header *h) {
    uint32_t first[NODES_MAX] = {}, last[NODES_MAX] = {};
    for (size_t k = 0; k < d->entries_count; k++) {
        struct epaxos_record rec;
        bool decoded = epaxos_record_decode(d->entries[k].payload, e->c.nodes, &rec);
        assert(decoded);
        uint8_t r = rec.id.replica;
        if (first[r] == 0 || rec.id.number < first[r]) first[r] = rec.id.number;
        if (rec.id.number > last[r]) last[r] = rec.id.number;
    }
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        struct row *row = &e->rows[r];
        uint32_t high = last[r] > h->frontier[r] ? last[r] : h->frontier[r];
        for (uint32_t bit = 0; bit < h->above_bytes[r] * 8; bit++)
            if ((h->above[r][bit / 8] >> bit % 8 & 1) && high < h->frontier[r] + 1 + bit)
                high = h->frontier[r] + 1 + bit;
        uint32_t base = first[r] && first[r] <= h->frontier[r] ? first[r] : h->frontier[r] + 1;
        if (high >= e->row_size && base < high - e->row_size + 1) base = high - e->row_size + 1;
        row->base = base;
        row->high = row->frontier = row->committed = row->ceiling = row->floor = base - 1;
        if (high >= base) epaxos_open(e, (struct epaxos_id){r, high});
    }
}

/* Reads the log backwards, so that the newest commands are kept if there is no room for all. */
static void restore(struct epaxos *e, const struct durable *d, const struct epaxos_header *h, bool in_snapshot) {
    for (size_t k = d->entries_count; k-- > 0;) {
        struct epaxos_record rec;
        if (!epaxos_record_decode(d->entries[k].payload, e->c.nodes, &rec)) continue;
        if (epaxos_is_in_snapshot(h, rec.id) == in_snapshot)
            epaxos_restore_record(e, &rec, in_snapshot, d->entries[k].index);
    }
}

static void recover(struct epaxos *e, const struct durable *d, struct effects *fx) {
    struct epaxos_header h = {};
    if (d->snapshot_index) {
        bool decoded = epaxos_header_decode(d->snapshot_header, e->c.nodes, &h);
        assert(decoded);
    }
    memcpy(e->snapshot_frontier, h.frontier, sizeof e->snapshot_frontier);
    place_rows(e, d, &h);
    restore(e, d, &h, false);
    restore(e, d, &h, true);
    for (uint32_t slot = e->open.first; slot != NO_SLOT;) {
        struct instance *i = &e->instances[slot];
        slot = i->list_next;
        if (i->status != EPAXOS_COMMITTED) continue;
        epaxos_delist(e, &e->open, i);
        epaxos_enlist(e, &e->waiting, i);
    }
    epaxos_take_over(e, d->snapshot_index, &h, fx);
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        struct row *row = &e->rows[r];
        row->floor = row->base - 1;
        for (uint32_t k = row->base; k <= row->high; k++) {
            struct instance *i = epaxos_get(e, (struct epaxos_id){r, k});
            if (epaxos_is_lost(i)) row->floor = k; /* its attributes are lost, so new commands depend on it */
            if (i->status >= EPAXOS_COMMITTED && i->entry_kind == ENTRY_NOOP) row->noop = k;
            epaxos_touch(e, i);
        }
        execution_advance(e, r);
    }
    e->log_first = d->entries_count ? d->entries[0].index : 1;
    e->log_last = d->entries_count ? d->entries[d->entries_count - 1].index : 0;
}

/* A crash can make a leader forget commands that others know (see preaccept_barrier in commit.c). After a restart, it
 * therefore skips 8 numbers and recovers these instances at once, usually as no-ops. Until they are committed, it
 * answers no PreAccept, and reports a possible conflict to every TryPreAccept.
 *
 * For example, the log of n3 ends with 3.17. Others may know 3.18 to 3.25, so its next command is 3.26.
 *
 * An executed instance may have been a command, so the no-ops of one restart count at the next. While the frontier is
 * stuck, repeated restarts would go past the end of the row. The replica would then stay unsure, and block the very
 * recovery that the frontier waits for. But it led no command more than half a row above its frontier (may_lead), and
 * the commits behind that frontier precede the command in its log. So it need not count the no-ops above that. */
static void recover_own_instances(struct epaxos *e, struct effects *fx) {
    const struct row *row = &e->rows[e->c.self];
    uint32_t led = row->ceiling;
    bool passes_end = led + (uint64_t)EPAXOS_UNSYNCED_MAX > row->frontier + (uint64_t)e->row_size;
    if (passes_end) led = row->frontier + e->row_size / 2;
    for (uint32_t k = led + 1; k <= row->high; k++)
        if (epaxos_get(e, (struct epaxos_id){e->c.self, k})->has_command) led = k;
    if (led == 0 || e->c.nodes == 1) return;
    e->unsure = led < EPAXOS_NUMBER_MAX - EPAXOS_UNSYNCED_MAX ? led + EPAXOS_UNSYNCED_MAX : EPAXOS_NUMBER_MAX;
    epaxos_open(e, (struct epaxos_id){e->c.self, e->unsure});
    uint32_t work = 0;
    for (uint32_t k = row->committed + 1; k <= row->high; k++) {
        struct instance *i = epaxos_get(e, (struct epaxos_id){e->c.self, k});
        i->due_ns = e->now;
        if (work < TICK_WORK_MAX) work += work_on(e, i, fx);
    }
}

static void start(void *state, const struct config *c, const struct durable *d, uint64_t now_ns, struct effects *fx) {
    static const struct epaxos_rules correct;
    struct epaxos *e = state;
    STATE_INIT(e, c, &correct, now_ns);
    epaxos_log_init(e, (uint8_t *)state + ((sizeof *e + 15) & ~(size_t)15));
    outbox_init(e, (uint8_t *)state + sizeof *e + epaxos_log_memory(c));
    recover(e, d, fx);
    effect_role(ROLE_PEER, 0, fx);
    effect_timer(EPAXOS_TIMER_TICK, e->c.heartbeat_ns, fx);
    execution_run(e, fx);
    recover_own_instances(e, fx);
    e->rejoining = d->entries_count > 0 || d->snapshot_index > 0;
    catchup_rejoin(e, fx);
}

/* The indices count the instances that are known, committed and executed here. */
static void probe(const void *state, struct probe *out) {
    const struct epaxos *e = state;
    uint64_t known = e->applied + e->open.count + e->waiting.count;
    *out = (struct probe){.role = ROLE_PEER,
                          .vote = NODE_NONE,
                          .leader = NODE_NONE,
                          .first_index = 1,
                          .last_index = known,
                          .commit_index = e->applied + e->waiting.count,
                          .applied_index = e->applied,
                          .durable_index = known,
                          .fast_commits = e->fast_commits,
                          .slow_commits = e->slow_commits};
}

static void visit(const void *state, const struct visitor *v) {
    const struct epaxos *e = state;
    v->word(v->ctx, "applied", e->applied);
    v->word(v->ctx, "snapshot_index", e->snapshot_index);
    v->word(v->ctx, "log_last", e->log_last);
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        const struct row *row = &e->rows[r];
        v->word(v->ctx, "base", row->base);
        v->word(v->ctx, "high", row->high);
        v->word(v->ctx, "frontier", row->frontier);
        v->word(v->ctx, "committed", row->committed);
        v->word(v->ctx, "floor", row->floor);
        for (uint32_t k = row->frontier + 1; k <= row->high; k++) {
            const struct instance *i = epaxos_get(e, (struct epaxos_id){r, k});
            v->word(v->ctx, "status", i->status);
            v->word(v->ctx, "promised", i->promised);
            v->word(v->ctx, "accepted", i->accepted);
            v->word(v->ctx, "seq", i->at.seq);
            for (uint8_t q = 0; q < e->c.nodes; q++) v->word(v->ctx, "dependency", i->at.deps[q]);
            v->word(v->ctx, "command_hash", hash_bytes(epaxos_command(e, i), 0));
        }
    }
}

static const char *check(const void *state) {
    const struct epaxos *e = state;
    uint64_t known = 0;
    for (uint8_t r = 0; r < e->c.nodes; r++) {
        const struct row *row = &e->rows[r];
        if (row->frontier > row->committed) return "executed <= committed";
        if (row->committed > row->high) return "committed <= highest instance";
        if (row->base > row->frontier + 1) return "only what is executed is forgotten";
        if (row->high + 1 - row->base > e->row_size) return "a row has a place for each instance";
        if (row->floor > row->ceiling) return "only what is executed is a floor";
        if (row->noop > row->high) return "the last no-op is a known instance";
        known += row->high;
    }
    if (e->commands_live > e->commands_used) return "the kept commands are in the used part of their memory";
    if (known != e->applied + e->open.count + e->waiting.count) return "what is known is executed, committed or open";
    return nullptr;
}

static uint32_t effects_needed(const struct config *c) {
    return 3 * c->limits.log_entries_max + (2 * TICK_WORK_MAX + FETCH_MAX + 16) * (uint32_t)(c->nodes + 2);
}

static uint32_t scratch_needed(const struct config *c) {
    uint32_t beside_command = 32 + 3 * c->nodes * (uint32_t)sizeof(uint32_t); /* of a record, at most */
    uint32_t records = c->limits.log_entries_max * beside_command + c->limits.log_bytes_max;
    uint32_t messages = 4u * TICK_WORK_MAX + FETCH_MAX + 16 + 4u * c->nodes; /* also bounds those for one BATCH */
    return records + messages * (c->limits.message_bytes_max + 256) + 65536;
}

static uint64_t fast_commits(const void *state) {
    return ((const struct epaxos *)state)->fast_commits;
}

static uint64_t slow_commits(const void *state) {
    return ((const struct epaxos *)state)->slow_commits;
}

/* Such an opening gets a seq of the pruned order; see execution_may_prune. */
static bool allows_replica_sessions(const void *state) {
    return execution_may_prune(state);
}

static const struct protocol_counter counters[] = {
    {"fast_commits_total", "Commands committed here in one round trip since the replica started.", fast_commits},
    {"slow_commits_total", "Commands committed here in more than one round trip since the replica started.",
     slow_commits},
    {.name = nullptr},
};

static size_t message_bytes_of(const struct entry *e, uint8_t nodes) {
    struct epaxos_record r;
    bool is_own = e->kind == ENTRY_RECORD && epaxos_record_decode(e->payload, nodes, &r);
    return is_own ? r.command.size + COMMAND_OVERHEAD_BYTES : 0;
}

/*| @term epaxos [targets/protocols]
 *| The bundled store on Egalitarian Paxos, which has no leader.
 *|
 *| The replica that receives a client's command leads this command itself. Only commands that interfere are put in
 *| order. Two commands interfere if they use the same key or the same client session, unless both only read it. The
 *| members are fixed. The only [read mode](kv.md#reads) is `log`.
 *|
 *| It follows Moraru, Andersen and Kaminsky, *There Is More Consensus in Egalitarian Parliaments* (SOSP 2013), with the
 *| recovery of Ryabinin, Gotsman and Sutra, *Making Democracy Work: Fixing and Simplifying Egalitarian Paxos* (OPODIS
 *| 2025).
 *|
 *| A command commits after one round trip, when a fast quorum (3 of 5 replicas) has synced it. If concurrent commands
 *| interfere, it takes two round trips, and a majority syncs twice. The command's leader syncs a fast commit after the
 *| others have synced, so a write in one data centre takes longer than with Raft.
 *|
 *| The store counts revisions for each key separately, and its sessions expire in the order of their opening, because
 *| EPaxos does not order all commands. It supports only [a part of the data model](kv.md#data-model).
 *|
 *| Under heavy contention, a cluster switches to a new order of execution, which keeps chains of conflicting commands
 *| from delaying execution without end.
 *|
 *| When all faults have ended, the check `recovers` compares the replicas: they must have executed the same number of
 *| commands, have the same state hash, and have no uncommitted instance. `--no-invariants` turns this comparison off,
 *| too.
 *|
 *| At these limits, a replica answers "busy", and clients wait:
 *|
 *| - Instances (commands) in memory for each leader: the capacity of the log, divided by the number of nodes, rounded
 *|   down to a power of two. The capacity is 8,192 by default in the simulator, and 65,536 on real processes. At most
 *|   half of these instances can be unexecuted, or not yet executed by a majority.
 *| - Memory for commands: 2 MiB by default in the simulator, and 64 MiB on real processes. The replica already answers
 *|   "busy" when half of this memory is used.
 *| - Unexecuted commands of one leader: that memory divided by twice the number of nodes. So the commands of all
 *|   leaders fit into every replica's memory, even if the leaders cannot reach each other.
 *| - Instances of one leader in total: 2^32 - 2. */
const struct protocol epaxos_protocol = {
    .name = "epaxos",
    .doc = "Egalitarian Paxos (Moraru et al. 2013) with the recovery of Ryabinin et al. 2025; fixed membership",
    .invariants = &epaxos_invariants,
    .mutants = epaxos_mutants,
    .remark = "syncs twice in a row for a read or a write, so that its replicas can restart, and is never thrifty: it "
              "asks all replicas",
    .ballots = true,
    .counters = counters,
    .leaderless = true,
    .reads_known = 1u << READ_LOG,
    .scratch_needed = scratch_needed,
    .end_turn = end_turn,
    .describe = epaxos_message_describe,
    .message_names = epaxos_message_names,
    .lay_out = epaxos_message_lay_out,
    .allows_replica_sessions = allows_replica_sessions,
    PROTOCOL_FUNCTIONS,
    .log_format = &(const struct log_format){message_bytes_of},
};
