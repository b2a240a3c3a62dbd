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

static const uint8_t classes[] = {ANY_CLASS, REQUEST_WRITE, REQUEST_READ};
static const char *const class_names[] = {[REQUEST_READ] = "read", [REQUEST_WRITE] = "write", [ANY_CLASS] = "request"};

struct interval {
    uint64_t from_ns, to_ns;
};

struct times { /* in ascending order */
    uint64_t *ns;
    size_t count, capacity;
};

struct attempt {
    uint64_t start_ns, end_ns; /* start_ns is the key for sorting */
    uint32_t op;
    bool served;
};

struct search { /* for the outages of one class of requests */
    const struct timeline *timeline;
    const struct service_check *check;
    uint8_t class;

    struct times sent;
    struct times answers, possible_answers; /* only the latter include those of unknown nodes */
    uint64_t last_end_ns;
    struct attempt *attempts; /* by their start */
    size_t attempts_count, attempts_capacity;

    struct owed_wait *waits;
    size_t waits_count, waits_capacity;
    struct longest_wait longest; /* if the check allows misses, `waits` has the outages instead */
};

static bool is_of_majority(const struct service_check *k) {
    return k->kind == SERVICE_MAJORITY_SERVES;
}

static bool is_of_class(const struct request *r, uint8_t class) {
    return class == ANY_CLASS || r->class == class;
}

static void add_time(struct times *t, uint64_t time_ns) {
    ARRAY_ROOM(t->ns, t->count, t->capacity);
    size_t at = t->count++;
    for (; at && t->ns[at - 1] > time_ns; at--) t->ns[at] = t->ns[at - 1]; /* at most one step for each client */
    t->ns[at] = time_ns;
}

static uint64_t next_time(const struct times *t, uint64_t time_ns) {
    size_t at = first_at_or_after(t->ns, t->count, time_ns);
    return at < t->count ? t->ns[at] : UINT64_MAX;
}

static bool is_answer(const struct timeline *t, const struct service_check *k, const struct request *r) {
    if (!r->served || !is_of_majority(k)) return r->served;
    const struct period *p = period_at(t, r->ended_ns);
    return !p->healthy || has_node(p->sides[__builtin_ctz(p->healthy)], r->last_node);
}

/* Adds an attempt for each series of tries that reached the nodes which owe service. */
static void add_attempts(struct search *s, const struct request *r, const struct request_try *tries, size_t count) {
    struct attempt *open = NULL;
    for (const struct request_try *try = tries; try < tries + count; try++) {
        const struct period *p = is_of_majority(s->check) ? period_at(s->timeline, try->start_ns) : NULL;
        if (p && (!has_node(p->healthy, try->node) || p->damage.links[try->node] >> r->endpoint & 1)) {
            open = NULL;
            continue;
        }
        if (!open) {
            ARRAY_ROOM(s->attempts, s->attempts_count, s->attempts_capacity);
            open = &s->attempts[s->attempts_count++];
            *open = (struct attempt){.start_ns = try->start_ns, .op = r->op};
        }
        open->end_ns = try->end_ns;
    }
    if (open) open->served = r->served;
}

static void gather_requests(struct search *s) {
    const struct facts *f = s->timeline->facts;
    size_t tries_count = is_of_majority(s->check) ? f->service.tries_count : 0, next_try = 0;
    EACH_REQUEST(r, f) {
        size_t first_try = next_try;
        while (next_try < tries_count && &f->service.requests[f->service.tries[next_try].request] == r) next_try++;
        if (!is_of_class(r, s->class)) continue;

        bool answers = is_answer(s->timeline, s->check, r);
        add_time(&s->sent, r->sent_ns);
        if (answers) add_time(&s->answers, r->ended_ns);
        if (answers || (r->served && r->last_node == NODE_NONE)) add_time(&s->possible_answers, r->ended_ns);
        s->last_end_ns = MAX(s->last_end_ns, r->ended_ns);
        if (next_try > first_try)
            add_attempts(s, r, &f->service.tries[first_try], next_try - first_try);
        else
            add_attempts(s, r, &(struct request_try){r->sent_ns, r->ended_ns, .node = r->first_node}, 1);
    }
    if (tries_count && s->attempts_count) qsort(s->attempts, s->attempts_count, sizeof *s->attempts, order_u64);
}

/* Returns the outage that the attempts prove in a time without any answer. Only its least length is set. */
static struct owed_wait proven_outage(const struct search *s, uint64_t from_ns, uint64_t to_ns) {
    BISECT(size_t, first, 0, s->attempts_count, s->attempts[first].start_ns < from_ns);
    size_t end = first;
    uint64_t last_failure_ns = 0;
    for (; end < s->attempts_count && s->attempts[end].start_ns < to_ns; end++)
        if (!s->attempts[end].served) last_failure_ns = s->attempts[end].start_ns;
    if (end - first < (s->class == ANY_CLASS && !is_of_majority(s->check) ? 1 : ATTEMPTS_MIN))
        return (struct owed_wait){0};

    struct owed_wait w = {.op = s->attempts[first].op};
    uint64_t counted_until_ns = s->attempts[first].start_ns;
    for (const struct attempt *a = s->attempts + first; a < s->attempts + end; a++) {
        if (a->start_ns > last_failure_ns) counted_until_ns = MAX(counted_until_ns, a->start_ns); /* nobody waited */
        uint64_t until_ns = MAX(counted_until_ns, MIN(a->end_ns, to_ns));
        w.ns.least += time_between(&s->timeline->facts->late, counted_until_ns, until_ns).least;
        counted_until_ns = until_ns;
    }
    return w;
}

static void add_outage(struct search *s, uint64_t from_ns, uint64_t to_ns) {
    bool keeps_all = s->check->misses > 0;
    if (!keeps_all && to_ns - from_ns <= s->longest.certain.ns.least) return; /* it cannot be the longest */

    struct owed_wait w = {{0, to_ns - from_ns}, from_ns, to_ns, .class = s->class};
    if (is_of_majority(s->check)) w.nodes = period_at(s->timeline, from_ns)->healthy;
    for (uint64_t at_ns = from_ns, next_ns; at_ns < to_ns; at_ns = next_ns) {
        next_ns = MIN(next_time(&s->possible_answers, at_ns + 1), to_ns);
        struct owed_wait part = proven_outage(s, at_ns, next_ns);
        if (part.ns.least <= w.ns.least) continue;
        w.ns.least = part.ns.least;
        w.op = part.op;
    }

    if (keeps_all) {
        ARRAY_ROOM(s->waits, s->waits_count, s->waits_capacity);
        s->waits[s->waits_count++] = w;
    } else {
        longest_wait_add(&s->longest, w);
    }
}

static void search_interval(struct search *s, struct interval owed) {
    size_t answer = first_at_or_after(s->answers.ns, s->answers.count, owed.from_ns + 1);
    uint64_t gap_ns = owed.from_ns;
    if (is_of_majority(s->check)) gap_ns = answer ? s->answers.ns[answer - 1] : 0; /* clients may be waiting already */

    size_t sent = first_at_or_after(s->sent.ns, s->sent.count, gap_ns);
    for (; answer <= s->answers.count && gap_ns < owed.to_ns; answer++) {
        while (sent < s->sent.count && s->sent.ns[sent] < gap_ns) sent++;
        if (sent == s->sent.count) break;
        gap_ns = answer < s->answers.count ? s->answers.ns[answer] : s->last_end_ns;
        uint64_t from_ns = MAX(s->sent.ns[sent], owed.from_ns), to_ns = MIN(gap_ns, owed.to_ns);
        if (from_ns < to_ns) add_outage(s, from_ns, to_ns);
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
    for (size_t i = 0; i < s->waits_count && s->class == ANY_CLASS; i++) {
        const struct owed_wait *w = &s->waits[i];
        bool never_ends = next_time(&s->answers, w->to_ns) == UINT64_MAX;
        if (never_ends && w->ns.greatest > MAX(s->check->limit_ns, s->longest.possible.ns.greatest))
            s->longest.possible = *w;
    }
}

static struct longest_wait longest_outage(const struct timeline *t, const struct service_check *k,
                                          const struct interval *owed, size_t count) {
    struct longest_wait all = {0};
    for (size_t c = 0; c < sizeof classes; c++) {
        struct search s = {t, k, classes[c]};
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
        if (is_of_majority(k) ? !p->faulty || !p->healthy : p->impaired && !k->during) {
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

static void describe_outage(const struct owed_wait *w, const char *who, uint64_t limit_ns, struct check_result *out) {
    service_describe(out, "%s served no %s from %.3f s to %.3f s, an outage of %s; the limit is %.14g s", who,
                     class_names[w->class], ns_to_seconds(w->from_ns), ns_to_seconds(w->to_ns),
                     show_time_range(w->ns).text, ns_to_seconds(limit_ns));
    if (out->verdict == VERDICT_INVALID) service_name_operation(out, w->op);
}

void judge_available(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    size_t count;
    struct interval *owed = owed_intervals(t, k, &count);
    struct longest_wait longest = longest_outage(t, k, owed, count);
    struct evidence e = find_evidence(t, k, ANY_CLASS, owed, count);
    uint64_t owed_ns = 0;
    for (size_t i = 0; i < count; i++) owed_ns += owed[i].to_ns - owed[i].from_ns;
    free(owed);

    const struct owed_wait *w = decide_wait(&longest, k->limit_ns, out);
    if (out->verdict == VERDICT_VALID)
        service_describe(out, "the longest outage%s lasted %s; the limit is %.14g s",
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
    if (k->misses) result_caveat(out, "%u outage%s may be longer", k->misses, plural(k->misses));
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
    if (count == 0) service_not_exercised(out, "no fault left a healthy majority; use more nodes, or faults on fewer");
    if (e.served == 0)
        service_not_exercised(
            out,
            "the majority served no %s during a fault, but got too few or had less than %.14g s; use longer "
            "faults, or client = { pinned = \"side\" }",
            class_names[required], ns_to_seconds(k->limit_ns));

    result_judged(out, out->verdict == VERDICT_INVALID ? count : e.served, "periods");
    report_unknown_nodes(k, e.unknown, out);
}
