/* Merges the nodes' views of the members. Only committed views count, and the one of the greatest version wins. */
#include "harness/worlds/members/internal.h"

#include <stdio.h>
#include <sys/param.h>

#include "history/member_samples.h"

#define CALM_NS NS_PER_S

/* Returns the places that have another role or incarnation. Addresses are the world's concern. */
static uint32_t differences(const struct members *a, const struct members *b) {
    uint32_t places = (uint32_t)((a->voters ^ b->voters) | (a->outgoing ^ b->outgoing) | (a->learners ^ b->learners));
    EACH_PLACE(place, members_all(a) & members_all(b))
        if (a->id[place].incarnation != b->id[place].incarnation) places |= 1u << place;
    return places;
}

/* Returns the places whose latest node is a member. */
static uint32_t own_nodes(const struct membership *m, const struct members *members) {
    uint32_t places = 0;
    EACH_PLACE(place, members_all(members))
        if (members->id[place].incarnation == m->id[place].incarnation) places |= 1u << place;
    return places;
}

uint32_t views_dead(const struct membership *m) {
    uint32_t present = own_nodes(m, &m->current) & ~m->world->activity.vacant;
    return m->world->roster.dead | (members_all(&m->current) & ~present);
}

static uint32_t live_members(const struct membership *m) {
    return members_all(&m->current) & ~views_dead(m);
}

/* Returns the nodes that have a committed view. */
static uint32_t read_views(struct membership *m) {
    struct world *w = m->world;
    uint32_t committed = 0;
    m->viewed = m->up = 0;
    EACH_PLACE(node, mask_of_first(m->places) & ~w->activity.vacant) {
        struct members_view *view = &m->views[node];
        struct node_status status = w->ops->node_status(w, (uint8_t)node);
        if (status.up && !status.paused) m->up |= 1u << node;
        if (!w->membership->view(w, (uint8_t)node, view) || !view->members.voters) continue;
        m->viewed |= 1u << node;
        if (view->committed && !(members_all(&view->members) >> m->places)) committed |= 1u << node;
    }
    return committed;
}

static void find_conflict(struct membership *m, uint32_t committed) {
    char one[MEMBERS_TEXT_MAX], other[MEMBERS_TEXT_MAX];
    EACH_PLACE(a, m->conflict[0] ? 0 : committed) {
        EACH_PLACE(b, committed & mask_of_first(a)) {
            if (!m->views[a].version || m->views[a].version != m->views[b].version ||
                !differences(&m->views[a].members, &m->views[b].members))
                continue;
            snprintf(m->conflict, sizeof m->conflict,
                     "n%u and n%u committed different members at index %lu (%s against %s, at %.1f s)", b + 1, a + 1,
                     m->views[a].version, members_text(&m->views[b].members, one),
                     members_text(&m->views[a].members, other), (double)world_now_ns(m->world) / 1e9);
        }
    }
}

static uint32_t nodes_showing(const struct membership *m, uint32_t among, const struct members *members) {
    uint32_t nodes = 0;
    EACH_PLACE(node, among)
        if (!differences(&m->views[node].members, members)) nodes |= 1u << node;
    return nodes;
}

/* Among views of one version the leader's wins, and then the most common one. A node that has left returns only with a
 * greater version, which a late request can cause. */
static const struct members_view *newest_view(const struct membership *m, uint32_t committed) {
    const struct members_view *best = nullptr;
    uint32_t best_weight = 0;
    EACH_PLACE(node, committed) {
        const struct members_view *view = &m->views[node];
        if (view->version < (best ? best->version : m->version)) continue;
        if (view->version == m->version && own_nodes(m, &view->members) & m->removed) continue;
        uint32_t weight = node == m->leader ? NODES_MAX + 1 : mask_count(nodes_showing(m, committed, &view->members));
        if (best && view->version == best->version && weight <= best_weight) continue;
        best = view;
        best_weight = weight;
    }
    return best;
}

static bool is_steady(const struct membership *m) {
    uint32_t members = live_members(m);
    EACH_PLACE(node, members)
        if (m->cut[node] & members) return false;
    return !(members & ~m->up) && (m->leader != NODE_NONE || !m->has_had_leader);
}

void views_publish(struct membership *m) {
    struct world *w = m->world;
    uint32_t present = own_nodes(m, &m->current) & ~w->activity.vacant;
    w->roster.non_members = mask_of_first(m->places) & ~present;
    w->roster.non_voters = mask_of_first(m->places) & ~(present & members_voting(&m->current));
}

uint32_t views_merge(struct membership *m) {
    struct world *w = m->world;
    uint32_t committed = read_views(m);
    m->leader = w->ops->leader(w);
    if (m->leader != NODE_NONE && w->roster.non_members >> m->leader & 1) m->leader = NODE_NONE;
    m->has_had_leader |= m->leader != NODE_NONE;
    find_conflict(m, committed);
    const struct members_view *newest = newest_view(m, committed);
    if (newest && m->is_forming)
        m->is_forming = members_all(&m->current) & ~(views_dead(m) | members_all(&newest->members));
    if (m->is_forming) newest = nullptr;
    uint32_t changed = newest ? differences(&m->current, &newest->members) : 0;
    if (newest) {
        m->current = newest->members;
        m->version = newest->version;
    }
    if (changed) {
        m->confirmed = 0;
        m->progress_ns = world_now_ns(w);
        m->joining &= ~own_nodes(m, &m->current);
        m->removed &= ~own_nodes(m, &m->current);
        history_add_members(w->caller.history, m->progress_ns, &m->current);
        views_publish(m);
    }
    m->agreeing = nodes_showing(m, committed, &m->current);
    m->confirmed |= m->agreeing;
    if (!is_steady(m)) m->unsteady_ns = world_now_ns(w);
    return changed;
}

bool views_are_calm(const struct membership *m, uint64_t since_ns) {
    if (m->unsteady_ns > since_ns) since_ns = m->unsteady_ns;
    return world_now_ns(m->world) >= since_ns + CALM_NS && !m->current.outgoing && !(live_members(m) & ~m->agreeing);
}

struct places membership_places(const struct membership *m) {
    uint32_t taken = members_all(&m->current) | m->joining, vacant = m->world->activity.vacant;
    EACH_OPEN(c, m) taken |= c->outcome == OUTCOME_PENDING ? places_named(c) : c->wanted.add | c->wanted.learners;
    return (struct places){.voters = m->current.voters,
                           .outgoing = m->current.outgoing,
                           .learners = m->current.learners,
                           .vacant = vacant & ~taken,
                           .running = mask_of_first(m->places) & ~vacant & ~taken,
                           .dead = views_dead(m)};
}

/* Describes the first member that does not show the current configuration. Returns false if there is none. */
static bool describe_disagreement(const struct membership *m, struct membership_state *out) {
    char shown[MEMBERS_TEXT_MAX], current[MEMBERS_TEXT_MAX];
    uint32_t others = live_members(m) & ~m->agreeing;
    if (!others) return false;
    out->differing = others & m->viewed;
    out->unlisted = others & ~m->viewed;
    out->progress = others & m->viewed ? MEMBERS_STUCK : MEMBERS_UNDECIDED;
    uint32_t node = (uint32_t)__builtin_ctz(others & m->viewed ? others & m->viewed : others);
    if (out->progress == MEMBERS_UNDECIDED)
        snprintf(out->problem, sizeof out->problem, "n%u does not list its members", node + 1);
    else
        snprintf(out->problem, sizeof out->problem, "n%u has %s (%.200s; the cluster has %.200s)", node + 1,
                 m->views[node].committed ? "other members" : "not committed its members",
                 members_text(&m->views[node].members, shown), members_text(&m->current, current));
    return true;
}

static void find_ignored_changes(const struct membership *m, struct membership_state *out) {
    char text[MEMBERS_TEXT_MAX];
    for (size_t i = 0; i < m->count; i++) {
        const struct change *c = &m->changes[i];
        if (!c->ignored_ns || c->outcome == OUTCOME_DONE) continue;
        out->ignored.count++;
        if (c->ignored_ns - c->waiting_ns <= out->ignored.until_ns - out->ignored.from_ns) continue;
        out->ignored.from_ns = c->waiting_ns;
        out->ignored.until_ns = c->ignored_ns;
        snprintf(out->ignored.problem, sizeof out->ignored.problem, "a change was %s (%s)",
                 c->accepted ? "accepted, but not made" : "neither made nor refused", change_text(&c->wanted, text));
    }
}

struct membership_state membership_state(const struct membership *m) {
    struct membership_state out = {m->count, m->progress_ns, guard_quorum_lost(m), .conflict = m->conflict};
    char text[MEMBERS_TEXT_MAX];
    bool shown = describe_disagreement(m, &out);
    if (!shown && m->current.outgoing) {
        out.progress = MEMBERS_STUCK;
        snprintf(out.problem, sizeof out.problem, "the configuration stays joint (%s)",
                 members_text(&m->current, text));
    }
    EACH_OPEN(c, m) {
        bool asking = c->outcome == OUTCOME_PENDING && !c->blocked, hangs = asking && !shown;
        out.open = true;
        out.asking |= asking;
        /* A change with a longer timeout than usual gets the difference in addition. */
        if (asking && c->wanted.timeout_ns > CHANGE_TIMEOUT_NS) {
            uint64_t due_ns = c->waiting_ns + (c->wanted.timeout_ns - CHANGE_TIMEOUT_NS);
            out.progress_ns = MAX(out.progress_ns, MIN(due_ns, world_now_ns(m->world)));
        }
        if (out.progress == MEMBERS_STUCK || (out.progress == MEMBERS_UNDECIDED && !hangs)) continue;
        out.progress = hangs ? MEMBERS_STUCK : MEMBERS_UNDECIDED;
        snprintf(out.problem, sizeof out.problem, "a change %s (%s: %s)", hangs ? "hangs" : "is still open",
                 change_text(&c->wanted, text), c->reason);
    }
    find_ignored_changes(m, &out);
    return out;
}
