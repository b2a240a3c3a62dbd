/* Sends the controller's requests about processes and faults, without waiting. The agents answer with exits and with
 * evidence, which completes the faults' records at the end of the run. */
#include "harness/worlds/hosts/remote/remote_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "targets/node/channel.h"

#define CONTROL_BYTES_MAX (256u << 10)

static void on_control_frame(void *ctx, struct channel *channel, enum wire_type type, struct bytes payload) {
    const struct control *c = ctx;
    link_send(c->link, LINK_CONTROL, c->message,
              json_pack("{s:i, s:I, s:i}", "node", c->node, "process", (json_int_t)c->process, "type", type), payload);
}

static void on_control_close(void *ctx, struct channel *channel, const char *why, bool sent_all) {
    ((struct control *)ctx)->channel = NULL;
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
    c->channel = NULL;
}

struct remote_fault {
    uint32_t record;           /* its number in the history, plus one; 0 if no agent had a part in it */
    int64_t affected, offered; /* what to add to the evidence that the controller has counted */
    uint64_t first_ns;         /* when its first part began, on the controller's clock; 0: not known */
    uint64_t last_ns;          /* when an agent last worked on it */
};

/* Returns the fault that is just beginning or ending, or NULL. */
static struct remote_fault *changing_fault(struct remote *r) {
    uint32_t id = r->host->user.faults->changing;
    while (r->faults_count <= id) {
        ARRAY_ROOM(r->faults, r->faults_count, r->faults_capacity);
        r->faults[r->faults_count++] = (struct remote_fault){0};
    }
    if (!id) return NULL;
    /* The caller of a world adds a fault to the history right after it has begun. */
    if (!r->faults[id].record && r->host->user.faults->begins)
        r->faults[id].record = r->host->user.world->caller.history->faults_count + 1;
    return &r->faults[id];
}

void remote_request(struct peer *p, enum message_type type, json_t *json, struct bytes data) {
    const struct faults *all = p->remote->host->user.faults;
    if (changing_fault(p->remote))
        json_object_update_new(json, json_pack("{s:I, s:b, s:I}", "fault", (json_int_t)all->changing, "begins",
                                               all->begins, "sent", (json_int_t)monotonic_ns()));
    link_send(p->link, LINK_CONTROL, (uint8_t)type, json, data);
}

void requests_on_applied(struct peer *p, const struct link_message *m) {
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

static uint64_t corrected(uint64_t count, int64_t correction) {
    return (int64_t)count + correction > 0 ? count + (uint64_t)correction : 0;
}

void requests_complete_faults(struct remote *r) {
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

static void request_for_node(struct host *h, uint8_t node, enum message_type type, json_t *json, struct bytes data) {
    json_object_set_new(json, "node", json_integer(node));
    remote_request(remote_of(h)->node[node].peer, type, json, data);
}

static void request_for_all(struct remote *r, enum message_type type, json_t *json, struct bytes data) {
    for (struct peer *p = r->peer; p < r->peer + r->peers_count; p++) remote_request(p, type, json_copy(json), data);
    json_decref(json);
}

/* Appends each string with its final zero, and returns their number. Unlike JSON, this takes any bytes. */
static int pack_strings(struct buffer *out, const char *const *strings) {
    int count = 0;
    for (; strings && strings[count]; count++) buffer_append(out, strings[count], strlen(strings[count]) + 1);
    return count;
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
    struct buffer strings = {0};
    int arguments = pack_strings(&strings, p->argv), variables = pack_strings(&strings, p->env);
    pack_strings(&strings, (const char *const[]){p->directory ? p->directory : "", NULL});
    buffer_append(&strings, p->input.data, p->input.size);
    request_for_node(h, node, TO_AGENT_SPAWN,
                     json_pack("{s:i, s:I, s:i, s:i, s:b, s:s*}", "program", p->program, "process", (json_int_t)process,
                               "arguments", arguments, "variables", variables, "control", control >= 0, "image",
                               image_key(p->image)),
                     bytes_of(strings.data, strings.size));
    buffer_free(&strings);
    return 0;
}

/* The cluster has already recorded a kill, so an exit that overtook it can only be noted. */
static void note_exit_before_kill(const struct remote_node *n, int status) {
    struct world *w = n->peer->remote->host->user.world;
    if (n->powerless || n->signalled) return;
    world_log(w, n->id, "had %s %d just before harrow killed it",
              WIFEXITED(status) ? "exited by itself with status" : "died of signal",
              WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    world_warn(w, "a node exited while a kill was on its way to its host; no check has judged that exit");
}

static void report_exit(struct remote_node *n, uint8_t program, int status) {
    struct host *h = n->peer->remote->host;
    n->process[program] = 0;
    h->user.on_exit(h->user.ctx, n->id, program, status);
}

void requests_on_exit(struct remote_node *n, const struct link_message *m) {
    uint64_t program = (uint64_t)message_number(m, "program");
    int status = (int)message_number(m, "status");
    if (!n || program >= PROGRAMS_MAX || n->peer->remote->finished) return;
    if (n->process[program] && n->process[program] == message_number(m, "process"))
        report_exit(n, (uint8_t)program, status);
    else
        note_exit_before_kill(n, status);
}

void requests_abandon(struct peer *p) {
    for (struct remote_node *n = p->remote->node; n < p->remote->node + NODES_MAX; n++)
        for (uint8_t i = 0; n->peer == p && i < PROGRAMS_MAX; i++)
            if (n->process[i]) report_exit(n, i, NOT_STARTED_STATUS);
}

static void send_signal(struct host *h, uint8_t node, uint8_t program, int signal) {
    remote_of(h)->node[node].signalled = true;
    request_for_node(h, node, TO_AGENT_SIGNAL, json_pack("{s:i, s:i}", "program", program, "signal", signal),
                     (struct bytes){0});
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
                (struct bytes){0});
    for (uint32_t node = 0; node < h->layout.size; node++)
        for (uint32_t i = 0; i < PROGRAMS_MAX; i++)
            if (nodes >> node & programs >> i & 1) r->node[node].process[i] = 0;
}

/* Every switch stops the frames from its own endpoints to the node. */
static int set_power(struct host *h, uint8_t node, bool on, struct error *e) {
    struct remote *r = remote_of(h);
    if (r->node[node].powerless == !on) return 0;
    r->node[node].powerless = !on;
    request_for_all(r, TO_AGENT_POWER, json_pack("{s:i, s:b}", "node", node, "on", on), (struct bytes){0});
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
    return (struct fault_evidence){0};
}

void requests_install(struct host_ops *ops) {
    ops->spawn = spawn;
    ops->signal = send_signal;
    ops->kill = kill_nodes;
    ops->reap = NULL;
    ops->power = set_power;
    ops->link = link_fault;
    ops->apply = apply_condition;
    ops->count = count_evidence;
}
