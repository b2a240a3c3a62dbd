/* Runs the probes of a pod's main container, with the rules of the kubelet:
 *
 * - The startup probe runs alone until it has succeeded.
 * - No probe runs before its delay has passed, counted from the start of the container.
 * - A result counts once it has come so many times in a row as the probe's threshold says.
 * - A failed startup or liveness probe stops the container. A failed readiness probe only makes the pod unready.
 *
 * The kubelet's probes tick at a phase of their own. Here the first startup or liveness probe comes one interval after
 * the start, or after the delay if that is longer. The kubelet tries the readiness probe as soon as it notices the
 * start, so that one comes after a second. */
#include "harness/worlds/cluster/internal.h"

#include <stdlib.h>
#include <sys/param.h>

#define FIRST_READINESS_NS NS_PER_S

static const char *keep(const struct cluster *c, const char *text) {
    struct history *h = c->world.caller.history;
    return history_text(h, history_intern(h, text));
}

static uint64_t slow_windows(const struct cluster *c) {
    return c->host->real_time ? c->world.caveats.late_windows + c->world.caveats.starved_windows : 0;
}

static void plan(struct cluster *c, uint8_t node, enum pod_action kind, uint64_t host_ns) {
    c->node[node].pod.probe[kind].due_ns = host_ns = MAX(host_ns, host_now_ns(c));
    cluster_set_timer(c, host_ns, TIMER_PROBE, node);
}

static void plan_first(struct cluster *c, uint8_t node, enum pod_action kind) {
    const struct pod_probe *probe = &pod_options_of(c, node)->actions[kind];
    if (!probe->given) return;
    uint64_t tick_ns = kind == POD_READINESS ? MIN(probe->interval_ns, FIRST_READINESS_NS) : probe->interval_ns;
    c->node[node].pod.probe[kind].slow_windows = slow_windows(c);
    plan(c, node, kind, c->node[node].program[0].started_ns + MAX(probe->delay_ns, tick_ns));
}

static void on_started(struct cluster *c, uint8_t node) {
    struct pod *pod = &c->node[node].pod;
    const struct pod_probe *probes = pod_options_of(c, node)->actions;
    pod->has_started = true;
    pod->is_ready = pod->was_ready = !probes[POD_READINESS].given;
    if (!probes[POD_LIVENESS].given) pod->last_stop = NULL;
    plan_first(c, node, POD_READINESS);
    plan_first(c, node, POD_LIVENESS);
}

void probes_begin(struct cluster *c, uint8_t node) {
    if (pod_options_of(c, node)->actions[POD_STARTUP].given)
        plan_first(c, node, POD_STARTUP);
    else
        on_started(c, node);
}

void probes_on_timer(struct cluster *c, uint8_t node) {
    for (enum pod_action kind = 0; kind < POD_PRE_STOP; kind++) {
        struct probe_state *s = &c->node[node].pod.probe[kind];
        if (!s->due_ns || s->is_running || s->due_ns > host_now_ns(c)) continue;
        s->is_running = true;
        c->driver->start_pod_action(c, node, kind, pod_options_of(c, node)->actions[kind].timeout_ns);
    }
}

static void on_success(struct cluster *c, uint8_t node, enum pod_action kind) {
    struct pod *pod = &c->node[node].pod;
    if (kind == POD_STARTUP) {
        pod->probe[kind].due_ns = 0;
        on_started(c, node);
    } else if (kind == POD_LIVENESS) {
        pod->last_stop = NULL;
    } else if (!pod->is_ready) {
        if (pod->was_ready) log_node_event(c, node, "is ready again");
        pod->is_ready = pod->was_ready = true;
    }
}

static void on_failure(struct cluster *c, uint8_t node, enum pod_action kind) {
    struct pod *pod = &c->node[node].pod;
    const struct probe_state *s = &pod->probe[kind];
    if (kind == POD_READINESS && !pod->is_ready) return;
    if (s->slow_windows != slow_windows(c))
        machine_fail(&c->machine, "the %s probe of %s failed while this machine was overloaded", pod_action_names[kind],
                     node_name(node).text);

    char *why = xformat("its %s probe failed %u time%s: %s", pod_action_names[kind], s->failures, plural(s->failures),
                        s->failure);
    world_log(&c->world, node, "is %s because %s", kind == POD_READINESS ? "not ready" : "being stopped", why);
    pod->is_ready = false;
    if (kind != POD_READINESS) {
        uint64_t grace_ns = pod_options_of(c, node)->actions[kind].grace_ns;
        pod->is_unhealthy = true;
        pod->last_stop = keep(c, why);
        node_begin_grace(c, node, 1,
                         grace_ns ? grace_ns : third_party_service_of(c->target->file, node)->stop_grace_ns);
    }
    free(why);
}

void probes_on_result(struct cluster *c, uint8_t node, enum pod_action kind, const char *failure) {
    const struct pod_probe *probe = &pod_options_of(c, node)->actions[kind];
    struct probe_state *s = &c->node[node].pod.probe[kind];
    s->is_running = false;
    s->successes = failure ? 0 : s->successes + 1;
    s->failures = failure ? s->failures + 1 : 0;
    s->failure = failure ? keep(c, failure) : NULL;
    if (!failure) s->slow_windows = slow_windows(c);
    plan(c, node, kind, s->due_ns + probe->interval_ns);

    if (s->successes >= probe->successes) on_success(c, node, kind);
    if (s->failures >= probe->failures) on_failure(c, node, kind);
}
