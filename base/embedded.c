/* Finding an embedded file by its name. The table itself is generated (embed.sh). */
#include "base/embedded.h"

#include <string.h>

const struct embedded_file *embedded_find(const char *name) {
    for (size_t i = 0; i < embedded_files_count; i++)
        if (strcmp(embedded_files[i].name, name) == 0) return &embedded_files[i];
    return nullptr;
}

bool embedded_is_in(const struct embedded_file *file, const char *folder) {
    const char *base = strrchr(file->name, '/');
    return base && strlen(folder) == (size_t)(base - file->name) && strncmp(file->name, folder, strlen(folder)) == 0;
}
