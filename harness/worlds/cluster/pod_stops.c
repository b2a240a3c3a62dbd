/* Stops the containers of a pod as the kubelet does (pkg/kubelet/kuberuntime/kuberuntime_container.go):
 *
 * 1. All of them run their pre_stop at once, for at most the grace period.
 * 2. An init container that keeps running waits until the containers that came after it have ended, but not beyond the
 *    grace period (kuberuntime_termination_order.go).
 * 3. Each gets its stop signal, and SIGKILL at the end of the grace period, but no sooner than after 2 s. */
#include "harness/worlds/cluster/internal.h"

#include <sys/param.h>

#define GRACE_NS_MIN NS_PER_S /* calculateEffectiveGracePeriod in pkg/kubelet/pod_workers.go */
#define SIGNAL_GRACE_NS_MIN (2 * NS_PER_S)

bool pod_is_idled(const struct cluster *c, uint8_t node) {
    for (const struct active_fault *f = c->faults.list; f < c->faults.list + c->faults.slots; f++)
        if (f->id && f->spec.kind == FAULT_KILL && f->spec.kill.idles && f->spec.nodes >> node & 1) return true;
    return false;
}

static bool must_outlive_others(const struct cluster *c, uint8_t node, uint32_t program) {
    const struct pod_options *options = pod_options_of(c, node);
    const struct node *n = &c->node[node];
    EACH_PLACE(other, pod_container(options, program)->is_init ? n->runs : 0)
        if (n->pod.container[other].run.stop && (other > program || !pod_container(options, other)->is_init))
            return true;
    return false;
}

void pod_continue_stop(struct cluster *c, uint8_t node) {
    struct node *n = &c->node[node];
    uint64_t now_ns = host_now_ns(c);
    EACH_PLACE(i, n->runs) {
        struct container_run *run = &n->pod.container[i].run;
        if (run->stop != STOP_AWAITS_TURN) continue;
        if (now_ns < run->grace_end_ns && must_outlive_others(c, node, i)) {
            cluster_set_timer(c, run->grace_end_ns, TIMER_POD_STOP, node);
            continue;
        }
        run->stop = STOP_SIGNALLED;
        n->program[i].kill_due_ns = MAX(run->grace_end_ns, now_ns + SIGNAL_GRACE_NS_MIN);
        node_send_stop_signal(c, node, (uint8_t)i);
    }
}

void pod_begin_stop(struct cluster *c, uint8_t node, uint32_t programs, uint64_t grace_ns) {
    struct node *n = &c->node[node];
    grace_ns = MAX(grace_ns, GRACE_NS_MIN);
    EACH_PLACE(i, n->runs & programs) {
        struct container_run *run = &n->pod.container[i].run;
        if (run->stop) continue;
        /* Until the container exits, Kubernetes learns only from its probes that it no longer serves. */
        probes_end(c, node, (uint8_t)i, !run->is_unhealthy);
        n->program[i].kill_due_ns = UINT64_MAX; /* until the signal is sent */
        run->grace_end_ns = host_now_ns(c) + grace_ns;

        bool has_hook = pod_container(pod_options_of(c, node), i)->actions[POD_PRE_STOP].given;
        run->stop = has_hook && (i || !*n->pod.init_name) ? STOP_IN_HOOK : STOP_AWAITS_TURN;
        if (run->stop == STOP_IN_HOOK) c->driver->start_pod_action(c, node, (uint8_t)i, POD_PRE_STOP, grace_ns);
    }
    pod_update(c, node);
    pod_continue_stop(c, node);
}

void pod_on_hook_done(struct cluster *c, uint8_t node, uint8_t program, const char *failure) {
    struct node *n = &c->node[node];
    if (failure) {
        struct program_prefix prefix = program_prefix(n, program);
        world_log(&c->world, node, "%sgets its stop signal although pre_stop failed: %s", prefix.text, failure);
        world_note_printf(&c->world, NOTE_FAILED_HOOK, "the %spreStop hook of %s failed at %.1f s: %s", prefix.text,
                          node_name(node).text, ns_to_seconds(world_now_ns(&c->world)), failure);
    }
    n->pod.container[program].run.stop = STOP_AWAITS_TURN;
    pod_continue_stop(c, node);
}
