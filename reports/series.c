/* What the plots draw, computed from a history: rates and latency quantiles per bin of time, and latency points thinned
 * to a bounded number. Shared by the page and the terminal. */
#include "reports/internal.h"

#include <stdlib.h>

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

static void bin_quantiles(struct series *s) {
    for (size_t i = 0; i < s->points_count && s->points[i].status == OP_OK;) {
        size_t first = i;
        struct bin *bin = &s->bins[s->points[first].bin];
        while (i < s->points_count && s->points[i].status == OP_OK && s->points[i].bin == s->points[first].bin) i++;
        size_t n = i - first;
        bin->latencies = n;
        bin->p50_ns = s->points[first + (n - 1) / 2].latency_ns;
        bin->p99_ns = s->points[first + (n * 99 + 99) / 100 - 1].latency_ns; /* nearest rank */
    }
}

void series_make(struct series *s, const struct history *h, struct span when, uint64_t width_ns) {
    assert(when.end_ns > when.start_ns && width_ns > 0 && (when.end_ns - when.start_ns) / width_ns < 100000);
    *s = (struct series){.start_ns = when.start_ns, .end_ns = when.end_ns, .width_ns = width_ns};
    s->bins_count = (uint32_t)((when.end_ns - when.start_ns - 1) / width_ns + 1);
    s->bins = xcalloc(s->bins_count, sizeof *s->bins);
    s->points = xmalloc((h->count + (size_t)1) * sizeof *s->points);
    for (uint32_t i = 0; i < h->count; i++) {
        if (h->status[i] == OP_PENDING) continue;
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
    bin_quantiles(s);
}

void series_free(struct series *s) {
    free(s->bins);
    free(s->points);
    *s = (struct series){0};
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
