/* The life of a node that is a Kubernetes pod. probes.c runs its probes, pod_stops.c stops its containers, and
 * restarts.c has their back-off. The paths below are those of kubernetes/kubernetes.
 *
 *   state        next         when
 *   gone         pending      its owner creates a pod (see `create`)
 *   pending      running      the init containers have completed, or have started if they keep running
 *   running      ready        all containers run, and their probes say that they are ready
 *   ready        running      one of them has stopped, or has failed a probe
 *   any          pending      the power fails; after the reboot, it has a new address, and its init containers run
 *   any          terminating  the pod is deleted
 *   terminating  gone         its last container has ended; until then, none of them restarts
 *
 * The sources are pkg/kubelet/pod_workers.go for the end of a pod, computePodActions in
 * pkg/kubelet/kuberuntime/kuberuntime_manager.go for the order of starts, and pkg/kubelet/status/generate.go for
 * readiness.
 *
 * Program 0 of the node is each ordinary init container in turn, and then the first container. The other programs are
 * the sidecars. The supervisor starts and restarts them like any other program, but asks pod_may_start first. */
#include "harness/worlds/cluster/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cluster/routes.h"

/* The default of --node-monitor-grace-period (pkg/controller/nodelifecycle/config/v1alpha1/defaults.go). */
#define NODE_MONITOR_GRACE_NS (50 * NS_PER_S)
/* The kubelet does not wait until the news of a deletion has passed the EndpointSlice controller and kube-proxy.
 * Kubernetes promises no time for that; this is an assumption. */
#define ENDPOINT_LAG_NS (100 * NS_PER_MS)
#define SUFFIX_LETTERS "bcdfghjklmnpqrstvwxz" /* without vowels, as in the names that Kubernetes generates */
#define SUFFIX_LENGTH 5
#define SUFFIX_STRIDE 1299709u /* a prime, so that the suffixes of a node's pods differ from each other */

const struct pod_options *pod_options_of(const struct cluster *c, uint8_t node) {
    return third_party_pod(c->target->file, node_of_pod(c, node));
}

static bool is_ready(const struct cluster *c, uint8_t node) {
    return c->node[node].pod.state == POD_READY;
}

static void set_gone(struct cluster *c, uint8_t node) {
    struct pod *pod = &c->node[node].pod;
    *pod = (struct pod){POD_GONE, .number = pod->number, .failed_runs = pod->failed_runs,
                        .listed_until_ns = pod->listed_until_ns};
    for (size_t i = 0; i < PROGRAMS_MAX; i++) c->node[node].program[i].backoff_ns = 0;
}

void pod_update(struct cluster *c, uint8_t node) {
    struct node *n = &c->node[node];
    struct pod *pod = &n->pod;
    bool all_ready = true;
    EACH_PLACE(i, n->programs) all_ready &= pod->container[i].run.is_ready && !pod->container[i].run.stop;

    if (pod->state == POD_TERMINATING && !n->runs) set_gone(c, node);
    if (pod->state == POD_PENDING && n->runs & 1 && !*pod->init_name) pod->state = POD_RUNNING;
    if (pod->state == POD_RUNNING || pod->state == POD_READY) pod->state = all_ready ? POD_READY : POD_RUNNING;
    pod->was_ready |= pod->state == POD_READY;
    addresses_update_names(c);
}

int pod_add_containers(struct cluster *c, uint8_t node, struct error *e) {
    const struct pod_options *options = pod_options_of(c, node);
    struct node *n = &c->node[node];
    for (uint8_t i = 0; options && i <= options->sidecars_count; i++) {
        const char *name = pod_container(options, i)->name;
        snprintf(n->program[i].name, PROGRAM_NAME_MAX, "%s", name ? name : "");
        n->programs |= 1u << i;
        if (i && host_open_program_log(c->host, node, i, name, e)) return -1;
    }
    return 0;
}

uint8_t pod_awaited_by(const struct cluster *c, uint8_t node) {
    const struct pod_options *options = pod_options_of(c, node);
    if (!options || !options->is_ordered || c->node[node].pod.state != POD_GONE) return NODE_NONE;
    EACH_PLACE(other,
               service_of_node(&c->target->services, node_of_pod(c, node))->nodes & first_nodes(node) & ~c->faults.dead)
        if (!is_ready(c, (uint8_t)other) && !c->node[other].completed) return (uint8_t)other;
    return NODE_NONE;
}

/* Returns why nothing will ever start this container again, or NULL. */
static const char *why_lost(const struct cluster *c, uint8_t node, uint8_t program) {
    const struct pod *pod = &c->node[node].pod;
    if (pod_options_of(c, node)->owner != OWNER_NONE) return nullptr;
    if (pod->state == POD_GONE && pod->number) return "it was deleted, and nothing replaces a pod without a controller";
    bool never_restarts = third_party_service_of(c->target->file, node)->restart == RESTART_NO &&
                          !pod_container(pod_options_of(c, node), program)->is_init;
    return never_restarts && pod->container[program].is_held
               ? "it was stopped, and has neither a restart policy nor a controller"
               : nullptr;
}

/* Returns an init container that keeps running, comes before this program, and has not started yet; or 0. */
static uint8_t awaited_sidecar(const struct cluster *c, uint8_t node, uint8_t program) {
    const struct pod_options *options = pod_options_of(c, node);
    const struct pod *pod = &c->node[node].pod;
    for (uint8_t i = 1; i <= (program ? program - 1u : options->sidecars_count); i++) {
        const struct pod_container *other = pod_container(options, i);
        if (other->is_init && other->after_init <= pod->init_done && !pod->container[i].run.has_started) return i;
    }
    return 0;
}

bool pod_may_start(const struct cluster *c, uint8_t node, uint8_t program) {
    const struct pod_options *options = pod_options_of(c, node);
    const struct pod *pod = &c->node[node].pod;
    if (!options) return true;
    if (pod->state == POD_TERMINATING || pod->container[program].is_done || why_lost(c, node, program)) return false;
    if (pod->state == POD_RUNNING || pod->state == POD_READY) return true;

    const struct pod_container *own = pod_container(options, program);
    if (program && (!own->is_init || own->after_init > pod->init_done)) return false;
    return !awaited_sidecar(c, node, program);
}

/* The first pod has the name of its node. A later one gets a suffix, as in web-1-kqzxm. */
static int rename_pod(struct cluster *c, uint8_t node, struct error *e) {
    char suffix[SUFFIX_LENGTH + 1] = "", *name = c->host->layout.nodes[node].pod_name;
    uint64_t digits = hash_mix(node, 0) % UINT32_MAX + (uint64_t)c->node[node].pod.number * SUFFIX_STRIDE;
    for (size_t i = 0; i < SUFFIX_LENGTH; i++, digits /= sizeof SUFFIX_LETTERS - 1)
        suffix[i] = SUFFIX_LETTERS[digits % (sizeof SUFFIX_LETTERS - 1)];
    snprintf(name, POD_NAME_BYTES, "%.*s-%s", POD_NAME_BYTES - SUFFIX_LENGTH - 2, node_name(node).text, suffix);
    if (third_party_service_of(c->target->file, node)->hostname) return 0;
    return host_rename(c->host, node, name, e);
}

/* An address belongs to the sandbox of a pod, and the usual network plugins give each new sandbox another one. */
static void take_new_address(struct cluster *c, uint8_t node) {
    const struct host_names *names = c->host->dynamic_names;
    if (names && names->table.current[node]) node_move(c, node, &(struct fault_spec){.kind = FAULT_KILL});
}

/* A StatefulSet reuses the name of a pod that is gone (pkg/controller/statefulset/stateful_set_control.go). The other
 * controllers generate a new one (pkg/controller/controller_utils.go). Each pod gets a new address. */
static int create(struct cluster *c, uint8_t node, struct error *e) {
    struct pod *pod = &c->node[node].pod;
    pod->state = POD_PENDING;
    pod->listed_until_ns = 0;
    c->host->layout.nodes[node].earlier_pods = pod->number++;
    if (pod->number == 1) return 0;

    bool keeps_name = pod_options_of(c, node)->owner == OWNER_STATEFUL_SET;
    if (!keeps_name && rename_pod(c, node, e)) return -1;
    world_log(&c->world, node, "starts as a new pod%s%s", keeps_name ? "" : ", ", c->host->layout.nodes[node].pod_name);
    take_new_address(c, node);
    return 0;
}

/* No sandbox survives a reboot, so the kubelet makes a new one for the same pod (PodSandboxChanged in
 * pkg/kubelet/kuberuntime/util/util.go). */
int pod_before_start(struct cluster *c, uint8_t node, struct error *e) {
    struct pod *pod = &c->node[node].pod;
    if (pod->silent_until_ns) take_new_address(c, node);
    pod->silent_until_ns = 0;
    return pod_options_of(c, node) && pod->state == POD_GONE ? create(c, node, e) : 0;
}

void pod_on_started(struct cluster *c, uint8_t node, uint8_t program) {
    struct pod *pod = &c->node[node].pod;
    struct container *k = &pod->container[program];
    if (!pod->number) return;
    if (k->is_held && host_now_ns(c) < k->backoff_end_ns) /* the scenario has overruled the kubelet */
        c->node[node].program[program].backoff_ns = 0;
    k->is_held = pod->was_ready = false;
    k->backoff_end_ns = 0;
    if (program || !*pod->init_name) probes_begin(c, node, program);
    pod_update(c, node);
}

void pod_on_stopped(struct cluster *c, uint8_t node, uint8_t program) {
    struct pod *pod = &c->node[node].pod;
    struct container *k = &pod->container[program];
    if (!pod->number) return;
    probes_end(c, node, program, false);
    if (!k->run.is_unhealthy && !c->is_recovering) k->last_stop = nullptr;
    k->run = (struct container_run){};
    if (k->is_held && !pod->silent_until_ns) restarts_back_off(c, node, program);
    pod_continue_stop(c, node);
    pod_update(c, node);
    if (pod->state == POD_GONE && c->node[node].programs != 1) /* the others may have been due for long */
        EACH_PLACE(i, c->node[node].programs) restart_later(c, node, (uint8_t)i);
}

void pod_on_init_done(struct cluster *c, uint8_t node) {
    struct node *n = &c->node[node];
    world_log(&c->world, node, "has completed the init container %s", n->pod.init_name);
    n->pod.init_done++;
    n->ended[0] = 0;
    n->program[0].restarts = 0;
    n->program[0].backoff_ns = 0;
    restart_at(c, node, 0, host_now_ns(c));
}

bool pod_on_container_done(struct cluster *c, uint8_t node, uint8_t program) {
    struct node *n = &c->node[node];
    n->pod.container[program].is_done = true;
    EACH_PLACE(i, n->programs)
        if (!n->pod.container[i].is_done && !pod_container(pod_options_of(c, node), i)->is_init) return false;
    return true;
}

void pod_end(struct cluster *c, uint8_t node) {
    if (c->node[node].runs) nodes_kill(c, 1u << node, ALL_PROGRAMS);
    set_gone(c, node);
    addresses_update_names(c);
}

/* Without power, no kubelet is left to report the pod. Only the silence of its machine takes it out of its Services. */
static void lose_power(struct cluster *c, uint8_t node) {
    struct pod *pod = &c->node[node].pod;
    if (pod->state == POD_GONE || pod->state == POD_TERMINATING || pod->silent_until_ns) return;
    pod->served_before_silence = pod_endpoint_of(c, node).is_serving;
    pod->silent_until_ns = host_now_ns(c) + NODE_MONITOR_GRACE_NS;
    cluster_set_timer(c, pod->silent_until_ns, TIMER_NAMES, 0);
    pod->state = POD_PENDING;
    pod->init_done = 0;
    for (size_t i = 0; i < PROGRAMS_MAX; i++)
        c->node[node].program[i].backoff_ns = pod->container[i].backoff_end_ns = 0;
}

/* Kubernetes counts grace periods in whole seconds. With none, it removes the pod before the kubelet has stopped it. */
static void delete_pod(struct cluster *c, uint8_t node, uint64_t grace_ns) {
    struct pod *pod = &c->node[node].pod;
    if (pod->state == POD_GONE) return;
    log_node_event(c, node, "is deleted");
    if (pod->state == POD_READY) {
        pod->listed_until_ns = host_now_ns(c) + ENDPOINT_LAG_NS;
        cluster_set_timer(c, pod->listed_until_ns, TIMER_NAMES, 0);
    }
    pod->state = POD_TERMINATING;
    pod->is_forced |= grace_ns < NS_PER_S;
    pod_update(c, node);
}

void pod_on_kill_fault(struct cluster *c, uint8_t node, const struct fault_spec *spec) {
    struct node *n = &c->node[node];
    if (!pod_options_of(c, node)) return;
    EACH_PLACE(i, programs_named(n, spec->program)) n->pod.container[i].is_held = true;
    if (spec->kill.deletes || spec->kill.wipe) delete_pod(c, node, spec->kill.grace_ns);
    if (spec->kind == FAULT_POWER) lose_power(c, node);
}

bool pod_backs_off(const struct cluster *c, uint8_t node) {
    const struct node *n = &c->node[node];
    EACH_PLACE(i, n->programs & ~n->runs)
        if (n->pod.container[i].is_held && host_now_ns(c) < n->pod.container[i].backoff_end_ns) return true;
    return false;
}

/* A container with an idle image is ready if it can start, and no probe of its start or readiness sees through it. */
static bool is_ready_while_idle(const struct cluster *c, uint8_t node, uint32_t program) {
    const struct pod_probe *probes = pod_container(pod_options_of(c, node), program)->actions;
    return !c->node[node].pod.container[program].has_own_command && !probes[POD_STARTUP].given &&
           !probes[POD_READINESS].given;
}

/* As podToEndpoint in staging/src/k8s.io/endpointslice/utils.go. */
struct pod_endpoint pod_endpoint_of(const struct cluster *c, uint8_t node) {
    const struct node *n = &c->node[node];
    const struct pod *pod = &n->pod;
    if (host_now_ns(c) < pod->listed_until_ns) return (struct pod_endpoint){true, true};
    if (pod->state == POD_GONE || pod->is_forced || n->completed) return (struct pod_endpoint){};
    if (pod->silent_until_ns)
        return (struct pod_endpoint){true, pod->served_before_silence && host_now_ns(c) < pod->silent_until_ns};

    bool is_idled = pod->state == POD_RUNNING && pod_is_idled(c, node), is_serving = true;
    EACH_PLACE(i, n->programs)
        is_serving &= n->runs >> i & 1 ? pod->container[i].run.is_ready : is_idled && is_ready_while_idle(c, node, i);
    return (struct pod_endpoint){true, is_serving, pod->state == POD_TERMINATING};
}

/* Returns why the container is not ready, or NULL if it is, or if its last exit or nothing says that. */
static char *describe_container(const struct cluster *c, uint8_t node, uint8_t program) {
    const struct node *n = &c->node[node];
    const struct container *k = &n->pod.container[program];
    bool runs = n->runs >> program & 1, is_init = !program && *n->pod.init_name;
    const char *lost = runs ? nullptr : why_lost(c, node, program);
    if (lost) return xstrdup(lost);
    if (k->run.is_ready || k->is_done) return nullptr;
    if (runs && is_init) return xformat("its init container %s has not completed", n->pod.init_name);
    if (k->last_stop && !is_init) return xformat("it was stopped because %s", k->last_stop);
    if (!runs || k->run.stop) return nullptr;

    enum pod_action kind = k->run.has_started ? POD_READINESS : POD_STARTUP;
    const char *failure = k->run.probe[kind].failure;
    struct program_prefix prefix = program_prefix(n, program);
    if (!failure) return xformat("its %s%s probe has not succeeded yet", prefix.text, pod_action_names[kind]);
    return xformat("its %s%s probe fails: %s", prefix.text, pod_action_names[kind], failure);
}

static char *describe_trouble(const struct cluster *c, uint8_t node) {
    uint8_t awaited = pod_awaited_by(c, node);
    if (awaited != NODE_NONE) return xformat("it waits until %s is ready", node_name(awaited).text);
    char *trouble = nullptr;
    EACH_PLACE(i, c->node[node].programs)
        if (!trouble) trouble = describe_container(c, node, (uint8_t)i);
    return trouble;
}

static bool is_on_probation(const struct cluster *c, uint8_t node, uint32_t program) {
    const struct node *n = &c->node[node];
    const struct probe_state *liveness = &n->pod.container[program].run.probe[POD_LIVENESS];
    bool was_restarted = c->start_ns && n->program[program].started_ns > c->start_ns;
    bool is_proven = liveness->successes || (!liveness->failures && !was_restarted);
    return pod_container(pod_options_of(c, node), program)->actions[POD_LIVENESS].given &&
           (!is_ready(c, node) || !is_proven);
}

void pod_amend_report(const struct cluster *c, uint8_t node, struct node_report *r) {
    if (!pod_options_of(c, node)) return;
    const struct node *n = &c->node[node];
    r->is_awaited = !r->status.up && !n->completed;
    r->status.up = is_ready(c, node) && !service_of_node(&c->target->services, node_of_pod(c, node))->once;
    r->has_served &= n->pod.was_ready;
    EACH_PLACE(i, n->completed ? 0 : n->programs) r->status.on_probation |= is_on_probation(c, node, i);

    char *trouble = is_ready(c, node) || n->completed ? nullptr : describe_trouble(c, node);
    struct history *h = c->world.caller.history;
    if (trouble) r->status.trouble = history_text(h, history_intern(h, trouble));
    free(trouble);
}
