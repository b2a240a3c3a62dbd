/* Simulated nodes. Each runs the replica code of a real node process, with a disk that loses unsynced writes and a
 * clock that can drift. */
#include <stdlib.h>

#include "harness/worlds/sim/sim_internal.h"
#include "targets/protocols/invariants.h"

enum { DUTY_PERIOD_NS = 100000000 };
#define SHUTDOWN_LIMIT_NS (300 * NS_PER_MS) /* the time that a real node allows for a leadership transfer */
enum { BACKLOG_MAX = 100000 };              /* a generous estimate of a paused process's socket buffers */

enum { LOG_ENTRIES_DEFAULT = 8192, LOG_BYTES_PER_ENTRY = 128 };
enum { MESSAGE_BYTES_MAX = 16 << 10, MESSAGE_BYTES_MIN = 512, ENTRY_FRAME_BYTES = 128 };

/* Returns a capacity that grows with snapshot_entries: the entries between two snapshots may fill only a quarter. */
uint32_t node_log_entries(const struct world_config *c) {
    uint32_t entries = LOG_ENTRIES_DEFAULT;
    while (entries / 4 < c->snapshot_entries && entries / 4 < REPLICA_SNAPSHOT_ENTRIES_MAX) entries *= 2;
    return entries;
}

/* Only an eighth of a redo log may be uncommitted, instead of half. Clearing a longer one slows down each boot, so it
 * gets the same room only if there are enough clients to need it. */
bool node_has_longer_log(const struct protocol *p, const struct world_config *c) {
    return p->ballots && !c->log_entries && c->clients > node_log_entries(c) / 8;
}

/* Returns the limits for a message size and a log capacity. A smaller log also gets smaller queues. Every protocol
 * gets the same room for uncommitted commands, or a comparison under load would measure these limits. */
static struct limits replica_limits(const struct sim *s, uint32_t message, uint32_t entries) {
    const struct protocol *p = s->protocol;
    uint32_t queues = entries < LOG_ENTRIES_DEFAULT ? entries : LOG_ENTRIES_DEFAULT;
    /* Without a total order, executed commands stay in the log until all replicas have executed them. */
    uint32_t entry_bytes = (p->copies_entries ? 4 : !p->orders_all ? 2 : 1) * LOG_BYTES_PER_ENTRY;
    if (message == 0 || message > MESSAGE_BYTES_MAX) message = MESSAGE_BYTES_MAX;
    if (message < MESSAGE_BYTES_MIN) message = MESSAGE_BYTES_MIN;
    return (struct limits){.log_entries_max = node_has_longer_log(p, &s->config) ? 4 * entries : entries,
                           .log_bytes_max = (entries > queues ? entries : LOG_ENTRIES_DEFAULT) * entry_bytes,
                           .entry_bytes_max = message - ENTRY_FRAME_BYTES,
                           .message_bytes_max = message,
                           .reads_max = queues / 2,
                           .inflight_max = queues / 128};
}

static struct config replica_config(const struct sim *s, uint8_t id) {
    const struct world_config *c = &s->config;
    uint32_t entries = c->log_entries ? c->log_entries : node_log_entries(c);
    uint32_t snapshot = c->snapshot_entries < entries / 4 ? c->snapshot_entries : entries / 4;
    struct config config = {.self = world_identity(&s->world, id),
                            .nodes = (uint8_t)(s->nodes - c->twins),
                            .incarnation = s->node[id].incarnation,
                            .founders.voters = s->node[id].incarnation ? 0 : sim_founders(s),
                            .seed = hash_mix(c->seed, STREAM_NODE + (uint64_t)id),
                            .election_timeout_ns = c->election_timeout_ns,
                            .heartbeat_ns = c->heartbeat_ns,
                            .clock_drift_ppm_max = c->clock_drift_ppm_max,
                            .reads = c->reads,
                            .snapshot_entries = snapshot,
                            .snapshot_trailing = snapshot / 4,
                            .snapshot_bytes = c->snapshot_bytes,
                            .quota_bytes = c->quota_bytes ? c->quota_bytes : KV_QUOTA_BYTES,
                            .store = c->store,
                            .limits = replica_limits(s, c->message_bytes, entries)};
    memcpy(config.settings, s->settings, sizeof s->settings);
    return config;
}

static ALWAYS_INLINE void send_frame(struct sim_node *n, uint32_t frame) {
    if (n->has_costs)
        processor_send(n, frame);
    else
        network_send(n->sim, frame);
}

static void env_send(void *ctx, uint8_t to, uint8_t message_kind, struct bytes bytes) {
    struct sim_node *n = ctx;
    struct sim *s = n->sim;
    s->counters.messages++;
    s->counters.message_bytes += bytes.size;
    count_message(s, n->id, bytes.size);
    if (!n->has_costs && network_drops(s, n->id, to, message_kind)) {
        if (checks_reads(s)) reads_observe_send(&s->reads, n->id, to, bytes, &(struct read_note){});
        return;
    }
    uint32_t id = frame_new(s, bytes);
    struct frame *f = s->frames + id;
    f->from = n->id;
    f->to = to;
    f->kind = message_kind;
    if (checks_reads(s)) reads_observe_send(&s->reads, n->id, to, bytes, &f->read_note);
    f->incarnation = n->incarnation;
    send_frame(n, id);
}

static void env_timer(void *ctx, uint8_t id, uint64_t delay_ns) {
    struct sim_node *n = ctx;
    struct sim *s = n->sim;
    assert(id < REPLICA_TIMERS);
    n->timer_sequence[id] = 0;
    if (delay_ns == UINT64_MAX) return;
    uint64_t rate = (uint64_t)((int64_t)PPM + n->clock.drift_ppm);
    uint64_t true_ns = n->clock.drift_ppm ? delay_ns / rate * PPM + delay_ns % rate * PPM / rate + 1 : delay_ns;
    n->timer_sequence[id] = sim_schedule(s, s->now_ns + true_ns, event_payload(EV_TIMER, n->id, id));
}

static void env_respond(void *ctx, uint64_t token, enum status status, uint8_t leader, struct bytes result,
                        uint64_t index) {
    struct sim_node *n = ctx;
    struct sim *s = n->sim;
    uint32_t slot = client_of_token(token);
    if (status == STATUS_OK && index != NO_INDEX && s->config.invariants && slot != OPERATOR &&
        !world_is_byzantine(&s->world, n->id)) {
        const struct client_slot *c = &s->clients[slot].slot;
        bool current = c->token == token && c->client.state == CLIENT_BUSY;
        if (current && !c->client.reads_only) oracle_answered(s->oracle, index);
        if (current && c->client.reads_only && s->variant.session_reads)
            oracle_session_read(s->oracle, n->id, c->client.seen_index, index);
        else if (current && c->client.reads_only && s->config.reads != READ_LOCAL)
            oracle_read(s->oracle, n->id, s->clients[slot].read_floor, index);
    }
    uint32_t id = answer_new(s, n->id, token, status, result);
    s->frames[id].leader = leader;
    s->frames[id].index = index;
    count_message(s, n->id, result.size);
    send_frame(n, id);
}

/* A process that ends by itself has finished its last step. */
static void node_exit(struct sim_node *n) {
    processor_flush(n);
    node_crash(n, nullptr);
}

static void env_fatal(void *ctx, bool assertion, const char *reason) {
    struct sim_node *n = ctx;
    struct sim *s = n->sim;
    if (assertion && s->config.invariants) oracle_assertion(s->oracle, n->id, reason);
    if (world_is_traced(&s->world)) trace_node(s, TRACED_RARE_EFFECT, n->id, "stops itself: %s", reason);
    world_log(&s->world, n->id, "%s", reason);
    world_note_disk(&s->world, n->id, &n->disk.counters, s->now_ns);
    world_exit(&s->world, (struct node_exit){.node = n->id, .status = 1, .failed_assertion = assertion}, reason);
}

NEVER_INLINE static void observe_slow_path(struct sim_node *n, const struct effect *e) {
    struct sim *s = n->sim;
    if (s->booting) {
        oracle_boot(s->oracle, n->id, replica_recovered(n->replica));
        s->booting = false;
    }
    if (s->config.invariants) oracle_effect(s->oracle, n->id, e);
    if (e->kind == EFFECT_ROLE)
        world_sample(&s->world, (struct sample){.kind = SAMPLE_ROLE, .node = n->id, .role = e->role, .term = e->term},
                     nullptr);
    if (world_is_traced(&s->world)) trace_effect(s, n->id, e);
}

static void env_observe(void *ctx, const struct effect *e) {
    struct sim_node *n = ctx;
    struct sim *s = n->sim;
    if (e->kind == EFFECT_READ_READY && checks_reads(s)) reads_observe_served(&s->reads, n->id, e->token);
    if (s->booting || world_is_traced(&s->world) || e->kind == EFFECT_ROLE)
        observe_slow_path(n, e);
    else if (s->config.invariants)
        oracle_effect(s->oracle, n->id, e);
}

static void env_observe_with_costs(void *ctx, const struct effect *e) {
    processor_on_effect(ctx, e);
    env_observe(ctx, e);
}

static void env_durable(void *ctx, uint64_t written) {
    struct sim_node *n = ctx;
    if (n->sim->config.invariants) oracle_durable(n->sim->oracle, n->id, written);
    if (world_is_traced(&n->sim->world)) trace_durable(n, written);
}

static void env_before_read(void *ctx, uint64_t token) {
    const struct sim_node *n = ctx;
    if (checks_reads(n->sim)) reads_observe_arrival(&n->sim->reads, n->id, token);
}

static void env_before_step(void *ctx, const void *state, const struct event *ev) {
    const struct sim_node *n = ctx;
    struct sim *s = n->sim;
    const struct stops *stops = s->world.caller.observers.stops;
    if (stops && stops->on_step)
        stops->on_step(stops->ctx, &(struct replica_step){n->id, s->now_ns, (uintptr_t)s->protocol->step, state, ev});
}

static void schedule_sync(struct sim_node *n, struct sync_request *r, uint64_t from_ns, uint64_t to_ns) {
    r->hangs = false;
    r->ends_ns = to_ns;
    n->sim->counters.node[n->id].disk_ns += to_ns - from_ns;
    r->wait = path_add_wait(n->sim, (struct wait){from_ns, to_ns, r->cause, PART_DISK, n->id});
    sim_schedule(n->sim, to_ns, r->payload);
}

static bool disk_hangs(const struct sim_node *n) {
    return n->disk.condition.sync_stall_ns + n->disk.condition.io_delay_ns >= DISK_HANG_NS;
}

void node_start_sync(struct sim_node *n, uint64_t duration_ns, uint64_t payload) {
    uint64_t now_ns = n->sim->now_ns;
    struct sync_request *r = &n->syncs[payload >> 16 & 0xff];
    r->payload = payload;
    r->hangs_from_ns = now_ns;
    r->hangs = duration_ns >= DISK_HANG_NS && disk_hangs(n); /* the fault may have ended while the CPU was busy */
    if (!r->hangs) schedule_sync(n, r, now_ns, now_ns + (duration_ns < DISK_HANG_NS ? duration_ns : 0));
}

void node_set_disk(struct sim_node *n, struct disk_condition c) {
    n->disk.condition = c;
    for (struct sync_request *r = n->syncs; r < n->syncs + SYNCS_MAX && !disk_hangs(n); r++)
        if (r->hangs) schedule_sync(n, r, r->hangs_from_ns, n->sim->now_ns);
}

static void on_disk_sync(void *ctx, uint32_t file, uint64_t cookie) {
    struct sim_node *n = ctx;
    struct sim *s = n->sim;
    uint32_t slot = 0;
    while (slot < SYNCS_MAX && n->syncs[slot].open) slot++;
    assert(slot < SYNCS_MAX);
    n->syncs[slot] = (struct sync_request){.file = file, .cookie = cookie, .began_ns = s->now_ns, .open = true};
    if (s->paths.wanted) n->syncs[slot].cause = path_cause_of_sync(n);
    uint64_t duration =
        prng_between(sim_random(s, &n->sync_prng, STREAM_SYNC, n->id), s->config.sync_min_ns, s->config.sync_max_ns);
    const struct disk_condition *slow = &n->disk.condition;
    /* The simulated disk has no clock, so the delay of writes is added once to the sync that follows them. */
    duration += slow->sync_stall_ns + slow->io_delay_ns;
    bool is_delayed = slow->sync_stall_ns || slow->io_delay_ns;
    n->disk.counters.syncs_stalled += is_delayed;
    if (is_delayed && duration < DISK_HANG_NS) n->syncs[slot].delayed_ns = duration;
    uint64_t payload = event_payload(EV_SYNC, n->id, slot | (uint64_t)n->generation << 8);
    if (n->has_costs)
        processor_sync(n, duration, payload);
    else
        node_start_sync(n, duration, payload);
}

void node_init(struct sim *s, uint8_t id) {
    struct sim_node *n = &s->node[id];
    n->sim = s;
    n->id = id;
    struct config c = replica_config(s, id);
    c.self = id < c.nodes ? id : 0; /* a twin gets its identity when it boots */
    c.limits = replica_limits(s, MESSAGE_BYTES_MAX, node_log_entries(&s->config));
    if (n->replica) {
        replica_resize(n->replica, &c);
        return;
    }
    n->replica = replica_new(s->protocol, s->mutant, &c);
    sim_disk_init(&n->disk, &n->disk_prng, on_disk_sync, n);
}

uint32_t sim_limits_reached(struct world *w) {
    struct sim *s = (struct sim *)w;
    for (uint8_t i = 0; i < s->nodes; i++) s->limits_reached |= replica_take_limits_reached(s->node[i].replica);
    return s->limits_reached;
}

void node_free(struct sim_node *n) {
    if (!n->sim) return;
    replica_free(n->replica);
    sim_disk_free(&n->disk);
    free(n->backlog);
    processor_free(&n->processor);
    memset(n, 0, sizeof *n); /* a later reset may initialise the node again */
}

static void node_schedule_boot(struct sim_node *n, uint64_t delay_ns) {
    sim_schedule(n->sim, n->sim->now_ns + delay_ns, event_payload(EV_BOOT, n->id, n->generation));
}

void node_reset(struct sim *s, uint8_t id) {
    struct sim_node *n = &s->node[id];
    replica_stop(n->replica);
    replica_take_limits_reached(n->replica); /* those of an earlier run */
    sim_disk_clear(&n->disk);
    n->disk.expects_no_power_loss = !(s->config.needs >> FAULT_POWER & 1);
    prng_seed(&n->disk_prng, s->config.seed, STREAM_DISK + (uint64_t)id);
    prng_seed(&n->sync_prng, s->config.seed, STREAM_SYNC + (uint64_t)id);
    n->up = n->stopping = n->paused = n->lost_power = false;
    n->faults = (struct node_condition){};
    n->has_costs = world_has_costs(&s->config);
    processor_reset(&n->processor);
    n->generation = n->incarnation = 0;
    n->timeout_random = 0;
    n->backlog_count = 0;
    n->inputs = n->inputs_waited = 0;
    memset(n->evidence, 0, sizeof n->evidence);
    memset(n->timer_sequence, 0, sizeof n->timer_sequence);
    memset(n->syncs, 0, sizeof n->syncs);
    memset(&n->probe, 0, sizeof n->probe);
    /* Each monotonic clock starts at a random value. */
    n->clock = (struct sim_clock){.base_local_ns = prng_below(&s->boot_prng, 1000 * NS_PER_S)};
    if (!(s->world.activity.vacant >> id & 1)) node_schedule_boot(n, prng_below(&s->boot_prng, FIRST_BOOT_NS_MAX));
}

void node_start_soon(struct sim_node *n) {
    struct prng *p = sim_random(n->sim, &n->sim->boot_prng, STREAM_BOOT, n->id);
    node_schedule_boot(n, prng_between(p, 20 * NS_PER_MS, 100 * NS_PER_MS));
}

static void record_sample(struct sim_node *n, enum sample_kind kind) {
    world_sample(&n->sim->world, (struct sample){.kind = (uint8_t)kind, .node = n->id}, nullptr);
}

static void trace_boot(const struct sim_node *n, uint8_t identity) {
    char text[32] = "boots";
    if (identity != n->id) string_append(text, sizeof text, " as the twin of n%u", identity + 1u);
    trace_input(n, TRACE_STEP_BOOT, n->sim->now_ns, text);
}

void node_boot(struct sim_node *n) {
    struct sim *s = n->sim;
    if (n->up || faults_on_node(&s->faults, n->id).down) return;
    n->lost_power = false;
    if (faults_fail_start(&s->faults, n->id, "")) {
        if (world_is_traced(&s->world)) trace_node(s, TRACED_DOWN, n->id, "does not start: a fault prevents it");
        node_schedule_boot(n, NS_PER_S);
        return;
    }
    struct replica_env env = {.ctx = n,
                              .disk = &n->disk.base,
                              .segment_bytes = n->sim->config.segment_bytes,
                              .send = env_send,
                              .timer = env_timer,
                              .respond = env_respond,
                              .fatal = env_fatal,
                              .observe = n->has_costs ? env_observe_with_costs : env_observe,
                              .durable = env_durable,
                              .moment = sim_on_moment,
                              .before_read = env_before_read,
                              .timeout_random = &n->timeout_random};
    if (s->protocol->invariants && !world_is_traced(&s->world)) env.unobserved = s->protocol->invariants->ignored;
    env.unobserved.kinds &= ~(1u << EFFECT_ROLE);
    const struct stops *stops = s->world.caller.observers.stops;
    if (stops && stops->on_step) env.before_step = env_before_step;
    if (checks_reads(s)) env.unobserved.kinds &= ~(1u << EFFECT_READ_READY);
    if (n->has_costs) env.unobserved.kinds &= ~(1u << EFFECT_APPLY | 1u << EFFECT_READ_READY);
    struct config c = replica_config(s, n->id);
    c.seed = hash_mix(c.seed, n->generation);
    struct error e = {};
    if (world_is_traced(&s->world)) trace_boot(n, c.self);
    s->booting = s->config.invariants;
    n->up = true;
    n->traced_members = c.founders;
    n->traced_committed = true;
    memset(&n->probe, 0, sizeof n->probe);
    if (replica_start(n->replica, &c, &env, node_clock(n), &e) != 0) {
        n->up = false;
        s->booting = false;
        if (world_is_traced(&s->world)) trace_node(s, TRACED_DOWN, n->id, "does not start: %s", e.text);
        world_log(&s->world, n->id, "%s", e.text);
        node_schedule_boot(n, NS_PER_S);
        return;
    }
    s->booting = false;
    record_sample(n, SAMPLE_NODE_UP);
    node_after_step(n);
}

static void drop_backlog(struct sim_node *n) {
    for (size_t i = 0; i < n->backlog_count; i++)
        if ((n->backlog[i].payload & 0xff) == EV_FRAME) frame_release(n->sim, (uint32_t)(n->backlog[i].payload >> 16));
    n->backlog_count = 0;
}

void node_crash(struct sim_node *n, const struct disk_crash *power_loss) {
    const char *how = power_loss ? "loses power" : n->up && !replica_running(n->replica) ? "exits" : "is killed";
    replica_stop(n->replica);
    if (power_loss)
        sim_disk_power_loss(&n->disk, *power_loss);
    else
        sim_disk_process_crash(&n->disk);
    if (world_is_traced(&n->sim->world)) trace_node(n->sim, TRACED_DOWN, n->id, "%s", how);
    if (n->up) record_sample(n, SAMPLE_NODE_DOWN);
    if (power_loss)
        n->lost_power = true;
    else if (n->up)
        clients_disconnect(n->sim, n->id);
    n->sim->counters.fast_commits += n->probe.fast_commits;
    n->sim->counters.slow_commits += n->probe.slow_commits;
    n->probe.fast_commits = n->probe.slow_commits = 0;
    n->up = n->stopping = false;
    n->generation++;
    drop_backlog(n);
    processor_crash(n);
    members_on_crash(n->sim, n->id);
    memset(n->timer_sequence, 0, sizeof n->timer_sequence);
    memset(n->syncs, 0, sizeof n->syncs);
    if (n->sim->config.invariants) oracle_crash(n->sim->oracle, n->id);
    if (checks_reads(n->sim)) reads_observe_reset(&n->sim->reads, n->id, false);
}

void node_terminate(struct sim_node *n, uint64_t grace_ns) {
    struct sim *s = n->sim;
    if (!n->up || n->stopping) return;
    if (world_is_traced(&s->world)) trace_node(s, TRACED_STEP, n->id, "is told to stop");
    n->stopping = true;
    bool handles_signal = !n->paused; /* a paused process does not handle the signal */
    uint64_t within_ns = handles_signal && grace_ns > SHUTDOWN_LIMIT_NS ? SHUTDOWN_LIMIT_NS : grace_ns;
    sim_schedule(s, s->now_ns + within_ns, event_payload(EV_STOP, n->id, n->generation));
    if (!handles_signal) return;
    replica_transfer(n->replica, node_clock(n), NODE_NONE);
    node_after_step(n);
}

/* Handles a replica that stopped itself like a process that exited: restarts it after a second. */
static void node_stop(struct sim_node *n) {
    node_exit(n);
    if (!faults_on_node(&n->sim->faults, n->id).down) node_schedule_boot(n, NS_PER_S);
}

void node_after_step(struct sim_node *n) {
    struct sim *s = n->sim;
    replica_probe(n->replica, &n->probe);
    if (world_is_traced(&s->world)) trace_state(n);
    if (s->config.invariants) { /* check a stopped replica too: its last step may have answered a client */
        oracle_step(s->oracle, n->id, &n->probe, n->replica);
        if (checks_reads(s)) reads_observe_step(&s->reads, n->id, &n->probe);
        const char *broken = replica_check(n->replica);
        if (broken) oracle_assertion(s->oracle, n->id, broken);
    }
    if (!replica_running(n->replica))
        node_stop(n);
    else if (n->stopping && n->probe.role != ROLE_LEADER)
        node_exit(n);
}

NEVER_INLINE static bool may_run_slow_path(struct sim_node *n, struct heap_item item) {
    if (n->paused) {
        n->inputs_waited++;
        if (n->backlog_count >= BACKLOG_MAX && (item.payload & 0xff) == EV_FRAME) { /* socket buffers are full */
            frame_release(n->sim, (uint32_t)(item.payload >> 16));
            return false;
        }
        ARRAY_ROOM(n->backlog, n->backlog_count, n->backlog_capacity);
        n->backlog[n->backlog_count++] = item;
        return false;
    }
    if (n->faults.slow_percent) { /* a slow node runs for only part of each period, like a SIGSTOP duty cycle */
        uint64_t phase = n->sim->now_ns % DUTY_PERIOD_NS;
        if (phase >= (uint64_t)DUTY_PERIOD_NS / 100 * n->faults.slow_percent) {
            n->inputs_waited++;
            struct heap_item later = item; /* keeps its sequence number, which orders it and identifies a timer */
            later.time_ns = n->sim->now_ns - phase + DUTY_PERIOD_NS;
            heap_push(&n->sim->heap, later);
            return false;
        }
    }
    if (!n->has_costs || (item.payload & 0xff) == EV_WORK) return true;
    processor_enqueue(n, item);
    return false;
}

bool node_may_run(struct sim_node *n, const struct heap_item *item) {
    n->inputs++;
    return (!n->paused && !n->has_costs && !n->faults.slow_percent) || may_run_slow_path(n, *item);
}

void node_resume(struct sim_node *n) {
    for (size_t i = 0; i < n->backlog_count; i++) {
        struct heap_item item = n->backlog[i];
        item.time_ns = n->sim->now_ns;
        heap_push(&n->sim->heap, item);
    }
    n->backlog_count = 0;
}

void node_on_timer(struct sim_node *n, uint8_t id, uint64_t sequence) {
    if (!n->up || n->timer_sequence[id] != sequence) return; /* the timer was cancelled or replaced */
    n->timer_sequence[id] = 0;
    if (world_is_traced(&n->sim->world)) trace_node(n->sim, TRACED_STEP, n->id, "is woken by a timer");
    /* A leader's timer begins its next round of messages. Other timers begin an election, or a new attempt. */
    enum latency_part part = n->probe.role == ROLE_LEADER ? PART_QUEUE : PART_LEADER;
    n->sim->paths.cause = path_add_wait(n->sim, (struct wait){0, n->sim->now_ns, NO_WAIT, part, n->id});
    replica_timer(n->replica, node_clock(n), id);
    node_after_step(n);
}

void node_on_sync(struct sim_node *n, uint32_t slot, uint32_t generation) {
    if (!n->up || n->generation != generation) return;
    struct sync_request r = n->syncs[slot];
    n->syncs[slot].open = false;
    int status = sim_disk_sync_done(&n->disk, r.file, r.cookie);
    if (world_is_traced(&n->sim->world))
        trace_input(n, status ? TRACE_STEP_OTHER : TRACE_STEP_SYNCED, r.began_ns,
                    status ? "fails to sync" : "finishes a sync");
    path_take_input(n, r.wait);
    replica_synced(n->replica, node_clock(n), r.cookie, status);
    node_after_step(n);
}
