/* Measures how long clients waited for service that was owed.
 *
 * A "request" is an operation, or one transaction of a recipe. It is "served" if it succeeds, or if a comparison in
 * it does not match. harrow looks for three kinds of outage: of reads, of writes, and of all requests together.
 * Lease renewals and a target file's own operations are neither reads nor writes.
 *
 * Each check in outages.c says in which "intervals" service is owed, which answers "deliver" it, and which tries
 * "count". Nothing is owed before the workload's first served request has ended. A request consists of one or more
 * "tries", because a client tries again after a refusal. Only its last try can be served. A last call
 * (harness/run/drive/last_calls.h) is a request with one try.
 *
 * A "wait" begins with the first try at or after the previous delivery, and only the next delivery ends it. A fault
 * does not, nor does the end of the main phase. Its tries are those that begin in it. Only waits that begin in the
 * main phase are measured.
 *
 * If a fault ended a wait, a system that never serves again would pass whenever faults come more often than the
 * limit. */
#include "harness/run/judge/service/internal.h"

#define FAILURES_MIN 3u /* one or two tries can be lost with their connection */
#define CALL_PARTS 8u   /* a last call is late if it waits for one such part of the limit */

struct view { /* the requests among which a wait is measured */
    uint8_t class;
    bool skips_mismatches; /* successes may rightly be rare, so only the lower bound counts */
    bool trusts_unknown;   /* an answer from an unknown node ends a wait, so again only the lower bound counts */
};

static const struct view views[] = {
    {ANY_CLASS}, {REQUEST_WRITE}, {REQUEST_READ}, {REQUEST_WRITE, .skips_mismatches = true}};
#define VIEWS (sizeof views / sizeof *views)

struct seen_try {
    uint64_t start_ns, end_ns; /* start_ns is the key for sorting */
    const struct request *request;
    uint8_t node;
    bool served, is_last_call;
};

struct tries { /* by their start */
    struct seen_try *first, *end;
};

struct search { /* for the waits in one view */
    const struct owed *owed;
    struct view view;
    struct tries tries;
    struct times answers;
    bool has_unknown; /* answers that may have ended a wait, so that this view proves nothing */

    struct owed_wait *waits; /* only if the check allows misses */
    size_t waits_count, waits_capacity;
};

const struct request *next_sent_request(const struct service_facts *s, struct request_cursor *c) {
    bool has_request = c->requests < s->requests_count, has_call = c->last_calls < s->last_calls_count;
    if (has_call && (!has_request || s->last_calls[c->last_calls].sent_ns < s->requests[c->requests].sent_ns))
        return &s->last_calls[c->last_calls++];
    return has_request ? &s->requests[c->requests++] : nullptr;
}

static void add_tries(struct tries *all, const struct request *r, const struct request_try *first, size_t count,
                      bool is_last_call) {
    if (!count) *all->end++ = (struct seen_try){r->sent_ns, r->ended_ns, r, r->first_node, r->served, is_last_call};
    for (size_t i = 0; i < count; i++)
        *all->end++ =
            (struct seen_try){first[i].start_ns, first[i].end_ns, r, first[i].node, r->served && i + 1 == count};
}

static int order_tries(const void *left, const void *right) {
    const struct seen_try *a = left, *b = right;
    return a->start_ns != b->start_ns ? order_u64(a, b) : order_u32(&a->request->op, &b->request->op);
}

/* Returns the tries of the subject's requests and last calls. The caller frees `first`. */
static struct tries gather_tries(const struct timeline *t) {
    const struct service_facts *s = &t->facts->service;
    struct tries all;
    all.first = all.end = xmalloc((s->requests_count + s->tries_count + s->last_calls_count + 1) * sizeof *all.first);
    for (size_t i = 0, next = 0; i < s->requests_count; i++) {
        size_t first = next;
        while (next < s->tries_count && s->tries[next].request == i) next++;
        if (is_for_subject(t->subject, &s->requests[i]))
            add_tries(&all, &s->requests[i], next > first ? &s->tries[first] : nullptr, next - first, false);
    }
    for (size_t i = 0; i < s->last_calls_count; i++)
        if (is_for_subject(t->subject, &s->last_calls[i])) add_tries(&all, &s->last_calls[i], nullptr, 0, true);
    if (s->tries_count || s->last_calls_count)
        qsort(all.first, (size_t)(all.end - all.first), sizeof *all.first, order_tries);
    return all;
}

static bool is_mismatch(const struct request *r) {
    return r->served && !r->ok;
}

static struct search search_open(const struct owed *owed, struct tries all, struct view view) {
    struct search s = {owed, view};
    s.tries.first = s.tries.end = xmalloc((size_t)(all.end - all.first + 1) * sizeof *all.first);
    for (const struct seen_try *try = all.first; try < all.end; try++) {
        const struct request *r = try->request;
        if (!is_of_class(r, view.class) || (view.skips_mismatches && is_mismatch(r))) continue;
        *s.tries.end++ = *try;
        if (!try->served) continue;
        if (is_delivery(owed, r) || (view.trusts_unknown && r->last_node == NODE_NONE))
            times_add(&s.answers, r->ended_ns);
        else
            s.has_unknown |= r->last_node == NODE_NONE;
    }
    return s;
}

static void search_close(struct search *s) {
    free(s->tries.first);
    free(s->answers.ns);
    free(s->waits);
}

/* Whether the try reached the nodes that owe service. The failure of any other try says nothing about them.
 *
 * For `majority_serves`, a try counts if it goes to a healthy node over fault-free links, at the time of its start.
 *
 * For `available`, all tries count. But with `during`, a try does not count if its client was cut off at any time
 * until the try ended. A client is cut off if a healthy majority exists, but the client has a faulty link to every
 * healthy node. */
static bool try_counts(const struct owed *owed, const struct seen_try *try) {
    const struct timeline *t = owed->timeline;
    uint8_t client = try->request->endpoint;
    if (owed->check->kind == SERVICE_MAJORITY_SERVES) {
        const struct period *p = period_at(t, try->start_ns);
        return has_node(p->healthy, try->node) && !(p->damage.links[try->node] >> client & 1);
    }
    if (!owed->check->during) return true;

    for (const struct period *p = period_at(t, try->start_ns); p < t->end && p->from_ns < try->end_ns; p++) {
        uint32_t reachable = 0;
        EACH_PLACE(node, p->healthy) reachable |= ~p->damage.links[node] >> client & 1;
        if (p->healthy && !reachable) return false;
    }
    return true;
}

/* Returns the time that the failures prove. They are the tries that count, were not served, and began from from_ns
 * on and before until_ns. Fewer than three prove nothing, because they may have been lost with their connections.
 *
 * Three or more prove the time from the start of the first to the start of the last. The longest pause in which none
 * of them was open does not count, because it may separate two short outages. For example, three writes fail at
 * once, and the next write is sent and served 8 s later. This outage lasted 0 to 8 s. If a write fails every second
 * until then, it lasted 6 to 8 s. This assumes that the system did not recover unseen in the shorter pauses, too.
 *
 * But if one of them is a last call, they prove all the time from the start of the part to the start of the last.
 * harrow has then asked every node afresh, and the system still did not serve. It could have worked during a pause
 * only by recovering unseen and failing again within one interval, which counts as the same outage. */
static uint64_t proven_by_failures_ns(const struct owed *owed, struct tries tries, uint64_t from_ns,
                                      uint64_t until_ns) {
    const struct lateness *late = &owed->timeline->facts->late;
    uint64_t first_ns = 0, last_ns = 0, open_until_ns = 0, pause_ns = 0;
    size_t failures = 0;
    bool has_last_call = false;
    for (const struct seen_try *try = tries.first; try < tries.end && try->start_ns < until_ns; try++) {
        if (try->served || !try_counts(owed, try)) continue;
        if (failures++ == 0) first_ns = open_until_ns = try->start_ns;
        last_ns = try->start_ns;
        if (last_ns > open_until_ns) pause_ns = MAX(pause_ns, time_between(late, open_until_ns, last_ns).least);
        open_until_ns = MAX(open_until_ns, try->end_ns);
        has_last_call |= try->is_last_call;
    }
    if (failures < FAILURES_MIN) return 0;
    assert(last_ns < until_ns); /* so this time does not overlap the one that a served try proves */
    return has_last_call ? time_between(late, from_ns, last_ns).least
                         : time_between(late, first_ns, last_ns).least - pause_ns;
}

/* Returns the time that the tries of a wait prove of one part of it. The proof uses the tries that count and begin
 * in the part, and is the sum of two times:
 *
 * - Waiting. The time from the first try that was served, at the end of the part or later, until the end of the
 *   part. A try that is never served proves only the moment at which it was sent, because it may have been lost.
 * - Failing. What the failures before that first try prove, or all failures if there is no such try; see
 *   proven_by_failures_ns. A failure beside a try that was served proves nothing: a follower refuses what the leader
 *   serves.
 *
 * For example, a try that is sent at 1 s and served at 4 s proves 3 s. If it times out at 4 s instead, the system
 * may have dropped it and been back at 1.1 s.
 *
 * The whole part is proven if a last call waited for at least an eighth of the limit in it, and was served at its
 * end or later. Time in which harrow was late does not count towards that eighth. Such a call shows the same as one
 * that fails: the system could not serve a fresh request. A call that is served at once does not, since the system
 * may have been back long before. */
static uint64_t proven_ns(const struct owed *owed, struct tries tries, struct interval part) {
    const struct lateness *late = &owed->timeline->facts->late;
    BISECT(size_t, first, 0, (size_t)(tries.end - tries.first), tries.first[first].start_ns < part.from_ns);
    tries.first += first;

    uint64_t served_from_ns = part.to_ns;
    for (const struct seen_try *try = tries.first; try < tries.end && try->start_ns < part.to_ns; try++) {
        if (!try->served || try->end_ns < part.to_ns || !try_counts(owed, try)) continue;
        served_from_ns = MIN(served_from_ns, try->start_ns);
        if (try->is_last_call &&
            time_between(late, try->start_ns, part.to_ns).least >= owed->check->limit_ns / CALL_PARTS)
            return time_between(late, part.from_ns, part.to_ns).least;
    }
    return proven_by_failures_ns(owed, tries, part.from_ns, served_from_ns) +
           time_between(late, served_from_ns, part.to_ns).least;
}

/* If only writes failed, a wait for any request says nothing about reads. */
static uint8_t missing_class(struct view view, struct tries tries) {
    uint32_t failed = 0;
    for (const struct seen_try *try = tries.first; try < tries.end; try++)
        if (!try->request->served) failed |= 1u << try->request->class;
    return failed == 1u << REQUEST_WRITE ? REQUEST_WRITE : failed == 1u << REQUEST_READ ? REQUEST_READ : view.class;
}

/* A "part" of a wait is its overlap with one interval. The wait's upper bound is the sum of its parts, with overlaps
 * counted once. Its lower bound is the most that is proven of one part, because a fault between two parts may have
 * set a correct system back. For example, with a limit of 3 s:
 *
 *     owed      [0 s ....... 2 s)   fault   [4 s ....... 6 s ...
 *     tries      x   x   x   x    x   x   x  x   x   x   served
 *
 * This wait lasted about 2 to 4 s, so the check is undecided. The system may have been stuck throughout, or may have
 * needed 2 s twice.
 *
 * The result has the times of the part that proves most, if that decides. Otherwise it has those of all owed parts. */
static struct owed_wait measure_wait(const struct search *s, struct tries tries, struct interval wait) {
    const struct owed *owed = s->owed;
    struct owed_wait w = {
        .from_ns = UINT64_MAX, .op = tries.first->request->op, .class = missing_class(s->view, tries)};
    struct interval proven = {};
    for (const struct interval *i = owed_after(owed, wait.from_ns); i < owed->end && i->from_ns < wait.to_ns; i++) {
        struct interval part = {MAX(i->from_ns, wait.from_ns), MIN(i->to_ns, wait.to_ns)};
        assert(part.from_ns <= part.to_ns);
        uint64_t least_ns = s->has_unknown ? 0 : proven_ns(owed, tries, part);
        w.from_ns = MIN(w.from_ns, part.from_ns);
        w.to_ns = part.to_ns;
        if (least_ns <= w.ns.least) continue;
        w.ns.least = least_ns;
        proven = part;
    }
    bool has_upper_bound = !s->view.skips_mismatches && !s->view.trusts_unknown;
    w.ns.greatest = has_upper_bound ? owed_time_ns(owed, wait) : w.ns.least;
    assert(w.ns.least <= w.ns.greatest);

    if (w.ns.least > owed->check->limit_ns) {
        w.from_ns = proven.from_ns;
        w.to_ns = proven.to_ns;
    }
    if (owed->check->kind == SERVICE_MAJORITY_SERVES) w.nodes = period_at(owed->timeline, w.from_ns)->healthy;
    return w;
}

/* After the main phase, harrow may send nothing for a long time. So a wait that is not delivered by the end of the
 * main phase is measured only until its last try has ended, and at most until its delivery. A wait that is delivered
 * later is measured at least until the end of the main phase. A try that never ends lasts until then too, or has no
 * length if it begins later. Final operations that were served do not prolong a wait.
 *
 * For example, the main phase ends at 20 s, and the last try fails at 20.5 s. harrow waits for a node until 28 s,
 * and its first final read succeeds at once. The wait ends at 20.5 s, since nobody asked for anything after that.
 *
 * That relies on the last calls, which go on until a wait of `available` has ended. In a run that cannot make any,
 * such a wait may have lasted until a final operation or a probe of its class was served. */
static uint64_t watched_until_ns(const struct search *s, struct tries tries, uint64_t answer_ns) {
    const struct facts *f = s->owed->timeline->facts;
    if (answer_ns <= f->end_ns) return answer_ns;
    uint64_t until_ns = answer_ns == UINT64_MAX ? 0 : f->end_ns;
    if (s->owed->check->kind == SERVICE_AVAILABLE)
        until_ns = MAX(until_ns, f->recovery.unwatched_until_ns[s->view.class]);
    for (const struct seen_try *try = tries.first; try < tries.end; try++) {
        bool is_final = !try->is_last_call && try->request->sent_ns >= f->end_ns;
        if (is_final && try->request->served) continue;
        until_ns = MAX(until_ns, try->end_ns == UINT64_MAX ? MAX(f->end_ns, try->start_ns) : try->end_ns);
    }
    return MIN(until_ns, answer_ns);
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

/* `misses = 2` leaves out the two longest waits of each kind that a delivery ended, for each bound by itself.
 *
 * The true third longest wait is at least the third highest lower bound, and at most the third highest upper bound,
 * even if these belong to different waits. For example, waits of 1 to 9 s, 4 to 5 s and 6 to 7 s give 1 to 5 s. A
 * wait without a delivery is never left out, because it may have lasted for ever. */
static void add_without_misses(struct search *s, struct longest_wait *longest) {
    uint32_t misses = s->owed->check->misses;
    if (s->waits_count <= misses) return;
    qsort(s->waits, s->waits_count, sizeof *s->waits, longest_certain_first);
    if (s->waits[misses].ns.least > longest->certain.ns.least) longest->certain = s->waits[misses];
    qsort(s->waits, s->waits_count, sizeof *s->waits, longest_possible_first);
    if (s->waits[misses].ns.greatest > longest->possible.ns.greatest) longest->possible = s->waits[misses];
}

/* Measures a wait, unless it is too short to matter. Both of its bounds are at most its length. So once a wait of
 * 2 s is proven, one that lasted 10 ms can raise neither bound of the longest wait. This also holds with `misses`:
 * the wait that remains longest matters only if it exceeds 2 s, and then so do all that were left out before it. */
static void add_wait(struct search *s, struct tries tries, uint64_t previous_ns, uint64_t answer_ns,
                     struct outages *out) {
    const struct owed *owed = s->owed;
    struct interval wait = {tries.first->start_ns, watched_until_ns(s, tries, answer_ns)};
    assert(wait.from_ns <= wait.to_ns);
    if (wait.to_ns - previous_ns > owed->check->limit_ns && !s->view.skips_mismatches) {
        uint64_t gap_ns = owed_time_ns(owed, (struct interval){previous_ns, wait.to_ns});
        out->gap_ns = MAX(out->gap_ns, gap_ns);
        if (previous_ns && wait.to_ns - wait.from_ns > out->seen.to_ns - out->seen.from_ns) out->seen = wait;
    }

    if (wait.to_ns - wait.from_ns <= out->longest.certain.ns.least) return; /* it can change neither bound */
    struct owed_wait w = measure_wait(s, tries, wait);
    assert(!w.ns.least || w.from_ns <= w.to_ns);
    if (owed->check->misses && answer_ns != UINT64_MAX) {
        ARRAY_ROOM(s->waits, s->waits_count, s->waits_capacity);
        s->waits[s->waits_count++] = w;
    } else {
        longest_wait_add(&out->longest, w);
    }
}

/* Adds the waits that begin in the main phase. Returns search.has_unknown. */
static bool search_view(const struct owed *owed, struct tries all, struct view view, struct outages *out) {
    struct search s = search_open(owed, all, view);
    struct wait_cursor c = {s.tries.first, sizeof *s.tries.first, (size_t)(s.tries.end - s.tries.first), s.answers.ns,
                            s.answers.count};
    while (wait_next(&c, owed->timeline->facts->end_ns))
        add_wait(&s, (struct tries){s.tries.first + c.first_try, s.tries.first + c.end_try},
                 c.answer ? s.answers.ns[c.answer - 1] : 0, c.wait.end_ns, out);
    add_without_misses(&s, &out->longest);
    search_close(&s);
    return s.has_unknown;
}

/* Measures each kind of outage in its own view of the requests. Otherwise served reads would hide an outage of
 * writes.
 *
 * A comparison that does not match writes nothing, so a system may answer it while real writes fail. harrow
 * therefore also measures the waits for writes with these requests left out. Such a wait counts only with its lower
 * bound, because successful writes may be rare in a correct system.
 *
 * For `majority_serves`, an answer from an unknown node delivers only for the lower bound. It may have come from
 * either side, so the view is measured twice. Without such answers, the waits are as long as they can have been,
 * which gives the upper bound. With them, they are as short as they can have been. */
struct outages find_outages(const struct owed *owed) {
    struct tries all = gather_tries(owed->timeline);
    struct outages out = {};
    bool has_mismatches = false;
    for (const struct seen_try *try = all.first; try < all.end; try++) has_mismatches |= is_mismatch(try->request);

    for (const struct view *view = views; view < views + VIEWS; view++) {
        if (view->skips_mismatches && !has_mismatches) continue; /* it is the view of the writes */
        if (search_view(owed, all, *view, &out))
            search_view(owed, all, (struct view){view->class, view->skips_mismatches, .trusts_unknown = true}, &out);
    }
    free(all.first);
    return out;
}

/* Returns when the first part of a wait that is proven to be too long passed the limit, or 0 if there is none. */
static uint64_t first_overdue_ns(const struct owed *owed, struct tries tries, struct interval wait) {
    for (const struct interval *i = owed_after(owed, wait.from_ns); i < owed->end && i->from_ns < wait.to_ns; i++) {
        struct interval part = {MAX(i->from_ns, wait.from_ns), MIN(i->to_ns, wait.to_ns)};
        if (proven_ns(owed, tries, part) > owed->check->limit_ns) return part.from_ns + owed->check->limit_ns;
    }
    return 0;
}

/* Returns the time without a delivery in this view that includes all of `w`, or TROUBLE_NONE. Sets `op` to its first
 * operation. */
static struct diagnosis outage_around(const struct owed *owed, struct tries all, struct view view,
                                      const struct owed_wait *w, uint32_t *op) {
    view.trusts_unknown = true;
    struct search s = search_open(owed, all, view);
    uint64_t served_ns = times_last(&s.answers, w->from_ns), answer_ns = times_next(&s.answers, w->from_ns + 1);
    struct tries tries = s.tries;
    while (tries.first < tries.end && tries.first->start_ns < served_ns) tries.first++;
    while (tries.first < tries.end && tries.end[-1].start_ns >= answer_ns) tries.end--;

    struct diagnosis d = {};
    if (answer_ns >= w->to_ns && tries.first < tries.end) {
        struct interval wait = {tries.first->start_ns, MAX(watched_until_ns(&s, tries, answer_ns), w->to_ns)};
        d = (struct diagnosis){TROUBLE_OUTAGE, served_ns, wait.to_ns, MIN(wait.from_ns, w->from_ns),
                               first_overdue_ns(owed, tries, wait)};
        *op = tries.first->request->op;
    }
    search_close(&s);
    return d;
}

/* One kind of outage can lead to another: writes stop at 5 s, and reads stop at 15 s, when the server's queue is full.
 * Later parts of the two waits are equally long, so chance decides which one `w` belongs to. The diagnosis takes the
 * other wait if that also broke the limit, and had begun earlier by more than the limit. */
struct diagnosis whole_outage(const struct owed *owed, struct owed_wait *w) {
    struct tries all = gather_tries(owed->timeline);
    struct diagnosis found[VIEWS];
    uint32_t ops[VIEWS] = {};
    size_t best = VIEWS;
    for (size_t i = VIEWS; i-- > 0;) {
        found[i] = outage_around(owed, all, views[i], w, &ops[i]);
        if (found[i].trouble && views[i].class == w->class) best = i;
    }
    free(all.first);
    assert(best < VIEWS); /* `w` has a try of its class, and no delivery of it */

    for (size_t i = 0; i < VIEWS; i++)
        if (found[i].overdue_ns && found[i].noticed_ns + owed->check->limit_ns < found[best].from_ns) best = i;
    w->class = views[best].class;
    w->op = ops[best];
    if (found[best].overdue_ns >= w->from_ns + owed->check->limit_ns) found[best].overdue_ns = 0;
    return found[best];
}

uint64_t proven_outage_after_faults_ns(const struct facts *f) {
    if (f->tests.is_workload) return 0; /* a command may just be slow; the check `tests` has its limit */

    struct timeline t = {f, .subject = &(struct subject){}}; /* this check needs no periods */
    struct owed owed = {&t, &(struct service_check){SERVICE_AVAILABLE, .limit_ns = f->recovery.limit_ns}};
    struct tries all = gather_tries(&t), wait = all;
    uint64_t healed_ns = f->recovery.healed_ns, previous_ns = 0, answer_ns = UINT64_MAX, least_ns = 0;
    for (const struct seen_try *try = all.first; try < all.end; try++) {
        if (try->served && try->end_ns <= healed_ns) previous_ns = MAX(previous_ns, try->end_ns);
        if (try->served && try->end_ns > healed_ns) answer_ns = MIN(answer_ns, try->end_ns);
    }

    while (wait.first < wait.end && wait.first->start_ns < previous_ns) wait.first++;
    if (answer_ns != UINT64_MAX && wait.first < wait.end && wait.first->start_ns < answer_ns)
        least_ns = proven_ns(&owed, wait, (struct interval){MAX(wait.first->start_ns, healed_ns), answer_ns});
    free(all.first);
    return least_ns;
}
