/* The driver for nodes that a target file describes. The file's functions build each node's command line, read its
 * status, and send the clients' requests. */
#include "harness/worlds/cluster/target_file/nodes.h"

#include <stdlib.h>

#include "harness/worlds/cluster/inside.h"
#include "harness/worlds/cluster/prepare.h"

_Static_assert(THIRD_PARTY_PROGRAMS_MAX < PROGRAMS_MAX && THIRD_PARTY_NAME_MAX <= PROGRAM_NAME_MAX,
               "programs must fit");

static uint64_t now_ns(void *cluster) {
    return world_now_ns(&((struct cluster *)cluster)->world);
}

static void wake_at(void *cluster, uint64_t time_ns, uint32_t client) {
    struct cluster *c = cluster;
    cluster_set_timer(c, c->start_ns + time_ns, TIMER_CLIENT, client);
}

static void submit_call(void *cluster, uint32_t client, uint64_t token, const struct third_party_call *what) {
    struct cluster *c = cluster;
    c->host->ops->enter(c->host, regions_client_endpoint(&c->config.regions, c->config.nodes, client));
    third_party_submit(nodes_of(c)->pool, client, token, what);
    c->host->ops->enter(c->host, (uint8_t)c->config.nodes);
}

static void trace_completion(const struct world *w, const struct completion *done) {
    const struct history *h = w->caller.history;
    struct buffer line = {0};
    buffer_printf(&line, "%12.6f  operation %u ends: %s ", (double)world_now_ns(w) / 1e9, done->op,
                  history_status_names[done->status]);
    history_value_print(h, done->result, &line);
    buffer_printf(&line, "%s%s", done->error == NO_STRING ? "" : " ", history_text(h, done->error));
    w->trace(w->trace_ctx, (char *)line.data);
    buffer_free(&line);
}

/* Adds a client's result to the trace hash and passes it to the caller. A string is hashed by its text, because its id
 * depends on what else the history holds. */
static void on_complete(void *cluster, const struct completion *done) {
    struct cluster *c = cluster;
    struct value v = done->result;
    uint64_t word = v.kind == VALUE_INT ? (uint64_t)v.integer : v.first + v.size;
    if (v.kind == VALUE_STRING) word = hash_bytes(history_text_bytes(c->world.caller.history, v.string), 0);
    if (c->host->ops->hash)
        c->host->ops->hash(c->host, hash_mix((uint64_t)done->op << 8 | done->status, (uint64_t)v.kind << 60 ^ word));
    if (c->world.trace) trace_completion(&c->world, done);
    c->world.caller.on_complete(c->world.caller.ctx, done);
}

static void on_client_start(void *cluster, uint32_t client, bool begins) {
    const struct cluster *c = cluster;
    if (c->start_ns && c->world.caller.on_client_start)
        c->world.caller.on_client_start(c->world.caller.ctx, client, begins);
}

struct third_party_clients cluster_clients(struct cluster *c) {
    struct world_caller caller = {c, c->world.caller.history, .on_complete = on_complete,
                                  .on_client_start = on_client_start};
    return (struct third_party_clients){.config = &c->config,
                                        .other_sides = c->world.other_sides,
                                        .non_members = &c->world.non_members,
                                        .caller = caller,
                                        .nodes = c->config.nodes,
                                        .not_serving = c->kinds.not_serving,
                                        .prng = &c->host->client_prng,
                                        .ctx = c,
                                        .now_ns = now_ns,
                                        .wake_at = wake_at};
}

static int open_nodes(struct cluster *c, struct error *e) {
    const struct target *t = c->target;
    struct host *h = c->host;
    struct file_nodes *f = c->driver_state = xcalloc(1, sizeof *f);
    if (*c->config.mutant) return error_set(e, "%s has no mutants; only the bundled targets have them", t->spec);
    if (c->config.record) return error_set(e, "only bundled targets can be recorded; remove --record for %s", t->spec);
    if (!(f->file = third_party_load(t->name, t->text, e))) return -1;
    if (!(f->settings = third_party_settings(f->file, t->spec, e))) return -1;
    if (third_party_kinds(t->file, founders_count(c), &c->kinds, e)) return -1;
    c->world.not_serving = c->kinds.not_serving;
    const char *missing = h->files ? NULL : third_party_missing(f->file);
    if (missing) return error_set(e, "cannot run %s here: %s", t->spec, missing);
    h->layout.commands.log_folder = c->config.folder;
    h->layout.settings = (const char *const *)f->settings;
    if (t->changes_members) {
        f->members = file_members_new();
        c->world.membership = &cluster_membership_ops;
    }
    uint32_t slots = c->config.clients + (f->members ? c->config.nodes : 0);
    if (!(f->pool = third_party_pool_new(f->file, &h->layout, slots, e))) return -1;
    f->clients = cluster_clients(c);
    f->clients.target = f->file;
    f->clients.pool = f->pool;
    f->clients.submit = submit_call;
    third_party_clients_open(&f->clients);
    if (h->ops->watch_calls && h->ops->watch_calls(h, third_party_pool_fd(f->pool), e)) return -1;
    third_party_poll(f->pool, h->poll_ns);
    return 0;
}

static void close_nodes(struct cluster *c) {
    struct file_nodes *f = nodes_of(c);
    if (c->host->ops->watch_calls) c->host->ops->watch_calls(c->host, -1, NULL);
    if (f->pool) third_party_pool_free(f->pool);
    third_party_clients_close(&f->clients);
    file_members_free(f->members);
    third_party_settings_free(f->settings);
    third_party_free(f->file);
    free(f);
}

static int add_programs(struct cluster *c, uint8_t node, const struct third_party_command *command, struct error *e) {
    for (size_t i = 0; i < command->programs_count; i++)
        if (node_add_program(c, node, command->programs[i].name, e)) return -1;
    return 0;
}

static int spawn_program(struct cluster *c, uint8_t node, uint8_t program, const struct third_party_command *command,
                         struct error *e) {
    if (program > command->programs_count ||
        (program && strcmp(command->programs[program - 1].name, c->node[node].program[program].name) != 0))
        return error_set(e, "node() must return the same programs at each start");
    if (program) command = &command->programs[program - 1];
    const char **env = inside_follow(c, node, program, (const char *const *)command->env);
    struct host_program p = {.argv = (const char *const *)command->argv,
                             .env = env,
                             .directory = c->host->layout.nodes[node].folder,
                             .control = -1,
                             .program = program};
    int failed = prepare_spawn(c->host, node, &p, e);
    free(env);
    if (failed) return -1;
    third_party_node_started(nodes_of(c)->pool, node);
    if (command->has_ready) third_party_await_program(nodes_of(c)->pool, node, program);
    return 0;
}

static int start_node(struct cluster *c, uint8_t node, uint8_t program, struct error *e) {
    struct third_party_command command;
    if (prepare_joining_node(c, nodes_of(c)->file, node, e)) return -1;
    if (c->node[node].preparing) return 0;
    if (node_command(c, nodes_of(c)->file, node, &command, e)) return -1;
    int failed = program == 0 && command.programs_count ? add_programs(c, node, &command, e)
                                                        : spawn_program(c, node, program, &command, e);
    third_party_command_free(&command);
    return failed;
}

static struct node_report report_node(const struct cluster *c, uint8_t node) {
    struct third_party_node_state s;
    third_party_node_state(nodes_of(c)->pool, node, &s);
    struct node_status status = {.up = s.ready,
                                 .role = s.role,
                                 .leader = s.leader,
                                 .term = s.term,
                                 .led_term = s.led_term,
                                 .commit_index = s.applied_index,
                                 .applied_index = s.applied_index,
                                 .last_index = s.last_index};
    return (struct node_report){status, s.served, s.error, s.mistake, s.starting};
}

static uint8_t current_leader(const struct cluster *c) {
    return third_party_leader(nodes_of(c)->pool);
}

static bool transfer_leadership(struct cluster *c, uint8_t from, uint8_t to) {
    return third_party_transfer(nodes_of(c)->pool, from, to);
}

static bool start_clients(struct cluster *c) {
    return third_party_clients_start(&nodes_of(c)->clients);
}

static uint8_t submit_operation(struct cluster *c, uint32_t client, const struct world_op *op) {
    return third_party_clients_submit(&nodes_of(c)->clients, client, op);
}

static void on_timer(struct cluster *c, uint32_t client, bool send) {
    if (client == c->config.clients)
        file_members_on_timer(c);
    else
        third_party_clients_on_timer(&nodes_of(c)->clients, client);
}

static void on_call_done(void *cluster, uint32_t slot, uint64_t token, enum third_party_status status,
                         const struct third_party_value *result, const char *reason, enum error_kind kind) {
    struct cluster *c = cluster;
    if (slot < c->config.clients)
        third_party_clients_on_done(&nodes_of(c)->clients, slot, token, status, result, reason, kind);
    else
        file_members_on_done(c, (uint8_t)(slot - c->config.clients), status, reason, kind);
}

static void on_calls(struct cluster *c) {
    third_party_drain(nodes_of(c)->pool, c, on_call_done);
}

static void record_moment_counts(struct cluster *c) {
    uint64_t count;
    const char *text;
    for (size_t i = 0; (text = third_party_moment(nodes_of(c)->file, i, &count)); i++)
        history_moment(c->world.caller.history, text, count);
}

static void read_digest(struct cluster *c, uint8_t node, struct node_digest *out) {
    third_party_digest(nodes_of(c)->pool, node, out);
}

const struct driver file_driver = {open_nodes,  close_nodes,    start_node,           NULL,
                                   report_node, current_leader, transfer_leadership,  submit_operation,
                                   on_timer,    on_calls,       record_moment_counts, 60 * NS_PER_S,
                                   read_digest, start_clients,  &file_driver_members};
