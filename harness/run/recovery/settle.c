/* Waits after the faults for healthy nodes, settled members, replicas that have caught up, and equal digests. It
 * records what it sees in r->recovery->facts, for judge/recovery.c and judge/members.c. */
#include "harness/run/recovery/internal.h"

#include <sys/param.h>

#include "base/cluster/service_sets.h"
#include "harness/run/judge/judge.h"
#include "harness/run/judge/recovery.h"

#define SETTLE_POLL_NS (100 * NS_PER_MS)
/* Every operation and every question of the observer times out eventually, so a longer wait means that the world is
 * broken. */
#define DRAIN_MAX_NS (120 * NS_PER_S)

struct backlog {
    bool known;
    uint64_t least;          /* the fewest entries that the node had still to apply */
    uint64_t snapshot_bytes; /* the most that it has received of a snapshot since then */
    uint64_t shrank_ns;      /* when either number last improved, or 0 */
};

bool await_next_poll(struct runner *r) {
    if (!runner_stopped(r)) loop_run(r, nullptr, now_ns(r) + SETTLE_POLL_NS, false);
    return !runner_stopped(r);
}

static bool has_timed_out(const struct runner *r, const struct wait *w) {
    return wait_is_over(r, w->from_ns, w->until_ns, r->scenario->settle_ns);
}

static struct node_view view_of(const struct node_status *s, uint32_t group, bool had_index) {
    return (struct node_view){.up = s->up,
                              .paused = s->paused,
                              .third_party = s->opaque,
                              .silent = s->opaque && s->seen.has_answered && !s->seen.answers,
                              .role = s->role,
                              .leader = s->leader,
                              .group = group,
                              .has_index = !s->opaque || (s->seen.has_index && (s->applied_index || had_index)),
                              .had_index = had_index,
                              .applied_index = s->applied_index,
                              .last_index = s->last_index,
                              .state_hash = s->state_hash,
                              .trouble = s->trouble};
}

/* A member that is a service of its own need not lead again once another member leads. */
static bool has_successor(const struct runner *r, uint32_t node) {
    uint32_t members = services_separate_members(&r->target->services);
    EACH_PLACE(other, members >> node & 1 ? members & ~(1u << node) : 0) {
        struct node_status status = r->world->ops->node_status(r->world, (uint8_t)other);
        if (status.up && status.role == ROLE_LEADER) return true;
    }
    return false;
}

static void add_service(const struct runner *r, uint32_t node, struct node_view *view) {
    const struct service *s = service_of_node(&r->target->services, node);
    if (!s) return;
    view->service = s->nodes;
    view->service_was_led = r->seen.shape.evidence.led & s->nodes && !has_successor(r, node);
    view->several_leaders = target_of_node(r->target, node)->several_leaders;
}

static void add_shape(const struct runner *r, struct health_facts *h) {
    struct shape shape = current_shape(r);
    EACH_PLACE(node, h->members) {
        const struct shape_group *g = group_of_node(&shape, node);
        struct node_view *view = &h->nodes[node];
        view->group = shape.compared[node].status;
        view->leaders = g ? g->leaders : LEADERS_NONE;
        if (g && g->leaders == LEADERS_ONE && g->nodes & r->seen.shape.evidence.led) view->led_with = g->nodes;
    }
}

/* Updates `h`, which is a part of `v`. Returns whether the nodes are healthy. */
static bool look_at_nodes(const struct runner *r, const struct recovery_facts *v, struct health_facts *h,
                          struct backlog backlogs[NODES_MAX]) {
    uint64_t snapshot_bytes[NODES_MAX] = {};
    h->members = live_members(r);
    h->byzantine = world_byzantine_nodes(r->world);
    h->byzantine_leaders = 0;
    EACH_PLACE(node, h->byzantine) h->byzantine_leaders |= (uint32_t)(status_of(r, node).role == ROLE_LEADER) << node;
    h->wait.until_ns = now_ns(r);
    EACH_PLACE(node, h->members) {
        struct node_status status = status_of(r, node);
        h->nodes[node] = view_of(&status, h->members | h->byzantine, r->seen.shape.had_index >> node & 1);
        add_service(r, node, &h->nodes[node]);
        snapshot_bytes[node] = status.snapshot_bytes;
    }
    if (!r->target->transparent) add_shape(r, h);
    enum health_kind problem = health_problem(v, h).kind;
    if (problem == HEALTH_GOOD) {
        EACH_PLACE(node, h->members) h->nodes[node].gained_ns = backlogs[node].shrank_ns;
        return true;
    }

    h->wait.missing_ns = h->wait.until_ns;
    /* While a node is away or two lead, a backlog may seem smaller than it is. */
    if (problem == HEALTH_DOWN || problem == HEALTH_SILENT || problem == HEALTH_SEVERAL_LEADERS) return false;
    EACH_PLACE(node, h->members) {
        struct backlog *b = &backlogs[node];
        uint64_t entries = health_backlog(v, h, node);
        if (!b->known || !b->least)
            *b = (struct backlog){true, entries, snapshot_bytes[node]};
        else if (entries < b->least || snapshot_bytes[node] > b->snapshot_bytes)
            *b =
                (struct backlog){true, entries < b->least ? entries : b->least, snapshot_bytes[node], h->wait.until_ns};
        h->nodes[node].gained_ns = b->shrank_ns;
    }
    return false;
}

/* A node does not work without one of its programs, even if another one runs. So it counts as having exited. */
static void add_exits_of_programs(const struct runner *r, uint32_t node, struct node_view *n) {
    uint32_t stopped = status_of(r, node).stopped_programs, exits = 0;
    for (const struct node_exit *x = r->seen.exits; x && x < r->seen.exits + r->seen.exits_count; x++) {
        if (x->node != node || x->of_child || !(stopped >> x->program & 1)) continue;
        n->exited = true;
        n->exited_ns = x->time_ns;
        n->exits = exits += x->time_ns > r->recovery->facts.healed_ns;
    }
}

/* Adds what the history says about the processes. Only a wait that has failed needs that. */
static void add_process_events(struct runner *r, struct health_facts *h) {
    for (size_t i = 0; i < r->history->samples_count; i++) {
        const struct sample *s = &r->history->samples[i];
        if (s->node >= NODES_MAX || !(h->members >> s->node & 1)) continue;
        struct node_view *n = &h->nodes[s->node];
        if (s->kind == SAMPLE_LOG) n->message = n->trouble ? n->trouble : history_text(r->history, s->text);
        if (s->kind != SAMPLE_NODE_UP && s->kind != SAMPLE_NODE_DOWN) continue;
        n->exited = s->kind == SAMPLE_NODE_DOWN;
        n->exits += n->exited && s->time_ns > r->recovery->facts.healed_ns;
        if (n->exited) n->exited_ns = s->time_ns;
    }

    EACH_PLACE(node, r->target->file ? h->members : 0) {
        struct node_view *n = &h->nodes[node];
        if (!n->exited) add_exits_of_programs(r, node, n);
        if (!n->exited && !n->up && !n->trouble)
            n->trouble = recovery_keep_text(r, r->world->ops->poll_error(r->world, (uint8_t)node).text);
    }
}

/* After an earlier wait has failed, this looks only once. */
static void await_health(struct runner *r, struct health_facts *h) {
    struct recovery *v = r->recovery;
    struct backlog backlogs[NODES_MAX] = {};
    *h = (struct health_facts){{true, now_ns(r)}};
    do {
        if (runner_membership(r)) membership_step(runner_membership(r));
        if (look_at_nodes(r, &v->facts, h, backlogs)) return;
        end_wait_if_invalid(r, h->wait.from_ns);
    } while (!v->gave_up && !settle_is_over(r, h->wait.from_ns, h->wait.until_ns) && await_next_poll(r));
    v->gave_up = true;
    add_process_events(r, h);
}

/* Operations that are still open may make a recovered cluster apply more entries. --no-invariants does not require
 * equal states, but harrow still waits for them, to keep the same schedule. */
static void await_rest(struct runner *r) {
    struct recovery_facts now = r->recovery->facts;
    struct backlog backlogs[NODES_MAX] = {};
    now.compares_states = true;
    do {
        bool idle = r->loop.clients_free == r->loop.clients, healthy = look_at_nodes(r, &now, &now.health, backlogs);
        bool is_overdue = now_ns(r) - now.health.wait.from_ns >= SETTLE_LATE_FACTOR * now.limit_ns + DRAIN_MAX_NS;
        /* No operation explains this: third-party nodes owe no index yet, or all operations have long ended. */
        if (!healthy && (!r->target->transparent || (idle && is_overdue))) {
            recovery_add_wait(r, r->recovery->facts.health.wait);
            await_health(r, &r->recovery->facts.health);
            if (r->recovery->gave_up) return;
            healthy = true;
        }
        if (idle && (healthy || (!r->options->invariants && has_timed_out(r, &now.health.wait)))) return;
        if (is_overdue) {
            error_set(&r->failure, "some operations never ended (%u)", r->loop.clients - r->loop.clients_free);
            r->halt = HALT_BROKEN;
        }
        if (await_next_poll(r) && runner_membership(r)) membership_step(runner_membership(r));
    } while (!runner_stopped(r));
}

void nodes_await(struct runner *r) {
    await_health(r, &r->recovery->facts.health);
    if (!r->recovery->gave_up) await_rest(r);
}

/* A final read must not go to a replica that is rightly behind. One that does not catch up may need a further write.
 * If the target promises that it does not, idle_watch waits instead. */
void stale_replicas_await(struct runner *r) {
    if (r->recovery->facts.idle.promises_catch_up) return;
    if (!replicas_may_lag(r) || r->recovery->gave_up || !r->scenario->final_reads) return;
    struct recovery_facts now = r->recovery->facts;
    struct backlog backlogs[NODES_MAX] = {};
    now.compares_states = true;
    now.replicas.wait = (struct wait){true, now_ns(r)};
    bool caught_up;
    do {
        caught_up = look_at_nodes(r, &now, &now.replicas, backlogs);
        if (!caught_up) end_wait_if_invalid(r, now.replicas.wait.from_ns);
    } while (!caught_up && !has_timed_out(r, &now.replicas.wait) && await_next_poll(r));

    now.replicas.wait.missing_ns = 0;
    if (caught_up)
        recovery_add_wait(r, now.replicas.wait);
    else
        r->recovery->for_indices = now.replicas.wait;
}

/* Returns when each process that follows a short-lived one will have outlived it, or 0 if one node has shown already
 * that it does not recover. */
static uint64_t probation_end_ns(const struct runner *r) {
    const struct recovery_facts *v = &r->recovery->facts;
    uint64_t end_ns = 0;
    EACH_PLACE(node, live_members(r)) {
        const struct service *s = service_of_node(&r->target->services, node);
        const struct node_exit *last[PROGRAMS_MAX] = {};
        uint32_t since_faults[PROGRAMS_MAX] = {};
        for (const struct node_exit *x = r->seen.exits; x && x < r->seen.exits + r->seen.exits_count; x++) {
            if (x->node != node || !exit_is_crash(x, s, r->target->may_exit)) continue;
            last[x->program] = x;
            since_faults[x->program] += x->time_ns > v->healed_ns;
            if (since_faults[x->program] >= 2 && x->time_ns > v->healed_ns + v->limit_ns) return 0;
        }

        for (size_t i = 0; i < PROGRAMS_MAX; i++) {
            if (!last[i] || last[i]->life_ns > v->limit_ns) continue;
            uint64_t start_ns = MAX(last[i]->time_ns + RESTART_WITHIN_NS, status_of(r, node).started_ns);
            end_ns = MAX(end_ns, start_ns + last[i]->life_ns + PROMPT_NS);
        }
    }
    return end_ns;
}

/* A service without a health check is ready as soon as it runs, although it may fail a moment later. */
static uint64_t restarts_proven_ns(const struct runner *r) {
    uint64_t start_ns = 0;
    EACH_PLACE(node, r->target->services.count ? live_members(r) : 0)
        start_ns = MAX(start_ns, status_of(r, node).started_ns);
    return start_ns ? start_ns + PROBATION_NS : 0;
}

/* A pod may be up until its liveness probe ends it. After the limit, only the exits so far decide. */
static bool awaits_liveness_probe(const struct runner *r) {
    const struct recovery_facts *v = &r->recovery->facts;
    EACH_PLACE(node, now_ns(r) < v->healed_ns + v->limit_ns ? live_members(r) : 0)
        if (status_of(r, node).on_probation) return true;
    return false;
}

void crash_loops_watch(struct runner *r) {
    uint64_t from_ns = now_ns(r), end_ns = 0, proven_ns = restarts_proven_ns(r);
    for (size_t known = 0; !r->recovery->gave_up;) {
        if (known < r->seen.exits_count) end_ns = probation_end_ns(r);
        known = r->seen.exits_count;
        if ((now_ns(r) >= MAX(end_ns, proven_ns) && !awaits_liveness_probe(r)) || !await_next_poll(r)) return;
        end_wait_if_invalid(r, from_ns);
    }
}

/* Whether a node's latest answer is from before the faults ended. It may have hung since then. */
static bool has_old_answer(const struct runner *r) {
    EACH_PLACE(node, live_members(r)) {
        struct node_status s = status_of(r, node);
        if (s.opaque && s.up && s.seen.answers && s.seen.asked_ns < r->recovery->facts.healed_ns) return true;
    }
    return false;
}

void replicas_await(struct runner *r) {
    struct recovery *v = r->recovery;
    if (v->facts.replicas.wait.began) return; /* see digests_await */
    if (health_problem(&v->facts, &v->facts.health).kind || (r->target->transparent && !v->gave_up)) return;
    for (uint64_t until_ns = now_ns(r) + DRAIN_MAX_NS; !v->gave_up && has_old_answer(r) && now_ns(r) < until_ns;)
        if (!await_next_poll(r)) return;
    await_health(r, &v->facts.replicas);
    const struct wait *w = &v->facts.replicas.wait;
    if (w->missing_ns > w->from_ns + PROMPT_NS) recovery_add_wait(r, v->for_indices);
}

/* Waits until the members have settled, or have made no progress within the limit. */
static void await_settled(struct runner *r, struct membership *m) {
    struct member_facts *out = &r->recovery->facts.members;
    uint64_t start_ns = now_ns(r), limit_ns = members_limit_ns(&r->recovery->facts);
    do {
        membership_step(m);
        struct membership_state state = membership_state(m);
        out->from_ns = state.progress_ns > start_ns ? state.progress_ns : start_ns;
        out->until_ns = now_ns(r);
        if (state.progress == MEMBERS_SETTLED || wait_is_over(r, out->from_ns, out->until_ns, limit_ns)) return;
        if (now_ns(r) - start_ns >= MEMBERS_MAX * limit_ns) return; /* the members never stop changing */
        end_wait_if_invalid(r, start_ns);
    } while (await_next_poll(r));
}

static void record_members(struct runner *r, const struct membership *m) {
    struct member_facts *out = &r->recovery->facts.members;
    struct membership_state s = membership_state(m);
    struct places places = membership_places(m);
    *out = (struct member_facts){.changes = (uint32_t)s.changes,
                                 .voters = places.voters,
                                 .learners = places.learners,
                                 .dead = places.dead,
                                 .quorum_lost = s.quorum_lost,
                                 .has_conflict =
                                     s.changes && *s.conflict && r->target->transparent && r->options->invariants,
                                 .conflict_text = recovery_keep_text(r, s.conflict),
                                 .ignored = (uint32_t)s.ignored.count,
                                 .ignored_from_ns = s.ignored.from_ns,
                                 .ignored_until_ns = s.ignored.until_ns,
                                 .ignored_text = recovery_keep_text(r, s.ignored.problem),
                                 .from_ns = out->from_ns,
                                 .until_ns = out->until_ns,
                                 .differing = s.differing,
                                 .unlisted = s.unlisted,
                                 .joint = places.outgoing != 0,
                                 .open = s.open,
                                 .asking = s.asking,
                                 .state_text = recovery_keep_text(r, s.problem)};
}

void members_settle(struct runner *r) {
    struct membership *m = runner_membership(r);
    if (!m) return;
    if (membership_state(m).changes && !r->recovery->gave_up && !runner_stopped(r)) {
        uint64_t healthy_ns = now_ns(r);
        await_settled(r, m);
        if (now_ns(r) > healthy_ns && !runner_stopped(r)) nodes_await(r);
        if (!runner_stopped(r)) membership_step(m);
    }
    record_members(r, m);
    membership_stop(m);
}

static void look_at_digests(struct runner *r) {
    struct shape shape = current_shape(r);
    EACH_PLACE(node, live_members(r)) {
        struct node_digest d;
        r->world->ops->digest(r->world, (uint8_t)node, &d);
        r->recovery->facts.digests[node] =
            (struct digest_view){.known = d.state == DIGEST_KNOWN,
                                 .missing = d.state == DIGEST_MISSING,
                                 .group = shape.compared[node].digest,
                                 .hash = d.hash,
                                 .version = recovery_keep_text(r, d.version),
                                 .text = recovery_keep_text(r, d.state == DIGEST_KNOWN ? d.text : d.why.text)};
    }
}

/* Digests cannot be compared while a replica is behind. If it stays behind for the whole wait, that is what has failed,
 * even if one of the later probes would free it. So this also watches the indices. */
void digests_await(struct runner *r) {
    struct recovery_facts *v = &r->recovery->facts;
    struct wait *w = &v->digest_wait;
    if (!r->target->has_digest || !r->options->invariants || r->recovery->gave_up) return;
    struct recovery_facts seen = *v;
    struct backlog backlogs[NODES_MAX] = {};
    struct digest_problem p;
    *w = seen.replicas.wait = (struct wait){true, now_ns(r)};
    do {
        look_at_digests(r);
        w->until_ns = now_ns(r);
        p = digest_problem(v);
        if (p.kind == DIGESTS_EQUAL) return;
        if (p.kind == DIGESTS_DIFFER) w->missing_ns = w->until_ns;
        look_at_nodes(r, &seen, &seen.replicas, backlogs);
        end_wait_if_invalid(r, w->from_ns);
    } while (!settle_is_over(r, w->from_ns, w->until_ns) && await_next_poll(r));

    if (p.kind != DIGESTS_OF_TWO_VERSIONS || health_problem(&seen, &seen.replicas).kind != HEALTH_BEHIND) return;
    v->replicas = seen.replicas;
    *w = (struct wait){};
    r->recovery->gave_up = true;
}
