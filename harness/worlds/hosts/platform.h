/* What a run of third-party programs depends on besides these programs: the CPU, the kernel, and shared libraries. It
 * is saved as platform.json in the run's folder, so that a replay that differs can name what has changed. */
#pragma once

#include "base/base.h"
#include "base/json.h"

char *platform_cpu(void); /* returns the model, which the caller frees */

/* `libraries` is an object whose keys are paths. */
void platform_add_opened(json_t *libraries, int fd);              /* if the file is a library, or a link to one */
void platform_add_linked(json_t *libraries, const char *program); /* those that the loader finds for the program */
/* Leaves out the libraries below `temporary`, which may be NULL. */
void platform_save(json_t *libraries, const char *folder, const char *temporary);
/* Appends a sentence to the array for each difference from the run in `folder`. A run without the file has none. */
void platform_changes(const char *folder, json_t *changes);
