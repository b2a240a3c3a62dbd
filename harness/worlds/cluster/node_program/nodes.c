/* The driver for node programs: starts each with its pipes, and sends it `init`. */
#include "harness/worlds/cluster/node_program/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/json.h"
#include "harness/worlds/cluster/inside.h"

#define START_NS_MAX (60 * NS_PER_S) /* mistakes.c gives up earlier, and says why */

static int open_nodes(struct cluster *c, struct error *e) {
    struct host *h = c->host;
    struct maelstrom *m = c->driver_state = xcalloc(1, sizeof *m);
    m->cluster = c;
    m->leader = NODE_NONE;
    m->router = router_new();
    m->operations = xcalloc(c->config.clients, sizeof *m->operations);
    h->reads_below = xformat("%s/", c->target->folder); /* its modules are part of the program */
    if ((m->epoll = epoll_create1(EPOLL_CLOEXEC)) < 0) return error_set(e, "epoll_create1: %s", strerror(errno));
    c->world.capabilities = c->faults.capabilities = (c->world.capabilities & ~FAULT_LINK_FILTERS) | FAULT_AIMED;
    /* They start together, because a message to a node that has not started would be lost. */
    for (uint8_t node = 0; node < c->config.nodes; node++) h->node[node].start_ns = 0;
    if (h->ops->watch_calls && h->ops->watch_calls(h, m->epoll, e)) return -1;
    mistakes_watch(m);
    return mistake_in_program(c->target->name, e) ? -1 : rpc_clients_open(m, e);
}

static void close_nodes(struct cluster *c) {
    struct maelstrom *m = maelstrom_of(c);
    if (c->host->ops->watch_calls) c->host->ops->watch_calls(c->host, -1, NULL);
    c->host->ops->kill(c->host, UINT32_MAX, ALL_PROGRAMS); /* or their logs would complain of the closed pipes */
    for (uint8_t node = 0; node < c->config.nodes; node++) pipes_close(m, node);
    rpc_clients_close(m);
    services_free(m->services);
    router_free(m->router);
    if (m->epoll >= 0) close(m->epoll);
    free(c->world.mistake.text);
    free(c->world.mistake.last_lines);
    free(m->operations);
    free(m);
}

static void send_init(struct maelstrom *m, uint8_t node) {
    const struct cluster *c = m->cluster;
    json_t *ids = json_array();
    char name[16];
    snprintf(name, sizeof name, "n%u", node_number(c, node));
    for (uint32_t i = 0; i < c->config.nodes; i++)
        json_array_append_new(ids, json_sprintf("n%u", i + !c->target->counts_from_0));
    router_send(m, (uint8_t)c->config.nodes, INIT_CLIENT, name,
                json_pack("{s:s, s:s, s:o, s:i}", "type", "init", "node_id", name, "node_ids", ids, "msg_id", 1));
}

static int start_node(struct cluster *c, uint8_t node, uint8_t program, struct error *e) {
    struct maelstrom *m = maelstrom_of(c);
    const struct target *t = node_target(c, node);
    const struct node_pipes *p = &m->node[node];
    int failed = pipes_open(m, node, e);
    const char **env = inside_follow(c, node, 0, (const char *const *)t->env);
    struct host_program process = {.argv = (const char *const *)t->argv,
                                   .env = env,
                                   .directory = c->host->layout.nodes[node].folder,
                                   .control = -1,
                                   .streams = (int[]){p->input[0], p->output[1], c->host->node[node].log[0].fd}};
    failed = failed || host_spawn(c->host, node, process, e);
    free(env);
    if (!failed) trace_process(m, node, true);
    failed ? pipes_close(m, node) : send_init(m, node);
    return -failed;
}

/* A fault drops what harrow has not read yet, because the node may have written it after its disk lost power. */
static void on_stopped(struct cluster *c, uint8_t node) {
    if (!c->faults.changing) pipes_serve(c, node);
    pipes_close(maelstrom_of(c), node);
    mistakes_on_stop(maelstrom_of(c), node);
    trace_process(maelstrom_of(c), node, false);
    if (maelstrom_of(c)->leader == node) maelstrom_of(c)->leader = NODE_NONE;
}

static struct node_report report_node(const struct cluster *c, uint8_t node) {
    const struct node_pipes *p = &maelstrom_of(c)->node[node];
    bool ready = p->initialized && !p->lacks_topology;
    return (struct node_report){{.up = p->open && ready, .leader = NODE_NONE}, ready};
}

/* Programs do not say who leads. So the leader is the node that has last sent what only a leader sends, unless the
 * message has an older `term` than those of the present leader. */
void leader_on_message(struct maelstrom *m, const struct message *message) {
    const struct cluster *c = m->cluster;
    if (message->from >= c->config.nodes || strcmp(message_type(message), c->target->leader_sends) != 0) return;
    double term = json_number_at(message->body, "term");
    if (m->leader != NODE_NONE && term < m->leader_term) return;
    m->leader = message->from;
    m->leader_term = term;
}

static uint8_t current_leader(const struct cluster *c) {
    return maelstrom_of(c)->leader;
}

static uint8_t submit(struct cluster *c, uint32_t client, const struct world_op *op) {
    maelstrom_of(c)->operations[client] = op->op;
    return rpc_clients_submit(c, client, op);
}

static void on_timer(struct cluster *c, uint32_t client, bool send) {
    struct maelstrom *m = maelstrom_of(c);
    send ? router_on_timer(m) : client == WATCH_TIMER ? mistakes_watch(m) : rpc_clients_on_timer(m, client);
}

const struct driver program_driver = {.open = open_nodes,
                                      .close = close_nodes,
                                      .start = start_node,
                                      .stopped = on_stopped,
                                      .report = report_node,
                                      .leader = current_leader,
                                      .submit = submit,
                                      .on_timer = on_timer,
                                      .on_calls = pipes_poll,
                                      .on_step = pipes_serve,
                                      .link = router_link_fault,
                                      .add_final_samples = mistakes_on_end,
                                      .start_ns_max = START_NS_MAX};
