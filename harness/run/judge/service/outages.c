/* The checks available and majority_serves. Both measure the outages within the intervals in which service is owed.
 * They differ in those intervals, and in which answers and attempts count.
 *
 * The answers divide time into gaps. An outage can last from the first request in a gap to its end, and the attempts in
 * it say how much of that is certain. */
#include "harness/run/judge/service/internal.h"

#define ATTEMPTS_MIN 3u         /* one or two can be lost with their connection */
#define ANY_CLASS REQUEST_OTHER /* in a search, this matches reads and writes too */
#define EACH_REQUEST(r, f)                                                                                             \
    for (const struct request *r = (f)->service.requests;                                                              \
         (r) && (r) < (f)->service.requests + (f)->service.requests_count; (r)++)

static const struct view { /* the requests among which an outage is measured */
    uint8_t class;
    bool skips_mismatches; /* successes may rightly be rare, so only the least length of an outage counts */
} views[] = {{ANY_CLASS}, {REQUEST_WRITE}, {REQUEST_READ}, {REQUEST_WRITE, true}};
static const char *const class_names[] = {[REQUEST_READ] = "read", [REQUEST_WRITE] = "write", [ANY_CLASS] = "request"};

struct interval {
    uint64_t from_ns, to_ns;
};

struct attempt {               /* consecutive tries of one request */
    uint64_t start_ns, end_ns; /* start_ns is the key for sorting */
    uint64_t backoff_ns,
        last_try_ns; /* when the try before the last one ended (or else start_ns), and when that began */
    uint32_t op;
    bool served;
};

struct search { /* for the outages in one view */
    const struct timeline *timeline;
    const struct service_check *check;
    struct view view;

    struct times sent;
    struct times answers, possible_answers; /* the latter are those of unknown nodes */
    uint64_t last_end_ns;
    struct attempt *attempts; /* by their start */
    size_t attempts_count, attempts_capacity;
    size_t started;         /* how many requests were sent before the current interval */
    uint64_t open_until_ns; /* when the last of those ended */

    struct owed_wait *waits;
    size_t waits_count, waits_capacity;
    struct longest_wait longest; /* if the check allows misses, `waits` has the outages instead */
};

static bool is_of_majority(const struct service_check *k) {
    return k->kind == SERVICE_MAJORITY_SERVES;
}

/* Whether `available` owes nothing. Even with `during`, an application cannot serve without its database. */
static bool is_excused(const struct period *p, const struct service_check *k) {
    return k->during ? p->subject->quorums_count && !p->healthy : p->impaired;
}

static bool is_of_class(const struct request *r, uint8_t class) {
    return class == ANY_CLASS || r->class == class;
}

static bool is_mismatch(const struct request *r) {
    return r->served && !r->ok;
}

static bool is_in_view(const struct request *r, struct view view) {
    return is_of_class(r, view.class) && !(view.skips_mismatches && is_mismatch(r));
}

static bool is_answer(const struct timeline *t, const struct service_check *k, const struct request *r) {
    if (!r->served || !is_of_majority(k)) return r->served;
    const struct period *p = period_at(t, r->ended_ns);
    uint32_t sides = 0; /* a quorum that is less than a majority can be healthy on several */
    EACH_PLACE(node, p->healthy) sides |= p->sides[node];
    return !p->healthy || has_node(sides, r->last_node);
}

/* Whether faults cut the client off from a healthy majority at some time during the try. */
static bool is_client_cut_off(const struct timeline *t, const struct request *r, const struct request_try *try) {
    for (const struct period *p = period_at(t, try->start_ns); p < t->end && p->from_ns < try->end_ns; p++) {
        uint32_t reachable = 0;
        EACH_PLACE(node, p->healthy) reachable |= ~p->damage.links[node] >> r->endpoint & 1;
        if (p->healthy && !reachable) return true;
    }
    return false;
}

/* Whether the try reached the nodes that owe service, at a time when they did. */
static bool try_counts(const struct search *s, const struct request *r, const struct request_try *try) {
    const struct period *p = period_at(s->timeline, try->start_ns);
    if (is_of_majority(s->check))
        return has_node(p->healthy, try->node) && !(p->damage.links[try->node] >> r->endpoint & 1);
    return !is_excused(p, s->check) && !(s->check->during && is_client_cut_off(s->timeline, r, try));
}

static bool is_excused_between(const struct search *s, uint64_t from_ns, uint64_t to_ns) {
    const struct timeline *t = s->timeline;
    for (const struct period *p = period_at(t, from_ns); p < t->end && p->from_ns <= to_ns; p++)
        if (is_excused(p, s->check)) return true;
    return false;
}

/* Adds an attempt for each series of tries that count. For `available`, the tries of one lie in one interval. */
static void add_attempts(struct search *s, const struct request *r, const struct request_try *tries, size_t count) {
    bool has_intervals = !is_of_majority(s->check) && (!s->check->during || s->timeline->subject->quorums_count);
    struct attempt *open = NULL;
    for (const struct request_try *try = tries; try < tries + count; try++) {
        if (has_intervals && try > tries && is_excused_between(s, try[-1].start_ns, try->start_ns)) {
            open = NULL;
            if (!is_excused(period_at(s->timeline, try->start_ns), s->check)) times_add(&s->sent, try->start_ns);
        }
        if (!try_counts(s, r, try)) {
            open = NULL;
            continue;
        }
        if (!open) {
            ARRAY_ROOM(s->attempts, s->attempts_count, s->attempts_capacity);
            open = &s->attempts[s->attempts_count++];
            *open = (struct attempt){.start_ns = try->start_ns, .end_ns = try->start_ns, .op = r->op};
        }
        open->backoff_ns = open->end_ns;
        open->last_try_ns = try->start_ns;
        open->end_ns = try->end_ns;
    }
    if (open) open->served = r->served;
}

static void gather_requests(struct search *s) {
    const struct facts *f = s->timeline->facts;
    size_t tries_count = f->service.tries_count, next_try = 0;
    EACH_REQUEST(r, f) {
        size_t first_try = next_try;
        while (next_try < tries_count && &f->service.requests[f->service.tries[next_try].request] == r) next_try++;
        if (!is_in_view(r, s->view)) continue;

        bool answers = is_answer(s->timeline, s->check, r);
        times_add(&s->sent, r->sent_ns);
        if (answers) times_add(&s->answers, r->ended_ns);
        if (!answers && r->served && r->last_node == NODE_NONE) times_add(&s->possible_answers, r->ended_ns);
        s->last_end_ns = MAX(s->last_end_ns, r->ended_ns);
        if (next_try > first_try)
            add_attempts(s, r, &f->service.tries[first_try], next_try - first_try);
        else
            add_attempts(s, r, &(struct request_try){r->sent_ns, r->ended_ns, .node = r->first_node}, 1);
    }
    if (tries_count && s->attempts_count) qsort(s->attempts, s->attempts_count, sizeof *s->attempts, order_u64);
}

struct attempts { /* a part of search.attempts */
    const struct attempt *first, *end;
};

static struct attempts attempts_between(const struct search *s, uint64_t from_ns, uint64_t to_ns) {
    BISECT(size_t, first, 0, s->attempts_count, s->attempts[first].start_ns < from_ns);
    BISECT(size_t, end, first, s->attempts_count, s->attempts[end].start_ns < to_ns);
    return s->attempts ? (struct attempts){s->attempts + first, s->attempts + end} : (struct attempts){0};
}

/* Returns for how much of this time an attempt was waiting whose wait counts. The system may have come back during a
 * client's last backoff, so that is left out. */
static uint64_t waiting_time_ns(const struct search *s, struct attempts all, struct interval within) {
    struct interval *waits = xmalloc(2 * (size_t)(all.end - all.first) * sizeof *waits), *end = waits;
    for (const struct attempt *a = all.first; a < all.end; a++) {
        if (!a->served && s->view.class != ANY_CLASS) continue;
        *end++ = (struct interval){a->start_ns, a->backoff_ns};
        *end++ = (struct interval){a->last_try_ns, a->end_ns};
    }
    qsort(waits, (size_t)(end - waits), sizeof *waits, order_u64);

    uint64_t total_ns = 0, counted_until_ns = within.from_ns;
    for (const struct interval *w = waits; w < end; w++) {
        uint64_t from_ns = MAX(counted_until_ns, w->from_ns), until_ns = MIN(w->to_ns, within.to_ns);
        if (from_ns >= until_ns) continue;
        total_ns += time_between(&s->timeline->facts->late, from_ns, until_ns).least;
        counted_until_ns = until_ns;
    }
    free(waits);
    return total_ns;
}

/* Returns the length of the outage that these attempts prove. No answer came from the first of them until to_ns. If
 * the outage has gone on since a fault, `earlier` is the time in which older requests were open; else it is empty. */
static uint64_t proven_length_ns(const struct search *s, struct attempts all, struct interval earlier, uint64_t to_ns) {
    const struct lateness *late = &s->timeline->facts->late;
    bool of_all = s->view.class == ANY_CLASS;
    if (all.end - all.first < (of_all && !is_of_majority(s->check) ? 1 : (ptrdiff_t)ATTEMPTS_MIN)) return 0;

    uint64_t last_failure_ns = all.first->start_ns;
    for (const struct attempt *a = all.first; a < all.end; a++)
        if (!a->served) last_failure_ns = MAX(last_failure_ns, MIN(a->last_try_ns, to_ns));

    /* Two short outages with an idle time between them look like one. So the longest pause does not count. */
    uint64_t first_ns = earlier.to_ns ? earlier.from_ns : all.first->start_ns;
    uint64_t waited_until_ns = MAX(first_ns, earlier.to_ns), pause_ns = 0;
    for (const struct attempt *a = all.first; a < all.end && a->start_ns <= last_failure_ns; a++) {
        if (a->start_ns > waited_until_ns)
            pause_ns = MAX(pause_ns, time_between(late, waited_until_ns, a->start_ns).least);
        waited_until_ns = MAX(waited_until_ns, a->end_ns);
    }
    uint64_t length_ns = time_between(late, first_ns, last_failure_ns).least - pause_ns;

    return length_ns + waiting_time_ns(s, all, (struct interval){last_failure_ns, to_ns});
}

static void add_outage(struct search *s, uint64_t from_ns, uint64_t to_ns, struct interval earlier) {
    bool keeps_all = s->check->misses > 0;
    if (!keeps_all && to_ns - from_ns <= s->longest.certain.ns.least) return; /* it cannot be the longest */

    struct owed_wait w = {{0, to_ns - from_ns}, from_ns, to_ns, .class = s->view.class};
    if (is_of_majority(s->check)) w.nodes = period_at(s->timeline, from_ns)->healthy;
    for (uint64_t at_ns = from_ns, next_ns; at_ns < to_ns; at_ns = next_ns) {
        next_ns = MIN(times_next(&s->answers, at_ns + 1), times_next(&s->possible_answers, at_ns + 1));
        next_ns = MIN(next_ns, to_ns);
        struct attempts part = attempts_between(s, at_ns, next_ns);
        uint64_t proven_ns = proven_length_ns(s, part, earlier, next_ns);
        if (proven_ns <= w.ns.least) continue;
        w.ns.least = proven_ns;
        w.op = part.first->op;
    }
    if (s->view.skips_mismatches) w.ns.greatest = w.ns.least;

    if (keeps_all) {
        ARRAY_ROOM(s->waits, s->waits_count, s->waits_capacity);
        s->waits[s->waits_count++] = w;
    } else {
        longest_wait_add(&s->longest, w);
    }
}

/* For `available`: requests that are open when service becomes owed may be lost, and then say nothing about the system.
 * But if the next attempts fail too, the outage has gone on. Returns the time in the interval in which such requests
 * were open, or an empty interval. Call it for the intervals in their order. */
static struct interval continued_outage(struct search *s, struct interval owed) {
    const struct service_facts *f = &s->timeline->facts->service;
    for (; s->started < f->requests_count && f->requests[s->started].sent_ns < owed.from_ns; s->started++)
        if (is_in_view(&f->requests[s->started], s->view))
            s->open_until_ns = MAX(s->open_until_ns, f->requests[s->started].ended_ns);
    if (s->open_until_ns <= owed.from_ns) return (struct interval){0};

    uint64_t answer_ns = times_next(&s->answers, owed.from_ns + 1);
    struct attempts next = attempts_between(s, owed.from_ns, MIN(answer_ns, owed.to_ns));
    size_t failures = 0;
    for (const struct attempt *a = next.first; a < next.end; a++) failures += !a->served;
    return failures < ATTEMPTS_MIN ? (struct interval){0} : (struct interval){owed.from_ns, s->open_until_ns};
}

static void search_interval(struct search *s, struct interval owed) {
    size_t answer = first_at_or_after(s->answers.ns, s->answers.count, owed.from_ns + 1);
    uint64_t gap_ns = owed.from_ns;
    struct interval earlier = {0};
    if (is_of_majority(s->check))
        gap_ns = answer ? s->answers.ns[answer - 1] : 0; /* clients may be waiting already */
    else
        earlier = continued_outage(s, owed);

    size_t sent = first_at_or_after(s->sent.ns, s->sent.count, gap_ns);
    for (; answer <= s->answers.count && gap_ns < owed.to_ns; answer++, earlier = (struct interval){0}) {
        while (sent < s->sent.count && s->sent.ns[sent] < gap_ns) sent++;
        if (sent == s->sent.count) break;
        gap_ns = answer < s->answers.count ? s->answers.ns[answer] : s->last_end_ns;
        uint64_t from_ns = earlier.to_ns ? owed.from_ns : MAX(s->sent.ns[sent], owed.from_ns);
        uint64_t to_ns = MIN(gap_ns, owed.to_ns);
        if (from_ns < to_ns) add_outage(s, from_ns, to_ns, earlier);
    }
}

static int longest_certain_first(const void *a, const void *b) {
    const struct owed_wait *x = a, *y = b;
    return x->ns.least != y->ns.least ? order_u64(&y->ns.least, &x->ns.least) : order_u64(&x->from_ns, &y->from_ns);
}

static int longest_possible_first(const void *a, const void *b) {
    const struct owed_wait *x = a, *y = b;
    return x->ns.greatest != y->ns.greatest ? order_u64(&y->ns.greatest, &x->ns.greatest)
                                            : order_u64(&x->from_ns, &y->from_ns);
}

/* Sets s->longest from the outages that remain without the allowed misses. */
static void leave_out_misses(struct search *s) {
    uint32_t misses = s->check->misses;
    if (s->waits_count > misses) {
        qsort(s->waits, s->waits_count, sizeof *s->waits, longest_certain_first);
        s->longest.certain = s->waits[misses];
        qsort(s->waits, s->waits_count, sizeof *s->waits, longest_possible_first);
        s->longest.possible = s->waits[misses];
    }
    for (size_t i = 0; i < s->waits_count && s->view.class == ANY_CLASS; i++) {
        const struct owed_wait *w = &s->waits[i];
        bool never_ends = times_next(&s->answers, w->to_ns) == UINT64_MAX;
        if (never_ends && w->ns.greatest > MAX(s->check->limit_ns, s->longest.possible.ns.greatest))
            s->longest.possible = *w;
    }
}

static struct longest_wait longest_outage(const struct timeline *t, const struct service_check *k,
                                          const struct interval *owed, size_t count) {
    struct longest_wait all = {0};
    bool has_mismatches = false;
    EACH_REQUEST(r, t->facts) has_mismatches |= is_mismatch(r);
    for (const struct view *view = views; view < views + sizeof views / sizeof *views; view++) {
        if (view->skips_mismatches && !has_mismatches) continue; /* it is the view of the writes */
        struct search s = {t, k, *view};
        gather_requests(&s);
        for (size_t i = 0; i < count; i++) search_interval(&s, owed[i]);
        leave_out_misses(&s);
        if (s.longest.certain.ns.least > all.certain.ns.least) all.certain = s.longest.certain;
        if (s.longest.possible.ns.greatest > all.possible.ns.greatest) all.possible = s.longest.possible;

        free(s.sent.ns);
        free(s.answers.ns);
        free(s.possible_answers.ns);
        free(s.attempts);
        free(s.waits);
    }
    return all;
}

/* Returns the longest intervals of the main phase in which service is owed. The caller frees them. */
static struct interval *owed_intervals(const struct timeline *t, const struct service_check *k, size_t *count) {
    struct interval *all = xmalloc((size_t)(t->end - t->periods) * sizeof *all);
    uint64_t since_ns = 0;
    *count = 0;
    for (const struct period *p = t->periods; p < t->end && p->from_ns < t->facts->end_ns; p++) {
        if (is_of_majority(k) ? !p->faulty || !p->healthy : is_excused(p, k)) {
            since_ns = p->to_ns;
            continue;
        }
        if (is_of_majority(k)) since_ns = MAX(since_ns, p->stretch_ns);
        if (*count == 0 || all[*count - 1].from_ns != since_ns) ++*count;
        all[*count - 1] = (struct interval){since_ns, p->to_ns};
    }
    return all;
}

struct evidence {
    size_t served;  /* intervals in which a request of the class was sent and answered */
    size_t unknown; /* requests in any interval that an unknown node ended */
};

static struct evidence find_evidence(const struct timeline *t, const struct service_check *k, uint8_t class,
                                     const struct interval *owed, size_t count) {
    const struct service_facts *s = &t->facts->service;
    struct evidence e = {0};
    for (size_t i = 0; i < count; i++) {
        bool served = false;
        BISECT(size_t, at, 0, s->requests_count, s->requests[at].sent_ns < owed[i].from_ns);
        for (; at < s->requests_count && s->requests[at].sent_ns < owed[i].to_ns; at++) {
            const struct request *r = &s->requests[at];
            bool counted = i && r->sent_ns < owed[i - 1].to_ns;
            served = served || (is_of_class(r, class) && r->ended_ns < owed[i].to_ns && is_answer(t, k, r));
            e.unknown += !counted && r->ended_ns != UINT64_MAX && r->last_node == NODE_NONE;
        }
        e.served += served;
    }
    return e;
}

/* Returns the longest time at the start of an interval in which nothing was sent or served while requests were open. */
static uint64_t longest_blind_ns(const struct facts *f, const struct interval *owed, size_t count) {
    const struct request *r = f->service.requests;
    uint64_t longest_ns = 0;
    size_t sent = 0, oldest = 0;
    for (const struct interval *i = owed; i < owed + count; i++) {
        while (sent < f->service.requests_count && r[sent].sent_ns < i->from_ns) sent++;
        while (oldest < sent && r[oldest].ended_ns <= i->from_ns) oldest++;
        uint64_t until_ns = MIN(i->to_ns, sent < f->service.requests_count ? r[sent].sent_ns : UINT64_MAX);
        uint64_t open_until_ns = i->from_ns;
        for (size_t k = oldest; k < sent; k++) {
            open_until_ns = MAX(open_until_ns, r[k].ended_ns);
            if (r[k].served && r[k].ended_ns > i->from_ns) until_ns = MIN(until_ns, r[k].ended_ns);
        }
        longest_ns = MAX(longest_ns, MIN(until_ns, open_until_ns) - i->from_ns);
    }
    return longest_ns;
}

/* Returns the longest part of the run in which a fault that had ended still delayed messages or a disk. */
static uint64_t longest_lingering_ns(const struct facts *f) {
    uint64_t longest_ns = 0;
    for (uint32_t i = 0; i < f->history->faults_count; i++) {
        const struct fault_scope *scope = &f->scopes[i];
        uint64_t end_ns = f->history->faults[i].end_ns;
        if (end_ns < f->end_ns && !scope->destroys && scope->severity != SEVERITY_SLIGHT)
            longest_ns = MAX(longest_ns, MIN(scope->lingers_ns, f->end_ns - end_ns));
    }
    return longest_ns;
}

static void describe_outage(const struct owed_wait *w, const char *who, uint64_t limit_ns, struct check_result *out) {
    service_describe(out, "%s served no %s from %.3f s to %.3f s, an outage of %s; the limit is %.14g s", who,
                     class_names[w->class], ns_to_seconds(w->from_ns), ns_to_seconds(w->to_ns),
                     show_time_range(w->ns).text, ns_to_seconds(limit_ns));
    out->awaited = w->class == REQUEST_READ    ? AWAITED_READ
                   : w->class == REQUEST_WRITE ? AWAITED_WRITE
                                               : AWAITED_REQUEST;
    if (out->verdict == VERDICT_INVALID) service_name_operation(out, w->op);
}

void judge_available(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    size_t count;
    struct interval *owed = owed_intervals(t, k, &count);
    struct longest_wait longest = longest_outage(t, k, owed, count);
    struct evidence e = find_evidence(t, k, ANY_CLASS, owed, count);
    uint64_t owed_ns = 0, blind_ns = longest_blind_ns(t->facts, owed, count);
    for (size_t i = 0; i < count; i++) owed_ns += owed[i].to_ns - owed[i].from_ns;
    free(owed);

    const struct owed_wait *w = decide_wait(&longest, k->limit_ns, out);
    if (out->verdict == VERDICT_VALID)
        service_describe(out, "%sthe longest outage%s lasted %s; the limit is %.14g s",
                         k->misses ? "apart from the allowed misses, " : "",
                         k->during ? "" : show(" in %.1f s without a fault", ns_to_seconds(owed_ns)).text,
                         show_longest_wait(&longest).text, ns_to_seconds(k->limit_ns));
    else
        describe_outage(w, k->during ? "the cluster" : "while no fault was active, the cluster", k->limit_ns, out);
    explain_range(t->facts, w->from_ns, w->to_ns,
                  w->ns.least > k->limit_ns
                      ? "the run does not show that this is an allowed miss, which must end"
                      : "the clients tried too rarely to tell; use a higher rate, or more clients",
                  out);
    if (!e.served)
        service_not_exercised(out, "no request was served%s; set a longer --time",
                              k->during ? "" : " while no fault was active");

    result_judged(out, out->verdict == VERDICT_INVALID ? count : e.served, "periods");
    if (k->during && owed_ns < t->facts->end_ns)
        result_caveat(out, "not checked: %.1f s in which a service had too few healthy nodes",
                      ns_to_seconds(t->facts->end_ns - owed_ns));
    if (k->misses) result_caveat(out, "%u outage%s may be longer", k->misses, plural(k->misses));
    if (out->verdict == VERDICT_VALID && blind_ns > longest.possible.ns.greatest)
        result_caveat(out,
                      "not counted: up to %.1f s after a fault in which the clients only waited for earlier requests; "
                      "more clients or a shorter timeout would test that time",
                      ns_to_seconds(blind_ns));
    uint64_t lingering_ns = longest_lingering_ns(t->facts);
    if (out->verdict == VERDICT_VALID && !k->during && lingering_ns > k->limit_ns)
        result_caveat(out, "not checked: up to %.1f s after a fault in which it still delayed messages or a disk",
                      ns_to_seconds(lingering_ns));
    if (out->verdict == VERDICT_VALID)
        result_left_out(out, count - e.served, "periods", "no request was both sent and served");
}

void judge_majority_serves(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    uint8_t required = ANY_CLASS; /* reads may need no quorum */
    EACH_REQUEST(r, t->facts) if (r->class == REQUEST_WRITE) required = REQUEST_WRITE;

    size_t count;
    struct interval *owed = owed_intervals(t, k, &count);
    struct longest_wait longest = longest_outage(t, k, owed, count);
    struct evidence e = find_evidence(t, k, required, owed, count);
    free(owed);

    const struct owed_wait *w = decide_wait(&longest, k->limit_ns, out);
    if (out->verdict == VERDICT_VALID)
        service_describe(
            out,
            "the majority served %ss in %zu of %zu period%s, and its longest outage lasted %s; the limit is %.14g s",
            class_names[required], e.served, count, plural(count), show_longest_wait(&longest).text,
            ns_to_seconds(k->limit_ns));
    else
        describe_outage(w, show("the healthy majority (%s)", node_names_of(w->nodes).text).text, k->limit_ns, out);
    if (!e.unknown)
        explain_range(
            t->facts, w->from_ns, w->to_ns,
            "the clients asked it too rarely to tell, or turned to another node, such as a lost primary; use more "
            "clients, a higher rate, or client = { pinned = \"side\" }",
            out);
    if (t->facts->history->faults_count == 0) service_not_exercised(out, "no fault happened");
    if (count == 0) service_not_exercised(out, "no fault left a healthy majority; use more nodes, or faults on fewer");
    if (e.served == 0)
        service_not_exercised(
            out,
            "the majority served no %s during a fault, but got too few or had less than %.14g s; use longer "
            "faults, more load during them, or client = { pinned = \"side\" }",
            class_names[required], ns_to_seconds(k->limit_ns));

    report_wrong_clocks(t, out);
    result_judged(out, out->verdict == VERDICT_INVALID ? count : e.served, "periods");
    report_unknown_nodes(k, e.unknown, out);
}
