/* Compares the two worlds of a comparison: whether each target has the same figures in both, and whether both put the
 * targets in the same order. */
#include "harness/search/compare/comparison.h"

#include <math.h>

#define TOLERANCE_PERCENT 20 /* two medians agree if the greater exceeds the smaller by at most this */
#define FIGURES 4u

struct cell { /* one figure of one target */
    const char *target;
    struct compare_row row;
    double first, second; /* the medians in each world; NAN if there is none */
};

/* False if either is NAN. */
static bool are_close(double a, double b) {
    double factor = 1 + TOLERANCE_PERCENT / 100.0;
    return a <= factor * b && b <= factor * a;
}

static bool differ_in_a_world(const struct cell *a, const struct cell *b) {
    return strcmp(a->row.metric, b->row.metric) == 0 && !isnan(a->first + a->second + b->first + b->second) &&
           !(are_close(a->first, b->first) && are_close(a->second, b->second));
}

static json_t *cell_json(const struct comparison *c, const struct cell *cell) {
    double ratio = cell->first == cell->second ? 1 : cell->second / cell->first;
    json_t *o = json_pack("{s:o, s:s, s:s, s:{s:o?, s:o?}, s:o?, s:b}", "target", result_text(cell->target), "metric",
                          cell->row.metric, "unit", cell->row.unit, "medians", c->targets[0].world,
                          json_real(cell->first), c->targets[1].world, json_real(cell->second), "ratio",
                          json_real(ratio), "agrees", are_close(cell->first, cell->second));
    return with_unprinted(o, json_pack("{s:s}", "label", compare_row_label(&cell->row)));
}

static json_t *reversal_json(const struct cell *a, const struct cell *b) {
    json_t *o = json_pack("{s:s, s:[o, o]}", "metric", a->row.metric, "targets", result_text(a->target),
                          result_text(b->target));
    return with_unprinted(o, json_pack("{s:s}", "name", a->row.label));
}

json_t *agreement_json(const struct comparison *c) {
    const struct compare_row rows[FIGURES] = {compare_key_figure(0), compare_key_figure(1),
                                              compare_row_of(MEASURE_FAILOVER_MEDIAN),
                                              compare_row_of(MEASURE_MESSAGES)};
    struct cell all[FIGURES * COMPARE_TARGETS_MAX / 2], *end = all;
    for (const struct compared_target *t = c->targets; t < c->targets + c->targets_count; t += 2) {
        for (const struct compare_row *row = rows; row < rows + FIGURES; row++) {
            struct cell cell = {t->plain_name, *row, compare_spread(row, t).median, compare_spread(row, t + 1).median};
            if (!isnan(cell.first) || !isnan(cell.second)) *end++ = cell;
        }
    }
    json_t *cells = json_array(), *reversals = json_array();
    int agreeing = 0, differing_pairs = 0;
    for (const struct cell *a = all; a < end; a++) {
        json_array_append_new(cells, cell_json(c, a));
        agreeing += are_close(a->first, a->second);
        for (const struct cell *b = a + 1; b < end; b++) {
            if (!differ_in_a_world(a, b)) continue;
            differing_pairs++;
            if ((a->first - b->first) * (a->second - b->second) <= 0)
                json_array_append_new(reversals, reversal_json(a, b));
        }
    }
    return json_pack("{s:i, s:i, s:o, s:i, s:o}", "tolerance_percent", TOLERANCE_PERCENT, "agreeing", agreeing, "cells",
                     cells, "differing_pairs", differing_pairs, "reversals", reversals);
}
