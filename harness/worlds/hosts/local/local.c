/* Runs the nodes on this machine in real time: their disks and processes, their network, and the event loop. The loop
 * handles replies, status reports and exits before timers, so that completions come before invocations, as in the
 * simulator.
 *
 * On a machine that allows no namespaces, this host runs only node programs. It then has no network, no switch and no
 * confinements, and a node is a process group. */
#include "harness/worlds/hosts/local/local_internal.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/program.h"

/*| @term local-world [scenarios/real-time]
 *| Addresses and timers in real time, and what remains after a kill.
 *|
 *| Node N has the address 10.77.0.N. The clients share one address, the first that is not reserved for a node. With
 *| [regions](scenarios.md#regions), each region's clients have their own address. Concurrent runs have separate
 *| networks.
 *|
 *| Even if you kill harrow with SIGKILL, no process, network interface or mount remains. The run directory then has
 *| everything that was recorded until about a second before the kill.
 *|
 *| The nodes of a bundled protocol round their timeouts up to whole milliseconds. */

/*| @term recordings
 *| How to record the inputs of a bundled node.
 *|
 *| Run the scenario with `--record`, or start the node with `harrow node --record FILE`. The node then records all
 *| its inputs, and the recording is usable even if the node is killed with SIGKILL. In a scenario, each restart of
 *| the node begins a new file. `harrow replay --node FILE` [replays a recording](worlds.md#repeating-a-run). */

#define STATUS_POLL_NS (50 * NS_PER_MS)

static uint64_t now_ns(const struct host *h) {
    return monotonic_ns();
}

static void set_timer(struct host *h, uint64_t time_ns, uint64_t tag) {
    struct local *l = local_of(h);
    uint64_t now = monotonic_ns();
    heap_push(&l->timers, (struct heap_item){time_ns < now ? now : time_ns, ++l->sequence, tag});
}

static void on_timer_fd(uv_poll_t *poll, int status, int events) {
    struct local *l = poll->data;
    (void)!read(l->timer_fd, &(uint64_t){}, sizeof(uint64_t));
}

/* Handles the pending events. If there are none, waits for an event until due_ns. */
static void run_loop_once(struct local *l, uint64_t due_ns) {
    channel_hub_flush(&l->hub);
    if (due_ns <= monotonic_ns()) {
        uv_run(&l->loop, UV_RUN_NOWAIT);
        return;
    }
    struct itimerspec at = {.it_value = {.tv_sec = (time_t)(due_ns / NS_PER_S), .tv_nsec = (long)(due_ns % NS_PER_S)}};
    timerfd_settime(l->timer_fd, TFD_TIMER_ABSTIME, &at, nullptr);
    uv_run(&l->loop, UV_RUN_ONCE);
}

static void run_until(struct host *h, uint64_t until_ns, const bool *stop) {
    struct local *l = local_of(h);
    for (;;) {
        uint64_t now = monotonic_ns();
        const struct heap_item *next;
        while ((next = heap_top(&l->timers)) && next->time_ns <= now && !*stop) {
            struct heap_item item = heap_pop(&l->timers);
            l->world->activity.events++;
            if (l->start_ns && now - item.time_ns > LATE_NS)
                local_mark_late(h, item.time_ns - l->start_ns, now - l->start_ns, now - item.time_ns, 0);
            h->user.on_timer(h->user.ctx, item.payload);
        }
        local_release_io_steps(l);
        if (l->start_ns) lateness_poll(l, now - l->start_ns);
        if (*stop || now >= until_ns) return;
        run_loop_once(l, next && next->time_ns < until_ns ? next->time_ns : until_ns);
    }
}

/* Moves this thread into the endpoint's network namespace, so that new sockets and threads belong to that endpoint. */
static void enter_endpoint(struct host *h, uint8_t endpoint) {
    struct local *l = local_of(h);
    struct error e;
    if (endpoint == OBSERVER_ENDPOINT)
        endpoint = (uint8_t)(l->network.endpoints - 1);
    else if (endpoint == KUBELET_ENDPOINT)
        endpoint = (uint8_t)local_kubelet(l);
    if (endpoint == l->entered || !h->net_switch) return;
    l->entered = endpoint;
    int failed = network_enter(l->network.endpoint[endpoint], &e);
    assert(!failed && "a namespace that is held can be entered");
}

int local_watch_descriptor(struct local *l, uv_poll_t *poll, int fd, uv_poll_cb on_readable, void *data,
                           struct error *e) {
    int rc = uv_poll_init(&l->loop, poll, fd);
    poll->data = data;
    if (rc == 0) rc = uv_poll_start(poll, UV_READABLE, on_readable);
    return rc == 0 ? 0 : error_set(e, "cannot watch a descriptor in the event loop: %s", uv_strerror(rc));
}

static void on_calls(uv_poll_t *poll, int status, int events) {
    struct local *l = poll->data;
    l->world->activity.events++;
    l->host.user.on_calls(l->host.user.ctx);
}

static int watch_calls(struct host *h, int fd, struct error *e) {
    struct local *l = local_of(h);
    if (fd >= 0) return local_watch_descriptor(l, &l->calls, fd, on_calls, l, e);
    return uv_is_active((uv_handle_t *)&l->calls) ? uv_poll_stop(&l->calls) : 0;
}

static void check_machine(struct host *h) {
    struct local *l = local_of(h);
    int error = l->host.net_switch ? switch_write_error(l->host.net_switch) : 0;
    machine_check(h->user.machine, l->config->output.folder, error ? error : host_disk_error(h));
}

static void set_link_latencies(struct local *l) {
    const struct world_config *c = l->config;
    uint32_t endpoints = regions_endpoints(&c->regions, l->nodes);
    for (uint8_t from = 0; from < endpoints; from++) {
        for (uint8_t to = 0; to < endpoints; to++) {
            if (from == to) continue;
            uint64_t latency_ns =
                regions_latency_ns(&c->regions, l->nodes, from, to, c->network_given ? c->latency_ns : 0);
            uint64_t jitter_ns = c->network_given ? c->jitter_ns : 0;
            switch_link(l->host.net_switch, from, to, latency_ns, jitter_ns, c->bandwidth);
        }
    }
}

void local_begin_at(struct host *h, uint64_t start_ns) {
    struct local *l = local_of(h);
    host_sync_volumes(h);
    if (h->net_switch) set_link_latencies(l);
    starvation_measure(l); /* discards the waits for a processor before time 0 */
    l->start_ns = start_ns ? start_ns : monotonic_ns();
}

static void begin_run(struct host *h) {
    local_begin_at(h, 0);
}

static void close_handle(uv_handle_t *h, void *unused) {
    if (!uv_is_closing(h)) uv_close(h, nullptr);
}

static void free_handle(uv_handle_t *handle) {
    free(handle);
}

static void free_process(struct local_node *n, struct local_program *p) {
    if (p->exit_watch->loop)
        uv_close((uv_handle_t *)p->exit_watch, free_handle);
    else
        free(p->exit_watch);
    process_kill(p->process);
    n->ended_cpu_ns += process_cpu_ns(p->process);
    local_add_syncs(&n->ended_syncs, p);
    process_free(p->process);
    host_flush_logs(&n->local->host, n->id);
    *p = (struct local_program){};
}

static void local_kill(struct host *h, uint32_t nodes, uint32_t programs) {
    struct local *l = local_of(h);
    nodes &= first_nodes(l->nodes);
    EACH_PLACE(node, nodes)
        for (struct local_program *p = nullptr; (p = next_program(&l->node[node], p));)
            if (programs >> (p - l->node[node].program) & 1) process_begin_kill(p->process);
    EACH_PLACE(node, nodes)
        for (struct local_program *p = nullptr; (p = next_program(&l->node[node], p));)
            if (programs >> (p - l->node[node].program) & 1) free_process(&l->node[node], p);
}

static void free_host(struct host *h) {
    struct local *l = local_of(h);
    local_kill(h, UINT32_MAX, ALL_PROGRAMS);
    host_close_nodes(h, nullptr);
    for (uint32_t i = 0; i <= l->nodes; i++) confinement_free(h->confinement[i]);
    if (l->host.net_switch) switch_free(l->host.net_switch);
    name_servers_close(l);
    channel_hub_close(&l->hub);
    uv_run(&l->loop, UV_RUN_NOWAIT);
    uv_walk(&l->loop, close_handle, nullptr);
    while (uv_run(&l->loop, UV_RUN_NOWAIT)) continue;
    uv_loop_close(&l->loop);
    network_free(&l->network); /* the loop may have handled a last connection */
    host_free_names(h);
    published_free(l->published);
    if (l->timer_fd >= 0) close(l->timer_fd);
    for (size_t i = 0; l->io_steps.is_open && i < 2; i++) close(l->io_steps.pipe[i]);
    heap_free(&l->timers);
    map64_free(&l->waited_ns);
    free(l->path);
    free(l);
}

/* A kill reports none, because a power loss may just have made a child crash. */
static void report_crashes(struct local_node *n, struct local_program *p) {
    const struct host_user *user = &n->local->host.user;
    struct process_crash crash;
    if (!user->on_crash) return;
    process_look_for_crashes(p->process);
    while (process_take_crash(p->process, &crash)) user->on_crash(user->ctx, n->id, (uint8_t)(p - n->program), &crash);
}

static void report_all_crashes(struct local *l) {
    for (uint8_t node = 0; node < l->nodes; node++)
        for (struct local_program *p = nullptr; (p = next_program(&l->node[node], p));)
            report_crashes(&l->node[node], p);
}

static void local_reap(struct host *h, uint8_t node) {
    struct local_node *n = &local_of(h)->node[node];
    for (struct local_program *p = nullptr; (p = next_program(n, p));) {
        int status;
        bool ended = process_ended(p->process, &status);
        report_crashes(n, p);
        if (!ended) continue;
        free_process(n, p);
        h->user.on_exit(h->user.ctx, node, (uint8_t)(p - n->program), status);
    }
}

static void on_process_exit(uv_poll_t *poll, int poll_status, int events) {
    struct local_node *n = poll->data;
    local_reap(&n->local->host, n->id);
}

/* Sets the environment and the image of a program that is to run in a confinement. Without an image, it adds to the
 * user's environment, whose TMPDIR may be hidden, and whose PATH may lack the folders of servers. */
static int complete_options(struct local *l, const struct host_container *c, struct process_options *o,
                            struct error *e) {
    const struct container_image *image = c ? c->image : nullptr;
    const char *const usual[] = {l->path, o->confinement && getenv("TMPDIR") ? "TMPDIR=/tmp" : nullptr, nullptr};
    if (o->confinement) host_show_command(&l->host, o->confinement, o->argv, o->env);
    o->env = environment_join(image ? c->image_env : usual, o->env);
    o->emulates_users = l->has_syncs && confinement_emulates_users(o->confinement);
    if (l->has_syncs) o->groups = confinement_groups(o->confinement);
    return image && !(o->in_image = image_find_program(image, o->argv[0], o->env, e)) ? -1 : 0;
}

static void free_options(struct process_options *o) {
    free((void *)(uintptr_t)o->env);
    free((void *)(uintptr_t)o->in_image);
}

static void record_program(void *programs, pid_t pid) {
    programs_add(programs, pid);
}

static int local_spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e) {
    struct local *l = local_of(h);
    struct host_log *log = &h->node[node].log[p->program];
    int output = h->user.target->third_party ? host_log_pipe(log, e) : log->fd, streams[3];
    const struct host_container *c = nullptr;
    if (output < 0 || (h->confinement[node] && !(c = host_use_container(h, node, p, e)))) return -1;
    bool is_alone = p->program == 0 || (c && c->is_in_pod);
    for (int i = 0; p->streams && i < 3; i++) streams[i] = p->streams[i] == log->fd ? output : p->streams[i];
    struct process_options o = {.argv = p->argv,
                                .env = p->env,
                                .directory = p->directory,
                                .output = output,
                                .streams = p->streams ? streams : nullptr,
                                .network = h->net_switch ? l->network.endpoint[node] : -1,
                                .pass = p->control,
                                .confinement = c ? c->confinement : nullptr,
                                .is_main = is_alone,
                                .is_init = host_is_init(h, node, p),
                                .stdin_open = p->container.stdin_open,
                                .shares = !is_alone,
                                .patch_clock = l->has_clock,
                                .watch_syncs = l->has_syncs,
                                .filesystem = h->node[node_of_slot(h->user.slots, node)].filesystem,
                                .on_exec = l->has_syncs ? record_program : nullptr,
                                .ctx = &h->programs};
    struct local_program *started = &l->node[node].program[p->program];
    name_server_close_tcp(&l->name_servers[node]);
    started->process = complete_options(l, c, &o, e) ? nullptr : process_start(&o, e);
    free_options(&o);
    if (!started->process) return -1;
    started->exit_watch = xcalloc(1, sizeof *started->exit_watch);
    if (local_watch_descriptor(l, started->exit_watch, process_fd(started->process), on_process_exit, &l->node[node],
                               e) == 0)
        return 0;
    free_process(&l->node[node], started);
    return -1;
}

static void local_signal(struct host *h, uint8_t node, uint8_t program, int signal) {
    process_signal(local_of(h)->node[node].program[program].process, signal);
}

static void add_final_samples(struct host *h) {
    report_all_crashes(local_of(h));
    if (h->net_switch) counters_record_links(h);
}

static int share_address(struct host *h, uint8_t slot, uint8_t original, struct error *e) {
    return h->net_switch ? network_share_address(&local_of(h)->network, slot, original, e) : 0;
}

/* Sockets that Linux cannot destroy do no harm, because their address is gone. */
static int move_node(struct host *h, uint8_t node, struct error *e) {
    if (network_update(&local_of(h)->network, e)) return -1;
    network_forget_connections(&local_of(h)->network, node);
    return 0;
}

static const struct host_ops local_ops = {
    .free = free_host,
    .begin = begin_run,
    .now_ns = now_ns,
    .set_timer = set_timer,
    .run = run_until,
    .spawn = local_spawn,
    .signal = local_signal,
    .kill = local_kill,
    .reap = local_reap,
    .power = local_set_power,
    .move = move_node,
    .share_address = share_address,
    .link = local_link_fault,
    .apply = local_apply_condition,
    .count = local_evidence,
    .count_disk = local_count_disk,
    .watch_io_steps = local_watch_io_steps,
    .enter = enter_endpoint,
    .watch_calls = watch_calls,
    .callees = counters_callees,
    .counters = counters_read,
    .check_machine = check_machine,
    .add_final_samples = add_final_samples,
};

static int make_event_loop(struct local *l, struct error *e) {
    if (uv_loop_init(&l->loop) != 0) return error_set(e, "cannot create an event loop");
    channel_hub_init(&l->hub, &l->loop);
    l->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    if (l->timer_fd < 0) return error_set(e, "timerfd_create: %s", strerror(errno));
    return local_watch_descriptor(l, &l->timer, l->timer_fd, on_timer_fd, l, e);
}

/* Creates the network and the switch, and leaves this thread in the clients' network namespace. Polls of
 * third-party nodes and scrapes of metrics come from the last endpoint, and the probes of pods from the one
 * before it. */
static int make_network(struct local *l, struct error *e) {
    bool has_observer = l->host.user.target->third_party || l->config->metrics.count;
    bool has_kubelet = third_party_has_pods(l->host.user.target->file);
    uint32_t endpoints = regions_endpoints(&l->config->regions, l->nodes) + has_kubelet + has_observer;
    struct network_options o = {.endpoints = endpoints,
                                .remote = l->host.user.elsewhere & first_nodes(endpoints),
                                .names = l->host.layout.names,
                                .has_multicast = true};
    if (network_make(&l->network, &o, e) != 0) return -1;
    char *log = xformat("%s/switch.jsonl", l->config->output.folder);
    struct switch_options so = {.nodes = l->nodes,
                                .has_observer = has_observer,
                                .has_kubelet = has_kubelet,
                                .seed = l->config->seed,
                                .start_ns = monotonic_ns(),
                                .log_path = log,
                                .pcap_folder = l->config->output.pcap ? l->config->output.folder : nullptr,
                                .pcap_snap_bytes = l->config->output.pcap_snap_bytes,
                                .late_ns = LATE_NS};
    l->switch_start_ns = so.start_ns;
    l->host.net_switch = network_switch(&l->network, &so, e);
    free(log);
    if (!l->host.net_switch) return -1;
    l->entered = (uint8_t)l->nodes;
    return host_has(&l->host, l->nodes) ? network_enter(l->network.endpoint[l->nodes], e) : 0;
}

static void find_capabilities(struct local *l) {
    l->host.backend = BACKEND_LOCAL;
    l->host.lacks = capabilities_machine_lacks(BACKEND_LOCAL, UINT32_MAX);
    l->has_filesystem = !(l->host.lacks & FAULT_FUSE);
    l->has_clock = !(l->host.lacks >> FAULT_CLOCK & 1);
    l->has_syncs = process_syncs_unavailable() == nullptr;
    if (!l->has_filesystem) l->world->no_fuse = capability_first(FAULT_FUSE)->machine_lacks(BACKEND_LOCAL);
}

static void warn_of_no_namespaces(struct local *l) {
    char text[768];
    const char *separator = ": ";
    strcpy(text, "this machine allows no namespaces; `harrow doctor` names the fix. The nodes were not confined: they "
                 "shared the machine's files and network, and faults reached only their process groups. The run was in "
                 "real time, so it cannot be replayed or shrunk. harrow refuses these faults here");
    EACH_CAPABILITY(row) {
        if (!(row->bit & l->host.lacks)) continue;
        string_append(text, sizeof text, "%s%s", separator, row->name);
        separator = "; ";
    }
    world_note_printf(l->world, NOTE_NO_NAMESPACES, "%s", text);
}

static int make_confinements(struct local *l, struct error *e) {
    char folder[PATH_MAX];
    for (uint32_t i = 0; i <= l->nodes; i++)
        if (host_has(&l->host, i) && !(l->host.confinement[i] = network_confine(&l->network, l->nodes, i, e)))
            return -1;
    host_show_folders(&l->host);
    if (host_has(&l->host, l->nodes) && getcwd(folder, sizeof folder))
        confinement_show(l->host.confinement[l->nodes], folder); /* commands run there */
    return 0;
}

static int isolate_nodes(struct local *l, struct error *e) {
    if (namespaces_skipped()) {
        warn_of_no_namespaces(l);
        return 0;
    }
    return namespaces_share_mounts(e) || make_network(l, e) || name_servers_open(l, e) || published_open(l, e) ||
           make_confinements(l, e);
}

/* Creates the node's log and folders. nN/data (node.folder in a target file) is the node's disk, mounted from nN/disk;
 * it may get a subfolder `data`. The log is outside the disk, so a power loss does not affect it. */
static int local_prepare_node(struct local *l, uint8_t node, struct error *e) {
    struct host *h = &l->host;
    struct third_party_node *place = &h->layout.nodes[node];
    const char *folder = l->config->output.folder;
    l->node[node] = (struct local_node){.local = l, .id = node};
    memcpy(place->address, l->network.address[node], sizeof l->network.address[node]);
    if (host_shares_folder(h, node)) return 0;
    if ((size_t)snprintf(place->folder, sizeof place->folder, "%s/%s/data", folder, node_name(node).text) >=
        sizeof place->folder)
        return error_set(e, "the path %s is too long; choose a shorter one with --out", folder);
    if (host_open_log(h, node, folder, e)) return -1;
    if (!host_has(h, node)) return 0;
    if (host_make_folder(place->folder, e)) return -1;
    if (l->has_filesystem) snprintf(place->disk, sizeof place->disk, "%s/%s/disk", folder, node_name(node).text);
    return l->has_filesystem && host_make_folder(place->disk, e) ? -1 : host_make_disk(h, node, e);
}

static int local_spawn_command(void *local, const struct third_party_tool *tool, struct error *e) {
    struct local *l = local;
    struct host *h = &l->host;
    bool on_node = tool->node != NODE_NONE;
    const struct host_container *c = on_node ? h->node[tool->node].containers[tool->program] : nullptr;
    if (on_node && (!c || confinement_is_empty(c->confinement))) return error_set(e, TOOL_NODE_IS_DOWN);
    const char **env = c ? environment_join(c->env, tool->env) : nullptr;
    struct process_options o = {.argv = tool->argv,
                                .env = c ? env : tool->env,
                                .directory = c ? c->directory : nullptr,
                                .streams = tool->streams,
                                .network = on_node ? l->network.endpoint[tool->node] : -1,
                                .pass = -1,
                                .confinement = c ? c->confinement : h->confinement[l->nodes]};
    if (tool->directory) o.directory = tool->directory;
    o.read_only = tool->read_only;
    pid_t pid = complete_options(l, c, &o, e) ? -1 : process_spawn(&o, e);
    if (pid < 0 && on_node && errno == ESRCH) error_set(e, TOOL_NODE_IS_DOWN);
    if (pid > 0) programs_add_name(&h->programs, tool->argv[0]);
    free_options(&o);
    free(env);
    return pid;
}

struct host *local_host_new(const struct host_user *user, struct error *e) {
    assert((namespaces_inside() || (namespaces_skipped() && user->target->routed)) && user->config->output.folder);
    struct local *l = xcalloc(1, sizeof *l);
    struct host *h = &l->host;
    host_init(h, &local_ops, user);
    h->real_time = true;
    h->poll_ns = STATUS_POLL_NS;
    h->hub = &l->hub;
    h->loop = &l->loop;
    h->layout.commands = (struct third_party_commands){l, local_spawn_command};
    prng_seed(&h->client_prng, user->config->seed, 1);
    l->config = user->config;
    l->world = user->world;
    l->nodes = user->config->nodes;
    l->timer_fd = -1;
    l->path = xformat("PATH=%s:" SBIN_FOLDERS, program_path());
    find_capabilities(l);
    int failed = make_event_loop(l, e) || isolate_nodes(l, e);
    for (uint8_t node = 0; node < l->nodes && !failed; node++) failed = local_prepare_node(l, node, e);
    if (!failed) return h;
    check_machine(h);
    free_host(h);
    return nullptr;
}

/* Inspects one node at a time, since reading many descriptors delays the event loop. */
void local_poll_nodes(struct local *l) {
    for (uint8_t node = 0; node < l->nodes; node++)
        for (struct local_program *p = nullptr; (p = next_program(&l->node[node], p));)
            process_clock_refresh(p->process);
    report_all_crashes(l);
    uint8_t next = (uint8_t)(l->polls++ % l->nodes);
    if (host_has(&l->host, next)) host_inspect_open_files(&l->host, next);
}
