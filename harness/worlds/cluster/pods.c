/* The life of a node that is a Kubernetes pod. probes.c runs its probes.
 *
 * The node's only program is each init container in turn, and then the main container. The supervisor restarts that
 * program like any other, and the pod stays the same. A deleted pod is replaced at the node's next start. */
#include "harness/worlds/cluster/internal.h"

#include <stdlib.h>
#include <sys/param.h>

/* The kubelet leaves this much after the signal, however long pre_stop took. */
#define SIGNAL_GRACE_NS_MIN (2 * NS_PER_S)

static bool runs_main_container(const struct cluster *c, uint8_t node) {
    return c->node[node].runs && !*c->node[node].pod.init_name;
}

static bool exists(const struct pod *pod) {
    return pod->number && !pod->is_deleted;
}

bool pod_is_ready(const struct cluster *c, uint8_t node) {
    return c->node[node].pod.is_ready && !node_is_draining(c, node);
}

uint8_t pod_awaited_by(const struct cluster *c, uint8_t node) {
    const struct pod_options *options = pod_options_of(c, node);
    if (!options || !options->is_ordered || exists(&c->node[node].pod)) return NODE_NONE;
    EACH_PLACE(other, service_of_node(&c->target->services, node)->nodes & first_nodes(node) & ~c->faults.dead)
        if (!pod_is_ready(c, (uint8_t)other) && !c->node[other].completed) return (uint8_t)other;
    return NODE_NONE;
}

void pod_before_start(struct cluster *c, uint8_t node) {
    struct pod *pod = &c->node[node].pod;
    if (!pod_options_of(c, node) || exists(pod)) return;
    *pod = (struct pod){.number = pod->number + 1};
    if (pod->number == 1) return;

    log_node_event(c, node, "was deleted, and starts as a new pod");
    c->node[node].program[0].backoff_ns = 0;
    const struct host_names *names = c->host->dynamic_names;
    if (names && names->table.current[node]) node_move(c, node, &(struct fault_spec){.kind = FAULT_KILL});
}

void pod_on_kill_fault(struct cluster *c, uint8_t node, const struct fault_spec *spec) {
    struct pod *pod = &c->node[node].pod;
    pod->is_deleted |= spec->kill.deletes || spec->kill.wipe;
    if (spec->kind == FAULT_POWER) pod->init_done = 0; /* after a reboot, the kubelet runs them again */
}

static void cancel_actions(struct cluster *c, uint8_t node) {
    struct pod *pod = &c->node[node].pod;
    c->driver->cancel_pod_actions(c, node);
    for (size_t i = 0; i < POD_PRE_STOP; i++) pod->probe[i] = (struct probe_state){0};
}

void pod_on_stopped(struct cluster *c, uint8_t node) {
    struct pod *pod = &c->node[node].pod;
    if (!pod->number) return;
    cancel_actions(c, node);
    if (!pod->is_unhealthy && !c->is_recovering) pod->last_stop = NULL;
    pod->has_started = pod->is_ready = pod->was_ready = pod->is_unhealthy = false;
}

bool pod_begin_pre_stop(struct cluster *c, uint8_t node, uint64_t grace_ns) {
    const struct pod_options *options = pod_options_of(c, node);
    if (!options) return false;
    cancel_actions(c, node);
    addresses_update_names(c); /* it is no longer ready */
    if (!options->actions[POD_PRE_STOP].given || !runs_main_container(c, node)) return false;
    c->node[node].program[0].kill_due_ns = UINT64_MAX; /* until the signal is sent */
    c->node[node].pod.grace_end_ns = host_now_ns(c) + grace_ns;
    c->driver->start_pod_action(c, node, POD_PRE_STOP, grace_ns);
    return true;
}

void pod_on_action_done(struct cluster *c, uint8_t node, enum pod_action action, const char *failure) {
    if (!node_still_runs(c, node)) return;
    if (action != POD_PRE_STOP) {
        probes_on_result(c, node, action, failure);
        addresses_update_names(c); /* its readiness may have changed */
        return;
    }

    if (failure) world_log(&c->world, node, "gets its stop signal although pre_stop failed: %s", failure);
    c->node[node].program[0].kill_due_ns = MAX(c->node[node].pod.grace_end_ns, host_now_ns(c) + SIGNAL_GRACE_NS_MIN);
    node_send_stop_signal(c, node, 0);
}

/* Returns why the pod is not ready, or NULL if its last exit or nothing says that. */
static char *describe_trouble(const struct cluster *c, uint8_t node) {
    const struct node *n = &c->node[node];
    const struct pod *pod = &n->pod;
    uint8_t awaited = pod_awaited_by(c, node);
    if (!n->runs && awaited != NODE_NONE) return xformat("it waits until %s is ready", node_name(awaited).text);
    if (n->runs && *pod->init_name) return xformat("its init container %s has not completed", pod->init_name);
    if (pod->last_stop && (n->runs || !*pod->init_name)) return xformat("it was stopped because %s", pod->last_stop);
    if (!n->runs || node_is_draining(c, node)) return NULL;

    enum pod_action kind = pod->has_started ? POD_READINESS : POD_STARTUP;
    if (!pod->probe[kind].failure) return xformat("its %s probe has not succeeded yet", pod_action_names[kind]);
    return xformat("its %s probe fails: %s", pod_action_names[kind], pod->probe[kind].failure);
}

void pod_amend_report(const struct cluster *c, uint8_t node, struct node_report *r) {
    const struct pod_options *options = pod_options_of(c, node);
    if (!options) return;
    const struct node *n = &c->node[node];
    bool is_ready = pod_is_ready(c, node);
    r->is_awaited = !r->status.up && !n->completed;
    r->status.up = is_ready && !service_of_node(&c->target->services, node)->once;
    r->has_served &= n->pod.was_ready;

    const struct probe_state *liveness = &n->pod.probe[POD_LIVENESS];
    bool was_restarted = c->start_ns && n->program[0].started_ns > c->start_ns;
    bool is_proven = liveness->successes || (!liveness->failures && !was_restarted);
    r->status.on_probation = options->actions[POD_LIVENESS].given && !n->completed && (!is_ready || !is_proven);

    char *trouble = is_ready || n->completed ? NULL : describe_trouble(c, node);
    struct history *h = c->world.caller.history;
    if (trouble) r->status.trouble = history_text(h, history_intern(h, trouble));
    free(trouble);
}
