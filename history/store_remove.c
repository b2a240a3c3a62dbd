/* Removing runs from the store. Only `harrow runs prune` does that. */
#include <errno.h>
#include <stdlib.h>

#include "history/store_folder.h"
#include "history/store_internal.h"

/* The folder goes first: if that fails, the run is still listed, and can be removed again. */
int store_remove(struct store *s, const char *run, struct error *e) {
    if (!*run || *run == '.' || strchr(run, '/')) return error_set(e, "\"%s\" is not the name of a run", run);
    char *folder = xformat("%s/%s", s->dir, run), *sql = sqlite3_mprintf("DELETE FROM runs WHERE run = %Q", run);
    int failed = folder_remove(folder) && errno != ENOENT
                     ? error_set(e, "cannot remove %s: %s", folder, strerror(errno))
                     : store_sql(s, sql, "removing a run", e);
    sqlite3_free(sql);
    free(folder);
    return failed;
}

int store_compact(struct store *s, struct error *e) {
    return store_sql(s, "VACUUM", "compacting the store", e);
}
