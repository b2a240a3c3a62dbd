/* Runs one scenario in one world, from loading it to the verdict and the report.
 *
 * A run has these phases: (1) main: the workload and the nemeses run for the scenario's time; (2) heal: all faults end;
 * (3) settle: harrow waits up to settle_ns until all nodes run, follow one leader and have the same state; (4) final
 * reads and probes; (5) checks; (6) storing and reporting. */
#pragma once

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "base/version.h"
#include "harness/script/script.h"
#include "history/failures.h"
#include "history/rundb/rundb.h"
#include "reports/reports.h"
#include "targets/target.h"

struct run_result;

/* One action of a nemesis. The journal lists these events in the order of their start. */
struct journal_event {
    struct fault_spec spec;
    bool transfer;            /* the event is a transfer of leadership to spec.nodes, not a fault */
    uint64_t at_ns, lasts_ns; /* lasts_ns is UINT64_MAX if the fault lasts until the main phase ends */
    char moment[128];         /* the protocol moment that the nemesis awaited from at_ns on, or "" */
    uint8_t moment_node;
    uint64_t waited_ns;
    uint64_t began_ns;         /* after that wait; it names the event, so no edit of a plan changes it */
    uint32_t nemesis, episode; /* as in struct script_cluster */
    uint8_t leader;            /* just before the event; NODE_NONE if harrow knew none */
    uint32_t fault;            /* its index in the history; UINT32_MAX for a transfer */
    char name[128];            /* of the fault, as the history has it; "" for a transfer */
};
struct journal {
    struct journal_event *events; /* the owner of the journal frees this array */
    size_t count, capacity;
    const struct world_config *world; /* of the run; valid until its runner is freed or runs again */
};

struct fault_choice { /* selects faults as they begin; all zero: none */
    /* `f` will be the next fault of the history. It has its start, its name, and the nodes and links that it hits. */
    bool (*has)(const void *ctx, const struct history *h, const struct fault_record *f);
    const void *ctx;
};

/* Stores a simulated run of processes only if its result turns out to be worth it. Until then, its files are in a
 * scratch folder, which costs far less than the run database. */
struct run_keeper {
    const char *scratch;                                            /* the run makes this folder, and removes it */
    struct rundb *(*choose)(void *ctx, const struct run_result *r); /* returns where to store the run, or NULL */
    void *ctx;
    bool report; /* as in run_options, once it is stored */
};

struct revealed_needs { /* what earlier attempts at a run have shown; see attempts.c */
    uint32_t needs;     /* what the functions of the scenario needed without declaring it */
    uint32_t served;    /* if the run serves nothing: mask of the operations that are served without its faults */
    bool is_known;
};

struct known_steps { /* takes the place of a trial; see step_trial.c */
    bool is_known;
    uint32_t refused; /* mask of the steps of `txn` that the target lacks, although its file allows them */
};

#define PRAGMA "-- harrow:" /* begins a scenario's line that sets command-line options */

struct disk_choice { /* replaces the scenario's settings `filesystem` and `folder_sync` */
    bool is_set;
    enum filesystem_type type;
    uint64_t seed; /* as world_config.disk_seed */
};

enum early_verdict { /* of the checks of safety and of the nodes, at the end of the main phase */
                     EARLY_NONE,
                     EARLY_NOTED,    /* in run_result.failed_early */
                     EARLY_DECISIVE, /* a run that has not failed by then ends there, as if it were interrupted */
};

struct trace_mark { /* two runs with the same mark have been the same until then */
    uint64_t time_ns, hash;
};

struct run_options {
    const char *scenario_name; /* names the scenario in messages and the run database */
    struct bytes scenario_text;
    const json_t *generated; /* of a stored run; it belongs to this text, and to the seed and sets below */
    bool only_printed;       /* as in struct script_options */
    const struct target *target;
    const char *mutant; /* such as "raft/old-vote-counted", or "" */
    enum world_kind world;
    struct hosts_options hosts;
    uint64_t seed;
    /* If the run has several causes, this one decides. NULL stands for that of the scenario's `regression`, if any. */
    const char *cause;
    const char *test_file;          /* the regression test for this shrunk run, which names the stored run; or NULL */
    struct revealed_needs revealed; /* from a run that this one repeats, or else zero */
    struct known_steps steps;       /* likewise */
    uint64_t time_ns;               /* the length of the main phase; 0: use the scenario's time */
    uint64_t warmup_ns;             /* the world's counters start at this time */
    bool measured;        /* keep the tries; if warmup_ns is 0, the warm-up is the start (see history_start_ns) */
    uint64_t deadline_ns; /* with `measured`: unless it is 0, it replaces the latency limit as the default deadline */
    bool keeps_tries;     /* also in a run that is neither measured nor stored */
    bool tolerates_slowness; /* the caller reads run_result.only_speed, so a missed limit on speed stops no check */
    bool ends_by_itself;     /* the workload ends long before the time is over, so the time predicts nothing */
    const struct script_set *sets;
    size_t sets_count;
    bool invariants;  /* check invariants during the run; --no-invariants clears it */
    uint32_t without; /* mask of enum fault_kind: faults that are recorded, but not injected */
    bool keep_disks;  /* keep the nodes' data even if the run is not invalid */
    /* Called about five times per second of real time; may be NULL. */
    void (*progress)(void *ctx, double fraction, const struct history *h);
    void *progress_ctx;
    /* Called with progress_ctx as soon as a long, stored run has violated a check of safety; may be NULL. */
    void (*on_violation)(void *ctx, uint64_t time_ns, const char *check, const char *detail);
    bool fail_fast; /* such a violation ends the main phase of any run */
    enum early_verdict early_verdict;
    uint64_t mark_ns;        /* run_result.mark is from this time; with 0, from just before the main phase ends */
    struct journal *journal; /* records the actions of the nemeses; may be NULL */
    uint64_t branch_ns, branch_seed; /* if branch_seed is not 0, it replaces the seed at time branch_ns */
    bool branch_keeps_script;        /* but only for the world: the nemeses and the workload draw as before */
    uint64_t world_seed;             /* if not 0, the world has this seed from the start, and the script keeps `seed` */
    struct disk_choice disks;
    struct fault_choice leave_out; /* single faults that are skipped as well */
    /* Called for an invalid run before its report is written into the folder; may be NULL. */
    void (*explain)(const struct run_options *o, const struct run_result *r, const struct history *h,
                    const char *folder);
    struct rundb *rundb;             /* NULL: the run is neither stored nor reported, as in a hunt */
    const struct run_keeper *keeper; /* without `rundb`: may store it after all; or NULL */
    bool report;
    struct world_output output; /* the run sets `folder`, and a stored run keeps its captures there */
    struct world_observers observers;
};

struct known_result {      /* which of a run's violations the target file lists as known */
    uint64_t entries;      /* mask of its known causes */
    bool is_all;           /* the run is invalid only by these */
    bool has_consequences; /* it also failed to make progress, perhaps because of these */
    size_t checks;         /* how many of the last checks of the run are invalid only by these */
};

struct run_result {
    enum verdict verdict;
    char *why;               /* the reason for the verdict, in one line; the result owns this and all pointers below */
    char cause[CAUSE_BYTES]; /* its id (base/causes.h), which is equal for runs that failed in the same way */
    char invariant[64];      /* the name of the invariant that failed, or "" */
    bool follows_cause;      /* another check would have decided, but for run_options.cause */
    bool is_regression;      /* the scenario is a regression test */
    bool only_speed;         /* the run is not valid, but only by limits on speed or for too few operations */
    struct revealed_needs revealed;
    uint32_t asked_needs;          /* the capabilities that the nemeses declared or asked for */
    capability_mask refused_needs; /* if a refusal ended the run without a result: the capabilities that it needed */
    bool only_untested;            /* the run is unknown, but only because its operations or faults tested too little */
    bool failed_start;             /* the nodes or the test commands did not come up, and their logs tell why */
    bool stopped_at_violation;
    bool failed_early;    /* see enum early_verdict */
    bool is_over_budget;  /* `early_stop` has cut the run, because it took too many events */
    bool is_idle;         /* nothing exercised the application, although its target does not say `tests = false` */
    uint64_t failover_ns; /* within which the target promises to do without any one node, if only by its shape; or 0 */
    struct known_result known;
    struct check_result *checks;
    size_t checks_count;
    char run_id[128];      /* "" if the run was not stored */
    char report_path[512]; /* "" if no report was written */
    struct notes notes;
    uint64_t ops_ok, ops_fail, ops_info, faults;
    struct failures failures;   /* why operations did not end ok */
    struct failure_story story; /* of a stored run */
    char *outages;              /* of a stored run: as report_outages_text returns */
    json_t *lost_files;         /* as lost_files_json returns */
    json_t *findings;           /* as findings_json returns */
    json_t *test_failures;      /* as failure_groups_json returns, or NULL without test commands */
    json_t *cpu;                /* as in struct world_activity */
    json_t *changes;            /* as history_changes returns */
    json_t *programs;      /* the third-party programs that the nodes ran, each as program_describe returns; or NULL */
    json_t *services;      /* as services_json returns */
    json_t *hosts, *links; /* NULL unless the run was on several machines */
    uint64_t events, trace_hash;
    struct trace_mark mark;
    uint64_t start_calls; /* on the simulated kernel: the most intercepted calls of a node until the main phase */
    double virtual_seconds, wall_seconds;
    uint64_t warmup_ns, main_ns;       /* when the warm-up and the main phase ended */
    struct world_counters counters;    /* counted from warmup_ns to the end of the main phase */
    struct node_counters busiest;      /* in that time, of whichever node was the busiest under each leader */
    struct message_counts messages;    /* counted from the start of the nodes to the end of the final reads */
    uint32_t nodes, spares, clients;   /* `nodes` is the size at the start */
    uint32_t byzantine, byzantine_max; /* the mask of the Byzantine nodes; how many the target tolerates */
    uint32_t state_fields;             /* mask of enum state_field: what third-party nodes have reported */
    char workload[32];                 /* a library workload's name, such as "bank"; "" for a custom workload */
    uint64_t time_ns;                  /* as the scenario and the options set it */
    struct world_config world;         /* the scenario's settings; its pointers are not valid */
    struct regions regions;            /* the regions of the nodes and the clients */
    struct surges surges;
    uint64_t latency_limit_ns; /* as scenario_latency_limit_ns returns it */
};

/* A runner reuses its world and history for many runs, with the same results as a fresh one. */
struct runner;
struct runner *runner_new(void);
void runner_free(struct runner *r);
const struct history *runner_history(const struct runner *r); /* returns the history of the last run */
const char *runner_folder(const struct runner *r);            /* and the folder of its logs, or NULL */
bool runner_has_sent(const struct runner *r, uint16_t f);     /* and whether it sent a request with this function */
/* Appends the shape of the third-party system of the last run. Returns whether any part of it is guessed. */
bool runner_describe_shape(const struct runner *r, struct buffer *out);
bool runner_has_no_leader(const struct runner *r); /* that shape says so */

/* Returns 0 if the run has a verdict. Otherwise sets e, and returns 254 for a bad scenario or option, or 255 for an
 * internal error. */
[[nodiscard]] int runner_run(struct runner *r, const struct run_options *o, struct run_result *out, struct error *e);
/* Calls runner_run with a temporary runner. `e` may be NULL. If `out` is NULL, only the observers see the run, and no
 * check runs. */
[[nodiscard]] int run_once(const struct run_options *o, struct run_result *out, struct error *e);
/* A check that was stopped might have become the cause of its run. So if one of two runs has such a check, they may
 * have failed in the same way although their causes differ. It then suffices that the other has the same violation. */
bool run_has_stopped_check(const struct run_result *r);
bool run_has_violation(const struct run_result *r, const char *cause); /* in any check */
/* Loads the scenario as runner_run does. Returns NULL with e set on failure. */
struct script *run_load_script(const struct run_options *o, struct error *e);
bool run_script_loads(const struct run_options *o, struct unknown_key *unknown_key); /* see script_options */
bool run_is_observed(const struct run_options *o);                                   /* by a trace or a debugger */
/* Returns a setting that the scenario names and its target lacks, or NULL. The caller frees it. */
char *run_lacked_setting(const struct run_options *o);
/* Returns the capabilities without which the scenario cannot start. A function of it may ask for more later. */
capability_mask run_certain_needs(const struct run_options *o, const struct scenario *s);
/* Returns those of `among` that the target or the backend lacks. A step of `txn` among them may cause a trial. */
capability_mask run_lacks(const struct run_options *o, const struct target *t, capability_mask among);
/* Returns why the scenario is no test of its target, as the words after "it needs"; or NULL. The caller frees it. */
char *run_unmet_need(const struct run_options *o, const struct scenario *s);

struct step_trial {
    uint32_t working, refused, unanswered; /* masks; together, they have the steps that the target file allows */
    struct error first_refusal;            /* the name of the step, and the target's error */
    struct error failure;                  /* why the trial did not take place, or "" */
};
/* Starts a cluster in a child process, and sends it each step of `txn` that the target file allows. */
struct step_trial run_try_steps(const struct run_options *o);
void step_trial_describe(const struct step_trial *trial, struct buffer *out); /* with the line for the target file */
/* Returns the steps that the target has refused. Its trial takes place at most once, and only with `may_try`. */
uint32_t run_refused_steps(const struct run_options *o, bool may_try);
const char *run_steps_note(const struct run_options *o); /* describes that trial; NULL if there was none */

json_t *note_json(enum note_kind kind, const char *text); /* id, weight and text */
json_t *notes_json(const struct notes *n);                /* an array of those */
/* Whether the check is unknown only because a violation has stopped the run. */
static inline bool run_has_skipped(const struct run_result *r, const struct check_result *c) {
    bool needed_time = c->not_exercised || check_has(c, TRAIT_LOAD | TRAIT_HAS_WAIT);
    return r->stopped_at_violation && c->verdict == VERDICT_UNKNOWN && needed_time;
}
void run_result_free(struct run_result *r);
double run_per_operation(const struct run_result *r, uint64_t count); /* 0 if there was no operation */
void run_result_json(const struct run_result *r, const struct run_options *o, struct buffer *out); /* run --json */
void json_add_evidence(json_t *object, const struct check_result *c); /* the keys "judged" and "left_out" */
/* Returns an array of the files that power losses changed: time, node, file, what, writes_lost and writes_torn. */
json_t *lost_files_json(const struct history *h);
/* Returns an array of what the simulated kernel could not do: kind, program, what, node, time and count. */
json_t *findings_json(const struct history *h);
const json_t *findings_first(const json_t *findings, enum finding_kind kind); /* NULL if there is none */
void finding_describe(const json_t *finding, struct buffer *out);
void findings_describe(const json_t *findings, struct buffer *out); /* appends indented lines */
/* Returns the command line that repeats the run. The caller frees it. */
char *run_replay_command(const struct run_options *o);
char *run_settings(const struct run_options *o); /* returns the options after --seed, such as " --set nodes=3" */
/* Returns the command line that repeats a comparison for the seeds from o.seed to last_seed. */
char *compare_command(struct run_options o, const char *targets, uint64_t last_seed);
void run_add_option(struct buffer *out, const char *option, const char *word); /* quotes the word for a shell */
/* Stores the different causes of the invalid checks in their order, and returns how many. The caller frees *out. */
struct cause {
    char text[CAUSE_BYTES];
};
size_t causes_of_checks(const struct check_result *checks, size_t count, struct cause **out);
/* Returns the first check with the worst verdict, or NULL if all checks are valid. */
const struct check_result *run_deciding_check(const struct run_result *r);

/* Fills `o` with the options that replay a stored run. `o` borrows from `info` and from the returned object, which the
 * caller frees. Returns NULL with e set if the row is damaged. */
struct stored_options;
struct stored_options *run_options_of(const struct run_info *info, struct run_options *o, struct error *e);
void stored_options_free(struct stored_options *s);
uint32_t run_info_nodes(const struct run_info *info);   /* returns the number of nodes; 0 if not recorded */
uint64_t run_info_main_ns(const struct run_info *info); /* returns the length of the run's main phase */
/* Convert checks to and from rows of the run database. Free them with check_rows_free and run_checks_free. */
struct check_row *run_check_rows(const struct check_result *checks, size_t count);
struct check_result *run_checks_of_rows(const struct check_row *rows, size_t count);
void run_checks_free(struct check_result *checks, size_t count);
/* Writes the report, plots and history.jsonl into the run's folder. `warning` says which parts are missing. Returns -1
 * if there is no report. */
[[nodiscard]] int run_write_report(struct rundb *s, const struct run_info *info, const struct history *h,
                                   const struct check_result *checks, size_t checks_count, char *path, size_t path_size,
                                   struct error *warning, struct error *e);
