/* Decides whether the nodes are healthy at one moment: they work, agree on their leaders, and have caught up. */
#include "harness/run/judge/judge.h"
#include "harness/run/judge/recovery.h"

static const struct health_problem no_problem = {HEALTH_GOOD};

static uint8_t first_of(uint32_t nodes) {
    assert(nodes);
    return (uint8_t)__builtin_ctz(nodes);
}

static uint32_t nodes_with_role(const struct health_facts *h, enum role role) {
    uint32_t nodes = 0;
    EACH_PLACE(node, h->members) nodes |= (uint32_t)(h->nodes[node].role == role) << node;
    return nodes;
}

/* Returns the bundled node whose log the others must have. Without a leader, that is the longest log. */
static uint8_t model_node(const struct health_facts *h) {
    uint32_t leaders = nodes_with_role(h, ROLE_LEADER), best = first_of(leaders ? leaders : h->members);
    if (leaders) return (uint8_t)best;
    EACH_PLACE(node, h->members)
        if (h->nodes[node].last_index > h->nodes[best].last_index) best = node;
    return (uint8_t)best;
}

static uint64_t highest_index(const struct health_facts *h, uint32_t group) {
    uint64_t highest = 0;
    EACH_PLACE(node, group & h->members)
        if (h->nodes[node].has_index && h->nodes[node].applied_index > highest) highest = h->nodes[node].applied_index;
    return highest;
}

/* A third-party replica may learn of a commit only with the next write, so it owes its index after the probes. */
static bool owes_index(const struct recovery_facts *v, const struct health_facts *h, uint32_t node) {
    return v->compares_states && h->nodes[node].has_index && h->nodes[node].third_party == (h == &v->replicas);
}

/* A bundled node owes the leader's whole log. A third-party node owes the highest index that its group had at the
 * end of the first wait. That goal is fixed, because a system that writes by itself always has a replica that is a
 * little behind. */
static uint64_t index_owed(const struct recovery_facts *v, const struct health_facts *h, uint32_t node) {
    if (!h->nodes[node].third_party) return h->nodes[model_node(h)].last_index;

    /* With asynchronous replication, a former primary drops what only it had. Nobody can reach that index then. */
    uint64_t then = highest_index(&v->health, h->nodes[node].group), now = highest_index(h, h->nodes[node].group);
    return then < now ? then : now;
}

uint64_t health_backlog(const struct recovery_facts *v, const struct health_facts *h, uint32_t node) {
    uint64_t owed = owes_index(v, h, node) ? index_owed(v, h, node) : 0, applied = h->nodes[node].applied_index;
    return owed > applied ? owed - applied : 0;
}

static struct health_problem process_problem(const struct health_facts *h, uint32_t among) {
    EACH_PLACE(node, among) {
        const struct node_view *n = &h->nodes[node];
        if (!n->up) return (struct health_problem){HEALTH_DOWN, 1u << node};
        if (n->paused) return (struct health_problem){HEALTH_PAUSED, 1u << node};
        if (n->silent) return (struct health_problem){HEALTH_SILENT, 1u << node};
    }
    return no_problem;
}

/* Different states come first, since no waiting can help them. */
static struct health_problem state_problem(const struct recovery_facts *v, const struct health_facts *h,
                                           uint32_t among) {
    if (!among) return no_problem;
    uint8_t model = model_node(h);
    uint32_t behind = 0, complete = 0;
    EACH_PLACE(node, among) {
        const struct node_view *n = &h->nodes[node];
        bool must_equal = owes_index(v, h, node) && !n->third_party;
        if (must_equal && n->last_index == h->nodes[model].last_index && n->applied_index == n->last_index)
            complete |= 1u << node;
        else if (must_equal || health_backlog(v, h, node))
            behind |= 1u << node;
    }

    EACH_PLACE(node, complete) {
        uint8_t other = complete >> model & 1 ? model : first_of(complete);
        if (h->nodes[node].state_hash != h->nodes[other].state_hash)
            return (struct health_problem){HEALTH_DIVERGED, 1u << node, other};
    }
    return behind ? (struct health_problem){HEALTH_BEHIND, 1u << first_of(behind), model} : no_problem;
}

/* A third-party replica may name the node that it copies from, which in turn names the leader. */
static bool follows_leader(const struct health_facts *h, uint32_t node, uint32_t leaders) {
    bool third_party = h->nodes[node].third_party;
    if (third_party && leaders >> node & 1 && h->nodes[node].leader == NODE_NONE) return true;
    for (uint32_t hops = third_party ? NODES_MAX : 1; hops > 0; hops--) {
        node = h->nodes[node].leader;
        if (node >= NODES_MAX || !(h->members >> node & 1)) return false;
        if (leaders >> node & 1) return true;
    }
    return false;
}

static struct health_problem declared_leader_problem(const struct health_facts *h) {
    uint32_t leaders = nodes_with_role(h, ROLE_LEADER);
    EACH_PLACE(node, h->members) {
        uint32_t group = h->nodes[node].led_with & h->members;
        if (group && !(group & leaders)) return (struct health_problem){HEALTH_NO_LEADER, group};
    }
    return no_problem;
}

/* Whether no correct node of the group leads, while one of its Byzantine nodes claims to, or the group names one. */
static bool is_led_by_byzantine(const struct health_facts *h, uint32_t group) {
    if (!h->byzantine || group & nodes_with_role(h, ROLE_LEADER)) return false;
    EACH_PLACE(node, group & h->members)
        if (h->nodes[node].leader < NODES_MAX && h->byzantine >> h->nodes[node].leader & 1) return true;
    return group & h->byzantine_leaders;
}

/* Returns the members of groups that have at most one leader, which must be correct. */
static uint32_t electing_members(const struct health_facts *h) {
    uint32_t nodes = h->members;
    EACH_PLACE(node, h->members) {
        const struct node_view *n = &h->nodes[node];
        if (n->leaders == LEADERS_NONE || n->leaders == LEADERS_ANY || is_led_by_byzantine(h, n->group | n->led_with))
            nodes &= ~(1u << node);
    }
    return nodes;
}

/* The "leaders are in order" if all of the following hold:
 *
 * - At most one node of each group claims to lead.
 * - If any node of a group names a leader, every node of that group leads or names a node that leads. A third-party
 *   node may name the leader indirectly, through a chain of other nodes.
 * - A bundled protocol that uses a leader has one, and so does any cluster in which a node is a candidate.
 * - A group that is declared to have one leader has one, provided that one of its nodes has ever led.
 *
 * These conditions leave out the nodes of a group that is declared to have no leader, or any number. A target file
 * with the function `leaders` needs at least one leader, but needs no followers.
 *
 * They also leave out a group that a Byzantine node leads. Only the probes can show whether that group works.
 *
 * The members of `h` are those of one service. */
static struct health_problem leader_problem(const struct recovery_facts *v, const struct health_facts *h) {
    uint32_t leaders = nodes_with_role(h, ROLE_LEADER), naming = 0;
    const struct node_view *any = &h->nodes[first_of(h->members)];
    bool several_leaders = any->service ? any->several_leaders : v->several_leaders;
    if (nodes_with_role(h, ROLE_PEER) == h->members && !several_leaders) return no_problem;
    EACH_PLACE(node, h->members)
        if (!h->nodes[node].third_party || h->nodes[node].leader != NODE_NONE) naming |= 1u << node;
    if (!leaders && (naming || several_leaders || any->service_was_led || nodes_with_role(h, ROLE_CANDIDATE)))
        return (struct health_problem){HEALTH_NO_LEADER, h->members};

    EACH_PLACE(node, h->members) {
        uint32_t group = h->nodes[node].group & h->members, own = group & leaders;
        if (mask_count(own) > 1) return (struct health_problem){HEALTH_SEVERAL_LEADERS, own};
        if (!several_leaders && group & naming && !follows_leader(h, node, leaders))
            return (struct health_problem){HEALTH_NOT_FOLLOWING, 1u << node, own ? first_of(own) : NODE_NONE};
    }
    return declared_leader_problem(h);
}

static struct health_problem index_problem(const struct recovery_facts *v, const struct health_facts *h,
                                           uint32_t among) {
    EACH_PLACE(node, v->compares_states && h == &v->replicas ? among : 0) {
        const struct node_view *n = &h->nodes[node];
        if (n->had_index && !n->has_index && n->role != ROLE_LEADER && highest_index(h, n->group))
            return (struct health_problem){HEALTH_NO_INDEX, 1u << node};
    }
    return no_problem;
}

struct health_problem node_problem(const struct recovery_facts *v, const struct health_facts *h, uint32_t among) {
    struct health_problem p = process_problem(h, among);
    return p.kind ? p : state_problem(v, h, among);
}

/* Without services, all members count as one. */
static uint32_t first_service(const struct health_facts *h, uint32_t among) {
    uint32_t service = h->nodes[first_of(among)].service & among;
    return service ? service : among;
}

static struct health_problem service_problem(const struct recovery_facts *v, const struct health_facts *h,
                                             uint32_t service) {
    struct health_problem p = process_problem(h, service);
    if (p.kind) return p;

    struct health_facts own = *h;
    own.members = service & electing_members(h);
    struct health_problem of_leader = own.members ? leader_problem(v, &own) : no_problem;
    struct health_problem of_state = state_problem(v, h, service);
    if (!of_leader.kind && !of_state.kind) return index_problem(v, h, service);
    return of_leader.kind && of_state.kind != HEALTH_DIVERGED ? of_leader : of_state;
}

struct health_problem health_problem(const struct recovery_facts *v, const struct health_facts *h) {
    if (!h->wait.began) return no_problem;
    if (!h->members && !h->byzantine) return (struct health_problem){HEALTH_NO_MEMBER};
    struct health_problem p = no_problem;
    for (uint32_t rest = h->members; rest && !p.kind; rest &= ~first_service(h, rest))
        p = service_problem(v, h, first_service(h, rest));
    return p;
}

struct later_services health_later_services(const struct recovery_facts *v, const struct health_facts *h) {
    struct later_services later = {};
    bool has_failed = false;
    for (uint32_t rest = h->wait.began ? h->members : 0, service; rest; rest &= ~service) {
        service = first_service(h, rest);
        bool fails = service_problem(v, h, service).kind;
        if (has_failed) later.nodes |= service;
        if (has_failed && fails) later.unhealthy |= service;
        has_failed |= fails;
    }
    return later;
}

static void describe_node(struct check_result *out, uint32_t node, enum cause_kind kind, const char *state) {
    detail_append(out, "%s %s", node_name(node).text, state);
    result_cause(out, kind, "");
}

static bool answers_status(const struct node_view *n) {
    return n->third_party && !n->exited && !n->silent &&
           (n->role != ROLE_FOLLOWER || n->leader != NODE_NONE || n->has_index);
}

/* Many files let `ready` wait for a leader. Endless elections and one stuck follower then look alike, but `status`
 * tells them apart. Returns false if it does not. */
static bool describe_by_status(const struct health_facts *h, uint32_t node, struct check_result *out) {
    const struct node_view *n = &h->nodes[node];
    uint32_t group = (n->led_with ? n->led_with : n->group) & electing_members(h);
    if (!answers_status(n) || !(group >> node & 1)) return false;

    uint32_t leaders = group & nodes_with_role(h, ROLE_LEADER), not_ready = 0, answering = 0;
    EACH_PLACE(other, group) {
        not_ready |= (uint32_t)!h->nodes[other].up << other;
        answering |= (uint32_t)answers_status(&h->nodes[other]) << other;
    }
    if (leaders & ~not_ready) {
        describe_node(out, node, CAUSE_NODE_STUCK, "is stuck");
        detail_append(out, ": %s leads, but this node is not ready to serve requests; see %s/log",
                      node_name(first_of(leaders & ~not_ready)).text, node_name(node).text);
        return true;
    }

    bool elects = n->led_with || n->service_was_led || group & nodes_with_role(h, ROLE_CANDIDATE);
    if (leaders || !elects || not_ready & ~answering) return false;
    out->nodes = out->lies_in = group;
    result_cause(out, CAUSE_NO_LEADER, "");
    detail_append(out, "there is no leader, and %s %s not ready", node_names_of(not_ready).text,
                  mask_count(not_ready) == 1 ? "is" : "are");
    return true;
}

static void describe_down(const struct health_facts *h, uint32_t node, struct check_result *out) {
    if (describe_by_status(h, node, out)) return;
    const struct node_view *n = &h->nodes[node];
    bool runs = n->third_party && !n->exited;
    describe_node(out, node, runs ? CAUSE_NODE_NOT_READY : CAUSE_NODE_DOWN,
                  runs ? "runs, but is not ready to serve requests" : "is down");
    if (runs && n->trouble) detail_append(out, ": %s", n->trouble);
    if (runs) detail_append(out, "; see %s/log", node_name(node).text);
    if (runs && n->service) detail_append(out, ". If it is just slow, raise its `recovery`");
    if (!runs && n->message) detail_append(out, ": %s", n->message);
}

static void describe_behind(const struct recovery_facts *v, const struct health_facts *h, struct health_problem p,
                            struct check_result *out) {
    uint32_t node = first_of(p.nodes);
    const struct node_view *n = &h->nodes[node], *m = &h->nodes[p.other];
    if (n->third_party) {
        describe_node(out, node, CAUSE_NOT_CAUGHT_UP, "has not caught up");
        detail_append(out, ": it reports index %lu, and its group had reached %lu", n->applied_index,
                      index_owed(v, h, node));
        return;
    }
    const char *only = n == m ? "only " : "";
    detail_append(out, "%s has %lu log entries and applied %s%lu", node_name(node).text, n->last_index, only,
                  n->applied_index);
    result_cause(out, n == m ? CAUSE_UNAPPLIED_ENTRIES : CAUSE_LOG_BEHIND, "");
    if (n != m)
        detail_append(out, "; %s%s has %lu and applied %lu", m->role == ROLE_LEADER ? "the leader " : "",
                      node_name(p.other).text, m->last_index, m->applied_index);
}

void health_describe(const struct recovery_facts *v, const struct health_facts *h, struct health_problem p,
                     struct check_result *out) {
    uint32_t node = p.nodes ? first_of(p.nodes) : 0;
    const struct node_view *n = &h->nodes[node];
    out->nodes = out->lies_in = p.nodes;
    switch (p.kind) {
    case HEALTH_GOOD: break;
    case HEALTH_NO_MEMBER:
    case HEALTH_NO_LEADER:
        result_cause(out, p.nodes ? CAUSE_NO_LEADER : CAUSE_NO_MEMBER, "");
        detail_append(out, p.nodes ? "there is no leader" : "no member is alive");
        if (n->led_with && p.nodes != h->members) detail_append(out, " among %s", node_names_of(p.nodes).text);
        break;
    case HEALTH_DOWN: describe_down(h, node, out); break;
    case HEALTH_PAUSED: describe_node(out, node, CAUSE_NODE_PAUSED, "is paused"); break;
    case HEALTH_SILENT: describe_node(out, node, CAUSE_NO_STATUS, "runs, but no longer reports its status"); break;
    case HEALTH_NO_INDEX:
        describe_node(out, node, CAUSE_NO_INDEX, "no longer reports an index, so it may be behind");
        break;
    case HEALTH_SEVERAL_LEADERS:
        result_cause(out, CAUSE_SEVERAL_LEADERS, "");
        detail_append(out, "%u nodes claim to be the leader: %s", mask_count(p.nodes), node_names_of(p.nodes).text);
        if (n->third_party && !n->leaders)
            detail_append(out, "; if they lead different shards, let `status` return their `group`");
        break;
    case HEALTH_NOT_FOLLOWING:
        describe_node(out, node, p.other == NODE_NONE ? CAUSE_LEADERLESS_NODE : CAUSE_WRONG_LEADER,
                      p.other == NODE_NONE ? "follows no leader" : "does not follow the leader");
        if (p.other != NODE_NONE) detail_append(out, " %s", node_name(p.other).text);
        break;
    case HEALTH_BEHIND: describe_behind(v, h, p, out); break;
    case HEALTH_DIVERGED:
        out->nodes |= 1u << p.other;
        out->awaited = AWAITED_EQUAL_STATES;
        result_cause(out, CAUSE_DIVERGENT_REPLICAS, "");
        detail_append(out, "%s and %s applied the same %lu entries, but their states differ", node_name(node).text,
                      node_name(p.other).text, n->applied_index);
        break;
    }
}
