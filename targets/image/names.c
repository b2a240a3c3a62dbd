/* Compares the names of images. */
#include "targets/image/internal.h"

#include <stdlib.h>

#define LOCAL_HOST "localhost/"
#define OFFICIAL_PREFIX "library/" /* of a name without an owner */

char *image_full_name(const char *name) {
    const char *last = strchr(name, '/') ? strrchr(name, '/') : name, *end = last + strcspn(last, ":@");
    const char *version = strchr(end, '@') ? strchr(end, '@') : *end ? end : ":latest"; /* a digest overrides a tag */
    return xformat("%.*s%s", (int)(end - name), name, version);
}

/* Returns the registry at the start of a name, with its slash; or no text. */
static struct bytes registry_of(const char *name) {
    size_t first = strcspn(name, "/");
    bool has_host = name[first] && (strcspn(name, ".:") < first || strncmp(name, LOCAL_HOST, strlen(LOCAL_HOST)) == 0);
    return bytes_of(name, has_host ? first + 1 : 0);
}

static char *name_within_registry(const char *name) {
    name += registry_of(name).size;
    return image_full_name(strncmp(name, OFFICIAL_PREFIX, strlen(OFFICIAL_PREFIX)) ? name
                                                                                   : name + strlen(OFFICIAL_PREFIX));
}

enum name_match image_name_match(const char *listed, const char *name) {
    if (!listed) return NAME_DIFFERS;
    if (strchr(name, '@') && strcmp(strchr(name, '@'), listed) == 0) return NAME_SAME;
    char *a = name_within_registry(listed), *b = name_within_registry(name);
    bool differs = strcmp(a, b) != 0;
    free(a);
    free(b);
    if (differs) return NAME_DIFFERS;

    struct bytes x = registry_of(listed), y = registry_of(name);
    bool is_local_build = !y.size && bytes_equal(x, bytes_str(LOCAL_HOST)); /* Podman saves "app" as localhost/app */
    if (bytes_equal(x, y) || is_local_build) return NAME_SAME;
    return x.size && y.size ? NAME_DIFFERS : NAME_SIMILAR;
}
