/* Suggests the name of an embedded scenario or target for a misspelt one. */
#include <stdlib.h>
#include <string.h>

#include "base/base.h"
#include "base/embedded.h"

char *embedded_nearest(const char *folder, const char *typed) {
    char *nearest = nullptr;
    for (const struct embedded_file *file = embedded_files; file < embedded_files + embedded_files_count; file++) {
        const char *extension = strrchr(file->name, '.');
        if (!embedded_is_in(file, folder) || !extension || strcmp(extension, ".lua") != 0) continue;

        const char *start = file->name + strlen(folder) + 1;
        char *name = xformat("%.*s", (int)(extension - start), start);
        bool is_nearer = nearest_name(typed, (const char *[]){name, nearest}, nearest ? 2 : 1) == name;
        free(is_nearer ? nearest : name);
        if (is_nearer) nearest = name;
    }
    return nearest;
}
