/* Starts, stops and restarts the nodes. A node that exits by itself is restarted after a second, as a service manager
 * would do. */
#include "harness/cluster/internal.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "targets/node/node.h"

#define RESTART_DELAY_NS NS_PER_S
#define START_POLL_NS (10 * NS_PER_MS)
#define START_MISTAKE_NS_MAX (10 * NS_PER_S)    /* the shorter wait if the target file has a mistake */
#define START_INTERRUPTED_NS_MAX (3 * NS_PER_S) /* and after Ctrl-C or SIGTERM */

static void record_node_state(const struct cluster *c, uint8_t node, enum sample_kind kind) {
    world_sample(&c->world, (struct sample){.kind = (uint8_t)kind, .node = node}, NULL);
}

void node_start_at(struct cluster *c, uint8_t node, uint64_t host_ns) {
    c->node[node].start_due_ns = host_ns;
    cluster_set_timer(c, host_ns, TIMER_START, node);
}

/* Schedules a restart. Does nothing before the run begins, because a failure then aborts the whole start. */
static void restart_later(struct cluster *c, uint8_t node) {
    if (c->start_ns) node_start_at(c, node, host_now_ns(c) + RESTART_DELAY_NS);
}

int node_set_power(struct cluster *c, uint8_t node, bool on, struct error *e) {
    return c->host->ops->power ? c->host->ops->power(c->host, node, on, e) : 0;
}

static int start_node(struct cluster *c, uint8_t node, struct error *e) {
    struct stat log;
    if (node_set_power(c, node, true, e)) return -1;
    if (faults_fail_start(&c->faults, node)) return error_set(e, "a start-failure fault is active");
    c->node[node].log_start = stat(c->host->node[node].log_path, &log) == 0 ? (uint64_t)log.st_size : 0;
    errno = 0;
    if (c->driver->start(c, node, e)) {
        machine_on_failed_start(&c->machine, node, errno, e->text);
        return -1;
    }
    c->node[node].runs = true;
    if (c->start_ns) record_node_state(c, node, SAMPLE_NODE_UP);
    faults_reapply(&c->faults, node);
    return 0;
}

void node_on_start_timer(struct cluster *c, uint8_t node) {
    struct node *n = &c->node[node];
    struct error e;
    if (n->runs || n->stays_down || host_now_ns(c) < n->start_due_ns || faults_on_node(&c->faults, node).down) return;
    n->start_due_ns = UINT64_MAX;
    n->restarts += c->start_ns != 0;
    if (start_node(c, node, &e) == 0) return;
    char attempt[32] = "";
    if (n->restarts) snprintf(attempt, sizeof attempt, " (attempt %u)", n->restarts);
    snprintf(n->ended, sizeof n->ended, "did not start%s: %.*s", attempt, (int)sizeof n->ended - 60, e.text);
    log_node_event(c, node, n->ended);
    restart_later(c, node);
}

static void mark_stopped(struct cluster *c, uint8_t node) {
    c->node[node].runs = false;
    c->node[node].kill_due_ns = 0;
    if (c->driver->stopped) c->driver->stopped(c, node);
    record_node_state(c, node, SAMPLE_NODE_DOWN);
}

/* Returns whether the status shows a bug in `harrow node`. Exit codes 0 to 2 (after SIGTERM, a disk error or unusable
 * data) are normal, and so are the signals with which another process may kill the node. */
static bool is_crash(int status) {
    if (WIFEXITED(status)) return WEXITSTATUS(status) > 2;
    int signal = WTERMSIG(status);
    return signal != SIGKILL && signal != SIGTERM && signal != SIGINT && signal != SIGHUP;
}

static void report_exit(struct cluster *c, uint8_t node, int status, bool has_served) {
    struct node_exit x = {.node = node, .kind = EXIT_OF_NODE, .starting = !has_served};
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) x.kind = EXIT_KILLED;
    if (c->target->transparent && WIFEXITED(status) && WEXITSTATUS(status) == NODE_ASSERTION) x.kind = EXIT_ASSERTION;
    machine_on_exit(&c->machine, node, status);
    c->host->ops->check_machine(c->host);
    world_exit(&c->world, x, c->node[node].ended);
}

void node_on_exit(struct cluster *c, uint8_t node, int status) {
    struct node *n = &c->node[node];
    struct node_report report = c->driver->report(c, node);
    bool crash = c->target->transparent && is_crash(status), ordered = n->kill_due_ns && !crash;
    if (report.status.up) n->restarts = 0;
    describe_exit(n, node, c->host->node[node].log_path, status, ordered);
    n->exited_with_0 = status == 0;
    log_node_event(c, node, n->ended);
    mark_stopped(c, node);
    if (!ordered) report_exit(c, node, status, report.has_served);
    if (crash && !c->violation[0])
        snprintf(c->violation, sizeof c->violation, "n%u %.*s", node + 1u, (int)sizeof n->ended - 8, n->ended);
    n->stays_down = !ordered && c->target->stays_down;
    if (!n->stays_down) restart_later(c, node);
}

bool node_still_runs(struct cluster *c, uint8_t node) {
    if (c->node[node].runs && c->host->ops->reap) c->host->ops->reap(c->host, node);
    return c->node[node].runs;
}

void nodes_kill(struct cluster *c, uint32_t nodes) {
    c->host->ops->kill(c->host, nodes);
    for (uint8_t node = 0; node < c->config.nodes; node++) {
        if (!(nodes >> node & 1)) continue;
        if (c->driver->report(c, node).status.up) c->node[node].restarts = 0;
        mark_stopped(c, node);
    }
}

void node_begin_grace(struct cluster *c, uint8_t node, uint64_t grace_ns) {
    struct node *n = &c->node[node];
    if (n->kill_due_ns) return;
    n->kill_due_ns = host_now_ns(c) + grace_ns;
    c->host->ops->signal(c->host, node, SIGTERM);
    cluster_set_timer(c, n->kill_due_ns, TIMER_KILL, node);
}

void node_end_grace(struct cluster *c, uint8_t node) {
    if (!c->node[node].kill_due_ns || !node_still_runs(c, node)) return;
    log_node_event(c, node, "still ran when the time after SIGTERM was over, and was killed");
    nodes_kill(c, 1u << node);
}

/* Checks a node that is not up yet. Returns -1 and sets e if it has exited or has taken too long to start. */
static int check_start_progress(struct cluster *c, uint8_t node, uint64_t waited_ns, struct error *e) {
    struct node_report report = c->driver->report(c, node);
    const char *advice = c->node[node].exited_with_0 ? ". If it is a daemon, make it stay in the foreground" : "";
    if (c->node[node].ended[0])
        return error_set(e, "the cluster did not start: n%u %.*s%s", node + 1u,
                         (int)(sizeof e->text - strlen(advice)) - 32, c->node[node].ended, advice);
    /* In simulated time, the kernel's watchdog handles interrupts. */
    bool interrupted = c->host->real_time && c->config.interrupts && *c->config.interrupts;
    if (interrupted && waited_ns >= START_INTERRUPTED_NS_MAX)
        return error_set(e, "interrupted before n%u answered requests; see its log: %s", node + 1u,
                         c->host->node[node].log_path);
    if (waited_ns < (report.mistake ? START_MISTAKE_NS_MAX : c->driver->start_ns_max)) return 0;
    return error_set(e, "n%u still does not answer requests after %.0f %s%s%.300s; see its log: %s", node + 1u,
                     (double)waited_ns / 1e9, c->host->real_time ? "s" : "simulated seconds",
                     *report.error.text ? ": " : "", report.error.text, c->host->node[node].log_path);
}

int supervisor_start_all(struct cluster *c, struct error *e) {
    uint64_t began_ns = host_now_ns(c);
    for (uint8_t node = 0; node < c->config.nodes; node++) node_start_at(c, node, c->host->node[node].start_ns);
    for (;;) {
        uint8_t node = 0;
        while (node < c->config.nodes && c->world.ops->node_status(&c->world, node).up) node++;
        if (node == c->config.nodes || c->world.halted) return 0;
        if (check_start_progress(c, node, host_now_ns(c) - began_ns, e)) return -1;
        c->host->ops->run(c->host, host_now_ns(c) + START_POLL_NS, &c->world.stopping);
    }
}
