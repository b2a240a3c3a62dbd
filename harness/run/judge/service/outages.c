/* The checks available and majority_serves. They differ in when service is owed, and in which answers deliver it.
 * waits.c measures the waits. */
#include "harness/run/judge/service/internal.h"

#define BRIEF_PARTS 8u /* an interval of less than one such part of the limit need not have a delivery */

static const char *const class_names[] = {[REQUEST_READ] = "read", [REQUEST_WRITE] = "write", [ANY_CLASS] = "request"};

/* Even with `during`, an application cannot serve without its database. */
static bool is_owed(const struct facts *f, const struct period *p, const struct service_check *k) {
    if (k->kind == SERVICE_MAJORITY_SERVES) return p->faulty && p->healthy && p->from_ns < f->end_ns;
    return k->during ? !f->application.count || p->healthy : !p->impaired;
}

static uint64_t first_answer_ns(const struct service_facts *s) {
    uint64_t first_ns = UINT64_MAX;
    for (size_t i = 0; i < s->requests_count && s->requests[i].sent_ns < first_ns; i++)
        if (s->requests[i].served) first_ns = MIN(first_ns, s->requests[i].ended_ns);
    return first_ns;
}

/* Joins the periods in which service is owed into intervals. For `majority_serves`, an interval reaches back to the
 * start of its stretch at most, so two intervals overlap if their stretches do. */
struct owed owed_of(const struct timeline *t, const struct service_check *k) {
    struct owed o = {t, k, xmalloc((size_t)(t->end - t->periods) * sizeof *o.intervals)};
    uint64_t since_ns = first_answer_ns(&t->facts->service);
    o.end = o.intervals;
    for (const struct period *p = t->periods; p < t->end; p++) {
        if (!is_owed(t->facts, p, k)) since_ns = MAX(since_ns, p->to_ns);
        if (k->kind == SERVICE_MAJORITY_SERVES) since_ns = MAX(since_ns, p->stretch_ns);
        if (since_ns >= p->to_ns) continue;
        if (o.end == o.intervals || o.end[-1].from_ns != since_ns) o.end++;
        o.end[-1] = (struct interval){since_ns, p->to_ns};
        /* owed_after and owed_time_ns rely on this order. */
        assert(o.end - o.intervals == 1 || (o.end[-2].from_ns < since_ns && o.end[-2].to_ns < p->to_ns));
    }
    return o;
}

const struct interval *owed_after(const struct owed *o, uint64_t time_ns) {
    BISECT(size_t, at, 0, (size_t)(o->end - o->intervals), o->intervals[at].to_ns <= time_ns);
    return o->intervals + at;
}

/* Counts the overlap of two intervals only once: [0 s, 4 s) and [2 s, 6 s) give 6 s. Since their ends ascend, it is
 * enough to remember how far the time has been counted. */
uint64_t owed_time_ns(const struct owed *o, struct interval within) {
    uint64_t total_ns = 0, counted_ns = within.from_ns;
    assert(within.from_ns <= within.to_ns);
    for (const struct interval *i = owed_after(o, within.from_ns); i < o->end && i->from_ns < within.to_ns; i++) {
        total_ns += MIN(i->to_ns, within.to_ns) - MAX(i->from_ns, counted_ns);
        counted_ns = MIN(i->to_ns, within.to_ns);
    }
    assert(total_ns <= within.to_ns - within.from_ns);
    return total_ns;
}

/* For `available`, any served request delivers. For `majority_serves`, an answer delivers if it comes from the side
 * of a healthy node, or if no node is healthy. So a deposed leader that still answers reads cannot hide that the
 * majority is stuck. An unhealthy node on the majority's side does deliver, because it may be that majority's
 * leader. */
bool is_delivery(const struct owed *o, const struct request *r) {
    if (!r->served || o->check->kind != SERVICE_MAJORITY_SERVES) return r->served;
    const struct period *p = period_at(o->timeline, r->ended_ns);
    uint32_t sides = 0; /* a quorum that is less than a majority can be healthy on several */
    EACH_PLACE(node, p->healthy) sides |= p->sides[node];
    return !p->healthy || has_node(sides, r->last_node);
}

struct evidence { /* from the intervals of the main phase */
    size_t intervals;
    size_t served;     /* those in which a request of the class was sent and delivered */
    size_t unserved;   /* the others, except for brief ones, and one that the end of the main phase cut short */
    bool has_long_one; /* an interval was as long as the limit */
    size_t unknown;    /* requests in any interval that an unknown node ended */
};

static bool has_delivery(const struct owed *o, const struct request *all, size_t count, uint8_t class,
                         struct interval i) {
    BISECT(size_t, at, 0, count, all[at].sent_ns < i.from_ns);
    for (; at < count && all[at].sent_ns < i.to_ns; at++) {
        const struct request *r = &all[at];
        if (is_for_subject(o->timeline->subject, r) && is_of_class(r, class) && r->ended_ns < i.to_ns &&
            is_delivery(o, r))
            return true;
    }
    return false;
}

/* Only the main phase gives evidence. An interval "was served" if a request was both sent and delivered in it. A
 * check that would be valid is not exercised in two cases:
 *
 * - No interval was served.
 * - No interval was as long as the limit, and one was not served. That one must have lasted at least an eighth of
 *   the limit, and have ended before the end of the main phase.
 *
 * For example, the limit is 3 s, and nothing is served during a partition of 2 s. The wait is within the limit, but
 * a system that never fails over would look the same. */
static struct evidence find_evidence(const struct owed *o, uint8_t class) {
    const struct facts *f = o->timeline->facts;
    const struct service_facts *s = &f->service;
    struct evidence e = {};
    for (const struct interval *whole = o->intervals; whole < o->end && whole->from_ns < f->end_ns; whole++) {
        struct interval i = {whole->from_ns, MIN(whole->to_ns, f->end_ns)};
        bool served = has_delivery(o, s->requests, s->requests_count, class, i) ||
                      has_delivery(o, s->last_calls, s->last_calls_count, class, i);
        e.intervals++;
        e.served += served;
        e.unserved += !served && i.to_ns < f->end_ns && i.to_ns - i.from_ns >= o->check->limit_ns / BRIEF_PARTS;
        e.has_long_one |= i.to_ns - i.from_ns >= o->check->limit_ns;
        assert(e.served + e.unserved <= e.intervals);
    }
    for (size_t i = 0; i < s->requests_count; i++) {
        const struct request *r = &s->requests[i];
        if (r->last_node == NODE_NONE && r->ended_ns != UINT64_MAX)
            e.unknown += owed_time_ns(o, (struct interval){r->sent_ns, r->sent_ns + 1});
    }
    return e;
}

/* `advice` is for a wait that the tries did not watch closely enough. */
static void describe_outage(const struct owed *o, struct owed_wait w, const char *who, const char *advice,
                            struct check_result *out) {
    const struct facts *f = o->timeline->facts;
    bool excuses_faults = o->check->kind == SERVICE_AVAILABLE && !o->check->during;
    struct interval whole = {w.from_ns, w.to_ns};
    if (out->verdict == VERDICT_INVALID) {
        out->diagnosis = whole_outage(o, &w);
        whole = (struct interval){out->diagnosis.from_ns, out->diagnosis.to_ns};
        service_name_operation(out, w.op);
    }
    service_describe(out, "%s served no %s from %.3f s to %.3f s, with a wait of %s%s; the limit is %.14g s", who,
                     class_names[w.class], ns_to_seconds(whole.from_ns), ns_to_seconds(whole.to_ns),
                     show_time_range((struct range){w.ns.least, MIN(w.ns.greatest, w.to_ns - w.from_ns)}).text,
                     excuses_faults ? " while no fault was active" : " while it had to serve",
                     ns_to_seconds(o->check->limit_ns));
    out->awaited = w.class == REQUEST_READ ? AWAITED_READ : w.class == REQUEST_WRITE ? AWAITED_WRITE : AWAITED_REQUEST;

    if (owed_after(o, w.from_ns)->to_ns < w.to_ns) advice = SUM_OF_PARTS;
    if (advice) explain_range(f, w.from_ns, w.to_ns, advice, out);
    if (f->tests.is_workload)
        result_caveat(out, "a request is an execution of a test command, which is served when it has passed");
    else if (out->verdict == VERDICT_UNKNOWN && !f->service.last_calls_count)
        result_caveat(out, "harrow made no last calls in this run (see `harrow help last-calls`)");
}

/* Names the check that would judge an outage which `available` has excused. */
static const char *name_other_check(const struct owed *o, struct interval outage) {
    const struct timeline *t = o->timeline;
    if (o->check->kind != SERVICE_AVAILABLE || o->check->during) return "";
    for (const struct period *p = period_at(t, outage.from_ns); p < t->end && p->from_ns < outage.to_ns; p++)
        if (p->impaired && p->healthy) return "; `majority_serves` judges that outage";
    return t->facts->application.count ? "" : "; `available { during = true }` judges that outage";
}

/* Says what a valid result does not cover. */
static void report_blind_times(const struct owed *o, const struct outages *found, const char *not_owed,
                               struct check_result *out) {
    uint64_t limit_ns = o->check->limit_ns, start_ns = first_answer_ns(&o->timeline->facts->service);
    if (out->verdict != VERDICT_VALID) return;
    if (start_ns > limit_ns)
        result_caveat(out, "not checked: the %.1f s before the first answer", ns_to_seconds(start_ns));
    if (o->check->misses) return;
    if (found->seen.to_ns - found->seen.from_ns > limit_ns)
        result_caveat(out, "clients waited for up to %.1f s, from %.1f s on, but partly %s%s",
                      ns_to_seconds(found->seen.to_ns - found->seen.from_ns), ns_to_seconds(found->seen.from_ns),
                      not_owed, name_other_check(o, found->seen));
    if (found->gap_ns > limit_ns)
        result_note(out, NOTE_LIGHT_WORKLOAD, "the workload is so light that an outage of up to %.1f s could go unseen",
                    ns_to_seconds(found->gap_ns));
}

/* Service is owed while no fault is active, or only slight faults are. With `during = true`, it is always owed. The
 * last interval goes on after the main phase. The check measures the longest wait. In a target with services,
 * `during` requires service only while a healthy majority exists.
 *
 * While a healthy majority exists, this check treats a fault that destroys nodes as active only for the check's
 * limit, counted from the fault's start. Otherwise one destroyed node would excuse the rest of the run. */
void judge_available(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    const struct facts *f = t->facts;
    struct owed owed = owed_of(t, k);
    struct outages found = find_outages(&owed);
    struct evidence e = find_evidence(&owed, ANY_CLASS);
    uint64_t owed_ns = owed_time_ns(&owed, (struct interval){0, f->end_ns});
    uint64_t excused_ns = f->end_ns - MIN(f->end_ns, first_answer_ns(&f->service)) - owed_ns;
    double limit = ns_to_seconds(k->limit_ns);

    const struct owed_wait *w = decide_wait(&found.longest, k->limit_ns, JUDGED(e.served, "periods"), out);
    if (out->verdict == VERDICT_VALID)
        service_describe(
            out, "%sthe longest %s lasted %s; the limit is %.14g s", k->misses ? "apart from the allowed misses, " : "",
            k->during ? "outage that counts" : show("outage in %.1f s without a fault", ns_to_seconds(owed_ns)).text,
            show_longest_wait(&found.longest).text, limit);
    else
        describe_outage(&owed, *w, "the cluster",
                        f->tests.is_workload
                            ? "the commands ran too rarely to tell; use a shorter `pause`"
                            : "the clients tried too rarely to tell; use a higher rate, or more clients",
                        out);
    if (!e.served)
        service_not_exercised(out, "no request was served%s; set a longer --time",
                              k->during ? "" : " while no fault was active");
    if (e.unserved && !e.has_long_one)
        service_not_exercised(out,
                              "no request was served in %zu of %zu period%s between faults, but none lasted %.14g s; "
                              "use longer pauses between the faults",
                              e.unserved, e.intervals, plural(e.intervals), limit);

    if (out->verdict == VERDICT_INVALID) result_judged(out, MAX(e.intervals, 1), "periods");
    if (k->during && excused_ns)
        result_caveat(out, "not checked: %.1f s in which a service had too few healthy nodes",
                      ns_to_seconds(excused_ns));
    if (k->misses) result_caveat(out, "%u outage%s may be longer", k->misses, plural(k->misses));
    report_blind_times(&owed, &found, "during faults or the delays that they caused", out);
    if (out->verdict == VERDICT_VALID)
        result_left_out(out, e.intervals - e.served, "periods", "no request was both sent and served");
    free(owed.intervals);
}

/* Service is owed in the main phase, while a fault is active, even a slight one, and a healthy majority exists. Each
 * stretch begins a new interval. The check measures the longest wait. Only writes are evidence, unless the workload
 * has none. That is because reads may need no quorum. */
void judge_majority_serves(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    const struct service_facts *s = &t->facts->service;
    uint8_t required = ANY_CLASS; /* reads may need no quorum */
    for (size_t i = 0; i < s->requests_count && required == ANY_CLASS; i++)
        if (s->requests[i].class == REQUEST_WRITE && is_for_subject(t->subject, &s->requests[i]))
            required = REQUEST_WRITE;

    struct owed owed = owed_of(t, k);
    struct outages found = find_outages(&owed);
    struct evidence e = find_evidence(&owed, required);
    uint32_t named = t->subject->group ? s->declared.groups[t->subject->group - 1].nodes : UINT32_MAX;
    double limit = ns_to_seconds(k->limit_ns);

    const struct owed_wait *w = decide_wait(&found.longest, k->limit_ns, JUDGED(e.served, "periods"), out);
    if (out->verdict == VERDICT_VALID)
        service_describe(
            out,
            "the majority served %ss in %zu of %zu period%s, and its longest outage lasted %s; the limit is %.14g s",
            class_names[required], e.served, e.intervals, plural(e.intervals), show_longest_wait(&found.longest).text,
            limit);
    else
        describe_outage(&owed, *w, show("the healthy majority (%s)", node_names_of(w->nodes & named).text).text,
                        e.unknown
                            ? nullptr
                            : "the clients asked the majority too rarely to tell, or turned to another node, such as a "
                              "lost primary; use more clients, a higher rate, or client = { pinned = \"side\" }",
                        out);
    if (t->facts->history->faults_count == 0) service_not_exercised(out, "no fault happened");
    if (first_answer_ns(s) >= t->facts->end_ns) service_not_exercised(out, "no request was served in the main phase");
    if (e.intervals == 0)
        service_not_exercised(out, "no fault left a healthy majority; %s",
                              t->subject->quorums.count ? "spare the nodes that the target's quorum needs"
                                                        : "use more nodes, or faults on fewer");
    if (e.served == 0)
        service_not_exercised(
            out,
            "the majority served no %s during a fault, but got too few or had less than %.14g s; use longer "
            "faults, more load during them, or client = { pinned = \"side\" }",
            class_names[required], limit);
    if (e.unserved && !e.has_long_one)
        service_not_exercised(
            out, "the majority served no %s in %zu of %zu period%s, but none lasted %.14g s; use longer faults",
            class_names[required], e.unserved, e.intervals, plural(e.intervals), limit);

    report_wrong_clocks(t, out);
    report_blind_times(&owed, &found,
                       "while no majority was free of faults, or none was active; that time was not checked", out);
    if (out->verdict == VERDICT_INVALID) result_judged(out, e.intervals, "periods");
    report_unknown_nodes(k, e.unknown, out);
    free(owed.intervals);
}
