/* Explains the failure of a program that needs a file below the machine's /tmp or /dev/shm, which no command names. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "nemesis/process/internal.h"

/* Whether the machine has this path, and the confinement lacks the entry of the private folder that leads to it.
 * Inside, a lookup of the whole path could wait for a fault of a node's disk. */
static bool is_hidden(const struct confinement *c, const char *folder, const char *path) {
    char entry[NAME_MAX + 1];
    const char *name = path + strlen(folder) + 1;
    snprintf(entry, sizeof entry, "%.*s", (int)strcspn(name, "/"), name);
    int own = *entry ? confinement_open_folder(c, folder) : -1;
    if (own < 0) return false;
    bool is_absent = fstatat(own, entry, &(struct stat){}, AT_SYMLINK_NOFOLLOW) != 0;
    close(own);
    return is_absent && access(path, F_OK) == 0;
}

struct error confinement_explain_hidden(const struct confinement *c, const char *output) {
    struct error advice = {""};
    for (const char *at = output; c && !confinement_view(c) && (at = strchr(at, '/')); at++) {
        if (at > output && !strchr(AFTER_A_PATH "([", at[-1])) continue;
        char path[PATH_MAX];
        snprintf(path, sizeof path, "%.*s", (int)strcspn(at, AFTER_A_PATH), at);
        for (const char *const *folder = private_folders; folder < private_folders + TEMPORARY_FOLDERS; folder++) {
            if (!path_is_within(path, *folder) || !path[strlen(*folder)] || !is_hidden(c, *folder, path)) continue;
            error_set(&advice, ". Its %s is private; add the missing path to its `env`", *folder);
            return advice;
        }
    }
    return advice;
}
