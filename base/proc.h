/* Writes to files in /proc. */
#pragma once

#include <sys/types.h>

/* Writes `text` to an existing file in one call, as /proc requires. Returns 0, or -1 with errno set. */
int proc_file_write(const char *path, const char *text);
/* Maps these outer ids to `inner` in the caller's new user namespace. Returns 0, or -1 with errno set. */
int user_namespace_map(uid_t uid, gid_t gid, unsigned inner);
