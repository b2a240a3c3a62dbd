/* Implements struct world_ops for a cluster, by calling the host, the driver or the supervisor. */
#include "harness/worlds/cluster/internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/resources.h"
#include "base/secrets.h"

#define TIMER_ID_BITS 32

static struct cluster *cluster_of(const struct world *w) {
    return (struct cluster *)(uintptr_t)w;
}

static uint64_t now_ns(const struct world *w) {
    const struct cluster *c = cluster_of(w);
    return c->start_ns ? host_now_ns(c) - c->start_ns : 0;
}

void cluster_set_timer(struct cluster *c, uint64_t host_ns, enum cluster_timer kind, uint32_t id) {
    c->host->ops->set_timer(c->host, host_ns, (uint64_t)kind << TIMER_ID_BITS | id);
}

/* Sets a timer for the caller. Its tag is too large for a timer of the host, so it is kept in c->wakes. */
static void wake_at(struct world *w, uint64_t time_ns, uint64_t tag) {
    struct cluster *c = cluster_of(w);
    uint64_t now = now_ns(w);
    if (time_ns < now) time_ns = now;
    heap_push(&c->wakes, (struct heap_item){time_ns, ++c->sequence, tag});
    cluster_set_timer(c, c->start_ns + time_ns, TIMER_WAKE, 0);
}

static void ask_all_disks(struct cluster *c, struct disk_request request) {
    for (uint8_t node = 0; node < c->config.nodes; node++) host_disk(c->host, node, request, nullptr);
}

static void write_back(struct cluster *c) {
    ask_all_disks(c, (struct disk_request){DISK_WRITE_BACK});
    cluster_set_timer(c, host_now_ns(c) + c->config.writeback_ns / WRITEBACK_TICKS + 1, TIMER_WRITEBACK, 0);
}

static void configure_disks(struct cluster *c) {
    if (!c->host->has_disks && c->host->real_time && c->config.sync_given) world_note(&c->world, NOTE_REAL_SYNCS);
    if (!c->host->has_disks) return;
    struct filesystem_settings s = {
        .type = c->config.filesystem, .folder_sync = c->config.folder_sync, .simulated = !c->host->real_time};
    if (c->host->real_time && c->config.sync_given) {
        s.sync_min_ns = c->config.sync_min_ns;
        s.sync_max_ns = c->config.sync_max_ns;
    }
    ask_all_disks(c, (struct disk_request){DISK_CONFIGURE, .settings = s});
    if (c->config.writeback_ns) write_back(c);
}

static void on_timer(void *ctx, uint64_t tag) {
    struct cluster *c = ctx;
    uint32_t id = (uint32_t)tag;
    switch ((enum cluster_timer)(tag >> TIMER_ID_BITS)) {
    case TIMER_WAKE: c->world.caller.on_wake(c->world.caller.ctx, heap_pop(&c->wakes).payload); break;
    case TIMER_CLIENT: c->driver->on_timer(c, id, false); break;
    case TIMER_CLIENT_SEND: c->driver->on_timer(c, id, true); break;
    case TIMER_START: node_on_start_timer(c, (uint8_t)id); break;
    case TIMER_WRITEBACK: write_back(c); break;
    case TIMER_LOGS: inside_poll(c); break;
    case TIMER_LOG_TIMES: log_times_on_timer(c); break;
    case TIMER_ROUTES: addresses_poll_routes(c); break;
    case TIMER_TESTS: c->driver->on_tests_timer(c); break;
    case TIMER_PROBE: probes_on_timer(c, (uint8_t)id); break;
    case TIMER_POD_STOP: pod_continue_stop(c, (uint8_t)id); break;
    case TIMER_OLD_POD: overlap_on_timer(c, (uint8_t)id); break;
    case TIMER_NAMES: addresses_update_names(c); break;
    case TIMER_KILL: node_end_grace(c, (uint8_t)id, ALL_PROGRAMS, host_now_ns(c)); break;
    }
    addresses_update_routes(c);
}

static void on_calls(void *ctx) {
    struct cluster *c = ctx;
    addresses_update_routes(c);
    if (c->driver->on_calls) c->driver->on_calls(c);
}

static void on_step(void *ctx, uint8_t node) {
    struct cluster *c = ctx;
    log_times_read_node(c, node_of_pod(c, node), world_now_ns(&c->world));
    inside_poll(c);
    if (c->driver->on_step) c->driver->on_step(c, node);
}

static void on_output(void *ctx) {
    log_times_read(ctx);
}

/* What a node prints between a power cut and its death is about a disk without power, and no failure. */
static void add_output(void *ctx, uint8_t node, const struct host_log *log, struct bytes text, uint64_t time_ns,
                       bool powerless) {
    struct cluster *c = ctx;
    log_times_read(c);
    if (powerless) inside_read(c);
    int error = log_mask_write(log->mask, log->fd, text);
    if (error) machine_check(&c->machine, c->config.output.folder, error);
    if (powerless) inside_skip(c, 1u << node);
    log_times_read_node(c, node, c->start_ns && time_ns > c->start_ns ? time_ns - c->start_ns : 0);
}

static void on_program_exit(void *ctx, uint8_t slot, uint8_t program, int status) {
    struct cluster *c = ctx;
    log_mask_end_line(c->host->node[slot].log[program].mask); /* its last words may be cut */
    node_on_exit(c, pod_in_slot(c->world.slots, slot), program, status);
}

static void on_program_crash(void *ctx, uint8_t slot, uint8_t program, const struct process_crash *crash) {
    struct cluster *c = ctx;
    node_on_crash(c, pod_in_slot(c->world.slots, slot), program, crash);
}

static void begin_recovery(struct cluster *c) {
    c->is_recovering = true;
    addresses_update_names(c);
    restarts_on_recovery(c);
    if (c->driver->on_recovery) c->driver->on_recovery(c);
}

static enum world_end run_until(struct world *w, uint64_t time_ns) {
    struct cluster *c = cluster_of(w);
    if (w->caveats.halted && world_is_interrupted(w)) return WORLD_STOPPED; /* the nodes may never have been ready */
    w->stopping = false;
    if (w->roster.recovered_by_ns && !c->is_recovering) begin_recovery(c);
    addresses_update_routes(c);
    c->host->ops->run(c->host, c->start_ns + time_ns, &w->stopping);
    inside_read(c);
    metrics_read(c);
    if (c->driver->after_slice) c->driver->after_slice(c);
    if (c->violation[0] && c->config.invariants) return WORLD_VIOLATION;
    return w->stopping ? WORLD_STOPPED : WORLD_TIME;
}

static uint8_t submit_operation(struct world *w, uint32_t client, const struct world_op *op) {
    return cluster_of(w)->driver->submit(cluster_of(w), client, op);
}

static uint32_t fault_begin(struct world *w, const struct fault_spec *spec, struct error *e) {
    struct cluster *c = cluster_of(w);
    if (c->host->ops->refuse && c->host->ops->refuse(c->host, spec, e)) return 0;
    if (addresses_check_fault(c, spec, e)) return 0;
    inside_read_before_fault(c);
    struct fault_spec widened = overlap_widen_fault(c, spec);
    uint32_t fault = faults_begin(&c->faults, &widened, e);
    twins_update_routes(c);
    if (spec->kind == FAULT_POWER) inside_skip(c, spec->nodes);
    if (!fault || spec->kind != FAULT_UPKEEP || c->driver->start_upkeep(c, spec, e) == 0) return fault;
    faults_end(&c->faults, fault);
    return 0;
}

static struct fault_evidence fault_end(struct world *w, uint32_t fault) {
    struct fault_evidence evidence = faults_end(&cluster_of(w)->faults, fault);
    twins_update_routes(cluster_of(w));
    restarts_on_fault_end(cluster_of(w));
    return evidence;
}

static uint64_t disk_held_ns(struct world *w, uint8_t node) {
    const struct cluster *c = cluster_of(w);
    if (!c->host->ops->count_disk) return UINT64_MAX;
    struct disk_counters d = c->host->ops->count_disk(c->host, node);
    uint64_t now = host_now_ns(c);
    return d.syncs_stalled != c->node[node].stalls_when_down && d.held_until_ns > now ? d.held_until_ns - now : 0;
}

static uint8_t current_leader(const struct world *w) {
    return cluster_of(w)->driver->leader(cluster_of(w));
}

static bool transfer_leadership(struct world *w, uint8_t to) {
    struct cluster *c = cluster_of(w);
    uint8_t from = current_leader(w);
    return c->driver->transfer && from != NODE_NONE && to < c->config.nodes && c->driver->transfer(c, from, to);
}

static struct node_status node_status(const struct world *w, uint8_t node) {
    const struct cluster *c = cluster_of(w);
    if (node >= c->config.nodes) return (struct node_status){.leader = NODE_NONE};
    struct node_status status = c->driver->report(c, node).status;
    status.up = status.up && c->node[node].runs && c->node[node].runs == c->node[node].programs;
    status.completed = c->node[node].completed;
    status.up = (status.up && !node_is_draining(c, node)) || status.completed;
    EACH_PLACE(i, c->node[node].runs) status.stopping |= c->node[node].program[i].kill_due_ns != 0;
    status.stopped_programs = c->node[node].programs & ~c->node[node].runs;
    EACH_PLACE(i, c->node[node].programs)
        status.started_ns = MAX(status.started_ns, run_time_ns(c, c->node[node].program[i].started_ns));
    status.backs_off = pod_backs_off(c, node);
    status.seen.has_answered &= !c->node[node].completed;
    status.paused = faults_on_node(&c->faults, node).paused;
    const struct service *part = service_of_node(&c->parts, node);
    status.kind = part ? part->name : nullptr;
    status.opaque = !c->target->transparent;
    return status;
}

static struct error poll_error(const struct world *w, uint8_t node) {
    const struct cluster *c = cluster_of(w);
    return c->node[node].runs ? c->driver->report(c, node).error : (struct error){""};
}

static bool finish_clients(struct world *w) {
    return cluster_of(w)->driver->finish_clients(cluster_of(w));
}

static uint32_t callees_of(const struct world *w, uint8_t node) {
    const struct host *h = cluster_of(w)->host;
    return h->ops->callees ? h->ops->callees(h, node) : 0;
}

static void read_counters(const struct world *w, struct world_counters *out) {
    const struct cluster *c = cluster_of(w);
    c->host->ops->counters(c->host, out);
    if (c->target->routed || c->target->transparent) { /* a packet can hold several messages */
        out->messages = c->world.activity.messages.peers;
        out->message_bytes = c->world.activity.messages.peer_bytes;
    }
    out->fast_commits = c->fast_commits;
    out->slow_commits = c->slow_commits;
}

void cluster_violate(struct cluster *c, const char *invariant, const char *format, ...) {
    if (c->invariant) return;
    c->invariant = invariant;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(c->violation, sizeof c->violation, format, arguments);
    va_end(arguments);
}

static const char *first_violation(const struct world *w, const char **invariant) {
    if (invariant && cluster_of(w)->invariant) *invariant = cluster_of(w)->invariant;
    return cluster_of(w)->violation[0] ? cluster_of(w)->violation : nullptr;
}

static void add_final_samples(struct world *w) {
    struct cluster *c = cluster_of(w);
    for (uint8_t node = 0; c->config.early_faults && node < founders_count(c); node++)
        if (!c->node[node].has_served && !c->driver->report(c, node).has_served && !c->node[node].id.incarnation)
            w->activity.never_ready |= 1u << node;
    ask_all_disks(c, (struct disk_request){DISK_INSPECT});
    c->host->files->flush(c->host, nullptr);
    inside_finish(c);
    metrics_finish(c);
    log_times_close(c);
    c->host->ops->check_machine(c->host);
    if (c->host->ops->add_final_samples) c->host->ops->add_final_samples(c->host);
    if (c->driver->add_final_samples) c->driver->add_final_samples(c);
}

static void read_digest(struct world *w, uint8_t node, struct node_digest *out) {
    cluster_of(w)->driver->digest(cluster_of(w), node, out);
}

static void announce_fault(struct world *w, uint64_t time_ns) {
    cluster_of(w)->driver->announce_fault(cluster_of(w), time_ns);
}

static int start_probe(struct world *w, const char *probe, uint64_t timeout_ns, struct error *e) {
    struct cluster *c = cluster_of(w);
    return c->driver->start_probe ? c->driver->start_probe(c, probe, timeout_ns, e) : error_set(e, PROBES_NEED_SERVERS);
}

static enum op_status take_probe(struct world *w, uint32_t number, struct error *reason) {
    return cluster_of(w)->driver->take_probe(cluster_of(w), number, reason);
}

static bool finish_tests(struct world *w, bool settled) {
    return cluster_of(w)->driver->finish_tests(cluster_of(w), settled);
}

static void reseed(struct world *w, uint64_t seed) {
    struct host *h = cluster_of(w)->host;
    cluster_of(w)->seed = seed;
    if (h->ops->reseed) h->ops->reseed(h, seed);
}

static void free_world(struct world *w) {
    struct cluster *c = cluster_of(w);
    log_times_close(c);
    metrics_close(c);
    if (c->driver_state) c->driver->close(c);
    if (c->host) c->host->ops->free(c->host);
    inside_close(c);
    free(c->step_waiters.list);
    notes_free(&w->caveats.notes);
    free(c->world.activity.disks.list);
    json_decref(w->caveats.later_targets);
    json_decref(w->activity.cpu);
    free(c->clients);
    heap_free(&c->wakes);
    umask(c->users_umask);
    free(c);
}

static const struct world_ops cluster_ops = {
    .free = free_world,
    .now_ns = now_ns,
    .wake_at = wake_at,
    .run_until = run_until,
    .submit = submit_operation,
    .fault_begin = fault_begin,
    .fault_end = fault_end,
    .disk_held_ns = disk_held_ns,
    .leader = current_leader,
    .transfer = transfer_leadership,
    .node_status = node_status,
    .poll_error = poll_error,
    .finish_clients = finish_clients,
    .callees = callees_of,
    .counters = read_counters,
    .violation = first_violation,
    .add_final_samples = add_final_samples,
    .wake_at_moment = inside_wake_at_moment,
    .digest = read_digest,
    .reseed = reseed,
    .finish_tests = finish_tests,
    .announce_fault = announce_fault,
    .start_probe = start_probe,
    .take_probe = take_probe,
};

int cluster_open_host(struct cluster *c, host_maker *make_host, struct error *e) {
    struct host_user user = {&c->config,
                             c->target,
                             &c->world,
                             &c->faults,
                             &c->machine,
                             c,
                             on_timer,
                             on_program_exit,
                             on_calls,
                             on_step,
                             on_output,
                             add_output,
                             .on_crash = on_program_crash,
                             .on_io_step = io_steps_on_step,
                             .slots = c->world.slots};
    c->host = make_host(&user, e);
    if (c->world.caller.observers.stops) c->world.caller.observers.stops->host = c->host;
    return c->host ? c->host->files->check_installed(c->host, e) : -1;
}

static int start_cluster(struct cluster *c, struct error *e) {
    struct host *h = c->host;
    c->world.real_time = h->real_time;
    c->world.capabilities = capabilities_offered(c->target, h->backend) & ~h->lacks;
    if (!h->dynamic_names) c->world.capabilities &= ~FAULT_DYNAMIC_NAMES;
    configure_disks(c);
    addresses_poll_routes(c);
    if (log_times_open(c, e) || inside_open(c, e) || c->driver->open(c, e) || supervisor_start_all(c, e)) {
        h->ops->check_machine(h);
        return -1;
    }
    c->has_started = true;
    addresses_update_routes(c);
    if (c->config.tests.enabled && c->driver->begin_tests(c, e)) return -1;
    if (h->ops->begin) h->ops->begin(h);
    inside_read(c);
    log_times_read(c);
    c->start_ns = host_now_ns(c);
    metrics_begin(c);
    return 0;
}

struct world *cluster_new_with(const struct world_config *config, struct world_caller caller, host_maker *make_host,
                               const struct target *target, const struct driver *driver, struct error *e) {
    struct cluster *c = xcalloc(1, sizeof *c);
    c->world = (struct world){.ops = &cluster_ops, .caller = caller};
    /* If the cluster does not start, the run cannot decide this later. */
    c->world.discards_disks = secrets_exist() && !config->output.keeps_disks;
    world_begin(&c->world, config);
    c->world.partial_order = target->partial_order;
    c->world.several_leaders = target->several_leaders;
    c->config = *config;
    c->world.caller.observers.note = nullptr; /* these two count time from the end of the start */
    c->world.caller.observers.on_late_packet.call = nullptr;
    c->seed = config->seed;
    c->target = target;
    c->driver = driver;
    overlap_add_slots(c);
    /* Nodes see the modes of the files that harrow makes for them. The run's folder already has the user's mode. */
    c->users_umask = umask(NODE_UMASK);
    faults_reset(&c->faults, &cluster_fault_ops, c);
    c->faults.vacant = &c->world.activity.vacant;
    c->faults.twins = &c->world.activity.twins;
    c->faults.nodes = c->config.nodes;
    c->faults.endpoints = regions_endpoints(&config->regions, c->config.nodes);
    machine_begin(&c->machine, &c->world);
    int failed = driver->open_host ? driver->open_host(c, make_host, e) : cluster_open_host(c, make_host, e);
    if (!failed && start_cluster(c, e) == 0) {
        c->world.caller = caller;
        return &c->world;
    }
    if (c->world.caveats.machine_fault) error_set(e, "cannot start the cluster: %s", c->world.caveats.machine_fault);
    free_world(&c->world);
    return nullptr;
}

struct world *cluster_new(const struct world_config *config, struct world_caller caller, host_maker *make_host,
                          struct error *e) {
    static const struct driver *const drivers[] = {[DRIVER_BUNDLED] = &bundled_driver,
                                                   [DRIVER_TARGET_FILE] = &target_file_driver,
                                                   [DRIVER_NODE_PROGRAM] = &node_program_driver};
    const struct target *t = target_get(config->target, e);
    return t ? cluster_new_with(config, caller, make_host, t, drivers[t->driver], e) : nullptr;
}
