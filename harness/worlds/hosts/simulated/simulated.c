/* The host in simulated time. The processes are real; the kernel around them is simulated, and owns the clock. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/secrets.h"
#include "harness/worlds/hosts/platform.h"
#include "harness/worlds/hosts/simulated/simulated_internal.h"
#include "nemesis/capture.h"

#define START_SPREAD_NS (50 * NS_PER_MS)
#define STATUS_POLL_NS (200 * NS_PER_MS)

static uint64_t now_ns(const struct host *h) {
    return kernel_now(simulated_of(h)->kernel);
}

static void set_timer(struct host *h, uint64_t time_ns, uint64_t tag) {
    kernel_set_timer(simulated_of(h)->kernel, time_ns, tag);
}

/* The CPU time from enter_kernel to leave_kernel counts for the simulated kernel. */
static void enter_kernel(struct simulated *s) {
    s->kernel_entered_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
}

static void leave_kernel(struct simulated *s) {
    s->kernel_used_ns += clock_ns(CLOCK_PROCESS_CPUTIME_ID) - s->kernel_entered_ns;
}

static void on_time(void *ctx, uint64_t tag) {
    struct simulated *s = ctx;
    if (tag < HOST_TAG_END) {
        leave_kernel(s);
        s->host.user.on_timer(s->host.user.ctx, tag);
        enter_kernel(s);
    }
    if (tag >= TAG_EXPIRE_READS)
        expire_reads(s, (uint8_t)(tag - TAG_EXPIRE_READS));
    else if (tag >= TAG_SLOW_TOGGLE)
        toggle_duty_cycle(s, (uint8_t)((tag - TAG_SLOW_TOGGLE) % NODES_MAX),
                          (uint32_t)(tag - TAG_SLOW_TOGGLE) / NODES_MAX);
}

/* Runs the clients while all programs are blocked. Returns whether any of them ran. */
static bool on_idle(void *ctx) {
    struct simulated *s = ctx;
    leave_kernel(s);
    bool ran = stacks_run(s->stacks, kernel_now(s->kernel));
    if (ran) s->host.user.on_calls(s->host.user.ctx);
    ran |= channels_run(s);
    enter_kernel(s);
    return ran;
}

static void flush_logs(const struct simulated *s) {
    for (uint8_t node = 0; node < s->nodes; node++) host_flush_logs(&s->host, node);
}

static void on_step(void *ctx, uint8_t host) {
    const struct host_user *user = &((struct simulated *)ctx)->host.user;
    flush_logs(ctx);
    if (user->on_step && host < user->config->nodes) user->on_step(user->ctx, host);
    channels_schedule(ctx);
}

/* Marks the windows of the delay, as the local world does when it is late, so that checks of time allow for them. */
static void on_delay(void *ctx, uint8_t host, uint64_t from_ns) {
    struct simulated *s = ctx;
    uint64_t now_ns = world_now_ns(s->world), lasted_ns = kernel_now(s->kernel) - from_ns;
    uint64_t window = (lasted_ns < now_ns ? now_ns - lasted_ns : 0) / LATE_WINDOW_NS;
    if (window < s->next_late_window) window = s->next_late_window;
    for (; s->begun && window <= now_ns / LATE_WINDOW_NS; s->next_late_window = ++window)
        world_sample_json(s->world, window * LATE_WINDOW_NS, SAMPLE_LATE, NODE_NONE,
                          json_pack("{s:I}", "late_ns", (json_int_t)lasted_ns));
}

static bool on_io_step(void *ctx, uint8_t node, struct io_step step) {
    const struct host_user *user = &((struct simulated *)ctx)->host.user;
    return user->on_io_step(user->ctx, node, step);
}

static int watch_io_steps(struct host *h, uint32_t steps, struct error *e) {
    kernel_watch_io_steps(simulated_of(h)->kernel, steps);
    return 0;
}

static void on_thread_stop(void *ctx) {
    const struct host_user *user = &((struct simulated *)ctx)->host.user;
    flush_logs(ctx);
    user->on_output(user->ctx);
}

struct stopped_thread *simulated_threads(const struct host *h, uint8_t node, size_t *count) {
    return kernel_threads(simulated_of(h)->kernel, node, count);
}

static void record_program(void *ctx, pid_t pid) {
    programs_add(&((struct simulated *)ctx)->host.programs, pid);
}

static void on_open(void *ctx, uint8_t node, uint8_t container, int fd) {
    struct simulated *s = ctx;
    if (node < s->nodes) host_note_open_file(&s->host, node, container, fd);
    if (s->host.reads_below) programs_add_file(&s->written, fd, s->host.reads_below);
}

static void on_read(void *ctx, int fd) {
    struct simulated *s = ctx;
    if (s->host.libraries) platform_add_opened(s->host.libraries, fd);
    if (s->host.reads_below) programs_add_file(&s->host.programs, fd, s->host.reads_below);
}

static void on_missing(void *ctx, const char *path) {
    struct simulated *s = ctx;
    if (s->host.missing && !strchr(path, '\n')) buffer_printf(s->host.missing, "%s\n", path);
}

static void on_process_exit(void *ctx, uint8_t node, uint8_t program, int status) {
    const struct host_user *user = &((struct simulated *)ctx)->host.user;
    flush_logs(ctx);
    user->on_exit(user->ctx, node, program, status);
}

static void on_crash(void *ctx, uint8_t node, uint8_t program, const struct process_crash *crash) {
    const struct host_user *user = &((struct simulated *)ctx)->host.user;
    if (user->on_crash) user->on_crash(user->ctx, node, program, crash);
}

/* Writes a line to the trace, prefixed with the time as in the protocol simulator. That time is 0 when all nodes are
 * ready, so the lines before then are marked. */
static void on_trace_line(void *ctx, const char *text) {
    const struct simulated *s = ctx;
    const struct world *w = s->world;
    char *line = s->begun ? xformat("%12.6f  %s", (double)world_now_ns(w) / 1e9, text)
                          : xformat("start %.6f  %s", (double)kernel_now(s->kernel) / 1e9, text);
    secrets_hide(line, strlen(line));
    world_trace(w, line);
    free(line);
}

static void begin_run(struct host *h) {
    simulated_of(h)->begun = true;
    host_sync_volumes(h);
    if (simulated_of(h)->capture) capture_begin(simulated_of(h)->capture, now_ns(h));
}

static void run_until(struct host *h, uint64_t until_ns, const bool *stop) {
    struct simulated *s = simulated_of(h);
    struct world *w = s->world;
    kernel_trace(s->kernel, world_is_traced(w) ? on_trace_line : nullptr, s);
    channels_schedule(s);
    enter_kernel(s);
    kernel_run(s->kernel, until_ns, stop);
    leave_kernel(s);
    flush_logs(s);
    w->activity.events = kernel_events_count(s->kernel);
    kernel_turns(s->kernel, w->activity.turns, NODES_MAX);
    EACH_PLACE(slot, extra_slots(w->slots)) w->activity.turns[w->slots->node[slot]] += w->activity.turns[slot];
    w->activity.trace_hash = kernel_hash(s->kernel);
    w->caveats.halted |= kernel_has_halted(s->kernel);
}

/* The names of programs, and the texts that quote them, may hold any bytes. */
static json_t *printable_json(const char *text) {
    char *copy = xstrdup(text);
    make_printable(copy);
    json_t *string = json_string(copy);
    free(copy);
    return string;
}

static double seconds_since(uint64_t start_ns, uint64_t time_ns) {
    return time_ns > start_ns ? ns_to_seconds(time_ns - start_ns) : 0;
}

static json_t *failed_calls_json(const struct simulated *s, const struct kernel_finding *f, uint64_t start_ns) {
    json_t *all = json_array();
    for (size_t i = 0; i < f->failed_count; i++) {
        const struct kernel_failed_calls *c = &f->failed[i];
        json_array_append_new(all, json_pack("{s:i, s:i, s:f, s:f, s:b}", "node", c->host < s->nodes ? c->host + 1 : 0,
                                             "errno", c->error, "from", seconds_since(start_ns, c->first_ns), "to",
                                             seconds_since(start_ns, c->last_ns), "fatal", c->ended_process));
    }
    return all;
}

static void add_findings(struct host *h) {
    struct simulated *s = simulated_of(h);
    uint64_t start_ns = kernel_now(s->kernel) - world_now_ns(s->world);
    size_t count;
    for (const struct kernel_finding *f = kernel_findings(s->kernel, &count); count--; f++) {
        bool on_node = f->host < s->nodes;
        json_t *facts = json_pack("{s:s, s:o, s:o, s:o, s:f, s:I}", "kind", history_finding_names[f->kind], "program",
                                  printable_json(f->program), "what", printable_json(f->what), "node",
                                  on_node ? json_string(node_name(f->host).text) : json_string("a client"), "time",
                                  seconds_since(start_ns, f->time_ns), "count", (json_int_t)f->count);
        if (f->time_ns < start_ns) json_object_set_new(facts, "starting", json_true());
        if (f->failed_count) json_object_set_new(facts, "failed", failed_calls_json(s, f, start_ns));
        if (f->kind == FINDING_DELAYED) {
            json_object_set_new(facts, "delay", json_real((double)f->delay_ns / 1e9));
            json_object_set_new(facts, "longest_hold", json_real((double)f->longest_hold_ns / 1e9));
        }
        world_sample_json(s->world, world_now_ns(s->world), SAMPLE_FINDING, on_node ? f->host : NODE_NONE, facts);
    }
}

static void add_cpu_seconds(json_t *all, char *name, uint64_t used_ns) {
    make_printable(name);
    json_object_set_new(all, name, json_real(json_number_at(all, name) + ns_to_seconds(used_ns)));
    free(name);
}

static const char *group_of_host(const struct simulated *s, uint8_t host) {
    if (s->host.user.target->services.count) return host < s->nodes ? node_service_name(host) : "tests";
    return host < s->nodes ? "nodes" : "clients";
}

static void add_cpu_uses(struct simulated *s) {
    json_t *all = s->world->activity.cpu = json_object();
    size_t count;
    for (const struct kernel_cpu_use *u = kernel_cpu_uses(s->kernel, &count); count--; u++)
        add_cpu_seconds(all, xformat("%s in %s", u->program, group_of_host(s, u->host)), u->used_ns);
    add_cpu_seconds(all, xstrdup(CPU_KERNEL), s->kernel_used_ns);
    add_cpu_seconds(all, xstrdup(CPU_HARROW), clock_ns(CLOCK_PROCESS_CPUTIME_ID) - s->own_cpu_ns - s->kernel_used_ns);
}

static void add_final_samples(struct host *h) {
    add_findings(h);
    if (h->user.on_timer) add_cpu_uses(simulated_of(h)); /* not for `prepare` */
}

static bool listens(const struct host *h, uint8_t node) {
    return kernel_listens(simulated_of(h)->kernel, node);
}

static uint32_t callees_of(const struct host *h, uint8_t node) {
    return simulated_of(h)->node[node].callees;
}

static void send_signal(struct host *h, uint8_t node, uint8_t program, int signal) {
    kernel_signal(simulated_of(h)->kernel, node, program, signal);
}

static int set_power(struct host *h, uint8_t node, bool on, struct error *e) {
    kernel_set_power(simulated_of(h)->kernel, node, on);
    return 0;
}

static int share_address(struct host *h, uint8_t slot, uint8_t original, struct error *e) {
    return kernel_share_address(simulated_of(h)->kernel, slot, original, e);
}

static int move_node(struct host *h, uint8_t node, struct error *e) {
    return kernel_on_move(simulated_of(h)->kernel, node, e);
}

static void kill_nodes(struct host *h, uint32_t nodes, uint32_t programs) {
    EACH_PLACE(node, nodes & first_nodes(NODES_MAX))
        kernel_kill_programs(simulated_of(h)->kernel, (uint8_t)node, programs);
}

static void enter_endpoint(struct host *h, uint8_t endpoint) {
    simulated_of(h)->calling_from = endpoint;
}

static void wake_node(struct host *h, uint8_t node) {
    kernel_wake(simulated_of(h)->kernel, node);
}

static void add_to_trace_hash(struct host *h, uint64_t word) {
    kernel_hash_add(simulated_of(h)->kernel, word);
}

static void reseed(struct host *h, uint64_t seed) {
    prng_seed(&simulated_of(h)->network_prng, seed, 0);
    prng_seed(&simulated_of(h)->sync_prng, seed, 1);
}

static void read_counters(const struct host *h, struct world_counters *out) {
    *out = simulated_of(h)->counters;
    out->cpu_ns = kernel_cpu_ns(simulated_of(h)->kernel);
}

/* Checks both the tmpfs that holds the nodes' disks and the run's folder, which holds their logs. */
static void check_machine(struct host *h) {
    machine_check(h->user.machine, SIMULATED_FOLDER, host_disk_error(h));
    if (h->user.config->output.folder) machine_check(h->user.machine, h->user.config->output.folder, 0);
}

/* A replay keeps its logs in memory. Copies one to the stored run, so that the two can be compared. */
static void save_replay_log(const struct simulated *s, uint8_t node, const char *log) {
    char *path = xformat("%s/%s%s" SIMULATED_REPLAY_SUFFIX, s->config->output.disks_folder, node_name(node).text,
                         strrchr(log, '/'));
    struct buffer text = {};
    file_read(log, SIZE_MAX, &text);
    file_write(path, bytes_of(text.data, text.size));
    buffer_free(&text);
    free(path);
}

static void free_host(struct host *h) {
    struct simulated *s = simulated_of(h);
    stacks_free(s->stacks);
    channels_close(s);
    kernel_free(s->kernel);
    capture_free(s->capture);
    flush_logs(s);
    for (uint8_t i = 0; i < s->nodes && s->config->output.disks_folder; i++)
        for (const struct host_log *log = h->node[i].log; log < h->node[i].log + PROGRAMS_MAX; log++)
            if (log->path && !is_extra_slot(h->user.slots, i)) save_replay_log(s, i, log->path);
    programs_subtract(&s->host.programs, &s->written);
    programs_free(&s->written);
    nodes_close(s);
    conditions_end(s);
    host_free_names(h);
    free(s);
}

static const struct host_ops simulated_ops = {
    .free = free_host,
    .begin = begin_run,
    .now_ns = now_ns,
    .set_timer = set_timer,
    .run = run_until,
    .spawn = simulated_spawn,
    .signal = send_signal,
    .kill = kill_nodes,
    .power = set_power,
    .move = move_node,
    .share_address = share_address,
    .watch_io_steps = watch_io_steps,
    .refuse = simulated_refuse_fault,
    .link = simulated_link_fault,
    .apply = simulated_apply_condition,
    .count = simulated_evidence,
    .count_disk = simulated_count_disk,
    .enter = enter_endpoint,
    .wake = wake_node,
    .hash = add_to_trace_hash,
    .reseed = reseed,
    .counters = read_counters,
    .check_machine = check_machine,
    .listens = listens,
    .callees = callees_of,
    .add_final_samples = add_final_samples,
};

struct host *simulated_host_new(const struct host_user *user, struct error *e) {
    const struct world_config *c = user->config;
    struct simulated *s = xcalloc(1, sizeof *s);
    struct host *h = &s->host;
    host_init(h, &simulated_ops, user);
    programs_init(&s->written);
    h->backend = BACKEND_KERNEL;
    h->poll_ns = STATUS_POLL_NS;
    h->layout.io = &s->io;
    h->reads_below = user->target->folder; /* its scripts and modules are part of the system */
    s->config = c;
    s->world = user->world;
    s->nodes = c->nodes;
    s->endpoints = regions_endpoints(&c->regions, c->nodes);
    s->calling_from = (uint8_t)c->nodes;
    calls_begin(s);
    s->events = (struct kernel_events){.ctx = s,
                                       .on_time = on_time,
                                       .on_idle = on_idle,
                                       .on_step = on_step,
                                       .on_io_step = on_io_step,
                                       .on_delay = on_delay,
                                       .on_exit = on_process_exit,
                                       .on_crash = on_crash,
                                       .on_exec = record_program,
                                       .on_open = on_open,
                                       .on_read = on_read,
                                       .on_missing = on_missing};
    const struct world_observers *observers = &s->world->caller.observers;
    if (observers->stops && observers->stops->prompt_logs) s->events.on_thread_stop = on_thread_stop;
    s->own_cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    prng_seed(&s->network_prng, c->seed, 1);
    prng_seed(&s->sync_prng, c->seed, 2);
    prng_seed(&h->client_prng, c->seed, 3);
    for (uint32_t i = 0; i < c->nodes; i++) h->node[i].start_ns = prng_below(&s->sync_prng, START_SPREAD_NS);
    conditions_begin(s);
    struct kernel_options o = {.seed = c->seed,
                               .hosts = s->endpoints,
                               .names = h->layout.names,
                               .faults = user->faults,
                               .callers = s->endpoints - s->nodes,
                               .processors = c->processors,
                               .compute_limit_ns = user->target->compute_limit_ns,
                               .interrupts = observers->interrupts,
                               .coverage = observers->coverage,
                               .uncovered =
                                   with_extra_slots(user->slots, services_third_party_code(&user->target->services)),
                               .folder = SIMULATED_FOLDER "/devices",
                               .events = &s->events};
    bool failed = channels_open(s, e) || (c->output.pcap && !(o.capture = s->capture = world_capture_new(c, e)));
    if (!failed && nodes_make(s, e) == 0 && (s->kernel = kernel_new(&o, e)) && nodes_show_programs(s, e) == 0) return h;
    free_host(h);
    return nullptr;
}
