/* Opens, creates and closes the run database, and provides transactions and error messages.
 *
 * It uses WAL with synchronous=NORMAL. A commit reaches the kernel, so it survives the death of harrow. The log is
 * synced only at checkpoints, so a crash of the machine may lose the last transactions, but does not damage the file.
 * An fsync every second would disturb the disks of the nodes under test, to save data that such a crash makes doubtful
 * anyway.
 *
 * The writer of a run locks the run's byte of DIR/harrow.lock, and the kernel releases the lock when the process
 * exits. So readers can tell whether the writer is alive. Unlike a pid, this works across pid namespaces. */
#include "history/rundb/internal.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "history/rundb/schema_internal.h"
#include "history/rundb/views_internal.h"

#define BUSY_RETRY_US 20000

static const char opening_action[] = "opening the run database";

/* SQLite takes absolute paths of 512 bytes, of which it needs 8 for the name of the journal. */
static bool is_too_long(const char *path) {
    char absolute[PATH_MAX];
    return strlen(realpath(path, absolute) ? absolute : path) + 8 > 512;
}

int rundb_fail(const struct rundb *s, struct error *e, const char *action) {
    const char *sqlite_message = sqlite3_errmsg(s->db), *path = s->path;
    int code = sqlite3_errcode(s->db), system_errno = sqlite3_system_errno(s->db);
    /* If SQLite cannot create its log file, it reports only that the file does not exist. */
    if ((code & 0xff) == SQLITE_CANTOPEN && !s->read_only && access(s->dir, W_OK)) system_errno = errno;
    /* SQLite reports a lack of space for the -wal or -shm file as an I/O error. */
    if ((code & 0xff) == SQLITE_IOERR && system_errno == ENOSPC) code = SQLITE_FULL;
    switch (code & 0xff) {
    case SQLITE_FULL:
        return error_set(e, "%s: no space left for %s; free some space, or choose another directory (--out)", action,
                         path);
    case SQLITE_NOTADB:
        return error_set(
            e,
            "%s: %s is not a run database (not an SQLite database); move it away, or choose another directory (--out)",
            action, path);
    case SQLITE_CORRUPT:
        return error_set(
            e, "%s: %s is damaged (%s); move it away; `sqlite3 %s .recover` prints the data that can be recovered",
            action, path, sqlite_message, path);
    case SQLITE_READONLY:
        return error_set(e,
                         "%s: no permission to write %s; change the permissions, or choose another directory (--out)",
                         action, path);
    case SQLITE_BUSY:
        return error_set(e, "%s: another process has locked %s for more than %d s; wait for it or stop it", action,
                         path, BUSY_TIMEOUT_MS / 1000);
    case SQLITE_CANTOPEN:
        if (is_too_long(path))
            return error_set(e, "%s: the path %s is too long; choose a shorter one with --out", action, path);
        return error_set(e, "%s: cannot open %s: %s; check its permissions, or choose another directory (--out)",
                         action, path, system_errno ? strerror(system_errno) : sqlite_message);
    case SQLITE_IOERR:
        return error_set(e, "%s: cannot read or write %s: %s", action, path,
                         system_errno ? strerror(system_errno) : sqlite_message);
    default: return error_set(e, "%s: %s: %s", action, path, sqlite_message);
    }
}

int rundb_sql(struct rundb *s, const char *sql, const char *action, struct error *e) {
    return sqlite3_exec(s->db, sql, nullptr, nullptr, nullptr) == SQLITE_OK ? 0 : rundb_fail(s, e, action);
}

int rundb_begin_transaction(struct rundb *s, const char *action, struct error *e) {
    if (s->read_only) return error_set(e, "%s: the run database in %s is open for reading only", action, s->dir);
    int moved = 0; /* SQLite would keep writing to a deleted file */
    if (sqlite3_file_control(s->db, "main", SQLITE_FCNTL_HAS_MOVED, &moved) == SQLITE_OK && moved)
        return error_set(e, "%s: %s was deleted or moved while it was in use", action, s->path);
    return rundb_sql(s, "BEGIN IMMEDIATE", action, e);
}

int rundb_end_transaction(struct rundb *s, int rc, const char *action, struct error *e) {
    if (rc == 0) rc = rundb_sql(s, "COMMIT", action, e);
    if (rc && !sqlite3_get_autocommit(s->db)) sqlite3_exec(s->db, "ROLLBACK", nullptr, nullptr, nullptr);
    return rc;
}

/* Sets *version to the file's format, or to 0 if it is empty. Returns 0, an SQLite error code, or -1 if this harrow
 * cannot use the file. A single query gives a consistent view while another process creates the schema. */
static int read_format_version(struct rundb *s, int *version, struct error *e) {
    static const char sql[] = "SELECT (SELECT count(*) FROM sqlite_master), application_id, user_version"
                              " FROM pragma_application_id, pragma_user_version";
    sqlite3_stmt *row = nullptr;
    int rc = sqlite3_prepare_v2(s->db, sql, -1, &row, nullptr);
    if (rc == SQLITE_OK) rc = sqlite3_step(row);
    if (rc != SQLITE_ROW) rundb_fail(s, e, opening_action);
    bool empty = sqlite3_column_int(row, 0) == 0;
    int application = sqlite3_column_int(row, 1);
    *version = sqlite3_column_int(row, 2);
    sqlite3_finalize(row);
    if (rc != SQLITE_ROW) return rc;
    if (empty && *version == 0) return 0;
    if (application != RUNDB_APPLICATION_ID)
        return error_set(
            e, "%s is the database of another program, not a run database; choose another directory (--out)", s->path);
    if (*version > RUNDB_VERSION)
        return error_set(e,
                         "%s was written by a newer version of harrow (format %d; this version supports up to %d); "
                         "use the newer version, or choose another directory (--out)",
                         s->path, *version, RUNDB_VERSION);
    return 0;
}

/* Switches to WAL mode. Retries while the database is busy, because SQLite does not always wait for the lock. */
static int enable_wal(struct rundb *s, struct error *e) {
    uint64_t deadline_ns = monotonic_ns() + BUSY_TIMEOUT_MS * NS_PER_MS;
    for (;;) {
        int rc = sqlite3_exec(s->db, "PRAGMA journal_mode=WAL", nullptr, nullptr, nullptr);
        if (rc == SQLITE_OK) return 0;
        if (rc != SQLITE_BUSY || monotonic_ns() >= deadline_ns) return rundb_fail(s, e, opening_action);
        usleep(BUSY_RETRY_US);
    }
}

/* Marks the file with the current format version. An upgrade needs nothing else, since newer formats only add. */
int rundb_set_version(struct rundb *s, const char *action, struct error *e) {
    char pragmas[96];
    snprintf(pragmas, sizeof pragmas, "PRAGMA application_id=%d; PRAGMA user_version=%d", RUNDB_APPLICATION_ID,
             RUNDB_VERSION);
    return rundb_sql(s, pragmas, action, e);
}

static int create_schema(struct rundb *s, struct error *e) {
    static const char action[] = "creating the run database";
    int version;
    if (rundb_begin_transaction(s, action, e)) return -1;
    int rc = read_format_version(s, &version, e); /* another process may have created the schema meanwhile */
    if (rc == 0 && version == 0) rc = rundb_sql(s, rundb_schema, action, e);
    if (rc == 0 && version == 0) rc = rundb_set_version(s, action, e);
    return rundb_end_transaction(s, rc, action, e);
}

static int make_folders(const char *dir, struct error *e) {
    char *path = xstrdup(dir);
    int rc = 0;
    for (char *at = path + 1; rc == 0; at++) {
        if (*at != '/' && *at) continue;
        char separator = *at;
        *at = 0;
        if (mkdir(path, 0777) && errno != EEXIST && errno != EROFS)
            rc = error_set(e, "cannot create the directory %s: %s; choose another one (--out)", path, strerror(errno));
        *at = separator;
        if (!separator) break;
    }
    free(path);
    return rc;
}

static int open_for_writing(struct rundb *s, struct error *e) {
    int version;
    if (make_folders(s->dir, e)) return -1;
    if (sqlite3_open_v2(s->path, &s->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, nullptr))
        return rundb_fail(s, e, opening_action);
    sqlite3_busy_timeout(s->db, BUSY_TIMEOUT_MS);
    if (read_format_version(s, &version, e)) return -1;
    if (sqlite3_db_readonly(s->db, "main"))
        return error_set(e, "no permission to write %s; change the permissions, or choose another directory (--out)",
                         s->path);
    if (enable_wal(s, e)) return -1;
    if (rundb_sql(s, "PRAGMA synchronous=NORMAL; PRAGMA foreign_keys=ON", opening_action, e)) return -1;
    if (version == 0 && create_schema(s, e)) return -1;
    if (rundb_sql(s, rundb_added_schema, opening_action, e) || rundb_sql(s, rundb_views, opening_action, e)) return -1;
    return version && version < RUNDB_VERSION ? rundb_set_version(s, opening_action, e) : 0;
}

/* Reopens the database as an immutable file, which works only if the log is empty. This is for a read-only folder,
 * where SQLite cannot create its shared memory file. */
static int open_immutable(struct rundb *s, struct error *e) {
    struct stat log;
    char *log_path = xformat("%s-wal", s->path);
    bool pending = stat(log_path, &log) == 0 && log.st_size > 0;
    free(log_path);
    if (pending || access(s->dir, W_OK) == 0) return -1;
    struct buffer uri = {};
    buffer_printf(&uri, "file:");
    for (const char *at = s->path; *at; at++) {
        bool special = strchr("?#%", *at) != nullptr;
        buffer_printf(&uri, special ? "%%%02X" : "%c", (unsigned char)*at);
    }
    buffer_printf(&uri, "?immutable=1");
    sqlite3_close(s->db);
    s->db = nullptr;
    int rc = sqlite3_open_v2((char *)uri.data, &s->db, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX,
                             nullptr);
    buffer_free(&uri);
    return rc == SQLITE_OK ? 0 : rundb_fail(s, e, opening_action);
}

/* Reopens the database with an exclusive lock, which needs no shared memory file: on a full disk SQLite cannot create
 * that file. Since the file is missing, no other process has the database open. */
static int open_exclusive(struct rundb *s, int *version, struct error *e) {
    if (sqlite3_extended_errcode(s->db) != SQLITE_IOERR_SHMSIZE) return -1;
    sqlite3_close(s->db);
    if (sqlite3_open_v2(s->path, &s->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, nullptr))
        return rundb_fail(s, e, opening_action);
    sqlite3_busy_timeout(s->db, BUSY_TIMEOUT_MS);
    return rundb_sql(s, "PRAGMA locking_mode=EXCLUSIVE; PRAGMA query_only=ON", opening_action, e) ||
                   read_format_version(s, version, e)
               ? -1
               : 0;
}

static int open_for_reading(struct rundb *s, struct error *e) {
    int version;
    struct stat file_stat;
    if (stat(s->path, &file_stat) && errno == ENOENT)
        return error_set(e, "no runs are stored in %s: there is no %s", s->dir, s->path);
    if (sqlite3_open_v2(s->path, &s->db, SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX, nullptr))
        return rundb_fail(s, e, opening_action);
    sqlite3_busy_timeout(s->db, BUSY_TIMEOUT_MS);
    int code = read_format_version(s, &version, e);
    if (code && open_exclusive(s, &version, e)) {
        bool no_shared_memory = code == SQLITE_CANTOPEN || code == SQLITE_READONLY || code == SQLITE_IOERR;
        if (!no_shared_memory || open_immutable(s, e) || read_format_version(s, &version, e)) return -1;
    }
    return version == 0 ? error_set(e, "no runs are stored in %s: %s is empty", s->dir, s->path) : 0;
}

static struct rundb *open_file(const char *dir, const char *name, bool read_only, struct error *e) {
    struct rundb *s = xcalloc(1, sizeof *s);
    assert(dir[0]);
    s->dir = xstrdup(dir);
    s->path = xformat("%s/%s", dir, name);
    s->of_one_run = strcmp(name, RUNDB_RUN_FILE) == 0;
    s->read_only = read_only;
    s->lock_fd = -1;
    if (read_only ? open_for_reading(s, e) : open_for_writing(s, e)) {
        rundb_close(s);
        return nullptr;
    }
    return s;
}

struct rundb *rundb_open(const char *dir, bool read_only, struct error *e) {
    return open_file(dir, "harrow.db", read_only, e);
}

struct rundb *rundb_open_folder(const char *folder, struct error *e) {
    return open_file(folder, RUNDB_RUN_FILE, true, e);
}

void run_writer_free(struct run_writer *w) {
    free(w->run);
    free(w->done.ops.open);
    free(w->done.faults.open);
    free(w);
}

void rundb_close(struct rundb *s) {
    if (!s) return;
    for (struct run_writer *w = s->writers, *next; w; w = next) {
        next = w->next;
        run_writer_free(w);
    }
    for (size_t i = 0; i < STATEMENTS_COUNT; i++) sqlite3_finalize(s->statements[i]);
    sqlite3_close(s->db);
    if (s->lock_fd >= 0) close(s->lock_fd);
    free(s->dir);
    free(s->path);
    free(s);
}

const char *rundb_folder(const struct rundb *s) {
    return s->dir;
}

int rundb_run_folder(const struct rundb *s, const char *run, char *path, size_t path_size, struct error *e) {
    int length = s->of_one_run ? snprintf(path, path_size, "%s%s", s->dir, run + strcspn(run, "/"))
                               : snprintf(path, path_size, "%s/%s", s->dir, run);
    if (length < 0 || (size_t)length >= path_size)
        return error_set(e, "the path %s/%s is too long; choose a shorter one with --out", s->dir, run);
    return make_folders(path, e);
}

static int open_lock_file(struct rundb *s) {
    if (s->lock_fd >= 0) return s->lock_fd;
    char *path = xformat("%s/harrow.lock", s->dir);
    s->lock_fd = open(path, s->read_only ? O_RDONLY | O_CLOEXEC : O_RDWR | O_CREAT | O_CLOEXEC, 0666);
    free(path);
    return s->lock_fd;
}

static int lock_byte(int fd, int command, uint64_t run_id, short *type) {
    struct flock lock = {.l_type = *type, .l_whence = SEEK_SET, .l_start = (off_t)run_id, .l_len = 1};
    int rc = fcntl(fd, command, &lock);
    *type = lock.l_type;
    return rc;
}

bool writer_is_alive(struct rundb *s, uint64_t run_id) {
    short type = F_WRLCK;
    for (const struct run_writer *w = s->writers; w; w = w->next)
        if (w->id == run_id) return true; /* F_OFD_GETLK does not report this handle's own locks */
    int fd = open_lock_file(s);
    return fd >= 0 && lock_byte(fd, F_OFD_GETLK, run_id, &type) == 0 && type != F_UNLCK;
}

int writer_lock(struct rundb *s, uint64_t run_id, struct error *e) {
    short type = F_WRLCK;
    int fd = open_lock_file(s);
    if (fd < 0 || lock_byte(fd, F_OFD_SETLK, run_id, &type))
        return error_set(e, "cannot lock %s/harrow.lock: %s", s->dir, strerror(errno));
    return 0;
}

void writer_unlock(struct rundb *s, uint64_t run_id) {
    short type = F_UNLCK;
    if (s->lock_fd >= 0) lock_byte(s->lock_fd, F_OFD_SETLK, run_id, &type);
}
