/* Checks latency, throughput and the share of requests that are served, before, during or after faults, and
 * the messages that an operation costs. */
#include "harness/run/judge/service/internal.h"

#include <stdlib.h>

#include "base/clock.h"

static const char *const when_texts[WHEN_COUNT] = {"in the whole run", "before the first fault", "during faults",
                                                   "after faults"};

struct spans { /* the parts of the main phase that a check looks at: start, end, start, end, ... */
    uint64_t *times;
    size_t count;
    uint64_t total_ns;
};

/* Returns the spans that `when` selects. Omits the time before the first success, when the cluster is starting. */
static struct spans spans_of(const struct service_record *s, enum service_when when) {
    const struct history *h = s->history;
    uint64_t start_ns = UINT64_MAX;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->status[op] == OP_OK && h->complete_ns[op] < start_ns) start_ns = h->complete_ns[op];
    if (start_ns > s->end_ns) start_ns = 0;
    size_t count;
    struct period *periods = periods_of(s, s->end_ns, &count);
    struct spans spans = {.times = xmalloc((2 * count + 1) * sizeof *spans.times)};
    for (const struct period *p = periods; p < periods + count; p++) {
        enum service_when phase = p->faulty ? WHEN_DURING : p == periods ? WHEN_BEFORE : WHEN_AFTER;
        uint64_t from_ns = p->from_ns > start_ns ? p->from_ns : start_ns;
        if ((when != WHEN_ALWAYS && when != phase) || from_ns >= p->to_ns) continue;
        spans.times[spans.count++] = from_ns;
        spans.times[spans.count++] = p->to_ns;
        spans.total_ns += p->to_ns - from_ns;
    }
    free(periods);
    return spans;
}

static bool spans_contain(const struct spans *spans, uint64_t time_ns) {
    return first_at_or_after(spans->times, spans->count, time_ns + 1) % 2;
}

/* Checks the 99th percentile of the latency. The latency of an operation with an unknown outcome is the time until
 * its client gave up; omitting such operations would let an outage improve the result. */
void judge_latency(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    const struct history *h = s->history;
    struct spans spans = spans_of(s, k->when);
    struct histogram *all = xcalloc(1, sizeof *all);
    for (uint32_t op = 0; op < h->count; op++)
        if ((h->status[op] == OP_OK || h->status[op] == OP_INFO) && spans_contain(&spans, h->intended_ns[op]))
            histogram_add(all, h->complete_ns[op] - h->intended_ns[op]);
    uint64_t p99_ns = histogram_quantile(all, 990);
    if (all->count == 0) {
        service_result(out, VERDICT_UNKNOWN, "no operation ran %s", when_texts[k->when]);
    } else {
        service_result(out, p99_ns > k->limit_ns ? VERDICT_INVALID : VERDICT_VALID,
                       "p99 %s is %.4g ms, of %lu operation%s; the limit is %.14g ms", when_texts[k->when],
                       (double)p99_ns / 1e6, all->count, plural(all->count), (double)k->limit_ns / 1e6);
    }
    free(all);
    free(spans.times);
}

void judge_throughput(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    const struct history *h = s->history;
    struct spans spans = spans_of(s, k->when);
    uint32_t ok = 0;
    for (uint32_t op = 0; op < h->count; op++)
        ok += h->status[op] == OP_OK && spans_contain(&spans, h->complete_ns[op]);
    if (spans.total_ns == 0) {
        service_result(out, VERDICT_UNKNOWN, "the run had no time %s", when_texts[k->when]);
    } else {
        double rate_hz = ok / in_seconds(spans.total_ns);
        service_result(out, rate_hz < k->least ? VERDICT_INVALID : VERDICT_VALID,
                       "%.1f operations a second succeeded %s (%u in %.1f s); the minimum is %.14g", rate_hz,
                       when_texts[k->when], ok, in_seconds(spans.total_ns), k->least);
    }
    free(spans.times);
}

void judge_success(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    struct spans spans = spans_of(s, k->when);
    const struct request *first = NULL; /* the first request that was not served */
    size_t sent = 0, served = 0;
    for (const struct request *r = s->requests; r < s->requests + s->requests_count; r++) {
        if (r->ended_ns == UINT64_MAX || !spans_contain(&spans, r->sent_ns)) continue;
        sent++;
        served += r->served;
        if (!r->served && !first) first = r;
    }
    if (sent == 0) {
        service_result(out, VERDICT_UNKNOWN, "no request was sent %s", when_texts[k->when]);
    } else {
        service_result(out, (double)served / (double)sent < k->least ? VERDICT_INVALID : VERDICT_VALID,
                       "%zu of %zu request%s served %s; the minimum is %.14g %%", served, sent,
                       sent == 1 ? " was" : "s were", when_texts[k->when], 100 * k->least);
    }
    if (first && out->verdict == VERDICT_INVALID) service_name_operation(out, first->op);
    free(spans.times);
}

void judge_messages(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    uint32_t ops = s->history->count;
    if (!s->messages.clients) {
        service_result(out, VERDICT_UNKNOWN, "harrow counts only the messages of node programs");
    } else if (ops == 0) {
        service_result(out, VERDICT_UNKNOWN, "no operation ran");
    } else {
        double per_op = (double)s->messages.servers / ops;
        service_result(out, per_op > k->per_op ? VERDICT_INVALID : VERDICT_VALID,
                       "%.2f messages between servers per operation (%lu for %u); the limit is %.14g", per_op,
                       s->messages.servers, ops, k->per_op);
    }
}
