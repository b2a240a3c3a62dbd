/* The host and the driver of fake_host.h. */
#include "tests/harness/worlds/cluster/fake_host.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"

static void (*prepare_host)(struct fake_host *h);
static char folder[32];

static struct fake_host *of(const struct host *h) {
    return (struct fake_host *)(uintptr_t)h;
}

static uint64_t now_ns(const struct host *h) {
    return of(h)->now_ns;
}

static void set_timer(struct host *h, uint64_t time_ns, uint64_t tag) {
    heap_push(&of(h)->timers, (struct heap_item){time_ns, ++of(h)->sequence, tag});
}

static void run(struct host *h, uint64_t until_ns, const bool *stop) {
    struct fake_host *t = of(h);
    while (t->timers.count && heap_top(&t->timers)->time_ns <= until_ns) {
        struct heap_item item = heap_pop(&t->timers);
        t->now_ns = item.time_ns;
        h->user.on_timer(h->user.ctx, item.payload);
    }
    t->now_ns = until_ns;
}

static int spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e) {
    struct fake_node *n = &of(h)->node[node];
    assert(!n->runs);
    errno = n->spawn_errno;
    if (n->spawn_error) return error_set(e, "%s", n->spawn_error);
    *n = (struct fake_node){.runs = true, .silent = n->silent, .starts = n->starts + 1};
    return 0;
}

static void send_signal(struct host *h, uint8_t node, uint8_t program, int signal) {
    assert(of(h)->node[node].runs);
    of(h)->node[node].last_signal = signal;
}

static void kill_nodes(struct host *h, uint32_t nodes, uint32_t programs) {
    for (uint8_t node = 0; node < NODES_MAX; node++)
        if (nodes >> node & 1) of(h)->node[node].runs = false;
}

static void reap(struct host *h, uint8_t node) {
    struct fake_node *n = &of(h)->node[node];
    if (!n->exited) return;
    n->runs = n->exited = false;
    h->user.on_exit(h->user.ctx, node, 0, n->exit_status);
}

static bool apply(struct host *h, uint8_t node, enum fault_kind kind, const struct node_condition *c) {
    struct fake_node *n = &of(h)->node[node];
    if (kind == FAULT_PAUSE) n->paused = n->runs && c->paused;
    return kind == FAULT_PAUSE && n->paused;
}

static struct fault_evidence count(struct host *h, uint8_t node, const struct fault_spec *spec, bool at_end) {
    return (struct fault_evidence){};
}

static void check_machine(struct host *h) {
}

static void free_host(struct host *h) {
    host_close_nodes(h, nullptr);
    folder_remove(folder);
    heap_free(&of(h)->timers);
    free(h);
}

static struct host *make_host(const struct host_user *user, struct error *e) {
    static const struct host_ops ops = {.free = free_host,
                                        .now_ns = now_ns,
                                        .set_timer = set_timer,
                                        .run = run,
                                        .spawn = spawn,
                                        .signal = send_signal,
                                        .kill = kill_nodes,
                                        .reap = reap,
                                        .apply = apply,
                                        .count = count,
                                        .check_machine = check_machine};
    struct fake_host *t = xcalloc(1, sizeof *t);
    host_init(&t->host, &ops, user);
    t->host.backend = BACKEND_LOCAL;
    int failed = !mkdtemp(strcpy(folder, "/tmp/harrow-host-XXXXXX"));
    for (uint8_t node = 0; node < user->config->nodes && !failed; node++)
        failed = host_open_log(&t->host, node, folder, e);
    assert(!failed);
    if (prepare_host) prepare_host(t);
    return &t->host;
}

static int open_nodes(struct cluster *c, struct error *e) {
    return 0;
}

static int start(struct cluster *c, uint8_t node, uint8_t program, struct error *e) {
    return c->host->ops->spawn(c->host, node, &(struct host_program){.control = -1}, e);
}

static struct node_report report(const struct cluster *c, uint8_t node) {
    bool serves = c->node[node].runs && !of(c->host)->node[node].silent;
    return (struct node_report){.status.up = serves, .has_served = serves};
}

struct cluster *fake_cluster_new(const struct target *target, void (*prepare)(struct fake_host *h), struct error *e) {
    static const struct driver driver = {
        .open = open_nodes, .start = start, .report = report, .start_ns_max = NS_PER_S};
    struct world_caller caller = {.history = history_new()};
    prepare_host = prepare;
    struct world *w = cluster_new_with(&(struct world_config){.nodes = 3}, caller, make_host, target, &driver, e);
    if (!w) history_free(caller.history);
    return (struct cluster *)w;
}

void fake_cluster_free(struct cluster *c) {
    history_free(c->world.caller.history);
    c->world.ops->free(&c->world);
}

struct fake_host *fake_host_of(const struct cluster *c) {
    return of(c->host);
}

void fake_node_exits(struct cluster *c, uint8_t node, int status) {
    of(c->host)->node[node].exited = true;
    of(c->host)->node[node].exit_status = status;
    reap(c->host, node);
}

void fake_node_writes(struct cluster *c, uint8_t node, const char *text) {
    ssize_t written = write(c->host->node[node].log[0].fd, text, strlen(text));
    assert(written == (ssize_t)strlen(text));
}
