/* Lists the requests of a run, sent or not, each with the range of its latency. docs/reference/comparisons.md defines
 * latency, and the description above set_range defines the lower end of the range.
 *
 * A request that waited for a client would have been faster with more clients, unless the system stood still. The
 * evidence for that is its stream: the operations of the same kind from the same origin. Each kind has its own stream,
 * because a stall of writes does not show that reads stalled, too.
 *
 * A verdict must not depend on whether a run keeps its tries, so for a check, only the flag `timeout` uses them. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/sort.h"
#include "history/figures/figures.h"

#define UNSENT_MIN 10u            /* a smaller estimate can be chance, since operations become due at random times */
#define UNSENT_STEP_NS NS_PER_MS  /* unsent requests that are closer together share an entry */
#define UNSENT_ENTRIES_MAX 65536u /* for one record; only an estimate covers so much time */
#define TIMEOUT_PARTS 10u         /* one in this many parts of a latency is negligible */
#define VAIN_TRIES_MIN 2u         /* after a failure; fewer of one kind may have been lost by chance */

struct stream {
    struct stream_op {
        uint64_t first_answer_ns; /* to this operation or a later one; UINT64_MAX if there is none */
        uint32_t op;
    } *ops; /* in the order in which they were sent */
    size_t count, capacity;
    int64_t credit; /* see next_kind */
};

struct work {
    const struct measure_input *in;
    const struct history *h;
    struct due_operations *d;
    uint32_t kinds;
    bool *answered;               /* by operation */
    size_t sent;                  /* the first entries of d->ops are the operations */
    struct stream *streams;       /* by origin and kind; the next two point into this array */
    struct stream *of_kind, *all; /* from all origins */
    struct failover *failovers;
};

size_t operations_sent(const struct history *h, uint64_t main_ns) {
    size_t sent = first_at_or_after(h->invoke_ns, h->count, main_ns);
    while (sent && !history_is_load(h, (uint32_t)sent - 1)) sent--;
    return sent;
}

size_t operations_sent_late(const struct history *h, size_t sent) {
    size_t late = 0;
    for (size_t op = 0; op < sent; op++)
        late += !h->extra[op] && h->invoke_ns[op] > h->intended_ns[op] + LATE_WINDOW_NS;
    return late;
}

/* For imports and runs of earlier releases. They dropped nothing, so all unsent requests follow the last sent one. */
static struct unsent_requests estimate_unsent(const struct history *h, uint64_t main_ns) {
    const struct unsent_requests none = {};
    size_t sent = operations_sent(h, main_ns);
    if (h->loops || sent == 0) return none;
    uint64_t first_ns = h->intended_ns[0], last_ns = h->intended_ns[sent - 1];
    /* If an operation waited for a client, the loop is open even if the scenario does not say so. */
    if (!h->open_loop && h->invoke_ns[sent - 1] < last_ns + QUEUED_MIN_NS && operations_sent_late(h, sent) == 0)
        return none;
    bool busy_to_the_end = h->status[sent - 1] == OP_PENDING || h->complete_ns[sent - 1] >= main_ns;
    if (!busy_to_the_end || last_ns <= first_ns || last_ns >= main_ns) return none;
    double count = (double)(sent - 1) * (double)(main_ns - last_ns) / (double)(last_ns - first_ns);
    if (count < UNSENT_MIN) return none;
    return (struct unsent_requests){last_ns, main_ns - 1, .count = (uint32_t)MIN(count, UINT32_MAX)};
}

uint64_t latency_unsent(const struct history *h, uint64_t main_ns) {
    uint64_t count = estimate_unsent(h, main_ns).count;
    for (uint32_t i = 0; i < h->unsent_count; i++) count += h->unsent[i].count;
    return count;
}

static uint64_t time_between(uint64_t from_ns, uint64_t to_ns) {
    return to_ns > from_ns ? to_ns - from_ns : 0;
}

/* The pinned clients of a region take its nodes in turn. */
static uint32_t origins_in(const struct measure_input *in, uint32_t region) {
    uint32_t nodes = 0;
    for (uint32_t node = 0; node < in->pinned_nodes; node++)
        nodes += !in->region_of_node || in->region_of_node[node] == region;
    return MAX(nodes, 1);
}

static struct due_operation *add_request(struct work *w, struct due_operation r, uint32_t process) {
    const struct measure_input *in = w->in;
    uint32_t slot = in->clients ? process % in->clients : 0, nodes = MAX(in->pinned_nodes, 1);
    r.region = in->region_of_client ? in->region_of_client[slot] : 0;
    r.origin = r.region * nodes + slot % origins_in(in, r.region);
    assert(r.origin < w->d->origins);
    ARRAY_ROOM(w->d->ops, w->d->count, w->d->capacity);
    w->d->ops[w->d->count] = r;
    return &w->d->ops[w->d->count++];
}

static struct stream *stream_of(const struct work *w, const struct due_operation *r) {
    return &w->streams[r->origin * w->kinds + r->f];
}

static bool is_failed_custom(const struct history *h, uint32_t op) {
    return h->f[op] >= OP_CUSTOM && h->status[op] == OP_FAIL;
}

/* A recipe may fail because of what it was told, for example that a lock is held. That is an answer, too. */
static bool *find_answered(const struct measure_input *in) {
    const struct history *h = in->history;
    bool *answered = xcalloc(h->count + (size_t)1, sizeof *answered);
    for (uint32_t i = 0; i < h->tries_count; i++) answered[h->tries[i].op] = h->tries[i].outcome == TRY_ANSWERED;
    const bool *last_step = in->last_step_answered ? in->last_step_answered : answered;
    for (uint32_t op = 0; op < h->count; op++)
        answered[op] = history_answered(h, op) || (is_failed_custom(h, op) && last_step[op]);
    return answered;
}

static void add_to_stream(const struct work *w, struct stream *s, uint32_t op) {
    ARRAY_ROOM(s->ops, s->count, s->capacity);
    s->ops[s->count++] = (struct stream_op){w->answered[op] ? w->h->complete_ns[op] : UINT64_MAX, op};
}

static void list_operations(struct work *w) {
    const struct history *h = w->h;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!history_is_load(h, op)) continue;
        struct due_operation r = {h->intended_ns[op], h->invoke_ns[op], .op = op, .count = 1, .f = h->f[op]};
        r.answered = w->answered[op];
        add_to_stream(w, stream_of(w, add_request(w, r, h->process[op])), op);
        add_to_stream(w, &w->of_kind[r.f], op);
        add_to_stream(w, w->all, op);
    }
    w->sent = w->d->count;
}

static void find_first_answers(struct work *w) {
    for (struct stream *s = w->streams; s <= w->all; s++)
        for (size_t i = s->count; i-- > 1;)
            s->ops[i - 1].first_answer_ns = MIN(s->ops[i - 1].first_answer_ns, s->ops[i].first_answer_ns);
}

static size_t first_sent_from(const struct work *w, const struct stream *s, uint64_t from_ns) {
    BISECT(size_t, at, 0, s->count, w->h->invoke_ns[s->ops[at].op] < from_ns);
    return at;
}

/* An answered read does not show that a write would have been answered. An unsent request could be of any kind. */
static uint64_t latency_with_retry_ns(const struct work *w, const struct due_operation *r, uint64_t failed_ns) {
    const struct stream *s = r->op == UNSENT ? w->all : &w->of_kind[r->f];
    size_t retry = first_sent_from(w, s, failed_ns);
    uint64_t answer_ns = retry < s->count ? MIN(s->ops[retry].first_answer_ns, w->in->main_ns) : w->in->main_ns;
    return time_between(r->due_ns, MAX(failed_ns, answer_ns));
}

/* The vain tries of a span are those that were sent before the one that was answered first. Returns when the last was
 * sent, or the start of the span if there are too few. */
static uint64_t last_vain_try_ns(const struct work *w, const struct stream *s, struct span when, size_t tries_min) {
    size_t first = first_sent_from(w, s, when.start_ns), limit = first_sent_from(w, s, when.end_ns);
    if (first == s->count) return when.start_ns;
    uint64_t answer_ns = s->ops[first].first_answer_ns;
    BISECT(size_t, later, first, s->count, s->ops[later].first_answer_ns == answer_ns);
    size_t end = MIN(answer_ns == UINT64_MAX ? later : later - 1, limit);
    return end >= first + tries_min ? w->h->invoke_ns[s->ops[end - 1].op] : when.start_ns;
}

/* Returns until when other requests show that a retry would have failed. Under a light load, the next answer may come
 * much later. If a kind is rare, each try may meet another fault, which says nothing about the time between them. */
static uint64_t refused_until_ns(const struct work *w, const struct due_operation *r, uint64_t failed_ns) {
    const struct history *h = w->h;
    BISECT(uint32_t, next, 0, h->faults_count, h->faults[next].start_ns <= failed_ns);
    struct span same_faults = {failed_ns, next < h->faults_count ? h->faults[next].start_ns : UINT64_MAX};
    uint64_t kind_ns = last_vain_try_ns(w, &w->of_kind[r->f], same_faults, VAIN_TRIES_MIN);
    uint64_t all_ns = last_vain_try_ns(w, w->all, (struct span){failed_ns, UINT64_MAX}, 1);
    return MAX(kind_ns, all_ns);
}

/* Returns the last operation of the request's stream that was sent by at_ns, or NULL. */
static const struct stream_op *last_sent_by(const struct work *w, const struct due_operation *r, uint64_t at_ns) {
    const struct stream *s = stream_of(w, r);
    BISECT(size_t, after, 0, s->count, w->h->invoke_ns[s->ops[after].op] <= at_ns);
    return after ? &s->ops[after - 1] : nullptr;
}

/* Returns for how much longer the stream stood still when the request became due. */
static uint64_t stall_ns(const struct work *w, const struct due_operation *r) {
    const struct stream_op *before = last_sent_by(w, r, r->due_ns);
    return before ? time_between(r->due_ns, before->first_answer_ns) : 0;
}

/*| @term too-few-clients [checks/metric-definitions]
 *| The mark `~` on a percentile, which says that it would have been different with more clients.
 *|
 *| The *least latency* of a request estimates how long it would have taken with enough clients. A percentile is marked
 *| `~` if it is more than 10 % above the same percentile of the least latencies, or if `diverted-requests` lower it.
 *|
 *| If a request did not wait for a client, its least latency is its latency. Otherwise harrow looks at *similar*
 *| requests: those of the same kind from the same region, or to the same node if clients are pinned. The least latency
 *| is the longer of these two times, but never more than the latency:
 *|
 *| - The time that the request took once it had a client. For a failed request, this includes the retry. For an unsent
 *|   request, harrow uses the latest similar request that had been answered by the due time.
 *| - The time from when the request was due until a similar request was answered. harrow considers the last similar
 *|   request sent by the due time, and all later ones. This time does not apply to failed requests.
 *|
 *| The second time keeps a stall of the system from being blamed on the clients. For example, a write is due at 6 s and
 *| is sent at 8.1 s. The previous write was sent at 5 s, and no write was answered until 8 s. Even with a free client,
 *| the write would have taken 2 s.
 *|
 *| If all clients of a region or node are waiting for lost requests, harrow cannot see when the system recovers. The
 *| least latency can then be too high by up to the client timeout, and harrow may not notice that there were too few
 *| clients.
 *| @alias least-latency */

static void set_range(const struct work *w, struct due_operation *r, uint64_t queued_ns) {
    uint64_t end_ns = w->h->status[r->op] == OP_PENDING ? MAX(r->sent_ns, w->in->main_ns) : w->h->complete_ns[r->op];
    uint64_t stalled_ns = queued_ns ? stall_ns(w, r) : 0;
    r->queued = queued_ns > QUEUED_MIN_NS;
    if (r->answered) {
        r->latency_ns = time_between(r->due_ns, end_ns);
        r->proven_ns = r->least_ns = MIN(r->latency_ns, MAX(r->latency_ns - queued_ns, stalled_ns));
    } else {
        /* A target file's own operation may fail rightly, so repeated failures prove no outage. */
        uint64_t failed_ns = end_ns - queued_ns;
        uint64_t tried_ns = is_failed_custom(w->h, r->op) ? failed_ns : refused_until_ns(w, r, failed_ns);
        r->latency_ns = latency_with_retry_ns(w, r, end_ns);
        r->least_ns = latency_with_retry_ns(w, r, failed_ns);
        tried_ns = MAX(tried_ns, r->due_ns + MIN(stalled_ns, queued_ns));
        r->proven_ns = MIN(r->least_ns, time_between(r->due_ns, tried_ns));
    }
}

/* An operation waited for its client only until that was free; in real time, harrow itself adds a little. A closed
 * loop has no schedule that more clients could keep. */
static void set_ranges(struct work *w) {
    const struct history *h = w->h;
    struct map64 free_at = {}; /* by client */
    struct due_operation *r = w->d->ops;
    for (uint32_t op = 0; op < h->count; op++) {
        uint32_t client = w->in->clients ? h->process[op] % w->in->clients : h->process[op];
        uint64_t *free_ns = map64_put(&free_at, client, &(bool){});
        uint64_t queued_ns = time_between(h->intended_ns[op], MIN(*free_ns, h->invoke_ns[op]));
        if (history_is_load(h, op)) set_range(w, r++, h->loops == LOOP_CLOSED ? 0 : queued_ns);
        *free_ns = h->complete_ns[op];
    }
    map64_free(&free_at);
}

/* Whether a timeout during `waited` makes up the latency, or went on while the cluster could serve. */
static bool is_set_by_timeout(const struct work *w, const struct due_operation *r, struct span waited) {
    const struct stream_op *own = last_sent_by(w, r, r->sent_ns);
    uint64_t small_ns = r->latency_ns / TIMEOUT_PARTS;
    return time_between(waited.start_ns, waited.end_ns) > r->latency_ns - small_ns ||
           (own && time_between(own->first_answer_ns, waited.end_ns) > small_ns) ||
           failovers_hidden_ns(w->failovers, w->h->faults_count, waited) > small_ns;
}

static void mark_timeouts(struct work *w) {
    const struct history *h = w->h;
    struct due_operation *ops = w->d->ops;
    for (const struct try_record *t = h->tries; t && t < h->tries + h->tries_count; t++) {
        if (t->outcome != TRY_TIMEOUT || !history_is_load(h, t->op)) continue;
        BISECT(size_t, at, 0, w->sent, ops[at].op < t->op);
        struct due_operation *r = &ops[at];
        bool gave_up = !r->answered && time_between(t->end_ns, h->complete_ns[t->op]) < r->latency_ns / TIMEOUT_PARTS;
        r->timeout |= is_set_by_timeout(w, r, (struct span){gave_up ? r->due_ns : t->start_ns, t->end_ns});
    }
    for (struct due_operation *r = ops; r < ops + w->d->count; r++) {
        struct span all = {r->due_ns, r->due_ns + r->latency_ns};
        r->timeout |= r->dropped && is_set_by_timeout(w, r, (struct span){r->due_ns, r->sent_ns});
        if (r->sent_ns > r->due_ns + QUEUED_MIN_NS) /* its client had the timeout */
            r->timeout |= failovers_hidden_ns(w->failovers, h->faults_count, all) > r->latency_ns / TIMEOUT_PARTS;
    }
}

/* Returns the kind that has got the least of its share of the origin's unsent requests so far. */
static uint16_t next_kind(struct work *w, const struct due_operation *r) {
    struct stream *streams = &w->streams[(size_t)r->origin * w->kinds];
    uint32_t best = 0;
    for (uint32_t f = 0; f < w->kinds; f++) {
        streams[f].credit += (int64_t)w->of_kind[f].count * r->count;
        if (streams[f].credit > streams[best].credit) best = f;
    }
    streams[best].credit -= (int64_t)w->sent * r->count;
    return (uint16_t)best;
}

static void set_unsent_range(const struct work *w, struct due_operation *r) {
    const struct history *h = w->h;
    const struct stream *s = stream_of(w, r);
    uint64_t stalled_ns = stall_ns(w, r), usual_ns = 0;
    BISECT(size_t, open, 0, s->count, s->ops[open].first_answer_ns <= r->due_ns);
    if (open) usual_ns = time_between(h->invoke_ns[s->ops[open - 1].op], s->ops[open - 1].first_answer_ns);
    r->latency_ns = latency_with_retry_ns(w, r, r->sent_ns);
    r->proven_ns = r->least_ns = MIN(r->latency_ns, MAX(usual_ns, stalled_ns));
    r->queued = r->sent_ns > r->due_ns + QUEUED_MIN_NS;
    r->hopeless = r->dropped && stalled_ns >= r->sent_ns - r->due_ns;
}

/* Spreads the requests evenly over their time. Estimated ones take the clients of the operations in turn. */
static void add_unsent(struct work *w, struct unsent_requests u, bool estimated) {
    uint64_t span_ns = time_between(u.first_ns, u.last_ns);
    uint64_t entries = MIN(MIN(u.count, UNSENT_ENTRIES_MAX), span_ns / UNSENT_STEP_NS + 1);
    for (uint64_t i = 0; i < entries; i++) {
        uint32_t process = estimated && w->sent ? w->h->process[w->d->ops[i % w->sent].op] : u.client;
        struct due_operation *r = add_request(w, (struct due_operation){.op = UNSENT, .dropped = u.waited_ns}, process);
        r->due_ns = u.first_ns + (i ? span_ns / (entries - 1) * i : 0);
        r->sent_ns = r->dropped ? r->due_ns + u.waited_ns : MAX(r->due_ns, w->in->main_ns);
        r->count = (uint32_t)(u.count * (i + 1) / entries - u.count * i / entries);
        r->f = next_kind(w, r);
        set_unsent_range(w, r);
    }
}

static int by_due_time(const void *left, const void *right) {
    const struct due_operation *a = left, *b = right;
    if (a->due_ns != b->due_ns) return order_u64(&a->due_ns, &b->due_ns);
    return a->op != b->op ? order_u32(&a->op, &b->op) : order_u32(&a->origin, &b->origin);
}

/* Faults are in the order of their starts. */
static void mark_faults(const struct history *h, struct due_operations *d) {
    uint32_t next = 0;
    uint64_t calm_from_ns = 0;
    for (struct due_operation *r = d->ops; r < d->ops + d->count; r++) {
        for (; next < h->faults_count && h->faults[next].start_ns <= r->due_ns; next++)
            calm_from_ns = MAX(calm_from_ns, h->faults[next].end_ns);
        r->overlaps_fault = r->due_ns < calm_from_ns ||
                            (next < h->faults_count && h->faults[next].start_ns <= r->due_ns + r->latency_ns);
    }
}

void due_operations_init(struct due_operations *d, const struct measure_input *in) {
    const struct history *h = in->history;
    *d = (struct due_operations){.origins = MAX(in->regions_count, 1) * MAX(in->pinned_nodes, 1)};
    d->capacity = h->count + (size_t)1;
    d->ops = xmalloc(d->capacity * sizeof *d->ops);
    struct work w = {in, h, d, .kinds = OP_CUSTOM + h->custom_count, .failovers = failovers_find(in)};
    w.answered = find_answered(in);
    w.streams = xcalloc((d->origins + (size_t)1) * w.kinds + 1, sizeof *w.streams);
    w.of_kind = w.streams + (size_t)d->origins * w.kinds;
    w.all = w.of_kind + w.kinds;

    list_operations(&w);
    find_first_answers(&w);
    set_ranges(&w);
    mark_diverted(d, in);
    for (uint32_t i = 0; i < h->unsent_count; i++) add_unsent(&w, h->unsent[i], false);
    add_unsent(&w, estimate_unsent(h, in->main_ns), true);
    mark_timeouts(&w);
    for (struct stream *s = w.streams; s <= w.all; s++) free(s->ops);
    free(w.answered);
    free(w.streams);
    free(w.failovers);

    qsort(d->ops, d->count, sizeof *d->ops, by_due_time);
    mark_faults(h, d);
}

void due_operations_free(struct due_operations *d) {
    free(d->ops);
    arena_free(&d->sorted);
}

/* The origins share the clients evenly, so each needs as many as the one with the most requests in flight. If a request
 * of the start had to wait until after it, the percentiles count it, and so the start needs enough clients, too.
 * The nodes of an origin also share its clients evenly, so each needs as many as one that is stuck. */
uint32_t clients_needed(const struct due_operations *d, uint64_t from_ns) {
    BISECT(size_t, first, 0, d->count, d->ops[first].due_ns < from_ns);
    for (size_t i = 0; i < first; i++)
        if (is_after_start(&d->ops[i], from_ns)) first = 0;
    size_t count = d->count - first, ended = 0;
    struct request_end {
        uint64_t at_ns;
        const struct due_operation *request;
    } *ends = xmalloc((count + 1) * sizeof *ends);
    const struct due_operation *ops = d->ops + first;
    for (size_t i = 0; i < count; i++)
        ends[i] = (struct request_end){ops[i].due_ns + MAX(ops[i].least_ns, d->stuck_ns), &ops[i]};
    sort_by_u64(ends, count, sizeof *ends);

    uint64_t *in_flight = xcalloc(d->origins, sizeof *in_flight), most = 0, origins = 0;
    bool *has_load = xcalloc(d->origins, sizeof *has_load);
    for (const struct due_operation *r = ops; r < ops + count; r++) {
        for (; ended < count && ends[ended].at_ns < r->due_ns; ended++)
            in_flight[ends[ended].request->origin] -= ends[ended].request->count;
        in_flight[r->origin] += r->count;
        origins += !has_load[r->origin];
        has_load[r->origin] = true;
        most = MAX(most, in_flight[r->origin]);
    }
    free(has_load);
    free(in_flight);
    free(ends);
    return (uint32_t)MIN(most * origins, UINT32_MAX);
}
