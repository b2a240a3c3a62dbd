/* Compares the two worlds of a comparison: whether each target has the same figures in both, and whether both put the
 * targets in the same order. */
#include <math.h>

#include "reports/internal.h"

static struct compare_row agreement_row(size_t figure) {
    return figure < 2 ? compare_key_figure(figure)
                      : compare_row_of(figure == 2 ? MEASURE_FAILOVER_MEDIAN : MEASURE_MESSAGES);
}

/* False if either is NAN. */
static bool are_close(double a, double b) {
    double factor = 1 + AGREEMENT_PERCENT / 100.0;
    return a <= factor * b && b <= factor * a;
}

static bool is_complete(const struct agreement_cell *cell) {
    return !isnan(cell->medians[0]) && !isnan(cell->medians[1]);
}

static void add_cell(struct agreement *a, const struct compared_target *columns, size_t figure) {
    struct agreement_cell cell = {.target = columns->plain_name, .row = agreement_row(figure)};
    for (size_t world = 0; world < 2; world++) cell.medians[world] = compare_spread(&cell.row, &columns[world]).median;
    if (isnan(cell.medians[0]) && isnan(cell.medians[1])) return;
    cell.ratio = cell.medians[0] == cell.medians[1] ? 1 : cell.medians[1] / cell.medians[0];
    if (!isfinite(cell.ratio)) cell.ratio = NAN;
    cell.agrees = are_close(cell.medians[0], cell.medians[1]);
    a->agreeing += cell.agrees;
    a->cells[a->cells_count++] = cell;
}

static bool differ_in_a_world(const struct agreement_cell *a, const struct agreement_cell *b) {
    return strcmp(a->row.metric, b->row.metric) == 0 && is_complete(a) && is_complete(b) &&
           !(are_close(a->medians[0], b->medians[0]) && are_close(a->medians[1], b->medians[1]));
}

static void add_pair(struct agreement *a, const struct agreement_cell *one, const struct agreement_cell *other) {
    a->pairs++;
    if ((one->medians[0] - other->medians[0]) * (one->medians[1] - other->medians[1]) > 0) return;
    a->reversals[a->reversals_count++] = (struct agreement_pair){one->row, {one->target, other->target}};
}

void compare_agreement(const struct comparison *c, struct agreement *a) {
    memset(a, 0, sizeof *a);
    for (uint32_t t = 0; t < c->targets_count; t += 2)
        for (size_t figure = 0; figure < AGREEMENT_FIGURES; figure++) add_cell(a, &c->targets[t], figure);
    for (uint32_t i = 0; i < a->cells_count; i++)
        for (uint32_t k = i + 1; k < a->cells_count; k++)
            if (differ_in_a_world(&a->cells[i], &a->cells[k])) add_pair(a, &a->cells[i], &a->cells[k]);
}
