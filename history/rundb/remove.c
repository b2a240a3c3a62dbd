/* Removes runs from the run database, for `harrow runs prune`. */
#include <errno.h>
#include <stdlib.h>

#include "base/file.h"
#include "history/rundb/internal.h"

int rundb_remove_folder(const char *dir, const char *run, struct error *e) {
    if (!*run || *run == '.' || strchr(run, '/')) return error_set(e, "\"%s\" is not the name of a run", run);
    char *folder = xformat("%s/%s", dir, run);
    int failed =
        folder_remove(folder) && errno != ENOENT ? error_set(e, "cannot remove %s: %s", folder, strerror(errno)) : 0;
    free(folder);
    return failed;
}

/* Removes the folder first: if that fails, the run is still listed, and the user can try again. This works on a nearly
 * full disk, because freed pages are not overwritten and the log is checkpointed after each run. */
int rundb_remove(struct rundb *s, const char *run, struct error *e) {
    if (rundb_remove_folder(s->dir, run, e)) return -1;
    char *sql = sqlite3_mprintf("PRAGMA secure_delete=OFF; DELETE FROM runs WHERE run = %Q", run);
    int failed = rundb_sql(s, sql, "removing a run", e);
    sqlite3_free(sql);
    sqlite3_wal_checkpoint_v2(s->db, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    return failed;
}

int rundb_compact(struct rundb *s, struct error *e) {
    return rundb_sql(s, "VACUUM", "compacting the run database", e);
}
