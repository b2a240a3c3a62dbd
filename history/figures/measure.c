/*
 * Reduces one run to numbers: throughput, availability, times to recover, latencies, and the cost of each operation.
 * They are exact sums over the history; only the number of operations that were never sent is an estimate.
 *
 * Availability: a wait without any answer is an outage if it is much longer than an operation normally takes. See
 * docs/reference/many-runs.md, under "Outages and failover".
 */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"
#include "history/figures/figures.h"

#define KEEPING_UP 0.9                 /* the share of the due operations that must end in the measured time */
#define OUTAGE_MIN_NS (50 * NS_PER_MS) /* a busy machine or one slow sync can cause a shorter wait */
#define OUTAGE_FACTOR 3                /* a normal operation may need a redirection and a second round */
#define NORMAL_OPERATIONS_MIN 5u       /* fewer do not show how long their kind normally takes */
#define FAILOVER_PATIENCE_NS NS_PER_S  /* a fault nearer to the end of the run may have had no time for a failover */

static bool is_overloaded(const struct measure_input *in, const struct due_operations *d) {
    const struct history *h = in->history;
    double due = 0, ended = 0;
    if (in->warmup_ns >= in->main_ns) return false;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] < in->main_ns; op++) {
        if (h->final_phase[op]) continue;
        due += h->intended_ns[op] >= in->warmup_ns;
        ended += h->status[op] != OP_PENDING && h->complete_ns[op] >= in->warmup_ns && h->complete_ns[op] < in->main_ns;
    }
    due +=
        (double)d->unsent * fmin(1, (double)(in->main_ns - in->warmup_ns) / (double)(in->main_ns - d->unsent_from_ns));
    return ended < KEEPING_UP * due && due - ended > 10;
}

struct moment { /* an operation begins or ends */
    uint64_t at_ns;
    int8_t open; /* how it changes the number of open operations */
    bool ok;
};
struct work {
    const struct measure_input *in;
    struct moment *moments; /* of the operations that were open in the measured time, in order; beginnings first */
    uint64_t *ends_ns;      /* of those that count and were answered in the main phase, in order */
    size_t moments_count, ends_count;
    uint32_t *calm, calm_count; /* see collect_calm */
    uint32_t windows;           /* whole ones */
    uint64_t tolerated_ns;      /* see tolerated_wait_ns */
    uint32_t *successes;
    bool *wanted;               /* by window: was there anything to answer */
    struct failover *failovers; /* by fault */
    double rate;                /* successes per window without faults; NAN: there is no such window */
};

static bool is_measured(const struct measure_input *in, uint64_t at_ns) {
    return in->warmup_ns <= at_ns && at_ns < in->main_ns;
}

static bool counts(const struct measure_input *in, uint32_t op) {
    return !in->history->final_phase[op] && is_measured(in, in->history->invoke_ns[op]);
}

bool measure_is_committed(const struct measure_input *in, uint32_t op) {
    return counts(in, op) && history_answered(in->history, op);
}

/* The part of this time in which the cluster could serve, but the clients waited for their timeout. */
static uint64_t hidden_ns(const struct work *w, uint64_t from_ns, uint64_t to_ns) {
    uint64_t sum = 0;
    for (uint32_t i = 0; i < w->in->history->faults_count; i++) {
        const struct failover *f = &w->failovers[i];
        uint64_t start_ns = f->ready_ns > from_ns ? f->ready_ns : from_ns;
        uint64_t end_ns = f->answered_ns < to_ns ? f->answered_ns : to_ns;
        if (start_ns >= end_ns) continue;
        sum += end_ns - start_ns;
        from_ns = end_ns; /* faults may overlap */
    }
    return sum;
}

static int by_time(const void *left, const void *right) {
    const struct moment *a = left, *b = right;
    if (a->at_ns != b->at_ns) return a->at_ns < b->at_ns ? -1 : 1;
    return b->open - a->open;
}

/* Operations that began in the warm-up have no latency, but their clients wait, and their answers end a wait. */
static void collect(struct work *w) {
    const struct measure_input *in = w->in;
    const struct history *h = in->history;
    w->moments = xmalloc((2 * (size_t)h->count + 1) * sizeof *w->moments);
    w->ends_ns = xmalloc((h->count + (size_t)1) * sizeof *w->ends_ns);
    for (uint32_t op = 0; op < h->count; op++) {
        uint64_t start_ns = h->invoke_ns[op] > in->warmup_ns ? h->invoke_ns[op] : in->warmup_ns;
        uint64_t end_ns = h->status[op] == OP_PENDING ? UINT64_MAX : h->complete_ns[op];
        if (h->final_phase[op] || start_ns >= in->main_ns || end_ns < start_ns) continue;
        w->moments[w->moments_count++] = (struct moment){start_ns, 1, false};
        if (end_ns >= in->main_ns) continue;
        w->moments[w->moments_count++] = (struct moment){end_ns, -1, history_answered(h, op)};
        if (measure_is_committed(in, op)) w->ends_ns[w->ends_count++] = end_ns;
    }
    qsort(w->moments, w->moments_count, sizeof *w->moments, by_time);
    qsort(w->ends_ns, w->ends_count, sizeof *w->ends_ns, order_u64);
}

/* Lists the committed operations that overlap no fault. Faults are in the order of their starts, and operations in that
 * of their invocations. */
static void collect_calm(struct work *w) {
    const struct history *h = w->in->history;
    uint32_t next = 0;
    uint64_t calm_from_ns = 0;
    w->calm = xmalloc((h->count + (size_t)1) * sizeof *w->calm);
    for (uint32_t op = 0; op < h->count; op++) {
        for (; next < h->faults_count && h->faults[next].start_ns <= h->invoke_ns[op]; next++)
            if (h->faults[next].end_ns > calm_from_ns) calm_from_ns = h->faults[next].end_ns;
        bool calm = h->intended_ns[op] >= calm_from_ns &&
                    (next == h->faults_count || h->complete_ns[op] < h->faults[next].start_ns);
        if (calm && measure_is_committed(w->in, op)) w->calm[w->calm_count++] = op;
    }
}

/* Returns the p90 of the time from sending to the answer, over the calm operations of kind f, or of all kinds with
 * FUNCTION_NONE. If too few operations are calm, it uses all that were committed. Returns 0 if those are too few. */
static uint64_t normal_duration_ns(const struct work *w, uint16_t f) {
    const struct history *h = w->in->history;
    bool only_calm = w->calm_count >= NORMAL_OPERATIONS_MIN;
    uint32_t candidates = only_calm ? w->calm_count : h->count;
    uint64_t *durations_ns = xmalloc((candidates + (size_t)1) * sizeof *durations_ns);
    size_t count = 0;
    for (uint32_t i = 0; i < candidates; i++) {
        uint32_t op = only_calm ? w->calm[i] : i;
        if ((f == FUNCTION_NONE || h->f[op] == f) && measure_is_committed(w->in, op))
            durations_ns[count++] = h->complete_ns[op] - h->invoke_ns[op];
    }
    qsort(durations_ns, count, sizeof *durations_ns, order_u64);
    uint64_t normal_ns = count < NORMAL_OPERATIONS_MIN ? 0 : durations_ns[(count - 1) * 9 / 10];
    free(durations_ns);
    return normal_ns;
}

/* Returns the longest wait that is no outage. The slowest kind of operation decides: reads under a lease can be a
 * hundred times as fast as writes. */
static uint64_t tolerated_wait_ns(const struct work *w) {
    uint64_t normal_ns = normal_duration_ns(w, FUNCTION_NONE);
    for (uint32_t f = 0; f < OP_CUSTOM + w->in->history->custom_count; f++) {
        uint64_t kind_ns = normal_duration_ns(w, (uint16_t)f);
        if (kind_ns > normal_ns) normal_ns = kind_ns;
    }
    return OUTAGE_FACTOR * normal_ns > OUTAGE_MIN_NS ? OUTAGE_FACTOR * normal_ns : OUTAGE_MIN_NS;
}

static void want(struct work *w, uint64_t from_ns, uint64_t to_ns) {
    for (uint64_t i = from_ns / MEASURE_WINDOW_NS; i < w->windows && i * MEASURE_WINDOW_NS <= to_ns; i++)
        w->wanted[i] = true;
}

struct waits { /* the times in which clients waited and nothing was answered */
    uint64_t tolerated_ns, longest_ns;
    uint64_t outages_ns; /* the sum of those that were longer than tolerated_ns */
    uint64_t end_ns;     /* of the last one */
};

static void add_wait(const struct work *w, uint64_t from_ns, uint64_t to_ns, struct waits *all) {
    uint64_t ns = to_ns - from_ns;
    all->end_ns = to_ns;
    if (ns <= all->longest_ns && ns <= all->tolerated_ns) return;
    ns -= hidden_ns(w, from_ns, to_ns);
    if (ns > all->longest_ns) all->longest_ns = ns;
    if (ns > all->tolerated_ns) all->outages_ns += ns;
}

/* Somebody waits from the moment something is asked for until an answer leaves nothing open. A client that gave up
 * still waits: it got no answer. */
static struct waits find_waits(struct work *w) {
    struct waits all = {.tolerated_ns = w->tolerated_ns};
    uint64_t since_ns = 0, asked_ns = 0;
    int64_t open = 0;
    bool waiting = false;
    for (size_t i = 0; i < w->moments_count; i++) {
        const struct moment *m = &w->moments[i];
        open += m->open;
        if (m->open > 0 && !waiting) {
            waiting = true;
            since_ns = asked_ns = m->at_ns;
        }
        if (!m->ok) continue;
        add_wait(w, since_ns, m->at_ns, &all);
        since_ns = m->at_ns;
        if (open > 0) continue;
        want(w, asked_ns, m->at_ns);
        waiting = false;
    }
    if (!waiting) return all;
    want(w, asked_ns, w->in->main_ns);
    add_wait(w, since_ns, w->in->main_ns, &all);
    return all;
}

/* The time before the first request and after the last answer is left out, since nobody tested the cluster then. */
static void measure_availability(struct work *w, struct measured *out) {
    if (w->moments_count == 0) return;
    struct waits all = find_waits(w);
    uint64_t tested_ns = all.end_ns - w->moments[0].at_ns;
    out->values[MEASURE_OUTAGE] = (double)all.longest_ns / (double)NS_PER_MS;
    out->values[MEASURE_AVAILABILITY] = all.outages_ns ? 100 - 100 * (double)all.outages_ns / (double)tested_ns : 100;
}

/* The other figures leave out the start, so this one shows how long it took. */
static void measure_first_answer(const struct measure_input *in, struct measured *out) {
    const struct history *h = in->history;
    uint64_t first_ns = in->main_ns;
    if (h->count == 0 || h->invoke_ns[0] >= in->main_ns) return;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] < first_ns; op++)
        if (history_answered(h, op) && h->complete_ns[op] < first_ns) first_ns = h->complete_ns[op];
    out->values[MEASURE_FIRST_ANSWER] = (double)(first_ns - h->invoke_ns[0]) / (double)NS_PER_MS;
}

static void count_successes(struct work *w) {
    w->windows = (uint32_t)(w->in->main_ns / MEASURE_WINDOW_NS);
    w->successes = xcalloc(w->windows + 1u, sizeof *w->successes);
    w->wanted = xcalloc(w->windows + 1u, sizeof *w->wanted);
    for (size_t i = 0; i < w->ends_count; i++)
        if (w->ends_ns[i] / MEASURE_WINDOW_NS < w->windows) w->successes[w->ends_ns[i] / MEASURE_WINDOW_NS]++;
}

static void measure_rate(struct work *w) {
    const struct history *h = w->in->history;
    double *rates = xmalloc((w->windows + (size_t)1) * sizeof *rates);
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->windows; i++) {
        uint64_t start_ns = i * MEASURE_WINDOW_NS, end_ns = start_ns + MEASURE_WINDOW_NS;
        bool faultless = w->wanted[i] && start_ns >= w->in->warmup_ns;
        for (uint32_t f = 0; f < h->faults_count && faultless; f++)
            faultless = h->faults[f].start_ns >= end_ns || h->faults[f].end_ns <= start_ns;
        if (faultless) rates[count++] = w->successes[i];
    }
    w->rate = spread_of(rates, count).median;
    if (count == 0) w->rate = NAN;
    free(rates);
}

static uint64_t back_at_rate(const struct work *w, uint64_t end_ns) {
    size_t first = first_at_or_after(w->ends_ns, w->ends_count, end_ns), last = first;
    for (uint64_t at_ns = end_ns; at_ns + MEASURE_WINDOW_NS <= w->in->main_ns; at_ns = w->ends_ns[first]) {
        while (first < w->ends_count && w->ends_ns[first] < at_ns) first++;
        while (last < w->ends_count && w->ends_ns[last] < at_ns + MEASURE_WINDOW_NS) last++;
        if ((double)(last - first) >= w->rate / 2) return at_ns - end_ns;
        if (first < w->ends_count && w->ends_ns[first] == at_ns) first++;
        if (first == w->ends_count) break;
    }
    return MEASURE_NEVER;
}

static void copy_name(char out[MEASURE_NAME_BYTES], const char *name) {
    snprintf(out, MEASURE_NAME_BYTES, "%s", name);
}

/* Under a light load, even a harmless fault has a long failover, so some operation must have waited that long, too. A
 * fault that begins during the failover of another one has nothing left to interrupt. */
static bool interrupts_service(const struct work *w, uint32_t fault) {
    const struct history *h = w->in->history;
    const struct failover *v = &w->failovers[fault];
    uint64_t start_ns = h->faults[fault].start_ns;
    if (v->ready_ns == MEASURE_NEVER || v->ready_ns - start_ns <= w->tolerated_ns) return false;
    if (fault && v[-1].answered_ns == v->answered_ns && is_measured(w->in, h->faults[fault - 1].start_ns)) return false;
    for (size_t op = first_at_or_after(h->invoke_ns, h->count, v->answered_ns); op-- > 0;) {
        if (h->status[op] == OP_PENDING) return true;
        if (h->complete_ns[op] < start_ns) continue;
        if (!history_answered(h, (uint32_t)op)) return true;
        if (h->complete_ns[op] - MAX(h->invoke_ns[op], start_ns) > w->tolerated_ns) return true;
    }
    return false;
}

static struct fault_time time_of_fault(const struct work *w, uint32_t fault) {
    const struct fault_record *f = &w->in->history->faults[fault];
    uint64_t ready_ns = w->failovers[fault].ready_ns;
    struct fault_time t = {.start_ns = f->start_ns, .end_ns = MIN(f->end_ns, w->in->main_ns)};
    copy_name(t.name, history_text(w->in->history, f->name));
    t.failover_ns = ready_ns == MEASURE_NEVER ? MEASURE_NEVER : ready_ns - t.start_ns;
    t.recovery_known = t.end_ns + MEASURE_WINDOW_NS <= w->in->main_ns && !isnan(w->rate);
    t.recovery_ns = t.recovery_known ? back_at_rate(w, t.end_ns) : MEASURE_NEVER;
    return t;
}

static void measure_faults(struct work *w, struct measured *out) {
    static const enum measure medians[] = {MEASURE_FAILOVER_MEDIAN, MEASURE_RECOVERY_MEDIAN, MEASURE_REPLACED_MEDIAN};
    enum { INTERRUPTIONS = 3, SERIES };
    const struct history *h = w->in->history;
    double *times_ms[SERIES];
    uint32_t counts[SERIES] = {0}, unrecovered = 0;
    uint64_t patience_ns = FAILOVER_PATIENCE_NS;
    for (size_t k = 0; k < SERIES; k++) times_ms[k] = xmalloc((h->faults_count + (size_t)1) * sizeof **times_ms);
    for (uint32_t i = 0; i < h->faults_count; i++) {
        if (!is_measured(w->in, h->faults[i].start_ns)) continue;
        struct fault_time t = time_of_fault(w, i);
        const uint64_t times_ns[] = {t.failover_ns, t.recovery_ns, w->failovers[i].new_leader_ns,
                                     interrupts_service(w, i) ? t.failover_ns : MEASURE_NEVER};
        for (size_t k = 0; k < SERIES; k++)
            if (times_ns[k] != MEASURE_NEVER) times_ms[k][counts[k]++] = (double)times_ns[k] / (double)NS_PER_MS;
        if (t.failover_ns != MEASURE_NEVER) patience_ns = MAX(patience_ns, 2 * t.failover_ns);
        bool overdue = t.failover_ns == MEASURE_NEVER && w->in->main_ns - t.start_ns > patience_ns;
        unrecovered += overdue || (t.recovery_known && t.recovery_ns == MEASURE_NEVER);
        if (out->faults_count < MEASURE_FAULTS_MAX) out->faults[out->faults_count++] = t;
    }
    for (size_t k = 0; k < SERIES; k++) {
        struct spread s = spread_of(times_ms[k], counts[k]);
        if (s.count) out->values[k == INTERRUPTIONS ? MEASURE_FAILOVER_MEDIAN : medians[k]] = s.median;
        if (s.count && k != INTERRUPTIONS) out->values[medians[k] + 1] = s.max; /* in this order in enum measure */
        free(times_ms[k]);
    }
    if (out->faults_count) out->values[MEASURE_UNRECOVERED] = unrecovered;
}

uint32_t latency_bucket(uint64_t latency_ns) {
    uint32_t bucket = histogram_bucket(latency_ns / NS_PER_US, LATENCY_PART_BITS);
    return bucket < LATENCY_BUCKETS ? bucket : LATENCY_BUCKETS - 1;
}

uint64_t latency_bucket_us(uint32_t bucket) {
    return histogram_bucket_max(bucket, LATENCY_PART_BITS);
}

static struct latencies add_latency(struct due_operations *d, struct latency_group g, uint64_t from_ns,
                                    struct latency l, struct measured *out) {
    struct latencies all = latencies_of(d, g, (struct span){from_ns, UINT64_MAX}, PHASE_REST);
    struct percentile p50 = latencies_percentile(&all, 500), p99 = latencies_percentile(&all, 990);
    struct percentile p999 = latencies_percentile(&all, 999);
    l.count = all.count;
    l.p50_ns = p50.ns;
    l.p99_ns = p99.ns;
    l.p999_ns = p999.ns;
    l.at_least = (uint8_t)(p50.at_least | p99.at_least << 1 | p999.at_least << 2);
    if (l.count && out->latencies_count < MEASURE_LATENCIES_MAX) out->latencies[out->latencies_count++] = l;
    return all;
}

static void measure_all_operations(const struct latencies *all, struct measured *out) {
    if (all->count) out->values[MEASURE_UNANSWERED] = 100.0 * (double)(all->count - all->answered) / (double)all->count;
    for (uint64_t b = 0, before = 0; b < LATENCY_BUCKETS; before += out->buckets[b++]) {
        uint64_t most_ns = b + 1 < LATENCY_BUCKETS ? (latency_bucket_us((uint32_t)b) + 1) * NS_PER_US - 1 : INT64_MAX;
        out->buckets[b] = (uint32_t)(latencies_up_to(all, most_ns) - before);
    }
}

static void measure_kind(const struct measure_input *in, struct due_operations *d, uint32_t f, uint64_t from_ns,
                         struct measured *out) {
    struct latency l = {0};
    if (f != LATENCY_ALL) copy_name(l.operation, history_function_name(in->history, (uint16_t)f));
    struct latencies all = add_latency(d, (struct latency_group){f, LATENCY_ALL}, from_ns, l, out);
    if (f == LATENCY_ALL) measure_all_operations(&all, out);
    for (uint32_t r = 0; all.count && in->region_of_client && r < in->regions_count; r++) {
        copy_name(l.region, in->region_names[r]);
        add_latency(d, (struct latency_group){f, r}, from_ns, l, out);
    }
}

static void measure_latency(const struct measure_input *in, struct measured *out) {
    uint64_t from_ns = in->warmup_is_start ? history_start_ns(in->history, in->main_ns) : in->warmup_ns;
    struct due_operations d;
    due_operations_init(&d, in->history, in->main_ns);
    for (size_t i = 0; in->region_of_client && i < d.count; i++)
        d.ops[i].region = in->region_of_client[d.ops[i].process % in->clients];
    out->overloaded = is_overloaded(in, &d);
    measure_kind(in, &d, LATENCY_ALL, from_ns, out);
    for (uint32_t f = 0; f < OP_CUSTOM + in->history->custom_count; f++) measure_kind(in, &d, f, from_ns, out);
    due_operations_free(&d);
}

static void measure_calm_latency(const struct work *w, struct measured *out) {
    const struct history *h = w->in->history;
    double *latencies_ms = xmalloc((w->calm_count + (size_t)1) * sizeof *latencies_ms);
    for (uint32_t i = 0; i < w->calm_count; i++)
        latencies_ms[i] = (double)(h->complete_ns[w->calm[i]] - h->intended_ns[w->calm[i]]) / (double)NS_PER_MS;
    if (w->calm_count) out->values[MEASURE_CALM_LATENCY] = spread_of(latencies_ms, w->calm_count).median;
    free(latencies_ms);
}

/* The candidates of one term are in the same election, and so is a candidate that tries again in a later term. Without
 * terms, each candidate counts. */
static void measure_elections(const struct measure_input *in, struct measured *out) {
    const struct history *h = in->history;
    uint32_t elections = 0, leaders = 0;
    uint8_t role_of[UINT8_MAX + 1] = {ROLE_FOLLOWER};
    struct map64 terms = {0};
    bool any = false;
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->time_ns >= in->main_ns) continue;
        if (s->kind == SAMPLE_NODE_DOWN || s->kind == SAMPLE_NODE_UP) role_of[s->node] = ROLE_FOLLOWER;
        if (s->kind != SAMPLE_ROLE || s->role == ROLE_PEER) continue;
        any = true;
        bool changed = s->role != role_of[s->node], new_term = changed && s->role == ROLE_CANDIDATE;
        if (new_term && s->term) map64_put(&terms, s->term, &new_term);
        elections += new_term && is_measured(in, s->time_ns);
        leaders += changed && is_measured(in, s->time_ns) && sample_is_new_leader(h, s);
        role_of[s->node] = s->role;
    }
    map64_free(&terms);
    if (!any) return;
    if (elections || !leaders) out->values[MEASURE_ELECTIONS] = elections; /* or no node reports its candidacy */
    out->values[MEASURE_LEADERS] = leaders;
}

static void measure_costs(const struct measure_input *in, struct measured *out) {
    static const enum measure measures[] = {MEASURE_MESSAGES, MEASURE_BYTES, MEASURE_SYNCS, MEASURE_CPU};
    const uint64_t sums[] = {in->messages, in->message_bytes, in->syncs, in->cpu_ns};
    for (size_t i = 0; i < sizeof sums / sizeof *sums && out->committed; i++)
        if (sums[i] != UINT64_MAX) out->values[measures[i]] = (double)sums[i] / (double)out->committed;
    out->values[MEASURE_CPU] /= (double)NS_PER_US;
    if (in->busiest_messages && out->committed)
        out->values[MEASURE_BUSIEST_MESSAGES] = (double)in->busiest_messages / (double)out->committed;
    if (in->busiest_ns && in->main_ns > in->warmup_ns)
        out->values[MEASURE_BUSIEST] =
            fmin(100, 100.0 * (double)in->busiest_ns / (double)(in->main_ns - in->warmup_ns));
    uint64_t commands = in->fast_commits + in->slow_commits;
    if (commands && in->fast_commits)
        out->values[MEASURE_FAST_PATH] = 100.0 * (double)in->fast_commits / (double)commands;
}

static void measure_throughput(const struct work *w, struct measured *out) {
    const struct measure_input *in = w->in;
    const struct history *h = in->history;
    if (in->main_ns == 0) return;
    if (in->main_ns > in->warmup_ns)
        out->values[MEASURE_THROUGHPUT] = (double)w->ends_count / ns_to_seconds(in->main_ns - in->warmup_ns);
    out->bin_ns = nice_step(in->main_ns, MEASURE_BINS_MAX);
    out->bins_count = (uint32_t)((in->main_ns - 1) / out->bin_ns + 1);
    for (uint32_t op = 0; op < h->count; op++)
        if (!h->final_phase[op] && history_answered(in->history, op) && h->complete_ns[op] < in->main_ns)
            out->bins[h->complete_ns[op] / out->bin_ns]++;
}

/* A timeout delays its own operation, and those that become due while the clients wait for it. */
static void measure_timeouts(const struct work *w, struct measured *out) {
    const struct history *h = w->in->history;
    bool *timed_out = xcalloc(h->count + (size_t)1, sizeof *timed_out);
    uint32_t all = 0, delayed = 0;
    for (uint32_t i = 0; i < h->tries_count; i++) timed_out[h->tries[i].op] |= h->tries[i].outcome == TRY_TIMEOUT;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!counts(w->in, op)) continue;
        all++;
        delayed += timed_out[op] || hidden_ns(w, h->intended_ns[op], h->invoke_ns[op]);
    }
    if (all && h->tries_count) out->values[MEASURE_TIMED_OUT] = 100.0 * delayed / all;
    free(timed_out);
}

void measure_run(const struct measure_input *in, struct measured *out) {
    struct work w = {.in = in, .failovers = failovers_find(in)};
    memset(out, 0, sizeof *out);
    for (size_t i = 0; i < MEASURES; i++) out->values[i] = NAN;
    out->warmup_ns = in->warmup_ns;
    out->main_ns = in->main_ns;
    collect(&w);
    collect_calm(&w);
    w.tolerated_ns = tolerated_wait_ns(&w);
    count_successes(&w);
    out->committed = w.ends_count;
    measure_throughput(&w, out);
    measure_availability(&w, out);
    measure_first_answer(in, out);
    measure_rate(&w);
    measure_faults(&w, out);
    out->clients = in->clients;
    measure_latency(in, out);
    measure_calm_latency(&w, out);
    measure_parts(in, out);
    measure_timeouts(&w, out);
    measure_costs(in, out);
    measure_elections(in, out);
    free(w.failovers);
    free(w.moments);
    free(w.ends_ns);
    free(w.calm);
    free(w.successes);
    free(w.wanted);
}

uint64_t nice_step(uint64_t span, uint32_t parts) {
    assert(parts > 0);
    uint64_t least = span / parts + (span % parts != 0);
    for (uint64_t power = 1;; power *= 10) {
        if (power >= least) return power;
        if (power > UINT64_MAX / 10) return UINT64_MAX;
        if (2 * power >= least) return 2 * power;
        if (5 * power >= least) return 5 * power;
    }
}
