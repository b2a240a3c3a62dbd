/* search: everything that needs many runs. Nothing here reads the command line.
 *
 *   worker_pool.c  manages the worker processes
 *   worker.c       runs one scenario in a worker, and measures its figures
 *   note_counts.h  takes the notes of many runs to the result
 *   tally.h        counts named things over the runs of all workers
 *   run_batch.h    declares what hunt/, suite/ and compare/ share: their options, progress, shards and exit status
 *   shrink/        searches for a smaller failing run, and turns it into a regression test
 *   explain/       finds when a failure became likely, the steps that led to it, and the faults that it needs */
#pragma once

#include "harness/run/command.h"
#include "harness/run/run.h"
#include "history/logs.h"
#include "reports/compare.h"

#define SEED_MAX ((uint64_t)INT64_MAX) /* the largest integer that jansson and SQLite store exactly */
#define JOBS_MAX 256u
#define SETS_MAX 64u  /* --set options on one command line */
#define HERE "{here}" /* in the target of a PRAGMA line, it stands for the scenario's directory */

struct seed_range {
    uint64_t first, last; /* inclusive */
};

/* Holds a worker's result for one index. The struct must fit into one atomic write to a pipe. */
struct pool_report {
    uint64_t index;
    enum verdict verdict;
    bool interrupted, refused, crashed; /* `refused` means a bad scenario; `crashed` means that the worker died */
    uint32_t asked_needs;               /* as in struct run_result */
    capability_mask refused_needs;      /* likewise */
    bool only_speed, failed_start;      /* as in run_result */
    bool only_untested;                 /* the run is unknown, but only by checks that were not exercised */
    bool is_over_budget;                /* as in run_result */
    bool is_early;                      /* it comes from pool_announce */
    bool tolerated;                     /* the run is invalid only by known causes, so it does not fail a hunt */
    bool known_has_consequences;        /* as in struct known_result */
    uint64_t known;                     /* mask of the known causes that a hunt's run has matched */
    bool repeated, differs;             /* a hunt has stored the seed's run, or tried to; a second run was different */
    uint64_t trace_lines;               /* of the stored run; 0 if it has no trace */
    uint32_t lies_in, seen_through;     /* of the deciding check */
    uint64_t ops, ops_ok, faults, events, trace_hash, end_ns;
    double wall_seconds;
    char workload[32], check[64], invariant[64], cause[CAUSE_BYTES], why[900];
    uint64_t unknown_checks; /* one bit for each check with the verdict unknown, chosen by the hash of its name */
    char undecided[128];     /* the first undecided check, or else unexercised one, and its reason; or "" */
    char run[128];           /* the id of the run, if it was stored */
    bool measured;           /* `figures` is set */
    double figures[KEY_FIGURES];
    char findings[2048]; /* for findings_collect, note_counts_add_run and report_violation */
};
#define POOL_NO_INDEX UINT64_MAX
struct pool_totals { /* of the reports so far */
    uint64_t done, crashed, refused;
};
struct pool {
    uint32_t jobs;
    uint64_t count;               /* workers take the indices 0 to count - 1, in order */
    uint64_t deadline_wall_ns;    /* no work starts after this time; 0: no deadline */
    uint64_t hang_ns;             /* a run without progress for this long is killed; 0: 10 minutes */
    uint64_t early_hang_ns;       /* optional: a lower limit of CPU time, until the end of a main phase */
    bool stop_at_failure;         /* cancel all indices above the lowest one that fails */
    uint64_t (*claim)(void *ctx); /* optional: chooses a worker's next index, or returns POOL_NO_INDEX */
    void (*work)(void *ctx, uint64_t index, const volatile sig_atomic_t *interrupted, struct pool_report *out);
    void (*on_report)(void *ctx, const struct pool_report *report); /* optional; not called for interrupted runs */
    void (*on_tick)(void *ctx);                                     /* optional; called about ten times a second */
    /* Optional: lets the deadline interrupt runs, and is called for each one that does not count because of that. */
    void (*on_overdue)(void *ctx, uint64_t index);
    void (*on_early_report)(void *ctx, const struct pool_report *report); /* optional; see pool_announce */
    struct pool_totals *totals;                                           /* optional */
    struct shard *shard;                                                  /* optional; see run_batch.h */
    /* With a shard: called before on_report for a recorded report. Returns false if it does not fit this work. */
    bool (*restore)(void *ctx, const struct pool_report *report, const json_t *detail);
    void *ctx;
};
[[nodiscard]] int pool_run(const struct pool *p, struct error *e);
void *shared_calloc(size_t size);              /* returns zeroed memory that forked processes share; munmap frees it */
bool pool_failed(const struct pool_report *r); /* the run is invalid and not tolerated, was refused, or crashed */

/* Runs a scenario and fills in the report. Runs in real time and runs with options->report are stored in `rundb_path`.
 * `result` may be NULL; otherwise the caller frees it. Returns the history, which is valid until the next run in this
 * process, or NULL if the run was refused or had an internal error. */
const struct history *worker_run(const char *rundb_path, const struct run_options *options, uint64_t seed,
                                 const volatile sig_atomic_t *interrupted, struct pool_report *out,
                                 struct run_result *result);
/* Returns the result of the last run whose caller did not take it. It is valid until the next such run. */
const struct run_result *worker_last_result(void);
const struct history *worker_last_history(void);
/* Runs the last seed again to store it, if it is the first with a note that has NOTE_KEEPS_RUN. Sets r->run then. */
struct tally;
void worker_store_for_notes(struct tally *claimed, const char *rundb_path, struct run_options o,
                            const volatile sig_atomic_t *interrupted, struct pool_report *r);
/* Like worker_run, but also computes the run's figures. */
void worker_measure(const char *rundb_path, const struct run_options *o, const volatile sig_atomic_t *interrupted,
                    struct pool_report *out, struct measured *m);

/* A run may break several checks and rules. Sets `out` to a copy of the report whose check, cause and reason are those
 * of one of them. Number 0 is the report itself. Returns false after the last. Known causes are left out. */
bool report_violation(const struct pool_report *r, size_t number, struct pool_report *out);
/* Adds the findings of a run to the array *all, which it creates if needed: kind, program, what, seed and seeds. */
void findings_collect(json_t **all, const struct pool_report *r, uint64_t seed);

/* Returns the value of observers.interrupts for a run that repeats a failure. A bundled target's run is quick, so it
 * is finished; that of a third-party system may take minutes. */
const volatile sig_atomic_t *repetition_interrupts(const struct run_options *o);

/* Returns the options for variations of a run. They get its slots and disks, and end where fail_fast has ended it. */
struct run_options options_to_repeat(struct run_options o, const struct run_result *r);

/*| @term filesystems-json [json/results]
 *| An item of `filesystems` in the results of `harrow shrink` and `harrow explain`.
 *|
 *| If a power loss has changed files in the failing run, these commands repeat it on each other
 *| [file system](faults.md#what-a-power-loss-keeps), until it fails for the same cause or eight runs have not.
 *| Otherwise `filesystems` is null.
 *| @option name string -- `ext4`, `xfs` or `btrfs`; or `folder_sync` if the failing run has that setting
 *| @option fails boolean -- whether a run has failed there
 *| @option runs integer -- the number of runs, up to the first that failed */
json_t *filesystems_try(const struct run_options *o, const struct run_result *r, uint32_t jobs,
                        uint64_t deadline_wall_ns);

struct shrink_progress {
    uint64_t runs, faults, ops;
    uint64_t left_ns; /* estimates when the search reaches one of its limits; 0 before it can tell */
};
struct shrunk;
struct shrink_options {
    uint32_t jobs;
    uint64_t runs_max;                                 /* 0: the default */
    uint64_t deadline_wall_ns;                         /* 0: none */
    void (*progress)(const struct shrink_progress *p); /* optional */
    const json_t *explanation;                         /* of the same failure, from explain_failure; or NULL */
    /* For real programs: gets each scenario that is smaller than those before it. Optional. */
    void (*on_smaller)(void *ctx, const struct shrunk *so_far);
    void *ctx;
};
struct shrunk {
    struct buffer text;         /* the scenario */
    struct plan *plan;          /* the same, in a form that can be edited */
    const char *cause;          /* of its failure */
    struct run_options options; /* the scenario's options; they point into this struct and the original options */
    struct script_set sets[2 * SETS_MAX];
    uint64_t nodes, faults, ops; /* ops includes the final reads */
    uint64_t final_reads;        /* the operations beyond those that the file lists; 0 if it has no list */
    uint64_t runs;               /* the number of runs that the search needed */
    uint64_t crashes;            /* those of them in which harrow itself failed */
    struct error first_crash;
    json_t *removed_faults; /* for real programs: when those began, in ns, without which a run has failed; or NULL */
    bool is_unchanged;      /* no edit was kept */
    bool tried_only_likely; /* a limit on the runs would have made it try all edits */
    bool stopped_early;
    bool out_of_time;    /* it stopped early because of the deadline */
    bool passes_now;     /* shrink has failed because the run is no longer invalid */
    bool interrupted;    /* or because it was interrupted before it had a plan; there is no message then */
    char undecided[128]; /* why the scenario may not pass once the bug is fixed, or "" */
    double wall_seconds;
};
/* Finds a small scenario that fails for the same cause as the run with these options. */
[[nodiscard]] int shrink(const struct run_options *o, const struct shrink_options *how, struct shrunk *out,
                         struct error *e);
void shrunk_free(struct shrunk *s);

struct regression_options {
    const char *path; /* where the caller will save the test */
    uint32_t jobs;
    uint64_t runs_max;                                       /* 0: the default */
    uint64_t deadline_wall_ns;                               /* 0: none */
    void (*progress)(uint64_t runs, double share_of_budget); /* optional */
};
/* In every release, a shrunk scenario and a regression test begin with these words. */
#define SHRUNK_HEADING "-- Found by harrow"
#define TEST_HEADING "-- A regression test. harrow found this failure"
bool is_written_by_harrow(struct bytes text);

/* Returns the call that starts a fault of the journal's run, such as process.kill("db"), or NULL if no function can.
 * The caller frees it. */
char *fault_call_text(const struct run_options *o, const struct journal *j, uint32_t fault);

#define FORM_NAME_BYTES 128u
struct regression_test {
    struct buffer text; /* the scenario; the caller frees it */
    uint64_t seed;      /* with which it fails */
    struct regression facts;
    char form[FORM_NAME_BYTES]; /* says how it differs from the shrunk scenario */
    json_t *forms; /* the `form`, `tried`, `failed` and `events` of all that were tried; the caller frees it */
    uint64_t runs;
    bool stopped_early; /* by the deadline or a signal */
};
const char *regression_budget_text(const struct shrunk *s, uint64_t runs_max); /* such as "150 runs" */
/* Looks for the form of a shrunk scenario that fails most often on fresh seeds for its CPU time. */
struct regression_test regression_test_make(const struct shrunk *s, const struct regression_options *how);

/* Writes the scenario with the random values that the seed chooses. Returns false if it has no random values. */
[[nodiscard]] bool draw_scenario(const struct run_options *o, struct buffer *out, struct error *e);

struct observations { /* what the nodes of a third-party system did in a run, besides the history; zero-initialise */
    struct logs logs;
    struct late_packet *late;
    size_t late_count, late_capacity;
    struct journal journal;
};
void observations_attach(struct observations *seen, struct run_options *o); /* a run with `o` then fills `seen` */
void observations_free(struct observations *seen);

/* Returns when and how an invalid simulated run went wrong. Spends at most `for_ns` on repeating the run.
 * `removed_faults` is what shrinking has found for the same failure, as in struct shrunk; or NULL. */
json_t *explain_failure(const struct run_options *o, const struct run_result *r, const struct history *h,
                        const struct observations *seen, const json_t *removed_faults, uint32_t jobs, uint64_t for_ns);
[[nodiscard]] int explanation_save(json_t *explanation, const char *folder, struct error *e);
/* Saves an explanation that takes about a second to compute. This is the callback for run_options.explain. */
void explain_for_report(const struct run_options *o, const struct run_result *r, const struct history *h,
                        const char *folder);
