/* The run database is one SQLite file for all runs, DIR/harrow.db. Each run also has a folder DIR/RUN/ for its other
 * files.
 *
 * A run commits its rows at least once per second of wall time. Committed rows survive kill -9, so a killed run can
 * still be listed, shown and checked. A crash of the machine may lose the last seconds, but does not damage the file.
 *
 * The writer of a run holds a lock in DIR/harrow.lock. A "running" run without that lock is read as "interrupted".
 * Several processes may write different runs at the same time. Do not use a handle across a fork: each process opens
 * its own. */
#pragma once

#include "history/history.h"

#define RUNDB_RUN_FILE "run.db" /* in a run's folder: a run database with only that run */

struct rundb;

struct run_info {                        /* a row of the table `runs`; run_info_free frees its strings */
    char *run;                           /* the id, e.g. "leader-kill-20261123-063001-a1b2"; also the folder's name */
    char *scenario;                      /* the scenario's name */
    char *scenario_path, *scenario_text; /* the text is stored, so that a replay needs no file */
    char *target, *world, *mutant;       /* `mutant` is "" if the run has no mutant */
    uint64_t seed;
    char *options_json; /* everything else that a replay needs: --set, --time, nodes, ... */
    char *state;        /* "running", "done", "failed"; readers may also get "interrupted" */
    char *verdict;      /* "valid", "invalid", "unknown", or "" while running */
    char *detail;       /* the reason for the verdict, in one line */
    char *started_at;   /* UTC, ISO 8601 */
    double wall_seconds, virtual_seconds;
    uint64_t events, trace_hash;
    uint64_t ops_ok, ops_fail, ops_info, faults;
};
struct check_row {
    char *name, *verdict, *detail; /* `detail` is the full text, and may have many lines */
    char *ops_json;    /* the offending operations: a JSON array of operation numbers, in order; "[]" if none */
    char *fields_json; /* the other data of the result, as a JSON object; NULL or "" in runs of earlier releases */
};

/* Opens the database; a writer creates the folder and the file if needed. Returns NULL and sets e on failure. */
struct rundb *rundb_open(const char *dir, bool read_only, struct error *e);
/* rundb_export writes RUNDB_RUN_FILE. rundb_open_folder opens it for reading, wherever the folder is by then. */
[[nodiscard]] int rundb_export(const struct rundb *s, const char *run, struct error *e);
struct rundb *rundb_open_folder(const char *folder, struct error *e);
void rundb_close(struct rundb *s);
const char *rundb_folder(const struct rundb *s); /* DIR */
[[nodiscard]] int rundb_run_folder(const struct rundb *s, const char *run, char *path, size_t path_size,
                                   struct error *e);

[[nodiscard]] int rundb_begin(struct rundb *s, const struct run_info *run, struct error *e);
/* Saves what was added or completed in h since the last call. Call it every second or every few thousand operations; it
 * is cheap if nothing changed. After -1 (disk full, I/O error) the run must report the error and be "unknown", unless a
 * later call succeeds and so writes the missing rows. */
[[nodiscard]] int rundb_progress(struct rundb *s, const char *run, const struct history *h, struct error *e);
struct op_size {                    /* the mean size of an operation */
    uint64_t text_bytes, row_bytes; /* of its key, argument, result and error; of its row in the file */
};
struct op_size rundb_op_size(const struct rundb *s); /* of those that this handle has saved */
/* Saves the rest of the history, the run's row and its checks in one transaction. If h is NULL, the saved history is
 * left as it is. */
[[nodiscard]] int rundb_finish(struct rundb *s, const struct run_info *run, const struct history *h,
                               const struct check_row *checks, size_t checks_count, struct error *e);

/* These functions read runs. `run` is an id, a unique prefix of an id, or "last". The caller frees the results; after
 * an error, only the history needs freeing. rundb_load clears `out`, and may renumber strings and custom functions. */
[[nodiscard]] int rundb_find(struct rundb *s, const char *run, struct run_info *out, struct error *e);
[[nodiscard]] int rundb_load(struct rundb *s, const char *run, struct history *out, struct error *e);
[[nodiscard]] int rundb_checks(struct rundb *s, const char *run, struct check_row **out, size_t *count,
                               struct error *e);
[[nodiscard]] int rundb_list(struct rundb *s, struct run_info **out, size_t *count,
                             struct error *e); /* lists the newest run first */
[[nodiscard]] int rundb_remove(struct rundb *s, const char *run,
                               struct error *e); /* takes a full id; also removes the folder */
[[nodiscard]] int rundb_remove_folder(const char *dir, const char *run, struct error *e);
[[nodiscard]] int rundb_compact(struct rundb *s,
                                struct error *e); /* frees the space of removed runs; writers have to wait */
/* Gives the nodes the names that they had in this run; see base/cluster/node_names.h. */
void run_info_name_nodes(const struct run_info *r);
void run_info_free(struct run_info *r);
void run_infos_free(struct run_info *runs, size_t count); /* frees the result of rundb_list */
void check_rows_free(struct check_row *rows, size_t count);
