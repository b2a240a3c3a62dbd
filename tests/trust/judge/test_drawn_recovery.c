/* The checks recovers and members agree with their definitions on generated facts. */
/* Tier: ci */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <sys/param.h>

#include <cmocka.h>

#include "harness/run/judge/judge.h"
#include "harness/run/judge/recovery.h"
#include "tests/trust/judge/judgement.h"

/* The reference comes first, because a run, and so the generator, goes on only after a wait that has succeeded. */

#define NO_WAIT ((struct range){0, 0})

static struct range elapsed(const struct facts *f, uint64_t from_ns, uint64_t to_ns) {
    struct range r = NO_WAIT;
    for (uint64_t now_ns = from_ns; now_ns < to_ns; now_ns += LATE_WINDOW_NS) {
        bool is_late = false;
        for (size_t i = 0; i < f->late.count; i++) is_late |= f->late.start_ns[i] == now_ns;
        r.least += is_late ? 0 : LATE_WINDOW_NS;
        r.greatest += LATE_WINDOW_NS;
    }
    return r;
}

static struct range wait_length(const struct facts *f, struct wait w, bool gave_up) {
    return (struct range){w.missing_ns ? elapsed(f, w.from_ns, w.missing_ns).least + 1 : 0,
                          gave_up ? UNBOUNDED : w.until_ns - w.from_ns};
}

static struct judgement judgement_of_time(struct range ns, uint64_t limit_ns) {
    return judgement_of_range((double)ns.least / 1e6, ns.greatest == UNBOUNDED ? HUGE_VAL : (double)ns.greatest / 1e6,
                              (double)limit_ns / 1e6, true);
}

static uint32_t leaders_among(const struct health_facts *h, uint32_t nodes) {
    uint32_t leaders = 0;
    EACH_PLACE(n, nodes & h->members)
        if (h->nodes[n].role == ROLE_LEADER) leaders |= 1u << n;
    return leaders;
}

static bool follows_a_leader(const struct health_facts *h, uint32_t among, uint32_t node) {
    for (int steps = h->nodes[node].third_party ? NODES_MAX : 1; steps >= 0 && in_mask(among, node); steps--) {
        if (h->nodes[node].role == ROLE_LEADER) return true;
        node = h->nodes[node].leader;
    }
    return false;
}

static uint32_t under_byzantine_leaders(const struct health_facts *h) {
    uint32_t nodes = 0;
    EACH_PLACE(faulty, h->byzantine)
        EACH_PLACE(n, h->members)
            if ((in_mask(h->byzantine_leaders & h->nodes[n].group, faulty) || h->nodes[n].leader == faulty) &&
                !leaders_among(h, h->nodes[n].group))
                nodes |= h->nodes[n].group;
    return nodes;
}

static uint32_t electing_nodes(const struct health_facts *h) {
    uint32_t nodes = 0;
    EACH_PLACE(n, h->members)
        if (h->nodes[n].leaders != LEADERS_NONE && h->nodes[n].leaders != LEADERS_ANY) nodes |= 1u << n;
    return nodes & ~under_byzantine_leaders(h);
}

static bool has_declared_leaders(const struct health_facts *h) {
    EACH_PLACE(n, electing_nodes(h))
        if (h->nodes[n].led_with && !leaders_among(h, h->nodes[n].led_with)) return false;
    return true;
}

static bool roles_agree(const struct recovery_facts *v, const struct health_facts *h) {
    uint32_t judged = electing_nodes(h);
    if (v->several_leaders && judged && !leaders_among(h, h->members)) return false;
    EACH_PLACE(n, judged) {
        const struct node_view *node = &h->nodes[n];
        uint32_t leaders = mask_count(leaders_among(h, node->group & judged));
        if ((node->role == ROLE_CANDIDATE || node->service_was_led) && !leaders_among(h, judged)) return false;
        if (leaders > 1 || (!leaders && !node->third_party && node->role != ROLE_PEER)) return false;
        EACH_PLACE(other, node->group & judged)
            if (!v->several_leaders && node->leader != NODE_NONE && !follows_a_leader(h, judged, other)) return false;
    }
    return true;
}

static uint64_t highest_applied(const struct health_facts *h, uint32_t nodes) {
    uint64_t highest = 0;
    EACH_PLACE(n, nodes & h->members)
        if (h->nodes[n].has_index) highest = MAX(highest, h->nodes[n].applied_index);
    return highest;
}

static bool is_behind(const struct recovery_facts *v, const struct health_facts *h, uint32_t n) {
    const struct node_view *node = &h->nodes[n];
    if (!node->has_index || !v->compares_states) return false;
    if (node->third_party)
        return h == &v->replicas &&
               node->applied_index < MIN(highest_applied(&v->health, node->group), highest_applied(h, node->group));

    uint32_t leaders = leaders_among(h, h->members);
    EACH_PLACE(other, leaders ? leaders : h->members)
        if (node->applied_index != h->nodes[other].last_index || node->last_index != h->nodes[other].last_index)
            return true;
    return false;
}

struct survey { /* masks of nodes */
    uint32_t absent, behind, gaining, dead;
    bool in_order, lacks_leader, differ, lacks_index, is_healthy;
};

static struct survey survey_of(const struct facts *f, const struct health_facts *h) {
    const struct recovery_facts *v = &f->recovery;
    struct survey s = {.in_order = roles_agree(v, h) && has_declared_leaders(h)};
    s.lacks_leader = !s.in_order && (roles_agree(v, h) || !leaders_among(h, electing_nodes(h)));
    EACH_PLACE(n, h->members) {
        const struct node_view *node = &h->nodes[n];
        if (!node->up || node->paused || node->silent) s.absent |= 1u << n;
        s.lacks_index |= h == &v->replicas && v->compares_states && node->had_index && !node->has_index &&
                         node->role != ROLE_LEADER && highest_applied(h, node->group);
        if (is_behind(v, h, n)) s.behind |= 1u << n;
        if (node->gained_ns && node->gained_ns + v->limit_ns / 4 >= h->wait.until_ns) s.gaining |= 1u << n;
        if (node->exited && (node->exits >= 2 || node->exited_ns + 2 * NS_PER_S <= h->wait.until_ns)) s.dead |= 1u << n;
        EACH_PLACE(other, h->members)
            s.differ |= v->compares_states && !node->third_party && !is_behind(v, h, n) && !is_behind(v, h, other) &&
                        node->state_hash != h->nodes[other].state_hash;
    }
    s.is_healthy = !s.absent && !s.behind && s.in_order && !s.differ && !s.lacks_index;
    return s;
}

static bool may_not_be_stuck(const struct health_facts *h, struct survey s) {
    uint32_t failing = s.absent | s.behind, gaining = s.behind & s.gaining & ~s.absent;
    if (s.differ) return false;
    if (!s.in_order) return !s.absent && gaining && s.lacks_leader;
    EACH_PLACE(n, leaders_among(h, s.behind))
        if (!h->nodes[n].third_party && !s.absent && gaining) return true;
    return (failing || s.lacks_index) && !(failing & ~gaining);
}

static bool may_lead_shards(const struct facts *f, const struct health_facts *h) {
    if (f->history->faults_count || f->application.count) return false;
    EACH_PLACE(n, h->members) {
        const struct node_view *node = &h->nodes[n];
        if (node->third_party && node->leaders == LEADERS_UNSTATED && mask_count(leaders_among(h, node->group)) > 1)
            return true;
    }
    return false;
}

static struct range wait_for_nodes(const struct facts *f, const struct health_facts *h) {
    if (!h->wait.began) return NO_WAIT;
    struct survey s = survey_of(f, h);
    uint32_t leaders = leaders_among(h, h->members);
    if (h != &f->recovery.replicas && mask_count(leaders) == 1) {
        struct health_facts joined = *h;
        EACH_PLACE(n, s.behind & s.gaining)
            if (h->nodes[n].leader == NODE_NONE) joined.nodes[n].leader = (uint8_t)__builtin_ctz(leaders);
        s = survey_of(f, &joined);
    }
    struct range length = wait_length(f, h->wait, !s.is_healthy);
    if (may_not_be_stuck(h, s) || (!s.absent && may_lead_shards(f, h))) length.least = 0;
    EACH_PLACE(n, h->members)
        if (h == &f->recovery.replicas && s.is_healthy && h->nodes[n].gained_ns) length.least = 0;
    return length;
}

static struct range time_down(const struct facts *f, const struct health_facts *h) {
    if (!h->wait.began || !survey_of(f, h).dead) return NO_WAIT;
    return (struct range){h->wait.until_ns - f->recovery.healed_ns + 1, UNBOUNDED};
}

static struct range time_in_crash_loop(const struct facts *f) {
    struct range longest = NO_WAIT;
    int exits[NODES_MAX][2] = {};
    EACH_FACT(x, f->exits.exits) {
        const struct service *s = service_of_node(&f->application, x->node);
        bool is_allowed = (s ? (s->may_exit || s->restarts) && x->status == 0 : f->exits.may_exit) ||
                          x->phase.stopping || x->phase.leaving || x->place.is_expected;
        if (is_allowed || x->of_child || x->phase.joining || x->time_ns <= f->recovery.healed_ns) continue;
        if (++exits[x->node][x->program] >= 2)
            longest = range_max(longest, elapsed(f, f->recovery.healed_ns, x->time_ns));
    }
    return longest;
}

/* The generated requests follow each other, and the last calls come last. test_service_level.c has the other cases. */
static const struct request *request_at(const struct service_facts *s, size_t i) {
    if (i < s->requests_count) return &s->requests[i];
    return i - s->requests_count < s->last_calls_count ? &s->last_calls[i - s->requests_count] : nullptr;
}

static uint64_t proven_without_service_ns(const struct facts *f) {
    const struct service_facts *s = &f->service;
    const struct request *q, *first = nullptr, *last = nullptr;
    uint64_t healed_ns = f->recovery.healed_ns, from_ns = 0, pause_ns = 0;
    size_t i, failures = 0;
    for (i = 0; (q = request_at(s, i)); i++) {
        if (i == 0 || request_at(s, i - 1)->served) from_ns = MAX(healed_ns, q->sent_ns);
        if (q->served && q->ended_ns > healed_ns) break;
        if (q->sent_ns < healed_ns) continue;
        if (last) pause_ns = MAX(pause_ns, elapsed(f, last->ended_ns, q->sent_ns).least);
        if (!failures++) first = q;
        last = q;
    }
    if (!q || q->sent_ns < healed_ns) return 0;

    if (i >= s->requests_count && 8 * elapsed(f, q->sent_ns, q->ended_ns).least >= f->recovery.limit_ns)
        return elapsed(f, from_ns, q->ended_ns).least;
    uint64_t waiting_ns = elapsed(f, q->sent_ns, q->ended_ns).least;
    if (failures < 3) return waiting_ns;
    if (i > s->requests_count) return waiting_ns + elapsed(f, from_ns, last->sent_ns).least;
    return waiting_ns + elapsed(f, first->sent_ns, last->sent_ns).least - pause_ns;
}

static struct range time_without_service(const struct facts *f) {
    uint64_t proven_ns = f->setup.target.bundled ? 0 : proven_without_service_ns(f);
    return (struct range){proven_ns, proven_ns};
}

static bool is_served_early(const struct facts *f, const struct request_wait *q) {
    return q->served && !q->refused && q->tries <= MAX(5, f->nodes);
}

static struct range early_tries(const struct facts *f, const struct request_wait *q) {
    return is_served_early(f, q) ? (struct range){0, q->failed_ns - q->from_ns} : NO_WAIT;
}

static bool is_refused_for_key(const struct probe_context *c) {
    return c->adds_to_key && c->was_refused && c->refused_by_all && c->kind_works && c->key_failures <= 2;
}

static bool is_refused_by_witness(const struct request_wait *q) {
    if (q->may_fail) return q->node != NODE_NONE && !q->last_served_ns;
    return !q->context.has_declared_duty && q->context.has_unused_nodes && q->context.was_refused;
}

static bool may_rightly_fail(const struct request_wait *q) {
    const struct probe_context *c = &q->context;
    return c->is_custom || c->lacks_key || is_refused_for_key(c) || is_refused_by_witness(q) || c->is_failed_write ||
           q->may_fail;
}

static struct range wait_for_request(const struct facts *f, const struct request_wait *q) {
    const struct history *h = f->history;
    if (!q->tries || is_served_early(f, q)) return NO_WAIT;
    if (!q->served && may_rightly_fail(q)) {
        bool is_left_out = !h->faults_count || q->last_served_ns > h->faults[h->faults_count - 1].start_ns;
        if (is_refused_for_key(&q->context)) is_left_out = !q->context.no_key_works;
        return is_left_out && !is_refused_by_witness(q) ? NO_WAIT : (struct range){0, UNBOUNDED};
    }
    struct range length = elapsed(f, q->from_ns, q->failed_ns);
    return q->served ? length : (struct range){length.least + 1, UNBOUNDED};
}

static bool digests_differ(const struct facts *f, bool *incomparable) {
    const struct digest_view *digests = f->recovery.digests;
    bool differ = false;
    for (uint32_t a = 0; a < f->nodes; a++) {
        *incomparable |= digests[a].missing;
        EACH_PLACE(b, digests[a].group) {
            if (!digests[a].known || !digests[b].known) continue;
            if (strcmp(digests[a].version, digests[b].version) != 0)
                *incomparable = true;
            else
                differ |= digests[a].hash != digests[b].hash;
        }
    }
    return differ;
}

static struct range wait_for_digests(const struct facts *f) {
    bool incomparable = false, differ = digests_differ(f, &incomparable);
    return incomparable && !differ ? (struct range){0, UNBOUNDED} : wait_length(f, f->recovery.digest_wait, differ);
}

static struct range plus(struct range a, struct range b) {
    return (struct range){a.least + b.least,
                          MAX(a.greatest, b.greatest) == UNBOUNDED ? UNBOUNDED : a.greatest + b.greatest};
}

static struct judgement recovers(const struct facts *f) {
    const struct recovery_facts *v = &f->recovery;
    struct range sum = plus(wait_for_nodes(f, &v->health), wait_for_nodes(f, &v->replicas));
    sum = plus(sum, plus(wait_for_request(f, &v->final_reads.wait), wait_for_digests(f)));
    EACH_FACT(probe, v->probes) sum = plus(sum, wait_for_request(f, probe));
    EACH_FACT(wait, v->other_waits) sum = plus(sum, wait_length(f, *wait, false));

    sum = range_max(sum, range_max(time_down(f, &v->health), time_down(f, &v->replicas)));
    sum = range_max(sum, time_in_crash_loop(f));
    sum = range_max(sum, time_without_service(f));
    sum = range_max(sum, early_tries(f, &v->final_reads.wait));
    EACH_FACT(probe, v->probes) sum = range_max(sum, early_tries(f, probe));
    if (v->stopped || v->doubtful_jobs || v->final_reads.stalled_ns) sum.greatest = UNBOUNDED;

    bool lacks_probes = f->service.requests_count && !f->tests.is_workload && !v->kinds_served, was_served = false;
    if (lacks_probes && !v->probes_count) sum.greatest = UNBOUNDED;
    uint64_t from_ns = f->history->faults_count ? f->history->faults[f->history->faults_count - 1].start_ns : 0;
    EACH_FACT(q, f->service.requests) was_served |= q->served && q->sent_ns >= from_ns;
    struct judgement j = judgement_of_time(sum, v->limit_ns);
    if (j.outcome == IS_VALID && lacks_probes && !was_served) j.outcome = IS_NOT_EXERCISED;
    return j;
}

static struct facts as_own_cluster(const struct facts *f, const struct service *s) {
    struct facts own = *f;
    own.recovery.health.members = s->nodes;
    own.recovery.several_leaders = f->recovery.health.nodes[__builtin_ctz(s->nodes)].several_leaders;
    return own;
}

static const struct service *first_unhealthy_service(const struct facts *f) {
    EACH_SERVICE(s, &f->application) {
        struct facts own = as_own_cluster(f, s);
        if (!survey_of(&own, &own.recovery.health).is_healthy) return s;
    }
    return nullptr;
}

static struct judgement services_recover(const struct facts *f) {
    const struct service *s = first_unhealthy_service(f);
    struct facts own = as_own_cluster(f, s ? s : f->application.list);
    return recovers(&own);
}

static struct judgement members(const struct facts *f) {
    const struct member_facts *m = &f->recovery.members;
    if (m->has_conflict) return JUDGED_AS(IS_INVALID);
    if (!m->changes) return JUDGED_AS(IS_VALID);

    uint64_t limit_ns = MAX(20 * NS_PER_S, f->recovery.limit_ns);
    struct range longest = NO_WAIT;
    if (m->differing || m->unlisted || m->joint || m->open) {
        bool is_stuck = m->differing || (!m->unlisted && (m->joint || m->asking));
        longest = (struct range){is_stuck ? elapsed(f, m->from_ns, m->until_ns).least + 1 : 0, UNBOUNDED};
    }

    struct range ignored = elapsed(f, m->ignored_from_ns, m->ignored_until_ns);
    if (m->ignored) longest = range_max(longest, (struct range){ignored.least + NS_PER_S, ignored.greatest + NS_PER_S});
    return judgement_of_time(longest, limit_ns);
}

struct system { /* of the generated system */
    bool third_party, has_leader, has_indices;
    uint32_t members, shard, byzantine;
    uint8_t leaders[2]; /* enum leader_count, of the other nodes and of the shard */
    bool was_led[2];
};

static uint32_t group_of(const struct system *s, uint32_t node) {
    return (s->members | s->byzantine) & (in_mask(s->shard, node) ? s->shard : ~s->shard);
}

static struct wait draw_wait(const struct drawn_facts *d, uint64_t *now_ns, bool gives_up) {
    struct wait w = {.began = true, .from_ns = *now_ns};
    int limit_s = (int)(d->facts->recovery.limit_ns / NS_PER_S);
    if (gives_up) {
        w.missing_ns = *now_ns += d->facts->recovery.limit_ns + drawn_ns(d, 1);
    } else if (one_in(d->r, 2)) {
        w.missing_ns = *now_ns + drawn_ns(d, limit_s - 1);
        *now_ns = w.missing_ns + NS_PER_S / 2 + drawn_ns(d, 1);
    }
    w.until_ns = *now_ns;
    return w;
}

static void draw_defect(const struct drawn_facts *d, const struct system *s, struct node_view *node, uint8_t number,
                        uint64_t now_ns) {
    enum { NOT_READY, EXITED, PAUSED, SILENT, LEADS, FOLLOWS_OTHER, OTHER_STATE, NO_INDEX, BEHIND };
    int defect = draw_between(d->r, NOT_READY, BEHIND + 3), limit_s = (int)(d->facts->recovery.limit_ns / NS_PER_S);
    if (!node->up || node->silent) return;

    if (defect == NOT_READY || defect == EXITED || (defect == SILENT && s->third_party))
        *node = (struct node_view){.up = defect == SILENT,
                                   .silent = defect == SILENT,
                                   .third_party = s->third_party,
                                   .leader = NODE_NONE,
                                   .group = node->group,
                                   .leaders = node->leaders,
                                   .led_with = node->led_with};
    if (defect == EXITED) {
        node->exited = true;
        node->exited_ns = now_ns + drawn_ns(d, limit_s);
        node->exits = (uint32_t)draw_between(d->r, 1, 2);
    }
    if (defect == PAUSED) node->paused = true;
    if (defect == LEADS && s->has_leader) node->role = ROLE_LEADER, node->leader = number;
    if (defect == FOLLOWS_OTHER && s->has_leader)
        node->role = ROLE_FOLLOWER, node->leader = one_in(d->r, 3) ? NODE_NONE : drawn_node(d);
    if (defect == OTHER_STATE) node->state_hash++;
    if (defect == NO_INDEX && s->third_party) node->has_index = false;
    if (defect >= BEHIND && node->has_index) {
        node->applied_index -= prng_between(d->r, 1, 2);
        node->state_hash += node->applied_index;
        node->gained_ns = one_in(d->r, 3) ? 0 : now_ns + d->facts->recovery.limit_ns - drawn_ns(d, 1);
    }
}

static bool draw_health(const struct drawn_facts *d, const struct system *s, struct health_facts *h, uint64_t *now_ns) {
    uint8_t leaders[2] = {NODE_NONE, NODE_NONE};
    uint64_t index = prng_between(d->r, 10, 12);
    h->members = s->members;
    h->byzantine = s->byzantine;
    h->byzantine_leaders = s->byzantine && one_in(d->r, 2) ? s->byzantine : 0;
    if (s->byzantine && s->has_leader && one_in(d->r, 2))
        for (const uint8_t *n = d->number; leaders[0] == NODE_NONE; n++)
            if (in_mask(s->byzantine, *n)) leaders[0] = *n;
    for (const uint8_t *n = d->number; n < d->number + d->facts->nodes; n++) {
        if (!in_mask(s->members, *n)) continue;
        size_t group = in_mask(s->shard, *n);
        if (s->has_leader && leaders[group] == NODE_NONE) leaders[group] = *n;
        bool needs_leader = s->leaders[group] == LEADERS_ONE && s->was_led[group];
        h->nodes[*n] = (struct node_view){.up = true,
                                          .third_party = s->third_party,
                                          .leader = leaders[group],
                                          .group = group_of(s, *n),
                                          .leaders = s->leaders[group],
                                          .led_with = needs_leader ? group_of(s, *n) : 0,
                                          .role = leaders[group] == *n              ? ROLE_LEADER
                                                  : s->has_leader || s->third_party ? ROLE_FOLLOWER
                                                                                    : ROLE_PEER,
                                          .has_index = s->has_indices,
                                          .had_index = s->has_indices,
                                          .applied_index = index + 10 * group,
                                          .last_index = index};
    }
    for (int left = draw_between(d->r, h == &d->facts->recovery.health ? -2 : 0, 3); left > 0; left--) {
        uint8_t n = drawn_node(d);
        draw_defect(d, s, &h->nodes[n], n, *now_ns);
    }

    bool is_healthy = survey_of(d->facts, h).is_healthy;
    h->wait = draw_wait(d, now_ns, !is_healthy);
    return is_healthy;
}

static bool draw_request(const struct drawn_facts *d, struct request_wait *q, uint64_t *now_ns) {
    *q = (struct request_wait){
        .served = !one_in(d->r, 8), .node = NODE_NONE, .name = "read", .key = "x", .error = "refused"};
    q->tries = (uint32_t)draw_between(d->r, q->served ? 2 : 5, 7);
    struct wait w = draw_wait(d, now_ns, !q->served);
    q->from_ns = w.from_ns;
    q->failed_ns = w.until_ns;
    return q->served;
}

static void draw_context(const struct drawn_facts *d, struct probe_context *c) {
    c->is_custom = one_in(d->r, 10);
    c->is_failed_write = one_in(d->r, 10);
    c->lacks_key = one_in(d->r, 10);
    c->was_refused = !one_in(d->r, 4);
    c->has_unused_nodes = one_in(d->r, 3);
    c->has_declared_duty = one_in(d->r, 2);
    c->adds_to_key = !one_in(d->r, 3);
    c->kind_works = !one_in(d->r, 4);
    c->key_failures = (uint32_t)draw_between(d->r, 0, 3);
    c->refused_by_all = !one_in(d->r, 4);
    c->no_key_works = one_in(d->r, 3);
}

static bool draw_requests(const struct drawn_facts *d, struct recovery_facts *v, uint64_t *now_ns) {
    if (one_in(d->r, 30)) {
        v->final_reads.stalled_ns = 120 * NS_PER_S;
        return false;
    }
    v->final_reads.failed = !draw_request(d, &v->final_reads.wait, now_ns);
    if (v->final_reads.failed) return false;

    for (int left = draw_between(d->r, 0, 2); left > 0; left--) {
        struct request_wait *q = &v->probes[v->probes_count++];
        bool served = draw_request(d, q, now_ns);
        q->refused = one_in(d->r, 4);
        q->may_fail = one_in(d->r, 8);
        if (!q->may_fail) draw_context(d, &q->context);
        q->last_served_ns = drawn_ns(d, 10);
        if (!served && !may_rightly_fail(q)) return false;
    }
    return true;
}

static void draw_digests(const struct drawn_facts *d, const struct system *s, uint64_t *now_ns) {
    struct recovery_facts *v = &d->facts->recovery;
    uint32_t missing = drawn_nodes(d, 10), without_data = drawn_nodes(d, 10), upgraded = drawn_nodes(d, 10),
             wrong = drawn_nodes(d, 6);
    EACH_PLACE(n, s->members & ~without_data)
        v->digests[n] = (struct digest_view){.known = !in_mask(missing, n),
                                             .missing = in_mask(missing, n),
                                             .group = group_of(s, n),
                                             .hash = in_mask(wrong, n) ? 0 : group_of(s, n),
                                             .version = in_mask(upgraded, n) ? "2" : "1",
                                             .text = "digest"};

    bool incomparable = false, differ = digests_differ(d->facts, &incomparable);
    v->digest_wait = draw_wait(d, now_ns, differ || incomparable);
    if (incomparable && !differ) v->digest_wait.missing_ns = 0;
}

static void draw_members(const struct drawn_facts *d, const struct system *s, struct member_facts *m) {
    *m = (struct member_facts){.changes = 1,
                               .voters = s->members,
                               .conflict_text = "conflict",
                               .ignored_text = "add n1",
                               .state_text = "state"};
    m->has_conflict = !s->third_party && one_in(d->r, 10);
    m->ignored = one_in(d->r, 4);
    if (m->ignored) {
        m->ignored_from_ns = drawn_ns(d, 5);
        m->ignored_until_ns = m->ignored_from_ns + 17 * NS_PER_S + drawn_ns(d, 8);
    }

    m->differing = drawn_nodes(d, 15) & s->members;
    m->unlisted = drawn_nodes(d, 15) & s->members & ~m->differing;
    m->joint = one_in(d->r, 8);
    m->open = one_in(d->r, 5);
    m->asking = m->open && one_in(d->r, 2);
    bool gives_up = m->differing || m->unlisted || m->joint || m->open;
    m->from_ns = d->facts->end_ns;
    m->until_ns =
        m->from_ns + (gives_up ? MAX(20 * NS_PER_S, d->facts->recovery.limit_ns) + drawn_ns(d, 1) : drawn_ns(d, 19));
}

static void draw_disk_fault(const struct drawn_facts *d, struct exit_facts *e) {
    uint64_t start_ns = drawn_ns(d, 10), end_ns = start_ns + drawn_ns(d, 10);
    history_fault_end(d->history, history_fault_start(d->history, start_ns, "disk error", "", "#000000"), end_ns, 1, 1);
    uint8_t kind = one_in(d->r, 4) ? DELIVERY_READ_ERROR : DELIVERY_WRITE_ERROR;
    EACH_PLACE(n, drawn_nodes(d, 3))
        e->deliveries[e->deliveries_count++] =
            (struct delivery){.first_ns = start_ns, .last_ns = end_ns, .node = (uint8_t)n, .kind = kind};
}

static void draw_exits(const struct drawn_facts *d, const struct system *s, struct exit_facts *e) {
    uint64_t now_ns = d->facts->recovery.healed_ns - drawn_ns(d, 2);
    e->may_exit = one_in(d->r, 8);
    for (int left = draw_between(d->r, 2, 6); left > 0; left--) {
        struct node_exit x = {
            .time_ns = now_ns += drawn_ns(d, 3), .status = 1, .text = history_intern(d->history, "exit")};
        x.node = drawn_node(d);
        x.program = one_in(d->r, 5);
        x.phase.starting = one_in(d->r, 4);
        x.phase.stopping = one_in(d->r, 10);
        x.phase.leaving = one_in(d->r, 10);
        x.phase.joining = one_in(d->r, 10);
        x.of_child = one_in(d->r, 20);
        x.place.is_expected = one_in(d->r, 20);
        if (in_mask(s->members, x.node)) e->exits[e->exits_count++] = x;
    }
}

static void add_request(const struct drawn_facts *d, uint64_t sent_ns, uint64_t ended_ns, bool served,
                        bool is_last_call) {
    struct service_facts *s = &d->facts->service;
    uint8_t node = drawn_node(d);
    uint32_t op = history_invoke(d->history, sent_ns, sent_ns, 0, node, OP_READ, NO_STRING, VALUE_OF_NIL);
    history_complete(d->history, op, ended_ns, served ? OP_OK : OP_FAIL, VALUE_OF_NIL, NO_STRING);
    struct request *q = is_last_call ? &s->last_calls[s->last_calls_count++] : &s->requests[s->requests_count++];
    *q = (struct request){sent_ns, ended_ns, op, REQUEST_READ, node, node, served, served, (uint8_t)d->facts->nodes};
}

static void draw_outage(const struct drawn_facts *d, const struct recovery_facts *v) {
    DRAWN_ARRAY(d, d->facts->service.requests);
    DRAWN_ARRAY(d, d->facts->service.last_calls);
    add_request(d, 0, NS_PER_S, true, false);

    uint64_t now_ns = v->healed_ns - drawn_ns(d, 5);
    int last_calls = draw_between(d->r, -2, 3);
    for (int left = draw_between(d->r, 1, 8); left > 0; left--) {
        uint64_t sent_ns = now_ns + drawn_ns(d, (int)(v->limit_ns / NS_PER_S) / 2);
        now_ns = sent_ns + NS_PER_S / 2 + drawn_ns(d, 3);
        add_request(d, sent_ns, now_ns, one_in(d->r, 8) != (left == 1), left <= last_calls);
    }
}

/* Declares the number of leaders of each group. */
static void draw_declaration(const struct drawn_facts *d, struct system *s) {
    for (int group = 0; group < 2; group++) {
        s->leaders[group] = (uint8_t)draw_between(d->r, LEADERS_UNSTATED, LEADERS_ANY);
        s->was_led[group] = s->has_leader || one_in(d->r, 2);
    }
}

static void draw(const struct drawn_facts *d) {
    struct recovery_facts *v = &d->facts->recovery;
    struct system s = {.third_party = !one_in(d->r, 3)};
    s.has_leader = !one_in(d->r, 4);
    s.has_indices = !s.third_party || !one_in(d->r, 4);
    s.members = (first_nodes(d->facts->nodes) & ~drawn_nodes(d, 10)) | 1u << d->number[0];
    if (one_in(d->r, 3)) s.byzantine = first_nodes(d->facts->nodes) & ~s.members;
    s.shard = s.third_party && one_in(d->r, 3) ? drawn_nodes(d, 2) : 0;

    uint64_t now_ns = v->healed_ns = d->facts->end_ns;
    v->limit_ns = (one_in(d->r, 4) ? 22 : 4) * NS_PER_S;
    v->several_leaders = s.third_party && s.has_leader && one_in(d->r, 6);
    v->compares_states = !one_in(d->r, 6);
    DRAWN_ARRAY(d, v->probes);
    DRAWN_ARRAY(d, v->other_waits);
    DRAWN_ARRAY(d, d->facts->exits.deliveries);
    DRAWN_ARRAY(d, d->facts->exits.exits);
    if (one_in(d->r, 3)) draw_exits(d, &s, &d->facts->exits);
    if (!one_in(d->r, 4)) draw_disk_fault(d, &d->facts->exits);
    if (one_in(d->r, 2)) draw_members(d, &s, &v->members);
    if (one_in(d->r, 4)) draw_outage(d, v);
    if (s.third_party && !v->several_leaders && one_in(d->r, 2)) draw_declaration(d, &s);
    d->facts->setup.target.bundled = !s.third_party;

    if (!draw_health(d, &s, &v->health, &now_ns)) return;
    if (one_in(d->r, 4)) v->other_waits[v->other_waits_count++] = draw_wait(d, &now_ns, false);
    v->kinds_served = !one_in(d->r, 4);
    v->stopped = one_in(d->r, 20);
    if (v->stopped || !draw_requests(d, v, &now_ns) || !s.third_party) return;
    if (draw_health(d, &s, &v->replicas, &now_ns) && v->compares_states) draw_digests(d, &s, &now_ns);
}

/* The order of services matters, so these facts ignore d->number. Each service draws its nodes as a cluster does. */
static void draw_services(const struct drawn_facts *given) {
    struct drawn_facts d = *given;
    struct facts *f = d.facts;
    struct recovery_facts *v = &f->recovery;
    for (uint8_t n = 0; n < f->nodes; n++) d.number[n] = n;
    *v = (struct recovery_facts){.healed_ns = f->end_ns, .limit_ns = 4 * NS_PER_S, .compares_states = true};
    DRAWN_ARRAY(&d, f->exits.deliveries);
    DRAWN_ARRAY(&d, f->exits.exits);
    DRAWN_ARRAY(&d, v->probes);
    DRAWN_ARRAY(&d, v->other_waits);
    if (one_in(d.r, 2)) draw_disk_fault(&d, &f->exits);

    for (uint32_t first = 0, size; first < f->nodes; first += size) {
        size = (uint32_t)draw_between(d.r, 1, (int)(f->nodes - first));
        struct system s = {.third_party = true, .has_leader = !one_in(d.r, 3), .members = first_nodes(size) << first};
        struct health_facts own = {};
        draw_health(&d, &s, &own, &(uint64_t){v->healed_ns});
        bool names_nobody = one_in(d.r, 3), several_leaders = s.has_leader && one_in(d.r, 6);
        EACH_PLACE(n, s.members) {
            struct node_view *node = &v->health.nodes[n];
            *node = own.nodes[n];
            node->service = s.members;
            node->service_was_led = s.has_leader;
            node->several_leaders = several_leaders;
            if (names_nobody) node->leader = NODE_NONE;
        }
        f->application.list[f->application.count++] = (struct service){"service", s.members};
    }
    v->health.members = first_nodes(f->nodes);
    v->health.wait = draw_wait(&d, &(uint64_t){v->healed_ns}, first_unhealthy_service(f) != nullptr);
    if (first_unhealthy_service(f)) return;

    if (one_in(d.r, 2)) draw_exits(&d, &(struct system){.members = v->health.members}, &f->exits);
    for (size_t i = 0; i < f->exits.exits_count; i++) f->exits.exits[i].status = !one_in(d.r, 3);
    for (uint32_t i = 0; i < f->application.count; i++) f->application.list[i].may_exit = one_in(d.r, 2);
    v->doubtful_jobs = one_in(d.r, 10);
}

/* A violation in another service than the first unhealthy one counts as a wrong verdict. */
static struct check_result recovers_and_locates(const struct facts *f) {
    struct check_result result = recovers_check(f);
    const struct service *s = first_unhealthy_service(f);
    locate_violation(f, &result);
    if (result.verdict == VERDICT_INVALID && s && result.lies_in != s->nodes) result.verdict = VERDICT_VALID;
    return result;
}

static void the_first_unhealthy_service_decides(void **state) {
    (void)state;
    struct drawn_check check = {
        recovers_and_locates, services_recover, {.check = "recovers", .impossible = 1 << IS_NOT_EXERCISED}};
    assert_true(drawn_checks_pass(draw_services, &check, 1));
}

static struct drawn_check checks[] = {
    {recovers_check, recovers, {.check = "recovers", .impossible = 1 << IS_NOT_EXERCISED}},
    {members_check, members, {.check = "members", .impossible = 1 << IS_NOT_EXERCISED}},
};

static void the_judge_agrees_with_the_reference(void **state) {
    (void)state;
    assert_true(drawn_checks_pass(draw, checks, sizeof checks / sizeof *checks));
}

int main(int argc, char **argv) {
    drawn_options_parse(argc, argv, 100000);
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_judge_agrees_with_the_reference),
                                       cmocka_unit_test(the_first_unhealthy_service_decides)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
