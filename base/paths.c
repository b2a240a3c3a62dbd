/* Converts between absolute and relative paths. */
#include "base/paths.h"

#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

char *absolute_folder_of(const char *file) {
    char *copy = xstrdup(file), *real = realpath(dirname(copy), nullptr);
    char *folder = real ? xformat("%s%s", real, real[1] ? "/" : "") : nullptr;
    free(real);
    free(copy);
    return folder;
}

char *relative_path(const char *base, const char *file) {
    char *folder = access(file, F_OK) == 0 ? absolute_folder_of(file) : nullptr;
    if (!folder) return xstrdup(file);
    struct buffer path = {};
    const char *slash = strrchr(file, '/');
    size_t shared = 0;
    for (size_t i = 0; base[i] && base[i] == folder[i]; i++)
        if (base[i] == '/') shared = i + 1;
    for (const char *at = base + shared; *at; at++)
        if (*at == '/') buffer_printf(&path, "../");
    buffer_printf(&path, "%s%s", folder + shared, slash ? slash + 1 : file);
    free(folder);
    return (char *)path.data;
}
