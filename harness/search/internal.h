/* Declares what the files of search/ share: plans, edits, and the selection of steps that explain a failure. */
#pragma once

#include "harness/search/search.h"

#define ALSO_FAILS_BIT (UINT64_C(1) << 63) /* in unknown_checks: the run also fails without the planted bug */

/* This run_options.progress callback tells the pool that the worker is alive. It does nothing outside a worker. */
void pool_heartbeat(void *ctx, double fraction, const struct history *h);
struct pool_oldest {
    uint64_t index, age_ns; /* the age is 0 if no run is under way */
    int percent;            /* of its main phase; negative while its nodes start */
};
struct pool_oldest pool_oldest(void); /* in on_tick: returns the run that has been under way for the longest time */
/* For work that goes on after its run. Sends the report so far, which counts if the deadline has to kill the worker. If
 * it `is_certain`, a failure cancels the higher indices at once. */
void pool_announce(const struct pool_report *report, bool is_certain);
enum pool_turn { TURN_LATER, TURN_NOW, TURN_CANCELLED };
/* After pool_announce: returns TURN_NOW once no lower index that is under way can have the same outcome, or cancel this
 * one. Waits a moment before it returns TURN_LATER. */
enum pool_turn pool_await_turn(void);
bool pool_is_overdue(void); /* the deadline has interrupted this worker's run */
void worker_describe(const struct run_result *r, struct pool_report *out);
/* Whether both runs are invalid for the same cause, or might have been if no check had been stopped. */
bool fails_alike(const struct run_result *a, const struct run_result *b);
/* Forgets the runner and the run database that a new worker inherited; they belong to its parent. */
void worker_reset(void);

#define PLAN_OPS_MAX 12000u /* with more operations, the scenario file would exceed its size limit */

struct plan_op {
    uint64_t at_ns;
    uint32_t client, key;
    uint32_t op; /* the operation's index in the history of the original run */
};

struct plan_origin { /* the failing run from which all plans are derived */
    struct run_options options;
    struct runner *runner;
    struct script *script;
    const struct scenario *scenario;
    const struct history *history;
    struct plan_source *source; /* how a written plan gets the Lua code of the scenario; see shrink/source.c */
    struct script_set *sets;    /* the --set options that this code still needs */
    size_t sets_count;
    bool has_known_bugs; /* sets[0] is known_bugs, which the workloads read */
    char *check, *why;   /* the check that failed, and its message */
    char cause[CAUSE_BYTES];
    uint64_t events, violation_ns;
    uint32_t *blamed, blamed_count; /* the operations that the check names */
    uint64_t blamed_from_ns;        /* when the first of them began, or else the violation */
    const json_t *explanation;      /* as in struct shrink_options */
    bool fails_early;               /* the failure shows before the recovery */
    bool has_other_causes;          /* another check may decide a run that has this cause */
    bool sets_its_limit;  /* the check is a limit for the scenario's faults; with others, a correct system may fail */
    bool has_own_check;   /* the check is the user's function or program, which may contain such a limit */
    bool liveness;        /* the failure is one of liveness, which a change of settings alone could cause */
    bool broke_invariant; /* an invariant failed, which ends a run at once */
};

struct plan {
    const struct plan_origin *origin;
    uint64_t seed, time_ns;
    uint64_t end_ns; /* the time at which the last run of this plan ended */
    struct world_config world;
    struct target_settings settings;
    bool has_timeline, has_ops; /* if false, the original run's nemeses or workload are used unchanged */
    bool renumbered;            /* the values of the operations are 1, 2, 3, ... */
    struct journal_event *events;
    struct plan_op *ops;
    uint32_t events_count, ops_count;

    /* The remaining members are set only in the form of a regression test; see forms.c. */
    bool has_steady_load; /* instead of `ops`, the workload runs on their keys */
    bool uses_roles;      /* the events name their nodes by what they were at that time */
    bool varies_pace;     /* the seed stretches all times by one factor */
    bool keeps_lengths;   /* but it only delays the faults, and leaves their lengths and strengths */
    uint32_t rounds;      /* if above 1, the events repeat, `period_ns` apart */
    bool repeats_apart;   /* or each repeats by itself, about as often */
    uint64_t period_ns;
    const char *test_path;               /* where the scenario will be, or NULL */
    const struct regression *regression; /* the field of that name, or NULL */
};
/* A bug may need a fault that outlasts a timeout, or one that hits a short window. A change can move either limit. */
#define PACE_MIN 0.6
#define PACE_MAX 1.6
/* An empty list may be NULL, to which C allows no offset. */
static inline struct plan_op *plan_ops_end(const struct plan *p) {
    return p->ops ? p->ops + p->ops_count : nullptr;
}
static inline struct journal_event *plan_events_end(const struct plan *p) {
    return p->events ? p->events + p->events_count : nullptr;
}

/* Repeats the failing run and lists its faults and operations. `origin` must outlive all plans. Returns -1 on an error,
 * or if the run does not fail. */
#define PLAN_RUN_PASSES (-2)  /* from plan_record, if the run is no longer invalid; -1 for other errors */
#define PLAN_INTERRUPTED (-3) /* the same, without a message */
[[nodiscard]] int plan_record(const struct run_options *o, struct plan_origin *origin, struct plan *out,
                              struct error *e);
void plan_origin_free(struct plan_origin *origin); /* also the struct itself */
struct plan plan_copy(const struct plan *p);
void plan_free(struct plan *p);
void plan_sort(struct plan *p);
bool plan_cut_after(struct plan *p, uint64_t time_ns); /* returns false if the plan ends by then anyway */
/* Replaces the faults that affect random messages with one fault for each affected message. Returns false if there are
 * no such faults, or too many messages. */
bool plan_split_message_faults(struct plan *p);

/* Returns true if the plan can be written without the original scenario. Only then can an edit change the cluster. */
bool plan_is_standalone(const struct plan *p);
/* Writes the plan as a scenario, and returns the options to run it with. */
struct run_options plan_write(const struct plan *p, struct buffer *text);

struct form { /* a way to write a failure as a regression test */
    char name[FORM_NAME_BYTES];
    struct plan plan;
    bool has_fixed_times; /* shrinking has left them at the edge of the failure */
    uint64_t events;      /* estimates the cost of a run */
};
#define FORMS_MAX 12u
/* Stores the different forms of a shrunk plan, and returns their number. The caller frees their plans. */
size_t forms_of(const struct plan *shrunk, struct form forms[FORMS_MAX]);

uint32_t plan_founders(const struct plan *p); /* the number of nodes at the start */

/* Repeats the failed run, and adds "steps" and "trace" to the explanation. `certain_ns` is when the failure became
 * certain; if that time is unknown, it is when the failure became visible. */
void story_write(struct run_options o, const struct run_result *failure, const struct history *h, uint64_t certain_ns,
                 json_t *explanation);

/* scenario_text.c */
void put_without_pragmas(struct buffer *out, struct bytes text);
/* Writes the pragma line with these options, except for the mutant and the parameters that are already filled in. */
void pragma_write(const struct run_options *o, const struct script *drawn, struct buffer *text);
