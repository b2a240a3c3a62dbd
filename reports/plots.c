/* The plots of one run: throughput and latency over time, latency by quantile, and lag, which is how far each node's
 * applied index is behind the highest one. The terminal's plot uses the same series of rates and latencies. */
#include <math.h>
#include <stdlib.h>

#include "history/member_samples.h"
#include "reports/internal.h"

#define LAG_ROWS_MAX 600u /* of the data; each has the worst lag of the samples in its time */
#define TIMELINE_LAG_ROWS_MAX 3000u
#define LAG_TICKS_MAX 6u

#define BINS_MIN 30u
#define OPS_PER_BIN 10u                /* on average, while there are more than BINS_MIN bins */
#define STEPS_PER_DECADE 16u           /* of a quantile curve */
#define STEP_FACTOR 0.8659643233600653 /* 10^(-1/16) */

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

struct lags {
    double of[NODE_ROWS_MAX]; /* NAN: the node did not tell its index */
    uint64_t time_ns;
    bool any;
};

/* Returns the number of nodes, or 0 if fewer than two told their index. */
static uint32_t add_sample(struct lags *row, const struct history *h, const struct sample *s, uint32_t members) {
    uint64_t applied[NODE_ROWS_MAX], highest = 0;
    uint32_t nodes = history_sample_applied(h, s, applied, NODE_ROWS_MAX), known = 0;
    for (uint32_t i = 0; i < NODE_ROWS_MAX; i++) {
        if (!row->any) row->of[i] = NAN;
        if (!(members >> i & 1)) applied[i] = APPLIED_UNKNOWN;
        if (applied[i] == APPLIED_UNKNOWN) continue;
        known++;
        if (applied[i] > highest) highest = applied[i];
    }
    for (uint32_t i = 0; i < NODE_ROWS_MAX; i++)
        if (applied[i] != APPLIED_UNKNOWN) row->of[i] = fmax(row->of[i], (double)(highest - applied[i]));
    row->time_ns = s->time_ns;
    row->any = true;
    return known < 2 ? 0 : nodes < NODE_ROWS_MAX ? nodes : NODE_ROWS_MAX;
}

/* The axis is logarithmic in 1 + lag, so that it has a place for 0. */
static void lag_axis(struct plot *p, double worst) {
    uint32_t decades = (uint32_t)ceil(log10(fmax(worst, 10))), step = (decades + LAG_TICKS_MAX - 1) / LAG_TICKS_MAX;
    buffer_printf(&p->settings, "set yrange [%g:%g]\nset ytics (\"0\" 0", -0.03 * decades, 1.05 * decades);
    for (uint32_t d = step; d <= decades && d < 20; d += step)
        buffer_printf(&p->settings, ", \"%s\" %g", count_text((uint64_t)pow(10, d)), log10(1 + pow(10, d)));
    buffer_printf(&p->settings, ")\n");
}

/* Fills `count` empty rows. Returns the number of nodes, and adds to *ever those that were members at any time. */
static uint32_t rows_collect(const struct view *v, struct lags *rows, uint32_t count, uint32_t *ever) {
    uint64_t width_ns = shown_ns(v) / count + 1;
    uint32_t nodes = 0, members = UINT32_MAX;
    for (const struct sample *s = v->h->samples; s && s < v->h->samples + v->h->samples_count; s++) {
        struct members m;
        if (history_sample_members(v->h, s, &m)) members = members_all(&m);
        if (s->kind != SAMPLE_APPLIED || !is_shown(v, s->time_ns, s->time_ns)) continue;
        *ever |= members;
        uint32_t sample_nodes = add_sample(&rows[(s->time_ns - v->shown.start_ns) / width_ns], v->h, s, members);
        if (sample_nodes > nodes) nodes = sample_nodes;
    }
    return nodes;
}

void timeline_lag(struct timeline *t) {
    struct lags *rows = xcalloc(TIMELINE_LAG_ROWS_MAX, sizeof *rows);
    struct buffer json = {0};
    uint32_t ever = 0, nodes = rows_collect(t->v, rows, TIMELINE_LAG_ROWS_MAX, &ever);
    for (const struct lags *row = rows; nodes && row < rows + TIMELINE_LAG_ROWS_MAX; row++) {
        if (!row->any) continue;
        buffer_printf(&json, "[%lu", microseconds(row->time_ns));
        for (uint32_t i = 0; i < nodes; i++) buffer_printf(&json, isnan(row->of[i]) ? ",null" : ",%.0f", row->of[i]);
        buffer_printf(&json, "],");
    }
    const char *legend = text_printf("applied index behind the highest; the worst of each %s; a gap: unknown",
                                     html_duration(shown_ns(t->v) / TIMELINE_LAG_ROWS_MAX));
    if (nodes) timeline_panel(t, "lag", "Lag", legend);
    timeline_array(t, "lag", &json);
    free(rows);
}

/* Draws nothing if the nodes reported no applied indexes. */
static int lag_plot(const struct view *v, struct plots *out) {
    struct plot p = {.name = "lag", .height = 210, .over_time = true};
    struct lags rows[LAG_ROWS_MAX] = {0};
    uint32_t ever = 0, nodes = rows_collect(v, rows, LAG_ROWS_MAX, &ever);
    double worst = 0;
    if (nodes == 0) return 0;
    buffer_printf(&p.data, "# time_s, then for each node the highest applied index minus its own; NaN: unknown\n");
    for (const struct lags *row = rows; row < rows + LAG_ROWS_MAX; row++) {
        if (!row->any) continue;
        buffer_printf(&p.data, "%.6f", seconds(row->time_ns));
        for (uint32_t i = 0; i < nodes; i++) {
            buffer_printf(&p.data, isnan(row->of[i]) ? " NaN" : " %.0f", row->of[i]);
            worst = fmax(worst, row->of[i]);
        }
        buffer_printf(&p.data, "\n");
    }
    for (uint32_t i = 0; i < nodes; i++)
        if (ever >> i & 1)
            plot_curve(
                &p, text_printf("\"lag.dat\" using 1:(log10(1+$%u)) with lines lw 1.4 dt %u lc rgb \"%s\" title \"%s\"",
                                i + 2, 1 + i / CURVES_MAX, palette_curve(i), node_name((uint8_t)i)));
    plot_time_axis(&p, v);
    lag_axis(&p, worst);
    return plot_draw(v->in->folder, v->in->plot_timeout_ms, &p, &out->lag, &out->why);
}

static const struct dots {
    uint32_t status;
    const char *colour, *title; /* shapes differ as well as colours */
    int shape;
    double size, size_in_key;
} dots[] = {
    {OP_OK, "ok", "ok", 7, 0.25, 0.6},
    {OP_FAIL, "fail", "fail", 2, 0.5, 0.7},
    {OP_INFO, "info", "info (unknown)", 9, 0.5, 0.8},
};

static void latency_curves(struct plot *p, const struct series *s, size_t index) {
    buffer_printf(&p->data, "# per bin of time: middle_s p50_ms p99_ms\n");
    for (uint32_t i = 0; i < s->bins_count; i++) {
        const struct bin *bin = &s->bins[i];
        double middle = seconds(s->start_ns + i * s->width_ns) + seconds(s->width_ns) / 2, end = seconds(s->end_ns);
        /* A bin without any is a gap in the curve. Not an empty line: two of those would begin a new block. */
        const char *figures = "NaN NaN";
        if (bin->latencies) figures = text_printf("%.6g %.6g", plot_ms(p, bin->p50_ns), plot_ms(p, bin->p99_ns));
        buffer_printf(&p->data, "%.6f %s\n", middle < end ? middle : end, figures);
    }
    buffer_printf(&p->data, "\n\n");
    plot_curve(p, text_printf("\"\" index %zu using 1:2 with lines lw 1.6 lc rgb \"%s\" title \"p50\"", index,
                              palette_light("p50")));
    plot_curve(p, text_printf("\"\" index %zu using 1:3 with lines lw 1.6 lc rgb \"%s\" title \"p99\"", index,
                              palette_light("p99")));
}

static int latency_plot(const struct view *v, const struct series *s, struct plots *out) {
    struct plot p = {.name = "latency", .height = 300, .over_time = true};
    double scale = s->points_count > 1500 ? 1 : s->points_count > 200 ? 1.4 : 2; /* few points may be large */
    size_t index = 0, first = 0, count;
    buffer_printf(&p.data, "# invoked_s latency_ms, one block per status; thinned to %u points\n", SCATTER_POINTS_MAX);
    for (const struct dots *d = dots; d < dots + sizeof dots / sizeof *dots; d++, first += count) {
        for (count = 0; first + count < s->points_count && s->points[first + count].status == d->status;) count++;
        if (count == 0) continue;
        bool ok = d->status == OP_OK;
        size_t kept = points_thin(s->points + first, count, ok ? SCATTER_POINTS_MAX / 2 : SCATTER_POINTS_MAX / 4);
        buffer_printf(&p.data, "# %s: %zu of %zu operations\n", d->title, kept, count);
        for (const struct point *at = s->points + first; at < s->points + first + kept; at++)
            buffer_printf(&p.data, "%.6f %.6g\n", seconds(at->at_ns), plot_ms(&p, at->latency_ns));
        buffer_printf(&p.data, "\n\n");
        const char *colour = palette_light(d->colour);
        plot_curve(&p, text_printf("\"latency.dat\" index %zu with points pt %d ps %.2f lc rgb \"%s\" notitle", index++,
                                   d->shape, d->size * scale, colour));
        plot_curve(&p, text_printf("NaN with points pt %d ps %.2f lc rgb \"%s\" title \"%s\"", d->shape, d->size_in_key,
                                   colour, d->title));
        if (ok) latency_curves(&p, s, index++);
    }
    plot_time_axis(&p, v);
    plot_latency_axis(&p, 'y');
    return plot_draw(v->in->folder, v->in->plot_timeout_ms, &p, &out->latency, &out->why);
}

static int throughput_plot(const struct view *v, const struct series *s, struct plots *out) {
    static const struct {
        const char *sum, *colour, *title;
    } rates[] = {/* stacked: the sum first, what lies below it over it */
                 {"$2+$3+$4", "rateinfo", "info (unknown)"},
                 {"$2+$3", "ratefail", "fail"},
                 {"$2", "rateok", "ok"}};
    struct plot p = {.name = "throughput", .height = 210, .over_time = true};
    bool any[] = {false, false, true};
    double highest = 0;
    buffer_printf(&p.data, "# bin_start_s ok_per_s fail_per_s info_per_s\n");
    for (uint32_t i = 0; i <= s->bins_count; i++) {
        uint32_t last = s->bins_count - 1, n = i < last ? i : last; /* which also ends the last step */
        const struct bin *bin = &s->bins[n];
        uint64_t covered = s->end_ns - s->start_ns - n * s->width_ns;
        if (covered > s->width_ns) covered = s->width_ns;
        if (covered < s->width_ns / 4) covered = s->width_ns / 4; /* a sliver at the end is not blown up */
        double width = seconds(covered);
        buffer_printf(&p.data, "%.6f %.6g %.6g %.6g\n", seconds(i > last ? s->end_ns : s->start_ns + i * s->width_ns),
                      (double)bin->ok / width, (double)bin->fail / width, (double)bin->info / width);
        highest = fmax(highest, (double)(bin->ok + bin->fail + bin->info) / width);
        any[0] |= bin->info > 0;
        any[1] |= bin->fail > 0;
    }
    for (size_t i = 0; i < sizeof rates / sizeof *rates; i++)
        if (any[i])
            plot_curve(&p,
                       text_printf("\"throughput.dat\" using 1:(%s) with fillsteps fs solid 1 noborder lc rgb \"%s\" "
                                   "title \"%s\"",
                                   rates[i].sum, palette_light(rates[i].colour), rates[i].title));
    plot_time_axis(&p, v);
    buffer_printf(&p.settings, "set yrange [0:*]\nset format y \"%%g/s\"\nset ytics %lu\n",
                  nice_step((uint64_t)highest + 1, 4));
    return plot_draw(v->in->folder, v->in->plot_timeout_ms, &p, &out->throughput, &out->why);
}

/* Quantile q stands at x = -log10(1 - q), so that each nine more is as wide as the one before; the curve ends at the
 * slowest. */
static void quantile_curve(struct plot *p, const uint64_t *sorted, size_t n) {
    double above = 1;
    uint32_t k = 0;
    for (; above * (double)n >= 1; k++, above *= STEP_FACTOR)
        buffer_printf(&p->data, "%.4f %.6g\n", (double)k / STEPS_PER_DECADE,
                      plot_ms(p, sorted[(size_t)((1 - above) * (double)n)]));
    buffer_printf(&p->data, "%.4f %.6g\n\n\n", (double)k / STEPS_PER_DECADE, plot_ms(p, sorted[n - 1]));
}

static int quantiles_plot(const struct view *v, struct plots *out) {
    const struct history *h = v->h;
    struct plot p = {.name = "quantiles", .height = 260};
    uint64_t *latencies = xmalloc((h->count + (size_t)1) * sizeof *latencies);
    buffer_printf(&p.data, "# -log10(1 - quantile) latency_ms, one block per function\n");
    for (uint32_t f = 0, curves = 0; f < OP_CUSTOM + h->custom_count && curves < CURVES_MAX; f++) {
        size_t count = 0;
        for (uint32_t i = 0; i < h->count; i++)
            if (h->f[i] == f && h->status[i] == OP_OK) latencies[count++] = h->complete_ns[i] - h->intended_ns[i];
        if (count == 0) continue;
        qsort(latencies, count, sizeof *latencies, order_u64);
        quantile_curve(&p, latencies, count);
        plot_curve(&p, text_printf("\"quantiles.dat\" index %u with lines lw 1.8 lc rgb \"%s\" title \"%s\"", curves,
                                   palette_curve(curves), plot_name(history_function_name(h, (uint16_t)f))));
        curves++;
    }
    free(latencies);
    plot_latency_axis(&p, 'y');
    buffer_printf(&p.settings, "set xtics (\"p0\" 0, \"p50\" 0.30103, \"p90\" 1, \"p99\" 2, \"p99.9\" 3, \"p99.99\" 4, "
                               "\"p99.999\" 5, \"p99.9999\" 6)\nset xrange [0:*]\n");
    return plot_draw(v->in->folder, v->in->plot_timeout_ms, &p, &out->quantiles, &out->why);
}

void plots_make(const struct view *v, struct plots *p) {
    struct series s;
    uint32_t bins =
        (uint32_t)fmax(BINS_MIN, fmin(BINS_MAX, v->h->count * seconds(shown_ns(v)) / seconds(v->end_ns) / OPS_PER_BIN));
    *p = (struct plots){0};
    series_make(&s, v->h, v->shown, nice_step(shown_ns(v), bins));
    bool any_ok = s.points_count && s.points[0].status == OP_OK;
    if (s.points_count == 0)
        error_set(&p->why, "no operation was completed: there is nothing to plot");
    else if (throughput_plot(v, &s, p) == 0 && latency_plot(v, &s, p) == 0 && lag_plot(v, p) == 0 && any_ok)
        quantiles_plot(v, p);
    series_free(&s);
}

void plots_free(struct plots *p) {
    buffer_free(&p->latency);
    buffer_free(&p->throughput);
    buffer_free(&p->quantiles);
    buffer_free(&p->lag);
}
