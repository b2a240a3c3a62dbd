/* Writes to files in /proc. */
#include "base/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int proc_file_write(const char *path, const char *text) {
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) return -1;
    ssize_t wrote = write(fd, text, strlen(text));
    int error = errno;
    close(fd);
    errno = error;
    return wrote == (ssize_t)strlen(text) ? 0 : -1;
}

int user_namespace_map(uid_t uid, gid_t gid, unsigned inner) {
    char uids[64], gids[64];
    snprintf(uids, sizeof uids, "%u %u 1", inner, uid);
    snprintf(gids, sizeof gids, "%u %u 1", inner, gid);
    if (proc_file_write("/proc/self/setgroups", "deny") || proc_file_write("/proc/self/uid_map", uids)) return -1;
    return proc_file_write("/proc/self/gid_map", gids);
}
