/* Private to the top of harness/run, which takes a run through its phases. Calls point down this list:
 *
 *   store/     writes the run to the run database
 *   facts/     collects what was observed, as plain data
 *   recovery/  waits for the cluster after the faults
 *   drive/     runs the clients and the faults in a world
 *   result/    the result of a run, as a struct and as JSON
 *   judge/     turns facts into verdicts */
#pragma once

#include "harness/run/early_checks.h"
#include "harness/run/early_stop.h"
#include "harness/run/recovery/recovery.h"
#include "harness/run/store/recording.h"

struct headroom {          /* see headroom.c */
    uint64_t wall_next_ns; /* when to measure again */
    struct first_measurement {
        uint64_t left, held; /* as in struct supply */
        bool is_taken, has_warned;
    } memory, disk;
    uint64_t first_data_bytes; /* as in struct memory_left */
    uint64_t last_memory_left;
};

#define RESTARTS_MAX 5u /* one each for spare slots, twins, disks, dynamic names and the slots of pods */

struct attempt { /* one start of the cluster; attempts.c says why a run may need several */
    struct run_options options;
    enum goal {
        GOAL_VERDICT,
        GOAL_HISTORY, /* no check runs */
        GOAL_START,   /* it ends once the nodes are ready */
    } goal;
    struct error notes[RESTARTS_MAX]; /* why the earlier attempts were abandoned */
    size_t notes_count;
    bool leaves_no_run; /* even if it fails */
};

struct outcome {                       /* of an attempt */
    int status;                        /* as runner_run returns */
    struct unprepared_need unprepared; /* for which it was abandoned */
    bool may_be_wedged;                /* it had faults in simulated time, and no operation was answered */
    bool doubts_start;                 /* a node never became ready, after early faults or a crash */
    bool has_new_crash;                /* and a node has crashed, for a cause that is not known */
};

struct runner *runner_new_with_maker(const struct world_maker *maker);
struct outcome runner_attempt(struct runner *r, const struct attempt *a, struct run_result *out, struct error *e);

/* Leaves a world whose nodes have started. On failure, `out` says whether the nodes or a need were the cause. */
[[nodiscard]] int run_prepare(struct runner *r, enum goal goal, struct run_result *out, struct error *e);
const struct world_maker *runner_maker(const struct runner *r);
void runner_free_world(struct runner *r);

[[nodiscard]] int run_refuse(const struct run_options *o, const struct scenario *s, struct error *e);

void run_collect_notes(const struct runner *r, const struct attempt *a, struct run_result *out); /* needs the verdict */

/* Runs the main phase and the recovery. The outcome is in r->halt, the observations and the history. */
void phases_run(struct runner *r);

extern const struct early_judge early_judge;
struct owed_time service_owed_so_far(const struct runner *r, const struct service_check *k, uint8_t group,
                                     uint64_t since_ns);
void judge_run(struct runner *r, struct run_result *out);
void result_summarize(const struct runner *r, struct run_result *out); /* fills in the counts and times */

/* Warns if memory or disk space will not last, and ends the main phase before they run out. Call it between slices of
 * the world's time, so that a replay can end at the same point. */
void headroom_watch(struct runner *r);
uint64_t headroom_for_checks(const struct runner *r); /* as check_options.memory_bytes_max */
