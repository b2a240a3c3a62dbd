/* Decides when a program that has ended by itself starts again. Usually that is after a second, as with a service
 * manager. A service with a restart policy backs off as under Docker or Kubernetes, and its crash loop ends the start
 * of a run. */
#include "harness/worlds/cluster/internal.h"

#include <sys/param.h>

#define RESTART_DELAY_NS NS_PER_S
#define ALIKE_EXITS 3u /* after so many, the next start will hardly go better */

/* Docker's delay doubles with each exit, and begins anew for a container that has run for a while. */
#define BACKOFF_FIRST_NS (100 * NS_PER_MS)
#define BACKOFF_NS_MAX (60 * NS_PER_S)
#define BACKOFF_RESET_NS (10 * NS_PER_S)
/* The kubelet restarts a container at once the first time, and then backs off in the same way, whatever has ended it
 * (doBackOff in pkg/kubelet/kuberuntime/kuberuntime_manager.go). */
#define POD_BACKOFF_SECOND_NS (10 * NS_PER_S)
#define POD_BACKOFF_NS_MAX (300 * NS_PER_S)
#define POD_BACKOFF_RESET_NS (600 * NS_PER_S)
#define JOB_BACKOFF_FIRST_NS (10 * NS_PER_S)
#define JOB_BACKOFF_NS_MAX (600 * NS_PER_S)
/* Eight exits take 13 s. A service may need that long if its database's health check passes too early. */
#define CRASH_LOOP_EXITS 8u

static bool has_restart_policy(const struct cluster *c, uint8_t node) {
    const struct third_party_service *s = third_party_service_of(c->target->file, node);
    return s && (s->restart == RESTART_ALWAYS || s->restart == RESTART_ON_FAILURE);
}

void restart_at(struct cluster *c, uint8_t node, uint8_t program, uint64_t host_ns) {
    c->node[node].program[program].start_due_ns = host_ns;
    cluster_set_timer(c, host_ns, TIMER_START, node);
}

/* Before the run begins, a failure aborts the whole start. */
void restart_later(struct cluster *c, uint8_t node, uint8_t program) {
    if (c->has_started)
        restart_at(c, node, program, host_now_ns(c) + RESTART_DELAY_NS);
    else
        c->node[node].failed_to_start = true;
}

/* The delay must not decide whether a node starts or recovers in time, so it is shorter while such a limit runs. */
static uint64_t shorten_delay(const struct cluster *c, uint64_t delay_ns) {
    uint64_t now_ns = host_now_ns(c);
    if (c->world.roster.recovered_by_ns) return MIN(delay_ns, RESTART_DELAY_NS);
    if (c->start_ns) return delay_ns;
    return MIN(delay_ns, MAX(RESTART_DELAY_NS, (MAX(c->start_deadline_ns, now_ns) - now_ns) / 2));
}

static uint64_t next_backoff_ns(struct cluster *c, struct program_state *p, bool is_pod) {
    uint64_t now_ns = host_now_ns(c);
    if (now_ns - p->started_ns >= (is_pod ? POD_BACKOFF_RESET_NS : BACKOFF_RESET_NS)) p->backoff_ns = 0;
    if (!p->backoff_ns)
        p->backoff_ns = BACKOFF_FIRST_NS;
    else if (is_pod)
        p->backoff_ns = MIN(MAX(2 * p->backoff_ns, POD_BACKOFF_SECOND_NS), POD_BACKOFF_NS_MAX);
    else
        p->backoff_ns = MIN(2 * p->backoff_ns, BACKOFF_NS_MAX);
    return shorten_delay(c, p->backoff_ns);
}

void restarts_back_off(struct cluster *c, uint8_t node, uint8_t program) {
    struct node *n = &c->node[node];
    n->pod.container[program].backoff_end_ns = host_now_ns(c) + next_backoff_ns(c, &n->program[program], true);
}

void restarts_on_recovery(struct cluster *c) {
    uint64_t due_ns = host_now_ns(c) + RESTART_DELAY_NS;
    for (uint8_t node = 0; node < c->config.nodes; node++)
        EACH_PLACE(i, c->node[node].programs & ~c->node[node].runs) {
            const struct program_state *p = &c->node[node].program[i];
            if (p->backoff_ns && p->start_due_ns > due_ns) restart_at(c, node, (uint8_t)i, due_ns);
        }
}

static bool has_failed_write(const struct cluster *c, uint8_t node, uint64_t since_ns) {
    const struct disk_effects *all = &c->world.activity.disks;
    for (size_t i = all->count; i-- > 0 && all->list[i].time_ns > since_ns;)
        if (all->list[i].node == node && all->list[i].kinds >> DELIVERY_WRITE_ERROR & 1) return true;
    return false;
}

/* harrow does what an operator would: it restarts the node once its disk works again. */
void restarts_on_fault_end(struct cluster *c) {
    for (uint8_t node = 0; node < c->config.nodes; node++) {
        if (!node_service(c, node)->waits_for_restart || !node_still_runs(c, node)) continue;
        struct disk_condition disk = faults_on_node(&c->faults, node).disk;
        if (disk.write_error_ppm || disk.sync_error_ppm || disk.capacity_bytes) continue;
        if (!has_failed_write(c, node, c->world.ops->node_status(&c->world, node).started_ns)) continue;

        log_node_event(c, node, "has had a failed write, so harrow restarts it, as waits_for_restart asks");
        inside_read(c);
        nodes_kill(c, 1u << node, ALL_PROGRAMS);
        node_restart(c, node);
    }
}

/* Whether the node may be waiting for a service that still starts. One without a health check may always do so. */
static bool may_await_others(struct cluster *c, uint8_t node) {
    uint32_t dependents = service_of_node(&c->target->services, node)->nodes;
    for (uint8_t other = 0; other < founders_count(c); other++) {
        const struct service *s = service_of_node(&c->target->services, other);
        if (s->needs & dependents) dependents |= s->nodes;
        if (dependents >> other & 1 || s->is_suite || c->node[other].completed) continue;
        if (!third_party_service_of(c->target->file, other)->has_ready) return true;
        if (!c->world.ops->node_status(&c->world, other).up) return true;
    }
    return false;
}

/* Counts the exits in a row that have the same cause. */
static void count_alike(struct program_state *p, const char *cause) {
    bool is_alike = cause && p->failed_start && strcmp(p->failed_start, cause) == 0;
    p->alike_exits = is_alike ? p->alike_exits + 1 : cause != nullptr;
    p->failed_start = cause;
}

/* With a restart policy, exits are by design, as when a service starts before its database. */
static void restart_by_policy(struct cluster *c, uint8_t program, const struct node_exit *x) {
    struct program_state *p = &c->node[x->node].program[program];
    if (!c->start_ns) p->early_exits++;
    count_alike(p, c->start_ns || may_await_others(c, x->node) ? nullptr : x->place.cause);
    if (p->alike_exits >= CRASH_LOOP_EXITS) {
        c->node[x->node].failed_to_start = true;
    } else if (pod_options_of(c, x->node)) {
        restarts_back_off(c, x->node, program);
        restart_at(c, x->node, program, c->node[x->node].pod.container[program].backoff_end_ns);
    } else {
        restart_at(c, x->node, program, host_now_ns(c) + next_backoff_ns(c, p, false));
    }
}

bool job_has_failed(const struct cluster *c, uint8_t node) {
    const struct pod_options *options = pod_options_of(c, node);
    return options && c->node[node].pod.failed_runs > options->retries;
}

/* A Job counts the failures of its containers. Unless the kubelet restarts them, it replaces the whole pod after 10 s,
 * and doubles that delay each time (pkg/controller/job/job_controller.go). Returns false to leave it to the kubelet. */
static bool retry_job(struct cluster *c, uint8_t node, uint8_t program) {
    const struct pod_options *options = pod_options_of(c, node);
    struct node *n = &c->node[node];
    if (!options || options->owner != OWNER_JOB || c->start_ns || pod_container(options, program)->is_init)
        return false;
    n->pod.failed_runs++;
    n->failed_to_start = job_has_failed(c, node);
    if (has_restart_policy(c, node) || n->failed_to_start) return n->failed_to_start;

    uint64_t delay_ns = MIN(JOB_BACKOFF_FIRST_NS << MIN(n->pod.failed_runs - 1, 16), JOB_BACKOFF_NS_MAX);
    pod_end(c, node);
    EACH_PLACE(i, n->programs) restart_at(c, node, (uint8_t)i, host_now_ns(c) + shorten_delay(c, delay_ns));
    return true;
}

/* After the faults, a program that keeps failing to start in the same way only costs CPU time. But it may wait for
 * something, such as the end of a lease, and it has until the limit of `recovers`. So each delay is twice the last, but
 * at most half of the time that is left. There is no restart after the limit. */
void restart_after_exit(struct cluster *c, uint8_t program, const struct node_exit *x) {
    struct program_state *p = &c->node[x->node].program[program];
    const struct roster *r = &c->world.roster;
    uint64_t now_ns = world_now_ns(&c->world);
    if (retry_job(c, x->node, program)) return;
    const struct pod_options *pod = pod_options_of(c, x->node);
    bool restarts = has_restart_policy(c, x->node) || (pod && pod_container(pod, program)->is_init);
    if (restarts && (!x->phase.stopping || x->phase.unhealthy)) {
        restart_by_policy(c, program, x);
        return;
    }

    bool counts = r->recovered_by_ns && x->phase.starting && !x->phase.joining && !x->phase.leaving &&
                  !node_service(c, x->node)->may_exit && !x->place.is_expected;
    count_alike(p, counts ? x->place.cause : nullptr);
    if (p->alike_exits < ALIKE_EXITS) {
        restart_later(c, x->node, program);
        return;
    }

    world_note(&c->world, NOTE_FAILED_STARTS);
    if (now_ns > r->recovered_by_ns) return;
    uint64_t delay_ns = RESTART_DELAY_NS << MIN(p->alike_exits - ALIKE_EXITS + 1, 16);
    delay_ns = MAX(RESTART_DELAY_NS, MIN(delay_ns, (r->recovered_by_ns - now_ns) / 2));
    restart_at(c, x->node, program, host_now_ns(c) + delay_ns);
}

bool is_in_crash_loop(const struct cluster *c, uint8_t node) {
    const struct node *n = &c->node[node];
    EACH_PLACE(i, n->programs)
        if (n->program[i].early_exits >= ALIKE_EXITS && !(n->runs >> i & 1)) return true;
    return false;
}
