/* Reduces one run to numbers: throughput, times to recover, latencies, and the cost of each operation. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/cluster/node_names.h"
#include "base/json.h"
#include "base/sort.h"
#include "history/figures/figures.h"

#define KEEPING_UP 0.9                /* the share of the due operations that must end in the measured time */
#define FAILOVER_PATIENCE_NS NS_PER_S /* a fault nearer to the end of the run may have had no time for a failover */

struct work {
    const struct measure_input *in;
    struct due_operations due;
    uint64_t *ends_ns; /* of the operations that count and were answered in the main phase, in order */
    size_t ends_count;
    uint32_t windows; /* whole ones */
    uint32_t *successes;
    bool *wanted;               /* by window: was there anything to answer */
    struct failover *failovers; /* by fault */
    double rate;                /* successes per window without faults; NAN: there is no such window */
};

static bool is_measured(const struct measure_input *in, uint64_t at_ns) {
    return in->warmup_ns <= at_ns && at_ns < in->main_ns;
}

static bool counts(const struct measure_input *in, uint32_t op) {
    const struct history *h = in->history;
    struct due_operation times = {h->intended_ns[op], h->invoke_ns[op]};
    return history_is_load(h, op) && is_after_start(&times, in->warmup_ns) && times.sent_ns < in->main_ns;
}

bool measure_is_committed(const struct measure_input *in, uint32_t op) {
    return counts(in, op) && history_answered(in->history, op);
}

/* A request that was dropped in an outage would have ended with enough clients, too, by its timeout. */
static bool is_overloaded(const struct work *w) {
    double due = 0, ended = 0;
    for (const struct due_operation *op = w->due.ops; op < w->due.ops + w->due.count; op++) {
        uint64_t end_ns = op->op != UNSENT ? w->in->history->complete_ns[op->op]
                          : op->hopeless   ? op->sent_ns
                                           : UINT64_MAX;
        if (is_measured(w->in, op->due_ns)) due += op->count;
        if (is_measured(w->in, end_ns)) ended += op->count;
    }
    return ended < KEEPING_UP * due && due - ended > 10;
}

static uint64_t hidden_ns(const struct work *w, uint64_t from_ns, uint64_t to_ns) {
    return failovers_hidden_ns(w->failovers, w->in->history->faults_count, (struct span){from_ns, to_ns});
}

/* Also counts what was sent in the warm-up. Otherwise a short run would seem slower by the operations in flight. */
bool measure_ends_in_time(const struct measure_input *in, uint32_t op) {
    const struct history *h = in->history;
    return history_is_load(h, op) && history_answered(h, op) && h->complete_ns[op] > in->warmup_ns &&
           h->complete_ns[op] < in->main_ns;
}

static void collect_ends(struct work *w) {
    const struct history *h = w->in->history;
    w->ends_ns = xmalloc((h->count + (size_t)1) * sizeof *w->ends_ns);
    for (uint32_t op = 0; op < h->count; op++)
        if (measure_ends_in_time(w->in, op)) w->ends_ns[w->ends_count++] = h->complete_ns[op];
    sort_by_u64(w->ends_ns, w->ends_count, sizeof *w->ends_ns);
}

/*| @term first_answer [checks/metrics]
 *| The time from the first request of a run to the first answer, in ms. */

/* The other metrics leave out the start, so this one shows how long it took. */
static void measure_first_answer(const struct measure_input *in, struct measured *out) {
    const struct history *h = in->history;
    uint64_t asked_ns = UINT64_MAX, first_ns = in->main_ns;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] < first_ns; op++) {
        if (h->extra[op]) continue;
        asked_ns = MIN(asked_ns, h->invoke_ns[op]);
        if (history_answered(h, op)) first_ns = MIN(first_ns, h->complete_ns[op]);
    }
    if (asked_ns <= first_ns) out->values[MEASURE_FIRST_ANSWER] = (double)(first_ns - asked_ns) / (double)NS_PER_MS;
}

static void count_successes(struct work *w) {
    w->windows = (uint32_t)(w->in->main_ns / MEASURE_WINDOW_NS);
    w->successes = xcalloc(w->windows + 1u, sizeof *w->successes);
    w->wanted = xcalloc(w->windows + 1u, sizeof *w->wanted);
    for (size_t i = 0; i < w->ends_count; i++)
        if (w->ends_ns[i] / MEASURE_WINDOW_NS < w->windows) w->successes[w->ends_ns[i] / MEASURE_WINDOW_NS]++;

    uint64_t window = 0;
    for (const struct due_operation *r = w->due.ops; r < w->due.ops + w->due.count; r++) {
        window = MAX(window, r->due_ns / MEASURE_WINDOW_NS);
        while (window < w->windows && window * MEASURE_WINDOW_NS <= r->due_ns + r->latency_ns)
            w->wanted[window++] = true;
    }
}

static void measure_rate(struct work *w) {
    const struct history *h = w->in->history;
    double *rates = xmalloc((w->windows + (size_t)1) * sizeof *rates);
    uint32_t count = 0, next = 0;
    uint64_t calm_from_ns = w->in->warmup_ns;
    for (uint32_t i = 0; i < w->windows; i++) {
        uint64_t start_ns = i * MEASURE_WINDOW_NS, end_ns = start_ns + MEASURE_WINDOW_NS;
        for (; next < h->faults_count && h->faults[next].start_ns < end_ns; next++)
            calm_from_ns = MAX(calm_from_ns, h->faults[next].end_ns);
        if (w->wanted[i] && start_ns >= calm_from_ns) rates[count++] = w->successes[i];
    }
    w->rate = spread_of(rates, count).median;
    if (count == 0) w->rate = NAN;
    free(rates);
}

/*| @term recovery_median [checks/metrics]
 *| The time from the end of a fault until successes reach half their normal rate. The rate is measured over 0.5 s, and
 *| the normal rate is the median without faults. 0 means that the rate never fell below half. The metric is the median
 *| over the faults in ms, and `recovery_max` is the maximum.
 *| @alias recovery_max */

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

static struct fault_time time_of_fault(const struct work *w, uint32_t fault) {
    const struct fault_record *f = &w->in->history->faults[fault];
    uint64_t ready_ns = w->failovers[fault].ready_ns;
    struct fault_time t = {.start_ns = f->start_ns, .end_ns = MIN(f->end_ns, w->in->main_ns)};
    copy_name(t.name, history_text(w->in->history, f->name));
    t.failover_ns = ready_ns == MEASURE_NEVER ? MEASURE_NEVER : ready_ns - t.start_ns;
    t.moved = w->failovers[fault].moved;
    t.recovery_known = t.end_ns + MEASURE_WINDOW_NS <= w->in->main_ns && !isnan(w->rate);
    t.recovery_ns = t.recovery_known ? back_at_rate(w, t.end_ns) : MEASURE_NEVER;
    return t;
}

/*| @term unrecovered [checks/metrics]
 *| The number of faults whose failover or recovery had not happened by the end of the main phase.
 *|
 *| A fault near the end of the main phase may leave no time for a failover. `unrecovered` therefore counts a missing
 *| failover only if the time since the fault began exceeds both 1 s and twice the longest earlier failover. */

static void measure_faults(struct work *w, struct measured *out) {
    static const enum measure medians[] = {MEASURE_FAILOVER_MEDIAN, MEASURE_RECOVERY_MEDIAN, MEASURE_REPLACED_MEDIAN};
    enum { SERIES = sizeof medians / sizeof *medians };
    const struct history *h = w->in->history;
    double *times_ms[SERIES];
    uint32_t counts[SERIES] = {}, unrecovered = 0;
    uint64_t patience_ns = FAILOVER_PATIENCE_NS;
    for (size_t k = 0; k < SERIES; k++) times_ms[k] = xmalloc((h->faults_count + (size_t)1) * sizeof **times_ms);
    for (uint32_t i = 0; i < h->faults_count; i++) {
        if (!is_measured(w->in, h->faults[i].start_ns)) continue;
        struct fault_time t = time_of_fault(w, i);
        const uint64_t times_ns[] = {t.moved ? t.failover_ns : MEASURE_NEVER, t.recovery_ns,
                                     w->failovers[i].new_leader_ns};
        for (size_t k = 0; k < SERIES; k++)
            if (times_ns[k] != MEASURE_NEVER) times_ms[k][counts[k]++] = (double)times_ns[k] / (double)NS_PER_MS;
        if (t.failover_ns != MEASURE_NEVER) patience_ns = MAX(patience_ns, 2 * t.failover_ns);
        bool overdue = t.failover_ns == MEASURE_NEVER && w->in->main_ns - t.start_ns > patience_ns;
        unrecovered += overdue || (t.recovery_known && t.recovery_ns == MEASURE_NEVER);
        if (out->faults_count < MEASURE_FAULTS_MAX) out->faults[out->faults_count++] = t;
    }
    for (size_t k = 0; k < SERIES; k++) {
        struct spread s = spread_of(times_ms[k], counts[k]);
        if (s.count) out->values[medians[k]] = s.median;
        if (s.count) out->values[medians[k] + 1] = s.max; /* in this order in enum measure */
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

static struct latencies latencies_after_warmup(struct work *w, struct latency_group g) {
    return latencies_of(&w->due, g, (struct span){w->in->warmup_ns, UINT64_MAX}, PHASE_REST);
}

/*| @term calm_latency_p50 [checks/metrics]
 *| The median latency of the requests that overlapped no fault, in ms. */

static void split_by_faults(struct work *w, uint32_t f, struct latency *l) {
    struct latencies calm = latencies_after_warmup(w, (struct latency_group){f, LATENCY_ALL, WITHOUT_FAULTS});
    l->calm_p50_ns = latencies_percentile(&calm, 500).ns;
    l->calm_p99_ns = latencies_percentile(&calm, 990).ns;
    struct latencies faulty = latencies_after_warmup(w, (struct latency_group){f, LATENCY_ALL, WITH_FAULTS});
    l->faulty_p50_ns = latencies_percentile(&faulty, 500).ns;
    l->faulty_p99_ns = latencies_percentile(&faulty, 990).ns;
}

/*| @term unanswered [checks/metrics]
 *| The percentage of operations that failed, timed out or were never sent. */

static void measure_all_operations(const struct latencies *all, struct measured *out) {
    if (all->count) out->values[MEASURE_UNANSWERED] = 100.0 * (double)(all->count - all->answered) / (double)all->count;
    for (uint64_t b = 0, before = 0; b < LATENCY_BUCKETS; before += out->buckets[b++]) {
        uint64_t most_ns = b + 1 < LATENCY_BUCKETS ? (latency_bucket_us((uint32_t)b) + 1) * NS_PER_US - 1 : INT64_MAX;
        out->buckets[b] = (uint32_t)(latencies_up_to(all, most_ns) - before);
    }
}

/* Returns whether the group has any requests. */
static bool measure_group(struct work *w, struct latency_group g, struct measured *out) {
    static const double permilles[] = {500, 990, 999};
    struct latencies all = latencies_after_warmup(w, g);
    if (all.count == 0 || out->latencies_count == MEASURE_LATENCIES_MAX) return false;
    if (g.f == LATENCY_ALL && g.region == LATENCY_ALL) measure_all_operations(&all, out);

    struct latency *l = &out->latencies[out->latencies_count++];
    uint64_t *const values_ns[] = {&l->p50_ns, &l->p99_ns, &l->p999_ns};
    l->count = all.count;
    for (size_t i = 0; i < sizeof permilles / sizeof *permilles; i++) {
        struct percentile p = latencies_percentile(&all, permilles[i]);
        *values_ns[i] = p.ns;
        l->at_least |= (uint8_t)(p.at_least << i);
        l->timeout |= (uint8_t)(p.timeout << i);
        l->too_few_clients |= (uint8_t)(p.too_few_clients << i);
    }
    if (g.f != LATENCY_ALL) copy_name(l->operation, history_function_name(w->in->history, (uint16_t)g.f));
    if (g.region != LATENCY_ALL) copy_name(l->region, w->in->region_names[g.region]);
    if (g.region == LATENCY_ALL) split_by_faults(w, g.f, l);
    return true;
}

static void measure_kind(struct work *w, uint32_t f, struct measured *out) {
    if (!measure_group(w, (struct latency_group){f, LATENCY_ALL}, out) || !w->in->region_of_client) return;
    for (uint32_t r = 0; r < w->in->regions_count; r++) measure_group(w, (struct latency_group){f, r}, out);
}

static void measure_latency(struct work *w, struct measured *out) {
    measure_kind(w, LATENCY_ALL, out);
    for (uint32_t f = 0; f < OP_CUSTOM + w->in->history->custom_count; f++) measure_kind(w, f, out);
    if (out->latencies[0].calm_p50_ns)
        out->values[MEASURE_CALM_LATENCY] = (double)out->latencies[0].calm_p50_ns / (double)NS_PER_MS;
}

/* Says how far the clients decided the latencies. It needs those and the costs. */
static void measure_clients(const struct work *w, struct measured *out) {
    out->clients = w->in->clients;
    out->closed_loop = w->in->history->loops & LOOP_CLOSED;
    out->overloaded = is_overloaded(w);
    bool too_few = measure_client_effects(w->in, &w->due, out);
    if (fmax(out->values[MEASURE_BUSIEST], out->values[MEASURE_BUSIEST_LINK]) >= SATURATED_PERCENT) return;
    for (uint32_t i = 0; i < out->latencies_count; i++) out->too_few_clients |= out->latencies[i].too_few_clients != 0;
    if (!too_few && !out->too_few_clients) return;
    out->clients_to_compare = MAX(clients_needed(&w->due, w->in->warmup_ns), 2 * out->clients);
    if (out->too_few_clients) out->clients_needed = out->clients_to_compare;
}

/*| @term elections [checks/metrics]
 *| The number of terms with a candidate. A candidate that tries again in a later term is still in the same election.
 *| harrow polls third-party nodes, so it may miss a short election. */

/*| @term leaders [checks/metrics]
 *| The number of new leaders. A leader is new if it is another node, or the same one after a restart. */

/* The candidates of one term are in the same election, and so is a candidate that tries again in a later term. Without
 * terms, each candidate counts. */
static void measure_elections(const struct measure_input *in, struct measured *out) {
    const struct history *h = in->history;
    uint32_t elections = 0, leaders = 0;
    uint8_t role_of[UINT8_MAX + 1] = {ROLE_FOLLOWER};
    struct map64 terms = {};
    bool any = false, is_counted = false; /* an election since the last leader */
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        if (s->time_ns >= in->main_ns) continue;
        if (s->kind == SAMPLE_NODE_DOWN || s->kind == SAMPLE_NODE_UP) role_of[s->node] = ROLE_FOLLOWER;
        if (s->kind != SAMPLE_ROLE || s->role == ROLE_PEER) continue;
        any = true;
        bool changed = s->role != role_of[s->node], new_term = changed && s->role == ROLE_CANDIDATE;
        uint64_t service = (uint64_t)__builtin_ctz(node_siblings(s->node)); /* each counts its own terms */
        if (new_term && s->term) map64_put(&terms, s->term ^ service << 56, &new_term);
        /* The winner may have been a candidate since an earlier election, or have begun with an earlier term. */
        new_term |= s->role == ROLE_LEADER && role_of[s->node] == ROLE_CANDIDATE && !is_counted;
        is_counted = s->role != ROLE_LEADER && (is_counted || new_term);
        elections += new_term && is_measured(in, s->time_ns);
        leaders += changed && is_measured(in, s->time_ns) && sample_is_new_leader(h, s);
        role_of[s->node] = s->role;
    }
    map64_free(&terms);
    if (!any) return;
    if (elections || !leaders) out->values[MEASURE_ELECTIONS] = elections; /* or no node reports its candidacy */
    out->values[MEASURE_LEADERS] = leaders;
}

static double busy_percent(const struct measure_input *in, uint64_t busy_ns) {
    if (!busy_ns || in->main_ns <= in->warmup_ns) return NAN;
    return fmin(100, 100.0 * (double)busy_ns / (double)(in->main_ns - in->warmup_ns));
}

/*| @term messages_per_op [checks/metrics]
 *| The messages between nodes per answered operation, with `bytes_per_op` for their size. Both include heartbeats and
 *| lost messages. For a third-party system, harrow counts pieces of TCP data in simulated time, and whole frames in
 *| real time.
 *| @alias bytes_per_op */

/*| @term syncs_per_op [checks/metrics]
 *| Disk syncs per answered operation. In real time, counting them needs FUSE or seccomp. */

/*| @term cpu_per_op [checks/metrics]
 *| CPU time per answered operation, in microseconds. It is that of the node processes, or of the whole simulator. */

/*| @term busiest_node [checks/metrics]
 *| The highest CPU utilization of any node. harrow determines the busiest node again after each change of leader. This
 *| metric exists only in the simulator. Three others work in the same way:
 *|
 *| - `busiest_node_messages` is the most messages per operation that any node handled.
 *| - `busiest_disk` is the percentage of the time in which a disk syncs.
 *| - `busiest_link` is the percentage of the time in which a link with a limited bandwidth sends.
 *| @alias busiest_node_messages busiest_disk busiest_link */

/*| @term fast_path [checks/metrics]
 *| For EPaxos, the percentage of commands that committed in one round trip. */

static void measure_costs(const struct measure_input *in, struct measured *out) {
    static const enum measure measures[] = {MEASURE_MESSAGES, MEASURE_BYTES, MEASURE_SYNCS, MEASURE_CPU};
    const uint64_t sums[] = {in->messages, in->message_bytes, in->syncs, in->cpu_ns};
    uint64_t committed = 0;
    for (uint32_t op = 0; op < in->history->count; op++) committed += measure_ends_in_time(in, op);
    for (size_t i = 0; i < sizeof sums / sizeof *sums && committed; i++)
        if (sums[i] != UINT64_MAX) out->values[measures[i]] = (double)sums[i] / (double)committed;
    out->values[MEASURE_CPU] /= (double)NS_PER_US;
    if (in->busiest_messages && committed)
        out->values[MEASURE_BUSIEST_MESSAGES] = (double)in->busiest_messages / (double)committed;
    out->values[MEASURE_BUSIEST] = busy_percent(in, in->busiest_ns);
    out->values[MEASURE_BUSIEST_DISK] = busy_percent(in, in->busiest_disk_ns);
    out->values[MEASURE_BUSIEST_LINK] = busy_percent(in, in->busiest_link_ns);
    uint64_t commands = in->fast_commits + in->slow_commits;
    if (commands && in->fast_commits)
        out->values[MEASURE_FAST_PATH] = 100.0 * (double)in->fast_commits / (double)commands;
}

/*| @term throughput [checks/metrics]
 *| Answered operations per second, from the end of the warm-up to the end of the main phase. It never exceeds the rate
 *| at which requests were scheduled, even if the target also clears a backlog from the warm-up. */

/* A backlog from the start must not lift the throughput above the rate. */
static uint64_t sustained_answers(const struct work *w) {
    if (w->in->history->loops != LOOP_OPEN) return w->ends_count;
    uint64_t due = 0;
    for (const struct due_operation *op = w->due.ops; op < w->due.ops + w->due.count; op++)
        if (op->due_ns >= w->in->warmup_ns) due += op->count;
    return MIN(w->ends_count, due);
}

static void measure_throughput(const struct work *w, struct measured *out) {
    const struct measure_input *in = w->in;
    const struct history *h = in->history;
    if (in->main_ns == 0) return;
    if (in->main_ns > in->warmup_ns)
        out->values[MEASURE_THROUGHPUT] = (double)sustained_answers(w) / ns_to_seconds(in->main_ns - in->warmup_ns);
    out->bin_ns = nice_step(in->main_ns, MEASURE_BINS_MAX);
    out->bins_count = (uint32_t)((in->main_ns - 1) / out->bin_ns + 1);
    for (uint32_t op = 0; op < h->count; op++)
        if (history_is_load(h, op) && history_answered(h, op) && h->complete_ns[op] < in->main_ns)
            out->bins[h->complete_ns[op] / out->bin_ns]++;
}

/*| @term surge_goodput [checks/metrics]
 *| Answered operations per second during the surges. An answer counts even if it is late, but not if its client has
 *| given up. */

static void measure_surge_goodput(const struct work *w, struct measured *out) {
    uint64_t answers = 0, length_ns = 0;
    for (uint32_t i = 0; i < w->in->surges_count; i++) {
        struct span surge = w->in->surges[i];
        struct span when = {MAX(surge.start_ns, w->in->warmup_ns), MIN(surge.end_ns, w->in->main_ns)};
        if (when.start_ns >= when.end_ns) continue;
        answers += first_at_or_after(w->ends_ns, w->ends_count, when.end_ns) -
                   first_at_or_after(w->ends_ns, w->ends_count, when.start_ns);
        length_ns += span_length_ns(when);
    }
    if (length_ns) out->values[MEASURE_SURGE_GOODPUT] = (double)answers / ns_to_seconds(length_ns);
}

/*| @term delayed_by_timeout [checks/metrics]
 *| The percentage of the sent operations that waited for a client timeout. It includes those that waited for a free
 *| client while timeouts prolonged a failover. */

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

static void read_surges(const json_t *stored, struct arena *a, struct measure_input *in) {
    struct span *surges = arena_alloc(a, (json_array_size(stored) + 1) * sizeof *surges);
    for (size_t i = 0; i < json_array_size(stored); i++) {
        const json_t *surge = json_array_get(stored, i);
        surges[i].start_ns = (uint64_t)llround(1e9 * json_number_at(surge, "from"));
        surges[i].end_ns =
            json_object_get(surge, "to") ? (uint64_t)llround(1e9 * json_number_at(surge, "to")) : UINT64_MAX;
    }
    in->surges = surges;
    in->surges_count = (uint32_t)json_array_size(stored);
}

struct measure_input measure_input_of(const struct history *h, uint64_t main_ns, const char *options_json,
                                      struct arena *a) {
    struct measure_input in = {.history = h, .warmup_ns = history_start_ns(h, main_ns), .main_ns = main_ns};
    in.messages = in.message_bytes = in.syncs = in.cpu_ns = UINT64_MAX;
    json_t *options = json_loads(options_json ? options_json : "{}", 0, nullptr);
    const json_t *regions = json_object_get(options, "regions");
    in.regions_count = (uint32_t)MIN(json_array_size(regions), MEASURE_REGIONS_MAX);
    in.nodes = MIN((uint32_t)json_integer_at(options, "nodes"), NODES_MAX);
    in.pinned_nodes = MIN((uint32_t)json_integer_at(options, "pinned_nodes"), NODES_MAX);
    in.late_after_ns = (uint64_t)json_integer_at(options, "late_after_ns");
    in.limit_ns = (uint64_t)json_integer_at(options, "latency_limit_ns");
    in.spares = MIN((uint32_t)json_integer_at(options, "spares"), NODES_MAX);
    read_surges(json_object_get(json_object_get(options, "load"), "surges"), a, &in);

    const char **names = arena_alloc(a, MEASURE_REGIONS_MAX * sizeof *names);
    uint8_t *region_of_client = arena_alloc(a, UINT16_MAX),
            *region_of_node = memset(arena_alloc(a, NODES_MAX), 0, NODES_MAX);
    for (uint32_t r = 0; r < in.regions_count; r++) {
        const json_t *region = json_array_get(regions, r);
        const char *name = json_text_at(region, "name");
        names[r] = arena_copy(a, name, strlen(name) + 1);
        for (json_int_t n = json_integer_at(region, "clients"); n > 0 && in.clients < UINT16_MAX; n--)
            region_of_client[in.clients++] = (uint8_t)r;
        const json_t *nodes = json_object_get(region, "nodes");
        for (size_t i = 0; i < json_array_size(nodes); i++) {
            json_int_t node = json_integer_value(json_array_get(nodes, i));
            if (node >= 1 && node <= NODES_MAX) region_of_node[node - 1] = (uint8_t)r;
        }
    }
    in.region_of_node = region_of_node;
    in.region_names = names;
    if (in.clients)
        in.region_of_client = region_of_client;
    else
        in.clients = (uint32_t)json_integer_at(options, "clients");
    json_decref(options);
    return in;
}

void measure_run_keeping_requests(const struct measure_input *in, struct measured *out, struct due_operations *due) {
    const struct measure_input *totals = in;
    struct measure_input after_start = *in;
    if (in->warmup_is_start) after_start.warmup_ns = history_start_ns(in->history, in->main_ns);
    in = &after_start;

    struct work w = {.in = in, .failovers = failovers_find(in)};
    memset(out, 0, sizeof *out);
    for (size_t i = 0; i < MEASURES; i++) out->values[i] = NAN;
    out->warmup_ns = in->warmup_ns;
    out->main_ns = in->main_ns;
    due_operations_init(&w.due, in);
    collect_ends(&w);
    count_successes(&w);
    out->committed = w.ends_count;
    measure_throughput(&w, out);
    measure_surge_goodput(&w, out);
    measure_service_levels(in, &w.due, w.failovers, out);
    measure_first_answer(in, out);
    measure_rate(&w);
    measure_faults(&w, out);
    measure_around_faults(&w.due, w.ends_ns, w.ends_count, out);
    measure_latency(&w, out);
    arena_free(&w.due.sorted);
    measure_parts(in, out);
    measure_timeouts(&w, out);
    measure_costs(totals, out);
    measure_clients(&w, out);
    measure_elections(in, out);
    free(w.failovers);
    free(w.ends_ns);
    free(w.successes);
    free(w.wanted);
    *due = w.due;
}

void measure_run(const struct measure_input *in, struct measured *out) {
    struct due_operations due;
    measure_run_keeping_requests(in, out, &due);
    due_operations_free(&due);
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
