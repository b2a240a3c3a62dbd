/* A sweep is a grid of comparisons: the same scenario, targets and seeds for each value of one or two parameters. The
 * first parameter is the x axis of the plots. Each value of the second has its own plots, called a panel. */
#pragma once

#include "reports/compare.h"

#define SWEEP_AXES_MAX 2u
#define SWEEP_VALUES_MAX 40u
#define SWEEP_PANELS_MAX 12u

struct sweep_axis {
    const char *name;
    const char *values[SWEEP_VALUES_MAX]; /* as for --set */
    double numbers[SWEEP_VALUES_MAX];     /* ascending; the positions 0, 1, ... if the values are not `numeric` */
    uint32_t count;
    bool numeric;
    bool is_load; /* the parameter is the rate or the number of clients, so the curves can have a knee */
};
struct sweep { /* all borrowed */
    struct sweep_axis axes[SWEEP_AXES_MAX];
    uint32_t axes_count;             /* 0 for a plain comparison, which has one point */
    const struct comparison *points; /* panel after panel */
    uint32_t points_count;
    const char *command;
    const char *method; /* sentences about the settings that harrow chose, one on each line */
};
static inline uint32_t sweep_panels(const struct sweep *s) {
    return s->axes_count == 2 ? s->axes[1].count : 1;
}
static inline const struct comparison *sweep_point(const struct sweep *s, uint32_t panel, uint32_t value) {
    return &s->points[panel * s->axes[0].count + value];
}

struct estimate {             /* a figure of one target at one point */
    uint32_t count;           /* runs that have the figure; if 0, the numbers are NAN */
    double median, low, high; /* low and high bound the confidence interval of the median */
    bool overloaded;          /* in at least half of the runs */
};
struct estimate sweep_estimate(const struct compare_row *row, const struct compared_target *t);
/* Returns the confidence, from 0 to 1, of the interval for this many runs. It leaves out *trimmed runs at each end. */
double sweep_confidence(uint32_t runs, uint32_t *trimmed);

struct knee {        /* the point with the highest ratio of throughput to median latency */
    bool found;      /* false if the curve does not bend, or if the target is overloaded from the start */
    bool by_clients; /* the number of clients, not the target, limits the throughput */
    uint32_t point;  /* the index of a value of the first axis */
    double throughput, latency_ms;
    double most; /* the highest throughput of all points; also set without a knee */
};
struct knee sweep_knee(const struct sweep *s, uint32_t panel, uint32_t target);

void sweep_print_answer(const struct sweep *s, struct buffer *out); /* the knees, if the first axis is the load */
void sweep_print_tables(const struct sweep *s, uint32_t columns, struct buffer *out);
void sweep_print_csv(const struct sweep *s, struct buffer *out); /* one row for each point, target and figure */
/* Like compare_write_page. */
int sweep_write_page(const struct sweep *s, const char *folder, struct error *warning, struct error *e);

/* The rest is for pages in reports/. Texts are temporary, as those of text_printf. */
struct compare_row *sweep_rows(const struct sweep *s, uint32_t *count); /* like compare_rows, for all points */
const char *sweep_panel_name(const struct sweep *s, uint32_t panel);    /* "nodes=3"; "" if there is one axis */
const char *sweep_cell(const struct compare_row *row, const struct compared_target *t); /* "2.51*" */
const char *sweep_knee_text(const struct sweep *s, uint32_t panel, uint32_t target);
bool sweep_is_key_figure(const struct compare_row *row);
