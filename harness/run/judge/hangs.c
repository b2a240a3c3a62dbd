/* Decides whether an overdue request of a client program is a hang.
 *
 * It is one if it stayed open during a "quiet period" that is long enough. In a quiet period, no disturbance reaches
 * the program, and the request's node has served a similar request since the last one ended.
 *
 * A correct driver need not notice at once that the node serves again. TCP, and most loops that retry, double their
 * delay after each failure. So the next try may come as long after the node's return as the request had waited before
 * it, and the quiet period begins only then. For example, a request is sent at 10 s, and its node is cut off until
 * 13 s. The node serves another request at 13.5 s, so the quiet period begins at 17 s. */
#include "harness/run/judge/hangs.h"

#include <sys/param.h>

#include "harness/run/judge/recovery.h"

#define WAIT_NS_MIN (250 * NS_PER_MS)   /* the last try of an operation may get very little time */
#define LOCK_WAIT_NS (2 * NS_PER_S)     /* a database may look for a deadlock only after a second */
#define SLOW_FRACTION 5u                /* an answer is slow if it takes a fifth of the time of the quiet period */
#define BACKOFF_NS_MAX (120 * NS_PER_S) /* that of Linux's TCP */
#define SLOW_MACHINE_NS (3 * NS_PER_S)  /* in real time, a program may get no CPU time for a while */

/* Returns the workload's request for which the program got this one, or NULL for a request of harrow's own. */
static const struct request *find_request(const struct facts *f, const struct client_incident *x) {
    for (size_t i = f->service.requests_count; i-- > 0;) {
        const struct request *q = &f->service.requests[i];
        if (q->op + 1 == x->op && q->sent_ns <= x->from_ns) return q;
    }
    return nullptr;
}

static size_t first_sent_from(const struct service_facts *s, uint64_t time_ns) {
    size_t low = 0, high = s->requests_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (s->requests[middle].sent_ns < time_ns)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns when the node had served a request like `own` that was sent after that time, or UINT64_MAX. A read does not
 * stand for a write, which may still wait for a replica. The recovery shows that each node serves all that it must. */
static uint64_t served_again_ns(const struct facts *f, const struct request *own, uint8_t node, uint64_t after_ns) {
    const struct service_facts *s = &f->service;
    for (size_t i = own ? first_sent_from(s, after_ns) : SIZE_MAX; i < s->requests_count; i++) {
        const struct request *q = &s->requests[i];
        bool is_same_node = q->last_node == node || q->last_node == NODE_NONE;
        if (q->served && is_same_node && q->class == own->class && q->group == own->group) return q->ended_ns;
    }
    if (after_ns == UINT64_MAX || !f->recovery.health.wait.began || recovery_has_failed(f)) return UINT64_MAX;
    return MAX(after_ns, recovery_end_ns(&f->recovery, f->nodes));
}

/* Returns since when the request's connection may have been waiting. Earlier requests may have lost packets on it. */
static uint64_t waits_since_ns(struct disturbances all, uint64_t sent_ns) {
    uint64_t since_ns = sent_ns;
    for (const struct disturbance *d = all.list + all.count; d-- > all.list;) {
        if (!d->hits_packets || d->start_ns >= since_ns) continue;
        if (d->end_ns >= since_ns || since_ns - d->end_ns <= d->end_ns - d->start_ns) since_ns = d->start_ns;
    }
    return since_ns;
}

/* Whether the server was slow by itself. harrow cannot see whether a program waits for its server, but a slow server
 * also delays the requests that it answers. And two requests may wait for each other's locks. */
static bool server_was_slow(const struct facts *f, const struct client_incident *x, struct range period) {
    const struct client_incidents *all = &f->exits.clients;
    const struct history *h = f->history;
    uint64_t length_ns = period.greatest - period.least;
    if (length_ns < WAIT_NS_MIN) return true;
    for (const struct client_incident *other = all->list; other < all->list + all->count; other++) {
        bool overlaps = other->from_ns < period.greatest && period.least < other->time_ns;
        if (length_ns < LOCK_WAIT_NS && other != x && other->is_overdue && overlaps) return true;
    }
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] <= period.greatest + length_ns; op++) {
        bool has_answer = h->status[op] == OP_OK || h->status[op] == OP_FAIL;
        if (has_answer && h->complete_ns[op] >= MAX(h->invoke_ns[op], period.least) + length_ns / SLOW_FRACTION)
            return true;
    }
    return false;
}

/* A request that was never disturbed must be answered within its timeout. Any other gets a little more time. */
static enum hang judge_period(const struct facts *f, const struct client_incident *x, struct range period) {
    uint64_t needed_ns = x->time_ns - x->from_ns + (period.least > x->from_ns ? LOCK_WAIT_NS : 0);
    if (period.least > period.greatest || period.greatest - period.least < needed_ns) return HANG_NONE;
    if (server_was_slow(f, x, period)) return HANG_NONE;
    bool is_long = time_between(&f->late, period.least, period.greatest).least >= needed_ns + SLOW_MACHINE_NS;
    return is_long || !f->setup.machine.real_time ? HANG_CERTAIN : HANG_POSSIBLE;
}

enum hang hang_of(const struct facts *f, struct disturbances all, const struct client_incident *x) {
    assert(x->is_overdue);
    const struct request *own = find_request(f, x);
    uint64_t since_ns = waits_since_ns(all, x->from_ns), until_ns = MAX(x->until_ns, x->time_ns);
    uint64_t quiet_ns = x->from_ns;
    enum hang worst = HANG_NONE;
    for (const struct disturbance *d = all.list; d < all.list + all.count && d->start_ns <= until_ns; d++) {
        enum hang before = judge_period(f, x, (struct range){quiet_ns, d->start_ns});
        worst = MAX(worst, before);

        /* A driver that waits for the answer of a node that has died without a word is correct. */
        uint64_t served_ns = served_again_ns(f, own, x->node, d->end_ns);
        if (served_ns == UINT64_MAX || (d->is_silent && d->end_ns >= x->from_ns)) return worst;
        if (served_ns > since_ns) quiet_ns = MAX(quiet_ns, served_ns + MIN(served_ns - since_ns, BACKOFF_NS_MAX));
    }
    enum hang last = judge_period(f, x, (struct range){quiet_ns, until_ns});
    return MAX(worst, last);
}

uint64_t hang_wait_ns(uint64_t served_ns, uint64_t timeout_ns) {
    return MIN(served_ns, BACKOFF_NS_MAX) + timeout_ns + LOCK_WAIT_NS + SLOW_MACHINE_NS;
}
