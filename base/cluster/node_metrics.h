/* The nodes' own Prometheus metrics, as plain data for every layer. docs/reference/node-metrics.md describes them. */
#pragma once

#include "base/base.h"

#define METRIC_SERIES_MAX 64u /* of a run, and so of its selectors; each series is a plot, and a bit in a mask */

struct metrics_request {          /* the field `metrics` of a scenario */
    const char *const *selectors; /* such as "harrow_term", or a name with labels */
    uint32_t count;               /* 0: nothing is scraped */
    uint64_t interval_ns;
};

struct metric_point {
    const char *series; /* the name, with all labels in alphabetical order */
    uint64_t time_ns;   /* when the scrape ended */
    double value;       /* NAN begins a gap: the node had a finite value at its previous scrape, but has none now */
    uint8_t node;
};

struct metric_points {
    struct metric_point *list;
    size_t count, capacity;
};
