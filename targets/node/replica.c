/* The driver of replica.h. Each input causes one step of the protocol. The driver executes the step's effects in order,
 * and then flushes the log, which starts a disk sync unless one is running or the turn goes on. */
#include "targets/node/replica.h"

#include <stdlib.h>

#include "targets/node/catalogue.h"
#include "targets/node/replica_internal.h"

enum { WITHHELD_MAX = 4096 };
/* Recordings and traces have this id. The protocol's timers from here on are passed to the env as one higher. */
#define TIMER_OF_LEASES 3u

/* Does not keep the contents. */
static void *at_least(void *memory, size_t *allocated_bytes, size_t bytes) {
    if (memory && bytes <= *allocated_bytes) return memory;
    free(memory);
    *allocated_bytes = bytes;
    return xmalloc_large(bytes);
}

void replica_resize(struct replica *r, const struct config *c) {
    const struct protocol *p = r->protocol;
    replica_stop(r);
    r->config = *c;
    r->fx.capacity = p->effects_needed(c);
    r->fx.scratch_capacity = p->scratch_needed(c);
    r->state = at_least(r->state, &r->state_bytes, p->state_size(c));
    r->fx.items = at_least(r->fx.items, &r->effects_bytes, r->fx.capacity * sizeof *r->fx.items);
    r->fx.scratch = at_least(r->fx.scratch, &r->scratch_bytes, r->fx.scratch_capacity);
}

struct replica *replica_new(const struct protocol *p, const struct mutant *m, const struct config *c) {
    struct replica *r = xcalloc(1, sizeof *r);
    r->protocol = p;
    r->mutant = m;
    replica_resize(r, c);
    r->fx.backlog = p->orders_all ? &r->backlog : nullptr;
    r->fx.hash_received = byzantine_hash_received;
    r->fx.effect_of_copy = byzantine_effect_of_copy;
    r->fx.is_outdated = byzantine_is_outdated;
    r->kv = kv_new(kv_rules_of(r));
    r->leases.expires_at_failover = kv_rules_of(r)->expire_at_failover;
    kv_set_partial_order(r->kv, !p->orders_all);
    requests_init(&r->requests, &r->config, &r->env);
    r->result = xmalloc(KV_RESULT_BYTES_MAX);
    return r;
}

void replica_free(struct replica *r) {
    if (!r) return;
    replica_stop(r);
    buffer_free(&r->withheld_bytes);
    lease_clock_free(&r->leases);
    snapshot_free(&r->taken.content);
    snapshot_free(&r->received.content);
    snapshot_free(&r->newest.content);
    buffer_free(&r->receiving);
    snapshot_free(&r->offered);
    backlog_free(&r->backlog);
    requests_free(&r->requests);
    kv_free(r->kv);
    free(r->state);
    free(r->fx.items);
    free(r->fx.scratch);
    free(r->marks);
    free(r->withheld);
    free(r->result);
    free(r);
}

void replica_stop(struct replica *r) {
    if (r->wal) wal_close(r->wal);
    r->wal = nullptr;
    r->running = false;
    reply_cache_clear(&r->replies);
}

bool replica_running(const struct replica *r) {
    return r->running;
}

static void stop_fatally(struct replica *r, bool assertion, const char *reason) {
    if (!r->running) return;
    r->running = false;
    r->env.fatal(r->env.ctx, assertion, reason);
}

static void mark_log(struct replica *r, uint64_t written, uint64_t last_index) {
    QUEUE_ROOM(r->marks, r->marks_first, r->marks_count, r->marks_capacity);
    r->marks[r->marks_count++] = (struct log_mark){written, last_index};
    r->last_index = last_index;
}

static void send_message(struct replica *r, const struct effect *e) {
    if (!(r->env.unobserved.messages >> e->message_kind % 32 & 1)) r->env.observe(r->env.ctx, e);
    r->env.send(r->env.ctx, e->to, e->message_kind, e->bytes);
}

NEVER_INLINE static void withhold(struct replica *r, const struct effect *e) {
    sometimes(&r->fx, true, "a message waited for an unsynced write");
    wal_need(r->wal, e->barrier);
    if (r->withheld_count == WITHHELD_MAX) return; /* a message may always be lost */
    ARRAY_ROOM(r->withheld, r->withheld_count, r->withheld_capacity);
    r->withheld[r->withheld_count++] =
        (struct withheld){e->barrier, e->to, e->message_kind, r->withheld_bytes.size, e->bytes.size};
    buffer_append(&r->withheld_bytes, e->bytes.data, e->bytes.size);
}

static ALWAYS_INLINE void send_or_withhold(struct replica *r, const struct effect *e) {
    if (e->barrier <= r->durable_written || (r->mutant && (r->mutant->unbarriered_mask >> e->message_kind & 1)))
        send_message(r, e);
    else
        withhold(r, e);
}

static void release_withheld(struct replica *r) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < r->withheld_count; i++) {
        struct withheld h = r->withheld[i];
        if (h.barrier > r->durable_written) {
            r->withheld[kept++] = h;
            continue;
        }
        struct effect e = {.kind = EFFECT_SEND, .to = h.to, .message_kind = h.message_kind, .barrier = h.barrier};
        e.bytes = bytes_of(r->withheld_bytes.data + h.offset, h.size);
        send_message(r, &e);
    }
    r->withheld_count = kept;
    /* Discard the bytes before the first kept message now, because under steady load the queue is never empty. */
    size_t discarded = kept ? r->withheld[0].offset : r->withheld_bytes.size;
    r->withheld_bytes.size -= discarded;
    if (discarded && kept) memmove(r->withheld_bytes.data, r->withheld_bytes.data + discarded, r->withheld_bytes.size);
    for (uint32_t i = 0; i < kept; i++) r->withheld[i].offset -= discarded;
}

static void follow_leases(struct replica *r) {
    lease_clock_follow(&r->leases, r->kv, r->now_ns, r->config.clock_drift_ppm_max);
    uint64_t due_ns = lease_clock_due(&r->leases);
    uint64_t delay_ns = due_ns == UINT64_MAX ? UINT64_MAX : due_ns > r->now_ns ? due_ns - r->now_ns : 0;
    r->env.timer(r->env.ctx, TIMER_OF_LEASES, delay_ns);
}

/* Without a leader, every replica tracks the leases, and the first to see one expire ends it. If the leader
 * may lie, they all track them, too, and the protocol waits until enough of them agree. */
static void take_role(struct replica *r, const struct effect *e) {
    requests_on_role_change(&r->requests);
    bool leads = e->role == ROLE_LEADER || e->role == ROLE_PEER || kv_rules_of(r)->expire_locally;
    leads |= r->protocol->tolerates_byzantine;
    if (leads == r->leases.leads) return;
    lease_clock_lead(&r->leases, leads);
    if (kv_leases_stamp(r->kv)) follow_leases(r);
}

static void apply(struct replica *r, const struct effect *e) {
    if (r->fx.backlog) backlog_add(&r->backlog, e);
    if (e->entry_kind != ENTRY_COMMAND) return;
    size_t size = kv_apply(r->kv, e->bytes, r->result, KV_RESULT_BYTES_MAX);
    if (kv_leases_stamp(r->kv) != r->leases.stamp) follow_leases(r);
    if (r->protocol->tolerates_byzantine) reply_cache_add(&r->replies, e->bytes, bytes_of(r->result, size), e->index);
    uint64_t token = requests_on_applied(&r->requests, e->token, e->bytes.size);
    if (token) answer(r, token, size, e->index);
}

static void read_ready(struct replica *r, const struct effect *e) {
    size_t size = kv_read(r->kv, requests_read_command(&r->requests, e->token), r->result, KV_RESULT_BYTES_MAX);
    struct probe p;
    r->protocol->probe(r->state, &p);
    answer(r, requests_on_read(&r->requests, e->token), size, p.applied_index);
}

static void respond(struct replica *r, const struct effect *e) {
    uint64_t token = requests_on_unserved(&r->requests, e->token);
    if (!token) return;
    const char *reason = e->status >= STATUS_REFUSED ? e->reason : "";
    r->env.respond(r->env.ctx, token, (enum status)e->status, e->to, bytes_of(reason, strlen(reason)), 0);
}

static void take_snapshot(struct replica *r, const struct effect *e) {
    struct pending_snapshot *s = &r->taken;
    sometimes(&r->fx, true, "a snapshot was being written");
    /* A part continues the last file, so the store must have that file's state. */
    assert(!r->received.written || !kv_saves_parts(r->kv));
    s->keeps_offer = e->keeps_offer;
    s->state_hash = kv_hash(r->kv);
    s->index = e->index;
    s->term = e->term;
    s->written = snapshot_take(&s->content, r->kv, r->wal, e);
    s->seal = byzantine_seal(r, &s->content);
    assert(s->written == e->written);
}

static void receive_snapshot(struct replica *r, const struct effect *e) {
    if (e->offset == 0) buffer_free(&r->receiving); /* left from an earlier transfer, and perhaps large */
    assert(e->offset == r->receiving.size);
    buffer_append(&r->receiving, e->bytes.data, e->bytes.size);
    sometimes(&r->fx, !e->last, "part of a snapshot had arrived");
    sometimes(&r->fx, e->last, "a received snapshot was being installed");
    if (!e->last) return;

    struct pending_snapshot *s = &r->received;
    struct bytes data = bytes_of(r->receiving.data, r->receiving.size);
    snapshot_free(&s->content);
    s->content.data = r->receiving;
    r->receiving = (struct buffer){};
    if (!snapshot_is_valid(&s->content, r->kv)) { /* before it is written, so that no restart finds an invalid one */
        stop_fatally(r, true, "a snapshot from another replica does not restore");
        return;
    }
    s->index = e->index;
    s->term = e->term;
    s->written = wal_snapshot(r->wal, e->index, e->term, data, 0, e->token, e->reset);
    assert(s->written == e->written);
    if (e->reset) mark_log(r, e->written, e->index);
}

NEVER_INLINE static void execute(struct replica *r, const struct effect *e) {
    uint64_t written = e->written;
    if (!(r->env.unobserved.kinds >> e->kind & 1)) r->env.observe(r->env.ctx, e);
    switch ((enum effect_kind)e->kind) {
    case EFFECT_APPEND:
        if (written == 0) break;
        written = (e->lazy ? wal_append_lazily : wal_append)(r->wal, e->index, e->term, e->entry_kind, e->bytes);
        mark_log(r, written, e->index);
        break;
    case EFFECT_TRUNCATE:
        if (written == 0) break;
        written = wal_truncate(r->wal, e->index);
        mark_log(r, written, e->index - 1);
        break;
    case EFFECT_META: written = wal_meta(r->wal, e->bytes); break;
    case EFFECT_SEND: break; /* see execute_all */
    case EFFECT_APPLY: apply(r, e); break;
    case EFFECT_BACKLOG: backlog_add(&r->backlog, e); break;
    case EFFECT_READ_READY: read_ready(r, e); break;
    case EFFECT_RESPOND: respond(r, e); break;
    case EFFECT_TIMER:
        r->env.timer(r->env.ctx, (uint8_t)(e->timer + (e->timer >= TIMER_OF_LEASES)), e->delay_ns);
        break;
    case EFFECT_SNAPSHOT_TAKE: take_snapshot(r, e); break;
    case EFFECT_SNAPSHOT_RECEIVE: receive_snapshot(r, e); break;
    case EFFECT_ROLE: take_role(r, e); break;
    case EFFECT_FATAL: stop_fatally(r, true, e->reason); break;
    }
    assert(written == e->written);
}

static ALWAYS_INLINE void execute_all(struct replica *r, bool writes) {
    for (const struct effect *e = r->fx.items, *end = e + r->fx.count; e < end && r->running; e++) {
        if (e->kind == EFFECT_SEND)
            send_or_withhold(r, e);
        else
            execute(r, e);
    }
    bool flushes = writes || r->withheld_count > 0; /* a message may wait for a lazy write */
    if (flushes && r->running && wal_flush(r->wal) != 0) stop_fatally(r, false, wal_error(r->wal));
    for (uint32_t i = 0; i < r->fx.moments.count && r->env.moment; i++)
        r->env.moment(r->env.ctx, r->fx.moments.numbers[i]);
    r->fx.moments.count = 0;
}

/* Returns the last write number. */
static ALWAYS_INLINE uint64_t begin_step(struct replica *r, uint64_t now_ns) {
    r->fx.count = 0;
    r->fx.scratch_size = 0;
    r->now_ns = now_ns;
    if (r->env.timeout_random) r->fx.timeout_random = *r->env.timeout_random;
    return r->fx.written;
}

static void step(struct replica *r, const struct event *ev) {
    requests_begin_step(&r->requests, ev->now_ns);
    uint64_t written = begin_step(r, ev->now_ns);
    if (r->env.before_step) r->env.before_step(r->env.ctx, r->state, ev);
    r->protocol->step(r->state, ev, &r->fx);
    execute_all(r, r->fx.written != written);
}

static void drop_newest(struct replica *r) {
    r->newest.index = 0;
    snapshot_clear(&r->newest.content);
}

static void offer(struct replica *r, struct pending_snapshot *s) {
    struct snapshot swap = r->offered;
    r->offered = s->content;
    s->content = swap;
    r->fx.snapshot_index = s->index;
    r->fx.snapshot_term = s->term;
    r->fx.snapshot_hash = s->state_hash;
    r->fx.snapshot_seal = s->seal;
    snapshot_offer(&r->offered, &r->fx);
    drop_newest(r);
}

static void offer_own(struct replica *r, struct pending_snapshot *s) {
    backlog_compact(&r->backlog, s->index, s->term);
    offer(r, s);
}

/* Passes the recovered state to the protocol. Write numbers restart at 1. */
static int boot(struct replica *r, const struct wal_recovered *rec, uint64_t now_ns, struct error *e) {
    kv_clear(r->kv);
    lease_clock_lead(&r->leases, false);
    kv_set_limits(r->kv, &r->config.store);
    kv_set_whole_bytes_max(r->kv, r->config.snapshot_bytes);
    snapshot_clear(&r->offered);
    snapshot_clear(&r->taken.content);
    drop_newest(r);
    r->fx.snapshot_index = rec->snapshot_index;
    r->fx.snapshot_term = rec->snapshot_term;
    backlog_reset(&r->backlog, rec->snapshot_index, rec->snapshot_term);
    if (rec->snapshot_index && snapshot_load(&r->offered, r->kv, r->wal, rec, e)) return -1;
    snapshot_offer(&r->offered, &r->fx);
    r->fx.snapshot_hash = kv_hash(r->kv);
    r->fx.snapshot_seal = byzantine_seal(r, &r->offered);
    struct durable d = {.meta = bytes_of(rec->meta, rec->meta_size),
                        .snapshot_index = rec->snapshot_index,
                        .snapshot_term = rec->snapshot_term,
                        .snapshot_header = snapshot_header(&r->offered),
                        .entries = rec->entries,
                        .entries_count = rec->entries_count};
    r->last_index = rec->entries_count ? rec->entries[rec->entries_count - 1].index : rec->snapshot_index;
    r->durable_last_index = r->last_index;
    r->recovered = &d;
    r->running = true;
    r->fx.timeout_random = 0;
    begin_step(r, now_ns);
    r->fx.written = wal_written(r->wal);
    r->fx.refused_messages = 0;
    r->fx.more_events = false;
    sometimes(&r->fx, rec->entries_count, "a node recovered its log");
    sometimes(&r->fx, rec->snapshot_index, "a node recovered from a snapshot");
    r->protocol->start(r->state, &r->config, &d, now_ns, &r->fx);
    execute_all(r, true);
    r->recovered = nullptr;
    return 0;
}

int replica_start(struct replica *r, const struct config *c, const struct replica_env *env, uint64_t now_ns,
                  struct error *e) {
    assert(!r->wal);
    assert(c->nodes >= 1 && c->nodes <= MEMBERS_MAX && c->self < c->nodes);
    r->config = *c;
    r->config.rules = r->mutant ? r->mutant->rules : nullptr;
    r->config.footprint = kv_footprint;
    r->config.rests_on_clock = kv_command_ends_lease;
    r->config.founders = config_founders(c);
    if (!(r->protocol->reads_known >> c->reads & 1)) r->config.reads = READ_LOG;
    r->session_reads = variant_properties(r->protocol, c->settings).session_reads;
    if (r->session_reads) r->config.reads = READ_LOCAL;
    r->env = *env;
    if (!env->observe) r->env.unobserved = (struct effect_set){UINT32_MAX, UINT32_MAX};
    r->env.unobserved.kinds |= 1u << EFFECT_BACKLOG;
    r->withheld_count = 0;
    r->withheld_bytes.size = 0;
    r->marks_first = r->marks_count = 0;
    r->durable_written = 0;
    r->taken.written = r->received.written = 0;
    r->receiving.size = 0;
    r->session_counter = 0;
    const struct kv_rules *rules = kv_rules_of(r);
    requests_start(&r->requests, r->protocol->leaderless ? c->nodes : 1, rules->admit_all);

    struct wal_recovered rec;
    struct wal_options options = {
        .segment_bytes_max = env->segment_bytes,
        .pending_snapshots_max = REPLICA_PENDING_SNAPSHOTS_MAX,
        .bugs = {rules->ignore_sync_errors, rules->trust_page_cache, rules->refuse_torn_tail}};
    if (wal_open(env->disk, options, &r->wal, &rec, e) != WAL_OK) {
        r->wal = nullptr;
        return -1;
    }
    int rc = boot(r, &rec, now_ns, e);
    wal_recovered_free(&rec);
    if (rc != 0) replica_stop(r);
    return rc;
}

void replica_begin_turn(struct replica *r) {
    if (!r->running) return;
    r->fx.more_events = true;
    requests_begin_turn(&r->requests);
    wal_hold(r->wal, true);
}

void replica_end_turn(struct replica *r) {
    if (!r->running || !r->fx.more_events) return;
    r->fx.more_events = false;
    wal_hold(r->wal, false);
    begin_step(r, r->now_ns);
    if (r->protocol->end_turn) r->protocol->end_turn(r->state, &r->fx);
    execute_all(r, true);
}

void replica_message_of(struct replica *r, uint64_t now_ns, uint8_t from, uint32_t incarnation, struct bytes bytes) {
    struct event ev = {.kind = EVENT_MESSAGE, .now_ns = now_ns, .message = {from, bytes, incarnation}};
    if (r->running) step(r, &ev);
}

static void end_leases(struct replica *r, uint64_t now_ns) {
    uint8_t command[KV_KEY_BYTES_MAX + 64];
    size_t size;
    while (r->running && (size = lease_clock_expire(&r->leases, r->kv, now_ns, command, sizeof command)) > 0) {
        struct event ev = {.kind = EVENT_PROPOSE, .now_ns = now_ns};
        ev.propose.token = OWN_TOKEN;
        ev.propose.command = bytes_of(command, size);
        if (kv_rules_of(r)->expire_locally)
            kv_apply(r->kv, ev.propose.command, r->result, KV_RESULT_BYTES_MAX);
        else
            step(r, &ev);
    }
    if (r->running) follow_leases(r);
}

void replica_timer(struct replica *r, uint64_t now_ns, uint8_t id) {
    struct event ev = {.kind = EVENT_TIMER, .now_ns = now_ns, .timer = {.id = (uint8_t)(id - (id > TIMER_OF_LEASES))}};
    if (r->running && id == TIMER_OF_LEASES)
        end_leases(r, now_ns);
    else if (r->running)
        step(r, &ev);
    if (r->fx.renews_offer && r->newest.index) offer_own(r, &r->newest);
    r->fx.renews_offer = false;
}

void replica_transfer(struct replica *r, uint64_t now_ns, uint8_t to) {
    struct event ev = {.kind = EVENT_TRANSFER, .now_ns = now_ns, .transfer = {.to = to}};
    if (r->running) step(r, &ev);
}

void replica_change(struct replica *r, uint64_t now_ns, uint64_t token, const struct member_change *change) {
    static const char fixed[] = "this protocol has a fixed membership";
    assert(token != 0 && !(token & READ_TOKEN));
    if (!r->running) return;
    if (!r->protocol->change) {
        r->env.respond(r->env.ctx, token, STATUS_REFUSED, NODE_NONE, bytes_of(fixed, sizeof fixed - 1), 0);
        return;
    }
    uint64_t written = begin_step(r, now_ns);
    r->protocol->change(r->state, now_ns, token, change, &r->fx);
    execute_all(r, r->fx.written != written);
}

/* A follower may lag, so it leaves the decision to the leader. */
static bool refuse_if_full(struct replica *r, uint64_t token, const struct kv_command *c) {
    if (!r->leases.leads || !r->config.quota_bytes || !kv_exceeds_quota(r->kv, c, r->config.quota_bytes)) return false;
    struct bytes reason = bytes_str("the store has reached its quota; delete keys to make room");
    r->env.respond(r->env.ctx, token, STATUS_REFUSED, NODE_NONE, reason, 0);
    return true;
}

void replica_take_proposal(struct replica *r, const struct request *request, bool opens_session) {
    struct event ev = {.kind = EVENT_PROPOSE, .now_ns = request->now_ns};
    ev.propose.token = requests_add_proposal(&r->requests, request);
    ev.propose.command = request->command;
    if (!ev.propose.token && !byzantine_must_know_of(r, request)) return;

    uint8_t opening[KV_OPENING_BYTES];
    if (opens_session && r->protocol->allows_replica_sessions && r->protocol->allows_replica_sessions(r->state))
        ev.propose.command = kv_next_opening(r->kv, r->config.self, &r->session_counter, opening);
    step(r, &ev);
}

static void take_read(struct replica *r, const struct request *request) {
    struct event ev = {.kind = EVENT_READ, .now_ns = request->now_ns};
    ev.read.token = requests_add_read(&r->requests, request);
    if (!ev.read.token) return;
    ev.read.seen_index = r->session_reads ? request->sequence : 0;
    if (r->env.before_read) r->env.before_read(r->env.ctx, ev.read.token);
    step(r, &ev);
}

void replica_request(struct replica *r, uint64_t now_ns, uint64_t token, struct bytes command) {
    assert(token != 0 && !(token & READ_TOKEN));
    if (!r->running) return;
    if (command.size > r->config.limits.entry_bytes_max) {
        struct kv_result refusal = {.status = KV_TOO_LARGE};
        answer(r, token, kv_result_encode(&refusal, r->result, KV_RESULT_BYTES_MAX), NO_INDEX);
        return;
    }
    struct kv_command c;
    bool known = kv_command_decode(command, &c);
    size_t refusal = known ? kv_refusal(r->kv, &c, r->result, KV_RESULT_BYTES_MAX) : 0;
    if (refusal) {
        answer(r, token, refusal, NO_INDEX);
        return;
    }
    if (known && refuse_if_full(r, token, &c)) return;
    bool read = known && c.session == 0 && kv_command_reads_only(&c) && kv_can_read(r->kv, &c);
    /* Any replica may serve this, since the answer includes its revision. */
    if (read && c.ops_count == 1 && c.ops[0].f == KV_CHANGES && !r->protocol->tolerates_byzantine) {
        answer(r, token, kv_read(r->kv, command, r->result, KV_RESULT_BYTES_MAX), NO_INDEX);
        return;
    }

    struct request request = {token, now_ns, command, known ? c.session : 0, known ? c.sequence : 0, r->fx.more_events};
    if (r->protocol->tolerates_byzantine)
        byzantine_take_request(r, &request);
    else if (read && r->config.reads != READ_LOG)
        take_read(r, &request);
    else
        replica_take_proposal(r, &request, known && kv_command_opens_session(&c));
}

static struct event snapshot_event(struct pending_snapshot *s, enum event_kind kind, uint64_t now_ns) {
    s->written = 0;
    return (struct event){
        .kind = kind, .now_ns = now_ns, .snapshot = {s->index, s->term, .state_hash = s->state_hash, .seal = s->seal}};
}

static void finish_snapshots(struct replica *r, uint64_t now_ns) {
    if (r->taken.written && r->taken.written <= r->durable_written) {
        struct event ev = snapshot_event(&r->taken, EVENT_SNAPSHOT_TAKEN, now_ns);
        bool keeps = r->taken.keeps_offer && !backlog_is_too_long(&r->backlog, r->fx.snapshot.size, &r->config);
        if (r->taken.index > r->fx.snapshot_index && !keeps) {
            offer_own(r, &r->taken);
        } else if (keeps && r->protocol->tolerates_byzantine) {
            struct pending_snapshot older = r->newest;
            r->newest = r->taken;
            r->taken.content = older.content;
        }
        snapshot_clear(&r->taken.content);
        step(r, &ev);
    }
    if (r->running && r->received.written && r->received.written <= r->durable_written) {
        struct event ev = snapshot_event(&r->received, EVENT_SNAPSHOT_INSTALLED, now_ns);
        snapshot_clear(&r->offered); /* first, or its image would keep the old store in memory beside the new one */
        drop_newest(r);
        snapshot_install(&r->received.content, r->kv);
        ev.snapshot.seal = r->received.seal = byzantine_seal(r, &r->received.content);
        ev.snapshot.state_hash = r->received.state_hash = kv_hash(r->kv);
        offer(r, &r->received);
        backlog_reset(&r->backlog, r->received.index, r->received.term);
        ev.snapshot.header = snapshot_header(&r->offered);
        step(r, &ev);
        if (r->protocol->tolerates_byzantine && r->running) follow_leases(r);
    }
}

void replica_synced(struct replica *r, uint64_t now_ns, uint64_t cookie, int status) {
    if (!r->running) return;
    if (wal_on_sync(r->wal, cookie, status) != 0) {
        stop_fatally(r, false, wal_error(r->wal));
        return;
    }
    uint64_t durable = wal_durable(r->wal);
    if (durable == r->durable_written) return;
    r->durable_written = durable;
    while (r->marks_first < r->marks_count && r->marks[r->marks_first].written <= durable)
        r->durable_last_index = r->marks[r->marks_first++].last_index;
    if (r->env.durable) r->env.durable(r->env.ctx, durable);
    release_withheld(r);
    struct event ev = {.kind = EVENT_PERSISTED,
                       .now_ns = now_ns,
                       .persisted = {.written = durable, .last_index = r->durable_last_index}};
    step(r, &ev);
    if (r->running) finish_snapshots(r, now_ns);
}

void replica_probe(const struct replica *r, struct probe *out) {
    r->protocol->probe(r->state, out);
    out->refused_messages = r->fx.refused_messages;
    out->refused_from = r->fx.refused_from;
}

const struct members *replica_members(const struct replica *r, uint64_t *index, bool *committed) {
    if (r->protocol->members) return r->protocol->members(r->state, index, committed);
    *index = 0;
    *committed = true;
    return &r->config.founders;
}

uint64_t replica_matched(const struct replica *r, uint8_t node) {
    return r->protocol->matched ? r->protocol->matched(r->state, node) : 0;
}

uint64_t replica_counter(const struct replica *r, const struct protocol_counter *c) {
    return r->running ? c->value(r->state) : 0;
}

uint32_t replica_withheld(const struct replica *r) {
    return r->withheld_count;
}

size_t replica_snapshot_received(const struct replica *r) {
    return r->receiving.size;
}

uint32_t replica_take_limits_reached(struct replica *r) {
    return kv_take_limits_reached(r->kv);
}

uint64_t replica_state_hash(const struct replica *r) {
    return kv_hash(r->kv);
}

uint64_t replica_snapshot_hash(const struct replica *r, struct kv **trial) {
    if (!*trial) *trial = kv_new(kv_rules_of(r));
    kv_set_partial_order(*trial, !r->protocol->orders_all);
    kv_set_limits(*trial, &r->config.store);
    return kv_snapshot_hash(*trial, snapshot_store(&r->taken.content), nullptr);
}

void replica_visit(const struct replica *r, const struct visitor *v) {
    r->protocol->visit(r->state, v);
}

const char *replica_check(const struct replica *r) {
    return r->running ? r->protocol->check(r->state) : nullptr;
}

const struct durable *replica_recovered(const struct replica *r) {
    return r->recovered;
}
