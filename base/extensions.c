/* Compares the extensions of files; see the header. */
#include "base/extensions.h"

#include <strings.h>

bool has_extension(struct bytes path, const char *extension) {
    size_t size = strlen(extension);
    return path.size >= size && strncasecmp((const char *)path.data + path.size - size, extension, size) == 0;
}

bool has_yaml_extension(struct bytes path) {
    return has_extension(path, ".yaml") || has_extension(path, ".yml") || has_extension(path, ".json");
}

size_t size_without_extension(const char *path, const char *extension) {
    size_t size = strlen(path), cut = strlen(extension);
    return size > cut && has_extension(bytes_str(path), extension) ? size - cut : size;
}
