/* Works out when a system owes service. The starts and ends of faults divide a run into periods, within which
 * nothing changes. Each period says which nodes are healthy, and since when the system has had a healthy majority
 * and no new work. One sweep builds the periods in the order of time.
 *
 * A fault is "slight" if it only delays messages or shifts wall clocks, by at most 10 ms. Healthy machines do that
 * too, so the definitions of health, sides and new work ignore slight faults. */
#include "harness/run/judge/service/internal.h"

#include "history/member_samples.h"

struct sweep { /* the state of the walk through the periods */
    const struct facts *facts;
    uint64_t takeover_ns;
    struct role_span *starts; /* the times in which a node was not ready after a fault, by their start */
    size_t starts_count, starts_capacity, next_start;
    uint64_t ready_ns[NODES_MAX];   /* when those that have begun end */
    uint32_t *active, active_count; /* the active faults */
    uint32_t next_fault, next_sample;
    struct members members; /* until the first sample, all nodes are voters */
    struct roles roles;
    struct times writes;          /* when one succeeded */
    const struct period *stretch; /* the first period of the current stretch */
    /* When the latest period with damage to each node and link ends. */
    uint64_t node_damaged_ns[NODES_MAX], link_damaged_ns[NODES_MAX][ENDPOINTS_MAX];
    uint64_t changed_ns[NODES_MAX]; /* when the latest period ends in which a membership change names the node */
};

void roles_advance(struct roles *r, const struct facts *f, uint64_t time_ns) {
    const struct service_facts *s = &f->service;
    if (time_ns < r->until_ns) return;
    for (; r->next < s->roles_count && s->roles[r->next].from_ns <= time_ns; r->next++)
        r->latest[s->roles[r->next].node] = &s->roles[r->next];

    r->until_ns = r->next < s->roles_count ? s->roles[r->next].from_ns : UINT64_MAX;
    r->seen = 0;
    memset(r->with, 0, sizeof r->with);
    for (uint32_t node = 0; node < f->nodes; node++) {
        const struct role_span *span = r->latest[node];
        if (!span || span->to_ns <= time_ns) continue;
        r->seen |= 1u << node;
        r->with[span->role] |= 1u << node;
        r->until_ns = MIN(r->until_ns, span->to_ns);
    }
}

static void add_links(const struct facts *f, const struct fault_scope *scope, struct damage *d) {
    for (uint32_t from = 0; from < f->endpoints; from++) {
        uint32_t receivers = scope->links[from] & ~(1u << from);
        if (from < f->nodes) d->links[from] |= receivers;
        EACH_PLACE(to, receivers & first_nodes(f->nodes)) d->links[to] |= 1u << from;
    }
}

/* Returns the union of all majorities that consist of `chosen` and some candidates, and contain no faulty link.
 *
 * Each candidate has a fault-free link to each chosen node, and a majority stays one when a node is added. That
 * allows three shortcuts:
 *
 * - Once `chosen` is a majority, all candidates are healthy, even if the links between them are faulty. For example,
 *   if n1, n2 and n3 of five are chosen, and the link between n4 and n5 is cut, each of these two forms a majority
 *   with the chosen three.
 * - If `chosen` and all candidates together are not a majority, no subset of them is.
 * - If all these nodes have been found already, a further majority among them adds nothing to the union. */
static uint32_t extend_majority(const struct period *p, const struct damage *d, uint32_t chosen, uint32_t candidates) {
    uint32_t found = 0;
    assert(!(chosen & candidates));
    if (is_majority(p, chosen)) return chosen | candidates;
    while (is_majority(p, chosen | candidates) && (chosen | candidates) & ~found) {
        assert(candidates); /* `chosen` alone is not a majority */
        uint32_t node = (uint32_t)__builtin_ctz(candidates);
        candidates &= candidates - 1;
        found |= extend_majority(p, d, chosen | 1u << node, candidates & ~d->links[node]);
    }
    return found;
}

/* A "healthy majority" is a majority of the voters with no active fault on its nodes or on the links between them.
 * Each of its nodes must also have fault-free links to and from the clients of some region. A "healthy node" is a
 * node that belongs to such a majority.
 *
 * For example, if only the link between n1 and n2 of three nodes is cut, all three are healthy: each of the two
 * forms a healthy majority with n3. In a target with services, only the nodes of serving services need links to
 * clients. */
static uint32_t healthy_nodes(const struct facts *f, const struct period *p, const struct damage *d) {
    uint32_t clients = ((1u << f->endpoints) - 1) & ~first_nodes(f->nodes), candidates = p->voters & ~d->nodes;
    EACH_PLACE(node, f->application.count ? candidates & services_serving_nodes(&f->application) : candidates)
        if (!(clients & ~d->links[node])) candidates &= ~(1u << node);
    return extend_majority(p, d, 0, candidates);
}

/* A fault is "active" from its start to its end. It stays active for as long as something that it delayed can still
 * be under way. For disks, harrow measures that time, except in a run on several machines. A fault that destroys
 * nodes stays active for ever.
 *
 * For example, a delay of 2 s that ends at 10 s is active until 12 s, since a message sent just before its end
 * arrives only then. */
static uint64_t end_of_effect_ns(const struct facts *f, uint32_t fault) {
    uint64_t end_ns = f->history->faults[fault].end_ns, lingers_ns = f->scopes[fault].lingers_ns;
    return f->scopes[fault].destroys || end_ns > UINT64_MAX - lingers_ns ? UINT64_MAX : end_ns + lingers_ns;
}

/* A destroyed node never returns, so the others must take over its work. Returns when they should have done so. */
static uint64_t taken_over_ns(const struct sweep *s, uint32_t fault) {
    return s->facts->scopes[fault].destroys ? s->facts->history->faults[fault].start_ns + s->takeover_ns : UINT64_MAX;
}

static void add_start(struct sweep *s, struct role_span span) {
    ARRAY_ROOM(s->starts, s->starts_count, s->starts_capacity);
    s->starts[s->starts_count++] = span;
}

/* A node is "starting" from the end of a fault that stopped it until it is no longer seen to be down, for at most
 * `settle`. It is also starting while it reports that it has not got its state back. A starting node counts as a
 * node with a fault, although no fault is active.
 *
 * So a node that replays its log for 3 s after a kill is not yet part of a healthy majority. The limit of `settle`
 * keeps a node that never becomes ready from excusing the others for ever. */
static void find_starts(struct sweep *s) {
    const struct facts *f = s->facts;
    for (size_t i = 0; i < f->service.recoveries_count; i++) add_start(s, f->service.recoveries[i]);
    for (size_t i = 0; i < f->service.roles_count; i++) {
        const struct role_span *down = &f->service.roles[i];
        for (uint32_t fault = 0; down->role == ROLE_DOWN && fault < f->history->faults_count; fault++) {
            uint64_t end_ns = f->history->faults[fault].end_ns;
            if (end_ns < down->from_ns || end_ns >= down->to_ns) continue;
            if (f->scopes[fault].severity == SEVERITY_STOPS && has_node(f->scopes[fault].nodes, down->node))
                add_start(
                    s, (struct role_span){end_ns, MIN(down->to_ns, end_ns + f->recovery.limit_ns), .node = down->node});
        }
    }
    if (s->starts_count) qsort(s->starts, s->starts_count, sizeof *s->starts, order_u64);
}

static uint32_t starting_nodes(struct sweep *s, uint64_t time_ns) {
    for (; s->next_start < s->starts_count && s->starts[s->next_start].from_ns <= time_ns; s->next_start++) {
        const struct role_span *start = &s->starts[s->next_start];
        s->ready_ns[start->node] = MAX(s->ready_ns[start->node], start->to_ns);
    }
    uint32_t nodes = 0;
    for (uint32_t node = 0; node < s->facts->nodes; node++) nodes |= (uint32_t)(time_ns < s->ready_ns[node]) << node;
    return nodes;
}

static void find_members(struct sweep *s, struct period *p) {
    const struct history *h = s->facts->history;
    for (; s->next_sample < h->samples_count; s->next_sample++) {
        const struct sample *sample = &h->samples[s->next_sample];
        if (sample->kind == SAMPLE_MEMBERS && sample->time_ns > p->from_ns) break;
        history_sample_members(h, sample, &s->members);
    }
    p->members = s->members.voters ? members_all(&s->members) : first_nodes(s->facts->nodes);
    p->voters = s->members.voters ? members_voting(&s->members) : first_nodes(s->facts->nodes);
    p->non_voters = p->members & ~p->voters;
    if (!p->subject->quorums.count) return;

    p->non_voters = p->subject->non_voters;
    p->members &= ~services_one_shot_nodes(&s->facts->application);
    p->voters = 0;
    for (uint32_t i = 0; i < p->subject->quorums.count; i++)
        p->voters |= p->subject->quorums.list[i].nodes | p->subject->quorums.list[i].required;
}

static void find_active_faults(struct sweep *s, uint64_t time_ns) {
    const struct history *h = s->facts->history;
    while (s->next_fault < h->faults_count && h->faults[s->next_fault].start_ns <= time_ns)
        s->active[s->active_count++] = s->next_fault++;
    for (uint32_t i = s->active_count; i-- > 0;)
        if (end_of_effect_ns(s->facts, s->active[i]) <= time_ns) s->active[i] = s->active[--s->active_count];
}

/* Whether the fault has only nodes that the subject does not need, and links with such a node at one end. */
static bool is_irrelevant(const struct facts *f, const struct subject *subject, const struct fault_scope *scope) {
    uint32_t needed = ~subject->unneeded;
    if (!subject->unneeded || scope->nodes & needed) return false;
    EACH_PLACE(from, needed & first_nodes(f->endpoints))
        if (scope->links[from] & needed & ~(1u << from)) return false;
    return true;
}

/* Returns the nodes that the active faults keep dead. A membership change may have put a new node into such a slot. */
static uint32_t dead_nodes(struct sweep *s, const struct period *p) {
    uint32_t dead = 0;
    EACH_PLACE(node, p->changing) s->changed_ns[node] = p->to_ns;
    for (uint32_t i = 0; i < s->active_count; i++) {
        const struct fault_scope *scope = &s->facts->scopes[s->active[i]];
        const struct fault_record *fault = &s->facts->history->faults[s->active[i]];
        if (!scope->crashes || (p->from_ns >= fault->end_ns && !scope->destroys)) continue;
        EACH_PLACE(node, scope->nodes) dead |= (uint32_t)(s->changed_ns[node] <= fault->start_ns) << node;
    }
    return dead;
}

/* Works out what the active faults mean for the period.
 *
 * - A "side" is a set of members that reach each other in both directions, directly or through other members. Only
 *   faults that stop all frames separate sides. The nodes of a change in progress count as members.
 * - A member "can lead" if it is not paused, and if it and its neighbors together are not a minority. Its neighbors
 *   are the nodes to which its links are cut in neither direction.
 *
 * The two differ because a write can be forwarded, whereas a leader must reach its quorum itself. In a chain from n1
 * to n5, all nodes are on one side, but n1 and n5 cannot lead. In a service that may use others, any node that is
 * not paused can lead, since it may hold a lease. */
static void apply_faults(const struct sweep *s, struct period *p) {
    const struct facts *f = s->facts;
    uint32_t wrong_clocks = 0, cut[NODES_MAX] = {};
    bool has_destroyed = false;
    p->faulty = s->active_count > 0;
    for (uint32_t i = 0; i < s->active_count; i++) {
        const struct fault_scope *scope = &f->scopes[s->active[i]];
        p->during |= !scope->destroys || p->from_ns < f->history->faults[s->active[i]].end_ns;
        if (scope->severity == SEVERITY_SLIGHT) continue;
        bool is_relevant = !is_irrelevant(f, p->subject, scope);
        p->impaired |= is_relevant && p->from_ns < taken_over_ns(s, s->active[i]);
        has_destroyed |= is_relevant && scope->destroys;
        *(scope->severity == SEVERITY_WALL_CLOCK ? &wrong_clocks : &p->damage.nodes) |= scope->nodes;
        add_links(f, scope, &p->damage);
        if (scope->changes_members) p->changing |= scope->nodes;
        if (scope->pauses) p->blocked.nodes |= scope->nodes;
        if (!scope->cuts) continue;
        add_links(f, scope, &p->blocked);
        for (uint32_t from = 0; from < f->nodes; from++) cut[from] |= scope->links[from];
    }

    uint32_t all = first_nodes(f->nodes);
    p->members |= p->changing;
    EACH_PLACE(node, all & ~p->members) cut[node] = all; /* it does not connect two sides */
    sides_of(f->nodes, cut, p->sides);
    bool may_hold_lease = p->subject->quorums.count > 1; /* from another service; it then needs no link to its own */
    EACH_PLACE(node, p->members & p->subject->nodes & ~p->blocked.nodes)
        if (may_hold_lease || !is_minority(p, all & ~p->blocked.links[node])) p->can_lead |= 1u << node;

    struct damage with_clocks = p->damage;
    with_clocks.nodes |= wrong_clocks;
    p->healthy = healthy_nodes(f, p, &with_clocks) & p->subject->nodes;
    p->healthy_replicas = p->healthy ? p->healthy | (p->non_voters & ~with_clocks.nodes) : 0;
    p->unhindered = extend_majority(p, &p->damage, 0, p->voters & ~p->damage.nodes);
    p->impaired |= has_destroyed && !p->healthy;
}

/* Whether a fault that begins right after the period `before` gives the system new work.
 *
 * The system gets "new work" from any of the following events. What matters is the state just before the event, and
 * a wrong wall clock does not count as a fault here.
 *
 * - A fault kills, pauses or removes a healthy node, or cuts a link between two healthy nodes. This counts only if
 *   that node, or that link in either direction, has had no fault since the last successful write.
 * - The set of voters changes, or the set of nodes that are named by membership changes in progress.
 * - A fault makes a leader or a candidate unhealthy.
 *
 * Each of these can force a correct system to start its election or its catching up again. A repeated fault on a
 * follower cannot: the system has been working around that node since the first one. Without this exception, a link
 * that fails every second would restart the clock every second, and would hide a system that is stuck for good.
 * find_stretch tests the second event. */
static bool is_new_work(const struct sweep *s, const struct period *before, const struct period *p, uint32_t fault) {
    const struct fault_scope *scope = &s->facts->scopes[fault];
    if (scope->severity == SEVERITY_SLIGHT || scope->severity == SEVERITY_WALL_CLOCK) return false;

    assert(before->to_ns == p->from_ns);
    uint32_t healthy = healthy_nodes(s->facts, before, &before->damage);
    uint64_t worked_ns = times_last(&s->writes, p->from_ns - 1);
    EACH_PLACE(node, scope->severity == SEVERITY_STOPS ? healthy : 0) {
        if (scope->nodes >> node & 1 && s->node_damaged_ns[node] <= worked_ns) return true;
        EACH_PLACE(peer, scope->links[node] & healthy & ~(1u << node))
            if (s->link_damaged_ns[node][peer] <= worked_ns) return true;
    }

    uint32_t in_charge = s->roles.with[ROLE_LEADER] | s->roles.with[ROLE_CANDIDATE];
    return in_charge & healthy & ~healthy_nodes(s->facts, p, &p->damage);
}

/* Whether one majority has been healthy from a time until the end of the period, apart from wrong wall clocks.
 *
 * A node or link was damaged at some point since from_ns exactly if its latest damage ended after from_ns. So one
 * time for each of them replaces a walk through the earlier periods. */
static bool has_lasting_majority(const struct sweep *s, const struct period *p, uint64_t from_ns) {
    struct damage d = {};
    for (uint32_t node = 0; node < s->facts->nodes; node++) {
        d.nodes |= (uint32_t)(s->node_damaged_ns[node] > from_ns) << node;
        for (uint32_t peer = 0; peer < s->facts->endpoints; peer++)
            d.links[node] |= (uint32_t)(s->link_damaged_ns[node][peer] > from_ns) << peer;
    }
    return healthy_nodes(s->facts, p, &d) != 0;
}

/* Finds the start of the longest stretch that includes the period. The faults from first_new on begin with this
 * period.
 *
 * A "stretch" is an interval in which the system gets no new work and a healthy majority always exists. Apart from
 * wrong wall clocks, the same majority must be healthy throughout, and each of its nodes must be healthy for the
 * same clients.
 *
 * For example, with five nodes, killing the leader begins a stretch. A slow disk on one follower does not end the
 * stretch. Killing another follower does end it, so the system gets its full time again. If that follower restarts
 * and is killed again before any write has succeeded, the stretch continues. So a fault must outlast a limit, or
 * must repeat, to show that the limit is missed.
 *
 * Stretches can overlap. With three nodes, a slow n2 in period 1, no fault in period 2 and a slow n3 in period 3,
 * one stretch covers the periods 1 and 2, and another 2 and 3. No majority is healthy in all three. Nor can one be
 * healthy in the periods 1 to 4, since a longer interval only has more damage. So s->stretch never has to move back. */
static void find_stretch(struct sweep *s, struct period *p, uint32_t first_new) {
    bool begins =
        p->from_ns == 0 || !p[-1].healthy || !p->healthy || p[-1].voters != p->voters || p[-1].changing != p->changing;
    if (!begins) roles_advance(&s->roles, s->facts, p->from_ns - 1);
    for (uint32_t fault = first_new; fault < s->next_fault && !begins; fault++)
        begins = is_new_work(s, p - 1, p, fault);
    if (begins) s->stretch = p;

    EACH_PLACE(node, p->damage.nodes & first_nodes(s->facts->nodes)) s->node_damaged_ns[node] = p->to_ns;
    for (uint32_t node = 0; node < s->facts->nodes; node++)
        for (uint32_t peer = 0; peer < s->facts->endpoints; peer++)
            if (p->damage.links[node] >> peer & 1) s->link_damaged_ns[node][peer] = p->to_ns;
    while (s->stretch < p && !has_lasting_majority(s, p, s->stretch->from_ns)) s->stretch++;
    p->stretch_ns = s->stretch->from_ns;
    assert(p->stretch_ns <= p->from_ns);
    assert(p->from_ns == 0 || p[-1].stretch_ns <= p->stretch_ns);
}

/* Returns the sorted times at which something changes, from 0 to UINT64_MAX. A time may repeat. */
static uint64_t *boundaries_of(const struct sweep *s, size_t *count) {
    const struct facts *f = s->facts;
    const struct history *h = f->history;
    uint64_t *times =
        xmalloc((4 * (size_t)h->faults_count + 2 * s->starts_count + h->samples_count + 3) * sizeof *times);
    uint64_t *end = times;
    *end++ = 0;
    *end++ = f->end_ns;
    *end++ = UINT64_MAX;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        *end++ = h->faults[i].start_ns;
        *end++ = h->faults[i].end_ns;
        *end++ = end_of_effect_ns(f, i);
        *end++ = taken_over_ns(s, i);
    }
    for (uint32_t i = 0; i < h->samples_count; i++)
        if (h->samples[i].kind == SAMPLE_MEMBERS) *end++ = h->samples[i].time_ns;
    for (size_t i = 0; i < s->starts_count; i++) {
        *end++ = s->starts[i].from_ns;
        *end++ = s->starts[i].to_ns;
    }
    *count = (size_t)(end - times);
    qsort(times, *count, sizeof *times, order_u64);
    return times;
}

struct timeline timeline_of(const struct facts *f, const struct subject *subject, uint64_t takeover_ns) {
    struct sweep s = {f, takeover_ns, .active = xcalloc(f->history->faults_count + (size_t)1, sizeof *s.active)};
    find_starts(&s);
    size_t count;
    uint64_t *times = boundaries_of(&s, &count);
    struct timeline t = {f, .periods = xmalloc(count * sizeof *t.periods), .subject = subject};
    s.stretch = t.end = t.periods;
    struct request_cursor cursor = {};
    for (const struct request *r; (r = next_sent_request(&f->service, &cursor));)
        if (r->ok && r->class == REQUEST_WRITE && is_for_subject(subject, r)) times_add(&s.writes, r->ended_ns);

    for (size_t i = 0; i + 1 < count; i++) {
        if (times[i] == times[i + 1]) continue;
        struct period *p = t.end++;
        uint32_t first_new = s.next_fault;
        *p = (struct period){subject, .from_ns = times[i], .to_ns = times[i + 1]};
        find_members(&s, p);
        find_active_faults(&s, p->from_ns);
        p->damage.nodes = starting_nodes(&s, p->from_ns);
        apply_faults(&s, p);
        p->dead = dead_nodes(&s, p);
        find_stretch(&s, p, first_new);
    }
    /* period_at relies on the periods to cover all time. */
    assert(t.periods < t.end && t.periods->from_ns == 0 && t.end[-1].to_ns == UINT64_MAX);
    free(s.writes.ns);
    free(s.starts);
    free(s.active);
    free(times);
    return t;
}

void report_wrong_clocks(const struct timeline *t, struct check_result *out) {
    uint64_t total_ns = 0;
    for (const struct period *p = t->periods; p < t->end && p->from_ns < t->facts->end_ns; p++)
        if (!p->healthy && healthy_nodes(t->facts, p, &p->damage)) total_ns += p->to_ns - p->from_ns;
    if (total_ns && out->verdict != VERDICT_INVALID)
        result_caveat(out, "not checked: %.1f s in which every majority had a node with a wrong clock",
                      ns_to_seconds(total_ns));
}

const struct period *period_at(const struct timeline *t, uint64_t time_ns) {
    BISECT(size_t, at, 0, (size_t)(t->end - t->periods) - 1, t->periods[at].to_ns <= time_ns);
    return &t->periods[at];
}
