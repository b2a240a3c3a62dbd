/* Ends a run of a target file whose rest would only waste a hunt's time. After a failure, a system may restart in a
 * loop, or its nodes may flood each other with messages. There are three reasons to stop:
 *
 *   - A node has crashed without an excuse, or has broken an assertion or a rule. The run is invalid anyway.
 *   - A node is in a restart loop, whatever its excuse. Only the main phase ends, and the recovery shows whether the
 *     node stays down.
 *   - The run has used up its budget of events. harrow judges what it has recorded so far.
 *
 * All depend only on simulated time and on counts, so a replay stops at the same event. */
#include "harness/run/early_stop.h"

#include <sys/param.h>

#include "harness/run/internal.h"

/* One bug often breaks several rules in a row, and each is a cause that a hunt should list. */
#define GRACE_NS (1500 * NS_PER_MS)
#define LOOK_INTERVAL_NS_MIN (NS_PER_S / 2)
#define LOOKS_PER_DOUBLING 16u /* a look judges all states so far, so a long run looks less often */

/* The budget grows as the run goes on. Heavy maintenance can use it up, even in a correct system. */
#define EVENTS_AT_ONCE 100000u
#define EVENTS_PER_OPERATION 500u
#define EVENTS_PER_TEST_COMMAND 20000u /* it may be a whole suite */
#define EVENTS_PER_NODE_SECOND 2000u

/* Each start of a program costs CPU time, but few events. A service may need eight to outlast its database's start. */
#define LOOP_EXITS 10u
#define LOOP_LIFE_NS_MAX (5 * NS_PER_S) /* from one exit to the next */

void early_stop_begin(struct runner *r) {
    *r->stop = (struct early_stop){r->world->activity.events};
}

static void stop_run(struct runner *r, enum halt why) {
    r->stopped_ns = now_ns(r);
    r->halt = why;
}

static uint64_t budget_of_events(const struct runner *r) {
    const struct world_config *w = &r->scenario->world;
    double per_second = EVENTS_PER_NODE_SECOND * w->nodes;
    uint64_t per_operation = w->tests.enabled ? EVENTS_PER_TEST_COMMAND : EVENTS_PER_OPERATION;
    return EVENTS_AT_ONCE + per_operation * r->history->count + (uint64_t)(per_second * ns_to_seconds(now_ns(r)));
}

/* Returns, for example, "n2 did 93 % of the nodes' work". */
static struct phrase describe_busiest_node(const struct runner *r) {
    const uint64_t *turns = r->world->activity.turns;
    uint64_t all = 0;
    uint32_t busiest = 0;
    for (uint32_t node = 0; node < r->scenario->world.nodes; node++) {
        all += turns[node];
        if (turns[node] > turns[busiest]) busiest = node;
    }
    return show("%s did %.0f %% of the nodes' work", node_name(busiest).text,
                100.0 * (double)turns[busiest] / (double)MAX(all, 1));
}

static void watch_budget(struct runner *r) {
    uint64_t budget = budget_of_events(r);
    if (r->world->activity.events - r->stop->start_events <= budget) return;
    snprintf(r->shortage, sizeof r->shortage,
             "it had used up its budget of %lu events, and %.100s; see whether it spins or floods the others, or let "
             "the run go on with --set early_stop=false",
             budget, describe_busiest_node(r).text);
    r->stop->is_over_budget = true;
    stop_run(r, HALT_INTERRUPTED);
}

static bool has_failed_nodes(const struct runner *r) {
    return early_judge.nodes_have_failed(r, named_failures(&r->world->activity));
}

bool early_stop_sees_failure(const struct runner *r) {
    return has_failed_nodes(r) || early_judge.history_is_invalid(r);
}

static void watch_failures(struct runner *r) {
    struct early_stop *s = r->stop;
    const struct world_activity *a = &r->world->activity;
    uint64_t now = now_ns(r);
    if (now < s->next_look_ns) return;

    size_t seen = r->seen.exits_count + named_failures(a) + (r->target->promises.log_rules ? a->states.count : 0);
    bool has_failed = (s->stop_ns || seen != s->judged) && has_failed_nodes(r);
    s->judged = seen;
    if (has_failed && s->stop_ns) {
        snprintf(r->shortage, sizeof r->shortage, "it was invalid already");
        stop_run(r, HALT_CERTAIN);
        return;
    }
    s->stop_ns = has_failed ? now + GRACE_NS : 0; /* an excuse may still turn up, so harrow looks again then */
    s->next_look_ns = has_failed ? s->stop_ns : now + MAX(LOOK_INTERVAL_NS_MIN, now / LOOKS_PER_DOUBLING);
}

/* A fault may keep a correct node from starting, so exits count only while none is active. */
static void watch_restarts(struct runner *r) {
    struct early_stop *s = r->stop;
    for (; s->exits_seen < r->seen.exits_count && r->halt == HALT_NONE; s->exits_seen++) {
        const struct node_exit *x = &r->seen.exits[s->exits_seen];
        struct restart_loop *loop = &s->loops[x->node];
        if (x->of_child || x->phase.joining || !(x->status || x->signal)) continue;
        bool goes_on = !r->injector.active_count && x->time_ns <= loop->last_ns + LOOP_LIFE_NS_MAX;
        *loop = (struct restart_loop){goes_on ? loop->exits + 1 : 1, x->time_ns};
        if (loop->exits < LOOP_EXITS) continue;

        snprintf(r->shortage, sizeof r->shortage,
                 "%s was in a restart loop, with %u exits in a row; to go on, use --set early_stop=false",
                 node_name(x->node).text, LOOP_EXITS);
        s->loop_ns = now_ns(r);
        r->halt = HALT_DONE;
    }
}

/* If the cluster has not recovered, that is the result. Otherwise the run is incomplete. */
void early_stop_end(struct runner *r) {
    if (!r->stop->loop_ns || r->stopped_ns) return;
    if (recovery_gave_up(r->recovery))
        world_note(r->world, NOTE_RESTART_LOOP);
    else
        r->stopped_ns = r->stop->loop_ns;
}

void early_stop_step(struct runner *r) {
    if (!r->scenario->early_stop || !r->target->file || runner_stopped(r)) return;
    if (!r->main_end_ns) watch_failures(r); /* the recovery ends its long waits by itself */
    if (!r->main_end_ns) watch_restarts(r);
    if (!r->world->real_time && !runner_stopped(r)) watch_budget(r);
}
