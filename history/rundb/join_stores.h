/* Joins stores, for `harrow merge`. */
#pragma once

#include "history/rundb/rundb.h"

/* Copies the runs of the store `dir`, with their folders, and leaves that store as it is. Each id gets the suffix,
 * because two stores may have chosen the same one. A copy replaces an earlier copy. */
[[nodiscard]] int rundb_import(struct rundb *s, const char *dir, const char *suffix, struct error *e);
