/* The checks lag and catches_up, from the samples of the nodes' applied indices.
 *
 * harrow samples the nodes' indices every 0.1 s until the final reads, and less often in runs of over ten minutes.
 * It leaves out the nodes of a membership change in progress. Without any sample, `lag` and `catches_up` are
 * undecided. */
#include "harness/run/judge/service/internal.h"

static const char silence[] =
    "a node without a fault reported no index; `status` in the target file must return `applied` for every node";
static const char old_answers[] = "the nodes answered `status` at different times, which may explain that distance";

struct index_sample {
    uint64_t time_ns;
    const struct period *period;
    uint32_t reporting, down;
    uint64_t index[NODES_MAX];      /* of a node that does not report one: its last, or 0 */
    uint64_t next_index[NODES_MAX]; /* the same, but its next, or 0 */
    uint64_t asked_ns[NODES_MAX];   /* a reported index was true at some time from then until time_ns */
};

/* Returns the third-party nodes that only ever reported 0, as a witness does. They have no index. */
static uint32_t nodes_at_zero(const struct facts *f) {
    const struct history *h = f->history;
    uint32_t zero = 0, above = 0;
    for (uint32_t i = 0; i < h->samples_count && f->exits.has_target_file; i++) {
        if (h->samples[i].kind != SAMPLE_APPLIED) continue;
        uint64_t index[NODES_MAX];
        history_sample_applied(h, &h->samples[i], index, NODES_MAX);
        for (uint32_t node = 0; node < f->nodes; node++)
            if (index[node] != APPLIED_UNKNOWN) *(index[node] ? &above : &zero) |= 1u << node;
    }
    return zero & ~above;
}

static void report_nodes_at_zero(const struct facts *f, struct check_result *out) {
    uint32_t nodes = nodes_at_zero(f);
    if (!nodes) return;
    result_note(out, NOTE_NO_INDEX, "%s never reported an index above 0%s", node_names_of(nodes).text,
                out->verdict == VERDICT_UNKNOWN ? "; for a witness, let `status` return its own `group`" : "");
}

/* Returns all samples, which the caller frees. If there are none, sets the result and returns NULL. */
static struct index_sample *index_samples(const struct timeline *t, const struct service_check *k, size_t *count,
                                          struct check_result *out) {
    const struct history *h = t->facts->history;
    const struct service_facts *service = &t->facts->service;
    struct index_sample *all = nullptr;
    struct roles roles = {};
    size_t capacity = 0;
    uint32_t at_zero = nodes_at_zero(t->facts);
    *count = 0;
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->kind != SAMPLE_APPLIED) continue;
        roles_advance(&roles, t->facts, s->time_ns);
        ARRAY_ROOM(all, *count, capacity);
        struct index_sample *next = &all[(*count)++];
        *next = (struct index_sample){s->time_ns, period_at(t, s->time_ns), .down = roles.with[ROLE_DOWN]};
        history_sample_applied(h, s, next->index, NODES_MAX);
        for (uint32_t node = 0; node < t->facts->nodes; node++) {
            size_t question = (*count - 1) * t->facts->nodes + node;
            next->asked_ns[node] = question < service->asked_count ? service->asked_ns[question] : s->time_ns;
            if (next->index[node] != APPLIED_UNKNOWN && !(at_zero >> node & 1))
                next->reporting |= 1u << node;
            else
                next->index[node] = next > all ? next[-1].index[node] : 0;
        }
    }
    for (size_t i = *count; i-- > 0;)
        for (uint32_t node = 0; node < t->facts->nodes; node++)
            all[i].next_index[node] = all[i].reporting >> node & 1 ? all[i].index[node]
                                      : i + 1 < *count             ? all[i + 1].next_index[node]
                                                                   : 0;
    static const char none[] = "no node reported an index; `status` in the target file must return `applied`";
    if (!all) (k->optional ? service_skip : service_cannot_check)(out, none);
    return all;
}

static uint64_t highest_index(const struct index_sample *s, uint32_t among) {
    uint64_t index = 0;
    EACH_PLACE(node, among & s->reporting) index = MAX(index, s->index[node]);
    return index;
}

static uint32_t other_replicas(const struct facts *f, uint32_t node) {
    return f->service.groups[node] & ~(1u << node);
}

/* Returns how far the node was certainly behind these others when it gave the answer that the sample has.
 *
 * A sample holds the latest answer of each third-party node, which may describe the time at which harrow asked. So a
 * distance counts towards the lower bound only if the other replicas already had their indices by then. harrow takes
 * that from the last sample at or before its question.
 *
 * For example, n1 was asked at 1.0 s and said 100, and n2 was asked at 1.2 s and said 300. If n2 was at 110 in the
 * sample of 1.0 s, only a distance of 10 is proven. An index can also fall, so the lower of n2's two indices counts. */
static uint64_t proven_distance(const struct index_sample *all, const struct index_sample *s, uint32_t node,
                                uint32_t others) {
    BISECT(size_t, later, 0, (size_t)(s - all) + 1, all[later].time_ns <= s->asked_ns[node]);
    uint64_t highest = s->index[node];
    EACH_PLACE(other, later ? others & all[later - 1].reporting : 0)
        highest = MAX(highest, MIN(s->index[other], all[later - 1].index[other]));
    return highest - s->index[node];
}

struct lag {
    uint64_t entries, time_ns;
    uint32_t node;
};

/* The check looks at each replica whose process exists, even if it is paused or cut off. It leaves out the learners of
 * a changing membership, because a new one begins far behind. It measures the largest distance, in any sample, from
 * that replica's index to the highest index among the replicas of the same data. It is exercised if a sample has the
 * indices of two replicas.
 *
 * A healthy node may report no index in a sample. It may then still be at its previous index, or at 0 if it has
 * reported none. It may also be at the index that it reports next. The upper bound assumes the worst of both: the
 * previous index for the node that may be behind, and the next one for the others. */
void judge_lag(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    const struct facts *f = t->facts;
    size_t count, compared = 0, silent = 0;
    struct index_sample *all = index_samples(t, k, &count, out);
    if (!all) return;

    struct lag certain = {}, possible = {};
    for (const struct index_sample *s = all; s < all + count; s++) {
        const struct period *p = s->period;
        bool compares = false;
        uint32_t judged = (p->voters & t->subject->nodes) | t->subject->non_voters;
        EACH_PLACE(node, judged & ~p->changing & ~s->down & (s->reporting | p->healthy_replicas)) {
            uint32_t others = other_replicas(f, node) & s->reporting & ~p->changing;
            bool reports = s->reporting >> node & 1;
            struct lag lag = {MAX(highest_index(s, others), s->index[node]) - s->index[node], s->time_ns, node};
            compares |= others && reports;
            silent += !reports && (others || s->next_index[node]);
            uint64_t proven = reports ? proven_distance(all, s, node, others) : 0;
            assert(proven <= lag.entries);
            if (proven > certain.entries && !follows_lateness(&f->late, s->time_ns))
                certain = (struct lag){proven, s->time_ns, node};

            EACH_PLACE(other, other_replicas(f, node) & p->healthy & ~s->down & ~p->changing)
                lag.entries = MAX(lag.entries + s->index[node], s->next_index[other]) - s->index[node];
            if (lag.entries > possible.entries) possible = lag;
        }
        compared += compares;
    }
    free(all);

    result_decide(out, count_measurement((struct range){certain.entries, possible.entries}, k->most, "entries"),
                  JUDGED(compared, "samples of two or more nodes"));
    struct lag worst = out->verdict == VERDICT_INVALID ? certain : possible;
    if (worst.entries) {
        service_describe(out, "%s was %s%lu entr%s behind at %.1f s, the most in this run; the limit is %u",
                         node_name(worst.node).text, worst.entries > certain.entries ? "up to " : "", worst.entries,
                         worst.entries == 1 ? "y" : "ies", ns_to_seconds(worst.time_ns), k->most);
        result_period(out, worst.time_ns, worst.time_ns);
        out->nodes = 1u << worst.node;
    } else {
        service_describe(out, "no node was behind; the limit is %u", k->most);
    }
    explain_range(f, worst.time_ns - MIN(worst.time_ns, LATENESS_EFFECT_NS), worst.time_ns + 1,
                  silent ? silence : old_answers, out);
    if (!compared) service_not_exercised(out, "no sample has the indices of two replicas");
    report_nodes_at_zero(f, out);
    result_left_out(out, silent, "samples", "a node without a fault reported no index");
}

/* Any node that can lead may be the one from which this node gets its entries. */
static bool owes_progress(const struct period *p, uint8_t node) {
    return has_node(p->healthy_replicas, node) && !(p->damage.links[node] & p->can_lead);
}

struct obligation { /* follows one node through the run */
    const struct period *period;
    size_t role;
    uint64_t since_ns;
};

/* Returns since when the node has owed progress within one stretch, or a later time if it owes none now. */
static uint64_t owed_since_ns(const struct facts *f, uint8_t node, const struct index_sample *s, struct obligation *o) {
    for (; o->period <= s->period; o->period++)
        o->since_ns = MAX(o->since_ns, owes_progress(o->period, node) ? o->period->stretch_ns : o->period->to_ns);
    for (; o->role < f->service.roles_count && f->service.roles[o->role].from_ns <= s->time_ns; o->role++) {
        const struct role_span *r = &f->service.roles[o->role];
        if (r->node == node && r->role == ROLE_DOWN) o->since_ns = MAX(o->since_ns, r->to_ns);
    }
    return o->since_ns;
}

struct catching_up {
    struct longest_wait longest;
    uint32_t behind, advanced; /* the nodes that may have been behind, and those that advanced to another's index */
    uint64_t advances;
    uint64_t index, goal; /* of longest.certain */
};

static uint64_t goal_of(const struct facts *f, const struct index_sample *s, uint8_t node) {
    return highest_index(s, other_replicas(f, node) & s->period->healthy);
}

/* Measures the node's waits within each stretch. Each sample sets a goal: the highest index of another healthy
 * replica. Only the oldest goal that the node has not reached is tracked, since the wait for any later one is
 * shorter so far. For example, the goals are 10 at 1.0 s and 20 at 1.1 s. A node that is at 5 at 1.5 s has waited
 * for 0.5 s, and one that is at 15 for 0.4 s.
 *
 * The node was behind at least until the last time that harrow asked for its index and got a lower one. It was
 * behind at most until the sample that follows the last sample in which its index may have been lower.
 *
 * A node has also caught up if it has reached the latest index of every other replica. This matters because a former
 * primary may have dropped entries that no other node had. */
static void follow_node(const struct timeline *t, const struct index_sample *all, size_t count, uint8_t node,
                        struct catching_up *c) {
    const struct facts *f = t->facts;
    struct obligation obligation = {t->periods};
    const struct index_sample *oldest = all; /* the first sample whose goal the node has not reached */
    for (const struct index_sample *s = all; s < all + count; s++) {
        uint64_t since_ns = owed_since_ns(f, node, s, &obligation), before = s > all ? s[-1].index[node] : 0;
        if (since_ns > s->time_ns) continue;
        while (oldest < s && (oldest->time_ns < since_ns || goal_of(f, oldest, node) <= before)) oldest++;
        assert(oldest <= s);
        struct owed_wait w = {{0, s->time_ns - oldest->time_ns}, oldest->time_ns, s->time_ns, 1u << node};

        bool advances = false;
        uint64_t highest = 0;
        EACH_PLACE(other, other_replicas(f, node)) highest = MAX(highest, s->index[other]);
        for (; oldest <= s && MIN(goal_of(f, oldest, node), highest) <= s->index[node]; oldest++)
            advances |= s > all && goal_of(f, oldest, node) > before;
        c->advances += advances;
        c->advanced |= (uint32_t)advances << node;
        c->behind |= (uint32_t)(oldest <= s) << node;

        if (oldest < s && has_node(s->reporting, node) && oldest->time_ns < s->asked_ns[node])
            w.ns.least = time_between(&f->late, oldest->time_ns, MIN(s->asked_ns[node], s->time_ns)).least;
        if (w.ns.least > c->longest.certain.ns.least) {
            c->index = s->index[node];
            c->goal = goal_of(f, oldest, node);
        }
        longest_wait_add(&c->longest, w);
    }
}

/* Only catching up ends the wait for an index. So the upper bound is also at least the sum of the wait's steps from
 * one sample to the next that each lie within one stretch, and in which the node always had to make progress. That
 * wait lasts from the sample with the index until the first sample in which the node's latest index has caught up
 * with it, and with those of all earlier samples.
 *
 * For example, a node never catches up, the limit is 3 s, and a fault begins a new stretch every 2 s. No stretch
 * proves a violation, but the sum keeps the check from being valid. */
static void add_sums(const struct timeline *t, const struct index_sample *all, size_t count, uint8_t node,
                     struct longest_wait *longest) {
    uint64_t *owed_ns = xcalloc(count, sizeof *owed_ns); /* from the start until each sample */
    struct obligation obligation = {t->periods};
    size_t oldest = 0; /* the first sample whose goal the node has not reached */
    for (size_t i = 0; i < count; i++) {
        const struct index_sample *s = &all[i];
        uint64_t since_ns = owed_since_ns(t->facts, node, s, &obligation);
        assert(oldest <= i);
        if (i) owed_ns[i] = owed_ns[i - 1] + (since_ns <= s[-1].time_ns ? s->time_ns - s[-1].time_ns : 0);
        longest_wait_add(longest, (struct owed_wait){
                                      {0, owed_ns[i] - owed_ns[oldest]}, all[oldest].time_ns, s->time_ns, 1u << node});

        uint64_t highest = 0;
        EACH_PLACE(other, other_replicas(t->facts, node)) highest = MAX(highest, s->index[other]);
        while (oldest <= i && MIN(goal_of(t->facts, &all[oldest], node), highest) <= s->index[node]) oldest++;
    }
    free(owed_ns);
}

/* A node that reports no index may be behind, even if the others are silent, too. So a series of samples without the
 * node's index also counts towards the upper bound, up to the next sample, provided that another replica ever
 * reports an index. */
static void add_silences(const struct timeline *t, const struct index_sample *all, size_t count, uint8_t node,
                         struct longest_wait *longest) {
    struct obligation obligation = {t->periods};
    const struct index_sample *first = all; /* of the present silence */
    for (const struct index_sample *s = all; s < all + count; s++) {
        uint64_t since_ns = owed_since_ns(t->facts, node, s, &obligation);
        while (first < s && first->time_ns < since_ns) first++;
        longest_wait_add(longest,
                         (struct owed_wait){{0, s->time_ns - first->time_ns}, first->time_ns, s->time_ns, 1u << node});
        if (has_node(s->reporting, node)) first = s + 1;
    }
}

/* The wait counts only within one stretch, but the node may have been behind for much longer. Goes back to the last
 * sample in which no other replica was beyond what the node has reached since. That may be more than its final index,
 * because a node that restarts falls back to its snapshot. */
static struct diagnosis time_behind(const struct facts *f, const struct index_sample *all, size_t count,
                                    const struct catching_up *c) {
    const struct owed_wait *w = &c->longest.certain;
    uint8_t node = (uint8_t)__builtin_ctz(w->nodes);
    struct diagnosis d = {TROUBLE_OUTAGE, w->from_ns, w->to_ns, w->from_ns};
    BISECT(size_t, at, 0, count, all[at].time_ns < w->from_ns);
    for (uint64_t reached = c->index; at-- > 0;) {
        uint64_t highest = 0;
        EACH_PLACE(other, other_replicas(f, node)) highest = MAX(highest, all[at].index[other]);
        d.noticed_ns = all[MIN(at + 2, count - 1)].time_ns; /* a sound follower may be behind in the next sample */
        d.from_ns = all[at].time_ns;
        reached = MAX(reached, all[at].index[node]);
        if (highest <= reached) break;
    }
    return d;
}

/* A node must make progress while it is running, is healthy, and has no faulty link to a node that can lead. A member
 * without a vote must do so, too, while it has no fault and a healthy majority exists. The check measures how long the
 * node takes to reach an index that a sample shows for another healthy node. It counts only time within one stretch,
 * for as long as these conditions hold without a break. The check is exercised if at least one node advanced to such
 * an index, and every node that may have been behind did so. */
void judge_catches_up(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    size_t count;
    struct index_sample *all = index_samples(t, k, &count, out);
    if (!all) return;
    struct catching_up c = {};
    uint32_t reporting = 0;
    for (size_t i = 0; i < count; i++) reporting |= all[i].reporting;
    for (uint8_t node = 0; node < t->facts->nodes; node++) {
        if (!(other_replicas(t->facts, node) & reporting)) continue;
        follow_node(t, all, count, node, &c);
        add_sums(t, all, count, node, &c.longest);
        add_silences(t, all, count, node, &c.longest);
    }

    const struct owed_wait *w = decide_wait(&c.longest, k->limit_ns, JUDGED(c.advances, "samples"), out);
    if (out->verdict == VERDICT_INVALID) out->diagnosis = time_behind(t->facts, all, count, &c);
    free(all);

    double limit = ns_to_seconds(k->limit_ns);
    if (out->verdict == VERDICT_INVALID)
        service_describe(out,
                         "%s had no fault, but was still at index %lu at %.1f s, which is %.1f s after another node "
                         "had applied %lu; the limit is %.14g s",
                         node_names_of(w->nodes).text, c.index, ns_to_seconds(w->to_ns), ns_to_seconds(w->ns.least),
                         c.goal, limit);
    else if (out->verdict == VERDICT_UNKNOWN)
        service_describe(out, "%s had no fault, and was behind from %.1f s on for %s; the limit is %.14g s",
                         node_names_of(w->nodes).text, ns_to_seconds(w->from_ns), show_longest_wait(&c.longest).text,
                         limit);
    else
        service_describe(out, "no node without a fault stayed behind for more than %.1f s; the limit is %.14g s",
                         ns_to_seconds(w->ns.greatest), limit);
    explain_range(t->facts, w->from_ns, w->to_ns,
                  period_at(t, w->to_ns)->stretch_ns > w->from_ns
                      ? SUM_OF_PARTS
                      : "no answer to `status` shows its index for the rest of that time",
                  out);

    if (c.behind & ~c.advanced)
        service_not_exercised(out,
                              "%s stayed behind the others, but never had %.14g s to catch up; let the run last "
                              "longer, and its faults begin less often",
                              node_names_of(c.behind & ~c.advanced).text, limit);
    if (!c.advanced) service_not_exercised(out, "no two nodes were free of faults for long enough to catch up");
    report_nodes_at_zero(t->facts, out);
}
