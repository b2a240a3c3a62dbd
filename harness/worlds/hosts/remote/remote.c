/* The controller: starts and ends the agents, and notices a host that is lost or late. It sends its requests about
 * processes and faults without waiting. The agents answer with exits and with evidence, which completes the faults'
 * records at the end of the run. */
#include "harness/worlds/hosts/remote/remote_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "targets/node/channel.h"

#define TICK_MS 100
#define HOST_LATE_NS NS_PER_S          /* a longer delay makes the run unknown; a shorter one marks late windows */
#define AGENT_STUCK_NS (60 * NS_PER_S) /* an agent reports many times a second, unless its event loop is blocked */

static struct host_list *hosts; /* like the namespaces, it lasts as long as the process */
static enum tunnel_links links_wanted;

#define CONTROL_BYTES_MAX (256u << 10)

struct remote_fault {
    uint32_t record;           /* its number in the history, plus one; 0 if no agent had a part in it */
    int64_t affected, offered; /* what to add to the evidence that the controller has counted */
    uint64_t first_ns;         /* when its first part began, on the controller's clock; 0: not known */
    uint64_t last_ns;          /* when an agent last worked on it */
};

int remote_prepare(const struct hosts_options *o, struct error *e) {
    static const char *const names[] = {
        [LINKS_AUTO] = "auto", [LINKS_CONTROLLER] = "controller", [LINKS_DIRECT] = "direct"};
    if (hosts) return 0;
    for (links_wanted = LINKS_AUTO; o->links && strcmp(o->links, names[links_wanted]) != 0; links_wanted++)
        if (links_wanted == LINKS_DIRECT)
            return error_set(e, "--links takes auto, controller or direct, not \"%s\"", o->links);
    if (!(hosts = host_list_parse(o->names, o->connect, e))) return -1;
    if (launcher_start(hosts, e) == 0) return 0;
    host_list_free(hosts);
    hosts = nullptr;
    return -1;
}

void remote_problem(struct peer *p, const char *format, ...) {
    struct remote *r = p->remote;
    if (*r->problem) return;
    va_list arguments;
    va_start(arguments, format);
    char *text = xvformat(format, arguments);
    va_end(arguments);
    snprintf(r->problem, sizeof r->problem, "host %s %s", p->name, text);
    free(text);
    r->host->user.world->caveats.machine_fault = r->host->user.world->caveats.host_problem = r->problem;
}

/* The times are on the controller's clock. */
static void remote_note_delay(struct peer *p, uint64_t from_ns, uint64_t to_ns) {
    struct remote *r = p->remote;
    from_ns = remote_run_ns(r, from_ns);
    to_ns = remote_run_ns(r, to_ns);
    if (r->finished || to_ns <= from_ns) return;
    uint64_t late_ns = to_ns - from_ns;
    if (late_ns > p->late_worst_ns) p->late_worst_ns = late_ns;
    if (late_ns > LATE_NS) local_mark_late(r->host, from_ns, to_ns, late_ns, 0);
    if (late_ns > HOST_LATE_NS)
        remote_problem(p, "was more than %lu s late at %.1f s", HOST_LATE_NS / NS_PER_S, (double)from_ns / 1e9);
}

static void report_exit(struct remote_node *n, uint8_t program, int status) {
    struct host *h = n->peer->remote->host;
    n->process[program] = 0;
    h->user.on_exit(h->user.ctx, n->id, program, status);
}

/* Reports exits for the peer's processes, so that a start fails at once. */
static void abandon_processes(struct peer *p) {
    for (struct remote_node *n = p->remote->node; n < p->remote->node + NODES_MAX; n++)
        for (uint8_t i = 0; n->peer == p && i < PROGRAMS_MAX; i++)
            if (n->process[i]) report_exit(n, i, NOT_STARTED_STATUS);
}

/* A silent host looks late before it is lost, so the loss replaces its lateness as the problem. */
static void lose_peer(struct peer *p, const char *why) {
    struct remote *r = p->remote;
    uv_poll_stop(&p->poll);
    if (p->lost) return;
    p->lost = true;
    if (p->late_worst_ns > HOST_LATE_NS) *r->problem = 0;
    if (r->start_ns) {
        remote_problem(p, "was lost at %.1f s: %s", (double)remote_run_ns(r, monotonic_ns()) / 1e9, why);
        r->host->user.world->caveats.halted = true;
        world_stop(r->host->user.world);
    } else {
        remote_problem(p, "was lost: %s", why);
        abandon_processes(p);
    }
}

/* Returns the node that the message names, or NULL if the peer has no such node. */
static struct remote_node *message_node(struct peer *p, const struct link_message *m) {
    json_int_t node = message_number(m, "node");
    return node >= 0 && node < NODES_MAX && p->nodes >> node & 1 ? &p->remote->node[node] : nullptr;
}

static void on_ready(struct peer *p, const struct link_message *m) {
    struct host *h = p->remote->host;
    free(p->folder);
    p->folder = message_text(m);
    h->lacks |= (uint32_t)message_number(m, "lacks");
    if (h->lacks & FAULT_FUSE)
        h->user.world->no_fuse = "a host lacks it; `harrow doctor --hosts` names the host and the fix";
    const char *shortage = json_string_at(m->json, "shortage");
    if (shortage && *shortage) fprintf(stderr, "harrow: host %s: %s\n", p->name, shortage);
}

static void on_program(struct peer *p, const struct link_message *m) {
    json_decref(p->program);
    p->program = json_deep_copy(m->json);
    json_object_set_new(p->program, "host", json_text(p->name));
}

/* The agent counts from the same time 0 as the controller. */
static void on_sample(struct remote *r, const struct remote_node *n, const struct link_message *m) {
    struct world *w = r->host->user.world;
    json_int_t kind = message_number(m, "kind");
    uint64_t time_ns = (uint64_t)message_number(m, "time"), now_ns = world_now_ns(w);
    if (kind != SAMPLE_LATE && kind != SAMPLE_LINK && kind != SAMPLE_LOG && kind != SAMPLE_LOSS) return;
    if (time_ns > now_ns) time_ns = kind == SAMPLE_LATE ? now_ns - now_ns % LATE_WINDOW_NS : now_ns;
    char *text = message_text(m);
    if (kind == SAMPLE_LATE && !n) {
        json_t *late = json_loads(text, 0, nullptr);
        local_mark_late(r->host, time_ns, time_ns, (uint64_t)json_integer_at(late, "late_ns"),
                        (uint64_t)json_integer_at(late, "dropped"));
        json_decref(late);
    } else {
        struct history *h = w->caller.history;
        history_sample(h,
                       (struct sample){time_ns, (uint8_t)kind, n ? n->id : NODE_NONE, .text = history_intern(h, text)});
    }
    free(text);
    if (kind != SAMPLE_LATE || !n || time_ns < r->starved_next_ns) return;
    r->starved_next_ns = time_ns + LATE_WINDOW_NS;
    w->caveats.starved_windows++;
}

static void on_no_effect(const struct world_caller *caller, const struct remote_node *n, const struct link_message *m) {
    char *why = message_text(m);
    if (n && caller->on_no_effect) caller->on_no_effect(caller->ctx, n->id, why);
    free(why);
}

static void on_disk_counters(struct world *w, const struct remote_node *n, const struct link_message *m) {
    struct disk_counters counters;
    if (n && message_struct(m, &counters, sizeof counters)) world_note_disk(w, n->id, &counters, world_now_ns(w));
}

static void on_applied(struct peer *p, const struct link_message *m) {
    struct remote *r = p->remote;
    uint64_t id = (uint64_t)message_number(m, "fault"), sent_ns = (uint64_t)message_number(m, "sent");
    uint64_t at_ns = (uint64_t)message_number(m, "time") - (uint64_t)link_status(p->link).offset_ns;
    if (id >= r->faults_count) return;
    if (at_ns > monotonic_ns()) at_ns = monotonic_ns(); /* the offset is not exact */
    if (at_ns < sent_ns) at_ns = sent_ns;
    struct remote_fault *f = &r->faults[id];
    f->affected += message_number(m, "affected");
    f->offered += message_number(m, "offered");
    if (!f->first_ns || at_ns < f->first_ns) f->first_ns = at_ns;
    if (at_ns > f->last_ns) f->last_ns = at_ns;
    remote_note_delay(p, sent_ns, at_ns);
}

/* The cluster has already recorded a kill, so an exit that overtook it can only be noted. */
static void note_exit_before_kill(const struct remote_node *n, int status) {
    struct world *w = n->peer->remote->host->user.world;
    if (n->powerless || n->signalled) return;
    world_log(w, n->id, "had %s %d just before harrow killed it",
              WIFEXITED(status) ? "exited by itself with status" : "died of signal",
              WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    world_note(w, NOTE_UNJUDGED_EXIT);
}

static void on_program_exit(struct remote_node *n, const struct link_message *m) {
    uint64_t program = (uint64_t)message_number(m, "program");
    int status = (int)message_number(m, "status");
    if (!n || program >= PROGRAMS_MAX || n->peer->remote->finished) return;
    if (n->process[program] && n->process[program] == message_number(m, "process"))
        report_exit(n, (uint8_t)program, status);
    else
        note_exit_before_kill(n, status);
}

static void on_child_crash(struct remote_node *n, const struct link_message *m) {
    uint64_t program = (uint64_t)message_number(m, "program");
    struct process_crash sent;
    if (!n || program >= PROGRAMS_MAX || n->powerless || !message_struct(m, &sent, sizeof sent)) return;
    const struct host_user *user = &n->peer->remote->host->user;
    struct process_crash crash = {.signal = sent.signal, .of_child = true};
    memcpy(crash.program, sent.program, sizeof crash.program - 1);
    if (user->on_crash && signal_is_crash(crash.signal) && n->process[program] == message_number(m, "process"))
        user->on_crash(user->ctx, n->id, (uint8_t)program, &crash);
}

void remote_handle(struct peer *p, const struct link_message *m) {
    struct remote_node *n = message_node(p, m);
    switch (m->type) {
    case FROM_AGENT_READY: on_ready(p, m); break;
    case FROM_AGENT_EXIT: on_program_exit(n, m); break;
    case FROM_AGENT_CRASH: on_child_crash(n, m); break;
    case FROM_AGENT_CONTROL:
        if (n) control_deliver(&n->control, m);
        break;
    case FROM_AGENT_DISK: on_disk_counters(p->remote->host->user.world, n, m); break;
    case FROM_AGENT_APPLIED: on_applied(p, m); break;
    case FROM_AGENT_SAMPLE: on_sample(p->remote, n, m); break;
    case FROM_AGENT_NO_EFFECT: on_no_effect(&p->remote->host->user.world->caller, n, m); break;
    case FROM_AGENT_COUNTERS: message_struct(m, &p->counters, sizeof p->counters); break;
    case FROM_AGENT_PROBLEM: remote_problem(p, "failed: %.*s", (int)m->data.size, (const char *)m->data.data); break;
    case FROM_AGENT_SYNCED: p->synced = true; break;
    case FROM_AGENT_OUTPUT: files_on_output(p, m); break;
    case FROM_AGENT_NOTICE: files_on_notice(p, m); break;
    case FROM_AGENT_PIECE: files_on_piece(p, m); break;
    case FROM_AGENT_PROGRAM: on_program(p, m); break;
    case FROM_AGENT_LACKS_IMAGE: p->lacks_image = true; break;
    default: break;
    }
}

static void on_readable(uv_poll_t *poll, int status, int events) {
    struct peer *p = poll->data;
    const char *lost = link_lost(p->link); /* first, so that the agent's last words are handled before */
    for (struct link_message m; link_receive(p->link, &m);) remote_handle(p, &m);
    if (lost) lose_peer(p, lost);
}

/* Both the request and its answer take the slower lane, so they follow all that was sent before. */
int remote_sync(struct remote *r) {
    struct peer *end = r->peer + r->peers_count;
    for (struct peer *p = r->peer; p < end; p++) {
        p->synced = false;
        link_send(p->link, LINK_BULK, TO_AGENT_SYNC, nullptr, (struct bytes){});
    }
    for (struct peer *p = r->peer; p < end; p++) {
        for (struct link_message m; !p->synced && !p->lost;) {
            if (link_wait(p->link, &m, AGENT_STUCK_NS))
                remote_handle(p, &m);
            else
                lose_peer(p, link_lost(p->link) ? link_lost(p->link) : "its agent does not answer");
        }
        on_readable(&p->poll, 0, 0);
    }
    return *r->problem ? -1 : 0;
}

static void on_tick(uv_timer_t *timer) {
    struct remote *r = timer->data;
    uint64_t now_ns = monotonic_ns();
    for (struct peer *p = r->peer; p < r->peer + r->peers_count; p++) {
        uint64_t delay_ns = link_take_delay_ns(p->link);
        if (!p->lost && delay_ns < now_ns) remote_note_delay(p, now_ns - delay_ns, now_ns);
    }
}

/* Returns the fault that is just beginning or ending, or NULL. */
static struct remote_fault *changing_fault(struct remote *r) {
    uint32_t id = r->host->user.faults->changing;
    while (r->faults_count <= id) {
        ARRAY_ROOM(r->faults, r->faults_count, r->faults_capacity);
        r->faults[r->faults_count++] = (struct remote_fault){};
    }
    if (!id) return nullptr;
    /* The caller of a world adds a fault to the history right after it has begun. */
    if (!r->faults[id].record && r->host->user.faults->begins)
        r->faults[id].record = r->host->user.world->caller.history->faults_count + 1;
    return &r->faults[id];
}

/* Takes over `json`. If a fault is just beginning or ending, the agent answers with its evidence. */
static void remote_request(struct peer *p, enum message_type type, json_t *json, struct bytes data) {
    const struct faults *all = p->remote->host->user.faults;
    if (changing_fault(p->remote))
        json_object_update_new(json, json_pack("{s:I, s:b, s:I}", "fault", (json_int_t)all->changing, "begins",
                                               all->begins, "sent", (json_int_t)monotonic_ns()));
    link_send(p->link, LINK_CONTROL, (uint8_t)type, json, data);
}

static void begin_run(struct host *h) {
    struct remote *r = remote_of(h);
    r->start_ns = monotonic_ns();
    local_begin_at(h, r->start_ns);
    for (struct peer *p = r->peer; p < r->peer + r->peers_count; p++) {
        json_int_t start_ns = (json_int_t)r->start_ns + link_status(p->link).offset_ns;
        remote_request(p, TO_AGENT_BEGIN, json_pack("{s:I}", "time", start_ns), (struct bytes){});
        link_take_delay_ns(p->link);
    }
    uv_timer_start(&r->tick, on_tick, TICK_MS, TICK_MS);
}

/* The counters are those of the agents' latest reports. */
static void sum_counters(const struct host *h, struct world_counters *out) {
    const struct remote *r = remote_of(h);
    *out = (struct world_counters){};
    for (const struct peer *p = r->peer; p < r->peer + r->peers_count; p++) {
        const struct world_counters *c = &p->counters;
        out->messages += c->messages;
        out->message_bytes += c->message_bytes;
        out->cpu_ns += c->cpu_ns;
        out->syncs = out->syncs == COUNT_UNKNOWN || c->syncs == COUNT_UNKNOWN ? COUNT_UNKNOWN : out->syncs + c->syncs;
    }
}

static json_t *describe_peer(const struct peer *p) {
    struct link_status s = link_status(p->link);
    json_t *nodes = json_array();
    EACH_PLACE(node, p->nodes) json_array_append_new(nodes, json_string(node_name(node).text));
    return json_pack("{s:o?, s:o, s:f, s:f, s:f, s:b, s:O*}", "name", json_string(p->name), "nodes", nodes,
                     "clock_offset", (double)s.wall_offset_ns / 1e9, "round_trip", (double)s.round_trip_ns / 1e9,
                     "longest_delay", (double)p->late_worst_ns / 1e9, "lost", p->lost, "program", p->program);
}

static uint64_t corrected(uint64_t count, int64_t correction) {
    return (int64_t)count + correction > 0 ? count + (uint64_t)correction : 0;
}

/* Adds the agents' evidence and times to the history. */
static void complete_faults(struct remote *r) {
    struct history *h = r->host->user.world->caller.history;
    uint64_t now_ns = world_now_ns(r->host->user.world);
    for (size_t id = r->faults_count; id-- > 0;) {
        const struct remote_fault *f = &r->faults[id];
        if (!f->record || f->record > h->faults_count) continue;
        struct fault_record *record = &h->faults[f->record - 1];
        uint64_t first_ns = remote_run_ns(r, f->first_ns), last_ns = remote_run_ns(r, f->last_ns);
        record->affected = corrected(record->affected, f->affected);
        record->offered = corrected(record->offered, f->offered);
        if (last_ns > record->end_ns) record->end_ns = last_ns < now_ns ? last_ns : now_ns;
        if (f->record < h->faults_count && first_ns > record[1].start_ns) first_ns = record[1].start_ns; /* in order */
        if (first_ns > record->start_ns && first_ns <= record->end_ns) record->start_ns = first_ns;
    }
    h->faults_revised = true;
}

static void request_for_all(struct remote *r, enum message_type type, json_t *json, struct bytes data) {
    for (struct peer *p = r->peer; p < r->peer + r->peers_count; p++) remote_request(p, type, json_copy(json), data);
    json_decref(json);
}

static void finish_run(struct host *h) {
    struct remote *r = remote_of(h);
    struct world *w = h->user.world;
    on_tick(&r->tick);
    request_for_all(r, TO_AGENT_FINISH, json_object(), (struct bytes){});
    remote_sync(r);
    r->finished = true;
    r->local->add_final_samples(h);
    complete_faults(r);
    w->caveats.links = tunnel_report(r->tunnel);
    w->caveats.hosts = json_array();
    for (struct peer *p = r->peer; p < r->peer + r->peers_count; p++)
        json_array_append_new(w->caveats.hosts, describe_peer(p));
}

static void free_remote(struct host *h) {
    struct remote *r = remote_of(h);
    json_decref(h->user.world->caveats.hosts);
    json_decref(h->user.world->caveats.links);
    for (struct remote_node *n = r->node; n < r->node + NODES_MAX; n++) control_close(&n->control);
    for (struct peer *p = r->peer; p < r->peer + r->peers_count; p++) uv_poll_stop(&p->poll);
    uv_timer_stop(&r->tick);
    r->finished = true;
    files_close(r);
    tunnel_free(r->tunnel);
    r->local->free(h);
    for (struct peer *p = r->peer; p < r->peer + r->peers_count; p++) {
        link_free(p->link);
        free(p->folder);
        json_decref(p->program);
    }
    free(r->faults);
    free(r);
}

struct tunnel_options remote_placement(struct host *h, uint32_t agents, uint32_t self) {
    struct tunnel_options o = {.net_switch = h->net_switch, .self = (uint8_t)self, .hosts = (uint8_t)(agents + 1)};
    for (uint32_t i = 0; i < h->layout.size; i++) o.host_of[i] = (uint8_t)agent_of_node(i, agents);
    return o;
}

static int start_agents(struct remote *r, struct error *e) {
    struct host *h = r->host;
    const struct target *t = h->user.target;
    uint32_t nodes = h->layout.size, count = hosts->count < nodes ? hosts->count : nodes;
    struct tunnel_options o = remote_placement(h, count, 0);
    if (agents_start(hosts, count, h->user.world->caller.observers.interrupts, o.link + 1, e)) return -1;
    for (uint32_t i = 1; i <= count; i++) {
        struct peer *p = &r->peer[r->peers_count++];
        *p = (struct peer){.remote = r, .name = o.name[i] = hosts->host[i - 1].name, .link = o.link[i]};
        int failed =
            uv_poll_init(h->loop, &p->poll, link_fd(p->link)) || uv_poll_start(&p->poll, UV_READABLE, on_readable);
        assert(!failed && "the link's descriptor can be watched");
        p->poll.data = p;
    }
    for (uint8_t i = 0; i < nodes; i++) {
        r->node[i] = (struct remote_node){.peer = &r->peer[agent_of_node(i, count) - 1], .id = i};
        r->node[i].peer->nodes |= 1u << i;
    }
    o.socket = launcher_socket(hosts);
    r->tunnel = tunnel_new(&o);
    struct agent_start start = {.config = *h->user.config};
    if (t->names) start.names = *t->names;
    for (uint32_t i = 1; i <= count; i++)
        remote_request(&r->peer[i - 1], TO_AGENT_START,
                       json_pack("{s:i, s:i, s:b, s:b, s:b}", "self", i, "agents", count, "has_data_folder",
                                 t->has_data_folder, "third_party", t->third_party, "runs_as_nobody",
                                 t->runs_as_nobody),
                       bytes_of(&start, sizeof start));
    return remote_sync(r) ? error_set(e, "%s", r->problem) : tunnel_connect(r->tunnel, links_wanted, e);
}

/* Appends each string with its final zero, and returns their number. Unlike JSON, this takes any bytes. */
static int pack_strings(struct buffer *out, const char *const *strings) {
    int count = 0;
    for (; strings && strings[count]; count++) buffer_append(out, strings[count], strlen(strings[count]) + 1);
    return count;
}

static json_t *pack_mounts(const struct container_options *c) {
    json_t *list = json_array();
    for (size_t i = 0; i < c->mounts_count; i++) {
        const struct container_mount *m = &c->mounts[i];
        json_array_append_new(list, json_pack("{s:i, s:s*, s:o, s:b}", "type", m->type, "source", m->source, "target",
                                              json_text(m->target), "read_only", m->read_only));
    }
    return list;
}

static int spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e) {
    struct remote *r = remote_of(h);
    struct remote_node *n = &r->node[node];
    if (n->peer->lost) return error_set(e, "its host %s is lost", n->peer->name);
    int control = p->control < 0 ? -1 : fcntl(p->control, F_DUPFD_CLOEXEC, 0);
    if (p->control >= 0 && control < 0) return error_set(e, "cannot keep the control socket: %s", strerror(errno));
    n->signalled = false;
    uint32_t process = n->process[p->program] = ++r->processes;
    if (control >= 0) control_open(&n->control, h, control, n->peer->link, TO_AGENT_CONTROL, node, process);
    struct buffer strings = {};
    int arguments = pack_strings(&strings, p->argv), variables = pack_strings(&strings, p->env);
    pack_strings(&strings, (const char *const[]){p->directory ? p->directory : "", nullptr});
    buffer_append(&strings, p->input.data, p->input.size);
    request_for_node(h, node, TO_AGENT_SPAWN,
                     json_pack("{s:i, s:I, s:i, s:i, s:b, s:s*, s:s*, s:o, s:b}", "program", p->program, "process",
                               (json_int_t)process, "arguments", arguments, "variables", variables, "control",
                               control >= 0, "image", image_key(p->image), "user", p->container.user, "mounts",
                               pack_mounts(&p->container), "stdin_open", p->container.stdin_open),
                     bytes_of(strings.data, strings.size));
    buffer_free(&strings);
    return 0;
}

static void send_signal(struct host *h, uint8_t node, uint8_t program, int signal) {
    remote_of(h)->node[node].signalled = true;
    request_for_node(h, node, TO_AGENT_SIGNAL, json_pack("{s:i, s:i}", "program", program, "signal", signal),
                     (struct bytes){});
}

/* A fault counts its kills when it begins. That count is taken back, until the agents have seen the nodes dead. */
static void kill_nodes(struct host *h, uint32_t nodes, uint32_t programs) {
    struct remote *r = remote_of(h);
    if (h->user.faults->begins) changing_fault(r)->affected -= __builtin_popcount(nodes);
    for (struct peer *p = r->peer; p < r->peer + r->peers_count; p++)
        if (nodes & p->nodes)
            remote_request(
                p, TO_AGENT_KILL,
                json_pack("{s:I, s:I}", "nodes", (json_int_t)(nodes & p->nodes), "programs", (json_int_t)programs),
                (struct bytes){});
    EACH_PLACE(node, nodes & first_nodes(h->layout.size))
        EACH_PLACE(i, programs & first_nodes(PROGRAMS_MAX)) r->node[node].process[i] = 0;
}

/* Every switch stops the frames from its own endpoints to the node. */
static int set_power(struct host *h, uint8_t node, bool on, struct error *e) {
    struct remote *r = remote_of(h);
    if (r->node[node].powerless == !on) return 0;
    r->node[node].powerless = !on;
    request_for_all(r, TO_AGENT_POWER, json_pack("{s:i, s:b}", "node", node, "on", on), (struct bytes){});
    return r->local->power(h, node, on, e);
}

/* The controller's switch goes first, because it refuses a filter that does not compile. */
static int link_fault(struct host *h, struct active_fault *f, bool begins, struct error *e) {
    struct remote *r = remote_of(h);
    if (r->local->link(h, f, begins, e)) return -1;
    for (uint32_t from = h->layout.size; begins && from < ENDPOINTS_MAX; from++)
        if (f->spec.links[from]) changing_fault(r)->first_ns = monotonic_ns();
    for (struct peer *p = r->peer; p < r->peer + r->peers_count; p++) {
        bool sends = false;
        for (uint32_t from = 0; from < h->layout.size; from++) sends |= p->nodes >> from & 1 && f->spec.links[from];
        if (sends) remote_request(p, TO_AGENT_LINK, json_object(), bytes_of(&f->spec, sizeof f->spec));
    }
    return 0;
}

static bool apply_condition(struct host *h, uint8_t node, enum fault_kind kind, const struct node_condition *c) {
    request_for_node(h, node, TO_AGENT_APPLY, json_pack("{s:i}", "kind", kind), bytes_of(c, sizeof *c));
    return false;
}

static struct fault_evidence count_evidence(struct host *h, uint8_t node, const struct fault_spec *spec, bool at_end) {
    if (spec->kind != FAULT_KILL && spec->kind != FAULT_POWER)
        request_for_node(h, node, TO_AGENT_COUNT, json_pack("{s:b}", "at_end", at_end), bytes_of(spec, sizeof *spec));
    return (struct fault_evidence){};
}

struct host *remote_host_new(const struct host_user *user, struct error *e) {
    assert(hosts && "remote_prepare was called");
    struct host_user only_clients = *user;
    only_clients.elsewhere = (1u << user->config->nodes) - 1;
    struct host *h = local_host_new(&only_clients, e);
    if (!h) return nullptr;
    struct remote *r = xcalloc(1, sizeof *r);
    r->host = h;
    r->local = h->ops;
    r->ops = *h->ops;
    r->ops.free = free_remote;
    r->ops.begin = begin_run;
    r->ops.counters = sum_counters;
    r->ops.add_final_samples = finish_run;
    r->ops.spawn = spawn;
    r->ops.signal = send_signal;
    r->ops.kill = kill_nodes;
    r->ops.reap = nullptr;
    r->ops.power = set_power;
    r->ops.link = link_fault;
    r->ops.apply = apply_condition;
    r->ops.count = count_evidence;
    r->ops.count_disk = nullptr;
    h->ops = &r->ops;
    h->backend = BACKEND_HOSTS;
    h->lacks = 0; /* the controller runs no node, so only what the agents report counts */
    user->world->no_fuse = nullptr;
    uv_timer_init(h->loop, &r->tick);
    r->tick.data = r;
    if (start_agents(r, e) == 0 && files_open(r, e) == 0) return h;
    user->world->caveats.machine_fault = user->world->caveats.host_problem = nullptr; /* e has the reason */
    free_remote(h);
    return nullptr;
}

static void on_control_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    const struct control *c = ctx;
    link_send(c->link, LINK_CONTROL, c->message,
              json_pack("{s:i, s:I, s:i}", "node", c->node, "process", (json_int_t)c->process, "type", type), payload);
}

static void on_control_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    ((struct control *)ctx)->channel = nullptr;
}

void control_open(struct control *c, struct host *h, int fd, struct link *link, enum message_type message, uint8_t node,
                  uint32_t process) {
    static const struct channel_events events = {.on_frame = on_control_frame, .on_close = on_control_close};
    control_close(c);
    *c = (struct control){channel_open(h->hub, fd, CONTROL_BYTES_MAX, &events, c), link, process, (uint8_t)message,
                          node};
}

void control_deliver(struct control *c, const struct link_message *m) {
    if (c->channel && c->process == message_number(m, "process"))
        channel_send(c->channel, (enum wire_type)message_number(m, "type"), &m->data, 1);
}

void control_close(struct control *c) {
    if (c->channel) channel_close(c->channel);
    c->channel = nullptr;
}

void request_for_node(struct host *h, uint8_t node, enum message_type type, json_t *json, struct bytes data) {
    json_object_set_new(json, "node", json_integer(node));
    remote_request(remote_of(h)->node[node].peer, type, json, data);
}
