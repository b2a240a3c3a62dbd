/* Private declarations of the run database: the connection, its statements, errors, and the locks of writers. */
#pragma once

#include <errno.h>
#include <inttypes.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>

#include "history/rundb/rundb.h"

#define BUSY_TIMEOUT_MS 20000

#define STORED_LEFT_OUT "left out" /* in place of the parameters of a fault that was not injected */

enum statement {
    INSERT_RUN,
    UPDATE_COUNTS,
    UPDATE_RUN,
    INSERT_OP,
    INSERT_FAULT,
    INSERT_SAMPLE,
    INSERT_TRY,
    INSERT_PARTS,
    INSERT_EXTRA_READ,
    INSERT_ERROR_KIND,
    INSERT_LOAD,
    INSERT_UNSENT,
    INSERT_SCOPE,
    INSERT_CUT,
    INSERT_CALLEES,
    INSERT_CHECK,
    INSERT_CHECK_FIELDS,
    INSERT_METRIC,
    STATEMENTS_COUNT,
};

/* The part of a running run's history that is already in the database. */
struct saved_rows { /* the first `count` rows are saved; `open` (owned) lists those that had not ended */
    uint32_t count, *open;
    size_t open_count, open_capacity;
};
struct progress {
    struct saved_rows ops, faults;
    uint32_t samples;
};
struct run_writer {
    struct run_writer *next;
    char *run;
    uint64_t id;
    struct progress done;
};
void run_writer_free(struct run_writer *w);

struct rundb {
    char *dir, *path; /* path is DIR/harrow.db */
    sqlite3 *db;
    bool read_only;
    bool of_one_run; /* dir is the folder of a run, and path its RUNDB_RUN_FILE */
    int lock_fd;     /* DIR/harrow.lock, or -1 until it is first used */
    sqlite3_stmt *statements[STATEMENTS_COUNT];
    struct run_writer *writers;
    uint64_t ops_written;
    struct op_size written; /* the sums over those operations */
};

/* Sets e to SQLite's last error, with advice, and returns -1. `action` starts the message: "reading a history". */
int rundb_fail(const struct rundb *s, struct error *e, const char *action);
[[nodiscard]] int rundb_sql(struct rundb *s, const char *sql, const char *action, struct error *e);
[[nodiscard]] int rundb_set_version(struct rundb *s, const char *action, struct error *e);
/* rundb_end_transaction commits if rc is 0, and otherwise rolls back. It returns rc, or -1 if the commit fails. */
[[nodiscard]] int rundb_begin_transaction(struct rundb *s, const char *action, struct error *e);
[[nodiscard]] int rundb_end_transaction(struct rundb *s, int rc, const char *action, struct error *e);

/* The process that writes a run holds a lock on it until it finishes the run or exits. */
bool writer_is_alive(struct rundb *s, uint64_t run_id);
[[nodiscard]] int writer_lock(struct rundb *s, uint64_t run_id, struct error *e);
void writer_unlock(struct rundb *s, uint64_t run_id);

/* Formats for the start of a stored result that reuses the elements of an earlier list (see schema_internal.h). */
#define RUNDB_LIST_PRINT_FORMAT "{\"of\":%" PRIu32 ",\"first\":%" PRIu32 ",\"then\":"
#define RUNDB_LIST_SCAN_FORMAT "{\"of\":%" SCNu32 ",\"first\":%" SCNu32 ",\"then\":%n"
