/* Private to harness/search/compare/: one comparison, and the steps from its command line to its results. */
#pragma once

#include "harness/search/compare/compare.h"
#include "reports/sweep.h"

#define RUNS_MAX 10000u
static_assert(REGIONS_MAX <= MEASURE_REGIONS_MAX, "every region has its figures");

struct target_runs { /* one side of the comparison: a target and its runs */
    char *name, *target;
    const char *mutant;
    struct run_options options;
    char *settings; /* the memory that `sets` points into */
    struct script_set sets[2 * SETS_MAX];
    struct compared_run *runs;
};
struct shared_result {         /* the result of one run, in shared memory */
    struct measured measured;  /* written by the worker */
    struct pool_report report; /* written by the parent */
    bool reported;             /* `report` is set */
    bool elsewhere;            /* the run belongs to another shard */
};
struct compare { /* one scenario with one choice of parameters, on all targets */
    struct cli *c;
    struct source *source;
    struct seed_range seeds;
    struct run_options common; /* the options that all targets share */
    struct script_set sets[2 * SETS_MAX];
    uint32_t seeds_count, sides_count;
    uint32_t elsewhere_count; /* the runs that belong to other shards */
    struct target_runs sides[COMPARE_TARGETS_MAX];
    struct compared_target targets[COMPARE_TARGETS_MAX];
    struct shared_result *results; /* seed after seed, and for each seed target after target */
    char *command, *doc;           /* the command that repeats the comparison; the scenario's description */
    struct comparison comparison;
};

static inline uint32_t compare_runs_count(const struct compare *k) {
    return k->sides_count * k->seeds_count;
}

/* targets.c: `c` and `source` must outlive k. Call compare_free also after an error. */
int compare_prepare(struct compare *k, struct cli *c, struct source *source, struct error *e);
void compare_free(struct compare *k);

/* runs.c */
int compares_run(struct compare *const *all, size_t count, struct error *e);
bool all_runs_valid(const struct compare *k);
int compares_status(struct compare *const *all, size_t count);
void compares_print_not_valid(struct compare *const *all, size_t count, FILE *out);

/* axes.c: the texts of the axis are in `memory`. */
int axis_parse(const char *text, struct sweep_axis *a, struct arena *memory, struct error *e);

/* fit.c */
struct choices { /* what harrow chose for the points of a sweep */
    struct chosen {
        double low, high; /* 0 if harrow chose nothing */
    } clients, start, measured;
    bool preset, free_steps; /* harrow added the preset of costs; a simulated step costs nothing */
    bool closed_loop;        /* harrow set the rate to 0 */
    double operations;       /* that become due in one run of each point, in total */
};
/* Adds settings to the command line of k, which must then be prepared again. */
int fit_point(const struct compare *k, const struct sweep_axis *axis, struct arena *memory, struct choices *choices,
              struct error *e);
char *choices_text(const struct choices *c); /* the caller frees it */
bool sets_have(const struct script_set *sets, size_t count, const char *key);

/* grid.c */
struct grid {
    struct cli cli;
    struct source source;
    struct arena memory;
    struct sweep sweep;
    struct choices choices;
    struct compare **points;        /* sweep.points_count of them */
    struct comparison *comparisons; /* this and the next are the memory that `sweep` points into */
    char *command, *method;
};
int grid_prepare(struct grid *s, const struct cli *given, struct error *e); /* call grid_free also after an error */
int grid_run(struct grid *s, struct error *e);
void grid_free(struct grid *s);
/* Returns the value that a point has on an axis. */
static inline const char *grid_value(const struct grid *s, uint32_t point, uint32_t axis) {
    const struct sweep_axis *axes = s->sweep.axes;
    return axes[axis].values[axis ? point / axes[0].count : point % axes[0].count];
}

/* command.c: creates the folder and checks that it is writable, so that an error is reported before the runs start. */
int make_output_folder(const char *path, struct error *e);

/* json.c */
json_t *compare_json(const struct compare *k);
json_t *grid_json(const struct grid *s);
