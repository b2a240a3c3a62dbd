/* Finds the outages of a run: the times in which clients waited for longer than the threshold, and none got an answer.
 * See docs/reference/comparisons.md, under "Downtime and failover".
 *
 * harrow sees a system only through the requests that happen to be sent, so both ends of an outage are uncertain:
 *
 *     last answer     first try            last vain try     next answer
 *          |--------------|======================|================|
 *          the outage began here                 and ended here
 *
 * The double line is the wait, which is reported as the outage. The longer of the two uncertain times gives its
 * resolution. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/sort.h"
#include "history/figures/figures.h"
#include "history/reads.h"

#define CHANCE_TRIES_MAX 30u /* in a row; if a third of the load goes to sound routes, more are no accident */

enum wanted { ANY_REQUEST, READS, WRITES };

struct event { /* the start of a try, or an answer */
    uint64_t at_ns;
    uint32_t op;
    uint8_t region, node; /* its route */
    uint8_t class;        /* ANY_REQUEST if it is neither a read nor a write */
    bool answered : 1;    /* the operation, at any time */
    bool queued : 1;      /* it waited for a client */
    bool is_doomed : 1;   /* see mark_doomed */
};

struct work {
    const struct measure_input *in;
    const struct failover *failovers;
    uint64_t normal_ns, shortest_ns;
    struct event *tries, *answers; /* sorted */
    size_t tries_count, answers_count;
    struct event *selected_tries;
    uint64_t *selected_answers_ns;
    struct long_waits *out;
};

static void list_events(struct work *w, const struct due_operations *due) {
    const struct history *h = w->in->history;
    struct event *of_op = xcalloc(h->count + (size_t)1, sizeof *of_op);
    w->tries = xmalloc((h->count + (size_t)h->tries_count + 1) * sizeof *w->tries);
    w->answers = xmalloc((h->count + (size_t)1) * sizeof *w->answers);
    for (const struct due_operation *r = due->ops; r < due->ops + due->count; r++) {
        if (r->op == UNSENT) continue;
        enum wanted class = r->f >= OP_CUSTOM ? ANY_REQUEST : operation_is_read(h, r->op) ? READS : WRITES;
        struct event e = of_op[r->op] = (struct event){r->sent_ns,     r->op,       (uint8_t)r->region, h->node[r->op],
                                                       (uint8_t)class, r->answered, r->queued};
        e.at_ns = h->complete_ns[r->op];
        if (r->answered) w->answers[w->answers_count++] = e;
    }
    for (const struct try_record *t = h->tries; t && t < h->tries + h->tries_count; t++) {
        if (!history_is_load(h, t->op)) continue;
        struct event *e = &of_op[t->op];
        if (t->start_ns > e->at_ns) {
            e = &w->tries[w->tries_count++];
            *e = of_op[t->op];
            e->at_ns = t->start_ns;
        }
        e->node = t->node;
    }
    /* An operation that took no time begins no wait, which only the next answer could end. */
    for (uint32_t op = 0; op < h->count; op++)
        if (history_is_load(h, op) && (!of_op[op].answered || h->complete_ns[op] > of_op[op].at_ns))
            w->tries[w->tries_count++] = of_op[op];
    free(of_op);

    sort_by_u64(w->tries, w->tries_count, sizeof *w->tries);
    sort_by_u64(w->answers, w->answers_count, sizeof *w->answers);
}

static bool is_selected(const struct event *e, uint32_t region, enum wanted class) {
    return (region == LATENCY_ALL || e->region == region) && (class == ANY_REQUEST || e->class == class);
}

static struct wait_cursor select_events(const struct work *w, uint32_t region, enum wanted class) {
    struct wait_cursor c = {w->selected_tries, sizeof *w->selected_tries, .answers_ns = w->selected_answers_ns};
    for (const struct event *e = w->tries; e < w->tries + w->tries_count; e++)
        if (is_selected(e, region, class)) w->selected_tries[c.tries_count++] = *e;
    for (const struct event *e = w->answers; e < w->answers + w->answers_count; e++)
        if (is_selected(e, region, class)) w->selected_answers_ns[c.answers_count++] = e->at_ns;
    return c;
}

static uint64_t answer_ns(const struct work *w, const struct event *try) {
    return try->answered ? w->in->history->complete_ns[try->op] : UINT64_MAX;
}

static bool is_vain(const struct work *w, const struct event *try) {
    return answer_ns(w, try) - try->at_ns > 2 * w->normal_ns;
}

/* Returns the last time at which the cursor's wait shows that there was no service. That is its last vain try. But if
 * the system held the request that it answered first, it stood still until just before, although nobody may have tried
 * for a long time. */
static uint64_t down_until_ns(const struct work *w, const struct wait_cursor *c) {
    uint64_t vain_ns = c->wait.start_ns;
    bool was_held = c->wait.end_ns != UINT64_MAX;
    for (const struct event *try = w->selected_tries + c->first_try; try < w->selected_tries + c->end_try; try++) {
        if (is_vain(w, try))
            vain_ns = try->at_ns;
        else if (answer_ns(w, try) == c->wait.end_ns)
            was_held = false;
    }
    return was_held ? c->wait.end_ns - MIN(w->normal_ns, c->wait.end_ns) : vain_ns;
}

static void add_wait(const struct work *w, const struct wait_cursor *c, struct span when, uint32_t region) {
    uint64_t served_ns = MAX(c->answer ? c->answers_ns[c->answer - 1] : 0, w->in->warmup_ns);
    uint64_t down_ns = down_until_ns(w, c);
    struct long_wait wait = {when, .region = region};
    wait.when.end_ns -= failovers_hidden_ns(w->failovers, w->in->history->faults_count, when);
    wait.down_until_ns = MIN(MAX(down_ns, when.start_ns), wait.when.end_ns);

    assert(served_ns <= when.start_ns);
    wait.resolution_ns = w->normal_ns + MAX(when.start_ns - served_ns, when.end_ns - wait.down_until_ns);
    ARRAY_ROOM(w->out->items, w->out->count, w->out->capacity);
    w->out->items[w->out->count++] = wait;
}

/* Returns whether a later request was answered well before the wait ended. If not, the wait of some requests may be
 * chance. For example, a queue holds 200 ms of work, and its next 60 ms happen to be reads. Writes then get no answer
 * for 60 ms, although the system serves them like all requests. */
static bool was_overtaken(const struct work *w, struct span wait) {
    BISECT(size_t, at, 0, w->answers_count, w->answers[at].at_ns < wait.start_ns);
    for (; at < w->answers_count && w->answers[at].at_ns + w->normal_ns < wait.end_ns; at++)
        if (w->in->history->invoke_ns[w->answers[at].op] >= wait.start_ns) return true;
    return false;
}

/* Marks the selected tries whose route is known to be broken: an earlier try on it was in vain, and since then only
 * other routes have served. */
static void mark_doomed(const struct work *w, size_t tries_count, uint32_t region, enum wanted class) {
    uint64_t failing_since_ns[MEASURE_REGIONS_MAX][UINT8_MAX + 1], served_sent_ns = 0;
    memset(failing_since_ns, 0xff, sizeof failing_since_ns);
    const struct event *answer = w->answers;
    for (struct event *try = w->selected_tries; try < w->selected_tries + tries_count; try++) {
        for (; answer < w->answers + w->answers_count && answer->at_ns <= try->at_ns; answer++) {
            if (!is_selected(answer, region, class)) continue;
            failing_since_ns[answer->region][answer->node] = UINT64_MAX;
            served_sent_ns = MAX(served_sent_ns, w->in->history->invoke_ns[answer->op]);
        }

        uint64_t *since_ns = &failing_since_ns[try->region][try->node];
        try->is_doomed = *since_ns < served_sent_ns;
        if (is_vain(w, try)) *since_ns = MIN(*since_ns, try->at_ns);
    }
}

/* Returns whether the wait is only a pause in the schedule of the sound routes. For example, one region is down, and a
 * request of it fails. The next request of the others happens to be due 80 ms later, and is answered at once.
 *
 * That request must have had a client. Otherwise all clients were stuck, and the pause was no accident. */
static bool is_pause_of_sound_routes(const struct work *w, const struct wait_cursor *c) {
    bool ends_promptly = false;
    if (w->in->history->loops != LOOP_OPEN || c->end_try - c->first_try > CHANCE_TRIES_MAX) return false;
    for (const struct event *try = w->selected_tries + c->first_try; try < w->selected_tries + c->end_try; try++) {
        if (is_vain(w, try) ? !try->is_doomed : try->queued) return false;
        ends_promptly |= !is_vain(w, try);
    }
    return ends_promptly && is_vain(w, &w->selected_tries[c->first_try]);
}

static void add_waits(const struct work *w, uint32_t region, enum wanted class) {
    struct wait_cursor c = select_events(w, region, class);
    mark_doomed(w, c.tries_count, region, class);
    bool is_total = region == LATENCY_ALL && class == ANY_REQUEST;
    struct span *tested = &w->out->tested;
    while (wait_next(&c, w->in->main_ns)) {
        struct span when = {MAX(c.wait.start_ns, w->in->warmup_ns), MIN(c.wait.end_ns, w->in->main_ns)};
        if (when.start_ns >= when.end_ns) continue;
        if (region != LATENCY_ALL) w->out->regions |= 1u << region;
        if (!tested->end_ns) *tested = when;
        *tested = (struct span){MIN(tested->start_ns, when.start_ns), MAX(tested->end_ns, when.end_ns)};
        if (span_length_ns(when) <= w->shortest_ns || is_pause_of_sound_routes(w, &c)) continue;
        if (is_total || was_overtaken(w, when)) add_wait(w, &c, when, region);
    }
}

struct long_waits long_waits_find(const struct measure_input *in, const struct due_operations *due,
                                  const struct failover *failovers, uint64_t normal_ns, uint64_t shortest_ns) {
    struct long_waits out = {};
    struct work w = {in, failovers, normal_ns, shortest_ns, .out = &out};
    list_events(&w, due);
    w.selected_tries = xmalloc((w.tries_count + 1) * sizeof *w.selected_tries);
    w.selected_answers_ns = xmalloc((w.answers_count + 1) * sizeof *w.selected_answers_ns);

    /* Reads that go on must not hide an outage of writes, so each class has its own waits, too. */
    add_waits(&w, LATENCY_ALL, ANY_REQUEST);
    out.total_count = out.count;
    add_waits(&w, LATENCY_ALL, READS);
    add_waits(&w, LATENCY_ALL, WRITES);
    for (uint32_t region = 0; in->region_of_client && region < in->regions_count; region++)
        for (enum wanted wanted = ANY_REQUEST; wanted <= WRITES; wanted++) add_waits(&w, region, wanted);

    free(w.tries);
    free(w.answers);
    free(w.selected_tries);
    free(w.selected_answers_ns);
    return out;
}

/* Returns whether an outage of all requests contains all the evidence for this wait of some requests. For example,
 * nothing is served from 5 s to 8 s, and the next write after that happens to be due at 9 s. The writes have then
 * waited until 9 s, but nothing suggests that they would have failed after 8 s. */
static bool is_part_of_total_outage(const struct long_waits *all, const struct long_wait *wait,
                                    uint64_t late_after_ns) {
    BISECT(size_t, after, 0, all->total_count, all->items[after].when.start_ns <= wait->when.start_ns);
    const struct long_wait *total = after ? &all->items[after - 1] : nullptr;
    return total && span_length_ns(total->when) > late_after_ns && wait->when.start_ns < total->when.end_ns &&
           wait->down_until_ns <= total->when.end_ns;
}

/*| @term outage [checks/metric-definitions]
 *| A wait that is longer than `late_after`.
 *|
 *| A *wait* lasts from the first try that is sent after an answer until the next answer. Only the part after the
 *| warm-up and within the main phase counts. Its end moves back by the time that only the clients' timeouts added to a
 *| `failover`.
 *|
 *| harrow finds the waits of all requests, of reads alone and of writes alone, and merges the outages that overlap. A
 *| region has these outages, and also those of its own requests, reads and writes.
 *|
 *| A try is *in vain* if its request has no answer within twice the `normal-duration`. The *evidence* for a wait ends
 *| with the start of its last vain try. But if the wait ends with a request that had no other tries in it than vain
 *| ones, the evidence ends one normal duration before that answer.
 *|
 *| A wait of only some requests counts if it shows that they were worse off than the others. Another request must have
 *| been sent during it, and answered more than one normal duration before its end. And the wait's start and the end of
 *| its evidence must not lie within one outage of all requests.
 *|
 *| A *route* is a region of clients and a node. It is *broken* if a try on it was in vain, a request that was sent
 *| later has been answered, and none on this route has. In an open loop, a wait of up to 30 tries is ignored if only
 *| broken routes failed: it begins with a vain try, all its vain tries took such routes, and it has other tries, none
 *| of which waited for a client.
 *|
 *| The *resolution* says how far the start and the length of an outage can be from the truth. It is the normal duration
 *| plus the longer of two times: from the previous answer to the start, and from the end of the evidence to the next
 *| answer. A higher rate and more clients make it finer.
 *| @alias resolution */
struct long_wait *outages_among(const struct long_waits *all, uint32_t region, uint64_t late_after_ns, size_t *count) {
    struct long_wait *outages = xmalloc((all->count + 1) * sizeof *outages);
    size_t found = 0;
    for (size_t i = 0; i < all->count; i++) {
        const struct long_wait *wait = &all->items[i];
        if (span_length_ns(wait->when) <= late_after_ns || (wait->region != LATENCY_ALL && wait->region != region))
            continue;
        if (i < all->total_count || !is_part_of_total_outage(all, wait, late_after_ns)) outages[found++] = *wait;
    }
    qsort(outages, found, sizeof *outages, order_u64);

    *count = 0;
    for (size_t i = 0; i < found; i++) {
        struct long_wait *last = *count ? &outages[*count - 1] : nullptr;
        if (last && outages[i].when.start_ns < last->when.end_ns) {
            last->when.end_ns = MAX(last->when.end_ns, outages[i].when.end_ns);
            last->resolution_ns = MAX(last->resolution_ns, outages[i].resolution_ns);
        } else {
            outages[(*count)++] = outages[i];
        }
    }
    return outages;
}

struct long_wait *outages_find(const struct measure_input *in, const struct due_operations *due, uint64_t late_after_ns,
                               size_t *count) {
    struct failover *failovers = failovers_find(in);
    struct long_waits all = long_waits_find(in, due, failovers, normal_duration_of(in, due).ns, late_after_ns);
    struct long_wait *outages = outages_among(&all, LATENCY_ALL, late_after_ns, count);
    free(all.items);
    free(failovers);
    return outages;
}
