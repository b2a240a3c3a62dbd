/* Generates tables. The system in them is often wrong, but the facts are possible: for example, a killed node is down
 * and answers nothing. In most tables all times lie on a coarse grid, so that many events coincide. */
#include <stdlib.h>
#include <sys/param.h>

#include "tests/trust/judge/table.h"

#define ADD_ROW(rows, ...) (assert((rows).count < TABLE_ROWS), (rows).at[(rows).count++] = (__VA_ARGS__))
#define SORT_ROWS(rows) qsort((rows).at, (rows).count, sizeof(rows).at[0], order_u32)

enum { SETTLE_TICKS = 40 }; /* nodes are observed for this long after the main phase */

struct drawing {
    struct table *t;
    struct prng *r;
    int grid;
};

static int draw_time(const struct drawing *d, int low, int high) {
    int first = (low + d->grid - 1) / d->grid, last = high / d->grid;
    return d->grid * draw_between(d->r, first, last > first ? last : first);
}

static uint8_t draw_node(const struct drawing *d) {
    return (uint8_t)prng_below(d->r, d->t->nodes);
}

static uint32_t draw_nodes(const struct drawing *d) {
    uint32_t nodes = 1u << draw_node(d);
    while (one_in(d->r, 3)) nodes |= 1u << draw_node(d);
    return nodes;
}

static void draw_links(const struct drawing *d, struct table_fault *f) {
    uint32_t clients = first_nodes(d->t->endpoints) & ~first_nodes(d->t->nodes);
    uint32_t some = draw_nodes(d), others = one_in(d->r, 3) ? draw_nodes(d) : first_nodes(d->t->nodes);
    if (one_in(d->r, 3) || !(others & ~some)) {
        if (others & ~some) some |= clients & (uint32_t)prng_next(d->r);
        others |= clients;
    }
    others &= ~some;

    int direction = draw_between(d->r, 0, 7);
    for (uint32_t e = 0; e < d->t->endpoints; e++) {
        if (in_mask(some, e) && direction != 0) f->links[e] = others;
        if (in_mask(others, e) && direction != 1) f->links[e] = some;
    }
}

static struct table_fault draw_fault(const struct drawing *d, enum fault_severity severity) {
    struct table_fault f = {.from = draw_time(d, 0, d->t->end - 1), .severity = severity};
    f.to = one_in(d->r, 30) ? TABLE_NEVER : draw_time(d, f.from, d->t->end);
    bool on_links = severity != SEVERITY_WALL_CLOCK && one_in(d->r, 2);
    if (on_links)
        draw_links(d, &f);
    else
        f.nodes = draw_nodes(d);

    f.cuts = severity == SEVERITY_STOPS && on_links;
    f.pauses = severity == SEVERITY_STOPS && !on_links && one_in(d->r, 2);
    f.destroys = severity == SEVERITY_STOPS && !on_links && !f.pauses && one_in(d->r, 3);
    f.crashes = severity == SEVERITY_STOPS && !on_links && !f.pauses && !one_in(d->r, 4);
    if (f.destroys && one_in(d->r, 2)) f.to = TABLE_NEVER;
    if (severity == SEVERITY_STOPS && !on_links && !f.pauses && one_in(d->r, 2)) f.startup = draw_time(d, 1, 40);
    if ((severity == SEVERITY_HINDERS || (severity == SEVERITY_SLIGHT && on_links)) && one_in(d->r, 2))
        f.lingers = draw_time(d, 1, 10);
    return f;
}

/* Hits the nodes or links of a fault again soon after its end, often before a write has succeeded. */
static void draw_repetition(const struct drawing *d, struct table_fault f) {
    if (f.to == TABLE_NEVER || f.destroys) return;
    f.continues = one_in(d->r, 2);
    f.from = draw_time(d, f.to, f.to + 30);
    f.to = draw_time(d, f.from, d->t->end);
    if (f.from < d->t->end) ADD_ROW(d->t->faults, f);
}

/* One change follows the other. Each takes effect while it is open, or is refused. */
static void draw_members(const struct drawing *d) {
    struct table *t = d->t;
    struct table_members m = {.voters = (first_nodes(t->nodes) & ~draw_nodes(d)) | 1u << draw_node(d)};
    ADD_ROW(t->members, m);

    for (int from = draw_time(d, 1, t->end); from < t->end && t->faults.count < 8;) {
        int to = draw_time(d, from + 1, (from + t->end) / 2);
        uint32_t named = draw_nodes(d);
        if (m.voters & ~named) {
            ADD_ROW(t->faults,
                    (struct table_fault){
                        .from = from, .to = to, .nodes = named, .severity = SEVERITY_STOPS, .changes_members = true});
            if (!one_in(d->r, 4)) {
                m.from = draw_time(d, from + 1, to);
                m.learners = one_in(d->r, 4) ? m.learners | named : m.learners & ~named;
                m.voters = (m.voters ^ named) & ~m.learners;
                ADD_ROW(t->members, m);
            }
        }
        from = draw_time(d, to, to + t->end);
    }
}

static bool is_stopped(const struct table *t, uint8_t node, int tick, bool by_pause) {
    EACH_ROW(f, t->faults)
        if (f->severity == SEVERITY_STOPS && !f->changes_members && f->pauses == by_pause && in_mask(f->nodes, node) &&
            f->from <= tick && (tick < f->to + f->startup || f->destroys))
            return true;
    return false;
}

static bool is_member(const struct table *t, uint8_t node, int tick) {
    uint32_t members = first_nodes(t->nodes);
    EACH_ROW(m, t->members)
        if (m->from <= tick) members = m->voters | m->learners;
    EACH_ROW(f, t->faults)
        if (f->changes_members && f->from <= tick && tick < f->to) members |= f->nodes;
    return in_mask(members, node);
}

/* Extends the node's latest row if it can. */
static void record_role(struct table *t, struct table_role **latest, struct table_role role) {
    struct table_role *s = *latest;
    if (s && s->to == role.from && s->role == role.role && s->term == role.term) {
        s->to = role.to;
    } else if (t->roles.count < TABLE_ROWS) {
        *latest = &t->roles.at[t->roles.count];
        ADD_ROW(t->roles, role);
    }
}

static void draw_roles(const struct drawing *d) {
    struct table *t = d->t;
    bool has_terms = !one_in(d->r, 4), is_polled = one_in(d->r, 2),
         is_leaderless = !t->several_leaders && one_in(d->r, 30);
    int steps_per_event = draw_between(d->r, 20, 80) / d->grid;
    uint8_t role[TABLE_NODES] = {};
    struct table_role *latest[TABLE_NODES] = {};
    uint32_t term[TABLE_NODES] = {}, highest = 0, silent = 0;

    for (int tick = 0; tick < t->end + SETTLE_TICKS; tick += d->grid) {
        if (one_in(d->r, highest ? steps_per_event : 2)) {
            uint8_t chosen = draw_node(d);
            bool keeps_term = highest && one_in(d->r, 5);
            if (!keeps_term && one_in(d->r, 6))
                highest += (uint32_t)draw_between(d->r, 1, 2); /* terms that nobody saw */
            if (role[chosen] != ROLE_CANDIDATE) term[chosen] = keeps_term ? highest : ++highest;
            role[chosen] = one_in(d->r, 3) ? ROLE_CANDIDATE : ROLE_LEADER;
            EACH_NODE(n, t)
                if (n != chosen && !one_in(d->r, 4)) role[n] = ROLE_FOLLOWER, term[n] = highest;
        }
        if (one_in(d->r, steps_per_event)) role[draw_node(d)] = ROLE_FOLLOWER;
        if (is_polled && one_in(d->r, steps_per_event)) silent = one_in(d->r, 2) ? draw_nodes(d) : 0;

        EACH_NODE(n, t) {
            bool joins = t->members.count && is_member(t, n, tick) && !is_member(t, n, tick - d->grid);
            if (joins) role[n] = ROLE_FOLLOWER, term[n] = 0; /* it starts with an empty disk */
            struct table_role seen = {tick, tick + d->grid, n, role[n], has_terms ? term[n] : 0};
            if (is_leaderless) seen.role = ROLE_PEER, seen.term = 0;
            if (is_stopped(t, n, tick, false))
                seen.role = ROLE_DOWN, seen.term = 0, role[n] = ROLE_FOLLOWER;
            else if (in_mask(silent, n) || (is_polled && is_stopped(t, n, tick, true)))
                continue;
            record_role(t, &latest[n], seen);
        }
    }
}

static void draw_recoveries(const struct drawing *d) {
    uint32_t drawn = 0;
    EACH_ROW(f, d->t->faults) {
        if (f->severity != SEVERITY_STOPS || f->pauses || f->destroys || f->to == TABLE_NEVER) continue;
        int from = f->to + f->startup + (one_in(d->r, 2) ? draw_time(d, 1, 10) : 0);
        EACH_PLACE(n, f->nodes & ~drawn)
            ADD_ROW(d->t->recoveries, (struct table_role){from, from + draw_time(d, 1, 40), (uint8_t)n});
        drawn |= f->nodes;
    }
    SORT_ROWS(d->t->recoveries);
}

static void draw_transfers(const struct drawing *d) {
    for (int left = draw_between(d->r, 1, 3); left > 0; left--)
        ADD_ROW(d->t->transfers, (struct table_transfer){draw_time(d, 0, d->t->end - 1)});
    SORT_ROWS(d->t->transfers);
}

/* Adds a round of last calls or of final operations. They resemble a request of the workload. */
static void draw_round(const struct drawing *d, int from, bool is_last_call) {
    struct table *t = d->t;
    struct table_request q = t->requests.at[prng_below(d->r, t->requests.count)];
    if (is_last_call && q.class == REQUEST_OTHER) return;
    q.from = from, q.is_last_call = is_last_call, q.tries_count = 1;

    bool fails = one_in(d->r, 2);
    EACH_PLACE(n, draw_nodes(d)) {
        q.to = from + draw_time(d, 1, 30);
        q.served = !fails && !is_stopped(t, (uint8_t)n, q.to - 1, false) && !is_stopped(t, (uint8_t)n, q.to - 1, true);
        q.ok = q.served && !(q.class == REQUEST_WRITE && one_in(d->r, 6));
        if (!q.served && one_in(d->r, 10)) q.to = TABLE_NEVER;
        q.tries[0] = (struct table_try){from, q.to, (uint8_t)n};
        ADD_ROW(t->requests, q);
    }
}

static void draw_rounds(const struct drawing *d) {
    int end = d->t->end;
    for (int left = draw_between(d->r, -3, 5); left > 0; left--)
        draw_round(d, draw_time(d, d->t->requests.at[0].from, end + SETTLE_TICKS), true);
    for (int left = draw_between(d->r, -2, 2); left > 0; left--)
        draw_round(d, draw_time(d, end, end + 2 * SETTLE_TICKS), false);
    SORT_ROWS(d->t->requests);
}

static void draw_requests(const struct drawing *d) {
    struct table *t = d->t;
    int classes = draw_between(d->r, 1, 7), longest_try = draw_between(d->r, 1, 30);
    int failing_classes = draw_between(d->r, 0, 7), failure_odds = draw_between(d->r, 2, 12);
    int fails_from = draw_time(d, 0, t->end), fails_to = fails_from + draw_time(d, 0, t->end);
    bool has_burst = t->faults.count && one_in(d->r, 2); /* of failures, around the end of a fault */
    if (has_burst) {
        int healed = MIN(t->faults.at[prng_below(d->r, t->faults.count)].to, t->end);
        fails_from = MAX(0, healed - 20), fails_to = healed + draw_time(d, 10, 80);
        failing_classes = 7;
    }
    bool hides_nodes = one_in(d->r, 4), compares_while_failing = one_in(d->r, 2);
    int retry_odds = one_in(d->r, 2) ? 2 : 4;

    for (int left = draw_between(d->r, 0, 50); left > 0; left--) {
        struct table_request q = {.from = draw_time(d, 0, t->end - 1)};
        if (has_burst && one_in(d->r, 2)) q.from = MIN(draw_time(d, fails_from, fails_from + 60), t->end - d->grid);
        do q.class = (uint8_t)draw_between(d->r, REQUEST_READ, REQUEST_OTHER);
        while (!(classes >> q.class & 1));
        q.endpoint = (uint8_t)draw_between(d->r, (int)t->nodes, (int)t->endpoints - 1);

        uint8_t node;
        q.to = q.from;
        do {
            int from = q.to + (q.tries_count && one_in(d->r, 2) ? draw_time(d, 1, 10) : 0); /* a backoff */
            q.to = from + draw_time(d, 1, longest_try);
            node = draw_node(d);
            q.tries[q.tries_count++] =
                (struct table_try){from, q.to, hides_nodes && one_in(d->r, 2) ? NODE_NONE : node};
        } while (q.tries_count < TABLE_TRIES && q.to + 40 < TABLE_NEVER && one_in(d->r, retry_odds));

        bool fails = (failing_classes >> q.class & 1) && fails_from <= q.to && q.to < fails_to;
        bool runs = !is_stopped(t, node, q.to - 1, false) && !is_stopped(t, node, q.to - 1, true);
        q.served = !fails && !one_in(d->r, failure_odds) && runs;
        q.ok = q.served && !(q.class == REQUEST_WRITE && one_in(d->r, 6));
        if (fails && compares_while_failing && q.class == REQUEST_WRITE)
            q.served = runs && one_in(d->r, 3); /* a mismatch */
        if (!q.served && q.tries_count == 1 && one_in(d->r, 40)) q.to = q.tries[0].to = TABLE_NEVER;
        ADD_ROW(t->requests, q);
    }
    SORT_ROWS(t->requests);
}

static void draw_samples(const struct drawing *d) {
    struct table *t = d->t;
    uint32_t shard = one_in(d->r, 4) ? draw_nodes(d) : 0, stuck = 0, silent = 0;
    EACH_NODE(n, t) t->groups[n] = in_mask(shard, n) ? shard : first_nodes(t->nodes) & ~shard;

    bool is_polled = one_in(d->r, 2);
    t->third_party = is_polled;
    int period = draw_time(d, 8, 30), written[2] = {}, index[TABLE_NODES] = {}, asked[TABLE_NODES] = {};
    for (int tick = draw_time(d, 0, period); tick < t->end + SETTLE_TICKS; tick += period) {
        written[0] += draw_between(d->r, 0, 3);
        written[1] += draw_between(d->r, 0, 6);
        if (one_in(d->r, 4)) stuck = one_in(d->r, 2) ? draw_nodes(d) : 0;
        if (is_polled && one_in(d->r, 4)) silent = one_in(d->r, 2) ? draw_nodes(d) : 0;
        if (one_in(d->r, 10)) { /* the replicas drop their latest entries, as a former primary does */
            written[0] -= draw_between(d->r, 0, MIN(6, written[0]));
            EACH_PLACE(n, first_nodes(t->nodes) & ~shard) index[n] = MIN(index[n], written[0]);
        }

        struct table_sample s = {.from = tick};
        EACH_NODE(n, t) {
            int latest = written[in_mask(shard, n)];
            bool is_down = is_stopped(t, n, tick, false), is_paused = is_stopped(t, n, tick, true);
            if (is_down)
                index[n] = draw_between(d->r, index[n] / 2, index[n]);
            else if (!is_paused && !in_mask(stuck, n))
                index[n] = one_in(d->r, 4) ? draw_between(d->r, index[n], latest) : latest;
            s.index[n] = is_down || (is_paused && is_polled) || in_mask(silent, n) ? NO_INDEX : index[n];
            asked[n] = is_polled && one_in(d->r, 2) ? draw_time(d, asked[n], tick) : tick;
            s.asked[n] = asked[n];
        }
        ADD_ROW(t->samples, s);
    }
}

static void draw_late_windows(const struct drawing *d) {
    int length = (int)(LATE_WINDOW_NS / d->t->tick_ns);
    for (int from = draw_time(d, 0, d->t->end / 2); from < d->t->end;) {
        ADD_ROW(d->t->late, (struct table_late){from, from + length});
        from += length * (one_in(d->r, 2) ? 1 : draw_between(d->r, 2, 200));
    }
}

void table_draw(struct table *t, struct prng *r) {
    static const int grids[] = {1, 5, 10, 10};
    static const uint32_t sizes[] = {1, 2, 3, 3, 3, 4, 5, 5, 5, 6};
    static const enum fault_severity severities[] = {SEVERITY_STOPS,      SEVERITY_STOPS,   SEVERITY_STOPS,
                                                     SEVERITY_STOPS,      SEVERITY_HINDERS, SEVERITY_HINDERS,
                                                     SEVERITY_WALL_CLOCK, SEVERITY_SLIGHT};
    struct drawing d = {t, r, grids[prng_below(r, 4)]};

    *t = (struct table){.nodes = sizes[prng_below(r, 10)]};
    t->tick_ns = one_in(r, 4) ? LATE_WINDOW_NS : NS_PER_MS;
    t->endpoints = t->nodes + (uint32_t)draw_between(r, 1, TABLE_ENDPOINTS - TABLE_NODES);
    t->end = draw_time(&d, 100, 280);
    t->failover = one_in(r, 4) ? 0 : draw_time(&d, 1, 40);
    t->retry = draw_time(&d, 1, 20);
    t->settle = draw_time(&d, 10, 60);
    t->several_leaders = one_in(r, 30);
    if (!one_in(r, 4)) {
        t->messages.clients = (uint64_t)draw_between(r, 1, 100);
        t->messages.servers = (uint64_t)draw_between(r, 0, 200);
        t->messages.peers = t->messages.servers / 2;
    }

    for (int left = draw_between(r, 0, 5); left > 0; left--) {
        struct table_fault f = draw_fault(&d, severities[prng_below(r, 8)]);
        ADD_ROW(t->faults, f);
        if (one_in(r, 2)) draw_repetition(&d, f);
    }
    if (one_in(r, 4)) draw_members(&d);
    SORT_ROWS(t->faults);
    if (!one_in(r, 30)) draw_roles(&d);
    if (one_in(r, 4)) draw_recoveries(&d);
    if (one_in(r, 3)) draw_transfers(&d);
    draw_requests(&d);
    if (t->requests.count) draw_rounds(&d);
    if (!one_in(r, 30)) draw_samples(&d);
    if (one_in(r, 4)) draw_late_windows(&d);
}

void table_add_services(struct table *t, struct prng *r) {
    for (uint32_t first = 0, size; first < t->nodes; first += size) {
        size = (uint32_t)draw_between(r, 1, MIN(4, (int)(t->nodes - first)));
        bool is_last = first + size == t->nodes;
        struct service s = {{(char)('a' + first)}, first_nodes(size) << first, .has_leader = true};
        EACH_SERVICE(earlier, &t->services)
            if (one_in(r, 2)) s.needs |= earlier->nodes;
        s.once = !is_last && one_in(r, 5);
        s.serves = is_last || (!s.once && one_in(r, 5));
        s.is_shipped = one_in(r, 3);
        EACH_PLACE(n, s.nodes) t->groups[n] &= s.nodes;
        t->failover_of_service[t->services.count] = one_in(r, 3) ? 0 : 5 * draw_between(r, 1, 4);
        t->services.list[t->services.count++] = s;
    }
    for (struct service *s = t->services.list; s < t->services.list + t->services.count; s++) {
        if (!one_in(r, 3)) continue;
        EACH_SERVICE(other, &t->services)
            if (other != s && !one_in(r, 3)) s->unneeded |= other->nodes;
    }
}

static void add_group(struct table *t, struct prng *r, uint32_t nodes) {
    struct shape_group g = {{(char)('a' + t->shape.count)}, nodes, .leaders = LEADERS_ONE};
    if (one_in(r, 2)) g.voters = nodes & (uint32_t)prng_next(r);
    if (one_in(r, 2)) g.quorum = (uint32_t)draw_between(r, 1, (int)mask_count(group_voters(&g)));
    if (one_in(r, 4)) g.required = nodes & (uint32_t)prng_next(r) & (uint32_t)prng_next(r);
    if (t->shape.count) g.leaders = (uint8_t)draw_between(r, LEADERS_NONE, LEADERS_ANY);
    EACH_PLACE(n, nodes) t->groups[n] = nodes;
    t->shape.groups[t->shape.count++] = g;
}

void table_add_shape(struct table *t, struct prng *r) {
    uint32_t all = first_nodes(t->nodes), first = first_nodes((uint32_t)draw_between(r, 1, (int)t->nodes));
    add_group(t, r, first);
    if (first != all) add_group(t, r, all & ~first);
    t->third_party = true;
    t->several_leaders = false;
    t->asked = one_in(r, 4) ? draw_nodes(&(struct drawing){t, r, 1}) : all;

    t->shape.has_keys = t->shape.count > 1 && !one_in(r, 4);
    if (!t->shape.has_keys) return;
    int lowest = !one_in(r, 3), highest = one_in(r, 4) ? 1 : TABLE_GROUPS;
    EACH_ROW(q, t->requests) q->group = (uint8_t)draw_between(r, lowest, highest);
}

void table_add_slight_fault(struct table *t, struct prng *r) {
    struct drawing d = {t, r, 1};
    ADD_ROW(t->faults, draw_fault(&d, SEVERITY_SLIGHT));
    SORT_ROWS(t->faults);
}

static uint32_t renumbered(uint32_t mask, const uint8_t *number) {
    uint32_t result = 0;
    for (uint32_t e = 0; e < TABLE_ENDPOINTS; e++)
        if (in_mask(mask, e)) result |= 1u << number[e];
    return result;
}

static void renumber_masks(uint32_t *masks, size_t count, const uint8_t *number) {
    uint32_t old[TABLE_ENDPOINTS];
    memcpy(old, masks, count * sizeof *masks);
    for (size_t e = 0; e < count; e++) masks[number[e]] = renumbered(old[e], number);
}

static int order_roles(const void *a, const void *b) {
    const struct table_role *x = a, *y = b;
    return x->from != y->from ? x->from - y->from : x->node - y->node;
}

void table_renumber(struct table *t, struct prng *r) {
    uint8_t number[TABLE_ENDPOINTS] = {};
    for (uint32_t e = 0; e < t->endpoints; e++) {
        int other = draw_between(r, e < t->nodes ? 0 : (int)t->nodes, (int)e);
        number[e] = number[other];
        number[other] = (uint8_t)e;
    }

    renumber_masks(t->groups, t->nodes, number);
    for (struct service *s = t->services.list; s < t->services.list + t->services.count; s++) {
        s->nodes = renumbered(s->nodes, number);
        s->needs = renumbered(s->needs, number);
        s->unneeded = renumbered(s->unneeded, number);
    }
    t->asked = renumbered(t->asked, number);
    t->correct_nodes = renumbered(t->correct_nodes, number);
    for (struct shape_group *g = t->shape.groups; g < t->shape.groups + t->shape.count; g++) {
        g->nodes = renumbered(g->nodes, number);
        g->voters = renumbered(g->voters, number);
        g->required = renumbered(g->required, number);
    }
    EACH_ROW(f, t->faults) {
        f->nodes = renumbered(f->nodes, number);
        renumber_masks(f->links, t->endpoints, number);
    }
    EACH_ROW(m, t->members) {
        m->voters = renumbered(m->voters, number);
        m->learners = renumbered(m->learners, number);
    }
    EACH_ROW(s, t->roles) s->node = number[s->node];
    EACH_ROW(s, t->recoveries) s->node = number[s->node];
    qsort(t->roles.at, t->roles.count, sizeof t->roles.at[0], order_roles);
    EACH_ROW(q, t->requests) {
        q->endpoint = number[q->endpoint];
        for (size_t i = 0; i < q->tries_count; i++)
            if (q->tries[i].node != NODE_NONE) q->tries[i].node = number[q->tries[i].node];
    }
    EACH_ROW(s, t->samples) {
        struct table_sample old = *s;
        EACH_NODE(n, t) s->index[number[n]] = old.index[n], s->asked[number[n]] = old.asked[n];
    }
}
