/* The checks new_leader and stable_leader, from the roles that the nodes reported. */
#include "harness/run/judge/service/internal.h"

#define TRANSFER_WITHIN_NS (5 * NS_PER_S) /* a later election is not the one that harrow asked for */

/* Sets the result and returns false if the target does not have one leader, or does not report it. */
static bool has_one_leader(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    const struct service_facts *s = &t->facts->service;
    bool several_leaders =
        t->facts->application.count ? s->with_several_leaders & t->subject->nodes : s->several_leaders;
    if (t->subject->leaders) several_leaders = t->subject->leaders == LEADERS_ANY;
    uint32_t roles = 0;
    for (size_t i = 0; i < s->roles_count; i++)
        if (has_node(t->subject->nodes, s->roles[i].node)) roles |= 1u << s->roles[i].role;
    if (several_leaders && k->optional)
        service_skip(out, "the target has several leaders");
    else if (several_leaders)
        service_cannot_check(out, "not checked: the target has several leaders");
    else if (t->subject->leaders == LEADERS_NONE || (roles >> ROLE_PEER & 1 && !(roles >> ROLE_LEADER & 1)))
        service_skip(out, "this protocol has no leader");
    else if (!(roles & ~(1u << ROLE_DOWN)))
        service_cannot_check(
            out, "no node reported its role; the target file needs `status` or `leader`, and a node program the "
                 "setting leader_sends");
    else
        return true;
    return false;
}

/* A leader that was not seen for a while, as in a pause, only repeats its old claim. */
static bool begins_to_lead(const struct role_span *before, const struct role_span *r) {
    return r->role == ROLE_LEADER && !(before && before->role == ROLE_LEADER && before->term == r->term);
}

struct successions {
    uint64_t first_ns; /* when the first leader appeared, or UINT64_MAX */
    size_t count;      /* the later ones that appeared while a healthy majority existed */
};

static struct successions find_successions(const struct timeline *t) {
    const struct service_facts *s = &t->facts->service;
    const struct role_span *previous[NODES_MAX] = {};
    struct successions all = {UINT64_MAX};
    for (const struct role_span *r = s->roles; r < s->roles + s->roles_count && r->from_ns < t->facts->end_ns; r++) {
        const struct role_span *before = previous[r->node];
        previous[r->node] = r;
        if (!has_node(t->subject->nodes, r->node) || !begins_to_lead(before, r)) continue;
        const struct period *p = period_at(t, r->from_ns);
        all.first_ns = MIN(all.first_ns, r->from_ns);
        all.count += r->from_ns > all.first_ns && p->healthy && has_node(p->can_lead, r->node);
    }
    return all;
}

struct writes {
    struct times sent, served;
    uint64_t last_end_ns;
};

static struct writes find_writes(const struct service_facts *s, const struct subject *subject) {
    struct writes w = {};
    struct request_cursor cursor = {};
    for (const struct request *r; (r = next_sent_request(s, &cursor));) {
        if (r->class != REQUEST_WRITE || !is_for_subject(subject, r)) continue;
        times_add(&w.sent, r->sent_ns);
        if (r->served) times_add(&w.served, r->ended_ns);
        w.last_end_ns = MAX(w.last_end_ns, r->ended_ns);
    }
    return w;
}

struct write_outage {
    uint64_t from_ns, to_ns; /* both are UINT64_MAX if there is none */
    bool is_answered;
};

/* Returns the outage of writes that includes this time, or else the next one.
 *
 * Unlike a wait in waits.c, this outage begins only with the first try of a write. If no write is served again, it
 * lasts until all writes have ended. */
static struct write_outage write_outage_at(const struct writes *w, uint64_t time_ns) {
    uint64_t from_ns = times_next(&w->sent, times_last(&w->served, time_ns));
    uint64_t answer_ns = times_next(&w->served, time_ns + 1);
    if (answer_ns != UINT64_MAX) return (struct write_outage){MIN(from_ns, answer_ns), answer_ns, true};
    if (time_ns >= w->last_end_ns) return (struct write_outage){UINT64_MAX, UINT64_MAX};
    return (struct write_outage){from_ns, w->last_end_ns};
}

/* Walks through the times in which neither a role, nor a fault, nor the state of the writes changes.
 *
 * The upper bound counts from led_until_ns, when there last certainly was a leader. The lower bound counts from
 * maybe_led_until_ns, when there last may have been one. For example, the leader is killed at 5 s. The others are
 * seen as followers until 6.2 s, and one of them as the leader from 6.6 s on. The wait lasted 1.2 to 1.6 s.
 *
 * An unhealthy leader may claim its role without doing its work, for example while its disk hangs. So during an
 * outage of writes, harrow treats the role of such a leader as not seen. If the claim lasts until a write ends the
 * outage, there was a leader at the time of that write. Faults on the clients' links and wrong wall clocks do not
 * make a leader unhealthy here.
 *
 * `whole` gets the vacancy that the longest proven wait is a part of. */
static struct longest_wait longest_vacancy(const struct timeline *t, uint64_t first_ns, uint64_t limit_ns,
                                           struct diagnosis *whole) {
    const struct facts *f = t->facts;
    struct writes writes = find_writes(&f->service, t->subject);
    struct longest_wait longest = {};
    struct roles roles = {};
    uint64_t led_until_ns = first_ns, maybe_led_until_ns = 0;
    uint64_t owed_ns = 0;    /* for how long a leader has been owed since led_until_ns */
    uint64_t overdue_ns = 0; /* when the wait since then first passed the limit */
    for (uint64_t at_ns = first_ns, until_ns; at_ns < f->end_ns; at_ns = until_ns) {
        const struct period *p = period_at(t, at_ns);
        struct write_outage outage = write_outage_at(&writes, at_ns);
        bool in_outage = outage.from_ns <= at_ns;
        roles_advance(&roles, f, at_ns);
        until_ns = MIN(MIN(p->to_ns, roles.until_ns), in_outage ? outage.to_ns : outage.from_ns);
        assert(at_ns < until_ns);

        uint32_t leaders = roles.with[ROLE_LEADER] & p->can_lead;
        if (leaders & p->unhindered || (leaders && !in_outage)) led_until_ns = until_ns;
        if (leaders || p->can_lead & ~roles.seen) maybe_led_until_ns = until_ns;
        if (led_until_ns >= at_ns) owed_ns = overdue_ns = 0;
        if (p->healthy && led_until_ns < until_ns) {
            uint64_t from_ns = MAX(led_until_ns, p->stretch_ns);
            owed_ns += until_ns - at_ns;
            struct range ns = {time_between(&f->late, MAX(maybe_led_until_ns, from_ns), until_ns).least, owed_ns};
            if (ns.least > limit_ns && !overdue_ns) overdue_ns = until_ns - (ns.least - limit_ns);
            if (ns.least > MAX(limit_ns, longest.certain.ns.least))
                *whole = (struct diagnosis){TROUBLE_OUTAGE, led_until_ns, until_ns,
                                            MAX(led_until_ns, MIN(maybe_led_until_ns, from_ns)),
                                            overdue_ns < from_ns + limit_ns ? overdue_ns : 0};
            longest_wait_add(
                &longest, (struct owed_wait){ns, ns.least > limit_ns ? from_ns : led_until_ns, until_ns, p->healthy});
        }
        if (leaders && outage.is_answered && until_ns == outage.to_ns) led_until_ns = until_ns;
    }
    free(writes.sent.ns);
    free(writes.served.ns);
    return longest;
}

/* Once the first leader has appeared, one of the nodes that can lead must be the leader whenever a healthy majority
 * exists. Only such a leader ends the wait for one. The lower bound is the longest part of a wait within one stretch
 * of the main phase. The upper bound is all the time of a wait in which a healthy majority existed. A node whose
 * role harrow did not see may have been that leader. The check is exercised if a node that can lead became the
 * leader, or led a new term, while a healthy majority existed. */
void judge_new_leader(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    if (!has_one_leader(t, k, out)) return;
    struct successions all = find_successions(t);
    struct longest_wait longest = longest_vacancy(t, all.first_ns, k->limit_ns, &out->diagnosis);

    const struct owed_wait *w = decide_wait(&longest, k->limit_ns, JUDGED(all.count, "new leaders"), out);
    if (out->verdict == VERDICT_VALID)
        service_describe(out, "%s%zu new leader%s; the longest wait for one lasted %s; the limit is %.14g s",
                         t->facts->exits.has_target_file ? "at least " : "", all.count, plural(all.count),
                         show_longest_wait(&longest).text, ns_to_seconds(k->limit_ns));
    else
        service_describe(out, "from %.3f s on, a healthy majority had no leader for %s; the limit is %.14g s",
                         ns_to_seconds(w->from_ns), show_longest_wait(&longest).text, ns_to_seconds(k->limit_ns));
    explain_range(t->facts, w->from_ns, w->to_ns,
                  period_at(t, w->to_ns - 1)->stretch_ns > w->from_ns
                      ? SUM_OF_PARTS
                      : "for the rest of that time, harrow did not see a node's role, or a node with a fault claimed "
                        "to lead but served no write; `majority_serves` judges such an outage",
                  out);
    if (all.count == 0)
        service_not_exercised(
            out,
            "no leader was replaced while a majority was healthy; kill, pause or cut off the leader for "
            "longer than the limit of %.14g s",
            ns_to_seconds(k->limit_ns));
    report_wrong_clocks(t, out);
}

struct elections {
    struct range count;
    uint64_t seen;
    const struct role_span *excess; /* it shows the first election beyond the limit */
    uint64_t leaders;               /* how often a member began to lead */
    uint64_t term;                  /* the highest of the main phase */
};

/* The first election after harrow has asked for a leadership transfer does not count, if it comes within 5 s.
 * since_ns is just after the previous election, so one request excuses only one election. */
static bool is_requested(const struct service_facts *s, uint64_t since_ns, uint64_t election_ns) {
    size_t later = first_at_or_after(s->transfers_ns, s->transfers_count, election_ns + 1);
    return later && s->transfers_ns[later - 1] >= since_ns &&
           election_ns - s->transfers_ns[later - 1] <= TRANSFER_WITHIN_NS;
}

/* With `quiet`, an election counts only if no fault was active in that many seconds before it. The start of the run
 * counts as the end of a fault, and a fault that delays something lasts that much longer. The check is then
 * exercised only if the main phase had so long a time without a fault. */
static bool follows_quiet_time(const struct facts *f, uint64_t quiet_ns, uint64_t election_ns) {
    if (election_ns < quiet_ns) return false;
    for (uint32_t i = 0; i < f->history->faults_count; i++) {
        const struct fault_record *fault = &f->history->faults[i];
        if (fault->start_ns > election_ns) continue;
        uint64_t since_ns = election_ns - MIN(fault->end_ns, election_ns);
        if (since_ns - MIN(since_ns, f->scopes[i].lingers_ns) < quiet_ns) return false;
    }
    return true;
}

/* Reports from the same instant have no order, so together they prove at most one election. But harrow does not see
 * a term that begins and ends between two answers of `status`. So for a target file, the upper bound counts the
 * whole rise of the highest term, unless that term was 0.
 *
 * For example, a rise from term 3 to term 7 is one to four elections: there may have been three that nobody won, or
 * the system may number its terms with gaps. A term of 0 means that no node has reported one yet. */
static struct elections count_elections(const struct timeline *t, uint64_t quiet_ns, uint64_t allowed) {
    const struct facts *f = t->facts;
    const struct role_span *r = f->service.roles, *end = r + f->service.roles_count, *previous[NODES_MAX] = {};
    struct elections e = {};
    uint64_t term = 0, since_ns = 0; /* just after the previous election */
    uint32_t leaders = 0;            /* the nodes that last began to lead */
    uint64_t led_term = 0;           /* their highest term */
    while (r < end && r->from_ns < f->end_ns) {
        const struct role_span *election = nullptr;
        uint32_t new_leaders = 0;
        uint64_t new_led_term = 0, old_term = term;
        bool was_led = e.leaders > 0;
        for (uint64_t now_ns = r->from_ns; r < end && r->from_ns == now_ns; r++) {
            bool begins = begins_to_lead(previous[r->node], r) || (!was_led && r->role == ROLE_LEADER);
            previous[r->node] = r;
            if (r->role == ROLE_DOWN || !has_node(period_at(t, now_ns)->members & t->subject->nodes, r->node)) continue;
            if (r->term > term || (begins && r->term == led_term && !has_node(leaders, r->node))) election = r;
            if (begins) new_led_term = MAX(new_led_term, r->term);
            term = MAX(term, r->term);
            new_leaders |= (uint32_t)begins << r->node;
            e.leaders += begins;
        }

        if (new_leaders) {
            leaders = new_leaders;
            led_term = new_led_term;
        }
        if (!election || !was_led) continue;
        bool requested = is_requested(&f->service, since_ns, election->from_ns);
        since_ns = election->from_ns + 1;
        if (quiet_ns && !follows_quiet_time(f, quiet_ns, election->from_ns)) continue;

        uint64_t possible = f->exits.has_target_file && old_term && term > old_term ? term - old_term : 1;
        e.count.least += !requested && !follows_lateness(&f->late, election->from_ns);
        e.count.greatest += possible - requested;
        e.seen += !requested;
        assert(e.count.least <= e.seen && e.seen <= e.count.greatest);
        if (!e.excess && e.count.greatest > allowed) e.excess = election;
    }
    e.term = term;
    return e;
}

/* Returns how many elections a target file's nodes may not have reported yet when the main phase ended. A member may
 * hide some if it is silent then, or if it is a candidate whose term can be out of date. The terms that are reported
 * later limit their number. Nothing does if such a candidate never leads or follows again.
 *
 * For example, etcd reports the term of its last applied entry. A member that is cut off campaigns in the terms 5 to 8,
 * and reports 4 until the partition has healed. */
static uint64_t unreported_elections(const struct timeline *t, uint64_t quiet_ns, uint64_t term) {
    const struct facts *f = t->facts;
    uint64_t last_ns = f->end_ns - 1, later_term = term;
    if (!f->exits.has_target_file || (quiet_ns && !follows_quiet_time(f, quiet_ns, last_ns))) return 0;

    struct roles roles = {};
    roles_advance(&roles, f, last_ns);
    bool has_exact_terms = !f->application.count && f->states.rules >> RULE_ONE_LEADER & 1;
    uint32_t members = period_at(t, last_ns)->members & t->subject->nodes;
    uint32_t candidates = has_exact_terms ? 0 : members & roles.with[ROLE_CANDIDATE];
    if (!candidates && !(members & ~roles.seen)) return 0;

    for (size_t i = roles.next; i < f->service.roles_count; i++) {
        const struct role_span *r = &f->service.roles[i];
        if (r->role == ROLE_DOWN || !has_node(members, r->node)) continue;
        later_term = MAX(later_term, r->term);
        if (r->role != ROLE_CANDIDATE) candidates &= ~(1u << r->node);
    }
    return candidates ? UNBOUNDED : term ? later_term - term : 0;
}

/* A quiet time ends when a fault begins, or with the main phase. */
static bool has_quiet_time(const struct facts *f, uint64_t quiet_ns) {
    for (uint32_t i = 0; i < f->history->faults_count; i++) {
        uint64_t start_ns = f->history->faults[i].start_ns;
        if (start_ns && follows_quiet_time(f, quiet_ns, start_ns - 1)) return true;
    }
    return follows_quiet_time(f, quiet_ns, f->end_ns - 1);
}

/* The check counts the elections in the main phase after the first leader has appeared. Each new highest term of a
 * member is an election. So is each new leader that has the same term as the previous leader. The check is exercised
 * if a member led. Its limit is `elections`, plus `per_fault` for each fault. The description of `stable_leader` in
 * harness/script/loader/read_checks.c says which faults count. */
void judge_stable_leader(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    const struct facts *f = t->facts;
    if (!has_one_leader(t, k, out)) return;

    uint64_t allowed = k->most;
    for (const struct fault_scope *s = f->scopes; s && s < f->scopes + f->history->faults_count; s++)
        if (s->severity == SEVERITY_STOPS || (s->severity != SEVERITY_SLIGHT && !s->continues)) allowed += k->per_fault;
    struct elections e = count_elections(t, k->quiet_ns, allowed);
    uint64_t unreported = e.leaders ? unreported_elections(t, k->quiet_ns, e.term) : 0;
    e.count.greatest += MIN(unreported, UNBOUNDED - e.count.greatest);

    bool lacks_terms = f->exits.has_target_file && !e.term;
    bool may_be_more = e.count.greatest > e.seen || lacks_terms;
    struct phrase count = may_be_more && !e.seen
                              ? show("no election seen")
                              : show("%s%lu election%s", may_be_more ? "at least " : "", e.seen, plural(e.seen));
    struct phrase when = k->quiet_ns ? show("after %.14g s without a fault", ns_to_seconds(k->quiet_ns))
                                     : show("after the first leader");
    result_decide(out, count_measurement(e.count, allowed, "elections"), JUDGED(e.leaders, "leaders"));
    if (e.excess) {
        service_describe(out, "%s %s; the limit of %lu %s exceeded at %.3f s", count.text, when.text, allowed,
                         e.count.greatest > e.seen && e.seen <= allowed ? "may have been" : "was",
                         ns_to_seconds(e.excess->from_ns));
        result_period(out, e.excess->from_ns, e.excess->from_ns);
        out->nodes = 1u << e.excess->node;
    } else {
        service_describe(out, "%s %s; the limit is %lu", count.text, when.text, allowed);
    }
    if (e.count.greatest > e.seen && e.count.greatest != UNBOUNDED)
        result_caveat(out, "the rise of the term allows for up to %lu", e.count.greatest);
    if (unreported) result_caveat(out, "a node was silent or had no leader when the workload ended");
    if (lacks_terms) result_note(out, NOTE_NO_TERMS, "no node reports a term, so only a change of the leader counts");
    explain_range(f, 0, f->end_ns, nullptr, out);
    if (!e.leaders) service_not_exercised(out, "no node reported itself as the leader before the workload ended");
    if (k->quiet_ns && !has_quiet_time(f, k->quiet_ns))
        service_not_exercised(out, "the main phase had no %.14g s without a fault", ns_to_seconds(k->quiet_ns));
}
