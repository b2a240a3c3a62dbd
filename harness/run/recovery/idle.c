/* Watches a healthy third-party cluster while it gets no requests. Any request could hide a defect: a write repairs a
 * replica that the leader has forgotten, and so may a read that goes through the log. judge/idle.c gives the verdict.
 *
 * Before the final reads, the replicas should catch up, and elections and snapshots must stop. After the probes, the
 * nodes must have answered all requests. That comes last because only a further write may decide an old entry. */
#include "harness/run/recovery/internal.h"

#include <sys/param.h>

#include "harness/run/judge/recovery.h"

constexpr uint64_t UNPROMISED_WAIT_NS = NS_PER_S; /* for replicas that need not catch up */
constexpr uint64_t ASSUMED_TIMEOUT_NS = NS_PER_S; /* of a target that counts snapshots, but declares no timeouts */
/* A follower that gets no heartbeats campaigns within two election timeouts. After an election or a snapshot, the next
 * round of a loop may take as long again to begin. */
constexpr uint64_t QUIET_TIMEOUTS = 2;
constexpr uint64_t QUIET_TIMEOUTS_AFTER_CHANGE = 4;
constexpr uint32_t LOOP_ROUNDS_MIN = 4; /* fewer can be split votes, or a transfer that had to begin again */

struct goal { /* of one node */
    uint64_t reported, owed;
    uint64_t gained_ns;
};

struct pursuit { /* a wait in which each node must reach its goal once */
    struct shortfall facts;
    struct goal goals[NODES_MAX];
    bool has_ended;
};

uint64_t declared_election_timeout_ns(const struct runner *r) {
    const struct world_config *w = &r->scenario->world;
    double seconds[2];
    struct error e;
    if (!r->target->file ||
        target_timeouts(r->target, w->election_timeout_ns, w->heartbeat_ns, w->timeouts_given, seconds, &e))
        return 0;
    return (uint64_t)(seconds[0] * 1e9);
}

static const struct third_party_promises *promises_of(const struct runner *r) {
    return target_promises(r->target, r->scenario->world.nodes - r->scenario->world.spares);
}

static bool can_watch(const struct runner *r) {
    return r->target->file && !r->recovery->gave_up && !runner_stopped(r);
}

/* Waits briefly until each member has answered a question from now on, if `has_field` holds for its last answer. */
static void await_fresh_answers(struct runner *r, bool (*has_field)(const struct observation *seen)) {
    uint64_t from_ns = now_ns(r);
    bool is_old;
    do {
        is_old = false;
        EACH_PLACE(node, live_members(r)) {
            struct node_status s = status_of(r, node);
            is_old |= s.up && s.seen.answers && has_field(&s.seen) && s.seen.asked_ns < from_ns;
        }
    } while (is_old && now_ns(r) - from_ns < PROMPT_NS && await_next_poll(r));
}

static bool has_index(const struct observation *seen) {
    return seen->has_index;
}

static bool has_unanswered(const struct observation *seen) {
    return seen->unanswered.is_given;
}

static struct pursuit begin_pursuit(const struct runner *r, uint32_t nodes) {
    struct pursuit p = {{{true, now_ns(r)}, nodes}};
    for (size_t node = 0; node < NODES_MAX; node++) p.goals[node].owed = UINT64_MAX;
    return p;
}

/* Sums up a look. `short_nodes` have shown in it that they have not reached their goals. The wait goes on for a node
 * that has missed one question, but that node is not blamed if the wait ends now. */
static void end_look(const struct runner *r, struct pursuit *p, uint32_t short_nodes, bool is_over) {
    struct shortfall *s = &p->facts;
    s->wait.until_ns = now_ns(r);
    if (short_nodes) s->wait.missing_ns = now_ns(r);
    p->has_ended = is_over || !s->nodes;
    if (!p->has_ended || !(s->nodes = short_nodes)) return;

    s->reported = p->goals[__builtin_ctz(s->nodes)].reported;
    s->owed = p->goals[__builtin_ctz(s->nodes)].owed;
    s->gained_ns = UINT64_MAX;
    EACH_PLACE(node, s->nodes) s->gained_ns = MIN(s->gained_ns, p->goals[node].gained_ns);
}

/* A replica owes the highest index that its group had at the first look, or a lower one that it has later, for the
 * reasons at index_owed in judge/health.c. Without the promise, a node that stays at 0 may just keep no data. A node
 * that is down is left to the wait for the replicas. */
static void look_at_indices(const struct runner *r, struct pursuit *p, bool is_over) {
    struct shape shape = current_shape(r);
    uint64_t indices[NODES_MAX] = {};
    uint32_t answering = 0, behind = 0;
    EACH_PLACE(node, live_members(r)) {
        struct node_status s = status_of(r, node);
        bool keeps_data = r->recovery->facts.idle.promises_catch_up || r->seen.shape.had_index >> node & 1;
        if (!s.up || !keeps_data || (s.seen.answers && !s.seen.has_index)) p->facts.nodes &= ~(1u << node);
        if (!s.up || !s.seen.has_index) continue;
        answering |= 1u << node;
        indices[node] = s.applied_index;
    }

    EACH_PLACE(node, p->facts.nodes & answering) {
        struct goal *g = &p->goals[node];
        uint64_t highest = 0;
        EACH_PLACE(other, shape.compared[node].status & answering) highest = MAX(highest, indices[other]);
        if (g->owed != UINT64_MAX && indices[node] > g->reported) g->gained_ns = now_ns(r);
        g->reported = indices[node];
        g->owed = MIN(g->owed, highest);
        if (g->reported < g->owed)
            behind |= 1u << node;
        else
            p->facts.nodes &= ~(1u << node);
    }
    if (!answering) p->facts.nodes = 0;
    end_look(r, p, behind, is_over);
}

static void look_at_requests(const struct runner *r, struct pursuit *p, bool is_over) {
    uint32_t waiting = 0;
    EACH_PLACE(node, p->facts.nodes) {
        struct node_status s = status_of(r, node);
        struct goal *g = &p->goals[node];
        if (!s.up || (s.seen.answers && !s.seen.unanswered.value)) {
            p->facts.nodes &= ~(1u << node);
        } else if (s.seen.answers) {
            *g = (struct goal){s.seen.unanswered.value, 0,
                               s.seen.unanswered.value < g->reported ? now_ns(r) : g->gained_ns};
            waiting |= 1u << node;
        }
    }
    end_look(r, p, waiting, is_over);
}

static void count_round(const struct runner *r, struct repetition *x, uint32_t nodes) {
    if (nodes) *x = (struct repetition){x->count + 1, nodes, now_ns(r)};
}

/* An election shows as a term that no node of the group had before, or without terms, as another leader. */
static bool shows_election(struct node_activity *all, uint32_t node, uint32_t group, const struct node_status *s) {
    bool is_new_term = s->term > all[node].term;
    bool is_new_leader = s->role == ROLE_LEADER && !all[node].was_last_leader;
    EACH_PLACE(other, group | 1u << node) {
        all[other].term = MAX(all[other].term, s->term);
        if (is_new_leader) all[other].was_last_leader = other == node;
    }
    return s->term ? is_new_term : is_new_leader;
}

/* Counts the elections and snapshots since the last look. A restart begins a new count of snapshots. */
static void look_at_activity(struct runner *r) {
    struct recovery *v = r->recovery;
    struct shape shape = current_shape(r);
    uint32_t electing = 0, installing = 0;
    EACH_PLACE(node, live_members(r)) {
        struct node_status s = status_of(r, node);
        struct reported_count *before = &v->activity[node].snapshots, now = s.seen.snapshots_installed;
        if (!s.seen.answers) continue;
        electing |= (uint32_t)shows_election(v->activity, node, shape.compared[node].status, &s) << node;
        installing |= (uint32_t)(now.is_given && now.value > before->value) << node;
        if (now.is_given) *before = now;
    }
    count_round(r, &v->facts.idle.elections, electing);
    count_round(r, &v->facts.idle.snapshots, installing);
}

void idle_begin(struct runner *r) {
    if (!r->target->file) return;
    look_at_activity(r);
    r->recovery->facts.idle = (struct idle_facts){.promises_catch_up = promises_of(r)->catches_up};
}

/* Returns whether this kind of event has not happened for long enough. With a timeout of 0, it is not watched. */
static bool is_quiet(struct runner *r, struct repetition *x, uint64_t timeout_ns) {
    uint64_t from_ns = r->recovery->facts.idle.watch.from_ns;
    if (!timeout_ns) return true;
    x->goes_on = x->count >= LOOP_ROUNDS_MIN && x->last_ns > from_ns && settle_is_over(r, from_ns, x->last_ns);
    uint64_t after_change_ns = x->count ? x->last_ns + QUIET_TIMEOUTS_AFTER_CHANGE * timeout_ns : 0;
    return now_ns(r) >= MAX(from_ns + QUIET_TIMEOUTS * timeout_ns, after_change_ns);
}

static bool counts_snapshots(const struct runner *r) {
    EACH_PLACE(node, live_members(r))
        if (r->recovery->activity[node].snapshots.is_given) return true;
    return false;
}

/* The nodes of a target with several leaders may move the leadership to balance their load. */
static bool keeps_its_leader(const struct runner *r) {
    if (promises_of(r)->rotates_leader || r->target->several_leaders) return false;
    EACH_PLACE(node, live_members(r))
        if (r->recovery->activity[node].was_last_leader) return true;
    return false;
}

/* A replica that stays behind does not end the recovery: the probes show whether a write repairs it. */
void idle_watch(struct runner *r) {
    struct idle_facts *idle = &r->recovery->facts.idle;
    if (!can_watch(r)) return;
    idle->watch = (struct wait){true, now_ns(r)};
    await_fresh_answers(r, has_index);
    look_at_activity(r);

    uint64_t timeout_ns = declared_election_timeout_ns(r), election_ns = keeps_its_leader(r) ? timeout_ns : 0;
    uint64_t snapshot_ns = !counts_snapshots(r) ? 0 : timeout_ns ? timeout_ns : ASSUMED_TIMEOUT_NS;
    struct pursuit lag = begin_pursuit(r, live_members(r));
    lag.facts.wait.from_ns = idle->watch.from_ns;
    for (uint64_t from_ns = idle->watch.from_ns; !runner_stopped(r); look_at_activity(r)) {
        if (!lag.has_ended)
            look_at_indices(r, &lag,
                            idle->promises_catch_up ? settle_is_over(r, from_ns, now_ns(r))
                                                    : now_ns(r) - from_ns >= UNPROMISED_WAIT_NS);
        bool has_no_elections = is_quiet(r, &idle->elections, election_ns);
        bool has_no_snapshots = is_quiet(r, &idle->snapshots, snapshot_ns);
        r->recovery->gave_up = idle->elections.goes_on || idle->snapshots.goes_on;
        if (r->recovery->gave_up || (lag.has_ended && has_no_elections && has_no_snapshots)) break;
        end_wait_if_invalid(r, from_ns);
        await_next_poll(r);
    }
    idle->watch.until_ns = now_ns(r);
    if (lag.has_ended) idle->lag = lag.facts;
}

static void pursue(struct runner *r, void (*look)(const struct runner *r, struct pursuit *p, bool is_over),
                   struct shortfall *out) {
    struct pursuit p = begin_pursuit(r, live_members(r));
    do {
        look(r, &p, settle_is_over(r, p.facts.wait.from_ns, now_ns(r)));
        if (!p.has_ended) end_wait_if_invalid(r, p.facts.wait.from_ns);
    } while (!p.has_ended && await_next_poll(r));
    if (!p.has_ended) return;
    *out = p.facts;
    r->recovery->gave_up = out->nodes != 0;
}

/* A replica may have stopped working while it had all entries, for example after a failed write of a snapshot. Only
 * what the probes have written shows that. */
void idle_watch_after_probes(struct runner *r) {
    struct recovery_facts *v = &r->recovery->facts;
    if (stayed_behind_while_idle(v)) return;
    if (can_watch(r) && v->idle.promises_catch_up && v->compares_states) {
        await_fresh_answers(r, has_index);
        pursue(r, look_at_indices, &v->idle.last_lag);
    }
    if (!can_watch(r)) return;
    await_fresh_answers(r, has_unanswered);
    pursue(r, look_at_requests, &v->idle.unanswered);
}
