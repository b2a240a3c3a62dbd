/* Scrapes the Prometheus endpoints that the function `metrics` of a target file names. No failure is an error: it
 * leaves a gap in the series, and scrapers_notes says what was never recorded. */
#pragma once

#include "base/cluster/node_metrics.h"
#include "targets/runtime/target_file.h"

struct scrapers;

/* Starts a thread for each node, in the caller's network namespace. Borrows all arguments. The times of points count
 * from start_ns. */
struct scrapers *scrapers_start(const struct third_party_target *t, const struct third_party_cluster *c,
                                const struct metrics_request *request, uint64_t start_ns);
void scrapers_free(struct scrapers *all); /* accepts NULL; also frees the names of series, and the notes */

void scrapers_take(struct scrapers *all, struct metric_points *out); /* appends the points since the last call */
/* Returns a list that ends with NULL. `nodes` is the mask of those that should have answered. Call it once. */
const char *const *scrapers_notes(struct scrapers *all, uint32_t nodes);
