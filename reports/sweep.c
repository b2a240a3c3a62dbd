/* What a sweep shows: its figures, overload and knees. */
#include <math.h>

#include "reports/internal.h"

#define BENT 0.75 /* a curve has bent if its ratio of throughput to latency falls to this share of the highest */

bool sweep_overloaded(const struct compared_target *t) {
    uint32_t done = 0, overloaded = 0;
    for (uint32_t i = 0; i < t->runs_count; i++) {
        done += t->runs[i].done;
        overloaded += t->runs[i].done && t->runs[i].measured->overloaded;
    }
    return overloaded && 2 * overloaded >= done;
}

const char *sweep_mark(const struct compared_target *t) {
    return compare_not_valid(t) ? "!" : sweep_overloaded(t) ? "*" : " ";
}

/* The ratio of throughput to latency is Kleinrock's "power". By Little's law, n clients complete at most n operations
 * per latency. So a target that comes near this bound at its lowest latency was waiting for the clients. */
struct knee sweep_knee(const struct sweep *s, uint32_t panel, uint32_t target) {
    const struct compare_row throughput = compare_row_of(MEASURE_THROUGHPUT), p50 = compare_key_figure(0);
    struct knee k = {0};
    double best = 0, lowest_ms = INFINITY;
    bool was_overloaded = false;
    for (uint32_t i = 0; s->axes[0].is_load && i < s->axes[0].count; i++) {
        const struct compared_target *t = &sweep_point(s, panel, i)->targets[target];
        struct spread x = compare_spread(&throughput, t), y = compare_spread(&p50, t);
        k.most = fmax(k.most, x.median);
        lowest_ms = fmin(lowest_ms, y.median);
        bool overloaded = sweep_overloaded(t);
        if (overloaded && !was_overloaded && t->runs[0].done)
            k.by_clients = x.median * lowest_ms / 1000 > t->runs[0].measured->clients / 2.0;
        was_overloaded |= overloaded;
        if (!overloaded && x.median / y.median > best) {
            best = x.median / y.median;
            k = (struct knee){false, k.by_clients, i, x.median, y.median, k.most};
        } else if (best > 0) {
            k.found |= overloaded || x.median / y.median < BENT * best;
        }
    }
    return k;
}

static const char *rate_text(double per_second) {
    if (per_second < 100) return figure_text(per_second);
    double unit = pow(10, floor(log10(per_second)) - 2);
    return count_text((uint64_t)(round(per_second / unit) * unit));
}

const char *sweep_knee_text(const struct sweep *s, uint32_t panel, uint32_t target) {
    struct knee k = sweep_knee(s, panel, target);
    const char *text = text_printf("no knee up to %s ops/s", rate_text(k.most));
    if (k.found)
        text = text_printf("knee at %s ops/s with a p50 of %s ms; peak %s ops/s", rate_text(k.throughput),
                           figure_text(k.latency_ms), rate_text(k.most));
    else if (k.throughput == 0)
        text = k.most > 0 ? text_printf("overloaded at every value; peak %s ops/s", rate_text(k.most)) : "no figures";
    for (uint32_t i = 0; i < s->axes[0].count; i++)
        if (compare_not_valid(&sweep_point(s, panel, i)->targets[target]))
            return text_printf("%s, but some runs are not valid", text);
    return k.by_clients ? text_printf("%s, which is the limit of the clients: raise --set clients", text) : text;
}

const char *sweep_panel_name(const struct sweep *s, uint32_t panel) {
    return s->axes_count == 2 ? text_printf("%s=%s", s->axes[1].name, s->axes[1].values[panel]) : "";
}

struct compare_row *sweep_rows(const struct sweep *s, uint32_t *count) {
    struct compare_row *rows = compare_rows(s->points, s->points_count, count);
    bool faults = false;
    uint32_t kept = 0;
    for (const struct comparison *c = s->points; c < s->points + s->points_count; c++)
        for (const struct compared_target *t = c->targets; t < c->targets + c->targets_count; t++)
            faults |= t->runs[0].done && t->runs[0].measured->faults_count;
    /* Without faults, the runs may be shorter than a window of availability, and all latency is calm. */
    for (uint32_t i = 0; i < *count; i++)
        if (faults || (rows[i].measure != MEASURE_AVAILABILITY && rows[i].measure != MEASURE_CALM_LATENCY))
            rows[kept++] = rows[i];
    *count = kept;
    return rows;
}

bool sweep_is_key_figure(const struct compare_row *row) {
    if (row->measure == MEASURES) return !*row->operation && !*row->region && row->permille <= 990;
    return row->measure == MEASURE_THROUGHPUT || row->measure == MEASURE_MESSAGES ||
           row->measure == MEASURE_FAILOVER_MEDIAN;
}
