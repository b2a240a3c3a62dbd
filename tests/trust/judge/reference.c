/* The service-level checks, as the comments in harness/run/judge/service/ define them. */
#include "tests/trust/judge/reference.h"

#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/members.h"

/* harrow looks at the reads, at the writes, at all requests, and at the writes without mismatches. */
enum { ALL_REQUESTS = REQUEST_OTHER, WITHOUT_MISMATCHES, VIEWS };

struct interval {
    int from, to;
};

static int within(const struct table *t, const struct service_check *k) {
    if (k->limit_ns) return (int)(k->limit_ns / t->tick_ns);
    if (k->kind == SERVICE_AVAILABLE) return (int)(5 * NS_PER_S / t->tick_ns);
    int failover = t->failover ? t->failover : (int)(30 * NS_PER_S / t->tick_ns);
    return failover + (k->kind == SERVICE_MAJORITY_SERVES ? t->retry : 0);
}

static void raise_to(int *value, int at_least) {
    *value = MAX(*value, at_least);
}

static int punctual_ticks(const struct ticks *x, int from, int to) {
    int count = 0;
    for (int tick = from; tick < to; tick++) count += !x->at[tick].late;
    return count;
}

static uint8_t last_node(const struct table_request *q) {
    return q->tries[q->tries_count - 1].node;
}

static bool in_view(const struct table_request *q, int view) {
    if (q->of_other_group) return false;
    if (view == WITHOUT_MISMATCHES) return q->class == REQUEST_WRITE && (q->ok || !q->served);
    return view == ALL_REQUESTS || q->class == view;
}

enum answers { ANY_ANSWER, MAYBE_OF_MAJORITY, SURELY_OF_MAJORITY };

static bool is_answer(const struct ticks *x, const struct table_request *q, enum answers which) {
    const struct tick_state *s = &x->at[q->to];
    if (!q->served) return false;
    if (which == ANY_ANSWER || !s->healthy) return true;
    if (last_node(q) == NODE_NONE) return which == MAYBE_OF_MAJORITY;
    return s->side[last_node(q)] & s->healthy;
}

struct waits {
    size_t count;
    struct table_wait {
        int from, to; /* as it is measured */
        int delivery; /* TABLE_NEVER if there is none */
    } at[TABLE_ROWS];
};

static int measured_until(const struct table *t, int view, const struct table_wait *w) {
    if (w->delivery <= t->end) return w->delivery;

    int until = w->delivery == TABLE_NEVER ? w->from : t->end;
    EACH_ROW(q, t->requests) {
        bool is_final = q->from >= t->end && !q->is_last_call;
        if (!in_view(q, view) || (is_final && q->served)) continue;
        EACH_TRY(y, q)
            if (w->from <= y->from && y->from < w->delivery)
                raise_to(&until, y->to == TABLE_NEVER ? MAX(t->end, y->from) : y->to);
    }
    return MIN(until, w->delivery);
}

static void find_waits(const struct ticks *x, int view, enum answers which, struct waits *out) {
    bool tried[TABLE_TICKS] = {}, delivered[TABLE_TICKS] = {};
    EACH_ROW(q, x->table->requests) {
        if (!in_view(q, view)) continue;
        EACH_TRY(y, q) tried[y->from] = true;
        delivered[q->to] |= is_answer(x, q, which);
    }

    out->count = 0;
    for (int tick = 0; tick < x->table->end; tick++) {
        if (!tried[tick]) continue;
        struct table_wait w = {.from = tick, .delivery = tick + 1};
        while (w.delivery < TABLE_NEVER && !delivered[w.delivery]) w.delivery++;
        w.to = measured_until(x->table, view, &w);
        out->at[out->count++] = w;
        tick = w.delivery - 1;
    }
}

static bool is_in(struct interval interval, int tick) {
    return interval.from <= tick && tick < interval.to;
}

static bool reaches_healthy_node(const struct tick_state *s, uint8_t client, uint32_t nodes) {
    EACH_PLACE(n, nodes & s->healthy)
        if (!either_way(s->faults.links, n, client)) return true;
    return false;
}

static bool try_counts(const struct ticks *x, const struct service_check *k, uint8_t client,
                       const struct table_try *y) {
    if (k->kind == SERVICE_MAJORITY_SERVES)
        return y->node != NODE_NONE && reaches_healthy_node(&x->at[y->from], client, 1u << y->node);

    for (int tick = y->from; k->during && tick < y->to; tick++)
        if (x->at[tick].healthy && !reaches_healthy_node(&x->at[tick], client, UINT32_MAX)) return false;
    return true;
}

struct tries {
    size_t count;
    struct counted_try {
        int from, to;
        bool served, is_last_call;
    } at[TABLE_ROWS * TABLE_TRIES];
};

static void find_tries(const struct ticks *x, const struct service_check *k, int view, struct interval part,
                       struct tries *out) {
    out->count = 0;
    EACH_ROW(q, x->table->requests)
        EACH_TRY(y, q)
            if (is_in(part, y->from) && in_view(q, view) && try_counts(x, k, q->endpoint, y))
                out->at[out->count++] =
                    (struct counted_try){y->from, y->to, q->served && y->to == q->to, q->is_last_call};
}

/* `span` is a part, up to the time that is proven by waiting. */
static int proven_by_failing(const struct ticks *x, const struct tries *tries, struct interval span) {
    int count = 0, first = TABLE_TICKS, last = 0;
    bool has_last_call = false, is_open[TABLE_TICKS] = {};
    EACH_ROW(y, *tries) {
        if (y->served || y->from >= span.to) continue;
        count++;
        first = MIN(first, y->from);
        last = MAX(last, y->from);
        has_last_call |= y->is_last_call;
        for (int tick = y->from; tick < y->to; tick++) is_open[tick] = true;
    }
    if (count < 3) return 0;
    if (has_last_call) return punctual_ticks(x, span.from, last);

    int pause = 0, longest_pause = 0;
    for (int tick = first; tick < last; tick++) {
        pause = is_open[tick] ? 0 : pause + !x->at[tick].late;
        raise_to(&longest_pause, pause);
    }
    return punctual_ticks(x, first, last) - longest_pause;
}

static int proven_of_part(const struct ticks *x, const struct service_check *k, int view, struct interval part) {
    struct tries tries;
    find_tries(x, k, view, part, &tries);

    int waiting_from = part.to;
    EACH_ROW(y, tries) {
        if (!y->served || y->to < part.to) continue;
        if (y->is_last_call && 8 * punctual_ticks(x, y->from, part.to) >= within(x->table, k))
            return punctual_ticks(x, part.from, part.to);
        waiting_from = MIN(waiting_from, y->from);
    }
    return punctual_ticks(x, waiting_from, part.to) +
           proven_by_failing(x, &tries, (struct interval){part.from, waiting_from});
}

struct intervals {
    size_t count;
    struct interval at[TABLE_TICKS];
};

static bool touches_needed(const struct table *t, const struct table_fault *f) {
    for (uint32_t a = 0; a < t->endpoints; a++)
        for (uint32_t b = 0; b < t->endpoints; b++) {
            bool is_hit = a == b ? in_mask(f->nodes, a) : in_mask(f->links[a], b);
            if (is_hit && !in_mask(t->unneeded, a) && !in_mask(t->unneeded, b)) return true;
        }
    return !t->unneeded;
}

static bool fault_excuses_outage(const struct ticks *x, const struct service_check *k, int tick) {
    if (k->during) return x->table->services.count && !x->at[tick].healthy;
    int limit = within(x->table, k);
    EACH_ROW(f, x->table->faults) {
        bool is_overcome = f->destroys && x->at[tick].healthy && tick >= f->from + limit;
        if (is_active(f, tick) && f->severity != SEVERITY_SLIGHT && !is_overcome && touches_needed(x->table, f))
            return true;
    }
    return false;
}

static int first_served_tick(const struct table *t) {
    int first = TABLE_TICKS;
    EACH_ROW(q, t->requests)
        if (q->served && !q->is_last_call) first = MIN(first, q->to);
    return first;
}

/* Finds the intervals in which the check is owed service, and that are not part of a longer one. */
static void find_owed(const struct ticks *x, const struct service_check *k, struct intervals *out) {
    int end = k->kind == SERVICE_AVAILABLE ? TABLE_NEVER : x->table->end;
    out->count = 0;
    for (int from = first_served_tick(x->table), to = 0; from < end; from++) {
        int covered = MAX(from, to);
        for (to = covered; to < end; to++) {
            if (k->kind == SERVICE_AVAILABLE ? fault_excuses_outage(x, k, to)
                                             : !x->at[to].faults.any || to >= x->at[from].stretch_end)
                break;
        }
        if (to > covered) out->at[out->count++] = (struct interval){from, to};
    }
}

enum bound { LOWER, UPPER };

static int length_of_wait(const struct ticks *x, const struct service_check *k, const struct intervals *owed, int view,
                          const struct table_wait *w, enum bound bound) {
    int length = 0, summed_until = 0; /* stretches can overlap */
    EACH_ROW(interval, *owed) {
        struct interval part = {MAX(w->from, interval->from), MIN(w->to, interval->to)};
        if (part.from >= part.to) continue;
        if (bound == LOWER) raise_to(&length, proven_of_part(x, k, view, part));
        if (bound == UPPER) length += part.to - MAX(part.from, summed_until);
        summed_until = part.to;
    }
    return length;
}

static enum answers delivering(const struct service_check *k, enum bound bound) {
    if (k->kind == SERVICE_AVAILABLE) return ANY_ANSWER;
    return bound == LOWER ? MAYBE_OF_MAJORITY : SURELY_OF_MAJORITY;
}

static int longest_wait(const struct ticks *x, const struct service_check *k, const struct intervals *owed, int view,
                        enum bound bound) {
    struct waits waits;
    find_waits(x, view, delivering(k, bound), &waits);

    int delivered[TABLE_ROWS], undelivered = 0;
    size_t count = 0;
    EACH_ROW(w, waits) {
        int length = length_of_wait(x, k, owed, view, w, bound);
        if (w->delivery == TABLE_NEVER)
            undelivered = length;
        else
            delivered[count++] = length;
    }
    qsort(delivered, count, sizeof *delivered, order_u32);
    return MAX(undelivered, count > k->misses ? delivered[count - 1 - k->misses] : 0);
}

static bool has_evidence(const struct ticks *x, const struct service_check *k, const struct intervals *owed) {
    const struct table *t = x->table;
    int view = ALL_REQUESTS;
    EACH_ROW(q, t->requests)
        if (k->kind == SERVICE_MAJORITY_SERVES && in_view(q, REQUEST_WRITE) && !q->is_last_call) view = REQUEST_WRITE;

    bool any_served = false, any_long = false, any_unserved = false;
    EACH_ROW(interval, *owed) {
        int from = interval->from, to = MIN(interval->to, t->end);
        bool served = false;
        EACH_ROW(q, t->requests)
            served |= from <= q->from && q->to < to && in_view(q, view) && is_answer(x, q, delivering(k, UPPER));
        any_served |= served;
        any_long |= to - from >= within(t, k);
        any_unserved |= !served && 8 * (to - from) >= within(t, k) && to < t->end;
    }
    return any_served && (any_long || !any_unserved);
}

/* `available` and `majority_serves` */
static struct judgement outages(const struct ticks *x, const struct service_check *k) {
    struct intervals owed;
    find_owed(x, k, &owed);

    int least = 0, greatest = 0;
    for (int view = 0; view < VIEWS; view++) {
        raise_to(&least, longest_wait(x, k, &owed, view, LOWER));
        if (view != WITHOUT_MISMATCHES) raise_to(&greatest, longest_wait(x, k, &owed, view, UPPER));
    }
    return judgement_of_range(least, MAX(least, greatest), within(x->table, k), has_evidence(x, k, &owed));
}

static bool is_halted(const struct ticks *x, uint32_t node, int tick) {
    EACH_ROW(f, x->table->faults) {
        bool is_dead = f->crashes && in_mask(f->nodes, node) && f->from <= tick && (tick < f->to || f->destroys);
        for (int since = f->from; is_dead && since <= tick; since++)
            is_dead = !in_mask(x->at[since].faults.changing, node);
        if (is_dead) return true;
    }
    return in_mask(x->at[tick].faults.paused, node);
}

static bool stays_in_minority(const struct ticks *x, uint8_t node, int first, int last) {
    uint32_t running = 0;
    for (int tick = first; tick <= last; tick++)
        EACH_PLACE(n, first_nodes(x->table->nodes) & ~running) running |= (uint32_t)!is_halted(x, n, tick) << n;

    for (const struct tick_state *s = &x->at[first]; s <= &x->at[last]; s++)
        if (!in_mask(s->faults.members, node) || s->side[node] != x->at[first].side[node] ||
            !is_minority_at(s, s->side[node] & running))
            return false;
    return true;
}

static struct judgement minority_refuses(const struct ticks *x) {
    int least = 0, greatest = 0;
    bool exercised = false;
    EACH_ROW(q, x->table->requests) {
        if (q->class != REQUEST_WRITE || q->of_other_group) continue;
        const struct tick_state *s = &x->at[q->from];
        uint8_t first = q->tries[0].node;
        exercised |= q->from < x->table->end && first != NODE_NONE && !in_mask(s->faults.paused, first) &&
                     stays_in_minority(x, first, q->from, q->from) && s->role[first] != ROLE_DOWN &&
                     !either_way(s->faults.cuts, first, q->endpoint);

        bool possible = false;
        EACH_NODE(n, x->table)
            possible |= q->ok && q->to < x->table->end && (last_node(q) == n || last_node(q) == NODE_NONE) &&
                        stays_in_minority(x, n, q->from, q->to);
        greatest += possible;
        least += possible && last_node(q) != NODE_NONE;
    }
    return judgement_of_range(least, greatest, 0, exercised);
}

static bool has_role(const struct table *t, uint8_t role) {
    EACH_ROW(s, t->roles)
        if (s->role == role && !in_mask(t->not_judged, s->node)) return true;
    return false;
}

static bool reports_roles(const struct table *t) {
    return has_role(t, ROLE_FOLLOWER) || has_role(t, ROLE_CANDIDATE) || has_role(t, ROLE_LEADER);
}

static int first_leader_tick(const struct ticks *x, bool of_members) {
    for (int tick = 0; tick < TABLE_TICKS; tick++)
        EACH_PLACE(n, of_members ? x->at[tick].faults.members : first_nodes(x->table->nodes))
            if (x->at[tick].role[n] == ROLE_LEADER && !in_mask(x->table->not_judged, n)) return tick;
    return TABLE_TICKS;
}

static int last_seen_before(const struct ticks *x, uint32_t node, int tick) { /* -1 if never */
    do tick--;
    while (tick >= 0 && x->at[tick].role[node] == ROLE_NOT_SEEN);
    return tick;
}

static bool begins_to_lead(const struct ticks *x, uint32_t node, int tick) {
    if (x->at[tick].role[node] != ROLE_LEADER) return false;
    int seen = last_seen_before(x, node, tick);
    return seen < 0 || x->at[seen].role[node] != ROLE_LEADER || x->at[seen].term[node] != x->at[tick].term[node];
}

static void find_outages_of_writes(const struct table *t, bool *in_outage, bool *ends_outage) {
    int last_end = 0;
    EACH_ROW(q, t->requests) {
        if (!in_view(q, REQUEST_WRITE)) continue;
        in_outage[q->from] = true;
        ends_outage[q->to] |= q->served;
        raise_to(&last_end, q->to);
    }
    for (int tick = 1; tick < last_end; tick++) in_outage[tick] |= in_outage[tick - 1] && !ends_outage[tick];
}

static struct judgement new_leader(const struct ticks *x, const struct service_check *k) {
    const struct table *t = x->table;
    int first = first_leader_tick(x, false);
    bool in_outage[TABLE_TICKS] = {}, ends_outage[TABLE_TICKS] = {};
    find_outages_of_writes(t, in_outage, ends_outage);

    bool exercised = false, surely_led[TABLE_TICKS] = {}, maybe_led[TABLE_TICKS] = {}, doubted[TABLE_TICKS] = {};
    for (int tick = first; tick < t->end; tick++) {
        const struct tick_state *s = &x->at[tick];
        EACH_PLACE(n, s->can_lead) {
            bool claims = s->role[n] == ROLE_LEADER,
                 is_doubted = in_outage[tick] && !in_mask(s->healthy_among_nodes, n);
            doubted[tick] |= claims && is_doubted;
            surely_led[tick] |= claims && !is_doubted;
            maybe_led[tick] |= claims || s->role[n] == ROLE_NOT_SEEN;
            exercised |= tick > first && s->healthy && begins_to_lead(x, n, tick);
        }
    }

    int least = 0, greatest = 0;
    for (int from = first, waited = 0; from < t->end; from++) {
        int end = MIN(t->end, x->at[from].stretch_end), to = from;
        while (to < end && !maybe_led[to]) to++;
        raise_to(&least, punctual_ticks(x, from, to));

        if (surely_led[from] || (ends_outage[from] && doubted[from - 1])) waited = 0;
        if (!surely_led[from] && x->at[from].healthy) raise_to(&greatest, ++waited);
    }
    return judgement_of_range(least, greatest, within(t, k), exercised);
}

static bool was_requested(const struct table *t, int election, int previous) {
    EACH_ROW(transfer, t->transfers)
        if (previous < transfer->from && transfer->from <= election &&
            (uint64_t)(election - transfer->from) * t->tick_ns <= 5 * NS_PER_S)
            return true;
    return false;
}

/* Whether the run has had no fault in this tick, nor in the `quiet` time before it. */
static bool follows_quiet(const struct table *t, const struct service_check *k, int tick) {
    if (!k->quiet_ns) return true;
    int from = tick - (int)(k->quiet_ns / t->tick_ns);
    for (int at = from; at <= tick; at++)
        EACH_ROW(f, t->faults) /* a fault without a duration lies between two ticks */
            if ((f->from <= at && at < f->to + f->lingers) || (f->from == at && at > from)) return false;
    return from >= 0;
}

/* The elections that may have happened by the last tick, and show only in later terms or never. */
static int hidden_elections(const struct ticks *x, uint32_t highest) {
    const struct table *t = x->table;
    const struct tick_state *last = &x->at[t->end - 1];
    uint32_t eventually = highest;
    bool may_hide = false;
    EACH_PLACE(n, last->faults.members & ~t->not_judged) {
        bool settles = last->role[n] != ROLE_CANDIDATE;
        may_hide |= !settles || last->role[n] == ROLE_NOT_SEEN;
        EACH_ROW(s, t->roles) {
            if (s->node != n || s->from < t->end || s->role == ROLE_DOWN) continue;
            settles |= s->role != ROLE_CANDIDATE;
            eventually = MAX(eventually, s->term);
        }
        if (!settles) return -1; /* any number */
    }
    return may_hide && highest ? (int)(eventually - highest) : 0;
}

static struct judgement stable_leader(const struct ticks *x, const struct service_check *k) {
    const struct table *t = x->table;
    int first = first_leader_tick(x, true), previous = -1, least = 0, greatest = 0;
    uint32_t highest = 0, leaders = 0, limit = k->most;
    const uint32_t *led_terms = nullptr; /* of the latest new leaders, when they began */
    for (int tick = 0; tick < t->end; tick++) {
        const struct tick_state *s = &x->at[tick];
        bool is_election = false;
        uint32_t new_leaders = 0, highest_before = highest;
        EACH_PLACE(n, s->faults.members & ~t->not_judged) {
            if (s->term[n] > highest) highest = s->term[n], is_election = true;
            if (begins_to_lead(x, n, tick)) new_leaders |= 1u << n;
        }
        EACH_PLACE(n, new_leaders & ~leaders)
            EACH_PLACE(former, leaders) is_election |= s->term[n] == led_terms[former];
        if (new_leaders) leaders = new_leaders, led_terms = s->term;

        if (tick <= first || !is_election) continue;
        bool requested = was_requested(t, tick, previous);
        previous = tick;
        if (!follows_quiet(t, k, tick)) continue;
        if (!requested) greatest++, least += !s->after_late;
        if (t->third_party && highest_before && highest > highest_before)
            greatest += (int)(highest - highest_before) - 1;
    }
    EACH_ROW(f, t->faults)
        if (f->continues ? f->severity == SEVERITY_STOPS : f->severity != SEVERITY_SLIGHT) limit += k->per_fault;

    bool was_quiet = false;
    for (int tick = 0; tick < t->end && !was_quiet; tick++) was_quiet = follows_quiet(t, k, tick);
    int hidden = t->third_party && first < t->end && follows_quiet(t, k, t->end - 1) ? hidden_elections(x, highest) : 0;
    return judgement_of_range(least, hidden < 0 ? (double)INFINITY : greatest + hidden, limit,
                              first < t->end && was_quiet);
}

static int index_in(const struct table *t, const struct table_sample *sample, uint32_t node) {
    if (sample->index[node] != 0 || !t->third_party) return sample->index[node];
    EACH_ROW(s, t->samples)
        if (s->index[node] > 0) return 0;
    return NO_INDEX;
}

static int last_index(const struct table *t, const struct table_sample *sample, uint32_t node) {
    for (size_t i = (size_t)(sample - t->samples.at) + 1; i-- > 0;)
        if (index_in(t, &t->samples.at[i], node) != NO_INDEX) return index_in(t, &t->samples.at[i], node);
    return 0;
}

static int next_index(const struct table *t, const struct table_sample *sample, uint32_t node) {
    EACH_ROW(s, t->samples)
        if (s >= sample && index_in(t, s, node) != NO_INDEX) return index_in(t, s, node);
    return NO_INDEX;
}

static int highest_index(const struct table *t, const struct table_sample *sample, uint32_t nodes) {
    int highest = NO_INDEX;
    EACH_PLACE(n, nodes) raise_to(&highest, index_in(t, sample, n));
    return highest;
}

/* The index that another node has in a sample, and also had when the node was asked for its own. */
static int index_at_question(const struct table *t, const struct table_sample *sample, uint32_t node, uint32_t other) {
    int index = NO_INDEX;
    EACH_ROW(s, t->samples)
        if (s->from <= sample->asked[node]) index = index_in(t, s, other);
    return MIN(index, index_in(t, sample, other));
}

static struct judgement lag(const struct ticks *x, const struct service_check *k) {
    const struct table *t = x->table;
    int least = 0, greatest = 0;
    bool exercised = false;
    EACH_ROW(sample, t->samples) {
        const struct tick_state *s = &x->at[sample->from];
        uint32_t replicas = t->quorums.groups ? s->faults.members : s->faults.voters;
        EACH_PLACE(n, replicas & ~s->faults.changing & ~t->not_judged) {
            bool reports = index_in(t, sample, n) != NO_INDEX;
            if (s->role[n] == ROLE_DOWN || (!reports && !in_mask(s->healthy | s->healthy_non_voters, n))) continue;
            EACH_PLACE(other, t->groups[n] & ~s->faults.changing & ~(1u << n)) {
                bool other_reports = index_in(t, sample, other) != NO_INDEX;
                if (other_reports || (in_mask(s->healthy, other) && s->role[other] != ROLE_DOWN))
                    raise_to(&greatest, next_index(t, sample, other) - last_index(t, sample, n));
                if (!reports || !other_reports) continue;
                exercised = true;
                if (!s->after_late) raise_to(&least, index_at_question(t, sample, n, other) - index_in(t, sample, n));
            }
        }
    }
    return judgement_of_range(least, greatest, k->most, exercised);
}

static bool owes_progress(const struct tick_state *s, uint32_t node) {
    EACH_PLACE(n, s->can_lead)
        if (either_way(s->faults.links, node, n)) return false;
    return in_mask(s->healthy | s->healthy_non_voters, node) && s->role[node] != ROLE_DOWN;
}

static int progress_owed_until(const struct ticks *x, uint32_t node, int from) {
    int end = from;
    while (end < x->at[from].stretch_end && owes_progress(&x->at[end], node)) end++;
    return end;
}

static int silence_from(const struct ticks *x, const struct table_sample *first, uint32_t node) {
    const struct table *t = x->table;
    if (index_in(t, first, node) != NO_INDEX) return 0;
    bool others_report = false;
    EACH_PLACE(other, t->groups[node] & ~(1u << node)) others_report |= next_index(t, t->samples.at, other) != NO_INDEX;

    int end = progress_owed_until(x, node, first->from);
    const struct table_sample *s = first;
    while (index_in(t, s, node) == NO_INDEX && s + 1 < t->samples.at + t->samples.count && s[1].from < end) s++;
    return others_report ? s->from - first->from : 0;
}

static bool is_level(const struct table *t, const struct table_sample *sample, uint32_t node) {
    EACH_PLACE(other, t->groups[node] & ~(1u << node))
        if (last_index(t, sample, node) < last_index(t, sample, other)) return false;
    return true;
}

static int goal_in(const struct ticks *x, const struct table_sample *sample, uint32_t node) {
    const struct tick_state *s = &x->at[sample->from];
    return highest_index(x->table, sample, x->table->groups[node] & s->healthy & ~(1u << node));
}

static bool owes_progress_throughout(const struct ticks *x, uint32_t node, int first, int last) {
    for (int tick = first; tick <= last; tick++)
        if (!owes_progress(&x->at[tick], node)) return false;
    return last < x->at[first].stretch_end;
}

static int longest_sum_of_steps(const struct ticks *x, uint32_t node) {
    const struct table *t = x->table;
    const struct table_sample *last = t->samples.at + t->samples.count - 1, *reached = t->samples.at;
    int longest = 0;
    EACH_ROW(shown, t->samples) {
        int goal = goal_in(x, shown, node), sum = 0;
        reached = MAX(reached, shown); /* the goals of earlier samples come first */
        while (reached < last && last_index(t, reached, node) < goal && !is_level(t, reached, node)) reached++;
        for (const struct table_sample *s = shown; s < reached; s++)
            if (owes_progress_throughout(x, node, s->from, s[1].from)) sum += s[1].from - s->from;
        raise_to(&longest, sum);
    }
    return longest;
}

static struct judgement catches_up(const struct ticks *x, const struct service_check *k) {
    const struct table *t = x->table;
    const struct table_sample *samples_end = t->samples.at + t->samples.count;
    int least = 0, greatest = 0;
    uint32_t behind = 0, advanced = 0;
    int still_owed[TABLE_TICKS][TABLE_NODES] = {}; /* the highest goal that a node has not reached at a sample */
    EACH_ROW(shown, t->samples)
        EACH_NODE(n, t) {
            raise_to(&greatest, silence_from(x, shown, n));
            int goal = goal_in(x, shown, n);
            if (goal == NO_INDEX || !owes_progress(&x->at[shown->from], n)) continue;
            bool is_evidence = goal >= still_owed[shown->from][n]; /* reaching a lower one shows nothing */
            if (is_evidence && index_in(t, shown, n) >= goal && shown > t->samples.at &&
                last_index(t, shown - 1, n) < goal)
                advanced |= 1u << n;
            if (last_index(t, shown, n) >= goal) continue;

            behind |= 1u << n;
            int end = progress_owed_until(x, n, shown->from);
            for (const struct table_sample *later = shown; later < samples_end && later->from < end; later++) {
                raise_to(&greatest, later->from - shown->from);
                if (index_in(t, later, n) >= goal || is_level(t, later, n)) {
                    if (is_evidence) advanced |= 1u << n;
                    break;
                }
                raise_to(&still_owed[later->from][n], goal);
                if (index_in(t, later, n) != NO_INDEX)
                    raise_to(&least, punctual_ticks(x, shown->from, later->asked[n]));
            }
        }
    EACH_NODE(n, t) raise_to(&greatest, longest_sum_of_steps(x, n));
    return judgement_of_range(least, greatest, within(t, k), advanced && !(behind & ~advanced));
}

static struct judgement messages(const struct table *t, const struct service_check *k) {
    if (!t->messages.clients) return JUDGED_AS(IS_UNDECIDED);
    int requests = 0;
    EACH_ROW(q, t->requests) requests += !q->is_last_call;
    if (!requests) return JUDGED_AS(IS_NOT_EXERCISED);
    double per_op = (double)t->messages.servers / requests;
    return judgement_of_range((double)t->messages.servers / (double)t->requests.count, per_op, k->per_op, true);
}

struct judgement reference_judge(const struct ticks *ticks, const struct service_check *k) {
    const struct table *t = ticks->table;
    if (k->kind == SERVICE_NEW_LEADER || k->kind == SERVICE_STABLE_LEADER) {
        if (has_role(t, ROLE_PEER)) return JUDGED_AS(IS_VALID);
        if (t->several_leaders || !reports_roles(t)) return JUDGED_AS(IS_UNDECIDED);
    }
    if ((k->kind == SERVICE_LAG || k->kind == SERVICE_CATCHES_UP) && !t->samples.count) return JUDGED_AS(IS_UNDECIDED);

    switch (k->kind) {
    case SERVICE_AVAILABLE:
    case SERVICE_MAJORITY_SERVES: return outages(ticks, k);
    case SERVICE_MINORITY_REFUSES: return minority_refuses(ticks);
    case SERVICE_NEW_LEADER: return new_leader(ticks, k);
    case SERVICE_STABLE_LEADER: return stable_leader(ticks, k);
    case SERVICE_LAG: return lag(ticks, k);
    case SERVICE_CATCHES_UP: return catches_up(ticks, k);
    case SERVICE_MESSAGES: return messages(t, k);
    default: abort(); /* tests/trust/load/ has the reference for latency, throughput and success */
    }
}
