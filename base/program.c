/* Finding programs by name; see the header. */
#include "base/program.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base.h"

static bool is_program(const char *path) {
    struct stat st;
    return stat(path, &st) == 0 && S_ISREG(st.st_mode) && access(path, X_OK) == 0;
}

char *program_find_in(const char *folders, const char *name) {
    while (*folders) {
        size_t length = strcspn(folders, ":");
        char *candidate = xformat("%.*s/%s", length ? (int)length : 1, length ? folders : ".", name);
        if (is_program(candidate)) return candidate;
        free(candidate);
        folders += length + (folders[length] == ':');
    }
    return NULL;
}

char *program_find(const char *name) {
    if (strchr(name, '/')) return is_program(name) ? xstrdup(name) : NULL;
    const char *path = getenv("PATH");
    char *found = program_find_in(path ? path : "/usr/local/bin:/usr/bin:/bin", name);
    return found ? found : program_find_in("/usr/local/sbin:/usr/sbin:/sbin", name);
}
