/* The checks latency, throughput and success. They take their requests from history/figures, as reports do.
 *
 * Each measures a range: what the clients got, and what they could have got if there had been enough of them. A limit
 * that lies within the range gives the verdict unknown. */
#include "harness/run/judge/service/internal.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"
#include "checkers/explanations/explanations.h"
#include "history/figures/figures.h"

#define THROUGHPUT_SAMPLE_MIN 10 /* operations; fewer may be missing by chance */
#define KEEPING_UP 0.9           /* a system that serves this fraction of its load has not shown its limit */
#define BUT_IN_START ", except in the start"

static const char *const when_texts[WHEN_COUNT] = {"in the whole run", "before the first fault", "during faults",
                                                   "after faults"};

struct spans { /* the parts of the main phase that a check looks at: start, end, start, end, ... */
    uint64_t *times;
    size_t count;
    uint64_t total_ns;
};

/* Returns the spans from start_ns on that the check's `when`, `from` and `to` select. */
static struct spans spans_of(const struct service_record *s, const struct service_check *k, uint64_t start_ns) {
    size_t count;
    struct period *periods = periods_of(s, k->to_ns ? MIN(k->to_ns, s->end_ns) : s->end_ns, &count);
    struct spans spans = {.times = xmalloc((2 * count + 1) * sizeof *spans.times)};
    for (const struct period *p = periods; p < periods + count; p++) {
        enum service_when phase = p->faulty ? WHEN_DURING : p == periods ? WHEN_BEFORE : WHEN_AFTER;
        uint64_t from_ns = MAX(p->from_ns, MAX(start_ns, k->from_ns));
        if ((k->when != WHEN_ALWAYS && k->when != phase) || from_ns >= p->to_ns) continue;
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

static struct phrase describe_time(const struct service_check *k) {
    if (!k->from_ns && !k->to_ns) return show("%s", when_texts[k->when]);
    return show("from %.14g s %s%s%s", ns_to_seconds(k->from_ns),
                k->to_ns ? show("to %.14g s", ns_to_seconds(k->to_ns)).text : "on", k->when ? " " : "",
                k->when ? when_texts[k->when] : "");
}

static void name_start(uint64_t start_ns, uint64_t count, const char *what, struct check_result *out) {
    result_left_out(out, count, what, show("the start, until %s", show_duration(start_ns).text).text);
}

static struct due_operations requests_of(const struct service_record *s) {
    struct measure_input in = {s->history, .main_ns = s->end_ns, .clients = s->clients};
    uint8_t *region_of_client = xcalloc(s->clients + (size_t)1, 1);
    if (s->pinned) in.pinned_nodes = s->nodes;
    if (s->regions) {
        for (uint32_t i = 0; i < s->clients; i++) region_of_client[i] = (uint8_t)regions_of_process(s->regions, i);
        in.region_of_client = region_of_client;
        in.regions_count = s->regions->count;
    }

    bool *served = xcalloc(s->history->count + (size_t)1, sizeof *served);
    for (const struct request *r = s->requests; r < s->requests + s->requests_count; r++)
        if (r->op < s->history->count) served[r->op] = r->served;
    in.last_step_answered = served;

    struct due_operations d;
    due_operations_init(&d, &in);
    free(served);
    free(region_of_client);
    return d;
}

static void leave_undecided(struct check_result *out, const char *reason) {
    if (out->verdict == VERDICT_INVALID) return;
    out->verdict = VERDICT_UNKNOWN;
    out->reason = reason;
}

static void blame_clients(const struct service_record *s, struct check_result *out) {
    result_caveat(out,
                  "harrow's clients (%u) were busy, and the limit may be met without the wait for them; use more "
                  "clients unless the system is saturated, or a lower rate",
                  s->clients);
    leave_undecided(out, "there were too few clients");
}

/* Keeps only the requests that the check is about. Returns how many more of them belong to the start. */
static uint64_t select_requests(const struct service_record *s, const struct service_check *k, uint64_t start_ns,
                                struct due_operations *d) {
    struct spans spans = spans_of(s, k, 0);
    uint64_t early = 0;
    size_t kept = 0;
    for (const struct due_operation *r = d->ops; r < d->ops + d->count; r++) {
        if (!spans_contain(&spans, r->due_ns)) continue;
        if (k->operation && strcmp(k->operation, history_function_name(s->history, r->f)) != 0) continue;
        if (k->region && strcmp(k->region, s->regions->name[r->region]) != 0) continue;
        if (is_after_start(r, start_ns))
            d->ops[kept++] = *r;
        else
            early += r->count;
    }
    d->count = kept;
    free(spans.times);
    return early;
}

/* Whether harrow stopped waiting, so that the answer might have taken any time. */
static bool is_open_ended(const struct service_record *s, const struct due_operation *r) {
    return !r->answered && (r->op == UNSENT || s->history->complete_ns[r->op] - r->sent_ns >= s->timeout_ns);
}

static void describe_percentile(struct percentile p, struct latency_limit limit, struct buffer *text) {
    struct phrase value = show_duration(p.ns), most = show_duration(limit.ns);
    if (p.ns > limit.ns && strcmp(value.text, most.text) == 0) { /* rounding hides the difference */
        value = show("%.12g ms", (double)p.ns / 1e6);
        most = show("%.12g ms", (double)limit.ns / 1e6);
    }
    buffer_printf(text, "p%.10g %s%s %s %s, ", limit.percent, value.text, p.at_least ? " or more" : "",
                  p.ns > limit.ns ? "exceeds" : "is within", most.text);
}

static void judge_percentile(const struct service_record *s, const struct due_operations *d, const struct latencies *l,
                             struct latency_limit limit, struct check_result *out) {
    struct percentile p = latencies_percentile(l, 10 * limit.percent);
    uint64_t allowed = l->count - percentile_rank(l->count, 10 * limit.percent), slow = 0, maybe_slow = 0;
    for (const struct due_operation *r = d->ops; r < d->ops + d->count; r++) {
        if (r->proven_ns > limit.ns) slow += r->count;
        if (r->latency_ns > limit.ns || is_open_ended(s, r)) maybe_slow += r->count;
    }
    if (allowed == 0 && limit.percent < 100)
        result_caveat(out, "p%.10g is the maximum of only %lu operation%s", limit.percent, l->count, plural(l->count));
    if (p.timeout) result_caveat(out, "p%.10g depends on the clients' timeout", limit.percent);
    if (p.too_few_clients)
        result_caveat(out, "with enough clients, p%.10g might be %s", limit.percent, show_duration(p.least_ns).text);

    if (slow > allowed) {
        out->verdict = VERDICT_INVALID;
        out->reason = NULL;
    } else if (p.least_ns > limit.ns) {
        result_caveat(out, "that counts operations that failed until the next answer, but nothing shows that a retry "
                           "would have taken so long; use a higher rate, or select another `operation`");
        leave_undecided(out, "failures hide the latency");
    } else if (p.ns > limit.ns) {
        blame_clients(s, out);
    } else if (maybe_slow > allowed) {
        result_caveat(out, "operations that timed out or were never sent might have broken the limit; set a client "
                           "timeout above it, and enough clients");
        leave_undecided(out, "timeouts hide the latency");
    }
}

static void name_operations(const struct history *h, struct check_result *out) {
    struct buffer names = {0};
    for (uint32_t f = 0; f < OP_CUSTOM + h->custom_count; f++) {
        uint32_t op = 0;
        while (op < h->count && (h->f[op] != f || !history_is_load(h, op))) op++;
        if (op < h->count) buffer_printf(&names, "%s%s", names.size ? ", " : "", history_function_name(h, (uint16_t)f));
    }
    if (names.size) result_caveat(out, "the run has the operations %s", buffer_text(&names));
    buffer_free(&names);
}

void judge_latency(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    struct due_operations d = requests_of(s);
    uint64_t start_ns = history_start_ns(s->history, s->end_ns), early = select_requests(s, k, start_ns, &d);
    struct latencies l = latencies_of(&d, (struct latency_group){LATENCY_ALL, LATENCY_ALL},
                                      (struct span){0, UINT64_MAX}, PHASE_INTERVAL);
    const struct latency_limit *end = k->percentiles + (l.count ? k->percentiles_count : 0);

    struct buffer text = {0};
    for (const struct latency_limit *limit = k->percentiles; limit < end; limit++)
        describe_percentile(latencies_percentile(&l, 10 * limit->percent), *limit, &text);
    buffer_printf(&text, "%s ", l.count ? show("of %lu", l.count).text : "no");
    if (k->operation) buffer_printf(&text, "`%s` ", k->operation);
    buffer_printf(&text, "operation%s ", l.count ? plural(l.count) : " ran");
    if (k->region) buffer_printf(&text, "in region %s ", k->region);
    service_result(out, l.count ? VERDICT_VALID : VERDICT_UNKNOWN, "%s%s%s", buffer_text(&text), describe_time(k).text,
                   early && !l.count ? BUT_IN_START : "");
    buffer_free(&text);

    for (const struct latency_limit *limit = k->percentiles; limit < end; limit++)
        judge_percentile(s, &d, &l, *limit, out);
    if (l.answered < l.count) result_caveat(out, "%lu got no answer", l.count - l.answered);
    if (l.count == 0 && k->operation) name_operations(s->history, out);
    result_judged(out, l.answered || out->verdict != VERDICT_VALID ? l.count : 0, "operations");
    name_start(start_ns, early, "operations", out);
    due_operations_free(&d);
}

struct successes {
    double seen, with_enough_clients;
    double offered; /* the requests that could succeed, unlike a comparison that does not match */
};

static struct successes count_successes(const struct service_record *s, const struct due_operations *d,
                                        const struct spans *spans) {
    struct successes n = {0};
    for (const struct due_operation *r = d->ops; r < d->ops + d->count; r++) {
        bool ok = r->answered && s->history->status[r->op] == OP_OK, untried = r->op == UNSENT && !r->hopeless;
        if (ok && spans_contain(spans, r->due_ns + r->latency_ns)) n.seen++;
        if ((ok || untried) && spans_contain(spans, r->due_ns + r->least_ns)) n.with_enough_clients += r->count;
        if ((ok || !r->answered) && spans_contain(spans, r->due_ns)) n.offered += r->count;
    }
    if (s->history->loops == LOOP_OPEN) { /* a backlog from an earlier time shows no rate that the system can sustain */
        n.seen = MIN(n.seen, n.offered);
        n.with_enough_clients = MIN(n.with_enough_clients, n.offered);
    }
    return n;
}

static void judge_rate(const struct service_record *s, const struct service_check *k, struct successes n,
                       double seconds, struct check_result *out) {
    double needed = k->least * seconds;
    if (n.seen < needed && needed < THROUGHPUT_SAMPLE_MIN) {
        service_result(out, VERDICT_UNKNOWN,
                       "the run had only %.3g s %s, which is too short to measure a rate of %.14g", seconds,
                       describe_time(k).text, k->least);
        return;
    }

    service_result(out, VERDICT_VALID, "%.1f operations a second succeeded %s (%.0f in %.1f s); the minimum is %.14g",
                   n.seen / seconds, describe_time(k).text, n.seen, seconds, k->least);
    if (n.seen / seconds >= k->least) return;
    if (n.with_enough_clients >= needed) {
        blame_clients(s, out);
    } else if (s->history->loops == LOOP_OPEN && n.offered < needed &&
               n.with_enough_clients >= KEEPING_UP * n.offered) {
        result_caveat(out, "the workload offered only %.1f a second that could succeed; raise its `rate`",
                      n.offered / seconds);
        leave_undecided(out, "the load was below the limit");
    } else {
        out->verdict = VERDICT_INVALID;
    }
}

void judge_throughput(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    uint64_t start_ns = history_start_ns(s->history, s->end_ns);
    struct spans spans = spans_of(s, k, start_ns), with_start = spans_of(s, k, 0);
    struct due_operations d = requests_of(s);
    if (spans.total_ns)
        judge_rate(s, k, count_successes(s, &d, &spans), ns_to_seconds(spans.total_ns), out);
    else
        service_result(out, VERDICT_UNKNOWN, "the run had no time %s%s", describe_time(k).text,
                       with_start.total_ns ? BUT_IN_START : "");
    result_judged(out, spans.count / 2, "periods");
    name_start(start_ns, select_requests(s, k, start_ns, &d), "operations", out);
    due_operations_free(&d);
    free(with_start.times);
    free(spans.times);
}

struct outcomes {
    uint64_t sent, served;
    uint64_t dropped, hopeless; /* as in struct due_operation */
    uint64_t waiting;           /* for a client, when the main phase ended */
    uint64_t early;             /* they belong to the start */
    const struct request *first_unserved;
};

static struct outcomes count_outcomes(const struct service_record *s, const struct spans *spans, uint64_t start_ns) {
    const struct history *h = s->history;
    struct outcomes n = {0};
    for (const struct request *r = s->requests; r < s->requests + s->requests_count; r++) {
        if (r->ended_ns == UINT64_MAX || is_extra_read(s, r)) continue;
        uint64_t queued_ns = r->op < h->count ? h->invoke_ns[r->op] - h->intended_ns[r->op] : 0;
        struct due_operation step = {r->sent_ns - queued_ns, r->sent_ns};
        if (!spans_contain(spans, step.due_ns)) continue;
        if (!is_after_start(&step, start_ns)) {
            n.early++;
            continue;
        }
        n.sent++;
        n.served += r->served;
        if (!r->served && !n.first_unserved) n.first_unserved = r;
    }

    struct due_operations d = requests_of(s);
    for (const struct due_operation *r = d.ops; r < d.ops + d.count; r++) {
        if (r->op != UNSENT || !spans_contain(spans, r->due_ns)) continue;
        if (!is_after_start(r, start_ns)) {
            n.early += r->count;
            continue;
        }
        *(r->dropped ? &n.dropped : &n.waiting) += r->count;
        if (r->hopeless) n.hopeless += r->count;
    }
    due_operations_free(&d);
    return n;
}

void judge_success(const struct service_record *s, const struct service_check *k, struct check_result *out) {
    uint64_t start_ns = history_start_ns(s->history, s->end_ns);
    struct spans spans = spans_of(s, k, 0);
    struct outcomes n = count_outcomes(s, &spans, start_ns);
    uint64_t all = n.sent + n.dropped;
    free(spans.times);
    if (all == 0) {
        service_result(out, VERDICT_UNKNOWN, "no request was sent %s%s", describe_time(k).text,
                       n.early ? BUT_IN_START : "");
    } else {
        double most = (double)(n.served + n.dropped - n.hopeless) / (double)all;
        service_result(out, most < k->least ? VERDICT_INVALID : VERDICT_VALID,
                       "%lu of %lu request%s served %s; the minimum is %.14g %%", n.served, all,
                       all == 1 ? " was" : "s were", describe_time(k).text, 100 * k->least);
        if (n.dropped) result_caveat(out, "%lu found no free client within the timeout", n.dropped);
        if (out->verdict == VERDICT_VALID && (double)n.served / (double)all < k->least) blame_clients(s, out);
    }
    result_judged(out, all, "requests");
    name_start(start_ns, n.early, "requests", out);
    result_left_out(out, n.waiting, "requests", "still waiting for a client at the end");
    if (n.first_unserved && out->verdict == VERDICT_INVALID) service_name_operation(out, n.first_unserved->op);
}
