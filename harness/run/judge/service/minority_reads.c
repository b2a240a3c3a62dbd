/* Finds the reads that a node served although it could not have confirmed them with a quorum: the rule quorum_read.
 *
 * A read needs no quorum of its own while the node holds a lease. So the node must have been in a lasting minority, as
 * minority.c defines it, for a whole lease before the read. The exceptions below are the ways in which a correct node
 * could still have had a lease or a quorum. */
#include "harness/run/judge/service/internal.h"

/* A pause, a slow disk or a wrong clock can stretch a lease that counts ticks. A delayed message can renew one late.
 * Returns how much longer a lease may last between these times, or UINT64_MAX if there is no bound. */
static uint64_t lease_extension_ns(const struct facts *f, uint8_t node, uint64_t from_ns, uint64_t to_ns) {
    uint64_t extension_ns = 0;
    for (uint32_t i = 0; i < f->history->faults_count && f->history->faults[i].start_ns <= to_ns; i++) {
        const struct fault_scope *scope = &f->scopes[i];
        uint64_t end_ns = f->history->faults[i].end_ns;
        if (scope->severity == SEVERITY_SLIGHT || from_ns - MIN(from_ns, scope->lingers_ns) > end_ns) continue;
        if (has_node(scope->nodes, node) && !scope->changes_members) return UINT64_MAX;
        if (scope->kind == FAULT_LINK) extension_ns += scope->lingers_ns;
    }
    return extension_ns;
}

/* Before the nodes are ready, the first of them may be the only voter. */
static bool may_have_other_members(const struct facts *f, uint64_t time_ns) {
    for (uint32_t i = 0; i < f->history->faults_count && f->history->faults[i].start_ns <= time_ns; i++)
        if (f->scopes[i].changes_members) return true;
    return f->setup.early_faults;
}

static bool has_most_of(uint32_t side, uint32_t voters) {
    return 2 * mask_count(side & voters) > mask_count(voters);
}

/* Whether the node's own reports show that the side had no quorum between these times. That takes a report from
 * before them and one from after them. In a joint configuration, the side must lack both majorities. */
static bool reports_show_minority(const struct facts *f, uint8_t node, uint32_t side, struct interval time) {
    const struct node_states *all = &f->states.reported;
    const struct node_state *before = nullptr, *after = nullptr;
    for (const struct node_state *x = all->list; x && x < all->list + all->count; x++) {
        if (x->node != node || !state_has(x, STATE_BIT(MEMBERS))) continue;
        if (x->from_ns <= time.from_ns && (!before || x->from_ns > before->from_ns)) before = x;
        if (x->to_ns >= time.to_ns && (!after || x->from_ns < after->from_ns)) after = x;
    }
    if (!before || !after) return false;

    for (const struct node_state *x = all->list; x < all->list + all->count; x++) {
        if (x->node != node || x->to_ns < before->from_ns || x->from_ns > MAX(after->from_ns, time.to_ns)) continue;
        if (has_most_of(side, x->members.voters) || has_most_of(side, x->members.old_voters)) return false;
    }
    return true;
}

/* A removed node belongs to no side, but it may still run, and pass a read on. */
static bool reaches_former_member(const struct timeline *t, uint32_t side, struct interval time) {
    uint32_t ever = 0;
    for (const struct period *p = t->periods; p < t->end && p->from_ns <= time.to_ns; p++) {
        ever |= p->members;
        EACH_PLACE(node, p->to_ns > time.from_ns ? side : 0)
            if (ever & ~p->members & ~p->blocked.links[node]) return true;
    }
    return false;
}

/* Returns the running nodes on the side of the read's node, or 0 if that node may have had a quorum or a lease. */
static uint32_t side_without_quorum(const struct timeline *t, uint32_t op, uint64_t lease_ns) {
    const struct facts *f = t->facts;
    uint8_t node = f->history->node[op];
    uint64_t sent_ns = f->history->invoke_ns[op];
    struct interval time = {sent_ns - lease_ns,
                            f->history->status[op] == OP_OK ? f->history->complete_ns[op] : sent_ns};
    if (sent_ns < lease_ns || !has_node(lasting_minorities(t, time.from_ns, time.to_ns), node)) return 0;

    uint64_t extension_ns = lease_extension_ns(f, node, time.from_ns, time.to_ns);
    if (extension_ns > time.from_ns) return 0;
    time.from_ns -= extension_ns;
    if (!has_node(lasting_minorities(t, time.from_ns, time.to_ns), node)) return 0;
    if (lateness_between(&f->late, time.from_ns, time.to_ns)) return 0;

    uint32_t side = period_at(t, sent_ns)->sides[node] & ~halted_nodes(t, time.from_ns, time.to_ns);
    if (!may_have_other_members(f, time.to_ns)) return side;
    return reports_show_minority(f, node, side, time) && !reaches_former_member(t, side, time) ? side : 0;
}

/* A twin is a second node in one place, and the faults of the place do not describe its links. */
static bool has_byzantine_node(const struct facts *f) {
    for (uint32_t i = 0; i < f->history->faults_count; i++)
        if (f->scopes[i].destroys && f->scopes[i].kind != FAULT_KILL) return true;
    return false;
}

struct minority_reads find_minority_reads(const struct facts *f, uint64_t lease_ns) {
    const struct history *h = f->history;
    struct minority_reads out = {};
    if (!h->faults_count || f->application.count || has_byzantine_node(f)) return out;

    struct subject subject = subject_of(f, &(struct service_check){SERVICE_MINORITY_REFUSES}, nullptr);
    struct timeline t = timeline_of(f, &subject, 0);
    for (uint32_t op = 0; op < h->count; op++) {
        uint32_t side = h->f[op] == OP_READ && h->node[op] < f->nodes ? side_without_quorum(&t, op, lease_ns) : 0;
        out.asked += side != 0;
        if (!side || h->status[op] != OP_OK || out.served++) continue;
        out.first = op;
        out.side = side;
    }
    free(t.periods);
    return out;
}
