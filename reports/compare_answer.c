/* What a comparison comes to: which targets are best at a figure, and a few sentences about the main figures. */
#include "reports/compare_internal.h"

#include <math.h>
#include <stdlib.h>

#define SIGNIFICANT 2.3 /* standard deviations; four runs of each target can reach it */
#define NEGLIGIBLE 0.01 /* of the better median */
#define RUNS_MIN 4u

struct ranking compare_rank(const struct comparison *c, const struct compare_row *row) {
    struct ranking r = {0};
    double sign = row->more_is_better ? -1 : 1;
    uint32_t first = 0, first_count, count;
    for (uint32_t t = 0; t < c->targets_count; t++) {
        struct spread s = compare_spread(row, &c->targets[t]);
        if (s.count == 0) continue;
        if (!r.measured || sign * s.median < sign * r.best_median) {
            r.best_median = s.median;
            first = t;
        }
        r.measured |= 1u << t;
    }
    double *first_values = compare_values(row, &c->targets[first], &first_count);
    r.next_median = sign * INFINITY;
    for (uint32_t t = 0; t < c->targets_count; t++) {
        double *values = compare_values(row, &c->targets[t], &count), median = spread_of(values, count).median;
        bool worse = sign * rank_distance(values, count, first_values, first_count) >= SIGNIFICANT &&
                     fabs(median - r.best_median) > NEGLIGIBLE * r.best_median;
        if (count && !worse) r.best |= 1u << t;
        if (worse && sign * median < sign * r.next_median) r.next_median = median;
        free(values);
    }
    free(first_values);
    return r;
}

/* "a, b and c" */
static const char *list_of(const char *const *words, uint32_t count) {
    const char *list = "";
    for (uint32_t i = 0; i < count; i++)
        list = text_printf("%s%s%s", list, i == 0 ? "" : i + 1 < count ? ", " : " and ", words[i]);
    return list;
}

static const struct claim {
    enum measure measure;
    const char *of_one, *of_several, *rest, *subject;
} claims[] = {
    {MEASURE_CALM_LATENCY, "is", "are", "fastest without faults", "latency"},
    {MEASURE_FAILOVER_MEDIAN, "resumes", "resume", "service first after a fault", "failover"},
    {MEASURE_AVAILABILITY, "is", "are", "most available", "availability"},
    {MEASURE_THROUGHPUT, "has", "have", "the highest throughput", "throughput"},
};
enum { CLAIMS = sizeof claims / sizeof *claims };

void compare_print_answer(const struct comparison *c, struct buffer *out) {
    const char *noise[CLAIMS], *names[COMPARE_TARGETS_MAX];
    uint32_t noise_count = 0;
    for (uint32_t t = 0; t < c->targets_count; t++) {
        if (c->targets[t].valid == c->targets[t].runs_count) continue;
        buffer_printf(out, "Some runs are not valid, so their figures are not comparable.\n");
        return;
    }
    if (c->targets[0].runs_count < RUNS_MIN) {
        buffer_printf(out, "It takes at least %u seeds to tell a difference from noise.\n", RUNS_MIN);
        return;
    }
    for (const struct claim *k = claims; k < claims + CLAIMS; k++) {
        struct compare_row row = compare_row_of(k->measure);
        struct ranking r = compare_rank(c, &row);
        uint32_t count = 0;
        for (uint32_t t = 0; t < c->targets_count; t++)
            if (r.best >> t & 1) names[count++] = c->targets[t].name;
        if (r.best != r.measured)
            buffer_printf(out, "%s %s %s (%s against %s %s).\n", list_of(names, count),
                          count > 1 ? k->of_several : k->of_one, k->rest, compare_figure(r.best_median),
                          compare_figure(r.next_median), row.unit);
        else if (count > 1)
            noise[noise_count++] = k->subject;
    }
    if (noise_count)
        buffer_printf(out, "The differences in %s are noise, or below 1 %%.\n", list_of(noise, noise_count));
}
