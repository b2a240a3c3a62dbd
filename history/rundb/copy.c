/* Copies runs between databases. rundb_export copies one run into a database of its own in the run's folder, so that
 * the folder is complete without the store. rundb_import copies the runs of another store into this one. SQLite
 * writes next to a database even to read it, so it only gets a copy of the other database. */
#include "history/rundb/internal.h"

#include <fcntl.h>
#include <fts.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "history/rundb/join_stores.h"

/* The copy gets the schema of the store, which may be an older one. The table `runs` comes first. */
static int copy_tables(sqlite3 *db, const char *run) {
    sqlite3_stmt *table = nullptr;
    int rc = sqlite3_prepare_v2(db,
                                "SELECT name, sql FROM store.sqlite_master WHERE type = 'table' AND"
                                " (name = 'runs' OR sql LIKE '%run_id%') ORDER BY name != 'runs'",
                                -1, &table, nullptr);
    while (rc == SQLITE_OK && (rc = sqlite3_step(table)) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(table, 0);
        char *sql =
            sqlite3_mprintf("%s; INSERT INTO main.\"%w\" SELECT * FROM store.\"%w\""
                            " WHERE %s = (SELECT id FROM store.runs WHERE run = %Q)",
                            sqlite3_column_text(table, 1), name, name, strcmp(name, "runs") ? "run_id" : "id", run);
        rc = sqlite3_exec(db, sql, nullptr, nullptr, nullptr);
        sqlite3_free(sql);
    }
    sqlite3_finalize(table);
    return rc != SQLITE_DONE;
}

static int create_view(void *db, int columns, char **sql, char **names) {
    return sqlite3_exec(db, sql[0], nullptr, nullptr, nullptr);
}

/* A user's own view may need a table that the copy lacks. That fails only when the view is used. */
static int copy_views(sqlite3 *db) {
    return sqlite3_exec(db, "SELECT sql FROM store.sqlite_master WHERE type = 'view'", create_view, db, nullptr);
}

int rundb_export(const struct rundb *s, const char *run, struct error *e) {
    if (s->of_one_run) return 0;
    char *path = xformat("%s/%s/" RUNDB_RUN_FILE, s->dir, run), *fresh = xformat("%s.new", path);
    char *begin =
        sqlite3_mprintf("PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; ATTACH %Q AS store; BEGIN", s->path);
    struct rundb copy = {.dir = s->dir, .path = fresh};
    static const char what[] = "copying the run into its directory";
    unlink(fresh);
    int failed = sqlite3_open(fresh, &copy.db) || sqlite3_busy_timeout(copy.db, BUSY_TIMEOUT_MS) ||
                         sqlite3_exec(copy.db, begin, nullptr, nullptr, nullptr) || copy_tables(copy.db, run) ||
                         copy_views(copy.db)
                     ? rundb_fail(&copy, e, what)
                     : rundb_set_version(&copy, what, e) || rundb_sql(&copy, "COMMIT", what, e);
    sqlite3_close(copy.db);
    if (!failed && rename(fresh, path)) failed = error_set(e, "cannot write %s: %s", path, strerror(errno));
    if (failed) unlink(fresh);
    sqlite3_free(begin);
    free(fresh);
    free(path);
    return failed ? -1 : 0;
}

static const char action[] = "copying runs";
static const char *const tables[] = {
    "runs",        "ops",   "faults", "samples",      "checks",        "fault_scopes", "tries", "extra_reads",
    "error_kinds", "loads", "unsent", "check_fields", "latency_parts", "node_metrics", "cuts",  "callees"};

static int copy_file(const char *from, const char *to) {
    uint8_t block[65536];
    int in = open(from, O_RDONLY | O_CLOEXEC), out = in < 0 ? -1 : open(to, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    ssize_t size = -1;
    while (out >= 0 && (size = read(in, block, sizeof block)) > 0) {
        errno = ENOSPC; /* the reason for a short write */
        if (write(out, block, (size_t)size) != size) break;
    }
    if (in >= 0) close(in);
    return (out >= 0 && close(out)) || size ? -1 : 0;
}

/* Copies a file, or a folder with its files and folders, if it exists. Unlike folder_copy, it keeps no owners. */
static int copy_tree(const char *from_dir, const char *name, const char *to_dir, const char *suffix, struct error *e) {
    char *from = xformat("%s/%s", from_dir, name);
    FTS *tree = access(from, F_OK)
                    ? nullptr
                    : fts_open((char *[]){from, nullptr}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, nullptr);
    int failed = 0;
    for (const FTSENT *f; tree && !failed && (f = fts_read(tree));) {
        char *to = xformat("%s/%s%s%s", to_dir, name, suffix, f->fts_path + strlen(from));
        errno = f->fts_errno;
        if (errno || (f->fts_info == FTS_D && mkdir(to, 0777)) || (f->fts_info == FTS_F && copy_file(f->fts_path, to)))
            failed = error_set(e, "cannot copy %s to %s: %s", f->fts_path, to, strerror(errno));
        free(to);
    }
    if (tree) fts_close(tree);
    free(from);
    return failed;
}

/* Runs SQL that comes from sqlite3_mprintf, and frees it. */
static int run_and_free(struct rundb *s, char *sql, struct error *e) {
    int failed = rundb_sql(s, sql, action, e);
    sqlite3_free(sql);
    return failed;
}

/* Gives the runs of `copy` their new names, and ids that s has never used. */
static int renumber(struct rundb *copy, const struct rundb *s, const char *suffix, struct error *e) {
    sqlite3_stmt *row = nullptr;
    sqlite3_prepare_v2(s->db, "SELECT seq FROM sqlite_sequence WHERE name = 'runs'", -1, &row, nullptr);
    long long last = sqlite3_step(row) == SQLITE_ROW ? sqlite3_column_int64(row, 0) : 0;
    sqlite3_finalize(row);
    int failed = rundb_sql(copy, "PRAGMA foreign_keys=OFF; PRAGMA synchronous=OFF", action, e) ||
                 run_and_free(copy, sqlite3_mprintf("UPDATE runs SET run = run || %Q", suffix), e);
    for (size_t i = 0; i < sizeof tables / sizeof *tables && !failed; i++) {
        const char *t = tables[i], *id = i ? "run_id" : "id"; /* two steps, so that no id is ever there twice */
        char *sql = sqlite3_mprintf("UPDATE %s SET %s = -%s; UPDATE %s SET %s = %lld - %s", t, id, id, t, id, last, id);
        failed = run_and_free(copy, sql, e);
    }
    return failed;
}

static int copy_rows(struct rundb *s, const char *path, struct error *e) {
    if (run_and_free(s, sqlite3_mprintf("ATTACH %Q AS other", path), e)) return -1;
    int failed = rundb_begin_transaction(s, action, e) ||
                 rundb_sql(s, "DELETE FROM main.runs WHERE run IN (SELECT run FROM other.runs)", action, e);
    for (size_t i = 0; i < sizeof tables / sizeof *tables && !failed; i++)
        failed =
            run_and_free(s, sqlite3_mprintf("INSERT INTO main.%s SELECT * FROM other.%s", tables[i], tables[i]), e);
    failed = rundb_end_transaction(s, failed, action, e);
    return rundb_sql(s, "DETACH other", action, failed ? nullptr : e) || failed;
}

int rundb_import(struct rundb *s, const char *dir, const char *suffix, struct error *e) {
    char *work = xformat("%s/.import", s->dir), *path = xformat("%s/harrow.db", work);
    struct run_info *runs = nullptr;
    size_t count = 0;
    struct rundb *copy = nullptr;
    folder_remove(work);
    mkdir(work, 0777);
    int failed = copy_tree(dir, "harrow.db", work, "", e) || copy_tree(dir, "harrow.db-wal", work, "", e);
    if (!failed && access(path, F_OK) == 0)
        failed = !(copy = rundb_open(work, false, e)) || rundb_list(copy, &runs, &count, e) ||
                 (count && renumber(copy, s, suffix, e));
    rundb_close(copy);
    for (size_t i = 0; i < count && !failed; i++) {
        char *name = xformat("%s%s", runs[i].run, suffix);
        failed = rundb_remove_folder(s->dir, name, e) || copy_tree(dir, runs[i].run, s->dir, suffix, e);
        free(name);
    }
    failed = failed || (count && copy_rows(s, path, e));
    run_infos_free(runs, count);
    folder_remove(work);
    free(work);
    free(path);
    return failed ? -1 : 0;
}
