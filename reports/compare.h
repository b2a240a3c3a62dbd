/* Compares several targets under the same scenario and seeds. measure_run reduces a run to numbers. The compare_*
 * functions show their medians and spread over all runs as a table, as CSV, or as a page with plots.
 *
 * Only the main phase after the warm-up is measured. An operation is committed if it was answered. All figures come
 * from the history and the world's counters, so in the simulator a seed always gives the same, except CPU time. */
#pragma once

#include "checkers/checkers.h"

#define MEASURE_WINDOW_NS (500 * NS_PER_MS) /* the window for availability and for the rate after a recovery */
#define MEASURE_REGIONS_MAX 15u
#define MEASURE_LATENCIES_MAX 160u /* kinds of operations times regions */
#define MEASURE_FAULTS_MAX 200u    /* faults per run that the page can show; the figures include all */
#define MEASURE_BINS_MAX 120u      /* points in the plot of throughput */
#define MEASURE_NAME_BYTES 32u
#define LATENCY_PART_BITS 5u
#define LATENCY_BUCKETS 896u /* 32 per power of two of microseconds (3 % wide); the last takes all longer ones */

enum measure {
    MEASURE_THROUGHPUT,   /* committed operations per second */
    MEASURE_CALM_LATENCY, /* ms; the median of the operations that overlap no fault */
    MEASURE_AVAILABILITY, /* percent of the windows with an open operation in which one succeeded */
    MEASURE_OUTAGE,       /* ms; the longest time without a success while a client was waiting */
    /* Failover: from the start of a fault until the cluster answers a write that was sent after it; see measure.c. */
    MEASURE_FAILOVER_MEDIAN, /* ms, over the faults of the run */
    MEASURE_FAILOVER_MAX,
    /* Recovery: from the end of a fault until one window reaches half the throughput measured without faults. */
    MEASURE_RECOVERY_MEDIAN, /* ms */
    MEASURE_RECOVERY_MAX,
    /* From the start of a fault until there is a new leader. Only faults with a new leader before the next fault
     * count. */
    MEASURE_REPLACED_MEDIAN, /* ms */
    MEASURE_REPLACED_MAX,
    MEASURE_UNRECOVERED, /* faults without a failover or a recovery in the main phase */
    MEASURE_MESSAGES,    /* between nodes; this and the next three are per committed operation */
    MEASURE_BYTES,
    MEASURE_SYNCS,
    MEASURE_CPU,              /* microseconds */
    MEASURE_FAST_PATH,        /* percent of the commands that were committed in one round trip */
    MEASURE_ELECTIONS,        /* times that a node became a candidate; retries are not counted */
    MEASURE_LEADERS,          /* times that a node became the leader, the first time included */
    MEASURE_UNANSWERED,       /* percent of the operations; they have no latency */
    MEASURE_TIMED_OUT,        /* percent of the operations that a client's timeout delayed */
    MEASURE_BUSIEST,          /* percent of the time in which the busiest node's processor worked */
    MEASURE_BUSIEST_MESSAGES, /* sent and received by the node with the most, per committed operation */
    MEASURES,
};

struct latency { /* of one kind of operation in one region; nearest rank */
    char operation[MEASURE_NAME_BYTES], region[MEASURE_NAME_BYTES]; /* "" means all */
    uint64_t count, p50_ns, p99_ns, p999_ns;
};
#define MEASURE_NEVER UINT64_MAX
struct fault_time {
    char name[MEASURE_NAME_BYTES];
    uint64_t start_ns, end_ns;         /* end_ns at most the end of the main phase */
    uint64_t failover_ns, recovery_ns; /* MEASURE_NEVER if it did not happen in the main phase */
    bool recovery_known;               /* the fault ended early enough, and throughput without faults is known */
};

enum compared_setting {
    COMPARED_NODES,
    COMPARED_ELECTION_TIMEOUT,
    COMPARED_HEARTBEAT,
    COMPARED_CLIENT_TIMEOUT,
    COMPARED_READS,
    COMPARED_SETTINGS
};
extern const char *const compared_setting_names[COMPARED_SETTINGS];

struct measured {            /* one run; has no pointers, so that it can be in shared memory */
    double values[MEASURES]; /* NAN if not measured or if there is no data */
    uint32_t clients;
    bool overloaded; /* far fewer operations ended than became due */
    uint64_t warmup_ns, main_ns, committed;
    struct latency latencies[MEASURE_LATENCIES_MAX];
    uint32_t latencies_count;
    struct fault_time faults[MEASURE_FAULTS_MAX];
    uint32_t faults_count;
    uint32_t buckets[LATENCY_BUCKETS]; /* latencies of all committed operations */
    uint64_t bin_ns;
    uint32_t bins[MEASURE_BINS_MAX], bins_count; /* ok operations over time, including the warm-up */
    /* The caller of measure_run sets these two. A setting is "" if it does not apply. */
    char settings[COMPARED_SETTINGS][MEASURE_NAME_BYTES];
    bool third_party;
};

struct measure_input {
    const struct history *history;
    uint64_t warmup_ns, main_ns;     /* the end of the warm-up, and of the main phase */
    uint32_t clients;                /* the number of client slots; process p uses slot p % clients */
    const uint8_t *region_of_client; /* by slot; NULL: there are no regions */
    const char *const *region_names;
    uint32_t regions_count;
    /* Totals over all nodes for the main phase after the warm-up; UINT64_MAX if unknown. */
    uint64_t messages, message_bytes, syncs, fast_commits, slow_commits, cpu_ns;
    uint64_t busiest_ns, busiest_messages; /* the maxima over the nodes; 0 if unknown */
    /* Use the definitions that old baselines were recorded with: only `ok` is an answer, a read ends a failover too,
     * and the clients' timeouts count against availability. */
    bool first_edition;
};
void measure_run(const struct measure_input *in, struct measured *out);
uint32_t latency_bucket(uint64_t latency_ns);
uint64_t latency_bucket_us(uint32_t bucket); /* the greatest latency in it */

struct compared_run {
    uint64_t seed;
    bool done; /* false if the run was skipped or harrow failed; nothing was measured then */
    bool slow; /* in a sweep: not valid, but only because of its speed, so it is a point of the curve */
    enum verdict verdict;
    const char *why, *replay; /* the reason and the replay command, if the run is not valid */
    const struct measured *measured;
};
struct compared_target {
    const char *name;
    const struct compared_run *runs;
    uint32_t runs_count, valid, invalid, unknown, broken, slow;
};
#define COMPARE_TARGETS_MAX 16u
struct comparison { /* all borrowed */
    const char *scenario, *doc, *world, *command;
    bool simulated_time;
    const struct compared_target *targets;
    uint32_t targets_count;
};

struct compare_row {      /* one figure to compare the targets by */
    enum measure measure; /* MEASURES means the latency quantile given by `permille` */
    uint32_t permille;
    const char *metric, *unit, *label;                              /* label is the name shown to people */
    char operation[MEASURE_NAME_BYTES], region[MEASURE_NAME_BYTES]; /* for a latency; "" means all */
    bool more_is_better;
};
#define KEY_FIGURES 4u /* the figures that baselines and trends track */
struct compare_row compare_key_figure(size_t number);
/* Returns the figures that at least one run has, in the order of the table. The caller frees the array. */
struct compare_row *compare_rows(const struct comparison *c, uint32_t *count);
double compare_value(const struct compare_row *row, const struct measured *m); /* NAN if the run lacks this figure */

struct spread {     /* a figure over the runs of one target; quartiles are interpolated */
    uint32_t count; /* runs that have the figure; if 0, the other members are meaningless */
    double min, q1, median, q3, max;
};
struct spread spread_of(double *values, uint32_t count); /* sorts them */
struct spread compare_spread(const struct compare_row *row, const struct compared_target *t);

#define RANK_VALUES_MIN 8u /* in each sample; with fewer, rank_distance errs towards "no difference" */
/* Returns the z-score of a rank test: by how many standard deviations the values of `a` rank above those of `b`. */
double rank_distance(const double *a, uint32_t a_count, const double *b, uint32_t b_count);

void compare_print_answer(const struct comparison *c, struct buffer *out); /* the conclusions, one on each line */
void compare_print_table(const struct comparison *c, uint32_t columns, struct buffer *out);
/* Prints a header line, and one row per target, seed and figure. */
void compare_print_csv(const struct comparison *c, struct buffer *out);
/* Writes FOLDER/compare.html, and its plots with their scripts and data. If plots are missing, it sets `warning` and
 * still returns 0. Returns -1 if the page cannot be written. */
int compare_write_page(const struct comparison *c, const char *folder, struct error *warning, struct error *e);
