/* The phases that run inside the world: the main phase and the recovery. A violated invariant, a failing
 * script or an interrupt ends them all, and harrow judges what it has recorded so far. */
#include <sys/param.h>

#include "harness/run/internal.h"

static struct world_counters read_counters(const struct runner *r) {
    struct world_counters c;
    r->world->ops->counters(r->world, &c);
    return c;
}

static struct world_counters counted_since(struct world_counters before, struct world_counters now) {
    now.messages -= before.messages;
    now.message_bytes -= before.message_bytes;
    if (now.syncs != COUNT_UNKNOWN) now.syncs -= before.syncs;
    now.fast_commits -= before.fast_commits;
    now.slow_commits -= before.slow_commits;
    now.cpu_ns -= before.cpu_ns;
    for (size_t i = 0; i < NODES_MAX; i++) {
        now.node[i].busy_ns -= before.node[i].busy_ns;
        now.node[i].messages -= before.node[i].messages;
        now.node[i].bytes -= before.node[i].bytes;
        now.node[i].disk_ns -= before.node[i].disk_ns;
        now.node[i].link_ns -= before.node[i].link_ns;
    }
    return now;
}

static void judge_main_phase(struct runner *r) {
    enum early_verdict wanted = r->options->early_verdict;
    r->failed_early = wanted != EARLY_NONE && (runner_stopped(r) || early_stop_sees_failure(r));
    if (wanted != EARLY_DECISIVE || r->failed_early) return;
    r->interrupted_ns = now_ns(r);
    r->halt = HALT_INTERRUPTED;
}

static struct shape shape_of_founders(const struct runner *r) {
    struct shape s = current_shape(r);
    uint32_t founders = first_nodes(r->scenario->world.nodes - r->scenario->world.spares);
    for (struct shape_group *g = s.groups; g < s.groups + s.count; g++) {
        g->nodes &= founders;
        for (size_t i = 0; i < DUTIES; i++) g->duties[i].nodes &= founders;
    }
    return s;
}

void phases_run(struct runner *r) {
    r->mark = (struct trace_mark){};
    r->start_calls = 0;
    for (size_t node = 0; node < NODES_MAX; node++)
        r->start_calls = MAX(r->start_calls, r->world->activity.turns[node]);
    if (r->world->activity.tests.failed_before) r->halt = HALT_VIOLATION;
    r->seen.counted_before = read_counters(r);
    r->cut_off = (struct cut_off_reads){};
    cut_off_watch(r);
    early_checks_begin(r);
    early_stop_begin(r);
    last_calls_begin(r);
    loop_run(r, r->scenario->workload, r->time_ns, false);
    r->main_end_ns = now_ns(r);
    loop_excuse_restarts(r);
    r->seen.counters = counted_since(r->seen.counted_before, read_counters(r));
    busiest_add_up(r);
    if (r->script) script_stop(r->script);
    injector_heal(&r->injector);
    judge_main_phase(r);
    recovery_run(r);
    if (r->target->file) r->last_shape = shape_of_founders(r);
    early_stop_end(r);
    early_checks_end(r);
}
