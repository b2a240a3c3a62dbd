/* The checks latency, throughput, success and messages. The first three take their requests from history/figures, as
 * reports do. Each measures a range: from what the clients got, to what they could have got if there had been enough
 * of them, on a machine that is never late. */
#include "harness/run/judge/service/internal.h"

#include <math.h>

#include "harness/run/judge/diagnosis/diagnosis.h"

#define THROUGHPUT_SAMPLE_MIN 10 /* operations; fewer may be missing by chance */
#define KEEPING_UP 0.9           /* a system that serves this fraction of its load has not shown its limit */
#define FIRST_ANSWER_WITHIN_NS (5 * NS_PER_S) /* after a node has taken charge; the default limit of `available` */
#define BUT_IN_START ", except in the start"

static const char *const when_texts[WHEN_COUNT] = {"in the whole run", "before the first fault", "during faults",
                                                   "after faults"};

struct spans { /* the parts of the main phase that a check looks at: start, end, start, end, ... */
    uint64_t *times;
    size_t count;
    uint64_t total_ns;
};

static uint64_t first_fault_ns(const struct facts *f) {
    return f->history->faults_count ? f->history->faults[0].start_ns : UINT64_MAX;
}

/* Returns when a node first said that it leads, or that it serves without a leader. Returns UINT64_MAX if none did. */
static uint64_t first_in_charge_ns(const struct service_facts *s) {
    for (size_t i = 0; i < s->roles_count; i++)
        if (s->roles[i].role == ROLE_LEADER || s->roles[i].role == ROLE_PEER) return s->roles[i].from_ns;
    return UINT64_MAX;
}

/* Returns until when the cluster may just have been slow to start.
 *
 * The first answer may come after the start has ended. The time until that answer, or until a fault that precedes
 * it, then counts only towards the worse end of the range. That time ends at the latest 5 s after a request has been
 * sent and a node has reported that it leads, or that it serves without a leader. From then on, the cluster counts
 * as stuck. */
static uint64_t slow_start_ns(const struct facts *f) {
    const struct history *h = f->history;
    uint64_t answer_ns = UINT64_MAX;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] < answer_ns; op++)
        if (!h->extra[op] && h->status[op] == OP_OK) answer_ns = MIN(answer_ns, h->complete_ns[op]);
    if (answer_ns == UINT64_MAX) return 0;

    uint64_t end_ns = MIN(answer_ns, first_fault_ns(f));
    uint64_t asked_ns = f->service.requests_count ? f->service.requests[0].sent_ns : 0;
    uint64_t ready_ns = MAX(first_in_charge_ns(&f->service), asked_ns);
    return ready_ns < end_ns ? MIN(end_ns, ready_ns + FIRST_ANSWER_WITHIN_NS) : end_ns;
}

/* `latency`, `throughput` and `success` leave out the start of the run, as the metrics do. They are not exercised if
 * no request remains. Some systems serve reads at once but writes only after their first election, or the other way
 * round. The start then lasts until both work, within its usual limits. */
uint64_t start_end_ns(const struct facts *f) {
    uint64_t end_ns = history_start_ns(f->history, load_end_ns(f));
    uint64_t limit_ns = MIN(history_start_limit_ns(f->history, load_end_ns(f)), first_fault_ns(f));
    bool failed[REQUEST_OTHER + 1] = {}, works[REQUEST_OTHER + 1] = {[REQUEST_OTHER] = true};
    for (size_t i = 0; i < f->service.requests_count && f->service.requests[i].sent_ns < limit_ns; i++) {
        const struct request *r = &f->service.requests[i];
        if (works[r->class]) continue;
        if (r->served && failed[r->class] && r->ended_ns < limit_ns) end_ns = MAX(end_ns, r->ended_ns);
        (r->served ? works : failed)[r->class] = true;
    }
    return end_ns;
}

/* Explains an unknown verdict that has no reason yet, or that lateness may have caused. */
static void explain_rest(const struct facts *f, struct check_result *out) {
    explain_range(f, 0, UINT64_MAX,
                  out->reason
                      ? nullptr
                      : "only operations that waited for the cluster to start miss the limit; set a longer --time",
                  out);
}

/* Returns the spans from start_ns on that the check's `when`, `from` and `to` select.
 *
 * `"before"` is the time before the first fault, `"during"` is the time of any fault, and `"after"` is all other
 * time. `from` and `to` narrow the selected time further. A fault lasts for as long as it is active, but one that
 * destroys nodes lasts only until its own end. */
static struct spans spans_of(const struct timeline *t, const struct service_check *k, uint64_t start_ns) {
    uint64_t end_ns = k->to_ns ? MIN(k->to_ns, load_end_ns(t->facts)) : load_end_ns(t->facts);
    struct spans spans = {.times = xmalloc(2 * (size_t)(t->end - t->periods) * sizeof *spans.times)};
    for (const struct period *p = t->periods; p < t->end; p++) {
        enum service_when phase = p->during                               ? WHEN_DURING
                                  : p->from_ns < first_fault_ns(t->facts) ? WHEN_BEFORE
                                                                          : WHEN_AFTER;
        uint64_t from_ns = MAX(p->from_ns, MAX(start_ns, k->from_ns)), to_ns = MIN(p->to_ns, end_ns);
        if ((k->when != WHEN_ALWAYS && k->when != phase) || from_ns >= to_ns) continue;
        assert(!spans.count || spans.times[spans.count - 1] <= from_ns);
        spans.times[spans.count++] = from_ns;
        spans.times[spans.count++] = to_ns;
        spans.total_ns += to_ns - from_ns;
    }
    return spans;
}

/* Starts and ends alternate, so a time is in a span if an odd number of them is at or before it. */
static bool spans_contain(const struct spans *spans, uint64_t time_ns) {
    return first_at_or_after(spans->times, spans->count, time_ns + 1) % 2;
}

static struct phrase describe_time(const struct service_check *k) {
    if (!k->from_ns && !k->to_ns) return show("%s", when_texts[k->when]);
    return show("from %.14g s %s%s%s", ns_to_seconds(k->from_ns),
                k->to_ns ? show("to %.14g s", ns_to_seconds(k->to_ns)).text : "on", k->when ? " " : "",
                k->when ? when_texts[k->when] : "");
}

/* show_duration cuts digits off. A latency report shows the same times beside this check's, and rounds them. */
static struct phrase show_rounded(uint64_t ns) {
    uint64_t unit_ns = ns >= NS_PER_S ? NS_PER_S : ns >= NS_PER_MS ? NS_PER_MS : ns >= NS_PER_US ? NS_PER_US : 0;
    return show_duration(ns + unit_ns / (ns < 100 * unit_ns ? 20 : 2));
}

static void name_start(uint64_t start_ns, uint64_t count, const char *what, struct check_result *out) {
    result_left_out(out, count, what, show("the start, until %s", show_rounded(start_ns).text).text);
}

struct due_operations requests_of(const struct timeline *t) {
    const struct facts *f = t->facts;
    const struct service_facts *s = &f->service;
    uint8_t *region_of_client = xcalloc(s->clients + (size_t)1, 1);
    for (uint32_t i = 0; i < s->clients; i++) region_of_client[i] = (uint8_t)regions_of_process(&s->regions, i);
    struct measure_input in = {f->history,
                               .main_ns = f->end_ns,
                               .clients = s->clients,
                               .pinned_nodes = s->pinned ? f->nodes : 0,
                               .region_of_client = region_of_client,
                               .region_of_node = s->regions.of_node,
                               .regions_count = s->regions.count};

    bool *served = xcalloc(f->history->count + (size_t)1, sizeof *served);
    for (size_t i = 0; i < s->requests_count; i++)
        if (s->requests[i].op < f->history->count) served[s->requests[i].op] = s->requests[i].served;
    in.last_step_answered = served;

    struct due_operations d;
    due_operations_init(&d, &in);
    free(served);
    free(region_of_client);
    return d;
}

/* If too few clients leave `latency`, `throughput` or `success` undecided, the result names a number of clients.
 * With that many, no request would wait for a client, even if each took its whole timeout. An estimate from the
 * measured latencies would be too low, because a saturated system gets slower with each further client. */
static uint32_t deciding_clients(const struct timeline *t) {
    struct due_operations d = requests_of(t);
    for (size_t i = 0; i < d.count; i++) d.ops[i].least_ns = MAX(d.ops[i].least_ns, t->facts->service.timeout_ns);
    uint32_t clients = clients_needed(&d, 0);
    due_operations_free(&d);
    return MAX(clients, 2 * t->facts->service.clients);
}

static void blame_clients(const struct timeline *t, struct check_result *out) {
    result_caveat(out,
                  "harrow's clients (%u) were busy, so requests had to wait for one; use more clients unless the "
                  "system is saturated, or a lower rate",
                  t->facts->service.clients);
    uint32_t clients = deciding_clients(t);
    if (clients <= SCENARIO_CLIENTS_MAX)
        result_caveat(out, "--set clients=%u should decide it either way", clients);
    else if (t->facts->service.clients < SCENARIO_CLIENTS_MAX)
        result_caveat(out, "try --set clients=%u, which is the maximum", SCENARIO_CLIENTS_MAX);
    else
        result_caveat(out, "that is the maximum of clients, so divide the rate or the client timeout by %.0f",
                      ceil((double)clients / SCENARIO_CLIENTS_MAX));
    out->reason = "there were too few clients";
}

/* A check of the time before or after faults must not blame the system for a fault that hits a request under way.
 * Returns until when the check follows a request that was due at this time. */
static uint64_t followed_until_ns(const struct history *h, const struct service_check *k, uint64_t due_ns) {
    if (k->when != WHEN_BEFORE && k->when != WHEN_AFTER) return UINT64_MAX;
    BISECT(uint32_t, next, 0, h->faults_count, h->faults[next].start_ns <= due_ns);
    return next < h->faults_count ? h->faults[next].start_ns : UINT64_MAX;
}

/* A request belongs to the time at which it was due. With `"before"` and `"after"`, harrow follows a request only
 * until the next fault begins. A request is "cut off" if it has no outcome at that point. It is also cut off if it
 * never ends, or if it is still waiting for a client when the main phase ends. */
static bool is_cut_off(const struct history *h, const struct service_check *k, const struct due_operation *r) {
    if (r->op == UNSENT ? !r->dropped : h->status[r->op] == OP_PENDING) return true;
    return (r->op == UNSENT ? r->sent_ns : h->complete_ns[r->op]) > followed_until_ns(h, k, r->due_ns);
}

static struct due_operation cut_wait(const struct history *h, const struct service_check *k, struct due_operation r) {
    uint64_t wait_ns = followed_until_ns(h, k, r.due_ns) - r.due_ns;
    if (r.latency_ns <= wait_ns) return r;
    r.latency_ns = wait_ns;
    r.least_ns = MIN(r.least_ns, wait_ns);
    r.proven_ns = MIN(r.proven_ns, wait_ns);
    if (!is_cut_off(h, k, &r)) return r;
    r.timeout = false;
    r.answered = r.op != UNSENT; /* what the fault did to it is not reported */
    return r;
}

/* Keeps only the requests that the check is about. Returns how many more of them belong to the start. */
static uint64_t select_requests(const struct timeline *t, const struct service_check *k, uint64_t start_ns,
                                struct due_operations *d) {
    struct spans spans = spans_of(t, k, 0);
    uint64_t early = 0;
    size_t kept = 0;
    for (const struct due_operation *r = d->ops; r < d->ops + d->count; r++) {
        if (!spans_contain(&spans, r->due_ns)) continue;
        if (k->operation && strcmp(k->operation, history_function_name(t->facts->history, r->f)) != 0) continue;
        if (k->region && strcmp(k->region, t->facts->service.regions.name[r->region]) != 0) continue;
        if (is_after_start(r, start_ns))
            d->ops[kept++] = cut_wait(t->facts->history, k, *r);
        else
            early += r->count;
    }
    d->count = kept;
    free(spans.times);
    return early;
}

/* Whether harrow stopped waiting, so that the answer might have taken any time. */
static bool is_open_ended(const struct timeline *t, const struct due_operation *r) {
    return !r->answered &&
           (r->op == UNSENT || t->facts->history->complete_ns[r->op] - r->sent_ns >= t->facts->service.timeout_ns);
}

static void describe_percentile(struct percentile p, struct latency_limit limit, struct buffer *text) {
    struct phrase value = show_rounded(p.ns), most = show_rounded(limit.ns);
    if (p.ns > limit.ns && strcmp(value.text, most.text) == 0) { /* rounding hides the difference */
        value = show("%.12g ms", (double)p.ns / 1e6);
        most = show("%.12g ms", (double)limit.ns / 1e6);
    }
    buffer_printf(text, "p%.10g %s%s %s %s, ", limit.percent, value.text, p.at_least ? " or more" : "",
                  p.ns > limit.ns ? "exceeds" : "is within", most.text);
}

struct bound { /* of the latency of some requests */
    uint64_t ns, count;
};

static uint64_t bound_at_rank(struct bound *all, size_t count, uint64_t rank) {
    qsort(all, count, sizeof *all, order_u64);
    for (; all->count < rank; all++) rank -= all->count;
    return all->ns;
}

struct percentile_range {
    struct range ns;
    uint64_t left_out; /* the requests that were cut off while they were within the limit */
    bool is_too_short; /* only leaving them out puts the upper bound beyond the limit */
};

/* The check computes its percentiles in the same way as a latency report. The lower bound leaves out the time that
 * requests waited because there were too few clients. It also leaves out the time after a failure in which no client
 * tried again. There is no upper bound if the percentile may fall on a request that timed out or was dropped.
 *
 * A percentile cannot fall when one latency rises. So the percentile of the requests' lower bounds and that of their
 * upper bounds enclose the true one.
 *
 * A request that is cut off counts towards the lower bound with its wait so far. If that wait is beyond the limit,
 * the request has no upper bound. Otherwise the upper bound leaves it out, unless counting its wait gives a higher
 * bound. The check is not exercised if only leaving out such requests puts the upper bound beyond the limit. There
 * is no upper bound if most requests are left out.
 *
 * The lower bound must keep such requests, because they might all have been fast: 10 slow requests do not prove a
 * slow median if 40 others had only just become due. The upper bound must not count them as fast, because they might
 * all have been slow. */
static struct percentile_range latency_range(const struct timeline *t, const struct service_check *k,
                                             const struct due_operations *d, struct latency_limit limit) {
    struct bound *least = xcalloc(3 * d->count, sizeof *least), *so_far = least + d->count, *kept = so_far + d->count;
    uint64_t started_ns = slow_start_ns(t->facts), all = 0, left_out = 0;
    for (size_t i = 0; i < d->count; i++) {
        const struct due_operation *r = &d->ops[i];
        uint64_t late_ns = lateness_between(&t->facts->late, r->due_ns, r->due_ns + r->latency_ns);
        uint64_t proven_ns = r->due_ns < started_ns ? 0 : MIN(r->proven_ns, r->latency_ns);
        least[i] = (struct bound){proven_ns - MIN(proven_ns, late_ns), r->count};

        bool is_cut = is_cut_off(t->facts->history, k, r), is_left_out = is_cut && r->latency_ns <= limit.ns;
        bool is_bounded = is_cut ? is_left_out : !is_open_ended(t, r);
        so_far[i] = (struct bound){is_bounded ? r->latency_ns : UNBOUNDED, r->count};
        if (!is_left_out) kept[i] = so_far[i];
        left_out += is_left_out ? r->count : 0;
        all += r->count;
    }

    double permille = 10 * limit.percent;
    uint64_t rank = percentile_rank(all, permille), so_far_ns = bound_at_rank(so_far, d->count, rank);
    uint64_t kept_ns =
        2 * left_out <= all ? bound_at_rank(kept, d->count, percentile_rank(all - left_out, permille)) : UNBOUNDED;
    struct range ns = {bound_at_rank(least, d->count, rank), MAX(so_far_ns, kept_ns)};
    assert(ns.least <= so_far_ns);
    free(least);
    return (struct percentile_range){ns, left_out, so_far_ns <= limit.ns && kept_ns > limit.ns};
}

static bool has_unproven_waits(const struct due_operations *d, uint64_t limit_ns) {
    for (size_t i = 0; i < d->count; i++)
        if (d->ops[i].proven_ns <= limit_ns && d->ops[i].least_ns > limit_ns) return true;
    return false;
}

/* The result keeps the measurement of the highest percentile with the worst verdict. */
static void judge_percentile(const struct timeline *t, const struct due_operations *d, const struct latencies *l,
                             struct latency_limit limit, struct range ns, struct check_result *out) {
    struct percentile p = latencies_percentile(l, 10 * limit.percent);
    uint64_t rank = percentile_rank(l->count, 10 * limit.percent);
    struct measurement m = time_measurement(ns, limit.ns);
    if (!out->measured.unit || measurement_verdict(m) >= out->verdict)
        result_decide(out, m, JUDGED(l->answered ? l->count : 0, "operations"));

    if (rank == l->count && limit.percent < 100)
        result_caveat(out, "p%.10g is the maximum of only %lu operation%s", limit.percent, l->count, plural(l->count));
    if (p.timeout) result_caveat(out, "p%.10g depends on the clients' timeout", limit.percent);
    if (p.too_few_clients)
        result_caveat(out, "with enough clients, p%.10g might be %s", limit.percent, show_duration(p.least_ns).text);

    if (measurement_verdict(m) != VERDICT_UNKNOWN) return;
    if (p.least_ns > limit.ns) {
        if (!has_unproven_waits(d, limit.ns)) return;
        result_caveat(out, "the latency of a failed operation lasts until the next answer, but a retry might have been "
                           "faster; use a higher rate, or select another `operation`");
        out->reason = "failures hide the latency";
    } else if (p.ns > limit.ns) {
        blame_clients(t, out);
    } else {
        result_caveat(out, "operations that timed out or were never sent might have broken the limit; set a client "
                           "timeout above it, and enough clients");
        out->reason = "timeouts hide the latency";
    }
}

static struct percentile_limit limit_result(const struct service_check *k, const struct latencies *l,
                                            struct latency_limit limit, struct range ns) {
    struct percentile p = latencies_percentile(l, 10 * limit.percent);
    struct percentile_limit out = {limit.percent,           ns_to_seconds(p.ns),
                                   ns_to_seconds(limit.ns), p.at_least,
                                   p.too_few_clients,       measurement_verdict(time_measurement(ns, limit.ns))};
    snprintf(out.operation, sizeof out.operation, "%s", k->operation ? k->operation : "");
    snprintf(out.region, sizeof out.region, "%s", k->region ? k->region : "");
    if (k->when || k->from_ns || k->to_ns) snprintf(out.period, sizeof out.period, "%.63s", describe_time(k).text);
    return out;
}

/* Returns the most requests that one of the limits left out. */
static uint64_t judge_percentiles(const struct timeline *t, const struct service_check *k,
                                  const struct due_operations *d, const struct latencies *l, struct check_result *out) {
    struct measurement untested = {};
    uint64_t left_out = 0;
    out->limits = xcalloc(k->percentiles_count, sizeof *out->limits);
    for (const struct latency_limit *limit = k->percentiles; limit < k->percentiles + k->percentiles_count; limit++) {
        struct percentile_range range = latency_range(t, k, d, *limit);
        left_out = MAX(left_out, range.left_out);
        out->limits[out->limits_count++] = limit_result(k, l, *limit, range.ns);
        if (range.is_too_short)
            untested = time_measurement(range.ns, limit->ns);
        else
            judge_percentile(t, d, l, *limit, range.ns, out);
    }
    if (out->measured.unit) {
        explain_rest(t->facts, out);
        if (!untested.unit || out->verdict != VERDICT_VALID) return left_out;
    }

    result_decide(out, untested, JUDGED(l->count, "operations"));
    result_caveat(out, "the period was too short: too many operations were still open at its end");
    out->reason = NOTHING_CHECKED;
    out->not_exercised = true;
    return left_out;
}

static void name_operations(const struct history *h, struct check_result *out) {
    struct buffer names = {};
    for (uint32_t f = 0; f < OP_CUSTOM + h->custom_count; f++) {
        uint32_t op = 0;
        while (op < h->count && (h->f[op] != f || !history_is_load(h, op))) op++;
        if (op < h->count) buffer_printf(&names, "%s%s", names.size ? ", " : "", history_function_name(h, (uint16_t)f));
    }
    if (names.size) result_caveat(out, "the run has the operations %s", (char *)names.data);
    buffer_free(&names);
}

/* Of several missed limits, this takes the one whose measurement the result has kept. */
static void locate_slow_requests(const struct facts *f, const struct service_check *k, const struct due_operations *d,
                                 struct check_result *out) {
    uint64_t limit_ns = (uint64_t)llround(1e9 * out->measured.limit);
    struct trials all = {};
    for (const struct due_operation *r = d->ops; r < d->ops + d->count; r++)
        trials_add(&all, (struct trial){r->due_ns, r->count, r->latency_ns > limit_ns});
    out->diagnosis = locate_misses(f, TROUBLE_SLOW, limit_ns, &all);
    snprintf(out->diagnosis.operation, sizeof out->diagnosis.operation, "%s", k->operation ? k->operation : "");
}

void judge_latency(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    struct due_operations d = requests_of(t);
    uint64_t start_ns = start_end_ns(t->facts), early = select_requests(t, k, start_ns, &d);
    struct latencies l = latencies_of(&d, (struct latency_group){LATENCY_ALL, LATENCY_ALL},
                                      (struct span){0, UINT64_MAX}, PHASE_INTERVAL);
    const struct latency_limit *end = k->percentiles + (l.count ? k->percentiles_count : 0);

    struct buffer text = {};
    for (const struct latency_limit *limit = k->percentiles; limit < end; limit++)
        describe_percentile(latencies_percentile(&l, 10 * limit->percent), *limit, &text);
    buffer_printf(&text, "%s ", l.count ? show("of %lu", l.count).text : "no");
    if (k->operation) buffer_printf(&text, "`%s` ", k->operation);
    buffer_printf(&text, "operation%s ", l.count ? plural(l.count) : " ran");
    if (k->region) buffer_printf(&text, "in region %s ", k->region);
    (l.count ? service_describe : service_not_exercised)(out, "%s%s%s", (char *)text.data, describe_time(k).text,
                                                         early && !l.count ? BUT_IN_START : "");
    buffer_free(&text);

    uint64_t cut_off = l.count ? judge_percentiles(t, k, &d, &l, out) : 0;
    if (l.answered < l.count) result_caveat(out, "%lu got no answer", l.count - l.answered);
    if (l.count == 0 && k->operation) name_operations(t->facts->history, out);
    if (out->verdict != VERDICT_VALID) result_judged(out, l.count, "operations");
    name_start(start_ns, early, "operations", out);
    if (out->verdict == VERDICT_INVALID)
        locate_slow_requests(t->facts, k, &d, out);
    else
        result_left_out(out, cut_off, "operations", "still within the limit when their period ended");
    due_operations_free(&d);
}

struct successes {
    double seen, with_enough_clients;
    double offered; /* the requests that could succeed, unlike a comparison that does not match */
    double backlog; /* successes beyond the offered ones, which `seen` leaves out */
};

/* The start usually ends with an answer, which still belongs to it. */
static bool counts_answer(const struct spans *spans, uint64_t start_ns, uint64_t time_ns) {
    return time_ns > start_ns && spans_contain(spans, time_ns);
}

static struct successes count_successes(const struct timeline *t, const struct due_operations *d,
                                        const struct spans *spans, uint64_t start_ns) {
    struct successes n = {};
    for (const struct due_operation *r = d->ops; r < d->ops + d->count; r++) {
        bool ok = r->answered && t->facts->history->status[r->op] == OP_OK, untried = r->op == UNSENT && !r->hopeless;
        if (ok && counts_answer(spans, start_ns, r->due_ns + r->latency_ns)) n.seen++;
        if ((ok || untried) && counts_answer(spans, start_ns, r->due_ns + r->least_ns))
            n.with_enough_clients += r->count;
        if ((ok || !r->answered) && spans_contain(spans, r->due_ns)) n.offered += r->count;
    }
    if (t->facts->history->loops ==
        LOOP_OPEN) { /* a backlog from an earlier time shows no rate that the system can sustain */
        n.backlog = MAX(n.seen - n.offered, 0);
        n.seen -= n.backlog;
        n.with_enough_clients = MIN(n.with_enough_clients, n.offered);
    }
    return n;
}

/* Returns how long the system certainly had to do its work. */
static uint64_t working_time_ns(const struct facts *f, const struct spans *spans) {
    uint64_t started_ns = slow_start_ns(f), total_ns = 0;
    for (size_t i = 0; i < spans->count; i += 2)
        total_ns +=
            time_between(&f->late, MAX(spans->times[i], started_ns), MAX(spans->times[i + 1], started_ns)).least;
    return total_ns;
}

static uint64_t overlap_ns(const struct spans *spans, uint64_t from_ns, uint64_t to_ns) {
    uint64_t total_ns = 0;
    size_t i = first_at_or_after(spans->times, spans->count, from_ns + 1) / 2 * 2;
    for (; i < spans->count && spans->times[i] < to_ns; i += 2)
        total_ns += MIN(to_ns, spans->times[i + 1]) - MAX(from_ns, spans->times[i]);
    return total_ns;
}

/* For a closed loop: returns the fraction of the time in which the clients that took part had no operation open. A
 * system that answers at once would get their operations in that much less time. */
static double idle_fraction(const struct facts *f, const struct spans *spans) {
    const struct history *h = f->history;
    uint32_t slots = MAX(f->service.clients, 1), clients = 0;
    bool *took_part = xcalloc(slots, sizeof *took_part);
    double busy_ns = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!history_is_load(h, op)) continue;
        uint64_t end_ns = h->status[op] == OP_PENDING ? UINT64_MAX : h->complete_ns[op];
        busy_ns += (double)overlap_ns(spans, h->invoke_ns[op], end_ns);
        clients += !took_part[h->process[op] % slots];
        took_part[h->process[op] % slots] = true;
    }
    free(took_part);
    return clients ? 1 - busy_ns / (double)clients / (double)spans->total_ns : 1;
}

/* Shows more digits if rounding would move the rate to the other side of its minimum. */
static struct phrase show_rate(double rate, double minimum) {
    bool misleads = (round(10 * rate) / 10 < minimum) != (rate < minimum);
    return misleads ? show("%.9g", rate) : show("%.1f", rate);
}

/* The check measures how many operations succeeded per second, but counts no more than the `rate` offered in that
 * time. The upper bound is the part of that rate that enough clients could have achieved. There is no upper bound if
 * the workload itself was too slow for the limit:
 *
 * - A workload with a `rate` was too slow if it offered less than the limit, and the system kept up with 90 % of the
 *   offer.
 * - A workload without a `rate` was too slow if some operation succeeded, but the clients' pauses alone would have
 *   kept them below the limit.
 *
 * The check is not exercised if the limit is missed in a period that is too short for ten operations.
 *
 * For example, the limit is 100 a second, and the workload offers 50. A system that serves 49 may be able to serve
 * 1,000, so the check is undecided. One that serves 10 with enough clients has shown its capacity, and is invalid. */
static void judge_rate(const struct timeline *t, const struct service_check *k, struct successes n,
                       const struct spans *spans, struct check_result *out) {
    double seconds = ns_to_seconds(spans->total_ns), needed = k->least * seconds;
    if (n.seen < needed && needed < THROUGHPUT_SAMPLE_MIN) {
        service_not_exercised(out, "the run had only %.3g s %s, which is too short to measure a rate of %.14g", seconds,
                              describe_time(k).text, k->least);
        return;
    }

    uint64_t working_ns = working_time_ns(t->facts, spans);
    bool is_open = t->facts->history->loops == LOOP_OPEN;
    double idle = is_open ? 1 : idle_fraction(t->facts, spans);
    bool too_slow =
        n.offered < needed * idle && (is_open ? n.with_enough_clients >= KEEPING_UP * n.offered : n.seen > 0);
    double most =
        too_slow || !working_ns ? (double)INFINITY : MAX(n.seen, n.with_enough_clients) / ns_to_seconds(working_ns);
    result_decide(out,
                  (struct measurement){"operations per second", n.seen / seconds, most, k->least, .is_minimum = true},
                  JUDGED(spans->count / 2, "periods"));
    service_describe(out, "%s operations a second succeeded %s (%.0f in %.1f s); the minimum is %.14g",
                     show_rate(n.seen / seconds, k->least).text, describe_time(k).text, n.seen, seconds, k->least);
    if (out->verdict != VERDICT_VALID)
        result_left_out(out, (uint64_t)n.backlog, "operations", "a backlog from an earlier time");
    if (out->verdict != VERDICT_UNKNOWN) return;

    if (n.with_enough_clients >= needed) {
        blame_clients(t, out);
    } else if (too_slow) {
        result_caveat(out, "the workload offered only %.1f a second that could succeed; %s", n.offered / idle / seconds,
                      is_open ? "raise its `rate`" : "use more clients, or shorter pauses");
        out->reason = "the load was below the limit";
    }
    explain_rest(t->facts, out);
}

/* Divides the run into intervals of whole seconds that are long enough to measure the rate. An interval counts if the
 * check looks at half of it or more. */
static struct diagnosis locate_low_rates(const struct facts *f, const struct service_check *k,
                                         const struct due_operations *d, const struct spans *spans) {
    uint64_t step_ns = (uint64_t)ceil(THROUGHPUT_SAMPLE_MIN / k->least) * NS_PER_S;
    uint64_t *successes = xcalloc(f->end_ns / step_ns + 1, sizeof *successes);
    for (const struct due_operation *r = d->ops; r < d->ops + d->count; r++)
        if (r->answered && f->history->status[r->op] == OP_OK && spans_contain(spans, r->due_ns + r->latency_ns))
            successes[(r->due_ns + r->latency_ns) / step_ns]++;

    struct trials all = {};
    for (uint64_t at_ns = 0; at_ns < f->end_ns; at_ns += step_ns) {
        uint64_t judged_ns = overlap_ns(spans, at_ns, at_ns + step_ns), count = successes[at_ns / step_ns];
        if (2 * judged_ns >= step_ns)
            trials_add(&all, (struct trial){at_ns, 1, (double)count < k->least * ns_to_seconds(judged_ns)});
    }
    free(successes);
    return locate_misses(f, TROUBLE_LOW_RATE, step_ns, &all);
}

void judge_throughput(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    uint64_t start_ns = start_end_ns(t->facts);
    struct spans spans = spans_of(t, k, start_ns), with_start = spans_of(t, k, 0);
    struct due_operations d = requests_of(t);
    if (spans.total_ns)
        judge_rate(t, k, count_successes(t, &d, &spans, start_ns), &spans, out);
    else
        service_not_exercised(out, "the run had no time %s%s", describe_time(k).text,
                              with_start.total_ns ? BUT_IN_START : "");
    if (out->verdict == VERDICT_INVALID) out->diagnosis = locate_low_rates(t->facts, k, &d, &spans);
    if (!out->measured.unit) result_judged(out, spans.count / 2, "periods");
    name_start(start_ns, select_requests(t, k, start_ns, &d), "operations", out);
    due_operations_free(&d);
    free(with_start.times);
    free(spans.times);
}

struct outcomes {
    uint64_t sent, served;
    uint64_t dropped, hopeless; /* as in struct due_operation */
    uint64_t starved;           /* counted as dropped, but the main phase ended before their timeout */
    uint64_t excused;           /* unserved or hopeless, but perhaps through lateness or a slow start */
    uint64_t waiting;           /* for a client, when the main phase ended */
    uint64_t early;             /* they belong to the start */
    uint64_t overtaken;         /* unserved, but a fault began before they ended */
    uint64_t overdue;           /* the same, but they had already waited unusually long by then */
    const struct request *first_unserved;
    struct trials trials; /* the sent and the dropped ones */
};

/* Returns the time between the last answer in the main phase and the first one after it. */
static struct owed_wait last_silence(const struct facts *f) {
    struct owed_wait w = {.to_ns = UINT64_MAX};
    for (size_t i = 0; i < f->service.requests_count; i++) {
        const struct request *r = &f->service.requests[i];
        if (r->served && r->ended_ns < f->end_ns) w.from_ns = MAX(w.from_ns, r->ended_ns);
        if (r->served && r->ended_ns >= f->end_ns) w.to_ns = MIN(w.to_ns, r->ended_ns);
    }
    return w;
}

static uint64_t request_due_ns(const struct history *h, const struct request *r) {
    return r->sent_ns - (r->op < h->count ? h->invoke_ns[r->op] - h->intended_ns[r->op] : 0);
}

/* Returns the longest "ordinary" wait: half of `timeout`, or the longest wait of a selected request that was served
 * before the next cut. `success` has no limit on time, so this tells a request that was merely under way from one
 * that was already stuck. For example, with a timeout of 5 s, a request that a fault hits after 10 ms says nothing
 * about the time before the fault. One that had waited for 4 s might have failed anyway. */
static uint64_t ordinary_wait_ns(const struct facts *f, const struct service_check *k, const struct spans *spans,
                                 uint64_t start_ns) {
    uint64_t longest_ns = f->service.timeout_ns / 2;
    for (size_t i = 0; i < f->service.requests_count; i++) {
        const struct request *r = &f->service.requests[i];
        uint64_t due_ns = request_due_ns(f->history, r);
        if (r->served && due_ns >= start_ns && spans_contain(spans, due_ns) &&
            r->ended_ns < MIN(followed_until_ns(f->history, k, due_ns), f->end_ns))
            longest_ns = MAX(longest_ns, r->ended_ns - due_ns);
    }
    return longest_ns;
}

static struct outcomes count_outcomes(const struct timeline *t, const struct service_check *k,
                                      const struct spans *spans, uint64_t start_ns) {
    const struct history *h = t->facts->history;
    uint64_t started_ns = slow_start_ns(t->facts), ordinary_ns = ordinary_wait_ns(t->facts, k, spans, start_ns);
    struct outcomes n = {};
    for (const struct request *r = t->facts->service.requests;
         r < t->facts->service.requests + t->facts->service.requests_count; r++) {
        if (r->ended_ns == UINT64_MAX) continue;
        struct due_operation step = {request_due_ns(h, r), r->sent_ns};
        if (!spans_contain(spans, step.due_ns)) continue;
        if (!is_after_start(&step, start_ns)) {
            n.early++;
            continue;
        }
        uint64_t until_ns = followed_until_ns(h, k, step.due_ns);
        if (!r->served && r->ended_ns >= until_ns) {
            *(until_ns - step.due_ns > ordinary_ns ? &n.overdue : &n.overtaken) += 1;
            continue;
        }
        n.sent++;
        n.served += r->served;
        trials_add(&n.trials, (struct trial){step.due_ns, 1, !r->served});
        if (r->served) continue;
        if (step.due_ns < started_ns || follows_lateness(&t->facts->late, r->ended_ns))
            n.excused++;
        else if (!n.first_unserved)
            n.first_unserved = r;
    }

    struct due_operations d = requests_of(t);
    struct owed_wait silence = last_silence(t->facts);
    for (const struct due_operation *r = d.ops; r < d.ops + d.count; r++) {
        if (r->op != UNSENT || !spans_contain(spans, r->due_ns)) continue;
        if (!is_after_start(r, start_ns)) {
            n.early += r->count;
            continue;
        }
        uint64_t until_ns = followed_until_ns(h, k, r->due_ns);
        if (r->sent_ns >= until_ns) {
            *(until_ns - r->due_ns > ordinary_ns ? &n.overdue : &n.overtaken) += r->count;
            continue;
        }
        /* It would have been dropped, unless the system was back before harrow asked again. */
        bool is_watched = silence.to_ns != UINT64_MAX || r->sent_ns - r->due_ns > ordinary_ns;
        bool starves = is_watched && r->due_ns > silence.from_ns && r->due_ns < silence.to_ns &&
                       silence.to_ns - r->due_ns >= t->facts->service.timeout_ns;
        *(r->dropped || starves ? &n.dropped : &n.waiting) += r->count;
        if (r->dropped || starves) trials_add(&n.trials, (struct trial){r->due_ns, r->count, true});
        n.starved += starves && !r->dropped ? r->count : 0;
        if (!r->hopeless || !r->dropped) continue;
        n.hopeless += r->count;
        if (r->due_ns < started_ns || follows_lateness(&t->facts->late, r->due_ns + t->facts->service.timeout_ns))
            n.excused += r->count;
    }
    due_operations_free(&d);
    return n;
}

/* The check measures the fraction of the requests that were served. A request that found no free client within
 * `timeout` was not served. The upper bound counts such a request as served if the system was answering at that
 * time.
 *
 * A request that is cut off and never served is left out if its wait so far was ordinary. After a longer wait, it
 * counts as served only for the upper bound. But a request that still waits for a client at the end of the main
 * phase counts only if the system served nothing for its whole timeout. If a later answer shows that, it counts even
 * after an ordinary wait.
 *
 * A short run of an overloaded system may end before any request has waited for its timeout. So if most requests got no
 * answer, those that still wait cannot be left out to meet the limit. They count as served only for the upper bound. */
void judge_success(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    uint64_t start_ns = start_end_ns(t->facts);
    struct spans spans = spans_of(t, k, 0);
    struct outcomes n = count_outcomes(t, k, &spans, start_ns);
    uint64_t all = n.sent + n.dropped + n.overdue;
    bool hides_most = 2 * n.served < all + n.waiting && all && (double)n.served / (double)all >= k->least;
    uint64_t queued = hides_most ? n.waiting : 0;
    all += queued;
    assert(n.hopeless <= n.dropped);
    assert(n.served + n.excused <= n.sent + n.hopeless); /* so the upper bound is at most 1 */
    free(spans.times);
    if (all == 0) {
        result_judged(out, 0, "requests");
        service_not_exercised(out, "no request was sent %s%s", describe_time(k).text, n.early ? BUT_IN_START : "");
    } else {
        double most = (double)(n.served + n.dropped - n.hopeless + n.excused + n.overdue + queued) / (double)all;
        result_decide(
            out, (struct measurement){"fraction", (double)n.served / (double)all, most, k->least, .is_minimum = true},
            JUDGED(all, "requests"));
        struct phrase what = t->facts->tests.is_workload ? show("execution%s passed", plural(all))
                                                         : show("request%s served", all == 1 ? " was" : "s were");
        service_describe(out, "%lu of %lu %s %s; the minimum is %.14g %%", n.served, all, what.text,
                         describe_time(k).text, 100 * k->least);
        if (n.dropped) result_caveat(out, "%lu found no free client within the timeout", n.dropped);
        if (queued) result_caveat(out, "%lu still waited for a client at the end", queued);
        if (out->verdict == VERDICT_UNKNOWN && n.dropped + queued > n.hopeless + n.starved) blame_clients(t, out);
        if (out->verdict == VERDICT_UNKNOWN && n.starved)
            result_caveat(out, "the main phase ended during an outage, before %lu of them were decided", n.starved);
        if (out->verdict == VERDICT_UNKNOWN && n.overdue) {
            result_caveat(out,
                          "%lu had waited for over half of the timeout when a fault began, and then got no answer; "
                          "start the fault later, or set a shorter client timeout",
                          n.overdue);
            out->reason = "a fault hides the outcome of slow requests";
        }
        explain_rest(t->facts, out);
    }
    name_start(start_ns, n.early, "requests", out);
    result_left_out(out, n.overtaken, "requests", "still open when a fault began");
    result_left_out(out, n.waiting - queued, "requests", "still waiting for a client at the end");
    if (n.first_unserved && out->verdict == VERDICT_INVALID) service_name_operation(out, n.first_unserved->op);
    if (out->verdict == VERDICT_INVALID)
        out->diagnosis = locate_misses(t->facts, TROUBLE_UNSERVED, under_way_ns(t->facts), &n.trials);
    free(n.trials.items);
}

void judge_messages(const struct timeline *t, const struct service_check *k, struct check_result *out) {
    const struct history *h = t->facts->history;
    const struct message_counts *sent = &t->facts->service.messages;
    uint32_t ops = 0;
    for (uint32_t op = 0; op < h->count; op++) ops += !h->extra[op];
    result_judged(out, 0, "operations");
    if (!sent->clients) {
        service_cannot_check(out, "harrow counts only the messages of node programs");
    } else if (ops == 0) {
        service_not_exercised(out, "no operation ran");
    } else {
        double per_op = (double)sent->servers / ops;
        size_t calls = t->facts->service.last_calls_count; /* some of the messages may be theirs */
        double least = (double)sent->servers / (double)(ops + calls);
        result_decide(out, (struct measurement){"messages per operation", least, per_op, k->per_op},
                      JUDGED(ops, "operations"));
        service_describe(out, "%.2f messages between servers per operation (%lu for %u); the limit is %.14g", per_op,
                         sent->servers, ops, k->per_op);
        if (out->verdict == VERDICT_INVALID) out->diagnosis.trouble = TROUBLE_MESSAGES;
        if (calls) result_caveat(out, "that includes the messages of %zu last call%s", calls, plural(calls));
    }
}
