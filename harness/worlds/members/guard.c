/* Keeps a quorum alive. Any part of an open change may take effect at any time, so the guard assumes the worst: the
 * healthy nodes that may leave do, and of the nodes that may join, only the unhealthy ones do. */
#include "harness/worlds/members/internal.h"

struct prospect { /* the places that may get a vote, and those that may lose theirs */
    uint32_t gain, lose;
};

static struct prospect open_changes(const struct membership *m, const struct change *except) {
    struct prospect p = {};
    EACH_OPEN(c, m) {
        if (c == except || !c->asked) continue;
        p.gain |= c->request.voters;
        p.lose |= (uint32_t)(c->request.learners | c->request.remove);
    }
    return p;
}

static bool keeps_quorum_of(const struct membership *m, uint32_t voters, struct prospect p, uint32_t healthy) {
    uint32_t worst = (voters | (p.gain & ~healthy)) & ~(p.lose & healthy);
    return quorums_can_serve(&m->world->quorums, worst, healthy);
}

static bool keeps_quorum(const struct membership *m, struct prospect p, uint32_t healthy) {
    return keeps_quorum_of(m, m->current.voters, p, healthy) &&
           (!m->current.outgoing || keeps_quorum_of(m, m->current.outgoing, (struct prospect){}, healthy));
}

static bool is_safe_with(const struct membership *m, const struct change *c, struct prospect p, uint32_t healthy) {
    uint32_t after = (m->current.voters | c->wanted.add) & ~(c->wanted.learners | c->wanted.remove);
    return keeps_quorum(m, p, healthy) && keeps_quorum_of(m, after, p, healthy);
}

/* Returns the nodes that have a link to and from this one, which includes itself. */
static uint32_t neighbours(const struct membership *m, uint32_t node, uint32_t among) {
    EACH_PLACE(other, among)
        if (m->cut[other] >> node & 1 || m->cut[node] >> other & 1) among &= ~(1u << other);
    return among;
}

enum safety guard_change(const struct membership *m, const struct change *c) {
    /* A new node counts as running: some targets start it only after the cluster has accepted it. */
    uint32_t newcomers = (c->wanted.add | c->wanted.learners) & ~(uint32_t)members_all(&m->current);
    uint32_t alive = ~views_dead(m) | (c->asked ? 0 : newcomers), running = (m->up | newcomers) & alive;
    struct prospect others = open_changes(m, c);
    EACH_PLACE(node, running & members_voting(&m->current))
        if (is_safe_with(m, c, others, neighbours(m, node, running))) return SAFE;
    bool may_improve = others.gain || others.lose || m->current.outgoing;
    return may_improve || is_safe_with(m, c, others, alive) ? UNSAFE_NOW : UNSAFE_FOREVER;
}

bool membership_may_destroy(const struct membership *m, uint32_t nodes) {
    uint32_t dead = views_dead(m) | (nodes & ~m->world->activity.vacant);
    /* A change may give any slot a vote later. */
    return quorums_survive(&m->world->quorums, first_nodes(m->places), m->world->roster.dead | nodes) &&
           keeps_quorum(m, open_changes(m, nullptr), ~dead);
}

bool guard_quorum_lost(const struct membership *m) {
    bool forced = false;
    for (size_t i = 0; i < m->count; i++) forced |= m->changes[i].wanted.force && m->changes[i].asked;
    return forced && views_dead(m) && !keeps_quorum(m, open_changes(m, nullptr), ~views_dead(m));
}
