/* Stores and reads the nodes' own metrics. They are not part of a history, because no check uses them. */
#pragma once

#include <jansson.h>

#include "base/cluster/node_metrics.h"
#include "history/rundb/rundb.h"

/* Adds points to a run that is not finished yet, in one transaction. */
[[nodiscard]] int rundb_add_metrics(struct rundb *s, const char *run, const struct metric_point *points, size_t count,
                                    struct error *e);

/* Returns {"points": [[series, node from 1, seconds, value or false], ...]} for a period, sorted by these columns. If
 * there are more than about points_max, it keeps the highest value of each "width" seconds. Returns NULL if the run has
 * none, or if they cannot be read. */
json_t *rundb_metrics_json(struct rundb *s, const char *run, uint64_t from_ns, uint64_t to_ns, uint32_t points_max);
