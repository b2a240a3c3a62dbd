/* The page of one run, and that of one checked history.
 *
 * The C files collect what is known as JSON, with times in seconds and nodes numbered from 1. page.lua writes the page
 * from it. Both the picture of a failure and the timeline consist of lanes: lanes.lua decides what they show, and
 * pen.js draws them. Each part has a limit, so that a page stays below 10 MB, and the page says what did not fit. */
#pragma once

#include "history/logs.h"
#include "reports/internal.h"

struct run_view {
    const struct report_input *in;
    const struct history *h;
    uint64_t end_ns;
    struct span shown;                  /* the interval that the page shows */
    const struct check_result *culprit; /* the first of the worst checks that did not pass, or NULL */
    struct span failure;                /* when the culprit failed; without one, the end of the run */
    bool is_outage;                     /* the culprit names a period, which is then `failure` */
};

static inline bool run_shows(const struct run_view *v, uint64_t start_ns, uint64_t end_ns) {
    return start_ns <= v->shown.end_ns && end_ns >= v->shown.start_ns;
}

static inline int node_number(uint8_t node) {
    return node == NODE_NONE ? 0 : node + 1;
}

/* The text may hold any bytes, since Lua escapes it. NULL is null. */
static inline json_t *raw_text(const char *text) {
    return text ? json_string_nocheck(text) : json_null();
}

/* Returns the faults that were injected, with the titles that fault_title gives them. */
json_t *faults_json(const struct history *h, uint32_t nodes, uint64_t end_ns);

/* Returns the operations, tries and log lines for the timeline. These are too many for jansson and Lua, so each list is
 * a text that the page embeds as it is. */
json_t *lists_json(const struct run_view *v, const struct logs *logs);

/* Returns the log lines that may explain the failure. `explanation` may be NULL. */
json_t *log_hints_json(const struct run_view *v, const struct logs *logs, const json_t *explanation);

/* Returns the patterns of the lines that precede the first fault. The caller frees the map. */
struct map64 log_routine_patterns(const struct history *h, const struct logs *logs);
/* Appends the most telling other line that the try's node logged during it, and one of the other nodes in `used`. */
void log_lines_during(const struct logs *logs, const struct map64 *routine, const struct try_record *t, uint32_t used,
                      json_t *out);

/* Adds to the objects of the culprit's operations their tries, each with the faults that touched it. If the culprit has
 * no operations, it returns the faults that touched its nodes; otherwise an empty list. */
json_t *requests_follow(const struct run_view *v, uint32_t places, const struct logs *logs, json_t *ops);

/* Returns the wait of a failed liveness check and what the nodes did in it, or NULL for any other result. */
json_t *outage_json(const struct history *h, const struct check_result *c, uint32_t places);
json_t *outages_json(const struct report_input *in); /* all that outage.lua needs; NULL if it has nothing to say */
json_t *story_json(const struct report_input *in);   /* all that story.lua needs; NULL without a violation */

struct point { /* the latency of one completed operation */
    uint64_t at_ns, latency_ns;
    uint32_t bin;
    uint32_t status; /* enum op_status */
};
struct bin {
    uint64_t ok, fail, info; /* completed in it */
};
struct series {
    uint64_t start_ns, end_ns, width_ns;
    struct bin *bins;
    uint32_t bins_count;
    struct point *points; /* sorted by status, bin, latency */
    size_t points_count;
};
void series_make(struct series *s, const struct history *h, struct span when, uint64_t width_ns);
void series_free(struct series *s);
json_t *bins_json(const struct series *s,
                  struct due_operations *due); /* with the percentiles of what was due in each */
/* Keeps at most `max` points of points[0..count) (one status, sorted as above): of each bin the fastest, the slowest
 * and evenly spaced ranks between. In place; returns how many are left. */
size_t points_thin(struct point *points, size_t count, size_t max);
json_t *plots_json(const struct run_view *v); /* bins, points, quantiles and lag */
