/* The cluster of step_cluster.h. */
#include "tests/targets/protocols/step_cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "targets/node/replica.h"
#include "targets/protocols/invariants.h"

/* All commands interfere, so every protocol must agree on one sequence. */
static uint32_t one_key(struct bytes command, struct footprint *out) {
    out[0] = (struct footprint){.key = 1};
    return 1;
}

struct config step_config(void) {
    return (struct config){.seed = 1,
                           .footprint = one_key,
                           .election_timeout_ns = 300 * NS_PER_MS,
                           .heartbeat_ns = 50 * NS_PER_MS,
                           .reads = READ_INDEX,
                           .snapshot_entries = 40,
                           .snapshot_trailing = 10,
                           .limits = {.log_entries_max = 256,
                                      .log_bytes_max = 1 << 16,
                                      .entry_bytes_max = 1024,
                                      .message_bytes_max = 2048,
                                      .reads_max = 64,
                                      .inflight_max = 8}};
}

struct step_cluster *step_new(const struct protocol *p, uint8_t nodes, const struct config *config, uint64_t seed) {
    struct step_cluster *c = xcalloc(1, sizeof *c);
    c->protocol = p;
    c->nodes = nodes;
    c->now_ns = NS_PER_S;
    c->latency_ns = NS_PER_MS;
    prng_seed(&c->prng, seed, 0);
    for (uint8_t i = 0; i < nodes; i++) {
        struct step_node *n = &c->node[i];
        n->config = config ? *config : step_config();
        n->config.self = i;
        n->config.nodes = nodes;
        n->config.seed = hash_mix(seed, i);
        if (!(p->reads_known >> n->config.reads & 1)) n->config.reads = READ_LOG;
        n->state = xmalloc(p->state_size(&n->config));
        n->fx.capacity = p->effects_needed(&n->config);
        n->fx.items = xmalloc(n->fx.capacity * sizeof *n->fx.items);
        n->fx.scratch_capacity = p->scratch_needed(&n->config);
        n->fx.scratch = xmalloc(n->fx.scratch_capacity);
    }
    struct members founders = config_founders(&c->node[0].config);
    EACH_PLACE(place, members_all(&founders)) step_boot(c, (uint8_t)place);
    return c;
}

void step_free(struct step_cluster *c) {
    for (uint8_t i = 0; i < c->nodes; i++) {
        struct step_node *n = &c->node[i];
        buffer_free(&n->transcript);
        buffer_free(&n->receiving);
        backlog_free(&n->backlog);
        free(n->entries);
        free(n->writes);
        free(n->withheld);
        free(n->answers);
        free(n->state);
        free(n->fx.items);
        free(n->fx.scratch);
    }
    free(c->messages);
    arena_free(&c->arena);
    free(c);
}

static struct bytes copy(struct step_cluster *c, struct bytes b) {
    return bytes_of(arena_copy(&c->arena, b.data, b.size), b.size);
}

static void compare_logs(struct step_cluster *c, const struct step_node *n) {
    assert(n->applied_index < sizeof c->log_hashes / sizeof *c->log_hashes);
    uint64_t *known = &c->log_hashes[n->applied_index];
    assert(*known == 0 || *known == n->log_hash);
    *known = n->log_hash;
}

static struct bytes make_snapshot(struct step_cluster *c, const struct step_node *n, struct bytes header) {
    size_t size = 24 + header.size + n->applied_count * sizeof *n->applied;
    if (size < c->snapshot_bytes) size = c->snapshot_bytes;
    struct writer w = {.data = memset(arena_alloc(&c->arena, size), 0, size), .capacity = size};
    write_bytes(&w, header);
    write_u64(&w, n->applied_index);
    write_u64(&w, n->log_hash);
    write_bytes(&w, bytes_of(n->applied, n->applied_count * sizeof *n->applied));
    return bytes_of(w.data, size);
}

static struct seal seal_of(struct bytes snapshot) {
    return (struct seal){.size = (uint32_t)snapshot.size};
}

/* Sets the state machine to the snapshot on the disk, if any. Returns the protocol's header. */
static struct bytes restore_snapshot(struct step_cluster *c, struct step_node *n) {
    struct reader r = {.data = n->snapshot.data, .size = n->snapshot.size};
    struct bytes header = read_bytes(&r);
    n->applied_index = read_u64(&r);
    n->log_hash = read_u64(&r);
    struct bytes applied = read_bytes(&r);
    assert(applied.size <= sizeof n->applied);
    if (n->snapshot_index && r.failed) { /* the fuzzer sends such snapshots */
        assert(!c->compares_logs);
        n->fatal = "its snapshot is malformed";
        n->up = false;
    }
    if (applied.size) memcpy(n->applied, applied.data, applied.size);
    n->applied_count = applied.size / sizeof *n->applied;
    n->keeps_offer = false;
    backlog_reset(&n->backlog, n->snapshot_index, n->snapshot_term);
    if (!c->compares_logs) return header;
    assert(n->applied_index == n->snapshot_index);
    compare_logs(c, n);
    return header;
}

static void write_to_disk(struct step_node *n, const struct effect *w) {
    n->durable = w->written;
    switch (w->kind) {
    case EFFECT_APPEND:
        assert(n->entries_count == 0 || n->entries[n->entries_count - 1].index + 1 == w->index);
        ARRAY_ROOM(n->entries, n->entries_count, n->entries_capacity);
        n->entries[n->entries_count++] = (struct entry){w->index, w->term, w->entry_kind, w->bytes};
        n->log_last = w->index;
        break;
    case EFFECT_TRUNCATE:
        while (n->entries_count && n->entries[n->entries_count - 1].index >= w->index) n->entries_count--;
        n->log_last = w->index - 1;
        break;
    case EFFECT_META: n->meta = w->bytes; break;
    default: {
        size_t dropped = w->reset ? n->entries_count : 0;
        while (dropped < n->entries_count && n->entries[dropped].index < w->token) dropped++;
        n->entries_count -= dropped;
        if (n->entries_count) memmove(n->entries, n->entries + dropped, n->entries_count * sizeof *n->entries);
        if (w->reset) n->log_last = w->index;
        n->snapshot = w->bytes;
        n->snapshot_index = w->index;
        n->snapshot_term = w->term;
        n->keeps_offer = n->fx.backlog && w->kind == EFFECT_SNAPSHOT_TAKE && w->keeps_offer;
        break;
    }
    }
}

static void begin_write(struct step_cluster *c, struct step_node *n, struct effect w) {
    assert(w.written == n->durable + n->writes_count + 1);
    if (w.kind == EFFECT_SNAPSHOT_RECEIVE) {
        w.bytes = bytes_of(n->receiving.data, n->receiving.size);
        n->receiving.size = 0;
    }
    w.bytes = w.kind == EFFECT_SNAPSHOT_TAKE ? make_snapshot(c, n, w.bytes) : copy(c, w.bytes);
    ARRAY_ROOM(n->writes, n->writes_count, n->writes_capacity);
    n->writes[n->writes_count++] = w;
}

static void transcribe(const struct step_cluster *c, struct step_node *n, const struct effect *e) {
    struct buffer *out = &n->transcript;
    char text[200];
    if (e->kind == EFFECT_TIMER) return;
    if (out->size) buffer_printf(out, "; ");
    switch (e->kind) {
    case EFFECT_APPEND: buffer_printf(out, "append %llu/%llu", U(e->index), U(e->term)); break;
    case EFFECT_TRUNCATE: buffer_printf(out, "cut %llu", U(e->index)); break;
    case EFFECT_META:
        buffer_printf(out, "meta term %llu", U(e->term));
        if (e->to != NODE_NONE) buffer_printf(out, " vote n%u", e->to + 1u);
        break;
    case EFFECT_SEND:
        c->protocol->describe(e->bytes, text, sizeof text);
        buffer_printf(out, "n%u: %s", e->to + 1u, text);
        if (e->barrier > n->durable) buffer_printf(out, "^%llu", U(e->barrier));
        break;
    case EFFECT_APPLY: buffer_printf(out, "apply %llu", U(e->index)); break;
    case EFFECT_READ_READY: buffer_printf(out, "read %llu at %llu", U(e->token), U(e->index)); break;
    case EFFECT_RESPOND:
        buffer_printf(out, "%s %llu %s", e->status ? "refuse" : "answer", U(e->token), replica_status_names[e->status]);
        if (e->to != NODE_NONE) buffer_printf(out, " n%u", e->to + 1u);
        break;
    case EFFECT_SNAPSHOT_TAKE: buffer_printf(out, "take %llu keep %llu", U(e->index), U(e->token)); break;
    case EFFECT_SNAPSHOT_RECEIVE:
        buffer_printf(out, "receive %llu/%llu+%llu %zu bytes%s%s", U(e->index), U(e->term), U(e->offset), e->bytes.size,
                      e->last ? " last" : "", e->reset ? " reset" : "");
        break;
    case EFFECT_ROLE: buffer_printf(out, "%s of %llu", replica_role_names[e->role], U(e->term)); break;
    default: buffer_printf(out, "fatal %s", e->reason); break;
    }
    if (e->written && e->kind != EFFECT_SNAPSHOT_RECEIVE) buffer_printf(out, "@%llu", U(e->written));
}

static void answer(struct step_node *n, uint64_t token, uint8_t status, uint64_t index) {
    ARRAY_ROOM(n->answers, n->answers_count, n->answers_capacity);
    n->answers[n->answers_count++] = (struct step_answer){token, index, status};
}

static void transmit(struct step_cluster *c, struct step_message m) {
    c->sent[m.kind]++;
    if (prng_chance(&c->prng, c->loss_ppm)) return;
    for (uint32_t copies = 1 + prng_chance(&c->prng, c->double_ppm); copies; copies--) {
        m.due_ns = c->now_ns + c->latency_ns + (c->jitter_ns ? prng_below(&c->prng, c->jitter_ns) : 0);
        ARRAY_ROOM(c->messages, c->messages_count, c->messages_capacity);
        c->messages[c->messages_count++] = m;
    }
}

static void send(struct step_cluster *c, struct step_node *n, struct step_message m) {
    assert(m.barrier <= n->durable + n->writes_count);
    if (m.barrier <= n->durable) {
        transmit(c, m);
        return;
    }
    ARRAY_ROOM(n->withheld, n->withheld_count, n->withheld_capacity);
    n->withheld[n->withheld_count++] = m;
}

static void apply(struct step_cluster *c, struct step_node *n, const struct effect *e) {
    assert(!c->compares_logs || e->index == n->applied_index + 1);
    n->applied_index = e->index;
    n->log_hash = hash_mix(n->log_hash, hash_bytes(e->bytes, e->term)) | 1;
    if (c->compares_logs) compare_logs(c, n);
    if (e->entry_kind != ENTRY_COMMAND) return;
    assert(n->applied_count < STEP_APPLIED_MAX);
    n->applied[n->applied_count++] = hash_bytes(e->bytes, 0);
    if (e->token) answer(n, e->token, STATUS_OK, e->index);
}

static void execute(struct step_cluster *c, uint8_t id, const struct effect *e) {
    struct step_node *n = &c->node[id];
    if (c->transcribes) transcribe(c, n, e);
    switch (e->kind) {
    case EFFECT_SEND:
        send(c, n,
             (struct step_message){id, e->to, e->message_kind, copy(c, e->bytes), e->barrier,
                                   .incarnation = n->config.incarnation});
        break;
    case EFFECT_APPLY: apply(c, n, e); break;
    case EFFECT_BACKLOG: backlog_add(&n->backlog, e); break;
    case EFFECT_READ_READY:
        assert(!c->compares_logs || n->applied_index >= e->index);
        n->reads_ready++;
        answer(n, e->token, STATUS_OK, n->applied_count);
        break;
    case EFFECT_RESPOND:
        n->refused += e->status != STATUS_OK;
        n->unknown += e->status == STATUS_UNKNOWN;
        answer(n, e->token, e->status, 0);
        break;
    case EFFECT_TIMER:
        assert(e->timer < STEP_TIMERS);
        n->timers[e->timer] = e->delay_ns == UINT64_MAX ? UINT64_MAX : step_clock(c, id) + e->delay_ns;
        break;
    case EFFECT_ROLE: n->role = e->role; break;
    case EFFECT_SNAPSHOT_TAKE: assert(!c->compares_logs || e->index == n->applied_index); break;
    case EFFECT_SNAPSHOT_RECEIVE:
        if (e->offset == 0) n->receiving.size = 0;
        assert(e->offset == n->receiving.size);
        buffer_append(&n->receiving, e->bytes.data, e->bytes.size);
        break;
    case EFFECT_FATAL:
        n->fatal = e->reason;
        n->up = false;
        break;
    default: break;
    }
    if (e->written) begin_write(c, n, *e);
}

static void execute_all(struct step_cluster *c, uint8_t id) {
    struct step_node *n = &c->node[id];
    for (uint32_t i = 0; i < n->fx.count && n->up; i++) execute(c, id, &n->fx.items[i]);
    n->fx.count = n->fx.scratch_size = 0;
    const char *broken = n->up ? c->protocol->check(n->state) : nullptr;
    if (!broken) return;
    fprintf(stderr, "n%u: %s\n", id + 1u, broken);
    abort();
}

static void step(struct step_cluster *c, uint8_t id, struct event ev) {
    struct step_node *n = &c->node[id];
    if (!n->up) return;
    ev.now_ns = step_clock(c, id);
    if (!n->keeps_offer) {
        n->fx.snapshot_index = n->snapshot_index;
        n->fx.snapshot_term = n->snapshot_term;
        n->fx.snapshot = n->snapshot;
        n->fx.snapshot_seal = seal_of(n->snapshot);
    }
    c->protocol->step(n->state, &ev, &n->fx);
    execute_all(c, id);
}

static void sync_writes(struct step_cluster *c, uint8_t id, uint64_t written) {
    struct step_node *n = &c->node[id];
    size_t count = 0, withheld = n->withheld_count;
    while (count < n->writes_count && n->writes[count].written <= written) write_to_disk(n, &n->writes[count++]);
    const struct effect *done = arena_copy(&c->arena, n->writes, count * sizeof *n->writes);
    n->writes_count -= count;
    if (count) memmove(n->writes, n->writes + count, n->writes_count * sizeof *n->writes);
    n->withheld_count = 0;
    for (size_t i = 0; i < withheld; i++) send(c, n, n->withheld[i]);
    step(c, id, (struct event){.kind = EVENT_PERSISTED, .persisted = {n->durable, n->log_last}});
    for (const struct effect *w = done; w < done + count; w++) {
        if (w->kind == EFFECT_SNAPSHOT_TAKE)
            step(c, id,
                 (struct event){.kind = EVENT_SNAPSHOT_TAKEN,
                                .snapshot = {w->index, w->term, .seal = seal_of(w->bytes)}});
        if (w->kind != EFFECT_SNAPSHOT_RECEIVE) continue;
        struct bytes header = restore_snapshot(c, n);
        step(c, id,
             (struct event){.kind = EVENT_SNAPSHOT_INSTALLED,
                            .snapshot = {w->index, w->term, header, .seal = seal_of(w->bytes)}});
    }
}

/* Syncs the disk unless it is stalled. The transcript leaves out the effects of that sync. */
static const char *finish_step(struct step_cluster *c, uint8_t id) {
    struct step_node *n = &c->node[id];
    size_t size = n->transcript.size;
    while (n->up && !n->stalled && n->writes_count) sync_writes(c, id, UINT64_MAX);
    n->transcript.size = size;
    buffer_reserve(&n->transcript, 1);
    n->transcript.data[size] = 0;
    return (const char *)n->transcript.data;
}

const char *step_event(struct step_cluster *c, uint8_t node, struct event ev) {
    c->node[node].transcript.size = 0;
    step(c, node, ev);
    return finish_step(c, node);
}

const char *step_receive(struct step_cluster *c, uint8_t node, uint8_t from, struct bytes message) {
    uint32_t incarnation = from < c->nodes ? c->node[from].config.incarnation : 0;
    return step_event(c, node, (struct event){.kind = EVENT_MESSAGE, .message = {from, message, incarnation}});
}

const char *step_propose(struct step_cluster *c, uint8_t node, uint64_t token, const char *command) {
    return step_event(c, node, (struct event){.kind = EVENT_PROPOSE, .propose = {token, bytes_str(command)}});
}

const char *step_read(struct step_cluster *c, uint8_t node, uint64_t token) {
    return step_event(c, node, (struct event){.kind = EVENT_READ, .read = {token}});
}

const char *step_transfer(struct step_cluster *c, uint8_t node, uint8_t to) {
    return step_event(c, node, (struct event){.kind = EVENT_TRANSFER, .transfer = {to}});
}

const char *step_change(struct step_cluster *c, uint8_t node, uint64_t token, struct member_change change) {
    struct step_node *n = &c->node[node];
    n->transcript.size = 0;
    if (n->up) {
        c->protocol->change(n->state, step_clock(c, node), token, &change, &n->fx);
        execute_all(c, node);
    }
    return finish_step(c, node);
}

const char *step_fire(struct step_cluster *c, uint8_t node, uint8_t timer) {
    uint64_t due_ns = c->node[node].timers[timer];
    assert(due_ns != UINT64_MAX);
    if (step_clock(c, node) < due_ns) step_advance(c, node, due_ns - step_clock(c, node));
    c->node[node].timers[timer] = UINT64_MAX;
    return step_event(c, node, (struct event){.kind = EVENT_TIMER, .timer = {timer}});
}

const char *step_sync(struct step_cluster *c, uint8_t node, uint64_t written) {
    c->node[node].transcript.size = 0;
    sync_writes(c, node, written);
    return finish_step(c, node);
}

void step_crash(struct step_cluster *c, uint8_t node) {
    c->node[node].up = c->node[node].stalled = false;
}

const char *step_restart(struct step_cluster *c, uint8_t node) {
    struct step_node *n = &c->node[node];
    struct durable d = {.meta = n->meta,
                        .snapshot_index = n->snapshot_index,
                        .snapshot_term = n->snapshot_term,
                        .snapshot_header = restore_snapshot(c, n),
                        .entries = n->entries,
                        .entries_count = n->entries_count};
    memset(n->state, 0xa5, c->protocol->state_size(&n->config)); /* start() must not rely on volatile state */
    for (size_t i = 0; i < STEP_TIMERS; i++) n->timers[i] = UINT64_MAX;
    n->up = true;
    n->fatal = nullptr;
    n->writes_count = n->withheld_count = n->receiving.size = n->transcript.size = 0;
    n->durable = n->fx.written = 0;
    n->log_last = n->entries_count ? n->entries[n->entries_count - 1].index : n->snapshot_index;
    c->protocol->start(n->state, &n->config, &d, step_clock(c, node), &n->fx);
    execute_all(c, node);
    return finish_step(c, node);
}

struct member_id step_enlist(struct step_cluster *c, uint8_t node) {
    struct step_node *n = &c->node[node];
    n->config.incarnation++;
    n->config.founders = (struct members){};
    n->meta = n->snapshot = n->fx.snapshot = (struct bytes){};
    n->snapshot_index = n->snapshot_term = n->entries_count = n->fx.snapshot_index = 0;
    step_restart(c, node);
    return (struct member_id){.incarnation = n->config.incarnation};
}

void step_boot(struct step_cluster *c, uint8_t node) {
    if (!c->node[node].up) step_restart(c, node);
}

void step_release_disk(struct step_cluster *c, uint8_t node) {
    c->node[node].stalled = false;
    finish_step(c, node);
}

void step_stall_disks(struct step_cluster *c, bool stalled) {
    for (uint8_t i = 0; i < c->nodes; i++) c->node[i].stalled = stalled;
}

static bool is_writing(const struct step_node *n) {
    return n->up && n->writes_count;
}

void step_sync_all(struct step_cluster *c) {
    for (uint8_t i = 0; i < c->nodes; i++)
        if (is_writing(&c->node[i])) step_sync(c, i, UINT64_MAX);
}

uint64_t step_clock(const struct step_cluster *c, uint8_t node) {
    return c->now_ns + c->node[node].clock_ahead_ns;
}

void step_advance(struct step_cluster *c, uint8_t node, uint64_t ns) {
    c->node[node].clock_ahead_ns += ns;
}

void step_isolate(struct step_cluster *c, uint8_t node, bool isolated) {
    for (uint8_t i = 0; i < c->nodes; i++) c->cut[i] = isolated ? c->cut[i] | 1u << node : c->cut[i] & ~(1u << node);
    c->cut[node] = isolated ? UINT32_MAX : 0;
}

static struct step_message take_message(struct step_cluster *c, size_t at) {
    struct step_message m = c->messages[at];
    memmove(c->messages + at, c->messages + at + 1, (--c->messages_count - at) * sizeof *c->messages);
    return m;
}

static void deliver(struct step_cluster *c, size_t at) {
    struct step_message m = take_message(c, at);
    if (c->cut[m.from] >> m.to & 1) return;
    c->delivered[m.kind]++;
    step_event(c, m.to, (struct event){.kind = EVENT_MESSAGE, .message = {m.from, m.bytes, m.incarnation}});
}

size_t step_in_flight(const struct step_cluster *c, uint8_t from, uint8_t to) {
    size_t count = 0;
    for (size_t i = 0; i < c->messages_count; i++) count += c->messages[i].from == from && c->messages[i].to == to;
    return count;
}

void step_deliver(struct step_cluster *c, uint8_t from, uint8_t to) {
    for (size_t at = 0, left = step_in_flight(c, from, to); left; left--) {
        while (c->messages[at].from != from || c->messages[at].to != to) at++;
        deliver(c, at);
    }
}

void step_drop(struct step_cluster *c, uint8_t from, uint8_t to) {
    for (size_t i = c->messages_count; i-- > 0;)
        if (c->messages[i].from == from && c->messages[i].to == to) take_message(c, i);
}

static bool is_settled(const struct step_cluster *c) {
    for (uint8_t i = 0; i < c->nodes; i++)
        if (is_writing(&c->node[i])) return false;
    return c->messages_count == 0;
}

void step_settle(struct step_cluster *c) {
    for (uint32_t steps = 0; !is_settled(c); steps++) {
        assert(steps < 100000); /* the replicas exchange messages forever */
        step_sync_all(c);
        if (c->messages_count) deliver(c, 0);
    }
}

void step_run(struct step_cluster *c, uint64_t ns) {
    uint64_t end = c->now_ns + ns;
    for (;;) {
        uint64_t due = end + 1;
        size_t message = SIZE_MAX;
        uint8_t node = NODE_NONE, timer = 0;
        for (size_t i = 0; i < c->messages_count; i++)
            if (c->messages[i].due_ns < due) due = c->messages[i].due_ns, message = i;
        for (uint8_t i = 0; i < c->nodes; i++) {
            const struct step_node *n = &c->node[i];
            for (uint8_t t = 0; t < STEP_TIMERS && n->up; t++) {
                if (n->timers[t] >= due + n->clock_ahead_ns) continue;
                due = n->timers[t] > n->clock_ahead_ns ? n->timers[t] - n->clock_ahead_ns : 0;
                node = i, timer = t;
            }
        }
        if (due > end) break;
        if (due > c->now_ns) c->now_ns = due;
        if (node == NODE_NONE)
            deliver(c, message);
        else
            step_fire(c, node, timer);
    }
    c->now_ns = end;
}

static void disturb(struct step_cluster *c) {
    uint8_t node = (uint8_t)prng_below(&c->prng, c->nodes);
    switch (prng_below(&c->prng, 10)) {
    case 0: step_crash(c, node); break;
    case 1:
    case 2: step_boot(c, node); break;
    case 3: c->node[node].stalled = c->node[node].up; break;
    case 4:
    case 5: step_release_disk(c, node); break;
    case 6: c->cut[node] = (uint32_t)prng_below(&c->prng, UINT64_C(1) << c->nodes); break;
    case 7:
    case 8: c->cut[node] = 0; break;
    default:
        c->loss_ppm = prng_chance(&c->prng, 500000) ? 200000 : 0;
        c->double_ppm = prng_chance(&c->prng, 500000) ? 200000 : 0;
        c->jitter_ns = prng_chance(&c->prng, 500000) ? 30 * NS_PER_MS : 0;
        break;
    }
}

static void heal(struct step_cluster *c) {
    c->loss_ppm = c->double_ppm = 0;
    c->jitter_ns = 0;
    for (uint8_t i = 0; i < c->nodes; i++) {
        c->cut[i] = 0;
        step_release_disk(c, i);
        step_boot(c, i);
    }
}

uint32_t step_storm(struct step_cluster *c, uint32_t requests) {
    uint64_t token = 0;
    uint32_t ok = 0;
    for (uint32_t i = 0; i < requests; i++) {
        if (prng_chance(&c->prng, 150000)) disturb(c);
        uint8_t node = (uint8_t)prng_below(&c->prng, c->nodes), leader = step_leader(c);
        if (leader != NODE_NONE && prng_chance(&c->prng, 800000)) node = leader;
        char command[32];
        snprintf(command, sizeof command, "command %u", i);
        step_propose(c, node, ++token, command);
        step_run(c, prng_below(&c->prng, 20) * NS_PER_MS);
        step_expect_agreement(c);
        for (uint8_t k = 0; k < c->nodes; k++) {
            struct step_node *n = &c->node[k];
            for (uint32_t a = 0; a < n->answers_count; a++) ok += n->answers[a].status == STATUS_OK;
            n->answers_count = 0;
        }
    }
    heal(c);
    step_run(c, 10 * NS_PER_S);
    step_expect_agreement(c);
    return ok;
}

uint8_t step_leader(const struct step_cluster *c) {
    uint8_t leader = NODE_NONE;
    for (uint8_t i = 0; i < c->nodes; i++) {
        if (!c->node[i].up || c->node[i].role != ROLE_LEADER) continue;
        if (leader != NODE_NONE) return NODE_NONE;
        leader = i;
    }
    return leader;
}

const struct step_answer *step_answer(const struct step_cluster *c, uint8_t node, uint64_t token) {
    const struct step_node *n = &c->node[node];
    for (uint32_t i = 0; i < n->answers_count; i++)
        if (n->answers[i].token == token) return &n->answers[i];
    return nullptr;
}

struct probe step_probe(const struct step_cluster *c, uint8_t node) {
    struct probe p;
    c->protocol->probe(c->node[node].state, &p);
    return p;
}

void step_expect_agreement(const struct step_cluster *c) {
    const struct step_node *longest = &c->node[0];
    for (uint8_t i = 0; i < c->nodes; i++)
        if (c->node[i].applied_count > longest->applied_count) longest = &c->node[i];
    for (uint8_t i = 0; i < c->nodes; i++) {
        const struct step_node *n = &c->node[i];
        for (uint64_t k = 0; k < n->applied_count; k++) {
            if (n->applied[k] == longest->applied[k]) continue;
            fprintf(stderr, "n%u applied another command as number %llu than n%u\n", i + 1u, (unsigned long long)k + 1,
                    (unsigned)(longest - c->node) + 1);
            abort();
        }
        if (!n->fatal) continue;
        fprintf(stderr, "n%u stopped itself: %s\n", i + 1u, n->fatal);
        abort();
    }
}

bool step_converged(const struct step_cluster *c) {
    for (uint8_t i = 0; i < c->nodes; i++) {
        if (!c->node[i].up) return false;
        struct probe p = step_probe(c, i);
        if (p.applied_index != p.last_index || c->node[i].applied_count != c->node[0].applied_count) return false;
    }
    return true;
}
