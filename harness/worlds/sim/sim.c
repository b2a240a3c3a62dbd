/* The simulator runs replicas, clients, network, disks and clocks in one thread, from one seed. Events are ordered by
 * (time, sequence). Every event is added to the trace hash, so one number shows whether two runs are equal. */
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "harness/worlds/sim/sim_internal.h"

#include "nemesis/capture.h"
#include "targets/node/catalogue.h"
#include "targets/target.h"

void sim_hash_word(struct sim *s, uint64_t word) {
    s->world.activity.trace_hash = hash_mix(s->world.activity.trace_hash, word);
}

void sim_seed_stream(struct sim *s, struct prng *stream, uint64_t source) {
    uint64_t hash = hash_u64(source);
    uint32_t span = (uint32_t)(s->now_ns >> 26); /* each span lasts 67 ms */
    struct draw_counter *p = &s->draw_counters[hash % DRAW_COUNTERS];
    if (p->span != span) *p = (struct draw_counter){.span = span};
    prng_seed(stream, s->config.seed ^ hash, (uint64_t)span << 32 | p->draws++);
}

/* Renews the random part of each node's election timeout. With config.stable, it stays fixed for a span of time. */
static void renew_timeouts(struct sim *s) {
    uint64_t span_ns = 2 * s->config.election_timeout_ns, span = s->now_ns / span_ns;
    s->timeouts_until_ns = (span + 1) * span_ns;
    for (uint32_t i = 0; i < s->nodes; i++) s->node[i].timeout_random = hash_mix(hash_mix(s->config.seed, span), i) | 1;
}

static void reseed_world(struct world *w, uint64_t seed) {
    struct sim *s = (struct sim *)w;
    s->config.seed = seed;
    s->config.stable = true;
    s->timeouts_until_ns = 0;
    for (uint32_t i = 0; i < s->nodes; i++) prng_seed(&s->node[i].disk_prng, seed, STREAM_DISK + (uint64_t)i);
}

static uint64_t now_ns(const struct world *w) {
    return ((const struct sim *)w)->now_ns;
}

static void wake_at(struct world *w, uint64_t time_ns, uint64_t tag) {
    struct sim *s = (struct sim *)w;
    if (s->free_wakes_count == 0) {
        uint32_t old = s->wakes_capacity;
        s->wakes_capacity = old ? 2 * old : 64;
        s->wakes = xrealloc(s->wakes, s->wakes_capacity * sizeof *s->wakes);
        s->free_wakes = xrealloc(s->free_wakes, s->wakes_capacity * sizeof *s->free_wakes);
        for (uint32_t i = s->wakes_capacity; i-- > old;) s->free_wakes[s->free_wakes_count++] = i;
    }
    uint32_t slot = s->free_wakes[--s->free_wakes_count];
    s->wakes[slot] = tag;
    sim_schedule(s, time_ns, event_payload(EV_WAKE, 0, slot));
}

void sim_on_moment(void *node, uint8_t number) {
    const struct sim_node *n = node;
    struct sim *s = n->sim;
    if (!s->moments[number]) return;
    s->moment_counts[number]++;
    world_wake_waiters(&s->world, &s->waiters, n->id, s->moments[number]);
}

static int wake_at_moment(struct world *w, const char *moment, uint32_t nodes, uint64_t tag, struct error *e) {
    struct sim *s = (struct sim *)w;
    for (size_t i = 0; i < MOMENTS_MAX; i++) {
        if (!s->moments[i] || strcmp(s->moments[i], moment) != 0) continue;
        ARRAY_ROOM(s->waiters.list, s->waiters.count, s->waiters.capacity);
        s->waiters.list[s->waiters.count++] = (struct moment_waiter){s->moments[i], nodes, tag};
        return 0;
    }
    return error_set(e, "%s has no moment \"%s\"; `harrow moments %s` lists them", s->protocol->name, moment,
                     s->protocol->name);
}

static void finish_run(struct world *w) {
    struct sim *s = (struct sim *)w;
    for (size_t i = 0; i < MOMENTS_MAX; i++)
        if (s->moments[i]) history_moment(w->caller.history, s->moments[i], s->moment_counts[i]);

    /* The checks that follow need the most memory. Only a batch of measured runs uses the paths again. */
    if (w->caller.history->keeps_parts == PARTS_OF_ALL) return;
    free(s->paths.waits);
    s->paths = (struct critical_paths){};
}

static void run_frame_event(struct sim *s, const struct heap_item *item, uint8_t to) {
    uint32_t frame = (uint32_t)(item->payload >> 16);
    struct sim_node *n = is_client(s, to) ? nullptr : s->node + to;
    if (n && n->up && !node_may_run(n, item)) return; /* the frame was queued or rescheduled */
    network_deliver(s, frame, n);
    frame_release(s, frame);
}

static void run_event(struct sim *s, const struct heap_item *item) {
    uint8_t node = (uint8_t)(item->payload >> 8);
    uint64_t detail = item->payload >> 16;
    s->world.activity.events++;
    if (!s->config.output.skip_hash) {
        sim_hash_word(s, item->time_ns);
        sim_hash_word(s, item->payload);
    }
    if ((item->payload & 0xff) == EV_FRAME) { /* most events are frames, and an `if` is faster than the switch */
        run_frame_event(s, item, node);
        return;
    }
    struct sim_node *n = s->node + node;
    switch ((enum event_type)(item->payload & 0xff)) {
    case EV_FRAME: break;
    case EV_TIMER:
        if (n->timer_sequence[detail] == item->sequence && node_may_run(n, item))
            node_on_timer(n, (uint8_t)detail, item->sequence);
        break;
    case EV_SYNC:
        if (n->generation == detail >> 8 && node_may_run(n, item))
            node_on_sync(n, (uint32_t)(detail & 0xff), (uint32_t)(detail >> 8));
        break;
    case EV_WORK:
        if (n->generation == detail && node_may_run(n, item)) processor_continue(n);
        break;
    case EV_BOOT:
        if (n->generation == detail) node_boot(n);
        break;
    case EV_STOP:
        if (n->stopping && n->generation == detail) node_crash(n, nullptr);
        break;
    case EV_CHANGE_END: members_on_no_answer(s, detail); break;
    case EV_CLIENT_TIMER: slot_on_timer(&s->clients[detail].slot); break;
    case EV_CLIENT_SEND: slot_on_send(&s->clients[detail].slot, item->sequence); break;
    case EV_WAKE: {
        uint64_t tag = s->wakes[detail];
        s->free_wakes[s->free_wakes_count++] = (uint32_t)detail;
        s->world.caller.on_wake(s->world.caller.ctx, tag);
        break;
    }
    }
}

static enum world_end run_until(struct world *w, uint64_t time_ns) {
    struct sim *s = (struct sim *)w;
    s->world.stopping = false;
    while (s->heap.count && heap_top(&s->heap)->time_ns <= time_ns) {
        struct heap_item item = heap_pop(&s->heap);
        assert(item.time_ns >= s->now_ns);
        s->now_ns = item.time_ns;
        if (s->now_ns >= s->timeouts_until_ns) renew_timeouts(s);
        run_event(s, &item);
        if (s->config.invariants && oracle_violation(s->oracle, nullptr)) return WORLD_VIOLATION;
        if (s->world.stopping) return WORLD_STOPPED;
    }
    if (s->now_ns < time_ns) s->now_ns = time_ns;
    return WORLD_TIME;
}

static uint8_t current_leader(const struct world *w) {
    const struct sim *s = (const struct sim *)w;
    uint8_t found = NODE_NONE;
    for (uint8_t i = 0; i < s->nodes; i++) {
        const struct sim_node *n = &s->node[i];
        if (!n->up || n->probe.role != ROLE_LEADER || w->roster.non_members >> i & 1) continue;
        if (found == NODE_NONE || n->probe.term > s->node[found].probe.term) found = i;
    }
    return found;
}

static bool transfer_leadership(struct world *w, uint8_t to) {
    struct sim *s = (struct sim *)w;
    uint8_t from = current_leader(w);
    if (from == NODE_NONE || to >= s->nodes || s->node[from].paused) return false;
    struct sim_node *n = &s->node[from];
    if (world_is_traced(w)) trace_node(s, TRACED_STEP, from, "is asked to hand over to n%u", to + 1u);
    replica_transfer(n->replica, node_clock(n), to);
    node_after_step(n);
    return true;
}

static struct node_status node_status(const struct world *w, uint8_t node) {
    const struct sim *s = (const struct sim *)w;
    if (node >= s->nodes) return (struct node_status){.leader = NODE_NONE};
    const struct sim_node *n = &s->node[node];
    return (struct node_status){.up = n->up,
                                .paused = n->paused,
                                .stopping = n->up && n->stopping,
                                .recovering = n->probe.recovering,
                                .role = n->probe.role,
                                .leader = n->probe.leader,
                                .term = n->probe.term,
                                .commit_index = n->probe.commit_index,
                                .applied_index = n->probe.applied_index,
                                .last_index = n->probe.last_index,
                                .snapshot_bytes = n->up ? replica_snapshot_received(n->replica) : 0,
                                .state_hash = n->up ? replica_state_hash(n->replica) : 0};
}

static void read_counters(const struct world *w, struct world_counters *out) {
    const struct sim *s = (const struct sim *)w;
    struct timespec used;
    *out = s->counters;
    for (uint32_t i = 0; i < s->nodes; i++) {
        out->syncs += s->node[i].disk.counters.syncs;
        out->fast_commits += s->node[i].probe.fast_commits;
        out->slow_commits += s->node[i].probe.slow_commits;
        for (uint32_t peer = 0; peer < s->endpoints; peer++) {
            uint64_t busy_ns =
                MAX(s->links[i * s->endpoints + peer].busy_ns, s->links[peer * s->endpoints + i].busy_ns);
            out->node[i].link_ns = MAX(out->node[i].link_ns, busy_ns);
        }
    }
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    out->cpu_ns = (uint64_t)used.tv_sec * NS_PER_S + (uint64_t)used.tv_nsec;
}

static const char *first_violation(const struct world *w, const char **invariant) {
    return oracle_violation(((const struct sim *)w)->oracle, invariant);
}

static void free_nodes(struct sim *s) {
    for (uint32_t i = 0; i < NODES_MAX; i++) node_free(&s->node[i]);
    s->nodes = 0;
}

static void sim_free(struct world *w) {
    struct sim *s = (struct sim *)w;
    notes_free(&w->caveats.notes);
    free_nodes(s);
    sim_network_free(s);
    clients_free(s);
    oracle_free(s->oracle);
    map64_free(&s->reads.arrival_of);
    heap_free(&s->heap);
    lies_forget(s);
    free(s->statements);
    free(s->paths.waits);
    free(w->activity.disks.list);
    free(s->wakes);
    free(s->waiters.list);
    free(s->requests);
    free(s->free_wakes);
    capture_free(s->capture);
    free(s);
}

static const struct world_ops sim_ops = {
    .free = sim_free,
    .now_ns = now_ns,
    .wake_at = wake_at,
    .run_until = run_until,
    .submit = clients_submit,
    .fault_begin = sim_fault_begin,
    .fault_end = sim_fault_end,
    .disk_held_ns = sim_disk_held_ns,
    .leader = current_leader,
    .transfer = transfer_leadership,
    .node_status = node_status,
    .counters = read_counters,
    .violation = first_violation,
    .add_final_samples = finish_run,
    .wake_at_moment = wake_at_moment,
    .reseed = reseed_world,
    .limits_reached = sim_limits_reached,
};

/* Replaces the settings that are zero by their defaults. */
static void fill_defaults(struct world_config *c) {
    if (c->clients == 0) c->clients = 1;
    if (c->op_timeout_ns == 0) c->op_timeout_ns = 5 * NS_PER_S;
    if (c->try_timeout_ns == 0) c->try_timeout_ns = NS_PER_S;
    if (c->election_timeout_ns == 0) c->election_timeout_ns = 300 * NS_PER_MS;
    if (c->heartbeat_ns == 0) c->heartbeat_ns = 50 * NS_PER_MS;
    if (c->sync_max_ns == 0 && !c->sync_given) {
        c->sync_min_ns = 200 * NS_PER_US;
        c->sync_max_ns = 2 * NS_PER_MS;
    }
    if (c->sync_min_ns > c->sync_max_ns) c->sync_min_ns = c->sync_max_ns;
    if (c->latency_ns == 0 && c->regions.count == 0) {
        c->latency_ns = 500 * NS_PER_US;
        c->jitter_ns = 200 * NS_PER_US;
    }
}

static int choose_target(struct sim *s, const struct world_config *c, struct error *e) {
    const struct protocol *p;
    const struct mutant *m;
    uint8_t settings[PROTOCOL_SETTINGS_MAX];
    if (target_find(c->target, c->mutant, &p, &m, e) || variant_parse(p, m, c->target, settings, e)) return -1;
    if (c->nodes < 1 || c->nodes > MEMBERS_MAX)
        return error_set(e, "a cluster can have 1 to %d nodes, not %u", MEMBERS_MAX, c->nodes);
    if (c->spares >= c->nodes) return error_set(e, "a cluster needs at least one node besides its spares");
    if (c->spares > c->twins && !p->members)
        return error_set(e, "the membership of %s is fixed; to change the membership, use raft or multipaxos", p->name);
    if (s->protocol != p || s->mutant != m || memcmp(s->settings, settings, sizeof settings) != 0 ||
        node_log_entries(c) != node_log_entries(&s->config) ||
        node_has_longer_log(p, c) != node_has_longer_log(p, &s->config)) {
        free_nodes(s);
        s->protocol = p;
        s->mutant = m;
        memcpy(s->settings, settings, sizeof settings);
        s->variant = variant_properties(p, settings);
        protocol_moments(p, s->moments);
    }
    /* The size changes in most runs of a hunt, so the nodes keep their memory. */
    if (s->nodes != c->nodes || s->config.twins != c->twins) {
        s->nodes = c->nodes;
        s->config = *c;
        for (uint8_t i = 0; i < s->nodes; i++) node_init(s, i);
    }
    return 0;
}

static const struct members *members_of_node(void *sim, uint8_t node) {
    return node_members(&((const struct sim *)sim)->node[node]);
}

int sim_reset(struct world *w, const struct world_config *c, struct error *e) {
    struct sim *s = (struct sim *)w;
    if (choose_target(s, c, e) != 0) return -1;
    s->config = *c;
    fill_defaults(&s->config);
    s->endpoints = regions_endpoints(&s->config.regions, s->nodes);
    s->now_ns = s->sequence = 0;
    free(w->activity.disks.list);
    world_begin(w, c);
    s->world.activity.trace_hash = hash_u64(c->seed);
    s->counters = (struct world_counters){};
    s->paths = (struct critical_paths){.waits = s->paths.waits};
    heap_clear(&s->heap);
    s->booting = false;
    s->limits_reached = 0;
    s->timeouts_until_ns = c->stable ? 0 : UINT64_MAX;
    s->waiters.count = s->requests_count = s->requests_made = 0;
    s->world.membership = s->protocol->members ? &sim_membership : nullptr;
    memset(s->draw_counters, 0, sizeof s->draw_counters);
    memset(s->moment_counts, 0, sizeof s->moment_counts);
    capture_free(s->capture);
    s->capture = c->output.pcap ? world_capture_new(c, e) : nullptr;
    if (c->output.pcap && !s->capture) return -1;
    if (s->capture) capture_begin(s->capture, 0);
    s->world.partial_order = !s->protocol->orders_all;
    s->world.capabilities = capabilities_offered(target_of(c->target), BACKEND_SIMULATOR);
    prng_seed(&s->network_prng, c->seed, STREAM_NETWORK);
    prng_seed(&s->clients_prng, c->seed, STREAM_CLIENTS);
    prng_seed(&s->boot_prng, c->seed, STREAM_BOOT);
    s->free_wakes_count = 0;
    for (uint32_t i = s->wakes_capacity; i-- > 0;) s->free_wakes[s->free_wakes_count++] = i;
    lies_forget(s);
    free(s->statements);
    s->statements = nullptr;
    sim_faults_reset(s);
    network_reset(s);
    oracle_reset(s->oracle, s->protocol, s->nodes - c->twins, sim_founders(s));
    oracle_reset_reads(s);
    s->reads.members = members_of_node;
    clients_reset(s);
    for (uint8_t i = 0; i < s->nodes; i++) node_reset(s, i);
    return 0;
}

struct world *sim_new(const struct world_config *c, struct world_caller caller, struct error *e) {
    struct sim *s = xcalloc(1, sizeof *s);
    s->world = (struct world){.ops = &sim_ops, .caller = caller};
    s->oracle = oracle_new();
    if (sim_reset(&s->world, c, e) != 0) {
        sim_free(&s->world);
        return nullptr;
    }
    return &s->world;
}
