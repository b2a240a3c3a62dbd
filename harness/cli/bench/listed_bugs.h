/* The bugs of any system, as the file of `harrow bench hunt --bugs` lists them. */
#pragma once

#include "harness/cli/bench/known_bugs.h"

/* Returns the rows, of which the last has no name; or NULL. The caller frees them with listed_bugs_free. */
struct known_bug *listed_bugs_read(const char *path, struct error *e);
void listed_bugs_free(struct known_bug *bugs);
bool listed_bug_fits(const struct known_bug *bug, const struct failed_run *run);
