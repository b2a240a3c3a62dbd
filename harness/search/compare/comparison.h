/* A comparison runs one scenario with the same seeds on several targets, and measures them. With two worlds, each
 * target is there twice. Each file here prepares its runs, and sums them up as JSON.
 *
 *   comparison.c  turns the list of targets into the options of their runs, runs them, and collects the results
 *   fairness.c    adjusts the size, the timeout and the leader of single targets
 *   remedies.c    the commands that remove a doubt about the result
 *   agreement.c   how well two worlds agree
 *   grid.c        a sweep: parses its values, and makes a comparison with a fitted scenario for each point
 *   curves.c      the knee of each target in a sweep of the load, and what limits it
 *   questions.c   the comparisons that `harrow tradeoffs` runs
 *
 * For the modules in reports/compare/, these objects of the JSON have an unprinted part:
 *   a figure      label, more_is_better, values (of the runs), and the confidence interval of its median: low, high
 *   a table cell  the same but the label; id, name, start and line (see reports/column.c)
 *   a run         only_speed, has_roles, late_after_ms, remark, third_party, schedule_hash, and with details its rates
 *                 (ops/s in each bin), bin_seconds, and around (for each name of a fault: triples of the time since its
 *                 start, ops/s and the mean latency)
 *   a target      not_valid, overloaded, has_full_load, latencies (pairs of ms and the percentage of operations up to
 *                 there)
 *   a comparison  doc, simulated_time, seeds_count, remedies (the commands clients, capacity and leader)
 *   a cell        label (a cell of the agreement of two worlds); a reversal has the name of its figure
 *   a point       values (as they were typed, one for each parameter)
 *   a sweep       figures, confidence
 *   a curve       all_valid, and the indices of its knee and of its limit: point, limit_point
 *   evidence      workload, is_ranked, change (see struct evidence in questions.c)
 *   a study       protocols (their number; they are the first targets of each comparison) */
#pragma once

#include "harness/search/run_batch.h"

#define RUNS_MAX 10000u
static_assert(REGIONS_MAX <= MEASURE_REGIONS_MAX, "every region has its figures");

struct target_runs {               /* one side of the comparison: a target and its runs */
    const char *name, *plain_name; /* as in struct compared_target */
    const char *target, *mutant;
    struct run_options options;
    struct script_set sets[2 * SETS_MAX];
    char fair_size[12]; /* the value of a set that harrow has added */
};
struct shared_result {         /* the result of one run, in shared memory */
    struct measured measured;  /* written by the worker */
    struct pool_report report; /* written by the parent */
    bool reported;             /* `report` is set */
    bool elsewhere;            /* the run belongs to another shard */
};
struct compare { /* one scenario with one choice of parameters, on all targets */
    struct run_batch *batch;
    struct source *source;
    struct run_request request;
    const char *names;         /* of the targets, as for --targets */
    const struct sweep *sweep; /* of which this is one point, or NULL */
    const char *worlds;        /* as for --worlds; NULL: the world of the request */

    /* compare_prepare and compares_run set the remaining members. */
    struct seed_range seeds;
    struct run_options common; /* the options that all targets share */
    struct script_set sets[2 * SETS_MAX];
    uint32_t seeds_count, sides_count;
    struct target_runs sides[COMPARE_TARGETS_MAX];
    struct compared_target targets[COMPARE_TARGETS_MAX];
    struct shared_result *results; /* seed after seed, and for each seed target after target */
    struct comparison comparison;
    struct arena memory;
};

/* Counts the notes of its runs, under the name of each target and `suffix`. */
void compare_add_notes(const struct compare *k, const char *suffix, json_t **all);
static inline uint32_t compare_runs_count(const struct compare *k) {
    return k->sides_count * k->seeds_count;
}

[[nodiscard]] int compare_prepare(struct compare *k, struct error *e);
void compare_free(struct compare *k); /* call it also after an error; k itself stays */
/* Each of these takes an array of comparisons that have the same batch. */
[[nodiscard]] int compares_run(struct compare *all, size_t count, struct error *e);
uint32_t compares_not_valid(const struct compare *all, size_t count); /* counts the runs */
int compares_status(const struct compare *all, size_t count);

char *compare_command_with(const struct compare *k, struct run_options o); /* for the targets and seeds of k */
[[nodiscard]] int compare_make_fair(struct compare *k, struct error *e);
bool side_sets_itself(const struct target_runs *s, const char *key); /* as in raft:clients=3 */
void sets_remove(struct script_set *sets, size_t *count, const char *key);

/* A sweep is a grid of comparisons: the same scenario, targets and seeds for each value of one or two parameters. The
 * first parameter is the x axis of the plots. Each value of the second has its own plots, called a panel. */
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
struct sweep {
    struct sweep_axis axes[SWEEP_AXES_MAX];
    uint32_t axes_count;   /* 0 for a plain comparison, which has one point */
    uint32_t points_count; /* they are in order of their panels */
    const char *command;
    const char *method; /* sentences about the settings that harrow chose, one on each line */
};
bool target_is_overloaded(const struct compared_target *t); /* in at least half of the runs */

struct choices { /* what harrow chose for the points of a sweep */
    struct chosen {
        double low, high; /* 0 if harrow chose nothing */
    } clients, start, measured;
    struct chosen too_short; /* the time that a run would need for a late start */
    bool preset, free_steps; /* harrow added the preset of costs; a simulated step costs nothing */
    bool closed_loop;        /* harrow set the rate to 0 */
    double operations;       /* that become due in one run of each point, in total */
};
struct grid { /* a comparison for each point of the sweeps, or else a single one */
    struct run_batch batch;
    const char *scenario, *names; /* as in struct compare */
    const char *const *sweeps;    /* each is NAME=VALUES */
    size_t sweeps_count;
    const char *worlds; /* as in struct compare */

    /* The functions below set the remaining members. */
    struct source source;
    struct arena memory;
    struct sweep sweep;
    struct choices choices;
    struct compare *points; /* sweep.points_count of them */
};
[[nodiscard]] int grid_prepare(struct grid *s, struct error *e); /* call grid_free also after an error */
void grid_free(struct grid *s);

/* These leave out the runs of other shards. Without `with_details`, a single run has no figures. */
json_t *compare_json(const struct compare *k, bool with_details);
json_t *grid_json(const struct grid *s, bool with_details);
json_t *grid_parameters_json(const struct grid *s, uint32_t point);
json_t *curve_json(const struct grid *s, uint32_t first_point, uint32_t target);
json_t *remedies_json(const struct compare *k, const json_t *targets);
json_t *agreement_json(const struct comparison *c);
json_t *figure_json(const struct compare_row *row);        /* says which figure it is */
json_t *with_unprinted(json_t *object, json_t *unprinted); /* returns `object` */

struct study { /* answers the questions of `harrow tradeoffs` */
    struct run_batch batch;
    struct buffer protocols, with_session_reads; /* two lists of targets */
    struct compare *compares;
    struct study_input *inputs; /* of each comparison */
    uint32_t count, protocols_count;
    json_t *questions; /* without their answers */
};
/* `names` lists protocols; NULL stands for all. Call study_free also after an error. */
[[nodiscard]] int study_prepare(struct study *s, const char *names, struct error *e);
json_t *study_json(const struct study *s);
void study_free(struct study *s);

const char *keep_text(struct arena *memory, char *text); /* moves an allocated text into the arena */
