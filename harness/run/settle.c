/* Waits after the faults until the cluster is healthy, its members have settled and its digests are equal, and records
 * what is wrong if that does not happen. */
#include "harness/run/facts/collect.h"
#include "harness/run/judge/judge.h"

#include <stdarg.h>

#include "history/member_samples.h"

#define SETTLE_POLL_NS (100 * NS_PER_MS)
/* If harrow itself is late, the time to recover is extended, up to this factor. */
#define SETTLE_LATE_FACTOR 2u
/* Every operation times out eventually, so a longer wait means that the world is broken. */
#define DRAIN_MAX_NS (120 * NS_PER_S)
/* A node makes steady progress if its backlog has shrunk in the last of this many parts of the time to recover. */
#define PROGRESS_PARTS 4u
#define LONG_WAIT_NS (2 * NS_PER_S)      /* most waits are shorter, so most runs are checked only once */
#define RESTART_WITHIN_NS (2 * NS_PER_S) /* a node that exited is restarted within this time */

bool recovery_set_problem(struct recovery *v, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(v->problem, sizeof v->problem, format, arguments);
    va_end(arguments);
    v->problem_summary_size = strlen(v->problem);
    return false;
}

bool recovery_add_detail(struct recovery *v, const char *format, ...) {
    size_t used = strlen(v->problem);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(v->problem + used, sizeof v->problem - used, format, arguments);
    va_end(arguments);
    return false;
}

/* Returns the id of the last logged message about a node, such as how it exited, or NO_STRING. */
static uint32_t last_message(const struct history *h, uint32_t node) {
    for (size_t i = h->samples_count; i-- > 0;)
        if (h->samples[i].kind == SAMPLE_LOG && h->samples[i].node == node) return h->samples[i].text;
    return NO_STRING;
}

/* Returns the node's latest start or exit before sample *before, and moves *before to it. Returns NULL if none. */
static const struct sample *previous_start_or_exit(const struct history *h, uint32_t node, size_t *before) {
    while (*before > 0) {
        const struct sample *s = &h->samples[--*before];
        if (s->node == node && (s->kind == SAMPLE_NODE_DOWN || s->kind == SAMPLE_NODE_UP)) return s;
    }
    return NULL;
}

static bool has_exited(const struct history *h, uint32_t node) {
    size_t latest = h->samples_count;
    const struct sample *s = previous_start_or_exit(h, node, &latest);
    return s && s->kind == SAMPLE_NODE_DOWN;
}

/* Returns true if the node exited and stayed down, or exited twice after healed_ns, when no fault was active. */
static bool is_dead(const struct history *h, uint32_t node, uint64_t healed_ns, uint64_t now_ns) {
    uint32_t exits = 0;
    bool latest = true;
    size_t at = h->samples_count;
    for (const struct sample *s; exits < 2 && (s = previous_start_or_exit(h, node, &at));) {
        if (s->kind == SAMPLE_NODE_DOWN && latest && now_ns >= s->time_ns + RESTART_WITHIN_NS) return true;
        latest = false;
        if (s->time_ns <= healed_ns) break;
        exits += s->kind == SAMPLE_NODE_DOWN;
    }
    return exits == 2;
}

static bool report_node_down(struct recovery *v, const struct history *h, uint32_t node) {
    v->dead_text = last_message(h, node);
    const char *why = history_text(h, v->dead_text);
    size_t summary_size = node_message_summary_size(why);
    recovery_set_problem(v, "n%u is down%s%.*s", node + 1, *why ? ": " : "", (int)summary_size, why);
    return recovery_add_detail(v, "%s", why + summary_size);
}

/* Some systems stop serving after a failed write, where others exit. They then wait for an operator to restart them. */
static bool may_need_restart(const struct runner *r, uint32_t node) {
    const struct sample *start = previous_start_or_exit(r->history, node, &(size_t){r->history->samples_count});
    struct facts f = {0};
    collect_exits(r, &f);
    bool failed = was_delivered(&f, DELIVERY_WRITE_ERROR, (uint8_t)node, start ? start->time_ns : 0);
    facts_free(&f);
    return failed;
}

/* Returns true if all nodes run. Otherwise sets v->problem, preferring a dead node, which may block the others. */
static bool all_nodes_running(const struct runner *r, struct recovery *v, struct node_status status[NODES_MAX]) {
    uint32_t nodes = r->scenario->world.nodes;
    v->dead = v->needs_restart = false;
    for (uint32_t i = 0; i < nodes; i++) {
        if (absent_nodes(r) >> i & 1) continue;
        status[i] = r->world->ops->node_status(r->world, (uint8_t)i);
        v->dead = !status[i].up && is_dead(r->history, i, v->healed_ns, now_ns(r));
        v->dead_node = (uint8_t)i;
        v->needs_restart |= !status[i].up && status[i].opaque && !has_exited(r->history, i) && may_need_restart(r, i);
        if (v->dead) return report_node_down(v, r->history, i);
    }
    for (uint32_t i = 0; i < nodes; i++) {
        if (absent_nodes(r) >> i & 1 || (status[i].up && !status[i].paused)) continue;
        if (status[i].up) return recovery_set_problem(v, "n%u is paused", i + 1);
        if (!status[i].opaque || has_exited(r->history, i)) return report_node_down(v, r->history, i);
        recovery_set_problem(v, "n%u runs, but is not ready to serve requests", i + 1);
        return recovery_add_detail(v, "; see n%u/log", i + 1);
    }
    return true;
}

/* Updates v->backlog. Returns the nodes that are behind, and sets *steady to those that make steady progress. */
static uint32_t track_backlogs(const struct runner *r, struct recovery *v, const struct node_status *status,
                               uint64_t last_index, uint32_t *steady) {
    uint32_t behind = *steady = 0;
    EACH_PLACE(node, first_nodes(r->scenario->world.nodes) & ~absent_nodes(r)) {
        struct backlog *b = &v->backlog[node];
        uint64_t entries = last_index > status[node].applied_index ? last_index - status[node].applied_index : 0;
        if (entries < b->least || status[node].snapshot_bytes > b->snapshot_bytes)
            *b = (struct backlog){entries < b->least ? entries : b->least, status[node].snapshot_bytes,
                                  b->least == UINT64_MAX ? 0 : now_ns(r)};
        if (!entries) continue;
        behind |= 1u << node;
        if (b->shrank_ns && now_ns(r) - b->shrank_ns <= v->allowed_ns / PROGRESS_PARTS) *steady |= 1u << node;
    }
    return behind;
}

/* In some protocols, a node must fetch the latest state before it can lead. */
static bool report_no_leader(const struct runner *r, struct recovery *v, const struct node_status *status,
                             bool compare_states) {
    uint64_t last_index = 0;
    uint32_t steady = 0;
    EACH_PLACE(node, first_nodes(r->scenario->world.nodes) & ~absent_nodes(r)) {
        if (status[node].last_index > last_index) last_index = status[node].last_index;
    }
    if (compare_states) track_backlogs(r, v, status, last_index, &steady);
    v->catching_up = steady;
    return recovery_set_problem(v, "there is no leader");
}

/* Whether all nodes run, follow one leader and, with compare_states, have the same log and state. Sets v->problem if
 * not. A third-party system has no comparable indices, and may not report a leader either. */
static bool is_healthy(const struct runner *r, struct recovery *v, bool compare_states) {
    struct node_status status[NODES_MAX];
    v->catching_up = false;
    if (!all_nodes_running(r, v, status)) return false;
    bool reported = false, leaderless = true;
    uint32_t nodes = r->scenario->world.nodes, leaders = 0;
    uint32_t absent = absent_nodes(r), leader = (uint32_t)__builtin_ctz(~absent);
    if (leader >= nodes) return recovery_set_problem(v, "no member is alive");
    for (uint32_t i = 0; i < nodes; i++) {
        if (absent >> i & 1) continue;
        compare_states &= !status[i].opaque;
        reported |= !status[i].opaque || status[i].leader != NODE_NONE;
        leaderless &= status[i].role == ROLE_PEER;
        if (status[i].role != ROLE_LEADER) continue;
        leaders++;
        leader = i;
    }
    if (r->target->several_leaders) return leaders > 0 || recovery_set_problem(v, "there is no leader");
    if (!reported) return true;
    if (!leaderless && leaders == 0) return report_no_leader(r, v, status, compare_states);
    if (!leaderless && leaders > 1) return recovery_set_problem(v, "%u nodes claim to be the leader", leaders);
    const struct node_status *l = &status[leader];
    uint32_t moving = 0, behind = compare_states ? track_backlogs(r, v, status, l->last_index, &moving) : 0;
    bool steady = behind && behind == moving;
    for (uint32_t i = 0; i < nodes; i++) {
        const struct node_status *n = &status[i];
        if (absent >> i & 1) continue;
        if (n->kind && n->leader == NODE_NONE && n->kind != l->kind) continue; /* its kind has no part in it */
        if (!leaderless && n->leader != leader)
            return recovery_set_problem(v, "n%u does not follow the leader n%u", i + 1, leader + 1);
        if (!compare_states) continue;
        v->catching_up = steady && (n->applied_index != l->last_index || n->last_index != l->last_index);
        if (i == leader && n->applied_index != n->last_index)
            return recovery_set_problem(v, "n%u has %lu log entries and applied only %lu", i + 1, n->last_index,
                                        n->applied_index);
        if (n->last_index != l->last_index || n->applied_index != l->applied_index ||
            n->applied_index != n->last_index) {
            recovery_set_problem(v, "n%u has %lu log entries and applied %lu", i + 1, n->last_index, n->applied_index);
            return recovery_add_detail(v, "; %sn%u has %lu and applied %lu", leaderless ? "" : "the leader ",
                                       leader + 1, l->last_index, l->applied_index);
        }
        if (n->state_hash != l->state_hash) {
            v->diverged = true;
            return recovery_set_problem(v, "n%u and n%u applied the same %lu entries, but their states differ", i + 1,
                                        leader + 1, n->applied_index);
        }
    }
    return true;
}

/* Returns the time from from_ns to to_ns, minus the windows in which harrow was late. */
static uint64_t elapsed_on_time_ns(const struct runner *r, uint64_t from_ns, uint64_t to_ns) {
    if (!r->world->real_time) return to_ns - from_ns;
    struct lateness late = find_late_windows(r);
    uint64_t late_ns = lateness_between(&late, from_ns, to_ns);
    free(late.start_ns);
    return to_ns - from_ns - late_ns;
}

/* Whether the time to recover has passed. */
static bool recovery_timed_out(const struct runner *r, uint64_t from_ns) {
    uint64_t now = now_ns(r), after_ns = now - from_ns, allowed_ns = r->recovery.allowed_ns;
    return after_ns >= allowed_ns &&
           (after_ns >= SETTLE_LATE_FACTOR * allowed_ns || elapsed_on_time_ns(r, from_ns, now) >= allowed_ns);
}

static void await_health(struct runner *r) {
    struct recovery *v = &r->recovery;
    v->recovered = false;
    v->from_ns = now_ns(r);
    for (size_t i = 0; i < NODES_MAX; i++) v->backlog[i] = (struct backlog){UINT64_MAX};
    for (;;) {
        if (runner_membership(r)) membership_step(runner_membership(r));
        uint64_t now = now_ns(r), after_ns = now - v->from_ns;
        bool idle = r->loop.clients_free == r->loop.clients, healthy = is_healthy(r, v, true);
        if (!v->recovered) v->until_ns = now;
        /* --no-invariants does not require equal states, but harrow still waits for them to keep the same schedule. */
        bool client_view_only = !r->options->invariants;
        v->recovered = v->recovered || healthy || (client_view_only && is_healthy(r, v, false));
        /* Operations that are still open may make a recovered cluster apply more entries. */
        if (healthy && idle) return;
        if (recovery_timed_out(r, v->from_ns) && (!v->recovered || (client_view_only && idle))) return;
        if (after_ns >= SETTLE_LATE_FACTOR * v->allowed_ns + DRAIN_MAX_NS) {
            if (idle) return;
            error_set(&r->failure, "some operations never ended (%u)", r->loop.clients - r->loop.clients_free);
            r->halt = HALT_BROKEN;
            return;
        }
        loop_run(r, NULL, now + SETTLE_POLL_NS, false);
        if (runner_stopped(r)) return;
    }
}

void recovery_await(struct runner *r) {
    struct recovery *v = &r->recovery;
    v->tried = true;
    v->healed_ns = now_ns(r);
    v->allowed_ns = r->scenario->settle_ns;
    await_health(r);
}

void recovery_fail(struct runner *r, uint64_t from_ns) {
    struct recovery *v = &r->recovery;
    v->recovered = v->catching_up = false;
    v->from_ns = from_ns;
    v->until_ns = now_ns(r);
    v->allowed_ns = (v->until_ns - from_ns) / 2; /* excused if harrow fell behind for half of this interval */
    struct recovery now = *v;
    if (!is_healthy(r, &now, false) && now.dead) *v = now;
}

uint64_t members_limit_ns(const struct runner *r) {
    return r->recovery.allowed_ns > CHANGE_TIMEOUT_NS ? r->recovery.allowed_ns : CHANGE_TIMEOUT_NS;
}

/* Waits until the members have settled, or have made no progress within the limit. */
static void await_settled(struct runner *r, struct membership *m) {
    uint64_t start_ns = now_ns(r), limit_ns = members_limit_ns(r);
    while (!runner_stopped(r)) {
        membership_step(m);
        struct membership_state state = membership_state(m);
        r->recovery.members.from_ns = state.progress_ns > start_ns ? state.progress_ns : start_ns;
        r->recovery.members.until_ns = now_ns(r);
        if (state.progress == MEMBERS_SETTLED || now_ns(r) - r->recovery.members.from_ns >= limit_ns) return;
        if (now_ns(r) - start_ns >= MEMBERS_MAX * limit_ns) return; /* the members never stop changing */
        loop_run(r, NULL, now_ns(r) + SETTLE_POLL_NS, false);
    }
}

void members_settle(struct runner *r) {
    struct membership *m = runner_membership(r);
    if (!m) return;
    if (membership_state(m).changes && r->recovery.recovered) {
        uint64_t healthy_ns = now_ns(r);
        await_settled(r, m);
        if (now_ns(r) > healthy_ns && !runner_stopped(r)) await_health(r);
        if (!runner_stopped(r)) membership_step(m);
    }
    r->recovery.members.state = membership_state(m);
    membership_stop(m);
}

static bool lists_node(const json_t *change, const char *field, uint8_t node) {
    const json_t *list = json_object_get(change, field);
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_integer_value(json_array_get(list, i)) == node + 1) return true;
    return false;
}

bool members_were_removing(const struct runner *r, uint8_t node, uint64_t time_ns) {
    const struct history *h = r->history;
    json_t *changes = runner_membership(r) ? history_changes(h) : NULL;
    bool removing = false;
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *change = json_array_get(changes, i);
        const struct fault_record *f = &h->faults[json_integer_at(change, "fault")];
        if (f->start_ns > time_ns) break;
        if (lists_node(change, "remove", node) && (f->affected || time_ns <= f->end_ns)) removing = true;
        if (f->affected && (lists_node(change, "add", node) || lists_node(change, "learners", node))) removing = false;
    }
    json_decref(changes);
    return removing;
}

void end_wait_if_invalid(struct runner *r, uint64_t from_ns) {
    struct recovery *v = &r->recovery;
    if (!r->options->skips_useless_waits || v->history_checked || now_ns(r) - from_ns < LONG_WAIT_NS) return;
    v->history_checked = true;
    if (runner_stopped(r) || !history_is_invalid(r)) return;
    r->halt = HALT_CERTAIN;
    snprintf(v->undecided, sizeof v->undecided, "the run ended early, because it is invalid anyway");
}

static const char *kind_of(const struct runner *r, uint8_t node) {
    return r->world->ops->node_status(r->world, node).kind;
}

/* Returns whether the nodes of each kind have the same digest.
 * If not, says why in `problem` (they differ) or in `undecided`. */
static bool digests_agree(const struct runner *r, struct recovery *v) {
    struct node_digest all[NODES_MAX];
    uint32_t compared = 0;
    v->undecided[0] = 0;
    for (uint8_t i = 0; i < r->scenario->world.nodes; i++) {
        if (absent_nodes(r) >> i & 1) continue;
        const struct node_digest *d = &all[i];
        r->world->ops->digest(r->world, i, &all[i]);
        if (d->state == DIGEST_MISSING)
            snprintf(v->undecided, sizeof v->undecided, "n%u gave no digest of its state: %.300s", i + 1u, d->why.text);
        if (d->state != DIGEST_KNOWN) continue;
        for (uint8_t j = 0; j < i; j++) {
            if (!(compared >> j & 1) || kind_of(r, j) != kind_of(r, i)) continue;
            if (strcmp(all[j].version, d->version) != 0) {
                snprintf(v->undecided, sizeof v->undecided,
                         "the digests cannot be compared: n%u is at version %s, and n%u at %s", j + 1u, all[j].version,
                         i + 1u, d->version);
            } else if (all[j].hash != d->hash) {
                v->undecided[0] = 0;
                recovery_set_problem(v, "the states of n%u and n%u differ", j + 1u, i + 1u);
                return recovery_add_detail(v, "%s%s; their digests are %s and %s", *d->version ? " at version " : "",
                                           d->version, all[j].text, d->text);
            }
        }
        compared |= 1u << i;
    }
    v->digests = v->undecided[0] ? 0 : (uint32_t)__builtin_popcount(compared);
    return !v->undecided[0];
}

void digests_compare(struct runner *r) {
    struct recovery *v = &r->recovery;
    if (!r->target->has_digest || !r->options->invariants || !v->recovered || v->undecided[0]) return;
    uint64_t from_ns = now_ns(r);
    while (!digests_agree(r, v) && !runner_stopped(r)) {
        if (!recovery_timed_out(r, from_ns)) {
            end_wait_if_invalid(r, from_ns);
            loop_run(r, NULL, now_ns(r) + SETTLE_POLL_NS, false);
            continue;
        }
        if (v->undecided[0]) return;
        v->recovered = v->catching_up = false;
        v->diverged = true;
        v->from_ns = from_ns;
        v->until_ns = now_ns(r);
        return;
    }
    if (runner_stopped(r)) snprintf(v->undecided, sizeof v->undecided, "the run ended before the digests were equal");
}
