/* Text files that are compiled into the program, so that an installed harrow works from anywhere: Lua scripts, the
 * shipped scenarios and target files, and the style sheet and scripts of reports. embed.sh generates the table. */
#pragma once

#include <stddef.h>

struct embedded_file {
    const char *name; /* the path in the source tree: "scenarios/calm.lua" */
    const char *text; /* NUL-terminated */
    size_t size;      /* bytes, without the NUL */
};
extern const struct embedded_file embedded_files[]; /* by name, ascending */
extern const size_t embedded_files_count;

const struct embedded_file *embedded_find(const char *name); /* NULL when there is none */
/* Whether it is directly in the folder: "targets/etcd.lua" in "targets". */
bool embedded_is_in(const struct embedded_file *file, const char *folder);
/* Returns the name that is most like `typed`, among the Lua files directly in the folder, without ".lua". Returns NULL
 * if none is similar. The caller frees it. */
char *embedded_nearest(const char *folder, const char *typed);
