/* The timing of a history: its tries, its start and its latencies. Count, maximum and mean are exact. */
#include "history/lists.h"

#include <stdlib.h>
#include <sys/param.h>

#define FIRST_ANSWER_MAX_NS (5 * NS_PER_S) /* enough for several elections, even with timeouts of a second */

uint8_t history_asked_node(const struct history *h, uint32_t op) {
    for (uint32_t i = h->tries_count; h->node[op] == NODE_NONE && i-- > 0 && h->tries[i].end_ns >= h->invoke_ns[op];)
        if (h->tries[i].op == op) return h->tries[i].node;
    return h->node[op];
}

void history_add_try(struct history *h, struct try_record t) {
    if (t.op >= h->count) return;
    ARRAY_ROOM(h->tries, h->tries_count, h->tries_capacity);
    h->tries[h->tries_count++] = t;
}

const char *const history_part_names[LATENCY_PARTS] = {"network", "disk", "queue", "retry", "cpu", "client"};

uint64_t parts_sum_ns(const struct try_parts *p) {
    uint64_t sum_ns = 0;
    for (size_t part = 0; part < LATENCY_PARTS; part++) sum_ns += p->ns[part];
    return sum_ns;
}

static int slowest_first(const void *left, const void *right) {
    const struct try_parts *a = left, *b = right;
    uint64_t a_ns = parts_sum_ns(a), b_ns = parts_sum_ns(b);
    return a_ns != b_ns ? order_u64(&b_ns, &a_ns) : order_u32(&a->op, &b->op);
}

/* Operations that were due before the first answer are not among the slowest, because reports leave out the start. */
void history_add_parts(struct history *h, struct try_parts p, uint64_t now_ns) {
    if (p.op >= h->count || !history_is_load(h, p.op)) return;
    uint64_t due_ns = h->intended_ns[p.op];
    bool only_slowest = h->keeps_parts == PARTS_OF_SLOWEST;
    if (!h->first_parts_ns) h->first_parts_ns = now_ns;
    if (only_slowest && (due_ns < h->first_parts_ns || now_ns - due_ns <= h->parts_floor_ns)) return;

    p.ns[PART_CLIENT] = h->invoke_ns[p.op] - due_ns;
    assert(parts_sum_ns(&p) <= now_ns - due_ns);
    p.ns[PART_LEADER] += now_ns - due_ns - parts_sum_ns(&p);
    ARRAY_ROOM(h->parts, h->parts_count, h->parts_capacity);
    h->parts[h->parts_count++] = p;

    if (!only_slowest || h->parts_count < 2 * SLOWEST_PARTS_KEPT) return;
    qsort(h->parts, h->parts_count, sizeof *h->parts, slowest_first);
    h->parts_count = SLOWEST_PARTS_KEPT;
    h->parts_floor_ns = parts_sum_ns(&h->parts[h->parts_count - 1]);
}

void history_add_unsent(struct history *h, struct unsent_requests u) {
    assert(u.count > 0 && u.first_ns <= u.last_ns);
    ARRAY_ROOM(h->unsent, h->unsent_count, h->unsent_capacity);
    h->unsent[h->unsent_count++] = u;
}

static uint64_t first_due_ns(const struct history *h, uint64_t main_ns) {
    uint32_t first = 0;
    while (first < h->count && h->extra[first]) first++;
    return first < h->count && h->intended_ns[first] < main_ns ? h->intended_ns[first] : 0;
}

/*| @term warm-up [checks/metric-definitions]
 *| The start of a run, which the metrics exclude so that the first election counts as neither latency nor downtime.
 *|
 *| Without `--warmup`, the warm-up ends at the earliest of these times:
 *|
 *| - when the initial backlog is gone: all operations that were due before the first answer have ended, and no
 *|   operation is waiting to be sent. The operations that were sent before then must have ended, too, since they met
 *|   that backlog. But harrow waits for them only as long as the backlog has lasted since the first answer;
 *| - at the first fault after the first answer;
 *| - after a quarter of the time between the first request and the end of the main phase;
 *| - 5 s after the first request, if nothing has been answered by then.
 *|
 *| A request belongs to the warm-up if it was due before the warm-up ended, and was sent or dropped by then.
 *| @alias warmup */

uint64_t history_start_limit_ns(const struct history *h, uint64_t main_ns) {
    uint64_t due_ns = first_due_ns(h, main_ns), quarter_ns = (main_ns - due_ns) / 4;
    return due_ns + (FIRST_ANSWER_MAX_NS < quarter_ns ? FIRST_ANSWER_MAX_NS : quarter_ns);
}

uint64_t history_start_ns(const struct history *h, uint64_t main_ns) {
    uint64_t due_ns = first_due_ns(h, main_ns), limit_ns = due_ns + (main_ns - due_ns) / 4;
    uint64_t first_ns = history_start_limit_ns(h, main_ns);
    uint64_t latest_ns = first_ns;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] < first_ns; op++)
        if (!h->extra[op] && history_answered(h, op) && h->complete_ns[op] < first_ns) first_ns = h->complete_ns[op];
    if (first_ns == latest_ns) return latest_ns; /* the rest of the wait is an outage */
    for (uint32_t i = 0; i < h->faults_count; i++)
        if (h->faults[i].start_ns >= first_ns && h->faults[i].start_ns < limit_ns) limit_ns = h->faults[i].start_ns;
    uint64_t end_ns = first_ns;
    for (uint32_t op = 0; op < h->count && end_ns < limit_ns; op++) {
        if (!history_is_load(h, op)) continue;
        uint64_t until_ns = h->intended_ns[op] < first_ns ? h->complete_ns[op] : h->invoke_ns[op];
        if (h->intended_ns[op] < end_ns && until_ns > end_ns) end_ns = until_ns;
    }
    if (end_ns >= limit_ns) return limit_ns;

    /* Over slow links, the clients are still opening their sessions. */
    uint64_t settled_ns = end_ns;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] < end_ns; op++)
        if (history_is_load(h, op)) settled_ns = MAX(settled_ns, h->complete_ns[op]);
    return MIN(settled_ns, MIN(end_ns + (end_ns - first_ns), limit_ns));
}

struct quantiles history_latency(const struct history *h, uint16_t f, uint64_t from_ns) {
    struct histogram *all = xcalloc(1, sizeof *all);
    unsigned __int128 sum = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] != OP_OK || (f != UINT16_MAX && h->f[op] != f)) continue;
        if (h->extra[op] || h->intended_ns[op] < from_ns) continue;
        uint64_t latency_ns = h->complete_ns[op] - h->intended_ns[op];
        histogram_add(all, latency_ns);
        sum += latency_ns;
    }
    struct quantiles q = {.count = all->count,
                          .p50_ns = histogram_quantile(all, 500),
                          .p90_ns = histogram_quantile(all, 900),
                          .p99_ns = histogram_quantile(all, 990),
                          .p999_ns = histogram_quantile(all, 999),
                          .max_ns = all->max,
                          .mean_ns = all->count ? (uint64_t)(sum / all->count) : 0};
    free(all);
    return q;
}
