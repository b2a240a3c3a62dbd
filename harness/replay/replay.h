/* replay: one run again.
 *
 *   stored_run.c  finds a stored run, repeats it, and compares the two
 *   repeat.c      traces runs, and finds the first event in which two runs of one seed differ
 *   debug/        stops a replay for a debugger, a core file or a shell (docs/reference/runs.md)
 *   graph/        records what caused what; spans/ exports that. Both have their own headers. */
#pragma once

#include <limits.h>

#include "harness/run/command.h"
#include "harness/run/run.h"

#define TRACE_FILE "trace.txt"         /* in a run's folder */
#define OTHER_TRACE_FILE "trace-2.txt" /* of a run that differs from that of TRACE_FILE */

#define LARGE_FILE_BYTES 1e8 /* harrow warns before it writes a larger trace or export */

struct traced {
    enum { TRACE_FAILED, TRACE_READ_ONLY, TRACE_WRITTEN } outcome; /* unless it is written, there is no file */
    uint64_t lines;
};
/* Like runner_run, but writes every event to `path`. If the file cannot be written, warns and still runs. */
[[nodiscard]] int run_traced(struct runner *r, const struct run_options *o, const char *path, struct traced *traced,
                             struct run_result *out, struct error *e);

struct repeats {
    uint64_t runs; /* that were completed, including the first */
    uint64_t first_hash, last_hash;
    char *difference; /* the first event that differs, with its context, or NULL; the caller frees it */
};
/* Repeats the run of the folder's TRACE_FILE until there are `runs` in all, or until one has another trace hash. */
struct repeats repeat_run(const struct run_options *o, const char *folder, uint64_t hash, uint64_t runs);
void repeats_print(FILE *out, const struct repeats *r);
json_t *repeats_json(const struct repeats *r);

/* After two runs without a trace have differed, traces a few more and prints where they differ. The traces stay in
 * `folder`, which may be NULL. */
void repeat_to_find_difference(FILE *out, const struct run_options *o, const char *folder);
/* Prints where a replay differs from the stored run in `folder`. The replay has left its trace and logs there. */
void print_replay_difference(FILE *out, const struct run_options *o, const char *folder, const struct history *stored,
                             const struct history *replayed, uint64_t replayed_hash);

/* A store is the folder of a run database. */
/* Opens the database that has the run `name`: an id in the store, or the path of a run's folder. `info` may be NULL. */
struct rundb *store_find_run(const char *store, const char *name, bool read_only, struct run_info *info,
                             struct error *e);
[[nodiscard]] int store_list_runs(const char *store, struct run_info **runs, size_t *count, struct error *e);
char *store_report_path(const char *store, const char *run); /* returns NULL without a report; the caller frees it */

/* Returns the build of harrow that made a run, or NULL if version 0.1.0 made the run. The caller frees the string. */
char *run_build(const struct run_info *run);
bool run_is_of_this_build(const struct run_info *run);
void print_other_build(FILE *out, const struct run_info *run);           /* prints only if another build made the run */
json_t *replay_command_json(const struct run_options *o, uint64_t seed); /* run_replay_command, for another seed */

struct replay {               /* a stored run, and the options that repeat it */
    const char *store, *name; /* as for store_find_run */
    struct run_info info;
    char folder[PATH_MAX];
    struct run_options options;
    struct stored_options *stored; /* the memory that `options` points into */
    struct check_result *checks;   /* of the stored run */
    size_t checks_count;
    struct cause *causes; /* of those checks; the run stands for the first one */
    size_t causes_count;
    bool has_other_target; /* the user has replaced options.target */
    char *trace;           /* the file that replay_run has written, according to `traced` */
    struct traced traced;
};
[[nodiscard]] int replay_open(struct replay *r, const char *store, const char *name,
                              struct error *e); /* always call replay_close */
void replay_close(struct replay *r);
/* Sets options.cause to the cause with this number, or to the only one that contains this text. */
[[nodiscard]] int replay_choose_cause(struct replay *r, const char *choice, struct error *e);
/* Uses the target file that was stored with the run. The program itself is not stored, and may have changed. Fails
 * if a secret is missing. */
[[nodiscard]] int replay_restore_target(struct replay *r, struct error *e);
[[nodiscard]] int replay_load_history(const struct replay *r, struct history *h,
                                      struct error *e); /* loads that of the stored run */
/* Like runner_run, but writes a trace to the run's folder or `instead`, and records the run in `g`. Each may be
 * NULL. If the stored run was interrupted, the replay is interrupted at the same time. */
struct graph;
[[nodiscard]] int replay_run(struct replay *r, struct runner *runner, struct graph *g, const char *instead,
                             struct run_result *out, struct error *e);
/* Prints how a finished replay compares with the stored run. Returns true if they differ though nothing has changed. */
bool replay_differs(FILE *out, const struct replay *r, const struct run_result *result, const struct history *h);

struct until { /* a moment at which a replay stops */
    enum { AT_FAILURE, AT_TIME, AT_INVOCATION, AT_COMPLETION, AT_TEXT, AT_LINE } kind;
    uint64_t number; /* a time in ns, an operation, or a line of the trace */
    const char *text;
    uint8_t node; /* NODE_NONE: the moment chooses it */
};
struct debug_options {
    enum { DEBUG_WITH_DEBUGGER, DEBUG_WITH_CORE, DEBUG_WITH_SHELL } action;
    struct until until;
    const char *debugger;
    const char *process; /* a name or an id, or "" */
};
/* Repeats the run up to the moment, and hands it over. Returns the status of the debugger or the shell, or -1. */
[[nodiscard]] int replay_debug(struct replay *r, const struct debug_options *how, struct error *e);
