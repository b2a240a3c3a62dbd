/* Measures a history: throughput, latency, availability, times to recover, and costs. measure_run reduces a run to
 * these metrics. docs/reference/comparisons.md explains the concepts, and each metric has its exact definition in a
 * description beside its computation. tests/trust/load/reference.py is written from both.
 *
 * requests.c gives each request its latency, and percentiles.c ranks them. threshold.c says when an answer is late.
 * downtime.c and failover.c find outages, and service_levels.c adds them up. periods.c divides the run among its
 * faults, and blocks.c measures each part for the table of a result. measure.c has most other metrics.
 *
 * Only the main phase after the warm-up is measured. An operation is committed if it was answered. All metrics come
 * from the history and the world's counters, so in the simulator a seed always gives the same, except CPU time. */
#pragma once

#include "history/fault_names.h"
#include "history/history.h"

struct span {
    uint64_t start_ns, end_ns;
};

static inline uint64_t span_length_ns(struct span s) {
    return s.end_ns - s.start_ns;
}
static inline uint64_t fault_end_ns(const struct fault_record *f, uint64_t end_ns) {
    return f->end_ns < end_ns ? f->end_ns : end_ns;
}
/* The smallest 1, 2 or 5 times a power of ten nanoseconds that cuts span into at most `parts`. */
uint64_t nice_step(uint64_t span, uint32_t parts);

#define MEASURE_WINDOW_NS (500 * NS_PER_MS) /* the window for the rate after a recovery */
/* Raise this number when a metric gets another definition, or when a correction of the simulator moves metrics.
 * Baselines record it, and was_redefined in harness/search/suite/baseline.c must name the affected metrics. */
#define FIGURES_MODEL 7
#define SATURATED_PERCENT 80           /* if a CPU or a link is this busy, more clients only make its queue longer */
#define QUEUED_MIN_NS (10 * NS_PER_MS) /* in real time, even a free client sends a little late */
#define MEASURE_REGIONS_MAX 15u
#define MEASURE_LATENCIES_MAX 160u /* kinds of operations times regions */
#define MEASURE_FAULTS_MAX 200u    /* faults per run that the page can show; the metrics include all */
#define MEASURE_BINS_MAX 120u      /* points in the plot of throughput */
#define MEASURE_FAULT_KINDS_MAX 32u
#define MEASURE_NAME_BYTES 32u
#define LATENCY_PART_BITS 5u
#define LATENCY_BUCKETS 896u /* 32 per power of two of microseconds (3 % wide); the last takes all longer ones */

enum measure {
    MEASURE_THROUGHPUT,     /* committed operations per second */
    MEASURE_CALM_LATENCY,   /* ms; the median of the operations that overlap no fault */
    MEASURE_AVAILABILITY,   /* percent of the time without an outage */
    MEASURE_SERVED,         /* percent of the due requests that were answered in time */
    MEASURE_OUTAGE,         /* ms; the longest */
    MEASURE_SURGE_GOODPUT,  /* committed operations per second */
    MEASURE_SURGE_RECOVERY, /* ms */
    /* Failover: from the start of a fault until the cluster answers a write that was sent after it; see failover.c. */
    MEASURE_FAILOVER_MEDIAN, /* ms, over the faults after which service moved */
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
    MEASURE_ELECTIONS,        /* terms in which a node became a candidate; retries are not counted */
    MEASURE_LEADERS,          /* times that another node became the leader, or the same one after a restart */
    MEASURE_UNANSWERED,       /* percent of the operations, with those that were never sent */
    MEASURE_TIMED_OUT,        /* percent of the operations that a client's timeout delayed */
    MEASURE_BUSIEST,          /* percent of the time in which the busiest node's processor worked */
    MEASURE_BUSIEST_MESSAGES, /* sent and received by the node with the most, per committed operation */
    MEASURE_FIRST_ANSWER,     /* ms from the first request, in the warm-up too */
    MEASURE_PARTS,            /* ms; the mean of each enum latency_part, in that order */
    MEASURE_BUSIEST_DISK = MEASURE_PARTS + (int)LATENCY_PARTS, /* percent of the time */
    MEASURE_BUSIEST_LINK,
    MEASURE_REGION_AVAILABILITY, /* this and the next two have a value for each region */
    MEASURE_REGION_SERVED,
    MEASURE_QUORUM_ROUND_TRIP,
    MEASURE_FAULT_SERVED, /* this and the next have one for each kind of fault */
    MEASURE_FAULT_OUTAGE,
    MEASURES,
};

/* The operations whose parts are averaged: all, or those whose latency is near the median or the p99. */
enum parts_band { BAND_ALL, BAND_P50, BAND_P99, BAND_WRITE_P50, BAND_READ_P50, PARTS_BANDS };

/* A latency is a range. Its greatest value counts from when the request was due, and is the one that is reported. The
 * least is what it would have been with enough clients. A stall of the system is in both. */
struct percentile {
    uint64_t ns, least_ns;
    bool at_least;        /* it rests on requests that got no answer */
    bool timeout;         /* it shows how long harrow's client waits, and not how long the system takes */
    bool too_few_clients; /* with enough clients, it could be more than 10 % lower or higher */
};
struct latency { /* of one kind of operation in one region; nearest rank */
    char operation[MEASURE_NAME_BYTES], region[MEASURE_NAME_BYTES]; /* "" means all */
    uint64_t count, p50_ns, p99_ns, p999_ns;
    uint8_t at_least, timeout, too_few_clients; /* as in struct percentile, with a bit for each of the three */
    /* Of the requests that overlap no fault, and of those that overlap one; 0 if there are none, and for a region. */
    uint64_t calm_p50_ns, calm_p99_ns, faulty_p50_ns, faulty_p99_ns;
};
#define MEASURE_NEVER UINT64_MAX
struct fault_time {
    char name[MEASURE_NAME_BYTES];
    uint64_t start_ns, end_ns;         /* end_ns at most the end of the main phase */
    uint64_t failover_ns, recovery_ns; /* MEASURE_NEVER if it did not happen in the main phase */
    bool recovery_known;               /* the fault ended early enough, and throughput without faults is known */
    bool moved;                        /* as in struct failover */
};
/*| @term quorum_round_trip [checks/metrics]
 *| The round trip from a region to the nearest majority of the nodes, in ms. */

struct measured_region {
    char name[MEASURE_NAME_BYTES];
    double quorum_ms; /* the round trip to the nearest majority of the nodes; the caller of measure_run sets it */
};

#define THRESHOLD_STEPS 16u
struct threshold { /* after which an answer is late */
    uint64_t ns;
    enum threshold_source { THRESHOLD_MEASURED, THRESHOLD_GUESSED, THRESHOLD_LIMIT, THRESHOLD_SET } source;
};
extern const char *const threshold_source_names[THRESHOLD_SET + 1];
struct service_received { /* by some requests; NAN if there are none */
    double availability, served_in_time, outage_ms;
};
struct service_level { /* the metrics that depend on the threshold */
    uint64_t late_after_ns;
    struct service_received all, regions[MEASURE_REGIONS_MAX];
    struct service_in_faults {
        double served_in_time, outage_ms;
    } faults[MEASURE_FAULT_KINDS_MAX];
    double surge_recovery_ms;
    bool never_recovered; /* then surge_recovery_ms is a lower bound */
};

#define AROUND_KINDS_MAX 12u
#define AROUND_BINS 58u
struct around_faults { /* sums over the faults with this name, for each bin of the time since their starts */
    char name[MEASURE_NAME_BYTES];
    uint32_t faults[AROUND_BINS]; /* those for which the bin lies in the measured time */
    uint64_t answers[AROUND_BINS];
    uint64_t requests[AROUND_BINS], latency_us[AROUND_BINS]; /* of the requests that were due in it */
};
struct around_bin {
    int64_t from_ms, to_ms;
};
struct around_bin around_bin_at(uint32_t bin);

enum compared_setting {
    COMPARED_NODES,
    COMPARED_CLIENTS,
    COMPARED_LINKS,
    COMPARED_SYNC,
    COMPARED_ELECTION_TIMEOUT,
    COMPARED_HEARTBEAT,
    COMPARED_CLIENT_TIMEOUT,
    COMPARED_READS,
    COMPARED_LEADER, /* the node that a fault hits if it selects the leader */
    COMPARED_SETTINGS
};
extern const char *const compared_setting_names[COMPARED_SETTINGS];

struct client_effects { /* on some requests; see `service-marks` in reports/marks.c */
    bool too_few, timeouts;
};

#define BLOCKS_MAX 24u /* they fit a mask */
#define CALM_BLOCK 0u
#define BLOCK_OPERATIONS_MAX 8u /* with more kinds, a block has the percentiles of all together */
#define BLOCK_TITLE_BYTES 96u
constexpr size_t BLOCK_LABEL_BYTES = 192;
struct block_latency {
    uint64_t count;
    struct percentile p50, p99;
};
enum destination : uint8_t { TO_NODE_OF_FAULT, TO_OTHER_NODES, DESTINATIONS }; /* see `by-node` in blocks.c */
struct block_part { /* the requests of a block with one destination */
    uint64_t requests, unanswered;
    struct block_latency latencies[BLOCK_OPERATIONS_MAX];
    double served_in_time[THRESHOLD_STEPS];
};
struct result_block {              /* some requests of a run; see `blocks` in periods.c */
    char title[BLOCK_TITLE_BYTES]; /* "kill, leader" */
    char name[BLOCK_TITLE_BYTES];  /* the same without roles, by which it matches a target that has none; or "" */
    char former_title[BLOCK_TITLE_BYTES]; /* in baselines of 0.8.0, for faults that hit several services */
    char label[BLOCK_LABEL_BYTES];        /* with has_single_faults, the faults' own names: "n4 killed (the leader)" */
    uint8_t node;                         /* with has_single_faults, the node of TO_NODE_OF_FAULT */
    uint64_t start_ns;                    /* of its first period */
    uint64_t requests, unanswered;
    struct block_part parts[DESTINATIONS];
    struct block_latency latencies[BLOCK_OPERATIONS_MAX]; /* as in measured.operations */
    struct service_in_faults levels[THRESHOLD_STEPS];     /* as in measured.levels */
    double throughput, failover_ms, recovery_ms;          /* each may be NAN */
    bool never_recovered, is_surge;
    bool fails_over_late; /* some failover outlasted its fault */
    uint32_t line;        /* of its first fault, as in struct fault_record */
    struct client_effects effects;
};

#define MEASURE_LIMITS_MAX 16u
struct measured_limit { /* of a check; as in struct measurement and struct percentile_limit */
    char check[64], unit[MEASURE_NAME_BYTES], operation[MEASURE_NAME_BYTES], region[MEASURE_NAME_BYTES], period[64];
    double percent, least, greatest, limit; /* `percent` is 0 unless it limits a percentile */
    bool is_minimum, too_few_clients;
    uint8_t verdict;
};

#define MEASURE_REMARK_BYTES 128u
struct measured {            /* one run; has no pointers, so that it can be in shared memory */
    double values[MEASURES]; /* NAN if not measured or if there is no data */
    uint32_t clients;
    uint32_t clients_needed;     /* with too_few_clients, about how many would have been enough */
    bool too_few_clients;        /* for one of `latencies`, although no simulated node was saturated */
    uint32_t clients_to_compare; /* like clients_needed, but also if only the effects below show too few */
    bool closed_loop;            /* the latencies hide stalls */
    bool overloaded;             /* far fewer operations ended than became due */
    uint64_t warmup_ns, main_ns, committed;
    struct latency latencies[MEASURE_LATENCIES_MAX];
    uint32_t latencies_count;
    double parts_ms[PARTS_BANDS][LATENCY_PARTS]; /* NAN if the world does not know them */
    struct measured_region regions[MEASURE_REGIONS_MAX];
    struct around_faults around[AROUND_KINDS_MAX];
    uint32_t regions_count, around_count;
    struct threshold threshold;
    struct service_level levels[THRESHOLD_STEPS];
    uint32_t levels_count, level; /* `level` is the index of the one with `threshold` */
    char fault_kinds[MEASURE_FAULT_KINDS_MAX][MEASURE_NAME_BYTES];
    uint32_t fault_kinds_count;
    struct client_effects effects, region_effects[MEASURE_REGIONS_MAX], fault_effects[MEASURE_FAULT_KINDS_MAX];
    struct fault_time faults[MEASURE_FAULTS_MAX];
    uint32_t faults_count;
    uint32_t buckets[LATENCY_BUCKETS]; /* latencies of all operations */
    uint64_t bin_ns;
    uint32_t bins[MEASURE_BINS_MAX], bins_count; /* ok operations over time, including the warm-up */
    struct result_block blocks[BLOCKS_MAX];
    char operations[BLOCK_OPERATIONS_MAX][MEASURE_NAME_BYTES]; /* "" means all */
    uint32_t blocks_count, operations_count;
    bool has_single_faults; /* each fault has a block of its own; see lists_faults */
    bool has_roles;         /* some fault began while a leader was known */
    /* The caller of measure_run sets the rest. A setting is "" if it does not apply. */
    struct measured_limit limits[MEASURE_LIMITS_MAX];
    uint32_t limits_count;
    char settings[COMPARED_SETTINGS][MEASURE_NAME_BYTES];
    char remark[MEASURE_REMARK_BYTES];      /* as in struct protocol */
    char leader_region[MEASURE_NAME_BYTES]; /* for most of the measured time; "" if there is none */
    uint64_t client_timeout_ns;             /* how long a client waits for one node */
    bool third_party;
    uint64_t schedule_hash; /* of the times at which operations were due */
};

struct measure_input {
    const struct history *history;
    uint64_t warmup_ns, main_ns;     /* the end of the warm-up, and of the main phase */
    bool warmup_is_start;            /* then only the totals count from warmup_ns, and all else from history_start_ns */
    uint32_t clients;                /* the number of client slots; process p uses slot p % clients */
    uint32_t nodes, spares;          /* the first is without the second; 0 if unknown */
    uint32_t pinned_nodes;           /* if clients are pinned, the number of nodes; else 0 */
    const uint8_t *region_of_node;   /* may be NULL */
    const uint8_t *region_of_client; /* by slot; NULL: there are no regions */
    const char *const *region_names;
    uint32_t regions_count;
    uint64_t late_after_ns;    /* 0 for the default */
    uint64_t limit_ns;         /* of the scenario's latency checks, or 0; it is that default */
    bool lists_faults;         /* each of a few faults gets a block of its own */
    const struct span *surges; /* in order */
    uint32_t surges_count;
    const bool *last_step_answered; /* by operation; if it is NULL, the tries tell */
    /* Totals over all nodes for the main phase after the warm-up; UINT64_MAX if unknown. */
    uint64_t messages, message_bytes, syncs, fast_commits, slow_commits, cpu_ns;
    uint64_t busiest_ns, busiest_messages, busiest_disk_ns,
        busiest_link_ns; /* the maxima over the nodes; 0 if unknown */
};
/* Describes a stored run, with its start as the warm-up and without totals. The arena holds the regions and surges. */
struct measure_input measure_input_of(const struct history *h, uint64_t main_ns, const char *options_json,
                                      struct arena *a);
void measure_run(const struct measure_input *in, struct measured *out);
/* Switches the metrics to another threshold. Returns false if the run was not measured for that one. */
bool measure_select_threshold(struct measured *m, struct threshold threshold);
uint32_t latency_bucket(uint64_t latency_ns);
uint64_t latency_bucket_us(uint32_t bucket); /* the greatest latency in it */

/* requests.c */
struct due_operation {             /* a request of the load, or several unsent ones that were due at the same time */
    uint64_t due_ns, sent_ns;      /* an unsent request stopped waiting at sent_ns */
    uint64_t latency_ns, least_ns; /* as in struct percentile; without an answer, both are lower bounds */
    uint64_t proven_ns;            /* least_ns, but without the time after a failure in which nobody tried again */
    uint32_t op;                   /* in the history, or UNSENT */
    uint32_t count, region, origin;
    uint16_t f; /* unsent requests get the kinds of the others, in proportion */
    bool answered, timeout, overlaps_fault;
    uint8_t block;           /* only measure_run sets it, and the next */
    uint8_t destination : 2; /* the bit of its enum destination, or 0 */
    bool dropped : 1;        /* it waited for a client until its timeout */
    bool hopeless : 1;       /* it was dropped, and the system would not have answered it in that time either */
    bool queued : 1;         /* it waited for a client for more than QUEUED_MIN_NS */
    bool diverted : 1;       /* see clients.c */
};
#define UNSENT UINT32_MAX
struct due_operations {        /* of the main phase */
    struct due_operation *ops; /* in the order in which they were due */
    size_t count, capacity;
    uint32_t origins;
    uint64_t stuck_ns;   /* the longest operation of an open loop without pinned clients; else 0 */
    struct arena sorted; /* the memory of the last struct latencies */
};
void due_operations_init(struct due_operations *d, const struct measure_input *in);
void due_operations_free(struct due_operations *d);
/* Like measure_run, but the caller gets the requests with their blocks, and frees them. */
void measure_run_keeping_requests(const struct measure_input *in, struct measured *out, struct due_operations *due);
uint32_t clients_needed(const struct due_operations *d, uint64_t from_ns); /* so that no later request waits */

/* Overloaded clients send a request long after it was due. If that is after the start, it is not part of it. */
static inline bool is_after_start(const struct due_operation *op, uint64_t start_ns) {
    return op->due_ns >= start_ns || op->sent_ns > start_ns;
}

size_t operations_sent(const struct history *h, uint64_t main_ns); /* where the main phase ends in the history */
size_t operations_sent_late(const struct history *h, size_t sent);
/* Counts the requests that became due but never got a client. It is an estimate if h->loops is 0. */
uint64_t latency_unsent(const struct history *h, uint64_t main_ns);

/* clients.c */
void mark_diverted(struct due_operations *d,
                   const struct measure_input *in); /* d has only operations, as they were sent */
/* Needs the regions, blocks and kinds of fault in `out`. Returns whether some requests had too few clients. */
bool measure_client_effects(const struct measure_input *in, const struct due_operations *d, struct measured *out);

/* load.c */
struct load_served {  /* of the requests that were due in some time */
    uint64_t offered; /* all of them, sent or not */
    uint64_t useful;  /* those that were answered within timeout_ns of when they were due */
};
struct load_served load_between(const struct due_operations *d, struct span when, uint64_t timeout_ns);
struct retries {        /* the tries of the load that followed one without an answer */
    uint64_t *start_ns; /* sorted; the caller frees it */
    size_t count;
};
struct retries retries_of(const struct history *h);
size_t retries_between(const struct retries *r, struct span when);

/* percentiles.c */
#define LATENCY_ALL UINT32_MAX
struct latency_group {
    uint32_t f, region; /* or LATENCY_ALL */
    enum { FAULTS_OR_NOT, WITHOUT_FAULTS, WITH_FAULTS } faults;
    uint32_t blocks, destinations; /* masks, or 0 for all */
};
static inline bool is_in_group(const struct due_operation *op, struct latency_group g) {
    return (g.f == LATENCY_ALL || g.f == op->f) && (g.region == LATENCY_ALL || g.region == op->region) &&
           (!g.blocks || g.blocks >> op->block & 1) && (!g.destinations || g.destinations & op->destination) &&
           (g.faults == FAULTS_OR_NOT || op->overlaps_fault == (g.faults == WITH_FAULTS));
}

/* An interval has the requests that were due in it. The start ends at when.end_ns, and the rest of the run begins at
 * when.start_ns; see is_after_start. */
enum latency_phase { PHASE_INTERVAL, PHASE_START, PHASE_REST };
struct latencies {                            /* valid until the next call of latencies_of */
    uint64_t count, answered, failed, unsent; /* the first is the sum of the others */
    const uint64_t *answered_ns;              /* sorted */
    const struct ranked_latency *greatest, *least;
    size_t ranked_count;
    uint64_t diverted;
};
struct latencies latencies_of(struct due_operations *d, struct latency_group g, struct span when,
                              enum latency_phase phase);
uint64_t latencies_up_to(const struct latencies *l, uint64_t ns);     /* counts those of at most ns */
uint64_t latencies_at_rank(const struct latencies *l, uint64_t rank); /* from 1 to l->count */
uint64_t percentile_rank(uint64_t count, double permille);
struct percentile latencies_percentile(const struct latencies *l, double permille);

struct spread {     /* of a metric over the runs of one target; quartiles are interpolated */
    uint32_t count; /* runs that have the metric */
    double min, q1, median, q3, max;
    double low, high; /* the confidence interval of the median; only spread_with_interval sets it */
};
struct spread spread_of(double *values, uint32_t count); /* sorts them; all zero if there are none */

/* failover.c */
struct failover {           /* after one fault; MEASURE_NEVER for what did not happen in the main phase */
    uint64_t answered_ns;   /* when the first write that was sent after the fault's start was answered */
    uint64_t ready_ns;      /* when it would have been answered if no client had waited for its timeout */
    uint64_t new_leader_ns; /* from the fault's start until a node became the leader, before the next fault */
    bool moved;             /* service moved to another node, and no earlier fault has the same failover */
    uint64_t fault_ns;      /* when the fault began */
};
struct failover *failovers_find(const struct measure_input *in); /* one for each fault; the caller frees them */
/* The part of this time in which the cluster could serve, but the clients waited for their timeout. */
uint64_t failovers_hidden_ns(const struct failover *all, uint32_t count, struct span when);
/* A leader that only begins another term is not new, unless it has restarted. */
bool sample_is_new_leader(const struct history *h, const struct sample *s);

/* A wait begins with the first try after an answer, and ends with the next answer. The metrics and the liveness checks
 * both find their waits with this cursor, so they agree on the length of an outage. */
struct wait_cursor {
    const void *tries; /* each begins with its start as a uint64_t, by which they are sorted */
    size_t try_size, tries_count;
    const uint64_t *answers_ns; /* sorted */
    size_t answers_count;

    /* The latest wait. Without an answer, it ends at UINT64_MAX. */
    struct span wait;
    size_t first_try, end_try, answer;
};

static inline uint64_t wait_try_ns(const struct wait_cursor *c, size_t try) {
    return *(const uint64_t *)(const void *)((const char *)c->tries + try * c->try_size);
}

/* Moves to the next wait. Returns false if none begins before end_ns. */
static inline bool wait_next(struct wait_cursor *c, uint64_t end_ns) {
    c->first_try = c->end_try;
    if (c->first_try == c->tries_count || wait_try_ns(c, c->first_try) >= end_ns) return false;
    c->wait.start_ns = wait_try_ns(c, c->first_try);
    while (c->answer < c->answers_count && c->answers_ns[c->answer] <= c->wait.start_ns) c->answer++;
    c->wait.end_ns = c->answer < c->answers_count ? c->answers_ns[c->answer] : UINT64_MAX;
    while (c->end_try < c->tries_count && wait_try_ns(c, c->end_try) < c->wait.end_ns) c->end_try++;
    return true;
}

/* threshold.c */
struct normal_duration {
    uint64_t ns;
    bool is_complete; /* every region with requests has contributed */
};
struct normal_duration normal_duration_of(const struct measure_input *in, const struct due_operations *due);
struct threshold default_threshold(struct normal_duration normal); /* without a limit or a setting */
struct threshold threshold_of(const struct measure_input *in, struct normal_duration normal);
/* Returns the threshold for comparing two runs: one that the user has set, a limit, or else the higher one. */
struct threshold threshold_of_both(struct threshold a, struct threshold b);
uint64_t threshold_step_ns(uint32_t step);

/* downtime.c */
struct long_wait { /* also an outage */
    struct span when;
    uint64_t down_until_ns, resolution_ns;
    uint32_t region; /* or LATENCY_ALL */
};
struct long_waits {
    struct long_wait *items; /* the caller frees them */
    size_t count, capacity;
    size_t total_count; /* the first items are waits of all requests, in order */
    struct span tested; /* this and the mask of regions cover the short waits, too */
    uint32_t regions;
};
struct long_waits long_waits_find(const struct measure_input *in, const struct due_operations *due,
                                  const struct failover *failovers, uint64_t normal_ns, uint64_t shortest_ns);
/* These return outages that are in order and do not overlap. The caller frees them. */
struct long_wait *outages_among(const struct long_waits *all, uint32_t region, uint64_t late_after_ns, size_t *count);
struct long_wait *outages_find(const struct measure_input *in, const struct due_operations *due, uint64_t late_after_ns,
                               size_t *count);

/* service_levels.c */
struct served {
    uint64_t due, in_time;
};
static inline void served_count(struct served *s, const struct measure_input *in, const struct due_operation *r,
                                uint64_t late_after_ns) {
    bool is_in_time = r->latency_ns <= late_after_ns, still_had_time = is_in_time && r->op == UNSENT && !r->dropped;
    if (still_had_time || !is_after_start(r, in->warmup_ns)) return;
    s->due += r->count;
    s->in_time += is_in_time && r->answered;
}
double served_percent(struct served s); /* NAN if none were due */

#define INSTANT_NS (10 * NS_PER_MS) /* some faults take almost no time, such as a restart */
static inline bool fault_is_instant(const struct fault_record *f) {
    return f->end_ns < f->start_ns + INSTANT_NS;
}

/* periods.c */
struct periods { /* the first begins at 0, and each lasts until the next */
    struct block_period {
        uint64_t start_ns;
        uint32_t block;
        uint8_t node; /* the only one that its fault hit; or NODE_NONE */
    } *items;         /* the caller frees them */
    size_t count, capacity;
};
/* Also names the blocks in `out`, and sets their recoveries. */
struct periods periods_find(const struct measure_input *in, const struct due_operations *due,
                            struct normal_duration normal, struct measured *out);

/* The steps of measure_run. */
bool measure_ends_in_time(const struct measure_input *in, uint32_t op); /* it was answered in the measured time */
bool measure_is_committed(const struct measure_input *in, uint32_t op); /* answered, and in the measured time */
void measure_parts(const struct measure_input *in, struct measured *out);
struct span measured_span_of_fault(const struct fault_record *f, uint64_t main_ns);
void measure_service_levels(const struct measure_input *in, struct due_operations *due,
                            const struct failover *failovers, struct measured *out);
void measure_blocks(const struct measure_input *in, struct due_operations *due, const struct failover *failovers,
                    const struct long_waits *waits, struct normal_duration normal, struct measured *out);
void measure_around_faults(const struct due_operations *due, const uint64_t *answers_ns, size_t answers_count,
                           struct measured *out); /* needs out->faults; the answers are sorted */
