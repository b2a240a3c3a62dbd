/* The agent: executes the controller's requests on a local host that has only its share of the nodes, and reports
 * exits, evidence, samples and counters. The process ends when its connection does. */
#include "harness/worlds/hosts/remote/files.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/json.h"
#include "base/resources.h"

#define OUTPUT_POLL_NS (2 * NS_PER_MS) /* how exact the times of log lines are */
#define POLLS_PER_REPORT 25
#define START_WAIT_NS (600 * NS_PER_S) /* other hosts may still be receiving their copy of harrow */

void agent_send(struct agent *a, enum message_type type, json_t *json, struct bytes data) {
    link_send(a->link, LINK_CONTROL, (uint8_t)type, json, data);
}

static void send_problem(struct agent *a, const char *text) {
    if (!a->problem_sent) agent_send(a, FROM_AGENT_PROBLEM, NULL, bytes_str(text));
    a->problem_sent = true;
}

static void send_samples(struct agent *a) {
    const struct history *h = a->world.caller.history;
    for (; a->samples_sent < h->samples_count; a->samples_sent++) {
        const struct sample *s = &h->samples[a->samples_sent];
        agent_send(a, FROM_AGENT_SAMPLE,
                   json_pack("{s:I, s:i, s:i}", "time", (json_int_t)s->time_ns, "kind", s->kind, "node", s->node),
                   bytes_str(history_text(h, s->text)));
    }
    if (a->world.machine_fault) send_problem(a, a->world.machine_fault);
}

static void send_report(struct agent *a) {
    struct world_counters counters;
    a->host->ops->counters(a->host, &counters);
    agent_send(a, FROM_AGENT_COUNTERS, NULL, bytes_of(&counters, sizeof counters));
    send_samples(a);
}

static void on_timer(void *ctx, uint64_t tag) {
    struct agent *a = ctx;
    agent_files_send(a, 0);
    if (tag == 0) send_report(a);
    a->host->ops->set_timer(a->host, monotonic_ns() + OUTPUT_POLL_NS, (tag + 1) % POLLS_PER_REPORT);
}

static void on_node_exit(void *ctx, uint8_t node, uint8_t program, int status) {
    struct agent *a = ctx;
    uint32_t *process = &a->node[node].process[program];
    machine_on_exit(&a->machine, node, status);
    a->host->ops->check_machine(a->host);
    send_samples(a);
    agent_files_send(a, 1u << node);
    agent_send(a, FROM_AGENT_EXIT,
               json_pack("{s:i, s:i, s:I, s:i}", "node", node, "program", program, "process", (json_int_t)*process,
                         "status", status),
               (struct bytes){0});
    *process = 0;
}

static void on_no_effect(void *ctx, uint8_t node, const char *why) {
    agent_send(ctx, FROM_AGENT_NO_EFFECT, json_pack("{s:i}", "node", node), bytes_str(why));
}

static uint8_t node_of(const struct link_message *m) {
    return (uint8_t)message_number(m, "node");
}

static bool message_flag(const struct link_message *m, const char *key) {
    return json_true_at(m->json, key);
}

static void begin_run(struct agent *a, const struct link_message *m) {
    uint64_t start_ns = (uint64_t)message_number(m, "time"), now_ns = monotonic_ns();
    a->start_ns = start_ns < now_ns ? start_ns : now_ns;
    local_begin_at(a->host, a->start_ns);
}

/* Returns `count` strings from *at, in an array that ends with NULL. The caller frees it. */
static const char **unpack_strings(const char **at, json_int_t count) {
    const char **strings = xcalloc((size_t)count + 1, sizeof *strings);
    for (json_int_t i = 0; i < count; i++, *at += strlen(*at) + 1) strings[i] = *at;
    return strings;
}

static int spawn_with_control(struct agent *a, uint8_t node, struct host_program *p, struct error *e) {
    struct agent_node *n = &a->node[node];
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair))
        return error_set(e, "socketpair: %s", strerror(errno));
    control_open(&n->control, a->host, pair[0], a->link, FROM_AGENT_CONTROL, node, n->process[p->program]);
    p->control = pair[1];
    int failed = a->host->ops->spawn(a->host, node, p, e);
    close(pair[1]);
    return failed;
}

/* The controller takes the start for granted, so a failure is a problem of this host, followed by an exit. */
static void spawn(struct agent *a, const struct link_message *m) {
    const char *at = (const char *)m->data.data;
    const char **argv = unpack_strings(&at, message_number(m, "arguments"));
    const char **env = unpack_strings(&at, message_number(m, "variables"));
    struct host_program p = {argv, env, *at ? at : NULL, -1, .program = (uint8_t)message_number(m, "program")};
    at += strlen(at) + 1;
    p.input = bytes_of(at, m->data.size - (size_t)(at - (const char *)m->data.data));
    uint8_t node = node_of(m);
    struct error e, why;
    a->node[node].process[p.program] = (uint32_t)message_number(m, "process");
    if (message_flag(m, "control") ? spawn_with_control(a, node, &p, &why) : host_spawn(a->host, node, p, &why)) {
        error_set(&e, "cannot start n%u: %s", node + 1u, why.text);
        send_problem(a, e.text);
        on_node_exit(a, node, p.program, NOT_STARTED_STATUS);
    }
    free(argv);
    free(env);
}

static void deliver_control(struct agent *a, const struct link_message *m) {
    control_deliver(&a->node[node_of(m)].control, m);
}

static void send_signal(struct agent *a, const struct link_message *m) {
    uint8_t program = (uint8_t)message_number(m, "program");
    if (a->node[node_of(m)].process[program])
        a->host->ops->signal(a->host, node_of(m), program, (int)message_number(m, "signal"));
}

static void kill_nodes(struct agent *a, const struct link_message *m) {
    uint32_t nodes = (uint32_t)message_number(m, "nodes"), programs = (uint32_t)message_number(m, "programs");
    for (uint8_t node = 0; node < a->config.nodes; node++) {
        if (!(nodes >> node & 1)) continue;
        bool runs = false;
        a->host->ops->reap(a->host, node);
        for (uint32_t i = 0; i < PROGRAMS_MAX; i++) {
            if (!(programs >> i & 1)) continue;
            runs |= a->node[node].process[i] != 0;
            a->node[node].process[i] = 0;
        }
        a->affected += runs && message_flag(m, "begins");
    }
    a->host->ops->kill(a->host, nodes, programs);
    agent_files_send(a, nodes);
}

static void set_power(struct agent *a, const struct link_message *m) {
    struct error e;
    if (a->host->ops->power(a->host, node_of(m), message_flag(m, "on"), &e)) send_problem(a, e.text);
}

static void link_fault(struct agent *a, const struct link_message *m) {
    uint64_t *rule = map64_put(&a->rules, (uint64_t)message_number(m, "fault"), &(bool){false});
    struct active_fault f = {.rule = (uint32_t)*rule};
    struct error e = {"cannot apply a fault to a link"};
    if (!message_struct(m, &f.spec, sizeof f.spec) || a->host->ops->link(a->host, &f, message_flag(m, "begins"), &e))
        send_problem(a, e.text);
    *rule = f.rule;
    a->affected += (int64_t)f.evidence.affected;
    a->offered += (int64_t)f.evidence.offered;
}

static void apply_condition(struct agent *a, const struct link_message *m) {
    struct node_condition c;
    if (!message_struct(m, &c, sizeof c)) return;
    c.program = NULL;
    bool observed = a->host->ops->apply(a->host, node_of(m), (enum fault_kind)message_number(m, "kind"), &c);
    a->affected += observed && message_flag(m, "begins");
}

/* Returns by how much a total has grown since the last call with this key, or 0 at the first call. */
static int64_t growth(struct agent *a, uint64_t key, uint64_t total) {
    bool first;
    uint64_t *last = map64_put(&a->totals, key, &first), grown = first || total < *last ? 0 : total - *last;
    *last = total;
    return (int64_t)grown;
}

static void count_evidence(struct agent *a, const struct link_message *m) {
    struct fault_spec spec;
    if (!message_struct(m, &spec, sizeof spec)) return;
    struct fault_evidence total = a->host->ops->count(a->host, node_of(m), &spec, message_flag(m, "at_end"));
    uint64_t key = ((uint64_t)message_number(m, "fault") * NODES_MAX + node_of(m)) * 2;
    a->affected += growth(a, key, total.affected);
    a->offered += growth(a, key + 1, total.offered);
}

static void finish_run(struct agent *a, const struct link_message *m) {
    a->host->ops->add_final_samples(a->host);
}

static void answer_sync(struct agent *a, const struct link_message *m) {
    a->host->ops->check_machine(a->host);
    agent_files_send(a, a->nodes);
    send_report(a);
    link_send(a->link, LINK_BULK, FROM_AGENT_SYNCED, NULL, (struct bytes){0});
}

static void execute(struct agent *a, const struct link_message *m) {
    static agent_handler *const handlers[MESSAGE_TYPES] = {
        [TO_AGENT_BEGIN] = begin_run,         [TO_AGENT_SPAWN] = spawn,
        [TO_AGENT_CONTROL] = deliver_control, [TO_AGENT_SIGNAL] = send_signal,
        [TO_AGENT_KILL] = kill_nodes,         [TO_AGENT_POWER] = set_power,
        [TO_AGENT_LINK] = link_fault,         [TO_AGENT_APPLY] = apply_condition,
        [TO_AGENT_COUNT] = count_evidence,    [TO_AGENT_FINISH] = finish_run,
        [TO_AGENT_SYNC] = answer_sync,        [TO_AGENT_SET_UP] = agent_files_set_up,
        [TO_AGENT_DISK] = agent_files_disk,   [TO_AGENT_PIECE] = agent_files_piece,
        [TO_AGENT_NEED] = agent_files_need,   [TO_AGENT_FOLLOW] = agent_files_follow,
        [TO_AGENT_FETCH] = agent_files_fetch, [TO_AGENT_TAKEN] = agent_files_taken,
    };
    json_int_t fault = message_number(m, "fault"), time_ns = (json_int_t)monotonic_ns();
    assert(m->type < MESSAGE_TYPES && handlers[m->type]);
    a->affected = a->offered = 0;
    handlers[m->type](a, m);
    if (!fault) return;
    agent_send(a, FROM_AGENT_APPLIED,
               json_pack("{s:I, s:I, s:I, s:I, s:I}", "fault", fault, "sent", message_number(m, "sent"), "time",
                         time_ns, "affected", (json_int_t)a->affected, "offered", (json_int_t)a->offered),
               (struct bytes){0});
    send_samples(a);
}

static void on_requests(void *ctx) {
    struct agent *a = ctx;
    for (struct link_message m; link_receive(a->link, &m);) execute(a, &m);
}

static uint64_t now_ns(const struct world *w) {
    const struct agent *a = w->caller.ctx;
    return a->start_ns ? monotonic_ns() - a->start_ns : 0;
}

/* Takes what the local host reads of the controller's settings. Their pointers mean nothing here. */
static void take_config(struct agent *a, const struct world_config *c, const char *folder) {
    a->config = (struct world_config){.nodes = c->nodes,
                                      .spares = c->spares,
                                      .seed = c->seed,
                                      .network_given = c->network_given,
                                      .latency_ns = c->latency_ns,
                                      .jitter_ns = c->jitter_ns,
                                      .bandwidth = c->bandwidth,
                                      .regions = c->regions,
                                      .pcap = c->pcap,
                                      .pcap_snap_bytes = c->pcap_snap_bytes,
                                      .record = c->record,
                                      .folder = folder};
}

static int start_host(struct agent *a, const char *folder, int udp, struct error *e) {
    static const struct world_ops ops = {.now_ns = now_ns};
    struct link_message m;
    struct world_config config;
    if (!link_wait(a->link, &m, START_WAIT_NS) || m.type != TO_AGENT_START ||
        !message_struct(&m, &config, sizeof config))
        return error_set(e, "the controller did not start a run");
    uint32_t self = (uint32_t)message_number(&m, "self"), agents = (uint32_t)message_number(&m, "agents");
    struct error shortage = {""};
    resources_are_low(&shortage);
    umask(NODE_UMASK); /* only this user can enter the run's folder */
    take_config(a, &config, folder);
    a->target.has_data_folder = message_flag(&m, "has_data_folder");
    a->world = (struct world){.ops = &ops, .caller = {a, history_new(), .on_no_effect = on_no_effect}};
    machine_begin(&a->machine, &a->world);
    for (uint32_t i = 0; i < config.nodes; i++) a->nodes |= (uint32_t)(agent_of_node(i, agents) == self) << i;
    uint32_t endpoints = (1u << regions_endpoints(&config.regions, config.nodes)) - 1;
    struct host_user user = {&a->config, &a->target, &a->world,    NULL,        &a->machine,
                             a,          on_timer,   on_node_exit, on_requests, .elsewhere = endpoints & ~a->nodes};
    if (!(a->host = local_host_new(&user, e)) || a->host->ops->watch_calls(a->host, link_fd(a->link), e)) return -1;
    struct tunnel_options o = remote_placement(a->host, agents, self);
    o.socket = udp;
    o.link[0] = a->link;
    a->tunnel = tunnel_new(&o);
    agent_send(a, FROM_AGENT_READY,
               json_pack("{s:I, s:s}", "capabilities", (json_int_t)a->host->capabilities, "shortage", shortage.text),
               bytes_str(folder));
    return 0;
}

int agent_serve(struct error *e) {
    static struct agent agent;
    const char *folder;
    int udp = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0); /* for direct links, so before the namespaces */
    if (!(agent.link = agent_begin(&folder, e))) return -1;
    if (start_host(&agent, folder, udp, e)) return -1;
    on_timer(&agent, 0);
    on_requests(&agent);
    for (;;) agent.host->ops->run(agent.host, UINT64_MAX, &(bool){false});
}
