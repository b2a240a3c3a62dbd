/* When a system owes service, as harness/run/judge/service/periods.c defines it, for each tick of a table. */
#include <sys/param.h>

#include "base/cluster/members.h"
#include "tests/trust/judge/reference.h"

static bool starts_after(const struct services *all, const struct service *later, const struct service *earlier) {
    EACH_SERVICE(s, all)
        if (later->needs & s->nodes && (s == earlier || starts_after(all, s, earlier))) return true;
    return false;
}

void reference_choose_subject(struct table *t, const struct service_check *k) {
    const struct service *named = k->service ? service_named(&t->services, k->service) : nullptr;
    int own = 0, used = 0;
    bool lacks_promise = false;
    t->not_judged = 0;
    t->unneeded = t->services.count ? first_nodes(t->nodes) : 0;
    EACH_SERVICE(s, &t->services)
        if (named ? s == named : s->serves) t->unneeded &= s->unneeded;

    for (uint32_t i = 0; i < t->services.count; i++) {
        const struct service *s = &t->services.list[i];
        uint32_t all = mask_count(s->nodes), majority = all - (all - 1) / 2;
        int failover = t->failover_of_service[i];
        if (named ? s == named : s->serves) {
            t->needed[i] = k->quorum ? k->quorum : k->during ? 1 : majority;
            lacks_promise |= !failover;
            if (failover > own) own = failover;
            continue;
        }

        bool is_used = !named || (!named->is_shipped && k->kind != SERVICE_MINORITY_REFUSES &&
                                  !starts_after(&t->services, s, named));
        t->not_judged |= s->nodes;
        t->needed[i] = s->once || !is_used || s->nodes & t->unneeded ? 0 : failover ? majority : all;
        if (t->needed[i] && failover > used) used = failover;
    }
    t->failover = lacks_promise ? 0 : own + used;
}

static void add_fault(struct active_faults *a, const struct table_fault *f) {
    a->any = true;
    if (f->severity == SEVERITY_SLIGHT) return;

    if (f->severity == SEVERITY_WALL_CLOCK)
        a->wall_clocks |= f->nodes;
    else
        a->nodes |= f->nodes;
    if (f->pauses) a->paused |= f->nodes;
    if (f->changes_members) a->changing |= f->nodes, a->members |= f->nodes;
    for (int e = 0; e < TABLE_ENDPOINTS; e++) {
        a->links[e] |= f->links[e];
        if (f->cuts) a->cuts[e] |= f->links[e];
    }
}

/* Marks the ticks at which the faults, the members or the starting nodes may change. */
static void find_changes(const struct ticks *ticks, bool *changes) {
    changes[0] = true;
    for (int tick = 1; tick < TABLE_TICKS; tick++) changes[tick] = ticks->starting[tick] != ticks->starting[tick - 1];
    EACH_ROW(f, ticks->table->faults) changes[f->from] = changes[MIN(f->to + f->lingers, TABLE_NEVER)] = true;
    EACH_ROW(m, ticks->table->members) changes[m->from] = true;
}

static bool is_seen_down(const struct table *t, uint32_t node, int tick) {
    EACH_ROW(s, t->roles)
        if (s->node == node && s->from <= tick && tick < s->to) return s->role == ROLE_DOWN;
    return false;
}

static void find_starting(const struct table *t, uint32_t *starting) {
    memset(starting, 0, TABLE_TICKS * sizeof *starting);
    EACH_ROW(f, t->faults)
        EACH_PLACE(n, f->severity == SEVERITY_STOPS ? f->nodes : 0)
            for (int tick = f->to; tick < f->to + t->settle && is_seen_down(t, n, tick); tick++)
                starting[tick] |= 1u << n;
    EACH_ROW(s, t->recoveries)
        for (int tick = s->from; tick < s->to; tick++) starting[tick] |= 1u << s->node;
}

static uint32_t voters_of(const struct shape_group *g) {
    return g->voters ? g->voters : g->nodes;
}

static bool has_quorums(const struct table *t, uint32_t set) {
    uint32_t reached = 0;
    EACH_PLACE(i, t->quorums.groups) {
        const struct shape_group *g = &t->shape.groups[i];
        uint32_t votes = mask_count(set & voters_of(g));
        if ((set & g->required) != g->required) continue;
        if (g->quorum ? votes >= g->quorum : 2 * votes > mask_count(voters_of(g))) reached |= 1u << i;
    }
    if (t->quorums.needs_asked_node && !(set & t->asked)) return false;
    return t->quorums.one_is_enough ? reached != 0 : reached == t->quorums.groups;
}

static struct active_faults faults_at(const struct ticks *ticks, int tick) {
    const struct table *t = ticks->table;
    struct active_faults a = {t, .nodes = ticks->starting[tick], .voters = first_nodes(t->nodes),
                              .members = first_nodes(t->nodes)};
    EACH_SERVICE(s, &t->services) {
        if (s->once) a.members &= ~s->nodes;
        if (!t->needed[s - t->services.list]) a.voters &= ~s->nodes;
    }
    if (t->byzantine_quorum) a.voters = t->correct_nodes;
    if (t->quorums.groups) a.voters = t->quorums.needs_asked_node ? t->asked : 0;
    EACH_PLACE(g, t->quorums.groups) a.voters |= voters_of(&t->shape.groups[g]) | t->shape.groups[g].required;
    EACH_ROW(m, t->members)
        if (m->from <= tick) a.voters = m->voters, a.members = m->voters | m->learners;
    EACH_ROW(f, t->faults)
        if (is_active(f, tick)) add_fault(&a, f);
    return a;
}

/* Whether the answer to "is this set a majority?" is the given one, whichever nodes of an open change have a vote. */
static bool majority_is_always(bool answer, const struct active_faults *a, uint32_t set) {
    if (a->table->quorums.groups) return has_quorums(a->table, set) == answer;
    if (a->table->byzantine_quorum) return (mask_count(set & a->voters) >= a->table->byzantine_quorum) == answer;

    const struct services *all = &a->table->services;
    EACH_SERVICE(s, all)
        if (mask_count(set & s->nodes) < a->table->needed[s - all->list]) return !answer;
    if (all->count) return answer;

    for (uint32_t voting = 0; voting <= a->changing; voting++) {
        uint32_t voters = (a->voters & ~a->changing) | (voting & a->changing);
        if ((2 * mask_count(set & voters) > mask_count(voters)) != answer) return false;
    }
    return true;
}

bool is_minority_at(const struct tick_state *s, uint32_t set) {
    return majority_is_always(false, &s->faults, set);
}

static bool is_healthy_among_nodes(const struct active_faults *a, uint32_t set) {
    if ((set & ~a->voters) || (set & a->nodes)) return false;
    EACH_PLACE(n, set)
        if (a->links[n] & set) return false;
    return majority_is_always(true, a, set);
}

static bool all_reach_clients(const uint32_t *regions, uint32_t set) {
    EACH_PLACE(n, set)
        if (!regions[n]) return false;
    return true;
}

static bool reaches(const struct table *t, const struct active_faults *a, uint32_t from, uint32_t to) {
    uint32_t reached = 1u << from;
    EACH_NODE(round, t)
        EACH_PLACE(n, reached) reached |= a->members & ~a->cuts[n];
    return in_mask(reached, to);
}

static struct tick_state state_of(const struct table *t, struct active_faults a) {
    struct tick_state s = {.faults = a};
    EACH_NODE(n, t)
        for (uint32_t e = t->nodes; e < t->endpoints; e++)
            if (!either_way(a.links, n, e) || (t->services.count && !service_of_node(&t->services, n)->serves))
                s.regions[n] |= 1u << e;

    for (uint32_t set = 1; set <= first_nodes(t->nodes); set++) {
        if (!is_healthy_among_nodes(&a, set)) continue;
        s.healthy_among_nodes |= set;
        if (!all_reach_clients(s.regions, set)) continue;
        s.healthy_but_for_clocks |= set;
        s.majorities |= UINT64_C(1) << set;
        if (!(set & a.wall_clocks)) s.healthy |= set & ~t->not_judged;
    }

    if (s.healthy && !t->byzantine_quorum)
        s.healthy_non_voters = a.members & ~(a.voters | a.nodes | a.wall_clocks | t->not_judged);

    EACH_PLACE(n, a.members) {
        uint32_t neighbours = 0;
        EACH_PLACE(m, a.members) {
            if (!either_way(a.cuts, n, m)) neighbours |= 1u << m;
            if (in_mask(neighbours, m) || (reaches(t, &a, n, m) && reaches(t, &a, m, n))) s.side[n] |= 1u << m;
        }
        bool uses_others = a.voters & t->not_judged;
        if (!in_mask(a.paused | t->not_judged, n) && (uses_others || !majority_is_always(false, &a, neighbours)))
            s.can_lead |= 1u << n;
    }
    return s;
}

static struct active_faults faults_since_last_write(const struct ticks *ticks, int now) {
    const struct table *t = ticks->table;
    int written = 0;
    EACH_ROW(q, t->requests)
        if (q->class == REQUEST_WRITE && q->ok && !q->of_other_group && written < q->to && q->to < now) written = q->to;

    struct active_faults a = {};
    for (int tick = written; tick < now; tick++) {
        const struct active_faults *then = &ticks->at[tick].faults;
        a.nodes |= then->nodes;
        EACH_NODE(n, t) a.links[n] |= then->links[n];
    }
    return a;
}

static bool gives_new_work(const struct ticks *ticks, const struct table_fault *f) {
    if (f->severity == SEVERITY_SLIGHT || f->severity == SEVERITY_WALL_CLOCK) return false;
    const struct tick_state *after = &ticks->at[f->from], *before = after - 1;
    struct active_faults earlier = faults_since_last_write(ticks, f->from);
    uint32_t healthy = before->healthy_but_for_clocks;

    if (f->severity == SEVERITY_STOPS && (f->nodes & healthy & ~earlier.nodes)) return true;
    EACH_PLACE(n, healthy)
        EACH_PLACE(m, healthy & f->links[n])
            if (f->cuts && !either_way(earlier.links, n, m)) return true;

    EACH_PLACE(n, healthy & ~after->healthy_but_for_clocks)
        if (before->role[n] == ROLE_LEADER || before->role[n] == ROLE_CANDIDATE) return true;
    return false;
}

static int stretch_end(const struct ticks *ticks, const bool *changes, int from) {
    uint64_t majorities = UINT64_MAX;
    uint32_t regions[TABLE_NODES];
    memset(regions, 0xff, sizeof regions);

    for (int tick = from; tick < TABLE_TICKS; tick++) {
        const struct tick_state *s = &ticks->at[tick];
        if (tick > from && !changes[tick]) continue;
        if (!s->healthy || (tick > from && s->new_work)) return tick;
        majorities &= s->majorities;
        EACH_NODE(n, ticks->table) {
            regions[n] &= s->regions[n];
            for (uint32_t set = 0; !regions[n] && set < 64; set++)
                if (in_mask(set, n)) majorities &= ~(UINT64_C(1) << set);
        }
        if (!majorities) return tick;
    }
    return TABLE_TICKS;
}

void ticks_of_table(const struct table *t, struct ticks *out) {
    struct tick_state *at = out->at;
    bool changes[TABLE_TICKS];
    out->table = t;
    find_starting(t, out->starting);
    find_changes(out, changes);
    for (int tick = 0; tick < TABLE_TICKS; tick++) {
        if (changes[tick])
            at[tick] = state_of(t, faults_at(out, tick));
        else
            at[tick] = at[tick - 1];
        memset(at[tick].role, ROLE_NOT_SEEN, sizeof at[tick].role);
    }
    EACH_ROW(s, t->roles)
        for (int tick = s->from; tick < s->to; tick++)
            at[tick].role[s->node] = s->role, at[tick].term[s->node] = s->term;

    int ten_seconds = (int)(10 * NS_PER_S / t->tick_ns);
    EACH_ROW(w, t->late)
        for (int tick = w->from; tick < w->to + ten_seconds && tick < TABLE_TICKS; tick++) {
            at[tick].late |= tick < w->to;
            at[tick].after_late = true;
        }

    for (int tick = 1; tick < TABLE_TICKS; tick++) {
        if (!changes[tick]) continue;
        at[tick].new_work = at[tick].faults.voters != at[tick - 1].faults.voters ||
                            at[tick].faults.changing != at[tick - 1].faults.changing;
        EACH_ROW(f, t->faults)
            if (f->from == tick && gives_new_work(out, f)) at[tick].new_work = true;
    }
    for (int tick = 0; tick < TABLE_TICKS; tick++) {
        bool is_same = !changes[tick] && at[tick - 1].stretch_end > tick;
        at[tick].stretch_end = is_same ? at[tick - 1].stretch_end : stretch_end(out, changes, tick);
    }
}
