/* Runs the probes of a pod's containers, with the rules of the kubelet (pkg/kubelet/prober/worker.go):
 *
 * - The startup probe runs alone until it has succeeded.
 * - No probe runs before its delay has passed, counted from the start of the container.
 * - A result counts once it has come so many times in a row as the probe's threshold says.
 * - A failed startup or liveness probe stops the container. A failed readiness probe only makes the pod unready.
 * - Only the readiness probe goes on while the pod terminates.
 *
 * The kubelet's probes tick at a phase of their own. Here the first startup or liveness probe comes one interval after
 * the start, or after the delay if that is longer. The kubelet tries the readiness probe as soon as it notices the
 * start, so that one comes after a second. */
#include "harness/worlds/cluster/internal.h"

#include <stdlib.h>
#include <sys/param.h>

#define FIRST_READINESS_NS NS_PER_S

struct probed { /* one container */
    struct cluster *c;
    uint8_t node, program;
    struct container *container;
    const struct pod_probe *probes;
};

static struct probed probed_of(struct cluster *c, uint8_t node, uint8_t program) {
    return (struct probed){c, node, program, &c->node[node].pod.container[program],
                           pod_container(pod_options_of(c, node), program)->actions};
}

static const char *keep(const struct cluster *c, const char *text) {
    struct history *h = c->world.caller.history;
    return history_text(h, history_intern(h, text));
}

static uint64_t slow_windows(const struct cluster *c) {
    return c->host->real_time ? c->world.caveats.late_windows + c->world.caveats.starved_windows : 0;
}

static void plan(struct probed p, enum pod_action kind, uint64_t host_ns) {
    p.container->run.probe[kind].due_ns = host_ns = MAX(host_ns, host_now_ns(p.c));
    cluster_set_timer(p.c, host_ns, TIMER_PROBE, p.node);
}

static void plan_first(struct probed p, enum pod_action kind) {
    const struct pod_probe *probe = &p.probes[kind];
    if (!probe->given) return;
    uint64_t tick_ns = kind == POD_READINESS ? MIN(probe->interval_ns, FIRST_READINESS_NS) : probe->interval_ns;
    p.container->run.probe[kind].slow_windows = slow_windows(p.c);
    plan(p, kind, p.c->node[p.node].program[p.program].started_ns + MAX(probe->delay_ns, tick_ns));
}

static void on_started(struct probed p) {
    struct container_run *run = &p.container->run;
    run->has_started = true;
    run->is_ready = run->was_ready = !p.probes[POD_READINESS].given;
    if (!p.probes[POD_LIVENESS].given) p.container->last_stop = nullptr;
    plan_first(p, POD_READINESS);
    plan_first(p, POD_LIVENESS);
    if (p.program) cluster_set_timer(p.c, host_now_ns(p.c), TIMER_START, p.node); /* the next one may wait for it */
}

void probes_begin(struct cluster *c, uint8_t node, uint8_t program) {
    struct probed p = probed_of(c, node, program);
    if (p.probes[POD_STARTUP].given)
        plan_first(p, POD_STARTUP);
    else
        on_started(p);
}

void probes_end(struct cluster *c, uint8_t node, uint8_t program, bool keeps_readiness) {
    struct container_run *run = &c->node[node].pod.container[program].run;
    run->is_ready &= keeps_readiness;
    for (enum pod_action kind = 0; kind < POD_ACTIONS; kind++) {
        if (kind == POD_READINESS && keeps_readiness) continue;
        c->driver->cancel_pod_action(c, node, program, kind);
        if (kind != POD_PRE_STOP) run->probe[kind] = (struct probe_state){};
    }
}

void probes_on_timer(struct cluster *c, uint8_t node) {
    EACH_PLACE(i, c->node[node].runs) {
        struct probed p = probed_of(c, node, (uint8_t)i);
        for (enum pod_action kind = 0; kind < POD_PRE_STOP; kind++) {
            struct probe_state *s = &p.container->run.probe[kind];
            if (!s->due_ns || s->is_running || s->due_ns > host_now_ns(c)) continue;
            s->is_running = true;
            c->driver->start_pod_action(c, node, p.program, kind, p.probes[kind].timeout_ns);
        }
    }
}

static void on_success(struct probed p, enum pod_action kind) {
    struct container_run *run = &p.container->run;
    if (kind == POD_STARTUP) {
        run->probe[kind].due_ns = 0;
        on_started(p);
    } else if (kind == POD_LIVENESS) {
        p.container->last_stop = nullptr;
    } else if (!run->is_ready) {
        if (run->was_ready)
            world_log(&p.c->world, p.node, "%sis ready again", program_prefix(&p.c->node[p.node], p.program).text);
        run->is_ready = run->was_ready = true;
    }
}

/* A short hiccup of the machine cannot make a probe fail: it must have cost half of the time that the probe allows. */
static bool machine_explains_failure(struct probed p, enum pod_action kind) {
    uint64_t windows = slow_windows(p.c) - p.container->run.probe[kind].slow_windows;
    return windows && windows * LATE_WINDOW_NS >= p.probes[kind].timeout_ns / 2;
}

static void on_failure(struct probed p, enum pod_action kind) {
    struct cluster *c = p.c;
    struct container_run *run = &p.container->run;
    const struct probe_state *s = &run->probe[kind];
    if (kind == POD_READINESS && !run->is_ready) return;
    if (machine_explains_failure(p, kind))
        machine_fail(&c->machine, "the %s probe of %s failed while this machine was overloaded", pod_action_names[kind],
                     node_name(p.node).text);

    char *why = xformat("its %s%s probe failed %u time%s: %s", program_prefix(&c->node[p.node], p.program).text,
                        pod_action_names[kind], s->failures, plural(s->failures), s->failure);
    world_log(&c->world, p.node, "is %s because %s", kind == POD_READINESS ? "not ready" : "being stopped", why);
    run->is_ready = false;
    if (kind != POD_READINESS) {
        uint64_t grace_ns = p.probes[kind].grace_ns;
        world_note_printf(&c->world, NOTE_PROBE_STOP, "%s was first stopped at %.1f s because %s",
                          node_name(p.node).text, ns_to_seconds(world_now_ns(&c->world)), why);
        run->is_unhealthy = true;
        p.container->last_stop = keep(c, why);
        pod_begin_stop(c, p.node, 1u << p.program,
                       grace_ns ? grace_ns : third_party_service_of(c->target->file, p.node)->stop_grace_ns);
    }
    free(why);
}

void probes_on_result(struct cluster *c, uint8_t node, uint8_t program, enum pod_action kind, const char *failure) {
    struct probed p = probed_of(c, node, program);
    const struct pod_probe *probe = &p.probes[kind];
    struct probe_state *s = &p.container->run.probe[kind];
    s->is_running = false;
    s->successes = failure ? 0 : s->successes + 1;
    s->failures = failure ? s->failures + 1 : 0;
    s->failure = failure ? keep(c, failure) : nullptr;
    if (!failure) s->slow_windows = slow_windows(c);
    plan(p, kind, s->due_ns + probe->interval_ns);

    if (s->successes >= probe->successes) on_success(p, kind);
    if (s->failures >= probe->failures) on_failure(p, kind);
    pod_update(c, node);
}
