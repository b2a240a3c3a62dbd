/* The data of a run's plots: load, throughput and latency over time, latency by quantile, and lag, which is how far
 * each node's applied index is behind the highest one. */
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/node_names.h"
#include "base/json.h"
#include "history/member_samples.h"
#include "reports/run/run.h"

#define LAG_ROWS_MAX 3000u /* each has the worst lag of the samples in its time */
#define LAG_NODES_MAX 32u
#define POINTS_MAX 4000u /* in the plot of latencies */
#define BINS_LEAST 30u
#define BINS_MOST 240u
#define LOAD_BINS_MOST 80u     /* curves need wider bins than bars, or chance makes them jagged */
#define OPS_PER_BIN 10u        /* on average, between these limits */
#define QUANTILE_CURVES_MAX 8u /* as many as there are colours */

static void later(uint64_t *end_ns, uint64_t ns) {
    if (ns != UINT64_MAX && ns > *end_ns) *end_ns = ns;
}

uint64_t history_end_ns(const struct history *h) {
    uint64_t end_ns = NS_PER_MS;
    for (uint32_t i = 0; i < h->count; i++) {
        later(&end_ns, h->invoke_ns[i]);
        later(&end_ns, h->complete_ns[i]);
    }
    for (uint32_t i = 0; i < h->faults_count; i++) {
        later(&end_ns, h->faults[i].start_ns);
        later(&end_ns, h->faults[i].end_ns);
    }
    for (uint32_t i = 0; i < h->samples_count; i++) later(&end_ns, h->samples[i].time_ns);
    return end_ns;
}

static int by_status_bin_latency(const void *left, const void *right) {
    const struct point *a = left, *b = right;
    if (a->status != b->status) return a->status < b->status ? -1 : 1;
    if (a->bin != b->bin) return a->bin < b->bin ? -1 : 1;
    return a->latency_ns < b->latency_ns ? -1 : a->latency_ns > b->latency_ns;
}

static uint32_t bin_at(const struct series *s, uint64_t ns) {
    uint64_t bin = (ns - s->start_ns) / s->width_ns;
    return bin < s->bins_count ? (uint32_t)bin : s->bins_count - 1;
}

void series_make(struct series *s, const struct history *h, struct span when, uint64_t width_ns) {
    assert(when.end_ns > when.start_ns && width_ns > 0 && (when.end_ns - when.start_ns) / width_ns < 100000);
    *s = (struct series){.start_ns = when.start_ns, .end_ns = when.end_ns, .width_ns = width_ns};
    s->bins_count = (uint32_t)((when.end_ns - when.start_ns - 1) / width_ns + 1);
    s->bins = xcalloc(s->bins_count, sizeof *s->bins);
    s->points = xmalloc((h->count + (size_t)1) * sizeof *s->points);
    for (uint32_t i = 0; i < h->count; i++) {
        if (h->status[i] == OP_PENDING || h->extra[i]) continue;
        if (when.start_ns <= h->complete_ns[i] && h->complete_ns[i] <= when.end_ns) {
            struct bin *bin = &s->bins[bin_at(s, h->complete_ns[i])];
            bin->ok += h->status[i] == OP_OK;
            bin->fail += h->status[i] == OP_FAIL;
            bin->info += h->status[i] == OP_INFO;
        }
        if (h->invoke_ns[i] < when.start_ns || h->invoke_ns[i] > when.end_ns) continue;
        s->points[s->points_count++] = (struct point){
            .at_ns = h->invoke_ns[i],
            .latency_ns = h->complete_ns[i] - h->intended_ns[i],
            .bin = bin_at(s, h->invoke_ns[i]),
            .status = h->status[i],
        };
    }
    qsort(s->points, s->points_count, sizeof *s->points, by_status_bin_latency);
}

void series_free(struct series *s) {
    free(s->bins);
    free(s->points);
    *s = (struct series){};
}

size_t points_thin(struct point *points, size_t count, size_t max) {
    if (count <= max) return count;
    size_t kept = 0;
    for (size_t first = 0, next; first < count; first = next) {
        for (next = first; next < count && points[next].bin == points[first].bin;) next++;
        size_t n = next - first;
        size_t share = (size_t)((double)n * (double)max / (double)count);
        if (share < 2) share = 2;
        if (share > n) share = n;
        for (size_t i = 0; i < share; i++)
            points[kept++] = points[share > 1 ? first + i * (n - 1) / (share - 1) : first];
    }
    return kept;
}

static json_t *percentile_json(const struct latencies *l, double permille) {
    return l->count ? json_real(ns_to_seconds(latencies_percentile(l, permille).ns)) : nullptr;
}

json_t *bins_json(const struct series *s, struct due_operations *due) {
    json_t *bins = json_array();
    for (uint32_t i = 0; i < s->bins_count; i++) {
        const struct bin *b = &s->bins[i];
        uint64_t start_ns = s->start_ns + i * s->width_ns;
        struct latencies l =
            latencies_of(due, ALL_REQUESTS, (struct span){start_ns, start_ns + s->width_ns}, PHASE_INTERVAL);
        json_array_append_new(bins,
                              json_pack("{sf sI sI sI so* so*}", "start", ns_to_seconds(start_ns), "ok",
                                        (json_int_t)b->ok, "fail", (json_int_t)b->fail, "info", (json_int_t)b->info,
                                        "p50", percentile_json(&l, 500), "p99", percentile_json(&l, 990)));
    }
    return bins;
}

/* Returns a block for each status that occurs. */
static json_t *points_json(struct series *s) {
    json_t *blocks = json_array();
    for (size_t first = 0, next; first < s->points_count; first = next) {
        struct point *p = s->points + first;
        for (next = first; next < s->points_count && s->points[next].status == p->status;) next++;
        size_t kept = points_thin(p, next - first, p->status == OP_OK ? POINTS_MAX / 2 : POINTS_MAX / 4);
        json_t *points = json_array();
        for (size_t i = 0; i < kept; i++)
            json_array_append_new(points, json_pack("[ff]", ns_to_seconds(p[i].at_ns), ns_to_seconds(p[i].latency_ns)));
        json_array_append_new(blocks, json_pack("{ss sI so}", "status", history_status_names[p->status], "count",
                                                (json_int_t)(next - first), "points", points));
    }
    return blocks;
}

static json_t *quantiles_json(struct run_requests *r) {
    const struct history *h = r->input.history;
    json_t *curves = json_array();
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count && json_array_size(curves) < QUANTILE_CURVES_MAX; f++) {
        struct latencies l = latencies_after_start(r, (struct latency_group){f, LATENCY_ALL});
        if (l.count == 0) continue;
        json_array_append_new(curves, json_pack("{so so}", "name", raw_text(history_function_name(h, f)), "points",
                                                latency_curve_json(&l)));
    }
    return curves;
}

struct lags {
    double of[LAG_NODES_MAX]; /* NAN: the node did not tell its index */
    uint64_t time_ns;
    bool any;
};

/* Returns the number of nodes, or 0 if no two of one service told their index. */
static uint32_t add_sample(struct lags *row, const struct history *h, const struct sample *s, uint32_t members) {
    uint64_t applied[LAG_NODES_MAX];
    uint32_t nodes = history_sample_applied(h, s, applied, LAG_NODES_MAX), known = 0;
    for (uint32_t i = 0; i < LAG_NODES_MAX; i++) {
        if (!row->any) row->of[i] = NAN;
        if (!(members >> i & 1)) applied[i] = APPLIED_UNKNOWN;
        if (applied[i] == APPLIED_UNKNOWN) continue;
        known |= 1u << i;
    }
    bool compares = false;
    EACH_PLACE(i, known) {
        uint64_t highest = 0;
        EACH_PLACE(other, known & node_siblings(i))
            if (applied[other] > highest) highest = applied[other];
        row->of[i] = fmax(row->of[i], (double)(highest - applied[i]));
        compares |= mask_count(known & node_siblings(i)) > 1;
    }
    row->time_ns = s->time_ns;
    row->any = true;
    return !compares ? 0 : nodes < LAG_NODES_MAX ? nodes : LAG_NODES_MAX;
}

/* Each row has a time and then each node's lag, or null. There are none if fewer than two nodes told their index. */
static json_t *lag_json(const struct run_view *v) {
    struct lags *rows = xcalloc(LAG_ROWS_MAX, sizeof *rows);
    uint64_t width_ns = (v->shown.end_ns - v->shown.start_ns) / LAG_ROWS_MAX + 1;
    uint32_t nodes = 0, members = UINT32_MAX;
    for (uint32_t i = 0; i < v->h->samples_count; i++) {
        const struct sample *s = &v->h->samples[i];
        struct members m;
        if (history_sample_members(v->h, s, &m)) members = members_all(&m);
        if (s->kind != SAMPLE_APPLIED || !run_shows(v, s->time_ns, s->time_ns)) continue;
        uint32_t sample_nodes = add_sample(&rows[(s->time_ns - v->shown.start_ns) / width_ns], v->h, s, members);
        if (sample_nodes > nodes) nodes = sample_nodes;
    }
    json_t *lag = json_array();
    for (const struct lags *row = rows; nodes && row < rows + LAG_ROWS_MAX; row++) {
        if (!row->any) continue;
        json_t *cells = json_pack("[f]", ns_to_seconds(row->time_ns));
        for (uint32_t i = 0; i < nodes; i++)
            json_array_append_new(cells, isnan(row->of[i]) ? json_null() : json_real(row->of[i]));
        json_array_append_new(lag, cells);
    }
    free(rows);
    return lag;
}

/* Each row has the start and end of a bin, and then its offered requests, useful ones and retries per second. There are
 * none unless the run has stored the option `load`. */
static json_t *load_json(const struct run_view *v, const struct series *s, const struct run_requests *r) {
    json_t *options = json_loads(text_or(v->in->run ? v->in->run->options_json : nullptr, "{}"), 0, nullptr);
    uint64_t timeout_ns = (uint64_t)json_integer_at(json_object_get(options, "load"), "timeout_ns");
    json_t *rows = json_array();
    json_decref(options);
    if (!timeout_ns) return rows;

    struct retries retries = retries_of(v->h);
    uint64_t width_ns = MAX(s->width_ns, nice_step(s->end_ns - s->start_ns, LOAD_BINS_MOST));
    for (uint64_t from_ns = s->start_ns; from_ns < MIN(s->end_ns, r->input.main_ns); from_ns += width_ns) {
        struct span when = {from_ns, MIN(from_ns + width_ns, r->input.main_ns)};
        struct load_served n = load_between(&r->due, when, timeout_ns);
        double seconds = ns_to_seconds(when.end_ns - when.start_ns);
        json_array_append_new(rows, json_pack("[fffff]", ns_to_seconds(when.start_ns), ns_to_seconds(when.end_ns),
                                              (double)n.offered / seconds, (double)n.useful / seconds,
                                              (double)retries_between(&retries, when) / seconds));
    }
    free(retries.start_ns);
    return rows;
}

json_t *plots_json(const struct run_view *v) {
    uint64_t shown_ns = v->shown.end_ns - v->shown.start_ns;
    double bins = v->h->count * ns_to_seconds(shown_ns) / ns_to_seconds(v->end_ns) / OPS_PER_BIN;
    struct series s;
    struct run_requests r;
    series_make(&s, v->h, v->shown, nice_step(shown_ns, (uint32_t)fmax(BINS_LEAST, fmin(BINS_MOST, bins))));
    json_t *blocks = points_json(&s);
    free(s.points); /* before the requests are listed, which take more memory */
    s.points = nullptr;

    run_requests_init(&r, v->in);
    json_t *plots = json_pack("{so sf so so so sf}", "bins", bins_json(&s, &r.due), "width", ns_to_seconds(s.width_ns),
                              "blocks", blocks, "quantiles", quantiles_json(&r), "lag", lag_json(v), "lag_width",
                              ns_to_seconds(shown_ns) / LAG_ROWS_MAX);
    json_object_set_new(plots, "load", load_json(v, &s, &r));
    series_free(&s);
    run_requests_free(&r);
    return plots;
}
