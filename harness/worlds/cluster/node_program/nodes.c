/* The driver for node programs: starts each with pipes as its standard input and output, sends it `init`, and reads
 * and writes its lines without blocking. */
#include "harness/worlds/cluster/node_program/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#define PIPE_BYTES (64 << 10)
#define UNSENT_BYTES_MAX (64u << 20) /* for a program that is paused or does not read */
#define START_NS_MAX (60 * NS_PER_S) /* node_mistakes.c gives up earlier, and says why */

enum { READ_END, WRITE_END };

static int watch(const struct node_programs *np, int operation, uint8_t node, int fd, uint32_t events) {
    return epoll_ctl(np->epoll, operation, fd, &(struct epoll_event){events, {.u32 = node}});
}

static int open_pipe(int ends[2], int own_end) {
    return pipe2(ends, O_CLOEXEC) || fcntl(ends[own_end], F_SETFL, O_NONBLOCK) ||
           fcntl(ends[own_end], F_SETPIPE_SZ, PIPE_BYTES) < 0;
}

/* harrow also holds the program's ends of both pipes, so that it sees neither an end of file nor SIGPIPE: the
 * supervisor notices when a program has ended. */
static int pipes_open(struct node_programs *np, uint8_t node, struct error *e) {
    struct node_pipes *p = &np->node[node];
    *p = (struct node_pipes){{-1, -1}, {-1, -1}, .open = true};
    if (open_pipe(p->input, WRITE_END) || open_pipe(p->output, READ_END) ||
        watch(np, EPOLL_CTL_ADD, node, p->output[READ_END], EPOLLIN))
        return error_set(e, "cannot create the pipes of n%u: %s", node + 1u, strerror(errno));
    return 0;
}

/* May be called after pipes_open has failed. */
static void pipes_close(struct node_programs *np, uint8_t node) {
    struct node_pipes *p = &np->node[node];
    if (!p->open) return;
    watch(np, EPOLL_CTL_DEL, node, p->output[READ_END], 0); /* a child that is being forked may hold a copy */
    if (p->is_full) watch(np, EPOLL_CTL_DEL, node, p->input[WRITE_END], 0);
    for (int end = 0; end < 2; end++) {
        if (p->input[end] >= 0) close(p->input[end]);
        if (p->output[end] >= 0) close(p->output[end]);
    }
    buffer_free(&p->unsent);
    buffer_free(&p->unread);
    *p = (struct node_pipes){.initialized = p->initialized};
}

static void wake(const struct node_programs *np, uint8_t node) {
    struct host *h = np->cluster->host;
    if (h->ops->wake) h->ops->wake(h, node);
}

/* Writes what fits, and watches the pipe as long as something is left. */
static void flush(struct node_programs *np, uint8_t node) {
    struct node_pipes *p = &np->node[node];
    ssize_t written = write(p->input[WRITE_END], p->unsent.data + p->written, p->unsent.size - p->written);
    if (written > 0) {
        p->written += (size_t)written;
        p->watch.written += (size_t)written;
        wake(np, node);
    }
    if (2 * p->written >= p->unsent.size) {
        memmove(p->unsent.data, p->unsent.data + p->written, p->unsent.size -= p->written);
        p->written = 0;
    }
    if (p->is_full == (p->unsent.size > 0)) return;
    p->is_full = !p->is_full;
    watch(np, p->is_full ? EPOLL_CTL_ADD : EPOLL_CTL_DEL, node, p->input[WRITE_END], EPOLLOUT);
}

bool pipes_write(struct node_programs *np, uint8_t node, struct bytes line) {
    struct node_pipes *p = &np->node[node];
    if (p->unsent.size - p->written > UNSENT_BYTES_MAX) return false;
    buffer_append(&p->unsent, line.data, line.size);
    if (!p->is_full) flush(np, node);
    return true;
}

static void read_lines(struct node_programs *np, uint8_t node) {
    struct node_pipes *p = &np->node[node];
    struct buffer *b = &p->unread;
    buffer_reserve(b, PIPE_BYTES);
    ssize_t size = read(p->output[READ_END], b->data + b->size, PIPE_BYTES);
    if (size <= 0) return;
    if (size >= PIPE_BUF) wake(np, node); /* it may wait for room */
    uint8_t *line = b->data, *at = b->data + b->size, *end = at + size;
    for (; (at = memchr(at, '\n', (size_t)(end - at))); line = ++at)
        router_on_line(np, node, bytes_of(line, (size_t)(at - line)));
    b->size = (size_t)(end - line);
    if (line > b->data) memmove(b->data, line, b->size);
    if (b->size > LINE_BYTES_MAX) mistake_report(np, node, MISTAKE_LONG_LINE, bytes_of(b->data, b->size));
}

/* Reads and writes what it can without blocking. */
static void pipes_serve(struct cluster *c, uint8_t node) {
    struct node_programs *np = node_programs_of(c);
    if (c->world.activity.mistake.text) return; /* a node that floods must block, or its step would never end */
    if (np->node[node].is_full) flush(np, node);
    if (np->node[node].open) read_lines(np, node);
}

/* In real time: serves each node whose pipes are ready. */
static void pipes_poll(struct cluster *c) {
    struct epoll_event events[2 * NODES_MAX];
    int count = epoll_wait(node_programs_of(c)->epoll, events, 2 * NODES_MAX, 0);
    for (int i = 0; i < count; i++) pipes_serve(c, (uint8_t)events[i].data.u32);
}

static int open_nodes(struct cluster *c, struct error *e) {
    struct host *h = c->host;
    struct node_programs *np = c->driver_state = xcalloc(1, sizeof *np);
    np->cluster = c;
    np->leader = NODE_NONE;
    np->router = router_new();
    rpc_clients_open(np);
    if ((np->epoll = epoll_create1(EPOLL_CLOEXEC)) < 0) return error_set(e, "epoll_create1: %s", strerror(errno));
    /* They start together, because a message to a node that has not started would be lost. */
    for (uint8_t node = 0; node < c->config.nodes; node++) h->node[node].start_ns = 0;
    if (h->ops->watch_calls && h->ops->watch_calls(h, np->epoll, e)) return -1;
    mistakes_watch(np);
    return mistake_in_program(c->target->name, e);
}

static void close_nodes(struct cluster *c) {
    struct node_programs *np = node_programs_of(c);
    if (c->host->ops->watch_calls) c->host->ops->watch_calls(c->host, -1, nullptr);
    c->host->ops->kill(c->host, UINT32_MAX, ALL_PROGRAMS); /* or their logs would complain of the closed pipes */
    for (uint8_t node = 0; node < c->config.nodes; node++) pipes_close(np, node);
    rpc_clients_close(np);
    services_free(np->services);
    router_free(np->router);
    if (np->epoll >= 0) close(np->epoll);
    free(c->world.activity.mistake.text);
    free(c->world.activity.mistake.last_lines);
    free(np);
}

static void send_init(struct node_programs *np, uint8_t node) {
    const struct cluster *c = np->cluster;
    json_t *ids = json_array();
    char name[16];
    snprintf(name, sizeof name, "n%u", node_number(c, world_identity(&c->world, node)));
    for (uint32_t i = 0; i < founders_count(c); i++)
        json_array_append_new(ids, json_sprintf("n%u", i + !c->target->counts_from_0));
    router_send_to_copy(
        np, node, INIT_CLIENT, name,
        json_pack("{s:s, s:s, s:o, s:i}", "type", "init", "node_id", name, "node_ids", ids, "msg_id", 1));
}

static int start_node(struct cluster *c, uint8_t node, uint8_t program, struct error *e) {
    struct node_programs *np = node_programs_of(c);
    const struct target *t = node_target(c, node);
    const struct node_pipes *p = &np->node[node];
    int failed = pipes_open(np, node, e);
    const char **env = inside_follow(c, node, 0, (const char *const *)t->env);
    struct host_program process = {.argv = (const char *const *)t->argv,
                                   .env = env,
                                   .directory = c->host->layout.nodes[node].folder,
                                   .control = -1,
                                   .streams = (int[]){p->input[0], p->output[1], c->host->node[node].log[0].fd}};
    failed = failed || c->host->files->spawn(c->host, node, process, e);
    free(env);
    if (!failed) trace_process(np, node, true);
    failed ? pipes_close(np, node) : send_init(np, node);
    return -failed;
}

/* A fault drops what harrow has not read yet, because the node may have written it after its disk lost power. */
static void on_stopped(struct cluster *c, uint8_t node) {
    if (!c->faults.changing) pipes_serve(c, node);
    pipes_close(node_programs_of(c), node);
    mistakes_on_stop(node_programs_of(c), node);
    trace_process(node_programs_of(c), node, false);
    if (node_programs_of(c)->leader == node) node_programs_of(c)->leader = NODE_NONE;
}

static struct node_report report_node(const struct cluster *c, uint8_t node) {
    const struct node_programs *np = node_programs_of(c);
    const struct node_pipes *p = &np->node[node];
    bool ready = p->initialized && !p->lacks_topology, up = p->open && ready;
    struct observation seen = {.answers = up,
                               .has_answered = true,
                               .asked_ns = world_now_ns(&c->world),
                               .has_role = np->has_had_leader,
                               .role_seen = up,
                               .role_from_ns = np->role_since_ns[node],
                               .role_to_ns = world_now_ns(&c->world),
                               .group = first_nodes(c->config.nodes)};
    uint8_t role = np->leader == node ? ROLE_LEADER : ROLE_FOLLOWER;
    return (struct node_report){{.up = up, .role = role, .leader = NODE_NONE, .seen = seen}, ready};
}

/* Programs do not say who leads. So the leader is the node that has last sent what only a leader sends, unless the
 * message has an older `term` than those of the present leader. */
void leader_on_message(struct node_programs *np, const struct message *message) {
    const struct cluster *c = np->cluster;
    if (message->from >= founders_count(c) || strcmp(message_type(message), c->target->leader_sends) != 0) return;
    double term = json_number_at(message->body, "term");
    if (np->leader != NODE_NONE && term < np->leader_term) return;
    if (np->leader != message->from) {
        np->role_since_ns[message->from] = world_now_ns(&c->world);
        if (np->leader != NODE_NONE) np->role_since_ns[np->leader] = world_now_ns(&c->world);
    }
    np->has_had_leader = true;
    np->leader = message->from;
    np->leader_term = term;
}

static uint8_t current_leader(const struct cluster *c) {
    return node_programs_of(c)->leader;
}

static void on_timer(struct cluster *c, uint32_t client, bool send) {
    struct node_programs *np = node_programs_of(c);
    send ? router_on_timer(np) : client == WATCH_TIMER ? mistakes_watch(np) : rpc_clients_on_timer(np, client);
}

const struct driver node_program_driver = {.open = open_nodes,
                                           .close = close_nodes,
                                           .start = start_node,
                                           .stopped = on_stopped,
                                           .report = report_node,
                                           .leader = current_leader,
                                           .submit = rpc_clients_submit,
                                           .call = rpc_clients_send,
                                           .on_timer = on_timer,
                                           .on_calls = pipes_poll,
                                           .on_step = pipes_serve,
                                           .link = router_link_fault,
                                           .add_final_samples = mistakes_on_end,
                                           .start_ns_max = START_NS_MAX};
