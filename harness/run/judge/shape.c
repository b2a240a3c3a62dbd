/* Makes the guesses of shape.h.
 *
 * A target's shape has one or more groups. Each has voters, a quorum, a number of leaders, and the nodes that must
 * serve its keys. A bundled protocol is one group. harrow guesses what a target file leaves out, and a result that
 * rests on a guess says so. */
#include "harness/run/judge/shape.h"

#include "harness/run/judge/service_facts.h"

#define TURNS_MIN 10u /* a leadership that moves back and forth gives fewer */

static_assert(DUTIES == REQUEST_OTHER + 1 && REQUEST_READ == 0, "a group has a duty for each class, reads first");

/* Returns the nodes that refused all requests of a class. */
static uint32_t refusing_nodes(const struct service_pattern *all, size_t class) {
    uint32_t turned_away = 0, serving = 0;
    for (size_t i = 0; i < DUTIES; i++) {
        turned_away |= all[i].turned_away;
        serving |= all[i].serving;
    }
    /* Clients avoid a node for a while after it has refused, so it may have been asked for only one class. */
    return (all[class].turned_away & ~all[class].serving) | (turned_away & ~serving);
}

/* Guesses which nodes must serve. That a majority has served does not suffice: each node may have had its own shard,
 * or its own time as the leader. For example, answers from n1 and then from n2 fit a leader that has moved. Answers
 * from n1, n2 and n1 again, without any refusal, show that clients can use either. */
static struct duty guess_duty(const struct shape_evidence *e, size_t class) {
    const struct service_pattern *p = &e->patterns[class];
    bool overlapped = p->returns > 0 || mask_count(e->asked) == 1;
    bool all_serve = mask_count(p->serving) >= majority_quorum(e->asked).size &&
                     (p->turned_away ? p->took_turns && p->returns >= TURNS_MIN : overlapped);
    return (struct duty){.nodes = all_serve ? e->slots : 0,
                         .may_refuse = mask_count(refusing_nodes(e->patterns, class))};
}

/* Whether several nodes took writes, but each only for its own keys. That says nothing about a hidden service. */
static bool is_sharded(const struct shape_evidence *e, uint32_t node) {
    const struct service_pattern *p = &e->patterns[REQUEST_WRITE];
    return !(e->hidden >> node & 1) && mask_count(p->serving & p->turned_away) > 1 && p->returns && !p->shared_key;
}

/* Whether the nodes that may be in this node's group report their status, and nothing in it shows replication. The
 * indices of two shards can be equal by chance, but not for most of the time. */
static bool seem_independent(const struct shape_evidence *e, uint32_t node, uint32_t nodes) {
    nodes &= e->reported;
    bool is_named = e->kinds[node] & e->present & e->reported & ~nodes; /* `status` has named this group */
    if (!is_named && is_sharded(e, node)) return true;
    if (!is_named && !(nodes & e->elects) && mask_count(nodes & e->led & ~e->followed) > 1) return true;
    if (!nodes || nodes & e->followed) return false;
    if (nodes & e->led) return !(nodes & ~e->led);
    return !(nodes & e->agreeing) && !is_named;
}

/* With `leaders` and without any `group`, the observer keeps all nodes apart. That names no groups. */
static uint32_t possible_replicas(const struct shape_evidence *e, uint32_t node) {
    bool are_apart = e->with_several_leaders >> node & 1;
    EACH_PLACE(other, e->kinds[node] & e->present) are_apart &= e->named[other] == 1u << other;
    return are_apart ? e->kinds[node] & e->present : e->named[node];
}

/* A node that never reported a status is left out. */
static uint32_t with_status(const struct shape_evidence *e, uint32_t node, uint32_t nodes) {
    if (!(nodes & e->reported)) return nodes;
    return e->reported >> node & 1 ? nodes & e->reported : 1u << node;
}

/* Roles are compared only with evidence of replication. But a check of indices, or a file with `digest`, asks for a
 * comparison, so there it is the shards that need evidence. */
static struct compared_nodes guess_compared(const struct shape_evidence *e, uint32_t node) {
    uint32_t self = 1u << node, named = e->named[node] | self, possible = possible_replicas(e, node);
    return (struct compared_nodes){
        .status = named & e->reported && seem_independent(e, node, named) ? self : with_status(e, node, named),
        .indices = !(e->kinds[node] & e->present & ~named) && is_sharded(e, node) ? self : named,
        .digest = seem_independent(e, node, possible) && is_sharded(e, node) ? self : possible};
}

/* A node in several groups has only one status and one digest, so it is compared with those in the same groups. */
static struct compared_nodes declared_compared(const struct shape *s, const struct shape_evidence *e, uint32_t node) {
    const struct shape_group *own = group_of_node(s, node);
    uint32_t nodes = own ? possible_replicas(e, node) | 1u << node : 1u << node;
    for (const struct shape_group *g = s->groups; g < s->groups + s->count; g++)
        nodes &= g->nodes >> node & 1 ? g->nodes : ~g->nodes;
    uint32_t with_one_log = s->count == 1 ? nodes & (e->named[node] | 1u << node) : nodes;
    return (struct compared_nodes){with_status(e, node, with_one_log), with_one_log, nodes};
}

/* Divides the nodes by their kind and `group`. A node that is alone may be a witness of the others, so then they all
 * remain one group. */
static void divide_nodes(struct shape *s, struct shape_group defaults, const struct shape_evidence *e) {
    bool is_divided = !e->is_one_cluster && !defaults.voters && !defaults.quorum && !defaults.required;
    EACH_PLACE(node, e->slots) is_divided &= mask_count(e->named[node] & e->slots) > 1;
    s->count = 0;
    for (uint32_t rest = e->slots; rest && s->count < SHAPE_GROUPS_MAX; rest &= ~defaults.nodes) {
        defaults.nodes = is_divided ? e->named[__builtin_ctz(rest)] & rest : rest;
        snprintf(defaults.name, sizeof defaults.name, "%u", s->count + 1);
        s->groups[s->count++] = defaults;
    }
}

/*| @term shape-guesses [checks/check-details]
 *| What harrow assumes if a target file does not declare its [shape](target-file.md#the-shape-of-a-system).
 *|
 *| Without `groups`, `voters` and `quorum`, the nodes with the same kind and the same `group` in `status` form a
 *| group. But if that leaves a node alone, all nodes are one group, because it may be a witness. Without `voters`, a
 *| node whose only role was "learner" has no vote. Neither rule applies to a run with services or membership
 *| changes.
 *|
 *| Quorum and leaders. A quorum is a majority of a group, and at most one of its nodes leads.
 *|
 *| Which nodes serve. Any one node is enough, unless the system has shown that clients can use each. harrow learns
 *| this for each class of request, from the time before the first fault. It ignores slight faults and faults that
 *| begin before the first answer.
 *|
 *| - A majority of the nodes must have served, and one of them must have served again after another one had.
 *| - If any node refused a request, the nodes must have taken such turns ten times, and once on the same key. A
 *|   refusal does not count while the node is starting, or after a fault has hit it.
 *| - If some nodes refused every request, the same number of nodes may refuse the probes, because such a role can
 *|   move.
 *|
 *| Shards. harrow does not compare the roles of nodes whose `status` shows no sign of replication: none follows
 *| another, and either all lead or their indices mostly differ. It does not compare indices or digests either if
 *| several nodes took writes, but each only for its own keys. */
struct shape shape_complete(const struct shape *declared, const struct shape_evidence *e) {
    struct shape s = *declared;
    if (!s.count || !s.groups[0].nodes) divide_nodes(&s, s.count ? s.groups[0] : (struct shape_group){}, e);
    s.guesses_groups = !declared->count && s.count == 1;

    uint32_t learners = e->is_one_cluster ? 0 : e->learned & ~e->voted;
    for (struct shape_group *g = s.groups; g < s.groups + s.count; g++) {
        if (!g->voters && g->nodes & learners) g->voters = g->nodes & ~learners;
        for (size_t i = 0; i < DUTIES; i++) {
            if (!g->duties[i].is_declared) g->duties[i] = guess_duty(e, i);
            if (!e->is_one_cluster) g->duties[i].nodes &= e->asked;
        }
    }

    EACH_PLACE(node, e->slots) {
        s.compared[node] = declared->count ? declared_compared(&s, e, node) : guess_compared(e, node);
        s.guesses_shards |=
            !declared->count && s.compared[node].status != with_status(e, node, e->named[node] | 1u << node);
    }
    return s;
}

static void describe_duty(const char *class, struct duty d, struct buffer *out) {
    buffer_printf(out, "; %s through %s", class, d.nodes ? node_names_of(d.nodes).text : "any one node");
    if (d.nodes && d.may_refuse) buffer_printf(out, ", of which %u may refuse", d.may_refuse);
    if (!d.is_declared) buffer_printf(out, " (guessed)");
}

void shape_describe(const struct shape *s, struct buffer *out) {
    static const char *const leaders[] = {"at most one leader (guessed)", "no leader", "one leader",
                                          "any number of leaders"};
    for (const struct shape_group *g = s->groups; g < s->groups + s->count; g++) {
        if (s->count > 1) buffer_printf(out, "%sgroup %s: ", g > s->groups ? "\n" : "", g->name);
        buffer_printf(out, "a quorum is %u of %s", group_quorum(g).size, node_names_of(group_voters(g)).text);
        if (g->required) buffer_printf(out, ", with %s", node_names_of(g->required).text);
        buffer_printf(out, "%s; %s", s->guesses_groups ? " (guessed)" : "",
                      s->guesses_shards ? "independent shards (guessed)" : leaders[g->leaders]);
        describe_duty("writes", g->duties[REQUEST_WRITE], out);
        describe_duty("reads", g->duties[REQUEST_READ], out);
    }
    if (s->count > 1 && !s->has_keys) buffer_printf(out, "\nwithout `group_of`, each request may need all groups");
}
