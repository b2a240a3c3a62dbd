/* Explains an outage, or any failure of a third-party system, by comparing the run with its neighbours. A neighbour is
 * the same run up to its branch. From there it lacks some faults, or has another timing of the network and the disks,
 * or both. */
#pragma once

#include "harness/replay/graph/graph.h"
#include "harness/search/internal.h"

#define NEIGHBOURS_MAX 512u
#define OTHER_SEED (UINT64_MAX - 1) /* as a branch: the run shares only its script with the failing one */

struct neighbour {
    uint64_t branch_ns;
    uint32_t left_out; /* mask of the experiments whose faults it lacks */
    uint32_t timing;   /* 0: that of the failing run */
    uint64_t trace_hash;
    enum neighbour_outcome {
        NOT_COUNTED, /* it did not finish, is a copy of another, or the failed check gave another result */
        PASSES,
        FAILS,
        NEIGHBOUR_OUTCOMES
    } outcome;
};

struct log_contrast {             /* the caller sets the first four members */
    const struct logs *logs;      /* of the failing run */
    uint64_t from_ns, until_ns;   /* only these lines of it are compared */
    uint64_t neighbours_until_ns; /* with the lines of the neighbours up to this time */
    uint32_t neighbour;           /* in a worker: the one that is running */
    struct map64 patterns;        /* numbers the patterns of the failing run */
    size_t patterns_count;
    uint64_t *seen_until_ns; /* by neighbour and pattern: just after the last such line, or 0; shared with workers */
};
void log_contrast_open(struct log_contrast *c);
void log_contrast_close(struct log_contrast *c);
void log_contrast_add(void *contrast, const struct log_line *line); /* for observers.on_log_line of a neighbour */
/* Adds "lines" and "lines_left_out" to `out`. */
void log_contrast_write(const struct log_contrast *c, const struct neighbour *neighbours, uint32_t count, json_t *out);

/* Returns the value of "late_packets", or null if no operation of the main phase is among the offending ones. */
json_t *late_packets_json(const struct observations *seen, const struct run_result *r, const struct history *h);

/* Returns the value of "traffic": the messages in the graph, counted by sender, kind and receiver. */
json_t *traffic_json(const struct graph *g);

/* Runs the neighbours in the pool, and adds "contrast", "lines", "late_packets" and "findings" to the explanation. */
void contrast_write(const struct run_options *o, const struct run_result *r, const struct history *h,
                    const struct observations *seen, const json_t *removed_faults, struct pool pool,
                    json_t *explanation);
